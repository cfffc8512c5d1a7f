/* SPDX-License-Identifier: MIT */
/* Tests the automatic clock (`mockd --clock auto`) using in-memory connections and simulated real time. */
#include "mockd/cluster/auto_clock.h"
#include "mockd/cluster/cluster.h"
#include "mockd/cluster/ledger.h"
#include "mockd/conn/loop.h"
#include "mockd/node/queue.h"
#include "mockd/why/why.h"
#include "tests/support/oldest_job.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define RETRY_S 300

struct fixture {
    struct loop *loop;
    struct mockd *cluster;
    int64_t real_us;
    struct mockd_conn *worker; /* client processing a job that is retried after RETRY_S seconds */
    struct mockd_conn *other;  /* client blocked in GETJOB */
    char log[128];             /* most recent "time waits" event */
    int log_count;             /* number of "time waits" events */
    int abandoned_count;       /* number of "time stops waiting" events */
};

static void on_event(void *ctx, const char *line)
{
    struct fixture *f = ctx;

    if (strstr(line, "time stops waiting") != NULL)
        f->abandoned_count++;
    if (strstr(line, "time waits") == NULL)
        return;
    snprintf(f->log, sizeof(f->log), "%s", strstr(line, "time waits"));
    f->log_count++;
}

/* Runs the cluster for `duration_us` of simulated real time. */
static void serve(struct fixture *f, int64_t duration_us)
{
    int64_t end_us = f->real_us + duration_us;

    while (f->real_us < end_us) {
        int64_t wake_at_us = loop_run_once(f->cluster->loop, f->real_us);

        if (wake_at_us > f->real_us)
            f->real_us = wake_at_us < end_us ? wake_at_us : end_us;
    }
}

static void send_text(struct mockd_conn *conn, const char *line)
{
    assert_int_equal(mockd_send(conn, line, strlen(line)), strlen(line));
}

static double elapsed_s(const struct fixture *f)
{
    return (double)(mockd_now_us(f->cluster) - MOCKD_EPOCH_US) / 1e6;
}

static int setup(void **state)
{
    struct fixture *f = calloc(1, sizeof(*f));
    struct mockd_options options = {.nodes = 2,
                                    .clock = MOCKD_CLOCK_AUTO,
                                    .config = "appendonly yes",
                                    .track_jobs = true,
                                    .on_event = on_event,
                                    .event_ctx = f};
    char reply[256] = "";

    f->real_us = 1000000; /* the loop treats a real time of 0 as unset */
    f->loop = loop_new();
    f->cluster = cluster_new(&(struct cluster_options){.options = options, .loop = f->loop});
    f->worker = mockd_connect(f->cluster, "A.worker");
    f->other = mockd_connect(f->cluster, "B.other");
    send_text(f->worker, "ADDJOB q body 0 RETRY 300 REPLICATE 2\r\nGETJOB FROM q\r\n");
    serve(f, 1000);
    mockd_recv(f->worker, reply, sizeof(reply) - 1);
    assert_contains(reply, "\r\nbody\r\n");
    send_text(f->other, "GETJOB FROM q\r\n");
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    mockd_free(f->cluster);
    loop_free(f->loop);
    free(f);
    return 0;
}

#define SET_UP    setup
#define TEAR_DOWN teardown

/* Makes the worker send a command such as NACK for its job. */
static void send_job_command(struct fixture *f, const char *command)
{
    char id[JOB_ID_SIZE + 1];
    char line[64];

    get_oldest_job_id(f->cluster, id);
    snprintf(line, sizeof(line), "%s %s\r\n", command, id);
    send_text(f->worker, line);
}

static void acknowledge(struct fixture *f)
{
    send_job_command(f, "ACKJOB");
}

/* Asserts that the client gets a reply as soon as the idle timeout of five seconds has passed. */
static void assert_reply_after_idle_timeout(struct fixture *f, struct mockd_conn *conn)
{
    serve(f, 4900000);
    assert_false(mockd_is_readable(conn));
    serve(f, 200000);
    assert_true(mockd_is_readable(conn));
}

/* Nothing distinguishes a stuck worker from a pooled connection that lies idle after a handler has failed. */
TEST(untouched_job_is_redelivered_to_waiting_worker, struct fixture *f)
{
    assert_reply_after_idle_timeout(f, f->other);
}

TEST(clock_runs_in_real_time_after_working, struct fixture *f)
{
    send_job_command(f, "WORKING");
    serve(f, 200000000);

    assert_false(mockd_is_readable(f->other));
    assert_true(elapsed_s(f) > 199.9 && elapsed_s(f) < 200.1);
    assert_string_equal(f->log, "time waits for A.worker");
    assert_int_equal(f->log_count, 1);
}

/* RETRY must still expire in real time, or steady traffic would starve the blocked client. */
TEST(steady_traffic_does_not_prevent_redelivery, struct fixture *f)
{
    struct mockd_conn *third = mockd_connect(f->cluster, "B");

    for (int s = 0; s < RETRY_S - 1; s++) {
        send_text(third, "PING\r\n");
        serve(f, 1000000);
    }
    assert_false(mockd_is_readable(f->other));

    serve(f, 2000000);
    assert_true(mockd_is_readable(f->other));
}

TEST(clock_skips_after_sender_of_working_disconnects, struct fixture *f)
{
    send_job_command(f, "WORKING");
    serve(f, 60000000);
    mockd_close(f->worker);
    assert_reply_after_idle_timeout(f, f->other);
}

TEST(clock_skips_after_node_of_worker_crashes, struct fixture *f)
{
    assert_int_equal(mockd_step(f->cluster, "crash A", NULL), 0);
    assert_reply_after_idle_timeout(f, f->other);
}

TEST(working_on_new_connection_prevents_skip, struct fixture *f)
{
    mockd_close(f->worker);
    f->worker = mockd_connect(f->cluster, "B.again");
    send_job_command(f, "WORKING");
    serve(f, 60000000);
    assert_false(mockd_is_readable(f->other));
    assert_string_equal(f->log, "time waits for B.again");

    mockd_close(f->worker);
    assert_reply_after_idle_timeout(f, f->other);
}

TEST(pipeline_is_executed_although_client_has_closed, struct fixture *f)
{
    struct mockd_conn *producer = mockd_connect(f->cluster, "A");

    for (int i = 0; i < 20; i++)
        send_text(producer, "ADDJOB r body 0 ASYNC\r\n");
    mockd_close(producer);
    serve(f, 1000);

    assert_int_equal(mockd_step(f->cluster, "expect A ADDJOB x21", NULL), 0); /* including that of setup */
}

TEST(client_traffic_resets_idle_timeout, struct fixture *f)
{
    mockd_close(f->worker);
    serve(f, 4000000);
    send_text(mockd_connect(f->cluster, "B"), "PING\r\n");
    assert_reply_after_idle_timeout(f, f->other);
}

/* The clock must not skip past the time at which GETJOB times out. */
TEST(clock_skips_to_getjob_timeout, struct fixture *f)
{
    struct mockd_conn *third = mockd_connect(f->cluster, "B");

    acknowledge(f);
    send_text(third, "GETJOB TIMEOUT 60000 FROM nothing\r\n");
    assert_reply_after_idle_timeout(f, third);
    assert_true(elapsed_s(f) >= 60 && elapsed_s(f) < 61);
}

TEST(clock_does_not_skip_for_client_that_needs_a_job, struct fixture *f)
{
    acknowledge(f);
    serve(f, 20000000);
    assert_true(elapsed_s(f) < 21);
}

TEST(clock_does_not_skip_while_queued_job_may_expire, struct fixture *f)
{
    struct mockd_conn *third = mockd_connect(f->cluster, "B");

    acknowledge(f);
    send_text(f->worker, "ADDJOB unread body 0 TTL 600\r\n");
    send_text(third, "GETJOB TIMEOUT 60000 FROM nothing\r\n");
    serve(f, 50000000);
    assert_false(mockd_is_readable(third));
}

/* The program may be about to heal the partition. */
TEST(clock_does_not_skip_while_unreachable_job_may_expire, struct fixture *f)
{
    acknowledge(f);
    serve(f, 1000);
    assert_int_equal(mockd_step(f->cluster, "partition A | B", NULL), 0);
    send_text(f->worker, "ADDJOB q body 0 REPLICATE 1 TTL 600\r\n");
    serve(f, 20000000);
    assert_true(elapsed_s(f) < 21);
}

TEST(nack_ends_attempt, struct fixture *f)
{
    struct mockd_conn *third = mockd_connect(f->cluster, "B");

    /* The job moves to the other client, which leaves without acknowledging it. */
    send_job_command(f, "NACK");
    serve(f, 6000000);
    assert_true(mockd_is_readable(f->other));
    mockd_close(f->other);

    send_text(third, "GETJOB FROM q\r\n");
    assert_reply_after_idle_timeout(f, third);
    assert_int_equal(f->abandoned_count, 1); /* only the other client's attempt */
}

/* A client with a connection pool may use a different node for each command. */
TEST(nack_on_other_node_ends_attempt, struct fixture *f)
{
    struct mockd_conn *third = mockd_connect(f->cluster, "A");

    mockd_close(f->other);
    f->worker = mockd_connect(f->cluster, "B");
    send_job_command(f, "NACK");
    send_text(third, "GETJOB TIMEOUT 60000 FROM nothing\r\n");
    assert_reply_after_idle_timeout(f, third);
    assert_int_equal(f->abandoned_count, 0);
}

TEST(ack_on_unreachable_node_ends_attempt, struct fixture *f)
{
    struct mockd_conn *third = mockd_connect(f->cluster, "A");

    assert_int_equal(mockd_step(f->cluster, "partition A | B", NULL), 0);
    f->worker = mockd_connect(f->cluster, "B");
    acknowledge(f);
    send_text(third, "GETJOB TIMEOUT 60000 FROM nothing\r\n");
    assert_reply_after_idle_timeout(f, third);
    assert_int_equal(f->abandoned_count, 0);
}

TEST(redelivery_by_other_node_ends_attempt, struct fixture *f)
{
    struct mockd_conn *third = mockd_connect(f->cluster, "B");

    /* The skew makes B requeue the job first. Its client then leaves without acknowledging it. */
    assert_int_equal(mockd_step(f->cluster, "skew B +298s", NULL), 0);
    serve(f, 6000000);
    assert_true(mockd_is_readable(f->other));
    mockd_close(f->other);

    send_text(third, "GETJOB FROM q\r\n");
    assert_reply_after_idle_timeout(f, third);
    assert_int_equal(f->abandoned_count, 1); /* only the other client's attempt */
}

TEST(requeue_on_node_of_worker_ends_attempt, struct fixture *f)
{
    struct mockd_conn *third = mockd_connect(f->cluster, "A");

    mockd_close(f->other);
    send_job_command(f, "ENQUEUE");
    send_text(third, "GETJOB TIMEOUT 60000 FROM nothing\r\n");
    assert_reply_after_idle_timeout(f, third);
    assert_int_equal(f->abandoned_count, 0);
}

/* The worker's handler has failed, and it leaves the job to RETRY. */
TEST(failed_job_is_redelivered_to_same_worker, struct fixture *f)
{
    mockd_close(f->other);
    serve(f, 60000000);
    send_text(f->worker, "GETJOB FROM q\r\n");
    assert_reply_after_idle_timeout(f, f->worker);
}

/* Asserts that the job has been redelivered, and returns true if `why` attributes that to a skip. */
static bool is_skip_blamed(struct fixture *f)
{
    struct buffer diagnosis = {0};
    bool is_blamed;

    why_explain(f->cluster, bytes_of(""), &diagnosis);
    assert_contains(buffer_bytes(&diagnosis).data, "duplicate D-");
    is_blamed = strstr(diagnosis.data, "idle timeout") != NULL;
    buffer_fini(&diagnosis);
    return is_blamed;
}

TEST(diagnosis_explains_redelivery_of_abandoned_job, struct fixture *f)
{
    assert_reply_after_idle_timeout(f, f->other);
    assert_true(is_skip_blamed(f));
}

/* The cluster cannot tell a failed handler from a worker that acknowledges the wrong job. */
TEST(diagnosis_of_abandoned_job_states_only_missing_ackjob, struct fixture *f)
{
    struct buffer diagnosis = {0};

    send_text(f->worker, "ACKJOB D-00000000-000000000000000000000000-05a1\r\n");
    assert_reply_after_idle_timeout(f, f->other);

    why_explain(f->cluster, bytes_of(""), &diagnosis);
    assert_contains(buffer_bytes(&diagnosis).data, "no ACKJOB");
    assert_not_contains(diagnosis.data, "failed");
    buffer_fini(&diagnosis);
}

/* The worker may be alive, and open a connection for each command. */
TEST(diagnosis_blames_skip_although_worker_has_disconnected, struct fixture *f)
{
    mockd_close(f->worker);
    assert_reply_after_idle_timeout(f, f->other);
    assert_true(is_skip_blamed(f));
}

/* A pool closes its surplus connections. */
TEST(diagnosis_says_why_working_did_not_prevent_skip, struct fixture *f)
{
    struct buffer diagnosis = {0};

    send_job_command(f, "WORKING");
    mockd_close(f->worker);
    assert_reply_after_idle_timeout(f, f->other);

    why_explain(f->cluster, bytes_of(""), &diagnosis);
    assert_contains(buffer_bytes(&diagnosis).data, "the connection that sent WORKING had closed");
    buffer_fini(&diagnosis);
}

TEST(diagnosis_blames_crash_rather_than_skip, struct fixture *f)
{
    assert_int_equal(mockd_step(f->cluster, "crash A", NULL), 0);
    assert_reply_after_idle_timeout(f, f->other);
    assert_false(is_skip_blamed(f));
}

/* WORKING for another job makes RETRY elapse in real time. */
TEST(diagnosis_does_not_blame_skip_that_never_happened, struct fixture *f)
{
    struct mockd_conn *third = mockd_connect(f->cluster, "A");
    char id[JOB_ID_SIZE + 2] = {0};
    char line[128];

    send_text(third, "ADDJOB r body 0 RETRY 1000 ASYNC\r\n");
    serve(f, 1000);
    assert_int_equal(mockd_recv(third, id, JOB_ID_SIZE + 1), JOB_ID_SIZE + 1);
    snprintf(line, sizeof(line), "GETJOB FROM r\r\nWORKING %s\r\n", id + 1);
    send_text(third, line);

    serve(f, (RETRY_S + 1) * INT64_C(1000000));
    assert_false(is_skip_blamed(f));
}

/* Returns true if a `drain` could skip. */
static bool may_skip(struct fixture *f)
{
    return auto_clock_get_limit(f->cluster->auto_clock).at_us != 0;
}

/* Polls once a second, each time on a new connection. Returns true if a `drain` could then skip. */
static bool may_skip_after_polls(struct fixture *f, int count)
{
    for (int i = 0; i < count; i++) {
        struct mockd_conn *poller = mockd_connect(f->cluster, "A");

        send_text(poller, "GETJOB NOHANG FROM q\r\n");
        serve(f, 1000000);
        mockd_close(poller);
    }
    return may_skip(f);
}

TEST(polls_on_any_connection_end_quiet_period, struct fixture *f)
{
    mockd_close(f->other);
    assert_false(may_skip_after_polls(f, 5));
    assert_true(may_skip_after_polls(f, 1));
}

TEST(lone_slow_worker_keeps_job, struct fixture *f)
{
    mockd_close(f->other);
    serve(f, 60000000);
    assert_false(may_skip(f));
}

/* The worker fetches until the queue is empty, and then processes the batch. */
TEST(worker_keeps_job_after_single_empty_poll, struct fixture *f)
{
    mockd_close(f->other);
    may_skip_after_polls(f, 1);
    serve(f, 60000000);
    assert_false(may_skip(f));
}

/* The worker may still acknowledge the job on a new connection. */
TEST(job_stays_in_progress_when_its_node_restarts, struct fixture *f)
{
    assert_int_equal(mockd_step(f->cluster, "crash A\nrestart A", NULL), 0);
    assert_false(may_skip_after_polls(f, 4));
}

/* The worker cannot tell that the job is lost, and its ACKJOB will still complete it. */
TEST(job_stays_in_progress_when_its_last_copy_is_gone, struct fixture *f)
{
    send_text(mockd_connect(f->cluster, "A"), "DEBUG FLUSHALL\r\n");
    send_text(mockd_connect(f->cluster, "B"), "DEBUG FLUSHALL\r\n");
    serve(f, 1000);

    assert_int_equal(f->cluster->ledger->totals.awaiting_late_ack, 1);
    assert_false(may_skip_after_polls(f, 4));
}

TEST(job_stays_in_progress_after_requeue_on_other_node, struct fixture *f)
{
    mockd_close(f->other);
    assert_int_equal(mockd_step(f->cluster, "partition A | B\nskew B +299s", NULL), 0);
    serve(f, 3000000);

    assert_non_null(queue_find(f->cluster->processes[1].node, bytes_of("q")));
    assert_false(may_skip(f));
}

TEST(acknowledged_job_is_not_in_progress_after_requeue_on_other_node, struct fixture *f)
{
    mockd_close(f->other);
    assert_int_equal(mockd_step(f->cluster, "partition A | B", NULL), 0);
    acknowledge(f);
    serve(f, (RETRY_S + 1) * INT64_C(1000000));

    assert_int_equal(f->cluster->ledger->totals.in_state[LEDGER_OUTSTANDING], 1);
    assert_true(may_skip(f));
}

/* The clock logs each record that it gives up on, so the log shows whether heartbeats accumulate. */
TEST(working_replaces_earlier_record_of_job, struct fixture *f)
{
    for (int i = 0; i < 3; i++)
        send_job_command(f, "WORKING");
    mockd_close(f->worker);

    assert_reply_after_idle_timeout(f, f->other);
    assert_int_equal(f->abandoned_count, 1);
}

/* The worker needs time to reconnect, or a skip could use up the RETRY time of the next delivery too. */
TEST(job_is_in_progress_although_reply_was_lost, struct fixture *f)
{
    acknowledge(f);
    serve(f, 1000);
    assert_int_equal(mockd_step(f->cluster, "fault A on GETJOB : execute-then reset", NULL), 0);
    send_text(f->worker, "ADDJOB r body 0 ASYNC\r\nGETJOB FROM r\r\n");
    serve(f, 1000);

    assert_false(may_skip_after_polls(f, 4));
    assert_true(may_skip_after_polls(f, 2));
}

/* Without a `drain`, a skip would surprise a test that merely sleeps. */
TEST(polls_alone_do_not_cause_skip, struct fixture *f)
{
    mockd_close(f->other);
    may_skip_after_polls(f, 20);
    assert_true(elapsed_s(f) < 21);
}

/* The job may be waiting its turn behind others that were prefetched. */
TEST(acknowledgment_of_any_job_restarts_quiet_period, struct fixture *f)
{
    struct mockd_conn *third = mockd_connect(f->cluster, "A");

    for (int i = 0; i < 5; i++) {
        assert_false(may_skip_after_polls(f, 4));
        send_text(third, "ACKJOB D-00000000-000000000000000000000000-05a1\r\n");
    }
}

TEST(polling_worker_keeps_job_after_working, struct fixture *f)
{
    send_job_command(f, "WORKING");
    assert_false(may_skip_after_polls(f, 60));
}

TEST(worker_keeps_job_after_later_sender_of_working_disconnects, struct fixture *f)
{
    struct mockd_conn *third = mockd_connect(f->cluster, "A");
    char id[JOB_ID_SIZE + 2] = {0};
    char line[128];

    send_job_command(f, "WORKING");
    send_text(third, "ADDJOB r body 0 ASYNC\r\n");
    serve(f, 1000);
    assert_int_equal(mockd_recv(third, id, JOB_ID_SIZE + 1), JOB_ID_SIZE + 1);
    snprintf(line, sizeof(line), "GETJOB FROM r\r\nWORKING %s\r\n", id + 1);
    send_text(third, line);
    mockd_close(third);

    assert_false(may_skip_after_polls(f, 10));
    assert_false(mockd_is_readable(f->other));
}

TEST(working_on_temporary_connection_only_restarts_quiet_period, struct fixture *f)
{
    assert_false(may_skip_after_polls(f, 4));
    send_job_command(f, "WORKING");
    mockd_close(f->worker);

    assert_false(may_skip_after_polls(f, 4));
    assert_true(may_skip_after_polls(f, 2));
}

TEST(outage_begins_in_real_time, struct fixture *f)
{
    acknowledge(f);
    serve(f, 1000);
    assert_int_equal(mockd_step(f->cluster, "crash B for 2m", NULL), 0);
    assert_false(may_skip_after_polls(f, 4));
    assert_true(may_skip_after_polls(f, 2));

    assert_int_equal(mockd_step(f->cluster, "fault A on PING : close for 1500ms", NULL), 0);
    assert_false(may_skip_after_polls(f, 1));
    assert_true(may_skip_after_polls(f, 1));

    assert_int_equal(mockd_step(f->cluster, "partition A | B for 2m", NULL), 0);
    assert_true(may_skip(f));
}

TEST(brief_outage_does_not_shorten_earlier_one, struct fixture *f)
{
    acknowledge(f);
    serve(f, 1000);
    assert_int_equal(mockd_step(f->cluster, "crash B for 2m", NULL), 0);
    assert_int_equal(mockd_step(f->cluster, "freeze A for 100ms", NULL), 0);
    assert_false(may_skip_after_polls(f, 4));
    assert_true(may_skip_after_polls(f, 2));
}

/* A restarted node reuses client IDs. */
TEST(client_of_restarted_node_does_not_inherit_job, struct fixture *f)
{
    send_job_command(f, "WORKING");
    serve(f, 1000);
    assert_int_equal(mockd_step(f->cluster, "crash A\nrestart A", NULL), 0);
    f->worker = mockd_connect(f->cluster, "A.new");
    serve(f, 5100000);
    assert_true(elapsed_s(f) > RETRY_S - 1);
}

TEST(clock_skips_once_expiring_job_has_left_queue, struct fixture *f)
{
    struct mockd_conn *third = mockd_connect(f->cluster, "B");

    acknowledge(f);
    send_text(f->worker, "ADDJOB unread long 0\r\n");
    send_text(third, "GETJOB TIMEOUT 600000 FROM nothing\r\n");
    assert_reply_after_idle_timeout(f, third);

    third = mockd_connect(f->cluster, "B");
    send_text(f->worker, "ADDJOB unread short 0 TTL 20\r\n");
    send_text(third, "GETJOB TIMEOUT 600000 FROM nothing\r\n");
    serve(f, 19000000);
    assert_false(mockd_is_readable(third));
    serve(f, 3000000);
    assert_true(mockd_is_readable(third));
}

TEST(earliest_expiry_on_any_node_limits_skip, struct fixture *f)
{
    acknowledge(f);
    send_text(f->worker, "ADDJOB unread sooner 0 TTL 4600 REPLICATE 1\r\n");
    send_text(mockd_connect(f->cluster, "B"), "ADDJOB unread later 0 TTL 5600 REPLICATE 1\r\n");
    serve(f, 1000);

    assert_in_range(auto_clock_get_limit(f->cluster->auto_clock).at_us - MOCKD_EPOCH_US, 999000000,
                    1001000000);
}

TEST(clock_skips_for_job_that_reappears_during_silence, struct fixture *f)
{
    acknowledge(f);
    send_text(f->worker, "ADDJOB q body 0 REPLICATE 1 DELAY 600\r\n");
    serve(f, 1000);
    assert_int_equal(mockd_step(f->cluster, "stop A for 10s", NULL), 0);
    serve(f, 9000000);
    assert_false(mockd_is_readable(f->other));

    serve(f, 4000000);
    assert_true(mockd_is_readable(f->other));
}

/* mockd_server_step runs a step between two iterations of the loop, which may be far apart. */
TEST(sync_moves_clock_up_to_next_timer, struct fixture *f)
{
    int64_t next_us = clock_next_deadline_us(f->cluster->clock);

    loop_sync_clock(f->loop, f->real_us + 60000000);
    assert_int_equal(mockd_now_us(f->cluster), (next_us - 1) / 1000 * 1000); /* in whole milliseconds */

    f->real_us += 60000000;
    serve(f, 1000);
    assert_true(elapsed_s(f) > 59.99 && elapsed_s(f) < 60.01);
}

TEST(job_whose_reply_is_withheld_is_redelivered, struct fixture *f)
{
    static const char *const faults[] = {"fault A on GETJOB : late", "fault A on GETJOB : execute-then hang"};

    acknowledge(f);
    FOR_EACH_ROW (i, faults) {
        struct mockd_conn *third = mockd_connect(f->cluster, "A");

        assert_int_equal(mockd_step(f->cluster, faults[i], NULL), 0);
        send_text(mockd_connect(f->cluster, "A"), "ADDJOB r body 0 REPLICATE 1\r\nGETJOB FROM r\r\n");
        serve(f, 1000);
        send_text(third, "GETJOB FROM r\r\n");
        assert_reply_after_idle_timeout(f, third);
        mockd_close(third);
        send_text(f->worker, "DEBUG FLUSHALL\r\n");
        serve(f, 1000);
    }
}

/* A frozen node cannot deliver its job, so a skip would never unblock the client. */
TEST(clock_ignores_jobs_on_frozen_node, struct fixture *f)
{
    acknowledge(f);
    send_text(f->worker, "ADDJOB r body 0 REPLICATE 1\r\n");
    serve(f, 1000);
    assert_int_equal(mockd_step(f->cluster, "freeze A", NULL), 0);
    send_text(mockd_connect(f->cluster, "B"), "GETJOB FROM r\r\n");
    serve(f, 10000000);

    assert_true(elapsed_s(f) < 11);
}

TEST(continuous_traffic_does_not_prolong_fault, struct fixture *f)
{
    struct mockd_conn *third = mockd_connect(f->cluster, "A.third");

    mockd_close(f->other);
    serve(f, 1000);
    assert_int_equal(mockd_step(f->cluster, "crash B for 1s", NULL), 0);
    for (int i = 0; i < 10100; i++) {
        send_text(third, "PING\r\n");
        f->real_us += 100;
        loop_run_once(f->cluster->loop, f->real_us);
    }
    assert_non_null(mockd_connect(f->cluster, "B"));
}

/* The delay must elapse in real time so that a shorter client timeout can expire first. */
TEST(reply_delay_elapses_in_real_time, struct fixture *f)
{
    struct mockd_conn *third = mockd_connect(f->cluster, "A.third");

    assert_int_equal(mockd_step(f->cluster, "fault A on PING : delay 300ms", NULL), 0);
    send_text(third, "PING\r\n");
    serve(f, 290000);
    assert_false(mockd_is_readable(third));

    serve(f, 20000);
    assert_true(mockd_is_readable(third));
}

RUN_TESTS
