/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_HEAP_H
#define TESTS_SUPPORT_HEAP_H

#include <malloc.h>
#include <stdint.h>

/* Provided by AddressSanitizer, whose allocator mallinfo2 does not see. NULL in other builds. */
[[gnu::weak]]
size_t __sanitizer_get_current_allocated_bytes(void);

/* Returns the amount of heap memory that the process is using. */
static inline int64_t get_heap_bytes(void)
{
    struct mallinfo2 heap;

    if (__sanitizer_get_current_allocated_bytes != NULL)
        return (int64_t)__sanitizer_get_current_allocated_bytes();
    heap = mallinfo2();
    return (int64_t)(heap.uordblks + heap.hblkhd);
}

#endif
