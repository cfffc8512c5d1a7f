/* SPDX-License-Identifier: MIT */
#ifndef TESTS_BENCH_WORKLOADS_H
#define TESTS_BENCH_WORKLOADS_H

/* Harness for benchmark workloads. Callgrind counts only the instructions executed inside measured(),
 * excluding calls to the outside_* functions in tally.c. */

#include "tests/bench/tally.h"

/* Measures a workload at `units` and at 3 * `units`, so that subtracting the results cancels fixed costs. */
typedef void workload_fn(int64_t units);

struct workload {
    const char *name;
    workload_fn *run;
    int64_t units; /* default number of jobs, calls or events */
    const char *description;
};

/* Implements `PROGRAM [WORKLOAD [UNITS]]`, which runs the named workload or lists all workloads if none is
 * given. `workloads` must end with a zeroed entry. Returns the exit status. */
int workload_main(const struct workload *workloads, int argc, char **argv);

workload_fn workload_read_jobs;
workload_fn workload_read_jobs_counting;
workload_fn workload_read_jobs_apart;
workload_fn workload_read_jobs_apart_counting;
workload_fn workload_worker;
workload_fn workload_worker_16;
workload_fn workload_job_in_mockd;
workload_fn workload_backlog;

/* Measures one call to `work` and prints the result as a line of JSON. `held_bytes` is called afterwards to
 * get the counter's memory usage, and may be NULL if the workload has no counter. */
void workload_measure(const char *name, void (*work)(void *ctx, int64_t units), void *ctx, int64_t units,
                      size_t (*held_bytes)(void *ctx));

/* Runs a workload on a page-aligned stack. The instruction count of memcpy depends on page offsets, and the
 * stack address otherwise varies with the working directory, which valgrind passes in the environment. */
void run_on_aligned_stack(workload_fn *run, int64_t units);

/* Prints `message` and exits if `condition` is false. */
void require(bool condition, const char *message);

#endif
