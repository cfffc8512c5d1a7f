/* SPDX-License-Identifier: MIT */
#include "mockd/why/why_duplicate.h"

/* ---- Origin of a delivery ---- */

/* The enqueue that led to a delivery. If YOURJOBS transferred the job, the origin is the exporting node. */
struct origin {
    const struct event *queued;   /* enqueue on the origin node, or NULL if it is not in the log */
    const struct event *dequeued; /* event in which the origin node delivered or exported the job */
};

/* Traces a delivery back through YOURJOBS transfers, stopping at `after` unless it is NULL. */
static struct origin find_delivery_origin(const struct job_history *history, const struct event *delivery,
                                          const struct event *after)
{
    struct event_filter queued = FILTER(EVENT_JOB, "queued", .node = delivery->node);
    struct origin origin = {event_find_last(history->events, delivery, queued), delivery};

    while (origin.queued != NULL && (after == NULL || origin.queued >= after) &&
           strcmp(origin.queued->by, "YOURJOBS") == 0) {
        origin.dequeued = event_find_first(history->events, origin.queued,
                                           FILTER(EVENT_SENT, .message = origin.queued->message));
        if (origin.dequeued == NULL)
            return (struct origin){0};
        queued.node = origin.dequeued->from;
        origin.queued = event_find_last(history->events, origin.dequeued, queued);
    }
    return origin;
}

/* ---- Retry timer ---- */

/* Returns the last event that reset the retry timer: a new replica, an enqueue, QUEUED or WORKING. */
static const struct event *find_retry_start(const struct job_history *history, const struct event *requeue)
{
    const struct event *at = requeue;

    while (--at > history->events) {
        bool is_reset =
            (at->kind == EVENT_ARRIVED || at->kind == EVENT_REQUEST) && is_one_of(at->word, "QUEUED WORKING");

        if (strcmp(at->node, requeue->node) == 0 &&
            (is_reset ||
             (at->kind == EVENT_JOB && (at->queue.data != NULL || strcmp(at->word, "queued") == 0))))
            break;
    }
    return at;
}

/* Returns true if the node requeued the job immediately on thawing, before reading its pending messages. */
static bool was_requeued_on_thaw(const struct job_history *history, const struct event *requeue)
{
    const struct event *thawed =
        event_find_last(history->events, requeue, FILTER(EVENT_NODE, "thawed", .node = requeue->node));

    return thawed != NULL && thawed->at_us == requeue->at_us;
}

/* Returns the latest time at which another node could have forwarded an ACK in time to prevent `requeue`. */
static int64_t ack_deadline_us(const struct job_history *history, const struct event *requeue)
{
    if (!was_requeued_on_thaw(history, requeue))
        return requeue->at_us - MESSAGE_US;
    return find_retry_start(history, requeue)->at_us + history_get_retry_seconds(history) * 1000000 +
           JITTER_US - MESSAGE_US;
}

/* Returns the time at which the node would have requeued the job if its clock had not been set forward. */
static int64_t requeue_time_without_skew_us(const struct job_history *history, const struct event *requeue)
{
    const struct event *begin = find_retry_start(history, requeue);
    int64_t full_us = begin->at_us + history_get_retry_seconds(history) * 1000000 + JITTER_US;
    int64_t jump_us = history_clock_shift_us(requeue->node, begin, requeue);

    if (jump_us <= 0 || requeue->at_us >= full_us)
        return requeue->at_us;
    return requeue->at_us + jump_us < full_us ? requeue->at_us + jump_us : full_us;
}

/* Returns true if a clock change made the node requeue the job more than a tenth of RETRY early. */
static bool is_requeue_early(const struct job_history *history, const struct event *requeue)
{
    return requeue_time_without_skew_us(history, requeue) - requeue->at_us >
           history_get_retry_seconds(history) * 100000;
}

/* ---- Acknowledgments that did not reach every node ---- */

/* Explains how `node` acquired or queued a replica after it was notified of the acknowledgment. */
static void print_new_replica(const struct job_history *history, const char *node,
                              const struct event *notified, const struct event *end)
{
    const struct event *replica = event_find_last(
        notified, end, FILTER(EVENT_JOB, "active queued", .by = "REPLJOB YOURJOBS appendonly", .node = node));
    const struct event *held;

    if (replica == NULL) {
        history_report(history, event_find_last(notified, end, FILTER(EVENT_JOB, "queued", .node = node)),
                       "%s queued it afterward", node);
    } else if (strcmp(replica->by, "appendonly") == 0) {
        history_set_advice(history, "stale-aof");
        history_report(history, replica, "%s reloaded it from an outdated append-only file", node);
    } else {
        history_report(history, replica, "%s reached %s only afterward", replica->by, node);
        held = event_find_first(history->events, replica, FILTER(EVENT_HELD, .message = replica->message));
        if (held != NULL)
            history_printf(history, " (%s)", history_cite_cause(history, held));
    }
}

/* Explains why node `from` did not know that node `to` had a replica, and so never notified it. */
static void print_unknown_holder(const struct job_history *history, const char *from, const char *to,
                                 const struct event *end)
{
    const struct event_filter exported = FILTER(EVENT_ARRIVED, "YOURJOBS", .node = to);
    const struct event_filter imported = FILTER(EVENT_ARRIVED, "YOURJOBS", .node = from, .from = to);
    const struct event *transfer = event_find_first(history->events, end, exported);
    const struct event *up = event_find_last(history->events, end, FILTER(EVENT_NODE, "up", .node = from));

    history_printf(history, "%s did not notify %s, ", from, to);
    history_set_advice(history, transfer != NULL ? "job-exported" : "job-imported");
    if (transfer != NULL)
        history_report(history, transfer, "which had imported the job from %s via YOURJOBS", transfer->from);
    else if (event_find_first(history->events, end, imported) != NULL)
        history_report(history, event_find_first(history->events, end, imported),
                       "from which it had imported the job via YOURJOBS");
    else if (up != NULL && event_find_first(up, end, FILTER(EVENT_JOB, .node = from)) == NULL)
        history_report(history, up, "because %s was down until then", from);
    else if (event_find_first(history->events, end, FILTER(EVENT_JOB, .node = from)) != NULL)
        history_printf(history, "because it was unaware of that replica");
    else {
        history_printf(history, "because it had no record of the job");
        history_set_advice(history, "job-unknown");
    }
}

/* Explains why no other replica holder replied SETACK to the WILLQUEUE that preceded the requeue. */
static void explain_missing_setack_replies(const struct job_history *history, const struct event *ack,
                                           const char *node, const struct event *end)
{
    for (const struct event *at = history->events; at < end; at++) {
        const struct event_filter msg = FILTER(EVENT_SENT, "SETACK", .from = ack->node, .node = at->node);
        const struct event_filter relayed = FILTER(EVENT_SENT, "SETACK", .from = at->node, .node = node);
        const struct event_filter query = FILTER(EVENT_SENT, "WILLQUEUE", .from = node, .node = at->node);
        const struct event *gone = event_find_last(at, end, FILTER(EVENT_JOB, .node = at->node)), *down;

        if (at->kind != EVENT_JOB || strcmp(at->node, node) == 0 || strcmp(at->node, ack->node) == 0 ||
            event_find_first(history->events, at, FILTER(EVENT_JOB, .node = at->node)) != NULL ||
            (gone != NULL && strcmp(gone->word, "gone") == 0))
            continue;
        down = history_find_replica_loss(history, at->node, end);
        if (down != NULL && !history_has_disrupted_message(history, msg, ack, end))
            history_report(history, down, ", and replica holder %s %s", at->node,
                           history_describe_outage(down));
        else if (!history_has_disrupted_message(history, msg, ack, end) &&
                 !history_has_disrupted_message(history, relayed, ack, end))
            history_print_missing_messages(history, ", and ", query, ack, end);
        else if (!history_has_disrupted_message(history, query, ack, end) ||
                 history_find_outage(history, at->node, end) != NULL)
            history_print_missing_messages(history, ", and ", msg, ack, end);
    }
}

/* Explains why the job was redelivered even though a node had already processed an acknowledgment for it. */
static void explain_failed_ack(const struct job_history *history, const struct event *ack,
                               const struct event *delivery)
{
    const struct origin origin = find_delivery_origin(history, delivery, ack);
    const struct event *end = origin.dequeued < ack ? delivery : origin.dequeued, *notified;
    const char *node = origin.dequeued < ack ? delivery->node : origin.queued->node;
    const struct event_filter msg = FILTER(EVENT_SENT, "SETACK DELJOB", .node = node);
    const struct event_filter query = FILTER(EVENT_SENT, "WILLQUEUE", .from = node, .node = ack->node);
    const struct event *last, *down;

    if (is_one_of(ack->word, "DELJOB")) {
        history_set_advice(history, "client-request");
        history_report(history, ack, "%s deleted the job with DELJOB, which affects only %s", ack->from,
                       ack->node);
        return;
    }
    history_set_advice(history,
                       is_one_of(ack->word, "FASTACK") ? "fastack-not-propagated" : "ack-not-propagated");
    history_report(history, ack, "%s acknowledged the job%s, but ", ack->from,
                   is_one_of(ack->word, "FASTACK") ? " with FASTACK" : "");
    notified =
        event_find_first(ack, end, FILTER(EVENT_JOB, "acked gone", .by = "SETACK " ACKS, .node = node));
    if (notified == NULL)
        notified = event_find_first(ack, end, FILTER(EVENT_ARRIVED, "SETACK DELJOB", .node = node));
    if (notified != NULL) {
        print_new_replica(history, node, notified, end);
        return;
    }
    if (origin.queued > ack) /* messages sent after the requeue could not have prevented it */
        end = event_find_first(ack, end, FILTER(EVENT_JOB, "queued", .node = node));
    notified = event_find_first(end, history->end,
                                FILTER(EVENT_ARRIVED, "SETACK DELJOB", .node = node, .from = ack->node));
    if (!history_print_missed_notification(history, "", msg, ack, end)) {
        print_unknown_holder(history, ack->node, node, end);
        return;
    }
    if (origin.queued > ack && (notified != NULL ? notified->at_us : history->log->now_us) <
                                   requeue_time_without_skew_us(history, end)) {
        history_printf(history, ", and ");
        history_print_skew(history, node, end);
    }
    if (!is_one_of(ack->word, "ACKJOB") || (origin.queued > ack && was_requeued_on_thaw(history, end)))
        return;
    /* Explain why both fallbacks failed. The acknowledging node resends SETACK, starting after one second,
     * and the other holders reply SETACK to the WILLQUEUE that precedes a requeue. */
    down = event_find_first(ack, end, FILTER(EVENT_NODE, "down", .node = ack->node));
    last = event_find_last(ack, down != NULL ? down : end, msg);
    if (!history_would_disrupt_message(history, msg, ack, end, end) &&
        !history_print_missing_messages(history, ", and ", query, ack, end) && down != NULL &&
        end->at_us - last->at_us > 1000000 + JITTER_US)
        history_report(history, down, ", and %s %s before it could resend SETACK to %s", ack->node,
                       history_describe_outage(down), node);
    explain_missing_setack_replies(history, ack, node, end);
}

/* Finds an acknowledgment request in [begin, end). If `executed` is true, returns the first one that a node
 * executed. Otherwise, returns the last one that was not executed. */
static const struct event *find_ack(const struct job_history *history, const struct event *begin,
                                    const struct event *end, bool executed)
{
    const struct event *found = NULL;

    for (const struct event *at = begin; at < end; at++) {
        if (!history_event_is_ack(history, at) || history_request_was_executed(history, at) != executed ||
            (at->kind == EVENT_UNREAD &&
             event_find_first(at, end, FILTER(EVENT_REQUEST, at->word, .from = at->from)) != NULL))
            continue;
        found = at;
        if (executed)
            break;
    }
    return found;
}

static void explain_unexecuted_request(const struct job_history *history, const struct event *request,
                                       const struct event *requeue)
{
    const struct event *read = event_find_first(request + 1, history->end,
                                                FILTER(EVENT_REQUEST, request->word, .from = request->from));

    history_set_advice(history,
                       request->kind == EVENT_UNREAD
                           ? (strcmp(request->by, "refused with") == 0 ? "ack-node-down" : "ack-node-frozen")
                       : history_find_result(history, request, EVENT_HIT) != NULL ? "ack-not-executed"
                                                                                  : "ack-rejected");
    history_printf(history, "%s sent %s, but ", request->from, request->word);
    history_print_unexecuted_request(history, request);
    if (read != NULL && request < requeue && read->at_us < requeue_time_without_skew_us(history, requeue)) {
        history_printf(history, ", and ");
        history_print_skew(history, requeue->node, requeue);
    }
}

/* ---- Job queued on two nodes ---- */

/* Explains why two nodes had the job queued at once. Even a notified node may keep it queued (§8.6). */
static void explain_double_enqueue(const struct job_history *history, const struct event *requeue,
                                   const struct event *end, const struct event *cur)
{
    const struct event *delivery = find_delivery_origin(history, end, NULL).queued == requeue ? cur : end;
    const struct event *queued = find_delivery_origin(history, delivery, requeue).queued;
    const char *holder = queued->node, *other = requeue->node, *types = "QUEUED WILLQUEUE";
    const struct event_filter msg = FILTER(EVENT_SENT, types, .from = other, .node = holder);

    if (strcmp(holder, other) == 0 && !was_requeued_on_thaw(history, requeue) &&
        history_print_missing_messages(history, "", FILTER(EVENT_SENT, "YOURJOBS", .from = holder), queued,
                                       requeue)) {
        history_printf(history, " when %s requeued the job", holder);
        return;
    }
    history_report(history, queued, "%s queued the job while it was still queued on %s, ", other,
                   strcmp(holder, other) == 0 ? delivery->node : holder);
    if (is_requeue_early(history, requeue)) {
        history_printf(history, "because ");
        history_print_skew(history, other, requeue);
    } else if (was_requeued_on_thaw(history, requeue)) {
        history_report(history,
                       event_find_last(history->events, requeue, FILTER(EVENT_NODE, "frozen", .node = other)),
                       "because %s was frozen", other);
    } else if (history_print_missing_messages(history, "because ", msg, queued, end)) {
        return;
    } else if (event_find_first(queued, end, FILTER(EVENT_ARRIVED, types, .node = holder, .from = other)) ==
               NULL) {
        history_printf(history, "because ");
        print_unknown_holder(history, other, holder, end);
    } else {
        history_printf(history, "and neither node dequeued it");
    }
}

/* ---- Late or missing acknowledgments ---- */

/* Explains why WORKING did not reach the requeuing node. Returns false if it arrived or was never sent. */
static bool explain_missed_working_message(const struct job_history *history, const struct event *working,
                                           const struct event *requeue)
{
    struct event_filter msg;

    if (working == NULL)
        return false;
    if (!history_request_was_executed(history, working)) {
        explain_unexecuted_request(history, working, requeue);
        history_set_advice(history, "working-failed");
        return true;
    }
    msg = FILTER(EVENT_SENT, "WORKING", .from = working->node, .node = requeue->node);
    if (history_find_missing_message(history, msg, working, requeue) == NULL)
        return false;
    history_set_advice(history, "working-failed");
    history_report(history, working, "%s was still processing the job, but ", working->from);
    return history_print_missing_messages(history, "", msg, working, requeue);
}

/* Returns true if the delivering node imported the job from the requeuing node and does not know that the
 * exporter kept a replica (S-05). Acknowledging the job on the delivering node would not have helped. */
static bool is_source_replica_untracked(const struct job_history *history, const struct event *delivery,
                                        const struct event *requeue)
{
    return strcmp(delivery->node, requeue->node) != 0 &&
           !history_find_replica_loss(history, delivery->node, requeue) &&
           strcmp(find_delivery_origin(history, delivery, NULL).queued->node, requeue->node) == 0 &&
           event_find_first(history->events, requeue, FILTER(EVENT_SENT, "REPLJOB")) == NULL;
}

/* Blames an outage of the worker's node or a clock change, unless the worker still had most of the retry
 * period. `ack` is the late acknowledgment, or NULL. Returns false if neither cause applies. */
static bool explain_outage(const struct job_history *history, const struct event *delivery,
                           const struct event *requeue, const struct event *cur, const struct event *ack)
{
    const struct event *outage = history_find_outage(history, delivery->node, requeue);
    const struct event *down = history_find_next_down_event(history, requeue);
    const struct event_filter any = FILTER(EVENT_SENT, .from = delivery->node, .node = requeue->node);
    int64_t tenth_us = history_get_retry_seconds(history) * 100000 + JITTER_US,
            unskewed_at_us = requeue_time_without_skew_us(history, requeue);

    if (ack == NULL && outage != NULL && !is_source_replica_untracked(history, delivery, requeue) &&
        !history_would_disrupt_message(history, any, delivery, outage, cur) &&
        requeue->at_us - outage->at_us > tenth_us) {
        history_report(history, outage, "%s %s", outage->node, history_describe_outage(outage));
        history_set_advice(history,
                           is_one_of(outage->word, "down") ? "crash-before-ack" : "stall-before-ack");
    } else if ((is_requeue_early(history, requeue) &&
                (ack != NULL ? ack > requeue && ack->at_us < unskewed_at_us
                             : cur->at_us <= unskewed_at_us)) ||
               (down != NULL && down->at_us < unskewed_at_us)) {
        history_print_skew(history, requeue->node, requeue);
        history_set_advice(history, "stall-before-ack");
    } else {
        return false;
    }
    history_report(history, ack, " before %s acknowledged the job", delivery->from);
    return true;
}

/* Returns the size of the job's GETJOB batch if the client acknowledged other jobs first, or 1 otherwise. */
static int get_getjob_batch_size(const struct job_history *history, const struct event *delivery,
                                 const struct event *requeue)
{
    const struct event *end = history->log->first + history->log->count;
    const struct event *at = job_events_lower_bound(history->log, delivery->at_us);
    int count = 0;

    for (; at < end && at->at_us == delivery->at_us; at++)
        count += at->kind == EVENT_JOB && strcmp(at->word, "active") == 0 &&
                 strcmp(at->from, delivery->from) == 0 && is_one_of(at->by, "GETJOB");
    if (count < 2)
        return 1;
    for (; at < end && at->at_us < requeue->at_us; at++)
        if (at->kind == EVENT_REQUEST && is_one_of(at->word, ACKS) && strcmp(at->from, delivery->from) == 0)
            return count;
    return 1;
}

/* Returns the first acknowledgment after the requeue was due, except those that answer another delivery. */
static const struct event *find_late_ack(const struct job_history *history, const struct event *delivery,
                                         const struct event *requeue)
{
    struct event_filter other = FILTER(EVENT_JOB, "active", .by = "GETJOB");
    const struct event *next;

    for (const struct event *at = was_requeued_on_thaw(history, requeue) ? delivery : requeue;
         at < history->end; at++) {
        other.from = at->from;
        if (!history_event_is_ack(history, at))
            continue;
        next = event_find_first(strcmp(at->from, delivery->from) == 0 ? requeue : history->events, at, other);
        if (next == NULL)
            return at;
    }
    return NULL;
}

/* Blames a fault that delayed the delivery, if the worker would otherwise have acknowledged in time. */
static bool explain_late_delivery(const struct job_history *history, const struct event *delivery,
                                  const struct event *ack)
{
    const struct event_filter delivered = FILTER(EVENT_JOB, "active", .by = "GETJOB");
    const struct event *before = event_find_last(history->events, delivery, delivered);
    const struct event *queued =
        event_find_first(before != NULL ? before : history->events, delivery, FILTER(EVENT_JOB, "queued"));
    const struct event *getjob =
        event_find_last(history->events, delivery, FILTER(EVENT_REQUEST, "GETJOB", .from = delivery->from));
    const struct event *next = event_find_first(delivery + 1, history->end, delivered), *early = ack;
    const struct event *hit, *unread, *down;
    int64_t late_us;  /* length of the delivery delay */
    int64_t early_us; /* time at which the client would have acknowledged the job without the delay */
    int64_t jump_us;

    if (ack == NULL || getjob == NULL || queued == NULL)
        return false;
    unread = history_find_unread_event(history, getjob) != NULL ? history_find_unread_event(history, getjob)
                                                                : getjob;
    late_us = delivery->at_us - (unread > queued ? unread : queued)->at_us;
    jump_us = history_clock_shift_us(queued->node, queued, delivery);
    early_us = ack->at_us - late_us + (jump_us < 0 ? jump_us : 0);
    hit = history_request_was_executed(history, ack) ? NULL : history_find_result(history, ack, EVENT_HIT);
    while (early > history->events && early->at_us > early_us)
        early--;
    if (late_us <= history_get_retry_seconds(history) * 100000 ||
        early_us > queued->at_us + history_get_retry_seconds(history) * 1000000 ||
        (hit != NULL && event_find_last(history->events, early + 1,
                                        FILTER(EVENT_FAULT, "begins", .from = hit->by)) != NULL) ||
        history_would_disrupt_message(history, FILTER(EVENT_SENT, "SETACK DELJOB", .from = ack->node), ack,
                                      early, next != NULL ? next : history->end))
        return false;
    history_set_advice(history, "late-delivery");
    if (history_print_failed_getjob(history, getjob, NULL, delivery) ||
        history_print_failed_getjob(history, unread, NULL, delivery))
        return true;
    if ((down = event_find_first(queued, delivery, FILTER(EVENT_NODE, "down", .node = queued->node))) == NULL)
        return false;
    history_report(history, down, "%s %s with the job in its queue", queued->node,
                   history_describe_outage(down));
    return true;
}

/* Blames a missing QUEUED message if it would have reset the retry timer long enough for `ack` to arrive. */
static bool explain_missed_queued_message(const struct job_history *history, const struct event *delivery,
                                          const struct event *requeue, const struct event *ack)
{
    const struct event *queued = find_delivery_origin(history, delivery, NULL).queued;
    const struct event_filter msg = FILTER(EVENT_SENT, "QUEUED", .from = queued->node, .node = requeue->node);
    const struct event *begin = event_find_last(history->events, queued, msg);

    if (ack == NULL || begin == NULL ||
        ack->at_us > queued->at_us + history_get_retry_seconds(history) * 1000000 ||
        !history_has_disrupted_message(history, msg, begin, requeue))
        return false;
    history_set_advice(history, "queued-twice");
    history_report(history, queued, "%s had queued the job, but ", queued->node);
    return history_print_missing_messages(history, "", msg, begin, requeue);
}

/* Explains a late or missing acknowledgment. The retry timer starts at the enqueue or the last WORKING. */
static void explain_slow_worker(const struct job_history *history, const struct event *delivery,
                                const struct event *working, const struct event *requeue,
                                const struct event *cur)
{
    const struct event *ack = find_late_ack(history, delivery, requeue);
    const char *after = working != NULL ? " after WORKING" : "", *object = "the job";
    int64_t start_us = (working != NULL ? working : delivery)->at_us;
    int64_t end_us = was_requeued_on_thaw(history, requeue)
                         ? ack_deadline_us(history, requeue) + MESSAGE_US - JITTER_US
                         : requeue->at_us;
    int64_t remaining_us = (end_us > start_us ? end_us : requeue->at_us) - start_us;
    int64_t ack_us = ack != NULL ? ack->at_us - start_us : INT64_MAX,
            retry_us = history_get_retry_seconds(history) * 1000000;
    /* Durations are printed with millisecond precision, so compare only those that visibly differ. */
    bool show_remaining = remaining_us < retry_us * 9 / 10 - JITTER_US || ack_us < retry_us + 1000;
    bool show_duration = ack != NULL && ack_us >= (show_remaining ? remaining_us : retry_us) + 1000;
    int batch = get_getjob_batch_size(history, delivery, requeue);

    if (explain_outage(history, delivery, requeue, cur, ack) ||
        explain_missed_queued_message(history, delivery, requeue, ack) ||
        explain_late_delivery(history, delivery, ack))
        return;
    history_set_advice(history, batch > 1         ? "slow-batch"
                                : working != NULL ? "working-expired"
                                : !show_duration  ? "no-ack"
                                : show_remaining  ? "retry-partly-elapsed"
                                                  : "slow-worker");
    if (remaining_us == 0) {
        history_report(history, requeue, "the retry timer on %s expired at the same moment", requeue->node);
        return;
    }
    history_report(history, working, "%s", delivery->from);
    if (batch > 1) {
        history_printf(history, " received a batch of %d jobs and", batch);
        object = "this one";
    }
    if (show_duration)
        history_report(history, ack, " took %.*f s to acknowledge %s%s, longer than ", SECONDS(ack_us),
                       object, after);
    else
        history_printf(history, " did not acknowledge %s within ", object);
    if (show_remaining)
        history_printf(history, "the remaining %.*f s of ", SECONDS(remaining_us));
    history_print_retry(history);
    history_printf(history, "%s", show_duration ? "" : after);
}

/* ---- Choosing the cause ---- */

/* Returns true if the redelivery should be blamed on a late acknowledgment. That is not the case if the
 * delivery itself was late, or if a fault would also have blocked an earlier acknowledgment. */
static bool is_ack_too_late(const struct job_history *history, const struct event *prev,
                            const struct event *ack, const struct event *requeue, const struct event *cur)
{
    const struct event_filter msg =
        FILTER(EVENT_SENT, "SETACK DELJOB", .node = find_delivery_origin(history, cur, NULL).queued->node);
    bool is_untracked =
        strcmp(ack->node, prev->node) == 0 && is_source_replica_untracked(history, prev, requeue);

    if (!is_untracked && ack > requeue && is_requeue_early(history, requeue) &&
        ack->at_us < requeue_time_without_skew_us(history, requeue))
        return true; /* the clock change made the acknowledgment late */
    if (is_untracked || requeue < prev ||
        (strcmp(ack->node, requeue->node) == 0 ? ack < requeue
                                               : ack->at_us < ack_deadline_us(history, requeue)) ||
        prev->at_us > ack_deadline_us(history, requeue))
        return false;
    return !history_request_was_executed(history, ack) || strcmp(prev->node, msg.node) == 0 ||
           !history_would_disrupt_message(history, msg, ack, requeue, cur);
}

/* Returns an acknowledgment that was never executed or was read after the first requeue, or NULL if none. */
static const struct event *find_unexecuted_ack(const struct job_history *history, const struct event *prev,
                                               const struct event *cur, const struct event *ack,
                                               const struct event *first)
{
    const struct event *failed = find_ack(history, prev, cur, false), *last = failed, *unread, *hit;

    if (last == NULL && ack != NULL && is_ack_too_late(history, prev, ack, first, cur))
        last = ack;
    unread = last != NULL ? history_find_unread_event(history, last) : NULL;
    hit = failed != NULL ? history_find_result(history, failed, EVENT_HIT) : NULL;
    /* The late read is irrelevant if the fault that intercepted the request was already active. */
    if (unread != NULL && unread < first && (failed == NULL || failed > first) &&
        (hit == NULL ||
         event_find_last(history->events, unread, FILTER(EVENT_FAULT, "begins", .from = hit->by)) == NULL))
        return unread;
    return failed == NULL || (failed > first && failed->kind == EVENT_UNREAD) ? NULL : failed;
}

static void print_requeue(const struct job_history *history, const char *node)
{
    bool is_mentioned = strstr(buffer_bytes(history->out).data, "the job") != NULL;

    history_printf(history, ", so %s requeued %s", node, is_mentioned ? "it" : "the job");
}

static void explain_retry(const struct job_history *history, const struct event *prev,
                          const struct event *cur, const struct event *requeue)
{
    const struct event *ack = find_ack(history, prev, cur, true);
    const struct event *working = event_find_last(prev, requeue, FILTER(EVENT_REQUEST, "WORKING"));
    const struct event *unread = event_find_last(prev, requeue, FILTER(EVENT_UNREAD, "WORKING"));
    const struct event *first =
        event_find_first(working != NULL ? working : prev, history->end,
                         FILTER(EVENT_JOB, "queued", .by = "RETRY", .node = requeue->node));
    const struct event *failed;
    struct event_filter msg =
        FILTER(EVENT_SENT, .node = find_delivery_origin(history, cur, NULL).queued->node);
    bool is_blocked;

    history_cite(history, ack);
    if (requeue < prev || first == NULL || first > requeue)
        first = requeue;
    failed = find_unexecuted_ack(history, prev, cur, ack, first);
    msg.from = failed != NULL ? failed->node : "";
    /* Check whether a fault would have blocked the notification even if the request had been executed. */
    is_blocked = failed != NULL && history_would_disrupt_message(history, msg, history->events, failed, cur);
    if (requeue < prev && explain_late_delivery(history, prev, ack != NULL ? ack : failed)) {
        history_set_advice(history, "transfer-blocked");
        msg.from = ack != NULL ? ack->node : "";
        if (strcmp(find_delivery_origin(history, prev, NULL).queued->by, "RETRY") != 0)
            history_print_missing_messages(history, ", and ", msg, ack != NULL ? ack : prev, cur);
        print_requeue(history, requeue->node);
        return;
    }
    if (ack != NULL && !is_ack_too_late(history, prev, ack, first, cur) &&
        (failed == NULL || ack < requeue)) {
        explain_failed_ack(history, ack, cur);
        requeue = find_delivery_origin(history, cur, NULL).queued;
        prev = ack;
    } else if (failed != NULL &&
               !(failed > requeue ? is_blocked : is_ack_too_late(history, prev, failed, first, cur))) {
        if (is_one_of(failed->word, "ACKJOB") && strcmp(failed->node, prev->node) == 0 &&
            is_source_replica_untracked(history, prev, requeue))
            print_unknown_holder(history, prev->node, requeue->node, requeue);
        else if (!is_blocked || !explain_late_delivery(history, prev, failed))
            explain_unexecuted_request(history, failed, requeue);
        prev = failed > requeue ? failed : prev; /* the job had already been requeued */
    } else if (history_print_lost_reply(history, prev, requeue < prev ? cur : requeue)) {
        /* The client never received the first delivery. */
    } else if (requeue < prev && cur->at_us - prev->at_us <= history_get_retry_seconds(history) * 1100000) {
        explain_double_enqueue(history, requeue, prev, cur);
        history_set_advice(history, "queued-twice");
    } else if (requeue < prev) {
        history_set_advice(history, "no-ack");
        history_printf(history, "%s did not acknowledge the job within ", prev->from);
        history_print_retry(history);
    } else if (!explain_missed_working_message(history, unread > working ? unread : working, requeue)) {
        requeue = first;
        explain_slow_worker(history, prev, working, requeue, cur);
    }
    if (requeue > prev)
        print_requeue(history, requeue->node);
}

void explain_duplicate(const struct job_history *history, const struct event *prev, const struct event *cur)
{
    const struct event *queued = find_delivery_origin(history, prev, NULL).queued,
                       *requeue = find_delivery_origin(history, cur, NULL).queued;
    bool is_requested = requeue != NULL && requeue->from[0] != '\0' && is_one_of(requeue->by, "NACK ENQUEUE");
    bool is_known = history->has_start ? queued != NULL && requeue != NULL : is_requested && requeue > prev;

    if (queued != NULL && requeue != NULL && requeue < queued) {
        const struct event *earlier = requeue;

        requeue = queued;
        queued = earlier;
    }
    if (!is_known) {
        history_printf(history, "the cause may predate the log or involve a node in another process");
    } else if (is_one_of(requeue->by, "GOTJOB")) {
        history_set_advice(history, "slow-replication");
        history_report(history, queued, "%s queued the job while %s was still replicating it", queued->node,
                       requeue->node);
    } else if (requeue->from[0] != '\0' && is_one_of(requeue->by, "NACK ENQUEUE")) {
        history_set_advice(history, "client-request");
        history_printf(history, "%s requeued the job with %s", requeue->from, requeue->by);
    } else {
        explain_retry(history, prev, cur, requeue);
    }
    history_cite(history, requeue);
}
