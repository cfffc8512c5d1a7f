/* SPDX-License-Identifier: MIT */
#include "mockd/real/preload/rewrite.h"

#include "mockd/real/preload/disque.h"
#include "mockd/real/preload/override.h"
#include "mockd/real/protocol.h"

#include <dlfcn.h>
#include <poll.h>
#include <sched.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

enum { PIPES_MAX = 4, THREAD_COUNT = 2, NS_PER_MS = 1000000 };

static bool is_child;
static pid_t running_child;            /* 0 if there is none */
static struct pollfd pipes[PIPES_MAX]; /* an entry without events is free */

bool rewrite_is_child(void)
{
    return is_child;
}

OVERRIDE(pid_t, fork, (void))
{
    pid_t (*libc_fork)(void) = dlsym(RTLD_NEXT, "fork");
    pid_t pid = libc_fork();

    if (pid > 0)
        running_child = pid;
    if (pid == 0) {
        is_child = true;
        syscall(SYS_close, REAL_OUTPUT_FD); /* so that the host notices if the parent dies */
    }
    return pid;
}

/* The child polls twenty times for a millisecond, in case more commands arrive. None can, so skip that. */
OVERRIDE(int, poll, (struct pollfd * fds, nfds_t count, int timeout_ms))
{
    struct timespec timeout = {0};

    if (timeout_ms > 1)
        timeout = (struct timespec){timeout_ms / 1000, (long)(timeout_ms % 1000) * NS_PER_MS};
    return ppoll(fds, count, timeout_ms < 0 ? NULL : &timeout, NULL);
}

void rewrite_watch_pipe(int fd, uint32_t events)
{
    for (int i = 0; i < PIPES_MAX; i++) {
        if (pipes[i].fd == fd)
            pipes[i].events = 0;
    }

    for (int i = 0; i < PIPES_MAX; i++) {
        if (pipes[i].events == 0) {
            pipes[i] = (struct pollfd){.fd = fd, .events = (short)events}; /* poll has the same bits */
            return;
        }
    }
}

static bool poll_pipes(long timeout_ms, struct epoll_event *event)
{
    struct pollfd watched[PIPES_MAX];
    nfds_t count = 0;

    for (int i = 0; i < PIPES_MAX; i++) {
        if (pipes[i].events != 0)
            watched[count++] = pipes[i];
    }
    if (count == 0 && timeout_ms == 0)
        return false;

    ppoll(watched, count, &(struct timespec){.tv_nsec = timeout_ms * NS_PER_MS}, NULL);
    for (nfds_t i = 0; i < count; i++) {
        if ((watched[i].revents & watched[i].events) != 0) {
            *event = (struct epoll_event){.events = (uint32_t)watched[i].events, .data.fd = watched[i].fd};
            return true;
        }
    }
    return false;
}

/* Leaves the child for Disque to reap. */
static bool has_child_exited(void)
{
    siginfo_t info = {0};

    return waitid(P_PID, (id_t)running_child, &info, WEXITED | WNOHANG | WNOWAIT) != 0 || info.si_pid != 0;
}

bool rewrite_await_event(struct epoll_event *event)
{
    while (running_child != 0) {
        if (poll_pipes(1, event))
            return true;
        if (has_child_exited())
            running_child = 0;
    }

    for (int thread = 0; thread < THREAD_COUNT; thread++) {
        while (disque.bioPendingJobsOfType(thread) > 0)
            sched_yield();
    }
    return poll_pipes(0, event);
}
