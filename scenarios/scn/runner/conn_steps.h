/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_CONN_STEPS_H
#define SCN_RUNNER_CONN_STEPS_H

/* The steps on connections, such as `A.worker> GETJOB FROM mail`. A connection is opened when it is first
 * used. If it was lost, the next command opens it again. */

#include "scenarios/scn/runner/run.h"
#include "scenarios/scn/runner/steps.h"

line_parse_fn send_parse, raw_parse;
line_run_fn send_run, raw_run, recv_run, close_run;

#endif
