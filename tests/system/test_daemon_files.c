/* SPDX-License-Identifier: MIT */
/* Files that survive the daemon, with --dir. */
#include "mockd/base/bytes.h"
#include "tests/support/daemon.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define OTHER "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"

static void write_file(const char *path, const char *text)
{
    FILE *file = fopen(path, "w");

    assert_non_null(file);
    fputs(text, file);
    fclose(file);
}

static void assert_has(const char *text, const char *part)
{
    if (strstr(text, part) == NULL)
        fail_msg("no %s in %s", part, text);
}

/* Reads a reply up to this text. */
static void ask(struct daemon_fixture *world, const char *command, const char *end, char *answer, size_t size)
{
    int client = new_client(world, 0);

    say(client, command);
    read_until(client, end, answer, size);
}

static void a_restarted_daemon_has_the_same_node_id_and_jobs(void **state)
{
    struct daemon_fixture *world = *state;
    char path[96], id[128], job[128], answer[4096], show[256];

    write_file(path_in(world, "disque.conf", path, sizeof(path)), "appendonly yes\n");
    START(world, "--port", "0", "--dir", world->dir);
    ask(world, "CLUSTER MYID\r\n", "\r\n", id, sizeof(id));
    ask(world, "ADDJOB mail hello 0 RETRY 60\r\n", "\r\n", job, sizeof(job));
    assert_clean_shutdown(world, SIGTERM);

    START(world, "--port", "0", "--dir", world->dir);
    ask(world, "CLUSTER MYID\r\n", "\r\n", answer, sizeof(answer));
    assert_string_equal(answer, id);
    snprintf(show, sizeof(show), "SHOW %s", job + 1);
    ask(world, show, "$4\r\nbody\r\n$5\r\nhello\r\n", answer, sizeof(answer));
    assert_has(answer, "$5\r\nstate\r\n$6\r\nactive\r\n");
    ask(world, "ADDJOB mail hello 0 RETRY 60\r\n", "\r\n", answer, sizeof(answer));
    assert_string_not_equal(answer, job);
    ask(world, "CLUSTER LEAVING yes\r\n", "+OK\r\n", answer, sizeof(answer));
    assert_true(read_file(path_in(world, "nodes.conf", path, sizeof(path)), answer, sizeof(answer)));
    assert_has(answer, "myself,leaving");
    assert_clean_shutdown(world, SIGTERM);
}

/* A virtual clock begins at the same moment each time. */
static void a_new_job_never_has_the_id_of_an_older_one(void **state)
{
    enum { RUNS = 5 };
    struct daemon_fixture *world = *state;
    char path[96], ids[RUNS][128];

    write_file(path_in(world, "disque.conf", path, sizeof(path)), "appendonly yes\n");
    for (int run = 0; run < RUNS; run++) {
        START(world, "--port", "0", "--clock", "auto", "--dir", world->dir);
        ask(world, "ADDJOB mail hello 0 RETRY 60\r\n", "\r\n", ids[run], sizeof(ids[run]));
        assert_clean_shutdown(world, SIGTERM);
        for (int older = 0; older < run; older++)
            assert_string_not_equal(ids[run], ids[older]);
        if (run == RUNS - 2) /* only the jobs are left */
            unlink(path_in(world, "nodes.conf", path, sizeof(path)));
    }
}

/* After a restart they also know each other's new ports. */
static void each_of_several_nodes_has_a_directory(void **state)
{
    struct daemon_fixture *world = *state;
    char path[96], first[4096], again[4096], name[32], port[32];

    path_in(world, "deep", path, sizeof(path));
    START(world, "--port", "0", "--nodes", "2", "--dir", path);
    ask(world, "HELLO\r\n", "\r\n$1\r\n1\r\n", first, sizeof(first));
    assert_clean_shutdown(world, SIGTERM);
    START(world, "--port", "0", "--nodes", "2", "--dir", path);
    ask(world, "HELLO\r\n", "\r\n$1\r\n1\r\n", again, sizeof(again));
    assert_memory_equal(again, first, strlen("*4\r\n:1\r\n$40\r\n") + 40);
    snprintf(port, sizeof(port), "\r\n%d\r\n", world->ports[1]);
    assert_has(again, port);
    ask(world, "CLUSTER INFO\r\n", "cluster_size:2", again, sizeof(again));
    assert_clean_shutdown(world, SIGTERM);
    for (const char *node = "AB"; *node != '\0'; node++) {
        snprintf(name, sizeof(name), "deep/%c/nodes.conf", *node);
        assert_true(read_file(path_in(world, name, path, sizeof(path)), again, sizeof(again)));
        assert_has(again, "myself");
    }
}

/* The first daemon ends with this process. */
static void two_servers_cannot_use_one_directory(void **state)
{
    struct daemon_fixture *world = *state;
    char err[4096];

    START(world, "--port", "0", "--exit-with-parent", "--dir", world->dir);
    start_process(world, (const char *const[]){"--port", "0", "--dir", world->dir, NULL});

    assert_int_equal(end_of(world, err, sizeof(err)), 1);
    assert_has(err, "nodes.conf: locked");
    assert_has(err, "--dir");
}

/* There is no nodes.conf when they start. */
static void two_servers_cannot_use_one_empty_directory(void **state)
{
    enum { ROUNDS = 10 };
    struct daemon_fixture *world = *state, other = {.in = -1, .out = -1, .err = -1};
    char path[96], name[16], ready[2][4096], err[2][4096];

    for (int i = 0; i < ROUNDS; i++) {
        snprintf(name, sizeof(name), "%d", i);
        path_in(world, name, path, sizeof(path));
        start_process(world, (const char *const[]){"--port", "0", "--dir", path, NULL});
        start_process(&other, (const char *const[]){"--port", "0", "--dir", path, NULL});
        read_until(world->out, "\n", ready[0], sizeof(ready[0]));
        read_until(other.out, "\n", ready[1], sizeof(ready[1]));
        kill(world->pid, SIGTERM);
        kill(other.pid, SIGTERM);
        assert_int_equal(end_of(world, err[0], sizeof(err[0])) + end_of(&other, err[1], sizeof(err[1])), 1);
        assert_has(ready[0][0] != '\0' ? err[1] : err[0], "nodes.conf: locked");
    }
    close_streams(&other);
}

static void an_unusable_file_is_named(void **state)
{
    struct daemon_fixture *world = *state;
    char path[96], err[4096];

    write_file(path_in(world, "file", path, sizeof(path)), "");
    start_process(world, (const char *const[]){"--port", "0", "--dir", path, NULL});
    assert_int_equal(end_of(world, err, sizeof(err)), 1);
    assert_has(err, path);

    write_file(path_in(world, "disque.conf", path, sizeof(path)), "appendonly maybe\n");
    start_process(world, (const char *const[]){"--port", "0", "--dir", world->dir, NULL});
    assert_int_equal(end_of(world, err, sizeof(err)), 1);
    assert_true(strstr(err, "node A cannot start: ") != NULL && strstr(err, "configuration file") != NULL);

    unlink(path);
    write_file(path_in(world, "nodes.conf", path, sizeof(path)),
               OTHER " 127.0.0.1:7712 noflags 0 0 connected\n");
    start_process(world, (const char *const[]){"--port", "0", "--dir", world->dir, NULL});
    assert_int_equal(end_of(world, err, sizeof(err)), 1);
    assert_string_equal(err, "mockd: node A cannot start: corrupted cluster config file\n");

    unlink(path);
    assert_int_equal(mkfifo(path_in(world, "disque.aof", path, sizeof(path)), 0600), 0);
    start_process(world, (const char *const[]){"--port", "0", "--dir", world->dir, NULL});
    assert_int_equal(end_of(world, err, sizeof(err)), 1);
    assert_has(err, "disque.aof: not a regular file");
}

static void the_daemon_ends_when_clients_have_shut_down_all_nodes(void **state)
{
    struct daemon_fixture *world = *state;
    char err[4096];

    START(world, "--port", "0", "--nodes", "2");
    say(new_client(world, 1), "SHUTDOWN\r\n");
    assert_end(world->clients[0]);
    say(new_client(world, 0), "PING\r\n");
    assert_reply(world->clients[1], "+PONG\r\n");
    say(world->clients[1], "SHUTDOWN\r\n");
    assert_end(world->clients[1]);
    assert_int_equal(end_of(world, err, sizeof(err)), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DAEMON_TEST(a_restarted_daemon_has_the_same_node_id_and_jobs),
        DAEMON_TEST(each_of_several_nodes_has_a_directory),
        DAEMON_TEST(a_new_job_never_has_the_id_of_an_older_one),
        DAEMON_TEST(two_servers_cannot_use_one_directory),
        DAEMON_TEST(two_servers_cannot_use_one_empty_directory),
        DAEMON_TEST(an_unusable_file_is_named),
        DAEMON_TEST(the_daemon_ends_when_clients_have_shut_down_all_nodes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
