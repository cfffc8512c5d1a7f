/* SPDX-License-Identifier: MIT */
#include "tests/simulation/faults.h"
#include "tests/simulation/network.h"
#include "tests/simulation/tracker.h"
#include "tests/simulation/workloads.h"

#include <stdio.h>

#define JOB_MAX_US (500 * MILLISECONDS)

/* The time for finding the marked jobs, and for the backlog that is ahead of them. */
#define HEALTHY_LIMIT_US (1 * MINUTES)

/* A node is skipped for 200 s after the last HELLO that called it unhealthy, which may be 30 s old. */
#define RECOVERED_LIMIT_US (HEALTHY_LIMIT_US + 230 * SECONDS)

#define FILLER_BODY "filler"

enum {
    QUEUES_MAX = 20, /* more than one check covers */
    BACKLOG = 8,     /* more than a batch, so that the reading node never imports jobs */
};

struct starvation_workload {
    struct simulation *sim;
    struct disq *client;
    struct disq_worker *worker;

    struct disq *producers[SIM_NODES_MAX]; /* a client for each node that is up, once the faults have ended */
    bool is_waiting[SIM_NODES_MAX];        /* the node's marked job has not been handled */
};

static void add_job(const struct starvation_workload *workload, int node, const char *body)
{
    const struct disq_addjob_options options = {.replicate = 1};
    struct disq *producer = workload->producers[node];

    if (disq_addjob(producer, WORK_QUEUE, body, strlen(body), &options, NULL) != 0)
        sim_fail(workload->sim, "cannot add a job: %s", disq_error_text(producer));
}

static void refill_reading_node(const struct starvation_workload *workload)
{
    const struct simulation *sim = workload->sim;

    for (int node = 0; node < sim->node_count; node++) {
        const char *id = mockd_node_id(sim->lab->cluster, node);
        int64_t length;

        if (workload->producers[node] == NULL || strcmp(id, disq_reading_node_id(workload->client)) != 0)
            continue;

        if (disq_qlen(workload->producers[node], WORK_QUEUE, &length) != 0)
            sim_fail(sim, "QLEN failed: %s", disq_error_text(workload->producers[node]));
        for (; length < BACKLOG; length++)
            add_job(workload, node, FILLER_BODY);
    }
}

/* The body of a marked job is the name of its node. */
static enum disq_outcome handle_job(void *ctx, struct disq_worker *worker, const struct disq_job *job)
{
    struct starvation_workload *workload = ctx;
    struct simulation *sim = workload->sim;

    if (strcmp(job->body, FILLER_BODY) != 0)
        workload->is_waiting[mockd_node_index(sim->lab->cluster, job->body)] = false;

    sim_stall(sim, sim_between(sim, 0, JOB_MAX_US));
    refill_reading_node(workload);
    return DISQ_JOB_DONE;
}

static void step_worker(struct starvation_workload *workload, int64_t end_us)
{
    int rc = disq_worker_step(workload->worker);
    int64_t deadline_us = disq_worker_next_deadline(workload->worker);

    if (rc != DISQ_AGAIN)
        sim_fail(workload->sim, "the worker exited with %s", disq_error_name(rc));
    if (deadline_us > mockd_now_us(workload->sim->lab->cluster))
        network_poll(workload->sim->network, workload->client, MIN(deadline_us, MOCKD_EPOCH_US + end_us));
}

static void run_until(struct starvation_workload *workload, int64_t end_us)
{
    while (sim_now_us(workload->sim) < end_us)
        step_worker(workload, end_us);
}

static void run_with_lasting_faults(struct starvation_workload *workload)
{
    struct simulation *sim = workload->sim;

    sim->fault_mode = FAULTS_ANY;
    for (int64_t left = sim_between(sim, 1, 4); left > 0; left--) {
        run_until(workload, sim_now_us(sim) + sim_between(sim, 1, 40) * SECONDS);
        faults_change_host(sim);
        run_until(workload, sim->faults_end_at_us);
    }
}

static void add_marked_jobs(struct starvation_workload *workload)
{
    struct simulation *sim = workload->sim;

    for (int node = 0; node < sim->node_count; node++) {
        const char *name = mockd_node_name(sim->lab->cluster, node);

        if (sim->node_states[node] == HOST_UP)
            workload->producers[node] = disq_new(&(struct disq_options){.nodes = name, .env = sim->lab->env});
    }
    refill_reading_node(workload);

    for (int node = 0; node < sim->node_count; node++) {
        if (workload->producers[node] == NULL)
            continue;
        add_job(workload, node, mockd_node_name(sim->lab->cluster, node));
        workload->is_waiting[node] = true;
    }
}

static void expect_marked_jobs_within(struct starvation_workload *workload, int64_t limit_us)
{
    struct simulation *sim = workload->sim;
    int64_t end_us = sim_now_us(sim) + limit_us;

    for (int node = 0; node < sim->node_count; node++) {
        while (workload->is_waiting[node]) {
            if (sim_now_us(sim) >= end_us)
                sim_fail(sim, "a job starved on %s for %" PRId64 " s, behind a busy queue on another node",
                         mockd_node_name(sim->lab->cluster, node), limit_us / SECONDS);
            step_worker(workload, end_us);
        }
    }
}

static void start_worker(struct starvation_workload *workload)
{
    static const int64_t batches[] = {1, 4};
    static const size_t queue_counts[] = {1, 2, QUEUES_MAX};
    struct simulation *sim = workload->sim;
    struct disq_worker_options options = {.handler = handle_job, .ctx = workload, .max_delayed = 1};
    char names[QUEUES_MAX][8];
    const char *queues[QUEUES_MAX];

    options.max_batch = SIM_PICK(sim, batches);
    options.queue_count = SIM_PICK(sim, queue_counts);
    options.queues = queues;
    for (int i = 0; i < QUEUES_MAX; i++) {
        snprintf(names[i], sizeof(names[i]), "idle%d", i);
        queues[i] = names[i];
    }
    queues[options.queue_count - 1] = WORK_QUEUE;

    /* A client with only one address must learn the others before that node fails. */
    workload->client = disq_new(&sim->options);
    disq_ping(workload->client);
    workload->worker = disq_worker_new(workload->client, &options);
}

void starvation_workload_run(struct simulation *sim, bool has_lasting_faults)
{
    struct starvation_workload workload = {.sim = sim};

    start_worker(&workload);
    if (has_lasting_faults)
        run_with_lasting_faults(&workload);
    run_until(&workload, sim->faults_end_at_us + 2 * SECONDS);

    add_marked_jobs(&workload);
    expect_marked_jobs_within(&workload,
                              sim->fault_mode == FAULTS_NONE ? HEALTHY_LIMIT_US : RECOVERED_LIMIT_US);
    sim_cover(sim, has_lasting_faults ? COVERED_BUSY_QUEUE_AFTER_FAILURE : COVERED_BUSY_QUEUE);

    disq_worker_free(workload.worker);
    disq_free(workload.client);
    for (int node = 0; node < sim->node_count; node++)
        disq_free(workload.producers[node]);
}
