/* SPDX-License-Identifier: MIT */
/* Tests that the shared clock expires no deadline on a child process or thread that is still running. */
#include "mockd/clock.h"
#include "mockd/host/shared_clock/real_waits.h"
#include "tests/support/durations.h"
#include "tests/support/idle_child.h"
#include "tests/support/served.h"

#include <event2/event.h>

#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/select.h>
#include <sys/un.h>
#include <time.h>

enum { TIMEOUT_S = 5 };

struct fixture {
    struct event_base *base;
    struct mockd_server *server;
    pid_t child;  /* leads a process group, or is 0 */
    int child_fd; /* a Unix socket, whose peer is the child's standard input and output */
};

/* These must be global because on_stuck has no context argument. */
static jmp_buf stuck_jump;
static const char *stuck_reason;

static void on_stuck(const char *reason)
{
    stuck_reason = reason;
    longjmp(stuck_jump, 1);
}

static void start_server(struct fixture *f)
{
    f->base = event_base_new();
    f->server =
        mockd_serve(&(struct mockd_serve_options){.base = f->base, .set_clock = mockd_set_clock}, NULL, 0);
    mockd_internal_on_stuck(f->server, on_stuck);
}

static void stop_server(struct fixture *f)
{
    assert_int_equal(mockd_server_free(f->server), 0);
    event_base_free(f->base);
}

/* Returns true in the child. */
static bool fork_child(struct fixture *f)
{
    int ends[2];

    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0);
    f->child = fork();
    assert_true(f->child >= 0);
    setpgid(f->child, 0);
    if (f->child == 0) {
        dup2(ends[1], STDIN_FILENO);
        dup2(ends[1], STDOUT_FILENO);
        close(ends[0]);
        return true;
    }
    close(ends[1]);
    f->child_fd = ends[0];
    return false;
}

static void start_shell(struct fixture *f, const char *script)
{
    if (fork_child(f))
        _exit(execlp("sh", "sh", "-c", script, (char *)NULL));
}

static void stop_child(struct fixture *f)
{
    if (f->child == 0)
        return;
    kill(-f->child, SIGKILL);
    waitpid(f->child, NULL, 0);
    close(f->child_fd);
    f->child = 0;
}

static void set_up(void **state)
{
    start_server(new_fixture(state, sizeof(struct fixture)));
}

static void tear_down(void **state)
{
    stop_child(*state);
    stop_server(*state);
}

static struct fixture *restart_fixture(void **state)
{
    tear_down(state);
    set_up(state);
    return *state;
}

static int64_t elapsed_us(void)
{
    struct timespec now;

    clock_gettime(CLOCK_REALTIME, &now);
    return now.tv_sec * SECONDS + now.tv_nsec / 1000 - MOCKD_EPOCH_US;
}

/* ---- Ways to wait for TIMEOUT_S ---- */

typedef void wait_fn(struct fixture *f);

static void wait_in_poll(struct fixture *f)
{
    poll(&(struct pollfd){.fd = f->child_fd, .events = POLLIN}, 1, TIMEOUT_S * 1000);
}

static void wait_in_poll_with_node(struct fixture *f)
{
    static int node_fd = -1; /* the poll may not return */

    if (node_fd >= 0)
        close(node_fd);
    node_fd = connect_to_served_node(f->server, 0);
    poll((struct pollfd[]){{.fd = f->child_fd, .events = POLLIN}, {.fd = node_fd, .events = POLLIN}}, 2,
         TIMEOUT_S * 1000);
}

static void wait_in_select(struct fixture *f)
{
    select(0, NULL, NULL, NULL, &(struct timeval){.tv_sec = TIMEOUT_S});
}

static void wait_in_sleep(struct fixture *f)
{
    sleep(TIMEOUT_S);
}

static void wait_on_semaphore(struct fixture *f)
{
    sem_t semaphore;

    sem_init(&semaphore, 0, 0);
    sem_timedwait(&semaphore, &(struct timespec){.tv_sec = time(NULL) + TIMEOUT_S});
}

static void wait_in_event_loop(struct fixture *f)
{
    event_base_loopexit(f->base, &(struct timeval){.tv_sec = TIMEOUT_S});
    event_base_dispatch(f->base);
}

static wait_fn *const waits[] = {wait_in_poll,  wait_in_poll_with_node, wait_in_select,
                                 wait_in_sleep, wait_on_semaphore,      wait_in_event_loop};

/* Returns the reason for which the wait fails the test, or "". */
static const char *get_refusal(struct fixture *f, wait_fn *wait)
{
    if (setjmp(stuck_jump) != 0)
        return stuck_reason;
    wait(f);
    return "";
}

/* ---- Children that fail the test ---- */

TEST(sleeping_child_fails_every_wait, struct fixture *f)
{
    FOR_EACH_ROW (i, waits) {
        f = restart_fixture(state);
        start_shell(f, "exec sleep 20");
        assert_contains(get_refusal(f, waits[i]), ".server_thread");
        assert_int_equal(elapsed_us(), 0);
    }
}

TEST(sleeping_grandchild_fails_wait, struct fixture *f)
{
    start_shell(f, "sleep 20; echo done");
    assert_contains(get_refusal(f, wait_in_poll), "child process");
}

TEST(child_that_computes_without_end_fails_wait, struct fixture *f)
{
    int64_t saved_limit_us = real_waits_limit_us;

    real_waits_limit_us = 10 * MILLISECONDS;
    start_shell(f, "ulimit -t 20; while :; do :; done");

    const char *refusal = get_refusal(f, wait_in_sleep);

    real_waits_limit_us = saved_limit_us;
    assert_contains(refusal, "child process");
}

#define COMPUTE "i=0; while [ $i -lt 100000 ]; do i=$((i + 1)); done; "

TEST(poll_for_output_of_child_fails_whatever_its_speed, struct fixture *f)
{
    static const char *const scripts[] = {"echo done", "sleep 0.001; echo done", COMPUTE "echo done"};

    FOR_EACH_ROW (i, scripts) {
        f = restart_fixture(state);
        start_shell(f, scripts[i]);
        assert_contains(get_refusal(f, wait_in_poll), ".server_thread");
    }
}

TEST(poll_for_output_fails_even_if_child_was_faster, struct fixture *f)
{
    static wait_fn *const polls[] = {wait_in_poll, wait_in_poll_with_node};
    siginfo_t info;

    FOR_EACH_ROW (i, polls) {
        f = restart_fixture(state);
        start_shell(f, "echo done");
        assert_int_equal(waitid(P_PID, (id_t)f->child, &info, WEXITED | WNOWAIT), 0);
        assert_contains(get_refusal(f, polls[i]), ".server_thread");
    }
}

/* Starts a process before the test, as if it were a database, and returns a connection to it. */
static int start_database(struct fixture *f, struct idle_child *database)
{
    int ends[2];

    stop_server(f);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    *database = idle_child_start();
    close(ends[1]);
    start_server(f);
    return ends[0];
}

TEST(child_that_awaits_reply_of_other_process_fails_wait, struct fixture *f)
{
    struct idle_child database;
    int fd = start_database(f, &database);
    char reply;

    if (fork_child(f))
        _exit((int)read(fd, &reply, 1));

    const char *refusal = get_refusal(f, wait_in_poll);

    stop_child(f);
    idle_child_stop(&database);
    close(fd);
    assert_contains(refusal, "child process");
}

TEST(child_that_polls_network_fails_wait, struct fixture *f)
{
    if (fork_child(f)) {
        struct pollfd polled[] = {{.fd = STDIN_FILENO, .events = POLLIN},
                                  {.fd = socket(AF_INET, SOCK_DGRAM, 0), .events = POLLIN}};

        _exit(poll(polled, ARRAY_LEN(polled), -1));
    }
    assert_contains(get_refusal(f, wait_in_poll), "child process");
}

TEST(idle_child_fails_wait_once_it_has_slow_work, struct fixture *f)
{
    start_shell(f, "read job; sleep 20");
    assert_string_equal(get_refusal(f, wait_in_sleep), "");
    write_text(f->child_fd, "job\n");
    assert_contains(get_refusal(f, wait_in_poll), "child process");
}

TEST(child_from_before_test_does_not_hide_new_one, struct fixture *f)
{
    stop_server(f);

    const struct idle_child old_child = idle_child_start();

    start_server(f);
    start_shell(f, "exec sleep 20");

    const char *refusal = get_refusal(f, wait_in_sleep);

    stop_child(f); /* has inherited the pipe of the old child */
    idle_child_stop(&old_child);
    assert_contains(refusal, "child process");
}

TEST(teardown_can_wait_after_failure, struct fixture *f)
{
    start_shell(f, "exec sleep 20");
    assert_contains(get_refusal(f, wait_in_sleep), "child process");
    assert_string_equal(get_refusal(f, wait_in_sleep), "");
}

/* ---- Children that do not ---- */

TEST(idle_child_lets_every_wait_expire, struct fixture *f)
{
    start_shell(f, "cat | cat");
    FOR_EACH_ROW (i, waits) {
        assert_string_equal(get_refusal(f, waits[i]), "");
        assert_int_equal(elapsed_us(), (int64_t)(i + 1) * TIMEOUT_S * SECONDS);
    }
}

TEST(paused_child_is_idle, struct fixture *f)
{
    if (fork_child(f))
        _exit(pause());
    assert_string_equal(get_refusal(f, wait_in_sleep), "");
}

TEST(child_that_polls_its_parent_is_idle, struct fixture *f)
{
    if (fork_child(f))
        _exit(poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, -1));
    assert_string_equal(get_refusal(f, wait_in_sleep), "");
}

static int await_request_in_select(void)
{
    fd_set readable;

    FD_ZERO(&readable);
    FD_SET(STDIN_FILENO, &readable);
    return select(STDIN_FILENO + 1, &readable, NULL, NULL, NULL);
}

static int await_request_in_epoll(void)
{
    struct epoll_event event = {.events = EPOLLIN};
    int fd = epoll_create1(0);

    epoll_ctl(fd, EPOLL_CTL_ADD, STDIN_FILENO, &event);
    return epoll_wait(fd, &event, 1, -1);
}

static int await_request_in_accept(void)
{
    const struct sockaddr_un unnamed = {.sun_family = AF_UNIX};
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);

    if (bind(fd, (const struct sockaddr *)&unnamed, sizeof(sa_family_t)) != 0 || listen(fd, 1) != 0)
        return -1;
    return accept(fd, NULL, NULL);
}

static int (*const request_waits[])(void) = {await_request_in_select, await_request_in_epoll,
                                             await_request_in_accept};

TEST(child_that_awaits_request_is_idle, struct fixture *f)
{
    FOR_EACH_ROW (i, request_waits) {
        f = restart_fixture(state);
        if (fork_child(f))
            _exit(request_waits[i]());
        assert_string_equal(get_refusal(f, wait_in_poll), "");
        assert_int_equal(elapsed_us(), TIMEOUT_S * SECONDS);
    }
}

TEST(same_waits_for_network_are_not_idle, struct fixture *f)
{
    static int (*const input_waits[])(void) = {await_request_in_select, await_request_in_epoll};

    FOR_EACH_ROW (i, input_waits) {
        f = restart_fixture(state);
        if (fork_child(f)) {
            dup2(socket(AF_INET, SOCK_DGRAM, 0), STDIN_FILENO);
            _exit(input_waits[i]());
        }
        assert_contains(get_refusal(f, wait_in_sleep), "child process");
    }
}

TEST(helper_may_compute_before_it_replies, struct fixture *f)
{
    start_shell(f, COMPUTE "echo ready; read job");
    assert_string_equal(get_refusal(f, wait_in_poll), "");
    assert_int_equal(elapsed_us(), 0);
}

TEST(helper_may_wait_for_file_lock_before_it_replies, struct fixture *f)
{
    char locked;

    stop_server(f);
    start_shell(f, "flock . sh -c 'echo; sleep 0.3'");
    assert_int_equal(read(f->child_fd, &locked, 1), 1);
    start_server(f);

    struct fixture holder = *f;

    start_shell(f, "flock . echo ready; read job");

    const char *refusal = get_refusal(f, wait_in_poll);

    stop_child(&holder);
    assert_string_equal(refusal, "");
    assert_int_equal(elapsed_us(), 0);
}

TEST(prompt_reply_of_child_precedes_timeout, struct fixture *f)
{
    char reply;

    start_shell(f, "cat | cat");
    for (int i = 0; i < 20; i++) {
        write_text(f->child_fd, "x");
        assert_string_equal(get_refusal(f, wait_in_poll), "");
        assert_int_equal(elapsed_us(), 0);
        assert_int_equal(read(f->child_fd, &reply, 1), 1);
    }
}

static void break_loop(evutil_socket_t fd, short what, void *base)
{
    event_base_loopbreak(base);
}

TEST(prompt_exit_of_child_precedes_timer, struct fixture *f)
{
    start_shell(f, "true");
    evutil_make_socket_nonblocking(f->child_fd);
    event_base_once(f->base, f->child_fd, EV_READ, break_loop, f->base, NULL);
    assert_string_equal(get_refusal(f, wait_in_event_loop), "");
    assert_int_equal(elapsed_us(), 0);
}

static void wait_for_node(struct fixture *f)
{
    int fd = connect_to_served_node(f->server, 0);
    char reply;

    write_text(fd, "GETJOB TIMEOUT 10000 FROM mail\r\n");
    assert_int_equal(poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, TIMEOUT_S * 1000), 0);
    assert_int_equal(read(fd, &reply, 1), 1);
    close(fd);
}

TEST(wait_for_node_ignores_child, struct fixture *f)
{
    start_shell(f, "exec sleep 20");
    assert_string_equal(get_refusal(f, wait_for_node), "");
}

TEST(child_from_before_test_is_ignored, struct fixture *f)
{
    stop_server(f);
    start_shell(f, "sleep 20; echo done");
    start_server(f);
    assert_string_equal(get_refusal(f, wait_in_sleep), "");
}

TEST(background_job_of_shell_is_not_adopted, struct fixture *f)
{
    start_shell(f, "sleep 20 &");
    assert_int_equal(waitpid(f->child, NULL, 0), f->child);
    assert_int_equal(waitpid(-f->child, NULL, WNOHANG), -1);
    assert_string_equal(get_refusal(f, wait_in_sleep), "");
}

static void wait_for_refused_connection(struct fixture *f)
{
    const struct sockaddr_in node = {.sin_family = AF_INET,
                                     .sin_port = htons((uint16_t)mockd_server_port(f->server, 0)),
                                     .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    int wakeup_fd = eventfd(0, 0);
    struct pollfd polled[] = {{.fd = fd, .events = POLLOUT}, {.fd = wakeup_fd, .events = POLLIN}};

    assert_int_equal(connect(fd, (const struct sockaddr *)&node, sizeof(node)), -1);
    assert_int_equal(poll(polled, ARRAY_LEN(polled), TIMEOUT_S * 1000), 1);
    close(wakeup_fd);
    close(fd);
}

TEST(refused_connection_is_not_output_of_child, struct fixture *f)
{
    siginfo_t info;

    run_server_steps(f->server, "crash A");
    start_shell(f, "true");
    assert_int_equal(waitid(P_PID, (id_t)f->child, &info, WEXITED | WNOWAIT), 0);
    assert_string_equal(get_refusal(f, wait_for_refused_connection), "");
}

TEST(zombie_is_neither_running_nor_reaped, struct fixture *f)
{
    siginfo_t info;

    start_shell(f, "true");
    assert_int_equal(waitid(P_PID, (id_t)f->child, &info, WEXITED | WNOWAIT), 0);
    assert_string_equal(get_refusal(f, wait_in_sleep), "");
    assert_int_equal(waitid(P_PID, (id_t)f->child, &info, WEXITED | WNOWAIT), 0);
}

/* ---- Threads ---- */

static void *sleep_in_background(void *ctx)
{
    sleep(60);
    return NULL;
}

/* Runs `wait` while the only other thread sleeps, with 10 ms for waits in real time. Returns its refusal. */
static const char *wait_beside_sleeping_thread(struct fixture *f, wait_fn *wait)
{
    int64_t saved_limit_us = real_waits_limit_us;
    pthread_t thread;

    f->child_fd = eventfd(0, 0);
    real_waits_limit_us = 10 * MILLISECONDS;
    assert_int_equal(pthread_create(&thread, NULL, sleep_in_background, NULL), 0);

    const char *refusal = get_refusal(f, wait);

    pthread_cancel(thread);
    pthread_join(thread, NULL);
    real_waits_limit_us = saved_limit_us;
    close(f->child_fd);
    return refusal;
}

TEST(long_wait_beside_sleeping_thread_fails, struct fixture *f)
{
    assert_contains(wait_beside_sleeping_thread(f, wait_on_semaphore), ".server_thread");
    assert_contains(wait_beside_sleeping_thread(f, wait_in_poll), ".server_thread");
    assert_contains(wait_beside_sleeping_thread(f, wait_in_poll_with_node), ".server_thread");
}

TEST(wait_that_no_thread_can_end_ignores_sleeping_thread, struct fixture *f)
{
    assert_string_equal(wait_beside_sleeping_thread(f, wait_in_sleep), "");
    assert_string_equal(wait_beside_sleeping_thread(f, wait_in_select), "");
    assert_string_equal(wait_beside_sleeping_thread(f, wait_for_node), "");
}

static void poll_for_pong_or_wakeup(struct fixture *f)
{
    int fd = connect_to_served_node(f->server, 0);
    struct pollfd polled[] = {{.fd = fd, .events = POLLIN}, {.fd = f->child_fd, .events = POLLIN}};

    write_text(fd, "PING\r\n");
    assert_int_equal(poll(polled, ARRAY_LEN(polled), TIMEOUT_S * 1000), 1);
    close(fd);
}

TEST(reply_of_node_does_not_wait_for_sleeping_thread, struct fixture *f)
{
    assert_string_equal(wait_beside_sleeping_thread(f, poll_for_pong_or_wakeup), "");
}

static void *answer_slowly(void *fd)
{
    usleep(20 * MILLISECONDS);
    eventfd_write(*(const int *)fd, 1);
    return NULL;
}

/* Polls for a thread's answer and for `other_fd`, which may be -1. Returns true if the answer came. */
static bool poll_for_thread(int other_fd)
{
    int fd = eventfd(0, 0);
    struct pollfd polled[] = {{.fd = fd, .events = POLLIN}, {.fd = other_fd, .events = POLLIN}};
    pthread_t thread;

    assert_int_equal(pthread_create(&thread, NULL, answer_slowly, &fd), 0);
    poll(polled, ARRAY_LEN(polled), TIMEOUT_S * 1000);
    pthread_join(thread, NULL);
    close(fd);
    return polled[0].revents == POLLIN;
}

TEST(poll_that_thread_answers_takes_no_time)
{
    assert_true(poll_for_thread(-1));
    assert_int_equal(elapsed_us(), 0);
}

TEST(poll_that_includes_node_waits_for_thread, struct fixture *f)
{
    int fd = connect_to_served_node(f->server, 0);

    assert_true(poll_for_thread(fd));
    assert_true(elapsed_us() < TIMEOUT_S * SECONDS);
    close(fd);
}

static void *read_reply(void *fd)
{
    char reply;

    return read(*(const int *)fd, &reply, 1) == 1 ? fd : NULL;
}

TEST(long_wait_for_thread_that_awaits_other_process_fails, struct fixture *f)
{
    int64_t saved_limit_us = real_waits_limit_us;
    struct idle_child database;
    int fd = start_database(f, &database);
    pthread_t thread;

    real_waits_limit_us = 10 * MILLISECONDS;
    assert_int_equal(pthread_create(&thread, NULL, read_reply, &fd), 0);

    const char *refusal = get_refusal(f, wait_on_semaphore);

    idle_child_stop(&database);
    pthread_join(thread, NULL);
    close(fd);
    real_waits_limit_us = saved_limit_us;
    assert_contains(refusal, ".server_thread");
}

RUN_TESTS
