/* SPDX-License-Identifier: MIT */
#include "mockd/model/node/node.h"

#include "mockd/model/node/heartbeat.h"
#include "mockd/model/node/membership.h"
#include "mockd/model/node/nodes_conf.h"
#include "mockd/model/node/queue.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

static struct bytes job_key(const void *entry)
{
    return job_id_bytes(&((const struct job *)entry)->id);
}

static struct bytes queue_key(const void *entry)
{
    return queue_name(entry);
}

static struct rng derive_node_id_rng(uint64_t seed, uint64_t incarnation)
{
    return rng_derive_stream(seed, "node id", incarnation);
}

struct node_id node_get_first_id(uint64_t seed, int bus_index, uint64_t salt)
{
    struct rng rng = derive_node_id_rng(seed, (uint64_t)bus_index);

    return node_id_new_salted(&rng, salt);
}

struct node *node_new(const struct node *settings, int bus_index, uint64_t seed, uint64_t run)
{
    struct node *node = xmemdup(settings, sizeof(*settings));
    uint64_t incarnation = (run << 32) | (uint64_t)bus_index; /* distinct for each node and run */
    struct address address = {.bus_index = bus_index, .port = node->bus->nodes[bus_index].port};
    uint64_t job_id_seed = settings->job_id_seed != 0 ? settings->job_id_seed : seed;
    struct rng run_ids = rng_derive_stream(seed, "run id", incarnation);
    struct node_id id;

    assert(settings->clock != NULL && settings->bus != NULL);
    assert(settings->log != NULL && settings->disk != NULL);

    node->name = bus_node_name(node->bus, bus_index);
    node->log_name = node->bus->nodes[bus_index].log_name;
    node->run = run;
    node->run_id = node_id_new(&run_ids);
    node->start_at_us = clock_now_us(node->clock);
    node->rotated_at_us = node->start_at_us;

    /* Each use of randomness has its own stream, so that an extra draw in one does not change the others. */
    node->node_id_rng = derive_node_id_rng(seed, incarnation);
    node->job_id_rng = rng_derive_stream(job_id_seed, "job ids", incarnation);
    node->jitter_rng = rng_derive_stream(seed, "jitter", incarnation);
    node->peer_rng = rng_derive_stream(seed, "picks", incarnation);
    node->gossip_rng = rng_derive_stream(seed, "gossip", incarnation);
    node->handshake_rng = rng_derive_stream(seed, "handshakes", incarnation);
    node->eviction_rng = rng_derive_stream(seed, "eviction", incarnation);
    node->hash_rng = rng_derive_stream(seed, "hash order", incarnation);

    config_init(&node->config);
    map_init(&node->jobs, job_key, offsetof(struct job, by_id));
    map_init(&node->queues, queue_key, offsetof(struct queue, by_name));
    node->jobs.seed = rng_next(&node->hash_rng);
    node->queues.seed = rng_next(&node->hash_rng);
    age_list_init(&node->jobs_by_age);
    age_list_init(&node->queues_by_age);
    age_list_init(&node->clients);
    list_init(&node->client_rotation);
    list_init(&node->signalled);
    list_init(&node->stranded_waiters);
    memory_adjust_usage(node, MEMORY_NODE_BYTES);

    id = node_id_new_salted(&node->node_id_rng, node->salt);
    node->self = peer_add(node, &id, &address);
    heartbeat_init(node);
    bus_attach(node->bus, bus_index, node->engine->deliver, node);

    inbox_init(&node->inbox);
    node->inbox_timer.group = &node->group;
    node->bus->nodes[bus_index].inbox = &node->inbox;
    return node;
}

const char *node_load(struct node *node)
{
    bool is_new = !disk_file_exists(node->disk, DISK_NODES_CONF);

    config_merge(&node->config, &node->disk->settings);
    if (node->config_overrides != NULL)
        config_merge(&node->config, node->config_overrides);

    /* Ignore the port in the configuration file, because the cluster assigns each node's port. */
    node->config.numbers[CONFIG_PORT] = node->self->address.port;

    if (!is_new) {
        if (!nodes_conf_load(node, disk_get_contents(node->disk, DISK_NODES_CONF)))
            return "corrupted cluster config file";
        membership_invalidate(node);
    }

    /* A new node must persist its ID, but an existing node can start even if the disk is full. */
    if (disk_path(node->disk, DISK_NODES_CONF) != NULL) {
        int rc = nodes_conf_save(node);

        if (rc != 0 && is_new)
            return "cannot write nodes.conf";
    }

    heartbeat_start(node);
    memory_update_level(node);
    return aof_start(node);
}

int64_t node_expiry_time_s(const struct node *node)
{
    /* Disque's overdue job timers see a cached time, and run again a millisecond later. That is enough to
     * read its connections once, and then those that it has just accepted. */
    enum { PASSES_BEFORE_EXPIRY = 2 };
    bool is_cached = node->inbox.is_behind && node->inbox.passes < PASSES_BEFORE_EXPIRY;

    return is_cached ? node->stopped_at_s : node_now_s(node);
}

void node_stop(struct node *node)
{
    if (node->group.paused == 0)
        node->stopped_at_s = node_now_s(node);
    timer_group_pause(&node->group);
    inbox_stop(&node->inbox);
}

/* Makes one pass over the inbox, and then delivers the jobs that its messages queued (§9.1). */
static void read_inbox(struct timer *timer)
{
    struct node *node = container_of(timer, struct node, inbox_timer);

    if (inbox_read(&node->inbox))
        clock_arm(node->clock, timer, clock_now_us(node->clock));
    waiters_serve(node);
}

/* Called when a resumed node has run all its overdue timers. Delivers the jobs that they queued, and defers
 * reading the inbox once more, so that unblocked clients run first. */
static void on_node_resumed(struct timer *timer)
{
    struct node *node = container_of(timer, struct node, inbox_timer);

    timer->fire = read_inbox;
    clock_arm(node->clock, timer, clock_now_us(node->clock));
    waiters_serve(node);
}

void node_resume(struct node *node)
{
    timer_group_resume(&node->group, node->clock);
    heartbeat_resume(node);

    node->inbox_timer.fire = on_node_resumed;
    clock_arm(node->clock, &node->inbox_timer, clock_now_us(node->clock));
}

void node_exit(struct node *node, const char *error)
{
    node_stop(node);
    if (node->on_exit != NULL)
        node->on_exit(node->ctx, error);
}

void node_segfault(struct node *node)
{
    node_stop(node);
    if (node->on_segfault != NULL)
        node->on_segfault(node->ctx);
}

int64_t node_cached_time_us(const struct node *node)
{
    int64_t now_us = clock_now_us(node->clock);

    if (node->jobs.count > 0 && now_us >= node->time_stale_until_us)
        return now_us;

    int64_t period_us = MIN(node_cron_period_us(node), TICK_US);
    int64_t tick_at_us = node_next_tick_time_us(node, period_us, now_us) - period_us;

    return MAX(tick_at_us, node->time_cached_at_us);
}

/* Frees all jobs without the side effects of node_drop_job, such as messages and append-only file records. */
static void free_jobs(struct node *node)
{
    while (!age_list_is_empty(&node->jobs_by_age)) {
        struct job *job = container_of(age_list_first(&node->jobs_by_age), struct job, by_age);

        job_emit_event(job, GONE_DISCARDED);
        age_list_remove(&node->jobs_by_age, &job->by_age);
        clock_disarm(node->clock, &job->timer);
        job_free(job);
    }
}

void node_free(struct node *node)
{
    if (node == NULL)
        return;
    assert(age_list_is_empty(&node->clients));

    node->engine->free(node);
    clock_disarm(node->clock, &node->sleep_timer);
    clock_disarm(node->clock, &node->inbox_timer);

    queues_free(node);
    free_jobs(node);
    map_fini(&node->jobs);
    map_fini(&node->queues);

    clock_disarm(node->clock, &node->heartbeat.timer);
    peers_free(node);
    free(node->reachable);

    config_fini(&node->config);
    timer_group_fini(&node->group);
    inbox_fini(&node->inbox);
    free(node);
}

static void advance_timer(struct node *node, struct timer *timer, int64_t by_us)
{
    if (timer_is_armed(timer))
        clock_arm(node->clock, timer, timer->at_us - by_us);
}

void node_skew_clock(struct node *node, int64_t skew_us)
{
    int64_t jump_us = skew_us - node->skew_us;

    node->skew_us = skew_us;
    AGE_LIST_FOR_EACH (struct job, job, &node->jobs_by_age, by_age)
        job_rearm_timer(job);
    queues_rearm_idle_timers(node);
    heartbeat_wake(node);

    /* Disque schedules its ticks on the wall clock too, so a forward jump brings the next one closer (§9.1).
     */
    if (jump_us > 0) {
        advance_timer(node, &node->client_tick.timer, jump_us);
        advance_timer(node, &node->heartbeat.timer, jump_us);
    }
}

void node_flush(struct node *node)
{
    while (!age_list_is_empty(&node->jobs_by_age)) {
        struct job *job = container_of(age_list_first(&node->jobs_by_age), struct job, by_age);

        node_drop_job(job, GONE_DISCARDED);
    }
    queues_drop_all(node);
}

void node_serve_and_flush(struct node *node)
{
    if (!node->inbox.is_behind)
        waiters_serve(node);
    aof_flush(node);
}

bool node_has_postponed_work(const struct node *node)
{
    return !list_is_empty(&node->signalled) || node->aof.unwritten.size > 0;
}

static void on_serve_timer(struct timer *timer)
{
    node_serve_and_flush(container_of(timer, struct node, serve_timer));
}

void node_finish_message(struct node *node, const struct bus_message *message)
{
    if (list_is_empty(&node->signalled) || !bus_is_followed(message)) {
        node_serve_and_flush(node);
        return;
    }

    /* The last message normally serves the clients, but it may be lost or ignored. */
    aof_flush(node);
    clock_disarm(node->clock, &node->serve_timer);
    node->serve_timer = (struct timer){.fire = on_serve_timer, .group = &node->group};
    clock_arm(node->clock, &node->serve_timer, clock_now_us(node->clock));
}
