/* SPDX-License-Identifier: MIT */
/* Diagnoses the jobs that the ledger counts as lost. */
#include "mockd/harness/why/history_messages.h"
#include "mockd/harness/why/history_requests.h"
#include "mockd/harness/why/interference.h"
#include "mockd/harness/why/rules.h"

#include <assert.h>

/* The message that exports a job. A node keeps no replica of an exported job with RETRY 0. */
static const struct log_filter transfer = {.kind = EVENT_SENT, .words = "YOURJOBS"};

/* ---- Choosing the cause ---- */

enum loss_cause {
    LOSS_EXPIRED_UNDELIVERED, /* the TTL expired before a client had received the job */
    LOSS_EXPIRED_UNACKED,     /* the TTL expired after a client had received the job */
    LOSS_AT_MOST_ONCE,        /* the reply to GETJOB was lost, and the job has RETRY 0 */
    LOSS_IN_TRANSIT,          /* the YOURJOBS message with the only copy was lost */
    LOSS_ALL_REPLICAS_DOWN,
    LOSS_ONLY_REPLICA_DOWN,
    LOSS_UNEXPLAINED, /* for example, the job was evicted */
};

struct loss {
    enum loss_cause cause;

    /* The expiry event for LOSS_EXPIRED_*, the last state change of the first lost replica for LOSS_*_DOWN,
     * and NULL for any other cause. */
    const struct log_event *replica;
};

static const struct loss unexplained = {.cause = LOSS_UNEXPLAINED};

/* Diagnoses a job that expired although a client had received it. */
static struct loss diagnose_unacked_expiry(const struct job_history *history, const struct log_event *expiry)
{
    const struct log_event *creation = history_find_creation_event(history);

    /* A fault or a paused queue may have kept another worker from finishing the job in time. */
    for (const struct log_event *event = creation; event < expiry; event++) {
        if (log_event_is_disturbance(event))
            return unexplained;
    }
    if (history_find_pause(history, "in out all", NULL, creation, expiry) != NULL)
        return unexplained;

    return (struct loss){LOSS_EXPIRED_UNACKED, expiry};
}

static struct loss diagnose_expiry(const struct job_history *history)
{
    const struct log_event *expiry = history_find(history, FILTER(EVENT_JOB, .by = "TTL"));

    /* No expiry is logged if the TTL elapses while the job exists only in a down node's append-only file. */
    if (expiry == NULL)
        return unexplained;

    if (history->record->has_reached_client)
        return diagnose_unacked_expiry(history, expiry);

    /* A running node removes a job within two seconds of its expiration time (§6.5). If a freeze postponed
     * that, the latest events happened when the job was already overdue, so they explain nothing. */
    if (expiry->at_us / SECOND_US > history_find_creation_event(history)->etime_s + INT64_C(2))
        return unexplained;

    /* If another node delivered the job afterward, whatever lost that reply competes for the blame. */
    if (log_find_first(expiry, history->end, ANY_DELIVERY) != NULL)
        return unexplained;

    /* If a client acknowledged the job, what expired may have been a dummy ACK rather than a replica. */
    if (log_find_first(history->events, expiry, FILTER(EVENT_JOB, "acked")) != NULL)
        return unexplained;

    return (struct loss){LOSS_EXPIRED_UNDELIVERED, expiry};
}

/* Diagnoses a job whose last copy was discarded by a node that went down or was flushed. */
static struct loss diagnose_discard(const struct job_history *history)
{
    const struct log_event *replica = history_find_lost_replica(history, history->events, REPLICA_STATES);
    const struct log_event *down;

    if (replica == NULL)
        return unexplained;

    /* The node failure is not the only cause if another replica was deleted afterward. */
    down = history_find_next_down_event(history, replica);
    if (log_find_first(down, history->end, FILTER(EVENT_JOB, "gone")) != NULL)
        return unexplained;

    if (history_find_lost_replica(history, replica + 1, REPLICA_STATES) != NULL)
        return (struct loss){LOSS_ALL_REPLICAS_DOWN, replica};
    return (struct loss){LOSS_ONLY_REPLICA_DOWN, replica};
}

/* Diagnoses a job that a client had received, and that was lost before its TTL expired. */
static struct loss diagnose_unacked_loss(const struct job_history *history)
{
    if (history->record->removal != REMOVAL_DISCARDED)
        return unexplained;

    /* The node failure is not the only cause if a client also removed a replica, as DELJOB does. */
    if (log_find_executed_ack(history->events, history->end) != NULL)
        return unexplained;
    return diagnose_discard(history);
}

static struct loss diagnose(const struct job_history *history)
{
    assert(history->record->state == LEDGER_LOST);

    /* The rules need the queue name, which is logged only when a node stores the job. */
    if (history_find_creation_event(history) == NULL)
        return unexplained;

    if (history->record->removal == REMOVAL_EXPIRED)
        return diagnose_expiry(history);

    if (history->record->has_reached_client)
        return diagnose_unacked_loss(history);

    switch (history->record->removal) {
    case REMOVAL_DISCARDED:
        return diagnose_discard(history);
    case REMOVAL_FETCHED:
        return (struct loss){.cause = LOSS_AT_MOST_ONCE};
    case REMOVAL_HANDED_OFF:
        if (!history_has_disrupted_message(history, transfer, history->events, history->end))
            return unexplained;
        return (struct loss){.cause = LOSS_IN_TRANSIT};
    default:
        return unexplained;
    }
}

/* ---- Wording ---- */

/* Lists the nodes that went down with a replica, starting with first->node. */
static void print_all_replicas_down(const struct job_history *history, const struct log_event *first)
{
    const struct log_event *replica = first;

    history_set_advice(history, "replicas-lost");
    history_report(history, first, "all nodes with a replica went down: ");

    while (replica != NULL) {
        const struct log_event *down = history_find_next_down_event(history, replica);

        history_report(history, down, "%s%s", replica == first ? "" : ", ", down->node);
        replica = history_find_lost_replica(history, replica + 1, REPLICA_STATES);
    }
}

/* Reports that the node with the job's only replica went down, and describes any fault that prevented
 * replication. `replica` is the replica's last state change. */
static void print_only_replica_down(const struct job_history *history, const struct log_event *replica)
{
    const struct log_filter replication = FILTER(EVENT_SENT, "REPLJOB", .from = replica->node);
    const struct log_event *down = history_find_next_down_event(history, replica);

    history_cite(history, replica);
    history_report(history, down, "the only replica was on %s, which %s", replica->node,
                   history_describe_outage(down));
    history_print_missing_messages(history, "; ", replication, history->events, history->end);
}

/* Returns true if an uncited fault may have kept an undelivered job from moving to a node with a paused
 * queue, where it would have survived. */
static bool was_kept_on_node(const struct job_history *history)
{
    const struct log_event *loss = history_find_event_after_loss(history);

    if (history->record->has_reached_client)
        return false;
    return interference_has_pause(history, loss) && interference_has_second_fault(history, loss);
}

/* Adds that a node had yet to write the job to its append-only file, if that is so. */
static void print_unwritten_job(const struct job_history *history)
{
    const struct log_event *discard = history_find(history, FILTER(EVENT_WARNING, "LOADJOB"));

    if (discard == NULL || history_is_at_most_once(history))
        return;
    history_set_advice(history, "unwritten-job");
    history_report(history, discard,
                   "; %s had not yet written the job to its append-only file (set appendfsync always)",
                   discard->node);
}

void explain_lost_job(const struct job_history *history)
{
    const struct loss loss = diagnose(history);
    const struct log_event *replica = loss.replica;
    struct job_history until_expiry = *history;

    explain_deliveries(history);

    switch (loss.cause) {
    case LOSS_EXPIRED_UNDELIVERED:
        /* Explain why the job was still waiting, as if the log had ended with its expiry. */
        until_expiry.end = replica;
        history_report(history, replica, "the job's TTL expired before a client received it: ");
        explain_stored_job(&until_expiry);
        history_set_advice(history, "ttl-expired"); /* overrides any advice set above */
        break;
    case LOSS_EXPIRED_UNACKED:
        history_set_advice(history, "expired-unacknowledged");
        history_report(history, replica, "the job's TTL expired");
        break;
    case LOSS_AT_MOST_ONCE:
        history_set_advice(history, "at-most-once");
        history_printf(history, "a job with RETRY 0 is never redelivered");
        break;
    case LOSS_IN_TRANSIT:
        /* Search only up to the loss, because a later outage of the receiver is irrelevant. */
        history_print_missing_messages(history, "", transfer, history->events,
                                       history_find_event_after_loss(history));
        history_set_advice(history, "at-most-once"); /* overrides any advice set above */
        break;
    case LOSS_ALL_REPLICAS_DOWN:
        print_all_replicas_down(history, replica);
        print_unwritten_job(history);
        break;
    case LOSS_ONLY_REPLICA_DOWN:
        print_only_replica_down(history, replica);
        if (was_kept_on_node(history))
            history_give_up(history);
        history_set_advice(history, "replicas-lost"); /* overrides any advice set above */
        print_unwritten_job(history);
        break;
    case LOSS_UNEXPLAINED:
        history_give_up(history);
        break;
    }
}
