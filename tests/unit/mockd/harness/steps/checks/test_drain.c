/* SPDX-License-Identifier: MIT */
/* Tests when waiting for jobs skips the auto clock ahead, and when it takes real time. */
#define SET_UP set_up_auto_clock

#include "tests/support/control_fixture.h"

#define assert_skipped_about(f, us) assert_in_range(get_skipped_us(f), (us) - SECONDS, (us) + SECONDS)

/* Adds a job whose expiry ends a wrong skip, so that the test fails rather than hangs. */
static void prevent_endless_skip(struct conn *client)
{
    add_job_with(client, "unread", "TTL 4000");
}

/* A RETRY 0 job is complete as soon as it is delivered. */
static void complete_job(struct conn *worker, const char *queue)
{
    hold_job_with(worker, queue, "RETRY 0 REPLICATE 1");
}

TEST(drain_skips_only_until_its_first_job_is_queued, struct fixture *f)
{
    struct conn *producer = new_client(f, "A.w");

    add_job_with(producer, "q", "REPLICATE 1 DELAY 100");
    add_job_with(producer, "q", "REPLICATE 1 DELAY 300");
    add_job_with(producer, "unread", "REPLICATE 1");

    run_failing_step(f, "drain q", 20 * SECONDS);
    assert_skipped_about(f, 100 * SECONDS);
}

/* No timer can add the missing job, and a skip could end a fault before the producer has run into it. */
TEST_WITH(drain_does_not_skip_while_waiting_for_addjob, set_up_lone_node, tear_down, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    complete_job(worker, "q");
    prevent_endless_skip(worker);

    assert_starts_with(query_and_wait(f->control, "drain q added=2 within 500ms", 1 * SECONDS), "-FAILED");
    assert_no_skip(f);
}

TEST_WITH(drain_ignores_consumer_of_other_queue, set_up_lone_node, tear_down, struct fixture *f)
{
    assert_ok(f->control, "produce A queue=sms");
    assert_ok(f->control, "consume slow = A queue=sms takes=2m");
    run_loop(f, 1 * SECONDS);
    complete_job(new_client(f, "A.w"), "q");

    start_step(f, "drain q added=2", 5 * SECONDS);
    assert_step_blocks_for(f, 1 * SECONDS);
    assert_no_skip(f);

    await_failure(f);
    assert_ok(f->control, "cancel slow");
}

/* A peer, a blocked client or a nonzero RETRY would each keep a timer running, which would also end it. */
TEST_WITH(skip_ends_ten_minutes_before_first_queued_job_expires, set_up_lone_node, tear_down,
          struct fixture *f)
{
    struct conn *producer = new_client(f, "A.w");

    add_job_with(producer, "expires-last", "RETRY 0 TTL 9000");
    add_job_with(producer, "expires-first", "RETRY 0 TTL 4600");
    add_job_with(producer, "mail", "DELAY 7200");

    start_step(f, "drain mail", 1 * HOURS);
    assert_step_blocks_for(f, 1 * SECONDS);
    assert_skipped_about(f, 4600 * SECONDS - 10 * MINUTES);
}

/* No timer can complete a lost job, so the step must leave the worker all of its time. */
TEST_WITH(drain_does_not_skip_while_waiting_for_late_ack, set_up_lone_node, tear_down, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");
    const char *lost_id = hold_job(worker, "mail");

    assert_ok(worker, "DEBUG FLUSHALL");
    prevent_endless_skip(worker);
    send_blocking(new_client(f, "A.idle"), "GETJOB FROM mail");

    start_step(f, "drain mail", 4 * HANDLER_TIMEOUT_US);
    assert_step_blocks_for(f, 2 * HANDLER_TIMEOUT_US);
    assert_no_skip(f);

    query(worker, formatted("ACKJOB %s", lost_id));
    run_loop(f, 1 * SECONDS);
    assert_received(f->control, "+OK");
}

/* The second queue gets its first job only once the worker has processed the delayed one. */
TEST(drain_skips_while_later_stage_has_no_job, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");
    const char *id = add_job_with(worker, "orders", "DELAY 600");

    start_step(f, "drain orders mail", 2 * SECONDS);
    assert_contains(query_and_wait(worker, "GETJOB FROM orders", 1 * SECONDS), id);

    apply_to_job(worker, "ACKJOB", id);
    assert_contains(await_failure(f), "ADDJOB to queue mail");
}

/* GETJOB tries its queues in order, so a busy worker may not look at the last one for a long time. */
TEST(drain_does_not_expire_job_in_low_priority_queue, struct fixture *f)
{
    const int64_t pause_between_jobs_us = 20 * MILLISECONDS;
    struct conn *worker = new_client(f, "A.w");
    const char *high_id = add_job(worker, "high");
    const char *low_id = add_job_with(worker, "low", "TTL 600");

    add_job_with(worker, "high", "DELAY 3600"); /* a skip to this job would expire the low one */
    assert_string_equal(fetch_job(worker, "high low"), high_id);

    send_line(f->control, "drain high");
    assert_step_blocks_for(f, HANDLER_TIMEOUT_US + 2 * SECONDS);
    apply_to_job(worker, "ACKJOB", high_id);
    run_loop(f, pause_between_jobs_us);

    assert_string_equal(fetch_job(worker, "high low"), low_id);
}

TEST(drain_waits_for_departed_worker_only_until_ack, struct fixture *f)
{
    struct conn *producer = new_client(f, "A.producer");
    struct conn *worker = new_client(f, "A.worker");
    const char *held_id = add_job(producer, "q");
    const char *delayed_id = add_job_with(producer, "q", "DELAY 100");

    fetch_job(worker, "q");
    disconnect(worker);

    send_line(f->control, "drain q");
    assert_step_blocks_for(f, 2 * SECONDS);
    assert_no_skip(f);

    apply_to_job(producer, "ACKJOB", held_id);
    assert_contains(query_and_wait(producer, "GETJOB FROM q", 1 * SECONDS), delayed_id);
}

/* The ADDJOB was sent before the step, but on another connection. */
TEST(drain_waits_for_request_in_flight, struct fixture *f)
{
    struct conn *client = new_client(f, "A.w");

    complete_job(client, "q");
    start_step(f, "drain q", 1 * SECONDS);
    assert_step_blocks_for(f, IN_FLIGHT_GRACE_US / 2);
    add_job(client, "q");

    assert_contains(await_failure(f), "1 outstanding");
}

/* The check must leave a polling worker the time to fetch the job that B requeues. */
TEST(duplicate_check_waits_for_requeue, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");
    const char *id = hold_job_with(worker, "mail", "RETRY 10");

    /* Another queue also has a job waiting, but its consumer does not need real time. */
    assert_ok(f->control, "produce A queue=sms count=2 replicate=1");
    assert_ok(f->control, "consume slow = A queue=sms takes=2m");
    run_loop(f, 1 * SECONDS);

    assert_ok(f->control, "partition A | B for 50s");
    apply_to_job(worker, "ACKJOB", id);
    send_line(f->control, "check guarantees duplicates=0");
    assert_step_blocks_for(f, 11 * SECONDS);

    assert_contains(query(new_client(f, "B.w"), "GETJOB NOHANG FROM mail"), id);
    run_loop(f, 1 * SECONDS);
    assert_contains(receive_reply(f->control), "duplicates=0, got 1");
    assert_ok(f->control, "cancel slow");
}

RUN_TESTS
