/* SPDX-License-Identifier: MIT */
/* Tests a connection's output buffer, which is not observable through the public API. */
#include "client/base/conn.h"
#include "tests/support/test.h"

enum { CHUNK_SIZE = 100 };

/* A fake peer that accepts up to `capacity` bytes and then returns DISQ_AGAIN. It expects each byte to be its
 * own offset in the stream, modulo 256. */
struct sink {
    size_t capacity;
    size_t received;
};

static int sink_connect(void *ctx, const char *address)
{
    return 1;
}

static ssize_t sink_send(void *ctx, int handle, const void *bytes, size_t size)
{
    struct sink *sink = ctx;
    const unsigned char *byte = bytes;
    size_t accepted = size < sink->capacity ? size : sink->capacity;

    if (accepted == 0)
        return DISQ_AGAIN;

    for (size_t i = 0; i < accepted; i++)
        if (byte[i] != (unsigned char)(sink->received + i))
            fail_msg("wrong byte at offset %zu", sink->received + i);
    sink->received += accepted;
    sink->capacity -= accepted;
    return (ssize_t)accepted;
}

static void sink_close(void *ctx, int handle)
{
}

/* Queues the chunk of the stream with this index, and sends as much as the peer accepts. */
static void write_chunk(struct disq_conn *conn, const struct disq_env *env, int index)
{
    static struct disq_expected expected_reply;
    char chunk[CHUNK_SIZE];

    for (int i = 0; i < CHUNK_SIZE; i++)
        chunk[i] = (char)(index * CHUNK_SIZE + i);

    /* The peer never replies, so empty the list of expected replies before reusing its only entry. */
    conn->expected = NULL;
    assert_int_equal(disq_conn_enqueue(conn, &expected_reply, chunk, CHUNK_SIZE), 0);
    assert_int_equal(disq_conn_write(conn, env), 0);
}

/* The peer always lags a few writes behind, so the output buffer never becomes empty. */
TEST_NO_FIXTURE(output_buffer_reuses_space_of_sent_bytes)
{
    enum { CHUNK_COUNT = 100000, LAG_CHUNKS = 5, SMALL_BUFFER_SIZE = 4096 };
    struct sink sink = {.capacity = 0};
    const struct disq_env env = {
        .ctx = &sink, .connect = sink_connect, .send = sink_send, .close = sink_close};
    struct disq_conn *conn;

    assert_int_equal(disq_conn_open(&env, "a:1", "a:1", &(struct disq_options){0}, &conn), 0);
    for (int i = 0; i < LAG_CHUNKS; i++)
        write_chunk(conn, &env, i);

    for (int i = LAG_CHUNKS; i < CHUNK_COUNT; i++) {
        sink.capacity = CHUNK_SIZE;
        write_chunk(conn, &env, i);
    }

    assert_int_equal(sink.received, (CHUNK_COUNT - LAG_CHUNKS) * CHUNK_SIZE);
    assert_int_equal(conn->out_end - conn->out_begin, LAG_CHUNKS * CHUNK_SIZE);
    assert_in_range(conn->out_capacity, LAG_CHUNKS * CHUNK_SIZE, SMALL_BUFFER_SIZE);
    disq_conn_close(conn, &env);
}

RUN_TESTS
