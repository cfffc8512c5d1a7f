/* SPDX-License-Identifier: MIT */
#include "client/base/arena.h"
#include "client/base/memory.h"

#include <stdint.h>
#include <stdlib.h>

enum { FIRST_CHUNK_SIZE = 4096 };

struct disq_chunk {
    struct disq_chunk *next;
    alignas(max_align_t) char bytes[];
};

/* Adds a chunk of at least `size` bytes. Chunk sizes at least double each time. Returns false on failure. */
static bool add_chunk(struct disq_arena *arena, size_t size)
{
    size_t doubled = arena->size > 0 ? 2 * arena->size : FIRST_CHUNK_SIZE;
    size_t capacity = size > doubled ? size : doubled;
    struct disq_chunk *chunk = malloc(sizeof(*chunk) + capacity);

    if (chunk == NULL)
        return false;
    chunk->next = arena->chunks;
    *arena = (struct disq_arena){.chunks = chunk, .size = capacity};
    return true;
}

/* Declared inline because the reply parser allocates memory for every element of a reply. */
inline void *disq_arena_alloc(struct disq_arena *arena, size_t size)
{
    size_t rounded = (size + alignof(max_align_t) - 1) & ~(alignof(max_align_t) - 1);

    if (size > SIZE_MAX / 4) /* guards the size calculations against overflow */
        return NULL;
    if (rounded >= arena->size - arena->used && !add_chunk(arena, rounded))
        return NULL;

    arena->used += rounded;
    return arena->chunks->bytes + arena->used - rounded;
}

void disq_arena_fini(struct disq_arena *arena)
{
    disq_list_free(arena->chunks);
    *arena = (struct disq_arena){0};
}
