/* SPDX-License-Identifier: MIT */
/* Load tests for the daemon: many clients, large replies and slow readers. */
#include "mockd/base/bytes.h"
#include "tests/support/daemon.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#define SET_UP    daemon_setup
#define TEAR_DOWN daemon_teardown

enum { ECHOES = 40, ECHO_SIZE = 1 << 20 };

/* The client reads only when sending would block, which fills the daemon's buffers in both directions. */
TEST(slow_reader_receives_all_replies, struct daemon_fixture *f)
{
    struct buffer request = {0};
    static char reply[1 << 16];
    size_t sent = 0, received = 0, to_send, to_receive;
    int client;

    START(f, "--port", "0");
    client = new_client(f, 0);
    buffer_printf(&request, "*2\r\n$4\r\nPING\r\n$%d\r\n", ECHO_SIZE);
    memset(buffer_reserve(&request, ECHO_SIZE), 'x', ECHO_SIZE);
    request.size += ECHO_SIZE;
    buffer_add_text(&request, "\r\n");
    to_send = ECHOES * request.size;
    to_receive = ECHOES * (ECHO_SIZE + strlen("$1048576\r\n\r\n"));

    while (received < to_receive) {
        size_t at = sent % request.size;
        ssize_t size = 0;

        if (sent < to_send)
            size = send(client, request.data + at, request.size - at, MSG_NOSIGNAL | MSG_DONTWAIT);
        if (size > 0) {
            sent += (size_t)size;
            continue;
        }
        wait_for_fd(client, sent < to_send ? POLLIN | POLLOUT : POLLIN);
        size = recv(client, reply, sizeof(reply), MSG_DONTWAIT);
        assert_int_not_equal(size, 0);
        received += size > 0 ? (size_t)size : 0;
    }

    assert_int_equal(received, to_receive);
    assert_memory_equal(reply, "xxxx", 4);
    buffer_fini(&request);
    assert_clean_shutdown(f, SIGTERM);
}

/* Reads `count` replies, each of which ends with the string `end`. */
static void read_replies(int fd, const char *end, int count)
{
    static char received[1 << 16];
    size_t matched = 0, length = strlen(end);

    while (count > 0) {
        ssize_t size = recv(fd, received, sizeof(received), 0);

        assert_true(size > 0);
        for (ssize_t i = 0; i < size; i++) {
            matched = received[i] == end[matched] ? matched + 1 : received[i] == end[0];
            if (matched < length)
                continue;
            matched = 0;
            count--;
        }
    }
}

/* Adds a job with a 100 KB body, stores the ADDJOB reply in `id` and returns the request. */
static struct buffer add_large_job(int client, char id[64])
{
    enum { SIZE = 100000 };
    struct buffer request = {0};

    buffer_printf(&request, "*4\r\n$6\r\nADDJOB\r\n$1\r\nq\r\n$%d\r\n%0*d\r\n$1\r\n0\r\n", SIZE, SIZE, 0);
    send_bytes(client, request.data, request.size);
    read_until(client, "\r\n", id, 64);
    assert_memory_equal(id, "+D-", 3);
    return request;
}

TEST(accepts_large_pipeline_before_client_reads, struct daemon_fixture *f)
{
    enum { JOBS = 300, PEEKS = 400000 };
    struct buffer request = {0}, add;
    char id[64];
    int client;

    START(f, "--port", "0");
    client = new_client(f, 0);
    add = add_large_job(client, id);
    for (int i = 0; i < JOBS; i++) {
        buffer_printf(&request, "SHOW %.40s\r\n", id + 1);
        buffer_add_bytes(&request, buffer_bytes(&add));
    }
    buffer_add_text(&request, "PING over\r\n");
    send_bytes(client, request.data, request.size);
    read_replies(client, "over\r\n", 1);

    request.size = 0;
    buffer_add_text(&request, "ADDJOB small over 0\r\n");
    for (int i = 0; i < PEEKS; i++)
        buffer_add_text(&request, "*3\r\n$5\r\nQPEEK\r\n$5\r\nsmall\r\n$1\r\n1\r\n");
    send_bytes(client, request.data, request.size);
    read_replies(client, "over\r\n", PEEKS);
    buffer_fini(&request);
    buffer_fini(&add);
    assert_clean_shutdown(f, SIGTERM);
}

enum { FLOOD_SIZE = 256 << 20 }; /* larger than any kernel socket buffer */

/* Sends up to `size` newlines, stopping if the socket stays full. Returns the number of bytes sent. */
static size_t flood(int fd, size_t size)
{
    static char lines[1 << 20];
    struct pollfd poller = {.fd = fd, .events = POLLOUT};
    size_t sent = 0;

    memset(lines, '\n', sizeof(lines));
    while (sent < size && poll(&poller, 1, 100) == 1) {
        ssize_t count = send(fd, lines, sizeof(lines), MSG_NOSIGNAL | MSG_DONTWAIT);

        assert_true(count > 0 || errno == EAGAIN);
        sent += count > 0 ? (size_t)count : 0;
    }
    return sent;
}

/* Sends PINGs until the node fails to reply within 500 ms. */
static void wait_until_unresponsive(int client)
{
    struct pollfd poller = {.fd = client, .events = POLLIN};

    for (send_text(client, "PING\r\n"); poll(&poller, 1, 500) == 1; send_text(client, "PING\r\n"))
        assert_reply(client, "+PONG\r\n");
}

/* Because the node stops reading, the kernel's socket buffers fill up and the client can no longer send. */
TEST(frozen_node_stops_reading, struct daemon_fixture *f)
{
    int client;

    START(f, "--port", "0");
    client = new_client(f, 0);
    send_text(new_client(f, 0), "DEBUG SLEEP 1000\r\n");
    wait_until_unresponsive(client);

    assert_true(flood(client, FLOOD_SIZE) < FLOOD_SIZE);
    assert_clean_shutdown(f, SIGTERM);
}

enum { CLIENT_COUNT = 10000 };

/* Resets all connections at once while the clients are in different states: idle, blocked, partway through a
 * request, or with an unread reply. */
TEST(survives_ten_thousand_client_resets, struct daemon_fixture *f)
{
    static const char *const requests[] = {"PING\r\n", "*2\r\n$4\r\nPI", "GETJOB FROM q\r\n", ""};
    struct rlimit limit = f->file_limit;
    static int fds[CLIENT_COUNT];

    if (limit.rlim_max < CLIENT_COUNT + 100)
        skip();
    limit.rlim_cur = limit.rlim_max;
    setrlimit(RLIMIT_NOFILE, &limit);
    START(f, "--port", "0");
    for (int i = 0; i < CLIENT_COUNT; i++) {
        fds[i] = new_client(f, 0);
        f->client_count--;
        send_text(fds[i], requests[(size_t)i % ARRAY_LEN(requests)]);
    }
    assert_roundtrip(fds[CLIENT_COUNT - 1], "PING", "+PONG\r\n");
    for (int i = 0; i < CLIENT_COUNT; i++) {
        setsockopt(fds[i], SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1}, sizeof(struct linger));
        close(fds[i]);
    }

    assert_roundtrip(new_client(f, 0), "PING", "+PONG\r\n");
    assert_clean_shutdown(f, SIGTERM);
}

RUN_TESTS
