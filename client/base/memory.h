/* SPDX-License-Identifier: MIT */
#ifndef DISQ_BASE_MEMORY_H
#define DISQ_BASE_MEMORY_H

/* Helpers for arrays, growable buffers and linked lists. */

#include <stddef.h>

#define DISQ_ARRAY_LEN(array) (sizeof(array) / sizeof((array)[0]))

/* Grows `buffer` to at least `size` bytes, updates *capacity and returns the new buffer. If out of memory,
 * returns NULL and leaves the old buffer intact. */
void *disq_buffer_grow(void *buffer, size_t *capacity, size_t size);

/* Frees a singly linked list whose nodes have `next` as their first member. `first` may be NULL. */
void disq_list_free(void *first);

#endif
