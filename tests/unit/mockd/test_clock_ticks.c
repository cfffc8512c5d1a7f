/* SPDX-License-Identifier: MIT */
/* Tests that the shortcuts for ticks change nothing. A cluster without a host takes none of them, so it
 * supplies the expected results. */
#include "mockd/cluster/cluster.h"
#include "mockd/conn/loop.h"
#include "mockd/steps/control.h"
#include "tests/support/cluster.h"

#define WAIT "wait 61050ms"

typedef void wait_fn(struct mockd *cluster);

static void wait_tick_by_tick(struct mockd *cluster)
{
    run_passing_steps(cluster, WAIT);
}

/* Waits as the daemon does. Returns the number of times that it would have polled its sockets. */
static int count_polls_of_wait(struct mockd *cluster)
{
    enum { POLLS_MAX = 10000 };
    const struct mockd_options options = {.clock = MOCKD_CLOCK_MANUAL};
    const struct control_host host = {0};
    struct control *control = control_new(cluster, &options, &host);
    struct mockd_conn *steps = control_connect(control);
    int polls = 0;

    send_text(steps, WAIT "\r\n");
    for (; !mockd_is_readable(steps) && polls < POLLS_MAX; polls++)
        loop_run_once(cluster->loop, 1 * SECONDS);
    assert_string_equal(receive_text(steps), "+OK\r\n");

    mockd_close(steps);
    control_free(control);
    return polls;
}

static void wait_with_shortcuts(struct mockd *cluster)
{
    count_polls_of_wait(cluster);
}

static void append_event(void *events, const char *line)
{
    buffer_printf(events, "%s\n", line);
}

/* Returns the event log of a run in which B has a blocked client. It ends with A's count of messages and the
 * times of its last PINGs, which depend on all of its random numbers. */
static const char *trace_run(const char *script, wait_fn *wait)
{
    struct buffer trace = {0};
    const struct mockd_options options = {.nodes = 5, .on_event = append_event, .event_ctx = &trace};
    struct mockd *cluster = mockd_new(&options);
    struct mockd_conn *observer = connect_client(cluster, "A");

    run_passing_steps(cluster, script);
    send_command(cluster, connect_client(cluster, "B"), "GETJOB FROM mail");
    wait(cluster);
    append_event(&trace, run_command(cluster, observer, "CLUSTER INFO"));
    append_event(&trace, run_command(cluster, observer, "CLUSTER NODES"));
    assert_int_equal(mockd_free(cluster), 0);

    const char *text = formatted("%s", trace.data);

    buffer_fini(&trace);
    return text;
}

static void assert_shortcuts_change_nothing(const char *script)
{
    assert_string_equal(trace_run(script, wait_with_shortcuts), trace_run(script, wait_tick_by_tick));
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
    assert_in_range(count_polls_of_wait(cluster), 1, 60); /* fewer than one per second, or ten ticks */
}

RUN_TESTS
