/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_NODE_HANDSHAKE_H
#define MOCKD_NODE_HANDSHAKE_H

#include "mockd/node/peer.h"

/* How two nodes come to know each other (§7.5).
 *
 * A node connects to an address and sends MEET. The PONG contains the ID of the node there, which was known
 * by a random ID until then. The other node connects likewise when it receives the MEET. */

enum { HANDSHAKES_MAX = 500 };

/* Begins a handshake with the node at this address, unless one is under way. Returns false if the host is not
 * an IP address, or the port is invalid. */
bool handshake_with(struct node *node, struct bytes host, int64_t port);

/* Likewise, for an address that a node of this process has: its host can be a name. */
void handshake_start(struct node *node, struct address address);

/* True if other nodes can make this one begin another handshake. */
bool handshake_has_room(const struct node *node);

/* A MEET came from the node with this index on the bus: begins a handshake with it, if there is room. */
void handshake_accept(struct node *node, int bus_index);

/* The first PONG came, with the ID of the node. Returns false and frees `peer` if the ID is not a word, or if
 * the node was known already: `sender` is then what is known about it, else NULL. */
bool handshake_complete(struct peer *peer, struct peer *sender, const struct node_id *id);

/* When the handshake times out. */
int64_t handshake_ends_ms(const struct peer *peer);

/* Ends the handshakes that have timed out. */
void handshake_expire(struct node *node);

#endif
