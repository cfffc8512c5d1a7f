/* SPDX-License-Identifier: MIT */
#include "client/dispatch/routes.h"
#include "client/dispatch/request.h"
#include "client/state/job.h"
#include "client/state/pool.h"

#include <assert.h>

/* Sizes for a job ID encoded as a RESP bulk string: "$40\r\n", the ID, and "\r\n". */
enum { ID_ARG_OFFSET = 5, ID_ARG_SIZE = ID_ARG_OFFSET + DISQ_ID_LEN + 2 };

/* Prevents the pool from freeing `node` until the call is finished. Does nothing if `node` is NULL. */
static void retain_node(struct disq_node *node, const struct disq_call *call)
{
    if (node != NULL && node->last_call < call->serial)
        node->last_call = call->serial;
}

/* Finds or creates the call's request for `node` and `other`. Returns NULL if out of memory. For an
 * acknowledgment, `other` receives a duplicate. For any other command, `other` is the fallback node. */
static struct disq_request *get_request(struct disq_call *call, struct disq_node *node,
                                        struct disq_node *other)
{
    struct disq_request *request;

    for (request = call->requests; request != NULL; request = request->next) {
        if (!request->is_secondary && request->node == node && request->fallback == other)
            return request;
    }

    request = disq_call_add_request(call, node);
    if (request == NULL)
        return NULL;
    request->fallback = other;
    retain_node(node, call);
    retain_node(other, call);

    if (other != NULL && (call->command->flags & DISQ_ACKS)) {
        struct disq_request *twin = disq_call_add_request(call, other);

        if (twin == NULL)
            return NULL;
        twin->is_secondary = true;
        twin->twin = request;
        request->twin = twin;
    }
    return request;
}

/* Returns `node` if it can take an acknowledgment, or else NULL. */
static struct disq_node *filter_writable_node(struct disq_node *node)
{
    return node != NULL && node->cannot_write ? NULL : node;
}

/* Returns the request that should carry this job ID, or NULL if out of memory. */
static struct disq_request *route_job_id(struct disq_call *call, const char *id)
{
    const struct disq *client = call->client;
    bool is_ack = (call->command->flags & DISQ_ACKS) != 0;
    struct disq_node *node = disq_deliveries_find(&client->deliveries, disq_job_id_hash(id)).node;
    struct disq_node *creator = disq_pool_find(client, id + DISQ_ID_PREFIX_AT, DISQ_PREFIX_LEN);

    if (creator != NULL && !creator->is_listed)
        creator = NULL;

    /* Any node can pass an acknowledgment on to one that would reject it from a client. */
    if (is_ack) {
        node = filter_writable_node(node);
        creator = filter_writable_node(creator);
    }

    /* If the delivering node is unknown, acknowledgments go to the reading node, since the creator gets a
     * copy anyway. Other commands go to the creator. */
    if (node == NULL && !is_ack)
        node = creator;
    if (node == NULL)
        node = client->reading_node != NULL ? client->reading_node : client->home;

    /* The creator serves as the second node, which must differ from the first. */
    if (creator == node)
        creator = NULL;

    if (is_ack && client->settings.options.no_ack_origin)
        creator = NULL;
    return get_request(call, node, creator);
}

int disq_routes_add(struct disq_call *call, const char *id)
{
    bool can_route = call->client->has_node_list;
    struct disq_request *request = call->requests;

    assert(disq_is_job_id(id, DISQ_ID_LEN));

    /* Until the nodes are known, a single placeholder request collects all of the call's IDs. */
    if (can_route)
        request = route_job_id(call, id);
    else if (request == NULL)
        request = disq_call_add_request(call, NULL);
    if (request == NULL)
        return DISQ_NO_MEMORY;
    request->is_unrouted = !can_route;

    disq_writer_add(&request->writer, id, DISQ_ID_LEN);
    if (request->twin != NULL)
        disq_writer_add(&request->twin->writer, id, DISQ_ID_LEN);
    return 0;
}

const char *disq_routes_get_id(const struct disq_request *request, size_t index)
{
    const struct disq_writer *writer = &request->writer;
    size_t id_count = writer->arg_count - 1; /* exclude the command name */

    assert(index < id_count);
    return writer->buffer + writer->end - (id_count - index) * ID_ARG_SIZE + ID_ARG_OFFSET;
}

void disq_routes_add_cleanup(struct disq_call *call, struct disq_node *node, const char *name, const char *id)
{
    struct disq_request *request = disq_call_add_follow_up(call, node);

    if (request == NULL)
        return;
    request->is_cleanup = true;
    request->is_secondary = true;
    retain_node(node, call);

    disq_writer_add_word(&request->writer, name);
    disq_writer_add(&request->writer, id, DISQ_ID_LEN);
    if (disq_writer_end(&request->writer) == 0)
        disq_request_schedule(request);
    else
        request->state = DISQ_REQUEST_DONE;
}

void disq_routes_speculate(struct disq_call *call, struct disq_node *node)
{
    struct disq_request *request = call->requests;

    assert(request->next == NULL && request->state == DISQ_REQUEST_WAITING && !request->is_unrouted);

    request->node = node;
    request->fallback = NULL;
    request->is_speculative = true;
    retain_node(node, call);
}

void disq_routes_resolve(struct disq_request *undecided)
{
    size_t id_count = undecided->writer.arg_count - 1; /* exclude the command name */
    struct disq_request *request;
    int rc = 0;

    assert(undecided->is_unrouted && undecided->call->client->has_node_list);

    /* Routing the IDs appends requests to the call. */
    for (size_t i = 0; i < id_count && rc == 0; i++)
        rc = disq_routes_add(undecided->call, disq_routes_get_id(undecided, i));
    for (request = undecided->next; request != NULL && rc == 0; request = request->next)
        rc = disq_writer_end(&request->writer);

    /* Send either all of the new requests or none. */
    for (request = undecided->next; request != NULL; request = request->next) {
        if (rc == 0)
            disq_request_schedule(request);
        else
            request->state = DISQ_REQUEST_DONE;
    }
    disq_request_complete(undecided, rc);
}
