/* SPDX-License-Identifier: MIT */
#include "client/worker/failure_log.h"

#include <inttypes.h>
#include <stdio.h>

#define LASTING_US         INT64_C(5000000) /* longer than a failover takes */
#define REPORT_INTERVAL_US INT64_C(60000000)

static void add_failure(struct failure_log *log, const struct disq *client, int64_t since_us,
                        const char *text)
{
    int64_t lasted_us;

    if (!log->is_failing)
        log->since_us = since_us;
    log->is_failing = true;

    lasted_us = client->now_us - log->since_us;
    if (lasted_us < LASTING_US || client->now_us < log->quiet_until_us)
        return;
    if (client->settings.options.on_event != NULL)
        return;

    fprintf(stderr, "disq worker: %s has been failing for %" PRId64 " s: %s\n", log->activity,
            lasted_us / 1000000, text);
    fflush(stderr); /* it is buffered if a daemon has reopened it */
    log->was_reported = true;
    log->quiet_until_us = client->now_us + REPORT_INTERVAL_US;
}

void disq_failure_log_record(struct failure_log *log, const struct disq_call *call)
{
    const struct disq *client = call->client;

    if (call->rc == 0) {
        if (log->was_reported) {
            fprintf(stderr, "disq worker: %s works again\n", log->activity);
            fflush(stderr);
        }
        log->is_failing = false;
        log->was_reported = false;
    } else if (call->rc == DISQ_CANNOT_CONNECT) {
        add_failure(log, client, call->started_at_us, call->error_text);
    } else if (call->rc != DISQ_CANCELLED) {
        /* The call may have waited for a job, or its result for the handler, before anything was wrong. */
        add_failure(log, client, client->now_us, call->error_text);
    }
}

void disq_failure_log_check_pending(struct failure_log *log, const struct disq_call *call)
{
    const struct disq *client = call->client;

    if (client->now_us - call->started_at_us < LASTING_US)
        return;
    if (call->requests->state == DISQ_REQUEST_WAITING && client->connect_error[0] != '\0')
        add_failure(log, client, call->started_at_us, client->connect_error);
}
