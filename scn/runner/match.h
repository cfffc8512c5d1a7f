/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_MATCH_H
#define SCN_RUNNER_MATCH_H

/* Matching of replies against expected patterns. */

#include "mockd/base/lang/pattern.h"

/* Returns the name of the variable bound to `id`, or NULL if there is none or `id` is not a job ID. */
const char *vars_find_job_name(const struct vars *vars, struct bytes id);

/* Returns true if `value` matches `pattern`. A set matches if any assignment of its items to elements makes
 * the whole pattern match, and new variables are bound only in that case. A job ID that is already bound
 * never matches a new variable, because the new name is probably a typo. */
bool pattern_matches(const struct pattern *pattern, const struct value *value, struct vars *vars);

/* Appends a description of the first mismatch, such as "at [1][2]: expected 1, got 2", to `out`. Indexes are
 * 0-based. Appends nothing for a top-level mismatch, unless both sides are arrays, or are strings that differ
 * in a non-ASCII character. */
void pattern_explain(const struct pattern *pattern, const struct value *value, struct vars *vars,
                     struct buffer *out);

#endif
