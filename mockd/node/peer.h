/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_NODE_PEER_H
#define MOCKD_NODE_PEER_H

#include "mockd/node/event.h"
#include "mockd/node/job_id.h"
#include "mockd/sim/bus.h"

struct node;

enum { HOST_SIZE = 46 }; /* the longest IP address as text, and a NUL */

enum { CLUSTER_PORT_MAX = 55535 }; /* the bus uses a node's port + 10000 (§7.1) */

/* Where a node listens. */
struct address {
    int bus_index; /* the index of the node on the bus; -1: not looked up, or no node can be reached there */
    int port;
    char host[HOST_SIZE];
};

/* Another node has reported that a node is failing. */
struct report {
    const struct peer *by;
    int64_t at_ms;
};

/* What a node knows about a node, including itself. Node sets refer to peers by index, so a peer with an
 * index is freed only with its node, even if it was forgotten. */
struct peer {
    struct node *node; /* the node that knows it */
    struct node_id id; /* the node's ID; random during a handshake */
    bool is_leaving;
    bool is_suspected;           /* flag "fail?" */
    bool is_failed;              /* flag "fail": most nodes have suspected it */
    bool is_in_handshake;        /* its ID is not known yet */
    bool needs_meet;             /* the next message to it is a MEET */
    bool has_no_address;         /* a node with another ID answered there */
    size_t index;                /* in node->peers and in node sets; PEER_NO_INDEX during a handshake */
    struct address address;      /* the node's own has no host until another node has connected (§5.10) */
    int64_t made_at_ms;          /* when the handshake began */
    int64_t connected_at_ms;     /* when the channel was opened */
    int64_t ping_sent_at_ms;     /* when the PING was sent that has no PONG yet; 0: there is none */
    int64_t pong_received_at_ms; /* when its last PONG came; 0: never */
    int64_t barred_until_ms;     /* it was forgotten: until then gossip about it is ignored */
    uint64_t gossip_number;      /* node->gossip_number of the last heartbeat that spoke of it */
    /* The channel to the node, which sends only PONGs back on it. For all else it opens its own. */
    struct channel channel;
    struct report *reports;
    size_t report_count;
};

#define PEER_NO_INDEX SIZE_MAX

static inline bool peer_is_failing(const struct peer *peer)
{
    return peer->is_suspected || peer->is_failed;
}

/* Adds a node. The channel is not opened. If `id` is NULL, a handshake begins: the node gets a random ID and
 * no index. */
struct peer *peer_add(struct node *node, const struct node_id *id, const struct address *address);

/* Ends the handshake: sets the ID and the index. */
void peer_end_handshake(struct peer *peer, const struct node_id *id);

void peer_set_id(struct peer *peer, const struct node_id *id);

/* Closes the channel and removes the peer from node->known. Frees it if it has no index. */
void peer_remove(struct peer *peer);

/* Disconnects a node from the bus. */
void peers_disconnect(struct node *node);

/* Likewise, and frees all its peers. */
void peers_free(struct node *node);

/* The known node with this ID, or NULL. `id` points to NODE_ID_SIZE characters. */
struct peer *peer_find(const struct node *node, const char *id);

/* Likewise for an ID in a message: does not find nodes that are still in a handshake, whose ID is random. */
struct peer *peer_find_met(const struct node *node, const char *id);

/* Opens the channel, which must be closed. */
void peer_connect(struct peer *peer);

/* Changes the address and closes the channel. The next tick opens it again. Does nothing for the node itself,
 * which can hear its own messages through a relay. */
void peer_move(struct peer *peer, struct address address);

/* The address of a node on the bus. */
struct address address_on_bus(const struct bus *bus, int bus_index);

/* Reads an IP address and a port. Returns false if they are invalid. Does not look the node up on the bus. */
bool address_parse(struct address *address, struct bytes host, int64_t port);

bool address_equal(const struct address *a, const struct address *b);

/* True if clients can be told this host: a name or an IP address, without a port. */
bool address_is_host(struct bytes text);

/* Where clients are told to reach the node: at its address, or where the step `announce` says. */
const struct address *peer_announced(const struct peer *peer);

/* Writes "NODE node PEER WHAT" to the event log. */
void peer_log(const struct peer *peer, const char *what);

#endif
