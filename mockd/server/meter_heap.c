/* SPDX-License-Identifier: MIT */
/* Keeps the cluster from changing what malloc costs a program that `scn bench` measures; see meter.h.
 *
 * That cost depends on which blocks were freed before, so while the count is paused, the cluster recycles its
 * own blocks, and gets new ones in batches. They are still malloc's, so anyone may free them. The linker
 * directs the shared library's calls to the __wrap functions, and their __real calls to libc. */
#include "mockd/server/meter.h"

#include <malloc.h>
#include <stdint.h>
#include <string.h>

void *__real_malloc(size_t size);
void *__real_calloc(size_t count, size_t size);
void *__real_realloc(void *old, size_t size);
void __real_free(void *block);
void *__wrap_malloc(size_t size);
void *__wrap_calloc(size_t count, size_t size);
void *__wrap_realloc(void *old, size_t size);
void __wrap_free(void *block);

enum {
    ORDER_MIN = 4, /* a block of order N has at least 2^N bytes */
    ORDER_MAX = 16,
    BLOCK_MAX_BYTES = 1 << ORDER_MAX,
    BATCH_BYTES = 1 << 18,
};

struct block {
    struct block *next;
};

static _Thread_local struct block *free_lists[ORDER_MAX + 1];

static void push_block(struct block *block, int order)
{
    block->next = free_lists[order];
    free_lists[order] = block;
}

static void allocate_batch(int order)
{
    for (int i = 0; i < BATCH_BYTES >> order; i++) {
        struct block *block = __real_malloc((size_t)1 << order);

        if (block != NULL)
            push_block(block, order);
    }
}

void *__wrap_malloc(size_t size)
{
    if (!meter_is_paused() || size > BLOCK_MAX_BYTES)
        return __real_malloc(size);

    int order = ORDER_MIN;

    while (((size_t)1 << order) < size)
        order++;
    if (free_lists[order] == NULL)
        allocate_batch(order);

    struct block *block = free_lists[order];

    if (block != NULL)
        free_lists[order] = block->next;
    return block;
}

void __wrap_free(void *block)
{
    size_t size = meter_is_paused() ? malloc_usable_size(block) : 0;

    if (size < (1 << ORDER_MIN) || size / 2 >= BLOCK_MAX_BYTES) {
        __real_free(block);
        return;
    }

    int order = ORDER_MAX;

    while (((size_t)1 << order) > size)
        order--;
    push_block(block, order);
}

void *__wrap_calloc(size_t count, size_t size)
{
    if (!meter_is_paused() || size == 0 || count > BLOCK_MAX_BYTES / size)
        return __real_calloc(count, size);

    void *block = __wrap_malloc(count * size);

    return block != NULL ? memset(block, 0, count * size) : NULL;
}

void *__wrap_realloc(void *old, size_t size)
{
    if (!meter_is_paused() || size > BLOCK_MAX_BYTES)
        return __real_realloc(old, size);
    if (old == NULL)
        return __wrap_malloc(size);

    size_t old_size = malloc_usable_size(old);

    if (size <= old_size)
        return old;

    void *block = __wrap_malloc(size);

    if (block != NULL) {
        memcpy(block, old, old_size);
        __wrap_free(old);
    }
    return block;
}
