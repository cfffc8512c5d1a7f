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

static void say(struct mockd_conn *conn, const char *text)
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

TEST_NO_FIXTURE(invalid_options_make_no_cluster)
{
    static const struct mockd_options bad[] = {
        {.nodes = -1},
        {.nodes = 1001},
        {.base_port = 65536},
        {.base_port = -1},
        {.nodes = 2, .base_port = INT_MAX},
        {.nodes = 3, .base_port = 65534},
    };

    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
        assert_null(mockd_new(&bad[i]));
}

TEST_NO_FIXTURE(options_at_the_end_of_their_range_are_valid)
{
    static const struct mockd_options good[] = {
        {.nodes = 1000, .base_port = 1},
        {.nodes = 1, .base_port = 65535},
        {.nodes = 3, .base_port = 65533},
    };

    for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++)
        assert_null(mockd_options_check(&good[i]));
}

TEST_NO_FIXTURE(no_options_make_one_node)
{
    struct mockd *cluster = mockd_new(NULL);

    assert_int_equal(mockd_node_count(cluster), 1);
    assert_string_equal(mockd_node_name(cluster, 0), "A");
    assert_string_equal(mockd_node_host(cluster, 0), "127.0.0.1");
    assert_int_equal(mockd_node_port(cluster, 0), 7711);
    assert_int_equal(mockd_now_us(cluster), MOCKD_EPOCH_US);
    mockd_free(cluster);
}

TEST(an_index_out_of_range_is_no_node, struct mockd *cluster)
{
    assert_null(mockd_node_name(cluster, 3));
    assert_null(mockd_node_id(cluster, -1));
    assert_null(mockd_node_host(cluster, 3));
    assert_int_equal(mockd_node_port(cluster, 3), -1);
    assert_null(mockd_connect(cluster, "D"));
    assert_null(mockd_connect(cluster, "127.0.0.1:7714"));
}

TEST(node_ids_come_from_the_seed)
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

TEST(a_node_is_reached_by_its_address_too)
{
    struct mockd_conn *conn = mockd_connect(*state, "127.0.0.1:7712");
    char expected[64];

    snprintf(expected, sizeof(expected), "$40\r\n%s\r\n", mockd_node_id(*state, 1));
    say(conn, "CLUSTER MYID\r\n");
    mockd_advance(*state, 0);

    assert_reply(conn, expected);
}

TEST(time_stops_at_the_deadline)
{
    struct mockd_conn *conn = mockd_connect(*state, "A");
    int64_t deadline_us = MOCKD_EPOCH_US + 1234567;

    say(conn, "GETJOB FROM q\r\n");

    assert_int_equal(mockd_run(*state, deadline_us, is_readable, conn), MOCKD_TIMEOUT);
    assert_int_equal(mockd_now_us(*state), deadline_us);
    assert_int_equal(mockd_run(*state, deadline_us - 1, is_readable, conn), MOCKD_TIMEOUT);
    assert_int_equal(mockd_now_us(*state), deadline_us);
}

TEST(a_negative_duration_is_invalid)
{
    assert_int_equal(mockd_advance(*state, -1), MOCKD_INVALID);
    assert_int_equal(mockd_advance(*state, INT64_MAX), MOCKD_INVALID);
    assert_int_equal(mockd_now_us(*state), MOCKD_EPOCH_US);
}

TEST(a_closed_connection_ends_after_its_replies)
{
    struct mockd_conn *conn = mockd_connect(*state, "A");
    char byte;

    say(conn, "QUIT\r\n");
    mockd_advance(*state, 0);

    assert_reply(conn, "+OK\r\n");
    assert_true(mockd_is_readable(conn));
    assert_int_equal(mockd_recv(conn, &byte, 1), 0);
    assert_int_equal(mockd_send(conn, "PING\r\n", 6), MOCKD_RESET);
    mockd_close(conn);
}

TEST(replies_can_be_read_in_parts)
{
    struct mockd_conn *conn = mockd_connect(*state, "A");
    char got[20] = "";

    say(conn, "PING\r\n");
    assert_false(mockd_is_readable(conn));
    mockd_advance(*state, 0);
    assert_true(mockd_is_readable(conn));
    assert_int_equal(mockd_recv(conn, got, 0), 0);
    assert_int_equal(mockd_recv(conn, got, 3), 3);
    assert_string_equal(got, "+PO");

    say(conn, "QLEN q\r\nPING\r\nQUIT\r\n"); /* more comes behind the rest */
    mockd_advance(*state, 0);
    assert_int_equal(mockd_recv(conn, got, 8), 8);
    assert_string_equal(got, "NG\r\n:0\r\n");
    assert_true(mockd_is_readable(conn));
    assert_reply(conn, "+PONG\r\n+OK\r\n");
    assert_true(mockd_is_readable(conn)); /* its end */
    assert_int_equal(mockd_recv(conn, got, sizeof(got)), 0);
    assert_int_equal(mockd_recv(conn, got, 0), 0);
    assert_int_equal(mockd_send(conn, "PING\r\n", 6), MOCKD_RESET);
    mockd_close(conn);
}

TEST(a_crash_closes_connections_after_the_sent_replies_are_read)
{
    struct mockd_conn *conn = mockd_connect(*state, "A");
    char byte;

    say(conn, "PING\r\n");
    assert_int_equal(mockd_advance(*state, 0), 0);
    say(conn, "PING\r\n");
    assert_int_equal(mockd_step(*state, "crash A"), 0);

    assert_reply(conn, "+PONG\r\n");
    assert_true(mockd_is_readable(conn));
    assert_int_equal(mockd_recv(conn, &byte, 1), 0);
    assert_int_equal(mockd_send(conn, "PING\r\n", 6), MOCKD_RESET);
    assert_null(mockd_connect(*state, "A"));
    mockd_close(conn);
}

TEST_NO_FIXTURE(a_cluster_can_be_freed_while_clients_wait)
{
    struct mockd *cluster = mockd_new(&(struct mockd_options){.nodes = 2});
    struct mockd_conn *worker = mockd_connect(cluster, "A");
    struct mockd_conn *producer = mockd_connect(cluster, "B");

    say(worker, "GETJOB FROM q\r\n");
    say(producer, "PAUSE q in\r\nADDJOB other body 0\r\n");
    mockd_advance(cluster, 1 * MS);
    say(producer, "ADDJOB third body 0\r\n*2\r\n$4\r\nhal");

    mockd_free(cluster);
}

RUN_TESTS
