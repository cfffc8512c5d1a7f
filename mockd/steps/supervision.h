/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_STEPS_SUPERVISION_H
#define MOCKD_STEPS_SUPERVISION_H

/* mockd's side of the protocol of `mockd supervise`; see conn/services.h. */

#include "mockd/steps/step.h"

#define SUPERVISE_USAGE "supervise NAME REPORT [ARGUMENT]"

/* Runs the control command `supervise`, given the arguments after its name, and replies to `client`. Returns
 * false on invalid arguments (see args.h). */
bool supervision_run_command(struct mockd *cluster, struct client *client, struct args *args);

/* Returns MOCKD_FAILED, and fills in `outcome`, if the test can no longer pass: a node has died, a service
 * has failed or a fault has found none to end. Otherwise, returns 0. */
int supervision_check(struct mockd *cluster, struct step_outcome *outcome);

/* Adds to the failure of a step how often each service has exited by itself, which is a likely cause. */
void supervision_explain_failure(const struct mockd *cluster, struct step_outcome *outcome);

/* The `stopping-count` query, which replies with the number of services that are in their grace period. */
query_fn query_stopping_count;

#endif
