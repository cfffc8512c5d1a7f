/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_STEPS_PROGRESS_H
#define MOCKD_STEPS_PROGRESS_H

/* The time limit of `drain` and `settle`.
 *
 * `within` limits the whole step. Without it, the step fails only for lack of progress, which means that no
 * fewer jobs are left after a minute of real time, or after 20 minutes of virtual time. The details are:
 *
 * 1. In the first minute, any decrease is progress, because a job may add many others.
 * 2. After that, only a new low is, or a worker that adds each job again would never fail. In virtual time,
 *    such a worker could handle millions of jobs within the limit, so their number is limited too.
 * 3. A timed fault suspends the limit. In real time, it must end within five minutes of the latest progress.
 *
 * The automatic and manual clocks have both kinds of time. What they skip while the step needs no live
 * client, as when it waits for `consume`, is virtual time. Other skips do not count. */

#include <stdbool.h>
#include <stdint.h>

struct mockd;
struct mockd_step;
struct step_outcome;

/* The jobs of a step's queues. */
struct progress_counts {
    uint64_t left;    /* unfinished jobs, including those that have only been promised */
    uint64_t handled; /* finished jobs plus redeliveries */
};

enum progress_state {
    PROGRESS_NOT_STARTED,
    PROGRESS_WAITING,
    PROGRESS_OUT_OF_REAL_TIME,
    PROGRESS_OUT_OF_CLUSTER_TIME,
    PROGRESS_OUT_OF_JOBS,
};

/* Private to progress.c. */
struct progress {
    enum progress_state state;
    struct progress_counts low; /* the counts that the step has to improve on */

    /* Real times on a live clock, and otherwise cluster times. */
    int64_t progressed_at_us;
    int64_t suspended_until_us;
    int64_t first_minute_ends_at_us;

    /* Cluster times on every clock. */
    int64_t progressed_cluster_us;
    int64_t cluster_limit_starts_at_us;
};

/* Moves the step's deadlines, so that step_wait fails once its limit is reached. Call this at the start of
 * each attempt, while step->needs_cluster_time still describes the wait that has just ended. */
void progress_update(const struct mockd *cluster, struct mockd_step *step, struct progress_counts counts);

/* Returns true in the last five seconds of a real-time limit, or in its last quarter if that is shorter. */
bool progress_is_about_to_fail(const struct mockd *cluster, const struct mockd_step *step);

/* If a step without `within` has reached its limit, appends that limit to the actual value. */
void progress_explain_limit(const struct mockd_step *step, struct step_outcome *outcome);

#endif
