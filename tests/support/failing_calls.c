/* SPDX-License-Identifier: MIT */
/* System call wrappers, linked into the daemon with --wrap, that make a single call fail and report it on
 * stderr. For example, FAIL="write 3" fails the third write to a regular file. */
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/types.h>
#include <unistd.h>

int __real_open(const char *path, int flags, ...);
ssize_t __real_write(int fd, const void *bytes, size_t size);
int __real_ftruncate(int fd, off_t size);
int __real_rename(const char *from, const char *to);

int __wrap_open(const char *path, int flags, ...);
ssize_t __wrap_write(int fd, const void *bytes, size_t size);
int __wrap_fsync(int fd);
int __wrap_ftruncate(int fd, off_t size);
int __wrap_rename(const char *from, const char *to);

static bool should_fail(const char *call)
{
    static int count;
    const char *spec = getenv("FAIL");
    size_t size = strlen(call);

    if (spec == NULL || strncmp(spec, call, size) != 0 || ++count != atoi(spec + size))
        return false;
    fprintf(stderr, "%s fails\n", spec);
    errno = EIO;
    return true;
}

static bool is_regular_file(int fd)
{
    struct stat status;

    return fstat(fd, &status) == 0 && S_ISREG(status.st_mode);
}

int __wrap_open(const char *path, int flags, ...)
{
    va_list args;
    int mode;

    va_start(args, flags);
    mode = (flags & O_CREAT) != 0 ? va_arg(args, int) : 0;
    va_end(args);
    return should_fail("open") ? -1 : __real_open(path, flags, mode);
}

/* Simulates a full disk by writing half of the data and then failing with ENOSPC. */
ssize_t __wrap_write(int fd, const void *bytes, size_t size)
{
    if (!is_regular_file(fd) || !should_fail("write"))
        return __real_write(fd, bytes, size);
    if (__real_write(fd, bytes, size / 2) < 0)
        perror("write");
    errno = ENOSPC;
    return -1;
}

/* Skips the real fsync, which is slow and unnecessary because the tests only simulate process crashes. */
int __wrap_fsync(int fd)
{
    return should_fail("fsync") ? -1 : 0;
}

int __wrap_ftruncate(int fd, off_t size)
{
    return should_fail("ftruncate") ? -1 : __real_ftruncate(fd, size);
}

int __wrap_rename(const char *from, const char *to)
{
    return should_fail("rename") ? -1 : __real_rename(from, to);
}
