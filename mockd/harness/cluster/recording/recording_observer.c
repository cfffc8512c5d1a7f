/* SPDX-License-Identifier: MIT */
/* Observes the cluster's sessions, and adds their requests, replies and closes to the recording, in the order
 * in which a replay must send and receive them. */
#include "mockd/harness/cluster/recording/recording.h"

#include "mockd/base/polling.h"
#include "mockd/base/reply.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/conn/client_fault.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/model/command/client_timer.h"
#include "mockd/model/command/command.h"
#include "mockd/model/node/node.h"

#include <stdlib.h>
#include <sys/param.h>

enum { RETAINED_BYTES_MAX = 1024 }; /* largest empty buffer that is kept for reuse */

/* Records the connection's name, falling back to the name set with CLIENT SETNAME. */
static void update_conn_name(struct recorded_conn *conn, const struct session *session)
{
    struct bytes name = bytes_of(session->name);

    if (name.size == 0)
        name = buffer_bytes(&session->client.name);
    if (conn->name != NULL && bytes_equal(name, bytes_of(conn->name)))
        return;

    free(conn->name);
    conn->name = xcalloc(1, name.size + 1);
    memcpy(conn->name, name.data, name.size);
}

static struct recorded_conn *create_conn(struct recording *recording, struct session *session)
{
    struct recorded_conn *conn = xcalloc(1, sizeof(*conn));
    conn->session = session;
    conn->node = session->client.node->self->address.bus_index;
    conn->number = session->client.number;
    conn->is_helper = session->is_helper;
    conn->service = session->service;
    conn->is_logged_by_number = session->name[0] == '\0';
    conn->connection = session->program_connection;
    conn->opened_after = session->opened_after;
    conn->opened_at = recording->count;
    conn->ended_at = UINT64_MAX;
    list_append(&recording->conns, &conn->in_list);
    session->observed = conn;
    return conn;
}

static inline struct recorded_conn *find_or_create_conn(struct recording *recording, struct session *session)
{
    struct recorded_conn *conn =
        session->observed != NULL ? session->observed : create_conn(recording, session);

    /* The node is refusing new clients, so a replay must connect at the recorded time instead of now. */
    if (session->client.node->is_refusing)
        conn->needs_explicit_open = true;
    if (clients_take_turns(session->client.node))
        recording->has_crowded_node = true;
    if (session->name[0] != '\0' || session->client.name.size > 0)
        update_conn_name(conn, session);
    return conn;
}

/* Records client input. Input sent while the node was suspended is inserted at the connection's placeholder
 * to preserve the arrival order, which determines the order in which the node reads its connections. */
static struct recorded_event *record_client_input(struct recording *recording, struct recorded_conn *conn,
                                                  enum recorded_kind kind, struct bytes data)
{
    struct recorded_event *event = recording_add_event(recording, conn, kind, data);

    if (kind == RECORDED_REQUEST) {
        /* Reading this at the open would be too early: a busy host may accept a connection before it notices
         * that an earlier one has closed. */
        if (!conn->has_requests)
            conn->probed_after = recording->probed_after;
        conn->last_request = event;
        conn->has_requests = true;
    }
    if (conn->placeholder == NULL)
        return event;
    event->at_us = conn->placeholder->at_us;
    list_remove(&event->in_list);
    list_append(&conn->placeholder->in_list, &event->in_list);
    return event;
}

/* Records the complete requests that the node has not run, if they wait for a suspended node or behind a
 * blocked request. Returns the number of requests. */
static size_t record_unread_requests(struct recording *recording, struct recorded_conn *conn,
                                     bool is_provisional)
{
    struct resp reader = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer words = {0};
    const struct bytes *argv;
    size_t argc;
    size_t count = 0;

    if (conn->placeholder == NULL && !client_is_blocked(&conn->session->client))
        return 0;

    session_copy_unread(conn->session, &reader);
    while (resp_next_request(&reader, &argv, &argc) == RESP_REQUEST) {
        words.size = 0;
        reply_bulk_array(&words, argv, argc);
        record_client_input(recording, conn, RECORDED_UNREAD, buffer_bytes(&words))->is_provisional =
            is_provisional;
        count++;
    }

    resp_fini(&reader);
    return count;
}

void recording_add_pending_input(struct recording *recording)
{
    /* Eviction could free a connection during the loop, and these events will not stay anyway. */
    size_t size_max = recording->size_max;

    recording->size_max = SIZE_MAX;
    LIST_FOR_EACH (struct recorded_conn, conn, &recording->conns, in_list) {
        if (conn->session == NULL)
            continue;

        record_unread_requests(recording, conn, true /* is_provisional */);
        if (conn->placeholder != NULL && conn->session->has_input_ended)
            record_client_input(recording, conn, RECORDED_CLOSE, bytes_of("closed"))->is_provisional = true;
    }
    recording->size_max = size_max;
}

void recording_drop_pending_input(struct recording *recording)
{
    LIST_FOR_EACH_SAFE (struct recorded_event, event, &recording->events, in_list) {
        if (event->is_provisional)
            recording_drop_event(recording, event);
    }
}

/* Input that waited for a suspended node matters even if none of it runs: it makes a crash reset the
 * connection, gives the connection a turn in the thaw, and delays its close. A blank line stands in for input
 * that is recorded only later, or is not a complete request. */
static void record_stand_in(struct recording *recording, struct recorded_conn *conn)
{
    if (conn->needs_stand_in)
        record_client_input(recording, conn, RECORDED_INPUT, bytes_of("\r\n"));
    conn->needs_stand_in = false;
}

/* Notes that a request is about to run although the reply to the previous one has not been sent. */
static void record_pipelining(struct recorded_conn *conn, const struct loop *loop)
{
    /* Input that waited for a suspended node accumulates in a replay too. */
    if (conn->placeholder != NULL || conn->last_request == NULL)
        return;

    conn->pipelined_requests++;

    /* The request overtakes any pending work, which a replay would do while it waited for that reply. */
    conn->last_request->is_pipelined = loop_has_pending_effects(loop);
}

/* Returns true if the connection's current request runs ahead of a thawed node's backlog, which means that
 * the node had already read it (rule 2 in sim/inbox.h). */
static bool is_ahead_of_backlog(const struct recorded_conn *conn, const struct inbox *inbox)
{
    if (!inbox->is_behind)
        return false;

    /* The request cannot have come from the backlog if the node has yet to start reading that, or if none of
     * the connection's input is in it. */
    return inbox->is_stopped || conn->placeholder == NULL;
}

static uint64_t *get_command_counter(const struct session *session, const struct command *command)
{
    return &session->client.node->command_counts[command - command_table];
}

static void add_waiting_request(struct recording *recording, struct session *session,
                                const struct bytes *argv, size_t argc)
{
    struct recorded_conn *conn = find_or_create_conn(recording, session);
    const struct command *command = command_find(argv[0]);
    [[gnu::cleanup(buffer_fini)]] struct buffer words = {0};

    conn->waiting_requests++;
    if (command == NULL)
        return;
    (*get_command_counter(session, command))++;

    if (recording->first_waiting_at == UINT64_MAX)
        recording->first_waiting_at = recording->count;
    reply_bulk_array(&words, argv, argc);
    recording_add_event(recording, conn, RECORDED_WAITING, buffer_bytes(&words));
}

void recording_add_waiting_requests(struct recording *recording, struct session *session)
{
    struct recorded_conn *conn = session->observed;
    size_t size = session_unread_size(session);
    size_t known = conn != NULL ? conn->waiting_requests : 0;
    struct resp reader = {0};
    const struct bytes *argv;
    size_t argc;

    if (size == 0)
        return;

    /* A waiting `expect` calls this after every event, so avoid parsing the same input again. */
    if (conn != NULL && conn->waiting_size == size)
        return;

    session_copy_unread(session, &reader);
    for (size_t i = 0; resp_next_request(&reader, &argv, &argc) == RESP_REQUEST; i++) {
        if (i >= known)
            add_waiting_request(recording, session, argv, argc);
    }
    resp_fini(&reader);

    conn = session->observed;
    if (conn != NULL)
        conn->waiting_size = size;
}

/* Keeps the connection's latest request, which is about to run, from being counted a second time. */
static void uncount_waiting_request(struct recorded_conn *conn, const struct session *session,
                                    struct bytes name)
{
    const struct command *command = command_find(name);

    conn->waiting_requests--;
    conn->last_request->is_expected = true;
    if (command != NULL)
        (*get_command_counter(session, command))--; /* the node is about to increment it */
}

static void record_request(struct recording *recording, struct recorded_conn *conn, const struct bytes *argv,
                           size_t argc)
{
    struct bytes encoded = resp_get_encoded_request(&conn->session->reader);
    [[gnu::cleanup(buffer_fini)]] struct buffer words = {0};

    if (encoded.size > 0) {
        record_client_input(recording, conn, RECORDED_REQUEST, encoded);
        return;
    }

    reply_bulk_array(&words, argv, argc);
    record_client_input(recording, conn, RECORDED_REQUEST, buffer_bytes(&words));
}

static void set_job_queue(struct recording *recording, struct recorded_event *request,
                          const struct ledger_queue *queue)
{
    if (queue == NULL)
        return;

    uint32_t *number = table_find_or_add(&recording->job_queues, buffer_bytes(&queue->name), sizeof(*number));

    if (*number == 0)
        *number = (uint32_t)recording->job_queues.count;
    request->job_queue = *number;
}

/* Adds what only the ledger knows to the request that has just been recorded. */
static void annotate_request(struct recording *recording, struct recorded_event *request,
                             const struct bytes *argv, size_t argc)
{
    const struct ledger *ledger = recording->ledger;
    const struct command *command = command_find(argv[0]);

    if (command != NULL && command_takes_job_ids(command) && argc > 1)
        set_job_queue(recording, request, ledger_find_queue_of_job(ledger, argv[1]));

    request->follows_redelivery = ledger->redeliveries > recording->redeliveries_seen;
    recording->redeliveries_seen = ledger->redeliveries;
}

static void on_job_found(void *ctx, struct session *session, struct bytes queue)
{
    struct recording *recording = ctx;
    const struct recorded_conn *conn = session->observed;

    if (conn == NULL || conn->last_request == NULL)
        return;
    conn->last_request->has_found_job = true;
    if (recording->keeps_summaries)
        set_job_queue(recording, conn->last_request, ledger_find_queue(recording->ledger, queue));
}

static void on_request(void *ctx, struct session *session, const struct bytes *argv, size_t argc)
{
    struct recording *recording = ctx;
    struct recorded_conn *conn = find_or_create_conn(recording, session);

    if (conn->can_pipeline && session_peek_output(session).size > 0)
        record_pipelining(conn, session->loop);
    if (conn->last_request != NULL && is_ahead_of_backlog(conn, &session->client.node->inbox))
        conn->last_request->is_pipelined = true;
    if (session->unread.size == 0) /* the node has read any input that waited */
        conn->needs_stand_in = false;
    if (session->has_input_ended && !session_is_node_behind(session))
        conn->has_closed_early = true;

    record_request(recording, conn, argv, argc);
    if (recording->keeps_summaries && !conn->is_helper)
        annotate_request(recording, conn->last_request, argv, argc);

    conn->waiting_size = 0;
    if (conn->waiting_requests > 0)
        uncount_waiting_request(conn, session, argv[0]);
}

static void on_bad_input(void *ctx, struct session *session, struct bytes input)
{
    record_client_input(ctx, find_or_create_conn(ctx, session), RECORDED_INPUT, input);
}

static void add_placeholder(struct recording *recording, struct recorded_conn *conn)
{
    if (conn->placeholder != NULL)
        return;
    conn->placeholder = recording_add_event(recording, conn, RECORDED_PLACEHOLDER, bytes_of(""));
    conn->placeholder->is_running = true; /* protects it from eviction */
    conn->needs_explicit_open = true;
    conn->has_backlog = false;
}

/* Removes the connection's placeholder, if any, and frees the connection if it is no longer referenced. */
static void remove_placeholder(struct recording *recording, struct recorded_conn *conn)
{
    struct recorded_event *placeholder = conn->placeholder;

    conn->placeholder = NULL;
    if (placeholder != NULL)
        recording_drop_event(recording, placeholder);
    else
        recording_free_conn_if_unused(conn);
}

static bool is_session_delayed(const struct session *session)
{
    return session->throttle != NULL || client_is_frozen(&session->client);
}

static inline void record_reply(struct recording *recording, struct recorded_conn *conn, struct bytes reply)
{
    struct recorded_event *event = recording_add_event(recording, conn, RECORDED_REPLY, reply);

    conn->unsent_replies++;
    if (conn->pending_idle_size > 0) {
        conn->pending_idle_size -= reply.size;
        recording_mark_idle_poll(recording, event);
    }
}

/* Returns true if the connection's latest request, whose output this is, was an idle poll. */
static bool is_idle_poll(const struct recorded_conn *conn, struct bytes output)
{
    const struct recorded_event *request = conn->last_request;

    if (!is_idle_reply(output) || request == NULL)
        return false;
    if (request->failure != NULL || conn->session->client.is_monitor)
        return false;

    /* Behind another kind of reply, record_reply could not tell which one is the poll's. */
    if (conn->pending_output.size > conn->pending_idle_size)
        return false;
    return is_polling_command(recording_get_command_name(request));
}

/* Records each complete reply in the connection's pending output, except in its last `unsent` bytes. */
static void record_replies(struct recording *recording, struct recorded_conn *conn, size_t unsent)
{
    struct bytes rest = {conn->pending_output.data, conn->pending_output.size};

    while (rest.size > unsent) {
        struct bytes sent = {rest.data, rest.size - unsent};
        ssize_t size = conn->pending_reply_size > 0 ? (ssize_t)conn->pending_reply_size : reply_size(sent);

        if (size <= 0 || (size_t)size > sent.size)
            break;
        record_reply(recording, conn, (struct bytes){rest.data, (size_t)size});
        conn->pending_reply_size = 0;
        rest = bytes_skip_prefix(rest, (size_t)size);
    }

    if (rest.size > 0)
        buffer_consume(&conn->pending_output, conn->pending_output.size - rest.size);
    else if (conn->pending_output.capacity > RETAINED_BYTES_MAX)
        buffer_fini(&conn->pending_output);
    else
        conn->pending_output.size = 0;
}

static void on_output(void *ctx, struct session *session, struct bytes output)
{
    struct recorded_conn *conn = find_or_create_conn(ctx, session);

    conn->has_new_output = true;
    if (is_idle_poll(conn, output)) {
        recording_mark_idle_poll(ctx, conn->last_request);
        conn->pending_idle_size += output.size;
    }

    /* Sending the next request early is harmless if it has already arrived or must wait anyway. */
    conn->can_pipeline = resp_unread_size(&session->reader) > 0 || session_is_reply_delayed(session);

    /* Normally, a reply directly follows its request. If it is delayed, or the next request may have to be
     * pipelined, it is recorded when it is sent. */
    bool is_due = !is_session_delayed(session) && !loop_has_pending_effects(session->loop);

    /* A command has exactly one reply, so only MONITOR and faults make it necessary to parse the output. */
    bool is_one_reply = !session->client.is_monitor && !conn->was_faulted;

    if (is_one_reply && conn->pending_output.size == 0) {
        if (is_due) {
            record_reply(ctx, conn, output);
            return;
        }
        conn->pending_reply_size = output.size;
    }

    buffer_add_bytes(&conn->pending_output, output);
    if (is_due)
        record_replies(ctx, conn, 0);
}

/* Removes the replies that a reset has discarded, and pipelines their requests so that a replay loses them
 * too. */
static void drop_unsent_replies(struct recording *recording, struct recorded_conn *conn)
{
    struct list_node *node = recording->events.prev;

    while (node != &recording->events && (conn->unsent_replies > 0 || conn->pipelined_requests > 0)) {
        struct recorded_event *event = container_of(node, struct recorded_event, in_list);

        node = node->prev;
        if (event->conn != conn || event == conn->last_request)
            continue;

        if (event->kind == RECORDED_REPLY && conn->unsent_replies > 0) {
            recording_drop_event(recording, event);
            conn->unsent_replies--;
        } else if (event->kind == RECORDED_REQUEST && conn->pipelined_requests > 0) {
            event->is_pipelined = true;
            conn->pipelined_requests--;
        }
    }
}

static void record_sent_output(struct recording *recording, struct recorded_conn *conn,
                               const struct session *session)
{
    size_t unsent = session_get_output_slice(session, session->sent).size;

    /* Parsing a reply after each of its fragments would take quadratic time. */
    bool is_fragment = unsent > 0 && !conn->has_new_output;

    if (session->end == SESSION_RESET)
        drop_unsent_replies(recording, conn);
    else if (!is_fragment)
        record_replies(recording, conn, unsent);

    conn->has_new_output = false;
    conn->unsent_replies = 0;
    conn->pipelined_requests = 0;
}

/* Records a close that preceded the last confirmation of an ADDJOB. A replay delivers the messages that are
 * due before it closes, so the close must come before the current instant, or else with the request itself.
 */
static void record_close_during_addjob(struct recording *recording, struct recorded_conn *conn)
{
    struct recorded_event *close = recording_add_event(recording, conn, RECORDED_CLOSE, bytes_of("closed"));
    struct recorded_event *next = close;

    if (conn->last_request == NULL)
        return;
    if (conn->last_request->at_us == close->at_us) {
        conn->last_request->is_sent_with_close = true;
        return;
    }

    /* The search stops at the request at the latest. */
    while (container_of(next->in_list.prev, struct recorded_event, in_list)->at_us == close->at_us)
        next = container_of(next->in_list.prev, struct recorded_event, in_list);
    if (next != close) {
        list_remove(&close->in_list);
        list_append(&next->in_list, &close->in_list);
    }
    close->at_us--;
}

/* Records which side ended the session and how, unless the end has already been recorded. */
static void record_connection_end(struct recording *recording, struct recorded_conn *conn,
                                  const struct session *session)
{
    bool is_broken = session->end == SESSION_ABANDONED || session->end == SESSION_LOST;
    bool is_by_client = session->has_input_ended || is_broken;
    const char *reason = session->end == SESSION_RESET ? "reset" : "closed";

    if (conn->ended_at != UINT64_MAX)
        return;

    if (session->end == SESSION_RESET && session->unread.size > 0)
        conn->needs_stand_in = true;

    /* Requests that the node read before it was suspended, and never ran, had no effect. A replay would send
     * them during the suspension, where they would delay the close. */
    bool has_backlog = conn->placeholder != NULL && (conn->has_backlog || session->unread.size > 0);

    if (has_backlog && record_unread_requests(recording, conn, false /* is_provisional */) > 0)
        conn->needs_stand_in = false;
    record_stand_in(recording, conn);

    if (conn->has_closed_early && session->client.job != NULL)
        record_close_during_addjob(recording, conn);
    else if (is_by_client)
        record_client_input(recording, conn, RECORDED_CLOSE, bytes_of(reason));
    else
        recording_add_event(recording, conn, RECORDED_END, bytes_of(reason));
    conn->ended_at = recording->count;

    if (!conn->has_requests && !conn->is_helper)
        recording->probed_after = MAX(recording->probed_after, (int64_t)conn->opened_after);
}

/* Attaches the fault to the client's most recent request, unless that request was evicted. */
static void record_fault(const struct recorded_conn *conn, const char *fault)
{
    struct recorded_event *request = conn->last_request;

    if (request == NULL)
        return;
    free(request->failure); /* replace any earlier fault on this request */
    request->failure = xmemdup(fault, strlen(fault) + 1);
}

static void record_deferred_input(struct recorded_conn *conn, const struct session *session)
{
    bool is_waiting_for_reply = client_is_blocked(&session->client) || session->throttle != NULL;

    if (session->unread.size > 0)
        conn->needs_stand_in = true;

    /* A request that the node holds and could execute counts as unread (rule 3 in sim/inbox.h). */
    if (session->unread.size > 0 || !is_waiting_for_reply)
        conn->has_backlog = true;
}

/* Observer callback that records a change in the state of a client's session. */
static void on_session_change(void *ctx, struct session *session, enum session_change change)
{
    struct recording *recording = ctx;
    struct recorded_conn *conn = session->observed;

    /* Only these two changes start the record of a connection. The others need an existing one. */
    if (change == SESSION_OPENED) {
        struct recorded_conn *opened = find_or_create_conn(recording, session);

        opened->opening = recording_add_event(recording, opened, RECORDED_OPEN, bytes_of(""));
    }
    if (change == SESSION_DEFERRED)
        add_placeholder(recording, find_or_create_conn(recording, session));
    if (conn == NULL)
        return;

    switch (change) {
    case SESSION_MATCHED:
        if (conn->last_request != NULL)
            conn->last_request->is_matched = true;
        break;
    case SESSION_FAULTED:
        conn->was_faulted = true;
        record_fault(conn, client_fault_text(session->client_fault));
        break;
    case SESSION_LEFT_ADDJOB:
        conn->has_closed_early = true;
        break;
    case SESSION_READ:
        record_stand_in(recording, conn);
        remove_placeholder(recording, conn);
        break;
    case SESSION_DISCARDS:
        recording_add_waiting_requests(recording, session);
        conn->waiting_requests = SIZE_MAX; /* any input that remains may start in the middle of a request */
        break;
    case SESSION_CLOSED:
        record_connection_end(recording, conn, session);
        buffer_fini(&conn->pending_output);
        session->observed = NULL;
        conn->session = NULL;
        remove_placeholder(recording, conn); /* may free `conn` */
        break;
    case SESSION_DEFERRED:
        record_deferred_input(conn, session);
        break;
    case SESSION_OPENED:
        break;
    case SESSION_SENT:
        record_sent_output(recording, conn, session);
        break;
    }
}

struct observer recording_make_observer(struct recording *recording)
{
    return (struct observer){on_request, on_bad_input, on_output, on_session_change, on_job_found, recording};
}

void recording_add_refused_request(struct recording *recording, int node, const char *name,
                                   struct bytes request)
{
    struct recorded_conn *conn = xcalloc(1, sizeof(*conn));

    *conn = (struct recorded_conn){.node = node,
                                   .name = xmemdup(name, strlen(name) + 1),
                                   .opened_at = recording->count,
                                   .ended_at = UINT64_MAX};
    list_append(&recording->conns, &conn->in_list);
    recording_add_event(recording, conn, RECORDED_REFUSED, request);
    conn->ended_at = recording->count;
}
