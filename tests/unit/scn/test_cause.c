/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/sweep/cause.h"
#include "scenarios/scn/sweep/verdict.h"
#include "tests/support/test.h"

#include <stdio.h>

/* ---- Extracting the error message from test output ---- */

static void assert_error(const char *output, const char *expected)
{
    const struct baseline_output baseline = {0};
    struct bytes error = cause_find_error_message(bytes_of(output), &baseline);

    assert_int_equal(error.size, strlen(expected));
    assert_memory_equal(error.data, expected, error.size);
}

TEST_NO_FIXTURE(finds_error_message_in_output_of_each_language)
{
    assert_error("Traceback (most recent call last):\n  File \"x.py\", line 3, in <module>\n    ask()\n"
                 "redis.exceptions.ConnectionError: Connection closed by server.\n",
                 "redis.exceptions.ConnectionError: Connection closed by server.");
    assert_error(
        "x.js:9\n    throw error;\n    ^\n\nError: read ECONNRESET\n    at TCP.onStreamRead (node:x:1)\n\n"
        "Node.js v20.20.2\n",
        "Error: read ECONNRESET");
    assert_error("PHP Fatal error:  Uncaught RedisException: Connection lost in /x.php:12\nStack trace:\n"
                 "#0 /x.php(12): Redis->rawCommand()\n#1 {main}\n  thrown in /x.php on line 12\n",
                 "PHP Fatal error:  Uncaught RedisException: Connection lost in /x.php:12");
    assert_error("x.rb:3:in `read': Connection lost (Redis::ConnectionError)\n\tfrom x.rb:9:in `<main>'\n",
                 "x.rb:3:in `read': Connection lost (Redis::ConnectionError)");
    assert_error("panic: EOF\n\ngoroutine 1 [running]:\nmain.main()\n\t/x.go:9 +0x1d\nexit status 2\n",
                 "panic: EOF");
}

TEST_NO_FIXTURE(finds_error_before_test_runner_summary)
{
    assert_error("E       assert 4 == 3\n\ntest_x.py:9: AssertionError\n=== short test summary info ===\n"
                 "FAILED test_x.py::test_orders - assert 4 == 3\n=== 1 failed in 0.12s ===\n",
                 "assert 4 == 3");
    assert_error("--- FAIL: TestOrders (0.00s)\n    x_test.go:9: there are 4 orders\nFAIL\nexit status "
                 "1\nFAIL\tx\t0.1s\n",
                 "x_test.go:9: there are 4 orders");
    assert_error("Error: no order - tea is gone\n", "Error: no order - tea is gone"); /* not a summary */
}

TEST_NO_FIXTURE(summary_line_with_empty_message_is_kept_whole)
{
    assert_error("FAILED test_x.py::test_orders - \n", "FAILED test_x.py::test_orders -");
}

TEST_NO_FIXTURE(finds_indented_error_message_in_test_output)
{
    assert_error(
        "FAIL ./x.test.js\n  \xe2\x9c\x95 orders (827 ms)\n\n  \xe2\x97\x8f orders\n\n    "
        "expect(received).toBe(expected)\n\n    Expected: 3\n    Received: 2\n\n      at x.test.js:9:1\n\n"
        "Tests:       1 failed, 1 total\n",
        "Received: 2");
    assert_error(
        "  \xe2\x97\x8f orders\n\n    duplicate order\n\n      at x.test.js:9:1\n\nTests:  1 failed\n",
        "duplicate order");
    assert_error("  1) orders:\n\n      AssertionError [ERR_ASSERTION]: duplicate order\n      at x.js:9:1\n",
                 "AssertionError [ERR_ASSERTION]: duplicate order");
    assert_error(
        "not ok 1 - orders\n  ---\n  duration_ms: 2\n  error: |-\n    duplicate order\n    \n    2 !== 1\n"
        "  code: 'ERR_ASSERTION'\n  ...\n1..1\n# tests 1\n",
        "duplicate order");
    assert_error("not ok 1 - orders\n  ---\n  error: 'tea is lost'\n  ...\n1..1\n", "error: 'tea is lost'");
}

/* Most tests compare the list of processed jobs with the list of added jobs, and print a diff on failure. */
TEST_NO_FIXTURE(list_diff_reports_differing_line)
{
    assert_error(
        "AssertionError [ERR_ASSERTION]: Expected values to be strictly deep-equal:\n"
        "+ actual - expected ... Lines skipped\n\n  [\n    'tea',\n-   'cups',\n...\n    'spoons'\n  ]\n"
        "    at x.js:9:1 {\n  code: 'ERR_ASSERTION'\n}\n",
        "-   'cups'");
    assert_error(
        "  \xe2\x97\x8f orders\n\n    expect(received).toEqual(expected) // deep equality\n\n"
        "    - Expected  - 0\n    + Received  + 1\n\n      Array [\n    +   \"tea\",\n        \"tea\",\n"
        "      ]\n\n      at x.test.js:9:1\n\nTests:  1 failed\n",
        "+   \"tea\"");
    assert_error("AssertionError: expected 1 to be 2 // Object.is equality\n\n- Expected\n+ Received\n\n"
                 "- 2\n+ 1\n\n \xe2\x9d\xaf x.test.js:9:1\n\n\xe2\x8e\xaf\xe2\x8e\xaf[1/1]\xe2\x8e\xaf\n",
                 "AssertionError: expected 1 to be 2 // Object.is equality");
}

TEST_NO_FIXTURE(changed_baseline_line_is_reported_as_error)
{
    struct baseline_output baseline = {0};
    struct bytes error;

    baseline_output_add(&baseline, bytes_of("compiling\nhandled 3 of 3\ntook 3ms\n"));
    baseline_output_add(&baseline, bytes_of("handled 3 of 3\ntook 4ms\n"));
    assert_int_equal(
        cause_find_error_message(bytes_of("compiling\nhandled 3 of 3\ntook 9ms\n"), &baseline).size, 0);
    error = cause_find_error_message(bytes_of("handled 2 of 3\ntook 9ms\n"), &baseline);
    assert_true(bytes_equal_text(error, "handled 2 of 3"));
    baseline_output_fini(&baseline);
}

TEST_NO_FIXTURE(verdict_omits_lines_seen_in_any_baseline_run)
{
    struct baseline_output baseline = {0};
    struct buffer shown = {0};

    baseline_output_add(&baseline, bytes_of("always\nfirst run\n"));
    baseline_output_add(&baseline, bytes_of("always\nsecond run\n"));
    verdict_add_output_diff(&shown, bytes_of("always\nfirst run\nsecond run\nthird run\n"), &baseline);
    assert_string_equal(shown.data, "third run\n");
    buffer_fini(&shown);
    baseline_output_fini(&baseline);
}

TEST_NO_FIXTURE(omits_stack_traces_and_object_dumps)
{
    const struct baseline_output baseline = {0};
    struct buffer shown = {0};

    verdict_add_output_diff(
        &shown,
        bytes_of("Error: NOREPL\n    at x.js:9:1 {\n  command: {\n    args: [\n      222, 0, 1,\n"
                 "      115\n    ]\n  }\n}\n\n    Received: 2\n    -   'cups',\n\x1b[31mtea is lost\n"),
        &baseline);
    assert_string_equal(shown.data,
                        "Error: NOREPL\n}\n    Received: 2\n    -   'cups',\n\\x1b[31mtea is lost\n");
    buffer_fini(&shown);
}

/* ---- Grouping failures by cause ---- */

static struct trial failed_trial(const char *command, const char *error, bool was_resent)
{
    struct trial trial = {
        .result = TRIAL_FAILED, .request_command = bytes_of(command), .was_resent = was_resent};

    cause_set_signature(&trial, bytes_of(error));
    return trial;
}

static const struct fault_kind *find_fault_kind(const char *name)
{
    for (size_t i = 0; fault_kind_at(i) != NULL; i++)
        if (strcmp(fault_kind_at(i)->name, name) == 0)
            return fault_kind_at(i);
    fail_msg("no fault named %s", name);
    return NULL;
}

/* Returns a failed trial in which the fault named `fault` was injected at `command`. */
static struct trial failed_trial_with_fault(const char *fault, const char *command, const char *error)
{
    struct trial trial = {.result = TRIAL_FAILED, .request_command = bytes_of(command)};

    trial.fault.kind = find_fault_kind(fault);
    cause_set_signature(&trial, bytes_of(error));
    return trial;
}

static bool same_cause(struct trial a, struct trial b)
{
    bool is_same = bytes_equal(buffer_bytes(&a.signature), buffer_bytes(&b.signature));

    trial_reset(&a);
    trial_reset(&b);
    return is_same;
}

TEST_NO_FIXTURE(assertion_failures_are_grouped_by_command)
{
    assert_true(same_cause(failed_trial("ADDJOB", "there are 2 orders", false),
                           failed_trial("ADDJOB", "there are 1 orders", false)));
    assert_false(same_cause(failed_trial("ADDJOB", "there are 2 orders", false),
                            failed_trial("GETJOB", "there are 2 orders", false)));
    assert_false(same_cause(failed_trial("ADDJOB", "there are 4 orders", true),
                            failed_trial("ADDJOB", "there are 2 orders", false)));
}

TEST_NO_FIXTURE(hangs_on_different_commands_share_one_cause)
{
    assert_true(same_cause(failed_trial_with_fault("hang", "ADDJOB", "not handled: tea"),
                           failed_trial_with_fault("hang", "ACKJOB", "not handled: tea")));
    assert_false(same_cause(failed_trial_with_fault("reply-late", "ADDJOB", "not handled: tea"),
                            failed_trial_with_fault("reply-late", "ACKJOB", "not handled: tea")));
    assert_false(same_cause(failed_trial_with_fault("hang", "ADDJOB", "not handled: tea"),
                            failed_trial_with_fault("closed", "ADDJOB", "not handled: tea")));
}

/* Hung trials are grouped regardless of output. Trials that lose jobs need matching failure summaries. */
TEST_NO_FIXTURE(failure_grouping_depends_on_trial_result)
{
    struct trial hung = {.result = TRIAL_HUNG, .request_command = bytes_of("GETJOB")}, other = hung;
    struct trial lost = {.result = TRIAL_LOST, .request_command = bytes_of("GETJOB")}, other_lost = lost;

    cause_set_signature(&hung, bytes_of("tea"));
    cause_set_signature(&other, bytes_of("cups"));
    assert_true(same_cause(hung, other));
    buffer_add_text(&lost.failure_summary, "jobs added to queue tea: 1 instead of 2");
    buffer_add_text(&other_lost.failure_summary, "jobs added to queue cups: 1 instead of 2");
    cause_set_signature(&lost, bytes_of(""));
    cause_set_signature(&other_lost, bytes_of(""));
    assert_false(same_cause(lost, other_lost));
}

/* Trials that lose the same jobs share a cause even if they report different connection errors. */
TEST_NO_FIXTURE(lost_jobs_are_grouped_across_connection_errors)
{
    static const struct {
        const char *errors[2];
        bool is_same;
    } cases[] = {{{"Error: read ECONNRESET", "Error: the connection was closed"}, true},
                 {{"no tea", "no cups"}, false}};

    FOR_EACH_ROW (i, cases) {
        struct trial lost[2] = {{.result = TRIAL_LOST, .request_command = bytes_of("ADDJOB")},
                                {.result = TRIAL_LOST, .request_command = bytes_of("ADDJOB")}};

        for (int k = 0; k < 2; k++) {
            buffer_add_text(&lost[k].failure_summary, "jobs added to queue a: 1 instead of 2");
            cause_set_signature(&lost[k], bytes_of(cases[i].errors[k]));
        }
        assert_int_equal(same_cause(lost[0], lost[1]), cases[i].is_same);
    }
}

/* ---- Output patterns ---- */

/* Stack traces and the summaries printed by test runners and language runtimes are not error messages. */
TEST_NO_FIXTURE(error_search_skips_stack_traces_and_summaries)
{
    static const char *const trailers[] = {
        "# tests 1",
        "=== 1 failed in 0.12s ===",
        "--- x",
        "+ Received",
        "...",
        "\xe2\x8e\xaf\xe2\x8e\xaf[1/1]\xe2\x8e\xaf",
        "{",
        "}",
        "[",
        "]",
        ")",
        "at x.js:9",
        "from x.rb:9",
        "thrown in x.php",
        "Stack trace:",
        "Node.js v20.20.2",
        "If this is a long-running test, pass a timeout value",
        "Emitted 'error' event on Socket instance",
        "exit status 1",
        "goroutine 1 [running]:",
        "note: run with RUST_BACKTRACE=1",
        "FAIL\tx\t0.1s",
        "FAIL",
        "ok\tx\t0.1s",
        "npm ERR! code 1",
        "Tests:  1 failed",
        "Test Suites: 1 failed",
        "Snapshots:  0 total",
        "Time:  1 s",
        "Ran all test suites.",
        "During handling of the above exception, another exception occurred:",
        "Traceback (most recent call last):",
        "main.main()",
        "created by main.run",
        "1 failed",
        "12 passed",
        "The above exception was the direct cause",
        "1..12",
        "2026-12-23T05:50:49.794Z pid=30002 tid=nm6 INFO: connecting to 127.0.0.1:7711",
        "DEBUG:root:idle",
        "  File \"x.py\", line 3",
        "    assert tea",
        ""};

    FOR_EACH_ROW (i, trailers) {
        char output[200];

        snprintf(output, sizeof(output), "before\nno tea\n%s\n", trailers[i]);
        assert_error(output, "no tea");
    }
    assert_error("before\nno tea\n1 order\n", "1 order");
    assert_error("before\nno tea\nFAILED x\n", "FAILED x");
    assert_error("  \xe2\x97\x8f orders\n", "\xe2\x97\x8f orders"); /* heading with no message */
    assert_error("", "");
    assert_error("no tea", "no tea");
}

TEST_NO_FIXTURE(recognizes_connection_errors_in_each_language)
{
    static const char *const broken[] = {"Error: Connection refused",
                                         "connection lost",
                                         "Closed",
                                         "it was closed",
                                         "Reset by peer",
                                         "read: reset",
                                         "Timed out",
                                         "it timed out",
                                         "Timeout",
                                         "a timeout",
                                         "read ECONNRESET",
                                         "connect ETIMEDOUT",
                                         "panic: EOF",
                                         "Broken pipe",
                                         "write: broken pipe"};

    FOR_EACH_ROW (i, broken)
        assert_true(same_cause(failed_trial("ADDJOB", broken[i], false),
                               failed_trial("GETJOB", "Error: connection lost", false)));
    assert_false(same_cause(failed_trial("ADDJOB", "no tea", false),
                            failed_trial("ADDJOB", "connection lost", false)));
}

/* Trials that raise the same exception are grouped regardless of which command the fault hit. Assertion
 * failures are grouped per command, even if they are reported as exceptions. */
TEST_NO_FIXTURE(exceptions_are_grouped_across_commands)
{
    static const struct {
        const char *error;
        bool is_same;
    } cases[] = {{"ValueError: 7", true},        {"some.Exception", true}, {"panic: tea", true},
                 {"-OOM command", true},         {"MISCONF disk", true},   {"LOADING data", true},
                 {"NOREPL Timeout at", true},    {"LEAVING node", true},   {"AssertionError: tea", false},
                 {"assert 3 == 4 Error", false}, {"no tea", false},        {"XLEAVING no", false}};

    FOR_EACH_ROW (i, cases)
        assert_int_equal(same_cause(failed_trial("ADDJOB", cases[i].error, false),
                                    failed_trial("GETJOB", cases[i].error, false)),
                         cases[i].is_same);
}

/* Hung trials are grouped only by whether the fault withholds the reply indefinitely. */
TEST_NO_FIXTURE(hung_trials_are_grouped_by_whether_reply_is_withheld)
{
    struct trial hang = {.result = TRIAL_HUNG, .fault.kind = find_fault_kind("hang")};
    struct trial late = {.result = TRIAL_HUNG, .fault.kind = find_fault_kind("reply-late")};
    struct trial closed = {.result = TRIAL_HUNG, .fault.kind = find_fault_kind("closed")};

    cause_set_signature(&hang, bytes_of(""));
    cause_set_signature(&late, bytes_of(""));
    cause_set_signature(&closed, bytes_of(""));
    assert_false(bytes_equal(buffer_bytes(&hang.signature), buffer_bytes(&late.signature)));
    assert_true(same_cause(late, closed));
    trial_reset(&hang);
}

RUN_TESTS
