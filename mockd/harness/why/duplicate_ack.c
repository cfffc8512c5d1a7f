/* SPDX-License-Identifier: MIT */
/* Explains why an acknowledgment did not reach every node that held the job. */
#include "mockd/harness/why/history_messages.h"
#include "mockd/harness/why/history_requests.h"
#include "mockd/harness/why/interference.h"
#include "mockd/harness/why/rules.h"

/* Explains why node `sender` was unaware of the replica on `holder`, and so sent no notification by `end`. */
static void explain_unknown_holder(const struct job_history *history, const char *sender, const char *holder,
                                   const struct log_event *end)
{
    const struct log_event *begin = history->events;
    const struct log_event *exported =
        log_find_first(begin, end, FILTER(EVENT_ARRIVED, "YOURJOBS", .node = holder));
    const struct log_event *imported =
        log_find_first(begin, end, FILTER(EVENT_ARRIVED, "YOURJOBS", .node = sender, .from = holder));

    history_printf(history, "%s did not notify %s, ", sender, holder);

    /* A node that was running might have learned of the acknowledgment in another way. */
    if (interference_has_outage(history, history_find(history, FILTER(EVENT_JOB)), end))
        history_give_up(history);

    /* A transfer via YOURJOBS can leave a node with an incomplete list of replica holders. */
    if (exported != NULL) {
        history_set_advice(history, "job-exported");
        history_report(history, exported, "which had imported the job from %s via YOURJOBS", exported->from);
    } else if (imported != NULL) {
        history_set_advice(history, "job-imported");
        history_report(history, imported, "from which it had imported the job via YOURJOBS");
    } else {
        history_give_up(history);
    }
}

/* Explains why a node had the job at `end` despite learning of the acknowledgment at the event `notified`. */
static void print_new_replica(const struct job_history *history, const struct log_event *notified,
                              const struct log_event *end)
{
    const char *node = notified->node;
    const struct log_filter acquired =
        FILTER(EVENT_JOB, "active queued", .by = "REPLJOB YOURJOBS appendonly", .node = node);
    const struct log_event *replica = log_find_last(notified, end, acquired);

    if (replica == NULL) {
        const struct log_event *enqueue =
            log_find_last(notified, end, FILTER(EVENT_JOB, "queued", .node = node));

        history_report(history, enqueue, "%s queued it afterward", node);
    } else if (strcmp(replica->by, "appendonly") == 0) {
        history_set_advice(history, "stale-aof");
        history_report(history, replica, "%s reloaded it from an outdated append-only file", node);
        if (log_find_last(history->events, replica, FILTER(EVENT_WARNING, "DELJOB", .node = node)) != NULL)
            history_printf(history, " (set appendfsync always)");
    } else {
        /* The notification overtook the message that carried the job. */
        const struct log_event *held =
            log_find_first(history->events, replica, FILTER(EVENT_HELD, .message = replica->message));

        history_report(history, replica, "%s reached %s only afterward", replica->by, node);
        if (held != NULL)
            history_printf(history, " (%s)", history_cite_cause(history, held));
    }
}

/* A node resends SETACK only while it holds the acknowledged job, which it forgets when it goes down, even
 * with an append-only file. Returns the outage that left no such node before `end`, or NULL. */
static const struct log_event *find_end_of_resends(const struct job_history *history,
                                                   const struct log_event *end)
{
    const struct log_event *last = NULL;

    for (const struct log_event *acked = history->events; acked < end; acked++) {
        if (!log_event_matches(acked, &FILTER(EVENT_JOB, "acked")))
            continue;

        const struct log_event *change =
            log_find_first(acked + 1, end, FILTER(EVENT_JOB, .node = acked->node));
        const struct log_event *down = log_find_first(acked, change != NULL ? change : end,
                                                      FILTER(EVENT_NODE, "down", .node = acked->node));
        const struct log_event *forgot = down != NULL ? down : change;

        if (forgot == NULL)
            return NULL;
        if (last == NULL || forgot > last)
            last = forgot;
    }
    return last != NULL && last->kind == EVENT_NODE ? last : NULL;
}

/* Any node with a replica can pass on an acknowledgment. Returns true if an uncited outage stopped such a
 * node, other than the one that executed `ack`, at any time in [ack, end). */
static bool was_relay_stopped(const struct job_history *history, const struct log_event *ack,
                              const struct log_event *end)
{
    for (const struct log_event *outage = history->events; outage < end; outage++) {
        if (!log_event_matches(outage, &FILTER(EVENT_NODE, OUTAGES)) || is_same_node(outage, ack))
            continue;
        if (outage < ack && history_find_outage(history, outage->node, ack) != outage)
            continue;

        const struct log_event *replica =
            log_find_last(history->events, outage, FILTER(EVENT_JOB, .node = outage->node));

        if (replica != NULL && is_one_of(replica->word, REPLICA_STATES) && !history_is_cited(history, outage))
            return true;
    }
    return false;
}

/* Explains why `node` was not notified of `ack` before delivering or exporting the job at `end`. `requeue` is
 * the node's first enqueue after `ack`, or NULL if the job was already queued when `ack` was executed. */
static void print_missing_notification(const struct job_history *history, const struct log_event *ack,
                                       const char *node, const struct log_event *requeue,
                                       const struct log_event *end)
{
    const struct log_filter notification = FILTER(EVENT_SENT, "SETACK DELJOB", .node = node);

    /* Ignore notifications that were sent too late to prevent the requeue. */
    const struct log_event *deadline = requeue != NULL ? requeue : end;

    /* No notification arrived. If none was lost or in flight either, then none was sent. */
    if (history_find_missing_message(history, notification, ack, deadline) == NULL) {
        explain_unknown_holder(history, ack->node, node, deadline);
        return;
    }
    history_print_missing_messages(history, "", notification, ack, deadline);

    /* The first resend is due after about a second, so it could not have prevented an earlier requeue. */
    if (!is_one_of(ack->word, "ACKJOB") || deadline->at_us - ack->at_us <= SECOND_US)
        return;

    /* A resend would not have helped while the fault that stopped the earlier ones lasted. */
    if (history_skip_ended_faults(history, notification, ack, deadline) != deadline)
        return;

    const struct log_event *fastack = log_find_first(ack, deadline, FILTER(EVENT_JOB, .by = "FASTACK"));
    const struct log_event *down = find_end_of_resends(history, deadline);

    if (fastack != NULL) {
        history_set_advice(history, "ack-erased-by-fastack");
        history_report(
            history, fastack,
            " and was not resent after %s sent FASTACK, as disq does for a job that keeps returning",
            fastack->from);
    } else if (down != NULL) {
        history_set_advice(history, "ack-forgotten");
        history_report(history, down, " and was not resent after %s %s", down->node,
                       history_describe_outage(down));
    }
}

/* Explains why `delivery` happened after `ack` was executed. Finds the node that should have dropped the job,
 * and reports either why that node was not notified or how it obtained the job after the notification. */
static void print_missed_ack(const struct job_history *history, const struct log_event *ack,
                             const struct log_event *delivery)
{
    const struct origin origin = history_trace_delivery(history, delivery, ack);

    /* If the job was exported before `ack`, the delivering node rather than the origin had to be notified. */
    bool had_left_origin = origin.dequeue < ack;
    const char *node = had_left_origin ? delivery->node : origin.enqueue->node;
    const struct log_event *end = had_left_origin ? delivery : origin.dequeue;
    const struct log_event *requeue = NULL;
    const struct log_event *notified;

    /* A notified node logs a state change if it has a replica, and otherwise only the message's arrival. */
    notified = log_find_first(ack, end, FILTER(EVENT_JOB, "acked gone", .by = "SETACK " ACKS, .node = node));
    if (notified == NULL)
        notified = log_find_first(ack, end, FILTER(EVENT_ARRIVED, "SETACK DELJOB", .node = node));
    if (notified != NULL) {
        print_new_replica(history, notified, end);
        return;
    }

    if (origin.enqueue > ack)
        requeue = log_find_first(ack, end, FILTER(EVENT_JOB, "queued", .node = node));
    print_missing_notification(history, ack, node, requeue, end);
}

/* Writes "CLIENT acknowledged the job, but ". `ack` is an ACKJOB or FASTACK request. */
static void print_ack(const struct job_history *history, const struct log_event *ack)
{
    if (is_one_of(ack->word, "FASTACK")) {
        history_set_advice(history, "fastack-not-propagated");
        history_report(history, ack, "%s acknowledged the job with FASTACK, but ", ack->from);
    } else {
        history_set_advice(history, "ack-not-propagated");
        history_report(history, ack, "%s acknowledged the job, but ", ack->from);
    }
}

void explain_partial_deletion(const struct job_history *history, const struct log_event *deljob,
                              const struct log_event *replica)
{
    const struct log_event *ack =
        log_find_first(history->events, deljob, FILTER(EVENT_REQUEST, "ACKJOB FASTACK"));

    /* DELJOB is not to blame if the client also acknowledged the job, or if the node has obtained the job
     * again, for example from an outdated append-only file. */
    if (ack != NULL || is_same_node(deljob, replica)) {
        history_give_up(history);
        return;
    }

    history_set_advice(history, "deljob");
    history_report(history, deljob,
                   "%s sent DELJOB, which deletes only the replica on %s (use ACKJOB to finish a job, or "
                   "FASTACK on every node to cancel it)",
                   deljob->from, deljob->node);
}

const struct log_event *find_deleted_ack(const struct job_history *history, const struct log_event *end)
{
    const struct log_event *acked = log_find_last(history->events, end, FILTER(EVENT_JOB, "acked"));

    if (acked == NULL || !is_one_of(acked->by, "ACKJOB"))
        return NULL;

    const struct log_event *deletion = log_find_first(acked + 1, end, FILTER(EVENT_JOB, .node = acked->node));
    struct job_history before_ack = *history;

    if (deletion == NULL || !is_one_of(deletion->by, "DELJOB") || deletion->from[0] == '\0')
        return NULL;

    before_ack.end = acked;
    return history_find_surviving_replica(&before_ack, history->events, REPLICA_STATES) == NULL ? deletion
                                                                                                : NULL;
}

void explain_deleted_ack(const struct job_history *history, const struct log_event *deletion)
{
    const struct log_event *acked = log_find_last(history->events, deletion, FILTER(EVENT_JOB, "acked"));
    struct job_history before_ack = *history;

    history_set_advice(history, "ack-deleted");
    history_cite(history, history_find_request(history, acked, "ACKJOB"));
    history_report(history, acked, "%s acknowledged the job while every holder was down (", acked->from);

    before_ack.end = acked;
    const struct log_event *replica = history_find_lost_replica(&before_ack, history->events, REPLICA_STATES);

    for (const char *separator = ""; replica != NULL; separator = ", ") {
        history_report(history, history_find_next_down_event(history, replica), "%s%s", separator,
                       replica->node);
        replica = history_find_lost_replica(&before_ack, replica + 1, REPLICA_STATES);
    }

    history_report(
        history, deletion,
        "), and %s then removed the acknowledgment from %s with DELJOB, as disq does after a failover",
        deletion->from, deletion->node);
}

void explain_unpropagated_ack(const struct job_history *history, const struct log_event *ack,
                              const struct log_event *delivery)
{
    if (is_one_of(ack->word, "DELJOB")) {
        explain_partial_deletion(history, ack, history_find_original_enqueue(history, delivery));
        return;
    }

    print_ack(history, ack);
    print_missed_ack(history, ack, delivery);
    if (interference_has_link_fault(history, ack) || was_relay_stopped(history, ack, delivery))
        history_give_up(history);
}

void explain_requeue_after_ack(const struct job_history *history, const struct log_event *ack,
                               const struct log_event *requeue)
{
    const struct log_filter notification = FILTER(EVENT_SENT, "SETACK DELJOB", .node = requeue->node);
    bool is_on_peer_after_ack = requeue > ack && !is_same_node(ack, requeue);
    bool was_never_notified = log_find_first(history->events, requeue, notification) == NULL;
    bool was_disrupted = history_has_disrupted_message(history, notification, ack, requeue);

    /* A notification that arrived, or was merely in flight, does not explain the requeue. */
    if (!is_on_peer_after_ack || !(was_never_notified || was_disrupted)) {
        history_give_up(history);
        return;
    }

    print_ack(history, ack);
    print_missing_notification(history, ack, requeue->node, requeue, requeue);
    history_report(history, requeue, ", so %s requeued it", requeue->node);
    if (interference_has_link_fault(history, ack) || was_relay_stopped(history, ack, requeue))
        history_give_up(history);
}
