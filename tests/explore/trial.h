/* SPDX-License-Identifier: MIT */
#ifndef TESTS_EXPLORE_TRIAL_H
#define TESTS_EXPLORE_TRIAL_H

/* Runs a generated scenario and classifies any failure. The following properties are checked:
 *
 * - In the absence of faults, every reply matches docs/internals/disque.md exactly.
 * - After faults, `settle` and `check guarantees` succeed, and every disq call completes by its deadline.
 * - The job states and diagnoses agree with what the clients observed (see oracle.h).
 * - A second run, on the libevent transport, produces the same job states and event log. */

#include "tests/explore/choices.h"
#include "tests/support/durations.h"

/* The result of running a scenario. All strings are empty if the scenario passed. */
struct scenario_result {
    char name[48]; /* short identifier used in file names, such as "job-vanished" */

    /* One-line description, such as "A job vanished." Failures with the same title are assumed to have the
     * same cause, for example the same failed assertion. */
    char title[240];

    char job[48];     /* ID of the job that the oracle objected to, if any */
    char detail[400]; /* comment lines for the saved scenario, which may vary among failures with one title */
};

#define TRIAL_TIMEOUT_US (20 * SECONDS) /* real-time limit for one run, which normally takes milliseconds */

/* Judges a scenario. `timeout_us` is the real-time limit for each run, or 0 for no limit. */
typedef void trial_fn(const struct buffer *scenario, int64_t timeout_us, struct scenario_result *result);

/* Runs the scenario in this process, once on each transport. */
trial_fn trial_run;

/* Calls `trial` in a child process so that crashes and hangs are also reported as failures. Exits if the
 * process cannot be started. */
void trial_run_isolated(trial_fn *trial, const struct buffer *scenario, struct scenario_result *result);

#endif
