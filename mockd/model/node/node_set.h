/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_NODE_NODE_SET_H
#define MOCKD_MODEL_NODE_NODE_SET_H

#include <stddef.h>
#include <stdint.h>

/* A bitset of nodes, indexed by peer->index. The first word is stored inline, so small clusters need no
 * allocation. A zero-initialized set is empty. */
struct node_set {
    uint64_t first; /* bits for indexes 0 to 63 */
    /* Heap storage for indexes 64 and up, or NULL. overflow[0] holds the set's total number of words. */
    uint64_t *overflow;
};

void node_set_clear(struct node_set *set);

void node_set_add(struct node_set *set, size_t index);
bool node_set_has(const struct node_set *set, size_t index);
bool node_set_is_empty(const struct node_set *set);
size_t node_set_size(const struct node_set *set);

/* Returns the lowest index in the set that is at least `from`, or SIZE_MAX if there is none. */
size_t node_set_next(const struct node_set *set, size_t from);

#define NODE_SET_FOR_EACH(index, set)                                                                        \
    for (size_t index = node_set_next(set, 0); index != SIZE_MAX; index = node_set_next(set, index + 1))

#endif
