/* SPDX-License-Identifier: MIT */
#include "mockd/host/net/host.h"

#include "mockd/base/bytes.h"
#include "mockd/base/time_units.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/host/net/meter.h"
#include "mockd/host/net/precise_timer.h"
#include "mockd/host/net/recent_sockets.h"
#include "mockd/host/os/failed_test.h"
#include "mockd/host/os/host_time.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    SPIN_US = 50,  /* waits shorter than this are cheaper to spin than to sleep */
    SPINS_MAX = 8, /* maximum number of consecutive busy-waits before sockets are polled again */
};

#define WAIT_MAX_US HOUR_US

struct host {
    struct loop_host in_loop;
    struct loop *loop;
    struct event_base *base;
    bool is_base_borrowed;
    bool is_stopped;
    struct event *work; /* event that serves the cluster; NULL if mockd_run_until serves it in virtual time */
    bool is_work_due;   /* true if `work` is sure to run in the next iteration */
    struct precise_timer *wakeup; /* activates `work` in our own event base; may be NULL */
    bool runs_loop; /* true in host_run_loop, which serves input without an activation of `work` */
    bool has_input; /* if so, true if a callback has run since the cluster was last served */
    struct recent_sockets recent_sockets;
};

/* ---- Construction and destruction ---- */

/* Detects libev by comparing the two version functions: libev's compatibility layer overrides
 * event_get_version to return its own version, but does not override event_get_version_number. */
const char *host_check_libevent(void)
{
    unsigned long major_version = event_get_version_number() >> 24;

    if (strtoul(event_get_version(), NULL, 10) == major_version)
        return NULL;
    return "libev overrides libevent's functions in this program; link libevent first: "
           "-Wl,--no-as-needed -levent_core -lev";
}

static struct event_base *create_event_base(void)
{
    const char *conflict = host_check_libevent();
    struct event_base *base;

    if (conflict != NULL) {
        fprintf(stderr, "mockd: %s\n", conflict);
        abort();
    }

    base = event_base_new();
    if (base == NULL) {
        fputs("mockd: cannot create a libevent event base\n", stderr);
        abort();
    }
    return base;
}

/* Polls the sockets without blocking. Does nothing if the event base is borrowed, because its owner may be
 * calling us from an event callback and event_base_loop is not reentrant. */
static void poll_sockets(struct loop_host *in_loop)
{
    const struct host *host = container_of(in_loop, struct host, in_loop);

    if (!host->is_base_borrowed)
        event_base_loop(host->base, EVLOOP_NONBLOCK);
}

static void host_free(struct loop_host *in_loop)
{
    struct host *host = container_of(in_loop, struct host, in_loop);

    precise_timer_free(host->wakeup);
    if (host->work != NULL)
        event_free(host->work);
    if (!host->is_base_borrowed)
        event_base_free(host->base);
    free(host);
}

void host_attach(struct loop *loop, struct event_base *base)
{
    struct host *host = xcalloc(1, sizeof(*host));

    assert(loop->host == NULL);
    host->in_loop = (struct loop_host){poll_sockets, host_free};
    host->loop = loop;
    host->is_base_borrowed = base != NULL;
    host->base = base != NULL ? base : create_event_base();
    loop->host = &host->in_loop;
}

static struct host *get_or_create_host(struct loop *loop)
{
    if (loop->host == NULL)
        host_attach(loop, NULL);
    return container_of(loop->host, struct host, in_loop);
}

struct recent_sockets *host_get_recent_sockets(struct loop *loop)
{
    return &get_or_create_host(loop)->recent_sockets;
}

struct event_base *host_get_event_base(struct loop *loop)
{
    return get_or_create_host(loop)->base;
}

/* ---- Serving in real time ---- */

/* Runs the cluster's pending work, and busy-waits for any messages between nodes that are due within a few
 * microseconds. Returns the monotonic time of the next wakeup. */
static int64_t run_pending_work(struct loop *loop)
{
    int64_t now_us = host_monotonic_us();
    int64_t wakeup_at_us = loop_run_once(loop, now_us);

    for (int i = 0; i < SPINS_MAX; i++) {
        bool is_worth_spinning = wakeup_at_us > now_us && wakeup_at_us - now_us < SPIN_US;

        if (!is_worth_spinning)
            break;
        while (now_us < wakeup_at_us)
            now_us = host_monotonic_us();
        wakeup_at_us = loop_run_once(loop, now_us);
    }
    return wakeup_at_us;
}

/* Runs the cluster's pending work, and rearms the timer for its next wakeup. */
static void on_work_timer(evutil_socket_t fd, short what, void *ctx)
{
    METER_PAUSE(METER_FREE);
    struct host *host = ctx;

    host->has_input = false;

    int64_t wakeup_at_us = run_pending_work(host->loop);
    int64_t now_us = host_monotonic_us();
    int64_t wait_us = wakeup_at_us - now_us;

    if (wait_us < 0)
        wait_us = 0;
    if (wait_us > WAIT_MAX_US)
        wait_us = WAIT_MAX_US;

    host->is_work_due = wait_us == 0;
    if (wait_us > 0 && host->wakeup != NULL)
        precise_timer_fire_by(host->wakeup, now_us + wait_us);
    else
        event_add(host->work,
                  &(struct timeval){.tv_sec = wait_us / SECOND_US, .tv_usec = wait_us % SECOND_US});
}

/* Schedules host->work for the next iteration of the event loop. Unlike event_active, this still lets the
 * program call event_base_priority_init. */
static void schedule_work(struct host *host)
{
    /* event_add would cancel an activation, so a caller in every iteration could starve the cluster. */
    if (!host->is_work_due)
        event_add(host->work, &(struct timeval){0});
    host->is_work_due = true;
}

/* ---- Starting and stopping ---- */

void host_start(struct loop *loop)
{
    struct host *host = get_or_create_host(loop);

    host->work = abort_if_null(evtimer_new(host->base, on_work_timer, host));
    schedule_work(host);
}

struct event *host_delegate(struct loop *loop, event_callback_fn serve, void *ctx)
{
    struct host *host = get_or_create_host(loop);

    host->work = abort_if_null(evtimer_new(host->base, serve, ctx));
    host->is_work_due = true; /* for good, because `serve` runs in every iteration */
    return host->work;
}

void host_run_loop(struct loop *loop)
{
    struct host *host = get_or_create_host(loop);

    loop->on_stall = failed_test_print_stall;
    host_start(loop);
    host->wakeup = precise_timer_new(host->work);
    host->runs_loop = true;
    while (!host->is_stopped) {
        event_base_loop(host->base, EVLOOP_ONCE);
        while (host->has_input)
            on_work_timer(-1, EV_TIMEOUT, host);
    }
    host->runs_loop = false;
}

void host_begin_callback(struct loop *loop)
{
    struct host *host = get_or_create_host(loop);

    if (host->work == NULL)
        return;
    loop_sync_clock(loop, host_monotonic_us());
    if (host->runs_loop)
        host->has_input = true;
    else
        event_active(host->work, EV_TIMEOUT, 0);
    host->is_work_due = true;
}

void host_begin_direct_call(struct loop *loop)
{
    loop_sync_clock(loop, host_monotonic_us());
    schedule_work(get_or_create_host(loop));
}

void host_stop(struct loop *loop)
{
    get_or_create_host(loop)->is_stopped = true;
}
