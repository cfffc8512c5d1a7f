/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_CLIENT_STEPS_H
#define SCN_RUNNER_CLIENT_STEPS_H

/* Steps that drive the C client library: `client w nodes=A`, `w: getjob mail`, `w? node` and `w<`. */

#include "scenarios/scn/runner/run.h"
#include "scenarios/scn/runner/steps.h"

line_parse_fn client_parse, call_parse, client_query_parse;
line_run_fn client_run, call_run, client_query_run, collect_run;

#endif
