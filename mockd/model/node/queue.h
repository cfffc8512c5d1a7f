/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_NODE_QUEUE_H
#define MOCKD_MODEL_NODE_QUEUE_H

#include "mockd/model/node/federation.h"
#include "mockd/model/node/job_array.h"

/* Directions that PAUSE can block. Input covers ADDJOB and replicas; output covers GETJOB and exports. */
enum queue_pause { PAUSED_IN = 1, PAUSED_OUT = 2, PAUSED_ALL = 3 };

/* A node-local queue, which holds jobs in creation order (§5.8) and tracks the clients blocked on it. Queues
 * are created on first use and dropped after an idle period. */
struct queue {
    struct node *node;
    struct job_array jobs;
    /* List of struct queue_wait, in the order in which the clients blocked. */
    struct list_node waits;
    size_t waiting_count;
    unsigned pause; /* bitmask of enum queue_pause values */
    /* No job in the queue expires before this time. Only the automatic clock reads or raises it. */
    uint32_t min_etime_s;
    int64_t ctime_ms;
    int64_t atime_ms; /* time when a job was last queued or fetched */
    uint64_t jobs_in;
    uint64_t jobs_out;
    struct imports imports;  /* state for importing jobs from other nodes */
    struct map_link by_name; /* entry in node->queues */
    struct age_node by_age;  /* entry in node->queues_by_age */
    struct list_node signal; /* entry in node->signalled */
    struct timer idle;       /* drops the queue after an idle period */
    size_t name_size;
    char name[];
};

struct queue *queue_find(struct node *node, struct bytes name);

struct queue *queue_find_or_create(struct node *node, struct bytes name);

struct bytes queue_name(const struct queue *queue);

struct job *queue_get_job(const struct queue *queue, size_t index);

/* Adds a job to the queue and sets its state to JOB_QUEUED. If a client is blocked on the queue, the next
 * call to waiters_serve delivers the job. */
void queue_push(struct queue *queue, struct job *job);

/* Removes a job from its queue and sets its state to JOB_ACTIVE. */
void queue_remove(struct job *job);

/* Returns true if the queue has a job and its output is not paused. */
bool queue_can_fetch(const struct queue *queue);

/* Dequeues the oldest job and marks it as delivered. Returns NULL if the queue is empty. The node
 * retains ownership of the job. */
struct job *queue_fetch(struct queue *queue);

/* Reschedules the idle timers of all queues. Call this when the memory level or the wall clock changes. */
void queues_rearm_idle_timers(struct node *node);

/* Frees all of the node's queues without invoking the on_job callbacks of blocked clients. */
void queues_free(struct node *node);

/* ---- Blocked clients ---- */

/* A client blocked in GETJOB on one or more queues (§5.2). A new job is delivered to the longest-waiting
 * client after the command, message or timer that queued the job has finished. */
struct waiter {
    /* Called just before a job is fetched for the client. It may decline the job with waiter_unblock. */
    void (*on_ready)(struct waiter *waiter, const struct queue *queue);
    /* Called with the job fetched for the client, or with NULL if all queues were flushed. Called at most
     * once, and never after a timeout or disconnect. */
    void (*on_job)(struct waiter *waiter, struct job *job);
    const char *label;        /* client name for the event log, or NULL */
    struct queue_wait *waits; /* one entry per queue; reused across waiter_block calls */
    size_t wait_count;        /* number of entries in `waits`; 0 if not blocked */
    size_t capacity;
};

struct queue_wait {
    struct list_node in_list; /* entry in queue->waits */
    struct queue *queue;
    struct waiter *waiter;
};

/* Blocks the waiter on the named queues. Duplicate names are ignored. */
void waiter_block(struct waiter *waiter, struct node *node, const struct bytes *names, size_t count);

bool waiter_is_blocked_on(const struct waiter *waiter, struct bytes name);

/* Unblocks the waiter without invoking its on_job callback. */
void waiter_unblock(struct waiter *waiter);

/* Unblocks the waiter and releases its resources. Does not free the struct itself. */
void waiter_fini(struct waiter *waiter);

void waiters_serve(struct node *node);

/* Drops all queues, which must be empty, and calls on_job with NULL for every blocked client. */
void queues_drop_all(struct node *node);

/* ---- State without behavior ----
 *
 * These functions change only the node's tables and its log, so that every engine can use them. They arm no
 * timer, wake no client and count no memory. */

struct queue *queue_create(struct node *node, struct bytes name);

/* The queue must have no jobs and no blocked clients. */
void queue_delete(struct queue *queue);

void queue_link_job(struct queue *queue, struct job *job);
void queue_unlink_job(struct job *job);
void queue_set_pause_state(struct queue *queue, unsigned pause, const char *by);
void waiter_unlink(struct waiter *waiter);

/* ---- PAUSE ---- */

/* Implements PAUSE: replaces the pause flags of the named queue (§5.9, §11.3). The log attributes a change
 * to `by`, such as "A.admin" or "a BCAST from B". */
void queue_pause(struct node *node, struct bytes name, unsigned pause, const char *by);

/* Returns the pause flags of the named queue, or 0 if the queue does not exist. */
unsigned queue_get_pause_state(struct node *node, struct bytes name);
bool queue_is_paused(const struct queue *queue, enum queue_pause direction);

/* Returns the name of a pause state: "none", "in", "out" or "all". */
const char *queue_pause_state_name(unsigned pause);

message_fn queue_handle_pause_message;

#endif
