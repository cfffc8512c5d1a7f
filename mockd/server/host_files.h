/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SERVER_HOST_FILES_H
#define MOCKD_SERVER_HOST_FILES_H

#include "mockd/node/disk.h"

/* The files of this machine. Functions that return an int return 0 or an errno. */

/* Reads a node's file from this path, if it exists, and writes later changes there. EINVAL: it is not a
 * regular file.
 *
 * nodes.conf is created and locked, so that two servers cannot use the same directory: then EWOULDBLOCK. If
 * it is empty, it counts as missing. */
int host_file_load(struct disk *disk, enum disk_file file, const char *path);

/* Appends a file to `text`. */
int host_file_read(const char *path, struct buffer *text);

/* Appends what can be read from a descriptor, up to its end. */
int host_file_read_all(int fd, struct buffer *bytes);

/* Writes all of the bytes to a descriptor. */
int host_file_write(int fd, struct bytes bytes);

/* Checks that files can be created in the folder of this path. */
int host_file_check_dir(const char *path);

/* True if the path leads to this open file. */
bool host_file_is_at(const char *path, int fd);

#endif
