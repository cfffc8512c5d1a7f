/* SPDX-License-Identifier: MIT */
/* The PING, AUTH, TIME, SHUTDOWN, BGREWRITEAOF and MONITOR commands (§2.2). */
#include "mockd/base/reply.h"
#include "mockd/base/time_units.h"
#include "mockd/model/command/handlers.h"

void cmd_ping(struct client *client, const struct bytes *argv, size_t argc)
{
    if (argc > 2)
        reply_error(&client->out, "ERR wrong number of arguments for 'ping' command");
    else if (argc == 2)
        reply_bulk(&client->out, argv[1]);
    else
        reply_status(&client->out, "PONG");
}

/* Implements AUTH. An incorrect password revokes any earlier authentication. */
void cmd_auth(struct client *client, const struct bytes *argv, size_t argc)
{
    struct bytes password = config_get_text(&client->node->config, CONFIG_REQUIREPASS);

    if (!client->node->config.needs_password) {
        reply_error(&client->out, "ERR Client sent AUTH, but no password is set");
        return;
    }
    client->is_authenticated = bytes_equal(argv[1], password);
    if (client->is_authenticated)
        reply_status(&client->out, "OK");
    else
        reply_error(&client->out, "ERR invalid password");
}

void cmd_time(struct client *client, const struct bytes *argv, size_t argc)
{
    int64_t now_us = node_now_us(client->node);

    reply_array(&client->out, 2);
    reply_bulk_integer(&client->out, now_us / SECOND_US);
    reply_bulk_integer(&client->out, now_us % SECOND_US);
}

void cmd_shutdown(struct client *client, const struct bytes *argv, size_t argc)
{
    if (argc == 2 && bytes_equal_text_nocase(argv[1], "rewrite-aof"))
        cmd_unsupported_subcommand(client, argv, argc);
    else if (argc > 1)
        reply_error(&client->out, ERROR_SYNTAX);
    else if (client->node->aof.state == AOF_WAIT_REWRITE) /* exiting now would lose the jobs (§12.2) */
        reply_error(&client->out, "ERR Errors trying to SHUTDOWN. Check logs.");
    else
        node_exit(client->node, NULL);
}

void cmd_bgrewriteaof(struct client *client, const struct bytes *argv, size_t argc)
{
    struct node *node = client->node;

    if (aof_is_rewriting(&node->aof)) {
        reply_error(&client->out, "ERR Background append only file rewriting already in progress");
        return;
    }

    aof_start_rewrite(node);
    reply_status(&client->out, "Background append only file rewriting started");
}

void cmd_unsupported(struct client *client, const struct bytes *argv, size_t argc)
{
    reply_error(&client->out, "ERR '%.*s' is not supported by mockd", BYTES_ARG(argv[0]));
}

void cmd_unsupported_subcommand(struct client *client, const struct bytes *argv, size_t argc)
{
    reply_error(&client->out, "ERR '%.*s %.*s' is not supported by mockd", BYTES_ARG(argv[0]),
                BYTES_ARG(argv[1]));
}

void cmd_monitor(struct client *client, const struct bytes *argv, size_t argc)
{
    if (client->is_monitor)
        return;
    client->is_monitor = true;
    client->node->monitor_count++;
    reply_status(&client->out, "OK");
}
