/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_REPORT_SAVE_FILTER_H
#define MOCKD_HARNESS_REPORT_SAVE_FILTER_H

/* Selects the recorded events that a saved scenario contains. */

#include "mockd/harness/cluster/recording/recording.h"

/* Returns true if the request is the command `name`. Unless `subcommand` is NULL, it must match as well. */
bool save_is_command(const struct recorded_event *request, const char *name, const char *subcommand);

/* Returns true for a reply or a disconnect, as opposed to a client's action or a step. */
bool save_is_result(const struct recorded_event *event);

/* Sets is_omitted on the events that do not belong in the scenario, and clears it on all others. If
 * `keeps_opens` is true, a replay opens every connection at the recorded time. */
void save_filter_events(struct recording *recording, bool keeps_opens);

/* Also omits each poll that repeats an earlier one with nothing but polls in between. Returns their number.
 */
size_t save_filter_repeated_polls(const struct recording *recording);

#endif
