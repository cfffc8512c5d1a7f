/* SPDX-License-Identifier: MIT */
#ifndef SCN_SWEEP_VERDICT_H
#define SCN_SWEEP_VERDICT_H

/* Compares a run with one without a fault. */

#include "mockd/base/value.h"
#include "scenarios/scn/sweep/plan.h"

/* Compares two replies of the control port to `jobs`, queue by queue: bodies may differ each time, but as
 * many jobs must be added and delivered. Adds what is wrong to `why`. */
enum trial_result verdict_of_jobs(const struct value *usual, const struct value *now, struct buffer *why);

/* What a test prints without a fault, in one or more runs. All zero: nothing. */
struct baseline_output {
    struct buffer patterns; /* the patterns of all lines, see verdict_add_pattern */
    struct buffer constant; /* the lines that were the same in all runs, such as "handled 3 of 3" */
    struct buffer changing; /* the patterns of the others, such as "took # ms" */
};

void baseline_output_add(struct baseline_output *usual, struct bytes output);
void baseline_output_fini(struct baseline_output *usual);

/* Appends the lines of an output, with `#` in place of each word that has a digit: addresses, IDs and times.
 */
void verdict_add_pattern(struct buffer *patterns, struct bytes output);

/* True if the test prints this line without a fault too; or one that differs in numbers that change anyway.
 */
bool verdict_is_in_baseline(struct bytes line, const struct baseline_output *usual);

/* True if the test prints nothing like this without a fault, whatever the numbers are. */
bool verdict_is_new(struct bytes line, const struct baseline_output *usual);

/* Appends the lines that are not usual. Leaves out where an exception passed, and code: indented lines that
 * begin with `at`, `File` and the like. */
void verdict_add_new_lines(struct buffer *out, struct bytes output, const struct baseline_output *usual);

/* Appends the sentences of a reply to `why`, one a line, each once. `jobs` is the reply that has the bodies.
 */
void verdict_add_reasons(struct buffer *out, const struct value *why, const struct value *jobs);

/* True if the request that the fault of this step has hit was sent a second time, though a run without a
 * fault never sends such a request twice. Both are transcripts. */
bool verdict_was_resent(const struct value *transcript, const struct value *usual, const char *step);

/* Appends what was said when the fault of this step struck; everything if `step` is NULL. `transcript` is the
 * reply of the control port. Without `shows_others` clients that were connected before, and were not hit, are
 * left out. */
void verdict_add_transcript(struct buffer *out, const struct value *transcript, const char *step,
                            bool shows_others);

#define SENT_AGAIN "# Again" /* is the line before a request that the fault has hit when it comes again */

/* Appends the lines of some requests before the fault, and of `after` requests from it on; and how many were
 * left out then: "# 12 more". */
void verdict_add_excerpt(struct buffer *out, const struct value *transcript, const char *step, size_t after);

#endif
