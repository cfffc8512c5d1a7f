/* SPDX-License-Identifier: MIT */
#include "mockd/why/duplicate_cause.h"

#include "mockd/why/history_getjob.h"
#include "mockd/why/history_requests.h"

/* ---- Acknowledgments ---- */

/* Returns the first acknowledgment of the earlier delivery, or NULL if there is none. */
static const struct log_event *find_ack(const struct job_history *history,
                                        const struct redelivery *redelivery)
{
    for (const struct log_event *event = redelivery->prev; event < history->end; event++) {
        const struct log_filter delivery_to_client =
            FILTER(EVENT_JOB, "active", .by = "GETJOB", .from = event->from);

        /* A client that received the job after `prev` is acknowledging that later delivery instead. */
        if (history_event_is_ack(history, event) &&
            log_find_first(redelivery->prev + 1, event, delivery_to_client) == NULL)
            return event;
    }
    return NULL;
}

/* Returns redelivery->ack if it can only be the answer to the earlier delivery, or NULL. A worker with a
 * connection pool may be acknowledging any delivery, and so may a client that received the job twice. */
static const struct log_event *find_own_ack(const struct job_history *history,
                                            const struct redelivery *redelivery)
{
    const struct log_event *prev = redelivery->prev;
    const struct log_filter delivery = FILTER(EVENT_JOB, "active", .by = "GETJOB", .from = prev->from);

    if (redelivery->ack == NULL || !is_same_client(redelivery->ack, prev))
        return NULL;
    return log_find_first(history->events, prev, delivery) == NULL ? redelivery->ack : NULL;
}

static const struct log_event *find_executed_ack(const struct job_history *history,
                                                 const struct log_event *begin, const struct log_event *end)
{
    for (const struct log_event *event = begin; event < end; event++) {
        if (history_event_is_ack(history, event) && request_was_executed(event))
            return event;
    }
    return NULL;
}

static bool is_ack_timely(const struct job_history *history, const struct redelivery *redelivery)
{
    const struct log_event *ack = redelivery->ack;
    const struct log_event *start = redelivery->working != NULL ? redelivery->working : redelivery->prev;
    const struct log_event *deadline =
        redelivery->was_queued_twice ? redelivery->cur : redelivery->first_requeue;

    /* Also check the elapsed time, because an outage can postpone the requeue beyond RETRY. */
    return ack != NULL && ack < deadline && ack->at_us - start->at_us < history_get_retry_us(history);
}

/* ---- Faults ---- */

/* Returns the GETJOB of the earlier delivery if a fault delayed the transfer of the job, or NULL. */
static const struct log_event *find_blocked_getjob(const struct job_history *history,
                                                   const struct redelivery *redelivery)
{
    const struct log_event *prev = redelivery->prev;
    const struct log_event *enqueue = log_find_first(history->events, prev, FILTER(EVENT_JOB, "queued"));
    const struct log_event *getjob =
        log_find_last(history->events, prev, FILTER(EVENT_REQUEST, "GETJOB", .from = prev->from));

    /* A GETJOB on the node that queued the job needs no transfer. */
    if (getjob == NULL || is_same_node(getjob, enqueue))
        return NULL;

    /* The fault is to blame only if the worker was already waiting well before the requeue. */
    if (redelivery->requeue->at_us - getjob->at_us <= history_get_tolerance_us(history))
        return NULL;
    return history_has_getjob_fault(history, getjob, prev) ? getjob : NULL;
}

/* Returns true if `event` is the crash or restart of a node that played no part in the redelivery, or the
 * loss of a message to that node. `enqueue` is the enqueue that led to the earlier delivery. */
static bool is_unrelated_crash(const struct redelivery *redelivery, const struct log_event *enqueue,
                               const struct log_event *event)
{
    if (is_same_node(event, redelivery->prev) || is_same_node(event, redelivery->requeue))
        return false;

    /* The node that queued the job matters only until the worker has received it. */
    if (is_same_node(event, enqueue) && event < redelivery->prev)
        return false;

    if (event->kind == EVENT_LOST)
        return !log_event_is_caused_by_fault(event);
    return event->kind == EVENT_NODE && is_one_of(event->word, "down up");
}

/* Returns true if anything but an unrelated crash disturbed the job before its redelivery. */
static bool was_disturbed(const struct job_history *history, const struct redelivery *redelivery)
{
    const struct log_event *enqueue = history_find_original_enqueue(history, redelivery->prev);

    for (const struct log_event *event = enqueue; event < redelivery->cur; event++) {
        if (log_event_is_disturbance(event) && !is_unrelated_crash(redelivery, enqueue, event))
            return true;
    }
    return false;
}

/* Returns the outage of the worker's node if the outage alone prevented the acknowledgment, or NULL. */
static const struct log_event *find_decisive_outage(const struct job_history *history,
                                                    const struct redelivery *redelivery)
{
    const struct log_event *prev = redelivery->prev;
    const struct log_event *requeue = redelivery->first_requeue;
    const struct log_event *outage;

    /* The outage did not stop a worker that eventually sent an acknowledgment. */
    if (redelivery->ack != NULL)
        return NULL;

    /* A crash disconnects the worker even if the node restarts, but a freeze matters only while it lasts. */
    outage = log_find_first(prev, requeue, FILTER(EVENT_NODE, "down", .node = prev->node));
    if (outage == NULL)
        outage = history_find_outage(history, prev->node, requeue);
    if (outage == NULL)
        return NULL;

    /* If the outage began just before the requeue, the worker had already used nearly all of RETRY. */
    if (requeue->at_us - outage->at_us <= history_get_tolerance_us(history) + JITTER_US)
        return NULL;

    /* Even without the outage, a link fault might have kept an acknowledgment from reaching other nodes. */
    for (const struct log_event *event = prev; event < requeue; event++) {
        if (event->message != 0 && log_event_is_caused_by_fault(event))
            return NULL;
    }
    return outage;
}

/* Returns true if the delivering node may be unaware of the replica on the requeuing node (S-05), so that
 * even a timely acknowledgment might not have prevented the requeue. */
static bool is_replica_untracked(const struct job_history *history, const struct redelivery *redelivery)
{
    if (is_same_node(redelivery->prev, redelivery->requeue))
        return false;

    /* Nodes learn of the other holders from replication, but not from a YOURJOBS transfer. */
    return log_find_first(history->events, redelivery->requeue, FILTER(EVENT_SENT, "REPLJOB")) == NULL;
}

/* ---- Choosing the cause ---- */

static const struct duplicate_diagnosis unexplained = {.cause = CAUSE_UNEXPLAINED};

/* Fills in the remaining fields of `redelivery`, whose `prev`, `cur` and `requeue` must already be set. */
static void collect_retry_events(const struct job_history *history, struct redelivery *redelivery)
{
    const struct log_event *prev = redelivery->prev;
    const struct log_event *requeue = redelivery->requeue;
    const struct log_filter retry = FILTER(EVENT_JOB, "queued", .by = "RETRY", .node = requeue->node);
    const struct log_event *working = log_find_last(prev, requeue, FILTER(EVENT_REQUEST, "WORKING"));

    /* WORKING removes the job from the queue, so ignore requeues before the last WORKING. */
    const struct log_event *since = working != NULL ? working : prev;
    const struct log_event *earlier_requeue = log_find_first(since, requeue, retry);

    redelivery->was_queued_twice = requeue < prev;
    redelivery->reply_deadline = redelivery->was_queued_twice ? redelivery->cur : requeue;
    redelivery->first_requeue = earlier_requeue != NULL ? earlier_requeue : requeue;
    redelivery->working = working;
    redelivery->ack = find_ack(history, redelivery);
}

static struct duplicate_diagnosis diagnose_timely_ack(const struct job_history *history,
                                                      const struct redelivery *redelivery)
{
    const struct log_event *deadline = redelivery->was_queued_twice ? redelivery->cur : redelivery->requeue;
    const struct log_event *executed = find_executed_ack(history, redelivery->prev, deadline);

    if (redelivery->was_queued_twice) {
        const struct log_event *getjob = find_blocked_getjob(history, redelivery);

        if (getjob != NULL)
            return (struct duplicate_diagnosis){CAUSE_TRANSFER_BLOCKED, getjob, true};
    }

    if (executed != NULL) {
        bool was_queued_after_ack = history_find_original_enqueue(history, redelivery->cur) > executed;

        return (struct duplicate_diagnosis){CAUSE_ACK_NOT_PROPAGATED, executed, was_queued_after_ack};
    }

    /* If the acknowledgment was read late and also triggered a fault, there are two possible causes. */
    if (redelivery->ack->kind == EVENT_UNREAD &&
        log_find_first(redelivery->ack, deadline, FILTER(EVENT_HIT, .from = redelivery->ack->from)) != NULL)
        return unexplained;

    return (struct duplicate_diagnosis){CAUSE_ACK_NOT_EXECUTED, redelivery->ack,
                                        !redelivery->was_queued_twice};
}

/* Diagnoses a redelivery caused by a retry timer. The worker is blamed only if nothing else went wrong. */
static struct duplicate_diagnosis diagnose_retry(const struct job_history *history,
                                                 const struct redelivery *redelivery)
{
    const struct log_event *prev = redelivery->prev;
    const struct log_event *abandoned;
    const struct log_event *outage;

    if (is_ack_timely(history, redelivery))
        return diagnose_timely_ack(history, redelivery);

    if (history_is_reply_lost(history, prev, redelivery->reply_deadline))
        return (struct duplicate_diagnosis){CAUSE_REPLY_LOST, NULL, !redelivery->was_queued_twice};

    /* The clock also gives up on a job whose worker was cut off, but then the outage is the cause. */
    outage = find_decisive_outage(history, redelivery);
    abandoned = log_find_first(prev, redelivery->requeue, FILTER(EVENT_ABANDONED));
    if (abandoned != NULL && outage == NULL)
        return (struct duplicate_diagnosis){CAUSE_ABANDONED, abandoned, false};

    if (redelivery->was_queued_twice || is_replica_untracked(history, redelivery))
        return unexplained;

    if (!was_disturbed(history, redelivery))
        return (struct duplicate_diagnosis){CAUSE_SLOW_WORKER, find_own_ack(history, redelivery), true};

    if (outage != NULL)
        return (struct duplicate_diagnosis){CAUSE_OUTAGE, outage, true};

    return unexplained;
}

static bool is_requeued_by_client(const struct log_event *enqueue)
{
    return enqueue->from[0] != '\0' && is_one_of(enqueue->by, "NACK ENQUEUE");
}

struct duplicate_diagnosis duplicate_diagnose(const struct job_history *history, const struct log_event *prev,
                                              const struct log_event *cur, struct redelivery *redelivery)
{
    const struct duplicate_diagnosis unknown = {.cause = CAUSE_UNKNOWN};
    const struct log_event *prev_enqueue = history_find_original_enqueue(history, prev);
    const struct log_event *cur_enqueue = history_find_original_enqueue(history, cur);

    /* If the job was queued on two nodes, the deliveries can occur in the opposite order to the enqueues. */
    bool is_reversed = prev_enqueue != NULL && cur_enqueue != NULL && cur_enqueue < prev_enqueue;
    const struct log_event *requeue = is_reversed ? prev_enqueue : cur_enqueue;

    *redelivery = (struct redelivery){.prev = prev, .cur = cur, .requeue = requeue};

    if (cur_enqueue == NULL)
        return unknown;

    /* If the job's early events are missing from the log, only NACK or ENQUEUE can be diagnosed reliably. */
    if (!history->has_start) {
        if (is_requeued_by_client(cur_enqueue) && cur_enqueue > prev)
            return (struct duplicate_diagnosis){.cause = CAUSE_CLIENT_REQUEST};
        return unknown;
    }

    if (prev_enqueue == NULL)
        return unknown;

    if (is_requeued_by_client(requeue))
        return (struct duplicate_diagnosis){.cause = CAUSE_CLIENT_REQUEST};
    if (!is_one_of(requeue->by, "RETRY"))
        return unexplained;

    collect_retry_events(history, redelivery);
    return diagnose_retry(history, redelivery);
}
