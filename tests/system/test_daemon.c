/* SPDX-License-Identifier: MIT */
/* Tests for the mockd process: ports, signals, output and exit codes. */
#include "mockd/base/bytes.h"
#include "tests/support/daemon.h"

#include <fcntl.h>
#include <glob.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define SET_UP    daemon_setup
#define TEAR_DOWN daemon_teardown

/* A node advertises only its first bind address. A peer that connects to any other address must still use a
 * simulated link, so that partitions apply. */
TEST(nodes_meet_on_any_bound_address, struct daemon_fixture *f)
{
    static const char *const binds[] = {"127.0.0.1,127.0.0.2", "0.0.0.0"};
    char meet[64], reply[1024];

    FOR_EACH_ROW (i, binds) {
        int client;

        START(f, "--nodes", "2", "--port", "0", "--joined", "no", "--control", "0", "--bind", binds[i]);
        client = new_client(f, 0);
        snprintf(meet, sizeof(meet), "CLUSTER MEET 127.0.0.2 %d", f->ports[1]);
        assert_roundtrip(client, meet, "+OK\r\n");
        do {
            send_text(client, "ADDJOB q body 0 REPLICATE 2\r\n");
            read_until(client, "\r\n", reply, sizeof(reply));
        } while (reply[0] == '-');
        assert_memory_equal(reply, "+D-", 3);
        assert_roundtrip(connect_port(f, f->control), "partition A | B", "+OK\r\n");
        assert_error(client, "ADDJOB q body 100 REPLICATE 2", "NOREPL", "Timeout");
        close_clients(f);
        assert_clean_shutdown(f, SIGTERM);
    }
}

TEST(sigint_stops_daemon, struct daemon_fixture *f)
{
    START(f, "--port", "0");
    send_text(new_client(f, 0), "GETJOB FROM q\r\n");

    assert_clean_shutdown(f, SIGINT);
}

TEST(sighup_stops_daemon, struct daemon_fixture *f)
{
    START(f, "--port", "0");

    assert_clean_shutdown(f, SIGHUP);
}

TEST(daemon_ignores_sighup_under_nohup, struct daemon_fixture *f)
{
    f->ignores_sighup = true;
    START(f, "--port", "0");
    kill(f->pid, SIGHUP);

    assert_roundtrip(new_client(f, 0), "PING", "+PONG\r\n");
    assert_clean_shutdown(f, SIGTERM);
}

/* Returns true if process `pid` has a descriptor for the socket with the given inode. */
static bool has_socket(pid_t pid, unsigned long inode)
{
    char pattern[64];
    bool is_found = false;
    glob_t fds;

    snprintf(pattern, sizeof(pattern), "/proc/%d/fd/*", (int)pid);
    assert_int_equal(glob(pattern, 0, NULL, &fds), 0);
    for (size_t i = 0; i < fds.gl_pathc && !is_found; i++) {
        struct stat file;

        is_found = stat(fds.gl_pathv[i], &file) == 0 && S_ISSOCK(file.st_mode) && file.st_ino == inode;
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

TEST(cluster_bus_ports_are_opened_only_on_request, struct daemon_fixture *f)
{
    START(f, "--nodes", "3", "--port", "0");
    assert_int_equal(count_listening_sockets(f->pid), 3);
    assert_clean_shutdown(f, SIGTERM);

    START(f, "--nodes", "3", "--port", "0", "--bus", "yes");
    assert_int_equal(count_listening_sockets(f->pid), 6);
    assert_clean_shutdown(f, SIGTERM);
}

TEST(node_ids_are_identical_across_runs_by_default, struct daemon_fixture *f)
{
    char ids[2][3][40];

    for (int run = 0; run < 2; run++) {
        START(f, "--nodes", "3", "--port", "0");
        for (int node = 0; node < 3; node++) {
            int client = new_client(f, node);

            assert_roundtrip(client, "CLUSTER MYID", "$40\r\n");
            read_bytes(client, ids[run][node], sizeof(ids[run][node]));
        }
        close_clients(f);
        assert_clean_shutdown(f, SIGTERM);
    }

    assert_memory_equal(ids[0], ids[1], sizeof(ids[0]));
}

/* The seed can be set either on the command line or by the `new` command. */
TEST(same_seed_produces_same_node_ids, struct daemon_fixture *f)
{
    static const char *const seeds[] = {"18446744073709551615", "7"};
    char ids[4][40], line[64];

    for (int i = 0; i < 4; i++) {
        if (i < 2)
            START(f, "--port", "0", "--control", "0", "--seed", seeds[i]);
        else
            START(f, "--port", "0", "--control", "0");
        snprintf(line, sizeof(line), "new 1 seed=%s", seeds[i % 2]);
        if (i >= 2)
            assert_roundtrip(connect_port(f, f->control), line, "+OK\r\n");
        assert_roundtrip(new_client(f, 0), "CLUSTER MYID", "$40\r\n");
        read_bytes(f->clients[f->client_count - 1], ids[i], sizeof(ids[i]));
        close_clients(f);
        assert_clean_shutdown(f, SIGTERM);
    }

    assert_memory_equal(ids[0], ids[2], sizeof(ids[0]));
    assert_memory_equal(ids[1], ids[3], sizeof(ids[1]));
    assert_memory_not_equal(ids[0], ids[1], sizeof(ids[0]));
}

/* Without --seed, nodes that can join other processes get random IDs, so the run is not reproducible. */
TEST(reports_seed_only_for_reproducible_runs, struct daemon_fixture *f)
{
    static const struct {
        const char *args[7], *seed;
    } cases[] = {
        {{"--port", "0", "--seed", "7"}, "\"seed\": 7}"},
        {{"--port", "0"}, "\"seed\": 1}"},
        {{"--port", "0", "--bus", "yes"}, "\"seed\": null}"},
        {{"--port", "0", "--bus", "yes", "--seed", "7"}, "\"seed\": 7}"},
    };
    char ready[256];

    FOR_EACH_ROW (i, cases) {
        daemon_spawn(f, cases[i].args);
        read_until(f->out, "}\n", ready, sizeof(ready));
        assert_contains(ready, cases[i].seed);
        assert_clean_shutdown(f, SIGTERM);
    }
}

TEST(ready_line_lists_all_addresses, struct daemon_fixture *f)
{
    char ready[4096], ids[2][41];
    struct buffer expected = {0};

    daemon_spawn(f, (const char *const[]){"--nodes", "2", "--port", "0", "--control", "0", "--web", "0",
                                          "--seed", "18446744073709551615", NULL});
    read_until(f->out, "\n", ready, sizeof(ready));
    parse_ports(f, ready);
    for (int i = 0; i < 2; i++) {
        int client = new_client(f, i);

        assert_roundtrip(client, "CLUSTER MYID", "$40\r\n");
        read_bytes(client, ids[i], 40);
        ids[i][40] = '\0';
    }
    buffer_add_text(&expected, "{\"nodes\": [");
    for (int i = 0; i < 2; i++)
        buffer_printf(&expected,
                      "%s{\"name\": \"%c\", \"id\": \"%s\", \"host\": \"127.0.0.1\", \"port\": %d}",
                      i > 0 ? ", " : "", 'A' + i, ids[i], f->ports[i]);
    buffer_printf(&expected, "], \"control\": %d, \"web\": %d, \"seed\": 18446744073709551615}\n", f->control,
                  f->web);
    assert_string_equal(ready, expected.data);
    buffer_fini(&expected);
    connect_port(f, f->web);
    assert_roundtrip(connect_port(f, f->control), "heal", "+OK\r\n");
    assert_clean_shutdown(f, SIGTERM);
}

/* The daemon listens on both IPv4 and IPv6 because "localhost" can resolve to either address. */
TEST(all_ports_listen_on_ipv6, struct daemon_fixture *f)
{
    char list[256];
    int client;

    if (!has_ipv6())
        skip();
    START(f, "--nodes", "2", "--port", reserve_port_arg(), "--control", "0", "--web", "0");
    connect_v6_port(f, f->web);
    client = connect_v6_port(f, f->ports[1]);
    assert_roundtrip(client, "PING", "+PONG\r\n");
    send_text(client, "CLIENT LIST\r\n");
    read_until(client, "cmd=client\n", list, sizeof(list));
    assert_contains(list, "addr=[::1]:");

    assert_roundtrip(connect_v6_port(f, f->control), "stop B", "+OK\r\n");
    assert_eof(client);
    assert_refused(f->ports[1]);
    assert_roundtrip(connect_v6_port(f, f->control), "restart B", "+OK\r\n");
    assert_roundtrip(connect_v6_port(f, f->ports[1]), "PING", "+PONG\r\n");
    assert_roundtrip(new_client(f, 1), "PING", "+PONG\r\n");
    assert_clean_shutdown(f, SIGTERM);
}

/* A leading "-" marks a bind address as optional. The daemon skips the address if it is unavailable. */
TEST(daemon_skips_unavailable_optional_address, struct daemon_fixture *f)
{
    if (!has_ipv6())
        skip();
    START(f, "--port", "0", "--bind", "-::1 -192.0.2.1 127.0.0.1");
    assert_roundtrip(connect_v6_port(f, f->ports[0]), "PING", "+PONG\r\n");
    assert_roundtrip(new_client(f, 0), "PING", "+PONG\r\n");
    assert_clean_shutdown(f, SIGTERM);
}

TEST(listens_only_on_bound_addresses, struct daemon_fixture *f)
{
    char ready[1024];

    if (!has_ipv6())
        skip();
    daemon_spawn(f, (const char *const[]){"--port", reserve_port_arg(), "--bind", "::1", NULL});
    read_until(f->out, "\n", ready, sizeof(ready));
    parse_ports(f, ready);

    assert_contains(ready, "\"host\": \"::1\"");
    assert_refused(f->ports[0]);
    assert_roundtrip(connect_v6_port(f, f->ports[0]), "PING", "+PONG\r\n");
    assert_clean_shutdown(f, SIGTERM);
}

/* The control port and web UI have no authentication, so --bind must not expose them to the network. */
TEST(control_and_web_ports_bind_separately, struct daemon_fixture *f)
{
    char control[8], web[8];

    START(f, "--port", reserve_port_arg(), "--bind", "127.0.0.2", "--control", "0", "--web", "0");
    assert_refused(f->ports[0]);
    assert_roundtrip(connect_port(f, f->control), "heal", "+OK\r\n");
    connect_port(f, f->web);
    assert_clean_shutdown(f, SIGTERM);

    snprintf(control, sizeof(control), "%s", reserve_port_arg());
    snprintf(web, sizeof(web), "%s", reserve_port_arg());
    START(f, "--port", "0", "--control-bind", "127.0.0.2", "--control", control, "--web", web);
    assert_roundtrip(new_client(f, 0), "PING", "+PONG\r\n");
    assert_refused(f->control);
    assert_refused(f->web);
    assert_clean_shutdown(f, SIGTERM);
}

TEST(speed_option_accelerates_clock, struct daemon_fixture *f)
{
    char reply[256];
    int client;

    START(f, "--port", "0", "--speed", "1000");
    client = new_client(f, 0);
    send_text(client, "ADDJOB q body 0 RETRY 600\r\nGETJOB FROM q\r\n");
    read_until(client, "body\r\n", reply, sizeof(reply));
    send_text(client, "GETJOB FROM q\r\n");

    read_until(client, "body\r\n", reply, sizeof(reply));
    assert_clean_shutdown(f, SIGTERM);
}

TEST(event_log_reports_leftover_jobs_per_cluster, struct daemon_fixture *f)
{
    char path[96], log[8192], expected[2][128], reply[64], *at = log;

    START(f, "--port", "0", "--control", "0", "--log", fixture_path(f, "log", path, sizeof(path)));
    for (int i = 0; i < 2; i++) {
        const char *queue = i == 0 ? "one" : "two";
        int client = new_client(f, 0);

        send_text(client, i == 0 ? "ADDJOB one body 0\r\n" : "ADDJOB two body 0\r\n");
        read_until(client, "\r\n", reply, sizeof(reply));
        snprintf(expected[i], sizeof(expected[i]),
                 " why leftover %.40s in queue \"%s\": the job is queued on A, ", reply + 1, queue);
        if (i == 0)
            assert_roundtrip(connect_port(f, f->control), "new", "+OK\r\n");
    }
    assert_clean_shutdown(f, SIGTERM);

    assert_true(read_file(path, log, sizeof(log)));
    for (int i = 0; i < 2; i++) {
        at = strstr(at, " cluster 1\n");
        assert_non_null(at);
        at = strstr(at, i == 0 ? " in \"one\" " : " in \"two\" ");
        assert_non_null(at);
        at = strstr(at, expected[i]);
        assert_non_null(at);
    }
}

TEST(writes_ready_line_to_ready_fd, struct daemon_fixture *f)
{
    char number[16], ready[4096], rest[16];
    int pipe_fds[2];

    assert_int_equal(pipe(pipe_fds), 0);
    fcntl(pipe_fds[0], F_SETFD, FD_CLOEXEC);
    snprintf(number, sizeof(number), "%d", pipe_fds[1]);
    daemon_spawn(f, (const char *const[]){"--port", "0", "--ready-fd", number, NULL});
    close(pipe_fds[1]);

    read_until(pipe_fds[0], NULL, ready, sizeof(ready));
    assert_memory_equal(ready, "{\"nodes\": [", 11);
    assert_string_equal(strchr(ready, '\n'), "\n");
    kill(f->pid, SIGTERM);
    read_until(f->out, NULL, rest, sizeof(rest));
    assert_string_equal(rest, "");
    close(pipe_fds[0]);
}

TEST(pidfile_exists_while_daemon_runs, struct daemon_fixture *f)
{
    char path[96], number[32], expected[32];

    fixture_path(f, "pid", path, sizeof(path));
    write_file(path, "4194303\n"); /* stale PID file with the longest possible PID */
    START(f, "--port", "0", "--pidfile", path);
    snprintf(expected, sizeof(expected), "%d\n", (int)f->pid);
    assert_true(read_file(path, number, sizeof(number)));
    assert_string_equal(number, expected);
    assert_clean_shutdown(f, SIGTERM);

    assert_int_not_equal(access(path, F_OK), 0);
}

/* --exit-with-parent ensures that the daemon exits even if this test fails. */
TEST(daemonize_returns_when_nodes_are_ready, struct daemon_fixture *f)
{
    char path[96], number[32], ready[4096], err[4096];

    fixture_path(f, "pid", path, sizeof(path));
    daemon_spawn(f, (const char *const[]){"--port", "0", "--daemonize", "--pidfile", path,
                                          "--exit-with-parent", NULL});
    read_until(f->out, NULL, ready, sizeof(ready));
    parse_ports(f, ready);
    assert_int_equal(daemon_wait_exit(f, err, sizeof(err)), 0);
    assert_string_equal(err, "");
    send_text(new_client(f, 0), "PING\r\n");
    assert_reply(f->clients[0], "+PONG\r\n");

    assert_true(read_file(path, number, sizeof(number)));
    assert_int_equal(getsid(atoi(number)), atoi(number)); /* session leader, so it outlives the terminal */
    kill(atoi(number), SIGTERM);
    assert_eof(f->clients[0]);
    assert_int_not_equal(access(path, F_OK), 0);
}

TEST(daemonize_reports_startup_error, struct daemon_fixture *f)
{
    char path[96], err[4096];

    fixture_path(f, "no/such", path, sizeof(path));
    daemon_spawn(f, (const char *const[]){"--port", "0", "--daemonize", "--log", path, NULL});

    assert_int_equal(daemon_wait_exit(f, err, sizeof(err)), 1);
    assert_contains(err, path);
}

/* Forks an intermediate process that starts the daemon. Returns the PID of the intermediate process. */
static pid_t spawn_via_parent(int out)
{
    pid_t parent = fork();

    if (parent != 0)
        return parent;
    if (fork() == 0) {
        dup2(out, STDOUT_FILENO);
        execl(MOCKD, MOCKD, "--port", "0", "--exit-with-parent", NULL);
    }
    pause();
    _exit(0);
}

TEST(daemon_exits_with_parent)
{
    char ready[4096], rest[16];
    int pipe_fds[2];
    pid_t parent;

    assert_int_equal(pipe2(pipe_fds, O_CLOEXEC), 0);
    parent = spawn_via_parent(pipe_fds[1]);
    close(pipe_fds[1]);
    read_until(pipe_fds[0], "\n", ready, sizeof(ready));
    kill(parent, SIGKILL);
    waitpid(parent, NULL, 0);

    read_until(pipe_fds[0], NULL, rest, sizeof(rest));
    assert_string_equal(rest, "");
    close(pipe_fds[0]);
}

/* Ctrl-C also reaches the daemon, which must stay up until the test runner has finished its teardown. */
TEST(exit_with_parent_option_makes_daemon_ignore_sigint, struct daemon_fixture *f)
{
    START(f, "--port", "0", "--exit-with-parent");
    kill(f->pid, SIGINT);

    send_text(new_client(f, 0), "PING\r\n");
    assert_reply(f->clients[0], "+PONG\r\n");
    assert_clean_shutdown(f, SIGTERM);
}

/* A closed output pipe can mean that the parent exited before the daemon started monitoring it. */
TEST(exit_with_parent_option_detects_closed_stdout)
{
    int pipe_fds[2], status;
    pid_t daemon;

    assert_int_equal(pipe2(pipe_fds, O_CLOEXEC), 0);
    close(pipe_fds[0]);
    daemon = fork();
    if (daemon == 0) {
        dup2(pipe_fds[1], STDOUT_FILENO);
        execl(MOCKD, MOCKD, "--port", "0", "--exit-with-parent", NULL);
        _exit(127);
    }
    close(pipe_fds[1]);

    assert_int_equal(waitpid(daemon, &status, 0), daemon);
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) == 1);
}

/* A closed --ready-fd pipe is fatal only with --exit-with-parent. */
TEST(daemon_survives_closed_ready_pipe, struct daemon_fixture *f)
{
    char port[16], path[96], fd[16], pid[32], err[4096];
    int pipe_fds[2], client;

    assert_int_equal(pipe(pipe_fds), 0);
    close(pipe_fds[0]);
    snprintf(fd, sizeof(fd), "%d", pipe_fds[1]);
    snprintf(port, sizeof(port), "%s", reserve_port_arg());
    daemon_spawn(f, (const char *const[]){"--port", port, "--daemonize", "--ready-fd", fd, "--pidfile",
                                          fixture_path(f, "pid", path, sizeof(path)), NULL});
    close(pipe_fds[1]);
    assert_int_equal(daemon_wait_exit(f, err, sizeof(err)), 0);
    assert_string_equal(err, "");
    client = connect_port(f, atoi(port));
    assert_true(read_file(path, pid, sizeof(pid)));
    assert_roundtrip(client, "PING", "+PONG\r\n");
    kill(atoi(pid), SIGTERM);
    assert_eof(client);
}

/* The daemon raises its soft limit on open files because each client needs a file descriptor. */
TEST(daemon_raises_open_file_limit, struct daemon_fixture *f)
{
    struct rlimit lowered = {f->file_limit.rlim_max / 2, f->file_limit.rlim_max};
    struct rlimit actual;

    assert_int_equal(setrlimit(RLIMIT_NOFILE, &lowered), 0);
    START(f, "--port", "0");
    assert_int_equal(prlimit(f->pid, RLIMIT_NOFILE, NULL, &actual), 0);
    assert_int_equal(actual.rlim_cur, lowered.rlim_max);
    assert_clean_shutdown(f, SIGTERM);
}

RUN_TESTS
