/* SPDX-License-Identifier: MIT */
/* Tests how a worker adapts the COUNT of its GETJOB. */
#include "tests/support/worker_fixture.h"

/* With this fault, a job of LARGE_SIZE takes half a second, and the default call timeout is 5 s. */
#define SLOW_LINK "fault slow = any on GETJOB always : dribble 10000 every 100ms"

enum { LARGE_SIZE = 50000 };

static void produce_large_jobs(struct worker_fixture *f, int count)
{
    produce_jobs_with(f, count, repeated("x", LARGE_SIZE), (struct disq_addjob_options){.retry_s = 60});
}

/* Asserts that, since the last call, the worker has sent `times` GETJOBs with this COUNT. */
static void expect_count(struct worker_fixture *f, int count, const char *times)
{
    run_passing_steps(
        f->cluster, formatted("expect A GETJOB TIMEOUT _ COUNT %d WITHCOUNTERS FROM mail %s", count, times));
}

CLUSTER_TEST(count_doubles_from_one_to_max_batch, struct worker_fixture *f)
{
    produce_jobs(f, 100);
    start_worker(f, .max_batch = 10);
    run_and_stop_after_jobs(f, 1 + 2 + 4 + 8 + 10 + 10);

    expect_count(f, 1, "x1");
    expect_count(f, 2, "x1");
    expect_count(f, 4, "x1");
    expect_count(f, 8, "x1");
    expect_count(f, 10, "x2");
}

CLUSTER_TEST(empty_replies_do_not_raise_count, struct worker_fixture *f)
{
    start_worker(f);
    run_until(f, 5 * SECONDS);

    expect_count(f, 1, "x5");
}

CLUSTER_TEST(count_starts_over_after_failed_getjob, struct worker_fixture *f)
{
    produce_jobs(f, 100);
    run_passing_steps(f->cluster, "fault A on GETJOB : error \"-LOADING not yet\"");
    start_worker(f);
    allow_full_batches(f);
    run_and_stop_after_jobs(f, 1 + 2);

    expect_count(f, 16, "x1");
    expect_count(f, 1, "x1");
    expect_count(f, 2, "x1");
}

/* Four jobs take 2 s, which is more than a third of the timeout. */
CLUSTER_TEST(count_stops_growing_before_batch_times_out, struct worker_fixture *f)
{
    enum { JOBS = 1 + 2 + 5 * 4 };

    produce_large_jobs(f, JOBS);
    run_passing_steps(f->cluster, SLOW_LINK);
    start_worker(f);
    run_and_stop_after_jobs(f, JOBS);

    expect_count(f, 4, "x5");
}

CLUSTER_TEST(count_is_halved_if_batch_is_cut_off, struct worker_fixture *f)
{
    produce_large_jobs(f, 16 + 8);
    run_passing_steps(f->cluster, SLOW_LINK);
    start_worker(f);
    allow_full_batches(f);
    run_and_stop_after_jobs(f, 8);

    expect_count(f, 16, "x1");
    expect_count(f, 8, "x1");
}

CLUSTER_TEST(count_grows_again_once_link_is_fast, struct worker_fixture *f)
{
    produce_large_jobs(f, 16 + 8 + 8 + 16);
    run_passing_steps(f->cluster, SLOW_LINK);
    start_worker(f);
    allow_full_batches(f);
    run_until_handled(f, 1);
    expect_count(f, 16, "x1");

    run_passing_steps(f->cluster, "cancel slow");
    run_and_stop_after_jobs(f, 8 + 8 + 16);
    expect_count(f, 16, "x1");
}

/* The large jobs return once a minute, and the backlog of small ones raises COUNT in between. */
CLUSTER_TEST(small_jobs_do_not_keep_large_ones_from_arriving, struct worker_fixture *f)
{
    enum { LARGE_JOBS = 16, SMALL_JOBS = 2000 };
    int large_count = 0;

    produce_large_jobs(f, LARGE_JOBS);
    produce_jobs(f, SMALL_JOBS, .retry_s = 3600);
    run_passing_steps(f->cluster, SLOW_LINK);
    f->handler.blocking_us = 100 * MILLISECONDS;
    start_worker(f);
    allow_full_batches(f);

    for (int i = 0; i < SMALL_JOBS; i++) {
        if (start_next_job(f)->body_size == LARGE_SIZE)
            large_count++;
    }
    assert_int_equal(large_count, LARGE_JOBS);
}

CLUSTER_TEST(single_job_may_outlast_call_timeout, struct worker_fixture *f)
{
    produce_job(f, repeated("x", (size_t)20 * LARGE_SIZE)); /* takes 10 s */
    run_passing_steps(f->cluster, SLOW_LINK);
    start_worker(f);
    run_until(f, 11 * SECONDS);

    assert_int_equal(f->handler.calls, 1);
}

CLUSTER_TEST(large_job_among_small_ones_may_outlast_call_timeout, struct worker_fixture *f)
{
    produce_jobs(f, 3);
    produce_job(f, repeated("x", (size_t)20 * LARGE_SIZE)); /* takes 10 s */
    produce_jobs(f, 3);
    run_passing_steps(f->cluster, SLOW_LINK);
    start_worker(f);
    allow_full_batches(f);
    run_until(f, 11 * SECONDS);

    assert_int_equal(f->handler.calls, 3 + 1 + 3);
}

CLUSTER_TEST(large_job_does_not_delay_stop, struct worker_fixture *f)
{
    enum { POLL_MS = 1000, GRACE_MS = 1500 };

    produce_job(f, repeated("x", (size_t)20 * LARGE_SIZE)); /* takes 10 s */
    run_passing_steps(f->cluster, SLOW_LINK);
    start_worker(f, .poll_ms = POLL_MS, .stop_grace_ms = GRACE_MS);
    allow_full_batches(f);
    run_until(f, 1 * SECONDS);
    disq_worker_stop(f->worker);

    assert_int_equal(disq_worker_run(f->worker), 0);
    assert_in_range(elapsed_us(f), 1 * SECONDS, 1 * SECONDS + (POLL_MS + GRACE_MS) * MILLISECONDS);
}

/* Each job takes 2 s. B is down, so the worker has to stay on A. */
CLUSTER_TEST(count_is_halved_if_batch_outlasts_call_timeout, struct worker_fixture *f)
{
    produce_jobs_with(f, 16 + 8, repeated("x", (size_t)4 * LARGE_SIZE), (struct disq_addjob_options){0});
    run_passing_steps(f->cluster, "crash B\n" SLOW_LINK);
    start_worker(f);
    allow_full_batches(f);
    run_until(f, 47 * SECONDS);

    assert_int_equal(f->handler.calls, 16);
    expect_count(f, 16, "x1");
    expect_count(f, 8, "x1");
}

CLUSTER_TEST(worker_leaves_node_whose_batch_outlasts_call_timeout, struct worker_fixture *f)
{
    produce_job(f, repeated("x", (size_t)20 * LARGE_SIZE)); /* takes 10 s */
    run_passing_steps(f->cluster, SLOW_LINK);
    start_worker(f);
    run_until(f, 11 * SECONDS);

    assert_string_equal(disq_home_node_id(f->client), mockd_node_id(f->cluster, NODE_B));
}

/* ---- The handler's speed ---- */

CLUSTER_TEST(count_is_capped_at_jobs_per_second, struct worker_fixture *f)
{
    enum { JOBS = 16 + 3 * 5 };

    produce_jobs(f, JOBS);
    f->handler.blocking_us = 200 * MILLISECONDS;
    start_worker(f);
    allow_full_batches(f);
    run_and_stop_after_jobs(f, JOBS);

    expect_count(f, 5, "x3");
}

CLUSTER_TEST(count_only_doubles_after_slow_batch, struct worker_fixture *f)
{
    produce_jobs(f, 100);
    f->handler.blocking_us = 2 * SECONDS;
    start_worker(f);
    allow_full_batches(f);
    run_until_handled(f, 16);
    f->handler.blocking_us = 0;
    run_and_stop_after_jobs(f, 16 + 1 + 2 + 4);

    expect_count(f, 1, "x1");
    expect_count(f, 2, "x1");
    expect_count(f, 4, "x1");
}

RUN_TESTS
