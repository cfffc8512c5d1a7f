/* SPDX-License-Identifier: MIT */
/* Tests the limits that stop a stuck program on the shared clock. tests/cli/test_cmocka.py covers how the
 * fixture reports them. */
#include "mockd/clock.h"
#include "tests/support/capture.h"
#include "tests/support/durations.h"
#include "tests/support/protocol.h"
#include "tests/support/served.h"

#include <event2/event.h>

#include <poll.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/wait.h>

enum { SPINS_MAX = 50000, MOST_SPINS = SPINS_MAX * 6 / 10 }; /* MOST_SPINS twice exceeds the limit */

#define BLOCKED_MAX_US (1 * HOURS)

struct fixture {
    struct event_base *base;
    struct mockd_server *server; /* has one node */
    int fd;                      /* a blocking connection to that node */
    int busy_fd;                 /* is always writable */
    struct event *busy;          /* keeps the event loop busy while it is pending */
    int spins;                   /* number of times that `busy` has fired */
    int spins_wanted;
};

/* These must be global because on_stuck has no context argument. */
static jmp_buf stuck_jump;
static const char *stuck_reason;

static void on_stuck(const char *reason)
{
    stuck_reason = reason;
    longjmp(stuck_jump, 1);
}

static void count_spin(evutil_socket_t fd, short what, void *ctx)
{
    struct fixture *f = ctx;

    f->spins++;
}

static void start_fixture(void **state, struct mockd_serve_options options)
{
    struct fixture *f = new_fixture(state, sizeof(*f));

    f->base = options.base = event_base_new();
    f->server = mockd_serve(&options, NULL, 0);
    mockd_internal_on_stuck(f->server, on_stuck);
    f->fd = connect_to_served_node(f->server, NODE_A);
    f->busy_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    f->busy = event_new(f->base, f->busy_fd, EV_WRITE | EV_PERSIST, count_spin, f);
}

static void set_up(void **state)
{
    start_fixture(state, (struct mockd_serve_options){.set_clock = mockd_set_clock});
}

static void set_up_without_watchdog(void **state)
{
    start_fixture(state,
                  (struct mockd_serve_options){.cluster.no_watchdog = true, .set_clock = mockd_set_clock});
}

static void set_up_in_real_time(void **state)
{
    start_fixture(state, (struct mockd_serve_options){0});
}

static void tear_down(void **state)
{
    struct fixture *f = *state;

    event_free(f->busy);
    close(f->busy_fd);
    close(f->fd);
    mockd_server_free(f->server);
    event_base_free(f->base);
}

static int64_t elapsed_us(const struct fixture *f)
{
    return mockd_now_us(get_served_cluster(f->server)) - MOCKD_EPOCH_US;
}

/* Sends a command that takes no virtual time, and asserts that the reply contains `part`. */
static void assert_reply(const struct fixture *f, const char *command, const char *part)
{
    assert_contains(mockd_server_command(f->server, "A", command), part);
}

/* ---- A busy event loop ---- */

static bool has_spun_enough(void *ctx)
{
    const struct fixture *f = ctx;

    return f->spins >= f->spins_wanted;
}

/* Keeps the event loop busy for `count` iterations, and returns like mockd_server_run. The loop stays busy
 * afterward. */
static int spin(struct fixture *f, int count)
{
    f->spins_wanted = f->spins + count;
    event_add(f->busy, NULL);
    return mockd_server_run(f->server, 1 * MINUTES, has_spun_enough, f);
}

TEST(busy_loop_ends_run_at_limit, struct fixture *f)
{
    assert_int_equal(spin(f, 2 * SPINS_MAX), MOCKD_LIVELOCK);
    assert_int_equal(f->spins, SPINS_MAX);
}

TEST(busy_loop_fails_step, struct fixture *f)
{
    struct mockd_outcome outcome;

    event_add(f->busy, NULL);
    assert_int_equal(mockd_server_step(f->server, "wait 1s", &outcome), MOCKD_LIVELOCK);
    assert_contains(outcome.message, "no_watchdog");
}

TEST(busy_loop_ends_command, struct fixture *f)
{
    event_add(f->busy, NULL);
    assert_string_equal(mockd_server_command(f->server, "A", "GETJOB TIMEOUT 1000 FROM mail"), "livelock");
}

/* mockd_server_command runs the loop once before it sends the command. */
TEST(command_is_not_invalid_if_it_starts_at_limit, struct fixture *f)
{
    assert_int_equal(spin(f, SPINS_MAX - 1), 0);
    assert_string_equal(mockd_server_command(f->server, "A", "PING"), "+PONG");
}

TEST(loop_can_run_again_after_limit, struct fixture *f)
{
    assert_int_equal(spin(f, SPINS_MAX), MOCKD_LIVELOCK);
    assert_int_equal(spin(f, 100), 0);
}

TEST(added_job_restarts_spin_count, struct fixture *f)
{
    assert_int_equal(spin(f, MOST_SPINS), 0);
    assert_reply(f, "ADDJOB mail hello 0", "+D-");
    assert_int_equal(spin(f, MOST_SPINS), 0);
}

/* Adds a job and fetches it. Returns its ID. */
static const char *deliver_job(const struct fixture *f)
{
    const char *id = mockd_server_command(f->server, "A", "ADDJOB mail hello 0 RETRY 10000") + strlen("+");

    assert_reply(f, "GETJOB FROM mail", id);
    return id;
}

TEST(first_delivery_restarts_spin_count, struct fixture *f)
{
    assert_reply(f, "ADDJOB mail hello 0", "+D-");
    assert_int_equal(spin(f, MOST_SPINS), 0);
    assert_reply(f, "GETJOB FROM mail", "hello");
    assert_int_equal(spin(f, MOST_SPINS), 0);
}

TEST(completed_job_restarts_spin_count, struct fixture *f)
{
    const char *id = deliver_job(f);

    assert_int_equal(spin(f, MOST_SPINS), 0);
    assert_reply(f, formatted("ACKJOB %s", id), "1");
    assert_int_equal(spin(f, MOST_SPINS), 0);
}

/* Otherwise, a worker that retries a job at once and forever would go undetected. */
TEST(redelivery_does_not_restart_spin_count, struct fixture *f)
{
    const char *id = deliver_job(f);

    assert_int_equal(spin(f, MOST_SPINS), 0);
    assert_reply(f, formatted("NACK %s", id), "1");
    assert_reply(f, "GETJOB FROM mail", id);
    assert_int_equal(spin(f, MOST_SPINS), MOCKD_LIVELOCK);
}

TEST(addjob_without_reply_does_not_restart_spin_count, struct fixture *f)
{
    run_server_steps(f->server, "fault any on ADDJOB : execute-then close");
    assert_int_equal(spin(f, MOST_SPINS), 0);
    assert_reply(f, "ADDJOB mail hello 0", "closed");
    assert_int_equal(spin(f, MOST_SPINS), MOCKD_LIVELOCK);
}

TEST(idle_period_restarts_spin_count, struct fixture *f)
{
    assert_int_equal(spin(f, MOST_SPINS), 0);
    event_del(f->busy);
    run_server_steps(f->server, "wait 10us");
    assert_int_equal(spin(f, MOST_SPINS), 0);
}

TEST_WITH(no_watchdog_removes_spin_limit, set_up_without_watchdog, tear_down, struct fixture *f)
{
    assert_int_equal(spin(f, SPINS_MAX + 1), 0);
}

TEST_WITH(real_time_has_no_spin_limit, set_up_in_real_time, tear_down, struct fixture *f)
{
    assert_int_equal(spin(f, SPINS_MAX + 1), 0);
}

/* ---- Blocking calls ----
 *
 * Most of these tests freeze the node, which makes a virtual hour cheap. */

/* Runs `program`, and returns the reason for which it was stopped, or "" if it returned. */
static const char *get_stuck_reason(struct fixture *f, void (*program)(struct fixture *f))
{
    if (setjmp(stuck_jump) != 0)
        return stuck_reason;
    program(f);
    return "";
}

static void sleep_without_delay(struct fixture *f)
{
    for (int i = 0; i < SPINS_MAX + 1; i++)
        usleep(0);
}

static void resend_without_delay(struct fixture *f)
{
    for (int i = 0; i < 2 * SPINS_MAX; i++)
        send(f->fd, "PING\r\n", 6, MSG_NOSIGNAL);
}

static void wait_for_reply(struct fixture *f)
{
    char byte;

    recv(f->fd, &byte, 1, 0);
}

static void connect_without_timeout(struct fixture *f)
{
    const struct sockaddr_in address = loopback_address(mockd_server_port(f->server, NODE_A));

    close(f->fd);
    f->fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    assert_int_equal(connect(f->fd, (const struct sockaddr *)&address, sizeof(address)), -1);
    poll(&(struct pollfd){.fd = f->fd, .events = POLLOUT}, 1, -1);
}

static void sleep_fifty_minutes(struct fixture *f)
{
    for (int i = 0; i < 50; i++)
        sleep(60);
}

/* Sleeps for most of the limit, with the node frozen meanwhile. */
static const char *sleep_most_of_hour(struct fixture *f)
{
    run_server_steps(f->server, "freeze A");

    const char *reason = get_stuck_reason(f, sleep_fifty_minutes);

    run_server_steps(f->server, "thaw A");
    return reason;
}

TEST(busy_loop_of_blocking_calls_is_stopped, struct fixture *f)
{
    assert_contains(get_stuck_reason(f, sleep_without_delay), "no_watchdog");
}

TEST(busy_loop_of_failing_writes_is_stopped, struct fixture *f)
{
    run_server_steps(f->server, "crash A");
    assert_contains(get_stuck_reason(f, resend_without_delay), "stayed busy");
}

TEST_WITH(no_watchdog_applies_to_blocking_calls, set_up_without_watchdog, tear_down, struct fixture *f)
{
    assert_string_equal(get_stuck_reason(f, sleep_without_delay), "");
}

TEST(blocked_read_is_stopped_after_hour, struct fixture *f)
{
    run_server_steps(f->server, "freeze A");
    assert_contains(get_stuck_reason(f, wait_for_reply), "virtual hour");
    assert_int_equal(elapsed_us(f), BLOCKED_MAX_US);
}

/* This is how redisConnect waits. */
TEST(poll_of_ignored_connection_is_stopped_after_hour, struct fixture *f)
{
    run_server_steps(f->server, LINES("ignore A", "freeze A"));
    assert_contains(get_stuck_reason(f, connect_without_timeout), "virtual hour");
    assert_int_equal(elapsed_us(f), BLOCKED_MAX_US);
}

TEST_WITH(no_watchdog_removes_hour_limit, set_up_without_watchdog, tear_down, struct fixture *f)
{
    assert_string_equal(sleep_most_of_hour(f), "");
    assert_string_equal(sleep_most_of_hour(f), "");
}

TEST(blocking_calls_share_hour_despite_other_commands, struct fixture *f)
{
    assert_string_equal(sleep_most_of_hour(f), "");
    assert_reply(f, "PING", "+PONG");
    assert_contains(sleep_most_of_hour(f), "virtual hour");
    assert_int_equal(elapsed_us(f), BLOCKED_MAX_US);
}

TEST(added_job_restarts_hour, struct fixture *f)
{
    assert_string_equal(sleep_most_of_hour(f), "");
    assert_reply(f, "ADDJOB mail hello 0", "+D-");
    assert_string_equal(sleep_most_of_hour(f), "");
}

TEST(completed_job_restarts_hour, struct fixture *f)
{
    const char *id = deliver_job(f);

    assert_string_equal(sleep_most_of_hour(f), "");
    assert_reply(f, formatted("ACKJOB %s", id), "1");
    assert_string_equal(sleep_most_of_hour(f), "");
}

TEST(time_in_event_loop_restarts_hour, struct fixture *f)
{
    assert_string_equal(sleep_most_of_hour(f), "");
    run_server_steps(f->server, "wait 1ms");
    assert_string_equal(sleep_most_of_hour(f), "");
}

TEST(program_can_block_again_after_limit, struct fixture *f)
{
    run_server_steps(f->server, "freeze A");
    assert_contains(get_stuck_reason(f, wait_for_reply), "virtual hour");
    assert_string_equal(get_stuck_reason(f, sleep_fifty_minutes), "");
}

TEST(step_can_wait_longer_than_hour, struct fixture *f)
{
    run_server_steps(f->server, LINES("freeze A", "wait 2h"));
    assert_int_equal(elapsed_us(f), 2 * BLOCKED_MAX_US);
}

/* ---- Programs that mockd_server_step_during runs ---- */

static void ignore_stop(void *ctx)
{
}

/* Like get_stuck_reason, but runs `script` during the program, which ignores the request to stop. */
static const char *get_stuck_reason_during(struct fixture *f, const char *script, void (*run)(void *ctx))
{
    const struct mockd_program program = {.run = run, .stop = ignore_stop, .ctx = f};

    if (setjmp(stuck_jump) != 0)
        return stuck_reason;
    assert_int_equal(mockd_server_step_during(f->server, script, &program, NULL), 0);
    return "";
}

static void block_without_timeout(void *ctx)
{
    wait_for_reply(ctx);
}

static void add_jobs_for_two_hours(void *ctx)
{
    for (int i = 0; i < 4; i++) {
        assert_reply(ctx, "ADDJOB mail hello 0", "+D-");
        sleep(30 * 60);
    }
}

static void dispatch_for_two_hours(void *ctx)
{
    const struct fixture *f = ctx;

    event_base_loopexit(f->base, &(struct timeval){.tv_sec = 2 * BLOCKED_MAX_US / SECONDS});
    event_base_dispatch(f->base);
}

static void spin_in_own_loop(void *ctx)
{
    struct fixture *f = ctx;

    event_add(f->busy, NULL);
    while (f->spins < 2 * SPINS_MAX)
        event_base_loop(f->base, EVLOOP_ONCE);
}

static void sleep_without_delay_below_limit(void *ctx)
{
    for (int i = 0; i < MOST_SPINS; i++)
        usleep(0);
}

TEST(blocked_program_fails_hour_after_stop, struct fixture *f)
{
    assert_contains(get_stuck_reason_during(f, "freeze A\nwait 3s", block_without_timeout), "asked to stop");
    assert_int_equal(elapsed_us(f), 3 * SECONDS + BLOCKED_MAX_US);
}

TEST(progress_does_not_restart_hour_after_stop, struct fixture *f)
{
    assert_contains(get_stuck_reason_during(f, "wait 3s", add_jobs_for_two_hours), "asked to stop");
    assert_int_equal(elapsed_us(f), 3 * SECONDS + BLOCKED_MAX_US);
}

TEST(own_event_loop_fails_hour_after_stop, struct fixture *f)
{
    assert_contains(get_stuck_reason_during(f, "freeze A\nwait 3s", dispatch_for_two_hours), "asked to stop");
    assert_int_equal(elapsed_us(f), 3 * SECONDS + BLOCKED_MAX_US);
}

TEST_WITH(no_watchdog_removes_limit_after_stop, set_up_without_watchdog, tear_down, struct fixture *f)
{
    assert_string_equal(get_stuck_reason_during(f, "freeze A\nwait 3s", dispatch_for_two_hours), "");
}

TEST(failed_step_is_printed_if_program_does_not_return, struct fixture *f)
{
    struct capture capture = capture_start();

    get_stuck_reason_during(f, "freeze A\ndrain mail within 3s", block_without_timeout);
    capture_stop(&capture);
    assert_contains(capture.text, "line 2: failed step: drain mail");
}

TEST(busy_event_loop_of_program_is_stopped, struct fixture *f)
{
    assert_contains(get_stuck_reason_during(f, "wait 1m", spin_in_own_loop), "stayed busy");
}

TEST(blocking_call_of_program_counts_as_one_spin, struct fixture *f)
{
    assert_string_equal(get_stuck_reason_during(f, "wait 1ms", sleep_without_delay_below_limit), "");
}

/* ---- Without the cmocka fixture ---- */

/* Runs in a child process. No node receives a request, so no failure files are saved. */
static int oversleep_without_handler(void)
{
    const struct mockd_serve_options options = {.base = event_base_new(), .set_clock = mockd_set_clock};
    struct mockd_server *server = mockd_serve(&options, NULL, 0);

    if (mockd_server_step(server, "freeze A", NULL) == 0)
        sleep(2 * BLOCKED_MAX_US / SECONDS);
    return EXIT_FAILURE;
}

TEST_NO_FIXTURE(stuck_program_aborts_without_cmocka_fixture)
{
    struct capture capture = capture_start();
    pid_t child = fork();
    int status = 0;

    if (child == 0)
        _exit(oversleep_without_handler());
    waitpid(child, &status, 0);
    capture_stop(&capture);

    assert_int_equal(WTERMSIG(status), SIGABRT);
    assert_contains(capture.text, "no node received a request"); /* the failure summary */
    assert_contains(capture.text, "virtual hour");
}

RUN_TESTS
