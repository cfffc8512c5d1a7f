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

#define USE_SHORT_RETRY "if its handler has failed, use a short RETRY such as 1"
#define RAISE_TIMEOUT   "if it needs more time, raise the timeout of `drain`"

/* ---- Finding the job to blame ---- */

/* A selection of the step's outstanding jobs. A pointer is NULL if no job qualifies. */
struct suspects {
    const struct ledger_job *first;
    const struct ledger_job *held;    /* the job that has been in progress longest */
    const struct ledger_job *retried; /* the job that was redelivered last, if that was recent */
    uint64_t deliveries;              /* total for all of the jobs */
};

/* Returns the replica that a client is processing, or NULL. */
static const struct job *find_replica_in_progress(const struct mockd *cluster, const struct ledger_job *job)
{
    struct node *node = cluster->processes[job->node].node;
    const struct job *replica = node != NULL ? node_find_job(node, &job->id) : NULL;

    return replica != NULL && auto_clock_is_in_progress(replica) ? replica : NULL;
}

/* Returns true if the job was last delivered less than `count` quiet periods ago. */
static bool was_delivered_within(const struct mockd *cluster, const struct ledger_job *job, int count)
{
    return cluster->loop->real_us - job->delivered_real_us < count * auto_clock_get_quiet_period_us(cluster);
}

static struct suspects find_suspects(const struct mockd *cluster, const struct mockd_step *step)
{
    struct suspects suspects = {0};

    LIST_FOR_EACH (const struct ledger_job, job, &cluster->ledger->jobs, in_list) {
        if (job->state != LEDGER_OUTSTANDING ||
            !drain_includes_queue(step->data, buffer_bytes(&job->queue->name)))
            continue;

        /* If a client has acknowledged or deleted the job, only its diagnosis can say why it remains. */
        if (job->was_withdrawn)
            continue;

        if (suspects.first == NULL)
            suspects.first = job;
        suspects.deliveries += job->deliveries;

        bool is_oldest = suspects.held == NULL || job->delivered_real_us < suspects.held->delivered_real_us;
        bool is_newest =
            suspects.retried == NULL || job->delivered_real_us > suspects.retried->delivered_real_us;

        if (is_oldest && find_replica_in_progress(cluster, job) != NULL)
            suspects.held = job;

        /* A failed attempt takes one quiet period, so after two, something else is holding the job up. */
        if (is_newest && job->deliveries > 1 && was_delivered_within(cluster, job, 2))
            suspects.retried = job;
    }
    return suspects;
}

/* ---- Wording ---- */

static void print_job(const struct ledger_job *job, struct buffer *out)
{
    buffer_printf(out, "%.*s in queue %.*s", BYTES_ARG(job_id_bytes(&job->id)),
                  BYTES_ARG(buffer_bytes(&job->queue->name)));
}

static const char *describe_client(const struct client *client)
{
    return client->label != NULL ? client->label : client->address;
}

static void print_missing_ack(const struct mockd *cluster, const struct ledger_job *job, struct buffer *out)
{
    const struct job *replica = find_replica_in_progress(cluster, job);
    const struct client *worker = replica != NULL ? auto_clock_find_worker(replica) : NULL;

    if (worker != NULL)
        buffer_add_text(out, describe_client(worker));
    else if (replica != NULL)
        buffer_add_text(out, "a client that has disconnected");
    else
        buffer_add_text(out, "a client"); /* only the replica knows which */

    buffer_add_text(out, " has not acknowledged ");
    print_job(job, out);
}

static void print_attempts(const struct suspects *suspects, struct buffer *out)
{
    const struct ledger_job *job = suspects->retried;

    print_job(job, out);
    buffer_printf(out, " has had %" PRIu64 " attempts", job->deliveries);
    if (suspects->deliveries > job->deliveries)
        buffer_printf(out, " (and the other jobs %" PRIu64 ")", suspects->deliveries - job->deliveries);
    buffer_add_text(out, ", and may always fail");
}

/* Returns how to fit more attempts at the job into the step's timeout. */
static const char *suggest_more_attempts(const struct mockd *cluster, const struct ledger_job *job)
{
    bool waits_for_quiet_period = job->nacks == 0 && job->retry_s > 1;

    if (waits_for_quiet_period && auto_clock_get_quiet_period_us(cluster) > QUIET_PERIOD_MIN_US)
        return "set the cluster option idle_timeout=1s";
    return "raise the timeout of `drain`";
}

static void print_working(const struct skip_limit *limit, struct buffer *out)
{
    buffer_printf(out, "the clock cannot skip ahead, because %s sent WORKING for ",
                  describe_client(limit->worker));
    print_job(limit->job, out);
    if (limit->job->retry_s > 1)
        buffer_add_text(out, "; " USE_SHORT_RETRY);
    buffer_add_text(out, "; " RAISE_TIMEOUT);
}

static void print_expiring_job(const struct ledger_job *job, struct buffer *out)
{
    buffer_add_text(out, "the clock cannot skip ahead, because ");
    print_job(job, out);
    buffer_add_text(out, " expires within an hour; give it a longer TTL");
}

/* Explains why one of the step's jobs is still in progress. */
static void print_held_job(const struct mockd *cluster, const struct ledger_job *job,
                           enum skip_obstacle obstacle, struct buffer *out)
{
    print_missing_ack(cluster, job, out);

    if (cluster->auto_clock == NULL) {
        buffer_add_text(out, "; `advance` past its RETRY time to redeliver it");
        return;
    }

    if (obstacle == OBSTACLE_QUIET_PERIOD && was_delivered_within(cluster, job, 1)) {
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
        buffer_add_text(out, "; let that queue finish first, or use a short RETRY or DELAY");
}

/* ---- Choosing the obstacle ---- */

/* Returns the job that best shows what the workers have been doing. */
static const struct ledger_job *select_job(const struct suspects *suspects)
{
    if (suspects->retried != NULL)
        return suspects->retried;
    return suspects->held != NULL ? suspects->held : suspects->first;
}

bool drain_explain_obstacle(const struct mockd *cluster, const struct mockd_step *step, struct buffer *out)
{
    const struct suspects suspects = find_suspects(cluster, step);
    struct skip_limit limit = {0};

    /* The jobs of a `consume` step do not depend on real time. */
    if (suspects.first == NULL || step->needs_cluster_time)
        return false;
    if (why_explain_rejected_ack(&cluster->log, select_job(&suspects), out))
        return true;

    /* Repeated attempts show that GETJOB works, at least for some workers. */
    if (suspects.retried == NULL && why_explain_rejected_getjob(&cluster->log, suspects.first, out))
        return true;

    if (clock_is_real(cluster->clock))
        return false;
    if (cluster->auto_clock != NULL && !step->needs_program)
        limit = auto_clock_get_limit(cluster->auto_clock);

    bool is_other_queue =
        limit.job != NULL && !drain_includes_queue(step->data, buffer_bytes(&limit.job->queue->name));

    /* If one of the step's own jobs is expiring, the diagnosis says why it is still queued. */
    bool is_expiring = limit.obstacle == OBSTACLE_EXPIRING_JOB && is_other_queue;

    if (cluster->auto_clock != NULL && suspects.retried != NULL) {
        print_attempts(&suspects, out);
        buffer_add_text(out, "; ");
        if (limit.obstacle != OBSTACLE_WORKING && !is_expiring) {
            buffer_printf(out, "if it only needs more attempts, %s",
                          suggest_more_attempts(cluster, suspects.retried));
            return true;
        }
    }

    /* The step's own job comes before that of another queue, whose worker may merely be busy. */
    if (limit.obstacle == OBSTACLE_WORKING)
        print_working(&limit, out);
    else if (is_expiring)
        print_expiring_job(limit.job, out);
    else if (suspects.held != NULL)
        print_held_job(cluster, suspects.held, limit.obstacle, out);
    else if (is_other_queue)
        print_other_queue(cluster, &limit, out);
    else
        return false;
    return true;
}
