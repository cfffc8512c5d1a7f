/* SPDX-License-Identifier: MIT */
/* Tests for how the daemon handles client disconnects. */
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

#define SET_UP    daemon_setup
#define TEAR_DOWN daemon_teardown

TEST(half_closed_client_receives_replies, struct daemon_fixture *f)
{
    int client;

    START(f, "--port", "0");
    client = new_client(f, 0);
    send_text(client, "PING\r\nPING two\r\n");
    shutdown(client, SHUT_WR);

    assert_reply(client, "+PONG\r\n$3\r\ntwo\r\n");
    assert_eof(client);
    assert_clean_shutdown(f, SIGTERM);
}

/* Most of the reply is still buffered when the daemon reads EOF from the client. */
TEST(large_reply_is_flushed_after_half_close, struct daemon_fixture *f)
{
    enum { SIZE = 16 << 20 };
    char *text = xmalloc(SIZE + 1), header[64];
    int client;

    memset(text, 'x', SIZE);
    text[SIZE] = '\0';
    START(f, "--port", "0");
    client = new_client(f, 0);
    snprintf(header, sizeof(header), "*2\r\n$4\r\nPING\r\n$%d\r\n", SIZE);
    send_text(client, header);
    send_text(client, text);
    send_text(client, "\r\nPING\r\n");
    shutdown(client, SHUT_WR);

    read_bytes(client, text, strlen("$16777216\r\n"));
    read_bytes(client, text, SIZE);
    assert_reply(client, "\r\n+PONG\r\n");
    assert_eof(client);
    assert_clean_shutdown(f, SIGTERM);
    free(text);
}

/* Both clients have sent a FIN by the time that the node replies, but only one of them is still listening. */
TEST(job_reaches_half_closed_client_but_not_closed_one, struct daemon_fixture *f)
{
    char reply[256];
    int control;
    int half_closed;
    int closed;

    START(f, "--port", "0", "--control", "0");
    control = connect_port(f, f->control);
    half_closed = new_client(f, 0);
    closed = new_client(f, 0);
    send_text(half_closed, "ADDJOB received x 0 RETRY 0\r\nADDJOB abandoned x 0 RETRY 0\r\nPING\r\n");
    read_until(half_closed, "+PONG\r\n", reply, sizeof(reply));
    assert_roundtrip(closed, "PING", "+PONG\r\n");

    assert_roundtrip(control, "freeze A", "+OK\r\n");
    send_text(half_closed, "GETJOB FROM received\r\n");
    shutdown(half_closed, SHUT_WR);
    send_text(closed, "GETJOB FROM abandoned\r\n");
    close(f->clients[--f->client_count]);
    assert_roundtrip(control, "thaw A", "+OK\r\n");

    read_until(half_closed, NULL, reply, sizeof(reply));
    assert_contains(reply, "received");
    assert_roundtrip(control, "drain received", "+OK\r\n");
    assert_roundtrip(control, "drain abandoned lost=1", "+OK\r\n");
    assert_clean_shutdown(f, SIGTERM);
}

TEST(client_kill_matches_peer_address, struct daemon_fixture *f)
{
    struct sockaddr_in address;
    socklen_t size = sizeof(address);
    char line[64];
    int client;

    START(f, "--port", "0");
    client = new_client(f, 0);
    assert_roundtrip(client, "PING", "+PONG\r\n");
    assert_int_equal(getsockname(client, (struct sockaddr *)&address, &size), 0);
    snprintf(line, sizeof(line), "CLIENT KILL 127.0.0.1:%d", ntohs(address.sin_port));

    assert_roundtrip(new_client(f, 0), line, "+OK\r\n");
    assert_eof(client);
    assert_clean_shutdown(f, SIGTERM);
}

/* SHUTDOWN stops only the node that receives it. The other nodes in the process keep running. */
TEST(process_exits_after_last_node_stops, struct daemon_fixture *f)
{
    static const int nodes[] = {0, 2, 1};
    char err[256];

    START(f, "--port", "0", "--nodes", "3");
    for (int i = 0; i < 3; i++) {
        assert_roundtrip(new_client(f, nodes[i]), "PING", "+PONG\r\n");
        send_text(f->clients[f->client_count - 1], "SHUTDOWN\r\n");
        assert_eof(f->clients[f->client_count - 1]);
    }
    assert_int_equal(daemon_wait_exit(f, err, sizeof(err)), 0);
    assert_string_equal(err, "");
}

TEST(reports_protocol_error_while_client_sends, struct daemon_fixture *f)
{
    static char junk[1 << 20];
    int client;

    START(f, "--port", "0");
    client = new_client(f, 0);
    memset(junk, 'x', sizeof(junk));
    send(client, junk, sizeof(junk), MSG_NOSIGNAL | MSG_DONTWAIT);

    assert_reply(client, "-ERR Protocol error: too big inline request\r\n");
    assert_clean_shutdown(f, SIGTERM);
}

TEST(clients_can_disconnect_at_any_byte, struct daemon_fixture *f)
{
    static const char request[] = "PING\r\n*3\r\n$6\r\nGETJOB\r\n$4\r\nFROM\r\n$1\r\nq\r\nPING\r\n";
    int client;

    START(f, "--port", "0");
    for (size_t size = 0; size < sizeof(request); size++) {
        int fd = new_client(f, 0);

        assert_int_equal(send(fd, request, size, MSG_NOSIGNAL), size);
        reset_last_client(f);
    }

    client = new_client(f, 0);
    send_text(client, "PING\r\n");
    assert_reply(client, "+PONG\r\n");
    assert_clean_shutdown(f, SIGTERM);
}

/* Polls CLIENT LIST, because the daemon may process the request before it notices the connection reset. */
TEST(reset_connection_is_removed_from_client_list, struct daemon_fixture *f)
{
    char list[1024];
    int client;

    START(f, "--port", "0");
    client = new_client(f, 0);
    for (int i = 0; i < 2; i++) {
        assert_roundtrip(new_client(f, 0), i == 0 ? "PING" : "CLIENT SETNAME goer",
                         i == 0 ? "+PONG\r\n" : "+OK\r\n");
        reset_last_client(f);
    }
    do {
        send_text(client, "CLIENT LIST\r\n");
        read_until(client, "\n\r\n", list, sizeof(list));
    } while (strstr(strstr(list, " cmd=") + 1, " cmd=") != NULL);
    assert_clean_shutdown(f, SIGTERM);
}

TEST(disconnect_unblocks_client, struct daemon_fixture *f)
{
    char reply[4096];
    int watcher;

    START(f, "--port", "0");
    watcher = new_client(f, 0);
    send_text(new_client(f, 0), "PING\r\nGETJOB FROM q\r\n");
    assert_reply(f->clients[1], "+PONG\r\n");
    shutdown(f->clients[1], SHUT_WR);
    assert_eof(f->clients[1]);

    send_text(watcher, "QSTAT q\r\n");
    read_until(watcher, "$5\r\npause", reply, sizeof(reply));
    assert_contains(reply, "$7\r\nblocked\r\n:0\r\n");
    assert_clean_shutdown(f, SIGTERM);
}

RUN_TESTS
