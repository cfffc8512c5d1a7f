/* SPDX-License-Identifier: MIT */
/* Nodes of several processes in one cluster. */
#include "mockd/base/bytes.h"
#include "tests/support/daemon.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum { SERVERS = 3, BUS_PORT_OFFSET = 10000 };

/* Ten times as fast as real time, so that no test waits long for a timeout. */
#define OPTIONS "--port", own_ports(), "--bind", "127.0.0.1", "--control", "0", "--speed", "10"

static int set_up(void **state)
{
    struct daemon_fixture **servers = calloc(SERVERS, sizeof(*servers));
    int rc = 0;

    for (int i = 0; i < SERVERS; i++)
        rc |= daemon_setup((void **)&servers[i]);
    *state = servers;
    return rc;
}

static int tear_down(void **state)
{
    struct daemon_fixture **servers = *state;
    int rc = 0;

    for (int i = 0; i < SERVERS; i++)
        rc |= daemon_teardown((void **)&servers[i]);
    free(servers);
    return rc;
}

/* Repeats the question until the reply contains the text. The test's own timeout ends a vain one. ADDJOB
 * needs that too: on a busy machine, nodes take a process that gets no time for dead, and refuse with NOREPL.
 */
static void wait_until(struct daemon_fixture *server, const char *question, const char *text)
{
    int client = new_client(server, 0);
    char reply[8192] = "";

    while (strstr(reply, text) == NULL) {
        say(client, question);
        say(client, "\r\nPING\r\n");
        read_until(client, "+PONG\r\n", reply, sizeof(reply));
    }
}

static void meet(struct daemon_fixture *server, struct daemon_fixture *other)
{
    char line[64];

    snprintf(line, sizeof(line), "CLUSTER MEET 127.0.0.1 %d", other->ports[0]);
    assert_roundtrip(new_client(server, 0), line, "+OK\r\n");
}

static void start_cluster(struct daemon_fixture **servers, int count)
{
    for (int i = 0; i < count; i++)
        START(servers[i], OPTIONS);
    for (int i = 1; i < count; i++)
        meet(servers[0], servers[i]);
    for (int i = 0; i < count; i++)
        wait_until(servers[i], "CLUSTER INFO", count == 3 ? "reachable_nodes:2" : "reachable_nodes:1");
}

static void assert_gets(struct daemon_fixture *server, const char *question, const char *text)
{
    char reply[1024];
    int client = new_client(server, 0);

    say(client, question);
    say(client, "\r\n");
    read_until(client, text, reply, sizeof(reply));
    assert_non_null(strstr(reply, text));
}

static void a_job_of_a_killed_process_is_queued_by_another(void **state)
{
    struct daemon_fixture **servers = *state;

    start_cluster(servers, 3);
    wait_until(servers[0], "ADDJOB q body 0 REPLICATE 3 RETRY 3", "+D-");
    assert_gets(servers[0], "GETJOB FROM q", "body\r\n");
    kill(servers[0]->pid, SIGKILL);
    waitpid(servers[0]->pid, NULL, 0);
    servers[0]->pid = 0;
    assert_gets(servers[1], "GETJOB FROM q", "body\r\n");
    wait_until(servers[2], "CLUSTER NODES", "fail");
    assert_clean_shutdown(servers[1], SIGTERM);
    assert_clean_shutdown(servers[2], SIGTERM);
}

static void a_node_has_the_address_at_which_it_was_met(void **state)
{
    struct daemon_fixture **servers = *state;
    char line[64], own[64];

    START(servers[0], "--port", "0", "--bind", "127.0.0.1");
    START(servers[1], "--port", "0", "--bind", "127.0.0.1 127.0.0.2");
    snprintf(line, sizeof(line), "CLUSTER MEET 127.0.0.2 %d", servers[1]->ports[0]);
    assert_roundtrip(new_client(servers[0], 0), line, "+OK\r\n");
    snprintf(own, sizeof(own), "127.0.0.2:%d myself", servers[1]->ports[0]);
    wait_until(servers[1], "CLUSTER NODES", own);
    assert_clean_shutdown(servers[0], SIGTERM);
    assert_clean_shutdown(servers[1], SIGTERM);
}

static void an_acknowledged_job_is_deleted_in_all_processes(void **state)
{
    struct daemon_fixture **servers = *state;
    char reply[128], line[128];
    int client;

    start_cluster(servers, 2);
    client = new_client(servers[0], 0);
    do {
        say(client, "ADDJOB q body 0 REPLICATE 2\r\n");
        read_until(client, "\r\n", reply, sizeof(reply));
    } while (reply[0] != '+');
    snprintf(line, sizeof(line), "ACKJOB %.40s", reply + 1);
    assert_roundtrip(new_client(servers[1], 0), line, ":1\r\n");
    for (int i = 0; i < 2; i++)
        wait_until(servers[i], "INFO jobs", "registered_jobs:0\r\n");
    assert_clean_shutdown(servers[0], SIGTERM);
    assert_clean_shutdown(servers[1], SIGTERM);
}

/* It takes longer than the time after which an unanswered REPLJOB is repeated, but not so long that a PING
 * behind it is given up: so time passes as usual here. */
static void a_long_job_reaches_another_process(void **state)
{
    enum { SIZE = 16 << 20 };
    struct daemon_fixture **servers = *state;
    char *body = malloc(SIZE), head[128], reply[128];
    int client;

    for (int i = 0; i < 2; i++)
        START(servers[i], "--port", "0", "--bind", "127.0.0.1");
    meet(servers[0], servers[1]);
    wait_until(servers[0], "CLUSTER INFO", "reachable_nodes:1");
    wait_until(servers[1], "CLUSTER INFO", "reachable_nodes:1");
    client = new_client(servers[0], 0);
    snprintf(head, sizeof(head), "*6\r\n$6\r\nADDJOB\r\n$1\r\nq\r\n$%d\r\n", SIZE);
    say(client, head);
    memset(body, 'x', SIZE);
    assert_int_equal(send(client, body, SIZE, MSG_NOSIGNAL), SIZE);
    free(body);
    say(client, "\r\n$1\r\n0\r\n$9\r\nREPLICATE\r\n$1\r\n2\r\n");
    read_until(client, "\r\n", reply, sizeof(reply));
    assert_memory_equal(reply, "+D-", 3);
    assert_clean_shutdown(servers[0], SIGTERM);
    assert_clean_shutdown(servers[1], SIGTERM);
}

static void processes_remember_each_other(void **state)
{
    struct daemon_fixture **servers = *state;
    char port[16];

    snprintf(port, sizeof(port), "%d", free_ports(1));
    START(servers[0], "--port", port, "--bind", "127.0.0.1", "--dir", servers[0]->dir);
    START(servers[1], "--port", "0", "--bind", "127.0.0.1");
    meet(servers[1], servers[0]);
    wait_until(servers[0], "CLUSTER INFO", "reachable_nodes:1");
    assert_clean_shutdown(servers[0], SIGTERM);

    START(servers[0], "--port", port, "--bind", "127.0.0.1", "--dir", servers[0]->dir);
    wait_until(servers[0], "CLUSTER INFO", "cluster_size:2");
    wait_until(servers[0], "ADDJOB q body 0 REPLICATE 2", "+D-");
    assert_clean_shutdown(servers[0], SIGTERM);
    assert_clean_shutdown(servers[1], SIGTERM);
}

static void a_node_that_is_down_is_refused_by_its_bus_too(void **state)
{
    struct daemon_fixture *server = *(struct daemon_fixture **)*state;
    int control;

    START(server, OPTIONS);
    control = connect_port(server, server->control);
    assert_roundtrip(control, "crash A", "+OK\r\n");
    assert_refused(server->ports[0] + BUS_PORT_OFFSET);
    assert_roundtrip(control, "restart A", "+OK\r\n");
    connect_port(server, server->ports[0] + BUS_PORT_OFFSET);
    assert_roundtrip(control, "refuse A", "+OK\r\n");
    connect_port(server, server->ports[0] + BUS_PORT_OFFSET);
    assert_roundtrip(control, "crash A", "+OK\r\n");
    assert_refused(server->ports[0] + BUS_PORT_OFFSET);
    assert_clean_shutdown(server, SIGTERM);
}

static void a_crash_ends_connections_on_which_nothing_was_said(void **state)
{
    struct daemon_fixture *server = *(struct daemon_fixture **)*state;
    int control, stranger;

    START(server, OPTIONS);
    control = connect_port(server, server->control);
    stranger = connect_port(server, server->ports[0] + BUS_PORT_OFFSET);
    assert_roundtrip(control, "crash A", "+OK\r\n");
    assert_end(stranger);
    assert_clean_shutdown(server, SIGTERM);
}

static void there_need_not_be_a_bus(void **state)
{
    struct daemon_fixture *server = *(struct daemon_fixture **)*state;

    START(server, OPTIONS, "--bus", "no");
    assert_refused(server->ports[0] + BUS_PORT_OFFSET);
    assert_clean_shutdown(server, SIGTERM);
}

/* ---- Strangers ---- */

#define FOREIGN_TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        FOREIGN_TEST(a_job_of_a_killed_process_is_queued_by_another),
        FOREIGN_TEST(a_node_has_the_address_at_which_it_was_met),
        FOREIGN_TEST(an_acknowledged_job_is_deleted_in_all_processes),
        FOREIGN_TEST(a_long_job_reaches_another_process),
        FOREIGN_TEST(processes_remember_each_other),
        FOREIGN_TEST(a_node_that_is_down_is_refused_by_its_bus_too),
        FOREIGN_TEST(a_crash_ends_connections_on_which_nothing_was_said),
        FOREIGN_TEST(there_need_not_be_a_bus),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
