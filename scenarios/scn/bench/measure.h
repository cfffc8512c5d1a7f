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

struct measure_options {
    const char *client_option; /* NAME=VALUE to set on every client, or "" */
    const char *profile;       /* output file for callgrind's profile */
    bool uses_libevent;
};

/* Runs the scenario natively to verify it, then again under callgrind. Prints any error and returns the exit
 * status. */
int measure(struct measurement *result, const struct scenario *scenario,
            const struct measure_options *options);

/* The process that measure() starts under callgrind, as `scn bench MEASURE_CHILD TRANSPORT OPTION`. */
#define MEASURE_CHILD "--under-callgrind"
int measure_child(const char *transport, const char *option);

#endif
