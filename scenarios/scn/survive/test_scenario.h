/* SPDX-License-Identifier: MIT */
#ifndef SCN_SURVIVE_TEST_SCENARIO_H
#define SCN_SURVIVE_TEST_SCENARIO_H

/* The scenario that faults strike: it is read, extended by workers who take out what is left, and run once
 * without a fault. */

#include "scenarios/scn/survive/injection.h"

/* What a run without faults has shown. */
struct baseline {
    int64_t retry_us;    /* the longest of all jobs */
    uint32_t given_to[]; /* by step: clients of which one must have got the jobs that it acknowledges */
};

/* What all runs share. */
struct test_scenario {
    struct scenario *scenario; /* from `end` on it has steps that take out jobs: see add_workers */
    size_t end;
    bool has_done; /* it has a step `done` */
    struct baseline *baseline;
    const bool *kept; /* for each step: false if it is left out. NULL: all are kept */
    int64_t short_us; /* a duration that is shorter than RETRY */
    int64_t long_us;  /* longer than RETRY and the usual node timeout together */
};

/* Reads a scenario, and runs it without a fault. Returns false and an error if it cannot be tried. */
bool test_scenario_init(struct test_scenario *subject, const char *path, struct buffer *error);
void test_scenario_fini(struct test_scenario *subject);

/* True if this scenario passes without a fault. */
bool scenario_passes(const char *text);

#endif
