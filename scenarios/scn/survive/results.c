/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/survive/results.h"

#include "mockd/server/output_file.h"
#include "scenarios/scn/runner/scenario_files.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static const struct {
    const char *name;  /* name used in --allow, file names and column headings */
    const char *title; /* also used as a regular expression, so it must not contain metacharacters */
} outcomes[JOB_OUTCOME_COUNT] = {
    [JOB_OUTCOME_NOT_ADDED] = {"not-added", "No job is added"},
    [JOB_OUTCOME_ONCE] = {"once", "Each job is delivered once"},
    [JOB_OUTCOME_DUPLICATE] = {"duplicate", "A job is delivered twice"},
    [JOB_OUTCOME_AFTER_ACK] = {"after-ack", "A job is delivered after its ACKJOB"},
    [JOB_OUTCOME_LOST] = {"lost", "A job is lost"},
};

const char *job_outcome_name(int index)
{
    return index < JOB_OUTCOME_COUNT ? outcomes[index].name : NULL;
}

const char *injection_kind_name(int index)
{
    return index < INJECTION_KIND_COUNT ? injection_kinds[index].name : NULL;
}

static void append_fault_kinds(struct buffer *out, int row, bool use_titles, const char *separator)
{
    int kinds[2] = {row < PAIRS ? row : (row - PAIRS) / INJECTION_KIND_COUNT,
                    (row - PAIRS) % INJECTION_KIND_COUNT};

    for (int i = 0; i < (row < PAIRS ? 1 : 2); i++) {
        const struct injection_kind *kind = &injection_kinds[kinds[i]];

        buffer_printf(out, "%s%s", i > 0 ? separator : "", use_titles ? kind->title : kind->name);
    }
}

static bool is_failure(const struct search *search, int outcome)
{
    return outcome > JOB_OUTCOME_ONCE && (search->options.allowed & 1u << outcome) == 0;
}

/* ---- Results table ---- */

static void print_row(const char *title, const struct row *row)
{
    struct buffer counts = {0};
    uint64_t sum = 0;

    for (int i = 0; i < JOB_OUTCOME_COUNT; i++) {
        sum += row->count[i];
        buffer_printf(&counts, " %9" PRIu64, row->count[i]);
    }
    if (sum > 0)
        printf("%-47s %9" PRIu64 "%s\n", title, sum, counts.data);
    buffer_fini(&counts);
}

static void print_table(const struct search *search)
{
    struct row baseline = {0};

    baseline.count[search->baseline_outcome] = 1;
    printf("%-47s %9s", "", "runs");
    for (int i = 0; i < JOB_OUTCOME_COUNT; i++)
        printf(" %9s", outcomes[i].name);
    putchar('\n');
    print_row("no fault", &baseline);
    for (int i = 0; i < ROW_COUNT; i++) {
        struct buffer title = {0};

        append_fault_kinds(&title, i, false, " and ");
        if (i < PAIRS)
            buffer_printf(&title, "%*s%s", 14 - (int)title.size, "", injection_kinds[i].title);
        print_row(title.data, &search->rows[i]);
        buffer_fini(&title);
    }
    if (search->tried < search->injections.count)
        printf("Time budget exhausted: tested %" PRIu64 " of %zu faults%s.\n", search->tried,
               search->injections.count,
               search->has_pairs                 ? " as the first of a pair"
               : search->options.max_faults == 2 ? " and no pairs"
                                                 : "");
    if (search->options.max_faults == 1)
        puts("Each run injected one fault. Use --max-faults 2 to test pairs as well.");
    if (search->options.output_dir == NULL)
        puts("Use --output-dir DIR to save a scenario that reproduces each failure.");
}

/* Appends the file name of the reproducer for an outcome and a table row. `row` is -1 for the baseline. */
static void add_case_name(struct buffer *out, const struct search *search, int outcome, int row)
{
    const char *slash = strrchr(search->options.file, '/');
    const char *base = slash != NULL ? slash + 1 : search->options.file;

    buffer_printf(out, "%.*s-%s%s", (int)strcspn(base, "."), base, outcomes[outcome].name,
                  row >= 0 ? "-" : "");
    if (row >= 0)
        append_fault_kinds(out, row, false, "-");
    buffer_add_text(out, ".scn");
}

static void add_row_json(struct buffer *out, const struct search *search, int index, const char *title,
                         const struct row *row)
{
    struct buffer name = {0};
    uint64_t sum = 0;

    for (int i = 0; i < JOB_OUTCOME_COUNT; i++)
        sum += row->count[i];
    if (sum == 0)
        return;
    buffer_printf(out, "%s{\"title\": \"%s\", \"counts\": [", out->data[out->size - 1] == '[' ? "" : ", ",
                  title);
    for (int i = 0; i < JOB_OUTCOME_COUNT; i++)
        buffer_printf(out, "%s%" PRIu64, i > 0 ? ", " : "", row->count[i]);
    buffer_add_text(out, "], \"files\": [");
    for (int i = 0; i < JOB_OUTCOME_COUNT; i++) {
        name.size = 0;
        add_case_name(&name, search, i, index);
        buffer_add_text(out, i > 0 ? ", " : "");
        buffer_add_json(out, buffer_bytes(&name));
    }
    buffer_add_text(out, "]}");
    buffer_fini(&name);
}

/* Appends the results table as JSON for the HTML report. The format is documented in mockd/html/page.js. */
static void add_table_json(const struct search *search, struct buffer *out)
{
    struct row baseline = {0};

    baseline.count[search->baseline_outcome] = 1;
    buffer_add_text(out, "{\"fates\": [");
    for (int i = 0; i < JOB_OUTCOME_COUNT; i++)
        buffer_printf(out, "%s{\"name\": \"%s\", \"title\": \"%s\", \"isBad\": %s}", i > 0 ? ", " : "",
                      outcomes[i].name, outcomes[i].title, is_failure(search, i) ? "true" : "false");
    buffer_add_text(out, "], \"rows\": [");
    add_row_json(out, search, -1, "no fault is injected", &baseline);
    for (int i = 0; i < ROW_COUNT; i++) {
        struct buffer title = {0};

        append_fault_kinds(&title, i, true, ", and ");
        add_row_json(out, search, i, title.data, &search->rows[i]);
        buffer_fini(&title);
    }
    buffer_add_text(out, "]}");
}

/* ---- Reproducers ---- */

struct shrinker {
    struct test_scenario subject;
    struct injection injections[2];
    size_t count;
    enum job_outcome outcome;
    char *text; /* shortest transcript found so far */
};

/* Reruns the case with the current steps and durations. If the new transcript is shorter, replays
 * successfully and has the same outcome, and every fault is still required, keeps it and returns true. */
static bool try_smaller_case(struct shrinker *shrinker)
{
    const struct test_scenario *subject = &shrinker->subject;
    const struct injection *injections = shrinker->injections;
    char *text = NULL;
    bool ok = attempt_run(subject, injections, shrinker->count, NULL, &text) == shrinker->outcome &&
              strlen(text) < strlen(shrinker->text);

    for (size_t i = 0; i < shrinker->count; i++)
        ok = ok &&
             attempt_run(subject, &injections[i == 0], shrinker->count - 1, NULL, NULL) != shrinker->outcome;
    ok = ok && scenario_run_text(text);
    free(ok ? shrinker->text : text);
    shrinker->text = ok ? text : shrinker->text;
    return ok;
}

/* Rounds fault durations up where possible, because `for 2s` is easier to read than `for 1743001us`. */
static void round_durations(struct shrinker *shrinker)
{
    for (size_t i = 0; i < shrinker->count; i++) {
        int64_t *duration_us = &shrinker->injections[i].duration_us, exact_us = *duration_us;
        bool is_round = exact_us == INT64_MAX;

        for (int64_t unit_us = 1000000; unit_us >= 1000 && !is_round; unit_us /= 10) {
            *duration_us = (exact_us + unit_us - 1) / unit_us * unit_us;
            is_round = *duration_us == exact_us || try_smaller_case(shrinker);
        }
        *duration_us = is_round ? *duration_us : exact_us;
    }
}

static void write_minimized_scenario(const struct search *search, int row, enum job_outcome outcome,
                                     FILE *file)
{
    struct shrinker shrinker = {.subject = search->subject, .outcome = outcome};
    size_t count = search->subject.end;
    bool *kept = xcalloc(count, sizeof(*kept));

    memset(kept, true, count);
    shrinker.subject.kept = kept;
    shrinker.count = search_get_case(search, row, outcome, shrinker.injections);
    attempt_run(&shrinker.subject, shrinker.injections, shrinker.count, NULL, &shrinker.text);
    /* Remove steps one at a time until a full pass removes nothing. */
    for (size_t i = 0, tried = 0; tried < count; i = (i + 1) % count, tried++) {
        if (!kept[i])
            continue;
        kept[i] = false;
        kept[i] = !try_smaller_case(&shrinker);
        if (!kept[i])
            tried = 0;
    }
    round_durations(&shrinker);
    fputs(shrinker.text, file);
    free(shrinker.text);
    free(kept);
}

/* Writes a reproducer to the output directory and adds its path to `found`. `row` is -1 for the baseline. */
static void write_case(const struct search *search, struct files *found, int outcome, int row)
{
    struct output_kind kind = {NULL, "file exists and was not written by scn survive"};
    struct buffer path = {0}, kinds = {0}, heading = {0};
    const char *error;
    struct output output;

    buffer_printf(&path, "%s/", search->options.output_dir);
    add_case_name(&path, search, outcome, row);
    if (row >= 0)
        append_fault_kinds(&kinds, row, true, ", and ");
    buffer_printf(&heading, "^# %s: ", outcomes[outcome].title);
    kind.header_pattern = heading.data;
    error = output_open(&output, path.data, &kind);
    if (error == NULL) {
        fprintf(output.file, "# %s: %s.\n", outcomes[outcome].title,
                row >= 0 ? kinds.data : "no fault is injected");
        write_minimized_scenario(search, row, (enum job_outcome)outcome, output.file);
        error = output_close(&output);
    }
    if (error != NULL)
        fprintf(stderr, "scn: cannot write %s: %s\n", path.data, error);
    else {
        printf("%s%s\n", found->count == 0 ? "\n" : "", path.data);
        files_add(found, path.data);
    }
    buffer_fini(&heading);
    buffer_fini(&kinds);
    buffer_fini(&path);
}

/* Returns true if `outcome` is a failure, is worse than the baseline, and needs every fault in the row. */
static bool is_new_failure(const struct search *search, int row, int outcome)
{
    const struct row *rows = search->rows;
    int pair = row - PAIRS;

    return rows[row].count[outcome] > 0 && is_failure(search, outcome) &&
           (int)search->baseline_outcome < outcome &&
           (row < PAIRS || (rows[pair / INJECTION_KIND_COUNT].count[outcome] == 0 &&
                            rows[pair % INJECTION_KIND_COUNT].count[outcome] == 0));
}

bool results_report(const struct search *search)
{
    struct files found = {0};
    struct buffer table = {0};
    bool has_failure = search->has_crashed || is_failure(search, (int)search->baseline_outcome);

    print_table(search);
    add_table_json(search, &table);
    if (search->options.output_dir != NULL && is_failure(search, (int)search->baseline_outcome))
        write_case(search, &found, (int)search->baseline_outcome, -1);
    for (int outcome = JOB_OUTCOME_COUNT - 1; outcome > JOB_OUTCOME_ONCE; outcome--) {
        for (int row = 0; row < ROW_COUNT; row++) {
            has_failure |= is_failure(search, outcome) && search->rows[row].count[outcome] > 0;
            if (search->options.output_dir != NULL && is_new_failure(search, row, outcome))
                write_case(search, &found, outcome, row);
        }
    }
    if (search->options.html != NULL) {
        struct options options = {.files = found.paths,
                                  .file_count = (int)found.count,
                                  .html = search->options.html,
                                  .table = table.data,
                                  .out = stderr,
                                  .is_quiet = true};

        fflush(stdout);
        search->run(&options);
    }
    buffer_fini(&table);
    files_fini(&found);
    return !has_failure;
}
