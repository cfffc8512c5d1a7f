/* SPDX-License-Identifier: MIT */
/* mockd_serve of serve.h: serves a cluster on its own thread, or in the program's libevent loop. */
#include "mockd/conn/loop.h"
#include "mockd/serve.h"
#include "mockd/server/host.h"
#include "mockd/server/host_time.h"
#include "mockd/server/node_ports.h"
#include "mockd/steps/step.h"

#include <assert.h>
#include <errno.h>
#include <event2/event.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Only the thread that serves a cluster uses it. Other threads send that thread requests, and wait. A request
 * lives on the stack of the thread that waits. */
struct request {
    struct task task;
    struct mockd_server *server;
    bool done;

    void (*fn)(struct mockd *cluster, void *ctx); /* what mockd_server_call has to call; or NULL */
    void *ctx;
    struct mockd_step *step; /* current step of the script passed to mockd_server_step */
    struct mockd_outcome *outcome;
    int rc;
};

struct mockd_server {
    struct mockd_serve_options options;
    struct listen_options listening;
    struct loop *loop;
    struct node_ports *listeners;
    struct mockd *cluster;
    pthread_t thread; /* set while the mutex is held */
    bool has_thread;
    bool is_busy;        /* a request runs now */
    int new_requests[2]; /* a pipe that brings the thread pointers to requests; -1: none */

    pthread_mutex_t mutex;  /* protects the rest */
    pthread_cond_t changed; /* a request is over, `waiting` went down, or is_ending was set */
    size_t waiting;         /* threads */
    bool is_ending;
};

/* ---- In the thread that serves ---- */

/* Returns what task.run does. */
static int64_t run(struct mockd *cluster, struct request *request)
{
    if (request->fn != NULL) {
        request->fn(cluster, request->ctx);
        return TASK_OVER;
    }
    for (; request->step != NULL; request->step = request->step->next) {
        request->rc = step_run_with_clients(cluster, request->step, request->outcome);
        request->outcome->line = request->step->line;
        if (request->rc != 0)
            break;
        loop_serve_instant(cluster->loop); /* as scn does between steps */
    }
    return request->rc == MOCKD_AGAIN ? request->outcome->again_at_us : TASK_OVER;
}

static int64_t run_request(struct task *task)
{
    struct request *request = container_of(task, struct request, task);
    struct mockd_server *server = request->server;
    int64_t again_at_us;

    server->is_busy = true;
    again_at_us = run(server->cluster, request);
    server->is_busy = false;
    if (again_at_us != TASK_OVER)
        return again_at_us;
    pthread_mutex_lock(&server->mutex);
    request->done = true;
    pthread_cond_broadcast(&server->changed);
    pthread_mutex_unlock(&server->mutex);
    return TASK_OVER;
}

static void start_request(evutil_socket_t fd, short what, void *ctx)
{
    struct mockd_server *server = ctx;
    struct request *request;

    host_enter(server->loop);
    if (read(fd, &request, sizeof(request)) == sizeof(request))
        loop_start_task(server->loop, &request->task);
    event_base_once(host_base(server->loop), fd, EV_READ, start_request, server, NULL);
}

static void *run_thread(void *ctx)
{
    struct mockd_server *server = ctx;

    pthread_mutex_lock(&server->mutex);
    pthread_mutex_unlock(&server->mutex);
    host_serve(server->loop);
    return NULL;
}

/* ---- In other threads ---- */

/* With options.base, this thread runs the loop. In one of its callbacks, a request that takes time is
 * dropped. */
static int do_here(struct mockd_server *server, struct request *request)
{
    struct event_base *base = server->options.base;

    if (server->is_busy || server->cluster->log.is_telling)
        return MOCKD_INVALID;
    host_enter(server->loop);
    loop_start_task(server->loop, &request->task);
    while (!request->done && event_base_loop(base, EVLOOP_ONCE) >= 0)
        continue;
    list_remove(&request->task.in_loop);
    return 0;
}

/* Returns 0 once the request is over, or why it was not done. */
static int do_request(struct mockd_server *server, struct request *request)
{
    request->server = server;
    request->task.run = run_request;
    list_init(&request->task.in_loop);
    if (server->options.base != NULL)
        return do_here(server, request);
    if (pthread_equal(pthread_self(), server->thread))
        return MOCKD_INVALID;
    pthread_mutex_lock(&server->mutex);
    server->waiting++;
    if (write(server->new_requests[1], &request, sizeof(request)) != sizeof(request))
        abort(); /* a pipe takes it at once or never */
    while (!request->done && !server->is_ending)
        pthread_cond_wait(&server->changed, &server->mutex);
    if (!request->done) /* the server has ended, and its tasks with it */
        list_remove(&request->task.in_loop);
    server->waiting--;
    pthread_cond_broadcast(&server->changed);
    pthread_mutex_unlock(&server->mutex);
    return request->done ? 0 : MOCKD_RESET;
}

int mockd_server_call(struct mockd_server *server, void (*fn)(struct mockd *cluster, void *ctx), void *ctx)
{
    return do_request(server, &(struct request){.fn = fn, .ctx = ctx});
}

/* Runs parsed steps on the serving thread. */
static int run_steps(struct mockd_server *server, struct mockd_step *steps, struct mockd_outcome *outcome)
{
    struct request request = {.step = steps, .outcome = outcome};
    int rc = do_request(server, &request);

    if (rc == MOCKD_RESET)
        return step_fail(outcome, rc, "the server has ended");
    if (rc != 0)
        return step_fail(outcome, rc, "the thread that serves cannot wait for itself");
    if (request.rc == MOCKD_AGAIN)
        return step_fail(outcome, MOCKD_INVALID, "the step takes time, which a callback cannot wait for");
    return request.rc;
}

int mockd_server_step(struct mockd_server *server, const char *script, struct mockd_outcome *outcome)
{
    struct mockd_outcome unread, *result = outcome != NULL ? outcome : &unread;
    struct mockd_step *steps;
    int rc = step_parse_script(server->options.cluster.nodes, script, &steps, result);

    if (rc == 0)
        rc = run_steps(server, steps, result);
    mockd_step_free(steps);
    if (rc != 0 && outcome == NULL)
        step_print_failure(script, rc, result);
    return rc;
}

static void on_limit(evutil_socket_t fd, short what, void *is_over)
{
    *(bool *)is_over = true;
}

int mockd_server_run(struct mockd_server *server, int64_t limit_us, bool (*done)(void *ctx), void *ctx)
{
    struct event_base *base = server->options.base;
    bool is_over = false, is_done = false;
    struct event *limit;
    int rc = 0;

    if (base == NULL || limit_us < 0)
        return MOCKD_INVALID;
    limit = evtimer_new(base, on_limit, &is_over);
    event_add(limit, &(struct timeval){limit_us / 1000000, limit_us % 1000000});
    while (rc >= 0 && !(is_done = done != NULL && done(ctx)) && !is_over)
        rc = event_base_loop(base, EVLOOP_ONCE);
    event_free(limit);
    return rc < 0 ? MOCKD_INVALID : is_done || done == NULL ? 0 : MOCKD_TIMEOUT;
}

static void write_report(struct mockd *cluster, void *report)
{
    report_write(cluster, report);
}

char *mockd_server_report(struct mockd_server *server)
{
    struct buffer report = {0};

    mockd_server_call(server, write_report, &report);
    return report.data;
}

int mockd_server_port(const struct mockd_server *server, int node)
{
    return mockd_node_port(server->cluster, node);
}

/* ---- Its life ---- */

/* For a report, the cluster must keep its events. */
static void ignore_event(void *ctx, const char *line)
{
}

/* Returns NULL, or what is wrong with the options. */
static const char *take_options(struct mockd_server *server, const struct mockd_serve_options *options)
{
    struct mockd_options *cluster = &server->options.cluster;

    if (options != NULL)
        server->options = *options;
    if (cluster->nodes == 0)
        cluster->nodes = 1;
    server->listening = (struct listen_options){.hosts = "127.0.0.1,-::1"};
    if (server->options.speed != 0 && cluster->clock != MOCKD_WALL)
        return "speed needs MOCKD_WALL";
    if (server->options.set_clock != NULL) {
        if (server->options.base == NULL)
            return "set_clock needs base: a cluster on a thread of its own cannot share the program's clock";
        if (cluster->clock != MOCKD_WALL || server->options.speed != 0)
            return "set_clock needs MOCKD_WALL, and no speed";
        cluster->record = true;
        if (cluster->on_event == NULL)
            cluster->on_event = ignore_event;
    }
    if (server->options.speed == 0)
        server->options.speed = 1;
    if (!clock_can_have_speed(server->options.speed))
        return "speed must be from 0.001 to 1000";
    return mockd_options_check(cluster);
}

/* Blocks signals in the new thread, so that the program's own threads get them; but not those that a thread
 * causes itself, such as SIGSEGV. */
static int start_thread(struct mockd_server *server)
{
    static const int own[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGABRT, SIGSYS, SIGPROF};
    sigset_t others, before;
    int rc;

    event_base_once(host_base(server->loop), server->new_requests[0], EV_READ, start_request, server, NULL);
    sigfillset(&others);
    for (size_t i = 0; i < ARRAY_LEN(own); i++)
        sigdelset(&others, own[i]);
    pthread_sigmask(SIG_SETMASK, &others, &before);
    pthread_mutex_lock(&server->mutex);
    rc = pthread_create(&server->thread, NULL, run_thread, server);
    pthread_mutex_unlock(&server->mutex);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    server->has_thread = rc == 0;
    return rc;
}

/* Returns false, with a reason in `problem`, if that fails. */
static bool start_server(struct mockd_server *server, char problem[NODE_PORTS_ERROR_SIZE])
{
    struct cluster_options all = {.options = server->options.cluster};
    const char *reason = host_check_libevent();
    int rc;

    server->loop = loop_new();
    if (reason == NULL && server->options.base != NULL)
        reason = host_attach(server->loop, server->options.base, server->options.set_clock,
                             server->options.cluster.seed);
    if (reason != NULL) {
        snprintf(problem, NODE_PORTS_ERROR_SIZE, "%s", reason);
        return false;
    }
    server->listeners = node_ports_new(&server->listening, &server->options.cluster, server->loop);
    if (!node_ports_reserve(server->listeners, all.options.nodes, problem))
        return false;
    if (all.options.clock == MOCKD_WALL)
        all.time = host_time(server->options.speed);
    all.time.is_exact = server->options.set_clock != NULL;
    node_ports_describe(server->listeners, &all);
    server->cluster = cluster_new(&all);
    node_ports_open(server->listeners, server->cluster);
    if (server->options.base != NULL)
        return true;
    rc = pipe2(server->new_requests, O_CLOEXEC) == 0 ? start_thread(server) : errno;
    if (rc != 0)
        snprintf(problem, NODE_PORTS_ERROR_SIZE, "cannot serve: %s", strerror(rc));
    return rc == 0;
}

struct mockd_server *mockd_serve(const struct mockd_serve_options *options, char *error, size_t error_size)
{
    struct mockd_server *server = xcalloc(1, sizeof(*server));
    const char *invalid = take_options(server, options);
    char problem[NODE_PORTS_ERROR_SIZE];

    server->new_requests[0] = server->new_requests[1] = -1;
    pthread_mutex_init(&server->mutex, NULL);
    pthread_cond_init(&server->changed, NULL);
    if (invalid == NULL && start_server(server, problem))
        return server;
    snprintf(error, error_size, "%s", invalid != NULL ? invalid : problem);
    (void)!mockd_server_free(server);
    return NULL;
}

static void stop(struct mockd *cluster, void *loop)
{
    host_stop(loop);
}

int mockd_server_free(struct mockd_server *server)
{
    int rc;

    if (server == NULL)
        return 0;
    assert(!server->has_thread || !pthread_equal(pthread_self(), server->thread));
    if (server->has_thread) {
        mockd_server_call(server, stop, server->loop);
        pthread_join(server->thread, NULL);
        /* Steps that other threads wait for return MOCKD_RESET. */
        pthread_mutex_lock(&server->mutex);
        server->is_ending = true;
        pthread_cond_broadcast(&server->changed);
        while (server->waiting > 0)
            pthread_cond_wait(&server->changed, &server->mutex);
        pthread_mutex_unlock(&server->mutex);
    }
    rc = mockd_free(server->cluster);
    node_ports_free(server->listeners);
    loop_free(server->loop);
    close(server->new_requests[0]);
    close(server->new_requests[1]);
    pthread_cond_destroy(&server->changed);
    pthread_mutex_destroy(&server->mutex);
    free(server);
    return rc;
}
