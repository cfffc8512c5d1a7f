/* SPDX-License-Identifier: MIT */
/* The CLUSTER (§5.11) and HELLO (§5.10) commands. Clients use HELLO to discover the cluster's nodes. */
#include "mockd/base/reply.h"
#include "mockd/command/handlers.h"
#include "mockd/node/handshake.h"
#include "mockd/node/membership.h"
#include "mockd/node/nodes_conf.h"

#include <inttypes.h>

static void cluster_myid(struct client *client, const struct bytes *argv, size_t argc)
{
    reply_text(&client->out, client->node->self->id.text);
}

static void cluster_nodes(struct client *client, const struct bytes *argv, size_t argc)
{
    const struct node *node = client->node;
    struct buffer text = {0};

    for (size_t i = 0; i < node->known_count; i++)
        nodes_conf_write(&text, node->known[i], peer_announced_address(node->known[i]));
    reply_bulk(&client->out, buffer_bytes(&text));
    buffer_fini(&text);
}

static void cluster_meet(struct client *client, const struct bytes *argv, size_t argc)
{
    int64_t port;

    if (!bytes_to_integer(argv[3], &port))
        reply_error(&client->out, "ERR Invalid TCP port specified: %.*s", BYTES_ARG(argv[3]));
    else if (!handshake_start_with_ip(client->node, argv[2],
                                      (int32_t)port)) /* truncate to 32 bits, as Disque does */
        reply_error(&client->out, "ERR Invalid node address specified: %.*s:%.*s", BYTES_ARG(argv[2]),
                    BYTES_ARG(argv[3]));
    else
        reply_status(&client->out, "OK");
}

static void cluster_info(struct client *client, const struct bytes *argv, size_t argc)
{
    const struct node *node = client->node;
    struct buffer text = {0};

    buffer_printf(&text, "cluster_state:ok\r\n");
    buffer_printf(&text, "cluster_known_nodes:%zu\r\n", node->known_count);
    buffer_printf(&text, "cluster_reachable_nodes:%zu\r\n", node->reachable_count);
    buffer_printf(&text, "cluster_size:%zu\r\n", membership_size(node));
    buffer_printf(&text, "cluster_stats_messages_sent:%" PRIu64 "\r\n", node->messages_sent);
    buffer_printf(&text, "cluster_stats_messages_received:%" PRIu64 "\r\n", node->messages_received);
    reply_bulk(&client->out, buffer_bytes(&text));
    buffer_fini(&text);
}

static void cluster_leaving(struct client *client, const struct bytes *argv, size_t argc)
{
    bool is_yes = argc == 3 && bytes_equal_text_nocase(argv[2], "yes");

    if (argc == 2) {
        reply_status(&client->out, client->node->self->is_leaving ? "yes" : "no");
    } else if (!is_yes && !bytes_equal_text_nocase(argv[2], "no")) {
        reply_error(&client->out, "ERR Wrong argument for CLUSTER LEAVING. Use 'yes' or 'no'");
    } else {
        client->node->self->is_leaving = is_yes;
        nodes_conf_save(client->node);
        reply_status(&client->out, "OK");
    }
}

static void cluster_forget(struct client *client, const struct bytes *argv, size_t argc)
{
    struct node *node = client->node;
    struct peer *peer = argv[2].size == NODE_ID_SIZE ? peer_find(node, argv[2].data) : NULL;

    if (argv[2].size != NODE_ID_SIZE) {
        reply_error(&client->out, "ERR Invalid node identifier");
    } else if (peer == NULL) {
        reply_error(&client->out, "ERR Unknown node %.*s", BYTES_ARG(argv[2]));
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
    node_flush(client->node);
    membership_reset(client->node, is_hard);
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

void cmd_hello(struct client *client, const struct bytes *argv, size_t argc)
{
    const struct node *node = client->node;
    struct buffer *out = &client->out;

    reply_array(out, 2 + node->known_count);
    reply_integer(out, HELLO_VERSION);
    reply_text(out, node->self->id.text);
    for (size_t i = 0; i < node->known_count; i++) {
        const struct peer *peer = node->known[i];
        const struct address *address = peer_announced_address(peer);

        reply_array(out, 4);
        reply_text(out, peer->id.text);
        reply_text(out, address->host);
        reply_bulk_integer(out, address->port);
        reply_bulk_integer(out, membership_peer_priority(peer));
    }
}
