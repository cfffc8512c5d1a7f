/* SPDX-License-Identifier: MIT */
/* Tests for the files that the daemon persists in --dir. */
#include "mockd/base/bytes.h"
#include "tests/support/daemon.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define SET_UP    daemon_setup
#define TEAR_DOWN daemon_teardown

#define OTHER_NODE_ID "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"

/* Sends `command` on a new connection to the first node and reads the reply until `end` appears. */
static void query(struct daemon_fixture *f, const char *command, const char *end, char *reply, size_t size)
{
    int client = new_client(f, 0);

    send_text(client, command);
    read_until(client, end, reply, size);
}

TEST(restart_preserves_node_id_and_jobs, struct daemon_fixture *f)
{
    char path[96], id[128], job[128], reply[4096], show[256];

    write_file(fixture_path(f, "disque.conf", path, sizeof(path)), "appendonly yes\n");
    START(f, "--port", "0", "--dir", f->dir);
    query(f, "CLUSTER MYID\r\n", "\r\n", id, sizeof(id));
    query(f, "ADDJOB mail hello 0 RETRY 60\r\n", "\r\n", job, sizeof(job));
    assert_clean_shutdown(f, SIGTERM);

    START(f, "--port", "0", "--dir", f->dir);
    query(f, "CLUSTER MYID\r\n", "\r\n", reply, sizeof(reply));
    assert_string_equal(reply, id);
    snprintf(show, sizeof(show), "SHOW %s", job + 1);
    query(f, show, "$4\r\nbody\r\n$5\r\nhello\r\n", reply, sizeof(reply));
    assert_contains(reply, "$5\r\nstate\r\n$6\r\nactive\r\n");
    query(f, "ADDJOB mail hello 0 RETRY 60\r\n", "\r\n", reply, sizeof(reply));
    assert_memory_equal(reply, "+D-", 3);
    assert_string_not_equal(reply, job);
    query(f, "CLUSTER LEAVING yes\r\n", "+OK\r\n", reply, sizeof(reply));
    assert_true(read_file(fixture_path(f, "nodes.conf", path, sizeof(path)), reply, sizeof(reply)));
    assert_contains(reply, "myself,leaving");
    assert_clean_shutdown(f, SIGTERM);
}

/* Job IDs must differ between runs even though the virtual clock always starts at the same time. */
TEST(job_ids_are_unique_across_restarts, struct daemon_fixture *f)
{
    enum { RUNS = 5 };
    char path[96], ids[RUNS][128];

    write_file(fixture_path(f, "disque.conf", path, sizeof(path)), "appendonly yes\n");
    for (int run = 0; run < RUNS; run++) {
        START(f, "--port", "0", "--clock", "auto", "--dir", f->dir);
        query(f, "ADDJOB mail hello 0 RETRY 60\r\n", "\r\n", ids[run], sizeof(ids[run]));
        assert_memory_equal(ids[run], "+D-", 3);
        assert_clean_shutdown(f, SIGTERM);
        for (int earlier = 0; earlier < run; earlier++)
            assert_string_not_equal(ids[run], ids[earlier]);
        if (run == RUNS - 2) /* the last run starts without nodes.conf */
            assert_int_equal(unlink(fixture_path(f, "nodes.conf", path, sizeof(path))), 0);
    }
}

/* After a restart, the nodes must also learn each other's new ports. */
TEST(each_node_has_its_own_directory, struct daemon_fixture *f)
{
    char path[96], first[4096], second[4096], name[32], port[32];

    fixture_path(f, "deep", path, sizeof(path));
    START(f, "--port", "0", "--nodes", "2", "--dir", path);
    query(f, "HELLO\r\n", "\r\n$1\r\n1\r\n", first, sizeof(first));
    assert_clean_shutdown(f, SIGTERM);
    START(f, "--port", "0", "--nodes", "2", "--dir", path);
    query(f, "HELLO\r\n", "\r\n$1\r\n1\r\n", second, sizeof(second));
    assert_memory_equal(second, first, strlen("*4\r\n:1\r\n$40\r\n") + 40);
    snprintf(port, sizeof(port), "\r\n%d\r\n", f->ports[1]);
    assert_contains(second, port);
    query(f, "CLUSTER INFO\r\n", "cluster_size:2", second, sizeof(second));
    assert_clean_shutdown(f, SIGTERM);
    for (const char *node = "AB"; *node != '\0'; node++) {
        snprintf(name, sizeof(name), "deep/%c/nodes.conf", *node);
        assert_true(read_file(fixture_path(f, name, path, sizeof(path)), second, sizeof(second)));
        assert_contains(second, "myself");
    }
}

/* The test never stops the first daemon, so it relies on --exit-with-parent for cleanup. */
TEST(second_server_rejects_locked_directory, struct daemon_fixture *f)
{
    char err[4096];

    START(f, "--port", "0", "--exit-with-parent", "--dir", f->dir);
    daemon_spawn(f, (const char *const[]){"--port", "0", "--dir", f->dir, NULL});

    assert_int_equal(daemon_wait_exit(f, err, sizeof(err)), 1);
    assert_contains(err, "nodes.conf: locked");
    assert_contains(err, "--dir");
}

/* Both daemons start before nodes.conf exists, so they race to create and lock the file. */
TEST(concurrent_servers_cannot_share_empty_directory)
{
    enum { ROUNDS = 10 };
    struct daemon_fixture *f = *state, other = {.in = -1, .out = -1, .err = -1};
    char path[96], name[16], err[2][4096];

    for (int i = 0; i < ROUNDS; i++) {
        snprintf(name, sizeof(name), "%d", i);
        fixture_path(f, name, path, sizeof(path));
        daemon_spawn(f, (const char *const[]){"--port", "0", "--dir", path, NULL});
        daemon_spawn(&other, (const char *const[]){"--port", "0", "--dir", path, NULL});
        wait_for_fd(f->out, POLLIN); /* each daemon either prints its ready line or exits */
        wait_for_fd(other.out, POLLIN);
        kill(f->pid, SIGTERM);
        kill(other.pid, SIGTERM);

        int code = daemon_wait_exit(f, err[0], sizeof(err[0]));

        assert_int_equal(code + daemon_wait_exit(&other, err[1], sizeof(err[1])), 1);
        assert_contains(code == 1 ? err[0] : err[1], "nodes.conf: locked");
    }
    close_streams(&other);
}

TEST(daemon_reports_unusable_files_at_startup, struct daemon_fixture *f)
{
    char path[96], err[4096];

    write_file(fixture_path(f, "file", path, sizeof(path)), "");
    daemon_spawn(f, (const char *const[]){"--port", "0", "--dir", path, NULL});
    assert_int_equal(daemon_wait_exit(f, err, sizeof(err)), 1);
    assert_contains(err, path);

    write_file(fixture_path(f, "disque.conf", path, sizeof(path)), "appendonly maybe\n");
    daemon_spawn(f, (const char *const[]){"--port", "0", "--dir", f->dir, NULL});
    assert_int_equal(daemon_wait_exit(f, err, sizeof(err)), 1);
    assert_true(strstr(err, "node A cannot start: ") != NULL && strstr(err, "configuration file") != NULL);

    unlink(path);
    write_file(fixture_path(f, "nodes.conf", path, sizeof(path)),
               OTHER_NODE_ID " 127.0.0.1:7712 noflags 0 0 connected\n");
    daemon_spawn(f, (const char *const[]){"--port", "0", "--dir", f->dir, NULL});
    assert_int_equal(daemon_wait_exit(f, err, sizeof(err)), 1);
    assert_true(strstr(err, "node A cannot start: ") != NULL && strstr(err, "corrupted") != NULL);

    unlink(path);
    assert_int_equal(mkfifo(fixture_path(f, "disque.aof", path, sizeof(path)), 0600), 0);
    daemon_spawn(f, (const char *const[]){"--port", "0", "--dir", f->dir, NULL});
    assert_int_equal(daemon_wait_exit(f, err, sizeof(err)), 1);
    assert_contains(err, "disque.aof: not a regular file");
}

TEST(daemon_exits_after_all_nodes_shut_down, struct daemon_fixture *f)
{
    char err[4096];

    START(f, "--port", "0", "--nodes", "2");
    send_text(new_client(f, 1), "SHUTDOWN\r\n");
    assert_eof(f->clients[0]);
    send_text(new_client(f, 0), "PING\r\n");
    assert_reply(f->clients[1], "+PONG\r\n");
    send_text(f->clients[1], "SHUTDOWN\r\n");
    assert_eof(f->clients[1]);
    assert_int_equal(daemon_wait_exit(f, err, sizeof(err)), 0);
}

RUN_TESTS
