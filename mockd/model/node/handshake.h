/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_NODE_HANDSHAKE_H
#define MOCKD_MODEL_NODE_HANDSHAKE_H

#include "mockd/model/node/peer.h"

/* Cluster handshake, by which two nodes discover each other (§7.5).
 *
 * The initiator connects to an address and sends MEET. It tracks the peer under a random ID until the PONG
 * reveals the real one. On receiving the MEET, the peer starts its own handshake in the other direction. */

enum { HANDSHAKES_MAX = 500 };

/* Starts a handshake with the node at host:port, unless one is already in progress. Returns false if `host`
 * is not an IP address or `port` is invalid. */
bool handshake_start_with_ip(struct node *node, struct bytes host, int64_t port);

/* Like handshake_start_with_ip, but skips address validation, so the host may also be a name. */
void handshake_start(struct node *node, struct address address);

bool handshake_can_start(const struct node *node);

/* Starts a handshake in response to a MEET from `bus_index`, unless the handshake limit is reached. */
void handshake_accept(struct node *node, int bus_index);

/* Completes a handshake using the node ID from the first PONG. `sender` is the existing peer with that ID, or
 * NULL. If the node is already known or the ID is invalid, frees `peer` and returns false. */
bool handshake_complete(struct peer *peer, struct peer *sender, const struct node_id *id);

int64_t handshake_deadline_ms(const struct peer *peer);

void handshake_expire(struct node *node);

#endif
