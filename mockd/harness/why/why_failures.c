/* SPDX-License-Identifier: MIT */
#include "mockd/harness/why/why_failures.h"

#include "mockd/base/time_units.h"
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/cluster/missing_replicas.h"
#include "mockd/harness/why/client_state.h"
#include "mockd/harness/why/history_requests.h"
#include "mockd/harness/why/why_addjob.h"
#include "mockd/model/command/client.h"

#include <stdlib.h>

/* ---- An ADDJOB that was rejected for lack of nodes ---- */

#define TOO_FEW_NODES "ADDJOB needed more replicas than there were available nodes"

/* A node goes on rejecting requests until it has reconnected to a peer that has recovered. Those requests
 * still count toward the peer's outage. */
enum { RECONNECT_US = SECOND_US };

/* The last EVENT_PEER of one node about one peer, or the last EVENT_NODE that started one node's outage. */
struct node_state {
    const struct log_event *event;
    const struct log_event *recovery; /* the event that ended the outage, or NULL */
};

/* The state of the nodes at some point in the log. A producer can be rejected thousands of times, so
 * searching the log for this state each time would take quadratic time. */
struct node_states {
    int node_count;
    struct node_state *items; /* sorted by peer, so that all notes list the same nodes in the same order */
    size_t count;
    struct arena arena;
};

static struct node_state *find_node_state(const struct node_states *states, struct log_filter filter)
{
    for (size_t i = 0; i < states->count; i++) {
        if (log_event_matches(states->items[i].event, &filter))
            return &states->items[i];
    }
    return NULL;
}

static void insert_node_state(struct node_states *states, const struct log_event *event)
{
    size_t at = states->count;

    states->items = arena_grow(&states->arena, states->items, states->count, sizeof(*states->items));
    states->count++;

    for (; at > 0 && strcmp(states->items[at - 1].event->from, event->from) > 0; at--)
        states->items[at] = states->items[at - 1];
    states->items[at] = (struct node_state){.event = event};
}

static void update_node_states(struct node_states *states, const struct log_event *event)
{
    bool is_recovery = log_event_matches(event, &FILTER(EVENT_NODE, "up thawed"));
    bool is_outage = log_event_matches(event, &FILTER(EVENT_NODE, OUTAGES));
    struct node_state *state;

    if (!is_recovery && !is_outage && event->kind != EVENT_PEER)
        return;
    state = find_node_state(states, FILTER(event->kind, .node = event->node, .from = event->from));

    if (is_recovery) {
        if (state != NULL) /* the outage may predate the log */
            state->recovery = event;
    } else if (state != NULL) {
        *state = (struct node_state){.event = event};
    } else {
        insert_node_state(states, event);
    }
}

/* Returns the event that started the outage of `node` that is to blame for `rejection`, or NULL. */
static const struct log_event *find_outage(const struct node_states *states, const char *node,
                                           const struct log_event *rejection)
{
    const struct node_state *state = find_node_state(states, FILTER(EVENT_NODE, .node = node));

    if (state == NULL)
        return NULL;
    if (state->recovery != NULL && rejection->at_us - state->recovery->at_us > RECONNECT_US)
        return NULL;
    return state->event;
}

/* Returns the REPLICATE option of the ADDJOB that `reply` answers, or 0 if it is absent or not in the log. */
static int64_t get_replicate_option(const struct job_history *history, const struct log_event *reply)
{
    const size_t first_option = 4; /* ADDJOB QUEUE BODY TIMEOUT [OPTION ...] */
    const struct log_event *addjob = history_find_request(history, reply, "ADDJOB");
    int64_t replicas = 0;

    if (addjob == NULL)
        return 0;

    for (size_t i = first_option; i + 1 < addjob->argc; i++) {
        if (bytes_equal_text_nocase(addjob->argv[i], "REPLICATE"))
            bytes_to_integer(addjob->argv[i + 1], &replicas);
    }
    return replicas;
}

struct failed_nodes {
    int stopped;     /* nodes that were down or frozen */
    int unreachable; /* nodes that were running, and may still have been reachable by clients */
};

/* Lists and counts the peers that the rejecting node had marked as failed. */
static struct failed_nodes print_failed_nodes(const struct node_states *states,
                                              const struct log_event *rejection, struct buffer *out)
{
    struct failed_nodes failed = {0};

    for (size_t i = 0; i < states->count; i++) {
        const struct log_event *peer = states->items[i].event;
        const struct log_event *outage;

        if (!log_event_matches(peer, &FILTER(EVENT_PEER, "fail? fail", .node = rejection->node)))
            continue;

        outage = find_outage(states, peer->from, rejection);
        if (outage != NULL) {
            buffer_printf(out, "%s was %s, and ", peer->from, outage->word);
            failed.stopped++;
        } else {
            buffer_printf(out, "%s was unreachable from %s, and ", peer->from, rejection->node);
            failed.unreachable++;
        }
    }
    return failed;
}

/* Returns a suggested fix. Never suggests REPLICATE 1, because a single crash would then lose the job. */
static const char *suggest_fix(struct failed_nodes failed, int64_t replicas, int node_count)
{
    bool can_lower = replicas > 2 && node_count - failed.stopped >= 2;

    if (failed.unreachable > 0)
        return can_lower ? "try another node, or lower REPLICATE, but keep at least 2" : "try another node";
    return can_lower ? "lower REPLICATE, but keep at least 2" : "retry when more nodes are available";
}

/* Explains an ADDJOB that was rejected immediately. `states` is as of `rejection`. */
static void print_too_few_nodes(const struct job_history *history, const struct log_event *rejection,
                                const struct node_states *states, struct buffer *out)
{
    const int default_replicas = 3;
    int node_count = states->node_count;
    int64_t replicas = get_replicate_option(history, rejection);
    struct failed_nodes failed;

    if (replicas == 0)
        replicas = node_count < default_replicas ? node_count : default_replicas;

    /* Failed nodes are not to blame if REPLICATE exceeds the size of the whole cluster. */
    if (replicas > node_count) {
        buffer_add_text(out, TOO_FEW_NODES ": start more nodes or lower REPLICATE");
        return;
    }

    failed = print_failed_nodes(states, rejection, out);
    buffer_printf(out, TOO_FEW_NODES ": %s", suggest_fix(failed, replicas, node_count));
}

/* ---- Describing a failure ---- */

#define HELLO_REJECTED "-ERR wrong number of arguments for 'hello'"

/* Explanations and suggested fixes for Disque errors. The first row whose `error` occurs in the reply
 * applies. */
static const struct hint {
    const char *error;
    const char *text;
    bool follows_node_name;
} hints[] = {
    {HELLO_REJECTED, .text = "HELLO was rejected because Disque does not support RESP3: "
                             "set the client library's protocol version to 2"},
    {"-OOM command", "was out of memory: acknowledge jobs or raise maxmemory", .follows_node_name = true},
    {"I'm out of memory",
     .text = "ADDJOB found no node with free memory: acknowledge jobs or raise maxmemory"},
    {"I'm leaving the cluster", "was leaving, so it did not store new jobs: add them on another node",
     .follows_node_name = true},
    {"-LOADING",
     "was loading its append-only file after a restart: retry the command, or use another "
     "node; " NOT_IN_LOCKSTEP,
     .follows_node_name = true},
    {"Protocol error: invalid", .text = "the request had an invalid length: write each length as the exact "
                                        "decimal number, without a sign or leading zeros"},
};

static const struct hint *find_hint(const struct log_event *reply)
{
    for (size_t i = 0; i < ARRAY_LEN(hints); i++) {
        if (strstr(reply->text, hints[i].error) != NULL)
            return &hints[i];
    }
    return NULL;
}

#define NOTED_COMMANDS "AUTH ADDJOB GETJOB ACKJOB FASTACK NACK WORKING"

/* Returns the request if `reply` is a node's own error reply to one of NOTED_COMMANDS, or else NULL. Other
 * commands do not count, because client libraries probe for Redis features that Disque lacks. */
static const struct log_event *find_rejected_request(const struct job_history *history,
                                                     const struct log_event *reply)
{
    const struct log_event *request;

    /* A failed replication has a more detailed event of its own. */
    if (strstr(reply->text, "-NOREPL") != NULL)
        return NULL;

    request = history_find_request(history, reply, NULL);
    if (request == NULL || request->result != REQUEST_REJECTED)
        return NULL;
    return is_one_of(request->word, NOTED_COMMANDS) ? request : NULL;
}

/* Returns true if `reply` rejects a HELLO 2, which go-redis sends when it is set to RESP2. */
static bool rejects_resp2_hello(const struct job_history *history, const struct log_event *reply)
{
    const struct log_event *hello;

    if (!bytes_has_prefix(bytes_of(reply->text), HELLO_REJECTED))
        return false;

    hello = history_find_request(history, reply, NULL);
    return hello != NULL && hello->argc > 1 && bytes_equal_text(hello->argv[1], "2");
}

/* Returns the job that was added right after the warning that its DELAY would end early, or NULL. */
static const struct log_event *find_delayed_job(const struct job_history *history,
                                                const struct log_event *warning)
{
    const struct log_event *next = warning + 1;

    return next < history->end && next->kind == EVENT_JOB && next->delay_s > 0 ? next : NULL;
}

static int64_t get_due_time_us(const struct log_event *creation)
{
    return creation->at_us + creation->delay_s * SECOND_US;
}

/* Returns true if the job was queued before its DELAY had elapsed, and the test may have seen that. */
static bool was_seen_early(const struct mockd *cluster, const struct log_event *creation)
{
    const struct job_events *events = job_events_get(cluster);
    const struct job_event_group *job =
        map_get(&events->groups, (struct bytes){creation->job, EVENT_JOB_SIZE});
    int64_t due_us = get_due_time_us(creation);

    for (size_t i = 0; i < job->event_count && job->events[i]->at_us < due_us; i++) {
        if (!log_event_matches(job->events[i], &FILTER(EVENT_JOB, "queued")))
            continue;
        if (events->now_us < due_us)
            return true;
        return log_find_first(job->events[i], job_events_lower_bound(events, due_us), FILTER(EVENT_REPLY)) !=
               NULL;
    }
    return false;
}

static bool is_harmless_warning(const struct mockd *cluster, const struct job_history *history,
                                const struct log_event *event)
{
    if (!log_event_matches(event, &FILTER(EVENT_WARNING, "DELAY")))
        return false;

    const struct log_event *creation = find_delayed_job(history, event);

    return creation == NULL || !was_seen_early(cluster, creation);
}

/* Describes an error reply, a failed replication or a warning in the past tense. Appends nothing if the event
 * needs no note. */
static void describe_failure(const struct job_history *history, const struct log_event *event,
                             const struct node_states *states, struct buffer *out)
{
    bool is_failed_replication =
        event->kind == EVENT_CLIENT && strcmp(event->word, REPLICATION_FAILED_WORD) == 0;

    if (is_failed_replication || event->kind == EVENT_WARNING) {
        buffer_add_text(out, event->text);
        return;
    }
    if (event->kind != EVENT_REPLY || event->text[0] != '-')
        return;

    /* An injected error says nothing about the cluster, and the transcript already names its fault. */
    if (event->is_injected)
        return;
    if (rejects_resp2_hello(history, event))
        return;

    const struct hint *hint = find_hint(event);
    const struct log_event *request = find_rejected_request(history, event);

    /* The hints come first, because a node that is leaving or out of memory also reports too few nodes. */
    if (hint != NULL && hint->follows_node_name)
        buffer_printf(out, "%s %s", event->node, hint->text);
    else if (hint != NULL)
        buffer_add_text(out, hint->text);
    else if (strstr(event->text, "-NOREPL Not enough reachable nodes") != NULL)
        print_too_few_nodes(history, event, states, out);
    else if (request != NULL)
        buffer_printf(out, "%s was rejected (%s)", request->word, event->text);
}

/* ---- Grouping failures ---- */

/* Background producers continue after errors, so all events with the same description share one note. */
struct failure {
    const struct log_event *first; /* the note names this event's connection */
    const struct log_event *last;
    const struct log_event *own_end; /* from here on, that connection's label belongs to another one */
    int own_count;                   /* occurrences on that connection */
    int other_count;                 /* and on all others */
    bool is_noted;                   /* true once the note about a blocked ADDJOB has covered this failure */
};

static void count_failure(struct table *failures, const struct job_history *history,
                          const struct log_event *event, struct bytes text)
{
    struct failure *failure = table_find_or_add(failures, text, sizeof(*failure));

    if (failure->first == NULL) {
        /* A later connection can have the same label, for example because numbers start over after a
         * restart. */
        const struct log_event *label_reuse =
            log_find_first(event, history->end, FILTER(EVENT_CLIENT, "connected", .from = event->from));

        failure->first = event;
        failure->own_end = label_reuse != NULL ? label_reuse : history->end;
    }

    failure->last = event;
    if (event < failure->own_end && is_same_client(event, failure->first))
        failure->own_count++;
    else
        failure->other_count++;
}

static int compare_recency(const void *a, const void *b)
{
    const struct failure *one = *(void *const *)a;
    const struct failure *other = *(void *const *)b;

    if (one->last == other->last)
        return 0;
    return one->last > other->last ? -1 : 1;
}

/* Adds a struct failure to the table for each description, and puts the most recent first. */
static void collect_failures(const struct mockd *cluster, struct table *failures,
                             const struct job_history *history)
{
    struct node_states states = {.node_count = cluster->log.port_count};
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};

    for (const struct log_event *event = history->events; event < history->end; event++) {
        update_node_states(&states, event);
        if (is_harmless_warning(cluster, history, event))
            continue;

        text.size = 0;
        describe_failure(history, event, &states, &text);
        if (text.size > 0)
            count_failure(failures, history, event, buffer_bytes(&text));
    }
    if (failures->count > 0)
        qsort(failures->values, failures->count, sizeof(*failures->values), compare_recency);

    arena_fini(&states.arena);
}

/* ---- Writing the notes ---- */

/* Returns the failure after which the client may be retrying its blocked ADDJOB, or NULL. */
static struct failure *find_retried_failure(const struct mockd *cluster, struct table *failures,
                                            const struct client *client)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};
    struct failure *failure;

    /* Look up the failure that would be logged if the ADDJOB timed out now. */
    explain_missing_replicas(cluster, client->job, TENSE_PAST, &text);
    failure = table_find(failures, buffer_bytes(&text));

    if (failure == NULL || failure->is_noted)
        return NULL;
    if (strcmp(failure->first->from, client->label) == 0 || strcmp(failure->last->from, client->label) == 0)
        return failure;

    /* A producer may reconnect before it retries, so only a connection that is still open rules that out. */
    return why_is_connected(cluster, failure->last->from) ? NULL : failure;
}

/* Writes a note about a client's blocked ADDJOB, unless it is only waiting for messages in flight. If the
 * note covers an earlier failure, marks that failure as noted. */
static void note_blocked_addjob(const struct mockd *cluster, const struct job_history *history,
                                struct table *failures, const struct client *client,
                                struct diagnosis_list *notes)
{
    struct buffer *out = history->out;
    struct failure *failure;

    if (has_enough_available_nodes(cluster, client->job)) /* a failed node is then not to blame */
        return;

    history_clear(history);
    if (!explain_missing_replicas(cluster, client->job, TENSE_PRESENT, out))
        return;

    failure = find_retried_failure(cluster, failures, client);
    if (failure != NULL) {
        int count = failure->own_count + failure->other_count;

        if (count == 1)
            buffer_add_text(out, " (1 earlier failure, ");
        else if (failure->other_count > 0)
            buffer_printf(out, " (%d earlier failures across connections, most recently ", count);
        else
            buffer_printf(out, " (%d earlier failures, most recently ", count);
        buffer_printf(out, "%.*f s ago)", SECONDS(mockd_now_us(cluster) - failure->last->at_us));
        history_cite(history, failure->first);
        failure->is_noted = true;
    }
    diagnosis_list_add_note(notes, client->label, out, history->citations);
}

/* Appends, for example, "2 times" or "once, and 50 times on other connections". */
static void print_counts(const struct failure *failure, struct buffer *out)
{
    const char *source = failure->first->kind == EVENT_WARNING ? "node" : "connection";

    if (failure->own_count == 1)
        buffer_add_text(out, "once");
    else
        buffer_printf(out, "%d times", failure->own_count);

    if (failure->other_count == 1)
        buffer_printf(out, ", and once on another %s", source);
    else if (failure->other_count > 1)
        buffer_printf(out, ", and %d times on other %ss", failure->other_count, source);
}

/* Returns the queue or job that a request is about, or "". Of several, one stands for all. */
static struct bytes get_request_target(const struct log_event *request)
{
    if (request->argc < 2)
        return bytes_of("");
    if (is_one_of(request->word, "GETJOB"))
        return request->argv[request->argc - 1];
    return is_one_of(request->word, "ADDJOB ACKJOB FASTACK NACK WORKING") ? request->argv[1] : bytes_of("");
}

/* Returns true if the client's last attempt at the failed command, for the same queue or job, was executed.
 */
static bool has_recovered(const struct job_history *history, const struct log_event *failure)
{
    const struct log_event *request = history_find_request(history, failure, NULL);

    if (request == NULL)
        return false;

    const struct log_filter same_command = FILTER(EVENT_REQUEST, request->word, .from = request->from);
    struct bytes target = get_request_target(request);

    for (const struct log_event *event = history->end - 1; event > failure; event--) {
        if (!log_event_matches(event, &same_command))
            continue;
        if (target.size == 0 || bytes_equal(get_request_target(event), target))
            return request_was_executed(event);
    }
    return false;
}

/* Returns true if the run has moved on from a failure. */
static bool is_over(const struct job_history *history, const struct log_event *event, int64_t now_us)
{
    if (event->kind != EVENT_WARNING)
        return has_recovered(history, event);
    if (log_event_matches(event, &FILTER(EVENT_WARNING, "DELAY")))
        return now_us > get_due_time_us(find_delayed_job(history, event));

    /* These concern a single reply. The other warnings report a loss, which time does not undo. */
    return log_event_matches(event, &FILTER(EVENT_WARNING, "TIMEOUT SCAN")) && now_us > event->at_us;
}

static void note_failure(const struct job_history *history, const struct failure *failure, int64_t now_us,
                         struct diagnosis_list *notes)
{
    struct buffer *out = history->out;

    history_clear(history);
    history_report(history, failure->first, "%s (", table_get_key(failure).data);
    if (failure->last != failure->first) {
        print_counts(failure, out);
        buffer_add_text(out, ", most recently ");
    }
    buffer_printf(out, "%.*f s ago)", SECONDS(now_us - failure->last->at_us));
    diagnosis_list_add_note(notes, failure->first->from, out, history->citations);
    notes->items[notes->count - 1].is_incidental = is_over(history, failure->last, now_us);
}

void why_explain_failures(const struct mockd *cluster, struct diagnosis_list *out)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer citations = {0};
    const struct job_history history = history_of_log(&cluster->log, &text, &citations);
    int64_t now_us = mockd_now_us(cluster);
    [[gnu::cleanup(table_fini)]] struct table failures = {0};
    int lost_replies = 0;

    collect_failures(cluster, &failures, &history);

    /* A report shows only the first few notes, so start with the present, and then go back in time. */
    FOR_EACH_NODE_UP (node, cluster) {
        AGE_LIST_FOR_EACH (const struct client, client, &node->clients, by_age) {
            /* client->job is set only while an ADDJOB is waiting for replication. */
            if (client->label != NULL && client->job != NULL)
                note_blocked_addjob(cluster, &history, &failures, client, out);
        }
    }

    for (size_t i = 0; i < failures.count; i++) {
        const struct failure *failure = failures.values[i];

        if (!failure->is_noted)
            note_failure(&history, failure, now_us, out);
    }

    for (const struct log_event *event = history.events; event < history.end; event++)
        why_note_resent_job(&history, event, now_us, &lost_replies, out);
}

/* ---- Rejected requests that hold up a job ---- */

static bool has_argument(const struct log_event *request, struct bytes argument)
{
    for (size_t i = 1; i < request->argc; i++) {
        if (bytes_equal(request->argv[i], argument))
            return true;
    }
    return false;
}

void why_print_failed_request(const struct log *log, const struct log_event *request, struct buffer *out)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer citations = {0};
    const struct job_history history = history_of_log(log, out, &citations);

    history_printf(&history, "%s sent %s, but ", request->from, request->word);
    history_print_unexecuted_request(&history, request);
}

static bool has_job_id(const struct log_event *request)
{
    struct job_id id;

    for (size_t i = 1; i < request->argc; i++) {
        if (job_id_parse(request->argv[i], &id))
            return true;
    }
    return false;
}

static bool is_ack(const struct log_event *event)
{
    return log_event_matches(event, &FILTER(EVENT_REQUEST, "ACKJOB FASTACK"));
}

const struct log_event *why_find_failed_ack(const struct log *log, const struct ledger_job *job)
{
    size_t count;
    const struct log_event *events = log_events(log, &count);

    /* The last attempt may not have reached its ACKJOB yet, so also search the one before it. */
    uint64_t attempts_left = job->deliveries < 2 ? job->deliveries : 2;

    for (size_t i = count; i > 0 && attempts_left > 0; i--) {
        const struct log_event *event = &events[i - 1];

        if (is_ack(event) && !request_was_executed(event) && has_argument(event, job_id_bytes(&job->id)))
            return event;
        if (log_event_matches(event, &ANY_DELIVERY) && bytes_equal_text(job_id_bytes(&job->id), event->job))
            attempts_left--;
    }
    return NULL;
}

const struct log_event *why_find_malformed_ack(const struct log *log)
{
    size_t count;
    const struct log_event *events = log_events(log, &count);

    for (size_t i = count; i > 0; i--) {
        const struct log_event *event = &events[i - 1];

        if (is_ack(event) && event->result == REQUEST_REJECTED && !has_job_id(event))
            return event;
    }
    return NULL;
}

const struct log_event *why_find_rejected_getjob(const struct log *log, const struct ledger_job *job)
{
    const struct log_filter getjob = FILTER(EVENT_REQUEST, "GETJOB");
    size_t count;
    const struct log_event *events = log_events(log, &count);

    for (size_t i = count; i > 0; i--) {
        const struct log_event *event = &events[i - 1];

        /* Look for the queue among all arguments, because a malformed request may lack FROM. */
        if (log_event_matches(event, &getjob) && has_argument(event, buffer_bytes(&job->queue->name)))
            return event->result == REQUEST_REJECTED ? event : NULL;
    }
    return NULL;
}
