/* SPDX-License-Identifier: MIT */
#include "mockd/why/duplicate_cause.h"

#include "mockd/why/history_getjob.h"
#include "mockd/why/history_messages.h"
#include "mockd/why/history_requests.h"
#include "mockd/why/retry.h"

/* ---- Acknowledgments ---- */

/* Returns the first acknowledgment in [begin, end) that a node executed, or NULL. */
static const struct event *find_executed_ack(const struct job_history *history, const struct event *begin,
                                             const struct event *end)
{
    for (const struct event *event = begin; event < end; event++) {
        if (history_event_is_ack(history, event) && history_request_was_executed(history, event))
            return event;
    }
    return NULL;
}

/* Returns the last acknowledgment in [begin, end) that no node executed, or NULL. */
static const struct event *find_unexecuted_ack(const struct job_history *history, const struct event *begin,
                                               const struct event *end)
{
    const struct event *last = NULL;

    for (const struct event *event = begin; event < end; event++) {
        const struct event_filter read = FILTER(EVENT_REQUEST, event->word, .from = event->from);

        if (!history_event_is_ack(history, event) || history_request_was_executed(history, event))
            continue;

        /* A request that was read after all is judged by its EVENT_REQUEST instead. */
        if (event->kind == EVENT_UNREAD && event_find_first(event, end, read) != NULL)
            continue;

        last = event;
    }
    return last;
}

/* Returns the acknowledgment of `delivery` that came too late to prevent `requeue`, or NULL if none did. */
static const struct event *find_late_ack(const struct job_history *history, const struct event *delivery,
                                         const struct event *requeue)
{
    /* On a frozen node, the requeue was due at some point before it happened. */
    const struct event *begin = retry_fired_on_thaw(history, requeue) ? delivery : requeue;

    for (const struct event *event = begin; event < history->end; event++) {
        const struct event_filter delivery_to_client =
            FILTER(EVENT_JOB, "active", .by = "GETJOB", .from = event->from);
        const struct event *since;

        if (!history_event_is_ack(history, event))
            continue;

        /* The client may be acknowledging a delivery of its own. For the worker that got `delivery`, that
         * can only be one after the requeue. */
        since = is_same_client(event, delivery) ? requeue : history->events;
        if (event_find_first(since, event, delivery_to_client) == NULL)
            return event;
    }
    return NULL;
}

/* Returns true if the delivering node imported the job from the requeuing node and does not know that the
 * exporter kept a replica (S-05). Acknowledging the job on the delivering node would not have helped. */
static bool is_source_replica_untracked(const struct job_history *history, const struct event *delivery,
                                        const struct event *requeue)
{
    if (is_same_node(delivery, requeue))
        return false;
    if (!is_same_node(history_find_original_enqueue(history, delivery), requeue))
        return false;

    /* If the delivering node went down, it no longer matters what it knew. */
    if (history_find_replica_loss(history, delivery->node, requeue) != NULL)
        return false;

    /* A replicated job carries its list of holders with it. */
    return event_find_first(history->events, requeue, FILTER(EVENT_SENT, "REPLJOB")) == NULL;
}

/* Returns true if `ack` came after the requeue only because a clock change brought the requeue forward. */
static bool is_ack_overtaken_by_skew(const struct job_history *history, const struct event *ack,
                                     const struct event *requeue)
{
    if (ack < requeue || !retry_fired_early(history, requeue))
        return false;
    return ack->at_us < retry_time_without_skew_us(history, requeue);
}

/* Returns true if the redelivery should be blamed on the lateness of `ack`, meaning that an earlier
 * acknowledgment was possible and would have prevented it. */
static bool is_ack_too_late(const struct job_history *history, const struct redelivery *redelivery,
                            const struct event *ack)
{
    const struct event *delivery = redelivery->prev;
    const struct event *requeue = redelivery->first_requeue;
    const struct event *cur_enqueue = history_find_original_enqueue(history, redelivery->cur);
    const struct event_filter notification = FILTER(EVENT_SENT, "SETACK DELJOB", .node = cur_enqueue->node);
    int64_t expiry_us = requeue->at_us;
    int64_t deadline_us;
    bool is_in_time;

    /* The timer of a frozen node expired some time before the node could act on it. */
    if (retry_fired_on_thaw(history, requeue))
        expiry_us = retry_nominal_time_us(history, requeue) + JITTER_US;

    /* Any node but the requeuing one needs time to forward the acknowledgment. */
    deadline_us = expiry_us - MESSAGE_US;
    is_in_time = is_same_node(ack, requeue) ? ack < requeue : ack->at_us < deadline_us;

    /* This node would not have notified the requeuing node, however early the acknowledgment. */
    if (is_same_node(ack, delivery) && is_source_replica_untracked(history, delivery, requeue))
        return false;

    if (is_ack_overtaken_by_skew(history, ack, requeue))
        return true;
    if (is_in_time)
        return false;

    /* The worker had no chance if it only received the job after the deadline. */
    if (requeue < delivery || delivery->at_us > deadline_us)
        return false;

    /* An earlier acknowledgment would have worked, unless a fault would have blocked its notification. */
    if (!history_request_was_executed(history, ack) || is_same_node(delivery, cur_enqueue))
        return true;
    return !history_would_disrupt_message(history, notification, ack, requeue, redelivery->cur);
}

/* Returns true if a fault intercepted `request`, and that fault had begun before the event `before`. */
static bool was_intercepted_by_earlier_fault(const struct job_history *history, const struct event *request,
                                             const struct event *before)
{
    const struct event *hit = history_find_result(history, request, EVENT_HIT);

    if (hit == NULL)
        return false;
    return event_find_last(history->events, before, FILTER(EVENT_FAULT, "begins", .from = hit->by)) != NULL;
}

/* Returns the EVENT_UNREAD of a request that reached its node before `requeue` but had to wait, or NULL. */
static const struct event *find_timely_arrival(const struct job_history *history, const struct event *request,
                                               const struct event *requeue)
{
    const struct event *unread = history_find_unread_event(history, request);

    return unread != NULL && unread < requeue ? unread : NULL;
}

/* Returns an acknowledgment that was never executed or was read after the first requeue, or NULL if none. */
static const struct event *find_failed_ack(const struct job_history *history,
                                           const struct redelivery *redelivery)
{
    const struct event *requeue = redelivery->first_requeue;
    const struct event *unexecuted = find_unexecuted_ack(history, redelivery->prev, redelivery->cur);
    const struct event *arrival;

    /* An executed acknowledgment has failed if it was late only because it waited to be read. */
    if (unexecuted == NULL) {
        if (redelivery->ack == NULL || !is_ack_too_late(history, redelivery, redelivery->ack))
            return NULL;
        return find_timely_arrival(history, redelivery->ack, requeue);
    }

    /* The request was sent in time, so executing it could have prevented the requeue. */
    if (unexecuted < requeue)
        return unexecuted;

    /* It may have arrived in time but been read late. That matters unless the fault that intercepted it was
     * already active when it arrived. */
    arrival = find_timely_arrival(history, unexecuted, requeue);
    if (arrival != NULL && !was_intercepted_by_earlier_fault(history, unexecuted, arrival))
        return arrival;

    /* The request only arrived after the requeue, so it does not matter that it was not read. */
    if (unexecuted->kind == EVENT_UNREAD)
        return NULL;
    return unexecuted;
}

/* Returns true if a fault would have blocked the notification even if `failed_ack` had been executed. */
static bool is_notification_blocked(const struct job_history *history, const struct redelivery *redelivery)
{
    const struct event *ack = redelivery->failed_ack;
    const struct event *cur_enqueue = history_find_original_enqueue(history, redelivery->cur);
    const struct event_filter any_message = FILTER(EVENT_SENT, .from = ack->node, .node = cur_enqueue->node);

    return history_would_disrupt_message(history, any_message, history->events, ack, redelivery->cur);
}

/* Returns true if the worker acknowledged the job properly, and so the cluster is to blame. */
static bool should_blame_propagation(const struct job_history *history, const struct redelivery *redelivery)
{
    if (redelivery->ack == NULL || is_ack_too_late(history, redelivery, redelivery->ack))
        return false;

    /* A failed attempt matters only if the successful one came after the requeue. */
    return redelivery->failed_ack == NULL || redelivery->ack < redelivery->requeue;
}

/* Returns true if `failed_ack` would have prevented the redelivery had it been executed. */
static bool should_blame_failed_ack(const struct job_history *history, const struct redelivery *redelivery)
{
    if (redelivery->failed_ack == NULL)
        return false;

    /* After the requeue, an acknowledgment can still remove the job from the queue. */
    if (redelivery->failed_ack > redelivery->requeue)
        return !is_notification_blocked(history, redelivery);
    return !is_ack_too_late(history, redelivery, redelivery->failed_ack);
}

/* ---- Late deliveries ---- */

/* Returns the last event up to `latest` that happened by `at_us`, or the first event if none did. */
static const struct event *find_event_at_time(const struct job_history *history, int64_t at_us,
                                              const struct event *latest)
{
    const struct event *event = latest;

    while (event > history->events && event->at_us > at_us)
        event--;
    return event;
}

/* The job waited `delay_us` longer than necessary between `enqueue` and `delivery`. Returns true if the
 * worker would have avoided the redelivery without that wait, that is, by sending `ack` that much earlier. */
static bool would_earlier_ack_succeed(const struct job_history *history, const struct event *enqueue,
                                      const struct event *delivery, const struct event *ack, int64_t delay_us)
{
    const struct event_filter notification = FILTER(EVENT_SENT, "SETACK DELJOB", .from = ack->node);
    int64_t clock_shift_us = history_clock_shift_us(enqueue->node, enqueue, delivery);
    int64_t earlier_ack_us = ack->at_us - delay_us;
    const struct event *send_point;
    const struct event *next_delivery;

    /* It must beat the retry timer. Setting the clock back gave the worker that much more time. */
    if (clock_shift_us < 0)
        earlier_ack_us += clock_shift_us;
    if (earlier_ack_us > enqueue->at_us + history_get_retry_us(history))
        return false;

    /* It must be executed, so the fault that intercepted the real one must not have begun yet. The bound is
     * exclusive, and `send_point` itself may be the start of that fault. */
    send_point = find_event_at_time(history, earlier_ack_us, ack);
    if (!history_request_was_executed(history, ack) &&
        was_intercepted_by_earlier_fault(history, ack, send_point + 1))
        return false;

    /* Its notification must reach the other nodes before the job is delivered again. */
    next_delivery = event_find_first(delivery + 1, history->end, FILTER(EVENT_JOB, "active", .by = "GETJOB"));
    if (next_delivery == NULL)
        next_delivery = history->end;
    return !history_would_disrupt_message(history, notification, ack, send_point, next_delivery);
}

/* Returns what held up a delivery that left the worker too little time to send `ack`: a GETJOB that a fault
 * interfered with, or the "down" event of the node that had queued the job. Returns NULL if nothing did. */
static const struct event *find_delivery_obstacle(const struct job_history *history,
                                                  const struct event *delivery, const struct event *ack)
{
    const struct event *earlier_delivery =
        event_find_last(history->events, delivery, FILTER(EVENT_JOB, "active", .by = "GETJOB"));
    const struct event *since = earlier_delivery != NULL ? earlier_delivery : history->events;
    const struct event *enqueue = event_find_first(since, delivery, FILTER(EVENT_JOB, "queued"));
    const struct event *getjob =
        event_find_last(history->events, delivery, FILTER(EVENT_REQUEST, "GETJOB", .from = delivery->from));
    const struct event *requested;
    const struct event *deliverable;
    int64_t delay_us;

    if (ack == NULL || getjob == NULL || enqueue == NULL)
        return NULL;

    /* If the node read the GETJOB late, the worker has been waiting since it arrived. */
    requested = history_find_unread_event(history, getjob);
    if (requested == NULL)
        requested = getjob;

    /* The job could have been delivered as soon as it was both queued and requested. */
    deliverable = requested > enqueue ? requested : enqueue;
    delay_us = delivery->at_us - deliverable->at_us;

    if (delay_us <= history_get_tolerance_us(history))
        return NULL;
    if (!would_earlier_ack_succeed(history, enqueue, delivery, ack, delay_us))
        return NULL;

    /* The delay was decisive, so find its cause: a fault on the request, a late read, or an outage. */
    if (history_has_getjob_fault(history, getjob, NULL, delivery))
        return getjob;
    if (history_has_getjob_fault(history, requested, NULL, delivery))
        return requested;
    return event_find_first(enqueue, delivery, FILTER(EVENT_NODE, "down", .node = enqueue->node));
}

/* ---- Other causes ---- */

/* Returns the worker's last WORKING if it was not executed or did not reach the requeuing node, or NULL. */
static const struct event *find_failed_working(const struct job_history *history,
                                               const struct redelivery *redelivery)
{
    const struct event *requeue = redelivery->requeue;
    const struct event *working = redelivery->working;
    const struct event *since = working != NULL ? working : redelivery->prev;
    const struct event *unread = event_find_last(since, requeue, FILTER(EVENT_UNREAD, "WORKING"));
    struct event_filter broadcast;

    if (unread != NULL)
        return unread;
    if (working == NULL)
        return NULL;
    if (!history_request_was_executed(history, working))
        return working;

    /* It was executed, but only its broadcast restarts the retry timers on other nodes. */
    broadcast = FILTER(EVENT_SENT, "WORKING", .from = working->node, .node = requeue->node);
    if (history_find_missing_message(history, broadcast, working, requeue) != NULL)
        return working;
    return NULL;
}

/* Returns the outage of the worker's node if that is what kept the worker from acknowledging, or NULL. */
static const struct event *find_decisive_outage(const struct job_history *history,
                                                const struct redelivery *redelivery)
{
    const struct event *delivery = redelivery->prev;
    const struct event *requeue = redelivery->first_requeue;
    const struct event *outage = history_find_outage(history, delivery->node, requeue);
    const struct event_filter any_message = FILTER(EVENT_SENT, .from = delivery->node, .node = requeue->node);

    if (outage == NULL)
        return NULL;

    /* The worker had already used up nearly all of the retry period. */
    if (requeue->at_us - outage->at_us <= history_get_tolerance_us(history) + JITTER_US)
        return NULL;

    /* An acknowledgment would not have reached the requeuing node anyway. */
    if (is_source_replica_untracked(history, delivery, requeue))
        return NULL;
    if (history_would_disrupt_message(history, any_message, delivery, outage, redelivery->cur))
        return NULL;

    return outage;
}

/* Returns true if the redelivery depended on a change to the requeuing node's clock. `late_ack` is the
 * acknowledgment that followed the requeue, or NULL. */
static bool should_blame_clock_change(const struct job_history *history, const struct redelivery *redelivery,
                                      const struct event *late_ack)
{
    const struct event *requeue = redelivery->first_requeue;
    const struct event *down = history_find_next_down_event(history, requeue);
    int64_t unskewed_us = retry_time_without_skew_us(history, requeue);

    /* The node would have gone down before its timer expired. */
    if (down != NULL && down->at_us < unskewed_us)
        return true;

    if (late_ack != NULL)
        return is_ack_overtaken_by_skew(history, late_ack, requeue);

    /* The job was redelivered while the worker should still have had time. */
    return retry_fired_early(history, requeue) && redelivery->cur->at_us <= unskewed_us;
}

/* A node that queues a job again broadcasts QUEUED, which restarts the other holders' retry timers. Returns
 * that message if `late_ack` was late only because the requeuing node missed it, or NULL otherwise. */
static const struct event *find_missed_queued_message(const struct job_history *history,
                                                      const struct redelivery *redelivery,
                                                      const struct event *late_ack)
{
    const struct event *requeue = redelivery->first_requeue;
    const struct event *enqueue = history_find_original_enqueue(history, redelivery->prev);
    const struct event_filter broadcast =
        FILTER(EVENT_SENT, "QUEUED", .from = enqueue->node, .node = requeue->node);
    int64_t restarted_expiry_us = enqueue->at_us + history_get_retry_us(history);
    const struct event *message;

    /* Restarting the timer would not have helped a worker that was slower still. */
    if (late_ack == NULL || late_ack->at_us > restarted_expiry_us)
        return NULL;

    /* The broadcast is logged just before the enqueue that it announces. */
    message = event_find_last(history->events, enqueue, broadcast);
    if (message == NULL || !history_has_disrupted_message(history, broadcast, message, requeue))
        return NULL;
    return message;
}

/* ---- Choosing the cause ---- */

/* Finds the worker's requests and the timer expiries for `redelivery`, given its deliveries and requeue. */
static void collect_retry_events(const struct job_history *history, struct redelivery *redelivery)
{
    const struct event *prev = redelivery->prev;
    const struct event *requeue = redelivery->requeue;
    const struct event_filter retry = FILTER(EVENT_JOB, "queued", .by = "RETRY", .node = requeue->node);
    const struct event *working = event_find_last(prev, requeue, FILTER(EVENT_REQUEST, "WORKING"));

    /* WORKING takes the job out of the queue, so any requeue before it is irrelevant. */
    const struct event *since = working != NULL ? working : prev;
    const struct event *earlier_requeue = event_find_first(since, requeue, retry);

    redelivery->was_queued_twice = requeue < prev;
    redelivery->reply_deadline = redelivery->was_queued_twice ? redelivery->cur : requeue;
    redelivery->first_requeue = earlier_requeue != NULL ? earlier_requeue : requeue;
    redelivery->working = working;
    redelivery->ack = find_executed_ack(history, prev, redelivery->cur);
    redelivery->failed_ack = find_failed_ack(history, redelivery); /* depends on the fields above */
}

/* Blames a redelivery on the acknowledgment that was not executed in time, unless executing it would not have
 * been enough. */
static struct duplicate_diagnosis diagnose_failed_ack(const struct job_history *history,
                                                      const struct redelivery *redelivery)
{
    const struct event *ack = redelivery->failed_ack;
    bool is_local_ackjob = is_one_of(ack->word, "ACKJOB") && is_same_node(ack, redelivery->prev);
    struct duplicate_diagnosis diagnosis = {
        .cause = CAUSE_ACK_NOT_EXECUTED,
        .culprit = ack,
        .led_to_requeue = !redelivery->was_queued_twice && ack < redelivery->requeue,
    };

    if (is_local_ackjob && is_source_replica_untracked(history, redelivery->prev, redelivery->requeue)) {
        /* The worker's node would not have notified the requeuing node. */
        diagnosis.cause = CAUSE_UNTRACKED_REPLICA;
    } else if (is_notification_blocked(history, redelivery)) {
        /* Only an earlier acknowledgment could have got through, so look for what delayed the delivery. */
        const struct event *obstacle = find_delivery_obstacle(history, redelivery->prev, ack);

        if (obstacle != NULL) {
            diagnosis.cause = CAUSE_LATE_DELIVERY;
            diagnosis.culprit = obstacle;
        }
    }
    return diagnosis;
}

/* Returns the diagnosis for a cause that led to the requeue. */
static struct duplicate_diagnosis blame(enum duplicate_cause cause, const struct event *culprit)
{
    return (struct duplicate_diagnosis){.cause = cause, .culprit = culprit, .led_to_requeue = true};
}

/* Diagnoses a retry timer that expired while the worker had the job. The worker is blamed only if no fault
 * is. */
static struct duplicate_diagnosis diagnose_expired_timer(const struct job_history *history,
                                                         const struct redelivery *redelivery)
{
    const struct event *late_ack = find_late_ack(history, redelivery->prev, redelivery->first_requeue);
    const struct event *culprit;

    culprit = find_failed_working(history, redelivery);
    if (culprit != NULL)
        return blame(CAUSE_WORKING_FAILED, culprit);

    /* A worker that did acknowledge the job in the end was not stopped by an outage. */
    if (late_ack == NULL) {
        culprit = find_decisive_outage(history, redelivery);
        if (culprit != NULL)
            return blame(CAUSE_OUTAGE, culprit);
    }

    if (should_blame_clock_change(history, redelivery, late_ack))
        return blame(CAUSE_CLOCK_CHANGE, late_ack);

    culprit = find_missed_queued_message(history, redelivery, late_ack);
    if (culprit != NULL)
        return blame(CAUSE_QUEUED_MISSED, culprit);

    culprit = find_delivery_obstacle(history, redelivery->prev, late_ack);
    if (culprit != NULL)
        return blame(CAUSE_LATE_DELIVERY, culprit);

    return blame(CAUSE_SLOW_WORKER, late_ack);
}

/* Diagnoses a redelivery that a retry timer led to. Several causes may apply, so they are tried in order of
 * precedence. */
static struct duplicate_diagnosis diagnose_retry(const struct job_history *history,
                                                 const struct redelivery *redelivery)
{
    const struct event *prev = redelivery->prev;
    const struct event *cur = redelivery->cur;

    if (redelivery->was_queued_twice) {
        const struct event *ack = redelivery->ack != NULL ? redelivery->ack : redelivery->failed_ack;
        const struct event *obstacle = find_delivery_obstacle(history, prev, ack);

        if (obstacle != NULL)
            return blame(CAUSE_TRANSFER_BLOCKED, obstacle);
    }

    if (should_blame_propagation(history, redelivery)) {
        bool was_queued_after_ack = history_find_original_enqueue(history, cur) > redelivery->ack;

        return (struct duplicate_diagnosis){.cause = CAUSE_ACK_NOT_PROPAGATED,
                                            .culprit = redelivery->ack,
                                            .led_to_requeue = was_queued_after_ack};
    }

    if (should_blame_failed_ack(history, redelivery))
        return diagnose_failed_ack(history, redelivery);

    if (history_is_reply_lost(history, prev, redelivery->reply_deadline))
        return (struct duplicate_diagnosis){.cause = CAUSE_REPLY_LOST,
                                            .led_to_requeue = !redelivery->was_queued_twice};

    if (redelivery->was_queued_twice) {
        /* After a full retry period, the job would have been redelivered even from a single queue. */
        if (cur->at_us - prev->at_us > history_get_retry_us(history) + history_get_tolerance_us(history))
            return (struct duplicate_diagnosis){.cause = CAUSE_NO_ACK};
        return (struct duplicate_diagnosis){.cause = CAUSE_QUEUED_TWICE};
    }

    return diagnose_expired_timer(history, redelivery);
}

/* Returns true if a client's command caused the enqueue, as opposed to a timer or another node. */
static bool is_requeued_by_client(const struct event *enqueue)
{
    return enqueue->from[0] != '\0' && is_one_of(enqueue->by, "NACK ENQUEUE");
}

struct duplicate_diagnosis duplicate_diagnose(const struct job_history *history, const struct event *prev,
                                              const struct event *cur, struct redelivery *redelivery)
{
    const struct duplicate_diagnosis unknown = {.cause = CAUSE_UNKNOWN};
    const struct event *prev_enqueue = history_find_original_enqueue(history, prev);
    const struct event *cur_enqueue = history_find_original_enqueue(history, cur);

    /* If two nodes had the job queued, the one that queued it last may have delivered it first. */
    bool is_reversed = prev_enqueue != NULL && cur_enqueue != NULL && cur_enqueue < prev_enqueue;
    const struct event *first_enqueue = is_reversed ? cur_enqueue : prev_enqueue;
    const struct event *requeue = is_reversed ? prev_enqueue : cur_enqueue;

    *redelivery = (struct redelivery){.prev = prev, .cur = cur, .requeue = requeue};

    if (cur_enqueue == NULL)
        return unknown;

    /* A client's request is the only cause that does not depend on the job's earlier events. */
    if (!history->has_start) {
        if (is_requeued_by_client(cur_enqueue) && cur_enqueue > prev)
            return (struct duplicate_diagnosis){.cause = CAUSE_CLIENT_REQUEST};
        return unknown;
    }

    if (prev_enqueue == NULL)
        return unknown;

    /* The job's first node queues it when the last GOTJOB confirms replication. Another node was faster. */
    if (is_one_of(requeue->by, "GOTJOB"))
        return (struct duplicate_diagnosis){.cause = CAUSE_SLOW_REPLICATION, .culprit = first_enqueue};
    if (is_requeued_by_client(requeue))
        return (struct duplicate_diagnosis){.cause = CAUSE_CLIENT_REQUEST};

    collect_retry_events(history, redelivery);
    return diagnose_retry(history, redelivery);
}
