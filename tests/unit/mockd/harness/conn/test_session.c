/* SPDX-License-Identifier: MIT */
#include "mockd/harness/conn/session.h"

#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/conn/loop.h"
#include "tests/support/cluster.h"

enum { MB = 1 << 20 };

/* A fake transport that accepts at most `send_limit` bytes per send. */
struct fake_peer {
    struct session session;
    struct buffer received;
    size_t send_limit;
    bool *is_freed;
};

struct fixture {
    struct mockd *cluster;
    struct fake_peer *peer;
    bool is_freed;
    struct buffer log;

    struct observer observer; /* used only by setup_observer */
    struct buffer observed;   /* one line per observer callback */
    const char *last_observed;
};

static void peer_send(struct session *session)
{
    struct fake_peer *peer = container_of(session, struct fake_peer, session);
    struct bytes output = session_peek_output(session);
    size_t size = output.size < peer->send_limit ? output.size : peer->send_limit;

    buffer_add(&peer->received, output.data, size);
    session_consume_output(session, size);
    if (size > 0 && size < output.size)
        loop_wake(session->loop, session);
}

static void free_peer(struct session *session)
{
    struct fake_peer *peer = container_of(session, struct fake_peer, session);

    *peer->is_freed = true;
    buffer_fini(&peer->received);
    free(peer);
}

static struct fake_peer *connect_peer(struct mockd *cluster, bool *is_freed)
{
    static const struct transport transport = {.send = peer_send, .free = free_peer};
    struct fake_peer *peer = xcalloc(1, sizeof(*peer));

    session_init(&peer->session, cluster->loop, cluster->processes[0].node, &transport, "");
    peer->send_limit = SIZE_MAX;
    peer->is_freed = is_freed;
    return peer;
}

static void record_event(void *ctx, const char *line)
{
    struct fixture *f = ctx;

    buffer_printf(&f->log, "%s\n", text_after(line, " ")); /* without the timestamp */
}

static void set_up(void **state)
{
    struct fixture *f = new_fixture(state, sizeof(*f));

    f->cluster = mockd_new(&(struct mockd_options){.seed = 7, .on_event = record_event, .event_ctx = f});
    f->peer = connect_peer(f->cluster, &f->is_freed);
}

static void tear_down(void **state)
{
    struct fixture *f = *state;

    mockd_free(f->cluster);
    buffer_fini(&f->log);
    buffer_fini(&f->observed);
}

static void reconnect(struct fixture *f)
{
    session_free(&f->peer->session);
    f->is_freed = false;
    f->peer = connect_peer(f->cluster, &f->is_freed);
}

static void send_input(struct fixture *f, const char *text)
{
    session_feed(&f->peer->session, text, strlen(text));
}

static void run_until_idle(struct fixture *f)
{
    advance(f->cluster, 0);
}

static void send_and_run(struct fixture *f, const char *text)
{
    send_input(f, text);
    run_until_idle(f);
}

static void assert_output(const struct fixture *f, const char *expected)
{
    assert_false(f->is_freed);
    assert_string_equal(buffer_bytes(&f->peer->received).data, expected);
    assert_int_equal(f->peer->received.size, strlen(expected));
}

/* Prevents the session from being freed when the node closes it, so that the test can read its output. */
static void retain_session(struct fixture *f)
{
    f->peer->session.is_in_use = true;
}

static void assert_closed_after(struct fixture *f, const char *expected)
{
    assert_true(f->peer->session.is_closed);
    assert_output(f, expected);
    session_free(&f->peer->session);
    assert_true(f->is_freed);
}

TEST(pending_replies_are_flushed_before_close, struct fixture *f)
{
    retain_session(f);
    f->peer->send_limit = 1;
    send_and_run(f, "PING\r\nPING two\r\nQUIT\r\n");

    assert_closed_after(f, "+PONG\r\n$3\r\ntwo\r\n+OK\r\n");
}

TEST(requests_before_eof_get_replies, struct fixture *f)
{
    retain_session(f);
    f->peer->send_limit = 3;
    send_input(f, "PING\r\nPING two\r\nPIN");
    session_end_input(&f->peer->session);
    run_until_idle(f);

    assert_closed_after(f, "+PONG\r\n$3\r\ntwo\r\n");
}

TEST(eof_closes_blocked_client, struct fixture *f)
{
    retain_session(f);
    send_and_run(f, "GETJOB FROM q\r\nADDJOB q body 0\r\n");
    session_end_input(&f->peer->session);
    run_until_idle(f);

    assert_closed_after(f, "");
}

/* Sends a PING with an argument of `size` bytes. */
static void send_large_ping(struct fixture *f, size_t size)
{
    struct buffer request = {0};

    buffer_printf(&request, "*2\r\n$4\r\nPING\r\n$%zu\r\n", size);
    memset(buffer_reserve(&request, size), 'x', size);
    request.size += size;
    buffer_add_text(&request, "\r\n");
    session_feed(&f->peer->session, request.data, request.size);
    buffer_fini(&request);
}

TEST(pipeline_runs_while_client_is_not_reading, struct fixture *f)
{
    enum { REQUESTS = 30 };

    f->peer->send_limit = 0;
    for (int i = 0; i < REQUESTS; i++)
        send_large_ping(f, MB);
    run_until_idle(f);

    assert_true(session_peek_output(&f->peer->session).size > (size_t)REQUESTS * MB);
    assert_int_equal(resp_unread_size(&f->peer->session.reader), 0);
}

TEST(unsent_reply_limit_pauses_input, struct fixture *f)
{
    struct session *session = &f->peer->session;

    assert_int_equal(session->unsent_max, SESSION_UNSENT_MAX);
    session->unsent_max = 4 * MB; /* reaching the default would take gigabytes of copying */

    f->peer->send_limit = 0;
    for (int i = 0; i < 3; i++)
        send_large_ping(f, session->unsent_max / 2);
    send_and_run(f, "PING\r\n");
    assert_true(session_output_is_full(session));
    assert_false(session_accepts_input(session));
    assert_true(session_unread_size(session) > 0);

    f->peer->send_limit = SIZE_MAX;
    loop_wake(f->cluster->loop, session);
    run_until_idle(f);
    assert_int_equal(session_unread_size(session), 0);
    assert_true(session_accepts_input(session));
}

TEST(session_yields_between_large_replies, struct fixture *f)
{
    struct session *session = &f->peer->session;

    send_large_ping(f, MB);
    send_large_ping(f, MB);
    session_serve(session);

    assert_true(resp_unread_size(&session->reader) >= MB);
    run_until_idle(f);
    assert_int_equal(resp_unread_size(&session->reader), 0);
}

TEST(fault_preserves_partially_sent_earlier_reply, struct fixture *f)
{
    run_passing_steps(f->cluster, "fault A on GETJOB : reply 7");
    f->peer->send_limit = 0;
    send_and_run(f, "PING 0123456789\r\nGETJOB TIMEOUT 300 FROM q\r\n");

    /* Send part of the first reply before GETJOB times out. */
    f->peer->send_limit = strlen("$10\r\n01234");
    session_serve(&f->peer->session);
    f->peer->send_limit = 0;
    advance(f->cluster, 500 * MILLISECONDS);

    f->peer->send_limit = SIZE_MAX;
    loop_wake(f->cluster->loop, &f->peer->session);
    run_until_idle(f);

    assert_output(f, "$10\r\n0123456789\r\n:7\r\n");
}

/* session_is_waiting returns true only if the pending reply requires the clock to advance. */
TEST_NO_FIXTURE(detects_clients_waiting_on_clock)
{
    static const struct {
        const char *step;
        const char *request;
        bool is_waiting;
    } rows[] = {
        {"", "PING\r\n", .is_waiting = false},
        {"", "GETJOB FROM q\r\n", .is_waiting = true},
        {"fault A on PING : delay 1s", "PING\r\n", .is_waiting = true},
        {"fault A on PING : dribble 1 every 1s", "PING\r\n", .is_waiting = true},
        {"fault A on PING : late", "PING\r\n", .is_waiting = false},
        {"fault A on PING : no-reply", "PING\r\n", .is_waiting = false},
        {"freeze A", "", .is_waiting = false},
        {"freeze A", "PING\r\n", .is_waiting = true},
    };

    FOR_EACH_ROW (i, rows) {
        struct fixture f = {.cluster = mockd_new(NULL)};

        f.peer = connect_peer(f.cluster, &f.is_freed);
        run_passing_steps(f.cluster, rows[i].step);
        send_and_run(&f, rows[i].request);

        assert_int_equal(session_is_waiting(&f.peer->session), rows[i].is_waiting);
        assert_int_equal(mockd_free(f.cluster), 0); /* fails unless the fault was triggered */
    }
}

TEST(session_with_unsent_output_waits_for_frozen_node, struct fixture *f)
{
    f->peer->send_limit = 0;
    send_and_run(f, "PING\r\n");
    assert_false(session_is_waiting(&f->peer->session));
    run_passing_steps(f->cluster, "freeze A");
    assert_true(session_is_waiting(&f->peer->session));
}

/* Delaying one reply also delays the replies to all later requests. */
TEST(delayed_reply_is_never_partially_sent, struct fixture *f)
{
    run_passing_steps(f->cluster, "fault A on QLEN : delay 10ms");
    f->peer->send_limit = 4;
    send_and_run(f, "PING\r\nQLEN q\r\nPING two\r\n");
    assert_output(f, "+PONG\r\n");

    advance(f->cluster, 10 * MILLISECONDS - 1);
    assert_output(f, "+PONG\r\n");

    session_end_input(&f->peer->session); /* EOF closes a session with a delayed reply */
    run_until_idle(f);
    assert_true(f->is_freed);
}

TEST(frozen_node_buffers_limited_input, struct fixture *f)
{
    struct session *session = &f->peer->session;

    run_passing_steps(f->cluster, "freeze A");
    send_input(f, "PI");
    for (size_t size = strlen("PI"); size < SESSION_WAITING_MAX; size++) {
        assert_true(session_accepts_input(session));
        session_feed(session, "x", 1);
    }
    assert_false(session_accepts_input(session));
    assert_int_equal(session_unread_size(session), SESSION_WAITING_MAX);

    run_passing_steps(f->cluster, "thaw A");
    run_until_idle(f);
    assert_true(session_accepts_input(session));
}

TEST(log_records_requests_and_replies, struct fixture *f)
{
    send_input(f, "PING \"a\\n\\x00\"\r\nGETJOB TIMEOUT 1 FROM q\r\nNO\r\nQUIT\r\n");
    advance(f->cluster, 1 * SECONDS);

    assert_string_equal(f->log.data, "cluster 1\n"
                                     "A.1 connected\n"
                                     "A.1 > \"PING\" \"a\\n\\x00\"\n"
                                     "A.1 < $3 a\\x0a\\x00\n"
                                     "A.1 > \"GETJOB\" \"TIMEOUT\" \"1\" \"FROM\" \"q\"\n"
                                     "A queue \"q\" made\n"
                                     "A.1 < *-1\n"
                                     "A.1 > \"NO\"\n"
                                     "A.1 < -ERR unknown command 'NO'\n"
                                     "A.1 > \"QUIT\"\n"
                                     "A.1 < +OK\n"
                                     "A.1 closed\n");
}

TEST(log_truncates_long_arguments_and_requests, struct fixture *f)
{
    const char *argument = formatted(" %s", repeated("x", 99));
    const char *arguments = repeated(argument, 100);

    send_and_run(f, formatted("NO%s\r\n", arguments));

    assert_contains(f->log.data, "xxxx\"... \"xxxx");
    assert_true(f->log.size < strlen(arguments) / 10);
}

static uint64_t count_executed_commands(const struct fixture *f)
{
    return f->cluster->processes[NODE_A].node->stats.commands;
}

TEST(disconnect_does_not_discard_requests_unless_they_hang, struct fixture *f)
{
    run_passing_steps(f->cluster, "fault A on QLEN : hang");
    send_input(f, "PING\r\nPING\r\nQLEN q\r\nPING\r\n");
    session_report_disconnect(&f->peer->session);
    run_until_idle(f);

    assert_true(f->is_freed);
    assert_int_equal(count_executed_commands(f), 2);
}

/* The session stays open because the reply to QUIT cannot be sent. */
TEST(input_after_quit_is_not_buffered, struct fixture *f)
{
    f->peer->send_limit = 0;
    send_and_run(f, "QUIT\r\n");

    send_input(f, "PING\r\n");

    assert_int_equal(session_unread_size(&f->peer->session), 0);
}

TEST(disconnect_does_not_resume_hung_session, struct fixture *f)
{
    run_passing_steps(f->cluster, "fault A on QLEN : hang");
    send_and_run(f, "QLEN q\r\nPING\r\n");
    session_report_disconnect(&f->peer->session);
    run_until_idle(f);

    assert_true(f->is_freed);
    assert_int_equal(count_executed_commands(f), 0);
}

/* Returns the events that have been logged since the previous call. */
static const char *take_log(struct fixture *f)
{
    const char *events = formatted("%.*s", BYTES_ARG(buffer_bytes(&f->log)));

    f->log.size = 0;
    return events;
}

TEST(log_records_only_first_request_that_waits_for_frozen_node, struct fixture *f)
{
    run_passing_steps(f->cluster, "freeze A for 100ms");
    take_log(f);

    send_input(f, "QLEN q\r\nPING\r\n");
    send_and_run(f, "PING two\r\n");
    assert_string_equal(take_log(f), "A.1 waits with \"QLEN\" \"q\"\n");

    advance(f->cluster, 1 * SECONDS);
    assert_string_equal(take_log(f), "step thaw A\n"
                                     "A thawed\n"
                                     "A.1 > \"QLEN\" \"q\"\n"
                                     "A.1 < :0\n"
                                     "A.1 > \"PING\"\n"
                                     "A.1 < +PONG\n"
                                     "A.1 > \"PING\" \"two\"\n"
                                     "A.1 < $3 two\n");
}

TEST(log_omits_request_that_waits_behind_getjob, struct fixture *f)
{
    /* An earlier wait for a frozen node must not cause later waits to be logged. */
    run_passing_steps(f->cluster, "freeze A for 100ms");
    send_and_run(f, "PING\r\n");
    advance(f->cluster, 1 * SECONDS);
    take_log(f);

    send_and_run(f, "GETJOB FROM q\r\n");
    send_and_run(f, "PING three\r\n");
    session_report_disconnect(&f->peer->session);
    run_until_idle(f);

    assert_true(f->is_freed);
    assert_string_equal(take_log(f), "A.1 > \"GETJOB\" \"FROM\" \"q\"\n"
                                     "A queue \"q\" made\n"
                                     "A.1 closed\n");
}

TEST(log_records_reset_although_disconnect_follows, struct fixture *f)
{
    reconnect(f);
    session_reset(&f->peer->session);
    session_report_disconnect(&f->peer->session);
    run_until_idle(f);

    assert_string_equal(text_after(f->log.data, "A.2 connected\n"), "A.2 reset\n");
}

/* Job IDs are never truncated, because the diagnoses (why.h) need every ID in a request. */
TEST(log_keeps_all_job_ids_in_long_request, struct fixture *f)
{
    const char *quoted_ids = "";

    for (int i = 0; i < 22; i++)
        quoted_ids = formatted("%s \"D-00000000-%024d-05a1\"", quoted_ids, i);
    send_and_run(f, formatted("ACKJOB%s other\r\n", quoted_ids));

    assert_contains(f->log.data, formatted("A.1 > \"ACKJOB\"%s\n", quoted_ids));
}

/* ---- Session observer ---- */

static void observe(struct fixture *f, const char *event)
{
    buffer_printf(&f->observed, "%s\n", event);
    f->last_observed = event;
}

static void observe_request(void *ctx, struct session *session, const struct bytes *argv, size_t argc)
{
    observe(ctx, formatted("> %.*s argc=%zu", BYTES_ARG(argv[0]), argc));
}

static void observe_bad_input(void *ctx, struct session *session, struct bytes input)
{
    observe(ctx, formatted("> bad %.*s", BYTES_ARG(input)));
}

static void observe_output(void *ctx, struct session *session, struct bytes output)
{
    observe(ctx, formatted("< %.*s", BYTES_ARG(output)));
}

static void observe_change(void *ctx, struct session *session, enum session_change change)
{
    static const char *const names[] = {[SESSION_OPENED] = "opened",   [SESSION_DEFERRED] = "deferred",
                                        [SESSION_READ] = "read",       [SESSION_MATCHED] = "matched",
                                        [SESSION_FAULTED] = "faulted", [SESSION_SENT] = "sent",
                                        [SESSION_CLOSED] = "closed"};
    struct fixture *f = ctx;
    bool completes_output = f->last_observed[0] == '<' && session->sent >= session->client.out.size;

    /* These two notifications can repeat any number of times, so only one of each series is recorded. */
    if (change == SESSION_SENT && !completes_output)
        return;
    if (change == SESSION_DEFERRED && strcmp(f->last_observed, "deferred") == 0)
        return;

    if (change == SESSION_READ)
        assert_int_equal(session_unread_size(session), 0);
    observe(f, names[change]);
}

static void set_up_observer(void **state)
{
    set_up(state);
    struct fixture *f = *state;

    f->observer =
        (struct observer){observe_request, observe_bad_input, observe_output, observe_change, NULL, f};
    f->last_observed = "";
    f->cluster->loop->observer = &f->observer;
    reconnect(f); /* only new sessions get the observer */
}

/* Asserts that no earlier output or notification is reported again with the next request. */
static void assert_next_request_is_observed_alone(struct fixture *f)
{
    f->observed.size = 0;
    send_and_run(f, "PING\r\n");
    assert_string_equal(f->observed.data, LINES("> PING argc=1", "< +PONG\r\n", "sent"));
}

TEST_WITH(observer_sees_whole_replies_despite_partial_sends, set_up_observer, tear_down, struct fixture *f)
{
    f->peer->send_limit = strlen("+PONG");
    send_and_run(f, "PING\r\nQLEN q\r\n");

    assert_string_equal(f->observed.data,
                        LINES("> PING argc=1", "< +PONG\r\n", "> QLEN argc=2", "< :0\r\n", "sent"));
    assert_next_request_is_observed_alone(f);
}

TEST_WITH(observer_sees_fault_between_request_and_reply, set_up_observer, tear_down, struct fixture *f)
{
    run_passing_steps(f->cluster, "fault A on PING : reply +PONG");
    run_passing_steps(f->cluster, "fault A on QLEN : link *->* delay=1ms");
    send_and_run(f, "PING\r\nQLEN q\r\n");

    assert_string_equal(f->observed.data, LINES("> PING argc=1", "matched", "faulted", "< +PONG\r\n",
                                                "> QLEN argc=2", "matched", "faulted", "< :0\r\n", "sent"));
    assert_next_request_is_observed_alone(f);
}

TEST_WITH(observer_sees_when_deferred_input_has_been_read, set_up_observer, tear_down, struct fixture *f)
{
    enum { ARGUMENT_SIZE = 20000 };
    const char *echo = formatted("< $%d\r\n%s\r\n", ARGUMENT_SIZE, repeated("x", ARGUMENT_SIZE));

    run_passing_steps(f->cluster, "freeze A");
    send_large_ping(f, ARGUMENT_SIZE);
    send_and_run(f, "PING\r\n");
    run_passing_steps(f->cluster, "thaw A");
    run_until_idle(f);

    assert_string_equal(f->observed.data,
                        LINES("deferred", "> PING argc=2", echo, "> PING argc=1", "< +PONG\r\n", "read"));
    assert_next_request_is_observed_alone(f);
}

TEST_WITH(observer_sees_bad_input_and_close, set_up_observer, tear_down, struct fixture *f)
{
    const char *error = "< -ERR Protocol error: invalid multibulk length\r\n";

    send_and_run(f, "*x\r\n");

    assert_string_equal(f->observed.data, LINES("> bad *x\r\n", error, "sent", "closed"));
}

RUN_TESTS
