/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_MATCH_H
#define SCN_RUNNER_MATCH_H

/* Compares replies with what is expected. */

#include "mockd/base/pattern.h"

/* The variable that has the ID of this job, without its $; or NULL. */
const char *job_find_name(const struct vars *vars, struct bytes id);

/* True if the value matches. Then the pattern's new names are bound; otherwise none is. A job that has a name
 * matches no new one, which is likely to be misspelt. */
bool pattern_matches(const struct pattern *pattern, const struct value *value, struct vars *vars);

/* Adds the place where a value that does not match first differs, such as "at [1][2]: expected …, got …".
 * Indexes count from 0. Adds nothing if the whole reply
 * differs, unless both are arrays. */
void pattern_explain(const struct pattern *pattern, const struct value *value, struct vars *vars,
                     struct buffer *out);

#endif
