/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/survive/survive.h"

#include "mockd/base/duration.h"
#include "scenarios/scn/runner/process_pool.h"
#include "scenarios/scn/survive/results.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

/* ---- Command line ---- */

/* Parses a comma-separated list of names into a bit mask. `name_of` must return NULL after the last name. */
static bool parse_names(const char *value, const char *(*name_of)(int index), unsigned *mask)
{
    struct bytes rest = bytes_of(value);

    *mask = 0;
    while (rest.size > 0) {
        struct bytes name = bytes_next_token(&rest, ',');
        int i = 0;

        while (name_of(i) != NULL && !bytes_equal_text(name, name_of(i)))
            i++;
        if (name_of(i) == NULL)
            return false;
        *mask |= 1u << i;
    }
    return *mask != 0;
}

static bool parse_injection_kinds(const char *value, void *field)
{
    return parse_names(value, injection_kind_name, field);
}

static bool parse_outcomes(const char *value, void *field)
{
    return parse_names(value, job_outcome_name, field);
}

static bool parse_durations(const char *value, void *field)
{
    struct durations *durations = field;
    struct bytes rest = bytes_of(value);

    while (rest.size > 0) {
        int64_t duration_us;

        if (!duration_parse(bytes_next_token(&rest, ','), &duration_us) || duration_us <= 0)
            return false;
        durations_add(durations, duration_us);
    }
    return durations->count > 0;
}

/* clang-format off */
static const struct cli_option table[] = {
    {"--max-faults", "1|2",          "1 or 2",                              "maximum number of faults per run (default 1)", option_parse_max_faults, offsetof(struct survive_options, max_faults)},
    {"--only",       "KIND,...",     "faults such as crash-restart,freeze", "inject only these kinds of faults", parse_injection_kinds, offsetof(struct survive_options, kinds)},
    {"--allow",      "RESULT,...",   "results such as duplicate,after-ack", "do not treat these results as failures", parse_outcomes, offsetof(struct survive_options, allowed)},
    {"--durations",  "DURATION,...", "durations such as 500ms,3s",          "durations of timed faults (default: every duration that can affect the result)", parse_durations, offsetof(struct survive_options, durations)},
    {"--budget",     "DURATION",     "a duration such as 5m",               "stop after this much real time", option_parse_duration, offsetof(struct survive_options, budget_us)},
    {"--jobs",       "N",            "a number from 1 to 1024",             "number of worker processes (default 1 per CPU)", option_parse_jobs, offsetof(struct survive_options, jobs)},
    {"--output-dir", "DIR",          "a writable directory",                "save a scenario that reproduces each failure in DIR", option_parse_dir, offsetof(struct survive_options, output_dir)},
    {"--html",       "FILE",         OPTION_HTML,                           "write an HTML report (requires --output-dir)", option_parse_html_path, offsetof(struct survive_options, html)},
    {"--help",       NULL,           NULL,                                  "print this help", NULL, offsetof(struct survive_options, show_help)},
    {0},
};
/* clang-format on */

static const struct cli cli = {"scn", table, CLI_OPERANDS};

static int print_help(void)
{
    puts("usage: scn survive [OPTION ...] FILE\n"
         "\n"
         "Runs a scenario once for every fault at every injection point, and counts the\n"
         "runs in which a job is lost or redelivered. Exit status: 0 on success; 1 if a\n"
         "job was lost or redelivered; 2 if the command line or the scenario is invalid,\n"
         "or if no fault was tested.\n"
         "\n"
         "Options:\n");
    cli_print_options(&cli, stdout);
    puts("\nFault kinds:\n");
    for (int i = 0; i < INJECTION_KIND_COUNT; i++)
        printf("  %-13s %s\n", injection_kinds[i].name, injection_kinds[i].title);
    return 0;
}

/* Parses the command line. Prints an error and returns false if it is invalid. */
static bool parse_options(struct survive_options *options, char **argv)
{
    int file_count = cli_parse(&cli, options, argv + 1, stderr);

    if (file_count > 1) {
        fprintf(stderr, "scn: expected one scenario file, got %d\n", file_count);
        return false;
    }
    if (file_count == 0 && !options->show_help) {
        fputs("scn: expected a scenario file; see scn survive --help\n", stderr);
        return false;
    }
    if (options->html != NULL && options->output_dir == NULL) {
        fputs("scn: --html requires --output-dir DIR\n", stderr);
        return false;
    }
    if (file_count < 0)
        return false; /* cli_parse has printed the error */

    options->file = argv[1]; /* cli_parse has moved the operands to the front */
    return true;
}

/* ---- Search ---- */

/* Atomically counts an outcome and records the lowest case `number` that produced it (see struct row). */
static void count_outcome(struct row *row, enum job_outcome outcome, uint64_t number)
{
    uint64_t *first = &row->first[outcome];
    uint64_t lowest = __atomic_load_n(first, __ATOMIC_RELAXED);

    __atomic_fetch_add(&row->count[outcome], 1, __ATOMIC_RELAXED);

    /* If another worker gets there first, the exchange fails and loads that worker's number into `lowest`. */
    while (lowest == 0 || number < lowest)
        if (__atomic_compare_exchange_n(first, &lowest, number, false, __ATOMIC_RELAXED, __ATOMIC_RELAXED))
            break;
}

/* Returns the faults that can follow `first`, using the injection points of a run in which `first` is
 * injected. If `first` is NULL, returns all faults for the baseline run. */
static struct injection_list find_injections(const struct search *search, const struct injection *first,
                                             const struct durations *durations)
{
    size_t fault_count = first != NULL ? 1 : 0;
    struct injection_points points = {0};
    struct injection_list injections;
    size_t kept = 0;

    attempt_run(&search->subject, first, fault_count, &points, NULL);
    injections = injection_list_new(&points, search->subject.scenario, durations, search->options.kinds);
    arena_fini(&points.arena);
    if (first == NULL)
        return injections;

    /* A pair in the opposite order is tested when the other fault comes first. */
    for (size_t i = 0; i < injections.count; i++)
        if (injection_precedes(first, &injections.list[i]))
            injections.list[kept++] = injections.list[i];
    injections.count = kept;
    return injections;
}

/* Returns every duration of a timed fault that can affect the result. `injection` has the longest one. */
static struct durations find_durations(const struct search *search, const struct injection *injection)
{
    struct injection_points points = {0};
    struct durations durations;

    attempt_run(&search->subject, injection, 1, &points, NULL);
    durations = durations_new(injection, &points);
    arena_fini(&points.arena);
    return durations;
}

/* The faults that are injected in one run. */
struct fault_case {
    struct injection faults[2];
    size_t count;
};

/* The test cases that share the same first fault. */
struct cases {
    struct arena arena; /* owns `list`; free with arena_fini */
    struct fault_case *list;
    size_t count;
};

static void add_fault_case(struct cases *cases, struct fault_case fault_case)
{
    cases->list = arena_grow(&cases->arena, cases->list, cases->count, sizeof(*cases->list));
    cases->list[cases->count++] = fault_case;
}

/* Adds a case for each fault that can follow `first`. */
static void add_pair_cases(struct cases *cases, const struct search *search, const struct injection *first)
{
    struct injection_list followers = find_injections(search, first, &search->options.durations);

    for (size_t i = 0; i < followers.count; i++)
        add_fault_case(cases, (struct fault_case){.faults = {*first, followers.list[i]}, .count = 2});
    arena_fini(&followers.arena);
}

/* Returns the cases that start with the fault at `index`. There is one case for each of its durations or,
 * `with_pairs`, for each combination of a duration and a second fault. The order is deterministic. */
static struct cases find_fault_cases(const struct search *search, uint64_t index, bool with_pairs)
{
    struct injection first = search->injections.list[index];
    const struct durations *durations = &search->options.durations;
    struct durations computed = {0};
    struct cases cases = {0};

    if (first.duration_us == INJECTION_UNTIMED) {
        durations_add(&computed, INJECTION_UNTIMED);
        durations = &computed;
    } else if (search->auto_durations && !with_pairs) {
        computed = find_durations(search, &first);
        durations = &computed;
    }

    for (size_t i = 0; i < durations->count; i++) {
        first.duration_us = durations->list_us[i];
        if (with_pairs)
            add_pair_cases(&cases, search, &first);
        else
            add_fault_case(&cases, (struct fault_case){.faults = {first}, .count = 1});
    }

    arena_fini(&computed.arena);
    return cases;
}

static int get_result_row_index(const struct fault_case *fault_case)
{
    int first = fault_case->faults[0].kind;
    int second = fault_case->faults[1].kind;

    if (fault_case->count == 1)
        return first;

    /* Both orders of a pair share one row. */
    if (first < second)
        return PAIRS + first * INJECTION_KIND_COUNT + second;
    return PAIRS + second * INJECTION_KIND_COUNT + first;
}

/* The task of a worker process. Runs all cases that start with the fault at `index` and counts their
 * outcomes. */
static bool run_fault_cases(void *ctx, uint64_t index)
{
    const struct search *search = ctx;
    struct cases cases = find_fault_cases(search, index, search->has_pairs);

    for (size_t i = 0; i < cases.count; i++) {
        const struct fault_case *fault_case = &cases.list[i];
        uint64_t number = ((index + 1) << 32) | i; /* see struct row */
        enum job_outcome outcome;

        process_pool_arm_watchdog();
        outcome = attempt_run(&search->subject, fault_case->faults, fault_case->count, NULL, NULL);
        count_outcome(&search->rows[get_result_row_index(fault_case)], outcome, number);
    }

    arena_fini(&cases.arena);
    return true;
}

static void on_crash(void *ctx, uint64_t index)
{
    struct search *search = ctx;
    struct buffer line = {0};

    if (search->has_crashed)
        return;
    search->has_crashed = true;
    injection_format(&search->injections.list[index], search->subject.scenario->cluster.nodes, &line);
    fprintf(stderr, "scn survive: the simulation crashed while testing the fault `%s`\n", line.data);
    buffer_fini(&line);
}

void search_add_progress(const struct search *search, uint64_t tried, int64_t now_us, struct buffer *out)
{
    const int64_t second_us = 1000000;
    int64_t elapsed_us = now_us - search->pass_start_us;
    int64_t faults_left = (int64_t)(search->injections.count - tried);
    int64_t left_us = elapsed_us * faults_left / (int64_t)tried;

    buffer_printf(out, "%" PRIu64 " of %zu faults, ", tried, search->injections.count);
    text_add_duration(out, left_us - left_us % second_us); /* whole seconds */
    buffer_add_text(out, " left");
}

static void show_progress(void *ctx, uint64_t tried)
{
    struct buffer line = {0};

    if (!isatty(STDERR_FILENO) || tried == 0)
        return;
    search_add_progress(ctx, tried, real_now_us(), &line);
    fprintf(stderr, "\r%s   ", line.data);
    buffer_fini(&line);
}

/* Tests every single fault, or every pair if search->has_pairs is set, until the time budget runs out.
 * Returns false if no worker process could be started. */
static bool search_run(struct search *search)
{
    int64_t budget_us = search->options.budget_us;
    struct process_pool processes = {.count = search->options.jobs,
                                     .deadline_us = budget_us > 0 ? search->start_us + budget_us : 0,
                                     .ctx = search,
                                     .run_task = run_fault_cases,
                                     .on_failure = on_crash,
                                     .on_progress = show_progress};
    int64_t started = 0;

    search->pass_start_us = real_now_us();
    if (search->injections.count > 0)
        started = process_pool_run(&processes, 0, search->injections.count - 1);

    if (isatty(STDERR_FILENO))
        fprintf(stderr, "\r%60s\r", ""); /* erase the progress line */

    if (started < 0)
        return false;
    search->tried = (uint64_t)started;
    return true;
}

static void print_search_size(const struct injection_list *injections, const struct test_scenario *subject)
{
    const size_t *points = injections->points;
    int nodes = subject->scenario->cluster.nodes;

    printf("%d node%s, %zu injection points, %zu messages, %zu requests: %zu faults.\n\n", nodes,
           nodes == 1 ? "" : "s", points[TARGET_NODE] + points[TARGET_CLIENT], points[TARGET_MESSAGE],
           points[TARGET_REQUEST], injections->count);
}

size_t search_get_case(const struct search *search, int row, enum job_outcome outcome,
                       struct injection pair[2])
{
    struct fault_case found;
    struct cases cases;
    uint64_t number;
    uint64_t fault_index;
    uint64_t case_index;

    if (row == BASELINE_ROW)
        return 0;
    number = search->rows[row].first[outcome];
    if (number == 0)
        return 0;

    /* The workers record only the case's number (see struct row), so the case is generated again. */
    fault_index = (number >> 32) - 1;
    case_index = number & UINT32_MAX;
    cases = find_fault_cases(search, fault_index, row >= PAIRS);
    found = cases.list[case_index];
    arena_fini(&cases.arena);

    memcpy(pair, found.faults, sizeof(found.faults));
    return found.count;
}

/* ---- Entry point ---- */

/* Returns true if a job was added in at least one run with a fault. Other runs prove nothing. */
static bool has_followed_a_job(const struct search *search)
{
    for (int row = 0; row < ROW_COUNT; row++)
        for (int outcome = JOB_OUTCOME_ONCE; outcome < JOB_OUTCOME_COUNT; outcome++)
            if (search->rows[row].count[outcome] > 0)
                return true;
    return false;
}

static const char *explain_empty_search(const struct search *search)
{
    if (search->injections.count == 0)
        return "none of the selected faults applies to the scenario";
    if (search->tried < search->injections.count)
        return "the time budget ran out too early";
    return "no run added a job";
}

/* Lists the faults to test, using the injection points of a fault-free run, and chooses their durations. */
static void plan_search(struct search *search)
{
    struct durations longest = {0};

    search->baseline_outcome = attempt_run(&search->subject, NULL, 0, NULL, NULL);

    /* Each timed fault is listed once. The workers expand it into one case per duration. */
    durations_add(&longest, search->subject.long_us);
    search->injections = find_injections(search, NULL, &longest);
    arena_fini(&longest.arena);

    /* Without --durations, single faults get computed durations, and pairs get a short and a long one. */
    if (search->options.durations.count == 0) {
        search->auto_durations = true;
        durations_add(&search->options.durations, search->subject.short_us);
        durations_add(&search->options.durations, search->subject.long_us);
    }
}

/* Tests all single faults and, if requested, all pairs. Reports the results and returns the exit status. */
static int search_all_faults(struct search *search)
{
    plan_search(search);
    print_search_size(&search->injections, &search->subject);
    if (!search_run(search))
        return EXIT_INVALID;

    /* Pairs are tested only if the time budget was enough for all single faults. */
    if (search->options.max_faults == 2 && search->tried == search->injections.count) {
        search->has_pairs = true;
        if (!search_run(search))
            return EXIT_INVALID;
    }

    if (!results_report(search))
        return EXIT_FAILED;
    if (!has_followed_a_job(search)) {
        fflush(stdout); /* keep the error below the table if both go to the same file */
        fprintf(stderr, "scn: no fault was tested, because %s\n", explain_empty_search(search));
        return EXIT_INVALID;
    }
    return EXIT_PASSED;
}

/* Loads the scenario, tests it and returns the exit status. */
static int search_scenario_file(struct search *search)
{
    size_t rows_size = ROW_COUNT * sizeof(*search->rows);
    struct buffer error = {0};
    int code = EXIT_INVALID;

    search->rows = shared_memory_new(rows_size);
    if (test_scenario_init(&search->subject, search->options.file, &error)) {
        code = search_all_faults(search);
    } else {
        text_print(buffer_bytes(&error), stderr);
        if (error.data[error.size - 1] != '\n')
            fputc('\n', stderr);
    }

    buffer_fini(&error);
    arena_fini(&search->injections.arena);
    test_scenario_fini(&search->subject);
    munmap(search->rows, rows_size);
    return code;
}

int survive_main(char **argv, int (*run)(const struct options *options))
{
    struct search search = {
        .options = {.max_faults = 1, .kinds = UINT32_MAX, .jobs = process_pool_default_size()},
        .run = run,
        .start_us = real_now_us(),
    };
    int code = EXIT_INVALID;

    if (parse_options(&search.options, argv))
        code = search.options.show_help ? print_help() : search_scenario_file(&search);
    arena_fini(&search.options.durations.arena);
    return code;
}
