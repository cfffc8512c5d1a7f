/* SPDX-License-Identifier: MIT */
/* The command line of mockd, and its error messages. */
#include "mockd/base/bytes.h"
#include "tests/support/daemon.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

/* Returns a free port that a node can have; the system also chooses higher ones. */
static int take_a_port(struct daemon_fixture *world)
{
    struct sockaddr_in address;
    socklen_t size = sizeof(address);

    do {
        int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

        address = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
        world->clients[world->client_count++] = fd;
        assert_int_equal(bind(fd, (struct sockaddr *)&address, size), 0);
        assert_int_equal(listen(fd, 1), 0);
        assert_int_equal(getsockname(fd, (struct sockaddr *)&address, &size), 0);
    } while (ntohs(address.sin_port) > NODE_PORT_MAX);
    return ntohs(address.sin_port);
}

static void a_port_in_use_is_named(void **state)
{
    struct daemon_fixture *world = *state;
    char port[16], expected[64], err[4096];

    snprintf(port, sizeof(port), "%d", take_a_port(world));
    snprintf(expected, sizeof(expected), "127.0.0.1 port %s", port);
    start_process(world, (const char *const[]){"--port", port, NULL});

    assert_int_equal(end_of(world, err, sizeof(err)), 1);
    assert_non_null(strstr(err, expected));
    assert_non_null(strstr(err, "in use"));
}

/* Returns a free port above those that a node with a cluster bus can have. */
static int find_high_port(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};

    for (int port = 61000 + getpid() % 4000; port < 65535; port++) {
        int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), rc;

        address.sin_port = htons((uint16_t)port);
        rc = bind(fd, (struct sockaddr *)&address, sizeof(address));
        close(fd);
        if (rc == 0)
            return port;
    }
    fail_msg("no free port");
    return 0;
}

static void a_node_without_a_cluster_bus_may_have_any_port(void **state)
{
    struct daemon_fixture *world = *state;
    int number = find_high_port();
    char port[16], err[4096];

    snprintf(port, sizeof(port), "%d", number);
    START(world, "--port", port, "--bus", "no", "--joined", "no");
    assert_int_equal(world->ports[0], number);
    assert_roundtrip(new_client(world, 0), "PING", "+PONG\r\n");
    assert_clean_shutdown(world, SIGTERM);

    start_process(world, (const char *const[]){"--port", port, "--bus", "yes", NULL});
    assert_int_equal(end_of(world, err, sizeof(err)), 2);
    assert_non_null(strstr(err, "--bus no"));
}

/* No machine has the address 192.0.2.1 (RFC 5737). */
static void an_address_of_another_machine_is_named(void **state)
{
    struct daemon_fixture *world = *state;
    char err[4096];

    start_process(world, (const char *const[]){"--port", "0", "--bind", "127.0.0.1,192.0.2.1", NULL});
    assert_int_equal(end_of(world, err, sizeof(err)), 1);
    assert_non_null(strstr(err, "cannot listen on 192.0.2.1 port"));
    start_process(world, (const char *const[]){"--port", "0", "--bind", "-192.0.2.1", NULL});
    assert_int_equal(end_of(world, err, sizeof(err)), 1);
    assert_non_null(strstr(err, "cannot listen on 192.0.2.1 port 0: address not available"));

    start_process(world, (const char *const[]){"--port", "0", "--bind", "127.0.0.1,no:where", NULL});
    assert_int_equal(end_of(world, err, sizeof(err)), 1);
    assert_non_null(strstr(err, "cannot listen on no:where port 0: "));

    START(world, "--port", "0", "--bind", "localhost,-192.0.2.1");
    assert_roundtrip(new_client(world, 0), "PING", "+PONG\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

static void the_announced_host_is_what_clients_are_told(void **state)
{
    struct daemon_fixture *world = *state;
    static const char *const wrong[] = {"two words", "localhost:7711", "[::1]:7711"};
    char expected[64], got[1024], err[4096];
    int client;

    START(world, "--port", "0", "--bind", "0.0.0.0", "--announce", "cluster.example", "--nodes", "2");
    snprintf(expected, sizeof(expected), "$15\r\ncluster.example\r\n$5\r\n%d\r\n", world->ports[1]);
    say(new_client(world, 0), "HELLO\r\n");
    read_until(world->clients[0], expected, got, sizeof(got));
    snprintf(expected, sizeof(expected), " cluster.example:%d ", world->ports[1]);
    say(world->clients[0], "CLUSTER NODES\r\n");
    read_until(world->clients[0], expected, got, sizeof(got));
    assert_clean_shutdown(world, SIGTERM);

    START(world, "--port", "0", "--announce", "::1", "--nodes", "2");
    snprintf(expected, sizeof(expected), "$3\r\n::1\r\n$5\r\n%d\r\n", world->ports[1]);
    client = new_client(world, 0);
    say(client, "HELLO\r\n");
    read_until(client, expected, got, sizeof(got));
    assert_clean_shutdown(world, SIGTERM);

    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        start_process(world, (const char *const[]){"--announce", wrong[i], NULL});
        assert_int_equal(end_of(world, err, sizeof(err)), 2);
        assert_non_null(strstr(err, "without a port"));
    }
}

static void files_that_cannot_be_written_are_named(void **state)
{
    static const char *const options[] = {"--log", "--pidfile"};
    struct daemon_fixture *world = *state;

    for (size_t i = 0; i < ARRAY_LEN(options); i++) {
        char path[96], err[4096];

        path_in(world, "no/such", path, sizeof(path));
        start_process(world, (const char *const[]){"--port", "0", options[i], path, NULL});
        assert_int_equal(end_of(world, err, sizeof(err)), 1);
        assert_non_null(strstr(err, path));
        assert_non_null(strstr(err, "No such file or directory"));
    }
}

static void an_output_replaces_no_other_file(void **state)
{
    static const char *const options[] = {"--log", "--pidfile", "--record"};
    static const struct bytes files[] = {{"12 eggs\n", 8}, {"\0\0\0 ftypisom", 12}, {"0.1 1.0\n", 8}};
    struct daemon_fixture *world = *state;
    char path[96], text[4096];
    path_in(world, "mine", path, sizeof(path));
    for (size_t i = 0; i < ARRAY_LEN(options) * ARRAY_LEN(files); i++) {
        struct bytes content = files[i % ARRAY_LEN(files)];
        FILE *file = fopen(path, "w");

        fwrite(content.data, 1, content.size, file);
        fclose(file);
        start_process(world, (const char *const[]){"--port", "0", options[i / ARRAY_LEN(files)], path, NULL});
        assert_int_equal(end_of(world, text, sizeof(text)), 1);
        assert_non_null(strstr(text, path));
        assert_true(read_file(path, text, sizeof(text)));
        assert_memory_equal(text, content.data, content.size);
    }
}

/* Somebody has put another file there since the start. The error comes after the line of JSON, which may go
 * to standard error. */
static void a_recording_that_cannot_be_saved_is_an_error(void **state)
{
    struct daemon_fixture *world = *state;
    char path[96], expected[256], err[4096];
    FILE *file;

    start_process(world, (const char *const[]){"--port", "0", "--ready-fd", "2", "--record",
                                               path_in(world, "mine.scn", path, sizeof(path)), NULL});
    read_until(world->err, "}\n", err, sizeof(err));
    read_ports(world, err);
    file = fopen(path, "w");
    fputs("mine\n", file);
    fclose(file);
    assert_roundtrip(new_client(world, 0), "PING", "+PONG\r\n");
    kill(world->pid, SIGTERM);
    assert_int_equal(end_of(world, err, sizeof(err)), 1);
    snprintf(expected, sizeof(expected), "--record: cannot save %s: file exists", path);
    assert_non_null(strstr(err, expected));
}

static void an_event_log_that_is_not_whole_is_an_error(void **state)
{
    struct daemon_fixture *world = *state;
    char err[4096];

    START(world, "--port", "0", "--log", "/dev/full", "--pidfile", "/dev/null");
    kill(world->pid, SIGTERM);

    assert_int_equal(end_of(world, err, sizeof(err)), 1);
    assert_non_null(strstr(err, "cannot write /dev/full"));
    assert_int_equal(access("/dev/null", W_OK), 0);
}

static void bad_options_are_named(void **state)
{
    static const struct {
        const char *words[5];
        const char *named;
    } rows[] = {
        {{"--nodes"}, "--nodes: missing value"},
        {{"--nodes", "0"}, "--nodes: expected"},
        {{"--nodes", "-1"}, "--nodes: expected"},
        {{"--nodes", "3x"}, "\"3x\""},
        {{"--nodes", "1001"}, "1000 nodes"},
        {{"--port", "65536"}, "--port: expected"},
        {{"--port", "60000"}, "--port 60000"},
        {{"--seed", "0"}, "--seed: expected"},
        {{"--joined", "maybe"}, "--joined: expected"},
        {{"--seed", "18446744073709551616"}, "--seed: expected"},
        {{"--speed", "0"}, "--speed: expected"},
        {{"--speed", "fast"}, "\"fast\""},
        {{"--speed", "2x"}, "\"2x\""},
        {{"--speed", "1001"}, "\"1001\""},
        {{"--idle-timeout", "5"}, "\"5\""},
        {{"--ready-fd", "99"}, "--ready-fd: expected"},
        {{"--bind", ","}, "--bind: expected"},
        {{"--control-bind", ""}, "--control-bind: expected"},
        {{"--control", "x"}, "--control: expected"},
        {{"--web", "80x"}, "--web: expected"},
        {{"--clock", "sun"}, "--clock: expected"},
        {{"--clock", "manual"}, "--control"},
        {{"--clock", "auto", "--speed", "2"}, "--clock wall"},
        {{"--wat"}, "--wat"},
        {{"7711"}, "7711"},
    };
    struct daemon_fixture *world = *state;

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        char err[4096];

        start_process(world, rows[i].words);
        assert_int_equal(end_of(world, err, sizeof(err)), 2);
        assert_non_null(strstr(err, rows[i].named));
    }
}

static void an_option_whose_port_is_in_use_is_named(void **state)
{
    static const char *const options[] = {"--control", "--web"};
    struct daemon_fixture *world = *state;
    char port[16], expected[64], err[4096];

    snprintf(port, sizeof(port), "%d", take_a_port(world));
    for (size_t i = 0; i < ARRAY_LEN(options); i++) {
        snprintf(expected, sizeof(expected), "%s: cannot listen on 127.0.0.1 port %s", options[i], port);
        start_process(world, (const char *const[]){"--port", "0", options[i], port, NULL});
        assert_int_equal(end_of(world, err, sizeof(err)), 1);
        assert_non_null(strstr(err, expected));
    }
}

static void version_names_the_program_and_disque(void **state)
{
    struct daemon_fixture *world = *state;
    char version[4096], err[4096];

    start_process(world, (const char *const[]){"--version", NULL});
    read_until(world->out, NULL, version, sizeof(version));

    assert_memory_equal(version, "mockd ", 6);
    assert_int_equal(end_of(world, err, sizeof(err)), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DAEMON_TEST(a_port_in_use_is_named),
        DAEMON_TEST(a_node_without_a_cluster_bus_may_have_any_port),
        DAEMON_TEST(an_option_whose_port_is_in_use_is_named),
        DAEMON_TEST(an_address_of_another_machine_is_named),
        DAEMON_TEST(the_announced_host_is_what_clients_are_told),
        DAEMON_TEST(files_that_cannot_be_written_are_named),
        DAEMON_TEST(an_output_replaces_no_other_file),
        DAEMON_TEST(a_recording_that_cannot_be_saved_is_an_error),
        DAEMON_TEST(an_event_log_that_is_not_whole_is_an_error),
        DAEMON_TEST(bad_options_are_named),
        DAEMON_TEST(version_names_the_program_and_disque),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
