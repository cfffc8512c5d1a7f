/* SPDX-License-Identifier: MIT */
#include "mockd/steps/control.h"

#include "mockd/base/reply.h"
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
    struct list_node waiting; /* requests that take time, the oldest first */
    struct mockd_options defaults;
    struct mockd_options options; /* the options of the current cluster */
    char *config;                 /* options.config, if `new` gave one */
};

/* ---- Requests that take time ---- */

/* The client is blocked until it gets its reply. */
struct waiting_request {
    struct task task;
    struct list_node in_list;
    struct control *control;
    struct client *client;
    struct wait_kind wait; /* what the client waits for */

    struct mockd_step *steps;
    struct mockd_step *step; /* the one that runs now */
};

static void reply_outcome(struct buffer *out, int rc, const struct mockd_outcome *outcome)
{
    int64_t number;

    if (rc == 0 && outcome->text[0] == '\0')
        reply_status(out, "OK");
    else if (rc == 0 && bytes_to_integer(bytes_of(outcome->text), &number))
        reply_integer(out, number);
    else if (rc == 0)
        reply_text(out, outcome->text);
    else if (rc == MOCKD_INVALID)
        reply_error(out, "ERR %s", outcome->text);
    else if (outcome->got[0] != '\0')
        reply_error(out, "FAILED expected %s, got %s", outcome->text, outcome->got);
    else
        reply_error(out, "FAILED %s", outcome->text);
}

static void free_request(struct waiting_request *request)
{
    list_remove(&request->task.in_loop);
    list_remove(&request->in_list);
    mockd_step_free(request->steps);
    free(request);
}

/* Runs the steps in order, and stops at the first that fails. Replies with the result of the last one that
 * ran, or returns when to go on. */
static int64_t run_request(struct task *task)
{
    struct waiting_request *request = container_of(task, struct waiting_request, task);
    struct mockd *cluster = request->control->cluster;
    struct mockd_outcome outcome;
    int rc;

    while ((rc = step_run_with_clients(cluster, request->step, &outcome)) == 0 && request->step->next != NULL)
        request->step = request->step->next;
    if (rc == MOCKD_AGAIN)
        return outcome.again_at_us;
    reply_outcome(&request->client->out, rc, &outcome);
    client_unblock(request->client);
    free_request(request);
    return TASK_OVER;
}

static void abandon(struct client *client)
{
    free_request(container_of(client->wait, struct waiting_request, wait));
}

static void start_steps(struct control *control, struct client *client, struct mockd_step *steps)
{
    struct waiting_request *request = xcalloc(1, sizeof(*request));

    *request = (struct waiting_request){.task.run = run_request,
                                        .control = control,
                                        .client = client,
                                        .wait.abandon = abandon,
                                        .steps = steps,
                                        .step = steps};
    list_init(&request->task.in_loop);
    list_append(&control->waiting, &request->in_list);
    client_block(client, &request->wait, 0);
    loop_start_task(control->cluster->loop, &request->task);
}

/* Reads steps with `then` between them. Returns the first, or NULL if one is invalid. */
static struct mockd_step *read_steps(struct args args)
{
    struct mockd_step *first = NULL, **next = &first;
    struct args rest;
    bool has_more;

    do {
        has_more = args_cut(&args, "then", &rest);
        *next = mockd_step_new(args.nodes, args.argc - args.at, args.argv + args.at, args.outcome);
        if (*next == NULL) {
            mockd_step_free(first);
            return NULL;
        }
        next = &(*next)->next;
        args = rest;
    } while (has_more);
    return first;
}

/* ---- Commands that are no steps. They return false if their words are wrong; see args.h ---- */

static bool save(struct control *control, struct client *client, struct args *args)
{
    struct buffer answer = {0};
    const char *path;
    bool is_saved;

    if (args_peek(args) == NULL)
        return args_expected(args, "a file");
    path = args_take_any(args);
    if (!args_end(args))
        return false;
    is_saved = control->host->save(control->host->ctx, path, &answer) || args_fail(args, "%s", answer.data);
    if (is_saved)
        reply_text(&client->out, answer.data);
    buffer_fini(&answer);
    return is_saved;
}

/* Reads `[OPTIONS] [then STEP ...]`. Options that are not given are those of the command line. Without any
 * option they are those of the current cluster. The steps are for the new cluster; without `then`, *steps is
 * NULL. */
static bool read_new(const struct control *control, struct args *args, struct mockd_options *options,
                     char **config, struct mockd_step **steps)
{
    struct args rest;
    bool has_steps = args_cut(args, "then", &rest), has_options = args_peek(args) != NULL;

    *options = has_options ? control->defaults : control->options;
    if (has_options && mockd_options_parse(options, config, args->argc - args->at, args->argv + args->at,
                                           args->outcome) != 0)
        return false;
    if (!has_steps)
        return true;
    rest.nodes = options->nodes;
    *steps = read_steps(rest);
    return *steps != NULL;
}

/* The steps run before any client can reach the new cluster. Requests that still wait get an error. */
static bool make_new_cluster(struct control *control, struct client *client, struct args *args)
{
    char *config = NULL, error[CONTROL_ERROR_SIZE];
    struct mockd_step *steps = NULL;
    struct mockd_options options;
    struct list_node dropped;
    bool is_elsewhere = args_take(args, "fresh-ports");

    if (!read_new(control, args, &options, &config, &steps) ||
        (!control->host->renew(control->host->ctx, &options, is_elsewhere, error) &&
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
    list_take(&dropped, &control->waiting);
    if (steps != NULL)
        start_steps(control, client, steps);
    else
        reply_status(&client->out, "OK");
    LIST_FOR_EACH_SAFE (struct waiting_request, request, &dropped, in_list) {
        reply_error(&request->client->out, "FAILED another cluster has replaced this one");
        client_unblock(request->client);
        free_request(request);
    }
    return true;
}

/* The step `wait`, for a clock that does not run by itself. */
static bool advance(struct control *control, struct client *client, struct args *args)
{
    const char *const words[] = {"wait", args_peek(args)};
    struct mockd_step *step;

    if (control->options.clock == MOCKD_WALL)
        return args_fail(args, "the wall clock runs by itself: advance needs --clock manual or --clock auto");
    if (words[1] == NULL)
        return args_expected(args, "a duration");
    args_take_any(args);
    if (!args_end(args))
        return false;
    step = mockd_step_new(args->nodes, ARRAY_LEN(words), words, args->outcome);
    if (step == NULL)
        return false;
    step->is_unlogged = true; /* `scn sweep` advances the clock again and again */
    start_steps(control, client, step);
    return true;
}

static bool show_help(struct control *control, struct client *client, struct args *args);

static const struct control_command {
    const char *name;
    const char *usage;
    query_fn *ask; /* NULL: `run` is called */
    bool (*run)(struct control *control, struct client *client, struct args *args);
} commands[] = {
    {"help", "help", NULL, show_help},
    {"steps", "steps", NULL, show_help}, /* for redis-cli, which answers `help` itself */
    {"nodes", "nodes", query_nodes, NULL},
    {"jobs", "jobs", query_jobs, NULL},
    {"faults", "faults", query_faults, NULL},
    {"log", "log [COUNT]", query_log, NULL},
    {"why", "why [JOB | events]", query_why, NULL},
    {"transcript", "transcript [COUNT]", query_transcript, NULL},
    {"save", "save FILE", NULL, save},
    {"requests", "requests", query_requests, NULL},
    {"new", "new [elsewhere] [" MOCKD_SERVED_OPTIONS_USAGE "] [then STEP ...]", NULL, make_new_cluster},
    {"advance", "advance D", NULL, advance},
};

static bool show_help(struct control *control, struct client *client, struct args *args)
{
    struct buffer *out = &client->out;
    size_t at = out->size, count = 0;

    for (; count < ARRAY_LEN(commands); count++)
        reply_text(out, commands[count].usage);
    for (int i = 0; mockd_step_usage(i) != NULL; i++, count++)
        reply_text(out, mockd_step_usage(i));
    reply_array_at(out, at, count);
    return true;
}

/* ---- Reading requests ---- */

/* Returns false if a word is wrong; see args.h. */
static bool run_words(struct control *control, struct client *client, struct args args)
{
    struct mockd_step *steps;

    for (const struct control_command *command = commands; command < commands + ARRAY_LEN(commands);
         command++) {
        if (!args_take(&args, command->name))
            continue;
        if (strcmp(command->name, command->usage) == 0 && !args_end(&args))
            return false;
        return command->ask != NULL ? command->ask(control->cluster, &client->out, &args)
                                    : command->run(control, client, &args);
    }
    steps = read_steps(args);
    if (steps != NULL)
        start_steps(control, client, steps);
    return steps != NULL;
}

/* Steps take words that end with a NUL. A request of one argument is a whole line, as in a scenario. */
static void run_arguments(struct control *control, struct client *client, const struct bytes *argv,
                          size_t argc)
{
    struct arena arena = {0};
    const char **words = arena_new(&arena, argc, sizeof(*words));
    struct mockd_outcome outcome = {0};
    struct args args = {
        .nodes = mockd_node_count(control->cluster), .argc = (int)argc, .argv = words, .outcome = &outcome};

    for (size_t i = 0; i < argc; i++)
        words[i] = arena_copy(&arena, argv[i]).data;
    if (argc == 1)
        args.argc = args_split(words[0], &arena, &args.argv, &outcome);
    if (args.argc < 0 || !run_words(control, client, args))
        reply_error(&client->out, "ERR %s", outcome.text);
    arena_fini(&arena);
}

enum { PROTOCOL_MIN = 2, PROTOCOL_MAX = 3 };

/* RESP3 changes only this reply: it is a map. */
static void answer_hello(struct buffer *out, const struct bytes *argv, size_t argc)
{
    static const char *const facts[] = {"server",     "mockd", "version", MOCKD_VERSION, "mode",
                                        "standalone", "role",  "master",  "proto"};
    int64_t protocol = PROTOCOL_MIN;

    if (argc > 1 &&
        (!bytes_to_integer(argv[1], &protocol) || protocol < PROTOCOL_MIN || protocol > PROTOCOL_MAX)) {
        reply_error(out, "NOPROTO unsupported protocol version");
        return;
    }
    buffer_add_text(out, protocol == PROTOCOL_MAX ? "%5\r\n" : "*10\r\n");
    for (size_t i = 0; i < ARRAY_LEN(facts); i++)
        reply_text(out, facts[i]);
    reply_integer(out, protocol);
}

/* Answers what client libraries send on their own: when they connect, as a health check, and before they
 * close. Returns false if it is anything else. */
static bool answer_redis_command(struct client *client, const struct bytes *argv, size_t argc)
{
    static const struct {
        const char *name;
        const char *subcommand; /* NULL: any, or none */
        const char *reply;
    } commands_of_redis[] = {
        {"ping", NULL, "+PONG\r\n"}, {"client", "setname", "+OK\r\n"}, {"client", "setinfo", "+OK\r\n"},
        {"select", "0", "+OK\r\n"},  {"command", NULL, "*0\r\n"},      {"quit", NULL, "+OK\r\n"},
    };

    if (bytes_is_word(argv[0], "hello")) {
        answer_hello(&client->out, argv, argc);
        return true;
    }
    if (bytes_is_word(argv[0], "info")) { /* some libraries wait until `loading` is 0 */
        reply_text(&client->out, "# Server\r\nmockd_version:" MOCKD_VERSION "\r\nloading:0\r\n");
        return true;
    }
    if (bytes_is_word(argv[0], "ping") && argc > 1) {
        reply_bulk(&client->out, argv[1]);
        return true;
    }
    for (size_t i = 0; i < ARRAY_LEN(commands_of_redis); i++) {
        const char *subcommand = commands_of_redis[i].subcommand;

        if (!bytes_is_word(argv[0], commands_of_redis[i].name) ||
            (subcommand != NULL && (argc < 2 || !bytes_is_word(argv[1], subcommand))))
            continue;
        buffer_add_text(&client->out, commands_of_redis[i].reply);
        client->is_closing = bytes_is_word(argv[0], "quit");
        return true;
    }
    return false;
}

static void control_on_request(void *ctx, struct client *client, const struct bytes *argv, size_t argc)
{
    if (command_is_from_browser(argv[0]))
        client->is_closing = true;
    else if (!answer_redis_command(client, argv, argc))
        run_arguments(ctx, client, argv, argc);
}

struct control *control_new(struct mockd *cluster, const struct mockd_options *defaults,
                            const struct control_host *host)
{
    struct control *control = xcalloc(1, sizeof(*control));

    *control = (struct control){.cluster = cluster, .host = host, .handler = {control_on_request, control}};
    control->defaults = control->options = *defaults;
    list_init(&control->waiting);
    return control;
}

const struct request_handler *control_handler(const struct control *control)
{
    return &control->handler;
}

struct mockd_conn *control_connect(struct control *control)
{
    return memory_connect_handler(control->cluster->loop, &control->handler);
}

void control_free(struct control *control)
{
    if (control == NULL)
        return;
    loop_close_sessions(control->cluster->loop, NULL, false);
    free(control->config);
    free(control);
}
