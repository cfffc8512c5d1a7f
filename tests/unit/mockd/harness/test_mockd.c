/* SPDX-License-Identifier: MIT */
#include "mockd/mockd.h"
#include "tests/support/cluster.h"

#include <limits.h>

struct fixture {
    struct mockd *cluster;
    struct mockd_conn *conn; /* connected to node A */
};

static void set_up(void **state)
{
    struct fixture *f = new_fixture(state, sizeof(*f));

    f->cluster = mockd_new(&(struct mockd_options){.nodes = 3, .seed = 7});
    f->conn = connect_client(f->cluster, "A");
}

static void tear_down(void **state)
{
    struct fixture *f = *state;

    mockd_close(f->conn);
    assert_int_equal(mockd_free(f->cluster), 0);
}

/* Asserts that a single read returns `expected`. */
static void assert_reply(struct mockd_conn *conn, const char *expected)
{
    char got[1024] = "";

    assert_int_equal(mockd_recv(conn, got, sizeof(got) - 1), strlen(expected));
    assert_string_equal(got, expected);
}

/* Like assert_reply, but asks for only as many bytes as `expected` has. */
static void assert_partial_read(struct mockd_conn *conn, const char *expected)
{
    char got[1024] = "";

    assert_int_equal(mockd_recv(conn, got, strlen(expected)), strlen(expected));
    assert_string_equal(got, expected);
}

static void assert_eof(struct mockd_conn *conn)
{
    assert_true(mockd_is_readable(conn));
    assert_reply(conn, "");
}

static bool is_readable(void *conn)
{
    return mockd_is_readable(conn);
}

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

/* Disque accepts this setting. */
TEST_NO_FIXTURE(rejects_unsupported_setting)
{
    const struct mockd_options options = {.config = "aof-enqueue-jobs-once yes"};
    char error[200];

    assert_int_equal(mockd_options_check(&options, error, sizeof(error)), MOCKD_INVALID);
    assert_contains(error, "unsupported");
}

#define LONGEST_DURATION_US (36500 * 24 * HOURS)

TEST_NO_FIXTURE(rejects_durations_above_limit)
{
    static const struct {
        struct mockd_options options;
        const char *field;
    } bad[] = {
        {{.link_delay_us = LONGEST_DURATION_US + 1}, "link_delay_us"},
        {{.idle_timeout_us = LONGEST_DURATION_US + 1}, "idle_timeout_us"},
    };

    FOR_EACH_ROW (i, bad) {
        char error[100];

        assert_int_equal(mockd_options_check(&bad[i].options, error, sizeof(error)), MOCKD_INVALID);
        assert_contains(error, bad[i].field);
    }
}

TEST_NO_FIXTURE(accepts_options_at_range_limits)
{
    static const struct mockd_options good[] = {
        {.nodes = 1000, .base_port = 1},
        {.nodes = 1, .base_port = 65535},
        {.nodes = 3, .base_port = 65533},
        {.link_delay_us = LONGEST_DURATION_US, .idle_timeout_us = LONGEST_DURATION_US},
    };

    FOR_EACH_ROW (i, good)
        assert_int_equal(mockd_options_check(&good[i], NULL, 0), 0);
}

TEST_NO_FIXTURE(null_options_create_single_node)
{
    struct mockd *cluster = create_cluster(NULL);

    assert_int_equal(mockd_node_count(cluster), 1);
    assert_string_equal(mockd_node_name(cluster, NODE_A), "A");
    assert_string_equal(mockd_node_host(cluster, NODE_A), "127.0.0.1");
    assert_int_equal(mockd_node_port(cluster, NODE_A), 7711);
    assert_int_equal(mockd_now_us(cluster), MOCKD_EPOCH_US);
}

TEST(lookup_of_unknown_node_fails, struct fixture *f)
{
    assert_null(mockd_node_name(f->cluster, NODE_D));
    assert_null(mockd_node_id(f->cluster, -1));
    assert_null(mockd_node_host(f->cluster, NODE_D));
    assert_int_equal(mockd_node_port(f->cluster, NODE_D), -1);
    assert_null(mockd_connect(f->cluster, "D"));
    assert_null(mockd_connect(f->cluster, "127.0.0.1:7714"));
}

TEST(node_ids_derive_from_seed, struct fixture *f)
{
    struct mockd *same = create_cluster(&(struct mockd_options){.nodes = 2, .seed = 7});
    struct mockd *other = create_cluster(&(struct mockd_options){.nodes = 2, .seed = 8});

    assert_string_equal(mockd_node_id(same, NODE_A), mockd_node_id(f->cluster, NODE_A));
    assert_string_not_equal(mockd_node_id(other, NODE_A), mockd_node_id(f->cluster, NODE_A));
    assert_string_not_equal(mockd_node_id(same, NODE_A), mockd_node_id(same, NODE_B));
    assert_int_equal(strspn(mockd_node_id(same, NODE_A), "0123456789abcdef"), 40);
}

TEST(connect_accepts_node_address, struct fixture *f)
{
    struct mockd_conn *conn = mockd_connect(f->cluster, "127.0.0.1:7712");

    send_text(conn, "CLUSTER MYID\r\n");
    advance(f->cluster, 0);

    assert_reply(conn, formatted("$40\r\n%s\r\n", mockd_node_id(f->cluster, NODE_B)));
}

TEST(run_stops_at_deadline, struct fixture *f)
{
    int64_t deadline_us = MOCKD_EPOCH_US + 1234567;

    send_text(f->conn, "GETJOB FROM q\r\n");

    assert_int_equal(mockd_run_until(f->cluster, deadline_us, is_readable, f->conn), MOCKD_TIMEOUT);
    assert_int_equal(mockd_now_us(f->cluster), deadline_us);

    /* A deadline in the past does not move the clock back. */
    assert_int_equal(mockd_run_until(f->cluster, deadline_us - 1, is_readable, f->conn), MOCKD_TIMEOUT);
    assert_int_equal(mockd_now_us(f->cluster), deadline_us);
}

TEST(advance_rejects_out_of_range_duration, struct fixture *f)
{
    assert_int_equal(mockd_advance(f->cluster, -1), MOCKD_INVALID);
    assert_int_equal(mockd_advance(f->cluster, INT64_MAX), MOCKD_INVALID);
    assert_int_equal(mockd_now_us(f->cluster), MOCKD_EPOCH_US);
}

TEST(eof_follows_pending_replies, struct fixture *f)
{
    send_text(f->conn, "QUIT\r\n");
    advance(f->cluster, 0);

    assert_reply(f->conn, "+OK\r\n");
    assert_eof(f->conn);
}

TEST(recv_supports_partial_reads, struct fixture *f)
{
    send_text(f->conn, "PING\r\n");
    assert_false(mockd_is_readable(f->conn));
    advance(f->cluster, 0);
    assert_true(mockd_is_readable(f->conn));
    assert_partial_read(f->conn, "+PO");

    send_text(f->conn, "QLEN q\r\nPING\r\nQUIT\r\n"); /* queue more replies after the unread bytes */
    advance(f->cluster, 0);
    assert_partial_read(f->conn, "NG\r\n:0\r\n");
    assert_true(mockd_is_readable(f->conn));
    assert_reply(f->conn, "+PONG\r\n+OK\r\n");
    assert_eof(f->conn);
}

TEST(zero_length_read_succeeds_before_and_at_eof, struct fixture *f)
{
    send_command(f->cluster, f->conn, "PING");
    assert_partial_read(f->conn, "");

    send_command(f->cluster, f->conn, "QUIT");
    assert_reply(f->conn, "+PONG\r\n+OK\r\n");
    assert_partial_read(f->conn, "");
}

TEST(crash_preserves_replies_already_sent, struct fixture *f)
{
    send_text(f->conn, "PING\r\n");
    advance(f->cluster, 0);
    send_text(f->conn, "PING\r\n");
    run_passing_steps(f->cluster, "crash A");

    assert_reply(f->conn, "+PONG\r\n");
    assert_eof(f->conn);
    assert_null(mockd_connect(f->cluster, "A"));
}

TEST(only_first_send_after_close_succeeds, struct fixture *f)
{
    run_passing_steps(f->cluster, "crash A");
    send_text(f->conn, "PING\r\n");
    assert_eof(f->conn);
    assert_int_equal(mockd_send(f->conn, "PING\r\n", strlen("PING\r\n")), MOCKD_RESET);
}

TEST(first_send_after_reset_fails, struct fixture *f)
{
    assert_int_equal(mockd_step(f->cluster, "freeze A", NULL), 0); /* the outcome is optional */
    send_text(f->conn, "PING\r\n"); /* unread input turns the close into a reset */
    run_passing_steps(f->cluster, "crash A");
    assert_int_equal(mockd_send(f->conn, "PING\r\n", strlen("PING\r\n")), MOCKD_RESET);
}

TEST_NO_FIXTURE(cluster_can_be_freed_with_blocked_clients)
{
    struct mockd *cluster = mockd_new(&(struct mockd_options){.nodes = 2});
    struct mockd_conn *worker = mockd_connect(cluster, "A");
    struct mockd_conn *producer = mockd_connect(cluster, "B");

    send_text(worker, "GETJOB FROM q\r\n");
    send_text(producer, "PAUSE q in\r\nADDJOB other body 0\r\n");
    advance(cluster, 1 * MILLISECONDS);
    send_text(producer, "ADDJOB third body 0\r\n*2\r\n$4\r\nhal");

    mockd_free(cluster);
}

RUN_TESTS
