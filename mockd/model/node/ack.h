/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_NODE_ACK_H
#define MOCKD_MODEL_NODE_ACK_H

#include "mockd/model/node/message.h"

/* Job acknowledgment (ACKJOB, FASTACK) and garbage collection (§5.3, §5.4, §6.4, §8.7).
 *
 * A node keeps an acknowledged job until every holder has confirmed the ACK, because a holder that missed the
 * ACK would requeue its replica. The node resends SETACK with exponential backoff until each holder replies
 * GOTACK. It then sends DELJOB, and all holders drop the job.
 *
 * ACKJOB for an unknown job creates a dummy ACK, unless the node is alone or leaving or the job is
 * at-most-once. The dummy ACK is dropped when a holder is found, when every node has reported that it does
 * not have the job, or when the TTL expires. */

/* Implements ACKJOB for one job (§5.3). Returns true if the job was known and not yet acknowledged. */
bool ack_job(struct node *node, const struct job_id *id);

/* Implements FASTACK for one job (§5.4). Returns true if the job was known. */
bool ack_job_fast(struct node *node, const struct job_id *id);

/* Schedules the next collection attempt with exponential backoff. The caller must rearm the timer. */
void ack_schedule_gc(struct job *job);

/* Retries garbage collection when an acknowledged job's timer fires. May free the job. */
void ack_handle_gc_timer(struct job *job);

message_fn ack_handle_setack, ack_handle_gotack, ack_handle_deljob;

#endif
