/* SPDX-License-Identifier: MIT */
#include "mockd/base/pool.h"

#include "mockd/base/bytes.h"
#include "mockd/base/list.h"

#include <stdlib.h>

enum {
    CHUNK_CAPACITY = 16384,
    SHARED_SIZE_MAX = 1024,
};

struct pool_chunk {
    size_t references; /* one for each object, and one for the pool while it allocates from the chunk */
    size_t used;
    alignas(uint64_t) char slots[];
};

struct slot {
    struct pool_chunk *chunk; /* NULL if the slot has its own allocation */
    alignas(uint64_t) char object[];
};

static void release_chunk(struct pool_chunk *chunk)
{
    chunk->references--;
    if (chunk->references == 0)
        free(chunk);
}

void pool_fini(struct pool *pool)
{
    if (pool->chunk != NULL)
        release_chunk(pool->chunk);
    pool->chunk = NULL;
}

void *pool_alloc(struct pool *pool, size_t size)
{
    size_t align = alignof(struct slot);
    size_t slot_size = sizeof(struct slot) + (size + align - 1) / align * align;
    struct slot *slot;

    if (pool == NULL || size > SHARED_SIZE_MAX) {
        slot = xmalloc(slot_size);
        slot->chunk = NULL;
        return slot->object;
    }

    if (pool->chunk == NULL || CHUNK_CAPACITY - pool->chunk->used < slot_size) {
        pool_fini(pool);
        pool->chunk = xmalloc(sizeof(*pool->chunk) + CHUNK_CAPACITY);
        *pool->chunk = (struct pool_chunk){.references = 1};
    }

    slot = (struct slot *)(void *)(pool->chunk->slots + pool->chunk->used);
    slot->chunk = pool->chunk;
    pool->chunk->used += slot_size;
    pool->chunk->references++;
    return slot->object;
}

void pool_free(void *object)
{
    struct slot *slot = container_of(object, struct slot, object);

    if (slot->chunk != NULL)
        release_chunk(slot->chunk);
    else
        free(slot);
}
