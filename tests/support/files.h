/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_FILES_H
#define TESTS_SUPPORT_FILES_H

/* Files and temporary directories for tests. Errors fail the test. */

#include <stdio.h>

/* These functions return the absolute path of an empty directory or file, which is removed after the test. */
const char *temp_dir_create(void);
const char *temp_file_create(void);

/* Changes the working directory until the test ends. */
void enter_dir(const char *dir);

/* Removes a temporary directory and everything in it, without following symbolic links. */
void temp_dir_remove(const char *dir);

/* These functions read to the end. The text must not contain a NUL, and is valid until the test ends. */
const char *read_text_file(const char *path);
char *read_text_stream(FILE *stream);

/* Creates a file, or replaces the contents of an existing one. */
void write_file(const char *path, const char *text);
void write_file_bytes(const char *path, const char *bytes, size_t size);

#endif
