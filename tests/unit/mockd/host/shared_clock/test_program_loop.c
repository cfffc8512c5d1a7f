/* SPDX-License-Identifier: MIT */
/* Tests that a program that has left its event loop does no more work, just as in production. */
#include "disq/libevent.h"
#include "mockd/clock.h"
#include "tests/support/capture.h"
#include "tests/support/durations.h"
#include "tests/support/served.h"

#include <poll.h>

#define PRODUCE "produce A queue=mail count=4 every=1s"
#define DRAIN   "drain mail added=4"

struct fixture {
    struct event_base *base;
    struct mockd_server *server;
    struct disq *client;
    struct disq_worker *worker;
    struct disq_libevent *adapter;

    int handled;
    int last_job;                    /* number of the job in which the service calls `quit`, or 0 */
    void (*quit)(struct fixture *f); /* leaves the event loop, now or later */
};

static void break_loop(struct fixture *f)
{
    event_base_loopbreak(f->base);
}

static void exit_loop(struct fixture *f)
{
    event_base_loopexit(f->base, NULL);
}

static void stop_worker(struct fixture *f)
{
    disq_worker_stop(f->worker);
}

static void on_stopped(void *f, int rc)
{
    break_loop(f);
}

static enum disq_outcome handle_job(void *ctx, struct disq_worker *worker, const struct disq_job *job)
{
    struct fixture *f = ctx;

    if (++f->handled == f->last_job)
        f->quit(f);
    return DISQ_JOB_DONE;
}

static void start_service(struct fixture *f)
{
    const char *address = formatted("127.0.0.1:%d", mockd_server_port(f->server, 0));

    f->client = disq_new(&(struct disq_options){.nodes = address});
    f->worker = disq_worker_new(
        f->client, &(struct disq_worker_options){.queue = "mail", .handler = handle_job, .ctx = f});
    f->adapter = disq_libevent_new_worker(f->base, f->client, f->worker, on_stopped, f);
}

static void free_service(struct fixture *f)
{
    disq_libevent_free(f->adapter);
    disq_worker_free(f->worker);
    disq_free(f->client);
}

static void resume_loop(struct fixture *f)
{
    event_base_loop(f->base, EVLOOP_ONCE);
}

static void restart_service(struct fixture *f)
{
    free_service(f);
    start_service(f);
    resume_loop(f);
}

static void start_server(struct fixture *f)
{
    const struct mockd_serve_options options = {
        .cluster.allow_unfinished = true, .base = f->base, .set_clock = mockd_set_clock};

    f->server = mockd_serve(&options, NULL, 0);
    start_service(f);
}

static void stop_server(struct fixture *f)
{
    free_service(f);
    assert_int_equal(mockd_server_free(f->server), 0);
}

static void set_up(void **state)
{
    struct fixture *f = new_fixture(state, sizeof(*f));

    f->base = event_base_new();
    start_server(f);
}

static void tear_down(void **state)
{
    struct fixture *f = *state;

    stop_server(f);
    event_base_free(f->base);
}

static void quit_in_job(struct fixture *f, int number, void (*quit)(struct fixture *f))
{
    f->last_job = number;
    f->quit = quit;
}

static void restart_after_loopexit(struct fixture *f)
{
    run_server_steps(f->server, "wait 1s");
    exit_loop(f);
    restart_service(f);
}

static void assert_blames_loop(struct fixture *f, const char *script)
{
    struct mockd_outcome outcome;

    assert_int_equal(mockd_server_step(f->server, script, &outcome), MOCKD_FAILED);
    assert_contains(outcome.actual, "has left its event loop");
}

/* ---- Services that quit too early ---- */

TEST(drain_fails_after_loopbreak, struct fixture *f)
{
    quit_in_job(f, 1, break_loop);
    assert_blames_loop(f, LINES(PRODUCE, DRAIN));
    assert_int_equal(f->handled, 1);
}

TEST(drain_fails_after_loopexit, struct fixture *f)
{
    quit_in_job(f, 1, exit_loop);
    assert_blames_loop(f, LINES(PRODUCE, DRAIN));
    assert_int_equal(f->handled, 1);
}

TEST(drain_fails_if_service_does_not_wait_for_last_acknowledgment, struct fixture *f)
{
    quit_in_job(f, 4, break_loop);
    assert_blames_loop(f, LINES(PRODUCE, DRAIN));
}

TEST(drain_fails_if_service_quits_after_its_work, struct fixture *f)
{
    quit_in_job(f, 4, stop_worker);
    run_server_steps(f->server, LINES(PRODUCE, "wait 1m"));
    assert_int_equal(mockd_server_count_outstanding(f->server, "mail", NULL), 0);
    assert_blames_loop(f, DRAIN);
}

TEST(drain_fails_after_loopbreak_in_tests_own_iteration, struct fixture *f)
{
    quit_in_job(f, 1, break_loop);
    run_server_steps(f->server, PRODUCE);
    for (int i = 0; i < 1000 && f->handled == 0; i++)
        event_base_loop(f->base, EVLOOP_ONCE);
    assert_blames_loop(f, DRAIN);
    assert_int_equal(f->handled, 1);
}

TEST(drain_fails_after_loopbreak_within_tests_time_limit, struct fixture *f)
{
    quit_in_job(f, 1, break_loop);
    run_server_steps(f->server, PRODUCE);
    event_base_loopexit(f->base, &(struct timeval){.tv_sec = 5});
    event_base_dispatch(f->base);
    assert_blames_loop(f, DRAIN);
    assert_int_equal(f->handled, 1);
}

TEST(other_waiting_step_names_reason, struct fixture *f)
{
    quit_in_job(f, 1, break_loop);
    assert_blames_loop(f, LINES(PRODUCE, "expect any ACKJOB x4 within 1m"));
}

TEST(earlier_waits_and_commands_do_not_resume_service, struct fixture *f)
{
    quit_in_job(f, 1, break_loop);
    run_server_steps(f->server, LINES(PRODUCE, "wait 10s"));
    assert_string_equal(mockd_server_command(f->server, "A", "PING"), "+PONG");
    assert_int_equal(mockd_server_run(f->server, 10 * SECONDS, NULL, NULL), 0);
    assert_blames_loop(f, DRAIN);
    assert_int_equal(f->handled, 1);
}

TEST(drain_fails_after_loopbreak_between_steps, struct fixture *f)
{
    run_server_steps(f->server, "wait 1s");
    break_loop(f);
    assert_blames_loop(f, LINES(PRODUCE, DRAIN));
}

TEST(drain_fails_after_loopexit_between_steps, struct fixture *f)
{
    run_server_steps(f->server, "wait 1s");
    exit_loop(f);
    assert_blames_loop(f, LINES(PRODUCE, DRAIN));
}

TEST(drain_fails_if_service_exits_during_startup, struct fixture *f)
{
    exit_loop(f);
    assert_blames_loop(f, LINES(PRODUCE, DRAIN));
}

static void do_nothing(evutil_socket_t fd, short what, void *ctx)
{
}

TEST(drain_fails_if_service_adds_timer_as_it_exits, struct fixture *f)
{
    struct event *grace_timer = evtimer_new(f->base, do_nothing, NULL);

    run_server_steps(f->server, "wait 1s");
    evtimer_add(grace_timer, &(struct timeval){.tv_sec = 5});
    exit_loop(f);

    assert_blames_loop(f, LINES(PRODUCE, DRAIN));
    event_free(grace_timer);
}

TEST(drain_fails_if_new_service_exits_too, struct fixture *f)
{
    restart_after_loopexit(f);
    quit_in_job(f, 1, exit_loop);
    assert_blames_loop(f, LINES(PRODUCE, DRAIN));
}

TEST(consumer_of_other_queue_does_not_replace_service, struct fixture *f)
{
    quit_in_job(f, 4, stop_worker);
    assert_blames_loop(f, LINES(PRODUCE, "consume A queue=sms", "wait 1m", DRAIN));
}

TEST(connection_of_test_does_not_resume_service, struct fixture *f)
{
    quit_in_job(f, 1, break_loop);
    run_server_steps(f->server, LINES(PRODUCE, "wait 1s"));

    int fd = connect_to_served_node(f->server, 0);

    assert_blames_loop(f, DRAIN);
    close(fd);
}

TEST(crash_of_node_does_not_resume_service, struct fixture *f)
{
    quit_in_job(f, 1, stop_worker);
    run_server_steps(f->server, LINES("produce A queue=mail", "wait 10s", "crash A for 1s"));
    poll(NULL, 0, 2000); /* the node listens again while no step is running */
    run_server_steps(f->server, "wait 1s");
    assert_true(event_base_got_break(f->base));
}

static void dispatch(void *ctx)
{
    const struct fixture *f = ctx;

    event_base_dispatch(f->base);
}

static void stop_dispatching(void *f)
{
    break_loop(f);
}

TEST(drain_fails_after_program_has_stopped, struct fixture *f)
{
    const struct mockd_program program = {.run = dispatch, .stop = stop_dispatching, .ctx = f};

    assert_int_equal(mockd_server_step_during(f->server, "wait 1s", &program, NULL), 0);
    assert_blames_loop(f, LINES(PRODUCE, DRAIN));
}

static bool has_handled_all(void *ctx)
{
    const struct fixture *f = ctx;

    return f->handled == 4;
}

TEST(run_times_out_at_its_limit_and_says_why, struct fixture *f)
{
    const int64_t limit_us = 10 * SECONDS + 1;

    quit_in_job(f, 1, break_loop);
    run_server_steps(f->server, PRODUCE);

    struct capture capture = capture_start();
    int rc = mockd_server_run(f->server, limit_us, has_handled_all, f);

    capture_stop(&capture);
    assert_int_equal(rc, MOCKD_TIMEOUT);
    assert_int_equal(mockd_now_us(get_served_cluster(f->server)), MOCKD_EPOCH_US + limit_us);
    assert_contains(capture.text, "has left its event loop");
}

/* ---- Tests that start a new service, but do not resume the loop ---- */

static void restart_without_resuming(struct fixture *f)
{
    break_loop(f);
    free_service(f);
    start_service(f);
}

TEST(failed_step_names_missing_call, struct fixture *f)
{
    struct mockd_outcome outcome;

    restart_without_resuming(f);
    assert_int_equal(mockd_server_step(f->server, LINES(PRODUCE, DRAIN), &outcome), MOCKD_FAILED);
    assert_contains(outcome.actual, "event_base_loop with EVLOOP_ONCE");
}

TEST(failure_summary_names_missing_call, struct fixture *f)
{
    restart_without_resuming(f);
    run_server_steps(f->server, "wait 1s");

    struct capture capture = capture_start();
    int rc = mockd_server_print_failure(f->server, "restart");

    capture_stop(&capture);
    assert_int_equal(rc, 0);
    assert_contains(capture.text, "event_base_loop with EVLOOP_ONCE");
}

/* ---- Correct services and tests ---- */

TEST(new_service_runs_after_old_one_is_freed, struct fixture *f)
{
    quit_in_job(f, 1, stop_worker);
    run_server_steps(f->server, LINES(PRODUCE, "wait 10s"));
    assert_int_equal(f->handled, 1);

    restart_service(f);
    run_server_steps(f->server, DRAIN);
}

static bool has_quit(void *base)
{
    return event_base_got_break(base);
}

TEST(new_service_runs_if_started_at_once, struct fixture *f)
{
    quit_in_job(f, 1, break_loop);
    run_server_steps(f->server, "produce A queue=mail count=4 retry=2s");
    assert_int_equal(mockd_server_run(f->server, 10 * SECONDS, has_quit, f->base), 0);

    restart_service(f);
    run_server_steps(f->server, DRAIN);
}

static void free_and_break(evutil_socket_t fd, short what, void *f)
{
    free_service(f);
    break_loop(f);
}

TEST(new_service_runs_after_old_one_has_freed_itself, struct fixture *f)
{
    event_base_once(f->base, -1, EV_TIMEOUT, free_and_break, f, &(struct timeval){.tv_sec = 1});
    run_server_steps(f->server, "wait 2s");

    start_service(f);
    resume_loop(f);
    run_server_steps(f->server, PRODUCE);
    run_server_steps(f->server, DRAIN);
}

TEST(new_service_runs_beside_older_connection_of_test, struct fixture *f)
{
    int fd = connect_to_served_node(f->server, 0);

    quit_in_job(f, 1, stop_worker);
    run_server_steps(f->server, LINES(PRODUCE, "wait 10s"));

    restart_service(f);
    run_server_steps(f->server, DRAIN);
    close(fd);
}

TEST(new_service_runs_after_loopbreak_between_steps, struct fixture *f)
{
    run_server_steps(f->server, "wait 1s");
    break_loop(f);

    restart_service(f);
    run_server_steps(f->server, LINES(PRODUCE, DRAIN));
}

TEST(new_service_runs_after_loopexit_between_steps, struct fixture *f)
{
    restart_after_loopexit(f);
    run_server_steps(f->server, LINES(PRODUCE, DRAIN));
}

TEST(new_service_runs_after_loopexit_and_step_that_does_not_wait, struct fixture *f)
{
    restart_after_loopexit(f);
    run_server_steps(f->server, PRODUCE);
    run_server_steps(f->server, DRAIN);
}

TEST(consumer_drains_queue_after_service_has_quit, struct fixture *f)
{
    quit_in_job(f, 1, stop_worker);
    run_server_steps(f->server, LINES(PRODUCE, "wait 10s", "consume A queue=mail", DRAIN));
}

TEST(consumer_with_count_drains_queue_after_service_has_quit, struct fixture *f)
{
    quit_in_job(f, 1, stop_worker);
    run_server_steps(f->server, LINES(PRODUCE, "wait 10s", "consume A queue=mail count=3", DRAIN));
}

TEST(service_resumes_once_test_has_run_loop, struct fixture *f)
{
    quit_in_job(f, 1, break_loop);
    run_server_steps(f->server, LINES(PRODUCE, "wait 10s"));
    resume_loop(f);
    run_server_steps(f->server, DRAIN);
}

static void dispatch_for_second(struct fixture *f)
{
    event_base_loopexit(f->base, &(struct timeval){.tv_sec = 1});
    event_base_dispatch(f->base);
}

TEST(time_limit_of_tests_own_loop_does_not_end_service, struct fixture *f)
{
    dispatch_for_second(f);
    run_server_steps(f->server, LINES(PRODUCE, DRAIN));
}

TEST(loop_that_ended_under_earlier_server_runs_again, struct fixture *f)
{
    dispatch_for_second(f);
    stop_server(f);
    start_server(f);
    run_server_steps(f->server, LINES(PRODUCE, DRAIN));
}

RUN_TESTS
