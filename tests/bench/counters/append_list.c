/* SPDX-License-Identifier: MIT */
/* Append-only variant of the list counter. Time is monotonic, so a new timestamp always goes at the end. */
#include "tests/bench/counters/dict_counter.h"

size_t list_counter_insert_index(const int64_t *times, size_t count, int64_t now_us)
{
    return count;
}
