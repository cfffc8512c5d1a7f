/* SPDX-License-Identifier: MIT */
/* The CLUSTER (§5.11) and HELLO (§5.10) commands. Clients use HELLO to discover the cluster's nodes. */
#include "mockd/base/reply.h"
#include "mockd/model/command/handlers.h"
#include "mockd/model/node/handshake.h"
#include "mockd/model/node/membership.h"
#include "mockd/model/node/nodes_conf.h"

#include <inttypes.h>
#include <stdlib.h>

static void cluster_myid(struct client *client, const struct bytes *argv, size_t argc)
{
    reply_text(&client->out, client->node->self->id.text);
}

static int compare_by_hash(const void *a, const void *b)
{
    const struct peer *const *first = a;
    const struct peer *const *second = b;

    return (*first)->hash < (*second)->hash ? -1 : 1;
}

/* Returns a copy of node->known, which the caller must free. Disque lists the nodes in the order of a hash
 * table, which each process seeds differently (§5.10). */
static struct peer **list_peers(const struct node *node)
{
    struct peer **peers = xmemdup(node->known, node->known_count * sizeof(struct peer *));

    qsort(peers, node->known_count, sizeof(struct peer *), compare_by_hash);
    return peers;
}

static void cluster_nodes(struct client *client, const struct bytes *argv, size_t argc)
{
    const struct node *node = client->node;
    struct peer **peers = list_peers(node);
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};

    for (size_t i = 0; i < node->known_count; i++)
        nodes_conf_write(&text, peers[i], peer_announced_address(peers[i]));
    reply_bulk(&client->out, buffer_bytes(&text));
    free(peers);
}

/* Implements CLUSTER MEET, which replies without waiting for the handshake to complete. */
static void cluster_meet(struct client *client, const struct bytes *argv, size_t argc)
{
    struct bytes host = argv[2];
    struct bytes port_text = argv[3];
    int64_t port;

    if (!bytes_to_integer(port_text, &port)) {
        reply_error(&client->out, "ERR Invalid TCP port specified: %.*s", BYTES_ARG(port_text));
        return;
    }

    /* As in Disque, the port is truncated to 32 bits before its range is checked. */
    if (!handshake_start_with_ip(client->node, host, (int32_t)port)) {
        reply_error(&client->out, "ERR Invalid node address specified: %.*s:%.*s", BYTES_ARG(host),
                    BYTES_ARG(port_text));
        return;
    }
    reply_status(&client->out, "OK");
}

static void cluster_info(struct client *client, const struct bytes *argv, size_t argc)
{
    const struct node *node = client->node;
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};

    buffer_printf(&text, "cluster_state:ok\r\n");
    buffer_printf(&text, "cluster_known_nodes:%zu\r\n", node->known_count);
    buffer_printf(&text, "cluster_reachable_nodes:%zu\r\n", node->reachable_count);
    buffer_printf(&text, "cluster_size:%zu\r\n", membership_size(node));
    buffer_printf(&text, "cluster_stats_messages_sent:%" PRIu64 "\r\n", node->messages_sent);
    buffer_printf(&text, "cluster_stats_messages_received:%" PRIu64 "\r\n", node->messages_received);
    reply_bulk(&client->out, buffer_bytes(&text));
}

/* Implements CLUSTER LEAVING, which reports the leaving flag or, given an argument, sets it (§11.2). */
static void cluster_leaving(struct client *client, const struct bytes *argv, size_t argc)
{
    struct peer *self = client->node->self;

    if (argc == 2) {
        reply_status(&client->out, self->is_leaving ? "yes" : "no");
        return;
    }

    if (bytes_equal_text_nocase(argv[2], "yes")) {
        self->is_leaving = true;
    } else if (bytes_equal_text_nocase(argv[2], "no")) {
        self->is_leaving = false;
    } else {
        reply_error(&client->out, "ERR Wrong argument for CLUSTER LEAVING. Use 'yes' or 'no'");
        return;
    }

    nodes_conf_save(client->node); /* the flag survives restarts */
    reply_status(&client->out, "OK");
}

/* Implements CLUSTER FORGET, which removes a peer from this node only (§7.7). */
static void cluster_forget(struct client *client, const struct bytes *argv, size_t argc)
{
    struct node *node = client->node;
    struct bytes id = argv[2];
    struct peer *peer;

    if (id.size != NODE_ID_SIZE) {
        reply_error(&client->out, "ERR Invalid node identifier");
        return;
    }

    peer = peer_find(node, id.data);
    if (peer == NULL) {
        reply_error(&client->out, "ERR Unknown node %.*s", BYTES_ARG(id));
    } else if (peer == node->self) {
        reply_error(&client->out, "ERR I tried hard but I can't forget myself...");
    } else {
        membership_forget_peer(node, peer);
        reply_status(&client->out, "OK");
    }
}

static void cluster_reset(struct client *client, const struct bytes *argv, size_t argc)
{
    bool is_hard = argc == 3 && bytes_equal_text_nocase(argv[2], "hard");

    if (argc == 3 && !is_hard && !bytes_equal_text_nocase(argv[2], "soft")) {
        reply_error(&client->out, ERROR_SYNTAX);
        return;
    }

    /* Forget the peers first, so that they get no DELJOB for a job that is still replicating (§7.7). */
    membership_reset(client->node, is_hard);
    node_flush(client->node);
    reply_status(&client->out, "OK");
}

/* Implements CLUSTER SAVECONFIG. The node also saves nodes.conf automatically after every change. */
static void cluster_saveconfig(struct client *client, const struct bytes *argv, size_t argc)
{
    int rc = nodes_conf_save(client->node);

    if (rc == 0)
        reply_status(&client->out, "OK");
    else
        reply_error(&client->out, "ERR error saving the cluster node config: %s", strerror(rc));
}

void cmd_cluster(struct client *client, const struct bytes *argv, size_t argc)
{
    static const struct subcommand subcommands[] = {
        /* clang-format off */
        {"myid",       2, 2, cluster_myid},
        {"nodes",      2, 2, cluster_nodes},
        {"meet",       4, 4, cluster_meet},
        {"info",       2, 2, cluster_info},
        {"forget",     3, 3, cluster_forget},
        {"reset",      2, 3, cluster_reset},
        {"saveconfig", 2, 2, cluster_saveconfig},
        {"leaving",    2, 3, cluster_leaving},
        /* clang-format on */
    };

    if (!command_run_subcommand(subcommands, ARRAY_LEN(subcommands), client, argv, argc))
        reply_error(&client->out, "ERR Wrong CLUSTER subcommand or number of arguments");
}

enum { HELLO_VERSION = 1 };

/* Implements HELLO, which replies with the protocol version and this node's ID, followed by the ID, host,
 * port and priority of each known node (§5.10). */
void cmd_hello(struct client *client, const struct bytes *argv, size_t argc)
{
    const struct node *node = client->node;
    struct peer **peers = list_peers(node);
    struct buffer *out = &client->out;

    reply_array(out, 2 + node->known_count);
    reply_integer(out, HELLO_VERSION);
    reply_text(out, node->self->id.text);

    for (size_t i = 0; i < node->known_count; i++) {
        const struct peer *peer = peers[i];
        const struct address *address = peer_announced_address(peer);

        reply_array(out, 4);
        reply_text(out, peer->id.text);
        reply_text(out, address->host);
        reply_bulk_integer(out, address->port);
        reply_bulk_integer(out, membership_peer_priority(peer));
    }
    free(peers);
}
