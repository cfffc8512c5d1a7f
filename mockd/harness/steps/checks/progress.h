/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_STEPS_CHECKS_PROGRESS_H
#define MOCKD_HARNESS_STEPS_CHECKS_PROGRESS_H

/* The time limit of `drain` and `settle`. Progress is a new low in the jobs left, or any decrease in the
 * first minute. A wait is a timed fault (timed_faults.h), or every job awaiting its DELAY or RETRY
 * (job_wait.h). `within` limits the whole step. Without it, the step fails after this much without progress:
 *
 * - 200 waits, 32 days, or 10,000 jobs handled outside timed faults;
 * - in virtual time, 20 minutes since a wait;
 * - live, a real minute outside skips, plus up to five for timed faults, and one for a long hold. */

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
    PROGRESS_OUT_OF_WAITS,
    PROGRESS_OUT_OF_DAYS,
    PROGRESS_OUT_OF_JOBS,
    PROGRESS_OUT_OF_CLUSTER_TIME,
    PROGRESS_OUT_OF_REAL_TIME,
};

/* The period since the latest progress. As in struct progress, times without `real` are cluster times. */
struct stall {
    int64_t started_at_us;
    int64_t wait_ends_at_us; /* of the latest wait, or started_at_us before the first */
    int64_t sample_at_us;    /* when to look for the next wait */
    int wait_count;

    int64_t spent_real_us; /* outside skips and timed faults */
    int64_t fault_real_us; /* in timed faults */
    bool has_long_hold;
};

/* Private to progress.c. */
struct progress {
    enum progress_state state;
    struct progress_counts low; /* the counts that the step has to improve on */
    struct stall stall;

    int64_t started_at_us;
    int64_t cluster_time_counts_from_us; /* when the step last waited in real time alone */
    int64_t updated_real_us;
    bool is_in_fault; /* true if a timed fault suspended the limits at the latest update */
    bool has_given_notice;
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

/* Returns true after ten real seconds without progress, until the step has given its one notice. An attempt
 * must then describe what it is waiting for in its outcome, as if it had failed. */
bool progress_is_notice_due(const struct mockd_step *step);

/* Passes that description to loop->on_stall. Call this only if the attempt has returned MOCKD_AGAIN. */
void progress_give_notice(const struct mockd *cluster, struct mockd_step *step,
                          const struct step_outcome *outcome);

/* If the step has reached a limit, adds that to its failure. */
void progress_explain_limit(const struct mockd *cluster, const struct mockd_step *step,
                            struct step_outcome *outcome);

#endif
