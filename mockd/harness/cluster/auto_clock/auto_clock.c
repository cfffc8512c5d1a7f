/* SPDX-License-Identifier: MIT */
#include "mockd/harness/cluster/auto_clock/auto_clock.h"

#include "mockd/base/time_units.h"
#include "mockd/harness/cluster/auto_clock/holds.h"
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/conn/session.h"

#include <stdlib.h>

/* A skip leaves a queued job this long to live, so that a slow worker does not miss it. */
#define TTL_MARGIN_US (10 * MINUTE_US)

enum {
    POLL_US = 10000, /* real time between checks while the clock may not skip */

    /* With only a short idle timeout, such as a sweep's, every handler would seem to have failed. */
    QUIET_PERIOD_MIN_US = SECOND_US,

    /* has_pending_reply may visit every job, so its result is reused until a client acts or one of these
     * times has passed. */
    RESCAN_US = MINUTE_US,
    RESCAN_REAL_US = SECOND_US, /* to notice changes such as the restart of a node */
};

struct auto_clock {
    struct mockd *cluster;
    struct holds holds;

    /* The remaining fields matter only with an idle timeout. */
    struct task task;
    int64_t touched_real_us; /* real time at which a live client last touched any job */
    int64_t polled_real_us;  /* real time at which a GETJOB last found no job */
    int64_t outage_until_us; /* cluster time before which a timed fault prevents a skip */

    uint64_t activity; /* value of loop->activity when the clients fell silent */
    int64_t silent_since_real_us;
    bool has_logged_worker; /* true if the log names the worker that prevents a skip during this silence */

    bool is_reply_pending; /* cached result of has_pending_reply */
    int64_t rescan_at_us;
    int64_t rescan_at_real_us;
};

/* ---- Held jobs ---- */

/* A job with RETRY 0 is never redelivered, so it is not outstanding once a client has received it. */
static bool awaits_acknowledgment(const struct auto_clock *auto_clock, const struct job_id *id)
{
    const struct ledger_job *job = ledger_find_open_job(auto_clock->cluster->ledger, id);

    return job != NULL && job->state == LEDGER_OUTSTANDING && !job->is_acknowledged;
}

void auto_clock_record_worker_event(struct auto_clock *auto_clock, enum worker_event event,
                                    const struct client *client, const struct job_id *id)
{
    int64_t real_us = auto_clock->cluster->loop->real_us;

    if (event == WORKER_FOUND_NO_JOB) {
        auto_clock->polled_real_us = real_us;
        return;
    }

    const struct session *session = container_of(client, const struct session, client);

    if (session->is_built_in || service_has_left_session(session))
        return;

    auto_clock->touched_real_us = real_us;
    if (event == WORKER_FINISHED_JOB || !awaits_acknowledgment(auto_clock, id))
        return;

    struct hold *hold = holds_add(&auto_clock->holds, id, session, real_us);

    if (event == WORKER_SENT_WORKING) {
        hold->working_node = client->node->self->address.bus_index;
        hold->working_client = (uint32_t)client->number;
    }
}

static bool is_requeue(enum node_event event)
{
    return event == QUEUED_BY_RETRY || event == QUEUED_BY_DELAY || event == QUEUED_BY_REQUEST;
}

void auto_clock_record_job_event(struct auto_clock *auto_clock, enum node_event event, struct hold *hold)
{
    if (event == QUEUED_BY_NACK || event == ACKED_BY_CLIENT || event == MARKED_ACKED || event == GONE_FASTACK)
        holds_finish(&auto_clock->holds, hold, auto_clock->cluster->loop->real_us);
    else if (is_requeue(event) || !awaits_acknowledgment(auto_clock, &hold->id))
        holds_remove(&auto_clock->holds, hold);
}

void auto_clock_record_service_end(struct auto_clock *auto_clock, const struct supervised_service *service)
{
    LIST_FOR_EACH_SAFE (struct hold, hold, &auto_clock->holds.by_receipt, by_receipt) {
        if (hold->service == service)
            holds_remove(&auto_clock->holds, hold);
    }
}

/* Returns true if the user has promised that the job's handler has ended by now. */
static bool is_past_handler_timeout(const struct mockd *cluster, const struct hold *hold)
{
    int64_t timeout_us = cluster->options.handler_timeout_us;

    return timeout_us != 0 && cluster->loop->real_us - hold->started_real_us >= timeout_us;
}

static bool has_blocked_getjob(const struct mockd *cluster)
{
    FOR_EACH_NODE_UP (node, cluster) {
        AGE_LIST_FOR_EACH (const struct client, client, &node->clients, by_age) {
            if (client->job_waiter.wait_count > 0)
                return true;
        }
    }
    return false;
}

/* Returns true if the quiet period has passed, and a client has asked for a job since. */
static bool do_workers_seem_idle(const struct auto_clock *auto_clock)
{
    const struct mockd *cluster = auto_clock->cluster;
    int64_t idle_us = cluster->options.idle_timeout_us;
    int64_t quiet_period_us = idle_us > QUIET_PERIOD_MIN_US ? idle_us : QUIET_PERIOD_MIN_US;
    int64_t quiet_at_real_us = auto_clock->touched_real_us + quiet_period_us;

    if (cluster->loop->real_us < quiet_at_real_us)
        return false;

    /* An earlier poll proves nothing: a worker may fetch until the queue is empty, and then start work. */
    return auto_clock->polled_real_us >= quiet_at_real_us || has_blocked_getjob(cluster);
}

/* Returns true if the holder may wait for most of the retry time before it sends WORKING again. */
static bool has_open_heartbeat(const struct mockd *cluster, const struct hold *hold)
{
    struct node *node = cluster->processes[hold->working_node].node;

    if (hold->working_client == 0 || node == NULL)
        return false;

    /* A restarted node reuses its client numbers, but the replicas that it loads have no client. */
    const struct job *replica = node_find_job(node, &hold->id);

    if (replica == NULL || replica->client != hold->working_client)
        return false;
    return client_find_worker(replica) != NULL;
}

/* Returns a hold that prevents a skip, or NULL. */
static const struct hold *find_blocking_hold(const struct auto_clock *auto_clock)
{
    const struct mockd *cluster = auto_clock->cluster;
    const struct hold *latest = holds_find_latest(&auto_clock->holds);

    if (latest == NULL || is_past_handler_timeout(cluster, latest))
        return NULL;
    if (cluster->options.idle_timeout_us == 0 || !do_workers_seem_idle(auto_clock))
        return latest;

    LIST_FOR_EACH (const struct hold, hold, &auto_clock->holds.by_receipt, by_receipt) {
        if (has_open_heartbeat(cluster, hold))
            return hold;
    }
    return NULL;
}

/* Ends all holds, and logs each one for the diagnosis of the job's redelivery. `cause` names the limit that
 * has ended those which are not past the handler timeout. */
static void abandon_holds(struct auto_clock *auto_clock, const char *cause)
{
    LIST_FOR_EACH_SAFE (struct hold, hold, &auto_clock->holds.by_receipt, by_receipt) {
        const char *limit = is_past_handler_timeout(auto_clock->cluster, hold) ? "handler_timeout" : cause;

        log_event(&auto_clock->cluster->log, EVENT_ABANDONED, .job = hold->id.text, .word = limit);
        holds_remove(&auto_clock->holds, hold);
    }
}

/* ---- Jobs that may expire ---- */

/* Returns the time from which a job counts as expiring. */
static int64_t get_expiring_at_us(const struct node *node, uint32_t etime_s)
{
    return node_clock_us(node, (int64_t)etime_s * 1000) - TTL_MARGIN_US;
}

static bool is_expiring(const struct node *node, uint32_t etime_s)
{
    return get_expiring_at_us(node, etime_s) <= clock_now_us(node->clock);
}

/* Returns one of the queue's jobs that is expiring, or NULL. May raise queue->min_etime_s. */
static const struct job *find_expiring_job_in_queue(struct queue *queue)
{
    uint32_t min_etime_s = UINT32_MAX;

    if (!is_expiring(queue->node, queue->min_etime_s))
        return NULL;

    for (size_t i = 0; i < queue->jobs.count; i++) {
        const struct job *job = queue_get_job(queue, i);

        if (is_expiring(queue->node, job->etime_s))
            return job;
        if (job->etime_s < min_etime_s)
            min_etime_s = job->etime_s;
    }

    queue->min_etime_s = min_etime_s;
    return NULL;
}

/* Returns a queued job that is expiring, or NULL. May raise node->min_queued_etime_s. */
static const struct job *find_expiring_job(struct node *node)
{
    uint32_t min_etime_s = UINT32_MAX;

    if (!is_expiring(node, node->min_queued_etime_s))
        return NULL;

    AGE_LIST_FOR_EACH (struct queue, queue, &node->queues_by_age, by_age) {
        const struct job *job = find_expiring_job_in_queue(queue);

        if (job != NULL)
            return job;
        if (queue->min_etime_s < min_etime_s)
            min_etime_s = queue->min_etime_s;
    }

    node->min_queued_etime_s = min_etime_s;
    return NULL;
}

/* ---- How far the clock may skip ---- */

/* Returns true if a live client has yet to read part of a reply with a job or its ID. A fault that withholds
 * the reply does not count, nor does a frozen node, because only time may end that wait. */
static bool is_receiving_job(const struct session *session)
{
    if (!receipts_are_pending(&session->client.receipts) || session->throttle != NULL)
        return false;
    return session_can_send(session) && !client_is_frozen(&session->client);
}

/* Returns true if a reply is on its way to a live client. */
static bool has_reply_in_transit(const struct loop *loop)
{
    LIST_FOR_EACH (const struct session, session, &loop->sessions, in_loop) {
        if (session->is_built_in)
            continue;
        if (session_is_reply_delayed(session) || is_receiving_job(session))
            return true;
    }
    return false;
}

void auto_clock_add_outage(struct auto_clock *auto_clock, int64_t duration_us)
{
    const struct mockd *cluster = auto_clock->cluster;
    int64_t idle_us = cluster->options.idle_timeout_us;
    int64_t until_us = clock_now_us(cluster->clock) + (duration_us < idle_us ? duration_us : idle_us);

    if (until_us > auto_clock->outage_until_us)
        auto_clock->outage_until_us = until_us;
}

/* This runs before every timer of a skip, so it must not visit every job or queue. */
static struct skip_limit get_limit_without_holds(struct auto_clock *auto_clock)
{
    const struct mockd *cluster = auto_clock->cluster;
    int64_t limit_us = clock_now_us(cluster->clock) + HOUR_US;

    if (has_reply_in_transit(cluster->loop) || clock_now_us(cluster->clock) < auto_clock->outage_until_us)
        return (struct skip_limit){.at_us = 0};
    if (services_find_ending(&cluster->services) != NULL)
        return (struct skip_limit){.at_us = 0};

    FOR_EACH_NODE_UP (node, cluster) {
        const struct job *job = find_expiring_job(node);
        int64_t expiring_at_us = get_expiring_at_us(node, node->min_queued_etime_s);

        if (job != NULL)
            return (struct skip_limit){.expiring_job = ledger_find_open_job(cluster->ledger, &job->id)};
        if (expiring_at_us < limit_us)
            limit_us = expiring_at_us;
    }

    return (struct skip_limit){.at_us = limit_us};
}

struct skip_limit auto_clock_get_limit(struct auto_clock *auto_clock)
{
    const struct hold *hold = find_blocking_hold(auto_clock);

    return hold != NULL ? (struct skip_limit){.hold = hold} : get_limit_without_holds(auto_clock);
}

int64_t auto_clock_get_oldest_hold_us(const struct auto_clock *auto_clock)
{
    const struct mockd *cluster = auto_clock->cluster;

    if (list_is_empty(&auto_clock->holds.by_receipt))
        return 0;

    const struct hold *oldest = container_of(auto_clock->holds.by_receipt.next, struct hold, by_receipt);

    /* The hold's own times start over at each WORKING. */
    return cluster->loop->real_us - ledger_find_open_job(cluster->ledger, &oldest->id)->delivered_real_us;
}

bool auto_clock_give_up_on_holds(struct auto_clock *auto_clock, int64_t held_us)
{
    const struct mockd *cluster = auto_clock->cluster;

    if (cluster->options.handler_timeout_us != 0 || find_blocking_hold(auto_clock) == NULL)
        return false;

    if (cluster->loop->real_us - holds_find_latest(&auto_clock->holds)->started_real_us < held_us)
        return false;
    if (holds_have_silent_holder(&auto_clock->holds, cluster->loop))
        return false;

    /* If no skip can follow, keep the holds, so that the failure can name them. */
    if (get_limit_without_holds(auto_clock).at_us == 0)
        return false;

    abandon_holds(auto_clock, "step");
    return true;
}

struct skip_limit auto_clock_request_skip(struct auto_clock *auto_clock)
{
    struct skip_limit limit = auto_clock_get_limit(auto_clock);

    if (limit.at_us != 0)
        abandon_holds(auto_clock, "idle_timeout");
    return limit;
}

/* ---- Skipping on silence ---- */

/* Returns true if the job is queued, or is waiting for its delay or retry time to elapse. */
static bool is_pending(const struct job *job)
{
    return job->state == JOB_QUEUED || (job->state == JOB_ACTIVE && job_can_be_queued(job));
}

/* Returns true if a responsive node has a job that is, or will be, queued on one of the waiter's queues. */
static bool has_pending_job(const struct mockd *cluster, const struct waiter *waiter)
{
    FOR_EACH_NODE_UP (node, cluster) {
        if (node->is_frozen)
            continue;

        AGE_LIST_FOR_EACH (const struct job, job, &node->jobs_by_age, by_age) {
            if (is_pending(job) && waiter_is_blocked_on(waiter, job_queue_name(job)))
                return true;
        }
    }
    return false;
}

/* Returns true if advancing the clock would produce a reply for a live client. */
static bool has_pending_reply(const struct mockd *cluster)
{
    FOR_EACH_NODE_UP (node, cluster) {
        if (node->is_frozen)
            continue;

        AGE_LIST_FOR_EACH (const struct client, client, &node->clients, by_age) {
            const struct session *session = container_of(client, const struct session, client);

            if (session->is_built_in || !session_is_waiting(session))
                continue;

            /* A GETJOB without a timeout gets a reply only if there is a job for it. */
            bool needs_job = client->job_waiter.wait_count > 0 && client->deadline_ms == 0;

            if (!needs_job || has_pending_job(cluster, &client->job_waiter))
                return true;
        }
    }
    return false;
}

/* Restarts the silence, and discards the last scan, if a client has acted. */
static void notice_activity(struct auto_clock *auto_clock)
{
    const struct loop *loop = auto_clock->cluster->loop;

    if (auto_clock->activity == loop->activity)
        return;
    auto_clock->activity = loop->activity;
    auto_clock->silent_since_real_us = loop->real_us;
    auto_clock->has_logged_worker = false;
    auto_clock->rescan_at_us = 0;
}

static void refresh_scan(struct auto_clock *auto_clock)
{
    const struct mockd *cluster = auto_clock->cluster;
    int64_t now_us = clock_now_us(cluster->clock);

    if (now_us < auto_clock->rescan_at_us && cluster->loop->real_us < auto_clock->rescan_at_real_us)
        return;

    auto_clock->is_reply_pending = has_pending_reply(cluster);
    auto_clock->rescan_at_us = now_us + RESCAN_US;
    auto_clock->rescan_at_real_us = cluster->loop->real_us + RESCAN_REAL_US;
}

/* Task callback. Returns the time to skip to on behalf of a waiting client, or TASK_WAITING. */
static int64_t auto_clock_run(struct task *task)
{
    struct auto_clock *auto_clock = container_of(task, struct auto_clock, task);
    struct mockd *cluster = auto_clock->cluster;

    notice_activity(auto_clock);

    int64_t idle_at_real_us = auto_clock->silent_since_real_us + cluster->options.idle_timeout_us;

    if (cluster->loop->real_us < idle_at_real_us) {
        loop_run_tasks_at(cluster->loop, idle_at_real_us);
        return TASK_WAITING;
    }

    refresh_scan(auto_clock);
    if (!auto_clock->is_reply_pending)
        return TASK_WAITING;

    struct skip_limit limit = auto_clock_request_skip(auto_clock);

    if (limit.at_us > clock_now_us(cluster->clock))
        return limit.at_us;

    if (limit.hold != NULL && !auto_clock->has_logged_worker) {
        log_event(&cluster->log, EVENT_NOTE, .word = "time waits for", .text = limit.hold->holder);
        auto_clock->has_logged_worker = true;
    }
    loop_run_tasks_at(cluster->loop, cluster->loop->real_us + POLL_US);
    return TASK_WAITING;
}

/* ---- Construction and destruction ---- */

struct auto_clock *auto_clock_new(struct mockd *cluster)
{
    struct auto_clock *auto_clock = xcalloc(1, sizeof(*auto_clock));

    *auto_clock = (struct auto_clock){.task.run = auto_clock_run, .cluster = cluster};
    list_init(&auto_clock->task.in_loop);
    holds_init(&auto_clock->holds, cluster->ledger);
    loop_follow_real_time(cluster->loop);
    if (cluster->options.idle_timeout_us != 0)
        loop_start_task(cluster->loop, &auto_clock->task);
    return auto_clock;
}

void auto_clock_free(struct auto_clock *auto_clock)
{
    if (auto_clock == NULL)
        return;
    list_remove(&auto_clock->task.in_loop);
    holds_fini(&auto_clock->holds);
    free(auto_clock);
}
