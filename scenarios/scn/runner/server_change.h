/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_SERVER_CHANGE_H
#define SCN_RUNNER_SERVER_CHANGE_H

/* Steps that change a server for all of its clients, and for longer than the scenario: CONFIG SET, CLUSTER
 * FORGET, SHUTDOWN and the like. scn does not run them on a cluster that it has not started itself. */

#include "scenarios/scn/runner/scenario.h"

/* The line of the first such step, or 0. A step counts in doubt: if a variable names its command, or raw
 * bytes may be a part of one. */
int server_change_line(const struct scenario *scenario);

#endif
