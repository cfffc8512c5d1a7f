/* SPDX-License-Identifier: MIT */
#ifndef TESTS_TORTURE_ALLOCATIONS_H
#define TESTS_TORTURE_ALLOCATIONS_H

/* Counts the allocations of the library and of its hiredis, and lets them fail: CMakeLists.txt renames
 * malloc, calloc, realloc and free in both to the functions in allocations.c. */

#include <stdbool.h>
#include <stdint.h>

/* Counts from 1 again. The allocation with the number fails_at fails, with and_on all later ones too; 0:
 * none. */
void allocations_start(int64_t fails_at, bool and_on);

/* Returns how many there were since then. */
int64_t allocations_count(void);

/* Lets no more allocation fail. */
void allocations_heal(void);

/* Returns how many blocks are in use. */
int64_t allocations_live(void);

#endif
