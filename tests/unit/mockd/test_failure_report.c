/* SPDX-License-Identifier: MIT */
/* Tests that the report for a failed test stays short without hiding what matters. */
#include "mockd/cluster/recording.h"
#include "mockd/conn/session.h"
#include "mockd/steps/step.h"
#include "tests/support/test.h"
#include "tests/support/wildcard.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SECONDS INT64_C(1000000)

struct fixture {
    struct mockd *cluster;
    struct buffer report;
};

static int setup(void **state)
{
    struct fixture *f = xcalloc(1, sizeof(*f));

    f->cluster = mockd_new(&(struct mockd_options){
        .nodes = 2, .record = true, .allow_unfinished = true, .on_event = ignore_event});
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    mockd_free(f->cluster);
    buffer_fini(&f->report);
    free(f);
    return 0;
}

#define SET_UP    setup
#define TEAR_DOWN teardown

static void run_steps(struct fixture *f, const char *steps)
{
    assert_int_equal(mockd_step(f->cluster, steps, NULL), 0);
}

/* Sends the requests, and runs the cluster for 200 ms. */
static void send_text(struct fixture *f, struct mockd_conn *conn, const char *requests)
{
    assert_int_equal(mockd_send(conn, requests, strlen(requests)), strlen(requests));
    assert_int_equal(mockd_advance(f->cluster, SECONDS / 5), 0);
}

static const char *get_report(struct fixture *f)
{
    f->report.size = 0;
    failure_report_write(f->cluster, &f->report);
    return f->report.data;
}

TEST(lost_jobs_come_first_and_omissions_are_counted, struct fixture *f)
{
    run_steps(f, "produce A queue=left count=30 replicate=1\n"
                 "produce A queue=twice count=5 replicate=1 retry=5s\n"
                 "consume A queue=twice count=10 ack=no\n"
                 "wait 1s\n"
                 "produce A queue=lost count=68 replicate=1 ttl=1s\n"
                 "wait 6s");
    send_text(f, mockd_connect(f->cluster, "B.w"), "GETJOB FROM other\r\n");

    const char *report = get_report(f);

    assert_matches(report, "lost D-**\n... 64 more lost*\nduplicate D-**\n... 1 more duplicate *\n"
                           "leftover D-**\n... 26 more leftover*\nnote B.w: **");
    assert_int_equal(count_occurrences(report, "lost D-"), 4);
    assert_not_contains(report, "not replayable");
}

TEST(backlog_does_not_hide_other_queues, struct fixture *f)
{
    run_steps(f, "produce A queue=app:1 count=10\nwait 1s\nproduce A queue=app:2 count=3\nwait 1s\n"
                 "produce A queue=a\nproduce A queue=b\nproduce A queue=c\nproduce A queue=d\nwait 1s");

    const char *report = get_report(f);

    assert_int_equal(count_occurrences(report, "in queue \"app:1\""), 4);
    assert_int_equal(count_occurrences(report, "in queue \"app:2\""), 1);
    assert_contains(report, "... 9 more leftover");
}

TEST(lost_jobs_are_counted_after_log_is_truncated, struct fixture *f)
{
    f->cluster->log.half_size_max = 1000;
    run_steps(f, "produce A queue=q count=68 replicate=1 ttl=1s\nwait 3s");
    assert_matches(get_report(f), "*too old*: 68\n**");
}

TEST(unread_requests_omit_passwords, struct fixture *f)
{
    run_steps(f, "freeze A");
    send_text(f, mockd_connect(f->cluster, "A.w"), "AUTH hush\r\n");
    send_text(f, mockd_connect(f->cluster, "A.v"), "QLEN mail\r\n");
    session_log_unread(&f->cluster->log, "B", "B.w", true, bytes_of("CONFIG SET requirepass hush\r\n"));

    const char *report = get_report(f);

    assert_contains(report, "A.w waits with AUTH (password)\n");
    assert_contains(report, "A.v waits with \"QLEN\" \"mail\"\n");
    assert_contains(report, "B.w refused with CONFIG SET requirepass (password)\n");
    assert_not_contains(report, "hush");
}

TEST(repeated_polls_are_omitted, struct fixture *f)
{
    struct mockd_conn *workers[] = {mockd_connect(f->cluster, "A.w"), mockd_connect(f->cluster, "B.w")};

    send_text(f, workers[0], "ADDJOB sms hello 0\r\n");
    for (int round = 0; round < 100; round++) {
        if (round == 50)
            run_steps(f, "fault A on GETJOB after 10 : delay 1ms");
        for (size_t i = 0; i < ARRAY_LEN(workers); i++)
            send_text(f, workers[i], "PING\r\nGETJOB TIMEOUT 10 FROM mail\r\n");
    }

    const char *report = get_report(f);
    char *exact = mockd_transcript(f->cluster);

    /* The step and the poll that the fault hit each start a new series. */
    assert_int_equal(count_occurrences(report, "A.w> GETJOB"), 4);
    assert_int_equal(count_occurrences(report, "B.w> GETJOB"), 3);
    assert_int_equal(count_occurrences(report, "> PING"), 6);
    assert_matches(report, "**not replayable**omitted: 387\n**# Hit by**");
    assert_contains(report, " queued by GOTJOB");
    assert_not_contains(report, "NEEDJOBS");

    assert_int_equal(count_occurrences(exact, "> GETJOB"), 200);
    free(exact);
}

/* The test waits for its own condition on new connections, and the worker's TIMEOUT keeps changing. */
TEST(repeated_queries_do_not_interrupt_series_of_polls, struct fixture *f)
{
    struct mockd_conn *worker = mockd_connect(f->cluster, "A.w");

    send_text(f, worker, "ADDJOB sms hello 0 DELAY 10\r\n");
    for (int round = 1; round <= 50; round++) {
        struct mockd_conn *test = mockd_connect(f->cluster, "A");
        char poll[64];

        snprintf(poll, sizeof(poll), "GETJOB TIMEOUT %d FROM mail\r\n", round);
        send_text(f, worker, poll);
        send_text(f, test, "QLEN sms\r\n");
        mockd_close(test);
    }

    const char *report = get_report(f);

    assert_int_equal(count_occurrences(report, "> GETJOB"), 1);
    assert_int_equal(count_occurrences(report, "> QLEN"), 2); /* before and after the delay */
    assert_not_contains(report, " closed\n");
}

TEST(long_bodies_are_shortened, struct fixture *f)
{
    struct buffer request = {0};

    buffer_printf(&request, "ADDJOB mail %020000d 0 RETRY 7\r\nGETJOB FROM mail\r\n", 0);
    send_text(f, mockd_connect(f->cluster, "A.w"), request.data);
    buffer_fini(&request);

    assert_matches(get_report(f), "**not replayable**A.w> ADDJOB mail 000*000 0 RETRY 7\n**");
    assert_in_range(f->report.size, 0, 3000);
}

TEST(long_test_has_short_report, struct fixture *f)
{
    struct mockd_conn *producer = mockd_connect(f->cluster, "A.w");

    for (int i = 0; i < 500; i++)
        send_text(f, producer, "ADDJOB mail hello 0\r\n");

    assert_contains(get_report(f), "not replayable");
    assert_in_range(count_occurrences(f->report.data, "\n"), 400, 450);
}

/* ---- Client names ---- */

#define SETNAME(name) "CLIENT SETNAME " name "\r\n"

/* Requests that lead to a diagnosis that mentions the client. */
#define HOLD_JOB(queue) "ADDJOB " queue " hello 0\r\nGETJOB FROM " queue "\r\n"

static void run_client(struct fixture *f, const char *node, const char *requests)
{
    send_text(f, mockd_connect(f->cluster, node), requests);
}

static void send_many_requests(struct fixture *f)
{
    struct mockd_conn *conn = mockd_connect(f->cluster, "B");

    for (int i = 0; i < 150; i++)
        send_text(f, conn, "CONFIG SET timeout 0\r\n");
}

TEST(only_mentioned_clients_are_named, struct fixture *f)
{
    struct mockd_conn *first = mockd_connect(f->cluster, "A"); /* A.1 is a prefix of A.10 */

    send_text(f, first, SETNAME("first"));
    for (int i = 2; i <= 9; i++)
        run_client(f, "A", SETNAME("idle"));
    run_client(f, "A", SETNAME("mailer") HOLD_JOB("mail"));
    run_client(f, "B", SETNAME("texter") HOLD_JOB("sms"));
    run_client(f, "B", HOLD_JOB("push"));
    run_client(f, "B.3", HOLD_JOB("fax")); /* a replayed scenario names its clients by number */

    assert_matches(get_report(f),
                   "**B.2**B.3**\nclient A.10 is named mailer\nclient B.1 is named texter\n\n**");
    assert_int_equal(count_occurrences(f->report.data, " is named "), 2);

    send_text(f, first, HOLD_JOB("post"));
    assert_contains(get_report(f), "client A.1 is named first");
}

TEST(client_is_named_even_if_transcript_omits_it, struct fixture *f)
{
    send_many_requests(f);
    run_client(f, "A", SETNAME("mailer") HOLD_JOB("mail"));
    send_many_requests(f);
    assert_contains(get_report(f), "client A.1 is named mailer");
    assert_not_contains(f->report.data, "A.mailer");

    f->cluster->recording->size_max = 1000;
    send_many_requests(f);
    assert_contains(get_report(f), "client A.1 is named mailer");
}

TEST(reused_number_is_named_only_if_names_agree, struct fixture *f)
{
    run_client(f, "A", SETNAME("mailer") HOLD_JOB("mail"));
    run_client(f, "A", SETNAME("texter") HOLD_JOB("sms"));
    run_client(f, "A", HOLD_JOB("push"));
    run_steps(f, "crash A\nrestart A");
    run_client(f, "A.helper", "PING\r\n"); /* has number 1, but is not logged as A.1 */
    run_steps(f, "crash A\nrestart A");
    for (int i = 1; i <= 3; i++)
        run_client(f, "A", SETNAME("mailer"));

    assert_matches(get_report(f), "**A.2**A.3**\nclient A.1 is named mailer\n\n**");
    assert_int_equal(count_occurrences(f->report.data, " is named "), 1);
}

TEST(reused_number_is_not_named_after_first_client_is_evicted, struct fixture *f)
{
    f->cluster->recording->size_max = 1000;
    run_client(f, "A", SETNAME("mailer") HOLD_JOB("mail"));
    run_steps(f, "crash A\nrestart A");
    run_client(f, "A", SETNAME("texter"));
    run_client(f, "B", SETNAME("pusher") HOLD_JOB("push"));
    send_many_requests(f);

    assert_matches(get_report(f), "leftover *A.1**");
    assert_not_contains(f->report.data, "A.1 is named");
    assert_contains(f->report.data, "B.1 is named pusher");
}

/* ---- The summary ---- */

static const char *get_summary(struct fixture *f)
{
    f->report.size = 0;
    failure_summary_write(f->cluster, &f->report);
    return f->report.data;
}

TEST(summary_has_totals_of_first_queues, struct fixture *f)
{
    assert_matches(get_summary(f), "no job*\n");

    run_steps(f, "produce A queue=mail count=3\nconsume A queue=mail count=2\nwait 1s\n"
                 "produce A queue=sms count=4 ttl=1s\nwait 3s");
    assert_matches(get_summary(f), "queue \"mail\": 3 added, 2 completed, 1 outstanding\n"
                                   "queue \"sms\": 4 added, 4 lost\nlost D-*\nlost D-*\n... 2 more lost*\n"
                                   "leftover D-*\n");

    for (int i = 0; i < 20; i++) {
        char step[64];

        snprintf(step, sizeof(step), "produce A queue=q%d\nwait 1s", i);
        run_steps(f, step);
    }
    assert_contains(get_summary(f), "... 14 more queues");
    assert_in_range(count_occurrences(f->report.data, "\n"), 0, 20);
}

TEST(summary_lists_first_hits_with_their_faults, struct fixture *f)
{
    run_steps(f, "fault A on AUTH : delay 1ms\nfault A on CONFIG : error \"-ERR no\"\n"
                 "fault B on QLEN : skew here +1s\nfault B on PING always : delay 1ms");
    run_client(f, "A", SETNAME("admin") "AUTH hunter2\r\nCONFIG SET requirepass hunter2\r\n");
    run_client(f, "B", "QLEN mail\r\nPING\r\nPING\r\nPING\r\n");

    assert_matches(get_summary(f), "no job*\n"
                                   "*fault A on AUTH : delay 1ms*A.1: AUTH *\n"
                                   "*fault A on CONFIG*A.1: CONFIG SET requirepass *\n"
                                   "*fault B on QLEN : skew here +1s*B.1: QLEN mail\n"
                                   "*fault B on PING*B.1: PING\n"
                                   "... 2 more hits*\n"
                                   "note A.1: AUTH was rejected *\n"
                                   "client A.1 is named admin\n");
    assert_not_contains(f->report.data, "hunter2");
}

TEST(summary_omits_only_idle_workers, struct fixture *f)
{
    run_steps(f, "produce A queue=mail replicate=1\nwait 1s\npartition A | B");
    run_client(f, "B", SETNAME("texter") "GETJOB FROM sms\r\n");
    run_client(f, "B", SETNAME("mailer") "GETJOB FROM mail\r\n");

    assert_matches(get_summary(f), "**\nnote B.2: GETJOB*\nclient B.2 is named mailer\n");
    assert_not_contains(f->report.data, "B.1");
    assert_contains(get_report(f), "note B.1: GETJOB");
}

TEST(summary_includes_worker_with_requests_behind_getjob, struct fixture *f)
{
    run_client(f, "A", "GETJOB FROM sms\r\nGETJOB FROM mail\r\n");

    assert_matches(get_summary(f), "**note A.1: GETJOB*wait behind*\n**");
}

TEST(summary_shortens_long_lines, struct fixture *f)
{
    struct buffer requests = {0};

    run_steps(f, "fault A on ADDJOB : delay 1ms");
    buffer_printf(&requests, SETNAME("%02000d") "ADDJOB %02000d %02000d 0 RETRY 7\r\n", 1, 2, 3);
    run_client(f, "A", requests.data);
    buffer_fini(&requests);

    assert_matches(get_summary(f), "queue *: 1 added*\n*ADDJOB* 0 RETRY 7\nleftover *...\nclient A.1 *...\n");
    assert_in_range(f->report.size, 0, 1200);
}

TEST(summary_reports_missing_evidence, struct fixture *f)
{
    struct mockd_conn *worker = mockd_connect(f->cluster, "A");

    f->cluster->log.half_size_max = 1000;
    run_steps(f, "fault A on QLEN : delay 1ms");
    send_text(f, worker, "GETJOB FROM mail\r\n");
    assert_not_contains(get_summary(f), "too old");

    send_many_requests(f);
    run_client(f, "A", "QLEN mail\r\n");
    run_steps(f, "fault A on GETJOB : close");
    assert_matches(get_summary(f), "no job*\n*too old*\n*fault that predates*A.2: QLEN mail\n"
                                   "*fault A on GETJOB*A.1: *request that predates*\n");
}

TEST(summary_reports_incomplete_scenario, struct fixture *f)
{
    send_many_requests(f);
    assert_not_contains(get_summary(f), "replay");

    f->cluster->recording->size_max = 1000;
    send_many_requests(f);
    assert_contains(get_summary(f), "may not replay");
}

RUN_TESTS
