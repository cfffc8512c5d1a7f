/* SPDX-License-Identifier: MIT */
#include "mockd/steps/supervision.h"

#include "mockd/base/reply.h"
#include "mockd/cluster/auto_clock.h"
#include "mockd/conn/session.h"
#include "mockd/lang/redaction.h"

#include <stdio.h>

static bool parse_service_name(struct args *args, const char **name)
{
    if (!args_parse_name(args, name))
        return false;
    if (strlen(*name) > SERVICE_NAME_MAX)
        return args_fail(args_unget(args), "a service's name is longer than %d characters", SERVICE_NAME_MAX);
    if (strcmp(*name, "any") == 0 || session_is_helper_name(*name))
        return args_fail(args_unget(args), "the name %s is reserved; give the service another", *name);
    return true;
}

/* ---- The `supervised` step ---- */

enum service_event { SERVICE_STARTED, SERVICE_SIGNALED, SERVICE_ENDED };

static const char *const event_names[] = {
    [SERVICE_STARTED] = "started", [SERVICE_SIGNALED] = "signaled", [SERVICE_ENDED] = "ended"};

struct supervised_step {
    const char *name;
    enum service_event event;
};

bool step_parse_supervised(struct args *args, struct mockd_step *step)
{
    struct supervised_step *report = step_alloc_data(step, sizeof(*report));

    if (!parse_service_name(args, &report->name))
        return false;

    for (size_t i = 0; i < ARRAY_LEN(event_names); i++) {
        if (args_consume_keyword(args, event_names[i])) {
            report->event = (enum service_event)i;
            return true;
        }
    }
    return args_fail_expected(args, "started, signaled or ended");
}

int step_run_supervised(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    const struct supervised_step *report = step->data;

    /* A long recording may have lost its `started`, so any report adds the service. */
    struct supervised_service *service = services_add(&cluster->services, report->name);

    if (report->event == SERVICE_SIGNALED)
        service_record_signal(service, cluster->loop);
    if (report->event != SERVICE_ENDED)
        return 0;

    service_record_end(service, cluster->loop);
    if (cluster->auto_clock != NULL)
        auto_clock_record_service_end(cluster->auto_clock, service);
    return 0;
}

/* ---- The `supervise` command ---- */

/* Using a step puts the event in the log and the recording. */
static void run_event(struct mockd *cluster, const char *name, enum service_event event)
{
    struct step_outcome outcome;
    char line[2 * SERVICE_NAME_MAX];

    snprintf(line, sizeof(line), "supervised %s %s", name, event_names[event]);
    step_run_line(cluster, line, 0 /* flags */, &outcome);
}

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

    run_event(cluster, name, SERVICE_STARTED);
    service = services_find(&cluster->services, name);
    service->supervisor = client;
    service->pid = (int)pid;
    reply_status(&client->out, "OK");
    return true;
}

/* The reason quotes the service's output, so it may contain a password. The supervisor prints the reason too,
 * but only we know the passwords, so return the redacted text. */
static void record_failure(const struct mockd *cluster, struct supervised_service *service,
                           const char *reason)
{
    struct redaction redaction;

    redaction_init(&redaction, &cluster->log.passwords);
    service->failure.size = 0;
    buffer_add_bytes(&service->failure, redaction_apply(&redaction, bytes_of(reason), &redaction.arena));
    redaction_fini(&redaction);
    reply_bulk(&service->supervisor->out, buffer_bytes(&service->failure));
}

static bool handle_report(struct mockd *cluster, struct client *client, const char *name, struct args *args)
{
    struct supervised_service *service = services_find(&cluster->services, name);
    const char *reason;

    if (service == NULL || service->supervisor != client)
        return args_fail(args, "this connection has not registered a service named %s", name);

    if (args_consume_keyword(args, "failed")) {
        if (args_peek(args) == NULL)
            return args_fail_expected(args, "the reason for the failure");
        if (!args_parse_text(args, &reason) || !args_expect_end(args))
            return false;
        record_failure(cluster, service, reason);
        return true;
    }

    for (enum service_event event = SERVICE_SIGNALED; event <= SERVICE_ENDED; event++) {
        if (!args_consume_keyword(args, event_names[event]))
            continue;
        if (!args_expect_end(args))
            return false;
        run_event(cluster, name, event);
        reply_status(&client->out, "OK");
        return true;
    }
    return args_fail_expected(args, "register, signaled, ended or failed");
}

bool supervision_run_command(struct mockd *cluster, struct client *client, struct args *args)
{
    struct arena arena = {0};
    const char *name;
    bool is_valid;

    args->arena = &arena;
    if (!parse_service_name(args, &name))
        is_valid = false;
    else if (args_consume_keyword(args, "register"))
        is_valid = register_supervisor(cluster, client, name, args);
    else
        is_valid = handle_report(cluster, client, name, args);

    args->arena = NULL;
    arena_fini(&arena);
    return is_valid;
}

int supervision_check(const struct mockd *cluster, struct step_outcome *outcome)
{
    const struct services *services = &cluster->services;
    const struct supervised_service *failed = services_find_failed(services);

    if (failed != NULL) {
        *outcome = (struct step_outcome){0};
        step_set_expected(outcome, "every service to keep running");
        step_set_actual(outcome, "a failure: %s", failed->failure.data);
        return MOCKD_FAILED;
    }

    if (services->misuse.size > 0) {
        *outcome = (struct step_outcome){0};
        return step_fail(outcome, MOCKD_FAILED, "%s: %s", services->misuse.data,
                         services->misuse_reason.data);
    }
    return 0;
}
