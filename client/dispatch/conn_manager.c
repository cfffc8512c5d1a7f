/* SPDX-License-Identifier: MIT */
#include "client/dispatch/conn_manager.h"
#include "client/base/error.h"
#include "client/dispatch/request.h"
#include "client/state/pool.h"

#include <assert.h>
#include <stdio.h>

/* A connection that was idle for this long is checked before it is used. */
#define IDLE_US INT64_C(1000000)

/* While a search fails because nodes refuse our password, other errors must not hide that. */
static void set_connect_error(struct disq *client, const char *text)
{
    if (!client->discovery.is_on || client->discovery.failure != DISQ_NOAUTH)
        snprintf(client->connect_error, sizeof(client->connect_error), "%s", text);
}

/* ---- AUTH and HELLO ----
 *
 * Each connection begins with AUTH if there is a password, CLIENT SETNAME if there is a name, and HELLO. The
 * reply to HELLO contains the node's ID and the list of all nodes. The reply to CLIENT SETNAME is ignored. */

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

static int greet(const struct disq *client, struct disq_conn *conn, int64_t deadline_us)
{
    static const char hello[] = "*1\r\n$5\r\nHELLO\r\n";
    const struct disq_writer *auth = &client->auth, *name = &client->setname;

    conn->auth.deadline_us = conn->setname.deadline_us = conn->hello.deadline_us = deadline_us;
    if ((conn->needs_auth &&
         disq_conn_push(conn, &conn->auth, auth->buffer + auth->begin, auth->end - auth->begin) != 0) ||
        (!conn->is_ready && name->end > 0 &&
         disq_conn_push(conn, &conn->setname, name->buffer + name->begin, name->end - name->begin) != 0) ||
        disq_conn_push(conn, &conn->hello, hello, sizeof(hello) - 1) != 0)
        return DISQ_NO_MEMORY;
    conn->needs_auth = false;
    conn->hello_at_us = client->now_us;
    return 0;
}

/* Sends HELLO when the list of nodes is old, and AUTH when the node began to require a password. If there is
 * no memory for them now, they are sent before a later request. They have no deadline, as the request behind
 * them has one. */
void disq_conns_refresh(struct disq *client, struct disq_conn *conn)
{
    int64_t age_us = client->now_us - conn->hello_at_us;
    bool is_old = age_us >= client->settings.options.hello_interval_ms * 1000;

    if ((is_old || conn->needs_auth) && conn->setup_replies == 0)
        greet(client, conn, DISQ_NEVER);
}

/* ---- Dialling ---- */

static int open_conn(struct disq *client, struct disq_node *node, const char *address, const char *host,
                     int64_t deadline_us)
{
    const struct disq_env *env = disq_env_of(client);
    struct disq_ready *ready;
    struct disq_conn *conn;
    int rc;

    assert(node->conn == NULL);
    /* Here, since disq_wait cannot report that memory ran out. */
    ready = disq_grow(client->ready, &client->ready_size, (client->conn_count + 1) * sizeof(*ready));
    if (ready == NULL)
        return DISQ_NO_MEMORY;
    client->ready = ready;
    rc = disq_conn_open(env, address, host, &client->settings.options, &conn);
    if (rc != 0)
        return rc;
    conn->needs_auth = disq_has_password(client);
    if ((rc = greet(client, conn, deadline_us)) != 0 || (rc = disq_conn_write(conn, env)) != 0) {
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

/* Connecting to the node failed: do not dial it for a while. */
static void give_up(struct disq *client, struct disq_node *node)
{
    node->failures++;
    node->retry_at_us = client->now_us + disq_settings_backoff_us(&client->settings, node->failures);
    if (client->origins.target == node)
        client->origins.target = NULL;
}

static void on_unreachable(struct disq *client, const char *address, int rc)
{
    set_connect_error(client, disq_strerror(rc));
    disq_emit_event(client, DISQ_EVENT_UNREACHABLE, NULL, address, rc);
}

/* Fills in node->hosts. */
static int resolve_node(struct disq *client, struct disq_node *node, const char *address)
{
    const struct disq_env *env = disq_env_of(client);
    int rc = 1;

    node->hosts_tried = 0;
    if (client->is_in_loop)
        rc = disq_env_resolve_later(&node->lookup, address, node->hosts);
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
        on_unreachable(client, address, rc);
    return rc;
}

/* Dials what is left until a connection can be opened: further hosts of the current address, then the node's
 * other address. They share the remaining time, so that a silent one does not use it up. */
static int dial_rest(struct disq *client, struct disq_node *node)
{
    const char *address = disq_node_address(node, node->tries_other);
    int rc = DISQ_REFUSED;

    while (address != NULL && rc != DISQ_NO_MEMORY) {
        const char *other = node->tries_other ? NULL : disq_node_address(node, true);

        if (node->host_count == 0)
            rc = resolve_node(client, node, address);
        while (node->hosts_tried < node->host_count && rc != DISQ_NO_MEMORY) {
            int64_t left_us = node->dial_until_us - client->now_us;
            int tries = node->host_count - node->hosts_tried + (other != NULL);

            rc = open_conn(client, node, address, node->hosts[node->hosts_tried++],
                           client->now_us + left_us / tries);
            if (rc == 0)
                return 0;
            on_unreachable(client, address, rc);
        }
        address = other;
        node->tries_other = true;
        node->host_count = 0;
    }
    give_up(client, node);
    return rc;
}

int disq_conns_dial(struct disq *client, struct disq_node *node, int64_t deadline_us)
{
    node->tries_other = false;
    node->host_count = 0;
    node->dial_until_us = deadline_us;
    return dial_rest(client, node);
}

int disq_conns_ask(struct disq *client, struct disq_node *node, int64_t deadline_us)
{
    if (!disq_conns_check_ready(client, node))
        return disq_conns_dial(client, node, deadline_us);
    assert(node->conn->expected == NULL);
    return greet(client, node->conn, deadline_us);
}

/* ---- Closing ---- */

/* Tells the requests without a reply why their connection was closed. If one of them was late, only that one
 * gets DISQ_TIMEOUT and the others DISQ_CLOSED. The request with a malformed reply was told before. */
static void notify_requests(struct disq_conn *conn, int why)
{
    struct disq_expected *next;

    for (struct disq_expected *expected = conn->expected; expected != NULL; expected = next) {
        bool is_cause = why != DISQ_PROTOCOL && (why != DISQ_TIMEOUT || expected == conn->due);

        next = expected->next;
        if (expected->request != NULL)
            disq_request_on_loss(expected->request, conn->sent > expected->begins_at,
                                 is_cause ? why : DISQ_CLOSED);
    }
}

/* The connection was lost before the reply to HELLO: dials the node's next address. An error reply came from
 * the node itself, so its other address is not tried. */
static void on_failed_handshake(struct disq *client, struct disq_conn *conn, int why)
{
    struct disq_node *node = conn->node;

    if (client->connect_error[0] == '\0')
        set_connect_error(client, disq_strerror(why));
    disq_emit_event(client, DISQ_EVENT_UNREACHABLE, NULL, conn->address, why);
    if (node->conn != NULL) /* the node has another connection */
        return;
    if (disq_error_is_reply(why) && node->hosts_tried == node->host_count)
        give_up(client, node);
    else
        dial_rest(client, node);
}

void disq_conns_drop(struct disq *client, struct disq_conn *conn, int why)
{
    bool is_in_use = conn->node->conn == conn; /* false for a second connection to the same node */
    struct disq_conn **at = &client->conns;

    assert(why != 0);
    while (*at != conn)
        at = &(*at)->next;
    *at = conn->next;
    client->conn_count--;
    if (is_in_use)
        conn->node->conn = NULL;
    if (conn->is_ready) {
        disq_emit_event(client, DISQ_EVENT_DISCONNECTED, conn->address, NULL, why);
        if (is_in_use)
            disq_pool_leave(client, conn->node, why);
    } else {
        on_failed_handshake(client, conn, why);
    }
    notify_requests(conn, why);
    disq_conn_close(conn, disq_env_of(client));
}

/* ---- The reply to HELLO ---- */

/* The reply to HELLO came from another node than the one dialled: gives the connection to that node. */
static void change_node(struct disq *client, struct disq_conn *conn, struct disq_node *node)
{
    struct disq_node *dialled = conn->node;

    assert(node != dialled);
    disq_pool_leave(client, dialled, DISQ_CLOSED);
    dialled->conn = NULL;
    if (dialled->id[0] != '\0') /* else it was another name of this node */
        give_up(client, dialled);
    if (client->discovery.node == dialled)
        client->discovery.node = node;
    conn->node = node;
    if (node->conn == NULL)
        node->conn = conn;
}

static int on_table(struct disq *client, struct disq_conn *conn, const struct disq_reply *reply)
{
    struct disq_hello hello;
    struct disq_node *node;
    int rc;

    /* With unexpected bytes after the reply, the connection would be closed before its first use and dialled
     * again. */
    if (conn->expected == NULL && disq_reader_has_bytes(&conn->reader))
        return DISQ_PROTOCOL;
    rc = disq_hello_parse(reply, conn->address, &client->settings.options, &conn->reader.arena, &hello);
    if (rc != 0)
        return rc;
    node = disq_pool_identify(client, conn->node, hello.id, conn->address);
    if (node == NULL)
        return DISQ_NO_MEMORY;
    if (node != conn->node)
        change_node(client, conn, node);
    rc = disq_pool_update(client, &hello);
    if (rc != 0)
        return rc;
    node->failures = 0;
    node->retry_at_us = 0;
    conn->hello_at_us = client->now_us;
    if (!conn->is_ready)
        disq_emit_event(client, DISQ_EVENT_CONNECTED, NULL, conn->address, DISQ_OK);
    conn->is_ready = true;
    return node->conn == conn ? 0 : DISQ_CLOSED; /* the node already has another connection */
}

static int on_greeted(struct disq *client, struct disq_conn *conn, const struct disq_reply *reply)
{
    int rc;

    if (conn->is_ready && conn->node == client->discovery.from) /* we search for a better node than it */
        return 0;
    if (reply->type != DISQ_REPLY_ERROR)
        return on_table(client, conn, reply);
    if (conn->is_ready) /* only the list of nodes was to be renewed */
        return 0;
    rc = disq_error_of_reply(reply->text, reply->size);
    if (!disq_has_password(client) || rc != DISQ_NOAUTH)
        set_connect_error(client, reply->text);
    if (rc == DISQ_NOAUTH && client->discovery.node == conn->node)
        client->discovery.failure = DISQ_NOAUTH;
    return rc;
}

/* ---- Serving ---- */

static int handle_replies(struct disq *client, struct disq_conn *conn)
{
    const struct disq_reply *reply;
    struct disq_expected *expected;
    int rc;

    while ((rc = disq_conn_reply(conn, &expected, &reply)) == 0) {
        conn->used_at_us = client->now_us;
        if (expected->request != NULL)
            rc = disq_request_on_reply(expected->request, conn, reply);
        else if (expected == &conn->hello)
            rc = on_greeted(client, conn, reply);
        else if (expected == &conn->auth && reply->type == DISQ_REPLY_ERROR)
            set_connect_error(client, reply->text); /* not fatal: a node without a password rejects AUTH */
        if (rc != 0)
            return rc;
    }
    if (rc == DISQ_PROTOCOL && expected->request != NULL)
        disq_request_on_loss(expected->request, true, rc);
    return rc == DISQ_AGAIN ? 0 : rc;
}

/* Handles replies even if reading fails: the node may have said why it closes the connection.
 *
 * Parses after every read, because hiredis moves all of its unparsed input after each KiB that it consumes.
 */
void disq_conns_serve(struct disq *client, struct disq_conn *conn)
{
    enum { READS_MAX = 64 }; /* a fast server must not keep the caller from checking deadlines */
    const struct disq_expected *due;
    int read, rc, reads = 0;

    if (conn->expected == NULL)
        return;
    do {
        read = disq_conn_read(conn, disq_env_of(client));
        rc = handle_replies(client, conn);
    } while (read == 0 && rc == 0 && conn->expected != NULL && ++reads < READS_MAX);
    if (rc == 0 && read != DISQ_AGAIN)
        rc = read;
    due = conn->due;
    if (due != NULL && due->request != NULL && conn->used_at_us == client->now_us)
        disq_request_begin(due->request); /* the node has replied to the one before it */
    if (rc == 0 && due != NULL && due->deadline_us <= client->now_us)
        rc = DISQ_TIMEOUT;
    if (rc != 0)
        disq_conns_drop(client, conn, rc);
}

bool disq_conns_flush(struct disq *client)
{
    bool is_complete = true;
    struct disq_conn *next;

    for (struct disq_conn *conn = client->conns; conn != NULL; conn = next) {
        int rc = disq_conn_has_output(conn) ? disq_conn_write(conn, disq_env_of(client)) : 0;

        next = conn->next;
        if (rc != 0) {
            disq_conns_drop(client, conn, rc);
            is_complete = false;
        }
    }
    return is_complete;
}

bool disq_conns_check_ready(struct disq *client, struct disq_node *node)
{
    struct disq_conn *conn = node->conn;
    int rc = 0;

    if (conn == NULL || !conn->is_ready)
        return false;
    if (conn->expected == NULL && client->now_us - conn->used_at_us >= IDLE_US) {
        rc = disq_conn_read(conn, disq_env_of(client));
        rc = rc == DISQ_AGAIN ? 0 : rc;
        conn->used_at_us = client->now_us;
    }
    if (rc == 0 && conn->expected == NULL && disq_reader_has_bytes(&conn->reader))
        rc = DISQ_PROTOCOL; /* unexpected bytes came */
    if (rc != 0)
        disq_conns_drop(client, conn, rc);
    return rc == 0;
}
