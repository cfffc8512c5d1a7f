/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_SHARED_CLOCK_SERVICE_LOOP_H
#define MOCKD_HOST_SHARED_CLOCK_SERVICE_LOOP_H

/* The event loop on the shared clock. Whoever runs it, each iteration also moves the clock and runs the
 * cluster. During a step, we run it in place of the service's own event_base_dispatch.
 *
 * In production, no callback runs after event_base_loopbreak or event_base_loopexit, so from then on we run
 * only the cluster, until the test has run the loop itself. */

#include <stdint.h>

struct log;
struct virtual_net;
struct virtual_time;

/* Tells the user how to undo the end of a service. */
#define SERVICE_LOOP_ADVICE "to resume it or run a new one, call event_base_loop with EVLOOP_ONCE"

/* The fields are private to service_loop.c. */
struct service_loop {
    struct virtual_time *time;
    struct virtual_net *net;
    const struct log *log;

    uint64_t iterations;         /* of the event loop, whoever ran it */
    uint64_t service_iterations; /* that number when the loop last ran on behalf of the service */
    bool is_stop_obsolete; /* the loop was stopped before the server existed, and we have not run it since */
    bool is_running;
    bool waits_for_work; /* true during service_loop_run_until_work */
};

/* Adds the cluster to the event loop. Borrows `time`, `net` and the cluster's `log`. */
void service_loop_start(struct service_loop *service, struct virtual_time *time, struct virtual_net *net,
                        const struct log *log);

/* Returns true if the service has left its event loop. */
bool service_loop_has_ended(const struct service_loop *service);

/* Runs one iteration, which does not skip past `limit_us` if it runs only the cluster. Returns false if the
 * event loop is already running. */
bool service_loop_run_once(struct service_loop *service, int64_t limit_us);

/* Like service_loop_run_once, for a caller that has nothing to check until the program has run or a task has
 * finished. The iteration may therefore skip past many of the cluster's timers. */
bool service_loop_run_until_work(struct service_loop *service, int64_t limit_us);

/* Calls run(ctx), which may run the event loop on behalf of the service. */
void service_loop_run_program(struct service_loop *service, void (*run)(void *ctx), void *ctx);

#endif
