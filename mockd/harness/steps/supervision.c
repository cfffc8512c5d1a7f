/* SPDX-License-Identifier: MIT */
#include "mockd/harness/steps/supervision.h"

#include "mockd/base/utf8.h"
#include "mockd/harness/cluster/auto_clock/auto_clock.h"
#include "mockd/harness/conn/session.h"
#include "mockd/real/engine/engine.h"

#include <stdio.h>

bool supervision_parse_name(struct args *args, const char **name)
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

static const char *const event_names[] = {
    [SERVICE_STARTED] = "started", [SERVICE_SIGNALED] = "signaled", [SERVICE_ENDED] = "ended"};

struct supervised_step {
    const char *name;
    enum service_event event;
};

bool step_parse_supervised(struct args *args, struct mockd_step *step)
{
    struct supervised_step *report = step_alloc_data(step, sizeof(*report));

    if (!supervision_parse_name(args, &report->name))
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

void supervision_run_event(struct mockd *cluster, const char *name, enum service_event event)
{
    struct step_outcome outcome;
    char line[2 * SERVICE_NAME_MAX];

    snprintf(line, sizeof(line), "supervised %s %s", name, event_names[event]);
    step_run_line(cluster, line, 0 /* flags */, &outcome);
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
    [[gnu::cleanup(buffer_fini)]] struct buffer exits = {0};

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
}
