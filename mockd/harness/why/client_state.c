/* SPDX-License-Identifier: MIT */
#include "mockd/harness/why/client_state.h"

#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/conn/session.h"

bool why_client_has_unread_requests(const struct client *client)
{
    return session_unread_size(container_of(client, const struct session, client)) > 0;
}

bool why_client_has_disconnected(const struct client *client)
{
    return container_of(client, const struct session, client)->has_input_ended;
}

static const struct client *find_client(const struct mockd *cluster, const char *label)
{
    FOR_EACH_NODE_UP (node, cluster) {
        AGE_LIST_FOR_EACH (const struct client, client, &node->clients, by_age) {
            if (client->label != NULL && strcmp(client->label, label) == 0)
                return client;
        }
    }
    return NULL;
}

bool why_is_connected(const struct mockd *cluster, const char *label)
{
    const struct client *client = find_client(cluster, label);

    return client != NULL && !why_client_has_disconnected(client);
}

bool why_has_unread_requests(const struct mockd *cluster, const char *label)
{
    const struct client *client = find_client(cluster, label);

    return client != NULL && why_client_has_unread_requests(client);
}
