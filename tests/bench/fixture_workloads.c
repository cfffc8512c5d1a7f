/* SPDX-License-Identifier: MIT */
/* Tests on three nodes that add, fetch and acknowledge JOBS jobs, for counting what the C fixtures cost.
 *
 * The workloads `idle` and `long_poll` instead wait for JOBS seconds, `workers` spreads those seconds over
 * many workers, and `timers` fires JOBS timers.
 *
 * usage: bench-fixture libevent|hiredis|pool|lab|idle|long_poll|workers|timers JOBS */
#include "disq/outbox.h"
#include "mockd/cmocka.h"
#include "mockd/lab.h"
#include "tests/bench/require.h"

#include <hiredis/hiredis.h>

enum { BODY_SIZE = 100, POOL_SIZE = 200 };

/* These must be global because the fixture takes the place of a test's state. */
static long job_count;
static char body[BODY_SIZE + 1];

static void on_result(void *ctx, struct disq_outbox *outbox, const struct disq_outbox_job *job, int rc)
{
    assert_int_equal(rc, 0);
}

static bool is_outbox_empty(void *outbox)
{
    return disq_outbox_pending(outbox) == 0;
}

static enum disq_outcome handle_job(void *ctx, struct disq_worker *worker, const struct disq_job *job)
{
    return DISQ_JOB_DONE;
}

static void libevent(void **state)
{
    const int64_t hour_us = 3600 * INT64_C(1000000);
    struct mockd_fixture *f = *state;
    const struct disq_options options = {.nodes = f->nodes};
    struct disq *producer = disq_new(&options);
    struct disq *consumer = disq_new(&options);
    struct disq_outbox *outbox = disq_outbox_new(
        f->base, producer, &(struct disq_outbox_options){.queue = "q", .on_result = on_result});
    struct disq_worker *worker =
        disq_worker_new(consumer, &(struct disq_worker_options){.queue = "q", .handler = handle_job});
    struct disq_libevent *adapter = disq_libevent_new_worker(f->base, consumer, worker, NULL, NULL);

    for (long i = 0; i < job_count; i++)
        assert_int_equal(disq_outbox_add(outbox, body, BODY_SIZE, NULL, NULL), 0);
    mockd_assert_run(f, hour_us, is_outbox_empty, outbox);
    mockd_assert_step(f, "drain q");
    assert_int_equal(disq_worker_get_counts(worker).done, job_count);

    disq_libevent_free(adapter);
    disq_worker_free(worker);
    disq_outbox_free(outbox);
    disq_free(consumer);
    disq_free(producer);
}

static void hiredis(void **state)
{
    const struct mockd_fixture *f = *state;
    redisContext *connection = redisConnect("127.0.0.1", mockd_server_port(f->server, 0));

    for (long i = 0; i < job_count; i++)
        freeReplyObject(redisCommand(connection, "ADDJOB q %s 0", body));

    for (long i = 0; i < job_count; i++) {
        redisReply *jobs = redisCommand(connection, "GETJOB FROM q");

        require(jobs != NULL && jobs->elements == 1, "GETJOB returned no job");
        freeReplyObject(redisCommand(connection, "ACKJOB %s", jobs->element[0]->element[1]->str));
        freeReplyObject(jobs);
    }
    redisFree(connection);
}

/* Like `hiredis`, beside many idle connections. */
static void pool(void **state)
{
    const struct mockd_fixture *f = *state;
    redisContext *connections[POOL_SIZE];

    for (int i = 0; i < POOL_SIZE; i++)
        connections[i] = redisConnect("127.0.0.1", mockd_server_port(f->server, 0));
    hiredis(state);
    for (int i = 0; i < POOL_SIZE; i++)
        redisFree(connections[i]);
}

static void run_idle_worker(struct mockd_fixture *f, int64_t poll_ms)
{
    struct disq *client = disq_new(&(struct disq_options){.nodes = f->nodes});
    struct disq_worker *worker = disq_worker_new(
        client, &(struct disq_worker_options){.queue = "q", .handler = handle_job, .poll_ms = poll_ms});
    struct disq_libevent *adapter = disq_libevent_new_worker(f->base, client, worker, NULL, NULL);
    char script[64];

    snprintf(script, sizeof(script), "produce A queue=q delay=%lds\ndrain within 1d", job_count);
    mockd_assert_step(f, script);

    disq_libevent_free(adapter);
    disq_worker_free(worker);
    disq_free(client);
}

static void idle(void **state)
{
    run_idle_worker(*state, 1000);
}

static void long_poll(void **state)
{
    run_idle_worker(*state, 30000);
}

struct idle_worker {
    struct disq *client;
    struct disq_worker *worker;
    struct disq_libevent *adapter;
};

/* The large run has more descriptors than fit in an fd_set. */
static void workers(void **state)
{
    enum { SECONDS_PER_WORKER = 8 };
    struct mockd_fixture *f = *state;
    const struct disq_worker_options options = {.queue = "q", .handler = handle_job};
    size_t count = (size_t)job_count / SECONDS_PER_WORKER;
    struct idle_worker *all = test_calloc(count, sizeof(*all));
    char script[64];

    for (size_t i = 0; i < count; i++) {
        all[i].client = disq_new(&(struct disq_options){.nodes = f->nodes});
        all[i].worker = disq_worker_new(all[i].client, &options);
        all[i].adapter = disq_libevent_new_worker(f->base, all[i].client, all[i].worker, NULL, NULL);
    }

    snprintf(script, sizeof(script), "wait %ds", SECONDS_PER_WORKER);
    mockd_assert_step(f, script);

    for (size_t i = 0; i < count; i++) {
        disq_libevent_free(all[i].adapter);
        disq_worker_free(all[i].worker);
        disq_free(all[i].client);
    }
    test_free(all);
}

static void on_timer(evutil_socket_t fd, short what, void *ctx)
{
}

/* The timers are a millisecond apart, and all pending from the start. */
static void timers(void **state)
{
    struct mockd_fixture *f = *state;
    char script[64];

    for (long ms = 0; ms < job_count; ms++) {
        const struct timeval delay = {.tv_sec = ms / 1000, .tv_usec = ms % 1000 * 1000};

        event_base_once(f->base, -1, EV_TIMEOUT, on_timer, NULL, &delay);
    }
    snprintf(script, sizeof(script), "wait %ldms", job_count);
    mockd_assert_step(f, script);
}

static void lab(void **state)
{
    struct mockd_lab *simulation = mockd_lab_new(&(struct mockd_options){.nodes = 3});
    struct disq *client = disq_new(&(struct disq_options){.nodes = "A,B,C", .env = simulation->env});

    for (long i = 0; i < job_count; i++)
        assert_int_equal(disq_addjob(client, "q", body, BODY_SIZE, NULL, NULL), 0);

    for (long i = 0; i < job_count; i++) {
        struct disq_job *job;

        assert_int_equal(disq_getjob(client, "q", NULL, &job), 0);
        assert_int_equal(disq_ackjob(client, &job->id, 1, NULL), 0);
        disq_job_free(client, job);
    }
    disq_free(client);
    assert_int_equal(mockd_lab_free(simulation), 0);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        mockd_unit_test(libevent, .cluster.nodes = 3), mockd_unit_test(hiredis, .cluster.nodes = 3),
        mockd_unit_test(pool, .cluster.nodes = 3),     mockd_unit_test(idle, .cluster.nodes = 3),
        mockd_unit_test(timers, .cluster.nodes = 3),   mockd_unit_test(long_poll, .cluster.nodes = 3),
        mockd_unit_test(workers, .cluster.nodes = 3),  cmocka_unit_test(lab),
    };

    require(argc == 3, "usage: bench-fixture libevent|hiredis|pool|lab|idle|long_poll|workers|timers JOBS");
    job_count = strtol(argv[2], NULL, 10);
    memset(body, 'x', BODY_SIZE);
    cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
