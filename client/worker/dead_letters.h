/* SPDX-License-Identifier: MIT */
#ifndef DISQ_WORKER_DEAD_LETTERS_H
#define DISQ_WORKER_DEAD_LETTERS_H

/* Keeps dead letters that fail from blocking other jobs. A worker fetches nothing while it adds dead letters,
 * and each ADDJOB can take its whole replication timeout to fail.
 *
 * After a failure, the worker therefore backs off, and parks the dead jobs (HELD_PARKED). Like delayed jobs,
 * they get heartbeats and count toward max_delayed instead of max_in_flight. When the backoff ends, the
 * oldest one is tried again, and the others follow once it has succeeded. A stopping worker tries all of them
 * one last time. */

#include "client/worker/held.h"

/* Starts or ends the backoff after an ADDJOB to dead_queue has been finished. */
void disq_dead_letters_record_result(struct disq_worker *worker, const struct disq_call *addjob);

/* Parks a dead job, or abandons it if the worker is stopping or has no room. */
void disq_dead_letters_park(struct disq_worker *worker, struct held *held);

/* Returns true if a dead job must be parked instead of being added now. */
bool disq_dead_letters_must_wait(const struct disq_worker *worker);

/* Returns the time at which disq_dead_letters_unpark is due, or DISQ_NEVER. */
int64_t disq_dead_letters_deadline(const struct disq_worker *worker);

/* Moves the parked jobs that should be tried next to HELD_TO_ADD. */
void disq_dead_letters_unpark(struct disq_worker *worker);

#endif
