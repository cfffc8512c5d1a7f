/* SPDX-License-Identifier: MIT */
#ifndef DISQ_WORKER_SHUTDOWN_H
#define DISQ_WORKER_SHUTDOWN_H

/* Bounds the time that a worker takes to stop. The usual timeouts are too long for that, and they add up when
 * a call fails over, so a stopping worker has one overall deadline:
 *
 * 1. The worker fetches no more jobs, and waits for the application to finish those that it holds.
 * 2. It then drains: it waits for its calls and retries any acknowledgments that fail. The deadline is
 *    poll_ms plus DISQ_GRACE_US after the stop request, but at least DISQ_GRACE_US after draining starts.
 * 3. When half of DISQ_GRACE_US is left, any node that owes a reply and has gone silent is considered
 *    unresponsive, and the acknowledgments go to another node.
 * 4. At the deadline, the worker cancels its calls and leaves the remaining jobs for Disque to redeliver.
 *
 * If the last GETJOB returns jobs, the worker goes back to the first step. */

#include "client/worker/worker_calls.h"

/* Advances the shutdown, or prepares for one if the worker is running. Call this in every step, with a fresh
 * clock reading and before starting calls. */
void disq_shutdown_step(struct disq_worker *worker);

/* Returns the time at which disq_shutdown_step must run even without I/O, or DISQ_NEVER. */
int64_t disq_shutdown_deadline(const struct disq_worker *worker);

#endif
