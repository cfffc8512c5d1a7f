/* SPDX-License-Identifier: MIT */
#ifndef DISQ_WORKER_BATCH_LIMIT_H
#define DISQ_WORKER_BATCH_LIMIT_H

/* Adapts the COUNT of a worker's GETJOB. A batch that is lost uses up a delivery of each of its jobs, whether
 * the link was too slow for it or one job crashed the worker, so a large batch has to be earned:
 *
 * - The limit is 1 at first, and after a failed GETJOB.
 * - It grows to twice the size of any batch that arrives quickly.
 * - It is halved if a batch times out partly received, or if its large jobs make it outlast the timeout.
 *
 * Jobs that wait behind a slow one could be running on other workers, so the handler's speed is a second
 * limit. It is the number of jobs per second in the last batch, but at least 1, and it at most doubles. */

#include "client/state/call.h"

struct batch_limit {
    int64_t count;            /* largest COUNT that the link allows, which may exceed max_batch */
    int64_t cut_off_at_us;    /* time at which a batch last timed out partly received, or 0 */
    int64_t ceiling;          /* half of that batch's COUNT */
    int64_t ceiling_until_us; /* until this time, `count` does not grow beyond `ceiling` */
};

/* Updates the limit after a GETJOB that returned `received` jobs. */
void disq_batch_limit_on_reply(struct batch_limit *limit, const struct disq_call *getjob, int64_t received);

/* Updates the limit after a GETJOB for `requested` jobs has failed. */
void disq_batch_limit_on_failure(struct batch_limit *limit, const struct disq_call *getjob,
                                 int64_t requested);

/* Returns the new limit for a handler that took `took_us` for a batch of `job_count` jobs. */
int64_t disq_batch_limit_for_speed(int64_t old_limit, int64_t job_count, int64_t took_us);

#endif
