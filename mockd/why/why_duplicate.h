/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_WHY_DUPLICATE_H
#define MOCKD_WHY_WHY_DUPLICATE_H

#include "mockd/why/history.h"

/* Diagnoses duplicate deliveries. A node requeues a job when the retry timer expires, unless the node is
 * first notified of an ACKJOB or WORKING. The diagnosis explains why no notification arrived in time. */

/* Explains a redelivery. `prev` and `cur` are the EVENT_JOB events of two consecutive deliveries. */
void explain_duplicate(const struct job_history *history, const struct log_event *prev,
                       const struct log_event *cur);

#endif
