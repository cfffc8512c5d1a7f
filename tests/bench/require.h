/* SPDX-License-Identifier: MIT */
#ifndef TESTS_BENCH_REQUIRE_H
#define TESTS_BENCH_REQUIRE_H

#include <stdio.h>
#include <stdlib.h>

/* Prints `message` and exits if `condition` is false. */
static inline void require(bool condition, const char *message)
{
    if (condition)
        return;
    fprintf(stderr, "bench: %s\n", message);
    exit(1);
}

#endif
