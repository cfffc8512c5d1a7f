/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_NODE_MEMORY_H
#define MOCKD_MODEL_NODE_MEMORY_H

#include <stdint.h>

struct node;

/* Memory accounting and eviction (§11.1). Usage is calculated rather than measured, so that maxmemory tests
 * do not depend on the host's allocator. The sizes below match a real Disque server.
 *
 * job.c and queue.c report their usage with memory_adjust_usage. This module calls back into them to evict
 * jobs and to expire idle queues sooner when memory is low. */
enum {
    MEMORY_NODE_BYTES = 900 * 1024,
    MEMORY_JOB_BYTES = 644,   /* per-job overhead, excluding the queue name and body */
    MEMORY_QUEUE_BYTES = 512, /* per-queue overhead, excluding the name */
};

/* Memory pressure level, based on the percentage of maxmemory in use. */
enum memory_level {
    MEMORY_OK,
    MEMORY_LOW,  /* above 75%: replicas are rejected, and ADDJOB stores jobs on other nodes only */
    MEMORY_FULL, /* above 95%: jobs are evicted, and commands that allocate memory are rejected */
};

/* Adds `bytes` to the node's memory usage. Pass a negative value when memory is freed. */
void memory_adjust_usage(struct node *node, int64_t bytes);

/* Recomputes node->memory_level. Call this after changing maxmemory. */
void memory_update_level(struct node *node);

/* Evicts at most one job if memory is full. Called before each command. Returns false if memory was full, in
 * which case commands that allocate are rejected. Always returns true if maxmemory is 0 (S-20). */
bool memory_evict_if_full(struct node *node);

#endif
