/* SPDX-License-Identifier: MIT */
/* Tests which steps skip the automatic clock ahead, and which take real time. */
#define SET_UP set_up_auto_clock

#include "tests/support/control_fixture.h"

#define MARGIN_US (100 * MILLISECONDS)

/* Asserts that a step which does not skip replies after `duration_us`. Returns the reply. */
static const char *run_in_real_time(struct fixture *f, const char *step, int64_t duration_us)
{
    send_line(f->control, step);
    assert_step_blocks_for(f, duration_us - MARGIN_US);
    run_loop(f, 2 * MARGIN_US);
    assert_no_skip(f);
    return receive_reply(f->control);
}

/* ---- Steps that never skip ---- */

TEST(wait_takes_real_time, struct fixture *f)
{
    assert_string_equal(run_in_real_time(f, "wait 40s", 40 * SECONDS), "+OK");
}

TEST(chaos_takes_real_time, struct fixture *f)
{
    add_job_with(new_client(f, "A"), "mail", "REPLICATE 2");
    assert_string_equal(run_in_real_time(f, "chaos for 40s freeze=1/5s", 40 * SECONDS), "+OK");
}

TEST(expect_gives_client_all_of_its_timeout, struct fixture *f)
{
    assert_starts_with(run_in_real_time(f, "expect A PING within 40s", 40 * SECONDS), "-FAILED");
}

TEST(hits_gives_client_all_of_its_timeout, struct fixture *f)
{
    assert_ok(f->control, "fault late = A on PING : late");
    assert_starts_with(run_in_real_time(f, "hits late 1 within 40s", 40 * SECONDS), "-FAILED");
}

TEST(check_takes_real_time, struct fixture *f)
{
    assert_ok(f->control, "after 40s leave A");
    assert_string_equal(run_in_real_time(f, "check finished within 1m", 40 * SECONDS), "+OK");
}

TEST(blocked_getjob_takes_real_time, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    send_line(worker, "GETJOB TIMEOUT 30000 FROM mail");
    run_loop(f, 30 * SECONDS - MARGIN_US);
    assert_false(has_reply(worker));
    assert_no_skip(f);
}

/* ---- advance ---- */

TEST(advance_skips_despite_hold_and_timed_fault, struct fixture *f)
{
    hold_job(new_client(f, "A.w"), "mail");
    assert_ok(f->control, "crash B for 2m then advance 10m");

    assert_int_equal(get_skipped_us(f), 10 * MINUTES);
    assert_true(mockd_node_is_up(f->cluster, NODE_B));
}

/* ---- Timed faults ---- */

/* Starts a `drain` that skips for an hour once nothing prevents it. */
static void start_drain(struct fixture *f)
{
    struct conn *control = connect_control(f);

    add_job_with(new_client(f, "A"), "mail", "DELAY 3600 REPLICATE 1");
    send_blocking(control, "drain mail within 1h");
}

static void assert_skips_after(struct fixture *f, int64_t duration_us)
{
    run_loop(f, duration_us - MARGIN_US);
    assert_no_skip(f);
    run_loop(f, 2 * MARGIN_US);
    assert_true(get_skipped_us(f) > 1 * MINUTES);
}

TEST_NO_FIXTURE(drain_does_not_shorten_timed_fault)
{
    static const char *const faults[] = {
        "crash B for 40s",
        "freeze B for 40s",
        "refuse B for 40s",
        "partition A | B for 40s",
        "fault A on PING always : close for 40s",
        "crash B then after 40s restart B",
        "partition A | B then after 40s heal",
        "hold A->B then after 40s release A->B",
        "freeze B for 10s then refuse B for 40s then partition A | B for 20s",
    };

    FOR_EACH_ROW (i, faults) {
        set_up_auto_clock(state);

        struct fixture *f = *state;

        assert_ok(f->control, faults[i]);
        start_drain(f);
        assert_skips_after(f, 40 * SECONDS);
        tear_down(state);
    }
}

TEST(drain_does_not_shorten_chaos, struct fixture *f)
{
    start_drain(f);
    send_blocking(f->control, "chaos for 40s partition=1/5s");
    assert_skips_after(f, 40 * SECONDS);
}

TEST(settle_does_not_shorten_timed_connection_fault, struct fixture *f)
{
    add_job_with(new_client(f, "A"), "mail", "DELAY 3600");
    assert_ok(f->control, "fault A on PING always : close for 40s");
    send_blocking(f->control, "settle mail within 2h");
    assert_skips_after(f, 40 * SECONDS);
}

TEST(drain_skips_during_permanent_fault, struct fixture *f)
{
    assert_ok(f->control, "crash B");
    start_drain(f);
    assert_skips_after(f, MARGIN_US);
}

TEST(drain_skips_after_timed_fault_has_ended_early, struct fixture *f)
{
    assert_ok(f->control, "crash B for 40s then restart B");
    assert_ok(f->control, "partition A | B for 40s then heal");
    start_drain(f);
    assert_skips_after(f, MARGIN_US);
}

TEST(drain_skips_to_start_of_scheduled_outage, struct fixture *f)
{
    assert_ok(f->control, "after 10m crash B then after 11m restart B");
    start_drain(f);
    run_loop(f, 30 * SECONDS);

    assert_in_range(get_skipped_us(f), 10 * MINUTES - 1 * SECONDS, 10 * MINUTES);
    assert_false(mockd_node_is_up(f->cluster, NODE_B));
}

RUN_TESTS
