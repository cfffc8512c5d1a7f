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

/* Stores the indexes of the fault kinds in a table row and returns their number, which is 1 or 2. */
static int get_row_kinds(int row, int kinds[2])
{
    if (row < PAIRS) {
        kinds[0] = row;
        return 1;
    }
    kinds[0] = (row - PAIRS) / INJECTION_KIND_COUNT;
    kinds[1] = (row - PAIRS) % INJECTION_KIND_COUNT;
    return 2;
}

static void add_kind_names(struct buffer *out, int row, const char *separator)
{
    int kinds[2];
    int count = get_row_kinds(row, kinds);

    for (int i = 0; i < count; i++)
        buffer_printf(out, "%s%s", i > 0 ? separator : "", injection_kinds[kinds[i]].name);
}

/* Appends a description of a row's faults, e.g. "a node freezes, and a message is lost". */
static void describe_row(struct buffer *out, int row)
{
    int kinds[2];
    int count;

    if (row == BASELINE_ROW) {
        buffer_add_text(out, "no fault is injected");
        return;
    }

    count = get_row_kinds(row, kinds);
    for (int i = 0; i < count; i++)
        buffer_printf(out, "%s%s", i > 0 ? ", and " : "", injection_kinds[kinds[i]].title);
}

static bool is_failure(const struct search *search, int outcome)
{
    bool is_allowed = (search->options.allowed & (1u << outcome)) != 0;

    return outcome > JOB_OUTCOME_ONCE && !is_allowed;
}

/* ---- Results table ---- */

enum {
    TITLE_WIDTH = 47, /* width of the first column */
    NAME_WIDTH = 14,  /* part of that column taken by the name of a single fault */
};

static uint64_t count_runs(const struct row *row)
{
    uint64_t sum = 0;

    for (int i = 0; i < JOB_OUTCOME_COUNT; i++)
        sum += row->count[i];
    return sum;
}

/* Prints a row of the table, unless it has no runs. */
static void print_row(const char *title, const struct row *row)
{
    uint64_t runs = count_runs(row);

    if (runs == 0)
        return;

    printf("%-*s %9" PRIu64, TITLE_WIDTH, title, runs);
    for (int i = 0; i < JOB_OUTCOME_COUNT; i++)
        printf(" %9" PRIu64, row->count[i]);
    putchar('\n');
}

/* Prints the number of runs with each outcome, for the baseline and for each fault kind or pair of kinds. */
static void print_table(const struct search *search)
{
    struct row baseline = {0};

    printf("%-*s %9s", TITLE_WIDTH, "", "runs");
    for (int i = 0; i < JOB_OUTCOME_COUNT; i++)
        printf(" %9s", outcomes[i].name);
    putchar('\n');

    baseline.count[search->baseline_outcome] = 1;
    print_row("no fault", &baseline);

    for (int row = 0; row < ROW_COUNT; row++) {
        struct buffer title = {0};

        /* Only a single fault leaves room for a description after its name. */
        if (row < PAIRS)
            buffer_printf(&title, "%-*s%s", NAME_WIDTH, injection_kinds[row].name,
                          injection_kinds[row].title);
        else
            add_kind_names(&title, row, " and ");
        print_row(title.data, &search->rows[row]);
        buffer_fini(&title);
    }
}

/* Prints what the search did not cover, and the options that would produce more results. */
static void print_notes(const struct search *search)
{
    if (search->tried < search->injections.count) {
        printf("Time budget exhausted: tested %" PRIu64 " of %zu faults", search->tried,
               search->injections.count);
        if (search->has_pairs)
            fputs(" as the first of a pair", stdout);
        else if (search->options.max_faults == 2)
            fputs(" and no pairs", stdout);
        puts(".");
    }

    if (search->options.max_faults == 1)
        puts("Each run injected one fault. Use --max-faults 2 to test pairs as well.");
    if (search->options.output_dir == NULL)
        puts("Use --output-dir DIR to save a scenario that reproduces each failure.");
}

/* Appends the file name of the reproducer for an outcome and a row, e.g. "worker-lost-crash-stop.scn". */
static void add_case_name(struct buffer *out, const struct search *search, int outcome, int row)
{
    const char *slash = strrchr(search->options.file, '/');
    const char *base = slash != NULL ? slash + 1 : search->options.file;
    int stem_length = (int)strcspn(base, ".");

    buffer_printf(out, "%.*s-%s", stem_length, base, outcomes[outcome].name);
    if (row != BASELINE_ROW) {
        buffer_add_char(out, '-');
        add_kind_names(out, row, "-");
    }
    buffer_add_text(out, ".scn");
}

/* Appends a JSON object with a row's title, and with the count and reproducer name for each outcome. */
static void add_row_json(struct buffer *out, const struct search *search, int index, const struct row *row)
{
    buffer_add_text(out, "{\"title\": \"");
    describe_row(out, index);

    buffer_add_text(out, "\", \"counts\": [");
    for (int i = 0; i < JOB_OUTCOME_COUNT; i++)
        buffer_printf(out, "%s%" PRIu64, i > 0 ? ", " : "", row->count[i]);

    buffer_add_text(out, "], \"files\": [");
    for (int i = 0; i < JOB_OUTCOME_COUNT; i++) {
        struct buffer name = {0};

        if (i > 0)
            buffer_add_text(out, ", ");
        add_case_name(&name, search, i, index);
        buffer_add_json(out, buffer_bytes(&name));
        buffer_fini(&name);
    }
    buffer_add_text(out, "]}");
}

/* Appends the results table as JSON for the HTML report. The format is documented in mockd/html/page.js. */
static void add_table_json(const struct search *search, struct buffer *out)
{
    struct row baseline = {0};

    buffer_add_text(out, "{\"fates\": [");
    for (int i = 0; i < JOB_OUTCOME_COUNT; i++) {
        if (i > 0)
            buffer_add_text(out, ", ");
        buffer_printf(out, "{\"name\": \"%s\", \"title\": \"%s\", \"isBad\": %s}", outcomes[i].name,
                      outcomes[i].title, is_failure(search, i) ? "true" : "false");
    }

    buffer_add_text(out, "], \"rows\": [");
    baseline.count[search->baseline_outcome] = 1;
    add_row_json(out, search, BASELINE_ROW, &baseline);
    for (int row = 0; row < ROW_COUNT; row++) {
        if (count_runs(&search->rows[row]) == 0)
            continue;
        buffer_add_text(out, ", ");
        add_row_json(out, search, row, &search->rows[row]);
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

/* Returns true if the outcome changes no matter which one of the faults is removed. */
static bool needs_every_fault(const struct shrinker *shrinker)
{
    for (size_t omitted = 0; omitted < shrinker->count; omitted++) {
        /* There are at most two faults, so at most one remains. */
        const struct injection *other = &shrinker->injections[1 - omitted];

        if (attempt_run(&shrinker->subject, other, shrinker->count - 1, NULL, NULL) == shrinker->outcome)
            return false;
    }
    return true;
}

/* Reruns the case with the current steps and durations. If the new transcript is shorter, replays
 * successfully and has the same outcome, and every fault is still required, keeps it and returns true. */
static bool try_smaller_case(struct shrinker *shrinker)
{
    char *text = NULL;
    enum job_outcome outcome =
        attempt_run(&shrinker->subject, shrinker->injections, shrinker->count, NULL, &text);
    bool is_improvement = outcome == shrinker->outcome && strlen(text) < strlen(shrinker->text);

    if (!is_improvement || !needs_every_fault(shrinker) || !scenario_run_text(text)) {
        free(text);
        return false;
    }

    free(shrinker->text);
    shrinker->text = text;
    return true;
}

/* Rounds a fault's duration up to the coarsest unit, from 1 s down to 1 ms, that still reproduces the
 * outcome, because `for 2s` is easier to read than `for 1743001us`. */
static void round_duration(struct shrinker *shrinker, struct injection *injection)
{
    int64_t exact_us = injection->duration_us;

    if (exact_us == INJECTION_UNTIMED)
        return;

    for (int64_t unit_us = 1000000; unit_us >= 1000; unit_us /= 10) {
        injection->duration_us = (exact_us + unit_us - 1) / unit_us * unit_us;
        if (injection->duration_us == exact_us)
            return;
        if (try_smaller_case(shrinker))
            return;
    }
    injection->duration_us = exact_us;
}

/* Clears the entries of `kept` for the steps that the case does not need. Removing one step can make another
 * unnecessary, so this cycles through the steps until a full pass removes nothing. */
static void remove_steps(struct shrinker *shrinker, bool *kept, size_t step_count)
{
    size_t unchecked = step_count;

    for (size_t i = 0; unchecked > 0; i = (i + 1) % step_count) {
        unchecked--;
        if (!kept[i])
            continue;

        kept[i] = false;
        if (try_smaller_case(shrinker))
            unchecked = step_count - 1; /* check all other steps again */
        else
            kept[i] = true;
    }
}

/* Shrinks the row's earliest case with this outcome, and writes its transcript to `file`. */
static void write_minimized_scenario(const struct search *search, int row, enum job_outcome outcome,
                                     FILE *file)
{
    struct shrinker shrinker = {.subject = search->subject, .outcome = outcome};
    size_t step_count = search->subject.end;
    bool *kept = xcalloc(step_count, sizeof(*kept));

    /* Start with the transcript of the complete scenario. */
    for (size_t i = 0; i < step_count; i++)
        kept[i] = true;
    shrinker.subject.kept = kept;
    shrinker.count = search_get_case(search, row, outcome, shrinker.injections);
    attempt_run(&shrinker.subject, shrinker.injections, shrinker.count, NULL, &shrinker.text);

    remove_steps(&shrinker, kept, step_count);
    for (size_t i = 0; i < shrinker.count; i++)
        round_duration(&shrinker, &shrinker.injections[i]);

    fputs(shrinker.text, file);
    free(shrinker.text);
    free(kept);
}

/* Writes a reproducer to the output directory, prints its path and adds the path to `written`. */
static void write_case(const struct search *search, struct files *written, int outcome, int row)
{
    struct output_kind kind = {NULL, "file exists and was not written by scn survive"};
    struct buffer path = {0};
    struct buffer header_pattern = {0};
    struct buffer faults = {0};
    struct output output;
    const char *error;

    buffer_printf(&path, "%s/", search->options.output_dir);
    add_case_name(&path, search, outcome, row);

    /* An existing file is replaced only if it has the heading that is written below. */
    buffer_printf(&header_pattern, "^# %s: ", outcomes[outcome].title);
    kind.header_pattern = header_pattern.data;

    error = output_open(&output, path.data, &kind);
    if (error == NULL) {
        describe_row(&faults, row);
        fprintf(output.file, "# %s: %s.\n", outcomes[outcome].title, faults.data);
        write_minimized_scenario(search, row, (enum job_outcome)outcome, output.file);
        error = output_close(&output);
    }

    if (error != NULL) {
        fprintf(stderr, "scn: cannot write %s: %s\n", path.data, error);
    } else {
        if (written->count == 0)
            putchar('\n'); /* separate the list from the table */
        puts(path.data);
        files_add(written, path.data);
    }

    buffer_fini(&path);
    buffer_fini(&header_pattern);
    buffer_fini(&faults);
}

/* Returns true if `outcome` is a failure, is worse than the baseline, and needs every fault in the row. */
static bool is_new_failure(const struct search *search, int row, int outcome)
{
    const struct row *rows = search->rows;
    int kinds[2];

    if (rows[row].count[outcome] == 0 || !is_failure(search, outcome))
        return false;
    if (outcome <= (int)search->baseline_outcome)
        return false;
    if (get_row_kinds(row, kinds) == 1)
        return true;

    /* A pair adds nothing if either kind of fault has the same outcome on its own. */
    return rows[kinds[0]].count[outcome] == 0 && rows[kinds[1]].count[outcome] == 0;
}

/* Writes a reproducer for the baseline if it fails, then for each new failure, starting with the worst. */
static void write_cases(const struct search *search, struct files *written)
{
    if (is_failure(search, (int)search->baseline_outcome))
        write_case(search, written, (int)search->baseline_outcome, BASELINE_ROW);

    for (int outcome = JOB_OUTCOME_COUNT - 1; outcome > JOB_OUTCOME_ONCE; outcome--)
        for (int row = 0; row < ROW_COUNT; row++)
            if (is_new_failure(search, row, outcome))
                write_case(search, written, outcome, row);
}

/* ---- Full report ---- */

/* Writes the HTML report by passing the reproducers and the results table to `scn run`. */
static void write_html_report(const struct search *search, const struct files *reproducers)
{
    struct buffer table = {0};
    struct options options = {.files = reproducers->paths,
                              .file_count = (int)reproducers->count,
                              .html = search->options.html,
                              .out = stderr,
                              .is_quiet = true};

    add_table_json(search, &table);
    options.table = table.data;

    fflush(stdout);
    search->run(&options);
    buffer_fini(&table);
}

static bool has_failure(const struct search *search)
{
    if (search->has_crashed || is_failure(search, (int)search->baseline_outcome))
        return true;

    for (int row = 0; row < ROW_COUNT; row++)
        for (int outcome = 0; outcome < JOB_OUTCOME_COUNT; outcome++)
            if (search->rows[row].count[outcome] > 0 && is_failure(search, outcome))
                return true;
    return false;
}

bool results_report(const struct search *search)
{
    struct files reproducers = {0};

    print_table(search);
    print_notes(search);

    if (search->options.output_dir != NULL)
        write_cases(search, &reproducers);
    if (search->options.html != NULL)
        write_html_report(search, &reproducers);

    files_fini(&reproducers);
    return !has_failure(search);
}
