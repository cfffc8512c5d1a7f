/* SPDX-License-Identifier: MIT */
#ifndef DISQ_WORKER_FETCH_H
#define DISQ_WORKER_FETCH_H

/* A worker's GETJOB, of which at most one is pending. It is sent only once every job of the previous batch
 * has been started. batch_limit.h chooses its COUNT, and visits.h its node. */

#include "client/worker/held.h"

/* Returns true if the worker has room for more jobs and can start a GETJOB now. */
bool disq_fetch_can_start(const struct disq_worker *worker);

void disq_fetch_start(struct disq_worker *worker);

/* Finishes the oldest call, which is the GETJOB, and takes ownership of the jobs that it returned. */
void disq_fetch_finish(struct disq_worker *worker);

/* Measures the handler's speed. Call this after handling a batch's last job, with a fresh clock reading. */
void disq_fetch_end_batch(struct disq_worker *worker);

#endif
