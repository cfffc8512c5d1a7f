/* SPDX-License-Identifier: MIT */
#include "client/state/other_cluster.h"
#include "client/state/pool.h"

#define SURVEY_WAIT_US         INT64_C(100000)
#define SURVEY_INTERVAL_MIN_US INT64_C(3000000)
#define SURVEY_INTERVAL_MAX_US INT64_C(300000000)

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

static bool lists_address(const struct disq_hello_result *hello, const char *address)
{
    for (size_t i = 0; i < hello->node_count; i++) {
        if (strcmp(hello->nodes[i].address, address) == 0)
            return true;
    }
    return false;
}

bool disq_is_other_cluster(const struct disq *client, const struct disq_hello_result *hello)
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

/* ---- Doubt ---- */

bool disq_is_outside_cluster(const struct disq *client, const struct disq_node *node)
{
    if (node->configured_address[0] == '\0' || node->is_listed)
        return false;

    for (const struct disq_node *peer = client->nodes; peer != NULL; peer = peer->next) {
        if (!peer->is_listed)
            continue;
        if (strcmp(peer->id, node->answered_id) == 0)
            return false;
        if (strcmp(peer->listed_address, node->configured_address) == 0)
            return false;
    }
    return true;
}

static bool is_majority_outside(const struct disq *client)
{
    size_t configured = 0;
    size_t outside = 0;

    for (const struct disq_node *node = client->nodes; node != NULL; node = node->next) {
        if (node->configured_address[0] != '\0')
            configured++;
        if (disq_is_outside_cluster(client, node))
            outside++;
    }
    return outside > configured / 2;
}

static int64_t get_next_survey_time(const struct disq *client)
{
    int64_t interval_us = disq_min((client->now_us - client->doubt.since_us) / 2, SURVEY_INTERVAL_MAX_US);

    return client->now_us + disq_max(interval_us, SURVEY_INTERVAL_MIN_US);
}

void disq_other_cluster_before_new_job(struct disq *client)
{
    struct disq_doubt *doubt = &client->doubt;

    if (doubt->cause != DISQ_DOUBT_LAST_RESORT || client->now_us < doubt->job_survey_at_us)
        return;
    if (!is_majority_outside(client))
        return;

    doubt->survey_at_us = client->now_us;
    doubt->wait_until_us = client->now_us + SURVEY_WAIT_US;
    doubt->job_survey_at_us = get_next_survey_time(client);
}

bool disq_other_cluster_start_survey(struct disq *client)
{
    struct disq_doubt *doubt = &client->doubt;

    if (doubt->cause == DISQ_DOUBT_NONE || client->now_us < doubt->survey_at_us)
        return false;
    if (!is_majority_outside(client)) {
        doubt->cause = DISQ_DOUBT_NONE;
        return false;
    }

    /* The cluster is probably the right one, and the other addresses stale, so ask only once. */
    if (doubt->cause == DISQ_DOUBT_FIRST_CLUSTER) {
        doubt->cause = DISQ_DOUBT_NONE;
        doubt->wait_until_us = client->now_us + SURVEY_WAIT_US;
        return true;
    }

    doubt->survey_at_us = get_next_survey_time(client);
    return true;
}

/* ---- Admission ---- */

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
    return discovery->is_active && discovery->node == node && discovery->accepts_other_cluster;
}

/* Stops using the known cluster's nodes, so that discovery reports a move to another cluster. */
static void leave_cluster(struct disq *client)
{
    if (client->home != NULL)
        disq_pool_deselect_node(client, client->home, DISQ_OTHER_CLUSTER);
    if (client->reading_node != NULL)
        disq_pool_deselect_node(client, client->reading_node, DISQ_OTHER_CLUSTER);
    client->discovery.reason = DISQ_OTHER_CLUSTER;
}

bool disq_other_cluster_admit(struct disq *client, const struct disq_conn *conn,
                              const struct disq_hello_result *hello)
{
    struct disq_node *configured = disq_pool_find_configured(client, conn->address);
    struct disq_node *node = conn->node;

    if (configured != NULL)
        memcpy(configured->answered_id, hello->id, sizeof(configured->answered_id));

    /* If the first cluster lists the dialed address, it should list the other configured ones too. Host names
     * and proxies are never listed, so they cause no survey. */
    if (!has_met_peers(client) && hello->node_count > 1 && lists_address(hello, conn->address))
        client->doubt = (struct disq_doubt){.cause = DISQ_DOUBT_FIRST_CLUSTER};

    /* The home node's connection is already open, so it still leads to the same process. */
    if (node == client->home || !disq_is_other_cluster(client, hello))
        return true;

    if (configured == NULL)
        return false;
    if (!has_met_peers(client))
        return true;

    if (holds_majority(client, hello)) {
        leave_cluster(client);
        return true;
    }
    if (is_last_resort(&client->discovery, node)) {
        leave_cluster(client);
        client->doubt = (struct disq_doubt){.cause = DISQ_DOUBT_LAST_RESORT,
                                            .since_us = client->now_us,
                                            .survey_at_us = client->now_us + SURVEY_INTERVAL_MIN_US};
        client->doubt.job_survey_at_us = client->doubt.survey_at_us;
        return true;
    }

    client->discovery.met_other_cluster = true;

    /* Make discovery return to this address after all the others, even in the current round. */
    if (node == configured && node->priority != DISQ_PRIORITY_OTHER_CLUSTER) {
        node->priority = DISQ_PRIORITY_OTHER_CLUSTER;
        node->tried_round = 0;
    }

    /* The node's other address may hang, which must not use up the time for the last resort. */
    if (client->discovery.is_active && client->discovery.node == node) {
        int64_t limit_us = disq_max(client->now_us, client->discovery.last_resort_at_us);

        node->connect_deadline_us = disq_min(node->connect_deadline_us, limit_us);
    }
    return false;
}
