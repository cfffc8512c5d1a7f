/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_NODE_NODE_INVARIANTS_H
#define MOCKD_MODEL_NODE_NODE_INVARIANTS_H

struct node;

/* Asserts the invariants of a quiescent node's jobs, queues, peers and counters. This function is not
 * compiled if NDEBUG is defined. Debug builds call it before virtual time advances, though less often for
 * nodes with many jobs; see check_all_node_invariants in cluster.c. */
void node_check_invariants(const struct node *node);

#endif
