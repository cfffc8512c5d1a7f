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

        /* A client that has received the job since is acknowledging a delivery of its own. */
        if (history_event_is_ack(history, event) &&
            log_find_first(redelivery->prev + 1, event, delivery_to_client) == NULL)
            return event;
    }
    return NULL;
}

/* Returns the first acknowledgment in [begin, end) that a node executed, or NULL. */
static const struct log_event *find_executed_ack(const struct job_history *history,
                                                 const struct log_event *begin, const struct log_event *end)
{
    for (const struct log_event *event = begin; event < end; event++) {
        if (history_event_is_ack(history, event) && request_was_executed(event))
            return event;
    }
    return NULL;
}

/* Returns true if the worker sent its acknowledgment in time to prevent the redelivery. */
static bool is_ack_timely(const struct job_history *history, const struct redelivery *redelivery)
{
    const struct log_event *ack = redelivery->ack;
    const struct log_event *start = redelivery->working != NULL ? redelivery->working : redelivery->prev;
    const struct log_event *deadline =
        redelivery->was_queued_twice ? redelivery->cur : redelivery->first_requeue;

    /* A node that is frozen or down requeues the job late, so preceding the requeue is not enough. */
    return ack != NULL && ack < deadline && ack->at_us - start->at_us < history_get_retry_us(history);
}

/* ---- Faults ---- */

/* Returns the GETJOB behind the earlier delivery if a fault kept it waiting for the queued job, or NULL. */
static const struct log_event *find_blocked_getjob(const struct job_history *history,
                                                   const struct redelivery *redelivery)
{
    const struct log_event *prev = redelivery->prev;
    const struct log_event *enqueue = log_find_first(history->events, prev, FILTER(EVENT_JOB, "queued"));
    const struct log_event *getjob =
        log_find_last(history->events, prev, FILTER(EVENT_REQUEST, "GETJOB", .from = prev->from));

    /* The fault is to blame only if the worker was already waiting well before the requeue. */
    if (getjob == NULL || redelivery->requeue->at_us - getjob->at_us <= history_get_tolerance_us(history))
        return NULL;
    if (is_same_node(getjob, enqueue))
        return NULL;
    return history_has_getjob_fault(history, getjob, prev) ? getjob : NULL;
}

/* Returns true if a fault touched the job, or any node had an outage, in [begin, end). */
static bool was_disturbed(const struct job_history *history, const struct log_event *begin,
                          const struct log_event *end)
{
    for (const struct log_event *event = begin; event < end; event++) {
        if (event->kind == EVENT_NODE || event->kind == EVENT_UNREAD || event->kind == EVENT_HIT)
            return true;
        if (event->kind == EVENT_LOST || event->kind == EVENT_HELD)
            return true;
    }
    return false;
}

/* Returns the outage of the worker's node if that is what kept the worker from acknowledging, or NULL. */
static const struct log_event *find_decisive_outage(const struct job_history *history,
                                                    const struct redelivery *redelivery)
{
    const struct log_event *prev = redelivery->prev;
    const struct log_event *requeue = redelivery->first_requeue;

    /* A crash closes the worker's connection, but a freeze matters only while it lasts. */
    const struct log_event *down =
        log_find_first(prev, requeue, FILTER(EVENT_NODE, "down", .node = prev->node));
    const struct log_event *outage = down != NULL ? down : history_find_outage(history, prev->node, requeue);

    /* A worker that did acknowledge the job in the end was not stopped by an outage. */
    if (outage == NULL || redelivery->ack != NULL)
        return NULL;

    /* A link fault might have blocked the acknowledgment anyway. */
    for (const struct log_event *event = prev; event < requeue; event++) {
        if (event->message != 0 && log_event_is_caused_by_fault(event))
            return NULL;
    }

    /* The worker may already have used up nearly all of the retry period. */
    return requeue->at_us - outage->at_us > history_get_tolerance_us(history) + JITTER_US ? outage : NULL;
}

/* Returns true if the delivering node may not know that the requeuing node has a replica (S-05), in which
 * case an earlier acknowledgment would not have helped. A replicated job carries its list of holders with it.
 */
static bool is_replica_untracked(const struct job_history *history, const struct redelivery *redelivery)
{
    if (is_same_node(redelivery->prev, redelivery->requeue))
        return false;
    return log_find_first(history->events, redelivery->requeue, FILTER(EVENT_SENT, "REPLJOB")) == NULL;
}

/* ---- Choosing the cause ---- */

static const struct duplicate_diagnosis unexplained = {.cause = CAUSE_UNEXPLAINED};

/* Finds the worker's requests and the timer expiries for `redelivery`, given its deliveries and requeue. */
static void collect_retry_events(const struct job_history *history, struct redelivery *redelivery)
{
    const struct log_event *prev = redelivery->prev;
    const struct log_event *requeue = redelivery->requeue;
    const struct log_filter retry = FILTER(EVENT_JOB, "queued", .by = "RETRY", .node = requeue->node);
    const struct log_event *working = log_find_last(prev, requeue, FILTER(EVENT_REQUEST, "WORKING"));

    /* WORKING takes the job out of the queue, so any requeue before it is irrelevant. */
    const struct log_event *since = working != NULL ? working : prev;
    const struct log_event *earlier_requeue = log_find_first(since, requeue, retry);

    redelivery->was_queued_twice = requeue < prev;
    redelivery->reply_deadline = redelivery->was_queued_twice ? redelivery->cur : requeue;
    redelivery->first_requeue = earlier_requeue != NULL ? earlier_requeue : requeue;
    redelivery->working = working;
    redelivery->ack = find_ack(history, redelivery);
}

/* Diagnoses a redelivery that happened although the worker acknowledged the job in time. */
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

    /* The request was read late and then ran into a fault as well. */
    if (redelivery->ack->kind == EVENT_UNREAD &&
        log_find_first(redelivery->ack, deadline, FILTER(EVENT_HIT, .from = redelivery->ack->from)) != NULL)
        return unexplained;

    return (struct duplicate_diagnosis){CAUSE_ACK_NOT_EXECUTED, redelivery->ack,
                                        !redelivery->was_queued_twice};
}

/* Diagnoses a redelivery that a retry timer led to. The worker is blamed only if nothing else went wrong. */
static struct duplicate_diagnosis diagnose_retry(const struct job_history *history,
                                                 const struct redelivery *redelivery)
{
    const struct log_event *prev = redelivery->prev;
    const struct log_event *outage;

    if (is_ack_timely(history, redelivery))
        return diagnose_timely_ack(history, redelivery);

    if (history_is_reply_lost(history, prev, redelivery->reply_deadline))
        return (struct duplicate_diagnosis){CAUSE_REPLY_LOST, NULL, !redelivery->was_queued_twice};

    if (redelivery->was_queued_twice || is_replica_untracked(history, redelivery))
        return unexplained;

    if (!was_disturbed(history, history_find_original_enqueue(history, prev), redelivery->cur))
        return (struct duplicate_diagnosis){CAUSE_SLOW_WORKER, redelivery->ack, true};

    outage = find_decisive_outage(history, redelivery);
    if (outage != NULL)
        return (struct duplicate_diagnosis){CAUSE_OUTAGE, outage, true};

    return unexplained;
}

/* Returns true if a client's command caused the enqueue, as opposed to a timer or another node. */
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

    /* If two nodes had the job queued, the one that queued it last may have delivered it first. */
    bool is_reversed = prev_enqueue != NULL && cur_enqueue != NULL && cur_enqueue < prev_enqueue;
    const struct log_event *requeue = is_reversed ? prev_enqueue : cur_enqueue;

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

    if (is_requeued_by_client(requeue))
        return (struct duplicate_diagnosis){.cause = CAUSE_CLIENT_REQUEST};
    if (!is_one_of(requeue->by, "RETRY"))
        return unexplained;

    collect_retry_events(history, redelivery);
    return diagnose_retry(history, redelivery);
}
