/* SPDX-License-Identifier: MIT */
#include "mockd/harness/cluster/process.h"

#include "mockd/base/time_units.h"
#include "mockd/harness/cluster/auto_clock/auto_clock.h"
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/cluster/missing_replicas.h"
#include "mockd/harness/cluster/node_action.h"
#include "mockd/harness/cluster/outages.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/conn/memory_conn.h"
#include "mockd/harness/conn/session.h"
#include "mockd/model/command/command.h"
#include "mockd/model/command/model.h"
#include "mockd/model/node/config_file.h"
#include "mockd/model/node/nodes_conf.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { SUPERVISOR_DELAY_US = SECOND_US };

#define SEGFAULT_NOTE                                                                                        \
    "the node crashed for a second, as Disque does when it imports a job that it has acknowledged without "  \
    "holding it (S-40): run nodes under a supervisor, and make clients reconnect"

/* Defers freeing the node to a timer, because the node is still executing a command. */
static void on_node_exit(void *ctx, const char *error)
{
    struct process *process = ctx;
    struct clock *clock = process->cluster->clock;

    process->error = error;
    if (error != NULL)
        log_event(&process->cluster->log, EVENT_NODE, .node = process->node->name,
                  .word = "cannot continue:", .text = error);
    clock_arm(clock, &process->exit_timer, clock_now_us(clock));
}

/* Fails the test at once, because only luck can make the client leave before Disque's next tick. */
static void on_node_crash(void *ctx, const struct job *job)
{
    struct process *process = ctx;
    struct mockd *cluster = process->cluster;
    struct node *node = process->node;
    int64_t tick_at_us = node_next_tick_time_us(node, node_cron_period_us(node), mockd_now_us(cluster));

    process->crash_timer.group = &node->group;
    clock_arm(cluster->clock, &process->crash_timer, tick_at_us);

    if (cluster->crash_error.size > 0)
        return;
    buffer_printf(&cluster->crash_error,
                  "job %.*s was deleted while its ADDJOB was still blocked, which crashes node %s in Disque "
                  "(S-30); give ADDJOB a timeout well below its DELAY plus RETRY of %" PRIu64 "s, "
                  "and read its reply before you acknowledge the job",
                  BYTES_ARG(job_id_bytes(&job->id)), node->name, (uint64_t)job->delay_s + job->retry_s);
}

static void on_node_death(void *ctx, const char *report)
{
    struct process *process = ctx;

    if (process->cluster->crash_error.size == 0)
        buffer_add_text(&process->cluster->crash_error, report);
    process->post_mortem = xmemdup(report, strlen(report) + 1);
    node_exit(process->node, "real Disque has died");
}

/* Unlike on_node_crash, does not fail the test, because the client has only followed Disque's README. */
static void on_node_segfault(void *ctx)
{
    struct process *process = ctx;
    struct mockd *cluster = process->cluster;

    process->has_segfaulted = true;
    log_warning(&cluster->log, process->node->name, .text = SEGFAULT_NOTE);
    clock_arm(cluster->clock, &process->segfault_timer, mockd_now_us(cluster));
}

const char *mockd_node_crash_note(const struct mockd *cluster, int node)
{
    return cluster->processes[node].has_segfaulted ? SEGFAULT_NOTE : NULL;
}

static void on_node_event(void *ctx, enum node_event event, const struct job_id *id, struct job *replica)
{
    const struct process *process = ctx;
    struct mockd *cluster = process->cluster;

    if (event == REPLICATION_ABORTED)
        log_missing_replicas(cluster, process->node, id);
    if (cluster->ledger == NULL)
        return;

    struct hold *hold = ledger_record(cluster->ledger, process->index, event, id, replica);

    if (hold != NULL)
        auto_clock_record_job_event(cluster->auto_clock, event, hold);
}

static void on_worker_event(void *ctx, enum worker_event event, const struct client *client,
                            const struct job_id *id)
{
    const struct process *process = ctx;

    if (event == WORKER_FOUND_NO_JOB)
        process->cluster->has_worker_found_no_job = true;
    if (process->cluster->auto_clock != NULL)
        auto_clock_record_worker_event(process->cluster->auto_clock, event, client, id);
}

struct saved_job {
    struct job_id id;
    uint32_t etime_s;
};

/* Tells the ledger which jobs survive in the append-only file of a node that is going down. */
static void report_saved_jobs(struct process *process)
{
    AGE_LIST_FOR_EACH (struct job, job, &process->node->jobs_by_age, by_age) {
        struct saved_job saved = {job->id, job->etime_s};

        if ((job->flags & JOB_COUNTED) == 0 || (job->flags & JOB_IN_FILE) == 0)
            continue;
        /* A job with RETRY 0 is loaded, but never queued again. */
        if (job->retry_s == 0)
            continue;
        buffer_add(&process->saved_jobs, &saved, sizeof(saved));
        job_emit_event(job, LEFT_IN_FILE);
    }
}

/* Connects a node that has just started to the ledger. This has to wait until the append-only file has been
 * replayed, because the replay also adds and deletes every job that was finished long ago. */
static void start_reporting_jobs(struct process *process)
{
    struct node *node = process->node;
    const struct saved_job *saved = (const void *)process->saved_jobs.data;

    node->events_end = EVENT_COUNT;
    AGE_LIST_FOR_EACH (struct job, job, &node->jobs_by_age, by_age)
        job_emit_event(job, ADDED_FROM_FILE);

    for (size_t i = 0; i < process->saved_jobs.size / sizeof(*saved); i++) {
        bool has_expired = saved[i].etime_s <= node_now_s(node);

        node_event(node, has_expired ? GONE_FROM_FILE_TTL : GONE_FROM_FILE, &saved[i].id);
    }
    buffer_fini(&process->saved_jobs);
}

static void report_accepting_state(const struct process *process, bool is_accepting)
{
    const struct mockd *cluster = process->cluster;

    if (cluster->on_accepting != NULL)
        cluster->on_accepting(cluster->accepting_ctx, process->index, is_accepting);
}

/* Creates the node and loads its files. On failure, sets process->error and leaves process->node NULL. */
static void start_node(struct process *process)
{
    struct mockd *cluster = process->cluster;
    const struct node params = {
        .engine = cluster_is_real(cluster) ? &real_engine : &model_engine,
        .engine_settings = &cluster->real,
        .process_id = cluster->pid,
        .clock = cluster->clock,
        .bus = cluster->bus,
        .log = &cluster->log,
        .disk = process->disk,
        .config_overrides = cluster->config_overrides,
        .on_exit = on_node_exit,
        .on_crash = on_node_crash,
        .on_death = on_node_death,
        .on_segfault = on_node_segfault,
        .on_event = on_node_event,
        .on_worker = on_worker_event,
        .events_end = REPLICATION_ABORTED + 1, /* start_reporting_jobs enables the other events */
        .ctx = process,
        .command_counts = process->command_counts,
        .announced = cluster->announced,
        .skew_us = process->skew_us,
        .no_jitter = cluster->options.no_jitter,
        .salt = cluster->salt,
        .job_id_seed = cluster->options.job_id_seed,
    };

    process->has_exited = false;
    free(process->post_mortem);
    process->post_mortem = NULL;
    process->node = node_new(&params, process->index, cluster->options.seed, process->runs);
    process->runs++;

    log_begin_cause(&cluster->log, "", "appendonly", 0);
    process->error = process->node->engine->start(process->node);
    log_end_cause(&cluster->log);
    if (process->error != NULL) {
        clock_disarm(cluster->clock, &process->exit_timer);
        process->id = process->node->self->id;
        node_free(process->node);
        process->node = NULL;
        return;
    }

    if (cluster->ledger != NULL)
        start_reporting_jobs(process);
}

static void record_fault_time(struct process *process)
{
    process->last_fault_at_us = clock_now_us(process->cluster->clock);
}

void process_start(struct process *process)
{
    struct mockd *cluster = process->cluster;

    assert(process->node == NULL);
    clock_disarm(cluster->clock, &process->restart_timer);
    outages_save(process);
    start_node(process);
    record_fault_time(process);
    if (process->error != NULL) {
        log_event(&cluster->log, EVENT_NODE, .node = bus_node_name(cluster->bus, process->index),
                  .word = "cannot start:", .text = process->error);
        return;
    }
    log_event(&cluster->log, EVENT_NODE, .node = process->node->name, .word = "up");
    report_accepting_state(process, true);
}

void process_begin_loading(struct process *process)
{
    if (process->node != NULL)
        aof_begin_loading(process->node);
}

void process_set_frozen(struct process *process, bool is_frozen)
{
    struct node *node = process->node;

    assert(node != NULL);
    if (is_frozen == node->is_frozen)
        return;

    outages_save(process);
    node->is_frozen = is_frozen;
    record_fault_time(process);
    process->cluster->loop->activity++; /* make the automatic clock recheck blocked clients */
    log_event(&process->cluster->log, EVENT_NODE, .node = node->name,
              .word = is_frozen ? "frozen" : "thawed");

    if (is_frozen)
        node_stop(node);
    else
        node_resume(node);
}

void process_stop_accepting(struct process *process, bool should_ignore)
{
    struct node *node = process->node;

    assert(node != NULL);

    bool is_change = !node->is_refusing || node->is_ignoring != should_ignore;

    outages_save(process);
    node->is_refusing = true;
    node->is_ignoring = should_ignore;
    if (is_change)
        log_event(&process->cluster->log, EVENT_NODE, .node = node->name,
                  .word = should_ignore ? "ignores" : "refuses");
    report_accepting_state(process, false);
}

void process_resume_accepting(struct process *process)
{
    assert(process->node != NULL);
    outages_save(process);
    if (process->node->is_refusing)
        log_event(&process->cluster->log, EVENT_NODE, .node = process->node->name, .word = "accepts");
    process->node->is_refusing = false;
    report_accepting_state(process, true);
}

void process_exempt_helper(struct process *process)
{
    process->exempts_helper = true;
    report_accepting_state(process, process_accepts_client(process, false /* is_helper */));
}

bool process_accepts_client(const struct process *process, bool is_helper)
{
    if (process->node == NULL)
        return false;
    return !process->node->is_refusing || (is_helper && process->exempts_helper);
}

bool process_ignores_client(const struct process *process, bool is_helper)
{
    if (process->node == NULL || process_accepts_client(process, is_helper))
        return false;
    return process->node->is_ignoring;
}

void process_set_clock_skew(struct process *process, int64_t skew_us)
{
    char text[24];

    assert(process->node != NULL);
    if (skew_us == process->node->skew_us)
        return;
    record_fault_time(process);
    snprintf(text, sizeof(text), "%" PRId64, skew_us);
    log_event(&process->cluster->log, EVENT_NODE, .node = process->node->name, .word = "skew", .text = text);
    process->node->engine->skew(process->node, skew_us);
}

bool process_has_unwritten_changes(const struct process *process)
{
    if (process->node == NULL)
        return process->had_postponed_writes;
    return process->node->aof.unwritten.size > 0;
}

static void disarm_timers(struct process *process)
{
    struct clock *clock = process->cluster->clock;

    clock_disarm(clock, &process->exit_timer);
    clock_disarm(clock, &process->crash_timer);
    clock_disarm(clock, &process->segfault_timer);
    clock_disarm(clock, &process->restart_timer);
}

/* Disconnects the node from its peers before freeing it, so that freeing its clients and jobs sends no
 * messages. */
void process_stop(struct process *process, bool is_crash)
{
    struct node *node = process->node;

    assert(node != NULL);
    disarm_timers(process);
    process->had_postponed_writes = process_has_unwritten_changes(process);
    node->engine->stop(node, is_crash ? STOP_BY_CRASH : STOP_BY_SHUTDOWN);
    outages_save(process);
    log_event(&process->cluster->log, EVENT_NODE, .node = node->name, .word = "down",
              .text = disk_file_exists(node->disk, DISK_JOBS) ? "with a file" : "", .is_crash = is_crash);

    /* Keep the state that outlives the node. */
    process->id = node->self->id;
    process->skew_us = node->skew_us;

    peers_disconnect(node);
    if (process->cluster->ledger != NULL)
        ledger_record_orphans(process->cluster->ledger, node);
    loop_close_sessions(process->cluster->loop, node, is_crash);
    report_saved_jobs(process);
    node_free(node);
    process->node = NULL;
    report_accepting_state(process, false);
}

static void on_exit_timer(struct timer *timer)
{
    struct process *process = container_of(timer, struct process, exit_timer);

    process->has_exited = true;
    process_stop(process, process->post_mortem != NULL);
}

static void on_crash_timer(struct timer *timer)
{
    struct process *process = container_of(timer, struct process, crash_timer);

    on_node_exit(process,
                 "a job was deleted while its ADDJOB was still blocked, which crashes Disque (S-30); "
                 "give ADDJOB a timeout well below its DELAY plus RETRY, "
                 "and read its reply before you acknowledge the job");
    process->has_exited = true;
    process_stop(process, true /* is_crash */);
}

static void on_segfault_timer(struct timer *timer)
{
    struct process *process = container_of(timer, struct process, segfault_timer);
    struct clock *clock = process->cluster->clock;

    process_stop(process, true /* is_crash */);
    process->transitions++;
    clock_arm(clock, &process->restart_timer, clock_now_us(clock) + SUPERVISOR_DELAY_US);
}

static void restart_after_segfault(struct process *process)
{
    process_start(process);
    process_begin_loading(process);
    process->transitions++;
}

static void on_restart_timer(struct timer *timer)
{
    restart_after_segfault(container_of(timer, struct process, restart_timer));
}

void process_hasten_restart(struct process *process)
{
    if (timer_is_armed(&process->restart_timer))
        restart_after_segfault(process);
}

void process_init(struct process *process, struct mockd *cluster, int index, struct disk *disk)
{
    const char *config = cluster->options.config;

    *process = (struct process){.cluster = cluster, .index = index};
    process->disk = disk != NULL ? disk : &process->own_disk;
    process->exit_timer = (struct timer){.fire = on_exit_timer};
    process->crash_timer = (struct timer){.fire = on_crash_timer};
    process->segfault_timer = (struct timer){.fire = on_segfault_timer};
    process->restart_timer = (struct timer){.fire = on_restart_timer};
    process->command_counts = xcalloc(command_count, sizeof(*process->command_counts));
    process->fault_steps = xcalloc(node_action_count, sizeof(*process->fault_steps));
    list_init(&process->outage_history);

    /* The run number seeds the node's random generators, so that job IDs are not reused after a restart. If
     * nodes.conf is missing, the size of the append-only file serves as the run number, because it is
     * unlikely to have been used before. */
    if (disk_file_exists(process->disk, DISK_NODES_CONF))
        process->runs = nodes_conf_get_run_number(disk_get_contents(process->disk, DISK_NODES_CONF)) + 1;
    else
        process->runs = disk_get_contents(process->disk, DISK_JOBS).size;

    if (config != NULL && !disk_file_exists(process->disk, DISK_CONFIG))
        config_file_create(process->disk, config);
    start_node(process);
}

void process_fini(struct process *process)
{
    disarm_timers(process);
    if (process->node != NULL)
        process->node->engine->stop(process->node, STOP_WITH_CLUSTER);
    node_free(process->node);
    disk_fini(&process->own_disk);
    free(process->command_counts);
    for (size_t i = 0; i < node_action_count; i++)
        free(process->fault_steps[i]);
    free(process->fault_steps);
    free(process->pinned_refusal);
    free(process->post_mortem);
    buffer_fini(&process->saved_jobs);
    outages_free_history(process);
}

struct mockd_conn *process_open_connection(struct process *process, const char *name)
{
    if (!process_accepts_client(process, session_is_helper_name(name)))
        return NULL;
    return memory_conn_open(process->cluster->loop, process->node, name);
}

const struct node_id *process_get_node_id(struct process *process)
{
    if (process->node != NULL)
        process->id = process->node->self->id;
    return &process->id;
}
