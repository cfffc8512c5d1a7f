/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_DUPLICATE_ENQUEUE_H
#define MOCKD_WHY_DUPLICATE_ENQUEUE_H

#include "mockd/why/duplicate_cause.h"

/* Explains CAUSE_QUEUED_TWICE: how the job came to be in two queues at once. */
void explain_double_enqueue(const struct job_history *history, const struct redelivery *redelivery);

#endif
