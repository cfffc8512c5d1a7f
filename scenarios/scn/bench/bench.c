/* SPDX-License-Identifier: MIT */
/* Implements `scn bench`, which reports the client library's instruction count for each scenario line. */
#include "mockd/server/output_file.h"
#include "scenarios/scn/bench/measure.h"
#include "scenarios/scn/runner/scenario_files.h"

#include <inttypes.h>
#include <stdlib.h>

struct bench_options {
    const char *compare; /* NAME=VALUE argument of --compare, or NULL */
    struct measure_options measure;
    bool show_help;
};

static bool parse_client_option(const char *value, void *field)
{
    bool is_first = *(const char **)field == NULL;

    return is_first && cli_parse_string(value, field) &&
           run_set_client_option(&(struct disq_options){0}, value);
}

static bool parse_profile_path(const char *value, void *field)
{
    static const struct output_kind profile = {"^# callgrind format\n", "file exists and is not a profile"};

    return cli_parse_string(value, field) && output_check(value, &profile) == NULL;
}

/* clang-format off */
static const struct cli_option table[] = {
    {"--compare",  "OPTION=VALUE", "a `client` option with a valid value, such as count_origins=yes (only one --compare is allowed; booleans are yes or no; see docs/scenarios.md)", "measure again with this option set on every client, and show the difference", parse_client_option, offsetof(struct bench_options, compare)},
    {"--profile",  "FILE",         "a new file or an existing callgrind profile", "save the profile of the last run, for callgrind_annotate or KCachegrind", parse_profile_path, offsetof(struct bench_options, measure.profile)},
    {"--transport", "NAME",        "memory or libevent", OPTION_TRANSPORT_HELP, option_parse_transport, offsetof(struct bench_options, measure.uses_libevent)},
    {"--help",     NULL,           NULL,     "print this help", NULL, offsetof(struct bench_options, show_help)},
    {0},
};
/* clang-format on */

static const struct cli cli = {"scn", table, CLI_OPERANDS};

static int print_help(void)
{
    puts("usage: scn bench [OPTION ...] FILE ...\n"
         "\n"
         "Counts the instructions that the C client library executes for each line of a\n"
         "scenario. The cluster, the transport and scn itself are not counted. The same\n"
         "build gives the same counts on every run. Requires valgrind.\n"
         "\n"
         "Exit status: 0 on success; 1 if a scenario failed; 2 if it cannot be measured.\n"
         "\n"
         "Options:\n");
    cli_print_options(&cli, stdout);
    return EXIT_PASSED;
}

static double compute_ratio(int64_t a, int64_t b)
{
    return (double)a / (double)b;
}

/* Prints the numeric columns of one row. `after` points to the count with --compare applied, or is NULL. */
static void print_counts(int64_t hits, int64_t count, const int64_t *after, int64_t total)
{
    printf(" %6" PRId64, hits);
    if (count == 0 && (after == NULL || *after == 0))
        printf("%*s", after == NULL ? 30 : 42, "");
    else if (after == NULL)
        printf(" %12" PRId64 " %9.1f %6.1f", count, compute_ratio(count, hits),
               100 * compute_ratio(count, total));
    else
        printf(" %10" PRId64 " %10" PRId64 " %+10" PRId64 " %+8.1f", count, *after, *after - count,
               compute_ratio(*after - count, hits));
}

static void print_table(const struct scenario *scenario, const struct measurement *base,
                        const struct measurement *compared)
{
    int last_line = scenario->steps[scenario->step_count - 1].line;
    struct bytes source = scenario->source;

    printf("Line   Hits %s  Line contents\n",
           compared == NULL ? "Instructions   Per hit      %" : "       Off         On Difference  Per hit");
    for (int line = 1; source.size > 0; line++) {
        struct bytes text = bytes_next_token(&source, '\n');

        printf("%4d", line);
        if (line <= last_line && base->lines[line].hits > 0)
            print_counts(base->lines[line].hits, base->lines[line].instructions,
                         compared != NULL ? &compared->lines[line].instructions : NULL, base->instructions);
        else if (text.size > 0)
            printf("%*s", compared == NULL ? 37 : 49, "");
        fputs(text.size > 0 ? "  " : "", stdout);
        text_print(text, stdout);
        putchar('\n');
    }
}

static void print_totals(const struct measurement *base, const struct measurement *compared)
{
    int64_t off = base->instructions, on = compared != NULL ? compared->instructions : 0;
    struct buffer time = {0};

    printf("\nTotal:   %" PRId64 " instructions", off);
    if (compared != NULL)
        printf(" off, %" PRId64 " on, %+" PRId64 " (%+.2f %%)", on, on - off,
               100 * compute_ratio(on - off, off));
    if (base->jobs > 0)
        printf("\nPer job: %.1f instructions", compute_ratio(off, base->jobs));
    if (base->jobs > 0 && compared != NULL && compared->jobs > 0)
        printf(" off, %.1f on, %+.1f", compute_ratio(on, compared->jobs),
               compute_ratio(on, compared->jobs) - compute_ratio(off, base->jobs));
    if (base->jobs > 0)
        printf(" (%" PRId64 " job%s)", base->jobs, base->jobs == 1 ? "" : "s");
    text_add_duration(&time, base->cluster_us);
    buffer_add_text(&time, " of cluster time");
    if (compared != NULL) {
        buffer_add_text(&time, " off, ");
        text_add_duration(&time, compared->cluster_us);
        buffer_add_text(&time, " on");
    }
    printf("\nElapsed: %s\n\n", time.data);
    buffer_fini(&time);
}

static int benchmark_scenario_file(const struct bench_options *options, const char *path)
{
    struct scenario *scenario = load_scenario(path);
    struct measurement base = {0}, second = {0}, *compared = options->compare != NULL ? &second : NULL;
    struct measure_options compare_options = options->measure;
    int code = measure_scenario(&base, scenario, &options->measure);

    compare_options.client_option = options->compare;
    if (code == EXIT_PASSED && compared != NULL)
        code = measure_scenario(compared, scenario, &compare_options);
    if (code == EXIT_PASSED) {
        printf("File: %s\nUnit: instructions in the client library\n", path);
        if (compared != NULL)
            printf("Off:  as written\nOn:   with %s\n", options->compare);
        putchar('\n');
        print_table(scenario, &base, compared);
        print_totals(&base, compared);
        fflush(stdout);
    }
    free(base.lines);
    free(second.lines);
    scenario_free(scenario);
    return code;
}

int bench_main(char **argv)
{
    struct bench_options options = {.measure = {.client_option = "", .profile = "/dev/null"}};
    int count, code = EXIT_PASSED;

    if (argv[1] != NULL && strcmp(argv[1], MEASURE_CHILD) == 0 && argv[2] != NULL && argv[3] != NULL)
        return measure_child_main(argv[2], argv[3]);
    if ((count = cli_parse(&cli, &options, argv + 1, stderr)) < 0)
        return EXIT_INVALID;
    if (options.show_help)
        return print_help();
    if (count == 0) {
        fputs("scn: expected a scenario file; see scn bench --help\n", stderr);
        return EXIT_INVALID;
    }
    for (int i = 0; i < count && code == EXIT_PASSED; i++)
        code = benchmark_scenario_file(&options, argv[i + 1]);
    return code;
}
