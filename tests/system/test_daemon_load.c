/* SPDX-License-Identifier: MIT */
/* Many clients, long replies, and clients that do not read. */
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

enum { ECHOES = 40, ECHO_SIZE = 1 << 20 };

/* Sends until that would block, then reads what has arrived. This reaches the daemon's limits in both
 * directions. */
static void a_client_that_reads_late_gets_all_replies(void **state)
{
    struct daemon_fixture *world = *state;
    struct buffer request = {0};
    static char answer[1 << 16];
    size_t sent = 0, got = 0, to_send, to_get;
    int client;

    START(world, "--port", "0");
    client = new_client(world, 0);
    buffer_printf(&request, "*2\r\n$4\r\nPING\r\n$%d\r\n", ECHO_SIZE);
    memset(buffer_reserve(&request, ECHO_SIZE), 'x', ECHO_SIZE);
    request.size += ECHO_SIZE;
    buffer_add_text(&request, "\r\n");
    to_send = ECHOES * request.size;
    to_get = ECHOES * (ECHO_SIZE + strlen("$1048576\r\n\r\n"));

    while (got < to_get) {
        size_t at = sent % request.size;
        ssize_t size = 0;

        if (sent < to_send)
            size = send(client, request.data + at, request.size - at, MSG_NOSIGNAL | MSG_DONTWAIT);
        if (size > 0) {
            sent += (size_t)size;
            continue;
        }
        wait_for(client, sent < to_send ? POLLIN | POLLOUT : POLLIN);
        size = recv(client, answer, sizeof(answer), MSG_DONTWAIT);
        assert_int_not_equal(size, 0);
        got += size > 0 ? (size_t)size : 0;
    }

    assert_int_equal(got, to_get);
    assert_memory_equal(answer, "xxxx", 4);
    buffer_fini(&request);
    assert_clean_shutdown(world, SIGTERM);
}

/* Writes all bytes before it reads any. */
static void say_all(int fd, const struct buffer *text)
{
    for (size_t sent = 0; sent < text->size;) {
        ssize_t size = send(fd, text->data + sent, text->size - sent, MSG_NOSIGNAL);

        assert_true(size > 0);
        sent += (size_t)size;
    }
}

/* Reads this many replies, each of which ends with the text. */
static void read_replies(int fd, const char *end, int count)
{
    static char got[1 << 16];
    size_t matched = 0, length = strlen(end);

    while (count > 0) {
        ssize_t size = recv(fd, got, sizeof(got), 0);

        assert_true(size > 0);
        for (ssize_t i = 0; i < size; i++) {
            matched = got[i] == end[matched] ? matched + 1 : got[i] == end[0];
            if (matched < length)
                continue;
            matched = 0;
            count--;
        }
    }
}

/* Adds a job with a body of 100 KB, stores its ID, and returns the request. */
static struct buffer add_large_job(int client, char id[64])
{
    enum { SIZE = 100000 };
    struct buffer request = {0};

    buffer_printf(&request, "*4\r\n$6\r\nADDJOB\r\n$1\r\nq\r\n$%d\r\n%0*d\r\n$1\r\n0\r\n", SIZE, SIZE, 0);
    say_all(client, &request);
    read_until(client, "\r\n", id, 64);
    return request;
}

static void a_pipeline_can_be_sent_before_any_reply_is_read(void **state)
{
    enum { JOBS = 300, PEEKS = 400000 };
    struct daemon_fixture *world = *state;
    struct buffer request = {0}, add;
    char id[64];
    int client;

    START(world, "--port", "0");
    client = new_client(world, 0);
    add = add_large_job(client, id);
    for (int i = 0; i < JOBS; i++) {
        buffer_printf(&request, "SHOW %.40s\r\n", id + 1);
        buffer_add_bytes(&request, buffer_bytes(&add));
    }
    buffer_add_text(&request, "PING over\r\n");
    say_all(client, &request);
    read_replies(client, "over\r\n", 1);

    request.size = 0;
    buffer_add_text(&request, "ADDJOB small over 0\r\n");
    for (int i = 0; i < PEEKS; i++)
        buffer_add_text(&request, "*3\r\n$5\r\nQPEEK\r\n$5\r\nsmall\r\n$1\r\n1\r\n");
    say_all(client, &request);
    read_replies(client, "over\r\n", PEEKS);
    buffer_fini(&request);
    buffer_fini(&add);
    assert_clean_shutdown(world, SIGTERM);
}

enum { FLOOD_SIZE = 256 << 20 }; /* more than any system keeps for a connection */

/* Sends empty requests until the daemon stops reading. Returns how many bytes were sent. */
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

/* Sends requests until there is no reply any more. */
static void wait_until_it_sleeps(int client)
{
    struct pollfd poller = {.fd = client, .events = POLLIN};

    for (say(client, "PING\r\n"); poll(&poller, 1, 500) == 1; say(client, "PING\r\n"))
        assert_reply(client, "+PONG\r\n");
}

/* The socket buffers of the system fill up, and then the client cannot send. */
static void a_frozen_node_reads_nothing(void **state)
{
    struct daemon_fixture *world = *state;
    int client;

    START(world, "--port", "0");
    client = new_client(world, 0);
    say(new_client(world, 0), "DEBUG SLEEP 1000\r\n");
    wait_until_it_sleeps(client);

    assert_true(flood(client, FLOOD_SIZE) < FLOOD_SIZE);
    assert_clean_shutdown(world, SIGTERM);
}

enum { CROWD = 10000 };

/* Some clients have sent a part of a request, some are blocked, some have a reply. All disconnect at once. */
static void ten_thousand_clients_come_and_go(void **state)
{
    static const char *const requests[] = {"PING\r\n", "*2\r\n$4\r\nPI", "GETJOB FROM q\r\n", ""};
    struct rlimit limit;
    struct daemon_fixture *world = *state;
    static int crowd[CROWD];

    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    if (limit.rlim_max < CROWD + 100)
        skip();
    limit.rlim_cur = limit.rlim_max;
    setrlimit(RLIMIT_NOFILE, &limit);
    START(world, "--port", "0");
    for (int i = 0; i < CROWD; i++) {
        crowd[i] = new_client(world, 0);
        world->client_count--;
        say(crowd[i], requests[(size_t)i % ARRAY_LEN(requests)]);
    }
    assert_roundtrip(crowd[CROWD - 1], "PING", "+PONG\r\n");
    for (int i = 0; i < CROWD; i++) {
        setsockopt(crowd[i], SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1}, sizeof(struct linger));
        close(crowd[i]);
    }

    assert_roundtrip(new_client(world, 0), "PING", "+PONG\r\n");
    assert_clean_shutdown(world, SIGTERM);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DAEMON_TEST(a_client_that_reads_late_gets_all_replies),
        DAEMON_TEST(a_pipeline_can_be_sent_before_any_reply_is_read),
        DAEMON_TEST(a_frozen_node_reads_nothing),
        DAEMON_TEST(ten_thousand_clients_come_and_go),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
