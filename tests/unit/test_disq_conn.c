/* SPDX-License-Identifier: MIT */
/* The output buffer of a connection, which calls do not show. */
#include "client/base/conn.h"
#include "tests/support/test.h"

#include <string.h>

/* A peer that accepts `takes` bytes and then none. */
struct sink {
    size_t takes;
    size_t taken;
    bool is_in_order;
};

static int sink_connect(void *ctx, const char *address)
{
    return 1;
}

static ssize_t sink_send(void *ctx, int handle, const void *bytes, size_t size)
{
    struct sink *sink = ctx;
    const unsigned char *byte = bytes;

    size = size < sink->takes ? size : sink->takes;
    sink->takes -= size;
    for (size_t i = 0; i < size; i++)
        sink->is_in_order = sink->is_in_order && byte[i] == (unsigned char)sink->taken++;
    return size > 0 ? (ssize_t)size : DISQ_AGAIN;
}

static void sink_close(void *ctx, int handle)
{
}

/* The peer is always a little behind, so that the buffer is never empty. */
TEST_NO_FIXTURE(the_output_buffer_reuses_the_space_of_sent_bytes)
{
    enum { PIECE = 100, PIECES = 100000 };
    struct sink sink = {.is_in_order = true};
    const struct disq_env env = {
        .ctx = &sink, .connect = sink_connect, .send = sink_send, .close = sink_close};
    struct disq_expected expected[2] = {0};
    struct disq_conn *conn;
    unsigned char next = 0;
    char piece[PIECE];

    assert_int_equal(disq_conn_open(&env, "a:1", "a:1", &(struct disq_options){0}, &conn), 0);
    for (int i = 0; i < PIECES; i++) {
        for (int at = 0; at < PIECE; at++)
            piece[at] = (char)next++;
        conn->expected = NULL;
        assert_int_equal(disq_conn_push(conn, &expected[i % 2], piece, PIECE), 0);
        sink.takes = i < 5 ? 0 : PIECE;
        assert_int_equal(disq_conn_write(conn, &env), 0);
    }

    assert_true(sink.is_in_order);
    assert_int_equal(sink.taken, PIECE * (PIECES - 5));
    assert_int_equal(conn->out_end - conn->out_begin, 5 * PIECE);
    assert_in_range(conn->out_capacity, 5 * PIECE, 4096);
    disq_conn_close(conn, &env);
}

RUN_TESTS
