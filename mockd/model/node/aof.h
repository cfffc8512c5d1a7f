/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_NODE_AOF_H
#define MOCKD_MODEL_NODE_AOF_H

#include "mockd/base/bytes.h"
#include "mockd/model/sim/clock.h"

struct job;
struct node;

/* Ends the diagnoses of behavior that depends on how long the disk takes. */
#define NOT_IN_LOCKSTEP "MOCKD_REAL cannot show this"

enum aof_state {
    AOF_OFF,
    AOF_WAIT_REWRITE, /* enabled, but a crash restores only the old file until the first rewrite ends */
    AOF_ON,
};

/* A background rewrite (§12.1). The new file starts as a snapshot of the jobs, receives the commands that are
 * logged meanwhile, and replaces the old file when the timer fires. */
struct aof_rewrite {
    struct timer timer; /* armed while a rewrite is in progress */
    struct buffer file;
    int64_t started_at_us;
    int64_t exit_at_us; /* when Disque's rewriting process would exit */

    /* The result of the last rewrite that ended. */
    bool has_ended;
    bool has_failed;
    int64_t duration_s;
};

/* State of the append-only file (AOF), from which a node restores its jobs after a restart (§12). The file is
 * a log of LOADJOB and DELJOB commands, stored as DISK_JOBS.
 *
 * With `appendfsync everysec`, the first write of each second starts a background fsync. Until that ends,
 * Disque replies to clients but postpones its writes, and loses them if it crashes or stops (§12.1). */
struct aof {
    enum aof_state state;
    size_t base_size; /* file size in bytes after the last load or rewrite */
    struct aof_rewrite rewrite;

    struct buffer unwritten;           /* commands that have been logged, but are not in the file yet */
    struct buffer postponed_deletions; /* array of struct job_id; see DELETION_POSTPONED */
    struct timer fsync_timer;          /* armed during a background fsync */
    int64_t fsync_at_s;                /* node time at which the last one started */

    struct timer loading_timer; /* armed while the node replies -LOADING */
};

static inline bool aof_is_loading(const struct aof *aof)
{
    return timer_is_armed(&aof->loading_timer);
}

static inline bool aof_is_rewriting(const struct aof *aof)
{
    return timer_is_armed(&aof->rewrite.timer);
}

/* These functions buffer a LOADJOB or DELJOB command for aof_flush if the AOF is enabled. */
void aof_log_job_added(struct job *job);
void aof_log_job_deleted(struct job *job);

/* Writes buffered commands to the AOF, unless a background fsync postpones that. Called after each command
 * and message, before any reply is sent. The node exits if the write fails. */
void aof_flush(struct node *node);

/* Discards the commands that aof_flush has postponed, because the node is going down. */
void aof_discard_postponed_writes(struct node *node);

/* Applies a change to the appendonly setting. Enabling the AOF starts a rewrite. If that is impossible,
 * resets the setting to "no" and returns false. */
bool aof_apply_config(struct node *node);

/* Starts a background rewrite, even if the AOF is disabled. No other rewrite may be in progress. */
void aof_start_rewrite(struct node *node);

/* Prepares for a clean stop. Disque refuses to exit during the rewrite that enables the AOF (§12.2), so this
 * completes that rewrite. */
void aof_prepare_stop(struct node *node);

/* Replays the AOF at startup if appendonly is enabled, restoring the jobs as replicas. A truncated final
 * command is discarded. Returns NULL on success, or an error message if the node cannot start. */
const char *aof_start(struct node *node);

/* Makes a node that has just started reject commands for as long as Disque might take to load its file. Does
 * nothing if there was nothing to load. */
void aof_begin_loading(struct node *node);

/* Cancels the timers and frees the buffers. */
void aof_fini(struct node *node);

#endif
