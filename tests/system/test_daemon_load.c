/* SPDX-License-Identifier: MIT */
/* Load tests for the daemon: many clients, large replies and slow readers. */
#include "mockd/base/bytes.h"
#include "tests/support/daemon_control.h"
#include "tests/support/replies.h"

#include <errno.h>
#include <poll.h>
#include <sys/param.h>

enum { MEGABYTE = 1 << 20, CHUNK_SIZE = 1 << 16 };

/* One direction of a connection, which carries the same message several times. */
struct stream {
    struct bytes message;
    int copies_left;
    size_t offset; /* number of bytes of the current copy that have been transferred */
};

static void advance_stream(struct stream *stream, size_t size)
{
    stream->offset += size;
    if (stream->offset == stream->message.size) {
        stream->offset = 0;
        stream->copies_left--;
    }
}

/* Sends until the stream ends or sending would block. */
static void send_until_blocked(int fd, struct stream *stream)
{
    while (stream->copies_left > 0) {
        struct bytes unsent = bytes_skip_prefix(stream->message, stream->offset);
        ssize_t size = send(fd, unsent.data, unsent.size, MSG_NOSIGNAL | MSG_DONTWAIT);

        if (size < 0) {
            assert_int_equal(errno, EAGAIN);
            return;
        }
        advance_stream(stream, (size_t)size);
    }
}

/* Receives at most one chunk, and asserts that it is the next part of the stream. */
static void receive_chunk(int fd, struct stream *stream)
{
    char chunk[CHUNK_SIZE];
    struct bytes expected = bytes_skip_prefix(stream->message, stream->offset);
    ssize_t size = recv(fd, chunk, MIN(sizeof(chunk), expected.size), 0);

    assert_true(size > 0);
    assert_int_equal(memcmp(chunk, expected.data, (size_t)size), 0);
    advance_stream(stream, (size_t)size);
}

/* The client reads only when sending would block, which fills the daemon's buffers in both directions. */
DAEMON_TEST(slow_reader_receives_all_replies, struct daemon_fixture *f)
{
    enum { PINGS = 40 };
    const char *payload = make_payload(MEGABYTE);
    struct stream requests = {.message = bytes_of(RESP_REQUEST("PING", payload)), .copies_left = PINGS};
    struct stream replies = {.message = bytes_of(resp_bulk(payload)), .copies_left = PINGS};
    int client = start_single_node(f);

    while (replies.copies_left > 0) {
        send_until_blocked(client, &requests);
        wait_for_fd(client, requests.copies_left > 0 ? POLLIN | POLLOUT : POLLIN);
        if (has_input(client))
            receive_chunk(client, &replies);
    }

    assert_serving(client); /* shows that no extra bytes follow the replies */
}

/* Each SHOW has a large reply and each ADDJOB is a large request, so both directions fill up. */
DAEMON_TEST(accepts_pipeline_of_large_requests_before_client_reads, struct daemon_fixture *f)
{
    enum { JOBS = 300, BODY_SIZE = 100000 };
    const char *addjob = RESP_REQUEST("ADDJOB", "q", make_payload(BODY_SIZE), "0");
    int client = start_single_node(f);
    const char *id;

    send_text(client, addjob);
    id = parse_added_id(receive_reply(client));

    send_text(client, repeated(formatted("SHOW %s\r\n%s", id, addjob), JOBS));
    send_line(client, "PING finished");

    read_until(client, "finished\r\n");
}

DAEMON_TEST(accepts_pipeline_of_many_requests_before_client_reads, struct daemon_fixture *f)
{
    enum { PEEKS = 400000 };
    int client = start_single_node(f);
    const char *id = add_job(client, "small");
    const char *reply = RESP_ARRAY(job_row("small", id, "body"));

    send_text(client, repeated(RESP_REQUEST("QPEEK", "small", "1"), PEEKS));

    assert_raw_reply(client, repeated(reply, PEEKS));
}

/* Sends up to `size` newlines, stopping if the socket stays full. Returns the number of bytes sent. */
static size_t flood(int fd, size_t size)
{
    enum { STALL_MS = 100 };
    const char *newlines = repeated("\n", MEGABYTE);
    struct pollfd writable = {.fd = fd, .events = POLLOUT};
    size_t total = 0;

    while (total < size && poll(&writable, 1, STALL_MS) == 1) {
        ssize_t sent = send(fd, newlines, MEGABYTE, MSG_NOSIGNAL | MSG_DONTWAIT);

        if (sent > 0)
            total += (size_t)sent;
        else
            assert_int_equal(errno, EAGAIN);
    }
    return total;
}

/* Sends PINGs until one of them goes unanswered. */
static void wait_until_unresponsive(int client)
{
    enum { REPLY_TIMEOUT_MS = 500 };
    struct pollfd readable = {.fd = client, .events = POLLIN};
    int64_t deadline_us = get_deadline_us();

    send_line(client, "PING");
    while (poll(&readable, 1, REPLY_TIMEOUT_MS) == 1) {
        assert_received(client, "+PONG");
        assert_before_deadline(deadline_us);
        send_line(client, "PING");
    }
}

/* Because the node stops reading, the kernel's socket buffers fill up and the client can no longer send. */
DAEMON_TEST(frozen_node_stops_reading, struct daemon_fixture *f)
{
    enum { FLOOD_SIZE = 256 * MEGABYTE }; /* larger than any kernel socket buffer */
    int client = start_single_node(f);

    send_line(new_client(f, NODE_A), "DEBUG SLEEP 1000");
    wait_until_unresponsive(client);

    assert_true(flood(client, FLOOD_SIZE) < FLOOD_SIZE);
}

DAEMON_TEST(survives_ten_thousand_client_resets, struct daemon_fixture *f)
{
    enum { CLIENTS = 10000, OTHER_DESCRIPTORS = 100 };
    static const char *const inputs[] = {
        "PING\r\n",          /* leaves an unread reply */
        "*2\r\n$4\r\nPI",    /* stops partway through a request */
        "GETJOB FROM q\r\n", /* blocks */
        "",                  /* stays idle */
    };
    struct rlimit limit = f->file_limit;

    if (limit.rlim_max < CLIENTS + OTHER_DESCRIPTORS)
        skip();
    limit.rlim_cur = limit.rlim_max;
    setrlimit(RLIMIT_NOFILE, &limit);
    START(f, "--port", "0");

    /* A reply to the last client shows that the daemon has accepted all of the others. */
    for (size_t i = 0; i < CLIENTS - 1; i++)
        send_text(new_client(f, NODE_A), inputs[i % ARRAY_LEN(inputs)]);
    assert_serving(new_client(f, NODE_A));

    reset_all_sockets(f);
    assert_serving(new_client(f, NODE_A));
}

RUN_TESTS
