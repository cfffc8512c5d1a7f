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
    enum memory_level level = used_percent > FULL_PERCENT  ? MEMORY_FULL
                              : used_percent > LOW_PERCENT ? MEMORY_LOW
                                                           : MEMORY_OK;

    if (level == node->memory_level)
        return;
    node->memory_level = level;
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

/* Evicts acknowledged jobs and delivered at-most-once jobs, oldest first (Disque picks at random). */
bool memory_evict_if_full(struct node *node)
{
    struct age_node *next;

    if (node->memory_level != MEMORY_FULL || config_get_number(&node->config, CONFIG_MAXMEMORY) == 0)
        return true;
    if (config_get_number(&node->config, CONFIG_MAXMEMORY_POLICY) != EVICT_ACKS)
        return false;
    next = age_list_first(&node->jobs_by_age);
    for (int misses = 0; next != NULL && node->memory_level == MEMORY_FULL && misses < MISSES_MAX; misses++) {
        struct job *job = container_of(next, struct job, by_age);
        bool is_evictable =
            job->state == JOB_ACKED || (job->retry_s == 0 && (job->flags & JOB_DELIVERED) != 0);

        next = age_list_next(&node->jobs_by_age, next);
        if (!is_evictable)
            continue;
        log_begin_cause(node->log, "", bytes_of("maxmemory"), 0);
        node_drop_job(job, GONE_EVICTED);
        log_end_cause(node->log);
        misses = -1;
    }
    return node->memory_level != MEMORY_FULL;
}
