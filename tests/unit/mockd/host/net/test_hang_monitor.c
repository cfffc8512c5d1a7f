/* SPDX-License-Identifier: MIT */
/* Tests the limit on real time. Each program runs in a child process, with ticks of a few milliseconds. */
#include "mockd/clock.h"
#include "mockd/host/net/hang_monitor.h"
#include "tests/support/capture.h"

#include <event2/event.h>

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/wait.h>

enum {
    TICK_MS = 20,
    LIMIT_MS = 10 * TICK_MS,
    LONG_MS = 2 * LIMIT_MS,
    FOREVER_MS = 30000, /* bounds a test whose program is not aborted */
};

/* These exist only in the child. */
static struct mockd_options cluster_options;
static struct event_base *base;
static struct mockd_server *server;
static atomic_int ticks_left; /* number of ticks that the current stall may still cause */

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker's --wrap option dictates these names. */
int __real_sigtimedwait(const sigset_t *signals, siginfo_t *info, const struct timespec *timeout);
int __wrap_sigtimedwait(const sigset_t *signals, siginfo_t *info, const struct timespec *timeout);

/* Hides the ticks that no stall accounts for, because a scheduling delay could exceed the short limit. */
int __wrap_sigtimedwait(const sigset_t *signals, siginfo_t *info, const struct timespec *timeout)
{
    for (;;) {
        int rc = __real_sigtimedwait(signals, info, timeout);
        bool is_tick = rc < 0 && errno == EAGAIN;

        if (!is_tick || atomic_fetch_sub(&ticks_left, 1) > 0)
            return rc;
    }
}
/* NOLINTEND(bugprone-reserved-identifier) */

/* The virtual clock cannot see this wait. */
static void stall(int real_ms)
{
    const struct timespec duration = {.tv_sec = real_ms / 1000, .tv_nsec = real_ms % 1000 * 1000000L};

    ticks_left = real_ms / TICK_MS;
    ppoll(NULL, 0, &duration, NULL);
    ticks_left = 0;
}

static void start_server(void)
{
    base = event_base_new();
    server = mockd_serve(
        &(struct mockd_serve_options){.cluster = cluster_options, .base = base, .set_clock = mockd_set_clock},
        NULL, 0);
}

static void free_server(void)
{
    if (mockd_server_free(server) != 0)
        _exit(EXIT_FAILURE);
    server = NULL;
}

static void step(const char *script)
{
    if (mockd_server_step(server, script, NULL) != 0)
        _exit(EXIT_FAILURE);
}

/* Starts a child that runs `program` with a server, and then exits with 0. */
static pid_t start_child(void (*program)(void))
{
    pid_t child = fork();

    if (child == 0) {
        hang_monitor_tick_ms = TICK_MS;
        start_server();
        program();
        free_server();
        _exit(EXIT_SUCCESS);
    }
    return child;
}

static int wait_for_status(pid_t child)
{
    int status = -1;

    waitpid(child, &status, 0);
    return status;
}

static void assert_survives(void (*program)(void))
{
    assert_int_equal(wait_for_status(start_child(program)), 0);
}

static void assert_aborted(void (*program)(void))
{
    struct capture capture = capture_start();
    int status = wait_for_status(start_child(program));

    capture_stop(&capture);
    assert_int_equal(WTERMSIG(status), SIGABRT);
    assert_int_equal(count_occurrences(capture.text, "no_watchdog"), 1);
    assert_contains(capture.text, ".server_thread");
}

/* ---- Programs that hang ---- */

static void hang(void)
{
    step("wait 1s");
    stall(FOREVER_MS);
}

TEST_NO_FIXTURE(unseen_wait_is_aborted)
{
    assert_aborted(hang);
}

static void hang_with_signals_blocked(void)
{
    sigset_t all;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, NULL);
    hang();
}

TEST_NO_FIXTURE(program_that_blocks_signals_is_aborted)
{
    assert_aborted(hang_with_signals_blocked);
}

static void exit_if_main_thread(int signal_number)
{
    if (gettid() == getpid())
        _exit(EXIT_SUCCESS);

    /* On a busy machine, the monitor's own abort may come first. */
    stall(FOREVER_MS);
}

static void hang_with_handler(void)
{
    signal(SIGABRT, exit_if_main_thread);
    hang();
    _exit(EXIT_FAILURE);
}

TEST_NO_FIXTURE(stuck_thread_receives_signal)
{
    assert_survives(hang_with_handler);
}

static void sleep_one_minute(void *ctx)
{
    sleep(60);
}

static void stall_forever(void *ctx)
{
    stall(FOREVER_MS);
}

static void hang_in_stop(void)
{
    const struct mockd_program program = {.run = sleep_one_minute, .stop = stall_forever};

    (void)!mockd_server_step_during(server, "wait 1s", &program, NULL);
}

TEST_NO_FIXTURE(stop_that_waits_is_aborted)
{
    assert_aborted(hang_in_stop);
}

static void hang_instead_of_failing(const char *reason)
{
    stall(FOREVER_MS);
    _exit(EXIT_FAILURE);
}

static void sleep_two_hours(void *ctx)
{
    sleep(2 * 3600);
}

static void ignore_stop(void *ctx)
{
}

/* The watchdog gives up while the cluster is running, and a fixture's teardown follows. */
static void hang_after_ignoring_stop(void)
{
    const struct mockd_program program = {.run = sleep_two_hours, .stop = ignore_stop};

    mockd_internal_on_stuck(server, hang_instead_of_failing);
    (void)!mockd_server_step_during(server, "freeze A\nwait 1s", &program, NULL);
}

TEST_NO_FIXTURE(hang_after_other_limit_is_aborted)
{
    assert_aborted(hang_after_ignoring_stop);
}

static void dispatch_without_timers(void)
{
    alarm(FOREVER_MS / 1000);
    step("crash A");
    ticks_left = FOREVER_MS / TICK_MS;
    event_base_dispatch(base);
}

TEST_NO_FIXTURE(event_loop_without_timers_is_aborted)
{
    assert_aborted(dispatch_without_timers);
}

/* ---- Programs that are only slow ---- */

static void stall_between_steps(void)
{
    for (int i = 0; i < LONG_MS / TICK_MS; i++) {
        stall(TICK_MS);
        step("wait 1ms");
    }
}

TEST_NO_FIXTURE(advancing_clock_restarts_limit)
{
    assert_survives(stall_between_steps);
}

/* These commands take no virtual time. */
static void stall_between_commands(void)
{
    for (int i = 0; i < LONG_MS / TICK_MS; i++) {
        stall(TICK_MS);
        mockd_server_command(server, "A", "PING");
    }
}

TEST_NO_FIXTURE(running_cluster_restarts_limit)
{
    assert_survives(stall_between_commands);
}

static void stall_in_cluster(void *ctx, struct mockd *cluster)
{
    stall(LONG_MS);
}

/* A failure report is written in such a call. */
static void make_slow_call(void)
{
    mockd_server_call(server, stall_in_cluster, NULL);
}

TEST_NO_FIXTURE(slow_call_does_not_count)
{
    assert_survives(make_slow_call);
}

static void stall_at_restart(void *ctx, const char *line)
{
    if (strstr(line, "A up") != NULL)
        stall(LONG_MS);
}

static void restart_slowly_during_sleep(void)
{
    free_server();
    cluster_options.on_event = stall_at_restart;
    start_server();
    step("crash A for 1s");
    sleep(2);
}

TEST_NO_FIXTURE(work_of_cluster_does_not_count)
{
    assert_survives(restart_slowly_during_sleep);
}

static void stall_after_free(void)
{
    free_server();
    stall(LONG_MS);
}

TEST_NO_FIXTURE(limit_ends_with_server)
{
    assert_survives(stall_after_free);
}

static void stall_without_watchdog(void)
{
    free_server();
    cluster_options.no_watchdog = true;
    start_server();
    stall(LONG_MS);
}

TEST_NO_FIXTURE(no_watchdog_removes_limit)
{
    assert_survives(stall_without_watchdog);
}

static void stall_in_forked_child(void)
{
    pid_t child = fork();

    if (child == 0) {
        stall(LONG_MS);
        return; /* frees its copy of the server */
    }
    free_server();
    _exit(wait_for_status(child) == 0 ? EXIT_SUCCESS : EXIT_FAILURE);
}

TEST_NO_FIXTURE(forked_child_has_no_limit)
{
    assert_survives(stall_in_forked_child);
}

/* Runs for longer than the limit, but stops regularly, as it would at a breakpoint. It does so in mid-tick,
 * because the monitor cannot notice a stop that coincides with the end of a tick. */
static void stall_between_stops(void)
{
    for (int i = 0; i < LONG_MS / TICK_MS; i++) {
        stall(TICK_MS + TICK_MS / 2);
        raise(SIGSTOP);
    }
}

TEST_NO_FIXTURE(stopping_process_restarts_limit)
{
    pid_t child = start_child(stall_between_stops);
    int status = -1;

    while (waitpid(child, &status, WUNTRACED) == child && WIFSTOPPED(status))
        kill(child, SIGCONT);
    assert_int_equal(status, 0);
}

static void free_server_with_long_tick(void)
{
    free_server();
    hang_monitor_tick_ms = 2 * FOREVER_MS;
    start_server();
    alarm(FOREVER_MS / 1000);
    stall(TICK_MS); /* lets the monitor begin its tick */
    free_server();
}

TEST_NO_FIXTURE(freeing_server_does_not_wait_for_tick)
{
    assert_survives(free_server_with_long_tick);
}

/* ---- Descriptors ---- */

static void close_pipe_that_predates_server(void)
{
    int ends[2];
    char byte;

    free_server();
    if (pipe2(ends, O_NONBLOCK) != 0)
        _exit(EXIT_FAILURE);
    dup2(ends[1], STDOUT_FILENO);
    start_server();

    close(ends[1]);
    close(STDOUT_FILENO);
    if (read(ends[0], &byte, 1) != 0)
        _exit(EXIT_FAILURE);
}

TEST_NO_FIXTURE(monitor_does_not_keep_stdout_or_pipe_open)
{
    assert_survives(close_pipe_that_predates_server);
}

RUN_TESTS
