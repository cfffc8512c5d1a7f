/* SPDX-License-Identifier: MIT */
#include "tests/simulation/faults.h"
#include "tests/simulation/network.h"

/* The period during which a fault is active. */
struct episode {
    int64_t start_ms;
    int64_t duration_ms; /* 0 if the step is never undone */
};

[[gnu::format(printf, 3, 4)]]
static void schedule_step(struct simulation *sim, struct episode episode, const char *format, ...)
{
    struct buffer step = {0};
    va_list args;

    if (episode.start_ms > 0)
        buffer_printf(&step, "after %" PRId64 "ms ", episode.start_ms);
    va_start(args, format);
    buffer_vprintf(&step, format, args);
    va_end(args);
    if (episode.duration_ms > 0)
        buffer_printf(&step, " for %" PRId64 "ms", episode.duration_ms);

    if (mockd_step(sim->lab->cluster, step.data, NULL) != 0)
        sim_fail(sim, "the cluster rejected the step \"%s\"", step.data);
    buffer_fini(&step);
}

static const char *pick_node_name(struct simulation *sim)
{
    return mockd_node_name(sim->lab->cluster, sim_pick_node(sim));
}

static void schedule_node_failure(struct simulation *sim, struct episode episode, const char *node)
{
    bool is_crash = sim->node_count > 1 && sim_chance(sim, 50);

    schedule_step(sim, episode, "%s %s", is_crash ? "crash" : "freeze", node);
}

static void schedule_outage(struct simulation *sim, struct episode episode)
{
    const char *action = sim_chance(sim, 50) ? "freeze" : "refuse";

    for (int i = 0; i < sim->node_count; i++)
        schedule_step(sim, episode, "%s %s", action, mockd_node_name(sim->lab->cluster, i));
}

static void schedule_partition(struct simulation *sim, struct episode episode)
{
    const char *isolated = pick_node_name(sim);
    struct buffer others = {0};

    for (int i = 0; i < sim->node_count; i++) {
        const char *name = mockd_node_name(sim->lab->cluster, i);

        if (strcmp(name, isolated) != 0)
            buffer_printf(&others, " %s", name);
    }
    schedule_step(sim, episode, "partition %s |%s", isolated, others.data);
    buffer_fini(&others);
}

static void schedule_connection_fault(struct simulation *sim, struct episode episode)
{
    static const struct connection_fault {
        const char *text;
        int64_t max_skipped; /* matching requests that may pass before the fault starts */
    } faults[] = {
        {"10% : close", 50},
        {"10% : reset", 50},
        {"10% : execute-then close", 50},
        {"10% : truncate 3", 50},
        {"5% : hang", 50},
        {"20% : delay 1ms..300ms", 50},
        {"on GETJOB 50% : error \"-LEAVING try another node\"", 20},
        {"on HELLO : error \"-LOADING the append-only file is being loaded\"", 8},
    };
    struct connection_fault fault = SIM_PICK(sim, faults);
    int64_t skipped = sim_between(sim, 1, fault.max_skipped);

    /* A connection fault cannot be scheduled for a later time, so it starts after a number of requests. */
    episode = (struct episode){.duration_ms = episode.start_ms + episode.duration_ms};
    schedule_step(sim, episode, "fault tested optional after %" PRId64 " always %s", skipped, fault.text);
}

static void schedule_any_fault(struct simulation *sim, struct episode episode, const char *failing_node)
{
    int64_t percentile = sim_between(sim, 0, 99);

    if (percentile < 25)
        schedule_node_failure(sim, episode, failing_node);
    else if (percentile < 40)
        schedule_outage(sim, episode);
    else if (percentile < 55 && sim->node_count > 1)
        schedule_partition(sim, episode);
    else
        schedule_connection_fault(sim, episode);
}

void faults_schedule(struct simulation *sim)
{
    static const enum fault_mode modes[] = {FAULTS_NONE, FAULTS_ONE_NODE, FAULTS_ANY};

    /* The longest duration exceeds Disque's node timeout of 15 s, so that the node is marked as failing. */
    static const int64_t max_durations_ms[] = {300, 3000, 3000, 8000, 25000};
    const char *failing_node = pick_node_name(sim);
    int64_t end_ms = 0;

    sim->fault_mode = SIM_PICK(sim, modes);
    if (sim->fault_mode == FAULTS_NONE)
        return;
    if (sim->node_count == 1)
        sim->fault_mode = FAULTS_ANY;

    for (int64_t left = sim_between(sim, 1, 4); left > 0; left--) {
        int64_t max_duration_ms = SIM_PICK(sim, max_durations_ms);
        struct episode episode;

        episode.start_ms = end_ms + sim_between(sim, 1, 2000);
        episode.duration_ms = sim_between(sim, 1, max_duration_ms);
        end_ms = episode.start_ms + episode.duration_ms;

        if (sim->fault_mode == FAULTS_ONE_NODE)
            schedule_node_failure(sim, episode, failing_node);
        else
            schedule_any_fault(sim, episode, failing_node);
    }
    sim->faults_end_at_us = end_ms * MILLISECONDS;
}

static enum host_state pick_next_state(struct simulation *sim, enum host_state state)
{
    if (state != HOST_UP)
        return HOST_UP;
    return sim_chance(sim, 60) ? HOST_DOWN : HOST_SILENT;
}

void faults_change_host(struct simulation *sim)
{
    /* Indexed by the old and the new state. */
    static const char *const steps[][HOST_SILENT + 1] = {
        [HOST_UP][HOST_DOWN] = "crash",
        [HOST_UP][HOST_SILENT] = "freeze",
        [HOST_DOWN][HOST_UP] = "restart",
        [HOST_SILENT][HOST_UP] = "thaw",
    };
    int host = (int)sim_between(sim, 0, sim->node_count + sim->proxy_count - 1);

    sim->faults_end_at_us = sim_now_us(sim);
    if (host < sim->node_count) {
        /* The delay lets the change interrupt a blocking call. */
        struct episode episode = {.start_ms = sim_between(sim, 1, 1000)};
        enum host_state old_state = sim->node_states[host];

        sim->node_states[host] = pick_next_state(sim, old_state);
        schedule_step(sim, episode, "%s %s", steps[old_state][sim->node_states[host]],
                      mockd_node_name(sim->lab->cluster, host));
        sim->faults_end_at_us += episode.start_ms * MILLISECONDS;
    } else {
        int proxy = host - sim->node_count;

        network_set_proxy_state(sim->network, proxy, pick_next_state(sim, sim->proxy_states[proxy]));
    }
}

/* ---- Immediate changes ---- */

void faults_run_step(struct simulation *sim, const char *format, ...)
{
    struct buffer step = {0};
    va_list args;

    va_start(args, format);
    buffer_vprintf(&step, format, args);
    va_end(args);

    schedule_step(sim, (struct episode){0}, "%s", step.data);
    buffer_fini(&step);
}

void faults_run_command(struct simulation *sim, int node, const char *format, ...)
{
    const char *name = mockd_node_name(sim->lab->cluster, node);
    struct disq *admin = disq_new(&(struct disq_options){.nodes = name, .env = sim->lab->env});
    const struct disq_reply *reply;
    struct buffer line = {0};
    struct disq_bytes words[8];
    size_t count = 0;
    va_list args;

    va_start(args, format);
    buffer_vprintf(&line, format, args);
    va_end(args);

    for (struct bytes rest = buffer_bytes(&line); rest.size > 0 && count < ARRAY_LEN(words); count++) {
        struct bytes word = bytes_next_token(&rest, ' ');

        words[count] = (struct disq_bytes){word.data, word.size};
    }

    if (disq_command(admin, words, count, &reply) != 0 || reply->type == DISQ_REPLY_ERROR)
        sim_fail(sim, "%s failed on %s", line.data, name);
    buffer_fini(&line);
    disq_free(admin);
}

void faults_join_nodes(struct simulation *sim, int node, int peer)
{
    const struct mockd *cluster = sim->lab->cluster;

    faults_run_command(sim, node, "CLUSTER MEET %s %d", mockd_node_host(cluster, peer),
                       mockd_node_port(cluster, peer));
}

void faults_change_node_ids(struct simulation *sim)
{
    bool changes_all = sim_chance(sim, 40);
    bool rejoins = sim_chance(sim, 70);
    int chosen = sim_pick_node(sim);

    for (int node = 0; node < sim->node_count; node++) {
        if (sim->node_states[node] == HOST_UP && (changes_all || node == chosen))
            faults_run_command(sim, node, "CLUSTER RESET HARD");
    }

    if (!rejoins || sim->node_states[chosen] != HOST_UP)
        return;
    for (int peer = 0; peer < sim->node_count; peer++) {
        if (peer != chosen)
            faults_join_nodes(sim, chosen, peer);
    }
}
