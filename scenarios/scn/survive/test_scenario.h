/* SPDX-License-Identifier: MIT */
#ifndef SCN_SURVIVE_TEST_SCENARIO_H
#define SCN_SURVIVE_TEST_SCENARIO_H

/* The scenario under test. It is parsed, extended with steps that drain the remaining jobs, and run once
 * without faults to establish a baseline. */

#include "scenarios/scn/survive/injection.h"

struct baseline_job {
    struct bytes queue;
    struct bytes body;
};

/* Data collected during the baseline (fault-free) run. */
struct baseline {
    struct arena arena;        /* owns `jobs` */
    struct baseline_job *jobs; /* the jobs whose IDs were returned */
    size_t job_count;
    int64_t retry_us;      /* longest RETRY of any job */
    uint32_t recipients[]; /* per step, bit mask of the clients that received the acknowledged jobs */
};

struct test_scenario {
    struct scenario *scenario; /* steps from index `end` onward drain jobs; see add_drain_steps */
    size_t end;
    bool has_done; /* true if the scenario contains a `done` step */
    struct baseline *baseline;
    const bool *kept; /* for each step, whether to run it; NULL runs all steps */
    int64_t short_us; /* fault duration shorter than RETRY */
    int64_t long_us;  /* fault duration longer than RETRY plus the default node timeout */
};

/* Loads a scenario and runs it without faults. On failure, appends a message to `error` and returns false. */
bool test_scenario_init(struct test_scenario *subject, const char *path, struct buffer *error);
void test_scenario_fini(struct test_scenario *subject);

/* Returns true if the scenario in `text` parses and passes on a simulated cluster. */
bool scenario_run_text(const char *text);

#endif
