/* SPDX-License-Identifier: MIT */
/* The case study's loads on a cluster of three nodes, all in this process and in virtual time. */
#include "client/base/counter.h"
#include "client/lab/lab.h"
#include "client/state/client.h"
#include "tests/bench/workloads.h"

#include <stdio.h>
#include <string.h>

enum { NODES = 3, BODY_SIZE = 100, MISSES_MAX = 1000, WARM_UP_JOBS = 30 };

/* Jobs come as fast as they can, as in the study, or a millisecond apart, so that some leave the window all
 * the time. */
struct pace {
    int64_t window_ms; /* 0 for the client's default */
    int64_t job_takes_us;
};

/* at_once uses the same window as scenarios/bench/read-jobs.scn, so their results are comparable. */
static const struct pace at_once = {0}, apart = {.window_ms = 200, .job_takes_us = 1000};

struct bench {
    struct lab *lab;
    struct disq_env env;
    struct disq *client;
    const struct pace *pace;
    char body[BODY_SIZE + 1];
};

/* Counting origins or not. If so, it never moves: a reader elsewhere has other work to do than one that
 * stays. */
static void start(struct bench *bench, const struct pace *pace, bool count_origins)
{
    memset(bench, 0, sizeof(*bench));
    memset(bench->body, 'x', BODY_SIZE);
    bench->pace = pace;
    bench->lab = lab_new(&(struct mockd_options){.nodes = NODES});
    load_need(bench->lab != NULL, "out of memory");
    bench->lab->wait_budget_us = DISQ_NEVER; /* time stands still */
    tally_env(&bench->env, &bench->lab->env);
    bench->client = disq_new(&(struct disq_options){
        .nodes = "A",
        .env = &bench->env,
        .count_origins = count_origins,
        .move_min_jobs = INT32_MAX,
        .origin_window_ms = pace->window_ms,
    });
    load_need(bench->client != NULL && disq_ping(bench->client) == 0, "no client");
}

static void stop(struct bench *bench)
{
    disq_free(bench->client);
    lab_free(bench->lab);
}

static size_t held_bytes(void *ctx)
{
    const struct bench *bench = ctx;
    const struct disq_counter *counter = bench->client->origins.counter;

    return counter != NULL ? disq_counter_size_bytes(counter) : 0;
}

/* ---- Jobs that wait on the nodes, as many on each, which keeps them alone ---- */

static void add_waiting_job(struct bench *bench, struct mockd_conn *conn)
{
    char request[BODY_SIZE + 100], reply[100];
    int size;

    size = snprintf(request, sizeof(request), "ADDJOB work %s 0 REPLICATE 1\r\n", bench->body);
    load_need(mockd_send(conn, request, (size_t)size) == size, "cannot send");
    load_need(mockd_advance(bench->lab->cluster, 0) == 0, "the cluster does not come to rest");
    load_need(mockd_recv(conn, reply, sizeof(reply)) > 0 && reply[0] == '+', "a job was refused");
}

static void add_waiting_jobs(struct bench *bench, int64_t jobs)
{
    struct mockd *cluster = bench->lab->cluster;
    struct mockd_conn *conns[NODES];

    for (int i = 0; i < NODES; i++)
        conns[i] = mockd_connect(cluster, mockd_node_name(cluster, i));
    for (int64_t i = 0; i < jobs; i++)
        add_waiting_job(bench, conns[i % NODES]);
    for (int i = 0; i < NODES; i++)
        mockd_close(conns[i]);
}

/* ---- A worker, which reads from the first node; the others' jobs come there by federation ---- */

static void do_job(void *ctx)
{
    const struct bench *bench = ctx;

    load_need(mockd_advance(bench->lab->cluster, bench->pace->job_takes_us) == 0,
              "the cluster does not come to rest");
}

static void read_jobs(void *ctx, int64_t jobs)
{
    struct bench *bench = ctx;
    struct disq *client = bench->client;
    const struct disq_getjob_options options = {.timeout_ms = 1};
    struct disq_job *job = NULL;

    for (int misses = 0; jobs > 0 && misses < MISSES_MAX;) {
        load_need(disq_getjob(client, "work", &options, &job) == 0, "getjob failed");
        if (job == NULL) {
            misses++; /* the others' are on their way */
            continue;
        }
        if (bench->pace->job_takes_us > 0)
            tally_outside(do_job, bench);
        load_need(disq_ackjob(client, &job->id, 1, NULL) == 0, "ackjob failed");
        disq_job_free(client, job);
        jobs--;
    }
    load_need(jobs == 0, "jobs were lost");
}

/* Opens connections to all nodes. Their memory is then not allocated while we measure: a single calloc takes
 * up to 60,000 instructions if it meets a heap full of holes. */
static void warm_up(struct bench *bench)
{
    add_waiting_jobs(bench, WARM_UP_JOBS);
    read_jobs(bench, WARM_UP_JOBS);
}

static void measure_read_jobs(const char *name, const struct pace *pace, bool count_origins, int64_t jobs)
{
    for (int i = 0; i < 2; i++, jobs *= 3) {
        struct bench bench;

        start(&bench, pace, count_origins);
        warm_up(&bench);
        add_waiting_jobs(&bench, jobs);
        load_measure(name, read_jobs, &bench, jobs, held_bytes);
        stop(&bench);
    }
}

void load_read_jobs(int64_t jobs)
{
    measure_read_jobs("read_jobs", &at_once, false, jobs);
}

void load_read_jobs_counting(int64_t jobs)
{
    measure_read_jobs("read_jobs_counting", &at_once, true, jobs);
}

void load_read_jobs_apart(int64_t jobs)
{
    measure_read_jobs("read_jobs_apart", &apart, false, jobs);
}

void load_read_jobs_apart_counting(int64_t jobs)
{
    measure_read_jobs("read_jobs_apart_counting", &apart, true, jobs);
}

/* ---- In the cluster ---- */

#define BULK(size, text) "$" #size "\r\n" text "\r\n"

/* Sends a request, and receives the reply. */
static void ask(struct mockd *cluster, struct mockd_conn *conn, const char *request, char *reply, size_t room)
{
    mockd_send(conn, request, strlen(request));
    load_need(mockd_advance(cluster, 0) == 0, "the cluster does not come to rest");
    load_need(mockd_recv(conn, reply, room) > 0 && reply[0] != '-', "a request was refused");
}

static void live(void *ctx, int64_t jobs)
{
    static const char addjob_q[] = "*4\r\n" BULK(6, "ADDJOB") BULK(1, "q") BULK(5, "hello") BULK(1, "0");
    static const char getjob_q[] = "*3\r\n" BULK(6, "GETJOB") BULK(4, "FROM") BULK(1, "q");
    char ackjob[] = "*2\r\n" BULK(6, "ACKJOB") BULK(40, "D-XXXXXXXX-XXXXXXXXXXXXXXXXXXXXXXXX-XXXX");
    struct mockd *cluster = ctx;
    struct mockd_conn *conn = mockd_connect(cluster, "A");
    char reply[256];

    for (; jobs > 0; jobs--) {
        ask(cluster, conn, addjob_q, reply, sizeof(reply));
        memcpy(strstr(ackjob, "D-"), reply + 1, 40);
        ask(cluster, conn, getjob_q, reply, sizeof(reply));
        ask(cluster, conn, ackjob, reply, sizeof(reply));
    }
    mockd_close(conn);
}

void load_job_in_mockd(int64_t jobs)
{
    for (int i = 0; i < 2; i++, jobs *= 3) {
        struct mockd *cluster = mockd_new(NULL);

        load_need(cluster != NULL, "out of memory");
        live(cluster, WARM_UP_JOBS);
        load_measure("job_in_mockd", live, cluster, jobs, NULL);
        mockd_free(cluster);
    }
}
