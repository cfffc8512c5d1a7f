/* SPDX-License-Identifier: MIT */
#include "mockd/harness/why/job_events.h"

#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/why/event_index.h"
#include "mockd/model/command/getjob.h"
#include "mockd/model/node/node.h"
#include "mockd/model/sim/bus.h"
#include "mockd/model/sim/clock.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

/* ---- Facts that depend on the ledger's current state ---- */

/* Returns the reply to the job's `delivery` if it has reached the worker, or else NULL. */
static const struct log_event *find_received_reply(const struct job_event_group *job)
{
    for (size_t i = 0; i < job->delivery_request->event_count; i++) {
        const struct log_event *event = job->delivery_request->events[i];

        if (event->delivery == DELIVERY_DONE)
            return event;
    }
    return NULL;
}

/* Both jobs must be unacked. Of two that were received together, the one that was fetched first wins. */
static bool was_received_earlier(const struct job_event_group *job, const struct job_event_group *other)
{
    int64_t received_at_us = find_received_reply(job)->delivered_at_us;
    int64_t other_received_at_us = find_received_reply(other)->delivered_at_us;

    if (received_at_us != other_received_at_us)
        return received_at_us < other_received_at_us;
    return job->delivery < other->delivery;
}

/* If the job is unacked, returns the group of its queue, or else NULL. */
static struct job_event_group *find_queue_of_unacked_job(const struct job_events *events,
                                                         const struct job_event_group *job)
{
    const struct ledger_job *record = job->record;

    if (record == NULL || record->state != LEDGER_OUTSTANDING)
        return NULL;
    if (job->delivery == NULL || find_received_reply(job) == NULL)
        return NULL;
    return table_find(&events->queues, buffer_bytes(&record->queue->name));
}

/* Ignores redelivered jobs, which have diagnoses of their own. */
static void find_oldest_unacked(struct job_events *events)
{
    LIST_FOR_EACH (const struct job_event_group, job, &events->jobs, in_list) {
        struct job_event_group *queue = find_queue_of_unacked_job(events, job);

        if (queue == NULL || job->record->deliveries > 1)
            continue;
        if (queue->oldest_unacked == NULL || was_received_earlier(job, queue->oldest_unacked))
            queue->oldest_unacked = job;
    }
}

static void count_other_unacked(struct job_events *events)
{
    LIST_FOR_EACH (const struct job_event_group, job, &events->jobs, in_list) {
        struct job_event_group *queue = find_queue_of_unacked_job(events, job);

        if (queue == NULL || queue->oldest_unacked == NULL || queue->oldest_unacked == job)
            continue;

        /* A connection that predates the log may also have jobs whose deliveries are no longer in it. */
        if (job->delivery_connection != NULL &&
            job->delivery_connection == queue->oldest_unacked->delivery_connection)
            queue->other_unacked_count++;
    }
}

bool job_events_is_oldest_unacked(const struct job_events *events, const struct job_event_group *job)
{
    const struct job_event_group *queue = find_queue_of_unacked_job(events, job);

    return queue != NULL && queue->oldest_unacked == job;
}

size_t job_events_count_other_unacked(const struct job_events *events, const struct job_event_group *job)
{
    assert(job_events_is_oldest_unacked(events, job));
    return find_queue_of_unacked_job(events, job)->other_unacked_count;
}

static void attach_ledger_records(struct job_events *events, const struct ledger *ledger)
{
    LIST_FOR_EACH (const struct ledger_job, record, &ledger->jobs, in_list) {
        struct job_event_group *job = map_get(&events->groups, job_id_bytes(&record->id));

        if (job != NULL)
            job->record = record;
    }
}

static bool is_unfinished(const struct ledger_job *record)
{
    return record != NULL && (record->state == LEDGER_OUTSTANDING || record->state == LEDGER_LOST);
}

static void link_unfinished_jobs(struct job_events *events)
{
    LIST_FOR_EACH (struct job_event_group, job, &events->jobs, in_list) {
        const struct ledger_job *record = job->record;

        if (!is_unfinished(record))
            continue;

        struct bytes queue = buffer_bytes(&record->queue->name);
        struct job_event_group *backlog = table_find_or_add(&events->backlogs, queue, sizeof(*backlog));

        job->previous_unfinished = backlog->previous_unfinished;
        backlog->previous_unfinished = job;
    }
}

static void list_queue(struct job_events *events, struct bytes name)
{
    if (events->listed_queue_count < ARRAY_LEN(events->listed_queues))
        events->listed_queues[events->listed_queue_count++] = name;
}

/* Lists the queues that never had a job, newest first, and then the others. */
static void list_requested_queues(struct job_events *events, const struct ledger *ledger)
{
    events->listed_queue_count = 0;
    for (size_t i = events->queues.count; i > 0; i--) {
        struct bytes name = table_get_key(events->queues.values[i - 1]);

        if (ledger_find_queue(ledger, name) == NULL)
            list_queue(events, name);
    }
    for (size_t i = 0; i < events->queues.count; i++) {
        struct bytes name = table_get_key(events->queues.values[i]);

        if (ledger_find_queue(ledger, name) != NULL)
            list_queue(events, name);
    }
}

static void update_ledger_facts(struct job_events *events)
{
    LIST_FOR_EACH (struct job_event_group, job, &events->jobs, in_list) {
        job->record = NULL;
        job->previous_unfinished = NULL;
    }
    table_fini(&events->backlogs);
    for (size_t i = 0; i < events->queues.count; i++) {
        struct job_event_group *queue = events->queues.values[i];

        queue->oldest_unacked = NULL;
        queue->other_unacked_count = 0;
    }

    attach_ledger_records(events, events->cluster->ledger);
    link_unfinished_jobs(events);
    find_oldest_unacked(events);
    count_other_unacked(events);
    list_requested_queues(events, events->cluster->ledger);
}

/* ---- Lifecycle ---- */

static struct bytes group_key(const void *entry)
{
    return ((const struct job_event_group *)entry)->key;
}

static void free_index(void *index)
{
    struct job_events *events = index;

    arena_fini(&events->arena);
    map_fini(&events->groups);
    table_fini(&events->queues);
    table_fini(&events->backlogs);
    map_fini(&events->connections);
    table_fini(&events->pauses);
    table_fini(&events->services);
    shared_events_fini(&events->shared);
    free(events);
}

static struct job_events *create_index(void)
{
    struct job_events *events = xcalloc(1, sizeof(*events));

    map_init(&events->groups, group_key, offsetof(struct job_event_group, by_key));
    map_init(&events->connections, group_key, offsetof(struct job_event_group, by_key));
    list_init(&events->jobs);
    shared_events_init(&events->shared);
    return events;
}

static struct job_events *index_new_events(const struct mockd *cluster)
{
    const struct log *log = &cluster->log;
    struct log_cache *cache = log_get_cache(log);
    size_t count;
    const struct log_event *first = log_events(log, &count);
    struct job_events *events;

    if (cache->index == NULL) {
        cache->index = create_index();
        cache->free_index = free_index;
    }

    events = cache->index;
    events->cluster = cluster;
    events->first = first;
    events->is_complete = !log_is_truncated(log);
    events->now_us = clock_now_us(log->clock);
    for (; events->count < count; events->count++)
        event_index_add(events, &first[events->count]);
    return events;
}

const struct job_events *job_events_get(const struct mockd *cluster)
{
    struct job_events *events = index_new_events(cluster);

    update_ledger_facts(events);
    return events;
}

static const struct ledger_job *find_latest_record(const struct ledger *ledger, struct bytes id)
{
    const struct ledger_job *open = map_get(&ledger->open_jobs, id);

    if (open != NULL)
        return open;

    /* The job to diagnose is usually a recent one. */
    LIST_FOR_EACH_REVERSE (const struct ledger_job, record, &ledger->jobs, in_list) {
        if (bytes_equal(job_id_bytes(&record->id), id))
            return record;
    }
    return NULL;
}

const struct job_events *job_events_get_for_job(const struct mockd *cluster, struct bytes id,
                                                const struct job_event_group **job)
{
    struct job_events *events = index_new_events(cluster);
    struct job_event_group *group = map_get(&events->groups, id);

    /* The map also has the groups of requests and messages, which are in no list. */
    *job = NULL;
    if (group == NULL || group->in_list.next == NULL)
        return events;

    group->record = find_latest_record(cluster->ledger, id);
    *job = group;
    if (!is_unfinished(group->record))
        return events;

    /* The rules compare a job with others only if it is unacked, or to see what a failed GETJOB missed.
     */
    if (group->delivery != NULL || events->has_failed_getjob)
        update_ledger_facts(events);
    else
        list_requested_queues(events, cluster->ledger);
    return events;
}

/* ---- Queries ---- */

bool job_events_has_start(const struct job_events *events, const struct job_event_group *job)
{
    if (events->is_complete)
        return true;

    for (size_t i = 0; i < job->part_count; i++) {
        const struct job_event_group *part = job->parts[i];

        if (part->event_count > 0 && log_event_matches(part->events[0], &FILTER(EVENT_REQUEST, "ADDJOB")))
            return true;
    }
    return false;
}

struct bytes job_events_find_service(const struct job_events *events, const struct log_event *event)
{
    const struct supervised_service *service =
        services_find(&events->cluster->services, cluster_conn_name(event->from));

    return bytes_of(service != NULL ? service->name : "");
}

bool job_events_is_never_requested(const struct job_events *events, struct bytes queue)
{
    /* The log truncates a longer name, so no GETJOB would match it. */
    if (queue.size > EVENT_WORD_SIZE)
        return false;
    return events->is_complete && table_find(&events->queues, queue) == NULL;
}

/* Whether one of these names is a misspelling is for the reader to decide. */
void job_events_print_requested_queues(const struct job_events *events, const char *prefix,
                                       struct buffer *out)
{
    for (size_t i = 0; i < events->listed_queue_count; i++) {
        buffer_add_text(out, i == 0 ? prefix : ", ");
        if (i < LISTED_QUEUES_MAX)
            buffer_add_quoted(out, events->listed_queues[i], SIZE_MAX);
        else
            buffer_add_text(out, "...");
    }
}

const struct log_event *job_events_lower_bound(const struct job_events *events, int64_t at_us)
{
    size_t low = 0;
    size_t high = events->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (events->first[middle].at_us < at_us)
            low = middle + 1;
        else
            high = middle;
    }
    return events->first + low;
}

bool job_events_has_executed_getjob(const struct job_events *events, struct bytes queue, const char *node,
                                    const struct log_event *after, const struct log_event *before)
{
    const struct job_event_group *group = table_find(&events->queues, queue);
    const struct job_event_group *getjobs = group != NULL ? event_index_find_getjobs(group, node) : NULL;

    if (getjobs == NULL)
        return false;

    for (size_t i = getjobs->event_count; i > 0; i--) {
        const struct log_event *getjob = getjobs->events[i - 1];

        if (is_logged_after(before, getjob))
            return is_logged_after(getjob, after);
    }
    return false;
}

/* ---- Position in the queue ---- */

static bool was_queued_at(const struct job_event_group *job, const char *node, const struct log_event *at)
{
    for (size_t i = job->event_count; i > 0; i--) {
        const struct log_event *change = job->events[i - 1];

        if (log_event_matches(change, &FILTER(EVENT_JOB, .node = node)) && is_logged_after(at, change))
            return is_one_of(change->word, "queued");
    }
    return false;
}

/* Counts the unfinished jobs before `group` that were queued on `node` at the event `at`, up to `limit`. */
static int64_t count_jobs_ahead(const struct job_event_group *group, const char *node,
                                const struct log_event *at, int64_t limit)
{
    const struct job_event_group *job = group->previous_unfinished;
    int64_t count = 0;

    for (; job != NULL && count < limit; job = job->previous_unfinished) {
        if (was_queued_at(job, node, at))
            count++;
    }
    return count;
}

bool job_events_is_beyond_count(const struct job_events *events, const struct job_event_group *job,
                                const char *node, const struct log_event *getjob)
{
    [[gnu::cleanup(table_fini)]] struct table seen = {0};
    struct getjob get;

    if (getjob_parse(&get, getjob->argv, getjob->argc) != NULL)
        return false;

    /* GETJOB takes one job from each queue in turn (S-14). Each queue has a turn for every job ahead of this
     * one, and those that are listed before its queue have one more. */
    int64_t ahead = count_jobs_ahead(job, node, getjob, get.count);
    int64_t room = get.count - ahead;
    int64_t turns = ahead + 1;

    for (size_t i = 0; i < get.queue_count; i++) {
        const struct job_event_group *backlog = table_find(&events->backlogs, get.queues[i]);

        if (!table_add_key(&seen, get.queues[i]))
            return false; /* a queue that is listed twice has more turns */

        if (bytes_equal(get.queues[i], job->events[0]->queue))
            turns = ahead;
        else if (backlog != NULL)
            room -= count_jobs_ahead(backlog, getjob->node, getjob, MIN(turns, room));
    }
    return room == 0;
}

/* ---- Membership ---- */

static bool knows_peer(const struct node *node, const char *name)
{
    for (size_t i = 0; i < node->known_count; i++) {
        const struct peer *peer = node->known[i];

        if (!peer->is_in_handshake && strcmp(bus_node_name(node->bus, peer->address.bus_index), name) == 0)
            return true;
    }
    return false;
}

/* The log does not show which peers a node starts with, so earlier events cannot give the answer. Instead,
 * the next change reveals the state that preceded it, and without one, the current state applies. */
bool job_events_was_peer_unknown(const struct job_events *events, const char *node, const char *peer,
                                 const struct log_event *at)
{
    for (size_t i = 0; i < events->membership_changes.event_count; i++) {
        const struct log_event *change = events->membership_changes.events[i];

        if (log_event_matches(change, &FILTER(EVENT_PEER, .node = node, .from = peer)) &&
            is_logged_after(change, at))
            return is_one_of(change->word, "known");
    }

    FOR_EACH_NODE_UP (running, events->cluster) {
        if (strcmp(running->name, node) == 0)
            return !knows_peer(running, peer);
    }
    return false;
}
