/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_NODE_NODES_CONF_H
#define MOCKD_MODEL_NODE_NODES_CONF_H

#include "mockd/model/node/node.h"

/* Reads and writes nodes.conf, which lists a node's known peers in the CLUSTER NODES format (§7.2). */

/* Appends the CLUSTER NODES line for `peer` to `text`, using `address` as the peer's address. */
void nodes_conf_write(struct buffer *text, const struct peer *peer, const struct address *address);

/* Writes nodes.conf, omitting peers that are still in a handshake. If the node has been restarted, the last
 * line records the run number. Returns 0 or an errno value. */
int nodes_conf_save(struct node *node);

struct nodes_conf_error {
    const char *message; /* the correction, or NULL if the file is valid */
    int line;
};

/* Checks a file by the rules of Disque's parser. */
struct nodes_conf_error nodes_conf_check(struct bytes text);

/* Loads nodes.conf into a node that has no peers yet. Returns false, changing nothing, if it is invalid. */
bool nodes_conf_load(struct node *node, struct bytes text);

/* Returns the zero-based run number recorded in a nodes.conf file. `text` must be NUL-terminated. */
uint64_t nodes_conf_get_run_number(struct bytes text);

#endif
