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
    if (node->tried_round == client->search.round || has_refused(client, node) ||
        (!node->is_listed && node->given_address[0] == '\0'))
        return false;
    return client->search.rounds > 0 || node->id[0] == '\0' ||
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
    skip = (size_t)(client->search.choice % equals);
    for (struct disq_node *node = client->nodes; node != NULL; node = node->next)
        if (is_untried(client, node) && node->priority == best && skip-- == 0)
            return node;
    return NULL;
}

static void begin_round(struct disq *client)
{
    const struct disq_env *env = disq_env_of(client);

    client->search.round++;
    client->search.tried = 0;
    client->search.pause_until_us = 0;
    client->search.choice = env->random(env->ctx);
}

static int search_found(struct disq *client, struct disq_node *node)
{
    const struct disq_node *from = client->search.from;

    assert(client->home == NULL && node->conn->is_ready);
    client->home = node;
    if (from != NULL && from != node)
        disq_tell(client, DISQ_EVENT_MOVED, disq_node_address(from, false), node->conn->address,
                  client->search.why);
    client->search.from = NULL;
    client->search.is_on = false;
    return 0;
}

/* Called when no node of this round could be reached: begins the next round, now or after a pause. 0, or the
 * error of the search. */
static int end_round(struct disq *client)
{
    struct disq_search *search = &client->search;
    int64_t attempts = client->settings.options.connect_attempts;
    bool was_empty = search->tried == 0;

    search->rounds++;
    if (was_empty && search->rounds == 1) { /* no healthy node is known: try the others */
        begin_round(client);
        return 0;
    }
    if (was_empty || search->failure == DISQ_NOAUTH || (attempts > 0 && search->rounds >= attempts))
        return search->failure;
    search->pause_until_us = client->now_us + disq_settings_backoff_us(&client->settings, search->rounds);
    return 0;
}

/* Dials the next node, which becomes search->node if that is possible. 0, or the error of the search. */
static int dial_next(struct disq *client)
{
    struct disq_search *search = &client->search;
    int64_t left_us = search->deadline_us - client->now_us;
    size_t candidates;
    struct disq_node *node = pick_node(client, &candidates);
    int rc = 0;

    if (node == NULL)
        return end_round(client);
    node->tried_round = search->round;
    search->tried++;
    if (!disq_conns_check_ready(client, node) && node->conn == NULL)
        rc = disq_conns_dial(client, node, client->now_us + left_us / (int64_t)candidates);
    if (rc == 0)
        search->node = node;
    else if (rc == DISQ_AGAIN) /* its name is being resolved: begins the round again a little later */
        search->pause_until_us = client->now_us + disq_settings_backoff_us(&client->settings, 1);
    return rc == DISQ_NO_MEMORY ? rc : 0;
}

int disq_search_step(struct disq *client)
{
    struct disq_search *search = &client->search;
    int rc = 0;

    assert(client->home == NULL);
    if (!search->is_on) {
        search->is_on = true;
        search->deadline_us = disq_after_ms(client, client->settings.options.connect_timeout_ms);
        search->rounds = 0;
        search->failure = DISQ_CANNOT_CONNECT;
        search->node = NULL;
        begin_round(client);
    }
    for (;;) {
        const struct disq_conn *conn = search->node != NULL ? search->node->conn : NULL;

        if (conn != NULL && !conn->is_ready)
            return DISQ_AGAIN;
        if (conn != NULL && !has_refused(client, search->node)) /* else an address led back to it */
            return search_found(client, search->node);
        search->node = NULL;
        if (rc == 0 && client->now_us >= search->deadline_us)
            rc = search->failure;
        if (rc != 0) {
            search->is_on = false;
            search->failure = rc;
            search->failed_in = client->call_serial;
            return rc;
        }
        if (client->now_us < search->pause_until_us)
            return DISQ_AGAIN;
        if (search->pause_until_us > 0)
            begin_round(client);
        rc = dial_next(client);
    }
}

int64_t disq_search_deadline(const struct disq *client)
{
    const struct disq_search *search = &client->search;

    if (!search->is_on || search->node != NULL)
        return DISQ_NEVER;
    return disq_min(search->pause_until_us, search->deadline_us);
}
