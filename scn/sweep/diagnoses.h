/* SPDX-License-Identifier: MIT */
#ifndef SCN_SWEEP_DIAGNOSES_H
#define SCN_SWEEP_DIAGNOSES_H

/* Rewords the diagnoses of `why` for the report of a failed trial. */

#include "mockd/base/lang/value.h"

/* Appends each diagnosis in a `why` reply on its own line. Job bodies are looked up in `jobs`. */
void diagnoses_print(struct buffer *out, const struct value *why, const struct value *jobs);

#endif
