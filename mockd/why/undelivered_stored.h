/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_UNDELIVERED_STORED_H
#define MOCKD_WHY_UNDELIVERED_STORED_H

#include "mockd/why/history.h"

/* Diagnoses jobs that still have a replica. */

/* Explains why no client has received the job. At least one replica must have survived. */
void explain_stored_job(const struct job_history *history);

/* Explains why a surviving `replica` is not queued: a timer is pending or a message went missing. */
void explain_unqueued_job(const struct job_history *history, const struct log_event *replica);

#endif
