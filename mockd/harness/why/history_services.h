/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_WHY_HISTORY_SERVICES_H
#define MOCKD_HARNESS_WHY_HISTORY_SERVICES_H

#include "mockd/harness/why/history.h"

/* Finds and describes what became of the service that received a delivery. A kill ends the whole process, so
 * it can hit any request on any connection, and these events are not part of the job's history. */

/* Returns what ended the process that received `delivery`: the EVENT_HIT of a kill, or else its exit, or else
 * the step `supervised NAME ended`. Returns NULL unless it ended before the job was queued again. */
const struct log_event *history_find_service_end(const struct job_history *history,
                                                 const struct log_event *delivery);

/* Writes, for example, "service worker was killed before A.worker acknowledged the job". The reply to
 * `delivery` must have reached the client. */
void history_print_service_end(const struct job_history *history, const struct log_event *delivery,
                               const struct log_event *end);

#endif
