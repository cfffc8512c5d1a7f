/* SPDX-License-Identifier: MIT */
/* The libevent adapter. Client and server run in the same loop. */
#include "client/adapters/libevent.h"
#include "client/lab/lab.h"
#include "tests/support/test.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define NODE "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
#define ID   "D-aaaaaaaa-000000000000000000000007-05a1"

enum { CONNECTIONS = 4 };

/* Ends a loop that has hung. */
static const struct timeval give_up = {.tv_sec = 60};

struct fixture {
    struct event_base *base;
    struct disq_env env;
    struct event *peers[CONNECTIONS];
    int peer_count;
    int refusals; /* connections to refuse first */
    struct disq *clients[2];
    struct disq_libevent *adapters[2];
    struct disq_worker *worker;
    int done;
    int rc;
    int (*next)(struct disq *client); /* of finish_and_use; or NULL */
    const struct disq_job *pending;
};

/* The reply to a command that contains this word. */
static const struct {
    const char *word;
    const char *reply;
} replies[] = {
    {"HELLO",
     "*3\r\n:1\r\n$40\r\n" NODE "\r\n*4\r\n$40\r\n" NODE "\r\n$9\r\n127.0.0.1\r\n$1\r\n1\r\n$1\r\n1\r\n"},
    {"PING", "+PONG\r\n"},
    {"GETJOB", "*1\r\n*3\r\n$1\r\nq\r\n$40\r\n" ID "\r\n$1\r\nx\r\n"},
    {"ACKJOB", ":1\r\n"},
};

/* Requests are so short that each arrives in one piece. */
static void on_request(evutil_socket_t fd, short what, void *ctx)
{
    struct fixture *f = ctx;
    char bytes[4096];
    ssize_t size = read(fd, bytes, sizeof(bytes) - 1);

    if (size <= 0) {
        event_del(event_base_get_running_event(f->base));
        return;
    }
    bytes[size] = '\0';
    for (const char *at = bytes; *at != '\0'; at++) {
        for (size_t i = 0; i < sizeof(replies) / sizeof(replies[0]); i++) {
            if (strncmp(at, replies[i].word, strlen(replies[i].word)) == 0)
                assert_true(write(fd, replies[i].reply, strlen(replies[i].reply)) > 0);
        }
    }
}

static int connect_here(void *ctx, const char *address)
{
    struct fixture *f = ctx;
    struct event *peer;
    int ends[2];

    if (f->refusals-- > 0)
        return DISQ_REFUSED;
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends), 0);
    assert_true(f->peer_count < CONNECTIONS);
    peer = event_new(f->base, ends[1], EV_READ | EV_PERSIST, on_request, f);
    event_add(peer, NULL);
    f->peers[f->peer_count++] = peer;
    return ends[0];
}

static int setup(void **state)
{
    struct fixture *f = calloc(1, sizeof(*f));

    *state = f;
    f->base = event_base_new();
    disq_env_default(&f->env);
    f->env.ctx = f;
    f->env.connect = connect_here;
    f->env.resolve = NULL;
    f->rc = -1;
    for (int i = 0; i < 2; i++)
        f->clients[i] =
            disq_new(&(struct disq_options){.nodes = "127.0.0.1:1", .env = &f->env, .backoff_initial_ms = 1});
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    for (int i = 0; i < 2; i++)
        disq_libevent_free(f->adapters[i]);
    disq_worker_free(f->worker);
    for (int i = 0; i < 2; i++)
        disq_free(f->clients[i]);
    for (int i = 0; i < f->peer_count; i++) {
        close(event_get_fd(f->peers[i]));
        event_free(f->peers[i]);
    }
    event_base_free(f->base);
    free(f);
    return 0;
}

/* ---- Calls ---- */

static void adopt(struct fixture *f, int which, disq_libevent_done *on_done)
{
    f->adapters[which] = disq_libevent_new(f->base, f->clients[which], on_done, f);
    assert_int_equal(disq_ping_start(f->clients[which]), 0);
    disq_libevent_update(f->adapters[which]);
}

static void finish_any(void *ctx, int rc)
{
    struct fixture *f = ctx;

    for (int i = 0; i < 2; i++) {
        if (disq_pending(f->clients[i]) > 0 && disq_is_done(f->clients[i]))
            f->done += disq_finish(f->clients[i]) == 0;
    }
    if (f->done == 2)
        event_base_loopbreak(f->base);
}

#define SET_UP    setup
#define TEAR_DOWN teardown

TEST(several_clients_share_a_loop, struct fixture *f)
{
    adopt(f, 0, finish_any);
    adopt(f, 1, finish_any);
    event_base_dispatch(f->base);

    assert_int_equal(f->done, 2);
    assert_int_equal(f->peer_count, 2);
}

TEST(a_pause_between_attempts_is_a_timer_event, struct fixture *f)
{
    f->done = 1;
    f->refusals = 3;
    adopt(f, 0, finish_any);
    event_base_dispatch(f->base);

    assert_int_equal(f->done, 2);
    assert_int_equal(f->peer_count, 1);
}

static void free_all(void *ctx, int rc)
{
    struct fixture *f = ctx;

    f->done++;
    f->rc = rc;
    disq_libevent_free(f->adapters[0]);
    disq_worker_free(f->worker);
    disq_free(f->clients[0]);
    f->adapters[0] = NULL;
    f->worker = NULL;
    f->clients[0] = NULL;
    event_base_loopbreak(f->base);
}

TEST(the_callback_may_free_adapter_and_client, struct fixture *f)
{
    assert_int_equal(disq_ping_start(f->clients[0]), 0);
    adopt(f, 0, free_all);
    event_base_dispatch(f->base);

    assert_int_equal(f->done, 1);
}

static void count_and_end(void *ctx, struct disq *client)
{
    struct fixture *f = ctx;

    f->rc = disq_finish(client);
    if (++f->done == 3)
        event_base_loopbreak(f->base);
}

TEST(each_call_can_have_its_own_function, struct fixture *f)
{
    event_base_loopexit(f->base, &give_up);
    for (int i = 0; i < 2; i++)
        assert_int_equal(disq_on_done(f->clients[0], disq_ping_start(f->clients[0]), count_and_end, f), 0);
    adopt(f, 0, NULL); /* and a call without one */
    assert_int_equal(disq_on_done(f->clients[0], disq_ping_start(f->clients[0]), count_and_end, f), 0);
    event_base_dispatch(f->base);

    assert_int_equal(f->done, 3);
    assert_int_equal(f->rc, 0);
    assert_int_equal(disq_pending(f->clients[0]), 0);
}

TEST(a_lab_is_refused_with_a_reason, struct fixture *f)
{
    struct lab *lab = lab_new(NULL);
    struct disq *client = disq_new(&(struct disq_options){.nodes = "A", .env = &lab->env});

    assert_null(disq_libevent_new(f->base, client, NULL, NULL));
    assert_non_null(strstr(disq_error_text(client), "mockd_serve"));
    disq_free(client);
    lab_free(lab);
}

/* ---- Calls that are completed outside of the loop ---- */

/* Replies without the loop, which does not run during a blocking call. */
static int serve_and_wait(void *ctx, struct disq_ready *ready, size_t count, int64_t deadline_us)
{
    const struct fixture *f = ctx;
    struct disq_env standard;

    for (int i = 0; i < f->peer_count; i++) {
        struct pollfd peer = {.fd = event_get_fd(f->peers[i]), .events = POLLIN};

        if (poll(&peer, 1, 0) > 0)
            on_request(peer.fd, EV_READ, ctx);
    }
    disq_env_default(&standard);
    return standard.wait(ctx, ready, count, deadline_us);
}

static int cancel(struct disq *client)
{
    disq_cancel(client);
    return 0;
}

/* With `next`, also completes another call before it returns. */
static void finish_and_use(void *ctx, int rc)
{
    struct fixture *f = ctx;
    struct disq *client = f->clients[0];

    assert_int_equal(disq_finish(client), f->rc);
    f->done++;
    if (f->next == NULL) {
        event_base_loopbreak(f->base);
        return;
    }
    assert_int_equal(disq_ping_start(client), 0);
    assert_int_equal(f->next(client), 0);
    f->next = NULL;
}

TEST(calls_that_are_done_before_the_loop_runs_are_told, struct fixture *f)
{
    static const struct {
        int (*complete)(struct disq *client);
        int rc;
    } cases[] = {{disq_ping, 0}, {cancel, DISQ_CANCELLED}};

    f->env.wait = serve_and_wait;
    event_base_loopexit(f->base, &give_up);
    for (int i = 0; i < 2; i++) {
        disq_free(f->clients[0]);
        f->clients[0] = disq_new(&(struct disq_options){.nodes = "127.0.0.1:1", .env = &f->env});
        f->rc = cases[i].rc;
        f->next = cases[i].complete;
        adopt(f, 0, finish_and_use);
        assert_int_equal(cases[i].complete(f->clients[0]), 0);
        disq_libevent_update(f->adapters[0]);
        event_base_dispatch(f->base);
        assert_int_equal(f->done, 2 * (i + 1));
        disq_libevent_free(f->adapters[0]);
        f->adapters[0] = NULL;
    }
}

/* ---- A worker ---- */

static enum disq_outcome handle(void *ctx, struct disq_worker *worker, const struct disq_job *job)
{
    struct fixture *f = ctx;

    assert_string_equal(job->body, "x");
    if (f->done++ == 0)
        return DISQ_JOB_UNACKED; /* the server delivers the same job each time */
    disq_worker_stop(worker);
    return DISQ_JOB_DONE;
}

TEST(a_worker_runs_in_the_loop, struct fixture *f)
{
    f->worker = disq_worker_new(
        f->clients[0], &(struct disq_worker_options){.queue = "q", .handle = handle, .ctx = f, .batch = 1});
    f->adapters[0] = disq_libevent_new_worker(f->base, f->clients[0], f->worker, free_all, f);
    event_base_dispatch(f->base);

    assert_int_equal(f->rc, 0);
    assert_int_equal(f->done, 3);
}

TEST(a_worker_needs_no_function_for_its_end, struct fixture *f)
{
    f->worker = disq_worker_new(
        f->clients[0], &(struct disq_worker_options){.queue = "q", .handle = handle, .ctx = f, .batch = 1});
    f->adapters[0] = disq_libevent_new_worker(f->base, f->clients[0], f->worker, NULL, NULL);
    while (f->done < 2 || disq_worker_counts(f->worker).held > 0)
        event_base_loop(f->base, EVLOOP_ONCE);
}

static enum disq_outcome handle_later(void *ctx, struct disq_worker *worker, const struct disq_job *job)
{
    struct fixture *f = ctx;

    f->pending = job;
    disq_worker_stop(worker);
    return DISQ_JOB_PENDING;
}

static void end_pending(evutil_socket_t fd, short what, void *ctx)
{
    struct fixture *f = ctx;

    if (f->pending == NULL)
        return;
    assert_int_equal(disq_worker_done(f->worker, f->pending, DISQ_JOB_DONE), 0);
    f->pending = NULL;
    disq_libevent_update(f->adapters[0]);
}

/* The worker has no room for another job, so that it waits for nothing else. */
TEST(a_job_can_be_ended_by_another_callback, struct fixture *f)
{
    struct event *tick = event_new(f->base, -1, EV_PERSIST, end_pending, f);

    event_add(tick, &(struct timeval){.tv_usec = 1000});
    event_base_loopexit(f->base, &give_up);
    f->worker = disq_worker_new(
        f->clients[0], &(struct disq_worker_options){
                           .queue = "q", .handle = handle_later, .ctx = f, .batch = 1, .no_heartbeat = true});
    f->adapters[0] = disq_libevent_new_worker(f->base, f->clients[0], f->worker, free_all, f);
    event_base_dispatch(f->base);

    assert_int_equal(f->rc, 0);
    assert_int_equal(f->done, 1);
    event_free(tick);
}

RUN_TESTS
