/* SPDX-License-Identifier: MIT */
#include "mockd/model/node/memory.h"

#include "mockd/model/node/node.h"
#include "mockd/model/node/queue.h"

#include <assert.h>

enum { LOW_PERCENT = 75, FULL_PERCENT = 95 };

enum { SAMPLE_DISTANCE_MAX = 1000 }; /* jobs to skip per eviction, so that a large backlog stays fast */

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

/* Returns a random job. The choice is uniform unless the node has more than SAMPLE_DISTANCE_MAX jobs. */
static struct job *pick_random_job(struct node *node)
{
    uint64_t choices = node->jobs.count < SAMPLE_DISTANCE_MAX ? node->jobs.count : SAMPLE_DISTANCE_MAX;
    uint64_t distance = 1 + rng_next_below(&node->eviction_rng, choices);

    return container_of(age_list_sample(&node->jobs_by_age, distance), struct job, by_age);
}

bool memory_evict_if_full(struct node *node)
{
    struct job *job;

    if (node->memory_level != MEMORY_FULL || config_get_number(&node->config, CONFIG_MAXMEMORY) == 0)
        return true;
    if (config_get_number(&node->config, CONFIG_MAXMEMORY_POLICY) != EVICT_ACKS || node->jobs.count == 0)
        return false;

    /* Disque examines only one job, and reports failure even if evicting it freed enough memory (§11.1). */
    job = pick_random_job(node);
    if (is_evictable(job)) {
        log_begin_cause(node->log, "", "maxmemory", 0);
        node_drop_job(job, GONE_EVICTED);
        log_end_cause(node->log);
    }
    return false;
}
