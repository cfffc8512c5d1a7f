/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_CONTROL_FIXTURE_QUERIES_H
#define MOCKD_HARNESS_CONTROL_FIXTURE_QUERIES_H

/* Answers the fixtures' questions about the text of steps and cluster options, so that none parses it:
 *
 *     redact LINE                   the part of LINE that an error may show
 *     password NEW ...              the password that a `new` request sets, or nil if it keeps the options
 *     skip-reason OPTIONS NEW ...   why a sweep with OPTIONS cannot serve that request, or nil if it can
 *
 * The request is either one line or several words, as it would be on the control port. No reply has a
 * password that the query did not contain. */

#include "mockd/harness/steps/args.h"

/* Appends the reply and returns true if the words, which must be unsplit, are one of these queries. */
bool fixture_answer_query(const struct args *words, struct buffer *out);

/* Returns the size of the part of `line` that precedes any password. The line may be invalid. */
size_t fixture_get_shown_size(int nodes, struct bytes line);

/* Returns true, and appends the reason, if a test that needs `wanted` cannot use the cluster that
 * `scn sweep --cluster` creates from `sweep_options`. `wanted` must set its nodes and clock. */
bool fixture_must_skip(const struct mockd_options *wanted, const char *sweep_options, struct buffer *reason);

#endif
