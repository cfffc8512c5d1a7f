/* SPDX-License-Identifier: MIT */
#include "mockd/node/memory.h"

#include "mockd/node/node.h"
#include "mockd/node/queue.h"

#include <assert.h>

enum { LOW_PERCENT = 75, FULL_PERCENT = 95 };

enum { MISSES_MAX = 11 }; /* eviction stops after this many consecutive non-evictable jobs */

void memory_update_level(struct node *node)
{
    int64_t max_bytes = config_get_number(&node->config, CONFIG_MAXMEMORY);
    double used_percent = max_bytes > 0 ? (double)node->memory_bytes * 100 / (double)max_bytes : 100;
    enum memory_level level = MEMORY_OK;

    if (used_percent > FULL_PERCENT)
        level = MEMORY_FULL;
    else if (used_percent > LOW_PERCENT)
        level = MEMORY_LOW;

    if (level == node->memory_level)
        return;
    node->memory_level = level;
    /* The level determines how long an unused queue is kept. */
    queues_rearm_idle_timers(node);
}

void memory_adjust_usage(struct node *node, int64_t bytes)
{
    node->memory_bytes += bytes;
    assert(node->memory_bytes >= 0);
    if (node->memory_bytes > node->memory_peak_bytes)
        node->memory_peak_bytes = node->memory_bytes;
    memory_update_level(node);
}

/* Returns true if the job is acknowledged, or is an at-most-once job that has been delivered (§11.1). */
static bool is_evictable(const struct job *job)
{
    if (job->state == JOB_ACKED)
        return true;
    return job->retry_s == 0 && (job->flags & JOB_DELIVERED) != 0;
}

/* Evicts jobs oldest first, whereas Disque picks them at random. */
bool memory_evict_if_full(struct node *node)
{
    struct age_node *next;
    int misses = 0;

    if (node->memory_level != MEMORY_FULL || config_get_number(&node->config, CONFIG_MAXMEMORY) == 0)
        return true;
    if (config_get_number(&node->config, CONFIG_MAXMEMORY_POLICY) != EVICT_ACKS)
        return false;

    next = age_list_first(&node->jobs_by_age);
    while (next != NULL && node->memory_level == MEMORY_FULL && misses < MISSES_MAX) {
        struct job *job = container_of(next, struct job, by_age);

        next = age_list_next(&node->jobs_by_age, next); /* advance before the job is freed */
        if (is_evictable(job)) {
            log_begin_cause(node->log, "", bytes_of("maxmemory"), 0);
            node_drop_job(job, GONE_EVICTED);
            log_end_cause(node->log);
            misses = 0;
        } else {
            misses++;
        }
    }
    return node->memory_level != MEMORY_FULL;
}
