/* SPDX-License-Identifier: MIT */
#include "mockd/cluster/auto_clock.h"

#include "mockd/cluster/cluster.h"
#include "mockd/cluster/ledger.h"
#include "mockd/conn/client_fault.h"
#include "mockd/conn/loop.h"
#include "mockd/conn/session.h"

#include <stdlib.h>

enum {
    STEP_US = 1000,     /* clock increment used before the first jump */
    QUIET_US = 50000,   /* real time without traffic after which the clock jumps */
    DRAIN_US = 1000000, /* upper bound on the polling interval of the `drain` step */
};

/* Maximum cluster time to skip before rechecking whether any client can still receive a reply. */
#define JUMP_US (3600 * INT64_C(1000000))

struct auto_clock {
    struct task task;
    struct mockd *cluster;
    uint64_t wakes; /* value of loop->wakes when client traffic stopped */
    int64_t quiet_since_us;
    int64_t quiet_since_real_us;
    int64_t rescan_at_us;
    bool is_reply_pending;
    int64_t retry_at_us;         /* earliest requeue time of any job held by a connected client */
    const struct client *worker; /* client that holds the job due at retry_at_us */
    int64_t held_retry_at_us;    /* most recent retry_at_us for which the clock was paused */
    int64_t held_until_real_us;  /* real time at which a real cluster would requeue the job */
};

/* Returns true if the job is waiting for its delay or retry time to elapse. */
static bool will_be_queued(const struct job *job)
{
    return job->state == JOB_ACTIVE && job_can_be_queued(job);
}

/* Returns true if a responsive node has a job that is, or will be, queued on one of the waiter's queues. */
static bool has_pending_job(const struct mockd *cluster, const struct waiter *waiter)
{
    FOR_EACH_NODE_UP (node, cluster) {
        if (node->is_frozen)
            continue;

        AGE_LIST_FOR_EACH (const struct job, job, &node->jobs_by_age, by_age) {
            bool is_pending = job->state == JOB_QUEUED || will_be_queued(job);

            if (is_pending && waiter_is_blocked_on(waiter, job_queue_name(job)))
                return true;
        }
    }
    return false;
}

/* Returns true if advancing the clock would produce a reply for a blocked client. Returns false while a fault
 * is delaying a reply, because the affected client may time out first. */
static bool has_pending_reply(const struct mockd *cluster)
{
    LIST_FOR_EACH (const struct session, session, &cluster->loop->sessions, in_loop) {
        if (session->throttle != NULL && !session->throttle->ends_with_input)
            return false;
    }

    FOR_EACH_NODE_UP (node, cluster) {
        if (node->is_frozen)
            continue;

        AGE_LIST_FOR_EACH (const struct client, client, &node->clients, by_age) {
            if (!session_is_waiting(container_of(client, const struct session, client)))
                continue;

            /* A GETJOB without a timeout gets a reply only if there is a job for it. */
            bool needs_job = client->job_waiter.wait_count > 0 && client->deadline_ms == 0;

            if (!needs_job || has_pending_job(cluster, &client->job_waiter))
                return true;
        }
    }
    return false;
}

/* Returns the client that fetched the job from this node, or NULL if that client has disconnected. */
static const struct client *find_worker(const struct node *node, const struct job *job)
{
    if (job->client == 0 || job->state != JOB_ACTIVE || job->retry_s == 0)
        return NULL;
    AGE_LIST_FOR_EACH (const struct client, client, &node->clients, by_age)
        if ((uint32_t)client->number == job->client)
            return client;
    return NULL;
}

/* Returns the earliest time at which any holder will requeue the job, or CLOCK_NEVER. */
static int64_t earliest_retry_time_us(const struct mockd *cluster, const struct job_id *id)
{
    int64_t first_us = CLOCK_NEVER;

    FOR_EACH_NODE_UP (node, cluster) {
        const struct job *job = node_find_job(node, id);

        if (node->is_frozen || job == NULL || !will_be_queued(job))
            continue;

        int64_t at_us = node_clock_us(node, job->qtime_ms);

        if (at_us < first_us)
            first_us = at_us;
    }
    return first_us;
}

/* Lowers retry_at_us to the earliest requeue time of a job held by a connected client, and sets `worker` to
 * that client. */
static void find_earliest_retry(struct auto_clock *auto_clock)
{
    const struct mockd *cluster = auto_clock->cluster;

    FOR_EACH_NODE_UP (node, cluster) {
        AGE_LIST_FOR_EACH (const struct job, job, &node->jobs_by_age, by_age) {
            const struct client *worker = find_worker(node, job);
            int64_t at_us = worker != NULL ? earliest_retry_time_us(cluster, &job->id) : CLOCK_NEVER;

            if (at_us < auto_clock->retry_at_us) {
                auto_clock->retry_at_us = at_us;
                auto_clock->worker = worker;
            }
        }
    }
}

static bool is_queued_anywhere(const struct mockd *cluster, const struct job_id *id)
{
    FOR_EACH_NODE_UP (node, cluster) {
        const struct job *job = node_find_job(node, id);

        if (job != NULL && job->state == JOB_QUEUED)
            return true;
    }
    return false;
}

/* Returns true if the job is outstanding and belongs to a queue that the current `drain` step covers. */
static bool is_drain_waiting_for(const struct mockd *cluster, const struct job_id *id)
{
    const struct ledger_job *job = ledger_find_open_job(cluster->ledger, id);
    const struct ledger_queue *const *queues = (const void *)cluster->drained_queues.data;
    size_t count = cluster->drained_queues.size / sizeof(*queues);

    if (job == NULL || job->state != LEDGER_OUTSTANDING)
        return false;

    for (size_t i = 0; i < count; i++) {
        if (queues[i] == job->queue)
            return true;
    }
    return count == 0; /* an empty list stands for all queues */
}

/* Returns the earliest time at which a job that a `drain` step is waiting for will be queued, or CLOCK_NEVER.
 * A job that is already queued does not count, because it needs a worker rather than time. */
static int64_t find_next_drained_enqueue_us(const struct mockd *cluster)
{
    int64_t first_us = CLOCK_NEVER;

    /* A `drain` step that has not polled within DRAIN_US is no longer running. */
    if (cluster->drained_at_real_us == 0 || cluster->loop->real_us - cluster->drained_at_real_us >= DRAIN_US)
        return CLOCK_NEVER;

    FOR_EACH_NODE_UP (node, cluster) {
        AGE_LIST_FOR_EACH (const struct job, job, &node->jobs_by_age, by_age) {
            int64_t at_us = node_clock_us(node, job->qtime_ms);

            if (!will_be_queued(job) || at_us >= first_us)
                continue;
            if (is_drain_waiting_for(cluster, &job->id) && !is_queued_anywhere(cluster, &job->id))
                first_us = at_us;
        }
    }
    return first_us;
}

static void start_quiet_period(struct auto_clock *auto_clock, uint64_t wakes)
{
    auto_clock->wakes = wakes;
    auto_clock->quiet_since_us = clock_now_us(auto_clock->cluster->clock);
    auto_clock->quiet_since_real_us = auto_clock->cluster->loop->real_us;
    auto_clock->rescan_at_us = 0;
    auto_clock->worker = NULL;
}

/* Determines how far the clock may advance. This scans every job, so it runs only when clients are idle. */
static void scan_pending_work(struct auto_clock *auto_clock, int64_t now_us, bool idle_timed_out)
{
    const struct mockd *cluster = auto_clock->cluster;
    int64_t enqueue_us = find_next_drained_enqueue_us(cluster);

    auto_clock->is_reply_pending = enqueue_us != CLOCK_NEVER || has_pending_reply(cluster);
    auto_clock->rescan_at_us = now_us + JUMP_US;
    if (enqueue_us < auto_clock->rescan_at_us)
        auto_clock->rescan_at_us = enqueue_us > now_us ? enqueue_us : now_us + STEP_US;

    /* Retry times matter only if the clock will move and workers may still be processing their jobs. */
    bool will_advance = auto_clock->is_reply_pending || cluster->loop->timed_faults > 0;

    auto_clock->retry_at_us = CLOCK_NEVER;
    if (!will_advance || idle_timed_out)
        return;
    find_earliest_retry(auto_clock);

    /* Give the worker as much real time as a real cluster would, counting from the first scan that found this
     * retry time. */
    if (auto_clock->retry_at_us != CLOCK_NEVER && auto_clock->retry_at_us != auto_clock->held_retry_at_us) {
        auto_clock->held_retry_at_us = auto_clock->retry_at_us;
        auto_clock->held_until_real_us = cluster->loop->real_us + auto_clock->retry_at_us - now_us;
    }
}

/* Returns the time at which the clock must pause so that workers can finish their jobs, or CLOCK_NEVER. */
static int64_t wait_for_worker(struct auto_clock *auto_clock, int64_t now_us, bool idle_timed_out)
{
    struct mockd *cluster = auto_clock->cluster;
    int64_t stop_at_us = auto_clock->retry_at_us - STEP_US;

    if (auto_clock->retry_at_us == CLOCK_NEVER || idle_timed_out)
        return CLOCK_NEVER;
    if (cluster->loop->real_us >= auto_clock->held_until_real_us)
        return CLOCK_NEVER; /* a real cluster would have requeued the job by now */
    if (now_us < stop_at_us)
        return stop_at_us;

    /* Forget the worker after logging the pause, so that it is not logged on every run. */
    if (auto_clock->worker != NULL)
        log_event(&cluster->log, EVENT_NOTE, .word = "time waits for", .text = auto_clock->worker->label);
    auto_clock->worker = NULL;
    return now_us;
}

/* Returns the real time since the last client traffic. If the host knows that every client is waiting, the
 * result is at least QUIET_US, so that the clock can jump at once. */
static int64_t get_quiet_us(const struct auto_clock *auto_clock)
{
    const struct loop *loop = auto_clock->cluster->loop;
    int64_t quiet_us = loop->real_us - auto_clock->quiet_since_real_us;

    if (loop->is_idle && quiet_us < QUIET_US)
        return QUIET_US;
    return quiet_us;
}

/* Task callback. Returns the time to which the clock should advance, or TASK_WAITING to leave it paused. */
static int64_t auto_clock_run(struct task *task)
{
    struct auto_clock *auto_clock = container_of(task, struct auto_clock, task);
    struct loop *loop = auto_clock->cluster->loop;
    int64_t now_us = clock_now_us(auto_clock->cluster->clock);
    int64_t until_us;

    if (auto_clock->wakes != loop->wakes)
        start_quiet_period(auto_clock, loop->wakes);

    int64_t quiet_us = get_quiet_us(auto_clock);
    bool are_clients_active = quiet_us < STEP_US;
    bool may_jump = quiet_us >= QUIET_US;
    bool idle_timed_out = quiet_us >= auto_clock->cluster->options.idle_timeout_us;
    bool is_scan_stale = now_us >= auto_clock->rescan_at_us || now_us >= auto_clock->retry_at_us;

    if (!are_clients_active && is_scan_stale)
        scan_pending_work(auto_clock, now_us, idle_timed_out);
    loop->follow_until_us = wait_for_worker(auto_clock, now_us, idle_timed_out);

    /* No event marks the passing of real time, so poll whenever the next decision depends on it. */
    if (are_clients_active || loop->timed_faults > 0)
        loop_run_tasks_soon(loop);
    if (are_clients_active || !auto_clock->is_reply_pending)
        return TASK_WAITING;
    if (!may_jump || loop->follow_until_us <= now_us)
        loop_run_tasks_soon(loop);

    /* Until it may jump, the clock follows real time in whole steps. */
    if (may_jump)
        until_us = auto_clock->rescan_at_us;
    else
        until_us = auto_clock->quiet_since_us + quiet_us / STEP_US * STEP_US;
    if (until_us > loop->follow_until_us)
        until_us = loop->follow_until_us;
    return until_us > now_us ? until_us : TASK_WAITING;
}

struct auto_clock *auto_clock_new(struct mockd *cluster)
{
    struct auto_clock *auto_clock = xcalloc(1, sizeof(*auto_clock));

    *auto_clock =
        (struct auto_clock){.task.run = auto_clock_run, .cluster = cluster, .retry_at_us = CLOCK_NEVER};
    start_quiet_period(auto_clock, cluster->loop->wakes);
    loop_start_task(cluster->loop, &auto_clock->task);
    return auto_clock;
}

void auto_clock_free(struct auto_clock *auto_clock)
{
    if (auto_clock == NULL)
        return;
    auto_clock->cluster->loop->follow_until_us = 0;
    list_remove(&auto_clock->task.in_loop);
    free(auto_clock);
}
