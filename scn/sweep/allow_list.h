/* SPDX-License-Identifier: MIT */
#ifndef SCN_SWEEP_ALLOW_LIST_H
#define SCN_SWEEP_ALLOW_LIST_H

/* The list of known failures, from --allow and --allow-file.
 *
 * An entry specifies a result, a fault and a command, such as `added-twice reply-lost at ADDJOB`. Each part
 * is optional, so `added-twice` and `hung at GETJOB` are also valid. The file contains one entry per line,
 * and lines that start with # are comments. Case is ignored. */

#include "scn/sweep/plan.h"

/* These functions mark each failed trial that matches an entry as allowed. If an entry is invalid, they set
 * `error` and return false. They can also be called before any trial has run, to validate the entries. */
bool allow_list_apply_option(const struct plan *plan, struct bytes entries, struct buffer *error);
bool allow_list_apply_file(const struct plan *plan, struct bytes contents, const char *path,
                           struct buffer *error);

/* Adds an entry for each new failure. Removes entries that match no failure, unless `keep_unused` is set. */
void allow_list_update(const struct plan *plan, struct buffer *entries, bool keep_unused);

#endif
