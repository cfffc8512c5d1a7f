/* SPDX-License-Identifier: MIT */
#include "mockd/model/node/membership.h"

#include "mockd/model/node/heartbeat.h"
#include "mockd/model/node/nodes_conf.h"

#include <assert.h>

enum { BAN_DURATION_MS = 60000, PINGS_PER_TICK = 16 };

/* Messages exchanged in a handshake. membership_join skips the handshake but still counts them. */
enum { MESSAGES_TO_JOIN = 2 };

enum { PRIORITY_GOOD = 1, PRIORITY_DISCONNECTED = 5, PRIORITY_SUSPECTED = 10, PRIORITY_BAD = 100 };

void membership_join(struct node *node, const struct node *other)
{
    struct address address = address_from_bus_index(node->bus, other->self->address.bus_index);
    struct peer *peer = peer_find(node, other->self->id.text);
    int64_t period_ms = node_timeout_ms(node) / 2;

    assert(node != other);
    if (peer != NULL)
        peer_set_address(peer, address);
    else
        peer = peer_add(node, &other->self->id, &address);
    node->self->address = address_from_bus_index(node->bus, node->self->address.bus_index);

    /* A peer loaded from nodes.conf may be marked as failing or have an unanswered PING. The PONG on a new
     * connection would clear both, but joining skips that exchange. */
    peer->is_suspected = false;
    peer->is_failed = false;
    peer->ping_sent_at_ms = 0;

    /* Stagger the last-PONG times across half a node timeout. Otherwise all nodes would ping each other on
     * the same tick, which means a million PINGs in a 1,000-node cluster. */
    peer->pong_received_at_ms = node_now_ms(node);
    if (period_ms > 0) {
        int64_t ticks = (int64_t)(peer->index / PINGS_PER_TICK);
        int64_t age_ms = ticks * TICK_US / 1000;

        peer->pong_received_at_ms -= age_ms % period_ms;
    }

    node->messages_sent += MESSAGES_TO_JOIN;
    node->messages_received += MESSAGES_TO_JOIN;
    peer_connect(peer);
    membership_invalidate(node);
}

bool membership_is_banned(const struct node *node, const struct node_id *id)
{
    for (size_t i = 0; i < node->peer_count; i++) {
        const struct peer *peer = node->peers[i];

        if (node_now_ms(node) < peer->banned_until_ms && memcmp(peer->id.text, id->text, NODE_ID_SIZE) == 0)
            return true;
    }
    return false;
}

static void remove_peer(struct peer *peer)
{
    struct node *node = peer->node;

    if (!peer->is_in_handshake)
        peer_log(peer, "forgotten");
    peer_remove(peer);
    node->membership_changed_at_us = clock_now_us(node->clock);
    node->is_reachable_stale = true;
    membership_refresh(node);
}

void membership_forget_peer(struct node *node, struct peer *peer)
{
    peer->banned_until_ms = node_now_ms(node) + BAN_DURATION_MS;
    remove_peer(peer);
}

void membership_reset(struct node *node, bool is_hard)
{
    /* Iterate backward, because remove_peer shifts the later entries. */
    for (size_t i = node->known_count; i > 0; i--) {
        if (node->known[i - 1] != node->self)
            remove_peer(node->known[i - 1]);
    }

    if (is_hard) {
        struct node_id id = node_id_new_salted(&node->node_id_rng, node->salt);

        peer_set_id(node->self, &id);
    }
}

size_t membership_size(const struct node *node)
{
    size_t size = 0;

    for (size_t i = 0; i < node->known_count; i++) {
        if (!node->known[i]->is_in_handshake)
            size++;
    }
    return size;
}

void membership_invalidate(struct node *node)
{
    node->is_reachable_stale = true;
    heartbeat_wake(node);
}

bool membership_is_reachable(const struct peer *peer)
{
    if (peer == peer->node->self || peer->is_in_handshake)
        return false;
    return !peer->is_leaving && !peer_is_failing(peer);
}

void membership_refresh(struct node *node)
{
    if (!node->is_reachable_stale)
        return;
    node->is_reachable_stale = false;

    node->reachable = xrealloc(node->reachable, node->known_count * sizeof(*node->reachable));
    node->reachable_count = 0;
    for (size_t i = 0; i < node->known_count; i++) {
        if (membership_is_reachable(node->known[i]))
            node->reachable[node->reachable_count++] = node->known[i];
    }

    /* If saving nodes.conf fails, retry on the next tick. */
    if (disk_path(node->disk, DISK_NODES_CONF) != NULL && nodes_conf_save(node) != 0)
        membership_invalidate(node);
}

struct peer **membership_get_shuffled_peers(struct node *node, size_t *count)
{
    struct peer **peers = xmemdup(node->reachable, node->reachable_count * sizeof(*peers));

    *count = node->reachable_count;

    /* Fisher-Yates shuffle. */
    for (size_t i = *count; i > 1; i--) {
        size_t other = (size_t)rng_next_below(&node->peer_rng, i);
        struct peer *swap = peers[other];

        peers[other] = peers[i - 1];
        peers[i - 1] = swap;
    }
    return peers;
}

int membership_peer_priority(const struct peer *peer)
{
    if (peer->is_failed || peer->is_leaving)
        return PRIORITY_BAD;
    if (peer->is_suspected)
        return PRIORITY_SUSPECTED;
    if (peer == peer->node->self || bus_is_open(&peer->channel))
        return PRIORITY_GOOD;
    return PRIORITY_DISCONNECTED;
}
