/* SPDX-License-Identifier: MIT */
/* Tests how steps are parsed, and the checks that end a test. */
#define TEAR_DOWN NULL

#include "mockd/harness.h"
#include "tests/support/cluster_output.h"
#include "tests/support/wildcard.h"

/* The nodes are named A to Z, AA and AB. */
static void set_up(void **state)
{
    *state = create_cluster(&(struct mockd_options){.nodes = 28});
}

/* ---- Invalid steps ---- */

/* Asserts that a step is rejected when it is parsed or run. In `marked_step`, a caret marks the word that the
 * error must point to, or ends the step if a word is missing. */
static void assert_error_at_caret(struct mockd *cluster, const char *marked_step, const char *message_part)
{
    const char *before = formatted("%.*s", (int)strcspn(marked_step, "^"), marked_step);
    const char *after = text_after(marked_step, "^");
    const char *line = formatted("%s%s", before, after);
    bool is_past_last_word = before[0] != '\0' && after[0] == '\0';
    int marked_word = count_occurrences(before, " ") + (is_past_last_word ? 1 : 0);
    struct step_outcome outcome;
    struct mockd_step *step = mockd_step_parse(cluster, line, &outcome);

    if (step != NULL)
        assert_int_equal(mockd_step_run(cluster, step, &outcome), MOCKD_INVALID);
    mockd_step_free(step);

    if (outcome.word != marked_word || strstr(outcome.message, message_part) == NULL)
        fail_msg("%s: unexpected error at word %d: %s", marked_step, outcome.word, outcome.message);
}

TEST(rejects_line_that_is_not_a_step, struct mockd *cluster)
{
    assert_error_at_caret(cluster, "^", "step");
    assert_error_at_caret(cluster, "^explode A", "explode");
    assert_error_at_caret(cluster, "^A> QLEN q", "mockd_server_command");
    assert_error_at_caret(cluster, "^hold \"A->B", "closing quote");
}

TEST(rejects_invalid_link_or_link_option, struct mockd *cluster)
{
    assert_error_at_caret(cluster, "hold^", "link");
    assert_error_at_caret(cluster, "hold ^A", "\"A\"");
    assert_error_at_caret(cluster, "hold ^A->", "\"A->\"");
    assert_error_at_caret(cluster, "hold ^A->1", "A->1");
    assert_error_at_caret(cluster, "hold ^A->AC", "AC");
    assert_error_at_caret(cluster, "hold ^A->AAAAAAAAAAAAAAAAAAAAAA", "AAAAAAAAAAAAAAAAAAAAAA");
    assert_error_at_caret(cluster, "hold ^B->B", "B->B");
    assert_error_at_caret(cluster, "hold A->B ^x2", "x2");
    assert_error_at_caret(cluster, "hold A->B ^only=PING,PUNG", "PUNG");
    assert_error_at_caret(cluster, "release A->B ^now", "now");
    assert_error_at_caret(cluster, "link A->B^", "effect");
    assert_error_at_caret(cluster, "link A->B only=PING^", "effect");
    assert_error_at_caret(cluster, "link A->B ^speed=3", "got \"speed=\"");
    assert_error_at_caret(cluster, "heal ^A", "A");
}

TEST(rejects_invalid_delay, struct mockd *cluster)
{
    assert_error_at_caret(cluster, "link A->B ^delay=3", "delay=3");
    assert_error_at_caret(cluster, "link A->B ^delay=s", "delay=s");
    assert_error_at_caret(cluster, "link A->B ^delay=3s..", "delay=3s..");
    assert_error_at_caret(cluster, "link A->B ^delay=9999999999999999s", "delay=9999999999999999s");
    assert_error_at_caret(cluster, "link A->B ^delay=999999999999999d", "delay=999999999999999d");
    assert_error_at_caret(cluster, "link A->B ^delay=3s..2s", "delay=3s..2s");

    /* In microseconds, this would overflow 64 bits and wrap around to 16 hours. */
    assert_error_at_caret(cluster, "link A->B ^delay=213503983d", "delay=213503983d");
}

TEST(rejects_invalid_loss_rate, struct mockd *cluster)
{
    assert_error_at_caret(cluster, "link A->B ^loss=101%", "loss=101%");
    assert_error_at_caret(cluster, "link A->B ^loss=100.1%", "loss=100.1%");
    assert_error_at_caret(cluster, "link A->B ^loss=1.00001%", "loss=1.00001%");
    assert_error_at_caret(cluster, "link A->B ^loss=.5%", "loss=.5%");
    assert_error_at_caret(cluster, "link A->B ^loss=5.%", "loss=5.%");
    assert_error_at_caret(cluster, "link A->B ^loss=5", "loss=5");

    /* In parts per million, this would overflow 32 bits. */
    assert_error_at_caret(cluster, "link A->B ^loss=429497%", "loss=429497%");
}

TEST(rejects_invalid_drop_or_partition, struct mockd *cluster)
{
    assert_error_at_caret(cluster, "drop A->B^", "message");
    assert_error_at_caret(cluster, "drop A->B ^PUNG", "PUNG");
    assert_error_at_caret(cluster, "drop A->B PING ^2", "2");
    assert_error_at_caret(cluster, "drop A->B PING ^x", "\"x\"");
    assert_error_at_caret(cluster, "drop A->B PING ^x0", "x0");
    assert_error_at_caret(cluster, "partition^", "groups");
    assert_error_at_caret(cluster, "partition A^", "groups");
    assert_error_at_caret(cluster, "partition A |^", "groups");
    assert_error_at_caret(cluster, "partition ^| A", "node before");
    assert_error_at_caret(cluster, "partition A | ^| B", "node before");
    assert_error_at_caret(cluster, "partition A | ^for 5s", "'for'");
    assert_error_at_caret(cluster, "partition A | B ^A", "twice");
}

TEST(rejects_invalid_node_action, struct mockd *cluster)
{
    assert_error_at_caret(cluster, "freeze^", "name");
    assert_error_at_caret(cluster, "thaw A ^AC", "AC");
    assert_error_at_caret(cluster, "skew A^", "offset");
    assert_error_at_caret(cluster, "skew A ^3s", "\"3s\"");
    assert_error_at_caret(cluster, "skew A ^+3", "\"+3\"");
    assert_error_at_caret(cluster, "skew A ^+3651d", "+3651d");
    assert_error_at_caret(cluster, "skew A +3s ^B", "B");
    assert_error_at_caret(cluster, "crash A for ^soon", "soon");
    assert_error_at_caret(cluster, "crash A for ^0s", "0s");
    assert_error_at_caret(cluster, "crash A ^1s", "for 1s");
    assert_error_at_caret(cluster, "restart A ^for 5s", "'for'");
    assert_error_at_caret(cluster, "crash B A ^a", "twice");
    assert_error_at_caret(cluster, "announce A ^127.0.0.1:0", "127.0.0.1:0");
    assert_error_at_caret(cluster, "after 1s ^hits late", "node or link");
}

TEST(rejects_invalid_fault_target, struct mockd *cluster)
{
    assert_error_at_caret(cluster, "fault^", "NODE");
    assert_error_at_caret(cluster, "fault ^AC : close", "AC");
    assert_error_at_caret(cluster, "fault ^9A : close", "9A");
    assert_error_at_caret(cluster, "fault ^A.9x : close", "A.9x");
    assert_error_at_caret(cluster, "fault ^A.w.x : close", "A.w.x");
    assert_error_at_caret(cluster, "fault ^9 : close", "9");
    assert_error_at_caret(cluster, "fault ^A. : close", "A.");
    assert_error_at_caret(cluster, "fault ^.worker : close", ".worker");
    assert_error_at_caret(cluster, "fault ^\"\" : close", "NODE");
    assert_error_at_caret(cluster, "fault ^\"mail worker\" : close", "CLIENT SETNAME");
    assert_error_at_caret(cluster, "fault ^Worker1 : close", "quoted");
    assert_error_at_caret(cluster, "fault ^Late = A : close", "Late");
    assert_error_at_caret(
        cluster, "fault ^123456789-123456789-123456789-123456789-123456789-123456789-1234 : close", "NODE");
    assert_error_at_caret(cluster,
                          "fault ^a23456789-123456789-123456789-123456789-123456789-123456789-1234 : close",
                          "63 characters");
    assert_error_at_caret(
        cluster, "fault ^a-name-that-is-longer-than-those-that-sessions-have-in-the-event-log : close",
        "characters");
}

TEST(rejects_invalid_fault_condition, struct mockd *cluster)
{
    assert_error_at_caret(cluster, "fault A ^conn=0 : close", "positive");
    assert_error_at_caret(cluster, "fault A on ADDJOB with-job ^: close", "GETJOB");
    assert_error_at_caret(cluster, "fault A^", "COMMAND");
    assert_error_at_caret(cluster, "fault A ^sometimes : close", "sometimes");
    assert_error_at_caret(cluster, "fault A on ^FLY : close", "FLY");
    assert_error_at_caret(cluster, "fault A on^", "command");
    assert_error_at_caret(cluster, "fault A after ^x : close", "\"x\"");
    assert_error_at_caret(cluster, "fault A after ^1000000000000000 : close", "1000000000000000");
    assert_error_at_caret(cluster, "fault A ^x : close", "\"x\"");
    assert_error_at_caret(cluster, "fault A ^5 : close", "\"5\"");
    assert_error_at_caret(cluster, "fault A on PING queue=q ^: close", "argument");
    assert_error_at_caret(cluster, "fault A ^x0 : close", "x0");
}

TEST(rejects_invalid_fault_action, struct mockd *cluster)
{
    assert_error_at_caret(cluster, "fault A : delay ^5ms..1ms", "5ms..1ms");
    assert_error_at_caret(cluster, "fault A : ^explode", "explode");
    assert_error_at_caret(cluster, "fault A :^", "error");
    assert_error_at_caret(cluster, "fault A : close ^now", "now");
    assert_error_at_caret(cluster, "fault A : error^", "error");
    assert_error_at_caret(cluster, "fault A : error ^ERR", "ERR");
    assert_error_at_caret(cluster, "fault A : error ^-err", "-err");
    assert_error_at_caret(cluster, "fault A : dribble ^0 every 1ms", "0");
    assert_error_at_caret(cluster, "fault A : truncate ^1048577", "1048577");
    assert_error_at_caret(cluster, "fault A : truncate^", "number");
    assert_error_at_caret(cluster, "fault A : delay^", "duration");
    assert_error_at_caret(cluster, "fault A : dribble 3^", "DURATION");
    assert_error_at_caret(cluster, "fault A : crash ^ZZ", "ZZ");
}

TEST(rejects_invalid_reply_value, struct mockd *cluster)
{
    const size_t depth_max = 32;
    const char *too_deep = formatted("%s1%s", repeated("[", depth_max + 1), repeated("]", depth_max + 1));

    assert_error_at_caret(cluster, "fault A : reply^", "reply");
    assert_error_at_caret(cluster, "fault A : reply ^[1,2", "closing ]");
    assert_error_at_caret(cluster, "fault A : reply ^'[1 2]'", "expected , or ]");
    assert_error_at_caret(cluster, "fault A : reply ^'{\"a\": 1}x'", "after the value");
    assert_error_at_caret(cluster, "fault A : reply ^'\"a'", "closing quote");
    assert_error_at_caret(cluster, "fault A : reply ^99999999999999999999", "99999999999999999999");
    assert_error_at_caret(cluster, formatted("fault A : reply ^%s", too_deep), "brackets");
}

TEST(rejects_invalid_cancel_hits_or_expect, struct mockd *cluster)
{
    assert_error_at_caret(cluster, "cancel^", "letters");
    assert_error_at_caret(cluster, "cancel ^late", "late");
    assert_error_at_caret(cluster, "hits ^late", "late");
    assert_error_at_caret(cluster, "hits late ^often", "often");
    assert_error_at_caret(cluster, "hits late ^1a", "1a");
    assert_error_at_caret(cluster, "hits ^late 1", "late");
    assert_error_at_caret(cluster, "hits late 1 within^", "duration");
    assert_error_at_caret(cluster, "expect^", "name");
    assert_error_at_caret(cluster, "expect A^", "command");
    assert_error_at_caret(cluster, "expect A ^FLY", "FLY");
    assert_error_at_caret(cluster, "expect A PING ^x2x", "x2x");
    assert_error_at_caret(cluster, "expect A PING ^'\"x2'", "string");
}

TEST(rejects_invalid_background_client, struct mockd *cluster)
{
    assert_error_at_caret(cluster, "produce^", "name");
    assert_error_at_caret(cluster, "produce A^", "queue=QUEUE");
    assert_error_at_caret(cluster, "produce ^P = A queue=q", "P");
    assert_error_at_caret(cluster, "produce A queue=q ^count=some", "count=some");
    assert_error_at_caret(cluster, "produce A queue=q ^every=0s", "every=0s");
    assert_error_at_caret(cluster, "produce A queue=q ^takes=1s", "got \"takes=\"");
    assert_error_at_caret(cluster, "produce A queue=q ^timeout=x", "timeout=x");
    assert_error_at_caret(cluster, "produce A queue=q ^retry=x", "retry=x");
    assert_error_at_caret(cluster, "produce A queue=q ^retry=5", "retry=5");
    assert_error_at_caret(cluster, "produce A queue=q ^ttl=1500ms", "seconds");
    assert_error_at_caret(cluster, "consume A queue=q ^retry=1", "got \"retry=\"");
    assert_error_at_caret(cluster, "consume A queue=q ^count=x", "count=x");
    assert_error_at_caret(cluster, "consume A queue=q ^ack=x", "ack=x");
    assert_error_at_caret(cluster, "consume A queue=q ^takes=0ms", "takes=0ms");
}

TEST(rejects_invalid_chaos, struct mockd *cluster)
{
    assert_error_at_caret(cluster, "chaos^", "DURATION");
    assert_error_at_caret(cluster, "chaos for ^3", "3");
    assert_error_at_caret(cluster, "chaos for 3s^", "rate");
    assert_error_at_caret(cluster, "chaos for 3s ^crash=1", "crash=1");
    assert_error_at_caret(cluster, "chaos for 3s ^crash=0/1s", "crash=0/1s");
    assert_error_at_caret(cluster, "chaos for 3s ^crash=0/2h", "crash=0/2h");
    assert_error_at_caret(cluster, "chaos for 3s crash=1/1s ^duration=0ms", "duration=0ms");
    assert_error_at_caret(cluster, "chaos for 3s crash=1/1s ^duration=999us", "duration=999us");
    assert_error_at_caret(cluster, "chaos for 3s ^flood=1/1s", "got \"flood=\"");
}

TEST(rejects_invalid_settle_or_check, struct mockd *cluster)
{
    assert_error_at_caret(cluster, "settle within ^soon", "soon");
    assert_error_at_caret(cluster, "settle mail within 1s ^soon", "soon");
    assert_error_at_caret(cluster, "check^", "converged");
    assert_error_at_caret(cluster, "check ^nothing", "nothing");
    assert_error_at_caret(cluster, "check ^crash", "converged, finished, guarantees, why");
    assert_error_at_caret(cluster, "check guarantees ^vanished=many", "vanished=many");
    assert_error_at_caret(cluster, "check guarantees ^vanished=5..3", "vanished=5..3");
    assert_error_at_caret(cluster, "check guarantees ^found=1", "got \"found=\"");
    assert_error_at_caret(cluster, "check why ^D-1 duplicate", "JOB KIND");
    assert_error_at_caret(cluster, "check why ^D-1 duplicate for nothing", "JOB KIND");
    assert_error_at_caret(cluster, "check converged ^soon", "soon");
}

TEST_NO_FIXTURE(chaos_rejects_network_faults_on_single_node)
{
    struct mockd *cluster = create_cluster(NULL);

    run_invalid_steps(cluster, "chaos for 1s crash=1/1s link=1/1s");
    run_invalid_steps(cluster, "chaos for 1s partition=1/1s");
}

TEST(value_error_reports_offset, struct mockd *cluster)
{
    static const struct {
        const char *value;
        const char *before_error;
    } cases[] = {
        {.value = "[1,2", .before_error = ""},
        {.value = "'[1 2]'", .before_error = "[1 "},
        {.value = "'{\"a\": 1}x'", .before_error = "{\"a\": 1}"},
        {.value = "'[[1], x]'", .before_error = "[[1], "},
    };
    const char *prefix = "fault A : reply ";

    FOR_EACH_ROW (i, cases) {
        struct step_outcome outcome;

        assert_null(mockd_step_parse(cluster, formatted("%s%s", prefix, cases[i].value), &outcome));
        assert_int_equal(outcome.word, count_occurrences(prefix, " "));
        assert_int_equal(outcome.offset, strlen(cases[i].before_error));
    }
}

/* ---- Valid steps ---- */

TEST(accepts_boundary_values, struct mockd *cluster)
{
    static const char *const lines[] = {
        "link A->AB LOSS=12.3456% delay=1ms..2ms only=ping,Pong",
        "partition A b C | d 'AA'",
        "expect A ping X0",
        "skew a -3650d",
        "announce A 127.0.0.1:65535",
        "announce none",
        "fault A optional : truncate 1048576",
        "fault A optional after 999999999999999 : truncate 0",
        "fault a23456789-123456789-123456789-123456789-123456789-123456789-123 optional : close",
        "fault A.worker.3 optional : close",
        "fault slow = any always optional : delay 1s",
        "fault A.worker on GETJOB after 3 x2 optional : execute-then close",
        "fault worker optional : reply '[[], {}, {\"a\": nil, \"b\": +x}, -ERR y, \"\\x00\\n\", nil[]]'",
        "fault worker optional : reply [[], {\"a b\": \"]\\\" \"}, -ERR y]",
        "fault worker optional : HEAL",
    };

    FOR_EACH_ROW (i, lines)
        assert_string_equal(run_passing_steps(cluster, lines[i])->message, "");
    assert_string_equal(mockd_unfinished(cluster, NULL), lines[0]); /* no PING has been sent yet */
}

/* Reply values use the same syntax as in scenarios; see
 * scenarios/client-faults/reply-value-supports-escapes-and-variables.scn. */
TEST(reply_value_uses_scenario_syntax, struct mockd *cluster)
{
    static const struct {
        const char *value;
        const char *reply;
    } rows[] = {
        {.value = "\"a\\e\\$b\"", .reply = "$4\r\nae$b\r\n"},
        {.value = "\"$b ${b}\"", .reply = "$7\r\n$b ${b}\r\n"},
        {.value = "+a b", .reply = "+a b\r\n"},
        {.value = "-ERR it's \"$5\", not [4]", .reply = "-ERR it's \"$5\", not [4]\r\n"},
        {.value = "-ERR a b for 5s", .reply = "-ERR a b\r\n"},
        {.value = "[1, \"for 5s\"] for 5s", .reply = "*2\r\n:1\r\n$6\r\nfor 5s\r\n"},
        {.value = "'[1, 2]'", .reply = "*2\r\n:1\r\n:2\r\n"},
    };
    struct mockd_conn *client = connect_client(cluster, "A");

    FOR_EACH_ROW (i, rows) {
        /* The parser must find the value whatever the case and spacing of the words before it. */
        run_passing_steps(cluster, formatted("FAULT\vA ON ping : reply %s", rows[i].value));
        send_command(cluster, client, "PING");
        assert_string_equal(receive_text(client), rows[i].reply);
    }
}

/* ---- check converged ---- */

/* Runs a command on a new connection to A. No time passes, so other nodes cannot learn of it yet. */
static void execute_on_a(struct mockd *cluster, const char *command)
{
    struct mockd_conn *conn = connect_client(cluster, "A");

    send_text(conn, formatted("%s\r\n", command));
    advance(cluster, 0);
    mockd_close(conn);
}

static void assert_not_converged(struct mockd *cluster, const char *reason)
{
    assert_contains(get_failure(cluster, "check converged"), reason);
}

static const struct mockd_options two_separate_nodes = {.nodes = 2, .no_join = true, .no_jitter = true};

static void set_up_two_nodes(void **state)
{
    struct mockd *cluster = create_cluster(&two_separate_nodes);

    execute_on_a(cluster, formatted("CLUSTER MEET 127.0.0.1 %d", mockd_node_port(cluster, NODE_B)));
    run_passing_steps(cluster, "check converged within 1m");
    *state = cluster;
}

TEST_NO_FIXTURE(convergence_requires_nodes_to_know_each_other)
{
    struct mockd *cluster = create_cluster(&two_separate_nodes);

    assert_not_converged(cluster, "A does not know B");

    execute_on_a(cluster, formatted("CLUSTER MEET 127.0.0.1 %d", mockd_node_port(cluster, NODE_B)));
    assert_not_converged(cluster, "A does not know B");
    run_passing_steps(cluster, "check converged within 1m");

    execute_on_a(cluster, formatted("CLUSTER FORGET %s", mockd_node_id(cluster, NODE_B)));
    assert_not_converged(cluster, "A does not know B");
}

TEST_WITH(convergence_requires_agreement_on_leaving_flag, set_up_two_nodes, TEAR_DOWN, struct mockd *cluster)
{
    execute_on_a(cluster, "CLUSTER LEAVING yes");
    assert_not_converged(cluster, "leaving flag for A");
    run_passing_steps(cluster, "check converged within 1m");

    execute_on_a(cluster, "CLUSTER LEAVING no");
    assert_not_converged(cluster, "leaving flag for A");
    run_passing_steps(cluster, "check converged within 1m");
}

TEST_WITH(fault_prevents_convergence_until_it_ends, set_up_two_nodes, TEAR_DOWN, struct mockd *cluster)
{
    static const struct {
        const char *fault;
        const char *reason;
        const char *recovery;
    } cases[] = {
        {.fault = "partition A | B", .reason = "A is partitioned from B", .recovery = "heal"},
        {.fault = "link B->A loss=100%", .reason = "B is partitioned from A", .recovery = "heal"},
        {.fault = "hold B->A", .reason = "B is partitioned from A", .recovery = "heal"},
        {.fault = "freeze B", .reason = "B is frozen or in DEBUG SLEEP", .recovery = "thaw B"},
    };

    FOR_EACH_ROW (i, cases) {
        run_passing_steps(cluster, cases[i].fault);
        assert_not_converged(cluster, cases[i].reason);
        run_passing_steps(cluster, LINES(cases[i].recovery, "check converged within 1m"));
    }
}

TEST_WITH(crash_and_restart_each_delay_convergence, set_up_two_nodes, TEAR_DOWN, struct mockd *cluster)
{
    run_passing_steps(cluster, "crash B");
    assert_not_converged(cluster, "failure of B");

    run_passing_steps(cluster, "restart B");
    assert_not_converged(cluster, "A has no connection to B");
    run_passing_steps(cluster, "check converged within 1m");
}

/* ---- check guarantees ---- */

/* Delivers one job to three clients, which counts as two duplicates. */
static void set_up_two_duplicates(void **state)
{
    struct mockd *cluster = create_cluster(NULL);

    execute_on_a(cluster, "ADDJOB q body 0 RETRY 1\r\nGETJOB FROM q");
    for (int i = 0; i < 2; i++) {
        advance(cluster, 3 * SECONDS);
        execute_on_a(cluster, "GETJOB FROM q");
    }
    *state = cluster;
}

TEST_WITH(check_guarantees_accepts_count_in_range, set_up_two_duplicates, TEAR_DOWN, struct mockd *cluster)
{
    static const char *const limits[] = {"", "duplicates=2", "duplicates=0..2 vanished=0", "duplicates=2..9"};

    FOR_EACH_ROW (i, limits) {
        const struct mockd_outcome *outcome =
            run_passing_steps(cluster, formatted("check guarantees %s", limits[i]));

        assert_string_equal(outcome->message, "1 added, 1 delivered, duplicates=2");
        assert_string_equal(outcome->actual, "");
    }
}

TEST_WITH(check_guarantees_reports_first_violation, set_up_two_duplicates, TEAR_DOWN, struct mockd *cluster)
{
    static const struct {
        const char *step;
        const char *violated;
        const char *actual;
    } cases[] = {
        {"check guarantees duplicates=0", .violated = "duplicates=0", .actual = "2, first D-*"},
        {"check guarantees duplicates=0..1", .violated = "duplicates=0..1", .actual = "2, first D-*"},
        {"check guarantees duplicates=3..4", .violated = "duplicates=3..4", .actual = "2, first D-*"},
        {"check guarantees vanished=1 duplicates=0", .violated = "vanished=1", .actual = "0"},
        {"check guarantees unexpected=1..2", .violated = "unexpected=1..2", .actual = "0"},
    };

    FOR_EACH_ROW (i, cases) {
        const struct mockd_outcome *outcome = run_failing_steps(cluster, cases[i].step);

        assert_string_equal(outcome->message, cases[i].violated);
        assert_matches(outcome->actual, cases[i].actual);
    }
}

/* The worker always has an acknowledgment in flight. This is not a scenario, because the recording of such a
 * check waits for the next acknowledgment when it is replayed. */
TEST_NO_FIXTURE(check_guarantees_does_not_wait_for_busy_worker)
{
    struct mockd *cluster = mockd_new(&(struct mockd_options){.nodes = 2});

    run_passing_steps(cluster, "link A->B delay=20ms only=SETACK\n"
                               "produce A queue=mail count=100 every=2ms\n"
                               "consume A queue=mail\n"
                               "wait 100ms\n"
                               "check guarantees duplicates=0 within 30ms\n"
                               "settle");
    assert_int_equal(mockd_free(cluster), 0);
}

/* ---- Unfinished steps ---- */

/* Runs `script` on a new cluster. Returns "STEP (REASON)" for the first unfinished step, or "none". */
static const char *find_unfinished(const char *script)
{
    struct mockd *cluster = create_cluster(&(struct mockd_options){.nodes = 2});
    const char *reason;

    run_passing_steps(cluster, script);
    const char *step = mockd_unfinished(cluster, &reason);

    return step != NULL ? formatted("%s (%s)", step, reason) : "none";
}

TEST_NO_FIXTURE(first_unfinished_step_is_reported)
{
    assert_matches(
        find_unfinished(LINES("produce A queue=q count=2 every=1s replicate=1", "consume A queue=q")),
        "produce A queue=q count=2 every=1s replicate=1 (*still running*)");
}

TEST_NO_FIXTURE(only_consumer_with_count_is_unfinished)
{
    assert_matches(find_unfinished("consume A queue=q count=1"), "consume A queue=q count=1 (still running)");
    assert_matches(find_unfinished("consume A queue=q"), "none");
}

TEST_NO_FIXTURE(unfinished_producer_names_only_its_current_failure)
{
    const char *steps =
        LINES("fault A on ADDJOB : error -OOM", "produce A queue=q count=2 every=1h replicate=1");

    assert_matches(find_unfinished(LINES(steps, "wait 50ms")), "produce * (still running*OOM)");
    assert_matches(find_unfinished(LINES(steps, "wait 1s")), "produce * (still running)");
}

TEST(producer_takes_count_or_attempts, struct mockd *cluster)
{
    assert_error_at_caret(cluster, "produce A queue=q count=2 ^attempts=3", "not both");
    assert_error_at_caret(cluster, "produce A queue=q attempts=3 ^count=2", "not both");
    assert_error_at_caret(cluster, "consume A queue=q ^attempts=3", "got \"attempts=");
}

TEST_NO_FIXTURE(chaos_is_unfinished_until_settled)
{
    assert_matches(find_unfinished("chaos for 10s crash=1/1s"), "chaos for 10s crash=1/1s (*settle*)");
    assert_matches(find_unfinished(LINES("chaos for 10s crash=1/1s", "settle within 1m")), "none");
    assert_matches(find_unfinished(LINES("chaos for 10s stop=1/1s", "settle", "chaos for 10s link=1/1s")),
                   "chaos for 10s link=1/1s (*settle*)");
}

TEST_NO_FIXTURE(fault_is_unfinished_until_its_count_or_duration_is_reached)
{
    assert_matches(find_unfinished(LINES("drop A->B PING x2", "wait 1m")), "none");
    assert_matches(find_unfinished(LINES("drop A->B PING x1000000", "wait 1m")),
                   "drop A->B PING x1000000 (*of 1000000 times*)");
    assert_matches(find_unfinished(LINES("drop A->B PING x1000000 for 1m", "wait 1m")), "none");
}

TEST(random_fault_is_unfinished_while_newer_fault_hides_it, struct mockd *cluster)
{
    struct mockd_conn *conn = connect_client(cluster, "A");
    const char *reason;

    run_passing_steps(cluster, LINES("fault A on PING 1% : reply 1", "fault A on PING : reply 2"));
    run_command(cluster, conn, "PING");
    assert_non_null(mockd_unfinished(cluster, &reason));
    assert_contains(reason, "another fault");

    run_command(cluster, conn, "PING");
    assert_null(mockd_unfinished(cluster, NULL));
}

TEST_NO_FIXTURE(untriggered_fault_stays_unfinished_unless_optional)
{
    assert_matches(find_unfinished(LINES("drop A->B SETACK x2", "hold B->A", "heal")),
                   "drop A->B SETACK x2 (*it was never triggered*)");
    assert_matches(find_unfinished(LINES("link A->B loss=1%", "hold A->B only=SETACK", "heal")),
                   "hold A->B only=SETACK (*it was never triggered*)");
    assert_matches(find_unfinished(LINES("fault f = A on QLEN : close", "cancel f",
                                         "fault f = A on PING optional : close")),
                   "fault f = A on QLEN : close (*it was never triggered*)");
    assert_matches(find_unfinished("fault A on QLEN optional : close"), "none");
}

/* ---- settle ---- */

TEST(settle_timeout_reports_pending_work, struct mockd *cluster)
{
    run_passing_steps(cluster, "produce A queue=q count=2 every=3s");

    const struct mockd_outcome *while_producing = run_failing_steps(cluster, "settle within 1s");
    const struct mockd_outcome *after_producing = run_failing_steps(cluster, "settle within 5s");

    assert_contains(while_producing->message, "produce A queue=q count=2 every=3s");
    assert_string_equal(while_producing->actual, "still running; it has added 1 of 2 jobs");
    assert_string_equal(after_producing->message, "no job left to be delivered");
    assert_string_equal(mask_job_ids(after_producing->actual),
                        "2 outstanding; first job: <id> in queue q (on A)");
}

TEST(settle_timeout_reports_producer_before_consumer, struct mockd *cluster)
{
    run_passing_steps(cluster, LINES("consume A queue=q count=3", "produce A queue=q count=2 every=3s"));

    assert_contains(run_failing_steps(cluster, "settle within 1s")->actual, "it has added 1 of 2 jobs");
    assert_contains(run_failing_steps(cluster, "settle within 5s")->actual, "it has received 2 of 3 jobs");
}

/* The control port abandons a step when its client disconnects. The step cannot notice the jobs that were
 * added since its last attempt, so `settle` must not claim that they came too late. */
TEST_NO_FIXTURE(settle_accepts_load_during_abandoned_chaos)
{
    struct mockd *cluster = mockd_new(NULL);
    struct step_outcome outcome;
    struct mockd_step *chaos = mockd_step_parse(cluster, "chaos for 1h crash=1/1h", &outcome);

    assert_int_equal(mockd_step_run(cluster, chaos, &outcome), MOCKD_AGAIN);
    run_passing_steps(cluster, LINES("produce A queue=q", "consume A queue=q", "drain q"));
    mockd_step_free(chaos);

    run_passing_steps(cluster, "settle");
    assert_int_equal(mockd_free(cluster), 0);
}

RUN_TESTS
