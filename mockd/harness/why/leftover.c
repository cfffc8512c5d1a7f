/* SPDX-License-Identifier: MIT */
/* Diagnoses the jobs that the ledger counts as outstanding. */
#include "mockd/harness/why/history_messages.h"
#include "mockd/harness/why/history_requests.h"
#include "mockd/harness/why/history_services.h"
#include "mockd/harness/why/interference.h"
#include "mockd/harness/why/rules.h"

#include <inttypes.h>

/* ---- Deliveries and acknowledgments ---- */

static const struct log_event *find_received_delivery(const struct job_history *history)
{
    const struct log_event *delivery = history_find_last_delivery(history, history->end);

    while (delivery != NULL && history_is_reply_lost(history, delivery, history->end))
        delivery = history_find_last_delivery(history, delivery);
    return delivery;
}

static const struct log_event *find_last_ack(const struct job_history *history, const struct log_event *after)
{
    for (const struct log_event *event = history->end - 1; event > after; event--) {
        if (history_event_is_ack(history, event))
            return event;
    }
    return NULL;
}

static bool has_executed_ack(const struct job_history *history, const struct log_event *delivery)
{
    const struct log_event *ack = find_last_ack(history, delivery);

    return ack != NULL && request_was_executed(ack);
}

/* Says how long ago the worker received `delivery`, and how many other jobs it holds. The job must be its
 * queue's oldest unacked one, which stands in for those that `why` does not list. */
static void print_oldest_unacked(const struct job_history *history, const struct log_event *delivery)
{
    const struct log_event *reply = history_find_result(history, delivery, EVENT_REPLY);
    size_t others = job_events_count_other_unacked(history->log, history->group);

    history_printf(history, " for %.*f s", SECONDS(history->end->at_us - reply->delivered_at_us));
    if (others > 0)
        history_printf(history, ", and holds %zu other job%s of this queue", others, others == 1 ? "" : "s");
}

/* Writes the opening clause, which explains why `delivery` was not successfully acknowledged. */
static void print_missing_ack(const struct job_history *history, const struct log_event *delivery)
{
    const struct log_event *ack = find_last_ack(history, delivery);
    const struct log_event *service_end = history_find_service_end(history, delivery);

    if (ack == NULL && service_end != NULL) {
        history_cite(history, delivery);
        history_print_service_end(history, delivery, service_end);
        history_printf(history, "; ");
        return;
    }

    if (ack == NULL) {
        history_report(history, delivery, "%s received the job but has not acknowledged it", delivery->from);
        if (job_events_is_oldest_unacked(history->log, history->group))
            print_oldest_unacked(history, delivery);
        history_printf(history, "; ");
        return;
    }

    /* The acknowledgment was executed, so another node must have missed it. */
    if (request_was_executed(ack)) {
        history_give_up(history);
        return;
    }

    history_report(history, delivery, "%s received the job and ", delivery->from);
    if (!is_same_client(ack, delivery))
        history_printf(history, "%s ", ack->from);
    history_printf(history, "sent %s, but ", ack->word);
    history_print_unexecuted_request(history, ack);
    history_printf(history, "; ");
}

void explain_deliveries(const struct job_history *history)
{
    const struct log_event *received = find_received_delivery(history);
    const struct log_event *last = history_find_last_delivery(history, history->end);

    if (received != NULL) {
        print_missing_ack(history, received);
    } else if (last != NULL) {
        history_print_lost_reply(history, last, history->end);
        history_printf(history, ", and ");
    }
}

/* ---- Jobs that still have a replica ---- */

/* Returns true if something besides the retry timer may be keeping the node from queuing `replica`. */
static bool has_other_obstacle(const struct job_history *history, const struct log_event *replica)
{
    const struct log_event *creation = history_find_creation_event(history);

    if (history_is_at_most_once(history) || history_find_outage(history, replica->node, history->end) != NULL)
        return true;
    if (history_find(history, FILTER(EVENT_JOB, .by = "DEQUEUE WORKING")) != NULL)
        return true;
    return history_find_pause(history, "in all", NULL, creation, history->end) != NULL;
}

/* Returns the last WORKING after `since` that a node accepted or rejected, or NULL. */
static const struct log_event *find_last_working(const struct job_history *history,
                                                 const struct log_event *since)
{
    const struct log_filter filter = FILTER(EVENT_REQUEST, "WORKING");
    const struct log_event *working = log_find_last(since, history->end, filter);

    while (working != NULL && working->result == REQUEST_INTERCEPTED)
        working = log_find_last(since, working, filter);
    return working;
}

/* Returns true if `node` has learned of an accepted WORKING, or if that message is merely in flight. */
static bool working_reaches_node(const struct job_history *history, const struct log_event *working,
                                 const char *node)
{
    const struct log_filter relay = FILTER(EVENT_SENT, "WORKING", .node = node);

    if (strcmp(working->node, node) == 0)
        return true;
    return log_find_first(working, history->end, relay) != NULL &&
           !history_has_disrupted_message(history, relay, working, history->end);
}

/* Mentions the last WORKING after `since`, provided that it restarts the retry timer on `node`. Draws no
 * conclusion, because the client may have crashed since, and a correct delayed retry looks the same. */
static void print_heartbeat(const struct job_history *history, const struct log_event *since,
                            const char *node)
{
    const struct log_event *working = find_last_working(history, since);

    if (working == NULL || !request_was_executed(working) || !working_reaches_node(history, working, node))
        return;

    history_set_advice(history, "heartbeat");
    history_report(history, working, " without WORKING, which %s last accepted from %s %.*f s %s",
                   working->node, working->from, SECONDS(history->end->at_us - working->at_us),
                   history_select_tense(history, "ago", "earlier"));
}

/* Returns true if a node has executed an acknowledgment since the job's last delivery, if it has had one. */
static bool is_acknowledged(const struct job_history *history)
{
    const struct log_event *delivery = history_find_last_delivery(history, history->end);

    for (const struct log_event *event = delivery != NULL ? delivery : history->events; event < history->end;
         event++) {
        if (history_event_is_ack(history, event) && request_was_executed(event))
            return true;
    }
    return history_find_surviving_replica(history, history->events, "acked") != NULL;
}

/* Returns true if the timer of `replica` was last set by loading a job with a DELAY from the append-only
 * file. The node then waits for the whole DELAY again, and also for RETRY. */
static bool has_restarted_delay(const struct job_history *history, const struct log_event *replica)
{
    if (history_find_creation_event(history)->delay_s == 0 || !is_one_of(replica->by, "appendonly"))
        return false;

    /* When another node queues the job, it resets the timer to RETRY. */
    return log_find_first(replica, history->end, FILTER(EVENT_JOB, "queued")) == NULL;
}

/* Writes, for example, "A will not queue its replica until RETRY 5 s has elapsed". */
static void print_pending_timer(const struct job_history *history, const struct log_event *replica)
{
    history_report(history, replica, "%s %s not queue its replica until ", replica->node,
                   history_select_tense(history, "will", "would"));

    if (has_restarted_delay(history, replica)) {
        history_set_advice(history, "delay-restarted");
        history_printf(history, "DELAY %" PRIu32 " s and ", history_find_creation_event(history)->delay_s);
        history_print_retry(history);
        history_printf(history, " %s elapsed since it restarted",
                       history_select_tense(history, "have", "had"));
    } else {
        history_print_retry(history);
        history_printf(history, " %s elapsed", history_select_tense(history, "has", "had"));
    }
}

/* Explains why a surviving `replica` is not queued: a timer is pending or a message went missing. */
static void explain_unqueued_job(const struct job_history *history, const struct log_event *replica)
{
    /* Both ENQUEUE and YOURJOBS make the receiver queue the job. */
    const struct log_filter handoff = FILTER(EVENT_SENT, "ENQUEUE YOURJOBS");
    const struct log_event *enqueue =
        log_find_last(history->events, history->end, FILTER(EVENT_JOB, "queued"));
    const struct log_event *since = enqueue != NULL ? enqueue : history->events;
    const struct log_event *missing_handoff =
        history_find_missing_message(history, handoff, since, history->end);

    if (history_is_at_most_once(history) && is_one_of(replica->by, "DEQUEUE")) {
        history_set_advice(history, "dequeued");
        history_report(history, replica,
                       "%s removed the job from the queue with DEQUEUE, "
                       "and %s %s not queue its replica because of RETRY 0",
                       replica->from, replica->node, history_select_tense(history, "will", "would"));
        return;
    }

    /* An acknowledged job waits for no timer, because it is not queued once the news has spread. */
    if (is_acknowledged(history) || has_other_obstacle(history, replica)) {
        history_give_up(history);
        return;
    }

    if (missing_handoff == NULL) {
        history_set_advice(history, "timer-pending");
    } else {
        history_print_missing_messages(history, "", handoff, since, history->end);
        history_set_advice(history, is_one_of(missing_handoff->word, "ENQUEUE") ? "enqueue-missing"
                                                                                : "transfer-missing");

        /* If the message is merely in flight, its receiver will queue the job without waiting for RETRY. */
        if (!history_has_disrupted_message(history, handoff, since, history->end))
            return;
        history_printf(history, ", and ");
    }

    print_pending_timer(history, replica);
    print_heartbeat(history, since, replica->node);
}

/* Returns true if the job has never been queued, and only its DELAY keeps `replica` from being queued. */
static bool is_waiting_for_delay(const struct job_history *history, const struct log_event *replica)
{
    if (history_find_creation_event(history)->delay_s == 0 || is_acknowledged(history))
        return false;
    if (history_find(history, FILTER(EVENT_JOB, "queued")) != NULL)
        return false;

    /* By default, an at-most-once job is not queued after it has been loaded from the append-only file. */
    if (strcmp(replica->by, "appendonly") == 0 && history_is_at_most_once(history))
        return false;

    /* If a fault stopped the ENQUEUE that hands the job to another node, the fault is to blame instead. */
    return !history_has_disrupted_message(history, FILTER(EVENT_SENT, "ENQUEUE"), history->events,
                                          history->end);
}

/* Returns the enqueue of a replica that was still queued when its node went down, or NULL. */
static const struct log_event *find_lost_enqueue(const struct job_history *history)
{
    const struct log_event *enqueue = history_find_lost_replica(history, history->events, "queued");
    const struct log_event *next;

    if (enqueue != NULL)
        return enqueue;

    /* The append-only file restores the replica, but does not put it back in the queue. */
    enqueue = log_find_last(history->events, history->end, FILTER(EVENT_JOB, "queued"));
    if (enqueue == NULL || history_find_next_down_event(history, enqueue) == NULL)
        return NULL;
    next = log_find_first(enqueue + 1, history->end, FILTER(EVENT_JOB, .node = enqueue->node));
    return next != NULL && is_one_of(next->by, "appendonly") ? enqueue : NULL;
}

/* Returns true if a client was waiting in GETJOB at the event `since`, or has sent one afterward. */
static bool has_getjob_since(const struct job_history *history, const struct log_event *since)
{
    for (const struct log_event *getjob = history->events; getjob < history->end; getjob++) {
        if (getjob > since && log_event_matches(getjob, &FILTER(EVENT_UNREAD, "GETJOB")))
            return true;
        if (!log_event_matches(getjob, &FILTER(EVENT_REQUEST, "GETJOB")))
            continue;

        const struct log_event *reply = history_find_result(history, getjob, EVENT_REPLY);
        const struct log_event *end = reply != NULL ? reply : history_find_disconnect(history, getjob);

        if (end == NULL || end > since)
            return true;
    }
    return false;
}

/* Names the other outages after which a node reloaded the job. They lead to the same wait for RETRY, so
 * restarting several nodes counts as one cause. */
static void report_reloads(const struct job_history *history, const struct log_event *down)
{
    for (const struct log_event *event = down; event < history->end; event++) {
        if (!log_event_matches(event, &FILTER(EVENT_JOB, .by = "appendonly")))
            continue;

        const struct log_event *outage = history_find_outage(history, event->node, event);

        if (outage != NULL && !history_is_cited(history, outage))
            history_report(history, outage, "%s %s %s, ", outage->node, history_describe_outage(outage),
                           is_same_node(outage, down) ? "again" : "too");
    }
}

/* Explains why `replica` is not queued after the outage `down` took the job out of a queue. */
static void explain_lost_enqueue(const struct job_history *history, const struct log_event *down,
                                 const struct log_event *replica)
{
    history_report(history, down, "%s %s with the job in its queue, ", down->node,
                   history_describe_outage(down));
    report_reloads(history, down);
    history_printf(history, "and ");
    explain_unqueued_job(history, replica);
    if (has_getjob_since(history, down))
        return;

    /* An expiry cannot be blamed on the outage, because the job might have expired in that queue too. */
    if (history_ends_at_expiry(history))
        history_give_up(history);

    /* A worker may have tried, because a live client's attempts to connect to a down node are not seen. */
    history_printf(history, "; no node has received a GETJOB for the queue since %s went down", down->node);
}

/* Explains why a job that is_waiting_for_delay has not been queued, although its DELAY has elapsed. Only the
 * node that added the job would have queued it on time. */
static void explain_overdue_delay(const struct job_history *history, const struct log_event *replica)
{
    const struct log_event *added = history_find_creation_event(history);
    const struct log_event *down = history_find_next_down_event(history, added);
    bool was_handed_off = !is_one_of(added->by, "ADDJOB");

    if (was_handed_off || down == NULL || down->at_us - added->at_us > added->delay_s * SECOND_US) {
        history_give_up(history);
        return;
    }

    history_report(history, down, "%s %s during the job's DELAY %" PRIu32 " s, ", down->node,
                   history_describe_outage(down), added->delay_s);
    if (history_find(history, FILTER(EVENT_JOB, .by = "appendonly", .node = down->node)) != NULL)
        history_printf(history, "which its restart started again, ");
    report_reloads(history, down);
    history_printf(history, "and ");
    explain_unqueued_job(history, replica);

    if (interference_has_second_fault(history, history->end))
        history_give_up(history);
}

static void explain_delayed_job(const struct job_history *history, const struct log_event *replica)
{
    const struct log_event *added = history_find_creation_event(history);

    if (history->end->at_us - added->at_us > added->delay_s * SECOND_US + JITTER_US) {
        explain_overdue_delay(history, replica);
        return;
    }

    history_set_advice(history, "timer-pending");
    history_report(history, added, "the job %s still waiting for DELAY %" PRIu32 " s to elapse",
                   history_select_tense(history, "is", "was"), added->delay_s);
}

void explain_stored_job(const struct job_history *history)
{
    const struct log_event *replica =
        history_find_surviving_replica(history, history->events, REPLICA_STATES);
    const struct log_event *enqueue = history_find_surviving_replica(history, history->events, "queued");
    const struct log_event *lost_from_queue = find_lost_enqueue(history);

    if (is_waiting_for_delay(history, replica)) {
        explain_delayed_job(history, replica);
        return;
    }

    if (enqueue != NULL) {
        explain_queued_job(history, enqueue);
        return;
    }

    const struct log_event *down =
        lost_from_queue != NULL ? history_find_next_down_event(history, lost_from_queue) : NULL;

    /* The outage no longer matters once another node has queued the job. */
    if (down != NULL && log_find_first(down, history->end, FILTER(EVENT_JOB, "queued")) == NULL)
        explain_lost_enqueue(history, down, replica);
    else
        explain_unqueued_job(history, replica);

    /* The job may be between queues only because something else kept it from a worker earlier. */
    if (interference_has_pause(history, history->end) || interference_has_second_fault(history, history->end))
        history_give_up(history);
}

/* ---- Leftover jobs ---- */

/* Returns the "down" event of a node that is still down and may have the job in its AOF, or NULL. */
static const struct log_event *find_down_node_with_aof(const struct job_history *history)
{
    const struct log_event *replica = history_find_lost_replica(history, history->events, REPLICA_STATES);

    while (replica != NULL) {
        const struct log_event *down = history_find_outage(history, replica->node, history->end);

        /* A "down" event has text only if the node has an append-only file. */
        if (down != NULL && down->text[0] != '\0')
            return down;
        replica = history_find_lost_replica(history, replica + 1, REPLICA_STATES);
    }
    return NULL;
}

/* Returns the last request to remove the job if it is a DELJOB that was executed, or NULL. */
static const struct log_event *find_final_deljob(const struct job_history *history)
{
    const struct log_event *last = find_last_ack(history, history->events);

    if (last == NULL || !request_was_executed(last))
        return NULL;
    return is_one_of(last->word, "DELJOB") ? last : NULL;
}

/* Returns the first REPLJOB that a fault is still holding up, or NULL. */
static const struct log_event *find_held_repljob(const struct job_history *history)
{
    const struct log_filter repljob = FILTER(EVENT_SENT, "REPLJOB");
    const struct log_event *sent = history_find(history, repljob);

    while (sent != NULL && history_find_current_blocker(history, sent) == NULL)
        sent = log_find_first(sent + 1, history->end, repljob);
    return sent;
}

/* Explains an outstanding job whose only copy is in an undelivered bus message. */
static void explain_job_in_transit(const struct job_history *history)
{
    const struct log_event *timeout = history_find(history, FILTER(EVENT_JOB, "gone", .by = "timeout"));
    const struct log_event *repljob = find_held_repljob(history);

    if (timeout == NULL || repljob == NULL) {
        history_give_up(history);
        return;
    }

    history_set_advice(history, "repljob-held");
    history_report(history, timeout, "ADDJOB failed on %s with -NOREPL, but ", timeout->node);
    history_print_message(history, repljob, history_find_current_blocker(history, repljob));
    history_printf(history,
                   ", so the job counts as added and outstanding while the fault holds up that message");
}

/* Explains an outstanding job that has no replica on any running node. */
static void explain_unstored_job(const struct job_history *history)
{
    const struct log_event *down = find_down_node_with_aof(history);

    if (down == NULL) {
        explain_job_in_transit(history);
        return;
    }

    history_set_advice(history, "timer-pending");
    history_cite(history, history_find_lost_replica(history, history->events, REPLICA_STATES));
    history_report(history, down, "%s is down, but its append-only file may contain the job", down->node);
}

/* Returns true if the node of `replica` went down before it wrote the job's deletion to its file, and no
 * client has fetched the job since. */
static bool was_reloaded_after_ack(const struct job_history *history, const struct log_event *replica)
{
    const struct log_event *discard =
        log_find_last(history->events, replica, FILTER(EVENT_WARNING, "DELJOB", .node = replica->node));

    if (discard == NULL || log_find_first(discard, history->end, ANY_DELIVERY) != NULL)
        return false;
    return log_find_first(discard, replica + 1,
                          FILTER(EVENT_JOB, .by = "appendonly", .node = replica->node)) != NULL;
}

void explain_leftover_job(const struct job_history *history, bool include_unacked)
{
    const struct log_event *begin = history->events;
    const struct log_event *received = find_received_delivery(history);
    const struct log_event *replica = history_find_surviving_replica(history, begin, REPLICA_STATES);
    const struct log_event *deljob = find_final_deljob(history);
    const struct log_event *requeue =
        received != NULL ? history_find_surviving_replica(history, received, "queued") : NULL;

    /* The rules need the queue name, which is logged only when a node stores the job. */
    if (history_find_creation_event(history) == NULL)
        return;

    /* The ADDJOB is still waiting for replication, and why_failures.c writes a note about that. */
    if (history_find_surviving_replica(history, begin, "wait-repl") != NULL)
        return;

    if (deljob != NULL && replica != NULL) {
        const struct log_event *deletion = find_deleted_ack(history, history->end);

        if (deletion != NULL)
            explain_deleted_ack(history, deletion);
        else
            explain_partial_deletion(history, deljob, replica);
        history_report(history, replica, ", so %s still has the job", replica->node);
        return;
    }

    if (replica != NULL && was_reloaded_after_ack(history, replica)) {
        history_set_advice(history, "stale-aof");
        history_report(history, replica,
                       "the job was acknowledged or deleted, but %s reloaded it from an outdated append-only "
                       "file (set appendfsync always)",
                       replica->node);
        return;
    }

    /* By default, report a received job only if it was requeued and has not been acknowledged. */
    if (received != NULL && !include_unacked) {
        if (requeue == NULL || has_executed_ack(history, received))
            return;
    }

    if (requeue != NULL && has_executed_ack(history, received)) {
        explain_requeue_after_ack(history, find_last_ack(history, received), requeue);
        return;
    }

    explain_deliveries(history);
    if (replica == NULL)
        explain_unstored_job(history);
    else if (received == NULL)
        explain_stored_job(history);
    else if (requeue != NULL)
        explain_queued_job(history, requeue);
    else if (history_find_surviving_replica(history, begin, "queued") != NULL)
        history_give_up(history); /* no rule covers a replica that was queued before the delivery */
    else
        explain_unqueued_job(history, replica);
}

/* Returns true if the worker that received `delivery` has successfully acknowledged or NACKed the job. */
static bool has_worker_finished(const struct job_history *history, const struct log_event *delivery)
{
    const struct log_filter outcome = FILTER(EVENT_REQUEST, "ACKJOB FASTACK NACK", .from = delivery->from);

    for (const struct log_event *event = delivery; event < history->end; event++) {
        if (log_event_matches(event, &outcome) && request_was_executed(event))
            return true;
    }
    return false;
}

void explain_leftover_redelivery(const struct job_history *history)
{
    const struct log_event *delivery = history_find_last_delivery(history, history->end);
    const struct log_event *queued = history_find_surviving_replica(history, history->events, "queued");
    const struct log_event *deljob = find_final_deljob(history);
    bool has_outlived_ack = queued != NULL && has_executed_ack(history, delivery);

    if (history_is_reply_lost(history, delivery, history->end))
        return;
    if (has_worker_finished(history, delivery) && !has_outlived_ack)
        return;

    /* The rules would overlook a replica that was queued before this delivery, or blame an earlier DELJOB. */
    bool was_queued_earlier = queued != NULL && queued < delivery;
    bool was_deleted_earlier = deljob != NULL && deljob < delivery;

    if (was_queued_earlier || was_deleted_earlier)
        history_give_up(history);
    else
        explain_leftover_job(history, true /* include_unacked */);
}
