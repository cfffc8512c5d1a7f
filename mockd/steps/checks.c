/* SPDX-License-Identifier: MIT */
/* The `check` step, which verifies the state and history of the cluster. */
#include "mockd/cluster/delivery_check.h"
#include "mockd/steps/step.h"
#include "mockd/why/why.h"

#include <inttypes.h>
#include <stdio.h>

struct check_step {
    step_run_fn *run;
    /* Allowed number of occurrences of each finding, for `check guarantees`. */
    struct range allowed[DELIVERY_FINDING_COUNT];
    const char *diagnosis; /* diagnosis expected by `check why`, in event log format */
};

/* ---- check guarantees: verifies Disque's delivery guarantees ---- */

static const struct {
    const char *name;
    uint64_t max; /* number of occurrences allowed by default */
} findings[] = {
#define FINDING(finding, word, max) {word, max},
    DELIVERY_FINDINGS(FINDING)
#undef FINDING
};

static bool parse_delivery_check(struct args *args, struct range *allowed)
{
    for (int i = 0; i < DELIVERY_FINDING_COUNT; i++)
        allowed[i].max = findings[i].max;
    while (args_peek(args) != NULL) {
        int i = 0;

        while (i < DELIVERY_FINDING_COUNT && !args_consume_key(args, findings[i].name))
            i++;
        if (i == DELIVERY_FINDING_COUNT)
            return args_fail_expected(args, "FINDING=N, where FINDING is one of" DELIVERY_WORDS);
        if (!args_parse_range(args, &allowed[i]))
            return false;
    }
    return true;
}

static int fail_delivery(const struct delivery_report *report, int finding, const struct range *allowed,
                         struct step_outcome *outcome)
{
    uint64_t found = report->found[finding];

    snprintf(outcome->message, sizeof(outcome->message), "%s=%" PRIu64, findings[finding].name, allowed->min);
    if (allowed->max != allowed->min)
        snprintf(outcome->message, sizeof(outcome->message), "%s=%" PRIu64 "..%" PRIu64,
                 findings[finding].name, allowed->min, allowed->max);
    snprintf(outcome->actual, sizeof(outcome->actual), "%" PRIu64 "%s%.40s", found,
             found > 0 ? ", first " : "", report->first[finding].text);
    return MOCKD_FAILED;
}

static int run_delivery_check(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    const struct range *allowed = ((const struct check_step *)step->data)->allowed;
    struct delivery_report report;
    struct buffer summary = {0};

    if (cluster->delivery_check == NULL)
        return step_fail(outcome, MOCKD_INVALID, "check guarantees requires a cluster with track_jobs=yes");
    delivery_check_get_report(cluster->delivery_check, mockd_now_us(cluster), &report);
    for (int i = 0; i < DELIVERY_FINDING_COUNT; i++)
        if (report.found[i] < allowed[i].min || report.found[i] > allowed[i].max)
            return fail_delivery(&report, i, &allowed[i], outcome);
    buffer_printf(&summary, "%" PRIu64 " added, %" PRIu64 " delivered", report.added, report.delivered);
    if (report.maybe_added > 0)
        buffer_printf(&summary, ", %" PRIu64 " maybe added", report.maybe_added);
    for (int i = 0; i < DELIVERY_FINDING_COUNT; i++)
        if (report.found[i] > 0)
            buffer_printf(&summary, ", %s=%" PRIu64, findings[i].name, report.found[i]);
    step_set_output(outcome, "%s", summary.data);
    buffer_fini(&summary);
    return 0;
}

/* ---- check why: verifies the diagnosis of a duplicate, lost or leftover job ---- */

static bool parse_diagnosis_check(struct args *args, const char **diagnosis)
{
    const char *const *words = args->argv + args->index;
    struct buffer text = {0};

    if (args->argc - args->index != 3)
        return args_fail_expected(args, "JOB KIND DIAGNOSIS, as shown at the end of the event log");
    buffer_printf(&text, "%s %s: %s", words[1], words[0], words[2]);
    *diagnosis = arena_move_buffer(args->arena, &text).data;
    args->index = args->argc;
    return true;
}

static int run_diagnosis_check(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    const char *expected = ((const struct check_step *)step->data)->diagnosis,
               *id = strchr(expected, ' ') + 1;
    struct buffer diagnosis = {0};
    struct bytes rest, got;
    int rc = 0;

    if (!log_is_enabled(&cluster->log))
        return step_fail(outcome, MOCKD_FAILED, "check why requires an event log (set on_event)");
    why_explain(&cluster->log, (struct bytes){id, strcspn(id, ":")}, &diagnosis);
    rest = buffer_bytes(&diagnosis);
    got = bytes_next_token(&rest, '\n');
    if (!bytes_equal_text(got, expected)) {
        rc = step_fail(outcome, MOCKD_FAILED, "%s", expected);
        snprintf(outcome->actual, sizeof(outcome->actual), "%.*s", BYTES_ARG(got));
    }
    buffer_fini(&diagnosis);
    return rc;
}

/* ---- check finished: verifies that no step is left unfinished ---- */

static int run_unfinished_steps_check(struct mockd *cluster, struct mockd_step *step,
                                      struct step_outcome *outcome)
{
    const char *reason, *unfinished = mockd_unfinished(cluster, &reason);

    if (unfinished == NULL)
        return 0;
    step_set_expected(outcome, "no unfinished step");
    step_set_actual(outcome, "%s: %s", unfinished, reason);
    return step_wait(cluster, step, outcome);
}

bool step_parse_check(struct args *args, struct mockd_step *step)
{
    struct check_step *data = step_alloc_data(step, sizeof(*data));

    if (args_consume_keyword(args, "guarantees")) {
        data->run = run_delivery_check;
        return parse_delivery_check(args, data->allowed);
    }
    if (args_consume_keyword(args, "converged")) {
        data->run = step_run_converged;
        return true;
    }
    if (args_consume_keyword(args, "finished")) {
        data->run = run_unfinished_steps_check;
        return true;
    }
    data->run = run_diagnosis_check;
    step->is_unlogged = true;
    return args_consume_keyword(args, "why")
               ? parse_diagnosis_check(args, &data->diagnosis)
               : args_fail_expected(args, "guarantees, converged, finished or why");
}

int step_run_check(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    return ((const struct check_step *)step->data)->run(cluster, step, outcome);
}
