/* SPDX-License-Identifier: MIT */
/* The `check` step, which verifies the state and history of the cluster. */
#include "mockd/cluster/ledger.h"
#include "mockd/steps/background.h"
#include "mockd/steps/step.h"
#include "mockd/why/why.h"

#include <inttypes.h>
#include <stdio.h>

struct check_step {
    step_run_fn *run;
    /* Allowed number of occurrences of each finding, for `check guarantees`. */
    struct range allowed[FINDING_COUNT];
    const char *diagnosis; /* diagnosis expected by `check why`, in event log format */
};

/* ---- check guarantees: verifies that the cluster kept Disque's delivery guarantees ----
 *
 * The guarantees are weak, so this says nothing about whether the jobs were processed. That is what `drain`
 * checks. */

static const struct {
    const char *name;
    uint64_t max; /* number of occurrences allowed by default */
} findings[FINDING_COUNT] = {
    [FINDING_LOST] = {"lost", 0},
    [FINDING_UNEXPECTED] = {"unexpected", 0},
    [FINDING_AT_MOST_ONCE] = {"at-most-once", 0},
    [FINDING_RESURRECTED] = {"resurrected", 0},
    [FINDING_IMPORTED_ACK_LOST] = {"imported-ack-lost", UINT64_MAX},
    [FINDING_DUPLICATE] = {"duplicates", UINT64_MAX},
};

static bool parse_guarantees_check(struct args *args, struct range *allowed)
{
    for (int i = 0; i < FINDING_COUNT; i++)
        allowed[i].max = findings[i].max;

    while (args_peek(args) != NULL) {
        int i = 0;

        while (i < FINDING_COUNT && !args_consume_key(args, findings[i].name))
            i++;
        if (i == FINDING_COUNT)
            return args_fail_expected(args, "FINDING=N, where FINDING is one of " GUARANTEE_FINDINGS);
        if (!args_parse_range(args, &allowed[i]))
            return false;
    }
    return true;
}

static void report_finding(const struct ledger *ledger, int finding, const struct range *allowed,
                           struct step_outcome *outcome)
{
    const char *name = findings[finding].name;
    uint64_t found = ledger->findings[finding];

    if (allowed->min == allowed->max)
        step_set_expected(outcome, "%s=%" PRIu64, name, allowed->min);
    else
        step_set_expected(outcome, "%s=%" PRIu64 "..%" PRIu64, name, allowed->min, allowed->max);

    if (found == 0)
        step_set_actual(outcome, "0");
    else
        step_set_actual(outcome, "%" PRIu64 ", first %.*s", found,
                        BYTES_ARG(job_id_bytes(&ledger->first_finding[finding])));
}

static void summarize_ledger(const struct ledger *ledger, struct step_outcome *outcome)
{
    const struct ledger_totals *totals = &ledger->totals;
    struct buffer summary = {0};

    buffer_printf(&summary, "%" PRIu64 " added, %" PRIu64 " delivered", totals->id_returned,
                  totals->reached_client);
    if (totals->created > totals->id_returned)
        buffer_printf(&summary, ", %" PRIu64 " maybe added", totals->created - totals->id_returned);
    for (int i = 0; i < FINDING_COUNT; i++) {
        if (ledger->findings[i] > 0)
            buffer_printf(&summary, ", %s=%" PRIu64, findings[i].name, ledger->findings[i]);
    }

    step_set_output(outcome, "%s", summary.data);
    buffer_fini(&summary);
}

static int run_guarantees_check(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    const struct range *allowed = ((const struct check_step *)step->data)->allowed;
    const struct ledger *ledger = cluster->ledger;

    if (ledger == NULL)
        return step_fail(outcome, MOCKD_INVALID, "check guarantees requires a cluster with track_jobs=yes");

    for (int i = 0; i < FINDING_COUNT; i++) {
        if (ledger->findings[i] < allowed[i].min || ledger->findings[i] > allowed[i].max) {
            report_finding(ledger, i, &allowed[i], outcome);
            return MOCKD_FAILED;
        }
    }

    /* A cluster without jobs keeps every guarantee, so passing would mean nothing. */
    if (background_check_all_producers(cluster, outcome) != 0)
        return MOCKD_FAILED;
    if (ledger_count_added(&ledger->totals) == 0) {
        step_set_actual(outcome, "none");
        return step_fail(outcome, MOCKD_FAILED, "an earlier ADDJOB");
    }

    summarize_ledger(ledger, outcome);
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
    /* Even a recent job's diagnosis can depend on discarded events, such as the start of a fault. */
    if (log_is_truncated(&cluster->log))
        return step_fail(outcome, MOCKD_FAILED, "the event log was truncated; run `check why` earlier");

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

/* ---- check finished: verifies that all steps, or only the named one, have finished ---- */

static int run_unfinished_steps_check(struct mockd *cluster, struct mockd_step *step,
                                      struct step_outcome *outcome)
{
    const char *reason = NULL;
    const char *unfinished;

    if (step->name == NULL) {
        unfinished = mockd_unfinished(cluster, &reason);
    } else {
        const struct activity *entry = activity_find(&cluster->activities, step->name);

        if (entry == NULL)
            return step_fail_unknown_fault(step, outcome);
        reason = entry->unfinished;
        unfinished = reason != NULL ? entry->text : NULL;
    }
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
        data->run = run_guarantees_check;
        return parse_guarantees_check(args, data->allowed);
    }
    if (args_consume_keyword(args, "converged")) {
        data->run = step_run_converged;
        return true;
    }
    if (args_consume_keyword(args, "finished")) {
        data->run = run_unfinished_steps_check;
        if (args_peek(args) == NULL || args_next_equals(args, "within"))
            return true;
        return args_parse_name(args, &step->name);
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
