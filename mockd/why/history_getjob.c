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

    /* `getjob` may be an EVENT_UNREAD, but the reply is paired with the later EVENT_REQUEST. */
    read = log_find_first(getjob, before, FILTER(EVENT_REQUEST, "GETJOB", .from = getjob->from));
    if (read != NULL) {
        const struct log_event *reply = history_find_result(history, read, EVENT_REPLY);

        if (reply != NULL && reply < before)
            return true;
    }

    return log_find_first(getjob, before, delivery) != NULL;
}

/* The NEEDJOBS or YOURJOBS messages that a fault held up. */
struct stalled_messages {
    struct log_filter filter;
    const struct log_event *until; /* first arrival of such a message, or the end of the search */
};

/* A node imports a job in two stages: it sends NEEDJOBS, and the node with the job replies with YOURJOBS.
 * Stores the first stage that a fault held up in `stalled`. Returns false if neither stage was held up. */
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
