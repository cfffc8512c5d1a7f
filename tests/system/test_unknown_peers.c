/* SPDX-License-Identifier: MIT */
/* What strangers can do at the port of the cluster bus: lie, fill the memory, never read. */
#include "mockd/base/bytes.h"
#include "tests/support/daemon.h"

#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

enum { BUS_PORT_OFFSET = 10000 };

/* Ten times as fast as real time, so that no test waits long for a timeout. */
#define OPTIONS "--port", "0", "--bind", "127.0.0.1", "--control", "0", "--speed", "10"

/* The start of a message of this size. */
static void write_start(char start[8], uint32_t size)
{
    memcpy(start, "DbuZ", 4);
    for (int i = 0; i < 4; i++)
        start[4 + i] = (char)(size >> (24 - 8 * i));
}

enum { HEADER_SIZE = 144, PING = 0, PONG = 1, MEET = 2 };

static void write_heartbeat(char message[HEADER_SIZE], int type, const char *sender, int port)
{
    memset(message, 0, HEADER_SIZE);
    write_start(message, HEADER_SIZE);
    message[9] = 1; /* the version */
    message[13] = (char)type;
    memcpy(message + 16, sender, 40);
    message[136] = (char)(port >> 8);
    message[137] = (char)port;
}

/* Sends a heartbeat on a connection of its own, and reads the PONG. */
static void assert_pong(struct daemon_fixture *server, int type, const char *sender, int port,
                        char pong[HEADER_SIZE])
{
    int stranger = connect_port(server, server->ports[0] + BUS_PORT_OFFSET);
    char message[HEADER_SIZE];

    write_heartbeat(message, type, sender, port);
    assert_int_equal(send(stranger, message, sizeof(message), 0), sizeof(message));
    read_bytes(stranger, pong, HEADER_SIZE);
    assert_int_equal(pong[13], PONG);
}

#define STRANGER "0123456789012345678901234567890123456789"

static void a_stranger_can_claim_to_be_the_node_itself(void **state)
{
    struct daemon_fixture *server = *state;
    char first[HEADER_SIZE], pong[HEADER_SIZE];

    START(server, OPTIONS);
    assert_pong(server, PING, STRANGER, server->ports[0], first);
    assert_pong(server, MEET, STRANGER, server->ports[0], pong);
    assert_pong(server, PING, first + 16, free_ports(1), pong);
    assert_pong(server, PING, STRANGER, free_ports(1), pong);
    assert_memory_equal(pong, first, HEADER_SIZE);
    assert_clean_shutdown(server, SIGTERM);
}

static void a_message_of_4_gb_closes_the_connection(void **state)
{
    struct daemon_fixture *server = *state;
    char first[8];
    int stranger;

    START(server, OPTIONS);
    stranger = connect_port(server, server->ports[0] + BUS_PORT_OFFSET);
    write_start(first, UINT32_MAX);
    assert_int_equal(send(stranger, first, sizeof(first), 0), sizeof(first));
    assert_end(stranger);
    assert_roundtrip(new_client(server, 0), "PING", "+PONG\r\n");
    assert_clean_shutdown(server, SIGTERM);
}

/* Its messages can still be read, but its address is lost. */
static void who_has_reset_the_connection_is_not_heard(void **state)
{
    struct daemon_fixture *server = *state;
    char message[HEADER_SIZE], info[1024];
    int stranger;

    START(server, OPTIONS);
    kill(server->pid, SIGSTOP);
    stranger = connect_port(server, server->ports[0] + BUS_PORT_OFFSET);
    write_heartbeat(message, MEET, STRANGER, 1);
    assert_int_equal(send(stranger, message, sizeof(message), 0), sizeof(message));
    reset_newest(server);
    kill(server->pid, SIGCONT);
    for (int i = 0; i < 2; i++)
        assert_pong(server, PING, STRANGER, 1, message);
    say(new_client(server, 0), "CLUSTER INFO\r\n");
    read_until(server->clients[server->client_count - 1], "cluster_known_nodes:1\r\n", info, sizeof(info));
    assert_clean_shutdown(server, SIGTERM);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DAEMON_TEST(a_stranger_can_claim_to_be_the_node_itself),
        DAEMON_TEST(a_message_of_4_gb_closes_the_connection),
        DAEMON_TEST(who_has_reset_the_connection_is_not_heard),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
