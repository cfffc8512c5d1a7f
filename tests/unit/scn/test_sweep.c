/* SPDX-License-Identifier: MIT */
/* Tests the scheduling and output of `scn sweep`. */
#include "mockd/server/cli.h"
#include "tests/support/sweep_fixture.h"
#include "tests/support/test.h"
#include "tests/support/wildcard.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* Requests sent by a typical Disque test. */
#define DISQUE .sends = "1:ADDJOB 1:GETJOB", .jobs = "a"

enum { FAILS = 1 << 8 }; /* wait status of a process that exits with code 1 */

/* The timing model that slot.c and scheduler.c implement. Change a value here when it changes there. */
enum {
    RUN_MS = 50,               /* default duration of a simulated run */
    BASELINES_MS = 2 * RUN_MS, /* time at which the first trial starts */
    POLL_MS = 10,              /* time until scn notices that a killed test has exited */
    CHECK_MS = 100,
    SLOW_MARGIN_MS = 100,
    IDLE_MARGIN_MS = 1000,
    LEARNED_MARGIN_MS = 3000,
    TOTAL_MARGIN_MS = 60000,
    TIMEOUT_MS = 10000, /* excluding the duration of the baseline */
    DEFAULT_TIMEOUT_MS = TIMEOUT_MS + RUN_MS,
    JUMP_MS = 120000,
    JUMPS_PER_STALL = 3,
    STARVED_SLOWDOWN = 100, /* a starved test gets 1% of a CPU */
};

/* The following functions return times relative to the start of a run. */

static int next_check_ms(int after_ms)
{
    return (after_ms / CHECK_MS + 1) * CHECK_MS;
}

/* Returns when scn starts to track a run's progress, which is when it sees the run's first requests. */
static int tracked_at_ms(int baseline_ms)
{
    return next_check_ms(2 * baseline_ms + SLOW_MARGIN_MS);
}

static int jumped_at_ms(int last_progress_ms, int timeout_ms)
{
    return next_check_ms(last_progress_ms + timeout_ms / 2);
}

static int killed_at_ms(int last_progress_ms, int timeout_ms)
{
    return next_check_ms(jumped_at_ms(last_progress_ms, timeout_ms) + timeout_ms / 2) + POLL_MS;
}

/* Asserts that a run started at `start_ms`, and then exited or was killed after `duration_ms`. */
static void assert_run_time(const struct sweep_fixture *f, const char *title, int start_ms, int duration_ms,
                            bool was_killed)
{
    char expected[100];

    snprintf(expected, sizeof(expected), "%s: %d to %d%s\n", title, start_ms, start_ms + duration_ms,
             was_killed ? ", killed" : "");
    assert_contains(f->finished.data, expected);
}

/* Asserts that a series of JUMPS_PER_STALL jumps began at the given times and no others. The list ends
 * with 0. */
static void assert_jumps(const struct sweep_fixture *f, const int *at_ms)
{
    struct buffer expected = {0};

    buffer_add_text(&expected, "");
    for (; *at_ms != 0; at_ms++) {
        for (int i = 0; i < JUMPS_PER_STALL; i++)
            buffer_printf(&expected, "%d: advance %dms\n", *at_ms + i * CHECK_MS, JUMP_MS);
    }
    assert_string_equal(f->commands.data, expected.data);
    buffer_fini(&expected);
}

/* Runs a sweep in which the test command follows `script`, and checks the sweep's exit status. */
static void run_sweep(struct sweep_fixture *f, const struct behavior *script, const char *arguments,
                      int status)
{
    int actual;

    f->behaviors = script;
    actual = sweep_fixture_run(f, arguments);
    if (actual != status)
        fail_msg("%s: exit status %d:\n%s%s", arguments, actual, f->output.data, f->errors.data);
}

static void assert_contains_match(const char *text, const char *pattern)
{
    char unanchored[512];

    assert_in_range(snprintf(unanchored, sizeof(unanchored), "**%s**", pattern), 0, sizeof(unanchored) - 1);
    assert_matches(text, unanchored);
}

static void assert_ends_with(const struct buffer *text, const char *expected)
{
    size_t size = strlen(expected);

    if (text->size < size || strcmp(text->data + text->size - size, expected) != 0)
        fail_msg("expected %s at the end of:\n%s", expected, text->data);
}

/* ---- Baseline runs ---- */

TEST_NO_FIXTURE(baseline_run_must_pass)
{
    static const struct {
        const char *arguments;
        struct behavior behavior;
        const char *terms[3]; /* substrings of the error message */
    } cases[] = {
        {"", {DISQUE, .status = 3 << 8, .output = "oh\nno\n"}, {"no fault", "status 3\n  oh\n  no\n"}},
        {"", {DISQUE, .status = 11}, {"no fault", "signal 11 (Segmentation fault)"}},
        {"", {DISQUE, .error = 2}, {"cannot run", "No such file"}},
        {"", {.sends = "", .output = "oh\n"}, {"DISQUE_NODES", "127.0.0.1:1,127.0.0.1:2\n", "\n  oh\n"}},
        {"", {.sends = "", .output = "oh\n", .status = FAILS}, {"status 1\n  oh\n", "no commands"}},
        {"", {DISQUE, .duration_ms = -1}, {"1 min 0.110 s", "--timeout"}},
        {"", {DISQUE, .overflow_at_ms = 50}, {"too many requests"}},
        /* Activity does not extend the timeout. */
        {"--timeout 2s", {DISQUE, .duration_ms = -1, .poll_request = "1:ADDJOB"}, {" 2.110 s", "--timeout"}},
    };

    FOR_EACH_ROW (i, cases) {
        struct sweep_fixture f = {0};

        run_sweep(&f, &cases[i].behavior, cases[i].arguments, 2);
        assert_contains(f.errors.data, "./test");
        for (size_t j = 0; j < ARRAY_LEN(cases[i].terms) && cases[i].terms[j] != NULL; j++)
            assert_contains(f.errors.data, cases[i].terms[j]);
        assert_string_equal(f.output.data, "");
        sweep_fixture_fini(&f);
    }
}

TEST_NO_FIXTURE(job_comparison_requires_stable_baseline)
{
    static const struct behavior script[] = {
        {.fault = "", .from = 1, .to = 1, .sends = "1:ADDJOB", .jobs = "aa"},
        {.fault = "", .sends = "1:ADDJOB", .jobs = "a"},
        {.sends = "1:ADDJOB"}};
    struct sweep_fixture f = {0};

    run_sweep(&f, script, "--only closed", 2);
    assert_contains_match(f.errors.data, "job counts differ*--compare-jobs none");
    assert_string_equal(f.started.data, "-, -");
    run_sweep(&f, script, "--only closed --compare-jobs counts", 2);
    assert_contains(f.errors.data, "job counts differ");

    run_sweep(&f, script, "--only closed --compare-jobs none", 0);
    assert_contains(f.output.data, "jobs were not compared");
    sweep_fixture_fini(&f);
}

TEST_NO_FIXTURE(report_says_if_bodies_are_not_compared)
{
    static const struct behavior changed[] = {{.fault = "", DISQUE}, {DISQUE, .digest = "1"}};
    static const struct behavior varying[] = {{.fault = "", .from = 1, .to = 1, DISQUE, .digest = "2"},
                                              {.fault = "", DISQUE},
                                              {DISQUE, .digest = "1"}};
    static const struct behavior missing[] = {{.fault = "", DISQUE}, {.sends = "1:ADDJOB"}};
    struct sweep_fixture f = {0};

    run_sweep(&f, changed, "--only closed,ADDJOB", 1);
    assert_not_contains(f.output.data, "only by count");
    run_sweep(&f, changed, "--only closed,ADDJOB --compare-jobs counts", 0);
    assert_contains(f.output.data, "only by count");
    run_sweep(&f, varying, "--only closed,ADDJOB", 0);
    assert_contains(f.output.data, "only by count");

    run_sweep(&f, missing, "--only closed,ADDJOB --compare-jobs counts", 1);
    assert_contains(f.output.data, "scn sweep --compare-jobs counts --fault ");
    sweep_fixture_fini(&f);
}

/* A timestamp in seconds can be the same in both baseline runs, and different in all later ones. */
TEST_NO_FIXTURE(bodies_that_change_over_time_are_not_reported_as_lost)
{
    static const struct behavior script[] = {{.fault = "", .from = 1, .to = 2, DISQUE},
                                             {DISQUE, .digest = "1"}};
    struct sweep_fixture f = {0};

    run_sweep(&f, script, "--only closed,ADDJOB", 2);
    assert_contains_match(f.errors.data, "fault-free run*different body*--compare-jobs counts");
    run_sweep(&f, script, "--only closed,ADDJOB --compare-jobs counts", 0);
    sweep_fixture_fini(&f);
}

/* A refusal that ended before the test tried to connect would pass without having tested anything. */
TEST_NO_FIXTURE(first_refusal_outlasts_startup_of_test)
{
    static const struct behavior script[] = {
        {.fault = "", .from = 1, .to = 1, DISQUE, .startup_ms = 9000, .duration_ms = 9100}, /* compiles */
        {.fault = "", DISQUE, .startup_ms = 2050, .duration_ms = 3000},
        {DISQUE, .status = FAILS}};
    struct sweep_fixture f = {0};

    run_sweep(&f, script, "--only all-refused", 1);
    assert_contains(f.output.data, "--fault 'refuse A B for 5300ms'");
    sweep_fixture_fini(&f);
}

/* ---- Scheduling ---- */

TEST_NO_FIXTURE(next_trial_starts_when_slot_is_free)
{
    static const struct behavior script[] = {{.fault = "reply-lost at ADDJOB", DISQUE, .duration_ms = 120},
                                             {DISQUE}};
    struct sweep_fixture f = {0};

    run_sweep(&f, script, "--jobs 2 --only closed,reply-lost,ADDJOB,GETJOB", 0);
    assert_run_time(&f, "closed at ADDJOB 1", BASELINES_MS, RUN_MS, false);
    assert_run_time(&f, "reply-lost at ADDJOB 1", BASELINES_MS, 120, false);
    assert_run_time(&f, "closed at GETJOB 1", BASELINES_MS + RUN_MS, RUN_MS, false);
    assert_run_time(&f, "reply-lost at GETJOB 1", BASELINES_MS + 2 * RUN_MS, RUN_MS, false);
    sweep_fixture_fini(&f);
}

/* An idle run is probably hung, so it does not count toward --jobs. */
TEST_NO_FIXTURE(concurrency_limit_excludes_idle_runs)
{
    static const struct behavior script[] = {{.fault = "closed at ADDJOB", DISQUE, .duration_ms = 4000},
                                             {DISQUE}};
    int idle_at_ms = tracked_at_ms(RUN_MS) + 2 * RUN_MS + IDLE_MARGIN_MS;
    struct sweep_fixture f = {0};

    run_sweep(&f, script, "--jobs 1 --only closed,ADDJOB,GETJOB", 0);
    assert_run_time(&f, "closed at ADDJOB 1", BASELINES_MS, 4000, false);
    assert_run_time(&f, "closed at GETJOB 1", BASELINES_MS + idle_at_ms, RUN_MS, false);
    sweep_fixture_fini(&f);
}

/* The first `hang` trial for a command runs early. If the test hangs, later `hang` trials are skipped. */
TEST_NO_FIXTURE(sweep_schedules_hang_trial_first)
{
    static const struct behavior hangs[] = {
        {.fault = "hang", .sends = "1:ADDJOB 1:ADDJOB", .duration_ms = -1}, {.sends = "1:ADDJOB 1:ADDJOB"}};
    static const struct behavior fails[] = {{.fault = "hang", .sends = "1:ADDJOB 1:ADDJOB", .status = FAILS},
                                            {.sends = "1:ADDJOB 1:ADDJOB"}};
    struct sweep_fixture f = {0};

    run_sweep(&f, hangs, "--jobs 1 --only closed,hang,ADDJOB", 1);
    assert_string_equal(f.started.data, "-, -, hang at ADDJOB 1, closed at ADDJOB 1, closed at ADDJOB 2");
    assert_contains(f.output.data, "\nhang     1 hung\nclosed   ok\n");
    assert_contains(f.output.data, "\n3 runs in ");
    run_sweep(&f, fails, "--jobs 1 --only closed,hang,ADDJOB", 1);
    assert_string_equal(f.started.data,
                        "-, -, hang at ADDJOB 1, closed at ADDJOB 1, hang at ADDJOB 2, closed at ADDJOB 2");
    sweep_fixture_fini(&f);
}

/* String comparisons are a deterministic measure of the work done in planning and reporting. */
static uint64_t comparisons;

int __real_memcmp(const void *a, const void *b, size_t size);
int __wrap_memcmp(const void *a, const void *b, size_t size);
int __real_strcmp(const char *a, const char *b);
int __wrap_strcmp(const char *a, const char *b);
int __wrap_bcmp(const void *a, const void *b, size_t size);

int __wrap_memcmp(const void *a, const void *b, size_t size)
{
    comparisons++;
    return __real_memcmp(a, b, size);
}

/* When it optimizes, clang replaces a memcmp that only tests for equality with bcmp. */
int __wrap_bcmp(const void *a, const void *b, size_t size)
{
    return __wrap_memcmp(a, b, size);
}

int __wrap_strcmp(const char *a, const char *b)
{
    comparisons++;
    return __real_strcmp(a, b);
}

/* Sweeps a test that adds `count` jobs and then fetches them. */
static uint64_t count_comparisons(const char *arguments, int count)
{
    struct buffer sends = {0}, jobs = {0};
    struct sweep_fixture f = {0};

    for (int i = 0; i < count; i++) {
        buffer_add_text(&sends, "1:ADDJOB ");
        buffer_add_text(&jobs, "a");
    }
    for (int i = 0; i < count; i++)
        buffer_add_text(&sends, "1:GETJOB ");
    comparisons = 0;
    run_sweep(&f, &(struct behavior){.sends = sends.data, .jobs = jobs.data}, arguments, 0);
    sweep_fixture_fini(&f);
    buffer_fini(&sends);
    buffer_fini(&jobs);
    return comparisons;
}

TEST_NO_FIXTURE(planning_is_linear_in_request_count)
{
#define ONE_RUN "--jobs 1 --budget 160ms --format junit "
    static const char *const cases[] = {ONE_RUN, ONE_RUN "--quick"};

    FOR_EACH_ROW (i, cases) {
        uint64_t small = count_comparisons(cases[i], 100), large = count_comparisons(cases[i], 400);

        assert_in_range(large, small + 1, 5 * small);
    }
#undef ONE_RUN
}

/* ---- Timeouts ---- */

/* A run is killed if it makes no progress for too long, and the clock jumps halfway there. */
TEST_NO_FIXTURE(run_without_progress_times_out)
{
    const int tracked_ms = tracked_at_ms(RUN_MS);
    const int jumped_ms = jumped_at_ms(tracked_ms, DEFAULT_TIMEOUT_MS);
    const int killed_ms = killed_at_ms(tracked_ms, DEFAULT_TIMEOUT_MS);

    /* Of a starved baseline run, only the first and last intervals between checks count in full. */
    const int starved_baseline_ms = 2 * CHECK_MS + 3000 / STARVED_SLOWDOWN;
    const int starved_tracked_ms = next_check_ms((2 * RUN_MS + SLOW_MARGIN_MS) * STARVED_SLOWDOWN);

    /* clang-format off */
    const struct {
        const char *arguments;
        struct behavior behavior; /* a run that never exits must be killed */
        int end_ms;
        int jumps_ms[3];
        struct behavior baseline; /* defaults to a run of RUN_MS */
    } cases[] = {
        {"", {DISQUE, .duration_ms = -1}, killed_ms, {jumped_ms}, {0}},
        {"", {DISQUE, .duration_ms = killed_ms - POLL_MS - CHECK_MS}, killed_ms - POLL_MS - CHECK_MS, {jumped_ms}, {0}},
        {"--timeout 2s", {DISQUE, .duration_ms = -1},
         killed_at_ms(tracked_ms, 2000), {jumped_at_ms(tracked_ms, 2000)}, {0}},

        /* Output and most commands count as progress, but polling and unknown commands do not. */
        {"", {DISQUE, .duration_ms = -1, .print_duration_ms = 5000},
         killed_at_ms(5000, DEFAULT_TIMEOUT_MS), {jumped_at_ms(5000, DEFAULT_TIMEOUT_MS)}, {0}},
        {"--timeout 2s", {DISQUE, .duration_ms = 5000, .poll_request = "1:ADDJOB"}, 5000, {0}, {0}},
        {"", {DISQUE, .duration_ms = -1, .poll_request = "1:GETJOB"}, killed_ms, {jumped_ms}, {0}},
        {"", {DISQUE, .duration_ms = -1, .poll_request = "1:"}, killed_ms, {jumped_ms}, {0}},

        /* A run that keeps making progress is still subject to an overall time limit. */
        {"", {DISQUE, .duration_ms = -1, .print_duration_ms = 90000},
         next_check_ms(10 * RUN_MS + TOTAL_MARGIN_MS) + POLL_MS, {0}, {0}},

        /* If the test makes progress and stalls again, the clock jumps again to trigger redelivery. */
        {"", {DISQUE, .duration_ms = -1, .print_start_ms = 6000, .print_duration_ms = 100},
         killed_at_ms(6100, DEFAULT_TIMEOUT_MS), {jumped_ms, jumped_at_ms(6100, DEFAULT_TIMEOUT_MS)}, {0}},

        /* A wall clock cannot jump. */
        {"--cluster 3~clock=wall", {DISQUE, .duration_ms = -1},
         next_check_ms(tracked_at_ms(RUN_MS) + DEFAULT_TIMEOUT_MS) + POLL_MS, {0}, {0}},

        /* The timeout is extended by the baseline duration, excluding time lost to machine load. */
        {"", {DISQUE, .duration_ms = -1},
         killed_at_ms(tracked_at_ms(3000), TIMEOUT_MS + 3000),
         {jumped_at_ms(tracked_at_ms(3000), TIMEOUT_MS + 3000)},
         {DISQUE, .duration_ms = 3000}},
        {"", {DISQUE, .duration_ms = -1},
         killed_at_ms(tracked_at_ms(starved_baseline_ms), TIMEOUT_MS + starved_baseline_ms),
         {jumped_at_ms(tracked_at_ms(starved_baseline_ms), TIMEOUT_MS + starved_baseline_ms)},
         {DISQUE, .duration_ms = 3000, .is_starved = true}},

        /* Time spent waiting for a CPU does not count, unless polling shows that the test can run. */
        {"", {DISQUE, .duration_ms = 15000, .is_starved = true}, 15000, {0}, {0}},
        {"", {DISQUE, .duration_ms = -1, .poll_request = "1:GETJOB", .is_starved = true},
         killed_at_ms(starved_tracked_ms, DEFAULT_TIMEOUT_MS),
         {jumped_at_ms(starved_tracked_ms, DEFAULT_TIMEOUT_MS)}, {0}},

        /* A test that floods the server with requests is killed early. */
        {"", {DISQUE, .duration_ms = -1, .overflow_at_ms = 3000}, 3000 + POLL_MS, {0}, {0}},
    };
    /* clang-format on */

    FOR_EACH_ROW (i, cases) {
        struct behavior script[] = {cases[i].behavior, {DISQUE, .duration_ms = RUN_MS}};
        bool is_killed = cases[i].behavior.duration_ms < 0;
        struct sweep_fixture f = {0};
        char arguments[100];

        script[0].fault = "closed";
        if (cases[i].baseline.sends != NULL)
            script[1] = cases[i].baseline;
        snprintf(arguments, sizeof(arguments), "--only closed,GETJOB %s", cases[i].arguments);

        run_sweep(&f, script, arguments, is_killed ? 1 : 0);
        assert_run_time(&f, "closed at GETJOB 1", 2 * (int)script[1].duration_ms, cases[i].end_ms, is_killed);
        assert_jumps(&f, cases[i].jumps_ms);
        sweep_fixture_fini(&f);
    }
}

/* The first `hang` trial for a command shows how long the client waits for a reply. Later trials for that
 * command time out after twice that trial's duration plus three seconds. */
TEST_NO_FIXTURE(first_hang_shortens_later_timeouts)
{
    static const struct behavior script[] = {{.fault = "hang", DISQUE, .duration_ms = 1000},
                                             {.fault = "closed", DISQUE, .duration_ms = -1},
                                             {DISQUE}};
    static const struct behavior getjob_only[] = {{.fault = "hang at GETJOB", DISQUE, .duration_ms = 1000},
                                                  {.fault = "closed at GETJOB", DISQUE, .duration_ms = -1},
                                                  {DISQUE}};
    static const struct behavior slow[] = {{.fault = "hang", DISQUE, .duration_ms = 3000},
                                           {.fault = "closed", DISQUE, .duration_ms = -1},
                                           {DISQUE}};
    int tracked_ms = tracked_at_ms(RUN_MS);
    int idle_at_ms = tracked_ms + 2 * RUN_MS + IDLE_MARGIN_MS;
    int killed_early_ms = killed_at_ms(tracked_ms, 2 * 1000 + LEARNED_MARGIN_MS);
    struct sweep_fixture f = {0};

    run_sweep(&f, script, "--jobs 1 --only hang,closed,GETJOB", 1);
    assert_run_time(&f, "closed at GETJOB 1", BASELINES_MS + 1000, killed_early_ms, true);

    /* The three faster trials at ADDJOB and connect do not affect the timeout. */
    run_sweep(&f, getjob_only, "--jobs 1 --only hang,closed", 1);
    assert_run_time(&f, "closed at GETJOB 1", BASELINES_MS + 1000 + 3 * RUN_MS, killed_early_ms, true);

    /* The default timeout applies if the `hang` trial is still running. */
    run_sweep(&f, slow, "--jobs 1 --only hang,closed,GETJOB", 1);
    assert_run_time(&f, "hang at GETJOB 1", BASELINES_MS, 3000, false);
    assert_run_time(&f, "closed at GETJOB 1", BASELINES_MS + idle_at_ms,
                    killed_at_ms(tracked_ms, DEFAULT_TIMEOUT_MS), true);
    sweep_fixture_fini(&f);
}

/* ---- Conservative timing ---- */

#define SHORT        "3 idle_timeout=50ms\n"
#define CONSERVATIVE "3\n"
#define RESENDS      .sends = "1:ADDJOB 2:ADDJOB 2:GETJOB", .jobs = "aa"

/* The first run with the fault fails, and a second one would pass. */
TEST_NO_FIXTURE(failure_is_repeated_if_skip_may_explain_it)
{
    static const struct {
        struct behavior first;
        bool is_repeated;
    } rows[] = {
        {{DISQUE, .status = FAILS}, false},
        {{DISQUE, .status = FAILS, .skip_after = 2}, true},
        {{.sends = "1:ADDJOB 1:GETJOB", .jobs = "A", .skip_after = 2}, true},
        {{DISQUE, .duration_ms = -1, .skip_after = 1}, true},
        {{DISQUE, .duration_ms = -1, .skip_after = 2}, false},
        {{DISQUE, .duration_ms = -1, .skip_after = 2, .overflow_at_ms = 500}, true},
        {{RESENDS, .skip_after = 1}, true},
        {{RESENDS, .skip_after = 2}, false},
        {{.sends = "1:ADDJOB 1:GETJOB", .jobs = "aa", .skip_after = 2}, true},
    };

    FOR_EACH_ROW (i, rows) {
        struct behavior script[] = {rows[i].first, {DISQUE}};
        struct sweep_fixture f = {0};

        script[0].fault = "reply-lost";
        script[0].from = 1;
        script[0].to = 1;
        run_sweep(&f, script, "--only reply-lost,ADDJOB", rows[i].is_repeated ? 0 : 1);
        if (rows[i].is_repeated) {
            assert_string_equal(f.clusters.data, SHORT SHORT SHORT CONSERVATIVE);
            assert_contains(f.output.data, "1 run passed only when repeated");
        } else {
            assert_string_equal(f.clusters.data, SHORT SHORT SHORT);
        }
        sweep_fixture_fini(&f);
    }
}

/* The repeat jumps when the first run would have been killed, gradually, and for as long as the test polls.
 */
TEST_NO_FIXTURE(repeated_run_jumps_only_after_full_timeout)
{
    static const struct behavior script[] = {{.fault = "closed",
                                              DISQUE,
                                              .duration_ms = 11400,
                                              .poll_request = "1:GETJOB",
                                              .skip_after = 2,
                                              .status = FAILS},
                                             {DISQUE}};
    int first_run_ms = jumped_at_ms(tracked_at_ms(RUN_MS), DEFAULT_TIMEOUT_MS);
    int repeat_ms = jumped_at_ms(tracked_at_ms(RUN_MS), 2 * DEFAULT_TIMEOUT_MS);
    static const int jumps_ms[] = {1000, 2000, 4000, 8000, 16000, 32000, 64000, JUMP_MS, JUMP_MS, JUMP_MS};
    struct buffer expected = {0};
    struct sweep_fixture f = {0};

    for (int i = 0; i < JUMPS_PER_STALL; i++)
        buffer_printf(&expected, "%d: advance %dms\n", first_run_ms + i * CHECK_MS, JUMP_MS);
    for (int i = 0; i < (int)ARRAY_LEN(jumps_ms); i++)
        buffer_printf(&expected, "%d: advance %dms\n", repeat_ms + i * CHECK_MS, jumps_ms[i]);

    run_sweep(&f, script, "--only closed,GETJOB", 1);
    assert_string_equal(f.commands.data, expected.data);
    assert_not_contains(f.output.data, "conservative");
    buffer_fini(&expected);
    sweep_fixture_fini(&f);
}

TEST_NO_FIXTURE(unusable_baseline_is_repeated_after_skip)
{
    static const struct behavior fails_once[] = {
        {.fault = "", .from = 1, .to = 1, DISQUE, .status = FAILS, .skip_after = 2}, {DISQUE}};
    static const struct behavior differs_once[] = {
        {.fault = "", .from = 1, .to = 1, RESENDS, .skip_after = 1}, {DISQUE}};
    static const struct behavior always_fails[] = {{DISQUE, .status = FAILS, .skip_after = 2}};
    struct sweep_fixture f = {0};

    run_sweep(&f, fails_once, "--only closed,GETJOB", 0);
    assert_string_equal(f.clusters.data, SHORT CONSERVATIVE CONSERVATIVE CONSERVATIVE);
    assert_contains(f.output.data, "baseline passed only with conservative timing");

    run_sweep(&f, differs_once, "--only closed,GETJOB", 0);
    assert_string_equal(f.clusters.data, SHORT SHORT CONSERVATIVE CONSERVATIVE CONSERVATIVE);

    run_sweep(&f, always_fails, "--only closed,GETJOB", 2);
    assert_string_equal(f.clusters.data, SHORT CONSERVATIVE);
    sweep_fixture_fini(&f);
}

/* In both baseline runs, a skip makes the test exit before it has added its second job. */
TEST_NO_FIXTURE(baseline_that_depends_on_skip_gives_no_verdict)
{
    static const struct behavior script[] = {
        {.fault = "", .from = 1, .to = 2, .sends = "1:ADDJOB 1:GETJOB", .jobs = "a", .skip_after = 2},
        {.sends = "1:ADDJOB 1:GETJOB", .jobs = "aa", .skip_after = 2}};
    struct sweep_fixture f = {0};

    run_sweep(&f, script, "--only closed,GETJOB", 2);
    assert_contains(f.errors.data, "idle_timeout=5s");

    run_sweep(&f, script, "--only closed,GETJOB --cluster 3~idle_timeout=1s", 2);
    assert_contains(f.clusters.data, "idle_timeout=1s");
    assert_not_contains(f.clusters.data, "50ms");
    sweep_fixture_fini(&f);
}

/* ---- Signals ---- */

TEST_NO_FIXTURE(signal_stops_sweep_with_partial_report)
{
#define STOPPED_EARLY "scn: *stopped*before*fault*\n"
    static const struct behavior script[] = {{.fault = "closed", DISQUE, .status = FAILS, .duration_ms = 10},
                                             {DISQUE}};
    static const struct behavior fails[] = {{DISQUE, .status = FAILS}};
    static const struct behavior passes[] = {{DISQUE}};
    static const struct behavior hangs[] = {
        {.fault = "hang at ADDJOB 1", .sends = "1:ADDJOB 1:ADDJOB", .duration_ms = -1},
        {.fault = "closed", .sends = "1:ADDJOB 1:ADDJOB", .duration_ms = -1, .print_duration_ms = 90000},
        {.sends = "1:ADDJOB 1:ADDJOB"}};
    static const struct {
        const struct behavior *script;
        int64_t stop_ms;
        const char *arguments;
        int status;
        const char *expected;
    } cases[] = {
        {script, 30, "--only closed", 2, STOPPED_EARLY},
        {script, 95, "--only closed", 2, STOPPED_EARLY},
        {fails, 45, "--only closed", 2, "scn: *./test*no fault*status 1\n"},
        {script, 70, "--only closed", 2, STOPPED_EARLY},
        {script, 130, "--jobs 2 --only closed,reply-lost", 1, "**: 0 passed, 2 failed, 2 cancelled\n"},
        {passes, 120, "--jobs 2 --only closed,reply-lost,ADDJOB", 2, "scn: no fault was tested*stopped*\n"},
        {passes, 170, "--jobs 1 --only closed", 0, "**: 1 passed, 0 failed, 1 cancelled\n"},
        {passes, 120, "--fault crash~A", 2, "scn: no fault was tested*stopped*\n"},
        /* A trial that was already skipped because of a hang is not counted as cancelled. */
        {hangs, 12000, "--only hang,closed,ADDJOB", 1, "**: 0 passed, 0 failed, 1 hung, 2 cancelled\n"},
    };
    static const int signals[] = {SIGTERM, SIGINT, SIGHUP, SIGQUIT};

    FOR_EACH_ROW (i, cases) {
        struct sweep_fixture f = {.stop_ms = cases[i].stop_ms, .signal = signals[i % ARRAY_LEN(signals)]};

        run_sweep(&f, cases[i].script, cases[i].arguments, cases[i].status);
        assert_matches(cases[i].status == 2 ? f.errors.data : f.output.data, cases[i].expected);
        assert_true(f.signal_delivered);
        sweep_fixture_fini(&f);
    }
#undef STOPPED_EARLY
}

TEST_NO_FIXTURE(time_budget_cancels_remaining_trials)
{
    static const struct behavior script[] = {{.fault = "reply-lost", DISQUE, .status = FAILS}, {DISQUE}};
    struct sweep_fixture f = {0};

    run_sweep(&f, script, "--jobs 1 --only closed,reply-lost --budget 220ms", 1);
    assert_contains(f.output.data, ": 1 passed, 1 failed, 2 cancelled\n");
    sweep_fixture_fini(&f);
}

TEST_NO_FIXTURE(sweep_must_test_a_fault)
{
    static const struct behavior passes = {DISQUE};
    static const struct behavior misses_all = {DISQUE, .is_missed = true};
    static const struct behavior misses_one[] = {{.fault = "closed at ADDJOB", DISQUE, .is_missed = true},
                                                 {DISQUE}};
    struct sweep_fixture f = {0};

    /* The baseline runs take 100 ms, and the first trial another 50 ms. */
    run_sweep(&f, &passes, "--jobs 1 --only closed --budget 120ms", 2);
    assert_contains(f.errors.data, "no fault was tested");
    run_sweep(&f, &passes, "--jobs 1 --only closed --budget 170ms", 0);

    run_sweep(&f, &misses_all, "--only closed", 2);
    assert_contains(f.errors.data, "no fault was tested");
    run_sweep(&f, misses_one, "--only closed", 0);

    run_sweep(&f, &misses_all, "--fault fault~any~on~ADDJOB~optional~:~close", 2);
    assert_contains(f.errors.data, "no fault was tested");
    run_sweep(&f, &passes, "--fault fault~any~on~ADDJOB~optional~:~close", 0);
    sweep_fixture_fini(&f);
}

TEST_NO_FIXTURE(new_failure_groups_are_printed_immediately)
{
    static const struct behavior script[] = {
        {.fault = "closed", DISQUE, .status = FAILS, .output = "Error: no\n"},
        {.fault = "reply-lost at ADDJOB", DISQUE, .status = FAILS},
        {DISQUE}};
    static const char failures[] = "✗ closed at ADDJOB 1: failed: Error: no\n"
                                   "✗ reply-lost at ADDJOB 1: failed: exit status 1\n";
    struct sweep_fixture f = {0};

    run_sweep(&f, script, "--jobs 1 --only closed,reply-lost", 1);

    /* The last run injects reply-lost at GETJOB, so both failures have occurred before it starts. */
    assert_true(bytes_has_prefix(buffer_bytes(&f.output), failures));
    assert_int_equal(f.printed_before_last_run, strlen(failures));
    assert_int_equal(f.output.data[strlen(failures)], '\n'); /* no further failure precedes the summary */
    sweep_fixture_fini(&f);
}

TEST_NO_FIXTURE(ignored_sighup_does_not_stop_sweep)
{
    static const struct behavior behavior = {DISQUE};
    struct sweep_fixture f = {.stop_ms = 120, .signal = SIGHUP, .ignore_signal = true};

    run_sweep(&f, &behavior, "--jobs 1 --only closed", 0);
    assert_ends_with(&f.output, ": 2 passed, 0 failed\n");
    sweep_fixture_fini(&f);
}

/* ---- Trial results ---- */

TEST_NO_FIXTURE(report_describes_failure)
{
#define AFTER(title, what) "\n    " title "\n\n    Jobs after " title ":\n        " what "\n"
    static const struct {
        const char *arguments;
        struct behavior baseline, behavior;
        int status;
        const char *expected;
    } cases[] = {
        {"--only closed,ADDJOB",
         {DISQUE},
         {.sends = "1:ADDJOB", .output = "tea is late\n"},
         1,
         "\n    Test output after closed at ADDJOB 1:\n        tea is late\n"},
        {"--only closed,ADDJOB", {DISQUE}, {DISQUE, .is_missed = true}, 2, "\nclosed   1 missed\n"},
        {"--only closed,ADDJOB",
         {DISQUE},
         {.sends = "1:ADDJOB", .is_missed = true},
         1,
         "\n✗ lost in 1 run: *queue a: 0 * 1\n"},
        {"--only closed,ADDJOB",
         {DISQUE},
         {.sends = "1:ADDJOB", .status = FAILS, .why_reply = "note A.1: oh"},
         1,
         "\n✗ failed in 1 run: exit status 1" AFTER("closed at ADDJOB 1",
                                                    "*queue a: 0 * 1\n        A.1: oh")},
        {"--only closed,ADDJOB",
         {DISQUE},
         {DISQUE, .status = FAILS, .output = "begin\nno tea\n"},
         1,
         "\n✗ failed in 1 run: no tea\n    closed at ADDJOB 1\n\n    Test output after closed at ADDJOB 1:\n"
         "        begin\n        no tea\n"},
        {"--only closed,ADDJOB",
         {DISQUE, .output = "begin\n"},
         {DISQUE, .status = FAILS, .output = "begin\nno tea\n"},
         1,
         " closed at ADDJOB 1:\n        no tea\n"},
        {"--only all-refused",
         {DISQUE},
         {DISQUE, .status = FAILS},
         1,
         "    scn sweep --fault 'refuse A B for 1300ms' -- ./test\n"},
        /* The transcript includes other clients. */
        {"--only closed,ADDJOB",
         {.sends = "2:PING 1:ADDJOB 2:PING"},
         {.sends = "2:PING 1:ADDJOB 2:PING", .status = FAILS},
         1,
         "        # Hit by fault any on ADDJOB : close\n        A.1> ADDJOB\n          _\n        A.2> "
         "PING\n"},
        /* Refused connections are not logged, so the fault counts as triggered if any request was sent. */
        {"--only refused", {DISQUE}, {DISQUE}, 0, "\nrefused   ok\n"},
        {"--only refused", {DISQUE}, {.sends = "", .jobs = "a"}, 2, "\nrefused   1 missed\n"},
        {"--only closed,ADDJOB",
         {DISQUE},
         {DISQUE, .status = FAILS, .is_missed = true},
         1,
         "\nclosed   1 failed\n"},
        /* Setup commands are not reported as resends. */
        {"--only closed,ADDJOB",
         {DISQUE},
         {.sends = "1:ADDJOB 1:ADDJOB", .jobs = "a", .status = FAILS},
         1,
         "failed in 1 run: exit status 1; *ADDJOB*resent\n"},
        {"--only closed,HELLO",
         {.sends = "1:HELLO"},
         {.sends = "1:HELLO 2:HELLO", .status = FAILS},
         1,
         "failed in 1 run: exit status 1\n"},
    };

    FOR_EACH_ROW (i, cases) {
        struct behavior script[] = {cases[i].baseline, cases[i].behavior};
        struct sweep_fixture f = {0};

        script[0].fault = "";
        run_sweep(&f, script, cases[i].arguments, cases[i].status);
        assert_contains_match(f.output.data, cases[i].expected);
        sweep_fixture_fini(&f);
    }
#undef AFTER
}

static int unset_columns(void **state)
{
    return unsetenv("COLUMNS");
}

TEST_WITH(sweep_exports_cluster_environment_variables, unset_columns, unset_columns)
{
    static const struct behavior behavior = {DISQUE};
    struct sweep_fixture f = {0};

    run_sweep(&f, &behavior, "--cluster 5~seed=2 --only closed,ADDJOB", 0);
    assert_string_equal(getenv("DISQUE_NODES"), "127.0.0.1:1,127.0.0.1:2");
    assert_string_equal(getenv("MOCKD_CONTROL"), "127.0.0.1:9");
    assert_string_equal(getenv("MOCKD_CLUSTER_OPTIONS"), "5 seed=2");
    assert_string_equal(getenv("SCN_FAULT"), "closed at ADDJOB 1");
    assert_string_equal(getenv("COLUMNS"), "160"); /* pytest truncates errors to this width */
    setenv("COLUMNS", "70", true);
    run_sweep(&f, &behavior, "--only closed,ADDJOB", 0);
    assert_string_equal(getenv("COLUMNS"), "70");
    sweep_fixture_fini(&f);
}

/* ---- Output and exit status ---- */

static const struct behavior failing_script[] = {
    {.fault = "closed", DISQUE, .status = FAILS},
    {.fault = "reply-lost", .sends = "1:ADDJOB 1:GETJOB", .jobs = "aa"},
    {.fault = "reply-truncated", .sends = "1:ADDJOB 1:GETJOB"},
    {DISQUE}};

/* Runs a sweep with --update on an allow file containing `before`, and expects the file to become `after`. */
static void assert_update(const char *before, const char *arguments, const char *after)
{
    char path[] = "/tmp/test-sweep-XXXXXX", args[200];
    struct buffer text = {0};
    struct sweep_fixture f = {0};
    int fd = mkstemp(path);

    assert_int_equal(write(fd, before, strlen(before)), strlen(before));
    close(fd);
    snprintf(args, sizeof(args), "--update --allow-file %s %s", path, arguments);
    run_sweep(&f, failing_script, args, 0);
    assert_int_equal(cli_read_file(path, &text), 0);
    buffer_add_text(&text, ""); /* NUL-terminate the buffer */
    assert_string_equal(text.data, after);
    unlink(path);
    buffer_fini(&text);
    sweep_fixture_fini(&f);
}

/* Only a complete sweep can prove that an entry is obsolete, so a partial sweep must not remove entries. */
TEST_NO_FIXTURE(partial_sweep_keeps_untested_known_failures)
{
#define NEW_ENTRIES                                                                                          \
    "failed closed at ADDJOB\nadded-twice reply-lost at ADDJOB\nlost reply-truncated at ADDJOB\n"            \
    "failed closed at GETJOB\nadded-twice reply-lost at GETJOB\nlost reply-truncated at GETJOB\n"
    assert_update("# why\nhung\nfailed closed\n", "",
                  "# why\nfailed closed\n"
                  "added-twice reply-lost at ADDJOB\nlost reply-truncated at ADDJOB\nadded-twice reply-lost "
                  "at GETJOB\nlost "
                  "reply-truncated at GETJOB\n");
    assert_update("", "", NEW_ENTRIES);
    assert_update("hung\n", "--allow failed,added-twice,lost", "");
    assert_update("hung\n", "--quick", "hung\n" NEW_ENTRIES);
    assert_update("hung\n", "--only closed", "hung\nfailed closed at ADDJOB\nfailed closed at GETJOB\n");
#undef NEW_ENTRIES
}

/* The exit status is 1 for new failures, and 2 for an invalid option or a file I/O error. */
TEST_NO_FIXTURE(exit_status_reflects_new_failures)
{
    static const struct {
        const char *arguments;
        int status;
        const char *errors;
    } cases[] = {
        {"--only closed", 1, ""},
        {"--only crash-restart", 0, ""},
        {"--only closed,reply-lost --allow failed,added-twice", 0, ""},
        {"--only closed,reply-lost --allow failed", 1, ""},
        {"--only closed --allow failed --allow-file /dev/null", 0, ""},
        {"--only closed,reply-lost --allow failed,thrice", 2, "scn: --allow:2: *RESULT*'thrice'*\n"},
        {"--only crash-restart --summary /dev/full", 2, "scn: *write*/dev/full*No space*\n"},
        {"--only closed --summary /dev/full", 2, "scn: *write*/dev/full*No space*\n"},
        {"--only crash-restart --html /dev/full", 2, "scn: *write*/dev/full*No space*\n"},
        {"--only closed --allow-file /dev/null/x", 2, "scn: *read*/dev/null/x*Not a directory\n"},
        {"--only closed --allow-file /tmp/no/such/file", 2, "scn: *read*/tmp/no/such/file*No such file*\n"},
    };

    FOR_EACH_ROW (i, cases) {
        struct sweep_fixture f = {0};

        run_sweep(&f, failing_script, cases[i].arguments, cases[i].status);
        assert_matches(f.errors.data, cases[i].errors);
        sweep_fixture_fini(&f);
    }
}

/* Runs a sweep with JUnit output and checks that the Markdown summary contains the plain-text report. */
static void run_junit_sweep(struct sweep_fixture *f, const struct behavior *script, const char *arguments,
                            const char *title)
{
    char path[] = "/tmp/test-sweep-XXXXXX", args[200];
    struct buffer summary = {0}, expected = {0};

    close(mkstemp(path));
    snprintf(args, sizeof(args), "--format junit --summary %s %s", path, arguments);
    run_sweep(f, script, args, 1);
    assert_int_equal(cli_read_file(path, &summary), 0);
    buffer_add_text(&summary, ""); /* NUL-terminate the buffer */
    buffer_printf(&expected, "### scn sweep: %s\n\n```\n%s```\n", title, strstr(f->errors.data, "\n\n") + 2);
    assert_string_equal(summary.data, expected.data);
    unlink(path);
    buffer_fini(&summary);
    buffer_fini(&expected);
}

TEST_NO_FIXTURE(junit_format_moves_report_to_stderr)
{
#define ATTRS "tests=\"2\" failures=\"1\" errors=\"0\" skipped=\"1\" time=\"0.310000\""
#define CASE(name)                                                                                           \
    "  <testcase name=\"" name                                                                               \
    " at ADDJOB\" classname=\"test-888ba86e\" file=\"scn sweep\" time=\"0.100000\">"
    static const struct behavior script[] = {
        {.fault = "closed at ADDJOB 2", .sends = "1:ADDJOB 1:ADDJOB", .status = FAILS},
        {.fault = "reply-lost", .sends = "1:ADDJOB 1:ADDJOB", .is_missed = true},
        {.sends = "1:ADDJOB 1:ADDJOB"}};
    struct sweep_fixture f = {0};

    run_junit_sweep(&f, failing_script, "--only closed,reply-lost --allow added-twice", "2 failures");
    assert_contains(f.output.data, " tests=\"4\" failures=\"2\" errors=\"0\" skipped=\"2\" ");
    assert_contains(f.errors.data, "\nclosed       1 failed  1 failed\nreply-lost   1 known   1 known\n");
    run_sweep(&f, failing_script, "--only crash-restart,ADDJOB --format junit", 0);
    assert_contains(f.output.data, " tests=\"1\" failures=\"0\" errors=\"0\" skipped=\"0\" ");
    assert_contains(f.errors.data, "\ncrash-restart   ok\n");
    run_junit_sweep(&f, script, "--jobs 1 --only closed,reply-lost", "1 failure");
    assert_string_equal(
        f.output.data,
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites " ATTRS ">\n<testsuite name=\"scn\" " ATTRS
        ">\n" CASE("closed") "<failure message=\"exit status 1\">exit status 1\n\n"
                             "    Transcript of closed at ADDJOB 2:\n        # Hit by fault "
                             "any on ADDJOB after 1 : close\n"
                             "        A.1&#62; ADDJOB\n          _\n\n"
                             "    scn sweep --fault 'fault any on ADDJOB after 1 : close' -- "
                             "./test\n</failure></testcase>\n" CASE(
                                 "reply-lost") "<skipped message=\"missed\">missed</skipped></testcase>\n"
                                               "</testsuite>\n</testsuites>\n");
    sweep_fixture_fini(&f);
#undef ATTRS
#undef CASE
}

/* ---- Single runs (--fault) ---- */

TEST_NO_FIXTURE(single_run_prints_full_transcript)
{
#define TRANSCRIPT "\n# Hit by fault any on ADDJOB : close\nA.1> ADDJOB\n  _\nA.1> GETJOB\n  _\n\n"
    static const struct {
        const char *arguments;
        struct behavior behavior;
        int status;
        const char *started, *output, *commands;
    } cases[] = {
        {"--fault fault~any~on~ADDJOB~:~close",
         {DISQUE},
         0,
         "closed at ADDJOB 1",
         TRANSCRIPT "\npassed\n",
         ""},
        {"--fault fault~any~on~ADDJOB~:~close",
         {DISQUE, .status = FAILS, .why_reply = "leftover D-1: A has it"},
         1,
         "closed at ADDJOB 1",
         TRANSCRIPT "*D-1*left over*A has it\n\nfailed: exit status 1\n",
         ""},
        {"--fault fault~any~on~ADDJOB~:~close",
         {.sends = "1:ADDJOB 1:GETJOB"},
         1,
         "closed at ADDJOB 1",
         TRANSCRIPT "\nlost: *queue a: 0 * 1\n",
         ""},
        {"--fault fault~any~on~GETJOB~:~close",
         {DISQUE},
         0,
         "closed at GETJOB 1",
         "\nA.1> ADDJOB\n  _\n# Hit by fault any on GETJOB : close\nA.1> GETJOB\n  _\n\n\npassed\n",
         ""},
        {"--fault crash~A --save shop.scn",
         {DISQUE},
         0,
         "crash A",
         "\nA.1> ADDJOB\n  _\nA.1> GETJOB\n  _\n\n\npassed\n",
         "50: save shop.scn\n50: check finished\n"},
        {"--fault fault~any~on~ADDJOB~:~close",
         {.sends = "1:ADDJOB 2:ADDJOB", .jobs = "a", .status = FAILS},
         1,
         "closed at ADDJOB 1",
         "\n# Hit by fault any on ADDJOB : close\nA.1> ADDJOB\n  _\nA.2> ADDJOB\n  _\n\n\n"
         "failed: exit status 1; *ADDJOB*resent\n",
         ""},
        {"--fault crash~A --fault crash~B",
         {DISQUE},
         0,
         "crash A then crash B",
         "\nA.1> ADDJOB\n  _\nA.1> GETJOB\n  _\n\n\npassed\n",
         "50: check finished\n"},
        /* The test never sends the command that the fault targets. */
        {"--fault fault~any~on~QLEN~:~close",
         {DISQUE, .status = FAILS},
         1,
         "fault any on QLEN : close",
         "\nA.1> ADDJOB\n  _\nA.1> GETJOB\n  _\n\n\nnever triggered: fault any on QLEN : close\nfailed: exit "
         "status 1\n",
         ""},
    };

    FOR_EACH_ROW (i, cases) {
        struct behavior script[] = {{.fault = "", DISQUE}, cases[i].behavior};
        struct sweep_fixture f = {0};

        run_sweep(&f, script, cases[i].arguments, cases[i].status);
        assert_string_equal(f.started.data + strlen("-, -, "), cases[i].started);
        assert_matches(f.output.data, cases[i].output);
        assert_string_equal(f.commands.data, cases[i].commands);
        sweep_fixture_fini(&f);
    }
#undef TRANSCRIPT
}

/* ---- Command-line options ---- */

TEST_NO_FIXTURE(rejects_invalid_option_combinations)
{
    static const char *const cases[][2] = {
        {"--update", "--allow-file"},
        {"--fault x --html /dev/null", "scn run --html"},
        {"--save x", "--fault STEP"},
        {"--save x --html /dev/null", "--fault STEP"},
        {"--occurrence 2", "--quick"},
        {"--fault x --only ADDJOB", "--only cannot"},
        {"--fault x --quick", "--quick cannot"},
        {"--fault x --allow lost", "--allow cannot"},
        {"--fault x --allow-file /dev/null", "--allow-file cannot"},
        {"--fault x --format junit", "--format junit cannot"},
        {"--fault x --summary /dev/null", "--summary cannot"},
        {"--only ADDJOB,refused", "--only ADDJOB,refused"},
    };
    static const struct behavior behavior = {DISQUE};

    FOR_EACH_ROW (i, cases) {
        struct sweep_fixture f = {0};

        run_sweep(&f, &behavior, cases[i][0], 2);
        assert_contains(f.errors.data, cases[i][1]);
        assert_string_equal(f.output.data, "");
        sweep_fixture_fini(&f);
    }
}

TEST_NO_FIXTURE(invalid_filter_error_lists_valid_names)
{
    static const struct behavior behavior = {DISQUE};
    struct sweep_fixture f = {0};

    run_sweep(&f, &behavior, "--only FROB", 2);
    assert_contains(f.errors.data, "'FROB'");
    assert_contains(f.errors.data, " partition");
    assert_ends_with(&f.errors, " ADDJOB GETJOB\n");
    sweep_fixture_fini(&f);
}

RUN_TESTS
