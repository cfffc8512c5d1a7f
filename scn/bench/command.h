/* SPDX-License-Identifier: MIT */
#ifndef SCN_BENCH_COMMAND_H
#define SCN_BENCH_COMMAND_H

/* Implements `scn bench -- COMMAND`, which measures what a job costs in any consumer.
 *
 * The command runs with N and with 3N jobs, and subtracting the two counts removes the cost of starting and
 * exiting. A real process does not repeat exactly, so each run is repeated and every result is a range. A
 * limit gets a verdict only if it is clearly outside the range. */

#include "scn/bench/limits.h"

#include <stdint.h>

struct command_options {
    char *const *argv;
    uint64_t count;      /* N */
    int64_t timeout_us;  /* real-time limit for each run */
    const char *compare; /* environment variable to compare, as NAME=VALUE, or NULL */
    const char *profile; /* output file for callgrind's profile */
    const char *queue;   /* NULL selects the default, as for `body` */
    const char *body;
    struct limits limits;
};

/* Measures the command, prints the result or an error, and returns an exit_code. Modifies the environment. */
int command_benchmark(const struct command_options *options);

#endif
