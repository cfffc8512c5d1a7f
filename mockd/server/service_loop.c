/* SPDX-License-Identifier: MIT */
#include "mockd/server/service_loop.h"

#include "mockd/server/host.h"
#include "mockd/server/virtual_net.h"

#include <event2/event.h>

/* libevent keeps these flags until the loop is entered again. */
static bool is_loop_stopped(const struct service_loop *service)
{
    struct event_base *base = host_get_event_base(service->loop);

    return event_base_got_break(base) || event_base_got_exit(base);
}

static void note_state(struct service_loop *service)
{
    service->iterations = host_count_iterations(service->loop);
    service->connects = virtual_net_count_connects(service->net);

    /* The exact answer takes a system call, which is too slow for every iteration of a running service. */
    if (is_loop_stopped(service))
        service->was_connected = virtual_net_find_oldest_open(service->net) != 0;
    else
        service->was_connected = service->connects > 0;
}

void service_loop_init(struct service_loop *service, struct loop *loop, struct virtual_net *net)
{
    *service = (struct service_loop){.loop = loop, .net = net};
    if (is_loop_stopped(service))
        service->iterations = UINT64_MAX;
}

static bool is_service_replaced(const struct service_loop *service)
{
    uint64_t oldest = virtual_net_find_oldest_open(service->net);

    return oldest != 0 ? oldest > service->connects : service->was_connected;
}

bool service_loop_has_ended(const struct service_loop *service)
{
    /* A test that runs the loop itself also stops it, as with event_base_loopexit for a time limit. */
    bool has_test_run_loop = service->iterations != host_count_iterations(service->loop);

    return !has_test_run_loop && is_loop_stopped(service) && !is_service_replaced(service);
}

bool service_loop_run_once(struct service_loop *service, int64_t limit_us)
{
    if (service_loop_has_ended(service)) {
        virtual_net_run_once(service->net, limit_us);
    } else {
        /* A callback may stop the loop and then call us, which libevent must get the chance to refuse. */
        service->iterations = UINT64_MAX;
        if (event_base_loop(host_get_event_base(service->loop), EVLOOP_ONCE) < 0)
            return false;
    }

    note_state(service);
    return true;
}

void service_loop_run_program(struct service_loop *service, void (*run)(void *ctx), void *ctx)
{
    uint64_t iterations = host_count_iterations(service->loop);

    run(ctx);
    if (host_count_iterations(service->loop) != iterations)
        note_state(service);
}
