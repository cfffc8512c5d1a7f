/* SPDX-License-Identifier: MIT */
#include "tests/simulation/faults.h"
#include "tests/simulation/network.h"
#include "tests/simulation/tracker.h"
#include "tests/simulation/workloads.h"

#include <assert.h>
#include <stdlib.h>

/* Longer than Disque's node timeout of 15 s, after which the peers report a node as failing. */
#define FAILURE_DETECTION_US (30 * SECONDS)

enum { NODE_A, NODE_B, NODE_C, FOREIGN_NODE, FOREIGN_PEER };

static_assert(FOREIGN_PEER + 1 == FAILOVER_NODE_COUNT, "every node must belong to one of the clusters");

struct failover_workload {
    struct simulation *sim;
    struct disq *client;
    int64_t addjob_count; /* number of ADDJOB requests that the client has sent */
    int64_t ackjob_count;
};

/* ---- Helpers ---- */

static const char *get_name(const struct failover_workload *workload, int node)
{
    return mockd_node_name(workload->sim->lab->cluster, node);
}

static int find_home_node(const struct failover_workload *workload)
{
    const char *home_id = disq_home_node_id(workload->client);

    for (int node = 0; node < FAILOVER_NODE_COUNT; node++) {
        if (strcmp(mockd_node_id(workload->sim->lab->cluster, node), home_id) == 0)
            return node;
    }
    sim_fail(workload->sim, "the client has no home node");
}

static void expect_result(const struct failover_workload *workload, const char *call, int rc, int expected)
{
    if (rc != expected)
        sim_fail(workload->sim, "%s returned %s, expected %s: %s", call, disq_error_name(rc),
                 disq_error_name(expected), disq_error_text(workload->client));
}

static void on_request(void *ctx, const struct bytes *argv, size_t argc)
{
    struct failover_workload *workload = ctx;

    if (bytes_equal_text(argv[0], "ADDJOB"))
        workload->addjob_count++;
    if (bytes_equal_text(argv[0], "ACKJOB"))
        workload->ackjob_count++;
}

/* Creates and connects the client, and returns its home node. */
static int connect_client(struct failover_workload *workload)
{
    workload->client = disq_new(&workload->sim->options);
    expect_result(workload, "the first PING", disq_ping(workload->client), 0);
    return find_home_node(workload);
}

static int add_job(const struct failover_workload *workload)
{
    return disq_addjob(workload->client, WORK_QUEUE, "", 0, NULL, NULL);
}

/* Waits for a job without a timeout. The network fails the run if none arrives. The caller frees the job. */
static struct disq_job *fetch_job(const struct failover_workload *workload)
{
    struct disq_job *job = NULL;

    expect_result(workload, "GETJOB", disq_getjob(workload->client, WORK_QUEUE, NULL, &job), 0);
    if (job == NULL)
        sim_fail(workload->sim, "GETJOB without a timeout returned no job");
    return job;
}

static int pick_other_node(struct failover_workload *workload, int node)
{
    return (node + (int)sim_between(workload->sim, 1, 2)) % workload->sim->node_count;
}

/* ---- Other clusters ---- */

static void run_reused_address(struct failover_workload *workload)
{
    struct simulation *sim = workload->sim;
    bool has_one_address = strcmp(sim->options.nodes, "A") == 0;
    int home = connect_client(workload);

    /* A client rightly follows its only configured address. */
    int victim = has_one_address ? pick_other_node(workload, home) : sim_pick_node(sim);

    faults_run_step(sim, "crash %s", get_name(workload, victim));
    network_reroute(sim->network, victim, FOREIGN_NODE);

    for (int round = 0; round < 8; round++) {
        /* A move or a lost connection starts a search, and an idle queue makes the client ask its peers. */
        if (sim_chance(sim, 50))
            disq_move(workload->client);
        else
            faults_run_step(sim, "fault tested on GETJOB optional : close");

        disq_getjob(workload->client, "idle", &(struct disq_getjob_options){.timeout_ms = 2000}, NULL);
        expect_result(workload, "PING", disq_ping(workload->client), 0);
        if (find_home_node(workload) >= FOREIGN_NODE)
            sim_fail(sim, "the client joined the cluster that took over %s", get_name(workload, victim));
    }
    sim_cover(sim, COVERED_REUSED_ADDRESS);
}

static void run_outage_beside_other_cluster(struct failover_workload *workload)
{
    struct simulation *sim = workload->sim;

    sim->options.nodes = "A,B,C";
    connect_client(workload);
    for (int node = NODE_A; node <= NODE_C; node++)
        faults_run_step(sim, "crash %s", get_name(workload, node));
    network_reroute(sim->network, NODE_A, FOREIGN_NODE);

    expect_result(workload, "PING during the outage", disq_ping(workload->client), 0);
    faults_run_step(sim, "restart B");
    faults_run_step(sim, "restart C");
    sim_stall(sim, 3 * SECONDS); /* the first interval between surveys */

    /* A consumer returns during its GETJOB, and a producer before its ADDJOB. */
    if (sim_chance(sim, 50))
        disq_getjob(workload->client, "idle", &(struct disq_getjob_options){.timeout_ms = 2000}, NULL);
    expect_result(workload, "ADDJOB after the outage", add_job(workload), 0);
    if (find_home_node(workload) >= FOREIGN_NODE)
        sim_fail(sim, "the client stayed in the other cluster after its own had returned");
    sim_cover(sim, COVERED_REUSED_ADDRESS);
}

static void run_start_in_other_cluster(struct failover_workload *workload)
{
    struct simulation *sim = workload->sim;

    sim->options.nodes = "A,B,C";
    sim->options.start_at_random = false;
    sim->options.hello_interval_ms = 2000; /* the client asks only one random node in each interval */
    faults_run_command(sim, NODE_B, "ADDJOB " WORK_QUEUE " body 0 REPLICATE 1");
    network_reroute(sim->network, NODE_A, FOREIGN_NODE);

    if (connect_client(workload) != FOREIGN_NODE)
        sim_fail(sim, "the client did not start at its first address");
    disq_job_free(workload->client, fetch_job(workload));
    sim_cover(sim, COVERED_START_IN_OTHER_CLUSTER);
}

static void run_removed_node(struct failover_workload *workload)
{
    struct simulation *sim = workload->sim;
    int home = connect_client(workload);
    int removed = pick_other_node(workload, home);
    struct disq_job *job;

    /* The acknowledgment opens a connection to the job's origin. */
    faults_run_command(sim, removed, "ADDJOB " WORK_QUEUE " body 0 REPLICATE 1");
    job = fetch_job(workload);
    expect_result(workload, "ACKJOB", disq_ackjob(workload->client, &job->id, 1, NULL), 0);
    disq_job_free(workload->client, job);
    if (!network_is_connected(sim->network, removed))
        sim_fail(sim, "the client is not connected to the origin %s", get_name(workload, removed));

    for (int node = 0; node < sim->node_count; node++) {
        if (node != removed)
            faults_run_command(sim, node, "CLUSTER FORGET %s", mockd_node_id(sim->lab->cluster, removed));
    }
    sim_stall(sim, sim->options.hello_interval_ms * MILLISECONDS);
    expect_result(workload, "PING", disq_ping(workload->client), 0);
    if (network_is_connected(sim->network, removed))
        sim_fail(sim, "the client is still connected to the removed node %s", get_name(workload, removed));
    sim_cover(sim, COVERED_REMOVED_NODE);
}

/* ---- Nodes that cannot serve ---- */

static void run_full_memory(struct failover_workload *workload)
{
    struct simulation *sim = workload->sim;
    int home = connect_client(workload);

    faults_run_step(sim, "fault %s on ADDJOB always : error \"-OOM full\"", get_name(workload, home));
    expect_result(workload, "the first ADDJOB", add_job(workload), DISQ_SERVER_OOM);
    expect_result(workload, "the second ADDJOB", add_job(workload), 0);
    if (workload->addjob_count != 2)
        sim_fail(sim, "two calls sent %" PRId64 " ADDJOB requests", workload->addjob_count);
    sim_cover(sim, COVERED_FULL_MEMORY);
}

static void run_full_disk(struct failover_workload *workload)
{
    struct simulation *sim = workload->sim;
    int home = connect_client(workload);
    struct disq_job *job;

    expect_result(workload, "ADDJOB", add_job(workload), 0);
    job = fetch_job(workload);
    faults_run_step(sim, "fault %s on ACKJOB always : error \"-MISCONF full\"", get_name(workload, home));

    expect_result(workload, "the first ACKJOB", disq_ackjob(workload->client, &job->id, 1, NULL),
                  DISQ_MISCONF);
    expect_result(workload, "the second ACKJOB", disq_ackjob(workload->client, &job->id, 1, NULL), 0);
    if (workload->ackjob_count != 2)
        sim_fail(sim, "two calls sent %" PRId64 " ACKJOB requests", workload->ackjob_count);
    disq_job_free(workload->client, job);
    sim_cover(sim, COVERED_FULL_DISK);
}

static void run_new_password(struct failover_workload *workload)
{
    struct simulation *sim = workload->sim;
    int64_t call_count = sim_between(sim, 1, 20);
    int64_t length;

    sim->options.password = "secret";
    sim->options.call_timeout_ms = 30000; /* outlasts the pauses below */
    connect_client(workload);
    for (int node = 0; node < sim->node_count; node++)
        faults_run_command(sim, node, "CONFIG SET requirepass secret");

    /* After a pause, a refresh of the node list may be pipelined among the calls. */
    for (int64_t i = 0; i < call_count; i++) {
        expect_result(workload, "starting ADDJOB",
                      disq_addjob_start(workload->client, WORK_QUEUE, "", 0, NULL), 0);
        if (sim_chance(sim, 20))
            disq_process(workload->client);
        if (sim_chance(sim, 10))
            sim_stall(sim, 1 * SECONDS);
    }
    for (int64_t i = 0; i < call_count; i++) {
        disq_wait(workload->client);
        expect_result(workload, "ADDJOB", disq_finish(workload->client), 0);
    }

    expect_result(workload, "AUTH", disq_auth(workload->client, "typo"), DISQ_SERVER_ERROR);
    expect_result(workload, "QLEN", disq_qlen(workload->client, WORK_QUEUE, &length), 0);
    if (length != call_count)
        sim_fail(sim, "%" PRId64 " calls added %" PRId64 " jobs", call_count, length);
    sim_cover(sim, COVERED_NEW_PASSWORD);
}

static void run_partitioned_consumer(struct failover_workload *workload)
{
    struct simulation *sim = workload->sim;
    int home = connect_client(workload);
    int second = (home + 1) % sim->node_count;
    int third = (home + 2) % sim->node_count;

    faults_run_step(sim, "partition %s | %s %s", get_name(workload, home), get_name(workload, second),
                    get_name(workload, third));
    faults_run_command(sim, second, "ADDJOB " WORK_QUEUE " body 0 REPLICATE 1");
    disq_job_free(workload->client, fetch_job(workload));
    sim_cover(sim, COVERED_PARTITIONED_CONSUMER);
}

static void run_missing_replica(struct failover_workload *workload)
{
    struct simulation *sim = workload->sim;
    struct disq_show_result show;
    char id[DISQ_ID_LEN + 1];

    faults_run_step(sim, "crash %s", get_name(workload, pick_other_node(workload, NODE_A)));
    sim_stall(sim, FAILURE_DETECTION_US);

    /* The client has not connected yet, so it does not know the size of the cluster. */
    workload->client = disq_new(&sim->options);
    expect_result(workload, "ADDJOB", disq_addjob(workload->client, WORK_QUEUE, "", 0, NULL, id), 0);
    expect_result(workload, "SHOW", disq_show(workload->client, id, &show), 0);
    if (show.replicate != 2)
        sim_fail(sim, "a job has %" PRId64 " replicas by default", show.replicate);
    sim_cover(sim, COVERED_MISSING_REPLICA);
}

/* ---- Slow transfers ---- */

static void run_slow_upload(struct failover_workload *workload)
{
    enum { PROGRESS_BYTES = 64 << 10 };
    struct simulation *sim = workload->sim;
    int64_t timeout_ms = sim->options.call_timeout_ms + GRACE_US / MILLISECONDS;
    size_t size = (size_t)sim_between(sim, 3, 6) * PROGRESS_BYTES;
    char *body = xcalloc(1, size);

    /* The link carries 64 KiB in half of the timeout, so the whole upload outlasts it. */
    connect_client(workload);
    network_disable_partial_io(sim->network);
    network_set_upload_rate(sim->network, 2 * (int64_t)PROGRESS_BYTES * 1000 / timeout_ms);

    expect_result(workload, "ADDJOB", disq_addjob(workload->client, WORK_QUEUE, body, size, NULL, NULL), 0);
    free(body);
    sim_cover(sim, COVERED_SLOW_UPLOAD);
}

static void run_slow_lookups(struct failover_workload *workload)
{
    struct simulation *sim = workload->sim;

    sim->options.nodes = "A,B,C";
    faults_run_step(sim, "crash %s", get_name(workload, sim_pick_node(sim)));
    network_set_lookup_time(sim->network,
                            sim_between(sim, 1, 3) * sim->options.connect_timeout_ms * MILLISECONDS);

    /* Without latency, the reply to HELLO would arrive before the client noticed an expired deadline. */
    network_set_latency(sim->network, 10 * MILLISECONDS);
    connect_client(workload);
    sim_cover(sim, COVERED_SLOW_LOOKUP);
}

void failover_workload_run(struct simulation *sim)
{
    typedef void run_case_fn(struct failover_workload * workload);
    static run_case_fn *const cases[] = {
        run_reused_address,
        run_start_in_other_cluster,
        run_removed_node,
        run_full_memory,
        run_full_disk,
        run_new_password,
        run_partitioned_consumer,
        run_missing_replica,
        run_slow_upload,
        run_slow_lookups,
        run_outage_beside_other_cluster,
    };
    struct failover_workload workload = {.sim = sim};

    faults_join_nodes(sim, NODE_A, NODE_B);
    faults_join_nodes(sim, NODE_A, NODE_C);
    faults_join_nodes(sim, NODE_B, NODE_C);
    faults_join_nodes(sim, FOREIGN_NODE, FOREIGN_PEER);
    sim_stall(sim, 2 * SECONDS);

    sim->fault_mode = FAULTS_ANY;
    sim->options.no_ack_origin = false;
    network_observe_requests(sim->network, on_request, &workload);

    cases[sim->seed / FAILOVER_SEED_INTERVAL % ARRAY_LEN(cases)](&workload);
    disq_free(workload.client);
}
