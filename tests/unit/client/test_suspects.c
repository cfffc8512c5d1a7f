/* SPDX-License-Identifier: MIT */
/* Tests that a job that crashes the worker goes to the dead-letter queue alone. */
#include "tests/support/worker_fixture.h"

#include <setjmp.h>

#define ISOLATION_BUDGET_US (30 * SECONDS)
#define TICK_US             (100 * MILLISECONDS)

enum { BATCH_SIZE = 16, RETRY_S = 60 };

/* A worker that a supervisor restarts whenever a job with the body "poison" has crashed it. */
struct service {
    struct worker_fixture *f;
    struct disq_worker_options options;
    jmp_buf crash;
    int good_runs;

    const struct disq_job *pending[BATCH_SIZE];
    int pending_count;
};

static enum disq_outcome run_job(void *ctx, struct disq_worker *worker, const struct disq_job *job)
{
    struct service *service = ctx;

    if (strcmp(job->body, "poison") == 0)
        longjmp(service->crash, 1);
    service->good_runs++;
    return DISQ_JOB_DONE;
}

static enum disq_outcome start_job(void *ctx, struct disq_worker *worker, const struct disq_job *job)
{
    struct service *service = ctx;

    service->pending[service->pending_count++] = job;
    return DISQ_JOB_PENDING;
}

/* Runs all pending jobs. A poison job among them crashes the worker before it can send any outcome. */
static void finish_pending_jobs(struct service *service)
{
    struct disq_worker *worker = service->f->worker;

    for (int i = 0; i < service->pending_count; i++)
        disq_worker_done(worker, service->pending[i], run_job(service, worker, service->pending[i]));
    service->pending_count = 0;
}

/* Runs the service until `end_us`. Each new worker asks for a full batch, like one that has run a while. */
static void supervise(struct service *service, int64_t end_us)
{
    struct worker_fixture *f = service->f;

    if (setjmp(service->crash) != 0) {
        create_client(f);
        service->pending_count = 0;
        advance(f->cluster, (RETRY_S + 1) * SECONDS);
    }

    f->worker = disq_worker_new(f->client, &service->options);
    allow_full_batches(f);
    while (elapsed_us(f) < end_us) {
        run_until(f, elapsed_us(f) + 10 * TICK_US);
        finish_pending_jobs(service);
    }
}

static struct service *new_service(struct worker_fixture *f, int64_t max_deliveries)
{
    struct service *service = free_after_test(calloc(1, sizeof(*service)));

    service->f = f;
    service->options = (struct disq_worker_options){.queue = "mail",
                                                    .handler = run_job,
                                                    .ctx = service,
                                                    .max_delayed = BATCH_SIZE,
                                                    .max_deliveries = max_deliveries,
                                                    .dead_queue = "dead"};
    return service;
}

static void produce_batch(struct worker_fixture *f, int poison_count)
{
    const struct disq_addjob_options options = {.retry_s = RETRY_S};

    produce_jobs_with(f, poison_count, "poison", options);
    produce_jobs_with(f, BATCH_SIZE - poison_count, "good", options);
}

/* The third and fourth deliveries have opposite orders. */
CLUSTER_TEST(four_deliveries_separate_batch_from_poison_job, struct worker_fixture *f)
{
    struct service *service = new_service(f, /* max_deliveries */ 4);

    produce_batch(f, /* poison_count */ 1);
    supervise(service, 5 * MINUTES);

    assert_int_equal(service->good_runs, BATCH_SIZE - 1);
    assert_int_equal(get_queue_length(f, "dead"), 1);
}

CLUSTER_TEST(jobs_between_two_poison_jobs_get_their_turn, struct worker_fixture *f)
{
    struct service *service = new_service(f, /* max_deliveries */ 25);

    produce_batch(f, /* poison_count */ 2);
    supervise(service, 27 * MINUTES);

    assert_int_equal(service->good_runs, BATCH_SIZE - 2);
    assert_int_equal(get_queue_length(f, "dead"), 2);
}

CLUSTER_TEST(crash_after_handler_returns_dead_letters_only_poison_job, struct worker_fixture *f)
{
    struct service *service = new_service(f, /* max_deliveries */ 5);

    service->options.handler = start_job;
    produce_batch(f, /* poison_count */ 1);
    supervise(service, 7 * MINUTES);

    assert_int_equal(service->good_runs, BATCH_SIZE - 1);
    assert_int_equal(get_queue_length(f, "dead"), 1);
}

/* ---- Correct handlers ---- */

/* Adds jobs, and has Disque redeliver them twice, as if two workers had been killed. */
static void produce_suspects(struct worker_fixture *f, int count)
{
    produce_jobs(f, count, .retry_s = 5);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(disq_getjob(f->client, "mail", &(struct disq_getjob_options){.count = count}, NULL),
                         0);
        advance(f->cluster, 6 * SECONDS);
    }
}

CLUSTER_TEST(first_deliveries_run_in_order_ahead_of_suspect, struct worker_fixture *f)
{
    produce_suspects(f, 1);
    for (int i = 1; i <= 6; i++)
        produce_job(f, formatted("%d", i));
    start_worker(f);
    allow_full_batches(f);
    run_until_handled(f, 7);

    assert_string_equal(f->handler.bodies, "1|2|3|4|5|6|x|");
}

/* Returns the time that the worker takes to start ten suspects, none of which ends. */
static int64_t time_ten_pending_suspects(struct worker_fixture *f, struct disq_worker_options options)
{
    int64_t start_us;

    produce_suspects(f, 10);
    start_us = elapsed_us(f);
    f->handler.outcome = DISQ_JOB_PENDING;
    options.dead_queue = "dead";
    start_worker_with(f, options);

    run_until_handled(f, 10);
    return elapsed_us(f) - start_us;
}

CLUSTER_TEST(handler_that_collects_jobs_is_delayed_only_once, struct worker_fixture *f)
{
    int64_t took_us = time_ten_pending_suspects(f, (struct disq_worker_options){.max_deliveries = 5});

    assert_int_equal(took_us, ISOLATION_BUDGET_US);
}

CLUSTER_TEST(suspect_with_many_deliveries_left_is_not_isolated, struct worker_fixture *f)
{
    assert_int_equal(time_ten_pending_suspects(f, (struct disq_worker_options){.max_deliveries = 6}), 0);
}

CLUSTER_TEST(suspect_is_not_isolated_without_heartbeats, struct worker_fixture *f)
{
    const struct disq_worker_options options = {.max_deliveries = 5, .no_heartbeat = true};

    assert_int_equal(time_ten_pending_suspects(f, options), 0);
}

CLUSTER_TEST(stop_ends_isolation, struct worker_fixture *f)
{
    produce_suspects(f, 2);
    f->handler.outcome = DISQ_JOB_PENDING;
    start_worker(f, .max_deliveries = 3, .dead_queue = "dead"); /* neither job can be requeued */
    allow_full_batches(f);
    run_until_handled(f, 1);
    int64_t stop_us = elapsed_us(f);

    disq_worker_stop(f->worker);
    run_until_handled(f, 2);
    assert_in_range(elapsed_us(f) - stop_us, 0, TICK_US);
}

RUN_TESTS
