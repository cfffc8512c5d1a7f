/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_FILES_H
#define TESTS_SUPPORT_FILES_H

/* Files and temporary directories for tests. Errors fail the test unless stated otherwise. */

#include <stdbool.h>
#include <stddef.h>

enum { TEMP_DIR_SIZE = 32 };

/* Creates an empty temporary directory and stores its absolute path in `dir`. */
void temp_dir_create(char dir[TEMP_DIR_SIZE]);

/* Removes a temporary directory and everything in it, without following symbolic links. */
void temp_dir_remove(const char *dir);

/* Reads a file into a NUL-terminated buffer, in which it must fit. Returns false if it cannot be opened. */
bool read_file(const char *path, char *buf, size_t buf_size);

/* Creates a file, or replaces the contents of an existing one. */
void write_file(const char *path, const char *text);
void write_file_bytes(const char *path, const char *bytes, size_t size);

#endif
