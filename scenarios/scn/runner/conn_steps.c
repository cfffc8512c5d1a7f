/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/runner/conn_steps.h"

#include "mockd/base/reply.h"
#include "scenarios/scn/runner/run_client.h"

#define RETRY_US 50000 /* retry interval for a command that follows a `within` step */

bool parse_send_step(struct parser *parser)
{
    if (!words_parse(&parser->step->words, &parser->cursor, false))
        return false;
    return parser->step->words.count > 0 ||
           cursor_fail(&parser->cursor, parser->cursor.end, "expected a command");
}

bool parse_raw_step(struct parser *parser)
{
    struct cursor *cursor = &parser->cursor;

    cursor_skip_spaces(cursor);
    if (cursor_peek(cursor) != '"')
        return cursor_fail(cursor, cursor->at, "expected a string in double quotes");
    return word_parse_quoted(words_add(&parser->step->words, cursor), cursor) && parse_end_of_line(parser);
}

/* Returns the step's connection, opening it on first use. If the step sends data and the connection was lost,
 * reconnects unless unread input remains. */
static struct conn *get_connection(struct run *run, const struct step *step)
{
    const struct scenario_client *declared = &run->scenario->clients[step->client];
    struct conn *conn = &run->clients[step->client].conn;
    const char *address = run->target->nodes[declared->node].address;

    if (!(step->kind->flags & STEP_COLLECTS) && conn->state > CONN_OPEN && conn->in.size == 0)
        client_close(&run->clients[step->client]);
    if (run->target->mock != NULL)
        address = declared->name.data; /* `fault` steps match connections by name, e.g. "A.worker" */
    if (conn->state == CONN_NONE)
        conn_open(conn, &run->target->env, address);
    return conn;
}

static bool is_expected_disconnect(const struct run *run, const struct step *step, const struct conn *conn)
{
    static const enum conn_state losses[EXPECT_KIND_COUNT] = {
        [EXPECT_CLOSED] = CONN_CLOSED,
        [EXPECT_RESET] = CONN_RESET,
        [EXPECT_REFUSED] = CONN_REFUSED,
    };
    enum conn_state expected = losses[step->expect.kind], got = conn->state;

    if (run->target->conflates_reset_and_close && (got == CONN_RESET || got == CONN_CLOSED) &&
        (expected == CONN_RESET || expected == CONN_CLOSED))
        got = expected;
    return expected != CONN_NONE && got == expected && !conn_has_reply(conn);
}

static bool check_result(struct run *run, const struct step *step)
{
    struct run_client *client = &run->clients[step->client];
    struct value value;

    if (is_expected_disconnect(run, step, &client->conn)) {
        client_close(client);
        return true;
    }
    return conn_read(&client->conn, &run->arena, &value)
               ? run_check_expectation(run, step, &value)
               : client_fail_expectation(run, client, step, run_format_expectation(run, step));
}

static bool check_expectation(struct run *run, const struct step *step)
{
    struct run_client *client = &run->clients[step->client];
    int64_t probe_us = run->target->probe_us;

    switch (step->expect.kind) {
    case EXPECT_LATER: /* do not wait for the reply; a later step reads it */
        client->is_raw = true;
        conn_process(&client->conn);
        return true;
    case EXPECT_BLOCKED:
        return client_expect_blocked(run, step);
    case EXPECT_NOTHING:
        if (!run_wait(run, probe_us, client_is_readable, client))
            return !run->has_failed;
        /* Wait for the rest of the unexpected reply so that it can be reported in full. */
        run_wait(run, probe_us, client_is_done, client);
        return client_fail_expectation(run, client, step, "nothing");
    default:
        run_wait(run, run->reply_timeout_us, client_is_done, client);
        return !run->has_failed && check_result(run, step);
    }
}

static void write_command(struct run *run, const struct step *step, struct conn *conn)
{
    struct buffer request = {0};

    reply_array(&request, step->words.count);
    for (size_t i = 0; i < step->words.count; i++)
        reply_bulk(&request, run_expand_word(run, &step->words.list[i]));
    if (conn->state == CONN_REFUSED && run->target->mock != NULL)
        mockd_record_refused(run->target->mock, run->scenario->clients[step->client].name.data, request.data,
                             request.size);
    conn_write(conn, arena_move_buffer(&run->arena, &request));
}

/* Retries the command until the reply matches or the `within` duration elapses. */
static bool send_with_retry(struct run *run, const struct step *step)
{
    int64_t end_us = run_now_us(run) + step->duration_us, probe_us = run->target->probe_us;
    struct run_client *client = &run->clients[step->client];

    for (;;) {
        struct conn *conn = get_connection(run, step);
        int64_t remaining_us = end_us - run_now_us(run), timeout_us = client_reply_timeout_us(run, step);
        struct value value;

        if (remaining_us < timeout_us)
            timeout_us = remaining_us > probe_us ? remaining_us : probe_us;
        write_command(run, step, conn);
        run_wait(run, timeout_us, client_is_done, client);
        if (run->has_failed)
            return false;
        if (run_now_us(run) >= end_us || is_expected_disconnect(run, step, conn))
            return check_result(run, step);
        if (!conn_read(conn, &run->arena, &value))
            client_close(client); /* reconnect so that the retry does not read a stale reply */
        else if (run_match_value(run, step, &value))
            return true;
        run_wait(run, min_time_us(end_us - run_now_us(run), RETRY_US), NULL, NULL);
    }
}

bool run_send_step(struct run *run, const struct step *step)
{
    const struct step *blocked = run->clients[step->client].blocked;

    if (blocked != NULL)
        return run_set_error(run, step, "this connection is blocked by the command on line %d",
                             blocked->line);
    if (step->duration_us > 0)
        return send_with_retry(run, step);
    write_command(run, step, get_connection(run, step));
    return check_expectation(run, step);
}

bool run_raw_step(struct run *run, const struct step *step)
{
    struct conn *conn = get_connection(run, step);

    conn_write(conn, run_expand_word(run, &step->words.list[0]));
    run->clients[step->client].is_raw = true;
    conn_process(conn);
    return true;
}

bool run_recv_step(struct run *run, const struct step *step)
{
    get_connection(run, step);
    run->clients[step->client].blocked = NULL;
    return check_expectation(run, step);
}

bool run_close_step(struct run *run, const struct step *step)
{
    if (step->kind->subject == STEP_NODE && run->clients[step->client].conn.state == CONN_NONE)
        return run_set_error(run, step, "this connection is not open");
    client_close(&run->clients[step->client]);
    return true;
}
