/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_NODE_PEER_H
#define MOCKD_MODEL_NODE_PEER_H

#include "mockd/model/node/job_id.h"
#include "mockd/model/sim/bus.h"

struct node;

enum { HOST_SIZE = 46 }; /* maximum length of an IP address string, including the NUL */

enum { CLUSTER_PORT_MAX = 55535 }; /* the cluster bus uses the client port + 10000 (§7.1) */

struct address {
    int bus_index; /* the node's index on the bus, or -1 if unresolved or unreachable */
    int port;
    char host[HOST_SIZE];
};

struct fail_report {
    const struct peer *reporter;
    int64_t at_ms;
};

/* A node's view of one cluster member, which may be the node itself. Node sets refer to peers by index, so an
 * indexed peer stays allocated until its owner is freed, even after CLUSTER FORGET. */
struct peer {
    struct node *node; /* the node that owns this entry */
    struct node_id id; /* node ID; a random placeholder during the handshake */
    bool is_leaving;
    bool is_suspected;           /* the "fail?" flag: the peer did not reply in time */
    bool is_failed;              /* the "fail" flag: a majority of nodes suspected the peer */
    bool is_in_handshake;        /* true until the peer's real ID is known */
    bool needs_meet;             /* true if the next message to the peer must be a MEET */
    bool has_no_address;         /* true if a node with a different ID replied at this address */
    size_t index;                /* index in node->peers and node sets; PEER_NO_INDEX during the handshake */
    struct address address;      /* for node->self, the host is empty until a peer connects (§5.10) */
    int64_t created_at_ms;       /* time when the handshake started */
    int64_t connected_at_ms;     /* time when the channel was opened */
    int64_t abandoned_at_ms;     /* time when the channel was last closed for lack of a PONG */
    int64_t ping_sent_at_ms;     /* send time of the outstanding PING, or 0 if there is none */
    int64_t pong_received_at_ms; /* arrival time of the last PONG, or 0 if none has arrived */
    int64_t banned_until_ms;     /* gossip about a forgotten peer is ignored until this time */
    uint64_t gossip_number;      /* number of the last heartbeat that gossiped about this peer */
    uint64_t listed_in;          /* real engine: number of the last list of peers that included this one */
    uint64_t hash;               /* position in HELLO and CLUSTER NODES, which differs between nodes */
    /* Outgoing connection. The peer sends only PONGs on it and uses its own connection for the rest. */
    struct channel channel;
    struct fail_report *reports;
    size_t report_count;
};

#define PEER_NO_INDEX SIZE_MAX

static inline bool peer_is_failing(const struct peer *peer)
{
    return peer->is_suspected || peer->is_failed;
}

/* Adds a peer without connecting to it. If `id` is NULL, the peer starts in the handshake state, with a
 * random ID and no index. */
struct peer *peer_add(struct node *node, const struct node_id *id, const struct address *address);

void peer_complete_handshake(struct peer *peer, const struct node_id *id);

void peer_set_id(struct peer *peer, const struct node_id *id);

/* Closes the peer's channel and removes the peer from node->known. Frees the peer if it has no index. */
void peer_remove(struct peer *peer);

void peers_disconnect(struct node *node);

void peers_free(struct node *node);

struct peer *peer_find(const struct node *node, const char *id);

/* Like peer_find, but ignores peers that are still in a handshake, because their IDs are placeholders. */
struct peer *peer_find_established(const struct node *node, const char *id);

/* Like peer_find_established, but faster if the last message from `bus_index` had the same sender. */
struct peer *peer_find_sender(struct node *node, const char *id, int bus_index);

/* Opens the channel to the peer. The channel must not already be open. */
void peer_connect(struct peer *peer);

/* Changes the peer's address and closes its channel, so that the next tick reconnects. Does nothing for
 * node->self, because a node may receive its own messages through a relay. */
void peer_set_address(struct peer *peer, struct address address);

struct address address_from_bus_index(const struct bus *bus, int bus_index);

/* Parses an IP address and port, and sets bus_index to -1. Returns false if either value is invalid. */
bool address_parse(struct address *address, struct bytes host, int64_t port);

bool address_equal(const struct address *a, const struct address *b);

/* Returns true if `text` is a host name or IP address, without a port, that can be advertised to clients. */
bool address_is_valid_host(struct bytes text);

/* Returns the address advertised to clients: the one set by the `announce` step, or the real address. */
const struct address *peer_announced_address(const struct peer *peer);

/* Logs a change in the peer's state as "NODE node PEER KEYWORD". */
void peer_log(const struct peer *peer, const char *keyword);

#endif
