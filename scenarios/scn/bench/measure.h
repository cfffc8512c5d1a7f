/* SPDX-License-Identifier: MIT */
#ifndef SCENARIOS_BENCH_MEASURE_H
#define SCENARIOS_BENCH_MEASURE_H

/* Counts the instructions that the client library executes for each line of a scenario. */

#include "scenarios/scn/runner/options.h"

struct measurement {
    struct line_cost {
        int64_t hits;
        int64_t instructions;
    } * lines; /* indexed by line number; the caller frees it */
    int64_t instructions;
    int64_t jobs; /* received by the library's clients, or added by them, whichever is more */
};

/* Runs the scenario natively to verify it, then again under callgrind. `option` is NAME=VALUE for every
 * client, or "". `profile` is where callgrind writes its profile. Prints any error and returns the exit
 * status. */
int measure(struct measurement *result, const struct scenario *scenario, const char *option,
            const char *profile);

/* The process that measure() starts under callgrind, as `scn bench MEASURE_CHILD OPTION`. */
#define MEASURE_CHILD "--under-callgrind"
int measure_child(const char *option);

#endif
