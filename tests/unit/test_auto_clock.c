/* SPDX-License-Identifier: MIT */
/* Tests the automatic clock (`mockd --clock auto`) using in-memory connections and simulated real time. */
#include "mockd/cluster/cluster.h"
#include "mockd/conn/loop.h"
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
};

static void on_event(void *ctx, const char *line)
{
    struct fixture *f = ctx;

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
    char reply[256];

    f->loop = loop_new();
    f->cluster = cluster_new(&(struct cluster_options){
        .options = {.nodes = 2, .clock = MOCKD_CLOCK_AUTO, .on_event = on_event, .event_ctx = f},
        .loop = f->loop});
    f->worker = mockd_connect(f->cluster, "A.worker");
    f->other = mockd_connect(f->cluster, "B.other");
    send_text(f->worker, "ADDJOB q body 0 RETRY 300 REPLICATE 2\r\nGETJOB FROM q\r\n");
    serve(f, 1000);
    assert_true(mockd_recv(f->worker, reply, sizeof(reply)) > 0);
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

TEST(clock_waits_for_busy_worker, struct fixture *f)
{
    serve(f, 4900000);

    assert_false(mockd_is_readable(f->other));
    assert_true(elapsed_s(f) < RETRY_S + 1);
    assert_string_equal(f->log, "time waits for A.worker");
    assert_int_equal(f->log_count, 1);
}

TEST(job_is_redelivered_after_idle_timeout, struct fixture *f)
{
    serve(f, 5100000);

    assert_true(mockd_is_readable(f->other));
    assert_true(elapsed_s(f) >= RETRY_S - 1);
}

TEST(clock_ignores_clients_of_frozen_nodes, struct fixture *f)
{
    send_text(f->worker, "DEBUG SLEEP 1\r\n");
    serve(f, 20000);
    assert_int_equal(mockd_step(f->cluster, "freeze A", NULL), 0);
    assert_int_equal(mockd_step(f->cluster, "freeze B", NULL), 0);
    serve(f, 1000000);

    assert_true(elapsed_s(f) < 2);
}

TEST(clock_ignores_retry_on_frozen_node, struct fixture *f)
{
    struct mockd_conn *third;

    /* Restart B so that only A holds the worker's job. */
    assert_int_equal(mockd_step(f->cluster, "crash B", NULL), 0);
    assert_int_equal(mockd_step(f->cluster, "restart B", NULL), 0);
    assert_int_equal(mockd_step(f->cluster, "freeze A", NULL), 0);
    third = mockd_connect(f->cluster, "B");
    send_text(third, "ADDJOB r body 0 REPLICATE 1 DELAY 400\r\nGETJOB FROM r\r\n");
    serve(f, 1000000);

    assert_true(elapsed_s(f) >= 400);
}

/* A frozen node cannot deliver its job, so advancing the clock would never unblock the client. */
TEST(clock_ignores_jobs_on_frozen_node, struct fixture *f)
{
    struct mockd_conn *third = mockd_connect(f->cluster, "A");

    mockd_close(f->other);
    send_text(third, "ADDJOB r body 0 REPLICATE 1\r\n");
    serve(f, 1000);
    assert_int_equal(mockd_step(f->cluster, "freeze A", NULL), 0);
    send_text(mockd_connect(f->cluster, "B"), "GETJOB FROM r\r\n");
    serve(f, 1000000);

    assert_true(elapsed_s(f) < 2);
}

TEST(client_traffic_resets_idle_timeout, struct fixture *f)
{
    struct mockd_conn *third = mockd_connect(f->cluster, "B");

    serve(f, 4000000);
    send_text(third, "PING\r\n");
    serve(f, 4000000);
    assert_false(mockd_is_readable(f->other));

    serve(f, 1100000);
    assert_true(mockd_is_readable(f->other));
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

TEST(clock_ignores_disconnected_worker, struct fixture *f)
{
    mockd_close(f->worker);
    serve(f, 60000);

    assert_true(mockd_is_readable(f->other));
}

TEST(clock_ignores_worker_of_crashed_node, struct fixture *f)
{
    assert_int_equal(mockd_step(f->cluster, "crash A", NULL), 0);
    serve(f, 60000);

    assert_true(mockd_is_readable(f->other));
}

/* The node crashes while the clock is jumping to just before the job's RETRY deadline. */
TEST(clock_keeps_advancing_after_crash_during_jump, struct fixture *f)
{
    assert_int_equal(mockd_step(f->cluster, "after 299s crash A", NULL), 0);
    serve(f, 200000);

    assert_true(mockd_is_readable(f->other));
}

TEST(clock_ignores_acknowledged_job, struct fixture *f)
{
    struct mockd_job job = {0};
    char line[64];

    assert_true(mockd_next_job(f->cluster, 0, &job));
    snprintf(line, sizeof(line), "ACKJOB %s\r\n", job.id);
    send_text(f->worker, line);
    mockd_close(f->other);
    f->other = mockd_connect(f->cluster, "B");
    send_text(f->other, "GETJOB TIMEOUT 3600000 FROM q\r\n");
    serve(f, 60000);

    assert_true(mockd_is_readable(f->other));
    assert_true(elapsed_s(f) >= 3600);
}

/* Clock skew puts B's requeue deadline 10 s after A's. The clock must stop before the earlier one. */
TEST(clock_stops_before_earliest_requeue, struct fixture *f)
{
    assert_int_equal(mockd_step(f->cluster, "skew B -10s", NULL), 0);
    serve(f, 4900000);

    assert_false(mockd_is_readable(f->other));
    assert_true(elapsed_s(f) >= RETRY_S - 1 && elapsed_s(f) < RETRY_S + 1);
}

TEST(clock_waits_for_worker_with_earliest_retry, struct fixture *f)
{
    struct mockd_conn *quick = mockd_connect(f->cluster, "A.quick");
    struct mockd_conn *third = mockd_connect(f->cluster, "A.third");

    send_text(quick, "ADDJOB r body 0 RETRY 100 REPLICATE 1\r\nGETJOB FROM r\r\n");
    serve(f, 1000);
    send_text(third, "GETJOB FROM r\r\n");
    serve(f, 4900000);
    assert_false(mockd_is_readable(third));
    assert_true(elapsed_s(f) >= 99 && elapsed_s(f) < 101);
    assert_string_equal(f->log, "time waits for A.quick");

    serve(f, 200000);
    assert_true(mockd_is_readable(third));
    assert_false(mockd_is_readable(f->other));
}

TEST(clock_ignores_job_with_zero_retry, struct fixture *f)
{
    struct mockd_conn *third = mockd_connect(f->cluster, "A.third");

    mockd_close(f->other);
    send_text(third, "ADDJOB r body 0 REPLICATE 1 RETRY 0\r\nGETJOB FROM r\r\n");
    serve(f, 1000);
    send_text(mockd_connect(f->cluster, "A"), "GETJOB FROM r\r\n");
    serve(f, 6000000);

    assert_true(elapsed_s(f) < 2);
}

/* The clock must not jump past the time at which GETJOB times out. */
TEST(clock_jumps_to_getjob_timeout, struct fixture *f)
{
    struct mockd_conn *third = mockd_connect(f->cluster, "B");

    mockd_close(f->other);
    send_text(third, "GETJOB TIMEOUT 60000 FROM nothing\r\n");
    serve(f, 70000);

    assert_true(mockd_is_readable(third));
    assert_true(elapsed_s(f) >= 60 && elapsed_s(f) < 61);
}

/* Unless the host sets is_idle, the clock runs in real time for 50 ms before it jumps. */
TEST(clock_jumps_immediately_when_host_is_idle, struct fixture *f)
{
    struct mockd_conn *third = mockd_connect(f->cluster, "B");

    mockd_close(f->other);
    send_text(third, "GETJOB TIMEOUT 60000 FROM nothing\r\n");
    serve(f, 30000);
    assert_false(mockd_is_readable(third));
    assert_true(elapsed_s(f) > 0.02 && elapsed_s(f) < 0.04);

    f->loop->is_idle = true;
    serve(f, 10000);
    assert_true(mockd_is_readable(third));
}

/* A reconnecting client is not blocked on a reply, so the fault must expire without a clock jump. */
TEST(timed_fault_expires_in_real_time, struct fixture *f)
{
    mockd_close(f->other);
    serve(f, 3000000);
    assert_true(elapsed_s(f) < 1);
    assert_int_equal(mockd_step(f->cluster, "crash B for 1s", NULL), 0);
    serve(f, 990000);
    assert_null(mockd_connect(f->cluster, "B"));

    serve(f, 20000);
    assert_non_null(mockd_connect(f->cluster, "B"));
    serve(f, 3000000);
    assert_true(elapsed_s(f) < 2);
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

/* The fault starts after the clock has jumped to just before the job's RETRY deadline. */
TEST(clock_waits_for_worker_during_fault, struct fixture *f)
{
    struct mockd_conn *third = mockd_connect(f->cluster, "B");
    struct mockd_job job = {0};
    char line[64];

    serve(f, 1000000);
    assert_int_equal(mockd_step(f->cluster, "refuse A for 1s", NULL), 0);
    for (int i = 0; i < 100; i++) {
        send_text(third, "PING\r\n");
        serve(f, 100000);
    }
    assert_false(mockd_is_readable(f->other));

    assert_true(mockd_next_job(f->cluster, 0, &job));
    snprintf(line, sizeof(line), "ACKJOB %s\r\n", job.id);
    send_text(f->worker, line);
    serve(f, 1100000);
    assert_non_null(mockd_connect(f->cluster, "A"));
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
