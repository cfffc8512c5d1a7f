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

struct world {
    struct clock *clock;
    struct loop *loop;
    struct timer timer;
    int fired;
    int64_t fired_at_us;
};

static void on_timer(struct timer *timer)
{
    struct world *world = container_of(timer, struct world, timer);

    world->fired++;
    world->fired_at_us = clock_now_us(world->clock);
}

static void make_world(struct world *world)
{
    *world = (struct world){.clock = clock_new(START_US)};
    world->timer = (struct timer){.fire = on_timer};
    world->loop = loop_new();
    world->loop->clock = world->clock;
}

static int setup(void **state)
{
    struct world *world = malloc(sizeof(*world));

    make_world(world);
    *state = world;
    return 0;
}

static int setup_wall(void **state)
{
    struct world *world = malloc(sizeof(*world));

    make_world(world);
    clock_follow(world->clock, START_US, host_time(1).real_us, 1);
    *state = world;
    return 0;
}

static int teardown(void **state)
{
    struct world *world = *state;

    loop_free(world->loop);
    clock_free(world->clock);
    free(world);
    return 0;
}

#define SET_UP    setup
#define TEAR_DOWN teardown

static void again_at_once(struct timer *timer)
{
    struct world *world = container_of(timer, struct world, timer);

    clock_arm(world->clock, &world->timer, 0);
}

TEST(an_instant_that_never_ends_is_stuck, struct world *world)
{
    world->timer.fire = again_at_once;
    clock_arm(world->clock, &world->timer, 2000);

    assert_int_equal(loop_run(world->loop, 9000, NULL, NULL), MOCKD_LIVELOCK);
    assert_int_equal(clock_now_us(world->clock), 2000);
}

static int stuck_count;

static void note_stuck(void)
{
    stuck_count++;
}

TEST(a_timer_that_is_always_due_is_told_and_does_not_stop_time, struct world *world)
{
    world->timer.fire = again_at_once;
    world->loop->on_livelock = note_stuck;
    clock_follow(world->clock, START_US, 0, 1);
    clock_arm(world->clock, &world->timer, 2000);
    loop_serve_at(world->loop, 9000);

    assert_int_equal(stuck_count, 1);
    assert_int_equal(clock_now_us(world->clock), START_US + 9000);
}

TEST(after_a_short_pause_timers_fire_at_their_times, struct world *world)
{
    clock_follow(world->clock, START_US, 0, 1);
    clock_arm(world->clock, &world->timer, 2000000);

    loop_serve_at(world->loop, 1900000);
    loop_serve_at(world->loop, 2800000);
    assert_int_equal(world->fired_at_us, 2000000);
}

/* A client may have acknowledged a job whose RETRY is over now. */
TEST(after_a_long_pause_time_jumps_and_sockets_come_first, struct world *world)
{
    clock_follow(world->clock, START_US, 0, 1);
    clock_arm(world->clock, &world->timer, 2000000);

    assert_int_equal(loop_serve_at(world->loop, 4000000), 4000000);
    assert_int_equal(world->fired, 0);
    loop_serve_at(world->loop, 4000000);
    assert_int_equal(world->fired, 1);
}

TEST(time_jumps_after_each_long_pause, struct world *world)
{
    clock_follow(world->clock, 0, 0, 1);
    for (int64_t us = 2000000, i = 0; i < 3; us += 5000000, i++) {
        clock_arm(world->clock, &world->timer, us + 1000000);
        loop_serve_at(world->loop, us);
        assert_int_equal(loop_serve_at(world->loop, us + 3000000), us + 3000000);
        assert_int_equal(world->fired, i);
        loop_serve_at(world->loop, us + 3000000);
        assert_int_equal(world->fired, i + 1);
        assert_int_equal(world->fired_at_us, us + 3000000);
    }
}

/* Only a timer that is late tells that the process stood still. */
TEST(a_long_wait_for_a_timer_is_no_pause, struct world *world)
{
    clock_follow(world->clock, 0, 0, 1);
    clock_arm(world->clock, &world->timer, 60000000);
    loop_serve_at(world->loop, 1000000);
    loop_serve_at(world->loop, 60900000);
    assert_int_equal(world->fired_at_us, 60000000);
    clock_arm(world->clock, &world->timer, 90000000);
    assert_int_equal(loop_serve_at(world->loop, 91100000), 91100000);
    assert_int_equal(world->fired, 1);
}

/* A node of another process may have answered meanwhile. */
TEST(with_foreign_nodes_time_jumps_after_a_pause_and_sockets_come_first, struct world *world)
{
    const struct bus bus = {.remote_count = 1};

    world->loop->bus = &bus;
    clock_follow(world->clock, START_US, 0, 1);
    clock_arm(world->clock, &world->timer, 2000000);

    assert_int_equal(loop_serve_at(world->loop, 4000000), 4000000);
    assert_int_equal(world->fired, 0);

    loop_serve_at(world->loop, 4200000); /* reading has taken long: that is no other pause */
    assert_int_equal(world->fired, 1);
}

static void stop(struct timer *timer)
{
    host_stop(container_of(timer, struct world, timer)->loop);
}

TEST_WITH(wall_time_runs_until_it_is_stopped, setup_wall, teardown, struct world *world)
{
    int64_t at_us = clock_now_us(world->clock) + 2000;

    world->timer.fire = stop;
    clock_arm(world->clock, &world->timer, at_us);
    host_serve(world->loop);

    assert_true(clock_now_us(world->clock) >= at_us);
}

/* A task that can go on after so many microseconds of the cluster's time. */
struct wait {
    struct task task;
    struct world *world;
    int64_t until_us;
    int runs;
};

static int64_t run_wait(struct task *task)
{
    struct wait *wait = container_of(task, struct wait, task);

    wait->runs++;
    if (clock_now_us(wait->world->clock) < wait->until_us)
        return wait->until_us;
    host_stop(wait->world->loop);
    return TASK_OVER;
}

TEST(virtual_time_moves_to_where_a_task_can_go_on, struct world *world)
{
    struct wait wait = {.task.run = run_wait, .world = world, .until_us = START_US + 3600000000};

    clock_arm(world->clock, &world->timer, START_US + 5000);
    loop_start_task(world->loop, &wait.task);
    host_serve(world->loop);

    assert_int_equal(clock_now_us(world->clock), wait.until_us);
    assert_int_equal(world->fired_at_us, START_US + 5000);
}

TEST(virtual_time_stops_for_the_task_that_can_go_on_first, struct world *world)
{
    struct wait first = {.task.run = run_wait, .world = world, .until_us = START_US + 5000};
    struct wait second = {.task.run = run_wait, .world = world, .until_us = START_US + 9000};

    loop_start_task(world->loop, &first.task);
    loop_start_task(world->loop, &second.task);
    loop_serve_at(world->loop, 0);

    assert_int_equal(clock_now_us(world->clock), first.until_us);
    list_remove(&first.task.in_loop);
    list_remove(&second.task.in_loop);
}

static int64_t arm_now(struct task *task)
{
    struct wait *wait = container_of(task, struct wait, task);

    if (wait->runs++ == 1)
        clock_arm(wait->world->clock, &wait->world->timer, 0);
    return TASK_WAITS;
}

TEST(a_timer_that_a_task_arms_for_now_fires, struct world *world)
{
    struct wait wait = {.task.run = arm_now, .world = world};

    world->timer.fire = stop;
    loop_start_task(world->loop, &wait.task);
    host_serve(world->loop);

    assert_int_equal(clock_now_us(world->clock), START_US);
    list_remove(&wait.task.in_loop);
}

/* ---- Serving at a certain time ---- */

static void count_instant(void *ctx)
{
    ++*(int *)ctx;
}

/* After a timer, clients may react before time goes on. */
TEST(virtual_time_stands_still_until_nothing_happens_any_more, struct world *world)
{
    struct wait wait = {.task.run = run_wait, .world = world, .until_us = START_US + 9000};
    int instants = 0;

    world->loop->on_instant = count_instant;
    world->loop->instant_ctx = &instants;
    loop_start_task(world->loop, &wait.task);
    clock_arm(world->clock, &world->timer, START_US);
    assert_int_equal(loop_serve_at(world->loop, 7), 7);
    assert_int_equal(world->fired, 1);
    assert_int_equal(instants, 0);
    assert_int_equal(clock_now_us(world->clock), START_US);

    assert_int_equal(loop_serve_at(world->loop, 8), 8);
    assert_int_equal(instants, 1);
    assert_int_equal(clock_now_us(world->clock), wait.until_us);
    list_remove(&wait.task.in_loop);
}

/* In a replay, timers fire before anything else at their time. */
TEST(real_time_stops_right_before_a_timer, struct world *world)
{
    loop_keep_time(world->loop, 9000);
    assert_int_equal(clock_now_us(world->clock), START_US); /* that was virtual time */

    clock_follow(world->clock, START_US, 9000, 1);
    clock_arm(world->clock, &world->timer, START_US + 5000);
    loop_keep_time(world->loop, 13000);
    assert_int_equal(clock_now_us(world->clock), START_US + 4000);
    loop_keep_time(world->loop, 20000);
    assert_int_equal(clock_now_us(world->clock), START_US + 4999);
    assert_int_equal(world->fired, 0);
    loop_serve_at(world->loop, 20000);
    assert_int_equal(world->fired_at_us, START_US + 5000);
    assert_int_equal(clock_now_us(world->clock), START_US + 11000);
}

/* Returns the real time at which the next timer is due, or a task can go on. */
TEST(real_time_is_served_again_when_something_is_due, struct world *world)
{
    struct wait wait = {.task.run = run_wait, .world = world, .until_us = START_US + 3000};

    clock_follow(world->clock, START_US, 0, 1);
    world->clock->is_exact = true;
    assert_int_equal(loop_serve_at(world->loop, 0), CLOCK_NEVER);
    clock_arm(world->clock, &world->timer, START_US + 5000);
    assert_int_equal(loop_serve_at(world->loop, 1000), 5000);
    loop_start_task(world->loop, &wait.task);
    assert_int_equal(loop_serve_at(world->loop, 2000), 3000);
    list_remove(&wait.task.in_loop);
    assert_int_equal(loop_serve_at(world->loop, 4999), 5000);
    assert_int_equal(world->fired, 0);
    assert_int_equal(loop_serve_at(world->loop, 5000), CLOCK_NEVER);
    assert_int_equal(world->fired, 1);
}

static int64_t ask_for_a_run_soon(struct task *task)
{
    struct wait *wait = container_of(task, struct wait, task);

    if (++wait->runs < 3)
        loop_run_tasks_soon(wait->world->loop);
    return TASK_WAITS;
}

TEST(a_task_can_ask_to_run_again_soon, struct world *world)
{
    struct wait wait = {.task.run = ask_for_a_run_soon, .world = world};

    loop_start_task(world->loop, &wait.task);
    assert_int_equal(loop_serve_at(world->loop, 5000), 6000); /* a millisecond later */
    assert_int_equal(loop_serve_at(world->loop, 6000), CLOCK_NEVER);
    assert_int_equal(wait.runs, 3);
    assert_int_equal(clock_now_us(world->clock), START_US);
    list_remove(&wait.task.in_loop);
}

/* ---- Clients of a cluster that the test serves ---- */

/* In virtual time, all requests of a pipeline run before those of another client. */
TEST_NO_FIXTURE(pipelines_do_not_mix)
{
    struct loop *loop = loop_new();
    struct mockd *cluster = cluster_new(&(struct cluster_options){.loop = loop});
    struct mockd_conn *one = mockd_connect(cluster, "A"), *two = mockd_connect(cluster, "A");
    char reply[1000] = "";
    const char *at = reply;

    mockd_send(one, "ADDJOB q 1 0\r\nADDJOB q 2 0\r\nADDJOB q 3 0\r\n", 42);
    mockd_send(two, "ADDJOB q 4 0\r\nADDJOB q 5 0\r\n", 28);
    loop_serve_at(loop, 0);
    mockd_recv(one, reply, sizeof(reply));
    mockd_send(one, "QPEEK q 9\r\n", 11);
    loop_serve_at(loop, 0);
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
    container_of(task, struct wait, task)->runs++;
    return TASK_WAITS;
}

struct asking {
    struct task task;
    struct mockd_conn *conn;
    int runs;
};

/* Each time it can go on a second later. It sends a request when the clock is at its second time. */
static int64_t ask_at_last(struct task *task)
{
    struct asking *asking = container_of(task, struct asking, task);

    if (++asking->runs == 3)
        mockd_send(asking->conn, "TIME\r\n", 6);
    return MOCKD_EPOCH_US + asking->runs * 1000000;
}

/* What a task sends arrives before virtual time goes on. */
TEST_NO_FIXTURE(a_request_of_a_task_runs_at_its_time)
{
    struct loop *loop = loop_new();
    struct mockd *cluster = cluster_new(&(struct cluster_options){.loop = loop});
    struct asking asking = {.task.run = ask_at_last, .conn = mockd_connect(cluster, "A")};
    char reply[100] = "";

    loop_start_task(loop, &asking.task);
    while (asking.runs < 5)
        loop_serve_at(loop, 0);
    assert_true(mockd_recv(asking.conn, reply, sizeof(reply) - 1) > 0);
    assert_string_equal(reply, "*2\r\n$10\r\n1700000002\r\n$1\r\n0\r\n");
    list_remove(&asking.task.in_loop);
    mockd_free(cluster);
    loop_free(loop);
}

/* In real time, they need not wait until no client wants anything. */
TEST_NO_FIXTURE(tasks_run_although_many_clients_are_busy)
{
    enum { CLIENTS = 100 };
    struct loop *loop = loop_new();
    struct mockd *cluster =
        cluster_new(&(struct cluster_options){.loop = loop, .time = {.speed = 1, .since_1970_us = 1000000}});
    struct wait wait = {.task.run = count_run};

    loop_start_task(loop, &wait.task);
    for (int i = 0; i < CLIENTS; i++)
        mockd_send(mockd_connect(cluster, "A"), "PING\r\n", 6);
    assert_int_equal(loop_serve_at(loop, 500), 500);
    assert_int_equal(wait.runs, 2);
    list_remove(&wait.task.in_loop);
    mockd_free(cluster);
    loop_free(loop);
}

/* In virtual time, everything that a request causes at its instant happens before the next one runs, also if
 * the node writes a file. */
TEST_NO_FIXTURE(other_nodes_answer_before_the_next_request)
{
    char path[] = "aof.XXXXXX";

    close(mkstemp(path));
    for (int has_file = 0; has_file < 2; has_file++) {
        struct disk disks[2] = {0};
        struct loop *loop = loop_new();
        struct mockd *cluster;
        struct mockd_conn *conn, *other;
        char reply[100] = "";

        disk_replace(&disks[0], DISK_CONFIG, bytes_of(has_file ? "appendonly yes\n" : "appendonly no\n"));
        assert_int_equal(host_file_load(&disks[0], DISK_JOBS, path), 0);
        cluster = cluster_new(&(struct cluster_options){
            .options = {.nodes = 2, .link_delay_us = -1}, .loop = loop, .disks = disks});
        conn = mockd_connect(cluster, "A");
        other = mockd_connect(cluster, "B");
        mockd_send(other, "ADDJOB q body 0 REPLICATE 1\r\n", 29);
        loop_serve_at(loop, 0);
        mockd_send(conn, "GETJOB NOHANG FROM q\r\nQLEN q\r\n", 30); /* the first asks B for the job */
        loop_serve_at(loop, 0);
        assert_true(mockd_recv(conn, reply, sizeof(reply) - 1) > 0);
        assert_string_equal(reply, "*-1\r\n:1\r\n");
        mockd_free(cluster);
        loop_free(loop);
        disk_fini(&disks[0]);
        disk_fini(&disks[1]);
    }
    unlink(path);
}

/* As in a replay, where requests come after the timers of the same instant. */
TEST_NO_FIXTURE(timers_come_before_requests_of_their_time)
{
    struct loop *loop = loop_new();
    struct mockd *cluster = cluster_new(&(struct cluster_options){
        .loop = loop, .time = {.speed = 1, .since_1970_us = 1000000, .is_exact = true}});
    struct mockd_conn *conn = mockd_connect(cluster, "A");
    char reply[100] = "";

    mockd_send(conn, "ADDJOB q body 0 DELAY 1\r\n", 25);
    loop_serve_at(loop, 0);
    mockd_recv(conn, reply, sizeof(reply));
    loop_serve_at(loop, 999999);
    mockd_send(conn, "QLEN q\r\n", 8);
    loop_serve_at(loop, 999999);
    mockd_send(conn, "QLEN q\r\n", 8);
    loop_serve_at(loop, 1000000);
    reply[mockd_recv(conn, reply, sizeof(reply) - 1)] = '\0';
    assert_string_equal(reply, ":0\r\n:1\r\n");
    mockd_free(cluster);
    loop_free(loop);
}

RUN_TESTS
