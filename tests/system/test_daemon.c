/* SPDX-License-Identifier: MIT */
/* Tests for the mockd process: ports, signals, output and exit codes. */
#include "tests/support/daemon_control.h"

#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

/* A node advertises only its first bind address. A peer that connects to any other address must still use a
 * simulated link, so that partitions apply. */
TEST(nodes_meet_on_any_bound_address, struct daemon_fixture *f)
{
    static const char *const binds[] = {"127.0.0.1,127.0.0.2", "0.0.0.0"};

    FOR_EACH_ROW (i, binds) {
        int control =
            START_WITH_CONTROL(f, "--nodes", "2", "--port", "0", "--joined", "no", "--bind", binds[i]);
        int client = new_client(f, NODE_A);

        /* Replication fails until the nodes have completed their handshake. */
        assert_ok(client, formatted("CLUSTER MEET 127.0.0.2 %d", f->ports[NODE_B]));
        query_until(client, "ADDJOB q body 0 REPLICATE 2", "+D-");

        assert_ok(control, "partition A | B");
        assert_error(client, "ADDJOB q body 100 REPLICATE 2", "NOREPL", "Timeout");

        close_all_sockets(f);
        assert_clean_shutdown(f, SIGTERM);
    }
}

TEST(sigint_stops_daemon, struct daemon_fixture *f)
{
    int client = start_single_node(f);

    send_line(client, "GETJOB FROM q"); /* a blocked client must not delay the shutdown */
    query_until(new_client(f, NODE_A), "INFO clients", "blocked_clients:1");

    assert_clean_shutdown(f, SIGINT);
}

TEST(sighup_stops_daemon, struct daemon_fixture *f)
{
    START(f, "--port", "0");

    assert_clean_shutdown(f, SIGHUP);
}

DAEMON_TEST(daemon_ignores_sighup_under_nohup, struct daemon_fixture *f)
{
    f->ignores_sighup = true;
    START(f, "--port", "0");
    kill(f->pid, SIGHUP);

    assert_serving(new_client(f, NODE_A));
}

/* Returns true if process `pid` has a descriptor for the socket with the given inode. */
static bool has_socket(pid_t pid, unsigned long inode)
{
    bool is_found = false;
    glob_t fds;

    assert_int_equal(glob(formatted("/proc/%d/fd/*", (int)pid), 0, NULL, &fds), 0);
    for (size_t i = 0; i < fds.gl_pathc && !is_found; i++) {
        struct stat file;

        if (stat(fds.gl_pathv[i], &file) == 0)
            is_found = S_ISSOCK(file.st_mode) && file.st_ino == inode;
    }
    globfree(&fds);
    return is_found;
}

/* Returns the number of IPv4 TCP sockets on which process `pid` listens. */
static int count_listening_sockets(pid_t pid)
{
    FILE *table = fopen("/proc/net/tcp", "r");
    char line[256];
    int count = 0;

    assert_non_null(table);
    while (fgets(line, sizeof(line), table) != NULL) {
        unsigned long inode;

        /* The fourth column is the state, which is 0A for a listening socket, and the tenth is the inode. */
        if (sscanf(line, "%*s %*s %*s 0A %*s %*s %*s %*s %*s %lu", &inode) == 1 && has_socket(pid, inode))
            count++;
    }
    fclose(table);
    return count;
}

DAEMON_TEST(each_node_opens_one_port_by_default, struct daemon_fixture *f)
{
    START(f, "--nodes", "3", "--port", "0");

    assert_int_equal(count_listening_sockets(f->pid), 3);
}

DAEMON_TEST(bus_option_opens_second_port_per_node, struct daemon_fixture *f)
{
    START(f, "--nodes", "3", "--port", "0", "--bus", "yes");

    assert_int_equal(count_listening_sockets(f->pid), 2 * 3);
}

DAEMON_TEST(node_ids_are_identical_across_runs_by_default, struct daemon_fixture *f)
{
    const char *first_run_ids[3];

    START(f, "--nodes", "3", "--port", "0");
    for (int node = NODE_A; node <= NODE_C; node++)
        first_run_ids[node] = query_node_id(new_client(f, node));
    assert_clean_shutdown(f, SIGTERM);

    START(f, "--nodes", "3", "--port", "0");
    for (int node = NODE_A; node <= NODE_C; node++)
        assert_string_equal(query_node_id(new_client(f, node)), first_run_ids[node]);
}

/* Runs a daemon with --seed, and returns the ID of its node. */
static const char *get_id_from_seed_option(struct daemon_fixture *f, uint64_t seed)
{
    const char *id;

    START(f, "--port", "0", "--control", "0", "--seed", formatted("%" PRIu64, seed));
    id = query_node_id(new_client(f, NODE_A));
    assert_clean_shutdown(f, SIGTERM);
    return id;
}

/* Runs a daemon, sets its seed with the `new` command, and returns the ID of its node. */
static const char *get_id_from_new_command(struct daemon_fixture *f, uint64_t seed)
{
    int control = START_WITH_CONTROL(f, "--port", "0");
    const char *id;

    assert_ok(control, formatted("new 1 seed=%" PRIu64, seed));
    id = query_node_id(new_client(f, NODE_A));
    assert_clean_shutdown(f, SIGTERM);
    return id;
}

TEST(seed_determines_node_id, struct daemon_fixture *f)
{
    const char *small_seed_id = get_id_from_seed_option(f, 7);
    const char *large_seed_id = get_id_from_seed_option(f, UINT64_MAX);

    assert_string_not_equal(small_seed_id, large_seed_id);
    assert_string_equal(get_id_from_new_command(f, 7), small_seed_id);
    assert_string_equal(get_id_from_new_command(f, UINT64_MAX), large_seed_id);
}

/* Without --seed, nodes that can join other processes get random IDs, so the run is not reproducible. */
TEST(reports_seed_only_for_reproducible_runs, struct daemon_fixture *f)
{
    const struct {
        const char *const *args;
        const char *reported_seed;
    } rows[] = {
        {ARGS("--port", "0", "--seed", "7"), "7"},
        {ARGS("--port", "0"), "1"},
        {ARGS("--port", "0", "--bus", "yes"), "null"},
        {ARGS("--port", "0", "--bus", "yes", "--seed", "7"), "7"},
    };

    FOR_EACH_ROW (i, rows) {
        const char *ready = daemon_start(f, rows[i].args);

        assert_contains(ready, formatted("\"seed\": %s}\n", rows[i].reported_seed));
        assert_clean_shutdown(f, SIGTERM);
    }
}

/* Returns the JSON object that the ready line should contain for a node. */
static const char *describe_node(struct daemon_fixture *f, int node)
{
    const char *id = query_node_id(new_client(f, node));

    return formatted("{\"name\": \"%c\", \"id\": \"%s\", \"host\": \"127.0.0.1\", \"port\": %d}", 'A' + node,
                     id, f->ports[node]);
}

DAEMON_TEST(ready_line_lists_all_addresses, struct daemon_fixture *f)
{
    const char *seed = formatted("%" PRIu64, UINT64_MAX);
    const char *ready =
        START(f, "--nodes", "2", "--port", "0", "--control", "0", "--web", "0", "--seed", seed);
    const char *node_a = describe_node(f, NODE_A);
    const char *node_b = describe_node(f, NODE_B);

    assert_string_equal(ready,
                        formatted("{\"nodes\": [%s, %s], \"control\": %d, \"web\": %d, \"seed\": %s}\n",
                                  node_a, node_b, f->control, f->web, seed));

    /* The reported ports are the ones on which the daemon listens. */
    connect_port(f, f->web);
    assert_ok(connect_control(f), "heal");
}

/* The daemon listens on both IPv4 and IPv6 because "localhost" can resolve to either address. */
DAEMON_TEST(all_ports_listen_on_ipv6, struct daemon_fixture *f)
{
    if (!has_ipv6())
        skip();
    START(f, "--nodes", "2", "--port", reserve_port_arg(), "--control", "0", "--web", "0");

    connect_v6_port(f, f->web);
    assert_serving(connect_v6_port(f, f->control));
    assert_matches(query_text(connect_v6_port(f, f->ports[NODE_B]), "CLIENT LIST"),
                   "* addr=[::1]:* cmd=client\n");
}

DAEMON_TEST(restarted_node_listens_on_ipv4_and_ipv6, struct daemon_fixture *f)
{
    if (!has_ipv6())
        skip();
    START(f, "--nodes", "2", "--port", reserve_port_arg(), "--control", "0");

    int control = connect_v6_port(f, f->control);
    int client = connect_v6_port(f, f->ports[NODE_B]);

    assert_serving(client);
    assert_ok(control, "stop B");
    assert_eof(client);
    assert_refused(f->ports[NODE_B]);

    assert_ok(control, "restart B");
    assert_serving(connect_v6_port(f, f->ports[NODE_B]));
    assert_serving(connect_port(f, f->ports[NODE_B]));
}

/* A leading "-" marks a bind address as optional. The daemon skips the address if it is unavailable. */
DAEMON_TEST(daemon_skips_unavailable_optional_address, struct daemon_fixture *f)
{
    if (!has_ipv6())
        skip();
    START(f, "--port", "0", "--bind", "-::1 -192.0.2.1 127.0.0.1");

    assert_serving(connect_v6_port(f, f->ports[NODE_A]));
    assert_serving(new_client(f, NODE_A));
}

DAEMON_TEST(listens_only_on_bound_addresses, struct daemon_fixture *f)
{
    if (!has_ipv6())
        skip();

    const char *ready = START(f, "--port", reserve_port_arg(), "--bind", "::1");

    assert_contains(ready, "\"host\": \"::1\"");
    assert_refused_at("127.0.0.1", f->ports[NODE_A]);
    assert_serving(connect_v6_port(f, f->ports[NODE_A]));
}

/* The control port and web UI have no authentication, so --bind must not expose them to the network. */
DAEMON_TEST(bind_option_applies_only_to_nodes, struct daemon_fixture *f)
{
    START(f, "--bind", "127.0.0.2", "--port", reserve_port_arg(), "--control", reserve_port_arg(), "--web",
          reserve_port_arg());

    assert_serving(connect_host(f, "127.0.0.2", f->ports[NODE_A]));
    assert_refused_at("127.0.0.2", f->control);
    assert_refused_at("127.0.0.2", f->web);

    assert_refused_at("127.0.0.1", f->ports[NODE_A]);
    assert_ok(connect_host(f, "127.0.0.1", f->control), "heal");
    connect_host(f, "127.0.0.1", f->web);
}

DAEMON_TEST(control_bind_option_applies_only_to_control_and_web_ports, struct daemon_fixture *f)
{
    START(f, "--control-bind", "127.0.0.2", "--port", reserve_port_arg(), "--control", reserve_port_arg(),
          "--web", reserve_port_arg());

    assert_serving(connect_host(f, "127.0.0.1", f->ports[NODE_A]));
    assert_refused_at("127.0.0.1", f->control);
    assert_refused_at("127.0.0.1", f->web);

    assert_refused_at("127.0.0.2", f->ports[NODE_A]);
    assert_ok(connect_host(f, "127.0.0.2", f->control), "heal");
    connect_host(f, "127.0.0.2", f->web);
}

DAEMON_TEST(speed_option_accelerates_clock, struct daemon_fixture *f)
{
    START(f, "--port", "0", "--speed", "1000");

    int client = new_client(f, NODE_A);

    send_text(client, "ADDJOB q body 0 RETRY 600\r\nGETJOB FROM q\r\n");
    read_until(client, "body\r\n");

    /* At normal speed, the test would time out long before the job is redelivered. */
    assert_contains(query(client, "GETJOB FROM q"), "body");
}

/* Asserts that `log` shows a cluster starting and leaving a job behind. Returns the rest of the log. */
static const char *skip_cluster_with_leftover(const char *log, const char *queue, const char *id)
{
    const char *after_start = text_after(log, " cluster 1\n");
    const char *after_add = text_after(after_start, formatted(" in \"%s\" ", queue));

    return text_after(after_add,
                      formatted(" why leftover %s in queue \"%s\": the job is queued on A, ", id, queue));
}

TEST(event_log_reports_leftover_jobs_per_cluster, struct daemon_fixture *f)
{
    const char *path = fixture_path(f, "log");
    int control = START_WITH_CONTROL(f, "--port", "0", "--log", path);
    const char *first_id;
    const char *second_id;
    const char *rest;

    first_id = add_job(new_client(f, NODE_A), "one");
    assert_ok(control, "new");
    second_id = add_job(new_client(f, NODE_A), "two");
    assert_clean_shutdown(f, SIGTERM);

    rest = skip_cluster_with_leftover(read_text_file(path), "one", first_id);
    skip_cluster_with_leftover(rest, "two", second_id);
}

TEST(ready_line_goes_to_ready_fd_instead_of_stdout, struct daemon_fixture *f)
{
    const char *ready = daemon_start_with_ready_fd(f, ARGS("--port", "0"));

    assert_matches(ready, "{\"nodes\": [*\n");

    kill(f->pid, SIGTERM);
    assert_string_equal(read_to_end(f->out), "");
}

TEST(pidfile_exists_while_daemon_runs, struct daemon_fixture *f)
{
    const char *path = fixture_path(f, "pid");

    write_file(path, "4194303\n"); /* stale PID file with the longest possible PID */
    START(f, "--port", "0", "--pidfile", path);
    assert_string_equal(read_text_file(path), formatted("%d\n", (int)f->pid));

    assert_clean_shutdown(f, SIGTERM);
    assert_int_equal(access(path, F_OK), -1);
}

/* --exit-with-parent ensures that the daemon exits even if this test fails. */
TEST(daemonize_returns_when_nodes_are_ready, struct daemon_fixture *f)
{
    const char *pidfile = fixture_path(f, "pid");

    START(f, "--port", "0", "--daemonize", "--pidfile", pidfile, "--exit-with-parent");
    assert_clean_exit(f);

    int client = new_client(f, NODE_A);
    pid_t background_pid = read_pidfile(pidfile);

    assert_serving(client);
    assert_int_equal(getsid(background_pid), background_pid); /* a session leader outlives the terminal */

    kill(background_pid, SIGTERM);
    assert_eof(client);
    assert_int_equal(access(pidfile, F_OK), -1);
}

TEST(daemonize_reports_startup_error, struct daemon_fixture *f)
{
    const char *path = fixture_path(f, "no/such");

    assert_start_fails(f, ARGS("--port", "0", "--daemonize", "--log", path), path);
}

TEST(daemonize_reports_startup_error_if_sigchld_is_ignored, struct daemon_fixture *f)
{
    const char *path = fixture_path(f, "no/such");

    f->ignores_sigchld = true;
    assert_start_fails(f, ARGS("--port", "0", "--daemonize", "--log", path), path);
}

TEST(daemon_exits_with_parent, struct daemon_fixture *f)
{
    /* The fixture's process is a shell, which starts mockd as its child and shares its stdout. */
    f->program = "/bin/sh";
    START(f, "-c", "\"$0\" --port 0 --exit-with-parent & wait", MOCKD);

    daemon_kill(f);

    /* The streams end only when mockd has exited too. */
    assert_eof(f->out);
    assert_string_equal(read_to_end(f->err), "");
}

/* Ctrl-C also reaches the daemon, which must stay up until the test runner has finished its teardown. */
DAEMON_TEST(exit_with_parent_option_makes_daemon_ignore_sigint, struct daemon_fixture *f)
{
    START(f, "--port", "0", "--exit-with-parent");
    kill(f->pid, SIGINT);

    assert_serving(new_client(f, NODE_A));
}

/* Returns the write end of a pipe whose read end has been closed. Child processes inherit it. */
static int open_broken_pipe(void)
{
    int ends[2];

    assert_int_equal(pipe(ends), 0);
    close(ends[0]);
    return ends[1];
}

/* A closed output pipe can mean that the parent exited before the daemon started monitoring it. */
TEST_NO_FIXTURE(exit_with_parent_option_detects_closed_stdout)
{
    int broken_pipe = open_broken_pipe();
    pid_t child = fork();
    int status;

    assert_true(child >= 0);
    if (child == 0) {
        alarm(WAIT_TIMEOUT_MS / 1000); /* kills a daemon that fails to exit */
        dup2(broken_pipe, STDOUT_FILENO);
        execl(MOCKD, MOCKD, "--port", "0", "--exit-with-parent", NULL);
        abort();
    }
    close(broken_pipe);

    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), EXIT_FAILURE);
}

/* A closed --ready-fd pipe is fatal only with --exit-with-parent. */
TEST(daemon_survives_closed_ready_pipe, struct daemon_fixture *f)
{
    const char *pidfile = fixture_path(f, "pid");
    const char *port = reserve_port_arg();
    int broken_pipe = open_broken_pipe();
    const char *ready_fd = formatted("%d", broken_pipe);
    int client;

    daemon_spawn(f, ARGS("--port", port, "--daemonize", "--ready-fd", ready_fd, "--pidfile", pidfile));
    close(broken_pipe);
    assert_clean_exit(f); /* only the foreground process exits */

    client = connect_port(f, atoi(port));
    assert_serving(client);

    kill(read_pidfile(pidfile), SIGTERM);
    assert_eof(client);
}

/* Starts the daemon with shell redirections. The CPU limit kills a daemon that spins and ignores SIGTERM. */
static void start_redirected(struct daemon_fixture *f, const char *redirections, const char *const *args)
{
    const char *script = formatted("ulimit -t 10 && exec \"$0\" \"$@\" %s", redirections);

    f->program = "/bin/sh";
    daemon_start_with_ready_fd(f, concat_args(ARGS("-c", script, MOCKD, "--port", "0"), args));
}

TEST(daemonize_works_with_closed_standard_streams, struct daemon_fixture *f)
{
    static const char *const redirections[] = {"<&-", ">&-", "2>&-", "<&- >&- 2>&-"};
    const char *pidfile = fixture_path(f, "pid");

    FOR_EACH_ROW (i, redirections) {
        start_redirected(f, redirections[i], ARGS("--daemonize", "--pidfile", pidfile, "--exit-with-parent"));
        assert_clean_exit(f); /* only the foreground process exits */

        int client = new_client(f, NODE_A);

        assert_serving(client);
        kill(read_pidfile(pidfile), SIGTERM);
        assert_eof(client);
    }
}

/* The daemon raises its soft limit on open files because each client needs a file descriptor. */
DAEMON_TEST(daemon_raises_open_file_limit, struct daemon_fixture *f)
{
    struct rlimit lowered = {.rlim_cur = f->file_limit.rlim_max / 2, .rlim_max = f->file_limit.rlim_max};
    struct rlimit actual;

    assert_int_equal(setrlimit(RLIMIT_NOFILE, &lowered), 0);
    START(f, "--port", "0");

    assert_int_equal(prlimit(f->pid, RLIMIT_NOFILE, NULL, &actual), 0);
    assert_int_equal(actual.rlim_cur, lowered.rlim_max);
}

DAEMON_TEST(client_gets_error_when_descriptors_run_out, struct daemon_fixture *f)
{
    enum { DESCRIPTORS_MAX = 64 };

    START(f, "--port", "0", "--control", "0");
    assert_int_equal(prlimit(f->pid, RLIMIT_NOFILE, &(struct rlimit){DESCRIPTORS_MAX, DESCRIPTORS_MAX}, NULL),
                     0);
    for (int i = 0; i < DESCRIPTORS_MAX; i++)
        new_client(f, NODE_A);

    const char *limit = formatted(" %d open files", DESCRIPTORS_MAX);

    assert_contains(read_until(new_client(f, NODE_A), "\r\n"), limit);
    assert_contains(read_until(connect_port(f, f->control), "\r\n"), limit);
    assert_contains(read_until(f->err, "\n"), limit);
}

RUN_TESTS
