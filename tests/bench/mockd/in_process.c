/* SPDX-License-Identifier: MIT */
/* Benchmarks an in-process cluster, without sockets. The reference values for real Disque come from a machine
 * with two virtual CPUs, where time was measured over TCP and memory as process growth. */
#include "mockd/lab.h"
#include "tests/bench/mockd/measurements.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    STARTS = 2000,
    LIFECYCLES = 200000,
    CLIENT_LIFECYCLES = 50000,
    REPLICATED = 50000,
    HELD_JOBS = 1000000,
    HELD_QUEUES = 100000,
    MANY_NODES = 100,
    DAY_S = 24 * 3600,
    ID_SIZE = 40, /* length of a job ID */
};

static struct mockd *new_cluster(int nodes, bool no_join)
{
    struct mockd *cluster = mockd_new(&(struct mockd_options){.nodes = nodes, .no_join = no_join});

    require(cluster != NULL, "cannot create cluster");
    return cluster;
}

/* Sends a request, runs the cluster until it is quiescent, and returns the size of the reply. */
static size_t roundtrip(struct mockd *cluster, struct mockd_conn *conn, const char *request, size_t size,
                        char *reply, size_t capacity)
{
    ssize_t received;

    require(mockd_send(conn, request, size) == (ssize_t)size, "cannot send request");
    require(mockd_advance(cluster, 0) == 0, "cannot advance the cluster's clock");
    received = mockd_recv(conn, reply, capacity);
    require(received > 0 && reply[0] != '-', "request failed");
    return (size_t)received;
}

static void time_startup(int nodes, const char *label, double disque_us)
{
    double start = cpu_us();

    for (int i = 0; i < STARTS; i++)
        mockd_free(new_cluster(nodes, false));
    measurements_row(label, (cpu_us() - start) / STARTS, "us", disque_us);
}

#define BULK(size, text) "$" #size "\r\n" text "\r\n"

static const char addjob[] =
    "*6\r\n" BULK(6, "ADDJOB") BULK(1, "q") BULK(5, "hello") BULK(1, "0") BULK(5, "RETRY") BULK(3, "300");
static const char getjob[] = "*3\r\n" BULK(6, "GETJOB") BULK(4, "FROM") BULK(1, "q");

/* Returns the CPU time, in microseconds, to add, fetch and acknowledge one job using raw RESP requests. */
static double time_lifecycles(struct mockd *cluster, int count)
{
    struct mockd_conn *conn = mockd_connect(cluster, "A");
    char ackjob[] = "*2\r\n" BULK(6, "ACKJOB") BULK(40, "D-XXXXXXXX-XXXXXXXXXXXXXXXXXXXXXXXX-XXXX");
    char *id = strstr(ackjob, "D-");
    char reply[256];
    double start = cpu_us();

    for (int i = 0; i < count; i++) {
        size_t size = roundtrip(cluster, conn, addjob, sizeof(addjob) - 1, reply, sizeof(reply));

        require(size == ID_SIZE + 3, "ADDJOB reply has an unexpected size");
        memcpy(id, reply + 1, ID_SIZE);
        roundtrip(cluster, conn, getjob, sizeof(getjob) - 1, reply, sizeof(reply));
        roundtrip(cluster, conn, ackjob, sizeof(ackjob) - 1, reply, sizeof(reply));
    }
    start = cpu_us() - start;
    mockd_close(conn);
    return start / count;
}

static double time_client_lifecycles(void)
{
    struct mockd_lab *lab = mockd_lab_new(NULL);
    struct disq *client = disq_new(&(struct disq_options){.nodes = "A", .env = &lab->env});
    double start;

    mockd_end_log(lab->cluster);      /* disable logging to match the other benchmarks */
    lab->wait_budget_us = DISQ_NEVER; /* disable the limit on total wait time */
    start = cpu_us();

    for (int i = 0; i < CLIENT_LIFECYCLES; i++) {
        struct disq_job *job = NULL;

        require(disq_addjob(client, "q", "hello", 5, NULL, NULL) == 0, "ADDJOB failed");
        require(disq_getjob(client, "q", NULL, &job) == 0 && job != NULL, "GETJOB failed");
        require(disq_ackjob(client, &job->id, 1, NULL) == 0, "ACKJOB failed");
        disq_job_free(client, job);
    }
    start = cpu_us() - start;
    disq_free(client);
    mockd_lab_free(lab);
    return start / CLIENT_LIFECYCLES;
}

static double time_replicated(void)
{
    static const char request[] = "ADDJOB q hello 0 REPLICATE 3\r\n";
    struct mockd *cluster = mockd_new(&(struct mockd_options){.nodes = 3, .link_delay_us = -1});
    struct mockd_conn *conn = mockd_connect(cluster, "A");
    char reply[64];
    double start = cpu_us();

    for (int i = 0; i < REPLICATED; i++)
        roundtrip(cluster, conn, request, sizeof(request) - 1, reply, sizeof(reply));
    start = cpu_us() - start;
    mockd_free(cluster);
    return start / REPLICATED;
}

/* Adds `jobs` unreplicated jobs to `node`, distributed round-robin across `queues` queues. */
static void add_jobs(struct mockd *cluster, const char *node, int jobs, int queues)
{
    struct mockd_conn *conn = mockd_connect(cluster, node);
    char request[80], reply[64];

    for (int i = 0; i < jobs; i++) {
        int size = snprintf(request, sizeof(request), "ADDJOB queue-%d hello 0 REPLICATE 1 RETRY 86400\r\n",
                            i % queues);

        roundtrip(cluster, conn, request, (size_t)size, reply, sizeof(reply));
    }
    mockd_close(conn);
}

static void measure_backlog(void)
{
    struct mockd *cluster = new_cluster(1, false);
    double baseline_us = time_lifecycles(cluster, LIFECYCLES);
    double before;

    measurements_row("job lifecycle, raw RESP", baseline_us * 1000, "ns", 24000);
    measurements_row("job lifecycle, client library", time_client_lifecycles(), "us", 24);
    before = heap_bytes();
    add_jobs(cluster, "A", HELD_JOBS, 1);
    measurements_row("memory per job, 1,000,000 jobs queued", (heap_bytes() - before) / HELD_JOBS, "bytes",
                     644);
    measurements_row("lifecycle slowdown with 1,000,000 jobs queued",
                     time_lifecycles(cluster, LIFECYCLES) / baseline_us, "times", 0);
    mockd_free(cluster);

    cluster = new_cluster(1, false);
    add_jobs(cluster, "A", HELD_QUEUES, HELD_QUEUES);
    measurements_row("lifecycle slowdown with 100,000 queues",
                     time_lifecycles(cluster, LIFECYCLES) / baseline_us, "times", 0);
    mockd_free(cluster);
}

static double cluster_bytes(int nodes, bool no_join)
{
    double before = heap_bytes();
    struct mockd *cluster = new_cluster(nodes, no_join);
    double bytes = heap_bytes() - before;

    mockd_free(cluster);
    return bytes;
}

static void measure_nodes(void)
{
    double unjoined = cluster_bytes(MANY_NODES, true);
    double joined = cluster_bytes(MANY_NODES, false);

    measurements_row("memory per empty node", unjoined / MANY_NODES / 1024, "KB", 900);
    measurements_row("memory per peer", (joined - unjoined) / MANY_NODES / (MANY_NODES - 1), "bytes", 0);
}

static void measure_idle_hour(void)
{
    struct mockd *cluster = new_cluster(3, false);
    double start = cpu_us();

    require(mockd_advance(cluster, INT64_C(3600) * 1000000) == 0, "cannot advance the cluster's clock");
    measurements_row("simulate 1 hour, 3 idle nodes", (cpu_us() - start) / 1000, "ms", 0);
    mockd_free(cluster);
}

/* Simulates one day on 7 nodes, which take turns to add, fetch and acknowledge a job every 10 seconds. */
static void measure_day(void)
{
    struct mockd *cluster = new_cluster(7, false);
    struct mockd_conn *conns[7];
    char reply[256];
    double start = cpu_us();

    for (int i = 0; i < 7; i++)
        conns[i] = mockd_connect(cluster, mockd_node_name(cluster, i));
    for (int second = 0; second < DAY_S; second += 10) {
        static const char add[] = "ADDJOB q hello 1000\r\n";
        static const char get[] = "GETJOB TIMEOUT 1000 FROM q\r\n";
        char ack[64];
        ssize_t size;

        require(mockd_send(conns[second / 10 % 7], add, sizeof(add) - 1) > 0, "cannot send request");
        require(mockd_advance(cluster, 5000000) == 0, "cannot advance the cluster's clock");
        require(mockd_recv(conns[second / 10 % 7], reply, sizeof(reply)) > 0, "no reply received");
        require(mockd_send(conns[second / 10 % 7], get, sizeof(get) - 1) > 0, "cannot send request");
        require(mockd_advance(cluster, 4000000) == 0, "cannot advance the cluster's clock");
        size = mockd_recv(conns[second / 10 % 7], reply, sizeof(reply) - 1);
        require(size > 0 && reply[1] == '1', "GETJOB returned no job");
        reply[size] = '\0';
        size = snprintf(ack, sizeof(ack), "ACKJOB %.*s\r\n", ID_SIZE, strstr(reply, "D-"));
        require(mockd_send(conns[second / 10 % 7], ack, (size_t)size) > 0, "cannot send request");
        require(mockd_advance(cluster, 1000000) == 0, "cannot advance the cluster's clock");
        require(mockd_recv(conns[second / 10 % 7], reply, sizeof(reply)) > 0, "no reply received");
    }
    measurements_row("simulate 1 day, 7 nodes, 1 job every 10 seconds", (cpu_us() - start) / 1e6, "s", 0);
    mockd_free(cluster);
}

static void measure_scale(void)
{
    double before = heap_bytes();
    double start = cpu_us();
    struct mockd *cluster = new_cluster(MANY_NODES, false);

    for (int i = 0; i < MANY_NODES; i++)
        add_jobs(cluster, mockd_node_name(cluster, i), HELD_JOBS / MANY_NODES, 100);
    measurements_row("create 100 nodes and add 1,000,000 jobs", (cpu_us() - start) / 1e6, "s", 0);
    measurements_row("  total memory", (heap_bytes() - before) / 1e6, "MB", 0);
    start = cpu_us();
    require(mockd_advance(cluster, INT64_C(60) * 1000000) == 0, "cannot advance the cluster's clock");
    measurements_row("  simulate 1 minute, including gossip", (cpu_us() - start) / 1e6, "s", 0);
    mockd_free(cluster);
}

void measure_in_process(void)
{
    measurements_group("In-process cluster in virtual time (CPU time)");
    time_startup(3, "create and destroy 3 nodes", 914000);
    time_startup(7, "create and destroy 7 nodes", 1900000);
    measure_backlog();
    measurements_row("ADDJOB REPLICATE 3, total for all nodes", time_replicated(), "us", 22);
    measure_nodes();
    measure_idle_hour();
    measure_day();
    measure_scale();
}
