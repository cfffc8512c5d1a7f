/* SPDX-License-Identifier: MIT */
#include "mockd/real/directory.h"

#include <assert.h>
#include <dirent.h>
#include <unistd.h>

/* Returns true if there was a file to remove. */
static bool remove_files(const char *path)
{
    DIR *directory = opendir(path);
    const struct dirent *entry;
    bool has_removed = false;

    if (directory == NULL)
        return false;

    int fd = dirfd(directory);

    assert(fd >= 0);

    /* Unlinking fails for "." and "..", and Disque creates no other directories. */
    while ((entry = readdir(directory)) != NULL) {
        if (unlinkat(fd, entry->d_name, 0) == 0)
            has_removed = true;
    }
    closedir(directory);
    return has_removed;
}

void directory_remove(const char *path)
{
    /* Disque may create a file meanwhile, and another thread may have removed the last one. */
    for (;;) {
        bool has_removed = remove_files(path);

        if (rmdir(path) == 0 || !has_removed)
            return;
    }
}
