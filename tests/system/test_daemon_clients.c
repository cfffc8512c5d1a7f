/* SPDX-License-Identifier: MIT */
/* Clients that disconnect at any time. */
#include "mockd/base/bytes.h"
#include "tests/support/daemon.h"

#include <errno.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

static void a_client_that_shuts_down_writing_still_gets_replies(void **state)
{
    struct daemon_fixture *world = *state;
    int client;

    START(world, "--port", "0");
    client = new_client(world, 0);
    say(client, "PING\r\nPING two\r\n");
    shutdown(client, SHUT_WR);

    assert_reply(client, "+PONG\r\n$3\r\ntwo\r\n");
    assert_end(client);
    assert_clean_shutdown(world, SIGTERM);
}

/* Most of the reply waits when the client's end arrives. */
static void a_long_reply_is_sent_after_the_end_of_the_requests(void **state)
{
    enum { SIZE = 16 << 20 };
    struct daemon_fixture *world = *state;
    char *text = xmalloc(SIZE + 1), head[64];
    int client;

    memset(text, 'x', SIZE);
    text[SIZE] = '\0';
    START(world, "--port", "0");
    client = new_client(world, 0);
    snprintf(head, sizeof(head), "*2\r\n$4\r\nPING\r\n$%d\r\n", SIZE);
    say(client, head);
    say(client, text);
    say(client, "\r\nPING\r\n");
    shutdown(client, SHUT_WR);

    read_bytes(client, text, strlen("$16777216\r\n"));
    read_bytes(client, text, SIZE);
    assert_reply(client, "\r\n+PONG\r\n");
    assert_end(client);
    assert_clean_shutdown(world, SIGTERM);
    free(text);
}

static void a_client_is_known_by_its_own_address(void **state)
{
    struct daemon_fixture *world = *state;
    struct sockaddr_in address;
    socklen_t size = sizeof(address);
    char line[64];
    int client;

    START(world, "--port", "0");
    client = new_client(world, 0);
    assert_roundtrip(client, "PING", "+PONG\r\n");
    assert_int_equal(getsockname(client, (struct sockaddr *)&address, &size), 0);
    snprintf(line, sizeof(line), "CLIENT KILL 127.0.0.1:%d", ntohs(address.sin_port));

    assert_roundtrip(new_client(world, 0), line, "+OK\r\n");
    assert_end(client);
    assert_clean_shutdown(world, SIGTERM);
}

/* SHUTDOWN ends one node. The others of the process stay. */
static void the_process_ends_with_its_last_node(void **state)
{
    static const int nodes[] = {0, 2, 1};
    struct daemon_fixture *world = *state;
    char err[256];

    START(world, "--port", "0", "--nodes", "3");
    for (int i = 0; i < 3; i++) {
        assert_roundtrip(new_client(world, nodes[i]), "PING", "+PONG\r\n");
        say(world->clients[world->client_count - 1], "SHUTDOWN\r\n");
        assert_end(world->clients[world->client_count - 1]);
    }
    assert_int_equal(end_of(world, err, sizeof(err)), 0);
    assert_string_equal(err, "");
}

static void a_protocol_error_arrives_while_the_client_still_sends(void **state)
{
    static char junk[1 << 20];
    struct daemon_fixture *world = *state;
    int client;

    START(world, "--port", "0");
    client = new_client(world, 0);
    memset(junk, 'x', sizeof(junk));
    send(client, junk, sizeof(junk), MSG_NOSIGNAL | MSG_DONTWAIT);

    assert_reply(client, "-ERR Protocol error: too big inline request\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

static void clients_can_disconnect_at_any_byte(void **state)
{
    static const char request[] = "PING\r\n*3\r\n$6\r\nGETJOB\r\n$4\r\nFROM\r\n$1\r\nq\r\nPING\r\n";
    struct daemon_fixture *world = *state;
    int client;

    START(world, "--port", "0");
    for (size_t size = 0; size < sizeof(request); size++) {
        int goer = new_client(world, 0);

        assert_int_equal(send(goer, request, size, MSG_NOSIGNAL), size);
        reset_newest(world);
    }

    client = new_client(world, 0);
    say(client, "PING\r\n");
    assert_reply(client, "+PONG\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

/* The reset may arrive after the next question. */
static void a_client_that_resets_its_connection_is_forgotten(void **state)
{
    struct daemon_fixture *world = *state;
    char list[1024];
    int client;

    START(world, "--port", "0");
    client = new_client(world, 0);
    for (int i = 0; i < 2; i++) {
        assert_roundtrip(new_client(world, 0), i == 0 ? "PING" : "CLIENT SETNAME goer",
                         i == 0 ? "+PONG\r\n" : "+OK\r\n");
        reset_newest(world);
    }
    do {
        say(client, "CLIENT LIST\r\n");
        read_until(client, "\n\r\n", list, sizeof(list));
    } while (strstr(strstr(list, " cmd=") + 1, " cmd=") != NULL);
    assert_clean_shutdown(world, SIGTERM);
}

static void a_blocked_client_that_disconnects_gets_no_job(void **state)
{
    struct daemon_fixture *world = *state;
    char answer[4096];
    int watcher;

    START(world, "--port", "0");
    watcher = new_client(world, 0);
    say(new_client(world, 0), "PING\r\nGETJOB FROM q\r\n");
    assert_reply(world->clients[1], "+PONG\r\n");
    shutdown(world->clients[1], SHUT_WR);
    assert_end(world->clients[1]);

    say(watcher, "QSTAT q\r\n");
    read_until(watcher, "$5\r\npause", answer, sizeof(answer));
    assert_null(strstr(answer, "$7\r\nblocked\r\n:1"));
    assert_clean_shutdown(world, SIGTERM);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DAEMON_TEST(a_client_that_shuts_down_writing_still_gets_replies),
        DAEMON_TEST(a_long_reply_is_sent_after_the_end_of_the_requests),
        DAEMON_TEST(a_client_is_known_by_its_own_address),
        DAEMON_TEST(the_process_ends_with_its_last_node),
        DAEMON_TEST(a_protocol_error_arrives_while_the_client_still_sends),
        DAEMON_TEST(clients_can_disconnect_at_any_byte),
        DAEMON_TEST(a_client_that_resets_its_connection_is_forgotten),
        DAEMON_TEST(a_blocked_client_that_disconnects_gets_no_job),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
