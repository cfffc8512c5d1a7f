/* SPDX-License-Identifier: MIT */
/* Implements mockd_server_command, which is declared in serve.h. */
#include "mockd/base/lang/value.h"
#include "mockd/base/printable.h"
#include "mockd/base/reply.h"
#include "mockd/base/time_units.h"
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/steps/step.h"
#include "mockd/host/c_test/serve_state.h"
#include "mockd/host/net/meter.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { REPLY_TIMEOUT_US = MINUTE_US };

struct pending_reply {
    struct mockd_conn *conn;
    struct buffer received;
    ssize_t status; /* last result of mockd_recv: MOCKD_AGAIN, MOCKD_RESET or 0 */
};

/* Reads the available input. Returns true once the reply is complete or the connection has ended. */
static bool receive_reply(void *ctx)
{
    METER_PAUSE(METER_FREE);
    struct pending_reply *reply = ctx;
    char chunk[4096];
    ssize_t size;

    while ((size = mockd_recv(reply->conn, chunk, sizeof(chunk))) > 0)
        buffer_add(&reply->received, chunk, (size_t)size);
    reply->status = size;
    return reply->status != MOCKD_AGAIN || reply_size(buffer_bytes(&reply->received)) > 0;
}

static void print_reply(const struct pending_reply *reply, struct buffer *out)
{
    [[gnu::cleanup(arena_fini)]] struct arena arena = {0};
    struct value value;

    if (value_parse(buffer_bytes(&reply->received), &arena, &value) > 0)
        value_print(&value, out);
    else if (reply->status == MOCKD_AGAIN)
        buffer_add_text(out, "nothing");
    else
        buffer_add_text(out, reply->status == MOCKD_RESET ? "reset" : "closed");
}

/* A call of mockd_server_command. */
struct command_call {
    struct mockd_server *server;
    const char *node;
    struct buffer encoded;
    struct pending_reply reply;
    int64_t deadline_us; /* in real time; used only with a server thread */
    const char *result;
};

/* Sends the command on a new connection. If that is refused, sets the result and returns false. */
static bool start_call(struct command_call *call)
{
    call->reply.conn = mockd_connect(call->server->cluster, call->node);
    if (call->reply.conn == NULL) {
        call->result = "refused";
        return false;
    }

    mockd_send(call->reply.conn, call->encoded.data, call->encoded.size);
    return true;
}

static void finish_call(struct command_call *call)
{
    struct buffer text = {0};

    /* Let the node see the close now. Otherwise, an abandoned GETJOB could trigger the test's next fault. */
    mockd_close(call->reply.conn);
    loop_run_pass(call->server->loop);

    print_reply(&call->reply, &text);
    call->result = arena_move_buffer(&call->server->replies, &text).data;
}

static void run_call_in_event_loop(struct command_call *call)
{
    int rc;

    if (!start_call(call))
        return;

    rc = mockd_server_run(call->server, REPLY_TIMEOUT_US, receive_reply, &call->reply);
    finish_call(call);
    if (rc == MOCKD_LIVELOCK)
        call->result = "livelock";
}

static void run_call_in_sweep(struct command_call *call)
{
    struct mockd_server *server = call->server;
    struct buffer text = {0};

    attached_send_command(server, attached_find_node(server, call->node), buffer_bytes(&call->encoded),
                          REPLY_TIMEOUT_US / 1000, &text);

    pthread_mutex_lock(&server->mutex);
    call->result = arena_move_buffer(&server->replies, &text).data;
    pthread_mutex_unlock(&server->mutex);
}

/* Runs the call on the server thread; see serve_run_task. */
static int64_t resume_call(void *ctx)
{
    struct command_call *call = ctx;
    struct loop *loop = call->server->loop;

    if (call->reply.conn == NULL) {
        if (!start_call(call))
            return TASK_DONE;
        call->deadline_us = loop->real_us + REPLY_TIMEOUT_US;
    }

    int64_t remaining_us = call->deadline_us - loop->real_us;

    if (receive_reply(&call->reply) || remaining_us <= 0) {
        finish_call(call);
        return TASK_DONE;
    }

    if (clock_is_real(loop->clock))
        return clock_now_us(loop->clock) + 1 + (int64_t)((double)remaining_us * call->server->options.speed);

    /* Asking for a cluster time would make the clock skip, although the program's threads are running. */
    loop_run_tasks_at(loop, call->deadline_us);
    return TASK_WAITING;
}

/* Encodes a command line as a RESP array, because an inline request would lose its empty arguments (S-02).
 * Returns NULL, or an error message. */
static const char *encode_command(const char *command, struct buffer *out)
{
    if (strpbrk(command, "\r\n") != NULL)
        return "expected one line; in double quotes, a line break can be written as \\n";

    size_t size = strlen(command);
    char *copy = xmemdup(command, size + 1); /* words are decoded in place */
    struct line_words line = {copy, copy + size};
    struct bytes word;
    enum line_result result;

    while ((result = line_next_word(&line, &word)) == LINE_WORD)
        reply_bulk(out, word);
    free(copy);

    if (result == LINE_BAD)
        return "a closing quote is missing or is not followed by a space";
    if (out->size == 0)
        return "expected a command such as QLEN mail";
    reply_wrap_in_array(out, 0);
    return NULL;
}

/* Checks that the caller may send a command. Without a server thread, that involves running the event loop
 * once. Returns NULL, or an error message. */
static const char *prepare_to_send(struct mockd_server *server, const char *node)
{
    static const char in_callback[] = "cannot wait for the reply in a callback; send it from the test itself";
    static const char no_node[] =
        "no such node; expected the name or address of a node, such as A or A.admin";

    if (server->attachment != NULL)
        return attached_find_node(server, node) < 0 ? no_node : NULL;
    if (!server->has_thread && server->options.set_clock == NULL)
        return "not available without a server thread or set_clock; use a client such as hiredis";
    if (mockd_node_index(server->cluster, node) < 0)
        return no_node;
    if (server->has_thread)
        return serve_is_on_thread(server) ? in_callback : NULL;
    if (server->run_depth > 0 || server->is_busy || server->cluster->log.in_callback)
        return in_callback;

    /* The program may be running the event loop itself, which libevent reveals only by refusing to nest. */
    return mockd_server_run(server, 0, NULL, NULL) == MOCKD_INVALID ? in_callback : NULL;
}

const char *mockd_server_command(struct mockd_server *server, const char *node, const char *command)
{
    METER_PAUSE(METER_FREE);
    struct command_call call = {.server = server, .node = node, .result = "invalid"};
    const char *error;

    assert(node != NULL && command != NULL);
    error = encode_command(command, &call.encoded);
    if (error == NULL)
        error = prepare_to_send(server, node);

    if (error != NULL)
        text_printf(stderr, "mockd: invalid command: %s> %s: %s\n", node, command, error);
    else if (server->attachment != NULL)
        run_call_in_sweep(&call);
    else if (!server->has_thread)
        run_call_in_event_loop(&call);
    else if (serve_run_task(server, resume_call, &call) == MOCKD_RESET)
        call.result = "reset"; /* the server has been freed, along with the connection */

    buffer_fini(&call.reply.received);
    buffer_fini(&call.encoded);
    return call.result;
}
