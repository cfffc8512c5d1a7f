/* SPDX-License-Identifier: MIT */
#include "mockd/host/shared_clock/virtual_time.h"

#include "mockd/base/bytes.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/report/failure_report.h"
#include "mockd/harness/steps/step.h"
#include "mockd/host/net/host.h"
#include "mockd/host/os/host_time.h"
#include "mockd/host/os/kernel_io.h"
#include "mockd/host/shared_clock/event_peek.h"
#include "mockd/mockd.h"

#include <event2/event.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    /* Number of iterations after which a busy event loop starts advancing virtual time by ITERATION_US. */
    BUSY_ITERATIONS = 1000,
    ITERATION_US = 10,

    /* A stall is this many busy iterations without a rest, which is a skip of at least REST_US.
     * Shorter skips do not count, because a tight loop makes them too whenever it waits for replication. */
    STALLED_ITERATIONS = 100000,
    REST_US = 100,
};

/* ---- Loopback traffic ---- */

/* Returns a loopback UDP socket that is connected to itself, or -1. Receiving times out after a second. */
static int open_echo_socket(void)
{
    const struct timeval timeout = {.tv_sec = 1};
    struct sockaddr_in loopback = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct sockaddr *address = (struct sockaddr *)&loopback;
    socklen_t size = sizeof(loopback);
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

    if (fd < 0)
        return -1;
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout));

    /* If this fails, so does the send of the datagram, which then does not wait. */
    if (bind(fd, address, size) == 0 && getsockname(fd, address, &size) == 0)
        (void)connect(fd, address, size);
    return fd;
}

/* Linux normally delivers packets inside send(2), but kernels before 6.5 defer delivery to another thread
 * under load. A datagram that we send to ourselves queues behind them. */
void virtual_time_flush_loopback(const struct virtual_time *time)
{
    char byte = 0;

    if (kernel_send(time->echo_fd, &byte, 1) == 1)
        kernel_recv(time->echo_fd, &byte, 1, 0);
}

/* ---- Iterations ---- */

/* A test whose event loop is always busy looks hung, and is usually killed before it can print its failure
 * summary. This notice is for the loops that the watchdog does not stop, so the program may be correct. */
static void report_stall(const struct mockd *cluster)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer notice = {0};

    buffer_add_text(&notice,
                    "mockd: virtual time is advancing slowly because the event loop has stayed busy; "
                    "if the program retries or polls in a tight loop, add a delay\n");
    failure_notes_write(cluster, &notice);
    fputs(notice.data, stderr);
}

void virtual_time_count_busy(struct virtual_time *time)
{
    time->is_flushed = false;
    time->busy_iterations++;
    time->stall_iterations++;
    time->loop->activity++;

    /* A client that polls in a tight loop would stop the clock, so it eventually advances in small steps. */
    hang_monitor_reset(&time->monitor);
    if (time->busy_iterations > BUSY_ITERATIONS)
        time->set_clock(host_monotonic_us() + ITERATION_US, 0);

    if (time->stall_iterations == STALLED_ITERATIONS && time->watched != NULL) {
        report_stall(time->watched);
        time->watched = NULL;
    }
}

void virtual_time_skip(struct virtual_time *time, int64_t next_us)
{
    int64_t now_us = host_monotonic_us();

    if (next_us - now_us >= REST_US)
        time->stall_iterations = 0;
    if (next_us != INT64_MAX && next_us > now_us) {
        time->set_clock(next_us, 0);
        hang_monitor_reset(&time->monitor);
    }

    time->is_flushed = false;
    time->busy_iterations = 0;
}

void virtual_time_run_cluster(struct virtual_time *time)
{
    bool was_paused = hang_monitor_set_paused(&time->monitor, true);

    loop_run_once(time->loop, host_monotonic_us());
    hang_monitor_set_paused(&time->monitor, was_paused);
}

void virtual_time_run_blocked(struct virtual_time *time, bool has_io, int64_t limit_us)
{
    int64_t wakeup_at_us = loop_next_wakeup_us(time->loop);
    int64_t next_us = wakeup_at_us < limit_us ? wakeup_at_us : limit_us;

    if (has_io || next_us <= host_monotonic_us())
        virtual_time_count_busy(time);
    else
        virtual_time_skip(time, next_us);
    virtual_time_run_cluster(time);
}

/* The zero timeout keeps libevent from blocking, and would starve any event of a lower priority. The program
 * can add priorities at any time, so the lowest one is not cached. */
void virtual_time_schedule_iteration(struct virtual_time *time)
{
    event_priority_set(time->iteration, event_base_get_npriorities(time->base) - 1);
    event_add(time->iteration, &(struct timeval){0});
}

/* ---- Starting and stopping ---- */

const char *virtual_time_check_unused(void)
{
    const struct real_time now = host_sample_real_time(1);

    /* The monotonic and real-time clocks are equal only in virtual time. */
    if (now.real_us != now.unix_time_us)
        return NULL;
    return "another cluster on this thread has replaced the clock with virtual time; free that cluster first";
}

/* Reveals libevent's time through a timer without a delay. */
static int64_t read_libevent_time_us(struct event_base *base)
{
    struct event *timer = abort_if_null(evtimer_new(base, NULL, NULL));

    event_add(timer, &(struct timeval){0});

    int64_t now_us = event_peek_next_timer_us(base);

    event_free(timer);
    return now_us;
}

const char *virtual_time_start(struct virtual_time *time, struct loop *loop, set_clock_fn *set_clock,
                               uint64_t seed)
{
    struct event_base *base = host_get_event_base(loop);

    if (event_peek_next_timer_us(base) != INT64_MAX)
        return "set_clock: the event base already has a pending timer";

    *time = (struct virtual_time){.loop = loop, .base = base, .set_clock = set_clock, .may_be_polling = true};
    time->echo_fd = open_echo_socket();
    set_clock(MOCKD_EPOCH_US, seed);

    if (host_monotonic_us() != MOCKD_EPOCH_US)
        return "set_clock: clock_gettime still returns real time; link the program with -lmockd-clock, "
               "and do not hide its symbols from shared libraries";
    if (read_libevent_time_us(base) != MOCKD_EPOCH_US)
        return "set_clock: libevent still uses real time; call mockd_serve before running the event base, "
               "and do not hide the clock_gettime of -lmockd-clock from libevent";
    return NULL;
}

void virtual_time_watch(struct virtual_time *time, const struct mockd *cluster)
{
    time->watched = cluster;
    hang_monitor_start(&time->monitor);
}

void virtual_time_stop(struct virtual_time *time)
{
    if (time->set_clock == NULL)
        return;

    time->set_clock(0, 0);
    if (time->echo_fd >= 0)
        close(time->echo_fd);
}
