/* SPDX-License-Identifier: MIT */
/* Tests -lmockd-clock, which lets a cluster, libevent and clients share one virtual clock. */
#include "mockd/clock.h"
#include "tests/support/capture.h"
#include "tests/support/durations.h"
#include "tests/support/protocol.h"
#include "tests/support/served.h"

#include <event2/event.h>
#include <hiredis/adapters/libevent.h>
#include <hiredis/async.h>

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <sys/random.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <time.h>

#if __has_include(<linux/seccomp.h>)
#include <dlfcn.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#endif

enum { LOG_SIZE = 1 << 16, SEED = 7 };

struct fixture {
    struct event_base *base;
    struct mockd_server *server;
    redisAsyncContext *client;
    char log[LOG_SIZE]; /* event log, truncated to fit */
    size_t log_size;
    uint64_t random; /* random value drawn at the start of the run */
    int replies;
    int64_t replied_at_us;
};

static int64_t now_us(clockid_t id)
{
    struct timespec now;

    assert_int_equal(clock_gettime(id, &now), 0);
    return now.tv_sec * SECONDS + now.tv_nsec / 1000;
}

static int64_t elapsed_us(void)
{
    return now_us(CLOCK_REALTIME) - MOCKD_EPOCH_US;
}

static void record_event(void *ctx, const char *line)
{
    struct fixture *f = ctx;

    if (f->log_size + strlen(line) + 1 < LOG_SIZE)
        f->log_size += (size_t)sprintf(f->log + f->log_size, "%s\n", line);
}

static struct mockd_server *serve(struct fixture *f, uint64_t seed)
{
    const struct mockd_serve_options options = {
        .cluster = {.nodes = 3, .seed = seed, .on_event = record_event, .event_ctx = f},
        .base = f->base,
        .set_clock = mockd_set_clock};
    char error[200] = "";
    struct mockd_server *server = mockd_serve(&options, error, sizeof(error));

    assert_string_equal(error, "");
    return server;
}

/* Clears the fixture's client pointer, because hiredis frees the context after a disconnect. */
static void on_disconnect(const redisAsyncContext *client, int status)
{
    ((struct fixture *)client->data)->client = NULL;
}

static void fixture_start(struct fixture *f, uint64_t seed)
{
    *f = (struct fixture){.base = event_base_new()};
    f->server = serve(f, seed);
    f->client = redisAsyncConnect("127.0.0.1", mockd_server_port(f->server, NODE_A));
    f->client->data = f;
    redisLibeventAttach(f->client, f->base);
    redisAsyncSetDisconnectCallback(f->client, on_disconnect);
}

static void fixture_stop(struct fixture *f)
{
    if (f->client != NULL)
        redisAsyncFree(f->client);
    mockd_server_free(f->server);
    event_base_free(f->base);
}

static void set_up(void **state)
{
    static struct fixture f;

    fixture_start(&f, SEED);
    *state = &f;
}

static void tear_down(void **state)
{
    event_set_log_callback(NULL);
    fixture_stop(*state);
}

static void on_reply(redisAsyncContext *client, void *reply, void *ctx)
{
    struct fixture *f = ctx;

    if (reply == NULL) /* the client is being freed */
        return;
    f->replies++;
    f->replied_at_us = elapsed_us();
}

static bool has_reply(void *ctx)
{
    return ((struct fixture *)ctx)->replies > 0;
}

static bool is_set(void *flag)
{
    return *(bool *)flag;
}

/* ---- Virtual time ---- */

TEST(client_timer_fires_before_delayed_reply, struct fixture *f)
{
    bool is_late = false;
    struct event *timeout = evtimer_new(f->base, set_flag, &is_late);

    run_server_steps(f->server, "fault any on PING : delay 3s");
    redisAsyncCommand(f->client, on_reply, f, "PING");
    event_add(timeout, &(struct timeval){.tv_sec = 1});

    assert_int_equal(mockd_server_run(f->server, 60 * SECONDS, is_set, &is_late), 0);
    assert_int_equal(elapsed_us(), 1 * SECONDS);
    assert_int_equal(f->replies, 0);

    assert_int_equal(mockd_server_run(f->server, 60 * SECONDS, has_reply, f), 0);
    assert_int_equal(f->replied_at_us, 3 * SECONDS);
    event_free(timeout);
}

TEST(event_base_dispatch_advances_clock, struct fixture *f)
{
    const struct timeval ten_minutes = {.tv_sec = 600};

    event_base_loopexit(f->base, &ten_minutes);
    event_base_dispatch(f->base);

    assert_int_equal(elapsed_us(), 600 * SECONDS);
    assert_int_equal(now_us(CLOCK_MONOTONIC), now_us(CLOCK_REALTIME));
    assert_int_equal(time(NULL), MOCKD_EPOCH_US / SECONDS + 600);
}

/* Advances by a fractional number of seconds so that the sub-second fields are checked too. */
TEST(all_clocks_except_cpu_clocks_agree, struct fixture *f)
{
    static const clockid_t clocks[] = {CLOCK_REALTIME, CLOCK_MONOTONIC, CLOCK_BOOTTIME,
                                       CLOCK_REALTIME_COARSE};
    static const clockid_t cpu_clocks[] = {CLOCK_PROCESS_CPUTIME_ID, CLOCK_THREAD_CPUTIME_ID};
    const int64_t duration_us = 7 * SECONDS + 654321;
    const int64_t at_us = MOCKD_EPOCH_US + duration_us;
    struct timespec ts;
    struct timeval tv;
    time_t second = 0;

    assert_int_equal(mockd_server_run(f->server, duration_us, NULL, NULL), 0);
    FOR_EACH_ROW (i, clocks)
        assert_int_equal(now_us(clocks[i]), at_us);
    FOR_EACH_ROW (i, cpu_clocks)
        assert_in_range(now_us(cpu_clocks[i]), 0, MOCKD_EPOCH_US / 2); /* far below any date */

    assert_int_equal(gettimeofday(&tv, NULL), 0);
    assert_int_equal(tv.tv_sec * SECONDS + tv.tv_usec, at_us);
    assert_int_equal(timespec_get(&ts, TIME_UTC), TIME_UTC);
    assert_int_equal(ts.tv_sec * SECONDS + ts.tv_nsec / 1000, at_us);
    assert_int_equal(time(&second), at_us / SECONDS);
    assert_int_equal(second, at_us / SECONDS);
}

/* A timerfd ignores the virtual clock, so arming one aborts the program instead of hanging the test. */
TEST(arming_timerfd_aborts_program)
{
    const struct itimerspec second = {.it_value = {.tv_sec = 1}};
    const struct itimerspec none = {.it_value = {0}};
    int fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
    int status = 0;
    pid_t child;

    assert_int_equal(timerfd_settime(fd, 0, &none, NULL), 0);
    child = fork();
    if (child == 0)
        _exit(timerfd_settime(fd, 0, &second, NULL));
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(WTERMSIG(status), SIGABRT);
    close(fd);
}

static void poll_for_job(redisAsyncContext *client, void *reply, void *ctx)
{
    on_reply(client, reply, ctx);
    if (reply != NULL)
        redisAsyncCommand(client, poll_for_job, ctx, "GETJOB NOHANG FROM mail");
}

TEST(busy_client_does_not_stall_clock, struct fixture *f)
{
    const int64_t overshoot_us = 10;

    redisAsyncCommand(f->client, poll_for_job, f, "PING");
    assert_int_equal(mockd_server_run(f->server, 10 * MILLISECONDS, NULL, NULL), 0);
    assert_in_range(elapsed_us(), 10 * MILLISECONDS, 10 * MILLISECONDS + overshoot_us);
    assert_true(f->replies > 1);
}

TEST(clock_does_not_advance_without_timers, struct fixture *f)
{
    run_server_steps(f->server, "freeze A B C");
    run_server_steps(f->server, "wait 1s");
    int64_t at_us = elapsed_us();

    for (int i = 0; i < 20; i++)
        event_base_loop(f->base, EVLOOP_ONCE);
    assert_int_equal(elapsed_us(), at_us);

    run_server_steps(f->server, "thaw A B C");
    run_server_steps(f->server, "wait 1s");
    assert_int_equal(elapsed_us(), at_us + 1 * SECONDS);
}

TEST_NO_FIXTURE(server_loop_runs_lowest_priority_events)
{
    enum { PRIORITIES = 8 };
    struct fixture f = {.base = event_base_new()};
    bool has_run = false;
    struct event *lowest = event_new(f.base, -1, 0, set_flag, &has_run);

    assert_int_equal(event_base_priority_init(f.base, PRIORITIES), 0);
    assert_int_equal(event_priority_set(lowest, PRIORITIES - 1), 0);
    f.server = serve(&f, SEED);

    event_active(lowest, EV_TIMEOUT, 0);
    assert_int_equal(mockd_server_run(f.server, 1 * SECONDS, is_set, &has_run), 0);
    assert_int_equal(elapsed_us(), 0);

    event_free(lowest);
    fixture_stop(&f);
}

static void record_elapsed(evutil_socket_t fd, short what, void *at_us)
{
    *(int64_t *)at_us = elapsed_us();
}

/* The fixture's client has already connected. */
TEST(timers_are_exact_at_priorities_added_later, struct fixture *f)
{
    enum { PRIORITIES = 4, DELAY_US = 250 * MILLISECONDS };

    run_server_steps(f->server, "crash C");
    assert_int_equal(event_base_priority_init(f->base, PRIORITIES), 0);

    for (int priority = 0; priority < PRIORITIES; priority++) {
        int64_t fired_at_us = 0;
        struct event *timer = evtimer_new(f->base, record_elapsed, &fired_at_us);

        assert_int_equal(event_priority_set(timer, priority), 0);
        event_add(timer, &(struct timeval){.tv_usec = DELAY_US});
        assert_int_equal(mockd_server_run(f->server, 1 * SECONDS, NULL, NULL), 0);
        event_free(timer);
        assert_int_equal(fired_at_us, priority * SECONDS + DELAY_US);
        assert_string_equal(mockd_server_command(f->server, "A", "PING"), "+PONG");
    }
}

/* Among timers that are due together, the server's own is not always the last to run. */
TEST(priorities_can_be_set_after_loop_has_run, struct fixture *f)
{
    for (int timers = 1; timers <= 4; timers++) {
        bool has_fired = false;

        for (int i = 0; i < timers; i++)
            event_base_once(f->base, -1, EV_TIMEOUT, set_flag, &has_fired, &(struct timeval){.tv_sec = 1});
        while (!has_fired)
            event_base_loop(f->base, EVLOOP_ONCE);

        run_server_steps(f->server, "heal");
        assert_int_equal(event_base_priority_init(f->base, 1), 0);
    }
}

TEST(run_stops_at_time_limit, struct fixture *f)
{
    assert_int_equal(mockd_server_run(f->server, 5 * SECONDS, has_reply, f), MOCKD_TIMEOUT);
    assert_int_equal(elapsed_us(), 5 * SECONDS);
    assert_int_equal(mockd_server_run(f->server, 5 * SECONDS, NULL, NULL), 0);
    assert_int_equal(elapsed_us(), 10 * SECONDS);
    assert_int_equal(mockd_server_run(f->server, -1, NULL, NULL), MOCKD_INVALID);
}

TEST(distant_timer_does_not_stop_clock, struct fixture *f)
{
    const struct timeval forever = {.tv_sec = INT64_MAX / SECONDS};
    bool has_fired = false;
    struct event *distant = evtimer_new(f->base, set_flag, &has_fired);

    event_add(distant, &forever);
    event_base_once(f->base, -1, EV_TIMEOUT, set_flag, &has_fired, &(struct timeval){.tv_sec = 1});
    for (int i = 0; i < 10000 && !has_fired; i++)
        event_base_loop(f->base, EVLOOP_ONCE);
    event_free(distant);
    assert_int_equal(elapsed_us(), 1 * SECONDS);
}

TEST(blocking_steps_advance_clock, struct fixture *f)
{
    run_server_steps(f->server, "wait 10s");
    assert_int_equal(elapsed_us(), 10 * SECONDS);
    run_server_steps(f->server, "crash C");
    run_server_steps(f->server, "restart C");
    run_server_steps(f->server, "settle");
    run_server_steps(f->server, "check converged");
}

static void wait_in_callback(evutil_socket_t fd, short what, void *ctx)
{
    struct fixture *f = ctx;
    struct mockd_outcome outcome;

    assert_int_equal(mockd_server_step(f->server, "wait 10s", &outcome), MOCKD_INVALID);
    assert_contains(outcome.message, "blocking step");
    assert_int_equal(mockd_server_run(f->server, 1 * SECONDS, NULL, NULL), MOCKD_INVALID);
    run_server_steps(f->server, "crash B");
    f->replies++;
}

static void ignore_warning(int severity, const char *text)
{
}

TEST(callback_cannot_run_blocking_step, struct fixture *f)
{
    event_set_log_callback(ignore_warning); /* silence libevent's warning about a nested loop */
    event_base_once(f->base, -1, EV_TIMEOUT, wait_in_callback, f, NULL);
    assert_int_equal(mockd_server_run(f->server, 1 * SECONDS, has_reply, f), 0);
}

/* ---- Determinism ---- */

static void run_with_faults(struct fixture *f, uint64_t seed)
{
    fixture_start(f, seed);
    assert_int_equal(getentropy(&f->random, sizeof(f->random)), 0);
    redisAsyncCommand(f->client, on_reply, f, "HELLO");
    redisAsyncCommand(f->client, on_reply, f, "ADDJOB mail %llu 0 RETRY 5", (unsigned long long)f->random);
    redisAsyncCommand(f->client, on_reply, f, "GETJOB FROM mail");
    run_server_steps(f->server, "after 2s crash A for 10s");
    run_server_steps(f->server, "consume B queue=mail");
    run_server_steps(f->server, "wait 1m");
    fixture_stop(f);
}

TEST_NO_FIXTURE(same_seed_produces_same_event_log)
{
    static struct fixture first;
    static struct fixture second;
    static struct fixture other;

    run_with_faults(&first, 1);
    run_with_faults(&second, 1);
    run_with_faults(&other, 2);

    assert_contains(first.log, "$B.port");
    assert_contains(first.log, "A down");
    assert_string_equal(first.log, second.log);
    assert_string_not_equal(first.log, other.log);
    assert_int_not_equal(first.random, other.random);
}

enum { ENTROPY_BYTES_MAX = 256 }; /* the most that getentropy returns in one call */

struct draws {
    char first[ENTROPY_BYTES_MAX];
    char second[ENTROPY_BYTES_MAX];
    char third[ENTROPY_BYTES_MAX];
};

/* Starts a cluster, and draws random bytes at three different times. */
static struct draws draw_bytes(uint64_t seed)
{
    struct draws draws = {0};
    struct fixture f;

    fixture_start(&f, seed);
    assert_int_equal(getentropy(draws.first, ENTROPY_BYTES_MAX), 0);
    run_server_steps(f.server, "wait 1s");
    assert_int_equal(getrandom(draws.second, ENTROPY_BYTES_MAX, 0), ENTROPY_BYTES_MAX);
    run_server_steps(f.server, "wait 1s");
    assert_int_equal(getentropy(draws.third, ENTROPY_BYTES_MAX), 0);
    fixture_stop(&f);
    return draws;
}

TEST_NO_FIXTURE(random_bytes_do_not_repeat_as_clock_advances)
{
    struct draws draws = draw_bytes(SEED);

    assert_memory_not_equal(draws.first, draws.second, ENTROPY_BYTES_MAX);
    assert_memory_not_equal(draws.first, draws.third, ENTROPY_BYTES_MAX);
    assert_memory_not_equal(draws.second, draws.third, ENTROPY_BYTES_MAX);
}

TEST_NO_FIXTURE(same_seed_produces_same_random_bytes)
{
    struct draws original = draw_bytes(SEED);
    struct draws rerun = draw_bytes(SEED);

    assert_memory_equal(&original, &rerun, sizeof(original));
}

TEST_NO_FIXTURE(default_seed_produces_same_random_bytes_as_seed_1)
{
    struct draws by_default = draw_bytes(0);
    struct draws seeded = draw_bytes(1);

    assert_memory_equal(&by_default, &seeded, sizeof(seeded));
}

TEST(getentropy_rejects_oversized_request)
{
    char oversized[ENTROPY_BYTES_MAX + 1];

    errno = 0;
    assert_int_equal(getentropy(oversized, sizeof(oversized)), -1);
    assert_int_equal(errno, EIO);
}

/* Without TCP_NODELAY, TCP would delay the second write until the first is acknowledged, and the virtual
 * clock would jump in the meantime. */
TEST(fragmented_request_takes_no_virtual_time, struct fixture *f)
{
    bool is_readable = false;
    int fd = connect_to_served_node(f->server, NODE_A);

    evutil_make_socket_nonblocking(fd);
    struct event *readable = event_new(f->base, fd, EV_READ, set_flag, &is_readable);

    for (int i = 0; i < 50; i++) {
        char reply[8];

        is_readable = false;
        event_add(readable, NULL);
        write_text(fd, "PI");
        write_text(fd, "NG");
        write_text(fd, "\r\n");
        assert_int_equal(mockd_server_run(f->server, 1 * SECONDS, is_set, &is_readable), 0);
        assert_int_equal(read(fd, reply, sizeof(reply)), strlen("+PONG\r\n"));
    }
    assert_int_equal(elapsed_us(), 0);
    event_free(readable);
    close(fd);
}

TEST(poll_returns_when_reply_arrives, struct fixture *f)
{
    struct pollfd polled = {.fd = connect_to_served_node(f->server, NODE_A), .events = POLLIN};

    run_server_steps(f->server, "fault any on PING : delay 3s");
    write_text(polled.fd, "PING\r\n");
    assert_int_equal(poll(&polled, 1, 5000), 1);
    assert_int_equal(elapsed_us(), 3 * SECONDS);
    close(polled.fd);
}

TEST(poll_of_ready_socket_takes_no_time, struct fixture *f)
{
    struct pollfd polled = {.fd = connect_to_served_node(f->server, NODE_A), .events = POLLOUT};

    assert_int_equal(poll(&polled, 1, 5000), 1);
    assert_int_equal(poll(&polled, 1, -1), 1);
    assert_int_equal(elapsed_us(), 0);
    close(polled.fd);
}

/* Otherwise, the clock would depend on how often another process had written before the call. */
TEST(untimed_polls_of_ready_pipe_take_no_time)
{
    const int polls = 2000; /* enough for a busy loop to move the clock */
    int ends[2];

    assert_int_equal(pipe(ends), 0);
    write_text(ends[1], "x");
    for (int i = 0; i < polls; i++)
        assert_int_equal(poll(&(struct pollfd){.fd = ends[0], .events = POLLIN}, 1, -1), 1);

    assert_int_equal(elapsed_us(), 0);
    close(ends[0]);
    close(ends[1]);
}

TEST(timed_poll_warns_that_it_does_not_wait_for_unrelated_processes)
{
    int ends[2];

    assert_int_equal(pipe(ends), 0);

    struct capture capture = capture_start();
    int ready = poll(&(struct pollfd){.fd = ends[0], .events = POLLIN}, 1, 5000);

    capture_stop(&capture);
    close(ends[0]);
    close(ends[1]);
    assert_int_equal(ready, 0);
    assert_int_equal(elapsed_us(), 5 * SECONDS);
    assert_contains(capture.text, "unrelated processes");
}

TEST(timed_poll_in_forked_child_waits_for_parent)
{
    int ends[2];
    int status = -1;

    assert_int_equal(pipe(ends), 0);

    pid_t child = fork();

    if (child == 0)
        _exit(poll(&(struct pollfd){.fd = ends[0], .events = POLLIN}, 1, 30000) == 1 ? 0 : 1);

    ppoll(NULL, 0, &(struct timespec){.tv_nsec = 50000000}, NULL); /* lets the child begin to wait */
    write_text(ends[1], "x");
    close(ends[0]);
    close(ends[1]);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

static void ignore_signal(int signum)
{
}

/* Otherwise, a caller that repeats the wait with the time that is left would never finish. */
TEST(interrupted_poll_in_forked_child_advances_clock)
{
    const struct timeval interval = {.tv_usec = 20 * MILLISECONDS};
    int status = -1;
    pid_t child = fork();

    if (child == 0) {
        /* The timer repeats, in case its first signal arrives before the wait has begun. */
        sigaction(SIGALRM, &(struct sigaction){.sa_handler = ignore_signal}, NULL);
        setitimer(ITIMER_REAL, &(struct itimerval){.it_interval = interval, .it_value = interval}, NULL);
        poll(NULL, 0, 30000);
        _exit(elapsed_us() > 0 && elapsed_us() < 30 * SECONDS ? 0 : 1);
    }

    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

/* What poll becomes with _FORTIFY_SOURCE, which has no effect on the unoptimized code of a test. */
int __poll_chk(struct pollfd *fds, nfds_t count, int timeout_ms, size_t size_bytes);

TEST(fortified_poll_uses_virtual_time, struct fixture *f)
{
    struct pollfd polled = {.fd = connect_to_served_node(f->server, NODE_A), .events = POLLIN};

    assert_int_equal(__poll_chk(&polled, 1, 1000, sizeof(polled)), 0);
    assert_int_equal(elapsed_us(), 1 * SECONDS);
    close(polled.fd);
}

TEST(fortified_poll_aborts_on_overflow)
{
    struct pollfd polled[] = {{.fd = -1}, {.fd = -1}};
    int status = 0;
    pid_t child = fork();

    if (child == 0)
        _exit(__poll_chk(polled, 2, 0, sizeof(polled[0])));
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(WTERMSIG(status), SIGABRT);
}

/* ---- Startup and shutdown ---- */

static void *read_clock(void *at_us)
{
    *(int64_t *)at_us = now_us(CLOCK_REALTIME);
    return NULL;
}

/* A date after the start of virtual time, but before any real time at which the tests can run. */
#define YEAR_2024_US (1704067200 * SECONDS)

TEST(other_threads_use_real_clock)
{
    int64_t at_us = 0;
    pthread_t thread;

    assert_int_equal(pthread_create(&thread, NULL, read_clock, &at_us), 0);
    pthread_join(thread, NULL);
    assert_true(at_us > YEAR_2024_US);
    assert_int_equal(elapsed_us(), 0);
}

#if defined(SECCOMP_MODE_FILTER) && defined(SYS_clock_gettime)

/* Makes the system call clock_gettime fail on this thread. Returns false if the kernel cannot do that. */
static bool forbid_reading_clock_in_kernel(void)
{
    struct sock_filter rules[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_clock_gettime, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    const struct sock_fprog filter = {.len = sizeof(rules) / sizeof(rules[0]), .filter = rules};

    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0)
        return false;
    return prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0;
}

struct clock_results {
    int of_libc; /* fails too if this machine's clock needs the kernel */
    int of_override;
};

static void *read_clocks_without_kernel(void *ctx)
{
    int (*read_libc_clock)(clockid_t id, struct timespec *now) = dlsym(RTLD_NEXT, "clock_gettime");
    struct clock_results *results = ctx;
    struct timespec now;

    if (forbid_reading_clock_in_kernel()) {
        results->of_libc = read_libc_clock(CLOCK_MONOTONIC, &now);
        results->of_override = clock_gettime(CLOCK_MONOTONIC, &now);
    }
    return NULL;
}

TEST(real_clock_needs_no_system_call)
{
    struct clock_results results = {.of_libc = -1};
    pthread_t thread;

    assert_int_equal(pthread_create(&thread, NULL, read_clocks_without_kernel, &results), 0);
    pthread_join(thread, NULL);
    if (results.of_libc != 0)
        skip();
    assert_int_equal(results.of_override, 0);
}

#endif

TEST(real_clock_applies_between_servers, struct fixture *f)
{
    fixture_stop(f);
    assert_true(now_us(CLOCK_REALTIME) > YEAR_2024_US);
    assert_int_not_equal(now_us(CLOCK_MONOTONIC), now_us(CLOCK_REALTIME));

    int64_t start_us = now_us(CLOCK_MONOTONIC);

    assert_int_equal(poll(NULL, 0, 2), 0);
    assert_true(now_us(CLOCK_MONOTONIC) - start_us >= 2 * MILLISECONDS);

    fixture_start(f, SEED);
    assert_int_equal(elapsed_us(), 0);
}

static void noop_set_clock(int64_t at_us, uint64_t seed)
{
}

static void expect_error(struct mockd_serve_options options, const char *expected)
{
    assert_contains(get_serve_error(options), expected);
}

TEST(rejects_options_that_conflict_with_shared_clock, struct fixture *f)
{
    expect_error((struct mockd_serve_options){.set_clock = mockd_set_clock}, "requires base");
    expect_error((struct mockd_serve_options){.set_clock = mockd_set_clock, .base = f->base, .speed = 2},
                 "requires MOCKD_CLOCK_WALL");
    assert_int_equal(elapsed_us(), 0); /* the running cluster keeps its clock */
}

TEST(rejects_second_cluster, struct fixture *f)
{
    struct event_base *base = event_base_new();

    expect_error((struct mockd_serve_options){.set_clock = mockd_set_clock, .base = f->base},
                 "another cluster");
    expect_error((struct mockd_serve_options){.set_clock = mockd_set_clock, .base = base}, "another cluster");
    expect_error((struct mockd_serve_options){.base = f->base}, "another cluster");
    expect_error((struct mockd_serve_options){0}, "another cluster");
    assert_int_equal(elapsed_us(), 0); /* the first cluster keeps its clock */
    event_base_free(base);
}

/* A rejected server must not keep the thread's clock, or no other server could use it. */
static void assert_new_server_starts(void)
{
    struct fixture f;

    fixture_start(&f, SEED);
    fixture_stop(&f);
}

TEST_NO_FIXTURE(rejects_base_with_pending_timer)
{
    struct event_base *base = event_base_new();

    event_base_once(base, -1, EV_TIMEOUT, NULL, NULL, &(struct timeval){.tv_sec = 9});
    expect_error((struct mockd_serve_options){.set_clock = mockd_set_clock, .base = base}, "pending timer");
    event_base_free(base);
    assert_new_server_starts();
}

TEST_NO_FIXTURE(rejects_set_clock_that_has_no_effect)
{
    const struct mockd_serve_options options = {.set_clock = noop_set_clock, .base = event_base_new()};

    expect_error(options, "with -lmockd-clock");
    event_base_free(options.base);
    assert_new_server_starts();
}

TEST_NO_FIXTURE(rejects_base_that_serves_cluster_in_real_time)
{
    struct event_base *base = event_base_new();
    struct mockd_server *server = mockd_serve(&(struct mockd_serve_options){.base = base}, NULL, 0);

    expect_error((struct mockd_serve_options){.set_clock = mockd_set_clock, .base = base}, "pending timer");
    assert_int_equal(mockd_server_free(server), 0);
    event_base_free(base);
    assert_new_server_starts();
}

TEST(clock_skips_to_common_timeout, struct fixture *f)
{
    const struct timeval duration = {.tv_sec = 7, .tv_usec = 1234};
    int64_t fired_us = 0;
    struct event *timer = evtimer_new(f->base, record_elapsed, &fired_us);

    event_add(timer, event_base_init_common_timeout(f->base, &duration));
    run_server_steps(f->server, "wait 10s");
    assert_int_equal(fired_us, duration.tv_sec * SECONDS + duration.tv_usec);
    event_free(timer);
}

/* No node has a timer while all of them are down, so only the program's timer can stop the skip. */
TEST(clock_skips_to_timer_with_seconds_in_tv_usec, struct fixture *f)
{
    const struct timeval delay = {.tv_usec = 2500 * MILLISECONDS};
    int64_t fired_us = 0;

    run_server_steps(f->server, "crash A B C");
    event_base_once(f->base, -1, EV_TIMEOUT, record_elapsed, &fired_us, &delay);
    run_server_steps(f->server, "wait 10s");
    assert_int_equal(fired_us, delay.tv_usec);
}

/* ---- The notice about a busy event loop ---- */

enum { STALL_ITERATIONS = 100000 };

/* Runs the event loop with an event of the program active in every iteration. Captures stderr. */
static struct capture keep_loop_busy(struct fixture *f, int iterations)
{
    int64_t unused_us;
    struct event *event = evtimer_new(f->base, record_elapsed, &unused_us);
    struct capture capture = capture_start();

    for (int i = 0; i < iterations; i++) {
        event_active(event, EV_TIMEOUT, 0);
        event_base_loop(f->base, EVLOOP_ONCE);
    }
    event_free(event);
    capture_stop(&capture);
    return capture;
}

TEST(busy_loop_is_reported_once, struct fixture *f)
{
    struct capture notice = keep_loop_busy(f, STALL_ITERATIONS);

    assert_int_equal(notice.lines, 1);
    assert_contains(notice.text, "tight loop");

    run_server_steps(f->server, "wait 1s");
    assert_int_equal(keep_loop_busy(f, STALL_ITERATIONS).lines, 0);
}

TEST(loop_that_rests_is_not_reported, struct fixture *f)
{
    assert_int_equal(keep_loop_busy(f, STALL_ITERATIONS * 9 / 10).lines, 0);
    run_server_steps(f->server, "wait 1s");
    assert_int_equal(keep_loop_busy(f, STALL_ITERATIONS * 9 / 10).lines, 0);
}

/* A retry that waits for replication lets the clock skip, but by less than the 100 us that make a rest. */
TEST(loop_with_short_pause_is_reported, struct fixture *f)
{
    assert_int_equal(keep_loop_busy(f, STALL_ITERATIONS * 9 / 10).lines, 0);
    run_server_steps(f->server, "wait 99us");
    assert_int_equal(keep_loop_busy(f, STALL_ITERATIONS * 9 / 10).lines, 1);
}

/* Each of the six commands is rejected, and gets a note of its own. */
TEST(busy_loop_notice_lists_last_four_failed_requests, struct fixture *f)
{
    static const char *const commands[] = {"ADDJOB", "GETJOB", "ACKJOB", "FASTACK", "NACK", "WORKING"};

    FOR_EACH_ROW (i, commands)
        redisAsyncCommand(f->client, NULL, NULL, "%s invalid", commands[i]);
    run_server_steps(f->server, "wait 1s");

    struct capture notice = keep_loop_busy(f, STALL_ITERATIONS);

    assert_contains(notice.text, "WORKING was rejected");
    assert_contains(notice.text, "2 more notes omitted");
}

/* ---- Failure reports ---- */

TEST(report_diagnoses_redelivery, struct fixture *f)
{
    redisAsyncCommand(f->client, on_reply, f, "ADDJOB mail hello 0 RETRY 5");
    redisAsyncCommand(f->client, on_reply, f, "GETJOB FROM mail");
    run_server_steps(f->server, "wait 1s");
    run_server_steps(f->server, "crash A");
    run_server_steps(f->server, "consume B queue=mail");
    run_server_steps(f->server, "wait 10s");
    const char *report = free_after_test(mockd_server_report(f->server));

    assert_contains(report, "A crashed before A.1");
    assert_contains(report, "A.1> ADDJOB mail hello");
    assert_contains(report, " acked by SETACK ");
}

/* A report must be available even if the caller enabled neither recording nor the event log. */
TEST_NO_FIXTURE(report_works_with_default_options)
{
    struct event_base *base = event_base_new();
    const struct mockd_serve_options options = {.base = base, .set_clock = mockd_set_clock};
    struct mockd_server *server = mockd_serve(&options, NULL, 0);

    assert_non_null(server);
    run_server_steps(server, "crash A");
    run_server_steps(server, "wait 2s");
    const char *report = free_after_test(mockd_server_report(server));

    assert_contains(report, "\ncrash A\n");
    assert_contains(report, "1700000000.000000 A down\n");
    mockd_server_free(server);
    event_base_free(base);
}

RUN_TESTS
