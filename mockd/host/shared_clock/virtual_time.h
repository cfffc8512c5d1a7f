/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_SHARED_CLOCK_VIRTUAL_TIME_H
#define MOCKD_HOST_SHARED_CLOCK_VIRTUAL_TIME_H

/* The clock that a program shares with its cluster. It stands still while either has work to do, and
 * otherwise skips to the next timer.
 *
 * It moves in iterations, each of which is either busy or a skip. They come from the event loop (see
 * program_loop.h) or from a blocking call of the program (see virtual_net.h). */

#include "mockd/host/net/hang_monitor.h"

#include <stdint.h>

struct event;
struct event_base;
struct loop;
struct mockd;

typedef void set_clock_fn(int64_t now_us, uint64_t seed);

/* All fields are zero in real time. */
struct virtual_time {
    struct loop *loop;
    struct event_base *base;
    set_clock_fn *set_clock;
    struct event *iteration; /* runs the cluster from the event loop; the loop's host owns it */
    struct hang_monitor monitor;

    int64_t busy_iterations; /* since the clock last skipped */
    bool is_flushed;         /* true if no loopback traffic can be in transit */
    bool may_be_polling;     /* true before the event loop's first iteration, and after a blocking call */

    /* The remaining fields are private to virtual_time.c. */
    int echo_fd;                 /* UDP socket connected to itself, or -1 */
    int64_t stall_iterations;    /* busy iterations since the last rest */
    const struct mockd *watched; /* the cluster to describe in the notice of a stall; NULL if none is due */
};

/* Returns an error message if the calling thread is in virtual time, otherwise NULL. A second cluster cannot
 * run there: if it used real time, it would busy-wait for a clock that does not advance. */
const char *virtual_time_check_unused(void);

/* Switches the calling thread and the event base of `loop` to virtual time. Call this before the cluster
 * starts its clock. Returns NULL, or an error message. */
const char *virtual_time_start(struct virtual_time *time, struct loop *loop, set_clock_fn *set_clock,
                               uint64_t seed);

/* Starts the hang monitor, and prints a notice the first time that the clock appears to have stopped because
 * the program stays busy. Borrows `cluster`. */
void virtual_time_watch(struct virtual_time *time, const struct mockd *cluster);

/* Returns the thread to real time if virtual_time_start has switched it, even if that then failed. */
void virtual_time_stop(struct virtual_time *time);

/* Counts an iteration that has work to do. */
void virtual_time_count_busy(struct virtual_time *time);

/* Skips idle time up to `next_us`, which is INT64_MAX if nothing is scheduled. */
void virtual_time_skip(struct virtual_time *time, int64_t next_us);

void virtual_time_run_cluster(struct virtual_time *time);

/* Runs the cluster once without the event base, whose thread is in a blocking call. If `has_io` is false and
 * the cluster is idle, first skips to its next timer, but not past `limit_us`. */
void virtual_time_run_blocked(struct virtual_time *time, bool has_io, int64_t limit_us);

/* Makes `iteration` fire in the event loop's next iteration, after the program's events. */
void virtual_time_schedule_iteration(struct virtual_time *time);

/* Waits until pending loopback traffic has been delivered. Connections to the nodes do not need this, but the
 * program's other sockets do. */
void virtual_time_flush_loopback(const struct virtual_time *time);

#endif
