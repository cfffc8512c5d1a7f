/* SPDX-License-Identifier: MIT */
/* The `jobs` query, which lists job states, and the `drain` step, which waits until all jobs are done. */
#include "mockd/base/reply.h"
#include "mockd/cluster/delivery_check.h"
#include "mockd/conn/loop.h"
#include "mockd/node/message.h"
#include "mockd/node/node.h"
#include "mockd/steps/background.h"
#include "mockd/steps/step.h"
#include "mockd/why/why.h"

#include <stdio.h>

enum { LISTED_JOBS_MAX = 3 }; /* maximum number of jobs listed in an error message */

struct job_status {
    const char *state;    /* state name, or NULL if the job's ADDJOB failed */
    int node;             /* node that most recently queued or delivered the job */
    bool is_pending;      /* true if the job can still be delivered or is being processed */
    int64_t queued_at_us; /* time at which the job will next be queued, or CLOCK_NEVER */
};

/* Returns a job's status. Delayed jobs count as queued, as do jobs requeued because of a missed ACK. */
static struct job_status get_job_status(const struct mockd *cluster, const struct tracked_job *tracked)
{
    struct job_status status = {.node = tracked->node, .queued_at_us = CLOCK_NEVER};
    bool is_held = false, is_queued = false, is_once = tracked->is_at_most_once;

    FOR_EACH_NODE_UP (node, cluster) {
        const struct job *job = node_find_job(node, &tracked->id);
        int index = node->self->address.bus_index;

        is_held |= job != NULL;
        if (job != NULL && job->state == JOB_ACTIVE && job_can_be_queued(job) &&
            node_clock_us(node, job->qtime_ms) < status.queued_at_us)
            status.queued_at_us = node_clock_us(node, job->qtime_ms);
        if (job == NULL || job->state != JOB_QUEUED || (is_queued && index != tracked->node))
            continue;
        is_queued = true;
        status.node = index;
    }
    if (is_queued)
        status.state = "queued";
    else if (tracked->is_expired && tracked->has_reply)
        status.state = "lost";
    else if (tracked->done)
        status.state = tracked->is_deleted ? "deleted" : "acknowledged";
    else if (tracked->deliveries > 0 && (is_held || is_once))
        status.state = "delivered";
    else if (is_held)
        status.state = "queued";
    else if (tracked->deliveries > 0 || tracked->has_reply)
        status.state = "lost";
    status.is_pending = is_queued || (is_held && !tracked->done && !(is_once && tracked->deliveries > 0));
    if (is_queued)
        status.queued_at_us = CLOCK_NEVER;
    return status;
}

bool query_jobs(struct mockd *cluster, struct buffer *out, struct args *args)
{
    const struct delivery_check *check = cluster->delivery_check;
    size_t at = out->size, job_at;

    if (check == NULL)
        return args_fail(args, "jobs requires a cluster with check_delivery=yes");
    LIST_FOR_EACH (const struct tracked_job, job, &check->jobs, in_list) {
        struct job_status status = get_job_status(cluster, job);

        if (status.state == NULL)
            continue;
        job_at = out->size;
        reply_add_bytes_field(out, "id", job_id_bytes(&job->id));
        reply_add_bytes_field(out, "queue", buffer_bytes(&job->queue));
        reply_add_bytes_field(out, "body", buffer_bytes(&job->body));
        reply_add_text_field(out, "state", status.state);
        reply_add_text_field(out, "node", mockd_node_name(cluster, status.node));
        reply_add_integer_field(out, "deliveries", (int64_t)job->deliveries);
        reply_add_integer_field(out, "nacks", (int64_t)job->nacks);
        reply_wrap_in_array(out, job_at);
    }
    reply_wrap_in_array(out, at);
    return true;
}

struct drain_step {
    int count;
    const char *queues[]; /* queues to drain; an empty list selects all queues */
};

bool step_parse_drain(struct args *args, struct mockd_step *step)
{
    struct drain_step *data =
        step_alloc_data(step, sizeof(*data) + (size_t)args->argc * sizeof(data->queues[0]));

    while (args_peek(args) != NULL && !args_next_equals(args, "within"))
        args_parse_text(args, &data->queues[data->count++]);
    return true;
}

static bool drain_includes_job(const struct drain_step *drain, const struct tracked_job *job)
{
    for (int i = 0; i < drain->count; i++)
        if (bytes_equal(buffer_bytes(&job->queue), bytes_of(drain->queues[i])))
            return true;
    return drain->count == 0;
}

static bool has_queue_been_used(const struct delivery_check *check, const char *queue)
{
    LIST_FOR_EACH (const struct tracked_job, job, &check->jobs, in_list)
        if (queue == NULL || bytes_equal(buffer_bytes(&job->queue), bytes_of(queue)))
            return true;
    return queue == NULL ? check->dropped_by_queue.count > 0
                         : map_get(&check->dropped_by_queue, bytes_of(queue)) != NULL;
}

/* Returns true if a lost job could reappear from an in-flight message or the AOF of a node that is down. */
static bool has_recoverable_jobs(const struct mockd *cluster)
{
    for (int i = 0; i < mockd_node_count(cluster); i++)
        if (cluster->processes[i].node == NULL &&
            disk_get_contents(cluster->processes[i].disk, DISK_JOBS).size > 0)
            return true;
    LIST_FOR_EACH (const struct bus_message, message, &cluster->bus->messages, on_bus)
        if (message->kind == MSG_REPLJOB || message->kind == MSG_YOURJOBS)
            return true;
    return false;
}

/* Lists the first few lost jobs in outcome->got and returns the number of lost jobs. If none are lost, does
 * the same for pending jobs. Sets step->needs_cluster_time if a background consumer can fetch one. */
static int list_unfinished_jobs(struct mockd *cluster, struct mockd_step *step, bool *is_lost,
                                struct job_id *first, struct mockd_outcome *outcome)
{
    const struct drain_step *drain = step->data;
    size_t size = 0;
    int count = 0;

    cluster->drain_next_us = CLOCK_NEVER;
    cluster->drained_at_real_us = cluster->loop->real_us;
    LIST_FOR_EACH (const struct tracked_job, job, &cluster->delivery_check->jobs, in_list) {
        struct job_status status = {0};

        if (!drain_includes_job(drain, job))
            continue;
        status = get_job_status(cluster, job);
        if (!status.is_pending && (status.state == NULL || strcmp(status.state, "lost") != 0))
            continue;
        step->needs_cluster_time |= background_has_consumer(cluster, buffer_bytes(&job->queue));
        if (status.queued_at_us < cluster->drain_next_us)
            cluster->drain_next_us = status.queued_at_us;
        if (status.is_pending && *is_lost)
            continue;
        if (!status.is_pending && !*is_lost) {
            size = 0;
            count = 0;
        }
        *is_lost = !status.is_pending;
        if (count == 0)
            *first = job->id;
        if (count++ < LISTED_JOBS_MAX)
            size += (size_t)snprintf(outcome->got + size, sizeof(outcome->got) - size, "%s%.40s %s%s%s",
                                     count > 1 ? ", " : "", job->id.text, status.state,
                                     status.is_pending ? " by " : "",
                                     status.is_pending ? mockd_node_name(cluster, status.node) : "");
    }
    return count;
}

static void append_diagnosis(const struct mockd *cluster, const struct job_id *id,
                             struct mockd_outcome *outcome)
{
    struct bytes line;
    size_t size = strlen(outcome->got);
    struct buffer diagnosis = {0};

    why_explain(&cluster->log, job_id_bytes(id), &diagnosis);
    line = buffer_bytes(&diagnosis);
    bytes_next_token(&line, ':');
    line = bytes_next_token(&line, '\n');
    if (line.size > 0)
        snprintf(outcome->got + size, sizeof(outcome->got) - size, "; first job:%.*s", BYTES_ARG(line));
    buffer_fini(&diagnosis);
}

int step_run_drain(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome)
{
    const struct drain_step *drain = step->data;
    const char *producer = background_find_producer(cluster, drain->queues, drain->count);
    struct job_id first = {0};
    bool is_lost = false;
    int rc;

    if (cluster->delivery_check == NULL)
        return step_fail(outcome, MOCKD_INVALID, "drain requires a cluster with check_delivery=yes");
    step->needs_cluster_time = producer != NULL;
    if (producer != NULL) {
        step_fail(outcome, 0, "`%s` to finish", producer);
        snprintf(outcome->got, sizeof(outcome->got), "still running");
        return step_wait(cluster, step, outcome);
    }
    snprintf(outcome->got, sizeof(outcome->got), "none");
    if (!has_queue_been_used(cluster->delivery_check, NULL))
        return step_fail(outcome, MOCKD_FAILED, "an earlier ADDJOB");
    for (int i = 0; i < drain->count; i++)
        if (!has_queue_been_used(cluster->delivery_check, drain->queues[i]))
            return step_fail(outcome, MOCKD_FAILED, "an earlier ADDJOB to queue %s", drain->queues[i]);
    if (list_unfinished_jobs(cluster, step, &is_lost, &first, outcome) == 0)
        return 0;
    step_fail(outcome, 0, "all jobs to be done");
    rc = is_lost && !has_recoverable_jobs(cluster) ? MOCKD_FAILED : step_wait(cluster, step, outcome);
    if (rc == MOCKD_FAILED)
        append_diagnosis(cluster, &first, outcome);
    return rc;
}
