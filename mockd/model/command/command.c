/* SPDX-License-Identifier: MIT */
/* The command table, the COMMAND command (§2.2) and the checks that run before every command (§1.3). */
#include "mockd/model/command/command.h"

#include "mockd/base/reply.h"
#include "mockd/model/command/handlers.h"
#include "mockd/model/node/ack.h"

#include <assert.h>
#include <stdlib.h>

/* Columns: name, handler, arity, flags, keyword that precedes the queue names, and per-job callback. */
const struct command command_table[] = {
    /* clang-format off */
    {"ackjob",       cmd_for_each_job, -1, CMD_WRITE | CMD_FAST, NULL, ack_job},
    {"addjob",       cmd_addjob,       -4, CMD_WRITE | CMD_DENYOOM | CMD_FAST, "", NULL},
    {"auth",         cmd_auth,          2, CMD_READONLY | CMD_LOADING | CMD_FAST, NULL, NULL},
    {"bgrewriteaof", cmd_bgrewriteaof,  1, CMD_READONLY | CMD_ADMIN, NULL, NULL},
    {"client",       cmd_client,       -2, CMD_READONLY | CMD_ADMIN, NULL, NULL},
    {"cluster",      cmd_cluster,      -2, CMD_READONLY | CMD_ADMIN, NULL, NULL},
    {"command",      cmd_command,       0, CMD_READONLY | CMD_LOADING, NULL, NULL},
    {"config",       cmd_config,       -2, CMD_READONLY | CMD_ADMIN, NULL, NULL},
    {"debug",        cmd_debug,        -2, CMD_ADMIN, NULL, NULL},
    {"deljob",       cmd_for_each_job, -1, CMD_WRITE | CMD_FAST, NULL, job_delete_by_id},
    {"dequeue",      cmd_for_each_job, -1, CMD_WRITE | CMD_FAST, NULL, job_dequeue_by_id},
    {"enqueue",      cmd_for_each_job, -1, CMD_WRITE | CMD_DENYOOM | CMD_FAST, NULL, job_enqueue_by_id},
    {"fastack",      cmd_for_each_job, -1, CMD_WRITE | CMD_FAST, NULL, ack_job_fast},
    {"getjob",       cmd_getjob,       -2, CMD_WRITE | CMD_FAST, "from", NULL},
    {"hello",        cmd_hello,         1, CMD_READONLY | CMD_FAST, NULL, NULL},
    {"info",         cmd_info,         -1, CMD_READONLY | CMD_LOADING, NULL, NULL},
    {"jscan",        cmd_scan,         -1, CMD_READONLY, "queue", NULL},
    {"latency",      cmd_unsupported,  -2, CMD_READONLY | CMD_ADMIN | CMD_LOADING, NULL, NULL},
    {"loadjob",      cmd_unsupported,   2, CMD_WRITE, NULL, NULL},
    {"monitor",      cmd_monitor,       1, CMD_READONLY | CMD_ADMIN, NULL, NULL},
    {"nack",         cmd_for_each_job, -1, CMD_WRITE | CMD_DENYOOM | CMD_FAST, NULL, job_nack_by_id},
    {"pause",        cmd_pause,        -3, CMD_READONLY | CMD_FAST, "", NULL},
    {"ping",         cmd_ping,         -1, CMD_READONLY | CMD_FAST, NULL, NULL},
    {"qlen",         cmd_qlen,          2, CMD_READONLY | CMD_FAST, "", NULL},
    {"qpeek",        cmd_qpeek,         3, CMD_READONLY, "", NULL},
    {"qscan",        cmd_scan,         -1, CMD_READONLY, NULL, NULL},
    {"qstat",        cmd_qstat,         2, CMD_READONLY | CMD_FAST, "", NULL},
    {"show",         cmd_show,          2, CMD_READONLY | CMD_FAST, NULL, NULL},
    {"shutdown",     cmd_shutdown,     -1, CMD_READONLY | CMD_ADMIN | CMD_LOADING, NULL, NULL},
    {"slowlog",      cmd_unsupported,  -2, CMD_READONLY, NULL, NULL},
    {"time",         cmd_time,          1, CMD_READONLY | CMD_FAST, NULL, NULL},
    {"working",      cmd_working,       2, CMD_WRITE | CMD_FAST, NULL, NULL},
    /* clang-format on */
};
const size_t command_count = ARRAY_LEN(command_table);

enum { ASCII_CASE_BIT = 'a' - 'A' };

/* A command's name has only lowercase letters, so setting the case bit is enough to ignore case. */
static bool has_name(const struct command *command, struct bytes name)
{
    for (size_t i = 0; i < name.size; i++) {
        if (command->name[i] != (name.data[i] | ASCII_CASE_BIT))
            return false;
    }
    return command->name[name.size] == '\0';
}

const struct command *command_find(struct bytes name)
{
    if (name.size == 0)
        return NULL;

    int initial = name.data[0] | ASCII_CASE_BIT;

    for (size_t i = 0; i < command_count; i++) {
        if (command_table[i].name[0] == initial && has_name(&command_table[i], name))
            return &command_table[i];
    }
    return NULL;
}

const struct command *command_find_and_count_call(struct client *client, struct bytes name)
{
    const struct node *node = client->node;
    const struct command *command = command_find(name);

    if (command != NULL && node->command_counts != NULL)
        node->command_counts[command - command_table]++;
    return command;
}

static void call_command(struct client *client, const struct command *command, const struct bytes *argv,
                         size_t argc)
{
    if (client->node->monitor_count > 0)
        client_feed_monitors(client, argv, argc);
    command->run(client, argv, argc);
    client->node->stats.commands++;
}

bool command_looks_like_http(struct bytes name)
{
    return bytes_equal_text_nocase(name, "post") || bytes_equal_text_nocase(name, "host:");
}

/* Returns true if the command accepts `argc` arguments. A negative arity is a minimum, and 0 allows any
 * number. */
static bool accepts_argc(const struct command *command, size_t argc)
{
    if (command->arity > 0)
        return argc == (size_t)command->arity;
    return argc >= (size_t)abs(command->arity);
}

/* Runs a command, or rejects it at the first check that fails. The checks are in Disque's order (§1.3). */
static void validate_and_run_command(struct client *client, const struct bytes *argv, size_t argc)
{
    const struct command *command = command_find_and_count_call(client, argv[0]);
    struct node *node = client->node;
    bool has_memory;

    client->command = command;
    if (command == NULL) {
        if (command_looks_like_http(argv[0]))
            client->is_closing = true;
        else
            reply_error(&client->out, "ERR unknown command '%.*s'", BYTES_ARG(argv[0]));
        return;
    }
    if (!accepts_argc(command, argc)) {
        reply_error(&client->out, "ERR wrong number of arguments for '%s' command", command->name);
        return;
    }
    if (node->config.needs_password && !client->is_authenticated && command->run != cmd_auth) {
        reply_error(&client->out, "NOAUTH Authentication required.");
        return;
    }

    /* Eviction runs before every command, including those that are allowed when memory is full. */
    has_memory = memory_evict_if_full(node);
    if (!has_memory && (command->flags & CMD_DENYOOM) != 0) {
        reply_error(&client->out, "OOM command not allowed when used memory > 'maxmemory'.");
        return;
    }

    if (aof_is_loading(&node->aof) && (command->flags & CMD_LOADING) == 0) {
        reply_error(&client->out, "LOADING Disque is loading the dataset in memory");
        return;
    }

    call_command(client, command, argv, argc);
}

void command_run(struct client *client, const struct bytes *argv, size_t argc)
{
    struct node *node = client->node;

    assert(argc > 0 && !client_is_blocked(client) && !client->is_closing);

    /* QUIT is not in the command table and does not require authentication (§1.2). */
    if (bytes_equal_text_nocase(argv[0], "quit")) {
        reply_status(&client->out, "OK");
        client->is_closing = true;
    } else {
        validate_and_run_command(client, argv, argc);
    }

    /* Unlike a message or a timer, a command serves blocked clients even during a thaw (§9.1). */
    waiters_serve(node);
    aof_flush(node);
}

/* Appends a command's entry in the COMMAND reply: its name, arity, flags and three key positions (§2.2). */
static void reply_command_info(struct buffer *out, const struct command *command)
{
    /* In the order of the bits in enum command_flag. */
    static const char *const flag_names[] = {"write", "readonly", "denyoom", "admin", "loading", "fast"};

    reply_array(out, 6);
    reply_text(out, command->name);
    reply_integer(out, command->arity);

    reply_array(out, (size_t)__builtin_popcount(command->flags));
    for (size_t bit = 0; bit < ARRAY_LEN(flag_names); bit++) {
        if ((command->flags & (1u << bit)) != 0)
            reply_status(out, flag_names[bit]);
    }

    /* The key positions are always 0 because Disque has no keys. */
    for (int i = 0; i < 3; i++)
        reply_integer(out, 0);
}

/* Implements COMMAND, COMMAND COUNT and COMMAND INFO (§2.2). */
void cmd_command(struct client *client, const struct bytes *argv, size_t argc)
{
    struct buffer *out = &client->out;

    if (argc == 1) {
        reply_array(out, command_count);
        for (size_t i = 0; i < command_count; i++)
            reply_command_info(out, &command_table[i]);
    } else if (bytes_equal_text_nocase(argv[1], "count") && argc == 2) {
        reply_integer(out, (int64_t)command_count);
    } else if (bytes_equal_text_nocase(argv[1], "info")) {
        reply_array(out, argc - 2);
        for (size_t i = 2; i < argc; i++) {
            const struct command *command = command_find(argv[i]);

            if (command != NULL)
                reply_command_info(out, command);
            else
                reply_nil(out);
        }
    } else {
        reply_error(out, "ERR Unknown subcommand or wrong number of arguments.");
    }
}

const struct bytes *command_get_queue_names(const struct bytes *argv, size_t argc, size_t *count)
{
    const struct command *command = command_find(argv[0]);
    size_t first = 1;

    *count = 0;
    if (command == NULL || command->queue_keyword == NULL)
        return argv + argc;

    /* The names follow the keyword, or the command name if the keyword is empty. */
    if (command->queue_keyword[0] != '\0') {
        size_t keyword = 1;

        while (keyword < argc && !bytes_equal_text_nocase(argv[keyword], command->queue_keyword))
            keyword++;
        first = keyword + 1;
    }
    if (first >= argc)
        return argv + argc;

    /* Only GETJOB accepts more than one queue. */
    *count = command->run == cmd_getjob ? argc - first : 1;
    return argv + first;
}

bool command_takes_job_ids(const struct command *command)
{
    return command->job_fn != NULL || command->run == cmd_working || command->run == cmd_show;
}

bool command_uses_queue(const struct bytes *argv, size_t argc, struct bytes queue)
{
    size_t count;
    const struct bytes *queues = command_get_queue_names(argv, argc, &count);

    for (size_t i = 0; i < count; i++) {
        if (bytes_equal(queues[i], queue))
            return true;
    }
    return false;
}

bool command_run_subcommand(const struct subcommand *subcommands, size_t count, struct client *client,
                            const struct bytes *argv, size_t argc)
{
    for (size_t i = 0; i < count; i++) {
        const struct subcommand *subcommand = &subcommands[i];

        if (argc < subcommand->argc_min || argc > subcommand->argc_max)
            continue;
        if (bytes_equal_text_nocase(argv[1], subcommand->name)) {
            subcommand->run(client, argv, argc);
            return true;
        }
    }
    return false;
}

const char *command_parse_timeout(struct bytes text, int64_t *timeout_ms)
{
    if (!bytes_to_integer(text, timeout_ms))
        return "ERR timeout is not an integer or out of range";
    return *timeout_ms < 0 ? "ERR timeout is negative" : NULL;
}

int64_t command_deadline_ms(const struct client *client, int64_t timeout_ms)
{
    return timeout_ms != 0 ? (int64_t)((uint64_t)node_now_ms(client->node) + (uint64_t)timeout_ms) : 0;
}
