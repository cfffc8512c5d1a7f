/* SPDX-License-Identifier: MIT */
#include "mockd/harness/cluster/cluster.h"
#include "mockd/model/node/membership.h"
#include "mockd/model/node/node.h"
#include "tests/support/cluster.h"

TEST_NO_FIXTURE(finds_nodes_by_name_and_address)
{
    struct mockd *cluster = create_cluster(&(struct mockd_options){.nodes = 3, .no_jitter = true});

    assert_int_equal(mockd_node_index(cluster, "B"), NODE_B);
    assert_int_equal(mockd_node_index(cluster, "C.worker"), NODE_C);
    assert_int_equal(mockd_node_index(cluster, "127.0.0.1:7712"), NODE_B);
    assert_int_equal(mockd_node_index(cluster, "D"), -1);
}

/* `check guarantees` is more lenient after a fault, so the cluster must track when faults start and end. */
TEST_NO_FIXTURE(cluster_tracks_when_last_fault_ended)
{
    static const struct {
        const char *start;
        const char *end;
        bool is_harmless; /* true if the fault affects only clients, so that it is not tracked */
    } cases[] = {
        {.start = "crash B", .end = "restart B"},
        {.start = "stop B", .end = "restart B"},
        {.start = "freeze B", .end = "thaw B"},
        {.start = "skew B +1s", .end = "skew B +0s"},
        {.start = "partition A | B", .end = "heal"},
        {.start = "hold A->B only=SETACK", .end = "heal"},
        {.start = "refuse B", .end = "accept B", .is_harmless = true},
        {.start = "fault A.w : close", .end = "heal", .is_harmless = true},
    };

    FOR_EACH_ROW (i, cases) {
        struct mockd *cluster = create_cluster(&(struct mockd_options){.nodes = 2});

        advance(cluster, 1 * SECONDS);
        assert_true(cluster_is_fault_free_since(cluster, MOCKD_EPOCH_US + 1));

        run_passing_steps(cluster, cases[i].start);
        advance(cluster, 1 * SECONDS);
        assert_int_equal(cluster_is_fault_free_since(cluster, mockd_now_us(cluster)), cases[i].is_harmless);

        run_passing_steps(cluster, cases[i].end);
        int64_t ended_at_us = mockd_now_us(cluster);

        assert_int_equal(cluster_is_fault_free_since(cluster, ended_at_us), cases[i].is_harmless);
        advance(cluster, 1 * SECONDS);
        assert_int_equal(cluster_is_fault_free_since(cluster, ended_at_us), cases[i].is_harmless);
        assert_true(cluster_is_fault_free_since(cluster, ended_at_us + 1));
    }
}

/* The clock starts on a whole second, as it does in a replay, and then catches up with real time. */
TEST_NO_FIXTURE(real_time_clock_starts_on_whole_second)
{
    struct mockd *cluster = cluster_new(&(struct cluster_options){
        .time = {.speed = 1, .unix_time_us = 1234 * SECONDS + 567 * MILLISECONDS, .real_us = 5}});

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
    struct mockd_conn *admin = connect_client(cluster, "A");

    /* Only the first address belongs to this host, so the second does not reach node C. */
    assert_string_equal(run_command(cluster, admin, "CLUSTER MEET 10.0.0.7 7712"), "+OK");
    assert_string_equal(run_command(cluster, admin, "CLUSTER MEET 10.0.1.7 7713"), "+OK");
    mockd_close(admin);
    advance(cluster, 1 * SECONDS);

    assert_int_equal(membership_size(cluster->processes[NODE_A].node), 2);
    assert_int_equal(membership_size(cluster->processes[NODE_B].node), 2);
    assert_int_equal(membership_size(cluster->processes[NODE_C].node), 1);
    mockd_free(cluster);
}

RUN_TESTS
