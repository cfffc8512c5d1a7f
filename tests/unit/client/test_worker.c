/* SPDX-License-Identifier: MIT */
/* Tests the worker against a simulated cluster and against scripted servers that inject failures. */
#include "mockd/lab.h"
#include "tests/support/client_fixture.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ID(number)  "D-aaaaaaaa-00000000000000000000000" #number "-05a1"
#define JOB(number) "*3\r\n$1\r\nq\r\n$40\r\n" ID(number) "\r\n$1\r\nx\r\n"

/* The worker's request for jobs, as scripted_requests reports it. */
#define GETJOB(timeout_ms, count) "GETJOB TIMEOUT " #timeout_ms " COUNT " #count " WITHCOUNTERS FROM mail|"

enum { HOUR_MS = 3600000 };

/* Configures the test's job handler and records its calls. */
struct handler {
    enum disq_outcome outcomes[8]; /* result of each call; outcomes[last] is reused for later calls */
    int count;
    int last;
    int64_t duration_us;   /* processing time per job, in cluster time */
    int64_t retry_delay_s; /* if nonzero, retry delay for the first job and for jobs with the body "bad" */
    struct mockd_lab *lab;
    int64_t blocking_us; /* like duration_us, but the handler sends no heartbeats */
    int stop_after;      /* number of jobs to handle before stopping, or 0 for no limit */
    char bodies[512];
    const struct disq_job *job;
    char id[DISQ_ID_LEN + 1]; /* copy of job->id */
};

static enum disq_outcome handle(void *ctx, struct disq_worker *worker, const struct disq_job *job)
{
    struct handler *handler = ctx;
    int index = handler->count < handler->last ? handler->count : handler->last;
    size_t used = strlen(handler->bodies);

    handler->count++;
    handler->job = job;
    strcpy(handler->id, job->id);
    snprintf(handler->bodies + used, sizeof(handler->bodies) - used, "%s|", job->body);
    for (int64_t us = 0; us < handler->duration_us; us += 100 * MILLISECONDS) {
        mockd_advance(handler->lab->cluster, 100 * MILLISECONDS);
        disq_worker_heartbeat(worker);
    }
    if (handler->blocking_us > 0)
        mockd_advance(handler->lab->cluster, handler->blocking_us);
    if (handler->count == handler->stop_after)
        disq_worker_stop(worker);
    if (handler->retry_delay_s > 0 && (handler->count == 1 || strcmp(job->body, "bad") == 0))
        return disq_worker_retry(worker, job, handler->retry_delay_s);
    return handler->outcomes[index];
}

/* ---- Simulated cluster ---- */

struct fixture {
    struct mockd_lab *lab;
    struct disq *client;
    struct disq_worker *worker;
    struct handler handler;
    int requeues; /* number of times a job was requeued because RETRY expired */
};

static void on_event(void *ctx, const char *line)
{
    ((struct fixture *)ctx)->requeues += strstr(line, " queued by RETRY") != NULL;
}

static int setup(void **state)
{
    struct fixture *f = calloc(1, sizeof(*f));

    *state = f;
    f->lab = mockd_lab_new(&(struct mockd_options){
        .nodes = 2, .seed = 7, .no_jitter = true, .on_event = on_event, .event_ctx = f});
    f->client = disq_new(&(struct disq_options){.nodes = "A", .env = &f->lab->env});
    f->handler.lab = f->lab;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    disq_worker_free(f->worker);
    disq_free(f->client);
    assert_int_equal(mockd_lab_free(f->lab), 0); /* fails if a fault was never triggered */
    free(f);
    return 0;
}

static void add_job(struct fixture *f, const char *body, struct disq_addjob_options options)
{
    options.replicate = 1;
    assert_int_equal(disq_addjob(f->client, "mail", body, strlen(body), &options, NULL), 0);
}

static struct disq_worker *new_worker(struct fixture *f, struct disq_worker_options options)
{
    options.queue = "mail from Ada";
    options.queue_size = strlen("mail");
    options.handler = handle;
    options.ctx = &f->handler;
    f->worker = disq_worker_new(f->client, &options);
    assert_non_null(f->worker);
    return f->worker;
}

static int64_t registered_jobs(struct fixture *f)
{
    const struct disq_reply *text;

    assert_int_equal(disq_info(f->client, "jobs", &text), 0);
    return strtoll(disq_info_field(text, "registered_jobs").data, NULL, 10);
}

static int64_t queue_length(struct fixture *f, const char *queue)
{
    int64_t length;

    assert_int_equal(disq_qlen(f->client, queue, 0, &length), 0);
    return length;
}

static int64_t elapsed_ms(const struct fixture *f)
{
    return (mockd_now_us(f->lab->cluster) - MOCKD_EPOCH_US) / MILLISECONDS;
}

/* Steps the worker at each event and deadline until the handler has been called `count` times. */
static void run_until_handled(struct fixture *f, int count)
{
    for (;;) {
        struct disq_ready ready[4];

        assert_int_equal(disq_worker_step(f->worker), DISQ_AGAIN);
        if (f->handler.count >= count)
            return;
        assert_in_range(elapsed_ms(f), 0, 2 * HOUR_MS);
        f->lab->env.wait(f->lab->env.ctx, ready, disq_poll_handles(f->client, ready, ARRAY_LEN(ready)),
                         disq_worker_next_deadline(f->worker));
    }
}

#define SET_UP    fixture_setup
#define TEAR_DOWN fixture_teardown

TEST_WITH(jobs_are_handled_in_order_and_acknowledged, setup, teardown, struct fixture *f)
{
    char body[8];

    for (int i = 0; i < 40; i++) {
        snprintf(body, sizeof(body), "%d", i);
        add_job(f, body, (struct disq_addjob_options){0});
    }
    f->handler.stop_after = 40;

    assert_int_equal(disq_worker_run(new_worker(f, (struct disq_worker_options){0})), 0);
    assert_int_equal(f->handler.count, 40);
    assert_memory_equal(f->handler.bodies, "0|1|2|3|4|5|6|7|8|9|10|11|", 26);
    assert_int_equal(disq_worker_get_counts(f->worker).done, 40);
    assert_int_equal(disq_worker_get_counts(f->worker).held, 0);
    mockd_advance(f->lab->cluster, 2 * SECONDS);
    assert_int_equal(registered_jobs(f), 0);
}

int __asan_address_is_poisoned(const volatile void *address) __attribute__((weak));

TEST_WITH(address_sanitizer_detects_stale_job, setup, teardown, struct fixture *f)
{
    const struct disq_job *stale;

    if (__asan_address_is_poisoned == NULL)
        skip();

    add_job(f, "x", (struct disq_addjob_options){0});
    add_job(f, "y", (struct disq_addjob_options){.delay_s = 2});
    f->handler.outcomes[0] = DISQ_JOB_PENDING;
    new_worker(f, (struct disq_worker_options){0});
    run_until_handled(f, 1);
    stale = f->handler.job;
    assert_int_equal(disq_worker_done(f->worker, stale, DISQ_JOB_DONE), 0);
    run_until_handled(f, 2);

    assert_true(__asan_address_is_poisoned(stale));
    assert_int_equal(disq_worker_done(f->worker, stale, DISQ_JOB_DONE), DISQ_INVALID);
    assert_int_equal(disq_worker_done(f->worker, f->handler.job, DISQ_JOB_DONE), 0);
}

TEST_WITH(unacked_job_is_redelivered_after_retry, setup, teardown, struct fixture *f)
{
    add_job(f, "x", (struct disq_addjob_options){.retry_s = 5});
    f->handler = (struct handler){
        .outcomes = {DISQ_JOB_UNACKED, DISQ_JOB_DEAD, DISQ_JOB_DONE}, .last = 2, .stop_after = 3};

    /* Without a dead_queue, DISQ_JOB_DEAD leaves the job unacknowledged. */
    assert_int_equal(disq_worker_run(new_worker(f, (struct disq_worker_options){0})), 0);
    assert_int_equal(f->handler.count, 3);
    assert_int_equal(disq_worker_get_counts(f->worker).unacked, 2);
    assert_in_range(mockd_now_us(f->lab->cluster), MOCKD_EPOCH_US + 10 * SECONDS,
                    MOCKD_EPOCH_US + 11 * SECONDS);
}

TEST_WITH(invalid_outcome_counts_as_failure, setup, teardown, struct fixture *f)
{
    add_job(f, "x", (struct disq_addjob_options){0});
    f->handler = (struct handler){
        .outcomes = {(enum disq_outcome)DISQ_TIMEOUT, DISQ_JOB_PENDING + 1, DISQ_JOB_DONE}, .last = 2};
    new_worker(f, (struct disq_worker_options){0});
    run_until_handled(f, 3);

    assert_int_equal(disq_worker_get_counts(f->worker).failed, 2);
    assert_int_equal(disq_worker_get_counts(f->worker).done, 1);
}

/* During the delay, the worker handles other jobs and holds the failed job beyond its RETRY time. */
TEST_WITH(failed_job_is_retried_after_delay, setup, teardown, struct fixture *f)
{
    add_job(f, "x", (struct disq_addjob_options){.retry_s = 5});
    add_job(f, "y", (struct disq_addjob_options){.retry_s = 5});
    f->handler = (struct handler){.retry_delay_s = 60, .stop_after = 3};

    assert_int_equal(disq_worker_run(new_worker(
                         f, (struct disq_worker_options){.max_deliveries = 2, .dead_queue = "dead"})),
                     0);
    assert_string_equal(f->handler.bodies, "x|y|x|");
    assert_in_range(mockd_now_us(f->lab->cluster), MOCKD_EPOCH_US + 60 * SECONDS,
                    MOCKD_EPOCH_US + 60 * SECONDS + 100 * MILLISECONDS);
    assert_int_equal(disq_worker_get_counts(f->worker).failed, 1);
    assert_int_equal(disq_worker_get_counts(f->worker).done, 2);
}

/* Disque delivers the oldest job first, so requeueing failed jobs immediately would starve newer ones. */
TEST_WITH(retried_jobs_do_not_starve_others, setup, teardown, struct fixture *f)
{
    add_job(f, "bad", (struct disq_addjob_options){0});
    add_job(f, "bad", (struct disq_addjob_options){0});
    add_job(f, "good", (struct disq_addjob_options){0});
    f->handler = (struct handler){.retry_delay_s = 60, .stop_after = 3};

    assert_int_equal(disq_worker_run(new_worker(f, (struct disq_worker_options){.max_in_flight = 2})), 0);
    assert_string_equal(f->handler.bodies, "bad|bad|good|");
    assert_in_range(mockd_now_us(f->lab->cluster), MOCKD_EPOCH_US, MOCKD_EPOCH_US + 2 * SECONDS);
}

/* Disque ends a blocked GETJOB, which the NACK waits for, only every 100 ms. */
TEST_WITH(retry_delay_is_at_most_one_hour, setup, teardown, struct fixture *f)
{
    enum { JOBS = 10, EARLIER_DELIVERIES = 20 };

    for (int i = 0; i < JOBS; i++)
        add_job(f, "x", (struct disq_addjob_options){0});
    for (int i = 0; i < EARLIER_DELIVERIES; i++) {
        struct disq_job *jobs;

        assert_int_equal(disq_getjob(f->client, "mail", &(struct disq_getjob_options){.count = JOBS}, &jobs),
                         0);
        for (const struct disq_job *job = jobs; job != NULL; job = job->next)
            assert_int_equal(disq_nack(f->client, &job->id, 1, NULL), 0);
        disq_job_list_free(f->client, jobs);
    }
    f->handler.outcomes[0] = DISQ_JOB_FAILED;
    new_worker(f, (struct disq_worker_options){.poll_ms = 60000});

    run_until_handled(f, JOBS + 1);
    assert_in_range(elapsed_ms(f), HOUR_MS / 2, HOUR_MS);
    run_until_handled(f, 2 * JOBS);
    assert_in_range(elapsed_ms(f), HOUR_MS / 2, HOUR_MS + 100);
    assert_int_equal(f->requeues, 0);
}

/* A requeued job goes to the worker that has waited longest, so none of them sees every failure. */
TEST_WITH(retry_delay_doubles_across_workers, setup, teardown, struct fixture *f)
{
    enum { WORKERS = 4, ATTEMPTS = 8, STEP_MS = 100 };
    const struct disq_worker_options options = {.queue = "mail", .handler = handle, .ctx = &f->handler};
    struct disq *clients[WORKERS];
    struct disq_worker *workers[WORKERS];
    int64_t failed_at_ms[ATTEMPTS + 1]; /* indexed by attempt number */

    add_job(f, "x", (struct disq_addjob_options){0});
    f->handler.outcomes[0] = DISQ_JOB_FAILED;
    for (int i = 0; i < WORKERS; i++) {
        clients[i] = disq_new(&(struct disq_options){.nodes = "A", .env = &f->lab->env});
        workers[i] = disq_worker_new(clients[i], &options);
    }

    while (f->handler.count < ATTEMPTS) {
        int count = f->handler.count;

        assert_in_range(elapsed_ms(f), 0, 200000);
        for (int i = 0; i < WORKERS; i++)
            assert_int_equal(disq_worker_step(workers[i]), DISQ_AGAIN);
        if (f->handler.count > count)
            failed_at_ms[f->handler.count] = elapsed_ms(f);
        mockd_advance(f->lab->cluster, STEP_MS * MILLISECONDS);
    }

    for (int i = 0; i < WORKERS; i++) {
        assert_in_range(disq_worker_get_counts(workers[i]).failed, 0, ATTEMPTS / 2);
        disq_worker_free(workers[i]);
        disq_free(clients[i]);
    }
    for (int attempt = 1; attempt < ATTEMPTS; attempt++) {
        int64_t delay_ms = 1000 << (attempt - 1);
        int64_t waited_ms = failed_at_ms[attempt + 1] - failed_at_ms[attempt];

        assert_in_range(waited_ms, delay_ms / 2, delay_ms + 5 * STEP_MS);
    }
}

/* The job fails on its fourth delivery, and none of the first three ended in a NACK. */
TEST_WITH(retry_delay_counts_unacknowledged_deliveries, setup, teardown, struct fixture *f)
{
    int64_t failed_at_ms;

    add_job(f, "x", (struct disq_addjob_options){.retry_s = 5});
    f->handler = (struct handler){
        .outcomes = {DISQ_JOB_UNACKED, DISQ_JOB_UNACKED, DISQ_JOB_UNACKED, DISQ_JOB_FAILED}, .last = 3};
    new_worker(f, (struct disq_worker_options){0});
    run_until_handled(f, 4);
    failed_at_ms = elapsed_ms(f);

    run_until_handled(f, 5);
    assert_in_range(elapsed_ms(f) - failed_at_ms, 4000, 8100);
}

/* Disque rejects heartbeats after half of the TTL, and then redelivers the job while it is delayed. */
TEST_WITH(redelivery_replaces_delayed_job, setup, teardown, struct fixture *f)
{
    add_job(f, "x", (struct disq_addjob_options){.retry_s = 5, .ttl_s = 600});
    f->handler.outcomes[0] = DISQ_JOB_FAILED;
    new_worker(f, (struct disq_worker_options){0});

    run_until_handled(f, 40);
    assert_int_equal(disq_worker_get_counts(f->worker).held, 1);
    assert_int_equal(disq_worker_get_counts(f->worker).failed, 39);
}

TEST_WITH(retry_without_heartbeats_precedes_redelivery, setup, teardown, struct fixture *f)
{
    add_job(f, "x", (struct disq_addjob_options){.retry_s = 1});
    f->handler.outcomes[0] = DISQ_JOB_FAILED;
    new_worker(f, (struct disq_worker_options){.no_heartbeat = true});
    run_until_handled(f, 11);

    assert_in_range(elapsed_ms(f), 10 * 250, 10 * 600);
    assert_int_equal(f->requeues, 0);
    assert_int_equal(disq_worker_get_counts(f->worker).heartbeats, 0);
}

TEST_WITH(explicit_delay_applies_without_heartbeats, setup, teardown, struct fixture *f)
{
    add_job(f, "x", (struct disq_addjob_options){.retry_s = 10});
    f->handler.retry_delay_s = 5;
    new_worker(f, (struct disq_worker_options){.no_heartbeat = true});
    run_until_handled(f, 2);

    assert_in_range(elapsed_ms(f), 5000, 5100);
    assert_int_equal(f->requeues, 0);
    assert_int_equal(disq_worker_get_counts(f->worker).heartbeats, 0);
}

TEST_WITH(at_most_once_job_is_not_delayed, setup, teardown, struct fixture *f)
{
    add_job(f, "x", (struct disq_addjob_options){.at_most_once = true});
    add_job(f, "y", (struct disq_addjob_options){0});
    f->handler.outcomes[0] = DISQ_JOB_FAILED;
    new_worker(f, (struct disq_worker_options){0});

    run_until_handled(f, 1);
    assert_int_equal(disq_worker_get_counts(f->worker).failed, 1);
    run_until_handled(f, 2);
    assert_int_equal(disq_worker_get_counts(f->worker).failed, 1);
}

/* An outage makes every job fail. A job that the worker released would use up a delivery per RETRY period. */
TEST_WITH(thousands_of_jobs_are_delayed_by_default, setup, teardown, struct fixture *f)
{
    enum { JOBS = 2000 };

    for (int i = 0; i < JOBS; i++)
        add_job(f, "x", (struct disq_addjob_options){0});
    f->handler.outcomes[0] = DISQ_JOB_FAILED;
    new_worker(f, (struct disq_worker_options){0});

    run_until_handled(f, JOBS);
    assert_int_equal(disq_worker_get_counts(f->worker).held, JOBS);
}

/* The second job has the longer delay, so it comes back only after its RETRY time. */
TEST_WITH(longest_delay_is_released_beyond_max_delayed, setup, teardown, struct fixture *f)
{
    add_job(f, "short", (struct disq_addjob_options){.retry_s = 20});
    add_job(f, "long", (struct disq_addjob_options){.retry_s = 20});
    f->handler.outcomes[0] = DISQ_JOB_PENDING;
    new_worker(f, (struct disq_worker_options){.max_batch = 1, .max_delayed = 1});

    run_until_handled(f, 1);
    disq_worker_retry(f->worker, f->handler.job, 5);
    run_until_handled(f, 2);
    assert_int_equal(disq_worker_get_counts(f->worker).unacked, 0);
    disq_worker_retry(f->worker, f->handler.job, 10);

    f->handler.outcomes[0] = DISQ_JOB_DONE;
    run_until_handled(f, 4);
    assert_string_equal(f->handler.bodies, "short|long|short|long|");
    assert_int_equal(disq_worker_get_counts(f->worker).unacked, 1);
    assert_int_equal(f->requeues, 1);
}

/* Requeuing would lose the RETRY 0 job, and would send the retried one to dead_queue without an attempt. */
TEST_WITH(stop_requeues_unstarted_jobs_that_can_return, setup, teardown, struct fixture *f)
{
    struct disq_job *jobs;

    add_job(f, "current", (struct disq_addjob_options){0});
    add_job(f, "last try", (struct disq_addjob_options){0});
    assert_int_equal(disq_getjob(f->client, "mail", &(struct disq_getjob_options){.count = 2}, &jobs), 0);
    assert_int_equal(disq_nack(f->client, &jobs->id, 1, NULL), 0);
    assert_int_equal(disq_nack(f->client, &jobs->next->id, 1, NULL), 0);
    disq_job_list_free(f->client, jobs);
    add_job(f, "unstarted", (struct disq_addjob_options){0});
    add_job(f, "once", (struct disq_addjob_options){.at_most_once = true});
    f->handler.stop_after = 1;
    new_worker(f, (struct disq_worker_options){.max_deliveries = 2, .dead_queue = "dead"});

    assert_int_equal(disq_worker_run(f->worker), 0);
    assert_string_equal(f->handler.bodies, "current|last try|once|");
    assert_int_equal(disq_worker_get_counts(f->worker).failed, 0);
    assert_int_equal(queue_length(f, "mail"), 1);
    assert_int_equal(registered_jobs(f), 1);
}

TEST_WITH(stop_between_steps_starts_no_further_job, setup, teardown, struct fixture *f)
{
    for (int i = 0; i < 3; i++)
        add_job(f, "x", (struct disq_addjob_options){0});
    new_worker(f, (struct disq_worker_options){0});
    run_until_handled(f, 1);
    disq_worker_stop(f->worker);

    assert_int_equal(disq_worker_run(f->worker), 0);
    assert_int_equal(f->handler.count, 1);
    assert_int_equal(queue_length(f, "mail"), 2);
}

/* After 30 ms jobs, a checkpoint follows every fourth one. */
TEST_WITH(outcomes_are_sent_during_long_batch, setup, teardown, struct fixture *f)
{
    for (int i = 0; i < 16; i++)
        add_job(f, "x", (struct disq_addjob_options){0});
    f->handler.blocking_us = 30 * MILLISECONDS;
    new_worker(f, (struct disq_worker_options){0});
    run_until_handled(f, 11);
    disq_worker_free(f->worker); /* like a crash */
    f->worker = NULL;

    assert_int_equal(registered_jobs(f), 16 - 8);
}

/* The checkpoint after the first job gets no replies, and gives up after a tenth of that job's time. */
TEST_WITH(checkpoint_does_not_wait_long_for_frozen_node, setup, teardown, struct fixture *f)
{
    for (int i = 0; i < 3; i++)
        add_job(f, "x", (struct disq_addjob_options){0});
    new_worker(f, (struct disq_worker_options){0});
    run_until_handled(f, 1);
    assert_int_equal(mockd_step(f->lab->cluster, "freeze A", NULL), 0);
    f->handler.blocking_us = 2 * SECONDS;

    run_until_handled(f, 3);
    assert_int_equal(elapsed_ms(f), 2000 + 200 + 2000);
}

TEST_NO_FIXTURE(heartbeats_are_sent_between_blocking_jobs)
{
    static const int64_t durations_s[] = {25, 35, 55};

    FOR_EACH_ROW (i, durations_s) {
        struct fixture *f;

        setup(state);
        f = *state;
        for (int job = 0; job < 8; job++)
            add_job(f, "x", (struct disq_addjob_options){.retry_s = 60});
        f->handler.blocking_us = durations_s[i] * SECONDS;
        f->handler.stop_after = 8;

        assert_int_equal(disq_worker_run(new_worker(f, (struct disq_worker_options){0})), 0);
        assert_int_equal(f->requeues, 0);
        teardown(state);
    }
}

/* The second job is fetched 10 s before its retry timer expires, and then blocks for 25 s. */
TEST_WITH(heartbeat_precedes_batch_after_blocking_job, setup, teardown, struct fixture *f)
{
    add_job(f, "x", (struct disq_addjob_options){.retry_s = 35});
    add_job(f, "y", (struct disq_addjob_options){.retry_s = 35});
    f->handler.blocking_us = 25 * SECONDS;
    new_worker(f, (struct disq_worker_options){.max_batch = 1});

    run_until_handled(f, 2);
    assert_int_equal(f->requeues, 0);
    assert_int_equal(disq_worker_get_counts(f->worker).heartbeats, 1);

    /* Once a batch is fast, the next one needs no heartbeats. */
    f->handler.blocking_us = 0;
    for (int i = 0; i < 3; i++)
        add_job(f, "fast", (struct disq_addjob_options){0});
    run_until_handled(f, 5);
    assert_int_equal(disq_worker_get_counts(f->worker).heartbeats, 2);
}

TEST_WITH(stop_requeues_jobs_awaiting_retry, setup, teardown, struct fixture *f)
{
    int64_t length;

    add_job(f, "x", (struct disq_addjob_options){.retry_s = 600});
    f->handler = (struct handler){.retry_delay_s = 3600, .stop_after = 1};

    assert_int_equal(disq_worker_run(new_worker(f, (struct disq_worker_options){.max_in_flight = 1})), 0);
    assert_in_range(mockd_now_us(f->lab->cluster), MOCKD_EPOCH_US, MOCKD_EPOCH_US + 2 * SECONDS);
    assert_int_equal(disq_qlen(f->client, "mail", 0, &length), 0);
    assert_int_equal(length, 1);
}

TEST_WITH(delivery_limit_moves_job_to_dead_queue, setup, teardown, struct fixture *f)
{
    char name[] = "dead letters";
    struct disq_job *dead_job;

    add_job(f, "poison", (struct disq_addjob_options){0});
    f->handler = (struct handler){.outcomes = {DISQ_JOB_FAILED}};
    new_worker(f, (struct disq_worker_options){
                      .max_deliveries = 3, .dead_queue = name, .dead_queue_size = 4, .max_batch = 1});
    name[0] = 'x'; /* the worker must have copied the name */
    while (disq_worker_get_counts(f->worker).dead == 0 || disq_worker_get_counts(f->worker).held > 0) {
        assert_int_equal(disq_worker_step(f->worker), DISQ_AGAIN);
        mockd_advance(f->lab->cluster, 100 * MILLISECONDS);
    }
    disq_worker_stop(f->worker);
    assert_int_equal(disq_worker_run(f->worker), 0);
    assert_int_equal(f->handler.count, 3);

    assert_int_equal(disq_getjob(f->client, "dead", &(struct disq_getjob_options){.nohang = true}, &dead_job),
                     0);
    assert_string_equal(dead_job->body, "poison");
    disq_job_free(f->client, dead_job);
}

/* Node B imports the job from node A for a client that then disconnects. A does not forward the
 * acknowledgment to B, so B requeues the job (S-05). */
TEST_WITH(redelivered_finished_job_is_only_acknowledged, setup, teardown, struct fixture *f)
{
    struct disq *other = disq_new(&(struct disq_options){.nodes = "B", .env = &f->lab->env});
    struct disq_job *job;

    add_job(f, "x", (struct disq_addjob_options){.retry_s = 5});
    mockd_advance(f->lab->cluster, 4 * SECONDS); /* make sure that A requeues the job first */
    assert_int_equal(disq_getjob(other, "mail", NULL, &job), 0);
    disq_job_free(other, job);
    disq_free(other);
    new_worker(f, (struct disq_worker_options){.max_deliveries = 3, .dead_queue = "dead"});
    for (int i = 0; i < 3000; i++) {
        assert_int_equal(disq_worker_step(f->worker), DISQ_AGAIN);
        mockd_advance(f->lab->cluster, 100 * MILLISECONDS);
    }

    assert_int_equal(f->requeues, 2); /* by A, and then by B */
    assert_int_equal(f->handler.count, 1);
    assert_int_equal(disq_worker_get_counts(f->worker).done, 1);
    assert_int_equal(disq_worker_get_counts(f->worker).dead, 0);
    assert_int_equal(registered_jobs(f), 0);
}

/* Simulates workers that crash after fetching the job, so the job is redelivered without a NACK. */
TEST_WITH(poison_job_moves_to_dead_queue, setup, teardown, struct fixture *f)
{
    add_job(f, "poison", (struct disq_addjob_options){.retry_s = 2});
    for (int i = 0; i < 2; i++) {
        struct disq_job *job;

        assert_int_equal(disq_getjob(f->client, "mail", NULL, &job), 0);
        disq_job_free(f->client, job);
    }
    new_worker(f, (struct disq_worker_options){.max_deliveries = 2, .dead_queue = "dead"});
    while (disq_worker_get_counts(f->worker).dead == 0 && f->handler.count == 0) {
        assert_int_equal(disq_worker_step(f->worker), DISQ_AGAIN);
        mockd_advance(f->lab->cluster, 100 * MILLISECONDS);
    }
    disq_worker_stop(f->worker);
    assert_int_equal(disq_worker_run(f->worker), 0);

    struct disq_job *dead_job;

    assert_int_equal(f->handler.count, 0);
    assert_int_equal(disq_getjob(f->client, "dead", &(struct disq_getjob_options){.nohang = true}, &dead_job),
                     0);
    assert_non_null(dead_job);
    assert_string_equal(dead_job->body, "poison");
    assert_int_equal(registered_jobs(f), 1); /* the original job is gone */
    disq_job_free(f->client, dead_job);
}

/* The delay in options.dead_options must not apply to jobs that are moved to the dead-letter queue. */
TEST_WITH(dead_letter_queue_ignores_delay_option, setup, teardown, struct fixture *f)
{
    int64_t length;

    add_job(f, "poison", (struct disq_addjob_options){0});
    f->handler = (struct handler){.outcomes = {DISQ_JOB_DEAD}, .stop_after = 1};
    new_worker(f, (struct disq_worker_options){.dead_queue = "dead", .dead_options = {.delay_s = 3600}});

    assert_int_equal(disq_worker_run(f->worker), 0);
    assert_int_equal(disq_worker_get_counts(f->worker).dead, 1);
    assert_int_equal(registered_jobs(f), 1);
    assert_int_equal(disq_qlen(f->client, "dead", 0, &length), 0);
    assert_int_equal(length, 1);
}

TEST_WITH(at_most_once_dead_letter_has_one_replica, setup, teardown, struct fixture *f)
{
    add_job(f, "poison", (struct disq_addjob_options){0});
    f->handler = (struct handler){.outcomes = {DISQ_JOB_DEAD}, .stop_after = 1};
    new_worker(f, (struct disq_worker_options){.dead_queue = "dead", .dead_options.at_most_once = true});

    assert_int_equal(disq_worker_run(f->worker), 0);
    assert_int_equal(queue_length(f, "dead"), 1);
}

TEST_WITH(heartbeats_prevent_redelivery_of_long_job, setup, teardown, struct fixture *f)
{
    add_job(f, "long", (struct disq_addjob_options){.retry_s = 2, .ttl_s = 3600});
    f->handler.duration_us = 60 * SECONDS;
    f->handler.stop_after = 1;

    assert_int_equal(disq_worker_run(new_worker(f, (struct disq_worker_options){0})), 0);
    assert_int_equal(f->handler.count, 1);
    /* The worker sends one heartbeat per second, which is half of RETRY. */
    assert_in_range(disq_worker_get_counts(f->worker).heartbeats, 50, 61);
    mockd_advance(f->lab->cluster, 10 * SECONDS);
    assert_int_equal(registered_jobs(f), 0);
}

/* Each job takes longer than RETRY, and so does the wait for its turn. */
TEST_WITH(heartbeats_protect_whole_batch, setup, teardown, struct fixture *f)
{
    for (int i = 0; i < 4; i++)
        add_job(f, "x", (struct disq_addjob_options){.retry_s = 2});
    f->handler = (struct handler){.outcomes = {DISQ_JOB_DONE, DISQ_JOB_FAILED, DISQ_JOB_DEAD, DISQ_JOB_DONE},
                                  .last = 3,
                                  .duration_us = 3 * SECONDS,
                                  .lab = f->lab,
                                  .stop_after = 4};

    assert_int_equal(disq_worker_run(new_worker(f, (struct disq_worker_options){.dead_queue = "dead"})), 0);
    assert_int_equal(f->requeues, 0);
}

/* The job takes a minute. A restarts without it, so only heartbeats to B can prevent its redelivery. */
TEST_WITH(heartbeats_follow_job_to_other_replica, setup, teardown, struct fixture *f)
{
    const char *steps = "produce A queue=mail replicate=2 retry=10s\n"
                        "after 3s crash A for 1s";

    assert_int_equal(mockd_step(f->lab->cluster, steps, NULL), 0);
    f->handler.duration_us = 60 * SECONDS;
    f->handler.stop_after = 1;

    assert_int_equal(disq_worker_run(new_worker(f, (struct disq_worker_options){0})), 0);
    assert_int_equal(f->requeues, 0);
}

/* Node A imports the jobs from B, so a WORKING that goes to their origin does not stop A's retry timer. */
TEST_WITH(heartbeats_protect_many_imported_jobs, setup, teardown, struct fixture *f)
{
    enum { JOBS = 300 };
    const struct disq_addjob_options options = {.replicate = 1, .retry_s = 4, .ttl_s = 100};
    struct disq *producer = disq_new(&(struct disq_options){.nodes = "B", .env = &f->lab->env});

    for (int i = 0; i < JOBS; i++)
        assert_int_equal(disq_addjob(producer, "mail", "x", 1, &options, NULL), 0);
    disq_free(producer);

    f->handler = (struct handler){.outcomes = {DISQ_JOB_PENDING}};
    new_worker(f, (struct disq_worker_options){.max_in_flight = 2 * JOBS});
    while (mockd_now_us(f->lab->cluster) < MOCKD_EPOCH_US + 12 * SECONDS) {
        struct disq_ready ready[2];

        assert_int_equal(disq_worker_step(f->worker), DISQ_AGAIN);
        f->lab->env.wait(f->lab->env.ctx, ready, disq_poll_handles(f->client, ready, 2),
                         disq_worker_next_deadline(f->worker));
    }

    assert_int_equal(f->handler.count, JOBS);
    assert_int_equal(f->requeues, 0);
}

TEST_WITH(reporting_outcome_cancels_scheduled_retry, setup, teardown, struct fixture *f)
{
    add_job(f, "x", (struct disq_addjob_options){0});
    f->handler.retry_delay_s = 1;
    new_worker(f, (struct disq_worker_options){0});
    for (int i = 0; i < 50 && f->handler.count == 0; i++) {
        assert_int_equal(disq_worker_step(f->worker), DISQ_AGAIN);
        mockd_advance(f->lab->cluster, 100 * MILLISECONDS);
    }

    assert_int_equal(disq_worker_done(f->worker, f->handler.job, DISQ_JOB_DONE), 0);
    mockd_advance(f->lab->cluster, 2 * SECONDS);
    disq_worker_heartbeat(f->worker);
    assert_int_equal(disq_worker_get_counts(f->worker).failed, 0);
}

/* The retry timer starts when the job is queued, not when it is delivered. */
TEST_WITH(heartbeat_accounts_for_time_in_queue, setup, teardown, struct fixture *f)
{
    add_job(f, "x", (struct disq_addjob_options){.retry_s = 10});
    mockd_advance(f->lab->cluster, 6 * SECONDS);
    f->handler.duration_us = 8 * SECONDS;
    f->handler.stop_after = 1;

    assert_int_equal(disq_worker_run(new_worker(f, (struct disq_worker_options){0})), 0);
    assert_int_equal(f->requeues, 0);
}

TEST_WITH(unanswered_heartbeat_is_retried, setup, teardown, struct fixture *f)
{
    add_job(f, "long", (struct disq_addjob_options){.retry_s = 10, .ttl_s = 3600});
    assert_int_equal(mockd_step(f->lab->cluster, "fault A on WORKING : no-reply", NULL), 0);
    f->handler.duration_us = 20 * SECONDS;
    f->handler.stop_after = 1;

    assert_int_equal(disq_worker_run(new_worker(f, (struct disq_worker_options){0})), 0);
    assert_int_equal(f->requeues, 0);
}

TEST_WITH(multiple_jobs_can_be_pending, setup, teardown, struct fixture *f)
{
    const struct disq_job *first;

    add_job(f, "one", (struct disq_addjob_options){.retry_s = 1, .ttl_s = 3600});
    add_job(f, "two", (struct disq_addjob_options){0});
    f->handler = (struct handler){.outcomes = {DISQ_JOB_PENDING}};
    new_worker(f, (struct disq_worker_options){.max_in_flight = 2, .max_batch = 1});
    for (int i = 0; i < 50; i++) {
        assert_int_equal(disq_worker_step(f->worker), DISQ_AGAIN);
        mockd_advance(f->lab->cluster, 100 * MILLISECONDS);
        first = i == 0 || f->handler.count == 1 ? f->handler.job : first;
    }
    assert_string_equal(f->handler.bodies, "one|two|");
    assert_int_equal(disq_worker_get_counts(f->worker).held, 2);
    assert_true(disq_worker_get_counts(f->worker).heartbeats >= 7);

    assert_int_equal(disq_worker_done(f->worker, f->handler.job, DISQ_JOB_PENDING), DISQ_INVALID);
    assert_int_equal(disq_worker_done(f->worker, NULL, DISQ_JOB_DONE), DISQ_INVALID);
    assert_int_equal(disq_worker_done(f->worker, f->handler.job, DISQ_JOB_DONE), 0);
    assert_int_equal(disq_worker_done(f->worker, first, DISQ_JOB_FAILED), 0);
    assert_int_equal(disq_worker_done(f->worker, first, DISQ_JOB_DONE), DISQ_INVALID);
    disq_worker_stop(f->worker);
    assert_int_equal(disq_worker_run(f->worker), 0);
    assert_int_equal(disq_worker_get_counts(f->worker).done, 1);
    assert_int_equal(disq_worker_get_counts(f->worker).failed, 1);
}

TEST_WITH(pending_job_can_be_requeued_immediately, setup, teardown, struct fixture *f)
{
    add_job(f, "x", (struct disq_addjob_options){0});
    f->handler = (struct handler){.outcomes = {DISQ_JOB_PENDING, DISQ_JOB_DONE}, .last = 1, .stop_after = 2};
    new_worker(f, (struct disq_worker_options){0});
    while (f->handler.count == 0)
        assert_int_equal(disq_worker_step(f->worker), DISQ_AGAIN);

    disq_worker_retry(f->worker, f->handler.job, 0);
    assert_int_equal(disq_worker_run(f->worker), 0);
    assert_string_equal(f->handler.bodies, "x|x|");
    assert_in_range(mockd_now_us(f->lab->cluster), MOCKD_EPOCH_US, MOCKD_EPOCH_US + 1 * SECONDS);
}

/* An event loop calls the worker only at its deadline, so releasing the job must make the deadline due. */
TEST_WITH(releasing_last_job_triggers_immediate_fetch, setup, teardown, struct fixture *f)
{
    add_job(f, "one", (struct disq_addjob_options){0});
    f->handler = (struct handler){.outcomes = {DISQ_JOB_PENDING}};
    new_worker(f, (struct disq_worker_options){.max_in_flight = 1});
    while (f->handler.count == 0) {
        assert_int_equal(disq_worker_step(f->worker), DISQ_AGAIN);
        mockd_advance(f->lab->cluster, 100 * MILLISECONDS);
    }
    assert_int_equal(disq_worker_step(f->worker), DISQ_AGAIN);
    assert_true(disq_worker_next_deadline(f->worker) > disq_now_us(f->client));
    assert_int_equal(disq_worker_done(f->worker, f->handler.job, DISQ_JOB_UNACKED), 0);
    assert_true(disq_worker_next_deadline(f->worker) <= disq_now_us(f->client));
}

TEST_WITH(worker_fetches_from_multiple_queues, setup, teardown, struct fixture *f)
{
    struct disq_bytes more[] = {{"a\0b", 3}, {"", 0}};
    char first[] = "mail";
    const struct disq_worker_options options = {
        .queue = first, .queues = more, .queue_count = 2, .handler = handle, .ctx = &f->handler};

    add_job(f, "x", (struct disq_addjob_options){0});
    assert_int_equal(
        disq_addjob(f->client, "a\0b", "y", 1, &(struct disq_addjob_options){.queue_size = 3}, NULL), 0);
    assert_int_equal(disq_addjob(f->client, "", "z", 1, NULL, NULL), 0);
    f->handler.stop_after = 3;
    f->worker = disq_worker_new(f->client, &options);
    first[0] = 'x'; /* the worker must have copied the names */
    more[0].size = 1;

    assert_int_equal(disq_worker_run(f->worker), 0);
    assert_string_equal(f->handler.bodies, "x|y|z|");
}

/* Freezes a node at the moment when the worker, which reads from A, reports the outcome of a job from
 * `origin`. Stops the worker `delay_ms` later, and returns the milliseconds that stopping takes. */
static int64_t measure_stop_with_frozen_node(struct fixture *f, const char *origin, const char *freeze,
                                             enum disq_outcome outcome, int64_t delay_ms)
{
    struct disq *producer = disq_new(&(struct disq_options){.nodes = origin, .env = &f->lab->env});
    struct mockd *cluster = f->lab->cluster;
    int64_t stop_at_us = DISQ_NEVER;

    assert_int_equal(disq_addjob(producer, "mail", "x", 1, NULL, NULL), 0);
    disq_free(producer);
    f->handler.outcomes[0] = DISQ_JOB_PENDING;
    f->handler.last = 1;
    new_worker(f, (struct disq_worker_options){.dead_queue = "dead", .max_in_flight = 1});

    while (disq_worker_step(f->worker) == DISQ_AGAIN) {
        struct disq_ready ready[2];

        assert_true(mockd_now_us(cluster) < MOCKD_EPOCH_US + 60 * SECONDS);
        if (f->handler.count == 1 && stop_at_us == DISQ_NEVER) {
            assert_int_equal(mockd_step(cluster, freeze, NULL), 0);
            assert_int_equal(disq_worker_done(f->worker, f->handler.job, outcome), 0);
            stop_at_us = mockd_now_us(cluster) + delay_ms * MILLISECONDS;
        }

        /* Like a request from another thread, this one does not interrupt the wait. */
        f->lab->env.wait(f->lab->env.ctx, ready, disq_poll_handles(f->client, ready, 2),
                         disq_worker_next_deadline(f->worker));
        if (mockd_now_us(cluster) >= stop_at_us)
            disq_worker_stop(f->worker);
    }
    assert_int_equal(disq_worker_step(f->worker), 0);
    return (mockd_now_us(cluster) - stop_at_us) / MILLISECONDS;
}

TEST_NO_FIXTURE(worker_stops_on_time_with_frozen_nodes)
{
    static const char *const origins[] = {"A", "B"};
    static const char *const freezes[] = {"freeze A", "freeze B", "freeze A B"};
    static const int64_t delays_ms[] = {0, 1, 1400, 2600, 5100};

    FOR_EACH_ROW (i, origins)
        FOR_EACH_ROW (j, freezes)
            FOR_EACH_ROW (k, delays_ms)
                for (enum disq_outcome outcome = DISQ_JOB_DONE; outcome <= DISQ_JOB_DEAD; outcome++) {
                    void *f;

                    setup(&f);
                    assert_in_range(
                        measure_stop_with_frozen_node(f, origins[i], freezes[j], outcome, delays_ms[k]), 0,
                        2500);
                    teardown(&f);
                }
}

/* The job was created and delivered by A, so no ACKJOB goes to B until the worker gives up on A. */
TEST_WITH(stopping_worker_acks_on_another_node, setup, teardown, struct fixture *f)
{
    struct disq_show_result show;

    assert_int_equal(measure_stop_with_frozen_node(f, "A", "freeze A", DISQ_JOB_DONE, 0), 1000 + 750);

    assert_string_equal(disq_home_node_id(f->client), mockd_node_id(f->lab->cluster, 1));
    assert_int_equal(disq_show(f->client, f->handler.id, &show), 0);
    assert_string_equal(show.state, "acked");
}

/* The dead letters take 1920 ms, so A is still replying when the worker gives up on unresponsive nodes. */
TEST_WITH(stopping_worker_keeps_slow_node, setup, teardown, struct fixture *f)
{
    enum { JOBS = 16 };

    for (int i = 0; i < JOBS; i++)
        add_job(f, "x", (struct disq_addjob_options){0});
    assert_int_equal(mockd_step(f->lab->cluster, "fault any on ADDJOB x16 : delay 120ms", NULL), 0);
    f->handler.outcomes[0] = DISQ_JOB_DEAD;
    f->handler.stop_after = JOBS;
    new_worker(f, (struct disq_worker_options){.dead_queue = "dead"});

    assert_int_equal(disq_worker_run(f->worker), 0);
    assert_int_equal(disq_worker_get_counts(f->worker).dead, JOBS);
    assert_int_equal(disq_worker_get_counts(f->worker).unacked, 0);
}

/* Reports one job as dead, and another as done once the dead letter's slow ADDJOB has been sent. */
static void stop_behind_slow_dead_letter(struct fixture *f, int64_t stop_grace_ms)
{
    const struct disq_job *dead;

    add_job(f, "dead", (struct disq_addjob_options){0});
    add_job(f, "done", (struct disq_addjob_options){0});
    assert_int_equal(mockd_step(f->lab->cluster, "fault any on ADDJOB : delay 4s", NULL), 0);
    f->handler.outcomes[0] = DISQ_JOB_PENDING;
    new_worker(f, (struct disq_worker_options){
                      .dead_queue = "dead", .max_in_flight = 2, .stop_grace_ms = stop_grace_ms});
    run_until_handled(f, 1);
    dead = f->handler.job;
    run_until_handled(f, 2);

    assert_int_equal(disq_worker_done(f->worker, dead, DISQ_JOB_DEAD), 0);
    assert_int_equal(disq_worker_step(f->worker), DISQ_AGAIN);
    assert_int_equal(disq_worker_done(f->worker, f->handler.job, DISQ_JOB_DONE), 0);
    assert_int_equal(disq_worker_step(f->worker), DISQ_AGAIN);
    assert_int_equal(disq_show(f->client, f->handler.id, NULL), DISQ_NOJOB);
    assert_int_equal(elapsed_ms(f), 0);

    disq_worker_stop(f->worker);
    assert_int_equal(disq_worker_run(f->worker), 0);
}

TEST_WITH(stop_abandons_only_slow_dead_letter, setup, teardown, struct fixture *f)
{
    stop_behind_slow_dead_letter(f, 0);

    assert_int_equal(elapsed_ms(f), 1000 + 750);
    assert_int_equal(disq_worker_get_counts(f->worker).dead, 0);
    assert_int_equal(disq_worker_get_counts(f->worker).abandoned, 1);
}

TEST_WITH(longer_grace_period_waits_for_dead_letter, setup, teardown, struct fixture *f)
{
    stop_behind_slow_dead_letter(f, 10000);

    assert_int_equal(elapsed_ms(f), 2 + 4000); /* replication takes one round trip */
    assert_int_equal(disq_worker_get_counts(f->worker).dead, 1);
    assert_int_equal(disq_worker_get_counts(f->worker).abandoned, 0);
}

/* The deadline for stopping must not cut short the application's own work. */
TEST_WITH(stopping_worker_waits_for_slow_handler, setup, teardown, struct fixture *f)
{
    add_job(f, "x", (struct disq_addjob_options){.retry_s = 2});
    f->handler.duration_us = 10 * SECONDS;
    f->handler.stop_after = 1;

    assert_int_equal(disq_worker_run(new_worker(f, (struct disq_worker_options){0})), 0);
    assert_int_equal(f->handler.count, 1);
    assert_int_equal(f->requeues, 0);
    assert_int_equal(registered_jobs(f), 0);
}

/* The node restarts during the second job, less than a second after the first was dead-lettered. */
TEST_WITH(dead_letter_is_not_sent_on_closed_connection, setup, teardown, struct fixture *f)
{
    add_job(f, "a", (struct disq_addjob_options){0});
    add_job(f, "b", (struct disq_addjob_options){0});
    f->handler.outcomes[0] = DISQ_JOB_DEAD;
    f->handler.blocking_us = 200 * MILLISECONDS;
    f->handler.stop_after = 2;
    new_worker(f, (struct disq_worker_options){.max_batch = 1, .dead_queue = "dead"});
    assert_int_equal(mockd_step(f->lab->cluster, "refuse B\nafter 300ms crash A for 10ms", NULL), 0);

    assert_int_equal(disq_worker_run(f->worker), 0);
    assert_int_equal(disq_worker_get_counts(f->worker).dead, 2);
}

/* The worker reads from B, so only its dead letters can reveal that A hangs. */
TEST_WITH(dead_letter_timeout_changes_home_node, setup, teardown, struct fixture *f)
{
    disq_free(f->client);
    f->client = disq_new(
        &(struct disq_options){.nodes = "A", .env = &f->lab->env, .count_origins = true, .move_min_jobs = 1});
    new_worker(
        f, (struct disq_worker_options){.max_batch = 1, .dead_queue = "dead", .dead_options.replicate = 1});
    assert_int_equal(mockd_step(f->lab->cluster, "produce B queue=mail count=5 replicate=1", NULL), 0);
    run_until_handled(f, 2);

    assert_int_equal(mockd_step(f->lab->cluster, "freeze A", NULL), 0);
    f->handler.outcomes[0] = DISQ_JOB_DEAD;
    f->handler.stop_after = 5;
    assert_int_equal(disq_worker_run(f->worker), 0);

    assert_string_equal(disq_home_node_id(f->client), mockd_node_id(f->lab->cluster, 1));
    assert_int_equal(disq_worker_get_counts(f->worker).abandoned, 1);
    assert_int_equal(disq_worker_get_counts(f->worker).dead, 2);
}

static void count_worker_connections(void *count, const char *line)
{
    if (strstr(line, " A.worker connected") != NULL)
        ++*(int *)count;
}

/* Runs a worker for a minute against one node that has five jobs and the given fault. */
static void assert_few_connections(const char *fault)
{
    int connections = 0;
    struct mockd_options options = {
        .nodes = 1, .on_event = count_worker_connections, .event_ctx = &connections};
    struct fixture f = {.lab = mockd_lab_new(&options)};
    const struct disq_env *env = mockd_lab_env(f.lab, "worker");

    assert_int_equal(mockd_step(f.lab->cluster, fault, NULL), 0);
    assert_int_equal(mockd_step(f.lab->cluster, "produce A queue=mail count=5 replicate=1 retry=2s", NULL),
                     0);
    f.client = disq_new(&(struct disq_options){.nodes = "A", .env = env});
    new_worker(&f, (struct disq_worker_options){0});

    while (elapsed_ms(&f) < 60000) {
        struct disq_ready ready[4];

        /* Check at every step, because a worker that does not back off would stop the clock. */
        assert_int_equal(disq_worker_step(f.worker), DISQ_AGAIN);
        assert_in_range(connections, 1, 100);
        env->wait(env->ctx, ready, disq_poll_handles(f.client, ready, ARRAY_LEN(ready)),
                  disq_worker_next_deadline(f.worker));
    }

    disq_worker_free(f.worker);
    disq_free(f.client);
    assert_int_equal(mockd_lab_free(f.lab), 0); /* fails unless the fault was triggered */
}

TEST_NO_FIXTURE(worker_backs_off_if_node_keeps_closing_connections)
{
    static const char *const commands[] = {"HELLO", "GETJOB", "ACKJOB"};
    static const char *const actions[] = {"close", "reset", "execute-then close", "truncate 1000"};
    char fault[64];

    FOR_EACH_ROW (i, commands) {
        FOR_EACH_ROW (j, actions) {
            snprintf(fault, sizeof(fault), "fault worker on %s always : %s", commands[i], actions[j]);
            assert_few_connections(fault);
        }
    }
}

/* ---- Scripted servers ---- */

static struct disq_worker *setup_worker(struct client_fixture *f, struct disq *client,
                                        struct handler *handler, struct disq_worker_options options)
{
    options.queue = "mail";
    options.handler = handle;
    options.ctx = handler;
    disq_worker_free(f->worker);
    f->worker = disq_worker_new(client, &options);
    return f->worker;
}

TEST(acks_are_pipelined_with_next_getjob, struct client_fixture *f)
{
    struct handler handler = {.stop_after = 2};
    struct disq_worker *worker = setup_worker(f, fixture_connected_client(f, (struct disq_options){0}),
                                              &handler, (struct disq_worker_options){.max_batch = 1});
    int sends = scripted_send_count(f->net);

    scripted_reply_job(f->a, 'a', 1);
    scripted_reply(f->a, ":1\r\n");
    scripted_reply_job(f->a, 'a', 2);
    scripted_reply(f->a, ":1\r\n");

    assert_int_equal(disq_worker_run(worker), 0);
    assert_string_equal(scripted_requests(f->a),
                        GETJOB(1000, 1) "ACKJOB " ID(1) "|" GETJOB(1000, 1) "ACKJOB " ID(2) "|");
    assert_int_equal(scripted_send_count(f->net) - sends, 3);
}

static void assert_counts(const struct disq_worker *worker, struct disq_worker_counts expected)
{
    struct disq_worker_counts counts = disq_worker_get_counts(worker);

    assert_int_equal(counts.done, expected.done);
    assert_int_equal(counts.failed, expected.failed);
    assert_int_equal(counts.unacked, expected.unacked);
    assert_int_equal(counts.dead, expected.dead);
    assert_int_equal(counts.heartbeats, expected.heartbeats);
    assert_int_equal(counts.held, expected.held);
    assert_int_equal(counts.abandoned, expected.abandoned);
}

/* Only the fourth job exceeds max_deliveries. The other three are exactly at the limit. */
TEST(each_outcome_sends_matching_command, struct client_fixture *f)
{
    static const struct {
        int nacks, additional_deliveries;
        bool fastack;
        const char *ack;
        int replicate, replicas;
    } rows[] = {{2, 1, false, "ACKJOB", 0, 2}, {3, 0, true, "FASTACK", 1, 1}, {0, 3, true, "FASTACK", 3, 3}};

    FOR_EACH_ROW (i, rows) {
        struct handler handler = {
            .outcomes = {DISQ_JOB_DONE, DISQ_JOB_FAILED, DISQ_JOB_UNACKED}, .last = 2, .stop_after = 3};
        const struct disq_worker_options options = {.max_deliveries = 3,
                                                    .dead_queue = "dead",
                                                    .fastack = rows[i].fastack,
                                                    .dead_options = {.queue_size = 1,
                                                                     .replicate = rows[i].replicate,
                                                                     .retry_s = 7,
                                                                     .delay_s = 9,
                                                                     .timeout_ms = 30}};
        struct disq_worker *worker =
            setup_worker(f, fixture_connected_client(f, (struct disq_options){0}), &handler, options);
        char text[1024], *end = text + sprintf(text, "*4\r\n");

        for (int job = 1; job <= 4; job++)
            end += sprintf(end,
                           "*7\r\n$4\r\nmail\r\n$40\r\n%s\r\n$2\r\nx%d\r\n$5\r\nnacks\r\n:%d\r\n"
                           "$21\r\nadditional-deliveries\r\n:%d\r\n",
                           scripted_job_id(f->net, 'a', job), job, job < 4 ? 1 : rows[i].nacks,
                           job < 4 ? 1 : rows[i].additional_deliveries);
        scripted_reply(f->a, text);
        scripted_reply(f->a, ":1\r\n");
        scripted_reply(f->a, ":1\r\n");
        scripted_reply(f->a, "+" ID(5) "\r\n");
        scripted_reply(f->a, ":1\r\n");

        assert_int_equal(disq_worker_run(worker), 0);
        assert_string_equal(handler.bodies, "x1|x2|x3|");
        snprintf(text, sizeof(text),
                 GETJOB(1000, 16) "%s %s|NACK %s|HELLO|ADDJOB dead x4 30 REPLICATE %d RETRY 7|%s %s|",
                 rows[i].ack, ID(1), ID(2), rows[i].replicas, rows[i].ack, ID(4));
        assert_string_equal(scripted_requests(f->a), text);
        assert_counts(worker, (struct disq_worker_counts){.done = 1, .failed = 1, .unacked = 1, .dead = 1});
        disq_worker_free(worker); /* must be freed before its client */
        f->worker = NULL;
    }
}

TEST(worker_survives_node_failure, struct client_fixture *f)
{
    struct handler handler = {.stop_after = 2};
    struct disq_worker *worker = setup_worker(f, fixture_connected_client(f, (struct disq_options){0}),
                                              &handler, (struct disq_worker_options){.max_batch = 1});

    scripted_reply_job(f->a, 'a', 1);
    scripted_reset(f->a); /* drops the pipelined ACKJOB and GETJOB */
    scripted_no_reply(f->a);
    assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
    assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
    scripted_refuse(f->a, false);
    scripted_reply(f->b, ":0\r\n");
    scripted_reply_job(f->b, 'b', 2);
    scripted_reply(f->b, ":1\r\n");

    assert_int_equal(disq_worker_run(worker), 0);
    assert_int_equal(handler.count, 2);
    assert_string_equal(
        scripted_requests(f->b),
        "HELLO|ACKJOB " ID(1) "|" GETJOB(1000, 1) "ACKJOB D-bbbbbbbb-000000000000000000000002-05a1|");
}

/* The backoff doubles after each failure and resets after a successful call. */
TEST(worker_backs_off_while_disconnected, struct client_fixture *f)
{
    struct handler handler = {.stop_after = 2};
    struct disq *client = fixture_client(f, (struct disq_options){.connect_attempts = 1});
    struct disq_worker *worker = setup_worker(f, client, &handler, (struct disq_worker_options){0});

    scripted_refuse(f->a, false);
    for (int i = 0; i < 8; i++) {
        assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
        if (disq_worker_next_deadline(worker) != DISQ_NEVER)
            scripted_advance(f->net, disq_worker_next_deadline(worker) - scripted_now_us(f->net));
    }
    assert_string_equal(scripted_dials(f->net), "0.000 a:1|0.100 a:1|0.300 a:1|0.700 a:1|");
    scripted_accept(f->a);
    scripted_reply_job(f->a, 'a', 1);
    scripted_reply(f->a, ":1\r\n");
    scripted_reply(f->a, "-LOADING Disque is loading the dataset in memory\r\n");
    scripted_reply_job(f->a, 'a', 2);
    scripted_reply(f->a, ":1\r\n");

    assert_int_equal(disq_worker_run(worker), 0);
    assert_int_equal(handler.count, 2);
    assert_int_equal(fixture_elapsed_ms(f), 700 + 800 + 100);
}

/* Steps the worker at each of its deadlines until the fixture's clock reaches `elapsed_ms`. */
static void run_until(struct client_fixture *f, int64_t elapsed_ms)
{
    const struct disq_env *env = scripted_env(f->net);
    int64_t end_us = SCRIPTED_START_US + elapsed_ms * MILLISECONDS;

    while (scripted_now_us(f->net) < end_us) {
        struct disq_ready ready[3];
        int64_t deadline_us;

        assert_int_equal(disq_worker_step(f->worker), DISQ_AGAIN);
        deadline_us = disq_worker_next_deadline(f->worker);
        env->wait(env->ctx, ready, disq_poll_handles(f->client, ready, 3),
                  deadline_us < end_us ? deadline_us : end_us);
    }
}

/* Each GETJOB gives up after the 5 s connect timeout, but the delay keeps doubling until it reaches 10 s. */
TEST(reconnect_backoff_spans_calls_until_connected, struct client_fixture *f)
{
    struct handler handler = {0};

    scripted_set_node_list(f->a, "a a 1 1");
    scripted_refuse(f->a, false);
    setup_worker(f, fixture_client(f, (struct disq_options){0}), &handler, (struct disq_worker_options){0});
    run_until(f, 40000);
    assert_string_equal(scripted_dials(f->net), "0.000 a:1|0.100 a:1|0.300 a:1|0.700 a:1|1.500 a:1|3.100 a:1|"
                                                "6.300 a:1|12.700 a:1|22.700 a:1|32.700 a:1|");

    /* The lost GETJOB is followed by one backoff delay, and then by a search that starts over. */
    scripted_accept(f->a);
    scripted_reply(f->a, "*-1\r\n");
    run_until(f, 43000);
    scripted_refuse(f->a, false);
    run_until(f, 43500);
    assert_contains(scripted_dials(f->net), "|32.700 a:1|42.700 a:1|43.100 a:1|43.200 a:1|43.400 a:1|");
}

/* The worker is full, so only WORKING makes it connect. Each WORKING tries the delivering node first. */
TEST(heartbeats_respect_reconnect_backoff, struct client_fixture *f)
{
    struct handler handler = {.outcomes = {DISQ_JOB_PENDING}};

    scripted_set_node_list(f->a, "a a 1 1");
    setup_worker(f, fixture_connected_client(f, (struct disq_options){.connect_attempts = 1}), &handler,
                 (struct disq_worker_options){.max_in_flight = 1});
    scripted_reply_job(f->a, 'a', 1);
    run_until(f, 100);
    scripted_refuse(f->a, false);
    run_until(f, 30000);

    /* The first is due at 0.5 s, and the others follow after 0.1, 0.2, 0.4, 0.8, 1.6, 3.2, 6.4 and 10 s. */
    assert_int_equal(disq_worker_get_counts(f->worker).heartbeats, 9);
}

TEST(only_permanent_errors_stop_worker, struct client_fixture *f)
{
    static const struct {
        const char *reply;
        int rc; /* expected error, or 0 if the worker continues */
    } rows[] = {
        {"-NOAUTH Authentication required.\r\n", DISQ_NOAUTH},
        {"-ERR syntax error\r\n", DISQ_SERVER_ERROR},
        {"-BADID Invalid Job ID format.\r\n", DISQ_BADID},
        {"-OOM command not allowed\r\n", 0},
        {"-LOADING Disque is loading the dataset in memory\r\n", 0},
        {"-MISCONF Errors writing to the AOF file: full\r\n", 0},
        {"+OK\r\n", 0}, /* invalid GETJOB reply, which closes the connection */
    };

    FOR_EACH_ROW (i, rows) {
        struct handler handler = {.stop_after = 1};
        struct disq_worker *worker = setup_worker(f, fixture_connected_client(f, (struct disq_options){0}),
                                                  &handler, (struct disq_worker_options){0});

        scripted_reply(f->a, rows[i].reply);
        if (rows[i].rc == 0) {
            scripted_reply_job(f->a, 'a', 1);
            scripted_reply(f->a, ":1\r\n");
        }
        assert_int_equal(disq_worker_run(worker), rows[i].rc);
        assert_int_equal(disq_worker_step(worker), rows[i].rc);
        assert_int_equal(handler.count, rows[i].rc == 0);
        disq_worker_free(worker); /* must be freed before its client */
        f->worker = NULL;
    }
}

TEST(no_job_is_handled_after_fatal_error, struct client_fixture *f)
{
    struct handler handler = {0};
    struct disq_worker *worker = setup_worker(f, fixture_connected_client(f, (struct disq_options){0}),
                                              &handler, (struct disq_worker_options){0});

    scripted_reply_job(f->a, 'a', 1);
    scripted_reply(f->a,
                   "-NOAUTH Authentication required.\r\n"
                   "*1\r\n*3\r\n$4\r\nmail\r\n$40\r\n" ID(2) "\r\n$1\r\nx\r\n"); /* second GETJOB's reply */

    assert_int_equal(disq_worker_run(worker), DISQ_NOAUTH);
    assert_int_equal(handler.count, 1);
}

TEST(poll_failure_stops_worker, struct client_fixture *f)
{
    struct handler handler = {0};
    struct disq_worker *worker = setup_worker(f, fixture_connected_client(f, (struct disq_options){0}),
                                              &handler, (struct disq_worker_options){0});

    scripted_fail_wait(f->net, DISQ_NO_MEMORY);

    assert_int_equal(disq_worker_run(worker), DISQ_NO_MEMORY);
    disq_worker_free(worker); /* a GETJOB is still in flight */
    f->worker = NULL;
    assert_int_equal(scripted_open_count(f->net), 0);
}

TEST(failed_ack_is_retried, struct client_fixture *f)
{
    struct handler handler = {.stop_after = 1};
    struct disq_worker *worker = setup_worker(f, fixture_connected_client(f, (struct disq_options){0}),
                                              &handler, (struct disq_worker_options){0});

    scripted_reply_job(f->a, 'a', 1);
    scripted_reply(f->a, "-MISCONF Errors writing to the AOF file: full\r\n");
    scripted_reply(f->a, ":1\r\n");

    assert_int_equal(disq_worker_run(worker), 0);
    assert_string_equal(scripted_requests(f->a), GETJOB(1000, 16) "ACKJOB " ID(1) "|ACKJOB " ID(1) "|");
    assert_int_equal(fixture_elapsed_ms(f), 100);
}

TEST(success_cancels_backoff, struct client_fixture *f)
{
    struct handler handler = {.stop_after = 2};
    struct disq_worker *worker = setup_worker(f, fixture_connected_client(f, (struct disq_options){0}),
                                              &handler, (struct disq_worker_options){0});

    scripted_reply_job(f->a, 'a', 1);
    scripted_reply(f->a, "-MISCONF Errors writing to the AOF file: full\r\n");
    scripted_reply_job(f->a, 'a', 2); /* reply to the GETJOB pipelined after the ACKJOB */
    scripted_reply(f->a, ":2\r\n");

    assert_int_equal(disq_worker_run(worker), 0);
    assert_int_equal(fixture_elapsed_ms(f), 0);
}

TEST(running_worker_retries_ack_indefinitely, struct client_fixture *f)
{
    enum { FAILURES = 5 };
    struct handler handler = {.stop_after = 2};
    struct disq_worker *worker = setup_worker(f, fixture_connected_client(f, (struct disq_options){0}),
                                              &handler, (struct disq_worker_options){.no_heartbeat = true});
    const char *at;
    int acks = 0;

    scripted_reply_job(f->a, 'a', 1);
    for (int i = 0; i < 2 * FAILURES; i++) /* a GETJOB follows each ACKJOB */
        scripted_reply(f->a, "-MISCONF Errors writing to the AOF file: full\r\n");
    scripted_reply(f->a, ":1\r\n");
    scripted_reply_job(f->a, 'a', 2);
    scripted_reply(f->a, ":1\r\n");

    assert_int_equal(disq_worker_run(worker), 0);
    for (at = scripted_requests(f->a); (at = strstr(at, "ACKJOB " ID(1))) != NULL; at++)
        acks++;
    assert_int_equal(acks, FAILURES + 1);
}

TEST(stopping_worker_abandons_failing_acks, struct client_fixture *f)
{
    struct handler handler = {.stop_after = 1};
    struct disq_worker *worker = setup_worker(f, fixture_connected_client(f, (struct disq_options){0}),
                                              &handler, (struct disq_worker_options){0});

    scripted_reply_job(f->a, 'a', 1);
    for (int i = 0; i < 10; i++)
        scripted_reply(f->a, "-MISCONF Errors writing to the AOF file: full\r\n");

    assert_int_equal(disq_worker_run(worker), 0);
    assert_int_equal(fixture_elapsed_ms(f), 1000 + 1500);
    assert_int_equal(disq_worker_get_counts(worker).done, 1);
    assert_int_equal(disq_worker_get_counts(worker).unacked, 0);
    assert_int_equal(disq_worker_get_counts(worker).abandoned, 1);
}

/* The first ACKJOB gets no reply, and all nodes are unreachable from then on. */
TEST(worker_stops_on_time_if_all_nodes_freeze, struct client_fixture *f)
{
    struct handler handler = {.stop_after = 1};
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    struct disq_worker *worker = setup_worker(f, client, &handler, (struct disq_worker_options){0});

    scripted_reply_job(f->a, 'a', 1);
    while (handler.job == NULL)
        assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
    scripted_freeze(f->a);
    scripted_freeze(f->b);
    scripted_freeze(f->c);

    assert_int_equal(disq_worker_run(worker), 0);
    assert_int_equal(fixture_elapsed_ms(f), 1000 + 1500);
}

TEST(stopping_worker_acks_job_after_outage, struct client_fixture *f)
{
    struct handler handler = {.outcomes = {DISQ_JOB_PENDING}};
    struct disq *client = fixture_connected_client(f, (struct disq_options){.connect_attempts = 1});
    struct disq_worker *worker =
        setup_worker(f, client, &handler, (struct disq_worker_options){.no_heartbeat = true});

    scripted_reply_job(f->a, 'a', 1);
    while (handler.job == NULL)
        assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
    scripted_refuse(f->a, false);
    scripted_refuse(f->b, false);
    scripted_refuse(f->c, false);
    while (fixture_elapsed_ms(f) <= 1500) { /* the next backoff lasts until 3100 ms */
        assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
        scripted_advance(f->net, disq_worker_next_deadline(worker) - scripted_now_us(f->net));
    }
    scripted_accept(f->a);
    scripted_clear_requests(f->a);
    scripted_reply(f->a, ":1\r\n");

    disq_worker_stop(worker);
    assert_int_equal(disq_worker_done(worker, handler.job, DISQ_JOB_DONE), 0);
    assert_int_equal(disq_worker_run(worker), 0);
    assert_string_equal(scripted_requests(f->a), "HELLO|ACKJOB " ID(1) "|");
}

/* Stops the waiting worker 3.25 s from now and returns its shutdown time in milliseconds. */
static int64_t measure_stop_ms(struct client_fixture *f, struct disq_worker *worker)
{
    int64_t stop_at_us = scripted_now_us(f->net) + 3250 * MILLISECONDS;

    while (disq_worker_step(worker) == DISQ_AGAIN) {
        int64_t now_us = scripted_now_us(f->net);
        int64_t deadline_us = disq_worker_next_deadline(worker);

        if (now_us <= stop_at_us && deadline_us > stop_at_us)
            disq_worker_stop(worker);
        scripted_advance(f->net, deadline_us - now_us);
    }
    assert_int_equal(disq_worker_step(worker), 0);
    return (scripted_now_us(f->net) - stop_at_us) / 1000;
}

/* Stops the worker between discovery rounds, in a backoff within a round, and while a node is frozen. */
TEST(disconnected_worker_stops_within_poll_ms, struct client_fixture *f)
{
    static const struct disq_options options[] = {
        {.connect_attempts = 1, .backoff_initial_ms = 8000},
        {.connect_timeout_ms = 60000, .backoff_initial_ms = 8000},
        {.connect_timeout_ms = 60000},
    };
    struct handler handler = {0};

    scripted_refuse(f->a, false);
    FOR_EACH_ROW (i, options) {
        struct disq_worker *worker = setup_worker(f, fixture_client(f, options[i]), &handler,
                                                  (struct disq_worker_options){.poll_ms = 500});

        if (i == 2)
            scripted_freeze(f->a);
        assert_in_range(measure_stop_ms(f, worker), 0, 500);
        disq_worker_free(worker);
        f->worker = NULL;
    }
}

/* The blocked GETJOB returns a job 500 ms after disq_worker_stop is called. */
TEST(job_fetched_after_stop_is_requeued, struct client_fixture *f)
{
    struct handler handler = {0};
    struct disq_worker *worker = setup_worker(f, fixture_connected_client(f, (struct disq_options){0}),
                                              &handler, (struct disq_worker_options){0});

    scripted_reply_after(f->a, 500 * MILLISECONDS, "*1\r\n*3\r\n$1\r\nq\r\n$40\r\n" ID(1) "\r\n$1\r\nx\r\n");
    scripted_reply_after(f->a, 200 * MILLISECONDS, ":1\r\n");
    assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
    disq_worker_stop(worker);
    assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
    scripted_advance(f->net, 500 * MILLISECONDS);
    assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
    assert_counts(worker, (struct disq_worker_counts){.held = 1}); /* NACK is pending */

    assert_int_equal(disq_worker_run(worker), 0);
    assert_int_equal(fixture_elapsed_ms(f), 700);
    assert_string_equal(scripted_requests(f->a), GETJOB(1000, 16) "NACK " ID(1) "|");
    assert_int_equal(handler.count, 0);
    assert_counts(worker, (struct disq_worker_counts){0});
}

TEST(job_fetched_after_stop_is_dead_lettered, struct client_fixture *f)
{
    struct handler handler = {0};
    struct disq_worker *worker =
        setup_worker(f, fixture_connected_client(f, (struct disq_options){0}), &handler,
                     (struct disq_worker_options){.max_deliveries = 3, .dead_queue = "dead"});

    /* The job arrives so late that moving it takes longer than the rest of the grace period. */
    scripted_reply_after(f->a, 1700 * MILLISECONDS,
                         "*1\r\n*5\r\n$1\r\nq\r\n$40\r\n" ID(1) "\r\n$1\r\nx\r\n$5\r\nnacks\r\n:3\r\n");
    scripted_reply_after(f->a, 700 * MILLISECONDS, "+" ID(2) "\r\n");
    scripted_reply_after(f->a, 200 * MILLISECONDS, ":1\r\n");
    assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
    disq_worker_stop(worker);

    assert_int_equal(disq_worker_run(worker), 0);
    assert_int_equal(handler.count, 0);
    assert_contains(scripted_requests(f->a), "|ADDJOB dead x 5000 REPLICATE 2|ACKJOB " ID(1) "|");
    assert_counts(worker, (struct disq_worker_counts){.dead = 1});
}

/* The reply has 73 bytes, and its first line is complete after 4. */
TEST(slow_batch_is_allowed_call_timeout, struct client_fixture *f)
{
    static const struct {
        int64_t call_timeout_ms;
        int handled;
    } rows[] = {{6000, 0}, {8000, 1}, {DISQ_NO_TIMEOUT, 1}};

    FOR_EACH_ROW (i, rows) {
        struct handler handler = {.outcomes = {DISQ_JOB_UNACKED}};
        struct disq *client =
            fixture_connected_client(f, (struct disq_options){.call_timeout_ms = rows[i].call_timeout_ms});

        setup_worker(f, client, &handler, (struct disq_worker_options){0});
        scripted_dribble(f->a, 100 * MILLISECONDS, "*1\r\n" JOB(1));
        run_until(f, fixture_elapsed_ms(f) + 9000);
        assert_int_equal(handler.count, rows[i].handled);
        disq_worker_free(f->worker); /* must be freed before its client */
        f->worker = NULL;
    }
}

/* FASTACK may have missed a replica, so the redelivered job gets an ACKJOB. */
TEST(fastack_resumes_after_redelivery, struct client_fixture *f)
{
    struct handler handler = {.stop_after = 2};
    struct disq_worker *worker;

    scripted_set_node_list(f->a, "a a 1 1");
    worker = setup_worker(f, fixture_connected_client(f, (struct disq_options){0}), &handler,
                          (struct disq_worker_options){.max_batch = 1, .fastack = true});
    scripted_reply_job(f->a, 'a', 1);
    scripted_reply(f->a, ":1\r\n");
    scripted_reply_job(f->a, 'a', 1);
    scripted_reply(f->a, ":1\r\n");
    scripted_reply_job(f->a, 'a', 2);
    scripted_reply(f->a, ":1\r\n");

    assert_int_equal(disq_worker_run(worker), 0);
    assert_contains(scripted_requests(f->a), "|FASTACK " ID(1) "|");
    assert_contains(scripted_requests(f->a), "|ACKJOB " ID(1) "|");
    assert_contains(scripted_requests(f->a), "|FASTACK " ID(2) "|");
}

/* Another worker would handle the redelivered job again. */
TEST(stop_does_not_requeue_finished_job, struct client_fixture *f)
{
    struct handler handler = {0};
    struct disq_worker *worker;

    scripted_set_node_list(f->a, "a a 1 1");
    worker = setup_worker(f, fixture_connected_client(f, (struct disq_options){0}), &handler,
                          (struct disq_worker_options){0});
    scripted_reply_job(f->a, 'a', 1);
    scripted_reply(f->a, ":1\r\n");
    scripted_reply_after(f->a, 500 * MILLISECONDS, "*1\r\n" JOB(1));
    scripted_reply(f->a, ":1\r\n");
    run_until(f, 100);
    scripted_clear_requests(f->a);
    disq_worker_stop(worker);

    assert_int_equal(disq_worker_run(worker), 0);
    assert_int_equal(handler.count, 1);
    assert_string_equal(scripted_requests(f->a), "ACKJOB " ID(1) "|");
}

/* The last GETJOB returns a finished job after 1700 ms, and its second acknowledgment keeps failing. */
TEST(late_finished_job_restarts_grace_period_once, struct client_fixture *f)
{
    struct handler handler = {0};
    struct disq_worker *worker;

    scripted_set_node_list(f->a, "a a 1 1");
    worker = setup_worker(f, fixture_connected_client(f, (struct disq_options){0}), &handler,
                          (struct disq_worker_options){0});
    scripted_reply_job(f->a, 'a', 1);
    scripted_reply(f->a, ":1\r\n");
    scripted_reply_after(f->a, 1700 * MILLISECONDS, "*1\r\n" JOB(1));
    for (int i = 0; i < 10; i++)
        scripted_reply(f->a, "-MISCONF Errors writing to the AOF file: full\r\n");
    while (handler.count == 0)
        assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
    disq_worker_stop(worker);

    assert_int_equal(disq_worker_run(worker), 0);
    assert_int_equal(fixture_elapsed_ms(f), 1700 + 1500);
    assert_int_equal(handler.count, 1);
    assert_int_equal(disq_worker_get_counts(worker).abandoned, 1);
}

static int connect_only_once(void *ctx, const char *address)
{
    return scripted_open_count(ctx) == 0 ? scripted_env(ctx)->connect(ctx, address) : DISQ_REFUSED;
}

TEST(dead_letter_uses_main_connection_if_another_is_refused, struct client_fixture *f)
{
    struct handler handler = {.outcomes = {DISQ_JOB_DEAD}, .stop_after = 1};
    struct disq_env env = *scripted_env(f->net);

    env.connect = connect_only_once;
    f->client = disq_new(&(struct disq_options){.nodes = "a:1", .env = &env});
    setup_worker(f, f->client, &handler, (struct disq_worker_options){.dead_queue = "dead"});
    scripted_reply_job(f->a, 'a', 1);
    scripted_reply(f->a, "+" ID(2) "\r\n");
    scripted_reply(f->a, ":1\r\n");

    assert_int_equal(disq_worker_run(f->worker), 0);
    assert_counts(f->worker, (struct disq_worker_counts){.dead = 1});
}

/* The worker reads from b, and its idle connection to a does not reveal that the host is gone. */
TEST(unreachable_home_node_is_replaced_after_dead_letter, struct client_fixture *f)
{
    struct handler handler = {.outcomes = {DISQ_JOB_UNACKED, DISQ_JOB_DEAD}, .last = 1, .stop_after = 3};
    struct disq *client =
        fixture_connected_client(f, (struct disq_options){.count_origins = true, .move_min_jobs = 1});

    setup_worker(f, client, &handler, (struct disq_worker_options){.max_batch = 1, .dead_queue = "dead"});
    scripted_reply_job(f->a, 'b', 1);
    scripted_reply_job(f->b, 'b', 2);
    scripted_unreachable(f->a); /* the first dead letter */
    scripted_reply_job(f->b, 'b', 3);
    scripted_reply(f->b, "+" ID(4) "\r\n");
    scripted_reply(f->b, ":1\r\n");

    assert_int_equal(disq_worker_run(f->worker), 0);
    assert_contains(f->events, "moved a:1 b:1 refused");
    assert_counts(f->worker, (struct disq_worker_counts){.unacked = 2, .abandoned = 1, .dead = 1});
    assert_int_equal(fixture_elapsed_ms(f), 0);
}

TEST(endless_reply_does_not_block_stop, struct client_fixture *f)
{
    static const int64_t reply_ms = 100 + 750; /* GETJOB timeout plus half of the grace period */
    struct handler handler = {0};
    struct disq_worker *worker = setup_worker(f, fixture_connected_client(f, (struct disq_options){0}),
                                              &handler, (struct disq_worker_options){.poll_ms = 100});

    scripted_reply(f->a, "$1000000000\r\n");
    scripted_flood(f->a, "x");
    assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
    disq_worker_stop(worker);

    assert_int_equal(disq_worker_run(worker), 0);
    assert_in_range(fixture_elapsed_ms(f), reply_ms, reply_ms + 130); /* allow one more batch of 1 ms reads */
}

TEST(immediate_empty_reply_delays_next_getjob, struct client_fixture *f)
{
    struct handler handler = {.stop_after = 1};
    struct disq_worker *worker = setup_worker(f, fixture_connected_client(f, (struct disq_options){0}),
                                              &handler, (struct disq_worker_options){0});

    for (int i = 0; i < 5; i++)
        scripted_reply(f->a, i % 2 == 0 ? "*-1\r\n" : "*0\r\n");
    scripted_reply_job(f->a, 'a', 1);
    scripted_reply(f->a, ":1\r\n");

    assert_int_equal(disq_worker_run(worker), 0);
    assert_int_equal(fixture_elapsed_ms(f), 500);
}

/* A blocked GETJOB delays ACKJOB and WORKING, so it must time out by the next heartbeat. */
TEST(getjob_times_out_by_next_heartbeat, struct client_fixture *f)
{
    static const struct {
        int64_t poll_ms;
        const char *requests;
    } rows[] = {
        {0, GETJOB(1000, 1) GETJOB(500, 1)},
        {50, GETJOB(50, 1) GETJOB(50, 1)},
    };

    FOR_EACH_ROW (i, rows) {
        struct handler handler = {.outcomes = {DISQ_JOB_PENDING}};
        struct disq_worker *worker = setup_worker(
            f, fixture_connected_client(f, (struct disq_options){0}), &handler,
            (struct disq_worker_options){.max_batch = 1, .max_in_flight = 3, .poll_ms = rows[i].poll_ms});

        scripted_reply_job(f->a, 'a', 1);
        for (int step = 0; step < 4; step++)
            assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
        assert_int_equal(handler.count, 1);
        assert_string_equal(scripted_requests(f->a), rows[i].requests);
        disq_worker_free(worker); /* must be freed before its client */
        f->worker = NULL;
    }
}

/* Like a real clock, this one advances between any two readings. */
static int64_t read_running_clock(void *ctx)
{
    scripted_advance(ctx, 2 * MILLISECONDS);
    return scripted_now_us(ctx);
}

/* The worker sends an ACKJOB and a NACK just before GETJOB, while a third job's heartbeat is about to become
 * due. The loop moves that step across the time of the heartbeat. */
TEST(getjob_has_timeout_if_heartbeat_becomes_due_during_step, struct client_fixture *f)
{
    struct disq_env env = *scripted_env(f->net);

    env.now_us = read_running_clock;
    for (int64_t delay_ms = 470; delay_ms <= 500; delay_ms++) {
        struct handler handler = {.outcomes = {DISQ_JOB_PENDING}};
        const struct disq_job *jobs[3];
        char reply[512];
        char *end = reply + sprintf(reply, "*3\r\n");

        for (int i = 0; i < 3; i++)
            end += sprintf(end, "*3\r\n$1\r\nq\r\n$40\r\n%s\r\n$1\r\nx\r\n", scripted_job_id(f->net, 'a', i));
        scripted_reply(f->a, reply);
        f->client = disq_new(&(struct disq_options){.nodes = "a:1", .env = &env});
        setup_worker(f, f->client, &handler, (struct disq_worker_options){.max_in_flight = 3});
        for (int step = 0; step < 10; step++) {
            assert_int_equal(disq_worker_step(f->worker), DISQ_AGAIN);
            if (handler.count > 0)
                jobs[handler.count - 1] = handler.job;
            if (handler.count == 3)
                break;
        }
        assert_int_equal(handler.count, 3);

        scripted_clear_requests(f->a);
        scripted_advance(f->net, delay_ms * MILLISECONDS);
        assert_int_equal(disq_worker_done(f->worker, jobs[0], DISQ_JOB_DONE), 0);
        disq_worker_retry(f->worker, jobs[1], 0);
        assert_int_equal(disq_worker_step(f->worker), DISQ_AGAIN);
        assert_contains(scripted_requests(f->a), "GETJOB TIMEOUT ");

        disq_worker_free(f->worker);
        disq_free(f->client);
        f->worker = NULL;
        f->client = NULL;
    }
}

TEST(job_stays_unacked_if_nack_or_dead_lettering_fails, struct client_fixture *f)
{
    struct handler handler = {.outcomes = {DISQ_JOB_FAILED}, .stop_after = 1};
    struct disq_worker *worker =
        setup_worker(f, fixture_connected_client(f, (struct disq_options){0}), &handler,
                     (struct disq_worker_options){.max_batch = 1, .max_deliveries = 3, .dead_queue = "dead"});

    scripted_reply(f->a, "*1\r\n*5\r\n$1\r\nq\r\n$40\r\n" ID(1) "\r\n$1\r\nx\r\n$5\r\nnacks\r\n:3\r\n");
    scripted_reply(f->a, "-PAUSED Queue paused in input, try later\r\n");
    scripted_reply_job(f->a, 'a', 2);
    scripted_reply(f->a, "-OOM command not allowed\r\n");

    assert_int_equal(disq_worker_run(worker), 0);
    assert_int_equal(disq_worker_get_counts(worker).unacked, 2);
    assert_int_equal(disq_worker_get_counts(worker).abandoned, 2);
    assert_not_contains(scripted_requests(f->a), "ACKJOB");
}

/* Steps the worker until it awaits no reply and has nothing due. Returns the microseconds until its next
 * deadline, or DISQ_NEVER. */
static int64_t run_until_idle(struct client_fixture *f)
{
    enum { STEPS_MAX = 1000 };
    const struct disq_env *env = scripted_env(f->net);

    for (int step = 0;; step++) {
        struct disq_ready ready[3];
        size_t count;
        int64_t deadline_us;

        assert_true(step < STEPS_MAX);
        assert_int_equal(disq_worker_step(f->worker), DISQ_AGAIN);
        deadline_us = disq_worker_next_deadline(f->worker);
        count = disq_poll_handles(f->client, ready, ARRAY_LEN(ready));

        if (count > 0)
            env->wait(env->ctx, ready, count, deadline_us);
        else if (deadline_us > scripted_now_us(f->net))
            return deadline_us != DISQ_NEVER ? deadline_us - scripted_now_us(f->net) : DISQ_NEVER;
    }
}

TEST(heartbeat_interval_is_half_of_retry, struct client_fixture *f)
{
    static const char *const last[] = {":0\r\n", ":9223372036854775807\r\n"}; /* RETRY of 0 or INT64_MAX */

    FOR_EACH_ROW (i, last) {
        struct handler handler = {.outcomes = {DISQ_JOB_PENDING}};

        setup_worker(f, fixture_connected_client(f, (struct disq_options){0}), &handler,
                     (struct disq_worker_options){.max_in_flight = 1});
        scripted_reply_job(f->a, 'a', 1);
        scripted_reply(f->a, ":6\r\n");
        scripted_reply(f->a, last[i]);

        assert_int_equal(run_until_idle(f), 500 * MILLISECONDS);
        scripted_advance(f->net, 500 * MILLISECONDS);
        assert_int_equal(run_until_idle(f), 3 * SECONDS);
        scripted_advance(f->net, 3 * SECONDS);
        assert_int_equal(run_until_idle(f), DISQ_NEVER);
        disq_worker_free(f->worker); /* must be freed before its client */
        f->worker = NULL;
    }
}

TEST(heartbeat_interval_starts_when_working_is_sent, struct client_fixture *f)
{
    struct handler handler = {.outcomes = {DISQ_JOB_PENDING}};

    setup_worker(f, fixture_connected_client(f, (struct disq_options){0}), &handler,
                 (struct disq_worker_options){.max_in_flight = 1});
    scripted_reply_job(f->a, 'a', 1);
    scripted_reply_after(f->a, 2 * SECONDS, ":6\r\n");
    run_until(f, 3000);

    assert_int_equal(disq_worker_next_deadline(f->worker), SCRIPTED_START_US + 3500 * MILLISECONDS);
}

/* If the NACK was executed, a resent WORKING would dequeue the job again for its whole retry time. */
TEST(heartbeat_is_not_resent_after_nack, struct client_fixture *f)
{
    struct handler handler = {.outcomes = {DISQ_JOB_PENDING}};
    struct disq_worker *worker = setup_worker(f, fixture_connected_client(f, (struct disq_options){0}),
                                              &handler, (struct disq_worker_options){.max_in_flight = 1});
    const char *nack;

    scripted_reply_job(f->a, 'a', 1);
    for (int i = 0; i < 10 && strstr(scripted_requests(f->a), "WORKING") == NULL; i++) {
        scripted_advance(f->net, 100 * MILLISECONDS);
        assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
    }
    disq_worker_retry(worker, handler.job, 0);
    assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
    assert_contains(scripted_requests(f->a), "WORKING " ID(1) "|NACK " ID(1) "|");

    scripted_close_all(f->a);
    for (int i = 0; i < 10; i++) {
        scripted_advance(f->net, 100 * MILLISECONDS);
        assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
    }
    nack = strstr(scripted_requests(f->a), "NACK");
    assert_contains(nack, "HELLO|");
    assert_not_contains(nack, "WORKING");
}

TEST(heartbeats_end_after_toolate, struct client_fixture *f)
{
    struct handler handler = {.outcomes = {DISQ_JOB_PENDING}};
    struct disq_worker *worker = setup_worker(f, fixture_connected_client(f, (struct disq_options){0}),
                                              &handler, (struct disq_worker_options){.max_in_flight = 1});

    scripted_reply_job(f->a, 'a', 1);
    scripted_reply(f->a, ":6\r\n");
    scripted_reply(f->a, "-TOOLATE Half of job TTL already elapsed\r\n");
    for (int i = 0; i < 20; i++) {
        assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
        scripted_advance(f->net, 500 * MILLISECONDS);
    }

    assert_string_equal(scripted_requests(f->a), GETJOB(1000, 1) "WORKING " ID(1) "|WORKING " ID(1) "|");
    assert_int_equal(disq_worker_next_deadline(worker), DISQ_NEVER);
}

/* The replies to the second GETJOB and the pipelined WORKING arrive together. */
TEST(rejected_heartbeat_does_not_delay_getjob, struct client_fixture *f)
{
    struct handler handler = {.outcomes = {DISQ_JOB_PENDING}};
    struct disq_worker *worker =
        setup_worker(f, fixture_connected_client(f, (struct disq_options){0}), &handler,
                     (struct disq_worker_options){.max_in_flight = 2, .max_batch = 1});

    scripted_reply_job(f->a, 'a', 1);
    scripted_reply_after(f->a, 600 * MILLISECONDS, "*-1\r\n-TOOLATE Half of job TTL already elapsed\r\n");
    for (int i = 0; i < 3; i++) {
        for (int step = 0; step < 3; step++)
            assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
        scripted_advance(f->net, i == 0 ? 500 * MILLISECONDS : 100 * MILLISECONDS);
    }

    assert_string_equal(scripted_requests(f->a),
                        GETJOB(1000, 1) GETJOB(500, 1) "WORKING " ID(1) "|" GETJOB(500, 1));
    assert_counts(worker, (struct disq_worker_counts){.heartbeats = 1, .held = 1});
}

/* The WORKING call fails after four attempts, each of which ends in a connection reset. */
TEST(heartbeat_is_retried_after_connection_resets, struct client_fixture *f)
{
    struct handler handler = {.outcomes = {DISQ_JOB_PENDING}};

    setup_worker(f, fixture_connected_client(f, (struct disq_options){0}), &handler,
                 (struct disq_worker_options){.max_in_flight = 1});
    scripted_reply_job(f->a, 'a', 1);
    for (int i = 0; i < 4; i++)
        scripted_reset(f->a);
    scripted_reply(f->a, ":300\r\n");

    assert_int_equal(run_until_idle(f), 500 * MILLISECONDS);
    scripted_advance(f->net, 500 * MILLISECONDS);
    assert_int_equal(run_until_idle(f), 100 * MILLISECONDS);
    scripted_advance(f->net, 100 * MILLISECONDS);
    assert_int_equal(run_until_idle(f), 150 * SECONDS);
    assert_counts(f->worker, (struct disq_worker_counts){.heartbeats = 2, .held = 1});
}

TEST(late_working_reply_does_not_affect_other_jobs, struct client_fixture *f)
{
    struct handler handler = {.outcomes = {DISQ_JOB_PENDING}};
    struct disq_worker *worker =
        setup_worker(f, fixture_connected_client(f, (struct disq_options){0}), &handler,
                     (struct disq_worker_options){.max_in_flight = 2, .max_batch = 1});

    scripted_reply_job(f->a, 'a', 1);
    scripted_reply_after(f->a, 600 * MILLISECONDS, "*1\r\n*3\r\n$1\r\nq\r\n$40\r\n" ID(2) "\r\n$1\r\nx\r\n");
    scripted_reply_after(f->a, 200 * MILLISECONDS, ":600\r\n"); /* the reply to WORKING for the first job */
    while (disq_worker_get_counts(worker).heartbeats == 0) {
        assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
        scripted_advance(f->net, 50 * MILLISECONDS);
    }
    assert_int_equal(disq_worker_done(worker, handler.job, DISQ_JOB_UNACKED), 0);
    while (fixture_elapsed_ms(f) < 1200) {
        assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
        scripted_advance(f->net, 50 * MILLISECONDS);
    }

    assert_int_equal(handler.count, 2);
    assert_contains(scripted_requests(f->a), "WORKING " ID(2) "|");
    assert_int_equal(disq_worker_get_counts(worker).held, 1);
}

TEST(surplus_jobs_are_not_handled, struct client_fixture *f)
{
    struct handler handler = {.stop_after = 3};
    struct disq_worker *worker =
        setup_worker(f, fixture_connected_client(f, (struct disq_options){0}), &handler,
                     (struct disq_worker_options){.max_batch = 1, .max_delayed = 1});

    scripted_reply(f->a, "*4\r\n" JOB(1) JOB(2) JOB(3) JOB(4)); /* the worker has three slots */
    scripted_reply(f->a, ":1\r\n");

    assert_int_equal(disq_worker_run(worker), 0);
    assert_int_equal(handler.count, 3);
    assert_not_contains(scripted_requests(f->a), ID(4));
}

TEST(rejects_invalid_options, struct client_fixture *f)
{
    const struct disq_bytes none = {NULL, 1}, one = {"q", 1};
    const struct disq_worker_options invalid[] = {
        {.handler = handle},
        {.queue = "q"},
        {.queue = "q", .handler = handle, .max_batch = -1},
        {.queue = "q", .handler = handle, .max_batch = INT32_MAX},
        {.queue = "q", .handler = handle, .max_in_flight = -1},
        {.queue = "q", .handler = handle, .max_in_flight = INT64_MAX},
        {.queue = "q", .handler = handle, .max_delayed = -1},
        {.queue = "q", .handler = handle, .poll_ms = -1},
        {.queue = "q", .handler = handle, .stop_grace_ms = -1},
        {.queue = "q", .handler = handle, .dead_options = {.replicate = -1}},
        {.queue = "q", .handler = handle, .dead_options = {.at_most_once = true, .retry_s = 1}},
        {.queue = "q", .handler = handle, .max_deliveries = 1},
        {.queue = "q", .handler = handle, .max_deliveries = -1, .dead_queue = "d"},
        {.queue = "p",
         .handler = handle,
         .max_deliveries = 1,
         .dead_queue = "q",
         .queues = &one,
         .queue_count = 1},
        {.handler = handle, .queues = &none, .queue_count = 1},
        {.handler = handle, .queue_count = 1},
        {.queue = "q", .handler = handle, .queues = &none, .queue_count = 1},
    };
    struct disq *client = fixture_client(f, (struct disq_options){0});

    FOR_EACH_ROW (i, invalid)
        assert_null(disq_worker_new(client, &invalid[i]));
    f->worker = disq_worker_new(
        client, &(struct disq_worker_options){.handler = handle, .queues = &one, .queue_count = 1});
    assert_non_null(f->worker); /* `queue` is optional if `queues` is set */
    assert_null(disq_worker_new(client, NULL));
    assert_contains(disq_error_text(client), "handle");
    assert_null(disq_worker_new(NULL, &(struct disq_worker_options){.queue = "q", .handler = handle}));
    disq_worker_free(NULL);
}

TEST_WITH(max_pending_does_not_delay_heartbeats, setup, teardown, struct fixture *f)
{
    disq_free(f->client);
    f->client = disq_new(&(struct disq_options){.nodes = "A", .env = &f->lab->env, .max_pending = 1});
    for (int i = 0; i < 3; i++)
        add_job(f, "x", (struct disq_addjob_options){.retry_s = 10});
    f->handler.duration_us = 600 * MILLISECONDS;
    f->handler.stop_after = 3;

    assert_int_equal(disq_worker_run(new_worker(f, (struct disq_worker_options){0})), 0);
    assert_int_equal(disq_worker_get_counts(f->worker).heartbeats, 3); /* all sent at 500 ms */
    assert_int_equal(registered_jobs(f), 0);
}

TEST_WITH(pending_limit_applies_to_application_calls, setup, teardown, struct fixture *f)
{
    disq_free(f->client);
    f->client = disq_new(&(struct disq_options){.nodes = "A", .env = &f->lab->env, .max_pending = 1});
    assert_int_equal(disq_ping_start(f->client), 0);
    assert_int_equal(disq_ping_start(f->client), DISQ_BACKLOG_FULL);
    disq_wait(f->client);
    assert_int_equal(disq_finish(f->client), 0);

    new_worker(f, (struct disq_worker_options){0});
    assert_int_equal(disq_worker_step(f->worker), DISQ_AGAIN);
    assert_int_equal(disq_pending(f->client), 1); /* the worker's GETJOB */
    assert_int_equal(disq_ping(f->client), 0);
    disq_worker_free(f->worker);
    f->worker = NULL;

    assert_int_equal(disq_ping_start(f->client), 0);
    assert_int_equal(disq_ping_start(f->client), DISQ_BACKLOG_FULL);
}

/* ---- Order of the queues ---- */

/* Runs a worker with one queue for each letter of `names`, and asserts which queues its first jobs come from.
 * Only the queues a, b and c have a backlog. */
static void assert_served(struct fixture *f, const char *names, struct disq_worker_options options,
                          const char *expected)
{
    static const char *const backlogs[] = {"a", "b", "c"};
    int job_count = (int)(strlen(expected) / strlen("a|"));
    struct disq_bytes queues[8];

    for (size_t i = 0; i < ARRAY_LEN(backlogs); i++) {
        for (int job = 0; job < job_count; job++)
            assert_int_equal(disq_addjob(f->client, backlogs[i], backlogs[i], 1, NULL, NULL), 0);
    }

    options.queues = queues;
    options.queue_count = strlen(names);
    for (size_t i = 0; i < options.queue_count; i++)
        queues[i] = (struct disq_bytes){&names[i], 1};
    options.handler = handle;
    options.ctx = &f->handler;
    f->worker = disq_worker_new(f->client, &options);

    run_until_handled(f, job_count);
    assert_string_equal(f->handler.bodies, expected);
}

TEST_WITH(queues_take_turns_if_batch_is_too_small, setup, teardown, struct fixture *f)
{
    assert_served(f, "abc", (struct disq_worker_options){.max_batch = 2}, "a|b|c|a|b|c|a|b|");
}

TEST_WITH(queues_take_turns_if_pending_jobs_leave_one_slot, setup, teardown, struct fixture *f)
{
    f->handler = (struct handler){.outcomes = {DISQ_JOB_PENDING, DISQ_JOB_DONE}, .last = 1};
    assert_served(f, "ab", (struct disq_worker_options){.max_in_flight = 2}, "a|b|a|b|a|b|");
}

TEST_WITH(empty_queues_do_not_skew_turns, setup, teardown, struct fixture *f)
{
    assert_served(f, "xyabz", (struct disq_worker_options){.max_in_flight = 1}, "a|b|a|b|");
}

TEST_WITH(repeated_queue_does_not_starve_later_ones, setup, teardown, struct fixture *f)
{
    assert_served(f, "aab", (struct disq_worker_options){.max_in_flight = 1}, "a|a|b|a|a|b|");
}

/* Queue x is empty, so each batch ends with a second job from a. */
TEST_WITH(order_is_kept_if_batch_reaches_every_queue, setup, teardown, struct fixture *f)
{
    assert_served(f, "abx", (struct disq_worker_options){.max_batch = 3}, "a|b|a|a|b|a|");
}

TEST_WITH(max_batch_of_one_serves_queues_by_priority, setup, teardown, struct fixture *f)
{
    assert_served(f, "ab", (struct disq_worker_options){.max_batch = 1}, "a|a|a|");
}

/* Runs a worker for the queues mail, q and sms. Its first GETJOB returns a full batch from q, which rotates
 * the queues, and its second gets `reply`. Asserts how the third lists the queues. */
static void assert_order_after_reply(struct client_fixture *f, const char *reply, const char *expected)
{
    const struct disq_bytes queues[] = {{"q", 1}, {"sms", 3}};
    struct handler handler = {.outcomes = {DISQ_JOB_UNACKED}};
    char requests[256];

    setup_worker(f, fixture_connected_client(f, (struct disq_options){0}), &handler,
                 (struct disq_worker_options){.queues = queues, .queue_count = 2, .max_batch = 2});
    scripted_reply(f->a, "*2\r\n" JOB(1) JOB(2));
    scripted_reply(f->a, reply);
    run_until(f, 500);

    snprintf(requests, sizeof(requests), "FROM sms mail q|GETJOB TIMEOUT 1000 COUNT 2 WITHCOUNTERS FROM %s|",
             expected);
    assert_contains(scripted_requests(f->a), requests);
}

TEST(queue_is_not_mistaken_for_prefix_of_its_name, struct client_fixture *f)
{
    const struct disq_bytes longer = {"mail2", 5};
    struct handler handler = {.outcomes = {DISQ_JOB_UNACKED}};

    setup_worker(f, fixture_connected_client(f, (struct disq_options){0}), &handler,
                 (struct disq_worker_options){.queues = &longer, .queue_count = 1, .max_in_flight = 1});
    scripted_reply(f->a, "*1\r\n*3\r\n$5\r\nmail2\r\n$40\r\n" ID(1) "\r\n$1\r\nx\r\n");
    run_until(f, 500);

    assert_contains(scripted_requests(f->a), "|GETJOB TIMEOUT 1000 COUNT 1 WITHCOUNTERS FROM mail mail2|");
}

TEST(partial_batch_restores_order_of_queues, struct client_fixture *f)
{
    assert_order_after_reply(f, "*1\r\n" JOB(3), "mail q sms");
}

TEST(failed_getjob_does_not_cost_queue_its_turn, struct client_fixture *f)
{
    assert_order_after_reply(f, "-LOADING not yet\r\n", "sms mail q");
}

/* ---- First heartbeats after a slow job ---- */

enum { FAST_JOB_US = 500000, SLOW_JOB_US = FAST_JOB_US + 1 };

/* Creates a worker that fetches one job at a time from a backlog, and leaves each job pending. */
static void new_pending_worker(struct fixture *f, struct disq_worker_options options)
{
    for (int i = 0; i < 5; i++)
        add_job(f, "x", (struct disq_addjob_options){0});
    f->handler.outcomes[0] = DISQ_JOB_PENDING;
    options.max_batch = 1;
    new_worker(f, options);
}

static const struct disq_job *start_next_job(struct fixture *f)
{
    run_until_handled(f, f->handler.count + 1);
    return f->handler.job;
}

/* The worker is not stepped during the delay, so the job ends without a heartbeat of its own. */
static void end_job_after(struct fixture *f, const struct disq_job *job, int64_t delay_us)
{
    mockd_advance(f->lab->cluster, delay_us);
    assert_int_equal(disq_worker_done(f->worker, job, DISQ_JOB_DONE), 0);
}

/* Starts the next job, and returns the number of heartbeats that the worker sent on the way. */
static int64_t count_heartbeats_until_next_job(struct fixture *f)
{
    int64_t earlier = disq_worker_get_counts(f->worker).heartbeats;

    start_next_job(f);
    return disq_worker_get_counts(f->worker).heartbeats - earlier;
}

TEST_WITH(slow_pending_job_expedites_heartbeats, setup, teardown, struct fixture *f)
{
    new_pending_worker(f, (struct disq_worker_options){0});
    end_job_after(f, start_next_job(f), SLOW_JOB_US);

    assert_int_equal(count_heartbeats_until_next_job(f), 1);
}

TEST_WITH(slow_job_that_is_retried_expedites_heartbeats, setup, teardown, struct fixture *f)
{
    new_pending_worker(f, (struct disq_worker_options){0});
    start_next_job(f);
    mockd_advance(f->lab->cluster, SLOW_JOB_US);
    disq_worker_retry(f->worker, f->handler.job, 60);

    assert_int_equal(count_heartbeats_until_next_job(f), 2); /* the delayed job's and the new job's */
}

TEST_WITH(slow_handler_expedites_heartbeats_while_its_job_is_pending, setup, teardown, struct fixture *f)
{
    new_pending_worker(f, (struct disq_worker_options){.max_in_flight = 2});
    f->handler.blocking_us = SLOW_JOB_US;
    start_next_job(f);
    f->handler.blocking_us = 0;

    assert_int_equal(count_heartbeats_until_next_job(f), 1);
}

TEST_WITH(slow_job_does_not_override_no_heartbeat, setup, teardown, struct fixture *f)
{
    new_pending_worker(f, (struct disq_worker_options){.no_heartbeat = true});
    end_job_after(f, start_next_job(f), SLOW_JOB_US);

    assert_int_equal(count_heartbeats_until_next_job(f), 0);
}

TEST_WITH(heartbeats_are_expedited_until_slots_are_refilled, setup, teardown, struct fixture *f)
{
    const struct disq_job *first;

    new_pending_worker(f, (struct disq_worker_options){.max_in_flight = 2});
    first = start_next_job(f);
    end_job_after(f, start_next_job(f), SLOW_JOB_US);
    end_job_after(f, first, 0);

    assert_int_equal(count_heartbeats_until_next_job(f), 1);
    assert_int_equal(count_heartbeats_until_next_job(f), 1);
}

TEST_WITH(fast_pending_job_ends_expedited_heartbeats, setup, teardown, struct fixture *f)
{
    new_pending_worker(f, (struct disq_worker_options){0});
    end_job_after(f, start_next_job(f), SLOW_JOB_US);
    end_job_after(f, start_next_job(f), FAST_JOB_US);

    assert_int_equal(count_heartbeats_until_next_job(f), 0);
}

TEST_WITH(next_batch_is_expedited_even_if_fast_job_ends_first, setup, teardown, struct fixture *f)
{
    const struct disq_job *slow;
    const struct disq_job *fast;

    new_pending_worker(f, (struct disq_worker_options){.max_in_flight = 2});
    slow = start_next_job(f);
    mockd_advance(f->lab->cluster, FAST_JOB_US / 2);
    fast = start_next_job(f);
    end_job_after(f, slow, FAST_JOB_US);
    end_job_after(f, fast, 0);

    assert_int_equal(count_heartbeats_until_next_job(f), 1);
    assert_int_equal(count_heartbeats_until_next_job(f), 0);
}

/* The second job exceeds max_deliveries, so its batch never reaches the handler. */
TEST_WITH(unhandled_batch_does_not_end_expedited_heartbeats, setup, teardown, struct fixture *f)
{
    char id[DISQ_ID_LEN + 1];

    add_job(f, "x", (struct disq_addjob_options){0});
    assert_int_equal(disq_addjob(f->client, "mail", "y", 1, NULL, id), 0);
    assert_int_equal(disq_dequeue(f->client, (const char *[]){id}, 1, NULL), 0);
    assert_int_equal(disq_nack(f->client, (const char *[]){id}, 1, NULL), 0);
    add_job(f, "z", (struct disq_addjob_options){0});
    f->handler.blocking_us = SLOW_JOB_US;
    new_worker(f, (struct disq_worker_options){.max_batch = 1, .max_deliveries = 1, .dead_queue = "dead"});
    start_next_job(f);

    assert_int_equal(count_heartbeats_until_next_job(f), 2); /* for y and z */
    assert_string_equal(f->handler.bodies, "x|z|");
}

/* ---- Rejected heartbeats ---- */

#define WORKING  "WORKING " ID(1) "|"
#define NACK     "NACK " ID(1) "|"
#define RETRY_16 ":16\r\n" /* successful reply to WORKING, after which the next one is due in 8 s */
#define NOJOB    "-NOJOB Job not known in the context of this node.\r\n"
#define MISCONF  "-MISCONF Errors writing to the AOF file: full\r\n"

/* Starts a worker that fetches one job from node a and leaves it pending, and then clears a's request log.
 * The worker has no room for another job, so it sends nothing but heartbeats. */
static const struct disq_job *hold_one_job(struct client_fixture *f)
{
    static struct handler handler;

    handler = (struct handler){.outcomes = {DISQ_JOB_PENDING}};
    setup_worker(f, fixture_connected_client(f, (struct disq_options){0}), &handler,
                 (struct disq_worker_options){.max_in_flight = 1});
    scripted_reply_job(f->a, 'a', 1);
    run_until_idle(f);
    scripted_clear_requests(f->a);
    return handler.job;
}

/* Runs the next heartbeat and any search that it starts. Returns the time until the following heartbeat. */
static int64_t run_heartbeat(struct client_fixture *f)
{
    int64_t due_in_us = run_until_idle(f);

    assert_int_not_equal(due_in_us, DISQ_NEVER);
    scripted_advance(f->net, due_in_us);
    return run_until_idle(f);
}

/* Makes the worker send NACK for the job, without waiting for the reply. */
static void send_nack(struct client_fixture *f, const struct disq_job *job)
{
    disq_worker_retry(f->worker, job, 0);
    run_until(f, fixture_elapsed_ms(f) + 1);
}

/* The cap bounds the traffic: a job whose heartbeats always fail costs as much as a healthy one. */
TEST(rejection_pause_doubles_up_to_half_of_retry, struct client_fixture *f)
{
    static const int64_t pauses_s[] = {1, 2, 4, 8, 8};

    hold_one_job(f);
    scripted_reply(f->a, RETRY_16);
    run_heartbeat(f);

    FOR_EACH_ROW (i, pauses_s) {
        scripted_reply(f->a, MISCONF);
        assert_int_equal(run_heartbeat(f), pauses_s[i] * SECONDS);
    }
}

TEST(rejection_pause_has_no_cap_while_retry_is_unknown, struct client_fixture *f)
{
    hold_one_job(f);

    for (int64_t pause_us = 62500; pause_us < HOUR_MS * MILLISECONDS; pause_us *= 2) {
        scripted_reply(f->a, MISCONF);
        assert_int_equal(run_heartbeat(f), pause_us);
    }
}

TEST(successful_heartbeat_resets_rejection_pause, struct client_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, MISCONF);
    run_heartbeat(f);
    scripted_reply(f->a, RETRY_16);
    run_heartbeat(f);

    scripted_reply(f->a, MISCONF);
    assert_int_equal(run_heartbeat(f), 1 * SECONDS);
}

TEST(error_other_than_nojob_starts_no_search, struct client_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, MISCONF);

    run_heartbeat(f);
    assert_string_equal(scripted_dials(f->net), "0.000 a:1|");
}

TEST(failed_search_asks_each_node_once_and_is_not_repeated, struct client_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, NOJOB);
    scripted_reply(f->b, NOJOB);
    scripted_reply(f->c, NOJOB);
    scripted_reply(f->a, NOJOB);

    assert_int_equal(run_heartbeat(f), 62500);
    assert_int_equal(run_heartbeat(f), 2 * 62500);
    assert_string_equal(scripted_requests(f->a), WORKING WORKING);
    assert_string_equal(scripted_requests(f->b), "HELLO|" WORKING);
    assert_string_equal(scripted_requests(f->c), "HELLO|" WORKING);
}

TEST(successful_heartbeat_allows_another_search, struct client_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, NOJOB);
    scripted_reply(f->b, NOJOB);
    scripted_reply(f->c, NOJOB);
    run_heartbeat(f);
    scripted_reply(f->a, RETRY_16);
    run_heartbeat(f);

    scripted_reply(f->a, NOJOB);
    scripted_reply(f->b, RETRY_16);
    assert_int_equal(run_heartbeat(f), 8 * SECONDS);
}

TEST(later_commands_go_to_node_that_confirms_job, struct client_fixture *f)
{
    const struct disq_job *job = hold_one_job(f);

    scripted_reply(f->a, NOJOB);
    scripted_reply(f->b, RETRY_16);
    run_heartbeat(f);

    scripted_reply(f->b, RETRY_16);
    run_heartbeat(f);
    send_nack(f, job);
    assert_string_equal(scripted_requests(f->b), "HELLO|" WORKING WORKING NACK);
    assert_string_equal(scripted_requests(f->c), "");
}

/* Node b refuses the connection, so its WORKING is redirected to the home node, a. */
TEST(later_commands_go_to_node_that_confirms_redirected_request, struct client_fixture *f)
{
    const struct disq_job *job = hold_one_job(f);

    scripted_reply(f->a, NOJOB);
    scripted_refuse(f->b, false);
    scripted_reply(f->a, RETRY_16);
    run_heartbeat(f);

    scripted_accept(f->b);
    run_until(f, 5000); /* lets b's reconnect backoff expire */
    send_nack(f, job);
    assert_contains(scripted_requests(f->a), NACK);
}

TEST(nack_during_search_goes_to_delivering_node, struct client_fixture *f)
{
    const struct disq_job *job = hold_one_job(f);

    scripted_reply(f->a, NOJOB);
    scripted_no_reply(f->b);
    run_until(f, 1000);
    assert_string_equal(scripted_requests(f->b), "HELLO|" WORKING);

    send_nack(f, job);
    assert_contains(scripted_requests(f->a), NACK);
}

/* Node a is down during one heartbeat, which b confirms in its place. */
TEST(route_is_kept_if_no_heartbeat_is_rejected, struct client_fixture *f)
{
    const struct disq_job *job = hold_one_job(f);

    scripted_refuse(f->a, false);
    scripted_reply(f->b, RETRY_16);
    assert_int_equal(run_heartbeat(f), 8 * SECONDS);

    scripted_accept(f->a);
    run_until(f, 5000); /* lets a's reconnect backoff expire */
    send_nack(f, job);
    assert_contains(scripted_requests(f->a), NACK);
}

TEST(search_continues_after_error_reply, struct client_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, NOJOB);
    scripted_reply(f->b, MISCONF);
    scripted_reply(f->c, RETRY_16);

    assert_int_equal(run_heartbeat(f), 8 * SECONDS);
    assert_string_equal(scripted_requests(f->c), "HELLO|" WORKING);
}

/* The search starts at 500 ms, and gives b 1.5 s to complete its handshake. The WORKING for b is then
 * redirected to the home node, a. */
TEST(search_continues_after_frozen_node, struct client_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, NOJOB);
    scripted_freeze(f->b);
    scripted_reply(f->a, NOJOB);
    scripted_reply(f->c, RETRY_16);

    assert_int_equal(run_heartbeat(f), 8 * SECONDS);
    assert_string_equal(scripted_dials(f->net), "0.000 a:1|0.500 b:1|2.000 c:1|");
}

/* Node b completes its handshake but never answers the WORKING, which times out after 1.5 s. */
TEST(search_continues_after_timeout, struct client_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, NOJOB);
    scripted_no_reply(f->b);
    scripted_reply(f->c, RETRY_16);

    assert_int_equal(run_heartbeat(f), 8 * SECONDS);
    assert_string_equal(scripted_dials(f->net), "0.000 a:1|0.500 b:1|2.000 c:1|");
}

/* Node b refuses the connection, so its WORKING is redirected to the home node, a, which takes 2 s. */
TEST(redirected_search_request_waits_for_home_node, struct client_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, NOJOB);
    scripted_refuse(f->b, false);
    scripted_reply_after(f->a, 2 * SECONDS, RETRY_16);

    run_heartbeat(f);
    assert_string_equal(scripted_dials(f->net), "0.000 a:1|0.500 b:1|");
}

/* Node a is down, so b becomes the home node. It rejects the heartbeat, and takes 2 s when its turn comes. */
TEST(search_waits_for_home_node, struct client_fixture *f)
{
    hold_one_job(f);
    scripted_refuse(f->a, false);
    scripted_reply(f->b, NOJOB);
    scripted_reply_after(f->b, 2 * SECONDS, RETRY_16);

    run_heartbeat(f);
    assert_string_equal(scripted_requests(f->b), "HELLO|" WORKING WORKING);
    assert_string_equal(scripted_requests(f->c), "");
}

TEST(heartbeats_after_search_have_usual_timeout, struct client_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, NOJOB);
    scripted_reply(f->b, RETRY_16);
    run_heartbeat(f);

    /* The reply takes 2 s of the 8 s until the next heartbeat. */
    scripted_reply_after(f->b, 2 * SECONDS, RETRY_16);
    assert_int_equal(run_heartbeat(f), 6 * SECONDS);
}

TEST(second_search_includes_original_node, struct client_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, NOJOB);
    scripted_reply(f->b, RETRY_16);
    run_heartbeat(f);

    scripted_reply(f->b, NOJOB);
    scripted_reply(f->a, RETRY_16);
    run_heartbeat(f);
    assert_string_equal(scripted_requests(f->a), WORKING WORKING);
}

TEST(search_skips_leaving_node, struct client_fixture *f)
{
    scripted_set_node_list(f->a, "a a 1 1,b b 1 100,c c 1 1");
    hold_one_job(f);
    scripted_reply(f->a, NOJOB);
    scripted_reply(f->c, RETRY_16);

    run_heartbeat(f);
    assert_string_equal(scripted_dials(f->net), "0.000 a:1|0.500 c:1|");
}

TEST(search_skips_node_that_is_suspected_of_failure, struct client_fixture *f)
{
    scripted_set_node_list(f->a, "a a 1 1,b b 1 10,c c 1 1");
    hold_one_job(f);
    scripted_reply(f->a, NOJOB);
    scripted_reply(f->c, RETRY_16);

    run_heartbeat(f);
    assert_string_equal(scripted_dials(f->net), "0.000 a:1|0.500 c:1|");
}

TEST(search_ends_with_heartbeats, struct client_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, NOJOB);
    scripted_reply(f->b, "-TOOLATE Half of job TTL already elapsed\r\n");

    assert_int_equal(run_heartbeat(f), DISQ_NEVER);
    assert_string_equal(scripted_requests(f->c), "");
}

/* While the client is connecting to b, the cluster forgets that node. The client frees it on c's HELLO. */
TEST(search_continues_after_node_is_forgotten, struct client_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, NOJOB);
    scripted_freeze(f->b);
    run_until(f, 1000);

    scripted_set_node_list(f->a, "a a 1 1,c c 1 1");
    scripted_set_node_list(f->c, "c c 1 1,a a 1 1");
    assert_int_equal(disq_hello(f->client, NULL), 0);

    scripted_reply(f->a, NOJOB); /* reply to the WORKING that is redirected from b */
    scripted_reply(f->c, RETRY_16);
    assert_int_equal(run_until_idle(f), 8 * SECONDS);
    assert_string_equal(scripted_requests(f->c), "HELLO|" WORKING);
}

/* The client must not free b while a pending call refers to it, which its invariants check. */
TEST(forgotten_node_is_kept_until_its_heartbeat_is_finished, struct client_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, NOJOB);
    scripted_no_reply(f->b);
    run_until(f, 1000);

    /* Before the worker's next step, a blocking call times b out, which closes its connection, and then reads
     * a node list without b. */
    scripted_advance(f->net, 5 * SECONDS);
    scripted_set_node_list(f->a, "a a 1 1,c c 1 1");
    assert_int_equal(disq_hello(f->client, NULL), 0);

    scripted_reply(f->c, RETRY_16);
    assert_int_equal(run_until_idle(f), 8 * SECONDS);
}

TEST(route_is_kept_if_confirming_node_is_freed, struct client_fixture *f)
{
    const struct disq_job *job = hold_one_job(f);

    /* Only b is up, so it receives the heartbeat, its own turn in the search, and c's turn. */
    scripted_refuse(f->a, false);
    scripted_refuse(f->c, false);
    scripted_reply(f->b, NOJOB);
    scripted_reply(f->b, NOJOB);
    scripted_reply_after(f->b, 1 * SECONDS, RETRY_16);
    run_until(f, 1000);

    /* A blocking call reads b's confirmation, which the worker will not see until its next step. */
    assert_int_equal(disq_hello(f->client, NULL), 0);
    assert_string_equal(scripted_requests(f->b), "HELLO|" WORKING WORKING WORKING "HELLO|");

    /* Before that step, b goes down, and the client frees it because a no longer lists it. */
    scripted_refuse(f->b, false);
    scripted_accept(f->a);
    scripted_set_node_list(f->a, "a a 1 1,c c 1 1");
    assert_int_equal(disq_hello(f->client, NULL), 0);

    send_nack(f, job);
    assert_contains(scripted_requests(f->a), NACK);
}

/* ---- Ownership of the client ---- */

static void assert_client_is_owned(struct disq *client)
{
    size_t pending = disq_pending(client);
    struct disq_job *jobs = &(struct disq_job){0};

    assert_int_equal(disq_addjob_start(client, "mail", "x", 1, NULL), DISQ_INVALID);
    assert_contains(disq_error_text(client), "another client");
    assert_int_equal(disq_on_done(client, 0, NULL, NULL), DISQ_INVALID);
    assert_int_equal(disq_on_done(client, DISQ_NO_MEMORY, NULL, NULL), DISQ_NO_MEMORY);
    assert_int_equal(disq_finish(client), DISQ_INVALID);
    assert_int_equal(disq_finish_jobs(client, &jobs), DISQ_INVALID);
    assert_null(jobs);
    assert_int_equal(disq_pending(client), pending);
}

static enum disq_outcome use_own_client(void *client, struct disq_worker *worker, const struct disq_job *job)
{
    struct disq_scan *scan = disq_jscan(client, NULL);
    const struct disq_reply *item;

    assert_int_equal(disq_scan_next(scan, &item), 0);
    disq_scan_free(scan);
    assert_int_equal(disq_show(client, job->id, NULL), 0);
    assert_int_equal(disq_qstat(client, "mail", 0, NULL), 0);
    assert_int_equal(disq_qlen(client, NULL, 0, NULL), DISQ_INVALID); /* fails to start */
    assert_client_is_owned(client);

    disq_worker_heartbeat(worker);
    assert_client_is_owned(client);
    disq_worker_stop(worker);
    return DISQ_JOB_DONE;
}

TEST_WITH(only_blocking_calls_work_until_worker_is_freed, setup, teardown, struct fixture *f)
{
    const struct disq_worker_options options = {.queue = "mail", .handler = use_own_client, .ctx = f->client};

    add_job(f, "x", (struct disq_addjob_options){0});
    f->worker = disq_worker_new(f->client, &options);
    assert_client_is_owned(f->client);
    assert_int_equal(disq_worker_step(f->worker), DISQ_AGAIN);
    assert_client_is_owned(f->client);
    assert_int_equal(disq_worker_run(f->worker), 0);
    assert_client_is_owned(f->client);

    disq_worker_free(f->worker);
    f->worker = NULL;
    assert_int_equal(disq_ping_start(f->client), 0);
}

TEST_WITH(refused_auth_keeps_password, setup, teardown, struct fixture *f)
{
    const struct disq_bytes require[] = {{"CONFIG", 6}, {"SET", 3}, {"requirepass", 11}, {"right", 5}};

    assert_int_equal(disq_command(f->client, require, ARRAY_LEN(require), NULL), 0);
    disq_free(f->client);
    f->client = disq_new(&(struct disq_options){.nodes = "A", .env = &f->lab->env, .password = "right"});
    new_worker(f, (struct disq_worker_options){0});

    assert_int_equal(disq_auth_start(f->client, "wrong"), DISQ_INVALID);
    assert_int_equal(disq_ping(f->client), 0);
}

TEST_WITH(busy_client_refuses_worker, setup, teardown, struct fixture *f)
{
    const struct disq_worker_options options = {.queue = "mail", .handler = handle};

    assert_int_equal(disq_ping_start(f->client), 0);
    assert_null(disq_worker_new(f->client, &options));
    assert_contains(disq_error_text(f->client), "pending calls");
    disq_wait(f->client);
    assert_int_equal(disq_finish(f->client), 0);

    new_worker(f, options);
    assert_null(disq_worker_new(f->client, &options));
    assert_contains(disq_error_text(f->client), "has a worker");
    assert_client_is_owned(f->client);
}

static void jump_out(void *jump, const struct disq_event *event)
{
    longjmp(*(jmp_buf *)jump, 1);
}

/* An assertion that failed in on_event would fail again in the teardown. */
TEST_WITH(freeing_worker_ignores_abandoned_blocking_call, setup, teardown, struct fixture *f)
{
    jmp_buf jump;

    disq_free(f->client);
    f->client = disq_new(
        &(struct disq_options){.nodes = "A", .env = &f->lab->env, .on_event = jump_out, .event_ctx = &jump});
    new_worker(f, (struct disq_worker_options){0});
    if (setjmp(jump) == 0)
        disq_ping(f->client);
    assert_false(disq_is_done(f->client));

    if (setjmp(jump) != 0)
        fail_msg("disq_worker_free invoked on_event");
    disq_worker_free(f->worker);
    f->worker = NULL;
}

/* The sanitizers check the teardown, which frees the worker. */
TEST_WITH(stopped_worker_can_be_freed_after_client, setup, teardown, struct fixture *f)
{
    disq_worker_stop(new_worker(f, (struct disq_worker_options){0}));
    assert_int_equal(disq_worker_run(f->worker), 0);
    disq_free(f->client);
    f->client = NULL;
}

RUN_TESTS
