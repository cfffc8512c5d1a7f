/* SPDX-License-Identifier: MIT */
#include "mockd/harness/why/history_services.h"

#include "mockd/harness/why/history_requests.h"

#include <sys/param.h>

const struct log_event *history_find_service_end(const struct job_history *history,
                                                 const struct log_event *delivery)
{
    const struct event_list *events =
        table_find(&history->log->services, job_events_find_service(history->log, delivery));
    const struct log_event *requeue = log_find_first(delivery, history->end, FILTER(EVENT_JOB, "queued"));
    const struct log_event *cause = NULL;

    if (events == NULL)
        return NULL;

    /* The kill may precede the delivery, because another thread can fetch a job until the signal arrives. */
    for (size_t i = 0; i < events->count; i++) {
        const struct log_event *event = events->items[i];

        if (is_logged_after(event, requeue != NULL ? requeue : history->end))
            break;

        if (event->kind == EVENT_HIT)
            cause = event;
        else if (event->by[0] != '\0') /* an exit, which a kill may have caused */
            cause = cause != NULL ? cause : event;
        else if (is_logged_after(event, delivery))
            return cause != NULL ? cause : event; /* a replay has no exits */
        else
            cause = NULL; /* it ended an earlier process */
    }
    return NULL;
}

void history_print_service_end(const struct job_history *history, const struct log_event *delivery,
                               const struct log_event *end)
{
    struct bytes service = job_events_find_service(history->log, delivery);
    const char *status = end->by[0] != '\0' ? end->by : "ended";

    history_report(history, end, "service %.*s %s before %s acknowledged the job", BYTES_ARG(service),
                   end->kind == EVENT_HIT ? "was killed" : status, delivery->from);
    if (end->kind == EVENT_HIT)
        return;

    /* The duration reveals a worker that had forgotten ACKJOB long before it was stopped. */
    int64_t held_us = end->at_us - history_find_result(history, delivery, EVENT_REPLY)->delivered_at_us;

    history_printf(history, ", which it had held for %.*f s", SECONDS(MAX(held_us, 0)));
}
