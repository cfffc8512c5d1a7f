/* SPDX-License-Identifier: MIT */
#include "mockd/node/node_set.h"

#include "mockd/base/bytes.h"

#include <assert.h>
#include <stdlib.h>

enum { WORD_BITS = 64 };

void node_set_clear(struct node_set *set)
{
    free(set->overflow);
    *set = (struct node_set){0};
}

static size_t bitmap_word_count(const struct node_set *set)
{
    return set->overflow != NULL ? set->overflow[0] : 1;
}

static uint64_t get_bitmap_word(const struct node_set *set, size_t word_index)
{
    return word_index == 0 ? set->first : set->overflow[word_index];
}

void node_set_add(struct node_set *set, size_t index)
{
    size_t word_index = index / WORD_BITS, count = bitmap_word_count(set);

    assert(index < UINT32_MAX);
    if (word_index >= count) {
        set->overflow = xrealloc(set->overflow, (word_index + 1) * sizeof(*set->overflow));
        memset(set->overflow + count, 0, (word_index + 1 - count) * sizeof(*set->overflow));
        set->overflow[0] = word_index + 1;
    }
    *(word_index == 0 ? &set->first : &set->overflow[word_index]) |= UINT64_C(1) << index % WORD_BITS;
}

bool node_set_has(const struct node_set *set, size_t index)
{
    size_t word_index = index / WORD_BITS;

    return word_index < bitmap_word_count(set) &&
           (get_bitmap_word(set, word_index) >> index % WORD_BITS & 1) != 0;
}

bool node_set_is_empty(const struct node_set *set)
{
    return set->first == 0 && set->overflow == NULL;
}

size_t node_set_size(const struct node_set *set)
{
    size_t size = 0;

    for (size_t i = 0; i < bitmap_word_count(set); i++)
        size += (size_t)__builtin_popcountll(get_bitmap_word(set, i));
    return size;
}

size_t node_set_next(const struct node_set *set, size_t from)
{
    uint64_t remaining;

    for (size_t i = from / WORD_BITS; i < bitmap_word_count(set); i++, from = i * WORD_BITS)
        if ((remaining = get_bitmap_word(set, i) >> from % WORD_BITS) != 0)
            return from + (size_t)__builtin_ctzll(remaining);
    return SIZE_MAX;
}
