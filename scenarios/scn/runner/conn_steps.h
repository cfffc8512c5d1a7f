/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_CONN_STEPS_H
#define SCN_RUNNER_CONN_STEPS_H

/* Steps that use a direct connection to a node, such as `A.worker> GETJOB FROM mail`. Connections are opened
 * on first use, and a lost connection is reopened by the next command. */

#include "scenarios/scn/runner/run.h"
#include "scenarios/scn/runner/steps.h"

line_parse_fn send_parse, raw_parse;
line_run_fn send_run, raw_run, recv_run, close_run;

#endif
