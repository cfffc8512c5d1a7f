/* SPDX-License-Identifier: MIT */
/* Tests how a worker copes with dead letters that fail. */
#include "tests/support/worker_fixture.h"

#define REPLICATION_TIMEOUT_US (5 * SECONDS)
#define MAX_BACKOFF_US         (1 * MINUTES)

static void count_addjobs(void *ctx, const struct disq_event *event)
{
    int *count = ctx;

    if (event->kind == DISQ_EVENT_DONE && strcmp(event->command, "ADDJOB") == 0)
        (*count)++;
}

/* Starts a worker whose handler rejects every job. Returns a counter of its completed ADDJOB calls. */
static const int *start_rejecting_worker(struct worker_fixture *f, struct disq_worker_options options)
{
    int *addjob_count = free_after_test(calloc(1, sizeof(int)));

    create_client(f, .on_event = count_addjobs, .event_ctx = addjob_count);
    f->handler.outcome = DISQ_JOB_DEAD;
    options.dead_queue = "dead";
    start_worker_with(f, options);
    allow_full_batches(f);
    return addjob_count;
}

static void reject_dead_letters(struct worker_fixture *f)
{
    run_passing_steps(f->cluster, "fault full = A on ADDJOB always : error \"-MAXLEN Queue is too long\"");
}

/* B is frozen, so each ADDJOB waits for its whole replication timeout. */
CLUSTER_TEST(good_jobs_wait_for_only_one_failing_dead_letter, struct worker_fixture *f)
{
    enum { BAD_JOBS = 64, GOOD_JOBS = 100 };

    produce_jobs(f, BAD_JOBS + GOOD_JOBS);
    start_rejecting_worker(f, (struct disq_worker_options){0});
    run_passing_steps(f->cluster, "freeze B");
    run_until_handled(f, BAD_JOBS);

    f->handler.outcome = DISQ_JOB_DONE;
    run_until_handled(f, BAD_JOBS + GOOD_JOBS);

    /* After -NOREPL, the client also spends 1.5 s asking B about A. */
    assert_in_range(elapsed_us(f), REPLICATION_TIMEOUT_US, REPLICATION_TIMEOUT_US + 2 * SECONDS);
    assert_int_equal(disq_worker_get_counts(f->worker).done, GOOD_JOBS);
}

CLUSTER_TEST(parked_jobs_are_added_once_dead_letters_work_again, struct worker_fixture *f)
{
    enum { JOBS = 300 }; /* more than the worker adds at a time */

    produce_jobs(f, JOBS, .retry_s = 60);
    reject_dead_letters(f);
    start_rejecting_worker(f, (struct disq_worker_options){0});
    run_until(f, 3 * MINUTES);

    run_passing_steps(f->cluster, "cancel full");
    run_until(f, 3 * MINUTES + MAX_BACKOFF_US + 5 * DEFAULT_POLL_US);
    assert_int_equal(f->handler.calls, JOBS);
    assert_int_equal(f->retry_expiries, 0);
    assert_int_equal(get_queue_length(f, "dead"), JOBS);
    assert_int_equal(count_registered_jobs(f), JOBS);
}

/* The pauses double from 1 s to a minute, and jitter removes up to half. */
CLUSTER_TEST(one_dead_letter_is_tried_after_each_backoff, struct worker_fixture *f)
{
    produce_jobs(f, 16);
    reject_dead_letters(f);
    const int *addjob_count = start_rejecting_worker(f, (struct disq_worker_options){0});

    run_until(f, 2 * MINUTES);
    assert_in_range(*addjob_count, 16 + 5, 16 + 8);
}

CLUSTER_TEST(redelivered_parked_job_gets_one_dead_letter, struct worker_fixture *f)
{
    produce_job(f, "x", .retry_s = 5);
    reject_dead_letters(f);
    start_rejecting_worker(f, (struct disq_worker_options){.no_heartbeat = true});
    run_until(f, 1 * MINUTES);
    assert_true(f->retry_expiries > 0);

    run_passing_steps(f->cluster, "cancel full");
    run_until(f, elapsed_us(f) + 2 * MAX_BACKOFF_US);
    assert_int_equal(f->handler.calls, 1);
    assert_counts(f, .dead = 1);
}

CLUSTER_TEST(parked_jobs_count_toward_max_delayed, struct worker_fixture *f)
{
    produce_jobs(f, 5);
    reject_dead_letters(f);
    start_rejecting_worker(f, (struct disq_worker_options){.max_delayed = 3});

    run_until(f, 100 * MILLISECONDS);
    assert_counts(f, .held = 3, .unacked = 2, .abandoned = 2);
}

CLUSTER_TEST(parked_bodies_take_at_most_16_mib, struct worker_fixture *f)
{
    produce_jobs_with(f, 17, repeated("x", 1 << 20), (struct disq_addjob_options){0});
    reject_dead_letters(f);
    start_rejecting_worker(f, (struct disq_worker_options){.max_batch = 1});

    run_until(f, 100 * MILLISECONDS);
    assert_counts(f, .held = 16, .unacked = 1, .abandoned = 1);
}

CLUSTER_TEST(stop_tries_parked_jobs_again, struct worker_fixture *f)
{
    produce_jobs(f, 3);
    reject_dead_letters(f);
    start_rejecting_worker(f, (struct disq_worker_options){0});
    run_until(f, 100 * MILLISECONDS);

    run_passing_steps(f->cluster, "cancel full");
    stop_and_drain(f);
    assert_counts(f, .dead = 3);
}

CLUSTER_TEST(stop_leaves_job_unacknowledged_if_dead_letter_fails, struct worker_fixture *f)
{
    produce_job(f, "x");
    reject_dead_letters(f);
    start_rejecting_worker(f, (struct disq_worker_options){0});
    run_until(f, 100 * MILLISECONDS);

    stop_and_drain(f);
    assert_counts(f, .unacked = 1, .abandoned = 1);
    assert_int_equal(count_registered_jobs(f), 1);
}

RUN_TESTS
