/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_NODE_REPLICATION_H
#define MOCKD_MODEL_NODE_REPLICATION_H

#include "mockd/model/node/message.h"

/* Job replication and requeueing (§5.1, §6.3, §8.2 – §8.6).
 *
 * 1. The node that receives ADDJOB sends REPLJOB to its peers until REPLICATE nodes hold the job. Each peer
 *    stores a replica and replies GOTJOB.
 * 2. The node then replies to the client and queues the job. If it is leaving or low on memory, it keeps no
 *    replica and sends ENQUEUE to one of the holders instead.
 * 3. Every holder requeues the job when its retry timer expires, and sends WILLQUEUE 500 ms beforehand. A
 *    node that still has the job queued replies QUEUED, which resets the other holders' timers. If that node
 *    has crashed or has already delivered the job, there is no reply and the job is redelivered. The first
 *    holder to requeue it also sends QUEUED.
 * 4. If two nodes queue the job simultaneously, a tiebreak on the node and job IDs decides which dequeues it.
 *
 * This repeats until the job is acknowledged (ack.h) or expires. Jobs are also queued by ENQUEUE and NACK, on
 * import from another node (federation.c), and after a restart (aof.c). */

/* Replicates the job to at most `max_new` additional nodes (§8.2) and returns the number added. MSG_NOREPLY
 * in `flags` suppresses their confirmations. */
size_t replication_send(struct job *job, size_t max_new, unsigned flags);

/* Completes replication of a JOB_WAIT_REPL job: replies to the client, then queues the job or starts its
 * delay. If this node is not a holder, hands the job off, frees it and returns false. */
bool replication_complete(struct job *job);

/* Hands off a job that this node does not hold by sending ENQUEUE to a random candidate (§5.1). */
void replication_hand_off(struct job *job, const struct node_set *candidates);

/* Registers a replica decoded by wire_read_job. The replica is queued after DELAY + RETRY unless the job is
 * acknowledged first. */
void job_add_replica(struct job *job, enum node_event reason);

/* Schedules a replica to be queued DELAY + RETRY from now. */
void job_schedule_replica(struct job *job);

/* Queues a job and resets its retry timer (§6.3). NACKs and redeliveries are counted and announced to the
 * other holders, but the initial enqueue is not. `reason` is a QUEUED_BY_* value. Returns false if the job is
 * already queued or job_can_be_queued returns false. */
bool job_enqueue(struct job *job, enum node_event reason);

/* Queues a new job, or arms its timer if it has a DELAY. Call once, on the holder that replied to ADDJOB. */
void job_enqueue_or_delay(struct job *job);

/* Queues an imported job. No client has received the job, so this counts as its initial enqueue. */
bool job_enqueue_imported(struct job *job);

/* Implements ENQUEUE and NACK: like job_enqueue, but only for active jobs (§5.5). */
bool job_enqueue_if_active(struct node *node, const struct job_id *id, enum node_event reason);

/* Removes a job from its queue. Returns false if it is not queued. */
bool job_dequeue(struct job *job);

/* Implements WORKING: dequeues the job, resets its retry timer and notifies the other holders (§5.6). */
void job_postpone_requeue(struct job *job);

/* Handles the timer of an unacknowledged job by queueing it, postponing it or sending WILLQUEUE (§9.1). */
void replication_handle_timer(struct job *job);

message_fn replication_handle_repljob, replication_handle_gotjob, replication_handle_enqueue,
    replication_handle_willqueue;

/* Handles QUEUED (a peer queued the job) and WORKING (a client is still processing the job). */
message_fn replication_handle_queued_or_working;

#endif
