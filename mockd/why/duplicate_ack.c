/* SPDX-License-Identifier: MIT */
#include "mockd/why/duplicate_ack.h"

#include "mockd/why/history_messages.h"
#include "mockd/why/history_requests.h"
#include "mockd/why/retry.h"

/* Delay before a node first resends a SETACK that was not confirmed. */
#define SETACK_RESEND_US SECOND_US

/* ---- Holders that were not known ---- */

/* Why one node (the sender) did not know that another (the holder) had a replica. */
struct unknown_holder {
    enum {
        HOLDER_IMPORTED_JOB,
        SENDER_IMPORTED_JOB, /* from the holder */
        SENDER_RESTARTED,    /* and has had no replica since */
        SENDER_UNAWARE,      /* it had a replica, but did not list the holder */
        SENDER_NEVER_HAD_JOB,
    } cause;
    const struct event *evidence; /* the YOURJOBS or the restart, if any */
};

/* Returns why node `from` did not know by `end` that node `to` had a replica. */
static struct unknown_holder diagnose_unknown_holder(const struct job_history *history, const char *from,
                                                     const char *to, const struct event *end)
{
    const struct event *begin = history->events;
    const struct event_filter sender_has_job = FILTER(EVENT_JOB, .node = from);
    const struct event *exported =
        event_find_first(begin, end, FILTER(EVENT_ARRIVED, "YOURJOBS", .node = to));
    const struct event *imported =
        event_find_first(begin, end, FILTER(EVENT_ARRIVED, "YOURJOBS", .node = from, .from = to));
    const struct event *restarted = event_find_last(begin, end, FILTER(EVENT_NODE, "up", .node = from));

    if (exported != NULL)
        return (struct unknown_holder){HOLDER_IMPORTED_JOB, exported};
    if (imported != NULL)
        return (struct unknown_holder){SENDER_IMPORTED_JOB, imported};
    if (restarted != NULL && event_find_first(restarted, end, sender_has_job) == NULL)
        return (struct unknown_holder){SENDER_RESTARTED, restarted};
    if (event_find_first(begin, end, sender_has_job) != NULL)
        return (struct unknown_holder){SENDER_UNAWARE, NULL};
    return (struct unknown_holder){SENDER_NEVER_HAD_JOB, NULL};
}

void explain_unknown_holder(const struct job_history *history, const char *from, const char *to,
                            const struct event *end)
{
    const struct unknown_holder diagnosis = diagnose_unknown_holder(history, from, to, end);

    history_report(history, diagnosis.evidence, "%s did not notify %s, ", from, to);

    switch (diagnosis.cause) {
    case HOLDER_IMPORTED_JOB:
        history_set_advice(history, "job-exported");
        history_printf(history, "which had imported the job from %s via YOURJOBS", diagnosis.evidence->from);
        break;
    case SENDER_IMPORTED_JOB:
        history_set_advice(history, "job-imported");
        history_printf(history, "from which it had imported the job via YOURJOBS");
        break;
    case SENDER_RESTARTED:
        history_set_advice(history, "job-imported");
        history_printf(history, "because %s was down until then", from);
        break;
    case SENDER_UNAWARE:
        history_set_advice(history, "job-imported");
        history_printf(history, "because it was unaware of that replica");
        break;
    case SENDER_NEVER_HAD_JOB:
        history_set_advice(history, "job-unknown");
        history_printf(history, "because it had no record of the job");
        break;
    }
}

/* ---- Fallbacks for a missing SETACK ---- */

/* Why a node did not make up for a SETACK that the requeuing node missed. */
struct fallback_failure {
    enum {
        FALLBACK_IRRELEVANT, /* there is nothing to add to the diagnosis */
        FALLBACK_NODE_DOWN,
        FALLBACK_MESSAGES_MISSING,
    } cause;
    const struct event *down;     /* for FALLBACK_NODE_DOWN */
    struct event_filter messages; /* for FALLBACK_MESSAGES_MISSING */
};

/* Returns why the acknowledging node did not make up for a missing SETACK. It resends the message, and it
 * also replies SETACK to the WILLQUEUE that precedes a requeue. */
static struct fallback_failure diagnose_missing_resend(const struct job_history *history,
                                                       const struct event *ack, const char *requeuer,
                                                       const struct event *end)
{
    const struct event_filter notification = FILTER(EVENT_SENT, "SETACK DELJOB", .node = requeuer);
    const struct event_filter query = FILTER(EVENT_SENT, "WILLQUEUE", .from = requeuer, .node = ack->node);
    const struct fallback_failure irrelevant = {.cause = FALLBACK_IRRELEVANT};
    const struct event *down;
    const struct event *last_sent;

    /* A fault that was still active has already been named, and needs no further explanation. */
    if (history_would_disrupt_message(history, notification, ack, end, end))
        return irrelevant;

    if (history_find_missing_message(history, query, ack, end) != NULL)
        return (struct fallback_failure){.cause = FALLBACK_MESSAGES_MISSING, .messages = query};

    down = event_find_first(ack, end, FILTER(EVENT_NODE, "down", .node = ack->node));
    if (down == NULL)
        return irrelevant;

    /* Blame the outage only if a resend would have been due before the requeue. */
    last_sent = event_find_last(ack, down, notification);
    if (last_sent == NULL || end->at_us - last_sent->at_us <= SETACK_RESEND_US + JITTER_US)
        return irrelevant;
    return (struct fallback_failure){.cause = FALLBACK_NODE_DOWN, .down = down};
}

/* Returns why `holder` did not reply SETACK to the WILLQUEUE that `requeuer` sent before its requeue. */
static struct fallback_failure diagnose_silent_holder(const struct job_history *history,
                                                      const struct event *ack, const char *holder,
                                                      const char *requeuer, const struct event *end)
{
    const struct event_filter notification = FILTER(EVENT_SENT, "SETACK", .from = ack->node, .node = holder);
    const struct event_filter query = FILTER(EVENT_SENT, "WILLQUEUE", .from = requeuer, .node = holder);
    const struct event_filter reply = FILTER(EVENT_SENT, "SETACK", .from = holder, .node = requeuer);

    /* A holder that was notified may have gone down or never seen the query. */
    if (!history_has_disrupted_message(history, notification, ack, end)) {
        const struct event *down = history_find_replica_loss(history, holder, end);

        if (down != NULL)
            return (struct fallback_failure){.cause = FALLBACK_NODE_DOWN, .down = down};
        if (!history_has_disrupted_message(history, reply, ack, end))
            return (struct fallback_failure){.cause = FALLBACK_MESSAGES_MISSING, .messages = query};
    }

    /* The missed notification is irrelevant if a link fault kept the query from the holder anyway. */
    if (history_has_disrupted_message(history, query, ack, end) &&
        history_find_outage(history, holder, end) == NULL)
        return (struct fallback_failure){.cause = FALLBACK_IRRELEVANT};

    return (struct fallback_failure){.cause = FALLBACK_MESSAGES_MISSING, .messages = notification};
}

/* Adds a clause if the diagnosis must say why the acknowledging node did not notify `requeuer` later. */
static void print_missing_resend(const struct job_history *history, const struct event *ack,
                                 const char *requeuer, const struct event *end)
{
    const struct fallback_failure resend = diagnose_missing_resend(history, ack, requeuer, end);

    if (resend.cause == FALLBACK_MESSAGES_MISSING) {
        history_print_missing_messages(history, ", and ", resend.messages, ack, end);
    } else if (resend.cause == FALLBACK_NODE_DOWN) {
        history_report(history, resend.down, ", and %s %s before it could resend SETACK to %s", ack->node,
                       history_describe_outage(resend.down), requeuer);
    }
}

/* Adds a clause for each third node that had a replica, and so could have told `requeuer` about `ack`. */
static void print_silent_holders(const struct job_history *history, const struct event *ack,
                                 const char *requeuer, const struct event *end)
{
    for (const struct event *event = history->events; event < end; event++) {
        const char *holder = event->node;
        bool is_third_node = strcmp(holder, requeuer) != 0 && !is_same_node(event, ack);
        const struct event *last_state;
        struct fallback_failure silence;

        /* Visit each node once, unless it has deleted its replica. */
        if (!is_third_node || !history_is_first_on_node(history, event))
            continue;
        last_state = event_find_last(event, end, FILTER(EVENT_JOB, .node = holder));
        if (strcmp(last_state->word, "gone") == 0)
            continue;

        silence = diagnose_silent_holder(history, ack, holder, requeuer, end);
        if (silence.cause == FALLBACK_MESSAGES_MISSING) {
            history_print_missing_messages(history, ", and ", silence.messages, ack, end);
        } else if (silence.cause == FALLBACK_NODE_DOWN) {
            history_report(history, silence.down, ", and replica holder %s %s", holder,
                           history_describe_outage(silence.down));
        }
    }
}

/* ---- The notification ---- */

/* Why a node gave out a job that had been acknowledged. */
struct missed_ack {
    enum {
        MISSED_QUEUED_AFTERWARD,  /* the node was notified, but then queued the job */
        MISSED_STALE_AOF,         /* the node was notified, but then reloaded the job */
        MISSED_REPLICA_OVERTAKEN, /* the notification overtook the message that carried the job */
        MISSED_NOTIFICATION,      /* the notification was sent but did not arrive */
        MISSED_UNKNOWN_HOLDER,    /* no notification was sent */
    } cause;
    const char *node;
    const struct event *deadline; /* the event by which the node had to be notified */
    const struct event *replica;  /* for the first three causes: the state change after the notification */
    bool was_requeued; /* true if the node queued the job after the acknowledgment, at `deadline` */
};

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

/* Diagnoses a node that learned of the acknowledgment at `notified` and still gave out the job at `end`. */
static struct missed_ack diagnose_notified_node(const char *node, const struct event *notified,
                                                const struct event *end)
{
    const struct event_filter acquired =
        FILTER(EVENT_JOB, "active queued", .by = "REPLJOB YOURJOBS appendonly", .node = node);
    struct missed_ack missed = {.node = node, .replica = event_find_last(notified, end, acquired)};

    if (missed.replica == NULL) {
        missed.cause = MISSED_QUEUED_AFTERWARD;
        missed.replica = event_find_last(notified, end, FILTER(EVENT_JOB, "queued", .node = node));
    } else if (strcmp(missed.replica->by, "appendonly") == 0) {
        missed.cause = MISSED_STALE_AOF;
    } else {
        missed.cause = MISSED_REPLICA_OVERTAKEN;
    }
    return missed;
}

/* Returns which node should have prevented `delivery` once `ack` had been executed, and why it did not. */
static struct missed_ack diagnose_missed_ack(const struct job_history *history, const struct event *ack,
                                             const struct event *delivery)
{
    const struct origin origin = history_trace_delivery(history, delivery, ack);

    /* If the job had already left its origin, only the delivering node could have stopped it. */
    bool had_left_origin = origin.dequeued < ack;
    const char *node = had_left_origin ? delivery->node : origin.queued->node;
    const struct event *end = had_left_origin ? delivery : origin.dequeued;

    const struct event_filter notification = FILTER(EVENT_SENT, "SETACK DELJOB", .node = node);
    const struct event *notified = find_notification(ack, node, end);
    struct missed_ack missed = {.node = node, .deadline = end, .was_requeued = origin.queued > ack};

    if (notified != NULL)
        return diagnose_notified_node(node, notified, end);

    /* Messages sent after the requeue could not have prevented it. */
    if (missed.was_requeued)
        missed.deadline = event_find_first(ack, end, FILTER(EVENT_JOB, "queued", .node = node));

    if (history_find_missing_message(history, notification, ack, missed.deadline) != NULL)
        missed.cause = MISSED_NOTIFICATION;
    else
        missed.cause = MISSED_UNKNOWN_HOLDER;
    return missed;
}

/* Returns true if the notification of `ack` would have arrived before `requeue` but for a change to the
 * requeuing node's clock. */
static bool is_notification_overtaken_by_skew(const struct job_history *history, const struct event *ack,
                                              const struct event *requeue)
{
    const struct event_filter notification =
        FILTER(EVENT_ARRIVED, "SETACK DELJOB", .node = requeue->node, .from = ack->node);
    const struct event *arrived = event_find_first(requeue, history->end, notification);
    int64_t arrived_us = arrived != NULL ? arrived->at_us : history->log->now_us;

    return arrived_us < retry_time_without_skew_us(history, requeue);
}

/* Describes the notifications of `ack` that did not arrive, and whatever else had to fail for the node to
 * give out the job. */
static void print_missing_notification(const struct job_history *history, const struct event *ack,
                                       const struct missed_ack *missed)
{
    const struct event_filter notification = FILTER(EVENT_SENT, "SETACK DELJOB", .node = missed->node);

    history_print_missed_notification(history, "", notification, ack, missed->deadline);

    if (missed->was_requeued) {
        const struct event *requeue = missed->deadline;

        if (is_notification_overtaken_by_skew(history, ack, requeue)) {
            history_printf(history, ", and ");
            history_print_skew(history, requeue->node, requeue);
        }

        /* A thawing node requeues the job before it reads any message, so no fallback could have helped. */
        if (retry_fired_on_thaw(history, requeue))
            return;
    }

    /* Unlike FASTACK, ACKJOB has fallbacks for a missing message, so those must have failed too. */
    if (is_one_of(ack->word, "ACKJOB")) {
        print_missing_resend(history, ack, missed->node, missed->deadline);
        print_silent_holders(history, ack, missed->node, missed->deadline);
    }
}

/* Writes the result of diagnose_missed_ack. */
static void print_missed_ack(const struct job_history *history, const struct event *ack,
                             const struct missed_ack *missed)
{
    const struct event *replica = missed->replica;
    const struct event *held;

    switch (missed->cause) {
    case MISSED_QUEUED_AFTERWARD:
        history_report(history, replica, "%s queued it afterward", missed->node);
        break;
    case MISSED_STALE_AOF:
        history_set_advice(history, "stale-aof");
        history_report(history, replica, "%s reloaded it from an outdated append-only file", missed->node);
        break;
    case MISSED_REPLICA_OVERTAKEN:
        history_report(history, replica, "%s reached %s only afterward", replica->by, missed->node);
        held = event_find_first(history->events, replica, FILTER(EVENT_HELD, .message = replica->message));
        if (held != NULL)
            history_printf(history, " (%s)", history_cite_cause(history, held));
        break;
    case MISSED_NOTIFICATION:
        print_missing_notification(history, ack, missed);
        break;
    case MISSED_UNKNOWN_HOLDER:
        explain_unknown_holder(history, ack->node, missed->node, missed->deadline);
        break;
    }
}

void explain_unpropagated_ack(const struct job_history *history, const struct event *ack,
                              const struct event *delivery)
{
    struct missed_ack missed;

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

    missed = diagnose_missed_ack(history, ack, delivery);
    print_missed_ack(history, ack, &missed);
}
