/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_WHY_HISTORY_MESSAGES_H
#define MOCKD_HARNESS_WHY_HISTORY_MESSAGES_H

#include "mockd/harness/why/history.h"

/* Finds and describes the faults that kept bus messages from arriving. Each `filter` selects EVENT_SENT
 * events. */

/* Returns a matching message that was sent in [begin, end) but had not arrived by `end`, or NULL. A message
 * stopped by a fault takes precedence over one that was merely in flight. */
const struct log_event *history_find_missing_message(const struct job_history *history,
                                                     struct log_filter filter, const struct log_event *begin,
                                                     const struct log_event *end);

/* Returns true if a matching message was lost, delayed or left unread, rather than merely in flight. */
bool history_has_disrupted_message(const struct job_history *history, struct log_filter filter,
                                   const struct log_event *begin, const struct log_event *end);

/* Returns the event from which to search for missing messages instead of `begin`, so as not to blame a fault
 * or outage that had ended before the event `at`. Skips no message that was still on its way by then. */
const struct log_event *history_skip_ended_faults(const struct job_history *history, struct log_filter filter,
                                                  const struct log_event *begin, const struct log_event *at);

/* Writes `prefix`, then describes a matching message that did not arrive and the fault responsible. Writes
 * nothing if no message is missing. Calls history_give_up if multiple faults stopped the messages. */
void history_print_missing_messages(const struct job_history *history, const char *prefix,
                                    struct log_filter filter, const struct log_event *begin,
                                    const struct log_event *end);

/* Returns the EVENT_HELD or the freeze that is still keeping the message `sent` from its receiver. Returns
 * NULL if the message has arrived, was lost or is merely in flight. */
const struct log_event *history_find_current_blocker(const struct job_history *history,
                                                     const struct log_event *sent);

/* Writes, for example, "SETACK from A to B was blocked (partition A | B)". `stop` is the event that stopped
 * the message, or NULL if it is in flight. */
void history_print_message(const struct job_history *history, const struct log_event *sent,
                           const struct log_event *stop);

/* Returns true if a fault kept the GETJOB `request` from importing a job from the node `holder` before `end`.
 */
bool history_has_getjob_fault(const struct job_history *history, const struct log_event *request,
                              const char *holder, const struct log_event *end);

/* Writes "CLIENT sent GETJOB, but " and describes the fault. history_has_getjob_fault must be true. */
void history_print_failed_getjob(const struct job_history *history, const struct log_event *request,
                                 const char *holder, const struct log_event *end);

#endif
