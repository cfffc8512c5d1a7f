/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/sweep/results.h"

#include "scenarios/scn/sweep/allow_list.h"

#include <inttypes.h>
#include <stdlib.h>

bool results_mark_allowed(struct sweep *sweep)
{
    const struct sweep_options *options = &sweep->options;

    return (options->allow == NULL ||
            allow_list_apply(&sweep->plan, bytes_of(options->allow), ',', "--allow", &sweep->error)) &&
           allow_list_apply(&sweep->plan, buffer_bytes(&sweep->allow_entries), '\n', options->allow_file,
                            &sweep->error);
}

/* Returns true if the trial hung waiting for a reply, as an earlier trial in its group did. All such hangs
 * count as one failure because they share a cause: the client has no read timeout. */
static bool is_same_hang(const struct trial *trial)
{
    return trial->result == TRIAL_HUNG && trial->group != NULL && trial->group != trial &&
           trial_is_open_ended(trial) && (trial->fault.kind->preserves & REPLY) == 0;
}

static bool is_new_failure(const struct trial *trial)
{
    return trial_has_failed(trial) && !trial->is_allowed && !is_same_hang(trial);
}

size_t results_count_new_failures(const struct plan *plan)
{
    size_t count = 0;

    for (size_t i = 0; i < plan->count; i++)
        count += is_new_failure(&plan->trials[i]);
    return count;
}

/* ---- Results table ---- */

enum { COLUMNS_MAX = 6 };

struct names {
    struct bytes *list;
    size_t count;
};

static void add_name(struct names *names, struct bytes name)
{
    for (size_t i = 0; i < names->count; i++)
        if (bytes_equal(names->list[i], name))
            return;
    names->list = xrealloc(names->list, (names->count + 1) * sizeof(*names->list));
    names->list[names->count++] = name;
}

static bool has_name(const struct trial *trial, struct bytes name)
{
    return bytes_equal_text(name, trial->fault.kind->name) || bytes_equal(name, trial->command);
}

/* Appends the table cell for a fault and a command, e.g. "ok" or "2 failed, 1 hung". If either name is
 * empty, appends the other name as a header instead. */
static void add_table_cell(struct buffer *out, const struct plan *plan, struct bytes row, struct bytes column)
{
    size_t counts[TRIAL_RESULT_COUNT] = {0}, allowed = 0, same_hang = 0, tried = 0, start = out->size;

    if (row.size == 0 || column.size == 0)
        buffer_add_bytes(out, row.size == 0 ? column : row);
    for (size_t i = 0; i < plan->count; i++) {
        const struct trial *trial = &plan->trials[i];

        if (!has_name(trial, row) || !has_name(trial, column))
            continue;
        tried++;
        if (trial->is_allowed)
            allowed++;
        else if (is_same_hang(trial))
            same_hang++;
        else
            counts[trial->result]++;
    }
    for (int result = TRIAL_RESULT_COUNT - 1; result >= TRIAL_SKIPPED; result--)
        if (counts[result] > 0 && result != TRIAL_PASSED && (result != TRIAL_SKIPPED || out->size == start))
            buffer_printf(out, "%s%zu %s", out->size > start ? ", " : "", counts[result],
                          trial_result_name(result));
    if (allowed > 0)
        buffer_printf(out, "%s%zu known", out->size > start ? ", " : "", allowed);
    if (same_hang > 0)
        buffer_printf(out, "%s%zu same hang", out->size > start ? ", " : "", same_hang);
    if (tried > 0 && out->size == start)
        buffer_add_text(out, "ok");
}

static void print_table(struct buffer *out, const struct plan *plan, const struct names *rows,
                        const struct names *columns)
{
    struct buffer *lines = xcalloc(rows->count, sizeof(*lines)), cell = {0};
    size_t at = 0, end = 0; /* start and end offsets of the current column */

    for (size_t c = 0; c < columns->count; c++) {
        for (size_t r = 0; r < rows->count; r++) {
            cell.size = 0;
            add_table_cell(&cell, plan, rows->list[r], columns->list[c]);
            if (cell.size > 0)
                buffer_printf(&lines[r], "%*s%s", (int)(at - lines[r].size), "", cell.data);
            end = lines[r].size > end ? lines[r].size : end;
        }
        at = end + (c == 0 ? 3 : 2);
    }
    for (size_t r = 0; r < rows->count; r++) {
        buffer_printf(out, "%s\n", lines[r].data);
        buffer_fini(&lines[r]);
    }
    buffer_fini(&cell);
    free(lines);
}

/* Appends the results table, with commands as columns if they fit and as rows otherwise. */
static void add_table(struct buffer *out, const struct plan *plan)
{
    struct names faults = {0}, commands = {0};
    bool is_transposed;

    add_name(&faults, bytes_of(""));
    add_name(&commands, bytes_of(""));
    for (size_t i = 0; i < plan->count; i++)
        add_name(&commands, plan->trials[i].command);
    for (size_t i = 0; fault_kind_at(i) != NULL; i++)
        for (size_t k = 0; k < plan->count; k++)
            if (plan->trials[k].fault.kind == fault_kind_at(i))
                add_name(&faults, bytes_of(fault_kind_at(i)->name));
    is_transposed = commands.count > 1 + COLUMNS_MAX;
    print_table(out, plan, is_transposed ? &commands : &faults, is_transposed ? &faults : &commands);
    free(faults.list);
    free(commands.list);
}

/* ---- Failures ---- */

static bool is_same_group(const struct trial *a, const struct trial *b)
{
    return a->result == b->result && (!trial_has_failed(a) || trials_are_same_kind(a, b) ||
                                      bytes_equal(buffer_bytes(&a->signature), buffer_bytes(&b->signature)));
}

void results_find_groups(const struct plan *plan)
{
    for (struct trial *trial = plan->trials; trial < plan->trials + plan->count; trial++) {
        const struct trial *first = plan->trials;

        while (first < trial && (first->group != first || !is_same_group(first, trial)))
            first++;
        trial->group = trial->is_allowed ? NULL : first;
    }
}

static int compare_failures(const void *a, const void *b)
{
    const struct trial *one = *(const struct trial *const *)a, *two = *(const struct trial *const *)b;

    if (one->result != two->result)
        return one->result > two->result ? -1 : 1;
    if (one->was_resent != two->was_resent)
        return one->was_resent ? -1 : 1;
    return one < two ? -1 : 1;
}

const struct trial **results_list_failures(const struct plan *plan, size_t *count)
{
    const struct trial **list = xcalloc(plan->count + 1, sizeof(*list));

    *count = 0;
    for (const struct trial *trial = plan->trials; trial < plan->trials + plan->count; trial++)
        if (trial->group == trial && trial_has_failed(trial))
            list[(*count)++] = trial;
    qsort(list, *count, sizeof(*list), compare_failures);
    return list;
}

/* Appends a group's injection points, one line per fault, e.g. "closed at ADDJOB 1, 2, GETJOB 1". */
static void add_injection_points(struct buffer *out, const struct plan *plan, const struct trial *group)
{
    for (size_t k = 0; fault_kind_at(k) != NULL; k++) {
        struct bytes last = bytes_of("");

        for (size_t i = 0; i < plan->count; i++) {
            const struct trial *other = &plan->trials[i];

            if (other->fault.kind != fault_kind_at(k) || other->group != group)
                continue;
            if (last.size == 0)
                buffer_printf(out, "\n    %s at", fault_kind_at(k)->name);
            buffer_add_text(out, last.size > 0 ? "," : "");
            if (!bytes_equal(other->command, last))
                buffer_printf(out, " %.*s", BYTES_ARG(other->command));
            buffer_printf(out, " %" PRIu64, other->number);
            last = other->command;
        }
    }
}

static void add_option(struct buffer *out, const char *name, const char *value)
{
    buffer_printf(out, "%s ", name);
    text_add_shell_word(out, value);
    buffer_add_char(out, ' ');
}

void results_add_command(struct buffer *out, const struct sweep *sweep, const struct trial *trial)
{
    buffer_add_text(out, "scn sweep ");
    if (strcmp(sweep->options.cluster, DEFAULT_CLUSTER) != 0)
        add_option(out, "--cluster", sweep->options.cluster);
    if (sweep->options.comparison != COMPARE_BODIES)
        add_option(out, "--compare-jobs", sweep->options.comparison == COMPARE_COUNTS ? "counts" : "none");
    add_option(out, "--fault", trial->step);
    buffer_add_text(out, "--");
    for (char *const *word = sweep->argv; *word != NULL; word++) {
        buffer_add_char(out, ' ');
        text_add_shell_word(out, *word);
    }
}

void results_add_anchor(struct buffer *out, const struct trial *trial)
{
    buffer_add_char(out, '#');
    for (const char *at = trial->title; *at != '\0'; at++)
        buffer_add_char(out, *at == ' ' ? '-' : *at);
}

void results_add_failure_message(struct buffer *out, const struct trial *trial)
{
    buffer_add_bytes(out, buffer_bytes(&trial->failure_summary));
    if (trial->was_resent)
        buffer_printf(out, "%sthe same %.*s was resent", trial->failure_summary.size > 0 ? "; " : "",
                      BYTES_ARG(trial->request_command));
}

/* Appends the details of a failure: test output, job diagnoses, transcript and how to reproduce it. */
static void add_failure_details(struct buffer *out, const struct sweep *sweep, const struct trial *trial)
{
    if (trial->new_output.size > 0)
        buffer_printf(out, "\n\n    Test output after %s:", trial->title);
    text_add_lines(out, buffer_bytes(&trial->new_output), OUTPUT_LINES, "\n        ");
    if (trial->job_diagnoses.size > 0)
        buffer_printf(out, "\n\n    Jobs after %s:", trial->title);
    text_add_lines(out, buffer_bytes(&trial->job_diagnoses), OUTPUT_LINES, "\n        ");
    buffer_printf(out, "\n\n    Transcript of %s:%s", trial->title,
                  trial->short_transcript.size == 0 ? " (empty)" : "");
    text_add_lines(out, buffer_bytes(&trial->short_transcript), SIZE_MAX, "\n        ");
    buffer_add_text(out, "\n\n    ");
    results_add_command(out, sweep, trial);
    buffer_add_char(out, '\n');
}

static void add_group(struct buffer *out, const struct sweep *sweep, const struct trial *group,
                      bool show_details)
{
    const struct plan *plan = &sweep->plan;
    size_t count = 0;
    bool is_same = true; /* all trials in the group have the same failure summary */

    for (size_t i = 0; i < plan->count; i++) {
        const struct trial *trial = &plan->trials[i];

        count += trial->group == group;
        is_same &= trial->group != group ||
                   bytes_equal(buffer_bytes(&trial->failure_summary), buffer_bytes(&group->failure_summary));
    }
    buffer_printf(out, "\n✗ %s in %zu run%s%s: ", trial_result_name((int)group->result), count,
                  count == 1 ? "" : "s", is_same ? "" : ", for example");
    results_add_failure_message(out, group);
    add_injection_points(out, plan, group);
    if (show_details)
        add_failure_details(out, sweep, group);
    else
        buffer_add_char(out, '\n');
}

/* ---- Full report ---- */

enum { DETAILED_FAILURES_MAX = 10 }; /* maximum number of failures shown in detail, at about 30 lines each */

/* Appends an explanation of each inconclusive result and the injection points where it occurred. */
static void add_inconclusive_results(struct buffer *out, const struct plan *plan)
{
    for (int result = TRIAL_RESULT_COUNT - 1; result >= TRIAL_SKIPPED; result--)
        for (const struct trial *trial = plan->trials; trial < plan->trials + plan->count; trial++) {
            if (trial->group != trial || (int)trial->result != result ||
                trial_result_description(result) == NULL)
                continue;
            buffer_printf(out, "\n%s: %s", trial_result_name(result), trial_result_description(result));
            add_injection_points(out, plan, trial);
            buffer_add_char(out, '\n');
        }
}

void results_add_caveats(struct buffer *out, const struct sweep *sweep)
{
    struct bytes skips = buffer_bytes(&sweep->skips);

    if (sweep->options.comparison == COMPARE_NONE)
        buffer_add_text(out, "jobs were not compared with the baseline\n");
    else if (!job_baseline_compares_bodies(&sweep->jobs))
        buffer_printf(out, "jobs were compared only by count%s\n",
                      sweep->options.comparison == COMPARE_BODIES ? " where their bodies vary between runs"
                                                                  : "");

    while (skips.size > 0) {
        struct bytes line = bytes_next_token(&skips, '\n');

        buffer_printf(out, "skipped by the test: %.*s\n", BYTES_ARG(line));
    }
}

static void add_totals(struct buffer *out, const struct sweep *sweep)
{
    const struct plan *plan = &sweep->plan;
    size_t counts[TRIAL_RESULT_COUNT] = {0}, known = 0, count;

    for (size_t i = 0; i < plan->count; i++) {
        counts[plan->trials[i].result]++;
        known += plan->trials[i].is_allowed;
    }
    count = plan->count - counts[TRIAL_SKIPPED] - counts[TRIAL_CANCELLED];
    buffer_printf(out, "%zu run%s in ", count, count == 1 ? "" : "s");
    text_add_duration(out, real_now_us() - sweep->start_us);
    buffer_printf(out, ": %zu passed", counts[TRIAL_PASSED]);
    for (int result = TRIAL_RESULT_COUNT - 1; result > TRIAL_PASSED; result--)
        if (counts[result] > 0 || result == TRIAL_FAILED)
            buffer_printf(out, ", %zu %s", counts[result], trial_result_name(result));
    if (counts[TRIAL_CANCELLED] > 0)
        buffer_printf(out, ", %zu cancelled", counts[TRIAL_CANCELLED]);
    if (known > 0)
        buffer_printf(out, "; %zu known failure%s", known, known == 1 ? "" : "s");
    buffer_add_char(out, '\n');
}

void results_write(const struct sweep *sweep, struct buffer *out)
{
    const struct plan *plan = &sweep->plan;
    const struct trial **failures;
    size_t count;

    results_find_groups(plan);
    if (plan->count > 0)
        add_table(out, plan);
    add_inconclusive_results(out, plan);
    failures = results_list_failures(plan, &count);
    for (size_t i = 0; i < count; i++)
        add_group(out, sweep, failures[i], i < DETAILED_FAILURES_MAX);
    free(failures);
    if (count > DETAILED_FAILURES_MAX)
        buffer_printf(out, "\nOnly the first %d failures are shown in detail. Use --html to see them all.\n",
                      DETAILED_FAILURES_MAX);
    buffer_add_char(out, '\n');
    results_add_caveats(out, sweep);
    add_totals(out, sweep);
}

void results_print_junit(const struct sweep *sweep, FILE *out)
{
    const struct plan *plan = &sweep->plan;
    struct junit_cases cases = {0};

    for (size_t i = 0; i < plan->count; i++) {
        const struct trial *trial = &plan->trials[i], *worst = NULL; /* most severe new failure */
        enum outcome outcome = RESULT_SKIPPED;
        struct buffer title = {0}, message = {0};
        int64_t took_us = 0;

        if (!plan_is_first_occurrence(plan, trial))
            continue;
        for (const struct trial *other = trial; other < plan->trials + plan->count; other++) {
            if (!trials_are_same_kind(other, trial))
                continue;
            took_us += other->took_us;
            if (is_new_failure(other) && (worst == NULL || other->result > worst->result))
                worst = other;
            if (worst != NULL || other->result == TRIAL_PASSED)
                outcome = worst != NULL ? RESULT_FAILED : RESULT_PASSED;
        }
        buffer_printf(&title, "%s at %.*s", trial->fault.kind->name, BYTES_ARG(trial->command));
        if (worst != NULL) {
            results_add_failure_message(&message, worst);
            if (sweep->options.html != NULL) { /* link to the trial in the HTML report */
                buffer_printf(&message, "; see %s", sweep->options.html);
                results_add_anchor(&message, worst);
            }
            add_failure_details(&message, sweep, worst);
        } else if (outcome == RESULT_SKIPPED) {
            buffer_add_text(&message, trial->is_allowed     ? trial->failure_summary.data
                                      : is_same_hang(trial) ? trial->group->title
                                                            : trial_result_name((int)trial->result));
        }
        junit_add_case(&cases, buffer_bytes(&title), "scn sweep", took_us, outcome,
                       buffer_bytes(&message).data);
        buffer_fini(&title);
        buffer_fini(&message);
    }
    for (struct bytes skips = buffer_bytes(&sweep->skips); skips.size > 0;)
        junit_add_case(&cases, bytes_next_token(&skips, '\n'), "scn sweep", 0, RESULT_SKIPPED,
                       "skipped by the test");
    junit_print(&cases, real_now_us() - sweep->start_us, out);
}
