/* SPDX-License-Identifier: MIT */
/* Two runs without a fault show what the test asks the cluster. Then there is one run for each fault. */
#include "scenarios/scn/sweep/sweep.h"

#include "mockd/server/output_file.h"
#include "scenarios/scn/proxy/proxy_step.h"
#include "scenarios/scn/runner/files.h"
#include "scenarios/scn/runner/process_pool.h"
#include "scenarios/scn/runner/scenario.h"
#include "scenarios/scn/runner/subprocess.h"
#include "scenarios/scn/runner/target.h"
#include "scenarios/scn/sweep/allow_list.h"
#include "scenarios/scn/sweep/results.h"
#include "scenarios/scn/sweep/scheduler.h"
#include "scenarios/scn/sweep/server.h"
#include "scenarios/scn/sweep/slot.h"
#include "scenarios/scn/sweep/sweep_page.h"
#include "scenarios/scn/sweep/verdict.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

/* ---- The runs without a fault ---- */

/* Runs the test without a fault. Returns how long it took; or 0, and sets sweep->error, if there is
 * nothing to sweep. */
static int64_t run_baseline(struct sweep *sweep, struct value *jobs)
{
    struct trial clean = {.title = "", .step = ""};
    struct plan *plan = &sweep->plan;
    struct buffer *error = &sweep->error;
    struct server *server = &sweep->slots[0].server;
    const char *name = sweep->argv[0];
    struct value requests, write_commands = {0};

    if (scheduler_run_one(sweep, &clean) && server_query(server, "requests", &plan->arena, &requests) &&
        (!plan->is_real || (server_query(server, "write-commands", &plan->arena, &write_commands) &&
                            server_query(server, "unsupported", &plan->arena, &plan->unsupported))) &&
        server_query(server, "jobs", &plan->arena, jobs) &&
        server_query(server, "transcript", &plan->arena, &sweep->transcript)) {
        plan_read_requests(plan, &requests, &write_commands);
        if (trial_has_failed(&clean)) {
            buffer_printf(error, "%s fails without any fault: %s%s", name, clean.failure_summary.data,
                          clean.result == TRIAL_HUNG ? "; it must end by itself" : "");
            text_add_lines(error, buffer_bytes(&clean.output), OUTPUT_LINES, "\n  ");
        }
        if (requests.kind == VALUE_NIL_ARRAY)
            buffer_printf(error, "%s%s sends too many requests: try a shorter test",
                          error->size > 0 ? "\n" : "", name);
        else if (plan->request_count == 0)
            buffer_printf(
                error, "%s%s has sent nothing to the %s%s%s", error->size > 0 ? "\n" : "", name,
                server->spawn == NULL ? "Disque cluster: it must connect to {nodes} or DISQUE_NODES, now "
                                      : "server: it must connect to {port} or REDIS_URL, now redis://",
                server->nodes.data,
                server->spawn == NULL ? "\nIs it a test for Redis? Then add --spawn 'redis-server --port "
                                        "{port} --bind 127.0.0.1 --save \"\"'"
                                      : "");
        if (error->size > 0 && !trial_has_failed(&clean))
            text_add_lines(error, buffer_bytes(&clean.output), OUTPUT_LINES, "\n  ");
    }
    baseline_output_add(&sweep->output, buffer_bytes(&sweep->slots[0].test.output));
    trial_reset(&clean);
    return error->size == 0 && !scheduler_is_stopped(sweep) ? clean.took_us : 0;
}

static void note(const char *text)
{
    fputs("scn: ", stderr);
    text_print(bytes_of(text), stderr);
    fputc('\n', stderr);
}

/* Runs the test twice without a fault, to know what is usual, and whether that is the same each time. */
static bool measure_without_fault(struct sweep *sweep)
{
    const struct slot *slot = &sweep->slots[0];
    struct value jobs;
    struct buffer difference = {0};
    int64_t took_us = run_baseline(sweep, &jobs) > 0 ? run_baseline(sweep, &sweep->jobs) : 0;

    if (took_us == 0)
        return false;
    sweep->baseline_us = took_us - slot->stalled_us;
    sweep->baseline_cpu_us = slot->ran_us;
    sweep->connect_us = slot->connect_us > 0 ? slot->connect_us : sweep->baseline_us;
    sweep->has_stable_baseline = verdict_of_jobs(&jobs, &sweep->jobs, &difference) == TRIAL_PASSED;
    if (!sweep->has_stable_baseline)
        note("two runs without a fault have handled different numbers of jobs: jobs that are lost or added "
             "twice will go unnoticed");
    buffer_fini(&difference);
    return true;
}

/* ---- The report ---- */

/* Writes a whole file. Sets sweep->error if that fails. */
static void write_file(struct sweep *sweep, const char *path, const struct output_kind *kind,
                       const struct buffer *content)
{
    struct output output;
    const char *problem = output_open(&output, path, kind);

    if (problem == NULL) {
        fwrite(buffer_bytes(content).data, 1, content->size, output.file);
        problem = output_close(&output);
    }
    if (problem != NULL)
        buffer_printf(&sweep->error, "cannot write %s: %s", path, problem);
}

static const struct output_kind summary_kind = {"^### scn sweep: ",
                                                "the file exists, and is no summary of scn sweep"};

static int report_sweep(struct sweep *sweep)
{
    /* read_known has accepted each line of it. What somebody has added since then stays. */
    static const struct output_kind known = {"", NULL};
    const struct sweep_options *options = &sweep->options;
    struct buffer text = {0}, summary = {0};
    size_t count;

    if (options->updates) {
        sweep->known.size = 0;
        file_read(options->allow_file, &sweep->known);
        allow_list_update(&sweep->plan, &sweep->known,
                          options->is_quick || options->only[0] != '\0' || scheduler_is_stopped(sweep));
        write_file(sweep, options->allow_file, &known, &sweep->known);
    }
    count = results_count_new(&sweep->plan);
    results_write(sweep, &text);
    if (options->summary != NULL) { /* in Markdown, as the pages of pull requests show it */
        buffer_printf(&summary, "### scn sweep: %zu failure%s\n\n```\n%s```\n", count, count == 1 ? "" : "s",
                      text.data);
        write_file(sweep, options->summary, &summary_kind, &summary);
        buffer_fini(&summary);
    }
    fprintf(options->is_junit ? stderr : stdout, "%s%s", sweep->has_announced ? "\n" : "", text.data);
    if (options->is_junit)
        results_print_junit(sweep, stdout);
    buffer_fini(&text);
    if (options->html != NULL)
        sweep_page_write(sweep);
    return sweep->error.size > 0 ? EXIT_INVALID : count > 0 ? EXIT_FAILED : EXIT_PASSED;
}

/* ---- What to run ---- */

static bool read_known(struct sweep *sweep)
{
    const struct sweep_options *options = &sweep->options;
    int rc = options->allow_file != NULL ? file_read(options->allow_file, &sweep->known) : 0;

    if (rc != 0 && (rc != ENOENT || !options->updates))
        buffer_printf(&sweep->error, "cannot read %s: %s", options->allow_file, strerror(rc));
    return sweep->error.size == 0 && results_accept_known(sweep); /* are the entries valid? */
}

static int sweep_faults(struct sweep *sweep)
{
    struct plan *plan = &sweep->plan;

    plan->sample = sweep->options.is_quick ? sweep->options.occurrence : 0;
    if (!plan_check_only(plan, &sweep->error))
        return EXIT_INVALID;
    plan_make(plan);
    if (plan->count == 0)
        buffer_printf(&sweep->error, "no fault fits --only %s", plan->only);
    scheduler_run_all(sweep);
    return sweep->error.size > 0 ? EXIT_INVALID : report_sweep(sweep);
}

/* Keeps what has happened as a scenario. */
static bool save_run(struct sweep *sweep)
{
    struct buffer line = {0};
    struct value reply;
    bool ok;

    buffer_add_text(&line, "save ");
    word_print(bytes_of(sweep->options.save), &line);
    ok = server_query(&sweep->slots[0].server, line.data, &sweep->plan.arena, &reply);
    buffer_fini(&line);
    return ok;
}

/* Compares two steps, ignoring spaces and quotes because mockd normalizes them. */
static bool is_same_step(struct bytes a, struct bytes b)
{
    for (;; a = bytes_after(a, 1), b = bytes_after(b, 1)) {
        while (a.size > 0 && strchr(" \t\"", a.data[0]) != NULL)
            a = bytes_after(a, 1);
        while (b.size > 0 && strchr(" \t\"", b.data[0]) != NULL)
            b = bytes_after(b, 1);
        if (a.size == 0 || b.size == 0 || a.data[0] != b.data[0])
            return a.size == 0 && b.size == 0;
    }
}

/* True for a `fault` step that is neither `optional` nor has a probability. */
static bool must_trigger(struct bytes step)
{
    struct bytes word;

    step = bytes_trim(step);
    if (!bytes_is_word(bytes_cut(&step, ' '), "fault"))
        return false;
    while (step.size > 0 && !bytes_is(word = bytes_cut(&step, ' '), ":"))
        if (bytes_is_word(word, "optional") || (word.size > 0 && word.data[word.size - 1] == '%'))
            return false;
    return true;
}

/* Appends a line for each fault on the command line that should have triggered in the last run but did not.
 */
static bool list_untriggered(struct sweep *sweep, struct buffer *out)
{
    struct bytes steps = buffer_bytes(&sweep->options.fault);
    struct value requests;

    if (!server_query(&sweep->slots[0].server, "requests", &sweep->plan.arena, &requests))
        return false;
    while (steps.size > 0 && requests.kind != VALUE_NIL_ARRAY) {
        struct bytes step = proxy_step_next(&steps);
        size_t hits = 0, newer_duplicates = 0;

        for (size_t i = 0; i < requests.count; i++)
            hits += is_same_step(value_field(&requests.items[i], "fault")->text, step);
        for (struct bytes rest = steps; rest.size > 0;)
            newer_duplicates += is_same_step(proxy_step_next(&rest), step);
        if (hits <= newer_duplicates && must_trigger(step))
            buffer_printf(out, "never triggered: %.*s\n", BYTES_ARG(step));
    }
    return true;
}

/* Runs the test with the fault of this step, under its usual name if it has one. */
static int repeat_trial(struct sweep *sweep)
{
    const struct sweep_options *options = &sweep->options;
    struct trial trial = {
        .victim = bytes_of("command"), .title = options->fault.data, .step = options->fault.data};
    const struct trial *known;
    struct bytes steps = buffer_bytes(&options->fault);
    struct proxy_step step;
    struct buffer untriggered = {0};
    int code = EXIT_INVALID;

    plan_make(&sweep->plan);
    known = plan_find_step(&sweep->plan, options->fault.data);
    if (known != NULL)
        trial = *known;
    else if (sweep->plan.is_real && proxy_step_read(proxy_step_next(&steps), &step, &sweep->error))
        trial.fault = (struct fault){.kind = fault_find(step.action->name), .command = step.command};
    sweep->shows_all = true;
    if (scheduler_run_one(sweep, &trial) && (options->save == NULL || save_run(sweep)) &&
        list_untriggered(sweep, &untriggered)) {
        struct buffer why = {0};

        results_add_why(&why, &trial);
        if (untriggered.size > 0 && trial.result == TRIAL_PASSED)
            trial.result = TRIAL_MISSED;
        code = trial_has_failed(&trial) || untriggered.size > 0 ? EXIT_FAILED : EXIT_PASSED;
        printf("\n%s\n%s\n%s%s%s%s\n", buffer_bytes(&trial.transcript).data,
               buffer_bytes(&trial.job_diagnoses).data, buffer_bytes(&untriggered).data,
               trial_result_name((int)trial.result), why.size > 0 ? ": " : "", buffer_bytes(&why).data);
        buffer_fini(&why);
    }
    buffer_fini(&untriggered);
    trial_reset(&trial);
    return code;
}

/* ---- The command line ---- */

/* Each adds a step. */
static bool read_repeat_option(const char *value, void *field)
{
    struct buffer *steps = field;

    buffer_printf(steps, "%s%s", steps->size > 0 ? " then " : "", value);
    return value[0] != '\0';
}

static bool read_summary_option(const char *value, void *field)
{
    return cli_read_text(value, field) && output_check(value, &summary_kind) == NULL;
}

/* clang-format off */
static const struct cli_option table[] = {
    {"--only",    "NAME,...",    "names such as GETJOB,reply-lost", "only these commands, and only these faults", cli_read_text, offsetof(struct sweep_options, only)},
    {"--quick",   NULL,          NULL,                              "one run for each pair of a fault and a command", NULL, offsetof(struct sweep_options, is_quick)},
    {"--occurrence",    "N",           "a number from 1 on",              "with --quick: at the N-th such command (1)", option_read_number, offsetof(struct sweep_options, occurrence)},
    {"--jobs",    "N",           "a number from 1 to 1024",         "how many runs take place at a time (twice the processors)", option_read_jobs, offsetof(struct sweep_options, jobs)},
    {"--budget",  "DURATION",    "a duration such as 3m",           "stop after this time, and report what was tried: losses come first", option_read_duration, offsetof(struct sweep_options, budget_us)},
    {"--timeout", "DURATION",    "a duration such as 30s",          "end a run that does nothing new for this time (10s, or less if the test has shorter timeouts; with --spawn 20s more than twice the usual time)", option_read_duration, offsetof(struct sweep_options, timeout_us)},
    {"--spawn",   "COMMAND",     "a command",                       "sweep over a real server: this starts one, such as redis-server --port {port} --bind 127.0.0.1", cli_read_text, offsetof(struct sweep_options, spawn)},
    {"--cluster", "OPTIONS",     "options such as 3 seed=2",        "the options of `new` at the control port of mockd (3)", cli_read_text, offsetof(struct sweep_options, cluster)},
    {"--allow",   "RESULT,...",  "results such as added-twice",     "these are no failures: added-twice, `hung at GETJOB`", cli_read_text, offsetof(struct sweep_options, allow)},
    {"--allow-file",  "FILE",        "a file",                          "nor are those in this file, one a line", cli_read_text, offsetof(struct sweep_options, allow_file)},
    {"--update",  NULL,          NULL,                              "write all failures to the file of --allow-file", NULL, offsetof(struct sweep_options, updates)},
    {"--format",  "plain|junit", "plain or junit",                  "format of the results (plain)", option_read_junit, offsetof(struct sweep_options, is_junit)},
    {"--summary", "FILE",        "a new file or an older summary",  "also write the results in Markdown", read_summary_option, offsetof(struct sweep_options, summary)},
    {"--fault",  "STEP",        "a step such as crash A",          "run the test once, with this fault, or with several, and show all that was said", read_repeat_option, offsetof(struct sweep_options, fault)},
    {"--save",    "FILE",        "a file",                          "with --fault: keep that as a scenario", cli_read_text, offsetof(struct sweep_options, save)},
    {"--html",    "FILE",        OPTION_HTML,                       "write a report for browsers", option_read_html, offsetof(struct sweep_options, html)},
    {"--help",    NULL,          NULL,                              "print this help", NULL, offsetof(struct sweep_options, shows_help)},
    {0},
};
/* clang-format on */

static const struct cli cli = {"scn", table, CLI_COMMAND};

/* Returns the exit status. */
static int print_help(void)
{
    struct buffer faults = {0};
    int width = 0; /* the width of the column of names */

    fputs("usage: scn sweep [OPTION ...] -- COMMAND [ARGUMENT ...]\n"
          "\n"
          "Runs a test on simulated Disque clusters: first without a fault, then once for\n"
          "each fault at each command that it has sent. docs/sweep.md explains the faults\n"
          "and the results.\n"
          "\n"
          "The test finds the nodes in DISQUE_NODES, as HOST:PORT,..., mockd's control\n"
          "port in DISQUE_CONTROL, and the name of the fault in SCN_FAULT. In its\n"
          "arguments {nodes} and {control} stand for the first two, {port} for the port of\n"
          "the first node, and {port2} for that of the second.\n"
          "\n"
          "With --spawn each run has a real server of its own instead, behind a proxy. The\n"
          "test finds it at {port} or in REDIS_URL. See docs/sweep-redis.md.\n"
          "\n"
          "Exit status: 0 if all runs passed, 1 if one failed, 2 if nothing can be tried.\n"
          "\n"
          "Options:\n"
          "\n",
          stdout);
    cli_print_options(&cli, stdout);
    buffer_add_text(&faults, "\nFaults:\n\n");
    for (size_t i = 0; fault_kind(i) != NULL; i++)
        width = (int)strlen(fault_kind(i)->name) > width ? (int)strlen(fault_kind(i)->name) : width;
    for (size_t i = 0; fault_kind(i) != NULL; i++) {
        buffer_printf(&faults, "  %-*s  ", width, fault_kind(i)->name);
        buffer_add_wrapped(&faults, fault_kind(i)->what, (size_t)width + 4, TEXT_WIDTH);
        buffer_add_char(&faults, '\n');
    }
    fputs(faults.data, stdout);
    buffer_fini(&faults);
    options_print_docs_dir(stdout);
    return EXIT_PASSED;
}

/* Returns false and an error if the command line is invalid. */
static bool read_sweep_options(struct sweep *sweep, char **argv)
{
    const struct sweep_options *options = &sweep->options;
    int count = cli_parse(&cli, &sweep->options, argv + 1, stderr);

    sweep->argv = argv + 1;
    if (count < 0 || options->shows_help)
        return count >= 0;
    if (count == 0)
        note("expected a command: scn sweep -- COMMAND");
    else if (options->updates && options->allow_file == NULL)
        note("--update needs --allow-file FILE");
    else if (options->spawn != NULL && strstr(options->spawn, "{port}") == NULL)
        note("the command of --spawn needs {port}, at which the server must listen: redis-server --port "
             "{port} --bind 127.0.0.1");
    else if (options->spawn != NULL &&
             (options->save != NULL || strcmp(options->cluster, DEFAULT_CLUSTER) != 0))
        note("--spawn excludes --cluster and --save, which need a simulated cluster");
    else if (options->html != NULL && options->fault.size > 0)
        note(
            options->spawn != NULL
                ? "--html is for a whole sweep, not for --fault"
                : "--html is for a whole sweep; `scn run --html` draws what --save has kept of a single run");
    else if (options->save != NULL && options->fault.size == 0)
        note("--save needs --fault STEP");
    else
        return true;
    return false;
}

static int run_sweep(struct sweep *sweep)
{
    const struct sweep_options *options = &sweep->options;
    int code = EXIT_INVALID;
    struct bytes steps = buffer_bytes(&options->fault);
    struct proxy_step step;

    sweep->start_us = real_now_us();
    signals_hold(&sweep->held_signals);
    sweep->slots = xcalloc(SLOTS_PER_JOB * options->jobs, sizeof(*sweep->slots));
    sweep->plan.only = options->only;
    sweep->plan.is_real = options->spawn != NULL;
    while (options->spawn != NULL && steps.size > 0 && sweep->error.size == 0)
        proxy_step_read(proxy_step_next(&steps), &step, &sweep->error);
    if (sweep->error.size == 0 && read_known(sweep) &&
        server_start(&sweep->slots[0].server, options->spawn, &sweep->error)) {
        sweep->slot_count = 1;
        if (measure_without_fault(sweep)) {
            sweep->plan.nodes = sweep->slots[0].server.names.data;
            code = options->fault.size > 0 ? repeat_trial(sweep) : sweep_faults(sweep);
        } else if (scheduler_is_stopped(sweep) && sweep->error.size == 0) {
            note("the sweep was stopped before it had tried a fault");
        }
    }
    if (sweep->error.size > 0)
        note(sweep->error.data);
    for (size_t i = 0; i < sweep->slot_count; i++) {
        subprocess_fini(&sweep->slots[i].test);
        server_stop(&sweep->slots[i].server);
    }
    free(sweep->slots);
    plan_fini(&sweep->plan);
    baseline_output_fini(&sweep->output);
    buffer_fini(&sweep->known);
    fflush(stdout);
    sigprocmask(SIG_UNBLOCK, &sweep->held_signals, NULL); /* one that has come ends scn now */
    return code;
}

int sweep(char **argv)
{
    struct sweep sweep = {.options = {.cluster = DEFAULT_CLUSTER,
                                      .only = "",
                                      .occurrence = 1,
                                      .jobs = 2 * process_pool_default_size()}};
    int code = EXIT_INVALID;

    if (read_sweep_options(&sweep, argv))
        code = sweep.options.shows_help ? print_help() : run_sweep(&sweep);
    buffer_fini(&sweep.options.fault);
    buffer_fini(&sweep.error);
    return code;
}
