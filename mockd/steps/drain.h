/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_STEPS_DRAIN_H
#define MOCKD_STEPS_DRAIN_H

/* The interface between the `drain` step (drain.c) and the explanation of its timeouts (drain_obstacle.c). */

#include "mockd/steps/step.h"

struct ledger_job;
struct drain_step; /* the step's `data` */

/* Returns true if the step waits for the jobs of `queue`. */
bool drain_includes_queue(const struct drain_step *drain, struct bytes queue);

/* Returns true if a client is blocked on the queue, or a `consume` step reads it. */
bool drain_has_waiting_worker(const struct mockd *cluster, struct bytes queue);

/* Appends the job's ID and the name of its queue. */
void drain_print_job(const struct ledger_job *job, struct buffer *out);

/* Appends what has kept a live program from finishing the step's outstanding jobs, followed by a remedy and
 * by the oldest job in a few other queues. Returns false and appends nothing if no obstacle is evident, in
 * which case a job's diagnosis says more. */
bool drain_explain_obstacle(const struct mockd *cluster, const struct mockd_step *step, struct buffer *out);

#endif
