/* SPDX-License-Identifier: MIT */
#include "mockd/server/host_files.h"

#include "mockd/base/list.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

enum { READ_SIZE = 65536, MODE = 0644 };

static bool is_regular(int fd)
{
    struct stat status;

    return fstat(fd, &status) == 0 && S_ISREG(status.st_mode);
}

bool host_file_is_at(const char *path, int fd)
{
    struct stat opened, named;

    return fstat(fd, &opened) == 0 && stat(path, &named) == 0 && opened.st_dev == named.st_dev &&
           opened.st_ino == named.st_ino;
}

int host_file_check_dir(const char *path)
{
    char *copy = xmemdup(path, strlen(path) + 1);
    int rc = access(dirname(copy), W_OK | X_OK) == 0 ? 0 : errno;

    free(copy);
    return rc;
}

/* Opens and locks a file, and creates it if it does not exist. With the flag O_EXCL it must not exist.
 * Returns EWOULDBLOCK if another process has locked it. */
static int open_locked(const char *path, int flag, int *fd)
{
    for (;;) {
        int rc;

        *fd = open(path, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC | O_NONBLOCK | flag, MODE);
        if (*fd < 0)
            return errno;
        rc = flock(*fd, LOCK_EX | LOCK_NB) == 0 ? 0 : errno;
        if (rc == 0 && host_file_is_at(path, *fd)) /* else it was deleted or replaced before flock */
            return 0;
        close(*fd);
        if (rc != 0)
            return rc;
    }
}

/* Closes the descriptor of a node's file, and keeps this one, or none: -1. */
static void keep_open(struct disk_backend *place, int fd)
{
    if (place->fd >= 0)
        close(place->fd);
    place->fd = fd;
}

int host_file_write(int fd, struct bytes bytes)
{
    while (bytes.size > 0) {
        ssize_t count = write(fd, bytes.data, bytes.size);

        if (count < 0 && errno != EINTR)
            return errno;
        bytes = bytes_after(bytes, count > 0 ? (size_t)count : 0);
    }
    return 0;
}

/* Writes the new file beside the old one, so that the one at the path is always whole. It keeps the mode. A
 * symbolic link goes on to lead to it. */
static int replace_file(struct disk_backend *place, struct bytes bytes)
{
    char *real = realpath(place->path, NULL);
    const char *path = real != NULL ? real : place->path;
    struct buffer draft = {0};
    struct stat old;
    int fd, rc;

    buffer_printf(&draft, "%s.mockd-tmp", path);
    unlink(draft.data); /* that of a process which was killed */
    rc = open_locked(draft.data, O_EXCL, &fd);
    if (rc == 0) {
        rc = stat(path, &old) == 0 && fchmod(fd, old.st_mode & 07777) != 0 ? errno
                                                                           : host_file_write(fd, bytes);
        if (rc == 0 && rename(draft.data, path) != 0)
            rc = errno;
        if (rc != 0) {
            unlink(draft.data);
            close(fd);
        }
    }
    if (rc == 0) {
        keep_open(place, fd);
        place->size = bytes.size;
    }
    buffer_fini(&draft);
    free(real);
    return rc;
}

/* After a failed write, removes what was written of it, so that the next try does not write it twice. */
static int append_to_file(struct disk_backend *place, struct bytes bytes)
{
    int rc = host_file_write(place->fd, bytes);

    if (rc == 0)
        place->size += bytes.size;
    else if (ftruncate(place->fd, (off_t)place->size) != 0)
        keep_open(place, -1);
    return rc;
}

/* If that fails, the next write replaces the file. */
static void truncate_file(struct disk_backend *place, size_t size)
{
    place->size = size;
    if (ftruncate(place->fd, (off_t)size) != 0)
        keep_open(place, -1);
}

/* Somebody may have deleted or replaced the file since it was opened. */
static bool claim_file(struct disk_backend *place)
{
    int fd, rc;

    if (place->fd >= 0 && host_file_is_at(place->path, place->fd))
        return flock(place->fd, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK;
    rc = open_locked(place->path, 0, &fd);
    if (rc == 0)
        keep_open(place, fd);
    return rc != EWOULDBLOCK;
}

static void free_place(struct disk_backend *place)
{
    keep_open(place, -1);
    free(place->path);
    free(place);
}

static void make_place(struct stored_file *file, const char *path)
{
    const struct disk_backend place = {.path = xmemdup(path, strlen(path) + 1),
                                       .fd = -1,
                                       .append = append_to_file,
                                       .replace = replace_file,
                                       .truncate = truncate_file,
                                       .claim = claim_file,
                                       .free = free_place};

    file->place = xmemdup(&place, sizeof(place));
}

int host_file_read_all(int fd, struct buffer *bytes)
{
    ssize_t size;

    while ((size = read(fd, buffer_reserve(bytes, READ_SIZE), READ_SIZE)) > 0)
        bytes->size += (size_t)size;
    return size < 0 ? errno : 0;
}

/* The configuration is only replaced, so it may be read-only. Without O_NONBLOCK, opening a FIFO would wait
 * for a writer. */
int host_file_load(struct disk *disk, enum disk_file name, const char *path)
{
    struct stored_file *file = &disk->files[name];
    int rc = 0, fd;

    if (name == DISK_NODES_CONF) {
        rc = open_locked(path, 0, &fd);
    } else {
        fd = open(path, (name == DISK_CONFIG ? O_RDONLY : O_RDWR | O_APPEND) | O_CLOEXEC | O_NONBLOCK);
        rc = fd < 0 && errno != ENOENT ? errno : 0;
    }
    if (rc != 0)
        return rc;
    make_place(file, path);
    if (fd < 0)
        return 0;
    rc = is_regular(fd) ? host_file_read_all(fd, &file->bytes) : EINVAL;
    file->exists = name != DISK_NODES_CONF || file->bytes.size > 0;
    file->place->size = file->bytes.size;
    if (name == DISK_CONFIG)
        close(fd);
    else
        file->place->fd = fd;
    return rc;
}

/* ---- For the configuration ---- */

int host_file_read(const char *path, struct buffer *text)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC), rc;

    if (fd < 0)
        return errno;
    rc = host_file_read_all(fd, text);
    close(fd);
    return rc;
}
