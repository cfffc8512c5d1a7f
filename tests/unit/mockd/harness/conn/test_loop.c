/* SPDX-License-Identifier: MIT */
/* Tests the order in which the loop runs timers, tasks and requests. The tests simulate real time:
 * loop_run_once takes the current real time, and returns the real time at which to call it again. */
#include "mockd/harness/conn/loop.h"
#include "mockd/host/net/host.h"

#include "mockd/harness/cluster/cluster.h"
#include "mockd/host/os/host_files.h"
#include "mockd/host/os/host_time.h"
#include "mockd/model/node/config_file.h"
#include "tests/support/cluster.h"
#include "tests/support/files.h"
#include "tests/support/wildcard.h"

enum { START_US = 1 * MILLISECONDS };

/* Clock speeds, as multiples of real time. On the manual clock, sessions run one request at a time. */
enum { MANUAL_SPEED = 0, WALL_SPEED = 1 };

struct fixture {
    struct clock *clock;
    struct loop *loop;
    struct timer timer;
    int fire_count;
    int64_t fired_at_us;
};

static void on_timer(struct timer *timer)
{
    struct fixture *f = container_of(timer, struct fixture, timer);

    f->fire_count++;
    f->fired_at_us = clock_now_us(f->clock);
}

static void set_up(void **state)
{
    struct fixture *f = new_fixture(state, sizeof(*f));

    *f = (struct fixture){.clock = clock_new(START_US), .loop = loop_new(), .timer.fire = on_timer};
    f->loop->clock = f->clock;
}

static void tear_down(void **state)
{
    struct fixture *f = *state;

    loop_free(f->loop);
    clock_free(f->clock);
}

/* Makes the clock follow real time, such that it shows `start_us` at real time 0. */
static void start_wall_clock(struct fixture *f, int64_t start_us)
{
    clock_follow_real_time(f->clock, start_us, 0, WALL_SPEED);
}

/* Runs the loop once, and asserts that it asks to be called again immediately. */
static void run_with_work_remaining(struct loop *loop, int64_t real_us)
{
    assert_int_equal(loop_run_once(loop, real_us), real_us);
}

/* ---- Timers ---- */

static void rearm_immediately(struct timer *timer)
{
    struct fixture *f = container_of(timer, struct fixture, timer);

    clock_arm(f->clock, &f->timer, 0);
}

TEST(run_detects_livelock, struct fixture *f)
{
    f->timer.fire = rearm_immediately;
    clock_arm(f->clock, &f->timer, 2 * MILLISECONDS);

    assert_int_equal(loop_run(f->loop, 9 * MILLISECONDS, NULL, NULL), MOCKD_LIVELOCK);
    assert_int_equal(clock_now_us(f->clock), 2 * MILLISECONDS);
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
    start_wall_clock(f, START_US);
    clock_arm(f->clock, &f->timer, 2 * MILLISECONDS);
    loop_run_once(f->loop, 9 * MILLISECONDS);

    assert_int_equal(livelock_count, 1);
    assert_int_equal(clock_now_us(f->clock), START_US + 9 * MILLISECONDS);
}

/* The process resumes 800 ms after the timer was due. Only a lag of over a second makes the clock jump. */
TEST(short_pause_preserves_timer_deadlines, struct fixture *f)
{
    start_wall_clock(f, START_US);
    clock_arm(f->clock, &f->timer, 2 * SECONDS);

    loop_run_once(f->loop, 1900 * MILLISECONDS);
    loop_run_once(f->loop, 2800 * MILLISECONDS);
    assert_int_equal(f->fired_at_us, 2 * SECONDS);
}

/* Input must be read before timers fire, because a client may have acknowledged a job during the pause. */
TEST(input_is_read_before_timers_after_long_pause, struct fixture *f)
{
    start_wall_clock(f, START_US);
    clock_arm(f->clock, &f->timer, 2 * SECONDS);

    run_with_work_remaining(f->loop, 4 * SECONDS);
    assert_int_equal(f->fire_count, 0);

    loop_run_once(f->loop, 4 * SECONDS);
    assert_int_equal(f->fire_count, 1);
}

TEST(clock_jumps_after_each_long_pause, struct fixture *f)
{
    int64_t paused_at_us = 2 * SECONDS;

    start_wall_clock(f, 0);
    for (int pauses = 0; pauses < 3; pauses++) {
        const int64_t due_at_us = paused_at_us + 1 * SECONDS;
        const int64_t resumed_at_us = due_at_us + 2 * SECONDS;

        clock_arm(f->clock, &f->timer, due_at_us);
        loop_run_once(f->loop, paused_at_us);

        /* The first call after the pause only moves the clock, and the second fires the timer. */
        run_with_work_remaining(f->loop, resumed_at_us);
        assert_int_equal(f->fire_count, pauses);
        loop_run_once(f->loop, resumed_at_us);
        assert_int_equal(f->fire_count, pauses + 1);
        assert_int_equal(f->fired_at_us, resumed_at_us);

        paused_at_us = resumed_at_us + 2 * SECONDS;
    }
}

/* However long the loop has waited, it assumes a pause only if a timer is more than a second overdue. */
TEST(idle_wait_is_not_treated_as_pause, struct fixture *f)
{
    start_wall_clock(f, 0);
    clock_arm(f->clock, &f->timer, 60 * SECONDS);
    loop_run_once(f->loop, 1 * SECONDS);

    loop_run_once(f->loop, 60 * SECONDS + 900 * MILLISECONDS);
    assert_int_equal(f->fired_at_us, 60 * SECONDS);
}

TEST(timer_overdue_by_just_over_a_second_indicates_pause, struct fixture *f)
{
    start_wall_clock(f, 0);
    clock_arm(f->clock, &f->timer, 90 * SECONDS);
    loop_run_once(f->loop, 60 * SECONDS);

    run_with_work_remaining(f->loop, 90 * SECONDS + 1100 * MILLISECONDS);
    assert_int_equal(f->fire_count, 0);
}

/* With a remote node, any lag of over 100 ms counts as a pause, during which that node may have replied. */
TEST(remote_node_input_is_read_before_timers_after_pause, struct fixture *f)
{
    const struct bus bus = {.remote_count = 1};
    const int64_t due_at_us = 2 * SECONDS;
    const int64_t resumed_at_us = due_at_us + 300 * MILLISECONDS;

    f->loop->bus = &bus;
    start_wall_clock(f, START_US);
    clock_arm(f->clock, &f->timer, due_at_us);

    run_with_work_remaining(f->loop, resumed_at_us);
    assert_int_equal(f->fire_count, 0);

    /* A slow read does not count as a second pause. */
    loop_run_once(f->loop, resumed_at_us + 200 * MILLISECONDS);
    assert_int_equal(f->fire_count, 1);
}

static void stop_loop(struct timer *timer)
{
    host_stop(container_of(timer, struct fixture, timer)->loop);
}

TEST(wall_clock_loop_runs_until_stopped, struct fixture *f)
{
    const int64_t at_us = START_US + 2 * MILLISECONDS;

    clock_follow_real_time(f->clock, START_US, host_sample_real_time(WALL_SPEED).real_us, WALL_SPEED);
    f->timer.fire = stop_loop;
    clock_arm(f->clock, &f->timer, at_us);
    host_run_loop(f->loop);

    assert_true(clock_now_us(f->clock) >= at_us);
}

/* ---- Tasks ---- */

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
    struct wait_task wait = {.task.run = run_wait, .f = f, .until_us = START_US + 1 * HOURS};

    clock_arm(f->clock, &f->timer, START_US + 5 * MILLISECONDS);
    loop_start_task(f->loop, &wait.task);
    host_run_loop(f->loop);

    assert_int_equal(clock_now_us(f->clock), wait.until_us);
    assert_int_equal(f->fired_at_us, START_US + 5 * MILLISECONDS);
}

/* The earliest task is neither the first nor the last to start. */
TEST(virtual_clock_stops_at_earliest_task, struct fixture *f)
{
    struct wait_task first = {.task.run = run_wait, .f = f, .until_us = START_US + 7 * MILLISECONDS};
    struct wait_task earliest = {.task.run = run_wait, .f = f, .until_us = START_US + 5 * MILLISECONDS};
    struct wait_task last = {.task.run = run_wait, .f = f, .until_us = START_US + 9 * MILLISECONDS};

    loop_start_task(f->loop, &first.task);
    loop_start_task(f->loop, &earliest.task);
    loop_start_task(f->loop, &last.task);
    loop_run_once(f->loop, 0);

    assert_int_equal(clock_now_us(f->clock), earliest.until_us);
    list_remove(&first.task.in_loop);
    list_remove(&earliest.task.in_loop);
    list_remove(&last.task.in_loop);
}

static int64_t arm_immediate_timer(struct task *task)
{
    struct wait_task *wait = container_of(task, struct wait_task, task);

    /* The first run happens in loop_start_task, before the loop is running. */
    wait->runs++;
    if (wait->runs == 2)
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
    struct wait_task wait = {.task.run = run_wait, .f = f, .until_us = START_US + 9 * MILLISECONDS};
    int instants = 0;

    f->loop->on_instant = count_instant;
    f->loop->instant_ctx = &instants;
    loop_start_task(f->loop, &wait.task);
    clock_arm(f->clock, &f->timer, START_US);

    run_with_work_remaining(f->loop, 7 * MILLISECONDS);
    assert_int_equal(f->fire_count, 1);
    assert_int_equal(instants, 0);
    assert_int_equal(clock_now_us(f->clock), START_US);

    run_with_work_remaining(f->loop, 8 * MILLISECONDS);
    assert_int_equal(instants, 1);
    assert_int_equal(clock_now_us(f->clock), wait.until_us);
    list_remove(&wait.task.in_loop);
}

/* Without a task, the clock cannot advance, so polling the sockets once more would be wasted. */
TEST(finished_work_needs_no_further_call_without_tasks, struct fixture *f)
{
    clock_arm(f->clock, &f->timer, START_US);

    assert_int_equal(loop_run_once(f->loop, 0), CLOCK_NEVER);
    assert_int_equal(f->fire_count, 1);
}

/* Only tasks can advance a virtual clock. */
TEST(clock_sync_does_not_move_virtual_clock, struct fixture *f)
{
    loop_sync_clock(f->loop, 9 * MILLISECONDS);
    assert_int_equal(clock_now_us(f->clock), START_US);
}

/* Syncing must stop just before a pending timer, because a replay fires timers before anything else. */
TEST(clock_sync_does_not_skip_pending_timer, struct fixture *f)
{
    const int64_t real_start_us = 9 * MILLISECONDS;
    const int64_t due_at_us = START_US + 5 * MILLISECONDS;

    clock_follow_real_time(f->clock, START_US, real_start_us, WALL_SPEED);
    clock_arm(f->clock, &f->timer, due_at_us);
    loop_sync_clock(f->loop, real_start_us + 4 * MILLISECONDS);
    assert_int_equal(clock_now_us(f->clock), START_US + 4 * MILLISECONDS);

    loop_sync_clock(f->loop, real_start_us + 11 * MILLISECONDS);
    assert_int_equal(clock_now_us(f->clock), due_at_us - 1);
    assert_int_equal(f->fire_count, 0);

    loop_run_once(f->loop, real_start_us + 11 * MILLISECONDS);
    assert_int_equal(f->fired_at_us, due_at_us);
    assert_int_equal(clock_now_us(f->clock), START_US + 11 * MILLISECONDS);
}

TEST(event_loop_reports_next_deadline, struct fixture *f)
{
    const int64_t task_delay_us = 3 * MILLISECONDS;
    const int64_t timer_delay_us = 5 * MILLISECONDS;
    struct wait_task wait = {.task.run = run_wait, .f = f, .until_us = START_US + task_delay_us};

    start_wall_clock(f, START_US);
    f->clock->is_exact = true;
    assert_int_equal(loop_run_once(f->loop, 0), CLOCK_NEVER);

    clock_arm(f->clock, &f->timer, START_US + timer_delay_us);
    assert_int_equal(loop_run_once(f->loop, 1 * MILLISECONDS), timer_delay_us);

    /* The task's earlier deadline applies until the task is canceled. */
    loop_start_task(f->loop, &wait.task);
    assert_int_equal(loop_run_once(f->loop, 2 * MILLISECONDS), task_delay_us);
    list_remove(&wait.task.in_loop);
    assert_int_equal(loop_run_once(f->loop, timer_delay_us - 1), timer_delay_us);
    assert_int_equal(f->fire_count, 0);

    assert_int_equal(loop_run_once(f->loop, timer_delay_us), CLOCK_NEVER);
    assert_int_equal(f->fire_count, 1);
}

enum { RERUNS = 2, RERUN_DELAY_US = 1 * MILLISECONDS };

static int64_t request_rerun(struct task *task)
{
    struct wait_task *wait = container_of(task, struct wait_task, task);

    if (wait->runs < RERUNS)
        loop_run_tasks_at(wait->f->loop, wait->f->loop->real_us + RERUN_DELAY_US);
    wait->runs++;
    return TASK_WAITING;
}

TEST(task_can_request_rerun, struct fixture *f)
{
    const int64_t real_us = 5 * MILLISECONDS;
    struct wait_task wait = {.task.run = request_rerun, .f = f};

    loop_start_task(f->loop, &wait.task);
    assert_int_equal(loop_run_once(f->loop, real_us), real_us + RERUN_DELAY_US);
    assert_int_equal(loop_run_once(f->loop, real_us + RERUN_DELAY_US), CLOCK_NEVER);

    assert_int_equal(wait.runs, 1 + RERUNS);
    assert_int_equal(clock_now_us(f->clock), START_US);
    list_remove(&wait.task.in_loop);
}

/* ---- Client sessions ---- */

/* Creates a cluster that, like a served one, runs only when its owner calls loop_run_once. */
static struct mockd *new_cluster(struct cluster_options options)
{
    options.loop = loop_new();
    return cluster_new(&options);
}

static void free_cluster(struct mockd *cluster)
{
    struct loop *loop = cluster->loop;

    mockd_free(cluster);
    loop_free(loop);
}

/* Runs the loop once without letting real time pass. */
static void serve_once(struct mockd *cluster)
{
    loop_run_once(cluster->loop, 0);
}

/* In virtual time, all requests in a pipeline run before another client's requests. */
TEST_NO_FIXTURE(pipelines_are_not_interleaved)
{
    struct mockd *cluster = new_cluster((struct cluster_options){0});
    struct mockd_conn *observer = connect_client(cluster, "A");

    send_text(connect_client(cluster, "A"), "ADDJOB q one 0\r\nADDJOB q two 0\r\nADDJOB q three 0\r\n");
    send_text(connect_client(cluster, "A"), "ADDJOB q four 0\r\nADDJOB q five 0\r\n");
    serve_once(cluster);

    send_text(observer, "QPEEK q 9\r\n");
    serve_once(cluster);
    assert_matches(receive_text(observer), "**one\r\n**two\r\n**three\r\n**four\r\n**five\r\n");
    free_cluster(cluster);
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

    requester->runs++;
    if (requester->runs == 3)
        send_text(requester->conn, "TIME\r\n");
    return MOCKD_EPOCH_US + requester->runs * SECONDS;
}

TEST_NO_FIXTURE(request_sent_by_task_runs_before_clock_advances)
{
    const int third_run_at_s = MOCKD_EPOCH_US / SECONDS + 2;
    struct mockd *cluster = new_cluster((struct cluster_options){0});
    struct request_task requester = {.task.run = send_on_third_run, .conn = connect_client(cluster, "A")};

    loop_start_task(cluster->loop, &requester.task);
    while (requester.runs < 5)
        serve_once(cluster);

    assert_string_equal(receive_text(requester.conn),
                        formatted("*2\r\n$10\r\n%d\r\n$1\r\n0\r\n", third_run_at_s));
    list_remove(&requester.task.in_loop);
    free_cluster(cluster);
}

static int64_t count_run(struct task *task)
{
    container_of(task, struct wait_task, task)->runs++;
    return TASK_WAITING;
}

/* In real time, tasks must get a chance to run even while clients still have pending requests. */
TEST_NO_FIXTURE(busy_clients_do_not_starve_tasks)
{
    enum { CLIENTS = 100, REAL_TIME_US = 500 };
    const struct real_time wall_time = {.speed = WALL_SPEED, .unix_time_us = 1 * SECONDS};
    struct mockd *cluster = new_cluster((struct cluster_options){.time = wall_time});
    struct wait_task wait = {.task.run = count_run};

    loop_start_task(cluster->loop, &wait.task);
    for (int i = 0; i < CLIENTS; i++)
        send_text(connect_client(cluster, "A"), "PING\r\n");

    run_with_work_remaining(cluster->loop, REAL_TIME_US);
    assert_int_equal(wait.runs, 2); /* once when it started, and once in the loop */
    list_remove(&wait.task.in_loop);
    free_cluster(cluster);
}

static const struct mockd_options two_nodes_without_latency = {.nodes = 2, .link_delay_us = -1};

static void assert_import_precedes_next_request(const char *config, const char *aof_path)
{
    struct disk disks[2] = {0};

    write_file(aof_path, "");
    config_file_create(&disks[NODE_A], config);
    assert_int_equal(host_file_load(&disks[NODE_A], DISK_JOBS, aof_path), 0);

    struct mockd *cluster =
        new_cluster((struct cluster_options){.options = two_nodes_without_latency, .disks = disks});
    struct mockd_conn *worker = connect_client(cluster, "A");

    send_text(connect_client(cluster, "B"), "ADDJOB q body 0 REPLICATE 1\r\n");
    serve_once(cluster);

    /* GETJOB finds nothing, but makes node A import the job in time for QLEN to count it. */
    send_text(worker, "GETJOB NOHANG FROM q\r\nQLEN q\r\n");
    serve_once(cluster);
    assert_string_equal(receive_text(worker), "*-1\r\n:1\r\n");

    free_cluster(cluster);
    disk_fini(&disks[NODE_A]);
    disk_fini(&disks[NODE_B]);
}

/* In virtual time, all immediate effects of a request complete before the next request runs, even if the node
 * writes an append-only file. */
TEST_NO_FIXTURE(cluster_messages_are_handled_before_next_request)
{
    const char *dir = temp_dir_create();

    assert_import_precedes_next_request("appendonly no\n", formatted("%s/unused.aof", dir));
    assert_import_precedes_next_request("appendonly yes\n", formatted("%s/used.aof", dir));
}

/* Timers fire before requests at the same instant, which matches the order used in a replay. */
TEST_NO_FIXTURE(timers_fire_before_simultaneous_requests)
{
    const int64_t queued_at_us = 1 * SECONDS;
    const struct real_time exact_time = {.speed = WALL_SPEED, .unix_time_us = 1 * SECONDS, .is_exact = true};
    struct mockd *cluster = new_cluster((struct cluster_options){.time = exact_time});
    struct mockd_conn *conn = connect_client(cluster, "A");

    send_text(conn, "ADDJOB q body 0 DELAY 1\r\n");
    serve_once(cluster);
    assert_starts_with(receive_text(conn), "+D-");
    loop_run_once(cluster->loop, queued_at_us - 1);

    send_text(conn, "QLEN q\r\n");
    loop_run_once(cluster->loop, queued_at_us - 1);
    assert_string_equal(receive_text(conn), ":0\r\n");

    send_text(conn, "QLEN q\r\n");
    loop_run_once(cluster->loop, queued_at_us);
    assert_string_equal(receive_text(conn), ":1\r\n");
    free_cluster(cluster);
}

static const int speeds[] = {WALL_SPEED, MANUAL_SPEED};

static struct mockd *new_two_node_cluster(int speed)
{
    return new_cluster((struct cluster_options){.options = two_nodes_without_latency,
                                                .time = {.speed = speed, .unix_time_us = 1 * SECONDS}});
}

/* Reads all available replies and counts their jobs, whose IDs are the only lines that start with D. */
static int count_received_jobs(struct mockd_conn *conn)
{
    return count_occurrences(receive_text(conn), "\nD");
}

/* The fault crashes the node from a timer, so the worker gets its job only if the reply is sent first. */
TEST_NO_FIXTURE(unblocked_clients_get_replies_before_timers_fire)
{
    static const char *const requests[] = {"GETJOB FROM q\r\n", "GETJOB FROM q\r\nPING\r\n"};

    FOR_EACH_ROW (i, speeds) {
        FOR_EACH_ROW (k, requests) {
            struct mockd *cluster = new_two_node_cluster(speeds[i]);
            struct mockd_conn *worker = connect_client(cluster, "A");

            run_passing_steps(cluster, "fault A on ADDJOB : crash here");
            send_text(worker, requests[k]);
            serve_once(cluster);
            send_text(connect_client(cluster, "A"), "ADDJOB q x 0 REPLICATE 1\r\n");
            serve_once(cluster);

            assert_false(mockd_node_is_up(cluster, NODE_A));
            assert_int_equal(count_received_jobs(worker), 1);
            free_cluster(cluster);
        }
    }
}

/* The fault holds the first reply until its step has run. Releasing it is an effect of the first request. */
TEST_NO_FIXTURE(pipeline_that_freezes_node_keeps_its_turn)
{
    FOR_EACH_ROW (i, speeds) {
        struct mockd *cluster = new_two_node_cluster(speeds[i]);
        struct mockd_conn *other = connect_client(cluster, "A");

        run_passing_steps(cluster, "fault A on PING : freeze here");
        send_text(connect_client(cluster, "A"), "PING\r\nADDJOB q x 0 REPLICATE 1\r\n");
        send_text(other, "QLEN q\r\n");
        serve_once(cluster);
        run_passing_steps(cluster, "thaw A");

        assert_string_equal(receive_text(other), ":1\r\n");
        free_cluster(cluster);
    }
}

/* After a request, the loop serves at most 64 unblocked clients, and only flushes the replies of the rest.
 * Neither path may send while the node sleeps. */
TEST_NO_FIXTURE(sleeping_node_sends_nothing_to_unblocked_clients)
{
    enum { WORKERS = 100 };
    struct mockd *cluster = new_two_node_cluster(WALL_SPEED);
    struct mockd_conn *producer = connect_client(cluster, "A");
    struct mockd_conn *workers[WORKERS];

    for (int i = 0; i < WORKERS; i++) {
        workers[i] = connect_client(cluster, "A");
        send_text(workers[i], "GETJOB FROM q\r\n");
    }
    serve_once(cluster);

    for (int i = 0; i < WORKERS; i++)
        send_text(producer, "ADDJOB q x 0 REPLICATE 1\r\n");
    send_text(producer, "DEBUG SLEEP 0.01\r\n");
    serve_once(cluster);
    for (int i = 0; i < WORKERS; i++)
        assert_false(mockd_is_readable(workers[i]));

    loop_run_once(cluster->loop, 10 * MILLISECONDS); /* the end of the sleep */
    for (int i = 0; i < WORKERS; i++)
        assert_int_equal(count_received_jobs(workers[i]), 1);
    free_cluster(cluster);
}

/* Thaws node A. A `thaw` step would run the loop as a scenario does, whereas a fault uses loop_run_once. */
static void thaw_served_node(struct mockd *cluster)
{
    run_passing_steps(cluster, "fault B on PING : thaw A");
    send_text(connect_client(cluster, "B"), "PING\r\n");
    serve_once(cluster);
}

/* The node reads both ADDJOBs before the freeze, and QLEN after it. The GETJOB times out at the thaw. */
TEST_NO_FIXTURE(thawed_node_runs_pipeline_before_backlog)
{
    struct mockd *cluster = new_two_node_cluster(MANUAL_SPEED);
    struct mockd_conn *other = connect_client(cluster, "A");

    send_text(connect_client(cluster, "A"),
              "GETJOB TIMEOUT 1000 FROM empty\r\nADDJOB q x 0 REPLICATE 1\r\nADDJOB q y 0 REPLICATE 1\r\n");
    serve_once(cluster);
    run_passing_steps(cluster, LINES("freeze A", "wait 2s"));
    send_text(other, "QLEN q\r\n");
    thaw_served_node(cluster);

    assert_string_equal(receive_text(other), ":2\r\n");
    free_cluster(cluster);
}

/* The first ADDJOB unblocks `relay`. The job that `relay` then adds must find `closer` still blocked. */
TEST_NO_FIXTURE(thawed_node_runs_unblocked_pipeline_before_noticing_close)
{
    struct mockd *cluster = new_two_node_cluster(MANUAL_SPEED);
    struct mockd_conn *relay = connect_client(cluster, "A");
    struct mockd_conn *closer = connect_client(cluster, "A");
    struct mockd_conn *observer = connect_client(cluster, "A");

    run_passing_steps(cluster, "freeze A");
    send_text(relay, "GETJOB FROM first\r\nADDJOB second x 0 REPLICATE 1\r\n");
    send_text(closer, "ADDJOB first x 0 REPLICATE 1\r\nGETJOB FROM second\r\n");
    mockd_close(closer);
    thaw_served_node(cluster);

    send_text(observer, "QLEN second\r\n");
    serve_once(cluster);
    assert_string_equal(receive_text(observer), ":0\r\n");
    free_cluster(cluster);
}

/* Sockets are polled between calls of loop_run_once, so each call must do only part of the work. */
TEST_NO_FIXTURE(pipelines_that_unblock_each_other_do_not_starve_others)
{
    enum { JOBS = 1000, JOBS_PER_CALL_MAX = 64 };

    FOR_EACH_ROW (i, speeds) {
        struct mockd *cluster = new_two_node_cluster(speeds[i]);
        struct mockd_conn *ping = connect_client(cluster, "A");
        struct mockd_conn *pong = connect_client(cluster, "A");
        struct mockd_conn *bystander = connect_client(cluster, "A");

        cluster->loop->on_livelock = abort;
        for (int job = 0; job < JOBS; job++) {
            send_text(ping, "ADDJOB pong x 0 REPLICATE 1\r\nGETJOB FROM ping\r\n");
            send_text(pong, "GETJOB FROM pong\r\nADDJOB ping x 0 REPLICATE 1\r\n");
        }

        for (int total = 0; total < JOBS;) {
            send_text(bystander, "PING\r\n");
            serve_once(cluster);
            assert_string_equal(receive_text(bystander), "+PONG\r\n");

            int received = count_received_jobs(ping);
            assert_in_range(received, 1, JOBS_PER_CALL_MAX);
            total += received;
        }
        free_cluster(cluster);
    }
}

RUN_TESTS
