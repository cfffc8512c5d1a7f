/* SPDX-License-Identifier: MIT */
#include "mockd/why/duplicate_enqueue.h"

#include "mockd/why/duplicate_ack.h"
#include "mockd/why/history_messages.h"
#include "mockd/why/retry.h"

/* Why a node requeued a job that was queued elsewhere, and neither enqueue canceled the other. */
enum overlap_cause {
    OVERLAP_IN_TRANSIT, /* the requeuing node had exported the job, and its YOURJOBS had not arrived */
    OVERLAP_CLOCK_CHANGE,
    OVERLAP_FROZEN,
    OVERLAP_MESSAGES_MISSING,
    OVERLAP_UNKNOWN_HOLDER,
    OVERLAP_NOT_DEQUEUED,
};

struct overlap {
    enum overlap_cause cause;
    struct event_filter messages; /* the messages to blame, if the cause involves any */
};

/* Returns why `requeue` did not cancel the earlier enqueue `queued`, or the reverse, by the event `end`. */
static struct overlap diagnose_overlap(const struct job_history *history, const struct event *queued,
                                       const struct event *requeue, const struct event *end)
{
    const char *holder = queued->node;
    const char *requeuer = requeue->node;
    const struct event_filter sent = FILTER(EVENT_SENT, "QUEUED WILLQUEUE", .from = requeuer, .node = holder);
    const struct event_filter arrived =
        FILTER(EVENT_ARRIVED, "QUEUED WILLQUEUE", .from = requeuer, .node = holder);
    const struct event_filter transfer = FILTER(EVENT_SENT, "YOURJOBS", .from = requeuer);
    bool was_frozen = retry_fired_on_thaw(history, requeue);

    /* If one node queued the job both times, it had exported it in between. */
    if (is_same_node(queued, requeue) && !was_frozen) {
        if (history_find_missing_message(history, transfer, queued, requeue) != NULL)
            return (struct overlap){.cause = OVERLAP_IN_TRANSIT, .messages = transfer};
    }

    if (retry_fired_early(history, requeue))
        return (struct overlap){.cause = OVERLAP_CLOCK_CHANGE};
    if (was_frozen)
        return (struct overlap){.cause = OVERLAP_FROZEN};
    if (history_find_missing_message(history, sent, queued, end) != NULL)
        return (struct overlap){.cause = OVERLAP_MESSAGES_MISSING, .messages = sent};
    if (event_find_first(queued, end, arrived) == NULL)
        return (struct overlap){.cause = OVERLAP_UNKNOWN_HOLDER};

    /* Even a notified node may keep the job queued (§8.6). */
    return (struct overlap){.cause = OVERLAP_NOT_DEQUEUED};
}

/* Writes the result of diagnose_overlap for the same `queued`, `requeue` and `end`. */
static void print_overlap(const struct job_history *history, const struct overlap *overlap,
                          const struct event *queued, const struct event *requeue, const struct event *end)
{
    const char *requeuer = requeue->node;
    const struct event *frozen;

    switch (overlap->cause) {
    case OVERLAP_IN_TRANSIT:
        history_print_missing_messages(history, "", overlap->messages, queued, requeue);
        history_printf(history, " when %s requeued the job", requeuer);
        break;
    case OVERLAP_CLOCK_CHANGE:
        history_printf(history, "because ");
        history_print_skew(history, requeuer, requeue);
        break;
    case OVERLAP_FROZEN:
        frozen = event_find_last(history->events, requeue, FILTER(EVENT_NODE, "frozen", .node = requeuer));
        history_report(history, frozen, "because %s was frozen", requeuer);
        break;
    case OVERLAP_MESSAGES_MISSING:
        history_print_missing_messages(history, "because ", overlap->messages, queued, end);
        break;
    case OVERLAP_UNKNOWN_HOLDER:
        history_printf(history, "because ");
        explain_unknown_holder(history, requeuer, queued->node, end);
        break;
    case OVERLAP_NOT_DEQUEUED:
        history_printf(history, "and neither node dequeued it");
        break;
    }
}

void explain_double_enqueue(const struct job_history *history, const struct redelivery *redelivery)
{
    const struct event *requeue = redelivery->requeue;

    /* Find the enqueue behind the delivery that `requeue` did not lead to. */
    bool led_to_prev = history_find_original_enqueue(history, redelivery->prev) == requeue;
    const struct event *other_delivery = led_to_prev ? redelivery->cur : redelivery->prev;
    const struct event *queued = history_trace_delivery(history, other_delivery, requeue).queued;

    const struct overlap overlap = diagnose_overlap(history, queued, requeue, redelivery->prev);

    if (overlap.cause != OVERLAP_IN_TRANSIT) {
        /* If one node queued the job both times, the first copy had moved to the node that delivered it. */
        const char *holder = is_same_node(queued, requeue) ? other_delivery->node : queued->node;

        history_report(history, queued, "%s queued the job while it was still queued on %s, ", requeue->node,
                       holder);
    }
    print_overlap(history, &overlap, queued, requeue, redelivery->prev);
}
