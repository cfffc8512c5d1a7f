/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_WHY_DUPLICATE_H
#define MOCKD_WHY_WHY_DUPLICATE_H

#include "mockd/why/history.h"

/* Diagnoses duplicate deliveries. A node requeues a job when its retry timer expires, unless it learns that
 * the job was acknowledged or is still being processed. The diagnosis explains why that did not happen. */

/* Explains a redelivery. `prev` and `cur` are the EVENT_JOB events of two consecutive deliveries. */
void explain_duplicate(const struct job_history *history, const struct log_event *prev,
                       const struct log_event *cur);

#endif
