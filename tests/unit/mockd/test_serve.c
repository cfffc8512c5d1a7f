/* SPDX-License-Identifier: MIT */
/* Tests mockd_serve, which runs a cluster on a background thread or in the caller's event loop. */
#include "disq/disq.h"
#include "mockd/cluster/cluster.h"
#include "mockd/harness.h"
#include "mockd/serve.h"
#include "mockd/server/host_time.h"
#include "mockd/sim/clock.h"
#include "tests/support/capture.h"
#include "tests/support/idle_child.h"
#include "tests/support/test.h"

#include <event2/event.h>

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <arpa/inet.h>
#include <errno.h>
#include <math.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>

enum { ADDRESS_SIZE = 32 };

static struct mockd_server *serve(const struct mockd_serve_options *options)
{
    char error[200] = "";
    struct mockd_server *server = mockd_serve(options, error, sizeof(error));

    if (server == NULL)
        fail_msg("%s", error);
    return server;
}

static int set_up(void **state)
{
    *state = serve(&(struct mockd_serve_options){.cluster = {.nodes = 3, .seed = 7}});
    return 0;
}

static int set_up_auto_clock(void **state)
{
    *state = serve(&(struct mockd_serve_options){
        .cluster = {.nodes = 3, .seed = 7, .clock = MOCKD_CLOCK_AUTO, .idle_timeout_us = 50000}});
    return 0;
}

static int tear_down(void **state)
{
    mockd_server_free(*state);
    return 0;
}

static struct disq *new_client(const struct mockd_server *server, int node)
{
    char address[ADDRESS_SIZE];
    struct disq *client;

    snprintf(address, sizeof(address), "127.0.0.1:%d", mockd_server_port(server, node));
    client = disq_new(&(struct disq_options){.nodes = address});
    assert_non_null(client);
    return client;
}

static void read_clock(struct mockd *cluster, void *now_us)
{
    *(int64_t *)now_us = mockd_now_us(cluster);
}

static void blocked_client_receives_job(void **state)
{
    struct disq *producer = new_client(*state, 0), *consumer = new_client(*state, 2);
    struct disq_job *job = NULL;

    assert_int_equal(disq_addjob(producer, "mail", "hello", 5, NULL, NULL), 0);
    assert_int_equal(disq_getjob(consumer, "mail", NULL, &job), 0);
    assert_string_equal(job->body, "hello");
    assert_int_equal(disq_ackjob(consumer, &job->id, 1, NULL), 0);

    disq_job_free(consumer, job);
    disq_free(consumer);
    disq_free(producer);
}

static void steps_run_while_clients_are_connected(void **state)
{
    struct disq *client = new_client(*state, 0);
    struct mockd_outcome outcome;

    assert_int_equal(disq_ping(client), 0);
    assert_int_equal(mockd_server_step(*state, "expect A PING", &outcome), 0);
    assert_int_equal(mockd_server_step(*state, "crash A", NULL), 0);
    assert_int_equal(mockd_server_step(*state, "crash A", &outcome), MOCKD_FAILED);
    assert_string_equal(outcome.message, "A is down");
    assert_int_equal(mockd_server_step(*state, "crush A", &outcome), MOCKD_INVALID);
    assert_int_equal(mockd_server_step(*state, "restart A", NULL), 0);
    assert_int_equal(disq_ping(client), 0);

    disq_free(client);
}

static void step_waits_for_condition(void **state)
{
    struct mockd_outcome outcome;

    assert_int_equal(mockd_server_step(*state, "produce A queue=q count=3 every=10s", NULL), 0);
    assert_int_equal(mockd_server_step(*state, "consume B queue=q", NULL), 0);
    assert_int_equal(mockd_server_step(*state, "expect A ADDJOB x3 within 1m", &outcome), 0);
}

static void clock_jumps_while_client_is_blocked(void **state)
{
    const struct disq_getjob_options one_minute = {.timeout_ms = 60000};
    struct disq *client = new_client(*state, 0);
    int64_t before_us = 0, after_us = 0;
    struct disq_job *job = NULL;

    mockd_server_call(*state, read_clock, &before_us);
    assert_int_equal(disq_getjob(client, "mail", &one_minute, &job), 0);
    mockd_server_call(*state, read_clock, &after_us);

    assert_null(job);
    assert_true(after_us - before_us >= 60000000);
    disq_free(client);
}

struct connect_request {
    const char *node;
    int fd;
};

static void connect_callback(struct mockd *cluster, void *ctx)
{
    struct connect_request *request = ctx;

    request->fd = mockd_connect_fd(cluster, request->node);
}

static int connect_fd(struct mockd_server *server, const char *node)
{
    struct connect_request request = {node, -1};

    mockd_server_call(server, connect_callback, &request);
    return request.fd;
}

static void client_connects_via_file_descriptor(void **state)
{
    int fd = connect_fd(*state, "B.worker");
    char reply[8] = "", list[512] = "";

    assert_true(fd >= 0);
    assert_int_equal(send(fd, "PING\r\n", 6, 0), 6);
    assert_int_equal(recv(fd, reply, 7, MSG_WAITALL), 7);
    assert_string_equal(reply, "+PONG\r\n");
    assert_int_equal(send(fd, "CLIENT LIST\r\n", 13, 0), 13);
    assert_true(recv(fd, list, sizeof(list) - 1, 0) > 0);
    assert_contains(list, " addr=127.0.0.1:");
    assert_contains(list, " flags=N ");
    close(fd);
    assert_int_equal(connect_fd(*state, "D"), -1);
}

static void server_survives_shutdown_of_all_nodes(void **state)
{
    for (int node = 0; node < 3; node++) {
        struct disq *client = new_client(*state, node);
        const struct disq_bytes shutdown = {"SHUTDOWN", 8};

        assert_int_not_equal(disq_command(client, &shutdown, 1, NULL), 0);
        disq_free(client);
    }

    assert_int_equal(mockd_server_step(*state, "restart A B C", NULL), 0);
    assert_int_equal(mockd_server_step(*state, "check converged within 1m", NULL), 0);
    blocked_client_receives_job(state);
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
    char reply[7];

    do {
        if (send(fd, "PING\r\n", 6, MSG_NOSIGNAL) != 6 ||
            recv(fd, reply, sizeof(reply), MSG_WAITALL) != sizeof(reply)) {
            atomic_store(&client_load->has_failed, true);
            break;
        }
    } while (!atomic_load(&client_load->done));
    close(fd);
    return NULL;
}

static void steps_run_under_client_load(void **state)
{
    enum { CLIENTS = 24, STEPS = 20 };
    struct client_load client_load = {.server = *state};
    pthread_t threads[CLIENTS];

    for (int i = 0; i < CLIENTS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, ping_loop, &client_load), 0);
    for (int i = 0; i < STEPS; i++)
        assert_int_equal(mockd_server_step(*state, "heal", NULL), 0);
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

static void check_chaos_started(struct mockd *cluster, void *started)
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

static void freeing_server_aborts_pending_step(void **state)
{
    assert_free_aborts_step(MOCKD_CLOCK_WALL);
    assert_free_aborts_step(MOCKD_CLOCK_AUTO);
}

struct reentrant_call {
    struct mockd_server *server;
    int fd;
    int call;
    int step;
    struct mockd_outcome outcome;
};

static void reenter_server(struct mockd *cluster, void *ctx)
{
    struct reentrant_call *reentrant_call = ctx;

    assert_non_null(cluster);
    reentrant_call->fd = connect_fd(reentrant_call->server, "A");
    reentrant_call->call = mockd_server_call(reentrant_call->server, reenter_server, reentrant_call);
    reentrant_call->step = mockd_server_step(reentrant_call->server, "heal", &reentrant_call->outcome);
}

static void server_thread_rejects_reentrant_calls(void **state)
{
    struct reentrant_call reentrant_call = {.server = *state};

    assert_int_equal(mockd_server_call(*state, reenter_server, &reentrant_call), 0);

    assert_int_equal(reentrant_call.fd, -1);
    assert_int_equal(reentrant_call.call, MOCKD_INVALID);
    assert_int_equal(reentrant_call.step, MOCKD_INVALID);
    assert_contains(reentrant_call.outcome.message, "deadlock");
}

static void clock_runs_at_1000x_speed(void **state)
{
    struct mockd_server *server = serve(&(struct mockd_serve_options){.speed = 1000});
    struct mockd_outcome outcome;

    assert_int_equal(mockd_server_step(server, "expect A PING within 5m", &outcome), MOCKD_FAILED);

    mockd_server_free(server);
}

static void cluster_runs_in_external_event_loop(void **state)
{
    struct event_base *base = event_base_new();
    struct mockd_server *server = serve(&(struct mockd_serve_options){.cluster.nodes = 2, .base = base});
    struct mockd_outcome outcome;
    char reply[8] = "";
    int fd = connect_fd(server, "B");

    assert_int_equal(event_base_priority_init(base, 4), 0); /* fails if the server left an event active */
    assert_int_equal(send(fd, "PING\r\n", 6, 0), 6);
    while (recv(fd, reply, 7, MSG_DONTWAIT) != 7)
        event_base_loop(base, EVLOOP_ONCE);
    assert_string_equal(reply, "+PONG\r\n");
    assert_int_equal(mockd_server_step(server, "crash A", &outcome), 0);
    assert_int_equal(mockd_server_step(server, "expect A GETJOB within 1ms", &outcome), MOCKD_FAILED);
    close(fd);
    mockd_server_free(server);
    event_base_free(base);
}

/* Runs a step, and gives up after many iterations so that the test cannot hang. */
static void poll_with_step(evutil_socket_t fd, short what, void *server)
{
    static int calls;

    assert_true(++calls < 1000000);
    assert_int_equal(mockd_server_step(server, "heal", NULL), 0);
}

static void steps_in_every_iteration_do_not_starve_cluster(void **state)
{
    struct event_base *base = event_base_new();
    struct mockd_server *server = serve(&(struct mockd_serve_options){.base = base});
    int fd = connect_fd(server, "A");
    struct event *writable;

    evutil_make_socket_nonblocking(fd);
    writable = event_new(base, fd, EV_WRITE | EV_PERSIST, poll_with_step, server);
    event_add(writable, NULL);
    assert_int_equal(mockd_server_step(server, "wait 1ms", NULL), 0);

    event_free(writable);
    close(fd);
    mockd_server_free(server);
    event_base_free(base);
}

struct signals {
    sigset_t blocked;
    bool was_called;
};

static void read_signal_mask(struct mockd *cluster, void *ctx)
{
    struct signals *signals = ctx;

    pthread_sigmask(SIG_BLOCK, NULL, &signals->blocked);
    signals->was_called = true;
}

/* The server thread blocks asynchronous signals so that the application's threads receive them. Signals such
 * as SIGSEGV stay unblocked so that a crash on the server thread terminates the process. */
static void server_thread_blocks_asynchronous_signals(void **state)
{
    static const int unblocked[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGABRT, SIGSYS, SIGPROF};
    static const int blocked[] = {SIGINT, SIGTERM, SIGHUP, SIGCHLD, SIGUSR1, SIGALRM};
    struct signals server_thread = {0}, main_thread = {0};

    assert_int_equal(mockd_server_call(*state, read_signal_mask, &server_thread), 0);
    read_signal_mask(NULL, &main_thread);
    assert_true(server_thread.was_called);
    FOR_EACH_ROW (i, unblocked)
        assert_int_equal(sigismember(&server_thread.blocked, unblocked[i]), 0);
    FOR_EACH_ROW (i, blocked) {
        assert_int_equal(sigismember(&server_thread.blocked, blocked[i]), 1);
        assert_int_equal(sigismember(&main_thread.blocked, blocked[i]), 0);
    }
}

static void outcome_reflects_only_latest_step(void **state)
{
    struct mockd_outcome outcome;

    for (int i = 0; i < 2; i++) {
        assert_int_equal(mockd_server_step(*state, "crash D", &outcome), MOCKD_INVALID);
        assert_int_equal(mockd_server_step(*state, "expect A PING within 1ms", &outcome), MOCKD_FAILED);
        assert_string_equal(outcome.message, "ping x1 on A");
        assert_string_equal(outcome.actual, "x0");
        assert_int_equal(mockd_server_step(*state, "heal", &outcome), 0);
        assert_string_equal(outcome.message, "");
        assert_string_equal(outcome.actual, "");
    }
}

static void connect_fd_fails_for_unavailable_node(void **state)
{
    int fd;

    assert_int_equal(mockd_server_step(*state, "refuse A", NULL), 0);
    assert_int_equal(connect_fd(*state, "A"), -1);
    assert_int_equal(mockd_server_step(*state, "accept A", NULL), 0);
    fd = connect_fd(*state, "A");
    assert_true(fd >= 0);
    close(fd);
    assert_int_equal(mockd_server_step(*state, "crash A", NULL), 0);
    assert_int_equal(connect_fd(*state, "A"), -1);
}

/* The clock jumps to the GETJOB timeout only after the idle timeout, even if the loop is idle earlier. */
static void busy_event_loop_prevents_clock_jump(void **state)
{
    struct event_base *base = event_base_new();
    struct mockd_server *server = serve(&(struct mockd_serve_options){
        .cluster = {.nodes = 1, .clock = MOCKD_CLOCK_AUTO, .idle_timeout_us = 50000, .seed = 1},
        .base = base});
    int blocked_fd = connect_fd(server, "A"), ping_fd = connect_fd(server, "A");
    int64_t start_us = 0, busy_us = 0, end_us = 0, real_us;
    struct disq_env env;
    char reply[8];

    disq_env_default(&env);
    real_us = env.now_us(env.ctx);
    mockd_server_call(server, read_clock, &start_us);
    assert_int_equal(send(blocked_fd, "GETJOB TIMEOUT 60000 FROM q\r\n", 29, 0), 29);
    for (int i = 0; i < 20; i++) {
        event_base_loop(base, EVLOOP_ONCE); /* one iteration with no client traffic */
        assert_int_equal(send(ping_fd, "PING\r\n", 6, 0), 6);
        while (recv(ping_fd, reply, 7, MSG_DONTWAIT) != 7)
            event_base_loop(base, EVLOOP_ONCE);
    }
    mockd_server_call(server, read_clock, &busy_us);
    if (env.now_us(env.ctx) - real_us < 50000) /* a slow machine may hit the 50 ms idle limit */
        assert_in_range(busy_us - start_us, 0, 59999999);
    while (recv(blocked_fd, reply, 5, MSG_DONTWAIT) != 5)
        event_base_loop(base, EVLOOP_ONCE);
    assert_memory_equal(reply, "*-1\r\n", 5);
    mockd_server_call(server, read_clock, &end_us);
    assert_in_range(end_us - start_us, 60000000, 119999999);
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

static void assert_step_rejected(struct mockd *cluster, void *server)
{
    assert_int_equal(mockd_server_step(server, "crash A", NULL), MOCKD_INVALID);
}

static void callbacks_cannot_reenter_server_in_external_loop(void **state)
{
    struct event_base *base = event_base_new();
    struct callback_state callback_state = {0};
    struct mockd_server *server = serve(&(struct mockd_serve_options){
        .cluster = {.on_event = reenter_from_event, .event_ctx = &callback_state}, .base = base});
    int fd = connect_fd(server, "A");

    callback_state.server = server;
    assert_int_equal(send(fd, "ADDJOB q body 0\r\n", 17, 0), 17);
    while (callback_state.attempts < 3) /* one event each for the request, the job and the reply */
        event_base_loop(base, EVLOOP_ONCE);
    assert_int_equal(mockd_server_call(server, assert_step_rejected, server), 0);
    assert_int_equal(mockd_server_step(server, "crash A", NULL), 0);
    close(fd);
    mockd_server_free(server);
    event_base_free(base);
}

static void rejects_invalid_options(void **state)
{
    static const double speeds[] = {-1, 1e-9, 1e300, NAN, INFINITY};
    const int port = mockd_server_port(*state, 0);
    char error[200], expected[200];

    assert_int_equal(mockd_server_port(*state, 3), -1);
    assert_null(mockd_serve(&(struct mockd_serve_options){.cluster = {.nodes = -1}}, error, sizeof(error)));
    assert_contains(error, "nodes");
    FOR_EACH_ROW (i, speeds) {
        assert_null(mockd_serve(&(struct mockd_serve_options){.speed = speeds[i]}, error, sizeof(error)));
        assert_contains(error, "speed");
        assert_contains(error, "0.001 to 1000");
    }
    assert_null(mockd_serve(&(struct mockd_serve_options){.cluster = {.clock = MOCKD_CLOCK_AUTO}, .speed = 2},
                            error, sizeof(error)));
    assert_contains(error, "requires MOCKD_CLOCK_WALL");
    assert_null(
        mockd_serve(&(struct mockd_serve_options){.cluster = {.base_port = port}}, error, sizeof(error)));
    snprintf(expected, sizeof(expected), "cannot listen on 127.0.0.1 port %d: Address already in use", port);
    assert_string_equal(error, expected);
    assert_null(mockd_serve(&(struct mockd_serve_options){.speed = -1}, NULL, 0));
    mockd_server_free(NULL);
}

static void failure_without_event_log_names_missing_options(void **state)
{
    struct capture capture = capture_start();
    int rc = mockd_server_print_failure(*state, "test");
    char output[1000];

    capture_stop(&capture, output, sizeof(output));
    assert_int_equal(rc, 0);
    assert_contains(output, "cluster.on_event");
}

/* ---- Overdue timers. At this speed, a 500 ms fault should have ended after a real millisecond. ---- */

enum { HIGH_SPEED = 1000 };

static void spin(int64_t duration_us)
{
    int64_t until_us = host_monotonic_us() + duration_us;

    while (host_monotonic_us() < until_us)
        continue;
}

/* Stores the real time at which the cluster's current millisecond ends. */
static void read_clock_as_real_time(struct mockd *cluster, void *real_us)
{
    *(int64_t *)real_us = clock_to_real_time_us(cluster->clock, mockd_now_us(cluster) + 1000);
}

static void assert_request_starts_at_present(struct mockd_server *server)
{
    int64_t requested_at_us, started_at_us = 0;

    spin(1000);
    requested_at_us = host_monotonic_us();
    assert_int_equal(mockd_server_call(server, read_clock_as_real_time, &started_at_us), 0);
    assert_true(started_at_us >= requested_at_us);
}

static void request_starts_at_present_while_loop_is_not_running(void **state)
{
    struct event_base *base = event_base_new();
    struct mockd_server *server = serve(&(struct mockd_serve_options){.base = base, .speed = HIGH_SPEED});

    assert_int_equal(mockd_server_step(server, "crash A for 500ms", NULL), 0);
    assert_request_starts_at_present(server);
    assert_int_equal(mockd_server_step(server, "crash A", NULL), 0); /* fails if A is still down */

    mockd_server_free(server);
    event_base_free(base);
}

static void stall_on_crash(void *has_stalled, const char *line)
{
    if (strstr(line, " A down") == NULL)
        return;
    atomic_store((atomic_bool *)has_stalled, true);
    spin(100000);
}

static void request_starts_at_present_on_stalled_thread(void **state)
{
    atomic_bool has_stalled = false;
    struct mockd_server *server = serve(&(struct mockd_serve_options){
        .cluster = {.on_event = stall_on_crash, .event_ctx = &has_stalled}, .speed = HIGH_SPEED});
    int64_t deadline_us = host_monotonic_us() + 60000000;

    assert_int_equal(mockd_server_step(server, "after 10s crash A for 500ms", NULL), 0);
    while (!atomic_load(&has_stalled))
        assert_true(host_monotonic_us() < deadline_us);

    assert_request_starts_at_present(server);
    mockd_server_free(server);
}

/* Returns a blocking TCP connection that node A has accepted. Reads time out after a minute. */
static int open_tcp_connection(const struct mockd_server *server)
{
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_port = htons((uint16_t)mockd_server_port(server, 0)),
                                        .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const struct timeval timeout = {.tv_sec = 60};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    char reply[7];

    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout)), 0);
    assert_int_equal(connect(fd, (const struct sockaddr *)&address, sizeof(address)), 0);
    assert_int_equal(write(fd, "PING\r\n", 6), 6);
    assert_int_equal(recv(fd, reply, sizeof(reply), MSG_WAITALL), sizeof(reply));
    return fd;
}

static void forked_child_does_not_keep_connections_open(void **state)
{
    int reset_fd = open_tcp_connection(*state);
    int closed_fd = open_tcp_connection(*state);
    struct idle_child child = idle_child_start();
    char byte;

    assert_int_equal(mockd_server_step(*state, "fault any on PING : reset", NULL), 0);
    assert_int_equal(write(reset_fd, "PING\r\n", 6), 6);
    assert_int_equal(read(reset_fd, &byte, 1), -1);
    assert_int_equal(errno, ECONNRESET);

    assert_int_equal(mockd_server_step(*state, "crash A", NULL), 0);
    assert_int_equal(read(closed_fd, &byte, 1), 0);

    idle_child_stop(&child);
    close(reset_fd);
    close(closed_fd);
}

int main(void)
{
#define WALL_CLOCK(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
#define AUTO_CLOCK(name) cmocka_unit_test_setup_teardown(name, set_up_auto_clock, tear_down)
    const struct CMUnitTest tests[] = {
        WALL_CLOCK(blocked_client_receives_job),
        AUTO_CLOCK(blocked_client_receives_job),
        WALL_CLOCK(steps_run_while_clients_are_connected),
        AUTO_CLOCK(step_waits_for_condition),
        AUTO_CLOCK(clock_jumps_while_client_is_blocked),
        WALL_CLOCK(client_connects_via_file_descriptor),
        AUTO_CLOCK(server_survives_shutdown_of_all_nodes),
        AUTO_CLOCK(steps_run_under_client_load),
        WALL_CLOCK(server_thread_blocks_asynchronous_signals),
        WALL_CLOCK(outcome_reflects_only_latest_step),
        WALL_CLOCK(connect_fd_fails_for_unavailable_node),
        cmocka_unit_test(busy_event_loop_prevents_clock_jump),
        WALL_CLOCK(server_thread_rejects_reentrant_calls),
        WALL_CLOCK(rejects_invalid_options),
        WALL_CLOCK(failure_without_event_log_names_missing_options),
        WALL_CLOCK(forked_child_does_not_keep_connections_open),
        cmocka_unit_test(cluster_runs_in_external_event_loop),
        cmocka_unit_test(steps_in_every_iteration_do_not_starve_cluster),
        cmocka_unit_test(callbacks_cannot_reenter_server_in_external_loop),
        cmocka_unit_test(freeing_server_aborts_pending_step),
        cmocka_unit_test(clock_runs_at_1000x_speed),
        cmocka_unit_test(request_starts_at_present_while_loop_is_not_running),
        cmocka_unit_test(request_starts_at_present_on_stalled_thread),
    };

    return run_test_list(tests, ARRAY_LEN(tests));
}
