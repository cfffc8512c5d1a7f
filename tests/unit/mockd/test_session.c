/* SPDX-License-Identifier: MIT */
#include "mockd/conn/session.h"

#include "mockd/cluster/cluster.h"
#include "mockd/conn/loop.h"
#include "mockd/server/host_files.h"
#include "tests/support/test.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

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
    const char *after_time = strchr(line, ' ');
    struct fixture *f = ctx;

    buffer_add_text(&f->log, after_time + 1);
    buffer_add_text(&f->log, "\n");
}

static int setup(void **state)
{
    struct fixture *f = xcalloc(1, sizeof(*f));

    f->cluster = mockd_new(&(struct mockd_options){.seed = 7, .on_event = record_event, .event_ctx = f});
    f->peer = connect_peer(f->cluster, &f->is_freed);
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    mockd_free(f->cluster);
    buffer_fini(&f->log);
    free(f);
    return 0;
}

static void send_input(struct fixture *f, const char *text)
{
    session_feed(&f->peer->session, text, strlen(text));
}

static void run_until_idle(struct fixture *f)
{
    assert_int_equal(mockd_advance(f->cluster, 0), 0);
}

static void assert_received(const struct fixture *f, const char *expected)
{
    const struct buffer *received = &f->peer->received;

    assert_false(f->is_freed);
    assert_int_equal(received->size, strlen(expected));
    if (received->size > 0)
        assert_memory_equal(received->data, expected, received->size);
}

/* Prevents the session from being freed when the node closes it, so that the test can read its output. */
static void retain_session(struct fixture *f)
{
    f->peer->session.is_in_use = true;
}

static void assert_closed_after(struct fixture *f, const char *expected)
{
    assert_true(f->peer->session.is_closed);
    assert_received(f, expected);
    session_free(&f->peer->session);
    assert_true(f->is_freed);
}

#define SET_UP    setup
#define TEAR_DOWN teardown

TEST(pending_replies_are_flushed_before_close, struct fixture *f)
{
    retain_session(f);
    f->peer->send_limit = 1;
    send_input(f, "PING\r\nPING two\r\nQUIT\r\n");
    run_until_idle(f);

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
    send_input(f, "GETJOB FROM q\r\nADDJOB q body 0\r\n");
    run_until_idle(f);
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
    enum { SIZE = 1 << 20, REQUESTS = 30 };

    f->peer->send_limit = 0;
    for (int i = 0; i < REQUESTS; i++)
        send_large_ping(f, SIZE);
    run_until_idle(f);

    assert_true(session_peek_output(&f->peer->session).size > (size_t)REQUESTS * SIZE);
    assert_int_equal(resp_unread_size(&f->peer->session.reader), 0);
}

TEST(unsent_reply_limit_pauses_input, struct fixture *f)
{
    struct session *session = &f->peer->session;

    f->peer->send_limit = 0;
    for (int i = 0; i < 3; i++)
        send_large_ping(f, SESSION_UNSENT_MAX / 2);
    send_input(f, "PING\r\n");
    run_until_idle(f);
    assert_true(session_output_is_full(session) && !session_accepts_input(session));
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

    send_large_ping(f, 1 << 20);
    send_large_ping(f, 1 << 20);
    session_serve(session);

    assert_true(resp_unread_size(&session->reader) >= 1 << 20);
    run_until_idle(f);
    assert_int_equal(resp_unread_size(&session->reader), 0);
}

TEST(fault_preserves_partially_sent_earlier_reply, struct fixture *f)
{
    assert_int_equal(mockd_step(f->cluster, "fault A on GETJOB : reply 7", NULL), 0);
    f->peer->send_limit = 0;
    send_input(f, "PING 0123456789\r\nGETJOB TIMEOUT 300 FROM q\r\n");
    run_until_idle(f);
    f->peer->send_limit = 10; /* send part of the first reply before GETJOB times out */
    session_serve(&f->peer->session);
    f->peer->send_limit = 0;
    assert_int_equal(mockd_advance(f->cluster, 500000), 0);
    f->peer->send_limit = SIZE_MAX;
    loop_wake(f->cluster->loop, &f->peer->session);
    run_until_idle(f);

    assert_received(f, "$10\r\n0123456789\r\n:7\r\n");
}

/* session_is_waiting returns true only if the pending reply requires the clock to advance. */
TEST_NO_FIXTURE(detects_clients_waiting_on_clock)
{
    static const struct {
        const char *step, *request;
        bool is_waiting;
    } rows[] = {
        {NULL, "PING\r\n", false},
        {NULL, "GETJOB FROM q\r\n", true},
        {"fault A on PING : delay 1s", "PING\r\n", true},
        {"fault A on PING : dribble 1 every 1s", "PING\r\n", true},
        {"fault A on PING : late", "PING\r\n", false},
        {"fault A on PING : no-reply", "PING\r\n", false},
        {"freeze A", "", false},
        {"freeze A", "PING\r\n", true},
    };

    FOR_EACH_ROW (i, rows) {
        struct fixture f = {.cluster = mockd_new(NULL)};

        f.peer = connect_peer(f.cluster, &f.is_freed);
        if (rows[i].step != NULL)
            assert_int_equal(mockd_step(f.cluster, rows[i].step, NULL), 0);
        send_input(&f, rows[i].request);
        run_until_idle(&f);
        if (session_is_waiting(&f.peer->session) != rows[i].is_waiting)
            fail_msg("row %zu", i);
        assert_int_equal(mockd_free(f.cluster), 0); /* fails unless the fault was triggered */
    }
}

TEST(session_with_unsent_output_waits_for_frozen_node, struct fixture *f)
{
    f->peer->send_limit = 0;
    send_input(f, "PING\r\n");
    run_until_idle(f);
    assert_false(session_is_waiting(&f->peer->session));
    assert_int_equal(mockd_step(f->cluster, "freeze A", NULL), 0);
    assert_true(session_is_waiting(&f->peer->session));
}

/* Delaying one reply also delays the replies to all later requests. */
TEST(delayed_reply_is_never_partially_sent, struct fixture *f)
{
    assert_int_equal(mockd_step(f->cluster, "fault A on QLEN : delay 10ms", NULL), 0);
    f->peer->send_limit = 4;
    send_input(f, "PING\r\nQLEN q\r\nPING two\r\n");
    run_until_idle(f);
    assert_received(f, "+PONG\r\n");
    assert_int_equal(mockd_advance(f->cluster, 9999), 0);
    assert_received(f, "+PONG\r\n");
    session_end_input(&f->peer->session); /* EOF closes a session with a delayed reply */
    run_until_idle(f);
    assert_true(f->is_freed);
}

TEST(frozen_node_buffers_limited_input, struct fixture *f)
{
    struct session *session = &f->peer->session;

    assert_int_equal(mockd_step(f->cluster, "freeze A", NULL), 0);
    send_input(f, "PI");
    for (size_t size = 2; size < SESSION_WAITING_MAX; size++) {
        assert_true(session_accepts_input(session));
        session_feed(session, "x", 1);
    }
    assert_false(session_accepts_input(session));
    assert_int_equal(session_unread_size(session), SESSION_WAITING_MAX);
    assert_int_equal(mockd_step(f->cluster, "thaw A", NULL), 0);
    run_until_idle(f);
    assert_true(session_accepts_input(session));
}

TEST(log_records_requests_and_replies, struct fixture *f)
{
    send_input(f, "PING \"a\\n\\x00\"\r\nGETJOB TIMEOUT 1 FROM q\r\nNO\r\nQUIT\r\n");
    assert_int_equal(mockd_advance(f->cluster, 1000000), 0);
    buffer_add(&f->log, "", 1);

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
    struct buffer request = {0};

    buffer_add_text(&request, "NO");
    for (int i = 0; i < 10000; i++)
        buffer_add_text(&request, i % 100 == 0 ? " " : "x");
    buffer_add_text(&request, "\r\n");
    f->log.size = 0;
    session_feed(&f->peer->session, request.data, request.size);
    buffer_fini(&request);
    run_until_idle(f);
    buffer_add(&f->log, "", 1);

    assert_contains(f->log.data, "xxxx\"... \"xxxx");
    assert_true(f->log.size < 1000);
}

TEST(disconnect_does_not_discard_requests_unless_they_hang, struct fixture *f)
{
    assert_int_equal(mockd_step(f->cluster, "fault A on QLEN : hang", NULL), 0);
    send_input(f, "PING\r\nPING\r\nQLEN q\r\nPING\r\n");
    session_report_disconnect(&f->peer->session);
    run_until_idle(f);

    assert_true(f->is_freed);
    assert_int_equal(mockd_step(f->cluster, "expect A PING x2", NULL), 0);
}

/* The session stays open because the reply to QUIT cannot be sent. */
TEST(input_after_quit_is_not_buffered, struct fixture *f)
{
    f->peer->send_limit = 0;
    send_input(f, "QUIT\r\n");
    run_until_idle(f);

    send_input(f, "PING\r\n");

    assert_int_equal(session_unread_size(&f->peer->session), 0);
}

TEST(disconnect_does_not_resume_hung_session, struct fixture *f)
{
    assert_int_equal(mockd_step(f->cluster, "fault A on QLEN : hang", NULL), 0);
    send_input(f, "QLEN q\r\nPING\r\n");
    run_until_idle(f);
    session_report_disconnect(&f->peer->session);
    run_until_idle(f);

    assert_true(f->is_freed);
    assert_int_equal(mockd_step(f->cluster, "expect A PING x0", NULL), 0);
}

TEST(log_records_unread_requests_and_disconnects, struct fixture *f)
{
    assert_int_equal(mockd_step(f->cluster, "freeze A for 100ms", NULL), 0);
    f->log.size = 0;
    send_input(f, "QLEN q\r\nPING\r\n"); /* only the first unread request is logged */
    send_input(f, "PING two\r\n");
    run_until_idle(f);
    buffer_add_text(&f->log, "later:\n");
    assert_int_equal(mockd_advance(f->cluster, 1000000), 0);
    send_input(f, "GETJOB FROM q\r\n");
    run_until_idle(f);
    send_input(f, "PING three\r\n"); /* queued behind GETJOB, so not logged as waiting */
    run_until_idle(f);
    session_report_disconnect(&f->peer->session);
    run_until_idle(f);
    assert_true(f->is_freed);
    f->is_freed = false;
    f->peer = connect_peer(f->cluster, &f->is_freed);
    session_reset(&f->peer->session);
    session_report_disconnect(&f->peer->session); /* must not override the reset */
    run_until_idle(f);
    buffer_add(&f->log, "", 1);

    assert_string_equal(f->log.data, "A.1 waits with \"QLEN\" \"q\"\n"
                                     "later:\n"
                                     "step thaw A\n"
                                     "A thawed\n"
                                     "A.1 > \"QLEN\" \"q\"\n"
                                     "A.1 < :0\n"
                                     "A.1 > \"PING\"\n"
                                     "A.1 < +PONG\n"
                                     "A.1 > \"PING\" \"two\"\n"
                                     "A.1 < $3 two\n"
                                     "A.1 > \"GETJOB\" \"FROM\" \"q\"\n"
                                     "A queue \"q\" made\n"
                                     "A.1 closed\n"
                                     "A.2 connected\n"
                                     "A.2 reset\n");
}

/* Job IDs are never truncated, because the diagnoses (why.h) need every ID in a request. */
TEST(log_keeps_all_job_ids_in_long_request, struct fixture *f)
{
    enum { IDS = 20 };
    struct buffer request = {0}, expected = {0};

    buffer_add_text(&request, "ACKJOB");
    buffer_add_text(&expected, "A.1 > \"ACKJOB\"");
    for (int i = 0; i < IDS; i++) {
        buffer_printf(&request, " D-00000000-%024d-05a1", i);
        buffer_printf(&expected, " \"D-00000000-%024d-05a1\"", i);
    }
    buffer_add_text(&request, " other\r\n");
    buffer_add_text(&expected, "\n");
    f->log.size = 0;
    session_feed(&f->peer->session, request.data, request.size);
    run_until_idle(f);
    buffer_add(&f->log, "", 1);

    assert_contains(f->log.data, expected.data);
    buffer_fini(&request);
    buffer_fini(&expected);
}

/* ---- Session observer ---- */

static void observe_request(void *ctx, struct session *session, const struct bytes *argv, size_t argc)
{
    buffer_printf(ctx, "> %.*s %zu\n", BYTES_ARG(argv[0]), argc);
}

static void observe_bad_input(void *ctx, struct session *session, struct bytes input)
{
    buffer_printf(ctx, "> bad %zu\n", input.size);
}

static void observe_output(void *ctx, struct session *session, struct bytes output)
{
    buffer_printf(ctx, "< %zu\n", output.size);
}

/* Records a session change, ignoring repeated SESSION_DEFERRED and SESSION_SENT notifications. */
static void observe_change(void *ctx, struct session *session, enum session_change change)
{
    static const char *const names[] = {
        [SESSION_OPENED] = "opened",   [SESSION_DEFERRED] = "in line", [SESSION_READ] = "read",
        [SESSION_MATCHED] = "matched", [SESSION_FAULTED] = "faulted",  [SESSION_SENT] = "sent",
        [SESSION_CLOSED] = "closed"};
    struct buffer *events = ctx;
    const char *last = (const char *)memrchr(events->data, '\n', events->size - 1) + 1;

    if (change == SESSION_SENT && session->sent < session->client.out.size)
        return; /* only part of the output was sent */
    if (change == SESSION_READ)
        assert_int_equal(session_unread_size(session), 0);
    if (change == SESSION_SENT ? last[0] == '<'
                               : change != SESSION_DEFERRED || strcmp(last, "in line\n") != 0)
        buffer_printf(events, "%s\n", names[change]);
}

TEST(observer_receives_all_events_in_order, struct fixture *f)
{
    struct buffer events = {0};
    struct observer observer = {observe_request, observe_bad_input, observe_output, observe_change, &events};

    f->cluster->loop->observer = &observer;
    session_free(&f->peer->session);
    f->is_freed = false;
    f->peer = connect_peer(f->cluster, &f->is_freed);

    buffer_add_text(&events, "in two parts:\n");
    f->peer->send_limit = 5;
    send_input(f, "PING\r\nQLEN q\r\n");
    run_until_idle(f);
    f->peer->send_limit = SIZE_MAX;

    buffer_add_text(&events, "faults:\n");
    assert_int_equal(mockd_step(f->cluster, "fault A on PING : reply +PONG", NULL), 0);
    assert_int_equal(mockd_step(f->cluster, "fault A on QLEN : link *->* delay=1ms", NULL), 0);
    send_input(f, "PING\r\nQLEN q\r\n");
    run_until_idle(f);

    buffer_add_text(&events, "frozen:\n");
    assert_int_equal(mockd_step(f->cluster, "freeze A", NULL), 0);
    send_large_ping(f, 20000);
    send_input(f, "PING\r\n");
    run_until_idle(f);
    assert_int_equal(mockd_step(f->cluster, "thaw A", NULL), 0);
    run_until_idle(f);

    buffer_add_text(&events, "bad:\n");
    send_input(f, "*x\r\n");
    run_until_idle(f);
    assert_string_equal(events.data, "in two parts:\n> PING 1\n< 7\n> QLEN 2\n< 4\nsent\n"
                                     "faults:\n> PING 1\nmatched\nfaulted\n< 7\n"
                                     "> QLEN 2\nmatched\nfaulted\n< 4\nsent\n"
                                     "frozen:\nin line\n"
                                     "> PING 2\n< 20010\n> PING 1\n< 7\nread\n"
                                     "bad:\n> bad 4\n< 47\nsent\nclosed\n");
    buffer_fini(&events);
    f->cluster->loop->observer = NULL;
}

RUN_TESTS
