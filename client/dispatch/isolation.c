/* SPDX-License-Identifier: MIT */
#include "client/dispatch/isolation.h"
#include "client/base/conn.h"
#include "client/dispatch/conn_manager.h"
#include "client/state/pool.h"

#include <assert.h>

/* True if a reply to HELLO is expected from the node. */
static bool is_asked(const struct disq_node *node)
{
    const struct disq_conn *conn = node->conn;

    return conn != NULL && conn->expected != NULL && conn->expected->request == NULL;
}

/* True if the node can be asked now. On a busy connection the reply could come late. */
static bool can_be_asked(const struct disq *client, const struct disq_node *node)
{
    if (node == client->suspicion.node)
        return false;
    if (node->conn != NULL)
        return node->conn->expected == NULL;
    return node->retry_at_us <= client->now_us && (node->is_listed || node->given_address[0] != '\0');
}

/* One of the nodes that can be asked, by chance: some of them may be cut off as well. NULL: there is none. */
static struct disq_node *pick_witness(const struct disq *client)
{
    const struct disq_env *env = disq_env_of(client);
    struct disq_node *witness = NULL;
    uint64_t count = 0;

    for (struct disq_node *node = client->nodes; node != NULL; node = node->next)
        if (can_be_asked(client, node) && env->random(env->ctx) % ++count == 0)
            witness = node;
    return witness;
}

bool disq_isolation_probe(struct disq *client)
{
    struct disq_suspicion *suspicion = &client->suspicion;
    struct disq_node *witness;

    assert(suspicion->node != NULL);
    if (suspicion->until_us == 0)
        suspicion->until_us =
            client->now_us + disq_min(DISQ_GRACE_US, client->settings.options.connect_timeout_ms * 1000);
    while (client->now_us < suspicion->until_us) {
        for (const struct disq_node *node = client->nodes; node != NULL; node = node->next)
            if (node != suspicion->node && is_asked(node))
                return true;
        witness = pick_witness(client);
        if (witness == NULL || disq_conns_ask(client, witness, suspicion->until_us) == DISQ_NO_MEMORY)
            break;
    }
    suspicion->node = NULL;
    return false;
}

int64_t disq_isolation_deadline(const struct disq *client)
{
    const struct disq_suspicion *suspicion = &client->suspicion;

    /* If that is over, no call waits for it: one of them would have ended the suspicion. */
    return suspicion->node != NULL && suspicion->until_us > client->now_us ? suspicion->until_us : DISQ_NEVER;
}

void disq_move(struct disq *client)
{
    struct disq_node *left;

    while (client != NULL && (left = client->home != NULL ? client->home : client->reading_node) != NULL) {
        left->priority = DISQ_PRIORITY_LEAVING; /* the next search tries the others first */
        disq_pool_leave(client, left, DISQ_CANCELLED);
    }
}
