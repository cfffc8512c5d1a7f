/* SPDX-License-Identifier: MIT */
/* Tests a connection's output buffer, which is not observable through the public API. */
#include "client/base/conn.h"
#include "tests/support/test.h"

#include <string.h>

/* A fake peer that accepts up to `capacity` bytes and then returns DISQ_AGAIN. */
struct sink {
    size_t capacity;
    size_t received;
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

    size = size < sink->capacity ? size : sink->capacity;
    sink->capacity -= size;
    for (size_t i = 0; i < size; i++)
        sink->is_in_order = sink->is_in_order && byte[i] == (unsigned char)sink->received++;
    return size > 0 ? (ssize_t)size : DISQ_AGAIN;
}

static void sink_close(void *ctx, int handle)
{
}

/* The peer always lags a few writes behind, so the output buffer never becomes empty. */
TEST_NO_FIXTURE(output_buffer_reuses_space_of_sent_bytes)
{
    enum { CHUNK_SIZE = 100, CHUNK_COUNT = 100000 };
    struct sink sink = {.is_in_order = true};
    const struct disq_env env = {
        .ctx = &sink, .connect = sink_connect, .send = sink_send, .close = sink_close};
    struct disq_expected expected[2] = {0};
    struct disq_conn *conn;
    unsigned char next = 0;
    char chunk[CHUNK_SIZE];

    assert_int_equal(disq_conn_open(&env, "a:1", "a:1", &(struct disq_options){0}, &conn), 0);
    for (int i = 0; i < CHUNK_COUNT; i++) {
        for (int at = 0; at < CHUNK_SIZE; at++)
            chunk[at] = (char)next++;
        conn->expected = NULL;
        assert_int_equal(disq_conn_enqueue(conn, &expected[i % 2], chunk, CHUNK_SIZE), 0);
        sink.capacity = i < 5 ? 0 : CHUNK_SIZE;
        assert_int_equal(disq_conn_write(conn, &env), 0);
    }

    assert_true(sink.is_in_order);
    assert_int_equal(sink.received, CHUNK_SIZE * (CHUNK_COUNT - 5));
    assert_int_equal(conn->out_end - conn->out_begin, 5 * CHUNK_SIZE);
    assert_in_range(conn->out_capacity, 5 * CHUNK_SIZE, 4096);
    disq_conn_close(conn, &env);
}

RUN_TESTS
