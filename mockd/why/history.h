/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_HISTORY_H
#define MOCKD_WHY_HISTORY_H

#include "mockd/why/job_events.h"

/* The events relevant to one job, and the buffers that receive its diagnosis. The functions below blame a
 * fault only if the outcome would have been different without it. */
struct job_history {
    struct bytes id;
    const struct job_events *log;     /* index of all jobs' events */
    const struct event *events, *end; /* the job's events; `end` is a sentinel with the cutoff time */
    bool has_start;                   /* false if early deliveries may have been dropped from the log */
    struct buffer *out;               /* diagnosis text */
    struct buffer *citations;         /* cited events, as written by history_cite */
    const char **advice;              /* set by history_set_advice; NULL if the caller needs no advice */
};

/* Selects the advice that reports show with the diagnosis. `topic` is a string constant that matches an
 * "advice:" comment in docs/troubleshooting.md. Each call overrides the previous one. */
void history_set_advice(const struct job_history *history, const char *topic);

void history_printf(const struct job_history *history, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Cites an event as evidence for the HTML report's diagram by appending its timestamp to history->citations.
 * TIME+2 denotes the third event logged at TIME. Does nothing if `event` is NULL. */
void history_cite(const struct job_history *history, const struct event *event);

/* Cites an event and appends formatted text to the diagnosis. */
#define history_report(job, event, ...) (history_cite(job, event), history_printf(job, __VA_ARGS__))

#define SECOND_US INT64_C(1000000)

enum {
    JITTER_US = 250000, /* maximum deviation of a retry timer, in either direction */
    MESSAGE_US = 1000,  /* latency of a message between two nodes */
};

/* Expands to the precision and value arguments for the format "%.*f s". */
#define SECONDS(us) (us) % 1000000 == 0 ? 0 : 3, (double)(us) / 1e6

#define ACKS "ACKJOB FASTACK DELJOB"

/* Cites an event and the fault that caused it. Returns the fault's text, or event->by for other causes. */
const char *history_cite_cause(const struct job_history *history, const struct event *event);

/* Reports that the node's clock was changed, citing the last such change preceding the event `before`. */
void history_print_skew(const struct job_history *history, const char *node, const struct event *before);

/* Returns the "down" or "frozen" event in effect for `node` at the event `before`, or NULL if it was up. */
const struct event *history_find_outage(const struct job_history *history, const char *node,
                                        const struct event *before);

const struct event *history_find_next_down_event(const struct job_history *history,
                                                 const struct event *event);

/* Returns "crashed", "shut down" or "was frozen" to describe a "down" or "frozen" event. */
const char *history_describe_outage(const struct event *outage);

/* Returns the net change to the node's clock in [begin, end). The result is negative if it was set back. */
int64_t history_clock_shift_us(const char *node, const struct event *begin, const struct event *end);

/* ---- Messages ---- */

/* Returns a matching message that was sent in [begin, end) but had not arrived by `end`, or NULL. A message
 * stopped by a fault takes precedence over one that was merely in flight. */
const struct event *history_find_missing_message(const struct job_history *history,
                                                 struct event_filter filter, const struct event *begin,
                                                 const struct event *end);

/* Writes `prefix`, then describes the matching messages that did not arrive and the faults responsible.
 * Writes nothing and returns false if no message is missing. */
bool history_print_missing_messages(const struct job_history *history, const char *prefix,
                                    struct event_filter filter, const struct event *begin,
                                    const struct event *end);

/* Returns true if a matching message was lost, delayed or left unread, rather than merely in flight. */
bool history_has_disrupted_message(const struct job_history *history, struct event_filter filter,
                                   const struct event *begin, const struct event *end);

/* Returns true if a fault that stopped a matching message would also block one sent at `then` until `end`. */
bool history_would_disrupt_message(const struct job_history *history, struct event_filter filter,
                                   const struct event *begin, const struct event *then,
                                   const struct event *end);

/* ---- Requests ---- */

/* Returns the request's EVENT_REPLY or EVENT_HIT, as selected by `kind`, or NULL if there is none. */
const struct event *history_find_result(const struct job_history *history, const struct event *request,
                                        enum event_kind kind);

/* Returns the EVENT_UNREAD that marks the request's arrival if the node read it late, or NULL otherwise. */
const struct event *history_find_unread_event(const struct job_history *history, const struct event *request);

/* Returns true if the node executed the request, and false if it was unread, intercepted or rejected. */
bool history_request_was_executed(const struct job_history *history, const struct event *request);

/* Returns true if the event acknowledges the job. An unread acknowledgment is ignored if the client was still
 * blocked in GETJOB, because it must have been pipelined before the job was delivered. */
bool history_event_is_ack(const struct job_history *history, const struct event *event);

/* Returns true if the reply to GETJOB or ADDJOB had not reached the client by `end`. `job` is the state
 * change caused by that command. */
bool history_is_reply_lost(const struct job_history *history, const struct event *job,
                           const struct event *end);

/* Reports that such a reply was lost. Writes nothing and returns false if the client received it. */
bool history_print_lost_reply(const struct job_history *history, const struct event *job,
                              const struct event *end);

/* Writes a request and its sender, for example "PAUSE mail out by A.admin". */
void history_print_request(const struct job_history *history, const struct event *request);

/* Explains why the node did not execute a request. Call only if history_request_was_executed returned false.
 */
void history_print_unexecuted_request(const struct job_history *history, const struct event *request);

/* Like history_print_missing_messages, but for the messages triggered by `request`. If those messages were
 * missing only because the node read the request late, also reports that delay. */
bool history_print_missed_notification(const struct job_history *history, const char *prefix,
                                       struct event_filter filter, const struct event *request,
                                       const struct event *end);

/* Returns true if a fault kept a GETJOB from receiving a job from `node` (any node if NULL) before `end`. */
bool history_has_getjob_fault(const struct job_history *history, const struct event *request,
                              const char *node, const struct event *end);

/* Describes that fault. Writes nothing and returns false if there was none. */
bool history_print_getjob_fault(const struct job_history *history, const struct event *request,
                                const char *node, const struct event *end);

/* Names the client and its request, and then describes the fault, which must exist. */
void history_print_failed_getjob(const struct job_history *history, const struct event *request,
                                 const char *node, const struct event *end);

/* ---- The job ---- */

/* Returns the event that created the job, which records its RETRY and DELAY, or NULL if it was not logged. */
const struct event *history_find_creation_event(const struct job_history *history);

/* Returns the node's last "down" event before `end`, or NULL if the node held no replica at that time. */
const struct event *history_find_replica_loss(const struct job_history *history, const char *node,
                                              const struct event *end);

/* Returns the job's RETRY in seconds, or 0 if it is unknown or the job is an at-most-once job. */
int64_t history_get_retry_seconds(const struct job_history *history);
bool history_is_at_most_once(const struct job_history *history);

/* Writes the job's retry period, for example "RETRY 5 s". */
void history_print_retry(const struct job_history *history);

#endif
