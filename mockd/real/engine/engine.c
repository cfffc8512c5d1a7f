/* SPDX-License-Identifier: MIT */
#include "mockd/real/engine/engine.h"

#include "mockd/real/engine/clients.h"
#include "mockd/real/engine/files.h"
#include "mockd/real/engine/links.h"
#include "mockd/real/engine/mirror.h"
#include "mockd/real/engine/turn.h"

#include <assert.h>
#include <stdlib.h>

/* ---- Starting and stopping ---- */

static void on_wake_timer(struct timer *timer)
{
    turn_run(container_of(timer, struct real_node, wake_timer), (struct turn_cause){0});
}

static void on_link_lost(struct channel *channel)
{
    turn_run(links_note_loss(channel), (struct turn_cause){0});
}

static void cancel_request(struct client *client)
{
    clients_cancel_request(client);
    turn_run(real_node_of(client->node), (struct turn_cause){0});
}

static struct real_node *real_node_new(struct node *node)
{
    static const struct wait_kind wait_kind = {.cancel = cancel_request};
    const struct real_settings *settings = node->engine_settings;
    struct real_node *real = xcalloc(1, sizeof(*real));

    real->node = node;
    real->host = settings->host;
    real->wake_timer = (struct timer){.fire = on_wake_timer, .group = &node->group};
    real->wait_kind = &wait_kind;
    real->on_link_lost = on_link_lost;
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
    [[gnu::cleanup(buffer_fini)]] struct buffer error = {0};

    node->engine_state = real;
    config_merge(&node->config, &node->disk->settings);

    buffer_printf(&error, "cannot start real Disque on node %s: ", node->name);
    real->process = files_spawn(real, &error);
    if (real->process == NULL) {
        real->has_ended = true;
        node->on_death(node->ctx, error.data);
    }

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

/* ---- Clients ---- */

static void real_disconnect(struct client *client)
{
    clients_remove(client);
    turn_run(real_node_of(client->node), (struct turn_cause){0});

    /* The process is frozen or has ended, so it has not reported this. */
    if (client->job != NULL)
        mirror_drop_job(client->job, GONE_REPL_TIMEOUT);
}

static void real_run_command(struct client *client, const struct bytes *argv, size_t argc)
{
    struct real_node *real = real_node_of(client->node);

    turn_catch_up(real);
    client->command = command_find_and_count_call(client, argv[0]);
    if (!clients_admit_request(client, argv, argc))
        return;

    clients_add_request(client, argv, argc);
    turn_run(real, (struct turn_cause){.client = client, .argv = argv, .argc = argc});
}

/* ---- Messages ---- */

/* Notes the sender of a GOTJOB. Returns false if the producer has closed its connection, which Disque would
 * have noticed in the time that a real network takes. */
static bool note_confirmation(struct node *node, const struct peer *sender, const struct message *message)
{
    struct job *job = message->type == MSG_GOTJOB ? node_find_job(node, &message->job_id) : NULL;

    if (job == NULL || job->state != JOB_WAIT_REPL || job->replication_waiter == NULL)
        return true;

    bool is_last = node_set_size(&job->nodes_confirmed) + 1 == job->repl;

    if (is_last && job->replication_waiter->poll_disconnect(job->replication_waiter))
        return false;
    node_set_add(&job->nodes_confirmed, sender->index);
    return true;
}

/* Notes the sender of a GOTACK, to which Disque sends no further SETACK. */
static void note_ack_confirmation(struct node *node, const struct peer *sender, const struct message *message)
{
    struct job *job = message->type == MSG_GOTACK ? node_find_job(node, &message->job_id) : NULL;

    if (job != NULL && job->state == JOB_ACKED)
        node_set_add(&job->nodes_confirmed, sender->index);
}

static void handle_message(struct real_node *real, const struct message *message)
{
    struct node *node = real->node;
    const struct peer *sender = peer_find_established(node, message->sender.text);

    /* Disque ignores such a message, but counts it. */
    if (sender == NULL && !message_is_heartbeat(message)) {
        bus_log_message(&message->base, "lost", "unknown");
        links_add_message(real, message);
        turn_run(real, (struct turn_cause){.message = message});
        return;
    }

    message_log_arrival(message, node->log);
    if (sender != NULL && !note_confirmation(node, sender, message))
        return;
    if (sender != NULL)
        note_ack_confirmation(node, sender, message);

    log_begin_cause(node->log, "", message_name(message->type), message->base.number);
    links_add_message(real, message);
    turn_run(real, (struct turn_cause){.message = message});
    log_end_cause(node->log);
}

static void real_deliver(void *receiver, struct bus_message *base)
{
    struct real_node *real = real_node_of(receiver);
    const struct message *message = container_of(base, struct message, base);

    /* The turn that is due would serve clients in the middle of the run. */
    if (!real->is_reading_link)
        turn_catch_up(real);

    if (message->type == MSG_IGNORED)
        bus_log_message(base, "lost", "unreadable");
    else if (base->is_reverse && base->connection->channel == NULL) /* a timer has just closed the link */
        bus_log_message(base, "lost", "closed");
    else
        handle_message(real, message);
    base->free(base);
}

/* ---- Steps ---- */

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
    .connect = clients_add,
    .disconnect = real_disconnect,
    .run_command = real_run_command,
    .deliver = real_deliver,
    .leave = real_leave,
    .skew = real_skew,
    .check_invariants = real_check_invariants,
};
