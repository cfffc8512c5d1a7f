/* SPDX-License-Identifier: MIT */
#include "client/dispatch/handshake.h"
#include "client/state/other_cluster.h"
#include "client/state/pool.h"

#include <assert.h>
#include <stdio.h>

void disq_set_connect_error(struct disq *client, const struct disq_node *node, const char *text)
{
    if (client->discovery.is_active && client->discovery.failure == DISQ_NOAUTH)
        return;
    snprintf(client->connect_error, sizeof(client->connect_error), "%s", text);
    client->connect_error_node_serial = node->serial;
}

/* ---- Requests ---- */

int disq_set_password(struct disq *client, const char *password)
{
    struct disq_writer auth = {0};

    disq_writer_begin(&auth);
    disq_writer_add_word(&auth, "AUTH");
    disq_writer_add_word(&auth, password);
    if (disq_writer_end(&auth) != 0) {
        disq_writer_fini(&auth);
        return DISQ_NO_MEMORY;
    }

    disq_writer_fini(&client->auth);
    client->auth = auth;
    return 0;
}

static int enqueue_command(struct disq_conn *conn, struct disq_expected *expected,
                           const struct disq_writer *command)
{
    return disq_conn_enqueue(conn, expected, command->buffer + command->begin, command->end - command->begin);
}

int disq_handshake_send_auth(const struct disq *client, struct disq_conn *conn, int64_t deadline_us)
{
    const struct disq_writer *auth = client->trial_auth != NULL ? client->trial_auth : &client->auth;
    int rc;

    /* The only password may have been that of a disq_auth which has failed since. */
    if (!disq_has_password(client)) {
        conn->needs_auth = false;
        return 0;
    }

    conn->auth.deadline_us = deadline_us;
    rc = enqueue_command(conn, &conn->auth, auth);
    if (rc != 0)
        return rc;

    conn->needs_auth = false;
    conn->is_authenticating = true;
    return 0;
}

int disq_handshake_send(const struct disq *client, struct disq_conn *conn, int64_t deadline_us)
{
    static const char hello[] = "*1\r\n$5\r\nHELLO\r\n";
    bool has_name = client->setname.end > 0;
    int rc;

    conn->setname.deadline_us = deadline_us;
    conn->hello.deadline_us = deadline_us;

    if (conn->needs_auth) {
        rc = disq_handshake_send_auth(client, conn, deadline_us);
        if (rc != 0)
            return rc;
    }

    /* The name lasts as long as the connection, so only the first handshake sets it. */
    if (has_name && !conn->is_ready) {
        rc = enqueue_command(conn, &conn->setname, &client->setname);
        if (rc != 0)
            return rc;
    }

    rc = disq_conn_enqueue(conn, &conn->hello, hello, sizeof(hello) - 1);
    if (rc != 0)
        return rc;

    conn->hello_at_us = client->now_us;
    return 0;
}

/* Sends HELLO if the node list is stale, and AUTH if the node now requires a password. Neither has a deadline
 * of its own, because the request that follows them has one. If memory runs out, a later call sends them. */
void disq_handshake_refresh(struct disq *client, struct disq_conn *conn)
{
    int64_t age_us = client->now_us - conn->hello_at_us;
    bool is_stale = age_us >= client->settings.options.hello_interval_ms * 1000;

    if (!is_stale && !conn->needs_auth)
        return;

    /* A connection can track only one HELLO at a time, but AUTH cannot wait for it. */
    if (conn->setup_replies == 0)
        disq_handshake_send(client, conn, DISQ_NEVER);
    else if (conn->needs_auth)
        disq_handshake_send_auth(client, conn, DISQ_NEVER);
}

/* ---- Replies ---- */

/* Reassigns a connection to `node` after HELLO reveals that the address belongs to a different node. */
static void reassign_conn(struct disq *client, struct disq_conn *conn, struct disq_node *node)
{
    struct disq_node *previous = conn->node;

    assert(node != previous);

    disq_pool_deselect_node(client, previous, DISQ_CLOSED);
    previous->conn = NULL;
    if (previous->id[0] != '\0') /* an entry with no ID was just an alias for `node` */
        disq_pool_start_backoff(client, previous);

    if (client->discovery.node == previous)
        client->discovery.node = node;
    conn->node = node;
    if (node->conn == NULL)
        node->conn = conn;
}

/* Updates the node list and completes the handshake. Returns 0, or the reason to close the connection. */
static int apply_hello_reply(struct disq *client, struct disq_conn *conn, const struct disq_reply *reply)
{
    struct disq_hello_result hello;
    struct disq_node *node;
    int rc;

    /* Fail the handshake now. Otherwise, the connection would be closed before its first use and reopened in
     * a loop. */
    if (disq_conn_has_unsolicited_data(conn))
        return DISQ_PROTOCOL;

    /* Redis has a HELLO command too, which replies with names and values. */
    if (!conn->is_ready && disq_reply_field(reply, "server") != NULL)
        return DISQ_NOT_DISQUE;

    rc = disq_hello_parse(reply, conn->address, &client->settings.options, &conn->reader.arena, &hello);
    if (rc != 0)
        return rc;

    /* The requests behind a refresh see an ordinary lost connection. */
    if (!disq_other_cluster_admit(client, conn, &hello))
        return conn->is_ready ? DISQ_CLOSED : DISQ_OTHER_CLUSTER;

    node = disq_pool_identify_node(client, conn->node, hello.id, conn->address);
    if (node == NULL)
        return DISQ_NO_MEMORY;
    if (node != conn->node)
        reassign_conn(client, conn, node);

    rc = disq_pool_update(client, &hello);
    if (rc != 0)
        return rc;

    node->failures = 0;
    node->retry_at_us = 0;
    node->accepted_password = true;
    client->discovery.is_unfinished = false;
    conn->hello_at_us = client->now_us;
    if (!conn->is_ready) {
        disq_emit_event(client, DISQ_EVENT_CONNECTED, NULL, conn->address, DISQ_OK);
        conn->is_ready = true;
    }

    /* The node was already connected through another address, so this connection is a duplicate. */
    if (node->conn != conn)
        return DISQ_CLOSED;

    /* A peer that was only probed needs no check. Otherwise, one probe could lead to another. */
    if (client->home == NULL || client->home == node)
        node->needs_lone_check = hello.node_count <= 1;
    return 0;
}

/* Returns DISQ_CLOSED if a side connection has reached another cluster, so that its ADDJOB is not confirmed.
 * The main connection keeps the node list up to date. */
static int on_side_hello_reply(const struct disq *client, struct disq_conn *conn,
                               const struct disq_reply *reply)
{
    struct disq_hello_result hello;
    int rc = disq_hello_parse(reply, conn->address, &client->settings.options, &conn->reader.arena, &hello);

    return rc == 0 && disq_is_other_cluster(client, &hello) ? DISQ_CLOSED : 0;
}

/* Handles the reply to the first HELLO or to a refresh. Returns 0, or the reason to close the connection. */
static int on_hello_reply(struct disq *client, struct disq_conn *conn, const struct disq_reply *reply)
{
    bool is_refresh = conn->is_ready;
    bool is_password_wrong;
    int rc;

    if (conn == conn->node->side_conn)
        return on_side_hello_reply(client, conn, reply);

    /* Ignore the node that the client is moving away from. */
    if (is_refresh && conn->node == client->discovery.from)
        return 0;

    if (reply->type != DISQ_REPLY_ERROR)
        return apply_hello_reply(client, conn, reply);

    /* A failed refresh of the node list is harmless. */
    if (is_refresh)
        return 0;

    /* The node rejected the handshake. For a wrong password, keep the more specific error from AUTH. */
    rc = disq_error_from_reply(reply->text, reply->size);
    is_password_wrong = rc == DISQ_NOAUTH && disq_has_password(client);
    if (!is_password_wrong)
        disq_set_connect_error(client, conn->node, reply->text);

    /* DISQ_NOAUTH stops a worker, so it must not come from another cluster at a learned address. */
    if (disq_pool_find_configured(client, conn->address) == NULL)
        return rc;
    if (rc == DISQ_NOAUTH && client->discovery.node == conn->node)
        client->discovery.failure = DISQ_NOAUTH;
    return rc;
}

int disq_handshake_on_reply(struct disq *client, struct disq_conn *conn, const struct disq_expected *expected,
                            const struct disq_reply *reply)
{
    if (reply->type == DISQ_REPLY_ERROR)
        conn->got_setup_error = true;

    if (expected == &conn->hello)
        return on_hello_reply(client, conn, reply);

    if (expected == &conn->auth) {
        conn->is_authenticating = false;

        /* A failed AUTH is not fatal, because the node may not need a password. */
        if (reply->type == DISQ_REPLY_ERROR)
            disq_set_connect_error(client, conn->node, reply->text);
    }
    return 0;
}
