/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_NODE_EVENT_H
#define MOCKD_MODEL_NODE_EVENT_H

struct client;
struct job;
struct job_id;

/* Job lifecycle events, which a node reports to its on_event callback. An event is raised either directly or
 * by a function that takes it as a reason, such as node_drop_job. */
enum node_event {
    /* Events about one of the node's replicas, raised with job_emit_event. */
    REPLICATION_ABORTED, /* ADDJOB failed during replication; must be first (see events_end) */
    ADDED_BY_CLIENT,     /* created by ADDJOB */
    ADDJOB_REPLIED,      /* the job ID was written to a reply, which has yet to be sent */
    ADDED_REPLICA,
    ADDED_FROM_FILE,
    ADDED_IMPORT, /* imported from another node via YOURJOBS */
    ADDED_DUMMY_ACK,
    QUEUED_BY_DELAY,
    QUEUED_BY_RETRY,
    QUEUED_BY_NACK,
    QUEUED_BY_REQUEST,   /* queued at the request of a client (including ADDJOB) or a peer */
    DELIVERED_TO_CLIENT, /* written to a GETJOB reply, which has yet to be sent */
    MARKED_ACKED,        /* changed to JOB_ACKED by ACKJOB or SETACK */
    ADDED_TO_MESSAGE,    /* copied into a REPLJOB or YOURJOBS message */
    LEFT_IN_FILE,        /* the node is going down, and its append-only file contains the job */
    GONE_ACKED,          /* all holders, if any, confirmed the ACK */
    GONE_FASTACK,
    GONE_DELJOB,       /* deleted by a client's DELJOB command */
    GONE_BY_PEER,      /* deleted by a peer or during AOF replay */
    GONE_HANDED_OFF,   /* handed off to other nodes */
    GONE_REPL_TIMEOUT, /* ADDJOB timed out before replication completed */
    GONE_TTL,
    GONE_EVICTED,
    GONE_DISCARDED, /* discarded when the node was flushed or exited */

    /* Events about a job that the node does not necessarily hold, raised with node_event. */
    ACKED_BY_CLIENT, /* ACKJOB or FASTACK was executed, whether or not it had any effect */
    ADDJOB_REPLY_SENT,
    GETJOB_REPLY_SENT,
    REPLY_DESTROYED,   /* a fault or a closed connection prevented one of those replies from being sent */
    GONE_FROM_MESSAGE, /* follows ADDED_TO_MESSAGE when the message has been handled or dropped */
    GONE_FROM_FILE, /* follows LEFT_IN_FILE when the node has restarted, whether or not it loaded the job */
    GONE_FROM_FILE_TTL, /* replaces GONE_FROM_FILE if the job expired while the node was down */
    DELETION_POSTPONED, /* a job's deletion is waiting to be written to the append-only file */
    DELETION_WRITTEN,   /* one of these two follows DELETION_POSTPONED */
    DELETION_DISCARDED,
    EVENT_COUNT
};

/* Called for each node event. `replica` is NULL for an event that is raised with node_event. */
typedef void node_event_fn(void *ctx, enum node_event event, const struct job_id *id, struct job *replica);

/* The actions that tell the automatic clock what a client does with jobs. */
enum worker_event {
    WORKER_RECEIVED_JOB, /* the whole reply to GETJOB has been sent */
    WORKER_SENT_WORKING,
    WORKER_FOUND_NO_JOB, /* GETJOB blocked or returned nothing */
    WORKER_FINISHED_JOB, /* sent ACKJOB, NACK or a similar command, whether or not it had any effect */
};

/* Called for each worker event. `id` is NULL except for WORKER_RECEIVED_JOB and WORKER_SENT_WORKING. */
typedef void node_worker_fn(void *ctx, enum worker_event event, const struct client *client,
                            const struct job_id *id);

#endif
