/* SPDX-License-Identifier: MIT */
#include "client/state/strangers.h"
#include "client/state/pool.h"

static bool lists_id(const struct disq_hello_result *hello, const char *id)
{
    if (strcmp(hello->id, id) == 0)
        return true;

    for (size_t i = 0; i < hello->node_count; i++) {
        if (strcmp(hello->nodes[i].id, id) == 0)
            return true;
    }
    return false;
}

bool disq_is_stranger(const struct disq *client, const struct disq_hello_result *hello)
{
    bool knows_cluster = false;

    for (const struct disq_node *node = client->nodes; node != NULL; node = node->next) {
        if (!node->is_listed && !node->is_member)
            continue;
        if (lists_id(hello, node->id))
            return false;
        knows_cluster = true;
    }
    return knows_cluster;
}

static bool has_met_peers(const struct disq *client)
{
    for (const struct disq_node *node = client->nodes; node != NULL; node = node->next) {
        if (node->is_member)
            return true;
    }
    return false;
}

/* Returns true if `hello` lists the nodes that last answered at more than half of the configured addresses.
 */
static bool holds_majority(const struct disq *client, const struct disq_hello_result *hello)
{
    size_t configured = 0;
    size_t held = 0;

    for (const struct disq_node *node = client->nodes; node != NULL; node = node->next) {
        if (node->configured_address[0] == '\0')
            continue;

        configured++;
        if (lists_id(hello, node->answered_id))
            held++;
    }
    return held > configured / 2;
}

static bool is_last_resort(const struct disq_discovery *discovery, const struct disq_node *node)
{
    return discovery->is_active && discovery->node == node && discovery->accepts_stranger;
}

bool disq_strangers_admit(struct disq *client, const struct disq_conn *conn,
                          const struct disq_hello_result *hello)
{
    struct disq_node *configured = disq_pool_find_configured(client, conn->address);
    struct disq_node *node = conn->node;

    if (configured != NULL)
        memcpy(configured->answered_id, hello->id, sizeof(configured->answered_id));

    /* The home node's connection is already open, so it still leads to the same process. */
    if (node == client->home || !disq_is_stranger(client, hello))
        return true;

    if (configured == NULL)
        return false;
    if (!has_met_peers(client) || holds_majority(client, hello))
        return true;
    if (is_last_resort(&client->discovery, node))
        return true;

    /* Make discovery return to this address after all the others, even in the current round. */
    if (node == configured && node->priority != DISQ_PRIORITY_STRANGER) {
        node->priority = DISQ_PRIORITY_STRANGER;
        node->tried_round = 0;
    }
    return false;
}
