/* SPDX-License-Identifier: MIT */
/* Tests what the library reports on stderr. */
#include "tests/support/capture.h"
#include "tests/support/worker_fixture.h"

#include <signal.h>

/* Runs the worker until `end_us`, and returns what it wrote to stderr. */
static struct capture capture_until(struct worker_fixture *f, int64_t end_us)
{
    struct capture capture = capture_start();

    run_until(f, end_us);
    capture_stop(&capture);
    return capture;
}

static void count_event(void *ctx, const struct disq_event *event)
{
    int *count = ctx;

    (*count)++;
}

CLUSTER_TEST(unreachable_cluster_is_reported_after_five_seconds, struct worker_fixture *f)
{
    run_passing_steps(f->cluster, "refuse A");
    start_worker(f);

    assert_int_equal(capture_until(f, 4 * SECONDS).lines, 0);
    assert_string_equal(capture_until(f, 6 * SECONDS).text,
                        formatted("disq worker: fetching jobs has been failing for 5 s: A: %s\n",
                                  disq_strerror(DISQ_REFUSED)));
}

CLUSTER_TEST(unreachable_cluster_is_reported_without_connect_timeout, struct worker_fixture *f)
{
    run_passing_steps(f->cluster, "refuse A");
    create_client(f, .connect_timeout_ms = DISQ_NO_TIMEOUT);
    start_worker(f);

    assert_contains(capture_until(f, 15 * SECONDS).text, disq_strerror(DISQ_REFUSED));
}

/* The reports are due after about 5, 65 and 125 seconds. */
CLUSTER_TEST(report_is_repeated_once_a_minute, struct worker_fixture *f)
{
    run_passing_steps(f->cluster, "refuse A");
    start_worker(f);

    assert_int_equal(capture_until(f, 3 * MINUTES).lines, 3);
}

CLUSTER_TEST(recovery_is_reported_once, struct worker_fixture *f)
{
    run_passing_steps(f->cluster, "refuse A");
    start_worker(f);
    capture_until(f, 6 * SECONDS);
    run_passing_steps(f->cluster, "accept A");

    assert_string_equal(capture_until(f, 1 * MINUTES).text, "disq worker: fetching jobs works again\n");
}

CLUSTER_TEST(separate_brief_failures_are_not_reported, struct worker_fixture *f)
{
    run_passing_steps(f->cluster, "after 1s crash A for 2s\nafter 20s crash A for 2s");
    start_worker(f);

    assert_int_equal(capture_until(f, 1 * MINUTES).lines, 0);
}

CLUSTER_TEST(failing_dead_letters_are_reported_while_fetches_succeed, struct worker_fixture *f)
{
    produce_job(f, "x");
    run_passing_steps(f->cluster, "fault A on ADDJOB always : error \"-MAXLEN Queue is too long\"");
    f->handler.outcome = DISQ_JOB_DEAD;
    start_worker(f, .dead_queue = "dead");
    struct capture capture = capture_until(f, 30 * SECONDS);

    assert_contains(capture.text, "adding dead letters");
    assert_contains(capture.text, "A: MAXLEN Queue is too long");
    assert_int_equal(capture.lines, 1);
}

CLUSTER_TEST(failing_acknowledgments_are_reported, struct worker_fixture *f)
{
    produce_job(f, "x");
    run_passing_steps(f->cluster, "fault A on ACKJOB always : error \"-LOADING not yet\"");
    start_worker(f);

    assert_contains(capture_until(f, 30 * SECONDS).text, "acknowledging jobs");
}

CLUSTER_TEST(report_gives_latest_cause, struct worker_fixture *f)
{
    produce_job(f, "x");
    run_passing_steps(f->cluster, "fault A on ACKJOB : close");
    f->handler.outcome = DISQ_JOB_PENDING;
    start_worker(f);
    const struct disq_job *job = start_next_job(f);

    run_passing_steps(f->cluster, "refuse A\ncrash B");
    disq_worker_done(f->worker, job, DISQ_JOB_DONE);
    const char *report = strstr(capture_until(f, 30 * SECONDS).text, "acknowledging jobs");

    assert_non_null(report);
    assert_contains(report, disq_strerror(DISQ_REFUSED));
    assert_null(strstr(report, disq_strerror(DISQ_CLOSED)));
}

CLUSTER_TEST(report_to_closed_pipe_raises_no_signal, struct worker_fixture *f)
{
    void (*old_handler)(int) = signal(SIGPIPE, SIG_DFL);
    int saved_stderr = dup(STDERR_FILENO);
    int ends[2];

    run_passing_steps(f->cluster, "refuse A");
    start_worker(f);
    assert_int_equal(pipe(ends), 0);
    close(ends[0]);

    dup2(ends[1], STDERR_FILENO);
    run_until(f, 6 * SECONDS);
    dup2(saved_stderr, STDERR_FILENO);
    close(saved_stderr);
    close(ends[1]);
    signal(SIGPIPE, old_handler);

    assert_true(ferror(stderr));
    clearerr(stderr);
}

CLUSTER_TEST(on_event_does_not_silence_reports, struct worker_fixture *f)
{
    int event_count = 0;

    run_passing_steps(f->cluster, "refuse A");
    create_client(f, .on_event = count_event, .event_ctx = &event_count);
    start_worker(f);

    assert_int_equal(capture_until(f, 1 * MINUTES).lines, 1);
    assert_int_not_equal(event_count, 0);
    free_worker_and_client(f); /* while event_count is still in scope */
}

CLUSTER_TEST(quiet_silences_reports, struct worker_fixture *f)
{
    run_passing_steps(f->cluster, "refuse A");
    create_client(f, .quiet = true);
    start_worker(f);

    assert_int_equal(capture_until(f, 1 * MINUTES).lines, 0);
}

CLUSTER_TEST(call_without_connect_timeout_reports_its_search, struct worker_fixture *f)
{
    run_passing_steps(f->cluster, "refuse A for 30s");
    create_client(f, .connect_timeout_ms = DISQ_NO_TIMEOUT);

    struct capture capture = capture_start();
    int rc = disq_ping(f->client);

    capture_stop(&capture);
    assert_int_equal(rc, 0);
    assert_contains(capture.text, disq_strerror(DISQ_REFUSED));
    assert_int_equal(capture.lines, 2); /* the second reports the recovery */
}

/* ---- Waits without a failure ---- */

CLUSTER_TEST(pending_job_is_reported_once_a_minute, struct worker_fixture *f)
{
    produce_job(f, "x");
    f->handler.outcome = DISQ_JOB_PENDING;
    start_worker(f, .max_batch = 1, .no_heartbeat = true); /* nothing else wakes the worker */

    assert_int_equal(capture_until(f, 59 * SECONDS).lines, 0);
    assert_contains(capture_until(f, 61 * SECONDS).text, f->handler.last_id);
    assert_int_equal(capture_until(f, 181 * SECONDS).lines, 2);
}

CLUSTER_TEST(job_that_waits_for_retry_is_not_reported, struct worker_fixture *f)
{
    produce_job(f, "x");
    f->handler.calls_to_retry = 1;
    f->handler.retry_delay_s = 600;
    start_worker(f);

    assert_int_equal(capture_until(f, 3 * MINUTES).lines, 0);
}

/* The second job starts right after its heartbeat is sent, so the reply stays unread while it blocks. */
CLUSTER_TEST(reply_behind_blocking_handler_is_not_reported, struct worker_fixture *f)
{
    produce_jobs(f, 2);
    run_passing_steps(f->cluster, "fault A on WORKING always : delay 10ms");
    create_client(f, .call_timeout_ms = DISQ_NO_TIMEOUT);
    f->handler.blocking_us = 2 * MINUTES;
    start_worker(f);

    assert_string_equal(capture_until(f, 5 * MINUTES).text, "");
    assert_int_equal(f->handler.calls, 2);
}

CLUSTER_TEST(hung_call_without_timeout_is_reported, struct worker_fixture *f)
{
    produce_job(f, "x");
    run_passing_steps(f->cluster, "fault A on ADDJOB : hang");
    create_client(f, .call_timeout_ms = DISQ_NO_TIMEOUT);
    f->handler.outcome = DISQ_JOB_DEAD;
    start_worker(f, .dead_queue = "dead");

    assert_contains(capture_until(f, 62 * SECONDS).text, "ADDJOB");
}

static struct capture capture_delivery(struct worker_fixture *f, int delivery,
                                       struct disq_worker_options options)
{
    produce_jobs(f, 2);
    for (int i = 1; i < delivery; i++)
        fetch_and_nack(f, 2);
    start_worker_with(f, options);
    return capture_until(f, 1 * SECONDS);
}

CLUSTER_TEST(ninth_delivery_is_not_reported, struct worker_fixture *f)
{
    assert_int_equal(capture_delivery(f, 9, (struct disq_worker_options){0}).lines, 0);
}

CLUSTER_TEST(tenth_deliveries_of_two_jobs_are_reported_once, struct worker_fixture *f)
{
    struct capture capture = capture_delivery(f, 10, (struct disq_worker_options){0});

    assert_contains(capture.text, "10 times");
    assert_int_equal(capture.lines, 1);
}

CLUSTER_TEST(tenth_delivery_is_not_reported_with_max_deliveries, struct worker_fixture *f)
{
    const struct disq_worker_options options = {.max_deliveries = 25, .dead_queue = "dead"};

    assert_int_equal(capture_delivery(f, 10, options).lines, 0);
}

CLUSTER_TEST(healthy_node_without_route_is_reported, struct worker_fixture *f)
{
    run_passing_steps(f->cluster, "refuse B");
    start_worker(f);

    assert_int_equal(capture_until(f, 1 * MINUTES).lines, 0);
    assert_contains(capture_until(f, 70 * SECONDS).text,
                    formatted(":%d", mockd_node_port(f->cluster, NODE_B)));
}

RUN_TESTS
