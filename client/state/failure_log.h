/* SPDX-License-Identifier: MIT */
#ifndef DISQ_STATE_FAILURE_LOG_H
#define DISQ_STATE_FAILURE_LOG_H

/* Reports lasting failures on stderr, unless options.quiet is set. Whatever is retried forever needs such a
 * report, because nothing else would reveal a wrong address or a full cluster. */

#include "client/state/call.h"

#define DISQ_REPORT_INTERVAL_US INT64_C(60000000) /* minimum time between two reports of the same kind */

/* Prints to stderr without raising SIGPIPE, which would kill a program whose log reader has exited. */
[[gnu::format(printf, 2, 3)]]
void disq_report(const struct disq *client, const char *format, ...);

/* The uncommon cases of disq_failure_log_record. */
void disq_failure_log_update(struct failure_log *log, const struct disq_call *call);

/* Records the result of a call that has just been finished. */
static inline void disq_failure_log_record(struct failure_log *log, const struct disq_call *call)
{
    if (call->rc != 0 || log->is_failing)
        disq_failure_log_update(log, call);
}

/* Records that the client has been trying in vain to connect since `since_us`. */
void disq_failure_log_add_connect_failure(struct failure_log *log, const struct disq *client,
                                          int64_t since_us);

/* Records that the activity has succeeded. */
void disq_failure_log_add_success(struct failure_log *log, const struct disq *client);

#endif
