/* SPDX-License-Identifier: MIT */
#include "mockd/steps/supervision.h"

#include "mockd/base/reply.h"
#include "mockd/base/utf8.h"
#include "mockd/cluster/auto_clock.h"
#include "mockd/conn/session.h"
#include "mockd/lang/redaction.h"
#include "mockd/real/engine/engine.h"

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
    buffer_fini(&service->failure); /* an earlier supervisor may have died */
    reply_status(&client->out, "OK");
    return true;
}

/* Each of these functions handles a report, and replies. `text` is its argument, or NULL. */

static void on_output(struct mockd *cluster, struct supervised_service *service, const char *text)
{
    bool is_first_use = table_add_key(&cluster->services.output_files, bytes_of(text));

    reply_status(&service->supervisor->out, is_first_use ? "empty" : "OK");
}

static void on_log(struct mockd *cluster, struct supervised_service *service, const char *text)
{
    service->was_started = true; /* that is the first event */
    service_log(&cluster->services, service, text);
    reply_status(&service->supervisor->out, "OK");
}

static void on_own_exit(struct mockd *cluster, struct supervised_service *service, const char *text)
{
    service->own_exit_count++;
    service->last_own_exit.size = 0;
    buffer_add_text(&service->last_own_exit, text);
    on_log(cluster, service, text);
}

static void on_stopping(struct mockd *cluster, struct supervised_service *service, const char *text)
{
    service->is_stopping = true;
    on_log(cluster, service, text);
}

static void on_signaled(struct mockd *cluster, struct supervised_service *service, const char *text)
{
    run_event(cluster, service->name, SERVICE_SIGNALED);
    reply_status(&service->supervisor->out, "OK");
}

static void on_ended(struct mockd *cluster, struct supervised_service *service, const char *text)
{
    run_event(cluster, service->name, SERVICE_ENDED);
    reply_status(&service->supervisor->out, "OK");
}

/* The reason quotes the service's output, so it may contain a password. The supervisor prints the reason too,
 * but only we know the passwords, so return the redacted text. */
static void on_failed(struct mockd *cluster, struct supervised_service *service, const char *text)
{
    struct redaction redaction;

    redaction_init(&redaction, &cluster->log.passwords);
    service->failure.size = 0;
    buffer_add_bytes(&service->failure, redaction_apply(&redaction, bytes_of(text), &redaction.arena));
    redaction_fini(&redaction);
    reply_bulk(&service->supervisor->out, buffer_bytes(&service->failure));
}

static void on_stopped(struct mockd *cluster, struct supervised_service *service, const char *text)
{
    reply_status(&service->supervisor->out, "OK");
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

bool query_stopping_count(struct mockd *cluster, struct buffer *out, struct args *args)
{
    int count = 0;

    LIST_FOR_EACH (const struct supervised_service, service, &cluster->services.list, in_list) {
        if (service->is_stopping)
            count++;
    }
    reply_integer(out, count);
    return true;
}

/* ---- Verdicts ---- */

static int fail_for_death(struct step_outcome *outcome, const char *subject, const char *reason)
{
    *outcome = (struct step_outcome){0};
    step_set_expected(outcome, "every %s to keep running", subject);
    step_set_actual(outcome, "a failure: %s", reason);
    return MOCKD_FAILED;
}

int supervision_check(struct mockd *cluster, struct step_outcome *outcome)
{
    const struct services *services = &cluster->services;
    const struct supervised_service *failed = services_find_failed(services);

    /* A node that is frozen, or whose clock stands still, gets no turn in which its death would show. */
    for (int i = 0; cluster_is_real(cluster) && i < cluster->process_count; i++) {
        if (cluster->processes[i].node != NULL)
            real_notice_death(cluster->processes[i].node);
    }

    /* The death of a node comes first, because it may have caused that of a service. */
    if (mockd_crash_error(cluster) != NULL)
        return fail_for_death(outcome, "node", mockd_crash_error(cluster));
    if (failed != NULL)
        return fail_for_death(outcome, "service", failed->failure.data);

    if (services->misuse.size > 0) {
        *outcome = (struct step_outcome){0};
        return step_fail(outcome, MOCKD_FAILED, "%s: %s", services->misuse.data,
                         services->misuse_reason.data);
    }
    return 0;
}

/* Shortens `text` if that is necessary to make room for the suffix, which may take up to half of `size`. */
static void append_suffix(char *text, size_t size, struct bytes suffix)
{
    suffix = utf8_head(suffix, size / 2);

    size_t kept = utf8_head(bytes_of(text), size - 1 - suffix.size).size;

    snprintf(text + kept, size - kept, "%.*s", BYTES_ARG(suffix));
}

void supervision_explain_failure(const struct mockd *cluster, struct step_outcome *outcome)
{
    struct buffer exits = {0};

    LIST_FOR_EACH (const struct supervised_service, service, &cluster->services.list, in_list) {
        if (service->own_exit_count == 0)
            continue;
        buffer_add_text(&exits, "; ");
        service_print_own_exits(service, &exits);
    }

    if (outcome->actual[0] != '\0')
        append_suffix(outcome->actual, sizeof(outcome->actual), buffer_bytes(&exits));
    else
        append_suffix(outcome->message, sizeof(outcome->message), buffer_bytes(&exits));
    buffer_fini(&exits);
}
