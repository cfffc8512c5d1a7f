/* SPDX-License-Identifier: MIT */
#include "client/dispatch/discovery.h"
#include "client/dispatch/conn_manager.h"
#include "client/state/call.h"
#include "client/state/pool.h"

#include <assert.h>
#include <limits.h>

/* True if the node refused one of the calls under way because it is leaving. */
static bool has_refused(const struct disq *client, const struct disq_node *node)
{
    return node->leaving_since >= disq_calls_oldest(client);
}

/* True if this round may still dial the node. The first round only tries nodes that are healthy as far as we
 * know. */
static bool is_untried(const struct disq *client, const struct disq_node *node)
{
    if (node->tried_round == client->discovery.round || has_refused(client, node) ||
        (!node->is_listed && node->given_address[0] == '\0'))
        return false;
    return client->discovery.rounds > 0 || node->id[0] == '\0' ||
           (node->is_listed && node->priority < DISQ_PRIORITY_UNHEALTHY);
}

/* The node to try next: one of those with the best priority. Counts those that are left in this round. */
static struct disq_node *pick_node(const struct disq *client, size_t *candidates)
{
    size_t equals = 0, skip;
    int best = INT_MAX;

    *candidates = 0;
    for (const struct disq_node *node = client->nodes; node != NULL; node = node->next) {
        if (!is_untried(client, node))
            continue;
        (*candidates)++;
        if (node->priority < best) {
            best = node->priority;
            equals = 0;
        }
        equals += node->priority == best;
    }
    if (*candidates == 0)
        return NULL;
    skip = (size_t)(client->discovery.choice % equals);
    for (struct disq_node *node = client->nodes; node != NULL; node = node->next)
        if (is_untried(client, node) && node->priority == best && skip-- == 0)
            return node;
    return NULL;
}

static void begin_round(struct disq *client)
{
    const struct disq_env *env = disq_env_of(client);

    client->discovery.round++;
    client->discovery.tried = 0;
    client->discovery.pause_until_us = 0;
    client->discovery.choice = env->random(env->ctx);
}

static int search_found(struct disq *client, struct disq_node *node)
{
    const struct disq_node *from = client->discovery.from;

    assert(client->home == NULL && node->conn->is_ready);
    client->home = node;
    if (from != NULL && from != node)
        disq_emit_event(client, DISQ_EVENT_MOVED, disq_node_address(from, false), node->conn->address,
                        client->discovery.reason);
    client->discovery.from = NULL;
    client->discovery.is_on = false;
    return 0;
}

/* Called when no node of this round could be reached: begins the next round, now or after a pause. 0, or the
 * error of the search. */
static int end_round(struct disq *client)
{
    struct disq_discovery *discovery = &client->discovery;
    int64_t attempts = client->settings.options.connect_attempts;
    bool was_empty = discovery->tried == 0;

    discovery->rounds++;
    if (was_empty && discovery->rounds == 1) { /* no healthy node is known: try the others */
        begin_round(client);
        return 0;
    }
    if (was_empty || discovery->failure == DISQ_NOAUTH || (attempts > 0 && discovery->rounds >= attempts))
        return discovery->failure;
    discovery->pause_until_us =
        client->now_us + disq_settings_backoff_us(&client->settings, discovery->rounds);
    return 0;
}

/* Dials the next node, which becomes search->node if that is possible. 0, or the error of the search. */
static int dial_next(struct disq *client)
{
    struct disq_discovery *discovery = &client->discovery;
    int64_t left_us = discovery->deadline_us - client->now_us;
    size_t candidates;
    struct disq_node *node = pick_node(client, &candidates);
    int rc = 0;

    if (node == NULL)
        return end_round(client);
    node->tried_round = discovery->round;
    discovery->tried++;
    if (!disq_conns_check_ready(client, node) && node->conn == NULL)
        rc = disq_conns_dial(client, node, client->now_us + left_us / (int64_t)candidates);
    if (rc == 0)
        discovery->node = node;
    else if (rc == DISQ_AGAIN) /* its name is being resolved: begins the round again a little later */
        discovery->pause_until_us = client->now_us + disq_settings_backoff_us(&client->settings, 1);
    return rc == DISQ_NO_MEMORY ? rc : 0;
}

int disq_discovery_step(struct disq *client)
{
    struct disq_discovery *discovery = &client->discovery;
    int rc = 0;

    assert(client->home == NULL);
    if (!discovery->is_on) {
        discovery->is_on = true;
        discovery->deadline_us = disq_after_ms(client, client->settings.options.connect_timeout_ms);
        discovery->rounds = 0;
        discovery->failure = DISQ_CANNOT_CONNECT;
        discovery->node = NULL;
        begin_round(client);
    }
    for (;;) {
        const struct disq_conn *conn = discovery->node != NULL ? discovery->node->conn : NULL;

        if (conn != NULL && !conn->is_ready)
            return DISQ_AGAIN;
        if (conn != NULL && !has_refused(client, discovery->node)) /* else an address led back to it */
            return search_found(client, discovery->node);
        discovery->node = NULL;
        if (rc == 0 && client->now_us >= discovery->deadline_us)
            rc = discovery->failure;
        if (rc != 0) {
            discovery->is_on = false;
            discovery->failure = rc;
            discovery->failed_in = client->call_serial;
            return rc;
        }
        if (client->now_us < discovery->pause_until_us)
            return DISQ_AGAIN;
        if (discovery->pause_until_us > 0)
            begin_round(client);
        rc = dial_next(client);
    }
}

int64_t disq_discovery_deadline(const struct disq *client)
{
    const struct disq_discovery *discovery = &client->discovery;

    if (!discovery->is_on || discovery->node != NULL)
        return DISQ_NEVER;
    return disq_min(discovery->pause_until_us, discovery->deadline_us);
}
