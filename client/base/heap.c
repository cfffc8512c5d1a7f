/* SPDX-License-Identifier: MIT */
#include "client/base/heap.h"

#include <stdbool.h>

static bool precedes(const struct disq_heap *one, const struct disq_heap *other)
{
    return one->key != other->key ? one->key < other->key : (uintptr_t)one < (uintptr_t)other;
}

/* Merges the right spines, swapping the children of every node on the way to keep those spines short. */
void disq_heap_merge(struct disq_heap **link, struct disq_heap *one, struct disq_heap *other)
{
    while (one != NULL && other != NULL) {
        struct disq_heap *min = precedes(one, other) ? one : other;

        other = min == one ? other : one;
        one = min->right;
        min->right = min->left;
        if (min->right != NULL)
            min->right->link = &min->right;
        min->link = link;
        *link = min;
        link = &min->left;
    }
    *link = one != NULL ? one : other;
    if (*link != NULL)
        (*link)->link = link;
}
