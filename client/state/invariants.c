/* SPDX-License-Identifier: MIT */
#include "client/state/invariants.h"
#include "client/state/call.h"
#include "client/state/pool.h"

#include <assert.h>

#ifndef NDEBUG

/* Returns true if `node` is NULL or is still in the client's node pool. */
static bool is_node_in_pool(const struct disq *client, const struct disq_node *node)
{
    const struct disq_node *known = client->nodes;

    while (known != NULL && known != node)
        known = known->next;
    return known == node;
}

static void check_nodes(const struct disq *client)
{
    const struct disq_origins *origins = &client->origins;
    const struct disq_recent_delivery *recent = client->deliveries.recent;

    assert(client->home == NULL || (client->home->conn != NULL && client->home->conn->is_ready));
    assert(client->reading_node == NULL ||
           (client->reading_node->conn != NULL && client->reading_node->conn->is_ready));
    for (const struct disq_node *node = client->nodes; node != NULL; node = node->next) {
        assert(node->conn == NULL || node->conn->node == node);
        assert(node->host_count == 0 || node->hosts_tried <= node->host_count);
        assert(node->id[0] == '\0' || disq_pool_find(client, node->id, DISQ_ID_LEN) == node);
    }
    assert(is_node_in_pool(client, client->home) && is_node_in_pool(client, client->reading_node));
    assert(is_node_in_pool(client, client->discovery.node) &&
           is_node_in_pool(client, client->discovery.from));
    assert(is_node_in_pool(client, client->suspicion.node) && is_node_in_pool(client, origins->target));
    for (size_t i = 0; i < DISQ_RECENT_DELIVERIES; i++)
        assert(recent[i].node == NULL || is_node_in_pool(client, recent[i].node));
}

/* Checks every connection and returns the total number of requests that are awaiting a reply. */
static size_t check_conns(const struct disq *client)
{
    size_t conns = 0, requests = 0;

    for (const struct disq_conn *conn = client->conns; conn != NULL; conn = conn->next, conns++) {
        assert(is_node_in_pool(client, conn->node) && conn->node->conn == conn);
        assert(conn->is_ready || conn->expected != NULL);
        assert(conn->expected == NULL || conn->expected_last->next == NULL);
        for (const struct disq_expected *expected = conn->expected; expected != NULL;
             expected = expected->next) {
            const struct disq_request *request = expected->request;

            assert(expected->next == NULL || expected->stream_offset < expected->next->stream_offset);
            if (request == NULL)
                continue;
            assert(conn->is_ready && request->state == DISQ_REQUEST_SENT && !request->call->is_done);
            requests++;
        }
    }
    assert(conns == client->conn_count && conns * sizeof(*client->ready) <= client->ready_size);
    return requests;
}

/* Checks every pending call and returns the total number of requests in flight. */
static size_t check_calls(const struct disq *client)
{
    uint64_t serial = 0;
    size_t sent = 0, count = 0;

    for (const struct disq_call *call = client->calls; call != NULL;
         serial = call->serial, call = call->next) {
        assert(call->client == client && call->serial > serial && call->serial <= client->call_serial);
        assert((call->next != NULL ? call->next->previous : client->calls_last) == call);
        assert(call->is_done ? call != client->oldest_active
                             : call->serial >= disq_calls_get_oldest_serial(client));
        count++;
        for (const struct disq_request *request = call->requests; request != NULL; request = request->next) {
            assert(request->call == call && (request->twin == NULL || request->twin->twin == request));
            assert(is_node_in_pool(client, request->node) && is_node_in_pool(client, request->fallback));
            assert(!request->is_secondary || request->twin != NULL);
            assert((request->unsent.link != NULL) ==
                   (!call->is_done && request->state == DISQ_REQUEST_WAITING));
            sent += !call->is_done && request->state == DISQ_REQUEST_SENT;
        }
    }
    assert(count == client->call_count && client->runnable == NULL);
    return sent;
}

void disq_check_invariants(const struct disq *client)
{
    check_nodes(client);
    assert(client->call_count > DISQ_CHECKED_MAX || check_calls(client) == check_conns(client));
    assert(client->finished == NULL || client->finished->is_done);
}

#endif
