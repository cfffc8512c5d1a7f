/* SPDX-License-Identifier: MIT */
/* Tests what a stopping worker does with its jobs, and how long it takes. See client/worker/shutdown.h. */
#include "tests/support/worker_fixture.h"

/* ---- Remaining jobs ---- */

CLUSTER_TEST(stop_between_steps_starts_no_further_job, struct worker_fixture *f)
{
    produce_jobs(f, 3);
    start_worker(f);
    allow_full_batches(f);
    run_until_handled(f, 1);

    stop_and_drain(f);
    assert_int_equal(f->handler.calls, 1);
    assert_int_equal(get_queue_length(f, "mail"), 2);
}

/* Requeuing would lose the RETRY 0 job, and would send the retried one to dead_queue without an attempt. */
CLUSTER_TEST(stop_requeues_unstarted_jobs_that_can_return, struct worker_fixture *f)
{
    produce_job(f, "current");
    produce_job(f, "last try");
    fetch_and_nack(f, 2);
    produce_job(f, "unstarted");
    produce_job(f, "once", .at_most_once = true);
    start_worker(f, .max_deliveries = 2, .dead_queue = "dead");
    allow_full_batches(f);

    run_and_stop_after_jobs(f, 1);
    assert_string_equal(f->handler.bodies, "current|last try|once|");
    assert_int_equal(disq_worker_get_counts(f->worker).failed, 0);
    assert_int_equal(get_queue_length(f, "mail"), 1);
    assert_int_equal(count_registered_jobs(f), 1);
}

CLUSTER_TEST(stop_requeues_jobs_awaiting_retry, struct worker_fixture *f)
{
    produce_job(f, "x", .retry_s = 600);
    f->handler = (struct handler){.calls_to_retry = 1, .retry_delay_s = 3600};
    start_worker(f, .max_in_flight = 1);

    run_and_stop_after_jobs(f, 1);
    assert_in_range(elapsed_us(f), 0, 2 * SECONDS);
    assert_int_equal(get_queue_length(f, "mail"), 1);
}

SCRIPTED_TEST(job_fetched_after_stop_is_requeued, struct worker_fixture *f)
{
    const int64_t getjob_us = 500 * MILLISECONDS;
    const int64_t nack_us = 200 * MILLISECONDS;

    start_connected_worker(f);
    scripted_reply_after(f->a, getjob_us, BATCH_REPLY(JOB_ID(1)));
    scripted_reply_after(f->a, nack_us, NACK_REPLY);
    step_worker(f);

    disq_worker_stop(f->worker);
    step_worker(f);
    scripted_advance(f->net, getjob_us);
    step_worker(f);
    assert_counts(f, .held = 1); /* NACK is pending */

    assert_int_equal(disq_worker_run(f->worker), 0);
    assert_int_equal(elapsed_us(f), getjob_us + nack_us);
    assert_request_log(f->a, "GETJOB TIMEOUT 1000 COUNT 1 WITHCOUNTERS FROM mail", "NACK " JOB_ID(1));
    assert_int_equal(f->handler.calls, 0);
    assert_counts(f, .held = 0, .failed = 0);
}

/* The last GETJOB redelivers a finished job. If it were requeued, another worker would handle it again. */
SCRIPTED_TEST(stop_does_not_requeue_finished_job, struct worker_fixture *f)
{
    scripted_set_node_list(f->a, "a a 1 1"); /* a is the only node */
    start_connected_worker(f);
    script_job_and_ack(f, 1);
    scripted_reply_after(f->a, 500 * MILLISECONDS, BATCH_REPLY(JOB_ID(1)));
    scripted_reply(f->a, ACK_REPLY);
    run_until(f, 100 * MILLISECONDS);
    scripted_clear_requests(f->a);

    stop_and_drain(f);
    assert_int_equal(f->handler.calls, 1);
    assert_request_log(f->a, "ACKJOB " JOB_ID(1));
}

/* The deadline for stopping must not cut short the application's own work. */
CLUSTER_TEST(stopping_worker_waits_for_slow_handler, struct worker_fixture *f)
{
    produce_job(f, "x", .retry_s = 2);
    f->handler.heartbeating_us = 10 * SECONDS;
    start_worker(f);

    run_and_stop_after_jobs(f, 1);
    assert_int_equal(f->handler.calls, 1);
    assert_int_equal(f->retry_expiries, 0);
    assert_int_equal(count_registered_jobs(f), 0);
}

/* ---- Failing acknowledgments ---- */

/* Scripts more errors than the worker has time to receive. */
static void fail_remaining_requests(struct scripted_server *server)
{
    for (int i = 0; i < 10; i++)
        scripted_reply(server, MISCONF_ERROR);
}

SCRIPTED_TEST(stopping_worker_abandons_failing_acks, struct worker_fixture *f)
{
    start_connected_worker(f);
    scripted_reply_job(f->a, 'a', 1);
    fail_remaining_requests(f->a);

    run_and_stop_after_jobs(f, 1);
    assert_int_equal(elapsed_us(f), DEFAULT_POLL_US + DEFAULT_STOP_GRACE_US);
    assert_int_equal(disq_worker_get_counts(f->worker).done, 1);
    assert_int_equal(disq_worker_get_counts(f->worker).unacked, 0);
    assert_int_equal(disq_worker_get_counts(f->worker).abandoned, 1);
}

/* The last GETJOB redelivers a finished job during the grace period, and acknowledging it keeps failing. */
SCRIPTED_TEST(late_finished_job_restarts_grace_period_once, struct worker_fixture *f)
{
    const int64_t redelivery_us = 1700 * MILLISECONDS;

    scripted_set_node_list(f->a, "a a 1 1"); /* a is the only node */
    start_connected_worker(f);
    script_job_and_ack(f, 1);
    scripted_reply_after(f->a, redelivery_us, BATCH_REPLY(JOB_ID(1)));
    fail_remaining_requests(f->a);
    run_until_handled(f, 1);

    stop_and_drain(f);
    assert_int_equal(elapsed_us(f), redelivery_us + DEFAULT_STOP_GRACE_US);
    assert_int_equal(f->handler.calls, 1);
    assert_int_equal(disq_worker_get_counts(f->worker).abandoned, 1);
}

SCRIPTED_TEST(stopping_worker_acks_job_after_outage, struct worker_fixture *f)
{
    f->handler.outcome = DISQ_JOB_PENDING;
    create_connected_client(f, .connect_attempts = 1);
    start_worker(f, .no_heartbeat = true);
    scripted_reply_job(f->a, 'a', 1);
    run_until_handled(f, 1);

    /* The outage ends during a long backoff, which lasts from 1.5 s to 3.1 s. */
    scripted_refuse(f->a, /* is_late */ false);
    scripted_refuse(f->b, /* is_late */ false);
    scripted_refuse(f->c, /* is_late */ false);
    run_until(f, 2500 * MILLISECONDS);
    scripted_accept(f->a);
    scripted_clear_requests(f->a);
    scripted_reply(f->a, ACK_REPLY);

    disq_worker_stop(f->worker);
    assert_int_equal(disq_worker_done(f->worker, f->handler.last_job, DISQ_JOB_DONE), 0);
    assert_int_equal(disq_worker_run(f->worker), 0);
    assert_request_log(f->a, "HELLO", "ACKJOB " JOB_ID(1));
}

/* ---- Unresponsive nodes ---- */

/* Stops the worker `delay_us` from now, and returns the time that stopping takes. As with a stop from another
 * thread, the worker notices it only when its current wait ends. */
static int64_t measure_stop_us(struct worker_fixture *f, int64_t delay_us)
{
    int64_t stop_at_us = elapsed_us(f) + delay_us;

    wait_for_next_step(f);
    while (elapsed_us(f) < stop_at_us) {
        step_worker(f);
        wait_for_next_step(f);
    }

    disq_worker_stop(f->worker);
    while (disq_worker_step(f->worker) == DISQ_AGAIN)
        wait_for_next_step(f);
    assert_int_equal(disq_worker_step(f->worker), 0);
    return elapsed_us(f) - stop_at_us;
}

/* Starts a worker that reads from A, and returns its pending job, which was added on the node `origin`. */
static const struct disq_job *start_job_from(struct worker_fixture *f, const char *origin)
{
    struct disq *producer = disq_new(&(struct disq_options){.nodes = origin, .env = f->env});

    assert_int_equal(disq_addjob(producer, "mail", "x", 1, NULL, NULL), 0);
    disq_free(producer);

    set_first_outcomes(f, DISQ_JOB_PENDING);
    start_worker(f, .dead_queue = "dead", .max_in_flight = 1);
    return start_next_job(f);
}

/* Runs `freeze_step` just before the job's outcome is reported, and stops the worker `delay_us` later. */
static void assert_timely_stop_for_each_outcome(const char *origin, const char *freeze_step, int64_t delay_us)
{
    for (enum disq_outcome outcome = DISQ_JOB_DONE; outcome <= DISQ_JOB_DEAD; outcome++) {
        struct worker_fixture *f = new_cluster_fixture();
        const struct disq_job *job = start_job_from(f, origin);

        run_passing_steps(f->cluster, freeze_step);
        assert_int_equal(disq_worker_done(f->worker, job, outcome), 0);

        assert_in_range(measure_stop_us(f, delay_us), 0, DEFAULT_POLL_US + DEFAULT_STOP_GRACE_US);
        free_worker_fixture(f);
    }
}

/* The delays range from before the outcome is sent until after its call has timed out. */
TEST_NO_FIXTURE(worker_stops_on_time_with_frozen_nodes)
{
    static const char *const freezes[] = {"freeze A", "freeze B", "freeze A B"};
    static const int64_t delays_ms[] = {0, 1, 1400, 2600, 5100};

    FOR_EACH_ROW (i, freezes) {
        FOR_EACH_ROW (j, delays_ms) {
            assert_timely_stop_for_each_outcome("A", freezes[i], delays_ms[j] * MILLISECONDS);
            assert_timely_stop_for_each_outcome("B", freezes[i], delays_ms[j] * MILLISECONDS);
        }
    }
}

/* The job was created and delivered by A, so no ACKJOB goes to B until the worker gives up on A, halfway
 * through the grace period. */
CLUSTER_TEST(stopping_worker_acks_on_another_node, struct worker_fixture *f)
{
    const struct disq_job *job = start_job_from(f, "A");
    struct disq_show_result show;

    run_passing_steps(f->cluster, "freeze A");
    assert_int_equal(disq_worker_done(f->worker, job, DISQ_JOB_DONE), 0);

    assert_int_equal(measure_stop_us(f, 0), DEFAULT_POLL_US + DEFAULT_STOP_GRACE_US / 2);
    assert_string_equal(disq_home_node_id(f->client), mockd_node_id(f->cluster, 1 /* B */));
    assert_int_equal(disq_show(f->client, f->handler.last_id, &show), 0);
    assert_string_equal(show.state, "acked");
}

/* The first ACKJOB gets no reply, and all nodes are unreachable from then on. */
SCRIPTED_TEST(worker_stops_on_time_if_all_nodes_freeze, struct worker_fixture *f)
{
    f->handler.stop_after_calls = 1;
    start_connected_worker(f);
    scripted_reply_job(f->a, 'a', 1);
    run_until_handled(f, 1);
    scripted_freeze(f->a);
    scripted_freeze(f->b);
    scripted_freeze(f->c);

    assert_int_equal(disq_worker_run(f->worker), 0);
    assert_int_equal(elapsed_us(f), DEFAULT_POLL_US + DEFAULT_STOP_GRACE_US);
}

SCRIPTED_TEST(endless_reply_does_not_block_stop, struct worker_fixture *f)
{
    enum { POLL_MS = 100 };
    const int64_t give_up_us = POLL_MS * MILLISECONDS + DEFAULT_STOP_GRACE_US / 2;
    const int64_t tolerance_us = 130 * MILLISECONDS; /* about two rounds of 64 reads, at 1 ms per read */

    start_connected_worker(f, .poll_ms = POLL_MS);
    scripted_reply(f->a, "$1000000000\r\n");
    scripted_flood(f->a, "x");
    step_worker(f);

    stop_and_drain(f);
    assert_in_range(elapsed_us(f), give_up_us, give_up_us + tolerance_us);
}

/* Starts a worker, and stops it halfway between two polls, when it has tried to connect for a few seconds. */
static void assert_stops_within_poll_ms(struct worker_fixture *f)
{
    enum { POLL_MS = 500, POLL_US = POLL_MS * MILLISECONDS };

    start_worker(f, .poll_ms = POLL_MS);
    step_worker(f);
    assert_in_range(measure_stop_us(f, 3 * SECONDS + POLL_US / 2), 0, POLL_US);
}

SCRIPTED_TEST(worker_stops_between_discovery_rounds, struct worker_fixture *f)
{
    scripted_refuse(f->a, /* is_late */ false);
    create_client(f, .connect_attempts = 1, .backoff_initial_ms = 8000);

    assert_stops_within_poll_ms(f);
}

SCRIPTED_TEST(worker_stops_during_backoff_within_discovery_round, struct worker_fixture *f)
{
    scripted_refuse(f->a, /* is_late */ false);
    create_client(f, .connect_timeout_ms = 60000, .backoff_initial_ms = 8000);

    assert_stops_within_poll_ms(f);
}

SCRIPTED_TEST(worker_stops_while_connecting_to_frozen_node, struct worker_fixture *f)
{
    scripted_freeze(f->a);
    create_client(f, .connect_timeout_ms = 60000);

    assert_stops_within_poll_ms(f);
}

/* ---- Slow dead letters ---- */

/* The worker gives up on unresponsive nodes after 1750 ms. A is still replying then, because the dead letters
 * take 16 * 120 = 1920 ms. */
CLUSTER_TEST(stopping_worker_keeps_slow_node, struct worker_fixture *f)
{
    enum { JOBS = 16 };

    produce_jobs(f, JOBS);
    run_passing_steps(f->cluster, formatted("fault any on ADDJOB x%d : delay 120ms", JOBS));
    f->handler.outcome = DISQ_JOB_DEAD;
    start_worker(f, .dead_queue = "dead");

    run_and_stop_after_jobs(f, JOBS);
    assert_int_equal(disq_worker_get_counts(f->worker).dead, JOBS);
    assert_int_equal(disq_worker_get_counts(f->worker).unacked, 0);
}

/* Reports one job as dead, and another as done once the dead letter's slow ADDJOB has been sent. */
static void stop_behind_slow_dead_letter(struct worker_fixture *f, int64_t stop_grace_ms)
{
    const struct disq_job *dead;
    const struct disq_job *done;

    produce_job(f, "dead");
    produce_job(f, "done");
    run_passing_steps(f->cluster, "fault any on ADDJOB : delay 4s");
    f->handler.outcome = DISQ_JOB_PENDING;
    start_worker(f, .dead_queue = "dead", .max_in_flight = 2, .stop_grace_ms = stop_grace_ms);
    dead = start_next_job(f);
    done = start_next_job(f);

    assert_int_equal(disq_worker_done(f->worker, dead, DISQ_JOB_DEAD), 0);
    step_worker(f);
    assert_int_equal(disq_worker_done(f->worker, done, DISQ_JOB_DONE), 0);
    step_worker(f);

    /* The acknowledgment has deleted its job without waiting for the ADDJOB. */
    assert_int_equal(disq_show(f->client, f->handler.last_id, NULL), DISQ_NOJOB);
    assert_int_equal(elapsed_us(f), 0);

    stop_and_drain(f);
}

CLUSTER_TEST(stop_abandons_only_slow_dead_letter, struct worker_fixture *f)
{
    stop_behind_slow_dead_letter(f, /* stop_grace_ms */ 0); /* selects the default */

    assert_int_equal(elapsed_us(f), DEFAULT_POLL_US + DEFAULT_STOP_GRACE_US / 2);
    assert_int_equal(disq_worker_get_counts(f->worker).dead, 0);
    assert_int_equal(disq_worker_get_counts(f->worker).abandoned, 1);
}

CLUSTER_TEST(longer_grace_period_waits_for_dead_letter, struct worker_fixture *f)
{
    const int64_t replication_us = 2 * MILLISECONDS; /* one round trip between the nodes */
    const int64_t fault_delay_us = 4 * SECONDS;

    stop_behind_slow_dead_letter(f, /* stop_grace_ms */ 10000);

    assert_int_equal(elapsed_us(f), replication_us + fault_delay_us);
    assert_int_equal(disq_worker_get_counts(f->worker).dead, 1);
    assert_int_equal(disq_worker_get_counts(f->worker).abandoned, 0);
}

RUN_TESTS
