/* SPDX-License-Identifier: MIT */
/* A keeper is a copy of a program that may have threads, so it must neither allocate nor take a lock. It
 * makes its own system calls where libmockd-clock overrides libc's function. */
#include "mockd/real/host/keeper.h"

#include "mockd/base/bytes.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

/* A socket that stayed open here would not close when the program closes it. */
static void close_descriptors_except(int kept)
{
    long directory = syscall(SYS_openat, AT_FDCWD, "/proc/self/fd", O_RDONLY);
    long limit = sysconf(_SC_OPEN_MAX); /* valgrind's own descriptors are above this */
    alignas(struct dirent) char entries[4096];
    long size;

    while ((size = syscall(SYS_getdents64, directory, entries, sizeof(entries))) > 0) {
        for (long at = 0; at < size;) {
            const struct dirent *entry = (const void *)(entries + at);
            int64_t fd;

            at += entry->d_reclen;
            if (!bytes_to_integer(bytes_of(entry->d_name), &fd) || fd >= limit)
                continue;
            if (fd != kept && fd != directory)
                syscall(SYS_close, (int)fd);
        }
    }
}

[[noreturn]] static void run_keeper(keeper_spawn_fn *spawn, void *ctx, int result_fd)
{
    pid_t node = 0;

    setsid(); /* survive a signal to the test's group, as the node does */
    prctl(PR_SET_CHILD_SUBREAPER, 1);

    int rc = spawn(ctx, &node);

    close_descriptors_except(result_fd);
    syscall(SYS_write, result_fd, &rc, sizeof(rc));

    /* A node kills itself when the host has finished with it, which it could not do if it were stopped. */
    if (rc == 0 && syscall(SYS_wait4, node, NULL, WUNTRACED, NULL) == node)
        kill(-node, SIGKILL);
    while (syscall(SYS_wait4, -1, NULL, 0, NULL) > 0)
        continue;

    /* On an exit, valgrind would report the other threads' memory as leaked. */
    execve("/bin/true", (char *[]){"true", nullptr}, (char *[]){nullptr});
    _exit(0);
}

int keeper_start(keeper_spawn_fn *spawn, void *ctx, pid_t *keeper)
{
    int rc = ECHILD; /* unless the keeper reports */
    sigset_t all;
    sigset_t old_mask;
    int fds[2];

    *keeper = 0;
    if (syscall(SYS_pipe2, fds, O_CLOEXEC) != 0)
        return errno;

    /* The program's signal handlers must not run in the keeper. */
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &old_mask);

    long pid = syscall(SYS_clone, 0L, 0L, 0L, 0L, 0L); /* fork, but without an exit signal */

    /* An emulator such as QEMU refuses that. */
    if (pid < 0 && errno == EINVAL)
        pid = fork();
    if (pid == 0)
        run_keeper(spawn, ctx, fds[1]);
    if (pid < 0)
        rc = errno;
    else
        *keeper = (pid_t)pid;

    syscall(SYS_close, fds[1]);
    if (pid > 0)
        syscall(SYS_read, fds[0], &rc, sizeof(rc));
    syscall(SYS_close, fds[0]);
    pthread_sigmask(SIG_SETMASK, &old_mask, NULL);
    return rc;
}
