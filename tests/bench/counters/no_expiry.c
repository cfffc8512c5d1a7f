/* SPDX-License-Identifier: MIT */
/* A counter that never expires events. It only looks up and increments a key, so its cost is a lower
 * bound. */
#include "tests/bench/counters/dict_counter.h"

void dict_counter_expire(struct disq_counter *counter, int64_t now_us)
{
}

/* Counts never decrease, so only the incremented key can become the new maximum. */
int disq_counter_add(struct disq_counter *counter, const char *prefix, int64_t now_us)
{
    struct dict_key *key = dict_find(counter, prefix);
    struct dict_key *best = counter->best;

    if (key == NULL) {
        size_t index = best != NULL ? (size_t)(best - counter->keys) : 0;

        if ((key = dict_add(counter, prefix)) == NULL)
            return DISQ_NO_MEMORY;
        best = &counter->keys[index];
    }
    key->count++;
    if (key->count > best->count || (key->count == best->count && key < best))
        best = key;
    counter->best = best;
    return 0;
}

bool disq_counter_get_top_origin(struct disq_counter *counter, int64_t now_us, struct disq_origin *max)
{
    return dict_key_to_origin(counter->best, max);
}
