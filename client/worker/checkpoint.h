/* SPDX-License-Identifier: MIT */
#ifndef DISQ_WORKER_CHECKPOINT_H
#define DISQ_WORKER_CHECKPOINT_H

/* Nothing is sent or received while a handler blocks. Once a batch has taken 100 ms, the worker therefore
 * pauses between two jobs. It sends the outcomes that it has and the heartbeats that the next job must not
 * delay, and waits for the replies, because a call can take several steps, for example if it has to connect.
 * Fast handlers finish their batch before the first checkpoint.
 *
 * In a batch with a suspect, a checkpoint follows every job, and lasts for as long as that job is isolated;
 * see suspects.h. */

#include "client/worker/held.h"

/* Call this after handling the job in `held`, with a fresh clock reading. The slot may have been released. */
void disq_checkpoint_start_if_due(struct disq_worker *worker, struct held *held);

/* Returns the time at which the current checkpoint ends, unless its replies arrive first. */
int64_t disq_checkpoint_deadline(const struct disq_worker *worker);

/* Call this during a checkpoint, after starting the calls. */
void disq_checkpoint_end_if_done(struct disq_worker *worker);

#endif
