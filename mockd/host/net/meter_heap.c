/* SPDX-License-Identifier: MIT */
/* Gives libmockd a heap of its own while `scn bench` measures the program; see meter.h.
 *
 * What malloc costs depends on which blocks were freed before, so any allocation by the cluster would change
 * the program's count. The linker directs the shared library's calls to the __wrap functions, and their
 * __real calls to libc. Memory that the program frees must therefore come from a function such as strdup. */
#include "mockd/host/net/meter.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>

void *__real_malloc(size_t size);
void *__real_calloc(size_t count, size_t size);
void *__real_realloc(void *old, size_t size);
void __real_free(void *bytes);
void *__wrap_malloc(size_t size);
void *__wrap_calloc(size_t count, size_t size);
void *__wrap_realloc(void *old, size_t size);
void __wrap_free(void *bytes);

/* A block of order N has room for 2^N bytes. */
enum { ORDER_MIN = 4, ORDER_MAX = 28, BLOCK_MAX_BYTES = 1 << ORDER_MAX };

/* This only reserves addresses. Once they run out, libc's heap takes over. */
#define HEAP_BYTES ((size_t)1 << 31)

struct block {
    struct block *next_free;
    int order;
    alignas(max_align_t) char bytes[];
};

static char *_Atomic heap; /* NULL unless it is in use */
static _Atomic uint64_t used_bytes;
static thread_local struct block *free_lists[ORDER_MAX + 1];

static void reserve_heap(void)
{
    int flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE;
    char *start = mmap(NULL, HEAP_BYTES, PROT_READ | PROT_WRITE, flags, -1, 0);

    if (start != MAP_FAILED)
        heap = start;
}

/* Returns NULL if the heap has no room. */
static struct block *add_block(int order)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    size_t size = sizeof(struct block) + ((size_t)1 << order);
    uint64_t offset = atomic_fetch_add(&used_bytes, size);

    pthread_once(&once, reserve_heap);
    if (heap == NULL || offset + size > HEAP_BYTES)
        return NULL;

    struct block *block = (struct block *)(void *)(heap + offset);

    block->order = order;
    return block;
}

/* Returns NULL if `bytes` is not from our heap. */
static struct block *find_block(void *bytes)
{
    if (heap == NULL || (uintptr_t)bytes - (uintptr_t)heap >= HEAP_BYTES)
        return NULL;
    return (struct block *)bytes - 1;
}

void *__wrap_malloc(size_t size)
{
    if (!meter_is_enabled() || size > BLOCK_MAX_BYTES)
        return __real_malloc(size);

    int order = ORDER_MIN;

    while (((size_t)1 << order) < size)
        order++;

    struct block *block = free_lists[order];

    if (block != NULL)
        free_lists[order] = block->next_free;
    else
        block = add_block(order);
    return block != NULL ? block->bytes : __real_malloc(size);
}

void __wrap_free(void *bytes)
{
    struct block *block = find_block(bytes);

    if (block == NULL) {
        __real_free(bytes);
        return;
    }
    block->next_free = free_lists[block->order];
    free_lists[block->order] = block;
}

void *__wrap_calloc(size_t count, size_t size)
{
    if (!meter_is_enabled() || size == 0 || count > BLOCK_MAX_BYTES / size)
        return __real_calloc(count, size);

    void *bytes = __wrap_malloc(count * size);

    return bytes != NULL ? memset(bytes, 0, count * size) : NULL;
}

void *__wrap_realloc(void *old, size_t size)
{
    if (old == NULL)
        return __wrap_malloc(size);

    const struct block *block = find_block(old);

    if (block == NULL)
        return __real_realloc(old, size);

    size_t capacity = (size_t)1 << block->order;

    if (size <= capacity)
        return old;

    void *bytes = __wrap_malloc(size);

    if (bytes != NULL) {
        memcpy(bytes, old, capacity);
        __wrap_free(old);
    }
    return bytes;
}
