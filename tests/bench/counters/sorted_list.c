/* SPDX-License-Identifier: MIT */
/* Sorted variant of the list counter, which finds each timestamp's insertion point by binary search. */
#include "tests/bench/counters/dict_counter.h"

size_t list_counter_insert_index(const int64_t *times, size_t count, int64_t now_us)
{
    size_t low = 0;

    while (count > 0) {
        size_t half = count / 2;

        if (times[low + half] <= now_us) {
            low += half + 1;
            count -= half + 1;
        } else {
            count = half;
        }
    }
    return low;
}
