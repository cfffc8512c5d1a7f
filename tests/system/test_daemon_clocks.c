/* SPDX-License-Identifier: MIT */
/* The clocks of the daemon, and steps that take time. */
#include "mockd/server/host.h"
#include "mockd/server/host_time.h"
#include "tests/support/daemon.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int start_clock(struct daemon_fixture *world, const char *clock)
{
    START(world, "--nodes", "3", "--port", "0", "--control", "0", "--clock", clock);
    return connect_port(world, world->control);
}

static void manual_time_stands_still_until_advance(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_clock(world, "manual");
    int client = new_client(world, 0);

    say(client, "GETJOB TIMEOUT 60000 FROM q\r\n");
    assert_roundtrip(control, "advance 59s", "+OK\r\n");
    assert_roundtrip(control, "advance 2s", "+OK\r\n");

    assert_reply(client, "*-1\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

static void replication_needs_no_time(void **state)
{
    struct daemon_fixture *world = *state;
    char answer[256];
    int client;

    start_clock(world, "manual");
    client = new_client(world, 0);
    say(client, "ADDJOB q body 0 REPLICATE 3\r\n");
    read_until(client, "\r\n", answer, sizeof(answer));

    assert_memory_equal(answer, "+D-", 3);
    assert_clean_shutdown(world, SIGTERM);
}

static void the_shorter_of_two_advances_ends_first(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_clock(world, "manual");
    int other = connect_port(world, world->control);

    say(control, "advance 10m\r\n");
    assert_roundtrip(other, "advance 1s", "+OK\r\n");

    assert_reply(control, "+OK\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

/* Also while it is recorded, as always with --control. */
static void the_time_of_day_is_right_from_the_start(void **state)
{
    struct daemon_fixture *world = *state;
    int64_t before_us = host_time(1).since_1970_us;
    char answer[64], seconds[16], micros[16];
    int client;

    start_clock(world, "wall");
    client = new_client(world, 0);
    say(client, "TIME\r\nQUIT\r\n");
    read_until(client, NULL, answer, sizeof(answer));

    assert_int_equal(sscanf(answer, "*2\r\n$%*d\r\n%15[0-9]\r\n$%*d\r\n%15[0-9]", seconds, micros), 2);
    assert_true(atoll(seconds) * 1000000 + atoll(micros) >= before_us - before_us % 1000);
    assert_true(atoll(seconds) * 1000000 + atoll(micros) <= host_time(1).since_1970_us);
    assert_clean_shutdown(world, SIGTERM);
}

static void no_timeout_ends_early(void **state)
{
    struct daemon_fixture *world = *state;
    int64_t began_us;
    int client;

    start_clock(world, "wall");
    client = new_client(world, 0);
    for (int timeout_ms = 1; timeout_ms < 300; timeout_ms += 70) {
        char command[64];

        began_us = host_time(1).real_us;
        snprintf(command, sizeof(command), "GETJOB TIMEOUT %d FROM q", timeout_ms);
        assert_roundtrip(client, command, "*-1\r\n");
        assert_true(host_time(1).real_us - began_us >= timeout_ms * 1000);
    }
    assert_clean_shutdown(world, SIGTERM);
}

static void wall_time_cannot_be_advanced(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_clock(world, "wall");

    assert_error(control, "advance 1s", "ERR", "--clock");
    assert_clean_shutdown(world, SIGTERM);
}

static void a_new_cluster_can_have_another_clock(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_clock(world, "auto");

    assert_roundtrip(control, "new 3 clock=wall", "+OK\r\n");
    assert_error(control, "advance 1s", "ERR", "wall");
    assert_roundtrip(control, "new 3", "+OK\r\n");
    assert_roundtrip(control, "advance 1s", "+OK\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

static void nodes_of_other_processes_need_the_wall_clock(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_clock(world, "wall");

    assert_error(control, "new 3 clock=auto", "ERR", "--bus no");
    assert_clean_shutdown(world, SIGTERM);
}

static void a_job_comes_back_to_a_client_that_waits(void **state)
{
    struct daemon_fixture *world = *state;
    char answer[4096];
    int client;

    start_clock(world, "auto");
    client = new_client(world, 0);
    say(client, "ADDJOB q body 0 RETRY 60\r\nGETJOB FROM q\r\n");
    read_until(client, "body\r\n", answer, sizeof(answer));
    say(client, "GETJOB FROM q\r\n");

    read_until(client, "body\r\n", answer, sizeof(answer));
    assert_clean_shutdown(world, SIGTERM);
}

/* The time that a node tells, in microseconds. */
static int64_t time_of(int client)
{
    char answer[128];
    char *seconds, *micros;

    say(client, "TIME\r\nPING\r\n");
    read_until(client, "+PONG\r\n", answer, sizeof(answer));
    seconds = strchr(strchr(answer, '$'), '\n') + 1;
    micros = strchr(strchr(seconds, '$'), '\n') + 1;
    return strtoll(seconds, NULL, 10) * 1000000 + strtoll(micros, NULL, 10);
}

static void time_passes_for_a_client_of_a_node_after_a_frozen_one(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_clock(world, "auto");
    int client = new_client(world, 1);
    char reply[128];

    assert_roundtrip(control, "freeze A", "+OK\r\n");
    say(client, "ADDJOB q body 0 REPLICATE 1 DELAY 300\r\n");
    read_until(client, "\r\n", reply, sizeof(reply));
    say(client, "GETJOB FROM q\r\n");
    read_until(client, "$4\r\nbody\r\n", reply, sizeof(reply));
    assert_clean_shutdown(world, SIGTERM);
}

/* `expect` first gives clients real time, in which the clock could jump, and then lets a second pass. */
static void no_time_passes_for_a_client_that_time_cannot_answer(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_clock(world, "auto");
    int client = new_client(world, 0);
    char answer[256];
    int64_t before_us;

    say(client, "ADDJOB other body 0 RETRY 60\r\nGETJOB FROM other\r\n");
    read_until(client, "body\r\n", answer, sizeof(answer));
    say(new_client(world, 0), "GETJOB FROM q\r\n");
    before_us = time_of(client);
    assert_error(control, "expect B PING within 1s", "FAILED", "ping");

    assert_int_equal(time_of(client), before_us + 1000000);
    assert_clean_shutdown(world, SIGTERM);
}

static void time_passes_for_a_delayed_reply(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_clock(world, "auto");
    int client = new_client(world, 0);

    assert_roundtrip(control, "fault A on PING : delay 300ms", "+OK\r\n");
    assert_roundtrip(client, "PING", "+PONG\r\n");
    assert_roundtrip(client, "DEBUG SLEEP 30", "+OK\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

static void a_step_that_waits_lets_time_pass(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_clock(world, "manual");

    assert_roundtrip(control, "hold *->*", "+OK\r\n");
    assert_roundtrip(control, "crash A", "+OK\r\n");
    assert_error(control, "check converged within 10s", "FAILED", "");
    assert_clean_shutdown(world, SIGTERM);
}

/* Long enough for the clock to jump if it wrongly could. */
static void say_much(struct daemon_fixture *world, int node)
{
    int client = new_client(world, node);

    for (int i = 0; i < 500; i++) {
        say(client, "PING\r\n");
        assert_reply(client, "+PONG\r\n");
    }
}

static void a_step_waits_for_clients_in_real_time(void **state)
{
    static const char *const clocks[] = {"manual", "auto"};
    struct daemon_fixture *world = *state;
    int control;

    for (int i = 0; i < 2; i++) {
        control = start_clock(world, clocks[i]);
        say(new_client(world, 2), "GETJOB FROM q\r\n"); /* lets the time of auto pass */
        assert_roundtrip(control, "fault late = A on QLEN : error -LATE", "+OK\r\n");
        say(control, "expect B GETJOB within 10s\r\nhits late 1 within 10s\r\n");
        say_much(world, 0);
        say(new_client(world, 1), "GETJOB NOHANG FROM q\r\n");
        assert_reply(control, "+OK\r\n");
        say_much(world, 0);
        assert_roundtrip(new_client(world, 0), "QLEN q", "-LATE\r\n");
        assert_reply(control, "+OK\r\n");
        assert_clean_shutdown(world, SIGTERM);
    }
}

static void time_stands_while_a_step_waits_for_clients(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_clock(world, "manual");
    char before[256], after[256];

    say(new_client(world, 0), "TIME\r\n");
    read_until(world->clients[1], "\r\n", before, sizeof(before));
    say(control, "expect A PING within 10s\r\n");
    assert_roundtrip(new_client(world, 0), "PING", "+PONG\r\n");
    assert_reply(control, "+OK\r\n");
    say(new_client(world, 0), "TIME\r\n");
    read_until(world->clients[3], "\r\n", after, sizeof(after));

    assert_string_equal(before, after);
    assert_clean_shutdown(world, SIGTERM);
}

static void drain_waits_for_workers_in_real_time(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_clock(world, "manual"), worker = new_client(world, 0);
    char reply[256], ack[64];

    assert_error(control, "drain within 1h", "FAILED", "expected an earlier ADDJOB");
    say(worker, "ADDJOB q body 0\r\n");
    read_until(worker, "\r\n", reply, sizeof(reply));
    snprintf(ack, sizeof(ack), "ACKJOB %.40s\r\n", reply + 1);
    assert_error(control, "drain within 10ms", "FAILED", "queued by A; first job: the job is queued on A");
    say(worker, "GETJOB FROM q\r\n");
    read_until(worker, "body\r\n", reply, sizeof(reply));
    assert_error(control, "drain within 10ms", "FAILED", "delivered by A");
    assert_error(control, "drain other within 1h", "FAILED", "other");

    say(control, "drain q within 1h\r\n");
    say(worker, ack);
    assert_reply(control, "+OK\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

static void time_passes_while_drain_waits_for_a_delayed_job(void **state)
{
    static const struct {
        const char *clock;
        const char *length;
    } rows[] = {{"manual", ":0\r\n"}, {"auto", ":1\r\n"}};
    struct daemon_fixture *world = *state;

    for (size_t i = 0; i < 2; i++) {
        int control = start_clock(world, rows[i].clock), client = new_client(world, 0);
        char reply[64];

        say(client, "ADDJOB q body 0 DELAY 300\r\n");
        read_until(client, "\r\n", reply, sizeof(reply));
        /* Half a second may pass before a busy machine runs the daemon. */
        for (int tries = 0; tries < 20 && (tries == 0 || strcmp(reply, rows[i].length) != 0); tries++) {
            assert_error(control, "drain within 500ms", "FAILED", "queued by A");
            say(client, "QLEN q\r\n");
            read_until(client, "\r\n", reply, sizeof(reply));
        }
        assert_string_equal(reply, rows[i].length);
        assert_clean_shutdown(world, SIGTERM);
        close_clients(world);
    }
}

static void the_daemon_ends_while_a_step_waits(void **state)
{
    struct daemon_fixture *world = *state;
    int control = start_clock(world, "wall");

    assert_roundtrip(control, "fault late = A on PING : error \"-LATE\"", "+OK\r\n");
    say(control, "hits late 1 within 1h\r\n");
    assert_roundtrip(connect_port(world, world->control), "heal", "+OK\r\n");

    assert_clean_shutdown(world, SIGTERM);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DAEMON_TEST(manual_time_stands_still_until_advance),
        DAEMON_TEST(replication_needs_no_time),
        DAEMON_TEST(the_shorter_of_two_advances_ends_first),
        DAEMON_TEST(the_time_of_day_is_right_from_the_start),
        DAEMON_TEST(no_timeout_ends_early),
        DAEMON_TEST(wall_time_cannot_be_advanced),
        DAEMON_TEST(a_new_cluster_can_have_another_clock),
        DAEMON_TEST(nodes_of_other_processes_need_the_wall_clock),
        DAEMON_TEST(a_job_comes_back_to_a_client_that_waits),
        DAEMON_TEST(time_passes_for_a_client_of_a_node_after_a_frozen_one),
        DAEMON_TEST(no_time_passes_for_a_client_that_time_cannot_answer),
        DAEMON_TEST(time_passes_for_a_delayed_reply),
        DAEMON_TEST(a_step_that_waits_lets_time_pass),
        DAEMON_TEST(a_step_waits_for_clients_in_real_time),
        DAEMON_TEST(time_stands_while_a_step_waits_for_clients),
        DAEMON_TEST(drain_waits_for_workers_in_real_time),
        DAEMON_TEST(time_passes_while_drain_waits_for_a_delayed_job),
        DAEMON_TEST(the_daemon_ends_while_a_step_waits),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
