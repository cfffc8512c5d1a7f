/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_NODE_REPLICATION_H
#define MOCKD_NODE_REPLICATION_H

#include "mockd/node/message.h"

/* Which nodes have a copy of a job, and which of them queues it (§5.1, §6.3, §8.2 – §8.6).
 *
 * 1. ADDJOB sends the job to other nodes, by REPLJOB, until REPLICATE nodes have it. They keep copies, and
 * answer GOTJOB.
 * 2. Once enough nodes have a copy, the client gets its reply, and the node of the ADDJOB queues the job. If
 *    that node is leaving or has little memory left, it keeps no copy: it asks one of the others to queue the
 *    job, with ENQUEUE.
 * 3. Each holder of a copy queues it when the retry time is over. Half a second before, it sends WILLQUEUE. A
 *    node that has the job in its queue answers QUEUED: then the others wait for another retry time. If that
 *    node has crashed, or a client has got the job, nobody answers, and the job is delivered again. The first
 *    node that queues it tells the others by QUEUED too.
 * 4. If two nodes queue the job at once, their IDs and the job's decide which of them gives up.
 *
 * This goes on until the job is acknowledged (ack.h) or expires. A job is also queued by ENQUEUE and NACK,
 * when another node gives it away (federation.c), and when a node restarts (aof.c). */

/* Sends copies to up to `more` nodes that have none (§8.2), and returns their number. With MSG_NOREPLY in
 * `flags` they do not confirm the copy. */
size_t replication_send(struct job *job, size_t more, unsigned flags);

/* Enough nodes have a copy of a job in state JOB_WAIT_REPL: replies to the client, then queues the job or
 * waits for its delay. If this node does not keep the job, another node queues it; then this frees the job
 * and returns false. */
bool replication_complete(struct job *job);

/* Sends ENQUEUE to a random node in `to`, for a job that this node does not keep (§5.1). */
void replication_hand_off(struct job *job, const struct node_set *to);

/* Gives its node a copy that wire_read_job has read. The node queues the job after DELAY and RETRY, unless it
 * is acknowledged before. */
void job_add_replica(struct job *job, enum node_event why);

/* Sets when a copy is queued: after DELAY and RETRY from now. */
void job_schedule_replica(struct job *job);

/* Queues a job and restarts its retry time (§6.3). Counts a delivery or a NACK, and tells the other
 * holders, unless this is the first time or another node has asked for it. `why` is QUEUED_BY_... Returns
 * false if the job is queued already, or never again: see job_may_be_queued. */
bool job_enqueue(struct job *job, enum node_event why);

/* Queues a new job, or leaves that to its timer if it has a DELAY. Call it once, on the node that keeps the
 * job and has replied to ADDJOB. */
void job_start(struct job *job);

/* Queues a job that another node has given away. That counts as the first time, as no client had the job. */
bool job_enqueue_import(struct job *job);

/* ENQUEUE and NACK: job_enqueue for active jobs only (§5.5). */
bool job_enqueue_by_command(struct node *node, const struct job_id *id, enum node_event why);

/* Removes a job from its queue. Returns false if it is not queued. */
bool job_dequeue(struct job *job);

/* WORKING: dequeues the job, restarts its retry time and tells the other holders (§5.6). */
void job_postpone(struct job *job);

/* The timer of a job that is not acknowledged (§9.1): queues the job, postpones it, or sends WILLQUEUE. */
void replication_on_timer(struct job *job);

message_fn replication_on_repljob, replication_on_gotjob, replication_on_enqueue, replication_on_willqueue;

/* QUEUED and WORKING: another node has queued the job, or a client is at work on it. */
message_fn replication_on_queued_or_working;

#endif
