/* SPDX-License-Identifier: MIT */
/* Tests the automatic clock with an idle timeout, using in-memory connections and simulated real time. */
#include "mockd/harness/cluster/auto_clock/auto_clock.h"
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/why/why.h"
#include "mockd/model/node/queue.h"
#include "tests/support/cluster.h"
#include "tests/support/oldest_job.h"

enum {
    RETRY_S = 300,
    IDLE_TIMEOUT_S = 5, /* the clock skips for a blocked client once all clients have been silent this long */
    QUIET_PERIOD_S = 5, /* the clock gives up on jobs in progress once none has been touched for this long */
};

#define UNKNOWN_JOB_ID "D-00000000-000000000000000000000000-05a1"

struct fixture {
    struct loop *loop;
    struct mockd *cluster;
    int64_t real_us;
    struct mockd_conn *worker;      /* client processing a job that is retried after RETRY_S seconds */
    struct mockd_conn *idle_worker; /* client blocked in GETJOB */
    const char *last_wait;          /* most recent "time waits" event */
    int wait_count;                 /* number of "time waits" events */
    int abandoned_count;            /* number of "time stops waiting" events */
};

static void on_event(void *ctx, const char *line)
{
    struct fixture *f = ctx;

    if (strstr(line, "time stops waiting") != NULL)
        f->abandoned_count++;
    if (strstr(line, "time waits") == NULL)
        return;
    f->last_wait = formatted("%s", strstr(line, "time waits"));
    f->wait_count++;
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

static void assert_elapsed_about(const struct fixture *f, int64_t expected_us, int64_t tolerance_us)
{
    assert_true(llabs(get_elapsed_us(f->cluster) - expected_us) < tolerance_us);
}

static void set_up(void **state)
{
    struct fixture *f = new_fixture(state, sizeof(*f));
    struct mockd_options options = {.nodes = 2,
                                    .clock = MOCKD_CLOCK_AUTO,
                                    .idle_timeout_us = IDLE_TIMEOUT_S * SECONDS,
                                    .config = "appendonly yes\nappendfsync always",
                                    .on_event = on_event,
                                    .event_ctx = f};

    f->real_us = 1 * SECONDS; /* the loop treats a real time of 0 as unset */
    f->loop = loop_new();
    f->cluster = cluster_new(&(struct cluster_options){.options = options, .loop = f->loop});
    f->worker = connect_client(f->cluster, "A.worker");
    f->idle_worker = connect_client(f->cluster, "B.other");

    send_text(f->worker, formatted("ADDJOB q body 0 RETRY %d REPLICATE 2\r\nGETJOB FROM q\r\n", RETRY_S));
    serve(f, 1 * MILLISECONDS);
    assert_contains(receive_text(f->worker), "\r\nbody\r\n");
    send_text(f->idle_worker, "GETJOB FROM q\r\n");
}

static void tear_down(void **state)
{
    struct fixture *f = *state;

    mockd_free(f->cluster);
    loop_free(f->loop);
}

/* Makes the worker send a command such as NACK for its job. */
static void send_job_command(struct fixture *f, const char *command)
{
    char id[JOB_ID_SIZE + 1];

    get_oldest_job_id(f->cluster, id);
    send_text(f->worker, formatted("%s %s\r\n", command, id));
}

/* Sends requests on a new connection to `node`, and returns the connection. */
static struct mockd_conn *connect_and_send(struct fixture *f, const char *node, const char *requests)
{
    struct mockd_conn *conn = connect_client(f->cluster, node);

    send_text(conn, requests);
    return conn;
}

/* Returns a new client that adds a job to another queue, fetches it and sends WORKING. */
static struct mockd_conn *start_second_worker(struct fixture *f, int retry_s)
{
    struct mockd_conn *worker = connect_client(f->cluster, "A");

    send_text(worker, formatted("ADDJOB r body 0 RETRY %d ASYNC\r\n", retry_s));
    serve(f, 1 * MILLISECONDS);
    const char *id = text_after(receive_text(worker), "+");

    send_text(worker, formatted("GETJOB FROM r\r\nWORKING %.*s\r\n", JOB_ID_SIZE, id));
    return worker;
}

/* Asserts that the client gets a reply as soon as the idle timeout has passed. */
static void assert_reply_after_idle_timeout(struct fixture *f, struct mockd_conn *conn)
{
    const int64_t margin_us = 100 * MILLISECONDS;

    serve(f, IDLE_TIMEOUT_S * SECONDS - margin_us);
    assert_false(mockd_is_readable(conn));
    serve(f, 2 * margin_us);
    assert_true(mockd_is_readable(conn));
}

static void assert_skips_for_one_minute_getjob(struct fixture *f, const char *node)
{
    assert_reply_after_idle_timeout(f, connect_and_send(f, node, "GETJOB TIMEOUT 60000 FROM nothing\r\n"));
}

/* Nothing distinguishes a stuck worker from a pooled connection that lies idle after a handler has failed. */
TEST(untouched_job_is_redelivered_to_waiting_worker, struct fixture *f)
{
    assert_reply_after_idle_timeout(f, f->idle_worker);
}

TEST(clock_runs_in_real_time_after_working, struct fixture *f)
{
    send_job_command(f, "WORKING");
    serve(f, 200 * SECONDS);

    assert_false(mockd_is_readable(f->idle_worker));
    assert_elapsed_about(f, 200 * SECONDS, 100 * MILLISECONDS);
    assert_string_equal(f->last_wait, "time waits for A.worker");
    assert_int_equal(f->wait_count, 1);
}

/* RETRY must still expire in real time, or steady traffic would starve the blocked client. */
TEST(steady_traffic_does_not_prevent_redelivery, struct fixture *f)
{
    struct mockd_conn *client = connect_client(f->cluster, "B");

    for (int s = 0; s < RETRY_S - 1; s++) {
        send_text(client, "PING\r\n");
        serve(f, 1 * SECONDS);
    }
    assert_false(mockd_is_readable(f->idle_worker));

    serve(f, 2 * SECONDS);
    assert_true(mockd_is_readable(f->idle_worker));
}

TEST(clock_skips_after_sender_of_working_disconnects, struct fixture *f)
{
    send_job_command(f, "WORKING");
    serve(f, 60 * SECONDS);
    mockd_close(f->worker);
    assert_reply_after_idle_timeout(f, f->idle_worker);
}

TEST(clock_skips_after_node_of_worker_crashes, struct fixture *f)
{
    run_passing_steps(f->cluster, "crash A");
    assert_reply_after_idle_timeout(f, f->idle_worker);
}

TEST(working_on_new_connection_prevents_skip, struct fixture *f)
{
    mockd_close(f->worker);
    f->worker = connect_client(f->cluster, "B.again");
    send_job_command(f, "WORKING");
    serve(f, 60 * SECONDS);
    assert_false(mockd_is_readable(f->idle_worker));
    assert_string_equal(f->last_wait, "time waits for B.again");

    mockd_close(f->worker);
    assert_reply_after_idle_timeout(f, f->idle_worker);
}

TEST(pipeline_is_executed_although_client_has_closed, struct fixture *f)
{
    struct mockd_conn *producer = connect_client(f->cluster, "A");

    for (int i = 0; i < 20; i++)
        send_text(producer, "ADDJOB r body 0 ASYNC\r\n");
    mockd_close(producer);
    serve(f, 1 * MILLISECONDS);

    run_passing_steps(f->cluster, "expect A ADDJOB x21"); /* including that of setup */
}

TEST(client_traffic_resets_idle_timeout, struct fixture *f)
{
    mockd_close(f->worker);
    serve(f, (IDLE_TIMEOUT_S - 1) * SECONDS);
    connect_and_send(f, "B", "PING\r\n");
    assert_reply_after_idle_timeout(f, f->idle_worker);
}

/* The clock must not skip past the time at which GETJOB times out. */
TEST(clock_skips_to_getjob_timeout, struct fixture *f)
{
    send_job_command(f, "ACKJOB");
    assert_skips_for_one_minute_getjob(f, "B");
    assert_in_range(get_elapsed_us(f->cluster), 60 * SECONDS, 61 * SECONDS - 1);
}

TEST(clock_does_not_skip_for_client_that_needs_a_job, struct fixture *f)
{
    send_job_command(f, "ACKJOB");
    serve(f, 20 * SECONDS);
    assert_elapsed_about(f, 20 * SECONDS, 1 * SECONDS);
}

TEST(clock_does_not_skip_while_queued_job_may_expire, struct fixture *f)
{
    struct mockd_conn *client = connect_client(f->cluster, "B");

    send_job_command(f, "ACKJOB");
    send_text(f->worker, "ADDJOB unread body 0 TTL 600\r\n");
    send_text(client, "GETJOB TIMEOUT 60000 FROM nothing\r\n");
    serve(f, 50 * SECONDS);
    assert_false(mockd_is_readable(client));
}

/* The program may be about to heal the partition. */
TEST(clock_does_not_skip_while_unreachable_job_may_expire, struct fixture *f)
{
    send_job_command(f, "ACKJOB");
    serve(f, 1 * MILLISECONDS);
    run_passing_steps(f->cluster, "partition A | B");
    send_text(f->worker, "ADDJOB q body 0 REPLICATE 1 TTL 600\r\n");
    serve(f, 20 * SECONDS);
    assert_elapsed_about(f, 20 * SECONDS, 1 * SECONDS);
}

/* The clock logs each attempt that it abandons in order to skip, so it must find none after a NACK. */
TEST(nack_ends_attempt, struct fixture *f)
{
    mockd_close(f->idle_worker); /* otherwise, the delivery to this client would end the attempt */
    send_job_command(f, "NACK");
    assert_skips_for_one_minute_getjob(f, "B");
    assert_int_equal(f->abandoned_count, 0);
}

TEST(delivery_after_nack_starts_new_attempt, struct fixture *f)
{
    /* The job moves to the idle worker, which leaves without acknowledging it. */
    send_job_command(f, "NACK");
    serve(f, (IDLE_TIMEOUT_S + 1) * SECONDS);
    assert_true(mockd_is_readable(f->idle_worker));
    mockd_close(f->idle_worker);

    assert_reply_after_idle_timeout(f, connect_and_send(f, "B", "GETJOB FROM q\r\n"));
    assert_int_equal(f->abandoned_count, 1); /* only the idle worker's attempt */
}

/* A client with a connection pool may use a different node for each command. */
TEST(nack_on_other_node_ends_attempt, struct fixture *f)
{
    mockd_close(f->idle_worker);
    f->worker = connect_client(f->cluster, "B");
    send_job_command(f, "NACK");
    assert_skips_for_one_minute_getjob(f, "A");
    assert_int_equal(f->abandoned_count, 0);
}

TEST(ack_on_unreachable_node_ends_attempt, struct fixture *f)
{
    run_passing_steps(f->cluster, "partition A | B");
    f->worker = connect_client(f->cluster, "B");
    send_job_command(f, "ACKJOB");
    assert_skips_for_one_minute_getjob(f, "A");
    assert_int_equal(f->abandoned_count, 0);
}

TEST(redelivery_by_other_node_ends_attempt, struct fixture *f)
{
    /* The skew makes B requeue the job first. Its client then leaves without acknowledging it. */
    run_passing_steps(f->cluster, formatted("skew B +%ds", RETRY_S - 2));
    serve(f, (IDLE_TIMEOUT_S + 1) * SECONDS);
    assert_true(mockd_is_readable(f->idle_worker));
    mockd_close(f->idle_worker);

    assert_reply_after_idle_timeout(f, connect_and_send(f, "B", "GETJOB FROM q\r\n"));
    assert_int_equal(f->abandoned_count, 1); /* only the idle worker's attempt */
}

TEST(requeue_on_node_of_worker_ends_attempt, struct fixture *f)
{
    mockd_close(f->idle_worker);
    send_job_command(f, "ENQUEUE");
    assert_skips_for_one_minute_getjob(f, "A");
    assert_int_equal(f->abandoned_count, 0);
}

/* The worker's handler has failed, and it leaves the job to RETRY. */
TEST(failed_job_is_redelivered_to_same_worker, struct fixture *f)
{
    mockd_close(f->idle_worker);
    serve(f, 60 * SECONDS);
    send_text(f->worker, "GETJOB FROM q\r\n");
    assert_reply_after_idle_timeout(f, f->worker);
}

static const char *diagnose(struct fixture *f)
{
    struct diagnosis_list diagnoses = {0};
    struct buffer diagnosis = {0};

    why_explain_jobs(f->cluster, &diagnoses);
    diagnosis_list_print(&diagnoses, DIAGNOSIS_FORMAT_QUERY, &diagnosis);
    diagnosis_list_fini(&diagnoses);
    assert_non_null(diagnosis.data);
    return free_after_test(diagnosis.data);
}

/* Asserts that the job has been redelivered, and returns true if `why` attributes that to a skip. */
static bool is_skip_blamed(struct fixture *f)
{
    assert_contains(diagnose(f), "duplicate D-");
    return strstr(diagnose(f), "idle timeout") != NULL;
}

TEST(diagnosis_explains_redelivery_of_abandoned_job, struct fixture *f)
{
    assert_reply_after_idle_timeout(f, f->idle_worker);
    assert_true(is_skip_blamed(f));
}

/* The cluster cannot tell a failed handler from a worker that acknowledges the wrong job. */
TEST(diagnosis_of_abandoned_job_states_only_missing_ackjob, struct fixture *f)
{
    send_text(f->worker, "ACKJOB " UNKNOWN_JOB_ID "\r\n");
    assert_reply_after_idle_timeout(f, f->idle_worker);

    assert_contains(diagnose(f), "no ACKJOB");
    assert_not_contains(diagnose(f), "failed");
}

/* The worker may be alive, and open a connection for each command. */
TEST(diagnosis_blames_skip_although_worker_has_disconnected, struct fixture *f)
{
    mockd_close(f->worker);
    assert_reply_after_idle_timeout(f, f->idle_worker);
    assert_true(is_skip_blamed(f));
}

/* A pool closes its surplus connections. */
TEST(diagnosis_says_why_working_did_not_prevent_skip, struct fixture *f)
{
    send_job_command(f, "WORKING");
    mockd_close(f->worker);
    assert_reply_after_idle_timeout(f, f->idle_worker);

    assert_contains(diagnose(f), "the connection that sent WORKING had closed");
}

TEST(diagnosis_blames_crash_rather_than_skip, struct fixture *f)
{
    run_passing_steps(f->cluster, "crash A");
    assert_reply_after_idle_timeout(f, f->idle_worker);
    assert_false(is_skip_blamed(f));
}

/* WORKING for another job makes RETRY elapse in real time. */
TEST(diagnosis_does_not_blame_skip_that_never_happened, struct fixture *f)
{
    start_second_worker(f, 3 * RETRY_S);
    serve(f, (RETRY_S + 1) * SECONDS);
    assert_false(is_skip_blamed(f));
}

/* Returns true if a `drain` could skip. */
static bool may_skip(struct fixture *f)
{
    return auto_clock_get_limit(f->cluster->auto_clock).at_us != 0;
}

/* Polls for a job once a second, each time on a new connection. */
static void poll_for_seconds(struct fixture *f, int duration_s)
{
    for (int i = 0; i < duration_s; i++) {
        struct mockd_conn *poller = connect_and_send(f, "A", "GETJOB NOHANG FROM q\r\n");

        serve(f, 1 * SECONDS);
        mockd_close(poller);
    }
}

/* Asserts that skipping becomes possible after `delay_s` seconds, give or take one. */
static void assert_may_skip_only_after(struct fixture *f, int delay_s)
{
    poll_for_seconds(f, delay_s - 1);
    assert_false(may_skip(f));
    poll_for_seconds(f, 2);
    assert_true(may_skip(f));
}

TEST(polls_on_any_connection_end_quiet_period, struct fixture *f)
{
    mockd_close(f->idle_worker);
    poll_for_seconds(f, QUIET_PERIOD_S);
    assert_false(may_skip(f));
    poll_for_seconds(f, 1);
    assert_true(may_skip(f));
}

TEST(lone_slow_worker_keeps_job, struct fixture *f)
{
    mockd_close(f->idle_worker);
    serve(f, 60 * SECONDS);
    assert_false(may_skip(f));
}

/* The worker fetches until the queue is empty, and then processes the batch. */
TEST(worker_keeps_job_after_single_empty_poll, struct fixture *f)
{
    mockd_close(f->idle_worker);
    poll_for_seconds(f, 1);
    serve(f, 60 * SECONDS);
    assert_false(may_skip(f));
}

/* The worker may still acknowledge the job on a new connection. */
TEST(job_stays_in_progress_when_its_node_restarts, struct fixture *f)
{
    run_passing_steps(f->cluster, LINES("crash A", "restart A"));
    poll_for_seconds(f, QUIET_PERIOD_S - 1);
    assert_false(may_skip(f));
}

TEST(acknowledged_job_is_not_in_progress_after_requeue_on_other_node, struct fixture *f)
{
    mockd_close(f->idle_worker);
    run_passing_steps(f->cluster, "partition A | B");
    send_job_command(f, "ACKJOB");
    serve(f, (RETRY_S + 1) * SECONDS);

    assert_int_equal(f->cluster->ledger->totals.in_state[LEDGER_OUTSTANDING], 1);
    assert_true(may_skip(f));
}

/* The clock logs each record that it gives up on, so the log shows whether heartbeats accumulate. */
TEST(working_replaces_earlier_record_of_job, struct fixture *f)
{
    for (int i = 0; i < 3; i++)
        send_job_command(f, "WORKING");
    mockd_close(f->worker);

    assert_reply_after_idle_timeout(f, f->idle_worker);
    assert_int_equal(f->abandoned_count, 1);
}

/* Without a `drain`, a skip would surprise a test that merely sleeps. */
TEST(polls_alone_do_not_cause_skip, struct fixture *f)
{
    mockd_close(f->idle_worker);
    poll_for_seconds(f, 20);
    assert_elapsed_about(f, 20 * SECONDS, 1 * SECONDS);
}

/* The job may be waiting its turn behind others that were prefetched. */
TEST(acknowledgment_of_any_job_restarts_quiet_period, struct fixture *f)
{
    struct mockd_conn *client = connect_client(f->cluster, "A");

    for (int i = 0; i < 5; i++) {
        poll_for_seconds(f, QUIET_PERIOD_S - 1);
        assert_false(may_skip(f));
        send_text(client, "ACKJOB " UNKNOWN_JOB_ID "\r\n");
    }
}

TEST(polling_worker_keeps_job_after_working, struct fixture *f)
{
    send_job_command(f, "WORKING");
    poll_for_seconds(f, 60);
    assert_false(may_skip(f));
}

TEST(worker_keeps_job_after_later_sender_of_working_disconnects, struct fixture *f)
{
    send_job_command(f, "WORKING");
    mockd_close(start_second_worker(f, RETRY_S));

    poll_for_seconds(f, 2 * QUIET_PERIOD_S);
    assert_false(may_skip(f));
    assert_false(mockd_is_readable(f->idle_worker));
}

TEST(working_on_temporary_connection_only_restarts_quiet_period, struct fixture *f)
{
    poll_for_seconds(f, QUIET_PERIOD_S - 1);
    assert_false(may_skip(f));
    send_job_command(f, "WORKING");
    mockd_close(f->worker);

    assert_may_skip_only_after(f, QUIET_PERIOD_S);
}

/* Clients need real time to run into an outage, so its first idle timeout is never skipped. */
TEST(outage_begins_in_real_time, struct fixture *f)
{
    send_job_command(f, "ACKJOB");
    serve(f, 1 * MILLISECONDS);
    run_passing_steps(f->cluster, "crash B for 2m");
    assert_may_skip_only_after(f, IDLE_TIMEOUT_S);

    /* A later outage holds the clock again, but no longer than it lasts. */
    run_passing_steps(f->cluster, "fault A on PING : close for 1500ms");
    poll_for_seconds(f, 1);
    assert_false(may_skip(f));
    poll_for_seconds(f, 1);
    assert_true(may_skip(f));

    /* A partition is not an outage, even while a node is still down. */
    run_passing_steps(f->cluster, "partition A | B for 2m");
    assert_true(may_skip(f));
}

TEST(brief_outage_does_not_shorten_earlier_one, struct fixture *f)
{
    send_job_command(f, "ACKJOB");
    serve(f, 1 * MILLISECONDS);
    run_passing_steps(f->cluster, "crash B for 2m");
    run_passing_steps(f->cluster, "freeze A for 100ms");
    assert_may_skip_only_after(f, IDLE_TIMEOUT_S);
}

/* A restarted node reuses client IDs. */
TEST(client_of_restarted_node_does_not_inherit_job, struct fixture *f)
{
    send_job_command(f, "WORKING");
    serve(f, 1 * MILLISECONDS);
    run_passing_steps(f->cluster, LINES("crash A", "restart A"));
    f->worker = connect_client(f->cluster, "A.new");
    serve(f, IDLE_TIMEOUT_S * SECONDS + 100 * MILLISECONDS);
    assert_true(get_elapsed_us(f->cluster) > (RETRY_S - 1) * SECONDS);
}

TEST(clock_skips_once_expiring_job_has_left_queue, struct fixture *f)
{
    struct mockd_conn *client = connect_client(f->cluster, "B");

    send_job_command(f, "ACKJOB");
    send_text(f->worker, "ADDJOB unread long 0\r\n");
    send_text(client, "GETJOB TIMEOUT 600000 FROM nothing\r\n");
    assert_reply_after_idle_timeout(f, client);

    /* The second job expires within ten minutes, so the clock runs in real time for its 20 seconds. */
    client = connect_client(f->cluster, "B");
    send_text(f->worker, "ADDJOB unread short 0 TTL 20\r\n");
    send_text(client, "GETJOB TIMEOUT 600000 FROM nothing\r\n");
    serve(f, 19 * SECONDS);
    assert_false(mockd_is_readable(client));
    serve(f, 3 * SECONDS);
    assert_true(mockd_is_readable(client));
}

/* A skip must end ten minutes before a queued job expires. */
TEST(earliest_expiry_on_any_node_limits_skip, struct fixture *f)
{
    send_job_command(f, "ACKJOB");
    send_text(f->worker, "ADDJOB unread sooner 0 TTL 1600 REPLICATE 1\r\n");
    connect_and_send(f, "B", "ADDJOB unread later 0 TTL 2600 REPLICATE 1\r\n");
    serve(f, 1 * MILLISECONDS);

    int64_t expected_us = MOCKD_EPOCH_US + 1600 * SECONDS - 10 * MINUTES;
    struct skip_limit limit = auto_clock_get_limit(f->cluster->auto_clock);

    assert_in_range(limit.at_us, expected_us - 1 * SECONDS, expected_us + 1 * SECONDS);
}

TEST(clock_skips_for_job_that_reappears_during_silence, struct fixture *f)
{
    send_job_command(f, "ACKJOB");
    send_text(f->worker, "ADDJOB q body 0 REPLICATE 1 DELAY 600\r\n");
    serve(f, 1 * MILLISECONDS);
    run_passing_steps(f->cluster, "stop A for 10s");
    serve(f, 9 * SECONDS);
    assert_false(mockd_is_readable(f->idle_worker));

    serve(f, 4 * SECONDS);
    assert_true(mockd_is_readable(f->idle_worker));
}

/* mockd_server_step runs a step between two iterations of the loop, which may be far apart. */
TEST(sync_moves_clock_up_to_next_timer, struct fixture *f)
{
    int64_t last_ms_before_timer = (clock_next_deadline_us(f->cluster->clock) - 1) / MILLISECONDS;

    loop_sync_clock(f->loop, f->real_us + 60 * SECONDS);
    assert_int_equal(mockd_now_us(f->cluster), last_ms_before_timer * MILLISECONDS);

    f->real_us += 60 * SECONDS;
    serve(f, 1 * MILLISECONDS);
    assert_elapsed_about(f, 60 * SECONDS, 10 * MILLISECONDS);
}

TEST(job_whose_reply_is_withheld_is_redelivered, struct fixture *f)
{
    static const char *const faults[] = {"fault A on GETJOB : late", "fault A on GETJOB : execute-then hang"};

    send_job_command(f, "ACKJOB");
    FOR_EACH_ROW (i, faults) {
        struct mockd_conn *client = connect_client(f->cluster, "A");

        run_passing_steps(f->cluster, faults[i]);
        connect_and_send(f, "A", "ADDJOB r body 0 REPLICATE 1\r\nGETJOB FROM r\r\n");
        serve(f, 1 * MILLISECONDS);
        send_text(client, "GETJOB FROM r\r\n");
        assert_reply_after_idle_timeout(f, client);
        mockd_close(client);
        send_text(f->worker, "DEBUG FLUSHALL\r\n");
        serve(f, 1 * MILLISECONDS);
    }
}

/* A frozen node cannot deliver its job, so a skip would never unblock the client. */
TEST(clock_ignores_jobs_on_frozen_node, struct fixture *f)
{
    send_job_command(f, "ACKJOB");
    send_text(f->worker, "ADDJOB r body 0 REPLICATE 1\r\n");
    serve(f, 1 * MILLISECONDS);
    run_passing_steps(f->cluster, "freeze A");
    connect_and_send(f, "B", "GETJOB FROM r\r\n");
    serve(f, 10 * SECONDS);

    assert_elapsed_about(f, 10 * SECONDS, 1 * SECONDS);
}

TEST(continuous_traffic_does_not_prolong_fault, struct fixture *f)
{
    const int64_t ping_interval_us = 100;
    struct mockd_conn *client = connect_client(f->cluster, "A");

    mockd_close(f->idle_worker);
    serve(f, 1 * MILLISECONDS);
    run_passing_steps(f->cluster, "crash B for 1s");
    for (int64_t us = 0; us < 1 * SECONDS + 10 * MILLISECONDS; us += ping_interval_us) {
        send_text(client, "PING\r\n");
        f->real_us += ping_interval_us;
        loop_run_once(f->cluster->loop, f->real_us);
    }
    assert_non_null(mockd_connect(f->cluster, "B"));
}

/* The delay must elapse in real time so that a shorter client timeout can expire first. */
TEST(reply_delay_elapses_in_real_time, struct fixture *f)
{
    struct mockd_conn *client = connect_client(f->cluster, "A");

    send_job_command(f, "ACKJOB"); /* so that only the delayed reply holds the clock */
    run_passing_steps(f->cluster, "fault A on PING : delay 30s");
    send_text(client, "PING\r\n");
    serve(f, 30 * SECONDS - 10 * MILLISECONDS);
    assert_false(mockd_is_readable(client));

    serve(f, 20 * MILLISECONDS);
    assert_true(mockd_is_readable(client));
}

RUN_TESTS
