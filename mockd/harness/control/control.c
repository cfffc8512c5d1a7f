/* SPDX-License-Identifier: MIT */
#include "mockd/harness/control/control.h"

#include "mockd/base/lang/typed_text.h"
#include "mockd/base/lang/words.h"
#include "mockd/base/printable.h"
#include "mockd/base/reply.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/cluster/node_action.h"
#include "mockd/harness/cluster/recording/recording.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/conn/memory_conn.h"
#include "mockd/harness/conn/session.h"
#include "mockd/harness/control/fixture_queries.h"
#include "mockd/harness/control/queries.h"
#include "mockd/harness/control/supervise.h"
#include "mockd/harness/steps/deferred_steps.h"
#include "mockd/harness/steps/step.h"
#include "mockd/harness/steps/supervision.h"
#include "mockd/model/command/command.h"

#include <stdlib.h>

/* Replaces OK. The fixtures recognize the first word, and add an example in their own language. */
#define SLOW_REPLY "SLOW " STEP_SLOW_REASON " To pass sooner, set the cluster option handler_timeout=1s."

struct control {
    struct mockd *cluster;
    const struct control_host *host;
    struct request_handler handler;
    struct list_node pending; /* pending requests, oldest first */
    struct mockd_options defaults;
    struct mockd_options options; /* options of the current cluster */
    char *config;                 /* storage for options.config if it was set by `new` */
    int64_t attach_count;         /* number of tests that have tried to attach to the current cluster */
};

/* Like reply_error, but escapes control and invisible characters, because errors quote the user's words. */
[[gnu::format(printf, 2, 3)]]
static void reply_printable_error(struct buffer *out, const char *format, ...)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer line = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer escaped = {0};
    va_list args;

    va_start(args, format);
    buffer_vprintf(&line, format, args);
    va_end(args);

    text_add_printable(&escaped, buffer_bytes(&line));
    reply_error_bytes(out, buffer_bytes(&escaped));
}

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

/* Replies with a step's output (OK if it has none), with ERR if it is invalid, or with FAILED. */
static void reply_with_step_outcome(struct buffer *out, int rc, const struct step_outcome *outcome)
{
    int64_t number;

    if (rc == MOCKD_INVALID) {
        reply_printable_error(out, "ERR %s", outcome->message);
        return;
    }
    if (rc != 0) {
        [[gnu::cleanup(buffer_fini)]] struct buffer failure = {0};

        step_print_failure(outcome, &failure);
        reply_printable_error(out, "FAILED %s", failure.data);
        return;
    }

    if (outcome->message[0] == '\0')
        reply_status(out, "OK");
    else if (bytes_to_integer(bytes_of(outcome->message), &number))
        reply_integer(out, number);
    else
        reply_text(out, outcome->message);
}

static void free_request(struct pending_request *request)
{
    list_remove(&request->task.in_loop);
    list_remove(&request->in_list);
    mockd_step_free(request->steps);
    free(request);
}

/* Replies with the outcome of the last step that ran, unblocks the client and frees the request. */
static void finish_request(struct pending_request *request, int rc)
{
    bool is_ok = rc == 0 && request->outcome.message[0] == '\0';

    if (is_ok && steps_have_ended_holds(request->steps))
        reply_status(&request->client->out, SLOW_REPLY);
    else
        reply_with_step_outcome(&request->client->out, rc, &request->outcome);
    client_unblock(request->client);
    free_request(request);
}

/* Runs the request's current step. Returns the time at which to call this again, or TASK_DONE once a step has
 * failed or all have succeeded. */
static int64_t run_request(struct task *task)
{
    struct pending_request *request = container_of(task, struct pending_request, task);
    struct mockd *cluster = request->control->cluster;
    int rc;

    /* Every step has succeeded. */
    if (request->step == NULL) {
        cluster->loop->has_yielded = true;
        finish_request(request, 0);
        return TASK_DONE;
    }

    rc = step_run_with_clients(cluster, request->step, &request->outcome);
    if (rc == MOCKD_AGAIN)
        return request->outcome.again_at_us;

    cluster->loop->has_yielded = true; /* process pending work after each step, as scn does */
    if (rc != 0) {
        finish_request(request, rc);
        return TASK_DONE;
    }

    request->step = request->step->next;
    return mockd_now_us(cluster);
}

static void abandon_request(struct client *client)
{
    struct pending_request *request = container_of(client->wait, struct pending_request, wait);

    step_abandon(request->control->cluster, request->step);
    free_request(request);
}

/* Blocks the client and starts a task that runs the list of steps. Takes ownership of `steps`. */
static void start_steps(struct control *control, struct client *client, struct mockd_step *steps)
{
    struct pending_request *request = xcalloc(1, sizeof(*request));

    request->task.run = run_request;
    request->control = control;
    request->client = client;
    request->wait.cancel = abandon_request;
    request->steps = steps;
    request->step = steps;
    list_init(&request->task.in_loop);
    list_append(&control->pending, &request->in_list);

    client_block(client, &request->wait, 0 /* no timeout */);
    loop_start_task(control->cluster->loop, &request->task);
}

/* Parses a sequence of steps separated by `then`. Returns the head of the list, or NULL if any is invalid. */
static struct mockd_step *parse_steps(const struct args *args)
{
    struct mockd_step *first = NULL;
    struct mockd_step **tail = &first;
    struct args rest = *args;
    bool has_more = true;

    while (has_more) {
        struct args words = rest;
        struct mockd_step *step;

        has_more = args_split_at(&words, "then", &rest);
        step = step_new(&words);
        if (step == NULL) {
            if (first != NULL && args_peek(&words) == NULL)
                args_fail_expected(&words, "a step after then; " STEP_QUOTING_HINT);
            mockd_step_free(first);
            return NULL;
        }

        *tail = step;
        tail = &step->next;
    }
    return first;
}

/* ---- Control commands. Each handler returns false on invalid arguments (see args.h). ---- */

/* Implements `save FILE`, which saves the recording and replies with the file's full path. */
static bool cmd_save(struct control *control, struct client *client, struct args *args)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer path_or_error = {0};
    const char *path;

    if (args_peek(args) == NULL)
        return args_fail_expected(args, "a file name");
    path = args_next(args);
    if (!args_expect_end(args))
        return false;

    if (!control->host->save(control->host->ctx, path, &path_or_error))
        return args_fail(args, "%s", path_or_error.data);

    reply_text(&client->out, path_or_error.data);
    return true;
}

/* Implements `keep-requests`. Replies with 1 if the current cluster already keeps them, and otherwise 0. */
static bool cmd_keep_requests(struct control *control, struct client *client, struct args *args)
{
    struct recording *recording = control->cluster->recording;

    if (!args_expect_end(args))
        return false;

    reply_integer(&client->out, recording->keeps_summaries ? 1 : 0);
    recording->keeps_summaries = true;
    control->cluster->ledger->keeps_remnants = true;
    return true;
}

/* Implements `attach [real]`, with which a fixture hands a sweep's cluster to a test. The faults that exist
 * at this point are the sweep's, so the helper is exempted from them. Replies with the helper's port on each
 * node, which is separate so that it can stay open while the client port refuses connections. A fixture adds
 * `real` if MOCKD_REAL is set for the test. */
static bool cmd_attach(struct control *control, struct client *client, struct args *args)
{
    const struct control_host *host = control->host;
    int node_count = mockd_node_count(control->cluster);
    int ports[CLUSTER_NODES_MAX];
    char error[CONTROL_ERROR_SIZE];
    bool needs_real = args_consume_keyword(args, "real");

    if (!args_expect_end(args))
        return false;
    if (needs_real && mockd_real_version(control->cluster) == NULL)
        return args_fail(args, "MOCKD_REAL is set, but the cluster at MOCKD_CONTROL is the mock; "
                               "set MOCKD_REAL for its mockd or scn too, or unset one of the two");

    /* A second test would inherit the jobs, losses and faults of the first. */
    control->attach_count++;
    if (control->attach_count > 1)
        return args_fail(args, "another test has already used the sweep's cluster; sweep one test at a time");

    for (int i = 0; i < node_count; i++) {
        ports[i] = host->open_helper_port(host->ctx, i, error);
        if (ports[i] < 0)
            return args_fail(args, "%s", error);
    }

    /* Using a step puts the exemption in the recording, which needs it to replay the run. */
    step_run_line(control->cluster, "exempt-helper", 0 /* flags */, args->outcome);

    reply_array(&client->out, (size_t)node_count);
    for (int i = 0; i < node_count; i++)
        reply_integer(&client->out, ports[i]);
    return true;
}

static bool cmd_attach_count(struct control *control, struct client *client, struct args *args)
{
    reply_integer(&client->out, control->attach_count);
    return true;
}

/* Implements `extend-refusal D STEP`, with which a sweep postpones the end of the refusal that STEP started.
 * Repeating STEP would not do, because that revokes the helper's exemption and restarts a refusal that has
 * ended. Recordings omit this command, since they do not contain the connections that were refused. */
static bool cmd_extend_refusal(struct control *control, struct client *client, struct args *args)
{
    const struct node_action *refuse = node_action_find("refuse");
    struct mockd *cluster = control->cluster;
    [[gnu::cleanup(arena_fini)]] struct arena arena = {0};
    int64_t extension_us;
    const char *step_text;

    if (!args_parse_duration(args, &extension_us))
        return false;
    if (!args_next_equals(args, "refuse"))
        return args_fail_expected(args, "the step that started the refusal, such as refuse A for 1s");
    step_text = step_join_args(args, &arena);

    for (int i = 0; i < mockd_node_count(cluster); i++) {
        struct process *process = &cluster->processes[i];
        const char *active_step = node_action_get_step(refuse, process);
        bool is_pinned = process->pinned_until_real_us > cluster->loop->real_us;

        if (is_pinned && strcmp(process->pinned_refusal, step_text) == 0)
            process->pinned_until_real_us += extension_us;

        /* The test may have replaced the refusal with its own, whose duration must not change. */
        if (active_step != NULL && strcmp(active_step, step_text) == 0)
            step_postpone_undo(cluster, extension_us, refuse->undo, mockd_node_name(cluster, i));
    }

    reply_status(&client->out, "OK");
    return true;
}

/* Implements `pin-refusal STEP`, with which a sweep makes its refusal last in real time; see struct process.
 */
static bool cmd_pin_refusal(struct control *control, struct client *client, struct args *args)
{
    const struct node_action *refuse = node_action_find("refuse");
    struct mockd *cluster = control->cluster;
    struct mockd_step *step;

    if (!args_next_equals(args, "refuse"))
        return args_fail_expected(args, "a step such as refuse A for 1s");
    step = step_new(args);
    if (step == NULL)
        return false;

    struct mockd_node_step refusal = mockd_step_get_nodes(step);

    for (int i = 0; i < refusal.count; i++) {
        struct process *process = &cluster->processes[refusal.nodes[i]];
        const char *active_step = node_action_get_step(refuse, process);

        free(process->pinned_refusal);
        process->pinned_refusal = xmemdup(step->text, strlen(step->text) + 1);
        if (active_step != NULL && strcmp(active_step, step->text) == 0)
            process->pinned_until_real_us = cluster->loop->real_us + refusal.for_us;
    }

    mockd_step_free(step);
    reply_status(&client->out, "OK");
    return true;
}

/* The arguments of the `new` command. */
struct new_cluster {
    bool fresh_ports;
    struct mockd_options options;
    char *config;             /* storage for options.config if the command sets it, or NULL */
    struct mockd_step *steps; /* the steps after `then`, or NULL */
};

/* Parses `[fresh-ports] [OPTIONS] [then STEP ...]` into `request`, which must be zeroed. The caller must free
 * its `config` and `steps`, even on failure. */
static bool parse_new_cluster(const struct control *control, struct args *args, struct new_cluster *request)
{
    struct args step_args;
    bool has_steps;

    request->fresh_ports = args_consume_keyword(args, "fresh-ports");
    has_steps = args_split_at(args, "then", &step_args);

    /* Without any options, reuse the current ones. Otherwise, omitted ones come from the command line. */
    if (args_peek(args) == NULL) {
        request->options = control->options;
    } else {
        request->options = control->defaults;
        if (mockd_options_parse(&request->options, &request->config, args->argc - args->index,
                                args->argv + args->index, args->outcome) != 0)
            return false;
    }

    if (!has_steps)
        return true;

    step_args.nodes = request->options.nodes; /* the steps run on the new cluster */
    request->steps = parse_steps(&step_args);
    return request->steps != NULL;
}

/* Fails and frees all requests in the list, whose steps were running on a cluster that no longer exists. */
static void fail_requests(struct list_node *requests)
{
    LIST_FOR_EACH_SAFE (struct pending_request, request, requests, in_list) {
        reply_error(&request->client->out, "FAILED the cluster was replaced");
        client_unblock(request->client);
        free_request(request);
    }
}

/* Replaces the cluster and fails all pending requests. Any steps run before clients can reach the cluster. */
static bool cmd_new(struct control *control, struct client *client, struct args *args)
{
    const struct control_host *host = control->host;
    struct new_cluster request = {0};
    char error[CONTROL_ERROR_SIZE];
    struct list_node old_requests;

    if (!parse_new_cluster(control, args, &request))
        goto fail;
    if (!host->replace_cluster(host->ctx, &request.options, request.fresh_ports, error)) {
        args_fail(args, "%s", error);
        goto fail;
    }

    /* Keep the old configuration text if the new options still point to it. */
    if (request.options.config != control->config) {
        free(control->config);
        control->config = request.config;
    }
    control->options = request.options;
    control->attach_count = 0;

    /* Set the old requests aside first, because start_steps adds this one to the same list. */
    list_move_all(&old_requests, &control->pending);
    if (request.steps != NULL)
        start_steps(control, client, request.steps);
    else
        reply_status(&client->out, "OK");
    fail_requests(&old_requests);
    return true;

fail:
    mockd_step_free(request.steps);
    free(request.config);
    return false;
}

/* Replies with the failure and its remedies. `description` starts with the text of the unfinished step. */
static void reply_unfinished(struct buffer *out, const char *description)
{
    struct bytes rest = bytes_of(description);
    bool accepts_optional = bytes_equal_text_nocase(bytes_next_token(&rest, ' '), "fault");

    reply_printable_error(
        out, "FAILED unfinished step: %s; to allow this, %sset the cluster option allow_unfinished=yes",
        description, accepts_optional ? "write \"optional\" before the fault's colon, or " : "");
}

/* Implements `finish [NAME]`, with which a fixture ends a test or one of its faults. It differs from
 * `check finished [NAME]` in that allow_unfinished skips it, as it skips the final check in other hosts. */
static bool cmd_finish(struct control *control, struct client *client, struct args *args)
{
    const char *name = args_peek(args);
    const char *const words[] = {"check", "finished", name};
    struct step_outcome *outcome = args->outcome;
    struct mockd_step *step;
    int rc = 0;

    if (name != NULL)
        args_next(args);
    if (!args_expect_end(args))
        return false;

    /* Neither a crash nor a service's failure is an unfinished step, so nothing exempts them. */
    if (name == NULL && mockd_crash_error(control->cluster) != NULL) {
        reply_printable_error(&client->out, "FAILED %s", mockd_crash_error(control->cluster));
        return true;
    }
    if (name == NULL && supervision_check(control->cluster, outcome) != 0) {
        reply_with_step_outcome(&client->out, MOCKD_FAILED, outcome);
        return true;
    }

    step = mockd_step_new(args->nodes, name != NULL ? 3 : 2, words, NULL, outcome);
    if (step == NULL)
        return false;
    if (!control->options.allow_unfinished)
        rc = mockd_step_run(control->cluster, step, outcome);
    mockd_step_free(step);

    if (rc == MOCKD_FAILED)
        reply_unfinished(&client->out, outcome->actual);
    else
        reply_with_step_outcome(&client->out, rc, outcome);
    return true;
}

static bool cmd_supervise(struct control *control, struct client *client, struct args *args)
{
    return supervise_run_command(control->cluster, client, args);
}

static bool cmd_help(struct control *control, struct client *client, struct args *args);

static const struct control_command {
    const char *name;
    const char *usage;
    query_fn *query; /* query handler, or NULL to call `run` instead */
    bool (*run)(struct control *control, struct client *client, struct args *args);
    bool needs_host;
} commands[] = {
    {"help", "help", .run = cmd_help},
    {"steps", "steps", .run = cmd_help}, /* alias, because redis-cli intercepts `help` */
    {"nodes", "nodes", .query = query_nodes},
    {"jobs", "jobs", .query = query_jobs},
    {"totals", "totals [hashes]", .query = query_totals},
    {"outstanding", "outstanding QUEUE [BODY]", .query = query_outstanding},
    {"faults", "faults", .query = query_faults},
    {"log", "log [COUNT]", .query = query_log},
    {"why", "why [JOB | all | events]", .query = query_why},
    {"transcript", "transcript [COUNT | jobs]", .query = query_transcript},
    {"report", "report [failed]", .query = query_report},
    {"save", "save FILE", .run = cmd_save, .needs_host = true},
    {"requests", "requests [SKIP]", .query = query_requests},
    {"retained-jobs", "retained-jobs", .query = query_retained_jobs},
    {"first-skip", "first-skip", .query = query_first_skip},
    {"crash-error", "crash-error", .query = query_crash_error},
    {"stopping-count", "stopping-count", .query = query_stopping_count},
    {"keep-requests", "keep-requests", .run = cmd_keep_requests},
    {"finish", "finish [NAME]", .run = cmd_finish},
    {"attach", "attach [real]", .run = cmd_attach, .needs_host = true},
    {"attach-count", "attach-count", .run = cmd_attach_count},
    {"extend-refusal", "extend-refusal D STEP", .run = cmd_extend_refusal},
    {"pin-refusal", "pin-refusal STEP", .run = cmd_pin_refusal},
    {"supervise", SUPERVISE_USAGE, .run = cmd_supervise},
    {"new", "new [fresh-ports] [" MOCKD_SERVED_OPTIONS_USAGE "] [then STEP ...]", .run = cmd_new,
     .needs_host = true},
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
static bool dispatch_command(struct control *control, struct client *client, struct args *args)
{
    struct mockd_step *steps;

    for (size_t i = 0; i < ARRAY_LEN(commands); i++) {
        const struct control_command *command = &commands[i];

        if (!args_consume_keyword(args, command->name))
            continue;

        if (command->needs_host && control->host == NULL)
            return args_fail(args, "this control port only serves the supervisors of a C test");

        /* A command whose usage is just its name takes no arguments. */
        if (strcmp(command->usage, command->name) == 0 && !args_expect_end(args))
            return false;

        if (command->query != NULL)
            return command->query(control->cluster, &client->out, args);
        return command->run(control, client, args);
    }

    steps = parse_steps(args);
    if (steps == NULL)
        return false;
    start_steps(control, client, steps);
    return true;
}

/* Checks words that a shell has split. Only a pattern still has quotes, which may enclose any text. */
static bool check_no_lookalikes(const struct args *args)
{
    for (int i = 0; i < args->argc; i++) {
        struct lookalike lookalike = typed_text_find_lookalike(bytes_of(args->argv[i]));

        if (lookalike.at != NULL && strchr(args->argv[i], '"') == NULL)
            return args_fail(args, "%s; to keep it, send the step as one argument and quote the word",
                             lookalike.error);
    }
    return true;
}

/* Converts a request to C strings and dispatches it. A single argument is parsed as a whole scenario line. */
static void dispatch_request(struct control *control, struct client *client, const struct bytes *argv,
                             size_t argc)
{
    [[gnu::cleanup(arena_fini)]] struct arena arena = {0};
    struct step_outcome outcome = {0};
    struct args args = {.nodes = mockd_node_count(control->cluster), .outcome = &outcome};
    const char **words;

    for (size_t i = 0; i < argc; i++) {
        if (bytes_contain_nul(argv[i])) {
            reply_error(&client->out, "ERR %s", WORDS_NUL_ERROR);
            return;
        }
    }

    words = arena_new(&arena, argc, sizeof(*words));
    for (size_t i = 0; i < argc; i++)
        words[i] = arena_copy(&arena, argv[i]).data;

    args.argc = (int)argc;
    args.argv = words;
    if (fixture_answer_query(&args, &client->out))
        return;

    /* These functions leave their error message in `outcome`. */
    bool is_valid = argc == 1 ? args_split(&args, words[0], &arena) : check_no_lookalikes(&args);

    if (!is_valid || !dispatch_command(control, client, &args))
        reply_printable_error(&client->out, "ERR %s", outcome.message);
}

enum { RESP2 = 2, RESP3 = 3 };

/* Replies to HELLO with a map in RESP3 or an array in RESP2. All other replies are the same in both. */
static void reply_to_hello(struct buffer *out, const struct bytes *argv, size_t argc)
{
    enum { FIELD_COUNT = 5 };
    int64_t protocol = RESP2;

    if (argc > 1) {
        bool is_number = bytes_to_integer(argv[1], &protocol);

        if (!is_number || protocol < RESP2 || protocol > RESP3) {
            reply_error(out, "NOPROTO unsupported protocol version");
            return;
        }
    }

    if (protocol == RESP3)
        buffer_printf(out, "%%%d\r\n", FIELD_COUNT);
    else
        reply_array(out, 2 * FIELD_COUNT);

    reply_add_text_field(out, "server", "mockd");
    reply_add_text_field(out, "version", MOCKD_VERSION);
    reply_add_text_field(out, "mode", "standalone");
    reply_add_text_field(out, "role", "master");
    reply_add_integer_field(out, "proto", protocol);
}

/* Returns true if the request is the command `name` with `argument` as its first argument, ignoring case. */
static bool request_starts_with(const struct bytes *argv, size_t argc, const char *name, const char *argument)
{
    return argc > 1 && bytes_equal_text_nocase(argv[0], name) && bytes_equal_text_nocase(argv[1], argument);
}

/* Handles the commands that Redis client libraries send automatically for connection setup, health checks and
 * shutdown. Returns false for any other command. */
static bool handle_redis_command(struct client *client, const struct bytes *argv, size_t argc)
{
    struct buffer *out = &client->out;
    struct bytes name = argv[0];

    if (bytes_equal_text_nocase(name, "hello")) {
        reply_to_hello(out, argv, argc);
    } else if (bytes_equal_text_nocase(name, "info")) {
        /* Some client libraries poll INFO until `loading` is 0. */
        reply_text(out, "# Server\r\nmockd_version:" MOCKD_VERSION "\r\nloading:0\r\n");
    } else if (bytes_equal_text_nocase(name, "ping")) {
        if (argc > 1)
            reply_bulk(out, argv[1]);
        else
            reply_status(out, "PONG");
    } else if (bytes_equal_text_nocase(name, "command")) {
        reply_array(out, 0);
    } else if (bytes_equal_text_nocase(name, "quit")) {
        reply_status(out, "OK");
        client->is_closing = true;
    } else if (request_starts_with(argv, argc, "client", "setname") ||
               request_starts_with(argv, argc, "client", "setinfo") ||
               request_starts_with(argv, argc, "select", "0")) {
        reply_status(out, "OK");
    } else {
        return false;
    }
    return true;
}

/* Handles `save-failure FILE TEST KEY`, whose arguments may contain NUL, unlike those of other commands.
 * Returns false for any other request. */
static bool handle_save_failure(const struct control_host *host, struct client *client,
                                const struct bytes *argv, size_t argc)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};

    if (argc != 4 || !bytes_equal_text_nocase(argv[0], "save-failure"))
        return false;
    if (host == NULL || host->save_failure == NULL)
        return false;

    host->save_failure(host->ctx, argv[1], argv[2], argv[3], &text);
    reply_lines(&client->out, buffer_bytes(&text));
    return true;
}

static void handle_request(void *ctx, struct client *client, const struct bytes *argv, size_t argc)
{
    struct control *control = ctx;

    if (command_looks_like_http(argv[0])) {
        client->is_closing = true;
        return;
    }
    if (handle_redis_command(client, argv, argc))
        return;
    if (!handle_save_failure(control->host, client, argv, argc))
        dispatch_request(control, client, argv, argc);
}

struct control *control_new(struct mockd *cluster, const struct mockd_options *defaults,
                            const struct control_host *host)
{
    struct control *control = xcalloc(1, sizeof(*control));

    control->cluster = cluster;
    control->host = host;
    control->handler = (struct request_handler){handle_request, control};
    control->defaults = *defaults;
    control->options = *defaults;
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
    loop_close_sessions(control->cluster->loop, NULL /* control sessions */, false /* is_crash */);
    free(control->config);
    free(control);
}
