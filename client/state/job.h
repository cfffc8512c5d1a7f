/* SPDX-License-Identifier: MIT */
#ifndef DISQ_STATE_JOB_H
#define DISQ_STATE_JOB_H

/* Parsing and memory management for received jobs. */

#include "client/state/client.h"

/* Field offsets within a job ID, which has the form D-PREFIX-RANDOM-TTL. */
enum { DISQ_ID_PREFIX_AT = 2, DISQ_ID_RANDOM_AT = 11, DISQ_ID_TTL_AT = 36 };

/* Parses a GETJOB or QPEEK reply into *list, which must initially be NULL. Returns 0, DISQ_PROTOCOL or
 * DISQ_NO_MEMORY. The caller must free the list, which may be partially filled on failure. */
int disq_jobs_parse(struct disq *client, const struct disq_reply *reply, struct disq_job **list);

/* Returns the job's delivery record, which disq_job_free removes from its table. */
struct disq_delivery *disq_job_get_delivery(struct disq_job *job);

/* The inverse of disq_job_get_delivery. */
struct disq_job *disq_job_from_delivery(struct disq_delivery *delivery);

/* Frees the job's body and replaces it with an empty one, unless it takes at most 1 KiB. The job keeps its
 * address. */
void disq_job_drop_body(struct disq *client, struct disq_job *job);

/* Returns true if `text` has the format of a job ID. Like Disque, performs only a superficial check. */
bool disq_is_job_id(const char *text, size_t size);

/* Returns true if the job has RETRY 0, which means that Disque neither redelivers nor requeues it. */
bool disq_job_id_is_at_most_once(const char *id);

/* Returns a hash of a job ID. The upper 32 bits are better distributed than the lower 32. */
uint64_t disq_job_id_hash(const char *id);

#endif
