/* SPDX-License-Identifier: MIT */
/* The clock, sleep and poll functions that libmockd-clock overrides; the other files here have the rest.
 * These definitions take precedence because both the dynamic and the static linker search the program and its
 * libraries before libc. */
#include "mockd/clock.h"

#include "mockd/host/net/meter.h"
#include "mockd/host/shared_clock/libc/libc.h"
#include "mockd/host/shared_clock/libc/random.h"
#include "mockd/host/shared_clock/libc/socket_io.h"
#include "mockd/host/shared_clock/libc/sockets.h"
#include "mockd/host/shared_clock/libc/syscalls.h"
#include "mockd/host/shared_clock/libc/timed_wait.h"
#include "mockd/host/shared_clock/libc/timespec.h"
#include "mockd/host/shared_clock/virtual_net.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/select.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <threads.h>
#include <time.h>
#include <unistd.h>

/* C23's TIME_MONOTONIC. A program may use a newer libc than this library was built with. */
enum { BASE_MONOTONIC = 2 };

/* Per-thread virtual clock state. It must be global because the libc functions take no context argument. */
static thread_local struct {
    int64_t now_us;  /* virtual time; 0 selects the real clocks */
    pid_t pid;       /* the process that started virtual time, unlike a forked child */
    bool has_warned; /* true once warn_about_skipping has printed its notice */
} state;

static void warn_about_skipping(void)
{
    if (state.has_warned)
        return;
    state.has_warned = true;
    fputs("mockd-clock: the timeout of poll or select does not wait for unrelated processes; "
          "to wait for one, block in read, or use a server thread\n",
          stderr);
}

void mockd_set_clock(int64_t now_us, uint64_t seed)
{
    if (now_us == 0) {
        clock_random_stop();
        clock_sockets_stop();
        clock_timed_waits_set_virtual(false);
    } else if (state.now_us == 0) {
        state.pid = getpid();
        state.has_warned = false;
        clock_random_start(seed);
        clock_sockets_start();
        clock_timed_waits_set_virtual(true);
    }
    state.now_us = now_us;
}

static int64_t read_real_monotonic_us(void)
{
    struct timespec now;

    LIBC(syscall)(SYSCALL_CLOCK_GETTIME, CLOCK_MONOTONIC, &now);
    return timespec_to_us(&now);
}

/* ---- Waiting for descriptors ----
 *
 * A negative timeout means none. Waits in the kernel use libc's ppoll and pselect, which are cancellation
 * points. */

static int poll_in_kernel(struct pollfd *fds, nfds_t count, int64_t timeout_us)
{
    const struct timespec timeout = timespec_from_us(timeout_us);

    return ppoll(fds, count, timeout_us >= 0 ? &timeout : NULL, NULL);
}

static int poll_now(struct pollfd *fds, nfds_t count)
{
    int ready = poll_in_kernel(fds, count, 0);

    for (nfds_t i = 0; ready > 0 && i < count; i++) {
        bool is_readable = (fds[i].revents & (POLLIN | POLLRDNORM)) != 0;

        if (!is_readable || !socket_io_is_below_low_water_mark(fds[i].fd))
            continue;
        fds[i].revents &= ~(POLLIN | POLLRDNORM);
        if (fds[i].revents == 0)
            ready--;
    }
    return ready;
}

struct poll_set {
    struct pollfd *fds;
    nfds_t count;
};

static bool is_any_ready(void *ctx)
{
    const struct poll_set *set = ctx;

    return poll_now(set->fds, set->count) > 0; /* even this poll fails if a signal arrives */
}

/* Returns true for a pipe or a connected Unix socket. A failed connection attempt also reports a hangup, but
 * has no peer, and a connection to a node has a TCP address. */
static bool may_lead_to_child(int fd)
{
    struct stat status;
    struct sockaddr peer = {0};
    socklen_t size = sizeof(peer);

    if (fstat(fd, &status) == 0 && S_ISFIFO(status.st_mode))
        return true;
    return getpeername(fd, &peer, &size) == 0 && peer.sa_family == AF_UNIX;
}

static bool has_any_hung_up(void *ctx)
{
    const struct poll_set *set = ctx;

    for (nfds_t i = 0; i < set->count; i++) {
        struct pollfd polled = {.fd = set->fds[i].fd}; /* a hangup is reported without being requested */

        if (poll_now(&polled, 1) > 0 && may_lead_to_child(polled.fd))
            return true;
    }
    return false;
}

/* The descriptors of a poll, by what can make them ready. */
struct poll_counts {
    nfds_t for_nodes; /* connections to the cluster, and attempts at one */
    nfds_t for_others;
};

/* `fds` must have just been polled, because a refused attempt can only be recognized by its error. */
static struct poll_counts count_descriptors(const struct pollfd *fds, nfds_t count)
{
    struct poll_counts counts = {0};

    for (nfds_t i = 0; i < count; i++) {
        bool may_be_refused = (fds[i].revents & POLLERR) != 0;

        if (fds[i].fd < 0)
            continue;
        if (may_be_refused || clock_sockets_is_connection(fds[i].fd) || clock_sockets_is_ignored(fds[i].fd))
            counts.for_nodes++;
        else
            counts.for_others++;
    }
    return counts;
}

/* Runs the cluster until a descriptor is ready or the timeout expires. Returns false if it cannot run. */
static bool block_in_poll(struct poll_set *set, struct poll_counts counts, int64_t timeout_us)
{
    enum blocking_awaits awaits = AWAITS_CHILD; /* also for a poll without descriptors, which is a sleep */

    if (counts.for_others > 0 && timeout_us > 0)
        awaits = AWAITS_OUTPUT;
    else if (counts.for_others == 0 && counts.for_nodes > 0)
        awaits = AWAITS_NODE;

    return mockd_internal_block(&(struct blocking_call){.awaits = awaits,
                                                        .is_over = is_any_ready,
                                                        .has_hung_up = has_any_hung_up,
                                                        .includes_node = counts.for_nodes > 0,
                                                        .ctx = set,
                                                        .timeout_us = timeout_us});
}

/* Waits with a timeout for descriptors that only another thread or process can make ready. */
static int poll_without_nodes(struct pollfd *fds, nfds_t count, struct poll_counts counts, int64_t timeout_us)
{
    if (block_in_poll(&(struct poll_set){fds, count}, counts, timeout_us)) {
        int ready = poll_now(fds, count);

        if (ready == 0 && count > 0)
            warn_about_skipping();
        return ready;
    }

    /* The cluster cannot run, so wait in real time. */
    int64_t started_at_us = read_real_monotonic_us();
    int ready = poll_in_kernel(fds, count, timeout_us);

    /* Advance the clock, or a caller that polls until a deadline would never reach it. If the wait has ended
     * early, do so only in a forked child, because the cluster's clock must not depend on real time. */
    if (ready == 0)
        state.now_us += timeout_us;
    else if (getpid() != state.pid)
        state.now_us += read_real_monotonic_us() - started_at_us;
    return ready;
}

/* Ends a wait for a node while the cluster cannot run. The node cannot reply, so only a timeout is left. */
static int expire_poll(int64_t timeout_us)
{
    if (timeout_us < 0) {
        errno = EDEADLK;
        return -1;
    }
    state.now_us += timeout_us;
    return 0;
}

/* Implements poll. In virtual time, it runs the cluster instead of blocking. */
static int poll_within(struct pollfd *fds, nfds_t count, int64_t timeout_us)
{
    if (state.now_us == 0)
        return poll_in_kernel(fds, count, timeout_us);

    int ready = poll_now(fds, count);
    bool is_invalid = ready < 0 && errno != EINTR;

    if (timeout_us == 0 || is_invalid)
        return ready;

    const struct poll_counts counts = count_descriptors(fds, count);

    if (counts.for_nodes == 0) {
        /* Nothing that the cluster does can end this wait. Whether it has already ended depends on the speed
         * of another thread or process, so that must not affect the clock. */
        if (timeout_us < 0)
            return poll_in_kernel(fds, count, timeout_us);
        if (ready <= 0)
            return poll_without_nodes(fds, count, counts, timeout_us);
    }

    /* Run the cluster even if a descriptor is ready, or a program that never has to wait would stop the
     * clock. */
    if (block_in_poll(&(struct poll_set){fds, count}, counts, timeout_us))
        return poll_now(fds, count);

    /* The cluster cannot run. */
    return ready != 0 ? ready : expire_poll(timeout_us);
}

/* Like poll_within, for the sets of select, which may be NULL and are not changed. */
static int poll_sets(int fd_limit, const fd_set *reads, const fd_set *writes, int64_t timeout_us)
{
    struct pollfd fds[FD_SETSIZE];
    nfds_t count = 0;

    /* FD_ISSET converts its argument to a signed type in glibc and an unsigned one in musl. This fits both.
     */
    for (uint16_t fd = 0; fd < fd_limit && fd < FD_SETSIZE; fd++) {
        short events = 0;

        if (reads != NULL && FD_ISSET(fd, reads))
            events |= POLLIN;
        if (writes != NULL && FD_ISSET(fd, writes))
            events |= POLLOUT;
        if (events != 0)
            fds[count++] = (struct pollfd){.fd = fd, .events = events};
    }
    return poll_within(fds, count, timeout_us);
}

/* Removes the connections that TCP would not report as readable yet. Returns how many there were. */
static int clear_below_low_water_mark(int fd_limit, fd_set *reads)
{
    int cleared = 0;

    for (uint16_t fd = 0; fd < fd_limit && fd < FD_SETSIZE; fd++) {
        if (FD_ISSET(fd, reads) && socket_io_is_below_low_water_mark(fd)) {
            FD_CLR(fd, reads);
            cleared++;
        }
    }
    return cleared;
}

/* In virtual time, waits as poll does, and then lets the kernel fill in the sets. `exceptions` does not end
 * that wait: nodes send no urgent data, and poll would report a hangup, which select ignores in that set. */
static int select_within(int fd_limit, fd_set *reads, fd_set *writes, fd_set *exceptions, int64_t timeout_us)
{
    struct timespec timeout = timespec_from_us(timeout_us);

    if (state.now_us == 0 || fd_limit < 0)
        return pselect(fd_limit, reads, writes, exceptions, timeout_us >= 0 ? &timeout : NULL, NULL);

    if (timeout_us != 0 && poll_sets(fd_limit, reads, writes, timeout_us) < 0)
        return -1;

    int ready = pselect(fd_limit, reads, writes, exceptions, &(struct timespec){0}, NULL);

    return ready > 0 && reads != NULL ? ready - clear_below_low_water_mark(fd_limit, reads) : ready;
}

/* glibc's select replaces its timeout with the time that is left, whereas musl's leaves it unchanged. */
static void store_time_left(int64_t deadline_us, struct timeval *timeout)
{
#ifdef __GLIBC__
    const struct timespec left = timespec_from_us(timespec_get_left_us(deadline_us));

    *timeout = (struct timeval){.tv_sec = left.tv_sec, .tv_usec = left.tv_nsec / 1000};
#endif
}

/* ---- Sleeping ---- */

/* Implements clock_nanosleep in real time. Every sleep of libc is overridden, so this makes the system call,
 * and turns that into a cancellation point. */
static int sleep_in_kernel(clockid_t id, int flags, const struct timespec *time, struct timespec *remaining)
{
    int saved_errno = errno;
    int cancel_type;

    pthread_setcanceltype(PTHREAD_CANCEL_ASYNCHRONOUS, &cancel_type);

    int error = LIBC(syscall)(SYSCALL_CLOCK_NANOSLEEP, id, flags, time, remaining) == 0 ? 0 : errno;

    pthread_setcanceltype(cancel_type, NULL);
    errno = saved_errno;
    return error;
}

/* Returns false for the clocks that measure CPU time, and for those on which the kernel refuses to sleep. */
static bool can_sleep_in_virtual_time(clockid_t id)
{
    switch (id) {
    case CLOCK_REALTIME:
    case CLOCK_MONOTONIC:
    case CLOCK_BOOTTIME:
    case CLOCK_TAI:
        return state.now_us != 0;
    default:
        return false;
    }
}

/* Sleeps in real time while the cluster cannot run, and advances the clock as poll_without_nodes does. */
static int sleep_without_cluster(clockid_t id, int64_t duration_us, struct timespec *remaining)
{
    const struct timespec duration = timespec_from_us(duration_us);
    int64_t started_at_us = read_real_monotonic_us();
    int error = sleep_in_kernel(id, 0, &duration, remaining);

    if (error == 0)
        state.now_us += duration_us;
    else if (getpid() != state.pid)
        state.now_us += read_real_monotonic_us() - started_at_us;
    return error;
}

/* ---- Reading the clock ---- */

/* Returns false for the clocks that measure CPU time, for clock devices and for invalid IDs. */
static bool follows_virtual_time(clockid_t id)
{
    switch (id) {
    case CLOCK_REALTIME:
    case CLOCK_REALTIME_COARSE:
    case CLOCK_REALTIME_ALARM:
    case CLOCK_MONOTONIC:
    case CLOCK_MONOTONIC_COARSE:
    case CLOCK_MONOTONIC_RAW:
    case CLOCK_BOOTTIME:
    case CLOCK_BOOTTIME_ALARM:
    case CLOCK_TAI:
        return state.now_us != 0;
    default:
        return false;
    }
}

/* glibc declares some pointers as never NULL although it accepts that, so the compiler would drop a test. */
static bool is_null(const void *pointer)
{
    const void *volatile copy = pointer;

    return copy == NULL;
}

/* ---- Overrides ---- */

#pragma GCC visibility push(default)

int clock_gettime(clockid_t id, struct timespec *now)
{
    METER_PAUSE(METER_CLOCK_READ);

    if (!follows_virtual_time(id))
        return libc_read_clock(id, now);

    *now = timespec_from_us(state.now_us);
    return 0;
}

int gettimeofday(struct timeval *restrict now, void *restrict zone)
{
    struct timespec exact = {0};

    clock_gettime(CLOCK_REALTIME, &exact);
    if (!is_null(now))
        *now = (struct timeval){.tv_sec = exact.tv_sec, .tv_usec = exact.tv_nsec / 1000};
#ifdef __GLIBC__ /* musl ignores this obsolete argument */
    if (zone != NULL)
        *(struct timezone *)zone = (struct timezone){0};
#endif
    return 0;
}

time_t time(time_t *now)
{
    METER_PAUSE(METER_TIME_CALL);
    struct timespec exact = {0};

    clock_gettime(CLOCK_REALTIME, &exact);
    if (now != NULL)
        *now = exact.tv_sec;
    return exact.tv_sec;
}

int timespec_get(struct timespec *now, int base)
{
    METER_PAUSE(METER_CLOCK_READ);
    /* Only libc knows which bases it supports. All but these two measure CPU time. */
    int result = LIBC(timespec_get)(now, base);

    if (state.now_us != 0 && (result == TIME_UTC || result == BASE_MONOTONIC))
        *now = timespec_from_us(state.now_us);
    return result;
}

/* Aborts if a timerfd is armed in virtual time, because kernel timers only follow real time. */
int timerfd_settime(int fd, int flags, const struct itimerspec *time, struct itimerspec *old_value)
{
    METER_PAUSE(METER_SYSTEM_CALL);
    bool arms_timer = !is_null(time) && (time->it_value.tv_sec != 0 || time->it_value.tv_nsec != 0);

    if (state.now_us != 0 && arms_timer) {
        fputs("mockd-clock: timerfd is not supported in virtual time; use a libevent timer\n", stderr);
        abort();
    }
    return (int)LIBC(syscall)(SYSCALL_TIMERFD_SETTIME, fd, flags, time, old_value);
}

int poll(struct pollfd *fds, nfds_t count, int timeout_ms)
{
    METER_PAUSE(METER_SYSTEM_CALL);
    return poll_within(fds, count, (int64_t)timeout_ms * 1000);
}

int select(int fd_limit, fd_set *restrict reads, fd_set *restrict writes, fd_set *restrict exceptions,
           struct timeval *restrict timeout)
{
    METER_PAUSE(METER_SYSTEM_CALL);
    if (timeout == NULL)
        return select_within(fd_limit, reads, writes, exceptions, -1);
    if (timeout->tv_sec < 0 || timeout->tv_usec < 0) {
        errno = EINVAL;
        return -1;
    }

    /* tv_usec may exceed a second. */
    int64_t timeout_us = timespec_to_us(&(struct timespec){.tv_sec = timeout->tv_sec}) + timeout->tv_usec;
    int64_t deadline_us = timespec_now_us() + timeout_us;
    int ready = select_within(fd_limit, reads, writes, exceptions, timeout_us);

    store_time_left(deadline_us, timeout);
    return ready;
}

int clock_nanosleep(clockid_t id, int flags, const struct timespec *time, struct timespec *remaining)
{
    METER_PAUSE(METER_SYSTEM_CALL);
    bool is_valid = !is_null(time) && time->tv_sec >= 0 && timespec_has_valid_fraction(time);
    bool is_absolute = (flags & TIMER_ABSTIME) != 0;

    if (id == CLOCK_THREAD_CPUTIME_ID)
        return EINVAL; /* as POSIX requires; the kernel reports another error */
    if (!is_valid || !can_sleep_in_virtual_time(id))
        return sleep_in_kernel(id, flags, time, remaining);

    int64_t duration_us = timespec_to_us(time);

    if (is_absolute)
        duration_us = timespec_get_left_us(duration_us);

    /* A program that sleeps may be polling a child. */
    if (mockd_internal_block(&(struct blocking_call){.awaits = AWAITS_CHILD, .timeout_us = duration_us}))
        return 0;
    return sleep_without_cluster(id, duration_us, is_absolute ? NULL : remaining);
}

int nanosleep(const struct timespec *duration, struct timespec *remaining)
{
    int error = clock_nanosleep(CLOCK_REALTIME, 0, duration, remaining);

    if (error == 0)
        return 0;
    errno = error;
    return -1;
}

int thrd_sleep(const struct timespec *duration, struct timespec *remaining)
{
    int error = clock_nanosleep(CLOCK_REALTIME, 0, duration, remaining);

    if (error == 0)
        return 0;
    return error == EINTR ? -1 : -2; /* C11 reserves -1 for a signal */
}

int usleep(useconds_t duration_us)
{
    const struct timespec duration = timespec_from_us(duration_us);

    return nanosleep(&duration, NULL);
}

unsigned sleep(unsigned seconds)
{
    /* A larger number would be negative in a 32-bit time_t, and the sleep would then end at once. */
    struct timespec remaining = {.tv_sec = seconds < INT32_MAX ? (time_t)seconds : INT32_MAX};

    return nanosleep(&remaining, &remaining) == 0 ? 0 : (unsigned)remaining.tv_sec;
}

/* With _FORTIFY_SOURCE, glibc's headers can turn poll into a call to this function, which also receives the
 * size of `fds`. glibc's own version would bypass the poll above. */
int __poll_chk(struct pollfd *fds, nfds_t count, int timeout_ms, size_t size_bytes);
int __poll_chk(struct pollfd *fds, nfds_t count, int timeout_ms, size_t size_bytes)
{
    size_t capacity = size_bytes / sizeof(*fds);

    if (count > capacity) {
        fprintf(stderr, "mockd-clock: buffer overflow: poll was given a count of %lu for an array of %zu\n",
                count, capacity);
        abort();
    }
    return poll(fds, count, timeout_ms);
}

#pragma GCC visibility pop
