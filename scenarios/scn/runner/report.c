/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/runner/report.h"
#include "scenarios/scn/runner/html_report.h"
#include "scenarios/scn/runner/match.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>

enum {
    DIAGNOSES_MAX = 8,           /* maximum number of diagnoses shown per scenario */
    EVENTS_MAX = 12,             /* maximum number of recent events shown per failure */
    LINE_WIDTH = TEXT_WIDTH - 4, /* output width, excluding the left margin */
};

static bool is_gossip_event(const char *event)
{
    static const char *const types[] = {"PING ", "PONG ", "MEET ", "FAIL "};
    size_t size = strcspn(event, " ");

    for (size_t i = 0; i < ARRAY_LEN(types); i++)
        if (memchr(event, '>', size) != NULL && strncmp(event + size + 1, types[i], 5) == 0)
            return true;
    return false;
}

void report_event(void *ctx, const char *line)
{
    const struct report *report = ctx;

    if (report->log != NULL)
        fprintf(report->log, "%s\n", line);
}

void report_start(struct report *report, const struct scenario *scenario, uint64_t seed)
{
    report->seed = seed;
    report->real_start_us = real_now_us();
    if (report->log != NULL && scenario->error.size == 0)
        fprintf(report->log, "# %s\n", scenario->path);
}

static void print_lines(const struct report *report, const char *margin, struct bytes lines)
{
    while (lines.size > 0) {
        fputs(margin, report->out);
        text_print(bytes_next_token(&lines, '\n'), report->out);
        fputc('\n', report->out);
    }
}

static void print_result(const struct report *report, const struct result *result)
{
    /* The second column adds ANSI color codes. */
    static const char *const symbols[][2] = {[RESULT_PASSED] = {"✓", "\033[32m✓\033[0m"},
                                             [RESULT_FAILED] = {"✗", "\033[31m✗\033[0m"},
                                             [RESULT_SKIPPED] = {"-", "\033[33m-\033[0m"}};
    const struct scenario *scenario = result->scenario;
    struct buffer line = {0};

    buffer_printf(&line, " %s%s", scenario->path, scenario->title.size > 0 ? "  " : "");
    buffer_add_bytes(&line, scenario->title);
    if (result->run != NULL) {
        buffer_add_text(&line, "  (");
        text_add_duration(&line, run_now_us(result->run) - result->run->start_us);
        buffer_add_char(&line, ')');
    } else if (result->outcome == RESULT_SKIPPED) {
        buffer_printf(&line, "  (skipped: %s)", result->explanation);
    }
    buffer_add_char(&line, '\n');
    fputs(symbols[result->outcome][report->use_color], report->out);
    text_print(buffer_bytes(&line), report->out);
    if (result->outcome != RESULT_SKIPPED)
        print_lines(report, "    ", bytes_of(result->explanation));
    buffer_fini(&line);
}

static struct mockd_bytes get_event_log(const struct run *run)
{
    return run->target->mock != NULL ? mockd_events(run->target->mock) : (struct mockd_bytes){"", 0};
}

static void add_command(struct buffer *out, const struct report *report, const char *options,
                        const char *path)
{
    buffer_printf(out, "scn run --seed %" PRIu64 " %s%s", report->seed,
                  report->uses_libevent ? "--transport libevent " : "", options);
    text_add_shell_word(out, path);
}

void report_add(struct report *report, const struct scenario *scenario, const struct run *run,
                enum outcome outcome, const char *explanation)
{
    struct buffer command = {0};
    struct result result = {.scenario = scenario,
                            .run = run,
                            .outcome = outcome,
                            .explanation = explanation,
                            .seed = report->seed,
                            .real_us = outcome == RESULT_SKIPPED ? 0 : real_now_us() - report->real_start_us};

    report->counts[outcome]++;
    if (run != NULL)
        report->cluster_us += run_now_us(run) - run->start_us;
    if (run != NULL && run->target->mock != NULL)
        add_command(&command, report, "", scenario->path);
    result.command = buffer_bytes(&command).data;
    if (report->html != NULL)
        html_report_add(report->html, &result);
    if (report->is_junit)
        junit_add_case(&report->junit_cases,
                       scenario->title.size > 0 ? scenario->title : bytes_of(scenario->path), scenario->path,
                       result.real_us, outcome, explanation);
    else if (!report->is_quiet || outcome == RESULT_FAILED)
        print_result(report, &result);
    buffer_fini(&command);
}

/* Appends `label` and `text`, aligning continuation lines with the first. Does nothing if `text` is empty. */
static void add_labeled_text(struct buffer *out, const char *label, const char *text)
{
    struct bytes rest = bytes_of(text);

    while (rest.size > 0) {
        struct bytes line = bytes_next_token(&rest, '\n');

        buffer_printf(out, "%-10s%.*s\n", label, BYTES_ARG(line));
        label = "";
    }
}

static void add_variables(struct buffer *out, const struct run *run)
{
    const struct step *step = run->failure.step;

    for (size_t i = 0; i < run->vars.count; i++) {
        struct bytes name = buffer_bytes(&run->vars.entries[i].name);

        if (variable_find(step->source, name) == NULL && variable_find(step->expect.source, name) == NULL)
            continue;
        buffer_printf(out, "$%s is ", name.data);
        string_print(buffer_bytes(&run->vars.entries[i].value), out);
        buffer_add_char(out, '\n');
    }
}

static void add_failed_step(struct buffer *out, const struct run *run)
{
    const struct step *step = run->failure.step, *found = run->failure.detected_at;

    buffer_printf(out, "%s:%d: ", run->scenario->path, step->line);
    buffer_add_bytes(out, step->source);
    if (step->duration_us > 0 && step->expect.kind == EXPECT_VALUE) {
        buffer_add_text(out, "   (within ");
        text_add_duration(out, step->duration_us);
        buffer_add_char(out, ')');
    }
    buffer_add_char(out, '\n');
    if (found != NULL)
        buffer_printf(out, "%s:%d: %.*s   (noticed here)\n", run->scenario->path, found->line,
                      BYTES_ARG(found->source));
}

/* Appends `text`, replacing each job ID with the name of the variable bound to it, such as "$job". */
static void add_symbolized_text(struct buffer *out, const struct run *run, const char *text)
{
    for (; *text != '\0'; text++) {
        const char *name = vars_find_job_name(&run->vars, (struct bytes){text, strnlen(text, DISQ_ID_LEN)});

        if (name != NULL) {
            buffer_printf(out, "$%s", name);
            text += DISQ_ID_LEN - 1;
        } else {
            buffer_add_char(out, *text);
        }
    }
}

/* Appends the event log's diagnoses, which explain client problems and duplicate, lost or leftover jobs. */
static void add_diagnoses(struct buffer *out, const struct run *run)
{
    struct mockd_bytes events = get_event_log(run);
    const char *line = events.data, *end = line + events.size;

    for (size_t count = 0; line < end && count <= DIAGNOSES_MAX; line += strlen(line) + 1) {
        struct buffer text = {0}, named = {0};
        struct bytes diagnosis = bytes_of(line), kind, job;
        const char *what;

        bytes_next_token(&diagnosis, ' '); /* skip the timestamp */
        if (!bytes_equal_text(bytes_next_token(&diagnosis, ' '), "why"))
            continue;
        kind = bytes_next_token(&diagnosis, ' ');
        if (bytes_equal_text(kind, "events"))
            continue;
        job = bytes_next_token(&diagnosis, ':');
        what = bytes_equal_text(kind, "duplicate")  ? " was delivered twice"
               : bytes_equal_text(kind, "lost")     ? " was lost"
               : bytes_equal_text(kind, "leftover") ? " is left over"
                                                    : ""; /* the diagnosis is about a client */
        buffer_printf(&text, "%.*s%s:%.*s", BYTES_ARG(job), what, BYTES_ARG(diagnosis));
        add_symbolized_text(&named, run, count < DIAGNOSES_MAX ? text.data : "...");
        buffer_printf(out, "%-10s", count++ == 0 ? "why:" : "");
        buffer_add_wrapped_text(out, named.data, 10, LINE_WIDTH);
        buffer_add_char(out, '\n');
        buffer_fini(&text);
        buffer_fini(&named);
    }
}

/* Appends an event with its time relative to the start of the run, as --steps does. For example,
 * "1700000021.004000 A down" becomes "21.004 s  A down". Long events are truncated. */
static void add_event(struct buffer *out, const struct run *run, const char *line)
{
    enum { INDENT = 14, EVENT_SIZE = 2 * (LINE_WIDTH - INDENT) };
    int64_t at_us = strtoll(line, NULL, 10) * 1000000 + strtoll(line + strcspn(line, ".") + 1, NULL, 10);
    struct buffer event = {0};

    add_symbolized_text(&event, run, line + strcspn(line, " "));
    if (event.size > EVENT_SIZE) {
        event.size = EVENT_SIZE - 3;
        buffer_add_text(&event, "...");
    }
    buffer_printf(out, "%10.3f s ", (double)(at_us - run->start_us) / 1e6);
    buffer_add_wrapped_text(out, event.data, INDENT, LINE_WIDTH);
    buffer_add_char(out, '\n');
    buffer_fini(&event);
}

/* Returns true for a routine NEEDJOBS, which a node sends repeatedly while a client is blocked. A NEEDJOBS is
 * worth showing only if the next event reports a fault on it, such as "B->A held #1 by fault 1". */
static bool is_routine_needjobs_event(const char *event, const char *next)
{
    size_t link_size = strcspn(event, " ") + 1;

    return strncmp(event + link_size, "NEEDJOBS ", 9) == 0 &&
           (strncmp(next, event, link_size) != 0 || islower((unsigned char)next[link_size]) == 0);
}

static void add_last_events(struct buffer *out, const struct run *run)
{
    struct mockd_bytes events = get_event_log(run);
    const char *last[EVENTS_MAX], *end = events.data + events.size;
    size_t count = 0;

    for (const char *line = events.data; line < end; line += strlen(line) + 1) {
        const char *event = line + strcspn(line, " ") + 1, *next = line + strlen(line) + 1;

        next = next < end ? next + strcspn(next, " ") + 1 : "";
        if (line[0] != '#' && !is_gossip_event(event) && !is_routine_needjobs_event(event, next) &&
            strncmp(event, "why ", 4) != 0)
            last[count++ % EVENTS_MAX] = line;
    }
    if (count > 0)
        buffer_add_text(out, "last events:\n");
    for (size_t i = count > EVENTS_MAX ? count - EVENTS_MAX : 0; i < count; i++)
        add_event(out, run, last[i % EVENTS_MAX]);
}

static void add_failure(struct buffer *out, const struct report *report, const struct run *run)
{
    const struct failure *failure = &run->failure;

    add_failed_step(out, run);
    add_labeled_text(out, "error:", failure->error);
    add_labeled_text(out, "expected:", failure->expected);
    add_labeled_text(out, "got:", failure->got);
    add_labeled_text(out, "differs:", failure->difference);
    add_variables(out, run);
    add_diagnoses(out, run);
    buffer_add_text(out, "after ");
    text_add_duration(out, failure->at_us - run->start_us);
    buffer_printf(out, " of cluster time, seed %" PRIu64 "\n", report->seed);
    add_last_events(out, run);
}

void report_run(struct report *report, const struct run *run)
{
    bool is_simulated = run->target->mock != NULL;
    struct buffer text = {0};

    if (is_simulated)
        mockd_end_log(run->target->mock);
    if (run->has_failed)
        add_failure(&text, report, run);
    else
        buffer_add_bytes(&text, buffer_bytes(&run->notes));
    if (!run->has_failed && run->steps_out != NULL)
        add_diagnoses(&text, run);
    report_add(report, run->scenario, run, run->has_failed ? RESULT_FAILED : RESULT_PASSED, text.data);
    if (run->has_failed && is_simulated && report->hint.size == 0)
        add_command(&report->hint, report, "--html report.html ", run->scenario->path);
    buffer_fini(&text);
}

void report_end(struct report *report, int64_t real_us)
{
    size_t passed = report->counts[RESULT_PASSED], failed = report->counts[RESULT_FAILED],
           skipped = report->counts[RESULT_SKIPPED], count = passed + failed + skipped;
    struct buffer totals = {0};

    if (report->html == NULL && report->hint.size > 0)
        buffer_printf(&totals, "to see what the cluster did: %s\n", report->hint.data);
    buffer_printf(&totals, "%zu scenario%s: ", count, count == 1 ? "" : "s");
    text_add_duration(&totals, report->cluster_us);
    buffer_add_text(&totals, " of cluster time in ");
    text_add_duration(&totals, real_us);
    buffer_printf(&totals, " of real time\n%zu passed, %zu failed", passed, failed);
    if (skipped > 0)
        buffer_printf(&totals, ", %zu skipped", skipped);
    if (report->is_junit)
        junit_print(&report->junit_cases, real_us, report->out);
    else
        print_lines(report, "", buffer_bytes(&totals));
    buffer_fini(&totals);
    buffer_fini(&report->hint);
}
