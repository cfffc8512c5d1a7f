/* SPDX-License-Identifier: MIT */
#include "mockd/why/job_events.h"

#include "mockd/command/command.h"
#include "mockd/sim/clock.h"

#include <stdlib.h>

bool is_one_of(const char *word, const char *words)
{
    return bytes_list_contains(bytes_of(words), ' ', word);
}

bool has_option(const struct event *request, const char *option)
{
    size_t queue_count;
    const struct bytes *queues = command_get_queue_names(request->argv, request->argc, &queue_count);

    for (const struct bytes *word = request->argv + 1; word < request->argv + request->argc; word++)
        if ((word < queues || word >= queues + queue_count) && bytes_equal_text_nocase(*word, option))
            return true;
    return false;
}

static bool matches_optional_text(const char *text, const char *wanted)
{
    return wanted == NULL || strcmp(text, wanted) == 0;
}

bool event_matches(const struct event *event, const struct event_filter *filter)
{
    return event->kind == filter->kind && (filter->words == NULL || is_one_of(event->word, filter->words)) &&
           (filter->by == NULL || is_one_of(event->by, filter->by)) &&
           matches_optional_text(event->node, filter->node) &&
           matches_optional_text(event->from, filter->from) &&
           (filter->message == 0 || event->message == filter->message);
}

const struct event *event_find_first(const struct event *begin, const struct event *end,
                                     struct event_filter filter)
{
    for (; begin < end; begin++)
        if (event_matches(begin, &filter))
            return begin;
    return NULL;
}

const struct event *event_find_last(const struct event *begin, const struct event *end,
                                    struct event_filter filter)
{
    while (end-- > begin)
        if (event_matches(end, &filter))
            return end;
    return NULL;
}

/* ---- Indexing by job ---- */

static struct bytes group_key(const void *entry)
{
    return ((const struct event_group *)entry)->key;
}

/* Returns the event's subgroup key: its message number if it has one, or the client name otherwise. */
static struct bytes subgroup_key(const struct event *event)
{
    return event->message != 0 ? (struct bytes){(const char *)&event->message, sizeof(event->message)}
                               : bytes_of(event->from);
}

static void add_event(struct job_events *events, struct event_group *group, const struct event *event)
{
    if (group == NULL)
        return;
    group->events = arena_grow(&events->arena, group->events, group->event_count, sizeof(event));
    group->events[group->event_count++] = event;
}

static void add_subgroup_to_job(struct job_events *events, struct event_group *job, struct event_group *part)
{
    if (job == NULL || part == NULL)
        return;
    job->parts = arena_grow(&events->arena, job->parts, job->part_count, sizeof(part));
    job->parts[job->part_count++] = part;
}

/* Creates a group, replacing any earlier group with the same key in the map. */
static struct event_group *create_event_group(struct job_events *events, struct bytes key)
{
    struct event_group *older = map_get(&events->groups, key),
                       *group = arena_new(&events->arena, 1, sizeof(*group));

    if (older != NULL)
        map_remove(&events->groups, older);
    group->key = key;
    map_add(&events->groups, group);
    return group;
}

static struct event_group *find_or_create_job_group(struct job_events *events, struct bytes id)
{
    struct event_group *job = map_get(&events->groups, id);

    if (job == NULL) {
        job = create_event_group(events, id);
        list_append(&events->jobs, &job->in_jobs);
    }
    return job;
}

/* Returns true if the request has received its reply or the message has arrived. */
static bool is_exchange_complete(const struct event_group *part)
{
    for (size_t i = 0; i < part->event_count; i++)
        if (part->events[i]->kind == EVENT_REPLY || part->events[i]->kind == EVENT_ARRIVED)
            return true;
    return false;
}

/* Adds a GETJOB to its queue's group and discards completed requests and messages. The group therefore holds
 * the last GETJOB, the NEEDJOBS messages sent since then, and any earlier entries that never completed. */
static void add_getjob(struct job_events *events, struct bytes queue, struct event_group *request)
{
    struct event_group *group = map_get(&events->queues, queue);
    size_t kept = 0;

    if (group == NULL) {
        group = arena_new(&events->arena, 1, sizeof(*group));
        group->key = queue;
        map_add(&events->queues, group);
    }
    for (size_t i = 0; i < group->part_count; i++)
        if (!is_exchange_complete(group->parts[i]))
            group->parts[kept++] = group->parts[i];
    group->part_count = kept;
    add_subgroup_to_job(events, group, request);
}

/* Attaches the GETJOB requests seen so far to an expired job, to explain why no client received it. */
static void attach_getjob_requests(struct job_events *events, struct event_group *job)
{
    const struct event_group *getjobs = map_get(&events->queues, job->events[0]->queue);

    for (size_t i = 0; getjobs != NULL && i < getjobs->part_count; i++)
        add_subgroup_to_job(events, job, getjobs->parts[i]);
    if (events->last_getjob != NULL)
        add_subgroup_to_job(events, job, map_get(&events->groups, subgroup_key(events->last_getjob)));
}

static void index_getjob(struct job_events *events, const struct event *event, struct event_group *request)
{
    size_t count;
    const struct bytes *queues = command_get_queue_names(event->argv, event->argc, &count);

    events->last_getjob = event;
    for (size_t i = 0; i < count; i++)
        add_getjob(events, queues[i], request);
}

/* Attaches a request to the jobs named in its arguments. Other affected jobs are handled by index_event. */
static void index_request(struct job_events *events, const struct event *event, struct event_group *request)
{
    struct job_id id;

    add_event(events, request, event);
    for (size_t i = 1; i < event->argc; i++)
        if (job_id_parse(event->argv[i], &id))
            add_subgroup_to_job(events, map_get(&events->groups, event->argv[i]), request);
    if (is_one_of(event->word, "GETJOB"))
        index_getjob(events, event, request);
    if (is_one_of(event->word, "PAUSE") && event->kind == EVENT_REQUEST)
        add_event(events, &events->shared, event);
}

/* Indexes a message. A YOURJOBS event names only its last job; the preceding events identify the others. */
static void index_message(struct job_events *events, const struct event *event)
{
    struct event_group *message = create_event_group(events, subgroup_key(event));

    add_event(events, message, event);
    if (event->job[0] == '\0') {
        add_subgroup_to_job(events, map_get(&events->queues, event->queue), message);
        return;
    }
    add_subgroup_to_job(events, find_or_create_job_group(events, bytes_of(event->job)), message);
    if (strcmp(event->word, "YOURJOBS") == 0)
        for (const struct event *at = event; at-- > events->first && strcmp(at->by, "NEEDJOBS") == 0;)
            add_subgroup_to_job(events, find_or_create_job_group(events, bytes_of(at->job)), message);
}

static void index_event(struct job_events *events, const struct event *event)
{
    struct event_group *job, *cause = map_get(&events->groups, subgroup_key(event));

    switch (event->kind) {
    case EVENT_JOB:
        job = find_or_create_job_group(events, bytes_of(event->job));
        add_event(events, job, event);
        /* The request may have been dropped from the log, but its reply still needs a group. */
        if (cause == NULL && event->from[0] != '\0')
            cause = create_event_group(events, subgroup_key(event));
        add_subgroup_to_job(events, job, cause);
        if (strcmp(event->by, "TTL") == 0)
            attach_getjob_requests(events, job);
        break;
    case EVENT_NODE:
    case EVENT_FAULT:
        add_event(events, &events->shared, event);
        break;
    case EVENT_REQUEST:
        index_request(events, event, create_event_group(events, subgroup_key(event)));
        break;
    case EVENT_UNREAD:
        index_request(events, event, arena_new(&events->arena, 1, sizeof(struct event_group)));
        break;
    case EVENT_SENT:
        if (event->job[0] != '\0' || strcmp(event->word, "NEEDJOBS") == 0)
            index_message(events, event);
        break;
    default:
        add_event(events, cause, event);
    }
}

void job_events_init(struct job_events *events, const struct log *log)
{
    *events = (struct job_events){0};
    events->first = log_events(log, &events->count);
    events->is_complete = !log_is_truncated(log);
    events->now_us = clock_now_us(log->clock);
    map_init(&events->groups, group_key, offsetof(struct event_group, by_key));
    map_init(&events->queues, group_key, offsetof(struct event_group, by_key));
    list_init(&events->jobs);
    for (size_t i = 0; i < events->count; i++)
        index_event(events, &events->first[i]);
    if (events->last_getjob != NULL)
        add_event(events, &events->shared, events->last_getjob);
}

void job_events_fini(struct job_events *events)
{
    arena_fini(&events->arena);
    map_fini(&events->groups);
    map_fini(&events->queues);
}

const struct event *job_events_lower_bound(const struct job_events *events, int64_t at_us)
{
    size_t low = 0, high = events->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (events->first[middle].at_us < at_us)
            low = middle + 1;
        else
            high = middle;
    }
    return events->first + low;
}

/* ---- Collecting one job's events ---- */

static void add_group(struct buffer *pointers, const struct event_group *group)
{
    buffer_add(pointers, group->events, group->event_count * sizeof(*group->events));
    for (size_t i = 0; i < group->part_count; i++)
        add_group(pointers, group->parts[i]);
}

static int compare_event_order(const void *a, const void *b)
{
    const struct event *one = *(const struct event *const *)a, *other = *(const struct event *const *)b;

    return (one > other) - (one < other);
}

void job_events_collect(const struct job_events *events, const struct event_group *job, struct buffer *to)
{
    const struct event_group *getjobs =
        job->event_count > 0 ? map_get(&events->queues, job->events[0]->queue) : NULL;
    struct buffer pointers = {0};
    const struct event **list;

    add_group(&pointers, &events->shared);
    add_group(&pointers, job);
    if (getjobs != NULL)
        add_group(&pointers, getjobs);
    list = (const struct event **)(void *)pointers.data;
    qsort(list, pointers.size / sizeof(*list), sizeof(*list), compare_event_order);
    for (size_t i = 0; i < pointers.size / sizeof(*list); i++)
        if (i == 0 || list[i] != list[i - 1])
            buffer_add(to, list[i], sizeof(**list));
    buffer_fini(&pointers);
}
