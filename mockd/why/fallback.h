/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_FALLBACK_H
#define MOCKD_WHY_FALLBACK_H

#include "mockd/why/history.h"

/* Writes the diagnosis of a job that no rule explains: the faults that were active, and the job's timeline up
 * to the event `end`. */
void explain_without_cause(const struct job_history *history, const struct log_event *end);

/* Writes the diagnosis of a redelivered job that is left over, and that no rule explains. A timeline would
 * mostly repeat the diagnosis of the duplicate. */
void explain_last_recipient(const struct job_history *history);

#endif
