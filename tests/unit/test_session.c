/* SPDX-License-Identifier: MIT */
#include "mockd/conn/session.h"

#include "mockd/cluster/cluster.h"
#include "mockd/conn/loop.h"
#include "mockd/server/host_files.h"
#include "tests/support/test.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* A carrier that takes no more than it is told to. */
struct peer_end {
    struct session session;
    struct buffer got;
    size_t takes_max;
    bool *is_freed;
};

struct world {
    struct mockd *cluster;
    struct peer_end *peer;
    bool is_freed;
    struct buffer log;
};

static void take(struct session *session)
{
    struct peer_end *peer = container_of(session, struct peer_end, session);
    struct bytes output = session_output(session);
    size_t size = output.size < peer->takes_max ? output.size : peer->takes_max;

    buffer_add(&peer->got, output.data, size);
    session_sent(session, size);
    if (size > 0 && size < output.size)
        loop_wake(session->loop, session);
}

static void free_peer(struct session *session)
{
    struct peer_end *peer = container_of(session, struct peer_end, session);

    *peer->is_freed = true;
    buffer_fini(&peer->got);
    free(peer);
}

static struct peer_end *connect_to(struct mockd *cluster, bool *is_freed)
{
    static const struct transport transport = {.send = take, .free = free_peer};
    struct peer_end *peer = xcalloc(1, sizeof(*peer));

    session_init(&peer->session, cluster->loop, cluster->processes[0].node, &transport, "");
    peer->takes_max = SIZE_MAX;
    peer->is_freed = is_freed;
    return peer;
}

static void note_event(void *ctx, const char *line)
{
    const char *after_time = strchr(line, ' ');
    struct world *world = ctx;

    buffer_add_text(&world->log, after_time + 1);
    buffer_add_text(&world->log, "\n");
}

static int setup(void **state)
{
    struct world *world = xcalloc(1, sizeof(*world));

    world->cluster =
        mockd_new(&(struct mockd_options){.seed = 7, .on_event = note_event, .event_ctx = world});
    world->peer = connect_to(world->cluster, &world->is_freed);
    *state = world;
    return 0;
}

static int teardown(void **state)
{
    struct world *world = *state;

    mockd_free(world->cluster);
    buffer_fini(&world->log);
    free(world);
    return 0;
}

static void say(struct world *world, const char *text)
{
    session_feed(&world->peer->session, text, strlen(text));
}

static void run(struct world *world)
{
    assert_int_equal(mockd_advance(world->cluster, 0), 0);
}

static void assert_got(const struct world *world, const char *expected)
{
    const struct buffer *got = &world->peer->got;

    assert_false(world->is_freed);
    assert_int_equal(got->size, strlen(expected));
    if (got->size > 0)
        assert_memory_equal(got->data, expected, got->size);
}

/* Keeps the session after the node has closed it, so that the test can read its output. */
static void hold(struct world *world)
{
    world->peer->session.is_in_use = true;
}

static void assert_closed_after(struct world *world, const char *expected)
{
    assert_true(world->peer->session.is_closed);
    assert_got(world, expected);
    session_free(&world->peer->session);
    assert_true(world->is_freed);
}

/* Sends a request of another client. */
static void another_says(struct world *world, const char *text)
{
    struct mockd_conn *conn = mockd_connect(world->cluster, "A");

    mockd_send(conn, text, strlen(text));
    run(world);
    mockd_close(conn);
    run(world);
}

#define SET_UP    setup
#define TEAR_DOWN teardown

TEST(the_last_reply_is_sent_whole_before_it_closes, struct world *world)
{
    hold(world);
    world->peer->takes_max = 1;
    say(world, "PING\r\nPING two\r\nQUIT\r\n");
    run(world);

    assert_closed_after(world, "+PONG\r\n$3\r\ntwo\r\n+OK\r\n");
}

TEST(requests_before_the_end_of_input_are_answered, struct world *world)
{
    hold(world);
    world->peer->takes_max = 3;
    say(world, "PING\r\nPING two\r\nPIN");
    session_end_input(&world->peer->session);
    run(world);

    assert_closed_after(world, "+PONG\r\n$3\r\ntwo\r\n");
}

TEST(a_blocked_client_that_ends_its_input_is_closed, struct world *world)
{
    hold(world);
    say(world, "GETJOB FROM q\r\nADDJOB q body 0\r\n");
    run(world);
    session_end_input(&world->peer->session);
    run(world);

    assert_closed_after(world, "");
}

/* Sends a PING with an argument of this size. */
static void say_big_ping(struct world *world, size_t size)
{
    struct buffer request = {0};

    buffer_printf(&request, "*2\r\n$4\r\nPING\r\n$%zu\r\n", size);
    memset(buffer_reserve(&request, size), 'x', size);
    request.size += size;
    buffer_add_text(&request, "\r\n");
    session_feed(&world->peer->session, request.data, request.size);
    buffer_fini(&request);
}

TEST(a_pipeline_runs_although_its_client_reads_nothing, struct world *world)
{
    enum { SIZE = 1 << 20, REQUESTS = 30 };

    world->peer->takes_max = 0;
    for (int i = 0; i < REQUESTS; i++)
        say_big_ping(world, SIZE);
    run(world);

    assert_true(session_output(&world->peer->session).size > (size_t)REQUESTS * SIZE);
    assert_int_equal(resp_unread(&world->peer->session.reader), 0);
}

TEST(a_client_must_read_some_of_its_replies_in_the_end, struct world *world)
{
    struct session *session = &world->peer->session;

    world->peer->takes_max = 0;
    for (int i = 0; i < 3; i++)
        say_big_ping(world, SESSION_UNSENT_MAX / 2);
    say(world, "PING\r\n");
    run(world);
    assert_true(session_is_backed_up(session) && !session_takes_input(session));
    assert_true(session_unread(session) > 0);

    world->peer->takes_max = SIZE_MAX;
    loop_wake(world->cluster->loop, session);
    run(world);
    assert_int_equal(session_unread(session), 0);
    assert_true(session_takes_input(session));
}

TEST(other_clients_are_served_between_long_replies, struct world *world)
{
    struct session *session = &world->peer->session;

    say_big_ping(world, 1 << 20);
    say_big_ping(world, 1 << 20);
    session_serve(session);

    assert_true(resp_unread(&session->reader) >= 1 << 20);
    run(world);
    assert_int_equal(resp_unread(&session->reader), 0);
}

TEST(a_fault_spares_a_reply_that_is_sent_in_parts, struct world *world)
{
    assert_int_equal(mockd_step(world->cluster, "fault A on GETJOB : reply 7"), 0);
    world->peer->takes_max = 0;
    say(world, "PING 0123456789\r\nGETJOB TIMEOUT 300 FROM q\r\n");
    run(world);
    world->peer->takes_max = 10; /* once: then GETJOB ends */
    session_serve(&world->peer->session);
    world->peer->takes_max = 0;
    assert_int_equal(mockd_advance(world->cluster, 500000), 0);
    world->peer->takes_max = SIZE_MAX;
    loop_wake(world->cluster->loop, &world->peer->session);
    run(world);

    assert_got(world, "$10\r\n0123456789\r\n:7\r\n");
}

/* Does a client wait for a reply that needs time to pass? */
TEST_NO_FIXTURE(who_waits_for_time_is_known)
{
    static const struct {
        const char *step, *others, *request;
        bool is_waiting;
    } rows[] = {
        {NULL, NULL, "PING\r\n", false},
        {NULL, NULL, "GETJOB FROM q\r\n", true},
        {"fault A on PING : delay 1s", NULL, "PING\r\n", true},
        {"fault A on PING : dribble 1 every 1s", NULL, "PING\r\n", true},
        {"fault A on PING : late", NULL, "PING\r\n", false},
        {"fault A on PING : no-reply", NULL, "PING\r\n", false},
        {"freeze A", NULL, "", false},
        {"freeze A", NULL, "PING\r\n", true},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct world world = {.cluster = mockd_new(NULL)};

        world.peer = connect_to(world.cluster, &world.is_freed);
        if (rows[i].step != NULL)
            assert_int_equal(mockd_step(world.cluster, rows[i].step), 0);
        if (rows[i].others != NULL)
            another_says(&world, rows[i].others);
        say(&world, rows[i].request);
        run(&world);
        if (session_is_waiting(&world.peer->session) != rows[i].is_waiting)
            fail_msg("row %zu", i);
        mockd_free(world.cluster);
    }
}

TEST(who_has_not_read_all_waits_for_a_frozen_node, struct world *world)
{
    world->peer->takes_max = 0;
    say(world, "PING\r\n");
    run(world);
    assert_false(session_is_waiting(&world->peer->session));
    assert_int_equal(mockd_step(world->cluster, "freeze A"), 0);
    assert_true(session_is_waiting(&world->peer->session));
}

/* A delay holds back one reply, and what is sent behind it waits. */
TEST(a_delayed_reply_is_not_sent_in_part, struct world *world)
{
    assert_int_equal(mockd_step(world->cluster, "fault A on QLEN : delay 10ms"), 0);
    world->peer->takes_max = 4;
    say(world, "PING\r\nQLEN q\r\nPING two\r\n");
    run(world);
    assert_got(world, "+PONG\r\n");
    assert_int_equal(mockd_advance(world->cluster, 9999), 0);
    assert_got(world, "+PONG\r\n");
    session_end_input(&world->peer->session); /* the node drops a client whose reply waits */
    run(world);
    assert_true(world->is_freed);
}

TEST(a_frozen_node_takes_some_input_and_leaves_the_rest_to_the_socket, struct world *world)
{
    struct session *session = &world->peer->session;

    assert_int_equal(mockd_step(world->cluster, "freeze A"), 0);
    say(world, "PI");
    for (size_t size = 2; size < SESSION_WAITING_MAX; size++) {
        assert_true(session_takes_input(session));
        session_feed(session, "x", 1);
    }
    assert_false(session_takes_input(session));
    assert_int_equal(session_unread(session), SESSION_WAITING_MAX);
    assert_int_equal(mockd_step(world->cluster, "thaw A"), 0);
    run(world);
    assert_true(session_takes_input(session));
}

TEST(the_event_log_has_requests_and_replies, struct world *world)
{
    say(world, "PING \"a\\n\\x00\"\r\nGETJOB TIMEOUT 1 FROM q\r\nNO\r\nQUIT\r\n");
    assert_int_equal(mockd_advance(world->cluster, 1000000), 0);
    buffer_add(&world->log, "", 1);

    assert_string_equal(world->log.data, "cluster 1\n"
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

TEST(the_log_cuts_long_arguments_and_long_requests, struct world *world)
{
    struct buffer request = {0};

    buffer_add_text(&request, "NO");
    for (int i = 0; i < 10000; i++)
        buffer_add_text(&request, i % 100 == 0 ? " " : "x");
    buffer_add_text(&request, "\r\n");
    world->log.size = 0;
    session_feed(&world->peer->session, request.data, request.size);
    buffer_fini(&request);
    run(world);
    buffer_add(&world->log, "", 1);

    assert_non_null(strstr(world->log.data, "xxxx\"... \"xxxx"));
    assert_true(world->log.size < 1000);
}

TEST(the_log_tells_what_waits_and_how_a_client_ends, struct world *world)
{
    assert_int_equal(mockd_step(world->cluster, "freeze A for 100ms"), 0);
    world->log.size = 0;
    say(world, "QLEN q\r\nPING\r\n"); /* the first of them is told, once */
    say(world, "PING two\r\n");
    run(world);
    buffer_add_text(&world->log, "later:\n");
    assert_int_equal(mockd_advance(world->cluster, 1000000), 0);
    say(world, "GETJOB FROM q\r\n");
    run(world);
    say(world, "PING three\r\n"); /* it waits for its own client, not for the node */
    run(world);
    session_lose(&world->peer->session);
    run(world);
    assert_true(world->is_freed);
    world->is_freed = false;
    world->peer = connect_to(world->cluster, &world->is_freed);
    session_reset(&world->peer->session);
    session_lose(&world->peer->session); /* it stays a reset */
    run(world);
    buffer_add(&world->log, "", 1);

    assert_string_equal(world->log.data, "A.1 waits with \"QLEN\" \"q\"\n"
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

/* why.h must know which jobs a request names. */
TEST(the_log_has_all_ids_of_a_long_request, struct world *world)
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
    world->log.size = 0;
    session_feed(&world->peer->session, request.data, request.size);
    run(world);
    buffer_add(&world->log, "", 1);

    assert_non_null(strstr(world->log.data, expected.data));
    buffer_fini(&request);
    buffer_fini(&expected);
}

/* ---- An observer ---- */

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

/* That it stands in line, or was sent everything, may be told again. */
static void observe_change(void *ctx, struct session *session, enum session_change change)
{
    static const char *const names[] = {
        [SESSION_OPENED] = "opened",   [SESSION_IN_LINE] = "in line", [SESSION_READ] = "read",
        [SESSION_FAULTED] = "faulted", [SESSION_SENT] = "sent",       [SESSION_CLOSED] = "closed"};
    struct buffer *told = ctx;
    const char *last = (const char *)memrchr(told->data, '\n', told->size - 1) + 1;

    if (change == SESSION_SENT)
        assert_int_equal(session->sent, session->client.out.size);
    if (change == SESSION_READ)
        assert_int_equal(session_unread(session), 0);
    if (change == SESSION_SENT ? last[0] == '<' : change != SESSION_IN_LINE || strcmp(last, "in line\n") != 0)
        buffer_printf(told, "%s\n", names[change]);
}

TEST(an_observer_is_told_of_everything_in_its_order, struct world *world)
{
    struct buffer told = {0};
    struct observer observer = {observe_request, observe_bad_input, observe_output, observe_change, &told};

    world->cluster->loop->observer = &observer;
    session_free(&world->peer->session);
    world->is_freed = false;
    world->peer = connect_to(world->cluster, &world->is_freed);

    buffer_add_text(&told, "in two parts:\n");
    world->peer->takes_max = 5;
    say(world, "PING\r\nQLEN q\r\n");
    run(world);
    world->peer->takes_max = SIZE_MAX;

    buffer_add_text(&told, "faults:\n");
    assert_int_equal(mockd_step(world->cluster, "fault A on PING : reply +PONG"), 0);
    assert_int_equal(mockd_step(world->cluster, "fault A on QLEN : link *->* delay=1ms"), 0);
    say(world, "PING\r\nQLEN q\r\n");
    run(world);

    buffer_add_text(&told, "frozen:\n");
    assert_int_equal(mockd_step(world->cluster, "freeze A"), 0);
    say_big_ping(world, 20000);
    say(world, "PING\r\n");
    run(world);
    assert_int_equal(mockd_step(world->cluster, "thaw A"), 0);
    run(world);

    buffer_add_text(&told, "bad:\n");
    say(world, "*x\r\n");
    run(world);
    assert_string_equal(told.data, "in two parts:\n> PING 1\n< 7\n> QLEN 2\n< 4\nsent\n"
                                   "faults:\n> PING 1\nfaulted\n< 7\n> QLEN 2\nfaulted\n< 4\nsent\n"
                                   "frozen:\nin line\n"
                                   "> PING 2\n< 20010\n> PING 1\n< 7\nread\n"
                                   "bad:\n> bad 4\n< 47\nsent\nclosed\n");
    buffer_fini(&told);
    world->cluster->loop->observer = NULL;
}

RUN_TESTS
