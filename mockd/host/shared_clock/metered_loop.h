/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_SHARED_CLOCK_METERED_LOOP_H
#define MOCKD_HOST_SHARED_CLOCK_METERED_LOOP_H

/* Runs a shared event loop while `scn bench` measures the program; see meter.h.
 *
 * In production, libevent sleeps until the program has work. On the shared clock, it also iterates for the
 * cluster, and those iterations would be charged to the program. The cluster therefore runs without the event
 * base, as in a blocking call, until one of the base's events is ready. */

#include <stdint.h>

struct event_base;
struct virtual_net;
struct virtual_time;

/* Calls event_base_loop with EVLOOP_ONCE, with the count resumed. Returns false if that fails. */
bool metered_loop_iterate(struct event_base *base);

/* Does the same unless the program is being measured. If it is, runs the cluster once, without skipping past
 * `limit_us`, and then the event loop only if it has work. */
bool metered_loop_run_once(struct virtual_time *time, struct virtual_net *net, int64_t limit_us);

/* Runs the cluster until a measured program has work. This is for one that runs the event loop itself, so
 * call it from the cluster's event. Returns false if that event has to run the cluster as usual. */
bool metered_loop_await_program(struct virtual_time *time, struct virtual_net *net);

#endif
