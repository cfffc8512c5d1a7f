/* SPDX-License-Identifier: MIT */
#ifndef DISQ_WORKER_WORKER_CALLS_H
#define DISQ_WORKER_WORKER_CALLS_H

/* The commands that a worker sends. GETJOB fetches jobs (see fetch.h), WORKING postpones their redelivery,
 * and ACKJOB, NACK or ADDJOB reports their outcome. Calls started in the same step are pipelined, so one
 * write carries both the acknowledgments for a batch and the request for the next. */

#include "client/worker/held.h"

/* Collects and processes the results of all completed calls. */
void disq_worker_finish_calls(struct disq_worker *worker);

/* Starts all calls that are due, and runs the timers. */
void disq_worker_start_calls(struct disq_worker *worker);

/* Starts the heartbeats that are due, ends the retry delays that have expired, and enforces max_delayed. */
void disq_worker_run_timers(struct disq_worker *worker);

/* Returns true if any job has an outcome that has not been sent yet. */
bool disq_worker_has_unsent_results(const struct disq_worker *worker);

/* Releases those jobs, leaving their redelivery to Disque. */
void disq_worker_drop_unsent_results(struct disq_worker *worker);

#endif
