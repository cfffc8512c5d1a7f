/* SPDX-License-Identifier: MIT */
#include "mockd/why/why_duplicate.h"

#include "mockd/why/duplicate_ack.h"
#include "mockd/why/duplicate_cause.h"
#include "mockd/why/duplicate_worker.h"
#include "mockd/why/history_getjob.h"
#include "mockd/why/history_messages.h"
#include "mockd/why/history_requests.h"
#include "mockd/why/retry.h"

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
    if (read_later->at_us < retry_time_without_skew_us(history, requeue)) {
        history_printf(history, ", and ");
        history_print_skew(history, requeue->node, requeue);
    }
}

/* Explains why `working` did not postpone `requeue`: it was not executed, or its broadcast did not arrive. */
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

/* Explains that the QUEUED message `sent` did not restart the timer behind `requeue`. */
static void print_missed_queued_message(const struct job_history *history, const struct event *delivery,
                                        const struct event *sent, const struct event *requeue)
{
    const struct event *enqueue = history_find_original_enqueue(history, delivery);
    const struct event_filter broadcast =
        FILTER(EVENT_SENT, "QUEUED", .from = sent->from, .node = sent->node);

    history_report(history, enqueue, "%s had queued the job, but ", enqueue->node);
    history_print_missing_messages(history, "", broadcast, sent, requeue);
}

/* Describes what held up `delivery`: a node that went down, or a GETJOB that a fault interfered with. */
static void print_delivery_obstacle(const struct job_history *history, const struct event *obstacle,
                                    const struct event *delivery)
{
    if (obstacle->kind == EVENT_NODE)
        history_report(history, obstacle, "%s %s with the job in its queue", obstacle->node,
                       history_describe_outage(obstacle));
    else
        history_print_failed_getjob(history, obstacle, NULL, delivery);
}

/* Explains that `obstacle` held up the first delivery until the job had been queued a second time. */
static void print_blocked_transfer(const struct job_history *history, const struct redelivery *redelivery,
                                   const struct event *obstacle)
{
    const struct event *ack = redelivery->ack;
    const struct event *prev_enqueue = history_find_original_enqueue(history, redelivery->prev);
    const struct event *cur_enqueue = history_find_original_enqueue(history, redelivery->cur);

    print_delivery_obstacle(history, obstacle, redelivery->prev);
    history_set_advice(history, "transfer-blocked");

    /* If the requeued job was still in the other queue, add why the acknowledgment did not remove it. */
    if (ack != NULL && strcmp(prev_enqueue->by, "RETRY") != 0) {
        const struct event_filter any_message =
            FILTER(EVENT_SENT, .from = ack->node, .node = cur_enqueue->node);

        history_print_missing_messages(history, ", and ", any_message, ack, redelivery->cur);
    }
}

/* A node that requeues a job announces it with WILLQUEUE and QUEUED, so that only one node keeps it queued.
 * Says why the earlier `enqueue` and `requeue` were nevertheless both in effect at the event `end`. */
static void print_overlap_cause(const struct job_history *history, const struct event *enqueue,
                                const struct event *requeue, const struct event *end)
{
    const char *holder = enqueue->node;
    const char *requeuer = requeue->node;
    const struct event_filter announcement_sent =
        FILTER(EVENT_SENT, "QUEUED WILLQUEUE", .from = requeuer, .node = holder);
    const struct event_filter announcement_arrived =
        FILTER(EVENT_ARRIVED, "QUEUED WILLQUEUE", .from = requeuer, .node = holder);

    if (retry_fired_early(history, requeue)) {
        history_printf(history, "because ");
        history_print_skew(history, requeuer, requeue);
    } else if (retry_fired_on_thaw(history, requeue)) {
        const struct event *freeze =
            event_find_last(history->events, requeue, FILTER(EVENT_NODE, "frozen", .node = requeuer));

        history_report(history, freeze, "because %s was frozen", requeuer);
    } else if (history_find_missing_message(history, announcement_sent, enqueue, end) != NULL) {
        history_print_missing_messages(history, "because ", announcement_sent, enqueue, end);
    } else if (event_find_first(enqueue, end, announcement_arrived) == NULL) {
        /* No announcement went missing or arrived, so none was sent to the holder. */
        history_printf(history, "because ");
        explain_unknown_holder(history, requeuer, holder, end);
    } else {
        /* Even a notified node may keep the job queued (§8.6). */
        history_printf(history, "and neither node dequeued it");
    }
}

/* Explains how the job came to be in two queues at once. */
static void print_double_enqueue(const struct job_history *history, const struct redelivery *redelivery)
{
    const struct event *requeue = redelivery->requeue;

    /* Find the enqueue behind the delivery that `requeue` did not lead to. */
    bool led_to_prev = history_find_original_enqueue(history, redelivery->prev) == requeue;
    const struct event *other_delivery = led_to_prev ? redelivery->cur : redelivery->prev;
    const struct event *enqueue = history_trace_delivery(history, other_delivery, requeue).enqueue;
    const char *holder = enqueue->node;

    /* If one node queued the job both times, it had exported the job in between. */
    if (is_same_node(enqueue, requeue)) {
        const struct event_filter transfer = FILTER(EVENT_SENT, "YOURJOBS", .from = requeue->node);
        bool is_in_transit = history_find_missing_message(history, transfer, enqueue, requeue) != NULL;

        if (is_in_transit && !retry_fired_on_thaw(history, requeue)) {
            history_print_missing_messages(history, "", transfer, enqueue, requeue);
            history_printf(history, " when %s requeued the job", requeue->node);
            return;
        }
        holder = other_delivery->node;
    }

    history_report(history, enqueue, "%s queued the job while it was still queued on %s, ", requeue->node,
                   holder);
    print_overlap_cause(history, enqueue, requeue, redelivery->prev);
}

/* Writes the cause of a redelivery and selects the advice for it. */
static void print_cause(const struct job_history *history, const struct redelivery *redelivery,
                        const struct duplicate_diagnosis *diagnosis)
{
    const struct event *prev = redelivery->prev;
    const struct event *requeue = redelivery->requeue;
    const struct event *culprit = diagnosis->culprit;

    switch (diagnosis->cause) {
    case CAUSE_UNKNOWN:
        history_printf(history, "the cause may predate the log or involve a node in another process");
        break;
    case CAUSE_SLOW_REPLICATION:
        history_set_advice(history, "slow-replication");
        history_report(history, culprit, "%s queued the job while %s was still replicating it", culprit->node,
                       requeue->node);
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
    case CAUSE_UNTRACKED_REPLICA:
        explain_unknown_holder(history, prev->node, requeue->node, requeue);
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
        history_print_lost_reply(history, prev, redelivery->reply_deadline);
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
        history_report(history, culprit, " before %s acknowledged the job", prev->from);
        break;
    case CAUSE_QUEUED_MISSED:
        history_set_advice(history, "queued-twice");
        print_missed_queued_message(history, prev, culprit, redelivery->first_requeue);
        break;
    case CAUSE_SLOW_WORKER:
        explain_slow_worker(history, redelivery, culprit);
        break;
    }
}

void explain_duplicate(const struct job_history *history, const struct event *prev, const struct event *cur)
{
    struct redelivery redelivery;
    const struct duplicate_diagnosis diagnosis = duplicate_diagnose(history, prev, cur, &redelivery);

    history_cite(history, redelivery.ack);
    print_cause(history, &redelivery, &diagnosis);

    if (diagnosis.led_to_requeue) {
        /* This only chooses a pronoun, which depends on the words before it rather than on the cause. */
        bool was_job_mentioned = strstr(buffer_bytes(history->out).data, "the job") != NULL;
        const char *requeuer = redelivery.requeue->node;

        /* The node that missed the acknowledgment is the one behind the later delivery. */
        if (diagnosis.cause == CAUSE_ACK_NOT_PROPAGATED)
            requeuer = history_find_original_enqueue(history, cur)->node;
        history_printf(history, ", so %s requeued %s", requeuer, was_job_mentioned ? "it" : "the job");
    }

    history_cite(history, redelivery.requeue);
}
