/* SPDX-License-Identifier: MIT */
/* The step `check`, which checks what has happened. */
#include "mockd/cluster/delivery_check.h"
#include "mockd/steps/step.h"
#include "mockd/why/why.h"

#include <inttypes.h>
#include <stdio.h>

struct check_step {
    step_run_fn *run;
    /* For `check delivery`: how often each finding is allowed. */
    struct range allowed[DELIVERY_FINDING_COUNT];
    const char *why; /* for `check why`: the end of the event log's line */
};

/* ---- check delivery: jobs were delivered as Disque promises ---- */

static const struct {
    const char *name;
    uint64_t max; /* how often it is accepted by default */
} findings[] = {
#define FINDING(finding, word, max) {word, max},
    DELIVERY_FINDINGS(FINDING)
#undef FINDING
};

static bool read_delivery(struct args *args, struct range *allowed)
{
    for (int i = 0; i < DELIVERY_FINDING_COUNT; i++)
        allowed[i].max = findings[i].max;
    while (args_peek(args) != NULL) {
        int i = 0;

        while (i < DELIVERY_FINDING_COUNT && !args_take_key(args, findings[i].name))
            i++;
        if (i == DELIVERY_FINDING_COUNT)
            return args_expected(args, "FINDING=N, where FINDING is one of" DELIVERY_WORDS);
        if (!args_take_range(args, &allowed[i]))
            return false;
    }
    return true;
}

static int fail_delivery(const struct delivery_report *report, int finding, const struct range *allowed,
                         struct mockd_outcome *outcome)
{
    uint64_t found = report->found[finding];

    snprintf(outcome->text, sizeof(outcome->text), "%s=%" PRIu64, findings[finding].name, allowed->min);
    if (allowed->max != allowed->min)
        snprintf(outcome->text, sizeof(outcome->text), "%s=%" PRIu64 "..%" PRIu64, findings[finding].name,
                 allowed->min, allowed->max);
    snprintf(outcome->got, sizeof(outcome->got), "%" PRIu64 "%s%.40s", found, found > 0 ? ", first " : "",
             report->first[finding].text);
    return MOCKD_FAILED;
}

static int run_delivery(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome)
{
    const struct range *allowed = ((const struct check_step *)step->data)->allowed;
    struct delivery_report report;
    struct buffer summary = {0};

    if (cluster->delivery_check == NULL)
        return step_fail(outcome, MOCKD_INVALID, "check delivery needs a cluster with check_delivery=yes");
    delivery_check_report(cluster->delivery_check, mockd_now_us(cluster), &report);
    for (int i = 0; i < DELIVERY_FINDING_COUNT; i++)
        if (report.found[i] < allowed[i].min || report.found[i] > allowed[i].max)
            return fail_delivery(&report, i, &allowed[i], outcome);
    buffer_printf(&summary, "%" PRIu64 " added, %" PRIu64 " delivered", report.added, report.delivered);
    if (report.maybe > 0)
        buffer_printf(&summary, ", %" PRIu64 " maybe added", report.maybe);
    for (int i = 0; i < DELIVERY_FINDING_COUNT; i++)
        if (report.found[i] > 0)
            buffer_printf(&summary, ", %s=%" PRIu64, findings[i].name, report.found[i]);
    step_fail(outcome, 0, "%s", summary.data);
    buffer_fini(&summary);
    return 0;
}

/* ---- check why: a job was delivered twice, lost or left over for this reason ---- */

static bool read_why(struct args *args, const char **why)
{
    const char *const *words = args->argv + args->at;
    struct buffer text = {0};

    if (args->argc - args->at != 3)
        return args_expected(args, "JOB KIND SENTENCE, as at the end of the event log");
    buffer_printf(&text, "%s %s: %s", words[1], words[0], words[2]);
    *why = arena_take(args->arena, &text).data;
    args->at = args->argc;
    return true;
}

static int run_why(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome)
{
    const char *expected = ((const struct check_step *)step->data)->why, *id = strchr(expected, ' ') + 1;
    struct buffer why = {0};
    struct bytes rest, got;
    int rc = 0;

    if (!log_is_on(&cluster->log))
        return step_fail(outcome, MOCKD_FAILED, "check why needs an event log (on_event)");
    why_explain(&cluster->log, (struct bytes){id, strcspn(id, ":")}, &why);
    rest = buffer_bytes(&why);
    got = bytes_cut(&rest, '\n');
    if (!bytes_is(got, expected)) {
        rc = step_fail(outcome, MOCKD_FAILED, "%s", expected);
        snprintf(outcome->got, sizeof(outcome->got), "%.*s", BYTES_ARG(got));
    }
    buffer_fini(&why);
    return rc;
}

/* ---- check finished: the end-of-run check, on demand ---- */

static int run_finished(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome)
{
    const char *reason, *unfinished = cluster_unfinished(cluster, &reason);

    if (unfinished == NULL)
        return 0;
    snprintf(outcome->got, sizeof(outcome->got), "%s: %s", unfinished, reason);
    step_fail(outcome, 0, "no unfinished step");
    return step_wait(cluster, step, outcome);
}

bool step_check_parse(struct args *args, struct mockd_step *step)
{
    struct check_step *data = step_data_new(step, sizeof(*data));

    if (args_take(args, "delivery")) {
        data->run = run_delivery;
        return read_delivery(args, data->allowed);
    }
    if (args_take(args, "converged")) {
        data->run = step_converged_run;
        return true;
    }
    if (args_take(args, "finished")) {
        data->run = run_finished;
        return true;
    }
    data->run = run_why;
    step->is_unlogged = true;
    return args_take(args, "why") ? read_why(args, &data->why)
                                  : args_expected(args, "delivery, converged, finished or why");
}

int step_check_run(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome)
{
    return ((const struct check_step *)step->data)->run(cluster, step, outcome);
}
