/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_NODE_NODE_INVARIANTS_H
#define MOCKD_NODE_NODE_INVARIANTS_H

struct node;

/* What must hold in a node whenever nothing is left to do at an instant: about each job, queue and peer, and
 * about the sums that the node keeps. All of it are assertions, so node_check_invariants exists only if
 * NDEBUG is not defined. Debug builds call it after every instant, or less often if there are many jobs: see
 * check_nodes in cluster.c. */
void node_check_invariants(const struct node *node);

#endif
