/* SPDX-License-Identifier: MIT */
#ifndef DISQ_WORKER_SUSPECTS_H
#define DISQ_WORKER_SUSPECTS_H

/* Keeps a job that crashes the worker from taking other jobs to dead_queue with it. A crash uses up a
 * delivery of every job that the worker held, and the next process knows only Disque's counters.
 *
 * A job is a suspect once it has been redelivered twice without a NACK. If a batch contains one, the worker
 * sends each outcome before it starts the next job, so every job ahead of the culprit is finished for good.
 * It runs first deliveries first, and changes the order of the others with each delivery, so that every job
 * gets ahead of the culprit.
 *
 * That does not separate pending jobs, which overlap. The worker therefore also isolates a pending suspect
 * that is running out of deliveries: it neither starts nor fetches another job until that one has ended. A
 * correct handler may depend on overlapping jobs, for example to collect ten of them, so each worker spends
 * only DISQ_ISOLATION_BUDGET_US on this. A crash creates a new worker, with a new budget. */

#include "client/worker/held.h"

#define DISQ_ISOLATION_BUDGET_US INT64_C(30000000)

enum { DISQ_SUSPECT_REDELIVERIES = 2 };

/* Reorders a new batch that contains a suspect. `redeliveries` is its highest additional_deliveries. */
void disq_suspects_reorder_batch(struct disq_worker *worker, int64_t redeliveries);

/* Returns true if the worker should start nothing else while this job, which has been started, is pending. */
bool disq_suspects_must_isolate(const struct disq_worker *worker, const struct held *held);

#endif
