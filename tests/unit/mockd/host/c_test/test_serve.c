/* SPDX-License-Identifier: MIT */
/* Tests mockd_serve, which runs a cluster on a background thread or in the caller's event loop. */
#include "disq/disq.h"
#include "mockd/harness.h"
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/host/os/host_time.h"
#include "mockd/model/sim/clock.h"
#include "mockd/serve.h"
#include "tests/support/capture.h"
#include "tests/support/durations.h"
#include "tests/support/idle_child.h"
#include "tests/support/protocol.h"
#include "tests/support/served.h"

#include <event2/event.h>

#include <errno.h>
#include <math.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <unistd.h>

enum { IDLE_TIMEOUT_US = 50 * MILLISECONDS, HIGH_SPEED = 1000, TEXT_SIZE = 1000, WAIT_LIMIT_S = 60 };

#define PING "PING\r\n"
#define PONG "+PONG\r\n"

static struct mockd_server *serve(const struct mockd_serve_options *options)
{
    char error[TEXT_SIZE] = "";
    struct mockd_server *server = mockd_serve(options, error, sizeof(error));

    if (server == NULL)
        fail_msg("%s", error);
    return server;
}

static void set_up(void **state)
{
    *state = serve(&(struct mockd_serve_options){.cluster = {.nodes = 3, .seed = 7}});
}

static void set_up_auto_clock(void **state)
{
    *state = serve(&(struct mockd_serve_options){
        .cluster = {.nodes = 3, .seed = 7, .clock = MOCKD_CLOCK_AUTO, .idle_timeout_us = IDLE_TIMEOUT_US}});
}

static void tear_down(void **state)
{
    mockd_server_free(*state);
}

static struct disq *new_client(const struct mockd_server *server, int node)
{
    const char *address = formatted("127.0.0.1:%d", mockd_server_port(server, node));
    struct disq *client = disq_new(&(struct disq_options){.nodes = address});

    assert_non_null(client);
    return client;
}

static void read_clock(void *now_us, struct mockd *cluster)
{
    *(int64_t *)now_us = mockd_now_us(cluster);
}

static int64_t get_cluster_time_us(struct mockd_server *server)
{
    int64_t now_us = 0;

    assert_int_equal(mockd_server_call(server, read_clock, &now_us), 0);
    return now_us;
}

/* Sends PING on a blocking socket, and returns true if the reply is PONG. Can be called on any thread. */
static bool ping(int fd)
{
    char reply[sizeof(PONG)] = "";

    if (send(fd, PING, strlen(PING), MSG_NOSIGNAL) != (ssize_t)strlen(PING))
        return false;
    recv(fd, reply, strlen(PONG), MSG_WAITALL);
    return strcmp(reply, PONG) == 0;
}

static void assert_job_reaches_consumer_on_other_node(struct mockd_server *server)
{
    struct disq *producer = new_client(server, NODE_A);
    struct disq *consumer = new_client(server, NODE_C);
    struct disq_job *job = NULL;

    assert_int_equal(disq_addjob(producer, "mail", "hello", strlen("hello"), NULL, NULL), 0);
    assert_int_equal(disq_getjob(consumer, "mail", NULL, &job), 0);
    assert_string_equal(job->body, "hello");
    assert_int_equal(disq_ackjob(consumer, &job->id, 1, NULL), 0);

    disq_job_free(consumer, job);
    disq_free(consumer);
    disq_free(producer);
}

TEST(blocked_client_receives_job, struct mockd_server *server)
{
    assert_job_reaches_consumer_on_other_node(server);
}

TEST_WITH(blocked_client_receives_job_on_auto_clock, set_up_auto_clock, tear_down,
          struct mockd_server *server)
{
    assert_job_reaches_consumer_on_other_node(server);
}

TEST(steps_run_while_clients_are_connected, struct mockd_server *server)
{
    struct disq *client = new_client(server, NODE_A);

    assert_int_equal(disq_ping(client), 0);
    run_server_steps(server, "expect A PING");

    run_server_steps(server, "crash A");
    run_server_steps(server, "restart A");
    assert_int_equal(disq_ping(client), 0);
    disq_free(client);
}

TEST(failed_step_is_distinguished_from_invalid_step, struct mockd_server *server)
{
    struct mockd_outcome outcome;

    run_server_steps(server, "crash A");

    assert_int_equal(mockd_server_step(server, "crash A", &outcome), MOCKD_FAILED);
    assert_string_equal(outcome.message, "A is down");
    assert_int_equal(mockd_server_step(server, "crush A", &outcome), MOCKD_INVALID);
    run_server_steps(server, "restart A"); /* neither error affects later steps */
}

TEST_WITH(step_waits_for_condition, set_up_auto_clock, tear_down, struct mockd_server *server)
{
    struct mockd_outcome outcome;

    run_server_steps(server, "produce A queue=q count=3 every=100ms");
    run_server_steps(server, "consume B queue=q");
    assert_int_equal(mockd_server_step(server, "expect A ADDJOB x3 within 1m", &outcome), 0);
}

TEST_WITH(clock_jumps_while_client_is_blocked, set_up_auto_clock, tear_down, struct mockd_server *server)
{
    const struct disq_getjob_options one_minute = {.timeout_ms = 60000};
    struct disq *client = new_client(server, NODE_A);
    int64_t start_us = get_cluster_time_us(server);
    struct disq_job *job = NULL;

    assert_int_equal(disq_getjob(client, "mail", &one_minute, &job), 0);

    assert_null(job);
    assert_true(get_cluster_time_us(server) - start_us >= 1 * MINUTES);
    disq_free(client);
}

struct connect_request {
    const char *node;
    int fd;
};

static void connect_callback(void *ctx, struct mockd *cluster)
{
    struct connect_request *request = ctx;

    request->fd = mockd_connect_fd(cluster, request->node);
}

static int connect_fd(struct mockd_server *server, const char *node)
{
    struct connect_request request = {.node = node, .fd = -1};

    mockd_server_call(server, connect_callback, &request);
    return request.fd;
}

TEST(client_connects_via_file_descriptor, struct mockd_server *server)
{
    int fd = connect_fd(server, "B.worker");
    char list[TEXT_SIZE] = "";

    assert_true(fd >= 0);
    assert_true(ping(fd));

    /* The node lists the connection as an ordinary TCP client. */
    write_text(fd, "CLIENT LIST\r\n");
    assert_true(recv(fd, list, sizeof(list) - 1, 0) > 0);
    assert_contains(list, " addr=127.0.0.1:");
    assert_contains(list, " flags=N ");
    close(fd);
}

TEST_WITH(server_survives_shutdown_of_all_nodes, set_up_auto_clock, tear_down, struct mockd_server *server)
{
    for (int node = NODE_A; node <= NODE_C; node++) {
        struct disq *client = new_client(server, node);
        const struct disq_bytes shutdown = {"SHUTDOWN", strlen("SHUTDOWN")};

        assert_int_not_equal(disq_command(client, &shutdown, 1, NULL), 0);
        disq_free(client);
    }

    run_server_steps(server, "restart A B C");
    run_server_steps(server, "check converged within 1m");
    assert_job_reaches_consumer_on_other_node(server);
}

struct client_load {
    struct mockd_server *server;
    atomic_bool done;
    atomic_bool has_failed;
};

static void *ping_loop(void *ctx)
{
    struct client_load *client_load = ctx;
    int fd = connect_fd(client_load->server, "A");

    do {
        if (!ping(fd)) {
            atomic_store(&client_load->has_failed, true);
            break;
        }
    } while (!atomic_load(&client_load->done));
    close(fd);
    return NULL;
}

TEST_WITH(steps_run_under_client_load, set_up_auto_clock, tear_down, struct mockd_server *server)
{
    enum { CLIENTS = 24, STEPS = 20 };
    struct client_load client_load = {.server = server};
    pthread_t threads[CLIENTS];

    for (int i = 0; i < CLIENTS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, ping_loop, &client_load), 0);
    for (int i = 0; i < STEPS; i++)
        run_server_steps(server, "heal");

    atomic_store(&client_load.done, true);
    for (int i = 0; i < CLIENTS; i++)
        pthread_join(threads[i], NULL);
    assert_false(atomic_load(&client_load.has_failed));
}

struct waiter {
    struct mockd_server *server;
    struct mockd_outcome outcome;
    int rc;
};

/* The step must outlast the test even with the automatic clock, which can skip an hour in milliseconds. */
static void *run_long_step(void *ctx)
{
    struct waiter *waiter = ctx;

    waiter->rc = mockd_server_step(waiter->server, "chaos for 10000d freeze=1/1h", &waiter->outcome);
    return NULL;
}

static void check_chaos_started(void *started, struct mockd *cluster)
{
    *(bool *)started = mockd_unfinished(cluster, NULL) != NULL;
}

static void assert_free_aborts_step(enum mockd_clock clock)
{
    struct mockd_server *server = serve(&(struct mockd_serve_options){.cluster.clock = clock});
    struct waiter waiter = {.server = server};
    bool started = false;
    pthread_t thread;

    assert_int_equal(pthread_create(&thread, NULL, run_long_step, &waiter), 0);
    while (!started)
        assert_int_equal(mockd_server_call(server, check_chaos_started, &started), 0);
    mockd_server_free(server);
    pthread_join(thread, NULL);

    assert_int_equal(waiter.rc, MOCKD_RESET);
    assert_contains(waiter.outcome.message, "stopped");
}

TEST_NO_FIXTURE(freeing_server_aborts_pending_step)
{
    assert_free_aborts_step(MOCKD_CLOCK_WALL);
    assert_free_aborts_step(MOCKD_CLOCK_AUTO);
}

struct reentrant_call {
    struct mockd_server *server;
    int fd;
    int call_rc;
    int step_rc;
    struct mockd_outcome outcome;
};

static void reenter_server(void *ctx, struct mockd *cluster)
{
    struct reentrant_call *reentrant_call = ctx;

    assert_non_null(cluster);
    reentrant_call->fd = connect_fd(reentrant_call->server, "A");
    reentrant_call->call_rc = mockd_server_call(reentrant_call->server, reenter_server, reentrant_call);
    reentrant_call->step_rc = mockd_server_step(reentrant_call->server, "heal", &reentrant_call->outcome);
}

TEST(server_thread_rejects_reentrant_calls, struct mockd_server *server)
{
    struct reentrant_call reentrant_call = {.server = server};

    assert_int_equal(mockd_server_call(server, reenter_server, &reentrant_call), 0);

    assert_int_equal(reentrant_call.fd, -1);
    assert_int_equal(reentrant_call.call_rc, MOCKD_INVALID);
    assert_int_equal(reentrant_call.step_rc, MOCKD_INVALID);
    assert_contains(reentrant_call.outcome.message, "deadlock");
}

/* The cluster's clock is read at an unknown moment during each call. Measuring real time both inside and
 * outside the two calls gives bounds that hold on a machine of any speed. */
TEST_NO_FIXTURE(clock_runs_at_1000x_speed)
{
    const int64_t rounding_us = 1 * MILLISECONDS;
    struct mockd_server *server = serve(&(struct mockd_serve_options){.speed = HIGH_SPEED});
    struct mockd_outcome outcome;
    int64_t outer_start_us = host_monotonic_us();
    int64_t cluster_start_us = get_cluster_time_us(server);
    int64_t inner_start_us = host_monotonic_us();

    assert_int_equal(mockd_server_step(server, "expect A PING within 5m", &outcome), MOCKD_FAILED);

    int64_t inner_us = host_monotonic_us() - inner_start_us;
    int64_t cluster_us = get_cluster_time_us(server) - cluster_start_us;
    int64_t outer_us = host_monotonic_us() - outer_start_us;

    mockd_server_free(server);
    assert_in_range(cluster_us / HIGH_SPEED, inner_us - rounding_us, outer_us + rounding_us);
}

/* Runs the event loop until a reply arrives on `fd`, and asserts that it is `expected`. */
static void await_reply(struct event_base *base, int fd, const char *expected)
{
    char reply[TEXT_SIZE] = "";

    event_base_loopexit(base, &(struct timeval){.tv_sec = WAIT_LIMIT_S});
    while (recv(fd, reply, sizeof(reply) - 1, MSG_DONTWAIT) < 0) {
        event_base_loop(base, EVLOOP_ONCE);
        assert_false(event_base_got_exit(base)); /* the time limit has not passed */
    }
    assert_string_equal(reply, expected);
}

TEST_NO_FIXTURE(cluster_runs_in_external_event_loop)
{
    struct event_base *base = event_base_new();
    struct mockd_server *server = serve(&(struct mockd_serve_options){.cluster.nodes = 2, .base = base});
    struct mockd_outcome outcome;
    int fd = connect_fd(server, "B");

    assert_int_equal(event_base_priority_init(base, 4), 0); /* fails if the server left an event active */

    write_text(fd, PING);
    await_reply(base, fd, PONG);
    assert_int_equal(mockd_server_step(server, "crash A", &outcome), 0);
    assert_int_equal(mockd_server_step(server, "expect A GETJOB within 1ms", &outcome), MOCKD_FAILED);

    close(fd);
    mockd_server_free(server);
    event_base_free(base);
}

/* The event loop does not run before the step, so the connection is still in the kernel's accept queue. */
TEST_NO_FIXTURE(refuse_spares_earlier_connection_in_external_loop)
{
    struct event_base *base = event_base_new();
    struct mockd_server *server = serve(&(struct mockd_serve_options){.base = base});
    int fd = connect_to_served_node(server, NODE_A);

    run_server_steps(server, "refuse A");
    write_text(fd, PING);
    await_reply(base, fd, PONG);

    close(fd);
    mockd_server_free(server);
    event_base_free(base);
}

/* Runs a step, and gives up after many iterations so that the test cannot hang. */
static void poll_with_step(evutil_socket_t fd, short what, void *server)
{
    enum { CALLS_MAX = 1000000 };
    static int calls;

    calls++;
    assert_true(calls < CALLS_MAX);
    run_server_steps(server, "heal");
}

TEST_NO_FIXTURE(steps_in_every_iteration_do_not_starve_cluster)
{
    struct event_base *base = event_base_new();
    struct mockd_server *server = serve(&(struct mockd_serve_options){.base = base});
    int fd = connect_fd(server, "A");

    evutil_make_socket_nonblocking(fd);
    struct event *writable = event_new(base, fd, EV_WRITE | EV_PERSIST, poll_with_step, server);

    event_add(writable, NULL);
    run_server_steps(server, "wait 1ms");

    event_free(writable);
    close(fd);
    mockd_server_free(server);
    event_base_free(base);
}

static void read_signal_mask(void *mask, struct mockd *cluster)
{
    pthread_sigmask(SIG_BLOCK, NULL, mask);
}

/* The server thread blocks asynchronous signals so that the application's threads receive them. Signals such
 * as SIGSEGV stay unblocked so that a crash on the server thread terminates the process. */
TEST(server_thread_blocks_asynchronous_signals, struct mockd_server *server)
{
    static const int unblocked[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGABRT, SIGSYS, SIGPROF};
    static const int blocked[] = {SIGINT, SIGTERM, SIGHUP, SIGCHLD, SIGUSR1, SIGALRM};
    sigset_t server_mask = {0};
    sigset_t main_mask = {0};

    assert_int_equal(mockd_server_call(server, read_signal_mask, &server_mask), 0);
    read_signal_mask(&main_mask, NULL);

    FOR_EACH_ROW (i, unblocked)
        assert_int_equal(sigismember(&server_mask, unblocked[i]), 0);
    FOR_EACH_ROW (i, blocked) {
        assert_int_equal(sigismember(&server_mask, blocked[i]), 1);
        assert_int_equal(sigismember(&main_mask, blocked[i]), 0);
    }
}

TEST(outcome_reflects_only_latest_step, struct mockd_server *server)
{
    struct mockd_outcome outcome;

    /* The second round checks that a failure is also reported correctly after a success. */
    for (int round = 0; round < 2; round++) {
        assert_int_equal(mockd_server_step(server, "crash D", &outcome), MOCKD_INVALID);
        assert_int_equal(mockd_server_step(server, "expect A PING within 1ms", &outcome), MOCKD_FAILED);
        assert_string_equal(outcome.message, "ping x1 on A");
        assert_string_equal(outcome.actual, "x0");

        assert_int_equal(mockd_server_step(server, "heal", &outcome), 0);
        assert_string_equal(outcome.message, "");
        assert_string_equal(outcome.actual, "");
    }
}

TEST(connect_fd_fails_only_while_node_is_unavailable, struct mockd_server *server)
{
    run_server_steps(server, "refuse A");
    assert_int_equal(connect_fd(server, "A"), -1);

    run_server_steps(server, "accept A");
    int fd = connect_fd(server, "A");

    assert_true(fd >= 0);
    close(fd);

    run_server_steps(server, "crash A");
    assert_int_equal(connect_fd(server, "A"), -1);
}

TEST(lookup_of_unknown_node_fails, struct mockd_server *server)
{
    assert_int_equal(mockd_server_port(server, NODE_D), -1);
    assert_int_equal(connect_fd(server, "D"), -1);
}

/* Runs the event loop until the clock jumps, sending PINGs for the first two idle timeouts. Returns the real
 * time since the last PING that was answered before the jump, which a slow machine can only increase. */
static int64_t measure_silence_before_jump_us(struct mockd_server *server, struct event_base *base, int fd)
{
    int64_t last_ping_at_us = host_monotonic_us();
    const int64_t busy_until_us = last_ping_at_us + 2 * IDLE_TIMEOUT_US;
    const struct loop *loop = get_served_cluster(server)->loop;

    while (!loop->has_skipped_ahead) {
        int64_t now_us = host_monotonic_us();

        assert_true(now_us < busy_until_us + 1 * MINUTES);
        if (now_us < busy_until_us) {
            write_text(fd, PING);
            await_reply(base, fd, PONG);
            if (!loop->has_skipped_ahead)
                last_ping_at_us = now_us;
        }
        event_base_loop(base, EVLOOP_ONCE); /* an iteration without traffic must not suffice for a jump */
    }
    return host_monotonic_us() - last_ping_at_us;
}

TEST_NO_FIXTURE(busy_event_loop_prevents_clock_jump)
{
    struct event_base *base = event_base_new();
    struct mockd_server *server = serve(&(struct mockd_serve_options){
        .cluster = {.clock = MOCKD_CLOCK_AUTO, .idle_timeout_us = IDLE_TIMEOUT_US}, .base = base});
    int blocked_fd = connect_fd(server, "A");
    int ping_fd = connect_fd(server, "A");
    int64_t start_us = get_cluster_time_us(server);

    write_text(blocked_fd, "GETJOB TIMEOUT 60000 FROM q\r\n");
    assert_true(measure_silence_before_jump_us(server, base, ping_fd) >= IDLE_TIMEOUT_US);

    /* The jump ends when GETJOB times out. */
    await_reply(base, blocked_fd, "*-1\r\n");
    assert_in_range(get_cluster_time_us(server) - start_us, 1 * MINUTES, 2 * MINUTES - 1);

    close(blocked_fd);
    close(ping_fd);
    mockd_server_free(server);
    event_base_free(base);
}

struct callback_state {
    struct mockd_server *server; /* NULL until mockd_serve returns */
    int attempts;
};

static void reenter_from_event(void *ctx, const char *line)
{
    struct callback_state *callback_state = ctx;
    int64_t now_us = 0;

    if (callback_state->server == NULL)
        return;
    assert_int_equal(mockd_server_step(callback_state->server, "crash A", NULL), MOCKD_INVALID);
    assert_int_equal(mockd_server_call(callback_state->server, read_clock, &now_us), MOCKD_INVALID);
    assert_int_equal(now_us, 0);
    callback_state->attempts++;
}

static void assert_step_rejected(void *server, struct mockd *cluster)
{
    assert_int_equal(mockd_server_step(server, "crash A", NULL), MOCKD_INVALID);
}

TEST_NO_FIXTURE(callbacks_cannot_reenter_server_in_external_loop)
{
    struct event_base *base = event_base_new();
    struct callback_state callback_state = {0};
    struct mockd_server *server = serve(&(struct mockd_serve_options){
        .cluster = {.on_event = reenter_from_event, .event_ctx = &callback_state}, .base = base});
    int fd = connect_fd(server, "A");

    callback_state.server = server;
    write_text(fd, "ADDJOB q body 0\r\n");
    while (callback_state.attempts < 3) /* one event each for the request, the job and the reply */
        event_base_loop(base, EVLOOP_ONCE);
    assert_int_equal(mockd_server_call(server, assert_step_rejected, server), 0);

    run_server_steps(server, "crash A"); /* fails if a rejected step has crashed the node after all */
    close(fd);
    mockd_server_free(server);
    event_base_free(base);
}

TEST_NO_FIXTURE(rejects_negative_node_count)
{
    assert_contains(get_serve_error((struct mockd_serve_options){.cluster.nodes = -1}), "nodes");
}

TEST_NO_FIXTURE(rejects_speed_out_of_range)
{
    static const double speeds[] = {-1, 1e-9, 1e300, NAN, INFINITY};

    FOR_EACH_ROW (i, speeds) {
        const char *error = get_serve_error((struct mockd_serve_options){.speed = speeds[i]});

        assert_contains(error, "speed");
        assert_contains(error, "0.001 to 1000");
    }
}

TEST_NO_FIXTURE(rejects_speed_with_auto_clock)
{
    const struct mockd_serve_options options = {.cluster.clock = MOCKD_CLOCK_AUTO, .speed = 2};

    assert_contains(get_serve_error(options), "requires MOCKD_CLOCK_WALL");
}

TEST(rejects_port_in_use, struct mockd_server *server)
{
    const int port = mockd_server_port(server, NODE_A);

    assert_string_equal(get_serve_error((struct mockd_serve_options){.cluster.base_port = port}),
                        formatted("cannot listen on 127.0.0.1 port %d: Address already in use", port));
}

TEST_NO_FIXTURE(error_buffer_and_freed_server_may_be_null)
{
    assert_null(mockd_serve(&(struct mockd_serve_options){.speed = -1}, NULL, 0));
    mockd_server_free(NULL);
}

TEST(failure_without_event_log_names_missing_options, struct mockd_server *server)
{
    struct capture capture = capture_start();
    int rc = mockd_server_print_failure(server, "test");

    capture_stop(&capture);
    assert_int_equal(rc, 0);
    assert_contains(capture.text, "cluster.on_event");
}

/* ---- mockd_server_run with a server thread ---- */

static bool has_two_jobs(void *server)
{
    return mockd_server_count_outstanding(server, "mail", NULL) == 2;
}

TEST(run_waits_for_condition, struct mockd_server *server)
{
    assert_int_equal(mockd_server_step(server, "produce A queue=mail count=2 every=50ms", NULL), 0);
    assert_int_equal(mockd_server_run(server, WAIT_LIMIT_S * SECONDS, has_two_jobs, server), 0);
    assert_true(has_two_jobs(server));
}

TEST(run_times_out_if_condition_stays_false, struct mockd_server *server)
{
    assert_int_equal(mockd_server_run(server, 10 * MILLISECONDS, has_two_jobs, server), MOCKD_TIMEOUT);
}

TEST(run_without_condition_waits_until_limit, struct mockd_server *server)
{
    const int64_t limit_us = 50 * MILLISECONDS;
    int64_t started_at_us = host_monotonic_us();

    assert_int_equal(mockd_server_run(server, limit_us, NULL, NULL), 0);
    assert_true(host_monotonic_us() - started_at_us >= limit_us);
}

struct run_attempt {
    struct mockd_server *server;
    int rc;
};

static void attempt_run(void *ctx, struct mockd *cluster)
{
    struct run_attempt *attempt = ctx;

    attempt->rc = mockd_server_run(attempt->server, 0, NULL, NULL);
}

TEST(run_on_server_thread_is_invalid, struct mockd_server *server)
{
    struct run_attempt attempt = {.server = server};

    assert_int_equal(mockd_server_call(server, attempt_run, &attempt), 0);
    assert_int_equal(attempt.rc, MOCKD_INVALID);
}

/* ---- Overdue timers. At HIGH_SPEED, a 500 ms fault should have ended after a real millisecond. ---- */

static void spin(int64_t duration_us)
{
    int64_t until_us = host_monotonic_us() + duration_us;

    while (host_monotonic_us() < until_us)
        continue;
}

/* Stores the real time at which the cluster's current millisecond ends. */
static void read_clock_as_real_time(void *real_us, struct mockd *cluster)
{
    *(int64_t *)real_us = clock_to_real_time_us(cluster->clock, mockd_now_us(cluster) + 1 * MILLISECONDS);
}

static void assert_request_starts_at_present(struct mockd_server *server)
{
    int64_t started_at_us = 0;

    spin(1 * MILLISECONDS);
    int64_t requested_at_us = host_monotonic_us();

    assert_int_equal(mockd_server_call(server, read_clock_as_real_time, &started_at_us), 0);
    assert_true(started_at_us >= requested_at_us);
}

TEST_NO_FIXTURE(request_starts_at_present_while_loop_is_not_running)
{
    struct event_base *base = event_base_new();
    struct mockd_server *server = serve(&(struct mockd_serve_options){.base = base, .speed = HIGH_SPEED});

    run_server_steps(server, "crash A for 500ms");
    assert_request_starts_at_present(server);
    run_server_steps(server, "crash A"); /* fails if A is still down */

    mockd_server_free(server);
    event_base_free(base);
}

static void stall_on_crash(void *has_stalled, const char *line)
{
    if (strstr(line, " A down") == NULL)
        return;
    atomic_store((atomic_bool *)has_stalled, true);
    spin(100 * MILLISECONDS);
}

TEST_NO_FIXTURE(request_starts_at_present_on_stalled_thread)
{
    atomic_bool has_stalled = false;
    struct mockd_server *server = serve(&(struct mockd_serve_options){
        .cluster = {.on_event = stall_on_crash, .event_ctx = &has_stalled}, .speed = HIGH_SPEED});
    int64_t deadline_us = host_monotonic_us() + 60 * SECONDS;

    run_server_steps(server, "after 10s crash A for 500ms");
    while (!atomic_load(&has_stalled))
        assert_true(host_monotonic_us() < deadline_us);

    assert_request_starts_at_present(server);
    mockd_server_free(server);
}

/* Returns a blocking TCP connection that node A has accepted. Reads time out after a minute. */
static int open_tcp_connection(const struct mockd_server *server)
{
    const struct timeval timeout = {.tv_sec = 60};
    int fd = connect_to_served_node(server, NODE_A);

    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout)), 0);
    assert_true(ping(fd));
    return fd;
}

TEST(forked_child_does_not_keep_connections_open, struct mockd_server *server)
{
    int reset_fd = open_tcp_connection(server);
    int closed_fd = open_tcp_connection(server);
    struct idle_child child = idle_child_start();
    char byte;

    run_server_steps(server, "fault any on PING : reset");
    write_text(reset_fd, PING);
    assert_int_equal(read(reset_fd, &byte, 1), -1);
    assert_int_equal(errno, ECONNRESET);

    run_server_steps(server, "crash A");
    assert_int_equal(read(closed_fd, &byte, 1), 0);

    idle_child_stop(&child);
    close(reset_fd);
    close(closed_fd);
}

RUN_TESTS
