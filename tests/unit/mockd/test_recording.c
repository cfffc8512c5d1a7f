/* SPDX-License-Identifier: MIT */
/* Tests the text of recorded transcripts. Replay is tested in test_save.c and test_record_replay.c. */
#include "mockd/cluster/cluster.h"
#include "mockd/cluster/recording.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* An input to apply after `wait_ms`. The client sends `text`, or disconnects if `text` is NULL. If
 * `client` is NULL, `text` is a step, and a leading "!" means that the step is expected to fail. */
struct test_input {
    int wait_ms;
    const char *client, *text;
};

#define ID "D-dcb833cf-8YL1NT17e9+wsA/09NqxscQI-05a1"

enum { CLIENTS_MAX = 8, INPUTS_MAX = 8 };

static void run_script(struct mockd *cluster, const struct test_input *inputs, size_t count)
{
    struct mockd_conn *conns[CLIENTS_MAX] = {0};
    const char *names[CLIENTS_MAX] = {0};

    for (size_t i = 0, at; i < count; i++) {
        assert_int_equal(mockd_advance(cluster, inputs[i].wait_ms * INT64_C(1000)), 0);
        if (inputs[i].client == NULL) {
            bool fails = inputs[i].text[0] == '!';

            assert_int_equal(mockd_step(cluster, inputs[i].text + fails, NULL), fails ? MOCKD_FAILED : 0);
            continue;
        }
        for (at = 0; names[at] != NULL && strcmp(names[at], inputs[i].client) != 0; at++)
            ;
        if (names[at] == NULL)
            conns[at] = mockd_connect(cluster, inputs[i].client);
        names[at] = inputs[i].text != NULL ? inputs[i].client : "";
        if (inputs[i].text == NULL) {
            mockd_close(conns[at]);
            continue;
        }
        mockd_send(conns[at], inputs[i].text, strlen(inputs[i].text));
        mockd_send(conns[at], "\r\n", 2);
        assert_int_equal(mockd_advance(cluster, 0), 0);
    }
}

static void assert_transcript(const struct test_input *inputs, size_t count, const char *expected)
{
    struct mockd_options options = {
        .nodes = 2, .no_jitter = true, .record = true, .config = "maxmemory 1gb\nhz 20\n"};
    struct mockd *cluster = mockd_new(&options);
    char *text;

    run_script(cluster, inputs, count);
    text = mockd_transcript(cluster);
    assert_string_equal(text, expected);
    free(text);
    mockd_free(cluster);
}

/* Transferring the job from node A to client B.v takes 2 ms, so the replay waits only the remaining 18 ms. */
TEST_NO_FIXTURE(records_requests_replies_steps_and_waits)
{
    static const struct test_input inputs[] = {
        {0, "A.w", "ADDJOB mail \"tea for two\" 0 REPLICATE 1"},
        {1000, "B.v", "GETJOB FROM mail"},
        {20, NULL, "fault A.w on QLEN : close"},
        {0, "A.w", "QLEN mail"},
        {0, "A.x", "GETJOB FROM post other"},
        {2500, "B.v", "PING"},
        {0, "A.y", "ADDJOB post x 0 REPLICATE 1"},
        {0, "B.v", "GETJOB FROM none"},
        {0, NULL, "crash B"},
        {0, "A.y", "GETJOB FROM none"},
    };

    assert_transcript(inputs, ARRAY_LEN(inputs),
                      "# Recorded by mockd: 8 requests in 3520ms\n"
                      "cluster 2 seed=1 jitter=no link_delay=1ms config.maxmemory=1gb config.hz=20\n"
                      "A.w> ADDJOB mail \"tea for two\" 0 REPLICATE 1\n"
                      "  $job1\n"
                      "wait 1s\n"
                      "B.v> GETJOB FROM mail\n"
                      "  [[\"mail\", $job1, \"tea for two\"]]\n"
                      "wait 18ms\n"
                      "fault A.w on QLEN : close\n"
                      "# Hit by fault A.w on QLEN : close\n"
                      "A.w> QLEN mail\n"
                      "  closed\n"
                      "A.x> GETJOB FROM post other\n"
                      "  later\n"
                      "wait 2500ms\n"
                      "B.v> PING\n"
                      "  +PONG\n"
                      "A.y> ADDJOB post x 0 REPLICATE 1\n"
                      "  $job2\n"
                      "A.x<\n"
                      "  [[\"post\", $job2, \"x\"]]\n"
                      "B.v> GETJOB FROM none\n"
                      "  later\n"
                      "crash B\n"
                      "B.v<\n"
                      "  closed\n"
                      "A.y> GETJOB FROM none\n"
                      "  later\n"
                      "A.y close\n");
}

/* Values that vary between runs are replaced by variables or left unchecked. A malformed request may contain
 * a password, so it is replaced by other bytes that cause the same error. */
TEST_NO_FIXTURE(transcript_omits_nondeterministic_values_and_passwords)
{
    static const struct test_input inputs[] = {
        {0, "A.w", "CLIENT SETINFO lib-name x"},
        {0, "A.w", "CLUSTER MYID"},
        {0, "A.w", "TIME"},
        {0, "A.w", "CONFIG SET requirepass sesame"},
        {0, "A.x", "AUTH sesame"},
        {0, "A.x", "AUTH other"},
        {0, "A.x", "PING \"sesame"},
    };

    assert_transcript(inputs, ARRAY_LEN(inputs),
                      "# Recorded by mockd: 5 requests in 0ms\n"
                      "cluster 2 seed=1 jitter=no link_delay=1ms config.maxmemory=1gb config.hz=20\n"
                      "A.w> CLUSTER MYID\n"
                      "  $A.id\n"
                      "A.w> TIME\n"
                      "A.w> CONFIG SET requirepass password1\n"
                      "  +OK\n"
                      "A.x> AUTH password1\n"
                      "  +OK\n"
                      "A.x> AUTH password2\n"
                      "  -ERR invalid password\n"
                      "A.x>> \"\\\"\\r\\n\"\n"
                      "A.x<\n"
                      "  -ERR Protocol error: unbalanced quotes in request\n");
}

/* Two concurrent clients with the same name get distinct names in the transcript. An error that contains a
 * job ID is reduced to its code, because error patterns cannot contain variables. */
TEST_NO_FIXTURE(each_connection_gets_unique_name)
{
    static const struct test_input inputs[] = {
        {0, "A", "CLIENT SETNAME w"},
        {0, "127.0.0.1:7711", "CLIENT SETNAME w"},
        {0, NULL, "fault A on QLEN : error \"-NOJOB D-dcb833cf-8YL1NT17e9+wsA/09NqxscQI-05a1\""},
        {0, "A", "QLEN q"},
        {0, "127.0.0.1:7711", "QLEN q"},
    };

    assert_transcript(inputs, ARRAY_LEN(inputs),
                      "# Recorded by mockd: 4 requests in 0ms\n"
                      "cluster 2 seed=1 jitter=no link_delay=1ms config.maxmemory=1gb config.hz=20\n"
                      "A.w> CLIENT SETNAME w\n"
                      "  +OK\n"
                      "A.2> CLIENT SETNAME w\n"
                      "  +OK\n"
                      "fault A on QLEN : error \"-NOJOB D-dcb833cf-8YL1NT17e9+wsA/09NqxscQI-05a1\"\n"
                      "# Hit by fault A on QLEN : error \"-NOJOB D-dcb833cf-8YL1NT17e9+wsA/09NqxscQI-05a1\"\n"
                      "A.w> QLEN q\n"
                      "  -NOJOB\n"
                      "A.2> QLEN q\n"
                      "  0\n");
}

TEST_NO_FIXTURE(name_stays_label_if_fault_selects_command)
{
    static const struct test_input inputs[] = {
        {0, NULL, "fault w on PING optional : close"},
        {0, "A", "CLIENT SETNAME w"},
    };

    assert_transcript(inputs, ARRAY_LEN(inputs),
                      "# Recorded by mockd: 1 request in 0ms\n"
                      "cluster 2 seed=1 jitter=no link_delay=1ms config.maxmemory=1gb config.hz=20\n"
                      "fault w on PING optional : close\n"
                      "A.w> CLIENT SETNAME w\n"
                      "  +OK\n");
}

TEST_NO_FIXTURE(records_refused_requests)
{
    struct mockd *cluster = mockd_new(&(struct mockd_options){.record = true});
    char *text;

    assert_int_equal(mockd_step(cluster, "refuse A", NULL), 0);
    for (int i = 0; i < 2; i++)
        mockd_record_refused(cluster, "A.w", "*2\r\n$4\r\nQLEN\r\n$1\r\nq\r\n", 21);
    text = mockd_transcript(cluster);
    assert_string_equal(text,
                        "# Recorded by mockd: 2 requests in 0ms\ncluster 1 seed=1 link_delay=1ms\nrefuse A\n"
                        "A.w> QLEN q\n  refused\nA.w> QLEN q\n  refused\n");
    free(text);
    mockd_free(cluster);
}

/* Each row lists a sequence of inputs and the complete transcript that they must produce. */
TEST_NO_FIXTURE(inputs_produce_expected_transcripts)
{
    static const struct {
        struct test_input inputs[INPUTS_MAX];
        const char *text;
    } rows[] = {
        /* A failed step is recorded as a comment. */
        {{{0, NULL, "fault f = A on PING optional : close"},
          {0, NULL, "!hits f 1 within 2s"},
          {0, NULL, "hits f 0"}},
         "# Recorded by mockd: 0 requests in 2s\n"
         "cluster 2 seed=1 jitter=no link_delay=1ms\n"
         "fault f = A on PING optional : close\n"
         "wait 2s\n"
         "# This step failed: expected a hit count of 1 for f, got 0\n"
         "# hits f 1 within 2s\n"
         "hits f 0\n"},

        /* A blocking step is preceded by a `wait` step for the time that it spent blocked. */
        {{{0, "A.w", "ADDJOB q b 0 REPLICATE 1"},
          {0, NULL, "consume A queue=q count=1 takes=2s"},
          {0, NULL, "drain within 9s"},
          {0, NULL, "expect A ACKJOB"}},
         "# Recorded by mockd: 1 request in 2s\n"
         "cluster 2 seed=1 jitter=no link_delay=1ms\n"
         "A.w> ADDJOB q b 0 REPLICATE 1\n"
         "  $job1\n"
         "consume A queue=q count=1 takes=2s\n"
         "wait 2s\n"
         "drain within 9s\n"
         "expect A ACKJOB\n"},

        /* A timed fault is recorded as one step, and `chaos` is replaced by the faults that it injected. */
        {{{0, NULL, "partition A | B for 2s"}, {0, NULL, "crash B for 1500us"}, {3000, NULL, "heal"}},
         "# Recorded by mockd: 0 requests in 3s\n"
         "cluster 2 seed=1 jitter=no link_delay=1ms\n"
         "partition A | B for 2s\n"
         "crash B for 1500us\n"
         "wait 3s\n"
         "heal\n"},
        {{{0, NULL, "chaos for 9s crash=1/1s duration=3s"}, {0, NULL, "settle"}},
         "# Recorded by mockd: 0 requests in 9003ms\n"
         "cluster 2 seed=1 jitter=no link_delay=1ms\n"
         "wait 280ms\n"
         "crash B\n"
         "wait 903ms\n"
         "crash A\n"
         "wait 1158ms\n"
         "restart B\n"
         "wait 729ms\n"
         "crash B\n"
         "wait 1198ms\n"
         "restart A\n"
         "wait 2033ms\n"
         "crash A\n"
         "wait 2699ms\n" /* the waits so far add up to 9 s */
         "restart B\n"
         "restart A\n"
         "wait 3ms\n"
         "settle\n"},

        /* Arguments that may be passwords are replaced or omitted. */
        {{{0, "A.w", "AUTH sesame"},
          {0, NULL, "expect A AUTH sesame"},
          {0, NULL, "expect A config set requirepass x0"},
          {0, NULL, "expect A Hello 3 AUTH x x0"},
          {0, NULL, "expect A PING a x0"}},
         "# Recorded by mockd: 1 request in 0ms\n"
         "cluster 2 seed=1 jitter=no link_delay=1ms\n"
         "A.w> AUTH password1\n"
         "  -ERR Client sent AUTH, but no password is set\n"
         "# expect A AUTH (arguments omitted: may contain passwords)\n"
         "# expect A config (arguments omitted: may contain passwords)\n"
         "# expect A Hello (arguments omitted: may contain passwords)\n"
         "expect A PING a x0\n"},

        {{{0, "A.w", "HELLO 3 AUTH me sesame SETNAME x"},
          {0, "A.w", "AUTH me sesame"},
          {0, NULL, "!drain '\"q\"' within 0s"}},
         "# Recorded by mockd: 2 requests in 0ms\n"
         "cluster 2 seed=1 jitter=no link_delay=1ms\n"
         "A.w> HELLO 3 AUTH password1 password2 password3 password4\n"
         "  -ERR wrong number of arguments for 'hello' command\n"
         "A.w> AUTH password1 password2\n"
         "  -ERR wrong number of arguments for 'auth' command\n"
         "# This step failed: expected a successful ADDJOB to queue \"\\\"q\\\"\", got none\n"
         "# drain \"\\\"q\\\"\" within 0s\n"},

        /* A job ID is replaced by a variable once it has appeared in a reply. */
        {{{0, "A.w", "QLEN " ID},
          {0, "A.w", "ADDJOB q " ID " 0 REPLICATE 1"},
          {0, "A.w", "QPEEK q 1"},
          {0, "A.w", "QLEN " ID},
          {0, "A.w", "ADDJOB q '\"" ID "\" or x" ID "' 0 REPLICATE 1"},
          {0, "A.w", "QPEEK q -1"}},
         "# Recorded by mockd: 6 requests in 0ms\n"
         "cluster 2 seed=1 jitter=no link_delay=1ms\n"
         "A.w> QLEN D-dcb833cf-8YL1NT17e9+wsA/09NqxscQI-05a1\n"
         "  0\n"
         "A.w> ADDJOB q D-dcb833cf-8YL1NT17e9+wsA/09NqxscQI-05a1 0 REPLICATE 1\n"
         "  $job1\n"
         "A.w> QPEEK q 1\n"
         "  [[\"q\", $job1, $job2]]\n"
         "A.w> QLEN $job2\n"
         "  0\n"
         "A.w> ADDJOB q \"\\\"${job2}\\\" or x${job2}\" 0 REPLICATE 1\n"
         "  $job3\n"
         "A.w> QPEEK q -1\n"
         "  [[\"q\", $job3, \"\\\"${job2}\\\" or x${job2}\"]]\n"},

        {{{0, "A.w", "ADDJOB q 'say \"" ID "' 0 REPLICATE 1"},
          {0, NULL, "fault A on QLEN : reply [+" ID ", 1]"},
          {0, "A.w", "QLEN q"},
          {0, "A.w", "QPEEK q 1"}},
         "# Recorded by mockd: 3 requests in 0ms\n"
         "cluster 2 seed=1 jitter=no link_delay=1ms\n"
         "A.w> ADDJOB q \"say \\\"D-dcb833cf-8YL1NT17e9+wsA/09NqxscQI-05a1\" 0 REPLICATE 1\n"
         "  $job1\n"
         "fault A on QLEN : reply [+D-dcb833cf-8YL1NT17e9+wsA/09NqxscQI-05a1, 1]\n"
         "# Hit by fault A on QLEN : reply [+D-dcb833cf-8YL1NT17e9+wsA/09NqxscQI-05a1, 1]\n"
         "A.w> QLEN q\n"
         "  [$job2, 1]\n"
         "A.w> QPEEK q 1\n"
         "  [[\"q\", $job1, \"say \\\"${job2}\"]]\n"},

        /* Reply values, regexes and quoted strings are recorded without changing their meaning. */
        {{{0, NULL, "fault A on PING optional : reply [1, \"a b\"]"},
          {0, NULL, "expect A QLEN '/a b/' /ab/ '\"a b\"' x0"},
          {0, NULL, "wait 1500us"},
          {0, "A.w", "QLEN 'a b'"}},
         "# Recorded by mockd: 1 request in 2ms\n"
         "cluster 2 seed=1 jitter=no link_delay=1ms\n"
         "fault A on PING optional : reply [1, \"a b\"]\n"
         "expect A QLEN \"/a b/\" /ab/ \"a b\" x0\n"
         "wait 1500us\n"
         "A.w> QLEN \"a b\"\n"
         "  0\n"},

        /* Pipelined requests are recorded individually. */
        {{{0, "A.w", "PING\r\nGETJOB TIMEOUT 900 FROM q\r\nPING"},
          {0, "A.v", "PING\r\nQLEN q"},
          {2000, "A.w", "QLEN r"}},
         "# Recorded by mockd: 6 requests in 2s\n"
         "cluster 2 seed=1 jitter=no link_delay=1ms\n"
         "A.w> PING\n"
         "  +PONG\n"
         "A.w> GETJOB TIMEOUT 900 FROM q\n"
         "  later\n"
         "A.v> PING\n"
         "  +PONG\n"
         "A.v> QLEN q\n"
         "  0\n"
         "A.w<\n"
         "  nil[]\n"
         "A.w> PING\n"
         "  +PONG\n"
         "wait 1s\n"
         "A.w> QLEN r\n"
         "  0\n"},

        {{{0, NULL, "freeze A"},
          {0, "A.w", "QLEN q\r\nTIME\r\nPING"},
          {5, NULL, "thaw A"},
          {0, "B.w", "PING"}},
         "# Recorded by mockd: 4 requests in 5ms\n"
         "cluster 2 seed=1 jitter=no link_delay=1ms\n"
         "freeze A\n"
         "A.w> QLEN q\n"
         "  later\n"
         "A.w> TIME\n"
         "  later\n"
         "A.w> PING\n"
         "  later\n"
         "wait 5ms\n"
         "thaw A\n"
         "A.w<\n"
         "  0\n"
         "A.w<\n"
         "  _\n"
         "A.w<\n"
         "  +PONG\n"
         "B.w> PING\n"
         "  +PONG\n"},

        /* Connections that run MONITOR are omitted. */
        {{{0, "A", "MONITOR"}, {0, "A.w", "PING"}, {0, "A", NULL}, {0, "A.w", "QLEN q"}},
         "# Recorded by mockd: 2 requests in 0ms\n"
         "cluster 2 seed=1 jitter=no link_delay=1ms\n"
         "A.w> PING\n"
         "  +PONG\n"
         "A.w> QLEN q\n"
         "  0\n"},

        /* Every disconnect is recorded, because open connections count toward maxclients. */
        {{{0, "A", "PING"}, {0, "A", NULL}, {0, "B", "GETJOB FROM q"}, {5, "B", NULL}, {5, "B.x", "PING"}},
         "# Recorded by mockd: 3 requests in 10ms\n"
         "cluster 2 seed=1 jitter=no link_delay=1ms\n"
         "A.1> PING\n"
         "  +PONG\n"
         "A.1 close\n"
         "B.1> GETJOB FROM q\n"
         "  later\n"
         "wait 5ms\n"
         "B.1 close\n"
         "wait 5ms\n"
         "B.x> PING\n"
         "  +PONG\n"},

        {{{0, NULL, "fault A on QLEN : close"}, {0, "A.w", "QLEN q"}, {0, "A.w", NULL}, {0, "A.w", "PING"}},
         "# Recorded by mockd: 2 requests in 0ms\n"
         "cluster 2 seed=1 jitter=no link_delay=1ms\n"
         "fault A on QLEN : close\n"
         "# Hit by fault A on QLEN : close\n"
         "A.w> QLEN q\n"
         "  closed\n"
         "A.w> PING\n"
         "  +PONG\n"},

        /* A client name that is invalid in a scenario is replaced by a number. */
        {{{0, "A", "CLIENT SETNAME Ada"}, {0, "A", "PING"}},
         "# Recorded by mockd: 2 requests in 0ms\n"
         "cluster 2 seed=1 jitter=no link_delay=1ms\n"
         "A.1> CLIENT SETNAME Ada\n"
         "  +OK\n"
         "A.1> PING\n"
         "  +PONG\n"},

        /* A wait of over a minute adds reply_timeout=, and an unused fault adds allow_unfinished=yes. */
        {{{0, "A.w", "GETJOB TIMEOUT 50000 FROM q"},
          {0, "A.v", "GETJOB TIMEOUT 90000 FROM q"},
          {95000, "A.w", "GETJOB TIMEOUT 70000 FROM q"},
          {80000, NULL, "fault f = B on QLEN : close"}},
         "# Recorded by mockd: 3 requests in 175s\n"
         "cluster 2 seed=1 jitter=no link_delay=1ms allow_unfinished=yes reply_timeout=90100ms\n"
         "A.w> GETJOB TIMEOUT 50000 FROM q\n"
         "  later\n"
         "A.v> GETJOB TIMEOUT 90000 FROM q\n"
         "  nil[]\n"
         "A.w<\n"
         "  nil[]\n"
         "wait 4900ms\n"
         "A.w> GETJOB TIMEOUT 70000 FROM q\n"
         "  nil[]\n"
         "wait 9900ms\n"
         "fault f = B on QLEN : close\n"},

        /* The setup commands that client libraries send on every connection are omitted. */
        {{{0, "A.w", "CLIENT SETINFO a b"},
          {0, "A.w", "CLIENT MAINT_NOTIFICATIONS ON"},
          {0, "A.w", "CLUSTER FORGET x"},
          {0, "A.w", "TIME 1"}},
         "# Recorded by mockd: 2 requests in 0ms\n"
         "cluster 2 seed=1 jitter=no link_delay=1ms\n"
         "A.w> CLUSTER FORGET x\n"
         "  -ERR Invalid node identifier\n"
         "A.w> TIME 1\n"
         "  -ERR wrong number of arguments for 'time' command\n"},
    };

    FOR_EACH_ROW (i, rows) {
        struct mockd_options options = {.nodes = 2, .no_jitter = true, .record = true, .track_jobs = true};
        struct mockd *cluster = mockd_new(&options);
        size_t count = 0;
        char *text;

        while (count < INPUTS_MAX &&
               (rows[i].inputs[count].text != NULL || rows[i].inputs[count].client != NULL))
            count++;
        run_script(cluster, rows[i].inputs, count);
        text = mockd_transcript(cluster);
        if (strcmp(text, rows[i].text) != 0)
            fail_msg("%s\nexpected:\n%s\ngot:\n%s", rows[i].inputs[0].text, rows[i].text, text);
        free(text);
        text = mockd_transcript(cluster); /* generating a transcript has no side effects */
        assert_string_equal(text, rows[i].text);
        free(text);
        mockd_free(cluster);
    }
}

/* Records a single request and asserts that the transcript ends with `expected`. */
static void assert_tail(const struct mockd_options *options, const char *request, const char *expected)
{
    struct mockd *cluster = mockd_new(options);
    char *text;

    run_script(cluster, &(struct test_input){.client = "A.w", .text = request}, 1);
    text = mockd_transcript(cluster);
    if (strlen(text) < strlen(expected) || strcmp(text + strlen(text) - strlen(expected), expected) != 0)
        fail_msg("expected %s at the end of:\n%s", expected, text);
    free(text);
    mockd_free(cluster);
}

/* If a request has no reply line, the scenario accepts any reply except an error. */
TEST_NO_FIXTURE(nondeterministic_replies_are_left_unchecked)
{
    static const char *const requests[] = {"TIME",          "INFO",  "HELLO", "CLIENT LIST", "CLUSTER INFO",
                                           "CLUSTER NODES", "JSCAN", "QSCAN", "COMMAND"};
    const struct mockd_options options = {.record = true};
    char expected[64];

    FOR_EACH_ROW (i, requests) {
        snprintf(expected, sizeof(expected), "\nA.w> %s\n", requests[i]);
        assert_tail(&options, requests[i], expected);
    }
    assert_tail(&options, "CLIENT GETNAME", "A.w> CLIENT GETNAME\n  nil\n");
    assert_tail(&options, "QLEN q", "\nA.w> QLEN q\n  0\n");
}

/* A reply delayed by a fault is recorded at the time it was sent, so that the replay has the same timing. */
TEST_NO_FIXTURE(delayed_replies_are_recorded_when_sent)
{
    static const struct test_input inputs[] = {
        {0, NULL, "fault A on PING x2 : delay 20ms"},
        {0, NULL, "fault A on QLEN : late"},
        {0, NULL, "fault any on SHOW : hang"},
        {0, NULL, "fault any on QSTAT : link A->B delay=1ms"},
        {0, "A.w", "PING one"},
        {0, "A.x", "QLEN q"},
        {15, "A.y", "PING two"},
        {10, "A.x", "QPEEK q 1"},
        {10, "A.z", "SHOW x"},
        {0, "A.w", "QSTAT q"},
        {1, "A.w", "PING"},
    };

    assert_transcript(inputs, ARRAY_LEN(inputs),
                      "# Recorded by mockd: 7 requests in 36ms\n"
                      "cluster 2 seed=1 jitter=no link_delay=1ms config.maxmemory=1gb config.hz=20\n"
                      "fault A on PING x2 : delay 20ms\n"
                      "fault A on QLEN : late\n"
                      "fault any on SHOW : hang\n"
                      "fault any on QSTAT : link A->B delay=1ms\n"
                      "# Hit by fault A on PING x2 : delay 20ms\n"
                      "A.w> PING one\n"
                      "  later\n"
                      "# Hit by fault A on QLEN : late\n"
                      "A.x> QLEN q\n"
                      "  later\n"
                      "wait 15ms\n"
                      "# Hit by fault A on PING x2 : delay 20ms\n"
                      "A.y> PING two\n"
                      "  later\n"
                      "A.w<\n"
                      "  \"one\"\n"
                      "wait 5ms\n"
                      "A.x> QPEEK q 1\n"
                      "  0\n"
                      "A.x<\n"
                      "  []\n"
                      "A.y<\n"
                      "  \"two\"\n"
                      "# Hit by fault any on SHOW : hang\n"
                      "A.z> SHOW x\n"
                      "  later\n"
                      "# Hit by fault any on QSTAT : link A->B delay=1ms\n"
                      "A.w> QSTAT q\n"
                      "  nil[]\n"
                      "wait 1ms\n"
                      "A.w> PING\n"
                      "  +PONG\n"
                      "A.z close\n");
}

/* The node read PING before the freeze. A replay must send it with GETJOB, and not later with QLEN. */
TEST_NO_FIXTURE(pipelines_request_that_runs_ahead_of_backlog)
{
    static const struct test_input inputs[] = {
        {0, "A.w", "GETJOB TIMEOUT 100 FROM mail\r\nPING"},
        {0, NULL, "freeze A"},
        {0, "A.w", "QLEN mail"},
        {1000, NULL, "thaw A"},
    };

    assert_transcript(inputs, ARRAY_LEN(inputs),
                      "# Recorded by mockd: 3 requests in 1s\n"
                      "cluster 2 seed=1 jitter=no link_delay=1ms config.maxmemory=1gb config.hz=20\n"
                      "A.w> GETJOB TIMEOUT 100 FROM mail\n"
                      "  pipelined\n"
                      "A.w> PING\n"
                      "  later\n"
                      "freeze A\n"
                      "A.w> QLEN mail\n"
                      "  later\n"
                      "wait 1s\n"
                      "thaw A\n"
                      "A.w<\n"
                      "  nil[]\n"
                      "A.w<\n"
                      "  +PONG\n"
                      "A.w<\n"
                      "  0\n");
}

/* After a node is thawed, it reads pending requests one client at a time. */
TEST_NO_FIXTURE(records_requests_sent_to_frozen_node)
{
    static const struct test_input inputs[] = {
        {0, "A.w", "PING"},
        {0, NULL, "freeze A"},
        {5, "A.x", "ADDJOB mail one 0 REPLICATE 1"},
        {5, "A.w", "QLEN mail"},
        {5, "A.x", "ADDJOB mail two 0 REPLICATE 1"},
        {5, "A.x", NULL},
        {5, NULL, "thaw A"},
        {5, "A.w", "QLEN mail"},
    };

    assert_transcript(inputs, ARRAY_LEN(inputs),
                      "# Recorded by mockd: 5 requests in 30ms\n"
                      "cluster 2 seed=1 jitter=no link_delay=1ms config.maxmemory=1gb config.hz=20\n"
                      "A.w> PING\n"
                      "  +PONG\n"
                      "freeze A\n"
                      "wait 5ms\n"
                      "A.x> ADDJOB mail one 0 REPLICATE 1\n"
                      "  later\n"
                      "A.x> ADDJOB mail two 0 REPLICATE 1\n"
                      "  later\n"
                      "A.x close\n"
                      "wait 5ms\n"
                      "A.w> QLEN mail\n"
                      "  later\n"
                      "wait 15ms\n"
                      "thaw A\n"
                      "A.w<\n"
                      "  0\n"
                      "wait 5ms\n"
                      "A.w> QLEN mail\n"
                      "  2\n");
}

TEST_NO_FIXTURE(unread_input_is_recorded_without_its_contents)
{
    static const struct test_input inputs[] = {
        {0, "A.w", "GETJOB FROM mail"},
        {0, NULL, "freeze A"},
        {0, "A.w", "AUTH sesame"},
        {0, NULL, "crash A"},
    };

    assert_transcript(inputs, ARRAY_LEN(inputs),
                      "# Recorded by mockd: 1 request in 0ms\n"
                      "cluster 2 seed=1 jitter=no link_delay=1ms config.maxmemory=1gb config.hz=20\n"
                      "A.w> GETJOB FROM mail\n"
                      "  later\n"
                      "freeze A\n"
                      "A.w>> \"\\r\\n\"\n"
                      "crash A\n"
                      "A.w<\n"
                      "  reset\n");
}

TEST_NO_FIXTURE(transcript_is_null_without_recording)
{
    struct mockd *cluster = mockd_new(NULL);

    assert_null(mockd_transcript(cluster));
    mockd_free(cluster);
}

TEST_NO_FIXTURE(reply_discarded_by_reset_is_omitted)
{
    static const struct test_input inputs[] = {
        {0, NULL, "fault A on QLEN : reset"},
        {0, "A.w", "PING"},
        {0, "A.w", "ADDJOB mail x 0 REPLICATE 1\r\nQLEN mail"},
    };

    assert_transcript(inputs, ARRAY_LEN(inputs),
                      "# Recorded by mockd: 3 requests in 0ms\n"
                      "cluster 2 seed=1 jitter=no link_delay=1ms config.maxmemory=1gb config.hz=20\n"
                      "fault A on QLEN : reset\n"
                      "A.w> PING\n"
                      "  +PONG\n"
                      "A.w> ADDJOB mail x 0 REPLICATE 1\n"
                      "  pipelined\n"
                      "# Hit by fault A on QLEN : reset\n"
                      "A.w> QLEN mail\n"
                      "  later\n"
                      "A.w<\n"
                      "  reset\n");
}

TEST_NO_FIXTURE(transcript_starts_with_cluster_options)
{
    const struct mockd_options options = {.nodes = 3,
                                          .seed = 7,
                                          .no_jitter = true,
                                          .no_join = true,
                                          .link_delay_us = 5000,
                                          .config = "hz 20",
                                          .record = true};

    assert_tail(&options, "PING",
                "\ncluster 3 seed=7 jitter=no joined=no link_delay=5ms config.hz=20\nA.w> PING\n  +PONG\n");
    assert_tail(&(struct mockd_options){.record = true, .config = "requirepass sesame\nhz 20\n"},
                "AUTH sesame",
                "\ncluster 1 seed=1 link_delay=1ms config.requirepass=password1 config.hz=20\n"
                "A.w> AUTH password1\n  +OK\n");
}

/* The "Hit by" comment must precede the affected request, even if another client sent a later one. */
TEST_NO_FIXTURE(transcript_marks_request_hit_by_fault)
{
    static const struct test_input inputs[] = {
        {0, "A.w", "GETJOB FROM mail"},
        {0, "A.v", "PING"},
        {0, NULL, "fault A.w on GETJOB : close"},
        {0, "A.v", "ADDJOB mail tea 0 REPLICATE 1"},
    };

    assert_transcript(inputs, ARRAY_LEN(inputs),
                      "# Recorded by mockd: 3 requests in 0ms\n"
                      "cluster 2 seed=1 jitter=no link_delay=1ms config.maxmemory=1gb config.hz=20\n"
                      "# Hit by fault A.w on GETJOB : close\n"
                      "A.w> GETJOB FROM mail\n"
                      "  later\n"
                      "A.v> PING\n"
                      "  +PONG\n"
                      "fault A.w on GETJOB : close\n"
                      "A.w<\n"
                      "  closed\n"
                      "A.v> ADDJOB mail tea 0 REPLICATE 1\n"
                      "  $job1\n");
}

/* A recording holds 16 MB, which is enough for eight 1 MB requests and their equally large replies. Older
 * requests are dropped and counted so that the transcript header can report them. */
TEST_NO_FIXTURE(long_recording_counts_dropped_requests)
{
    enum { BODY = 1 << 20 };
    static const char ping[] = "*2\r\n$4\r\nPING\r\n$1048576\r\n";
    struct mockd *cluster = mockd_new(&(struct mockd_options){.record = true});
    struct mockd_conn *conn = mockd_connect(cluster, "A.w");
    char *body = malloc(BODY);

    memset(body, 'x', BODY);
    for (int i = 0; i < 10; i++) {
        assert_int_equal(mockd_advance(cluster, 1000000), 0);
        mockd_send(conn, ping, sizeof(ping) - 1);
        mockd_send(conn, body, BODY);
        mockd_send(conn, "\r\n", 2);
    }
    assert_int_equal(mockd_advance(cluster, 0), 0);
    assert_int_equal(cluster->recording->dropped_requests, 2);
    assert_int_equal(cluster->recording->dropped_until_us, MOCKD_EPOCH_US + 2000000);
    free(body);
    mockd_free(cluster);
}

RUN_TESTS
