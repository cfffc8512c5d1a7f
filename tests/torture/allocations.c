/* SPDX-License-Identifier: MIT */
/* The counters are global because malloc takes no context argument. */
#include "tests/torture/allocations.h"

#include <stdlib.h>

static int64_t count;   /* allocations attempted since allocations_start */
static int64_t live;    /* blocks that have not been freed */
static int64_t fail_at; /* number of the first allocation that fails, or 0 */
static bool keep_failing;

void *torture_malloc(size_t size);
void *torture_calloc(size_t items, size_t size);
void *torture_realloc(void *old, size_t size);
void torture_free(void *block);

static bool next_allocation_fails(void)
{
    count++;
    return fail_at > 0 && (keep_failing ? count >= fail_at : count == fail_at);
}

static void *track_block(void *block)
{
    if (block != NULL)
        live++;
    return block;
}

void *torture_malloc(size_t size)
{
    return next_allocation_fails() ? NULL : track_block(malloc(size));
}

void *torture_calloc(size_t items, size_t size)
{
    return next_allocation_fails() ? NULL : track_block(calloc(items, size));
}

void *torture_realloc(void *old, size_t size)
{
    if (next_allocation_fails())
        return NULL;
    return old == NULL ? track_block(malloc(size)) : realloc(old, size);
}

void torture_free(void *block)
{
    if (block != NULL)
        live--;
    free(block);
}

void allocations_start(int64_t at, bool persistent)
{
    count = 0;
    fail_at = at;
    keep_failing = persistent;
}

int64_t allocations_count(void)
{
    return count;
}

void allocations_stop_failing(void)
{
    fail_at = 0;
}

int64_t allocations_live(void)
{
    return live;
}
