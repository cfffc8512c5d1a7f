/* SPDX-License-Identifier: MIT */
/* Tests for the files that the daemon persists in --dir. */
#include "tests/support/daemon_control.h"
#include "tests/support/replies.h"

#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

/* Starts a node that keeps its files in the fixture's directory, and returns a connection to it. */
static int start_persistent_node(struct daemon_fixture *f)
{
    write_file(fixture_path(f, "disque.conf"), "appendonly yes\n");
    START(f, "--port", "0", "--dir", f->dir);
    return new_client(f, NODE_A);
}

static int restart_persistent_node(struct daemon_fixture *f)
{
    assert_clean_shutdown(f, SIGTERM);
    START(f, "--port", "0", "--dir", f->dir);
    return new_client(f, NODE_A);
}

DAEMON_TEST(restart_preserves_node_id_and_jobs, struct daemon_fixture *f)
{
    int old_client = start_persistent_node(f);
    const char *node_id = query_node_id(old_client);
    const char *job_id = parse_added_id(query(old_client, "ADDJOB mail hello 0 RETRY 60"));

    int client = restart_persistent_node(f);
    const char *job = query(client, formatted("SHOW %s", job_id));

    assert_string_equal(query_node_id(client), node_id);
    assert_contains(job, FIELDS("body", "hello"));
    assert_contains(job, FIELDS("state", "active"));
}

DAEMON_TEST(restarted_node_does_not_reuse_job_id, struct daemon_fixture *f)
{
    int old_client = start_persistent_node(f);
    const char *old_id = add_job_with(old_client, "mail", "RETRY 60");
    int client = restart_persistent_node(f);

    assert_string_not_equal(add_job_with(client, "mail", "RETRY 60"), old_id);
}

DAEMON_TEST(restarted_node_updates_nodes_conf, struct daemon_fixture *f)
{
    start_persistent_node(f);
    restart_persistent_node(f);

    assert_ok(new_client(f, NODE_A), "CLUSTER LEAVING yes");
    assert_contains(read_text_file(fixture_path(f, "nodes.conf")), "myself,leaving");
}

/* Starts a daemon in the fixture's directory, adds a job, stops the daemon and returns the job's ID. */
static const char *add_job_in_new_process(struct daemon_fixture *f)
{
    const char *id;

    START(f, "--port", "0", "--clock", "auto", "--dir", f->dir);
    id = add_job_with(new_client(f, NODE_A), "mail", "RETRY 60");
    assert_clean_shutdown(f, SIGTERM);
    return id;
}

/* Job IDs must differ between runs even though the virtual clock always starts at the same time. */
TEST(job_ids_are_unique_across_restarts_with_virtual_clock, struct daemon_fixture *f)
{
    enum { RUNS = 4 };
    const char *used_ids = "";

    write_file(fixture_path(f, "disque.conf"), "appendonly yes\n");
    for (int run = 0; run < RUNS; run++) {
        const char *id = add_job_in_new_process(f);

        assert_not_contains(used_ids, id);
        used_ids = formatted("%s %s", used_ids, id);
    }

    /* This also holds if only the append-only file remains from the earlier runs. */
    assert_int_equal(unlink(fixture_path(f, "nodes.conf")), 0);
    assert_not_contains(used_ids, add_job_in_new_process(f));
}

TEST(closed_stdout_does_not_corrupt_nodes_conf, struct daemon_fixture *f)
{
    const char *port = reserve_port_arg();

    START(f, "--port", port, "--dir", f->dir);
    assert_clean_shutdown(f, SIGTERM);

    /* There is no ready line to wait for, but with --daemonize, the foreground process exits when ready. */
    f->program = "/bin/sh";
    daemon_spawn(f, ARGS("-c", "exec \"$0\" \"$@\" >&-", MOCKD, "--port", port, "--dir", f->dir,
                         "--daemonize", "--exit-with-parent", "--pidfile", fixture_path(f, "pid")));
    assert_clean_exit(f);

    int client = connect_port(f, atoi(port));

    assert_not_contains(read_text_file(fixture_path(f, "nodes.conf")), "{"); /* starts the ready line */
    assert_serving(client);
    kill(read_pidfile(fixture_path(f, "pid")), SIGTERM);
    assert_eof(client);
}

TEST(each_node_has_its_own_directory, struct daemon_fixture *f)
{
    START(f, "--port", "0", "--nodes", "2", "--dir", fixture_path(f, "data"));
    assert_clean_shutdown(f, SIGTERM);

    assert_contains(read_text_file(fixture_path(f, "data/A/nodes.conf")), "myself");
    assert_contains(read_text_file(fixture_path(f, "data/B/nodes.conf")), "myself");
}

TEST(restarted_nodes_rejoin_on_new_ports, struct daemon_fixture *f)
{
    const char *id_of_a;

    START(f, "--port", "0", "--nodes", "2", "--dir", f->dir);
    id_of_a = query_node_id(new_client(f, NODE_A));
    assert_clean_shutdown(f, SIGTERM);

    START(f, "--port", "0", "--nodes", "2", "--dir", f->dir);

    int client = new_client(f, NODE_A);
    const char *hello = query(client, "HELLO");

    /* HELLO returns its version, the node's own ID, and each node's ID, host, port and priority. */
    assert_starts_with(hello, formatted("[1, \"%s\", ", id_of_a));
    assert_int_equal(count_occurrences(hello, "127.0.0.1"), 2);
    assert_contains(hello, formatted(FIELDS("127.0.0.1", "%d", "1"), f->ports[NODE_B]));
    assert_contains(query_text(client, "CLUSTER INFO"), "cluster_size:2");

    assert_clean_shutdown(f, SIGTERM);
    assert_contains(read_text_file(fixture_path(f, "A/nodes.conf")), "myself");
    assert_contains(read_text_file(fixture_path(f, "B/nodes.conf")), "myself");
}

/* Stops a cluster while node B is marked as failed, and starts it again from the same files. */
static void restart_cluster_with_failed_node(struct daemon_fixture *f)
{
    int control = START_WITH_CONTROL(f, "--port", "0", "--nodes", "3", "--clock", "manual", "--dir", f->dir);

    assert_ok(control, "crash B");
    assert_ok(control, "advance 1m");
    assert_clean_shutdown(f, SIGTERM);
    assert_contains(read_text_file(fixture_path(f, "A/nodes.conf")), " fail ");

    START(f, "--control", "0", "--port", "0", "--nodes", "3", "--clock", "manual", "--dir", f->dir);
}

DAEMON_TEST(restarted_cluster_replicates_to_previously_failed_node, struct daemon_fixture *f)
{
    restart_cluster_with_failed_node(f);

    assert_starts_with(query(new_client(f, NODE_A), "ADDJOB mail hello 0 REPLICATE 3"), "+D-");
}

DAEMON_TEST(ping_from_previous_run_does_not_time_out, struct daemon_fixture *f)
{
    restart_cluster_with_failed_node(f);

    assert_ok(connect_control(f), "advance 15150ms"); /* just past the first tick after the node timeout */
    assert_not_contains(query_text(new_client(f, NODE_A), "CLUSTER NODES"), "fail");
}

DAEMON_TEST(second_server_rejects_locked_directory, struct daemon_fixture *f)
{
    struct daemon_fixture *second = add_daemon_fixture(f);

    START(f, "--port", "0", "--dir", f->dir);

    assert_start_fails(second, ARGS("--port", "0", "--dir", f->dir), "nodes.conf: locked*--dir");
}

/* Starts two daemons in `dir` at the same time, and asserts that exactly one of them gets the lock. */
static void race_for_directory(struct daemon_fixture *first, struct daemon_fixture *second, const char *dir)
{
    daemon_spawn(first, ARGS("--port", "0", "--dir", dir));
    daemon_spawn(second, ARGS("--port", "0", "--dir", dir));

    /* The winner prints its ready line, whereas the loser exits without writing to stdout. */
    wait_for_fd(first->out, POLLIN);
    wait_for_fd(second->out, POLLIN);

    char byte;
    bool first_won = read(first->out, &byte, 1) == 1;
    struct daemon_fixture *winner = first_won ? first : second;
    struct daemon_fixture *loser = first_won ? second : first;

    assert_exits_with_error(loser, "nodes.conf: locked");
    assert_clean_shutdown(winner, SIGTERM);
}

/* Both daemons start before nodes.conf exists, so they race to create and lock the file. */
TEST(concurrent_servers_cannot_share_empty_directory, struct daemon_fixture *f)
{
    enum { RACES = 10 };
    struct daemon_fixture *rival = add_daemon_fixture(f);

    for (int race = 0; race < RACES; race++)
        race_for_directory(f, rival, formatted("%s/%d", f->dir, race));
}

TEST(start_fails_if_directory_is_regular_file, struct daemon_fixture *f)
{
    const char *path = fixture_path(f, "file");

    write_file(path, "");

    assert_start_fails(f, ARGS("--port", "0", "--dir", path), path);
}

TEST(start_fails_if_config_file_is_invalid, struct daemon_fixture *f)
{
    write_file(fixture_path(f, "disque.conf"), "appendonly maybe\n");

    assert_start_fails(f, ARGS("--port", "0", "--dir", f->dir), "disque.conf:1: appendonly");
}

TEST(start_fails_if_nodes_conf_lacks_own_entry, struct daemon_fixture *f)
{
    const char *other_node_entry = formatted("%s 127.0.0.1:7712 noflags 0 0 connected\n", node_id_of('b'));

    write_file(fixture_path(f, "nodes.conf"), other_node_entry);

    assert_start_fails(f, ARGS("--port", "0", "--dir", f->dir), "nodes.conf:1: corrupted");
}

TEST(start_fails_if_append_only_file_is_fifo, struct daemon_fixture *f)
{
    assert_int_equal(mkfifo(fixture_path(f, "disque.aof"), 0600), 0);

    assert_start_fails(f, ARGS("--port", "0", "--dir", f->dir), "disque.aof: not a regular file");
}

RUN_TESTS
