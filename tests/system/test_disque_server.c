/* SPDX-License-Identifier: MIT */
/* mockd under the name disque-server: its command line, configuration file and log. */
#include "mockd/base/bytes.h"
#include "mockd/server/host_time.h"
#include "tests/support/daemon.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <limits.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

static int set_up(void **state)
{
    int rc = daemon_setup(state);
    struct daemon_fixture *world = *state;

    world->program = DISQUE_SERVER;
    return rc != 0 || chdir(world->dir) != 0;
}

static int tear_down(void **state)
{
    return chdir("/") != 0 || daemon_teardown(state) != 0;
}

static void write_file(const char *path, const char *text)
{
    FILE *file = fopen(path, "w");

    assert_non_null(file);
    fputs(text, file);
    fclose(file);
}

static void assert_file_is(const char *path, const char *expected)
{
    char text[4096];

    assert_true(read_file(path, text, sizeof(text)));
    assert_string_equal(text, expected);
}

/* Starts a server at a free port, and returns a connection to it. */
static int start_server(struct daemon_fixture *world, const char *const *words)
{
    const char *all[20] = {0};
    char port[16], log[4096];
    int count = 0, number = free_ports(1);

    for (; words[count] != NULL; count++)
        all[count] = words[count];
    snprintf(port, sizeof(port), "%d", number);
    all[count++] = "--port";
    all[count++] = port;
    start_process(world, all);
    read_until(world->out, "The server is now ready to accept connections on port ", log, sizeof(log));
    return connect_port(world, number);
}

#define START_SERVER(world, ...) start_server(world, (const char *const[]){__VA_ARGS__, NULL})

static void assert_shows(int client, const char *name, const char *value)
{
    char line[128], expected[256];

    snprintf(line, sizeof(line), "CONFIG GET %s", name);
    snprintf(expected, sizeof(expected), "*2\r\n$%zu\r\n%s\r\n$%zu\r\n%s\r\n", strlen(name), name,
             strlen(value), value);
    assert_roundtrip(client, line, expected);
}

static void it_listens_at_its_port(void **state)
{
    struct daemon_fixture *world = *state;
    char port[16], ready[64], log[4096];
    int number = free_ports(1);

    snprintf(port, sizeof(port), "%d", number);
    snprintf(ready, sizeof(ready), "The server is now ready to accept connections on port %d\n", number);
    start_process(world, (const char *const[]){"--port", port, "--bind", "127.0.0.1", NULL});
    read_until(world->out, ready, log, sizeof(log));

    assert_non_null(strstr(log, " # Server started, Disque version 1.0-rc1\n"));
    assert_roundtrip(connect_port(world, number), "PING", "+PONG\r\n");
    assert_shows(world->clients[0], "port", port);
    assert_shows(world->clients[0], "bind", "127.0.0.1");
    assert_clean_shutdown(world, SIGTERM);
}

static void it_listens_at_each_of_its_addresses_or_at_all(void **state)
{
    struct daemon_fixture *world = *state;
    char port[16], log[4096];

    if (!has_v6())
        skip();
    for (int has_bind = 0; has_bind < 2; has_bind++) {
        int number = free_ports(1);

        snprintf(port, sizeof(port), "%d", number);
        start_process(world, (const char *const[]){"--port", port, has_bind ? "--bind" : NULL, "localhost",
                                                   "::1", NULL});
        read_until(world->out, "now ready", log, sizeof(log));

        assert_roundtrip(connect_port(world, number), "PING", "+PONG\r\n");
        assert_roundtrip(connect_v6_port(world, number), "PING", "+PONG\r\n");
        assert_shows(connect_port(world, number), "bind", has_bind ? "localhost ::1" : "");
        assert_clean_shutdown(world, SIGTERM);
    }
}

static void it_listens_at_a_unix_socket_too(void **state)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = "disque.sock"};
    struct daemon_fixture *world = *state;
    int left = socket(AF_UNIX, SOCK_STREAM, 0);

    assert_int_equal(bind(left, (struct sockaddr *)&address, sizeof(address)), 0);
    close(left); /* as a server that was killed */
    START_SERVER(world, "--unixsocket", "disque.sock", "--unixsocketperm", "755");

    assert_roundtrip(connect_to(world, (struct sockaddr *)&address, sizeof(address)), "PING", "+PONG\r\n");
    assert_clean_shutdown(world, SIGTERM);
    assert_int_equal(access("disque.sock", F_OK), -1);
}

static void options_override_the_configuration_file(void **state)
{
    struct daemon_fixture *world = *state;
    int client;

    write_file("my.conf", "# of mine\ntimeout 5\nhz 20\naof-enqueue-jobs-once no\n");
    client = START_SERVER(world, "my.conf", "--timeout", "6");

    assert_shows(client, "timeout", "6");
    assert_shows(client, "hz", "20");
    assert_clean_shutdown(world, SIGTERM);
}

static void the_configuration_can_come_from_standard_input(void **state)
{
    struct daemon_fixture *world = *state;
    int client;

    write_file("text", "requirepass \"open sesame\"\n");
    world->in = open("text", O_RDONLY | O_CLOEXEC);
    client = START_SERVER(world, "-");
    close(world->in);

    assert_roundtrip(client, "PING", "-NOAUTH Authentication required.\r\n");
    assert_roundtrip(client, "AUTH 'open sesame'", "+OK\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

static void errors_are_those_of_disque_server(void **state)
{
    static const struct {
        const char *words[6];
        const char *err;
    } rows[] = {
        {{"--frob", "1"}, "Unsupported parameter or invalid value in the configuration: frob \"1\" \n"},
        {{"bad.conf"}, "Unsupported parameter or invalid value in the configuration: appendonly maybe\n"},
        {{"--hz", "10", "--port", "70000"},
         "Unsupported parameter or invalid value in the configuration: port \"70000\" \n"},
        {{"--aof-enqueue-jobs-once", "yes"}, "aof-enqueue-jobs-once \"yes\""},
        {{"no.conf"}, "Fatal error, can't open config file 'no.conf'\n"},
        {{"--dir", "no/such"}, "Can't chdir to 'no/such': No such file or directory\n"},
        {{"--port", "55536"}, "55535"},
        {{"--bind", "192.0.2.1", "127.0.0.1", "--port", "55535"}, "192.0.2.1 port 55535: "},
        {{"--nodes", "0"}, "--nodes"},
        {{"--nodes"}, "--nodes"},
        {{"--cluster-config-file", "no/such"}, "no/such: No such file or directory\n"},
        {{"--logfile", "no/such"}, "no/such: No such file or directory\n"},
        {{"--unixsocket", "bad.conf"}, "cannot listen on bad.conf: Address already in use\n"},
    };
    struct daemon_fixture *world = *state;
    char err[4096];

    write_file("bad.conf", "hz 10\n# then\nappendonly maybe");
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        start_process(world, rows[i].words);
        assert_int_equal(end_of(world, err, sizeof(err)), 1);
        assert_non_null(strstr(err, rows[i].err));
    }
}

static void files_are_in_the_configured_directory(void **state)
{
    struct daemon_fixture *world = *state;
    char id[128], again[128], job[128];
    int client;

    mkdir("data", 0777);
    for (int i = 0; i < 2; i++) {
        client = START_SERVER(world, "--dir", "data", "--appendonly", "yes", "--appendfilename", "a.aof",
                              "--cluster-config-file", "n.conf");
        say(client, "CLUSTER MYID\r\n");
        read_until(client, "\n", i == 0 ? id : again, sizeof(id));
        say(client, "ADDJOB q body 0\r\n");
        read_until(client, "\r\n", job, sizeof(job));
        assert_clean_shutdown(world, SIGTERM);
    }

    assert_string_equal(id, again);
    assert_int_equal(access("data/a.aof", F_OK), 0);
    assert_int_equal(access("data/n.conf", F_OK), 0);
}

static int port_of(int client)
{
    struct sockaddr_in address;
    socklen_t size = sizeof(address);

    assert_int_equal(getpeername(client, (struct sockaddr *)&address, &size), 0);
    return ntohs(address.sin_port);
}

static void a_rewrite_keeps_the_file_as_it_was_written(void **state)
{
    struct daemon_fixture *world = *state;
    char expected[512];
    int client;

    mkdir("data", 0777);
    write_file("my.conf", "# of mine\nhz 10\ndir ./data\n");
    client = START_SERVER(world, "my.conf");
    assert_roundtrip(client, "CONFIG SET hz 20", "+OK\r\n");
    assert_roundtrip(client, "CONFIG SET timeout 30", "+OK\r\n");
    assert_roundtrip(client, "CONFIG REWRITE", "+OK\r\n");
    assert_clean_shutdown(world, SIGTERM);

    snprintf(expected, sizeof(expected),
             "# of mine\ntimeout \"30\"\nhz \"20\"\nport \"%d\"\ndir \"%s/data\"\n", port_of(client),
             world->dir);
    assert_file_is("my.conf", expected);
}

static void info_shows_the_process_id_and_the_configuration_file(void **state)
{
    struct daemon_fixture *world = *state;
    char expected[128], info[2048];
    int client;

    write_file("my.conf", "hz 10\n");
    client = START_SERVER(world, "my.conf");
    say(client, "INFO server\r\n");
    snprintf(expected, sizeof(expected), "config_file:%s/my.conf\r\n", world->dir);
    read_until(client, expected, info, sizeof(info));
    assert_non_null(strstr(info, expected));

    snprintf(expected, sizeof(expected), "\r\nprocess_id:%d\r\n", (int)world->pid);
    assert_non_null(strstr(info, expected));
    assert_clean_shutdown(world, SIGTERM);
}

static void daemonize_works_as_in_disque_server(void **state)
{
    struct daemon_fixture *world = *state;
    char pid[16], log[4096], err[4096], port[16];
    int client, number = free_ports(1);

    snprintf(port, sizeof(port), "%d", number);
    start_process(world,
                  (const char *const[]){"--daemonize", "yes", "--port", port, "--pidfile", "pid", NULL});
    read_until(world->out, NULL, log, sizeof(log));
    assert_string_equal(log, ""); /* there is no other place for its log */
    assert_int_equal(end_of(world, err, sizeof(err)), 0);
    client = connect_port(world, number);
    say(client, "SHUTDOWN\r\n");
    assert_end(client);

    start_process(world, (const char *const[]){"--daemonize", "yes", "--pidfile", "pid", "--logfile", "log",
                                               "--port", port, NULL});
    assert_int_equal(end_of(world, err, sizeof(err)), 0);
    client = connect_port(world, number);
    assert_roundtrip(client, "PING", "+PONG\r\n");
    assert_true(read_file("pid", pid, sizeof(pid)));
    kill((pid_t)atoi(pid), SIGTERM);
    assert_end(client);

    assert_true(read_file("log", log, sizeof(log)));
    assert_memory_equal(log, pid, strlen(pid) - 1);
    assert_non_null(strstr(log, ":P "));
    assert_non_null(strstr(log, " * The server is now ready to accept connections on port "));
}

static void only_a_server_in_the_background_writes_its_pidfile(void **state)
{
    struct daemon_fixture *world = *state;

    START_SERVER(world, "--pidfile", "pid");

    assert_int_equal(access("pid", F_OK), -1);
    assert_clean_shutdown(world, SIGTERM);
}

static void sighup_is_ignored(void **state)
{
    struct daemon_fixture *world = *state;
    int client = START_SERVER(world, "--hz", "10");

    kill(world->pid, SIGHUP);

    assert_roundtrip(client, "PING", "+PONG\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

static void options_of_mockd_are_accepted(void **state)
{
    struct daemon_fixture *world = *state;
    char ready[4096], number[16];
    int ends[2];

    assert_int_equal(pipe(ends), 0);
    fcntl(ends[0], F_SETFD, FD_CLOEXEC);
    snprintf(number, sizeof(number), "%d", ends[1]);
    write_file("my.conf", "appendonly yes\n");
    start_process(world, (const char *const[]){"my.conf", "--nodes", "3", "--control", "0", "--web", "0",
                                               "--ready-fd", number, "--port", "0", NULL});
    close(ends[1]);
    read_until(ends[0], "\n", ready, sizeof(ready));
    read_ports(world, ready);

    connect_port(world, world->web);
    assert_roundtrip(connect_port(world, world->control), "crash B", "+OK\r\n");
    assert_roundtrip(new_client(world, 2), "CONFIG REWRITE", "+OK\r\n");
    assert_int_equal(access("C/nodes.conf", F_OK), 0);
    assert_file_is("my.conf", "appendonly yes\n");
    close(ends[0]);
    assert_clean_shutdown(world, SIGTERM);
}

enum { PORTS_AFTER_NEW = 3 };

/* Starts a server with a control port, and returns a connection to that port. The ports after its own are
 * free for the nodes that `new` adds. */
static int start_controlled(struct daemon_fixture *world, const char *const *words)
{
    static const char *const always[] = {"--control", "0",   "--ready-fd", "1",
                                         "--logfile", "log", "--bind",     "127.0.0.1"};
    const char *all[24] = {0};
    char port[16], ready[4096];
    int count = 0;

    if (words[0][0] != '-')
        all[count++] = *words++;
    for (size_t i = 0; i < ARRAY_LEN(always); i++)
        all[count++] = always[i];
    snprintf(port, sizeof(port), "%d", free_ports(PORTS_AFTER_NEW));
    all[count++] = "--port";
    for (all[count++] = port; *words != NULL; words++)
        all[count++] = *words;
    start_process(world, all);
    read_until(world->out, "\n", ready, sizeof(ready));
    read_ports(world, ready);
    return connect_port(world, world->control);
}

#define START_CONTROLLED(world, ...) start_controlled(world, (const char *const[]){__VA_ARGS__, NULL})

static void unix_socket_reopens_with_its_node(void **state)
{
    static const char *const steps[][2] = {
        {"crash A", "restart A"}, {"refuse A", "accept A"}, {"ignore A", "accept A"}};
    struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = "disque.sock"};
    struct daemon_fixture *world = *state;
    int control = START_CONTROLLED(world, "--unixsocket", "disque.sock");

    for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
        int refused = socket(AF_UNIX, SOCK_STREAM, 0);

        assert_roundtrip(control, steps[i][0], "+OK\r\n");
        assert_int_equal(connect(refused, (struct sockaddr *)&address, sizeof(address)), -1);
        close(refused);
        assert_roundtrip(control, steps[i][1], "+OK\r\n");
        assert_roundtrip(connect_to(world, (struct sockaddr *)&address, sizeof(address)), "PING",
                         "+PONG\r\n");
    }
    assert_clean_shutdown(world, SIGTERM);
    assert_int_equal(access("disque.sock", F_OK), -1);
}

static void add_job(struct daemon_fixture *world)
{
    char reply[64];

    say(new_client(world, 0), "ADDJOB q body 0\r\n");
    read_until(world->clients[world->client_count - 1], "\n", reply, sizeof(reply));
    assert_memory_equal(reply, "+D-", 3);
}

static void the_log_is_appended_to_its_file(void **state)
{
    static const char earlier[] = "of an earlier server\n";
    struct daemon_fixture *world = *state;
    char log[4096];

    write_file("log", earlier);
    START_CONTROLLED(world, "--hz", "20");
    assert_clean_shutdown(world, SIGTERM);

    assert_true(read_file("log", log, sizeof(log)));
    assert_memory_equal(log, earlier, strlen(earlier));
    assert_non_null(strstr(log, "bye bye"));
}

static void new_empties_the_files_in_the_current_directory(void **state)
{
    struct daemon_fixture *world = *state;
    char before[256] = "", after[256] = "";
    int control;

    for (int run = 0; run < 2; run++) {
        unlink("nodes.conf");
        control = START_CONTROLLED(world, "--appendonly", "yes", "--hz", "20");
        add_job(world);
        assert_true(read_file("nodes.conf", before, sizeof(before)));
        assert_roundtrip(control, "new 1 config.timeout=7", "+OK\r\n");
        assert_file_is("disque.aof", "");
        assert_roundtrip(new_client(world, 0), "QLEN q", ":0\r\n");
        assert_shows(new_client(world, 0), "timeout", "7");
        assert_shows(new_client(world, 0), "hz", "20");
        assert_roundtrip(control, "new", "+OK\r\n");
        assert_roundtrip(control, "new 1", "+OK\r\n");
        assert_shows(new_client(world, 0), "timeout", "0");
        assert_roundtrip(control, "new 1 seed=99", "+OK\r\n");
        assert_true(read_file("nodes.conf", after, sizeof(after)));
        assert_memory_not_equal(after, before, 40); /* the node's ID */
        assert_clean_shutdown(world, SIGTERM);
    }
}

static void jobs_added_after_new_survive_a_restart(void **state)
{
    struct daemon_fixture *world = *state;
    char info[4096];

    assert_roundtrip(START_CONTROLLED(world, "--appendonly", "yes"), "new", "+OK\r\n");
    add_job(world);
    assert_clean_shutdown(world, SIGTERM);

    START_CONTROLLED(world, "--appendonly", "yes");
    say(new_client(world, 0), "INFO jobs\r\n");
    read_until(world->clients[world->client_count - 1], "registered_jobs:1\r\n", info, sizeof(info));
    assert_clean_shutdown(world, SIGTERM);
}

static void new_keeps_the_files_of_an_earlier_server(void **state)
{
    struct daemon_fixture *world = *state;
    char before[4096], id[4096], after[4096];

    START_CONTROLLED(world, "--appendonly", "yes");
    add_job(world);
    assert_clean_shutdown(world, SIGTERM);
    assert_true(read_file("disque.aof", before, sizeof(before)));
    assert_true(read_file("nodes.conf", id, sizeof(id)));

    assert_error(START_CONTROLLED(world, "--appendonly", "no"), "new", "ERR", "nodes.conf");
    assert_clean_shutdown(world, SIGTERM);
    assert_true(read_file("nodes.conf", after, sizeof(after)));
    assert_memory_equal(after, id, 40);

    unlink("nodes.conf");
    assert_error(START_CONTROLLED(world, "--appendonly", "yes"), "new", "ERR", "append-only file");
    assert_clean_shutdown(world, SIGTERM);
    unlink("nodes.conf");
    assert_roundtrip(START_CONTROLLED(world, "--appendonly", "no"), "new", "+OK\r\n");
    assert_clean_shutdown(world, SIGTERM);
    assert_file_is("disque.aof", before);
}

/* Each has its own nodes.conf. */
static void two_servers_cannot_share_an_append_only_file(void **state)
{
    struct daemon_fixture *world = *state,
                          other = {.program = world->program, .in = -1, .out = -1, .err = -1};
    char before[4096], text[4096], port[16];

    START_CONTROLLED(world, "--appendonly", "yes");
    add_job(world);
    assert_true(read_file("disque.aof", before, sizeof(before)));
    snprintf(port, sizeof(port), "%d", free_ports(1));
    start_process(&other, (const char *const[]){"--port", port, "--cluster-config-file", "other.conf",
                                                "--appendonly", "yes", NULL});
    assert_int_equal(end_of(&other, text, sizeof(text)), 1);
    assert_non_null(strstr(text, "another server uses its append-only file"));

    start_process(&other, (const char *const[]){"--port", port, "--cluster-config-file", "other.conf", NULL});
    read_until(other.out, "ready to accept", text, sizeof(text));
    assert_error(connect_port(&other, atoi(port)), "CONFIG SET appendonly yes", "ERR", "AOF");
    assert_clean_shutdown(&other, SIGTERM);
    assert_file_is("disque.aof", before);
    close_streams(&other);
    assert_clean_shutdown(world, SIGTERM);
}

static void new_can_have_more_nodes_than_the_server_was_started_with(void **state)
{
    struct daemon_fixture *world = *state;
    int control;

    write_file("my.conf", "timeout 5\n");
    control = START_CONTROLLED(world, "my.conf", "--hz", "20");
    assert_roundtrip(control, "new 3", "+OK\r\n");
    assert_shows(new_client(world, 0), "timeout", "5");
    assert_shows(new_client(world, 0), "hz", "20");
    assert_roundtrip(control, "check converged within 10s", "+OK\r\n");
    assert_int_equal(access("A", F_OK), -1);
    assert_roundtrip(control, "new 1", "+OK\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

static void new_is_refused_in_a_configured_directory(void **state)
{
    struct daemon_fixture *world = *state;

    assert_int_equal(mkdir("data", 0755), 0);
    assert_roundtrip(START_CONTROLLED(world, "--dir", "data"), "new",
                     "-ERR `new` would delete the files in --dir\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

/* With a bus, IDs are random: nodes of other machines may have the same port. */
static void without_a_bus_the_port_decides_the_node_id(void **state)
{
    struct daemon_fixture *world = *state;
    int first = free_ports(2);
    char ids[3][128];

    for (int i = 0; i < 3; i++) {
        int number = first + i % 2;
        char port[16], file[16], log[4096];

        snprintf(port, sizeof(port), "%d", number);
        snprintf(file, sizeof(file), "nodes.%d", i);
        start_process(
            world, (const char *const[]){"--port", port, "--bus", "no", "--cluster-config-file", file, NULL});
        read_until(world->out, "ready to accept", log, sizeof(log));
        say(connect_port(world, number), "CLUSTER MYID\r\n");
        read_until(world->clients[i], "\n", ids[i], sizeof(ids[i]));
        assert_clean_shutdown(world, SIGTERM);
    }

    assert_string_not_equal(ids[0], ids[1]);
    assert_string_equal(ids[0], ids[2]);
}

static void version_is_that_of_disque_server(void **state)
{
    static const char *const words[] = {"-v", "--version"}, *const helps[] = {"-h", "--help"};
    struct daemon_fixture *world = *state;
    char text[4096], err[4096];

    for (int i = 0; i < 2; i++) {
        start_process(world, (const char *const[]){words[i], NULL});
        read_until(world->out, NULL, text, sizeof(text));
        assert_memory_equal(text, "Disque server v=1.0-rc1 ", 24);
        assert_int_equal(end_of(world, err, sizeof(err)), 0);
        start_process(world, (const char *const[]){helps[i], NULL});
        assert_int_equal(end_of(world, err, sizeof(err)), 1);
        assert_memory_equal(err, "Usage: ./disque-server [/path/to/disque.conf] [options]\n", 56);
    }
}

#define SERVER_TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        SERVER_TEST(it_listens_at_its_port),
        SERVER_TEST(it_listens_at_each_of_its_addresses_or_at_all),
        SERVER_TEST(it_listens_at_a_unix_socket_too),
        SERVER_TEST(unix_socket_reopens_with_its_node),
        SERVER_TEST(options_override_the_configuration_file),
        SERVER_TEST(the_configuration_can_come_from_standard_input),
        SERVER_TEST(errors_are_those_of_disque_server),
        SERVER_TEST(files_are_in_the_configured_directory),
        SERVER_TEST(a_rewrite_keeps_the_file_as_it_was_written),
        SERVER_TEST(info_shows_the_process_id_and_the_configuration_file),
        SERVER_TEST(daemonize_works_as_in_disque_server),
        SERVER_TEST(only_a_server_in_the_background_writes_its_pidfile),
        SERVER_TEST(sighup_is_ignored),
        SERVER_TEST(options_of_mockd_are_accepted),
        SERVER_TEST(the_log_is_appended_to_its_file),
        SERVER_TEST(new_empties_the_files_in_the_current_directory),
        SERVER_TEST(jobs_added_after_new_survive_a_restart),
        SERVER_TEST(new_keeps_the_files_of_an_earlier_server),
        SERVER_TEST(two_servers_cannot_share_an_append_only_file),
        SERVER_TEST(new_can_have_more_nodes_than_the_server_was_started_with),
        SERVER_TEST(new_is_refused_in_a_configured_directory),
        SERVER_TEST(without_a_bus_the_port_decides_the_node_id),
        SERVER_TEST(version_is_that_of_disque_server),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
