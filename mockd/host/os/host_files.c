/* SPDX-License-Identifier: MIT */
#include "mockd/host/os/host_files.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

enum { READ_SIZE = 65536, FILE_MODE = 0644 };

static bool is_regular_file_fd(int fd)
{
    struct stat status;

    return fstat(fd, &status) == 0 && S_ISREG(status.st_mode);
}

bool host_path_refers_to_fd(const char *path, int fd)
{
    struct stat opened, named;

    if (fstat(fd, &opened) != 0 || stat(path, &named) != 0)
        return false;
    return opened.st_dev == named.st_dev && opened.st_ino == named.st_ino;
}

int host_file_check_dir(const char *path)
{
    char *copy = xmemdup(path, strlen(path) + 1);
    int rc = access(dirname(copy), W_OK | X_OK) == 0 ? 0 : errno;

    free(copy);
    return rc;
}

/* Opens and locks a file, creating it if necessary. `flag` is 0, or O_EXCL to require a new file. Returns 0
 * or an errno value, which is EWOULDBLOCK if another process holds the lock. */
static int open_and_lock_file(const char *path, int flag, int *fd)
{
    for (;;) {
        *fd = open(path, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC | O_NONBLOCK | flag, FILE_MODE);
        if (*fd < 0)
            return errno;

        if (flock(*fd, LOCK_EX | LOCK_NB) != 0) {
            int error = errno;

            close(*fd);
            return error;
        }
        if (host_path_refers_to_fd(path, *fd))
            return 0;

        /* The file was deleted or replaced before we locked it, so try again. */
        close(*fd);
    }
}

/* Closes the backend's current descriptor and takes ownership of `fd`, which may be -1. */
static void set_backend_fd(struct disk_backend *backend, int fd)
{
    if (backend->fd >= 0)
        close(backend->fd);
    backend->fd = fd;
}

int host_file_write(int fd, struct bytes bytes)
{
    while (bytes.size > 0) {
        ssize_t count = write(fd, bytes.data, bytes.size);

        if (count < 0 && errno != EINTR)
            return errno;
        if (count > 0)
            bytes = bytes_skip_prefix(bytes, (size_t)count);
    }
    return 0;
}

/* Gives `fd` the permissions of the file at `path`, if there is one. Returns 0 or an errno value. */
static int copy_permissions(const char *path, int fd)
{
    struct stat status;

    if (stat(path, &status) != 0)
        return 0;
    return fchmod(fd, status.st_mode & 07777) == 0 ? 0 : errno;
}

/* Replaces the file atomically by writing a temporary file and renaming it. Preserves the file mode and
 * follows symbolic links. Returns 0 or an errno value. */
static int replace_file(struct disk_backend *backend, struct bytes bytes)
{
    char *real_path = realpath(backend->path, NULL);
    const char *path = real_path != NULL ? real_path : backend->path;
    [[gnu::cleanup(buffer_fini)]] struct buffer temp_path = {0};
    int fd, rc;

    buffer_printf(&temp_path, "%s.mockd-tmp", path);
    unlink(temp_path.data); /* remove any temporary file left by a killed process */
    rc = open_and_lock_file(temp_path.data, O_EXCL, &fd);
    if (rc != 0)
        goto out;

    rc = copy_permissions(path, fd);
    if (rc == 0)
        rc = host_file_write(fd, bytes);
    if (rc == 0 && rename(temp_path.data, path) != 0)
        rc = errno;
    if (rc != 0) {
        unlink(temp_path.data);
        close(fd);
        goto out;
    }

    set_backend_fd(backend, fd);
    backend->size = bytes.size;

out:
    free(real_path);
    return rc;
}

/* Appends to the file. Rolls back a partial write, so that a retry does not duplicate data. */
static int append_to_file(struct disk_backend *backend, struct bytes bytes)
{
    int rc = host_file_write(backend->fd, bytes);

    if (rc == 0)
        backend->size += bytes.size;
    else if (ftruncate(backend->fd, (off_t)backend->size) != 0)
        set_backend_fd(backend, -1);
    return rc;
}

/* Truncates the file. On failure, closes the descriptor so that the next write replaces the whole file. */
static void truncate_file(struct disk_backend *backend, size_t size)
{
    backend->size = size;
    if (ftruncate(backend->fd, (off_t)size) != 0)
        set_backend_fd(backend, -1);
}

/* Locks the file, reopening it if it was deleted or replaced. Returns false if it is locked elsewhere, and
 * ignores all other errors. */
static bool lock_file(struct disk_backend *backend)
{
    int rc;

    if (backend->fd >= 0 && host_path_refers_to_fd(backend->path, backend->fd)) {
        rc = flock(backend->fd, LOCK_EX | LOCK_NB) == 0 ? 0 : errno;
    } else {
        int fd;

        rc = open_and_lock_file(backend->path, 0, &fd);
        if (rc == 0)
            set_backend_fd(backend, fd);
    }
    return rc != EWOULDBLOCK;
}

static void free_backend(struct disk_backend *backend)
{
    set_backend_fd(backend, -1);
    free(backend->path);
    free(backend);
}

static void attach_backend(struct stored_file *file, const char *path)
{
    const struct disk_backend backend = {.path = xmemdup(path, strlen(path) + 1),
                                         .fd = -1,
                                         .append = append_to_file,
                                         .replace = replace_file,
                                         .truncate = truncate_file,
                                         .lock = lock_file,
                                         .free = free_backend};

    file->backend = xmemdup(&backend, sizeof(backend));
}

int host_file_read_all(int fd, struct buffer *bytes)
{
    ssize_t size;

    while ((size = read(fd, buffer_reserve(bytes, READ_SIZE), READ_SIZE)) > 0)
        bytes->size += (size_t)size;
    return size < 0 ? errno : 0;
}

/* The config file is opened read-only because it is only ever replaced, never appended to. O_NONBLOCK
 * prevents open from blocking on a FIFO. */
int host_file_load(struct disk *disk, enum disk_file name, const char *path)
{
    struct stored_file *file = &disk->files[name];
    int fd, rc;

    if (name == DISK_NODES_CONF) {
        rc = open_and_lock_file(path, 0, &fd);
        if (rc != 0)
            return rc;
    } else {
        int access_flags = name == DISK_CONFIG ? O_RDONLY : O_RDWR | O_APPEND;

        fd = open(path, access_flags | O_CLOEXEC | O_NONBLOCK);
        if (fd < 0 && errno != ENOENT)
            return errno;
    }

    /* A missing file needs a backend too, because the node may write it later. */
    attach_backend(file, path);
    if (fd < 0)
        return 0;

    rc = is_regular_file_fd(fd) ? host_file_read_all(fd, &file->bytes) : EINVAL;
    file->backend->size = file->bytes.size;

    /* An empty nodes.conf counts as missing, because we may have created it just to lock it. */
    file->exists = name != DISK_NODES_CONF || file->bytes.size > 0;

    if (name == DISK_CONFIG)
        close(fd);
    else
        file->backend->fd = fd;
    return rc;
}
