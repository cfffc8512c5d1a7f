/* SPDX-License-Identifier: MIT */
#include "client/worker/failure_log.h"
#include "client/state/pool.h"

#include <inttypes.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <time.h>

#define LASTING_US         INT64_C(5000000) /* longer than a failover takes */
#define REPORT_INTERVAL_US INT64_C(60000000)

/* Prints to stderr without raising SIGPIPE, which would kill a worker whose log reader has exited. */
static __attribute__((format(printf, 1, 2))) void report(const char *format, ...)
{
    sigset_t sigpipe;
    sigset_t old_mask;
    sigset_t already_pending;
    va_list args;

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

/* Returns the address of the node with this serial number, or NULL if there is none. */
static const char *find_address(const struct disq *client, uint64_t node_serial)
{
    for (const struct disq_node *node = client->nodes; node != NULL; node = node->next) {
        if (node->serial == node_serial)
            return disq_node_address(node);
    }
    return NULL;
}

static void add_failure(struct failure_log *log, const struct disq *client, int64_t since_us,
                        uint64_t node_serial, const char *text)
{
    const char *address;
    int64_t lasted_us;

    if (!log->is_failing)
        log->since_us = since_us;
    log->is_failing = true;

    lasted_us = client->now_us - log->since_us;
    if (lasted_us < LASTING_US || client->now_us < log->quiet_until_us)
        return;
    if (client->settings.options.on_event != NULL)
        return;

    address = find_address(client, node_serial);
    report("disq worker: %s has been failing for %" PRId64 " s: %s%s%s\n", log->activity, lasted_us / 1000000,
           address != NULL ? address : "", address != NULL ? ": " : "", text);
    log->was_reported = true;
    log->quiet_until_us = client->now_us + REPORT_INTERVAL_US;
}

/* The call's own message may describe the loss of a connection, long before the latest attempt. */
static void add_connect_failure(struct failure_log *log, const struct disq_call *call)
{
    const struct disq *client = call->client;

    if (client->connect_error[0] != '\0')
        add_failure(log, client, call->started_at_us, client->connect_error_node_serial,
                    client->connect_error);
    else
        add_failure(log, client, call->started_at_us, 0, disq_strerror(DISQ_CANNOT_CONNECT));
}

void disq_failure_log_record(struct failure_log *log, const struct disq_call *call)
{
    const struct disq *client = call->client;

    if (call->rc == 0) {
        if (log->was_reported)
            report("disq worker: %s works again\n", log->activity);
        log->is_failing = false;
        log->was_reported = false;
    } else if (call->rc == DISQ_CANNOT_CONNECT) {
        add_connect_failure(log, call);
    } else if (call->rc != DISQ_CANCELLED) {
        /* The call may have waited for a job, or its result for the handler, before anything was wrong. */
        add_failure(log, client, client->now_us, call->error_node_serial, call->error_text);
    }
}

void disq_failure_log_check_pending(struct failure_log *log, const struct disq_call *call)
{
    const struct disq *client = call->client;

    if (client->now_us - call->started_at_us < LASTING_US)
        return;
    if (call->requests->state == DISQ_REQUEST_WAITING && client->connect_error[0] != '\0')
        add_connect_failure(log, call);
}
