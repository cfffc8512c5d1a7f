/* SPDX-License-Identifier: MIT */
#include "mockd/shared_clock/service_loop.h"

#include "mockd/conn/loop.h"
#include "mockd/os/host_time.h"
#include "mockd/server/host.h"
#include "mockd/server/meter.h"
#include "mockd/shared_clock/event_peek.h"
#include "mockd/shared_clock/metered_loop.h"
#include "mockd/shared_clock/virtual_net.h"
#include "mockd/shared_clock/virtual_time.h"

#include <event2/event.h>

/* ---- The cluster's event ---- */

/* Advances the virtual clock to the next timer if the program is idle, meaning that the cluster's event was
 * the only active one since its last run. */
static void advance_clock(struct service_loop *service)
{
    struct virtual_time *time = service->time;
    int max_active = event_base_get_max_events(time->base, EVENT_BASE_COUNT_ACTIVE, true /* clear */);
    int active = event_base_get_num_events(time->base, EVENT_BASE_COUNT_ACTIVE);
    bool is_program_busy = max_active > 1 || active > 0;

    /* Do not cache this, because a step or mockd_send can give the cluster work between iterations. */
    int64_t wakeup_at_us = loop_next_wakeup_us(time->loop);

    if (is_program_busy || wakeup_at_us <= host_monotonic_us()) {
        virtual_time_count_busy(time);
        return;
    }

    /* Packets in transit may yet wake the program, so deliver them and wait for one more iteration. */
    if (!time->is_flushed) {
        virtual_net_prepare_to_skip(service->net);
        return;
    }

    int64_t next_us = event_peek_next_timer_us(time->base);

    virtual_time_skip(time, wakeup_at_us < next_us ? wakeup_at_us : next_us);
    event_base_update_cache_time(time->base);
}

static void on_iteration(evutil_socket_t fd, short what, void *ctx)
{
    METER_PAUSE(METER_FREE);
    struct service_loop *service = ctx;
    struct virtual_time *time = service->time;

    service->iterations++;
    if (!metered_loop_await_program(time, service->net)) {
        advance_clock(service);
        virtual_time_run_cluster(time);
    }

    /* A step may have activated an event of the program from on_event. That event runs later in this
     * iteration, and advance_clock does not notice it if it is the only one. */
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

void service_loop_start(struct service_loop *service, struct virtual_time *time, struct virtual_net *net)
{
    *service =
        (struct service_loop){.time = time, .net = net, .is_stop_obsolete = is_loop_stopped(time->base)};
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

void service_loop_run_program(struct service_loop *service, void (*run)(void *ctx), void *ctx)
{
    uint64_t iterations = service->iterations;

    meter_call_program(run, ctx);
    if (service->iterations != iterations)
        note_service_has_run(service);
}
