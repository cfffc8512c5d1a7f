/* SPDX-License-Identifier: MIT */
/* Runs a test's steps and calls on a served cluster, on the server thread or in the program's event loop. */
#include "mockd/base/time_units.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/steps/background.h"
#include "mockd/harness/steps/checks/drain.h"
#include "mockd/harness/steps/step.h"
#include "mockd/host/c_test/serve_state.h"
#include "mockd/host/net/hang_monitor.h"
#include "mockd/host/net/host.h"
#include "mockd/host/net/meter.h"
#include "mockd/host/os/host_time.h"
#include "mockd/host/shared_clock/metered_loop.h"
#include "mockd/host/shared_clock/virtual_net.h"

#include <assert.h>
#include <errno.h>
#include <event2/event.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

/* A request to the server thread, which is the only thread that may access the cluster. The calling thread
 * owns the request and blocks until it completes. */
struct request {
    struct task task;
    struct mockd_server *server;
    bool done;

    void (*fn)(void *ctx, struct mockd *cluster); /* callback passed to mockd_server_call, or NULL */
    int64_t (*resume)(void *ctx);                 /* callback passed to serve_run_task, or NULL */
    void *ctx;
    struct buffer script;         /* copy of the script passed to mockd_server_step */
    struct mockd_step *steps;     /* the parsed script, which the request also owns */
    struct mockd_step *step;      /* the current one of those steps */
    struct mockd_program program; /* runs in place of the event loop, unless its functions are NULL */
    bool has_program_started;
    const struct mockd_step *consumed_drain; /* the last `drain` that a `consume` has worked for */
    int64_t stopped_at_us;                   /* time at which program.stop was called, once `done` is set */
    struct step_outcome outcome;
    int rc;
};

/* ---- Server thread ---- */

/* Runs the request's callback or steps. Returns TASK_DONE, or the time at which to resume the request. */
static int64_t execute_request(struct mockd *cluster, struct request *request)
{
    if (request->resume != NULL)
        return request->resume(request->ctx);
    if (request->fn != NULL) {
        request->fn(request->ctx, cluster);
        return TASK_DONE;
    }

    /* A step that has to wait stays current, so that the next call resumes with it. */
    for (; request->step != NULL; request->step = request->step->next) {
        request->rc = step_run_with_clients(cluster, request->step, &request->outcome);
        request->outcome.line = request->step->line;
        if (request->rc != 0)
            break;
        loop_run_pass(cluster->loop); /* process pending work between steps, as scn does */
    }
    return request->rc == MOCKD_AGAIN ? request->outcome.again_at_us : TASK_DONE;
}

/* Task callback that executes a request and wakes the calling thread once it is complete. Returns TASK_DONE,
 * or the time at which to resume the request. */
static int64_t run_request(struct task *task)
{
    struct request *request = container_of(task, struct request, task);
    struct mockd_server *server = request->server;
    struct hang_monitor *monitor = &server->time.monitor;
    bool was_paused = hang_monitor_set_paused(monitor, true);
    int64_t again_at_us;

    server->is_busy = true;
    again_at_us = execute_request(server->cluster, request);
    server->is_busy = false;
    hang_monitor_set_paused(monitor, was_paused);
    if (again_at_us != TASK_DONE)
        return again_at_us;

    pthread_mutex_lock(&server->mutex);
    request->done = true;
    pthread_cond_broadcast(&server->changed);
    pthread_mutex_unlock(&server->mutex);
    return TASK_DONE;
}

static void start_request(evutil_socket_t fd, short what, void *ctx)
{
    struct mockd_server *server = ctx;
    struct request *request;
    ssize_t size;

    /* The mutex orders our accesses to the request after the sender's. ThreadSanitizer cannot infer that from
     * the pipe if libmockd-clock has replaced read and write. */
    pthread_mutex_lock(&server->mutex);
    size = read(fd, &request, sizeof(request));
    pthread_mutex_unlock(&server->mutex);

    loop_catch_up(server->loop, host_monotonic_us());
    host_begin_callback(server->loop);
    if (size == sizeof(request))
        loop_start_task(server->loop, &request->task);
    event_base_once(host_get_event_base(server->loop), fd, EV_READ, start_request, server, NULL);
}

static void *run_thread(void *ctx)
{
    METER_PAUSE(METER_FREE);
    struct mockd_server *server = ctx;

    /* Wait until serve_start_thread has stored server->thread, which callbacks on this thread may read. */
    pthread_mutex_lock(&server->mutex);
    pthread_mutex_unlock(&server->mutex);

    host_run_loop(server->loop);
    return NULL;
}

int serve_start_thread(struct mockd_server *server)
{
    static const int synchronous[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGABRT, SIGSYS, SIGPROF};
    sigset_t blocked, saved;
    int rc;

    if (pipe2(server->request_pipe, O_CLOEXEC) != 0)
        return errno;
    evutil_make_socket_nonblocking(server->request_pipe[0]); /* required by libevent's debug mode */
    event_base_once(host_get_event_base(server->loop), server->request_pipe[0], EV_READ, start_request,
                    server, NULL);

    sigfillset(&blocked);
    for (size_t i = 0; i < ARRAY_LEN(synchronous); i++)
        sigdelset(&blocked, synchronous[i]);

    /* The new thread inherits our signal mask. */
    pthread_sigmask(SIG_SETMASK, &blocked, &saved);
    pthread_mutex_lock(&server->mutex);
    rc = pthread_create(&server->thread, NULL, run_thread, server);
    pthread_mutex_unlock(&server->mutex);
    pthread_sigmask(SIG_SETMASK, &saved, NULL);

    server->has_thread = rc == 0;
    return rc;
}

/* ---- Calling threads ---- */

bool serve_is_on_thread(const struct mockd_server *server)
{
    bool has_own_thread = server->options.base == NULL && server->attachment == NULL;

    return has_own_thread && pthread_equal(pthread_self(), server->thread);
}

static bool has_program_ended(const struct mockd_server *server)
{
    return server->virtual_net != NULL && program_loop_has_ended(&server->program_loop);
}

void serve_report_ended_program(struct mockd_server *server)
{
    if (server->has_reported_end || !has_program_ended(server))
        return;
    server->has_reported_end = true;
    fputs("mockd: the program has left its event loop, so no callbacks run; " PROGRAM_LOOP_ADVICE "\n",
          stderr);
}

/* Runs options.base once. The shared clock does that with run(..., limit_us). Returns 0, MOCKD_LIVELOCK, or
 * MOCKD_INVALID if it is already running. */
static int run_iteration(struct mockd_server *server, bool (*run)(struct program_loop *, int64_t),
                         int64_t limit_us)
{
    bool has_run = server->virtual_net != NULL ? run(&server->program_loop, limit_us)
                                               : metered_loop_iterate(server->options.base);

    if (!has_run)
        return MOCKD_INVALID;
    return watchdog_detect_busy_loop(&server->watchdog) ? MOCKD_LIVELOCK : 0;
}

/* The cluster is running, but the time that `stop` takes is the program's. */
static void stop_program(struct mockd_server *server, const struct mockd_program *program)
{
    struct hang_monitor *monitor = &server->time.monitor;
    bool was_paused = hang_monitor_set_paused(monitor, false);

    meter_call_program(program->stop, program->ctx);
    hang_monitor_set_paused(monitor, was_paused);
}

/* Task callback that replaces run_request once the program has started. It stays in the loop after the script
 * has ended, because the program may ignore the request to stop. */
static int64_t supervise_program(struct task *task)
{
    struct request *request = container_of(task, struct request, task);
    struct mockd_server *server = request->server;

    watchdog_count_program_iteration(&server->watchdog);
    if (!request->done) {
        int64_t again_at_us = run_request(task);

        if (again_at_us != TASK_DONE)
            return again_at_us;
        request->stopped_at_us = mockd_now_us(server->cluster);
        stop_program(server, &request->program);
    }
    return watchdog_check_shutdown(&server->watchdog, request->stopped_at_us);
}

static void run_program(struct mockd_server *server, struct request *request)
{
    request->has_program_started = true;
    request->task.run = supervise_program;

    server->program_request = request;
    program_loop_run_program(&server->program_loop, request->program.run, request->program.ctx);
    server->program_request = NULL;
}

/* Fails a `drain` if the program has ended, even with no work left, because it would miss the next job. */
static bool fail_abandoned_drain(const struct mockd_server *server, struct request *request)
{
    const struct mockd_step *step = request->step;

    if (step == NULL || step->kind->run != step_run_drain || !has_program_ended(server))
        return false;

    /* A `consume` can stand in for the program. If it has a count, it may end just before the step does. */
    if (background_consumes_for_step(server->cluster, step))
        request->consumed_drain = step;
    if (request->consumed_drain == step)
        return false;

    uint64_t outstanding = drain_count_jobs(server->cluster, step).outstanding;

    if (outstanding > 0) {
        step_set_expected(&request->outcome, "all jobs to be done");
        step_set_actual(&request->outcome, "%" PRIu64 " outstanding", outstanding);
    } else {
        step_set_expected(&request->outcome, "the program to keep running");
        request->outcome.actual[0] = '\0';
    }
    request->rc = MOCKD_FAILED;
    return true;
}

/* Runs a request on the calling thread, which drives the event loop when options.base is set. The loop is not
 * reentrant, so a request made from an event callback is abandoned if it would block. */
static int run_request_inline(struct mockd_server *server, struct request *request)
{
    int rc = 0;

    if (server->is_busy || server->cluster->log.in_callback)
        return MOCKD_INVALID;

    loop_catch_up(server->loop, host_monotonic_us());
    host_begin_direct_call(server->loop);

    /* The loop may not have run since a client connected, and a step such as `refuse` would reset that
     * connection as if it were new. The virtual network accepts connections immediately. */
    if (server->virtual_net == NULL) {
        node_ports_accept_queued(server->ports);
    } else if (request->steps != NULL) {
        while (virtual_net_notice_closes(server->virtual_net))
            loop_run_pass(server->loop); /* records the closes before the step, for a replay */
    }

    loop_start_task(server->loop, &request->task);
    if (request->program.run == NULL) {
        while (!request->done && rc == 0 && !fail_abandoned_drain(server, request))
            rc = run_iteration(server, program_loop_run_until_work, INT64_MAX);
    } else if (!request->done) {
        run_program(server, request);
    }
    list_remove(&request->task.in_loop);
    step_abandon(server->cluster, request->step);
    return rc == MOCKD_LIVELOCK ? rc : 0;
}

/* Submits a request and waits for it to complete. Returns 0, MOCKD_INVALID, MOCKD_LIVELOCK or
 * MOCKD_RESET. */
static int submit_request(struct mockd_server *server, struct request *request)
{
    METER_PAUSE(METER_FREE);
    request->server = server;
    request->task.run = run_request;
    list_init(&request->task.in_loop);

    if (server->options.base != NULL)
        return run_request_inline(server, request);
    if (serve_is_on_thread(server))
        return MOCKD_INVALID; /* the server thread would wait for itself */

    pthread_mutex_lock(&server->mutex);
    server->waiting++;
    if (write(server->request_pipe[1], &request, sizeof(request)) != sizeof(request))
        abort(); /* unreachable, because pipe writes of this size are atomic */

    while (!request->done && !server->is_stopping)
        pthread_cond_wait(&server->changed, &server->mutex);
    if (!request->done) /* the server stopped before completing the request */
        list_remove(&request->task.in_loop);

    /* mockd_server_free waits for this count to reach zero. */
    server->waiting--;
    pthread_cond_broadcast(&server->changed);
    pthread_mutex_unlock(&server->mutex);
    return request->done ? 0 : MOCKD_RESET;
}

int mockd_server_call(struct mockd_server *server, void (*fn)(void *ctx, struct mockd *cluster), void *ctx)
{
    if (server->attachment != NULL) {
        fputs("mockd: mockd_server_call is not available under scn sweep, whose cluster runs in another "
              "process; use a step or mockd_server_command\n",
              stderr);
        return MOCKD_INVALID;
    }
    return submit_request(server, &(struct request){.fn = fn, .ctx = ctx});
}

int serve_run_task(struct mockd_server *server, int64_t (*resume)(void *ctx), void *ctx)
{
    return submit_request(server, &(struct request){.resume = resume, .ctx = ctx});
}

/* A diagnosis sees only a client that has gone quiet, so put the reason first. */
static void blame_ended_program(struct step_outcome *outcome)
{
    char *actual = xmemdup(outcome->actual, sizeof(outcome->actual));

    step_set_actual(outcome, "a program that has left its event loop (" PROGRAM_LOOP_ADVICE ")%s%s",
                    actual[0] != '\0' ? ", and " : "", actual);
    free(actual);
}

static int run_steps(struct mockd_server *server, struct request *request)
{
    struct step_outcome *outcome = &request->outcome;
    int rc;

    if (server->attachment != NULL)
        return attached_run_steps(server, request->steps, outcome);

    /* If the request is refused, it is the first step that has failed. */
    if (request->step != NULL)
        outcome->line = request->step->line;

    rc = submit_request(server, request);
    if (rc == MOCKD_RESET)
        return step_fail(outcome, rc, "the server has stopped");
    if (rc == MOCKD_LIVELOCK)
        return step_fail(outcome, rc, "%s", MOCKD_INTERNAL_BUSY_LOOP);
    if (rc != 0)
        return step_fail(outcome, rc, "cannot run a step from the server's own callback: it would deadlock");
    if (request->rc == MOCKD_AGAIN && request->has_program_started)
        return step_fail(outcome, MOCKD_FAILED, "the program returned before this step had finished");
    if (request->rc == 0 && request->program.run != NULL && !request->has_program_started)
        return step_fail(outcome, MOCKD_INVALID, "no step waits, so the program did not run");
    if (request->rc == MOCKD_AGAIN)
        return step_fail(outcome, MOCKD_INVALID,
                         "cannot run a blocking step from an event callback, or after a callback has failed");

    bool has_failed_waiting = request->rc == MOCKD_FAILED && step_may_take_time(request->step);

    /* A program ends only after its steps, so it cannot be their reason to fail. */
    if (has_failed_waiting && request->program.run == NULL && has_program_ended(server)) {
        blame_ended_program(outcome);
        server->has_reported_end = true;
    }
    return request->rc;
}

static void free_request(struct request *request)
{
    mockd_step_free(request->steps);
    buffer_fini(&request->script);
    free(request);
}

/* If `remedy` is NULL, the remedy of a failure is part of the outcome. */
int mockd_internal_step(struct mockd_server *server, const char *script, const struct mockd_program *program,
                        struct mockd_outcome *outcome, char remedy[MOCKD_INTERNAL_REMEDY_SIZE])
{
    METER_PAUSE(METER_FREE);
    /* The loop points to a waiting request, and an assertion in a callback can longjmp past this frame. */
    struct request *request = xcalloc(1, sizeof(*request));
    int rc = step_parse_script(server->options.cluster.nodes, script, &request->steps, &request->outcome);

    buffer_add_text(&request->script, script);
    request->step = request->steps;
    if (program != NULL) {
        assert(program->run != NULL && program->stop != NULL);
        request->program = *program;
    }
    if (rc == 0 && program != NULL && server->options.set_clock == NULL)
        rc = step_fail(&request->outcome, MOCKD_INVALID, "running a program requires set_clock");
    if (rc == 0 && program != NULL && server->program_request != NULL)
        rc = step_fail(&request->outcome, MOCKD_INVALID, "a program is already running");
    if (rc == 0)
        rc = run_steps(server, request);

    if (rc == 0 && steps_have_ended_holds(request->steps))
        fputs("mockd: To pass sooner, set .cluster.handler_timeout_us = 1000000. " STEP_SLOW_REASON "\n",
              stderr);
    if (remedy != NULL) {
        snprintf(remedy, MOCKD_INTERNAL_REMEDY_SIZE, "%s", request->outcome.remedy);
        request->outcome.remedy[0] = '\0';
    }

    step_report_outcome(script, rc, &request->outcome, outcome);
    free_request(request);
    return rc;
}

int mockd_server_step(struct mockd_server *server, const char *script, struct mockd_outcome *outcome)
{
    return mockd_internal_step(server, script, NULL, outcome, NULL);
}

int mockd_server_step_during(struct mockd_server *server, const char *script,
                             const struct mockd_program *program, struct mockd_outcome *outcome)
{
    assert(program != NULL);
    return mockd_internal_step(server, script, program, outcome, NULL);
}

void mockd_internal_abandon_program(struct mockd_server *server)
{
    struct request *request = server->program_request;

    if (request == NULL)
        return;
    server->program_request = NULL;

    /* mockd_server_step_during will not return, so it cannot report a step that has already failed. */
    if (request->done)
        step_report_outcome(request->script.data, request->rc, &request->outcome, NULL);

    /* While the loop runs one task, the others are linked into a list on its stack. If an assertion in
     * on_event has failed meanwhile, that list is gone, so we cannot unlink the task. Leaking it is safe,
     * because the cluster never runs again after such a failure. */
    if (server->cluster->log.in_callback)
        return;

    list_remove(&request->task.in_loop);
    step_abandon(server->cluster, request->step);
    free_request(request);
}

/* `done` belongs to the program, so `scn bench` counts it. */
static bool is_done(bool (*done)(void *ctx), void *ctx)
{
    METER_RESUME();

    return done != NULL && done(ctx);
}

/* Implements mockd_server_run for a cluster that runs on the server thread. */
static int poll_in_real_time(int64_t limit_us, bool (*done)(void *ctx), void *ctx)
{
    const struct timespec interval = {.tv_nsec = 1000000};
    int64_t started_at_us = host_monotonic_us();

    while (!is_done(done, ctx)) {
        if (host_monotonic_us() - started_at_us >= limit_us)
            return done != NULL ? MOCKD_TIMEOUT : 0;
        nanosleep(&interval, NULL);
    }
    return 0;
}

/* Does nothing, because a failed assertion in `done` may have abandoned the frame of mockd_server_run. */
static void on_timeout(evutil_socket_t fd, short what, void *ctx)
{
}

int mockd_server_run(struct mockd_server *server, int64_t limit_us, bool (*done)(void *ctx), void *ctx)
{
    METER_PAUSE(METER_FREE);
    struct event_base *base = server->options.base;
    int64_t started_at_us = host_monotonic_us();
    struct event *timer;
    int rc = 0;

    if (limit_us < 0 || serve_is_on_thread(server))
        return MOCKD_INVALID;
    if (base == NULL)
        return poll_in_real_time(limit_us, done, ctx);
    if (server->cluster->log.in_callback)
        return MOCKD_INVALID;

    int64_t deadline_us;

    if (ckd_add(&deadline_us, started_at_us, limit_us))
        deadline_us = INT64_MAX;

    timer = abort_if_null(evtimer_new(base, on_timeout, NULL));
    event_add(timer, &(struct timeval){.tv_sec = limit_us / SECOND_US, .tv_usec = limit_us % SECOND_US});

    server->run_depth++;
    while (!is_done(done, ctx)) {
        /* The timer cannot fire once the program has ended. */
        bool is_overdue = has_program_ended(server) && host_monotonic_us() >= deadline_us;

        if (is_overdue || !evtimer_pending(timer, NULL)) {
            /* Without a condition, running until the limit is what the caller asked for. */
            rc = done != NULL ? MOCKD_TIMEOUT : 0;
            break;
        }

        /* `done` may be watching the cluster or the time, so it must see every timer. */
        rc = run_iteration(server, done != NULL ? program_loop_run_once : program_loop_run_until_work,
                           deadline_us);
        if (rc != 0)
            break;
    }
    server->run_depth--;

    /* The timer cannot interrupt a callback's blocking call, so `done` may have become true far too late. */
    if (rc == 0 && done != NULL && server->watchdog.blocked_until_us - started_at_us > limit_us)
        rc = MOCKD_TIMEOUT;

    /* Many callers ignore the result, and would not notice that less time has passed than they asked for. */
    if (rc == MOCKD_LIVELOCK)
        fputs("mockd: the event loop was stopped early, because " MOCKD_INTERNAL_BUSY_LOOP "\n", stderr);
    if (rc == MOCKD_TIMEOUT)
        serve_report_ended_program(server);

    event_free(timer);
    return rc;
}
