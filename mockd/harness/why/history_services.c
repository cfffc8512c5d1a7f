/* SPDX-License-Identifier: MIT */
#include "mockd/harness/why/history_services.h"

/* Returns the events of the service whose connection received `delivery`, or none if it is not a service. */
static struct event_list get_service_events(const struct job_history *history,
                                            const struct log_event *delivery)
{
    struct bytes name = job_events_find_service(history->log, delivery);
    const struct event_list *events = table_find(&history->log->services, name);

    return events != NULL ? *events : (struct event_list){0};
}

/* The only steps among a service's events are those that report the end of a process. */
static bool is_process_end(const struct log_event *event)
{
    return log_event_matches(event, &FILTER(EVENT_NOTE, "step"));
}

const struct log_event *history_find_kill(const struct job_history *history, const struct log_event *delivery,
                                          const struct log_event *before)
{
    struct event_list events = get_service_events(history, delivery);
    const struct log_event *kill = NULL;

    /* The kill may precede the delivery, because another thread can fetch a job until the signal arrives. */
    for (size_t i = 0; i < events.count && is_logged_after(before, events.items[i]); i++) {
        const struct log_event *event = events.items[i];

        if (event->kind == EVENT_HIT)
            kill = event;
        if (!is_process_end(event))
            continue;
        if (is_logged_after(event, delivery))
            return kill;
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

void history_cite_restart(const struct job_history *history, const struct log_event *delivery,
                          const struct log_event *before)
{
    struct event_list events = get_service_events(history, delivery);
    bool has_ended = false;

    for (size_t i = 0; i < events.count && is_logged_after(before, events.items[i]); i++) {
        const struct log_event *event = events.items[i];

        if (event->kind != EVENT_NOTE || !is_logged_after(event, delivery))
            continue;

        history_cite(history, event);
        if (has_ended)
            return; /* that was the restart, and a service that keeps exiting may have many more */
        has_ended = is_process_end(event);
    }
}
