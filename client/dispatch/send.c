/* SPDX-License-Identifier: MIT */
#include "client/dispatch/send.h"
#include "client/dispatch/conn_manager.h"
#include "client/dispatch/discovery.h"
#include "client/dispatch/isolation.h"
#include "client/dispatch/request.h"
#include "client/dispatch/routes.h"
#include "client/state/origins.h"
#include "client/state/pool.h"

#include <assert.h>

/* Redirects a request to its fallback node, or to any node if there is no fallback. An acknowledgment is
 * redirected only if its twin request has also failed. Otherwise, the twin's result is used. */
static void use_fallback_node(struct disq_request *request)
{
    struct disq_request *twin = request->twin;

    if (twin != NULL && twin->rc == 0) {
        request->is_secondary = true;
        twin->is_secondary = false;
        disq_request_complete(request, DISQ_CANNOT_CONNECT);
        return;
    }
    request->node = twin == NULL ? request->fallback : NULL;
    request->fallback = NULL;
}

/* Reduces the TIMEOUT argument of a resent GETJOB to the remaining time. */
static int update_timeout(struct disq_request *request)
{
    struct disq_call *call = request->call;
    int64_t remaining_us;
    int64_t remaining_ms;

    if (call->server_timeout_offset == 0 ||
        request->reply.deadline_us == 0) /* no TIMEOUT, or first attempt */
        return 0;

    /* Round up, so that the call does not end before its timeout. A TIMEOUT of 0 would block forever. */
    remaining_us = request->reply.deadline_us - DISQ_GRACE_US - call->client->now_us;
    remaining_ms = remaining_us > 0 ? (remaining_us + 999) / 1000 : 1;

    call->timeout_ms = remaining_ms + DISQ_GRACE_US / 1000;
    return disq_writer_set_number(&request->writer, call->server_timeout_offset, remaining_ms);
}

/* Appends the request to the connection's output buffer, which disq_conns_flush later sends in one write. */
static void send_request(struct disq_request *request, struct disq_conn *conn)
{
    struct disq *client = request->call->client;
    const struct disq_writer *writer = &request->writer;
    int rc = update_timeout(request);

    assert(conn->is_ready && !request->is_unrouted);
    disq_conns_refresh_handshake(client, conn);
    disq_request_set_deadline(request);
    if (rc == 0)
        rc = disq_conn_enqueue(conn, &request->reply, writer->buffer + writer->begin,
                               writer->end - writer->begin);
    if (rc != 0) {
        disq_request_complete(request, disq_request_get_abort_error(request, rc));
        return;
    }
    request->state = DISQ_REQUEST_SENT;
    if (request->resends > 0 || request->rejection != 0)
        disq_emit_event(client, DISQ_EVENT_RESENT, NULL, conn->address,
                        request->rejection != 0 ? request->rejection : DISQ_CLOSED);
}

static bool can_read_from_any_node(const struct disq_request *request)
{
    return request->node == NULL && (request->call->command->flags & DISQ_READS);
}

/* Returns the request's destination node, or NULL if a home node must be discovered first. */
static struct disq_node *get_destination(const struct disq_request *request)
{
    const struct disq *client = request->call->client;

    if (can_read_from_any_node(request))
        return disq_get_read_node(client);
    return request->node != NULL ? request->node : client->home;
}

/* Runs discovery for a request. A discovery failure applies to every call that was pending at the time. */
static void discover_home_node(struct disq_request *request)
{
    struct disq *client = request->call->client;
    bool has_failed = request->call->serial <= client->discovery.failed_serial;
    int rc = has_failed ? client->discovery.failure : disq_discovery_step(client);

    if (rc == DISQ_CANNOT_CONNECT && request->rejection != 0)
        rc = request->rejection;
    if (rc != 0 && rc != DISQ_AGAIN)
        disq_request_complete(request, disq_request_get_abort_error(request, rc));
}

/* Advances an unsent request by one step. Returns false if the request is blocked. */
static bool advance_request(struct disq_request *request)
{
    struct disq *client = request->call->client;
    struct disq_node *node = get_destination(request);

    assert(request->state == DISQ_REQUEST_WAITING && !request->call->is_done);
    if (node == NULL) {
        discover_home_node(request);
        return client->home != NULL && request->state == DISQ_REQUEST_WAITING;
    }
    if (request->is_unrouted) {
        disq_routes_resolve(request);
        return true;
    }
    if (node == client->suspicion.node && request->node == NULL && disq_isolation_probe(client))
        return false;
    if (disq_conns_check_ready(client, node)) {
        if (node == client->origins.target && can_read_from_any_node(request))
            disq_switch_read_node(client);
        send_request(request, node->conn);
        return true;
    }
    if (node->conn != NULL)
        return false;
    if (get_destination(request) != node) /* the connection was dead, so the destination has changed */
        return true;
    if (node->retry_at_us <= client->now_us && /* skip a node that is still in backoff */
        disq_conns_connect(client, node, disq_get_grace_deadline(client)) == 0)
        return true;
    if (can_read_from_any_node(request))
        client->origins.target = NULL;
    else
        use_fallback_node(request);
    return true;
}

static struct disq_heap **get_blocked_request_heap(const struct disq_request *request)
{
    struct disq *client = request->call->client;

    if (request->node != NULL)
        return &request->node->blocked;
    return can_read_from_any_node(request) ? &client->blocked_on_reading_node : &client->blocked_on_home;
}

static void unblock_oldest_request(struct disq *client, struct disq_heap *blocked)
{
    if (blocked != NULL)
        disq_heap_move(&client->runnable, blocked, blocked->key);
}

void disq_send_requests(struct disq *client)
{
    if (client->has_blocked) {
        client->has_blocked = false;
        unblock_oldest_request(client, client->blocked_on_home);
        unblock_oldest_request(client, client->blocked_on_reading_node);
        for (const struct disq_node *node = client->nodes; node != NULL; node = node->next)
            unblock_oldest_request(client, node->blocked);
    }
    while (client->runnable != NULL) {
        struct disq_request *request = DISQ_HEAP_ENTRY(client->runnable, struct disq_request, unsent);
        struct disq_heap **blocked = get_blocked_request_heap(request);

        disq_heap_remove(&request->unsent);
        while (advance_request(request) && request->state == DISQ_REQUEST_WAITING)
            continue;
        if (request->state != DISQ_REQUEST_WAITING || get_blocked_request_heap(request) != blocked)
            unblock_oldest_request(client, *blocked);
        if (request->state == DISQ_REQUEST_WAITING) {
            disq_heap_insert(get_blocked_request_heap(request), &request->unsent, request->unsent.key);
            client->has_blocked = true;
        }
    }
}
