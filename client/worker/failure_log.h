/* SPDX-License-Identifier: MIT */
#ifndef DISQ_WORKER_FAILURE_LOG_H
#define DISQ_WORKER_FAILURE_LOG_H

/* Reports a worker's lasting failures on stderr, unless the client has an on_event callback. The worker
 * retries them forever, so nothing else would reveal a wrong address or a full cluster. */

#include "client/state/call.h"

/* The failures of one of the worker's activities, each of which can fail while the others succeed. */
struct failure_log {
    const char *activity; /* such as "fetching jobs" */
    bool is_failing;
    bool was_reported;      /* true if the current run of failures has been reported */
    int64_t since_us;       /* start of that run */
    int64_t quiet_until_us; /* earliest time for the next report */
};

/* Records the result of a call that has just been finished. */
void disq_failure_log_record(struct failure_log *log, const struct disq_call *call);

/* Counts a pending call as a failure if it has long been waiting for a connection. Without a connect timeout,
 * such a call never fails. */
void disq_failure_log_check_pending(struct failure_log *log, const struct disq_call *call);

#endif
