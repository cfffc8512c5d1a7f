/* SPDX-License-Identifier: MIT */
#ifndef SCN_SWEEP_OUTPUT_H
#define SCN_SWEEP_OUTPUT_H

/* Compares what the test printed in a trial with what it printed in the baseline runs. */

#include "mockd/base/bytes.h"

/* The output of one or more baseline runs. A zero-initialized struct is empty. */
struct baseline_output {
    struct buffer patterns; /* patterns of all lines; see output_add_pattern */
    struct buffer constant; /* lines that were identical in every run, e.g. "handled 3 of 3" */
    struct buffer changing; /* patterns of the lines that varied between runs, e.g. "took # ms" */
};

void baseline_output_add(struct baseline_output *baseline, struct bytes output);
void baseline_output_fini(struct baseline_output *baseline);

/* Appends `output`, replacing each word that contains a digit with `#` to mask addresses, IDs and times. */
void output_add_pattern(struct buffer *patterns, struct bytes output);

/* Appends `text`, masking the random field of each job ID, which differs in every run. */
void output_add_with_masked_ids(struct buffer *out, struct bytes text);

/* Returns true if the baseline contains `line`, ignoring the random field of job IDs, and numbers that vary
 * between baseline runs. */
bool baseline_output_contains(struct bytes line, const struct baseline_output *baseline);

/* Returns true if no baseline line matches `line`, even when all numbers are ignored. */
bool output_is_unseen_line(struct bytes line, const struct baseline_output *baseline);

/* Appends the lines of `output` that are not in the baseline. Omits stack traces and source excerpts, such as
 * indented lines that start with `at` or `File`. */
void output_add_diff(struct buffer *out, struct bytes output, const struct baseline_output *baseline);

#endif
