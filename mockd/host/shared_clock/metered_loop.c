/* SPDX-License-Identifier: MIT */
#include "mockd/host/shared_clock/metered_loop.h"

#include "mockd/base/bytes.h"
#include "mockd/base/time_units.h"
#include "mockd/host/net/meter.h"
#include "mockd/host/os/host_time.h"
#include "mockd/host/shared_clock/event_peek.h"
#include "mockd/host/shared_clock/virtual_net.h"
#include "mockd/host/shared_clock/virtual_time.h"

#include <event2/event.h>
#include <poll.h>

/* A test that runs the event loop itself may be watching the cluster, without any event of its own. */
#define AWAIT_MAX_US MINUTE_US

/* True while metered_loop_run_once runs the event loop, whose caller then needs every iteration to return. */
static thread_local bool is_in_run_once;

static bool is_edge_triggered(const struct event *event, void *ctx)
{
    return (event_get_events(event) & EV_ET) != 0;
}

static int add_descriptor(const struct event_base *base, const struct event *event, void *entries)
{
    struct pollfd entry = {.fd = event_get_fd(event)};
    short kinds = event_get_events(event);

    if ((kinds & EV_READ) != 0)
        entry.events |= POLLIN;
    if ((kinds & EV_WRITE) != 0)
        entry.events |= POLLOUT;
    if ((kinds & EV_CLOSED) != 0)
        entry.events |= POLLRDHUP;

    if (entry.events != 0) /* otherwise, the event is a timer or a signal */
        buffer_add(entries, &entry, sizeof(entry));
    return 0;
}

/* poll cannot tell whether an edge-triggered event will fire. */
static bool is_predictable(struct event_base *base)
{
    return !event_peek_has_descriptor(base, is_edge_triggered, NULL);
}

static bool is_any_descriptor_ready(struct event_base *base)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer buffer = {0};

    event_base_foreach_event(base, add_descriptor, &buffer);

    struct pollfd *entries = (struct pollfd *)buffer.data;
    size_t count = buffer.size / sizeof(*entries);

    poll(entries, count, 0);
    for (size_t i = 0; i < count; i++) {
        if ((entries[i].revents & ~POLLNVAL) != 0) /* epoll forgets a descriptor that has been closed */
            return true;
    }
    return false;
}

/* Returns true if an iteration of the event loop would run a callback. */
static bool has_work(struct event_base *base)
{
    if (event_base_get_num_events(base, EVENT_BASE_COUNT_ACTIVE) > 0)
        return true;
    return event_peek_next_timer_us(base) <= host_monotonic_us() || is_any_descriptor_ready(base);
}

/* Runs the cluster once, skipping ahead if the program is idle. Returns true if the program has work. */
static bool run_cluster(struct event_base *base, struct virtual_net *net, int64_t limit_us)
{
    /* The nodes' sockets are in the event base too, so serve them before asking what is ready. */
    if (virtual_net_run_once(net, host_monotonic_us()))
        return has_work(base);

    virtual_net_prepare_to_skip(net);
    if (has_work(base))
        return true;

    int64_t timer_at_us = event_peek_next_timer_us(base);

    virtual_net_run_once(net, timer_at_us < limit_us ? timer_at_us : limit_us);
    return has_work(base);
}

bool metered_loop_iterate(struct event_base *base)
{
    METER_RESUME();

    return event_base_loop(base, EVLOOP_ONCE) >= 0;
}

bool metered_loop_run_once(struct virtual_time *time, struct virtual_net *net, int64_t limit_us)
{
    struct event_base *base = time->base;

    if (!meter_is_enabled())
        return metered_loop_iterate(base);

    /* Only an iteration clears these flags, which would otherwise look like the end of the program. */
    bool must_iterate = event_base_got_break(base) || event_base_got_exit(base) || !is_predictable(base);
    bool ok = true;

    if (!must_iterate) {
        event_del(time->iteration);
        must_iterate = run_cluster(base, net, limit_us);
    }
    if (must_iterate) {
        is_in_run_once = true;
        ok = metered_loop_iterate(base);
        is_in_run_once = false;
    }
    virtual_time_schedule_iteration(time);
    return ok;
}

bool metered_loop_await_program(struct virtual_time *time, struct virtual_net *net)
{
    struct event_base *base = time->base;

    if (!meter_is_enabled())
        return false;

    /* libevent does not reveal EVLOOP_NONBLOCK, but a program that uses it does its waiting elsewhere. */
    if (time->may_be_polling) {
        time->may_be_polling = false;
        return false;
    }
    if (is_in_run_once || !is_predictable(base))
        return false;

    /* After one of its callbacks, the program may have more to do outside the event loop. */
    if (event_base_get_max_events(base, EVENT_BASE_COUNT_ACTIVE, true /* clear */) > 1) {
        virtual_net_run_once(net, host_monotonic_us());
        return true;
    }

    int64_t limit_us = host_monotonic_us() + AWAIT_MAX_US;
    unsigned resumes = meter_count_resumes();

    /* The count resumes if the cluster calls the program's `stop` function. */
    while (meter_count_resumes() == resumes && host_monotonic_us() < limit_us) {
        if (run_cluster(base, net, limit_us))
            break;
    }
    event_base_update_cache_time(base);
    return true;
}
