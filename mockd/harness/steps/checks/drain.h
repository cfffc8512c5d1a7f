/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_STEPS_CHECKS_DRAIN_H
#define MOCKD_HARNESS_STEPS_CHECKS_DRAIN_H

/* What the `drain` step (drain.c) shares with the explanation of its timeouts (drain_obstacle.c), and with
 * `settle` and `check guarantees`, which also wait for jobs. */

#include "mockd/harness/steps/step.h"

struct job;
struct ledger_job;

/* Returns the first unsettled replica in the step's queues, or NULL. A replica is unsettled if it is being
 * replicated or garbage collected, or may still be delivered. */
const struct job *drain_find_unsettled_replica(const struct mockd *cluster, const struct mockd_step *step);

/* Returns true if a client has fetched the replica since it was last queued. Unlike a hold (holds.h), this is
 * known on every clock, but only while the node runs. */
bool drain_is_fetched(const struct job *replica);

/* Returns true if that applies to an outstanding job of the step's queues. */
bool drain_has_fetched_job(const struct mockd *cluster, const struct mockd_step *step);

/* Returns true if an unfinished job keeps the step from succeeding. For `drain`, any job in the step's queues
 * does, whereas `settle` fails only if the job is lost, has an unsettled replica, or is in the append-only
 * file of a node that is down. */
bool drain_is_blocked_by(const struct mockd *cluster, const struct mockd_step *step,
                         const struct ledger_job *job);

/* Fails if no job was added to a queue that the step names, or none was added at all. The step would
 * otherwise succeed without testing anything, for example because of a misspelled name. Returns 0 or
 * MOCKD_FAILED. */
int drain_check_jobs_were_added(const struct mockd *cluster, const struct mockd_step *step,
                                struct step_outcome *outcome);

/* Fails unless the ledger accounts for every job of the queues that the step names. Returns 0 or
 * MOCKD_FAILED. */
int drain_check_history(const struct mockd *cluster, const struct mockd_step *step,
                        struct step_outcome *outcome);

/* The jobs of a step's queues. */
struct drain_counts {
    uint64_t added; /* can decrease, because an outstanding job may turn out to be `not-added` */
    uint64_t outstanding;
    uint64_t lost;
    uint64_t lost_for_good; /* excludes the lost jobs that a worker may still acknowledge */
    uint64_t handled;       /* finished jobs, including surplus ones, plus redeliveries */

    /* Lost jobs that a `consume` step is about to acknowledge. Other clients may never send ACKJOB. */
    uint64_t lost_in_progress;
};

struct drain_counts drain_count_jobs(const struct mockd *cluster, const struct mockd_step *step);

/* Calls progress_update for the step's queues, to which `expected_added` jobs have been promised in all. */
void drain_track_progress(const struct mockd *cluster, struct mockd_step *step, uint64_t expected_added);

/* Reports that the number of lost jobs is outside `expected_lost`, and returns MOCKD_FAILED. */
int drain_fail_losses(const struct mockd *cluster, const struct mockd_step *step,
                      const struct range *expected_lost, struct step_outcome *outcome);

/* Replaces the actual value of a `settle` that has timed out with the explanation that `drain` would give.
 * If no outstanding job blocks the step, appends the diagnosis for the first unsettled replica instead. */
void drain_explain_unsettled_jobs(const struct mockd *cluster, const struct mockd_step *step,
                                  struct step_outcome *outcome);

/* Returns true if the cluster has an automatic or manual clock, and one of the step's queues has a job that
 * no client is waiting for and no `consume` step will fetch. Such a job needs a live worker rather than time.
 */
bool drain_needs_worker(const struct mockd *cluster, const struct mockd_step *step);

/* Returns true if a client is blocked on the queue, or a `consume` step reads it. */
bool drain_has_waiting_worker(const struct mockd *cluster, struct bytes name);

/* Appends the job's ID and the name of its queue. */
void drain_print_job(const struct ledger_job *job, struct buffer *out);

/* Appends what has kept a live program from finishing the step's outstanding jobs, followed by the oldest job
 * in a few other queues, and adds the remedy to `outcome`. Returns false and appends nothing if no obstacle
 * is evident, in which case a job's diagnosis says more. */
bool drain_explain_obstacle(const struct mockd *cluster, const struct mockd_step *step, struct buffer *out,
                            struct step_outcome *outcome);

/* Names the faults that are still in effect, and how long a timed one will keep the automatic clock from
 * skipping. A diagnosis can miss them, because the log does not show the attempts of a client that cannot
 * connect. */
void drain_explain_faults(const struct mockd *cluster, struct buffer *out, struct step_outcome *outcome);

#endif
