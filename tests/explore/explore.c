/* SPDX-License-Identifier: MIT */
/* Worker processes take seed after seed. This process shortens the scenarios that fail. */
#include "mockd/base/words.h"
#include "mockd/mockd.h"
#include "mockd/server/output_file.h"
#include "scenarios/scn/runner/options.h"
#include "scenarios/scn/runner/process_pool.h"
#include "tests/explore/generator.h"
#include "tests/explore/trial.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define DEFAULT_DURATION_US 60000000

enum { FOUND_MAX = 100 };

struct explore_options {
    struct seeds {
        uint64_t from, to;
    } seeds;
    int64_t duration_us; /* of real time; 0: until all seeds were tried */
    uint64_t jobs;
    const char *dir;
    bool ends_early;  /* at the first failure */
    bool is_as_drawn; /* do not shorten scenarios */
    bool shows_help;
};

struct found {
    struct verdict verdict;
    uint64_t count; /* of seeds */
};

struct exploration {
    struct explore_options options;
    int64_t start_us;
    struct found found[FOUND_MAX];
    size_t found_count;
};

/* ---- The command line ---- */

static bool read_seeds(const char *value, void *field)
{
    struct seeds *seeds = field;
    struct cursor cursor = {.at = value, .end = value + strlen(value)};
    int64_t from, to;

    if (!cursor_take_integer(&cursor, &from) || !cursor_take(&cursor, ".."))
        return false;
    *seeds = (struct seeds){(uint64_t)from, UINT64_MAX};
    if (cursor_is_at_end(&cursor))
        return from > 0;
    if (!cursor_take_integer(&cursor, &to) || !cursor_is_at_end(&cursor))
        return false;
    seeds->to = (uint64_t)to;
    return from > 0 && from <= to;
}

/* clang-format off */
static const struct cli_option table[] = {
    {"--seeds",    "FROM..TO", "a range such as 1..5000 or 1..", "try these seeds; without TO all from FROM on (1..)", read_seeds, offsetof(struct explore_options, seeds)},
    {"--budget",      "DURATION", "a duration such as 10m",         "stop after this time (1m, unless there is a last seed)", option_read_duration, offsetof(struct explore_options, duration_us)},
    {"--jobs",     "N",        "a number from 1 to 1024",        "run so many processes (one for each processor)", option_read_jobs, offsetof(struct explore_options, jobs)},
    {"--output-dir",     "DIR",   "a folder to write to",           "write the scenarios that fail to this folder (.)", option_read_dir, offsetof(struct explore_options, dir)},
    {"--first",    NULL,       NULL,                             "end at the first failure", NULL, offsetof(struct explore_options, ends_early)},
    {"--as-drawn", NULL,       NULL,                             "do not make scenarios shorter", NULL, offsetof(struct explore_options, is_as_drawn)},
    {"--help",     NULL,       NULL,                             "print this help", NULL, offsetof(struct explore_options, shows_help)},
    {0},
};
/* clang-format on */

static const struct cli cli = {"explore", table, CLI_NO_OPERANDS};

static int print_help(void)
{
    puts("usage: explore [OPTION ...]\n"
         "\n"
         "Draws scenarios at random and runs them. Makes each that fails as short as it\n"
         "can, and writes it to a file for `scn run`. Exit status: 0 if nothing failed, 1\n"
         "if something did.\n"
         "\n"
         "Options:\n");
    cli_print_options(&cli, stdout);
    return 0;
}

/* Returns false if the scenario of this seed fails. */
static bool try_seed(void *ctx, uint64_t seed)
{
    struct choices choices = choices_of_seed(seed);
    struct buffer scenario = {0};
    struct verdict verdict;

    generator_scenario(&choices, &scenario);
    trial_run(&scenario, TRIAL_US, &verdict);
    buffer_fini(&scenario);
    choices_fini(&choices);
    return verdict.name[0] == '\0';
}

/* ---- Findings ---- */

/* A scenario that fails. */
struct finding {
    struct buffer scenario;
    struct verdict verdict;
};

static void write_file(const char *path, const struct finding *finding)
{
    static const struct output_kind kind = {"^# [^\n]*\n# Found by explore[.]\n",
                                            "the file exists, and was not found by explore"};
    struct output output;
    const char *problem = output_open(&output, path, &kind);

    if (problem == NULL) {
        fprintf(output.file, "# %s\n# Found by explore.\n%s", finding->verdict.title, finding->scenario.data);
        problem = output_close(&output);
    }
    if (problem != NULL)
        fprintf(stderr, "explore: cannot write %s: %s\n", path, problem);
}

/* Takes the candidate's scenario, and returns true, if it is not longer and fails in the same way. */
static bool fails_alike(void *ctx, struct choices *candidate)
{
    struct finding *shortest = ctx, finding = {.verdict = shortest->verdict};
    bool is_same;

    generator_scenario(candidate, &finding.scenario);
    candidate->count = candidate->at < candidate->count ? candidate->at : candidate->count;
    is_same = bytes_equal(buffer_bytes(&finding.scenario), buffer_bytes(&shortest->scenario));
    if (!is_same && count_lines(&finding.scenario) <= count_lines(&shortest->scenario)) {
        trial_run_apart(&finding.scenario, &finding.verdict);
        is_same = strcmp(finding.verdict.title, shortest->verdict.title) == 0;
    }
    if (!is_same) {
        buffer_fini(&finding.scenario);
        return false;
    }
    buffer_fini(&shortest->scenario);
    *shortest = finding;
    return true;
}

/* Writes the scenario as it was made, in case this process is ended early. Then replaces it by a short one
 * that fails in the same way. */
static void write_short(const struct exploration *exploration, struct choices *choices, uint64_t seed,
                        struct finding *finding)
{
    struct buffer path = {0};

    buffer_printf(&path, "%s/%s-%" PRIu64 ".scn", exploration->options.dir, finding->verdict.name, seed);
    write_file(path.data, finding);
    if (!exploration->options.is_as_drawn) {
        choices->is_random = false;
        shrink(choices, fails_alike, finding);
        write_file(path.data, finding);
    }
    printf("\r%s  %s\n", path.data, finding->verdict.title);
    fflush(stdout);
    buffer_fini(&path);
}

/* Repeats the seed at which a worker has ended. */
static void report_seed(void *ctx, uint64_t seed)
{
    struct exploration *exploration = ctx;
    struct choices choices = choices_of_seed(seed);
    struct finding finding = {0};
    size_t same = 0;

    generator_scenario(&choices, &finding.scenario);
    trial_run_apart(&finding.scenario, &finding.verdict);
    if (finding.verdict.name[0] == '\0')
        finding.verdict =
            (struct verdict){"fails-sometimes", "This scenario has failed, but not when it was repeated."};
    while (same < exploration->found_count &&
           strcmp(exploration->found[same].verdict.title, finding.verdict.title) != 0)
        same++;
    if (same < exploration->found_count) {
        exploration->found[same].count++;
    } else {
        write_short(exploration, &choices, seed, &finding);
        if (exploration->found_count < FOUND_MAX)
            exploration->found[exploration->found_count++] = (struct found){finding.verdict, 1};
    }
    buffer_fini(&finding.scenario);
    choices_fini(&choices);
}

/* ---- The command ---- */

static void show_progress(void *ctx, uint64_t tried)
{
    const struct exploration *exploration = ctx;
    int64_t real_us = real_now_us() - exploration->start_us;

    if (!isatty(STDOUT_FILENO))
        return;
    printf("\r%" PRIu64 " seeds, %" PRIu64 " a second", tried,
           tried * 1000000 / (uint64_t)(real_us > 0 ? real_us : 1));
    fflush(stdout);
}

int main(int argc, char **argv)
{
    struct exploration exploration = {
        .options = {.seeds = {1, UINT64_MAX}, .jobs = process_pool_default_size(), .dir = "."},
        .start_us = real_now_us(),
    };
    struct explore_options *options = &exploration.options;
    struct process_pool processes = {
        .ctx = &exploration, .try = try_seed, .on_failure = report_seed, .on_progress = show_progress};
    struct buffer time = {0};
    int64_t tried;

    if (cli_parse(&cli, options, argv + 1, stderr) < 0)
        return EXIT_INVALID;
    if (options->shows_help)
        return print_help();
    if (options->duration_us == 0 && options->seeds.to == UINT64_MAX)
        options->duration_us = DEFAULT_DURATION_US;
    processes.count = options->jobs;
    processes.ends_early = options->ends_early;
    processes.over_at_us = options->duration_us > 0 ? exploration.start_us + options->duration_us : 0;
    tried = process_pool_run(&processes, options->seeds.from, options->seeds.to);
    if (tried < 0)
        return EXIT_INVALID;
    text_add_duration(&time, real_now_us() - exploration.start_us);
    printf("\r%" PRId64 " seeds in %s: %s\n", tried, time.data,
           exploration.found_count == 0 ? "nothing found" : "");
    for (size_t i = 0; i < exploration.found_count; i++)
        printf("  %6" PRIu64 "  %s\n", exploration.found[i].count, exploration.found[i].verdict.title);
    buffer_fini(&time);
    return exploration.found_count > 0;
}
