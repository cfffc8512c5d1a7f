/* SPDX-License-Identifier: MIT */
#include "mockd/cluster/cluster.h"
#include "mockd/node/membership.h"
#include "mockd/node/node.h"
#include "mockd/node/nodes_conf.h"
#include "mockd/server/host_files.h"
#include "tests/support/files.h"
#include "tests/support/nodes.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define ID_A "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
#define ID_B "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"
#define ID_C "cccccccccccccccccccccccccccccccccccccccc"
#define SELF ID_A " 127.0.0.1:7711 myself 0 0 connected\n"

static int set_up(void **state)
{
    *state = nodes_new(1, 1);
    return 0;
}

static int tear_down(void **state)
{
    nodes_free(*state);
    return 0;
}

static bool load(struct nodes *nodes, const char *text)
{
    return nodes_conf_load(nodes->at[0], bytes_of(text));
}

static void assert_saved(const struct nodes *nodes, const char *expected)
{
    struct bytes text;

    assert_int_equal(nodes_conf_save(nodes->at[0]), 0);
    text = disk_get_contents(&nodes->disks[0], DISK_NODES_CONF);
    assert_int_equal(text.size, strlen(expected));
    assert_memory_equal(text.data, expected, text.size);
}

#define SET_UP    set_up
#define TEAR_DOWN tear_down

TEST(load_and_save_round_trip, struct nodes *nodes)
{
    assert_true(load(nodes, ID_A " 127.0.0.1:7711 myself,leaving 0 0 connected\n" //
                     ID_B " 127.0.0.1:7712 fail,leaving 0 0 disconnected\n"       //
                     ID_C " :0 noaddr 0 0 disconnected\n"));

    assert_saved(nodes, ID_A " 127.0.0.1:7711 myself,leaving 0 0 connected\n" //
                 ID_B " 127.0.0.1:7712 fail,leaving 0 0 disconnected\n"       //
                 ID_C " :0 noaddr 0 0 disconnected\n");
    assert_int_equal(peer_find(nodes->at[0], ID_B)->address.bus_index, 1);
    assert_int_equal(peer_find(nodes->at[0], ID_C)->address.bus_index, -1);
}

TEST(nodes_conf_stores_run_number, struct nodes *nodes)
{
    assert_true(load(nodes, SELF ID_B " 127.0.0.1:7712 noflags 0 0 disconnected\n"));
    nodes->at[0]->run = 3;

    assert_saved(nodes, ID_A " 127.0.0.1:7711 myself 0 0 connected\n" //
                 ID_B " 127.0.0.1:7712 noflags 0 0 disconnected\n"
                             "vars mockd-run 3\n");
    nodes->at[0]->run = 1;
    assert_saved(nodes, ID_A " 127.0.0.1:7711 myself 0 0 connected\n" //
                 ID_B " 127.0.0.1:7712 noflags 0 0 disconnected\n"
                             "vars mockd-run 1\n");
    assert_int_equal(nodes_conf_get_run_number(bytes_of(SELF "vars mockd-run 3\n")), 3);
    assert_int_equal(nodes_conf_get_run_number(bytes_of(SELF)), 0);
}

TEST(resolves_addresses_of_nodes_started_later)
{
    struct disk disks[2] = {0};
    struct mockd *cluster;
    struct node *a;

    disk_replace_file(&disks[0], DISK_NODES_CONF,
                      bytes_of(SELF                                                  //
                                   ID_B " 127.0.0.1:7712 noflags 0 0 disconnected\n" //
                               ID_C " :0 noaddr 0 0 disconnected\n"));
    cluster =
        cluster_new(&(struct cluster_options){.options = {.nodes = 2, .no_join = true}, .disks = disks});
    a = cluster->processes[0].node;

    assert_int_equal(peer_find(a, ID_B)->address.bus_index, 1);
    assert_int_equal(peer_find(a, ID_C)->address.bus_index, -1);

    mockd_free(cluster);
    disk_fini(&disks[0]);
    disk_fini(&disks[1]);
}

TEST(failed_save_is_retried, struct nodes *nodes)
{
    char directory[TEMP_DIR_SIZE];
    char path[64];

    temp_dir_create(directory);
    snprintf(path, sizeof(path), "%s/nodes", directory);
    assert_int_equal(host_file_load(&nodes->disks[0], DISK_NODES_CONF, path), 0);
    temp_dir_remove(directory);
    assert_true(load(nodes, SELF ID_B " 127.0.0.1:7712 noflags 0 7 connected\n"));
    membership_invalidate(nodes->at[0]);
    nodes_advance(nodes, 300);
    assert_int_equal(mkdir(directory, 0755), 0);
    nodes_advance(nodes, 200);
    assert_int_equal(access(path, F_OK), 0);
    temp_dir_remove(directory);
}

TEST(loaded_nodes_are_immediately_reachable, struct nodes *nodes)
{
    disk_replace_file(&nodes->disks[0], DISK_NODES_CONF,
                      bytes_of(SELF ID_B " 127.0.0.1:7712 noflags 0 7 connected\n"));

    assert_null(node_load(nodes->at[0]));
    assert_int_equal(nodes->at[0]->reachable_count, 1);
}

TEST(rejects_invalid_lines, struct nodes *nodes)
{
    assert_false(load(nodes, SELF "short 127.0.0.1:7712 noflags 0 0 connected\n"));
    assert_false(load(nodes, SELF ID_B "\n"));
    assert_false(load(nodes, SELF ID_B " nowhere noflags 0 0 connected\n"));
    assert_false(load(nodes, SELF ID_B " 127.0.0.1:port noflags 0 0 connected\n"));
    assert_false(load(nodes, SELF ID_B
                      " a-host-name-that-is-longer-than-any-ip-address:7712 noflags 0 0 connected\n"));
}

/* If the file were accepted, the node would start with a new ID. */
TEST(rejects_file_without_myself_flag)
{
    assert_false(load(*state, ID_B " 127.0.0.1:7712 noflags 0 0 connected\n"));
}

RUN_TESTS
