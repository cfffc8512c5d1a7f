/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_HISTORY_MESSAGES_H
#define MOCKD_WHY_HISTORY_MESSAGES_H

#include "mockd/why/history.h"

/* Finds and describes the faults that kept bus messages from arriving. A fault is blamed only if the outcome
 * would have been different without it. Each `filter` selects EVENT_SENT events. */

/* Returns a matching message that was sent in [begin, end) but had not arrived by `end`, or NULL. A message
 * stopped by a fault takes precedence over one that was merely in flight. */
const struct event *history_find_missing_message(const struct job_history *history,
                                                 struct event_filter filter, const struct event *begin,
                                                 const struct event *end);

/* Returns true if a matching message was lost, delayed or left unread, rather than merely in flight. */
bool history_has_disrupted_message(const struct job_history *history, struct event_filter filter,
                                   const struct event *begin, const struct event *end);

/* Returns true if a fault that stopped a matching message in [begin, end) would also have kept one sent at
 * the event `send_point` from arriving by `end`. */
bool history_would_disrupt_message(const struct job_history *history, struct event_filter filter,
                                   const struct event *begin, const struct event *send_point,
                                   const struct event *end);

/* Writes `prefix`, then describes the matching messages that did not arrive and the faults responsible.
 * Writes nothing if no message is missing. */
void history_print_missing_messages(const struct job_history *history, const char *prefix,
                                    struct event_filter filter, const struct event *begin,
                                    const struct event *end);

#endif
