/* SPDX-License-Identifier: MIT */
#include "mockd/why/why_clients.h"

#include "mockd/cluster/missing_replicas.h"
#include "mockd/conn/session.h"
#include "mockd/why/history.h"

/* ---- Blocked clients ---- */

static void explain_getjob(const struct mockd *cluster, const struct waiter *waiter, struct buffer *out)
{
    const char *separator = "GETJOB is waiting for a job from ";

    for (size_t i = 0; i < waiter->wait_count; i++, separator = " or ") {
        buffer_add_text(out, separator);
        buffer_add_quoted(out, queue_name(waiter->waits[i].queue), SIZE_MAX);
    }
    FOR_EACH_NODE_UP (node, cluster)
        for (size_t i = 0; i < waiter->wait_count; i++) {
            const struct queue *queue = queue_find(node, queue_name(waiter->waits[i].queue));

            if (queue == NULL || queue->jobs.count == 0)
                continue;
            buffer_printf(out, ", and %s has one queued", node->name);
            return;
        }
    buffer_add_text(out, ", but no node has one queued");
}

/* Explains why a client is blocked. Returns false if it is not, or is only awaiting in-flight messages. */
static bool explain_blocked_client(const struct mockd *cluster, const struct client *client,
                                   struct buffer *out)
{
    const struct session *session = container_of(client, const struct session, client);

    if (client->job != NULL)
        return explain_missing_replicas(cluster, client->job, out);
    if (client->job_waiter.wait_count > 0)
        explain_getjob(cluster, &client->job_waiter, out);
    else if (client_is_frozen(client) && session_unread_size(session) > 0)
        buffer_printf(out, "%s is frozen", client->node->name);
    else
        return false;
    return true;
}

static void note_blocked_clients(const struct mockd *cluster, struct buffer *out)
{
    struct buffer text = {0};

    FOR_EACH_NODE_UP (node, cluster)
        AGE_LIST_FOR_EACH (const struct client, client, &node->clients, by_age) {
            text.size = 0;
            if (client->label != NULL && explain_blocked_client(cluster, client, &text))
                buffer_printf(out, "note %s: %.*s\n", client->label, BYTES_ARG(buffer_bytes(&text)));
        }
    buffer_fini(&text);
}

/* ---- Errors ---- */

#define TOO_FEW_NODES "-NOREPL Not enough reachable nodes"

/* Suggested fixes for Disque errors. The first row whose `error` occurs in the reply applies. */
static const struct {
    const char *error, *hint;
} hints[] = {
    {"-ERR wrong number of arguments for 'hello'",
     "Disque does not support RESP3: set \"protocol: 2\" in ioredis, or the equivalent in other clients"},
    {"-OOM command", "the node is out of memory: acknowledge jobs or raise maxmemory"},
    {"I'm out of memory", "ADDJOB found no node with free memory: acknowledge jobs or raise maxmemory"},
    {"I'm leaving the cluster", "a leaving node does not store new jobs: add them on another node"},
    {TOO_FEW_NODES,
     "ADDJOB needs more replicas than there are available nodes: start more nodes or lower REPLICATE"},
};

/* Returns the note text for an error reply or a failed replication, or NULL for any other event. */
static const char *find_failure(const struct event *event)
{
    if (event->kind == EVENT_CLIENT &&
        strncmp(event->word, REPLICATION_FAILED_PREFIX, strlen(REPLICATION_FAILED_PREFIX)) == 0)
        return event->word + strlen(REPLICATION_FAILED_PREFIX);
    for (size_t i = 0; i < ARRAY_LEN(hints) && event->kind == EVENT_REPLY; i++)
        if (event->text[0] == '-' && strstr(event->text, hints[i].error) != NULL)
            return hints[i].hint;
    return NULL;
}

/* Lists the peers that were marked as failed when ADDJOB was rejected, unless REPLICATE was unsatisfiable. */
static void print_failed_nodes(const struct job_history *history, const struct event *rejection,
                               int node_count, struct buffer *out)
{
    const struct event *request =
        event_find_last(history->events, rejection, FILTER(EVENT_REQUEST, "ADDJOB", .from = rejection->from));
    struct event_filter peer_filter = FILTER(EVENT_PEER, .node = rejection->node);
    int64_t replicas = 0;

    for (size_t i = 4; request != NULL && i + 1 < request->argc; i++)
        if (bytes_equal_text_nocase(request->argv[i], "REPLICATE"))
            bytes_to_integer(request->argv[i + 1], &replicas);
    for (const struct event *peer = history->events; peer < rejection && replicas <= node_count; peer++) {
        const struct event *outage;

        peer_filter.from = peer->from;
        if (peer->kind != EVENT_PEER || !is_one_of(peer->word, "fail? fail") ||
            event_find_last(history->events, rejection, peer_filter) != peer)
            continue;
        outage = history_find_outage(history, peer->from, rejection);
        buffer_printf(out, "%s %s, and ", peer->from,
                      outage == NULL                      ? "is unreachable"
                      : strcmp(outage->word, "down") == 0 ? "is down"
                                                          : "is frozen");
    }
}

/* Writes one note per distinct error, with a count, because background producers continue after errors. */
static void note_failure(const struct job_history *history, const struct event *event, int node_count,
                         struct buffer *out)
{
    const char *failure = find_failure(event), *next;
    int count = 1;

    if (failure == NULL || (out->size > 0 && strstr(out->data, failure) != NULL))
        return;
    history_cite(history, event);
    buffer_printf(out, "note %s: ", event->from);
    if (event->kind == EVENT_REPLY && strstr(event->text, TOO_FEW_NODES) != NULL)
        print_failed_nodes(history, event, node_count, out);
    buffer_add_text(out, failure);
    while (++event < history->end)
        count += (next = find_failure(event)) != NULL && strcmp(next, failure) == 0;
    if (count > 1)
        buffer_printf(out, " (%d times)", count);
    buffer_add_char(out, '\n');
}

/* ---- Jobs that were added twice ---- */

static bool requests_equal(const struct event *request, const struct event *other)
{
    size_t i = 0;

    while (i < request->argc && i < other->argc && bytes_equal(request->argv[i], other->argv[i]))
        i++;
    return i == request->argc && i == other->argc;
}

/* Detects an ADDJOB that was resent because its reply was lost or late. Describes what happened to the reply
 * and returns the event that created the second job, or NULL if there is none. */
static const struct event *explain_resend(const struct job_history *history, const struct event *job)
{
    const struct event *request =
        event_find_last(history->events, job, FILTER(EVENT_REQUEST, "ADDJOB", .from = job->from));
    const struct event *next = job; /* the reply, or the client's next action if the reply was lost */
    bool is_hit =
        request != NULL && event_find_first(request, job, FILTER(EVENT_HIT, .from = job->from)) != NULL;

    while (++next < history->end && (strcmp(next->from, job->from) != 0 ||
                                     (next->kind != EVENT_REQUEST && next->kind != EVENT_CLIENT &&
                                      (is_hit || next->kind != EVENT_REPLY))))
        ;
    if (request == NULL || next == history->end || next->kind == EVENT_REPLY ||
        !history_print_lost_reply(history, job, next))
        return NULL;
    for (const struct event *at = next; at < history->end; at++) {
        if (at->kind == EVENT_JOB && strcmp(at->job, job->job) == 0 && is_one_of(at->by, "closed timeout"))
            return NULL; /* the node discarded the first job */
        if (at->kind == EVENT_REQUEST && requests_equal(at, request))
            return event_find_first(at, history->end, FILTER(EVENT_JOB, .by = "ADDJOB", .from = at->from));
    }
    return NULL;
}

static void note_resent_job(const struct job_history *history, const struct event *job, struct buffer *out)
{
    const struct event *second;

    if (job->kind != EVENT_JOB || job->queue.data == NULL || !is_one_of(job->by, "ADDJOB") ||
        (second = explain_resend(history, job)) == NULL)
        return;
    history_cite(history, second);
    buffer_printf(out, "note %s: %s, so %s added the job again: %s\n", job->from, history->out->data,
                  second->from, second->job);
}

void why_explain_failures(const struct log *log, bool cite_events, struct buffer *out)
{
    size_t count;
    const struct event *events = log_events(log, &count);
    struct buffer text = {0}, citations = {0};
    const struct job_history history = {
        .events = events, .end = events + count, .out = &text, .citations = &citations};

    for (const struct event *event = events; event < history.end; event++) {
        size_t size = out->size;

        text.size = citations.size = 0;
        note_failure(&history, event, log->port_count, out);
        note_resent_job(&history, event, out);
        if (cite_events && out->size > size)
            buffer_printf(out, "events%s\n", citations.data);
    }
    buffer_fini(&text);
    buffer_fini(&citations);
}

void why_explain_client_problems(const struct mockd *cluster, struct buffer *out)
{
    note_blocked_clients(cluster, out);
    why_explain_failures(&cluster->log, false, out);
}
