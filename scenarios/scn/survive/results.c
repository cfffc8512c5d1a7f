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
} fates[FATE_COUNT] = {
    [FATE_NOT_ADDED] = {"not-added", "No job is added"},
    [FATE_ONCE] = {"once", "Each job is delivered once"},
    [FATE_TWICE] = {"duplicate", "A job is delivered twice"},
    [FATE_ACKED] = {"after-ack", "A job is delivered after its ACKJOB"},
    [FATE_LOST] = {"lost", "A job is lost"},
};

const char *fate_name(int index)
{
    return index < FATE_COUNT ? fates[index].name : NULL;
}

const char *kind_name(int index)
{
    return index < STRIKE_KIND_COUNT ? strike_kinds[index].name : NULL;
}

/* Adds the names or the titles of the kinds of a row: two for a pair. */
static void add_kinds(struct buffer *out, int row, bool are_titles, const char *between)
{
    int kinds[2] = {row < PAIRS ? row : (row - PAIRS) / STRIKE_KIND_COUNT, (row - PAIRS) % STRIKE_KIND_COUNT};

    for (int i = 0; i < (row < PAIRS ? 1 : 2); i++) {
        const struct strike_kind *kind = &strike_kinds[kinds[i]];

        buffer_printf(out, "%s%s", i > 0 ? between : "", are_titles ? kind->title : kind->name);
    }
}

static bool is_bad(const struct search *search, int fate)
{
    return fate > FATE_ONCE && (search->options.allowed & 1u << fate) == 0;
}

/* ---- The table ---- */

static void print_row(const char *title, const struct row *row)
{
    struct buffer counts = {0};
    uint64_t sum = 0;

    for (int i = 0; i < FATE_COUNT; i++) {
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

    calm.count[search->calm] = 1;
    printf("%-47s %9s", "", "runs");
    for (int i = 0; i < FATE_COUNT; i++)
        printf(" %9s", fates[i].name);
    putchar('\n');
    print_row("no fault", &calm);
    for (int i = 0; i < ROW_COUNT; i++) {
        struct buffer title = {0};

        add_kinds(&title, i, false, " and ");
        if (i < PAIRS)
            buffer_printf(&title, "%*s%s", 14 - (int)title.size, "", strike_kinds[i].title);
        print_row(title.data, &search->rows[i]);
        buffer_fini(&title);
    }
    if (search->tried < search->strikes.count)
        printf("The time was over: %" PRIu64 " of %zu %s were tried%s.\n", search->tried,
               search->strikes.count, search->has_pairs ? "first faults of pairs" : "faults",
               search->options.max_faults == 2 && !search->has_pairs ? ", and no pairs" : "");
    if (search->options.max_faults == 1)
        puts("Each fault struck alone. --max-faults 2 tries pairs too.");
    if (search->options.output_dir == NULL)
        puts("--output-dir DIR writes a case of each bad result.");
}

/* Appends the file name of the case for an outcome and a row, which is -1 for the baseline run. */
static void add_case_name(struct buffer *out, const struct search *search, int fate, int row)
{
    const char *slash = strrchr(search->options.file, '/');
    const char *base = slash != NULL ? slash + 1 : search->options.file;

    buffer_printf(out, "%.*s-%s%s", (int)strcspn(base, "."), base, fates[fate].name, row >= 0 ? "-" : "");
    if (row >= 0)
        add_kinds(out, row, false, "-");
    buffer_add_text(out, ".scn");
}

static void describe_row(struct buffer *out, const struct search *search, int index, const char *title,
                         const struct row *row)
{
    struct buffer name = {0};
    uint64_t sum = 0;

    for (int i = 0; i < FATE_COUNT; i++)
        sum += row->count[i];
    if (sum == 0)
        return;
    buffer_printf(out, "%s{\"title\": \"%s\", \"counts\": [", out->data[out->size - 1] == '[' ? "" : ", ",
                  title);
    for (int i = 0; i < FATE_COUNT; i++)
        buffer_printf(out, "%s%" PRIu64, i > 0 ? ", " : "", row->count[i]);
    buffer_add_text(out, "], \"files\": [");
    for (int i = 0; i < FATE_COUNT; i++) {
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

    calm.count[search->calm] = 1;
    buffer_add_text(out, "{\"fates\": [");
    for (int i = 0; i < FATE_COUNT; i++)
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
struct shortening {
    struct subject subject;
    struct strike strikes[2];
    size_t count;
    enum fate fate;
    char *text; /* the case as a scenario */
};

/* Replaces the case by one with the steps that subject.kept has. Returns false if that is not shorter, fails,
 * or has not the same result, or has it with fewer faults too. */
static bool replace_case(struct shortening *shortening)
{
    const struct subject *subject = &shortening->subject;
    const struct strike *strikes = shortening->strikes;
    char *text = NULL;
    bool ok = attempt(subject, strikes, shortening->count, NULL, &text) == shortening->fate &&
              strlen(text) < strlen(shortening->text);

    for (size_t i = 0; i < shortening->count; i++)
        ok = ok && attempt(subject, &strikes[i == 0], shortening->count - 1, NULL, NULL) != shortening->fate;
    ok = ok && scenario_passes(text);
    free(ok ? shortening->text : text);
    shortening->text = ok ? text : shortening->text;
    return ok;
}

/* Rounds up how long the faults last: `for 2s` is easier to read than `for 1743001us`. */
static void round_durations(struct shortening *shortening)
{
    for (size_t i = 0; i < shortening->count; i++) {
        int64_t *lasts_us = &shortening->strikes[i].lasts_us, exact_us = *lasts_us;
        bool is_round = exact_us == INT64_MAX;

        for (int64_t unit_us = 1000000; unit_us >= 1000 && !is_round; unit_us /= 10) {
            *lasts_us = (exact_us + unit_us - 1) / unit_us * unit_us;
            is_round = *lasts_us == exact_us || replace_case(shortening);
        }
        *lasts_us = is_round ? *lasts_us : exact_us;
    }
}

/* Runs the case again, without the steps that it does not need, and writes it as a scenario that passes. */
static void write_script(const struct search *search, int row, enum fate fate, FILE *file)
{
    struct shortening shortening = {.subject = search->subject, .fate = fate};
    size_t count = search->subject.end;
    bool *kept = xcalloc(count, sizeof(*kept));

    memset(kept, true, count);
    shortening.subject.kept = kept;
    shortening.count = search_case(search, row, fate, shortening.strikes);
    attempt(&shortening.subject, shortening.strikes, shortening.count, NULL, &shortening.text);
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
static void write_case(const struct search *search, struct files *found, int fate, int row)
{
    struct output_kind kind = {NULL, "the file exists, and is no case of scn survive"};
    struct buffer path = {0}, kinds = {0}, heading = {0};
    const char *problem;
    struct output output;

    buffer_printf(&path, "%s/", search->options.output_dir);
    add_case_name(&path, search, fate, row);
    if (row >= 0)
        add_kinds(&kinds, row, true, ", and ");
    buffer_printf(&heading, "^# %s: ", fates[fate].title);
    kind.begins = heading.data;
    problem = output_open(&output, path.data, &kind);
    if (problem == NULL) {
        fprintf(output.file, "# %s: %s.\n", fates[fate].title, row >= 0 ? kinds.data : "without any fault");
        write_script(search, row, (enum fate)fate, output.file);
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
static bool is_news(const struct search *search, int row, int fate)
{
    const struct row *rows = search->rows;
    int pair = row - PAIRS;

    return rows[row].count[fate] > 0 && is_bad(search, fate) && (int)search->calm < fate &&
           (row < PAIRS || (rows[pair / STRIKE_KIND_COUNT].count[fate] == 0 &&
                            rows[pair % STRIKE_KIND_COUNT].count[fate] == 0));
}

bool results_show(const struct search *search)
{
    struct files found = {0};
    struct buffer table = {0};
    bool has_bad = search->has_crashed || is_bad(search, (int)search->calm);

    print_table(search);
    describe_table(search, &table);
    if (search->options.output_dir != NULL && is_bad(search, (int)search->calm))
        write_case(search, &found, (int)search->calm, -1);
    for (int fate = FATE_COUNT - 1; fate > FATE_ONCE; fate--) {
        for (int row = 0; row < ROW_COUNT; row++) {
            has_bad |= is_bad(search, fate) && search->rows[row].count[fate] > 0;
            if (search->options.output_dir != NULL && is_news(search, row, fate))
                write_case(search, &found, fate, row);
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
