/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_OS_DESCRIPTORS_H
#define MOCKD_HOST_OS_DESCRIPTORS_H

/* Finds the program's descriptors, which it may duplicate and close without our knowledge. The functions are
 * inline because both libmockd and libmockd-clock use them. */

#include <dirent.h>
#include <stdlib.h>
#include <sys/stat.h>

/* Returns the inode number of a socket, which its duplicates share, or 0 if `fd` is not a socket. */
static inline ino_t descriptor_get_socket_inode(int fd)
{
    struct stat status;

    return fstat(fd, &status) == 0 && S_ISSOCK(status.st_mode) ? status.st_ino : 0;
}

/* Calls `visit` for each open descriptor of the process. Returns false if they cannot be listed. */
static inline bool descriptors_visit(void (*visit)(void *ctx, int fd), void *ctx)
{
    DIR *directory = opendir("/proc/self/fd");
    const struct dirent *entry;

    if (directory == NULL)
        return false;

    while ((entry = readdir(directory)) != NULL) {
        if (entry->d_name[0] != '.')
            visit(ctx, (int)strtol(entry->d_name, NULL, 10));
    }
    closedir(directory);
    return true;
}

#endif
