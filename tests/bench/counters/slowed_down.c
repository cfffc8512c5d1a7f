/* SPDX-License-Identifier: MIT */
/* Our counter, made slower: it looks up each node once more than it needs to. A test checks that the
 * comparison with the recorded figures notices. */
#include "client/base/counter.h"

static int quick_counter_add(struct disq_counter *counter, const char *prefix, int64_t now_us);

#define disq_counter_add quick_counter_add
#include "client/base/counter.c"
#undef disq_counter_add

int disq_counter_add(struct disq_counter *counter, const char *prefix, int64_t now_us)
{
    disq_counter_count(counter, prefix, now_us);
    return quick_counter_add(counter, prefix, now_us);
}
