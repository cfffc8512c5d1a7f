/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_STEPS_SUPERVISION_H
#define MOCKD_HARNESS_STEPS_SUPERVISION_H

/* What steps know of the services that `mockd supervise` runs; see conn/services.h. */

#include "mockd/harness/steps/step.h"

enum service_event { SERVICE_STARTED, SERVICE_SIGNALED, SERVICE_ENDED };

/* Parses the name of a service. Returns false if it is invalid (see args.h). */
bool supervision_parse_name(struct args *args, const char **name);

/* Runs the `supervised` step, which puts the event in the log and the recording. */
void supervision_run_event(struct mockd *cluster, const char *name, enum service_event event);

/* Returns MOCKD_FAILED, and fills in `outcome`, if the test can no longer pass: a node has died, a service
 * has failed or a fault has found none to end. Otherwise, returns 0. */
int supervision_check(struct mockd *cluster, struct step_outcome *outcome);

/* Adds to the failure of a step how often each service has exited by itself, which is a likely cause. */
void supervision_explain_failure(const struct mockd *cluster, struct step_outcome *outcome);

#endif
