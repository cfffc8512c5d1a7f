/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_WHY_HISTORY_REQUESTS_H
#define MOCKD_HARNESS_WHY_HISTORY_REQUESTS_H

#include "mockd/harness/why/history.h"

/* Finds and describes the outcomes of client requests and their replies. */

/* ---- Requests ---- */

/* Returns the last request that a node read from the client of `event` before that event, or NULL. Unless
 * `command` is NULL, considers only requests with that name. */
const struct log_event *history_find_request(const struct job_history *history, const struct log_event *event,
                                             const char *command);

/* Returns the request's EVENT_REPLY or EVENT_HIT, as selected by `kind`, or NULL if there is none. */
const struct log_event *history_find_result(const struct job_history *history,
                                            const struct log_event *request, enum log_event_kind kind);

/* Returns the event in which the connection closed before `request` got a reply, or NULL. */
const struct log_event *history_find_disconnect(const struct job_history *history,
                                                const struct log_event *request);

/* Returns true if `event` is a request that acknowledges the job. An unread request does not count if the
 * client was still blocked in GETJOB, because the client pipelined that request before receiving the job. */
bool history_event_is_ack(const struct job_history *history, const struct log_event *event);

/* Returns the first acknowledgment of the job in [begin, end) that a node executed, or NULL. */
const struct log_event *log_find_executed_ack(const struct log_event *begin, const struct log_event *end);

/* Explains why the node did not execute `request`. request_was_executed must be false. */
void history_print_unexecuted_request(const struct job_history *history, const struct log_event *request);

/* ---- Replies ---- */

/* Returns true if the reply to a GETJOB or ADDJOB had not reached the client by `end`. `change` is the
 * EVENT_JOB that the command caused. */
bool history_is_reply_lost(const struct job_history *history, const struct log_event *change,
                           const struct log_event *end);

/* Explains why the reply was lost or late. history_is_reply_lost must be true for the same arguments. */
void history_print_lost_reply(const struct job_history *history, const struct log_event *change,
                              const struct log_event *end);

/* ---- PAUSE ---- */

/* Returns the first EVENT_PAUSE that kept the job's queue in one of `states`, such as "out all", at any time
 * from the event `begin` until just before `end`, or NULL. Pass the same event twice for the state at that
 * moment. Considers only `node`, or every node if it is NULL. */
const struct log_event *history_find_pause(const struct job_history *history, const char *states,
                                           const char *node, const struct log_event *begin,
                                           const struct log_event *end);

/* Writes, for example, "the queue is paused (PAUSE mail out by A.admin)". `verb` is "is" or "was". */
void history_print_pause(const struct job_history *history, const char *verb, const struct log_event *pause);

#endif
