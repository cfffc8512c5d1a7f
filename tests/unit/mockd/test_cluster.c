/* SPDX-License-Identifier: MIT */
#include "mockd/cluster/cluster.h"
#include "mockd/node/membership.h"
#include "mockd/node/node.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <string.h>

#define SECONDS INT64_C(1000000)

enum { A, B, C };

static int set_up(void **state)
{
    *state = mockd_new(&(struct mockd_options){.nodes = 3, .no_jitter = true});
    return 0;
}

static int tear_down(void **state)
{
    mockd_free(*state);
    return 0;
}

/* Sends a request to node A and asserts that it succeeds. */
static void send_request(struct mockd *cluster, const char *request)
{
    struct mockd_conn *conn = mockd_connect(cluster, "A");
    char reply[100] = "";

    mockd_send(conn, request, strlen(request));
    assert_int_equal(mockd_advance(cluster, 10000), 0);
    mockd_recv(conn, reply, sizeof(reply) - 1);
    assert_string_equal(reply, "+OK\r\n");
    mockd_close(conn);
}

#define SET_UP    set_up
#define TEAR_DOWN tear_down

TEST(finds_nodes_by_name_and_address)
{
    assert_int_equal(mockd_node_index(*state, "B"), B);
    assert_int_equal(mockd_node_index(*state, "C.worker"), C);
    assert_int_equal(mockd_node_index(*state, "127.0.0.1:7712"), B);
    assert_int_equal(mockd_node_index(*state, "D"), -1);
}

/* `check guarantees` is more lenient after a fault, so the cluster must track when faults start and end. */
TEST(cluster_tracks_when_last_fault_ended)
{
    static const struct {
        const char *start, *end;
        bool is_fault;
    } cases[] = {
        {"crash B", "restart B", true},    {"stop B", "restart B", true},
        {"freeze B", "thaw B", true},      {"skew B +1s", "skew B +0s", true},
        {"partition A | B", "heal", true}, {"hold A->B only=SETACK", "heal", true},
        {"refuse B", "accept B", false},   {"fault A.w : close", "heal", false},
    };

    FOR_EACH_ROW (i, cases) {
        struct mockd *cluster = mockd_new(&(struct mockd_options){.nodes = 2, .track_jobs = true});
        int64_t now_us;

        assert_int_equal(mockd_advance(cluster, SECONDS), 0);
        assert_true(cluster_is_fault_free_since(cluster, MOCKD_EPOCH_US + 1));
        assert_int_equal(mockd_step(cluster, cases[i].start, NULL), 0);
        assert_int_equal(mockd_advance(cluster, SECONDS), 0);
        assert_int_equal(cluster_is_fault_free_since(cluster, mockd_now_us(cluster)), !cases[i].is_fault);
        assert_int_equal(mockd_step(cluster, cases[i].end, NULL), 0);
        now_us = mockd_now_us(cluster);
        assert_int_equal(cluster_is_fault_free_since(cluster, now_us), !cases[i].is_fault);
        assert_int_equal(mockd_advance(cluster, SECONDS), 0);
        assert_int_equal(cluster_is_fault_free_since(cluster, now_us), !cases[i].is_fault);
        assert_true(cluster_is_fault_free_since(cluster, now_us + 1));
        mockd_free(cluster);
    }
}

/* The clock starts on a whole second, as it does in a replay, and then catches up with real time. */
TEST(real_time_clock_starts_on_whole_second)
{
    struct mockd *cluster = cluster_new(&(struct cluster_options){
        .time = {.speed = 1, .unix_time_us = 1234 * SECONDS + 567000, .real_us = 5}});

    assert_int_equal(mockd_now_us(cluster), 1234 * SECONDS);
    mockd_free(cluster);
}

static bool is_on_this_network(void *ctx, const char *host)
{
    return strncmp(host, ctx, strlen(ctx)) == 0;
}

TEST_NO_FIXTURE(meet_accepts_alternate_local_address)
{
    struct mockd *cluster = cluster_new(&(struct cluster_options){.options = {.nodes = 3, .no_join = true},
                                                                  .is_local_host = is_on_this_network,
                                                                  .local_host_ctx = "10.0.0."});

    (void)state;
    send_request(cluster, "CLUSTER MEET 10.0.0.7 7712\r\n");
    send_request(cluster, "CLUSTER MEET 10.0.1.7 7713\r\n"); /* address on another host */
    assert_int_equal(mockd_advance(cluster, SECONDS), 0);

    assert_int_equal(membership_size(cluster->processes[A].node), 2);
    assert_int_equal(membership_size(cluster->processes[B].node), 2);
    assert_int_equal(membership_size(cluster->processes[C].node), 1);
    mockd_free(cluster);
}

RUN_TESTS
