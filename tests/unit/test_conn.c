/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/runner/conn.h"
#include "tests/support/test.h"

#include <stdlib.h>

/* A simulated node. */
struct script {
    struct disq_env env;
    const char *gives;  /* the bytes that recv returns */
    ssize_t gives_then; /* what recv returns after them: 0 or an error */
    ssize_t takes;      /* how many bytes one send accepts, or an error */
    int takings;        /* how many sends succeed before one returns DISQ_AGAIN */
    struct buffer taken;
    int handle; /* the result of connect */
    int open;   /* number of connections */
    struct conn conn;
    struct arena arena;
};

static int script_connect(void *ctx, const char *address)
{
    struct script *script = ctx;

    assert_string_equal(address, "somewhere:1");
    script->open += script->handle >= 0;
    return script->handle;
}

static ssize_t script_send(void *ctx, int handle, const void *bytes, size_t size)
{
    struct script *script = ctx;

    assert_int_equal(handle, script->handle);
    if (script->takes < 0)
        return script->takes;
    if (script->takings-- == 0)
        return DISQ_AGAIN;
    if (size > (size_t)script->takes)
        size = (size_t)script->takes;
    buffer_add_bytes(&script->taken, (struct bytes){bytes, size});
    return (ssize_t)size;
}

static ssize_t script_recv(void *ctx, int handle, void *bytes, size_t size)
{
    struct script *script = ctx;
    size_t given = strlen(script->gives);

    assert_int_equal(handle, script->handle);
    if (given == 0)
        return script->gives_then;
    given = given < size ? given : size;
    memcpy(bytes, script->gives, given);
    script->gives += given;
    return (ssize_t)given;
}

static void script_close(void *ctx, int handle)
{
    struct script *script = ctx;

    assert_int_equal(handle, script->handle);
    script->open--;
}

static int setup(void **state)
{
    struct script *script = xcalloc(1, sizeof(*script));

    script->gives = "";
    script->gives_then = DISQ_AGAIN;
    script->takes = 1000;
    script->takings = 1000;
    script->handle = 5;
    script->env = (struct disq_env){.ctx = script,
                                    .connect = script_connect,
                                    .send = script_send,
                                    .recv = script_recv,
                                    .close = script_close};
    *state = script;
    return 0;
}

static int teardown(void **state)
{
    struct script *script = *state;

    conn_close(&script->conn);
    assert_int_equal(script->open, 0);
    arena_fini(&script->arena);
    buffer_fini(&script->taken);
    free(script);
    return 0;
}

static void open_and_send(struct script *script)
{
    conn_open(&script->conn, &script->env, "somewhere:1");
    conn_write(&script->conn, bytes_of("PING\r\n"));
    conn_process(&script->conn);
}

static void assert_lost(struct script *script, enum conn_state state, const char *text)
{
    assert_int_equal(script->conn.state, state);
    assert_string_equal(conn_state_text(&script->conn), text);
    assert_true(conn_is_done(&script->conn));
    assert_true(conn_is_readable(&script->conn));
    assert_int_equal(script->open, 0);
}

#define SET_UP    setup
#define TEAR_DOWN teardown

TEST(a_request_may_be_sent_in_parts, struct script *script)
{
    script->takes = 2;
    script->takings = 2;
    open_and_send(script);
    assert_true(bytes_is(buffer_bytes(&script->taken), "PING"));
    assert_int_equal(script->conn.out.size, 2);
    assert_int_equal(conn_wants(&script->conn).events, DISQ_READABLE | DISQ_WRITABLE);

    script->takings = 1;
    conn_process(&script->conn);
    assert_int_equal(conn_wants(&script->conn).events, DISQ_READABLE);
    assert_true(bytes_is(buffer_bytes(&script->taken), "PING\r\n"));
    assert_int_equal(script->conn.out.size, 0);
    assert_string_equal(conn_state_text(&script->conn), "no reply");

    script->takings = 1;
    conn_write(&script->conn, bytes_of("TIME\r\n"));
    conn_process(&script->conn);
    conn_write(&script->conn, bytes_of("QUIT\r\n"));
    script->takings = 100;
    conn_process(&script->conn);
    assert_true(bytes_is(buffer_bytes(&script->taken), "PING\r\nTIME\r\nQUIT\r\n"));
}

TEST(replies_are_read_one_by_one, struct script *script)
{
    struct value value;

    script->gives = "+one\r\n:2\r\n$3\r\nth";
    open_and_send(script);

    assert_true(conn_read(&script->conn, &script->arena, &value));
    assert_true(bytes_is(value.text, "one"));
    assert_true(conn_is_done(&script->conn));
    assert_true(conn_read(&script->conn, &script->arena, &value));
    assert_int_equal(value.integer, 2);
    assert_false(conn_is_done(&script->conn));
    assert_true(conn_is_readable(&script->conn));
    assert_false(conn_read(&script->conn, &script->arena, &value));
}

TEST(replies_can_be_read_after_the_connection_was_closed, struct script *script)
{
    struct value value;

    script->gives = "+bye\r\n";
    script->gives_then = 0;
    open_and_send(script);

    assert_lost(script, CONN_CLOSED, "the connection was closed");
    assert_true(conn_read(&script->conn, &script->arena, &value));
    assert_false(conn_read(&script->conn, &script->arena, &value));

    conn_close(&script->conn);
    script->gives = "+old\r\n";
    open_and_send(script);
    conn_close(&script->conn);
    script->gives = "+new\r\n";
    open_and_send(script);
    assert_true(conn_read(&script->conn, &script->arena, &value));
    assert_true(bytes_is(value.text, "new"));
}

TEST(a_reply_can_be_read_after_sending_failed, struct script *script)
{
    struct value value;

    script->takes = DISQ_RESET;
    script->gives = "-ERR max number of clients reached\r\n";
    open_and_send(script);

    assert_lost(script, CONN_RESET, "the connection was reset");
    assert_true(conn_read(&script->conn, &script->arena, &value));
    assert_int_equal(value.kind, VALUE_ERROR);
}

TEST(a_reset_and_a_refusal_are_different_states, struct script *script)
{
    script->gives_then = DISQ_RESET;
    open_and_send(script);
    assert_lost(script, CONN_RESET, "the connection was reset");
    conn_close(&script->conn);

    script->gives_then = DISQ_REFUSED;
    open_and_send(script);
    assert_lost(script, CONN_REFUSED, "the connection was refused");
    conn_close(&script->conn);

    script->handle = DISQ_REFUSED;
    open_and_send(script);
    assert_lost(script, CONN_REFUSED, "the connection was refused");
    conn_close(&script->conn);
    assert_string_equal(conn_state_text(&script->conn), "the connection is not open");
}

TEST(what_was_not_sent_is_dropped_with_the_connection, struct script *script)
{
    script->takes = 2;
    script->takings = 1;
    script->gives_then = DISQ_RESET;
    open_and_send(script);
    conn_process(&script->conn);

    assert_lost(script, CONN_RESET, "the connection was reset");
    assert_int_equal(script->conn.out.size, 0);
}

/* As `printf 'PING\r\n' | nc -N` does. */
TEST(who_has_sent_everything_may_still_receive, struct script *script)
{
    script->gives = "PING\r\n";
    script->gives_then = 0;
    conn_open(&script->conn, &script->env, "somewhere:1");
    script->conn.may_end_first = true;
    conn_process(&script->conn);
    assert_int_equal(script->conn.in.size, 6);
    assert_int_equal(conn_wants(&script->conn).events, 0);

    conn_write(&script->conn, bytes_of("+PONG\r\n"));
    assert_int_equal(conn_wants(&script->conn).events, DISQ_WRITABLE);
    conn_process(&script->conn);
    assert_true(bytes_is(buffer_bytes(&script->taken), "+PONG\r\n"));
    assert_int_equal(script->conn.state, CONN_OPEN);
}

TEST(a_paused_connection_receives_nothing, struct script *script)
{
    script->gives = "+PONG\r\n";
    conn_open(&script->conn, &script->env, "somewhere:1");
    script->conn.is_paused = true;
    conn_process(&script->conn);
    assert_int_equal(script->conn.in.size, 0);
    assert_int_equal(conn_wants(&script->conn).events, 0);

    script->conn.is_paused = false;
    assert_int_equal(conn_wants(&script->conn).events, DISQ_READABLE);
    conn_process(&script->conn);
    assert_int_equal(script->conn.in.size, 7);
}

TEST(garbage_closes_the_connection, struct script *script)
{
    struct value value;

    script->gives = "HTTP/1.1 400\r\n";
    open_and_send(script);
    assert_true(conn_is_done(&script->conn));
    assert_false(conn_read(&script->conn, &script->arena, &value));

    assert_lost(script, CONN_GARBAGE, "the node sent a malformed reply");
    conn_close(&script->conn);

    script->gives = "HTTP/1.1 400\r\n";
    script->gives_then = 0;
    open_and_send(script);
    assert_false(conn_read(&script->conn, &script->arena, &value));
    assert_lost(script, CONN_GARBAGE, "the node sent a malformed reply");
}

RUN_TESTS
