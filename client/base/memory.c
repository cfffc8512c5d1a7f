/* SPDX-License-Identifier: MIT */
#include "client/base/memory.h"

#include <assert.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

enum { FIRST_BUFFER_SIZE = 256 };

void *disq_buffer_grow(void *buffer, size_t *capacity, size_t size)
{
    size_t new_capacity = *capacity > 0 ? *capacity : FIRST_BUFFER_SIZE;
    void *new_buffer;

    assert(size <= SIZE_MAX / 2); /* so that doubling cannot overflow */
    if (size <= *capacity)
        return buffer;

    while (new_capacity < size)
        new_capacity *= 2;

    new_buffer = realloc(buffer, new_capacity);
    if (new_buffer != NULL)
        *capacity = new_capacity;
    return new_buffer;
}

void disq_list_free(void *first)
{
    while (first != NULL) {
        void *next;

        memcpy(&next, first, sizeof(next));
        free(first);
        first = next;
    }
}
