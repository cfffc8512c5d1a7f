/* SPDX-License-Identifier: MIT */
#include "tests/explore/trial.h"
#include "tests/support/test.h"

/* Runs the steps on a node that has $job in the queue q. */
static const struct scenario_result *run_trial(const char *steps)
{
    struct buffer scenario = {0};
    struct scenario_result *result = free_after_test(malloc(sizeof(*result)));

    buffer_printf(&scenario, "cluster 1\nA> ADDJOB q x 0\n  $job\n%s\n", steps);
    trial_run(&scenario, 0, result);
    assert_string_not_equal(result->name, "invalid");
    buffer_fini(&scenario);
    return result;
}

TEST_NO_FIXTURE(passing_scenario_has_empty_verdict)
{
    assert_string_equal(run_trial("A> QLEN q\n  1")->name, "");
}

TEST_NO_FIXTURE(each_violated_guarantee_has_its_own_name)
{
    assert_string_equal(run_trial("check guarantees vanished=1")->name, "job-vanished");
    assert_string_equal(run_trial("check guarantees unexpected=1")->name, "job-unexpected");
    assert_string_equal(run_trial("check guarantees at-most-once=1")->name, "delivered-twice");
    assert_string_equal(run_trial("check guarantees resurrected=1")->name, "job-resurrected");
    assert_string_equal(run_trial("check guarantees duplicates=1")->name, "job-duplicated");
}

/* The two scenarios of a row fail at the same command, with the same kind of mismatch. */
static const struct {
    const char *steps;
    const char *similar_steps;
} failures[] = {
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

TEST_NO_FIXTURE(similar_failures_have_same_title)
{
    FOR_EACH_ROW (i, failures) {
        const struct scenario_result *result = run_trial(failures[i].steps);

        assert_string_not_equal(result->name, "");
        assert_string_equal(run_trial(failures[i].similar_steps)->title, result->title);
    }
}

TEST_NO_FIXTURE(different_failures_have_different_titles)
{
    const char *titles[ARRAY_LEN(failures)];

    FOR_EACH_ROW (i, failures) {
        titles[i] = run_trial(failures[i].steps)->title;
        for (size_t earlier = 0; earlier < i; earlier++)
            assert_string_not_equal(titles[i], titles[earlier]);
    }
}

RUN_TESTS
