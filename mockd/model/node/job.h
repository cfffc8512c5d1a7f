/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_NODE_JOB_H
#define MOCKD_MODEL_NODE_JOB_H

#include "mockd/base/age_list.h"
#include "mockd/base/map.h"
#include "mockd/model/node/event.h"
#include "mockd/model/node/job_id.h"
#include "mockd/model/node/node_set.h"
#include "mockd/model/sim/clock.h"

struct job;
struct node;
struct queue;

enum job_state {
    JOB_WAIT_REPL, /* created on this node; ADDJOB is blocked until replication completes */
    JOB_ACTIVE,    /* not queued: delayed, delivered, dequeued or held as a replica */
    JOB_QUEUED,    /* queued on this node, awaiting delivery */
    JOB_ACKED,     /* acknowledged; kept until all holders confirm the ACK */
    JOB_STATE_COUNT,
};

enum job_flag {
    /* The job has been (or is about to be) queued on some node, so another enqueue counts as a redelivery
     * and sends QUEUED to the other holders. Corresponds to Disque's BCAST_QUEUED. */
    JOB_WAS_QUEUED = 1,
    JOB_BCAST_WILLQUEUE = 2, /* send WILLQUEUE to the other holders before requeueing */
    JOB_DELIVERED = 4,       /* fetched from this node by a client or a peer */
    JOB_IN_FILE = 8,  /* the node's append-only file has a LOADJOB for the job, and no DELJOB after it */
    JOB_COUNTED = 16, /* owned by the on_event callback: the cluster's ledger counts this replica as a copy */
    JOB_FETCHED = 32, /* also owned by on_event: the ledger has seen a client fetch this replica */
    JOB_IN_REWRITE = 64, /* like JOB_IN_FILE, for the new file of a rewrite that is in progress */

    /* Flags that are never serialized. */
    JOB_LOCAL_FLAGS = JOB_DELIVERED | JOB_IN_FILE | JOB_COUNTED | JOB_FETCHED | JOB_IN_REWRITE,
};

/* Time between sending WILLQUEUE and requeueing the job. */
enum { JOB_WILLQUEUE_LEAD_MS = 500 };

/* A client that is blocked in ADDJOB until replication completes.
 *
 * If ACKJOB or YOURJOBS takes the job out of JOB_WAIT_REPL, the client is stranded: it stays blocked until it
 * times out or disconnects, and the node crashes if the job is deleted before then (S-30). */
struct replication_waiter {
    /* Called at most once, and never after a timeout. `job` is NULL if the job was dropped first. */
    void (*on_replicated)(struct replication_waiter *waiter, struct job *job);

    /* Called just before replication completes. Returns true if the client has closed its connection, in
     * which case the caller must leave the job for the close to drop. Set by the session. */
    bool (*poll_disconnect)(struct replication_waiter *waiter);

    /* Called if the job of a stranded client is about to be freed. */
    void (*on_stranded_job_gone)(struct replication_waiter *waiter);

    struct job *stranded_job;     /* NULL unless the client is stranded */
    struct list_node in_stranded; /* entry in node->stranded_waiters */
};

/* A node's record of a job (§6.1), owned by that node. Fields are ordered to avoid padding, because there may
 * be a million jobs. See node.h and replication.h for more functions that operate on jobs. */
struct job {
    struct job_id id;
    struct map_link by_id;           /* entry in node->jobs; beside the ID, because a lookup reads both */
    int64_t ctime_ns;                /* creation time */
    int64_t qtime_ms;                /* next enqueue time, or 0 for never (see job_can_be_queued) */
    struct node_set holders;         /* nodes that may hold a replica (nodes-delivered in SHOW) */
    struct node_set nodes_confirmed; /* nodes that have confirmed replication or the ACK */
    union {
        struct replication_waiter *replication_waiter; /* JOB_WAIT_REPL: the blocked client */
        struct queue *in_queue;                        /* JOB_QUEUED: the containing queue */
        int64_t gc_at_ms;                              /* JOB_ACKED: time of the next SETACK retry */
    };
    struct age_node by_age; /* entry in node->jobs_by_age */
    struct timer timer;     /* fires at the time returned by job_wakeup_ms */
    uint32_t etime_s;       /* expiration time */
    uint32_t delay_s;
    uint32_t retry_s;      /* retry interval; 0 for at-most-once delivery */
    uint16_t nacks;        /* both counters wrap around, as in Disque (S-28) */
    uint16_t redeliveries; /* number of deliveries after the first */
    uint32_t client;       /* ID of the last local client to hold the job since it was queued, or 0 */
    uint32_t queue_size;
    uint32_t body_size;
    uint16_t repl;    /* replication factor (total number of replicas) */
    uint8_t state;    /* enum job_state; after node_add_job, change only via job_set_state */
    uint8_t flags;    /* bitmask of enum job_flag */
    uint8_t gc_count; /* number of garbage collection attempts, used for backoff */
    bool is_dummy;    /* dummy ACK for an unknown job; has no queue name or body */
    char data[];      /* queue name followed by the job body */
};

/* Allocates a job with all time fields set to 0. The caller registers it with node_add_job. */
struct job *job_new(struct node *node, const struct job_id *id, enum job_state state, struct bytes queue,
                    struct bytes body);

/* Frees a job that is not registered with a node or queued. Does nothing if `job` is NULL. */
void job_free(struct job *job);

struct bytes job_queue_name(const struct job *job);
struct bytes job_body(const struct job *job);

const char *job_state_name(enum job_state state);

/* Sets the job's state and logs the change. Clears nodes_confirmed if either state is JOB_ACKED. */
void job_set_state(struct job *job, enum job_state to);

/* Returns true if this node may still queue the job. A job with RETRY 0 is queued only once, by the node that
 * received ADDJOB or imported the job, and never by a node that merely holds a replica. Any other job is
 * requeued until it is acknowledged. */
static inline bool job_can_be_queued(const struct job *job)
{
    return job->qtime_ms != 0;
}

/* Converts a DELAY or RETRY to milliseconds. As in Disque, the result wraps around at 32 bits (S-04). */
static inline int64_t job_seconds_to_ms(uint32_t span_s)
{
    return (uint32_t)(span_s * 1000u);
}

/* Returns the time of the job's next timer event, such as a requeue or expiration (§9.1). */
int64_t job_wakeup_ms(const struct job *job);

/* Returns a random offset of -250 to 249 ms to desynchronize node timers, or 0 if jitter is disabled. */
int64_t job_jitter_ms(const struct job *job);

/* Rearms the job's timer. Call this after changing any field that job_wakeup_ms depends on. */
void job_rearm_timer(struct job *job);

/* Notifies the client blocked in ADDJOB, if any, that replication succeeded or failed. The callback is
 * reply_to_addjob in command/addjob.c. */
void job_notify_waiter(struct job *job, bool succeeded);

/* Makes a JOB_WAIT_REPL job active without unblocking its client. See struct replication_waiter. */
void job_strand_waiter(struct job *job);

/* Detaches a stranded client from its job. */
void job_release_stranded_waiter(struct replication_waiter *waiter);

/* ---- Job table ----
 *
 * A node indexes its jobs by ID and lists them by age. The node takes ownership of a job in node_add_job,
 * after which the job must be removed with node_drop_job. */

/* Returns false if the node is leaving or low on memory. In that case, jobs added by its clients are stored
 * only on other nodes (§11.1, §11.2). */
bool node_can_store_jobs(const struct node *node);

struct job *node_find_job(const struct node *node, const struct job_id *id);

/* These functions change only the table and the log, so that every engine can use them. */
void node_register_job(struct job *job, enum node_event reason);
void node_unregister_job(struct job *job);

void node_add_job(struct job *job, enum node_event reason);

/* Removes and frees a job. `reason` is one of the GONE_* events. If the job is still being replicated, the
 * blocked ADDJOB fails and the replicas are deleted (§5.1). */
void node_drop_job(struct job *job, enum node_event reason);

#endif
