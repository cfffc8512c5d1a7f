/* SPDX-License-Identifier: MIT */
#ifndef SCN_SWEEP_ALLOW_LIST_H
#define SCN_SWEEP_ALLOW_LIST_H

/* Failures that are no news.
 *
 * An entry is a result, a fault and a command, such as `added-twice reply-lost at ADDJOB`, or a part of that,
 * such as `added-twice` or `hung at GETJOB`. In the file of --allow-file each has a line; lines that begin
 * with # are comments. */

#include "scenarios/scn/sweep/plan.h"

/* Marks the failed trials that an entry names. `separator` is between the entries. Returns false and an error
 * if one makes no sense; `where` is the option or the file. It may be called before the trials are run, to
 * check the entries. */
bool allow_list_apply(const struct plan *plan, struct bytes entries, char separator, const char *where,
                      struct buffer *error);

/* Adds the failures that the entries do not name. Drops entries that name no failure, unless `keeps_all`. */
void allow_list_update(const struct plan *plan, struct buffer *entries, bool keeps_all);

#endif
