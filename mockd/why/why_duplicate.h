/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_WHY_DUPLICATE_H
#define MOCKD_WHY_WHY_DUPLICATE_H

#include "mockd/why/history.h"

/* Why a job was delivered again. A node queues a job again when its retry time is over, unless it has heard
 * that the job is acknowledged, or still worked on. So the cause is why it had not. */

/* Says why the delivery `two` came after the delivery `one`. Both are an EVENT_JOB. */
void explain_duplicate(const struct job_history *history, const struct event *one, const struct event *two);

#endif
