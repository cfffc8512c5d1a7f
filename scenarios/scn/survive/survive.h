/* SPDX-License-Identifier: MIT */
#ifndef SCN_SURVIVE_SURVIVE_H
#define SCN_SURVIVE_SURVIVE_H

/* Exhaustive fault injection. The first pass tests each fault with every duration that can affect the result.
 * With --max-faults 2, a second pass pairs each fault with every fault that can follow it. Worker processes
 * update shared counters, so the results do not depend on the number of workers. */

#include "scenarios/scn/runner/options.h"
#include "scenarios/scn/survive/attempt.h"

/* The results table has one row per fault kind, followed by one row per pair of kinds, starting at PAIRS. */
enum { PAIRS = INJECTION_KIND_COUNT, ROW_COUNT = PAIRS + INJECTION_KIND_COUNT * INJECTION_KIND_COUNT };

enum { BASELINE_ROW = -1 }; /* stands for the fault-free run wherever a row index is expected */

struct survive_options {
    const char *file;
    uint64_t max_faults;
    unsigned kinds;             /* bit mask of the fault kinds to inject */
    unsigned allowed;           /* bit mask of the outcomes permitted by --allow */
    struct durations durations; /* durations of timed faults; see search.auto_durations */
    int64_t budget_us;          /* real-time limit for the search, or 0 for no limit */
    uint64_t jobs;
    const char *output_dir;
    const char *html;
    bool show_help;
};

struct row {
    uint64_t count[JOB_OUTCOME_COUNT];
    uint64_t first[JOB_OUTCOME_COUNT]; /* earliest case as (fault index + 1) << 32 | case index, or 0 */
};

struct search {
    struct survive_options options;
    int (*run)(const struct options *options); /* implementation of `scn run`, used for --html */
    int64_t start_us;
    struct test_scenario subject;
    struct injection_list
        injections;   /* faults for the baseline run; timed faults have their maximum duration */
    struct row *rows; /* ROW_COUNT rows, shared with the worker processes */
    enum job_outcome baseline_outcome; /* outcome of the fault-free run */
    bool auto_durations;   /* true to compute durations for single faults; pairs use options.durations */
    bool has_pairs;        /* true once the pass that tests pairs has started */
    uint64_t tried;        /* number of entries in `injections` tested in the current pass */
    int64_t pass_start_us; /* real time at which the current pass started */
    bool has_crashed;
};

/* Copies the faults of the row's earliest case with this outcome to `pair`. Returns the number of faults,
 * which is 0 for BASELINE_ROW. */
size_t search_get_case(const struct search *search, int row, enum job_outcome outcome,
                       struct injection pair[2]);

/* Appends a progress line such as "3 of 12 faults, 9.000 s left". `tried` must be at least 1. */
void search_add_progress(const struct search *search, uint64_t tried, int64_t now_us, struct buffer *out);

#endif
