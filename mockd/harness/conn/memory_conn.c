/* SPDX-License-Identifier: MIT */
/* In-memory sessions, which implement struct mockd_conn from mockd.h. mockd_send queues input, which is
 * processed the next time the loop runs. Replies are buffered until mockd_recv reads them. */
#include "mockd/harness/conn/memory_conn.h"

#include "mockd/harness.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/conn/session.h"

#include <assert.h>
#include <stdlib.h>

struct mockd_conn {
    struct session session;
    struct buffer received;
    size_t consumed;          /* bytes of `received` already returned by mockd_recv */
    bool has_discarded_write; /* true once a write has followed the node's close */
    void (*on_readable)(void *ctx);
    void *ctx;
};

static void notify_if_readable(struct session *session)
{
    struct mockd_conn *conn = container_of(session, struct mockd_conn, session);

    if (conn->on_readable != NULL && mockd_is_readable(conn))
        conn->on_readable(conn->ctx);
}

/* Moves the output that can be sent now to the buffer that mockd_recv reads. */
static void memory_conn_send(struct session *session)
{
    struct mockd_conn *conn = container_of(session, struct mockd_conn, session);
    struct bytes output = session_peek_output(session);

    /* As with a socket, writing to a connection that the client has closed fails. */
    if (!session->is_in_use && output.size > 0) {
        session_report_failed_write(session);
        return;
    }

    /* If all of the output goes to an empty buffer, swap the buffers to avoid a copy. */
    if (conn->received.size == 0 && output.size == session->client.out.size) {
        struct buffer empty = conn->received;

        conn->received = session->client.out;
        session->client.out = empty;
        session->finished = 0;
        client_count_output_bytes(&session->client, output.size);
    } else {
        buffer_add_bytes(&conn->received, output);
        session_consume_output(session, output.size);
    }

    notify_if_readable(session);
}

static void memory_conn_free(struct session *session)
{
    struct mockd_conn *conn = container_of(session, struct mockd_conn, session);

    buffer_fini(&conn->received);
    free(conn);
}

struct mockd_conn *memory_conn_open(struct loop *loop, struct node *node, const char *name)
{
    static const struct transport memory = {
        .send = memory_conn_send, .free = memory_conn_free, .closed = notify_if_readable};
    struct mockd_conn *conn = xcalloc(1, sizeof(*conn));

    session_init(&conn->session, loop, node, &memory, name);
    conn->session.is_in_use = true;
    return conn;
}

struct mockd_conn *memory_conn_open_with_handler(struct loop *loop, const struct request_handler *handler)
{
    struct mockd_conn *conn = memory_conn_open(loop, NULL, "");

    conn->session.handler = handler;
    return conn;
}

struct mockd_conn *memory_conn_open_unanswered(struct loop *loop)
{
    struct mockd_conn *conn = memory_conn_open(loop, NULL, "");

    conn->session.end = SESSION_HUNG;
    return conn;
}

ssize_t mockd_send(struct mockd_conn *conn, const void *bytes, size_t size)
{
    if (!conn->session.is_closed) {
        session_feed(&conn->session, bytes, size);
        return (ssize_t)size;
    }

    /* TCP accepts the first write to a closed peer, which answers with a reset that fails later writes. */
    if (conn->session.end == SESSION_RESET || conn->has_discarded_write)
        return MOCKD_RESET;
    conn->has_discarded_write = true;
    return (ssize_t)size;
}

/* Returns the result of mockd_recv when no data is buffered: MOCKD_RESET, 0 (EOF) or MOCKD_AGAIN. */
static ssize_t get_recv_status(const struct session *session)
{
    if (session->is_closed && session->end == SESSION_RESET)
        return MOCKD_RESET;
    return session->is_closed ? 0 : MOCKD_AGAIN;
}

ssize_t mockd_recv(struct mockd_conn *conn, void *bytes, size_t size)
{
    size_t available = conn->received.size - conn->consumed;
    size_t copied = size < available ? size : available;

    assert(conn->consumed <= conn->received.size);
    if (available == 0)
        return get_recv_status(&conn->session);
    if (copied == 0)
        return 0;

    memcpy(bytes, conn->received.data + conn->consumed, copied);
    conn->consumed += copied;
    if (conn->consumed == conn->received.size) {
        conn->received.size = 0;
        conn->consumed = 0;
    }
    return (ssize_t)copied;
}

bool mockd_is_readable(const struct mockd_conn *conn)
{
    return conn->consumed < conn->received.size || get_recv_status(&conn->session) != MOCKD_AGAIN;
}

bool memory_conn_is_reply_in_flight(const struct mockd_conn *conn)
{
    const struct session *session = &conn->session;

    if (mockd_is_readable(conn) || session_peek_output(session).size > 0)
        return true;
    return session_is_waiting(session) && !client_is_blocked(&session->client); /* delayed by a fault */
}

void memory_conn_report_open(struct mockd_conn *conn)
{
    session_report_change(&conn->session, SESSION_OPENED);
}

void mockd_watch(struct mockd_conn *conn, void (*on_readable)(void *ctx), void *ctx)
{
    conn->on_readable = on_readable;
    conn->ctx = ctx;
}

void memory_conn_make_built_in(struct mockd_conn *conn, bool resends_addjob)
{
    conn->session.observer = NULL;
    conn->session.is_built_in = true;
    conn->session.client.is_authenticated = true;
    conn->session.resends_addjob = resends_addjob;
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
