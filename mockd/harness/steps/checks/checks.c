/* SPDX-License-Identifier: MIT */
/* The `check` steps that verify the history of a run. Each has its own row in the table in step.c. */
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/steps/background.h"
#include "mockd/harness/steps/checks/drain.h"
#include "mockd/harness/steps/step.h"
#include "mockd/harness/why/why.h"

#include <inttypes.h>

/* ---- check guarantees: verifies that the cluster kept Disque's delivery guarantees ----
 *
 * The guarantees are weak, so this says nothing about whether the jobs were processed. That is what `drain`
 * checks. */

struct guarantees_check {
    struct range allowed[FINDING_COUNT]; /* allowed number of occurrences of each finding */
    struct job_id awaited;               /* the job that wait_for_acks last waited for */
};

static const struct {
    const char *name;
    uint64_t max; /* number of occurrences allowed by default */
} findings[FINDING_COUNT] = {
    [FINDING_VANISHED] = {"vanished", 0},
    [FINDING_UNEXPECTED] = {"unexpected", 0},
    [FINDING_AT_MOST_ONCE] = {"at-most-once", 0},
    [FINDING_RESURRECTED] = {"resurrected", 0},
    [FINDING_DUPLICATE] = {"duplicates", UINT64_MAX},
};

/* Parses one FINDING=N[..M] option into that finding's element of `allowed`. */
static bool parse_finding(struct args *args, struct range allowed[FINDING_COUNT])
{
    for (int i = 0; i < FINDING_COUNT; i++) {
        if (args_consume_key(args, findings[i].name))
            return args_parse_range(args, &allowed[i]);
    }

    return args_fail_expected(args, "FINDING=N, where FINDING is one of " GUARANTEE_FINDINGS);
}

bool step_parse_check_guarantees(struct args *args, struct mockd_step *step)
{
    struct guarantees_check *check = step_alloc_data(step, sizeof(*check));

    for (int i = 0; i < FINDING_COUNT; i++)
        check->allowed[i].max = findings[i].max;

    while (args_peek(args) != NULL && !args_next_equals(args, "within")) {
        if (!parse_finding(args, check->allowed))
            return false;
    }
    return true;
}

static void expect_finding(int finding, const struct range *allowed, struct step_outcome *outcome)
{
    const char *name = findings[finding].name;

    if (allowed->min == allowed->max)
        step_set_expected(outcome, "%s=%" PRIu64, name, allowed->min);
    else
        step_set_expected(outcome, "%s=%" PRIu64 "..%" PRIu64, name, allowed->min, allowed->max);
}

static uint64_t count_finding(const struct ledger *ledger, int finding)
{
    if (finding == FINDING_DUPLICATE)
        return ledger->findings[finding] + resends_count(&ledger->resends);
    return ledger->findings[finding];
}

/* Says how many of the duplicates are resent ADDJOBs, and how the first one was matched. */
static void print_resends(const struct resends *resends, struct buffer *out)
{
    const struct resend *first = container_of(resends->matches.next, struct resend, in_list);

    buffer_printf(out,
                  "; %" PRIu64
                  " from a resent ADDJOB: the ID of %.*s never reached its producer in time, the later job "
                  "%.*s has the same queue and body, and both were delivered",
                  resends_count(resends), BYTES_ARG(job_id_bytes(&first->original)),
                  BYTES_ARG(job_id_bytes(&first->duplicate)));
}

/* Describes a finding whose number of occurrences is outside the allowed range. */
static void report_finding(const struct ledger *ledger, int finding, const struct range *allowed,
                           struct step_outcome *outcome)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer actual = {0};

    buffer_printf(&actual, "%" PRIu64, count_finding(ledger, finding));
    if (ledger->findings[finding] > 0)
        buffer_printf(&actual, ", first %.*s", BYTES_ARG(job_id_bytes(&ledger->first_finding[finding])));
    if (finding == FINDING_DUPLICATE && resends_count(&ledger->resends) > 0)
        print_resends(&ledger->resends, &actual);

    expect_finding(finding, allowed, outcome);
    step_set_actual(outcome, "%s", actual.data);
}

/* Sets the step's output to a summary such as "5 added, 5 delivered, duplicates=1". */
static void summarize_ledger(const struct ledger *ledger, struct step_outcome *outcome)
{
    const struct ledger_totals *totals = &ledger->totals;
    [[gnu::cleanup(buffer_fini)]] struct buffer summary = {0};

    buffer_printf(&summary, "%" PRIu64 " added, %" PRIu64 " delivered", totals->id_returned,
                  totals->reached_client);
    if (totals->created > totals->id_returned)
        buffer_printf(&summary, ", %" PRIu64 " maybe added", totals->created - totals->id_returned);
    for (int i = 0; i < FINDING_COUNT; i++) {
        if (count_finding(ledger, i) > 0)
            buffer_printf(&summary, ", %s=%" PRIu64, findings[i].name, count_finding(ledger, i));
    }
    if (resends_count(&ledger->resends) > 0)
        print_resends(&ledger->resends, &summary);

    step_set_output(outcome, "%s", summary.data);
}

/* Returns true if the job was delivered, and acknowledged by `at_us`, but can be delivered again. */
static bool is_redeliverable(const struct ledger_job *job, int64_t at_us)
{
    if (!job->was_ever_acknowledged || job->ack_sent_at_us > at_us)
        return false;
    return job->deliveries > 0 && job->copies > 0 && job->retry_s > 0;
}

/* The step is retried after every event, so this tries the job `likely` before it searches the ledger. */
static const struct ledger_job *find_redeliverable_job(const struct ledger *ledger,
                                                       const struct job_id *likely, int64_t at_us)
{
    const struct ledger_job *record = ledger_find_open_job(ledger, likely);

    if (record != NULL && is_redeliverable(record, at_us))
        return record;

    LIST_FOR_EACH (const struct ledger_job, job, &ledger->jobs, in_list) {
        if (is_redeliverable(job, at_us))
            return job;
    }
    return NULL;
}

/* The number of duplicates is not final until every copy of an acknowledged job is gone. Ignores the jobs
 * that are acknowledged during the wait, because a busy worker always has an acknowledgment in flight. */
static int wait_for_acks(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    struct guarantees_check *check = step->data;
    bool is_first_attempt = step->deadline_us == 0;
    int64_t started_at_us = is_first_attempt ? mockd_now_us(cluster) : step->deadline_us - step->within_us;
    const struct ledger_job *job = find_redeliverable_job(cluster->ledger, &check->awaited, started_at_us);

    if (job == NULL)
        return 0;
    check->awaited = job->id;

    expect_finding(FINDING_DUPLICATE, &check->allowed[FINDING_DUPLICATE], outcome);
    step_set_actual(outcome,
                    "%" PRIu64 " so far, but a node missed the acknowledgment of %.*s and can redeliver it",
                    count_finding(cluster->ledger, FINDING_DUPLICATE), BYTES_ARG(job_id_bytes(&job->id)));
    step_add_remedy(outcome, "Clear any faults with `settle` or, to count the duplicate, run a worker on the "
                             "job's node and raise `within` above RETRY.");
    return step_wait(cluster, step, outcome);
}

/* Returns true if a job that seems to have been resent has an ADDJOB reply that may still be sent. */
static bool has_match_with_delayed_id(const struct ledger *ledger)
{
    LIST_FOR_EACH (const struct resend, match, &ledger->resends.matches, in_list) {
        const struct ledger_job *job = ledger_find_open_job(ledger, &match->original);

        if (job == NULL || job->is_id_too_late)
            continue;
        if (job->has_addjob_succeeded && job->unsent_replies > 0)
            return true;
    }
    return false;
}

/* Succeeds if jobs were added and the ledger has an allowed number of each finding. */
int step_run_check_guarantees(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    const struct guarantees_check *check = step->data;
    const struct range *duplicates = &check->allowed[FINDING_DUPLICATE];
    const struct ledger *ledger = cluster->ledger;
    bool counts_duplicates = duplicates->max != UINT64_MAX;

    /* If the ID does not arrive in time, the match stands. */
    if (counts_duplicates && has_match_with_delayed_id(ledger)) {
        if (step_wait(cluster, step, outcome) == MOCKD_AGAIN)
            return MOCKD_AGAIN;
    }

    for (int i = 0; i < FINDING_COUNT; i++) {
        const struct range *allowed = &check->allowed[i];
        bool may_be_pending = i == FINDING_DUPLICATE && count_finding(ledger, i) < allowed->min;

        if (!range_contains(allowed, count_finding(ledger, i)) && !may_be_pending) {
            report_finding(ledger, i, allowed, outcome);
            return MOCKD_FAILED;
        }
    }

    /* A cluster without jobs keeps every guarantee, so passing would mean nothing. */
    if (background_check_all_producers(cluster, outcome) != 0)
        return MOCKD_FAILED;
    if (drain_check_jobs_were_added(cluster, step, outcome) != 0)
        return MOCKD_FAILED;

    if (counts_duplicates) {
        int rc = wait_for_acks(cluster, step, outcome);

        if (rc != 0)
            return rc;
    }
    if (count_finding(ledger, FINDING_DUPLICATE) < duplicates->min) {
        report_finding(ledger, FINDING_DUPLICATE, duplicates, outcome);
        return MOCKD_FAILED;
    }

    summarize_ledger(ledger, outcome);
    return 0;
}

/* ---- check why: verifies the diagnosis of a duplicate, lost or leftover job ---- */

struct why_check {
    const char *kind;
    const char *job;
    const char *diagnosis;
};

/* Parses `JOB KIND DIAGNOSIS`. */
bool step_parse_check_why(struct args *args, struct mockd_step *step)
{
    struct why_check *check = step_alloc_data(step, sizeof(*check));

    if (args->argc - args->index != 3)
        return args_fail_expected(args, "JOB KIND DIAGNOSIS, as shown at the end of the event log");

    args_parse_text(args, &check->job);
    args_parse_text(args, &check->kind);
    args_parse_text(args, &check->diagnosis);
    return true;
}

/* A job has at most one diagnosis of each kind. If none has the given kind, returns the last one. */
static const struct diagnosis *select_diagnosis(const struct diagnosis_list *diagnoses, const char *kind)
{
    for (size_t i = 0; i < diagnoses->count; i++) {
        if (strcmp(diagnosis_kind_name(diagnoses->items[i].kind), kind) == 0)
            return &diagnoses->items[i];
    }
    return &diagnoses->items[diagnoses->count - 1];
}

/* Succeeds if the job's diagnosis of the given kind is exactly as expected. */
int step_run_check_why(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    const struct why_check *check = step->data;
    [[gnu::cleanup(diagnosis_list_fini)]] struct diagnosis_list diagnoses = {0};
    bool is_equal;

    if (!log_is_enabled(&cluster->log))
        return step_fail(outcome, MOCKD_FAILED, "check why requires an event log (set keep_log)");

    /* Even a recent job's diagnosis can depend on discarded events, such as the start of a fault. */
    if (log_is_truncated(&cluster->log))
        return step_fail(outcome, MOCKD_FAILED, "the event log was truncated; run `check why` earlier");

    why_explain_job(cluster, bytes_of(check->job), &diagnoses);
    if (diagnoses.count == 0) {
        step_set_actual(outcome, "no diagnosis");
        return step_fail(outcome, MOCKD_FAILED, "%s %s: %s", check->kind, check->job, check->diagnosis);
    }

    const struct diagnosis *actual = select_diagnosis(&diagnoses, check->kind);
    const char *kind = diagnosis_kind_name(actual->kind);

    /* A recording must keep its result, even if the wording has changed since. */
    bool accepts_text = cluster->replays_recording || bytes_equal_text(actual->text, check->diagnosis);

    is_equal = strcmp(kind, check->kind) == 0 && accepts_text;
    if (!is_equal) {
        step_set_expected(outcome, "%s %s: %s", check->kind, check->job, check->diagnosis);
        step_set_actual(outcome, "%s %s: %s", kind, check->job, actual->text.data);
    }

    return is_equal ? 0 : MOCKD_FAILED;
}

/* ---- check finished: verifies that all steps, or only the named one, have finished ---- */

bool step_parse_check_finished(struct args *args, struct mockd_step *step)
{
    if (args_peek(args) == NULL || args_next_equals(args, "within"))
        return true;
    return args_parse_name(args, &step->name);
}

/* Waits until the fault or background client step->name has finished, or every step if there is no name. */
int step_run_check_finished(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    const char *unfinished_step;
    const char *reason;

    if (step->name == NULL) {
        if (mockd_crash_error(cluster) != NULL)
            return step_fail(outcome, MOCKD_FAILED, "%s", mockd_crash_error(cluster));

        unfinished_step = mockd_unfinished(cluster, &reason);
        if (unfinished_step == NULL)
            return 0;
    } else {
        const struct activity *entry = activity_find(&cluster->activities, step->name);

        if (entry == NULL)
            return step_fail_unknown_fault(step, outcome);
        unfinished_step = entry->text;
        reason = entry->failure.size > 0 ? entry->failure.data : entry->unfinished;
        if (reason == NULL)
            return 0;
    }

    step_set_expected(outcome, "no unfinished step");
    step_set_actual(outcome, "%s: %s", unfinished_step, reason);
    return step_wait(cluster, step, outcome);
}
