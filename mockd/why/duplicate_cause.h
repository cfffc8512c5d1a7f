/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_DUPLICATE_CAUSE_H
#define MOCKD_WHY_DUPLICATE_CAUSE_H

#include "mockd/why/history.h"

/* Determines why a job was delivered twice. why_duplicate.c turns the result into text. */

/* The events around two consecutive deliveries. The fields after `requeue` are set only if a retry timer
 * caused the requeue. */
struct redelivery {
    const struct log_event *prev;    /* the earlier delivery */
    const struct log_event *cur;     /* the later delivery */
    const struct log_event *requeue; /* the later of the two enqueues; may be NULL for CAUSE_UNKNOWN */
    bool was_queued_twice;           /* true if both enqueues happened before `prev` */

    /* The reply to the GETJOB of `prev` counts as lost unless it reached the worker before this event. */
    const struct log_event *reply_deadline;

    /* The first requeue by the retry timer. Differs from `requeue` only if the job then left the queue
     * without being delivered. */
    const struct log_event *first_requeue;

    /* The worker's requests. A field is NULL if the worker sent no such request. */
    const struct log_event *working; /* the last WORKING that a node read before `requeue` */
    const struct log_event *ack;     /* the first acknowledgment of `prev`, whether or not it was executed */
};

enum duplicate_cause {
    CAUSE_UNKNOWN,            /* the log lacks the events that would explain the redelivery */
    CAUSE_UNEXPLAINED,        /* no rule applies, or there are multiple causes */
    CAUSE_CLIENT_REQUEST,     /* a client sent NACK or ENQUEUE */
    CAUSE_TRANSFER_BLOCKED,   /* a fault delayed the first delivery until the job was requeued */
    CAUSE_ACK_NOT_PROPAGATED, /* the acknowledgment did not reach the requeuing node */
    CAUSE_ACK_NOT_EXECUTED,
    CAUSE_REPLY_LOST,  /* the worker never received the first delivery */
    CAUSE_ABANDONED,   /* the automatic clock stopped waiting for a job that nobody touched */
    CAUSE_OUTAGE,      /* the worker's node went down or froze */
    CAUSE_SLOW_WORKER, /* `culprit` is the worker's late acknowledgment, or NULL if none is known */
};

struct duplicate_diagnosis {
    enum duplicate_cause cause;
    const struct log_event *culprit; /* the request or outage to blame, if any */
    bool led_to_requeue; /* true if the diagnosis should end with the requeue that the cause led to */
};

/* Returns why the job was delivered at `cur` after its delivery at `prev`, and fills in `redelivery`. */
struct duplicate_diagnosis duplicate_diagnose(const struct job_history *history, const struct log_event *prev,
                                              const struct log_event *cur, struct redelivery *redelivery);

#endif
