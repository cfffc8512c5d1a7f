/* SPDX-License-Identifier: MIT */
/* Tests the time limit of `drain` and `settle` on every clock. Real time is simulated. */
#define SET_UP set_up_auto_clock

#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/conn/loop.h"
#include "tests/support/control_fixture.h"

#define REAL_LIMIT_US     (1 * MINUTES)
#define VIRTUAL_LIMIT_US  (20 * MINUTES)
#define HOLD_LIMIT_US     (10 * SECONDS) /* in the extra minute */
#define WAIT_MIN_US       (5 * MINUTES)
#define SAMPLING_ERROR_US (61 * SECONDS) /* by which the step may notice a wait late */
#define MARGIN_US         (100 * MILLISECONDS)

enum { WAITS_MAX = 200, HANDLED_JOBS_MAX = 10000 };

/* Options of a job whose RETRY no test reaches. */
#define NEVER_RETRIED "REPLICATE 1 RETRY 7200"

static void (*const live_clocks[])(void **state) = {set_up_auto_clock, set_up_manual_clock,
                                                    set_up_wall_clock};

/* Asserts that the pending step replies after `duration_us` of real time, and returns its reply. */
static const char *await_reply_after(struct fixture *f, int64_t duration_us)
{
    assert_step_blocks_for(f, duration_us - MARGIN_US);
    run_loop(f, 2 * MARGIN_US);
    return receive_reply(f->control);
}

static void assert_fails_after(struct fixture *f, int64_t duration_us)
{
    assert_starts_with(await_reply_after(f, duration_us), "-FAILED ");
}

static void assert_passes_now(struct fixture *f)
{
    run_loop(f, MARGIN_US);
    assert_received(f->control, "+OK");
}

static void add_jobs(struct conn *producer, int count)
{
    for (int i = 0; i < count; i++)
        add_job_with(producer, "mail", NEVER_RETRIED);
}

/* Processes jobs one by one, and asserts that the pending step keeps waiting meanwhile. */
static void finish_jobs(struct conn *worker, int count, int64_t each_us)
{
    for (int i = 0; i < count; i++) {
        const char *id = fetch_job(worker, "mail");

        assert_step_blocks_for(worker->fixture, each_us);
        apply_to_job(worker, "ACKJOB", id);
    }
}

/* ---- Progress in real time ---- */

TEST_NO_FIXTURE(step_fails_a_minute_after_latest_progress)
{
    static const char *const steps[] = {"drain mail", "settle mail"};

    FOR_EACH_ROW (clock, live_clocks) {
        FOR_EACH_ROW (step, steps) {
            live_clocks[clock](state);

            struct fixture *f = *state;
            struct conn *worker = new_client(f, "A.w");

            add_jobs(worker, 4);
            send_line(f->control, steps[step]);
            finish_jobs(worker, 3, 50 * SECONDS);

            assert_matches(await_reply_after(f, REAL_LIMIT_US),
                           "-FAILED *1 outstanding*no progress in a minute*");
            tear_down(state);
        }
    }
}

TEST_WITH(slow_wall_clock_does_not_delay_verdict, set_up_wall_clock, tear_down, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    clock_follow_real_time(f->cluster->clock, mockd_now_us(f->cluster), f->real_us, 0.001);
    add_jobs(worker, 1);
    send_line(f->control, "drain mail");
    finish_jobs(worker, 1, 1 * SECONDS);
    assert_passes_now(f);
}

TEST(within_ignores_progress, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    add_jobs(worker, 4);
    send_line(f->control, "drain mail within 100s");
    finish_jobs(worker, 3, 30 * SECONDS);

    const char *failure = await_reply_after(f, 10 * SECONDS);

    assert_contains(failure, "1 outstanding");
    assert_not_contains(failure, "no progress");
}

TEST(job_of_other_queue_is_no_progress, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    add_jobs(worker, 1);
    add_job(worker, "sms");
    send_line(f->control, "drain mail");
    run_loop(f, 30 * SECONDS);
    apply_to_job(worker, "ACKJOB", fetch_job(worker, "sms"));

    assert_fails_after(f, REAL_LIMIT_US - 30 * SECONDS);
}

TEST(fan_out_in_first_minute_passes, struct fixture *f)
{
    enum { PARTS = 20 };
    struct conn *worker = new_client(f, "A.w");

    add_jobs(worker, 1);
    send_line(f->control, "drain mail");
    run_loop(f, 10 * SECONDS);
    add_jobs(worker, PARTS);

    finish_jobs(worker, 1 + PARTS, 10 * SECONDS);
    assert_passes_now(f);
}

TEST(worker_that_adds_each_job_again_fails, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    add_jobs(worker, 1);
    send_line(f->control, "drain mail");

    /* The last decrease that counts is at 55 s. */
    for (int elapsed_s = 0; elapsed_s < 110; elapsed_s += 11) {
        run_loop(f, 10 * SECONDS);
        add_jobs(worker, 1);
        finish_jobs(worker, 1, 1 * SECONDS);
    }
    assert_fails_after(f, (55 - 110) * SECONDS + REAL_LIMIT_US);
}

/* No job is ever outstanding for long enough for the step to see it. */
TEST_WITH(job_that_added_promises_counts_as_left, set_up_wall_clock, tear_down, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    send_line(f->control, "drain mail added=4");
    for (int i = 0; i < 4; i++) {
        assert_step_blocks_for(f, 50 * SECONDS);
        apply_to_job(worker, "ACKJOB", hold_job_with(worker, "mail", NEVER_RETRIED));
    }
    assert_passes_now(f);
}

TEST(late_acknowledgment_is_progress, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");
    const char *ids[] = {hold_job_with(worker, "mail", NEVER_RETRIED),
                         hold_job_with(worker, "mail", NEVER_RETRIED)};

    assert_ok(worker, "DEBUG FLUSHALL");
    send_line(f->control, "drain mail");
    FOR_EACH_ROW (i, ids) {
        assert_step_blocks_for(f, 50 * SECONDS);
        assert_query(worker, formatted("ACKJOB %s", ids[i]), "0");
    }
    assert_passes_now(f);
}

static void redeliver(struct conn *worker, int count)
{
    for (int i = 0; i < count; i++)
        apply_to_job(worker, "NACK", fetch_job(worker, "mail"));
}

TEST(redeliveries_are_limited_only_after_first_minute, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    add_jobs(worker, 2);
    send_line(f->control, "drain mail");
    finish_jobs(worker, 1, 50 * SECONDS);
    redeliver(worker, HANDLED_JOBS_MAX + 1);
    assert_step_blocks_for(f, 20 * SECONDS);

    redeliver(worker, HANDLED_JOBS_MAX - 1);
    assert_false(has_reply(f->control));
    redeliver(worker, 1);
    assert_contains(receive_reply(f->control), "no progress in 10,000");
}

/* ---- Timed faults in real time ---- */

TEST(redeliveries_during_outage_are_not_limited, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    add_jobs(worker, 1);
    send_line(f->control, "crash B for 2m then drain mail");
    assert_step_blocks_for(f, 70 * SECONDS);
    redeliver(worker, HANDLED_JOBS_MAX + 1);

    finish_jobs(worker, 1, 1 * SECONDS);
    assert_passes_now(f);
}

TEST_NO_FIXTURE(timed_fault_suspends_limit_only_if_it_ends_soon)
{
    static const struct {
        const char *steps;
        int64_t fails_after_us;
    } rows[] = {
        {"crash B for 299s then drain mail", 299 * SECONDS + REAL_LIMIT_US},
        {"crash B for 299s then settle mail", 299 * SECONDS + REAL_LIMIT_US},
        {"crash B for 7m then drain mail", REAL_LIMIT_US},
        {"crash B for 7m then settle mail", REAL_LIMIT_US},
        {"crash B for 1h then refuse A for 70s then drain mail", 70 * SECONDS + REAL_LIMIT_US},
        {"after 30s crash B for 70s then drain mail", 70 * SECONDS + REAL_LIMIT_US},
        {"crash B for 200s then after 210s crash B for 200s then drain mail", 200 * SECONDS + REAL_LIMIT_US},
        {"crash B for 200s then after 10s restart B then drain mail", 10 * SECONDS + REAL_LIMIT_US},
        {"crash B for 70s then drain mail within 30s", 30 * SECONDS},
        {"crash B for 20s then settle mail within 30s", 30 * SECONDS},
    };
    void (*const clocks[])(void **state) = {set_up_auto_clock, set_up_wall_clock};

    FOR_EACH_ROW (clock, clocks) {
        FOR_EACH_ROW (i, rows) {
            clocks[clock](state);

            struct fixture *f = *state;

            add_jobs(new_client(f, "A.w"), 1);
            send_line(f->control, rows[i].steps);
            assert_fails_after(f, rows[i].fails_after_us);
            tear_down(state);
        }
    }
}

TEST_WITH(fault_that_cannot_end_suspends_nothing, set_up_manual_clock, tear_down, struct fixture *f)
{
    add_jobs(new_client(f, "A.w"), 1);
    send_line(f->control, "crash B for 70s then drain mail");

    assert_fails_after(f, REAL_LIMIT_US);
}

TEST(settle_names_fault_that_outlasts_it, struct fixture *f)
{
    assert_ok(f->control, "partition A | B for 1h");

    assert_matches(run_failing_step(f, "settle", 10 * MINUTES),
                   "-FAILED Shorten the fault*`partition A * B for 1h` to end, got 50m of it left");
}

TEST_WITH(settle_names_fault_that_keeps_recurring, set_up_manual_clock, tear_down, struct fixture *f)
{
    assert_ok(f->control, "fault B on GETJOB always : crash here for 10s");
    assert_ok(f->control, "consume B queue=mail");
    assert_ok(f->control, "wait 1s");

    const char *failure = run_failing_step(f, "settle", 5 * SECONDS);

    assert_contains(failure, "`fault B on GETJOB always : crash here for 10s` has not ended");
    assert_not_contains(failure, "Shorten");
}

TEST(settle_clears_other_faults_after_timed_one, struct fixture *f)
{
    send_line(f->control, "crash A then freeze B for 10s then settle");
    run_loop(f, 10 * SECONDS - MARGIN_US);
    assert_false(mockd_node_is_up(f->cluster, NODE_A));

    run_loop(f, 1 * SECONDS);
    assert_received(f->control, "+OK");
    assert_true(mockd_node_is_up(f->cluster, NODE_A));
}

/* The step does not clear such a fault either. */
TEST(settle_does_not_wait_for_timed_connection_fault, struct fixture *f)
{
    send_line(f->control, "fault A on PING optional : close for 1h then settle");
    assert_passes_now(f);
}

/* ---- Virtual time ---- */

/* Runs a script like a scenario, asserts that it returns `rc`, and returns the virtual time that it took. */
static int64_t time_script_us(struct fixture *f, const char *script, int rc)
{
    int64_t start_us = mockd_now_us(f->cluster);
    struct mockd_outcome outcome;

    assert_int_equal(mockd_step(f->cluster, script, &outcome), rc);
    return mockd_now_us(f->cluster) - start_us;
}

TEST_WITH(step_fails_after_20_virtual_minutes, set_up_manual_clock, tear_down, struct fixture *f)
{
    add_jobs(new_client(f, "A.w"), 1);

    assert_int_equal(time_script_us(f, "drain mail", MOCKD_FAILED), VIRTUAL_LIMIT_US);
    assert_int_equal(time_script_us(f, "settle mail", MOCKD_FAILED), VIRTUAL_LIMIT_US);
}

TEST_WITH(any_timed_fault_suspends_virtual_limit, set_up_manual_clock, tear_down, struct fixture *f)
{
    add_jobs(new_client(f, "A.w"), 1);

    int64_t elapsed_us =
        time_script_us(f, "crash B for 30m\nafter 25m refuse A for 30m\ndrain", MOCKD_FAILED);

    assert_in_range(elapsed_us - VIRTUAL_LIMIT_US, 55 * MINUTES, 55 * MINUTES + SAMPLING_ERROR_US);
}

TEST_WITH(recurring_fault_does_not_suspend_limit_forever, set_up_manual_clock, tear_down, struct fixture *f)
{
    const char *script = "fault B on GETJOB always : crash here for 10s\nconsume B queue=mail\ndrain added=1";

    assert_in_range(time_script_us(f, script, MOCKD_FAILED), VIRTUAL_LIMIT_US,
                    (WAITS_MAX + 1) * (WAIT_MIN_US + SAMPLING_ERROR_US));
}

TEST_WITH(job_that_produce_promises_counts_as_left, set_up_manual_clock, tear_down, struct fixture *f)
{
    const char *load = "consume A queue=mail\nproduce A queue=mail count=4 every=15m\n";

    assert_true(time_script_us(f, formatted("%sdrain", load), 0) >= 45 * MINUTES);
    assert_true(time_script_us(f, formatted("%ssettle", load), 0) >= 45 * MINUTES);
}

TEST(skip_for_consume_is_virtual_time, struct fixture *f)
{
    add_job(new_client(f, "A.w"), "mail");
    assert_ok(f->control, "crash B then consume B queue=mail");

    assert_contains(query_and_wait(f->control, "drain mail", 1 * SECONDS),
                    "no progress in 20 virtual minutes");
}

TEST(skip_for_live_worker_does_not_count, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");
    const char *id = add_job_with(worker, "mail", "DELAY 3600");

    send_line(f->control, "drain mail");
    assert_contains(query_and_wait(worker, "GETJOB FROM mail", 1 * SECONDS), id);
    apply_to_job(worker, "ACKJOB", id);
    assert_passes_now(f);
}

/* ---- Waits for a job's timer ---- */

TEST_WITH(limit_resumes_when_delay_has_elapsed, set_up_manual_clock, tear_down, struct fixture *f)
{
    int64_t elapsed_us = time_script_us(f, "produce A queue=mail delay=1h\ndrain", MOCKD_FAILED);

    assert_in_range(elapsed_us - VIRTUAL_LIMIT_US, 1 * HOURS, 1 * HOURS + SAMPLING_ERROR_US);
}

TEST_WITH(delayed_job_does_not_excuse_stuck_one, set_up_manual_clock, tear_down, struct fixture *f)
{
    struct conn *producer = new_client(f, "A");

    add_job_with(producer, "mail", "DELAY 7200");
    add_job(producer, "mail");

    assert_int_equal(time_script_us(f, "drain mail", MOCKD_FAILED), VIRTUAL_LIMIT_US);
}

TEST_WITH(delayed_job_of_other_queue_is_no_wait, set_up_manual_clock, tear_down, struct fixture *f)
{
    add_job_with(new_client(f, "A"), "sms", "DELAY 7200");

    assert_int_equal(time_script_us(f, "drain mail added=1", MOCKD_FAILED), VIRTUAL_LIMIT_US);
}

TEST_WITH(within_includes_waits, set_up_manual_clock, tear_down, struct fixture *f)
{
    add_job_with(new_client(f, "A"), "mail", "DELAY 7200");

    assert_int_equal(time_script_us(f, "consume A queue=mail\ndrain within 1h", MOCKD_FAILED), 1 * HOURS);
}

/* A RETRY of two minutes is shorter than a wait. */
TEST_WITH(step_fails_after_200_waits, set_up_manual_clock, tear_down, struct fixture *f)
{
    int64_t start_us = mockd_now_us(f->cluster);

    add_job_with(new_client(f, "A"), "mail", "REPLICATE 1 RETRY 120");
    assert_ok(f->control, "consume A queue=mail ack=no");

    const char *failure = query_and_wait(f->control, "drain", MARGIN_US);

    assert_contains(failure, "no progress in 200 waits");
    assert_not_contains(failure, "keep coming");
    assert_in_range(mockd_now_us(f->cluster) - start_us, WAITS_MAX * WAIT_MIN_US,
                    (WAITS_MAX + 1) * (WAIT_MIN_US + SAMPLING_ERROR_US));
}

/* After the step's first minute, each job adds the next, whose DELAY is a wait. Returns the reply. */
static const char *drain_delayed_rounds(struct fixture *f, int rounds)
{
    struct conn *worker = new_client(f, "A.w");

    add_jobs(worker, 2);
    send_line(f->control, "drain mail");
    finish_jobs(worker, 1, 55 * SECONDS);
    assert_step_blocks_for(f, 6 * SECONDS);

    for (int round = 0; round <= rounds && !has_reply(f->control); round++) {
        const char *id = fetch_job(worker, "mail");

        if (round < rounds)
            add_job_with(worker, "mail", "REPLICATE 1 DELAY 600");
        apply_to_job(worker, "ACKJOB", id);
        run_loop(f, MARGIN_US);
    }
    return receive_reply(f->control);
}

TEST(rounds_below_limit_of_waits_pass, struct fixture *f)
{
    assert_string_equal(drain_delayed_rounds(f, WAITS_MAX), "+OK");
}

TEST(endless_rounds_fail_because_jobs_keep_coming, struct fixture *f)
{
    assert_matches(drain_delayed_rounds(f, WAITS_MAX + 1),
                   "-FAILED *jobs keep coming in queue mail*200 waits*");
}

TEST_WITH(step_fails_after_32_days, set_up_manual_clock, tear_down, struct fixture *f)
{
    int64_t start_us = mockd_now_us(f->cluster);
    struct mockd_outcome outcome;

    /* Nodes that are down make the days cheap. */
    assert_int_equal(mockd_step(f->cluster, "crash A B for 33d\ndrain added=1", &outcome), MOCKD_FAILED);
    assert_contains(outcome.actual, "no progress in 32 virtual days");
    assert_int_equal(mockd_now_us(f->cluster) - start_us, 32 * 24 * HOURS);
}

TEST(clock_stops_skipping_after_20_idle_minutes, struct fixture *f)
{
    assert_ok(f->control, "partition A | B");
    add_job_with(new_client(f, "B"), "mail", "REPLICATE 1");
    send_blocking(new_client(f, "A.w"), "GETJOB FROM mail");

    send_line(f->control, "drain mail");
    assert_contains(await_reply_after(f, REAL_LIMIT_US), "no progress in a minute");
    assert_in_range(get_skipped_us(f), VIRTUAL_LIMIT_US - 1 * SECONDS, VIRTUAL_LIMIT_US);
}

/* Runs the loop as on a machine where each of its iterations takes `each_us`, until the connection has a
 * reply. */
static void run_slowly_until_reply(struct conn *conn, int64_t each_us, int64_t limit_us)
{
    struct fixture *f = conn->fixture;

    for (int64_t end_us = f->real_us + limit_us; !has_reply(conn); f->real_us += each_us) {
        assert_true(f->real_us < end_us);
        loop_run_once(f->loop, f->real_us);
    }
}

TEST(time_in_skip_does_not_count, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");
    const char *id = add_job_with(worker, "mail", "DELAY 80000");
    int64_t start_us = f->real_us;

    send_blocking(worker, "GETJOB FROM mail");
    send_line(f->control, "drain mail");
    run_slowly_until_reply(worker, 1 * MINUTES, 24 * HOURS);
    assert_true(f->real_us - start_us > 7 * MINUTES);

    receive_reply(worker);
    apply_to_job(worker, "ACKJOB", id);
    assert_passes_now(f);
}

TEST(failure_does_not_count_time_in_skip, struct fixture *f)
{
    add_job_with(new_client(f, "A"), "mail", "DELAY 80000");
    send_line(f->control, "drain mail");
    run_slowly_until_reply(f->control, 10 * SECONDS, 24 * HOURS);

    assert_contains(receive_reply(f->control), "no progress in a minute");
}

/* ---- The manual clock ---- */

TEST_WITH(settle_never_skips_past_live_worker, set_up_manual_clock, tear_down, struct fixture *f)
{
    int64_t start_us = mockd_now_us(f->cluster);

    hold_job(new_client(f, "A.w"), "mail");
    send_line(f->control, "settle");

    assert_contains(await_reply_after(f, REAL_LIMIT_US), "`advance`");
    assert_true(mockd_now_us(f->cluster) - start_us < 1 * SECONDS);
}

/* Finishing the late job is a decrease, but no new low. */
TEST_WITH(first_minute_is_in_time_that_counts, set_up_manual_clock, tear_down, struct fixture *f)
{
    struct conn *producer = new_client(f, "A");
    int64_t start_us = mockd_now_us(f->cluster);

    assert_ok(f->control, "crash B then consume B queue=stuck then consume A queue=mail takes=1s");
    add_job_with(producer, "stuck", NEVER_RETRIED);
    send_line(f->control, "drain");

    /* After ten minutes of cluster time and hardly any real time, this adds a job to `mail`. */
    send_line(producer, "GETJOB TIMEOUT 600000 FROM none");
    send_line(producer, "ADDJOB mail late 0 REPLICATE 1");
    run_loop(f, MARGIN_US);

    assert_starts_with(receive_reply(f->control), "-FAILED ");
    assert_true(mockd_now_us(f->cluster) - start_us < VIRTUAL_LIMIT_US + 1 * MINUTES);
}

/* ---- Held jobs ---- */

/* Fetches a job from `mail`, and asks for the next without acknowledging it. Returns its ID. */
static const char *abandon_job(struct conn *worker)
{
    const char *id = hold_job(worker, "mail");

    send_blocking(worker, "GETJOB FROM mail");
    return id;
}

static void assert_skips_after(struct fixture *f, int64_t duration_us)
{
    run_loop(f, duration_us - MARGIN_US);
    assert_no_skip(f);
    run_loop(f, 2 * MARGIN_US);
    assert_true(get_skipped_us(f) > 1 * MINUTES);
}

TEST(abandoned_job_is_redelivered_after_a_minute, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");
    const char *id = abandon_job(worker);

    send_line(f->control, "drain mail");
    assert_skips_after(f, REAL_LIMIT_US);
    assert_contains(receive_reply(worker), id);

    apply_to_job(worker, "ACKJOB", id);
    assert_matches(receive_reply(f->control), "+SLOW *handler_timeout=1s*");
    assert_contains(query(f->control, "why"), "allow more time with `within`");
}

TEST(short_limit_skips_in_its_last_quarter, struct fixture *f)
{
    abandon_job(new_client(f, "A.w"));

    send_line(f->control, "settle mail within 8s");
    assert_skips_after(f, 6 * SECONDS);
}

TEST(job_of_closed_connection_counts_as_abandoned, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    hold_job(worker, "mail");
    disconnect(worker);

    send_line(f->control, "drain mail");
    assert_skips_after(f, REAL_LIMIT_US);
}

TEST(one_silent_holder_prevents_skip, struct fixture *f)
{
    hold_job(new_client(f, "A.stuck"), "mail");
    abandon_job(new_client(f, "A.w"));

    send_line(f->control, "drain mail");
    assert_contains(await_reply_after(f, 2 * REAL_LIMIT_US), "A.stuck has not acknowledged");
    assert_no_skip(f);
}

/* Abandons the job that the worker has just received, and asserts that it comes back after `duration_us`. */
static void assert_redelivered_after(struct conn *worker, int64_t duration_us)
{
    receive_reply(worker);
    send_blocking(worker, "GETJOB FROM mail");
    run_loop(worker->fixture, duration_us - 2 * MARGIN_US);
    assert_false(has_reply(worker));
    run_loop(worker->fixture, 2 * MARGIN_US);
    assert_true(has_reply(worker));
}

TEST(extra_minute_allows_six_abandonments, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    abandon_job(worker);
    send_line(f->control, "drain mail");
    assert_skips_after(f, REAL_LIMIT_US);
    for (int abandonments = 1; abandonments < 6; abandonments++)
        assert_redelivered_after(worker, HOLD_LIMIT_US);

    receive_reply(worker);
    send_blocking(worker, "GETJOB FROM mail");
    assert_matches(await_reply_after(f, HOLD_LIMIT_US - MARGIN_US), "-FAILED *handler_timeout*in 2 minutes*");
}

TEST(retry_that_starts_just_before_limit_gets_real_time, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");
    const char *id = hold_job_with(worker, "mail", "REPLICATE 1 RETRY 59");

    send_blocking(worker, "GETJOB FROM mail");
    send_line(f->control, "drain mail");
    assert_step_blocks_for(f, REAL_LIMIT_US + 5 * SECONDS);
    assert_contains(receive_reply(worker), id);

    apply_to_job(worker, "ACKJOB", id);
    assert_passes_now(f);
}

TEST(redelivered_job_gets_half_a_second_under_within, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    abandon_job(worker);
    send_line(f->control, "drain mail within 1m");
    assert_skips_after(f, 55 * SECONDS);
    assert_redelivered_after(worker, 500 * MILLISECONDS);
}

TEST(failure_after_late_skips_recommends_handler_timeout_once, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    abandon_job(worker);
    send_line(f->control, "drain mail within 1s");
    run_loop(f, 900 * MILLISECONDS);
    receive_reply(worker);
    run_loop(f, 200 * MILLISECONDS);

    assert_matches(receive_reply(f->control), "-FAILED *handler_timeout. Expected * 2 attempts*");
    assert_not_contains(query(f->control, "report"), "handler_timeout");
}

TEST_WITH(handler_timeout_is_never_cut_short, set_up_handler_timeout, tear_down, struct fixture *f)
{
    abandon_job(new_client(f, "A.w"));

    run_failing_step(f, "drain mail", HANDLER_TIMEOUT_US - 1 * SECONDS);
    assert_no_skip(f);
}

TEST(long_hold_earns_extra_minute_with_handler_timeout, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    f->cluster->options.handler_timeout_us = 1 * MINUTES;
    send_line(f->control, "drain mail");
    run_loop(f, 1 * SECONDS);

    const char *id = abandon_job(worker);

    assert_skips_after(f, 1 * MINUTES);
    assert_contains(receive_reply(worker), id);
    apply_to_job(worker, "ACKJOB", id);
    assert_passes_now(f);
}

TEST(heartbeats_do_not_shorten_long_hold, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");
    const char *id = hold_job(worker, "mail");

    send_line(f->control, "drain mail");
    for (int elapsed_s = 0; elapsed_s < 90; elapsed_s += 5) {
        assert_step_blocks_for(f, 5 * SECONDS);
        assert_query(worker, formatted("WORKING %s", id), "300");
    }
    apply_to_job(worker, "ACKJOB", id);
    assert_passes_now(f);
}

TEST(hold_is_kept_if_skip_is_impossible, struct fixture *f)
{
    add_job_with(new_client(f, "A"), "audit", "TTL 600");
    abandon_job(new_client(f, "A.w"));

    assert_contains(run_failing_step(f, "drain mail", 10 * SECONDS), "A.w has not acknowledged");
    assert_not_contains(query(f->control, "log"), "time stops waiting");
}

/* ---- The notice ---- */

#define NOTICE_AFTER_US (10 * SECONDS)

static const char *notices; /* all since watch_notices */

static void keep_notice(const struct mockd *cluster, struct buffer *notice)
{
    notices = formatted("%s%s", notices, notice->data);
}

static void watch_notices(struct fixture *f)
{
    notices = "";
    f->loop->on_stall = keep_notice;
}

/* Asserts that the pending step gives a notice after `duration_us` of real time, and returns it. */
static const char *await_notice_after(struct fixture *f, int64_t duration_us)
{
    watch_notices(f);
    assert_step_blocks_for(f, duration_us - MARGIN_US);
    assert_string_equal(notices, "");
    assert_step_blocks_for(f, 2 * MARGIN_US);
    return notices;
}

TEST_NO_FIXTURE(notice_names_step_time_and_obstacle_on_every_live_clock)
{
    static const struct {
        const char *step;
        const char *notice;
        int left_s;
    } rows[] = {
        {"drain mail", "`drain mail` is still waiting**1 outstanding*A.w**", 50},
        {"settle", "`settle` is still waiting**1 outstanding*A.w**", 50},
        {"settle mail within 100s", "*still waiting**1 outstanding*A.w**", 90},
        {"drain mail added=2", "*still waiting**2 added**1 added**", 50},
    };

    FOR_EACH_ROW (clock, live_clocks) {
        FOR_EACH_ROW (row, rows) {
            live_clocks[clock](state);

            struct fixture *f = *state;

            hold_job(new_client(f, "A.w"), "mail");
            send_line(f->control, rows[row].step);

            const char *notice = await_notice_after(f, NOTICE_AFTER_US);

            assert_matches(notice, rows[row].notice);

            /* The time is rounded down, and the step may poll slightly late. */
            long left_s = strtol(strstr(notice, "at least") + strlen("at least"), NULL, 10);

            assert_in_range(left_s, rows[row].left_s - 1, rows[row].left_s);
            tear_down(state);
        }
    }
}

TEST(slow_handler_gets_one_calm_notice_and_passes, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    add_jobs(worker, 2);
    const char *id = fetch_job(worker, "mail");

    send_line(f->control, "drain mail");
    const char *notice = await_notice_after(f, NOTICE_AFTER_US);

    assert_contains(notice, "handler_timeout");
    assert_not_contains(notice, "fail");
    assert_not_contains(notice, "error");

    apply_to_job(worker, "ACKJOB", id);
    finish_jobs(worker, 1, 15 * SECONDS);
    assert_passes_now(f);
    assert_string_equal(notices, notice);
}

TEST(notice_puts_remedy_after_facts, struct fixture *f)
{
    hold_job(new_client(f, "A.w"), "mail");
    send_line(f->control, "drain mail");

    const char *notice = await_notice_after(f, NOTICE_AFTER_US);

    assert_matches(notice, "*still waiting**1 outstanding**handler_timeout**");
}

TEST(notice_without_remedy_has_no_stray_whitespace, struct fixture *f)
{
    send_line(f->control, "drain mail added=1");

    const char *notice = await_notice_after(f, NOTICE_AFTER_US);

    assert_contains(notice, "still waiting");
    assert_not_contains(notice, " \n");
    assert_not_contains(notice, "\n\n");
}

TEST(notice_gives_fraction_of_last_second, struct fixture *f)
{
    send_line(f->control, "drain mail added=1 within 10950ms");
    assert_contains(await_notice_after(f, NOTICE_AFTER_US), "at least 0.9 s");
}

TEST(notice_of_outage_is_calm, struct fixture *f)
{
    hold_job(new_client(f, "A.w"), "mail");
    assert_ok(f->control, "crash A");
    send_line(f->control, "drain mail");

    const char *notice = await_notice_after(f, NOTICE_AFTER_US);

    assert_contains(notice, "another node");
    assert_not_contains(notice, "fail");
}

TEST(progress_postpones_notice, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    watch_notices(f);
    add_jobs(worker, 3);
    send_line(f->control, "drain mail");
    finish_jobs(worker, 2, 9 * SECONDS);
    assert_string_equal(notices, "");
    assert_contains(await_notice_after(f, NOTICE_AFTER_US), "1 outstanding");
}

TEST(timed_fault_postpones_notice, struct fixture *f)
{
    add_jobs(new_client(f, "A.w"), 1);
    assert_ok(f->control, "freeze B for 30s");
    send_line(f->control, "drain mail");
    assert_contains(await_notice_after(f, 30 * SECONDS + NOTICE_AFTER_US), "1 outstanding");
}

TEST(notice_of_settle_names_long_fault_and_leaves_it, struct fixture *f)
{
    assert_ok(f->control, "crash B for 1h");
    send_line(f->control, "settle");
    assert_contains(await_notice_after(f, NOTICE_AFTER_US), "`crash B for 1h` to end");
    assert_false(mockd_node_is_up(f->cluster, 1));
}

TEST(notice_of_settle_names_job_that_awaits_late_acknowledgment, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");
    const char *id = hold_job_with(worker, "mail", NEVER_RETRIED);

    assert_ok(worker, "DEBUG FLUSHALL");
    send_line(f->control, "settle mail");
    assert_contains(await_notice_after(f, NOTICE_AFTER_US), id);

    assert_query(worker, formatted("ACKJOB %s", id), "0");
    assert_passes_now(f);
}

TEST(virtual_time_has_no_notice, struct fixture *f)
{
    struct mockd_outcome outcome;

    watch_notices(f);
    assert_int_equal(mockd_step(f->cluster, "drain added=1", &outcome), MOCKD_FAILED);
    assert_string_equal(notices, "");
}

RUN_TESTS
