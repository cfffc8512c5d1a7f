/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_ASSIGNMENT_H
#define SCN_RUNNER_ASSIGNMENT_H

/* Assigns each item of a set pattern to a distinct array element that it fits. This is bipartite matching by
 * augmenting paths (Kuhn's algorithm), so it takes polynomial time however ambiguous the items are. */

#include <stddef.h>

/* Returns true if `item` may be assigned to `element`. Both are indexes. */
typedef bool assignment_fits_fn(void *ctx, size_t item, size_t element);

struct assignment {
    /* The caller sets these fields, and leaves the others zero. */
    size_t item_count;
    size_t element_count;
    assignment_fits_fn *fits;
    void *ctx;

    size_t *elements; /* the element of each item */
    size_t *owners;   /* the item of each element, or SIZE_MAX if the element is free */
    bool *is_visited; /* for each element, true if the current search must not take it */
};

/* Looks for an assignment of every item. Returns false if there is none. Call assignment_fini either way. */
bool assignment_find(struct assignment *assignment);

/* Replaces the assignment that was found with the first in lexicographic order, in which each item in turn
 * has the earliest element that leaves an assignment for the items after it. */
void assignment_minimize(struct assignment *assignment);

void assignment_fini(struct assignment *assignment);

#endif
