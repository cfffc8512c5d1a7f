/* SPDX-License-Identifier: MIT */
/* The CLIENT command (§2.3). */
#include "mockd/base/reply.h"
#include "mockd/model/command/handlers.h"

#include <inttypes.h>

enum { FIRST_FD = 8 }; /* CLIENT LIST reports fake descriptors to keep its output deterministic */

/* Appends the client's line in the CLIENT LIST reply. */
static void append_client_info(struct buffer *text, const struct client *client)
{
    int64_t now_s = node_now_s(client->node);
    int64_t age_s = now_s - client->connected_at_ms / 1000;
    int64_t idle_s = now_s - client->active_at_ms / 1000;
    size_t flags_start;

    buffer_printf(text, "id=%" PRIu64 " addr=%s", client->number, client->address);
    buffer_printf(text, " fd=%" PRIu64, client->number + FIRST_FD);
    buffer_printf(text, " name=%.*s", BYTES_ARG(buffer_bytes(&client->name)));
    buffer_printf(text, " age=%" PRId64 " idle=%" PRId64 " flags=", age_s, idle_s);

    flags_start = text->size;
    if (client->is_monitor)
        buffer_add_text(text, "O");
    if (client_is_blocked(client))
        buffer_add_text(text, "b");
    if (client->is_closing)
        buffer_add_text(text, "c");
    if (text->size == flags_start)
        buffer_add_text(text, "N"); /* no flags */

    buffer_printf(text, " qbuf=0 qbuf-free=0 obl=0 oll=0 omem=0 events=r cmd=%s\n",
                  client->command != NULL ? client->command->name : "NULL");
}

static void client_list(struct client *client, const struct bytes *argv, size_t argc)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};

    AGE_LIST_FOR_EACH (struct client, other, &client->node->clients, by_age) {
        if (!other->is_killed)
            append_client_info(&text, other);
    }
    reply_bulk(&client->out, buffer_bytes(&text));
}

bool client_is_valid_name(struct bytes name)
{
    for (size_t i = 0; i < name.size; i++) {
        if (name.data[i] < '!' || name.data[i] > '~')
            return false;
    }
    return true;
}

/* Implements CLIENT SETNAME. An empty name removes the current one. */
static void client_setname(struct client *client, const struct bytes *argv, size_t argc)
{
    struct bytes name = argv[2];

    if (!client_is_valid_name(name)) {
        reply_error(&client->out, "ERR Client names cannot contain spaces, newlines or special characters.");
        return;
    }

    client->name.size = 0;
    buffer_add(&client->name, name.data, name.size);
    log_names_set(client->node->log, &client->naming, client->label, name);
    reply_status(&client->out, "OK");
}

static void client_getname(struct client *client, const struct bytes *argv, size_t argc)
{
    if (client->name.size > 0)
        reply_bulk(&client->out, buffer_bytes(&client->name));
    else
        reply_nil(&client->out);
}

struct filter {
    int64_t id; /* client ID, or 0 to match any client */
    struct bytes address;
    bool has_address;
    bool kills_self;
};

/* Kills the matching clients and returns the count. The calling client is closed only after its reply. */
static int64_t kill_matching_clients(struct client *client, const struct filter *filter)
{
    int64_t count = 0;

    AGE_LIST_FOR_EACH (struct client, other, &client->node->clients, by_age) {
        if (other->is_killed)
            continue;
        if (filter->id != 0 && (uint64_t)filter->id != other->number)
            continue;
        if (filter->has_address && !bytes_equal_text(filter->address, other->address))
            continue;
        if (other == client && !filter->kills_self)
            continue;

        if (other == client)
            client->is_closing = true;
        else
            client_kill(other);
        count++;
    }
    return count;
}

/* Parses one CLIENT KILL option into `filter`. On failure, replies with an error and returns false. */
static bool parse_kill_option(struct client *client, struct filter *filter, struct bytes name,
                              struct bytes value)
{
    bool is_skipme = bytes_equal_text_nocase(name, "skipme");

    if (bytes_equal_text_nocase(name, "id")) {
        if (!bytes_to_integer(value, &filter->id)) {
            reply_error(&client->out, ERROR_NOT_AN_INTEGER);
            return false;
        }
    } else if (bytes_equal_text_nocase(name, "type")) {
        /* Every client has the type "normal", so there is nothing to store. */
        if (!bytes_equal_text_nocase(value, "normal")) {
            reply_error(&client->out, "ERR Unknown client type '%.*s'", BYTES_ARG(value));
            return false;
        }
    } else if (bytes_equal_text_nocase(name, "addr")) {
        filter->address = value;
        filter->has_address = true;
    } else if (is_skipme && bytes_equal_text_nocase(value, "yes")) {
        filter->kills_self = false;
    } else if (is_skipme && bytes_equal_text_nocase(value, "no")) {
        filter->kills_self = true;
    } else {
        reply_error(&client->out, ERROR_SYNTAX);
        return false;
    }
    return true;
}

/* Implements the form of CLIENT KILL that takes one or more name/value pairs. */
static void client_kill_by_filter(struct client *client, const struct bytes *argv, size_t argc)
{
    const struct bytes *args = argv + 2;
    size_t arg_count = argc - 2;
    struct filter filter = {0};

    for (size_t i = 0; i + 1 < arg_count; i += 2) {
        if (!parse_kill_option(client, &filter, args[i], args[i + 1]))
            return;
    }
    if (arg_count == 0 || arg_count % 2 != 0) {
        reply_error(&client->out, ERROR_SYNTAX);
        return;
    }

    reply_integer(&client->out, kill_matching_clients(client, &filter));
}

static void client_kill_by_address(struct client *client, const struct bytes *argv, size_t argc)
{
    struct filter filter = {.address = argv[2], .has_address = true, .kills_self = true};

    if (kill_matching_clients(client, &filter) > 0)
        reply_status(&client->out, "OK");
    else
        reply_error(&client->out, "ERR No such client");
}

/* Dispatches the CLIENT subcommands. KILL with a single argument is the legacy form, KILL ip:port. */
void cmd_client(struct client *client, const struct bytes *argv, size_t argc)
{
    static const struct subcommand subcommands[] = {
        /* clang-format off */
        {"list",    2, 2,        client_list},
        {"setname", 3, 3,        client_setname},
        {"getname", 2, 2,        client_getname},
        {"kill",    3, 3,        client_kill_by_address},
        {"kill",    2, SIZE_MAX, client_kill_by_filter},
        {"pause",   3, 3,        cmd_unsupported_subcommand},
        {"reply",   3, 3,        cmd_unsupported_subcommand},
        /* clang-format on */
    };

    if (!command_run_subcommand(subcommands, ARRAY_LEN(subcommands), client, argv, argc))
        reply_error(&client->out,
                    "ERR Syntax error, try CLIENT (LIST | KILL ip:port | GETNAME | SETNAME connection-name)");
}
