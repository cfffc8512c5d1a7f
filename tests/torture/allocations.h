/* SPDX-License-Identifier: MIT */
#ifndef TESTS_TORTURE_ALLOCATIONS_H
#define TESTS_TORTURE_ALLOCATIONS_H

/* Counts allocations made by disq and hiredis and injects allocation failures. CMakeLists.txt redirects
 * malloc, calloc, realloc and free in both libraries to the functions in allocations.c. */

#include <stdint.h>

/* Resets the allocation count and makes allocation number `fail_at` (1-based) fail, or none if it is 0. If
 * `persistent` is true, all later allocations fail too. */
void allocations_start(int64_t fail_at, bool persistent);

/* Returns the number of allocations attempted since allocations_start. */
int64_t allocations_count(void);

/* Stops injecting allocation failures. */
void allocations_stop_failing(void);

/* Returns the number of blocks that have been allocated but not freed. */
int64_t allocations_live(void);

#endif
