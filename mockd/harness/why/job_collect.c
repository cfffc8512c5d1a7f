/* SPDX-License-Identifier: MIT */
/* Collects the events that make up one job's history. */
#include "mockd/harness/why/job_events.h"

#include "mockd/harness/cluster/cluster.h"
#include "mockd/model/node/node.h"
#include "mockd/model/node/queue.h"

#include <stdlib.h>

static void add_group(struct buffer *pointers, const struct job_event_group *group)
{
    if (group == NULL)
        return;
    buffer_add(pointers, group->events, group->event_count * sizeof(*group->events));
    for (size_t i = 0; i < group->part_count; i++)
        add_group(pointers, group->parts[i]);
}

static int compare_event_order(const void *a, const void *b)
{
    const struct log_event *one = *(const struct log_event *const *)a;
    const struct log_event *other = *(const struct log_event *const *)b;

    if (one == other)
        return 0;
    return one < other ? -1 : 1;
}

static bool has_logged_pause(const struct job_events *events, const char *node, struct bytes queue)
{
    const struct job_event_group *pauses = table_find(&events->pauses, queue);

    for (size_t i = 0; pauses != NULL && i < pauses->event_count; i++) {
        if (strcmp(pauses->events[i]->node, node) == 0)
            return true;
    }
    return false;
}

/* Reconstructs the evicted EVENT_PAUSE of each node on which the queue is still paused. */
static void add_evicted_pauses(const struct job_events *events, struct bytes queue, struct buffer *to)
{
    if (events->is_complete || queue.data == NULL)
        return;

    FOR_EACH_NODE_UP (node, events->cluster) {
        unsigned state = queue_get_pause_state(node, queue);
        const struct log_event pause = {.kind = EVENT_PAUSE,
                                        .node = node->name,
                                        .from = "",
                                        .word = queue_pause_state_name(state),
                                        .by = "a request that predates the log",
                                        .job = "",
                                        .text = "",
                                        .queue = queue};

        if (state != 0 && !has_logged_pause(events, node->name, queue))
            buffer_add(to, &pause, sizeof(pause));
    }
}

/* Sorts the buffer of event pointers, and returns a view of it. */
static struct event_list sort_events(struct buffer *pointers)
{
    struct event_list list = {(const struct log_event **)(void *)pointers->data,
                              pointers->size / sizeof(*list.items)};

    if (list.count > 0)
        qsort(list.items, list.count, sizeof(*list.items), compare_event_order);
    return list;
}

/* Returns the job's first enqueue, or the end of the log if there is none. */
static const struct log_event *find_first_enqueue(const struct job_events *events, struct event_list own)
{
    for (size_t i = 0; i < own.count; i++) {
        if (log_event_matches(own.items[i], &FILTER(EVENT_JOB, "queued")))
            return own.items[i];
    }
    return job_events_lower_bound(events, INT64_MAX);
}

/* Returns the logged events of the job's history in log order, using `pointers` as storage. An event that
 * belongs to several groups is repeated. */
static struct event_list select_events(const struct job_events *events, const struct job_event_group *job,
                                       struct buffer *pointers)
{
    add_group(pointers, job);
    if (job->event_count > 0) {
        add_group(pointers, table_find(&events->queues, job->events[0]->queue));
        add_group(pointers, table_find(&events->pauses, job->events[0]->queue));
    }

    struct job_span span = {.own = sort_events(pointers)};
    [[gnu::cleanup(buffer_fini)]] struct buffer shared = {0};

    span.enqueue = find_first_enqueue(events, span.own);
    if (job->record != NULL && job->record->state == LEDGER_LOST)
        span.loss = job_events_lower_bound(events, job->record->changed_at_us + 1);

    shared_events_select(&events->shared, &span, &shared);
    buffer_add_bytes(pointers, buffer_bytes(&shared));
    return sort_events(pointers);
}

const struct log_event *job_events_collect(const struct job_events *events, const struct job_event_group *job,
                                           struct buffer *to, const struct log_event **end)
{
    const struct log_event sentinel = {
        .at_us = events->now_us, .nth = INT_MAX, .node = "", .from = "", .word = "", .by = "", .text = ""};
    [[gnu::cleanup(buffer_fini)]] struct buffer pointers = {0};
    struct event_list list = select_events(events, job, &pointers);

    if (job->event_count > 0)
        add_evicted_pauses(events, job->events[0]->queue, to);
    for (size_t i = 0; i < list.count; i++) {
        if (i == 0 || list.items[i] != list.items[i - 1])
            buffer_add(to, list.items[i], sizeof(struct log_event));
    }
    buffer_add(to, &sentinel, sizeof(sentinel));

    *end = (const struct log_event *)(void *)(to->data + to->size) - 1;
    return (const struct log_event *)(void *)to->data;
}
