/* SPDX-License-Identifier: MIT */
#ifndef SCN_SWEEP_TRANSCRIPT_H
#define SCN_SWEEP_TRANSCRIPT_H

/* Shortens a run's transcript, an array with a string for each line of its saved scenario. */

#include "mockd/base/lang/value.h"

/* Appends the part of the transcript around the fault injected by `step`, or all of it if `step` is NULL. */
void transcript_print(struct buffer *out, const struct value *transcript, const char *step);

#define RESEND_MARKER "# Again" /* transcript line that precedes a resend of the target request */

/* Appends a transcript excerpt with a few requests before the fault and `after` requests starting at the
 * fault. If more requests follow, appends their count, e.g. "# 12 more". */
void transcript_print_excerpt(struct buffer *out, const struct value *transcript, const char *step,
                              size_t after);

/* Replaces each job ID in `text` with its variable in the transcript, if it has one. `job_ids` is the reply
 * to `transcript jobs`. */
void transcript_name_jobs(struct buffer *text, const struct value *job_ids);

#endif
