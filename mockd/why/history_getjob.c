/* SPDX-License-Identifier: MIT */
#include "mockd/why/history_getjob.h"

#include "mockd/command/command.h"
#include "mockd/why/history_messages.h"
#include "mockd/why/history_requests.h"

bool history_is_getjob_for_queue(const struct job_history *history, const struct event *event)
{
    if (!event_is_getjob(event))
        return false;
    return command_uses_queue(event->argv, event->argc, history_find_creation_event(history)->queue);
}

bool history_is_getjob_complete(const struct job_history *history, const struct event *getjob,
                                const struct event *before)
{
    const struct event_filter delivery = FILTER(EVENT_JOB, "active", .by = "GETJOB", .from = getjob->from);
    const struct event *read;

    if (getjob < before && has_option(getjob, "NOHANG"))
        return true;

    /* `getjob` may be an EVENT_UNREAD, but a reply belongs to the event in which the node read it. */
    read = event_find_first(getjob, before, FILTER(EVENT_REQUEST, "GETJOB", .from = getjob->from));
    if (read != NULL) {
        const struct event *reply = history_find_result(history, read, EVENT_REPLY);

        if (reply != NULL && reply < before)
            return true;
    }

    return event_find_first(getjob, before, delivery) != NULL;
}

/* A set of messages that a fault stopped before any of them got through. */
struct stalled_messages {
    struct event_filter filter;
    const struct event *until; /* the first arrival, or the end of the search */
};

/* A GETJOB fetches a job from another `node` in two stages: NEEDJOBS asks for it, and YOURJOBS carries it.
 * Stores the first stage that a fault held up in `stalled`, or returns false if there is none. */
static bool find_stalled_transfer(const struct job_history *history, const struct event *request,
                                  const char *node, const struct event *end, struct stalled_messages *stalled)
{
    const struct event_filter stages[] = {
        FILTER(EVENT_SENT, "NEEDJOBS", .from = request->node, .node = node),
        FILTER(EVENT_SENT, "YOURJOBS", .from = node, .node = request->node),
    };

    for (size_t i = 0; i < ARRAY_LEN(stages); i++) {
        struct event_filter arrived = stages[i];
        const struct event *arrival;

        arrived.kind = EVENT_ARRIVED;
        arrival = event_find_first(request, end, arrived);

        stalled->filter = stages[i];
        stalled->until = arrival != NULL ? arrival : end;
        if (history_has_disrupted_message(history, stalled->filter, request, stalled->until))
            return true;
    }
    return false;
}

bool history_has_getjob_fault(const struct job_history *history, const struct event *request,
                              const char *node, const struct event *end)
{
    struct stalled_messages stalled;

    if (!history_request_was_executed(history, request))
        return true;
    return find_stalled_transfer(history, request, node, end, &stalled);
}

/* Describes the fault that history_has_getjob_fault found. */
static void print_getjob_fault(const struct job_history *history, const struct event *request,
                               const char *node, const struct event *end)
{
    struct stalled_messages stalled;

    if (!history_request_was_executed(history, request))
        history_print_unexecuted_request(history, request);
    else if (find_stalled_transfer(history, request, node, end, &stalled))
        history_print_missing_messages(history, "", stalled.filter, request, stalled.until);
}

void history_print_failed_getjob(const struct job_history *history, const struct event *request,
                                 const char *node, const struct event *end)
{
    history_report(history, request, "%s sent GETJOB, but ", request->from);
    print_getjob_fault(history, request, node, end);
}

/* Returns true if a fault is the reason why `getjob` had not received `replica` by `end`. */
static bool did_fault_starve_getjob(const struct job_history *history, const struct event *getjob,
                                    const struct event *replica, const struct event *end)
{
    const struct event_filter delivery = FILTER(EVENT_JOB, "active", .by = "GETJOB", .from = getjob->from);
    const struct event_filter read = FILTER(EVENT_REQUEST, "GETJOB", .from = getjob->from);
    const struct event_filter needjobs =
        FILTER(EVENT_SENT, "NEEDJOBS", .from = getjob->node, .node = replica->node);
    struct job_history until_end = *history;
    const struct event *reply;

    until_end.end = end;
    reply = history_find_result(&until_end, getjob, EVENT_REPLY);

    /* The request returned before the replica was available, or its client did receive the job. */
    if (reply != NULL && reply < replica)
        return false;
    if (event_find_first(getjob, end, delivery) != NULL)
        return false;

    /* A request that was read after all is judged by its EVENT_REQUEST instead. */
    if (getjob->kind == EVENT_UNREAD && event_find_first(getjob, end, read) != NULL)
        return false;

    /* Executing the request would not have helped if its NEEDJOBS would have been blocked. */
    if (!history_request_was_executed(&until_end, getjob))
        return !history_would_disrupt_message(history, needjobs, getjob, getjob, end);

    return history_has_getjob_fault(&until_end, getjob, replica->node, end);
}

void history_print_earlier_getjobs(const struct job_history *history, const struct event *replica,
                                   const struct event *last, const struct event *end)
{
    struct buffer reason = {0};
    struct buffer citations = {0};
    const struct job_history draft = {
        .events = history->events,
        .end = end,
        .log = history->log,
        .out = &reason,
        .citations = &citations,
    };

    for (const struct event *getjob = history->events; getjob < last; getjob++) {
        if (!history_is_getjob_for_queue(history, getjob))
            continue;
        if (!did_fault_starve_getjob(history, getjob, replica, end))
            continue;

        /* One fault can stop many requests, so draft each reason and keep it only if it is new. */
        reason.size = 0;
        citations.size = 0;
        history_cite(&draft, getjob);
        print_getjob_fault(&draft, getjob, replica->node, end);
        if (strstr(history->out->data, reason.data) != NULL)
            continue;

        history_printf(history, "; earlier, %s sent GETJOB, but %s", getjob->from, reason.data);
        buffer_add_bytes(history->citations, buffer_bytes(&citations));
    }

    buffer_fini(&reason);
    buffer_fini(&citations);
}
