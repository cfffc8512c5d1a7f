/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_POOL_H
#define MOCKD_BASE_POOL_H

#include <stddef.h>

/* An allocator for small objects that are freed in roughly the order of their allocation. It takes them from
 * large chunks, and frees a chunk with its last object, so one that outlives its neighbors wastes their
 * memory. A zero-initialized pool is empty. */
struct pool {
    struct pool_chunk *chunk; /* the chunk that new objects come from, or NULL */
};

/* Objects that are still allocated remain valid. */
void pool_fini(struct pool *pool);

/* Returns uninitialized memory that is aligned for pointers and 64-bit integers. If `pool` is NULL or the
 * object is large, it shares no chunk, and may live for any time. */
void *pool_alloc(struct pool *pool, size_t size);

void pool_free(void *object);

#endif
