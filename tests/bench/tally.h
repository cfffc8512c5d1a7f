/* SPDX-License-Identifier: MIT */
#ifndef TESTS_BENCH_TALLY_H
#define TESTS_BENCH_TALLY_H

/* Counts the allocations and disq_env calls made during a measurement. The simulated cluster runs inside the
 * disq_env callbacks, and its allocations are excluded. */

#include "disq/disq.h"

struct tally {
    int64_t allocations; /* calls to malloc, calloc and realloc by the client or hiredis */
    int64_t sends;
    int64_t receives;
    int64_t waits;
    int64_t clock_reads;
};

/* Initializes `env` to count calls and forward them to `real`, which must outlive `env`. */
void tally_env(struct disq_env *env, const struct disq_env *real);

/* Calls `work` and excludes its cost from the current measurement. */
void tally_outside(void (*work)(void *ctx), void *ctx);

/* Returns the live counts, so that callers can record I/O that bypasses disq_env. Changes made outside a
 * measurement are discarded by the next tally_start(). */
struct tally *tally_counts(void);

void tally_start(void);

/* Stops counting and returns the totals since tally_start(). */
struct tally tally_stop(void);

#endif
