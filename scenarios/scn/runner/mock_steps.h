/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_MOCK_STEPS_H
#define SCN_RUNNER_MOCK_STEPS_H

/* The steps that mockd runs, such as `partition A | B`. The runner passes their words on
 * to mockd/steps. */

#include "scenarios/scn/runner/run.h"
#include "scenarios/scn/runner/steps.h"

bool is_mock_step(struct bytes word);
line_parse_fn mock_step_parse;
line_run_fn mock_step_run;

/* At the end of a scenario: fails the run if a fault was not used, or a client still runs in the background.
 */
bool faults_check_end(struct run *run);

#endif
