/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_NODE_AOF_H
#define MOCKD_NODE_AOF_H

#include "mockd/base/bytes.h"

struct job;
struct node;

/* State of the append-only file (AOF), from which a node restores its jobs after a restart (§12). The file is
 * a log of LOADJOB and DELJOB commands, stored as DISK_JOBS. */
struct aof {
    bool is_on;
    size_t base_size; /* file size in bytes after the last load or rewrite */
};

/* These functions buffer a LOADJOB or DELJOB command for aof_flush if the AOF is enabled. */
void aof_log_job_added(struct job *job);
void aof_log_job_deleted(struct job *job);

/* Writes buffered commands to the AOF. Called after each command and message, before any reply is sent. The
 * node exits if the write fails. */
void aof_flush(struct node *node);

/* Applies a change to the appendonly setting. If the AOF cannot be locked or written, resets the setting to
 * "no" and returns false. */
bool aof_apply_config(struct node *node);

/* Replays the AOF at startup if appendonly is enabled, restoring the jobs as replicas. A truncated final
 * command is discarded. Returns NULL on success, or an error message if the node cannot start. */
const char *aof_start(struct node *node);

#endif
