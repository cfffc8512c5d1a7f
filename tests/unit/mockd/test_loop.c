/* SPDX-License-Identifier: MIT */
#include "mockd/conn/loop.h"
#include "mockd/server/host.h"

#include "mockd/cluster/cluster.h"
#include "mockd/server/host_files.h"
#include "mockd/server/host_time.h"
#include "tests/support/test.h"

#include <stdlib.h>
#include <unistd.h>

enum { START_US = 1000 };

struct fixture {
    struct clock *clock;
    struct loop *loop;
    struct timer timer;
    int fired;
    int64_t fired_at_us;
};

static void on_timer(struct timer *timer)
{
    struct fixture *f = container_of(timer, struct fixture, timer);

    f->fired++;
    f->fired_at_us = clock_now_us(f->clock);
}

static void fixture_init(struct fixture *f)
{
    *f = (struct fixture){.clock = clock_new(START_US)};
    f->timer = (struct timer){.fire = on_timer};
    f->loop = loop_new();
    f->loop->clock = f->clock;
}

static int setup(void **state)
{
    struct fixture *f = malloc(sizeof(*f));

    fixture_init(f);
    *state = f;
    return 0;
}

static int setup_wall(void **state)
{
    struct fixture *f = malloc(sizeof(*f));

    fixture_init(f);
    clock_follow_real_time(f->clock, START_US, host_sample_real_time(1).real_us, 1);
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    loop_free(f->loop);
    clock_free(f->clock);
    free(f);
    return 0;
}

#define SET_UP    setup
#define TEAR_DOWN teardown

static void rearm_immediately(struct timer *timer)
{
    struct fixture *f = container_of(timer, struct fixture, timer);

    clock_arm(f->clock, &f->timer, 0);
}

TEST(run_detects_livelock, struct fixture *f)
{
    f->timer.fire = rearm_immediately;
    clock_arm(f->clock, &f->timer, 2000);

    assert_int_equal(loop_run(f->loop, 9000, NULL, NULL), MOCKD_LIVELOCK);
    assert_int_equal(clock_now_us(f->clock), 2000);
}

static int livelock_count;

static void count_livelock(void)
{
    livelock_count++;
}

TEST(livelock_is_reported_and_clock_advances, struct fixture *f)
{
    f->timer.fire = rearm_immediately;
    f->loop->on_livelock = count_livelock;
    clock_follow_real_time(f->clock, START_US, 0, 1);
    clock_arm(f->clock, &f->timer, 2000);
    loop_run_once(f->loop, 9000);

    assert_int_equal(livelock_count, 1);
    assert_int_equal(clock_now_us(f->clock), START_US + 9000);
}

TEST(short_pause_preserves_timer_deadlines, struct fixture *f)
{
    clock_follow_real_time(f->clock, START_US, 0, 1);
    clock_arm(f->clock, &f->timer, 2000000);

    loop_run_once(f->loop, 1900000);
    loop_run_once(f->loop, 2800000);
    assert_int_equal(f->fired_at_us, 2000000);
}

/* Input must be read before timers fire, because a client may have acknowledged a job during the pause. */
TEST(input_is_read_before_timers_after_long_pause, struct fixture *f)
{
    clock_follow_real_time(f->clock, START_US, 0, 1);
    clock_arm(f->clock, &f->timer, 2000000);

    assert_int_equal(loop_run_once(f->loop, 4000000), 4000000);
    assert_int_equal(f->fired, 0);
    loop_run_once(f->loop, 4000000);
    assert_int_equal(f->fired, 1);
}

TEST(clock_jumps_after_each_long_pause, struct fixture *f)
{
    clock_follow_real_time(f->clock, 0, 0, 1);
    for (int64_t us = 2000000, i = 0; i < 3; us += 5000000, i++) {
        clock_arm(f->clock, &f->timer, us + 1000000);
        loop_run_once(f->loop, us);
        assert_int_equal(loop_run_once(f->loop, us + 3000000), us + 3000000);
        assert_int_equal(f->fired, i);
        loop_run_once(f->loop, us + 3000000);
        assert_int_equal(f->fired, i + 1);
        assert_int_equal(f->fired_at_us, us + 3000000);
    }
}

/* The loop assumes that the process was suspended only if a timer is overdue. */
TEST(idle_wait_is_not_treated_as_pause, struct fixture *f)
{
    clock_follow_real_time(f->clock, 0, 0, 1);
    clock_arm(f->clock, &f->timer, 60000000);
    loop_run_once(f->loop, 1000000);
    loop_run_once(f->loop, 60900000);
    assert_int_equal(f->fired_at_us, 60000000);
    clock_arm(f->clock, &f->timer, 90000000);
    assert_int_equal(loop_run_once(f->loop, 91100000), 91100000);
    assert_int_equal(f->fired, 1);
}

/* Input must be read before timers fire, because a remote node may have replied during the pause. */
TEST(remote_node_input_is_read_before_timers_after_pause, struct fixture *f)
{
    const struct bus bus = {.remote_count = 1};

    f->loop->bus = &bus;
    clock_follow_real_time(f->clock, START_US, 0, 1);
    clock_arm(f->clock, &f->timer, 2000000);

    assert_int_equal(loop_run_once(f->loop, 4000000), 4000000);
    assert_int_equal(f->fired, 0);

    loop_run_once(f->loop, 4200000); /* a slow read does not count as a second pause */
    assert_int_equal(f->fired, 1);
}

static void stop_loop(struct timer *timer)
{
    host_stop(container_of(timer, struct fixture, timer)->loop);
}

TEST_WITH(wall_clock_loop_runs_until_stopped, setup_wall, teardown, struct fixture *f)
{
    int64_t at_us = clock_now_us(f->clock) + 2000;

    f->timer.fire = stop_loop;
    clock_arm(f->clock, &f->timer, at_us);
    host_run_loop(f->loop);

    assert_true(clock_now_us(f->clock) >= at_us);
}

/* A task that waits until the cluster time reaches `until_us`. */
struct wait_task {
    struct task task;
    struct fixture *f;
    int64_t until_us;
    int runs;
};

static int64_t run_wait(struct task *task)
{
    struct wait_task *wait = container_of(task, struct wait_task, task);

    wait->runs++;
    if (clock_now_us(wait->f->clock) < wait->until_us)
        return wait->until_us;
    host_stop(wait->f->loop);
    return TASK_DONE;
}

TEST(virtual_clock_advances_to_task_deadline, struct fixture *f)
{
    struct wait_task wait = {.task.run = run_wait, .f = f, .until_us = START_US + 3600000000};

    clock_arm(f->clock, &f->timer, START_US + 5000);
    loop_start_task(f->loop, &wait.task);
    host_run_loop(f->loop);

    assert_int_equal(clock_now_us(f->clock), wait.until_us);
    assert_int_equal(f->fired_at_us, START_US + 5000);
}

TEST(virtual_clock_stops_at_earliest_task, struct fixture *f)
{
    struct wait_task first = {.task.run = run_wait, .f = f, .until_us = START_US + 5000};
    struct wait_task second = {.task.run = run_wait, .f = f, .until_us = START_US + 9000};

    loop_start_task(f->loop, &first.task);
    loop_start_task(f->loop, &second.task);
    loop_run_once(f->loop, 0);

    assert_int_equal(clock_now_us(f->clock), first.until_us);
    list_remove(&first.task.in_loop);
    list_remove(&second.task.in_loop);
}

static int64_t arm_immediate_timer(struct task *task)
{
    struct wait_task *wait = container_of(task, struct wait_task, task);

    if (wait->runs++ == 1)
        clock_arm(wait->f->clock, &wait->f->timer, 0);
    return TASK_WAITING;
}

TEST(immediate_timer_armed_by_task_fires, struct fixture *f)
{
    struct wait_task wait = {.task.run = arm_immediate_timer, .f = f};

    f->timer.fire = stop_loop;
    loop_start_task(f->loop, &wait.task);
    host_run_loop(f->loop);

    assert_int_equal(clock_now_us(f->clock), START_US);
    list_remove(&wait.task.in_loop);
}

/* ---- loop_run_once ---- */

static void count_instant(void *ctx)
{
    ++*(int *)ctx;
}

/* After a timer fires, clients get a chance to react before the clock advances. */
TEST(virtual_clock_advances_only_when_idle, struct fixture *f)
{
    struct wait_task wait = {.task.run = run_wait, .f = f, .until_us = START_US + 9000};
    int instants = 0;

    f->loop->on_instant = count_instant;
    f->loop->instant_ctx = &instants;
    loop_start_task(f->loop, &wait.task);
    clock_arm(f->clock, &f->timer, START_US);
    assert_int_equal(loop_run_once(f->loop, 7), 7);
    assert_int_equal(f->fired, 1);
    assert_int_equal(instants, 0);
    assert_int_equal(clock_now_us(f->clock), START_US);

    assert_int_equal(loop_run_once(f->loop, 8), 8);
    assert_int_equal(instants, 1);
    assert_int_equal(clock_now_us(f->clock), wait.until_us);
    list_remove(&wait.task.in_loop);
}

/* Syncing must stop just before a pending timer, because a replay fires timers before anything else. */
TEST(clock_sync_does_not_skip_pending_timer, struct fixture *f)
{
    loop_sync_clock(f->loop, 9000);
    assert_int_equal(clock_now_us(f->clock), START_US); /* a virtual clock is not affected */

    clock_follow_real_time(f->clock, START_US, 9000, 1);
    clock_arm(f->clock, &f->timer, START_US + 5000);
    loop_sync_clock(f->loop, 13000);
    assert_int_equal(clock_now_us(f->clock), START_US + 4000);
    loop_sync_clock(f->loop, 20000);
    assert_int_equal(clock_now_us(f->clock), START_US + 4999);
    assert_int_equal(f->fired, 0);
    loop_run_once(f->loop, 20000);
    assert_int_equal(f->fired_at_us, START_US + 5000);
    assert_int_equal(clock_now_us(f->clock), START_US + 11000);
}

TEST(event_loop_reports_next_deadline, struct fixture *f)
{
    struct wait_task wait = {.task.run = run_wait, .f = f, .until_us = START_US + 3000};

    clock_follow_real_time(f->clock, START_US, 0, 1);
    f->clock->is_exact = true;
    assert_int_equal(loop_run_once(f->loop, 0), CLOCK_NEVER);
    clock_arm(f->clock, &f->timer, START_US + 5000);
    assert_int_equal(loop_run_once(f->loop, 1000), 5000);
    loop_start_task(f->loop, &wait.task);
    assert_int_equal(loop_run_once(f->loop, 2000), 3000);
    list_remove(&wait.task.in_loop);
    assert_int_equal(loop_run_once(f->loop, 4999), 5000);
    assert_int_equal(f->fired, 0);
    assert_int_equal(loop_run_once(f->loop, 5000), CLOCK_NEVER);
    assert_int_equal(f->fired, 1);
}

static int64_t request_rerun(struct task *task)
{
    struct wait_task *wait = container_of(task, struct wait_task, task);

    if (++wait->runs < 3)
        loop_run_tasks_at(wait->f->loop, wait->f->loop->real_us + 1000);
    return TASK_WAITING;
}

TEST(task_can_request_rerun, struct fixture *f)
{
    struct wait_task wait = {.task.run = request_rerun, .f = f};

    loop_start_task(f->loop, &wait.task);
    assert_int_equal(loop_run_once(f->loop, 5000), 6000); /* due again after 1 ms */
    assert_int_equal(loop_run_once(f->loop, 6000), CLOCK_NEVER);
    assert_int_equal(wait.runs, 3);
    assert_int_equal(clock_now_us(f->clock), START_US);
    list_remove(&wait.task.in_loop);
}

/* ---- Client sessions ---- */

/* In virtual time, all requests in a pipeline run before another client's requests. */
TEST_NO_FIXTURE(pipelines_are_not_interleaved)
{
    struct loop *loop = loop_new();
    struct mockd *cluster = cluster_new(&(struct cluster_options){.loop = loop});
    struct mockd_conn *one = mockd_connect(cluster, "A"), *two = mockd_connect(cluster, "A");
    char reply[1000] = "";
    const char *at = reply;

    mockd_send(one, "ADDJOB q 1 0\r\nADDJOB q 2 0\r\nADDJOB q 3 0\r\n", 42);
    mockd_send(two, "ADDJOB q 4 0\r\nADDJOB q 5 0\r\n", 28);
    loop_run_once(loop, 0);
    mockd_recv(one, reply, sizeof(reply));
    mockd_send(one, "QPEEK q 9\r\n", 11);
    loop_run_once(loop, 0);
    reply[mockd_recv(one, reply, sizeof(reply) - 1)] = '\0';
    for (char body[] = "$1\r\n1\r\n"; body[4] <= '5'; body[4]++) {
        at = strstr(at, body);
        assert_non_null(at);
    }
    mockd_free(cluster);
    loop_free(loop);
}

static int64_t count_run(struct task *task)
{
    container_of(task, struct wait_task, task)->runs++;
    return TASK_WAITING;
}

struct request_task {
    struct task task;
    struct mockd_conn *conn;
    int runs;
};

/* Asks to run again one second later each time, and sends TIME on the third run. */
static int64_t send_on_third_run(struct task *task)
{
    struct request_task *requester = container_of(task, struct request_task, task);

    if (++requester->runs == 3)
        mockd_send(requester->conn, "TIME\r\n", 6);
    return MOCKD_EPOCH_US + requester->runs * 1000000;
}

TEST_NO_FIXTURE(request_sent_by_task_runs_before_clock_advances)
{
    struct loop *loop = loop_new();
    struct mockd *cluster = cluster_new(&(struct cluster_options){.loop = loop});
    struct request_task requester = {.task.run = send_on_third_run, .conn = mockd_connect(cluster, "A")};
    char reply[100] = "";

    loop_start_task(loop, &requester.task);
    while (requester.runs < 5)
        loop_run_once(loop, 0);
    assert_true(mockd_recv(requester.conn, reply, sizeof(reply) - 1) > 0);
    assert_string_equal(reply, "*2\r\n$10\r\n1700000002\r\n$1\r\n0\r\n");
    list_remove(&requester.task.in_loop);
    mockd_free(cluster);
    loop_free(loop);
}

/* In real time, tasks must get a chance to run even while clients still have pending requests. */
TEST_NO_FIXTURE(busy_clients_do_not_starve_tasks)
{
    enum { CLIENTS = 100 };
    struct loop *loop = loop_new();
    struct mockd *cluster =
        cluster_new(&(struct cluster_options){.loop = loop, .time = {.speed = 1, .unix_time_us = 1000000}});
    struct wait_task wait = {.task.run = count_run};

    loop_start_task(loop, &wait.task);
    for (int i = 0; i < CLIENTS; i++)
        mockd_send(mockd_connect(cluster, "A"), "PING\r\n", 6);
    assert_int_equal(loop_run_once(loop, 500), 500);
    assert_int_equal(wait.runs, 2);
    list_remove(&wait.task.in_loop);
    mockd_free(cluster);
    loop_free(loop);
}

/* In virtual time, all immediate effects of a request complete before the next request runs, even if the node
 * writes an append-only file. */
TEST_NO_FIXTURE(cluster_messages_are_handled_before_next_request)
{
    char path[] = "aof.XXXXXX";

    assert_int_equal(close(mkstemp(path)), 0);
    for (int has_file = 0; has_file < 2; has_file++) {
        struct disk disks[2] = {0};
        struct loop *loop = loop_new();
        struct mockd *cluster;
        struct mockd_conn *conn, *other;
        char reply[100] = "";

        disk_replace_file(&disks[0], DISK_CONFIG,
                          bytes_of(has_file ? "appendonly yes\n" : "appendonly no\n"));
        assert_int_equal(host_file_load(&disks[0], DISK_JOBS, path), 0);
        cluster = cluster_new(&(struct cluster_options){
            .options = {.nodes = 2, .link_delay_us = -1}, .loop = loop, .disks = disks});
        conn = mockd_connect(cluster, "A");
        other = mockd_connect(cluster, "B");
        mockd_send(other, "ADDJOB q body 0 REPLICATE 1\r\n", 29);
        loop_run_once(loop, 0);
        mockd_send(conn, "GETJOB NOHANG FROM q\r\nQLEN q\r\n", 30); /* GETJOB makes node A import the job */
        loop_run_once(loop, 0);
        assert_true(mockd_recv(conn, reply, sizeof(reply) - 1) > 0);
        assert_string_equal(reply, "*-1\r\n:1\r\n");
        mockd_free(cluster);
        loop_free(loop);
        disk_fini(&disks[0]);
        disk_fini(&disks[1]);
    }
    unlink(path);
}

/* Timers fire before requests at the same instant, which matches the order used in a replay. */
TEST_NO_FIXTURE(timers_fire_before_simultaneous_requests)
{
    struct loop *loop = loop_new();
    struct mockd *cluster = cluster_new(&(struct cluster_options){
        .loop = loop, .time = {.speed = 1, .unix_time_us = 1000000, .is_exact = true}});
    struct mockd_conn *conn = mockd_connect(cluster, "A");
    char reply[100] = "";

    mockd_send(conn, "ADDJOB q body 0 DELAY 1\r\n", 25);
    loop_run_once(loop, 0);
    mockd_recv(conn, reply, sizeof(reply));
    loop_run_once(loop, 999999);
    mockd_send(conn, "QLEN q\r\n", 8);
    loop_run_once(loop, 999999);
    mockd_send(conn, "QLEN q\r\n", 8);
    loop_run_once(loop, 1000000);
    reply[mockd_recv(conn, reply, sizeof(reply) - 1)] = '\0';
    assert_string_equal(reply, ":0\r\n:1\r\n");
    mockd_free(cluster);
    loop_free(loop);
}

/* Clock speeds for the wall clock and for the manual clock, on which sessions run one request at a time. */
static const int speeds[] = {1, 0};

static struct mockd *new_served_cluster(struct loop *loop, int speed)
{
    return cluster_new(&(struct cluster_options){.options = {.nodes = 2, .link_delay_us = -1},
                                                 .loop = loop,
                                                 .time = {.speed = speed, .unix_time_us = 1000000}});
}

static void send_text(struct mockd_conn *conn, const char *text)
{
    assert_int_equal(mockd_send(conn, text, strlen(text)), strlen(text));
}

/* Reads all available replies and counts their jobs, whose IDs are the only lines that start with D. */
static int count_received_jobs(struct mockd_conn *conn)
{
    char previous = '\0', current;
    int count = 0;

    while (mockd_recv(conn, &current, 1) == 1) {
        if (current == 'D' && previous == '\n')
            count++;
        previous = current;
    }
    return count;
}

TEST_NO_FIXTURE(unblocked_clients_get_replies_before_timers_fire)
{
    static const char *const requests[] = {"GETJOB FROM q\r\n", "GETJOB FROM q\r\nPING\r\n"};

    FOR_EACH_ROW (i, speeds) {
        FOR_EACH_ROW (k, requests) {
            struct loop *loop = loop_new();
            struct mockd *cluster = new_served_cluster(loop, speeds[i]);
            struct mockd_conn *worker = mockd_connect(cluster, "A");

            assert_int_equal(mockd_step(cluster, "fault A on ADDJOB : crash here", NULL), 0);
            send_text(worker, requests[k]);
            loop_run_once(loop, 0);
            send_text(mockd_connect(cluster, "A"), "ADDJOB q x 0 REPLICATE 1\r\n");
            loop_run_once(loop, 0);

            assert_false(mockd_node_is_up(cluster, 0));
            assert_int_equal(count_received_jobs(worker), 1);
            mockd_free(cluster);
            loop_free(loop);
        }
    }
}

/* The fault holds the first reply until its step has run. Releasing it is an effect of the first request. */
TEST_NO_FIXTURE(pipeline_that_freezes_node_keeps_its_turn)
{
    FOR_EACH_ROW (i, speeds) {
        struct loop *loop = loop_new();
        struct mockd *cluster = new_served_cluster(loop, speeds[i]);
        struct mockd_conn *other = mockd_connect(cluster, "A");
        char reply[16] = "";

        assert_int_equal(mockd_step(cluster, "fault A on PING : freeze here", NULL), 0);
        send_text(mockd_connect(cluster, "A"), "PING\r\nADDJOB q x 0 REPLICATE 1\r\n");
        send_text(other, "QLEN q\r\n");
        loop_run_once(loop, 0);
        assert_int_equal(mockd_step(cluster, "thaw A", NULL), 0);

        mockd_recv(other, reply, sizeof(reply) - 1);
        assert_string_equal(reply, ":1\r\n");
        mockd_free(cluster);
        loop_free(loop);
    }
}

/* After a request, the loop serves at most 64 unblocked clients, and only flushes the replies of the rest.
 * Neither path may send while the node sleeps. */
TEST_NO_FIXTURE(sleeping_node_sends_nothing_to_unblocked_clients)
{
    enum { WORKERS = 100 };
    struct loop *loop = loop_new();
    struct mockd *cluster = new_served_cluster(loop, 1 /* wall clock */);
    struct mockd_conn *producer = mockd_connect(cluster, "A");
    struct mockd_conn *workers[WORKERS];

    for (int i = 0; i < WORKERS; i++) {
        workers[i] = mockd_connect(cluster, "A");
        send_text(workers[i], "GETJOB FROM q\r\n");
    }
    loop_run_once(loop, 0);

    for (int i = 0; i < WORKERS; i++)
        send_text(producer, "ADDJOB q x 0 REPLICATE 1\r\n");
    send_text(producer, "DEBUG SLEEP 0.01\r\n");
    loop_run_once(loop, 0);
    for (int i = 0; i < WORKERS; i++)
        assert_false(mockd_is_readable(workers[i]));

    loop_run_once(loop, 10000 /* the end of the sleep */);
    for (int i = 0; i < WORKERS; i++)
        assert_int_equal(count_received_jobs(workers[i]), 1);
    mockd_free(cluster);
    loop_free(loop);
}

/* Thaws node A. A `thaw` step would run the loop as a scenario does, whereas a fault uses loop_run_once. */
static void thaw_served_node(struct loop *loop, struct mockd *cluster)
{
    assert_int_equal(mockd_step(cluster, "fault B on PING : thaw A", NULL), 0);
    send_text(mockd_connect(cluster, "B"), "PING\r\n");
    loop_run_once(loop, 0);
}

/* The node reads both ADDJOBs before the freeze, and QLEN after it. The GETJOB times out at the thaw. */
TEST_NO_FIXTURE(thawed_node_runs_pipeline_before_backlog)
{
    struct loop *loop = loop_new();
    struct mockd *cluster = new_served_cluster(loop, 0 /* manual clock */);
    struct mockd_conn *other = mockd_connect(cluster, "A");
    char reply[16] = "";

    send_text(mockd_connect(cluster, "A"),
              "GETJOB TIMEOUT 1000 FROM empty\r\nADDJOB q x 0 REPLICATE 1\r\nADDJOB q y 0 REPLICATE 1\r\n");
    loop_run_once(loop, 0);
    assert_int_equal(mockd_step(cluster, "freeze A\nwait 2s", NULL), 0);
    send_text(other, "QLEN q\r\n");
    thaw_served_node(loop, cluster);

    mockd_recv(other, reply, sizeof(reply) - 1);
    assert_string_equal(reply, ":2\r\n");
    mockd_free(cluster);
    loop_free(loop);
}

/* The first ADDJOB unblocks `relay`. The job that `relay` then adds must find `closer` still blocked. */
TEST_NO_FIXTURE(thawed_node_runs_unblocked_pipeline_before_noticing_close)
{
    struct loop *loop = loop_new();
    struct mockd *cluster = new_served_cluster(loop, 0 /* manual clock */);
    struct mockd_conn *relay = mockd_connect(cluster, "A");
    struct mockd_conn *closer = mockd_connect(cluster, "A");
    struct mockd_conn *observer = mockd_connect(cluster, "A");
    char reply[16] = "";

    assert_int_equal(mockd_step(cluster, "freeze A", NULL), 0);
    send_text(relay, "GETJOB FROM first\r\nADDJOB second x 0 REPLICATE 1\r\n");
    send_text(closer, "ADDJOB first x 0 REPLICATE 1\r\nGETJOB FROM second\r\n");
    mockd_close(closer);
    thaw_served_node(loop, cluster);

    send_text(observer, "QLEN second\r\n");
    loop_run_once(loop, 0);
    mockd_recv(observer, reply, sizeof(reply) - 1);
    assert_string_equal(reply, ":0\r\n");
    mockd_free(cluster);
    loop_free(loop);
}

/* Sockets are polled between calls of loop_run_once, so each call must do only part of the work. */
TEST_NO_FIXTURE(pipelines_that_unblock_each_other_do_not_starve_others)
{
    enum { JOBS = 1000, JOBS_PER_CALL_MAX = 64 };

    FOR_EACH_ROW (i, speeds) {
        struct loop *loop = loop_new();
        struct mockd *cluster = new_served_cluster(loop, speeds[i]);
        struct mockd_conn *ping = mockd_connect(cluster, "A");
        struct mockd_conn *pong = mockd_connect(cluster, "A");
        struct mockd_conn *bystander = mockd_connect(cluster, "A");

        loop->on_livelock = abort;
        for (int job = 0; job < JOBS; job++) {
            send_text(ping, "ADDJOB pong x 0 REPLICATE 1\r\nGETJOB FROM ping\r\n");
            send_text(pong, "GETJOB FROM pong\r\nADDJOB ping x 0 REPLICATE 1\r\n");
        }

        for (int total = 0; total < JOBS;) {
            char reply[16];
            int received;

            send_text(bystander, "PING\r\n");
            loop_run_once(loop, 0);
            assert_int_equal(mockd_recv(bystander, reply, sizeof(reply)), strlen("+PONG\r\n"));

            received = count_received_jobs(ping);
            assert_in_range(received, 1, JOBS_PER_CALL_MAX);
            total += received;
        }
        mockd_free(cluster);
        loop_free(loop);
    }
}

RUN_TESTS
