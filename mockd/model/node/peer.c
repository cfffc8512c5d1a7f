/* SPDX-License-Identifier: MIT */
#include "mockd/model/node/peer.h"

#include "mockd/model/node/heartbeat.h"

#include <arpa/inet.h>
#include <assert.h>
#include <stdlib.h>

/* Every message looks up its sender, and the first byte usually decides without a call to memcmp. */
static bool is_id_less(const char *id, const char *other)
{
    if (id[0] != other[0])
        return (unsigned char)id[0] < (unsigned char)other[0];
    return memcmp(id, other, NODE_ID_SIZE) < 0;
}

/* Returns the index of `id` in node->known, or its insertion point if the ID is not present. */
static size_t find_peer_index(const struct node *node, const char *id)
{
    size_t low = 0;
    size_t high = node->known_count;

    while (low < high) {
        size_t middle = (low + high) / 2;

        if (is_id_less(node->known[middle]->id.text, id))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void insert_known_peer(struct peer *peer)
{
    struct node *node = peer->node;
    size_t at = find_peer_index(node, peer->id.text);

    node->known = array_grow(node->known, node->known_count, sizeof(peer));
    memmove(node->known + at + 1, node->known + at, (node->known_count - at) * sizeof(peer));
    node->known[at] = peer;
    node->known_count++;
    memset(node->senders, 0, sizeof(node->senders));
}

static void remove_known_peer(const struct peer *peer)
{
    struct node *node = peer->node;
    size_t at = find_peer_index(node, peer->id.text);

    assert(at < node->known_count);
    while (node->known[at] != peer) /* nodes.conf may contain duplicate IDs */
        at++;
    node->known_count--;
    memset(node->senders, 0, sizeof(node->senders));
    memmove(node->known + at, node->known + at + 1, (node->known_count - at) * sizeof(peer));
}

/* Handles a lost connection to a peer. The loss is logged only if a PONG was received on the connection, so
 * that repeated attempts to reach a node that is down do not flood the log. */
static void on_channel_lost(struct channel *channel)
{
    struct peer *peer = container_of(channel, struct peer, channel);

    if (peer->pong_received_at_ms >= peer->connected_at_ms)
        log_event(peer->node->log, EVENT_LINK, .node = peer->node->name,
                  .from = bus_node_name(peer->node->bus, peer->address.bus_index), .word = "lost");
    heartbeat_wake(peer->node);
}

static void assign_peer_index(struct peer *peer)
{
    struct node *node = peer->node;

    assert(peer->index == PEER_NO_INDEX);
    node->peers = array_grow(node->peers, node->peer_count, sizeof(peer));
    peer->index = node->peer_count++;
    node->peers[peer->index] = peer;
}

struct peer *peer_add(struct node *node, const struct node_id *id, const struct address *address)
{
    struct peer *peer = xcalloc(1, sizeof(*peer));

    peer->node = node;
    peer->id = id != NULL ? *id : node_id_new(&node->handshake_rng);
    peer->is_in_handshake = id == NULL;
    peer->index = PEER_NO_INDEX;
    peer->address = *address;
    peer->created_at_ms = node_now_ms(node);
    peer->hash = rng_next(&node->hash_rng);
    peer->channel.on_lost = on_channel_lost;

    insert_known_peer(peer);
    if (id != NULL)
        assign_peer_index(peer);
    return peer;
}

void peer_set_id(struct peer *peer, const struct node_id *id)
{
    remove_known_peer(peer);
    peer->id = *id;
    insert_known_peer(peer);
}

void peer_complete_handshake(struct peer *peer, const struct node_id *id)
{
    assert(peer->is_in_handshake);
    peer_set_id(peer, id);
    peer->is_in_handshake = false;
    assign_peer_index(peer);
}

static void peer_free(struct peer *peer)
{
    free(peer->reports);
    free(peer);
}

void peer_remove(struct peer *peer)
{
    assert(peer != peer->node->self);
    remove_known_peer(peer);
    bus_close(&peer->channel);
    if (peer->index == PEER_NO_INDEX)
        peer_free(peer);
}

void peers_disconnect(struct node *node)
{
    for (size_t i = 0; i < node->known_count; i++)
        bus_close(&node->known[i]->channel);
    bus_detach(node->bus, node->self->address.bus_index);
}

void peers_free(struct node *node)
{
    peers_disconnect(node);
    for (size_t i = 0; i < node->known_count; i++) {
        if (node->known[i]->index == PEER_NO_INDEX)
            peer_free(node->known[i]);
    }
    for (size_t i = 0; i < node->peer_count; i++)
        peer_free(node->peers[i]);
    free(node->peers);
    free(node->known);
}

struct peer *peer_find(const struct node *node, const char *id)
{
    size_t at = find_peer_index(node, id);

    if (at == node->known_count || memcmp(node->known[at]->id.text, id, NODE_ID_SIZE) != 0)
        return NULL;
    return node->known[at];
}

struct peer *peer_find_established(const struct node *node, const char *id)
{
    struct peer *peer = peer_find(node, id);

    return peer != NULL && !peer->is_in_handshake ? peer : NULL;
}

struct peer *peer_find_sender(struct node *node, const char *id, int bus_index)
{
    struct peer **cached = &node->senders[(unsigned)bus_index % SENDER_CACHE_SIZE];

    if (*cached == NULL || memcmp((*cached)->id.text, id, NODE_ID_SIZE) != 0)
        *cached = peer_find_established(node, id);
    return *cached;
}

void peer_connect(struct peer *peer)
{
    struct node *node = peer->node;

    bus_open(node->bus, &peer->channel, node->self->address.bus_index, peer->address.bus_index);
    peer->connected_at_ms = node_now_ms(node);
}

struct address address_from_bus_index(const struct bus *bus, int bus_index)
{
    struct address address = {.bus_index = bus_index, .port = bus->nodes[bus_index].port};
    const char *host = bus->nodes[bus_index].host;

    assert(bus_index >= 0 && bus_index < bus->node_count + bus->remote_count);
    memcpy(address.host, host, strnlen(host, HOST_SIZE - 1));
    return address;
}

/* Normalizes the host with inet_ntop, because addresses are compared as strings. */
bool address_parse(struct address *address, struct bytes host, int64_t port)
{
    unsigned char binary[sizeof(struct in6_addr)];
    char text[HOST_SIZE] = "";
    int family;

    *address = (struct address){.bus_index = -1, .port = (int)port};
    if (port < 1 || port > CLUSTER_PORT_MAX || host.size >= HOST_SIZE)
        return false;

    memcpy(text, host.data, host.size);
    family = strchr(text, ':') != NULL ? AF_INET6 : AF_INET;
    if (inet_pton(family, text, binary) != 1)
        return false;
    return inet_ntop(family, binary, address->host, HOST_SIZE) != NULL;
}

bool address_equal(const struct address *a, const struct address *b)
{
    return a->port == b->port && strcmp(a->host, b->host) == 0;
}

/* Rejects whitespace, which would corrupt nodes.conf, and a single colon, which indicates HOST:PORT. */
bool address_is_valid_host(struct bytes text)
{
    size_t colon_count = 0;

    if (text.size == 0 || text.size >= HOST_SIZE)
        return false;

    for (size_t i = 0; i < text.size; i++) {
        if (strchr(" ,/[]\t\r\n", text.data[i]) != NULL) /* strchr also matches a NUL byte */
            return false;
        if (text.data[i] == ':')
            colon_count++;
    }
    return colon_count != 1;
}

const struct address *peer_announced_address(const struct peer *peer)
{
    int index = peer->address.bus_index;

    if (index < 0 || index >= peer->node->bus->node_count || peer->node->announced[index].port == 0)
        return &peer->address;
    return &peer->node->announced[index];
}

void peer_set_address(struct peer *peer, struct address address)
{
    if (peer == peer->node->self)
        return;
    peer->address = address;
    peer->has_no_address = false;
    bus_close(&peer->channel);
    heartbeat_wake(peer->node);
}

void peer_log(const struct peer *peer, const char *keyword)
{
    log_event(peer->node->log, EVENT_PEER, .node = peer->node->name,
              .from = bus_node_name(peer->node->bus, peer->address.bus_index), .word = keyword);
}
