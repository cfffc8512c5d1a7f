/* SPDX-License-Identifier: MIT */
#include "mockd/steps/control.h"

#include "mockd/base/reply.h"
#include "mockd/base/words.h"
#include "mockd/cluster/recording.h"
#include "mockd/command/command.h"
#include "mockd/conn/loop.h"
#include "mockd/conn/memory_conn.h"
#include "mockd/conn/session.h"
#include "mockd/steps/step.h"

#include <stdlib.h>

struct control {
    struct mockd *cluster;
    const struct control_host *host;
    struct request_handler handler;
    struct list_node pending; /* pending requests, oldest first */
    struct mockd_options defaults;
    struct mockd_options options; /* options of the current cluster */
    char *config;                 /* storage for options.config if it was set by `new` */
};

/* ---- Blocking requests ---- */

/* A request whose steps are still running. The client is blocked until they finish. */
struct pending_request {
    struct task task;
    struct list_node in_list;
    struct control *control;
    struct client *client;
    struct wait_kind wait; /* registered with client_block */

    struct mockd_step *steps;
    struct mockd_step *step; /* step currently running, or NULL after the last */
    struct step_outcome outcome;
};

static void reply_with_step_outcome(struct buffer *out, int rc, const struct step_outcome *outcome)
{
    int64_t number;

    if (rc == 0 && outcome->message[0] == '\0')
        reply_status(out, "OK");
    else if (rc == 0 && bytes_to_integer(bytes_of(outcome->message), &number))
        reply_integer(out, number);
    else if (rc == 0)
        reply_text(out, outcome->message);
    else if (rc == MOCKD_INVALID)
        reply_error(out, "ERR %s", outcome->message);
    else if (outcome->actual[0] != '\0')
        reply_error(out, "FAILED expected %s, got %s", outcome->message, outcome->actual);
    else
        reply_error(out, "FAILED %s", outcome->message);
}

static void free_request(struct pending_request *request)
{
    list_remove(&request->task.in_loop);
    list_remove(&request->in_list);
    mockd_step_free(request->steps);
    free(request);
}

/* Runs the request's steps in order until one fails, then replies with the last result. If a step has to
 * wait, returns the time at which to resume. */
static int64_t run_request(struct task *task)
{
    struct pending_request *request = container_of(task, struct pending_request, task);
    struct mockd *cluster = request->control->cluster;
    int rc = request->step != NULL ? step_run_with_clients(cluster, request->step, &request->outcome) : 0;

    if (rc == MOCKD_AGAIN)
        return request->outcome.again_at_us;
    cluster->loop->has_yielded = true; /* process pending work after each step, as scn does */
    if (rc == 0 && request->step != NULL) {
        request->step = request->step->next;
        return mockd_now_us(cluster);
    }
    reply_with_step_outcome(&request->client->out, rc, &request->outcome);
    client_unblock(request->client);
    free_request(request);
    return TASK_DONE;
}

static void abandon_request(struct client *client)
{
    free_request(container_of(client->wait, struct pending_request, wait));
}

static void start_steps(struct control *control, struct client *client, struct mockd_step *steps)
{
    struct pending_request *request = xcalloc(1, sizeof(*request));

    *request = (struct pending_request){.task.run = run_request,
                                        .control = control,
                                        .client = client,
                                        .wait.cancel = abandon_request,
                                        .steps = steps,
                                        .step = steps};
    list_init(&request->task.in_loop);
    list_append(&control->pending, &request->in_list);
    client_block(client, &request->wait, 0);
    loop_start_task(control->cluster->loop, &request->task);
}

/* Parses a sequence of steps separated by `then`. Returns the head of the list, or NULL if any is invalid. */
static struct mockd_step *parse_steps(struct args args)
{
    struct mockd_step *first = NULL, **next = &first;
    struct args rest;
    bool has_more;

    do {
        has_more = args_split_at(&args, "then", &rest);
        *next = mockd_step_new(args.nodes, args.argc - args.index, args.argv + args.index, args.outcome);
        if (*next == NULL) {
            mockd_step_free(first);
            return NULL;
        }
        next = &(*next)->next;
        args = rest;
    } while (has_more);
    return first;
}

/* ---- Control commands. Each handler returns false on invalid arguments (see args.h). ---- */

static bool cmd_save(struct control *control, struct client *client, struct args *args)
{
    struct buffer result = {0};
    const char *path;
    bool is_saved;

    if (args_peek(args) == NULL)
        return args_fail_expected(args, "a file name");
    path = args_next(args);
    if (!args_expect_end(args))
        return false;
    is_saved = control->host->save(control->host->ctx, path, &result) || args_fail(args, "%s", result.data);
    if (is_saved)
        reply_text(&client->out, result.data);
    buffer_fini(&result);
    return is_saved;
}

static bool cmd_keep_requests(struct control *control, struct client *client, struct args *args)
{
    if (!args_expect_end(args))
        return false;

    control->cluster->recording->keeps_summaries = true;
    reply_status(&client->out, "OK");
    return true;
}

/* Parses `[OPTIONS] [then STEP ...]` for the `new` command. Omitted options default to their command-line
 * values. If all are omitted, reuses the current options. Sets *steps only if `then` is present. */
static bool parse_new_cluster_args(const struct control *control, struct args *args,
                                   struct mockd_options *options, char **config, struct mockd_step **steps)
{
    struct args rest;
    bool has_steps = args_split_at(args, "then", &rest), has_options = args_peek(args) != NULL;

    *options = has_options ? control->defaults : control->options;
    if (has_options && mockd_options_parse(options, config, args->argc - args->index,
                                           args->argv + args->index, args->outcome) != 0)
        return false;
    if (!has_steps)
        return true;
    rest.nodes = options->nodes;
    *steps = parse_steps(rest);
    return *steps != NULL;
}

/* Replaces the cluster and fails all pending requests. Any steps run before clients can reach the cluster. */
static bool cmd_new(struct control *control, struct client *client, struct args *args)
{
    char *config = NULL, error[CONTROL_ERROR_SIZE];
    struct mockd_step *steps = NULL;
    struct mockd_options options;
    struct list_node dropped;
    bool fresh_ports = args_consume_keyword(args, "fresh-ports");

    if (!parse_new_cluster_args(control, args, &options, &config, &steps) ||
        (!control->host->replace_cluster(control->host->ctx, &options, fresh_ports, error) &&
         !args_fail(args, "%s", error))) {
        mockd_step_free(steps);
        free(config);
        return false;
    }
    if (options.config != control->config) {
        free(control->config);
        control->config = config;
    }
    control->options = options;
    list_move_all(&dropped, &control->pending);
    if (steps != NULL)
        start_steps(control, client, steps);
    else
        reply_status(&client->out, "OK");
    LIST_FOR_EACH_SAFE (struct pending_request, request, &dropped, in_list) {
        reply_error(&request->client->out, "FAILED the cluster was replaced");
        client_unblock(request->client);
        free_request(request);
    }
    return true;
}

/* Implements `advance`, which moves a virtual clock forward by running a `wait` step. */
static bool cmd_advance(struct control *control, struct client *client, struct args *args)
{
    const char *const words[] = {"wait", args_peek(args)};
    struct mockd_step *step;

    if (control->options.clock == MOCKD_CLOCK_WALL)
        return args_fail(args, "cannot advance the wall clock; use --clock manual or --clock auto");
    if (words[1] == NULL)
        return args_fail_expected(args, "a duration");
    args_next(args);
    if (!args_expect_end(args))
        return false;
    step = mockd_step_new(args->nodes, ARRAY_LEN(words), words, args->outcome);
    if (step == NULL)
        return false;
    step->is_unlogged = true; /* `scn sweep` advances the clock often enough to flood the log */
    start_steps(control, client, step);
    return true;
}

static bool cmd_help(struct control *control, struct client *client, struct args *args);

static const struct control_command {
    const char *name;
    const char *usage;
    query_fn *query; /* query handler, or NULL to call `run` instead */
    bool (*run)(struct control *control, struct client *client, struct args *args);
} commands[] = {
    {"help", "help", NULL, cmd_help},
    {"steps", "steps", NULL, cmd_help}, /* alias, because redis-cli intercepts `help` */
    {"nodes", "nodes", query_nodes, NULL},
    {"jobs", "jobs", query_jobs, NULL},
    {"totals", "totals", query_totals, NULL},
    {"faults", "faults", query_faults, NULL},
    {"log", "log [COUNT]", query_log, NULL},
    {"why", "why [JOB | events]", query_why, NULL},
    {"transcript", "transcript [COUNT]", query_transcript, NULL},
    {"save", "save FILE", NULL, cmd_save},
    {"requests", "requests [SKIP]", query_requests, NULL},
    {"keep-requests", "keep-requests", NULL, cmd_keep_requests},
    {"new", "new [fresh-ports] [" MOCKD_SERVED_OPTIONS_USAGE "] [then STEP ...]", NULL, cmd_new},
    {"advance", "advance D", NULL, cmd_advance},
};

static bool cmd_help(struct control *control, struct client *client, struct args *args)
{
    struct buffer *out = &client->out;
    size_t at = out->size;

    for (size_t i = 0; i < ARRAY_LEN(commands); i++)
        reply_text(out, commands[i].usage);
    for (int i = 0; mockd_step_usage(i) != NULL; i++)
        reply_text(out, mockd_step_usage(i));
    reply_wrap_in_array(out, at);
    return true;
}

/* ---- Request dispatch ---- */

/* Runs a control command or a sequence of steps. Returns false on invalid arguments (see args.h). */
static bool dispatch_command(struct control *control, struct client *client, struct args args)
{
    struct mockd_step *steps;

    for (const struct control_command *command = commands; command < commands + ARRAY_LEN(commands);
         command++) {
        if (!args_consume_keyword(&args, command->name))
            continue;
        if (strcmp(command->name, command->usage) == 0 && !args_expect_end(&args))
            return false;
        return command->query != NULL ? command->query(control->cluster, &client->out, &args)
                                      : command->run(control, client, &args);
    }
    steps = parse_steps(args);
    if (steps != NULL)
        start_steps(control, client, steps);
    return steps != NULL;
}

/* Converts a request to C strings and dispatches it. A single argument is parsed as a whole scenario line. */
static void dispatch_request(struct control *control, struct client *client, const struct bytes *argv,
                             size_t argc)
{
    struct arena arena = {0};
    const char **words = arena_new(&arena, argc, sizeof(*words));
    struct step_outcome outcome = {0};
    struct args args = {
        .nodes = mockd_node_count(control->cluster), .argc = (int)argc, .argv = words, .outcome = &outcome};

    for (size_t i = 0; i < argc; i++) {
        if (bytes_contain_nul(argv[i])) {
            reply_error(&client->out, "ERR %s", WORDS_NUL_ERROR);
            arena_fini(&arena);
            return;
        }
        words[i] = arena_copy(&arena, argv[i]).data;
    }
    if (argc == 1)
        args.argc = args_split(words[0], &arena, &args.argv, &outcome);
    if (args.argc < 0 || !dispatch_command(control, client, args))
        reply_error(&client->out, "ERR %s", outcome.message);
    arena_fini(&arena);
}

enum { PROTOCOL_MIN = 2, PROTOCOL_MAX = 3 };

/* Replies to HELLO with a map in RESP3 or an array in RESP2. All other replies are the same in both. */
static void reply_to_hello(struct buffer *out, const struct bytes *argv, size_t argc)
{
    static const char *const fields[] = {"server",     "mockd", "version", MOCKD_VERSION, "mode",
                                         "standalone", "role",  "master",  "proto"};
    int64_t protocol = PROTOCOL_MIN;

    if (argc > 1 &&
        (!bytes_to_integer(argv[1], &protocol) || protocol < PROTOCOL_MIN || protocol > PROTOCOL_MAX)) {
        reply_error(out, "NOPROTO unsupported protocol version");
        return;
    }
    buffer_add_text(out, protocol == PROTOCOL_MAX ? "%5\r\n" : "*10\r\n");
    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        reply_text(out, fields[i]);
    reply_integer(out, protocol);
}

/* Handles the commands that Redis client libraries send automatically for connection setup, health checks and
 * shutdown. Returns false for any other command. */
static bool handle_redis_command(struct client *client, const struct bytes *argv, size_t argc)
{
    static const struct {
        const char *name;
        const char *subcommand; /* required first argument, or NULL to accept any arguments */
        const char *reply;
    } redis_commands[] = {
        {"ping", NULL, "+PONG\r\n"}, {"client", "setname", "+OK\r\n"}, {"client", "setinfo", "+OK\r\n"},
        {"select", "0", "+OK\r\n"},  {"command", NULL, "*0\r\n"},      {"quit", NULL, "+OK\r\n"},
    };

    if (bytes_equal_text_nocase(argv[0], "hello")) {
        reply_to_hello(&client->out, argv, argc);
        return true;
    }
    if (bytes_equal_text_nocase(argv[0], "info")) { /* some client libraries poll INFO until `loading` is 0 */
        reply_text(&client->out, "# Server\r\nmockd_version:" MOCKD_VERSION "\r\nloading:0\r\n");
        return true;
    }
    if (bytes_equal_text_nocase(argv[0], "ping") && argc > 1) {
        reply_bulk(&client->out, argv[1]);
        return true;
    }
    for (size_t i = 0; i < ARRAY_LEN(redis_commands); i++) {
        const char *subcommand = redis_commands[i].subcommand;

        if (!bytes_equal_text_nocase(argv[0], redis_commands[i].name) ||
            (subcommand != NULL && (argc < 2 || !bytes_equal_text_nocase(argv[1], subcommand))))
            continue;
        buffer_add_text(&client->out, redis_commands[i].reply);
        client->is_closing = bytes_equal_text_nocase(argv[0], "quit");
        return true;
    }
    return false;
}

static void handle_request(void *ctx, struct client *client, const struct bytes *argv, size_t argc)
{
    if (command_looks_like_http(argv[0]))
        client->is_closing = true;
    else if (!handle_redis_command(client, argv, argc))
        dispatch_request(ctx, client, argv, argc);
}

struct control *control_new(struct mockd *cluster, const struct mockd_options *defaults,
                            const struct control_host *host)
{
    struct control *control = xcalloc(1, sizeof(*control));

    *control = (struct control){.cluster = cluster, .host = host, .handler = {handle_request, control}};
    control->defaults = control->options = *defaults;
    list_init(&control->pending);
    return control;
}

const struct request_handler *control_get_request_handler(const struct control *control)
{
    return &control->handler;
}

struct mockd_conn *control_connect(struct control *control)
{
    return memory_conn_open_with_handler(control->cluster->loop, &control->handler);
}

void control_free(struct control *control)
{
    if (control == NULL)
        return;
    loop_close_sessions(control->cluster->loop, NULL, false);
    free(control->config);
    free(control);
}
