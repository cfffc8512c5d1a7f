/* SPDX-License-Identifier: MIT */
#include "mockd/harness/cluster/cluster.h"
#include "mockd/host/os/host_files.h"
#include "mockd/model/node/membership.h"
#include "mockd/model/node/node.h"
#include "mockd/model/node/nodes_conf.h"
#include "tests/support/byte_strings.h"
#include "tests/support/files.h"
#include "tests/support/nodes.h"

#include <sys/stat.h>
#include <unistd.h>

#define ID_A "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
#define ID_B "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"
#define ID_C "cccccccccccccccccccccccccccccccccccccccc"

#define SELF_LINE           ID_A " 127.0.0.1:7711 myself 0 0 connected\n"
#define PEER_LINE           ID_B " 127.0.0.1:7712 noflags 0 0 disconnected\n"
#define CONNECTED_PEER_LINE ID_B " 127.0.0.1:7712 noflags 0 7 connected\n"
#define NO_ADDRESS_LINE     ID_C " :0 noaddr 0 0 disconnected\n"

static void set_up(void **state)
{
    *state = nodes_new(1, 1);
}

static void tear_down(void **state)
{
    nodes_free(*state);
}

static bool load(struct nodes *nodes, const char *text)
{
    return nodes_conf_load(nodes->at[0], bytes_of(text));
}

static void assert_saved(const struct nodes *nodes, const char *expected)
{
    assert_int_equal(nodes_conf_save(nodes->at[0]), 0);
    assert_bytes_equal_text(disk_get_contents(&nodes->disks[0], DISK_NODES_CONF), expected);
}

TEST(load_and_save_round_trip, struct nodes *nodes)
{
    const char *leaving_self = ID_A " 127.0.0.1:7711 myself,leaving 0 0 connected\n";
    const char *failed_peer = ID_B " 127.0.0.1:7712 fail,leaving 0 0 disconnected\n";
    const char *file = formatted("%s%s%s", leaving_self, failed_peer, NO_ADDRESS_LINE);

    assert_true(load(nodes, file));
    assert_saved(nodes, file);
    assert_int_equal(peer_find(nodes->at[0], ID_B)->address.bus_index, 1);
    assert_int_equal(peer_find(nodes->at[0], ID_C)->address.bus_index, -1);
}

TEST(saves_current_run_number, struct nodes *nodes)
{
    assert_true(load(nodes, SELF_LINE PEER_LINE));

    nodes->at[0]->run = 3;
    assert_saved(nodes, SELF_LINE PEER_LINE "vars mockd-run 3\n");
    nodes->at[0]->run = 1;
    assert_saved(nodes, SELF_LINE PEER_LINE "vars mockd-run 1\n");
}

TEST_NO_FIXTURE(run_number_is_zero_unless_file_sets_it)
{
    assert_int_equal(nodes_conf_get_run_number(bytes_of(SELF_LINE "vars mockd-run 3\n")), 3);
    assert_int_equal(nodes_conf_get_run_number(bytes_of(SELF_LINE)), 0);
}

TEST(resolves_addresses_of_nodes_started_later, struct nodes *nodes)
{
    struct cluster_options options = {.options = {.nodes = 2, .no_join = true}, .disks = nodes->disks};

    disk_replace_file(&nodes->disks[0], DISK_NODES_CONF, bytes_of(SELF_LINE PEER_LINE NO_ADDRESS_LINE));
    struct mockd *cluster = cluster_new(&options);
    struct node *first_started = cluster->processes[0].node;

    assert_int_equal(peer_find(first_started, ID_B)->address.bus_index, 1);
    assert_int_equal(peer_find(first_started, ID_C)->address.bus_index, -1);
    mockd_free(cluster);
}

TEST(failed_save_is_retried, struct nodes *nodes)
{
    const char *directory = temp_dir_create();
    const char *path = formatted("%s/nodes", directory);

    assert_int_equal(host_file_load(&nodes->disks[0], DISK_NODES_CONF, path), 0);

    /* A membership change triggers a save, which fails for as long as the directory is missing. */
    temp_dir_remove(directory);
    assert_true(load(nodes, SELF_LINE CONNECTED_PEER_LINE));
    membership_invalidate(nodes->at[0]);
    nodes_advance(nodes, 3 * NODES_TICK_MS);

    assert_int_equal(mkdir(directory, 0755), 0);
    nodes_advance(nodes, 2 * NODES_TICK_MS);
    assert_int_equal(access(path, F_OK), 0);
}

TEST(rejects_invalid_lines, struct nodes *nodes)
{
    static const char *const lines[] = {
        "short 127.0.0.1:7712 noflags 0 0 connected",
        ID_B,
        ID_B " nowhere noflags 0 0 connected",
        ID_B " 127.0.0.1:7712 noflags, 0 0 connected",
        ID_B " a-host-name-that-is-longer-than-any-ip-address:7712 noflags 0 0 connected",
    };

    FOR_EACH_ROW (i, lines)
        assert_false(load(nodes, formatted(SELF_LINE "%s\n", lines[i])));
}

TEST(loaded_nodes_are_immediately_reachable, struct nodes *nodes)
{
    disk_replace_file(&nodes->disks[0], DISK_NODES_CONF, bytes_of(SELF_LINE CONNECTED_PEER_LINE));

    assert_null(node_load(nodes->at[0]));
    assert_int_equal(nodes->at[0]->reachable_count, 1);
}

/* If the file were accepted, the node would start with a new ID. */
TEST(rejects_file_without_myself_flag, struct nodes *nodes)
{
    assert_false(load(nodes, ID_B " 127.0.0.1:7712 noflags 0 0 connected\n"));
}

RUN_TESTS
