/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/proxy/resp3.h"
#include "scenarios/scn/sweep/cause.h"
#include "scenarios/scn/sweep/verdict.h"
#include "tests/support/test.h"

#include <stdio.h>

/* ---- The line that says why a test has failed ---- */

static void assert_error(const char *output, const char *expected)
{
    const struct baseline_output usual = {0};
    struct bytes error = cause_find_error(bytes_of(output), &usual);

    assert_int_equal(error.size, strlen(expected));
    assert_memory_equal(error.data, expected, error.size);
}

TEST_NO_FIXTURE(the_message_is_found_in_each_language)
{
    assert_error("Traceback (most recent call last):\n  File \"x.py\", line 3, in <module>\n    ask()\n"
                 "redis.exceptions.ConnectionError: Connection closed by server.\n",
                 "redis.exceptions.ConnectionError: Connection closed by server.");
    assert_error(
        "x.js:9\n    throw error;\n    ^\n\nError: read ECONNRESET\n    at TCP.onStreamRead (node:x:1)\n\n"
        "Node.js v20.20.2\n",
        "Error: read ECONNRESET");
    assert_error("PHP Fatal error:  Uncaught RedisException: Connection lost in /x.php:12\nStack trace:\n"
                 "#0 /x.php(12): Redis->brPop()\n#1 {main}\n  thrown in /x.php on line 12\n",
                 "PHP Fatal error:  Uncaught RedisException: Connection lost in /x.php:12");
    assert_error("x.rb:3:in `read': Connection lost (Redis::ConnectionError)\n\tfrom x.rb:9:in `<main>'\n",
                 "x.rb:3:in `read': Connection lost (Redis::ConnectionError)");
    assert_error("panic: EOF\n\ngoroutine 1 [running]:\nmain.main()\n\t/x.go:9 +0x1d\nexit status 2\n",
                 "panic: EOF");
}

TEST_NO_FIXTURE(the_message_is_found_behind_what_test_runners_add)
{
    assert_error("E       assert 4 == 3\n\ntest_x.py:9: AssertionError\n=== short test summary info ===\n"
                 "FAILED test_x.py::test_orders - assert 4 == 3\n=== 1 failed in 0.12s ===\n",
                 "assert 4 == 3");
    assert_error("--- FAIL: TestOrders (0.00s)\n    x_test.go:9: there are 4 orders\nFAIL\nexit status "
                 "1\nFAIL\tx\t0.1s\n",
                 "x_test.go:9: there are 4 orders");
    assert_error("Error: no order - tea is gone\n", "Error: no order - tea is gone"); /* that is no summary */
}

TEST_NO_FIXTURE(messages_that_are_indented_are_found)
{
    assert_error(
        "FAIL ./x.test.js\n  \xe2\x9c\x95 orders (827 ms)\n\n  \xe2\x97\x8f orders\n\n    "
        "expect(received).toBe(expected)\n\n    Expected: 3\n    Received: 2\n\n      at x.test.js:9:1\n\n"
        "Tests:       1 failed, 1 total\n",
        "Received: 2");
    assert_error(
        "  \xe2\x97\x8f orders\n\n    tea came twice\n\n      at x.test.js:9:1\n\nTests:  1 failed\n",
        "tea came twice");
    assert_error("  1) orders:\n\n      AssertionError [ERR_ASSERTION]: tea came twice\n      at x.js:9:1\n",
                 "AssertionError [ERR_ASSERTION]: tea came twice");
    assert_error(
        "not ok 1 - orders\n  ---\n  duration_ms: 2\n  error: |-\n    tea came twice\n    \n    2 !== 1\n"
        "  code: 'ERR_ASSERTION'\n  ...\n1..1\n# tests 1\n",
        "tea came twice");
    assert_error("not ok 1 - orders\n  ---\n  error: 'tea is lost'\n  ...\n1..1\n", "error: 'tea is lost'");
}

/* Most tests compare the list of what was handled with that of what was added. */
TEST_NO_FIXTURE(lists_that_differ_are_told_by_a_line_that_differs)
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

TEST_NO_FIXTURE(a_line_that_is_always_there_is_a_message_if_its_number_is_another)
{
    struct baseline_output usual = {0};
    struct bytes error;

    baseline_output_add(&usual, bytes_of("compiling\nhandled 3 of 3\ntook 3ms\n"));
    baseline_output_add(&usual, bytes_of("handled 3 of 3\ntook 4ms\n"));
    assert_int_equal(cause_find_error(bytes_of("compiling\nhandled 3 of 3\ntook 9ms\n"), &usual).size, 0);
    error = cause_find_error(bytes_of("handled 2 of 3\ntook 9ms\n"), &usual);
    assert_true(bytes_is(error, "handled 2 of 3"));
    baseline_output_fini(&usual);
}

TEST_NO_FIXTURE(a_line_that_comes_only_sometimes_is_not_new)
{
    struct baseline_output usual = {0};
    struct buffer shown = {0};

    baseline_output_add(&usual, bytes_of("always\nfirst run\n"));
    baseline_output_add(&usual, bytes_of("always\nsecond run\n"));
    verdict_add_new_lines(&shown, bytes_of("always\nfirst run\nsecond run\nthird run\n"), &usual);
    assert_string_equal(shown.data, "third run\n");
    buffer_fini(&shown);
    baseline_output_fini(&usual);
}

TEST_NO_FIXTURE(stacks_and_objects_are_not_shown)
{
    const struct baseline_output usual = {0};
    struct buffer shown = {0};

    verdict_add_new_lines(
        &shown,
        bytes_of("Error: READONLY\n    at x.js:9:1 {\n  command: {\n    args: [\n      222, 0, 1,\n"
                 "      115\n    ]\n  }\n}\n\n    Received: 2\n    -   'cups',\n\x1b[31mtea is lost\n"),
        &usual);
    assert_string_equal(shown.data,
                        "Error: READONLY\n}\n    Received: 2\n    -   'cups',\n\\x1b[31mtea is lost\n");
    buffer_fini(&shown);
}

/* ---- Which failures are the same ---- */

static struct trial failure(const char *command, const char *error, bool was_resent)
{
    struct trial trial = {.result = TRIAL_FAILED, .victim = bytes_of(command), .was_resent = was_resent};

    cause_write(&trial, bytes_of(error));
    return trial;
}

/* The same with the fault of this name. */
static struct trial failure_by(const char *fault, const char *command, const char *error)
{
    struct trial trial = {.result = TRIAL_FAILED, .victim = bytes_of(command)};

    for (size_t i = 0; fault_kind(i) != NULL; i++)
        if (strcmp(fault_kind(i)->name, fault) == 0)
            trial.fault.kind = fault_kind(i);
    assert_non_null(trial.fault.kind);
    cause_write(&trial, bytes_of(error));
    return trial;
}

static bool are_same(struct trial a, struct trial b)
{
    bool is_same = bytes_equal(buffer_bytes(&a.cause), buffer_bytes(&b.cause));

    trial_reset(&a);
    trial_reset(&b);
    return is_same;
}

TEST_NO_FIXTURE(an_order_that_is_missing_has_another_cause_at_another_command)
{
    assert_true(are_same(failure("ADDJOB", "there are 2 orders", false),
                         failure("ADDJOB", "there are 1 orders", false)));
    assert_false(are_same(failure("ADDJOB", "there are 2 orders", false),
                          failure("GETJOB", "there are 2 orders", false)));
    assert_false(are_same(failure("ADDJOB", "there are 4 orders", true),
                          failure("ADDJOB", "there are 2 orders", false)));
}

TEST_NO_FIXTURE(a_client_that_waits_for_ever_does_so_at_any_command)
{
    assert_true(are_same(failure_by("hang", "HSET", "not handled: tea"),
                         failure_by("hang", "EXEC", "not handled: tea")));
    assert_false(are_same(failure_by("reply-late", "HSET", "not handled: tea"),
                          failure_by("reply-late", "EXEC", "not handled: tea")));
    assert_false(are_same(failure_by("hang", "HSET", "not handled: tea"),
                          failure_by("closed", "HSET", "not handled: tea")));
}

/* What a test has printed says nothing about a run that hangs, and not all about one that loses jobs. */
TEST_NO_FIXTURE(the_result_tells_failures_apart)
{
    struct trial hung = {.result = TRIAL_HUNG, .victim = bytes_of("GETJOB")}, other = hung;
    struct trial lost = {.result = TRIAL_LOST, .victim = bytes_of("GETJOB")}, lost_too = lost;

    cause_write(&hung, bytes_of("tea"));
    cause_write(&other, bytes_of("cups"));
    assert_true(are_same(hung, other));
    buffer_add_text(&lost.failure_summary, "jobs added to queue tea: 1 instead of 2");
    buffer_add_text(&lost_too.failure_summary, "jobs added to queue cups: 1 instead of 2");
    cause_write(&lost, bytes_of(""));
    cause_write(&lost_too, bytes_of(""));
    assert_false(are_same(lost, lost_too));
}

/* Jobs that are lost in the same way, whatever the test says of the connection. */
TEST_NO_FIXTURE(lost_jobs_are_the_same_however_the_connection_broke)
{
    static const struct {
        const char *errors[2];
        bool is_same;
    } cases[] = {{{"Error: read ECONNRESET", "Error: the connection was closed"}, true},
                 {{"no tea", "no cups"}, false}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct trial lost[2] = {{.result = TRIAL_LOST, .victim = bytes_of("ADDJOB")},
                                {.result = TRIAL_LOST, .victim = bytes_of("ADDJOB")}};

        for (int k = 0; k < 2; k++) {
            buffer_add_text(&lost[k].failure_summary, "jobs added to queue a: 1 instead of 2");
            cause_write(&lost[k], bytes_of(cases[i].errors[k]));
        }
        assert_int_equal(are_same(lost[0], lost[1]), cases[i].is_same);
    }
}

/* ---- Each pattern ---- */

/* Stacks, and what test runners and languages print at the end. */
TEST_NO_FIXTURE(what_follows_a_message_is_none)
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
        "2026-12-23T05:50:49.794Z pid=30002 tid=nm6 INFO: Sidekiq 7.3.2 connecting to Redis",
        "DEBUG:root:idle",
        "  File \"x.py\", line 3",
        "    assert tea",
        ""};

    for (size_t i = 0; i < ARRAY_LEN(trailers); i++) {
        char output[200];

        snprintf(output, sizeof(output), "before\nno tea\n%s\n", trailers[i]);
        assert_error(output, "no tea");
    }
    assert_error("before\nno tea\n1 order\n", "1 order");
    assert_error("before\nno tea\nFAILED x\n", "FAILED x");
    assert_error("  \xe2\x97\x8f orders\n", "\xe2\x97\x8f orders"); /* a heading without a message */
    assert_error("", "");
    assert_error("no tea", "no tea");
}

TEST_NO_FIXTURE(each_language_has_its_words_for_a_broken_connection)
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

    for (size_t i = 0; i < ARRAY_LEN(broken); i++)
        assert_true(are_same(failure("ADDJOB", broken[i], false),
                             failure("GETJOB", "Error: connection lost", false)));
    assert_false(are_same(failure("ADDJOB", "no tea", false), failure("ADDJOB", "connection lost", false)));
}

/* An exception is the same wherever it comes. What a test has missed is not, even if it is told by one. */
TEST_NO_FIXTURE(exceptions_are_the_same_at_each_command)
{
    static const struct {
        const char *error;
        bool is_same;
    } cases[] = {{"ValueError: 7", true},        {"some.Exception", true},       {"panic: tea", true},
                 {"READONLY no", true},          {"-OOM command", true},         {"MISCONF disk", true},
                 {"LOADING data", true},         {"NOSCRIPT none", true},        {"UNBLOCKED by", true},
                 {"BUSY running", true},         {"NOREPL Timeout at", true},    {"LEAVING node", true},
                 {"AssertionError: tea", false}, {"assert 3 == 4 Error", false}, {"no tea", false},
                 {"XREADONLY no", false}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_int_equal(
            are_same(failure("ADDJOB", cases[i].error, false), failure("GETJOB", cases[i].error, false)),
            cases[i].is_same);
}

/* Of a run that hangs, it matters only whether a late reply would have helped. */
TEST_NO_FIXTURE(a_run_that_hangs_waits_for_a_reply_or_gets_none)
{
    struct trial silent = {.result = TRIAL_HUNG}, late = silent, closed = silent;

    for (size_t i = 0; fault_kind(i) != NULL; i++) {
        silent.fault.kind = strcmp(fault_kind(i)->name, "hang") == 0 ? fault_kind(i) : silent.fault.kind;
        late.fault.kind = strcmp(fault_kind(i)->name, "reply-late") == 0 ? fault_kind(i) : late.fault.kind;
        closed.fault.kind = strcmp(fault_kind(i)->name, "closed") == 0 ? fault_kind(i) : closed.fault.kind;
    }
    cause_write(&silent, bytes_of(""));
    cause_write(&late, bytes_of(""));
    cause_write(&closed, bytes_of(""));
    assert_false(bytes_equal(buffer_bytes(&silent.cause), buffer_bytes(&late.cause)));
    assert_true(are_same(late, closed));
    trial_reset(&silent);
}

/* ---- Replies of version 3 ---- */

/* Reads the reply byte by byte, as it may arrive. */
static void assert_reply(const char *bytes, size_t size, const char *expected)
{
    struct resp3_reader reader = {0};
    struct buffer version2 = {0};
    size_t found = 0;

    for (size_t i = 0; i <= strlen(bytes) && found == 0; i++)
        found = resp3_read(&reader, (struct bytes){bytes, i});
    assert_int_equal(found, size);
    resp3_convert((struct bytes){bytes, size}, SIZE_MAX, &version2);
    if (size > 0)
        assert_true(bytes_is(buffer_bytes(&version2), expected));
    buffer_fini(&version2);
}

TEST_NO_FIXTURE(a_reply_of_version_3_is_read)
{
    assert_reply("%2\r\n+a\r\n:1\r\n$1\r\nb\r\n#t\r\n+next\r\n", 23, "*4\r\n+a\r\n:1\r\n$1\r\nb\r\n:1\r\n");
    assert_reply("~2\r\n_\r\n,1.5\r\n", 13, "*2\r\n$-1\r\n+1.5\r\n");
    assert_reply(">1\r\n=5\r\ntxt:x\r\n", 15, "*1\r\n$5\r\ntxt:x\r\n");
    assert_reply("*-1\r\n", 5, "*-1\r\n");
    assert_reply("*2\r\n*-1\r\n+a\r\n+next\r\n", 13, "*2\r\n*-1\r\n+a\r\n");
    assert_reply("*2\r\n$0\r\n\r\n+a\r\n", 14, "*2\r\n$0\r\n\r\n+a\r\n");
    assert_reply("|1\r\n+ttl\r\n:9\r\n$1\r\nb\r\n+next\r\n", 21, "*3\r\n+ttl\r\n:9\r\n$1\r\nb\r\n");
}

TEST_NO_FIXTURE(types_that_version_2_lacks_are_told_by_others)
{
    struct buffer version2 = {0};

    assert_reply("*5\r\n!3\r\nERR\r\n(12\r\n#f\r\n*0\r\n$-1\r\n", 31,
                 "*5\r\n$3\r\nERR\r\n+12\r\n:0\r\n*0\r\n$-1\r\n");
    buffer_add_text(&version2, "an earlier reply");
    resp3_convert(bytes_of("$5\r\nhello\r\n"), 4, &version2);
    assert_true(bytes_is(buffer_bytes(&version2), "$4\r\nhell\r\n"));
    buffer_fini(&version2);
}

TEST_NO_FIXTURE(a_reply_that_is_incomplete_has_no_size)
{
    assert_reply("", 0, "");
    assert_reply("$5\r\nhell", 0, "");
    assert_reply("*2\r\n:1\r\n", 0, "");
    assert_reply("$5\r\nhello\r", 0, "");
    assert_reply("*9223372036854775807\r\n*9223372036854775807\r\n", 0, "");
    assert_reply("\r\n", 0, "");
}

RUN_TESTS
