/* SPDX-License-Identifier: MIT */
#include "mockd/why/undelivered_stored.h"

#include "mockd/why/history_messages.h"
#include "mockd/why/history_requests.h"
#include "mockd/why/undelivered_queued.h"

#include <inttypes.h>

/* ---- Replicas that are not queued ---- */

/* What keeps a node from queuing its replica. */
struct obstacle {
    enum {
        OBSTACLE_FROZEN,
        OBSTACLE_AT_MOST_ONCE,
        OBSTACLE_PAUSED,
        OBSTACLE_RETRY_PENDING,
    } cause;
    const struct event *culprit; /* the freeze or the PAUSE, if any */
};

/* Returns what keeps the node from queuing `replica`. */
static struct obstacle find_obstacle(const struct job_history *history, const struct event *replica)
{
    const struct event *outage = history_find_outage(history, replica->node, history->end);
    const struct event *pause;

    /* The replica has survived, so this can only be a freeze. */
    if (outage != NULL)
        return (struct obstacle){OBSTACLE_FROZEN, outage};
    if (history_is_at_most_once(history))
        return (struct obstacle){OBSTACLE_AT_MOST_ONCE, NULL};

    pause = history_find_pause(history, history->end, replica->node, "in");
    if (pause != NULL)
        return (struct obstacle){OBSTACLE_PAUSED, pause};
    return (struct obstacle){OBSTACLE_RETRY_PENDING, NULL};
}

/* Describes what keeps the node from queuing `replica`. */
static void print_obstacle(const struct job_history *history, const struct event *replica,
                           struct obstacle obstacle)
{
    const char *is = history_select_tense(history, "is", "was");
    const char *will = history_select_tense(history, "will", "would");

    switch (obstacle.cause) {
    case OBSTACLE_FROZEN:
        history_set_advice(history, "frozen");
        history_report(history, obstacle.culprit, "replica holder %s %s frozen", replica->node, is);
        break;
    case OBSTACLE_AT_MOST_ONCE:
        history_printf(history, "%s %s not queue its replica because of RETRY 0", replica->node, will);
        break;
    case OBSTACLE_PAUSED:
        history_printf(history, "%s %s not queue its replica because ", replica->node, will);
        history_print_pause(history, is, obstacle.culprit);
        break;
    case OBSTACLE_RETRY_PENDING:
        history_printf(history, "%s %s not queue its replica until ", replica->node, will);
        history_print_retry(history);
        history_printf(history, " %s elapsed", history_select_tense(history, "has", "had"));
        history_print_backward_skew(history, replica, history_get_retry_seconds(history), history->end);
        break;
    }
}

void explain_unqueued_job(const struct job_history *history, const struct event *replica)
{
    /* Either of these messages would have made its receiver queue the job. */
    const struct event_filter handoff = FILTER(EVENT_SENT, "ENQUEUE YOURJOBS");
    const struct event *queued = event_find_last(history->events, history->end, FILTER(EVENT_JOB, "queued"));
    const struct event *since = queued != NULL ? queued : history->events;
    const struct event *missing = history_find_missing_message(history, handoff, since, history->end);

    const struct event *dequeued =
        event_find_last(history->events, history->end, FILTER(EVENT_JOB, "active", .by = "DEQUEUE WORKING"));
    bool was_dequeued_by_client = dequeued != NULL && dequeued->from[0] != '\0';

    if (missing == NULL) {
        history_set_advice(history, was_dequeued_by_client ? "dequeued" : "timer-pending");
    } else {
        history_print_missing_messages(history, "", handoff, since, history->end);
        history_set_advice(history,
                           is_one_of(missing->word, "ENQUEUE") ? "enqueue-missing" : "transfer-missing");

        /* A message that is merely in flight is about to queue the job, so there is no more to explain. */
        if (!history_has_disrupted_message(history, handoff, since, history->end))
            return;
        history_printf(history, ", and ");
    }

    history_cite(history, replica);
    if (was_dequeued_by_client)
        history_report(history, dequeued, "%s removed the job from the queue with %s, and ", dequeued->from,
                       dequeued->by);
    print_obstacle(history, replica, find_obstacle(history, replica));
}

/* ---- Choosing the cause ---- */

enum cause {
    CAUSE_DELAY_PENDING,
    CAUSE_DELAY_RESTARTED, /* loading the append-only file restarted the timer */
    CAUSE_STILL_QUEUED,
    CAUSE_QUEUE_LOST, /* the node that had queued the job went down */
    CAUSE_NOT_QUEUED,
};

struct diagnosis {
    enum cause cause;
    const struct event *queued; /* the enqueue, for CAUSE_STILL_QUEUED and CAUSE_QUEUE_LOST */
};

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

    return !history_has_disrupted_message(history, FILTER(EVENT_SENT, "ENQUEUE"), history->events,
                                          history->end);
}

/* Returns why the job has not been delivered. `replica` is one of its surviving replicas. */
static struct diagnosis diagnose(const struct job_history *history, const struct event *replica)
{
    const struct event *queued;

    if (is_waiting_for_delay(history, replica)) {
        const struct event *added = history_find_creation_event(history);
        bool is_overdue = history->end->at_us - added->at_us > added->delay_s * SECOND_US;

        if (is_overdue && strcmp(replica->by, "appendonly") == 0)
            return (struct diagnosis){CAUSE_DELAY_RESTARTED, NULL};
        return (struct diagnosis){CAUSE_DELAY_PENDING, NULL};
    }

    queued = history_find_surviving_replica(history, history->events, "queued");
    if (queued != NULL)
        return (struct diagnosis){CAUSE_STILL_QUEUED, queued};

    queued = history_find_lost_replica(history, history->events, "queued");
    if (queued != NULL)
        return (struct diagnosis){CAUSE_QUEUE_LOST, queued};

    return (struct diagnosis){CAUSE_NOT_QUEUED, NULL};
}

void explain_stored_job(const struct job_history *history)
{
    const struct event *added = history_find_creation_event(history);
    const struct event *replica = history_find_surviving_replica(history, history->events, REPLICA_STATES);
    const struct diagnosis diagnosis = diagnose(history, replica);
    const struct event *down;

    switch (diagnosis.cause) {
    case CAUSE_DELAY_PENDING:
        history_set_advice(history, "timer-pending");
        history_report(history, added, "the job %s still waiting for DELAY %" PRIu32 " s to elapse",
                       history_select_tense(history, "is", "was"), added->delay_s);
        history_print_backward_skew(history, added, added->delay_s, history->end);
        break;
    case CAUSE_DELAY_RESTARTED:
        history_set_advice(history, "delay-restarted");
        history_report(history, replica, "DELAY %" PRIu32 " s and ", added->delay_s);
        history_print_retry(history);
        history_printf(history, " started over when %s restarted", replica->node);
        break;
    case CAUSE_STILL_QUEUED:
        explain_queued_job(history, diagnosis.queued);
        break;
    case CAUSE_QUEUE_LOST:
        down = history_find_next_down_event(history, diagnosis.queued);
        history_report(history, down, "%s %s with the job in its queue, and ", down->node,
                       history_describe_outage(down));
        explain_unqueued_job(history, replica);
        break;
    case CAUSE_NOT_QUEUED:
        explain_unqueued_job(history, replica);
        break;
    }
}
