/* SPDX-License-Identifier: MIT */
/* Diagnoses duplicate deliveries. A node requeues a job when the retry timer expires, unless the node is
 * first notified of an ACKJOB or WORKING. The diagnosis explains why no notification arrived in time. */
#include "mockd/harness/why/history_messages.h"
#include "mockd/harness/why/history_requests.h"
#include "mockd/harness/why/history_services.h"
#include "mockd/harness/why/interference.h"
#include "mockd/harness/why/rules.h"

#include <stdlib.h>

/* The events around two consecutive deliveries. The fields after `requeue` are set only if a retry timer
 * caused the requeue. */
struct redelivery {
    const struct log_event *prev;    /* the earlier delivery */
    const struct log_event *cur;     /* the later delivery */
    const struct log_event *requeue; /* the later of the two enqueues; may be NULL for CAUSE_UNKNOWN */
    bool was_queued_twice;           /* true if both enqueues happened before `prev` */

    /* The reply to the GETJOB of `prev` counts as lost unless it reached the worker before this event. */
    const struct log_event *reply_deadline;

    /* The first requeue by the retry timer. Differs from `requeue` only if the job then left the queue
     * without being delivered. */
    const struct log_event *first_requeue;

    /* The worker's requests. A field is NULL if the worker sent no such request. */
    const struct log_event *working;      /* the last WORKING that a node executed before `requeue` */
    const struct log_event *read_working; /* the last one that a node read, even if it was not executed */
    const struct log_event *ack;          /* the first acknowledgment of `prev`, executed or not */
};

enum duplicate_cause {
    CAUSE_UNKNOWN,            /* the log lacks the events that would explain the redelivery */
    CAUSE_UNEXPLAINED,        /* no rule applies, or there are multiple causes */
    CAUSE_CLIENT_REQUEST,     /* a client sent NACK or ENQUEUE */
    CAUSE_TRANSFER_BLOCKED,   /* a fault delayed the first delivery until the job was requeued */
    CAUSE_ACK_NOT_PROPAGATED, /* the acknowledgment did not reach the requeuing node */
    CAUSE_ACK_DELETED,        /* DELJOB removed the only acknowledgment before any holder had returned */
    CAUSE_ACK_NOT_EXECUTED,
    CAUSE_REPLY_LOST,  /* the worker never received the first delivery */
    CAUSE_SERVICE_END, /* the worker's process ended */
    CAUSE_ABANDONED,   /* the automatic clock stopped waiting for a job that nobody touched */
    CAUSE_OUTAGE,      /* the worker's node went down or froze */
    CAUSE_SLOW_WORKER, /* `culprit` is the worker's late acknowledgment, or NULL if none is known */
};

struct duplicate_diagnosis {
    enum duplicate_cause cause;
    const struct log_event *culprit; /* the request or outage to blame, if any */
    bool led_to_requeue; /* true if the diagnosis should end with the requeue that the cause led to */
};

/* ---- Acknowledgments ---- */

/* Returns the first acknowledgment of the earlier delivery, or NULL if there is none. */
static const struct log_event *find_ack(const struct job_history *history,
                                        const struct redelivery *redelivery)
{
    for (const struct log_event *event = redelivery->prev; event < history->end; event++) {
        /* A client that received the job after `prev` is acknowledging that later delivery instead. */
        if (history_event_is_ack(history, event) &&
            log_find_first(redelivery->prev + 1, event, DELIVERY_TO(event->from)) == NULL)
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

    if (redelivery->ack == NULL || !is_same_client(redelivery->ack, prev))
        return NULL;
    return log_find_first(history->events, prev, DELIVERY_TO(prev->from)) == NULL ? redelivery->ack : NULL;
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
    const struct log_event *getjob = history_find_request(history, prev, "GETJOB");

    /* A GETJOB on the node that queued the job needs no transfer. */
    if (getjob == NULL || is_same_node(getjob, enqueue))
        return NULL;

    /* The fault is to blame only if the worker was already waiting well before the requeue. */
    if (redelivery->requeue->at_us - getjob->at_us <= history_get_tolerance_us(history))
        return NULL;
    return history_has_getjob_fault(history, getjob, enqueue->node, prev) ? getjob : NULL;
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
    bool is_first_delivery = history_find_last_delivery(history, redelivery->prev) == NULL;

    /* A fault that made the first delivery wait for RETRY has also set the timers that the worker raced. */
    const struct log_event *start = is_first_delivery && is_one_of(enqueue->by, "RETRY")
                                        ? history_find(history, FILTER(EVENT_JOB))
                                        : enqueue;

    for (const struct log_event *event = start; event < redelivery->cur; event++) {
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
    const struct log_filter any_working = FILTER(EVENT_REQUEST, "WORKING");
    const struct log_event *read_working = log_find_last(prev, requeue, any_working);
    const struct log_event *working = read_working;

    /* Only a WORKING that was executed restarts the retry timer. */
    while (working != NULL && !request_was_executed(working))
        working = log_find_last(prev, working, any_working);

    /* WORKING removes the job from the queue, so ignore requeues before the last WORKING. */
    const struct log_event *since = working != NULL ? working : prev;
    const struct log_event *earlier_requeue = log_find_first(since, requeue, retry);

    redelivery->was_queued_twice = requeue < prev;
    redelivery->reply_deadline = redelivery->was_queued_twice ? redelivery->cur : requeue;
    redelivery->first_requeue = earlier_requeue != NULL ? earlier_requeue : requeue;
    redelivery->working = working;
    redelivery->read_working = read_working;
    redelivery->ack = find_ack(history, redelivery);
}

/* Returns true if a fault hit the unread acknowledgment before `deadline`, or would have if it had been read
 * on arrival. */
static bool was_unread_ack_hit(const struct job_history *history, const struct redelivery *redelivery,
                               const struct log_event *deadline)
{
    const struct log_event *ack = redelivery->ack;
    const struct log_event *hit = log_find_first(ack, history->end, FILTER(EVENT_HIT, .from = ack->from));

    if (hit == NULL)
        return false;

    const struct log_event *start = history_find_fault_start(history, hit);

    return hit < deadline || start == NULL || start < ack;
}

static struct duplicate_diagnosis diagnose_timely_ack(const struct job_history *history,
                                                      const struct redelivery *redelivery)
{
    const struct log_event *deadline = redelivery->was_queued_twice ? redelivery->cur : redelivery->requeue;
    const struct log_event *executed = log_find_executed_ack(redelivery->prev, deadline);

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
    if (redelivery->ack->kind == EVENT_UNREAD && was_unread_ack_hit(history, redelivery, deadline))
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

    /* The end of a service ended the hold only if it preceded any acknowledgment. */
    const struct log_event *end = history_find_service_end(history, prev);

    if (end != NULL && (redelivery->ack == NULL || is_logged_after(redelivery->ack, end)))
        return (struct duplicate_diagnosis){CAUSE_SERVICE_END, end, true};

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

/* Returns why the job was delivered at `cur` after its delivery at `prev`, and fills in `redelivery`. */
static struct duplicate_diagnosis diagnose(const struct job_history *history, const struct log_event *prev,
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

    const struct log_event *deletion = find_deleted_ack(history, requeue);

    if (deletion != NULL && deletion > prev)
        return (struct duplicate_diagnosis){CAUSE_ACK_DELETED, deletion, true};
    if (!is_one_of(requeue->by, "RETRY"))
        return unexplained;

    collect_retry_events(history, redelivery);
    return diagnose_retry(history, redelivery);
}

/* ---- Slow workers ---- */

/* Returns the number of jobs that GETJOB returned at `delivery`. Returns 1 if the client acknowledged no job
 * before `requeue`, because the batch size then does not explain the delay. */
static int get_getjob_batch_size(const struct job_history *history, const struct log_event *delivery,
                                 const struct log_event *requeue)
{
    const struct log_filter acknowledged = FILTER(EVENT_REQUEST, ACKS, .from = delivery->from);
    const struct log_event *reply = history_find_result(history, delivery, EVENT_REPLY);

    /* Unless a fault has altered it, the reply starts with the number of jobs, as in "*3". */
    int size = reply != NULL && reply->text[0] == '*' ? (int)strtol(reply->text + 1, NULL, 10) : 1;

    /* The other jobs are not part of this job's history, so search the whole log. */
    const struct log_event *after_delivery = job_events_lower_bound(history->log, delivery->at_us + 1);
    const struct log_event *deadline = job_events_lower_bound(history->log, requeue->at_us);

    if (size < 2 || log_find_first(after_delivery, deadline, acknowledged) == NULL)
        return 1;
    return size;
}

/* Measurements of a slow worker. Durations start at the last executed WORKING, or else at the delivery. */
struct worker_timing {
    int batch_size;
    int64_t available_us;   /* time until the retry timer expired */
    int64_t taken_us;       /* time until the acknowledgment, or 0 if there was none */
    bool had_partial_retry; /* true if the time limit to report is available_us rather than RETRY */
    bool is_visibly_late;   /* true if taken_us exceeds the time limit at the printed precision */
};

/* Measures the time available to the worker and, unless `late_ack` is NULL, the time that the worker took. */
static struct worker_timing measure_worker(const struct job_history *history,
                                           const struct redelivery *redelivery,
                                           const struct log_event *late_ack)
{
    const int64_t precision_us = 1000; /* durations are printed in whole milliseconds */
    const struct log_event *requeue = redelivery->first_requeue;
    const struct log_event *start = redelivery->working != NULL ? redelivery->working : redelivery->prev;
    int64_t retry_us = history_get_retry_us(history);
    struct worker_timing timing = {
        .batch_size = get_getjob_batch_size(history, redelivery->prev, requeue),
        .available_us = requeue->at_us - start->at_us,
    };

    /* The retry timer starts at the enqueue, so time spent in the queue shortens the worker's time limit. */
    timing.had_partial_retry = timing.available_us < retry_us - history_get_tolerance_us(history) - JITTER_US;

    if (late_ack == NULL)
        return timing;
    timing.taken_us = late_ack->at_us - start->at_us;

    /* If the printed duration would not exceed RETRY, compare it with the available time instead. */
    if (timing.taken_us < retry_us + precision_us)
        timing.had_partial_retry = true;

    timing.is_visibly_late =
        !timing.had_partial_retry || timing.taken_us >= timing.available_us + precision_us;
    return timing;
}

static const char *get_slow_worker_advice(const struct redelivery *redelivery,
                                          const struct worker_timing *timing)
{
    if (timing->batch_size > 1)
        return "slow-batch";
    if (redelivery->read_working != NULL) /* this advice also covers a WORKING that got -TOOLATE */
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

/* Compares the worker's processing time with the time available. `late_ack` is NULL if the worker never
 * acknowledged the job. */
static void print_slow_worker(const struct job_history *history, const struct redelivery *redelivery,
                              const struct log_event *late_ack)
{
    const struct log_event *requeue = redelivery->first_requeue;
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

/* ---- Wording ---- */

static const char *get_unexecuted_ack_advice(const struct log_event *ack)
{
    if (ack->kind == EVENT_UNREAD)
        return ack->is_refused ? "ack-node-down" : "ack-node-frozen";
    return ack->result == REQUEST_INTERCEPTED ? "ack-not-executed" : "ack-rejected";
}

static void print_abandonment(const struct job_history *history, const struct redelivery *redelivery,
                              const struct log_event *abandoned)
{
    const struct log_event *working = redelivery->read_working;
    const char *remedy = "send WORKING";

    history_set_advice(history, "abandoned");
    history_report(
        history, abandoned,
        "%s received the job, and no ACKJOB for this delivery had been executed when the clock skipped ahead",
        redelivery->prev->from);

    if (is_one_of(abandoned->word, "handler_timeout")) {
        history_printf(history, " (if the job was still being processed, raise handler_timeout)");
        return;
    }

    if (is_one_of(abandoned->word, "step")) {
        history_printf(history, " (if the job was still being processed, allow more time with `within`)");
        return;
    }

    /* With an idle timeout, WORKING prevents a skip while its connection is open, but a pool may close it. */
    if (working != NULL && working < abandoned && request_was_executed(working)) {
        history_report(history, working, "; the connection that sent WORKING had closed");
        remedy = "send WORKING more often";
    }

    history_printf(history, " (if the job was still being processed, %s or raise the idle timeout)", remedy);
}

static void print_unexecuted_ack(const struct job_history *history, const struct redelivery *redelivery,
                                 const struct log_event *ack)
{
    history_set_advice(history, get_unexecuted_ack_advice(ack));
    history_printf(history, "%s sent %s, but ", ack->from, ack->word);
    history_print_unexecuted_request(history, ack);

    /* Even if it had been executed, the acknowledgment might not have reached the requeuing node. */
    if (!is_same_node(ack, redelivery->requeue) && interference_has_link_fault(history, redelivery->requeue))
        history_give_up(history);

    /* A transfer that a fault has held up queues the job on arrival, even after an acknowledgment. */
    if (history_has_disrupted_message(history, FILTER(EVENT_SENT, "YOURJOBS"), history->events,
                                      redelivery->requeue))
        history_give_up(history);
}

static void print_blocked_transfer(const struct job_history *history, const struct redelivery *redelivery,
                                   const struct log_event *getjob)
{
    const struct log_event *enqueue = history_find(history, FILTER(EVENT_JOB, "queued"));

    history_print_failed_getjob(history, getjob, enqueue->node, redelivery->prev);
    history_cite(history, redelivery->ack); /* shows that the worker was not too slow */
    history_set_advice(history, "transfer-blocked");

    if (interference_has_link_fault(history, redelivery->cur) ||
        interference_has_pause(history, redelivery->prev) ||
        interference_has_outage(history, enqueue, redelivery->cur))
        history_give_up(history);
}

static void print_cause(const struct job_history *history, const struct redelivery *redelivery,
                        const struct duplicate_diagnosis *diagnosis)
{
    const struct log_event *prev = redelivery->prev;
    const struct log_event *requeue = redelivery->requeue;
    const struct log_event *culprit = diagnosis->culprit;

    switch (diagnosis->cause) {
    case CAUSE_UNKNOWN:
        history_printf(history, "the cause may predate the log or involve a node in another process");
        break;
    case CAUSE_UNEXPLAINED:
        history_give_up(history);
        break;
    case CAUSE_CLIENT_REQUEST:
        history_set_advice(history, "client-request");
        history_printf(history, "%s requeued the job with %s", requeue->from, requeue->by);
        break;
    case CAUSE_TRANSFER_BLOCKED:
        print_blocked_transfer(history, redelivery, culprit);
        break;
    case CAUSE_ACK_NOT_PROPAGATED:
        explain_unpropagated_ack(history, culprit, redelivery->cur);
        break;
    case CAUSE_ACK_DELETED:
        explain_deleted_ack(history, culprit);
        break;
    case CAUSE_ACK_NOT_EXECUTED:
        print_unexecuted_ack(history, redelivery, culprit);
        break;
    case CAUSE_REPLY_LOST:
        history_print_lost_reply(history, prev, redelivery->reply_deadline);
        break;
    case CAUSE_SERVICE_END:
        history_set_advice(history, "killed-before-ack");
        history_print_service_end(history, prev, culprit);
        break;
    case CAUSE_ABANDONED:
        print_abandonment(history, redelivery, culprit);
        break;
    case CAUSE_OUTAGE:
        history_set_advice(history,
                           is_one_of(culprit->word, "down") ? "crash-before-ack" : "stall-before-ack");
        history_report(history, culprit, "%s %s before %s acknowledged the job", culprit->node,
                       history_describe_outage(culprit), prev->from);
        break;
    case CAUSE_SLOW_WORKER:
        print_slow_worker(history, redelivery, culprit);
        break;
    }
}

void explain_duplicate(const struct job_history *history, const struct log_event *prev,
                       const struct log_event *cur)
{
    struct redelivery redelivery;
    const struct duplicate_diagnosis diagnosis = diagnose(history, prev, cur, &redelivery);

    print_cause(history, &redelivery, &diagnosis);

    if (diagnosis.led_to_requeue) {
        /* Refer to the job as "it" if the sentence already mentions "the job". */
        bool was_job_mentioned = strstr(buffer_bytes(history->out).data, "the job") != NULL;
        const char *requeuer = redelivery.requeue->node;

        /* The node that missed the acknowledgment is the node that queued the job for `cur`. */
        if (diagnosis.cause == CAUSE_ACK_NOT_PROPAGATED)
            requeuer = history_find_original_enqueue(history, cur)->node;
        history_printf(history, ", so %s requeued %s", requeuer, was_job_mentioned ? "it" : "the job");
    }

    history_cite(history, redelivery.requeue);
}
