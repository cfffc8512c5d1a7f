/* SPDX-License-Identifier: MIT */
#include "mockd/real/engine/engine.h"

#include "mockd/real/engine/clients.h"
#include "mockd/real/engine/files.h"
#include "mockd/real/engine/links.h"
#include "mockd/real/engine/real_node.h"

#include <assert.h>
#include <stdlib.h>

static void on_wake_timer(struct timer *timer)
{
    turn_run(container_of(timer, struct real_node, wake_timer), (struct turn_cause){0});
}

static struct real_node *real_node_new(struct node *node)
{
    const struct real_settings *settings = node->engine_settings;
    struct real_node *real = xcalloc(1, sizeof(*real));

    real->node = node;
    real->host = settings->host;
    real->wake_timer = (struct timer){.fire = on_wake_timer, .group = &node->group};
    list_init(&real->links);
    clients_init(real);
    return real;
}

static const char *real_start(struct node *node)
{
    struct real_node *real = real_node_new(node);
    struct rng entropy = rng_derive_stream(node->job_id_rng.state, "entropy", 0);
    const struct real_boot boot = {.seed = rng_next(&node->peer_rng),
                                   .entropy_seed = rng_next(&entropy),
                                   .jitter_rng = node->jitter_rng,
                                   .process_id = node->process_id != 0 ? node->process_id : 1,
                                   .no_jitter = node->no_jitter};
    struct buffer error = {0};

    node->engine_state = real;
    config_merge(&node->config, &node->disk->settings);

    buffer_printf(&error, "cannot start real Disque on node %s: ", node->name);
    real->process = files_spawn(real, &error);
    if (real->process == NULL) {
        real->has_ended = true;
        node->on_death(node->ctx, error.data);
    }
    buffer_fini(&error);

    turn_add_input(real, (struct record){INPUT_BOOT, .data = {(const char *)&boot, sizeof(boot)}});
    turn_add_input(real, (struct record){.type = INPUT_ASK_PEERS});
    turn_run(real, (struct turn_cause){0});
    return real->has_ended ? "real Disque failed to start" : NULL;
}

static void real_stop(struct node *node, enum stop_reason reason)
{
    struct real_node *real = real_node_of(node);

    /* Disque writes its files before it yields, so only an unfinished rewrite makes a clean stop differ from
     * a crash. Nothing else that it does on the way out reaches the cluster. */
    if (reason == STOP_BY_SHUTDOWN && !real->has_ended) {
        real->input.size = 0;
        turn_add_input(real, (struct record){.type = INPUT_SHUT_DOWN});
        real->host->exchange(real->process, buffer_bytes(&real->input), &real->output);
    }
    real->has_ended = true;

    if (reason != STOP_WITH_CLUSTER)
        files_save_to_disk(real);
    links_close_all(real);
}

static void real_free(struct node *node)
{
    struct real_node *real = real_node_of(node);

    if (real->process != NULL)
        real->host->end(real->process);
    clock_disarm(node->clock, &real->wake_timer);
    links_close_all(real);
    map_fini(&real->clients);
    buffer_fini(&real->input);
    buffer_fini(&real->output);
    buffer_fini(&real->removals);
    free(real);
}

static void real_leave(struct node *node)
{
    struct real_node *real = real_node_of(node);

    node->self->is_leaving = true; /* a frozen node gets its turn only later */
    turn_add_input(real, (struct record){.type = INPUT_LEAVE});
    turn_run(real, (struct turn_cause){0});
}

static void real_skew(struct node *node, int64_t skew_us)
{
    node->skew_us = skew_us;
    turn_run(real_node_of(node), (struct turn_cause){0});
}

static void real_check_invariants(const struct node *node)
{
    assert(!real_node_of(node)->is_in_turn && real_node_of(node)->removals.size == 0);
    assert(real_node_of(node)->has_ended || timer_is_armed(&real_node_of(node)->wake_timer));
}

const struct engine real_engine = {
    .start = real_start,
    .stop = real_stop,
    .free = real_free,
    .connect = clients_connect,
    .disconnect = clients_disconnect,
    .run_command = clients_run_command,
    .deliver = links_deliver,
    .leave = real_leave,
    .skew = real_skew,
    .check_invariants = real_check_invariants,
};
