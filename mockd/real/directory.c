/* SPDX-License-Identifier: MIT */
#include "mockd/real/directory.h"

#include <dirent.h>
#include <unistd.h>

void directory_remove(const char *path)
{
    DIR *directory = opendir(path);
    const struct dirent *entry;

    if (directory == NULL)
        return;

    /* Unlinking fails for "." and "..", and Disque creates no other directories. */
    while ((entry = readdir(directory)) != NULL)
        unlinkat(dirfd(directory), entry->d_name, 0);
    closedir(directory);
    rmdir(path);
}
