/* SPDX-License-Identifier: MIT */
/* What `scn sweep` runs, when, and what it says then. A run takes 50 ms, unless a table says otherwise. */
#include "scenarios/scn/runner/files.h"
#include "tests/support/scripted_runs.h"
#include "tests/support/test.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define SHOP .sends = "1:ADDJOB 1:GETJOB", .jobs = "a"
#define REAL .sends = "1:SET 1:GET"

enum { FAILS = 1 << 8 }; /* exit status 1 */

/* Sweeps in a new world with these acts, and checks the exit status. */
static void run(struct sweep_fixture *world, const struct behavior *acts, const char *arguments, int code)
{
    int ended;

    world->acts = acts;
    ended = sweep_in(world, arguments);
    if (ended != code)
        fail_msg("%s: ended with %d:\n%s%s", arguments, ended, world->output.data, world->errors.data);
}

static void assert_has(const struct buffer *text, const char *expected)
{
    if (strstr(text->data, expected) == NULL)
        fail_msg("expected %s in:\n%s", expected, text->data);
}

static void assert_ends(const struct buffer *text, const char *expected)
{
    size_t size = strlen(expected);

    if (text->size < size || strcmp(text->data + text->size - size, expected) != 0)
        fail_msg("expected %s at the end of:\n%s", expected, text->data);
}

/* ---- Without a fault ---- */

TEST_NO_FIXTURE(the_test_must_pass_without_a_fault)
{
#define SENT_NOTHING                                                                                         \
    "./test sent no commands to the Disque cluster; it must connect to {nodes} or DISQUE_NODES, set to "     \
    "127.0.0.1:1,127.0.0.1:2\nFor a Redis test, add --spawn 'redis-server --port {port} --bind "             \
    "127.0.0.1 --save "                                                                                      \
    "\"\"'"
    static const struct {
        const char *arguments;
        struct behavior act;
        const char *errors;
    } cases[] = {
        {"",
         {SHOP, .status = 3 << 8, .prints = "oh\nno\n"},
         "./test failed with no fault injected: exit status 3\n  oh\n  no"},
        {"",
         {SHOP, .status = 11},
         "./test failed with no fault injected: killed by signal 11 (Segmentation fault)"},
        {"", {SHOP, .error = 2}, "cannot run ./test: No such file or directory"},
        {"", {.sends = "", .prints = "oh\n"}, SENT_NOTHING "\n  oh"},
        {"",
         {.sends = "", .prints = "oh\n", .status = FAILS},
         "./test failed with no fault injected: exit status 1\n  oh\n" SENT_NOTHING},
        {"--spawn x{port}",
         {.sends = ""},
         "./test sent no commands to the server; it must connect to {port} or REDIS_URL, set to "
         "redis://127.0.0.1:1"},
        {"",
         {SHOP, .takes_ms = -1},
         "./test failed with no fault injected: still running after 1 min 0.110 s of real time; the test is "
         "stuck or needs a longer --timeout; it must exit on its own"},
        {"", {SHOP, .floods_after_ms = 50}, "./test sent too many requests; try a shorter test"},
        {"--timeout 2s",
         {SHOP, .takes_ms = -1, .asks = "1:ADDJOB"}, /* whatever it does */
         "./test failed with no fault injected: still running after 2.110 s of real time; the test is stuck "
         "or needs a longer --timeout; it must exit on its own"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct sweep_fixture world = {0};
        char expected[600];

        run(&world, &cases[i].act, cases[i].arguments, 2);
        snprintf(expected, sizeof(expected), "scn: %s\n", cases[i].errors);
        assert_string_equal(world.errors.data, expected);
        assert_string_equal(world.output.data, "");
        sweep_fixture_fini(&world);
    }
#undef SENT_NOTHING
}

TEST_NO_FIXTURE(jobs_are_compared_only_if_they_are_the_same_each_time)
{
    static const struct {
        const char *first, *second, *with_fault, *totals;
        bool has_stable_baseline;
    } cases[] = {
        {"ab", "ab", "ab", ": 1 passed, 0 failed\n", true},
        {"ab", "ab", "a", ": 0 passed, 1 lost, 0 failed\n", true},
        {"ab", "ab", "aab", ": 0 passed, 1 added twice, 0 failed\n", true},
        {"ab", "ab", "aB", ": 0 passed, 1 lost, 0 failed\n", true},
        {"ab", "aab", "a", ": 1 passed, 0 failed\n", false},
        {"aab", "ab", "a", ": 1 passed, 0 failed\n", false},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct behavior acts[] = {{.fault = "closed", .sends = "1:ADDJOB", .jobs = cases[i].with_fault},
                                  {.from = 1, .to = 1, .sends = "1:ADDJOB", .jobs = cases[i].first},
                                  {.sends = "1:ADDJOB", .jobs = cases[i].second}};
        struct sweep_fixture world = {0};

        run(&world, acts, "--only closed", strstr(cases[i].totals, ": 0 passed") != NULL);
        assert_has(&world.output, cases[i].totals);
        if (cases[i].has_stable_baseline)
            assert_string_equal(world.errors.data, "");
        else
            assert_has(&world.errors, "job counts");
        sweep_fixture_fini(&world);
    }
}

/* ---- Which runs there are, and when ---- */

TEST_NO_FIXTURE(a_worker_that_is_free_takes_the_next_run)
{
    static const struct behavior acts[] = {{.fault = "reply-lost at ADDJOB", SHOP, .takes_ms = 120}, {SHOP}};
    struct sweep_fixture world = {0};

    run(&world, acts, "--jobs 2 --only closed,reply-lost,ADDJOB,GETJOB", 0);
    assert_string_equal(strstr(world.ended.data, "closed"),
                        "closed at ADDJOB 1: 100 to 150\nclosed at GETJOB 1: 150 to 200\n"
                        "reply-lost at ADDJOB 1: 100 to 220\n"
                        "reply-lost at GETJOB 1: 200 to 250\n");
    sweep_fixture_fini(&world);
}

/* A run that only waits will mostly hang. With a real server, --jobs 1 still means one run at a time. */
TEST_NO_FIXTURE(a_run_that_only_waits_makes_room_for_another_one)
{
    static const struct behavior acts[] = {{.fault = "closed at ADDJOB", SHOP, .takes_ms = 4000}, {SHOP}};
    static const struct behavior real[] = {{.fault = "closed at SET", REAL, .takes_ms = 4000}, {REAL}};
    struct sweep_fixture world = {0};

    run(&world, acts, "--jobs 1 --only closed,ADDJOB,GETJOB", 0);
    assert_string_equal(strstr(world.ended.data, "closed"),
                        "closed at GETJOB 1: 1500 to 1550\nclosed at ADDJOB 1: 100 to 4100\n");
    run(&world, real, "--jobs 1 --spawn x{port} --only closed", 0);
    assert_string_equal(strstr(world.ended.data, "closed"),
                        "closed at SET 1: 100 to 4100\nclosed at GET 1: 4100 to 4150\n");
    sweep_fixture_fini(&world);
}

/* If the first of them hangs, the others would too. */
TEST_NO_FIXTURE(the_first_run_without_a_reply_comes_first)
{
    static const struct behavior hangs[] = {{.fault = "hang", .sends = "1:ADDJOB 1:ADDJOB", .takes_ms = -1},
                                            {.sends = "1:ADDJOB 1:ADDJOB"}};
    static const struct behavior fails[] = {{.fault = "hang", .sends = "1:ADDJOB 1:ADDJOB", .status = FAILS},
                                            {.sends = "1:ADDJOB 1:ADDJOB"}};
    struct sweep_fixture world = {0};

    run(&world, hangs, "--jobs 1 --only closed,hang,ADDJOB", 1);
    assert_string_equal(world.begun.data, "-, -, hang at ADDJOB 1, closed at ADDJOB 1, closed at ADDJOB 2");
    assert_has(&world.output, "\nsilent   1 hung\nclosed   ok\n");
    assert_has(&world.output, "\n3 runs in ");
    run(&world, fails, "--jobs 1 --only closed,hang,ADDJOB", 1);
    assert_string_equal(world.begun.data,
                        "-, -, hang at ADDJOB 1, closed at ADDJOB 1, hang at ADDJOB 2, closed at ADDJOB 2");
    sweep_fixture_fini(&world);
}

/* String comparisons are a deterministic measure of the work done in planning and reporting. */
static uint64_t comparisons;

int __real_memcmp(const void *a, const void *b, size_t size);
int __wrap_memcmp(const void *a, const void *b, size_t size);
int __real_strcmp(const char *a, const char *b);
int __wrap_strcmp(const char *a, const char *b);

int __wrap_memcmp(const void *a, const void *b, size_t size)
{
    comparisons++;
    return __real_memcmp(a, b, size);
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
    struct sweep_fixture world = {0};

    for (int i = 0; i < count; i++) {
        buffer_add_text(&sends, "1:ADDJOB ");
        buffer_add_text(&jobs, "a");
    }
    for (int i = 0; i < count; i++)
        buffer_add_text(&sends, "1:GETJOB ");
    comparisons = 0;
    run(&world, &(struct behavior){.sends = sends.data, .jobs = jobs.data}, arguments, 0);
    sweep_fixture_fini(&world);
    buffer_fini(&sends);
    buffer_fini(&jobs);
    return comparisons;
}

TEST_NO_FIXTURE(planning_is_linear_in_request_count)
{
#define ONE_RUN "--jobs 1 --budget 160ms --format junit "
    static const char *const cases[] = {ONE_RUN, ONE_RUN "--quick", ONE_RUN "--spawn x{port}",
                                        ONE_RUN "--spawn x{port} --quick"};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        uint64_t small = count_comparisons(cases[i], 100), large = count_comparisons(cases[i], 400);

        assert_in_range(large, small + 1, 5 * small);
    }
#undef ONE_RUN
}

/* ---- Time ---- */

/* How long a run may do nothing new. scn looks every 100 ms, and begins to count once the run takes more than
 * twice as long as usual. */
TEST_NO_FIXTURE(a_run_that_does_nothing_new_for_too_long_hangs)
{
    static const struct {
        const char *arguments;
        struct behavior act;
        const char *ended, *asked;
        int64_t advanced_ms;
        struct behavior usual; /* 50 ms, if it is not set */
    } cases[] = {
        {"", {SHOP, .takes_ms = -1}, "100 to 10610, killed\n", "5400: advance 120000ms\n", 10500, {0}},
        {"", {SHOP, .takes_ms = 10400}, "100 to 10500\n", "5400: advance 120000ms\n", 10300, {0}},
        {"--timeout 2s",
         {SHOP, .takes_ms = -1},
         "100 to 2610, killed\n",
         "1400: advance 120000ms\n",
         2500,
         {0}},
        /* To ask for jobs is nothing new, to print something is. */
        {"",
         {SHOP, .takes_ms = -1, .asks = "1:GETJOB"},
         "100 to 10610, killed\n",
         "5400: advance 120000ms\n",
         10500,
         {0}},
        {"",
         {SHOP, .takes_ms = -1, .chats_for_ms = 5000},
         "100 to 15310, killed\n",
         "10100: advance 120000ms\n",
         15200,
         {0}},
        {"--timeout 2s", {SHOP, .takes_ms = 5000, .asks = "1:ADDJOB"}, "100 to 5100\n", "", 4900, {0}},
        /* But not for ever. */
        {"", {SHOP, .takes_ms = -1, .chats_for_ms = 90000}, "100 to 60710, killed\n", "", 60600, {0}},
        /* Nor is what Disque does not know. */
        {"",
         {SHOP, .takes_ms = -1, .asks = "1:"},
         "100 to 10610, killed\n",
         "5400: advance 120000ms\n",
         10500,
         {0}},
        /* After each sign of life, jobs have another chance to come again. */
        {"",
         {SHOP, .takes_ms = -1, .chats_from_ms = 6000, .chats_for_ms = 100},
         "100 to 16410, killed\n",
         "5400: advance 120000ms\n11200: advance 120000ms\n",
         16300,
         {0}},
        /* The usual time is added, but not that in which the machine was busy. */
        {"",
         {SHOP, .takes_ms = -1},
         "6000 to 25410, killed\n",
         "12800: advance 120000ms\n",
         19400,
         {SHOP, .takes_ms = 3000}},
        {"",
         {SHOP, .takes_ms = -1},
         "6000 to 17010, killed\n",
         "5800: advance 120000ms\n",
         11000,
         {SHOP, .takes_ms = 3000, .is_held_up = true}},
        /* Who asks for jobs again and again has had its time, once it is slow. */
        {"",
         {SHOP, .takes_ms = -1, .asks = "1:GETJOB", .is_held_up = true},
         "100 to 30410, killed\n",
         "20100: advance 20100ms\n25200: advance 120000ms\n",
         10200,
         {0}},
        /* Who sends requests without pause has no end in sight. */
        {"", {SHOP, .takes_ms = -1, .floods_after_ms = 3000}, "100 to 3110, killed\n", "", 3000, {0}},
        /* Who waits for a processor is slow. */
        {"", {SHOP, .takes_ms = 15000, .is_held_up = true}, "100 to 15100\n", "", 0, {0}},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct behavior acts[] = {cases[i].act,
                                  cases[i].usual.sends != NULL ? cases[i].usual : (struct behavior){SHOP}};
        struct sweep_fixture world = {0};
        char arguments[100];

        acts[0].fault = "closed";
        snprintf(arguments, sizeof(arguments), "--only closed,GETJOB %s", cases[i].arguments);
        run(&world, acts, arguments, strstr(cases[i].ended, "killed") != NULL);
        assert_string_equal(strstr(world.ended.data, "closed") + strlen("closed at GETJOB 1: "),
                            cases[i].ended);
        assert_string_equal(world.asked.data, cases[i].asked);
        assert_int_equal(world.advanced_ms, cases[i].advanced_ms);
        sweep_fixture_fini(&world);
    }
}

/* Twice as long as the test waits for a reply is enough, and three seconds more. */
TEST_NO_FIXTURE(the_first_run_without_a_reply_shows_how_long_others_may_wait)
{
    static const struct behavior acts[] = {
        {.fault = "hang", SHOP, .takes_ms = 1000}, {.fault = "closed", SHOP, .takes_ms = -1}, {SHOP}};
    static const struct behavior elsewhere[] = {{.fault = "hang at GETJOB", SHOP, .takes_ms = 1000},
                                                {.fault = "closed at GETJOB", SHOP, .takes_ms = -1},
                                                {SHOP}};
    static const struct behavior slow[] = {
        {.fault = "hang", SHOP, .takes_ms = 3000}, {.fault = "closed", SHOP, .takes_ms = -1}, {SHOP}};
    struct sweep_fixture world = {0};

    run(&world, acts, "--jobs 1 --only hang,closed,GETJOB", 1);
    assert_string_equal(strstr(world.ended.data, "hang"),
                        "hang at GETJOB 1: 100 to 1100\nclosed at GETJOB 1: 1100 to 6610, killed\n");
    /* That at another command shows nothing. */
    run(&world, elsewhere, "--jobs 1 --only hang,closed", 1);
    assert_has(&world.ended, "closed at GETJOB 1: 1250 to 6760, killed\n");
    /* Here it has not ended yet. */
    run(&world, slow, "--jobs 1 --only hang,closed,GETJOB", 1);
    assert_string_equal(strstr(world.ended.data, "hang"),
                        "hang at GETJOB 1: 100 to 3100\nclosed at GETJOB 1: 1500 to 12010, killed\n");
    sweep_fixture_fini(&world);
}

/* Else a client that sleeps until the node is back would wait for ever. */
TEST_NO_FIXTURE(time_passes_where_nodes_refuse_connections)
{
    static const struct behavior acts[] = {{.fault = "refused", SHOP, .takes_ms = 3000},
                                           {SHOP, .takes_ms = 500}};
    struct sweep_fixture world = {0};

    /* The first request of the usual run is seen after 100 ms, so the client has tried after 200 ms. */
    run(&world, acts, "--only refused", 0);
    assert_string_equal(world.ended.data, ": 0 to 500\n: 500 to 1000\nrefused at connect 1: 1000 to 4000\n");
    assert_int_equal(world.advanced_ms, 2900 - 300);
    assert_string_equal(world.asked.data, "");
    sweep_fixture_fini(&world);
}

/* With a real server the limit is for the whole run. */
TEST_NO_FIXTURE(a_run_with_a_real_server_hangs_after_twenty_seconds)
{
    static const struct {
        const char *arguments;
        struct behavior act;
        const char *ended;
    } cases[] = {
        {"", {REAL, .takes_ms = -1, .chats_for_ms = 90000}, "100 to 20310, killed\n"},
        {"--timeout 2s", {REAL, .takes_ms = -1}, "100 to 2210, killed\n"},
        {"", {REAL, .takes_ms = 35000, .is_held_up = true}, "100 to 35100\n"},
        {"", {REAL, .takes_ms = -1, .is_held_up = true}, "100 to 40410, killed\n"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct behavior acts[] = {cases[i].act, {REAL}};
        struct sweep_fixture world = {0};
        char arguments[100];

        acts[0].fault = "closed";
        snprintf(arguments, sizeof(arguments), "--spawn x{port} --only closed,GET %s", cases[i].arguments);
        run(&world, acts, arguments, strstr(cases[i].ended, "killed") != NULL);
        assert_true(bytes_has_prefix(bytes_of(strstr(world.ended.data, "100 to ")), cases[i].ended));
        assert_string_equal(world.asked.data, "");
        sweep_fixture_fini(&world);
    }
}

/* ---- With a real server failures are repeated alone ---- */

#define CLOSED .fault = "closed", REAL, .status = FAILS, .prints = "Error: no\n"

TEST_NO_FIXTURE(a_failure_is_repeated_alone)
{
#define ONE "closed at SET 1"
    static const struct {
        const char *only;
        struct behavior acts[4];
        const char *begun, *said;
    } cases[] = {
        {"closed,SET", {{CLOSED}, {REAL}}, ONE ", " ONE, "✗ failed in 1 run: Error: no\n"},
        {"closed,SET",
         {{CLOSED, .from = 1, .to = 1}, {REAL}},
         ONE ", " ONE ", " ONE ", " ONE ", " ONE,
         ": 0 passed, 0 failed, 1 flaky\n"},
        {"closed,SET",
         {{CLOSED, .from = 1, .to = 1}, {CLOSED, .from = 5, .to = 5}, {REAL}},
         ONE ", " ONE ", " ONE ", " ONE ", " ONE,
         "✗ race in 1 run: Error: no; in isolation, it passed 3 times with this fault and then failed "
         "again\n"},
        {"closed,SET",
         {{CLOSED, .from = 1, .to = 1}, {CLOSED, .from = 3, .to = 3}, {REAL}},
         ONE ", " ONE ", " ONE,
         "✗ race in 1 run: Error: no; in isolation, it passed 1 time with this fault and then failed "
         "again\n"},
        {"closed,SET",
         {{CLOSED, .from = 1, .to = 1}, {CLOSED, .takes_ms = -1}, {REAL}},
         ONE ", " ONE,
         "\nclosed   1 hung\n"},
        /* Of two failures that look alike, one is enough, unless it passes then. */
        {"closed", {{CLOSED}, {REAL}}, ONE ", closed at GET 1, " ONE, "✗ failed in 2 runs: Error: no\n"},
        {"closed",
         {{CLOSED, .from = 1, .to = 1}, {REAL}},
         ONE ", closed at GET 1, " ONE ", " ONE ", " ONE ", " ONE
             ", closed at GET 1, closed at GET 1, closed at GET 1, closed at GET 1",
         ": 0 passed, 0 failed, 2 flaky\n"},
        {"closed",
         {{.fault = ONE, REAL, .status = FAILS}, {.fault = "closed", REAL, .status = 2 * FAILS}, {REAL}},
         ONE ", closed at GET 1, " ONE ", closed at GET 1",
         ": 0 passed, 2 failed\n"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct sweep_fixture world = {0};
        char arguments[100];

        snprintf(arguments, sizeof(arguments), "--jobs 2 --spawn x{port} --only %s", cases[i].only);
        run(&world, cases[i].acts, arguments, strstr(cases[i].said, "flaky") == NULL);
        assert_string_equal(world.begun.data + strlen("-, -, "), cases[i].begun);
        assert_has(&world.output, cases[i].said);
        sweep_fixture_fini(&world);
    }
#undef ONE
}

/* The second SET was left out, as the test seemed to wait for ever at the first. */
TEST_NO_FIXTURE(what_was_left_out_because_of_chance_is_run)
{
    static const struct behavior acts[] = {
        {.fault = "hang at SET 1", .from = 1, .to = 1, .sends = "1:SET 1:SET", .takes_ms = -1},
        {.fault = "reply-late at SET 1", .from = 1, .to = 1, .sends = "1:SET 1:SET", .takes_ms = -1},
        {.sends = "1:SET 1:SET"}};
    struct sweep_fixture world = {0};

    run(&world, acts, "--jobs 2 --timeout 2s --spawn x{port} --only hang,reply-late", 0);
    assert_ends(&world.ended, "hang at SET 2: 2610 to 2660\nreply-late at SET 2: 2610 to 2660\n");
    assert_has(&world.output, "hang         1 flaky\nreply-late   1 flaky\n");
    assert_has(&world.output, ": 2 passed, 0 failed, 2 flaky\n");
    sweep_fixture_fini(&world);
}

/* On a busy machine the test may have ended before the next worker was there. */
TEST_NO_FIXTURE(a_worker_that_nobody_starts_again_is_no_failure)
{
#define ALONE  .fault = "worker-killed", .sends = "1:SET 2:GET/1 1:SET", .status = FAILS
#define BEFORE .fault = "worker-killed", .sends = "3:PING/1 1:SET 2:GET/1", .status = FAILS
#define BESIDE .fault = "worker-killed", .sends = "1:SET 2:GET/1 3:GET/1"
    static const struct {
        struct behavior acts[3];
        const char *cell;
        int code;
    } cases[] = {
        {{{ALONE}, {.sends = "1:SET 2:GET/1"}}, "1 not restarted", 0},
        {{{BEFORE}, {.sends = "1:SET 2:GET/1"}}, "1 not restarted", 0},
        {{{ALONE, .from = 1, .to = 1}, {BESIDE}, {.sends = "1:SET 2:GET/1"}}, "ok", 0},
        {{{BESIDE, .status = FAILS}, {.sends = "1:SET 2:GET/1"}}, "1 failed", 1},
        {{{.fault = "worker-killed", .sends = "1:SET 2:GET/1"}, {.sends = "1:SET 2:GET/1"}}, "ok", 0},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct sweep_fixture world = {0};
        char expected[100];

        run(&world, cases[i].acts, "--spawn x{port} --only worker-killed", cases[i].code);
        snprintf(expected, sizeof(expected), "         GET\nkilled   %s\n", cases[i].cell);
        assert_has(&world.output, expected);
        sweep_fixture_fini(&world);
    }
#undef ALONE
#undef BEFORE
#undef BESIDE
}

/* A fixture cannot distinguish the test command from its workers. */
TEST_NO_FIXTURE(kill_regression_test_requires_worker_only_command)
{
    static const struct behavior acts[] = {
        {.fault = "worker-killed", .sends = "1:SET 2:SET/1 2:GET/1 3:GET/1", .status = FAILS},
        {.sends = "1:SET 2:SET/1 2:GET/1"}};
    struct sweep_fixture world = {0};

    run(&world, acts, "--spawn x{port} --only worker-killed,GET", 1);
    assert_has(&world.output, "def test_killed_at_get_1");
    run(&world, acts, "--spawn x{port} --only worker-killed,SET", 1);
    assert_null(strstr(world.output.data, "def test_"));
    sweep_fixture_fini(&world);
}

TEST_NO_FIXTURE(one_of_the_runs_without_another_worker_is_repeated)
{
    static const struct behavior acts[] = {
        {.fault = "worker-killed", .sends = "1:SET 2:GET/1 2:TTL/1", .status = FAILS},
        {.sends = "1:SET 2:GET/1 2:TTL/1"}};
    struct sweep_fixture world = {0};

    run(&world, acts, "--jobs 1 --spawn x{port} --only worker-killed", 0);
    assert_string_equal(world.begun.data,
                        "-, -, worker-killed at GET 1, worker-killed at TTL 1, worker-killed at GET 1");
    assert_ends(&world.output, ": 0 passed, 0 failed, 2 not restarted\n");
    sweep_fixture_fini(&world);
}

/* ---- Signals ---- */

/* The report has what the sweep has found so far. */
TEST_NO_FIXTURE(a_signal_ends_the_sweep_with_a_report)
{
    static const struct behavior acts[] = {{.fault = "closed", REAL, .status = FAILS, .takes_ms = 10},
                                           {REAL}};
    static const struct behavior fails[] = {{REAL, .status = FAILS}};
    static const struct behavior passes[] = {{REAL}},
                                 hangs[] = {
                                     {.fault = "hang at SET 1", .sends = "1:SET 1:SET", .takes_ms = -1},
                                     {.sends = "1:SET 1:SET"}};
    static const struct {
        const struct behavior *acts;
        int64_t stop_ms;
        const char *arguments;
        int code;
        const char *said;
    } cases[] = {
        {acts, 30, "--only closed", 2, "scn: sweep stopped before any fault was injected\n"},
        {acts, 95, "--only closed", 2, "scn: sweep stopped before any fault was injected\n"},
        {fails, 45, "--only closed", 2, "scn: ./test failed with no fault injected: exit status 1\n"},
        {acts, 70, "--only closed", 2, "scn: sweep stopped before any fault was injected\n"},
        {acts, 130, "--jobs 2 --only closed,reply-lost", 1, ": 0 passed, 2 failed, 2 cancelled\n"},
        {passes, 120, "--jobs 2 --only closed,reply-lost,SET", 0, ": 0 passed, 0 failed, 2 cancelled\n"},
        /* While a failure is repeated. */
        {acts, 165, "--jobs 2 --spawn x{port} --only closed,reply-lost", 1,
         ": 2 passed, 2 failed\nThe sweep was stopped before all failures were rerun in isolation, so some "
         "may be caused by machine load.\n"},
        /* After the last was repeated. */
        {acts, 185, "--jobs 2 --spawn x{port} --only closed,reply-lost", 1, ": 2 passed, 2 failed\n"},
        /* What was left out for another reason is no news. */
        {hangs, 20400, "--spawn x{port} --only hang", 1,
         ": 0 passed, 0 failed, 1 hung\nThe sweep was stopped before all failures were rerun in isolation, "
         "so some may be caused by machine load.\n"
         "Covered 1 of 2 injection points. Not covered: SET 2 after SET; try --quick --occurrence 2\n"},
    };
    static const int signals[] = {SIGTERM, SIGINT, SIGHUP, SIGQUIT};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct sweep_fixture world = {.stop_ms = cases[i].stop_ms, .signal = signals[i % ARRAY_LEN(signals)]};

        run(&world, cases[i].acts, cases[i].arguments, cases[i].code);
        if (cases[i].code == 2)
            assert_string_equal(world.errors.data, cases[i].said);
        else
            assert_ends(&world.output, cases[i].said);
        assert_true(world.was_stopped);
        sweep_fixture_fini(&world);
    }
}

/* What is likely to lose a job comes first, and failures are repeated in time. */
TEST_NO_FIXTURE(a_budget_is_spent_on_losses_first)
{
    static const struct behavior acts[] = {{.fault = "reply-lost", REAL, .status = FAILS}, {REAL}};
    static const struct {
        const char *budget, *begun, *totals;
    } cases[] = {
        {"1s",
         "reply-lost at SET 1, closed at SET 1, closed at GET 1, reply-lost at GET 1, reply-lost at SET 1, "
         "reply-lost at GET 1",
         ": 2 passed, 2 failed\n"},
        {"260ms", "reply-lost at SET 1, closed at SET 1, reply-lost at SET 1, closed at GET 1",
         ": 1 passed, 1 failed, 2 cancelled\n"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct sweep_fixture world = {0};
        char arguments[100];

        snprintf(arguments, sizeof(arguments),
                 "--jobs 1 --spawn x{port} --only closed,reply-lost --budget %s", cases[i].budget);
        run(&world, acts, arguments, 1);
        assert_string_equal(world.begun.data + strlen("-, -, "), cases[i].begun);
        assert_has(&world.output, cases[i].totals);
        sweep_fixture_fini(&world);
    }
}

/* What proves to be chance is taken back. */
TEST_NO_FIXTURE(each_new_kind_of_failure_is_printed_when_it_is_found)
{
    static const struct behavior acts[] = {
        {.fault = "closed", REAL, .status = FAILS, .prints = "Error: no\n"},
        {.fault = "reply-lost at SET", .from = 1, .to = 1, REAL, .status = FAILS},
        {REAL}};
    struct sweep_fixture world = {0};

    run(&world, acts, "--jobs 1 --spawn x{port} --only closed,reply-lost", 1);
    assert_true(bytes_has_prefix(buffer_bytes(&world.output), "✗ reply-lost at SET 1: failed: exit status 1\n"
                                                              "✗ closed at SET 1: failed: Error: no\n"
                                                              "~ reply-lost at SET 1: flaky\n\n"));
    sweep_fixture_fini(&world);
}

/* ioredis repeats a refused command at once. */
TEST_NO_FIXTURE(a_run_that_computes_without_end_is_not_waited_for)
{
    static const struct behavior acts[] = {{.fault = "closed", REAL, .takes_ms = -1, .is_computing = true},
                                           {REAL}};
    struct sweep_fixture world = {0};

    run(&world, acts, "--jobs 1 --spawn x{port} --only closed,GET", 1);
    assert_has(
        &world.output,
        "✗ closed at GET 1: hung: still busy after 5.110 s, doing far more work than the baseline run\n");
    sweep_fixture_fini(&world);
}

TEST_NO_FIXTURE(a_signal_that_nohup_ignores_does_not_end_the_sweep)
{
    static const struct behavior act = {REAL};
    struct sweep_fixture world = {.stop_ms = 120, .signal = SIGHUP, .is_ignored = true};

    run(&world, &act, "--jobs 1 --only closed", 0);
    assert_ends(&world.output, ": 2 passed, 0 failed\n");
    sweep_fixture_fini(&world);
}

/* ---- What came of a run ---- */

TEST_NO_FIXTURE(the_result_says_what_was_wrong)
{
#define AFTER(title, what) "\n    " title "\n\n    Jobs after " title ":\n        " what "\n"
    static const struct {
        const char *arguments;
        struct behavior usual, act;
        int code;
        const char *said;
    } cases[] = {
        {"--only closed,ADDJOB",
         {SHOP},
         {.sends = "1:ADDJOB", .prints = "tea is late\n"},
         1,
         "\n    Test output after closed at ADDJOB 1:\n        tea is late\n"},
        {"--only closed,ADDJOB", {SHOP}, {SHOP, .is_missed = true}, 0, "\nclosed   1 missed\n"},
        {"--only closed,ADDJOB",
         {SHOP},
         {.sends = "1:ADDJOB", .is_missed = true},
         1,
         "\n✗ lost in 1 run: jobs added to queue a: 0 instead of 1\n"},
        {"--only closed,ADDJOB",
         {SHOP},
         {.sends = "1:ADDJOB", .status = FAILS, .why = "note A.1: oh"},
         1,
         "\n✗ failed in 1 run: exit status 1" AFTER(
             "closed at ADDJOB 1", "jobs added to queue a: 0 instead of 1\n        A.1: oh")},
        {"--only closed,ADDJOB",
         {SHOP},
         {SHOP, .status = FAILS, .prints = "begin\nno tea\n"},
         1,
         "\n✗ failed in 1 run: no tea\n    closed at ADDJOB 1\n\n    Test output after closed at ADDJOB 1:\n"
         "        begin\n        no tea\n"},
        {"--only closed,ADDJOB",
         {SHOP, .prints = "begin\n"},
         {SHOP, .status = FAILS, .prints = "begin\nno tea\n"},
         1,
         " closed at ADDJOB 1:\n        no tea\n"},
        {"--only all-refused",
         {SHOP},
         {SHOP, .status = FAILS},
         1,
         "    scn sweep --fault 'refuse A B for 1300ms' -- ./test\n"},
        /* Of a real server, only what the client that was hit has said is shown. */
        {"--only closed,SET",
         {.sends = "2:PING 1:SET 2:PING"},
         {.sends = "2:PING 1:SET 2:PING", .status = FAILS},
         1,
         "        # Hit by fault any on SET : close\n        A.1> SET\n          _\n        A.2> PING\n"},
        {"--spawn x{port} --only closed,SET",
         {.sends = "2:PING 1:SET 2:PING"},
         {.sends = "2:PING 1:SET 2:PING", .status = FAILS},
         1,
         "of closed at SET 1:\n        # Hit by fault any on SET : close\n        A.1> SET\n          _\n\n"},
        /* Nobody sees whom a node has refused, but somebody must have come. */
        {"--only refused", {SHOP}, {SHOP}, 0, "\nrefused   ok\n"},
        {"--only refused", {SHOP}, {.sends = "", .jobs = "a"}, 0, "\nrefused   1 missed\n"},
        {"--spawn x{port} --only refused", {REAL}, {REAL, .status = FAILS}, 1, "\nrefused   1 failed\n"},
        /* What fails before the fault strikes is not because of it. */
        {"--spawn x{port} --only closed,SET",
         {REAL},
         {REAL, .status = FAILS, .is_missed = true},
         0,
         "\nclosed   1 missed\n"},
        {"--only closed,SET", {REAL}, {REAL, .status = FAILS, .is_missed = true}, 1, "\nclosed   1 failed\n"},
        /* Each connection begins with the same greetings, and the next worker sends the same. */
        {"--only closed,SET",
         {REAL},
         {.sends = "1:SET 1:SET", .status = FAILS},
         1,
         "failed in 1 run: exit status 1; the same SET was resent\n"},
        {"--only closed,HELLO",
         {.sends = "1:HELLO"},
         {.sends = "1:HELLO 2:HELLO", .status = FAILS},
         1,
         "failed in 1 run: exit status 1\n"},
        {"--spawn x{port} --only worker-killed",
         {.sends = "1:SET 2:GET/1"},
         {.sends = "1:SET 2:GET/1 3:GET/1", .status = FAILS},
         1,
         "failed in 1 run: exit status 1\n"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct behavior acts[] = {cases[i].usual, cases[i].act};
        struct sweep_fixture world = {0};

        acts[0].fault = "";
        run(&world, acts, cases[i].arguments, cases[i].code);
        assert_has(&world.output, cases[i].said);
        sweep_fixture_fini(&world);
    }
#undef AFTER
}

TEST_NO_FIXTURE(the_test_is_told_where_its_cluster_is)
{
    static const struct behavior act = {SHOP};
    struct sweep_fixture world = {0};

    unsetenv("COLUMNS");
    unsetenv("REDIS_URL");
    run(&world, &act, "--cluster 5~seed=2 --only closed,ADDJOB", 0);
    assert_string_equal(getenv("DISQUE_NODES"), "127.0.0.1:1,127.0.0.1:2");
    assert_string_equal(getenv("DISQUE_CONTROL"), "127.0.0.1:9");
    assert_string_equal(getenv("DISQUE_CLUSTER"), "5 seed=2");
    assert_string_equal(getenv("SCN_FAULT"), "closed at ADDJOB 1");
    assert_string_equal(getenv("COLUMNS"), "160"); /* pytest cuts errors there */
    assert_null(getenv("REDIS_URL"));
    setenv("COLUMNS", "70", true);
    run(&world, &act, "--spawn x{port} --only closed,ADDJOB", 0);
    assert_string_equal(getenv("COLUMNS"), "70");
    assert_string_equal(getenv("REDIS_URL"), "redis://127.0.0.1:1");
    sweep_fixture_fini(&world);
}

/* ---- What it prints ---- */

static const struct behavior known_acts[] = {
    {.fault = "closed", SHOP, .status = FAILS},
    {.fault = "reply-lost", .sends = "1:ADDJOB 1:GETJOB", .jobs = "aa"},
    {.fault = "reply-truncated", .sends = "1:ADDJOB 1:GETJOB"},
    {SHOP}};

/* Writes the text to the file, sweeps, and checks what is in it then. */
static void assert_update(const char *before, const char *arguments, const char *after)
{
    char path[] = "/tmp/test-sweep-XXXXXX", all[200];
    struct buffer text = {0};
    struct sweep_fixture world = {0};
    int fd = mkstemp(path);

    assert_int_equal(write(fd, before, strlen(before)), strlen(before));
    close(fd);
    snprintf(all, sizeof(all), "--update --allow-file %s %s", path, arguments);
    run(&world, known_acts, all, 0);
    assert_int_equal(file_read(path, &text), 0);
    buffer_add_text(&text, ""); /* ends it with a NUL */
    assert_string_equal(text.data, after);
    unlink(path);
    buffer_fini(&text);
    sweep_fixture_fini(&world);
}

/* Only a whole sweep shows that an entry is not needed any more. */
TEST_NO_FIXTURE(an_update_keeps_what_the_sweep_has_not_tried)
{
#define FOUND                                                                                                \
    "failed closed at ADDJOB\nadded-twice reply-lost at ADDJOB\nlost reply-truncated at ADDJOB\n"            \
    "failed closed at GETJOB\nadded-twice reply-lost at GETJOB\nlost reply-truncated at GETJOB\n"
    assert_update("# why\nhung\nfailed closed\n", "",
                  "# why\nfailed closed\n"
                  "added-twice reply-lost at ADDJOB\nlost reply-truncated at ADDJOB\nadded-twice reply-lost "
                  "at GETJOB\nlost "
                  "reply-truncated at GETJOB\n");
    assert_update("", "", FOUND);
    assert_update("hung\n", "--allow failed,added-twice,lost", "");
    assert_update("hung\n", "--quick", "hung\n" FOUND);
    assert_update("hung\n", "--only closed", "hung\nfailed closed at ADDJOB\nfailed closed at GETJOB\n");
#undef FOUND
}

/* The status is 2 if an option is wrong, or a file cannot be written. */
TEST_NO_FIXTURE(the_exit_status_tells_whether_something_new_has_failed)
{
    static const struct {
        const char *arguments;
        int code;
        const char *errors;
    } cases[] = {
        {"--only closed", 1, ""},
        {"--only crash-restart", 0, ""},
        {"--only closed,reply-lost --allow failed,added-twice", 0, ""},
        {"--only closed,reply-lost --allow failed", 1, ""},
        {"--only closed --allow failed --allow-file /dev/null", 0, ""},
        {"--only closed,reply-lost --allow failed,thrice", 2,
         "scn: --allow:2: expected [RESULT] [FAULT] [at COMMAND], such as added-twice reply-lost at ADDJOB, "
         "got 'thrice'\n"},
        {"--only crash-restart --summary /dev/full", 2,
         "scn: cannot write /dev/full: No space left on device\n"},
        {"--only closed --summary /dev/full", 2, "scn: cannot write /dev/full: No space left on device\n"},
        {"--only crash-restart --html /dev/full", 2,
         "scn: cannot write /dev/full: No space left on device\n"},
        {"--only closed --allow-file /dev/null/x", 2, "scn: cannot read /dev/null/x: Not a directory\n"},
        {"--only closed --allow-file /tmp/no/such/file", 2,
         "scn: cannot read /tmp/no/such/file: No such file or directory\n"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct sweep_fixture world = {0};

        run(&world, known_acts, cases[i].arguments, cases[i].code);
        assert_string_equal(world.errors.data, cases[i].errors);
        sweep_fixture_fini(&world);
    }
}

/* Sweeps with JUnit's format, and checks the summary in Markdown, which has the usual report too. */
static void sweep_for_junit(struct sweep_fixture *world, const struct behavior *acts, const char *arguments,
                            const char *title)
{
    char path[] = "/tmp/test-sweep-XXXXXX", all[200];
    struct buffer summary = {0}, expected = {0};

    close(mkstemp(path));
    snprintf(all, sizeof(all), "--format junit --summary %s %s", path, arguments);
    run(world, acts, all, 1);
    assert_int_equal(file_read(path, &summary), 0);
    buffer_add_text(&summary, ""); /* ends it with a NUL */
    buffer_printf(&expected, "### scn sweep: %s\n\n```\n%s```\n", title,
                  strstr(world->errors.data, "\n\n") + 2);
    assert_string_equal(summary.data, expected.data);
    unlink(path);
    buffer_fini(&summary);
    buffer_fini(&expected);
}

TEST_NO_FIXTURE(junit_leaves_standard_output_to_itself)
{
#define SUMS "tests=\"2\" failures=\"1\" errors=\"0\" skipped=\"1\" time=\"0.310000\""
#define CASE(name)                                                                                           \
    "  <testcase name=\"" name " at ADDJOB\" classname=\"scn sweep\" file=\"scn sweep\" time=\"0.100000\">"
    static const struct behavior acts[] = {
        {.fault = "closed at ADDJOB 2", .sends = "1:ADDJOB 1:ADDJOB", .status = FAILS},
        {.fault = "reply-lost", .sends = "1:ADDJOB 1:ADDJOB", .is_missed = true},
        {.sends = "1:ADDJOB 1:ADDJOB"}};
    struct sweep_fixture world = {0};

    sweep_for_junit(&world, known_acts, "--only closed,reply-lost --allow added-twice", "2 failures");
    assert_has(&world.output, " tests=\"4\" failures=\"2\" errors=\"0\" skipped=\"2\" ");
    assert_has(&world.errors, "\nclosed       1 failed  1 failed\nreply-lost   1 known   1 known\n");
    run(&world, known_acts, "--only crash-restart,ADDJOB --format junit", 0);
    assert_has(&world.output, " tests=\"1\" failures=\"0\" errors=\"0\" skipped=\"0\" ");
    assert_has(&world.errors, "\ncrash   ok\n");
    sweep_for_junit(&world, acts, "--jobs 1 --only closed,reply-lost", "1 failure");
    assert_string_equal(
        world.output.data,
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites " SUMS ">\n<testsuite name=\"scn\" " SUMS
        ">\n" CASE("closed") "<failure message=\"exit status 1\">exit status 1\n\n"
                             "    Transcript of closed at ADDJOB 2:\n        # Hit by fault "
                             "any on ADDJOB after 1 : close\n"
                             "        A.1&#62; ADDJOB\n          _\n\n"
                             "    scn sweep --fault 'fault any on ADDJOB after 1 : close' -- "
                             "./test\n</failure></testcase>\n" CASE(
                                 "reply-lost") "<skipped message=\"missed\">missed</skipped></testcase>\n"
                                               "</testsuite>\n</testsuites>\n");
    sweep_fixture_fini(&world);
#undef SUMS
#undef CASE
}

/* ---- A single run ---- */

TEST_NO_FIXTURE(a_single_run_shows_all_that_was_said)
{
#define SAID "\n# Hit by fault any on ADDJOB : close\nA.1> ADDJOB\n  _\nA.1> GETJOB\n  _\n\n"
    static const struct {
        const char *arguments;
        struct behavior act;
        int code;
        const char *begun, *output, *asked;
    } cases[] = {
        {"--fault fault~any~on~ADDJOB~:~close", {SHOP}, 0, "closed at ADDJOB 1", SAID "\npassed\n", ""},
        {"--fault fault~any~on~ADDJOB~:~close",
         {SHOP, .status = FAILS, .why = "leftover D-1: A has it"},
         1,
         "closed at ADDJOB 1",
         SAID "job D-1 was left over: A has it\n\nfailed: exit status 1\n",
         ""},
        {"--fault fault~any~on~ADDJOB~:~close",
         {.sends = "1:ADDJOB 1:GETJOB"},
         1,
         "closed at ADDJOB 1",
         SAID "\nlost: jobs added to queue a: 0 instead of 1\n",
         ""},
        {"--fault fault~any~on~GETJOB~:~close",
         {SHOP},
         0,
         "closed at GETJOB 1",
         "\nA.1> ADDJOB\n  _\n# Hit by fault any on GETJOB : close\nA.1> GETJOB\n  _\n\n\npassed\n",
         ""},
        {"--fault crash~A --save shop.scn",
         {SHOP},
         0,
         "crash A",
         "\nA.1> ADDJOB\n  _\nA.1> GETJOB\n  _\n\n\npassed\n",
         "50: save shop.scn\n"},
        {"--fault fault~any~on~ADDJOB~:~close",
         {.sends = "1:ADDJOB 2:ADDJOB", .jobs = "a", .status = FAILS},
         1,
         "closed at ADDJOB 1",
         "\n# Hit by fault any on ADDJOB : close\nA.1> ADDJOB\n  _\nA.2> ADDJOB\n  _\n\n\n"
         "failed: exit status 1; the same ADDJOB was resent\n",
         ""},
        {"--fault crash~A --fault crash~B",
         {SHOP},
         0,
         "crash A then crash B",
         "\nA.1> ADDJOB\n  _\nA.1> GETJOB\n  _\n\n\npassed\n",
         ""},
        /* Nobody sends what it would hit. */
        {"--spawn x{port} --fault fault~any~on~QLEN~:~close",
         {SHOP, .status = FAILS},
         1,
         "fault any on QLEN : close",
         "\nA.1> ADDJOB\n  _\nA.1> GETJOB\n  _\n\n\nnever triggered: fault any on QLEN : close\nmissed: exit "
         "status 1\n",
         ""},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct behavior acts[] = {{.fault = "", SHOP}, cases[i].act};
        struct sweep_fixture world = {0};

        run(&world, acts, cases[i].arguments, cases[i].code);
        assert_string_equal(world.begun.data + strlen("-, -, "), cases[i].begun);
        assert_string_equal(world.output.data, cases[i].output);
        assert_string_equal(world.asked.data, cases[i].asked);
        sweep_fixture_fini(&world);
    }
#undef SAID
}

/* ---- The command line ---- */

TEST_NO_FIXTURE(options_that_exclude_each_other_are_refused)
{
    static const char *const cases[][2] = {
        {"--update", "--allow-file"},
        {"--spawn x", "{port}"},
        {"--spawn port", "{port}"},
        {"--spawn x{port} --cluster 5", "simulated cluster"},
        {"--spawn x{port} --fault x --save y", "simulated cluster"},
        {"--fault x --html /dev/null", "scn run --html"},
        {"--save x", "--fault STEP"},
        {"--save x --html /dev/null", "--fault STEP"},
        {"--only GETJOB,restart", "--only GETJOB,restart"},
    };
    static const struct behavior act = {SHOP};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct sweep_fixture world = {0};

        run(&world, &act, cases[i][0], 2);
        assert_has(&world.errors, cases[i][1]);
        assert_string_equal(world.output.data, "");
        sweep_fixture_fini(&world);
    }
}

TEST_NO_FIXTURE(unknown_only_name_lists_available_faults_and_commands)
{
    static const struct behavior act = {SHOP};
    struct sweep_fixture world = {0};

    run(&world, &act, "--only FROB", 2);
    assert_has(&world.errors, "'FROB'");
    assert_has(&world.errors, " partition");
    assert_null(strstr(world.errors.data, "read-only"));
    assert_ends(&world.errors, " ADDJOB GETJOB\n");
    run(&world, &act, "--spawn x{port} --only FROB", 2);
    assert_has(&world.errors, " demoted");
    assert_null(strstr(world.errors.data, "partition"));
    sweep_fixture_fini(&world);
}

RUN_TESTS
