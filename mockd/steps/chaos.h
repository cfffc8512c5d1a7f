/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_STEPS_CHAOS_H
#define MOCKD_STEPS_CHAOS_H

#include "mockd/steps/step.h"

/* Completes the check that the faults of the latest `chaos` step met the load, which can depend on the jobs
 * that follow the step (see enum chaos_load), and on the queues that `settle` names. Returns 0 or
 * MOCKD_FAILED. */
int chaos_check_load(struct mockd *cluster, const struct mockd_step *settle, struct step_outcome *outcome);

#endif
