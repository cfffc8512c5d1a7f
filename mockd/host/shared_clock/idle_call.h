/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_SHARED_CLOCK_IDLE_CALL_H
#define MOCKD_HOST_SHARED_CLOCK_IDLE_CALL_H

/* Decides whether a blocked thread is idle, at work, or waiting for something that happens in real time. */

#include <sys/types.h>

struct id_list;

/* The state of a thread. A group of threads has the last of these that any of its members has. */
enum proc_state {
    PROC_IDLE,    /* waits without a timeout for a request, a signal, a child or another thread */
    PROC_WORKING, /* uses the CPU or files */
    PROC_WAITING, /* waits for a timer or a server, or cannot be examined */
};

/* The system call in which a thread is blocked, from /proc/TID/syscall. */
struct blocked_call {
    pid_t tid;
    long number;
    unsigned long args[6];
    const struct id_list *children; /* the processes that belong to the test, apart from this one */
};

/* A call is idle if it has no timeout, and waits only for signals, children, futexes, pipes, eventfds and
 * Unix sockets. The other end of a connected socket must belong to the test, because any other process could
 * reply at any time. A call that is neither a sleep nor a wait for such events counts as work. */
enum proc_state idle_call_classify(const struct blocked_call *call);

#endif
