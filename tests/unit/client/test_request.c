/* SPDX-License-Identifier: MIT */
/* Tests which calls the client retries, and which errors it returns, when a connection is lost. */
#include "tests/support/client_fixture.h"
#include "tests/support/test.h"

#include <string.h>

#define ID       "D-aaaaaaaa-000000000000000000000007-05a1"
#define ID_REPLY "+" ID "\r\n"

/* The call_* functions each invoke one command with fixed arguments. */
static int call_addjob(struct disq *client)
{
    return disq_addjob(client, "q", "x", 1, NULL, NULL);
}

static int call_addjob_allow_resend(struct disq *client)
{
    return disq_addjob(client, "q", "x", 1, &(struct disq_addjob_options){.allow_resend = true}, NULL);
}

static int call_getjob(struct disq *client)
{
    struct disq_job *job;
    int rc = disq_getjob(client, "mail", NULL, &job);

    disq_job_list_free(client, job);
    return rc;
}

static int wait_for_result(struct disq *client, int rc)
{
    if (rc != 0)
        return rc;
    disq_wait(client);
    return disq_finish(client);
}

static const char *const ids[] = {ID};

#define CALL(name, start)                                                                                    \
    static int call_##name(struct disq *client)                                                              \
    {                                                                                                        \
        return wait_for_result(client, disq_##name##_start start);                                           \
    }

CALL(ackjob, (client, ids, 1))
CALL(fastack, (client, ids, 1))
CALL(deljob, (client, ids, 1))
CALL(nack, (client, ids, 1))
CALL(enqueue, (client, ids, 1))
CALL(dequeue, (client, ids, 1))
CALL(working, (client, ID))
CALL(show, (client, ID))
CALL(qlen, (client, "q", 0))
CALL(qpeek, (client, "q", 0, 1))
CALL(qstat, (client, "q", 0))
CALL(qscan, (client, "0", NULL))
CALL(jscan, (client, "0", NULL))
CALL(pause, (client, "q", 0, DISQ_PAUSE_ASK, false))
CALL(info, (client, NULL))
CALL(time, (client))
CALL(command, (client, &(struct disq_bytes){"MONITOR", 7}, 1))

static int call_pause_local(struct disq *client)
{
    return wait_for_result(client, disq_pause_start(client, "q", 0, DISQ_PAUSE_IN, false));
}

static int call_pause_broadcast(struct disq *client)
{
    return wait_for_result(client, disq_pause_start(client, "q", 0, DISQ_PAUSE_IN, true));
}

static const struct {
    int (*invoke)(struct disq *client);
    const char *request;
    const char *reply;
    int loss_error; /* expected error if the reply is lost, or 0 if the call is retried */
} calls[] = {
    {call_addjob, "ADDJOB q x 5000|", ID_REPLY, DISQ_MAYBE_SENT},
    {call_addjob_allow_resend, "ADDJOB q x 5000|", ID_REPLY, 0},
    {call_getjob, "GETJOB FROM mail|", "*-1\r\n", DISQ_CLOSED},
    {call_ackjob, "ACKJOB " ID "|", ":1\r\n", 0},
    {call_fastack, "FASTACK " ID "|", ":1\r\n", 0},
    {call_deljob, "DELJOB " ID "|", ":1\r\n", 0},
    {call_nack, "NACK " ID "|", ":1\r\n", DISQ_CLOSED},
    {call_enqueue, "ENQUEUE " ID "|", ":1\r\n", DISQ_CLOSED},
    {call_dequeue, "DEQUEUE " ID "|", ":1\r\n", DISQ_CLOSED},
    {call_working, "WORKING " ID "|", ":300\r\n", 0},
    {call_show, "SHOW " ID "|", "$-1\r\n", 0},
    {call_qlen, "QLEN q|", ":1\r\n", 0},
    {call_qpeek, "QPEEK q 1|", "*0\r\n", 0},
    {call_qstat, "QSTAT q|", "*0\r\n", 0},
    {call_qscan, "QSCAN 0|", "*2\r\n$1\r\n0\r\n*0\r\n", 0},
    {call_jscan, "JSCAN 0|", "*2\r\n$1\r\n0\r\n*0\r\n", 0},
    {call_pause, "PAUSE q state|", "+none\r\n", 0},
    {call_pause_local, "PAUSE q in|", "+in\r\n", DISQ_CLOSED},
    {call_pause_broadcast, "PAUSE q in bcast|", "+in\r\n", 0},
    {call_info, "INFO|", "$1\r\n#\r\n", 0},
    {call_time, "TIME|", "*2\r\n$1\r\n1\r\n$1\r\n0\r\n", 0},
    {disq_ping, "PING|", "+PONG\r\n", 0},
    {call_command, "MONITOR|", "*0\r\n", DISQ_CLOSED},
};

enum { CALL_COUNT = ARRAY_LEN(calls) };

/* Recreates the fixture with a connected client, so that each call starts from a clean state. */
static struct client_fixture *reset_fixture(void **state)
{
    fixture_teardown(state);
    fixture_setup(state);
    fixture_connected_client(*state, (struct disq_options){0});
    return *state;
}

#define SET_UP    fixture_setup
#define TEAR_DOWN fixture_teardown

TEST(dead_connection_is_detected_before_sending)
{
    for (int i = 0; i < CALL_COUNT; i++) {
        struct client_fixture *f = reset_fixture(state);

        scripted_close_all(f->a);
        scripted_advance(f->net, 1 * SECONDS);
        scripted_reply(f->a, calls[i].reply);

        assert_int_equal(calls[i].invoke(f->client), 0);
        assert_memory_equal(scripted_requests(f->a), "HELLO|", 6);
        assert_string_equal(scripted_requests(f->a) + 6, calls[i].request);
    }
}

TEST(reset_before_first_byte_is_retried)
{
    for (int i = 0; i < CALL_COUNT; i++) {
        struct client_fixture *f = reset_fixture(state);

        scripted_refuse(f->a, false);
        scripted_accept(f->a);
        scripted_reply(f->a, calls[i].reply);

        assert_int_equal(calls[i].invoke(f->client), 0);
        assert_string_equal(scripted_requests(f->a) + 6, calls[i].request);
    }
}

TEST(only_safe_calls_are_retried_after_partial_send)
{
    for (int i = 0; i < CALL_COUNT; i++) {
        struct client_fixture *f = reset_fixture(state);

        scripted_break_after(f->a, 5);
        scripted_reply(f->a, calls[i].reply);

        assert_int_equal(calls[i].invoke(f->client), calls[i].loss_error);
        if (calls[i].loss_error == 0)
            assert_string_equal(scripted_requests(f->a) + 6, calls[i].request);
        else
            assert_string_equal(scripted_requests(f->a), "");
    }
}

static void check_lost_reply(void **state, void (*lose_reply)(struct scripted_server *server))
{
    for (int i = 0; i < CALL_COUNT; i++) {
        struct client_fixture *f = reset_fixture(state);
        size_t size = strlen(calls[i].request);
        const char *requests = scripted_requests(f->a);

        lose_reply(f->a);
        scripted_reply(f->a, calls[i].reply);

        assert_int_equal(calls[i].invoke(f->client), calls[i].loss_error);
        assert_memory_equal(requests, calls[i].request, size);
        if (calls[i].loss_error != 0) {
            assert_string_equal(requests + size, "");
            assert_string_not_equal(disq_error_text(f->client), "");
        } else {
            assert_memory_equal(requests + size, "HELLO|", 6);
            assert_string_equal(requests + size + 6, calls[i].request);
        }
        assert_int_equal(scripted_open_count(f->net), calls[i].loss_error == 0);
    }
}

static void reset_connection(struct scripted_server *server)
{
    scripted_reset(server);
}

static void close_before_reply(struct scripted_server *server)
{
    scripted_reply_and_close(server, "");
}

static void close_mid_reply(struct scripted_server *server)
{
    scripted_reply_and_close(server, "*");
}

/* Loses the reply by making the node's host unreachable. */
static void make_unreachable(struct scripted_server *server)
{
    scripted_unreachable(server);
}

TEST(only_safe_calls_are_retried_if_node_is_unreachable)
{
    check_lost_reply(state, make_unreachable);
}

TEST(only_safe_calls_are_retried_after_connection_reset)
{
    check_lost_reply(state, reset_connection);
}

TEST(only_safe_calls_are_retried_after_connection_closes)
{
    check_lost_reply(state, close_before_reply);
}

TEST(only_safe_calls_are_retried_after_truncated_reply)
{
    check_lost_reply(state, close_mid_reply);
}

TEST(error_reply_is_never_retried)
{
    for (int i = 0; i < CALL_COUNT; i++) {
        struct client_fixture *f = reset_fixture(state);
        bool accepts_error_reply = calls[i].invoke == call_command;

        scripted_reply(f->a, "-ERR not now\r\n");
        scripted_reply(f->a, calls[i].reply);

        assert_int_equal(calls[i].invoke(f->client), accepts_error_reply ? 0 : DISQ_SERVER_ERROR);
        assert_string_equal(scripted_requests(f->a), calls[i].request);
    }
}

/* Simulates a node that completes the handshake and then resets the connection on every send. */
static ssize_t send_handshake_only(void *ctx, int handle, const void *bytes, size_t size)
{
    static const char hello[] = "*1\r\n$5\r\nHELLO\r\n";
    bool is_hello = size == sizeof(hello) - 1 && memcmp(bytes, hello, size) == 0;

    return is_hello ? scripted_env(ctx)->send(ctx, handle, bytes, size) : DISQ_RESET;
}

TEST(unsent_request_fails_with_closed_error)
{
    struct client_fixture *f = reset_fixture(state);
    struct disq_env env = *scripted_env(f->net);

    env.send = send_handshake_only;
    for (int i = 0; i < CALL_COUNT; i++) {
        struct disq *client = disq_new(&(struct disq_options){.nodes = "a:1", .env = &env});
        int rc = calls[i].invoke(client);

        disq_free(client);
        assert_int_equal(rc, DISQ_CLOSED);
    }
}

/* Lets the initial handshake and the first request through. After that, only handshakes succeed. */
static ssize_t send_one_request(void *ctx, int handle, const void *bytes, size_t size)
{
    return scripted_send_count(ctx) < 2 ? scripted_env(ctx)->send(ctx, handle, bytes, size)
                                        : send_handshake_only(ctx, handle, bytes, size);
}

TEST(failed_retries_preserve_original_error, struct client_fixture *f)
{
    struct disq_env env = *scripted_env(f->net);
    struct disq *client;

    env.send = send_one_request;
    client = disq_new(&(struct disq_options){.nodes = "a:1", .env = &env});
    scripted_reset(f->a);

    assert_int_equal(call_addjob_allow_resend(client), DISQ_MAYBE_SENT);
    assert_string_equal(scripted_requests(f->a), "HELLO|ADDJOB q x 5000|HELLO|HELLO|HELLO|");
    disq_free(client);
}

TEST(retried_getjob_rounds_remaining_timeout_up)
{
    struct client_fixture *f = reset_fixture(state);

    scripted_reply_after(f->a, 1 * SECONDS + 1, "-LEAVING This node is leaving\r\n");
    scripted_reply(f->b, "*-1\r\n");

    assert_int_equal(disq_getjob(f->client, "mail", &(struct disq_getjob_options){.timeout_ms = 3000}, NULL),
                     0);
    assert_string_equal(scripted_requests(f->b), "HELLO|GETJOB TIMEOUT 2000 FROM mail|");
}

TEST(retried_getjob_uses_remaining_timeout)
{
    const struct disq_getjob_options options = {.timeout_ms = 3000};
    struct client_fixture *f = reset_fixture(state);
    struct disq_job *job;

    scripted_reply_after(f->a, 1 * SECONDS, "-LEAVING This node is leaving\r\n");
    scripted_reply(f->b, "*-1\r\n");

    assert_int_equal(disq_getjob(f->client, "mail", &options, &job), 0);
    assert_null(job);
    assert_string_equal(scripted_requests(f->a), "GETJOB TIMEOUT 3000 FROM mail|");
    assert_string_equal(scripted_requests(f->b), "HELLO|GETJOB TIMEOUT 2000 FROM mail|");
}

/* The client sends TIMEOUT 1 because TIMEOUT 0 would block indefinitely. */
TEST(overdue_getjob_retry_uses_minimum_timeout)
{
    const struct disq_getjob_options options = {.timeout_ms = 1000};
    struct client_fixture *f = reset_fixture(state);
    struct disq_job *job;

    scripted_reply_after(f->a, 1200 * MILLISECONDS, "-LEAVING This node is leaving\r\n");
    scripted_reply(f->b, "*-1\r\n");

    assert_int_equal(disq_getjob(f->client, "mail", &options, &job), 0);
    assert_string_equal(scripted_requests(f->b), "HELLO|GETJOB TIMEOUT 1 FROM mail|");
}

/* The deadline is the GETJOB timeout plus 1.5 s, measured from the first attempt. */
TEST(retried_getjob_keeps_original_deadline)
{
    const struct disq_getjob_options options = {.timeout_ms = 3000};
    struct client_fixture *f = reset_fixture(state);
    struct disq_job *job;

    scripted_reply_after(f->a, 1 * SECONDS, "-LEAVING This node is leaving\r\n");
    scripted_reply_after(f->b, 60 * SECONDS, "*-1\r\n");

    assert_int_equal(disq_getjob(f->client, "mail", &options, &job), DISQ_TIMEOUT);
    assert_int_equal(fixture_elapsed_ms(f), 4500);
}

TEST(poll_failure_aborts_call)
{
    struct client_fixture *f = reset_fixture(state);

    scripted_fail_wait(f->net, DISQ_NO_MEMORY);
    assert_int_equal(disq_ping(f->client), DISQ_NO_MEMORY);
    scripted_fail_wait(f->net, 0);
    scripted_reply(f->a, "+PONG\r\n");
    scripted_advance(f->net, 2 * SECONDS);

    assert_int_equal(disq_ping(f->client), 0);
    assert_string_equal(scripted_requests(f->a), "PING|HELLO|PING|");
}

TEST(poll_failure_does_not_mark_unsafe_call_retryable)
{
    for (int i = 0; i < CALL_COUNT; i++) {
        struct client_fixture *f = reset_fixture(state);
        bool is_safe = calls[i].loss_error == 0 && calls[i].invoke != call_addjob_allow_resend;

        scripted_fail_wait(f->net, DISQ_NO_MEMORY);

        assert_int_equal(calls[i].invoke(f->client), is_safe                              ? DISQ_NO_MEMORY
                                                     : calls[i].loss_error == DISQ_CLOSED ? DISQ_CLOSED
                                                                                          : DISQ_MAYBE_SENT);
        assert_string_equal(scripted_requests(f->a), calls[i].request);
    }
}

TEST(cancel_closes_connection_with_pending_reply)
{
    struct client_fixture *f = reset_fixture(state);

    assert_int_equal(disq_ping_start(f->client), 0);
    assert_int_equal(disq_process(f->client), DISQ_AGAIN);
    disq_cancel(f->client);
    disq_cancel(f->client);
    assert_int_equal(disq_next_deadline(f->client), DISQ_NEVER);
    assert_int_equal(disq_poll_handles(f->client, NULL, 0), 0);
    assert_int_equal(disq_process(f->client), 0);
    assert_int_equal(disq_finish(f->client), DISQ_CANCELLED);
    assert_int_equal(scripted_open_count(f->net), 0);
    disq_cancel(f->client);
}

RUN_TESTS
