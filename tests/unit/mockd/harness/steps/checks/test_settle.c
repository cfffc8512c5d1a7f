/* SPDX-License-Identifier: MIT */
/* Tests `settle` on the control port. */
#define SET_UP set_up_lone_node

#include "mockd/harness/steps/step.h"
#include "tests/support/control_fixture.h"

static void assert_settle_waits_for_first_job(struct fixture *f)
{
    struct conn *producer = new_client(f, "A.w");

    assert_ok(f->control, "consume A queue=q then crash B");
    assert_ok(f->control, "advance 1m");
    send_line(f->control, "settle q");
    assert_step_blocks_for(f, 5 * SECONDS);

    add_job_with(producer, "q", "REPLICATE 2"); /* needs B, which `settle` has restarted */
    run_loop(f, 1 * SECONDS);
    assert_received(f->control, "+OK");

    assert_contains(run_failing_step(f, "settle unused", 1 * SECONDS), "ADDJOB to queue unused");
}

TEST_WITH(settle_waits_for_first_job_on_manual_clock, set_up_manual_clock, tear_down, struct fixture *f)
{
    assert_settle_waits_for_first_job(f);
}

TEST_WITH(settle_waits_for_first_job_on_auto_clock, set_up_auto_clock, tear_down, struct fixture *f)
{
    assert_settle_waits_for_first_job(f);
}

TEST_WITH(settle_clears_faults_only_once, set_up_manual_clock, tear_down, struct fixture *f)
{
    struct conn *client = new_client(f, "A.w");

    assert_ok(f->control, "fault A on PING : crash B");
    send_line(f->control, "settle q");
    assert_step_blocks_for(f, 1 * SECONDS);

    send_line(client, "PING");
    assert_step_blocks_for(f, 1 * SECONDS);
    assert_false(mockd_node_is_up(f->cluster, NODE_B));
}

/* Adds a job to `mail`, and schedules a crash that will leave it only in A's append-only file. */
static void strand_job_during_next_step(struct fixture *f)
{
    struct conn *producer = new_client(f, "A.w");

    assert_query(producer, "CONFIG SET appendonly yes", "+OK");
    add_job_with(producer, "mail", "REPLICATE 1");
    assert_ok(f->control, "after 1s crash A");
}

TEST_WITH(settle_fails_if_job_stays_in_file, set_up_manual_clock, tear_down, struct fixture *f)
{
    strand_job_during_next_step(f);

    assert_contains(query_and_wait(f->control, "settle", 1 * MINUTES), "1 outstanding");
}

TEST_WITH(settle_fails_if_job_of_named_queue_stays_in_file, set_up_manual_clock, tear_down, struct fixture *f)
{
    strand_job_during_next_step(f);

    assert_contains(query_and_wait(f->control, "settle mail", 1 * MINUTES), "1 outstanding");
}

/* The job's diagnosis is about the redelivery, so it does not explain why the step fails. */
TEST_WITH(settle_says_that_redelivered_job_is_in_file, set_up_manual_clock, tear_down, struct fixture *f)
{
    assert_query(new_client(f, "A.admin"), "CONFIG SET appendonly yes", "+OK");
    assert_ok(f->control, "fault A on GETJOB with-job after 1 : crash here");
    assert_ok(f->control, "produce A queue=mail replicate=1 retry=2s then consume A queue=mail ack=no");

    assert_contains(query_and_wait(f->control, "settle", 1 * SECONDS), "append-only file");
}

TEST_WITH(settle_ignores_job_of_other_queue_in_file, set_up_manual_clock, tear_down, struct fixture *f)
{
    strand_job_during_next_step(f);
    assert_ok(f->control, "produce B queue=sms replicate=1 then consume B queue=sms takes=2s");

    assert_string_equal(query_and_wait(f->control, "settle sms", 1 * SECONDS), "+OK");
    assert_false(mockd_node_is_up(f->cluster, NODE_A));
}

TEST_WITH(settle_skips_despite_unread_queue, set_up_auto_clock, tear_down, struct fixture *f)
{
    assert_ok(f->control, "produce A queue=dead then produce A queue=q delay=10m then consume A queue=q");

    assert_string_equal(query_and_wait(f->control, "settle q within 1h", 1 * SECONDS), "+OK");
}

TEST(settle_explains_held_job, struct fixture *f)
{
    hold_job(new_client(f, "A.w"), "mail");

    const char *failure = run_failing_step(f, "settle", 1 * SECONDS);

    assert_contains(failure, "1 outstanding: A.w has not acknowledged");
    assert_contains(failure, "`within`");
}

TEST(settle_explains_unread_queue, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    hold_job(worker, "mail");
    add_job(worker, "dead");

    assert_matches(run_failing_step(f, "settle", 1 * SECONDS), "*settle only the other queues*in queue dead");
}

/* The default RETRY is five times the step's limit in real time. */
TEST(settle_gives_worker_its_timeout_despite_skip, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");
    const char *id = hold_job(worker, "mail");

    send_line(f->control, "settle");
    assert_contains(query_and_wait(worker, "GETJOB FROM mail", HANDLER_TIMEOUT_US + 1 * SECONDS), id);
    assert_step_blocks_for(f, 1 * SECONDS);

    apply_to_job(worker, "ACKJOB", id);
    run_loop(f, 1 * SECONDS);
    assert_received(f->control, "+OK");
}

/* No worker can help, so the step does not wait for one. */
TEST_WITH(settle_fails_at_once_if_nodes_never_converge, set_up_auto_clock, tear_down, struct fixture *f)
{
    assert_ok(new_client(f, "B"), "CLUSTER RESET HARD");

    assert_starts_with(query_and_wait(f->control, "settle", 1 * SECONDS), "-FAILED expected every node");
}

TEST(settle_counts_attempts, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");
    const char *id = hold_job_with(worker, "mail", "RETRY 2");

    start_step(f, "settle", 4 * SECONDS);
    assert_contains(query_and_wait(worker, "GETJOB FROM mail", 3 * SECONDS), id);

    assert_matches(await_failure(f), "*more attempts*`within`* 2 attempts *");
}

TEST_WITH(settle_names_expiring_job_that_prevents_skip, set_up_auto_clock, tear_down, struct fixture *f)
{
    struct conn *producer = new_client(f, "A.w");

    add_job_with(producer, "mail", "DELAY 100");
    add_job_with(producer, "audit", "TTL 600");

    assert_contains(run_failing_step(f, "settle mail", 2 * SECONDS),
                    "in queue audit expires within ten minutes");
}

/* The first job is outstanding too, but a RETRY 0 job that has left its queue does not fail `settle`. */
TEST(settle_does_not_blame_dequeued_job, struct fixture *f)
{
    struct conn *client = new_client(f, "A");

    apply_to_job(client, "DEQUEUE", add_job_with(client, "parked", "RETRY 0"));
    assert_ok(f->control, "fault A on GETJOB : error \"-OOM full\"");
    assert_query(client, "GETJOB FROM parked", "-OOM full");
    add_job(client, "mail");

    assert_matches(run_failing_step(f, "settle", 1 * SECONDS), "*first job: D-* in queue mail*");
}

TEST(settle_does_not_list_dequeued_job, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    hold_job(worker, "mail");
    apply_to_job(worker, "DEQUEUE", add_job_with(worker, "parked", "RETRY 0"));

    const char *failure = run_failing_step(f, "settle", 1 * SECONDS);

    assert_contains(failure, "2 outstanding: A.w has not acknowledged");
    assert_not_contains(failure, "parked");
}

/* The clock is not to blame, because a `consume` step does not depend on real time. */
TEST(settle_diagnoses_job_of_consume_step, struct fixture *f)
{
    assert_ok(f->control, "produce A queue=mail");
    assert_ok(f->control, "consume A queue=mail ack=no");

    assert_contains(run_failing_step(f, "settle", 1 * SECONDS), "1 outstanding; first job: D-");
}

TEST(settle_waits_for_worker_to_acknowledge_lost_job, struct fixture *f)
{
    const char *id = hold_job_with(new_client(f, "A.w"), "q", "REPLICATE 1");

    assert_ok(f->control, "crash A");
    send_line(f->control, "settle q");
    assert_step_blocks_for(f, 5 * SECONDS);

    assert_query(new_client(f, "A.w"), formatted("ACKJOB %s", id), "0");
    run_loop(f, 1 * SECONDS);
    assert_received(f->control, "+OK");
}

/* ---- `chaos` with a live program ---- */

/* At this rate, the fault would otherwise come at the step's midpoint. */
TEST(chaos_brings_fault_forward_to_first_job_of_live_program, struct fixture *f)
{
    send_blocking(f->control, "chaos for 10s crash=1/1000d duration=1000d");
    run_loop(f, 1 * SECONDS);
    assert_true(mockd_node_is_up(f->cluster, 0));

    add_job_with(new_client(f, "A.w"), "q", "REPLICATE 1");
    run_loop(f, 20 * MILLISECONDS);

    assert_false(mockd_node_is_up(f->cluster, 0));
}

TEST(chaos_fails_without_running_node, struct fixture *f)
{
    const char *reply = query_and_wait(f->control, "crash A then chaos for 1s crash=1/100ms", 2 * SECONDS);

    assert_contains(reply, "cannot inject a fault");
}

RUN_TESTS
