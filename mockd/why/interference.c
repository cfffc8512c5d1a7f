/* SPDX-License-Identifier: MIT */
#include "mockd/why/interference.h"

static bool is_node_involved(const struct job_history *history, const char *node)
{
    for (const struct log_event *event = history->events; event < history->end; event++) {
        bool is_request = event->kind == EVENT_REQUEST || event->kind == EVENT_UNREAD;

        if ((is_request || event->kind == EVENT_JOB) && strcmp(event->node, node) == 0)
            return true;
    }
    return false;
}

static bool is_outage(const struct log_event *event)
{
    return log_event_matches(event, &FILTER(EVENT_NODE, OUTAGES));
}

bool interference_has_outage(const struct job_history *history, const struct log_event *begin,
                             const struct log_event *end)
{
    for (const struct log_event *outage = history->events; outage < end; outage++) {
        if (!is_outage(outage) || history_is_cited(history, outage))
            continue;

        bool overlaps = outage >= begin || history_find_outage(history, outage->node, begin) == outage;

        if (overlaps && is_node_involved(history, outage->node))
            return true;
    }
    return false;
}

bool interference_has_link_fault(const struct job_history *history, const struct log_event *before)
{
    const struct log_event *creation = history_find(history, FILTER(EVENT_JOB));

    for (const struct log_event *fault = history->events; fault < before; fault++) {
        if (!history_is_active_fault(fault, creation) || history_is_connection_fault(fault))
            continue;
        if (!history_is_cited(history, fault))
            return true;
    }
    return false;
}

/* ---- PAUSE ---- */

static bool is_broadcast(const struct log_event *pause)
{
    return bytes_has_prefix(bytes_of(pause->by), "a BCAST ");
}

/* A broadcast logs an event on every node, and a diagnosis cites only one of them. */
static bool is_pause_cited(const struct job_history *history, const struct log_event *pause)
{
    for (const struct log_event *cited = history->events; cited < history->end; cited++) {
        if (cited->kind == EVENT_PAUSE && history_is_cited(history, cited))
            return cited == pause || is_broadcast(cited) || is_broadcast(pause);
    }
    return false;
}

bool interference_has_pause(const struct job_history *history, const struct log_event *before)
{
    const struct log_event *creation = history_find_creation_event(history);

    for (const struct log_event *pause = history->events; pause < before; pause++) {
        if (!log_event_matches(pause, &FILTER(EVENT_PAUSE, "in out all")))
            continue;
        if (log_find_first(pause + 1, history->end, FILTER(EVENT_PAUSE, .node = pause->node)) != NULL)
            continue;
        if (log_find_first(pause, creation, FILTER(EVENT_NODE, "down", .node = pause->node)) != NULL)
            continue;

        if (is_node_involved(history, pause->node) && !is_pause_cited(history, pause))
            return true;
    }
    return false;
}

/* ---- Faults that are still in effect ---- */

static bool cites_fault(const struct job_history *history)
{
    for (const struct log_event *event = history->events; event < history->end; event++) {
        bool is_fault = event->kind == EVENT_FAULT || event->kind == EVENT_PAUSE || is_outage(event);

        if (is_fault && history_is_cited(history, event))
            return true;
    }
    return false;
}

static bool is_cutting_off_worker(const struct job_history *history, const struct log_event *outage)
{
    const char *node = outage->node;

    if (history_find_outage(history, node, history->end) != outage)
        return false;

    /* A worker from before the node's last restart was cut off by an earlier outage. */
    const struct log_event *restart =
        log_find_last(history->events, outage, FILTER(EVENT_NODE, "up", .node = node));
    const struct log_event *since = restart != NULL ? restart : history->events;

    return log_find_first(since, history->end, FILTER(EVENT_REQUEST, "GETJOB", .node = node)) != NULL ||
           log_find_first(since, history->end, FILTER(EVENT_UNREAD, "GETJOB", .node = node)) != NULL;
}

/* `start` is the event with which a fault began. */
static bool is_disrupting_messages(const struct job_history *history, const struct log_event *start)
{
    if (log_find_first(start, history->end, FILTER(EVENT_FAULT, "ends", .from = start->from)) != NULL)
        return false;

    for (const struct log_event *event = start; event < history->end; event++) {
        if (event->message == 0 || strcmp(event->by, start->from) != 0)
            continue;
        if (is_node_involved(history, event->from) && is_node_involved(history, event->node))
            return true;
    }
    return false;
}

bool interference_has_second_obstacle(const struct job_history *history)
{
    if (!cites_fault(history))
        return false;

    /* A fault that has ended still used up part of the job's TTL. */
    if (history_ends_at_expiry(history)) {
        return interference_has_link_fault(history, history->end) ||
               interference_has_outage(history, history_find_creation_event(history), history->end);
    }

    for (const struct log_event *event = history->events; event < history->end; event++) {
        bool is_fault_start = log_event_matches(event, &FILTER(EVENT_FAULT, "begins"));

        if (is_outage(event) && is_cutting_off_worker(history, event) && !history_is_cited(history, event))
            return true;
        if (is_fault_start && is_disrupting_messages(history, event) && !history_is_cited(history, event))
            return true;
    }
    return false;
}
