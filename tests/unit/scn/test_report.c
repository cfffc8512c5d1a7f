/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/runner/report.h"
#include "tests/support/test.h"

#include <stdlib.h>

/* Test fixture that captures the report in memory. */
struct fixture {
    struct report report;
    struct run run; /* initial run state, which a test can customize */
    char *text;
    size_t size;
};

static int setup(void **state)
{
    struct fixture *f = xcalloc(1, sizeof(*f));

    f->report.out = open_memstream(&f->text, &f->size);
    f->report.seed = 7;
    f->report.real_start_us = real_now_us();
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    fclose(f->report.out);
    buffer_fini(&f->report.hint);
    free(f->text);
    free(f);
    return 0;
}

static struct scenario *parse(const char *path, const char *text)
{
    struct scenario *scenario = parse_scenario(path, text, strlen(text));

    assert_int_equal(scenario->error.size, 0);
    return scenario;
}

static void run_and_report(struct fixture *f, const char *path, const char *text)
{
    struct scenario *scenario = parse(path, text);
    struct buffer error = {0};
    struct target *target;
    struct run run = f->run;

    scenario->cluster.seed = 7;
    scenario->cluster.on_event = report_event;
    scenario->cluster.event_ctx = &f->report;
    target = target_mock_new(&scenario->cluster, false, &error);
    assert_non_null(target);
    run_scenario(&run, scenario, target);
    report_run(&f->report, &run);
    run_fini(&run);
    target_free(target);
    scenario_free(scenario);
}

/* Returns the report text with sub-second JUnit durations zeroed, so that the output is reproducible. */
static const char *output(struct fixture *f)
{
    fflush(f->report.out);
    for (char *at = f->text; (at = strstr(at, "time=\"0.")) != NULL;)
        for (at += strlen("time=\"0."); *at >= '0' && *at <= '9'; at++)
            *at = '0';
    return f->text;
}

static const char passing[] = "# It waits.\ncluster 1\nwait 90s\n";
static const char failing[] =
    "# It fails.\ncluster 1\nA> PING \"a\\nb\"\n  $x\nA> PING ${x}!\n  [1,\n   $x]\n";

#define SET_UP    setup
#define TEAR_DOWN teardown

TEST(shows_variables_used_in_expected_reply, struct fixture *f)
{
    run_and_report(f, "x.scn", "# T\ncluster 1\nA> PING abc\n  $y\nA> PING other\n  $z\nA> PING no\n  $y\n");

    assert_contains(output(f), "\n    $y is \"abc\"\n");
    assert_not_contains(output(f), "$z is");

    run_and_report(f, "x.scn", "# T\ncluster 1\nfault A on HELLO : reply [1, 2]\nA> HELLO\n  [$new, 1]\n");
    assert_not_contains(output(f), "$new is"); /* not bound, because the overall match failed */
}

/* Asserts that the report describes the mismatch between the reply and `expected` as `difference`. */
static void assert_differs(struct fixture *f, const char *steps, const char *expected, const char *difference)
{
    struct buffer scenario = {0}, line = {0};

    buffer_printf(&scenario, "# T\ncluster 1\n%s\n  %s\n", steps, expected);
    buffer_printf(&line, "    differs:  %s\n", difference);
    run_and_report(f, "x.scn", scenario.data);
    assert_contains(output(f), line.data);
    buffer_fini(&scenario);
    buffer_fini(&line);
}

#define HELLO "fault A on HELLO : reply "

TEST(report_shows_location_of_reply_mismatch, struct fixture *f)
{
    assert_differs(f, HELLO "[1, [2, \"a\"]]\nA> HELLO", "[1, [2, \"b\"]]",
                   "at [1][1]: expected \"b\", got \"a\"");
    assert_differs(f, HELLO "[1, [2, 3]]\nA> HELLO", "[1, [2]]", "at [1]: expected 1 element, got 2");
    assert_differs(f, HELLO "[\"k\", [1, 2], \"l\", 3]\nA> HELLO", "{\"l\": 3, \"k\": [1, 3]}",
                   "at [\"k\"][1]: expected 3, got 2");
    assert_differs(f, HELLO "[\"k\", 1]\nA> HELLO", "{\"m\": 1}", "missing \"m\"");
    assert_differs(f, HELLO "[1, 2, 3]\nA> HELLO", "{3, 4, 1}", "missing 4");
    assert_differs(f, HELLO "[\"k\", \"n\"]\nA> HELLO", "{\"n\": _}", "missing \"n\""); /* not a key */
    assert_differs(f, HELLO "[1, 2]\nA> HELLO", "[1, 2, 3, ...]", "expected 3 elements or more, got 2");
}

/* Binding a second variable to the same job ID is treated as a typo. */
TEST(rejects_second_variable_for_same_job, struct fixture *f)
{
    assert_differs(
        f, "A> ADDJOB q a 0\n  $job\nA> GETJOB FROM q", "[[_, $first, _]]",
        "at [0][1]: expected $first, got \"D-79600d7d-vhMEhLx+flwoaNTYWN/vb45z-05a1\", which is $job");
}

/* The report shows at most the first 60 bytes and never splits a UTF-8 character. */
TEST(long_value_is_truncated, struct fixture *f)
{
    assert_differs(f, HELLO "[3]\nA> HELLO", "[\"€€€€€€€€€€€€€€€€€€€€€€€€\"]",
                   "at [0]: expected \"€€€€€€€€€€€€€€€€€€€…, got 3");
}

TEST(junit_has_one_test_case_per_scenario, struct fixture *f)
{
    struct scenario *other = parse("other.scn", "# <b> & \"c\" \x01.\ncluster 9\n");

    f->report.is_junit = true;
    run_and_report(f, "waits.scn", passing);
    report_add(&f->report, other, NULL, RESULT_SKIPPED, "needs 9 nodes");
    report_add(&f->report, other, NULL, RESULT_FAILED, "no <cluster>\nat all");
    report_end(&f->report, 1500000);
    scenario_free(other);

#define OTHER                                                                                                \
    "  <testcase name=\"&#60;b&#62; &#38; &#34;c&#34; \\x01.\" classname=\"other.scn\" file=\"other.scn\" "  \
    "time=\"0.000000\">"
    assert_string_equal(
        output(f),
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"
        "<testsuites tests=\"3\" failures=\"1\" errors=\"0\" skipped=\"1\" time=\"1.500000\">\n"
        "<testsuite name=\"scn\" tests=\"3\" failures=\"1\" errors=\"0\" skipped=\"1\" time=\"1.500000\">\n"
        "  <testcase name=\"It waits.\" classname=\"waits.scn\" file=\"waits.scn\" "
        "time=\"0.000000\"></testcase>\n" OTHER
        "<skipped message=\"needs 9 nodes\">needs 9 nodes</skipped></testcase>\n" OTHER
        "<failure message=\"no &#60;cluster&#62;\">no &#60;cluster&#62;\nat all</failure></testcase>\n"
        "</testsuite>\n</testsuites>\n");
#undef OTHER
}

/* Heartbeats and NEEDJOBS messages are so frequent that the report omits them from the last events. */
TEST(last_events_omit_routine_bus_messages, struct fixture *f)
{
    const char *blocking_steps = "A.w> GETJOB FROM q\n  blocked\nwait 3s\nA> PING\n  +PING\n";
    struct buffer text = {0};

    buffer_printf(&text, "# T\ncluster 2\n%s", blocking_steps);
    run_and_report(f, "x.scn", text.data);
    assert_contains(output(f), "A.w > \"GETJOB\"");
    assert_not_contains(f->text, "NEEDJOBS");

    run_and_report(f, "x.scn", "# T\ncluster 3\ncrash C\nwait 40s\nA> PING\n  +PING\n");
    assert_contains(output(f), "  A node C fail\n");
    assert_not_contains(f->text, " FAIL ");

    /* NEEDJOBS messages are listed if a fault affects them. */
    text.size = 0;
    buffer_printf(&text, "# T\ncluster 2\nhold A->B\n%s", blocking_steps);
    run_and_report(f, "x.scn", text.data);
    assert_contains(output(f), "  A->B NEEDJOBS \"q\" #");
    assert_contains(output(f), "  A->B held #");
    buffer_fini(&text);
}

TEST(terminal_output_is_colored, struct fixture *f)
{
    f->report.use_color = true;
    run_and_report(f, "waits.scn", passing);
    run_and_report(f, "fails.scn", failing);

    assert_contains(output(f), "\033[32m✓\033[0m waits.scn");
    assert_contains(output(f), "\033[31m✗\033[0m fails.scn");
}

/* Returns the report text with each job ID replaced by "ID". */
static const char *output_without_ids(struct fixture *f)
{
    output(f);
    for (char *at = f->text; (at = strstr(at, "D-")) != NULL; at++) {
        *at = 'I';
        memmove(at + 2, at + 40, strlen(at + 40) + 1);
        at[1] = 'D';
    }
    return f->text;
}

/* The report shows only the variables that the failed step uses, and truncates events to 124 bytes. */
TEST(failure_report_includes_all_sections, struct fixture *f)
{
#define TEN "aaaaaaaaaa"

    run_and_report(
        f, "x.scn",
        "# Much.\ncluster 1 jitter=no\nA> ADDJOB one x 0 RETRY 1\n  $job\nA> ADDJOB two x 0\n  $jo\n"
        "A> GETJOB FROM one\nwait 2500ms\nA> GETJOB FROM one\n"
        "A> PING " TEN TEN TEN TEN TEN TEN TEN TEN TEN TEN TEN TEN TEN "\n  $long\nA> PING $job\n  nil\n");
    report_end(&f->report, 61000000);

    assert_string_equal(output_without_ids(f),
                        "✗ x.scn  Much.  (2.500 s)\n"
                        "    x.scn:12: A> PING $job\n"
                        "    expected: nil\n"
                        "    got:      \"ID\"\n"
                        "    $job is \"ID\"\n"
                        "    why:      $job in queue \"one\" was delivered twice: A.1 did not acknowledge\n"
                        "              the job within RETRY 1 s, so A requeued it\n"
                        "              $jo in queue \"two\" is left over: the job is queued on A, and no\n"
                        "              client has requested jobs from \"two\"; requested queues: \"one\"\n"
                        "    after 2.500 s of cluster time, seed 7\n"
                        "    last events:\n"
                        "         0.000 s  A.1 < +$jo\n"
                        "         0.000 s  A.1 > \"GETJOB\" \"FROM\" \"one\"\n"
                        "         0.000 s  A job $job active by A.1 GETJOB\n"
                        "         0.000 s  A.1 < *1 *3 $3 one $40 $job $1 x\n"
                        "         1.000 s  A job $job queued by RETRY\n"
                        "         2.500 s  A.1 > \"GETJOB\" \"FROM\" \"one\"\n"
                        "         2.500 s  A job $job active by A.1 GETJOB\n"
                        "         2.500 s  A.1 < *1 *3 $3 one $40 $job $1 x\n"
                        "         2.500 s  A.1 > \"PING\"\n"
                        "                  \"" TEN TEN TEN TEN TEN TEN "aaaa\"...\n"
                        "         2.500 s  A.1 < $130\n"
                        "                  " TEN TEN TEN TEN TEN TEN TEN TEN TEN TEN "aaaaaaaaa...\n"
                        "         2.500 s  A.1 > \"PING\" \"$job\"\n"
                        "         2.500 s  A.1 < $40 $job\n"
                        "to see what the cluster did: scn run --seed 7 --html report.html x.scn\n"
                        "1 scenario: 2.500 s of cluster time in 1 min 1.000 s of real time\n"
                        "0 passed, 1 failed\n");
#undef TEN
}

/* With --steps, passing scenarios also print diagnoses. A failing scenario prints them only once. */
TEST(steps_option_prints_diagnoses_on_success, struct fixture *f)
{
#define REDELIVERY                                                                                           \
    "# T\ncluster 1 jitter=no\nA> ADDJOB q x 0 RETRY 1\n  $job\nA> GETJOB FROM q\nwait 2s\nA> GETJOB FROM "  \
    "q\n"
#define DIAGNOSIS                                                                                            \
    "    why:      $job in queue \"q\" was delivered twice: A.1 did not acknowledge the\n"                   \
    "              job within RETRY 1 s, so A requeued it\n"
    const char *diagnosis;

    run_and_report(f, "x.scn", REDELIVERY);
    assert_string_equal(output(f), "✓ x.scn  T  (2.000 s)\n");
    f->run.steps_out = fopen("/dev/null", "w");
    run_and_report(f, "y.scn", REDELIVERY);
    assert_string_equal(output(f), "✓ x.scn  T  (2.000 s)\n✓ y.scn  T  (2.000 s)\n" DIAGNOSIS);
    run_and_report(f, "z.scn", REDELIVERY "A> PING\n  1\n");
    fclose(f->run.steps_out);

    diagnosis = strstr(output(f), "z.scn  T");
    assert_non_null(diagnosis = strstr(diagnosis, DIAGNOSIS));
    assert_not_contains(diagnosis + strlen(DIAGNOSIS), "was delivered twice");
#undef REDELIVERY
#undef DIAGNOSIS
}

TEST(step_output_appears_in_report, struct fixture *f)
{
    const char *text = "# T\ncluster 1\nfault f = A on PING : close\nA> PING\n  closed\nhits f\nhits f\n";

    run_and_report(f, "x.scn", text);
    assert_string_equal(output(f), "✓ x.scn  T  (0.000 s)\n    line 6: 1\n    line 7: 1\n");
}

RUN_TESTS
