/* SPDX-License-Identifier: MIT */
#include "mockd/harness/why/history_services.h"

const struct log_event *history_find_kill(const struct job_history *history, const struct log_event *delivery)
{
    const struct event_list *events =
        table_find(&history->log->services, job_events_find_service(history->log, delivery));
    const struct log_event *requeue = log_find_first(delivery, history->end, FILTER(EVENT_JOB, "queued"));
    const struct log_event *kill = NULL;

    if (events == NULL)
        return NULL;

    /* The kill may precede the delivery, because another thread can fetch a job until the signal arrives. */
    for (size_t i = 0; i < events->count; i++) {
        const struct log_event *event = events->items[i];

        if (is_logged_after(event, requeue != NULL ? requeue : history->end))
            break;

        if (event->kind == EVENT_HIT)
            kill = event;
        else if (is_logged_after(event, delivery))
            return kill;
        else
            kill = NULL; /* it ended an earlier process */
    }
    return NULL;
}

void history_print_kill(const struct job_history *history, const struct log_event *delivery,
                        const struct log_event *kill)
{
    history_report(history, kill, "service %.*s was killed before %s acknowledged the job",
                   BYTES_ARG(job_events_find_service(history->log, kill)), delivery->from);
}
