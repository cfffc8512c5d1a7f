/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_CONTROL_SUPERVISE_H
#define MOCKD_HARNESS_CONTROL_SUPERVISE_H

/* mockd's side of the protocol of `mockd supervise`; see conn/services.h. */

#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/steps/args.h"

#define SUPERVISE_USAGE "supervise NAME REPORT [ARGUMENT]"

/* Runs the control command `supervise`, given the arguments after its name, and replies to `client`. Returns
 * false on invalid arguments (see args.h). */
bool supervise_run_command(struct mockd *cluster, struct client *client, struct args *args);

#endif
