/* SPDX-License-Identifier: MIT */
/* What libmockd-clock replaces in a program. The dynamic linker looks for these functions in the program and
 * its libraries before libc, and so does the static one. */
#include "mockd/clock.h"

#include <errno.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

enum { ENTROPY_MAX = 256 }; /* getentropy fails above it */

/* The project has no other global variable, but these functions have no argument for it. */
static _Thread_local struct {
    int64_t now_us; /* 0: the machine's clocks and random numbers */
    uint64_t random;
    bool has_warned; /* that a client blocks */
} own;

void mockd_set_clock(int64_t now_us, uint64_t seed)
{
    if (own.now_us == 0) {
        own.random = seed;
        own.has_warned = false;
    }
    own.now_us = now_us;
}

/* ---- Time ---- */

#pragma GCC visibility push(default)

int clock_gettime(clockid_t id, struct timespec *now)
{
    if (own.now_us == 0 || id == CLOCK_PROCESS_CPUTIME_ID || id == CLOCK_THREAD_CPUTIME_ID || id < 0)
        return (int)syscall(SYS_clock_gettime, id, now);
    *now = (struct timespec){.tv_sec = own.now_us / 1000000, .tv_nsec = own.now_us % 1000000 * 1000};
    return 0;
}

int gettimeofday(struct timeval *restrict now, void *restrict zone)
{
    struct timespec exact;

    (void)zone; /* obsolete */
    if (clock_gettime(CLOCK_REALTIME, &exact) != 0)
        return -1;
    *now = (struct timeval){.tv_sec = exact.tv_sec, .tv_usec = exact.tv_nsec / 1000};
    return 0;
}

time_t time(time_t *now)
{
    struct timespec exact = {0};

    clock_gettime(CLOCK_REALTIME, &exact);
    if (now != NULL)
        *now = exact.tv_sec;
    return exact.tv_sec;
}

int timespec_get(struct timespec *now, int base)
{
    return base == TIME_UTC && clock_gettime(CLOCK_REALTIME, now) == 0 ? base : 0;
}

/* The kernel knows nothing of virtual time, which would jump past the timer. Setting it to 0 ends it. */
int timerfd_settime(int fd, int flags, const struct itimerspec *time, struct itimerspec *before)
{
    if (own.now_us != 0 && (time->it_value.tv_sec != 0 || time->it_value.tv_nsec != 0)) {
        fputs("mockd-clock: a timerfd would not end in virtual time: use a timer of libevent\n", stderr);
        abort();
    }
    return (int)syscall(SYS_timerfd_settime, fd, flags, time, before);
}

/* A client that blocks keeps the cluster from answering, so its timeout is sure to pass. */
int poll(struct pollfd *polled, nfds_t count, int timeout_ms)
{
    const int64_t timeout_us = (int64_t)timeout_ms * 1000;
    const bool is_virtual = own.now_us != 0 && timeout_ms > 0;
    struct timespec left = {.tv_sec = is_virtual ? 0 : timeout_us / 1000000,
                            .tv_nsec = is_virtual ? 0 : timeout_us % 1000000 * 1000};
    int ready = (int)syscall(SYS_ppoll, polled, count, timeout_ms >= 0 ? &left : NULL, NULL, 0);

    if (ready != 0 || !is_virtual)
        return ready;
    own.now_us += timeout_us;
    if (count > 0 && !own.has_warned)
        fputs(
            "mockd-clock: a call that blocks gets no reply, because the cluster runs on the same thread: use "
            "calls that do not block, such as disq_addjob_start\n",
            stderr);
    own.has_warned |= count > 0;
    return 0;
}

/* ---- Chance ---- */

ssize_t getrandom(void *bytes, size_t size, unsigned flags)
{
    unsigned char *next = bytes;

    if (own.now_us == 0)
        return syscall(SYS_getrandom, bytes, size, flags);
    for (size_t i = 0; i < size; i++) {
        /* Knuth's linear congruential generator: its upper bits are good enough for clients. */
        own.random = own.random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
        next[i] = (unsigned char)(own.random >> 56);
    }
    return (ssize_t)size;
}

int getentropy(void *bytes, size_t size)
{
    if (size <= ENTROPY_MAX)
        return getrandom(bytes, size, 0) == (ssize_t)size ? 0 : -1;
    errno = EIO;
    return -1;
}

#pragma GCC visibility pop
