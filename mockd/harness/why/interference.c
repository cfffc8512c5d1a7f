/* SPDX-License-Identifier: MIT */
#include "mockd/harness/why/interference.h"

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

/* Returns true if the step that `hit` ran, such as `crash here` or `freeze A B`, causes this outage. */
static bool step_causes_outage(const struct job_history *history, const struct log_event *hit,
                               const struct log_event *outage)
{
    const struct log_event *fault = history_find_fault_start(history, hit);
    const char *action = fault != NULL ? strrchr(fault->text, ':') : NULL;

    if (action == NULL || is_one_of("freeze", action) != is_one_of(outage->word, "frozen"))
        return false;
    return is_one_of(outage->node, action) || (is_one_of("here", action) && is_same_node(hit, outage));
}

/* Returns true if the diagnosis cites `outage`, or the fault that caused it. */
static bool is_outage_cited(const struct job_history *history, const struct log_event *outage)
{
    for (const struct log_event *hit = history->events; hit < outage; hit++) {
        if (hit->at_us != outage->at_us || !log_event_matches(hit, &FILTER(EVENT_HIT, "step")))
            continue;
        if (history_is_cited(history, hit) && step_causes_outage(history, hit, outage))
            return true;
    }
    return history_is_cited(history, outage);
}

/* Returns true if the outage had ended before the job was first queued, and had left the job alone. */
static bool is_outage_over(const struct job_history *history, const struct log_event *outage)
{
    const struct log_event *recovery = log_find_first(outage, history_find_first_enqueue(history),
                                                      FILTER(EVENT_NODE, "up thawed", .node = outage->node));

    if (recovery == NULL)
        return false;

    /* Going down destroys a replica, whereas a freeze only postpones its changes until the thaw. */
    const struct log_event *event = is_one_of(outage->word, "down") ? history->events : outage;

    for (; event < history->end && event->at_us <= recovery->at_us; event++) {
        bool is_about_job = event->kind == EVENT_JOB || (event->kind == EVENT_SENT && event->job[0] != '\0');

        if (is_about_job && is_same_node(event, outage))
            return false;
    }
    return true;
}

bool interference_has_outage(const struct job_history *history, const struct log_event *begin,
                             const struct log_event *end)
{
    for (const struct log_event *outage = history->events; outage < end; outage++) {
        if (!is_outage(outage) || is_outage_over(history, outage))
            continue;

        bool overlaps = outage >= begin || history_find_outage(history, outage->node, begin) == outage;

        if (overlaps && is_node_involved(history, outage->node) && !is_outage_cited(history, outage))
            return true;
    }
    return false;
}

bool interference_has_link_fault(const struct job_history *history, const struct log_event *before)
{
    const struct log_event *creation = history_find(history, FILTER(EVENT_JOB));

    for (const struct log_event *fault = history->events; fault < before; fault++) {
        if (!history_is_active_fault(history, fault, creation) || log_event_is_connection_fault(fault))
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

/* ---- Several faults ---- */

static bool cites_fault(const struct job_history *history)
{
    for (const struct log_event *event = history->events; event < history->end; event++) {
        bool is_fault = event->kind == EVENT_FAULT || event->kind == EVENT_PAUSE || is_outage(event);

        if (is_fault && history_is_cited(history, event))
            return true;
    }
    return false;
}

bool interference_has_second_fault(const struct job_history *history, const struct log_event *end)
{
    if (!cites_fault(history))
        return false;
    return interference_has_link_fault(history, end) ||
           interference_has_outage(history, history_find_creation_event(history), end);
}
