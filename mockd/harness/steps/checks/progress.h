/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_STEPS_CHECKS_PROGRESS_H
#define MOCKD_HARNESS_STEPS_CHECKS_PROGRESS_H

/* The time limit of `drain` and `settle`, whose rules are in docs/reference/scenario-language.md.
 *
 * `within` limits the whole step. Without it, the step fails only for lack of progress, which means that no
 * fewer jobs are left. Each way to make none has its own limit:
 *
 * - Nothing happens: a minute of real time, or 20 minutes of cluster time outside waits. A wait is a timed
 *   fault (timed_faults.h), or a time in which every job only awaits its DELAY or RETRY (job_wait.h).
 * - Work never ends, but waits for a timer in each round: 100 waits, or 30 days.
 * - Work never ends, and never waits: 10,000 handled jobs.
 *
 * In the first minute, any decrease is progress, because a job may add many others. After that, only a new
 * low is, or a worker that adds each job again would never fail. */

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
    PROGRESS_OUT_OF_WAITS,
    PROGRESS_OUT_OF_DAYS,
    PROGRESS_OUT_OF_JOBS,
};

/* The period since the latest progress. As in struct progress, times without `real` are cluster times. */
struct stall {
    int64_t started_at_us;
    int64_t started_real_us;
    int64_t real_limit_starts_us; /* postponed by skips and timed faults */
    bool has_extra_minute;        /* true once the first has run out while a job seemed abandoned */
    bool has_handled_jobs;

    int64_t sampled_at_us;
    int64_t idle_us;            /* cluster time outside waits, up to the latest sample */
    bool is_in_wait;            /* as of that sample */
    int64_t wait_ends_at_us;    /* of the latest wait */
    int64_t jobs_wait_until_us; /* the latest result of job_wait_find */
    int wait_count;
};

/* Private to progress.c. */
struct progress {
    enum progress_state state;
    struct progress_counts low; /* the counts that the step has to improve on */
    struct stall stall;

    int64_t first_minute_ends_at_us;
    int64_t first_minute_ends_real_us;
    int64_t cluster_time_counts_from_us; /* when the step last waited in real time alone */
    int64_t updated_real_us;
    bool is_in_fault; /* true if a timed fault suspended the limit at the latest update */
};

/* Moves the step's deadlines, so that step_wait fails once its limit is reached. Call this at the start of
 * each attempt, while step->needs_cluster_time and step->is_skipping still describe the time before it. */
void progress_update(const struct mockd *cluster, struct mockd_step *step, struct progress_counts counts);

/* Returns the cluster time at which the step fails, unless it makes progress or meets a wait. */
int64_t progress_get_cluster_limit_us(const struct mockd_step *step);

/* Returns false if the automatic clock has skipped for so long in vain that more would only bury the cause.
 */
bool progress_allows_skip(const struct mockd *cluster, const struct mockd_step *step);

/* Returns the real time after which the automatic clock should now give up on a hold, or CLOCK_NEVER. A slow
 * handler looks like a failed one, so a step guesses only when the alternative is to fail. */
int64_t progress_get_hold_limit_us(const struct mockd *cluster, const struct mockd_step *step);

/* If the step has reached a limit, adds that to its failure. */
void progress_explain_limit(const struct mockd *cluster, const struct mockd_step *step,
                            struct step_outcome *outcome);

#endif
