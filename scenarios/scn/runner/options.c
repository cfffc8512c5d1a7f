/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/runner/options.h"

#include "mockd/base/duration.h"
#include "scenarios/scn/runner/html_report.h"
#include "scenarios/scn/runner/steps.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define TIMEOUT_US 60000000

bool option_read_number(const char *value, void *field)
{
    uint64_t *number = field;
    char *end;

    errno = 0;
    *number = strtoull(value, &end, 10);
    return is_digit(value[0]) && *end == '\0' && errno == 0 && *number > 0;
}

bool option_read_jobs(const char *value, void *field)
{
    return option_read_number(value, field) && *(uint64_t *)field <= JOBS_MAX;
}

bool option_read_faults(const char *value, void *field)
{
    return option_read_number(value, field) && *(uint64_t *)field <= 2;
}

static bool read_timeout(const char *value, void *field)
{
    return duration_parse(bytes_of(value), field);
}

bool option_read_duration(const char *value, void *field)
{
    return read_timeout(value, field) && *(int64_t *)field > 0;
}

/* Creates the folder, so that what is found after hours can be written. */
bool option_read_dir(const char *value, void *field)
{
    *(const char **)field = value;
    return (mkdir(value, 0777) == 0 || errno == EEXIST) && access(value, W_OK | X_OK) == 0;
}

/* Before hours of work, not after them. */
bool option_read_html(const char *value, void *field)
{
    return cli_read_text(value, field) && html_report_check(value) == NULL;
}

bool option_read_junit(const char *value, void *field)
{
    *(bool *)field = strcmp(value, "junit") == 0;
    return strcmp(value, "junit") == 0 || strcmp(value, "plain") == 0;
}

bool option_read_transport(const char *value, void *field)
{
    *(bool *)field = strcmp(value, "libevent") == 0;
    return strcmp(value, "libevent") == 0 || strcmp(value, "memory") == 0;
}

static bool read_target(const char *value, void *field)
{
    return cli_read_text(value, field) && target_count_addresses(value) > 0;
}

/* clang-format off */
static const struct cli_option table[] = {
    {"--seed",       "N",               "a number from 1 on",               "seed of the simulation, instead of the scenario's (or 1)", option_read_number, offsetof(struct options, seed)},
    {"--format",     "plain|junit",     "plain or junit",                   "format of the results (plain)", option_read_junit, offsetof(struct options, is_junit)},
    {"--target",     "HOST:PORT,...",   "addresses such as 127.0.0.1:7711", "run on this real cluster, which must not hold jobs", read_target, offsetof(struct options, target)},
    {"--delete-jobs", NULL,             NULL,                               "first delete all jobs of the cluster of --target", NULL, offsetof(struct options, deletes_jobs)},
    {"--spawn",      "COMMAND",         "a command",                        "start a real cluster for each scenario: {n} nodes from port {port} on", cli_read_text, offsetof(struct options, spawn)},
    {"--log",        "FILE",            "a file",                           "write all events of the simulated clusters to a file", cli_read_text, offsetof(struct options, log)},
    {"--html",       "FILE",            OPTION_HTML,                        "write a report that also shows what the clusters did, for browsers", option_read_html, offsetof(struct options, html)},
    {"--timeout",    "DURATION",        "a duration such as 60s",           "fail scenarios that take more real time (60s; 0s: no limit)", read_timeout, offsetof(struct options, timeout_us)},
    {"--steps",      NULL,              NULL,                               "print each step as it runs, with its time and its reply", NULL, offsetof(struct options, shows_steps)},
    {"--quiet",      NULL,              NULL,                               "print only failures and totals; junit has all", NULL, offsetof(struct options, is_quiet)},
    {"--transport",  "NAME",            "memory or libevent",               OPTION_TRANSPORT_HELP, option_read_transport, offsetof(struct options, uses_libevent)},
    {"--help",       NULL,              NULL,                               "print this help", NULL, offsetof(struct options, shows_help)},
    {"--version",    NULL,              NULL,                               "print the version", NULL, offsetof(struct options, shows_version)},
    {0},
};
/* clang-format on */

static const struct cli cli = {"scn", table, CLI_OPERANDS};

static bool fail(FILE *errors, const char *format, const char *what)
{
    fputs("scn: ", errors);
    fprintf(errors, format, what); /* NOLINT: one of the literals below */
    fputc('\n', errors);
    return false;
}

/* Finds arguments that are missing and options that exclude each other. */
static bool check(const struct options *options, FILE *errors)
{
    bool is_real = options->target != NULL || options->spawn != NULL;

    if (options->file_count == 0)
        return fail(errors, "%s", "expected files or folders with scenarios; see scn --help");
    if (options->is_junit && options->shows_steps)
        return fail(errors, "%s", "--format junit excludes --steps");
    if (options->target != NULL && options->spawn != NULL)
        return fail(errors, "%s", "--target and --spawn exclude each other");
    if (options->deletes_jobs && options->target == NULL)
        return fail(errors, "%s", "--delete-jobs needs --target");
    if (is_real && options->log != NULL)
        return fail(errors, "%s", "--log needs simulated clusters: omit --target and --spawn");
    if (is_real && options->uses_libevent)
        return fail(errors, "%s", "--transport libevent needs simulated clusters: omit --target and --spawn");
    return true;
}

bool options_parse(struct options *options, char **argv, FILE *errors)
{
    int count;

    *options = (struct options){.files = argv + 2, .timeout_us = TIMEOUT_US, .out = stdout};
    count = cli_parse(&cli, options, argv + 1, errors);
    if (count < 0)
        return false;
    options->file_count = count - 1;
    if (count > 0 && strcmp(argv[1], "run") != 0)
        return fail(errors, "expected run, survive, sweep, bench or proxy, got %s", argv[1]);
    if (options->shows_help || options->shows_version)
        return true;
    if (count == 0)
        return fail(errors, "%s", "expected run, survive, sweep, bench or proxy (see scn --help)");
    return check(options, errors);
}

static void print_usage(const char *usage, FILE *out)
{
    struct buffer text = {0};

    buffer_add_text(&text, "  ");
    buffer_add_wrapped(&text, usage, 6, TEXT_WIDTH);
    fprintf(out, "%s\n", text.data);
    buffer_fini(&text);
}

void options_print_docs_dir(FILE *out)
{
    /* Relative to the executable: release archive; wheel, npm package or image; cmake --install; build tree.
     */
    static const char *const dirs[] = {"docs", "../docs", "../share/doc/mockd", "../../../docs"};
    char *self = realpath("/proc/self/exe", NULL), *found = NULL;

    for (size_t i = 0; self != NULL && found == NULL && i < sizeof(dirs) / sizeof(dirs[0]); i++) {
        struct buffer path = {0};

        buffer_printf(&path, "%.*s/%s/scenarios.md", (int)(strrchr(self, '/') - self), self, dirs[i]);
        found = realpath(path.data, NULL);
        buffer_fini(&path);
    }
    if (found != NULL)
        fprintf(out, "\nThe docs/ files are in:\n  %.*s\n", (int)(strrchr(found, '/') - found), found);
    else
        fputs("\nThe docs/ files are included in the source tree and the release packages.\n", out);
    free(found);
    free(self);
}

void options_help(FILE *out)
{
    fputs("usage: scn run [OPTION ...] FILE|DIR ...\n"
          "       scn survive [OPTION ...] FILE\n"
          "       scn sweep [OPTION ...] -- COMMAND [ARGUMENT ...]\n"
          "       scn bench [OPTION ...] FILE ...\n"
          "       scn proxy --spawn COMMAND\n"
          "\n"
          "`scn run` runs scenarios (.scn files), each on its own simulated Disque cluster.\n"
          "docs/scenarios.md explains how to write one. `scn survive` runs a scenario with\n"
          "each fault at each moment. `scn sweep` runs a test of your client, each time\n"
          "with another fault. `scn bench` counts the instructions of the C client library.\n"
          "`scn proxy` starts a real server for fixtures. These have options of their own:\n"
          "see scn sweep --help.\n"
          "\n"
          "Exit status: 0 if no scenario failed; 1 if one failed or has an error, or if\n"
          "all were skipped; 2 if the command line is invalid.\n"
          "\n"
          "Options:\n"
          "\n",
          out);
    cli_print_options(&cli, out);
    fputs("\nSteps of a scenario:\n\n", out);
    for (int i = 0; line_usage(i) != NULL; i++)
        print_usage(line_usage(i), out);
    options_print_docs_dir(out);
}
