/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_STEPS_DRAIN_H
#define MOCKD_STEPS_DRAIN_H

/* What the `drain` step (drain.c) shares with the explanation of its timeouts (drain_obstacle.c), and with
 * `settle`, which selects queues and explains outstanding jobs in the same way. */

#include "mockd/steps/step.h"

struct job;
struct ledger;
struct ledger_job;
struct drain_step; /* the `data` of a `drain` or `settle` step */

/* Returns true if the step names its queues, and false if it selects all of them. */
bool drain_has_queue_names(const struct drain_step *drain);

/* Returns true if the step waits for the jobs of `queue`. */
bool drain_includes_queue(const struct drain_step *drain, struct bytes queue);

/* Returns true if the replica is being replicated or garbage collected, or may still be delivered. A RETRY 0
 * job that has left its queue is stored but never delivered again. */
bool drain_is_replica_unsettled(const struct job *replica);

/* Returns true if an outstanding job in one of the step's queues keeps the step from succeeding. That is
 * always so for `drain`, whereas `settle` fails only if the job has an unsettled replica. */
bool drain_is_blocked_by(const struct mockd *cluster, const struct mockd_step *step,
                         const struct ledger_job *job);

/* Fails if no job was added to a queue that the step names, or none was added at all. The step would
 * otherwise succeed without testing anything, for example because of a misspelled name. Returns 0 or
 * MOCKD_FAILED. */
int drain_check_jobs_were_added(const struct ledger *ledger, const struct drain_step *drain,
                                struct step_outcome *outcome);

/* Returns the number of outstanding jobs in the step's queues. Requires a ledger. */
uint64_t drain_count_outstanding(const struct mockd *cluster, const struct drain_step *drain);

/* Replaces the actual value of a `settle` that has timed out with the explanation that `drain` would give.
 * Does nothing unless an outstanding job blocks the step. Requires a ledger. */
void drain_explain_unsettled_jobs(const struct mockd *cluster, struct mockd_step *step,
                                  struct step_outcome *outcome);

/* Like step_needs_worker, but only for the step's queues. */
bool drain_needs_worker(const struct mockd *cluster, const struct drain_step *drain);

/* Returns true if a client is blocked on the queue, or a `consume` step reads it. */
bool drain_has_waiting_worker(const struct mockd *cluster, struct bytes queue);

/* Appends the job's ID and the name of its queue. */
void drain_print_job(const struct ledger_job *job, struct buffer *out);

/* Appends what has kept a live program from finishing the step's outstanding jobs, followed by a remedy and
 * by the oldest job in a few other queues. Returns false and appends nothing if no obstacle is evident, in
 * which case a job's diagnosis says more. */
bool drain_explain_obstacle(const struct mockd *cluster, const struct mockd_step *step, struct buffer *out);

#endif
