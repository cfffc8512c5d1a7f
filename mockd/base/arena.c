/* SPDX-License-Identifier: MIT */
#include "mockd/base/arena.h"

#include <assert.h>
#include <stdlib.h>

#define BLOCK_SIZE 4000 /* minimum block size, in bytes */

struct arena_block {
    struct arena_block *next;
    size_t used;
    size_t size;
    alignas(max_align_t) char bytes[];
};

void arena_fini(struct arena *arena)
{
    while (arena->blocks != NULL) {
        struct arena_block *block = arena->blocks;

        arena->blocks = block->next;
        free(block);
    }
}

/* Byte arrays are stored without padding. All other allocations are aligned to max_align_t. */
void *arena_new(struct arena *arena, size_t count, size_t size)
{
    struct arena_block *block = arena->blocks;
    size_t align = size == 1 ? 1 : alignof(max_align_t);
    size_t total = count * size;
    size_t offset = 0;

    assert(size > 0 && count < SIZE_MAX / 2 / size);
    if (block != NULL)
        offset = (block->used + align - 1) / align * align;

    /* Only the newest block is allocated from, so any space left in the previous one is abandoned. */
    if (block == NULL || offset + total > block->size) {
        size_t capacity = total > BLOCK_SIZE ? total : BLOCK_SIZE;

        block = xcalloc(1, sizeof(*block) + capacity);
        block->size = capacity;
        block->next = arena->blocks;
        arena->blocks = block;
        offset = 0;
    }

    block->used = offset + total;
    return block->bytes + offset;
}

struct bytes arena_copy(struct arena *arena, struct bytes bytes)
{
    char *copy = arena_new(arena, bytes.size + 1, 1);

    if (bytes.size > 0)
        memcpy(copy, bytes.data, bytes.size);
    return (struct bytes){copy, bytes.size};
}

struct bytes arena_move_buffer(struct arena *arena, struct buffer *buffer)
{
    struct bytes copy = arena_copy(arena, buffer_bytes(buffer));

    buffer_fini(buffer);
    return copy;
}

void *arena_grow(struct arena *arena, void *array, size_t count, size_t size)
{
    void *larger;

    assert(count == 0 || array != NULL);
    if (!array_is_full(count))
        return array;

    larger = arena_new(arena, count == 0 ? 1 : count * 2, size);
    if (count > 0)
        memcpy(larger, array, count * size);
    return larger;
}
