/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_ARENA_H
#define MOCKD_BASE_ARENA_H

#include "mockd/base/bytes.h"

/* An allocator for small objects that are freed together. A zero-initialized arena is empty. */
struct arena {
    struct arena_block *blocks; /* allocated blocks, newest first */
};

/* Frees all allocations and leaves the arena ready for reuse. */
void arena_fini(struct arena *arena);

/* Allocates a zero-filled array of `count` elements of `size` bytes each. */
void *arena_new(struct arena *arena, size_t count, size_t size);

/* Returns a NUL-terminated copy of `bytes`, allocated in the arena. */
struct bytes arena_copy(struct arena *arena, struct bytes bytes);

/* Returns a NUL-terminated copy of the buffer's contents and frees the buffer. */
struct bytes arena_move_buffer(struct arena *arena, struct buffer *buffer);

/* Like array_grow, for an array that the arena owns. */
void *arena_grow(struct arena *arena, void *array, size_t count, size_t size);

#endif
