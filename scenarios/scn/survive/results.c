/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/survive/results.h"

#include "mockd/server/output_file.h"
#include "scenarios/scn/runner/files.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static const struct {
    const char *name;  /* its name in --allow, files and columns */
    const char *title; /* also used in a regular expression, so it has no special characters */
} fates[JOB_OUTCOME_COUNT] = {
    [JOB_OUTCOME_NOT_ADDED] = {"not-added", "No job is added"},
    [JOB_OUTCOME_ONCE] = {"once", "Each job is delivered once"},
    [JOB_OUTCOME_DUPLICATE] = {"duplicate", "A job is delivered twice"},
    [JOB_OUTCOME_AFTER_ACK] = {"after-ack", "A job is delivered after its ACKJOB"},
    [JOB_OUTCOME_LOST] = {"lost", "A job is lost"},
};

const char *job_outcome_name(int index)
{
    return index < JOB_OUTCOME_COUNT ? fates[index].name : NULL;
}

const char *kind_name(int index)
{
    return index < INJECTION_KIND_COUNT ? injection_kinds[index].name : NULL;
}

/* Adds the names or the titles of the kinds of a row: two for a pair. */
static void add_kinds(struct buffer *out, int row, bool are_titles, const char *between)
{
    int kinds[2] = {row < PAIRS ? row : (row - PAIRS) / INJECTION_KIND_COUNT,
                    (row - PAIRS) % INJECTION_KIND_COUNT};

    for (int i = 0; i < (row < PAIRS ? 1 : 2); i++) {
        const struct injection_kind *kind = &injection_kinds[kinds[i]];

        buffer_printf(out, "%s%s", i > 0 ? between : "", are_titles ? kind->title : kind->name);
    }
}

static bool is_bad(const struct search *search, int outcome)
{
    return outcome > JOB_OUTCOME_ONCE && (search->options.allowed & 1u << outcome) == 0;
}

/* ---- The table ---- */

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
    struct row calm = {0};

    calm.count[search->baseline_outcome] = 1;
    printf("%-47s %9s", "", "runs");
    for (int i = 0; i < JOB_OUTCOME_COUNT; i++)
        printf(" %9s", fates[i].name);
    putchar('\n');
    print_row("no fault", &calm);
    for (int i = 0; i < ROW_COUNT; i++) {
        struct buffer title = {0};

        add_kinds(&title, i, false, " and ");
        if (i < PAIRS)
            buffer_printf(&title, "%*s%s", 14 - (int)title.size, "", injection_kinds[i].title);
        print_row(title.data, &search->rows[i]);
        buffer_fini(&title);
    }
    if (search->tried < search->injections.count)
        printf("The time was over: %" PRIu64 " of %zu %s were tried%s.\n", search->tried,
               search->injections.count, search->has_pairs ? "first faults of pairs" : "faults",
               search->options.max_faults == 2 && !search->has_pairs ? ", and no pairs" : "");
    if (search->options.max_faults == 1)
        puts("Each fault struck alone. --max-faults 2 tries pairs too.");
    if (search->options.output_dir == NULL)
        puts("--output-dir DIR writes a case of each bad result.");
}

/* Appends the file name of the case for an outcome and a row, which is -1 for the baseline run. */
static void add_case_name(struct buffer *out, const struct search *search, int outcome, int row)
{
    const char *slash = strrchr(search->options.file, '/');
    const char *base = slash != NULL ? slash + 1 : search->options.file;

    buffer_printf(out, "%.*s-%s%s", (int)strcspn(base, "."), base, fates[outcome].name, row >= 0 ? "-" : "");
    if (row >= 0)
        add_kinds(out, row, false, "-");
    buffer_add_text(out, ".scn");
}

static void describe_row(struct buffer *out, const struct search *search, int index, const char *title,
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

/* Appends the table as JSON, for the page: mockd/html/page.js lists its members. */
static void describe_table(const struct search *search, struct buffer *out)
{
    struct row calm = {0};

    calm.count[search->baseline_outcome] = 1;
    buffer_add_text(out, "{\"fates\": [");
    for (int i = 0; i < JOB_OUTCOME_COUNT; i++)
        buffer_printf(out, "%s{\"name\": \"%s\", \"title\": \"%s\", \"isBad\": %s}", i > 0 ? ", " : "",
                      fates[i].name, fates[i].title, is_bad(search, i) ? "true" : "false");
    buffer_add_text(out, "], \"rows\": [");
    describe_row(out, search, -1, "without any fault", &calm);
    for (int i = 0; i < ROW_COUNT; i++) {
        struct buffer title = {0};

        add_kinds(&title, i, true, ", and ");
        describe_row(out, search, i, title.data, &search->rows[i]);
        buffer_fini(&title);
    }
    buffer_add_text(out, "]}");
}

/* ---- Cases ---- */

/* A case that is made shorter. */
struct shrinker {
    struct test_scenario subject;
    struct injection injections[2];
    size_t count;
    enum job_outcome fate;
    char *text; /* the case as a scenario */
};

/* Replaces the case by one with the steps that subject.kept has. Returns false if that is not shorter, fails,
 * or has not the same result, or has it with fewer faults too. */
static bool replace_case(struct shrinker *shortening)
{
    const struct test_scenario *subject = &shortening->subject;
    const struct injection *injections = shortening->injections;
    char *text = NULL;
    bool ok = attempt(subject, injections, shortening->count, NULL, &text) == shortening->fate &&
              strlen(text) < strlen(shortening->text);

    for (size_t i = 0; i < shortening->count; i++)
        ok = ok &&
             attempt(subject, &injections[i == 0], shortening->count - 1, NULL, NULL) != shortening->fate;
    ok = ok && scenario_passes(text);
    free(ok ? shortening->text : text);
    shortening->text = ok ? text : shortening->text;
    return ok;
}

/* Rounds up how long the faults last: `for 2s` is easier to read than `for 1743001us`. */
static void round_durations(struct shrinker *shortening)
{
    for (size_t i = 0; i < shortening->count; i++) {
        int64_t *lasts_us = &shortening->injections[i].lasts_us, exact_us = *lasts_us;
        bool is_round = exact_us == INT64_MAX;

        for (int64_t unit_us = 1000000; unit_us >= 1000 && !is_round; unit_us /= 10) {
            *lasts_us = (exact_us + unit_us - 1) / unit_us * unit_us;
            is_round = *lasts_us == exact_us || replace_case(shortening);
        }
        *lasts_us = is_round ? *lasts_us : exact_us;
    }
}

/* Runs the case again, without the steps that it does not need, and writes it as a scenario that passes. */
static void write_script(const struct search *search, int row, enum job_outcome outcome, FILE *file)
{
    struct shrinker shortening = {.subject = search->subject, .fate = outcome};
    size_t count = search->subject.end;
    bool *kept = xcalloc(count, sizeof(*kept));

    memset(kept, true, count);
    shortening.subject.kept = kept;
    shortening.count = search_case(search, row, outcome, shortening.injections);
    attempt(&shortening.subject, shortening.injections, shortening.count, NULL, &shortening.text);
    /* Until each step was tried since the last one was left out. */
    for (size_t i = 0, tried = 0; tried < count; i = (i + 1) % count, tried++) {
        if (!kept[i])
            continue;
        kept[i] = false;
        kept[i] = !replace_case(&shortening);
        if (!kept[i])
            tried = 0;
    }
    round_durations(&shortening);
    fputs(shortening.text, file);
    free(shortening.text);
    free(kept);
}

/* Writes a file, and remembers its path. `row` is -1 without a fault. */
static void write_case(const struct search *search, struct files *found, int outcome, int row)
{
    struct output_kind kind = {NULL, "the file exists, and is no case of scn survive"};
    struct buffer path = {0}, kinds = {0}, heading = {0};
    const char *problem;
    struct output output;

    buffer_printf(&path, "%s/", search->options.output_dir);
    add_case_name(&path, search, outcome, row);
    if (row >= 0)
        add_kinds(&kinds, row, true, ", and ");
    buffer_printf(&heading, "^# %s: ", fates[outcome].title);
    kind.begins = heading.data;
    problem = output_open(&output, path.data, &kind);
    if (problem == NULL) {
        fprintf(output.file, "# %s: %s.\n", fates[outcome].title,
                row >= 0 ? kinds.data : "without any fault");
        write_script(search, row, (enum job_outcome)outcome, output.file);
        problem = output_close(&output);
    }
    if (problem != NULL)
        fprintf(stderr, "scn: cannot write %s: %s\n", path.data, problem);
    else {
        printf("%s%s\n", found->count == 0 ? "\n" : "", path.data);
        files_add(found, path.data);
    }
    buffer_fini(&heading);
    buffer_fini(&kinds);
    buffer_fini(&path);
}

/* A result is no news if fewer faults cause it too, or if it is no worse than the run without a fault. */
static bool is_news(const struct search *search, int row, int outcome)
{
    const struct row *rows = search->rows;
    int pair = row - PAIRS;

    return rows[row].count[outcome] > 0 && is_bad(search, outcome) &&
           (int)search->baseline_outcome < outcome &&
           (row < PAIRS || (rows[pair / INJECTION_KIND_COUNT].count[outcome] == 0 &&
                            rows[pair % INJECTION_KIND_COUNT].count[outcome] == 0));
}

bool results_show(const struct search *search)
{
    struct files found = {0};
    struct buffer table = {0};
    bool has_bad = search->has_crashed || is_bad(search, (int)search->baseline_outcome);

    print_table(search);
    describe_table(search, &table);
    if (search->options.output_dir != NULL && is_bad(search, (int)search->baseline_outcome))
        write_case(search, &found, (int)search->baseline_outcome, -1);
    for (int outcome = JOB_OUTCOME_COUNT - 1; outcome > JOB_OUTCOME_ONCE; outcome--) {
        for (int row = 0; row < ROW_COUNT; row++) {
            has_bad |= is_bad(search, outcome) && search->rows[row].count[outcome] > 0;
            if (search->options.output_dir != NULL && is_news(search, row, outcome))
                write_case(search, &found, outcome, row);
        }
    }
    if (search->options.html != NULL) {
        struct options drawing = {.files = found.paths,
                                  .file_count = (int)found.count,
                                  .html = search->options.html,
                                  .table = table.data,
                                  .out = stderr,
                                  .is_quiet = true};

        fflush(stdout);
        search->run(&drawing);
    }
    buffer_fini(&table);
    files_fini(&found);
    return !has_bad;
}
