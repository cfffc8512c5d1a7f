/* SPDX-License-Identifier: MIT */
#include "mockd/model/node/job.h"

#include "mockd/model/node/ack.h"
#include "mockd/model/node/node.h"
#include "mockd/model/node/queue.h"
#include "mockd/model/node/replication.h"

#include <assert.h>
#include <stdlib.h>

/* Returns true if the job's timer has nothing to do but expire it, which a thaw can postpone. */
static bool is_only_awaiting_expiry(const struct job *job)
{
    if (job->state == JOB_ACKED)
        return job->gc_at_ms > node_now_ms(job_node(job));
    return job->state == JOB_WAIT_REPL;
}

/* Handles the job's timer (§9.1) by expiring the job, resending its ACK or requeueing it. */
static void on_job_timer(struct timer *timer)
{
    struct job *job = container_of(timer, struct job, timer);
    struct node *node = job_node(job);
    bool has_expired = job->etime_s <= node_expiry_time_s(node);

    if (!has_expired && is_only_awaiting_expiry(job)) {
        job_rearm_timer(job);
        return;
    }

    if (has_expired) {
        log_begin_cause(node->log, "", "TTL", 0);
        node_drop_job(job, GONE_TTL);
    } else if (job->state == JOB_ACKED) {
        log_begin_cause(node->log, "", "GC", 0);
        ack_handle_gc_timer(job);
    } else {
        const char *cause = (job->flags & JOB_WAS_QUEUED) != 0 ? "RETRY" : "DELAY";

        log_begin_cause(node->log, "", cause, 0);
        replication_handle_timer(job);
    }
    log_end_cause(node->log);

    node_serve_and_flush(node);
}

struct job *job_new(struct node *node, const struct job_id *id, enum job_state state, struct bytes queue,
                    struct bytes body)
{
    size_t size = offsetof(struct job, data) + queue.size + body.size;
    struct job *job;

    assert(queue.size <= UINT32_MAX && body.size <= UINT32_MAX);

    /* `data` can start within the struct's trailing padding, but the assignment writes the whole struct. */
    if (size < sizeof(*job))
        size = sizeof(*job);
    job = xmalloc(size);
    *job = (struct job){
        .id = *id,
        .state = (uint8_t)state,
        .queue_size = (uint32_t)queue.size,
        .body_size = (uint32_t)body.size,
        .timer = {.fire = on_job_timer, .group = &node->group},
    };

    if (queue.size > 0)
        memcpy(job->data, queue.data, queue.size);
    if (body.size > 0)
        memcpy(job->data + queue.size, body.data, body.size);
    return job;
}

void job_free(struct job *job)
{
    if (job == NULL)
        return;
    assert(!timer_is_armed(&job->timer) && job->by_age.number == 0);
    node_set_clear(&job->holders);
    node_set_clear(&job->nodes_confirmed);
    free(job);
}

struct bytes job_queue_name(const struct job *job)
{
    return (struct bytes){job->data, job->queue_size};
}

struct bytes job_body(const struct job *job)
{
    return (struct bytes){job->data + job->queue_size, job->body_size};
}

static const struct log_word state_names[] = {
    [JOB_WAIT_REPL] = LOG_WORD("wait-repl"),
    [JOB_ACTIVE] = LOG_WORD("active"),
    [JOB_QUEUED] = LOG_WORD("queued"),
    [JOB_ACKED] = LOG_WORD("acked"),
};

const char *job_state_name(enum job_state state)
{
    assert(state < JOB_STATE_COUNT);
    return state_names[state].text;
}

/* Logs a state change for the job. `state` is a state name, or "gone" if the job was deleted. */
static void job_log(const struct job *job, const struct log_word *state)
{
    const struct node *node = job_node(job);

    if (log_is_enabled(node->log))
        log_add_job_state(node->log, &node->log_name, state, job->id.text);
}

/* Valid transitions are wait-repl to active, active to queued and back, and active to acked. YOURJOBS can
 * also requeue an acknowledged job (S-31). */
void job_set_state(struct job *job, enum job_state to)
{
    assert(to != JOB_ACTIVE || job->state != JOB_ACKED);
    assert(to != JOB_QUEUED || job->state == JOB_ACTIVE || job->state == JOB_ACKED);
    assert(to != JOB_ACKED || job->state == JOB_ACTIVE);
    assert(to != JOB_WAIT_REPL);

    if (to == JOB_ACKED || job->state == JOB_ACKED)
        node_set_clear(&job->nodes_confirmed);
    job->state = (uint8_t)to;
    job_log(job, &state_names[to]);
}

int64_t job_wakeup_ms(const struct job *job)
{
    int64_t expire_ms = ((int64_t)job->etime_s + 1) * 1000; /* one second after etime, as in Disque (§6.5) */
    int64_t wakeup_ms = expire_ms;

    if (job->state == JOB_ACKED) {
        wakeup_ms = job->gc_at_ms;
    } else if (job->state != JOB_WAIT_REPL && job_can_be_queued(job)) {
        wakeup_ms = job->qtime_ms;
        if ((job->flags & JOB_BCAST_WILLQUEUE) != 0)
            wakeup_ms -= JOB_WILLQUEUE_LEAD_MS;
    }
    return wakeup_ms < expire_ms ? wakeup_ms : expire_ms;
}

void job_rearm_timer(struct job *job)
{
    clock_arm(job_node(job)->clock, &job->timer, node_clock_us(job_node(job), job_wakeup_ms(job)));
}

int64_t job_jitter_ms(const struct job *job)
{
    struct node *node = job_node(job);

    return node->no_jitter ? 0 : (int64_t)rng_next_below(&node->jitter_rng, 500) - 250;
}

/* ---- Job table ---- */

bool node_can_store_jobs(const struct node *node)
{
    return !node->self->is_leaving && node->memory_level == MEMORY_OK;
}

struct job *node_find_job(const struct node *node, const struct job_id *id)
{
    return map_get(&node->jobs, job_id_bytes(id));
}

static int64_t job_memory_usage(const struct job *job)
{
    return MEMORY_JOB_BYTES + (int64_t)job->queue_size + job->body_size;
}

void node_register_job(struct job *job, enum node_event reason)
{
    struct node *node = job_node(job);

    assert(job->state != JOB_QUEUED);
    job_emit_event(job, reason);
    map_add(&node->jobs, job);
    age_list_add(&node->jobs_by_age, &job->by_age);

    /* This is the only log event for the job that includes its queue name. */
    log_event(node->log, EVENT_JOB, .node = node->name, .word = job_state_name(job->state),
              .job = job->id.text, .retry_s = job->retry_s, .delay_s = job->delay_s, .etime_s = job->etime_s,
              .queue = job->queue_size > 0 ? job_queue_name(job) : (struct bytes){0});
}

void node_unregister_job(struct job *job)
{
    static const struct log_word gone = LOG_WORD("gone");
    struct node *node = job_node(job);

    job_log(job, &gone);
    map_remove(&node->jobs, job);
    age_list_remove(&node->jobs_by_age, &job->by_age);
}

void node_add_job(struct job *job, enum node_event reason)
{
    struct node *node = job_node(job);

    if (node->jobs.count == 0)
        node->time_stale_until_us = node_next_tick_time_us(node, TICK_US, 0);

    node_register_job(job, reason);
    job_rearm_timer(job);
    memory_adjust_usage(node, job_memory_usage(job));
}

void job_notify_waiter(struct job *job, bool succeeded)
{
    struct replication_waiter *waiter = job->replication_waiter;

    assert(job->state == JOB_WAIT_REPL);
    job->replication_waiter = NULL;
    if (waiter != NULL)
        waiter->on_replicated(waiter, succeeded ? job : NULL);
}

void job_strand_waiter(struct job *job)
{
    struct replication_waiter *waiter = job->replication_waiter;

    assert(job->state == JOB_WAIT_REPL && waiter != NULL);
    waiter->stranded_job = job;
    list_append(&job_node(job)->stranded_waiters, &waiter->in_stranded);
    job_set_state(job, JOB_ACTIVE);
}

void job_release_stranded_waiter(struct replication_waiter *waiter)
{
    waiter->stranded_job = NULL;
    list_remove(&waiter->in_stranded);
}

/* Disque leaves a stranded client pointing to its freed job, which the client timer then uses (S-30). */
static void crash_if_waiter_is_stranded(struct job *job)
{
    struct node *node = job_node(job);

    LIST_FOR_EACH (struct replication_waiter, waiter, &node->stranded_waiters, in_stranded) {
        if (waiter->stranded_job != job)
            continue;
        job_release_stranded_waiter(waiter);
        waiter->on_stranded_job_gone(waiter);
        if (node->on_crash != NULL)
            node->on_crash(node->ctx, job);
        return;
    }
}

void node_drop_job(struct job *job, enum node_event reason)
{
    struct node *node = job_node(job);

    node->time_cached_at_us = node_cached_time_us(node); /* it stops advancing if this is the last job */

    /* A job that is still replicating is not in the append-only file yet, and an acknowledged one has already
     * been deleted from it. This comes first, because it tells the ledger whether the job may return. */
    if (job->state == JOB_ACTIVE || job->state == JOB_QUEUED)
        aof_log_job_deleted(job);
    job_emit_event(job, reason);

    if (job->state == JOB_QUEUED) {
        queue_remove(job);
    } else if (job->state == JOB_WAIT_REPL) {
        job_emit_event(job, REPLICATION_ABORTED);
        message_send_to_holders(job, MSG_DELJOB, reason == GONE_FASTACK ? MSG_ANNOUNCEMENT : 0);
        job_notify_waiter(job, false);
    }

    node_unregister_job(job);
    crash_if_waiter_is_stranded(job);
    clock_disarm(node->clock, &job->timer);
    memory_adjust_usage(node, -job_memory_usage(job));
    job_free(job);
}
