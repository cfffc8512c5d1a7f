/* SPDX-License-Identifier: MIT */
#include "mockd/why/duplicate_ack.h"

#include "mockd/why/history_messages.h"
#include "mockd/why/history_requests.h"
#include "mockd/why/retry.h"

#include <assert.h>

/* Delay before a node first resends a SETACK that was not confirmed. */
#define SETACK_RESEND_US SECOND_US

void explain_unknown_holder(const struct job_history *history, const char *sender, const char *holder,
                            const struct event *end)
{
    const struct event *begin = history->events;
    const struct event_filter sender_has_job = FILTER(EVENT_JOB, .node = sender);
    const struct event *exported =
        event_find_first(begin, end, FILTER(EVENT_ARRIVED, "YOURJOBS", .node = holder));
    const struct event *imported =
        event_find_first(begin, end, FILTER(EVENT_ARRIVED, "YOURJOBS", .node = sender, .from = holder));
    const struct event *restart = event_find_last(begin, end, FILTER(EVENT_NODE, "up", .node = sender));

    history_printf(history, "%s did not notify %s, ", sender, holder);

    /* A transfer via YOURJOBS or a restart can leave a node with an incomplete list of replica holders. */
    if (exported != NULL) {
        history_set_advice(history, "job-exported");
        history_report(history, exported, "which had imported the job from %s via YOURJOBS", exported->from);
    } else if (imported != NULL) {
        history_set_advice(history, "job-imported");
        history_report(history, imported, "from which it had imported the job via YOURJOBS");
    } else if (restart != NULL && event_find_first(restart, end, sender_has_job) == NULL) {
        history_set_advice(history, "job-imported");
        history_report(history, restart, "because %s was down until then", sender);
    } else if (event_find_first(begin, end, sender_has_job) != NULL) {
        history_set_advice(history, "job-imported");
        history_printf(history, "because it was unaware of that replica");
    } else {
        history_set_advice(history, "job-unknown");
        history_printf(history, "because it had no record of the job");
    }
}

/* The node that executed `ack` had two more ways to reach `requeuer` after its first SETACK went missing:
 * resending it, and replying SETACK to the WILLQUEUE that precedes a requeue. Adds a clause that says why
 * neither had worked by `end`, if the log shows a new reason. */
static void print_missing_resend(const struct job_history *history, const struct event *ack,
                                 const char *requeuer, const struct event *end)
{
    const struct event_filter notification = FILTER(EVENT_SENT, "SETACK DELJOB", .node = requeuer);
    const struct event_filter query = FILTER(EVENT_SENT, "WILLQUEUE", .from = requeuer, .node = ack->node);
    const struct event *down = event_find_first(ack, end, FILTER(EVENT_NODE, "down", .node = ack->node));
    const struct event *last_sent;

    /* A fault that was still active has already been named, and explains both failures. */
    if (history_would_disrupt_message(history, notification, ack, end, end))
        return;

    /* The node could not reply to a WILLQUEUE that it never received. */
    if (history_find_missing_message(history, query, ack, end) != NULL) {
        history_print_missing_messages(history, ", and ", query, ack, end);
        return;
    }

    /* Blame an outage only if a resend would have been due by `end`. */
    if (down == NULL)
        return;
    last_sent = event_find_last(ack, down, notification);
    if (last_sent != NULL && end->at_us - last_sent->at_us > SETACK_RESEND_US + JITTER_US) {
        history_report(history, down, ", and %s %s before it could resend SETACK to %s", ack->node,
                       history_describe_outage(down), requeuer);
    }
}

/* A third node with a replica, `holder`, can stop a requeue in three steps: it is notified of `ack`, it
 * receives the WILLQUEUE query from `requeuer`, and it replies SETACK. Adds a clause for the step that had
 * failed by `end`. */
static void print_silent_holder(const struct job_history *history, const struct event *ack,
                                const char *holder, const char *requeuer, const struct event *end)
{
    const struct event_filter notification = FILTER(EVENT_SENT, "SETACK", .from = ack->node, .node = holder);
    const struct event_filter query = FILTER(EVENT_SENT, "WILLQUEUE", .from = requeuer, .node = holder);
    const struct event_filter reply = FILTER(EVENT_SENT, "SETACK", .from = holder, .node = requeuer);
    const struct event *down = history_find_replica_loss(history, holder, end);
    bool was_notification_stopped = history_has_disrupted_message(history, notification, ack, end);
    bool was_reply_stopped = history_has_disrupted_message(history, reply, ack, end);
    bool was_query_stopped_by_link = history_has_disrupted_message(history, query, ack, end) &&
                                     history_find_outage(history, holder, end) == NULL;

    if (!was_notification_stopped && down != NULL) {
        history_report(history, down, ", and replica holder %s %s", holder, history_describe_outage(down));
    } else if (!was_notification_stopped && !was_reply_stopped) {
        /* Nothing stopped the first or the last step, which leaves the query. */
        history_print_missing_messages(history, ", and ", query, ack, end);
    } else if (!was_query_stopped_by_link) {
        /* A missed notification matters only if the query could have reached the holder. */
        history_print_missing_messages(history, ", and ", notification, ack, end);
    }
}

/* When `requeuer` misses the SETACK for `ack`, the acknowledging node or any other replica holder can still
 * tell it later. Adds a clause for each of these nodes that says why it had not done so by `end`. */
static void print_failed_fallbacks(const struct job_history *history, const struct event *ack,
                                   const char *requeuer, const struct event *end)
{
    /* FASTACK deletes the replicas at once, so no node is left to repeat the notification. */
    if (!is_one_of(ack->word, "ACKJOB"))
        return;

    print_missing_resend(history, ack, requeuer, end);

    /* Visit each of the other holders once, at its first state change. */
    for (const struct event *first_state = history->events; first_state < end; first_state++) {
        const char *holder = first_state->node;
        const struct event *last_state;

        if (!history_is_first_on_node(history, first_state))
            continue;
        if (strcmp(holder, requeuer) == 0 || strcmp(holder, ack->node) == 0)
            continue;

        last_state = event_find_last(first_state, end, FILTER(EVENT_JOB, .node = holder));
        assert(last_state != NULL); /* the range includes first_state */

        if (strcmp(last_state->word, "gone") != 0)
            print_silent_holder(history, ack, holder, requeuer, end);
    }
}

/* Explains how a node that learned of the acknowledgment at `notified` still had the job at `end`. */
static void print_new_replica(const struct job_history *history, const struct event *notified,
                              const struct event *end)
{
    const char *node = notified->node;
    const struct event_filter acquired =
        FILTER(EVENT_JOB, "active queued", .by = "REPLJOB YOURJOBS appendonly", .node = node);
    const struct event *replica = event_find_last(notified, end, acquired);

    if (replica == NULL) {
        const struct event *enqueue =
            event_find_last(notified, end, FILTER(EVENT_JOB, "queued", .node = node));

        history_report(history, enqueue, "%s queued it afterward", node);
    } else if (strcmp(replica->by, "appendonly") == 0) {
        history_set_advice(history, "stale-aof");
        history_report(history, replica, "%s reloaded it from an outdated append-only file", node);
    } else {
        /* The notification overtook the message that carried the job. */
        const struct event *held =
            event_find_first(history->events, replica, FILTER(EVENT_HELD, .message = replica->message));

        history_report(history, replica, "%s reached %s only afterward", replica->by, node);
        if (held != NULL)
            history_printf(history, " (%s)", history_cite_cause(history, held));
    }
}

/* Explains why `node` was not notified of `ack` in time to keep it from giving out the job at `end`.
 * `requeue` is the node's first enqueue after `ack`, or NULL if the job was queued before. */
static void print_missing_notification(const struct job_history *history, const struct event *ack,
                                       const char *node, const struct event *requeue, const struct event *end)
{
    const struct event_filter notification = FILTER(EVENT_SENT, "SETACK DELJOB", .node = node);

    /* Messages sent after the requeue could not have prevented it. */
    const struct event *deadline = requeue != NULL ? requeue : end;

    /* If no notification went missing, none was sent to this node. */
    if (history_find_missing_message(history, notification, ack, deadline) == NULL) {
        explain_unknown_holder(history, ack->node, node, deadline);
        return;
    }
    history_print_missed_notification(history, "", notification, ack, deadline);

    if (requeue != NULL) {
        const struct event *arrival = event_find_first(
            requeue, history->end, FILTER(EVENT_ARRIVED, "SETACK DELJOB", .node = node, .from = ack->node));
        int64_t arrival_us = arrival != NULL ? arrival->at_us : history->log->now_us;

        /* A clock change shares the blame if the notification would otherwise have been in time. */
        if (arrival_us < retry_time_without_skew_us(history, requeue)) {
            history_printf(history, ", and ");
            history_print_skew(history, node, requeue);
        }

        /* A thawing node requeues the job before it reads any message, so no fallback could have helped. */
        if (retry_fired_on_thaw(history, requeue))
            return;
    }

    print_failed_fallbacks(history, ack, node, deadline);
}

/* The job was given out at `delivery` although `ack` had been executed. Finds the node that should have
 * prevented this, and explains either why it was not notified or why it had the job despite the
 * notification. */
static void print_missed_ack(const struct job_history *history, const struct event *ack,
                             const struct event *delivery)
{
    const struct origin origin = history_trace_delivery(history, delivery, ack);

    /* If the job had already left its origin, only the delivering node could have stopped it. */
    bool had_left_origin = origin.dequeue < ack;
    const char *node = had_left_origin ? delivery->node : origin.enqueue->node;
    const struct event *end = had_left_origin ? delivery : origin.dequeue;
    const struct event *requeue = NULL;
    const struct event *notified;

    /* A node with a replica logs a state change, but one without logs only the arrival of the message. */
    notified =
        event_find_first(ack, end, FILTER(EVENT_JOB, "acked gone", .by = "SETACK " ACKS, .node = node));
    if (notified == NULL)
        notified = event_find_first(ack, end, FILTER(EVENT_ARRIVED, "SETACK DELJOB", .node = node));
    if (notified != NULL) {
        print_new_replica(history, notified, end);
        return;
    }

    if (origin.enqueue > ack)
        requeue = event_find_first(ack, end, FILTER(EVENT_JOB, "queued", .node = node));
    print_missing_notification(history, ack, node, requeue, end);
}

void explain_unpropagated_ack(const struct job_history *history, const struct event *ack,
                              const struct event *delivery)
{
    if (is_one_of(ack->word, "DELJOB")) {
        history_set_advice(history, "client-request");
        history_report(history, ack, "%s deleted the job with DELJOB, which affects only %s", ack->from,
                       ack->node);
        return;
    }

    if (is_one_of(ack->word, "FASTACK")) {
        history_set_advice(history, "fastack-not-propagated");
        history_report(history, ack, "%s acknowledged the job with FASTACK, but ", ack->from);
    } else {
        history_set_advice(history, "ack-not-propagated");
        history_report(history, ack, "%s acknowledged the job, but ", ack->from);
    }
    print_missed_ack(history, ack, delivery);
}
