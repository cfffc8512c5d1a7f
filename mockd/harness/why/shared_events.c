/* SPDX-License-Identifier: MIT */
#include "mockd/harness/why/shared_events.h"

#include <sys/param.h>

enum {
    /* More than a timeline lists, and more than a cause cites before it looks for a competing fault. */
    LINK_FAULTS_MAX = 8,

    /* More than the head or the tail of a timeline has entries. */
    EDGE_CHANGES = 16,
};

struct logged_fault {
    const struct log_event *start;
    const struct log_event *end; /* NULL while the fault is active */
    struct list_node in_active;
};

/* The starts of the oldest link faults that were active at some point. */
struct active_faults {
    const struct log_event *starts[LINK_FAULTS_MAX];
    size_t count;
};

/* ---- Indexing ---- */

void shared_events_init(struct shared_events *shared)
{
    *shared = (struct shared_events){0};
    list_init(&shared->active_link_faults);
}

void shared_events_fini(struct shared_events *shared)
{
    table_fini(&shared->faults);
    table_fini(&shared->series);
    arena_fini(&shared->arena);
}

static void add_link_fault_change(struct shared_events *shared, const struct log_event *change)
{
    size_t index = shared->link_fault_changes.count;
    struct active_faults active = {0};

    LIST_FOR_EACH (const struct logged_fault, fault, &shared->active_link_faults, in_active) {
        if (active.count == LINK_FAULTS_MAX)
            break;
        active.starts[active.count++] = fault->start;
    }

    shared->active_after = arena_grow(&shared->arena, shared->active_after, index, sizeof(active));
    shared->active_after[index] = active;
    event_list_add(&shared->link_fault_changes, change, &shared->arena);
}

static void add_fault_event(struct shared_events *shared, const struct log_event *event)
{
    struct logged_fault *fault = table_find_or_add(&shared->faults, bytes_of(event->from), sizeof(*fault));

    /* If the start has left the log, the end stands in for it. */
    if (fault->start == NULL)
        fault->start = event;
    else
        fault->end = event;
    if (!log_event_starts_link_fault(fault->start))
        return;

    if (fault->end == NULL) {
        list_append(&shared->active_link_faults, &fault->in_active);
        event_list_add(&shared->link_fault_starts, event, &shared->arena);
    } else {
        list_remove(&fault->in_active);
    }
    add_link_fault_change(shared, event);
}

static void add_node_change(struct shared_events *shared, const struct log_event *change)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer key = {0};
    struct event_list *series;

    buffer_printf(&key, "%s %s", change->node, change->word);
    series = table_find_or_add(&shared->series, buffer_bytes(&key), sizeof(*series));

    event_list_add(series, change, &shared->arena);
    event_list_add(&shared->node_changes, change, &shared->arena);
}

void shared_events_add(struct shared_events *shared, const struct log_event *event)
{
    if (event->kind == EVENT_FAULT)
        add_fault_event(shared, event);
    else
        add_node_change(shared, event);
}

/* ---- Selecting ---- */

/* Returns the number of events in the list that precede `event`. */
static size_t count_before(const struct event_list *list, const struct log_event *event)
{
    size_t low = 0;
    size_t high = list->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (list->items[middle] < event)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void select_event(const struct log_event *event, struct buffer *out)
{
    buffer_add(out, &event, sizeof(const struct log_event *));
}

static void select_fault(const struct shared_events *shared, const char *name, struct buffer *out)
{
    const struct logged_fault *fault = table_find(&shared->faults, bytes_of(name));

    if (fault == NULL)
        return;
    select_event(fault->start, out);
    if (fault->end != NULL)
        select_event(fault->end, out);
}

static void select_link_faults(const struct shared_events *shared, const struct log_event *since,
                               struct buffer *out)
{
    const struct event_list *starts = &shared->link_fault_starts;
    size_t earlier_changes = count_before(&shared->link_fault_changes, since);
    size_t first_later = count_before(starts, since);

    if (earlier_changes > 0) {
        const struct active_faults *active = &shared->active_after[earlier_changes - 1];

        for (size_t i = 0; i < active->count; i++)
            select_fault(shared, active->starts[i]->from, out);
    }
    for (size_t i = first_later; i < MIN(starts->count, first_later + LINK_FAULTS_MAX); i++)
        select_fault(shared, starts->items[i]->from, out);
}

/* Returns the part of the list that lies in [begin, end). A NULL bound means no limit. */
static struct event_list get_slice(struct event_list list, const struct log_event *begin,
                                   const struct log_event *end)
{
    size_t first = begin != NULL ? count_before(&list, begin) : 0;

    if (end != NULL)
        list.count = count_before(&list, end);
    return first > 0 ? (struct event_list){list.items + first, list.count - first} : list;
}

static void select_edges(struct event_list changes, struct buffer *out)
{
    size_t head_end = MIN(changes.count, EDGE_CHANGES);
    size_t tail_start = MAX(head_end, changes.count - head_end);

    for (size_t i = 0; i < head_end; i++)
        select_event(changes.items[i], out);
    for (size_t i = tail_start; i < changes.count; i++)
        select_event(changes.items[i], out);
}

static void select_node_changes(const struct shared_events *shared, const struct log_event *begin,
                                const struct log_event *end, struct buffer *out)
{
    struct event_list changes = get_slice(shared->node_changes, begin, end);

    /* The edges of a short range are all of it, which saves searching every series. */
    if (changes.count <= EDGE_CHANGES) {
        select_edges(changes, out);
        return;
    }
    for (size_t i = 0; i < shared->series.count; i++) {
        const struct event_list *series = shared->series.values[i];

        select_edges(get_slice(*series, begin, end), out);
    }
}

void shared_events_select(const struct shared_events *shared, const struct job_span *job, struct buffer *out)
{
    const struct log_event *previous = NULL;

    for (size_t i = 0; i < job->own.count; i++) {
        const struct log_event *event = job->own.items[i];

        if (log_event_is_caused_by_fault(event))
            select_fault(shared, event->by, out);
        select_node_changes(shared, previous, event, out);
        previous = event;
    }
    select_node_changes(shared, previous, NULL, out);

    /* The timeline of a lost job ends with the loss, which need not be one of its own events. */
    if (job->loss != NULL)
        select_node_changes(shared, NULL, job->loss, out);
    select_link_faults(shared, job->enqueue, out);
}
