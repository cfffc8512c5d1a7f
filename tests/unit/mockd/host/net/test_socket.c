/* SPDX-License-Identifier: MIT */
/* Tests the batches in which a pipeline's replies are written to a TCP socket. The manual clock makes the
 * node hand them over one at a time. */
#include "mockd/base/bytes.h"
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/conn/loop.h"
#include "tests/support/durations.h"
#include "tests/support/served.h"

#include <event2/event.h>

#include <errno.h>
#include <netinet/tcp.h>

#define TIMEOUT_US (30 * SECONDS)

struct fixture {
    struct event_base *base;
    struct mockd_server *server;
    int fd;

    struct buffer received;
    size_t awaited_bytes;
    uint64_t awaited_requests;
    bool has_ended;
    int error; /* with which the connection ended, or 0 */
};

/* The server's writes. This must be global because send takes no context argument. */
static struct {
    struct buffer text; /* each write, followed by "|" */
    size_t next_size;   /* shortens the next write unless it is 0 */
} writes;

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker's --wrap option dictates these names. */
ssize_t __real_send(int fd, const void *bytes, size_t size, int flags);
ssize_t __wrap_send(int fd, const void *bytes, size_t size, int flags);

ssize_t __wrap_send(int fd, const void *bytes, size_t size, int flags)
{
    bool is_from_client = (flags & MSG_DONTWAIT) == 0;

    if (is_from_client)
        return __real_send(fd, bytes, size, flags);

    size_t sent_size = writes.next_size > 0 ? writes.next_size : size;

    writes.next_size = 0;
    buffer_add(&writes.text, bytes, sent_size);
    buffer_add_char(&writes.text, '|');
    return __real_send(fd, bytes, sent_size, flags);
}
/* NOLINTEND(bugprone-reserved-identifier) */

static void set_up(void **state)
{
    struct fixture *f = new_fixture(state, sizeof(*f));
    const struct mockd_serve_options options = {.cluster = {.nodes = 3, .clock = MOCKD_CLOCK_MANUAL},
                                                .base = event_base_new()};

    f->base = options.base;
    f->server = mockd_serve(&options, NULL, 0);
    assert_non_null(f->server);
    f->fd = connect_to_served_node(f->server, 0);
    set_option(f->fd, IPPROTO_TCP, TCP_NODELAY, 1);
}

static void tear_down(void **state)
{
    struct fixture *f = *state;
    int rc = mockd_server_free(f->server);

    close(f->fd);
    event_base_free(f->base);
    buffer_fini(&f->received);
    buffer_fini(&writes.text);
    assert_int_equal(rc, 0);
}

static bool has_received_enough(void *ctx)
{
    struct fixture *f = ctx;
    char bytes[4096];
    ssize_t size;

    while ((size = recv(f->fd, bytes, sizeof(bytes), MSG_DONTWAIT)) > 0)
        buffer_add(&f->received, bytes, (size_t)size);

    if (size == 0 || errno != EAGAIN) {
        f->has_ended = true;
        f->error = size < 0 ? errno : 0;
    }
    return f->has_ended || f->received.size >= f->awaited_bytes;
}

/* Runs the server until the client has received `size` bytes or the connection has ended. Returns the bytes.
 */
static const char *receive(struct fixture *f, size_t size)
{
    f->received.size = 0;
    f->awaited_bytes = size;
    assert_int_equal(mockd_server_run(f->server, TIMEOUT_US, has_received_enough, f), 0);
    return formatted("%.*s", (int)f->received.size, buffer_bytes(&f->received).data);
}

static void assert_receives(struct fixture *f, const char *expected)
{
    assert_string_equal(receive(f, strlen(expected)), expected);
}

static bool has_executed_enough(void *ctx)
{
    const struct fixture *f = ctx;

    return get_served_cluster(f->server)->loop->program_requests >= f->awaited_requests;
}

/* Runs the server until it has executed `count` requests in all. */
static void await_requests(struct fixture *f, uint64_t count)
{
    f->awaited_requests = count;
    assert_int_equal(mockd_server_run(f->server, TIMEOUT_US, has_executed_enough, f), 0);
}

TEST(replies_to_pipeline_take_one_write, struct fixture *f)
{
    write_text(f->fd, "PING\r\nQLEN q\r\nPING\r\n");

    assert_receives(f, "+PONG\r\n:0\r\n+PONG\r\n");
    assert_string_equal(writes.text.data, "+PONG\r\n:0\r\n+PONG\r\n|");
}

TEST(replies_that_exceed_batch_stay_in_order, struct fixture *f)
{
    enum { REPEATS = 2000 }; /* the replies fill more than two batches */
    const char *large = repeated("x", 10000);

    write_text(f->fd, formatted("%sPING %s\r\nPING\r\n", repeated("PING\r\nQLEN q\r\n", REPEATS), large));
    assert_receives(f, formatted("%s$10000\r\n%s\r\n+PONG\r\n", repeated("+PONG\r\n:0\r\n", REPEATS), large));
}

TEST(short_write_loses_no_reply, struct fixture *f)
{
    writes.next_size = 3;
    write_text(f->fd, "PING\r\nQLEN q\r\n");

    assert_receives(f, "+PONG\r\n:0\r\n");
}

TEST(large_reply_waits_for_rest_of_short_write, struct fixture *f)
{
    const char *large = repeated("x", 10000);

    writes.next_size = 3;
    write_text(f->fd, formatted("PING\r\nPING %s\r\n", large));

    assert_receives(f, formatted("+PONG\r\n$10000\r\n%s\r\n", large));
}

TEST(earlier_replies_precede_close, struct fixture *f)
{
    run_server_steps(f->server, "fault A on QLEN : close");
    write_text(f->fd, "PING\r\nPING\r\nQLEN q\r\nPING\r\n");

    assert_string_equal(receive(f, SIZE_MAX), "+PONG\r\n+PONG\r\n");
    assert_int_equal(f->error, 0);
}

TEST(earlier_replies_precede_reset, struct fixture *f)
{
    run_server_steps(f->server, "fault A on QLEN : reset");
    write_text(f->fd, "PING\r\nPING\r\nQLEN q\r\nPING\r\n");

    assert_string_equal(receive(f, SIZE_MAX), "+PONG\r\n+PONG\r\n");
    assert_int_equal(f->error, ECONNRESET);
}

TEST(earlier_replies_precede_freeze, struct fixture *f)
{
    write_text(f->fd, "PING\r\nPING\r\nDEBUG SLEEP 100\r\nPING\r\n");

    assert_receives(f, "+PONG\r\n+PONG\r\n");
}

TEST(reply_to_other_client_does_not_overtake_batch, struct fixture *f)
{
    int worker = connect_to_served_node(f->server, 0);

    write_text(worker, "GETJOB FROM q\r\n");
    await_requests(f, 1);
    write_text(f->fd, "PING\r\nADDJOB q x 0\r\n");
    receive(f, strlen("+PONG\r\n"));

    assert_true(bytes_has_prefix(buffer_bytes(&writes.text), "+PONG\r\n"));
    assert_contains(writes.text.data, "|*1\r\n");
    close(worker);
}

TEST(jobs_do_not_reach_client_that_left_after_its_pipeline, struct fixture *f)
{
    int worker = connect_to_served_node(f->server, 0);

    write_text(f->fd, "ADDJOB q x 0\r\n");
    receive(f, 1);
    write_text(worker, "GETJOB FROM q\r\nPING\r\n");
    close(worker);
    await_requests(f, 2); /* ADDJOB and GETJOB */

    assert_int_equal(get_served_cluster(f->server)->ledger->totals.reached_client, 0);
}

TEST(long_pipeline_ends_after_32_kb_if_its_client_has_left, struct fixture *f)
{
    enum { REQUESTS = 3000, EXECUTED = 32 * 1024 / (sizeof("ADDJOB q x 0 ASYNC\r\n") - 1) };
    const struct mockd *cluster = get_served_cluster(f->server);
    int producer = connect_to_served_node(f->server, 0);
    struct buffer pipeline = {0};

    for (int i = 0; i < REQUESTS; i++)
        buffer_add_text(&pipeline, "ADDJOB q x 0 ASYNC\r\n");
    write_text(producer, pipeline.data);
    buffer_fini(&pipeline);
    close(producer);
    await_requests(f, EXECUTED);
    write_text(f->fd, "PING\r\n");
    assert_receives(f, "+PONG\r\n");

    assert_int_equal(cluster->ledger->totals.created, EXECUTED);
}

RUN_TESTS
