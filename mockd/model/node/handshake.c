/* SPDX-License-Identifier: MIT */
#include "mockd/model/node/handshake.h"

#include "mockd/model/node/heartbeat.h"
#include "mockd/model/node/membership.h"

#include <assert.h>

enum { HANDSHAKE_MIN_MS = 1000 };

bool handshake_start_with_ip(struct node *node, struct bytes host, int64_t port)
{
    struct address address;

    if (!address_parse(&address, host, port))
        return false;
    handshake_start(node, address);
    return true;
}

void handshake_start(struct node *node, struct address address)
{
    struct peer *peer;

    for (size_t i = 0; i < node->known_count; i++) {
        if (node->known[i]->is_in_handshake && address_equal(&node->known[i]->address, &address))
            return;
    }

    /* The next tick connects to the peer and sends the MEET. */
    address.bus_index = bus_find_or_add_node(node->bus, address.host, address.port);
    peer = peer_add(node, NULL, &address);
    peer->needs_meet = true;
    heartbeat_wake(node);
}

bool handshake_can_start(const struct node *node)
{
    return node->known_count - membership_size(node) < HANDSHAKES_MAX;
}

void handshake_accept(struct node *node, int bus_index)
{
    struct address address = address_from_bus_index(node->bus, bus_index);

    if (!handshake_can_start(node))
        return;
    peer_add(node, NULL, &address);
    heartbeat_wake(node);
}

/* Returns true if the ID is safe to store in nodes.conf. A remote node can send arbitrary bytes. */
static bool is_printable_id(const struct node_id *id)
{
    for (size_t i = 0; i < NODE_ID_SIZE; i++) {
        if (id->text[i] <= ' ' || id->text[i] > '~')
            return false;
    }
    return true;
}

bool handshake_complete(struct peer *peer, struct peer *sender, const struct node_id *id)
{
    struct node *node = peer->node;

    assert(peer->is_in_handshake);
    if (sender == NULL && is_printable_id(id)) {
        peer_complete_handshake(peer, id);
        peer_log(peer, "known");
        node->membership_changed_at_us = clock_now_us(node->clock);
        membership_invalidate(node);
        return true;
    }

    /* A known node that replies at a different address has moved (§7.5). */
    if (sender != NULL && sender->address.bus_index != peer->address.bus_index)
        peer_set_address(sender, peer->address);
    peer_remove(peer);
    return false;
}

int64_t handshake_deadline_ms(const struct peer *peer)
{
    int64_t timeout_ms = node_timeout_ms(peer->node);

    assert(peer->is_in_handshake);
    return peer->created_at_ms + (timeout_ms > HANDSHAKE_MIN_MS ? timeout_ms : HANDSHAKE_MIN_MS) + 1;
}

void handshake_expire(struct node *node)
{
    /* Iterate backward, because peer_remove shifts the later entries. */
    for (size_t i = node->known_count; i > 0; i--) {
        struct peer *peer = node->known[i - 1];

        if (peer->is_in_handshake && handshake_deadline_ms(peer) <= node_now_ms(node))
            peer_remove(peer);
    }
}
