/* SPDX-License-Identifier: MIT */
/* A session in memory: struct mockd_conn of mockd.h. mockd_send gives input to the session, which runs it
 * when the loop does. The replies wait here for mockd_recv. */
#include "mockd/conn/memory_conn.h"

#include "mockd/conn/loop.h"
#include "mockd/conn/session.h"
#include "mockd/mockd.h"

#include <assert.h>
#include <stdlib.h>

struct mockd_conn {
    struct session session;
    struct buffer received;
    size_t taken; /* bytes of `received` that mockd_recv has returned */
    void (*on_readable)(void *ctx);
    void *ctx;
};

static void notify(struct session *session)
{
    struct mockd_conn *conn = container_of(session, struct mockd_conn, session);

    if (conn->on_readable != NULL && mockd_is_readable(conn))
        conn->on_readable(conn->ctx);
}

static void memory_send(struct session *session)
{
    struct mockd_conn *conn = container_of(session, struct mockd_conn, session);
    struct buffer *received = &conn->received, *out = &session->client.out, empty = *received;
    struct bytes output = session_output(session);

    if (received->size == 0 && output.size == out->size) { /* swaps the buffers instead of copying */
        *received = *out;
        *out = empty;
        session->finished = session->fault_from = 0;
        client_count_output(&session->client, output.size);
    } else {
        buffer_add_bytes(received, output);
        session_sent(session, output.size);
    }
    notify(session);
}

static void memory_free(struct session *session)
{
    struct mockd_conn *conn = container_of(session, struct mockd_conn, session);

    buffer_fini(&conn->received);
    free(conn);
}

struct mockd_conn *memory_connect(struct loop *loop, struct node *node, const char *name)
{
    static const struct transport memory = {memory_send, memory_free, notify};
    struct mockd_conn *conn = xcalloc(1, sizeof(*conn));

    session_init(&conn->session, loop, node, &memory, name);
    conn->session.is_in_use = true;
    return conn;
}

struct mockd_conn *memory_connect_handler(struct loop *loop, const struct request_handler *handler)
{
    struct mockd_conn *conn = memory_connect(loop, NULL, "");

    conn->session.handler = handler;
    return conn;
}

ssize_t mockd_send(struct mockd_conn *conn, const void *bytes, size_t size)
{
    if (conn->session.is_closed)
        return MOCKD_RESET;
    session_feed(&conn->session, bytes, size);
    return (ssize_t)size;
}

/* What mockd_recv returns after the last byte. */
static ssize_t end_of(const struct session *session)
{
    if (session->is_closed && session->end == SESSION_RESET)
        return MOCKD_RESET;
    return session->is_closed ? 0 : MOCKD_AGAIN;
}

ssize_t mockd_recv(struct mockd_conn *conn, void *bytes, size_t size)
{
    size_t left = conn->received.size - conn->taken;

    assert(conn->taken <= conn->received.size);
    if (left == 0)
        return end_of(&conn->session);
    if (size == 0)
        return 0;
    size = size < left ? size : left;
    memcpy(bytes, conn->received.data + conn->taken, size);
    conn->taken += size;
    if (size == left)
        conn->received.size = conn->taken = 0;
    return (ssize_t)size;
}

bool mockd_is_readable(const struct mockd_conn *conn)
{
    return conn->taken < conn->received.size || end_of(&conn->session) != MOCKD_AGAIN;
}

void memory_watch(struct mockd_conn *conn, void (*on_readable)(void *ctx), void *ctx)
{
    conn->on_readable = on_readable;
    conn->ctx = ctx;
    conn->session.observer = NULL;
}

void mockd_close(struct mockd_conn *conn)
{
    if (conn == NULL)
        return;
    conn->session.is_in_use = false;
    conn->on_readable = NULL;
    if (conn->session.is_closed)
        session_free(&conn->session);
    else
        session_end_input(&conn->session);
}
