/* SPDX-License-Identifier: MIT */
#include "mockd/why/history_getjob.h"

#include "mockd/command/command.h"
#include "mockd/why/history_messages.h"
#include "mockd/why/history_requests.h"

bool history_is_getjob_for_queue(const struct job_history *history, const struct log_event *event)
{
    if (!log_event_is_getjob(event))
        return false;
    return command_uses_queue(event->argv, event->argc, history_find_creation_event(history)->queue);
}

bool history_is_getjob_complete(const struct job_history *history, const struct log_event *getjob,
                                const struct log_event *before)
{
    const struct log_filter delivery = FILTER(EVENT_JOB, "active", .by = "GETJOB", .from = getjob->from);
    const struct log_event *read;

    if (getjob < before && has_option(getjob, "NOHANG"))
        return true;

    /* `getjob` may be an EVENT_UNREAD, but a reply belongs to the event in which the node read it. */
    read = log_find_first(getjob, before, FILTER(EVENT_REQUEST, "GETJOB", .from = getjob->from));
    if (read != NULL) {
        const struct log_event *reply = history_find_result(history, read, EVENT_REPLY);

        if (reply != NULL && reply < before)
            return true;
    }

    return log_find_first(getjob, before, delivery) != NULL;
}

/* A set of messages that a fault stopped before any of them got through. */
struct stalled_messages {
    struct log_filter filter;
    const struct log_event *until; /* the first arrival, or the end of the search */
};

/* A GETJOB fetches a job from another node in two stages: NEEDJOBS asks for it, and YOURJOBS carries it.
 * Stores the first stage that a fault held up in `stalled`, or returns false if there is none. */
static bool find_stalled_transfer(const struct job_history *history, const struct log_event *request,
                                  const struct log_event *end, struct stalled_messages *stalled)
{
    const struct log_filter stages[] = {
        FILTER(EVENT_SENT, "NEEDJOBS", .from = request->node),
        FILTER(EVENT_SENT, "YOURJOBS", .node = request->node),
    };

    for (size_t i = 0; i < ARRAY_LEN(stages); i++) {
        struct log_filter arrived = stages[i];
        const struct log_event *arrival;

        arrived.kind = EVENT_ARRIVED;
        arrival = log_find_first(request, end, arrived);

        stalled->filter = stages[i];
        stalled->until = arrival != NULL ? arrival : end;
        if (history_has_disrupted_message(history, stalled->filter, request, stalled->until))
            return true;
    }
    return false;
}

bool history_has_getjob_fault(const struct job_history *history, const struct log_event *request,
                              const struct log_event *end)
{
    struct stalled_messages stalled;

    return find_stalled_transfer(history, request, end, &stalled);
}

void history_print_failed_getjob(const struct job_history *history, const struct log_event *request,
                                 const struct log_event *end)
{
    struct stalled_messages stalled;

    history_report(history, request, "%s sent GETJOB, but ", request->from);
    if (find_stalled_transfer(history, request, end, &stalled))
        history_print_missing_messages(history, "", stalled.filter, request, stalled.until);
}
