/* SPDX-License-Identifier: MIT */
/* Job processing workloads. The client and the simulated cluster run in this process, in virtual time. */
#include "client/base/counter.h"
#include "client/state/client.h"
#include "mockd/lab.h"
#include "tests/bench/workloads.h"

#include <stdio.h>
#include <string.h>

enum { NODES = 3, BODY_SIZE = 100, MISSES_MAX = 1000, WARM_UP_JOBS = 30 };

/* Job timing. Jobs are processed either back to back, or 1 ms apart so that old jobs continually expire from
 * the counter's window. */
struct pace {
    int64_t window_ms; /* 0 for the client's default */
    int64_t job_duration_us;
};

/* back_to_back uses the same window as scenarios/bench/read-jobs.scn to keep the results comparable. */
static const struct pace back_to_back = {0}, spaced = {.window_ms = 200, .job_duration_us = 1000};

struct bench {
    struct mockd_lab *lab;
    struct disq_env env;
    struct disq *client;
    const struct pace *pace;
    char body[BODY_SIZE + 1];
};

/* Creates the cluster and the client. The client never moves to another node, because moving would change the
 * work being measured. */
static void setup(struct bench *bench, const struct pace *pace, bool count_origins)
{
    memset(bench, 0, sizeof(*bench));
    memset(bench->body, 'x', BODY_SIZE);
    bench->pace = pace;
    bench->lab = mockd_lab_new(&(struct mockd_options){.nodes = NODES});
    require(bench->lab != NULL, "out of memory");
    bench->lab->wait_budget_us = DISQ_NEVER; /* disable the limit on total wait time */
    tally_env(&bench->env, &bench->lab->env);
    bench->client = disq_new(&(struct disq_options){
        .nodes = "A",
        .env = &bench->env,
        .count_origins = count_origins,
        .move_min_jobs = INT32_MAX,
        .origin_window_ms = pace->window_ms,
    });
    require(bench->client != NULL && disq_ping(bench->client) == 0, "cannot create or connect the client");
}

static void teardown(struct bench *bench)
{
    disq_free(bench->client);
    mockd_lab_free(bench->lab);
}

static size_t held_bytes(void *ctx)
{
    const struct bench *bench = ctx;
    const struct disq_counter *counter = bench->client->origins.counter;

    return counter != NULL ? disq_counter_memory_usage(counter) : 0;
}

/* ---- Setup: unreplicated jobs ---- */

static void enqueue_job(struct bench *bench, struct mockd_conn *conn)
{
    char request[BODY_SIZE + 100], reply[100];
    int size;

    size = snprintf(request, sizeof(request), "ADDJOB work %s 0 REPLICATE 1\r\n", bench->body);
    require(mockd_send(conn, request, (size_t)size) == size, "cannot send request");
    require(mockd_advance(bench->lab->cluster, 0) == 0, "cannot advance the cluster's clock");
    require(mockd_recv(conn, reply, sizeof(reply)) > 0 && reply[0] == '+', "ADDJOB failed");
}

/* Adds the jobs to the first `nodes` nodes in turn. */
static void enqueue_jobs(struct bench *bench, int64_t jobs, int nodes)
{
    struct mockd *cluster = bench->lab->cluster;
    struct mockd_conn *conns[NODES];

    for (int i = 0; i < nodes; i++)
        conns[i] = mockd_connect(cluster, mockd_node_name(cluster, i));
    for (int64_t i = 0; i < jobs; i++)
        enqueue_job(bench, conns[i % nodes]);
    for (int i = 0; i < nodes; i++)
        mockd_close(conns[i]);
}

/* ---- Blocking calls: the client reads from node A, which imports the other nodes' jobs through federation
 * ---- */

static void process_job(void *ctx)
{
    const struct bench *bench = ctx;

    require(mockd_advance(bench->lab->cluster, bench->pace->job_duration_us) == 0,
            "cannot advance the cluster's clock");
}

static void read_jobs(void *ctx, int64_t jobs)
{
    struct bench *bench = ctx;
    struct disq *client = bench->client;
    const struct disq_getjob_options options = {.timeout_ms = 1};
    struct disq_job *job = NULL;
    /* strnlen costs about 40 more instructions near the end of a page. Acknowledging an aligned copy of the
     * ID keeps the result independent of where malloc placed the job. */
    _Alignas(64) char id[DISQ_ID_LEN + 1];

    for (int misses = 0; jobs > 0 && misses < MISSES_MAX;) {
        require(disq_getjob(client, "work", &options, &job) == 0, "GETJOB failed");
        if (job == NULL) {
            misses++; /* jobs from the other nodes are still in flight */
            continue;
        }
        if (bench->pace->job_duration_us > 0)
            tally_outside(process_job, bench);
        memcpy(id, job->id, sizeof(id));
        require(disq_ackjob(client, &(const char *){id}, 1, NULL) == 0, "ACKJOB failed");
        disq_job_free(client, job);
        jobs--;
    }
    require(jobs == 0, "timed out waiting for jobs");
}

/* Opens connections to all nodes before the measurement starts. Allocating them later would skew the result,
 * because a single calloc can take 60,000 instructions on a fragmented heap. */
static void warm_up(struct bench *bench)
{
    enqueue_jobs(bench, WARM_UP_JOBS, NODES);
    read_jobs(bench, WARM_UP_JOBS);
}

static void measure_read_jobs(const char *name, const struct pace *pace, bool count_origins, int64_t jobs)
{
    for (int i = 0; i < 2; i++, jobs *= 3) {
        struct bench bench;

        setup(&bench, pace, count_origins);
        warm_up(&bench);
        enqueue_jobs(&bench, jobs, NODES);
        workload_measure(name, read_jobs, &bench, jobs, held_bytes);
        teardown(&bench);
    }
}

void workload_read_jobs(int64_t jobs)
{
    measure_read_jobs("read_jobs", &back_to_back, false, jobs);
}

void workload_read_jobs_counting(int64_t jobs)
{
    measure_read_jobs("read_jobs_counting", &back_to_back, true, jobs);
}

void workload_read_jobs_apart(int64_t jobs)
{
    measure_read_jobs("read_jobs_apart", &spaced, false, jobs);
}

void workload_read_jobs_apart_counting(int64_t jobs)
{
    measure_read_jobs("read_jobs_apart_counting", &spaced, true, jobs);
}

/* ---- The worker loop ---- */

struct worker_run {
    struct bench bench;
    int64_t batch;
    int64_t unhandled; /* number of jobs that the worker has yet to handle */
};

static enum disq_outcome handle_job(void *ctx, struct disq_worker *worker, const struct disq_job *job)
{
    struct worker_run *run = ctx;

    run->unhandled--;
    if (run->unhandled == 0)
        disq_worker_stop(worker);
    return DISQ_JOB_DONE;
}

static void run_worker(void *ctx, int64_t jobs)
{
    struct worker_run *run = ctx;
    const struct disq_worker_options options = {
        .queue = "work", .handler = handle_job, .ctx = run, .max_batch = run->batch};
    struct disq_worker *worker = disq_worker_new(run->bench.client, &options);

    run->unhandled = jobs;
    require(disq_worker_run(worker) == 0, "worker failed");
    disq_worker_free(worker);
}

/* All jobs come from the worker's node, as in scenarios/bench/worker.scn and peers.c. */
static void measure_worker(const char *name, int64_t batch, int64_t jobs)
{
    for (int i = 0; i < 2; i++, jobs *= 3) {
        struct worker_run run = {.batch = batch};

        setup(&run.bench, &back_to_back, false);
        enqueue_jobs(&run.bench, WARM_UP_JOBS, 1);
        run_worker(&run, WARM_UP_JOBS);
        enqueue_jobs(&run.bench, jobs, 1);
        workload_measure(name, run_worker, &run, jobs, NULL);
        teardown(&run.bench);
    }
}

void workload_worker(int64_t jobs)
{
    measure_worker("worker", 1, jobs);
}

void workload_worker_16(int64_t jobs)
{
    measure_worker("worker_16", 16, jobs);
}

/* ---- Server-side cost of a job ---- */

#define BULK(size, text) "$" #size "\r\n" text "\r\n"

/* Sends a request and stores the reply in `reply`. Exits if the request fails. */
static void roundtrip(struct mockd *cluster, struct mockd_conn *conn, const char *request, char *reply,
                      size_t capacity)
{
    mockd_send(conn, request, strlen(request));
    require(mockd_advance(cluster, 0) == 0, "cannot advance the cluster's clock");
    require(mockd_recv(conn, reply, capacity) > 0 && reply[0] != '-', "request failed");
}

static void run_job_lifecycles(void *ctx, int64_t jobs)
{
    static const char addjob_q[] = "*4\r\n" BULK(6, "ADDJOB") BULK(1, "q") BULK(5, "hello") BULK(1, "0");
    static const char getjob_q[] = "*3\r\n" BULK(6, "GETJOB") BULK(4, "FROM") BULK(1, "q");
    char ackjob[] = "*2\r\n" BULK(6, "ACKJOB") BULK(40, "D-XXXXXXXX-XXXXXXXXXXXXXXXXXXXXXXXX-XXXX");
    struct mockd *cluster = ctx;
    struct mockd_conn *conn = mockd_connect(cluster, "A");
    char reply[256];

    for (; jobs > 0; jobs--) {
        roundtrip(cluster, conn, addjob_q, reply, sizeof(reply));
        memcpy(strstr(ackjob, "D-"), reply + 1, 40);
        roundtrip(cluster, conn, getjob_q, reply, sizeof(reply));
        roundtrip(cluster, conn, ackjob, reply, sizeof(reply));
    }
    mockd_close(conn);
}

void workload_job_in_mockd(int64_t jobs)
{
    for (int i = 0; i < 2; i++, jobs *= 3) {
        struct mockd *cluster = mockd_new(NULL);

        require(cluster != NULL, "out of memory");
        run_job_lifecycles(cluster, WARM_UP_JOBS);
        workload_measure("job_in_mockd", run_job_lifecycles, cluster, jobs, NULL);
        mockd_free(cluster);
    }
}
