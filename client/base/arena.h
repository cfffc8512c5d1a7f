/* SPDX-License-Identifier: MIT */
#ifndef DISQ_BASE_ARENA_H
#define DISQ_BASE_ARENA_H

/* A bump allocator whose memory can be reused, for example from one reply to the next. */

#include <stddef.h>

struct disq_chunk;

/* A zero-initialized arena is empty. */
struct disq_arena {
    struct disq_chunk *chunks; /* list of chunks, starting with the current one */
    size_t size;               /* capacity of the current chunk in bytes */
    size_t used;               /* bytes allocated from the current chunk */
};

enum { DISQ_ARENA_RETAINED_MAX = 1 << 19 }; /* largest chunk size that disq_arena_reset retains */

/* Allocates uninitialized memory that is aligned for any type. Returns NULL if out of memory. */
void *disq_arena_alloc(struct disq_arena *arena, size_t size);

void disq_arena_fini(struct disq_arena *arena);

/* Invalidates all allocations. The arena keeps its memory for reuse unless it has grown too large. */
static inline void disq_arena_reset(struct disq_arena *arena)
{
    arena->used = 0;
    if (arena->size > DISQ_ARENA_RETAINED_MAX)
        disq_arena_fini(arena);
}

#endif
