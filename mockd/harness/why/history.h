/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_WHY_HISTORY_H
#define MOCKD_HARNESS_WHY_HISTORY_H

#include "mockd/base/time_units.h"
#include "mockd/harness/why/job_events.h"

/* The events relevant to one job, and the outputs to which the rules write the diagnosis. */
struct job_history {
    struct bytes id;
    const struct ledger_job *record;      /* never NULL for a job that is lost or left over */
    const struct job_events *log;         /* index of all jobs' events */
    const struct job_event_group *group;  /* the job's entry in that index */
    const struct log_event *events, *end; /* the job's events; end->at_us is the cutoff time */
    bool has_start;                       /* false if early deliveries may have been dropped from the log */
    int deliveries;                       /* number of deliveries among `events` */
    struct buffer *out;                   /* diagnosis text */
    struct buffer *citations;             /* cited events, as written by history_cite */
    const char **advice;                  /* set by history_set_advice; NULL if the caller needs no advice */
    bool *has_given_up;                   /* set by history_give_up; NULL for a note, which has no fallback */
};

enum { JITTER_US = 250000 }; /* maximum deviation of a retry timer, in either direction */

#define ACKS "ACKJOB FASTACK DELJOB" /* the commands that count as an acknowledgment */

/* The states in which a node holds a replica of the job. */
#define REPLICA_STATES "wait-repl active queued acked"

/* Returns a history of all events, for a note that is not about one job. */
struct job_history history_of_log(const struct log *log, struct buffer *out, struct buffer *citations);

/* Returns the first matching event in the whole history, or NULL. */
const struct log_event *history_find(const struct job_history *history, struct log_filter filter);

/* ---- Writing the diagnosis ---- */

/* Selects the advice that reports show with the diagnosis. `topic` is a string constant that matches an
 * "advice:" comment in docs/troubleshooting.md. Each call overrides the previous one. */
void history_set_advice(const struct job_history *history, const char *topic);

/* Records that no single cause can be named with confidence, so that fallback.c replaces the diagnosis. */
void history_give_up(const struct job_history *history);

/* Discards the text and the citations that have been written so far. */
void history_clear(const struct job_history *history);

[[gnu::format(printf, 2, 3)]]
void history_printf(const struct job_history *history, const char *format, ...);

/* Adds the timestamp of `event` to history->citations, which selects the events shown in the HTML report's
 * diagram. TIME+2 denotes the third event logged at TIME. Does nothing if `event` is NULL. */
void history_cite(const struct job_history *history, const struct log_event *event);

bool history_is_cited(const struct job_history *history, const struct log_event *event);

/* Cites an event and appends formatted text to the diagnosis. */
#define history_report(job, event, ...) (history_cite(job, event), history_printf(job, __VA_ARGS__))

/* Expands to the precision and value arguments for the format "%.*f s". */
#define SECONDS(us) (us) % SECOND_US == 0 ? 0 : 3, (double)(us) / SECOND_US

/* Returns true if the history was cut off at the job's expiry, rather than at the current time. */
bool history_ends_at_expiry(const struct job_history *history);

/* Returns `past` if the history ends with the job's expiry, or `present` if the job still exists. */
const char *history_select_tense(const struct job_history *history, const char *present, const char *past);

/* ---- Faults ---- */

/* Returns true if `fault` starts a connection or link fault that had not ended before the event `begin`. A
 * link fault that ended before the job was first queued counts only if it hit a message about the job. */
bool history_is_active_fault(const struct job_history *history, const struct log_event *fault,
                             const struct log_event *begin);

/* Returns the "begins" event of the fault that caused `event`, or NULL if the log contains none. */
const struct log_event *history_find_fault_start(const struct job_history *history,
                                                 const struct log_event *event);

/* Cites `event` and the fault that caused it. Returns the fault's step text, or event->by if the cause was
 * not a fault. */
const char *history_cite_cause(const struct job_history *history, const struct log_event *event);

/* ---- Nodes ---- */

#define OUTAGES "down frozen" /* the words of an EVENT_NODE that starts an outage */

/* If `node` was down or frozen just before the event `before`, returns the event that started the outage.
 * Returns NULL if the node was running. */
const struct log_event *history_find_outage(const struct job_history *history, const char *node,
                                            const struct log_event *before);

/* Returns the first "down" event of event->node at or after `event`, or NULL. */
const struct log_event *history_find_next_down_event(const struct job_history *history,
                                                     const struct log_event *event);

/* Returns a verb phrase, such as "crashed" or "was frozen", for the event that started an outage. */
const char *history_describe_outage(const struct log_event *outage);

/* ---- The job ---- */

/* Returns the job's creation event, which records the queue, RETRY and DELAY, or NULL if none was logged. */
const struct log_event *history_find_creation_event(const struct job_history *history);

/* Returns the job's first enqueue, or history->end if it was never queued. */
const struct log_event *history_find_first_enqueue(const struct job_history *history);

/* Returns the job's last delivery (the state change made by GETJOB) before the event `before`, or NULL. */
const struct log_event *history_find_last_delivery(const struct job_history *history,
                                                   const struct log_event *before);

/* Returns the first event with a timestamp after the job was lost, or history->end if there is none. */
const struct log_event *history_find_event_after_loss(const struct job_history *history);

/* Returns the job's RETRY, or 0 if it is unknown or the job is an at-most-once job. */
int64_t history_get_retry_us(const struct job_history *history);

/* Returns a tenth of RETRY. A delay of up to this length is too short to be blamed for a redelivery. */
int64_t history_get_tolerance_us(const struct job_history *history);

bool history_is_at_most_once(const struct job_history *history);

/* Writes the job's retry period, for example "RETRY 5 s". */
void history_print_retry(const struct job_history *history);

/* ---- Replicas ---- */

/* Finds a replica that is still in one of `states` on a node that has not gone down. Considers only the last
 * state change on each node, and returns the first match at or after `begin`, or NULL. */
const struct log_event *history_find_surviving_replica(const struct job_history *history,
                                                       const struct log_event *begin, const char *states);

/* Like history_find_surviving_replica, but finds a replica that was in one of `states` when its node went
 * down, and that the node has not restored since. */
const struct log_event *history_find_lost_replica(const struct job_history *history,
                                                  const struct log_event *begin, const char *states);

/* The enqueue that led to a delivery. If YOURJOBS transferred the job, the origin is the exporting node. */
struct origin {
    const struct log_event *enqueue; /* enqueue on the origin node, or NULL if it is not in the log */
    const struct log_event *dequeue; /* event in which the origin node delivered or exported the job */
};

/* Returns the origin of `delivery`, ignoring any YOURJOBS transfer that arrived before `since`. */
struct origin history_trace_delivery(const struct job_history *history, const struct log_event *delivery,
                                     const struct log_event *since);

/* Returns the enqueue that led to `delivery`, or NULL if that enqueue is not in the log. If the job moved
 * between nodes via YOURJOBS, returns the enqueue on the first exporting node. */
const struct log_event *history_find_original_enqueue(const struct job_history *history,
                                                      const struct log_event *delivery);

#endif
