/* SPDX-License-Identifier: MIT */
#include "mockd/conn/session.h"

#include "mockd/base/reply.h"
#include "mockd/command/command.h"
#include "mockd/conn/client_fault.h"
#include "mockd/conn/loop.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    YIELD_BYTES = 65536,        /* reply bytes that a session may write before yielding to others */
    RETAINED_BYTES_MAX = 65536, /* largest empty output buffer that is kept for reuse */
    LOGGED_REPLY_MAX = 512,
};

static void read_deferred_input(struct input *input);

/* ---- Output ---- */

static struct bytes get_output_slice(const struct session *session, size_t start)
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

static void rewind_offset(size_t *offset, size_t size)
{
    *offset -= *offset > size ? size : *offset;
}

/* Compacts the buffer only once half of it has been sent, which keeps the cost per byte constant. */
void session_consume_output(struct session *session, size_t size)
{
    struct buffer *out = &session->client.out;

    assert(size <= get_unsent_size(session) &&
           (session->throttle == NULL || size <= session->throttle->open));
    if (session->throttle != NULL)
        session->throttle->open -= size;
    session->sent += size;
    if (session->sent == out->size) { /* common case: everything was sent */
        out->size = session->sent = session->finished = session->fault_offset = 0;
    } else if (session->sent >= get_unsent_size(session)) {
        buffer_consume(out, session->sent);
        rewind_offset(&session->finished, session->sent);
        rewind_offset(&session->fault_offset, session->sent);
        session->sent = 0;
    }
    if (out->size == 0 && out->capacity > RETAINED_BYTES_MAX)
        buffer_fini(out);
    client_count_output_bytes(&session->client, size);
}

struct bytes session_peek_output(const struct session *session)
{
    struct bytes output = get_output_slice(session, session->sent);

    if (session->throttle != NULL && output.size > session->throttle->open)
        output.size = session->throttle->open;
    return output;
}

/* ---- Event logging and observers ---- */

static void log_client_event(const struct session *session, enum event_kind kind, const char *word,
                             const char *text)
{
    if (session->client.node != NULL)
        log_event(session->client.node->log, kind, .node = session->client.node->name,
                  .from = session->client.label, .word = word, .text = text);
}

void session_log_unread(struct log *log, const char *node, const char *label, bool is_refused,
                        struct bytes requests)
{
    struct resp reader = {0};
    const struct bytes *argv;
    size_t argc;

    resp_feed(&reader, requests.data, requests.size);
    if (resp_next_request(&reader, &argv, &argc) == RESP_REQUEST)
        log_event(log, EVENT_UNREAD, .node = node, .from = label, .is_refused = is_refused, .argv = argv,
                  .argc = argc);
    resp_fini(&reader);
}

/* Logs the reply on a single line, replacing each CRLF with a space. */
static void log_reply(const struct session *session, struct bytes reply)
{
    struct buffer line = {0};
    size_t i;

    if (session->client.label == NULL)
        return;
    if (reply.size >= 2 && memcmp(reply.data + reply.size - 2, "\r\n", 2) == 0)
        reply.size -= 2;
    for (i = 0; i < reply.size && line.size < LOGGED_REPLY_MAX; i++) {
        unsigned char c = (unsigned char)reply.data[i];

        if (c == '\r' && i + 1 < reply.size && reply.data[i + 1] == '\n') {
            buffer_add_text(&line, " ");
            i++;
        } else if (c < ' ' || c == '\\' || c >= 0x7f) {
            buffer_printf(&line, "\\x%02x", c);
        } else {
            buffer_add(&line, &reply.data[i], 1);
        }
    }
    buffer_add_text(&line, i < reply.size ? "..." : "");
    log_client_event(session, EVENT_REPLY, "", line.data);
    buffer_fini(&line);
}

void session_report_change(struct session *session, enum session_change change)
{
    if (session->observer != NULL)
        session->observer->on_change(session->observer->ctx, session, change);
}

static void session_on_wake(struct client *client)
{
    struct session *session = container_of(client, struct session, client);

    loop_wake(session->loop, session);
}

static bool is_label_taken(const struct loop *loop, const char *label)
{
    LIST_FOR_EACH (struct session, session, &loop->sessions, in_loop)
        if (session->client.label != NULL && strcmp(session->client.label, label) == 0)
            return true;
    return false;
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
    else if (is_label_taken(session->loop, label.data))
        buffer_printf(&label, ".%" PRIu64, client->number);
    return label.data;
}

void session_init(struct session *session, struct loop *loop, struct node *node,
                  const struct transport *transport, const char *name)
{
    *session = (struct session){.loop = loop, .transport = transport};
    session->observer = node != NULL ? loop->observer : NULL;
    if (node != NULL)
        client_faults_on_connect(loop->client_faults, session);
    input_init(&session->input, read_deferred_input);
    if (node != NULL)
        inbox_open(&node->inbox, &session->input);
    list_init(&session->in_woken);
    list_init(&session->in_fault);
    list_append(&loop->sessions, &session->in_loop);
    client_init(&session->client, node, session_on_wake);
    snprintf(session->name, sizeof(session->name), "%s", name);
    if (node != NULL && log_is_enabled(node->log))
        session->client.label = make_label(session);
    log_client_event(session, EVENT_CLIENT, "connected", "");
}

static void close_session(struct session *session)
{
    const struct node *node = session->client.node;

    if (session->is_closed)
        return;
    session->is_closed = true;
    session->loop->wakes += node != NULL; /* makes `--clock auto` recheck which clients are waiting */
    log_client_event(session, EVENT_CLIENT, session->end == SESSION_RESET ? "reset" : "closed", "");
    client_fault_detach(session);
    session_report_change(session, SESSION_CLOSED);
    if (node != NULL)
        log_begin_cause(node->log, session->client.label, bytes_of("closed"), 0);
    client_fini(&session->client);
    if (node != NULL)
        log_end_cause(node->log);
    free(session->client.label);
    session->client.label = NULL;
    resp_fini(&session->reader);
    buffer_fini(&session->unread);
    list_remove(&session->input.in_inbox);
    list_remove(&session->in_woken);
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

/* Queues the session in the node's inbox if the node is stopped or has a backlog. Returns true if queued. */
static bool defer_input_if_backlogged(struct session *session)
{
    struct node *node = session->client.node;

    if (node == NULL || !node->inbox.is_behind)
        return false;
    session_report_change(session, SESSION_DEFERRED);
    inbox_add(&node->inbox, &session->input);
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

    if (client->is_closing)
        return;
    if (client->label != NULL && client_is_frozen(client) && !client_is_blocked(client) &&
        session_unread_size(session) == 0)
        session_log_unread(client->node->log, client->node->name, client->label, false /* is_refused */,
                           (struct bytes){bytes, size});
    if (defer_input_if_backlogged(session))
        buffer_add(&session->unread, bytes, size);
    else
        feed_parser(session, bytes, size);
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
    if (session->end != SESSION_RESET)
        session->end = SESSION_LOST;
    defer_input_if_backlogged(session);
    loop_wake(session->loop, session);
}

void session_reset(struct session *session)
{
    session->end = SESSION_RESET;
    truncate_output(session, session->sent);
    loop_wake(session->loop, session);
}

bool session_can_send(const struct session *session)
{
    return session->end < SESSION_LOST;
}

size_t session_unread_size(const struct session *session)
{
    return resp_unread_size(&session->reader) + session->unread.size - session->unread_start;
}

bool session_is_waiting(const struct session *session)
{
    const struct client *client = &session->client;
    bool is_delayed = session->throttle != NULL && !session->throttle->ends_with_input;
    bool has_work = session_unread_size(session) > 0 || get_unsent_size(session) > 0;

    return client_is_blocked(client) || is_delayed || (has_work && client_is_suspended(client));
}

bool session_output_is_full(const struct session *session)
{
    return get_unsent_size(session) > SESSION_UNSENT_MAX;
}

bool session_accepts_input(const struct session *session)
{
    return !session_output_is_full(session) && session->unread.size < SESSION_WAITING_MAX;
}

/* Applies any fault to the new reply and logs the result. Runs after each request and on each wakeup. */
static void finish_reply(struct session *session)
{
    struct client *client = &session->client;
    struct bytes reply = get_output_slice(session, session->finished);

    /* A command produces at most one reply, except for MONITOR, which streams replies. */
    assert(client->node == NULL || client->is_monitor || reply_size(reply) == (ssize_t)reply.size);
    if (session->client_fault != NULL && client_is_blocked(client) &&
        !client_fault_should_run_command(session->client_fault)) {
        log_begin_cause(client->node->log, client->label, bytes_of("fault"), 0);
        client_cancel_wait(client); /* the fault was added while the request was blocked */
        log_end_cause(client->node->log);
    }
    if (session->client_fault != NULL && session->throttle == NULL && !client_is_blocked(client))
        client_fault_apply_to_reply(session);
    reply = get_output_slice(session, session->finished);
    if (reply.size == 0)
        return;
    session->finished += reply.size;
    receipts_seal(&client->receipts, get_unsent_size(session));
    if (session->observer != NULL)
        session->observer->on_output(session->observer->ctx, session, reply);
    log_reply(session, reply);
    if (client->node == NULL)
        return;
    /* Disconnect a slow MONITOR client, because its output grows even when it sends no requests. */
    if (client->is_monitor && session_output_is_full(session))
        client_kill(client);
}

/* Executes one request. A fault can modify the reply or prevent the command from running. */
static void run_request(struct session *session, const struct bytes *argv, size_t argc)
{
    struct client *client = &session->client;

    assert(session->client_fault == NULL);
    if (session->observer != NULL)
        session->observer->on_request(session->observer->ctx, session, argv, argc);
    log_event(client->node->log, EVENT_REQUEST, .node = client->node->name, .from = client->label,
              .argv = argv, .argc = argc);
    log_begin_cause(client->node->log, client->label, argv[0], 0);
    session->fault_offset = client->out.size;
    client_fault_check_request(session->loop->client_faults, session, argv, argc);
    if (session->client_fault == NULL || client_fault_should_run_command(session->client_fault))
        command_run(client, argv, argc);
    else
        command_find_and_count_call(client, argv[0]);
    log_end_cause(client->node->log);
}

/* Handles one parsed request or protocol error. Input after an error or QUIT is discarded (§1.1, §1.2). */
static void handle_parse_result(struct session *session, enum resp_result result, const struct bytes *argv,
                                size_t argc)
{
    struct client *client = &session->client;

    if (result == RESP_ERROR) {
        if (session->observer != NULL)
            session->observer->on_bad_input(session->observer->ctx, session,
                                            resp_get_invalid_input(&session->reader));
        reply_error(&client->out, "%s", session->reader.error);
        client->is_closing = true;
    } else if (client->node == NULL) {
        session->handler->on_request(session->handler->ctx, client, argv, argc);
    } else {
        run_request(session, argv, argc);
    }
    finish_reply(session);
    if (client->is_closing)
        resp_fini(&session->reader);
}

/* Executes buffered requests. Returns true if it stopped at the output limit and requests may remain. */
static bool run_buffered_requests(struct session *session)
{
    struct client *client = &session->client;
    const struct bytes *argv = NULL;
    enum resp_result result;
    size_t argc = 0, output_limit;

    finish_reply(session); /* a blocked client may have received its reply */
    output_limit = client->out.size + (session->loop->single_request_mode ? 1 /* one reply */ : YIELD_BYTES);
    while (!session_output_is_full(session) && client->out.size < output_limit) {
        if (client->is_closing || client->is_killed || client_is_suspended(client) ||
            session->throttle != NULL || session->end != SESSION_ACTIVE)
            return false;
        result = resp_next_request(&session->reader, &argv, &argc);
        if (result == RESP_MORE)
            return false;
        handle_parse_result(session, result, argv, argc);
    }
    return true;
}

static bool should_close_session(const struct session *session)
{
    const struct client *client = &session->client;
    bool has_input_ended = session->has_input_ended && session->unread.size == 0;

    if (!session_can_send(session) || client->is_killed)
        return true;
    /* Like Disque, drop a blocked client as soon as it closes its connection. */
    if (has_input_ended && (client_is_blocked(client) || session->throttle != NULL))
        return true;
    return (client->is_closing || has_input_ended) && get_unsent_size(session) == 0;
}

void session_serve(struct session *session)
{
    bool has_more;

    assert(!session->is_closed);
    has_more = !client_is_frozen(&session->client) && run_buffered_requests(session);
    if (client_is_frozen(&session->client)) {
        defer_input_if_backlogged(session);
        return;
    }
    session->transport->send(session);
    if (get_unsent_size(session) == 0)
        session_report_change(session, SESSION_SENT);
    if (has_more && !session_output_is_full(session))
        (session->loop->single_request_mode ? loop_wake_with_priority : loop_wake)(session->loop, session);
    else if (should_close_session(session))
        session_close(session, false);
}

/* Reads the next chunk of input that accumulated while the node was stopped. A client disconnect is detected
 * only after all of its input has been read. */
static void read_deferred_input(struct input *input)
{
    struct session *session = container_of(input, struct session, input);
    size_t left = session->unread.size - session->unread_start,
           size = left < RESP_READ_SIZE ? left : RESP_READ_SIZE;

    if (size > 0)
        feed_parser(session, session->unread.data + session->unread_start, size);
    session->unread_start += size;
    if (size < left) {
        inbox_add(&session->client.node->inbox, input);
    } else {
        buffer_fini(&session->unread);
        session->unread_start = 0;
    }
    while (run_buffered_requests(session) && !session_output_is_full(session))
        continue;
    if (size == left && !session->has_input_ended)
        session_report_change(session, SESSION_READ);
    if (size > 0)
        loop_wake(session->loop, session);
    else
        session_serve(session);
}
