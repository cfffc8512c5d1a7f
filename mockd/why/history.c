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

static const char *describe_event_cause(const struct job_history *history, const struct event *event)
{
    const struct event *fault;

    if (strncmp(event->by, "fault ", 6) != 0)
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
    return strcmp(outage->word, "frozen") == 0 ? "was frozen" : outage->is_crash ? "crashed" : "shut down";
}

int64_t history_clock_shift_us(const char *node, const struct event *begin, const struct event *end)
{
    int64_t jump_us = 0;

    for (; begin < end; begin++)
        jump_us += strcmp(begin->node, node) == 0 ? begin->skew_us : 0;
    return jump_us;
}

/* ---- Messages ---- */

/* Returns the next event after `from` in which the same message was lost or held, or NULL. While a fault is
 * holding the message, all causes except other faults are ignored, including a closed connection. */
static const struct event *find_next_drop_or_hold(const struct event *from, const struct event *before)
{
    bool is_released = from->kind == EVENT_SENT;

    for (const struct event *event = from + 1; event < before; event++) {
        if (event->kind < EVENT_SENT || event->message != from->message)
            continue;
        if ((event->kind == EVENT_LOST || event->kind == EVENT_HELD) &&
            (is_released || (strncmp(event->by, "fault ", 6) == 0 && strcmp(event->by, from->by) != 0)))
            return event;
        is_released |= event->kind == EVENT_RELEASED;
    }
    return NULL;
}

/* Returns when a message sent at `sent` would have been read if `stop` had been the only fault. Returns 0 if
 * the fault would not have affected the message, or INT64_MAX if it would never have been read. */
static int64_t estimate_arrival_us(const struct job_history *history, const struct event *stop,
                                   const struct event *sent)
{
    const struct event *begin = stop->kind == EVENT_NODE ? stop : find_fault_start(history, stop), *end;
    const char *delay =
        strcmp(stop->word, "late") == 0 ? strstr(describe_event_cause(history, stop), "delay=") : NULL;
    int64_t end_us, delay_us;

    if (begin == NULL)
        return event_find_first(sent, stop, FILTER(EVENT_NODE, "down", .node = stop->node)) == NULL
                   ? INT64_MAX
                   : 0;
    end = event_find_first(begin, history->end,
                           begin == stop ? FILTER(EVENT_NODE, "thawed down", .node = stop->node)
                                         : FILTER(EVENT_FAULT, "ends", .from = begin->from));
    end_us = end != NULL ? end->at_us + MESSAGE_US : INT64_MAX;
    if (begin > sent || (end != NULL && end <= sent))
        return 0;
    if (delay != NULL && duration_parse((struct bytes){delay + 6, strcspn(delay + 6, " ")}, &delay_us) &&
        sent->at_us + delay_us < end_us)
        return sent->at_us + delay_us;
    return stop->kind == EVENT_LOST ? INT64_MAX : end_us;
}

/* Returns the event that stopped a message: EVENT_LOST, EVENT_HELD, or the EVENT_NODE that froze the
 * receiver. If there are several, returns the first that would have stopped it on its own. Returns `sent` if
 * the message was merely in flight, or NULL if it had arrived. */
static const struct event *find_message_blocker(const struct job_history *history, const struct event *sent,
                                                const struct event *before)
{
    const struct event *first = find_next_drop_or_hold(sent, before),
                       *outage = history_find_outage(history, sent->node, sent);
    const struct event *next =
        event_find_first(before, history->end, FILTER(EVENT_JOB, "active", .by = "GETJOB"));
    /* If the event `before` is an enqueue, a freeze matters only if a client was already blocked in GETJOB.
     * Otherwise, the thawed node reads the message before it serves the next GETJOB. */
    bool is_frozen = outage != NULL && strcmp(outage->word, "frozen") == 0 &&
                     estimate_arrival_us(history, outage, sent) >= before->at_us &&
                     (strcmp(before->word, "queued") != 0 ||
                      (next != NULL && next->at_us - before->at_us < 20 * MESSAGE_US));

    if (event_find_first(sent, before, FILTER(EVENT_ARRIVED, .message = sent->message)) != NULL)
        return NULL;
    /* Blame the freeze if it started before the other fault. */
    if (first != NULL && is_frozen &&
        (find_fault_start(history, first) == NULL || outage < find_fault_start(history, first)))
        return outage;
    for (const struct event *stop = first; stop != NULL; stop = find_next_drop_or_hold(stop, before))
        if (estimate_arrival_us(history, stop, sent) >= before->at_us)
            return stop;
    if (outage == NULL) /* an outage may have started and ended while the message was in flight */
        outage = event_find_first(sent, before, FILTER(EVENT_NODE, "down frozen", .node = sent->node));
    return is_frozen || (first == NULL && outage != NULL) ? outage : first != NULL ? first : sent;
}

const struct event *history_find_missing_message(const struct job_history *history,
                                                 struct event_filter filter, const struct event *begin,
                                                 const struct event *end)
{
    const struct event *found = NULL;

    for (const struct event *sent = begin; (sent = event_find_first(sent, end, filter)) != NULL; sent++) {
        const struct event *outcome = find_message_blocker(history, sent, end);

        if (outcome != NULL && outcome != sent)
            return sent;
        if (outcome != NULL && found == NULL)
            found = sent;
    }
    return found;
}

bool history_would_disrupt_message(const struct job_history *history, struct event_filter filter,
                                   const struct event *begin, const struct event *then,
                                   const struct event *end)
{
    const struct event *sent = history_find_missing_message(history, filter, begin, end);
    const struct event *outcome = sent != NULL ? find_message_blocker(history, sent, end) : NULL, *fault_end;

    while (outcome != NULL) {
        fault_end = event_find_first(outcome, history->end, FILTER(EVENT_FAULT, "ends", .from = outcome->by));
        /* A fault that expired after stopping this message would not have stopped the next one. */
        if (outcome != sent && estimate_arrival_us(history, outcome, then) >= end->at_us &&
            (fault_end == NULL || fault_end->at_us > outcome->at_us))
            break;
        outcome = find_next_drop_or_hold(outcome, history->end);
    }
    return outcome != NULL;
}

/* Returns true if `outcome` was the only fault that would have kept this message from arriving. */
static bool is_sole_cause(const struct job_history *history, const struct event *sent,
                          const struct event *outcome, struct event_filter filter, const struct event *begin,
                          const struct event *end)
{
    for (const struct event *other = begin; (other = event_find_first(other, end, filter)) != NULL; other++) {
        const struct event *stopped = find_message_blocker(history, other, end);

        if (stopped != NULL && stopped != other && strcmp(stopped->by, outcome->by) != 0 &&
            (stopped->kind == EVENT_NODE || strcmp(other->from, sent->from) == 0) &&
            estimate_arrival_us(history, stopped, sent) >= end->at_us)
            return false;
    }
    return true;
}

/* Describes why a message was lost or held. Adds the cause to `named` if it is a fault or a crash. */
static void print_stop_cause(const struct job_history *history, const struct event *lost,
                             struct buffer *named)
{
    const struct event *outage = history_find_outage(history, lost->node, lost);

    if (lost->kind == EVENT_NODE) {
        history_report(history, lost, "%s was frozen", lost->node);
    } else if (strcmp(lost->by, "unknown") == 0) {
        history_printf(history, "%s did not know %s", lost->node, lost->from);
        history_set_advice(history, "forgotten-node");
    } else if (is_one_of(lost->by, "down closed") && outage != NULL) {
        history_report(history, outage, "%s was %s", lost->node, outage->word);
        buffer_printf(named, "%s\n", outage->word);
    } else if (strcmp(lost->by, "closed") == 0 &&
               event_find_last(history->events, lost, FILTER(EVENT_NODE, "up", .node = lost->node)) != NULL) {
        history_report(history,
                       event_find_last(history->events, lost, FILTER(EVENT_NODE, "down", .node = lost->node)),
                       "%s was down earlier", lost->node);
        buffer_add_text(named, "down\n");
    } else if (is_one_of(lost->by, "down closed")) {
        history_printf(history, "%s had no connection to %s", lost->from, lost->node);
    } else {
        history_printf(history, "%s", history_cite_cause(history, lost));
        buffer_printf(named, "%s\n", describe_event_cause(history, lost));
    }
}

/* Describes a message that did not arrive, followed by the causes in parentheses. */
static void print_missing_message(const struct job_history *history, const struct event *sent,
                                  const struct event *end, struct buffer *named)
{
    const struct event *outcome = find_message_blocker(history, sent, end);

    history_report(history, sent, "%s from %s to %s was ", sent->word, sent->from, sent->node);
    history_cite(history, outcome);
    if (outcome == sent) {
        history_printf(history, "still in flight");
        return;
    }
    history_printf(history, "%s (",
                   outcome->kind == EVENT_NODE          ? "not read"
                   : outcome->kind == EVENT_LOST        ? "lost"
                   : strcmp(outcome->word, "held") == 0 ? "blocked"
                                                        : "delayed");
    print_stop_cause(history, outcome, named);
    while (estimate_arrival_us(history, outcome, sent) < end->at_us &&
           (outcome = find_next_drop_or_hold(outcome, end)) != NULL) {
        history_printf(history, ", then ");
        print_stop_cause(history, outcome, named);
    }
    history_printf(history, ")");
}

bool history_print_missing_messages(const struct job_history *history, const char *prefix,
                                    struct event_filter filter, const struct event *begin,
                                    const struct event *end)
{
    const struct event *last = history_find_missing_message(history, filter, begin, end), *printed = NULL;
    struct buffer named = {0};

    if (last == NULL)
        return false;
    history_printf(history, "%s", prefix);
    for (const struct event *sent = begin; (sent = event_find_first(sent, end, filter)) != NULL; sent++) {
        const struct event *outcome = find_message_blocker(history, sent, end);

        if (outcome == NULL || outcome == sent)
            continue;
        last = sent;
        if ((printed != NULL &&
             (strcmp(printed->by, outcome->by) == 0 ||
              (outcome->kind != EVENT_NODE &&
               strstr(buffer_bytes(&named).data, describe_event_cause(history, outcome)) != NULL))) ||
            !is_sole_cause(history, sent, outcome, filter, begin, end))
            continue;
        history_printf(history, printed != NULL ? ", and " : "");
        print_missing_message(history, sent, end, &named);
        printed = outcome;
    }
    if (printed == NULL)
        print_missing_message(history, last, end, &named);
    buffer_fini(&named);
    return true;
}

bool history_has_disrupted_message(const struct job_history *history, struct event_filter filter,
                                   const struct event *begin, const struct event *end)
{
    const struct event *missing = history_find_missing_message(history, filter, begin, end);

    return missing != NULL && find_message_blocker(history, missing, end) != missing;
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
    const struct event *fault = history_find_result(history, request, EVENT_HIT),
                       *reply = history_find_result(history, request, EVENT_REPLY);

    if (request->kind == EVENT_UNREAD)
        return false;
    if (fault != NULL && !is_one_of(fault->word, "truncate dribble delay late step"))
        return strncmp(fault->word, "execute-then", 12) == 0;
    return reply == NULL || reply->text[0] != '-';
}

bool history_event_is_ack(const struct job_history *history, const struct event *event)
{
    const struct event *query;

    if (event->kind != EVENT_UNREAD || !is_one_of(event->word, ACKS))
        return event->kind == EVENT_REQUEST && is_one_of(event->word, ACKS);
    for (query = event; query-- > history->events;)
        if ((query->kind == EVENT_REQUEST || query->kind == EVENT_UNREAD) &&
            is_one_of(query->word, "GETJOB") && strcmp(query->from, event->from) == 0)
            return history_find_result(history, query, EVENT_REPLY) != NULL;
    return true;
}

bool history_print_lost_reply(const struct job_history *history, const struct event *job,
                              const struct event *end)
{
    const struct event *request =
        event_find_last(history->events, job, FILTER(EVENT_REQUEST, job->by, .from = job->from));
    const struct event *fault = request != NULL ? history_find_result(history, request, EVENT_HIT) : NULL;
    bool is_late = fault != NULL && is_one_of(fault->word, "delay late dribble");
    bool is_add = is_one_of(job->by, "ADDJOB");
    const struct event *reply, *outage;

    while (end < history->end &&
           end->at_us == job->at_us) /* replies are logged last among events with the same timestamp */
        end++;
    reply = event_find_first(job, end, FILTER(is_late ? EVENT_CONTINUED : EVENT_REPLY, .from = job->from));
    if (reply != NULL && (fault == NULL || is_late || is_one_of(fault->word, "step")))
        return false;
    history_report(history, job, "%s's reply %s %s did not reach %s%s (", job->node, is_add ? "with" : "to",
                   is_add ? job->job : "GETJOB", job->from, is_late ? " in time" : "");
    history_set_advice(history, is_late ? "reply-late" : "reply-lost");
    if (fault != NULL)
        history_printf(history, "%s)", history_cite_cause(history, fault));
    else if ((outage = history_find_outage(history, job->node, end)) != NULL)
        history_report(history, outage, "%s %s)", job->node, history_describe_outage(outage));
    else
        history_printf(history, "the connection was closed)");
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
    if (strcmp(unread->by, "refused with") == 0) {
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

/* Describes the matching messages that were stopped before any of them got through. */
static bool print_initial_failures(const struct job_history *history, struct event_filter sent,
                                   const struct event *request, const struct event *end)
{
    struct event_filter arrived = sent;

    arrived.kind = EVENT_ARRIVED;
    if (event_find_first(request, end, arrived) != NULL)
        end = event_find_first(request, end, arrived);
    return history_has_disrupted_message(history, sent, request, end) &&
           history_print_missing_messages(history, "", sent, request, end);
}

bool history_print_getjob_fault(const struct job_history *history, const struct event *request,
                                const char *node, const struct event *end)
{
    const struct event_filter needjobs = FILTER(EVENT_SENT, "NEEDJOBS", .from = request->node, .node = node);
    const struct event_filter yourjobs = FILTER(EVENT_SENT, "YOURJOBS", .from = node, .node = request->node);

    if (!history_request_was_executed(history, request)) {
        history_print_unexecuted_request(history, request);
        return true;
    }
    return print_initial_failures(history, needjobs, request, end) ||
           print_initial_failures(history, yourjobs, request, end);
}

bool history_print_failed_getjob(const struct job_history *history, const struct event *request,
                                 const char *node, const struct event *end)
{
    size_t size = history->out->size, citations = history->citations->size;

    history_report(history, request, "%s sent GETJOB, but ", request->from);
    if (history_print_getjob_fault(history, request, node, end))
        return true;
    history->out->size = size;
    history->out->data[size] = '\0';
    history->citations->size = citations;
    return false;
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
