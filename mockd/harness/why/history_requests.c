/* SPDX-License-Identifier: MIT */
#include "mockd/harness/why/history_requests.h"

#include "mockd/base/lang/words.h"
#include "mockd/harness/conn/client_fault.h"

/* ---- Requests ---- */

const struct log_event *history_find_request(const struct job_history *history, const struct log_event *event,
                                             const char *command)
{
    return log_find_last(history->events, event, FILTER(EVENT_REQUEST, command, .from = event->from));
}

const struct log_event *history_find_result(const struct job_history *history,
                                            const struct log_event *request, enum log_event_kind kind)
{
    for (const struct log_event *event = request; event < history->end; event++) {
        bool is_next_request = event->kind == EVENT_REQUEST && event > request;

        if ((is_next_request || event->kind == kind) && is_same_client(event, request))
            return is_next_request ? NULL : event;
    }
    return NULL;
}

const struct log_event *history_find_disconnect(const struct job_history *history,
                                                const struct log_event *request)
{
    if (request->kind != EVENT_REQUEST || history_find_result(history, request, EVENT_REPLY) != NULL)
        return NULL;
    return log_find_first(request, history->end, FILTER(EVENT_CLIENT, DISCONNECTS, .from = request->from));
}

/* Returns true if the client sent `event` on a connection whose last GETJOB never got a reply. */
static bool is_blocked_in_getjob(const struct job_history *history, const struct log_event *event)
{
    const struct log_event *read = history_find_request(history, event, "GETJOB");
    const struct log_event *since = read != NULL ? read : history->events;
    const struct log_event *unread =
        log_find_last(since, event, FILTER(EVENT_UNREAD, "GETJOB", .from = event->from));
    const struct log_event *getjob = unread != NULL ? unread : read;

    if (getjob == NULL || history_find_result(history, getjob, EVENT_REPLY) != NULL)
        return false;
    return log_find_first(getjob, event, FILTER(EVENT_CLIENT, DISCONNECTS, .from = event->from)) == NULL;
}

/* Returns true for a FASTACK to a node that has executed an ACKJOB since the job's last delivery. */
static bool is_cleanup(const struct job_history *history, const struct log_event *event)
{
    if (!is_one_of(event->word, "FASTACK"))
        return false;

    const struct log_event *delivery = history_find_last_delivery(history, event);
    const struct log_event *ack =
        log_find_last(history->events, event, FILTER(EVENT_REQUEST, "ACKJOB", .node = event->node));

    if (delivery == NULL || ack == NULL)
        return false;
    return ack > delivery && request_was_executed(ack);
}

bool history_event_is_ack(const struct job_history *history, const struct log_event *event)
{
    if (is_cleanup(history, event)) /* disq sends it without being asked */
        return false;
    if (event->kind == EVENT_REQUEST)
        return is_one_of(event->word, ACKS);
    if (event->kind == EVENT_UNREAD)
        return is_one_of(event->word, ACKS) && !is_blocked_in_getjob(history, event);
    return false;
}

const struct log_event *log_find_executed_ack(const struct log_event *begin, const struct log_event *end)
{
    for (const struct log_event *event = begin; event < end; event++) {
        if (request_was_executed(event) && is_one_of(event->word, ACKS))
            return event;
    }
    return NULL;
}

static void print_why_request_was_not_read(const struct job_history *history, const struct log_event *unread)
{
    const struct log_event *outage = history_find_outage(history, unread->node, unread);

    history_cite(history, unread);
    if (unread->is_refused) {
        /* A frozen node still accepts connections, so a freeze does not explain the refusal. */
        if (outage != NULL && is_one_of(outage->word, "down"))
            history_report(history, outage, "%s was down", unread->node);
        else
            history_printf(history, "%s refused the connection", unread->node);
        return;
    }

    /* DEBUG SLEEP freezes a node without logging an outage, so `outage` may be NULL. */
    history_report(history, outage, "%s %s and did not read the request in time", unread->node,
                   outage != NULL ? history_describe_outage(outage) : "was frozen");
}

void history_print_unexecuted_request(const struct job_history *history, const struct log_event *request)
{
    const struct log_event *hit = history_find_result(history, request, EVENT_HIT);

    history_cite(history, request);
    if (request->kind == EVENT_UNREAD) {
        print_why_request_was_not_read(history, request);
        return;
    }

    if (request->result == REQUEST_INTERCEPTED) {
        history_printf(history, "%s did not execute the request (%s)", request->node,
                       history_cite_cause(history, hit));
        return;
    }

    /* Quote the reply only if no fault was triggered, because a fault can replace the node's error. */
    history_printf(history, "%s rejected the request", request->node);
    if (hit == NULL) {
        const struct log_event *reply = history_find_result(history, request, EVENT_REPLY);

        history_report(history, reply, " (%s)", reply->text);
    }
}

/* ---- Replies ---- */

bool history_is_reply_lost(const struct job_history *history, const struct log_event *change,
                           const struct log_event *end)
{
    const struct log_event *reply = history_find_result(history, change, EVENT_REPLY);

    return reply == NULL || reply->delivery != DELIVERY_DONE || reply->delivered_at_us > end->at_us;
}

void history_print_lost_reply(const struct job_history *history, const struct log_event *change,
                              const struct log_event *end)
{
    const struct log_event *reply = history_find_result(history, change, EVENT_REPLY);
    const struct log_event *request = history_find_request(history, change, change->by);
    const struct log_event *fault = request != NULL ? history_find_result(history, request, EVENT_HIT) : NULL;
    const struct log_event *disconnect =
        log_find_first(change, end, FILTER(EVENT_CLIENT, DISCONNECTS, .from = change->from));
    bool is_late = reply != NULL && reply->delivery != DELIVERY_NONE;

    /* Ignore an outage that started after the connection was closed. */
    const struct log_event *outage =
        history_find_outage(history, change->node, disconnect != NULL ? disconnect : end);

    if (is_one_of(change->by, "ADDJOB"))
        history_report(history, change, "%s's reply with %s", change->node, change->job);
    else
        history_report(history, change, "%s's reply to GETJOB", change->node);

    history_set_advice(history, is_late ? "reply-late" : "reply-lost");
    history_printf(history, " did not reach %s%s", change->from, is_late ? " in time" : "");

    /* A fault that only slows a reply does not destroy it, so it cannot be blamed if the node went down. */
    bool went_down = outage != NULL && is_one_of(outage->word, "down");
    const struct client_fault_action *action = fault != NULL ? client_fault_find_action(fault->word) : NULL;
    bool was_only_slowed = action != NULL && (action->needs & ONLY_DELAYS) != 0;

    if (went_down && was_only_slowed)
        history_give_up(history);
    else if (fault != NULL)
        history_printf(history, " (%s)", history_cite_cause(history, fault));
    else if (outage != NULL)
        history_report(history, outage, " (%s %s)", change->node, history_describe_outage(outage));
    else if (!is_late)
        history_printf(history, " (the connection was closed)");
}

/* ---- PAUSE ---- */

const struct log_event *history_find_pause(const struct job_history *history, const char *states,
                                           const char *node, const struct log_event *begin,
                                           const struct log_event *end)
{
    for (const struct log_event *pause = history->events; pause < end; pause++) {
        if (!log_event_matches(pause, &FILTER(EVENT_PAUSE, states, .node = node)))
            continue;

        /* A pause lasts until its node changes the state again or goes down. */
        if (log_find_first(pause + 1, begin, FILTER(EVENT_PAUSE, .node = pause->node)) == NULL &&
            log_find_first(pause, begin, FILTER(EVENT_NODE, "down", .node = pause->node)) == NULL)
            return pause;
    }
    return NULL;
}

void history_print_pause(const struct job_history *history, const char *verb, const struct log_event *pause)
{
    history_set_advice(history, "paused");
    history_report(history, pause, "the queue %s paused (PAUSE ", verb);
    word_print(pause->queue, history->out);
    history_printf(history, " %s by %s)", pause->word, pause->by);
}
