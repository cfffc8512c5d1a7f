/* SPDX-License-Identifier: MIT */
/* Tests that the shortcuts for ticks change nothing. A cluster without a host takes none of them, so it
 * supplies the expected results. */
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/control/control.h"
#include "tests/support/cluster.h"

enum { TOTAL_MS = 61050 };

typedef void wait_fn(struct mockd *cluster, int wait_ms);

static void wait_tick_by_tick(struct mockd *cluster, int wait_ms)
{
    run_passing_steps(cluster, formatted("wait %dms", wait_ms));
}

/* Waits as the daemon does. Returns the number of times that it would have polled its sockets. */
static int count_polls_of_wait(struct mockd *cluster, int wait_ms)
{
    enum { POLLS_MAX = 10000 };
    const struct mockd_options options = {.clock = MOCKD_CLOCK_MANUAL};
    const struct control_host host = {0};
    struct control *control = control_new(cluster, &options, &host);
    struct mockd_conn *steps = control_connect(control);
    int polls = 0;

    send_text(steps, formatted("wait %dms\r\n", wait_ms));
    for (; !mockd_is_readable(steps) && polls < POLLS_MAX; polls++)
        loop_run_once(cluster->loop, 1 * SECONDS);
    assert_string_equal(receive_text(steps), "+OK\r\n");

    mockd_close(steps);
    control_free(control);
    return polls;
}

static void wait_with_shortcuts(struct mockd *cluster, int wait_ms)
{
    count_polls_of_wait(cluster, wait_ms);
}

static void append_event(void *events, const char *line)
{
    buffer_printf(events, "%s\n", line);
}

/* Returns the event log of a run in which B has a blocked client. It ends with A's count of messages and the
 * times of its last PINGs, which depend on all of its random numbers. */
static const char *trace_run(const char *script, wait_fn *wait, int wait_ms)
{
    struct buffer trace = {0};
    const struct mockd_options options = {.nodes = 5, .on_event = append_event, .event_ctx = &trace};
    struct mockd *cluster = mockd_new(&options);
    struct mockd_conn *observer = connect_client(cluster, "A");

    run_passing_steps(cluster, script);
    send_command(cluster, connect_client(cluster, "B"), "GETJOB FROM mail");
    for (int waited_ms = 0; waited_ms < TOTAL_MS; waited_ms += wait_ms)
        wait(cluster, wait_ms);
    append_event(&trace, run_command(cluster, observer, "CLUSTER INFO"));
    append_event(&trace, run_command(cluster, observer, "CLUSTER NODES"));
    assert_int_equal(mockd_free(cluster), 0);

    const char *text = formatted("%s", trace.data);

    buffer_fini(&trace);
    return text;
}

static void assert_shortcuts_change_nothing(const char *script)
{
    /* A wait may end on a tick or between two, and may span one or many. */
    static const int waits_ms[] = {TOTAL_MS, 700, 150, 100};

    for (size_t i = 0; i < ARRAY_LEN(waits_ms); i++) {
        assert_string_equal(trace_run(script, wait_with_shortcuts, waits_ms[i]),
                            trace_run(script, wait_tick_by_tick, waits_ms[i]));
    }
}

TEST_NO_FIXTURE(skip_in_healthy_cluster_changes_nothing)
{
    assert_shortcuts_change_nothing("wait 1s");
}

TEST_NO_FIXTURE(skip_with_nodes_down_changes_nothing)
{
    assert_shortcuts_change_nothing(LINES("crash C", "crash E"));
}

TEST_NO_FIXTURE(skip_across_restart_changes_nothing)
{
    assert_shortcuts_change_nothing(LINES("crash C", "crash D for 30250ms"));
}

TEST_NO_FIXTURE(skip_across_freeze_changes_nothing)
{
    assert_shortcuts_change_nothing(LINES("crash C", "after 30s freeze D for 5s"));
}

TEST_NO_FIXTURE(skip_does_not_poll_after_each_tick)
{
    struct mockd *cluster = create_cluster(&(struct mockd_options){.nodes = 3});

    run_passing_steps(cluster, "crash C");
    assert_in_range(count_polls_of_wait(cluster, TOTAL_MS), 1, 60); /* fewer than one per ten ticks */
}

/* ---- Ticks that expire together ---- */

struct ranked_tick {
    struct tick tick;
    enum tick_rank rank;
};

static int64_t get_never(const struct tick *tick)
{
    return CLOCK_NEVER;
}

static enum tick_rank get_rank(struct tick *tick, int64_t count)
{
    return container_of(tick, struct ranked_tick, tick)->rank;
}

static void fail_to_fire(struct timer *timer)
{
    fail();
}

/* Skips the repetitions of a TICK_EARLY_LAST and a TICK_EARLY, which were armed in that order. Returns the
 * rank of the one that is then first. */
static enum tick_rank find_first_after_skip(int repetitions)
{
    static const struct tick_kind kind = {.get_idle_until_us = get_never, .repeat = get_rank};
    struct ranked_tick ticks[] = {{.rank = TICK_EARLY_LAST}, {.rank = TICK_EARLY}};
    struct clock *clock = clock_new(0);

    for (size_t i = 0; i < ARRAY_LEN(ticks); i++) {
        ticks[i].tick = (struct tick){.timer = {.fire = fail_to_fire, .is_tick = true}, .kind = &kind};
        clock_arm(clock, &ticks[i].tick.timer, TICK_US);
    }
    clock_skip_idle_ticks(clock, (int64_t)repetitions * TICK_US);
    assert_int_equal(clock_next_deadline_us(clock), (repetitions + 1) * TICK_US);

    enum tick_rank rank = container_of(clock_peek_timer(clock), struct ranked_tick, tick.timer)->rank;

    clock_free(clock);
    return rank;
}

TEST_NO_FIXTURE(one_repetition_keeps_order_of_early_ticks)
{
    assert_int_equal(find_first_after_skip(1), TICK_EARLY_LAST);
}

TEST_NO_FIXTURE(tick_that_was_once_late_falls_behind)
{
    assert_int_equal(find_first_after_skip(2), TICK_EARLY);
}

RUN_TESTS
