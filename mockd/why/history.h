/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_HISTORY_H
#define MOCKD_WHY_HISTORY_H

#include "mockd/why/job_events.h"

/* The life of one job: all events that can explain what became of it, and the sentence that does. A cause is
 * what, when taken away, changes the result: these functions name no fault that made no difference. */
struct job_history {
    struct bytes id;
    const struct job_events *log;     /* the events of all jobs */
    const struct event *events, *end; /* `end` has a time too: what had not happened before, has not yet */
    bool has_beginning;               /* else the log may lack deliveries, as its oldest events are dropped */
    struct buffer *out;               /* where the sentence is written */
    struct buffer *shown;             /* the events that it speaks of, as history_cite writes them */
    const char **advice;              /* set by history_advise; NULL if the caller needs no advice */
};

/* Selects the advice that reports show with the diagnosis. `topic` is a constant that names an "advice:"
 * comment in docs/troubleshooting.md. The last call wins. */
void history_advise(const struct job_history *history, const char *topic);

void history_printf(const struct job_history *history, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Appends " TIME", or " TIME+2" for the third event of that time. The diagram of the page shows these events.
 * NULL adds nothing. */
void history_cite(const struct job_history *history, const struct event *event);

/* Says something about an event, and shows it. */
#define history_print_about(life, event, ...) (history_cite(life, event), history_printf(life, __VA_ARGS__))

enum {
    JITTER_US = 250000, /* a retry time is up to this much shorter or longer */
    MESSAGE_US = 1000,  /* what a message takes from node to node */
};

/* The two arguments of "%.*f s". */
#define SECONDS(us) (us) % 1000000 == 0 ? 0 : 3, (double)(us) / 1e6

#define ACKS "ACKJOB FASTACK DELJOB"

/* Shows an event and the one that began its fault. Returns the step that did, or what else the event says. */
const char *history_cite_cause(const struct job_history *history, const struct event *event);

/* Says that the clock of a node was changed, and shows when that last happened before this event. */
void history_print_clock(const struct job_history *history, const char *node, const struct event *before);

/* The last thing that had happened to a node, if it was down or frozen; or NULL. */
const struct event *history_find_outage(const struct job_history *history, const char *node,
                                        const struct event *before);

/* When the node of an event went down after it; or NULL. */
const struct event *history_down(const struct job_history *history, const struct event *event);

/* By how much the node's clock was set ahead from `begin` to before `end`; negative: it was put back. */
int64_t history_jump_us(const char *node, const struct event *begin, const struct event *end);

/* ---- Messages ---- */

/* A message like this that was sent from `begin` on and had not arrived before `end`; or NULL. Prefers one
 * that a fault has stopped to one that was only on its way. */
const struct event *history_find_missing(const struct job_history *history, struct event_filter filter,
                                         const struct event *begin, const struct event *end);

/* Says `before`, then which messages like this had not arrived, and names each thing without which one would
 * have. Says nothing and returns false if there is none. */
bool history_print_missing(const struct job_history *history, const char *before, struct event_filter filter,
                           const struct event *begin, const struct event *end);

/* True if there is one that was not only on its way. */
bool history_is_stopped(const struct job_history *history, struct event_filter filter,
                        const struct event *begin, const struct event *end);

/* True if what had stopped such a message would have kept one that was sent at `then` from its node until
 * `end`. */
bool history_is_cut(const struct job_history *history, struct event_filter filter, const struct event *begin,
                    const struct event *then, const struct event *end);

/* ---- Requests ---- */

/* What came of a request: its EVENT_REPLY, or the EVENT_HIT of the fault that took it; or NULL. */
const struct event *history_result(const struct job_history *history, const struct event *request,
                                   enum event_kind kind);

/* When the request came, if the node read it only later: EVENT_UNREAD; or NULL. */
const struct event *history_unread(const struct job_history *history, const struct event *request);

/* False if the node did not read the request in time, if a fault replied in its place, or if it refused. */
bool history_was_run(const struct job_history *history, const struct event *request);

/* True if the event is an acknowledgement. One that was not read is none if its client still waited for a
 * job: it was sent in advance. */
bool history_is_ack(const struct job_history *history, const struct event *event);

/* The reply with which the client got the job, or the ID of the one that it added, did not reach it. `job` is
 * what GETJOB or ADDJOB did to the job. Returns false if the reply did reach the client. */
bool history_print_lost_reply(const struct job_history *history, const struct event *job,
                              const struct event *end);

/* Says a request as it was typed, and who sent it: "PAUSE mail out by A.admin". */
void history_print_request(const struct job_history *history, const struct event *request);

/* Says why a node did not run a request. history_was_run is false. */
void history_print_not_run(const struct job_history *history, const struct event *request);

/* Like history_print_missing, for what a node sent because of a request. Says too why it had read the request
 * late, if the messages would have arrived otherwise. */
bool history_print_not_notified(const struct job_history *history, const char *before,
                                struct event_filter filter, const struct event *request,
                                const struct event *end);

/* Describes the fault that kept a GETJOB from receiving a job from `node` (NULL for any) before `end`. Writes
 * nothing and returns false if there was none. */
bool history_print_getjob_fault(const struct job_history *history, const struct event *request,
                                const char *node, const struct event *end);

/* Like history_print_getjob_fault, but names the client and its request first. */
bool history_print_stopped_getjob(const struct job_history *history, const struct event *request,
                                  const char *node, const struct event *end);

/* ---- The job ---- */

/* The new copy that tells the job's RETRY and DELAY; NULL: it is older than the log. */
const struct event *history_first_copy(const struct job_history *history);

/* When the node went down with its copy before `end`; or NULL. */
const struct event *history_lost_copy(const struct job_history *history, const char *node,
                                      const struct event *end);

/* In seconds; 0 if it is not known, or if the job is delivered at most once. */
int64_t history_retry_s(const struct job_history *history);
bool history_is_at_most_once(const struct job_history *history);

/* Says "RETRY 5 s". */
void history_print_retry(const struct job_history *history);

#endif
