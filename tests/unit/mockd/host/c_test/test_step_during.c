/* SPDX-License-Identifier: MIT */
/* Tests mockd_server_step_during with a program that only sleeps. tests/docs runs it with a real worker. */
#include "mockd/clock.h"
#include "tests/support/durations.h"
#include "tests/support/protocol.h"
#include "tests/support/served.h"

#include <event2/event.h>

#include <unistd.h>

enum { SLEEPS_MAX = 60 };

struct fixture {
    struct event_base *base;
    struct mockd_server *server; /* has one node */
    struct mockd_outcome outcome;
    int run_count;
    int stop_count;
    int sleep_count;             /* number of one-second sleeps that have returned */
    int64_t jobs_at[SLEEPS_MAX]; /* number of outstanding jobs at the start of each sleep */
};

static void start_fixture(void **state, struct mockd_serve_options options)
{
    struct fixture *f = new_fixture(state, sizeof(*f));

    f->base = options.base = event_base_new();
    f->server = mockd_serve(&options, NULL, 0);
}

static void set_up(void **state)
{
    start_fixture(state, (struct mockd_serve_options){.set_clock = mockd_set_clock});
}

static void set_up_in_real_time(void **state)
{
    start_fixture(state, (struct mockd_serve_options){0});
}

static void tear_down(void **state)
{
    struct fixture *f = *state;

    mockd_server_free(f->server);
    event_base_free(f->base);
}

static int64_t count_jobs(const struct fixture *f)
{
    return mockd_server_count_outstanding(f->server, "mail", NULL);
}

/* Sleeps until it is stopped, or gives up after SLEEPS_MAX seconds. */
static void run_sleeper(void *ctx)
{
    struct fixture *f = ctx;

    f->run_count++;
    for (; f->stop_count == 0 && f->sleep_count < SLEEPS_MAX; f->sleep_count++) {
        f->jobs_at[f->sleep_count] = count_jobs(f);
        sleep(1);
    }
}

static void stop_sleeper(void *ctx)
{
    struct fixture *f = ctx;

    f->stop_count++;
}

static int step_during_sleeper(struct fixture *f, const char *script)
{
    const struct mockd_program sleeper = {.run = run_sleeper, .stop = stop_sleeper, .ctx = f};

    return mockd_server_step_during(f->server, script, &sleeper, &f->outcome);
}

TEST(steps_run_while_program_blocks, struct fixture *f)
{
    assert_int_equal(step_during_sleeper(f, "wait 1500ms\nproduce A queue=mail\nwait 1s"), 0);
    assert_int_equal(f->run_count, 1);
    assert_int_equal(f->jobs_at[1], 0);
    assert_int_equal(f->jobs_at[2], 1);
}

static void sleep_until_stopped(void *ctx)
{
    const struct fixture *f = ctx;

    while (f->stop_count == 0)
        sleep(600);
}

/* The watchdog would abort the test. The frozen node makes the hours cheap. */
TEST(program_can_block_for_hours_while_step_waits, struct fixture *f)
{
    const struct mockd_program sleeper = {.run = sleep_until_stopped, .stop = stop_sleeper, .ctx = f};

    assert_int_equal(mockd_server_step_during(f->server, "freeze A\nwait 3h", &sleeper, NULL), 0);
}

TEST(stop_is_called_once_after_success, struct fixture *f)
{
    assert_int_equal(step_during_sleeper(f, "wait 1s\nwait 1500ms"), 0);
    assert_int_equal(f->stop_count, 1);
    assert_int_equal(f->sleep_count, 3);
}

TEST(stop_is_called_once_after_failure, struct fixture *f)
{
    const char *script = "produce A queue=mail\ndrain mail within 2500ms\nwait 10s";

    assert_int_equal(step_during_sleeper(f, script), MOCKD_FAILED);
    assert_int_equal(f->outcome.line, 2);
    assert_int_equal(f->stop_count, 1);
    assert_int_equal(f->sleep_count, 3);
}

TEST(stop_does_not_interrupt_blocking_call, struct fixture *f)
{
    assert_int_equal(step_during_sleeper(f, "wait 1ms"), 0);
    assert_true(mockd_now_us(get_served_cluster(f->server)) >= MOCKD_EPOCH_US + 1 * SECONDS);
}

TEST(early_return_ends_chaos, struct fixture *f)
{
    assert_int_equal(step_during_sleeper(f, "chaos for 1h freeze=1/10s"), MOCKD_FAILED);
    assert_int_equal(mockd_server_step(f->server, "settle within 1m", NULL), 0);
}

TEST(early_return_fails_current_step, struct fixture *f)
{
    assert_int_equal(step_during_sleeper(f, "wait 1s\nwait 2m"), MOCKD_FAILED);
    assert_int_equal(f->outcome.line, 2);
    assert_contains(f->outcome.message, "the program returned before");
}

TEST(early_return_abandons_script, struct fixture *f)
{
    assert_int_equal(step_during_sleeper(f, "wait 2m\nproduce A queue=mail"), MOCKD_FAILED);
    assert_int_equal(mockd_server_step(f->server, "wait 5m", NULL), 0);
    assert_int_equal(count_jobs(f), 0);
    assert_int_equal(f->stop_count, 0);
}

TEST(script_without_waiting_step_is_invalid, struct fixture *f)
{
    assert_int_equal(step_during_sleeper(f, "crash A"), MOCKD_INVALID);
    assert_contains(f->outcome.message, "no step waits");
    assert_int_equal(f->run_count, 0);
    assert_int_equal(f->stop_count, 0);
}

TEST(invalid_script_does_not_run_program, struct fixture *f)
{
    assert_int_equal(step_during_sleeper(f, "wait 1s\nexplode A"), MOCKD_INVALID);
    assert_int_equal(f->outcome.line, 2);
    assert_int_equal(f->run_count, 0);
    assert_int_equal(f->stop_count, 0);
}

static void run_nested_sleeper(void *ctx)
{
    struct fixture *f = ctx;

    assert_int_equal(step_during_sleeper(f, "wait 1s"), MOCKD_INVALID);
    assert_contains(f->outcome.message, "already running");
    sleep_until_stopped(f);
}

TEST(nested_call_is_invalid, struct fixture *f)
{
    const struct mockd_program outer = {.run = run_nested_sleeper, .stop = stop_sleeper, .ctx = f};

    assert_int_equal(mockd_server_step_during(f->server, "wait 1s", &outer, NULL), 0);
    assert_int_equal(f->run_count, 0);
    assert_int_equal(f->stop_count, 1);
}

TEST(second_program_can_run_after_first, struct fixture *f)
{
    assert_int_equal(step_during_sleeper(f, "wait 1s"), 0);
    f->stop_count = 0;

    assert_int_equal(step_during_sleeper(f, "wait 1s"), 0);
    assert_int_equal(f->run_count, 2);
}

static void run_steps_of_own(void *ctx)
{
    const struct fixture *f = ctx;

    assert_int_equal(mockd_server_step(f->server, "produce A queue=mail\nwait 5s", NULL), 0);
}

TEST(script_continues_during_steps_of_program, struct fixture *f)
{
    const struct mockd_program program = {.run = run_steps_of_own, .stop = stop_sleeper, .ctx = f};

    assert_int_equal(mockd_server_step_during(f->server, "wait 1s\nproduce A queue=mail", &program, NULL), 0);
    assert_int_equal(count_jobs(f), 2);
    assert_int_equal(f->stop_count, 1);
}

static void dispatch_events(void *ctx)
{
    const struct fixture *f = ctx;

    event_base_dispatch(f->base);
}

static void break_loop(void *ctx)
{
    const struct fixture *f = ctx;

    event_base_loopbreak(f->base);
}

TEST(program_can_run_event_loop, struct fixture *f)
{
    const struct mockd_program program = {.run = dispatch_events, .stop = break_loop, .ctx = f};

    assert_int_equal(mockd_server_step_during(f->server, "wait 3s", &program, NULL), 0);
    assert_int_equal(mockd_now_us(get_served_cluster(f->server)), MOCKD_EPOCH_US + 3 * SECONDS);
}

TEST_WITH(server_without_set_clock_is_invalid, set_up_in_real_time, tear_down, struct fixture *f)
{
    assert_int_equal(step_during_sleeper(f, "wait 1s"), MOCKD_INVALID);
    assert_contains(f->outcome.message, "requires set_clock");
    assert_int_equal(f->run_count, 0);
}

RUN_TESTS
