/* SPDX-License-Identifier: MIT */
#include "mockd/harness/why/history_messages.h"

/* ---- Finding the fault that stopped a message ---- */

static bool is_stop(const struct log_event *event)
{
    return event->kind == EVENT_LOST || event->kind == EVENT_HELD;
}

static bool has_arrived(const struct log_event *sent, const struct log_event *before)
{
    return log_find_first(sent, before, FILTER(EVENT_ARRIVED, .message = sent->message)) != NULL;
}

/* Returns the event that started the first outage of `node` to overlap [begin, end), or NULL. */
static const struct log_event *find_outage_during(const struct job_history *history, const char *node,
                                                  const struct log_event *begin, const struct log_event *end)
{
    const struct log_event *outage = history_find_outage(history, node, begin);

    return outage != NULL ? outage : log_find_first(begin, end, FILTER(EVENT_NODE, OUTAGES, .node = node));
}

/* Returns the reason that the message `sent` had not arrived by the event `before`: an EVENT_LOST, an
 * EVENT_HELD or the receiver's outage. Returns NULL if the message had arrived or was merely in flight. */
static const struct log_event *find_message_blocker(const struct job_history *history,
                                                    const struct log_event *sent,
                                                    const struct log_event *before)
{
    if (has_arrived(sent, before))
        return NULL;

    for (const struct log_event *event = sent; event < before; event++) {
        if (event->message == sent->message && is_stop(event))
            return event;
    }

    /* The message was neither lost nor held, but the receiver may have been down or frozen. */
    return find_outage_during(history, sent->node, sent, before);
}

const struct log_event *history_find_missing_message(const struct job_history *history,
                                                     struct log_filter filter, const struct log_event *begin,
                                                     const struct log_event *end)
{
    const struct log_event *first_in_flight = NULL;

    for (const struct log_event *sent = begin; sent < end; sent++) {
        if (!log_event_matches(sent, &filter) || has_arrived(sent, end))
            continue;

        if (find_message_blocker(history, sent, end) != NULL)
            return sent;
        if (first_in_flight == NULL)
            first_in_flight = sent;
    }
    return first_in_flight;
}

bool history_has_disrupted_message(const struct job_history *history, struct log_filter filter,
                                   const struct log_event *begin, const struct log_event *end)
{
    const struct log_event *missing = history_find_missing_message(history, filter, begin, end);

    return missing != NULL && find_message_blocker(history, missing, end) != NULL;
}

/* Returns true if a fault or outage other than `stop` also affected the matching messages in [begin, end). */
static bool has_other_blocker(const struct job_history *history, const struct log_event *stop,
                              struct log_filter filter, const struct log_event *begin,
                              const struct log_event *end)
{
    /* A link fault is not the only cause if the receiver was also down or frozen. */
    if (log_event_is_caused_by_fault(stop) && find_outage_during(history, stop->node, stop, end) != NULL)
        return true;

    /* A delay does not explain a message that was then lost, for example on a connection that a crash broke.
     */
    if (is_one_of(stop->word, "late") &&
        log_find_first(stop, end, FILTER(EVENT_LOST, .message = stop->message)) != NULL)
        return true;

    for (const struct log_event *event = begin; event < end; event++) {
        if (!is_stop(event) || !log_event_is_caused_by_fault(event) || strcmp(event->by, stop->by) == 0)
            continue;

        filter.message = event->message;
        if (log_find_last(begin, event, filter) != NULL)
            return true;
    }
    return false;
}

const struct log_event *history_find_current_blocker(const struct job_history *history,
                                                     const struct log_event *sent)
{
    const struct log_event *outage = history_find_outage(history, sent->node, history->end);
    const struct log_event *last = history->end - 1;

    /* A message that arrived can also be the cause of later events. */
    if (has_arrived(sent, history->end))
        return NULL;
    while (last->message != sent->message)
        last--;

    if (last->kind == EVENT_LOST)
        return NULL;
    if (is_one_of(last->word, "held"))
        return last;

    /* The log does not show when a delay ends, so a freeze takes precedence. */
    if (outage != NULL && is_one_of(outage->word, "frozen"))
        return outage;
    return last->kind == EVENT_HELD ? last : NULL;
}

/* Returns true if, at the event `at`, the message `sent` was still on its way, or had been lost for a reason
 * that still applied. */
static bool is_unresolved_at(const struct job_history *history, const struct log_event *sent,
                             const struct log_event *at)
{
    const struct log_event *stop;

    if (has_arrived(sent, at))
        return false;
    if (log_find_first(sent, at, FILTER(EVENT_LOST, .message = sent->message)) == NULL)
        return true;

    stop = find_message_blocker(history, sent, at);
    if (log_event_is_caused_by_fault(stop))
        return log_find_last(history->events, at, FILTER(EVENT_FAULT, "ends", .from = stop->by)) == NULL;
    if (strcmp(stop->by, "unknown") == 0)
        return job_events_was_peer_unknown(history->log, sent->node, sent->from, at);
    return history_find_outage(history, sent->node, at) != NULL;
}

const struct log_event *history_skip_ended_faults(const struct job_history *history, struct log_filter filter,
                                                  const struct log_event *begin, const struct log_event *at)
{
    const struct log_event *event;

    for (event = begin; event < at; event++) {
        if (log_event_matches(event, &filter) && is_unresolved_at(history, event, at))
            break;
    }
    return event;
}

/* ---- Wording ---- */

/* Describes the cause of `stop`, which is a result of find_message_blocker. */
static void print_stop_cause(const struct job_history *history, const struct log_event *stop)
{
    const char *receiver = stop->node;
    const struct log_event *outage = history_find_outage(history, receiver, stop);
    const struct log_event *restart =
        log_find_last(history->events, stop, FILTER(EVENT_NODE, "up", .node = receiver));
    bool is_disconnected = is_one_of(stop->by, "down closed");

    /* For a lost or held message, stop->by names a fault or is "unknown", "down" or "closed". */
    if (stop->kind == EVENT_NODE) {
        history_report(history, stop, "%s was frozen", receiver);
    } else if (strcmp(stop->by, "unknown") == 0) {
        history_printf(history, "%s did not know %s", receiver, stop->from);
        history_set_advice(history, "forgotten-node");
    } else if (is_disconnected && outage != NULL) {
        history_report(history, outage, "%s was %s", receiver, outage->word);
    } else if (strcmp(stop->by, "closed") == 0 && restart != NULL) {
        /* The receiver has restarted, but the sender was still using the old connection. */
        const struct log_event *down =
            log_find_last(history->events, stop, FILTER(EVENT_NODE, "down", .node = receiver));

        history_report(history, down, "%s was down earlier", receiver);
    } else if (is_disconnected) {
        history_printf(history, "%s had no connection to %s", stop->from, receiver);
    } else {
        history_printf(history, "%s", history_cite_cause(history, stop));
    }
}

static const char *describe_message_fate(const struct log_event *stop)
{
    if (stop->kind == EVENT_NODE)
        return "not read";
    if (stop->kind == EVENT_LOST)
        return "lost";
    return strcmp(stop->word, "held") == 0 ? "blocked" : "delayed";
}

void history_print_message(const struct job_history *history, const struct log_event *sent,
                           const struct log_event *stop)
{
    history_report(history, sent, "%s from %s to %s was ", sent->word, sent->from, sent->node);
    if (stop == NULL) {
        history_printf(history, "still in flight");
        return;
    }

    history_report(history, stop, "%s (", describe_message_fate(stop));
    print_stop_cause(history, stop);
    history_printf(history, ")");
}

void history_print_missing_messages(const struct job_history *history, const char *prefix,
                                    struct log_filter filter, const struct log_event *begin,
                                    const struct log_event *end)
{
    const struct log_event *sent = history_find_missing_message(history, filter, begin, end);
    const struct log_event *stop;

    if (sent == NULL)
        return;

    stop = find_message_blocker(history, sent, end);
    if (stop != NULL && has_other_blocker(history, stop, filter, begin, end))
        history_give_up(history);

    history_printf(history, "%s", prefix);
    history_print_message(history, sent, stop);
}

/* ---- Imports for a GETJOB ---- */

/* The NEEDJOBS or YOURJOBS messages that a fault held up. */
struct stalled_messages {
    struct log_filter filter;
    const struct log_event *since; /* start of the search */
    const struct log_event *until; /* first arrival of such a message, or the end of the search */
};

/* A node imports a job in two stages: it sends NEEDJOBS, and the node with the job replies with YOURJOBS.
 * Stores the first stage that a fault held up in `stalled`. Returns false if neither stage was held up. */
static bool find_stalled_transfer(const struct job_history *history, const struct log_event *request,
                                  const char *holder, const struct log_event *end,
                                  struct stalled_messages *stalled)
{
    const struct log_event *creation = history_find_creation_event(history);

    /* NEEDJOBS goes to every node, but only the one with the job in its queue can answer it. */
    const struct log_filter stages[] = {
        FILTER(EVENT_SENT, "NEEDJOBS", .from = request->node, .node = holder),
        FILTER(EVENT_SENT, "YOURJOBS", .node = request->node),
    };

    for (size_t i = 0; i < ARRAY_LEN(stages); i++) {
        struct log_filter arrived = stages[i];
        const struct log_event *arrival;

        arrived.kind = EVENT_ARRIVED;
        arrival = log_find_first(request, end, arrived);

        stalled->filter = stages[i];
        stalled->since = request;
        stalled->until = arrival != NULL ? arrival : end;
        if (creation != NULL)
            stalled->since = history_skip_ended_faults(history, stages[i], request, creation);

        if (history_has_disrupted_message(history, stalled->filter, stalled->since, stalled->until))
            return true;
    }
    return false;
}

bool history_has_getjob_fault(const struct job_history *history, const struct log_event *request,
                              const char *holder, const struct log_event *end)
{
    struct stalled_messages stalled;

    return find_stalled_transfer(history, request, holder, end, &stalled);
}

void history_print_failed_getjob(const struct job_history *history, const struct log_event *request,
                                 const char *holder, const struct log_event *end)
{
    struct stalled_messages stalled;

    history_report(history, request, "%s sent GETJOB, but ", request->from);
    if (find_stalled_transfer(history, request, holder, end, &stalled))
        history_print_missing_messages(history, "", stalled.filter, stalled.since, stalled.until);
}
