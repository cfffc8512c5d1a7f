/* SPDX-License-Identifier: MIT */
/* scn: parses all scenarios, then runs those without errors, one after the other. */
#include "mockd/server/output_file.h"
#include "scenarios/scn/runner/files.h"
#include "scenarios/scn/runner/html_report.h"
#include "scenarios/scn/runner/options.h"
#include "scenarios/scn/runner/page.h"
#include "scenarios/scn/runner/scenario.h"
#include "scenarios/scn/runner/server_change.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

struct suite {
    const struct options *options;
    struct scenario **scenarios;
    size_t count;
    bool can_run; /* one of them at least is neither invalid nor skipped */
    struct report report;
};

/* Returns why the scenario cannot run on a real cluster, or "". */
static const char *find_skip(const struct options *options, struct scenario *scenario)
{
    const struct mockd_options *cluster = &scenario->cluster;
    const char *option = cluster->no_jitter            ? "jitter=off"
                         : cluster->no_join            ? "joined=no"
                         : cluster->link_delay_us != 0 ? "link_delay="
                         : cluster->config != NULL     ? "config."
                                                       : NULL; /* the first that a real cluster cannot have */
    int nodes = cluster->nodes, named, line;
    struct buffer why = {0};

    if (options->target == NULL && options->spawn == NULL)
        return "";
    named = options->target != NULL ? target_count_addresses(options->target) : nodes;
    if (named != nodes)
        buffer_printf(&why, "needs %d node%s, --target names %d", nodes, nodes == 1 ? "" : "s", named);
    else if (option != NULL)
        buffer_printf(&why, "%s needs a simulated cluster", option);
    else if (scenario->mock_only_line > 0)
        buffer_printf(&why, "line %d needs a simulated cluster", scenario->mock_only_line);
    else if (options->target != NULL && (line = server_change_line(scenario)) > 0)
        buffer_printf(
            &why, "line %d changes the server for all clients; --spawn runs it on a server of its own", line);
    else if (options->timeout_us > 0 && scenario->wait_us > (double)options->timeout_us)
        buffer_printf(&why, "waits for %.0f s, --timeout allows %.0f s", scenario->wait_us / 1e6,
                      (double)options->timeout_us / 1e6);
    return arena_take(&scenario->arena, &why).data;
}

static void add_scenario(struct suite *suite, struct scenario *scenario)
{
    suite->scenarios = xrealloc(suite->scenarios, (suite->count + 1) * sizeof(*suite->scenarios));
    suite->scenarios[suite->count++] = scenario;
    suite->can_run |= scenario->error.size == 0 && find_skip(suite->options, scenario)[0] == '\0';
}

/* Loads a file, or all scenarios in a folder. */
static void load(struct suite *suite, const char *path)
{
    struct files files = {0};
    int rc = files_add(&files, path);

    for (size_t i = 0; i < files.count; i++)
        add_scenario(suite, load_scenario(files.paths[i]));
    if (rc != 0)
        add_scenario(suite, invalid_scenario(path, strerror(rc)));
    else if (files.count == 0)
        add_scenario(suite, invalid_scenario(path, "there are no scenarios in this folder"));
    files_fini(&files);
}

static struct target *open_target(struct suite *suite, const struct scenario *scenario, uint64_t seed,
                                  struct buffer *error)
{
    const struct options *options = suite->options;
    struct mockd_options cluster = scenario->cluster;

    if (options->target != NULL)
        return target_real_new(options->target, error);
    if (options->spawn != NULL)
        return target_spawn_new(options->spawn, cluster.nodes, error);
    cluster.seed = seed;
    cluster.on_event = report_event;
    cluster.event_ctx = &suite->report;
    return target_mock_new(&cluster, options->uses_libevent, error);
}

static void run_or_skip(struct suite *suite, struct scenario *scenario)
{
    const struct options *options = suite->options;
    const char *skip = scenario->error.size == 0 ? find_skip(options, scenario) : "";
    uint64_t seed = options->seed > 0            ? options->seed
                    : scenario->cluster.seed > 0 ? scenario->cluster.seed
                                                 : 1;
    struct run run = {.steps_out = options->shows_steps ? options->out : NULL,
                      .timeout_us = options->timeout_us};
    struct buffer why = {0};
    struct target *target = NULL;

    if (skip[0] != '\0') {
        report_add(&suite->report, scenario, NULL, RESULT_SKIPPED, skip);
        return;
    }
    report_start(&suite->report, scenario, seed);
    if (scenario->error.size == 0)
        target = open_target(suite, scenario, seed, &why);
    if (target == NULL) {
        report_add(&suite->report, scenario, NULL, RESULT_FAILED,
                   scenario->error.size > 0 ? scenario->error.data : why.data);
    } else {
        run_scenario(&run, scenario, target);
        report_run(&suite->report, &run);
        run_fini(&run);
    }
    target_free(target);
    buffer_fini(&why);
}

static int cannot_write(const char *path, const char *problem)
{
    fprintf(stderr, "scn: cannot write %s: %s\n", path, problem);
    return EXIT_INVALID;
}

/* Looks whether scenarios can run on the cluster of --target, if there are any to run. If they cannot, that
 * is the only result. */
static bool prepare_target(struct suite *suite)
{
    const struct options *options = suite->options;
    const struct scenario no_scenario = {.path = options->target};
    struct buffer error = {0};
    int64_t deleted = 0;

    if (options->target != NULL && suite->can_run)
        deleted = target_real_prepare(options->target, options->deletes_jobs, &error);
    if (deleted > 0)
        fprintf(stderr, "scn: deleted %" PRId64 " job%s of the cluster\n", deleted, deleted == 1 ? "" : "s");
    if (deleted >= 0)
        return true;
    report_start(&suite->report, &no_scenario, 1);
    report_add(&suite->report, &no_scenario, NULL, RESULT_FAILED, error.data);
    buffer_fini(&error);
    return false;
}

static int run_all(struct suite *suite)
{
    const struct options *options = suite->options;
    int64_t start_us = real_now_us();
    struct report *report = &suite->report;
    struct output log = {0}, html = {0};
    const char *problem;
    int code;

    if (options->log != NULL && (problem = output_open(&log, options->log, &output_event_log)) != NULL)
        return cannot_write(options->log, problem);
    report->log = log.file;
    if (options->html != NULL &&
        (problem = html_report_open(&html, options->html, page_html, page_size)) != NULL)
        return cannot_write(options->html, problem);
    report->html = html.file;
    if (prepare_target(suite))
        for (size_t i = 0; i < suite->count; i++)
            run_or_skip(suite, suite->scenarios[i]);
    report_end(report, real_now_us() - start_us);
    code =
        report->counts[RESULT_FAILED] > 0 || report->counts[RESULT_PASSED] == 0 ? EXIT_FAILED : EXIT_PASSED;
    if (report->counts[RESULT_SKIPPED] == suite->count)
        fputs("scn: no scenario was run\n", stderr);
    if (log.file != NULL && (problem = output_close(&log)) != NULL)
        code = cannot_write(options->log, problem);
    if (html.file != NULL)
        html_report_end(html.file, options->table);
    if (html.file != NULL && (problem = output_close(&html)) != NULL)
        code = cannot_write(options->html, problem);
    return code;
}

/* See https://no-color.org. */
static bool wants_colours(FILE *out)
{
    const char *no_color = getenv("NO_COLOR"), *term = getenv("TERM");

    return isatty(fileno(out)) && (no_color == NULL || no_color[0] == '\0') && term != NULL &&
           strcmp(term, "dumb") != 0;
}

static int run_files(const struct options *options)
{
    struct suite suite = {.options = options,
                          .report = {.out = options->out,
                                     .is_junit = options->is_junit,
                                     .is_quiet = options->is_quiet,
                                     .uses_libevent = options->uses_libevent,
                                     .has_colours = !options->is_junit && wants_colours(options->out)}};
    int code;

    for (int i = 0; i < options->file_count; i++)
        load(&suite, options->files[i]);
    code = run_all(&suite);
    for (size_t i = 0; i < suite.count; i++)
        scenario_free(suite.scenarios[i]);
    free(suite.scenarios);
    return code;
}

static int run_command(int argc, char **argv)
{
    struct options options;

    if (argc > 1 && strcmp(argv[1], "survive") == 0)
        return survive(argv + 1, run_files);
    if (argc > 1 && strcmp(argv[1], "sweep") == 0)
        return sweep(argv + 1);
    if (argc > 1 && strcmp(argv[1], "bench") == 0)
        return bench(argv + 1);
    if (argc > 1 && strcmp(argv[1], "proxy") == 0)
        return proxy(argv + 1);
    if (!options_parse(&options, argv, stderr))
        return EXIT_INVALID;
    if (options.shows_help)
        options_help(stdout);
    else if (options.shows_version)
        printf("scn %s\n", SCN_VERSION);
    else
        return run_files(&options);
    return EXIT_PASSED;
}

/* Nobody may take results for complete that are not. */
int main(int argc, char **argv)
{
    int code = run_command(argc, argv);

    return fflush(stdout) == 0 && !ferror(stdout) ? code : cannot_write("the results", strerror(errno));
}
