/* SPDX-License-Identifier: MIT */
#ifndef SCN_SURVIVE_SURVIVE_H
#define SCN_SURVIVE_SURVIVE_H

/* First each fault is tried alone, with each duration that makes a difference. Then, if two strike together,
 * each is tried again with every other that can follow it, with two durations. The processes add what they
 * find to counters that they share, so that their number changes nothing. */

#include "scenarios/scn/runner/options.h"
#include "scenarios/scn/survive/attempt.h"

/* A row of the table for each kind, and for each pair of kinds. */
enum { PAIRS = INJECTION_KIND_COUNT, ROW_COUNT = PAIRS + INJECTION_KIND_COUNT * INJECTION_KIND_COUNT };

/* The command line. */
struct survive_options {
    const char *file;
    uint64_t max_faults;
    unsigned kinds;             /* a bit mask */
    unsigned allowed;           /* fates, as a bit mask */
    struct durations durations; /* how long faults last; see search.finds_durations */
    int64_t budget_us;          /* how much real time the search may take; 0: until all was tried */
    uint64_t jobs;
    const char *output_dir;
    const char *html;
    bool shows_help;
};

struct row {
    uint64_t count[JOB_OUTCOME_COUNT];
    uint64_t first[JOB_OUTCOME_COUNT]; /* the first case, for search_case. 0: none */
};

struct search {
    struct survive_options options;
    int (*run)(const struct options *options); /* as `scn run` does, for --html */
    int64_t start_us;
    struct test_scenario subject;
    struct injection_list
        injections;   /* of the run without faults; each that ends with its longest duration */
    struct row *rows; /* ROW_COUNT of them, shared with the processes */
    enum job_outcome baseline_outcome; /* without a fault */
    bool finds_durations; /* of faults that strike alone, by durations_new. The options are for pairs */
    bool has_pairs;       /* they are being tried */
    uint64_t tried; /* how many of `strikes` were tried; with has_pairs, each with all that can follow it */
    int64_t run_us; /* when the first of them was tried */
    bool has_crashed;
};

/* The faults of the first case with this result. Returns how many there are: none if `row` is -1. */
size_t search_case(const struct search *search, int row, enum job_outcome outcome, struct injection pair[2]);

/* Appends how many of the present faults were tried, at least 1, and how long the others will take if each
 * takes as long: "3 of 12 faults, 9.000 s left". */
void search_add_progress(const struct search *search, uint64_t tried, int64_t now_us, struct buffer *out);

#endif
