/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_DURATION_H
#define MOCKD_BASE_DURATION_H

#include "mockd/base/bytes.h"

/* Durations in scenarios and options: a whole number with the unit us, ms, s, m, h or d, such as "50ms"; at
 * most 36500d. */

/* Returns false if the text is anything else. */
bool duration_parse(struct bytes text, int64_t *duration_us);

/* Appends a duration with the largest unit that leaves a whole number. */
void duration_print(int64_t duration_us, struct buffer *out);

#endif
