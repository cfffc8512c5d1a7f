/* SPDX-License-Identifier: MIT */
#ifndef DISQ_WORKER_SHUTDOWN_H
#define DISQ_WORKER_SHUTDOWN_H

/* Bounds the time that a worker takes to stop. The usual timeouts are too long for that, and they add up when
 * a call fails over, so a stopping worker has one overall deadline:
 *
 * 1. The worker fetches no more jobs, and requeues those that it has not started if Disque can deliver them
 *    again.
 * 2. It handles the others, and waits for the application to report every outcome.
 * 3. It then drains: it waits for its calls and retries any acknowledgments that fail. The deadline is
 *    poll_ms plus stop_grace_ms after the stop request, but at least stop_grace_ms after draining starts.
 * 4. When half of stop_grace_ms is left, any node that owes a reply and has gone silent is considered
 *    unresponsive, and the acknowledgments go to another node.
 * 5. At the deadline, the worker cancels its calls and leaves the remaining jobs for Disque to redeliver.
 *
 * If the last GETJOB returns jobs, the worker requeues them too. It goes back to the second step only for
 * those that it cannot requeue. */

#include "client/worker/worker_calls.h"

/* Advances the shutdown, or prepares for one if the worker is running. Call this in every step, with a fresh
 * clock reading and before starting calls. */
void disq_shutdown_step(struct disq_worker *worker);

/* Returns the time at which disq_shutdown_step must run even without I/O, or DISQ_NEVER. */
int64_t disq_shutdown_deadline(const struct disq_worker *worker);

#endif
