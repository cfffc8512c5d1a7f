/* SPDX-License-Identifier: MIT */
/* Tests the append-only file (AOF), including truncation, corruption and write errors. */
#include "mockd/cluster/cluster.h"
#include "mockd/node/message.h"
#include "mockd/node/node.h"
#include "mockd/node/wire.h"
#include "mockd/server/host_files.h"
#include "tests/support/test.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

struct fixture {
    struct disk disk;
    struct mockd *cluster;
};

static void restart_with_config(struct fixture *f, const char *config)
{
    mockd_free(f->cluster);
    disk_replace_file(&f->disk, DISK_CONFIG, bytes_of(config));
    f->cluster = cluster_new(&(struct cluster_options){.disks = &f->disk});
}

static int set_up(void **state)
{
    struct fixture *f = xcalloc(1, sizeof(*f));

    restart_with_config(f, "appendonly yes\n");
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    mockd_free(f->cluster);
    disk_fini(&f->disk);
    free(f);
    return 0;
}

/* Sends a command to node A and returns the reply, which is valid until the next call. */
static const char *run_command(struct fixture *f, const char *command)
{
    static char reply[512];
    struct mockd_conn *conn = mockd_connect(f->cluster, "A");
    ssize_t size;

    assert_non_null(conn);
    assert_int_equal(mockd_send(conn, command, strlen(command)), (ssize_t)strlen(command));
    assert_int_equal(mockd_advance(f->cluster, 1000), 0);
    size = mockd_recv(conn, reply, sizeof(reply) - 1);
    reply[size > 0 ? size : 0] = '\0';
    mockd_close(conn);
    return reply;
}

static void add_jobs(struct fixture *f, int count)
{
    while (count-- > 0)
        assert_memory_equal(run_command(f, "ADDJOB mail hello 0 RETRY 60\r\n"), "+D-", 3);
}

static size_t job_count(const struct fixture *f)
{
    return f->cluster->processes[0].node->jobs.count;
}

static size_t file_size(const struct fixture *f)
{
    return disk_get_contents(&f->disk, DISK_JOBS).size;
}

#define SET_UP    set_up
#define TEAR_DOWN tear_down

TEST(truncated_aof_loads_complete_jobs, struct fixture *f)
{
    size_t one, all;
    char *file;

    add_jobs(f, 1);
    one = file_size(f);
    add_jobs(f, 1);
    all = file_size(f);
    file = xmemdup(disk_get_contents(&f->disk, DISK_JOBS).data, all);
    for (size_t size = one; size <= all; size++) {
        disk_replace_file(&f->disk, DISK_JOBS, (struct bytes){file, size});
        restart_with_config(f, "appendonly yes\n");
        assert_null(f->cluster->processes[0].error);
        assert_int_equal(job_count(f), size < all ? 1 : 2);
        assert_int_equal(file_size(f), size < all ? one : all);
    }
    free(file);
}

TEST(loaded_job_waits_full_retry_period, struct fixture *f)
{
    const struct real_time time = {.speed = 1, .unix_time_us = MOCKD_EPOCH_US + 900000, .real_us = 5};
    const struct node *node;

    add_jobs(f, 1);
    mockd_free(f->cluster);
    f->cluster = cluster_new(&(struct cluster_options){.time = time, .disks = &f->disk});
    node = f->cluster->processes[0].node;
    assert_in_range(container_of(age_list_first(&node->jobs_by_age), struct job, by_age)->qtime_ms -
                        time.unix_time_us / 1000,
                    59750, 60250);
}

TEST(rejects_invalid_aof_without_modifying_it, struct fixture *f)
{
    static const char *const files[] = {
        "nonsense",
        "*1\r\n$4\r\nPING\r\n",
        "*2\r\n$6\r\nDELJOB\r\n$3\r\nabc\r\n",
        "*2\r\n$7\r\nLOADJOB\r\n$3\r\nabc\r\n",
        "*2\r\n$4\r\nECHO\r\n$3\r\nabc\r\n",
        "*2\r\n$4\r\nECHO\r\n$40\r\nD-aaaaaaaa-000000000000000000000001-05a1\r\n",
        "*3\r\n$7\r\nLOADJOB\r\n$1\r\na\r\n$1\r\nb\r\n",
        "-ERR",
    };

    FOR_EACH_ROW (i, files) {
        disk_replace_file(&f->disk, DISK_JOBS, bytes_of(files[i]));
        restart_with_config(f, "appendonly yes\n");
        assert_non_null(f->cluster->processes[0].error);
        assert_true(bytes_equal(disk_get_contents(&f->disk, DISK_JOBS), bytes_of(files[i])));
    }
}

TEST(rejects_job_with_corrupt_length, struct fixture *f)
{
    /* Offsets of the length fields for the serialized job, its queue ("mail") and its body ("hello"). */
    static const size_t offsets[] = {0, 72, 80, 89};
    static const char head[] = "*2\r\n$7\r\nLOADJOB\r\n$133\r\n";
    struct bytes file;
    char *copy;

    add_jobs(f, 1);
    file = disk_get_contents(&f->disk, DISK_JOBS);
    assert_memory_equal(file.data, head, strlen(head));
    copy = xmemdup(file.data, file.size);
    file.data = copy;
    FOR_EACH_ROW (i, offsets) {
        for (int change = -1; change <= 1; change += 2) {
            char *at = copy + strlen(head) + offsets[i];

            *at = (char)(*at + change);
            disk_replace_file(&f->disk, DISK_JOBS, file);
            *at = (char)(*at - change);
            restart_with_config(f, "appendonly yes\n");
            assert_non_null(f->cluster->processes[0].error);
        }
    }
    free(copy);
}

TEST(duplicate_job_is_loaded_once, struct fixture *f)
{
    struct buffer twice = {0};
    struct bytes file;

    add_jobs(f, 1);
    file = disk_get_contents(&f->disk, DISK_JOBS);
    buffer_add(&twice, file.data, file.size);
    buffer_add(&twice, file.data, file.size);
    disk_replace_file(&f->disk, DISK_JOBS, buffer_bytes(&twice));
    buffer_fini(&twice);
    restart_with_config(f, "appendonly yes\n");
    assert_int_equal(job_count(f), 1);
}

TEST(locked_aof_is_not_modified, struct fixture *f)
{
    struct disk other = {0};
    char path[] = "aof.XXXXXX";
    struct stat status;

    close(mkstemp(path));
    assert_int_equal(host_file_load(&other, DISK_JOBS, path), 0);
    assert_true(disk_lock(&other, DISK_JOBS));
    assert_int_equal(host_file_load(&f->disk, DISK_JOBS, path), 0);
    restart_with_config(f, "appendonly yes\n");
    assert_string_equal(f->cluster->processes[0].error, "another server uses its append-only file");

    restart_with_config(f, "appendonly no\n");
    add_jobs(f, 1);
    assert_string_equal(run_command(f, "CONFIG SET appendonly yes\r\n"),
                        "-ERR Unable to turn on AOF. Check server logs.\r\n");
    assert_int_equal(stat(path, &status), 0);
    assert_int_equal(status.st_size, 0);
    disk_fini(&other);
    unlink(path);
}

TEST(unwritable_aof_cannot_be_enabled, struct fixture *f)
{
    restart_with_config(f, "appendonly no\n");
    assert_int_equal(host_file_load(&f->disk, DISK_JOBS, "no/such"), 0);
    assert_string_equal(run_command(f, "CONFIG SET appendonly yes\r\n"),
                        "-ERR Unable to turn on AOF. Check server logs.\r\n");
    assert_string_equal(run_command(f, "CONFIG GET appendonly\r\n"),
                        "*2\r\n$10\r\nappendonly\r\n$2\r\nno\r\n");

    restart_with_config(f, "appendonly yes\n");
    assert_string_equal(f->cluster->processes[0].error, "its append-only file cannot be written");
}

TEST(write_failure_stops_node_before_reply, struct fixture *f)
{
    assert_int_equal(host_file_load(&f->disk, DISK_JOBS, "no/such"), 0);
    assert_string_equal(run_command(f, "ADDJOB mail hello 0\r\n"), "");
    assert_false(mockd_node_is_up(f->cluster, 0));
    assert_string_equal(f->cluster->processes[0].error, "its append-only file cannot be written");
}

/* Each job adds 8 MB to the AOF and is deleted immediately. */
TEST(deleted_jobs_keep_aof_size_bounded, struct fixture *f)
{
    enum { BODY = 8 << 20, JOBS = 20 };
    struct buffer add = {0};
    char delete[64];

    add_jobs(f, 1);
    buffer_printf(&add, "*4\r\n$6\r\nADDJOB\r\n$4\r\nmail\r\n$%d\r\n%*s\r\n$1\r\n0\r\n", BODY, BODY, "x");
    for (int i = 0; i < JOBS; i++) {
        snprintf(delete, sizeof(delete), "DELJOB %.40s\r\n", run_command(f, add.data) + 1);
        assert_string_equal(run_command(f, delete), ":1\r\n");
        assert_true(file_size(f) < (JOBS / 2) * BODY);
    }
    buffer_fini(&add);
    restart_with_config(f, "appendonly yes\n");
    assert_int_equal(job_count(f), 1);
}

TEST(invalid_config_file_prevents_startup, struct fixture *f)
{
    restart_with_config(f, "timeout 5\nfrob 1\n");
    assert_contains(f->cluster->processes[0].error, "configuration file");
}

/* Node B writes to its AOF when it receives an asynchronous replica, and again when the replica expires. */
TEST_NO_FIXTURE(replication_and_expiry_are_persisted)
{
    struct disk disks[2] = {0};
    struct fixture cluster = {0};
    char path[] = "aof.XXXXXX";
    struct stat status = {0};

    close(mkstemp(path));
    disk_replace_file(&disks[1], DISK_CONFIG, bytes_of("appendonly yes\n"));
    assert_int_equal(host_file_load(&disks[1], DISK_JOBS, path), 0);
    cluster.cluster = cluster_new(&(struct cluster_options){.options.nodes = 2, .disks = disks});
    run_command(&cluster, "ADDJOB mail hello 0 REPLICATE 2 ASYNC TTL 1\r\n");
    for (int64_t wait_us = 1000; wait_us <= 4000000; wait_us += 3999000) {
        off_t size = status.st_size;

        assert_int_equal(mockd_advance(cluster.cluster, wait_us), 0);
        assert_int_equal(stat(path, &status), 0);
        assert_int_equal(status.st_size, disk_get_contents(&disks[1], DISK_JOBS).size);
        assert_true(status.st_size > size);
    }
    mockd_free(cluster.cluster);
    disk_fini(&disks[0]);
    disk_fini(&disks[1]);
    unlink(path);
}

/* ---- Messages from remote nodes ---- */

static struct message *random_repljob(struct node *node, struct rng *rng)
{
    struct message *repljob = message_new(MSG_REPLJOB);
    struct job_id id;
    char text[8];
    struct job *job;

    for (size_t i = 0; i < JOB_ID_SIZE; i++)
        id.text[i] = (char)rng_next(rng);
    for (size_t i = 0; i < sizeof(text); i++)
        text[i] = "\r\n$*\0 1"[rng_next_below(rng, 7)];
    job = job_new(node, &id, (enum job_state)rng_next_below(rng, 16),
                  (struct bytes){text, rng_next_below(rng, 4)},
                  (struct bytes){text + 4, rng_next_below(rng, 4)});
    job->gc_count = (uint8_t)rng_next_below(rng, 16);
    job->repl = (uint16_t)rng_next(rng);
    job->etime_s = (uint32_t)node_now_s(node) + 1000 + (uint32_t)rng_next_below(rng, INT32_MAX);
    job->delay_s = (uint32_t)rng_next(rng);
    job->retry_s = 1000000 + (uint32_t)rng_next_below(rng, 1000);
    job->nacks = (uint16_t)rng_next(rng);
    job->redeliveries = (uint16_t)rng_next(rng);
    job->ctime_ns = (int64_t)rng_next(rng);
    node_set_add(&job->holders, node->self->index);
    wire_add_job_to_message(repljob, job);
    job_free(job);
    return repljob;
}

/* Sends a message from A to B via the wire format, as a remote node would. Takes ownership of `message`. */
static void send_to_b(struct mockd *cluster, struct message *message)
{
    struct node *a = cluster->processes[0].node, *b = cluster->processes[1].node;
    struct buffer bytes = {0};

    wire_write_message(&bytes, message);
    message->base.free(&message->base);
    message_send(a, peer_find(a, b->self->id.text), wire_read_message(buffer_bytes(&bytes)));
    buffer_fini(&bytes);
    assert_int_equal(mockd_advance(cluster, 10000), 0);
}

TEST_NO_FIXTURE(randomly_generated_jobs_survive_restart)
{
    enum { JOBS = 200 };
    struct disk disks[2] = {0};
    struct rng rng;
    struct mockd *cluster;

    rng = rng_derive_stream(1, "jobs", 0);
    disk_replace_file(&disks[1], DISK_CONFIG, bytes_of("appendonly yes\n"));
    cluster = cluster_new(&(struct cluster_options){.options = {.nodes = 2}, .disks = disks});
    for (size_t i = 0; i < JOBS; i++) {
        struct message *repljob = random_repljob(cluster->processes[0].node, &rng);

        send_to_b(cluster, message_clone(repljob));
        if (i % 2 == 0)
            send_to_b(cluster, message_new_for_job(MSG_DELJOB, &repljob->job_id, 0, 0));
        repljob->base.free(&repljob->base);
    }
    assert_int_equal(cluster->processes[1].node->jobs.count, JOBS / 2);

    assert_int_equal(mockd_step(cluster, "crash B", NULL), 0);
    assert_int_equal(mockd_step(cluster, "restart B", NULL), 0);
    assert_int_equal(cluster->processes[1].node->jobs.count, JOBS / 2);
    mockd_free(cluster);
    disk_fini(&disks[0]);
    disk_fini(&disks[1]);
}

/* Job IDs must stay unique even if nodes.conf is lost and only the AOF survives. */
TEST(job_ids_are_unique_across_restarts, struct fixture *f)
{
    char ids[6][42] = {0};

    for (size_t i = 0; i < ARRAY_LEN(ids); i++) {
        memcpy(ids[i], run_command(f, "ADDJOB mail hello 0\r\n"), 41);
        assert_memory_equal(ids[i], "+D-", 3);
        for (size_t j = 0; j < i; j++)
            assert_string_not_equal(ids[i], ids[j]);
        assert_int_equal(mockd_step(f->cluster, i % 2 == 0 ? "stop A" : "crash A", NULL), 0);
        if (i == 3)
            disk_delete_file(&f->disk, DISK_NODES_CONF);
        restart_with_config(f, "appendonly yes\n");
        assert_int_equal(job_count(f), i + 1);
    }
}

TEST(existing_config_file_overrides_options, struct fixture *f)
{
    restart_with_config(f, "hz 30\n");
    mockd_free(f->cluster);
    f->cluster = cluster_new(&(struct cluster_options){.options = {.config = "hz 20\n"}, .disks = &f->disk});
    assert_string_equal(run_command(f, "CONFIG GET hz\r\n"), "*2\r\n$2\r\nhz\r\n$2\r\n30\r\n");
}

RUN_TESTS
