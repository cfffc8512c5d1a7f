/* SPDX-License-Identifier: MIT */
/* The CONFIG command (§3.1). */
#include "mockd/base/reply.h"
#include "mockd/model/command/client_timer.h"
#include "mockd/model/command/handlers.h"
#include "mockd/model/node/config_file.h"
#include "mockd/model/node/heartbeat.h"

#include <fnmatch.h>

/* Implements CONFIG GET, which replies with the name and value of each parameter that matches a glob. */
static void config_get(struct client *client, const struct bytes *argv, size_t argc)
{
    const struct config *config = &client->node->config;
    [[gnu::cleanup(buffer_fini)]] struct buffer pattern = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer value = {0};
    size_t start = client->out.size;

    /* fnmatch needs a NUL-terminated pattern. */
    buffer_printf(&pattern, "%.*s", BYTES_ARG(argv[2]));

    for (enum config_name name = 0; name < CONFIG_VISIBLE_COUNT; name++) {
        if (fnmatch(pattern.data, config_parameter_name(name), 0) != 0)
            continue;
        value.size = 0;
        config_format(config, name, &value);
        reply_add_bytes_field(&client->out, config_parameter_name(name), buffer_bytes(&value));
    }
    reply_wrap_in_array(&client->out, start);
}

static void handle_config_set(struct client *client, const struct bytes *argv, size_t argc)
{
    struct node *node = client->node;
    struct bytes name = argv[2];
    struct bytes value = argv[3];
    enum config_result result = config_set(&node->config, name, value);

    if (result == CONFIG_UNSUPPORTED) {
        reply_error(&client->out, "ERR Unsupported CONFIG parameter: %.*s", BYTES_ARG(name));
        return;
    }
    if (result == CONFIG_INVALID) {
        reply_error(&client->out, "ERR Invalid argument '%.*s' for CONFIG SET '%.*s'", BYTES_ARG(value),
                    BYTES_ARG(name));
        return;
    }

    /* Update everything that depends on the configuration, whichever parameter has changed. */
    memory_update_level(node);
    clients_arm_timer(node);
    heartbeat_wake(node);
    if (!aof_apply_config(node)) {
        reply_error(&client->out, "ERR Unable to turn on AOF. Check server logs.");
        return;
    }

    /* Disque also runs eviction right after it sets maxmemory (§11.1). */
    if (bytes_equal_text_nocase(name, "maxmemory"))
        memory_evict_if_full(node);
    reply_status(&client->out, "OK");
}

static void config_resetstat(struct client *client, const struct bytes *argv, size_t argc)
{
    client->node->stats = (struct node_stats){0};
    reply_status(&client->out, "OK");
}

static void config_rewrite(struct client *client, const struct bytes *argv, size_t argc)
{
    struct node *node = client->node;
    int rc;

    if (!disk_file_exists(node->disk, DISK_CONFIG)) {
        reply_error(&client->out, "ERR The server is running without a config file");
        return;
    }

    rc = config_file_save(&node->config, node->disk);
    if (rc != 0)
        reply_error(&client->out, "ERR Rewriting config file: %s", strerror(rc));
    else
        reply_status(&client->out, "OK");
}

static const struct subcommand subcommands[] = {
    {"get", 3, 3, config_get},
    {"set", 4, 4, handle_config_set},
    {"resetstat", 2, 2, config_resetstat},
    {"rewrite", 2, 2, config_rewrite},
};

void cmd_config(struct client *client, const struct bytes *argv, size_t argc)
{
    if (command_run_subcommand(subcommands, ARRAY_LEN(subcommands), client, argv, argc))
        return;

    /* If the subcommand exists, it must have been rejected for its argument count. */
    for (size_t i = 0; i < ARRAY_LEN(subcommands); i++) {
        if (bytes_equal_text_nocase(argv[1], subcommands[i].name)) {
            reply_error(&client->out, "ERR Wrong number of arguments for CONFIG %.*s", BYTES_ARG(argv[1]));
            return;
        }
    }
    reply_error(&client->out, "ERR CONFIG subcommand must be one of GET, SET, RESETSTAT, REWRITE");
}
