/* SPDX-License-Identifier: MIT */
/* Connections that are lost before, during and after a request: which calls are repeated, and how the others
 * fail. */
#include "tests/support/client_fixture.h"
#include "tests/support/test.h"

#include <string.h>

#define ID       "D-aaaaaaaa-000000000000000000000007-05a1"
#define ID_REPLY "+" ID "\r\n"

/* One way to call each command. */
static int call_addjob(struct disq *client)
{
    return disq_addjob(client, "q", "x", 1, NULL, NULL);
}

static int call_addjob_twice_is_fine(struct disq *client)
{
    return disq_addjob(client, "q", "x", 1, &(struct disq_addjob_options){.allow_resend = true}, NULL);
}

static int call_getjob(struct disq *client)
{
    struct disq_job *job;
    int rc = disq_getjob(client, "mail", NULL, &job);

    disq_jobs_free(client, job);
    return rc;
}

static int end(struct disq *client, int rc)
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
        return end(client, disq_##name##_start start);                                                       \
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

static int call_pause_here(struct disq *client)
{
    return end(client, disq_pause_start(client, "q", 0, DISQ_PAUSE_IN, false));
}

static int call_pause_everywhere(struct disq *client)
{
    return end(client, disq_pause_start(client, "q", 0, DISQ_PAUSE_IN, true));
}

static const struct {
    int (*make)(struct disq *client);
    const char *request;
    const char *reply;
    int lost; /* the error after a lost reply. 0: the call is repeated */
} calls[] = {
    {call_addjob, "ADDJOB q x 5000|", ID_REPLY, DISQ_MAYBE_SENT},
    {call_addjob_twice_is_fine, "ADDJOB q x 5000|", ID_REPLY, 0},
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
    {call_pause_here, "PAUSE q in|", "+in\r\n", DISQ_CLOSED},
    {call_pause_everywhere, "PAUSE q in bcast|", "+in\r\n", 0},
    {call_info, "INFO|", "$1\r\n#\r\n", 0},
    {call_time, "TIME|", "*2\r\n$1\r\n1\r\n$1\r\n0\r\n", 0},
    {disq_ping, "PING|", "+PONG\r\n", 0},
    {call_command, "MONITOR|", "*0\r\n", DISQ_CLOSED},
};

enum { CALLS = sizeof(calls) / sizeof(calls[0]) };

/* Each call gets a new world and a connected client. */
static struct client_fixture *begin(void **state)
{
    fixture_teardown(state);
    fixture_setup(state);
    fixture_connected(*state, (struct disq_options){0});
    return *state;
}

#define SET_UP    fixture_setup
#define TEAR_DOWN fixture_teardown

TEST(a_dead_connection_is_noticed_before_sending)
{
    for (int i = 0; i < CALLS; i++) {
        struct client_fixture *f = begin(state);

        scripted_close_all(f->a);
        scripted_advance(f->world, 1 * SECONDS);
        scripted_reply(f->a, calls[i].reply);

        assert_int_equal(calls[i].make(f->client), 0);
        assert_memory_equal(scripted_requests(f->a), "HELLO|", 6);
        assert_string_equal(scripted_requests(f->a) + 6, calls[i].request);
    }
}

TEST(a_reset_before_the_first_byte_is_harmless)
{
    for (int i = 0; i < CALLS; i++) {
        struct client_fixture *f = begin(state);

        scripted_refuse(f->a, false);
        scripted_accept(f->a);
        scripted_reply(f->a, calls[i].reply);

        assert_int_equal(calls[i].make(f->client), 0);
        assert_string_equal(scripted_requests(f->a) + 6, calls[i].request);
    }
}

TEST(a_partly_sent_request_may_have_been_executed)
{
    for (int i = 0; i < CALLS; i++) {
        struct client_fixture *f = begin(state);

        scripted_break_after(f->a, 5);
        scripted_reply(f->a, calls[i].reply);

        assert_int_equal(calls[i].make(f->client), calls[i].lost);
        if (calls[i].lost == 0)
            assert_string_equal(scripted_requests(f->a) + 6, calls[i].request);
        else
            assert_string_equal(scripted_requests(f->a), "");
    }
}

static void check_lost_reply(void **state, void (*lose)(struct scripted_server *server))
{
    for (int i = 0; i < CALLS; i++) {
        struct client_fixture *f = begin(state);
        size_t size = strlen(calls[i].request);
        const char *requests = scripted_requests(f->a);

        lose(f->a);
        scripted_reply(f->a, calls[i].reply);

        assert_int_equal(calls[i].make(f->client), calls[i].lost);
        assert_memory_equal(requests, calls[i].request, size);
        if (calls[i].lost != 0) {
            assert_string_equal(requests + size, "");
            assert_string_not_equal(disq_error_text(f->client), "");
        } else {
            assert_memory_equal(requests + size, "HELLO|", 6);
            assert_string_equal(requests + size + 6, calls[i].request);
        }
        assert_int_equal(scripted_open_count(f->world), calls[i].lost == 0);
    }
}

static void lose_by_reset(struct scripted_server *server)
{
    scripted_reset(server);
}

static void lose_by_end(struct scripted_server *server)
{
    scripted_cut(server, "");
}

static void lose_by_cut(struct scripted_server *server)
{
    scripted_cut(server, "*");
}

/* The system says that no way leads to the node any more. */
static void lose_by_vanishing(struct scripted_server *server)
{
    scripted_vanish(server);
}

TEST(a_node_that_vanishes_may_have_executed_the_request)
{
    check_lost_reply(state, lose_by_vanishing);
}

TEST(a_reset_after_the_request_may_have_been_executed)
{
    check_lost_reply(state, lose_by_reset);
}

TEST(a_connection_closed_without_a_reply)
{
    check_lost_reply(state, lose_by_end);
}

TEST(a_connection_closed_within_a_reply)
{
    check_lost_reply(state, lose_by_cut);
}

TEST(no_call_is_repeated_after_an_error_reply)
{
    for (int i = 0; i < CALLS; i++) {
        struct client_fixture *f = begin(state);
        bool takes_errors = calls[i].make == call_command;

        scripted_reply(f->a, "-ERR not now\r\n");
        scripted_reply(f->a, calls[i].reply);

        assert_int_equal(calls[i].make(f->client), takes_errors ? 0 : DISQ_ERR);
        assert_string_equal(scripted_requests(f->a), calls[i].request);
    }
}

/* A node that completes the handshake and then accepts no bytes. */
static ssize_t send_greeting_only(void *ctx, int handle, const void *bytes, size_t size)
{
    static const char greeting[] = "*1\r\n$5\r\nHELLO\r\n";
    bool is_greeting = size == sizeof(greeting) - 1 && memcmp(bytes, greeting, size) == 0;

    return is_greeting ? scripted_env(ctx)->send(ctx, handle, bytes, size) : DISQ_RESET;
}

TEST(a_request_that_was_never_sent_is_not_maybe_sent)
{
    struct client_fixture *f = begin(state);
    struct disq_env env = *scripted_env(f->world);

    env.send = send_greeting_only;
    for (int i = 0; i < CALLS; i++) {
        struct disq *client = disq_new(&(struct disq_options){.nodes = "a:1", .env = &env});
        int rc = calls[i].make(client);

        disq_free(client);
        assert_int_equal(rc, DISQ_CLOSED);
    }
}

/* Only the first request arrives. */
static ssize_t send_one_request(void *ctx, int handle, const void *bytes, size_t size)
{
    return scripted_send_count(ctx) < 2 ? scripted_env(ctx)->send(ctx, handle, bytes, size)
                                        : send_greeting_only(ctx, handle, bytes, size);
}

TEST(a_request_that_was_sent_once_is_maybe_sent_whatever_comes_later, struct client_fixture *f)
{
    struct disq_env env = *scripted_env(f->world);
    struct disq *client;

    env.send = send_one_request;
    client = disq_new(&(struct disq_options){.nodes = "a:1", .env = &env});
    scripted_reset(f->a);

    assert_int_equal(call_addjob_twice_is_fine(client), DISQ_MAYBE_SENT);
    assert_string_equal(scripted_requests(f->a), "HELLO|ADDJOB q x 5000|HELLO|HELLO|HELLO|");
    disq_free(client);
}

TEST(a_repeated_getjob_waits_for_the_rest_of_its_timeout)
{
    const struct disq_getjob_options options = {.timeout_ms = 3000};
    struct client_fixture *f = begin(state);
    struct disq_job *job;

    scripted_reply_after(f->a, 1 * SECONDS, "-LEAVING This node is leaving\r\n");
    scripted_reply(f->b, "*-1\r\n");

    assert_int_equal(disq_getjob(f->client, "mail", &options, &job), 0);
    assert_null(job);
    assert_string_equal(scripted_requests(f->a), "GETJOB TIMEOUT 3000 FROM mail|");
    assert_string_equal(scripted_requests(f->b), "HELLO|GETJOB TIMEOUT 2000 FROM mail|");
}

/* With 0 the node would wait for ever. */
TEST(a_repeated_getjob_without_time_left_has_the_shortest_timeout)
{
    const struct disq_getjob_options options = {.timeout_ms = 1000};
    struct client_fixture *f = begin(state);
    struct disq_job *job;

    scripted_reply_after(f->a, 1200 * MILLISECONDS, "-LEAVING This node is leaving\r\n");
    scripted_reply(f->b, "*-1\r\n");

    assert_int_equal(disq_getjob(f->client, "mail", &options, &job), 0);
    assert_string_equal(scripted_requests(f->b), "HELLO|GETJOB TIMEOUT 1 FROM mail|");
}

/* The options' timeout plus 1.5 s, from the first time. */
TEST(a_repeated_getjob_has_the_same_deadline)
{
    const struct disq_getjob_options options = {.timeout_ms = 3000};
    struct client_fixture *f = begin(state);
    struct disq_job *job;

    scripted_reply_after(f->a, 1 * SECONDS, "-LEAVING This node is leaving\r\n");
    scripted_reply_after(f->b, 60 * SECONDS, "*-1\r\n");

    assert_int_equal(disq_getjob(f->client, "mail", &options, &job), DISQ_TIMEOUT);
    assert_int_equal(fixture_ms(f), 4500);
}

TEST(an_error_while_waiting_ends_the_call)
{
    struct client_fixture *f = begin(state);

    scripted_fail_wait(f->world, DISQ_NO_MEMORY);
    assert_int_equal(disq_ping(f->client), DISQ_NO_MEMORY);
    scripted_fail_wait(f->world, 0);
    scripted_reply(f->a, "+PONG\r\n");
    scripted_advance(f->world, 2 * SECONDS);

    assert_int_equal(disq_ping(f->client), 0);
    assert_string_equal(scripted_requests(f->a), "PING|HELLO|PING|");
}

TEST(an_error_while_waiting_does_not_suggest_an_unsafe_retry)
{
    for (int i = 0; i < CALLS; i++) {
        struct client_fixture *f = begin(state);
        bool is_safe = calls[i].lost == 0 && calls[i].make != call_addjob_twice_is_fine;

        scripted_fail_wait(f->world, DISQ_NO_MEMORY);

        assert_int_equal(calls[i].make(f->client), is_safe                        ? DISQ_NO_MEMORY
                                                   : calls[i].lost == DISQ_CLOSED ? DISQ_CLOSED
                                                                                  : DISQ_MAYBE_SENT);
        assert_string_equal(scripted_requests(f->a), calls[i].request);
    }
}

TEST(the_reply_to_a_cancelled_call_is_not_mixed_up)
{
    struct client_fixture *f = begin(state);

    assert_int_equal(disq_ping_start(f->client), 0);
    assert_int_equal(disq_process(f->client), DISQ_AGAIN);
    disq_cancel(f->client);
    disq_cancel(f->client);
    assert_int_equal(disq_next_deadline(f->client), DISQ_NEVER);
    assert_int_equal(disq_poll_handles(f->client, NULL, 0), 0);
    assert_int_equal(disq_process(f->client), 0);
    assert_int_equal(disq_finish(f->client), DISQ_CANCELLED);
    assert_int_equal(scripted_open_count(f->world), 0);
    disq_cancel(f->client);
}

RUN_TESTS
