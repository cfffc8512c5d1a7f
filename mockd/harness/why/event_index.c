/* SPDX-License-Identifier: MIT */
#include "mockd/harness/why/event_index.h"

#include "mockd/model/command/command.h"

/* Returns the key of the event's subgroup: the message number, if any, or else the client name. */
static struct bytes subgroup_key(const struct log_event *event)
{
    if (event->message != 0)
        return (struct bytes){(const char *)&event->message, sizeof(event->message)};
    return bytes_of(event->from);
}

static void add_event(struct job_events *events, struct job_event_group *group, const struct log_event *event)
{
    if (group == NULL)
        return;
    group->events = arena_grow(&events->arena, group->events, group->event_count, sizeof(event));
    group->events[group->event_count++] = event;
}

static void add_subgroup_to_job(struct job_events *events, struct job_event_group *job,
                                struct job_event_group *part)
{
    if (job == NULL || part == NULL)
        return;
    job->parts = arena_grow(&events->arena, job->parts, job->part_count, sizeof(part));
    job->parts[job->part_count++] = part;
}

/* Creates a group, replacing any earlier group with the same key in `map`. */
static struct job_event_group *create_group(struct job_events *events, struct map *map, struct bytes key)
{
    struct job_event_group *older = map_get(map, key);
    struct job_event_group *group = arena_new(&events->arena, 1, sizeof(*group));

    if (older != NULL)
        map_remove(map, older);
    group->key = key;
    map_add(map, group);
    return group;
}

static struct job_event_group *find_or_create_job_group(struct job_events *events, struct bytes id)
{
    struct job_event_group *job = map_get(&events->groups, id);

    if (job == NULL) {
        job = create_group(events, &events->groups, id);
        list_append(&events->jobs, &job->in_list);
    }
    return job;
}

/* Returns true if no event has ended the request or message yet. */
static bool is_pending(const struct job_event_group *part)
{
    for (size_t i = 0; i < part->event_count; i++) {
        const struct log_event *event = part->events[i];

        if (event->kind == EVENT_REPLY || event->kind == EVENT_ARRIVED)
            return false;
        if (event->kind == EVENT_CLIENT && is_one_of(event->word, DISCONNECTS))
            return false;
    }
    return true;
}

/* Returns true if `part` is an unread GETJOB, and `getjob` shows that a node has since read that request or a
 * later one from the same client. */
static bool is_superseded_by(const struct job_event_group *part, const struct log_event *getjob)
{
    const struct log_event *earlier = part->events[0];

    return earlier->kind == EVENT_UNREAD && getjob->kind == EVENT_REQUEST && is_same_client(earlier, getjob);
}

struct job_event_group *event_index_find_getjobs(const struct job_event_group *queue, const char *node)
{
    for (size_t i = 0; i < queue->getjob_node_count; i++) {
        if (bytes_equal_text(queue->getjobs_by_node[i]->key, node))
            return queue->getjobs_by_node[i];
    }
    return NULL;
}

static void add_executed_getjob(struct job_events *events, struct job_event_group *queue,
                                const struct log_event *getjob)
{
    struct job_event_group *getjobs = event_index_find_getjobs(queue, getjob->node);

    if (getjobs == NULL) {
        getjobs = arena_new(&events->arena, 1, sizeof(*getjobs));
        getjobs->key = bytes_of(getjob->node);
        queue->getjobs_by_node =
            arena_grow(&events->arena, queue->getjobs_by_node, queue->getjob_node_count, sizeof(getjobs));
        queue->getjobs_by_node[queue->getjob_node_count++] = getjobs;
    }
    add_event(events, getjobs, getjob);
}

/* Adds a GETJOB to its queue's group, and removes completed requests and messages from the group. The group
 * therefore holds the last GETJOB, all later NEEDJOBS messages, and any earlier entries still incomplete. */
static void add_getjob(struct job_events *events, struct bytes queue, struct job_event_group *request)
{
    struct job_event_group *group = table_find_or_add(&events->queues, queue, sizeof(*group));
    size_t kept = 0;

    for (size_t i = 0; i < group->part_count; i++) {
        struct job_event_group *part = group->parts[i];

        /* An unread request never gets a reply, so on its own it would look pending forever. Nest it in the
         * request that was read, so that a history has either both or neither. */
        if (is_superseded_by(part, request->events[0]))
            add_subgroup_to_job(events, request, part);
        else if (is_pending(part))
            group->parts[kept++] = part;
    }
    group->part_count = kept;

    add_subgroup_to_job(events, group, request);
    if (request_was_executed(request->events[0]))
        add_executed_getjob(events, group, request->events[0]);
}

/* Attaches the queue's GETJOB requests to an expired job, because add_getjob may remove them later. */
static void attach_getjob_requests(struct job_events *events, struct job_event_group *job)
{
    const struct job_event_group *getjobs = table_find(&events->queues, job->events[0]->queue);

    if (getjobs == NULL)
        return;
    for (size_t i = 0; i < getjobs->part_count; i++)
        add_subgroup_to_job(events, job, getjobs->parts[i]);
}

/* Attaches a request to the jobs and queues named in its arguments. If the request changes any other job,
 * index_state_change attaches the request to that job. */
static void index_request(struct job_events *events, const struct log_event *event,
                          struct job_event_group *request)
{
    add_event(events, request, event);

    for (size_t i = 1; i < event->argc; i++) {
        struct job_id id;

        if (job_id_parse(event->argv[i], &id))
            add_subgroup_to_job(events, map_get(&events->groups, event->argv[i]), request);
    }

    if (is_one_of(event->word, "GETJOB")) {
        size_t queue_count;
        const struct bytes *queues = command_get_queue_names(event->argv, event->argc, &queue_count);

        for (size_t i = 0; i < queue_count; i++)
            add_getjob(events, queues[i], request);
        events->last_getjob = event;
        if (event->result != REQUEST_EXECUTED)
            events->has_failed_getjob = true;
    }
}

/* Attaches a NEEDJOBS message to its queue, and any other message to the jobs that the message concerns. */
static void index_message(struct job_events *events, const struct log_event *event)
{
    struct job_event_group *message = create_group(events, &events->groups, subgroup_key(event));

    add_event(events, message, event);
    if (event->job[0] == '\0') {
        add_subgroup_to_job(events, table_find(&events->queues, event->queue), message);
        return;
    }

    add_subgroup_to_job(events, find_or_create_job_group(events, bytes_of(event->job)), message);
    if (strcmp(event->word, "YOURJOBS") != 0)
        return;

    /* A YOURJOBS event names only the last job in the message. The dequeue events of all the exported jobs
     * immediately precede the YOURJOBS event. */
    for (const struct log_event *next = event; next > events->first; next--) {
        const struct log_event *exported = next - 1;

        if (strcmp(exported->by, "NEEDJOBS") != 0)
            break;
        add_subgroup_to_job(events, find_or_create_job_group(events, bytes_of(exported->job)), message);
    }
}

/* Attaches an EVENT_JOB to its job, along with the request or message that caused the state change. */
static void index_state_change(struct job_events *events, const struct log_event *event)
{
    struct job_event_group *cause = map_get(&events->groups, subgroup_key(event));
    struct job_event_group *job = find_or_create_job_group(events, bytes_of(event->job));

    /* The request may have been dropped from the log, but its reply still needs a group. */
    if (cause == NULL && event->from[0] != '\0')
        cause = create_group(events, &events->groups, subgroup_key(event));
    add_subgroup_to_job(events, job, cause);

    add_event(events, job, event);
    if (log_event_matches(event, &ANY_DELIVERY)) {
        job->deliveries++;
        job->delivered_at_us = event->at_us;
        job->delivery = event;
        job->delivery_request = cause;
        job->delivery_connection = map_get(&events->connections, bytes_of(event->from));
    } else if (is_one_of(event->word, "queued") || is_one_of(event->by, "DELJOB")) {
        job->delivery = NULL;
    }

    if (strcmp(event->by, "TTL") == 0)
        attach_getjob_requests(events, job);
}

/* Attaches a reply to its request. If a node hands off a new job without storing a replica, the node logs no
 * state change, and the job ID in the reply is the only link between the job and its ADDJOB. */
static void index_reply(struct job_events *events, const struct log_event *event)
{
    struct job_event_group *request = map_get(&events->groups, subgroup_key(event));

    add_event(events, request, event);

    /* ADDJOB returns the ID as a status reply. */
    if (event->delivery == DELIVERY_DONE && event->text[0] == '+') {
        struct job_event_group *job = find_or_create_job_group(events, bytes_of(event->text + 1));

        if (job->event_count == 0)
            add_subgroup_to_job(events, job, request);
    }
}

static void add_service_event(struct job_events *events, struct bytes name, const struct log_event *event)
{
    if (name.size == 0)
        return;

    struct event_list *list = table_find_or_add(&events->services, name, sizeof(*list));

    event_list_add(list, event, &events->arena);
}

/* Attaches an exit, which is the only note with `by`, or the step `supervised NAME ended` to its service. */
static void index_note(struct job_events *events, const struct log_event *note)
{
    struct bytes text = bytes_of(note->text);

    if (note->by[0] != '\0')
        add_service_event(events, bytes_of(note->from), note);
    if (!is_one_of(note->word, "step") || !bytes_equal_text_nocase(bytes_next_word(&text), "supervised"))
        return;

    struct bytes name = bytes_next_word(&text);

    if (bytes_equal_text_nocase(bytes_next_word(&text), "ended"))
        add_service_event(events, name, note);
}

void event_index_add(struct job_events *events, const struct log_event *event)
{
    /* A client name can be reused once its connection has closed. */
    if (log_event_matches(event, &FILTER(EVENT_CLIENT, "connected")))
        create_group(events, &events->connections, bytes_of(event->from));
    if (log_event_is_kill(event))
        add_service_event(events, job_events_find_service(events, event), event);

    switch (event->kind) {
    case EVENT_NOTE:
        index_note(events, event);
        break;
    case EVENT_JOB:
        index_state_change(events, event);
        break;
    case EVENT_NODE:
    case EVENT_FAULT:
        shared_events_add(&events->shared, event);
        break;
    case EVENT_PEER:
        if (is_one_of(event->word, "known forgotten noaddr"))
            add_event(events, &events->membership_changes, event);
        break;
    case EVENT_PAUSE:
        add_event(events, table_find_or_add(&events->pauses, event->queue, sizeof(struct job_event_group)),
                  event);
        break;
    case EVENT_REQUEST:
        index_request(events, event, create_group(events, &events->groups, subgroup_key(event)));
        break;
    case EVENT_UNREAD:
        /* Keep this group out of the map, so that no reply is attached to an unread request. */
        index_request(events, event, arena_new(&events->arena, 1, sizeof(struct job_event_group)));
        break;
    case EVENT_REPLY:
        index_reply(events, event);
        break;
    case EVENT_ABANDONED:
    case EVENT_WARNING:
        add_event(events, map_get(&events->groups, bytes_of(event->job)), event);
        break;
    case EVENT_SENT:
        if (event->job[0] != '\0' || strcmp(event->word, "NEEDJOBS") == 0)
            index_message(events, event);
        break;
    default:
        /* Any other event joins the group of its message or of its client's latest request. */
        add_event(events, map_get(&events->groups, subgroup_key(event)), event);
        break;
    }
}
