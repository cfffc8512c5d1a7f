/* SPDX-License-Identifier: MIT */
/* Tests commands in conditions that scenarios cannot set up, such as exact memory usage or I/O errors. */
#include "mockd/harness/cluster/cluster.h"
#include "mockd/host/os/host_files.h"
#include "mockd/model/node/config_file.h"
#include "mockd/model/node/node.h"
#include "tests/support/cluster.h"
#include "tests/support/files.h"

struct fixture {
    struct disk disk;
    struct mockd *cluster;
    struct mockd_conn *conn;
};

static void start_node(struct fixture *f, const char *config)
{
    config_file_create(&f->disk, config);
    f->cluster = cluster_new(&(struct cluster_options){.disks = &f->disk});
    f->conn = connect_client(f->cluster, "A");
}

static void set_up(void **state)
{
    new_fixture(state, sizeof(struct fixture));
}

static void tear_down(void **state)
{
    struct fixture *f = *state;

    mockd_close(f->conn);
    mockd_free(f->cluster);
    disk_fini(&f->disk);
}

/* Sends a request and then its final CRLF, and returns the immediate reply as RESP. */
static const char *exchange(struct fixture *f, const char *request)
{
    send_text(f->conn, request);
    send_text(f->conn, "\r\n");
    advance(f->cluster, 0);
    return receive_text(f->conn);
}

TEST(info_reports_process_id, struct fixture *f)
{
    f->cluster = cluster_new(&(struct cluster_options){.pid = 4711});
    f->conn = connect_client(f->cluster, "A");
    assert_contains(exchange(f, "INFO server"), "\nprocess_id:4711\r\n");
}

/* A scenario would need 65,536 NACKs and as many redeliveries. */
TEST(job_counters_wrap_at_16_bits, struct fixture *f)
{
    struct job *job;
    const char *id;

    start_node(f, "");
    exchange(f, "ADDJOB q body 0");
    job = container_of(age_list_first(&f->cluster->processes[NODE_A].node->jobs_by_age), struct job, by_age);
    id = formatted("%.*s", JOB_ID_SIZE, job->id.text);
    job->nacks = UINT16_MAX;
    job->redeliveries = UINT16_MAX;

    exchange(f, formatted("DEQUEUE %s\r\nNACK %s", id, id));
    exchange(f, formatted("DEQUEUE %s\r\nENQUEUE %s", id, id));

    assert_contains(exchange(f, "GETJOB WITHCOUNTERS FROM q"),
                    "nacks\r\n:0\r\n$21\r\nadditional-deliveries\r\n:0\r\n");
}

/* Replaces all jobs with one job of the given size, and returns the node's memory usage in bytes. */
static int64_t store_single_job(struct fixture *f, int body_size)
{
    const char *addjob = formatted("*4\r\n"
                                   "$6\r\nADDJOB\r\n"
                                   "$1\r\nq\r\n"
                                   "$%d\r\n%*s\r\n"
                                   "$1\r\n0",
                                   body_size, body_size, "x");

    assert_string_equal(exchange(f, "DEBUG FLUSHALL"), "+OK\r\n");
    assert_starts_with(exchange(f, addjob), "+D-");
    return f->cluster->processes[NODE_A].node->memory_bytes;
}

static void set_memory_usage(struct fixture *f, int bytes)
{
    enum { PROBE_SIZE = 100000 };
    int overhead_bytes = (int)store_single_job(f, PROBE_SIZE) - PROBE_SIZE;

    assert_int_equal(store_single_job(f, bytes - overhead_bytes), bytes);
}

TEST(info_memory_uses_largest_unit, struct fixture *f)
{
    enum { MEGABYTE = 1024 * 1024 };
    /* The sizes increase, so each is also the peak usage. */
    static const struct {
        int bytes;
        const char *human;
    } rows[] = {
        {MEGABYTE - 1, "1024.00K"},
        {MEGABYTE, "1.00M"},
        {3 * MEGABYTE / 2, "1.50M"},
        {10 * MEGABYTE, "10.00M"},
    };

    start_node(f, "maxmemory 10gb\n");
    FOR_EACH_ROW (i, rows) {
        int bytes = rows[i].bytes;
        const char *expected = formatted("# Memory\r\n"
                                         "used_memory:%d\r\n"
                                         "used_memory_human:%s\r\n"
                                         "used_memory_rss:%d\r\n"
                                         "used_memory_peak:%d\r\n"
                                         "used_memory_peak_human:%s\r\n",
                                         bytes, rows[i].human, bytes, bytes, rows[i].human);

        set_memory_usage(f, bytes);
        assert_contains(exchange(f, "INFO memory"), expected);
    }
}

TEST(cluster_saveconfig_reports_write_error, struct fixture *f)
{
    const char *dir = temp_dir_create();

    start_node(f, "hz 10\n");
    assert_string_equal(exchange(f, "CLUSTER SAVECONFIG"), "+OK\r\n");

    /* Loading nodes.conf creates the file, so its directory must exist until then. */
    assert_int_equal(host_file_load(&f->disk, DISK_NODES_CONF, formatted("%s/nodes.conf", dir)), 0);
    temp_dir_remove(dir);

    assert_string_equal(exchange(f, "CLUSTER SAVECONFIG"),
                        "-ERR error saving the cluster node config: No such file or directory\r\n");
}

TEST(config_rewrite_reports_write_error, struct fixture *f)
{
    start_node(f, "hz 10\n");
    assert_int_equal(host_file_load(&f->disk, DISK_CONFIG, "missing-directory/disque.conf"), 0);

    assert_string_equal(exchange(f, "CONFIG REWRITE"),
                        "-ERR Rewriting config file: No such file or directory\r\n");
}

/* Nodes are sorted by ID so that replies do not depend on the order in which the nodes met. */
TEST(show_lists_nodes_sorted_by_id, struct fixture *f)
{
    enum { NODES = 9 };
    const char *node_ids[NODES];

    f->cluster = mockd_new(&(struct mockd_options){.nodes = NODES});
    f->conn = connect_client(f->cluster, "E");

    const char *added = exchange(f, formatted("ADDJOB q body 0 REPLICATE %d ASYNC", NODES));
    const char *shown = exchange(f, formatted("SHOW %.*s", JOB_ID_SIZE, parse_added_id(added)));
    const char *rest = text_after(shown, formatted("nodes-delivered\r\n*%d\r\n", NODES));

    for (int i = 0; i < NODES; i++) {
        rest = text_after(rest, formatted("$%d\r\n", NODE_ID_SIZE));
        node_ids[i] = formatted("%.*s", NODE_ID_SIZE, rest);
    }
    for (int i = 1; i < NODES; i++)
        assert_true(strcmp(node_ids[i - 1], node_ids[i]) < 0);
}

RUN_TESTS
