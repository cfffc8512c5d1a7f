/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_REAL_ENGINE_PEERS_H
#define MOCKD_REAL_ENGINE_PEERS_H

/* Mirrors Disque's view of the cluster, and gives clients the addresses at which they reach the nodes. */

#include "mockd/real/engine/real_node.h"

/* Updates the node's peers from the text of CLUSTER NODES, and logs the changes. */
void peers_update(struct real_node *real, struct bytes text);

/* These functions append a successful reply to HELLO or CLUSTER NODES, with each node's address replaced by
 * the one that the cluster advertises. Disque has no sockets, so it cannot know them. */
void peers_translate_hello(const struct node *node, struct bytes reply, struct buffer *out);
void peers_translate_cluster_nodes(const struct node *node, struct bytes reply, struct buffer *out);

#endif
