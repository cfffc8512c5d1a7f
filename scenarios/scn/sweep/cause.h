/* SPDX-License-Identifier: MIT */
#ifndef SCN_SWEEP_CAUSE_H
#define SCN_SWEEP_CAUSE_H

/* What went wrong in a run that failed: the headline of a failure, and which failures are the same one. */

#include "scenarios/scn/sweep/plan.h"
#include "scenarios/scn/sweep/verdict.h"

/* Returns the line in which a test says why it has failed, in the manner of many languages and test runners:
 * the message of an exception rather than its stack. If all lines are like those without a fault, it is one
 * with another number, such as "handled 2 of 3". It is empty if the test has printed nothing else than usual.
 */
struct bytes cause_find_error(struct bytes output, const struct baseline_output *usual);

/* Sets trial->cause. `error` is the result of cause_find_error. */
void cause_write(struct trial *trial, struct bytes error);

#endif
