/* SPDX-License-Identifier: MIT */
#include "mockd/harness/conn/session.h"

#include "mockd/base/reply.h"
#include "mockd/harness/conn/client_fault.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/conn/redaction.h"
#include "mockd/harness/conn/services.h"
#include "mockd/model/command/command.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

enum {
    YIELD_BYTES = 65536,        /* reply bytes that a session may write before yielding to others */
    RETAINED_BYTES_MAX = 65536, /* largest empty output buffer that is kept for reuse */
    LOGGED_PASSWORDS_MAX = 100,
};

static void read_deferred_input(struct input *input);

/* ---- Output ---- */

struct bytes session_get_output_slice(const struct session *session, size_t start)
{
    const struct buffer *out = &session->client.out;

    return out->size > start ? (struct bytes){out->data + start, out->size - start} : bytes_of("");
}

static size_t get_unsent_size(const struct session *session)
{
    return session->client.out.size - session->sent;
}

static void truncate_output(struct session *session, size_t start)
{
    assert(start >= session->sent && start <= session->client.out.size);
    session->client.out.size = start;
    if (session->finished > start)
        session->finished = start;
}

/* Returns the new position of `offset` after `size` bytes are removed from the front of the buffer. */
static size_t rewind_offset(size_t offset, size_t size)
{
    return offset > size ? offset - size : 0;
}

void session_consume_output(struct session *session, size_t size)
{
    struct buffer *out = &session->client.out;

    assert(size <= get_unsent_size(session));
    if (session->throttle != NULL) {
        assert(size <= session->throttle->open);
        session->throttle->open -= size;
    }
    session->sent += size;

    if (session->sent == out->size) {
        /* In the common case, everything was sent. */
        out->size = 0;
        session->sent = 0;
        session->finished = 0;
    } else if (session->sent >= get_unsent_size(session)) {
        /* Compact the buffer only once half of it has been sent, which keeps the cost per byte constant. */
        buffer_consume(out, session->sent);
        session->finished = rewind_offset(session->finished, session->sent);
        session->sent = 0;
    }

    if (out->size == 0 && out->capacity > RETAINED_BYTES_MAX)
        buffer_fini(out);
    client_count_output_bytes(&session->client, size);
}

struct bytes session_peek_output(const struct session *session)
{
    struct bytes output = session_get_output_slice(session, session->sent);

    if (session->throttle != NULL && output.size > session->throttle->open)
        output.size = session->throttle->open;
    return output;
}

/* ---- Event logging and observers ---- */

static void log_client_event(const struct session *session, const char *word)
{
    if (session->client.node != NULL)
        log_event(session->client.node->log, EVENT_CLIENT, .node = session->client.node->name,
                  .from = session->client.label, .word = word, .text = "");
}

/* Returns the request without its passwords. */
static const struct bytes *redact_for_log(struct log *log, const struct bytes *argv, size_t argc,
                                          struct arena *arena)
{
    /* A client can try any number of passwords, so the placeholders after the first are eventually reused. */
    if (log->passwords.count >= LOGGED_PASSWORDS_MAX)
        vars_rollback(&log->passwords, 1);
    return redact_request(&log->passwords, argv, argc, arena);
}

LOG_HOT_PATH static void log_redacted_request(const struct client *client, const struct bytes *argv,
                                              size_t argc)
{
    log_event(client->node->log, EVENT_REQUEST, .node = client->node->name, .from = client->label,
              .argv = argv, .argc = argc);
}

static void log_request(const struct client *client, const struct bytes *argv, size_t argc)
{
    [[gnu::cleanup(arena_fini)]] struct arena arena = {0};

    if (!log_is_enabled(client->node->log))
        return;
    log_redacted_request(client, redact_for_log(client->node->log, argv, argc, &arena), argc);
}

void session_log_unread(struct log *log, const char *node, const char *label, bool is_refused,
                        struct bytes requests)
{
    struct resp reader = {0};
    [[gnu::cleanup(arena_fini)]] struct arena arena = {0};
    const struct bytes *argv;
    size_t argc;

    resp_feed(&reader, requests.data, requests.size);
    if (resp_next_request(&reader, &argv, &argc) == RESP_REQUEST)
        log_event(log, EVENT_UNREAD, .node = node, .from = label, .is_refused = is_refused,
                  .argv = redact_for_log(log, argv, argc, &arena), .argc = argc);
    resp_fini(&reader);
}

LOG_HOT_PATH static void log_redacted_reply(const struct client *client, struct bytes reply, bool is_injected)
{
    log_event(client->node->log, EVENT_REPLY, .node = client->node->name, .from = client->label,
              .reply = reply, .is_injected = is_injected);
}

static void log_reply(const struct session *session, struct bytes reply, bool is_injected)
{
    const struct client *client = &session->client;
    [[gnu::cleanup(arena_fini)]] struct arena arena = {0};

    if (client->label == NULL) /* logging is disabled, or this is a control session */
        return;
    if (reply_needs_redaction(client))
        reply = redact_reply(&client->node->log->passwords, reply, &arena);

    log_redacted_reply(client, reply, is_injected);
}

/* Adds the result of the current request to its log event, unless the request remains blocked. `reply` is the
 * command's own reply, before any fault has changed it. */
static void log_request_result(struct session *session, struct bytes reply)
{
    const struct client_fault *fault = session->client_fault;
    bool is_intercepted = fault != NULL && !client_fault_should_run_command(fault);
    struct log *log = session->client.node->log;

    if (client_is_blocked(&session->client) && !is_intercepted)
        return;

    if (is_intercepted)
        log_set_request_result(log, session->request_number, REQUEST_INTERCEPTED);
    else if (bytes_has_prefix(reply, "-"))
        log_set_request_result(log, session->request_number, REQUEST_REJECTED);
    session->request_number = 0;
}

void session_report_change(struct session *session, enum session_change change)
{
    if (session->observer != NULL)
        session->observer->on_change(session->observer->ctx, session, change);
}

static void report_discarded_input(struct session *session)
{
    if (session_unread_size(session) > 0 && session->reader.error == NULL)
        session_report_change(session, SESSION_DISCARDS);
}

static void session_on_wake(struct client *client)
{
    struct session *session = container_of(client, struct session, client);

    loop_wake_unblocked(session->loop, session);
}

static bool session_on_job_found(struct client *client, struct bytes queue)
{
    struct session *session = container_of(client, struct session, client);

    if (session->observer != NULL)
        session->observer->on_job_found(session->observer->ctx, session, queue);
    client_fault_check_found_job(session, queue);
    return session->client_fault == NULL || client_fault_should_run_command(session->client_fault);
}

static bool session_poll_disconnect(struct replication_waiter *waiter)
{
    struct session *session = container_of(waiter, struct session, client.replication_waiter);

    /* A thawed node notices the close when the connection has its turn (sim/inbox.h). */
    if (session->transport->has_peer_shut_down == NULL || session_is_node_behind(session))
        return false;
    if (!session->transport->has_peer_shut_down(session))
        return false;

    session_report_change(session, SESSION_LEFT_ADDJOB);
    session_end_input(session);
    loop_wake_unblocked(session->loop, session); /* close before any other request runs or time passes */
    return true;
}

/* Returns a newly allocated label in scenario syntax, such as "A.worker". An unnamed client is labeled with
 * its CLIENT LIST number. If the name is already in use, the number is appended, as in "A.worker.7". */
static char *make_label(const struct session *session)
{
    const struct client *client = &session->client;
    struct buffer label = {0};

    buffer_printf(&label, "%s.%s", client->node->name, session->name);
    if (session->name[0] == '\0')
        buffer_printf(&label, "%" PRIu64, client->number);
    else if (multimap_count(&client->node->client_labels, buffer_bytes(&label)) > 0)
        buffer_printf(&label, ".%" PRIu64, client->number);
    return label.data;
}

bool session_is_helper_name(const char *name)
{
    struct bytes rest = bytes_of(name);

    return bytes_equal_text(bytes_next_token(&rest, '-'), SESSION_HELPER_NAME);
}

void session_init(struct session *session, struct loop *loop, struct node *node,
                  const struct transport *transport, const char *name)
{
    *session =
        (struct session){.loop = loop, .transport = transport, .is_helper = session_is_helper_name(name)};
    session->unsent_max = SESSION_UNSENT_MAX;
    snprintf(session->name, sizeof(session->name), "%s", name);
    input_init(&session->input, read_deferred_input);
    list_init(&session->in_woken);
    list_init(&session->in_unblocked);
    list_init(&session->in_fault);
    list_append(&loop->sessions, &session->in_loop);
    client_init(&session->client, node, session_on_wake);
    session->client.on_job_found = session_on_job_found;
    session->client.replication_waiter.poll_disconnect = session_poll_disconnect;

    /* A control session is not observed, logged or subject to faults or to Disque's quirks. */
    session->reader.is_lenient = node == NULL;
    if (node == NULL)
        return;

    snprintf(session->numbered_name, sizeof(session->numbered_name), "%s%s%" PRIu64, session->name,
             name[0] != '\0' ? "." : "", session->client.number);
    session->observer = loop->observer;
    session->service = services_find(loop->services, name);
    session->connection = ++loop->connections;
    if (!session->is_helper)
        session->program_connection = ++loop->program_connections;
    session->opened_after = loop->program_requests;

    inbox_open(&node->inbox, &session->input);
    if (log_is_enabled(node->log)) {
        session->client.label = make_label(session);
        multimap_add(&node->client_labels, bytes_of(session->client.label), &session->by_label);
    }
    log_client_event(session, "connected");
}

/* Returns true if a failed write is ending the connection in the middle of the client's requests. */
static bool has_abandoned_pipeline(const struct session *session)
{
    return session->end == SESSION_ABANDONED && session_unread_size(session) > 0;
}

/* Disconnects the client and releases everything but the session itself. Does nothing the second time. */
static void close_session(struct session *session)
{
    struct node *node = session->client.node;

    if (session->is_closed)
        return;
    session->is_closed = true;

    if (node != NULL && has_abandoned_pipeline(session))
        log_warning(node->log, node->name,
                    .text = "a client closed its connection without reading its replies, so the rest of its "
                            "pipeline was dropped: read every reply first");
    log_client_event(session, session->end == SESSION_RESET ? "reset" : "closed");
    client_fault_detach(session);
    report_discarded_input(session);
    session_report_change(session, SESSION_CLOSED);

    if (node != NULL) {
        if (!session->is_built_in)
            session->loop->activity++;

        /* Dropping a blocked client can cause job events, which the log attributes to the close. */
        log_begin_cause(node->log, session->client.label, "closed", 0);
        client_fini(&session->client);
        log_end_cause(node->log);
        multimap_remove(&node->client_labels, &session->by_label);
    } else {
        if (session->loop->services != NULL)
            services_detach_supervisor(session->loop, &session->client);
        client_fini(&session->client);
    }

    free(session->client.label);
    session->client.label = NULL;
    resp_fini(&session->reader);
    buffer_fini(&session->unread);
    list_remove(&session->input.in_inbox);
    list_remove(&session->in_woken);
    list_remove(&session->in_unblocked);
}

void session_free(struct session *session)
{
    close_session(session);
    list_remove(&session->in_loop);
    session->transport->free(session);
}

void session_close(struct session *session, bool is_reset)
{
    if (session->is_closed)
        return;
    if (is_reset)
        session->end = SESSION_RESET;
    close_session(session);
    if (!session->is_in_use)
        session_free(session);
    else if (session->transport->closed != NULL)
        session->transport->closed(session);
}

bool session_is_node_behind(const struct session *session)
{
    return session->client.node != NULL && session->client.node->inbox.is_behind;
}

/* Queues the session in the node's inbox if the node is stopped or has a backlog. Returns true if queued. */
static bool defer_input_if_backlogged(struct session *session)
{
    if (!session_is_node_behind(session))
        return false;
    session_report_change(session, SESSION_DEFERRED);
    inbox_add(&session->client.node->inbox, &session->input);
    return true;
}

static void feed_parser(struct session *session, const void *bytes, size_t size)
{
    client_count_input_bytes(&session->client, size);
    resp_feed(&session->reader, bytes, size);
}

void session_feed(struct session *session, const void *bytes, size_t size)
{
    const struct client *client = &session->client;

    session->input_count++;
    if (client->is_closing)
        return;

    /* Log the request that a frozen node leaves waiting, unless an earlier one is still pending. */
    if (client->label != NULL && client_is_frozen(client)) {
        bool has_pending_request = client_is_blocked(client) || session_unread_size(session) > 0;

        if (!has_pending_request)
            session_log_unread(client->node->log, client->node->name, client->label, false /* is_refused */,
                               (struct bytes){bytes, size});
    }

    if (defer_input_if_backlogged(session)) {
        if (session->unread_number == 0)
            session->unread_number = ++session->loop->input_count;
        buffer_add(&session->unread, bytes, size);
    } else {
        feed_parser(session, bytes, size);
    }

    /* New input releases a reply that a `late` fault is holding. */
    if (session->throttle != NULL && session->throttle->ends_with_input)
        client_fault_detach(session);
    loop_wake(session->loop, session);
}

void session_end_input(struct session *session)
{
    session->has_input_ended = true;
    defer_input_if_backlogged(session);
    loop_wake(session->loop, session);
}

void session_report_disconnect(struct session *session)
{
    if (session->end == SESSION_ACTIVE)
        session->end = SESSION_LOST;
    session_end_input(session);
}

void session_report_failed_write(struct session *session)
{
    /* The node must read nothing more from a hung connection (rule 1 in sim/inbox.h). */
    if (session->end == SESSION_HUNG)
        session->end = SESSION_LOST;
    else if (session->end == SESSION_ACTIVE)
        session->end = SESSION_ABANDONED;
}

void session_reset(struct session *session)
{
    session->end = SESSION_RESET;
    truncate_output(session, session->sent);
    loop_wake(session->loop, session);
}

bool session_can_send(const struct session *session)
{
    return session->end < SESSION_ABANDONED;
}

size_t session_unread_size(const struct session *session)
{
    return resp_unread_size(&session->reader) + session->unread.size - session->unread_start;
}

void session_copy_unread(const struct session *session, struct resp *reader)
{
    struct bytes parsed_next = bytes_skip_prefix(buffer_bytes(&session->reader.in), session->reader.start);
    struct bytes deferred = bytes_skip_prefix(buffer_bytes(&session->unread), session->unread_start);

    /* The node closes the connection at invalid input, and what follows that cannot be parsed. */
    if (session->reader.error != NULL)
        return;
    resp_feed(reader, parsed_next.data, parsed_next.size);
    resp_feed(reader, deferred.data, deferred.size);
}

bool session_is_reply_delayed(const struct session *session)
{
    return session->throttle != NULL && !session->throttle->ends_with_input;
}

bool session_is_waiting(const struct session *session)
{
    const struct client *client = &session->client;
    bool has_work = session_unread_size(session) > 0 || get_unsent_size(session) > 0;

    if (client_is_blocked(client) || session_is_reply_delayed(session))
        return true;
    return has_work && client_is_suspended(client);
}

bool session_output_is_full(const struct session *session)
{
    return get_unsent_size(session) > session->unsent_max;
}

bool session_accepts_input(const struct session *session)
{
    return !session_output_is_full(session) && session->unread.size < SESSION_WAITING_MAX;
}

/* Applies the session's fault to the reply, unless the client is still waiting for that reply. */
static void apply_fault(struct session *session)
{
    struct client *client = &session->client;

    /* A fault that prevents the command from running may have been added while the request was blocked. */
    if (client_is_blocked(client) && !client_fault_should_run_command(session->client_fault)) {
        log_begin_cause(client->node->log, client->label, "fault", 0);
        client_cancel_wait(client);
        log_end_cause(client->node->log);
    }

    /* If the session has a throttle, the fault has already been applied. */
    if (session->throttle == NULL && !client_is_blocked(client))
        client_fault_apply_to_reply(session);
}

/* Applies any fault to the new reply and logs the result. Runs after each request and on each wakeup. */
static void finish_reply(struct session *session)
{
    struct client *client = &session->client;
    struct bytes reply = session_get_output_slice(session, session->finished);
    bool is_injected = session->client_fault != NULL && client_fault_replaces_reply(session->client_fault);

    /* A command produces at most one reply, except for MONITOR, which streams replies. */
    assert(client->node == NULL || client->is_monitor || reply_size(reply) == (ssize_t)reply.size);

    if (session->request_number != 0)
        log_request_result(session, reply);
    if (session->client_fault != NULL) {
        apply_fault(session);
        reply = session_get_output_slice(session, session->finished);
    }
    if (reply.size == 0)
        return;

    session->finished += reply.size;
    if (session->observer != NULL)
        session->observer->on_output(session->observer->ctx, session, reply);
    log_reply(session, reply, is_injected);
    receipts_seal(&client->receipts, client->node, get_unsent_size(session));

    /* Disconnect a slow MONITOR client, because its output grows even when it sends no requests. */
    if (client->node != NULL && client->is_monitor && session_output_is_full(session))
        client_kill(client);
}

static uint64_t assign_input_number(const struct session *session)
{
    if (session->is_built_in)
        return 0;
    return session->unread_number != 0 ? session->unread_number : ++session->loop->input_count;
}

/* Executes one request. A fault can modify the reply or prevent the command from running. */
static void run_request(struct session *session, const struct bytes *argv, size_t argc)
{
    struct client *client = &session->client;
    char name[32] = ""; /* the command's, as a C string */

    assert(session->client_fault == NULL && session->finished == client->out.size);
    if (session->observer != NULL) {
        session->observer->on_request(session->observer->ctx, session, argv, argc);
        if (!session->is_helper)
            session->loop->program_requests++;
    }
    log_request(client, argv, argc);
    session->request_number = client->node->log->count;
    session->loop->request_input_number = assign_input_number(session);
    session->loop->does_client_resend = session->resends_addjob;

    memcpy(name, argv[0].data, MIN(argv[0].size, sizeof(name) - 1));
    log_begin_cause(client->node->log, client->label, name, 0);
    client_fault_check_request(session, argv, argc);
    if (session->client_fault == NULL || client_fault_should_run_command(session->client_fault))
        client->node->engine->run_command(client, argv, argc);
    else
        command_find_and_count_call(client, argv[0]);
    log_end_cause(client->node->log);
}

/* Replies to invalid input with an error, after which the connection closes (§1.1). */
static void reject_input(struct session *session)
{
    if (session->observer != NULL)
        session->observer->on_bad_input(session->observer->ctx, session,
                                        resp_get_invalid_input(&session->reader));
    reply_error(&session->client.out, "%s", session->reader.error);
    session->client.is_closing = true;
}

/* Returns true unless the session is ending, or must wait for its node or for a delayed reply. */
static bool can_run_requests(const struct session *session)
{
    const struct client *client = &session->client;

    if (client->is_closing || client->is_killed)
        return false;

    /* Requests still run after the client has disconnected. Disque executes all the requests that it has read
     * before it writes any reply, so a client can send a pipeline and close without waiting. */
    if (session->end == SESSION_HUNG || session->end == SESSION_RESET)
        return false;
    return !client_is_suspended(client) && session->throttle == NULL;
}

bool session_has_runnable_input(const struct session *session)
{
    return resp_unread_size(&session->reader) > 0 && can_run_requests(session);
}

static void warn_of_skipped_byte(struct session *session, enum resp_result result)
{
    const struct node *node = session->client.node;
    bool is_command = result == RESP_REQUEST && command_find(session->reader.argv[0]) != NULL;

    session->reader.has_skipped_byte = false;

    /* Other protocols, such as TLS, also contain LFs, but have no command on that line or the one before. */
    if (!is_command && session->client.command == NULL)
        return;
    log_warning(node->log, node->name,
                .text = "a request lost its first byte, because the line before it ended in a bare LF: end "
                        "inline commands with CRLF");
}

static bool has_work_after_reply(const struct session *session)
{
    return resp_unread_size(&session->reader) > 0 || loop_has_pending_effects(session->loop);
}

/* Executes buffered requests. Returns true if it stopped at the output limit and requests may remain. */
static bool run_buffered_requests(struct session *session)
{
    struct client *client = &session->client;
    size_t output_limit;

    /* Single-request mode lets timers fire between requests. During a thaw, one of those timers reads the
     * node's backlog, which would overtake the remaining requests (rule 2 in sim/inbox.h). */
    bool runs_one_request = session->loop->single_request_mode && !session_is_node_behind(session);

    finish_reply(session); /* a blocked client may have received its reply */

    /* A limit of one byte ends the loop after the first reply. */
    output_limit = client->out.size + (runs_one_request ? 1 : YIELD_BYTES);

    while (!session_output_is_full(session)) {
        const struct bytes *argv;
        size_t argc;
        enum resp_result result;

        /* Another turn would be wasted if neither a request nor an effect of the last one is waiting. */
        if (client->out.size >= output_limit && (!runs_one_request || has_work_after_reply(session)))
            break;
        if (!can_run_requests(session))
            return false;
        result = resp_next_request(&session->reader, &argv, &argc);
        if (session->reader.has_skipped_byte)
            warn_of_skipped_byte(session, result);
        if (result == RESP_MORE)
            return false;

        if (result == RESP_ERROR)
            reject_input(session);
        else if (client->node == NULL)
            session->handler->on_request(session->handler->ctx, client, argv, argc);
        else
            run_request(session, argv, argc);
        finish_reply(session);

        /* Input after an error or QUIT is discarded (§1.1, §1.2). */
        if (client->is_closing) {
            report_discarded_input(session);
            resp_fini(&session->reader);
        }
    }
    return true;
}

static bool should_close_session(const struct session *session)
{
    const struct client *client = &session->client;
    bool has_read_eof = session->has_input_ended && session->unread.size == 0;

    if (client->is_killed)
        return true;

    /* A thawed node still reads the input of a client that closed normally (rule 1 in sim/inbox.h). */
    if (session->end == SESSION_ABANDONED)
        return session->unread.size == 0 || session->unread_start >= RESP_READ_AHEAD_SIZE;
    if (!session_can_send(session))
        return true;

    /* Like Disque, drop a blocked client as soon as it closes its connection. */
    if (has_read_eof && (client_is_blocked(client) || session->throttle != NULL))
        return true;

    /* Otherwise, the remaining replies are sent first. */
    return (client->is_closing || has_read_eof) && get_unsent_size(session) == 0;
}

void session_send_replies(struct session *session)
{
    if (client_is_frozen(&session->client)) {
        defer_input_if_backlogged(session);
        return;
    }

    finish_reply(session);
    session->transport->send(session);
    session_report_change(session, SESSION_SENT);
}

void session_serve(struct session *session)
{
    bool has_more = false;

    assert(!session->is_closed);
    if (!client_is_frozen(&session->client))
        has_more = run_buffered_requests(session);

    /* A frozen node sends nothing. Check again, because a request such as DEBUG SLEEP can freeze it. */
    if (client_is_frozen(&session->client)) {
        defer_input_if_backlogged(session);
        return;
    }

    session->transport->send(session);
    session_report_change(session, SESSION_SENT);

    if (has_more && !session_output_is_full(session)) {
        /* In single-request mode, the session stopped only to let timers fire, so it keeps its turn. */
        if (session->loop->single_request_mode)
            loop_wake_with_priority(session->loop, session);
        else
            loop_wake(session->loop, session);
    } else if (should_close_session(session)) {
        session_close(session, false /* is_reset */);
    }
}

/* Reads the next chunk of input that accumulated while the node was stopped, and executes its requests. */
static void read_deferred_input(struct input *input)
{
    struct session *session = container_of(input, struct session, input);
    size_t left = session->unread.size - session->unread_start;
    bool is_last_chunk = left <= RESP_READ_SIZE;
    size_t size = is_last_chunk ? left : RESP_READ_SIZE;

    /* A request that the node already holds and could execute counts as unread (rule 3 in sim/inbox.h). */
    bool has_input = size > 0 || session_has_runnable_input(session);

    client_accept(&session->client);
    if (size > 0)
        feed_parser(session, session->unread.data + session->unread_start, size);
    if (is_last_chunk) {
        buffer_fini(&session->unread);
        session->unread_start = 0;
    } else {
        session->unread_start += size;
        inbox_add(&session->client.node->inbox, input);
    }

    /* Execute the whole chunk without yielding, so that connections are served in the inbox's order. */
    while (run_buffered_requests(session) && !session_output_is_full(session))
        continue;
    if (is_last_chunk)
        session->unread_number = 0;
    if (is_last_chunk && !session->has_input_ended)
        session_report_change(session, SESSION_READ);

    /* A disconnect is detected right away only if no input preceded it. */
    if (has_input)
        loop_wake_unblocked(session->loop, session);
    else
        session_serve(session);
}
