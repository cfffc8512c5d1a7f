/* SPDX-License-Identifier: MIT */
/* What scenarios cannot have: renamed commands, and exact amounts of memory. */
#include "mockd/cluster/cluster.h"
#include "mockd/node/node.h"
#include "mockd/server/host_files.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct world {
    struct disk disk;
    struct mockd *cluster;
    struct mockd_conn *conn;
    char reply[4096];
};

static void start(struct world *world, const char *config)
{
    disk_replace(&world->disk, DISK_CONFIG, bytes_of(config));
    world->cluster = cluster_new(&(struct cluster_options){.disks = &world->disk});
    world->conn = mockd_connect(world->cluster, "A");
}

static int set_up(void **state)
{
    *state = xcalloc(1, sizeof(struct world));
    return 0;
}

static int tear_down(void **state)
{
    struct world *world = *state;

    mockd_close(world->conn);
    mockd_free(world->cluster);
    disk_fini(&world->disk);
    free(world);
    return 0;
}

/* Returns the reply, which is valid until the next call. */
static const char *ask(struct world *world, const char *command)
{
    ssize_t size;

    mockd_send(world->conn, command, strlen(command));
    mockd_send(world->conn, "\r\n", 2);
    assert_int_equal(mockd_advance(world->cluster, 0), 0);
    size = mockd_recv(world->conn, world->reply, sizeof(world->reply) - 1);
    assert_true(size >= 0);
    world->reply[size] = '\0';
    return world->reply;
}

#define SET_UP    set_up
#define TEAR_DOWN tear_down

TEST(info_has_the_process_that_the_node_runs_in, struct world *world)
{
    world->cluster = cluster_new(&(struct cluster_options){.pid = 4711});
    world->conn = mockd_connect(world->cluster, "A");
    assert_non_null(strstr(ask(world, "INFO server"), "\nprocess_id:4711\r\n"));
}

/* Fills the node's memory to this number of bytes with the body of one job. */
static void use_memory(struct world *world, int64_t bytes)
{
    struct node *node = world->cluster->processes[0].node;
    struct buffer add = {0};
    size_t size = 100000;

    ask(world, "DEBUG FLUSHALL");
    for (int i = 0; i < 2; i++) {
        add.size = 0;
        buffer_printf(&add, "*4\r\n$6\r\nADDJOB\r\n$1\r\nq\r\n$%zu\r\n", size);
        memset(buffer_reserve(&add, size), 'x', size);
        add.size += size;
        buffer_add_text(&add, "\r\n$1\r\n0");
        buffer_add(&add, "", 1);
        ask(world, add.data);
        if (i == 0) {
            size += (size_t)(bytes - node->memory_bytes);
            ask(world, "DEBUG FLUSHALL");
        }
    }
    assert_int_equal(node->memory_bytes, bytes);
    buffer_fini(&add);
}

TEST(memory_is_shown_in_the_largest_unit, struct world *world)
{
    static const struct {
        int64_t bytes;
        const char *shown;
    } rows[] = {
        {1048575, "1024.00K"},
        {1048576, "1.00M"},
        {3 * 1048576 / 2, "1.50M"},
        {(int64_t)10 << 20, "10.00M"},
    };
    char expected[200];

    start(world, "maxmemory 10gb\n");
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        use_memory(world, rows[i].bytes);
        snprintf(expected, sizeof(expected),
                 "# Memory\r\nused_memory:%lld\r\nused_memory_human:%s\r\nused_memory_rss:%lld\r\n"
                 "used_memory_peak:%lld\r\nused_memory_peak_human:%s\r\n",
                 (long long)rows[i].bytes, rows[i].shown, (long long)rows[i].bytes, (long long)rows[i].bytes,
                 rows[i].shown);
        assert_non_null(strstr(ask(world, "INFO memory"), expected));
    }
}

TEST(what_cannot_be_saved_is_told, struct world *world)
{
    char dir[] = "conf.XXXXXX", path[40];

    start(world, "hz 10\n");
    assert_string_equal(ask(world, "CLUSTER SAVECONFIG"), "+OK\r\n");
    assert_non_null(mkdtemp(dir));
    snprintf(path, sizeof(path), "%s/nodes.conf", dir);
    assert_int_equal(host_file_load(&world->disk, DISK_NODES_CONF, path), 0);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(rmdir(dir), 0);
    assert_string_equal(ask(world, "CLUSTER SAVECONFIG"),
                        "-ERR error saving the cluster node config: No such file or directory\r\n");
    assert_int_equal(host_file_load(&world->disk, DISK_CONFIG, "no/such"), 0);
    assert_string_equal(ask(world, "CONFIG REWRITE"),
                        "-ERR Rewriting config file: No such file or directory\r\n");
}

/* Replies do not depend on the order in which nodes have met. */
TEST(nodes_are_listed_in_the_order_of_their_ids, struct world *world)
{
    enum { NODES = 9, ID_SIZE = 40 };
    char show[5 + ID_SIZE + 1] = "SHOW ";
    const char *at, *last = "";

    world->cluster = mockd_new(&(struct mockd_options){.nodes = NODES});
    world->conn = mockd_connect(world->cluster, "E");
    memcpy(show + 5, ask(world, "ADDJOB q body 0 REPLICATE 9 ASYNC") + 1, ID_SIZE);
    at = strstr(ask(world, show), "nodes-delivered\r\n*9\r\n");
    assert_non_null(at);
    for (int i = 0; i < NODES; i++, last = at) {
        at = strstr(at, "$40\r\n") + 5;
        assert_true(strncmp(last, at, ID_SIZE) < 0);
    }
}

RUN_TESTS
