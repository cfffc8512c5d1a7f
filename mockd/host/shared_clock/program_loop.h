/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_SHARED_CLOCK_PROGRAM_LOOP_H
#define MOCKD_HOST_SHARED_CLOCK_PROGRAM_LOOP_H

/* The event loop on the shared clock. Whoever runs it, each iteration also moves the clock and runs the
 * cluster. During a step, we run it in place of the program's own event_base_dispatch.
 *
 * In production, no callback runs after event_base_loopbreak or event_base_loopexit, so from then on we run
 * only the cluster, until the test has run the loop itself. */

#include <stdint.h>

struct log;
struct virtual_net;
struct virtual_time;

/* Tells the user what to do once the program has left its event loop. */
#define PROGRAM_LOOP_ADVICE "to resume it or run a new one, call event_base_loop with EVLOOP_ONCE"

/* The fields are private to program_loop.c. */
struct program_loop {
    struct virtual_time *time;
    struct virtual_net *net;
    const struct log *log;

    uint64_t iterations;         /* of the event loop, whoever ran it */
    uint64_t program_iterations; /* that number when the loop last ran on behalf of the program */
    bool is_stop_obsolete; /* the loop was stopped before the server existed, and we have not run it since */
    bool is_running;
    bool waits_for_work; /* true during program_loop_run_until_work */
};

/* Adds the cluster to the event loop. Borrows `time`, `net` and the cluster's `log`. */
void program_loop_start(struct program_loop *program, struct virtual_time *time, struct virtual_net *net,
                        const struct log *log);

/* Returns true if the program has left its event loop. */
bool program_loop_has_ended(const struct program_loop *program);

/* Runs one iteration, which does not skip past `limit_us` if it runs only the cluster. Returns false if the
 * event loop is already running. */
bool program_loop_run_once(struct program_loop *program, int64_t limit_us);

/* Like program_loop_run_once, for a caller that has nothing to check until the program has run or a task has
 * finished. The iteration may therefore skip past many of the cluster's timers. */
bool program_loop_run_until_work(struct program_loop *program, int64_t limit_us);

/* Calls run(ctx), which may run the event loop on behalf of the program. */
void program_loop_run_program(struct program_loop *program, void (*run)(void *ctx), void *ctx);

#endif
