/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_OS_HOST_FILES_H
#define MOCKD_HOST_OS_HOST_FILES_H

#include "mockd/model/node/disk.h"

/* Access to the host file system. Functions that return int return 0 on success or an errno value. */

/* Loads a node's file from `path`, if it exists, and persists later changes there. Returns EINVAL if `path`
 * is not a regular file.
 *
 * nodes.conf is created and locked so that two servers cannot share a directory. Returns EWOULDBLOCK if
 * another server holds the lock. An empty nodes.conf is treated as missing. */
int host_file_load(struct disk *disk, enum disk_file file, const char *path);

int host_file_read_all(int fd, struct buffer *bytes);

/* Writes all of `bytes` to `fd`, retrying after short writes and EINTR. */
int host_file_write(int fd, struct bytes bytes);

/* Checks that files can be created in the parent directory of `path`. */
int host_file_check_dir(const char *path);

bool host_path_refers_to_fd(const char *path, int fd);

#endif
