/* SPDX-License-Identifier: MIT */
/* Explains why `drain` timed out on a live program. A diagnosis (why/why.h) describes what happened to one
 * job, whereas this file describes where the real time went, which depends on the automatic clock. */
#include "mockd/cluster/auto_clock.h"
#include "mockd/cluster/ledger.h"
#include "mockd/command/client.h"
#include "mockd/conn/loop.h"
#include "mockd/node/node.h"
#include "mockd/steps/drain.h"
#include "mockd/why/why_failures.h"

#include <inttypes.h>

#define USE_SHORT_RETRY   "if its handler has failed, use a short RETRY"
#define AVOID_OTHER_QUEUE "let that queue finish first, or give the outstanding jobs a short RETRY or DELAY"
#define RAISE_TIMEOUT     "if it needs more time, raise the timeout of `drain`"

/* ---- Finding the job to blame ---- */

/* A selection of the step's outstanding jobs. A pointer is NULL if no job qualifies. */
struct suspects {
    const struct ledger_job *first;
    const struct ledger_job *queued;  /* the first job that is waiting in a queue */
    const struct ledger_job *held;    /* the job that has been in progress longest */
    const struct ledger_job *retried; /* the job that was redelivered last, if that was recent */
    uint64_t deliveries;              /* total for all of the jobs */
};

static bool is_waiting_for(const struct mockd_step *step, const struct ledger_job *job)
{
    return drain_includes_queue(step->data, buffer_bytes(&job->queue->name));
}

/* Returns the replica on the node that last queued or delivered the job, or NULL if it is gone. */
static const struct job *find_replica(const struct mockd *cluster, const struct ledger_job *job)
{
    struct node *node = cluster->processes[job->node].node;

    return node != NULL ? node_find_job(node, &job->id) : NULL;
}

static int64_t get_real_time_since_delivery_us(const struct mockd *cluster, const struct ledger_job *job)
{
    return cluster->loop->real_us - job->delivered_real_us;
}

/* A failed attempt takes one quiet period, so a job that is still being retried was delivered within two. */
static bool was_delivered_recently(const struct mockd *cluster, const struct ledger_job *job)
{
    return get_real_time_since_delivery_us(cluster, job) < 2 * auto_clock_get_quiet_period_us(cluster);
}

static void add_suspect(const struct mockd *cluster, const struct ledger_job *job, struct suspects *suspects)
{
    const struct job *replica = find_replica(cluster, job);
    bool is_queued = replica != NULL && replica->state == JOB_QUEUED;
    bool is_held = replica != NULL && auto_clock_is_in_progress(replica);
    bool is_retried = job->deliveries > 1 && was_delivered_recently(cluster, job);
    int64_t delivered_us = job->delivered_real_us;

    if (suspects->first == NULL)
        suspects->first = job;
    if (is_queued && suspects->queued == NULL)
        suspects->queued = job;
    if (is_held && (suspects->held == NULL || delivered_us < suspects->held->delivered_real_us))
        suspects->held = job;
    if (is_retried && (suspects->retried == NULL || delivered_us > suspects->retried->delivered_real_us))
        suspects->retried = job;
    suspects->deliveries += job->deliveries;
}

static struct suspects find_suspects(const struct mockd *cluster, const struct mockd_step *step)
{
    struct suspects suspects = {0};

    /* If a client has acknowledged or deleted a job, only its diagnosis can say why it remains. */
    LIST_FOR_EACH (const struct ledger_job, job, &cluster->ledger->jobs, in_list) {
        if (job->state == LEDGER_OUTSTANDING && !job->was_withdrawn && is_waiting_for(step, job))
            add_suspect(cluster, job, &suspects);
    }
    return suspects;
}

/* Returns true if the workers were still completing the step's jobs toward the end of its wait, and the
 * outstanding jobs are merely next in line: one of them is queued, or all of them are newer. */
static bool is_making_progress(const struct mockd *cluster, const struct mockd_step *step,
                               const struct suspects *suspects)
{
    int64_t half_of_wait_us = (cluster->loop->real_us - step->started_real_us) / 2;

    LIST_FOR_EACH (const struct ledger_job, job, &cluster->ledger->jobs, in_list) {
        if (job == suspects->first && suspects->queued == NULL)
            break;
        if (job->state != LEDGER_COMPLETED || !is_waiting_for(step, job))
            continue;
        if (was_delivered_recently(cluster, job) &&
            get_real_time_since_delivery_us(cluster, job) < half_of_wait_us)
            return true;
    }
    return false;
}

/* ---- Wording ---- */

static const char *describe_client(const struct client *client)
{
    return client->label != NULL ? client->label : client->address;
}

static void print_missing_ack(const struct mockd *cluster, const struct ledger_job *job, struct buffer *out)
{
    const struct job *replica = find_replica(cluster, job);
    const struct client *worker = replica != NULL ? auto_clock_find_worker(replica) : NULL;

    if (worker != NULL)
        buffer_add_text(out, describe_client(worker));
    else if (replica != NULL)
        buffer_add_text(out, "a client that has disconnected");
    else
        buffer_add_text(out, "a client"); /* only the replica knows which */

    buffer_add_text(out, " has not acknowledged ");
    drain_print_job(job, out);
}

static void print_attempts(const struct suspects *suspects, struct buffer *out)
{
    const struct ledger_job *job = suspects->retried;

    drain_print_job(job, out);
    buffer_printf(out, " has had %" PRIu64 " attempts", job->deliveries);
    if (suspects->deliveries > job->deliveries)
        buffer_printf(out, " (and the other jobs %" PRIu64 ")", suspects->deliveries - job->deliveries);
    buffer_add_text(out, " without ACKJOB, and may always fail");
}

/* Says how to fit more attempts at the job into the step's timeout. */
static void suggest_more_attempts(const struct mockd *cluster, const struct ledger_job *job,
                                  struct buffer *out)
{
    bool waits_for_quiet_period = cluster->auto_clock != NULL && job->nacks == 0 && job->retry_s > 1;

    buffer_add_text(out, "if it only needs more attempts, ");
    if (waits_for_quiet_period && auto_clock_get_quiet_period_us(cluster) > QUIET_PERIOD_MIN_US)
        buffer_printf(
            out, "use the cluster options `%d idle_timeout=1s` (handlers must then finish within a second)",
            mockd_node_count(cluster));
    else
        buffer_add_text(out, "raise the timeout of `drain`");
}

static void print_working(const struct mockd_step *step, const struct skip_limit *limit, struct buffer *out)
{
    buffer_printf(out, "the clock cannot skip ahead, because %s sent WORKING for ",
                  describe_client(limit->worker));
    drain_print_job(limit->job, out);

    if (!is_waiting_for(step, limit->job))
        buffer_add_text(out, "; " AVOID_OTHER_QUEUE);
    else if (limit->job->retry_s > 1)
        buffer_add_text(out,
                        "; " USE_SHORT_RETRY ", but longer than the time between heartbeats; " RAISE_TIMEOUT);
    else
        buffer_add_text(out, "; " RAISE_TIMEOUT);
}

static void print_unrequested_job(const struct ledger_job *job, struct buffer *out)
{
    buffer_add_text(out, "the clock cannot skip ahead, because no worker is waiting for ");
    drain_print_job(job, out);
    buffer_add_text(out, "; start one, or drain only the other queues");
}

static void print_expiring_job(const struct ledger_job *job, struct buffer *out)
{
    buffer_add_text(out, "the clock cannot skip ahead, because ");
    drain_print_job(job, out);
    buffer_add_text(out, " expires within an hour; give it a longer TTL");
}

/* Explains why one of the step's jobs is still in progress. */
static void print_held_job(const struct mockd *cluster, const struct ledger_job *job,
                           enum skip_obstacle obstacle, struct buffer *out)
{
    bool is_recent = get_real_time_since_delivery_us(cluster, job) < auto_clock_get_quiet_period_us(cluster);

    print_missing_ack(cluster, job, out);

    if (cluster->auto_clock == NULL) {
        buffer_add_text(out, "; `advance` past its RETRY time to redeliver it");
        return;
    }

    if (obstacle == OBSTACLE_QUIET_PERIOD && is_recent) {
        buffer_add_text(out, "; raise the timeout of `drain`, because the job may still be running, and is "
                             "redelivered only after the idle timeout");
        return;
    }

    /* `advance` would race with the running workers, whereas RETRY can elapse in real time. */
    if (obstacle == OBSTACLE_QUIET_PERIOD) {
        buffer_add_text(out, ", and the clock cannot skip ahead while jobs keep being processed; ");
        buffer_add_text(out, USE_SHORT_RETRY "; " RAISE_TIMEOUT);
        return;
    }

    if (obstacle == OBSTACLE_NO_GETJOB)
        buffer_add_text(out, ", and no worker is asking for a job");
    buffer_add_text(out, "; check that the worker is running and sends ACKJOB; " RAISE_TIMEOUT);
}

/* Explains that a job in progress, in a queue that the step does not wait for, prevents a skip. */
static void print_other_queue(const struct mockd *cluster, const struct skip_limit *limit, struct buffer *out)
{
    buffer_add_text(out, "the clock cannot skip ahead, because ");
    print_missing_ack(cluster, limit->job, out);

    if (limit->obstacle == OBSTACLE_NO_GETJOB)
        buffer_add_text(out, ", and no worker is asking for a job; check that the workers are running");
    else
        buffer_add_text(out, "; " AVOID_OTHER_QUEUE);
}

/* ---- Choosing the obstacle ---- */

/* Explains an obstacle that only a virtual clock has. Returns false if there is none. */
static bool explain_clock(const struct mockd *cluster, const struct mockd_step *step,
                          const struct suspects *suspects, struct buffer *out)
{
    struct skip_limit limit = {0};

    if (cluster->auto_clock != NULL && !step->needs_program)
        limit = auto_clock_get_limit(cluster->auto_clock);

    bool is_other_queue = limit.job != NULL && !is_waiting_for(step, limit.job);

    /* If the first job is the one that is queued or expiring, its diagnosis says why. */
    bool is_expiring = limit.obstacle == OBSTACLE_EXPIRING_JOB && limit.job != suspects->first;
    bool is_unrequested =
        step->needs_program && suspects->queued != NULL && suspects->queued != suspects->first;

    if (suspects->retried != NULL) {
        print_attempts(suspects, out);
        buffer_add_text(out, "; ");
        if (limit.obstacle != OBSTACLE_WORKING && !is_expiring) {
            suggest_more_attempts(cluster, suspects->retried, out);
            return true;
        }
    }

    /* The step's own job comes before that of another queue, whose worker may merely be busy. */
    if (limit.obstacle == OBSTACLE_WORKING)
        print_working(step, &limit, out);
    else if (is_expiring)
        print_expiring_job(limit.job, out);
    else if (suspects->held != NULL)
        print_held_job(cluster, suspects->held, limit.obstacle, out);
    else if (is_other_queue)
        print_other_queue(cluster, &limit, out);
    else if (is_unrequested)
        print_unrequested_job(suspects->queued, out);
    else
        return false;
    return true;
}

bool drain_explain_obstacle(const struct mockd *cluster, const struct mockd_step *step, struct buffer *out)
{
    const struct suspects suspects = find_suspects(cluster, step);
    const struct ledger_job *attempted = suspects.retried != NULL ? suspects.retried : suspects.held;

    /* The jobs of a `consume` step do not depend on real time. */
    if (suspects.first == NULL || step->needs_cluster_time)
        return false;

    if (is_making_progress(cluster, step, &suspects)) {
        buffer_printf(out, "the workers are still completing jobs (%" PRIu64 " added so far); ",
                      drain_count_added(cluster, step->data));
        buffer_add_text(out, "raise the timeout of `drain`, unless a handler keeps adding new ones");
        return true;
    }

    if (why_explain_rejected_ack(&cluster->log, attempted != NULL ? attempted : suspects.first, out))
        return true;

    /* Repeated attempts show that GETJOB works, at least for some workers. */
    if (suspects.retried == NULL && why_explain_rejected_getjob(&cluster->log, suspects.first, out))
        return true;

    if (clock_is_real(cluster->clock))
        return false;
    return explain_clock(cluster, step, &suspects, out);
}
