/* SPDX-License-Identifier: MIT */
/* A cluster on a thread of its own, and clients that block. */
#include "client/disq.h"
#include "mockd/serve.h"
#include "tests/support/test.h"

#include <event2/event.h>

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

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
    *state = serve(&(struct mockd_serve_options){.cluster = {.nodes = 3, .seed = 7, .clock = MOCKD_AUTO}});
    return 0;
}

static int tear_down(void **state)
{
    mockd_server_free(*state);
    return 0;
}

static struct disq *client_of(const struct mockd_server *server, int node)
{
    char address[ADDRESS_SIZE];
    struct disq *client;

    snprintf(address, sizeof(address), "127.0.0.1:%d", mockd_server_port(server, node));
    client = disq_new(&(struct disq_options){.nodes = address});
    assert_non_null(client);
    return client;
}

static void note_time(struct mockd *cluster, void *now_us)
{
    *(int64_t *)now_us = mockd_now_us(cluster);
}

static void a_blocked_client_gets_a_job(void **state)
{
    struct disq *producer = client_of(*state, 0), *consumer = client_of(*state, 2);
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
    struct disq *client = client_of(*state, 0);
    struct mockd_outcome outcome;

    assert_int_equal(disq_ping(client), 0);
    assert_int_equal(mockd_server_step(*state, "expect A PING", &outcome), 0);
    assert_int_equal(mockd_server_step(*state, "crash A", NULL), 0);
    assert_int_equal(mockd_server_step(*state, "crash A", &outcome), MOCKD_FAILED);
    assert_string_equal(outcome.text, "A is down");
    assert_int_equal(mockd_server_step(*state, "crush A", &outcome), MOCKD_INVALID);
    assert_int_equal(mockd_server_step(*state, "restart A", NULL), 0);
    assert_int_equal(disq_ping(client), 0);

    disq_free(client);
}

static void a_step_can_wait(void **state)
{
    struct mockd_outcome outcome;

    assert_int_equal(mockd_server_step(*state, "produce A queue=q count=3 every=10s", NULL), 0);
    assert_int_equal(mockd_server_step(*state, "consume B queue=q", NULL), 0);
    assert_int_equal(mockd_server_step(*state, "expect A ADDJOB x3 within 1m", &outcome), 0);
}

static void the_clock_jumps_while_a_client_is_blocked(void **state)
{
    const struct disq_getjob_options a_minute = {.timeout_ms = 60000};
    struct disq *client = client_of(*state, 0);
    int64_t before_us = 0, after_us = 0;
    struct disq_job *job = NULL;

    mockd_server_call(*state, note_time, &before_us);
    assert_int_equal(disq_getjob(client, "mail", &a_minute, &job), 0);
    mockd_server_call(*state, note_time, &after_us);

    assert_null(job);
    assert_true(after_us - before_us >= 60000000);
    disq_free(client);
}

struct dialled {
    const char *node;
    int fd;
};

static void dial(struct mockd *cluster, void *ctx)
{
    struct dialled *dialled = ctx;

    dialled->fd = mockd_connect_fd(cluster, dialled->node);
}

static int connect_fd(struct mockd_server *server, const char *node)
{
    struct dialled dialled = {node, -1};

    mockd_server_call(server, dial, &dialled);
    return dialled.fd;
}

static void a_client_can_connect_by_a_descriptor(void **state)
{
    int fd = connect_fd(*state, "B.worker");
    char reply[8] = "", list[512] = "";

    assert_true(fd >= 0);
    assert_int_equal(send(fd, "PING\r\n", 6, 0), 6);
    assert_int_equal(recv(fd, reply, 7, MSG_WAITALL), 7);
    assert_string_equal(reply, "+PONG\r\n");
    assert_int_equal(send(fd, "CLIENT LIST\r\n", 13, 0), 13);
    assert_true(recv(fd, list, sizeof(list) - 1, 0) > 0);
    assert_non_null(strstr(list, " addr=127.0.0.1:"));
    assert_non_null(strstr(list, " flags=N "));
    close(fd);
    assert_int_equal(connect_fd(*state, "D"), -1);
}

static void the_server_continues_after_clients_have_shut_down_all_nodes(void **state)
{
    for (int node = 0; node < 3; node++) {
        struct disq *client = client_of(*state, node);
        const struct disq_bytes shutdown = {"SHUTDOWN", 8};

        assert_int_not_equal(disq_command(client, &shutdown, 1, NULL), 0);
        disq_free(client);
    }

    assert_int_equal(mockd_server_step(*state, "restart A B C", NULL), 0);
    assert_int_equal(mockd_server_step(*state, "check converged within 1m", NULL), 0);
    a_blocked_client_gets_a_job(state);
}

struct crowd {
    struct mockd_server *server;
    atomic_bool is_over;
};

static void *ask_and_ask(void *ctx)
{
    struct crowd *crowd = ctx;
    int fd = connect_fd(crowd->server, "A");
    char reply[7];

    while (!atomic_load(&crowd->is_over) && send(fd, "PING\r\n", 6, MSG_NOSIGNAL) == 6 &&
           recv(fd, reply, sizeof(reply), MSG_WAITALL) == sizeof(reply))
        continue;
    close(fd);
    return NULL;
}

static void a_step_runs_while_many_clients_are_busy(void **state)
{
    enum { CROWD = 24, STEPS = 20 };
    struct crowd crowd = {.server = *state};
    pthread_t threads[CROWD];

    for (int i = 0; i < CROWD; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, ask_and_ask, &crowd), 0);
    for (int i = 0; i < STEPS; i++)
        assert_int_equal(mockd_server_step(*state, "heal", NULL), 0);
    atomic_store(&crowd.is_over, true);
    for (int i = 0; i < CROWD; i++)
        pthread_join(threads[i], NULL);
}

struct waiter {
    struct mockd_server *server;
    struct mockd_outcome outcome;
    int rc;
};

static void *wait_in_vain(void *ctx)
{
    struct waiter *waiter = ctx;

    waiter->rc = mockd_server_step(waiter->server, "chaos for 1h freeze=1/1h", &waiter->outcome);
    return NULL;
}

static void note_chaos(struct mockd *cluster, void *started)
{
    *(bool *)started = mockd_unfinished(cluster) != NULL;
}

static void check_that_freeing_ends_a_waiting_step(enum mockd_clock clock)
{
    struct mockd_server *server = serve(&(struct mockd_serve_options){.cluster.clock = clock});
    struct waiter waiter = {.server = server};
    bool started = false;
    pthread_t thread;

    assert_int_equal(pthread_create(&thread, NULL, wait_in_vain, &waiter), 0);
    while (!started)
        assert_int_equal(mockd_server_call(server, note_chaos, &started), 0);
    mockd_server_free(server);
    pthread_join(thread, NULL);

    assert_int_equal(waiter.rc, MOCKD_RESET);
    assert_non_null(strstr(waiter.outcome.text, "stopped"));
}

static void freeing_the_server_ends_a_waiting_step(void **state)
{
    check_that_freeing_ends_a_waiting_step(MOCKD_WALL);
    check_that_freeing_ends_a_waiting_step(MOCKD_AUTO);
}

struct selfish {
    struct mockd_server *server;
    int fd;
    int call;
    int step;
    struct mockd_outcome outcome;
};

static void look_at_oneself(struct mockd *cluster, void *ctx)
{
    struct selfish *selfish = ctx;

    assert_non_null(cluster);
    selfish->fd = connect_fd(selfish->server, "A");
    selfish->call = mockd_server_call(selfish->server, look_at_oneself, selfish);
    selfish->step = mockd_server_step(selfish->server, "heal", &selfish->outcome);
}

static void the_serving_thread_cannot_wait_for_itself(void **state)
{
    struct selfish selfish = {.server = *state};

    assert_int_equal(mockd_server_call(*state, look_at_oneself, &selfish), 0);

    assert_int_equal(selfish.fd, -1);
    assert_int_equal(selfish.call, MOCKD_INVALID);
    assert_int_equal(selfish.step, MOCKD_INVALID);
    assert_non_null(strstr(selfish.outcome.text, "deadlock"));
}

static void the_clock_can_run_a_thousand_times_as_fast(void **state)
{
    struct mockd_server *server = serve(&(struct mockd_serve_options){.speed = 1000});
    struct mockd_outcome outcome;

    assert_int_equal(mockd_server_step(server, "expect A PING within 5m", &outcome), MOCKD_FAILED);

    mockd_server_free(server);
}

static void a_cluster_can_run_in_the_loop_of_the_program(void **state)
{
    struct event_base *base = event_base_new();
    struct mockd_server *server = serve(&(struct mockd_serve_options){.cluster.nodes = 2, .base = base});
    struct mockd_outcome outcome;
    char reply[8] = "";
    int fd = connect_fd(server, "B");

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

struct signals {
    sigset_t blocked;
    bool is_served;
};

static void note_signals(struct mockd *cluster, void *ctx)
{
    struct signals *signals = ctx;

    pthread_sigmask(SIG_BLOCK, NULL, &signals->blocked);
    signals->is_served = true;
}

/* The program gets them on its own threads, but a fault of the serving thread ends the process. */
static void signals_stay_with_the_threads_of_the_program(void **state)
{
    static const int own[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGABRT, SIGSYS, SIGPROF};
    static const int others[] = {SIGINT, SIGTERM, SIGHUP, SIGCHLD, SIGUSR1, SIGALRM};
    struct signals serving = {0}, mine = {0};

    assert_int_equal(mockd_server_call(*state, note_signals, &serving), 0);
    note_signals(NULL, &mine);
    assert_true(serving.is_served);
    for (size_t i = 0; i < ARRAY_LEN(own); i++)
        assert_int_equal(sigismember(&serving.blocked, own[i]), 0);
    for (size_t i = 0; i < ARRAY_LEN(others); i++) {
        assert_int_equal(sigismember(&serving.blocked, others[i]), 1);
        assert_int_equal(sigismember(&mine.blocked, others[i]), 0);
    }
}

static void the_outcome_of_a_step_is_that_of_its_last_try(void **state)
{
    struct mockd_outcome outcome;

    for (int i = 0; i < 2; i++) {
        assert_int_equal(mockd_server_step(*state, "crash D", &outcome), MOCKD_INVALID);
        assert_int_equal(outcome.word, 1);
        assert_int_equal(mockd_server_step(*state, "expect A PING within 1ms", &outcome), MOCKD_FAILED);
        assert_string_equal(outcome.text, "ping x1 on A");
        assert_string_equal(outcome.got, "x0");
        assert_int_equal(mockd_server_step(*state, "heal", &outcome), 0);
        assert_string_equal(outcome.text, "");
        assert_string_equal(outcome.got, "");
    }
}

static void a_node_that_refuses_has_no_new_descriptors(void **state)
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

/* Time jumps to the end of the GETJOB once the loop has had nothing to do for some turns, or for 50 ms. */
static void time_stands_while_the_loop_of_the_program_is_busy(void **state)
{
    struct event_base *base = event_base_new();
    struct mockd_server *server = serve(
        &(struct mockd_serve_options){.cluster = {.nodes = 1, .clock = MOCKD_AUTO, .seed = 1}, .base = base});
    int waits = connect_fd(server, "A"), asks = connect_fd(server, "A");
    int64_t began_us = 0, busy_us = 0, over_us = 0, real_us;
    struct disq_env env;
    char reply[8];

    disq_env_default(&env);
    real_us = env.now_us(env.ctx);
    mockd_server_call(server, note_time, &began_us);
    assert_int_equal(send(waits, "GETJOB TIMEOUT 60000 FROM q\r\n", 30, 0), 30);
    for (int i = 0; i < 20; i++) {
        event_base_loop(base, EVLOOP_ONCE); /* the client does something else */
        assert_int_equal(send(asks, "PING\r\n", 6, 0), 6);
        while (recv(asks, reply, 7, MSG_DONTWAIT) != 7)
            event_base_loop(base, EVLOOP_ONCE);
    }
    mockd_server_call(server, note_time, &busy_us);
    if (env.now_us(env.ctx) - real_us < 50000) /* else this machine may have kept the loop waiting */
        assert_in_range(busy_us - began_us, 0, 59999999);
    while (recv(waits, reply, 5, MSG_DONTWAIT) != 5)
        event_base_loop(base, EVLOOP_ONCE);
    assert_memory_equal(reply, "*-1\r\n", 5);
    mockd_server_call(server, note_time, &over_us);
    assert_in_range(over_us - began_us, 60000000, 119999999);
    close(waits);
    close(asks);
    mockd_server_free(server);
    event_base_free(base);
}

struct meddler {
    struct mockd_server *server; /* NULL until mockd_serve has returned it */
    int tries;
};

static void meddle(void *ctx, const char *line)
{
    struct meddler *meddler = ctx;
    int64_t now_us = 0;

    if (meddler->server == NULL)
        return;
    assert_int_equal(mockd_server_step(meddler->server, "crash A", NULL), MOCKD_INVALID);
    assert_int_equal(mockd_server_call(meddler->server, note_time, &now_us), MOCKD_INVALID);
    assert_int_equal(now_us, 0);
    meddler->tries++;
}

static void use_server(struct mockd *cluster, void *server)
{
    assert_int_equal(mockd_server_step(server, "crash A", NULL), MOCKD_INVALID);
}

static void on_event_cannot_use_the_server_in_the_loop_of_the_program(void **state)
{
    struct event_base *base = event_base_new();
    struct meddler meddler = {0};
    struct mockd_server *server = serve(
        &(struct mockd_serve_options){.cluster = {.on_event = meddle, .event_ctx = &meddler}, .base = base});
    int fd = connect_fd(server, "A");

    meddler.server = server;
    assert_int_equal(send(fd, "ADDJOB q body 0\r\n", 17, 0), 17);
    while (meddler.tries < 3) /* the request, the job and the reply */
        event_base_loop(base, EVLOOP_ONCE);
    assert_int_equal(mockd_server_call(server, use_server, server), 0);
    assert_int_equal(mockd_server_step(server, "crash A", NULL), 0);
    close(fd);
    mockd_server_free(server);
    event_base_free(base);
}

static void invalid_options_are_explained(void **state)
{
    static const double speeds[] = {-1, 1e-9, 1e300, NAN, INFINITY};
    const int port = mockd_server_port(*state, 0);
    char error[200], expected[200];

    assert_int_equal(mockd_server_port(*state, 3), -1);
    assert_null(mockd_serve(&(struct mockd_serve_options){.cluster = {.nodes = -1}}, error, sizeof(error)));
    assert_non_null(strstr(error, "nodes"));
    for (size_t i = 0; i < sizeof(speeds) / sizeof(speeds[0]); i++) {
        assert_null(mockd_serve(&(struct mockd_serve_options){.speed = speeds[i]}, error, sizeof(error)));
        assert_string_equal(error, "speed must be from 0.001 to 1000");
    }
    assert_null(mockd_serve(&(struct mockd_serve_options){.cluster = {.clock = MOCKD_AUTO}, .speed = 2},
                            error, sizeof(error)));
    assert_non_null(strstr(error, "requires MOCKD_WALL"));
    assert_null(
        mockd_serve(&(struct mockd_serve_options){.cluster = {.base_port = port}}, error, sizeof(error)));
    snprintf(expected, sizeof(expected), "cannot listen on 127.0.0.1 port %d: Address already in use", port);
    assert_string_equal(error, expected);
    assert_null(mockd_serve(&(struct mockd_serve_options){.speed = -1}, NULL, 0));
    mockd_server_free(NULL);
}

int main(void)
{
#define LISTED(name)     cmocka_unit_test_setup_teardown(name, set_up, tear_down)
#define AUTO_CLOCK(name) cmocka_unit_test_setup_teardown(name, set_up_auto_clock, tear_down)
    const struct CMUnitTest tests[] = {
        LISTED(a_blocked_client_gets_a_job),
        AUTO_CLOCK(a_blocked_client_gets_a_job),
        LISTED(steps_run_while_clients_are_connected),
        AUTO_CLOCK(a_step_can_wait),
        AUTO_CLOCK(the_clock_jumps_while_a_client_is_blocked),
        LISTED(a_client_can_connect_by_a_descriptor),
        AUTO_CLOCK(the_server_continues_after_clients_have_shut_down_all_nodes),
        AUTO_CLOCK(a_step_runs_while_many_clients_are_busy),
        LISTED(signals_stay_with_the_threads_of_the_program),
        LISTED(the_outcome_of_a_step_is_that_of_its_last_try),
        LISTED(a_node_that_refuses_has_no_new_descriptors),
        cmocka_unit_test(time_stands_while_the_loop_of_the_program_is_busy),
        LISTED(the_serving_thread_cannot_wait_for_itself),
        LISTED(invalid_options_are_explained),
        cmocka_unit_test(a_cluster_can_run_in_the_loop_of_the_program),
        cmocka_unit_test(on_event_cannot_use_the_server_in_the_loop_of_the_program),
        cmocka_unit_test(freeing_the_server_ends_a_waiting_step),
        cmocka_unit_test(the_clock_can_run_a_thousand_times_as_fast),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
