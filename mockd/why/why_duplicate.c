/* SPDX-License-Identifier: MIT */
/* The first half of this file decides why a job was redelivered, without writing anything (see diagnose). The
 * second half puts that decision into words (see print_diagnosis).
 *
 * A job's events are stored in log order, so comparing two event pointers tells which happened first. */
#include "mockd/why/why_duplicate.h"

/* Delay before a node first resends a SETACK that was not confirmed. */
#define SETACK_RESEND_US SECOND_US

/* The events around two consecutive deliveries that a retry timer separates. */
struct redelivery {
    const struct event *prev;    /* the earlier delivery */
    const struct event *cur;     /* the later delivery */
    const struct event *requeue; /* the later of the enqueues that led to the two deliveries */
    bool was_queued_twice;       /* true if `requeue` precedes `prev`, so that both were queued at once */

    /* The first time that the retry timer expired. This precedes `requeue` if the job then left the queue
     * without being delivered. */
    const struct event *first_requeue;

    /* The worker's requests. Each is NULL if there was none. */
    const struct event *working;    /* the last WORKING that a node read before `requeue` */
    const struct event *ack;        /* the first acknowledgment that a node executed */
    const struct event *failed_ack; /* an acknowledgment that a node did not execute, or read too late */
};

enum cause {
    CAUSE_TRANSFER_BLOCKED,   /* a fault held up the first delivery until the job was queued again */
    CAUSE_ACK_NOT_PROPAGATED, /* the acknowledgment did not reach the requeuing node */
    CAUSE_UNTRACKED_REPLICA,  /* the worker's node did not know about the requeuing node's replica */
    CAUSE_ACK_NOT_EXECUTED,
    CAUSE_LATE_DELIVERY, /* a fault held up the first delivery, leaving the worker too little time */
    CAUSE_REPLY_LOST,    /* the worker never received the first delivery */
    CAUSE_QUEUED_TWICE,
    CAUSE_NO_ACK, /* the job was queued twice, but there was time to acknowledge it between the deliveries */
    CAUSE_WORKING_FAILED,
    CAUSE_OUTAGE, /* the worker's node went down or froze */
    CAUSE_CLOCK_CHANGE,
    CAUSE_QUEUED_MISSED, /* the requeuing node missed the QUEUED that would have restarted its timer */
    CAUSE_SLOW_WORKER,
};

struct diagnosis {
    enum cause cause;
    const struct event *culprit;  /* the request, message or outage to blame, if the cause has one */
    const struct event *late_ack; /* the acknowledgment that came too late, or NULL */
    bool led_to_requeue;          /* false if the job was requeued before the cause took effect */
};

static bool is_same_node(const struct event *a, const struct event *b)
{
    return strcmp(a->node, b->node) == 0;
}

static bool is_same_client(const struct event *a, const struct event *b)
{
    return strcmp(a->from, b->from) == 0;
}

/* ---- Origin of a delivery ---- */

/* The enqueue that led to a delivery. If YOURJOBS transferred the job, the origin is the exporting node. */
struct origin {
    const struct event *queued;   /* enqueue on the origin node, or NULL if it is not in the log */
    const struct event *dequeued; /* event in which the origin node delivered or exported the job */
};

static const struct event *find_last_enqueue(const struct job_history *history, const char *node,
                                             const struct event *before)
{
    return event_find_last(history->events, before, FILTER(EVENT_JOB, "queued", .node = node));
}

/* Traces a delivery back through the YOURJOBS transfers that arrived at or after `since`. */
static struct origin trace_delivery(const struct job_history *history, const struct event *delivery,
                                    const struct event *since)
{
    struct origin origin = {
        .queued = find_last_enqueue(history, delivery->node, delivery),
        .dequeued = delivery,
    };

    while (origin.queued != NULL && origin.queued >= since) {
        const struct event_filter transfer = FILTER(EVENT_SENT, .message = origin.queued->message);

        if (strcmp(origin.queued->by, "YOURJOBS") != 0)
            break;

        origin.dequeued = event_find_first(history->events, origin.queued, transfer);
        if (origin.dequeued == NULL)
            return (struct origin){0}; /* the transfer predates the log */
        origin.queued = find_last_enqueue(history, origin.dequeued->from, origin.dequeued);
    }
    return origin;
}

/* Returns the enqueue that led to a delivery, before any transfer, or NULL if it is not in the log. */
static const struct event *find_original_enqueue(const struct job_history *history,
                                                 const struct event *delivery)
{
    return trace_delivery(history, delivery, history->events).queued;
}

/* Returns true if the delivering node imported the job from the requeuing node and does not know that the
 * exporter kept a replica (S-05). Acknowledging the job on the delivering node would not have helped. */
static bool is_source_replica_untracked(const struct job_history *history, const struct event *delivery,
                                        const struct event *requeue)
{
    if (is_same_node(delivery, requeue))
        return false;
    if (!is_same_node(find_original_enqueue(history, delivery), requeue))
        return false;

    /* If the delivering node went down, it no longer matters what it knew. */
    if (history_find_replica_loss(history, delivery->node, requeue) != NULL)
        return false;

    /* A replicated job carries its list of holders with it. */
    return event_find_first(history->events, requeue, FILTER(EVENT_SENT, "REPLJOB")) == NULL;
}

/* ---- Retry timer ---- */

static int64_t get_retry_us(const struct job_history *history)
{
    return history_get_retry_seconds(history) * SECOND_US;
}

/* Returns the longest delay that is too small a part of RETRY to be blamed for a redelivery. */
static int64_t get_tolerance_us(const struct job_history *history)
{
    return get_retry_us(history) / 10;
}

static bool resets_retry_timer(const struct event *event)
{
    if (event->kind == EVENT_JOB) {
        bool is_new_replica = event->queue.data != NULL;

        return is_new_replica || strcmp(event->word, "queued") == 0;
    }

    if (event->kind == EVENT_ARRIVED || event->kind == EVENT_REQUEST)
        return is_one_of(event->word, "QUEUED WORKING");
    return false;
}

/* Returns the last event that reset the timer behind `requeue`, or the first event if none is in the log. */
static const struct event *find_retry_start(const struct job_history *history, const struct event *requeue)
{
    for (const struct event *event = requeue - 1; event > history->events; event--) {
        if (is_same_node(event, requeue) && resets_retry_timer(event))
            return event;
    }
    return history->events;
}

/* Returns true if the node requeued the job immediately on thawing, before reading its pending messages. */
static bool was_requeued_on_thaw(const struct job_history *history, const struct event *requeue)
{
    const struct event *thawed =
        event_find_last(history->events, requeue, FILTER(EVENT_NODE, "thawed", .node = requeue->node));

    return thawed != NULL && thawed->at_us == requeue->at_us;
}

/* Returns when the timer behind `requeue` was due, not counting jitter, freezes or clock changes. */
static int64_t nominal_requeue_time_us(const struct job_history *history, const struct event *requeue)
{
    return find_retry_start(history, requeue)->at_us + get_retry_us(history);
}

/* Returns the latest time at which another node could have forwarded an ACK in time to prevent `requeue`. */
static int64_t ack_deadline_us(const struct job_history *history, const struct event *requeue)
{
    int64_t expiry_us = requeue->at_us;

    /* The timer of a frozen node expired some time before the node could act on it. */
    if (was_requeued_on_thaw(history, requeue))
        expiry_us = nominal_requeue_time_us(history, requeue) + JITTER_US;

    return expiry_us - MESSAGE_US;
}

/* Returns the time at which the node would have requeued the job if its clock had not been set forward. */
static int64_t requeue_time_without_skew_us(const struct job_history *history, const struct event *requeue)
{
    const struct event *timer_start = find_retry_start(history, requeue);
    int64_t latest_us = timer_start->at_us + get_retry_us(history) + JITTER_US;
    int64_t jump_us = history_clock_shift_us(requeue->node, timer_start, requeue);
    int64_t unskewed_us = requeue->at_us + jump_us;

    if (jump_us <= 0 || requeue->at_us >= latest_us)
        return requeue->at_us;

    /* A large jump fires the timer at once, so only part of the jump counts. */
    return unskewed_us < latest_us ? unskewed_us : latest_us;
}

/* Returns true if a clock change made the node requeue the job noticeably early. */
static bool is_requeue_early(const struct job_history *history, const struct event *requeue)
{
    return requeue_time_without_skew_us(history, requeue) - requeue->at_us > get_tolerance_us(history);
}

/* Returns true if `ack` came after the requeue only because a clock change brought the requeue forward. */
static bool is_ack_overtaken_by_skew(const struct job_history *history, const struct event *ack,
                                     const struct event *requeue)
{
    if (ack < requeue || !is_requeue_early(history, requeue))
        return false;
    return ack->at_us < requeue_time_without_skew_us(history, requeue);
}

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

/* Returns the first acknowledgment after the requeue was due, except those that answer another delivery. */
static const struct event *find_late_ack(const struct job_history *history, const struct event *delivery,
                                         const struct event *requeue)
{
    /* On a frozen node, the requeue was due at some point before it happened. */
    const struct event *begin = was_requeued_on_thaw(history, requeue) ? delivery : requeue;

    for (const struct event *event = begin; event < history->end; event++) {
        const struct event_filter delivered =
            FILTER(EVENT_JOB, "active", .by = "GETJOB", .from = event->from);
        const struct event *since;

        if (!history_event_is_ack(history, event))
            continue;

        /* For the worker that got `delivery`, only a second delivery counts as another one. */
        since = is_same_client(event, delivery) ? requeue : history->events;
        if (event_find_first(since, event, delivered) == NULL)
            return event;
    }
    return NULL;
}

/* Returns true if `ack` was sent early enough for the requeuing node to learn of it before `requeue`. */
static bool is_ack_in_time(const struct job_history *history, const struct event *ack,
                           const struct event *requeue)
{
    if (is_same_node(ack, requeue))
        return ack < requeue;
    return ack->at_us < ack_deadline_us(history, requeue);
}

/* Returns true if the redelivery should be blamed on the lateness of `ack`, meaning that an earlier
 * acknowledgment was possible and would have prevented it. */
static bool is_ack_too_late(const struct job_history *history, const struct redelivery *redelivery,
                            const struct event *ack)
{
    const struct event *delivery = redelivery->prev;
    const struct event *requeue = redelivery->first_requeue;
    const struct event *source = find_original_enqueue(history, redelivery->cur);
    const struct event_filter notification = FILTER(EVENT_SENT, "SETACK DELJOB", .node = source->node);

    /* This node would not have notified the requeuing node, however early the acknowledgment. */
    if (is_same_node(ack, delivery) && is_source_replica_untracked(history, delivery, requeue))
        return false;

    if (is_ack_overtaken_by_skew(history, ack, requeue))
        return true;
    if (is_ack_in_time(history, ack, requeue))
        return false;

    /* The worker had no chance if it only received the job after the deadline. */
    if (requeue < delivery || delivery->at_us > ack_deadline_us(history, requeue))
        return false;

    /* An earlier acknowledgment would have worked, unless a fault would have blocked its notification. */
    if (!history_request_was_executed(history, ack) || is_same_node(delivery, source))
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

    if (unexecuted < requeue)
        return unexecuted;

    /* Blame a late read, unless the fault that intercepted the request was active anyway. */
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
    const struct event *source = find_original_enqueue(history, redelivery->cur);
    const struct event_filter any_message = FILTER(EVENT_SENT, .from = ack->node, .node = source->node);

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

/* Returns the first enqueue since the delivery that preceded `delivery`, or NULL if it is not in the log. */
static const struct event *find_start_of_wait(const struct job_history *history, const struct event *delivery)
{
    const struct event *begin =
        event_find_last(history->events, delivery, FILTER(EVENT_JOB, "active", .by = "GETJOB"));

    if (begin == NULL)
        begin = history->events;
    return event_find_first(begin, delivery, FILTER(EVENT_JOB, "queued"));
}

/* Returns true if no fault would have stopped `ack` or its notifications had it been sent at `sent_us`. */
static bool would_earlier_ack_succeed(const struct job_history *history, const struct event *delivery,
                                      const struct event *ack, int64_t sent_us)
{
    const struct event_filter notification = FILTER(EVENT_SENT, "SETACK DELJOB", .from = ack->node);
    const struct event *next_delivery =
        event_find_first(delivery + 1, history->end, FILTER(EVENT_JOB, "active", .by = "GETJOB"));
    const struct event *then = ack;

    if (next_delivery == NULL)
        next_delivery = history->end;

    /* Find the last event at or before `sent_us`. */
    while (then > history->events && then->at_us > sent_us)
        then--;

    if (!history_request_was_executed(history, ack) &&
        was_intercepted_by_earlier_fault(history, ack, then + 1))
        return false;
    return !history_would_disrupt_message(history, notification, ack, then, next_delivery);
}

/* Returns true if the delivery was delayed, and `ack` would have been in time without that delay. The job was
 * ready for delivery at `queued`, and the worker asked for it at `requested`. */
static bool did_delay_make_ack_late(const struct job_history *history, const struct event *queued,
                                    const struct event *requested, const struct event *delivery,
                                    const struct event *ack)
{
    const struct event *deliverable = requested > queued ? requested : queued;
    int64_t delay_us = delivery->at_us - deliverable->at_us;
    int64_t undelayed_ack_us = ack->at_us - delay_us;
    int64_t clock_shift_us = history_clock_shift_us(queued->node, queued, delivery);

    if (delay_us <= get_tolerance_us(history))
        return false;

    /* Setting the clock back extended the retry period by the same amount. */
    if (clock_shift_us < 0)
        undelayed_ack_us += clock_shift_us;

    if (undelayed_ack_us > queued->at_us + get_retry_us(history))
        return false;
    return would_earlier_ack_succeed(history, delivery, ack, undelayed_ack_us);
}

/* Returns what held up a delivery that left the worker too little time to send `ack`: a GETJOB that a fault
 * interfered with, or the "down" event of the node that had queued the job. Returns NULL if nothing did. */
static const struct event *find_delivery_obstacle(const struct job_history *history,
                                                  const struct event *delivery, const struct event *ack)
{
    const struct event *queued = find_start_of_wait(history, delivery);
    const struct event *getjob =
        event_find_last(history->events, delivery, FILTER(EVENT_REQUEST, "GETJOB", .from = delivery->from));
    const struct event *requested;

    if (ack == NULL || getjob == NULL || queued == NULL)
        return NULL;

    /* If the node read the GETJOB late, the worker has been waiting since it arrived. */
    requested = history_find_unread_event(history, getjob);
    if (requested == NULL)
        requested = getjob;

    if (!did_delay_make_ack_late(history, queued, requested, delivery, ack))
        return NULL;

    if (history_has_getjob_fault(history, getjob, NULL, delivery))
        return getjob;
    if (history_has_getjob_fault(history, requested, NULL, delivery))
        return requested;
    return event_find_first(queued, delivery, FILTER(EVENT_NODE, "down", .node = queued->node));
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
    if (requeue->at_us - outage->at_us <= get_tolerance_us(history) + JITTER_US)
        return NULL;

    /* An acknowledgment would not have reached the requeuing node anyway. */
    if (is_source_replica_untracked(history, delivery, requeue))
        return NULL;
    if (history_would_disrupt_message(history, any_message, delivery, outage, redelivery->cur))
        return NULL;

    return outage;
}

/* Returns true if the redelivery depended on a change to the requeuing node's clock. `late_ack` may be NULL.
 */
static bool should_blame_clock_change(const struct job_history *history, const struct redelivery *redelivery,
                                      const struct event *late_ack)
{
    const struct event *requeue = redelivery->first_requeue;
    const struct event *down = history_find_next_down_event(history, requeue);
    int64_t unskewed_us = requeue_time_without_skew_us(history, requeue);

    /* The node would have gone down before its timer expired. */
    if (down != NULL && down->at_us < unskewed_us)
        return true;

    if (late_ack != NULL)
        return is_ack_overtaken_by_skew(history, late_ack, requeue);

    /* The job was redelivered while the worker should still have had time. */
    return is_requeue_early(history, requeue) && redelivery->cur->at_us <= unskewed_us;
}

/* Returns a QUEUED message that a fault kept from the requeuing node, if it would have restarted the retry
 * timer for long enough that `late_ack` was in time. Returns NULL otherwise. */
static const struct event *find_missed_queued_message(const struct job_history *history,
                                                      const struct redelivery *redelivery,
                                                      const struct event *late_ack)
{
    const struct event *requeue = redelivery->first_requeue;
    const struct event *queued = find_original_enqueue(history, redelivery->prev);
    const struct event_filter broadcast =
        FILTER(EVENT_SENT, "QUEUED", .from = queued->node, .node = requeue->node);
    const struct event *sent = event_find_last(history->events, queued, broadcast);

    if (late_ack == NULL || sent == NULL)
        return NULL;
    if (late_ack->at_us > queued->at_us + get_retry_us(history))
        return NULL;
    if (!history_has_disrupted_message(history, broadcast, sent, requeue))
        return NULL;
    return sent;
}

/* ---- Choosing the cause ---- */

static struct redelivery collect_redelivery(const struct job_history *history, const struct event *prev,
                                            const struct event *cur, const struct event *requeue)
{
    const struct event_filter retry = FILTER(EVENT_JOB, "queued", .by = "RETRY", .node = requeue->node);
    struct redelivery redelivery = {
        .prev = prev,
        .cur = cur,
        .requeue = requeue,
        .was_queued_twice = requeue < prev,
        .working = event_find_last(prev, requeue, FILTER(EVENT_REQUEST, "WORKING")),
        .ack = find_executed_ack(history, prev, cur),
    };

    /* WORKING takes the job out of the queue, so any requeue before it is irrelevant. */
    const struct event *since = redelivery.working != NULL ? redelivery.working : prev;
    const struct event *earlier_requeue = event_find_first(since, requeue, retry);

    redelivery.first_requeue = earlier_requeue != NULL ? earlier_requeue : requeue;
    redelivery.failed_ack = find_failed_ack(history, &redelivery);
    return redelivery;
}

/* Returns the event by which the worker needed the reply to its GETJOB. */
static const struct event *get_reply_deadline(const struct redelivery *redelivery)
{
    return redelivery->was_queued_twice ? redelivery->cur : redelivery->requeue;
}

/* Diagnoses a redelivery that `failed_ack` did not prevent. */
static struct diagnosis diagnose_failed_ack(const struct job_history *history,
                                            const struct redelivery *redelivery)
{
    const struct event *ack = redelivery->failed_ack;
    bool is_local_ackjob = is_one_of(ack->word, "ACKJOB") && is_same_node(ack, redelivery->prev);
    struct diagnosis diagnosis = {
        .cause = CAUSE_ACK_NOT_EXECUTED,
        .culprit = ack,
        .led_to_requeue = !redelivery->was_queued_twice && ack < redelivery->requeue,
    };

    /* In both of these cases, executing the request would not have been enough. */
    if (is_local_ackjob && is_source_replica_untracked(history, redelivery->prev, redelivery->requeue)) {
        diagnosis.cause = CAUSE_UNTRACKED_REPLICA;
    } else if (is_notification_blocked(history, redelivery)) {
        const struct event *obstacle = find_delivery_obstacle(history, redelivery->prev, ack);

        if (obstacle != NULL) {
            diagnosis.cause = CAUSE_LATE_DELIVERY;
            diagnosis.culprit = obstacle;
        }
    }
    return diagnosis;
}

/* Diagnoses a retry timer that expired while the worker had the job. The worker is blamed only if no fault
 * is. */
static struct diagnosis diagnose_expired_timer(const struct job_history *history,
                                               const struct redelivery *redelivery)
{
    const struct event *late_ack = find_late_ack(history, redelivery->prev, redelivery->first_requeue);
    const struct event *culprit;

    culprit = find_failed_working(history, redelivery);
    if (culprit != NULL)
        return (struct diagnosis){CAUSE_WORKING_FAILED, culprit, .led_to_requeue = true};

    /* A worker that did acknowledge the job in the end was not stopped by an outage. */
    if (late_ack == NULL) {
        culprit = find_decisive_outage(history, redelivery);
        if (culprit != NULL)
            return (struct diagnosis){CAUSE_OUTAGE, culprit, .led_to_requeue = true};
    }

    if (should_blame_clock_change(history, redelivery, late_ack))
        return (struct diagnosis){CAUSE_CLOCK_CHANGE, .late_ack = late_ack, .led_to_requeue = true};

    culprit = find_missed_queued_message(history, redelivery, late_ack);
    if (culprit != NULL)
        return (struct diagnosis){CAUSE_QUEUED_MISSED, culprit, .led_to_requeue = true};

    culprit = find_delivery_obstacle(history, redelivery->prev, late_ack);
    if (culprit != NULL)
        return (struct diagnosis){CAUSE_LATE_DELIVERY, culprit, .led_to_requeue = true};

    return (struct diagnosis){CAUSE_SLOW_WORKER, .late_ack = late_ack, .led_to_requeue = true};
}

/* Chooses the cause of a redelivery. Several may apply, so they are tried in order of precedence. */
static struct diagnosis diagnose(const struct job_history *history, const struct redelivery *redelivery)
{
    const struct event *prev = redelivery->prev;
    const struct event *cur = redelivery->cur;

    if (redelivery->was_queued_twice) {
        const struct event *ack = redelivery->ack != NULL ? redelivery->ack : redelivery->failed_ack;
        const struct event *obstacle = find_delivery_obstacle(history, prev, ack);

        if (obstacle != NULL)
            return (struct diagnosis){CAUSE_TRANSFER_BLOCKED, obstacle, .led_to_requeue = true};
    }

    if (should_blame_propagation(history, redelivery)) {
        bool was_queued_after_ack = find_original_enqueue(history, cur) > redelivery->ack;

        return (struct diagnosis){CAUSE_ACK_NOT_PROPAGATED, redelivery->ack,
                                  .led_to_requeue = was_queued_after_ack};
    }

    if (should_blame_failed_ack(history, redelivery))
        return diagnose_failed_ack(history, redelivery);

    if (history_is_reply_lost(history, prev, get_reply_deadline(redelivery)))
        return (struct diagnosis){CAUSE_REPLY_LOST, .led_to_requeue = !redelivery->was_queued_twice};

    if (redelivery->was_queued_twice) {
        /* After a full retry period, the job would have been redelivered even from a single queue. */
        if (cur->at_us - prev->at_us > get_retry_us(history) + get_tolerance_us(history))
            return (struct diagnosis){.cause = CAUSE_NO_ACK};
        return (struct diagnosis){.cause = CAUSE_QUEUED_TWICE};
    }

    return diagnose_expired_timer(history, redelivery);
}

/* ---- Wording: acknowledgments that did not reach every node ---- */

/* Explains how `node` acquired or queued a replica after it was notified of the acknowledgment. */
static void print_new_replica(const struct job_history *history, const char *node,
                              const struct event *notified, const struct event *end)
{
    const struct event_filter acquired =
        FILTER(EVENT_JOB, "active queued", .by = "REPLJOB YOURJOBS appendonly", .node = node);
    const struct event *replica = event_find_last(notified, end, acquired);
    const struct event *held;

    if (replica == NULL) {
        const struct event *queued =
            event_find_last(notified, end, FILTER(EVENT_JOB, "queued", .node = node));

        history_report(history, queued, "%s queued it afterward", node);
        return;
    }

    if (strcmp(replica->by, "appendonly") == 0) {
        history_set_advice(history, "stale-aof");
        history_report(history, replica, "%s reloaded it from an outdated append-only file", node);
        return;
    }

    /* The replica came in a message that the notification overtook. */
    history_report(history, replica, "%s reached %s only afterward", replica->by, node);
    held = event_find_first(history->events, replica, FILTER(EVENT_HELD, .message = replica->message));
    if (held != NULL)
        history_printf(history, " (%s)", history_cite_cause(history, held));
}

/* Explains why node `from` did not know that node `to` had a replica, and so never notified it. */
static void print_unknown_holder(const struct job_history *history, const char *from, const char *to,
                                 const struct event *end)
{
    const struct event *begin = history->events;
    const struct event_filter sender_has_job = FILTER(EVENT_JOB, .node = from);
    const struct event *exported =
        event_find_first(begin, end, FILTER(EVENT_ARRIVED, "YOURJOBS", .node = to));
    const struct event *imported =
        event_find_first(begin, end, FILTER(EVENT_ARRIVED, "YOURJOBS", .node = from, .from = to));
    const struct event *restarted = event_find_last(begin, end, FILTER(EVENT_NODE, "up", .node = from));

    history_printf(history, "%s did not notify %s, ", from, to);

    if (exported != NULL) {
        history_set_advice(history, "job-exported");
        history_report(history, exported, "which had imported the job from %s via YOURJOBS", exported->from);
    } else if (imported != NULL) {
        history_set_advice(history, "job-imported");
        history_report(history, imported, "from which it had imported the job via YOURJOBS");
    } else if (restarted != NULL && event_find_first(restarted, end, sender_has_job) == NULL) {
        history_set_advice(history, "job-imported");
        history_report(history, restarted, "because %s was down until then", from);
    } else if (event_find_first(begin, end, sender_has_job) != NULL) {
        history_set_advice(history, "job-imported");
        history_printf(history, "because it was unaware of that replica");
    } else {
        history_set_advice(history, "job-unknown");
        history_printf(history, "because it had no record of the job");
    }
}

/* Returns true if `event` is the first that a node logged for the job, and the node did not delete its
 * replica before `end`. This selects one event for each replica holder. */
static bool introduces_holder(const struct job_history *history, const struct event *event,
                              const struct event *end)
{
    const struct event_filter on_node = FILTER(EVENT_JOB, .node = event->node);

    if (event->kind != EVENT_JOB || event_find_first(history->events, event, on_node) != NULL)
        return false;
    return strcmp(event_find_last(event, end, on_node)->word, "gone") != 0;
}

/* Explains why `holder` did not reply SETACK to the WILLQUEUE that `requeuer` sent before requeuing the job.
 */
static void print_silent_holder(const struct job_history *history, const struct event *ack,
                                const char *holder, const char *requeuer, const struct event *end)
{
    const struct event_filter notification = FILTER(EVENT_SENT, "SETACK", .from = ack->node, .node = holder);
    const struct event_filter query = FILTER(EVENT_SENT, "WILLQUEUE", .from = requeuer, .node = holder);
    const struct event_filter reply = FILTER(EVENT_SENT, "SETACK", .from = holder, .node = requeuer);

    /* A holder that was notified may have gone down or never seen the query. */
    if (!history_has_disrupted_message(history, notification, ack, end)) {
        const struct event *down = history_find_replica_loss(history, holder, end);

        if (down != NULL) {
            history_report(history, down, ", and replica holder %s %s", holder,
                           history_describe_outage(down));
            return;
        }
        if (!history_has_disrupted_message(history, reply, ack, end)) {
            history_print_missing_messages(history, ", and ", query, ack, end);
            return;
        }
    }

    /* The missed notification is irrelevant if a link fault kept the query from the holder anyway. */
    if (history_has_disrupted_message(history, query, ack, end) &&
        history_find_outage(history, holder, end) == NULL)
        return;
    history_print_missing_messages(history, ", and ", notification, ack, end);
}

/* Explains why the acknowledging node did not make up for a missing SETACK. It resends the message, and it
 * also replies SETACK to the WILLQUEUE that precedes a requeue. */
static void print_missing_resend(const struct job_history *history, const struct event *ack,
                                 const char *requeuer, const struct event *end)
{
    const struct event_filter notification = FILTER(EVENT_SENT, "SETACK DELJOB", .node = requeuer);
    const struct event_filter query = FILTER(EVENT_SENT, "WILLQUEUE", .from = requeuer, .node = ack->node);
    const struct event *down;
    const struct event *last_sent;

    /* A fault that was still active has already been named, and needs no further explanation. */
    if (history_would_disrupt_message(history, notification, ack, end, end))
        return;

    if (history_print_missing_messages(history, ", and ", query, ack, end))
        return;

    /* Blame a crash only if a resend would have been due before the requeue. */
    down = event_find_first(ack, end, FILTER(EVENT_NODE, "down", .node = ack->node));
    if (down == NULL)
        return;
    last_sent = event_find_last(ack, down, notification);
    if (last_sent == NULL)
        return;
    if (end->at_us - last_sent->at_us > SETACK_RESEND_US + JITTER_US)
        history_report(history, down, ", and %s %s before it could resend SETACK to %s", ack->node,
                       history_describe_outage(down), requeuer);
}

/* Explains why the fallbacks that ACKJOB has for a missing SETACK did not prevent the redelivery either. */
static void print_failed_fallbacks(const struct job_history *history, const struct event *ack,
                                   const char *requeuer, const struct event *end)
{
    print_missing_resend(history, ack, requeuer, end);

    for (const struct event *event = history->events; event < end; event++) {
        bool is_third_node = strcmp(event->node, requeuer) != 0 && !is_same_node(event, ack);

        if (is_third_node && introduces_holder(history, event, end))
            print_silent_holder(history, ack, event->node, requeuer, end);
    }
}

/* Adds a clause if the notification would have arrived in time but for a change to the requeuing node's
 * clock. */
static void print_skew_before_notification(const struct job_history *history, const struct event *ack,
                                           const struct event *requeue)
{
    const struct event_filter notification =
        FILTER(EVENT_ARRIVED, "SETACK DELJOB", .node = requeue->node, .from = ack->node);
    const struct event *arrived = event_find_first(requeue, history->end, notification);
    int64_t arrived_us = arrived != NULL ? arrived->at_us : history->log->now_us;

    if (arrived_us < requeue_time_without_skew_us(history, requeue)) {
        history_printf(history, ", and ");
        history_print_skew(history, requeue->node, requeue);
    }
}

/* Explains why `node` had not learned of `ack` when it gave out the job at `end`. `was_requeued` is false if
 * the job was already in its queue at the time of the acknowledgment. */
static void print_missed_ack(const struct job_history *history, const struct event *ack, const char *node,
                             const struct event *end, bool was_requeued)
{
    const struct event_filter notification = FILTER(EVENT_SENT, "SETACK DELJOB", .node = node);

    /* Messages sent after the requeue could not have prevented it. */
    if (was_requeued)
        end = event_find_first(ack, end, FILTER(EVENT_JOB, "queued", .node = node));

    if (!history_print_missed_notification(history, "", notification, ack, end)) {
        print_unknown_holder(history, ack->node, node, end);
        return;
    }

    if (was_requeued) {
        print_skew_before_notification(history, ack, end);

        /* A thawing node requeues the job before it reads any message, so no fallback could have helped. */
        if (was_requeued_on_thaw(history, end))
            return;
    }

    if (is_one_of(ack->word, "ACKJOB"))
        print_failed_fallbacks(history, ack, node, end);
}

/* Returns the event in which `node` learned of `ack`, or NULL if it had not by `end`. */
static const struct event *find_notification(const struct event *ack, const char *node,
                                             const struct event *end)
{
    const struct event *applied =
        event_find_first(ack, end, FILTER(EVENT_JOB, "acked gone", .by = "SETACK " ACKS, .node = node));

    if (applied != NULL)
        return applied;

    /* A node without a replica logs only the arrival of the message. */
    return event_find_first(ack, end, FILTER(EVENT_ARRIVED, "SETACK DELJOB", .node = node));
}

/* Explains why the job was redelivered even though a node had already executed an acknowledgment for it. */
static void print_unpropagated_ack(const struct job_history *history, const struct event *ack,
                                   const struct event *delivery)
{
    const struct origin origin = trace_delivery(history, delivery, ack);
    const char *node = origin.queued->node;
    const struct event *end = origin.dequeued;
    const struct event *notified;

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

    /* If the job had already left its origin, only the delivering node could have stopped it. */
    if (origin.dequeued < ack) {
        node = delivery->node;
        end = delivery;
    }

    notified = find_notification(ack, node, end);
    if (notified != NULL)
        print_new_replica(history, node, notified, end);
    else
        print_missed_ack(history, ack, node, end, origin.queued > ack);
}

/* ---- Wording: requests that were not executed ---- */

static const char *get_unexecuted_ack_advice(const struct job_history *history, const struct event *ack)
{
    if (ack->kind == EVENT_UNREAD)
        return ack->is_refused ? "ack-node-down" : "ack-node-frozen";
    if (history_find_result(history, ack, EVENT_HIT) != NULL)
        return "ack-not-executed";
    return "ack-rejected";
}

/* Explains why a request was not executed in time to prevent `requeue`. */
static void print_unexecuted_request(const struct job_history *history, const struct event *request,
                                     const struct event *requeue)
{
    const struct event_filter same_request = FILTER(EVENT_REQUEST, request->word, .from = request->from);
    const struct event *read_later = event_find_first(request + 1, history->end, same_request);

    history_printf(history, "%s sent %s, but ", request->from, request->word);
    history_print_unexecuted_request(history, request);

    /* A clock change shares the blame if the node would otherwise have read the request in time. */
    if (read_later == NULL || request > requeue)
        return;
    if (read_later->at_us < requeue_time_without_skew_us(history, requeue)) {
        history_printf(history, ", and ");
        history_print_skew(history, requeue->node, requeue);
    }
}

static void print_failed_working(const struct job_history *history, const struct event *working,
                                 const struct event *requeue)
{
    const struct event_filter broadcast =
        FILTER(EVENT_SENT, "WORKING", .from = working->node, .node = requeue->node);

    history_set_advice(history, "working-failed");
    if (!history_request_was_executed(history, working)) {
        print_unexecuted_request(history, working, requeue);
        return;
    }

    history_report(history, working, "%s was still processing the job, but ", working->from);
    history_print_missing_messages(history, "", broadcast, working, requeue);
}

/* ---- Wording: job queued on two nodes ---- */

/* Explains why `requeue` did not cancel the earlier enqueue `queued`, or the reverse, by the event `end`. */
static void print_why_both_stayed_queued(const struct job_history *history, const struct event *queued,
                                         const struct event *requeue, const struct event *end)
{
    const char *holder = queued->node;
    const char *requeuer = requeue->node;
    const struct event_filter sent = FILTER(EVENT_SENT, "QUEUED WILLQUEUE", .from = requeuer, .node = holder);
    const struct event_filter arrived =
        FILTER(EVENT_ARRIVED, "QUEUED WILLQUEUE", .from = requeuer, .node = holder);

    if (is_requeue_early(history, requeue)) {
        history_printf(history, "because ");
        history_print_skew(history, requeuer, requeue);
    } else if (was_requeued_on_thaw(history, requeue)) {
        const struct event *frozen =
            event_find_last(history->events, requeue, FILTER(EVENT_NODE, "frozen", .node = requeuer));

        history_report(history, frozen, "because %s was frozen", requeuer);
    } else if (history_find_missing_message(history, sent, queued, end) != NULL) {
        history_print_missing_messages(history, "because ", sent, queued, end);
    } else if (event_find_first(queued, end, arrived) == NULL) {
        history_printf(history, "because ");
        print_unknown_holder(history, requeuer, holder, end);
    } else {
        /* Even a notified node may keep the job queued (§8.6). */
        history_printf(history, "and neither node dequeued it");
    }
}

static void print_double_enqueue(const struct job_history *history, const struct redelivery *redelivery)
{
    const struct event *requeue = redelivery->requeue;
    const struct event *other_delivery = redelivery->prev;
    const struct event *queued;
    const char *holder;

    /* Find the enqueue behind the delivery that `requeue` did not lead to. */
    if (find_original_enqueue(history, redelivery->prev) == requeue)
        other_delivery = redelivery->cur;
    queued = trace_delivery(history, other_delivery, requeue).queued;
    holder = queued->node;

    /* If one node queued the job both times, it had exported it in between. */
    if (is_same_node(queued, requeue)) {
        const struct event_filter transfer = FILTER(EVENT_SENT, "YOURJOBS", .from = requeue->node);
        bool was_in_transit = history_find_missing_message(history, transfer, queued, requeue) != NULL;

        if (was_in_transit && !was_requeued_on_thaw(history, requeue)) {
            history_print_missing_messages(history, "", transfer, queued, requeue);
            history_printf(history, " when %s requeued the job", requeue->node);
            return;
        }
        holder = other_delivery->node;
    }

    history_report(history, queued, "%s queued the job while it was still queued on %s, ", requeue->node,
                   holder);
    print_why_both_stayed_queued(history, queued, requeue, redelivery->prev);
}

/* Explains that the QUEUED message `sent` did not restart the timer behind `requeue`. */
static void print_missed_queued_message(const struct job_history *history, const struct event *delivery,
                                        const struct event *sent, const struct event *requeue)
{
    const struct event *queued = find_original_enqueue(history, delivery);
    const struct event_filter broadcast =
        FILTER(EVENT_SENT, "QUEUED", .from = sent->from, .node = sent->node);

    history_report(history, queued, "%s had queued the job, but ", queued->node);
    history_print_missing_messages(history, "", broadcast, sent, requeue);
}

/* ---- Wording: late deliveries ---- */

/* Describes an event returned by find_delivery_obstacle. */
static void print_delivery_obstacle(const struct job_history *history, const struct event *obstacle,
                                    const struct event *delivery)
{
    if (obstacle->kind == EVENT_NODE)
        history_report(history, obstacle, "%s %s with the job in its queue", obstacle->node,
                       history_describe_outage(obstacle));
    else
        history_print_failed_getjob(history, obstacle, NULL, delivery);
}

static void print_blocked_transfer(const struct job_history *history, const struct redelivery *redelivery,
                                   const struct event *obstacle)
{
    const struct event *ack = redelivery->ack;
    const struct event *prev_origin = find_original_enqueue(history, redelivery->prev);
    const struct event *cur_origin = find_original_enqueue(history, redelivery->cur);

    print_delivery_obstacle(history, obstacle, redelivery->prev);
    history_set_advice(history, "transfer-blocked");

    /* Add why the acknowledgment did not remove the job from the other queue. */
    if (ack != NULL && strcmp(prev_origin->by, "RETRY") != 0) {
        const struct event_filter any_message =
            FILTER(EVENT_SENT, .from = ack->node, .node = cur_origin->node);

        history_print_missing_messages(history, ", and ", any_message, ack, redelivery->cur);
    }
}

/* ---- Wording: slow workers ---- */

/* Returns the size of the job's GETJOB batch if the client acknowledged other jobs first, or 1 otherwise. */
static int get_getjob_batch_size(const struct job_history *history, const struct event *delivery,
                                 const struct event *requeue)
{
    const struct event_filter delivered = FILTER(EVENT_JOB, "active", .by = "GETJOB", .from = delivery->from);
    const struct event_filter acknowledged = FILTER(EVENT_REQUEST, ACKS, .from = delivery->from);

    /* The other jobs are not part of this job's history, so search the whole log. */
    const struct event *batch_begin = job_events_lower_bound(history->log, delivery->at_us);
    const struct event *batch_end = job_events_lower_bound(history->log, delivery->at_us + 1);
    const struct event *deadline = job_events_lower_bound(history->log, requeue->at_us);
    int size = 0;

    for (const struct event *event = batch_begin; event < batch_end; event++) {
        if (event_matches(event, &delivered))
            size++;
    }

    if (size < 2 || event_find_first(batch_end, deadline, acknowledged) == NULL)
        return 1;
    return size;
}

/* The figures in the diagnosis of a slow worker. Durations start at the last WORKING, or else at the
 * delivery. */
struct worker_timing {
    int batch_size;
    int64_t available_us;   /* time until the retry timer expired */
    int64_t taken_us;       /* time until the acknowledgment, or 0 if there was none */
    bool had_partial_retry; /* true if the worker must be measured against available_us rather than RETRY */
    bool is_visibly_late;   /* true if taken_us, as printed, exceeds the time that it is measured against */
};

static struct worker_timing measure_worker(const struct job_history *history,
                                           const struct redelivery *redelivery, const struct event *late_ack)
{
    const int64_t precision_us = 1000; /* durations are printed in whole milliseconds */
    const struct event *requeue = redelivery->first_requeue;
    const struct event *start = redelivery->working != NULL ? redelivery->working : redelivery->prev;
    int64_t retry_us = get_retry_us(history);
    struct worker_timing timing = {
        .batch_size = get_getjob_batch_size(history, redelivery->prev, requeue),
        .available_us = requeue->at_us - start->at_us,
    };

    /* The timer of a frozen node expired some time before the node could act on it. */
    if (was_requeued_on_thaw(history, requeue)) {
        int64_t expiry_us = nominal_requeue_time_us(history, requeue);

        if (expiry_us > start->at_us)
            timing.available_us = expiry_us - start->at_us;
    }
    timing.had_partial_retry = timing.available_us < retry_us - get_tolerance_us(history) - JITTER_US;

    if (late_ack == NULL)
        return timing;
    timing.taken_us = late_ack->at_us - start->at_us;

    /* Never claim that a worker took longer than RETRY when the printed figures say otherwise. */
    if (timing.taken_us < retry_us + precision_us)
        timing.had_partial_retry = true;

    if (timing.had_partial_retry)
        timing.is_visibly_late = timing.taken_us >= timing.available_us + precision_us;
    else
        timing.is_visibly_late = true;
    return timing;
}

static const char *get_slow_worker_advice(const struct redelivery *redelivery,
                                          const struct worker_timing *timing)
{
    if (timing->batch_size > 1)
        return "slow-batch";
    if (redelivery->working != NULL)
        return "working-expired";
    if (!timing->is_visibly_late)
        return "no-ack";
    if (timing->had_partial_retry)
        return "retry-partly-elapsed";
    return "slow-worker";
}

/* Writes "RETRY 5 s" or "the remaining 2 s of RETRY 5 s". */
static void print_time_limit(const struct job_history *history, const struct worker_timing *timing)
{
    if (timing->had_partial_retry)
        history_printf(history, "the remaining %.*f s of ", SECONDS(timing->available_us));
    history_print_retry(history);
}

static void print_slow_worker(const struct job_history *history, const struct redelivery *redelivery,
                              const struct event *late_ack)
{
    const struct event *requeue = redelivery->first_requeue;
    const struct worker_timing timing = measure_worker(history, redelivery, late_ack);
    const char *after_working = redelivery->working != NULL ? " after WORKING" : "";
    const char *job = "the job";

    history_set_advice(history, get_slow_worker_advice(redelivery, &timing));

    if (timing.available_us == 0) {
        history_report(history, requeue, "the retry timer on %s expired at the same moment", requeue->node);
        return;
    }

    history_report(history, redelivery->working, "%s", redelivery->prev->from);
    if (timing.batch_size > 1) {
        history_printf(history, " received a batch of %d jobs and", timing.batch_size);
        job = "this one";
    }

    if (timing.is_visibly_late) {
        history_report(history, late_ack, " took %.*f s to acknowledge %s%s, longer than ",
                       SECONDS(timing.taken_us), job, after_working);
        print_time_limit(history, &timing);
    } else {
        history_printf(history, " did not acknowledge %s within ", job);
        print_time_limit(history, &timing);
        history_printf(history, "%s", after_working);
    }
}

/* ---- Wording: the diagnosis ---- */

static void print_cause(const struct job_history *history, const struct redelivery *redelivery,
                        const struct diagnosis *diagnosis)
{
    const struct event *prev = redelivery->prev;
    const struct event *requeue = redelivery->requeue;
    const struct event *culprit = diagnosis->culprit;

    switch (diagnosis->cause) {
    case CAUSE_TRANSFER_BLOCKED:
        print_blocked_transfer(history, redelivery, culprit);
        break;
    case CAUSE_ACK_NOT_PROPAGATED:
        print_unpropagated_ack(history, culprit, redelivery->cur);
        break;
    case CAUSE_UNTRACKED_REPLICA:
        print_unknown_holder(history, prev->node, requeue->node, requeue);
        break;
    case CAUSE_ACK_NOT_EXECUTED:
        history_set_advice(history, get_unexecuted_ack_advice(history, culprit));
        print_unexecuted_request(history, culprit, requeue);
        break;
    case CAUSE_LATE_DELIVERY:
        history_set_advice(history, "late-delivery");
        print_delivery_obstacle(history, culprit, prev);
        break;
    case CAUSE_REPLY_LOST:
        history_print_lost_reply(history, prev, get_reply_deadline(redelivery));
        break;
    case CAUSE_QUEUED_TWICE:
        print_double_enqueue(history, redelivery);
        history_set_advice(history, "queued-twice"); /* overrides the advice for the details */
        break;
    case CAUSE_NO_ACK:
        history_set_advice(history, "no-ack");
        history_printf(history, "%s did not acknowledge the job within ", prev->from);
        history_print_retry(history);
        break;
    case CAUSE_WORKING_FAILED:
        print_failed_working(history, culprit, requeue);
        break;
    case CAUSE_OUTAGE:
        history_set_advice(history,
                           is_one_of(culprit->word, "down") ? "crash-before-ack" : "stall-before-ack");
        history_report(history, culprit, "%s %s before %s acknowledged the job", culprit->node,
                       history_describe_outage(culprit), prev->from);
        break;
    case CAUSE_CLOCK_CHANGE:
        history_set_advice(history, "stall-before-ack");
        history_print_skew(history, requeue->node, redelivery->first_requeue);
        history_report(history, diagnosis->late_ack, " before %s acknowledged the job", prev->from);
        break;
    case CAUSE_QUEUED_MISSED:
        history_set_advice(history, "queued-twice");
        print_missed_queued_message(history, prev, culprit, redelivery->first_requeue);
        break;
    case CAUSE_SLOW_WORKER:
        print_slow_worker(history, redelivery, diagnosis->late_ack);
        break;
    }
}

/* Writes the cause, followed by the requeue that it led to. */
static void print_diagnosis(const struct job_history *history, const struct redelivery *redelivery,
                            const struct diagnosis *diagnosis)
{
    const struct event *requeue = redelivery->requeue;
    bool was_job_mentioned;

    history_cite(history, redelivery->ack);
    print_cause(history, redelivery, diagnosis);
    if (!diagnosis->led_to_requeue)
        return;

    /* The node that missed the acknowledgment is the one behind the later delivery. */
    if (diagnosis->cause == CAUSE_ACK_NOT_PROPAGATED)
        requeue = find_original_enqueue(history, redelivery->cur);

    was_job_mentioned = strstr(buffer_bytes(history->out).data, "the job") != NULL;
    history_printf(history, ", so %s requeued %s", requeue->node, was_job_mentioned ? "it" : "the job");
}

/* ---- Entry point ---- */

/* Returns true if a client's command caused the enqueue, as opposed to a timer or another node. */
static bool is_requeued_by_client(const struct event *enqueue)
{
    return enqueue->from[0] != '\0' && is_one_of(enqueue->by, "NACK ENQUEUE");
}

/* Returns true if the log has enough events to explain why the job was delivered again after `prev`. */
static bool is_cause_in_log(const struct job_history *history, const struct event *prev,
                            const struct event *prev_enqueue, const struct event *cur_enqueue)
{
    if (cur_enqueue == NULL)
        return false;
    if (history->has_start)
        return prev_enqueue != NULL;

    /* A client's request is the only cause that does not depend on the job's earlier events. */
    return is_requeued_by_client(cur_enqueue) && cur_enqueue > prev;
}

void explain_duplicate(const struct job_history *history, const struct event *prev, const struct event *cur)
{
    const struct event *queued = find_original_enqueue(history, prev);
    const struct event *requeue = find_original_enqueue(history, cur);
    bool is_explainable = is_cause_in_log(history, prev, queued, requeue);

    /* If two nodes had the job queued, the one that queued it last may have delivered it first. */
    if (queued != NULL && requeue != NULL && requeue < queued) {
        const struct event *earlier = requeue;

        requeue = queued;
        queued = earlier;
    }

    if (!is_explainable) {
        history_printf(history, "the cause may predate the log or involve a node in another process");
    } else if (is_one_of(requeue->by, "GOTJOB")) {
        history_set_advice(history, "slow-replication");
        history_report(history, queued, "%s queued the job while %s was still replicating it", queued->node,
                       requeue->node);
    } else if (is_requeued_by_client(requeue)) {
        history_set_advice(history, "client-request");
        history_printf(history, "%s requeued the job with %s", requeue->from, requeue->by);
    } else {
        const struct redelivery redelivery = collect_redelivery(history, prev, cur, requeue);
        const struct diagnosis diagnosis = diagnose(history, &redelivery);

        print_diagnosis(history, &redelivery, &diagnosis);
    }

    history_cite(history, requeue);
}
