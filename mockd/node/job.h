/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_NODE_JOB_H
#define MOCKD_NODE_JOB_H

#include "mockd/base/age_list.h"
#include "mockd/base/map.h"
#include "mockd/node/event.h"
#include "mockd/node/job_id.h"
#include "mockd/node/node_set.h"
#include "mockd/sim/clock.h"

struct job;
struct node;
struct queue;

enum job_state {
    JOB_WAIT_REPL, /* created here; its ADDJOB waits for copies on other nodes */
    JOB_ACTIVE,    /* not in the queue: delayed, delivered, dequeued, or a copy of another node's job */
    JOB_QUEUED,    /* it is in this node's queue */
    JOB_ACKED,     /* acknowledged; kept until all other holders know */
    JOB_STATE_COUNT,
};

enum job_flag {
    /* Some node has queued it before, or is about to. So if this node queues it now, that is another
     * delivery, and the other holders get QUEUED. Disque's BCAST_QUEUED. */
    JOB_WAS_QUEUED = 1,
    JOB_BCAST_WILLQUEUE = 2, /* tell the other holders before it is queued, by WILLQUEUE */
    JOB_DELIVERED = 4,       /* fetched here, by a client or for another node; not part of copies */
};

/* A node sends WILLQUEUE this long before it queues a job again. */
enum { JOB_WILLQUEUE_LEAD_MS = 500 };

/* The client whose ADDJOB waits until enough nodes have a copy. */
struct replication_waiter {
    /* Called at most once, and not after a timeout. The job is NULL if it was removed before. */
    void (*on_replicated)(struct replication_waiter *waiter, struct job *job);
};

/* A job as one node knows it (§6.1). The node owns it. job_node and job_event, which only tells
 * listeners what has happened, are in node.h; what queues it, such as job_start, is in replication.h. There
 * may be a million jobs, so fields are ordered to leave no gaps. */
struct job {
    struct job_id id;
    int64_t ctime_ns;                /* when it was added */
    int64_t qtime_ms;                /* when it is queued (again); 0: never, see job_may_be_queued */
    struct node_set holders;         /* nodes that may have a copy; SHOW's nodes-delivered */
    struct node_set nodes_confirmed; /* those that have confirmed the copy, or the ACK */
    union {
        struct replication_waiter *replication_waiter; /* JOB_WAIT_REPL */
        struct queue *in_queue;                        /* JOB_QUEUED: the queue that has the job */
        int64_t gc_at_ms;                              /* JOB_ACKED: when to ask the other holders again */
    };
    struct age_node by_age; /* links the job into node->jobs_by_age */
    struct map_link by_id;  /* links the job into node->jobs */
    struct timer timer;     /* fires at job_awake_ms */
    uint32_t etime_s;       /* when it expires */
    uint32_t delay_s;
    uint32_t retry_s; /* 0: delivered at most once */
    uint32_t nacks;
    uint32_t redeliveries; /* how often it was delivered after the first time */
    uint32_t client;       /* the number of the client that got it here last; 0: none */
    uint32_t queue_size;
    uint32_t body_size;
    uint16_t repl;    /* how many copies are wanted, on all nodes together */
    uint8_t state;    /* enum job_state; only job_set_state changes it once a node has the job */
    uint8_t flags;    /* a sum of enum job_flag */
    uint8_t gc_count; /* how often the ACK was sent again */
    bool is_dummy;    /* an ACK of a job that this node never had: no queue, no body */
    char data[];      /* the queue's name, then the body */
};

/* Makes a job, all of whose times are 0. Pass it to node_add_job. */
struct job *job_new(struct node *node, const struct job_id *id, enum job_state state, struct bytes queue,
                    struct bytes body);

/* For a job that is in no node and no queue. Accepts NULL. */
void job_free(struct job *job);

struct bytes job_queue_name(const struct job *job);
struct bytes job_body(const struct job *job);

/* "wait-repl", "active", "queued" or "acked" */
const char *job_state_name(enum job_state state);

/* Tells the event log that the job is in this state, or `gone`. */
void job_log(const struct job *job, const char *what);

/* Changes the state, and empties nodes_confirmed. */
void job_set_state(struct job *job, enum job_state to);

/* With RETRY 0 a job is queued only once: by the node of its ADDJOB, or one that got it in YOURJOBS. After
 * that, and on nodes that have a copy, it is never queued. With another RETRY it is queued again and again
 * until it is acknowledged. */
static inline bool job_may_be_queued(const struct job *job)
{
    return job->qtime_ms != 0;
}

/* A delay or retry time in ms. Disque multiplies in 32 bits, so 4294968 s and more wrap around (S-04). */
static inline int64_t job_span_ms(uint32_t span_s)
{
    return (uint32_t)(span_s * 1000u);
}

/* When the job's timer must fire: to queue it again, expire it, or the like (§9.1). */
int64_t job_awake_ms(const struct job *job);

/* -250 … +249 ms, by which a time is changed so that nodes do not act at once. 0 if jitter is off. */
int64_t job_jitter_ms(const struct job *job);

/* Sets the job's timer. Call it after a change of a field that job_awake_ms reads. */
void job_rearm(struct job *job);

/* What that timer does (§9.1): the job has expired, or its ACK is sent again, or it is queued again. */
void job_on_timer(struct timer *timer);

/* Tells the client of the ADDJOB, if it still waits, that there are enough copies or will never be:
 * reply_to_addjob in command/addjob.c. */
void job_end_waiting(struct job *job, bool is_achieved);

/* ---- The jobs of a node ----
 *
 * It finds them by their IDs and walks through them by age. A job belongs to the node from node_add_job on,
 * and node_drop_job is the only end that it has. */

/* False if the node is leaving or its memory is tight: then only other nodes keep the jobs that its clients
 * add (§11.1, §11.2). */
bool node_keeps_new_jobs(const struct node *node);

/* The job with this ID, or NULL. */
struct job *node_find_job(const struct node *node, const struct job_id *id);

/* Adds a job to its node and arms its timer. `why` is ADDED_... */
void node_add_job(struct job *job, enum node_event why);

/* Removes a job and frees it. `why` is GONE_... If its ADDJOB still waits for copies, the client gets an
 * error, and the copies are deleted (§5.1). */
void node_drop_job(struct job *job, enum node_event why);

#endif
