/* SPDX-License-Identifier: MIT */
#include "mockd/harness/control/supervise.h"

#include "mockd/base/lang/redaction.h"
#include "mockd/base/reply.h"
#include "mockd/harness/steps/supervision.h"
#include "mockd/model/command/client.h"

#include <limits.h>

static bool register_supervisor(struct mockd *cluster, struct client *client, const char *name,
                                struct args *args)
{
    struct supervised_service *service = services_find(&cluster->services, name);
    uint64_t pid;

    if (!args_parse_number(args, &pid) || !args_expect_end(args))
        return false;
    if (pid == 0 || pid > INT_MAX)
        return args_fail_expected(args_unget(args), "a process ID");
    if (service != NULL && service->supervisor != NULL)
        return args_fail(args, "a service named %s is already running; give each service its own name", name);

    supervision_run_event(cluster, name, SERVICE_STARTED);
    service = services_find(&cluster->services, name);
    service->supervisor = client;
    service->pid = (int)pid;
    buffer_fini(&service->failure); /* an earlier supervisor may have died */
    reply_status(&client->out, "OK");
    return true;
}

/* Each of these functions handles a report, and replies. `text` is its argument, or NULL. No reply may be a
 * status, which is how a registered supervisor recognizes an order. */

static void on_output(struct mockd *cluster, struct supervised_service *service, const char *text)
{
    bool is_first_use = table_add_key(&cluster->services.output_files, bytes_of(text));

    reply_integer(&service->supervisor->out, is_first_use ? 1 : 0);
}

static void on_log(struct mockd *cluster, struct supervised_service *service, const char *text)
{
    service->was_started = true; /* that is the first event */
    service_log(&cluster->log, service->name, text, "" /* exit_status */);
    reply_nil(&service->supervisor->out);
}

static void on_exit_status(struct mockd *cluster, struct supervised_service *service, const char *text)
{
    service_log(&cluster->log, service->name, text, text /* exit_status */);
    reply_nil(&service->supervisor->out);
}

static void on_own_exit(struct mockd *cluster, struct supervised_service *service, const char *text)
{
    service->own_exit_count++;
    service->last_own_exit.size = 0;
    buffer_add_text(&service->last_own_exit, text);
    on_exit_status(cluster, service, text);
}

static void on_stopping(struct mockd *cluster, struct supervised_service *service, const char *text)
{
    service->is_stopping = true;
    on_log(cluster, service, text);
}

static void on_signaled(struct mockd *cluster, struct supervised_service *service, const char *text)
{
    supervision_run_event(cluster, service->name, SERVICE_SIGNALED);
    reply_nil(&service->supervisor->out);
}

static void on_ended(struct mockd *cluster, struct supervised_service *service, const char *text)
{
    supervision_run_event(cluster, service->name, SERVICE_ENDED);
    reply_nil(&service->supervisor->out);
}

/* The reason quotes the service's output, so it may contain a password. The supervisor prints the reason too,
 * but only we know the passwords, so return the redacted text. */
static void on_failed(struct mockd *cluster, struct supervised_service *service, const char *text)
{
    [[gnu::cleanup(redaction_fini)]] struct redaction redaction;

    redaction_init(&redaction, &cluster->log.passwords);
    service->failure.size = 0;
    buffer_add_bytes(&service->failure, redaction_apply(&redaction, bytes_of(text), &redaction.arena));
    reply_bulk(&service->supervisor->out, buffer_bytes(&service->failure));
}

static void on_stopped(struct mockd *cluster, struct supervised_service *service, const char *text)
{
    reply_nil(&service->supervisor->out);
    service_record_stop(service, cluster->loop);
}

static const struct report_kind {
    const char *name;
    const char *argument; /* describes it for an error message; NULL if there is none */
    void (*handle)(struct mockd *cluster, struct supervised_service *service, const char *text);
} report_kinds[] = {
    {"output", "the identity of a file", on_output},
    {"log", "an event", on_log},
    {"exited", "how the service exited", on_own_exit},
    {"status", "how the service exited after a signal", on_exit_status},
    {"stopping", "the signal that the service got", on_stopping},
    {"signaled", NULL, on_signaled},
    {"ended", NULL, on_ended},
    {"failed", "the reason for the failure", on_failed},
    {"stopped", NULL, on_stopped},
};

static bool handle_report(struct mockd *cluster, struct client *client, const char *name, struct args *args)
{
    struct supervised_service *service = services_find(&cluster->services, name);
    const char *text = NULL;

    if (service == NULL || service->supervisor != client)
        return args_fail(args, "this connection has not registered a service named %s", name);

    for (size_t i = 0; i < ARRAY_LEN(report_kinds); i++) {
        const struct report_kind *kind = &report_kinds[i];

        if (!args_consume_keyword(args, kind->name))
            continue;
        if (kind->argument != NULL && args_peek(args) == NULL)
            return args_fail_expected(args, kind->argument);
        if (kind->argument != NULL && !args_parse_text(args, &text))
            return false;
        if (!args_expect_end(args))
            return false;

        kind->handle(cluster, service, text);
        return true;
    }
    return args_fail_expected(args, "register, or a report such as ended");
}

bool supervise_run_command(struct mockd *cluster, struct client *client, struct args *args)
{
    [[gnu::cleanup(arena_fini)]] struct arena arena = {0};
    const char *name;
    bool is_valid;

    args->arena = &arena;
    if (!supervision_parse_name(args, &name))
        is_valid = false;
    else if (args_consume_keyword(args, "register"))
        is_valid = register_supervisor(cluster, client, name, args);
    else
        is_valid = handle_report(cluster, client, name, args);

    args->arena = NULL;
    return is_valid;
}
