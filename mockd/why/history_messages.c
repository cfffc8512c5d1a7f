/* SPDX-License-Identifier: MIT */
#include "mockd/why/history_messages.h"

#include "mockd/base/duration.h"

/* ---- Finding the fault that stopped a message ---- */

/* Follows a message from `from`, its sending or an earlier stop, to the next event that lost or held it.
 * Returns NULL if there is none before the event `before`. */
static const struct event *find_next_drop_or_hold(const struct event *from, const struct event *before)
{
    bool is_moving = from->kind == EVENT_SENT;

    for (const struct event *event = from + 1; event < before; event++) {
        if (event->message != from->message)
            continue;

        if (event->kind == EVENT_RELEASED) {
            is_moving = true;
        } else if (event->kind == EVENT_LOST || event->kind == EVENT_HELD) {
            bool is_other_fault = event_is_caused_by_fault(event) && strcmp(event->by, from->by) != 0;

            /* While the message is held, only another fault counts, not a closed connection. */
            if (is_moving || is_other_fault)
                return event;
        }
    }
    return NULL;
}

/* Gets the delay of the link fault behind `stop`. Returns false if `stop` did not delay a message. */
static bool get_link_delay(const struct job_history *history, const struct event *stop, int64_t *delay_us)
{
    static const char key[] = "delay=";
    const char *option;
    struct bytes rest;

    if (strcmp(stop->word, "late") != 0)
        return false;

    /* The log records the delay only as part of the fault's step. */
    option = strstr(history_describe_cause(history, stop), key);
    if (option == NULL)
        return false;
    rest = bytes_of(option + strlen(key));
    return duration_parse(bytes_next_token(&rest, ' '), delay_us);
}

/* `stop` is an outage, or the event in which a fault lost or held some message. Returns when a message sent
 * at `sent` would have been read with only that fault in effect: 0 if unaffected, or INT64_MAX if never. */
static int64_t estimate_arrival_us(const struct job_history *history, const struct event *stop,
                                   const struct event *sent)
{
    const int64_t unaffected = 0;
    const int64_t never = INT64_MAX;
    const struct event *fault_start =
        stop->kind == EVENT_NODE ? stop : history_find_fault_start(history, stop);
    const struct event *fault_end;
    int64_t resumed_us;
    int64_t delay_us;

    /* With no fault in the log to say when the cause ends, assume that it affects every message except
     * those sent before the receiver went down. */
    if (fault_start == NULL) {
        const struct event *down =
            event_find_first(sent, stop, FILTER(EVENT_NODE, "down", .node = stop->node));

        return down != NULL ? unaffected : never;
    }

    /* The outage or fault affects only the messages that are sent while it lasts. */
    if (fault_start->kind == EVENT_NODE)
        fault_end = event_find_first(fault_start, history->end,
                                     FILTER(EVENT_NODE, "thawed down", .node = fault_start->node));
    else
        fault_end = event_find_first(fault_start, history->end,
                                     FILTER(EVENT_FAULT, "ends", .from = fault_start->from));
    if (sent < fault_start || (fault_end != NULL && sent >= fault_end))
        return unaffected;

    /* A delayed or held message is released when the fault ends, unless its delay expires first. */
    resumed_us = fault_end != NULL ? fault_end->at_us + MESSAGE_US : never;
    if (get_link_delay(history, stop, &delay_us) && sent->at_us + delay_us < resumed_us)
        return sent->at_us + delay_us;
    return stop->kind == EVENT_LOST ? never : resumed_us;
}

/* Returns true if the receiver's `outage` was a freeze that kept it from reading the message `sent` in time
 * to prevent the event `before`. `outage` may be NULL. */
static bool did_freeze_block_message(const struct job_history *history, const struct event *outage,
                                     const struct event *sent, const struct event *before)
{
    enum { IMMEDIATE_DELIVERY_US = 20 * MESSAGE_US }; /* long enough for a transfer to another node */
    const struct event *delivery;

    if (outage == NULL || strcmp(outage->word, "frozen") != 0)
        return false;

    if (estimate_arrival_us(history, outage, sent) < before->at_us)
        return false;
    if (strcmp(before->word, "queued") != 0)
        return true;

    /* Before an enqueue, a freeze matters only if a client was already blocked in GETJOB. Otherwise, the
     * thawed node reads the message before it serves the next GETJOB. */
    delivery = event_find_first(before, history->end, FILTER(EVENT_JOB, "active", .by = "GETJOB"));
    return delivery != NULL && delivery->at_us - before->at_us < IMMEDIATE_DELIVERY_US;
}

static bool has_arrived(const struct event *sent, const struct event *before)
{
    return event_find_first(sent, before, FILTER(EVENT_ARRIVED, .message = sent->message)) != NULL;
}

/* Returns what kept the message `sent` from arriving by the event `before`: an EVENT_LOST, an EVENT_HELD or
 * the receiver's outage. Returns NULL if nothing did, because it had arrived or was merely in flight. */
static const struct event *find_message_blocker(const struct job_history *history, const struct event *sent,
                                                const struct event *before)
{
    const struct event *first_stop;
    const struct event *outage;
    bool is_frozen;

    if (has_arrived(sent, before))
        return NULL;

    first_stop = find_next_drop_or_hold(sent, before);
    outage = history_find_outage(history, sent->node, sent);

    /* Nothing happened to the message itself, but the receiver may have had an outage, then or later. */
    if (first_stop == NULL)
        return outage != NULL ? outage : history_find_next_outage(sent->node, sent, before);

    /* Blame a freeze if it started before the other fault. */
    is_frozen = did_freeze_block_message(history, outage, sent, before);
    if (is_frozen) {
        const struct event *fault = history_find_fault_start(history, first_stop);

        if (fault == NULL || outage < fault)
            return outage;
    }

    /* Otherwise, blame the first drop or hold that would have been enough on its own. */
    for (const struct event *stop = first_stop; stop != NULL; stop = find_next_drop_or_hold(stop, before)) {
        if (estimate_arrival_us(history, stop, sent) >= before->at_us)
            return stop;
    }

    /* No drop or hold was decisive. */
    return is_frozen ? outage : first_stop;
}

const struct event *history_find_missing_message(const struct job_history *history,
                                                 struct event_filter filter, const struct event *begin,
                                                 const struct event *end)
{
    const struct event *first_in_flight = NULL;

    for (const struct event *sent = begin; sent < end; sent++) {
        if (!event_matches(sent, &filter) || has_arrived(sent, end))
            continue;

        if (find_message_blocker(history, sent, end) != NULL)
            return sent;
        if (first_in_flight == NULL)
            first_in_flight = sent;
    }
    return first_in_flight;
}

bool history_has_disrupted_message(const struct job_history *history, struct event_filter filter,
                                   const struct event *begin, const struct event *end)
{
    const struct event *missing = history_find_missing_message(history, filter, begin, end);

    return missing != NULL && find_message_blocker(history, missing, end) != NULL;
}

bool history_would_disrupt_message(const struct job_history *history, struct event_filter filter,
                                   const struct event *begin, const struct event *send_point,
                                   const struct event *end)
{
    const struct event *sent = history_find_missing_message(history, filter, begin, end);
    const struct event *stop;

    if (sent == NULL)
        return false;

    /* The real message reveals the faults on this path, including those that it ran into after `end`. Try
     * each of them on an imaginary message sent at `send_point`. */
    stop = find_message_blocker(history, sent, end);
    if (stop == NULL)
        stop = find_next_drop_or_hold(sent, history->end);

    while (stop != NULL) {
        const struct event *fault_end =
            event_find_first(stop, history->end, FILTER(EVENT_FAULT, "ends", .from = stop->by));

        /* A fault such as `drop ... x1` ends by stopping this message, and so would not stop another. */
        bool is_used_up = fault_end != NULL && fault_end->at_us <= stop->at_us;

        if (!is_used_up && estimate_arrival_us(history, stop, send_point) >= end->at_us)
            return true;
        stop = find_next_drop_or_hold(stop, history->end);
    }
    return false;
}

/* Returns true if the message `sent` would have arrived by `end` but for `stop`. It would not have if another
 * fault was in its way too, as shown by the other matching messages in [begin, end). */
static bool is_sole_cause(const struct job_history *history, const struct event *sent,
                          const struct event *stop, struct event_filter filter, const struct event *begin,
                          const struct event *end)
{
    for (const struct event *other = begin; other < end; other++) {
        const struct event *other_stop;
        bool is_on_path;

        if (!event_matches(other, &filter))
            continue;

        other_stop = find_message_blocker(history, other, end);
        if (other_stop == NULL || strcmp(other_stop->by, stop->by) == 0)
            continue;

        /* An outage affects every sender, but a link fault affects only one. */
        is_on_path = other_stop->kind == EVENT_NODE || strcmp(other->from, sent->from) == 0;
        if (is_on_path && estimate_arrival_us(history, other_stop, sent) >= end->at_us)
            return false;
    }
    return true;
}

/* ---- Wording ---- */

/* Describes why a message was lost or held. Adds the cause to `named` if it is a fault or a crash. */
static void print_stop_cause(const struct job_history *history, const struct event *stop,
                             struct buffer *named)
{
    const char *receiver = stop->node;
    const struct event *outage = history_find_outage(history, receiver, stop);
    const struct event *restart =
        event_find_last(history->events, stop, FILTER(EVENT_NODE, "up", .node = receiver));
    bool is_disconnected = is_one_of(stop->by, "down closed");

    /* Unless `stop` is itself an outage, stop->by is a fault or the reason that the bus logged. */
    if (stop->kind == EVENT_NODE) {
        history_report(history, stop, "%s was frozen", receiver);
    } else if (strcmp(stop->by, "unknown") == 0) {
        history_printf(history, "%s did not know %s", receiver, stop->from);
        history_set_advice(history, "forgotten-node");
    } else if (is_disconnected && outage != NULL) {
        history_report(history, outage, "%s was %s", receiver, outage->word);
        buffer_printf(named, "%s\n", outage->word);
    } else if (strcmp(stop->by, "closed") == 0 && restart != NULL) {
        /* The receiver is up again, but the sender was still using the connection from before. */
        const struct event *down =
            event_find_last(history->events, stop, FILTER(EVENT_NODE, "down", .node = receiver));

        history_report(history, down, "%s was down earlier", receiver);
        buffer_add_text(named, "down\n");
    } else if (is_disconnected) {
        history_printf(history, "%s had no connection to %s", stop->from, receiver);
    } else {
        const char *fault = history_cite_cause(history, stop);

        history_printf(history, "%s", fault);
        buffer_printf(named, "%s\n", fault);
    }
}

static const char *describe_message_fate(const struct event *stop)
{
    if (stop->kind == EVENT_NODE)
        return "not read";
    if (stop->kind == EVENT_LOST)
        return "lost";
    return strcmp(stop->word, "held") == 0 ? "blocked" : "delayed";
}

/* Describes a message that had not arrived by `end`, followed by the causes in parentheses. Adds the causes
 * to `named` as print_stop_cause does. */
static void print_missing_message(const struct job_history *history, const struct event *sent,
                                  const struct event *end, struct buffer *named)
{
    const struct event *stop = find_message_blocker(history, sent, end);

    history_report(history, sent, "%s from %s to %s was ", sent->word, sent->from, sent->node);
    if (stop == NULL) {
        history_printf(history, "still in flight");
        return;
    }

    history_report(history, stop, "%s (", describe_message_fate(stop));
    print_stop_cause(history, stop, named);

    /* Add later causes until one of them accounts for the message still being missing at `end`. */
    while (estimate_arrival_us(history, stop, sent) < end->at_us) {
        stop = find_next_drop_or_hold(stop, end);
        if (stop == NULL)
            break;
        history_printf(history, ", then ");
        print_stop_cause(history, stop, named);
    }
    history_printf(history, ")");
}

/* Returns true if `stop` has the same cause as the last one printed, or a cause that is listed in `named`. */
static bool is_cause_repeated(const struct job_history *history, const struct event *stop,
                              const struct event *last_printed, const struct buffer *named)
{
    if (last_printed == NULL)
        return false;
    if (strcmp(stop->by, last_printed->by) == 0)
        return true;
    if (stop->kind == EVENT_NODE)
        return false;
    return strstr(buffer_bytes(named).data, history_describe_cause(history, stop)) != NULL;
}

/* Returns the last matching message in [begin, end) that a fault or outage stopped, or NULL. */
static const struct event *find_last_stopped_message(const struct job_history *history,
                                                     struct event_filter filter, const struct event *begin,
                                                     const struct event *end)
{
    const struct event *sent = event_find_last(begin, end, filter);

    while (sent != NULL && find_message_blocker(history, sent, end) == NULL)
        sent = event_find_last(begin, sent, filter);
    return sent;
}

void history_print_missing_messages(const struct job_history *history, const char *prefix,
                                    struct event_filter filter, const struct event *begin,
                                    const struct event *end)
{
    const struct event *first_missing = history_find_missing_message(history, filter, begin, end);
    const struct event *last_printed = NULL;
    struct buffer named = {0}; /* the faults and crashes printed so far */

    if (first_missing == NULL)
        return;
    history_printf(history, "%s", prefix);

    /* Describe one message for each distinct cause without which the message would have arrived. */
    for (const struct event *sent = first_missing; sent < end; sent++) {
        const struct event *stop;

        if (!event_matches(sent, &filter))
            continue;

        stop = find_message_blocker(history, sent, end);
        if (stop == NULL || is_cause_repeated(history, stop, last_printed, &named))
            continue;

        if (is_sole_cause(history, sent, stop, filter, begin, end)) {
            if (last_printed != NULL)
                history_printf(history, ", and ");
            print_missing_message(history, sent, end, &named);
            last_printed = stop;
        }
    }

    /* If no single cause was decisive, describe the last failed attempt, or else the message in flight. */
    if (last_printed == NULL) {
        const struct event *stopped = find_last_stopped_message(history, filter, begin, end);

        print_missing_message(history, stopped != NULL ? stopped : first_missing, end, &named);
    }

    buffer_fini(&named);
}
