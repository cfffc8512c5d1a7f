/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SHARED_CLOCK_IDLE_CALL_H
#define MOCKD_SHARED_CLOCK_IDLE_CALL_H

/* Decides whether a blocked thread is idle, or is waiting for something that happens in real time. */

#include <stdbool.h>
#include <sys/types.h>

struct id_list;

/* The system call in which a thread is blocked, from /proc/TID/syscall. */
struct blocked_call {
    pid_t tid;
    long number;
    unsigned long args[6];
    const struct id_list *children; /* the processes that belong to the test, apart from this one */
};

/* Returns true if the call has no timeout, and waits only for signals, children, locks, pipes, eventfds and
 * Unix sockets. The other end of a connected socket must belong to the test, because any other process could
 * reply at any time. */
bool idle_call_matches(const struct blocked_call *call);

#endif
