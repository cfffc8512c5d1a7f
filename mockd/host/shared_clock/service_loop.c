/* SPDX-License-Identifier: MIT */
#include "mockd/host/shared_clock/service_loop.h"

#include "mockd/harness/conn/loop.h"
#include "mockd/host/net/host.h"
#include "mockd/host/net/meter.h"
#include "mockd/host/os/host_time.h"
#include "mockd/host/shared_clock/event_peek.h"
#include "mockd/host/shared_clock/metered_loop.h"
#include "mockd/host/shared_clock/virtual_net.h"
#include "mockd/host/shared_clock/virtual_time.h"
#include "mockd/model/sim/log.h"

#include <event2/event.h>

/* ---- The cluster's event ---- */

/* Limits the time for which a signal or another thread's event has to wait. */
enum { IDLE_TIMERS_MAX = 1000 };

static void skip_to_earlier(struct virtual_time *time, int64_t cluster_at_us, int64_t program_at_us)
{
    virtual_time_skip(time, cluster_at_us < program_at_us ? cluster_at_us : program_at_us);
    event_base_update_cache_time(time->base);
}

/* Do not cache this, because a step or mockd_send can give the cluster work between iterations. */
static bool is_cluster_busy(const struct virtual_time *time)
{
    return loop_next_wakeup_us(time->loop) <= host_monotonic_us();
}

/* Runs the cluster once. Returns true if that has left it idle, and cannot have given the program work. */
static bool run_cluster_unnoticed(const struct service_loop *service)
{
    const struct loop *loop = service->time->loop;
    uint64_t outputs = loop->outputs;
    uint64_t events = service->log->count; /* each may be passed to the program's on_event */

    virtual_time_run_cluster(service->time);
    if (loop->outputs != outputs || service->log->count != events)
        return false;
    return loop_next_wakeup_us(loop) > loop->real_us;
}

/* Does what the following iterations would do for as long as the program stays idle, but without libevent and
 * its system calls. They alternate between a skip and a second run at the same time, in which a waiting step
 * finds that it need not poll. */
static void run_idle_timers(const struct service_loop *service)
{
    struct virtual_time *time = service->time;
    int64_t program_at_us = event_peek_next_timer_us(time->base);

    for (int i = 0; i < IDLE_TIMERS_MAX; i++) {
        time->is_flushed = true;
        if (!run_cluster_unnoticed(service))
            return;

        skip_to_earlier(time, loop_next_work_us(time->loop), program_at_us);
        if (!run_cluster_unnoticed(service) || time->loop->real_us >= program_at_us)
            return;
    }
}

/* Runs the cluster. First advances the virtual clock if the program is idle, meaning that the cluster's event
 * was the only active one since its last run. */
static void advance_and_run_cluster(const struct service_loop *service)
{
    struct virtual_time *time = service->time;
    int max_active = event_base_get_max_events(time->base, EVENT_BASE_COUNT_ACTIVE, true /* clear */);
    int active = event_base_get_num_events(time->base, EVENT_BASE_COUNT_ACTIVE);
    bool is_program_busy = max_active > 1 || active > 0;

    if (is_program_busy || is_cluster_busy(time)) {
        virtual_time_count_busy(time);
    } else if (time->is_flushed) {
        skip_to_earlier(time, loop_next_wakeup_us(time->loop), event_peek_next_timer_us(time->base));
    } else {
        /* Children and packets in transit may yet wake the program, which takes one more iteration. */
        bool may_wake = virtual_net_prepare_to_skip(service->net);

        if (!may_wake && service->waits_for_work) {
            run_idle_timers(service);
            return;
        }
    }
    virtual_time_run_cluster(time);
}

static void on_iteration(evutil_socket_t fd, short what, void *ctx)
{
    METER_PAUSE(METER_FREE);
    struct service_loop *service = ctx;
    struct virtual_time *time = service->time;

    service->iterations++;
    if (!metered_loop_await_program(time, service->net))
        advance_and_run_cluster(service);

    /* A step may have activated an event of the program from on_event. That event runs later in this
     * iteration, and advance_and_run_cluster does not notice it if it is the only one. */
    if (event_base_get_num_events(time->base, EVENT_BASE_COUNT_ACTIVE) > 0)
        time->loop->activity++;
    virtual_time_schedule_iteration(time);
}

/* ---- The service ---- */

/* libevent keeps these flags until the loop is entered again. */
static bool is_loop_stopped(struct event_base *base)
{
    return event_base_got_break(base) || event_base_got_exit(base);
}

void service_loop_start(struct service_loop *service, struct virtual_time *time, struct virtual_net *net,
                        const struct log *log)
{
    *service = (struct service_loop){
        .time = time, .net = net, .log = log, .is_stop_obsolete = is_loop_stopped(time->base)};
    time->iteration = host_delegate(time->loop, on_iteration, service);
    virtual_time_schedule_iteration(time);
}

bool service_loop_has_ended(const struct service_loop *service)
{
    struct event_base *base = service->time->base;

    /* A callback may stop the loop and then call us, which libevent must get the chance to refuse. */
    if (service->is_running)
        return false;

    /* The test has run the loop itself, so event_base_loopexit was its time limit. */
    if (service->iterations != service->service_iterations)
        return event_base_got_break(base);

    return is_loop_stopped(base) && !service->is_stop_obsolete;
}

/* Records that the loop has just run the service's events. If it was stopped, the service has quit. */
static void note_service_has_run(struct service_loop *service)
{
    service->service_iterations = service->iterations;
    service->is_stop_obsolete = false;
}

bool service_loop_run_once(struct service_loop *service, int64_t limit_us)
{
    if (service_loop_has_ended(service)) {
        virtual_net_run_once(service->net, limit_us);
        return true;
    }

    service->is_running = true;
    if (!metered_loop_run_once(service->time, service->net, limit_us))
        return false;
    service->is_running = false;

    note_service_has_run(service);
    return true;
}

bool service_loop_run_until_work(struct service_loop *service, int64_t limit_us)
{
    service->waits_for_work = true;

    bool has_run = service_loop_run_once(service, limit_us);

    service->waits_for_work = false;
    return has_run;
}

void service_loop_run_program(struct service_loop *service, void (*run)(void *ctx), void *ctx)
{
    uint64_t iterations = service->iterations;

    meter_call_program(run, ctx);
    if (service->iterations != iterations)
        note_service_has_run(service);
}
