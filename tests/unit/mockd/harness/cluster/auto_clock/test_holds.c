/* SPDX-License-Identifier: MIT */
/* Tests when a client holds a job, by whether `drain` skips the automatic clock ahead. */
#define SET_UP set_up_auto_clock

#include "tests/support/control_fixture.h"

enum { BATCH_SIZE = 5 };

#define LONG_HANDLER_US (100 * SECONDS) /* shorter than the default RETRY */

/* Starts a `drain` that has a reason to skip, which is a delayed job in a queue of its own. */
static void start_drain(struct fixture *f)
{
    add_job_with(new_client(f, "B"), "later", "DELAY 3600 REPLICATE 1");
    start_step(f, "drain later", 1 * HOURS);
}

static void assert_drain_waits(struct fixture *f)
{
    start_drain(f);
    run_loop(f, LONG_HANDLER_US);
    assert_no_skip(f);
}

static void assert_drain_skips(struct fixture *f)
{
    start_drain(f);
    run_loop(f, 100 * MILLISECONDS);
    assert_true(get_skipped_us(f) > 1 * MINUTES);
}

/* ---- What does not end a hold ---- */

TEST(job_stays_held_while_another_worker_is_idle, struct fixture *f)
{
    hold_job(new_client(f, "A.w"), "mail");
    send_blocking(new_client(f, "A.idle"), "GETJOB FROM mail");
    assert_drain_waits(f);
}

TEST(job_stays_held_after_connection_closes, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    hold_job(worker, "mail");
    disconnect(worker);
    assert_drain_waits(f);
}

TEST(job_stays_held_after_another_getjob, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    hold_job(worker, "mail");
    send_blocking(worker, "GETJOB FROM mail");
    assert_drain_waits(f);
}

TEST(job_stays_held_after_its_node_crashes, struct fixture *f)
{
    hold_job_with(new_client(f, "A.w"), "mail", "REPLICATE 2");
    assert_ok(f->control, "crash A");
    assert_drain_waits(f);
}

TEST(job_stays_held_after_ackjob_that_was_not_executed, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");
    const char *id = hold_job(worker, "mail");

    assert_ok(f->control, "fault A on ACKJOB : close");
    send_line(worker, formatted("ACKJOB %s", id));
    assert_closed(worker);
    assert_drain_waits(f);
}

/* ---- What ends a hold ---- */

TEST(ackjob_on_unreachable_node_ends_hold, struct fixture *f)
{
    const char *id = hold_job_with(new_client(f, "A.w"), "mail", "REPLICATE 2");

    assert_ok(f->control, "partition A | B");
    apply_to_job(new_client(f, "B.w"), "ACKJOB", id);
    assert_drain_skips(f);
}

TEST(fastack_ends_hold, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    apply_to_job(worker, "FASTACK", hold_job(worker, "mail"));
    assert_drain_skips(f);
}

TEST(nack_on_other_node_ends_hold, struct fixture *f)
{
    const char *id = hold_job_with(new_client(f, "A.w"), "mail", "REPLICATE 2");

    apply_to_job(new_client(f, "B.w"), "NACK", id);
    assert_drain_skips(f);
}

TEST(requeue_on_other_node_ends_hold, struct fixture *f)
{
    hold_job_with(new_client(f, "A.w"), "mail", "REPLICATE 2 RETRY 10");
    assert_ok(f->control, "crash A");
    run_loop(f, 12 * SECONDS);
    assert_drain_skips(f);
}

TEST(loss_of_last_copy_ends_hold, struct fixture *f)
{
    hold_job_with(new_client(f, "A.w"), "mail", "REPLICATE 1");
    assert_ok(f->control, "crash A");
    assert_drain_skips(f);
}

/* ---- What starts a hold ---- */

TEST(job_with_retry_0_is_not_held, struct fixture *f)
{
    hold_job_with(new_client(f, "A.w"), "mail", "REPLICATE 1 RETRY 0");
    assert_drain_skips(f);
}

static void fetch_job_through_fault(struct fixture *f, struct conn *worker, const char *action)
{
    add_job(worker, "mail");
    assert_ok(f->control, formatted("fault A on GETJOB : %s", action));
    send_line(worker, "GETJOB FROM mail");
}

TEST(reply_lost_in_reset_starts_no_hold, struct fixture *f)
{
    fetch_job_through_fault(f, new_client(f, "A.w"), "execute-then reset");
    assert_drain_skips(f);
}

TEST(truncated_reply_starts_no_hold, struct fixture *f)
{
    fetch_job_through_fault(f, new_client(f, "A.w"), "truncate 20");
    assert_drain_skips(f);
}

TEST(withheld_reply_starts_no_hold, struct fixture *f)
{
    fetch_job_through_fault(f, new_client(f, "A.w"), "late");
    assert_drain_skips(f);
}

TEST(withheld_reply_starts_hold_when_it_arrives, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    fetch_job_through_fault(f, worker, "late");
    send_line(worker, "PING");
    assert_true(has_reply(worker));
    assert_drain_waits(f);
}

TEST(delayed_reply_takes_real_time_and_then_starts_hold, struct fixture *f)
{
    fetch_job_through_fault(f, new_client(f, "A.w"), "delay 10s");
    assert_drain_waits(f);
}

/* ---- handler_timeout ---- */

TEST_WITH(hold_lasts_for_handler_timeout, set_up_handler_timeout, tear_down, struct fixture *f)
{
    hold_job(new_client(f, "A.w"), "mail");
    start_drain(f);

    run_loop(f, HANDLER_TIMEOUT_US - 100 * MILLISECONDS);
    assert_no_skip(f);
    run_loop(f, 200 * MILLISECONDS);
    assert_true(get_skipped_us(f) > 1 * MINUTES);
}

TEST_WITH(handler_timeout_does_not_skip_by_itself, set_up_handler_timeout, tear_down, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    hold_job(worker, "mail");
    send_blocking(worker, "GETJOB FROM mail");
    run_loop(f, LONG_HANDLER_US);
    assert_no_skip(f);
}

TEST_WITH(working_restarts_handler_timeout, set_up_handler_timeout, tear_down, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");
    const char *id = hold_job(worker, "mail");

    start_drain(f);
    for (int i = 0; i < 3; i++) {
        run_loop(f, HANDLER_TIMEOUT_US - 100 * MILLISECONDS);
        assert_query(worker, formatted("WORKING %s", id), "300");
    }
    assert_no_skip(f);
}

/* Fetches a batch, and runs its handlers one after the other. Each takes nearly the handler timeout. */
static void assert_batch_stays_held(struct fixture *f, const int order[BATCH_SIZE])
{
    struct conn *worker = new_client(f, "A.w");
    const char *ids[BATCH_SIZE];

    for (int i = 0; i < BATCH_SIZE; i++)
        ids[i] = add_job(worker, "mail");
    assert_contains(query(worker, formatted("GETJOB COUNT %d FROM mail", BATCH_SIZE)), ids[BATCH_SIZE - 1]);

    start_drain(f);
    for (int i = 0; i < BATCH_SIZE; i++) {
        run_loop(f, HANDLER_TIMEOUT_US - 100 * MILLISECONDS);
        assert_no_skip(f);
        apply_to_job(worker, "ACKJOB", ids[order[i]]);
    }
}

TEST_WITH(each_job_of_batch_gets_handler_timeout, set_up_handler_timeout, tear_down, struct fixture *f)
{
    assert_batch_stays_held(f, (const int[]){0, 1, 2, 3, 4});
}

TEST_WITH(batch_may_be_handled_in_any_order, set_up_handler_timeout, tear_down, struct fixture *f)
{
    assert_batch_stays_held(f, (const int[]){4, 1, 3, 2, 0});
}

TEST_WITH(later_jobs_do_not_prolong_hold, set_up_handler_timeout, tear_down, struct fixture *f)
{
    struct conn *busy = new_client(f, "A.busy");

    hold_job(new_client(f, "A.w"), "mail");
    start_drain(f);

    for (int i = 0; i < 3; i++) {
        run_loop(f, HANDLER_TIMEOUT_US / 2);
        apply_to_job(busy, "ACKJOB", hold_job(busy, "sms"));
    }
    assert_true(get_skipped_us(f) > 1 * MINUTES);
}

TEST_WITH(diagnosis_of_redelivery_names_handler_timeout, set_up_handler_timeout, tear_down, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");
    const char *id = hold_job(worker, "mail");

    start_step(f, "drain mail", 1 * MINUTES);
    assert_contains(query_and_wait(worker, "GETJOB FROM mail", HANDLER_TIMEOUT_US + 1 * SECONDS), id);

    assert_contains(query(connect_control(f), "why"), "raise handler_timeout");
}

RUN_TESTS
