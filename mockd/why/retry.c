/* SPDX-License-Identifier: MIT */
#include "mockd/why/retry.h"

static bool resets_retry_timer(const struct event *event)
{
    if (event->kind == EVENT_JOB) {
        bool is_new_replica = event->queue.data != NULL;

        return is_new_replica || strcmp(event->word, "queued") == 0;
    }

    if (event->kind == EVENT_ARRIVED || event->kind == EVENT_REQUEST)
        return is_one_of(event->word, "QUEUED WORKING");
    return false;
}

/* Returns the last event that reset the timer behind `requeue`, or the first event if none is in the log. */
static const struct event *find_retry_start(const struct job_history *history, const struct event *requeue)
{
    for (const struct event *event = requeue - 1; event > history->events; event--) {
        if (is_same_node(event, requeue) && resets_retry_timer(event))
            return event;
    }
    return history->events;
}

bool retry_fired_on_thaw(const struct job_history *history, const struct event *requeue)
{
    const struct event *thawed =
        event_find_last(history->events, requeue, FILTER(EVENT_NODE, "thawed", .node = requeue->node));

    return thawed != NULL && thawed->at_us == requeue->at_us;
}

bool retry_fired_early(const struct job_history *history, const struct event *requeue)
{
    return retry_time_without_skew_us(history, requeue) - requeue->at_us > history_get_tolerance_us(history);
}

int64_t retry_nominal_time_us(const struct job_history *history, const struct event *requeue)
{
    return find_retry_start(history, requeue)->at_us + history_get_retry_us(history);
}

int64_t retry_time_without_skew_us(const struct job_history *history, const struct event *requeue)
{
    const struct event *timer_start = find_retry_start(history, requeue);
    int64_t latest_us = timer_start->at_us + history_get_retry_us(history) + JITTER_US;
    int64_t jump_us = history_clock_shift_us(requeue->node, timer_start, requeue);
    int64_t unskewed_us = requeue->at_us + jump_us;

    /* The clock was not set forward, or the timer was due by then in any case. */
    if (jump_us <= 0 || requeue->at_us >= latest_us)
        return requeue->at_us;

    /* A large jump fires the timer at once, so only part of the jump counts. */
    return unskewed_us < latest_us ? unskewed_us : latest_us;
}
