/* SPDX-License-Identifier: MIT */
/* States plain facts about a job that no rule explains. */
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/why/client_state.h"
#include "mockd/harness/why/history_requests.h"
#include "mockd/harness/why/rules.h"
#include "mockd/model/sim/bus.h"

/* These limits keep the diagnosis within one line of the event log. A long timeline is reduced to its head,
 * which shows how the job was added, and its tail, which shows what led to the outcome. They must stay
 * below the limits in shared_events.c. */
enum { FAULTS_MAX = 4, HEAD_ENTRIES = 3, TAIL_ENTRIES = 12 };

/* ---- A lost reply ---- */

/* If no client has received the job, the loss of its last reply is a cause, whatever other faults have added.
 * Returns false without writing anything if there is no such reply, or its loss is itself unexplained. */
static bool print_lost_reply(const struct job_history *history, const struct log_event *end)
{
    const struct log_event *delivery = history_find_last_delivery(history, end);

    if (delivery == NULL || history->record->has_reached_client ||
        !history_is_reply_lost(history, delivery, end))
        return false;

    *history->has_given_up = false;
    history_print_lost_reply(history, delivery, end);
    if (*history->has_given_up) {
        history_clear(history);
        return false;
    }

    history_printf(history, ", and no other delivery followed");
    return true;
}

/* ---- A missing acknowledgment ---- */

/* Returns the enqueue by a retry timer that followed the job's only or first delivery, or NULL if there is
 * none before `end`. If the job was redelivered, only the enqueue that led to the redelivery counts. */
static const struct log_event *find_requeue(const struct job_history *history,
                                            const struct log_event *delivery, const struct log_event *end)
{
    const struct log_event *redelivery = log_find_first(delivery + 1, end, ANY_DELIVERY);
    const struct log_event *enqueue;

    if (redelivery == NULL)
        return log_find_first(delivery, end, FILTER(EVENT_JOB, "queued", .by = "RETRY"));

    /* The timeline of a job that was lost after a redelivery continues, and "the delivery" is ambiguous. */
    if (redelivery + 1 != end)
        return NULL;

    enqueue = history_find_original_enqueue(history, redelivery);
    if (enqueue == NULL || enqueue < delivery)
        return NULL;
    return is_one_of(enqueue->by, "RETRY") ? enqueue : NULL;
}

/* Returns true if a client did anything about the job before `end`, other than acknowledge it too late. */
static bool has_worker_responded(const struct job_history *history, const struct log_event *requeue,
                                 const struct log_event *end)
{
    for (const struct log_event *event = history->events; event < end; event++) {
        if (event->kind != EVENT_REQUEST && event->kind != EVENT_UNREAD)
            continue;
        if (is_one_of(event->word, "WORKING NACK"))
            return true;
        if (is_one_of(event->word, ACKS) && (event < requeue || !request_was_executed(event)))
            return true;
    }
    return false;
}

/* A timeline shows only what happened, so it is easy to overlook that a worker did nothing. Says so, unless
 * that could point to a worker that is not at fault. */
static void print_missing_ack(const struct job_history *history, const struct log_event *end)
{
    const struct log_event *delivery = log_find_first(history->events, end, ANY_DELIVERY);
    const struct log_event *requeue;

    /* An acknowledgment may be missing from a truncated log, or have gone to a node in another process. */
    if (!history->has_start || history->log->cluster->bus->remote_count > 0)
        return;
    if (delivery == NULL)
        return;

    requeue = find_requeue(history, delivery, end);
    if (requeue == NULL)
        return;
    if (history_is_reply_lost(history, delivery, requeue) || has_worker_responded(history, requeue, end))
        return;

    /* The acknowledgment may be waiting behind a request that is blocked. */
    if (why_has_unread_requests(history->log->cluster, delivery->from))
        return;

    history_printf(history, "; no node received an acknowledgment between the delivery and the requeue");
}

/* ---- Active faults ---- */

/* Returns true if `fault` starts a connection fault that hit none of the requests in the job's history. */
static bool has_missed_job(const struct job_history *history, const struct log_event *fault)
{
    if (!log_event_is_connection_fault(fault))
        return false;

    for (const struct log_event *event = fault; event < history->end; event++) {
        if (event->kind == EVENT_HIT && strcmp(event->by, fault->from) == 0)
            return false;
    }
    return true;
}

static void print_active_faults(const struct job_history *history, const struct log_event *begin,
                                const struct log_event *end)
{
    int count = 0;

    for (const struct log_event *event = history->events; event < end; event++) {
        if (!history_is_active_fault(history, event, begin) || has_missed_job(history, event))
            continue;
        if (history_is_cited(history, event)) /* it lost the reply */
            continue;

        if (count++ == FAULTS_MAX) {
            history_printf(history, ", ...");
            break;
        }
        history_report(history, event, "%s%s", count == 1 ? "; active faults: " : ", ", event->text);
    }
}

/* ---- The timeline ---- */

static void describe_delivery(const struct job_history *history, const struct log_event *delivery,
                              struct buffer *out)
{
    if (history_is_reply_lost(history, delivery, history->end))
        buffer_printf(out, "fetched for %s but not received", delivery->from);
    else
        buffer_printf(out, "delivered to %s", delivery->from);
}

static void describe_stopped_message(const struct job_history *history, const struct log_event *stop,
                                     struct buffer *out)
{
    const struct log_event *sent =
        log_find_last(history->events, stop, FILTER(EVENT_SENT, .message = stop->message));

    if (sent != NULL)
        buffer_printf(out, "%s ", sent->word);
    buffer_printf(out, "%s->%s %s", stop->from, stop->node, stop->word);
}

/* Returns true if the node has held the job, or has read a GETJOB for its queue. */
static bool is_node_involved(const struct job_history *history, const char *node)
{
    if (history_find(history, FILTER(EVENT_JOB, .node = node)) != NULL)
        return true;
    return history_find(history, FILTER(EVENT_REQUEST, "GETJOB", .node = node)) != NULL;
}

/* Lists the pauses that were already in effect when the timeline begins, at the event `begin`. */
static void print_earlier_pauses(const struct job_history *history, const struct log_event *begin)
{
    const char *separator = "; already paused: ";

    for (const struct log_event *pause = history->events; pause < begin; pause++) {
        if (pause->kind != EVENT_PAUSE || !is_node_involved(history, pause->node))
            continue;
        if (history_find_pause(history, "in out all", pause->node, begin, begin) != pause)
            continue;

        history_report(history, pause, "%sPAUSE %s on %s", separator, pause->word, pause->node);
        separator = ", ";
    }
}

/* Writes a timeline entry for `event` to `out`, or nothing if the event is routine. */
static void describe_event(const struct job_history *history, const struct log_event *event,
                           struct buffer *out)
{
    switch (event->kind) {
    case EVENT_JOB:
        if (is_one_of(event->by, "GETJOB"))
            describe_delivery(history, event, out);
        else if (!is_one_of(event->word, "active wait-repl") || is_one_of(event->by, "DEQUEUE appendonly"))
            buffer_printf(out, "%s on %s by %s", event->word, event->node, event->by);
        break;
    case EVENT_NODE:
        buffer_printf(out, "%s %s", event->node, event->word);
        if (event->word[strlen(event->word) - 1] == ':') /* introduces the reason for a failure */
            buffer_printf(out, " %s", event->text);
        if (is_one_of(event->word, "down") &&
            history_find_pause(history, "in out all", event->node, event, event) != NULL)
            buffer_add_text(out, " (which ends its PAUSE)");
        break;
    case EVENT_PAUSE:
        /* A broadcast pauses every node, and listing them all would crowd out the relevant ones. */
        if (is_node_involved(history, event->node))
            buffer_printf(out, "PAUSE %s on %s", event->word, event->node);
        break;
    case EVENT_REQUEST:
        if (!is_one_of(event->word, "ADDJOB"))
            buffer_printf(out, "%s from %s", event->word, event->from);
        break;
    case EVENT_UNREAD:
        buffer_printf(out, "%s from %s not read", event->word, event->from);
        break;
    case EVENT_HIT:
        buffer_printf(out, "%s hit by %s", event->from, event->word);
        break;
    case EVENT_SENT:
        /* Show ENQUEUE, which a node sends to hand off a job that it cannot store. */
        if (is_one_of(event->word, "ENQUEUE"))
            buffer_printf(out, "ENQUEUE %s->%s sent", event->from, event->node);
        break;
    case EVENT_LOST:
    case EVENT_HELD:
        describe_stopped_message(history, event, out);
        break;
    default:
        break;
    }
}

/* Replaces the contents of `entry` with the event's timeline entry. Returns false if the event has no entry
 * or repeats an entry in `seen`, which collects the entries for lost and held messages, one per line. */
static bool format_entry(const struct job_history *history, const struct log_event *event,
                         struct buffer *seen, struct buffer *entry)
{
    entry->size = 0;
    describe_event(history, event, entry);
    if (event->kind != EVENT_LOST && event->kind != EVENT_HELD)
        return entry->size > 0;

    if (bytes_list_contains(buffer_bytes(seen), '\n', entry->data))
        return false;
    buffer_printf(seen, "%s\n", entry->data);
    return true;
}

/* Returns the start of the last TAIL_ENTRIES entries in [begin, end), or `begin` if there are fewer. */
static const struct log_event *find_tail(const struct job_history *history, const struct log_event *begin,
                                         const struct log_event *end)
{
    const struct log_event *tail = end;
    [[gnu::cleanup(buffer_fini)]] struct buffer seen = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer entry = {0};
    int count = 0;

    while (tail > begin && count < TAIL_ENTRIES) {
        tail--;
        if (format_entry(history, tail, &seen, &entry))
            count++;
    }

    return tail;
}

/* Returns the time of the job's first logged event. A node that hands a job off does not store it, so the
 * message that carries the job can precede `begin`, its first state change. */
static int64_t get_start_us(const struct job_history *history, const struct log_event *begin)
{
    const struct log_event *handoff = log_find_first(history->events, begin, FILTER(EVENT_SENT, "REPLJOB"));

    return handoff != NULL ? handoff->at_us : begin->at_us;
}

/* Lists the events in [begin, end). */
static void print_timeline(const struct job_history *history, const struct log_event *begin,
                           const struct log_event *end)
{
    const char *label = "; timeline since the job's first logged event: ";
    int64_t start_us = get_start_us(history, begin);
    const struct log_event *tail = find_tail(history, begin, end);
    const struct log_event *event = begin;
    [[gnu::cleanup(buffer_fini)]] struct buffer seen = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer entry = {0};
    int count = 0;

    while (event < end) {
        if (!format_entry(history, event, &seen, &entry)) {
            event++;
        } else if (count == HEAD_ENTRIES && event < tail) {
            history_printf(history, ", ...");
            seen.size = 0; /* let the tail repeat messages that the head already listed */
            event = tail;
        } else {
            history_report(history, event, "%s%.*f s %s", count == 0 ? label : ", ",
                           SECONDS(event->at_us - start_us), entry.data);
            count++;
            event++;
        }
    }
}

/* ---- Entry points ---- */

void explain_without_cause(const struct job_history *history, enum diagnosis_kind outcome,
                           const struct log_event *end)
{
    const struct log_event *begin = history_find(history, FILTER(EVENT_JOB));

    /* If no node ever stored the job, start the timeline at the ADDJOB request. */
    if (begin == NULL) {
        begin = history_find(history, FILTER(EVENT_REQUEST, "ADDJOB"));
        history_cite(history, begin);
    }

    if (outcome == DIAGNOSIS_DUPLICATE || !print_lost_reply(history, end))
        history_printf(history, "no single cause was identified");
    history_set_advice(history, "no-single-cause");
    if (begin == NULL)
        return;
    print_missing_ack(history, end);
    print_active_faults(history, begin, end);
    print_earlier_pauses(history, begin);
    print_timeline(history, begin, end);
}

void explain_last_recipient(const struct job_history *history)
{
    const struct log_event *delivery = history_find_last_delivery(history, history->end);

    history_set_advice(history, "last-recipient");
    history_report(history, delivery, "%s received the job last", delivery->from);
}
