/* SPDX-License-Identifier: MIT */
#include "mockd/why/undelivered_stored.h"

#include "mockd/why/history_messages.h"
#include "mockd/why/history_requests.h"
#include "mockd/why/undelivered_queued.h"

#include <inttypes.h>

/* Describes what keeps the node from queuing the surviving `replica`. */
static void print_obstacle(const struct job_history *history, const struct event *replica)
{
    const struct event *outage = history_find_outage(history, replica->node, history->end);
    const struct event *pause = history_find_pause(history, history->end, replica->node, "in");
    const char *is = history_select_tense(history, "is", "was");
    const char *will = history_select_tense(history, "will", "would");

    if (outage != NULL) {
        /* The replica has survived, so this can only be a freeze. */
        history_set_advice(history, "frozen");
        history_report(history, outage, "replica holder %s %s frozen", replica->node, is);
    } else if (history_is_at_most_once(history)) {
        history_printf(history, "%s %s not queue its replica because of RETRY 0", replica->node, will);
    } else if (pause != NULL) {
        history_printf(history, "%s %s not queue its replica because ", replica->node, will);
        history_print_pause(history, is, pause);
    } else {
        history_printf(history, "%s %s not queue its replica until ", replica->node, will);
        history_print_retry(history);
        history_printf(history, " %s elapsed", history_select_tense(history, "has", "had"));
        history_print_backward_skew(history, replica, history_get_retry_seconds(history), history->end);
    }
}

void explain_unqueued_job(const struct job_history *history, const struct event *replica)
{
    /* Either of these messages would have made its receiver queue the job. */
    const struct event_filter handoff = FILTER(EVENT_SENT, "ENQUEUE YOURJOBS");
    const struct event *enqueue = event_find_last(history->events, history->end, FILTER(EVENT_JOB, "queued"));
    const struct event *since = enqueue != NULL ? enqueue : history->events;
    const struct event *missing_handoff = history_find_missing_message(history, handoff, since, history->end);

    const struct event *dequeue =
        event_find_last(history->events, history->end, FILTER(EVENT_JOB, "active", .by = "DEQUEUE WORKING"));
    bool was_dequeued_by_client = dequeue != NULL && dequeue->from[0] != '\0';

    if (missing_handoff == NULL) {
        history_set_advice(history, was_dequeued_by_client ? "dequeued" : "timer-pending");
    } else {
        history_print_missing_messages(history, "", handoff, since, history->end);
        history_set_advice(history, is_one_of(missing_handoff->word, "ENQUEUE") ? "enqueue-missing"
                                                                                : "transfer-missing");

        /* A message that is merely in flight is about to queue the job, so there is no more to explain. */
        if (!history_has_disrupted_message(history, handoff, since, history->end))
            return;
        history_printf(history, ", and ");
    }

    history_cite(history, replica);
    if (was_dequeued_by_client)
        history_report(history, dequeue, "%s removed the job from the queue with %s, and ", dequeue->from,
                       dequeue->by);
    print_obstacle(history, replica);
}

/* Returns true if the job has never been queued, and only its DELAY keeps `replica` from being queued. */
static bool is_waiting_for_delay(const struct job_history *history, const struct event *replica)
{
    if (history_find_creation_event(history)->delay_s == 0)
        return false;
    if (event_find_first(history->events, history->end, FILTER(EVENT_JOB, "queued")) != NULL)
        return false;

    /* By default, an at-most-once job is not queued after it has been loaded from the append-only file. */
    if (strcmp(replica->by, "appendonly") == 0 && history_is_at_most_once(history))
        return false;

    /* If a fault stopped the ENQUEUE that hands the job to another node, the fault is to blame instead. */
    return !history_has_disrupted_message(history, FILTER(EVENT_SENT, "ENQUEUE"), history->events,
                                          history->end);
}

/* Explains why the DELAY of `replica` has not elapsed. */
static void print_pending_delay(const struct job_history *history, const struct event *replica)
{
    const struct event *added = history_find_creation_event(history);
    bool is_overdue = history->end->at_us - added->at_us > added->delay_s * SECOND_US;

    /* The delay should be over by now, but reloading the job from the append-only file restarted it. */
    if (is_overdue && strcmp(replica->by, "appendonly") == 0) {
        history_set_advice(history, "delay-restarted");
        history_report(history, replica, "DELAY %" PRIu32 " s and ", added->delay_s);
        history_print_retry(history);
        history_printf(history, " started over when %s restarted", replica->node);
        return;
    }

    history_set_advice(history, "timer-pending");
    history_report(history, added, "the job %s still waiting for DELAY %" PRIu32 " s to elapse",
                   history_select_tense(history, "is", "was"), added->delay_s);
    history_print_backward_skew(history, added, added->delay_s, history->end);
}

void explain_stored_job(const struct job_history *history)
{
    const struct event *replica = history_find_surviving_replica(history, history->events, REPLICA_STATES);
    const struct event *enqueue = history_find_surviving_replica(history, history->events, "queued");
    const struct event *lost_from_queue = history_find_lost_replica(history, history->events, "queued");

    if (is_waiting_for_delay(history, replica)) {
        print_pending_delay(history, replica);
        return;
    }

    if (enqueue != NULL) {
        explain_queued_job(history, enqueue);
        return;
    }

    if (lost_from_queue != NULL) {
        const struct event *down = history_find_next_down_event(history, lost_from_queue);

        history_report(history, down, "%s %s with the job in its queue, and ", down->node,
                       history_describe_outage(down));
    }
    explain_unqueued_job(history, replica);
}
