/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_DUPLICATE_WORKER_H
#define MOCKD_WHY_DUPLICATE_WORKER_H

#include "mockd/why/duplicate_cause.h"

/* Explains CAUSE_SLOW_WORKER by comparing the worker's processing time with the time available. `late_ack` is
 * NULL if the worker never acknowledged the job. */
void explain_slow_worker(const struct job_history *history, const struct redelivery *redelivery,
                         const struct log_event *late_ack);

#endif
