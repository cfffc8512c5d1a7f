/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_STEPS_FAULTS_CHAOS_H
#define MOCKD_HARNESS_STEPS_FAULTS_CHAOS_H

#include "mockd/harness/steps/step.h"

/* Fails `settle` if the cluster's first job came after the latest `chaos` step, which then tested no load.
 * Returns 0 or MOCKD_FAILED. */
int chaos_check_load(struct mockd *cluster, struct step_outcome *outcome);

/* Makes a `chaos` step inject no more faults, and removes it from the list of active ones. */
void chaos_stop(struct mockd *cluster, struct mockd_step *step);

#endif
