/* SPDX-License-Identifier: MIT */
/* Tests the notes about blocked or failed clients, including those from why_failures.c and why_addjob.c. */
#define TEAR_DOWN NULL

#include "mockd/harness/why/why_clients.h"

#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/model/sim/bus.h"
#include "tests/support/why_fixture.h"
#include "tests/support/wildcard.h"

#define NO_NOTES ""

static void set_up(void **state)
{
    *state = start_nodes(3);
}

/* ---- Notes about clients ---- */

static const char *get_all_notes(const struct mockd *cluster)
{
    struct diagnosis_list notes = {0};

    why_explain_client_problems(cluster, WHY_LIST_IDLE_WORKERS, &notes);
    return take_diagnoses(&notes, DIAGNOSIS_FORMAT_QUERY);
}

#define NOT_ADDED " never succeeded"

/* Omits the note about missing jobs, which comes first and accompanies the notes about a failed ADDJOB. */
static const char *get_notes(const struct mockd *cluster)
{
    const char *notes = get_all_notes(cluster);

    return strstr(notes, NOT_ADDED) != NULL ? text_after(notes, "\n") : notes;
}

/* The end of a note about one or two requests that failed a second ago, as in assert_notes and run_client. */
#define FAILED_ONCE  " (1 s ago)\n"
#define FAILED_TWICE " (2 times, most recently 1 s ago)\n"

/* Connects `client` to a new three-node cluster, runs `steps`, sends `requests` and checks the notes. */
static void assert_notes_after(const char *steps, const char *client, const char *requests, const char *notes)
{
    struct mockd *cluster = mockd_new(&(struct mockd_options){.nodes = 3, .on_event = ignore_event});
    struct mockd_conn *conn = connect_client(cluster, client);

    run_passing_steps(cluster, steps);
    send_text(conn, requests);
    advance(cluster, 1 * SECONDS);

    assert_string_equal(get_notes(cluster), notes);
    assert_int_equal(mockd_free(cluster), 0); /* fails unless every fault was triggered */
}

static void assert_notes(const char *client, const char *requests, const char *notes)
{
    assert_notes_after("", client, requests, notes);
}

TEST_NO_FIXTURE(rejected_commands_are_noted)
{
    assert_notes("C.w", "ACKJOB x\r\nACKJOB y\r\n",
                 "note C.w: ACKJOB was rejected (-BADID Invalid Job ID format.)" FAILED_TWICE);
    assert_notes("C.w", "GETJOB mail\r\nADDJOB mail x 0 y\r\n",
                 "note C.w: ADDJOB was rejected (-ERR syntax error)" FAILED_ONCE
                 "note C.w: GETJOB was rejected (-ERR syntax error)" FAILED_ONCE);
    assert_notes("C.w", "CONFIG SET requirepass right\r\nAUTH wrong\r\nAUTH right\r\n",
                 "note C.w: AUTH was rejected (-ERR invalid password)" FAILED_ONCE);
}

TEST_NO_FIXTURE(harmless_requests_are_not_noted)
{
    assert_notes("C.w", "CLIENT SETINFO LIB-NAME x\r\n", NO_NOTES);
    assert_notes_after("crash B", "A.w", "PING\r\n", NO_NOTES);

    /* The job body looks like an error reply but must not be diagnosed as one. */
    assert_notes("A.w", "ADDJOB q \"I'm leaving the cluster\" 0 REPLICATE 1\r\nGETJOB FROM q\r\n", NO_NOTES);
}

TEST_NO_FIXTURE(injected_errors_are_not_noted)
{
    assert_notes_after("fault C on GETJOB : error \"-ERR injected\"", "C.w", "GETJOB FROM mail\r\n",
                       NO_NOTES);
    assert_notes_after("fault C : error \"-NOREPL Not enough reachable nodes\"", "C.w", "ADDJOB mail x 0\r\n",
                       NO_NOTES);
    assert_notes_after("fault C : reply -OOM command not allowed", "C.w", "ADDJOB mail x 0\r\n", NO_NOTES);
    assert_notes_after("fault C : execute-then error \"-ERR injected\"", "C.w", "ACKJOB x\r\n", NO_NOTES);
}

TEST_NO_FIXTURE(real_errors_are_noted_despite_faults)
{
    assert_notes_after("fault C : delay 1ms", "C.w", "ACKJOB x\r\n",
                       "note C.w: ACKJOB was rejected (-BADID Invalid Job ID format.)" FAILED_ONCE);
    assert_notes_after("fault C : error \"-NOREPL Not enough reachable nodes\"", "C.w",
                       "ADDJOB mail x 0\r\nADDJOB mail x 0 REPLICATE 4\r\n",
                       "note C.w: ADDJOB needed more replicas than there were available nodes: "
                       "start more nodes or lower REPLICATE" FAILED_ONCE);
}

#define NO_RESP3                                                                                             \
    "HELLO was rejected because Disque does not support RESP3: set the client library's protocol version "   \
    "to 2"

TEST_NO_FIXTURE(known_errors_come_with_advice)
{
    assert_notes_after("crash B C", "A.w", "CONFIG SET maxmemory 1\r\nADDJOB q x 0\r\nADDJOB q x 0\r\n",
                       "note A.w: A was out of memory: acknowledge jobs or raise maxmemory" FAILED_TWICE);
    assert_notes_after("crash B C", "A.w", "CONFIG SET maxmemory 1\r\nADDJOB q x 0\r\nHELLO 3\r\n",
                       "note A.w: " NO_RESP3 FAILED_ONCE
                       "note A.w: A was out of memory: acknowledge jobs or raise maxmemory" FAILED_ONCE);
    assert_notes_after(
        "leave A", "A.w", "ADDJOB q x 0 REPLICATE 3\r\n",
        "note A.w: A was leaving, so it did not store new jobs: add them on another node" FAILED_ONCE);
    assert_notes_after(
        "crash B", "A.w", "ADDJOB q x 0 REPLICATE 4\r\n",
        "note A.w: ADDJOB needed more replicas than there were available nodes: start more nodes or "
        "lower REPLICATE" FAILED_ONCE);
    assert_notes("A.w", "HELLO 3\r\nHELLO 3\r\n", "note A.w: " NO_RESP3 FAILED_TWICE);
}

/* go-redis sends HELLO 2 if it is set to RESP2, and ignores the error. */
TEST_NO_FIXTURE(resp2_hello_gets_no_resp3_note)
{
    assert_notes("A.w", "HELLO 2\r\n", "");
    assert_notes("A.w", "hello 3 auth default secret\r\nHELLO 2\r\n", "note A.w: " NO_RESP3 FAILED_ONCE);
}

TEST_NO_FIXTURE(frozen_node_is_noted_only_if_request_is_waiting)
{
    assert_notes_after("freeze A", "A.w", "PING\r\n", "note A.w: A is frozen\n");
    assert_notes("A.w", "DEBUG SLEEP 5\r\nPING\r\n", "note A.w: A is frozen\n");
    assert_notes_after("freeze A", "A.w", "", NO_NOTES);
}

TEST(connections_to_frozen_node_share_one_note, struct mockd *cluster)
{
    run_passing_steps(cluster, "freeze A B");
    run_client(cluster, "A.first", "PING\r\n");
    run_client(cluster, "A.idle", "");
    run_client(cluster, "A.second", "PING\r\n");
    run_client(cluster, "B.w", "PING\r\n");

    assert_string_equal(
        get_notes(cluster),
        LINES("note A.first: A is frozen (2 connections have unread requests)", "note B.w: B is frozen"));
}

TEST(client_that_left_frozen_node_is_not_waiting, struct mockd *cluster)
{
    struct mockd_conn *worker = run_client(cluster, "A.w", "GETJOB FROM mail\r\n");

    run_passing_steps(cluster, "freeze A");
    mockd_close(worker);
    run_client(cluster, "B.shop", "ADDJOB mail x 0 REPLICATE 2\r\n");

    assert_string_equal(get_notes(cluster), NO_NOTES);
}

TEST(errors_of_other_connections_are_counted_separately, struct mockd *cluster)
{
    run_client(cluster, "A", "ACKJOB x\r\n");
    run_client(cluster, "B", repeated("ACKJOB x\r\n", 3));

    assert_string_equal(get_notes(cluster),
                        "note A.1: ACKJOB was rejected (-BADID Invalid Job ID format.) "
                        "(once, and 3 times on other connections, most recently 1 s ago)\n");
}

/* The second connection is also A.1, because the numbers start over. */
TEST(errors_after_restart_are_counted_separately, struct mockd *cluster)
{
    run_client(cluster, "A", repeated("ACKJOB x\r\n", 2));
    run_passing_steps(cluster, LINES("crash A", "restart A"));
    run_client(cluster, "A", "ACKJOB x\r\n");

    assert_string_equal(get_notes(cluster),
                        "note A.1: ACKJOB was rejected (-BADID Invalid Job ID format.) "
                        "(2 times, and once on another connection, most recently 1 s ago)\n");
}

TEST_NO_FIXTURE(blocked_addjob_reports_cause_and_fix)
{
    static const struct {
        const char *step;
        const char *cause;
    } cases[] = {
        {"crash A", "A is down: lower REPLICATE to 2"},
        {"crash A B", "A is down, and B is down: retry when more nodes are available"},
        {"freeze B", "B is frozen: lower REPLICATE to 2"},
        {"partition A | B C", "A is unreachable from C: lower REPLICATE to 2"},
        {"partition A B | C",
         "A is unreachable from C, and B is unreachable from C: add the job on A with REPLICATE 2"},
        {"partition A | B | C",
         "A is unreachable from C, and B is unreachable from C: retry when more nodes are available"},
        {"hold A->C", "A is unreachable from C: add the job on B"},
        {"hold C->A", "A is unreachable from C: add the job on B"},
        {"leave A", "A is leaving: lower REPLICATE to 2"},
    };

    FOR_EACH_ROW (i, cases) {
        const char *note = formatted("note C.w: ADDJOB needs 3 replicas, but %s\n", cases[i].cause);
        struct mockd *cluster = start_nodes(3);

        run_passing_steps(cluster, cases[i].step);
        run_client(cluster, "C.w", "ADDJOB mail x 0\r\n");

        assert_string_equal(get_notes(cluster), note);
        assert_string_equal(explain(cluster, ALL_JOBS), ""); /* the job is not a leftover yet */
    }
}

TEST(abandoned_addjob_is_noted_in_past_tense, struct mockd *cluster)
{
    run_passing_steps(cluster, "crash A");
    mockd_close(run_client(cluster, "C.w", "ADDJOB mail x 0\r\n"));
    advance(cluster, 7 * SECONDS);

    assert_string_equal(
        get_notes(cluster),
        "note C.w: ADDJOB needed 3 replicas, but A was down: lower REPLICATE to 2 (7 s ago)\n");
}

TEST(age_of_note_is_that_of_last_failure, struct mockd *cluster)
{
    struct mockd_conn *worker = connect_client(cluster, "A.w");

    send_text(worker, "ACKJOB x\r\n");
    advance(cluster, 60 * SECONDS);
    send_text(worker, "ACKJOB x\r\n");
    advance(cluster, 7 * SECONDS);

    assert_matches(get_notes(cluster), "note A.w: * (2 times, most recently 7 s ago)\n");
}

TEST(retrying_producer_gets_one_note_in_present_tense, struct mockd *cluster)
{
    run_passing_steps(cluster, "crash A");
    run_client(cluster, "C.w", "ADDJOB mail x 100\r\nADDJOB mail x 100\r\nADDJOB mail x 0\r\n");

    assert_matches(get_notes(cluster), "note C.w: ADDJOB needs * A is down: * (2 earlier failures, *)\n");
}

TEST(producer_that_reconnects_to_retry_gets_one_note, struct mockd *cluster)
{
    run_passing_steps(cluster, "crash A");
    mockd_close(run_client(cluster, "C", "ADDJOB mail x 100\r\n"));
    run_client(cluster, "C", "ADDJOB mail x 0\r\n");

    assert_matches(get_notes(cluster), "note C.2: ADDJOB needs * A is down: * (1 earlier failure, *)\n");
}

TEST(retrying_producer_gets_one_note_although_another_failed_last, struct mockd *cluster)
{
    run_passing_steps(cluster, "crash A");
    struct mockd_conn *producer = run_client(cluster, "C.w", "ADDJOB mail x 100\r\n");

    run_client(cluster, "B.other", "ADDJOB mail x 100\r\n");
    send_command(cluster, producer, "ADDJOB mail x 0");

    assert_matches(get_notes(cluster), "note C.w: * is down: * (2 earlier failures across connections, *)\n");
}

TEST(producer_blocked_for_new_reason_keeps_earlier_note, struct mockd *cluster)
{
    run_passing_steps(cluster, "crash A");
    struct mockd_conn *producer = run_client(cluster, "C.w", "ADDJOB mail x 100\r\n");

    run_passing_steps(cluster, LINES("restart A", "wait 1s", "freeze B"));
    send_command(cluster, producer, "ADDJOB mail x 0");

    assert_matches(get_notes(cluster), LINES("note C.w: * B is frozen: *", "note C.w: * A was down: *"));
}

TEST(blocked_producer_does_not_take_over_note_of_another, struct mockd *cluster)
{
    run_passing_steps(cluster, "crash A");
    run_client(cluster, "C.failed", "ADDJOB mail x 100\r\n");
    run_client(cluster, "C.blocked", "ADDJOB mail x 0\r\n");

    assert_matches(get_notes(cluster),
                   LINES("note C.blocked: * A is down: *", "note C.failed: * A was down: *"));
}

TEST(rejections_are_charged_to_outage_that_caused_them, struct mockd *cluster)
{
    const char *wait_for_detection = "wait 21s";

    run_passing_steps(cluster, LINES("crash C", wait_for_detection));
    run_client(cluster, "A.first", repeated("ADDJOB mail x 0\r\n", 2));
    run_passing_steps(cluster, LINES("restart C", "wait 60s", "crash B", wait_for_detection));
    run_client(cluster, "A.second", repeated("ADDJOB mail x 0\r\n", 3));

    /* Each run_client takes a second, so the age of the older note is 1 + 60 + 21 + 1 seconds. */
    assert_matches(get_notes(cluster),
                   LINES("note A.second: B was down, and ADDJOB * (3 times, most recently 1 s ago)",
                         "note A.first: C was down, and ADDJOB * (2 times, most recently 83 s ago)"));
}

/* Node A has not heard from C yet when it reads the second request. */
TEST(rejection_just_after_restart_counts_toward_outage, struct mockd *cluster)
{
    run_passing_steps(cluster, LINES("crash C", "wait 21s"));
    struct mockd_conn *producer = run_client(cluster, "A.w", "ADDJOB mail x 0\r\n");

    run_passing_steps(cluster, "restart C");
    send_command(cluster, producer, "ADDJOB mail x 0");

    assert_matches(get_notes(cluster), "note A.w: C was down, and ADDJOB * (2 times, *)\n");
}

TEST(node_that_restarted_behind_partition_is_unreachable, struct mockd *cluster)
{
    run_passing_steps(cluster, LINES("crash C", "wait 21s", "partition A B | C", "restart C", "wait 2s"));
    run_client(cluster, "A.w", "ADDJOB mail x 0\r\n");

    assert_matches(get_notes(cluster), "note A.w: C was unreachable from A, and ADDJOB *\n");
}

TEST(each_leaving_node_gets_separate_note, struct mockd *cluster)
{
    run_passing_steps(cluster, "leave A B");
    run_client(cluster, "A.w", "ADDJOB mail x 0 REPLICATE 3\r\n");
    run_client(cluster, "B.w", "ADDJOB mail x 0 REPLICATE 2\r\n"); /* B knows by now that A is leaving */

    assert_matches(get_notes(cluster),
                   LINES("note B.w: B was leaving* (1 s ago)", "note A.w: A was leaving* (2 s ago)"));
}

TEST_NO_FIXTURE(reports_node_that_rejects_replicas)
{
    static const struct {
        const char *request;
        const char *expected;
    } cases[] = {
        {"PAUSE mail in\r\n",
         "note C.w: ADDJOB needs 3 replicas, but A has paused the queue: lower REPLICATE to 2\n"},
        {"CONFIG SET maxmemory 1\r\n",
         "note C.w: ADDJOB needs 3 replicas, but A is out of memory: lower REPLICATE to 2\n"},
        {"PAUSE mail out\r\n", NO_NOTES},
        {"PAUSE post in\r\n", NO_NOTES},
    };

    FOR_EACH_ROW (i, cases) {
        struct mockd *cluster = start_nodes(3);

        run_client(cluster, "A.admin", cases[i].request);
        run_client(cluster, "C.w", "ADDJOB mail x 0\r\n");
        assert_string_equal(get_notes(cluster), cases[i].expected);
    }
}

TEST(paused_queue_omits_advice_to_wait_for_nodes, struct mockd *cluster)
{
    run_client(cluster, "A.admin", "PAUSE mail in\r\n");
    run_passing_steps(cluster, "crash B");
    run_client(cluster, "C.w", "ADDJOB mail x 0\r\n");

    assert_string_equal(get_notes(cluster),
                        "note C.w: ADDJOB needs 3 replicas, but A has paused the queue, and B is down\n");
}

/* Node A confirms its replica before crashing, so the diagnosis must blame only node B. */
TEST(confirmed_replica_is_not_reported_missing, struct mockd *cluster)
{
    run_passing_steps(cluster, "freeze B");
    run_client(cluster, "C.w", "ADDJOB mail x 0\r\n");
    run_passing_steps(cluster, "crash A");

    assert_string_equal(get_notes(cluster),
                        "note C.w: ADDJOB needs 3 replicas, but B is frozen: lower REPLICATE to 2\n");
}

/* A has detected C's failure, so it sends the job only to B. */
TEST(aborted_addjob_does_not_blame_unneeded_node, struct mockd *cluster)
{
    run_passing_steps(cluster, LINES("crash C", "wait 1m", "fault A.shop on ADDJOB : crash A"));
    run_client(cluster, "A.shop", "ADDJOB mail tea 0 REPLICATE 2\r\n");

    assert_string_equal(get_notes(cluster), NO_NOTES);
    assert_null(mockd_unfinished(cluster, NULL)); /* the fault was triggered */
}

/* B is available but slow, so A also tries C. */
TEST(timed_out_addjob_blames_node_that_it_tried, struct mockd *cluster)
{
    run_passing_steps(cluster, LINES("crash C", "link A->B delay=5s"));
    run_client(cluster, "A.shop", "ADDJOB mail tea 1000 REPLICATE 2\r\n");
    advance(cluster, 2 * SECONDS);

    assert_contains(get_notes(cluster), "C was down");
}

/* Once node A has detected that its peers are unavailable, it rejects ADDJOB immediately. */
static void assert_rejection_note(const char *fault, const char *addjob, const char *cause, const char *fix)
{
    const char *wait_for_detection = "wait 21s";
    const char *note =
        formatted("note A.w: %sADDJOB needed more replicas than there were available nodes: %s" FAILED_ONCE,
                  cause, fix);

    assert_notes_after(LINES(fault, wait_for_detection), "A.w", addjob, note);
}

TEST_NO_FIXTURE(rejected_addjob_lists_unavailable_nodes)
{
    assert_rejection_note("crash C", "ADDJOB mail x 0\r\n", "C was down, and ",
                          "lower REPLICATE, but keep at least 2");
    assert_rejection_note("crash B C", "ADDJOB mail x 0\r\n", "B was down, and C was down, and ",
                          "retry when more nodes are available");
    assert_rejection_note("freeze C", "ADDJOB mail x 0 REPLICATE 3\r\n", "C was frozen, and ",
                          "lower REPLICATE, but keep at least 2");
    assert_rejection_note("partition A B | C", "ADDJOB mail x 0\r\n", "C was unreachable from A, and ",
                          "try another node, or lower REPLICATE, but keep at least 2");
    assert_rejection_note("partition A | B C", "ADDJOB mail x 0 REPLICATE 2\r\n",
                          "B was unreachable from A, and C was unreachable from A, and ", "try another node");
}

TEST_NO_FIXTURE(rejected_addjob_lists_no_node_unless_failure_is_to_blame)
{
    assert_rejection_note("crash C", "ADDJOB mail x 0 REPLICATE 4\r\n", "",
                          "start more nodes or lower REPLICATE");
    assert_rejection_note("leave C", "ADDJOB mail x 0\r\n", "", "lower REPLICATE, but keep at least 2");
}

TEST_NO_FIXTURE(resent_addjob_reports_lost_reply)
{
    static const struct {
        const char *fault;
        const char *second_conn; /* gets a suffix if the node still has the first connection */
    } cases[] = {
        {.fault = "fault A.shop on ADDJOB : execute-then close", .second_conn = "A.shop"},
        {.fault = "fault A.shop on ADDJOB : delay 5s", .second_conn = "A.shop.2"},
    };

    FOR_EACH_ROW (i, cases) {
        const char *request = "ADDJOB mail tea 5000\r\n";
        struct mockd *cluster = mockd_new(&(struct mockd_options){.nodes = 3, .on_event = ignore_event});

        run_passing_steps(cluster, cases[i].fault);
        mockd_close(run_client(cluster, "A.shop", request));
        const char *reply = receive_text(run_client(cluster, "A.shop", request));
        const char *second_id = formatted("%.*s", JOB_ID_SIZE, text_after(reply, "+"));

        assert_string_equal(get_notes(cluster),
                            formatted("note A.shop: A's reply with %s did not reach A.shop (%s), "
                                      "and %s then added an identical job: %s" FAILED_ONCE,
                                      get_job_id(cluster), cases[i].fault, cases[i].second_conn, second_id));
        assert_int_equal(mockd_free(cluster), 0);
    }
}

TEST(resend_of_unexecuted_addjob_is_not_noted, struct mockd *cluster)
{
    run_passing_steps(cluster, "fault A.shop on ADDJOB : close");
    mockd_close(run_client(cluster, "A.shop", "ADDJOB mail tea 5000\r\n"));
    run_client(cluster, "A.shop", "ADDJOB mail tea 5000\r\n");

    assert_string_equal(get_all_notes(cluster), NO_NOTES);
    assert_null(mockd_unfinished(cluster, NULL)); /* the fault was triggered */
}

TEST(resend_detection_reports_its_limit, struct mockd *cluster)
{
    enum { LIMIT = 100, RESENDS = 150 };

    run_passing_steps(cluster, "fault A.shop on ADDJOB always : execute-then close");
    for (int i = 0; i < 1 + RESENDS; i++)
        send_command(cluster, connect_client(cluster, "A.shop"), "ADDJOB mail x 0");
    const char *notes = get_notes(cluster);

    assert_int_equal(count_occurrences(notes, "identical job"), LIMIT);
    assert_contains(notes, formatted("only the first %d", LIMIT));
}

TEST(resend_detection_compares_entire_job_body, struct mockd *cluster)
{
    const char *common_fields = "\"class\":\"App.Jobs.SendMail\",\"queue\":\"mail\",\"attempts\":30";

    run_passing_steps(cluster, "fault A.shop on ADDJOB : execute-then close");
    run_client(cluster, "A.shop", formatted("ADDJOB mail '{%s,\"to\":\"Ada\"}' 0\r\n", common_fields));
    run_client(cluster, "A.shop", formatted("ADDJOB mail '{%s,\"to\":\"Bob\"}' 0\r\n", common_fields));

    assert_string_equal(get_notes(cluster), NO_NOTES);
    assert_null(mockd_unfinished(cluster, NULL)); /* the fault was triggered */
}

TEST(other_job_after_failed_resend_is_not_a_resend, struct mockd *cluster)
{
    run_passing_steps(cluster, "fault A.shop on ADDJOB : execute-then close");
    run_client(cluster, "A.shop", "ADDJOB mail tea 0\r\n");
    run_passing_steps(cluster, "fault A.shop on ADDJOB : error \"-NOREPL no\"");
    run_client(cluster, "A.shop", "ADDJOB mail tea 0\r\nADDJOB sms coffee 0\r\n");
    assert_string_equal(get_notes(cluster), NO_NOTES);

    run_client(cluster, "A.shop", "ADDJOB mail tea 0\r\n");
    assert_contains(get_notes(cluster), "identical job");
}

TEST(addjob_with_extra_option_is_not_a_resend, struct mockd *cluster)
{
    run_passing_steps(cluster, "fault A.shop on ADDJOB : execute-then close");
    run_client(cluster, "A.shop", "ADDJOB mail tea 0\r\n");
    run_client(cluster, "A.shop", "ADDJOB mail tea 0 RETRY 5\r\n");
    assert_string_equal(get_notes(cluster), NO_NOTES);

    run_client(cluster, "A.shop", "ADDJOB mail tea 0\r\n");
    assert_contains(get_notes(cluster), "identical job");
}

TEST_NO_FIXTURE(note_for_blocked_getjob_lists_its_queues)
{
    assert_notes_after(
        "crash B", "A.w", "GETJOB FROM mail tea\r\n",
        "note A.w: GETJOB is waiting for a job from \"mail\" or \"tea\", but no node has one queued\n");
}

TEST(note_for_blocked_getjob_mentions_holder, struct mockd *cluster)
{
    run_passing_steps(cluster, "partition A | B C");
    run_client(cluster, "A.w", "GETJOB FROM tea mail\r\n");
    run_passing_steps(cluster, "produce B queue=mail count=1 replicate=1");
    advance(cluster, 1 * SECONDS);

    assert_string_equal(
        get_notes(cluster),
        "note A.w: GETJOB is waiting for a job from \"tea\" or \"mail\", and B has one queued\n");
}

TEST_NO_FIXTURE(note_reports_requests_behind_long_getjob)
{
    static const struct {
        const char *requests;
        const char *later_step;
        bool is_reported;
    } cases[] = {
        {"GETJOB FROM sms\r\nGETJOB FROM mail\r\n", .is_reported = true},
        {"GETJOB FROM sms\r\nGETJOB FROM mail\r\n", .later_step = "freeze C", .is_reported = false},
        {"GETJOB FROM sms\r\n", .is_reported = false},

        /* The notes are written after one second, and a further wait of up to a second is acceptable. */
        {"GETJOB TIMEOUT 2001 FROM sms\r\nGETJOB FROM mail\r\n", .is_reported = true},
        {"GETJOB TIMEOUT 2000 FROM sms\r\nGETJOB FROM mail\r\n", .is_reported = false},
    };

    FOR_EACH_ROW (i, cases) {
        struct mockd *cluster = start_nodes(3);

        run_client(cluster, "C.w", cases[i].requests);
        if (cases[i].later_step != NULL)
            run_passing_steps(cluster, cases[i].later_step);

        assert_contains(get_notes(cluster), "note C.w: GETJOB is waiting");
        assert_int_equal(strstr(get_notes(cluster), "wait behind") != NULL, cases[i].is_reported);
    }
}

TEST(each_blocked_client_gets_separate_note, struct mockd *cluster)
{
    run_client(cluster, "A.w", "GETJOB FROM mail\r\n");
    run_client(cluster, "A.v", "GETJOB FROM post\r\n");

    assert_string_equal(get_notes(cluster),
                        "note A.w: GETJOB is waiting for a job from \"mail\", but no node has one queued\n"
                        "note A.v: GETJOB is waiting for a job from \"post\", but no node has one queued\n");
}

/* ---- Jobs that were never added ---- */

#define ADD_TEA "ADDJOB mail tea 5000\r\n"

static void fail_addjob(struct mockd *cluster, const char *request)
{
    run_passing_steps(cluster, "fault A.shop on ADDJOB : close");
    mockd_close(run_client(cluster, "A.shop", request));
}

TEST_NO_FIXTURE(missing_job_is_noted_with_its_cause)
{
    static const struct {
        const char *step;
        const char *cause;
    } cases[] = {
        {"fault A on ADDJOB : hang", "*did not execute the request (fault A on ADDJOB : hang)"},
        {"fault A on ADDJOB : error \"-OOM full\"", "*did not execute the request (fault *-OOM full\")"},
        {"fault A on ADDJOB : error \"-PAUSED x\"", "*did not execute the request (fault *-PAUSED x\")"},
        {"leave A", "*rejected the request (-NOREPL *)"},
        {"crash B C", "the job disappeared *"}, /* the client disconnects during replication */
    };

    FOR_EACH_ROW (i, cases) {
        struct mockd *cluster = start_nodes(3);

        run_passing_steps(cluster, cases[i].step);
        mockd_close(run_client(cluster, "A.shop", ADD_TEA));
        advance(cluster, 1 * SECONDS);

        assert_matches(get_all_notes(cluster),
                       formatted("note A.shop: ADDJOB mail \"tea\"" NOT_ADDED ": %s (last sent 2 s ago)\n**",
                                 cases[i].cause));
    }
}

TEST(each_missing_job_is_counted_once, struct mockd *cluster)
{
    fail_addjob(cluster, ADD_TEA);
    fail_addjob(cluster, ADD_TEA);
    fail_addjob(cluster, "ADDJOB mail cake 5000\r\n");
    run_client(cluster, "A.shop", "ADDJOB sms tea 5000\r\nADDJOB mail teapot 5000\r\n");

    assert_matches(get_all_notes(cluster),
                   "note A.shop: ADDJOB mail \"tea\"" NOT_ADDED " (* 1 other, most recently 2 s ago): *\n");
}

TEST_NO_FIXTURE(job_is_not_missing_if_producer_may_give_up)
{
    static const struct {
        const char *requests;
        const char *error;
    } cases[] = {
        {"ADDJOB mail cake 5000\r\nADDJOB mail tea 5000 MAXLEN 1\r\n", "-MAXLEN"},
        {"PAUSE mail in\r\n" ADD_TEA, "-PAUSED"},
        {"ADDJOB mail tea 5000 TTL 0\r\n", "-ERR"},
        {"CONFIG SET requirepass x\r\n" ADD_TEA, "-NOAUTH"},
    };

    FOR_EACH_ROW (i, cases) {
        struct mockd *cluster = start_nodes(3);

        run_client(cluster, "A.shop", cases[i].requests);

        assert_matches(get_all_notes(cluster),
                       formatted("note A.shop: ADDJOB was rejected (%s *) (* ago)\n", cases[i].error));
    }
}

TEST(job_is_not_missing_if_resend_has_other_options, struct mockd *cluster)
{
    fail_addjob(cluster, ADD_TEA);
    run_client(cluster, "B.shop", "ADDJOB mail tea 100 REPLICATE 2\r\n");

    assert_string_equal(get_all_notes(cluster), NO_NOTES);
}

/* A reads the first ADDJOB only after the resend has succeeded, and discards its job. */
TEST(job_is_not_missing_if_resend_overtook_failure, struct mockd *cluster)
{
    const char *request = "ADDJOB mail tea 5000 REPLICATE 2\r\n";

    run_passing_steps(cluster, "freeze A");
    mockd_close(run_client(cluster, "A.shop", request));
    run_client(cluster, "B.shop", request);
    run_passing_steps(cluster, LINES("thaw A", "wait 1s"));

    assert_int_equal(cluster->ledger->totals.in_state[LEDGER_NOT_ADDED], 1);
    assert_not_contains(get_all_notes(cluster), NOT_ADDED);
}

TEST_NO_FIXTURE(job_is_not_missing_while_resend_is_pending)
{
    static const char *const obstacles[] = {"freeze A", "crash B C"};

    FOR_EACH_ROW (i, obstacles) {
        struct mockd *cluster = start_nodes(3);

        fail_addjob(cluster, ADD_TEA);
        run_passing_steps(cluster, obstacles[i]);
        run_client(cluster, "A.shop", ADD_TEA);

        assert_not_contains(get_all_notes(cluster), NOT_ADDED);
    }
}

TEST(job_is_not_missing_if_replica_outlives_norepl, struct mockd *cluster)
{
    run_passing_steps(cluster, "crash C");
    struct mockd_conn *producer = run_client(cluster, "A.shop", ADD_TEA);
    run_passing_steps(cluster, LINES("hold A->B", "wait 6s"));

    assert_contains(receive_text(producer), "-NOREPL");
    assert_not_contains(get_all_notes(cluster), NOT_ADDED);
}

TEST(job_with_long_body_is_missing_only_until_resend, struct mockd *cluster)
{
    const char *request = formatted("ADDJOB mail %s 5000\r\n", repeated("x", 2 * EVENT_WORD_SIZE));

    fail_addjob(cluster, request);
    assert_contains(get_all_notes(cluster), NOT_ADDED);

    run_client(cluster, "A.shop", request);
    assert_string_equal(get_all_notes(cluster), NO_NOTES);
}

TEST(job_is_not_missing_if_ledger_has_pruned_it, struct mockd *cluster)
{
    cluster->ledger->closed_jobs_max = 1;
    run_passing_steps(cluster,
                      LINES("produce A queue=mail count=2", "consume A queue=mail count=2", "wait 1s"));

    assert_string_equal(get_all_notes(cluster), NO_NOTES);
}

TEST(job_is_not_missing_if_ledger_has_dropped_its_body, struct mockd *cluster)
{
    cluster->ledger->finished_bodies_size_max = 0;
    run_passing_steps(cluster,
                      LINES("produce A queue=mail count=1", "consume A queue=mail count=1", "wait 1s"));

    assert_string_equal(get_all_notes(cluster), NO_NOTES);
}

/* The producer may have resent the job to a node whose jobs the ledger cannot see. */
TEST(job_is_not_missing_if_cluster_has_remote_nodes, struct mockd *cluster)
{
    fail_addjob(cluster, ADD_TEA);
    assert_contains(get_all_notes(cluster), NOT_ADDED);

    cluster->bus->remote_count = 1;
    const char *notes = get_all_notes(cluster);
    cluster->bus->remote_count = 0; /* the bus has no such node to free */

    assert_string_equal(notes, NO_NOTES);
}

TEST(missing_job_is_noted_behind_large_backlog, struct mockd *cluster)
{
    run_passing_steps(cluster, LINES("produce A queue=mail count=5000 replicate=1", "wait 6s"));
    fail_addjob(cluster, ADD_TEA);

    assert_matches(get_all_notes(cluster), "note A.shop: ADDJOB mail \"tea\"" NOT_ADDED ": *\n");
}

/* ---- Notes about Disque's harsh behavior ---- */

static void connect_idle_clients(struct mockd *cluster, int count)
{
    for (int i = 0; i < count; i++)
        connect_client(cluster, "A");
}

TEST(late_timeout_names_connections, struct mockd *cluster)
{
    send_text(connect_client(cluster, "A.w"), "GETJOB TIMEOUT 100 FROM mail\r\n");
    connect_idle_clients(cluster, 49);

    advance(cluster, 500 * MILLISECONDS);
    assert_matches(get_notes(cluster), "note A.w: GETJOB *; its timeout is late, *over five connections*\n");

    advance(cluster, 500 * MILLISECONDS);
    assert_matches(get_notes(cluster), "note A: a timeout was late, *over five connections*\n");
}

/* Returns the notes after `request` was sent during a partition that is long enough to close the links. */
static const char *get_notes_after_long_partition(struct mockd *cluster, const char *request)
{
    run_passing_steps(cluster, LINES("partition A | B"));
    run_client(cluster, "A", request);
    advance(cluster, 1 * MINUTES);
    return get_notes(cluster);
}

#define CLOSED_LINK_NOTE "a link was closed during a partition"
#define UNKNOWN_JOB      "D-00000000-000000000000000000000000-05a1"

TEST(closed_link_with_pause_is_noted, struct mockd *cluster)
{
    assert_contains(get_notes_after_long_partition(cluster, "PAUSE mail in BCAST\r\n"), CLOSED_LINK_NOTE);
}

TEST(closed_link_with_fastack_is_noted, struct mockd *cluster)
{
    assert_contains(get_notes_after_long_partition(cluster, "fastack " UNKNOWN_JOB "\r\n"), CLOSED_LINK_NOTE);
}

TEST(closed_link_with_ackjob_needs_no_note, struct mockd *cluster)
{
    assert_not_contains(get_notes_after_long_partition(cluster, "ACKJOB " UNKNOWN_JOB "\r\n"),
                        CLOSED_LINK_NOTE);
}

/* A node sends DELJOB for a failed ADDJOB too, and not only for FASTACK. */
TEST(closed_link_with_failed_addjob_needs_no_note, struct mockd *cluster)
{
    assert_not_contains(get_notes_after_long_partition(cluster, "ADDJOB mail x 100 REPLICATE 2\r\n"),
                        CLOSED_LINK_NOTE);
}

TEST(timeout_among_five_clients_needs_no_note, struct mockd *cluster)
{
    send_text(connect_client(cluster, "A.w"), "GETJOB TIMEOUT 100 FROM mail\r\n");
    connect_idle_clients(cluster, 4);
    advance(cluster, 1 * SECONDS);

    assert_string_equal(get_notes(cluster), NO_NOTES);
}

/* Some of the jobs go to the frozen node first, and their clients are next visited after the timeout. */
TEST(addjob_that_waited_for_its_turn_needs_longer_timeout, struct mockd *cluster)
{
    run_passing_steps(cluster, "freeze B");
    for (int i = 0; i < 10; i++)
        send_text(connect_client(cluster, "A"), "ADDJOB mail x 500 REPLICATE 2\r\n");
    connect_idle_clients(cluster, 40);
    advance(cluster, 2 * SECONDS);

    assert_contains(get_notes(cluster), "B was frozen: give ADDJOB a timeout of 2 s or more");
}

TEST(loading_node_gets_note, struct mockd *unused)
{
    struct mockd *cluster =
        create_cluster(&(struct mockd_options){.config = "appendonly yes", .on_event = ignore_event});

    run_client(cluster, "A.p", "ADDJOB mail x 0\r\n");
    run_passing_steps(cluster, LINES("crash A for 1s", "wait 1s"));
    run_client(cluster, "A.w", "QLEN mail\r\n");

    assert_matches(get_notes(cluster), "note A.w: A was loading its append-only file*: retry*\n");
}

TEST(bare_lf_gets_note, struct mockd *cluster)
{
    run_client(cluster, "A.w", "PING\nPING\n");

    assert_matches(get_notes(cluster), "note A: a request lost its first byte*CRLF*\n");
}

TEST(bare_lf_after_request_gets_note, struct mockd *cluster)
{
    run_client(cluster, "A.w", "*1\r\n$4\r\nPING\r\n\nPING\r\n");

    assert_matches(get_notes(cluster), "*note A: a request lost its first byte*CRLF*\n");
}

/* A handshake starts with these two bytes, and random ones can follow an LF (RFC 8446, section 5.1). */
TEST(tls_handshake_gets_no_note_about_bare_lf, struct mockd *cluster)
{
    run_client(cluster, "A.w", "\x16\x03\x01\nxy\nz\n\n\x17");

    assert_null(strstr(get_notes(cluster), "CRLF"));
}

/* Two reads of 16 KB hold 1,638 whole requests of 20 bytes. */
TEST(thawed_node_drops_pipeline_of_closed_client_after_32_kb, struct mockd *cluster)
{
    struct mockd_conn *producer = connect_client(cluster, "A.p");

    run_passing_steps(cluster, "freeze A");
    for (int i = 0; i < 3000; i++)
        send_text(producer, "ADDJOB q x 0 ASYNC\r\n");
    mockd_close(producer);
    run_passing_steps(cluster, LINES("thaw A", "wait 1s"));

    assert_string_equal(run_command(cluster, connect_client(cluster, "A"), "QLEN q"), "1638");
    assert_contains(get_notes(cluster), "the rest of its pipeline was dropped");
}

RUN_TESTS
