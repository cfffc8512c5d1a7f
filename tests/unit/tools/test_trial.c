/* SPDX-License-Identifier: MIT */
#include "tests/explore/trial.h"
#include "tests/support/test.h"

static struct scenario_result run_trial(const char *steps)
{
    struct buffer scenario = {0};
    struct scenario_result result;

    buffer_printf(&scenario, "cluster 1\nA> ADDJOB q x 0\n  $job\n%s\n", steps);
    trial_run(&scenario, 0, &result);
    assert_string_not_equal(result.name, "invalid");
    buffer_fini(&scenario);
    return result;
}

TEST_NO_FIXTURE(passing_scenario_has_empty_verdict)
{
    struct scenario_result result = run_trial("A> QLEN q\n  1");

    assert_string_equal(result.name, "");
}

/* The two scenarios in each pair must get the same failure title, and each pair's title must be unique. */
TEST_NO_FIXTURE(failures_are_grouped_by_command_and_mismatch)
{
    static const char *const groups[][2] = {
        {"A> QLEN q\n  7", "wait 1s\nA> QLEN q\n  9"},
        {"A> DELJOB $job\n  7", "A> DELJOB $job $job\n  7"},
        {"A> GETJOB NOHANG FROM r\n  [_]", "A> GETJOB NOHANG FROM s\n  [_, _]"},
        {"A> GETJOB FROM q\n  [[_, _, \"y\"]]", "A> GETJOB FROM q\n  nil"},
        {"A> GETJOB FROM r\n  _", "A> GETJOB FROM r\n  blocked\nA<\n  _"},
        {"A> SHOW $job\n  {\"state\": \"active\", ...}", "A> SHOW $job\n  {\"state\": \"acked\", ...}"},
        {"A> SHOW $job\n  {\"nacks\": 3, ...}", "A> SHOW $job\n  {\"nacks\": 4, ...}"},
        {"A> SHOW x\n  nil", "A> SHOW y\n  _\nA> SHOW y\n  +OK"},
        {"check guarantees vanished=1", "check guarantees vanished=2"},
        {"expect A PING", "expect A INFO"},
    };
    enum { COUNT = ARRAY_LEN(groups) };
    struct scenario_result results[COUNT];

    for (size_t i = 0; i < COUNT; i++) {
        struct scenario_result other = run_trial(groups[i][1]);

        results[i] = run_trial(groups[i][0]);
        assert_string_not_equal(results[i].name, "");
        if (strcmp(results[i].title, other.title) != 0)
            fail_msg("expected equal titles, got \"%s\" and \"%s\"", results[i].title, other.title);
        for (size_t j = 0; j < i; j++)
            if (strcmp(results[i].title, results[j].title) == 0)
                fail_msg("%s and\n%s have the same title: %s", groups[i][0], groups[j][0], results[i].title);
    }
}

RUN_TESTS
