/* SPDX-License-Identifier: MIT */
/* Starts and stops a served cluster, on a dedicated thread or in the program's libevent loop. */
#include "mockd/serve.h"

#include "mockd/base/printable.h"
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/host/c_test/serve_state.h"
#include "mockd/host/net/hang_monitor.h"
#include "mockd/host/net/host.h"
#include "mockd/host/net/host_options.h"
#include "mockd/host/net/meter.h"
#include "mockd/host/shared_clock/virtual_net.h"
#include "mockd/real/host/selection.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Copies the options, applies defaults and validates the result. Returns NULL, or an error message. */
static const char *apply_options(struct mockd_server *server, const struct mockd_serve_options *options)
{
    struct mockd_options *cluster = &server->options.cluster;

    if (options != NULL)
        server->options = *options;
    if (cluster->nodes == 0)
        cluster->nodes = 1;
    if (cluster->clock == MOCKD_CLOCK_DEFAULT)
        cluster->clock = MOCKD_CLOCK_WALL;

    /* The shared clock needs the seed before the cluster applies its own defaults, and repeats its job IDs.
     */
    if (cluster->seed == 0 && server->options.set_clock != NULL)
        cluster->seed = CLUSTER_DEFAULT_SEED;
    server->listen_options = (struct listen_options){.hosts = "127.0.0.1,-::1"};

    if (server->options.speed != 0 && cluster->clock != MOCKD_CLOCK_WALL)
        return "speed requires MOCKD_CLOCK_WALL";
    if (server->options.set_clock != NULL) {
        if (server->options.base == NULL)
            return "set_clock requires base, because a separate server thread cannot share the virtual clock";
        if (cluster->clock != MOCKD_CLOCK_WALL || server->options.speed != 0)
            return "set_clock requires MOCKD_CLOCK_WALL and cannot be used with speed";
    }

    if (server->options.speed == 0)
        server->options.speed = 1;
    if (!clock_is_valid_speed(server->options.speed))
        return "speed must be from 0.001 to 1000";
    return mockd_options_error(cluster);
}

static void give_up(struct watchdog *watchdog, const char *reason)
{
    struct mockd_server *server = container_of(watchdog, struct mockd_server, watchdog);

    /* Do not leave this to the fixture's teardown, which does not run if cmocka is told to abort. */
    mockd_internal_abandon_program(server);

    /* fail_test may jump past the code that would resume the monitor. */
    hang_monitor_set_paused(&server->time.monitor, false);
    if (server->fail_test != NULL)
        server->fail_test(reason);

    mockd_server_print_failure(server, "stuck");
    text_printf(stderr, "mockd: %s\n", reason);
    abort();
}

void mockd_internal_on_stuck(struct mockd_server *server, void (*fail_test)(const char *reason))
{
    server->fail_test = fail_test;
}

/* Prepares the event loop and the clock, before anything uses them. Returns NULL, or an error message. */
static const char *attach_event_loop(struct mockd_server *server)
{
    const struct mockd_serve_options *options = &server->options;
    const char *reason = host_check_libevent();

    if (reason == NULL)
        reason = virtual_time_check_unused();
    if (reason != NULL || options->base == NULL)
        return reason;

    host_attach(server->loop, options->base);
    if (options->set_clock != NULL)
        return virtual_time_start(&server->time, server->loop, options->set_clock, options->cluster.seed);
    host_start(server->loop);
    return NULL;
}

/* Binds the ports, creates the cluster and starts serving. On failure, fills in `error` and returns false. */
static bool start_server(struct mockd_server *server, char error[NODE_PORTS_ERROR_SIZE])
{
    struct cluster_options config = {.options = server->options.cluster};
    const char *reason;
    int rc;

    server->loop = loop_new();
    reason = real_select_host(&config.options, REAL_DETACHED, &config.real_host);
    if (reason == NULL)
        reason = attach_event_loop(server);
    if (reason != NULL) {
        snprintf(error, NODE_PORTS_ERROR_SIZE, "%s", reason);
        return false;
    }

    server->listen_options.has_real_nodes = config.real_host != NULL;
    server->ports = node_ports_new(&server->listen_options, &server->options.cluster, server->loop);
    if (!node_ports_reserve(server->ports, config.options.nodes, error))
        return false;

    host_set_start_time(&config, server->options.speed);
    host_vary_job_ids(&config);
    config.time.is_exact = server->options.set_clock != NULL;
    if (server->options.set_clock != NULL)
        config.options.keep_log = true; /* for mockd_server_report */
    node_ports_configure_cluster(server->ports, &config);
    server->cluster = cluster_new(&config);
    server->watchdog =
        (struct watchdog){.cluster = server->cluster, .time = &server->time, .give_up = give_up};

    meter_begin_serving(server->cluster);
    node_ports_open(server->ports, server->cluster);
    if (server->options.set_clock != NULL) {
        server->virtual_net = virtual_net_new(server->ports, &server->watchdog);
        if (server->virtual_net == NULL) {
            snprintf(error, NODE_PORTS_ERROR_SIZE, "cannot create an epoll instance: %s", strerror(errno));
            return false;
        }

        program_loop_start(&server->program_loop, &server->time, server->virtual_net, &server->cluster->log);
        if (!server->options.cluster.no_watchdog)
            virtual_time_watch(&server->time, server->cluster);
    }
    if (server->options.base != NULL)
        return true; /* the program's event loop serves the cluster */

    rc = serve_start_thread(server);
    if (rc != 0) {
        snprintf(error, NODE_PORTS_ERROR_SIZE, "cannot start the server thread: %s", strerror(rc));
        return false;
    }
    return true;
}

struct mockd_server *serve_allocate(void)
{
    struct mockd_server *server = xcalloc(1, sizeof(*server));

    server->request_pipe[0] = -1;
    server->request_pipe[1] = -1;
    pthread_mutex_init(&server->mutex, NULL);
    pthread_cond_init(&server->changed, NULL);
    return server;
}

struct mockd_server *mockd_serve(const struct mockd_serve_options *options, char *error, size_t error_size)
{
    meter_init();
    METER_PAUSE(METER_FREE);
    struct mockd_server *server = serve_allocate();
    char start_error[NODE_PORTS_ERROR_SIZE];
    const char *reason;

    reason = apply_options(server, options);
    if (reason == NULL && !start_server(server, start_error))
        reason = start_error;

    if (reason != NULL) {
        snprintf(error, error_size, "%s", reason);
        (void)!mockd_server_free(server); /* a cast alone does not silence gcc's unused-result warning */
        return NULL;
    }
    return server;
}

static void stop_host_loop(void *loop, struct mockd *cluster)
{
    host_stop(loop);
}

int mockd_server_free(struct mockd_server *server)
{
    METER_PAUSE(METER_FREE);
    int rc;

    if (server == NULL)
        return 0;
    assert(!server->has_thread || !pthread_equal(pthread_self(), server->thread));

    bool have_services_passed = mockd_server_stop_services(server) == 0;

    serve_close_control_port(server);
    if (server->has_thread) {
        mockd_server_call(server, stop_host_loop, server->loop);
        pthread_join(server->thread, NULL);

        /* Wake any threads that are blocked on a request, so that their calls return MOCKD_RESET. */
        pthread_mutex_lock(&server->mutex);
        server->is_stopping = true;
        pthread_cond_broadcast(&server->changed);
        while (server->waiting > 0)
            pthread_cond_wait(&server->changed, &server->mutex);
        pthread_mutex_unlock(&server->mutex);
    }

    hang_monitor_stop(&server->time.monitor);
    mockd_internal_abandon_program(server);
    meter_end_serving(server->cluster);
    if (server->cluster != NULL && server->cluster->log.in_callback) {
        /* A failed assertion in on_event has interrupted a state change, so it is not safe to free the
         * cluster or its sessions. Release only what the next server needs: the ports and our event. */
        rc = MOCKD_FAILED;
        node_ports_free(server->ports);
        server->loop->host->free(server->loop->host);
    } else {
        rc = mockd_free(server->cluster);
        node_ports_free(server->ports);
        loop_free(server->loop);
    }
    virtual_time_stop(&server->time);
    virtual_net_free(server->virtual_net);
    arena_fini(&server->replies);
    free(server->attachment);
    if (server->request_pipe[0] >= 0) { /* valgrind reports close(-1) as an error */
        close(server->request_pipe[0]);
        close(server->request_pipe[1]);
    }
    pthread_cond_destroy(&server->changed);
    pthread_mutex_destroy(&server->mutex);
    free(server);
    return have_services_passed ? rc : MOCKD_FAILED;
}
