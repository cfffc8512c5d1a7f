/* SPDX-License-Identifier: MIT */
/* Client state and blocking. See client_command.c for the CLIENT command. */
#include "mockd/model/command/client.h"

#include "mockd/base/reply.h"
#include "mockd/base/time_units.h"
#include "mockd/model/command/client_timer.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

enum { FIRST_PORT = 40000, PORT_COUNT = 20000 };

int client_get_synthetic_port(const struct client *client)
{
    return FIRST_PORT + (int)(client->number % PORT_COUNT);
}

/* Initializes a client and registers it with `node`, which is NULL for the control port. */
void client_init(struct client *client, struct node *node, void (*on_wake)(struct client *client))
{
    *client = (struct client){.node = node, .on_wake = on_wake};
    if (node == NULL)
        return;

    client->number = ++node->client_count;
    client->connected_at_ms = node_now_ms(node);
    client->active_at_ms = client->connected_at_ms;
    client->is_queued = client_is_frozen(client);
    snprintf(client->address, sizeof(client->address), "127.0.0.1:%d", client_get_synthetic_port(client));

    age_list_add(&node->clients, &client->by_age);
    node->connected_count++;
    log_names_open(node->log, &client->naming);
    node->engine->connect(client);
}

void client_admit(struct client *client)
{
    struct node *node = client->node;

    if (config_get_number(&node->config, CONFIG_TIMEOUT) != 0)
        clients_arm_timer(node);

    if (node->connected_count > (uint64_t)config_get_number(&node->config, CONFIG_MAXCLIENTS)) {
        node->stats.rejected++;
        reply_error(&client->out, "ERR max number of clients reached");
        client->is_closing = true;
        client->on_wake(client);
        return;
    }
    node->stats.connections++;
}

void client_accept(struct client *client)
{
    if (client->is_queued)
        client->active_at_ms = node_now_ms(client->node);
    client->is_queued = false;
}

void client_cancel_request(struct client *client)
{
    if (client->wait != NULL)
        client->wait->cancel(client);
    client->wait = NULL;
}

void client_fini(struct client *client)
{
    struct node *node = client->node;

    if (node == NULL) {
        client_cancel_request(client);
    } else {
        node->engine->disconnect(client);
        if (client->is_monitor)
            node->monitor_count--;
        client->is_killed = true;
        node->connected_count--;
        age_list_remove(&node->clients, &client->by_age);
        log_names_end(node->log, &client->naming);
    }

    waiter_fini(&client->job_waiter);
    receipts_fini(&client->receipts, node);
    buffer_fini(&client->out);
    buffer_fini(&client->name);
}

void client_kill(struct client *client)
{
    client_cancel_request(client);
    client->is_killed = true;
    client->on_wake(client);
}

void client_emit_worker_event(const struct client *client, enum worker_event event, const struct job_id *id)
{
    const struct node *node = client->node;

    if (node->on_worker != NULL)
        node->on_worker(node->ctx, event, client, id);
}

void client_claim_job(const struct client *client, struct job *job)
{
    job->client = (uint32_t)client->number;
}

const struct client *client_find_worker(const struct job *job)
{
    AGE_LIST_FOR_EACH (const struct client, client, &job_node(job)->clients, by_age) {
        if ((uint32_t)client->number == job->client)
            return client;
    }
    return NULL;
}

void client_cancel_wait(struct client *client)
{
    assert(client->wait != NULL);
    client->wait->cancel(client);
    client_unblock(client);
}

bool client_is_blocked_on(const struct client *client, struct bytes queue)
{
    return waiter_is_blocked_on(&client->job_waiter, queue) ||
           (client->job != NULL && bytes_equal(job_queue_name(client->job), queue));
}

void client_count_input_bytes(struct client *client, size_t size)
{
    if (client->node == NULL)
        return;
    client->node->stats.input_bytes += size;
    client->active_at_ms = node_now_ms(client->node);
}

void client_count_output_bytes(struct client *client, size_t size)
{
    if (size == 0 || client->node == NULL)
        return;
    receipts_advance(&client->receipts, client, size);
    client->node->stats.output_bytes += size;
    client->active_at_ms = node_now_ms(client->node);
}

void client_block(struct client *client, const struct wait_kind *wait, int64_t deadline_ms)
{
    assert(client->wait == NULL && !client->is_killed);
    client->wait = wait;
    client->deadline_ms = deadline_ms;
    if (client->node != NULL)
        client_schedule_visit(client);
}

void client_unblock(struct client *client)
{
    assert(client->wait != NULL);
    client->wait = NULL;
    client->on_wake(client);
}

void client_feed_monitors(const struct client *client, const struct bytes *argv, size_t argc)
{
    struct node *node = client->node;
    int64_t now_us = node_now_us(node);
    [[gnu::cleanup(buffer_fini)]] struct buffer line = {0};

    buffer_printf(&line, "%" PRId64 ".%06" PRId64 " [%s]", now_us / SECOND_US, now_us % SECOND_US,
                  client->address);
    for (size_t i = 0; i < argc; i++) {
        buffer_add_text(&line, " ");
        buffer_add_quoted_ascii(&line, argv[i]);
    }

    AGE_LIST_FOR_EACH (struct client, other, &node->clients, by_age) {
        if (!other->is_monitor)
            continue;
        reply_status_bytes(&other->out, buffer_bytes(&line));
        other->on_wake(other);
    }
}

#ifndef NDEBUG
void clients_check_invariants(const struct node *node)
{
    size_t count = 0;

    AGE_LIST_FOR_EACH (const struct client, client, &node->clients, by_age) {
        assert(client->node == node);
        if (client->job != NULL && client->job != client->replication_waiter.stranded_job)
            assert(client->job->replication_waiter == &client->replication_waiter);
        assert(client_is_blocked(client) || (client->job == NULL && client->job_waiter.wait_count == 0));
        assert(!client_is_blocked(client) || timer_is_armed(&node->client_tick.timer));
        if (client_is_blocked(client) && client->wait->get_quiet_until_ms != NULL)
            assert(node->clients_quiet_until_ms <= client->wait->get_quiet_until_ms(client));
        count++;
    }
    assert(node->connected_count == count);
}
#endif
