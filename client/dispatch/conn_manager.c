/* SPDX-License-Identifier: MIT */
#include "client/dispatch/conn_manager.h"
#include "client/base/error.h"
#include "client/dispatch/request.h"
#include "client/state/pool.h"

#include <assert.h>
#include <stdio.h>

/* Idle time after which a connection is checked for liveness before reuse. */
#define IDLE_CHECK_US INT64_C(1000000)

/* Records a connection error, unless doing so would hide an authentication failure during discovery. */
static void set_connect_error(struct disq *client, const char *text)
{
    if (!client->discovery.is_active || client->discovery.failure != DISQ_NOAUTH)
        snprintf(client->connect_error, sizeof(client->connect_error), "%s", text);
}

/* ---- Handshake ----
 *
 * Every connection starts with AUTH (if a password is set), CLIENT SETNAME (if a name is set) and HELLO. The
 * HELLO reply provides the node's ID and the node list. The CLIENT SETNAME reply is ignored. */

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

static int send_handshake(const struct disq *client, struct disq_conn *conn, int64_t deadline_us)
{
    static const char hello[] = "*1\r\n$5\r\nHELLO\r\n";
    const struct disq_writer *auth = &client->auth, *name = &client->setname;

    conn->auth.deadline_us = conn->setname.deadline_us = conn->hello.deadline_us = deadline_us;
    if ((conn->needs_auth &&
         disq_conn_enqueue(conn, &conn->auth, auth->buffer + auth->begin, auth->end - auth->begin) != 0) ||
        (!conn->is_ready && name->end > 0 &&
         disq_conn_enqueue(conn, &conn->setname, name->buffer + name->begin, name->end - name->begin) != 0) ||
        disq_conn_enqueue(conn, &conn->hello, hello, sizeof(hello) - 1) != 0)
        return DISQ_NO_MEMORY;
    conn->needs_auth = false;
    conn->hello_at_us = client->now_us;
    return 0;
}

/* Sends HELLO if the node list is stale, and AUTH if the node now requires a password. The next request's
 * deadline covers both commands. If memory runs out, they are retried before a later request. */
void disq_conns_refresh_handshake(struct disq *client, struct disq_conn *conn)
{
    int64_t age_us = client->now_us - conn->hello_at_us;
    bool is_stale = age_us >= client->settings.options.hello_interval_ms * 1000;

    if ((is_stale || conn->needs_auth) && conn->setup_replies == 0)
        send_handshake(client, conn, DISQ_NEVER);
}

/* ---- Connecting ---- */

static int open_conn(struct disq *client, struct disq_node *node, const char *address, const char *host,
                     int64_t deadline_us)
{
    const struct disq_env *env = disq_get_env(client);
    struct disq_ready *ready;
    struct disq_conn *conn;
    int rc;

    assert(node->conn == NULL);
    /* Grow the poll array now, because disq_wait has no way to report an allocation failure. */
    ready = disq_buffer_grow(client->ready, &client->ready_size, (client->conn_count + 1) * sizeof(*ready));
    if (ready == NULL)
        return DISQ_NO_MEMORY;
    client->ready = ready;
    rc = disq_conn_open(env, address, host, &client->settings.options, &conn);
    if (rc != 0)
        return rc;
    conn->needs_auth = disq_has_password(client);
    if ((rc = send_handshake(client, conn, deadline_us)) != 0 || (rc = disq_conn_write(conn, env)) != 0) {
        disq_conn_close(conn, env);
        return rc;
    }
    set_connect_error(client, "");
    conn->used_at_us = client->now_us;
    conn->node = node;
    node->conn = conn;
    conn->next = client->conns;
    client->conns = conn;
    client->conn_count++;
    return 0;
}

/* Records a failed connection attempt and delays the next attempt using exponential backoff. */
static void start_backoff(struct disq *client, struct disq_node *node)
{
    node->failures++;
    node->retry_at_us = client->now_us + disq_settings_backoff_us(&client->settings, node->failures);
    if (client->origins.target == node)
        client->origins.target = NULL;
}

static void report_unreachable_node(struct disq *client, const char *address, int rc)
{
    set_connect_error(client, disq_strerror(rc));
    disq_emit_event(client, DISQ_EVENT_UNREACHABLE, NULL, address, rc);
}

/* Resolves `address` into node->hosts. Returns 0, DISQ_AGAIN if the lookup is in progress, or an error. */
static int resolve_node(struct disq *client, struct disq_node *node, const char *address)
{
    const struct disq_env *env = disq_get_env(client);
    int rc = 1;

    node->hosts_tried = 0;
    if (client->resolves_async)
        rc = disq_env_resolve_async(&node->lookup, address, node->hosts);
    else if (env->resolve != NULL)
        rc = env->resolve(env->ctx, address, node->hosts, DISQ_HOSTS_MAX);
    else
        strcpy(node->hosts[0], address);
    assert(rc <= DISQ_HOSTS_MAX);
    if (rc > 0) {
        node->host_count = rc;
        return 0;
    }
    rc = rc < 0 ? rc : DISQ_REFUSED;
    if (rc != DISQ_AGAIN)
        report_unreachable_node(client, address, rc);
    return rc;
}

/* Tries the remaining hosts of the node's current address, then those of its alternate address, until a
 * connection opens. The time left is split evenly so that an unresponsive host cannot use it all. */
static int connect_next_host(struct disq *client, struct disq_node *node)
{
    const char *address = disq_node_address(node, node->is_trying_alternate);
    int rc = DISQ_REFUSED;

    while (address != NULL && rc != DISQ_NO_MEMORY) {
        const char *other = node->is_trying_alternate ? NULL : disq_node_address(node, true);

        if (node->host_count == 0)
            rc = resolve_node(client, node, address);
        while (node->hosts_tried < node->host_count && rc != DISQ_NO_MEMORY) {
            int64_t remaining_us = node->connect_deadline_us - client->now_us;
            int tries = node->host_count - node->hosts_tried + (other != NULL);

            rc = open_conn(client, node, address, node->hosts[node->hosts_tried++],
                           client->now_us + remaining_us / tries);
            if (rc == 0)
                return 0;
            report_unreachable_node(client, address, rc);
        }
        address = other;
        node->is_trying_alternate = true;
        node->host_count = 0;
    }
    start_backoff(client, node);
    return rc;
}

int disq_conns_connect(struct disq *client, struct disq_node *node, int64_t deadline_us)
{
    node->is_trying_alternate = false;
    node->host_count = 0;
    node->connect_deadline_us = deadline_us;
    return connect_next_host(client, node);
}

int disq_conns_probe_node(struct disq *client, struct disq_node *node, int64_t deadline_us)
{
    if (!disq_conns_check_ready(client, node))
        return disq_conns_connect(client, node, deadline_us);
    assert(node->conn->expected == NULL);
    return send_handshake(client, node->conn, deadline_us);
}

/* ---- Closing ---- */

/* Notifies outstanding requests that the connection closed. A timeout or protocol error is reported only to
 * the request that caused it, and the other requests get DISQ_CLOSED. */
static void notify_requests_of_disconnect(struct disq_conn *conn, int reason)
{
    struct disq_expected *next;

    for (struct disq_expected *expected = conn->expected; expected != NULL; expected = next) {
        bool is_cause = reason != DISQ_PROTOCOL && (reason != DISQ_TIMEOUT || expected == conn->due);

        next = expected->next;
        if (expected->request != NULL)
            disq_request_on_disconnect(expected->request, conn->sent > expected->stream_offset,
                                       is_cause ? reason : DISQ_CLOSED);
    }
}

/* Handles a connection that closed during the handshake by trying the node's next address. If the node sent
 * an error reply, it is reachable, so its alternate address is skipped. */
static void on_failed_handshake(struct disq *client, struct disq_conn *conn, int reason)
{
    struct disq_node *node = conn->node;

    if (client->connect_error[0] == '\0')
        set_connect_error(client, disq_strerror(reason));
    disq_emit_event(client, DISQ_EVENT_UNREACHABLE, NULL, conn->address, reason);
    if (node->conn != NULL) /* the node already has another connection */
        return;
    if (disq_error_is_from_server(reason) && node->hosts_tried == node->host_count)
        start_backoff(client, node);
    else
        connect_next_host(client, node);
}

void disq_conns_drop(struct disq *client, struct disq_conn *conn, int reason)
{
    bool is_in_use = conn->node->conn == conn; /* false for a duplicate connection to the node */
    struct disq_conn **link = &client->conns;

    assert(reason != 0);
    while (*link != conn)
        link = &(*link)->next;
    *link = conn->next;
    client->conn_count--;
    if (is_in_use)
        conn->node->conn = NULL;
    if (conn->is_ready) {
        disq_emit_event(client, DISQ_EVENT_DISCONNECTED, conn->address, NULL, reason);
        if (is_in_use)
            disq_pool_deselect_node(client, conn->node, reason);
    } else {
        on_failed_handshake(client, conn, reason);
    }
    notify_requests_of_disconnect(conn, reason);
    disq_conn_close(conn, disq_get_env(client));
}

/* ---- HELLO replies ---- */

/* Reassigns a connection to `node` after HELLO reveals that the address belongs to a different node. */
static void reassign_conn(struct disq *client, struct disq_conn *conn, struct disq_node *node)
{
    struct disq_node *previous = conn->node;

    assert(node != previous);
    disq_pool_deselect_node(client, previous, DISQ_CLOSED);
    previous->conn = NULL;
    if (previous->id[0] != '\0') /* an entry with no ID was just an alias for `node` */
        start_backoff(client, previous);
    if (client->discovery.node == previous)
        client->discovery.node = node;
    conn->node = node;
    if (node->conn == NULL)
        node->conn = conn;
}

static int apply_hello_reply(struct disq *client, struct disq_conn *conn, const struct disq_reply *reply)
{
    struct disq_hello hello;
    struct disq_node *node;
    int rc;

    /* Fail the handshake if unsolicited data follows the reply. Otherwise, the connection would be closed
     * before its first use and reopened in a loop. */
    if (conn->expected == NULL && disq_reader_has_bytes(&conn->reader))
        return DISQ_PROTOCOL;
    rc = disq_hello_parse(reply, conn->address, &client->settings.options, &conn->reader.arena, &hello);
    if (rc != 0)
        return rc;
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
    conn->hello_at_us = client->now_us;
    if (!conn->is_ready)
        disq_emit_event(client, DISQ_EVENT_CONNECTED, NULL, conn->address, DISQ_OK);
    conn->is_ready = true;
    return node->conn == conn ? 0 : DISQ_CLOSED; /* close a duplicate connection */
}

static int on_hello_reply(struct disq *client, struct disq_conn *conn, const struct disq_reply *reply)
{
    int rc;

    if (conn->is_ready && conn->node == client->discovery.from) /* ignore the node we are moving away from */
        return 0;
    if (reply->type != DISQ_REPLY_ERROR)
        return apply_hello_reply(client, conn, reply);
    if (conn->is_ready) /* a failed refresh of the node list is harmless */
        return 0;
    rc = disq_error_from_reply(reply->text, reply->size);
    if (!disq_has_password(client) || rc != DISQ_NOAUTH)
        set_connect_error(client, reply->text);
    if (rc == DISQ_NOAUTH && client->discovery.node == conn->node)
        client->discovery.failure = DISQ_NOAUTH;
    return rc;
}

/* ---- Reading and writing ---- */

static int handle_replies(struct disq *client, struct disq_conn *conn)
{
    const struct disq_reply *reply;
    struct disq_expected *expected;
    int rc;

    while ((rc = disq_conn_next_reply(conn, &expected, &reply)) == 0) {
        conn->used_at_us = client->now_us;
        if (expected->request != NULL)
            rc = disq_request_on_reply(expected->request, conn, reply);
        else if (expected == &conn->hello)
            rc = on_hello_reply(client, conn, reply);
        else if (expected == &conn->auth && reply->type == DISQ_REPLY_ERROR)
            set_connect_error(client, reply->text); /* not fatal, since the node may not need a password */
        if (rc != 0)
            return rc;
    }
    if (rc == DISQ_PROTOCOL && expected->request != NULL)
        disq_request_on_disconnect(expected->request, true, rc);
    return rc == DISQ_AGAIN ? 0 : rc;
}

/* Replies are processed even if the read fails, because the node may have sent an error before closing.
 *
 * The input is parsed after every read to keep the buffer small, because hiredis shifts all unparsed input
 * each time it consumes 1 KiB. */
void disq_conns_process(struct disq *client, struct disq_conn *conn)
{
    enum { READS_MAX = 64 }; /* keeps a fast server from starving the timeout checks */
    const struct disq_expected *due;
    int read, rc, reads = 0;

    if (conn->expected == NULL)
        return;
    do {
        read = disq_conn_read(conn, disq_get_env(client));
        rc = handle_replies(client, conn);
    } while (read == 0 && rc == 0 && conn->expected != NULL && ++reads < READS_MAX);
    if (rc == 0 && read != DISQ_AGAIN)
        rc = read;
    due = conn->due;
    if (due != NULL && due->request != NULL && conn->used_at_us == client->now_us)
        disq_request_set_deadline(due->request); /* the previous request just got its reply */
    if (rc == 0 && due != NULL && due->deadline_us <= client->now_us)
        rc = DISQ_TIMEOUT;
    if (rc != 0)
        disq_conns_drop(client, conn, rc);
}

bool disq_conns_flush(struct disq *client)
{
    bool ok = true;
    struct disq_conn *next;

    for (struct disq_conn *conn = client->conns; conn != NULL; conn = next) {
        int rc = disq_conn_has_output(conn) ? disq_conn_write(conn, disq_get_env(client)) : 0;

        next = conn->next;
        if (rc != 0) {
            disq_conns_drop(client, conn, rc);
            ok = false;
        }
    }
    return ok;
}

bool disq_conns_check_ready(struct disq *client, struct disq_node *node)
{
    struct disq_conn *conn = node->conn;
    int rc = 0;

    if (conn == NULL || !conn->is_ready)
        return false;
    if (conn->expected == NULL && client->now_us - conn->used_at_us >= IDLE_CHECK_US) {
        rc = disq_conn_read(conn, disq_get_env(client));
        rc = rc == DISQ_AGAIN ? 0 : rc;
        conn->used_at_us = client->now_us;
    }
    if (rc == 0 && conn->expected == NULL && disq_reader_has_bytes(&conn->reader))
        rc = DISQ_PROTOCOL; /* the node sent unsolicited data */
    if (rc != 0)
        disq_conns_drop(client, conn, rc);
    return rc == 0;
}
