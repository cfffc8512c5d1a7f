/* SPDX-License-Identifier: MIT */
#include "mockd/harness.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <string.h>

static int set_up(void **state)
{
    *state = mockd_new(&(struct mockd_options){.nodes = 28});
    return *state != NULL ? 0 : -1;
}

static int tear_down(void **state)
{
    mockd_free(*state);
    return 0;
}

#define SET_UP    set_up
#define TEAR_DOWN tear_down

/* Each row contains an invalid step, the index of the offending token and a substring of the error. */
TEST(error_identifies_offending_token)
{
    static const struct {
        const char *line;
        int word;
        const char *text;
    } rows[] = {
        {"", 0, "step"},
        {"explode A", 0, "explode"},
        {"A> QLEN q", 0, "mockd_server_command"},
        {"hold", 1, "link"},
        {"hold A", 1, "\"A\""},
        {"hold A->", 1, "\"A->\""},
        {"hold A->1", 1, "A->1"},
        {"hold A->AC", 1, "AC"},
        {"hold A->AAAAAAAAAAAAAAAAAAAAAA", 1, "AAAAAAAAAAAAAAAAAAAAAA"},
        {"hold B->B", 1, "B->B"},
        {"hold A->B x2", 2, "x2"},
        {"hold A->B only=PING,PUNG", 2, "PUNG"},
        {"release A->B now", 2, "now"},
        {"link A->B", 2, "effect"},
        {"link A->B only=PING", 3, "effect"},
        {"link A->B speed=3", 2, "speed=3"},
        {"link A->B delay=3", 2, "delay=3"},
        {"link A->B delay=s", 2, "delay=s"},
        {"link A->B delay=3s..", 2, "delay=3s.."},
        {"link A->B delay=9999999999999999s", 2, "delay=9999999999999999s"},
        {"link A->B delay=999999999999999d", 2, "delay=999999999999999d"},
        {"link A->B delay=213503983d", 2, "delay=213503983d"}, /* overflows 2^64 us by 16 hours */
        {"link A->B delay=3s..2s", 2, "delay=3s..2s"},
        {"link A->B loss=101%", 2, "loss=101%"},
        {"link A->B loss=429497%", 2, "loss=429497%"}, /* overflows 32 bits when scaled */
        {"link A->B loss=100.1%", 2, "loss=100.1%"},
        {"link A->B loss=1.00001%", 2, "loss=1.00001%"},
        {"link A->B loss=.5%", 2, "loss=.5%"},
        {"link A->B loss=5.%", 2, "loss=5.%"},
        {"link A->B loss=5", 2, "loss=5"},
        {"drop A->B", 2, "message"},
        {"drop A->B PUNG", 2, "PUNG"},
        {"drop A->B PING 2", 3, "2"},
        {"drop A->B PING x", 3, "\"x\""},
        {"drop A->B PING x0", 3, "x0"},
        {"partition", 1, "groups"},
        {"partition A", 2, "groups"},
        {"partition A |", 3, "groups"},
        {"partition | A", 1, "node before"},
        {"partition A | | B", 3, "node before"},
        {"partition A | for 5s", 3, "'for'"},
        {"partition A | B A", 4, "twice"},
        {"freeze", 1, "name"},
        {"thaw A AC", 2, "AC"},
        {"skew A", 2, "offset"},
        {"skew A 3s", 2, "\"3s\""},
        {"skew A +3", 2, "\"+3\""},
        {"skew A +3651d", 2, "+3651d"},
        {"skew A +3s B", 3, "B"},
        {"fault", 1, "NODE"},
        {"fault AC : close", 1, "AC"},
        {"fault 9A : close", 1, "9A"},
        {"fault A.9x : close", 1, "A.9x"},
        {"fault A conn=0 : close", 2, "positive"},
        {"fault A on ADDJOB with-job : close", 5, "GETJOB"},
        {"fault A.w.x : close", 1, "A.w.x"},
        {"fault 9 : close", 1, "9"},
        {"fault A. : close", 1, "A."},
        {"fault .worker : close", 1, ".worker"},
        {"fault \"\" : close", 1, "NODE"},
        {"fault 123456789-123456789-123456789-123456789-123456789-123456789-1234 : close", 1, "NODE"},
        {"fault a23456789-123456789-123456789-123456789-123456789-123456789-1234 : close", 1,
         "63 characters"},
        {"fault a-name-that-is-longer-than-those-that-sessions-have-in-the-event-log : close", 1,
         "characters"},
        {"fault Late = A : close", 1, "Late"},
        {"fault A", 2, "COMMAND"},
        {"fault A sometimes : close", 2, "sometimes"},
        {"fault A on FLY : close", 3, "FLY"},
        {"fault A on", 3, "command"},
        {"fault A after x : close", 3, "\"x\""},
        {"fault A after 1000000000000000 : close", 3, "1000000000000000"},
        {"fault A x : close", 2, "\"x\""},
        {"fault A 5 : close", 2, "\"5\""},
        {"fault A on PING queue=q : close", 5, "argument"},
        {"fault A : delay 5ms..1ms", 4, "5ms..1ms"},
        {"fault A : explode", 3, "explode"},
        {"fault A :", 3, "error"},
        {"fault A : close now", 4, "now"},
        {"fault A : error", 4, "error"},
        {"fault A : error ERR", 4, "ERR"},
        {"fault A : error -err", 4, "-err"},
        {"fault A : reply", 4, "reply"},
        {"fault A : reply [1,2", 4, "closing ]"},
        {"fault A : reply '[1 2]'", 4, "expected , or ]"},
        {"fault A : reply '{\"a\": 1}x'", 4, "after the value"},
        {"fault A : reply '\"a'", 4, "closing quote"},
        {"fault A : reply 99999999999999999999", 4, "99999999999999999999"},
        {"fault A : reply [[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[1]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]", 4,
         "brackets"},
        {"fault A : dribble 0 every 1ms", 4, "0"},
        {"fault A : truncate 1048577", 4, "1048577"},
        {"fault A : truncate", 4, "number"},
        {"fault A : delay", 4, "duration"},
        {"fault A : dribble 3", 5, "DURATION"},
        {"fault A : crash ZZ", 4, "ZZ"},
        {"crash A for soon", 3, "soon"},
        {"crash A for 0s", 3, "0s"},
        {"crash A 1s", 2, "for 1s"},
        {"restart A for 5s", 2, "'for'"},
        {"cancel", 1, "letters"},
        {"cancel late", 1, "late"},
        {"hits late", 1, "late"},
        {"hits late often", 2, "often"},
        {"hits late 1a", 2, "1a"},
        {"hits late 1", 1, "late"},
        {"hits late 1 within", 4, "duration"},
        {"expect", 1, "name"},
        {"expect A", 2, "command"},
        {"expect A FLY", 2, "FLY"},
        {"expect A PING x2x", 3, "x2x"},
        {"expect A PING '\"x2'", 3, "string"},
        {"produce", 1, "name"},
        {"produce A", 2, "queue=QUEUE"},
        {"produce P = A queue=q", 1, "P"},
        {"produce A queue=q count=some", 3, "count=some"},
        {"produce A queue=q every=0s", 3, "every=0s"},
        {"produce A queue=q takes=1s", 3, "takes=1s"},
        {"consume A queue=q retry=1", 3, "retry=1"},
        {"chaos", 1, "DURATION"},
        {"chaos for 3", 2, "3"},
        {"chaos for 3s", 3, "rate"},
        {"chaos for 3s crash=1", 3, "crash=1"},
        {"chaos for 3s crash=0/1s", 3, "crash=0/1s"},
        {"chaos for 3s crash=1/2h", 3, "crash=1/2h"},
        {"chaos for 3s crash=1/1s duration=0ms", 4, "duration=0ms"},
        {"chaos for 3s crash=1/1s duration=999us", 4, "duration=999us"},
        {"chaos for 3s crash=1/1s duration=3650d", 4, "duration=3650d"},
        {"crash B A a", 3, "twice"},
        {"chaos for 3s flood=1/1s", 3, "flood=1/1s"},
        {"produce A queue=q timeout=x", 3, "timeout=x"},
        {"produce A queue=q retry=x", 3, "retry=x"},
        {"produce A queue=q retry=5", 3, "retry=5"},
        {"produce A queue=q ttl=1500ms", 3, "seconds"},
        {"consume A queue=q count=x", 3, "count=x"},
        {"consume A queue=q ack=x", 3, "ack=x"},
        {"consume A queue=q takes=0ms", 3, "takes=0ms"},
        {"settle within soon", 2, "soon"},
        {"settle mail within 1s soon", 4, "soon"},
        {"check", 1, "converged"},
        {"check nothing", 1, "nothing"},
        {"check crash", 1, "converged, finished, guarantees, why"},
        {"check guarantees lost=0", 2, "drain lost=N"},
        {"check guarantees vanished=many", 2, "vanished=many"},
        {"check guarantees vanished=5..3", 2, "vanished=5..3"},
        {"check guarantees found=1", 2, "found=1"},
        {"check guarantees", 0, "track_jobs=yes"},
        {"drain", 0, "track_jobs=yes"},
        {"settle mail", 0, "track_jobs=yes"},
        {"expect A PING x", 0, "record"},
        {"check why D-1 duplicate", 2, "JOB KIND"},
        {"check why D-1 duplicate for nothing", 2, "JOB KIND"},
        {"check converged soon", 2, "soon"},
        {"fault A x0 : close", 2, "x0"},
        {"heal A", 1, "A"},
        {"announce A 127.0.0.1:0", 2, "127.0.0.1:0"},
        {"after 1s hits late", 2, "node or link"},
        {"hold \"A->B", 0, "closing quote"},
    };

    FOR_EACH_ROW (i, rows) {
        struct step_outcome outcome;
        struct mockd_step *step = mockd_step_parse(*state, rows[i].line, &outcome);

        if (step != NULL)
            assert_int_equal(mockd_step_run(*state, step, &outcome), MOCKD_INVALID);
        mockd_step_free(step);
        if (outcome.word != rows[i].word || strstr(outcome.message, rows[i].text) == NULL)
            fail_msg("%s: word %d: %s", rows[i].line, outcome.word, outcome.message);
    }
}

TEST(value_error_reports_offset)
{
    static const struct {
        const char *value;
        int offset;
    } rows[] = {{"[1,2", 0}, {"'[1 2]'", 3}, {"'{\"a\": 1}x'", 8}, {"'[[1], x]'", 6}};
    struct step_outcome outcome;
    char line[64];

    FOR_EACH_ROW (i, rows) {
        snprintf(line, sizeof(line), "fault A : reply %s", rows[i].value);
        assert_null(mockd_step_parse(*state, line, &outcome));
        if (outcome.word != 4 || outcome.offset != rows[i].offset)
            fail_msg("%s: word %d, offset %d: %s", line, outcome.word, outcome.offset, outcome.message);
    }
}

TEST(accepts_boundary_values)
{
    struct mockd_outcome outcome;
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

    FOR_EACH_ROW (i, lines) {
        assert_int_equal(mockd_step(*state, lines[i], &outcome), 0);
        assert_string_equal(outcome.message, "");
    }
    assert_null(mockd_unfinished(*state, NULL));
}

/* Reply values use the same syntax as in scenarios; see
 * scenarios/client-faults/reply-value-supports-escapes-and-variables.scn. */
TEST(reply_value_uses_scenario_syntax)
{
    static const struct {
        const char *value;
        const char *reply;
    } rows[] = {
        {"\"a\\e\\$b\"", "$4\r\nae$b\r\n"},
        {"\"$b ${b}\"", "$7\r\n$b ${b}\r\n"},
        {"+a b", "+a b\r\n"},
        {"-ERR it's \"$5\", not [4]", "-ERR it's \"$5\", not [4]\r\n"},
        {"-ERR a b for 5s", "-ERR a b\r\n"},
        {"[1, \"for 5s\"] for 5s", "*2\r\n:1\r\n$6\r\nfor 5s\r\n"},
        {"'[1, 2]'", "*2\r\n:1\r\n:2\r\n"},
    };
    struct mockd_conn *conn = mockd_connect(*state, "A");

    FOR_EACH_ROW (i, rows) {
        char line[100], reply[100] = "";

        snprintf(line, sizeof(line), "FAULT\vA ON ping : reply %s", rows[i].value);
        assert_int_equal(mockd_step(*state, line, NULL), 0);
        mockd_send(conn, "PING\r\n", 6);
        assert_int_equal(mockd_advance(*state, 1000), 0);
        assert_true(mockd_recv(conn, reply, sizeof(reply) - 1) > 0);
        assert_string_equal(reply, rows[i].reply);
    }
    mockd_close(conn);
}

/* Each row contains a step, followed by the expected and actual request counts that it reports on failure
 * (NULL if it passes). A passing step consumes the requests that it matches, so later steps do not count them
 * again. Only steps that match on arguments require recording. */
TEST_NO_FIXTURE(expect_step_checks_request_count)
{
    struct mockd_outcome outcome;
    static const char *const rows[][3] = {
        {"expect A PING within 5s", "ping x1 on A", "x2"},
        {"expect A ping WITHIN 5s", "ping x1 on A", "x2"},
        {"expect any PING x2", "ping x2 on any node", "x3"},
        {"expect B PING x0", "ping x0 on B", "x1"},
        {"expect B PING", NULL, NULL},
        {"expect B PING x0", NULL, NULL},
        {"expect any PING X2", NULL, NULL},
        {"expect any PING x0", NULL, NULL},
        {"expect any QLEN 5 x0", "qlen with these arguments x0 on any node", "x1"},
        {"expect A QLEN _ x0", "qlen with these arguments x0 on A", "x2"},
        {"expect B QLEN 5 x0", NULL, NULL},
        {"expect B QLEN mail x0", NULL, NULL},
        {"expect B QLEN Mail", NULL, NULL},
        {"expect B QLEN 0", NULL, NULL},
        {"expect A QLEN 5 6 x0", NULL, NULL},
        {"expect A QLEN // ", NULL, NULL},
        {"expect A QLEN 5", NULL, NULL},
        {"expect A QLEN ... x0", NULL, NULL},
        {"expect A QLEN x0", NULL, NULL},
    };

    for (int record = 0; record < 2; record++) {
        struct mockd *cluster = mockd_new(&(struct mockd_options){.nodes = 2, .record = record});
        struct mockd_conn *a = mockd_connect(cluster, "A"), *b = mockd_connect(cluster, "B");

        mockd_send(a, "PING\r\nQLEN 5\r\nPING\r\nQLEN //\r\n", 29);
        mockd_send(b, "PING\r\nQLEN Mail\r\nQLEN 0\r\n", 25);
        assert_int_equal(mockd_advance(cluster, 1000), 0);
        for (size_t i = 0; i < (record ? ARRAY_LEN(rows) : 8); i++) {
            int rc = mockd_step(cluster, rows[i][0], &outcome);

            if (rc != (rows[i][1] == NULL ? 0 : MOCKD_FAILED) ||
                (rc != 0 &&
                 (strcmp(outcome.message, rows[i][1]) != 0 || strcmp(outcome.actual, rows[i][2]) != 0)))
                fail_msg("%s: %s, got %s", rows[i][0], outcome.message, outcome.actual);
        }
        assert_int_equal(mockd_now_us(cluster), MOCKD_EPOCH_US + 1000); /* excess requests fail immediately */
        assert_int_equal(mockd_step(cluster, "expect A GETJOB q", &outcome),
                         record ? MOCKD_FAILED : MOCKD_INVALID);
        mockd_free(cluster);
    }
}

/* Each row runs a step or sends a request to node A, and gives the expected reason why the cluster has not
 * converged. `recovery` is the step that restores convergence, NULL if none is needed, or "" if the cluster
 * is not expected to converge. */
TEST_NO_FIXTURE(check_converged_reports_reason)
{
    struct mockd_outcome outcome;
    static const struct {
        const char *step, *request, *reason, *recovery;
    } rows[] = {
        {NULL, "PING", "A does not know B", ""},
        {NULL, "CLUSTER MEET 127.0.0.1 7712", "A does not know B", NULL},
        {NULL, "CLUSTER LEAVING yes", "leaving flag for A", NULL},
        {NULL, "CLUSTER LEAVING no", "leaving flag for A", NULL},
        {"partition A | B", NULL, "A is partitioned from B", "heal"},
        {"link B->A loss=100%", NULL, "B is partitioned from A", "heal"},
        {"hold B->A", NULL, "B is partitioned from A", "heal"},
        {"freeze B", NULL, "B is frozen or in DEBUG SLEEP", "thaw B"},
        {"crash B", NULL, "failure of B", ""},
        {"restart B", NULL, "A has no connection to B", NULL},
        {NULL, "CLUSTER FORGET %s", "A does not know B", ""},
    };
    struct mockd *cluster =
        mockd_new(&(struct mockd_options){.nodes = 2, .no_join = true, .no_jitter = true});

    FOR_EACH_ROW (i, rows) {
        struct mockd_conn *conn = mockd_connect(cluster, "A");
        char request[100];

        if (rows[i].step != NULL)
            assert_int_equal(mockd_step(cluster, rows[i].step, &outcome), 0);
        if (rows[i].request != NULL) {
            snprintf(request, sizeof(request), rows[i].request, mockd_node_id(cluster, 1)); /* NOLINT */
            mockd_send(conn, request, strlen(request));
            mockd_send(conn, "\r\n", 2);
            assert_int_equal(mockd_advance(cluster, 0), 0);
        }
        assert_int_equal(mockd_step(cluster, "check converged", &outcome), MOCKD_FAILED);
        if (strstr(outcome.actual, rows[i].reason) == NULL)
            fail_msg("row %zu: %s", i, outcome.actual);
        mockd_close(conn);
        if (rows[i].recovery != NULL && rows[i].recovery[0] != '\0')
            assert_int_equal(mockd_step(cluster, rows[i].recovery, &outcome), 0);
        if (rows[i].recovery == NULL || rows[i].recovery[0] != '\0')
            assert_int_equal(mockd_step(cluster, "check converged within 1m", &outcome), 0);
    }
    mockd_free(cluster);
}

/* Sends requests to node A and discards the replies. */
static void send_requests(struct mockd *cluster, const char *request)
{
    struct mockd_conn *conn = mockd_connect(cluster, "A");

    mockd_send(conn, request, strlen(request));
    assert_int_equal(mockd_advance(cluster, 10000), 0);
    mockd_close(conn);
}

/* The test delivers one job three times, which counts as two duplicates. */
TEST_NO_FIXTURE(check_guarantees_reports_first_violation)
{
    struct mockd_outcome outcome;
    static const struct {
        const char *step, *message, *actual; /* `actual` is a prefix, or NULL if the check passes */
    } rows[] = {
        {"check guarantees", "1 added, 1 delivered, duplicates=2", NULL},
        {"check guarantees duplicates=2", "1 added, 1 delivered, duplicates=2", NULL},
        {"check guarantees duplicates=0..2 vanished=0", "1 added, 1 delivered, duplicates=2", NULL},
        {"check guarantees duplicates=2..9", "1 added, 1 delivered, duplicates=2", NULL},
        {"check guarantees duplicates=0", "duplicates=0", "2, first D-"},
        {"check guarantees duplicates=0..1", "duplicates=0..1", "2, first D-"},
        {"check guarantees duplicates=3..4", "duplicates=3..4", "2, first D-"},
        {"check guarantees vanished=1 duplicates=0", "vanished=1", "0"},
        {"check guarantees unexpected=1..2", "unexpected=1..2", "0"},
    };
    struct mockd *cluster = mockd_new(&(struct mockd_options){.track_jobs = true});

    send_requests(cluster, "ADDJOB q body 0 RETRY 1\r\nGETJOB FROM q\r\n");
    for (int i = 0; i < 2; i++) {
        assert_int_equal(mockd_advance(cluster, 3000000), 0);
        send_requests(cluster, "GETJOB FROM q\r\n");
    }
    FOR_EACH_ROW (i, rows) {
        const char *actual = rows[i].actual != NULL ? rows[i].actual : "";
        int rc = mockd_step(cluster, rows[i].step, &outcome);

        if (rc != (rows[i].actual != NULL ? MOCKD_FAILED : 0) ||
            strcmp(outcome.message, rows[i].message) != 0 ||
            strncmp(outcome.actual, actual, strlen(actual)) != 0 ||
            (strlen(actual) < 2 && strcmp(outcome.actual, actual) != 0))
            fail_msg("%s: %s, got %s", rows[i].step, outcome.message, outcome.actual);
    }
    mockd_free(cluster);
}

/* The worker always has an acknowledgment in flight. This is not a scenario, because the recording of such a
 * check waits for the next acknowledgment when it is replayed. */
TEST_NO_FIXTURE(check_guarantees_does_not_wait_for_busy_worker)
{
    struct mockd *cluster = mockd_new(&(struct mockd_options){.nodes = 2, .track_jobs = true});

    assert_int_equal(mockd_step(cluster,
                                "link A->B delay=20ms only=SETACK\n"
                                "produce A queue=mail count=100 every=2ms\n"
                                "consume A queue=mail\n"
                                "wait 100ms\n"
                                "check guarantees duplicates=0 within 30ms\n"
                                "settle",
                                NULL),
                     0);
    assert_int_equal(mockd_free(cluster), 0);
}

/* A step is unfinished if its fault was never triggered, its background client is still running, or it still
 * needs a `settle`. */
TEST_NO_FIXTURE(first_unfinished_step_is_reported)
{
    static const struct {
        const char *steps[3], *unfinished, *message; /* both NULL if all steps finish */
    } rows[] = {
        {{"produce A queue=q count=2 every=1s replicate=1", "consume A queue=q"},
         "produce A queue=q count=2 every=1s replicate=1",
         "still running"},
        {{"consume A queue=q"}, "consume A queue=q", "settle"},
        {{"consume A queue=q", "settle"}, NULL, NULL},
        {{"chaos for 10s crash=1/1s"}, "chaos for 10s crash=1/1s", "settle"},
        {{"chaos for 10s crash=1/1s", "settle within 1m"}, NULL, NULL},
        {{"chaos for 10s stop=1/1s", "settle", "chaos for 10s link=1/1s"},
         "chaos for 10s link=1/1s",
         "settle"},
        {{"drop A->B SETACK x2", "hold B->A", "heal"}, "drop A->B SETACK x2", "it was never triggered"},
        {{"drop A->B PING x2", "wait 1m"}, NULL, NULL},
        {{"drop A->B PING x1000000", "wait 1m"}, "drop A->B PING x1000000", "of 1000000 times"},
        {{"drop A->B PING x1000000 for 1m", "wait 1m"}, NULL, NULL},
        {{"link A->B loss=1% only=SETACK", "hold A->B only=SETACK", "heal"},
         "hold A->B only=SETACK",
         "it was never triggered"},
        {{"fault A on QLEN optional : close"}, NULL, NULL},
        {{"fault f = A on QLEN : close", "cancel f", "fault f = A on PING optional : close"},
         "fault f = A on QLEN : close",
         "it was never triggered"},
    };

    FOR_EACH_ROW (i, rows) {
        struct mockd *cluster = mockd_new(&(struct mockd_options){.nodes = 2});
        const char *unfinished;
        const char *reason;

        for (size_t k = 0; k < 3 && rows[i].steps[k] != NULL; k++)
            assert_int_equal(mockd_step(cluster, rows[i].steps[k], NULL), 0);
        unfinished = mockd_unfinished(cluster, &reason);
        if (rows[i].unfinished == NULL)
            assert_null(unfinished);
        else
            assert_string_equal(unfinished, rows[i].unfinished);
        if (rows[i].message != NULL)
            assert_contains(reason, rows[i].message);
        mockd_free(cluster);
    }
}

TEST(settle_timeout_reports_pending_work)
{
    struct mockd_outcome outcome;

    assert_int_equal(mockd_step(*state, "produce A queue=q count=2 every=3s", &outcome), 0);

    assert_int_equal(mockd_step(*state, "settle within 1s", &outcome), MOCKD_FAILED);
    assert_contains(outcome.message, "produce A queue=q count=2 every=3s");
    assert_string_equal(outcome.actual, "still running");

    assert_int_equal(mockd_step(*state, "settle within 5s", &outcome), MOCKD_FAILED);
    assert_string_equal(outcome.message, "no job left to be delivered");
    assert_string_equal(outcome.actual + 40, " in queue q is queued on A");
}

TEST(invalid_settle_clears_no_fault)
{
    assert_int_equal(mockd_step(*state, "crash A\nsettle mail", &(struct mockd_outcome){0}), MOCKD_INVALID);
    assert_false(mockd_node_is_up(*state, 0));
}

TEST_NO_FIXTURE(chaos_rejects_network_faults_on_single_node)
{
    struct mockd *cluster = mockd_new(NULL);

    assert_int_equal(mockd_step(cluster, "chaos for 1s crash=1/1s link=1/1s", NULL), MOCKD_INVALID);
    assert_int_equal(mockd_step(cluster, "chaos for 1s partition=1/1s", NULL), MOCKD_INVALID);
    mockd_free(cluster);
}

/* The control port abandons a step when its client disconnects. The step cannot notice the jobs that were
 * added since its last attempt, so `settle` must not claim that they came too late. */
TEST_NO_FIXTURE(settle_accepts_load_during_abandoned_chaos)
{
    struct mockd *cluster = mockd_new(&(struct mockd_options){.track_jobs = true});
    struct step_outcome outcome;
    struct mockd_step *chaos = mockd_step_parse(cluster, "chaos for 1h crash=1/1h", &outcome);

    assert_int_equal(mockd_step_run(cluster, chaos, &outcome), MOCKD_AGAIN);
    assert_int_equal(mockd_step(cluster, "produce A queue=q\nconsume A queue=q\ndrain q", NULL), 0);
    mockd_step_free(chaos);

    assert_int_equal(mockd_step(cluster, "settle", NULL), 0);
    assert_int_equal(mockd_free(cluster), 0);
}

RUN_TESTS
