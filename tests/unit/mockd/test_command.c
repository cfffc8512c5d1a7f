/* SPDX-License-Identifier: MIT */
/* Tests commands in conditions that scenarios cannot set up, such as exact memory usage or I/O errors. */
#include "mockd/cluster/cluster.h"
#include "mockd/node/node.h"
#include "mockd/server/host_files.h"
#include "tests/support/files.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct fixture {
    struct disk disk;
    struct mockd *cluster;
    struct mockd_conn *conn;
    char reply[4096];
};

static void start_node(struct fixture *f, const char *config)
{
    disk_replace_file(&f->disk, DISK_CONFIG, bytes_of(config));
    f->cluster = cluster_new(&(struct cluster_options){.disks = &f->disk});
    f->conn = mockd_connect(f->cluster, "A");
}

static int set_up(void **state)
{
    *state = xcalloc(1, sizeof(struct fixture));
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    mockd_close(f->conn);
    mockd_free(f->cluster);
    disk_fini(&f->disk);
    free(f);
    return 0;
}

/* Sends `command` and returns the reply, which is valid until the next call. */
static const char *run_command(struct fixture *f, const char *command)
{
    ssize_t size;

    mockd_send(f->conn, command, strlen(command));
    mockd_send(f->conn, "\r\n", 2);
    assert_int_equal(mockd_advance(f->cluster, 0), 0);
    size = mockd_recv(f->conn, f->reply, sizeof(f->reply) - 1);
    assert_true(size >= 0);
    f->reply[size] = '\0';
    return f->reply;
}

#define SET_UP    set_up
#define TEAR_DOWN tear_down

TEST(info_reports_process_id, struct fixture *f)
{
    f->cluster = cluster_new(&(struct cluster_options){.pid = 4711});
    f->conn = mockd_connect(f->cluster, "A");
    assert_contains(run_command(f, "INFO server"), "\nprocess_id:4711\r\n");
}

/* Replaces all jobs with a single job that brings the node's memory usage to exactly `bytes`. */
static void use_memory(struct fixture *f, int64_t bytes)
{
    struct node *node = f->cluster->processes[0].node;
    struct buffer add = {0};
    size_t size = 100000;

    run_command(f, "DEBUG FLUSHALL");
    for (int i = 0; i < 2; i++) {
        add.size = 0;
        buffer_printf(&add, "*4\r\n$6\r\nADDJOB\r\n$1\r\nq\r\n$%zu\r\n", size);
        memset(buffer_reserve(&add, size), 'x', size);
        add.size += size;
        buffer_add_text(&add, "\r\n$1\r\n0");
        buffer_add(&add, "", 1);
        run_command(f, add.data);
        if (i == 0) {
            size += (size_t)(bytes - node->memory_bytes);
            run_command(f, "DEBUG FLUSHALL");
        }
    }
    assert_int_equal(node->memory_bytes, bytes);
    buffer_fini(&add);
}

TEST(info_memory_uses_largest_unit, struct fixture *f)
{
    static const struct {
        int64_t bytes;
        const char *human;
    } rows[] = {
        {1048575, "1024.00K"},
        {1048576, "1.00M"},
        {3 * 1048576 / 2, "1.50M"},
        {(int64_t)10 << 20, "10.00M"},
    };
    char expected[200];

    start_node(f, "maxmemory 10gb\n");
    FOR_EACH_ROW (i, rows) {
        use_memory(f, rows[i].bytes);
        snprintf(expected, sizeof(expected),
                 "# Memory\r\nused_memory:%lld\r\nused_memory_human:%s\r\nused_memory_rss:%lld\r\n"
                 "used_memory_peak:%lld\r\nused_memory_peak_human:%s\r\n",
                 (long long)rows[i].bytes, rows[i].human, (long long)rows[i].bytes, (long long)rows[i].bytes,
                 rows[i].human);
        assert_contains(run_command(f, "INFO memory"), expected);
    }
}

TEST(config_save_errors_are_reported, struct fixture *f)
{
    char dir[TEMP_DIR_SIZE];
    char path[64];

    start_node(f, "hz 10\n");
    assert_string_equal(run_command(f, "CLUSTER SAVECONFIG"), "+OK\r\n");
    temp_dir_create(dir);
    snprintf(path, sizeof(path), "%s/nodes.conf", dir);
    assert_int_equal(host_file_load(&f->disk, DISK_NODES_CONF, path), 0);
    temp_dir_remove(dir);
    assert_string_equal(run_command(f, "CLUSTER SAVECONFIG"),
                        "-ERR error saving the cluster node config: No such file or directory\r\n");
    assert_int_equal(host_file_load(&f->disk, DISK_CONFIG, "no/such"), 0);
    assert_string_equal(run_command(f, "CONFIG REWRITE"),
                        "-ERR Rewriting config file: No such file or directory\r\n");
}

/* Nodes are sorted by ID so that replies do not depend on the order in which the nodes met. */
TEST(show_lists_nodes_sorted_by_id, struct fixture *f)
{
    enum { NODES = 9, ID_SIZE = 40 };
    char show[5 + ID_SIZE + 1] = "SHOW ";
    const char *at, *last = "";

    f->cluster = mockd_new(&(struct mockd_options){.nodes = NODES});
    f->conn = mockd_connect(f->cluster, "E");
    memcpy(show + 5, run_command(f, "ADDJOB q body 0 REPLICATE 9 ASYNC") + 1, ID_SIZE);
    at = strstr(run_command(f, show), "nodes-delivered\r\n*9\r\n");
    assert_non_null(at);
    for (int i = 0; i < NODES; i++, last = at) {
        at = strstr(at, "$40\r\n") + 5;
        assert_true(strncmp(last, at, ID_SIZE) < 0);
    }
}

RUN_TESTS
