/* SPDX-License-Identifier: MIT */
/* Tests the append-only file (AOF), including truncation, corruption and write errors. */
#include "mockd/harness/cluster/cluster.h"
#include "mockd/host/os/host_files.h"
#include "mockd/model/node/config_file.h"
#include "mockd/model/node/message.h"
#include "mockd/model/node/node.h"
#include "mockd/model/node/wire.h"
#include "tests/support/byte_strings.h"
#include "tests/support/cluster.h"
#include "tests/support/files.h"

#include <sys/stat.h>

struct fixture {
    struct disk disks[2]; /* indexed by node; most tests have only node A */
    struct mockd *cluster;
    const char *host_path; /* an empty temporary file */
};

/* Replaces the cluster with a new one that uses the same disks. */
static void restart_with_options(struct fixture *f, struct cluster_options options)
{
    mockd_free(f->cluster);
    options.disks = f->disks;
    f->cluster = cluster_new(&options);
}

static void restart_with_config(struct fixture *f, const char *config)
{
    config_file_create(&f->disks[NODE_A], config);
    restart_with_options(f, (struct cluster_options){0});
}

static void restart_with_aof(struct fixture *f, struct bytes aof)
{
    disk_replace_file(&f->disks[NODE_A], DISK_JOBS, aof);
    restart_with_config(f, "appendonly yes\n");
}

static void set_up_disks(void **state)
{
    struct fixture *f = new_fixture(state, sizeof(*f));

    f->host_path = temp_file_create();
}

static void set_up(void **state)
{
    set_up_disks(state);
    restart_with_config(*state, "appendonly yes\n");
}

static void tear_down(void **state)
{
    struct fixture *f = *state;

    mockd_free(f->cluster);
    disk_fini(&f->disks[NODE_A]);
    disk_fini(&f->disks[NODE_B]);
}

/* Runs a command on node A. It needs a new connection, because the node may have restarted. */
static const char *query(struct fixture *f, const char *line)
{
    struct mockd_conn *conn = connect_client(f->cluster, "A");
    const char *reply = run_command(f->cluster, conn, line);

    mockd_close(conn);
    return reply;
}

static struct node *get_node(const struct fixture *f, int node)
{
    return f->cluster->processes[node].node;
}

/* Returns the reason why node A stopped or failed to start, or NULL. */
static const char *get_fatal_error(const struct fixture *f)
{
    return f->cluster->processes[NODE_A].error;
}

static struct bytes get_aof(const struct fixture *f, int node)
{
    return disk_get_contents(&f->disks[node], DISK_JOBS);
}

/* Returns a copy of node A's AOF, which is valid until the test ends. */
static struct bytes copy_aof(const struct fixture *f)
{
    struct bytes aof = get_aof(f, NODE_A);

    return (struct bytes){free_after_test(xmemdup(aof.data, aof.size)), aof.size};
}

static size_t get_host_file_size(const struct fixture *f)
{
    struct stat status;

    assert_int_equal(stat(f->host_path, &status), 0);
    return (size_t)status.st_size;
}

static void assert_loaded(const struct fixture *f, size_t job_count, size_t aof_size)
{
    assert_null(get_fatal_error(f));
    assert_int_equal(get_node(f, NODE_A)->jobs.count, job_count);
    assert_int_equal(get_aof(f, NODE_A).size, aof_size);
}

TEST(truncated_aof_loads_complete_jobs, struct fixture *f)
{
    add_job_with(f, "mail", "RETRY 60");
    size_t one_job_size = get_aof(f, NODE_A).size;

    add_job_with(f, "mail", "RETRY 60");
    struct bytes two_jobs = copy_aof(f);

    /* Wherever the second job is cut off, the node removes the fragment from the file. */
    for (size_t size = one_job_size; size < two_jobs.size; size++) {
        restart_with_aof(f, (struct bytes){two_jobs.data, size});
        assert_loaded(f, 1, one_job_size);
    }

    restart_with_aof(f, two_jobs);
    assert_loaded(f, 2, two_jobs.size);
}

/* A new cluster's clock starts on a whole second, but the wait must count from the actual startup time. */
TEST(loaded_job_waits_full_retry_period, struct fixture *f)
{
    const int64_t jitter_us = 250 * MILLISECONDS;
    const int64_t started_at_us = MOCKD_EPOCH_US + 900 * MILLISECONDS;
    const struct real_time time = {.speed = 1, .unix_time_us = started_at_us, .real_us = 5};

    add_job_with(f, "mail", "RETRY 60");
    restart_with_options(f, (struct cluster_options){.time = time});

    const struct node *node = get_node(f, NODE_A);
    const struct job *job = container_of(age_list_first(&node->jobs_by_age), struct job, by_age);
    int64_t wait_us = job->qtime_ms * MILLISECONDS - started_at_us;

    assert_in_range(wait_us, 60 * SECONDS - jitter_us, 60 * SECONDS + jitter_us);
}

TEST(rejects_invalid_aof_without_modifying_it, struct fixture *f)
{
    const char *const files[] = {
        /* Not a request */
        "nonsense",
        "-ERR",
        /* Commands other than LOADJOB and DELJOB */
        RESP_REQUEST("PING"),
        RESP_REQUEST("ECHO", "abc"),
        RESP_REQUEST("ECHO", "D-aaaaaaaa-000000000000000000000001-05a1"),
        /* Invalid arguments */
        RESP_REQUEST("DELJOB", "abc"),
        RESP_REQUEST("LOADJOB", "abc"),
        RESP_REQUEST("LOADJOB", "a", "b"),
    };

    FOR_EACH_ROW (i, files) {
        restart_with_aof(f, bytes_of(files[i]));
        assert_non_null(get_fatal_error(f));
        assert_bytes_equal_text(get_aof(f, NODE_A), files[i]);
    }
}

static void assert_rejected_with_changed_byte(struct fixture *f, struct bytes aof, size_t offset, int change)
{
    char *corrupt = free_after_test(xmemdup(aof.data, aof.size));

    corrupt[offset] = (char)(corrupt[offset] + change);
    restart_with_aof(f, (struct bytes){corrupt, aof.size});
    assert_non_null(get_fatal_error(f));
}

TEST(rejects_job_with_corrupt_length, struct fixture *f)
{
    /* The layout of a serialized job is specified in docs/internals/bus-protocol.md. */
    enum { LENGTH_SIZE = 4, FIXED_FIELDS_SIZE = 68 };
    const size_t job_length_at = 0;
    const size_t queue_length_at = LENGTH_SIZE + FIXED_FIELDS_SIZE;
    const size_t body_length_at = queue_length_at + LENGTH_SIZE + strlen("mail");
    const size_t holder_count_at = body_length_at + LENGTH_SIZE + strlen("hello");
    const size_t job_size = holder_count_at + LENGTH_SIZE + NODE_ID_SIZE;
    const size_t offsets[] = {job_length_at, queue_length_at, body_length_at, holder_count_at};
    const char *header = formatted("*2\r\n$7\r\nLOADJOB\r\n$%zu\r\n", job_size);

    assert_starts_with(query(f, "ADDJOB mail hello 0 RETRY 60"), "+D-");
    struct bytes aof = copy_aof(f);

    assert_true(bytes_has_prefix(aof, header));
    FOR_EACH_ROW (i, offsets) {
        assert_rejected_with_changed_byte(f, aof, strlen(header) + offsets[i], -1);
        assert_rejected_with_changed_byte(f, aof, strlen(header) + offsets[i], +1);
    }
}

TEST(duplicate_job_is_loaded_once, struct fixture *f)
{
    struct buffer twice = {0};

    add_job_with(f, "mail", "RETRY 60");
    buffer_add_bytes(&twice, get_aof(f, NODE_A));
    buffer_add_bytes(&twice, get_aof(f, NODE_A));

    restart_with_aof(f, buffer_bytes(&twice));
    assert_int_equal(get_node(f, NODE_A)->jobs.count, 1);
    buffer_fini(&twice);
}

TEST(locked_aof_is_not_modified, struct fixture *f)
{
    struct disk *other_server = &f->disks[NODE_B];

    assert_int_equal(host_file_load(other_server, DISK_JOBS, f->host_path), 0);
    assert_true(disk_lock(other_server, DISK_JOBS));
    assert_int_equal(host_file_load(&f->disks[NODE_A], DISK_JOBS, f->host_path), 0);

    restart_with_config(f, "appendonly yes\n");
    assert_string_equal(get_fatal_error(f), "another server uses its append-only file");

    /* Enabling the AOF after startup must not bypass the lock. */
    restart_with_config(f, "appendonly no\n");
    add_job_with(f, "mail", "RETRY 60");
    assert_query(f, "CONFIG SET appendonly yes", "-ERR Unable to turn on AOF. Check server logs.");
    assert_int_equal(get_host_file_size(f), 0);
}

static void make_aof_unwritable(struct fixture *f)
{
    assert_int_equal(host_file_load(&f->disks[NODE_A], DISK_JOBS, "missing-directory/aof"), 0);
}

TEST(unwritable_aof_cannot_be_enabled, struct fixture *f)
{
    restart_with_config(f, "appendonly no\n");
    make_aof_unwritable(f);

    assert_query(f, "CONFIG SET appendonly yes", "-ERR Unable to turn on AOF. Check server logs.");
    assert_query(f, "CONFIG GET appendonly", ARRAY("appendonly", "no"));

    restart_with_config(f, "appendonly yes\n");
    assert_string_equal(get_fatal_error(f), "its append-only file cannot be written");
}

TEST(failed_rewrite_is_reported, struct fixture *f)
{
    restart_with_config(f, "appendonly no\n");
    make_aof_unwritable(f);

    assert_query(f, "BGREWRITEAOF", "+Background append only file rewriting started");
    advance(f->cluster, 1 * SECONDS);

    assert_contains(query(f, "INFO persistence"), "aof_last_bgrewrite_status:err");
}

TEST(aof_is_not_on_until_rewrite_succeeds, struct fixture *f)
{
    restart_with_config(f, "appendonly no\n");
    assert_query(f, "CONFIG SET appendonly yes", "+OK");
    make_aof_unwritable(f);

    advance(f->cluster, 1 * SECONDS);
    assert_contains(query(f, "INFO persistence"), "aof_state:wait-rewrite");

    struct disk_backend *unwritable = f->disks[NODE_A].files[DISK_JOBS].backend;

    unwritable->free(unwritable);
    assert_int_equal(host_file_load(&f->disks[NODE_A], DISK_JOBS, f->host_path), 0);
    advance(f->cluster, 1 * SECONDS);
    assert_contains(query(f, "INFO persistence"), "aof_state:on");
}

TEST(exit_completes_rewrite_that_enables_aof, struct fixture *f)
{
    restart_with_config(f, "appendonly no\n");
    add_job_with(f, "mail", "RETRY 60");
    assert_query(f, "CONFIG SET appendonly yes", "+OK");

    restart_with_config(f, "appendonly yes\n");

    assert_int_equal(get_node(f, NODE_A)->jobs.count, 1);
}

TEST(write_failure_stops_node_before_reply, struct fixture *f)
{
    struct mockd_conn *producer = connect_client(f->cluster, "A");

    make_aof_unwritable(f);
    send_text(producer, "ADDJOB mail hello 0\r\n");
    advance(f->cluster, 1 * MILLISECONDS);

    assert_string_equal(receive_text(producer), "");
    assert_false(mockd_node_is_up(f->cluster, NODE_A));
    assert_string_equal(get_fatal_error(f), "its append-only file cannot be written");
    mockd_close(producer);
}

/* Unless the node rewrote its AOF, the file would grow to the total size of the deleted jobs. */
TEST(deleted_jobs_keep_aof_size_bounded, struct fixture *f)
{
    enum { BODY_SIZE = 8 * 1024 * 1024, JOBS = 20, TOTAL_SIZE = JOBS * BODY_SIZE };
    const char *large_body = formatted("%*s", BODY_SIZE, "x");
    const char *addjob = RESP_REQUEST("ADDJOB", "mail", large_body, "0");
    struct mockd_conn *producer = connect_client(f->cluster, "A");

    add_job_with(f, "mail", "RETRY 60"); /* must survive the rewrites */
    for (int i = 0; i < JOBS; i++) {
        send_text(producer, addjob);
        advance(f->cluster, 1 * MILLISECONDS);
        const char *id = parse_added_id(receive_text(producer));

        assert_query(f, formatted("DELJOB %.*s", JOB_ID_SIZE, id), "1");
        assert_true(get_aof(f, NODE_A).size < TOTAL_SIZE / 2);
    }

    restart_with_config(f, "appendonly yes\n");
    assert_int_equal(get_node(f, NODE_A)->jobs.count, 1);
}

/* Job IDs must stay unique even if nodes.conf is lost and only the AOF survives. */
TEST(job_ids_are_unique_across_restarts, struct fixture *f)
{
    static const struct {
        const char *shutdown;
        bool loses_nodes_conf;
    } runs[] = {
        {.shutdown = "stop A"}, {.shutdown = "crash A"},
        {.shutdown = "stop A"}, {.shutdown = "crash A", .loses_nodes_conf = true},
        {.shutdown = "stop A"}, {.shutdown = "crash A"},
    };
    const char *ids[ARRAY_LEN(runs)];

    FOR_EACH_ROW (i, runs) {
        ids[i] = add_job(f, "mail");
        for (size_t earlier = 0; earlier < i; earlier++)
            assert_string_not_equal(ids[i], ids[earlier]);

        run_passing_steps(f->cluster, runs[i].shutdown);
        if (runs[i].loses_nodes_conf)
            disk_delete_file(&f->disks[NODE_A], DISK_NODES_CONF);
        restart_with_config(f, "appendonly yes\n");
        assert_int_equal(get_node(f, NODE_A)->jobs.count, i + 1);
    }
}

TEST(existing_config_file_overrides_options, struct fixture *f)
{
    restart_with_config(f, "hz 30\n");
    restart_with_options(f, (struct cluster_options){.options.config = "hz 20\n"});

    assert_query(f, "CONFIG GET hz", ARRAY("hz", "30"));
}

/* ---- Replicas from another node ---- */

static void start_two_nodes_with_aof_on_b(struct fixture *f)
{
    config_file_create(&f->disks[NODE_B], "appendonly yes\n");
    restart_with_options(f, (struct cluster_options){.options.nodes = 2});
}

static void assert_b_flushes_new_entry_within(struct fixture *f, int64_t duration_us)
{
    size_t old_size = get_host_file_size(f);

    advance(f->cluster, duration_us);
    assert_true(get_host_file_size(f) > old_size);
    assert_int_equal(get_host_file_size(f), get_aof(f, NODE_B).size);
}

TEST_WITH(replication_and_expiry_are_persisted, set_up_disks, tear_down, struct fixture *f)
{
    assert_int_equal(host_file_load(&f->disks[NODE_B], DISK_JOBS, f->host_path), 0);
    start_two_nodes_with_aof_on_b(f);

    send_text(connect_client(f->cluster, "A"), "ADDJOB mail hello 0 REPLICATE 2 ASYNC TTL 1\r\n");

    assert_b_flushes_new_entry_within(f, 2 * MILLISECONDS); /* the replica arrives */
    assert_b_flushes_new_entry_within(f, 4 * SECONDS);      /* the replica expires */
}

/* Returns a job with arbitrary and possibly invalid fields, such as a remote node could send. */
static struct job *new_random_job(struct node *node, struct rng *rng)
{
    enum { TEXT_SIZE = 4, FOUR_BIT_VALUES = 16 };
    /* The job must neither expire nor be requeued during the test. */
    enum { TTL_MIN_S = 1000, RETRY_MIN_S = 1000000, RETRY_RANGE_S = 1000 };
    const struct bytes resp_syntax = LITERAL_BYTES("\r\n$*\0 1");
    char queue_and_body[2 * TEXT_SIZE];
    struct job_id id;

    for (size_t i = 0; i < JOB_ID_SIZE; i++)
        id.text[i] = (char)rng_next(rng);
    for (size_t i = 0; i < sizeof(queue_and_body); i++)
        queue_and_body[i] = resp_syntax.data[rng_next_below(rng, resp_syntax.size)];

    struct bytes body = {queue_and_body + TEXT_SIZE, rng_next_below(rng, TEXT_SIZE)};
    struct bytes queue = {queue_and_body, rng_next_below(rng, TEXT_SIZE)};
    enum job_state state = (enum job_state)rng_next_below(rng, FOUR_BIT_VALUES);
    struct job *job = job_new(node, &id, state, queue, body);

    job->gc_count = (uint8_t)rng_next_below(rng, FOUR_BIT_VALUES);
    job->repl = (uint16_t)rng_next(rng);
    job->etime_s = (uint32_t)node_now_s(node) + TTL_MIN_S + (uint32_t)rng_next_below(rng, INT32_MAX);
    job->delay_s = (uint32_t)rng_next(rng);
    job->retry_s = RETRY_MIN_S + (uint32_t)rng_next_below(rng, RETRY_RANGE_S);
    job->nacks = (uint16_t)rng_next(rng);
    job->redeliveries = (uint16_t)rng_next(rng);
    job->ctime_ns = (int64_t)rng_next(rng);
    node_set_add(&job->holders, node->self->index);
    return job;
}

/* Sends a message from A to B via the wire format, as a remote node would. Takes ownership of `message`. */
static void send_to_b(struct fixture *f, struct message *message)
{
    struct node *sender = get_node(f, NODE_A);
    struct peer *receiver = peer_find(sender, mockd_node_id(f->cluster, NODE_B));
    struct buffer encoded = {0};

    wire_write_message(&encoded, message);
    message->base.free(&message->base);
    message_send(sender, receiver, wire_read_message(buffer_bytes(&encoded)));
    buffer_fini(&encoded);
    advance(f->cluster, COMMAND_TIME_US);
}

TEST_WITH(randomly_generated_jobs_survive_restart, set_up_disks, tear_down, struct fixture *f)
{
    enum { JOBS = 200 };
    struct rng rng = rng_derive_stream(1, "jobs", 0);

    start_two_nodes_with_aof_on_b(f);
    for (size_t i = 0; i < JOBS; i++) {
        struct job *job = new_random_job(get_node(f, NODE_A), &rng);
        struct message *repljob = message_new(MSG_REPLJOB);

        wire_add_job_to_message(repljob, job);
        send_to_b(f, message_clone(repljob));
        repljob->base.free(&repljob->base);

        /* Delete half of the jobs, so that the AOF also has DELJOB entries with arbitrary IDs. */
        if (i % 2 == 0)
            send_to_b(f, message_new_for_job(get_node(f, NODE_A)->bus, MSG_DELJOB, &job->id, 0, 0));
        job_free(job);
    }
    assert_int_equal(get_node(f, NODE_B)->jobs.count, JOBS / 2);

    run_passing_steps(f->cluster, LINES("crash B", "restart B"));
    assert_int_equal(get_node(f, NODE_B)->jobs.count, JOBS / 2);
}

RUN_TESTS
