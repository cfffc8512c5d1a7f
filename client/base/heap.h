/* SPDX-License-Identifier: MIT */
#ifndef DISQ_BASE_HEAP_H
#define DISQ_BASE_HEAP_H

/* An intrusive priority queue (a skew heap). A heap is a pointer to its minimum node, or NULL if it is empty.
 * Nodes are ordered by key, then by address. Operations take amortized O(log n) time and never allocate. */

#include <stddef.h>
#include <stdint.h>

/* A zero-initialized node is not in any heap. */
struct disq_heap {
    struct disq_heap *left, *right;
    struct disq_heap **link; /* parent or root pointer that refers to this node, or NULL if not in a heap */
    int64_t key;
};

/* Merges two heaps and stores the result in *link. */
void disq_heap_merge(struct disq_heap **link, struct disq_heap *a, struct disq_heap *b);

/* Removes the node from its heap, if any. */
static inline void disq_heap_remove(struct disq_heap *node)
{
    if (node->link == NULL)
        return;
    if (node->left == NULL && node->right == NULL)
        *node->link = NULL;
    else
        disq_heap_merge(node->link, node->left, node->right);
    node->link = NULL;
}

/* Inserts a node that is not in any heap. */
static inline void disq_heap_insert(struct disq_heap **heap, struct disq_heap *node, int64_t key)
{
    *node = (struct disq_heap){.link = heap, .key = key};
    if (*heap == NULL)
        *heap = node;
    else
        disq_heap_merge(heap, *heap, node);
}

/* Inserts the node after removing it from its current heap, if any. */
static inline void disq_heap_move(struct disq_heap **heap, struct disq_heap *node, int64_t key)
{
    disq_heap_remove(node);
    disq_heap_insert(heap, node, key);
}

/* Returns a pointer to the `type` struct that embeds `node` as `field`, like container_of. */
#define DISQ_HEAP_ENTRY(node, type, field) ((type *)(void *)((char *)(node) - offsetof(type, field)))

#endif
