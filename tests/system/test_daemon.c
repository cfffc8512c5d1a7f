/* SPDX-License-Identifier: MIT */
/* mockd as a process: ports, signals, output and exit codes. */
#include "mockd/base/bytes.h"
#include "tests/support/daemon.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

/* A node shows the first of these addresses as its own. At the others too, it is known as a node of this
 * cluster: the partition strikes its link. */
static void nodes_can_meet_at_each_address_they_listen_at(void **state)
{
    static const char *const binds[] = {"127.0.0.1,127.0.0.2", "0.0.0.0"};
    struct daemon_fixture *world = *state;
    char meet[64], answer[1024];

    for (size_t i = 0; i < ARRAY_LEN(binds); i++) {
        int client;

        START(world, "--nodes", "2", "--port", "0", "--joined", "no", "--control", "0", "--bind", binds[i]);
        client = new_client(world, 0);
        snprintf(meet, sizeof(meet), "CLUSTER MEET 127.0.0.2 %d", world->ports[1]);
        assert_roundtrip(client, meet, "+OK\r\n");
        do {
            say(client, "ADDJOB q body 0 REPLICATE 2\r\n");
            read_until(client, "\r\n", answer, sizeof(answer));
        } while (answer[0] == '-');
        assert_memory_equal(answer, "+D-", 3);
        assert_roundtrip(connect_port(world, world->control), "partition A | B", "+OK\r\n");
        assert_error(client, "ADDJOB q body 100 REPLICATE 2", "NOREPL", "");
        close_clients(world);
        assert_clean_shutdown(world, SIGTERM);
    }
}

static void sigint_ends_the_daemon(void **state)
{
    struct daemon_fixture *world = *state;

    START(world, "--port", "0");
    say(new_client(world, 0), "GETJOB FROM q\r\n");

    assert_clean_shutdown(world, SIGINT);
}

static void sighup_ends_the_daemon(void **state)
{
    struct daemon_fixture *world = *state;

    signal(SIGHUP, SIG_DFL); /* nohup may run this test */
    START(world, "--port", "0");

    assert_clean_shutdown(world, SIGHUP);
}

static void nohup_protects_the_daemon_from_sighup(void **state)
{
    struct daemon_fixture *world = *state;

    signal(SIGHUP, SIG_IGN);
    START(world, "--port", "0");
    signal(SIGHUP, SIG_DFL);
    kill(world->pid, SIGHUP);

    assert_roundtrip(new_client(world, 0), "PING", "+PONG\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

/* The seed may come from the command line or from the step `new`. */
static void the_same_seed_gives_the_same_ids(void **state)
{
    static const char *const seeds[] = {"18446744073709551615", "7"};
    struct daemon_fixture *world = *state;
    char ids[4][40], line[64];

    for (int i = 0; i < 4; i++) {
        if (i < 2)
            START(world, "--port", "0", "--control", "0", "--seed", seeds[i]);
        else
            START(world, "--port", "0", "--control", "0");
        snprintf(line, sizeof(line), "new 1 seed=%s", seeds[i % 2]);
        if (i >= 2)
            assert_roundtrip(connect_port(world, world->control), line, "+OK\r\n");
        assert_roundtrip(new_client(world, 0), "CLUSTER MYID", "$40\r\n");
        read_bytes(world->clients[world->client_count - 1], ids[i], sizeof(ids[i]));
        close_clients(world);
        assert_clean_shutdown(world, SIGTERM);
    }

    assert_memory_equal(ids[0], ids[2], sizeof(ids[0]));
    assert_memory_equal(ids[1], ids[3], sizeof(ids[1]));
    assert_memory_not_equal(ids[0], ids[1], sizeof(ids[0]));
}

/* Without a seed, nodes that other processes can join have random IDs. */
static void the_seed_is_reported_if_it_repeats_the_run(void **state)
{
    static const struct {
        const char *words[5], *seed;
    } cases[] = {
        {{"--port", "0", "--seed", "7"}, "\"seed\": 7}"},
        {{"--port", "0", "--clock", "auto"}, "\"seed\": 1}"},
        {{"--port", "0"}, "\"seed\": null}"},
    };
    struct daemon_fixture *world = *state;
    char ready[256];

    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        start_process(world, cases[i].words);
        read_until(world->out, "}\n", ready, sizeof(ready));
        assert_non_null(strstr(ready, cases[i].seed));
        assert_clean_shutdown(world, SIGTERM);
    }
}

static void the_line_of_json_names_every_address(void **state)
{
    struct daemon_fixture *world = *state;
    char ready[4096], ids[2][41];
    struct buffer expected = {0};

    start_process(world, (const char *const[]){"--nodes", "2", "--port", "0", "--control", "0", "--web", "0",
                                               "--seed", "18446744073709551615", NULL});
    read_until(world->out, "\n", ready, sizeof(ready));
    read_ports(world, ready);
    for (int i = 0; i < 2; i++) {
        int client = new_client(world, i);

        assert_roundtrip(client, "CLUSTER MYID", "$40\r\n");
        read_bytes(client, ids[i], 40);
        ids[i][40] = '\0';
    }
    buffer_add_text(&expected, "{\"nodes\": [");
    for (int i = 0; i < 2; i++)
        buffer_printf(&expected,
                      "%s{\"name\": \"%c\", \"id\": \"%s\", \"host\": \"127.0.0.1\", \"port\": %d}",
                      i > 0 ? ", " : "", 'A' + i, ids[i], world->ports[i]);
    buffer_printf(&expected, "], \"control\": %d, \"web\": %d, \"seed\": 18446744073709551615}\n",
                  world->control, world->web);
    assert_string_equal(ready, expected.data);
    buffer_fini(&expected);
    connect_port(world, world->web);
    assert_roundtrip(connect_port(world, world->control), "heal", "+OK\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

/* "localhost" can mean either address. */
static void every_port_is_at_ipv6_too(void **state)
{
    struct daemon_fixture *world = *state;
    char list[256];
    int client;

    if (!has_v6())
        skip();
    START(world, "--nodes", "2", "--port", own_ports(), "--control", "0", "--web", "0");
    connect_v6_port(world, world->web);
    client = connect_v6_port(world, world->ports[1]);
    assert_roundtrip(client, "PING", "+PONG\r\n");
    say(client, "CLIENT LIST\r\n");
    read_until(client, "cmd=client\n", list, sizeof(list));
    assert_non_null(strstr(list, "addr=[::1]:"));

    assert_roundtrip(connect_v6_port(world, world->control), "stop B", "+OK\r\n");
    assert_end(client);
    assert_refused(world->ports[1]);
    assert_roundtrip(connect_v6_port(world, world->control), "restart B", "+OK\r\n");
    assert_roundtrip(connect_v6_port(world, world->ports[1]), "PING", "+PONG\r\n");
    assert_roundtrip(new_client(world, 1), "PING", "+PONG\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

/* A minus before an address means that the machine need not have it. */
static void an_optional_address_may_come_first(void **state)
{
    struct daemon_fixture *world = *state;

    if (!has_v6())
        skip();
    START(world, "--port", "0", "--bind", "-::1 -192.0.2.1 127.0.0.1");
    assert_roundtrip(connect_v6_port(world, world->ports[0]), "PING", "+PONG\r\n");
    assert_roundtrip(new_client(world, 0), "PING", "+PONG\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

static void the_daemon_listens_only_at_the_addresses_of_bind(void **state)
{
    struct daemon_fixture *world = *state;
    char ready[1024];

    if (!has_v6())
        skip();
    start_process(world, (const char *const[]){"--port", own_ports(), "--bind", "::1", NULL});
    read_until(world->out, "\n", ready, sizeof(ready));
    read_ports(world, ready);

    assert_non_null(strstr(ready, "\"host\": \"::1\""));
    assert_refused(world->ports[0]);
    assert_roundtrip(connect_v6_port(world, world->ports[0]), "PING", "+PONG\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

/* They have no password, and a cluster may be open to a network. */
static void the_control_port_and_the_page_have_addresses_of_their_own(void **state)
{
    struct daemon_fixture *world = *state;
    char control[8], web[8];

    START(world, "--port", own_ports(), "--bind", "127.0.0.2", "--control", "0", "--web", "0");
    assert_refused(world->ports[0]);
    assert_roundtrip(connect_port(world, world->control), "heal", "+OK\r\n");
    connect_port(world, world->web);
    assert_clean_shutdown(world, SIGTERM);

    snprintf(control, sizeof(control), "%s", own_ports());
    snprintf(web, sizeof(web), "%s", own_ports());
    START(world, "--port", "0", "--control-bind", "127.0.0.2", "--control", control, "--web", web);
    assert_roundtrip(new_client(world, 0), "PING", "+PONG\r\n");
    assert_refused(world->control);
    assert_refused(world->web);
    assert_clean_shutdown(world, SIGTERM);
}

static void speed_makes_time_pass_faster(void **state)
{
    struct daemon_fixture *world = *state;
    char answer[256];
    int client;

    START(world, "--port", "0", "--speed", "1000");
    client = new_client(world, 0);
    say(client, "ADDJOB q body 0 RETRY 600\r\nGETJOB FROM q\r\n");
    read_until(client, "body\r\n", answer, sizeof(answer));
    say(client, "GETJOB FROM q\r\n");

    read_until(client, "body\r\n", answer, sizeof(answer));
    assert_clean_shutdown(world, SIGTERM);
}

static void the_event_log_of_each_cluster_ends_with_what_is_left(void **state)
{
    struct daemon_fixture *world = *state;
    char path[96], log[8192], expected[2][128], answer[64], *at = log;

    START(world, "--port", "0", "--control", "0", "--log", path_in(world, "log", path, sizeof(path)));
    for (int i = 0; i < 2; i++) {
        int client = new_client(world, 0);

        say(client, i == 0 ? "ADDJOB one body 0\r\n" : "ADDJOB two body 0\r\n");
        read_until(client, "\r\n", answer, sizeof(answer));
        snprintf(expected[i], sizeof(expected[i]), " why leftover %.40s: the job is queued on A, ",
                 answer + 1);
        if (i == 0)
            assert_roundtrip(connect_port(world, world->control), "new", "+OK\r\n");
    }
    assert_clean_shutdown(world, SIGTERM);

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

static void the_ready_line_is_written_to_ready_fd(void **state)
{
    struct daemon_fixture *world = *state;
    char number[16], ready[4096], rest[16];
    int ends[2];

    assert_int_equal(pipe(ends), 0);
    fcntl(ends[0], F_SETFD, FD_CLOEXEC);
    snprintf(number, sizeof(number), "%d", ends[1]);
    start_process(world, (const char *const[]){"--port", "0", "--ready-fd", number, NULL});
    close(ends[1]);

    read_until(ends[0], NULL, ready, sizeof(ready));
    assert_memory_equal(ready, "{\"nodes\": [", 11);
    assert_string_equal(strchr(ready, '\n'), "\n");
    kill(world->pid, SIGTERM);
    read_until(world->out, NULL, rest, sizeof(rest));
    assert_string_equal(rest, "");
    close(ends[0]);
}

static void the_pidfile_exists_while_the_daemon_runs(void **state)
{
    struct daemon_fixture *world = *state;
    char path[96], number[32], expected[32];
    FILE *older = fopen(path_in(world, "pid", path, sizeof(path)), "w");

    fputs("4194303\n", older); /* of a daemon that was killed; no number is longer */
    fclose(older);
    START(world, "--port", "0", "--pidfile", path);
    snprintf(expected, sizeof(expected), "%d\n", (int)world->pid);
    assert_true(read_file(path, number, sizeof(number)));
    assert_string_equal(number, expected);
    assert_clean_shutdown(world, SIGTERM);

    assert_int_not_equal(access(path, F_OK), 0);
}

/* With --exit-with-parent the daemon ends even if this test fails. */
static void daemonize_returns_when_the_nodes_are_ready(void **state)
{
    struct daemon_fixture *world = *state;
    char path[96], number[32], ready[4096], err[4096];

    path_in(world, "pid", path, sizeof(path));
    start_process(world, (const char *const[]){"--port", "0", "--daemonize", "--pidfile", path,
                                               "--exit-with-parent", NULL});
    read_until(world->out, NULL, ready, sizeof(ready));
    read_ports(world, ready);
    assert_int_equal(end_of(world, err, sizeof(err)), 0);
    assert_string_equal(err, "");
    say(new_client(world, 0), "PING\r\n");
    assert_reply(world->clients[0], "+PONG\r\n");

    assert_true(read_file(path, number, sizeof(number)));
    assert_int_equal(getsid(atoi(number)), atoi(number)); /* so it outlives the terminal */
    kill(atoi(number), SIGTERM);
    assert_end(world->clients[0]);
    assert_int_not_equal(access(path, F_OK), 0);
}

static void daemonize_reports_an_error_at_the_start(void **state)
{
    struct daemon_fixture *world = *state;
    char path[96], err[4096];

    path_in(world, "no/such", path, sizeof(path));
    start_process(world, (const char *const[]){"--port", "0", "--daemonize", "--log", path, NULL});

    assert_int_equal(end_of(world, err, sizeof(err)), 1);
    assert_non_null(strstr(err, path));
}

/* Starts a daemon from a child process, which is its parent. */
static pid_t start_by_another(int out)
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

static void with_parent_ends_the_daemon_with_its_parent(void **state)
{
    char ready[4096], rest[16];
    int ends[2];
    pid_t parent;

    assert_int_equal(pipe2(ends, O_CLOEXEC), 0);
    parent = start_by_another(ends[1]);
    close(ends[1]);
    read_until(ends[0], "\n", ready, sizeof(ready));
    kill(parent, SIGKILL);
    waitpid(parent, NULL, 0);

    read_until(ends[0], NULL, rest, sizeof(rest));
    assert_string_equal(rest, "");
    close(ends[0]);
}

/* Ctrl-C signals the tests and the daemon that they have started. */
static void with_parent_leaves_ctrl_c_to_the_parent(void **state)
{
    struct daemon_fixture *world = *state;

    START(world, "--port", "0", "--exit-with-parent");
    kill(world->pid, SIGINT);

    say(new_client(world, 0), "PING\r\n");
    assert_reply(world->clients[0], "+PONG\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

/* The parent may have ended before the daemon could look for it. */
static void with_parent_ends_the_daemon_if_nobody_reads_its_ports(void **state)
{
    int ends[2], status;
    pid_t daemon;

    assert_int_equal(pipe2(ends, O_CLOEXEC), 0);
    close(ends[0]);
    daemon = fork();
    if (daemon == 0) {
        dup2(ends[1], STDOUT_FILENO);
        execl(MOCKD, MOCKD, "--port", "0", "--exit-with-parent", NULL);
        _exit(127);
    }
    close(ends[1]);

    assert_int_equal(waitpid(daemon, &status, 0), daemon);
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) == 1);
}

/* Only --exit-with-parent would end it. The command returns when the daemon is in the background. */
static void a_daemon_serves_though_nobody_reads_its_ports(void **state)
{
    struct daemon_fixture *world = *state;
    char port[16], path[96], fd[16], pid[32], err[4096];
    int ends[2], client;

    assert_int_equal(pipe(ends), 0);
    close(ends[0]);
    snprintf(fd, sizeof(fd), "%d", ends[1]);
    snprintf(port, sizeof(port), "%s", own_ports());
    start_process(world, (const char *const[]){"--port", port, "--daemonize", "--ready-fd", fd, "--pidfile",
                                               path_in(world, "pid", path, sizeof(path)), NULL});
    close(ends[1]);
    assert_int_equal(end_of(world, err, sizeof(err)), 0);
    assert_string_equal(err, "");
    client = connect_port(world, atoi(port));
    assert_true(read_file(path, pid, sizeof(pid)));
    assert_roundtrip(client, "PING", "+PONG\r\n");
    kill(atoi(pid), SIGTERM);
    assert_end(client);
}

/* Each client needs a descriptor. */
static void a_daemon_opens_as_many_files_as_it_may(void **state)
{
    struct daemon_fixture *world = *state;
    struct rlimit before, few, own;

    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    few = (struct rlimit){before.rlim_max / 2, before.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &few), 0);
    START(world, "--port", "0");
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
    assert_int_equal(prlimit(world->pid, RLIMIT_NOFILE, NULL, &own), 0);
    assert_int_equal(own.rlim_cur, before.rlim_max);
    assert_clean_shutdown(world, SIGTERM);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DAEMON_TEST(nodes_can_meet_at_each_address_they_listen_at),
        DAEMON_TEST(sigint_ends_the_daemon),
        DAEMON_TEST(sighup_ends_the_daemon),
        DAEMON_TEST(nohup_protects_the_daemon_from_sighup),
        DAEMON_TEST(the_same_seed_gives_the_same_ids),
        DAEMON_TEST(the_seed_is_reported_if_it_repeats_the_run),
        DAEMON_TEST(the_line_of_json_names_every_address),
        DAEMON_TEST(every_port_is_at_ipv6_too),
        DAEMON_TEST(an_optional_address_may_come_first),
        DAEMON_TEST(the_daemon_listens_only_at_the_addresses_of_bind),
        DAEMON_TEST(the_control_port_and_the_page_have_addresses_of_their_own),
        DAEMON_TEST(speed_makes_time_pass_faster),
        DAEMON_TEST(the_event_log_of_each_cluster_ends_with_what_is_left),
        DAEMON_TEST(the_ready_line_is_written_to_ready_fd),
        DAEMON_TEST(the_pidfile_exists_while_the_daemon_runs),
        DAEMON_TEST(daemonize_returns_when_the_nodes_are_ready),
        DAEMON_TEST(daemonize_reports_an_error_at_the_start),
        DAEMON_TEST(with_parent_ends_the_daemon_with_its_parent),
        DAEMON_TEST(with_parent_leaves_ctrl_c_to_the_parent),
        DAEMON_TEST(a_daemon_serves_though_nobody_reads_its_ports),
        DAEMON_TEST(a_daemon_opens_as_many_files_as_it_may),
        DAEMON_TEST(with_parent_ends_the_daemon_if_nobody_reads_its_ports),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
