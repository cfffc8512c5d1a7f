/* SPDX-License-Identifier: MIT */
/* Tests the text of recorded transcripts. Replay is tested in test_save.c and test_record_replay.c. */
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/cluster/recording/recording.h"
#include "tests/support/cluster.h"
#include "tests/support/wildcard.h"

/* A well-formed job ID that belongs to no job in these tests. */
#define SAMPLE_ID "D-dcb833cf-8YL1NT17e9+wsA/09NqxscQI-05a1"

enum { CLIENTS_MAX = 8 };

struct named_client {
    const char *name;
    struct mockd_conn *conn; /* NULL while disconnected */
};

struct fixture {
    struct mockd *cluster;
    struct named_client clients[CLIENTS_MAX];
    size_t client_count;
};

static void set_up(void **state)
{
    const struct mockd_options options = {.nodes = 2, .no_jitter = true};
    struct fixture *f = new_fixture(state, sizeof(*f));

    f->cluster = mockd_new(&options);
}

static void tear_down(void **state)
{
    struct fixture *f = *state;

    mockd_free(f->cluster);
}

static void replace_cluster(struct fixture *f, struct mockd_options options)
{
    mockd_free(f->cluster);
    *f = (struct fixture){.cluster = mockd_new(&options)};
}

static struct named_client *find_or_add_client(struct fixture *f, const char *name)
{
    for (size_t i = 0; i < f->client_count; i++) {
        if (strcmp(f->clients[i].name, name) == 0)
            return &f->clients[i];
    }

    assert_true(f->client_count < CLIENTS_MAX);
    f->clients[f->client_count].name = name;
    return &f->clients[f->client_count++];
}

/* Sends a request, connecting first if necessary, and lets the node read it. No time passes. */
static void send_from(struct fixture *f, const char *name, const char *request)
{
    struct named_client *client = find_or_add_client(f, name);

    if (client->conn == NULL)
        client->conn = connect_client(f->cluster, name);
    send_text(client->conn, request);
    send_text(client->conn, "\r\n");
    advance(f->cluster, 0);
}

static void disconnect(struct fixture *f, const char *name)
{
    struct named_client *client = find_or_add_client(f, name);

    mockd_close(client->conn);
    client->conn = NULL;
    advance(f->cluster, 0);
}

static const char *get_transcript(struct fixture *f)
{
    return free_after_test(mockd_transcript(f->cluster));
}

/* Generates the transcript twice, to check that doing so has no side effects. */
static void assert_transcript(struct fixture *f, const char *expected)
{
    assert_string_equal(get_transcript(f), expected);
    assert_string_equal(get_transcript(f), expected);
}

/* Like assert_transcript, but adds the header for the cluster that set_up creates. */
static void assert_recorded(struct fixture *f, const char *summary, const char *body)
{
    const char *cluster_line = "cluster 2 seed=1 jitter=no link_delay=1ms";

    assert_transcript(f,
                      formatted("# Recorded by mockd: %s (format 5)\n%s\n%s", summary, cluster_line, body));
}

/* Disque skips the byte after the carriage return of a header, whatever it is. */
TEST(records_request_with_irregular_header, struct fixture *f)
{
    send_from(f, "A.w", "*2\r\n$4\r\nQLEN\r\n$1\r\nq");
    send_from(f, "A.w", "*2\r\n$4\rxQLEN\r\n$1\r\nq");

    assert_recorded(f, "2 requests in 0ms", LINES("A.w> QLEN q", "  0", "A.w> QLEN q", "  0"));
}

/* Transferring the job from node A to client B.v takes 2 ms, so the replay waits only the remaining 18 ms. */
TEST(records_requests_replies_steps_and_waits, struct fixture *f)
{
    const char *config = LINES("maxmemory 1gb", "hz 20");

    replace_cluster(f, (struct mockd_options){.nodes = 2, .no_jitter = true, .config = config});
    send_from(f, "A.w", "ADDJOB mail \"tea for two\" 0 REPLICATE 1");
    advance(f->cluster, 1 * SECONDS);
    send_from(f, "B.v", "GETJOB FROM mail");
    advance(f->cluster, 20 * MILLISECONDS);
    run_passing_steps(f->cluster, "fault A.w on QLEN : close");
    send_from(f, "A.w", "QLEN mail");
    send_from(f, "A.x", "GETJOB FROM post other");
    advance(f->cluster, 2500 * MILLISECONDS);
    send_from(f, "B.v", "PING");
    send_from(f, "A.y", "ADDJOB post x 0 REPLICATE 1");
    send_from(f, "B.v", "GETJOB FROM none");
    run_passing_steps(f->cluster, "crash B");
    send_from(f, "A.y", "GETJOB FROM none");

    assert_transcript(f, "# Recorded by mockd: 8 requests in 3520ms (format 5)\n"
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
                         "  later\n");
}

/* Older requests are dropped and counted so that the transcript header can report them. */
TEST(long_recording_counts_dropped_requests, struct fixture *f)
{
    enum {
        RECORDING_BYTES = 16 << 20,
        MESSAGE_BYTES = 1 << 20,
        KEPT_REQUESTS = RECORDING_BYTES / MESSAGE_BYTES - 1, /* a request is larger than its message */
        DROPPED_REQUESTS = 2,
    };
    const char *header = formatted("*2\r\n$4\r\nQLEN\r\n$%d\r\n", MESSAGE_BYTES);
    const char *message = repeated("x", MESSAGE_BYTES);
    struct mockd_conn *client = connect_client(f->cluster, "A.w");

    for (int i = 0; i < DROPPED_REQUESTS + KEPT_REQUESTS; i++) {
        advance(f->cluster, 1 * SECONDS);
        send_text(client, header);
        send_text(client, message);
        send_text(client, "\r\n");
    }
    advance(f->cluster, 0);

    assert_int_equal(f->cluster->recording->dropped_requests, DROPPED_REQUESTS);
    assert_int_equal(f->cluster->recording->dropped_until_us, MOCKD_EPOCH_US + DROPPED_REQUESTS * SECONDS);
}

/* ---- Idle polls ---- */

/* A poll takes about 200 bytes with its reply, so POLLS of them fill the recording several times. */
enum { SMALL_RECORDING_BYTES = 8000, POLLS = 200 };

static void poll_idly(struct fixture *f)
{
    f->cluster->recording->size_max = SMALL_RECORDING_BYTES;
    for (int i = 0; i < POLLS; i++) {
        send_from(f, "A.worker", "GETJOB TIMEOUT 500 FROM idle");
        send_from(f, "B.worker", "QSTAT idle\r\nHELLO");
        advance(f->cluster, 1 * SECONDS);
    }
}

TEST(idle_polls_evict_no_other_request, struct fixture *f)
{
    send_from(f, "A.producer", "ADDJOB mail x 0 REPLICATE 1");
    poll_idly(f);

    run_passing_steps(f->cluster, "expect any ADDJOB mail x ...");
    assert_true(f->cluster->recording->size < 2 * SMALL_RECORDING_BYTES);
}

TEST(poll_with_job_fault_or_error_is_history, struct fixture *f)
{
    run_passing_steps(f->cluster, "fault A on QSTAT : delay 1ms");
    send_from(f, "A.w", "ADDJOB mail x 0 REPLICATE 1\r\nGETJOB FROM mail\r\nQSTAT hit\r\nQSTAT too many");
    poll_idly(f);

    assert_contains(get_transcript(f), "A.w> GETJOB FROM mail\n");
    assert_contains(get_transcript(f), "A.w> QSTAT hit\n");
    assert_contains(get_transcript(f), "A.w> QSTAT too many\n");
}

TEST(expect_fails_if_evicted_poll_might_match, struct fixture *f)
{
    send_from(f, "A.w", "GETJOB NOHANG FROM forbidden");
    poll_idly(f);

    assert_contains(run_failing_steps(f->cluster, "expect any GETJOB ... FROM forbidden x0")->message,
                    "truncated");
    run_passing_steps(f->cluster, formatted("expect any GETJOB x%d", POLLS + 1));
}

TEST(latest_poll_stays_in_full_recording, struct fixture *f)
{
    poll_idly(f);
    for (int i = 0; i < POLLS; i++)
        send_from(f, "A.w", "QLEN mail");
    send_from(f, "A.w", "PING");
    send_from(f, "A.w", "QLEN mail");

    assert_true(f->cluster->recording->dropped_requests > 0);
    assert_contains(get_transcript(f), "A.w> PING\n");
}

TEST(connection_for_each_poll_evicts_nothing, struct fixture *f)
{
    f->cluster->recording->size_max = SMALL_RECORDING_BYTES;
    for (int i = 0; i < POLLS; i++) {
        send_from(f, "A", "GETJOB NOHANG FROM idle");
        disconnect(f, "A");
    }

    assert_true(f->cluster->recording->dropped_polls > 0);
    assert_int_equal(f->cluster->recording->dropped_until_us, 0);
}

/* ---- Cluster options and steps ---- */

TEST(transcript_starts_with_cluster_options, struct fixture *f)
{
    const struct mockd_options options = {.nodes = 3,
                                          .seed = 7,
                                          .no_jitter = true,
                                          .no_join = true,
                                          .link_delay_us = 5 * MILLISECONDS,
                                          .config = "hz 20"};

    replace_cluster(f, options);
    send_from(f, "A.w", "PING");

    assert_transcript(f, "# Recorded by mockd: 1 request in 0ms (format 5)\n"
                         "cluster 3 seed=7 jitter=no joined=no link_delay=5ms config.hz=20\n"
                         "A.w> PING\n"
                         "  +PONG\n");
}

/* A wait of over a minute adds reply_timeout=, and an unused fault adds allow_unfinished=yes. */
TEST(transcript_adds_options_that_replay_needs, struct fixture *f)
{
    send_from(f, "A.w", "GETJOB TIMEOUT 50000 FROM q");
    send_from(f, "A.v", "GETJOB TIMEOUT 90000 FROM q");
    advance(f->cluster, 95 * SECONDS);
    send_from(f, "A.w", "GETJOB TIMEOUT 70000 FROM q");
    advance(f->cluster, 80 * SECONDS);
    run_passing_steps(f->cluster, "fault f = B on QLEN : close");

    assert_transcript(f,
                      "# Recorded by mockd: 3 requests in 175s (format 5)\n"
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
                      "fault f = B on QLEN : close\n");
}

TEST(failed_step_becomes_comment, struct fixture *f)
{
    run_passing_steps(f->cluster, "fault f = A on PING optional : close");
    run_failing_steps(f->cluster, "hits f 1 within 2s");
    run_passing_steps(f->cluster, "hits f 0");

    assert_recorded(f, "0 requests in 2s",
                    "fault f = A on PING optional : close\n"
                    "wait 2s\n"
                    "# This step failed: expected a hit count of 1 for f, got 0\n"
                    "# hits f 1 within 2s\n"
                    "hits f 0\n");
}

TEST(failed_step_keeps_quotes_in_its_argument, struct fixture *f)
{
    run_failing_steps(f->cluster, "drain '\"q\"' within 0s");

    assert_recorded(f, "0 requests in 0ms",
                    "# This step failed: expected a successful ADDJOB to queue \"\\\"q\\\"\", got none\n"
                    "# drain \"\\\"q\\\"\" within 0s\n");
}

TEST(time_spent_in_blocking_step_becomes_wait, struct fixture *f)
{
    send_from(f, "A.w", "ADDJOB q b 0 REPLICATE 1");
    run_passing_steps(f->cluster, "consume A queue=q count=1 takes=2s");
    run_passing_steps(f->cluster, "drain within 9s");
    run_passing_steps(f->cluster, "expect A ACKJOB");

    assert_recorded(f, "1 request in 2s",
                    "A.w> ADDJOB q b 0 REPLICATE 1\n"
                    "  $job1\n"
                    "consume A queue=q count=1 takes=2s\n"
                    "wait 2s\n"
                    "drain within 9s\n"
                    "expect A ACKJOB\n");
}

TEST(timed_fault_is_recorded_as_one_step, struct fixture *f)
{
    run_passing_steps(f->cluster, "partition A | B for 2s");
    run_passing_steps(f->cluster, "crash B for 1500us");
    advance(f->cluster, 3 * SECONDS);
    run_passing_steps(f->cluster, "heal");

    assert_recorded(f, "0 requests in 3s",
                    "partition A | B for 2s\n"
                    "crash B for 1500us\n"
                    "wait 3s\n"
                    "heal\n");
}

/* The faults and their times follow from the seed. */
TEST(chaos_is_replaced_by_its_faults, struct fixture *f)
{
    run_passing_steps(f->cluster, "chaos for 9s crash=1/1s duration=3s");
    run_passing_steps(f->cluster, "settle");

    assert_recorded(f, "0 requests in 9102ms",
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
                    "wait 102ms\n" /* B finds A down, and reconnects on its next tick */
                    "settle\n");
}

TEST(values_regexes_and_quoted_strings_keep_their_meaning, struct fixture *f)
{
    run_passing_steps(f->cluster, "fault A on PING optional : reply [1, \"a b\"]");
    run_passing_steps(f->cluster, "expect A PING '/a b/' /ab/ '\"a b\"' x0");
    run_passing_steps(f->cluster, "wait 1500us");
    send_from(f, "A.w", "QLEN 'a b'");

    assert_recorded(f, "1 request in 2ms",
                    "fault A on PING optional : reply [1, \"a b\"]\n"
                    "expect A PING \"/a b/\" /ab/ \"a b\" x0\n"
                    "wait 1500us\n"
                    "A.w> QLEN \"a b\"\n"
                    "  0\n");
}

/* ---- Passwords and values that vary between runs ---- */

/* Values that vary between runs are replaced by variables or left unchecked. A malformed request may contain
 * a password, so it is replaced by other bytes that cause the same error. */
TEST(transcript_omits_nondeterministic_values_and_passwords, struct fixture *f)
{
    send_from(f, "A.w", "CLIENT SETINFO lib-name x");
    send_from(f, "A.w", "CLUSTER MYID");
    send_from(f, "A.w", "TIME");
    send_from(f, "A.w", "CONFIG SET requirepass sesame");
    send_from(f, "A.x", "AUTH sesame");
    send_from(f, "A.x", "AUTH other");
    send_from(f, "A.x", "PING \"sesame");

    assert_recorded(f, "5 requests in 0ms",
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

TEST(misplaced_password_is_replaced, struct fixture *f)
{
    send_from(f, "A.w", "\"AUTH sesame\"");

    assert_recorded(f, "1 request in 0ms",
                    "A.w> password1\n"
                    "  -ERR unknown command 'password1'\n");
}

TEST(invalid_request_with_password_is_replaced, struct fixture *f)
{
    send_from(f, "A.w", "*3\r\n$4\r\nAUTH\r\n$6\r\nsesame\r\n:1");

    assert_recorded(f, "0 requests in 0ms",
                    "A.w>> \"*1\\r\\n:\"\n"
                    "A.w<\n"
                    "  -ERR Protocol error: expected '$', got ':'\n");
}

TEST(configured_password_is_replaced, struct fixture *f)
{
    replace_cluster(f, (struct mockd_options){.config = LINES("requirepass sesame", "hz 20")});
    send_from(f, "A.w", "AUTH sesame");

    assert_transcript(f, "# Recorded by mockd: 1 request in 0ms (format 5)\n"
                         "cluster 1 seed=1 link_delay=1ms config.requirepass=password1 config.hz=20\n"
                         "A.w> AUTH password1\n"
                         "  +OK\n");
}

TEST(expect_step_that_may_contain_password_becomes_comment, struct fixture *f)
{
    send_from(f, "A.w", "AUTH sesame");
    run_passing_steps(f->cluster, "expect A AUTH sesame");
    run_passing_steps(f->cluster, "expect A config set requirepass x0");
    run_passing_steps(f->cluster, "expect A Hello 3 AUTH x x0");
    run_passing_steps(f->cluster, "expect A PING a x0");

    assert_recorded(f, "1 request in 0ms",
                    "A.w> AUTH password1\n"
                    "  -ERR Client sent AUTH, but no password is set\n"
                    "# expect A AUTH (arguments omitted: may contain passwords)\n"
                    "# expect A config (arguments omitted: may contain passwords)\n"
                    "# expect A Hello (arguments omitted: may contain passwords)\n"
                    "expect A PING a x0\n");
}

TEST(every_argument_after_auth_is_replaced, struct fixture *f)
{
    send_from(f, "A.w", "HELLO 3 AUTH me sesame SETNAME x");
    send_from(f, "A.w", "AUTH me sesame");

    assert_recorded(f, "2 requests in 0ms",
                    "A.w> HELLO 3 AUTH password1 password2 password3 password4\n"
                    "  -ERR wrong number of arguments for 'hello' command\n"
                    "A.w> AUTH password1 password2\n"
                    "  -ERR wrong number of arguments for 'auth' command\n");
}

TEST(request_that_crash_discards_is_recorded, struct fixture *f)
{
    send_from(f, "A.w", "GETJOB FROM mail");
    run_passing_steps(f->cluster, "freeze A");
    send_from(f, "A.w", "AUTH sesame");
    run_passing_steps(f->cluster, "crash A");

    assert_recorded(f, "2 requests in 0ms",
                    "A.w> GETJOB FROM mail\n"
                    "  later\n"
                    "freeze A\n"
                    "A.w> AUTH password1\n"
                    "  later\n"
                    "crash A\n"
                    "A.w<\n"
                    "  reset\n");
}

TEST(partial_request_is_recorded_without_its_contents, struct fixture *f)
{
    run_passing_steps(f->cluster, "freeze A");
    send_text(connect_client(f->cluster, "A.w"), "AUTH ses");
    run_passing_steps(f->cluster, "crash A");

    assert_recorded(f, "0 requests in 0ms", "freeze A\nA.w>> \"\\r\\n\"\ncrash A\n");
}

TEST(waiting_request_is_recorded_once_although_it_runs_after_a_save, struct fixture *f)
{
    const char *waiting = "A.w> GETJOB TIMEOUT 1000 FROM mail\n  later\nA.w> PING\n  later\n";

    send_from(f, "A.w", "GETJOB TIMEOUT 1000 FROM mail");
    send_from(f, "A.w", "PING");
    assert_recorded(f, "2 requests in 0ms", waiting);

    advance(f->cluster, 2 * SECONDS);
    assert_recorded(f, "2 requests in 1100ms",
                    "A.w> GETJOB TIMEOUT 1000 FROM mail\n  nil[]\nA.w> PING\n  +PONG\n");
}

TEST(silent_connection_is_recorded, struct fixture *f)
{
    mockd_close(connect_client(f->cluster, "A.probe"));
    advance(f->cluster, 0);

    assert_recorded(f, "0 requests in 0ms", "A.probe>> \"\"\nA.probe close\n");
}

TEST(recording_ends_with_last_job_event, struct fixture *f)
{
    send_from(f, "A.w", "ADDJOB mail tea 0 REPLICATE 1 DELAY 3");
    advance(f->cluster, 60 * SECONDS);

    assert_recorded(f, "1 request in 3s", "A.w> ADDJOB mail tea 0 REPLICATE 1 DELAY 3\n  $job1\nwait 3s\n");
}

/* QPEEK returns the sample ID as the body of the first job. From then on, that ID is $job2. */
TEST(job_id_becomes_variable_once_it_appears_in_reply, struct fixture *f)
{
    send_from(f, "A.w", "QLEN " SAMPLE_ID);
    send_from(f, "A.w", "ADDJOB q " SAMPLE_ID " 0 REPLICATE 1");
    send_from(f, "A.w", "QPEEK q 1");
    send_from(f, "A.w", "QLEN " SAMPLE_ID);
    send_from(f, "A.w", "ADDJOB q '\"" SAMPLE_ID "\" or x" SAMPLE_ID "' 0 REPLICATE 1");
    send_from(f, "A.w", "QPEEK q -1");

    assert_recorded(f, "6 requests in 0ms",
                    "A.w> QLEN " SAMPLE_ID "\n"
                    "  0\n"
                    "A.w> ADDJOB q " SAMPLE_ID " 0 REPLICATE 1\n"
                    "  $job1\n"
                    "A.w> QPEEK q 1\n"
                    "  [[\"q\", $job1, $job2]]\n"
                    "A.w> QLEN $job2\n"
                    "  0\n"
                    "A.w> ADDJOB q \"\\\"${job2}\\\" or x${job2}\" 0 REPLICATE 1\n"
                    "  $job3\n"
                    "A.w> QPEEK q -1\n"
                    "  [[\"q\", $job3, \"\\\"${job2}\\\" or x${job2}\"]]\n");
}

TEST(job_id_in_injected_reply_becomes_variable, struct fixture *f)
{
    send_from(f, "A.w", "ADDJOB q 'say \"" SAMPLE_ID "' 0 REPLICATE 1");
    run_passing_steps(f->cluster, "fault A on QLEN : reply [+" SAMPLE_ID ", 1]");
    send_from(f, "A.w", "QLEN q");
    send_from(f, "A.w", "QPEEK q 1");

    assert_recorded(f, "3 requests in 0ms",
                    "A.w> ADDJOB q \"say \\\"" SAMPLE_ID "\" 0 REPLICATE 1\n"
                    "  $job1\n"
                    "fault A on QLEN : reply [+" SAMPLE_ID ", 1]\n"
                    "# Hit by fault A on QLEN : reply [+" SAMPLE_ID ", 1]\n"
                    "A.w> QLEN q\n"
                    "  [$job2, 1]\n"
                    "A.w> QPEEK q 1\n"
                    "  [[\"q\", $job1, \"say \\\"${job2}\"]]\n");
}

/* If a request has no reply line, the scenario accepts any reply except an error. */
TEST(nondeterministic_replies_are_left_unchecked, struct fixture *f)
{
    static const char *const requests[] = {"TIME",          "INFO",  "HELLO", "CLIENT LIST", "CLUSTER INFO",
                                           "CLUSTER NODES", "JSCAN", "QSCAN", "COMMAND"};

    FOR_EACH_ROW (i, requests) {
        replace_cluster(f, (struct mockd_options){0});
        send_from(f, "A.w", requests[i]);
        assert_matches(get_transcript(f), formatted("**\nA.w> %s\n", requests[i]));
    }
}

TEST(deterministic_replies_are_checked, struct fixture *f)
{
    send_from(f, "A.w", "CLIENT GETNAME");
    send_from(f, "A.w", "QLEN q");

    assert_matches(get_transcript(f), LINES("**", "A.w> CLIENT GETNAME", "  nil", "A.w> QLEN q", "  0"));
}

/* ---- Connections ---- */

/* Both clients connect to node A and choose the same name. The error is reduced to its code, because it
 * contains a job ID and error patterns cannot contain variables. */
TEST(each_connection_gets_unique_name, struct fixture *f)
{
    send_from(f, "A", "CLIENT SETNAME w");
    send_from(f, "127.0.0.1:7711", "CLIENT SETNAME w");
    run_passing_steps(f->cluster, "fault A on QLEN : error \"-NOJOB " SAMPLE_ID "\"");
    send_from(f, "A", "QLEN q");
    send_from(f, "127.0.0.1:7711", "QLEN q");

    assert_recorded(f, "4 requests in 0ms",
                    "A.w> CLIENT SETNAME w\n"
                    "  +OK\n"
                    "A.2> CLIENT SETNAME w\n"
                    "  +OK\n"
                    "fault A on QLEN : error \"-NOJOB " SAMPLE_ID "\"\n"
                    "# Hit by fault A on QLEN : error \"-NOJOB " SAMPLE_ID "\"\n"
                    "A.w> QLEN q\n"
                    "  -NOJOB\n"
                    "A.2> QLEN q\n"
                    "  0\n");
}

TEST(name_stays_label_if_fault_selects_command, struct fixture *f)
{
    run_passing_steps(f->cluster, "fault w on PING optional : close");
    send_from(f, "A", "CLIENT SETNAME w");

    assert_recorded(f, "1 request in 0ms",
                    "fault w on PING optional : close\n"
                    "A.w> CLIENT SETNAME w\n"
                    "  +OK\n");
}

TEST(name_that_is_invalid_in_scenario_becomes_number, struct fixture *f)
{
    send_from(f, "A", "CLIENT SETNAME Ada");
    send_from(f, "A", "PING");

    assert_recorded(f, "2 requests in 0ms",
                    "A.1> CLIENT SETNAME Ada\n"
                    "  +OK\n"
                    "A.1> PING\n"
                    "  +PONG\n");
}

TEST(monitor_connection_is_omitted, struct fixture *f)
{
    send_from(f, "A", "MONITOR");
    send_from(f, "A.w", "PING");
    disconnect(f, "A");
    send_from(f, "A.w", "QLEN q");

    assert_recorded(f, "2 requests in 0ms",
                    "A.w> PING\n"
                    "  +PONG\n"
                    "A.w> QLEN q\n"
                    "  0\n");
}

/* Client libraries send the first two commands on every connection. Other rejected commands are kept. */
TEST(setup_commands_are_omitted, struct fixture *f)
{
    send_from(f, "A.w", "CLIENT SETINFO a b");
    send_from(f, "A.w", "CLIENT MAINT_NOTIFICATIONS ON");
    send_from(f, "A.w", "CLUSTER FORGET x");
    send_from(f, "A.w", "TIME 1");

    assert_recorded(f, "2 requests in 0ms",
                    "A.w> CLUSTER FORGET x\n"
                    "  -ERR Invalid node identifier\n"
                    "A.w> TIME 1\n"
                    "  -ERR wrong number of arguments for 'time' command\n");
}

/* Even an idle connection matters to a replay, because it counts toward maxclients. */
TEST(disconnects_are_recorded, struct fixture *f)
{
    send_from(f, "A", "PING");
    disconnect(f, "A");
    send_from(f, "B", "GETJOB FROM q");
    advance(f->cluster, 5 * MILLISECONDS);
    disconnect(f, "B");
    advance(f->cluster, 5 * MILLISECONDS);
    send_from(f, "B.x", "PING");

    assert_recorded(f, "3 requests in 10ms",
                    "A.1> PING\n"
                    "  +PONG\n"
                    "A.1 close\n"
                    "B.1> GETJOB FROM q\n"
                    "  later\n"
                    "wait 5ms\n"
                    "B.1 close\n"
                    "wait 5ms\n"
                    "B.x> PING\n"
                    "  +PONG\n");
}

TEST(disconnect_is_omitted_if_node_closed_first, struct fixture *f)
{
    run_passing_steps(f->cluster, "fault A on QLEN : close");
    send_from(f, "A.w", "QLEN q");
    disconnect(f, "A.w");
    send_from(f, "A.w", "PING");

    assert_recorded(f, "2 requests in 0ms",
                    "fault A on QLEN : close\n"
                    "# Hit by fault A on QLEN : close\n"
                    "A.w> QLEN q\n"
                    "  closed\n"
                    "A.w> PING\n"
                    "  +PONG\n");
}

TEST(records_refused_requests, struct fixture *f)
{
    const char *request = RESP_REQUEST("QLEN", "q");

    replace_cluster(f, (struct mockd_options){0});
    run_passing_steps(f->cluster, "refuse A");
    mockd_record_refused(f->cluster, "A.w", request, strlen(request));
    mockd_record_refused(f->cluster, "A.w", request, strlen(request));

    assert_transcript(f, "# Recorded by mockd: 2 requests in 0ms (format 5)\n"
                         "cluster 1 seed=1 link_delay=1ms\n"
                         "refuse A\n"
                         "A.w> QLEN q\n"
                         "  refused\n"
                         "A.w> QLEN q\n"
                         "  refused\n");
}

/* ---- The order of requests and replies ---- */

TEST(pipelined_requests_are_recorded_individually, struct fixture *f)
{
    send_from(f, "A.w", "PING\r\nGETJOB TIMEOUT 900 FROM q\r\nPING");
    send_from(f, "A.v", "PING\r\nQLEN q");
    advance(f->cluster, 2 * SECONDS);
    send_from(f, "A.w", "QLEN r");

    assert_recorded(f, "6 requests in 2s",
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
                    "  0\n");
}

TEST(pipeline_to_frozen_node_is_answered_after_thaw, struct fixture *f)
{
    run_passing_steps(f->cluster, "freeze A");
    send_from(f, "A.w", "QLEN q\r\nTIME\r\nPING");
    advance(f->cluster, 5 * MILLISECONDS);
    run_passing_steps(f->cluster, "thaw A");
    send_from(f, "B.w", "PING");

    assert_recorded(f, "4 requests in 5ms",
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
                    "  +PONG\n");
}

/* The node read PING before the freeze. A replay must send it with GETJOB, and not later with QLEN. */
TEST(pipelines_request_that_runs_ahead_of_backlog, struct fixture *f)
{
    send_from(f, "A.w", "GETJOB TIMEOUT 100 FROM mail\r\nPING");
    run_passing_steps(f->cluster, "freeze A");
    send_from(f, "A.w", "QLEN mail");
    advance(f->cluster, 1 * SECONDS);
    run_passing_steps(f->cluster, "thaw A");

    assert_recorded(f, "3 requests in 1s",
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
TEST(records_requests_sent_to_frozen_node, struct fixture *f)
{
    send_from(f, "A.w", "PING");
    run_passing_steps(f->cluster, "freeze A");
    advance(f->cluster, 5 * MILLISECONDS);
    send_from(f, "A.x", "ADDJOB mail one 0 REPLICATE 1");
    advance(f->cluster, 5 * MILLISECONDS);
    send_from(f, "A.w", "QLEN mail");
    advance(f->cluster, 5 * MILLISECONDS);
    send_from(f, "A.x", "ADDJOB mail two 0 REPLICATE 1");
    advance(f->cluster, 5 * MILLISECONDS);
    disconnect(f, "A.x");
    advance(f->cluster, 5 * MILLISECONDS);
    run_passing_steps(f->cluster, "thaw A");
    advance(f->cluster, 5 * MILLISECONDS);
    send_from(f, "A.w", "QLEN mail");

    assert_recorded(f, "5 requests in 30ms",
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

/* A reply delayed by a fault is recorded at the time it was sent, so that the replay has the same timing. */
TEST(delayed_replies_are_recorded_when_sent, struct fixture *f)
{
    run_passing_steps(f->cluster, "fault A on PING x2 : delay 20ms");
    run_passing_steps(f->cluster, "fault A on QLEN : late");
    run_passing_steps(f->cluster, "fault any on SHOW : hang");
    run_passing_steps(f->cluster, "fault any on QSTAT : link A->B delay=1ms");
    send_from(f, "A.w", "PING one"); /* answered at 20 ms */
    send_from(f, "A.x", "QLEN q");
    advance(f->cluster, 15 * MILLISECONDS);
    send_from(f, "A.y", "PING two"); /* answered at 35 ms */
    advance(f->cluster, 10 * MILLISECONDS);
    send_from(f, "A.x", "QPEEK q 1"); /* releases the late reply to QLEN */
    advance(f->cluster, 10 * MILLISECONDS);
    send_from(f, "A.z", "SHOW x");  /* never answered */
    send_from(f, "A.w", "QSTAT q"); /* answered at once */
    advance(f->cluster, 1 * MILLISECONDS);
    send_from(f, "A.w", "PING");

    assert_recorded(f, "7 requests in 36ms",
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
                    "  +PONG\n");
}

TEST(reply_discarded_by_reset_is_omitted, struct fixture *f)
{
    run_passing_steps(f->cluster, "fault A on QLEN : reset");
    send_from(f, "A.w", "PING");
    send_from(f, "A.w", "ADDJOB mail x 0 REPLICATE 1\r\nQLEN mail");

    assert_recorded(f, "3 requests in 0ms",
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

/* The "Hit by" comment must precede the affected request, even if another client sent a later one. */
TEST(transcript_marks_request_hit_by_fault, struct fixture *f)
{
    send_from(f, "A.w", "GETJOB FROM mail");
    send_from(f, "A.v", "PING");
    run_passing_steps(f->cluster, "fault A.w on GETJOB : close");
    send_from(f, "A.v", "ADDJOB mail tea 0 REPLICATE 1");

    assert_recorded(f, "3 requests in 0ms",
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

RUN_TESTS
