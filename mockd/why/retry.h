/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_RETRY_H
#define MOCKD_WHY_RETRY_H

#include "mockd/why/history.h"

/* Reconstructs the retry timer behind `requeue`, the event in which a node queued the job again. */

/* Returns true if the node requeued the job immediately on thawing, before reading its pending messages. */
bool retry_fired_on_thaw(const struct job_history *history, const struct event *requeue);

/* Returns true if a clock change made the node requeue the job noticeably early. */
bool retry_fired_early(const struct job_history *history, const struct event *requeue);

/* Returns when the timer was due, not counting jitter, freezes or clock changes. */
int64_t retry_nominal_time_us(const struct job_history *history, const struct event *requeue);

/* Returns the time at which the node would have requeued the job if its clock had not been set forward. */
int64_t retry_time_without_skew_us(const struct job_history *history, const struct event *requeue);

#endif
