/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_NODE_EVENT_H
#define MOCKD_NODE_EVENT_H

/* Job lifecycle events, which a node reports to its on_event callback. An event is raised either directly by
 * job_emit_event or by a function that takes it as a reason, such as node_drop_job. */
enum node_event {
    REPLICATION_ABORTED, /* job dropped during replication; must be first (see events_end) */
    ADDED_BY_CLIENT,     /* created by ADDJOB; the ID passed to on_event is embedded in the job */
    ADDJOB_REPLIED,      /* ADDJOB returned the job ID to the client */
    ADDED_REPLICA,
    ADDED_FROM_FILE,
    ADDED_IMPORT, /* imported from another node via YOURJOBS */
    ADDED_DUMMY_ACK,
    QUEUED_BY_DELAY,
    QUEUED_BY_RETRY,
    QUEUED_BY_NACK,
    QUEUED_BY_REQUEST, /* queued at the request of a client (including ADDJOB) or a peer */
    DELIVERED_TO_CLIENT,
    ACKED_BY_CLIENT, /* ACKJOB received, possibly for an unknown job */
    GONE_ACKED,      /* all holders, if any, confirmed the ACK */
    GONE_FASTACK,
    GONE_DELJOB,       /* deleted by a client's DELJOB command */
    GONE_BY_PEER,      /* deleted by a peer or during AOF replay */
    GONE_HANDED_OFF,   /* handed off to other nodes */
    GONE_REPL_TIMEOUT, /* ADDJOB timed out before replication completed */
    GONE_TTL,
    GONE_EVICTED,
    GONE_DISCARDED, /* discarded when the node was flushed or exited */
    EVENT_COUNT
};

#endif
