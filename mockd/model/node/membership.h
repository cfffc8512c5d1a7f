/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_NODE_MEMBERSHIP_H
#define MOCKD_MODEL_NODE_MEMBERSHIP_H

#include "mockd/model/node/node.h"

/* Cluster membership: the known nodes and the reachable subset used for replication (§7.3, §7.4, §7.7). */

/* Adds `other` as an established, healthy peer of `node`, bypassing the handshake. */
void membership_join(struct node *node, const struct node *other);

/* Implements CLUSTER FORGET: removes the peer and ignores gossip about it for one minute (§7.7). */
void membership_forget_peer(struct node *node, struct peer *peer);

/* Returns true if the node ID is temporarily banned from gossip because of a recent CLUSTER FORGET. */
bool membership_is_banned(const struct node *node, const struct node_id *id);

/* Implements CLUSTER RESET: forgets all peers. A hard reset also assigns the node a new ID. */
void membership_reset(struct node *node, bool is_hard);

/* Returns the number of known nodes, including this node but excluding pending handshakes (§7.3). */
size_t membership_size(const struct node *node);

/* Marks the list of reachable nodes as stale, so that the next tick rebuilds it. */
void membership_invalidate(struct node *node);

/* Rebuilds the list of reachable nodes and saves nodes.conf. Does nothing unless the list is stale. */
void membership_refresh(struct node *node);

/* Returns true if the peer is eligible to receive replicas (§7.4). */
bool membership_is_reachable(const struct peer *peer);

/* Returns the reachable peers in random order (§7.4) and sets *count. The caller must free the array. */
struct peer **membership_get_shuffled_peers(struct node *node, size_t *count);

/* Returns the peer's priority as reported by HELLO. Lower values are better. */
int membership_peer_priority(const struct peer *peer);

#endif
