/* SPDX-License-Identifier: MIT */
/* The libc functions that libmockd-clock overrides. These definitions take precedence because both the
 * dynamic and the static linker search the program and its libraries before libc. */
#include "mockd/clock.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

enum { ENTROPY_MAX = 256 }; /* largest size that getentropy accepts */

/* Per-thread virtual clock state. It must be global because the libc functions take no context argument. */
static _Thread_local struct {
    int64_t now_us; /* virtual time; 0 selects the real clocks and real random numbers */
    uint64_t random;
    bool has_warned; /* true once the warning about blocking calls has been printed */
} state;

void mockd_set_clock(int64_t now_us, uint64_t seed)
{
    if (state.now_us == 0) {
        state.random = seed;
        state.has_warned = false;
    }
    state.now_us = now_us;
}

#pragma GCC visibility push(default)

int clock_gettime(clockid_t id, struct timespec *now)
{
    if (state.now_us == 0 || id == CLOCK_PROCESS_CPUTIME_ID || id == CLOCK_THREAD_CPUTIME_ID || id < 0)
        return (int)syscall(SYS_clock_gettime, id, now);
    *now = (struct timespec){.tv_sec = state.now_us / 1000000, .tv_nsec = state.now_us % 1000000 * 1000};
    return 0;
}

int gettimeofday(struct timeval *restrict now, void *restrict zone)
{
    struct timespec exact;

    (void)zone; /* the time zone argument is obsolete */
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

/* Aborts if a timerfd is armed in virtual time, because kernel timers only follow real time. */
int timerfd_settime(int fd, int flags, const struct itimerspec *time, struct itimerspec *old_value)
{
    if (state.now_us != 0 && (time->it_value.tv_sec != 0 || time->it_value.tv_nsec != 0)) {
        fputs("mockd-clock: timerfd is not supported in virtual time; use a libevent timer\n", stderr);
        abort();
    }
    return (int)syscall(SYS_timerfd_settime, fd, flags, time, old_value);
}

/* In virtual time, advances the clock by the timeout instead of blocking. Waiting would be pointless, because
 * the cluster runs on this thread and could not reply. */
int poll(struct pollfd *fds, nfds_t count, int timeout_ms)
{
    const int64_t timeout_us = (int64_t)timeout_ms * 1000;
    const bool is_virtual = state.now_us != 0 && timeout_ms > 0;
    struct timespec timeout = {.tv_sec = is_virtual ? 0 : timeout_us / 1000000,
                               .tv_nsec = is_virtual ? 0 : timeout_us % 1000000 * 1000};
    int ready = (int)syscall(SYS_ppoll, fds, count, timeout_ms >= 0 ? &timeout : NULL, NULL, 0);

    if (ready != 0 || !is_virtual)
        return ready;
    state.now_us += timeout_us;
    if (count > 0 && !state.has_warned)
        fputs("mockd-clock: a blocking call cannot get a reply because the cluster runs on the same thread; "
              "use non-blocking calls such as disq_addjob_start\n",
              stderr);
    state.has_warned |= count > 0;
    return 0;
}

/* With _GNU_SOURCE, glibc declares the address as a union, so define the symbol under another C name. */
int override_connect(int fd, const struct sockaddr *address, socklen_t size) __asm__("connect");
int override_connect(int fd, const struct sockaddr *address, socklen_t size)
{
    if (state.now_us == 0)
        return (int)syscall(SYS_connect, fd, address, size);
    return mockd_clock_connect(fd, address, size);
}

/* Ignores TCP options on the Unix sockets that mockd_clock_connect substitutes for TCP sockets. */
int setsockopt(int fd, int level, int name, const void *value, socklen_t size)
{
    int rc = (int)syscall(SYS_setsockopt, fd, level, name, value, size);

    return rc != 0 && errno == EOPNOTSUPP && level == IPPROTO_TCP && state.now_us != 0 ? 0 : rc;
}

ssize_t getrandom(void *bytes, size_t size, unsigned flags)
{
    unsigned char *next = bytes;

    if (state.now_us == 0)
        return syscall(SYS_getrandom, bytes, size, flags);
    for (size_t i = 0; i < size; i++) {
        /* Knuth's linear congruential generator. Only the high bits are used, as the low bits are weak. */
        state.random = state.random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
        next[i] = (unsigned char)(state.random >> 56);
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
