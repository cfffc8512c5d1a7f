/* SPDX-License-Identifier: MIT */
#include "mockd/why/history.h"

#include "mockd/base/duration.h"
#include "mockd/node/job_id.h"

#include <inttypes.h>

void history_printf(const struct job_history *history, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    buffer_vprintf(history->out, format, args);
    va_end(args);
}

void history_set_advice(const struct job_history *history, const char *topic)
{
    if (history->advice != NULL)
        *history->advice = topic;
}

void history_cite(const struct job_history *history, const struct event *event)
{
    struct buffer address = {0};

    if (event == NULL)
        return;
    buffer_printf(&address, "%" PRId64 ".%06" PRId64, event->at_us / 1000000, event->at_us % 1000000);
    if (event->nth > 0)
        buffer_printf(&address, "+%d", event->nth);
    if (!bytes_list_contains(buffer_bytes(history->citations), ' ', address.data))
        buffer_printf(history->citations, " %s", address.data);
    buffer_fini(&address);
}

static const struct event *find_fault_start(const struct job_history *history, const struct event *event)
{
    return event_find_last(history->events, event, FILTER(EVENT_FAULT, "begins", .from = event->by));
}

static bool is_caused_by_fault(const struct event *event)
{
    return bytes_has_prefix(bytes_of(event->by), "fault ");
}

static const char *describe_event_cause(const struct job_history *history, const struct event *event)
{
    const struct event *fault;

    if (!is_caused_by_fault(event))
        return event->by;
    fault = find_fault_start(history, event);
    return fault != NULL ? fault->text : "a fault that predates the log";
}

const char *history_cite_cause(const struct job_history *history, const struct event *event)
{
    history_cite(history, event);
    history_cite(history, find_fault_start(history, event));
    return describe_event_cause(history, event);
}

void history_print_skew(const struct job_history *history, const char *node, const struct event *before)
{
    history_report(history,
                   event_find_last(history->events, before, FILTER(EVENT_NODE, "skew", .node = node)),
                   "%s's clock was changed", node);
}

const struct event *history_find_outage(const struct job_history *history, const char *node,
                                        const struct event *before)
{
    const struct event *event =
        event_find_last(history->events, before, FILTER(EVENT_NODE, "down up frozen thawed", .node = node));

    return event != NULL && is_one_of(event->word, "down frozen") ? event : NULL;
}

const struct event *history_find_next_down_event(const struct job_history *history, const struct event *event)
{
    return event_find_first(event, history->end, FILTER(EVENT_NODE, "down", .node = event->node));
}

const char *history_describe_outage(const struct event *outage)
{
    if (strcmp(outage->word, "frozen") == 0)
        return "was frozen";
    return outage->is_crash ? "crashed" : "shut down";
}

int64_t history_clock_shift_us(const char *node, const struct event *begin, const struct event *end)
{
    int64_t shift_us = 0;

    for (const struct event *event = begin; event < end; event++) {
        if (strcmp(event->node, node) == 0)
            shift_us += event->skew_us;
    }
    return shift_us;
}

/* ---- Messages ---- */

/* Returns the next event after `from` in which the same message was lost or held, or NULL. While a fault is
 * holding the message, all causes except other faults are ignored, including a closed connection. */
static const struct event *find_next_drop_or_hold(const struct event *from, const struct event *before)
{
    bool is_moving = from->kind == EVENT_SENT;

    for (const struct event *event = from + 1; event < before; event++) {
        if (event->message != from->message)
            continue;

        if (event->kind == EVENT_RELEASED) {
            is_moving = true;
        } else if (event->kind == EVENT_LOST || event->kind == EVENT_HELD) {
            bool is_other_fault = is_caused_by_fault(event) && strcmp(event->by, from->by) != 0;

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
    option = strstr(describe_event_cause(history, stop), key);
    if (option == NULL)
        return false;
    rest = bytes_of(option + strlen(key));
    return duration_parse(bytes_next_token(&rest, ' '), delay_us);
}

/* Returns the event that ended a node's outage or a fault, or NULL if it has not ended. */
static const struct event *find_disruption_end(const struct job_history *history, const struct event *begin)
{
    if (begin->kind == EVENT_NODE)
        return event_find_first(begin, history->end, FILTER(EVENT_NODE, "thawed down", .node = begin->node));
    return event_find_first(begin, history->end, FILTER(EVENT_FAULT, "ends", .from = begin->from));
}

/* Returns when a message sent at `sent` would have been read if `stop` had been the only fault. Returns 0 if
 * the fault would not have affected the message, or INT64_MAX if it would never have been read. */
static int64_t estimate_arrival_us(const struct job_history *history, const struct event *stop,
                                   const struct event *sent)
{
    const int64_t unaffected = 0;
    const int64_t never = INT64_MAX;
    const struct event *begin = stop->kind == EVENT_NODE ? stop : find_fault_start(history, stop);
    const struct event *end;
    int64_t resumed_us;
    int64_t delay_us;

    /* Without a fault, the cause is a missing connection. A message sent before the receiver went down was
     * safe. */
    if (begin == NULL) {
        const struct event *down =
            event_find_first(sent, stop, FILTER(EVENT_NODE, "down", .node = stop->node));

        return down != NULL ? unaffected : never;
    }

    end = find_disruption_end(history, begin);
    if (sent < begin || (end != NULL && sent >= end))
        return unaffected;

    /* A delayed or held message is released when the fault ends, unless its delay expires first. */
    resumed_us = end != NULL ? end->at_us + MESSAGE_US : never;
    if (get_link_delay(history, stop, &delay_us) && sent->at_us + delay_us < resumed_us)
        return sent->at_us + delay_us;
    return stop->kind == EVENT_LOST ? never : resumed_us;
}

/* Returns true if the receiver's `outage` was a freeze that kept it from reading a message when it mattered.
 */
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

/* Returns the event that stopped a message: EVENT_LOST, EVENT_HELD, or the EVENT_NODE that froze the
 * receiver. If there are several, returns the first that would have stopped it on its own. Returns `sent` if
 * the message was merely in flight, or NULL if it had arrived. */
static const struct event *find_message_blocker(const struct job_history *history, const struct event *sent,
                                                const struct event *before)
{
    const struct event *first_stop;
    const struct event *outage;
    bool is_frozen;

    if (event_find_first(sent, before, FILTER(EVENT_ARRIVED, .message = sent->message)) != NULL)
        return NULL;

    first_stop = find_next_drop_or_hold(sent, before);
    outage = history_find_outage(history, sent->node, sent);

    /* Nothing happened to the message itself, so only an outage of the receiver can have stopped it. */
    if (first_stop == NULL) {
        if (outage == NULL) /* one may have begun while the message was in flight */
            outage = event_find_first(sent, before, FILTER(EVENT_NODE, "down frozen", .node = sent->node));
        return outage != NULL ? outage : sent;
    }

    /* Blame a freeze if it started before the other fault. */
    is_frozen = did_freeze_block_message(history, outage, sent, before);
    if (is_frozen) {
        const struct event *fault = find_fault_start(history, first_stop);

        if (fault == NULL || outage < fault)
            return outage;
    }

    for (const struct event *stop = first_stop; stop != NULL; stop = find_next_drop_or_hold(stop, before)) {
        if (estimate_arrival_us(history, stop, sent) >= before->at_us)
            return stop;
    }

    /* No drop or hold would have been enough on its own. */
    return is_frozen ? outage : first_stop;
}

/* Like find_message_blocker, but also returns NULL if the message was merely in flight. */
static const struct event *find_disruption(const struct job_history *history, const struct event *sent,
                                           const struct event *before)
{
    const struct event *blocker = find_message_blocker(history, sent, before);

    return blocker != sent ? blocker : NULL;
}

const struct event *history_find_missing_message(const struct job_history *history,
                                                 struct event_filter filter, const struct event *begin,
                                                 const struct event *end)
{
    const struct event *first_in_flight = NULL;

    for (const struct event *sent = begin; sent < end; sent++) {
        const struct event *blocker;

        if (!event_matches(sent, &filter))
            continue;

        blocker = find_message_blocker(history, sent, end);
        if (blocker == NULL)
            continue; /* the message arrived */
        if (blocker != sent)
            return sent;
        if (first_in_flight == NULL)
            first_in_flight = sent;
    }
    return first_in_flight;
}

/* Returns true if the fault behind `stop` expired by stopping that message, as a `drop ... x1` does. */
static bool was_fault_used_up(const struct job_history *history, const struct event *stop)
{
    const struct event *end =
        event_find_first(stop, history->end, FILTER(EVENT_FAULT, "ends", .from = stop->by));

    return end != NULL && end->at_us <= stop->at_us;
}

bool history_would_disrupt_message(const struct job_history *history, struct event_filter filter,
                                   const struct event *begin, const struct event *then,
                                   const struct event *end)
{
    const struct event *sent = history_find_missing_message(history, filter, begin, end);
    const struct event *stop;

    if (sent == NULL)
        return false;

    /* Try every fault that this message ran into, even after `end`, on a message sent at `then`. */
    stop = find_message_blocker(history, sent, end);
    if (stop == sent)
        stop = find_next_drop_or_hold(sent, history->end);

    while (stop != NULL) {
        bool is_blocked_until_end = estimate_arrival_us(history, stop, then) >= end->at_us;

        if (is_blocked_until_end && !was_fault_used_up(history, stop))
            return true;
        stop = find_next_drop_or_hold(stop, history->end);
    }
    return false;
}

/* Returns true if `outcome` was the only fault that would have kept this message from arriving. */
static bool is_sole_cause(const struct job_history *history, const struct event *sent,
                          const struct event *outcome, struct event_filter filter, const struct event *begin,
                          const struct event *end)
{
    for (const struct event *other = begin; other < end; other++) {
        const struct event *rival;
        bool is_on_path;

        if (!event_matches(other, &filter))
            continue;

        rival = find_disruption(history, other, end);
        if (rival == NULL || strcmp(rival->by, outcome->by) == 0)
            continue;

        /* An outage affects every sender, but a link fault affects only one. */
        is_on_path = rival->kind == EVENT_NODE || strcmp(other->from, sent->from) == 0;
        if (is_on_path && estimate_arrival_us(history, rival, sent) >= end->at_us)
            return false;
    }
    return true;
}

/* Describes why there was no connection for a message. Adds the cause to `named` if it is an outage. */
static void print_missing_connection(const struct job_history *history, const struct event *lost,
                                     struct buffer *named)
{
    const struct event *outage = history_find_outage(history, lost->node, lost);
    const struct event *restart =
        event_find_last(history->events, lost, FILTER(EVENT_NODE, "up", .node = lost->node));

    if (outage != NULL) {
        history_report(history, outage, "%s was %s", lost->node, outage->word);
        buffer_printf(named, "%s\n", outage->word);
        return;
    }

    /* The receiver is up again, but the sender was still using the connection from before the restart. */
    if (restart != NULL && strcmp(lost->by, "closed") == 0) {
        const struct event *down =
            event_find_last(history->events, lost, FILTER(EVENT_NODE, "down", .node = lost->node));

        history_report(history, down, "%s was down earlier", lost->node);
        buffer_add_text(named, "down\n");
        return;
    }

    history_printf(history, "%s had no connection to %s", lost->from, lost->node);
}

/* Describes why a message was lost or held. Adds the cause to `named` if it is a fault or a crash. */
static void print_stop_cause(const struct job_history *history, const struct event *stop,
                             struct buffer *named)
{
    if (stop->kind == EVENT_NODE) {
        history_report(history, stop, "%s was frozen", stop->node);
    } else if (strcmp(stop->by, "unknown") == 0) {
        history_printf(history, "%s did not know %s", stop->node, stop->from);
        history_set_advice(history, "forgotten-node");
    } else if (is_one_of(stop->by, "down closed")) {
        print_missing_connection(history, stop, named);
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

/* Describes a message that did not arrive, followed by the causes in parentheses. */
static void print_missing_message(const struct job_history *history, const struct event *sent,
                                  const struct event *end, struct buffer *named)
{
    const struct event *stop = find_message_blocker(history, sent, end);

    history_report(history, sent, "%s from %s to %s was ", sent->word, sent->from, sent->node);
    if (stop == sent) {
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
    return strstr(buffer_bytes(named).data, describe_event_cause(history, stop)) != NULL;
}

bool history_print_missing_messages(const struct job_history *history, const char *prefix,
                                    struct event_filter filter, const struct event *begin,
                                    const struct event *end)
{
    const struct event *last_missing = history_find_missing_message(history, filter, begin, end);
    const struct event *last_printed = NULL;
    struct buffer named = {0};

    if (last_missing == NULL)
        return false;
    history_printf(history, "%s", prefix);

    /* Describe one message for each distinct cause. */
    for (const struct event *sent = begin; sent < end; sent++) {
        const struct event *stop;

        if (!event_matches(sent, &filter))
            continue;
        stop = find_disruption(history, sent, end);
        if (stop == NULL)
            continue;
        last_missing = sent;

        if (is_cause_repeated(history, stop, last_printed, &named))
            continue;
        if (!is_sole_cause(history, sent, stop, filter, begin, end))
            continue;

        if (last_printed != NULL)
            history_printf(history, ", and ");
        print_missing_message(history, sent, end, &named);
        last_printed = stop;
    }

    /* No single cause was decisive, or the messages were merely in flight. */
    if (last_printed == NULL)
        print_missing_message(history, last_missing, end, &named);

    buffer_fini(&named);
    return true;
}

bool history_has_disrupted_message(const struct job_history *history, struct event_filter filter,
                                   const struct event *begin, const struct event *end)
{
    const struct event *missing = history_find_missing_message(history, filter, begin, end);

    return missing != NULL && find_disruption(history, missing, end) != NULL;
}

/* ---- Requests ---- */

const struct event *history_find_result(const struct job_history *history, const struct event *request,
                                        enum event_kind kind)
{
    const struct event *next =
        event_find_first(request + 1, history->end, FILTER(EVENT_REQUEST, .from = request->from));

    return event_find_first(request, next != NULL ? next : history->end, FILTER(kind, .from = request->from));
}

const struct event *history_find_unread_event(const struct job_history *history, const struct event *request)
{
    const struct event *last =
        event_find_last(history->events, request, FILTER(EVENT_REQUEST, .from = request->from));

    return event_find_last(last != NULL ? last : history->events, request,
                           FILTER(EVENT_UNREAD, request->word, .from = request->from));
}

bool history_request_was_executed(const struct job_history *history, const struct event *request)
{
    const struct event *fault;
    const struct event *reply;

    if (request->kind == EVENT_UNREAD)
        return false;

    /* The listed actions leave the request alone. Any other replaces it, unless it has the prefix. */
    fault = history_find_result(history, request, EVENT_HIT);
    if (fault != NULL && !is_one_of(fault->word, "truncate dribble delay late step"))
        return bytes_has_prefix(bytes_of(fault->word), "execute-then");

    /* An error reply means that the node rejected the request. */
    reply = history_find_result(history, request, EVENT_REPLY);
    return reply == NULL || reply->text[0] != '-';
}

/* Returns true if the client's last GETJOB before `event` never got a reply. */
static bool is_blocked_in_getjob(const struct job_history *history, const struct event *event)
{
    const struct event *read =
        event_find_last(history->events, event, FILTER(EVENT_REQUEST, "GETJOB", .from = event->from));
    const struct event *since = read != NULL ? read : history->events;
    const struct event *unread =
        event_find_last(since, event, FILTER(EVENT_UNREAD, "GETJOB", .from = event->from));
    const struct event *getjob = unread != NULL ? unread : read;

    return getjob != NULL && history_find_result(history, getjob, EVENT_REPLY) == NULL;
}

bool history_event_is_ack(const struct job_history *history, const struct event *event)
{
    if (event->kind == EVENT_REQUEST)
        return is_one_of(event->word, ACKS);
    if (event->kind == EVENT_UNREAD)
        return is_one_of(event->word, ACKS) && !is_blocked_in_getjob(history, event);
    return false;
}

/* Returns the EVENT_HIT of the request that caused the state change `job`, or NULL if it triggered no fault.
 */
static const struct event *find_reply_fault(const struct job_history *history, const struct event *job)
{
    const struct event *request =
        event_find_last(history->events, job, FILTER(EVENT_REQUEST, job->by, .from = job->from));

    return request != NULL ? history_find_result(history, request, EVENT_HIT) : NULL;
}

static bool is_delaying_fault(const struct event *fault)
{
    return fault != NULL && is_one_of(fault->word, "delay late dribble");
}

/* Moves `end` past the events at the time of `job`, because a reply is logged last among them. */
static const struct event *extend_to_reply(const struct job_history *history, const struct event *job,
                                           const struct event *end)
{
    while (end < history->end && end->at_us == job->at_us)
        end++;
    return end;
}

bool history_is_reply_lost(const struct job_history *history, const struct event *job,
                           const struct event *end)
{
    const struct event *fault = find_reply_fault(history, job);

    end = extend_to_reply(history, job, end);

    /* A delayed reply reaches the client only when the fault releases it. */
    if (is_delaying_fault(fault))
        return event_find_first(job, end, FILTER(EVENT_CONTINUED, .from = job->from)) == NULL;

    /* Every other fault destroys the reply, except one that merely runs a step. */
    if (fault != NULL && !is_one_of(fault->word, "step"))
        return true;

    return event_find_first(job, end, FILTER(EVENT_REPLY, .from = job->from)) == NULL;
}

bool history_print_lost_reply(const struct job_history *history, const struct event *job,
                              const struct event *end)
{
    const struct event *fault = find_reply_fault(history, job);
    const struct event *outage = history_find_outage(history, job->node, extend_to_reply(history, job, end));

    if (!history_is_reply_lost(history, job, end))
        return false;

    if (is_one_of(job->by, "ADDJOB"))
        history_report(history, job, "%s's reply with %s", job->node, job->job);
    else
        history_report(history, job, "%s's reply to GETJOB", job->node);

    if (is_delaying_fault(fault)) {
        history_set_advice(history, "reply-late");
        history_printf(history, " did not reach %s in time", job->from);
    } else {
        history_set_advice(history, "reply-lost");
        history_printf(history, " did not reach %s", job->from);
    }

    if (fault != NULL)
        history_printf(history, " (%s)", history_cite_cause(history, fault));
    else if (outage != NULL)
        history_report(history, outage, " (%s %s)", job->node, history_describe_outage(outage));
    else
        history_printf(history, " (the connection was closed)");
    return true;
}

void history_print_request(const struct job_history *history, const struct event *request)
{
    history_cite(history, request);
    for (size_t i = 0; i < request->argc; i++)
        history_printf(history, "%.*s ", BYTES_ARG(request->argv[i]));
    history_printf(history, "by %s", request->from);
}

/* Explains an EVENT_UNREAD: why the node did not read a request when it was sent. */
static void print_why_request_was_not_read(const struct job_history *history, const struct event *unread)
{
    const struct event *outage = history_find_outage(history, unread->node, unread);

    history_cite(history, unread);
    if (unread->is_refused) {
        history_report(history, outage, "%s %s", unread->node,
                       outage != NULL ? "was down" : "refused the connection");
        return;
    }
    history_report(history, outage, "%s was frozen and did not read the request in time", unread->node);
}

void history_print_unexecuted_request(const struct job_history *history, const struct event *request)
{
    const struct event *fault = history_find_result(history, request, EVENT_HIT),
                       *reply = history_find_result(history, request, EVENT_REPLY);
    const struct event *sent = history_find_unread_event(history, request);

    history_cite(history, request);
    if (request->kind == EVENT_UNREAD) {
        print_why_request_was_not_read(history, request);
    } else if (fault != NULL && sent != NULL && sent < find_fault_start(history, fault)) {
        print_why_request_was_not_read(history, sent);
        history_printf(history, ", and then did not execute it (%s)", history_cite_cause(history, fault));
    } else if (fault != NULL)
        history_printf(history, "%s did not execute the request (%s)", request->node,
                       history_cite_cause(history, fault));
    else
        history_report(history, reply, "%s rejected the request (%s)", request->node, reply->text);
}

bool history_print_missed_notification(const struct job_history *history, const char *prefix,
                                       struct event_filter filter, const struct event *request,
                                       const struct event *end)
{
    const struct event *unread = history_find_unread_event(history, request);
    /* A WILLQUEUE that arrived while the request was unread was a missed chance to notify its sender. */
    const struct event_filter query = FILTER(EVENT_ARRIVED, "WILLQUEUE", .from = filter.node);

    if (unread != NULL && history_find_missing_message(history, filter, request, end) != NULL &&
        (event_find_first(unread, request, query) != NULL ||
         !history_would_disrupt_message(history, filter, request, unread, end))) {
        history_printf(history, "%s", prefix);
        history_print_unexecuted_request(history, unread);
        prefix = ", and ";
    }
    return history_print_missing_messages(history, prefix, filter, request, end);
}

/* Returns the first arrival of a message that matches `sent` in [begin, end), or `end` if none arrived. */
static const struct event *find_first_arrival(struct event_filter sent, const struct event *begin,
                                              const struct event *end)
{
    struct event_filter arrived = sent;
    const struct event *arrival;

    arrived.kind = EVENT_ARRIVED;
    arrival = event_find_first(begin, end, arrived);
    return arrival != NULL ? arrival : end;
}

/* A set of messages that a fault stopped before any of them got through. */
struct stalled_messages {
    struct event_filter filter;
    const struct event *until; /* the first arrival, or the end of the search */
};

/* Finds the NEEDJOBS or YOURJOBS messages that held up a GETJOB. Returns false if there are none. */
static bool find_stalled_transfer(const struct job_history *history, const struct event *request,
                                  const char *node, const struct event *end, struct stalled_messages *stalled)
{
    const struct event_filter stages[] = {
        FILTER(EVENT_SENT, "NEEDJOBS", .from = request->node, .node = node),
        FILTER(EVENT_SENT, "YOURJOBS", .from = node, .node = request->node),
    };

    for (size_t i = 0; i < ARRAY_LEN(stages); i++) {
        stalled->filter = stages[i];
        stalled->until = find_first_arrival(stages[i], request, end);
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

bool history_print_getjob_fault(const struct job_history *history, const struct event *request,
                                const char *node, const struct event *end)
{
    struct stalled_messages stalled;

    if (!history_request_was_executed(history, request)) {
        history_print_unexecuted_request(history, request);
        return true;
    }

    if (!find_stalled_transfer(history, request, node, end, &stalled))
        return false;
    history_print_missing_messages(history, "", stalled.filter, request, stalled.until);
    return true;
}

void history_print_failed_getjob(const struct job_history *history, const struct event *request,
                                 const char *node, const struct event *end)
{
    history_report(history, request, "%s sent GETJOB, but ", request->from);
    history_print_getjob_fault(history, request, node, end);
}

/* ---- The job ---- */

const struct event *history_find_creation_event(const struct job_history *history)
{
    for (const struct event *replica = history->events;
         (replica = event_find_first(replica, history->end, FILTER(EVENT_JOB))) != NULL; replica++)
        if (replica->queue.data != NULL)
            return replica;
    return NULL;
}

const struct event *history_find_replica_loss(const struct job_history *history, const char *node,
                                              const struct event *end)
{
    const struct event *down =
        event_find_last(history->events, end, FILTER(EVENT_NODE, "down", .node = node));
    const struct event *replica =
        down != NULL ? event_find_last(history->events, down, FILTER(EVENT_JOB, .node = node)) : NULL;

    return replica != NULL && strcmp(replica->word, "gone") != 0 ? down : NULL;
}

int64_t history_get_retry_seconds(const struct job_history *history)
{
    const struct event *replica = history_find_creation_event(history);

    return replica != NULL ? replica->retry_s : 0;
}

bool history_is_at_most_once(const struct job_history *history)
{
    struct job_id id;

    return job_id_parse(history->id, &id) && !job_id_is_at_least_once(&id);
}

void history_print_retry(const struct job_history *history)
{
    if (history_get_retry_seconds(history) > 0)
        history_printf(history, "RETRY %" PRId64 " s", history_get_retry_seconds(history));
    else
        history_printf(history, "the retry period");
}
