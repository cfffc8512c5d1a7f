/* SPDX-License-Identifier: MIT */
/* Tests that the report for a failed test stays short without hiding what matters. */
#define TEAR_DOWN NULL

#include "mockd/harness/cluster/recording/recording.h"
#include "mockd/harness/conn/session.h"
#include "mockd/harness/report/failure_report.h"
#include "mockd/harness/steps/step.h"
#include "tests/support/cluster_output.h"
#include "tests/support/wildcard.h"

enum {
    JOBS_SHOWN = 4,         /* diagnoses of each kind in a report */
    TRANSCRIPT_LINES = 400, /* lines that are kept of a long transcript */
    LINE_BYTES_MAX = 300,
    TINY_CAPACITY_BYTES = 1000, /* makes the log or the recording drop its older events */
};

static void set_up(void **state)
{
    *state = create_cluster(
        &(struct mockd_options){.nodes = 2, .allow_unfinished = true, .on_event = ignore_event});
}

static void send_and_wait(struct mockd *cluster, struct mockd_conn *conn, const char *requests)
{
    send_text(conn, requests);
    advance(cluster, 200 * MILLISECONDS);
}

static void run_client(struct mockd *cluster, const char *node, const char *requests)
{
    send_and_wait(cluster, connect_client(cluster, node), requests);
}

static const char *get_report(struct mockd *cluster)
{
    struct buffer report = {0};

    failure_report_write(cluster, &report);
    return take_text(&report);
}

TEST(lost_jobs_come_first_and_are_counted, struct mockd *cluster)
{
    run_passing_steps(cluster, "produce A queue=left count=30 replicate=1\n"
                               "produce A queue=twice count=5 replicate=1 retry=5s\n"
                               "consume A queue=twice count=10 ack=no\n"
                               "wait 1s\n"
                               "produce A queue=lost count=68 replicate=1 ttl=1s\n"
                               "wait 6s");
    run_client(cluster, "B.w", "GETJOB FROM other\r\n");

    const char *report = get_report(cluster);

    assert_matches(report, "lost D-* (first of 68 such jobs): *\n"
                           "duplicate D-* (first of 5 such jobs): **\n"
                           "leftover D-* (first of 30 such jobs): *\n"
                           "note B.w: **");
    assert_not_contains(report, "may not replay");
}

TEST(omitted_jobs_are_counted, struct mockd *cluster)
{
    enum { QUEUES_SHOWN = JOBS_SHOWN + 4, QUEUES_OMITTED = 2, JOBS_PER_QUEUE = 3 };

    for (int i = 0; i < QUEUES_SHOWN + QUEUES_OMITTED; i++)
        run_passing_steps(cluster,
                          LINES(formatted("produce A queue=q%d count=%d", i, JOBS_PER_QUEUE), "wait 1s"));

    const char *report = get_report(cluster);

    assert_int_equal(count_occurrences(report, "leftover D-"), QUEUES_SHOWN);
    assert_contains(report, formatted("... %d more leftover", QUEUES_OMITTED * JOBS_PER_QUEUE));
}

TEST(lost_jobs_are_counted_after_log_is_truncated, struct mockd *cluster)
{
    cluster->log.half_size_max = TINY_CAPACITY_BYTES;
    run_passing_steps(cluster, LINES("produce A queue=q count=68 replicate=1 ttl=1s", "wait 3s"));
    assert_matches(get_report(cluster), "lost D-**too old*: 68\n**");
}

TEST(unread_requests_omit_passwords, struct mockd *cluster)
{
    run_passing_steps(cluster, "freeze A");
    run_client(cluster, "A.w", "AUTH hush\r\n");
    run_client(cluster, "A.v", "QLEN mail\r\n");
    session_log_unread(&cluster->log, "B", "B.w", true, bytes_of("CONFIG SET requirepass hush\r\n"));

    const char *report = get_report(cluster);

    assert_contains(report, "A.w waits with \"AUTH\" \"password1\"\n");
    assert_contains(report, "A.v waits with \"QLEN\" \"mail\"\n");
    assert_contains(report, "B.w refused with \"CONFIG\" \"SET\" \"requirepass\" \"password1\"\n");
    assert_not_contains(report, "hush");
}

static void poll_in_turn(struct mockd *cluster, struct mockd_conn *first, struct mockd_conn *second,
                         int rounds)
{
    for (int i = 0; i < rounds; i++) {
        send_and_wait(cluster, first, "PING\r\nGETJOB TIMEOUT 10 FROM mail\r\n");
        send_and_wait(cluster, second, "PING\r\nGETJOB TIMEOUT 10 FROM mail\r\n");
    }
}

enum { ROUNDS = 100, WORKERS = 2 };

static void run_polling_workers(struct mockd *cluster)
{
    struct mockd_conn *worker_a = connect_client(cluster, "A.w");
    struct mockd_conn *worker_b = connect_client(cluster, "B.w");

    send_and_wait(cluster, worker_a, "ADDJOB sms hello 0\r\n");
    poll_in_turn(cluster, worker_a, worker_b, ROUNDS / 2);
    run_passing_steps(cluster, "fault A on GETJOB after 10 : delay 1ms");
    poll_in_turn(cluster, worker_a, worker_b, ROUNDS / 2);
}

TEST(repeated_polls_are_omitted, struct mockd *cluster)
{
    enum {
        POLLS_PER_ROUND = WORKERS * 2, /* a PING and a GETJOB */
        SERIES = 3,                    /* the step and the poll that its fault hits each start a new series */
        POLLS_SHOWN = SERIES * POLLS_PER_ROUND + 1, /* one round of each series, and the poll that was hit */
        POLLS_OMITTED = ROUNDS * POLLS_PER_ROUND - POLLS_SHOWN,
    };

    run_polling_workers(cluster);
    const char *report = get_report(cluster);

    assert_int_equal(count_occurrences(report, "A.w> GETJOB"), SERIES + 1);
    assert_int_equal(count_occurrences(report, "B.w> GETJOB"), SERIES);
    assert_int_equal(count_occurrences(report, "> PING"), SERIES * WORKERS);
    assert_matches(report, formatted("**may not replay**omitted: %d\n**# Hit by**", POLLS_OMITTED));
}

TEST(polls_are_left_out_of_latest_events_but_not_full_transcript, struct mockd *cluster)
{
    run_polling_workers(cluster);
    const char *report = get_report(cluster);
    const char *full_transcript = free_after_test(mockd_transcript(cluster));

    assert_contains(report, " queued by GOTJOB");
    assert_not_contains(report, "NEEDJOBS"); /* the message that a poll causes */
    assert_int_equal(count_occurrences(full_transcript, "> GETJOB"), ROUNDS * WORKERS);
}

/* The test waits for its own condition on new connections, and the worker's TIMEOUT keeps changing. */
TEST(repeated_queries_do_not_interrupt_series_of_polls, struct mockd *cluster)
{
    struct mockd_conn *worker = connect_client(cluster, "A.w");

    send_and_wait(cluster, worker, "ADDJOB sms hello 0 DELAY 10\r\n");
    for (int round = 1; round <= 50; round++) {
        struct mockd_conn *test = connect_client(cluster, "A");

        send_and_wait(cluster, worker, formatted("GETJOB TIMEOUT %d FROM mail\r\n", round));
        send_and_wait(cluster, test, "QLEN sms\r\n");
        mockd_close(test);
    }

    const char *report = get_report(cluster);

    assert_int_equal(count_occurrences(report, "> GETJOB"), 1);
    assert_int_equal(count_occurrences(report, "> QLEN"), 2); /* before and after the delay */
    assert_not_contains(report, " closed\n");
}

TEST(long_bodies_are_shortened, struct mockd *cluster)
{
    enum { BODY_BYTES = 20000, REPORT_BYTES_MAX = 3000 };
    const char *body = repeated("0", BODY_BYTES);

    run_client(cluster, "A.w", formatted("ADDJOB mail %s 0 RETRY 7\r\nGETJOB FROM mail\r\n", body));

    assert_matches(get_report(cluster), "**may not replay**A.w> ADDJOB mail 000*000 0 RETRY 7\n**");
    assert_in_range(strlen(get_report(cluster)), 0, REPORT_BYTES_MAX);
}

/* Every fixture prints this report. */
TEST(abridged_report_names_no_fixture, struct mockd *cluster)
{
    run_polling_workers(cluster);

    assert_contains(get_report(cluster), "may not replay");
    assert_not_contains(get_report(cluster), "cmocka");
}

TEST(long_test_has_short_report, struct mockd *cluster)
{
    enum { REQUESTS = 500, OTHER_LINES_MAX = 50 };
    struct mockd_conn *producer = connect_client(cluster, "A.w");

    for (int i = 0; i < REQUESTS; i++)
        send_and_wait(cluster, producer, "ADDJOB mail hello 0\r\n");
    const char *report = get_report(cluster);

    assert_contains(report, "may not replay");
    assert_in_range(count_occurrences(report, "\n"), TRANSCRIPT_LINES, TRANSCRIPT_LINES + OTHER_LINES_MAX);
}

/* ---- Client names ---- */

#define SETNAME(name) "CLIENT SETNAME " name "\r\n"

/* Requests that lead to a diagnosis that mentions the client. */
#define HOLD_JOB(queue) "ADDJOB " queue " hello 0\r\nGETJOB FROM " queue "\r\n"

/* Sends enough requests to fill either end of an abridged transcript, and to exceed TINY_CAPACITY_BYTES. */
static void send_many_requests(struct mockd *cluster)
{
    struct mockd_conn *conn = connect_client(cluster, "B");

    for (int i = 0; i < 150; i++)
        send_and_wait(cluster, conn, "CONFIG SET timeout 0\r\n");
}

TEST(only_mentioned_clients_are_named, struct mockd *cluster)
{
    struct mockd_conn *first = connect_client(cluster, "A"); /* A.1 is a prefix of A.10 */

    send_and_wait(cluster, first, SETNAME("first"));
    for (int i = 2; i <= 9; i++)
        run_client(cluster, "A", SETNAME("idle"));
    run_client(cluster, "A", SETNAME("mailer") HOLD_JOB("mail"));
    run_client(cluster, "B", SETNAME("texter") HOLD_JOB("sms"));
    run_client(cluster, "B", HOLD_JOB("push"));
    run_client(cluster, "B.3", HOLD_JOB("fax")); /* a replayed scenario names its clients by number */

    assert_matches(get_report(cluster),
                   "**B.2**B.3**\nclient A.10 is named mailer\nclient B.1 is named texter\n\n**");
    assert_int_equal(count_occurrences(get_report(cluster), " is named "), 2);

    send_and_wait(cluster, first, HOLD_JOB("post"));
    assert_contains(get_report(cluster), "client A.1 is named first");
}

TEST(client_is_named_even_if_transcript_omits_it, struct mockd *cluster)
{
    send_many_requests(cluster);
    run_client(cluster, "A", SETNAME("mailer") HOLD_JOB("mail"));
    send_many_requests(cluster);
    assert_contains(get_report(cluster), "client A.1 is named mailer");
    assert_not_contains(get_report(cluster), "A.mailer");

    cluster->recording->size_max = TINY_CAPACITY_BYTES;
    send_many_requests(cluster);
    assert_contains(get_report(cluster), "client A.1 is named mailer");
}

/* A node numbers its clients from 1 again after each restart. Only A.1 has the same name both times. */
TEST(reused_number_is_named_only_if_names_agree, struct mockd *cluster)
{
    run_client(cluster, "A", SETNAME("mailer") HOLD_JOB("mail"));
    run_client(cluster, "A", SETNAME("texter") HOLD_JOB("sms"));
    run_client(cluster, "A", HOLD_JOB("push"));
    run_passing_steps(cluster, LINES("crash A", "restart A"));
    run_client(cluster, "A.helper", "PING\r\n"); /* has number 1, but is not logged as A.1 */
    run_passing_steps(cluster, LINES("crash A", "restart A"));
    for (int i = 1; i <= 3; i++)
        run_client(cluster, "A", SETNAME("mailer"));

    assert_matches(get_report(cluster), "**A.2**A.3**\nclient A.1 is named mailer\n\n**");
    assert_int_equal(count_occurrences(get_report(cluster), " is named "), 1);
}

TEST(reused_number_is_not_named_after_first_client_is_evicted, struct mockd *cluster)
{
    cluster->recording->size_max = TINY_CAPACITY_BYTES;
    run_client(cluster, "A", SETNAME("mailer") HOLD_JOB("mail"));
    run_passing_steps(cluster, LINES("crash A", "restart A"));
    run_client(cluster, "A", SETNAME("texter"));
    run_client(cluster, "B", SETNAME("pusher") HOLD_JOB("push"));
    send_many_requests(cluster);

    assert_matches(get_report(cluster), "leftover *A.1**");
    assert_not_contains(get_report(cluster), "A.1 is named");
    assert_contains(get_report(cluster), "B.1 is named pusher");
}

/* ---- The summary ---- */

static const char *get_summary(struct mockd *cluster)
{
    struct buffer summary = {0};

    failure_summary_write(cluster, &summary);
    return take_text(&summary);
}

TEST(summary_reports_that_no_job_was_added, struct mockd *cluster)
{
    assert_matches(get_summary(cluster), "no job*\n");
}

TEST(summary_lists_waiting_client_only_if_there_is_no_diagnosis, struct mockd *cluster)
{
    send_text(connect_client(cluster, "A.w"), "GETJOB FROM mail\r\n");
    run_passing_steps(cluster, "wait 1s");
    assert_contains(get_summary(cluster), "A.w: GETJOB is waiting");

    run_passing_steps(cluster, LINES("produce A queue=sms ttl=1s", "wait 3s"));
    assert_not_contains(get_summary(cluster), "A.w");
}

static void add_mail_and_expired_sms(struct mockd *cluster)
{
    run_passing_steps(cluster,
                      LINES("produce A queue=mail count=3", "consume A queue=mail count=2", "wait 1s"));
    run_passing_steps(cluster, LINES("produce A queue=sms count=4 ttl=1s", "wait 3s"));
}

TEST(summary_has_totals_of_each_queue, struct mockd *cluster)
{
    add_mail_and_expired_sms(cluster);

    assert_matches(get_summary(cluster), "queue \"mail\": 3 added, 2 completed, 1 outstanding\n"
                                         "queue \"sms\": 4 added, 4 lost\n"
                                         "lost D-* (first of 4 such jobs): *\n"
                                         "leftover D-*\n");
}

TEST(summary_is_limited_to_first_queues, struct mockd *cluster)
{
    enum { EXTRA_QUEUES = 20, QUEUES = 2 + EXTRA_QUEUES, QUEUES_SHOWN = 8, LINES_MAX = 20 };

    add_mail_and_expired_sms(cluster);
    for (int i = 0; i < EXTRA_QUEUES; i++)
        run_passing_steps(cluster, LINES(formatted("produce A queue=q%d", i), "wait 1s"));

    assert_contains(get_summary(cluster), formatted("... %d more queues", QUEUES - QUEUES_SHOWN));
    assert_in_range(count_occurrences(get_summary(cluster), "\n"), 0, LINES_MAX);
}

TEST(summary_explains_unrequested_queue_only_in_its_totals, struct mockd *cluster)
{
    run_passing_steps(cluster,
                      LINES("produce A queue=receipts count=3", "produce A queue=orders", "wait 1s"));
    run_client(cluster, "A.w", "GETJOB FROM orders reciepts\r\n");

    assert_matches(get_summary(cluster),
                   LINES("queue \"receipts\": 3 added, 3 outstanding; no GETJOB for this queue, "
                         "only for \"reciepts\", \"orders\"",
                         "queue \"orders\": 1 added, 1 outstanding", "leftover D-* in queue \"orders\": *"));
    assert_int_equal(count_occurrences(get_report(cluster), "in queue \"receipts\" (first of 3"), 1);
}

TEST(summary_does_not_blame_freeze_for_unrequested_job, struct mockd *cluster)
{
    run_passing_steps(cluster, LINES("produce A queue=mail", "wait 1s", "freeze A"));

    assert_matches(get_summary(cluster),
                   LINES("queue *; no GETJOB for this queue", "leftover *: no single cause *"));
}

TEST(summary_does_not_call_queue_unrequested_if_log_truncates_its_name, struct mockd *cluster)
{
    const char *queue = repeated("q", EVENT_WORD_SIZE + 1);

    run_client(cluster, "A", formatted("ADDJOB %s x 0\r\nGETJOB FROM %s\r\n", queue, queue));

    assert_matches(get_summary(cluster), "queue *: 1 added, 1 outstanding\n**");
}

TEST(summary_diagnoses_unrequested_queue_whose_totals_are_omitted, struct mockd *cluster)
{
    enum { QUEUES_SHOWN = 8 };

    for (int i = 0; i < QUEUES_SHOWN; i++)
        run_passing_steps(cluster, LINES(formatted("produce A queue=q%d", i),
                                         formatted("consume A queue=q%d", i), "wait 1s"));
    run_passing_steps(cluster, LINES("produce A queue=last", "wait 1s"));

    assert_matches(get_summary(cluster), "**... 1 more queue omitted\nleftover D-* in queue \"last\": *\n");
}

TEST(summary_does_not_call_queue_unrequested_if_log_is_truncated, struct mockd *cluster)
{
    cluster->log.half_size_max = TINY_CAPACITY_BYTES;
    run_client(cluster, "A", "GETJOB NOHANG FROM mail\r\n");
    send_many_requests(cluster);
    run_client(cluster, "A", "ADDJOB mail x 0 REPLICATE 1\r\n");

    assert_matches(get_summary(cluster), "queue \"mail\": 1 added, 1 outstanding\n**");
}

TEST(summary_has_room_for_cause_of_missing_binary_job, struct mockd *cluster)
{
    run_passing_steps(cluster, "fault A on ADDJOB : close");
    run_client(cluster, "A", formatted("ADDJOB mail \"%s\" 0\r\n", repeated("\\xff", 100)));

    assert_matches(get_summary(cluster), "**\nnote A.1: ADDJOB mail * (fault A on ADDJOB : close)*\n");
}

TEST(summary_lists_first_hits_with_their_faults, struct mockd *cluster)
{
    run_passing_steps(cluster, "fault A on AUTH : delay 1ms\n"
                               "fault A on CONFIG : error \"-ERR no\"\n"
                               "fault B on QLEN : skew here +1s\n"
                               "fault B on PING always : delay 1ms");
    run_client(cluster, "A", SETNAME("admin") "AUTH hunter2\r\nCONFIG SET requirepass hunter2\r\n");
    run_client(cluster, "B", "QLEN mail\r\nPING\r\nPING\r\nPING\r\n");

    assert_matches(get_summary(cluster), "no job*\n"
                                         "*fault A on AUTH : delay 1ms*A.1: AUTH *\n"
                                         "*fault A on CONFIG*A.1: CONFIG SET requirepass *\n"
                                         "*fault B on QLEN : skew here +1s*B.1: QLEN mail\n"
                                         "*fault B on PING*B.1: PING\n"
                                         "... 2 more hits*\n"
                                         "note A.1: AUTH was rejected *\n"
                                         "client A.1 is named admin\n");
    assert_not_contains(get_summary(cluster), "hunter2");
}

TEST(summary_omits_only_idle_workers, struct mockd *cluster)
{
    run_passing_steps(cluster, LINES("produce A queue=mail replicate=1", "wait 1s", "partition A | B"));
    run_client(cluster, "B", SETNAME("texter") "GETJOB FROM sms\r\n");
    run_client(cluster, "B", SETNAME("mailer") "GETJOB FROM mail\r\n");

    assert_matches(get_summary(cluster), "**\nnote B.2: GETJOB*\nclient B.2 is named mailer\n");
    assert_not_contains(get_summary(cluster), "B.1");
    assert_contains(get_report(cluster), "note B.1: GETJOB");
}

TEST(summary_includes_worker_with_requests_behind_getjob, struct mockd *cluster)
{
    run_client(cluster, "A", "GETJOB FROM sms\r\nGETJOB FROM mail\r\n");

    assert_matches(get_summary(cluster), "**note A.1: GETJOB*wait behind*\n**");
}

TEST(summary_shortens_long_lines, struct mockd *cluster)
{
    enum { WORD_BYTES = 2000, SUMMARY_LINES = 4 };
    const char *name = repeated("1", WORD_BYTES);
    const char *queue = repeated("2", WORD_BYTES);
    const char *body = repeated("3", WORD_BYTES);

    run_passing_steps(cluster, "fault A on ADDJOB : delay 1ms");
    run_client(cluster, "A", formatted("CLIENT SETNAME %s\r\nADDJOB %s %s 0 TTL 1\r\n", name, queue, body));
    run_passing_steps(cluster, "wait 3s");

    assert_matches(get_summary(cluster),
                   LINES("queue *: 1 added*", "*ADDJOB* 0 TTL 1", "lost *...", "client A.1 *..."));
    assert_in_range(strlen(get_summary(cluster)), 0, SUMMARY_LINES * LINE_BYTES_MAX);
}

TEST(summary_reports_missing_evidence, struct mockd *cluster)
{
    struct mockd_conn *worker = connect_client(cluster, "A");

    cluster->log.half_size_max = TINY_CAPACITY_BYTES;
    run_passing_steps(cluster, "fault A on QLEN : delay 1ms");
    send_and_wait(cluster, worker, "GETJOB FROM mail\r\n");
    assert_not_contains(get_summary(cluster), "too old");

    /* These requests push the first fault and the blocked GETJOB out of the log. */
    send_many_requests(cluster);
    run_client(cluster, "A", "QLEN mail\r\n");
    run_passing_steps(cluster, "fault A on GETJOB : close");
    assert_matches(get_summary(cluster), LINES("no job*", "*too old*", "*fault that predates*A.2: QLEN mail",
                                               "*fault A on GETJOB*A.1: *request that predates*"));
}

TEST(summary_reports_incomplete_scenario, struct mockd *cluster)
{
    send_many_requests(cluster);
    assert_not_contains(get_summary(cluster), "replay");

    cluster->recording->size_max = TINY_CAPACITY_BYTES;
    send_many_requests(cluster);
    assert_contains(get_summary(cluster), "may not replay");
}

RUN_TESTS
