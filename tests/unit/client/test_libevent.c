/* SPDX-License-Identifier: MIT */
/* Tests the libevent adapter, with the client and a stub server running in the same event loop, and the
 * wakeup callback that it is built on. */
#include "disq/libevent.h"
#include "mockd/lab.h"
#include "mockd/serve.h"
#include "tests/support/test.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define NODE "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
#define ID   "D-aaaaaaaa-000000000000000000000007-05a1"

enum { CONNECTIONS = 8 };

/* Timeout that stops the event loop if a test hangs. */
static const struct timeval loop_timeout = {.tv_sec = 60};

struct fixture {
    struct event_base *base;
    struct disq_env env;
    struct event *peers[CONNECTIONS];
    int peer_count;
    int refusals;       /* number of initial connection attempts to refuse */
    int closed;         /* number of descriptors that the clients have closed */
    int closed_watched; /* number of those that libevent was still watching */
    struct disq *clients[2];
    struct disq_libevent *adapters[2];
    struct disq_worker *worker;
    int done;
    int rc;
    int (*next)(struct disq *client); /* called by finish_and_start_next, or NULL */
    const struct disq_job *pending;
};

/* Canned replies, selected by the command name found in the request. */
static const struct {
    const char *command;
    const char *reply;
} replies[] = {
    {"HELLO",
     "*3\r\n:1\r\n$40\r\n" NODE "\r\n*4\r\n$40\r\n" NODE "\r\n$9\r\n127.0.0.1\r\n$1\r\n1\r\n$1\r\n1\r\n"},
    {"PING", "+PONG\r\n"},
    {"GETJOB", "*1\r\n*3\r\n$1\r\nq\r\n$40\r\n" ID "\r\n$1\r\nx\r\n"},
    {"ACKJOB", ":1\r\n"},
    {"NACK", ":1\r\n"},
};

/* Sends a canned reply to each request. Requests are short enough to arrive in a single read. */
static void on_request(evutil_socket_t fd, short what, void *ctx)
{
    struct fixture *f = ctx;
    char bytes[4096];
    ssize_t size = read(fd, bytes, sizeof(bytes) - 1);

    if (size <= 0) {
        for (int i = 0; i < f->peer_count; i++) {
            if (event_get_fd(f->peers[i]) == fd)
                event_del(f->peers[i]);
        }
        return;
    }
    bytes[size] = '\0';
    for (const char *at = bytes; *at != '\0'; at++) {
        FOR_EACH_ROW (i, replies) {
            if (strncmp(at, replies[i].command, strlen(replies[i].command)) == 0)
                send(fd, replies[i].reply, strlen(replies[i].reply),
                     MSG_NOSIGNAL); /* the client may be gone */
        }
    }
}

static int connect_to_stub(void *ctx, const char *address)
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

static int watches_descriptor(const struct event_base *base, const struct event *event, void *fd)
{
    return event_get_fd(event) == *(const int *)fd;
}

static bool is_watched(const struct fixture *f, int fd)
{
    return event_base_foreach_event(f->base, watches_descriptor, &fd) != 0;
}

static void close_and_count(void *ctx, int fd)
{
    struct fixture *f = ctx;

    f->closed++;
    if (is_watched(f, fd))
        f->closed_watched++;
    close(fd);
}

/* Serves pending requests before waiting, because the event loop does not run during a blocking call. */
static int serve_and_wait(void *ctx, struct disq_ready *ready, size_t count, int64_t deadline_us)
{
    const struct fixture *f = ctx;
    struct disq_env default_env;

    for (int i = 0; i < f->peer_count; i++) {
        struct pollfd peer = {.fd = event_get_fd(f->peers[i]), .events = POLLIN};

        if (poll(&peer, 1, 0) > 0)
            on_request(peer.fd, EV_READ, ctx);
    }
    disq_env_default(&default_env);
    return default_env.wait(ctx, ready, count, deadline_us);
}

static int setup(void **state)
{
    struct fixture *f = calloc(1, sizeof(*f));

    *state = f;
    f->base = event_base_new();
    disq_env_default(&f->env);
    f->env.ctx = f;
    f->env.connect = connect_to_stub;
    f->env.close = close_and_count;
    f->env.wait = serve_and_wait;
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

static void attach_and_ping(struct fixture *f, int index, disq_libevent_done *on_done)
{
    f->adapters[index] = disq_libevent_new(f->base, f->clients[index], on_done, f);
    assert_int_equal(disq_ping_start(f->clients[index]), 0);
}

static void finish_completed_calls(void *ctx, int rc)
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

TEST(multiple_clients_share_event_loop, struct fixture *f)
{
    attach_and_ping(f, 0, finish_completed_calls);
    attach_and_ping(f, 1, finish_completed_calls);
    event_base_dispatch(f->base);

    assert_int_equal(f->done, 2);
    assert_int_equal(f->peer_count, 2);
}

TEST(reconnect_backoff_uses_timer_event, struct fixture *f)
{
    f->done = 1;
    f->refusals = 3;
    attach_and_ping(f, 0, finish_completed_calls);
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

TEST(callback_may_free_adapter_and_client, struct fixture *f)
{
    assert_int_equal(disq_ping_start(f->clients[0]), 0);
    attach_and_ping(f, 0, free_all);
    event_base_dispatch(f->base);

    assert_int_equal(f->done, 1);
}

static void finish_and_count(void *ctx, struct disq *client)
{
    struct fixture *f = ctx;

    f->rc = disq_finish(client);
    if (++f->done == 3)
        event_base_loopbreak(f->base);
}

TEST(per_call_callbacks_are_invoked, struct fixture *f)
{
    event_base_loopexit(f->base, &loop_timeout);
    for (int i = 0; i < 2; i++)
        assert_int_equal(disq_on_done(f->clients[0], disq_ping_start(f->clients[0]), finish_and_count, f), 0);
    attach_and_ping(f, 0, NULL); /* also starts a call that has no callback */
    assert_int_equal(disq_on_done(f->clients[0], disq_ping_start(f->clients[0]), finish_and_count, f), 0);
    event_base_dispatch(f->base);

    assert_int_equal(f->done, 3);
    assert_int_equal(f->rc, 0);
    assert_int_equal(disq_pending(f->clients[0]), 0);
}

TEST(rejects_client_with_lab_environment, struct fixture *f)
{
    struct mockd_lab *lab = mockd_lab_new(NULL);
    struct disq *client = disq_new(&(struct disq_options){.nodes = "A", .env = &lab->env});

    assert_null(disq_libevent_new(f->base, client, NULL, NULL));
    assert_contains(disq_error_text(client), "mockd_serve");
    disq_free(client);
    mockd_lab_free(lab);
}

/* ---- Calls completed outside the event loop ---- */

static int cancel(struct disq *client)
{
    disq_cancel(client);
    return 0;
}

/* Finishes the current call. If `f->next` is set, starts a PING and then calls `f->next` to complete it. */
static void finish_and_start_next(void *ctx, int rc)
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

TEST(calls_completed_outside_loop_invoke_callback, struct fixture *f)
{
    static const struct {
        int (*complete)(struct disq *client);
        int rc;
    } cases[] = {{disq_ping, 0}, {cancel, DISQ_CANCELLED}};

    event_base_loopexit(f->base, &loop_timeout);
    for (int i = 0; i < 2; i++) {
        f->rc = cases[i].rc;
        f->next = cases[i].complete;
        attach_and_ping(f, 0, finish_and_start_next);
        assert_int_equal(cases[i].complete(f->clients[0]), 0);
        event_base_dispatch(f->base);
        assert_int_equal(f->done, 2 * (i + 1));
        disq_libevent_free(f->adapters[0]);
        f->adapters[0] = NULL;
    }
}

/* ---- Workers ---- */

static enum disq_outcome handle_job(void *ctx, struct disq_worker *worker, const struct disq_job *job)
{
    struct fixture *f = ctx;

    assert_string_equal(job->body, "x");
    if (f->done++ == 0)
        return DISQ_JOB_UNACKED; /* the stub server always delivers the same job */
    disq_worker_stop(worker);
    return DISQ_JOB_DONE;
}

TEST(worker_runs_in_event_loop, struct fixture *f)
{
    f->worker = disq_worker_new(
        f->clients[0],
        &(struct disq_worker_options){.queue = "q", .handler = handle_job, .ctx = f, .max_batch = 1});
    f->adapters[0] = disq_libevent_new_worker(f->base, f->clients[0], f->worker, free_all, f);
    event_base_dispatch(f->base);

    assert_int_equal(f->rc, 0);
    assert_int_equal(f->done, 3);
}

TEST(worker_done_callback_is_optional, struct fixture *f)
{
    f->worker = disq_worker_new(
        f->clients[0],
        &(struct disq_worker_options){.queue = "q", .handler = handle_job, .ctx = f, .max_batch = 1});
    f->adapters[0] = disq_libevent_new_worker(f->base, f->clients[0], f->worker, NULL, NULL);
    while (f->done < 2 || disq_worker_get_counts(f->worker).held > 0)
        event_base_loop(f->base, EVLOOP_ONCE);
}

static enum disq_outcome stop_worker(void *ctx, struct disq_worker *worker, const struct disq_job *job)
{
    disq_worker_stop(worker);
    return DISQ_JOB_UNACKED; /* leaves nothing to send, so the worker stops in this step */
}

static void count_stop(void *ctx, int rc)
{
    struct fixture *f = ctx;

    f->done++;
    event_base_loopbreak(f->base);
}

TEST(stop_is_reported_only_once, struct fixture *f)
{
    f->worker =
        disq_worker_new(f->clients[0], &(struct disq_worker_options){.queue = "q", .handler = stop_worker});
    f->adapters[0] = disq_libevent_new_worker(f->base, f->clients[0], f->worker, count_stop, f);
    event_base_dispatch(f->base);
    assert_int_equal(f->done, 1);

    /* Without the stub server's event, the loop ends unless the adapter has registered one. */
    event_del(f->peers[0]);
    disq_worker_free(f->worker);
    f->worker = NULL;
    assert_int_equal(disq_ping_start(f->clients[0]), 0);
    event_base_dispatch(f->base);
    assert_int_equal(f->done, 1);
}

static enum disq_outcome defer_job(void *ctx, struct disq_worker *worker, const struct disq_job *job)
{
    struct fixture *f = ctx;

    f->pending = job;
    disq_worker_stop(worker);
    return DISQ_JOB_PENDING;
}

static void complete_pending_job(evutil_socket_t fd, short what, void *ctx)
{
    struct fixture *f = ctx;

    if (f->pending == NULL)
        return;
    assert_int_equal(disq_worker_done(f->worker, f->pending, DISQ_JOB_DONE), 0);
    f->pending = NULL;
}

/* The worker cannot accept another job, so only the timer callback can wake it. */
TEST(timer_callback_can_complete_pending_job, struct fixture *f)
{
    struct event *tick = event_new(f->base, -1, EV_PERSIST, complete_pending_job, f);

    event_add(tick, &(struct timeval){.tv_usec = 1000});
    event_base_loopexit(f->base, &loop_timeout);
    f->worker = disq_worker_new(
        f->clients[0],
        &(struct disq_worker_options){
            .queue = "q", .handler = defer_job, .ctx = f, .max_batch = 1, .no_heartbeat = true});
    f->adapters[0] = disq_libevent_new_worker(f->base, f->clients[0], f->worker, free_all, f);
    event_base_dispatch(f->base);

    assert_int_equal(f->rc, 0);
    assert_int_equal(f->done, 1);
    event_free(tick);
}

static void on_pong(void *ctx, struct disq *client)
{
    struct fixture *f = ctx;

    f->rc = disq_finish(client);
    event_base_loopbreak(f->base);
}

/* Tests run in libevent's debug mode, which aborts if the adapter watches a blocking descriptor. */
TEST(default_environment_uses_nonblocking_sockets, struct fixture *f)
{
    static const bool connects_before_adapter[] = {false, true};
    struct mockd_server *server = mockd_serve(NULL, NULL, 0);
    char address[32];

    snprintf(address, sizeof(address), "127.0.0.1:%d", mockd_server_port(server, 0));
    FOR_EACH_ROW (i, connects_before_adapter) {
        struct disq *client = disq_new(&(struct disq_options){.nodes = address, .call_timeout_ms = 60000});
        struct disq_libevent *adapter;

        if (connects_before_adapter[i])
            assert_int_equal(disq_ping(client), 0);
        adapter = disq_libevent_new(f->base, client, NULL, NULL);

        f->rc = -1;
        disq_on_done(client, disq_ping_start(client), on_pong, f);
        event_base_dispatch(f->base);
        assert_int_equal(f->rc, 0);
        assert_int_equal(disq_ping(client), 0); /* blocking calls still work */

        disq_libevent_free(adapter);
        disq_free(client);
    }
    assert_int_equal(mockd_server_free(server), 0);
}

/* ---- Wakeups ---- */

/* Runs the loop until no event is ready. The stub replies at once, so every exchange is then complete. */
static void run_ready_events(struct fixture *f)
{
    for (int i = 0; i < 20; i++)
        event_base_loop(f->base, EVLOOP_ONCE | EVLOOP_NONBLOCK);
}

static int get_watched_descriptor(const struct fixture *f)
{
    struct disq_ready ready;

    assert_int_equal(disq_poll_handles(f->clients[0], &ready, 1), 1);
    assert_true(is_watched(f, ready.handle));
    return ready.handle;
}

static void ping_second_client(void *ctx, struct disq *client)
{
    struct fixture *f = ctx;

    assert_int_equal(disq_on_done(f->clients[1], disq_ping_start(f->clients[1]), finish_and_count, f), 0);
}

TEST(earlier_call_is_sent_and_its_callback_wakes_another_adapter, struct fixture *f)
{
    disq_on_done(f->clients[0], disq_ping_start(f->clients[0]), ping_second_client, f);
    for (int i = 0; i < 2; i++)
        f->adapters[i] = disq_libevent_new(f->base, f->clients[i], NULL, NULL);
    run_ready_events(f);

    assert_int_equal(f->done, 1);
    assert_int_equal(f->rc, 0);
}

TEST(idle_client_does_not_keep_loop_running, struct fixture *f)
{
    f->adapters[0] = disq_libevent_new(f->base, f->clients[0], NULL, NULL);
    assert_int_equal(event_base_loop(f->base, EVLOOP_ONCE | EVLOOP_NONBLOCK), 1 /* no events */);

    assert_int_equal(disq_ping(f->clients[0]), 0);
    event_del(f->peers[0]);
    run_ready_events(f);
    assert_int_equal(event_base_loop(f->base, EVLOOP_ONCE | EVLOOP_NONBLOCK), 1);
}

TEST(wakeup_allows_setting_priorities, struct fixture *f)
{
    f->adapters[0] = disq_libevent_new(f->base, f->clients[0], NULL, NULL);
    disq_on_done(f->clients[0], disq_ping_start(f->clients[0]), finish_and_count, f);
    assert_int_equal(event_base_priority_init(f->base, 3), 0);
    run_ready_events(f);

    assert_int_equal(f->done, 1);
}

static void *fail_realloc(void *memory, size_t size)
{
    return NULL;
}

/* libevent allocates its timer heap with realloc when the first timer is added. */
TEST(wakeup_survives_lack_of_memory, struct fixture *f)
{
    f->adapters[0] = disq_libevent_new(f->base, f->clients[0], NULL, NULL);
    event_set_mem_functions(NULL, fail_realloc, NULL);
    disq_on_done(f->clients[0], disq_ping_start(f->clients[0]), finish_and_count, f);
    event_set_mem_functions(NULL, NULL, NULL);
    run_ready_events(f);

    assert_int_equal(f->done, 1);
}

static int wait_for_oldest(struct disq *client)
{
    disq_wait(client);
    return 0;
}

/* Stops the loop with one call awaiting its reply and another unsent. */
static void leave_calls_in_progress(void *ctx, struct disq *client)
{
    disq_ping_start(client);
    disq_process(client);
    disq_ping_start(client);
    event_base_loopbreak(((struct fixture *)ctx)->base);
}

TEST(descriptor_is_unwatched_before_it_is_closed, struct fixture *f)
{
    static int (*const operations[])(struct disq *) = {disq_ping, wait_for_oldest, cancel, disq_process};

    f->adapters[0] = disq_libevent_new(f->base, f->clients[0], NULL, NULL);
    event_base_loopexit(f->base, &loop_timeout);
    FOR_EACH_ROW (i, operations) {
        disq_on_done(f->clients[0], disq_ping_start(f->clients[0]), leave_calls_in_progress, f);
        event_base_dispatch(f->base);

        f->closed = 0;
        shutdown(get_watched_descriptor(f), SHUT_RDWR);
        operations[i](f->clients[0]);
        assert_true(f->closed > 0);
        assert_int_equal(f->closed_watched, 0);
    }
}

static enum disq_outcome hold_job(void *ctx, struct disq_worker *worker, const struct disq_job *job)
{
    *(const struct disq_job **)ctx = job;
    return DISQ_JOB_PENDING;
}

/* Creates a worker that stores one job in *pending, and then has no deadline until it has the outcome. */
static struct disq_worker *new_holding_worker(struct disq *client, const struct disq_job **pending)
{
    const struct disq_worker_options options = {
        .queue = "q", .handler = hold_job, .ctx = pending, .max_batch = 1, .no_heartbeat = true};

    return disq_worker_new(client, &options);
}

TEST(retry_wakes_worker, struct fixture *f)
{
    f->worker = new_holding_worker(f->clients[0], &f->pending);
    f->adapters[0] = disq_libevent_new_worker(f->base, f->clients[0], f->worker, NULL, NULL);
    run_ready_events(f);
    assert_int_equal(disq_worker_next_deadline(f->worker), DISQ_NEVER);

    disq_worker_retry(f->worker, f->pending, 0);
    run_ready_events(f);
    assert_int_equal(disq_worker_get_counts(f->worker).failed, 1);
}

/* ---- Lifetimes ---- */

TEST(second_adapter_is_refused, struct fixture *f)
{
    f->adapters[0] = disq_libevent_new(f->base, f->clients[0], NULL, NULL);
    assert_null(disq_libevent_new(f->base, f->clients[0], NULL, NULL));
    assert_contains(disq_error_text(f->clients[0]), "already has an adapter");

    disq_on_done(f->clients[0], disq_ping_start(f->clients[0]), finish_and_count, f);
    run_ready_events(f);
    assert_int_equal(f->done, 1);
}

static void replace_adapter(void *ctx, int rc)
{
    struct fixture *f = ctx;
    struct disq_libevent *old = f->adapters[0];

    f->adapters[0] = disq_libevent_new(f->base, f->clients[0], NULL, NULL);
    assert_non_null(f->adapters[0]);
    disq_libevent_free(old);
}

TEST(stopped_worker_releases_client, struct fixture *f)
{
    f->worker = new_holding_worker(f->clients[0], &f->pending);
    f->adapters[0] = disq_libevent_new_worker(f->base, f->clients[0], f->worker, replace_adapter, f);
    disq_worker_stop(f->worker);
    run_ready_events(f);
    disq_worker_free(f->worker);
    f->worker = NULL;

    disq_on_done(f->clients[0], disq_ping_start(f->clients[0]), finish_and_count, f);
    run_ready_events(f);
    assert_int_equal(f->done, 1);
}

TEST(client_adapter_does_not_spin_on_worker_call, struct fixture *f)
{
    f->worker = new_holding_worker(f->clients[0], &f->pending);
    assert_int_equal(disq_worker_step(f->worker), DISQ_AGAIN);
    f->adapters[0] = disq_libevent_new(f->base, f->clients[0], NULL, NULL);
    run_ready_events(f);
    assert_int_equal(disq_pending(f->clients[0]), 1);

    event_del(f->peers[0]);
    assert_int_equal(event_base_loop(f->base, EVLOOP_ONCE | EVLOOP_NONBLOCK), 1 /* no events */);
}

/* A forked child may free both, and shares the parent's epoll set. */
TEST(freeing_worker_and_client_leaves_loop_alone, struct fixture *f)
{
    int fd;

    f->worker = new_holding_worker(f->clients[0], &f->pending);
    f->adapters[0] = disq_libevent_new_worker(f->base, f->clients[0], f->worker, NULL, NULL);
    event_base_loop(f->base, EVLOOP_ONCE);
    fd = get_watched_descriptor(f);

    disq_worker_free(f->worker);
    disq_free(f->clients[0]);
    f->worker = NULL;
    f->clients[0] = NULL;
    assert_true(is_watched(f, fd));
}

TEST(scheduled_step_ignores_freed_client, struct fixture *f)
{
    f->worker = new_holding_worker(f->clients[0], &f->pending);
    f->adapters[0] = disq_libevent_new_worker(f->base, f->clients[0], f->worker, NULL, NULL);
    disq_worker_free(f->worker);
    disq_free(f->clients[0]);
    f->worker = NULL;
    f->clients[0] = NULL;

    assert_int_equal(event_base_dispatch(f->base), 1 /* no events */);
    assert_int_equal(f->peer_count, 0);
}

/* ---- A plain poll loop ---- */

struct poll_loop {
    struct disq *client; /* NULL once it has been freed */
    struct disq_worker *worker;
    bool is_woken;
};

static void on_wakeup(void *ctx, bool is_closing)
{
    struct poll_loop *loop = ctx;

    if (is_closing)
        loop->client = NULL;
    else
        loop->is_woken = true;
}

/* If the loop has been woken, steps the worker until it waits only for the application. */
static void run_poll_loop(struct poll_loop *loop)
{
    enum { HANDLES_MAX = 4, STEPS_MAX = 100 };

    if (!loop->is_woken)
        return;

    for (int step = 0; step < STEPS_MAX; step++) {
        struct disq_ready ready[HANDLES_MAX];
        struct pollfd fds[HANDLES_MAX];
        int64_t deadline_us, wait_us;
        size_t count;

        disq_worker_step(loop->worker);
        loop->is_woken = false; /* ignore the step's own wakeups */

        deadline_us = disq_worker_next_deadline(loop->worker);
        if (deadline_us == DISQ_NEVER)
            return;

        count = disq_poll_handles(loop->client, ready, HANDLES_MAX);
        assert_true(count <= HANDLES_MAX);
        for (size_t i = 0; i < count; i++) {
            fds[i] = (struct pollfd){.fd = ready[i].handle, .events = POLLIN};
            if (ready[i].events & DISQ_WRITABLE)
                fds[i].events |= POLLOUT;
        }
        wait_us = deadline_us - disq_now_us(loop->client);
        poll(fds, count, wait_us > 0 ? (int)(wait_us / 1000 + 1) : 0);
    }
    fail_msg("the loop is spinning");
}

TEST_NO_FIXTURE(wakeups_drive_poll_loop)
{
    struct mockd_server *server =
        mockd_serve(&(struct mockd_serve_options){.cluster = {.track_jobs = true}}, NULL, 0);
    const struct disq_job *pending = NULL;
    struct poll_loop loop = {0};
    char address[32];

    snprintf(address, sizeof(address), "127.0.0.1:%d", mockd_server_port(server, 0));
    loop.client = disq_new(&(struct disq_options){.nodes = address, .call_timeout_ms = 60000});
    loop.worker = new_holding_worker(loop.client, &pending);
    assert_int_equal(disq_use_event_loop(loop.client), 0);
    assert_int_equal(disq_set_wakeup(loop.client, on_wakeup, &loop), 0);

    for (int i = 0; i < 2; i++)
        assert_int_equal(disq_addjob(loop.client, "q", "x", 1, NULL, NULL), 0);
    run_poll_loop(&loop);
    assert_int_equal(disq_worker_done(loop.worker, pending, DISQ_JOB_DONE), 0);
    run_poll_loop(&loop);
    assert_int_equal(mockd_server_count_outstanding(server, "q", NULL), 1);

    disq_worker_stop(loop.worker);
    assert_false(loop.is_woken);
    disq_move(loop.client);
    assert_true(loop.is_woken);

    disq_worker_free(loop.worker);
    disq_free(loop.client);
    assert_null(loop.client);
    assert_int_equal(mockd_server_free(server), 0);
}

RUN_TESTS
