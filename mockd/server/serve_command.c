/* SPDX-License-Identifier: MIT */
/* Implements mockd_server_command, which is declared in serve.h. */
#include "mockd/base/reply.h"
#include "mockd/base/value.h"
#include "mockd/cluster/cluster.h"
#include "mockd/conn/loop.h"
#include "mockd/server/serve_state.h"
#include "mockd/steps/step.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { REPLY_TIMEOUT_US = 60000000 };

struct pending_reply {
    struct mockd_conn *conn;
    struct buffer received;
    ssize_t status; /* last result of mockd_recv: MOCKD_AGAIN, MOCKD_RESET or 0 */
};

/* Reads the available input. Returns true once the reply is complete or the connection has ended. */
static bool receive_reply(void *ctx)
{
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
    struct arena arena = {0};
    struct value value;

    if (value_parse(buffer_bytes(&reply->received), &arena, &value) > 0)
        value_print(&value, out);
    else if (reply->status == MOCKD_AGAIN)
        buffer_add_text(out, "nothing");
    else
        buffer_add_text(out, reply->status == MOCKD_RESET ? "reset" : "closed");
    arena_fini(&arena);
}

/* Sends an encoded command on a new connection, and returns the result for mockd_server_command. */
static const char *send_command(struct mockd_server *server, const char *node, struct bytes encoded)
{
    struct pending_reply reply = {.conn = mockd_connect(server->cluster, node)};
    struct buffer text = {0};
    int rc;

    if (reply.conn == NULL)
        return "refused";

    mockd_send(reply.conn, encoded.data, encoded.size);
    rc = mockd_server_run(server, REPLY_TIMEOUT_US, receive_reply, &reply);

    /* Let the node see the close now. Otherwise, an abandoned GETJOB could trigger the test's next fault. */
    mockd_close(reply.conn);
    loop_run_pass(server->loop);

    if (rc == MOCKD_LIVELOCK)
        buffer_add_text(&text, "livelock");
    else
        print_reply(&reply, &text);
    buffer_fini(&reply.received);
    return arena_move_buffer(&server->replies, &text).data;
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

/* Checks that the caller may send a command to `node`, which involves running the event loop once. Returns
 * NULL, or an error message. */
static const char *prepare_to_send(struct mockd_server *server, const char *node)
{
    static const char in_callback[] = "cannot wait for the reply in a callback; send it from the test itself";

    if (server->options.set_clock == NULL)
        return "not available with a server thread, or without set_clock; use a client such as hiredis";
    if (mockd_node_index(server->cluster, node) < 0)
        return "no such node; expected the name or address of a node, such as A or A.admin";
    if (server->run_depth > 0 || server->is_busy || server->cluster->log.in_callback)
        return in_callback;

    /* The program may be running the event loop itself, which libevent reveals only by refusing to nest. */
    return mockd_server_run(server, 0, NULL, NULL) == MOCKD_INVALID ? in_callback : NULL;
}

const char *mockd_server_command(struct mockd_server *server, const char *node, const char *command)
{
    struct buffer encoded = {0};
    const char *result = "invalid";
    const char *error;

    assert(node != NULL && command != NULL);
    error = encode_command(command, &encoded);
    if (error == NULL)
        error = prepare_to_send(server, node);

    if (error == NULL)
        result = send_command(server, node, buffer_bytes(&encoded));
    else
        fprintf(stderr, "mockd: invalid command: %s> %s: %s\n", node, command, error);

    buffer_fini(&encoded);
    return result;
}
