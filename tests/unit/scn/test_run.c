/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/runner/run.h"
#include "tests/support/test.h"

#include <stdlib.h>

/* Test fixture that holds a scenario and the result of running it on a simulated cluster. */
struct fixture {
    struct scenario *scenario;
    struct target *target;
    struct run run;
    bool passed;
    bool use_sockets; /* if true, runs use the socket transport */
};

static int setup(void **state)
{
    *state = xcalloc(1, sizeof(struct fixture));
    return 0;
}

static void reset_fixture(struct fixture *f)
{
    if (f->scenario != NULL)
        run_fini(&f->run);
    target_free(f->target);
    scenario_free(f->scenario);
    *f = (struct fixture){.use_sockets = f->use_sockets};
}

static int teardown(void **state)
{
    reset_fixture(*state);
    free(*state);
    return 0;
}

static void run(struct fixture *f, const char *text)
{
    struct buffer error = {0};
    struct scenario *scenario = parse_scenario("x.scn", text, strlen(text));

    reset_fixture(f);
    if (scenario->error.size > 0)
        fail_msg("%s", scenario->error.data);
    f->target = target_mock_new(&scenario->cluster, f->use_sockets, &error);
    assert_non_null(f->target);
    f->scenario = scenario;
    f->passed = run_scenario(&f->run, f->scenario, f->target);
}

static void assert_passes(struct fixture *f, const char *text)
{
    run(f, text);
    if (!f->passed)
        fail_msg("line %d: %s%s, got %s", f->run.failure.step->line, f->run.failure.error,
                 f->run.failure.expected, f->run.failure.got);
}

/* Asserts that the scenario fails on `line` with an error message that contains `error`. */
static void assert_error(struct fixture *f, const char *text, int line, const char *error)
{
    run(f, text);
    assert_false(f->passed);
    assert_int_equal(f->run.failure.step->line, line);
    assert_contains(f->run.failure.error, error);
}

static int64_t elapsed_us(const struct fixture *f)
{
    return run_now_us(&f->run) - f->run.start_us;
}

#define SET_UP    setup
#define TEAR_DOWN teardown

TEST(blocked_client_cannot_be_redefined, struct fixture *f)
{
    assert_error(
        f, "cluster 1\nrepeat 2\nclient w nodes=A\nw: getjob q\n  blocked\nend\nA> ADDJOB q b 0\nw<\n  _\n",
        4, "w<");
    assert_int_equal(f->run.failure.detected_at->line, 3);
    assert_passes(
        f, "cluster 1\nrepeat 2\nclient w nodes=A\nw: getjob q\n  blocked\nA> ADDJOB q b 0\nw<\n  _\nend\n");
}

#define PREAMBLE "cluster 1\nclient w nodes=A\nA> PING in\n  $x\nA> PING -1\n  $y\n"

TEST(invalid_argument_fails_call)
{
    static const char *const rows[][2] = {
        {"w: addjob q b retry=$x", "duration"},
        {"w: addjob q b retry=2", "duration"},
        {"w: addjob q b retry=1500ms", "duration"},
        {"w: addjob q b timeout=1500us", "duration"},
        {"w: addjob q b retry=", "duration"},
        {"w: work q takes=2", "duration"},
        {"w: getjob q count=2s", "number"},
        {"w: qpeek q $x", "number"},
        {"w: qpeek q \"-\"", "number"},
        {"w: pause q $y", "in, out"},
        {"w: getjob q nohang=$y", "yes or no"},
        {"w: pong", "pong"},
        {"w: getjbo q", "getjob"},
        {"w: getjob q cuont=2", "mean count?"},
        {"w: ping x", "too many"},
        {"w: qlen", "too few"},
        {"w: qlen q count=1", "count"},
        {"client v A", "=A"},
        {"client v call_timeout=5\"x\"", "5x"},
        {"client v colour=red", "colour"},
        {"client v call_timeout_ms=500", "unknown"},
        {"client v call_timeout=soon", "invalid value"},
        {"w: flush", "docs/scenarios.md"},
        {"w: getjob q timeout_ms=30000", "timeout, count"},
    };

    FOR_EACH_ROW (i, rows) {
        struct buffer text = {0};

        buffer_printf(&text, PREAMBLE "%s\n", rows[i][0]);
        assert_error(*state, text.data, 7, rows[i][1]);
        buffer_fini(&text);
    }
    assert_passes(*state, PREAMBLE "w: qpeek q $y\n  nil[]\nw: pause q $x\n  1\nw: pause q\n  1\n");
    assert_passes(
        *state, "cluster 1\nclient w nodes=A\nw: getjob q nohang=no\n  blocked\nA> ADDJOB q b 0\nw<\n  _\n");
    assert_error(*state, "cluster 1\nA> PING soon\n  $x\nclient w nodes=A call_timeout=$x\n", 4, "soon");
    assert_error(*state, "cluster 1\nclient w nodes=A,\n", 2, "missing address");
    assert_error(*state, "cluster 1\nclient w nodes=A\nw: getjob q\n  blocked\nw: getjob q\n", 5, "line 3");
#undef PREAMBLE
}

/* A scenario that is expected to fail, and how and when it fails. `steps` omits the `cluster` line. */
struct failure_case {
    const char *steps;
    int line;
    const char *expected; /* expected failure, formatted as "error|expected|got" */
    int64_t after_ms;
};

static void assert_each_fails(struct fixture *f, const struct failure_case *rows, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const struct failure *failure = &f->run.failure;
        struct buffer text = {0}, actual = {0};

        buffer_printf(&text, "cluster 2 jitter=no reply_timeout=2s\n%s", rows[i].steps);
        run(f, text.data);
        if (f->passed)
            fail_msg("%s passed unexpectedly", rows[i].steps);
        buffer_printf(&actual, "%s|%s|%s", failure->error, failure->expected, failure->got);
        if (strcmp(actual.data, rows[i].expected) != 0 || failure->step->line != rows[i].line ||
            elapsed_us(f) != rows[i].after_ms * 1000)
            fail_msg("%s\nfailed on line %d after %ld us: %s", rows[i].steps, failure->step->line,
                     (long)elapsed_us(f), actual.data);
        buffer_fini(&text);
        buffer_fini(&actual);
    }
}

#define W    "client w nodes=A\n"
#define TEN  "0123456789"
#define LONG TEN TEN TEN TEN TEN TEN TEN TEN TEN /* 90 bytes */

/* A command counts as blocked if no reply arrives within twice the link delay. */
TEST(failure_reports_expected_and_actual)
{
    static const struct failure_case rows[] = {
        {"fault A on PING : no-reply\nA> PING\n", 3, "|no error|no reply in 2.000 s", 2000},
        {"fault A on PING : dribble 3 every 1m\nA> PING\n  +PONG\n", 3,
         "|+PONG|no reply in 2.000 s, partial reply: \"+PO\"", 2000},
        {"fault A on PING : truncate 3\nA> PING\n  +PONG\n", 3,
         "|+PONG|the connection was closed, partial reply: \"+PO\"", 0},
        {"fault A on PING : reset\nA> PING\n", 3, "|no error|the connection was reset", 0},
        {"refuse A\nA> PING\n  closed\n", 3, "|closed|the connection was refused", 0},
        {"A> PING\n  closed\n", 2, "|closed|+PONG", 0},
        {"A> QUIT\n  +OK\nA<\n  nothing\n", 4, "|nothing|the connection was closed", 0},
        {"A> GETJOB FROM q\n  closed\n", 2, "|closed|no reply in 2.000 s", 2000},
        {"A> GETJOB FROM q\n  blocked\nwait 1s\nA<\n  nil\n", 5, "|nil|no reply in 2.000 s", 3002},
        {"fault A on PING : delay 1ms\nA> PING\n  blocked\n", 3, "|blocked|+PONG", 1},
        {"fault A on PING : delay 1ms\nA> PING\n  nothing\n", 3, "|nothing|+PONG", 1},
        {"fault A on PING : delay 1ms\nA> PING\n  later\n", 3, "|no more replies on A|+PONG", 1},
        {"fault A on PING : delay 1ms\nA>> \"PING\\r\\n\"\n", 3, "|no more replies on A|+PONG", 1},
        {"fault A on PING : dribble 3 every 1ms\nA>> \"PING\\r\\n\"\n", 3, "|no more replies on A|+PONG", 2},
        {"A> PING\n  later\nwait 1s\nA> PING a\n  \"a\"\n", 5, "|\"a\"|+PONG", 1000},
        {"A> ADDJOB q b 0\nwithin 10s\nA> GETJOB FROM r\n", 4, "|no error|no reply in 2.000 s", 10002},
        {W "w: getjob q\n", 3, "the call timed out||", 2000},
        {W "w: getjob q\n  blocked\nw<\n  nil[]\n", 5, "the call timed out||", 2002},
        {W "w: ping\n  blocked\n", 3, "|blocked|+PONG", 0},
        {W "w: ackjob x\n", 3, "|no error|!badid", 0},
        {W "w: command NONSENSE\n", 3, "|no error|-ERR unknown command 'NONSENSE'", 0},
        {W "w: getjob q timeout=1s\n  blocked\nwait 5s\nA> PING\n", 3, "|blocked until line 6|nil[]", 5002},
        {W "w: getjob q\n  blocked\n", 3, "no later step reads the result: add `w<`||", 2},
        {"A.w> GETJOB FROM q\n  blocked\n", 2, "no later step reads the reply: add `A.w<`||", 2},
        {W "w: getjob q\n  blocked\nw close\nw<\n  _\n", 6, "this client has no blocked call||", 2},
        {"A.x close\n", 2, "this connection is not open||", 0},
        {"A> PING\nexpect A PING x2\n", 3, "|ping x2 on A|x1", 0},
        {"A> PING\nB>> \"PING\\r\\n\"\n", 3, "|no more replies on B|+PONG", 0},
        {"fault A on PING : truncate 40\nA> PING " LONG "\n", 3,
         "|no error|the connection was closed, partial reply: "
         "\"$90\\r\\n01234567890123456789012345678901234\"",
         0},
        {"fault A on PING : close\nfault A on PING : close\nA> PING\n  closed\n", 2,
         "it was never triggered||", 0},
        {"A> PING q\n  $q\nfault A on GETJOB queue=${q} : close\nA> PING\n", 4, "it was never triggered||",
         0},
        {"produce A queue=q count=9 every=1s\nconsume A queue=q\nwait 1s\n", 2, "still running||", 1000},
        {"chaos for 1s crash=1/1h\nsettle\nchaos for 1s crash=1/1h\n", 4, "not followed by `settle`||", 2000},
        {"A> GETJOB FROM q\n  blocked\nA> PING\n", 4, "this connection is blocked by the command on line 2||",
         2},
        {"A.w> GETJOB TIMEOUT 500 FROM q\n  blocked\nwait 1s\n", 2,
         "|blocked until the end of the scenario|nil[]", 1002},
        {"A> PING\n  later\nwait 1ms\ncrash A\nrestart A\nA> PING a\n  \"a\"\n", 7, "|\"a\"|+PONG", 1},
        {"within 120ms\nA> QLEN q\n  1\n", 3, "|1|0", 120},
        {"within 120ms\nA> PING\n  refused\n", 3, "|refused|+PONG", 120},
        {"within 1s\nA> GETJOB FROM q\n", 3, "|no error|no reply in 1.000 s", 1000},
        {"within 10m\nA> GETJOB FROM q\n", 3, "|no error|no reply in 2.000 s", 600000},
        {"fault f = A on QLEN always : delay 1ms\nwithin 100ms\nA> QLEN q\n  1\n", 4, "|1|0", 101},
    };

    assert_each_fails(*state, rows, ARRAY_LEN(rows));
}

/* If a scenario sends raw bytes or uses `later`, the runner waits for any extra reply before finishing. */
TEST(steps_advance_clock_by_exact_duration, struct fixture *f)
{
#define ERROR_FAULT "fault A on PING x20 optional : error \"-NO\"\n"
    static const struct {
        const char *scenario;
        int after_ms;
    } rows[] = {
        {"cluster 1\nA> PING\nwait 1s\nrepeat 3\nwait 1500ms\nend\n", 5500},
        {"cluster 1\nwait 3d\n", 3 * 86400000},
        {"cluster 1 allow_unfinished=yes\nfault A on PING : close\nproduce A queue=q count=9 every=1s\nwait "
         "1s\n",
         1000},
        {"cluster 1\nA> GETJOB FROM q\n  blocked\nA close\n", 2},
        {"cluster 1 link_delay=50ms\nA> GETJOB FROM q\n  blocked\nA close\n", 100},
        {"cluster 1 link_delay=0ms\nA> GETJOB FROM q\n  blocked\nA close\n", 0},
        {"cluster 2 link_delay=50ms\nA> ADDJOB q b 0 REPLICATE 2\n", 100},
        {"cluster 1\nA>> \"PI\"\nA<\n  nothing\n", 2 + 2},
        {"cluster 1\nproduce A queue=q count=3 every=10ms\nexpect A ADDJOB x3 within 1s\n", 20},
        {"cluster 1\nfault A on PING : delay 1500us\nA> PING\n", 1},
        {"cluster 1\nfault A on PING : delay 70ms\nA> PING\n  later\nA<\n  +PONG\n", 70 + 2},
        {"cluster 1\n" ERROR_FAULT "within 1s\nA> PING\n", 1000},
        {"cluster 1\n" ERROR_FAULT "within 990ms\nA> PING\n  -NO\n", 0},
        {"cluster 1\nafter 210ms crash A\nwithin 1s\nA> PING\n  refused\n", 250},
        {"cluster 1\nclient w nodes=A call_timeout=1500ms\nfault A on PING : no-reply\nw: ping\n  !timeout\n",
         1500},
        {"cluster 1\nclient w nodes=A\nA> ADDJOB q b 0\nw: work q takes=2500ms\n  _\n", 2500},
        {"cluster 1\nclient w nodes=A\nA> ADDJOB q b 0\nw: work q\n  _\nw: ping\n  +PONG\n", 0},
        {"cluster 1\nclient w nodes=A\nA> ADDJOB q b 0\nfault A on ACKJOB : delay 1s\nw: work q\n  _\n",
         1000},
    };

    FOR_EACH_ROW (i, rows) {
        assert_passes(f, rows[i].scenario);
        if (elapsed_us(f) / 1000 != rows[i].after_ms)
            fail_msg("%s took %ld us", rows[i].scenario, (long)elapsed_us(f));
    }
#undef ERROR_FAULT
}

/* Checks the output that `scn run --steps` prints. */
TEST(step_trace_shows_comments_times_and_replies, struct fixture *f)
{
    static const char text[] =
        "# T\ncluster 1\n\n# No.\n\n# One.\n# Two.\nA> PING\nA> GETJOB FROM q\n  blocked\n"
        "wait 1s\nA close\nrepeat 2 as i\n# In.\nA> PING \"${i}\"\n  $x\nend\n"
        "fault A on PING : close\nA> PING\n  closed\nclient w nodes=A\nw? reading\n  _\n";
    struct buffer error = {0};
    char *steps = NULL;
    size_t size;

    f->scenario = parse_scenario("x.scn", text, sizeof(text) - 1);
    f->target = target_mock_new(&f->scenario->cluster, false, &error);
    f->run.steps_out = open_memstream(&steps, &size);
    assert_true(run_scenario(&f->run, f->scenario, f->target));
    fclose(f->run.steps_out);
    assert_string_equal(steps, "# One.\n# Two.\n"
                               "     0.000 s  A> PING\n                +PONG\n"
                               "     0.000 s  A> GETJOB FROM q\n                blocked\n"
                               "     0.002 s  wait 1s\n"
                               "     1.002 s  A close\n"
                               "     1.002 s  repeat 2 as i\n"
                               "# In.\n     1.002 s  A> PING \"${i}\"\n                \"1\"\n"
                               "# In.\n     1.002 s  A> PING \"${i}\"\n                \"2\"\n"
                               "     1.002 s  fault A on PING : close\n"
                               "     1.002 s  A> PING\n                closed\n"
                               "     1.002 s  client w nodes=A\n"
                               "     1.002 s  w? reading\n                nil\n");
    free(steps);
}

static const char *interrupt_after_5s(struct target *target)
{
    return mockd_now_us(target->mock) > MOCKD_EPOCH_US + 5000000 ? "interrupted" : NULL;
}

/* Only real clusters check for signals, so this test simulates a signal after 5 s of cluster time. */
TEST(signal_interrupts_step, struct fixture *f)
{
    static const char *const texts[] = {"cluster 1\nA> PING\nwait 1h\nA> PING\n",
                                        "cluster 1\nA> PING\nexpect A PING x9 within 1h\nA> PING\n"};

    FOR_EACH_ROW (i, texts) {
        struct buffer error = {0};

        reset_fixture(f);
        f->scenario = parse_scenario("x.scn", texts[i], strlen(texts[i]));
        f->target = target_mock_new(&f->scenario->cluster, false, &error);
        f->target->poll = interrupt_after_5s;
        assert_false(run_scenario(&f->run, f->scenario, f->target));
        assert_int_equal(f->run.failure.step->line, 3);
        assert_contains(f->run.failure.error, "interrupted");
        assert_in_range(run_now_us(&f->run) - MOCKD_EPOCH_US, 5000000, 5010000); /* noticed within 10 ms */
    }
}

static int (*original_wait)(void *ctx, struct disq_ready *ready, size_t count, int64_t deadline_us);

/* Simulates a livelock by failing whenever a client waits for I/O. */
static int failing_wait(void *ctx, struct disq_ready *ready, size_t count, int64_t deadline_us)
{
    return count > 0 ? DISQ_TIMEOUT : original_wait(ctx, ready, count, deadline_us);
}

/* The run must report only the livelock, not the missing reply that it causes. */
TEST(livelock_fails_run, struct fixture *f)
{
    static const char *const texts[] = {
        "cluster 1\nclient w nodes=A\nA> GETJOB FROM q\n  nil[]\nA> PING\n",
        "cluster 1\nclient w nodes=A\nw: getjob q\n  nil[]\nA> PING\n",
        "cluster 1\nclient w nodes=A\nwithin 1s\nA> GETJOB FROM q\n  nil[]\nA> PING\n"};

    FOR_EACH_ROW (i, texts) {
        struct buffer error = {0};

        reset_fixture(f);
        f->scenario = parse_scenario("x.scn", texts[i], strlen(texts[i]));
        f->target = target_mock_new(&f->scenario->cluster, false, &error);
        original_wait = f->target->env.wait;
        f->target->env.wait = failing_wait;

        assert_false(run_scenario(&f->run, f->scenario, f->target));
        assert_int_equal(f->run.failure.step->line, i < 2 ? 3 : 4);
        assert_contains(f->run.failure.error, "livelock");
        assert_string_equal(f->run.failure.expected, "");
    }
}

TEST(failure_text_is_truncated_to_1000_bytes, struct fixture *f)
{
    for (int size = 1000; size < 1003; size++) { /* size includes the two quotes */
        char text[1100], end[40] = "";

        snprintf(text, sizeof(text), "cluster 1\nA> PING \"%0*d\"\n  1\n", size - 2, 0);
        if (size > 1000)
            snprintf(end, sizeof(end), "… (%d more bytes)", size - 1000);
        run(f, text);
        assert_string_equal(f->run.failure.got + 1000, end);
    }
}

RUN_TESTS
