/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_SHARED_CLOCK_WATCHDOG_H
#define MOCKD_HOST_SHARED_CLOCK_WATCHDOG_H

/* Detects a program that would make its test appear to hang on the shared virtual clock.
 *
 * A program that retries or polls without a delay advances that clock no faster than real time, and one that
 * blocks until a lost job arrives never returns to its test. Both make no *progress*, which means that no job
 * is added, delivered for the first time or completed.
 *
 * The same two limits apply to a program that mockd_server_step_during runs, even if it runs the event loop
 * itself. Once it has been asked to stop, only returning counts as progress for the limit on time.
 *
 * hang_monitor.h covers a program that does not let the cluster run at all. */

#include <stdint.h>

struct mockd;
struct virtual_time;

struct watchdog {
    const struct mockd *cluster;
    struct virtual_time *time;

    /* Called with the reason if the program is stuck in a blocking call or in its own main loop. It must not
     * return, because the program could ignore an error. */
    void (*give_up)(struct watchdog *watchdog, const char *reason);

    int64_t blocked_until_us; /* end of the latest iteration of a blocking call, or 0 */

    /* The remaining fields are private to watchdog.c, and start at zero. */
    uint64_t progress;        /* number of events so far that count as progress */
    int spins;                /* consecutive busy iterations without progress */
    int program_spins;        /* the same, as counted by watchdog_count_program_iteration */
    int64_t blocked_since_us; /* start of the current series of blocking calls, or its latest progress */
    bool is_step_waiting;     /* true if a step was waiting when the current iteration began */
};

/* Counts an iteration of the event loop. Returns true if the program has been busy for too long without
 * progress, and then starts counting again. */
bool watchdog_detect_busy_loop(struct watchdog *watchdog);

/* Call this before each iteration of a blocking call. Returns the latest time that it may reach. */
int64_t watchdog_begin_blocked_iteration(struct watchdog *watchdog);

/* Counts an iteration of a blocking call, and gives up if the program is stuck. */
void watchdog_end_blocked_iteration(struct watchdog *watchdog);

/* Counts an iteration while mockd_server_step_during runs a program, and gives up if that is in a busy loop.
 * This has its own counter, because the functions above may count the same iteration. */
void watchdog_count_program_iteration(struct watchdog *watchdog);

/* Gives up if a program that was asked to stop at `stopped_at_us` has had its time. Otherwise, returns the
 * cluster time at which to check again, or CLOCK_NEVER. */
int64_t watchdog_check_shutdown(struct watchdog *watchdog, int64_t stopped_at_us);

#endif
