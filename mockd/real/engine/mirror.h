/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_REAL_ENGINE_MIRROR_H
#define MOCKD_REAL_ENGINE_MIRROR_H

/* Keeps the node's jobs and queues equal to Disque's, and raises the events of node/event.h. Disque reports
 * only the new state of a job, so the reason for a change follows from the step and from what the turn was
 * started for. */

#include "mockd/real/engine/real_node.h"

/* Applies a record about a job, a queue or the node's status, and ignores any other. A job that is gone stays
 * in the node until mirror_end_turn. */
void mirror_apply_record(struct real_node *real, enum real_step step, const struct record *record);

/* Removes the jobs and queues that the turn's records have reported gone. */
void mirror_end_turn(struct real_node *real, struct bytes records);

/* Counts the jobs in a REPLJOB or YOURJOBS that Disque sends to the node with bus index `to`. */
void mirror_note_sent_jobs(struct real_node *real, struct message *message, int to);

/* Takes ownership of a job that ADDJOB created but did not keep, as on a node that is leaving. */
void mirror_add_handed_off_job(struct real_node *real, struct job *job);

/* Like node_find_job, but also finds that job until the end of the turn. */
struct job *mirror_find_job(const struct real_node *real, const struct job_id *id);

/* Records that Disque has taken a job from its queue for a client or a peer. */
void mirror_fetch_job(struct job *job);

/* Removes and frees a job at once. `reason` is one of the GONE_* events. */
void mirror_drop_job(struct job *job, enum node_event reason);

/* Records that the append-only file holds the node's current jobs. */
void mirror_note_jobs_in_file(struct node *node);

struct queue *mirror_get_queue(struct node *node, struct bytes name);

/* Returns the job that an OUTPUT_JOB, OUTPUT_NEW_JOB or OUTPUT_JOB_GONE of this turn is about, or NULL. */
struct job *mirror_find_reported_job(const struct real_node *real, const struct record *record);

#endif
