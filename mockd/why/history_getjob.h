/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_HISTORY_GETJOB_H
#define MOCKD_WHY_HISTORY_GETJOB_H

#include "mockd/why/history.h"

/* Finds and describes the GETJOB requests that did not receive the job. */

/* Returns true if the event is a GETJOB, read or not, that names the job's queue. */
bool history_is_getjob_for_queue(const struct job_history *history, const struct log_event *event);

/* Returns true if the GETJOB completed, or its client received the job, earlier than the event `before`. */
bool history_is_getjob_complete(const struct job_history *history, const struct log_event *getjob,
                                const struct log_event *before);

/* Returns true if a fault kept a GETJOB from receiving a job from another node before `end`. */
bool history_has_getjob_fault(const struct job_history *history, const struct log_event *request,
                              const struct log_event *end);

/* Writes "CLIENT sent GETJOB, but " and describes that fault, which must exist. */
void history_print_failed_getjob(const struct job_history *history, const struct log_event *request,
                                 const struct log_event *end);

#endif
