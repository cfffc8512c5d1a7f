/* SPDX-License-Identifier: MIT */
#include "client/state/failure_log.h"
#include "client/state/pool.h"

#include <inttypes.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <time.h>

#define LASTING_US INT64_C(5000000) /* longer than a failover takes */

void disq_report(const struct disq *client, const char *format, ...)
{
    sigset_t sigpipe;
    sigset_t old_mask;
    sigset_t already_pending;
    va_list args;

    if (client->settings.options.quiet)
        return;

    sigemptyset(&sigpipe);
    sigaddset(&sigpipe, SIGPIPE);
    pthread_sigmask(SIG_BLOCK, &sigpipe, &old_mask);
    sigpending(&already_pending);

    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
    fflush(stderr); /* it is buffered if a daemon has reopened it */

    /* Discard the signal, unless it belongs to the application. */
    if (!sigismember(&already_pending, SIGPIPE))
        sigtimedwait(&sigpipe, NULL, &(struct timespec){0});
    pthread_sigmask(SIG_SETMASK, &old_mask, NULL);
}

static void add_failure(struct failure_log *log, const struct disq *client, int64_t since_us,
                        uint64_t node_serial, const char *text)
{
    const struct disq_node *node = disq_pool_find_serial(client, node_serial);
    const char *address = node != NULL ? disq_node_address(node) : NULL;
    int64_t lasted_us;

    if (!log->is_failing)
        log->since_us = since_us;
    log->is_failing = true;

    lasted_us = client->now_us - log->since_us;
    if (lasted_us < LASTING_US || client->now_us < log->quiet_until_us)
        return;

    disq_report(client, "%s has been failing for %" PRId64 " s: %s%s%s\n", log->subject, lasted_us / 1000000,
                address != NULL ? address : "", address != NULL ? ": " : "", text);
    log->was_reported = true;
    log->quiet_until_us = client->now_us + DISQ_REPORT_INTERVAL_US;
}

void disq_failure_log_add_connect_failure(struct failure_log *log, const struct disq *client,
                                          int64_t since_us)
{
    if (client->connect_error[0] != '\0')
        add_failure(log, client, since_us, client->connect_error_node_serial, client->connect_error);
    else
        add_failure(log, client, since_us, 0, disq_strerror(DISQ_CANNOT_CONNECT));
}

void disq_failure_log_add_success(struct failure_log *log, const struct disq *client)
{
    if (log->was_reported)
        disq_report(client, "%s works again\n", log->subject);
    log->is_failing = false;
    log->was_reported = false;
}

void disq_failure_log_update(struct failure_log *log, const struct disq_call *call)
{
    const struct disq *client = call->client;

    if (call->rc == 0) {
        disq_failure_log_add_success(log, client);
    } else if (call->rc == DISQ_CANNOT_CONNECT) {
        /* The call's own message may describe the loss of a connection, long before the latest attempt. */
        disq_failure_log_add_connect_failure(log, client, call->started_at_us);
    } else if (call->rc != DISQ_CANCELLED) {
        /* The call may have waited for a job, or its result for the handler, before anything was wrong. */
        add_failure(log, client, client->now_us, call->error_node_serial, call->error_text);
    }
}

void disq_internal_log_outbox_attempt(struct disq *client)
{
    const struct disq_call *addjob = client->finished;

    if (addjob->rc == 0 || disq_error_is_temporary(addjob->rc)) {
        disq_failure_log_record(&client->outbox_log, addjob);
        return;
    }

    /* The outbox passes a permanent error to the application instead of retrying. */
    client->outbox_log.is_failing = false;
    client->outbox_log.was_reported = false;
}
