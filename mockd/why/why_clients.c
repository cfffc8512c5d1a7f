/* SPDX-License-Identifier: MIT */
#include "mockd/why/why_clients.h"

#include "mockd/cluster/missing_replicas.h"
#include "mockd/conn/session.h"
#include "mockd/why/history.h"

/* ---- Clients that wait ---- */

static void explain_getjob(const struct mockd *cluster, const struct waiter *waiter, struct buffer *out)
{
    const char *before = "GETJOB waits for a job of ";

    for (size_t i = 0; i < waiter->wait_count; i++, before = " or ") {
        buffer_add_text(out, before);
        buffer_add_quoted(out, queue_name(waiter->waits[i].queue), SIZE_MAX);
    }
    FOR_EACH_NODE_UP (node, cluster)
        for (size_t i = 0; i < waiter->wait_count; i++) {
            const struct queue *queue = queue_find(node, queue_name(waiter->waits[i].queue));

            if (queue == NULL || queue->jobs.count == 0)
                continue;
            buffer_printf(out, ", which %s has queued", node->name);
            return;
        }
    buffer_add_text(out, ", and no node has queued one");
}

/* Returns false if the client does not wait, or if it only waits for messages that are on their way. */
static bool explain_wait(const struct mockd *cluster, const struct client *client, struct buffer *out)
{
    const struct session *session = container_of(client, const struct session, client);

    if (client->job != NULL)
        return missing_replicas_explain(cluster, client->job, out);
    if (client->job_waiter.wait_count > 0)
        explain_getjob(cluster, &client->job_waiter, out);
    else if (client_is_frozen(client) && session_unread(session) > 0)
        buffer_printf(out, "%s is frozen", client->node->name);
    else
        return false;
    return true;
}

static void tell_waits(const struct mockd *cluster, struct buffer *out)
{
    struct buffer sentence = {0};

    FOR_EACH_NODE_UP (node, cluster)
        AGE_LIST_FOR_EACH (const struct client, client, &node->clients, by_age) {
            sentence.size = 0;
            if (client->label != NULL && explain_wait(cluster, client, &sentence))
                buffer_printf(out, "note %s: %.*s\n", client->label, BYTES_ARG(buffer_bytes(&sentence)));
        }
    buffer_fini(&sentence);
}

/* ---- Errors ---- */

#define TOO_FEW_NODES "-NOREPL Not enough reachable nodes"

/* What to do about errors of Disque that do not say it. The first row whose error is a part of the reply. */
static const struct {
    const char *error, *cure;
} cures[] = {
    {"-ERR wrong number of arguments for 'hello'",
     "Disque does not know protocol 3 of Redis: set \"protocol: 2\" in ioredis, or the like in other "
     "clients"},
    {"-OOM command", "the memory of its node is full: acknowledge jobs, or raise maxmemory"},
    {"I'm out of memory", "ADDJOB found no node with free memory: acknowledge jobs, or raise maxmemory"},
    {"I'm leaving the cluster", "a node that is leaving keeps no new jobs: add them at another one"},
    {TOO_FEW_NODES,
     "ADDJOB needs more copies than there are nodes to keep them: start nodes, or ask for fewer by "
     "REPLICATE"},
};

/* The sentence about a failure, or NULL. */
static const char *find_failure(const struct event *event)
{
    if (event->kind == EVENT_CLIENT && strncmp(event->word, COPIES_FAILED, strlen(COPIES_FAILED)) == 0)
        return event->word + strlen(COPIES_FAILED);
    for (size_t i = 0; i < ARRAY_LEN(cures) && event->kind == EVENT_REPLY; i++)
        if (event->text[0] == '-' && strstr(event->text, cures[i].error) != NULL)
            return cures[i].cure;
    return NULL;
}

/* ADDJOB found too few nodes. Names those that its node takes for failed, unless there are too few anyway. */
static void tell_failed_nodes(const struct job_history *history, const struct event *refusal, int node_count,
                              struct buffer *out)
{
    const struct event *request =
        event_last(history->events, refusal, FILTER(EVENT_REQUEST, "ADDJOB", .from = refusal->from));
    struct event_filter of_peer = FILTER(EVENT_PEER, .node = refusal->node);
    int64_t copies = 0;

    for (size_t i = 4; request != NULL && i + 1 < request->argc; i++)
        if (bytes_is_word(request->argv[i], "REPLICATE"))
            bytes_to_integer(request->argv[i + 1], &copies);
    for (const struct event *peer = history->events; peer < refusal && copies <= node_count; peer++) {
        const struct event *trouble;

        of_peer.from = peer->from;
        if (peer->kind != EVENT_PEER || !is_one_of(peer->word, "fail? fail") ||
            event_last(history->events, refusal, of_peer) != peer)
            continue;
        trouble = history_find_outage(history, peer->from, refusal);
        buffer_printf(out, "%s %s, and ", peer->from,
                      trouble == NULL                      ? "cannot be reached"
                      : strcmp(trouble->word, "down") == 0 ? "is down"
                                                           : "is frozen");
    }
}

/* Says how often it happened: a producer in the background does not stop at an error. */
static void tell_failure(const struct job_history *history, const struct event *event, int node_count,
                         struct buffer *out)
{
    const char *failure = find_failure(event), *next;
    int count = 1;

    if (failure == NULL || (out->size > 0 && strstr(out->data, failure) != NULL))
        return;
    history_cite(history, event);
    buffer_printf(out, "note %s: ", event->from);
    if (event->kind == EVENT_REPLY && strstr(event->text, TOO_FEW_NODES) != NULL)
        tell_failed_nodes(history, event, node_count, out);
    buffer_add_text(out, failure);
    while (++event < history->end)
        count += (next = find_failure(event)) != NULL && strcmp(next, failure) == 0;
    if (count > 1)
        buffer_printf(out, " (%d times)", count);
    buffer_add_char(out, '\n');
}

/* ---- Jobs that were added twice ---- */

static bool are_equal(const struct event *request, const struct event *other)
{
    size_t i = 0;

    while (i < request->argc && i < other->argc && bytes_equal(request->argv[i], other->argv[i]))
        i++;
    return i == request->argc && i == other->argc;
}

/* A client did not get the ID of its job, and one sent the same ADDJOB again. Returns that job; or NULL if
 * there is none. */
static const struct event *explain_repetition(const struct job_history *history, const struct event *job)
{
    const struct event *request =
        event_last(history->events, job, FILTER(EVENT_REQUEST, "ADDJOB", .from = job->from));
    const struct event *over = job; /* the reply; or what the client did next, if a fault took that */
    bool is_hit = request != NULL && event_first(request, job, FILTER(EVENT_HIT, .from = job->from)) != NULL;

    while (++over < history->end && (strcmp(over->from, job->from) != 0 ||
                                     (over->kind != EVENT_REQUEST && over->kind != EVENT_CLIENT &&
                                      (is_hit || over->kind != EVENT_REPLY))))
        ;
    if (request == NULL || over == history->end || over->kind == EVENT_REPLY ||
        !history_print_lost_reply(history, job, over))
        return NULL;
    for (const struct event *at = over; at < history->end; at++) {
        if (at->kind == EVENT_JOB && strcmp(at->job, job->job) == 0 && is_one_of(at->by, "closed timeout"))
            return NULL; /* the node did not keep it */
        if (at->kind == EVENT_REQUEST && are_equal(at, request))
            return event_first(at, history->end, FILTER(EVENT_JOB, .by = "ADDJOB", .from = at->from));
    }
    return NULL;
}

static void tell_repetition(const struct job_history *history, const struct event *job, struct buffer *out)
{
    const struct event *again;

    if (job->kind != EVENT_JOB || job->queue.data == NULL || !is_one_of(job->by, "ADDJOB") ||
        (again = explain_repetition(history, job)) == NULL)
        return;
    history_cite(history, again);
    buffer_printf(out, "note %s: %s, so %s added the job again: %s\n", job->from, history->out->data,
                  again->from, again->job);
}

void why_explain_failures(const struct log *log, bool tells_events, struct buffer *out)
{
    size_t count;
    const struct event *events = log_events(log, &count);
    struct buffer sentence = {0}, shown = {0};
    const struct job_history history = {
        .events = events, .end = events + count, .out = &sentence, .shown = &shown};

    for (const struct event *event = events; event < history.end; event++) {
        size_t size = out->size;

        sentence.size = shown.size = 0;
        tell_failure(&history, event, log->port_count, out);
        tell_repetition(&history, event, out);
        if (tells_events && out->size > size)
            buffer_printf(out, "events%s\n", shown.data);
    }
    buffer_fini(&sentence);
    buffer_fini(&shown);
}

void why_explain_clients(const struct mockd *cluster, struct buffer *out)
{
    tell_waits(cluster, out);
    why_explain_failures(&cluster->log, false, out);
}
