/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_REAL_PRELOAD_OBSERVER_H
#define MOCKD_REAL_PRELOAD_OBSERVER_H

/* Reports how each step of Disque changes its jobs and queues.
 *
 * Calls within the executable cannot be overridden, and comparing every job after each step would take
 * quadratic time. But Disque changes a job only after it has looked it up, when its timer is due, or when it
 * fetches it from the head of a queue that it has looked up. The observer therefore wraps the hash functions
 * of the two tables, and tracks the jobs' timers. The engine learns of fetched jobs from replies and from the
 * lengths of the queues. */

#include "mockd/real/protocol.h"

/* Wraps the hash functions, and the commands that change jobs or queues. */
void observer_start(void);

/* Includes the jobs whose timers are due in the next report. */
void observer_note_due_jobs(int64_t now_ms);

/* Reports the jobs and queues that Disque has touched since the last report. Yields with YIELD_OFFER if the
 * step may have made a job available to a blocked client. */
void observer_report_step(enum real_step step);

/* Reports the peers if the turn needs them, and any change of the memory level or the append-only file. */
void observer_report_status(void);

/* Returns the earliest time at which a job's timer is due, or INT64_MAX. */
int64_t observer_get_next_job_time_ms(void);

#endif
