/* SPDX-License-Identifier: MIT */
/* Tests what a worker reports on stderr. */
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

    assert_contains(capture_until(f, 7 * SECONDS).text, disq_strerror(DISQ_REFUSED));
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

CLUSTER_TEST(on_event_replaces_reports, struct worker_fixture *f)
{
    int event_count = 0;

    run_passing_steps(f->cluster, "refuse A");
    create_client(f, .on_event = count_event, .event_ctx = &event_count);
    start_worker(f);

    assert_int_equal(capture_until(f, 1 * MINUTES).lines, 0);
    assert_int_not_equal(event_count, 0);
    free_worker_and_client(f); /* while event_count is still in scope */
}

RUN_TESTS
