/* SPDX-License-Identifier: MIT */
/* Implements mockd_internal_limit_teardown, which is declared in serve.h. The server thread keeps the time,
 * because it is free while the test's thread is stuck, and may read the cluster for the report. */
#include "mockd/host/c_test/serve_state.h"
#include "mockd/host/net/hang_monitor.h"
#include "mockd/host/net/host.h"

#include <event2/event.h>
#include <stdio.h>
#include <stdlib.h>

/* The limit is counted in ticks, so that a pause of the whole process, as at a breakpoint, uses only one. */
enum { TICKS_MAX = 30 };

static void end_program(struct mockd_server *server)
{
    const struct teardown_limit *limit = &server->teardown_limit;

    fflush(stdout);
    if (limit->needs_report)
        failure_files_print(server->cluster, limit->test_name);
    fprintf(stderr,
            "mockd: %s FAILED, because its teardown did not return within %d seconds\n"
            "If it waits for a thread or process, make sure that it is told to stop, and that its calls have "
            "timeouts. If it only needs more time, set cluster.no_watchdog.\n",
            limit->test_name, TICKS_MAX);
    fflush(stderr);

    /* exit would run destructors beside the program's threads. */
    _Exit(EXIT_FAILURE);
}

static void on_tick(evutil_socket_t fd, short what, void *ctx)
{
    const struct timeval tick = {.tv_sec = hang_monitor_tick_ms / 1000,
                                 .tv_usec = hang_monitor_tick_ms % 1000 * 1000L};
    struct mockd_server *server = ctx;

    if (server->teardown_limit.ticks == TICKS_MAX)
        end_program(server);

    if (!server->teardown_limit.is_paused)
        server->teardown_limit.ticks++;
    event_base_once(host_get_event_base(server->loop), -1, EV_TIMEOUT, on_tick, server, &tick);
}

static void start_ticking(void *server, struct mockd *cluster)
{
    on_tick(-1, EV_TIMEOUT, server);
}

void mockd_internal_limit_teardown(struct mockd_server *server, const char *test_name, bool needs_report)
{
    if (!server->has_thread || server->options.cluster.no_watchdog)
        return;

    server->teardown_limit = (struct teardown_limit){.test_name = test_name, .needs_report = needs_report};
    mockd_server_call(server, start_ticking, server);
}
