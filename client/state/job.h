/* SPDX-License-Identifier: MIT */
#ifndef DISQ_STATE_JOB_H
#define DISQ_STATE_JOB_H

/* Received jobs: parses them, and keeps freed ones for reuse. */

#include "client/state/client.h"

/* Offsets in a job ID: D-PREFIX-RANDOM-TTL. */
enum { DISQ_ID_PREFIX_AT = 2, DISQ_ID_RANDOM_AT = 11, DISQ_ID_TTL_AT = 36 };

/* Parses the reply to GETJOB or QPEEK into a list that is empty before. The caller owns it. 0; or
 * DISQ_PROTOCOL or DISQ_NO_MEMORY, and only the first jobs are in the list. */
int disq_jobs_parse(struct disq *client, const struct disq_reply *reply, struct disq_job **list);

/* True if the text looks like a job ID. Disque checks no more than this either. */
bool disq_is_job_id(const char *text, size_t size);

/* A hash of a job ID. Its upper half is the better one. */
uint64_t disq_job_id_hash(const char *id);

#endif
