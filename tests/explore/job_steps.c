/* SPDX-License-Identifier: MIT */
/* Generates job commands for a fault-free cluster. A model of the job lifecycle (docs/internals/disque.md §6)
 * predicts each reply. No command is emitted for a job while timer jitter makes its state unpredictable. */
#include "tests/explore/generator.h"

#include <ctype.h>
#include <inttypes.h>
#include <sys/param.h>

enum {
    BLOCKED_HOPS = 2,        /* duration of a `blocked` check, in link delays */
    COMMAND_HOPS = 3,        /* a round trip between nodes and a margin, in link delays */
    PROPAGATION_HOPS = 5,    /* time for a change to reach all nodes, in link delays */
    WILLQUEUE_LEAD_MS = 500, /* interval between WILLQUEUE and the requeue that it announces */
    TIMER_EARLY_MS = 100,    /* maximum age of the cached time from which a new job's timer counts */
    EXPIRY_EARLY_MS = 1000,  /* maximum time by which a job may expire before its TTL */
    EXPIRY_LATE_MS = 3000,
    DEFAULT_REPLICAS = 3,
    FETCH_TIMEOUT_MS = 50000, /* time within which a blocked client receives a job held by any node */
};

/* ---- Job model ---- */

static bool is_live(const struct generator_job *job)
{
    return job->location == LOCATION_KNOWN || job->location == LOCATION_UNKNOWN;
}

static bool is_queued_on(const struct generator_job *job, int node)
{
    return job->location == LOCATION_KNOWN && job->queued_node == node;
}

static bool is_queued_elsewhere(const struct generator_job *job, int node)
{
    return job->location == LOCATION_KNOWN && job->queued_node >= 0 && job->queued_node != node;
}

static int64_t tolerance_ms(const struct generator *gen, const struct generator_job *job)
{
    return gen->jitter_ms + (job->is_replicated ? PROPAGATION_HOPS * gen->link_ms : 0);
}

/* Records that the job's retry timer was reset at some time between `from_ms` and `to_ms`. */
static void restart_retry(const struct generator *gen, struct generator_job *job, int64_t from_ms,
                          int64_t to_ms)
{
    job->due_from_ms = from_ms + job->retry_ms - tolerance_ms(gen, job);
    job->due_to_ms = to_ms + job->retry_ms + tolerance_ms(gen, job);
}

static void record_change(const struct generator *gen, struct generator_job *job, int node)
{
    job->synced_at_ms = gen->now_ms + PROPAGATION_HOPS * gen->link_ms;
    job->changed_by = node;
}

/* Models the expiry of the job's DELAY or RETRY timer. Any holder may be the first to requeue a replicated
 * job, so its location becomes unknown. In all other cases, the home node queues the job. */
static void model_timer_expiry(const struct generator *gen, struct generator_job *job)
{
    if (job->is_replicated && !job->is_delayed) {
        job->location = LOCATION_UNKNOWN;
        return;
    }
    job->queued_node = job->home;
    if (!job->is_delayed)
        job->deliveries++;
    job->is_delayed = false;
    restart_retry(gen, job, job->due_from_ms, job->due_to_ms);
}

static void update_model(const struct generator *gen, struct generator_job *job)
{
    if (is_live(job) && job->ttl_ms > 0 && gen->now_ms >= job->created_ms + job->ttl_ms + EXPIRY_LATE_MS)
        job->location = LOCATION_DELETED;
    if (job->location == LOCATION_KNOWN && job->queued_node < 0 && gen->now_ms >= job->due_to_ms)
        model_timer_expiry(gen, job);
}

/* Records that the job's retry timer may expire at any time within one retry period from now. */
static void forget_retry_time(const struct generator *gen, struct generator_job *job)
{
    restart_retry(gen, job, gen->now_ms, gen->now_ms);
    job->due_from_ms = gen->now_ms;
}

/* Models the removal of a job from its queue. The retry timer may have restarted while the job was queued. */
static void model_dequeue(const struct generator *gen, struct generator_job *job)
{
    job->queued_node = -1;

    /* Once a holder may have sent WILLQUEUE, the replies can restart timers at times that we do not model. */
    if (job->is_replicated && gen->now_ms >= job->due_from_ms - WILLQUEUE_LEAD_MS) {
        forget_retry_time(gen, job);
        return;
    }

    /* The timer restarted each time that it expired while the job was queued. */
    while (gen->now_ms >= job->due_to_ms)
        restart_retry(gen, job, job->due_from_ms, job->due_to_ms);

    /* Because of jitter, the timer may have just restarted or be about to expire. */
    if (gen->now_ms >= job->due_from_ms)
        forget_retry_time(gen, job);
}

/* Returns true if the job's state is known and will not change during one round trip between nodes. */
static bool is_predictable(const struct generator *gen, const struct generator_job *job)
{
    bool may_have_expired = job->ttl_ms > 0 && gen->now_ms >= job->created_ms + job->ttl_ms - EXPIRY_EARLY_MS;

    if (job->location == LOCATION_DELETED)
        return true;
    if (job->location != LOCATION_KNOWN || may_have_expired)
        return false;
    return job->queued_node >= 0 || gen->now_ms + COMMAND_HOPS * gen->link_ms < job->due_from_ms;
}

/* ---- Commands ---- */

/* Returns the name of the node's disq client, which it declares on first use. */
static char ensure_client(struct generator *gen, int node)
{
    char client = (char)('a' + node);

    if (!gen->has_client[node])
        generator_emit(gen, "client %c nodes=%c", client, GENERATOR_NODE(node));
    gen->has_client[node] = true;
    return client;
}

/* Emits a command whose argument is `prefix` followed by the job number, sometimes as a call to disq. */
static void emit_command(struct generator *gen, const struct generator_job *job, int node, const char *name,
                         const char *prefix)
{
    bool wants_client = choose_percent(gen->choices, 20);

    /* disq may reroute a command to the node that created the job, and may switch nodes after a fault. */
    bool would_reach_node = node == job->home && !gen->had_fault_phase;

    if (!wants_client || !would_reach_node) {
        generator_emit(gen, "%c> %s %s%d", GENERATOR_NODE(node), name, prefix, job->number);
        return;
    }

    char client = ensure_client(gen, node);
    struct buffer call = {0};

    for (size_t i = 0; name[i] != '\0'; i++)
        buffer_add_char(&call, (char)tolower((unsigned char)name[i]));
    generator_emit(gen, "%c: %s %s%d", client, call.data, prefix, job->number);
    buffer_fini(&call);
}

static bool has_replica(const struct generator_job *job, int node)
{
    return job->location == LOCATION_KNOWN && (job->is_replicated || job->home == node);
}

/* Adds a job with random options to the model. */
static struct generator_job *choose_new_job(struct generator *gen, int node)
{
    struct choices *choices = gen->choices;
    struct generator_job *job = &gen->jobs[gen->job_count++];

    *job = (struct generator_job){.number = gen->job_count, .home = node, .changed_by = node};
    job->is_replicated = choose(choices, 2) == 1 && gen->nodes > 1;
    job->retry_ms = 1000 * (1 + choose(choices, 10));

    /* The TTL is at least 3 s, because it must exceed the delay. */
    if (choose_percent(choices, 20))
        job->ttl_ms = 1000 * (3 + choose(choices, 30));
    if (choose_percent(choices, 20))
        job->delay_ms = 1000 * (1 + choose(choices, 2));
    return job;
}

static void model_addjob(struct generator *gen, struct generator_job *job)
{
    job->created_ms = gen->now_ms;
    if (job->is_replicated)
        gen->now_ms += 2 * gen->link_ms; /* the replication round trip */

    if (job->delay_ms > 0) {
        job->is_delayed = true;
        job->queued_node = -1;
        job->due_from_ms = job->created_ms + job->delay_ms;
        job->due_to_ms = job->due_from_ms;
    } else {
        job->queued_node = job->home;
        restart_retry(gen, job, job->created_ms, gen->now_ms);
    }
    job->due_from_ms -= TIMER_EARLY_MS;
}

static void emit_addjob(struct generator *gen, int node)
{
    struct generator_job *job = choose_new_job(gen, node);
    int replicas = job->is_replicated ? gen->nodes : 1;
    struct buffer options = {0};

    if (replicas != MIN(gen->nodes, DEFAULT_REPLICAS))
        buffer_printf(&options, " REPLICATE %d", replicas);
    if (job->ttl_ms > 0)
        buffer_printf(&options, " TTL %" PRId64, job->ttl_ms / 1000);
    if (job->delay_ms > 0)
        buffer_printf(&options, " DELAY %" PRId64, job->delay_ms / 1000);
    generator_emit(gen, "%c> ADDJOB q%d body 0 RETRY %" PRId64 "%s\n  $job%d", GENERATOR_NODE(node),
                   job->number, job->retry_ms / 1000, buffer_bytes(&options).data, job->number);
    buffer_fini(&options);

    model_addjob(gen, job);
}

static void emit_qlen(struct generator *gen, struct generator_job *job, int node, const char *name)
{
    emit_command(gen, job, node, name, "q");
    generator_emit(gen, "  %d", is_queued_on(job, node));
}

static void emit_show(struct generator *gen, struct generator_job *job, int node, const char *name)
{
    emit_command(gen, job, node, name, "$job");
    if (has_replica(job, node))
        generator_emit(gen, "  {\"state\": \"%s\", \"nacks\": %d, \"additional-deliveries\": %d, ...}",
                       job->queued_node == node ? "queued" : "active", job->nacks, job->deliveries);
    else
        generator_emit(gen, "  nil");
}

/* Emits GETJOB NOHANG. If the queue is empty, the command makes the node request jobs from its peers. */
static void emit_getjob(struct generator *gen, struct generator_job *job, int node, const char *name)
{
    if (is_queued_elsewhere(job, node))
        return;
    generator_emit(gen, "%c> GETJOB NOHANG WITHCOUNTERS FROM q%d", GENERATOR_NODE(node), job->number);
    if (is_queued_on(job, node)) {
        generator_emit(gen, "  [[\"q%d\", $job%d, \"body\", \"nacks\", %d, \"additional-deliveries\", %d]]",
                       job->number, job->number, job->nacks, job->deliveries);
        model_dequeue(gen, job);
    } else {
        generator_emit(gen, "  nil[]");
        record_change(gen, job, -1);
    }
}

/* Emits ENQUEUE or NACK. Skips a job that is queued on another node, because the job could end up in both
 * queues (S-29). */
static void emit_requeue(struct generator *gen, struct generator_job *job, int node, const char *name)
{
    int *counter = strcmp(name, "NACK") == 0 ? &job->nacks : &job->deliveries;
    bool can_queue = has_replica(job, node) && job->queued_node < 0;

    if (job->location == LOCATION_KNOWN && (job->is_delayed || is_queued_elsewhere(job, node)))
        return;

    emit_command(gen, job, node, name, "$job");
    generator_emit(gen, "  %d", can_queue);
    if (!can_queue)
        return;
    job->queued_node = node;
    ++*counter;
    restart_retry(gen, job, gen->now_ms, gen->now_ms);
    record_change(gen, job, node);
}

static void emit_dequeue(struct generator *gen, struct generator_job *job, int node, const char *name)
{
    bool is_queued = is_queued_on(job, node);

    emit_command(gen, job, node, name, "$job");
    generator_emit(gen, "  %d", is_queued);
    if (is_queued)
        model_dequeue(gen, job);
}

static void emit_working(struct generator *gen, struct generator_job *job, int node, const char *name)
{
    /* WORKING fails once half of the TTL has passed. */
    int64_t age_ms = gen->now_ms - job->created_ms;
    bool may_be_too_late = job->ttl_ms > 0 && age_ms > (job->ttl_ms - EXPIRY_EARLY_MS) / 2;

    if (job->location == LOCATION_KNOWN && (job->is_delayed || may_be_too_late))
        return;

    generator_emit(gen, "%c> WORKING $job%d", GENERATOR_NODE(node), job->number);
    if (!has_replica(job, node)) {
        generator_emit(gen, "  -NOJOB");
        return;
    }
    generator_emit(gen, "  %" PRId64, job->retry_ms / 1000);

    if (is_queued_elsewhere(job, node) && job->is_replicated)
        job->location = LOCATION_UNTRACKED; /* an in-flight QUEUED could undo a subsequent NACK (§8.6) */
    job->queued_node = -1;
    restart_retry(gen, job, gen->now_ms, gen->now_ms);
    record_change(gen, job, node);
}

/* Emits ACKJOB or FASTACK. Both commands delete every replica, even if this node does not hold one. */
static void emit_ack(struct generator *gen, struct generator_job *job, int node, const char *name)
{
    emit_command(gen, job, node, name, "$job");
    generator_emit(gen, "  %d", has_replica(job, node));
    job->location = LOCATION_DELETED;
    record_change(gen, job, -1);
}

/* Emits steps that check that a paused queue neither delivers nor accepts jobs. */
static void emit_pause(struct generator *gen, struct generator_job *job, int node, const char *name)
{
    generator_emit(gen, "%c> PAUSE q%d all\n  +all", GENERATOR_NODE(node), job->number);
    generator_emit(gen, "%c> GETJOB NOHANG FROM q%d\n  nil[]", GENERATOR_NODE(node), job->number);
    generator_emit(gen, "%c> ADDJOB q%d another 0 REPLICATE 1\n  -PAUSED", GENERATOR_NODE(node), job->number);
    generator_emit(gen, "%c> PAUSE q%d none\n  +none", GENERATOR_NODE(node), job->number);
    record_change(gen, job, -1);

    /* GETJOB may import the job, and its ACK may then be lost (S-05). */
    if (is_queued_elsewhere(job, node))
        job->location = LOCATION_UNTRACKED;
}

/* Fetches a job of unknown location with a blocking GETJOB, which takes an unpredictable amount of time.
 * Waits before deleting the job, because a duplicate from another node may still be in flight. */
static void emit_blocking_fetch(struct generator *gen, struct generator_job *job, int node)
{
    generator_emit(gen, "%c> GETJOB TIMEOUT %d FROM q%d\n  [[\"q%d\", $job%d, \"body\"]]",
                   GENERATOR_NODE(node), FETCH_TIMEOUT_MS, job->number, job->number, job->number);
    generator_wait(gen, PROPAGATION_HOPS * gen->link_ms);
    generator_emit(gen, "%c> FASTACK $job%d\n  1", GENERATOR_NODE(node), job->number);
    for (int i = 0; i < gen->job_count; i++) {
        struct generator_job *other = &gen->jobs[i];

        if (is_live(other))
            other->location = other->ttl_ms > 0 ? LOCATION_UNTRACKED : LOCATION_UNKNOWN;
    }
    job->location = LOCATION_DELETED;
    record_change(gen, job, -1);
}

/* Emits steps that check that ADDJOB blocks until the job is fully replicated. */
static void emit_blocked_addjob(struct generator *gen, int node)
{
    struct generator_job *job = &gen->jobs[gen->job_count];
    char peer = GENERATOR_NODE((node + 1 + (int)choose(gen->choices, (unsigned)gen->nodes - 1)) % gen->nodes);

    generator_wait(gen, PROPAGATION_HOPS * gen->link_ms); /* let in-flight messages arrive before `hold` */
    *job = (struct generator_job){.number = ++gen->job_count,
                                  .home = node,
                                  .queued_node = node,
                                  .is_replicated = true,
                                  .retry_ms = 10000,
                                  .created_ms = gen->now_ms};
    generator_emit(gen, "hold %c->%c", GENERATOR_NODE(node), peer);
    generator_emit(gen, "%c.adding> ADDJOB q%d body 0 RETRY 10 REPLICATE %d\n  blocked", GENERATOR_NODE(node),
                   job->number, gen->nodes);
    generator_emit(gen, "release %c->%c", GENERATOR_NODE(node), peer);
    generator_emit(gen, "%c.adding<\n  $job%d", GENERATOR_NODE(node), job->number);
    gen->now_ms += (BLOCKED_HOPS + 2) * gen->link_ms; /* include the replication round trip */
    restart_retry(gen, job, job->created_ms, gen->now_ms);
    record_change(gen, job, -1);
}

/* Emits steps that check that a blocked client receives a job as soon as NACK requeues it. */
static void emit_blocked_getjob(struct generator *gen, struct generator_job *job, int node, const char *name)
{
    int64_t blocked_ms = BLOCKED_HOPS * gen->link_ms;
    bool is_in_progress = has_replica(job, node) && !job->is_delayed && job->queued_node < 0;
    bool may_requeue_first = gen->now_ms + 2 * COMMAND_HOPS * gen->link_ms >= job->due_from_ms;

    if (!is_in_progress || may_requeue_first)
        return;

    generator_emit(gen, "%c.waiting> GETJOB FROM q%d\n  blocked", GENERATOR_NODE(node), job->number);
    gen->now_ms += blocked_ms;
    generator_emit(gen, "%c> NACK $job%d\n  1", GENERATOR_NODE(node), job->number);
    generator_emit(gen, "%c.waiting<\n  [[\"q%d\", $job%d, \"body\"]]", GENERATOR_NODE(node), job->number,
                   job->number);
    job->nacks++;
    restart_retry(gen, job, gen->now_ms, gen->now_ms);
    record_change(gen, job, node);
}

/* Emits steps that check that jobs are delivered in the order in which they were added. */
static void emit_batch(struct generator *gen, int node)
{
    int count = 2 + (int)choose(gen->choices, 3);
    int queue = ++gen->batch_count;
    struct buffer jobs = {0};
    struct buffer ids = {0};

    for (int i = 1; i <= count; i++) {
        generator_emit(gen, "%c> ADDJOB batch%d %d 0 REPLICATE 1\n  $batch%d_%d", GENERATOR_NODE(node), queue,
                       i, queue, i);
        buffer_printf(&jobs, "%s[\"batch%d\", $batch%d_%d, \"%d\"]", i > 1 ? ", " : "", queue, queue, i, i);
        buffer_printf(&ids, " $batch%d_%d", queue, i);
    }
    generator_emit(gen, "%c> GETJOB COUNT %d FROM batch%d\n  [%s]", GENERATOR_NODE(node), count, queue,
                   jobs.data);
    generator_emit(gen, "%c> ACKJOB%s\n  %d", GENERATOR_NODE(node), ids.data, count);
    buffer_fini(&jobs);
    buffer_fini(&ids);
}

/* Restarts a single-node cluster. If the append-only file is enabled, all unacknowledged jobs are restored,
 * but none of them is queued. */
static void emit_restart(struct generator *gen)
{
    if (gen->nodes > 1)
        return;
    generator_emit(gen, choose(gen->choices, 2) == 0 ? "crash A" : "stop A");
    generator_emit(gen, "restart A");
    for (int i = 0; i < gen->job_count; i++) {
        struct generator_job *job = &gen->jobs[i];

        update_model(gen, job);
        if (!gen->has_aof && is_live(job))
            job->location = LOCATION_DELETED;
        if (job->location != LOCATION_KNOWN)
            continue;
        job->queued_node = -1;
        job->nacks = job->deliveries = 0;
        job->is_delayed = job->delay_ms > 0;
        restart_retry(gen, job, gen->now_ms + job->delay_ms, gen->now_ms + job->delay_ms);
    }
}

/* ---- Step selection ---- */

/* Advances the clock, usually to just before or just after the job's next requeue or its expiry. */
static void advance_clock(struct generator *gen, const struct generator_job *job)
{
    const int64_t times_ms[] = {
        job->due_to_ms,
        job->due_from_ms - COMMAND_HOPS * gen->link_ms - 1,
        job->created_ms + job->ttl_ms - EXPIRY_EARLY_MS - 1,
        job->created_ms + job->ttl_ms + EXPIRY_LATE_MS,
    };
    unsigned index = choose(gen->choices, ARRAY_LEN(times_ms) + 1);

    if (index < ARRAY_LEN(times_ms))
        generator_wait(gen, MAX(times_ms[index] - gen->now_ms, 0));
    else
        generator_wait(gen, INT64_C(1) << choose(gen->choices, 15));
}

enum action_kind {
    ACTION_ADDJOB,
    ACTION_BLOCKED_ADDJOB,
    ACTION_BATCH,
    ACTION_RESTART,
    ACTION_COMMAND,
    ACTION_WAIT,
};

/* Reordering or merging rows changes the scenario that each seed generates. */
static const struct action {
    unsigned weight;
    enum action_kind kind;

    /* The command for an existing job. The ADDJOB actions fall back to it when the model is full. */
    void (*emit)(struct generator *gen, struct generator_job *job, int node, const char *name);
    const char *name;
} actions[] = {
    {1, ACTION_ADDJOB, emit_qlen, "QLEN"},
    {1, ACTION_BATCH, NULL, NULL},
    {1, ACTION_RESTART, NULL, NULL},
    {1, ACTION_BLOCKED_ADDJOB, emit_qlen, "QLEN"},
    {1, ACTION_ADDJOB, emit_qlen, "QLEN"},
    {1, ACTION_COMMAND, emit_qlen, "QLEN"},
    {1, ACTION_COMMAND, emit_show, "SHOW"},
    {3, ACTION_COMMAND, emit_getjob, "GETJOB"},
    {2, ACTION_COMMAND, emit_requeue, "NACK"},
    {1, ACTION_COMMAND, emit_requeue, "ENQUEUE"},
    {1, ACTION_COMMAND, emit_dequeue, "DEQUEUE"},
    {1, ACTION_COMMAND, emit_working, "WORKING"},
    {1, ACTION_COMMAND, emit_ack, "ACKJOB"},
    {1, ACTION_COMMAND, emit_ack, "FASTACK"},
    {1, ACTION_COMMAND, emit_pause, "PAUSE"},
    {1, ACTION_COMMAND, emit_blocked_getjob, "NACK"},
    {5, ACTION_WAIT, NULL, NULL},
};

static const struct action *choose_action(struct choices *choices)
{
    unsigned weights[ARRAY_LEN(actions)];

    for (size_t i = 0; i < ARRAY_LEN(actions); i++)
        weights[i] = actions[i].weight;
    return &actions[choose_weighted(choices, weights, ARRAY_LEN(weights))];
}

/* Applies an action to a random existing job. */
static void emit_job_action(struct generator *gen, const struct action *action, int node)
{
    struct generator_job *job = &gen->jobs[choose(gen->choices, (unsigned)gen->job_count)];

    update_model(gen, job);
    if (action->kind == ACTION_WAIT) {
        advance_clock(gen, job);
        return;
    }

    /* Wait for the latest change to reach this node. One of the job's timers may expire in the meantime. */
    if (node != job->changed_by && gen->now_ms < job->synced_at_ms)
        generator_wait(gen, job->synced_at_ms - gen->now_ms);
    update_model(gen, job);

    if (is_predictable(gen, job))
        action->emit(gen, job, node, action->name);
    else if (job->location == LOCATION_UNKNOWN && job->ttl_ms == 0)
        emit_blocking_fetch(gen, job, node);
}

void generator_emit_job_step(struct generator *gen)
{
    const struct action *action = choose_action(gen->choices);
    int node = (int)choose(gen->choices, (unsigned)gen->nodes);
    bool has_room = gen->job_count < GENERATOR_JOBS_MAX;
    bool adds_job = action->kind == ACTION_ADDJOB || action->kind == ACTION_BLOCKED_ADDJOB;

    if (action->kind == ACTION_BATCH)
        emit_batch(gen, node);
    else if (action->kind == ACTION_RESTART)
        emit_restart(gen);
    else if (action->kind == ACTION_BLOCKED_ADDJOB && gen->nodes > 1 && has_room)
        emit_blocked_addjob(gen, node);
    else if (gen->job_count == 0 || (adds_job && has_room))
        emit_addjob(gen, node);
    else
        emit_job_action(gen, action, node);
}
