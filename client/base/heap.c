/* SPDX-License-Identifier: MIT */
#include "client/base/heap.h"

static bool has_smaller_key(const struct disq_heap *a, const struct disq_heap *b)
{
    if (a->key != b->key)
        return a->key < b->key;
    return (uintptr_t)a < (uintptr_t)b;
}

/* Merges the right spines, swapping the children of every node on the way to keep those spines short. */
void disq_heap_merge(struct disq_heap **link, struct disq_heap *a, struct disq_heap *b)
{
    while (a != NULL && b != NULL) {
        struct disq_heap *min = has_smaller_key(a, b) ? a : b;

        /* The smaller root comes next. Its right subtree remains to be merged with the other heap. */
        b = min == a ? b : a;
        a = min->right;

        /* Its left child moves to the right, to make room for the result of that merge. */
        min->right = min->left;
        if (min->right != NULL)
            min->right->link = &min->right;

        min->link = link;
        *link = min;
        link = &min->left;
    }

    *link = a != NULL ? a : b;
    if (*link != NULL)
        (*link)->link = link;
}
