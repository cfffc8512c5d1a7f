/* SPDX-License-Identifier: MIT */
/* Tests when a worker sends WORKING. For heartbeats that a node rejects, see test_worker_replica_search.c. */
#include "tests/support/worker_fixture.h"

/* ---- Preventing redelivery ---- */

CLUSTER_TEST(heartbeats_prevent_redelivery_of_long_job, struct worker_fixture *f)
{
    produce_job(f, "long", .retry_s = 2, .ttl_s = 3600);
    f->handler.heartbeating_us = 60 * SECONDS;
    start_worker(f);

    run_and_stop_after_jobs(f, 1);
    assert_int_equal(f->handler.calls, 1);
    assert_int_equal(f->retry_expiries, 0);

    /* The worker sends about one heartbeat per second, which is half of RETRY. */
    assert_in_range(disq_worker_get_counts(f->worker).heartbeats, 50, 61);

    advance(f->cluster, 10 * SECONDS); /* lets the node delete the acknowledged job */
    assert_int_equal(count_registered_jobs(f), 0);
}

/* Each job takes longer than RETRY, and so does the wait for its turn. */
CLUSTER_TEST(heartbeats_protect_whole_batch, struct worker_fixture *f)
{
    produce_jobs(f, 4, .retry_s = 2);
    set_first_outcomes(f, DISQ_JOB_DONE, DISQ_JOB_FAILED, DISQ_JOB_DEAD, DISQ_JOB_DONE);
    f->handler.heartbeating_us = 3 * SECONDS;
    start_worker(f, .dead_queue = "dead");

    run_and_stop_after_jobs(f, 4);
    assert_int_equal(f->retry_expiries, 0);
}

/* The job takes a minute. A restarts without it, so only heartbeats to B can prevent its redelivery. */
CLUSTER_TEST(heartbeats_follow_job_to_other_replica, struct worker_fixture *f)
{
    run_passing_steps(f->cluster, "produce A queue=mail replicate=2 retry=10s");
    run_passing_steps(f->cluster, "after 3s crash A for 1s");
    f->handler.heartbeating_us = 60 * SECONDS;
    start_worker(f);

    run_and_stop_after_jobs(f, 1);
    assert_int_equal(f->retry_expiries, 0);
}

/* Node A imports the jobs from B, so a WORKING that goes to their origin does not stop A's retry timer. */
CLUSTER_TEST(heartbeats_protect_many_imported_jobs, struct worker_fixture *f)
{
    enum { JOBS = 300 };
    const struct disq_addjob_options options = {.replicate = 1, .retry_s = 4, .ttl_s = 100};
    struct disq *producer = disq_new(&(struct disq_options){.nodes = "B", .env = f->env});

    for (int i = 0; i < JOBS; i++)
        assert_int_equal(disq_addjob(producer, "mail", "x", 1, &options, NULL), 0);
    disq_free(producer);

    f->handler.outcome = DISQ_JOB_PENDING;
    start_worker(f, .max_in_flight = 2 * JOBS);
    run_until(f, 3 * options.retry_s * SECONDS);

    assert_int_equal(f->handler.calls, JOBS);
    assert_int_equal(f->retry_expiries, 0);
}

CLUSTER_TEST(redelivered_pending_job_is_not_started_again, struct worker_fixture *f)
{
    produce_job(f, "x", .retry_s = 2);
    f->handler.outcome = DISQ_JOB_PENDING;
    start_worker(f, .no_heartbeat = true);
    run_until(f, 5 * SECONDS);

    assert_int_equal(f->retry_expiries, 2);
    assert_int_equal(f->handler.calls, 1);
    assert_counts(f, .held = 1);
}

/* A's heartbeats do not reach B, which requeues the job once. B's heartbeats reach A. */
static void lose_heartbeats_to_b(struct worker_fixture *f)
{
    run_passing_steps(f->cluster, "link A->B loss=100% only=WORKING\n"
                                  "produce A queue=mail replicate=2 retry=10s");
}

CLUSTER_TEST(heartbeats_move_to_node_that_redelivered_job, struct worker_fixture *f)
{
    lose_heartbeats_to_b(f);
    f->handler.outcome = DISQ_JOB_PENDING;
    start_worker(f);
    run_until(f, 1 * MINUTES);

    assert_int_equal(f->retry_expiries, 1);
    assert_int_equal(f->handler.calls, 1);
}

CLUSTER_TEST(redelivery_ends_delay_despite_heartbeats, struct worker_fixture *f)
{
    lose_heartbeats_to_b(f);
    f->handler = (struct handler){.calls_to_retry = 1, .retry_delay_s = 60};
    start_worker(f);
    run_until_handled(f, 2);

    /* B requeues the job after its RETRY of 10 s, and the worker finds it there within seconds. */
    assert_int_equal(f->retry_expiries, 1);
    assert_in_range(elapsed_us(f), 10 * SECONDS, 13 * SECONDS);
}

/* The retry timer starts when the job is queued, not when it is delivered. */
CLUSTER_TEST(heartbeat_accounts_for_time_in_queue, struct worker_fixture *f)
{
    produce_job(f, "x", .retry_s = 10);
    advance(f->cluster, 6 * SECONDS);
    f->handler.heartbeating_us = 8 * SECONDS;
    start_worker(f);

    run_and_stop_after_jobs(f, 1);
    assert_int_equal(f->retry_expiries, 0);
}

CLUSTER_TEST(unanswered_heartbeat_is_retried, struct worker_fixture *f)
{
    produce_job(f, "long", .retry_s = 10, .ttl_s = 3600);
    run_passing_steps(f->cluster, "fault A on WORKING : no-reply");
    f->handler.heartbeating_us = 20 * SECONDS;
    start_worker(f);

    run_and_stop_after_jobs(f, 1);
    assert_int_equal(f->retry_expiries, 0);
}

CLUSTER_TEST(max_pending_does_not_delay_heartbeats, struct worker_fixture *f)
{
    create_client(f, .max_pending = 1);
    produce_jobs(f, 3, .retry_s = 10);
    f->handler.heartbeating_us = FIRST_HEARTBEAT_US + 100 * MILLISECONDS;
    start_worker(f);
    allow_full_batches(f);

    run_until_handled(f, 1);
    assert_int_equal(disq_worker_get_counts(f->worker).heartbeats, 3);
    run_and_stop_after_jobs(f, 3);
    assert_int_equal(count_registered_jobs(f), 0);
}

/* The first WORKING is overdue when the handler returns, so it is pipelined with the next GETJOB. */
CLUSTER_TEST(long_poll_does_not_block_heartbeats_of_delayed_job, struct worker_fixture *f)
{
    produce_job(f, "x", .retry_s = 4);
    f->handler = (struct handler){.calls_to_retry = 1, .retry_delay_s = 12};
    f->handler.blocking_us = FIRST_HEARTBEAT_US + 100 * MILLISECONDS;
    start_worker(f, .poll_ms = 10000);

    run_until_handled(f, 2);
    assert_int_equal(f->retry_expiries, 0);
}

CLUSTER_TEST(long_poll_does_not_block_heartbeats_after_pending_job_is_retried, struct worker_fixture *f)
{
    produce_job(f, "x", .retry_s = 4);
    f->handler.outcome = DISQ_JOB_PENDING;
    start_worker(f, .poll_ms = 10000, .max_in_flight = 1);
    start_next_job(f);
    advance(f->cluster, FIRST_HEARTBEAT_US);
    disq_worker_retry(f->worker, f->handler.last_job, /* delay_s */ 12);

    run_until_handled(f, 2);
    assert_int_equal(f->retry_expiries, 0);
}

/* Each job is shorter than RETRY, but the batch is far longer. */
TEST_NO_FIXTURE(heartbeats_are_sent_between_blocking_jobs)
{
    enum { JOBS = 8 };
    static const int64_t durations_s[] = {25, 35, 55};

    FOR_EACH_ROW (i, durations_s) {
        struct worker_fixture *f = new_cluster_fixture();

        produce_jobs(f, JOBS, .retry_s = 60);
        f->handler.blocking_us = durations_s[i] * SECONDS;
        start_worker(f);

        run_and_stop_after_jobs(f, JOBS);
        assert_int_equal(f->retry_expiries, 0);
        free_worker_fixture(f);
    }
}

/* ---- Scheduling ---- */

/* Starts a worker that will leave its first job pending. It has no room for another, so it then sends nothing
 * but heartbeats. */
static void start_single_job_worker(struct worker_fixture *f)
{
    f->handler.outcome = DISQ_JOB_PENDING;
    start_connected_worker(f, .max_in_flight = 1);
    scripted_reply_job(f->a, 'a', 1);
}

/* Asserts that the worker goes idle for exactly `pause_us`, and advances the clock by that time. */
static void expect_pause(struct worker_fixture *f, int64_t pause_us)
{
    assert_int_equal(run_until_idle(f), pause_us);
    scripted_advance(f->net, pause_us);
}

SCRIPTED_TEST(heartbeat_interval_is_half_of_retry_unless_zero_or_huge, struct worker_fixture *f)
{
    static const char *const last_replies[] = {":0\r\n", ":9223372036854775807\r\n"};

    FOR_EACH_ROW (i, last_replies) {
        start_single_job_worker(f);
        scripted_reply(f->a, working_reply(6 * SECONDS));
        expect_pause(f, FIRST_HEARTBEAT_US);
        expect_pause(f, 3 * SECONDS);

        scripted_reply(f->a, last_replies[i]);
        assert_int_equal(run_until_idle(f), DISQ_NEVER);
    }
}

SCRIPTED_TEST(heartbeats_end_after_toolate, struct worker_fixture *f)
{
    start_single_job_worker(f);
    scripted_reply(f->a, working_reply(6 * SECONDS));
    scripted_reply(f->a, TOOLATE_ERROR);

    run_until(f, 10 * SECONDS);
    step_worker(f);
    assert_request_log(f->a, "GETJOB TIMEOUT 1000 COUNT 1 WITHCOUNTERS FROM mail", "WORKING " JOB_ID(1),
                       "WORKING " JOB_ID(1));
    assert_int_equal(disq_worker_next_deadline(f->worker), DISQ_NEVER);
}

SCRIPTED_TEST(heartbeat_interval_starts_when_working_is_sent, struct worker_fixture *f)
{
    const int64_t sent_at_us = SCRIPTED_START_US + FIRST_HEARTBEAT_US;
    const int64_t retry_us = 6 * SECONDS;

    start_single_job_worker(f);
    scripted_reply_after(f->a, 2 * SECONDS, working_reply(retry_us));

    run_until(f, 3 * SECONDS);
    assert_int_equal(disq_worker_next_deadline(f->worker), sent_at_us + retry_us / 2);
}

/* If the NACK was executed, a resent WORKING would dequeue the job again for its whole retry time. */
SCRIPTED_TEST(heartbeat_is_not_resent_after_nack, struct worker_fixture *f)
{
    start_single_job_worker(f);
    run_until(f, FIRST_HEARTBEAT_US + 1 * MILLISECONDS);
    disq_worker_retry(f->worker, f->handler.last_job, /* delay_s */ 0);
    step_worker(f);
    assert_contains(scripted_requests(f->a), "WORKING " JOB_ID(1) "|NACK " JOB_ID(1) "|");

    scripted_close_all(f->a);
    run_until(f, elapsed_us(f) + 1 * SECONDS);

    const char *later_requests = text_after(scripted_requests(f->a), "NACK");

    assert_contains(later_requests, "HELLO|");
    assert_not_contains(later_requests, "WORKING");
}

SCRIPTED_TEST(heartbeat_is_retried_after_connection_resets, struct worker_fixture *f)
{
    enum { ATTEMPTS_PER_CALL = 4 };
    const int64_t retry_us = 300 * SECONDS;

    start_single_job_worker(f);
    for (int i = 0; i < ATTEMPTS_PER_CALL; i++)
        scripted_reset(f->a);
    scripted_reply(f->a, working_reply(retry_us));

    expect_pause(f, FIRST_HEARTBEAT_US);
    expect_pause(f, FIRST_BACKOFF_US); /* after the failed call */
    expect_pause(f, retry_us / 2);     /* after the successful one */
    assert_counts(f, .heartbeats = 2, .held = 1);
}

/* The worker is full, so only WORKING makes it connect. Each WORKING tries the delivering node first. */
SCRIPTED_TEST(heartbeats_respect_reconnect_backoff, struct worker_fixture *f)
{
    f->handler.outcome = DISQ_JOB_PENDING;
    scripted_set_node_list(f->a, "a a 1 1"); /* a is the only node */
    create_connected_client(f, .connect_attempts = 1);
    start_worker(f, .max_in_flight = 1);
    scripted_reply_job(f->a, 'a', 1);
    run_until(f, 100 * MILLISECONDS);

    scripted_refuse(f->a, /* is_late */ false);
    run_until(f, 30 * SECONDS);

    /* The first is due at 0.5 s, and the others follow after 0.1, 0.2, 0.4, 0.8, 1.6, 3.2, 6.4 and 10 s. */
    assert_int_equal(disq_worker_get_counts(f->worker).heartbeats, 9);
}

/* The replies to the second GETJOB and the pipelined WORKING arrive together. */
SCRIPTED_TEST(rejected_heartbeat_does_not_delay_getjob, struct worker_fixture *f)
{
    const int64_t replies_at_us = FIRST_HEARTBEAT_US + 100 * MILLISECONDS;

    f->handler.outcome = DISQ_JOB_PENDING;
    start_connected_worker(f, .max_in_flight = 2, .max_batch = 1);
    scripted_reply_job(f->a, 'a', 1);
    scripted_reply_after(f->a, replies_at_us, NO_JOBS_REPLY TOOLATE_ERROR);

    run_until(f, replies_at_us + 1 * MILLISECONDS);
    assert_request_log(f->a, "GETJOB TIMEOUT 1000 COUNT 1 WITHCOUNTERS FROM mail",
                       "GETJOB TIMEOUT 500 COUNT 1 WITHCOUNTERS FROM mail", "WORKING " JOB_ID(1),
                       "GETJOB TIMEOUT 500 COUNT 1 WITHCOUNTERS FROM mail");
    assert_counts(f, .heartbeats = 1, .held = 1);
}

SCRIPTED_TEST(late_working_reply_does_not_undo_renewal, struct worker_fixture *f)
{
    const int64_t redelivery_at_us = FIRST_HEARTBEAT_US + 100 * MILLISECONDS;

    f->handler.outcome = DISQ_JOB_PENDING;
    start_connected_worker(f, .max_in_flight = 2, .max_batch = 1);
    scripted_reply_job(f->a, 'a', 1);
    scripted_reply_after(f->a, redelivery_at_us, BATCH_REPLY(JOB_ID(1)));
    scripted_reply_after(f->a, 200 * MILLISECONDS, working_reply(10 * MINUTES));

    run_until(f, redelivery_at_us + 300 * MILLISECONDS);
    assert_int_equal(f->handler.calls, 1);
    assert_int_equal(disq_worker_get_counts(f->worker).heartbeats, 2);
}

/* The second job reuses the first one's slot, and must not inherit the long retry time in its reply. */
SCRIPTED_TEST(late_working_reply_does_not_affect_other_jobs, struct worker_fixture *f)
{
    const int64_t second_job_at_us = FIRST_HEARTBEAT_US + 100 * MILLISECONDS;

    f->handler.outcome = DISQ_JOB_PENDING;
    start_connected_worker(f, .max_in_flight = 2, .max_batch = 1);
    scripted_reply_job(f->a, 'a', 1);
    scripted_reply_after(f->a, second_job_at_us, BATCH_REPLY(JOB_ID(2)));
    scripted_reply_after(f->a, 200 * MILLISECONDS, working_reply(10 * MINUTES));

    /* Release the first job while its WORKING is unanswered. */
    run_until(f, FIRST_HEARTBEAT_US + 50 * MILLISECONDS);
    assert_int_equal(disq_worker_get_counts(f->worker).heartbeats, 1);
    assert_int_equal(disq_worker_done(f->worker, f->handler.last_job, DISQ_JOB_UNACKED), 0);

    run_until(f, second_job_at_us + FIRST_HEARTBEAT_US + 50 * MILLISECONDS);
    assert_int_equal(f->handler.calls, 2);
    assert_contains(scripted_requests(f->a), "WORKING " JOB_ID(2) "|");
    assert_int_equal(disq_worker_get_counts(f->worker).held, 1);
}

/* ---- Expedited heartbeats ----
 *
 * After a slow job, the worker sends the next batch's heartbeats before it starts any of those jobs. */

enum { FAST_JOB_US = FIRST_HEARTBEAT_US, SLOW_JOB_US = FAST_JOB_US + 1 };

/* The second job is fetched 10 s before its retry timer expires, and then blocks for 25 s. */
static void run_two_blocking_batches(struct worker_fixture *f)
{
    produce_jobs(f, 2, .retry_s = 35);
    f->handler.blocking_us = 25 * SECONDS;
    start_worker(f, .max_batch = 1);
    run_until_handled(f, 2);
}

CLUSTER_TEST(heartbeat_precedes_batch_after_blocking_job, struct worker_fixture *f)
{
    run_two_blocking_batches(f);

    assert_int_equal(f->retry_expiries, 0);
    assert_int_equal(disq_worker_get_counts(f->worker).heartbeats, 1);
}

/* Starts the next job, and returns the number of heartbeats that the worker sent on the way. */
static int64_t count_heartbeats_until_next_job(struct worker_fixture *f)
{
    int64_t earlier = disq_worker_get_counts(f->worker).heartbeats;

    start_next_job(f);
    return disq_worker_get_counts(f->worker).heartbeats - earlier;
}

CLUSTER_TEST(fast_batch_ends_expedited_heartbeats, struct worker_fixture *f)
{
    run_two_blocking_batches(f);
    f->handler.blocking_us = 0;
    produce_jobs(f, 3);

    /* Only the first of the fast jobs follows a slow one. */
    assert_int_equal(count_heartbeats_until_next_job(f), 1);
    assert_int_equal(count_heartbeats_until_next_job(f), 0);
    assert_int_equal(count_heartbeats_until_next_job(f), 0);
}

/* Adds more jobs than any test needs, and makes the handler leave each one pending. */
static void prepare_pending_jobs(struct worker_fixture *f)
{
    produce_jobs(f, 5);
    f->handler.outcome = DISQ_JOB_PENDING;
}

/* The worker is not stepped during the delay, so the job ends without a heartbeat of its own. */
static void end_job_after(struct worker_fixture *f, const struct disq_job *job, int64_t delay_us)
{
    advance(f->cluster, delay_us);
    assert_int_equal(disq_worker_done(f->worker, job, DISQ_JOB_DONE), 0);
}

static void run_job_for(struct worker_fixture *f, int64_t duration_us)
{
    const struct disq_job *job = start_next_job(f);

    end_job_after(f, job, duration_us);
}

CLUSTER_TEST(slow_pending_job_expedites_heartbeats, struct worker_fixture *f)
{
    prepare_pending_jobs(f);
    start_worker(f, .max_batch = 1);
    run_job_for(f, SLOW_JOB_US);

    assert_int_equal(count_heartbeats_until_next_job(f), 1);
}

CLUSTER_TEST(slow_job_that_is_retried_expedites_heartbeats, struct worker_fixture *f)
{
    prepare_pending_jobs(f);
    start_worker(f, .max_batch = 1);
    start_next_job(f);
    advance(f->cluster, SLOW_JOB_US);
    disq_worker_retry(f->worker, f->handler.last_job, /* delay_s */ 60);

    assert_int_equal(count_heartbeats_until_next_job(f), 2); /* the delayed job's and the new job's */
}

CLUSTER_TEST(slow_handler_expedites_heartbeats_while_its_job_is_pending, struct worker_fixture *f)
{
    prepare_pending_jobs(f);
    start_worker(f, .max_batch = 1, .max_in_flight = 2);
    f->handler.blocking_us = SLOW_JOB_US;
    start_next_job(f);
    f->handler.blocking_us = 0;

    assert_int_equal(count_heartbeats_until_next_job(f), 1);
}

CLUSTER_TEST(slow_job_does_not_override_no_heartbeat, struct worker_fixture *f)
{
    prepare_pending_jobs(f);
    start_worker(f, .max_batch = 1, .no_heartbeat = true);
    run_job_for(f, SLOW_JOB_US);

    assert_int_equal(count_heartbeats_until_next_job(f), 0);
}

CLUSTER_TEST(heartbeats_are_expedited_until_slots_are_refilled, struct worker_fixture *f)
{
    const struct disq_job *first;

    prepare_pending_jobs(f);
    start_worker(f, .max_batch = 1, .max_in_flight = 2);
    first = start_next_job(f);
    run_job_for(f, SLOW_JOB_US);
    end_job_after(f, first, 0);

    assert_int_equal(count_heartbeats_until_next_job(f), 1);
    assert_int_equal(count_heartbeats_until_next_job(f), 1);
}

CLUSTER_TEST(fast_pending_job_ends_expedited_heartbeats, struct worker_fixture *f)
{
    prepare_pending_jobs(f);
    start_worker(f, .max_batch = 1);
    run_job_for(f, SLOW_JOB_US);
    run_job_for(f, FAST_JOB_US);

    assert_int_equal(count_heartbeats_until_next_job(f), 0);
}

/* The jobs overlap, so that only the first takes longer than FAST_JOB_US. Both end before the next fetch. */
CLUSTER_TEST(slow_job_expedites_next_batch_even_if_fast_job_ends_last, struct worker_fixture *f)
{
    const struct disq_job *slow;
    const struct disq_job *fast;

    prepare_pending_jobs(f);
    start_worker(f, .max_batch = 1, .max_in_flight = 2);
    slow = start_next_job(f);
    advance(f->cluster, FAST_JOB_US / 2);
    fast = start_next_job(f);
    end_job_after(f, slow, FAST_JOB_US);
    end_job_after(f, fast, 0);

    assert_int_equal(count_heartbeats_until_next_job(f), 1);
    assert_int_equal(count_heartbeats_until_next_job(f), 0);
}

/* The second job exceeds max_deliveries, so its batch never reaches the handler. */
CLUSTER_TEST(unhandled_batch_does_not_end_expedited_heartbeats, struct worker_fixture *f)
{
    char id[DISQ_ID_LEN + 1];
    const char *ids[] = {id};

    produce_job(f, "x");
    assert_int_equal(disq_addjob(f->client, "mail", "y", 1, NULL, id), 0);
    assert_int_equal(disq_dequeue(f->client, ids, 1, NULL), 0);
    assert_int_equal(disq_nack(f->client, ids, 1, NULL), 0);
    produce_job(f, "z");
    f->handler.blocking_us = SLOW_JOB_US;
    start_worker(f, .max_batch = 1, .max_deliveries = 1, .dead_queue = "dead");
    start_next_job(f);

    assert_int_equal(count_heartbeats_until_next_job(f), 2); /* for y and z */
    assert_string_equal(f->handler.bodies, "x|z|");
}

/* ---- Jobs that wait in a batch ---- */

/* At the usual interval, the third job's heartbeat would be due only after the second has started. */
CLUSTER_TEST(job_shorter_than_retry_does_not_expire_waiting_jobs, struct worker_fixture *f)
{
    static const int64_t durations_s[] = {1, 2, 56, 25, 40};

    produce_jobs(f, ARRAY_LEN(durations_s) + 1, .retry_s = 60);
    start_worker(f);
    allow_full_batches(f);

    FOR_EACH_ROW (i, durations_s) {
        f->handler.blocking_us = durations_s[i] * SECONDS;
        start_next_job(f);
    }
    assert_int_equal(f->retry_expiries, 0);
}

CLUSTER_TEST(waiting_job_gets_heartbeat_after_twentieth_of_retry, struct worker_fixture *f)
{
    enum { JOBS = 16 };

    produce_jobs(f, JOBS, .retry_s = 12);
    f->handler.blocking_us = 100 * MILLISECONDS;
    start_worker(f);
    allow_full_batches(f);
    run_and_stop_after_jobs(f, JOBS);

    /* These are the jobs that are still waiting after 0.5 s and 1.1 s. */
    assert_counts(f, .done = JOBS, .heartbeats = 11 + 5);
}

/* The batches have 1, 2 and 4 jobs, and none lasts until its first heartbeats would be due. */
CLUSTER_TEST(batch_after_slow_one_gets_heartbeats_at_once, struct worker_fixture *f)
{
    produce_jobs(f, 7);
    f->handler.blocking_us = 150 * MILLISECONDS;
    start_worker(f);

    run_until_handled(f, 3);
    assert_int_equal(disq_worker_get_counts(f->worker).heartbeats, 0);
    start_next_job(f);
    assert_int_equal(disq_worker_get_counts(f->worker).heartbeats, 4);
}

RUN_TESTS
