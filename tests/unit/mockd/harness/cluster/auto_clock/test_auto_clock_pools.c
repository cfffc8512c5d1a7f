/* SPDX-License-Identifier: MIT */
/* Tests that the result of `drain` does not depend on how a program uses its connections. Each test runs the
 * same workers with every kind of connection, in simulated real time. */
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/control/control.h"
#include "tests/support/durations.h"
#include "tests/support/test.h"

#include <stdio.h>

enum {
    WORKERS = 4,
    JOBS = 8,
    SPECIAL_JOB = 0, /* is delayed or fails; its connection ends up at the bottom of a LIFO pool */
    TICK_MS = 10,
    NO_JOB = -1,
    QUICK_HANDLER_MS = 20,
    PAUSE_MS = 70,      /* the first worker's pause before it fetches again */
    PAUSE_STEP_MS = 30, /* how much longer each further worker pauses */
    HANDLER_TIMEOUT_MS = 5000,
    DRAIN_TIMEOUT_MS = 18000,
    SLACK_MS = 1000, /* time that the workers' pauses may add to a run */
};

enum connections {
    ONE_PER_WORKER,
    LIFO_POOL,
    FIFO_POOL,
    ONE_PER_COMMAND,
    TWO_PER_WORKER, /* one for fetching and one for acknowledging */
};

/* What a worker does with the special job. */
enum failure { SUCCEEDS, FAILS_ONCE, ALWAYS_FAILS, DIES, HANGS, NACKS_ONCE };

struct workload {
    int handler_ms;
    enum failure failure;
    int delay_s;
};

struct result {
    bool is_drained;
    int deliveries;
    int real_ms;
};

struct worker {
    struct mockd_conn *own[2];  /* connections that it keeps open, if any */
    struct mockd_conn *pending; /* connection on which it is waiting for a reply, or NULL */
    int wake_at_ms;
    int job; /* body of the job in progress, or NO_JOB */
    char job_id[JOB_ID_SIZE + 1];
    bool is_stopped;
};

struct program {
    const struct workload *workload;
    enum connections connections;
    const char *getjob;
    struct mockd *cluster;
    int now_ms;
    int deliveries;
    bool has_failed;
    struct worker workers[WORKERS];
    struct mockd_conn *pool[WORKERS]; /* idle connections, least recently used first */
    size_t pool_size;
};

/* ---- Connections ---- */

static struct mockd_conn *take_from_pool(struct program *program)
{
    struct mockd_conn *oldest = program->pool[0];

    program->pool_size--;
    if (program->connections == LIFO_POOL)
        return program->pool[program->pool_size];

    memmove(program->pool, program->pool + 1, program->pool_size * sizeof(oldest));
    return oldest;
}

static struct mockd_conn *acquire_connection(struct program *program, struct worker *worker)
{
    if (program->connections == ONE_PER_WORKER || program->connections == TWO_PER_WORKER) {
        bool needs_second = program->connections == TWO_PER_WORKER && worker->job != NO_JOB;
        struct mockd_conn **own = &worker->own[needs_second ? 1 : 0];

        if (*own == NULL)
            *own = mockd_connect(program->cluster, "A");
        return *own;
    }
    return program->pool_size > 0 ? take_from_pool(program) : mockd_connect(program->cluster, "A");
}

static void release_connection(struct program *program, struct mockd_conn *conn)
{
    if (program->connections == ONE_PER_COMMAND)
        mockd_close(conn);
    else if (program->connections == LIFO_POOL || program->connections == FIFO_POOL)
        program->pool[program->pool_size++] = conn;
}

/* ---- Workers ---- */

static void send_command(struct mockd_conn *conn, const char *command, const char *argument)
{
    char line[128];
    int size = snprintf(line, sizeof(line), "%s %s\r\n", command, argument);

    assert_int_equal(mockd_send(conn, line, (size_t)size), size);
}

static void start_request(struct program *program, struct worker *worker, const char *command,
                          const char *argument)
{
    worker->pending = acquire_connection(program, worker);
    send_command(worker->pending, command, argument);
}

static void finish_request(struct program *program, struct worker *worker)
{
    char reply[256] = {0};

    assert_true(mockd_recv(worker->pending, reply, sizeof(reply) - 1) > 0);
    assert_true(reply[0] != '-');
    release_connection(program, worker->pending);
    worker->pending = NULL;

    /* A GETJOB reply holds the queue, the job ID and the body. Each space in the format matches a CRLF. */
    if (sscanf(reply, "*1 *3 $1 q $40 %40s $1 %d", worker->job_id, &worker->job) == 2) {
        program->deliveries++;
        worker->wake_at_ms = program->now_ms + program->workload->handler_ms;
        return;
    }

    /* Unequal pauses keep the workers out of step, so that some pooled connections lie idle. */
    worker->wake_at_ms = program->now_ms + PAUSE_MS + PAUSE_STEP_MS * (int)(worker - program->workers);
}

static void finish_job(struct program *program, struct worker *worker)
{
    enum failure failure = SUCCEEDS;

    if (worker->job == SPECIAL_JOB && !program->has_failed) {
        failure = program->workload->failure;
        program->has_failed = failure != ALWAYS_FAILS;
    }

    if (failure == SUCCEEDS)
        start_request(program, worker, "ACKJOB", worker->job_id);
    if (failure == NACKS_ONCE)
        start_request(program, worker, "NACK", worker->job_id);
    if (failure == DIES) {
        mockd_close(worker->own[0]);
        mockd_close(worker->own[1]);
    }

    worker->is_stopped = failure == DIES || failure == HANGS;
    worker->job = NO_JOB;
}

static void run_worker(struct program *program, struct worker *worker)
{
    if (worker->pending != NULL) {
        if (mockd_is_readable(worker->pending))
            finish_request(program, worker);
        return;
    }
    if (worker->is_stopped || program->now_ms < worker->wake_at_ms)
        return;

    if (worker->job != NO_JOB)
        finish_job(program, worker);
    else
        start_request(program, worker, program->getjob, "FROM q");
}

/* ---- Running a program ---- */

static void serve_one_tick(struct program *program)
{
    const int64_t start_us = 1 * SECONDS; /* the loop treats a real time of 0 as unset */
    int64_t real_us = start_us + program->now_ms * MILLISECONDS;
    int64_t end_us = real_us + TICK_MS * MILLISECONDS;

    while (real_us < end_us) {
        int64_t wake_at_us = loop_run_once(program->cluster->loop, real_us);

        if (wake_at_us > real_us)
            real_us = wake_at_us;
    }
    program->now_ms += TICK_MS;
}

static void add_jobs(struct program *program)
{
    struct mockd_conn *producer = mockd_connect(program->cluster, "A");

    for (int i = 0; i < JOBS; i++) {
        int delay_s = i == SPECIAL_JOB ? program->workload->delay_s : 0;

        send_command(producer, "ADDJOB", formatted("q %d 0 DELAY %d", i, delay_s));
        serve_one_tick(program);
    }
    assert_int_equal(program->cluster->ledger->totals.id_returned, JOBS);
}

/* Runs the workers until a `drain` step returns. Returns true if the step passed. */
static bool drain(struct program *program, struct control *control)
{
    struct mockd_conn *conn = control_connect(control);
    char reply_type;

    send_command(conn, "drain", formatted("q within %dms", DRAIN_TIMEOUT_MS));
    while (!mockd_is_readable(conn)) {
        assert_true(program->now_ms < DRAIN_TIMEOUT_MS + SLACK_MS);
        for (int i = 0; i < WORKERS; i++)
            run_worker(program, &program->workers[i]);
        serve_one_tick(program);
    }

    assert_int_equal(mockd_recv(conn, &reply_type, 1), 1);
    mockd_close(conn);
    return reply_type == '+';
}

static struct result run_program(const struct workload *workload, enum connections connections,
                                 const char *getjob)
{
    const struct mockd_options options = {
        .nodes = 3, .clock = MOCKD_CLOCK_AUTO, .handler_timeout_us = HANDLER_TIMEOUT_MS * MILLISECONDS};
    struct loop *loop = loop_new();
    struct mockd *cluster = cluster_new(&(struct cluster_options){.options = options, .loop = loop});
    struct program program = {
        .workload = workload, .connections = connections, .getjob = getjob, .cluster = cluster};
    const struct control_host host = {0};
    struct control *control = control_new(cluster, &options, &host);

    for (int i = 0; i < WORKERS; i++)
        program.workers[i].job = NO_JOB;
    add_jobs(&program);

    bool is_drained = drain(&program, control);

    control_free(control);
    mockd_free(cluster);
    loop_free(loop);
    return (struct result){
        .is_drained = is_drained, .deliveries = program.deliveries, .real_ms = program.now_ms};
}

/* Asserts that the workload has the expected result with every kind of connection, and with workers that
 * block or poll. expected.real_ms excludes the pauses between polls. */
static void assert_result(struct workload workload, struct result expected)
{
    static const char *const getjobs[] = {"GETJOB TIMEOUT 1000", "GETJOB NOHANG"};
    static const enum connections kinds[] = {ONE_PER_WORKER, LIFO_POOL, FIFO_POOL, ONE_PER_COMMAND,
                                             TWO_PER_WORKER};

    FOR_EACH_ROW (getjob, getjobs) {
        FOR_EACH_ROW (kind, kinds) {
            struct result result = run_program(&workload, kinds[kind], getjobs[getjob]);

            assert_int_equal(result.is_drained, expected.is_drained);
            assert_int_equal(result.deliveries, expected.deliveries);
            assert_in_range(result.real_ms, expected.real_ms, expected.real_ms + SLACK_MS);
        }
    }
}

TEST_NO_FIXTURE(every_job_succeeds)
{
    assert_result((struct workload){.handler_ms = QUICK_HANDLER_MS},
                  (struct result){.is_drained = true, .deliveries = JOBS, .real_ms = 0});
}

TEST_NO_FIXTURE(one_job_fails_once)
{
    assert_result((struct workload){.handler_ms = QUICK_HANDLER_MS, .failure = FAILS_ONCE},
                  (struct result){.is_drained = true, .deliveries = JOBS + 1, .real_ms = HANDLER_TIMEOUT_MS});
}

/* Three handler timeouts pass before `drain` times out. */
TEST_NO_FIXTURE(one_job_always_fails)
{
    assert_result((struct workload){.handler_ms = QUICK_HANDLER_MS, .failure = ALWAYS_FAILS},
                  (struct result){.is_drained = false, .deliveries = JOBS + 3, .real_ms = DRAIN_TIMEOUT_MS});
}

/* Each worker processes two jobs. The one that gets the delayed job is busy while the others ask for more. */
TEST_NO_FIXTURE(handlers_take_three_seconds)
{
    assert_result((struct workload){.handler_ms = 3000},
                  (struct result){.is_drained = true, .deliveries = JOBS, .real_ms = 2 * 3000});
    assert_result((struct workload){.handler_ms = 3000, .delay_s = 600},
                  (struct result){.is_drained = true, .deliveries = JOBS, .real_ms = 3 * 3000});
}

TEST_NO_FIXTURE(worker_dies)
{
    assert_result((struct workload){.handler_ms = QUICK_HANDLER_MS, .failure = DIES},
                  (struct result){.is_drained = true, .deliveries = JOBS + 1, .real_ms = HANDLER_TIMEOUT_MS});
}

TEST_NO_FIXTURE(worker_hangs)
{
    assert_result((struct workload){.handler_ms = QUICK_HANDLER_MS, .failure = HANGS},
                  (struct result){.is_drained = true, .deliveries = JOBS + 1, .real_ms = HANDLER_TIMEOUT_MS});
}

TEST_NO_FIXTURE(one_job_is_delayed)
{
    assert_result((struct workload){.handler_ms = QUICK_HANDLER_MS, .delay_s = 600},
                  (struct result){.is_drained = true, .deliveries = JOBS, .real_ms = 0});
}

TEST_NO_FIXTURE(one_job_is_nacked)
{
    assert_result((struct workload){.handler_ms = QUICK_HANDLER_MS, .failure = NACKS_ONCE},
                  (struct result){.is_drained = true, .deliveries = JOBS + 1, .real_ms = 0});
}

RUN_TESTS
