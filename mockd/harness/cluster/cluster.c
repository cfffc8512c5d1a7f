/* SPDX-License-Identifier: MIT */
/* Implements the functions in mockd.h that create, run and inspect a cluster. Steps are run by steps/step.c.
 * mockd_new and mockd_free are in os/new_cluster.c, because they perform I/O. */
#include "mockd/harness/cluster/cluster.h"

#include "mockd/base/duration.h"
#include "mockd/base/lang/passwords.h"
#include "mockd/base/time_units.h"
#include "mockd/harness/cluster/auto_clock/auto_clock.h"
#include "mockd/harness/cluster/ledger/job_index.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/cluster/node_action.h"
#include "mockd/harness/cluster/recording/recording.h"
#include "mockd/harness/conn/client_fault.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/conn/memory_conn.h"
#include "mockd/model/node/config_file.h"
#include "mockd/model/node/membership.h"
#include "mockd/model/node/message.h"
#include "mockd/model/sim/link_fault.h"

#include <assert.h>
#include <ctype.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    LINK_DELAY_US = 1000,
    LOOPBACK_DELAY_US = 20, /* typical latency between two local processes */
    BASE_PORT = 7711,
};

#define HOST "127.0.0.1"

static void set_default_link_delay(struct mockd_options *options, bool is_served)
{
    if (!is_served)
        options->link_delay_us = LINK_DELAY_US;
    else if (options->clock != MOCKD_CLOCK_MANUAL) /* on that clock, a delay would never elapse */
        options->internal_latency_clock = options->clock;
}

/* Returns a copy of `params`, which may be NULL, with defaults in place of the zero fields. `is_served` is
 * true if clients reach the cluster through its ports. */
static struct mockd_options apply_default_options(const struct mockd_options *params, bool is_served)
{
    struct mockd_options options = params != NULL ? *params : (struct mockd_options){0};

    if (options.nodes == 0)
        options.nodes = 1;
    if (options.seed == 0)
        options.seed = CLUSTER_DEFAULT_SEED;
    if (options.clock == MOCKD_CLOCK_DEFAULT)
        options.clock = MOCKD_CLOCK_WALL;
    if (options.base_port == 0)
        options.base_port = BASE_PORT;

    /* Since 0 selects the default delay, a negative value is the way to ask for none. */
    if (options.link_delay_us == 0 && options.internal_latency_clock == MOCKD_CLOCK_DEFAULT)
        set_default_link_delay(&options, is_served);
    else if (options.link_delay_us < 0)
        options.link_delay_us = 0;
    return options;
}

static_assert(CLUSTER_NODES_MAX == 1000, "update the limit in the error message below");
static_assert(DURATION_MAX_US == 36500 * DAY_US, "update the limit in the error messages below");

const char *mockd_options_error(const struct mockd_options *params)
{
    struct mockd_options options = apply_default_options(params, false);

    if (options.nodes < 1 || options.nodes > CLUSTER_NODES_MAX)
        return "a cluster must have 1 to 1000 nodes";
    if (options.base_port < 1 || options.base_port > UINT16_MAX - options.nodes + 1)
        return "all node ports must be between 1 and 65535";
    if (options.link_delay_us > DURATION_MAX_US)
        return "link_delay_us must not exceed 36500 days";
    if (options.handler_timeout_us > DURATION_MAX_US)
        return "handler_timeout_us must not exceed 36500 days";
    if (options.idle_timeout_us > DURATION_MAX_US)
        return "idle_timeout_us must not exceed 36500 days";
    if (options.config != NULL && !config_lines_are_valid(bytes_of(options.config)))
        return "invalid or unsupported line in config; expected NAME VALUE as for CONFIG SET "
               "(docs/reference/differences.md lists what mockd does not support)";
    return NULL;
}

struct node *cluster_next_running_node(const struct mockd *cluster, const struct node *node)
{
    int i = node != NULL ? node->self->address.bus_index + 1 : 0;

    assert(node == NULL || cluster->processes[i - 1].node == node);
    while (i < cluster->process_count && cluster->processes[i].node == NULL)
        i++;
    return i < cluster->process_count ? cluster->processes[i].node : NULL;
}

bool cluster_is_fault_free_since(const struct mockd *cluster, int64_t since_us)
{
    for (int i = 0; i < cluster->process_count; i++) {
        if (node_was_disrupted_since(&cluster->processes[i], since_us))
            return false;
    }
    return link_faults_are_inactive_since(cluster->link_faults, since_us);
}

/* `disks` has one entry per node, or is NULL to keep the files in memory. */
static void start_processes(struct mockd *cluster, struct disk *disks)
{
    cluster->processes = xcalloc((size_t)cluster->options.nodes, sizeof(cluster->processes[0]));
    for (int i = 0; i < cluster->options.nodes; i++) {
        process_init(&cluster->processes[i], cluster, i, disks != NULL ? &disks[i] : NULL);
        cluster->process_count++;
    }
    cluster->options.config = NULL; /* the string is borrowed, and the nodes have copied it */
}

/* Real nodes find each other in nodes.conf, and exchange their first heartbeats before any time passes. */
static void start_real_nodes(struct mockd *cluster)
{
    struct bus *bus = cluster->bus;
    int64_t delay_us = bus->delay_us;

    /* A node connects as soon as it starts, so those that start later must already be listening. */
    for (int i = 0; i < cluster->options.nodes; i++)
        bus_attach(bus, i, real_engine.deliver, NULL);

    bus->delay_us = 0;
    start_processes(cluster, NULL);
    while (clock_fire_due_timers(cluster->clock) > 0)
        continue;
    bus->delay_us = delay_us;
}

/* Starts the nodes and, unless options.no_join is set, joins them into a cluster. */
static void start_nodes(struct mockd *cluster, struct disk *disks)
{
    if (cluster_is_real(cluster)) {
        start_real_nodes(cluster);
        return;
    }

    start_processes(cluster, disks);
    if (cluster->options.no_join)
        return;
    FOR_EACH_NODE_UP (node, cluster) {
        FOR_EACH_NODE_UP (other, cluster) {
            if (other != node)
                membership_join(node, other);
        }
        membership_refresh(node);
    }
}

/* Makes the other nodes lag behind, as real ones do, without slowing down each replicated ADDJOB. */
static void set_live_link_delay(struct bus *bus, enum mockd_clock clock)
{
    bus->delay_us = LINK_DELAY_US;
    bus->urgent_kinds = 1u << MSG_REPLJOB | 1u << MSG_GOTJOB;

    /* The automatic clock would round any delay up to 1 ms. */
    bus->urgent_delay_us = clock == MOCKD_CLOCK_WALL ? LOOPBACK_DELAY_US : 0;
}

static void init_bus(struct mockd *cluster, const struct cluster_options *params)
{
    cluster->bus =
        bus_new(cluster->clock, cluster->options.nodes, cluster->options.link_delay_us, params->transport);
    if (cluster->options.internal_latency_clock != MOCKD_CLOCK_DEFAULT)
        set_live_link_delay(cluster->bus, cluster->options.internal_latency_clock);
    cluster->bus->is_alias = params->is_local_host;
    cluster->bus->alias_ctx = params->local_host_ctx;
    cluster->bus->log = &cluster->log;

    /* Assign all addresses before starting any node, because a nodes.conf file may refer to any of them. */
    for (int i = 0; i < cluster->options.nodes; i++) {
        cluster->bus->nodes[i].host = cluster->host;
        cluster->bus->nodes[i].port =
            params->ports != NULL ? params->ports[i] : cluster->options.base_port + i;
    }
}

#ifndef NDEBUG
/* Checks the invariants of all nodes. Nodes with many jobs are checked less often to keep tests fast. */
static void check_all_node_invariants(void *ctx)
{
    struct mockd *cluster = ctx;

    cluster->instants++;
    FOR_EACH_NODE_UP (node, cluster) {
        size_t check_interval = 1 + node->jobs.count / 32;

        if (cluster->instants % check_interval == 0)
            node->engine->check_invariants(node);
    }
}
#endif

static void init_loop(struct mockd *cluster, const struct cluster_options *params)
{
    cluster->is_loop_borrowed = params->loop != NULL;
    cluster->loop = params->loop != NULL ? params->loop : loop_new();
    loop_restart(cluster->loop, cluster->clock, cluster->client_faults);
#ifndef NDEBUG
    cluster->loop->on_instant = check_all_node_invariants;
    cluster->loop->instant_ctx = cluster;
#endif
    cluster->loop->bus = cluster->bus;
    cluster->loop->services = &cluster->services;
    cluster->loop->real_us = params->time.real_us;
}

/* Creates the cluster's clock. It starts on a whole second so that a replay behaves identically, because
 * Disque truncates some timestamps to seconds. If jobs will be loaded from disk, it starts at the exact time
 * instead, so that they are not requeued early. */
static struct clock *create_cluster_clock(const struct real_time *time, const struct disk *disks, int count)
{
    bool follows_real_time = time->speed > 0;
    int64_t now_us = time->unix_time_us != 0 ? time->unix_time_us : MOCKD_EPOCH_US;
    int64_t start_us = now_us - now_us % SECOND_US;
    struct clock *clock;

    if (disks != NULL) {
        for (int i = 0; i < count; i++) {
            if (disk_get_contents(&disks[i], DISK_JOBS).size > 0)
                start_us = now_us;
        }
    }

    clock = clock_new(start_us);
    if (follows_real_time)
        clock_follow_real_time(clock, now_us, time->real_us, time->speed);
    clock->is_exact = time->is_exact;
    return clock;
}

void mockd_internal_set_on_event(struct mockd *cluster, void (*on_event)(void *ctx, const char *line),
                                 void *ctx)
{
    cluster->log.on_event = on_event;
    cluster->log.ctx = ctx;
}

const struct vars *mockd_passwords(const struct mockd *cluster)
{
    return &cluster->log.passwords;
}

static void add_configured_passwords(struct log *log, struct bytes config)
{
    while (config.size > 0) {
        [[gnu::cleanup(directive_fini)]] struct directive line;

        directive_parse(&line, bytes_next_token(&config, '\n'));
        if (line.joined.size > 0 && config_find(bytes_of(line.name)) == CONFIG_REQUIREPASS)
            password_add(&log->passwords, line.joined);
    }
}

/* Sets up the event log and writes its first event, which gives the number of nodes. */
static void init_log(struct mockd *cluster, const struct cluster_options *params)
{
    const struct mockd_options *options = &cluster->options;
    [[gnu::cleanup(buffer_fini)]] struct buffer description = {0};

    cluster->log = (struct log){.clock = cluster->clock,
                                .is_enabled = options->keep_log || options->on_event != NULL,
                                .on_event = options->on_event,
                                .ctx = options->event_ctx,
                                .ports = params->options.base_port == 0 ? params->ports : NULL,
                                .port_count = options->nodes,
                                .half_size_max = LOG_HALF_SIZE_MAX};

    /* The cluster's own password gets the first placeholder, as in a recording. */
    if (params->options.config != NULL)
        add_configured_passwords(&cluster->log, bytes_of(params->options.config));

    /* Only the first event is part of every excerpt, so it also has to name the real server. */
    buffer_printf(&description, "%d", options->nodes);
    if (cluster_is_real(cluster))
        buffer_printf(&description, " on real %s", mockd_real_version(cluster));
    log_event(&cluster->log, EVENT_NOTE, .word = "cluster", .text = description.data);
}

void cluster_init(struct mockd *cluster, const struct cluster_options *params)
{
    const struct mockd_options *options = &cluster->options;
    bool is_served = params->loop != NULL;
    bool has_auto_clock = is_served && params->options.clock == MOCKD_CLOCK_AUTO;

    /* Skip validation for disque-server, which supports options that CONFIG SET rejects. */
    assert(params->config_overrides != NULL || mockd_options_error(&params->options) == NULL);

    /* A cluster that replaces another in the same struct keeps its announced addresses. */
    *cluster = (struct mockd){.options = apply_default_options(&params->options, is_served),
                              .config_overrides = params->config_overrides,
                              .pid = params->pid,
                              .salt = params->salt,
                              .announced = cluster->announced,
                              .announced_count = cluster->announced_count};
    cluster->real = (struct real_settings){params->real_host, options->seed, !options->no_join};
    while (cluster->announced_count < (size_t)options->nodes) {
        cluster->announced = array_grow(cluster->announced, cluster->announced_count, sizeof(struct address));
        cluster->announced[cluster->announced_count++] = (struct address){0};
    }
    snprintf(cluster->host, sizeof(cluster->host), "%s", params->host != NULL ? params->host : HOST);
    list_init(&cluster->deferred_steps);
    list_init(&cluster->background_clients);
    list_init(&cluster->producers);
    list_init(&cluster->counted_consumers);
    list_init(&cluster->unconfirmed_producers);
    services_init(&cluster->services, &cluster->log);

    cluster->clock = create_cluster_clock(&params->time, params->disks, options->nodes);
    init_log(cluster, params);
    init_bus(cluster, params);

    cluster->activities.log = &cluster->log;
    list_init(&cluster->activities.entries);
    cluster->link_faults = link_faults_new(cluster->bus, options->seed, &cluster->activities);
    cluster->client_faults = client_faults_new(options->seed, &cluster->activities, cluster);
    init_loop(cluster, params);

    /* The nodes report to the ledger and the automatic clock, whereas the recording needs running nodes. */
    if (!params->is_plain_server || log_is_enabled(&cluster->log) || has_auto_clock)
        cluster->ledger = ledger_new(cluster);
    if (params->has_web_ui)
        cluster->ledger->job_index = job_index_new(cluster->ledger);
    if (has_auto_clock)
        cluster->auto_clock = auto_clock_new(cluster);
    start_nodes(cluster, params->disks);
    if (!params->is_plain_server)
        cluster->recording = recording_new(cluster, params->options.config);
    cluster->loop->observer = cluster->recording != NULL ? &cluster->recording->observer : NULL;
}

struct mockd *cluster_new(const struct cluster_options *params)
{
    struct mockd *cluster = xcalloc(1, sizeof(*cluster));

    cluster_init(cluster, params);
    return cluster;
}

void cluster_fini(struct mockd *cluster)
{
    ledger_free(cluster->ledger);
    cluster->ledger = NULL; /* the jobs that are freed below need no record */

    auto_clock_free(cluster->auto_clock);
    cluster->auto_clock = NULL;
    LIST_FOR_EACH_SAFE (struct deferred_step, step, &cluster->deferred_steps, in_list)
        step->free(step);
    activity_list_stop_all(&cluster->activities);

    /* Free the clients before the nodes, because blocked clients refer to the nodes' jobs. */
    if (cluster->is_loop_borrowed)
        loop_restart(cluster->loop, NULL, NULL);
    else
        loop_free(cluster->loop);

    cluster->bus->is_shutting_down = true;
    for (int i = 0; i < cluster->process_count; i++)
        process_fini(&cluster->processes[i]);

    recording_free(cluster->recording);
    services_fini(&cluster->services);
    free(cluster->client_faults);
    link_faults_free(cluster->link_faults);
    activity_list_fini(&cluster->activities);
    bus_free(cluster->bus);
    free(cluster->processes); /* undelivered messages report to the process that sent them */

    LIST_FOR_EACH_SAFE (struct unconfirmed_producer, producer, &cluster->unconfirmed_producers, in_list) {
        buffer_fini(&producer->text);
        buffer_fini(&producer->queue);
        buffer_fini(&producer->last_error);
        free(producer);
    }
    clock_free(cluster->clock);
    log_fini(&cluster->log);
    buffer_fini(&cluster->failed_step);
    buffer_fini(&cluster->failed_step_reason);
    buffer_fini(&cluster->crash_error);
    buffer_fini(&cluster->event_lines);
}

const char *mockd_unfinished(const struct mockd *cluster, const char **reason)
{
    const struct activity *entry = activity_find_oldest_unfinished(&cluster->activities);

    if (cluster->failed_step.size > 0) {
        if (reason != NULL)
            *reason = cluster->failed_step_reason.data;
        return cluster->failed_step.data;
    }

    if (cluster->services.misuse.size > 0) {
        if (reason != NULL)
            *reason = cluster->services.misuse_reason.data;
        return cluster->services.misuse.data;
    }

    if (entry != NULL) {
        if (reason != NULL)
            *reason = entry->unfinished;
        return entry->text;
    }

    LIST_FOR_EACH (const struct deferred_step, step, &cluster->deferred_steps, in_list) {
        if (step->text == NULL)
            continue;
        if (reason != NULL)
            *reason = "the step was scheduled with `after` and has not run yet";
        return step->text;
    }

    /* Only the end of the test can tell, because a test of recovery adds its first job after `settle`. */
    if (cluster->has_chaos_met_idle_worker && list_is_empty(&cluster->ledger->queues)) {
        if (reason != NULL)
            *reason = "a worker asked for a job, but none was ever added; start the load before `chaos`";
        return "chaos";
    }
    return NULL;
}

const char *mockd_crash_error(const struct mockd *cluster)
{
    return cluster->crash_error.size > 0 ? cluster->crash_error.data : NULL;
}

void mockd_clear_crash_error(struct mockd *cluster)
{
    buffer_fini(&cluster->crash_error);
}

void cluster_free(struct mockd *cluster)
{
    cluster_fini(cluster);
    free(cluster->announced);
    free(cluster);
}

const char *mockd_real_version(const struct mockd *cluster)
{
    return cluster_is_real(cluster) ? cluster->real.host->version : NULL;
}

int mockd_node_count(const struct mockd *cluster)
{
    return cluster->process_count;
}

const char *mockd_node_name(const struct mockd *cluster, int index)
{
    return cluster_has_node(cluster, index) ? bus_node_name(cluster->bus, index) : NULL;
}

const char *mockd_node_id(const struct mockd *cluster, int index)
{
    return cluster_has_node(cluster, index) ? process_get_node_id(&cluster->processes[index])->text : NULL;
}

const char *mockd_node_host(const struct mockd *cluster, int index)
{
    return cluster_has_node(cluster, index) ? cluster->bus->nodes[index].host : NULL;
}

int mockd_node_port(const struct mockd *cluster, int index)
{
    return cluster_has_node(cluster, index) ? cluster->bus->nodes[index].port : -1;
}

bool mockd_node_is_up(const struct mockd *cluster, int index)
{
    return cluster_has_node(cluster, index) && cluster->processes[index].node != NULL;
}

int mockd_node_index(const struct mockd *cluster, const char *name)
{
    struct bytes node = {name, strcspn(name, ".")}; /* strip the connection name */
    char address[HOST_SIZE + 8];

    for (int i = 0; i < cluster->process_count; i++) {
        snprintf(address, sizeof(address), "%s:%d", cluster->bus->nodes[i].host, cluster->bus->nodes[i].port);
        if (strcmp(name, address) == 0 || bytes_equal(node, bytes_of(bus_node_name(cluster->bus, i))))
            return i;
    }
    return -1;
}

int64_t mockd_now_us(const struct mockd *cluster)
{
    return clock_now_us(cluster->clock);
}

int mockd_run_until(struct mockd *cluster, int64_t deadline_us, bool (*done)(void *ctx), void *ctx)
{
    return cluster->log.in_callback ? MOCKD_INVALID : loop_run(cluster->loop, deadline_us, done, ctx);
}

int mockd_advance(struct mockd *cluster, int64_t duration_us)
{
    int64_t deadline_us;

    if (duration_us < 0 || ckd_add(&deadline_us, clock_now_us(cluster->clock), duration_us))
        return MOCKD_INVALID;
    return mockd_run_until(cluster, deadline_us, NULL, NULL);
}

const char *cluster_conn_name(const char *name)
{
    const char *dot = strchr(name, '.');

    /* A leading digit starts an address such as 127.0.0.1:7711, whose dots separate no connection name. */
    if (dot == NULL || isdigit((unsigned char)name[0]))
        return "";
    return dot + 1;
}

struct mockd_conn *mockd_connect(struct mockd *cluster, const char *name)
{
    if (cluster->log.in_callback)
        return NULL;

    int index = mockd_node_index(cluster, name);

    if (index < 0)
        return NULL;

    const char *conn_name = cluster_conn_name(name);

    if (process_ignores_client(&cluster->processes[index], session_is_helper_name(conn_name)))
        return memory_conn_open_unanswered(cluster->loop);

    struct mockd_conn *conn = process_open_connection(&cluster->processes[index], conn_name);

    if (conn != NULL)
        memory_conn_report_open(conn);
    return conn;
}

void mockd_record_refused(struct mockd *cluster, const char *name, const void *data, size_t size)
{
    struct bytes request = {data, size};
    int node = mockd_node_index(cluster, name);

    if (node < 0)
        return;

    if (log_is_enabled(&cluster->log)) {
        session_log_unread(&cluster->log, bus_node_name(cluster->bus, node), name, true /* is_refused */,
                           request);
    }
    recording_add_refused_request(cluster->recording, node, cluster_conn_name(name), request);
}

void mockd_replay_recording(struct mockd *cluster)
{
    cluster->replays_recording = true;
}
