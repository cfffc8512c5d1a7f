/* SPDX-License-Identifier: MIT */
#include "mockd/shared_clock/service_loop.h"

#include "mockd/server/host.h"
#include "mockd/server/meter.h"
#include "mockd/shared_clock/metered_loop.h"
#include "mockd/shared_clock/virtual_net.h"

#include <event2/event.h>
#include <event2/event_struct.h>

/* ---- New events ---- */

/* An address cannot identify an event, because a new service may get the memory of the old one. Instead, we
 * use ev_res, which holds the reason why an event last fired. libevent clears it only when it initializes the
 * event, and ignores it unless the event is active. */
static int is_new_event(const struct event_base *base, const struct event *event, void *ctx)
{
    return event->ev_res == 0;
}

void service_loop_ignore_event(struct event *event)
{
    bool is_active = (event->ev_evcallback.evcb_flags & EVLIST_ACTIVE) != 0;

    if (!is_active)
        event->ev_res = EV_TIMEOUT;
}

/* Ignores every event if `fd` is NULL. */
static int ignore_matching_event(const struct event_base *base, const struct event *event, void *fd)
{
    if (fd == NULL || event->ev_fd == *(const int *)fd)
        service_loop_ignore_event((struct event *)event);
    return 0;
}

void service_loop_ignore_descriptor(struct event_base *base, int fd)
{
    event_base_foreach_event(base, ignore_matching_event, &fd);
}

static void ignore_pending_events(const struct service_loop *service)
{
    event_base_foreach_event(host_get_event_base(service->loop), ignore_matching_event, NULL);
}

/* event_base_loopexit without a delay sets no flag, but activates a timer that does so when the loop runs. */
static int may_be_pending_exit(const struct event_base *base, const struct event *event, void *loop)
{
    bool is_active = (event->ev_evcallback.evcb_flags & EVLIST_ACTIVE) != 0;
    bool is_expired_timer = is_active && event->ev_fd < 0 && event->ev_res == EV_TIMEOUT;

    return is_expired_timer && !host_owns_event(loop, event);
}

static int count_known_event(const struct event_base *base, const struct event *event, void *count)
{
    bool is_active = (event->ev_evcallback.evcb_flags & EVLIST_ACTIVE) != 0;

    if (!is_active && !is_new_event(base, event, NULL))
        *(size_t *)count += 1;
    return 0;
}

/* Returns the number of pending events that are not new. */
static size_t count_known_events(struct event_base *base)
{
    size_t count = 0;

    event_base_foreach_event(base, count_known_event, &count);
    return count;
}

/* Notices if the test has called event_base_loopexit, freed the service and started a new one. A new event
 * alone proves nothing, because a service may add one as it exits. */
static void check_pending_exit(struct service_loop *service)
{
    struct event_base *base = host_get_event_base(service->loop);

    if (service->is_running) /* the caller is the service, not the test */
        return;

    bool has_active_event = event_base_get_num_events(base, EVENT_BASE_COUNT_ACTIVE) > 0;

    if (!has_active_event || event_base_foreach_event(base, may_be_pending_exit, service->loop) == 0) {
        service->has_freed_events = false;
        service->is_exit_obsolete = false;
        return;
    }

    if (count_known_events(base) < service->known_events)
        service->has_freed_events = true;
    if (service->has_freed_events && event_base_foreach_event(base, is_new_event, NULL) != 0)
        service->is_exit_obsolete = true;
}

/* ---- Running ---- */

/* libevent keeps these flags until the loop is entered again. */
static bool is_loop_stopped(const struct service_loop *service)
{
    struct event_base *base = host_get_event_base(service->loop);

    return event_base_got_break(base) || event_base_got_exit(base);
}

void service_loop_init(struct service_loop *service, struct loop *loop, struct virtual_net *net)
{
    *service = (struct service_loop){.loop = loop, .net = net, .position = host_get_loop_position(loop)};
    service->is_stop_obsolete = is_loop_stopped(service);
}

bool service_loop_has_ended(const struct service_loop *service)
{
    struct event_base *base = host_get_event_base(service->loop);

    /* A callback may stop the loop and then call us, which libevent must get the chance to refuse. */
    if (service->is_running || !is_loop_stopped(service))
        return false;

    /* The test has run the loop itself, so event_base_loopexit was its time limit. New events prove nothing
     * here, because the service's last callback may have added them. */
    if (service->position != host_get_loop_position(service->loop))
        return event_base_got_break(base);

    return !service->is_stop_obsolete && event_base_foreach_event(base, is_new_event, NULL) == 0;
}

/* Records that the loop has just run the service's events. If it was stopped, the service has quit. */
static void note_service_has_run(struct service_loop *service)
{
    service->position = host_get_loop_position(service->loop);
    service->is_stop_obsolete = false;
    if (is_loop_stopped(service))
        ignore_pending_events(service);
}

bool service_loop_run_once(struct service_loop *service, int64_t limit_us)
{
    struct event_base *base = host_get_event_base(service->loop);

    if (service_loop_has_ended(service)) {
        virtual_net_run_once(service->net, limit_us);
        note_service_has_run(service);
        return true;
    }

    check_pending_exit(service);
    service->is_running = true;
    if (!metered_loop_run_once(service->loop, service->net, limit_us))
        return false;
    service->is_running = false;

    note_service_has_run(service);
    service->is_stop_obsolete = service->is_exit_obsolete && !event_base_got_break(base);
    service->is_exit_obsolete = false;
    service->has_freed_events = false;
    service->known_events = 0;
    return true;
}

void service_loop_run_program(struct service_loop *service, void (*run)(void *ctx), void *ctx)
{
    uint64_t position = host_get_loop_position(service->loop);

    meter_call_program(run, ctx);
    if (host_get_loop_position(service->loop) != position)
        note_service_has_run(service);
}

void service_loop_return_to_test(struct service_loop *service)
{
    check_pending_exit(service);
    service->is_stop_obsolete = is_loop_stopped(service) && !service_loop_has_ended(service);
    service->position = host_get_loop_position(service->loop);
    ignore_pending_events(service);
    service->known_events = count_known_events(host_get_event_base(service->loop));
}
