/* SPDX-License-Identifier: MIT */
/* The client's counter with a redundant lookup in every add. test_bench.py uses it to check that the baseline
 * comparison detects a regression. */
#include "client/base/counter.h"

static int original_counter_add(struct disq_counter *counter, const char *prefix, int64_t now_us);

#define disq_counter_add original_counter_add
#include "client/base/counter.c"
#undef disq_counter_add

int disq_counter_add(struct disq_counter *counter, const char *prefix, int64_t now_us)
{
    disq_counter_get_job_count(counter, prefix, now_us);
    return original_counter_add(counter, prefix, now_us);
}
