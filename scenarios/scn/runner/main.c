/* SPDX-License-Identifier: MIT */
/* Entry point of scn. `scn run` parses all scenarios first, then runs the valid ones sequentially. */
#include "mockd/server/output_file.h"
#include "scenarios/scn/runner/html_report.h"
#include "scenarios/scn/runner/options.h"
#include "scenarios/scn/runner/page.h"
#include "scenarios/scn/runner/scenario.h"
#include "scenarios/scn/runner/scenario_files.h"
#include "scenarios/scn/runner/server_change.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

struct suite {
    const struct options *options;
    struct scenario **scenarios;
    size_t count;
    bool can_run; /* true if at least one scenario is valid and not skipped */
    struct report report;
};

/* Returns the reason why the scenario must be skipped on a real cluster, or "" if it can run. */
static const char *get_skip_reason(const struct options *options, struct scenario *scenario)
{
    const struct mockd_options *cluster = &scenario->cluster;
    const char *option = cluster->no_jitter            ? "jitter=no"
                         : cluster->no_join            ? "joined=no"
                         : cluster->link_delay_us != 0 ? "link_delay="
                         : cluster->config != NULL     ? "config."
                                                       : NULL;
    int nodes = cluster->nodes, listed, line;
    struct buffer reason = {0};

    if (options->target == NULL && options->spawn == NULL)
        return "";
    listed = options->target != NULL ? target_count_addresses(options->target) : nodes;
    if (listed != nodes)
        buffer_printf(&reason, "requires %d node%s, but --target lists %d", nodes, nodes == 1 ? "" : "s",
                      listed);
    else if (option != NULL)
        buffer_printf(&reason, "%s requires a simulated cluster", option);
    else if (scenario->mock_only_line > 0)
        buffer_printf(&reason, "line %d requires a simulated cluster", scenario->mock_only_line);
    else if (options->target != NULL && (line = scenario_find_mutating_line(scenario)) > 0)
        buffer_printf(&reason, "line %d changes server-wide state; use --spawn for a dedicated server", line);
    else if (options->timeout_us > 0 && scenario->wait_us > (double)options->timeout_us)
        buffer_printf(&reason, "waits for %.0f s, but --timeout is %.0f s", scenario->wait_us / 1e6,
                      (double)options->timeout_us / 1e6);
    return arena_move_buffer(&scenario->arena, &reason).data;
}

static void add_scenario(struct suite *suite, struct scenario *scenario)
{
    suite->scenarios = xrealloc(suite->scenarios, (suite->count + 1) * sizeof(*suite->scenarios));
    suite->scenarios[suite->count++] = scenario;
    suite->can_run |= scenario->error.size == 0 && get_skip_reason(suite->options, scenario)[0] == '\0';
}

static void load_scenarios_from_path(struct suite *suite, const char *path)
{
    struct files files = {0};
    int rc = files_add(&files, path);

    for (size_t i = 0; i < files.count; i++)
        add_scenario(suite, load_scenario(files.paths[i]));
    if (rc != 0)
        add_scenario(suite, make_invalid_scenario(path, strerror(rc)));
    else if (files.count == 0)
        add_scenario(suite, make_invalid_scenario(path, "directory contains no .scn files"));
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
        return target_spawn_cluster(options->spawn, cluster.nodes, error);
    cluster.seed = seed;
    cluster.on_event = report_event;
    cluster.event_ctx = &suite->report;
    return target_mock_new(&cluster, options->uses_libevent, error);
}

static void run_or_skip_scenario(struct suite *suite, struct scenario *scenario)
{
    const struct options *options = suite->options;
    const char *skip = scenario->error.size == 0 ? get_skip_reason(options, scenario) : "";
    uint64_t seed = options->seed > 0            ? options->seed
                    : scenario->cluster.seed > 0 ? scenario->cluster.seed
                                                 : 1;
    struct run run = {.steps_out = options->show_steps ? options->out : NULL,
                      .timeout_us = options->timeout_us};
    struct buffer error = {0};
    struct target *target = NULL;

    if (skip[0] != '\0') {
        report_add(&suite->report, scenario, NULL, RESULT_SKIPPED, skip);
        return;
    }
    report_start(&suite->report, scenario, seed);
    if (scenario->error.size == 0)
        target = open_target(suite, scenario, seed, &error);
    if (target == NULL) {
        report_add(&suite->report, scenario, NULL, RESULT_FAILED,
                   scenario->error.size > 0 ? scenario->error.data : error.data);
    } else {
        run_scenario(&run, scenario, target);
        report_run(&suite->report, &run);
        run_fini(&run);
    }
    target_free(target);
    buffer_fini(&error);
}

static int report_write_error(const char *path, const char *error)
{
    fprintf(stderr, "scn: cannot write %s: %s\n", path, error);
    return EXIT_INVALID;
}

/* Checks that the --target cluster is usable, unless there are no scenarios to run. If the check fails,
 * reports a single failure and returns false. */
static bool prepare_target(struct suite *suite)
{
    const struct options *options = suite->options;
    const struct scenario no_scenario = {.path = options->target};
    struct buffer error = {0};
    int64_t deleted = 0;

    if (options->target != NULL && suite->can_run)
        deleted = target_prepare_real_cluster(options->target, options->delete_jobs, &error);
    if (deleted > 0)
        fprintf(stderr, "scn: deleted %" PRId64 " existing job%s\n", deleted, deleted == 1 ? "" : "s");
    if (deleted >= 0)
        return true;
    report_start(&suite->report, &no_scenario, 1);
    report_add(&suite->report, &no_scenario, NULL, RESULT_FAILED, error.data);
    buffer_fini(&error);
    return false;
}

static int run_suite(struct suite *suite)
{
    const struct options *options = suite->options;
    int64_t start_us = real_now_us();
    struct report *report = &suite->report;
    struct output log = {0}, html = {0};
    const char *error;
    int code;

    if (options->log != NULL && (error = output_open(&log, options->log, &output_event_log)) != NULL)
        return report_write_error(options->log, error);
    report->log = log.file;
    if (options->html != NULL &&
        (error = html_report_open(&html, options->html, page_html, page_size)) != NULL)
        return report_write_error(options->html, error);
    report->html = html.file;
    if (prepare_target(suite))
        for (size_t i = 0; i < suite->count; i++)
            run_or_skip_scenario(suite, suite->scenarios[i]);
    report_end(report, real_now_us() - start_us);
    code =
        report->counts[RESULT_FAILED] > 0 || report->counts[RESULT_PASSED] == 0 ? EXIT_FAILED : EXIT_PASSED;
    if (report->counts[RESULT_SKIPPED] == suite->count)
        fputs("scn: no scenarios were run\n", stderr);
    if (log.file != NULL && (error = output_close(&log)) != NULL)
        code = report_write_error(options->log, error);
    if (html.file != NULL)
        html_report_end(html.file, options->table);
    if (html.file != NULL && (error = output_close(&html)) != NULL)
        code = report_write_error(options->html, error);
    return code;
}

/* Returns true if `out` is a color terminal and NO_COLOR is unset or empty (see https://no-color.org). */
static bool should_use_color(FILE *out)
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
                                     .use_color = !options->is_junit && should_use_color(options->out)}};
    int code;

    for (int i = 0; i < options->file_count; i++)
        load_scenarios_from_path(&suite, options->files[i]);
    code = run_suite(&suite);
    for (size_t i = 0; i < suite.count; i++)
        scenario_free(suite.scenarios[i]);
    free(suite.scenarios);
    return code;
}

static int run_command(int argc, char **argv)
{
    struct options options;

    if (argc > 1 && strcmp(argv[1], "survive") == 0)
        return survive_main(argv + 1, run_files);
    if (argc > 1 && strcmp(argv[1], "sweep") == 0)
        return sweep_main(argv + 1);
    if (argc > 1 && strcmp(argv[1], "bench") == 0)
        return bench_main(argv + 1);
    if (!options_parse(&options, argv, stderr))
        return EXIT_INVALID;
    if (options.show_help)
        options_help(stdout);
    else if (options.show_version)
        printf("scn %s\n", SCN_VERSION);
    else
        return run_files(&options);
    return EXIT_PASSED;
}

/* Exits with an error if writing to stdout fails, so that truncated results are not mistaken for success. */
int main(int argc, char **argv)
{
    int code = run_command(argc, argv);

    return fflush(stdout) == 0 && !ferror(stdout) ? code : report_write_error("the results", strerror(errno));
}
