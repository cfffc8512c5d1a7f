/* SPDX-License-Identifier: MIT */
#ifndef DISQ_WORKER_HISTORY_H
#define DISQ_WORKER_HISTORY_H

/* What a worker remembers about recent jobs, in case they are delivered again. Both tables are caches of a
 * fixed size, so any job may be forgotten. */

#include "disq/disq.h"

struct disq_history;

/* Returns an empty history, or NULL if out of memory. */
struct disq_history *disq_history_new(void);
void disq_history_free(struct disq_history *history);

/* Records that the job was completed or moved to the dead-letter queue. */
void disq_history_add_finished(struct disq_history *history, const char *id);
bool disq_history_is_finished(const struct disq_history *history, const char *id);

/* Records that the job failed, and returns how many times it has. Counting here spares every other job the
 * cost of GETJOB's WITHCOUNTERS. */
unsigned disq_history_add_failure(struct disq_history *history, const char *id);

#endif
