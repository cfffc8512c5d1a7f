/* SPDX-License-Identifier: MIT */
#include "mockd/model/node/node_set.h"

#include "mockd/base/bytes.h"

#include <assert.h>
#include <stdlib.h>

enum { WORD_BITS = 64 };

void node_set_clear(struct node_set *set)
{
    if (set->overflow != NULL)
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
    size_t word_index = index / WORD_BITS;
    uint64_t bit = UINT64_C(1) << (index % WORD_BITS);
    size_t word_count = bitmap_word_count(set);

    assert(index < UINT32_MAX);
    if (word_index == 0) {
        set->first |= bit;
        return;
    }

    if (word_index >= word_count) {
        size_t new_count = word_index + 1;

        set->overflow = xrealloc(set->overflow, new_count * sizeof(*set->overflow));
        memset(set->overflow + word_count, 0, (new_count - word_count) * sizeof(*set->overflow));
        set->overflow[0] = new_count; /* word 0 is stored inline, so its slot holds the count */
    }
    set->overflow[word_index] |= bit;
}

bool node_set_has(const struct node_set *set, size_t index)
{
    size_t word_index = index / WORD_BITS;
    uint64_t bit = UINT64_C(1) << (index % WORD_BITS);

    return word_index < bitmap_word_count(set) && (get_bitmap_word(set, word_index) & bit) != 0;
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
    size_t index = from;

    for (size_t i = from / WORD_BITS; i < bitmap_word_count(set); i++) {
        uint64_t remaining = get_bitmap_word(set, i) >> (index % WORD_BITS);

        if (remaining != 0)
            return index + (size_t)__builtin_ctzll(remaining);
        index = (i + 1) * WORD_BITS;
    }
    return SIZE_MAX;
}
