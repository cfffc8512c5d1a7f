/* SPDX-License-Identifier: MIT */
#ifndef SCN_SURVIVE_ATTEMPT_H
#define SCN_SURVIVE_ATTEMPT_H

/* Runs a scenario once with injected faults and classifies the outcome of its jobs.
 *
 * Unexpected replies do not fail the run. Variables are bound to the actual reply, and steps that use an
 * unset variable are skipped, so a worker acknowledges only the jobs that it received. The remaining jobs are
 * drained after the last step, and again after all faults are cleared. */

#include "scenarios/scn/survive/job_tracker.h"

/* Runs the scenario with `count` faults and returns the worst job outcome. Appends the run's injection points
 * to `points`. Frees *script and replaces it with a transcript that the caller must free (see
 * mockd_transcript). `points` and `script` may be NULL. The first run without faults also fills in
 * subject->baseline, which later runs only read. */
enum job_outcome attempt_run(const struct test_scenario *subject, const struct injection *injections,
                             size_t count, struct injection_points *points, char **script);

#endif
