/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_LANG_REGEX_LIMITS_H
#define MOCKD_BASE_LANG_REGEX_LIMITS_H

/* Limits on a user's regex. regcomp writes out each repetition, recurses on each operator, and needs memory
 * for every pair of operators, so a short regex can exhaust the stack or the memory. */

#include "mockd/base/bytes.h"

/* Returns a message that names the limit that an extended regex exceeds, or NULL. Syntax errors are left to
 * regcomp. */
const char *regex_check_limits(struct bytes regex);

#endif
