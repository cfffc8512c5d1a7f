/* SPDX-License-Identifier: MIT */
/* Tests how a worker on A finds and fetches the jobs on B. */
#include "tests/support/worker_fixture.h"

#define JOB_US (50 * MILLISECONDS)

/* With this fault, a job of LARGE_SIZE takes two seconds. */
#define SLOW_LINK "fault B on GETJOB always : dribble 1000 every 100ms"

enum { LARGE_SIZE = 20000 };

static struct disq *connect_to_b(const struct worker_fixture *f)
{
    return disq_new(&(struct disq_options){.nodes = "B", .env = f->env});
}

static void produce_on_b(struct worker_fixture *f, const char *queue, int count, const char *body)
{
    const struct disq_addjob_options options = {.replicate = 1};
    struct disq *producer = connect_to_b(f);

    for (int i = 0; i < count; i++)
        assert_int_equal(disq_addjob(producer, queue, body, strlen(body), &options, NULL), 0);
    disq_free(producer);
}

static int64_t get_length_on_b(struct worker_fixture *f, const char *queue)
{
    struct disq *client = connect_to_b(f);
    int64_t length;

    assert_int_equal(disq_qlen(client, queue, &length), 0);
    disq_free(client);
    return length;
}

/* Gives A enough work for this long, so that it imports nothing. */
static void keep_a_busy(struct worker_fixture *f, int64_t duration_us)
{
    produce_jobs(f, (int)(duration_us / JOB_US));
    f->handler.blocking_us = JOB_US;
}

static void prevent_imports(struct worker_fixture *f)
{
    run_passing_steps(f->cluster, "link *->* loss=100% only=NEEDJOBS");
}

static void assert_reads_from(const struct worker_fixture *f, int node)
{
    assert_string_equal(disq_reading_node_id(f->client), mockd_node_id(f->cluster, node));
}

static void count_failed_dials(void *ctx, const struct disq_event *event)
{
    int *count = ctx;

    if (event->kind == DISQ_EVENT_UNREACHABLE)
        (*count)++;
}

/* ---- Checking ---- */

/* The first check only connects. */
CLUSTER_TEST(idle_worker_checks_other_node_once_a_second, struct worker_fixture *f)
{
    start_worker(f);
    run_until(f, 10500 * MILLISECONDS);

    run_passing_steps(f->cluster, "expect B QSTAT mail x9\nexpect B GETJOB ... x0\nexpect A QSTAT mail x0");
}

CLUSTER_TEST(long_getjob_has_no_checks_between_first_and_last_seconds, struct worker_fixture *f)
{
    start_worker(f, .poll_ms = 30000);
    run_until(f, 28900 * MILLISECONDS);
    run_passing_steps(f->cluster, "expect B QSTAT mail x0");

    run_until(f, 29500 * MILLISECONDS);
    run_passing_steps(f->cluster, "expect B QSTAT mail x1");
}

CLUSTER_TEST(checks_cover_sixteen_queues_in_rotation, struct worker_fixture *f)
{
    const char *queues[19];

    FOR_EACH_ROW (i, queues)
        queues[i] = formatted("q%zu", i + 1);
    start_worker(f, .queues = queues, .queue_count = ARRAY_LEN(queues));

    run_until(f, 2500 * MILLISECONDS);
    run_passing_steps(f->cluster, "expect B QSTAT q15 x1\nexpect B QSTAT q16 x0");
    run_until(f, 3500 * MILLISECONDS);
    run_passing_steps(f->cluster, "expect B QSTAT q19 x1");
}

CLUSTER_TEST(unreachable_node_is_dialed_every_ten_seconds, struct worker_fixture *f)
{
    int dials = 0;

    run_passing_steps(f->cluster, "refuse B");
    create_client(f, .on_event = count_failed_dials, .event_ctx = &dials);
    start_worker(f);
    run_until(f, 25 * SECONDS);

    assert_int_equal(dials, 3);
    free_worker_and_client(f); /* while `dials` is still in scope */
}

CLUSTER_TEST(hung_check_delays_no_job, struct worker_fixture *f)
{
    enum { JOBS = 200 };

    run_passing_steps(f->cluster, "fault B on QSTAT always : hang");
    keep_a_busy(f, JOBS * JOB_US);
    start_worker(f);
    run_until_handled(f, JOBS);

    assert_int_equal(elapsed_us(f), JOBS * JOB_US);
}

CLUSTER_TEST(check_authenticates_after_noauth, struct worker_fixture *f)
{
    create_client(f, .password = "secret");
    start_worker(f);
    run_until(f, 2500 * MILLISECONDS);
    run_passing_steps(f->cluster, "expect B AUTH secret x1\nfault B on QSTAT : error \"-NOAUTH required\"");
    run_until(f, 4500 * MILLISECONDS);

    run_passing_steps(f->cluster, "expect B AUTH secret x1");
}

CLUSTER_TEST(reply_to_freed_workers_check_is_discarded, struct worker_fixture *f)
{
    run_passing_steps(f->cluster, "fault B on QSTAT : delay 1400ms"); /* from 2 s until after the stop */
    start_worker(f);
    run_until(f, 2500 * MILLISECONDS);
    stop_and_drain(f);
    free_worker(f);
    advance(f->cluster, 2 * SECONDS);

    assert_int_equal(disq_ping(f->client), 0);
}

/* ---- Visiting ---- */

CLUSTER_TEST(busy_queue_does_not_starve_other_node, struct worker_fixture *f)
{
    keep_a_busy(f, 20 * SECONDS);
    produce_on_b(f, "mail", 20, "b");
    start_worker(f);
    run_until(f, 10 * SECONDS);

    assert_int_equal(get_length_on_b(f, "mail"), 0);
}

CLUSTER_TEST(job_on_other_node_is_fetched_when_long_getjob_ends, struct worker_fixture *f)
{
    prevent_imports(f);
    start_worker(f, .poll_ms = 30000);
    run_until(f, 28 * SECONDS);
    produce_on_b(f, "mail", 1, "b");

    run_until(f, 31 * SECONDS);
    assert_int_equal(f->handler.calls, 1);
}

/* No GETJOB reaches its last second. */
CLUSTER_TEST(trickle_of_jobs_does_not_starve_other_node, struct worker_fixture *f)
{
    prevent_imports(f);
    produce_on_b(f, "mail", 1, "b");
    for (int delay_s = 5; delay_s <= 20; delay_s += 5)
        produce_job(f, "x", .delay_s = delay_s);
    start_worker(f, .poll_ms = 30000);
    run_until(f, 20 * SECONDS);

    assert_int_equal(get_length_on_b(f, "mail"), 0);
}

CLUSTER_TEST(visits_alternate_with_reading_node, struct worker_fixture *f)
{
    keep_a_busy(f, 20 * SECONDS);
    produce_on_b(f, "mail", 3, "b");
    start_worker(f, .max_batch = 1);
    run_until(f, 5 * SECONDS);

    assert_contains(f->handler.bodies, "x|b|x|b|x|b|x|x|");
}

/* The visits ask for 1, 2 and 1 jobs. */
CLUSTER_TEST(visit_asks_only_for_jobs_that_node_has, struct worker_fixture *f)
{
    keep_a_busy(f, 20 * SECONDS);
    produce_on_b(f, "sms", 4, "b");
    prevent_imports(f);
    start_worker(f, .queues = (const char *[]){"sms"}, .queue_count = 1);
    run_until(f, 10 * SECONDS);

    run_passing_steps(f->cluster, "expect B GETJOB NOHANG COUNT 1 WITHCOUNTERS FROM sms x2\n"
                                  "expect B GETJOB NOHANG COUNT 2 WITHCOUNTERS FROM sms x1\n"
                                  "expect B GETJOB ... x0");
}

CLUSTER_TEST(paused_queue_is_not_visited, struct worker_fixture *f)
{
    struct disq *admin = connect_to_b(f);

    produce_on_b(f, "mail", 1, "b");
    assert_int_equal(disq_pause(admin, "mail", DISQ_PAUSE_OUT, false, NULL), 0);
    disq_free(admin);
    start_worker(f);
    run_until(f, 10 * SECONDS);

    run_passing_steps(f->cluster, "expect B GETJOB ... x0");
}

/* B imports one of A's jobs, and counts as importing for five seconds. */
CLUSTER_TEST(importing_queue_is_not_visited, struct worker_fixture *f)
{
    struct disq *consumer = connect_to_b(f);

    keep_a_busy(f, 20 * SECONDS);
    assert_int_equal(disq_getjob(consumer, "mail", &(struct disq_getjob_options){.nohang = true}, NULL), 0);
    disq_free(consumer);
    start_worker(f);

    run_until(f, 5 * SECONDS);
    assert_int_equal(get_length_on_b(f, "mail"), 1);
    run_until(f, 9 * SECONDS);
    assert_int_equal(get_length_on_b(f, "mail"), 0);
}

/* The HELLO reply after 30 s is the first to list B as healthy again. */
CLUSTER_TEST(node_is_skipped_for_200_seconds_after_being_unhealthy, struct worker_fixture *f)
{
    produce_on_b(f, "mail", 1, "b");
    prevent_imports(f);
    run_passing_steps(f->cluster, "freeze B for 25s");
    advance(f->cluster, 24 * SECONDS);
    start_worker(f);

    run_until(f, (24 + 30 + 195) * SECONDS);
    assert_int_equal(f->handler.calls, 0);
    run_until(f, (24 + 30 + 205) * SECONDS);
    assert_int_equal(f->handler.calls, 1);
}

CLUSTER_TEST(strict_priority_puts_own_urgent_jobs_first, struct worker_fixture *f)
{
    keep_a_busy(f, 5 * SECONDS);
    produce_on_b(f, "later", 1, "b");
    start_worker(f, .queues = (const char *[]){"later"}, .queue_count = 1, .max_batch = 1);
    run_until(f, 4900 * MILLISECONDS);

    assert_int_equal(get_length_on_b(f, "later"), 1);
}

CLUSTER_TEST(strict_priority_puts_other_nodes_urgent_jobs_first, struct worker_fixture *f)
{
    keep_a_busy(f, 20 * SECONDS);
    produce_on_b(f, "urgent", 3, "b");
    prevent_imports(f);
    start_worker(f, .queue = "urgent", .queues = (const char *[]){"mail"}, .queue_count = 1, .max_batch = 1);
    run_until(f, 5 * SECONDS);

    assert_contains(f->handler.bodies, "x|b|b|b|x|");
}

/* ---- Resting ---- */

/* On the reading node, this error would stop the worker. */
CLUSTER_TEST(node_rests_for_ten_seconds_after_failed_visit, struct worker_fixture *f)
{
    produce_on_b(f, "mail", 1, "b");
    prevent_imports(f);
    run_passing_steps(f->cluster, "fault B on GETJOB : error \"-ERR not now\"");
    start_worker(f);

    run_until(f, 12 * SECONDS);
    assert_int_equal(f->handler.calls, 0);
    run_until(f, 15 * SECONDS);
    assert_int_equal(f->handler.calls, 1);
}

CLUSTER_TEST(node_rests_for_three_times_a_slow_visit, struct worker_fixture *f)
{
    produce_on_b(f, "mail", 2, "b");
    prevent_imports(f);
    run_passing_steps(f->cluster, "fault B on GETJOB : delay 1s");
    start_worker(f);
    start_next_job(f);
    int64_t first_us = elapsed_us(f);

    start_next_job(f);
    assert_in_range(elapsed_us(f) - first_us, 3 * SECONDS, 3 * SECONDS + DEFAULT_POLL_US);
}

/* ---- Following ---- */

/* Runs the worker until it has been idle for over ten seconds, and then until it has handled a job on B. */
static void visit_after_idling(struct worker_fixture *f)
{
    prevent_imports(f);
    start_worker(f);
    run_until(f, 11 * SECONDS);
    produce_on_b(f, "mail", 1, "b");
    run_until(f, 15 * SECONDS);
    assert_int_equal(f->handler.calls, 1);
}

CLUSTER_TEST(idle_worker_follows_jobs_to_their_origin, struct worker_fixture *f)
{
    visit_after_idling(f);

    assert_reads_from(f, NODE_B);
}

CLUSTER_TEST(count_origins_disables_following, struct worker_fixture *f)
{
    create_client(f, .count_origins = true);
    visit_after_idling(f);

    assert_reads_from(f, NODE_A);
}

CLUSTER_TEST(worker_stays_on_node_that_delivers_own_jobs, struct worker_fixture *f)
{
    keep_a_busy(f, 20 * SECONDS);
    produce_on_b(f, "mail", 400, "b");
    start_worker(f);
    run_until(f, 20 * SECONDS);

    assert_reads_from(f, NODE_A);
}

CLUSTER_TEST(slow_download_sends_worker_home_for_ten_minutes, struct worker_fixture *f)
{
    visit_after_idling(f);
    run_passing_steps(f->cluster, SLOW_LINK);
    produce_on_b(f, "mail", 1, repeated("b", LARGE_SIZE));
    run_until(f, 9 * MINUTES);
    assert_reads_from(f, NODE_A);

    produce_on_b(f, "mail", 1, "b");
    run_until(f, 11 * MINUTES);
    assert_reads_from(f, NODE_A);

    produce_on_b(f, "mail", 1, "b");
    run_until(f, 12 * MINUTES);
    assert_reads_from(f, NODE_B);
}

RUN_TESTS
