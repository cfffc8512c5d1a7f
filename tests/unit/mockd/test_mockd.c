/* SPDX-License-Identifier: MIT */
#include "mockd/mockd.h"
#include "tests/support/test.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#define MS      INT64_C(1000)
#define SECONDS (1000 * MS)

static int setup(void **state)
{
    *state = mockd_new(&(struct mockd_options){.nodes = 3, .seed = 7});
    return *state == NULL;
}

static int teardown(void **state)
{
    mockd_free(*state);
    return 0;
}

static void send_text(struct mockd_conn *conn, const char *text)
{
    assert_int_equal(mockd_send(conn, text, strlen(text)), strlen(text));
}

static void assert_reply(struct mockd_conn *conn, const char *expected)
{
    char got[1024] = "";
    ssize_t size = mockd_recv(conn, got, sizeof(got) - 1);

    assert_true(size > 0);
    assert_string_equal(got, expected);
}

static bool is_readable(void *conn)
{
    return mockd_is_readable(conn);
}

#define SET_UP    setup
#define TEAR_DOWN teardown

TEST_NO_FIXTURE(mockd_new_rejects_invalid_options)
{
    static const struct mockd_options bad[] = {
        {.nodes = -1},
        {.nodes = 1001},
        {.base_port = 65536},
        {.base_port = -1},
        {.nodes = 2, .base_port = INT_MAX},
        {.nodes = 3, .base_port = 65534},
    };

    FOR_EACH_ROW (i, bad) {
        char error[100];

        assert_null(mockd_new(&bad[i]));
        assert_int_equal(mockd_options_check(&bad[i], error, sizeof(error)), MOCKD_INVALID);
        assert_contains(error, bad[i].base_port != 0 ? "ports" : "nodes");
    }
}

TEST_NO_FIXTURE(accepts_options_at_range_limits)
{
    static const struct mockd_options good[] = {
        {.nodes = 1000, .base_port = 1},
        {.nodes = 1, .base_port = 65535},
        {.nodes = 3, .base_port = 65533},
    };

    FOR_EACH_ROW (i, good)
        assert_int_equal(mockd_options_check(&good[i], NULL, 0), 0);
}

TEST_NO_FIXTURE(null_options_create_single_node)
{
    struct mockd *cluster = mockd_new(NULL);

    assert_int_equal(mockd_node_count(cluster), 1);
    assert_string_equal(mockd_node_name(cluster, 0), "A");
    assert_string_equal(mockd_node_host(cluster, 0), "127.0.0.1");
    assert_int_equal(mockd_node_port(cluster, 0), 7711);
    assert_int_equal(mockd_now_us(cluster), MOCKD_EPOCH_US);
    mockd_free(cluster);
}

TEST(lookup_of_unknown_node_fails, struct mockd *cluster)
{
    assert_null(mockd_node_name(cluster, 3));
    assert_null(mockd_node_id(cluster, -1));
    assert_null(mockd_node_host(cluster, 3));
    assert_int_equal(mockd_node_port(cluster, 3), -1);
    assert_null(mockd_connect(cluster, "D"));
    assert_null(mockd_connect(cluster, "127.0.0.1:7714"));
}

TEST(node_ids_derive_from_seed)
{
    struct mockd *same = mockd_new(&(struct mockd_options){.nodes = 2, .seed = 7});
    struct mockd *other = mockd_new(&(struct mockd_options){.nodes = 2, .seed = 8});

    assert_string_equal(mockd_node_id(same, 0), mockd_node_id(*state, 0));
    assert_string_not_equal(mockd_node_id(other, 0), mockd_node_id(*state, 0));
    assert_string_not_equal(mockd_node_id(same, 0), mockd_node_id(same, 1));
    assert_int_equal(strspn(mockd_node_id(same, 0), "0123456789abcdef"), 40);
    mockd_free(same);
    mockd_free(other);
}

TEST(connect_accepts_node_address)
{
    struct mockd_conn *conn = mockd_connect(*state, "127.0.0.1:7712");
    char expected[64];

    snprintf(expected, sizeof(expected), "$40\r\n%s\r\n", mockd_node_id(*state, 1));
    send_text(conn, "CLUSTER MYID\r\n");
    mockd_advance(*state, 0);

    assert_reply(conn, expected);
}

TEST(run_stops_at_deadline)
{
    struct mockd_conn *conn = mockd_connect(*state, "A");
    int64_t deadline_us = MOCKD_EPOCH_US + 1234567;

    send_text(conn, "GETJOB FROM q\r\n");

    assert_int_equal(mockd_run_until(*state, deadline_us, is_readable, conn), MOCKD_TIMEOUT);
    assert_int_equal(mockd_now_us(*state), deadline_us);
    assert_int_equal(mockd_run_until(*state, deadline_us - 1, is_readable, conn), MOCKD_TIMEOUT);
    assert_int_equal(mockd_now_us(*state), deadline_us);
}

TEST(advance_rejects_out_of_range_duration)
{
    assert_int_equal(mockd_advance(*state, -1), MOCKD_INVALID);
    assert_int_equal(mockd_advance(*state, INT64_MAX), MOCKD_INVALID);
    assert_int_equal(mockd_now_us(*state), MOCKD_EPOCH_US);
}

TEST(eof_follows_pending_replies)
{
    struct mockd_conn *conn = mockd_connect(*state, "A");
    char byte;

    send_text(conn, "QUIT\r\n");
    mockd_advance(*state, 0);

    assert_reply(conn, "+OK\r\n");
    assert_true(mockd_is_readable(conn));
    assert_int_equal(mockd_recv(conn, &byte, 1), 0);
    mockd_close(conn);
}

TEST(recv_supports_partial_reads)
{
    struct mockd_conn *conn = mockd_connect(*state, "A");
    char got[20] = "";

    send_text(conn, "PING\r\n");
    assert_false(mockd_is_readable(conn));
    mockd_advance(*state, 0);
    assert_true(mockd_is_readable(conn));
    assert_int_equal(mockd_recv(conn, got, 0), 0);
    assert_int_equal(mockd_recv(conn, got, 3), 3);
    assert_string_equal(got, "+PO");

    send_text(conn, "QLEN q\r\nPING\r\nQUIT\r\n"); /* queue more replies after the unread bytes */
    mockd_advance(*state, 0);
    assert_int_equal(mockd_recv(conn, got, 8), 8);
    assert_string_equal(got, "NG\r\n:0\r\n");
    assert_true(mockd_is_readable(conn));
    assert_reply(conn, "+PONG\r\n+OK\r\n");
    assert_true(mockd_is_readable(conn)); /* EOF also counts as readable */
    assert_int_equal(mockd_recv(conn, got, sizeof(got)), 0);
    assert_int_equal(mockd_recv(conn, got, 0), 0);
    mockd_close(conn);
}

TEST(crash_preserves_replies_already_sent)
{
    struct mockd_conn *conn = mockd_connect(*state, "A");
    char byte;

    send_text(conn, "PING\r\n");
    assert_int_equal(mockd_advance(*state, 0), 0);
    send_text(conn, "PING\r\n");
    assert_int_equal(mockd_step(*state, "crash A", NULL), 0);

    assert_reply(conn, "+PONG\r\n");
    assert_true(mockd_is_readable(conn));
    assert_int_equal(mockd_recv(conn, &byte, 1), 0);
    assert_null(mockd_connect(*state, "A"));
    mockd_close(conn);
}

TEST(only_first_send_after_close_succeeds)
{
    struct mockd_conn *conn = mockd_connect(*state, "A");
    char byte;

    assert_int_equal(mockd_step(*state, "crash A", NULL), 0);
    assert_int_equal(mockd_send(conn, "PING\r\n", 6), 6);
    assert_int_equal(mockd_recv(conn, &byte, 1), 0);
    assert_int_equal(mockd_send(conn, "PING\r\n", 6), MOCKD_RESET);
    mockd_close(conn);
}

TEST(first_send_after_reset_fails)
{
    struct mockd_conn *conn = mockd_connect(*state, "A");

    assert_int_equal(mockd_step(*state, "freeze A", NULL), 0);
    send_text(conn, "PING\r\n"); /* unread input turns the close into a reset */
    assert_int_equal(mockd_step(*state, "crash A", NULL), 0);
    assert_int_equal(mockd_send(conn, "PING\r\n", 6), MOCKD_RESET);
    mockd_close(conn);
}

TEST_NO_FIXTURE(cluster_can_be_freed_with_blocked_clients)
{
    struct mockd *cluster = mockd_new(&(struct mockd_options){.nodes = 2});
    struct mockd_conn *worker = mockd_connect(cluster, "A");
    struct mockd_conn *producer = mockd_connect(cluster, "B");

    send_text(worker, "GETJOB FROM q\r\n");
    send_text(producer, "PAUSE q in\r\nADDJOB other body 0\r\n");
    mockd_advance(cluster, 1 * MS);
    send_text(producer, "ADDJOB third body 0\r\n*2\r\n$4\r\nhal");

    mockd_free(cluster);
}

RUN_TESTS
