/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_HISTORY_GETJOB_H
#define MOCKD_WHY_HISTORY_GETJOB_H

#include "mockd/why/history.h"

/* Finds and describes the GETJOB requests that did not receive the job. */

/* Returns true if `event` is a GETJOB for the job's queue, whether or not the node read the request. */
bool history_is_getjob_for_queue(const struct job_history *history, const struct log_event *event);

/* Returns true if `getjob` had returned, or its client had fetched the job, before the event `before`. */
bool history_is_getjob_complete(const struct job_history *history, const struct log_event *getjob,
                                const struct log_event *before);

/* Returns true if a fault kept the GETJOB `request` from importing a job from another node before `end`. */
bool history_has_getjob_fault(const struct job_history *history, const struct log_event *request,
                              const struct log_event *end);

/* Writes "CLIENT sent GETJOB, but " and describes the fault. history_has_getjob_fault must be true. */
void history_print_failed_getjob(const struct job_history *history, const struct log_event *request,
                                 const struct log_event *end);

#endif
