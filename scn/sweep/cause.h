/* SPDX-License-Identifier: MIT */
#ifndef SCN_SWEEP_CAUSE_H
#define SCN_SWEEP_CAUSE_H

/* Extracts the error message of a failed run and computes the signature used to group failures. */

#include "scn/sweep/output.h"
#include "scn/sweep/plan.h"

/* Returns the error message in a test's output, skipping stack traces and test runner boilerplate. If no line
 * is new, falls back to a line that differs from the baseline only in a number, such as "handled 2 of 3".
 * Returns an empty string if the output matches the baseline. */
struct bytes cause_find_error_message(struct bytes output, const struct baseline_output *baseline);

/* Computes the trial's failure signature. `error` is the message returned by cause_find_error_message. */
void cause_set_signature(struct trial *trial, struct bytes error);

#endif
