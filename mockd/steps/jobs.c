/* SPDX-License-Identifier: MIT */
/* What has become of each job: the question `jobs`, and the step `drain`, which waits until clients have done
 * all jobs. */
#include "mockd/base/reply.h"
#include "mockd/cluster/delivery_check.h"
#include "mockd/conn/loop.h"
#include "mockd/node/message.h"
#include "mockd/node/node.h"
#include "mockd/steps/background.h"
#include "mockd/steps/step.h"
#include "mockd/why/why.h"

#include <stdio.h>

enum { NAMED_MAX = 3 }; /* jobs in an error */

/* Where a job is, or how it has ended. */
struct job_state_now {
    const char *word;     /* NULL: its ADDJOB has failed */
    int node;             /* the node that queued or delivered it last */
    bool is_left;         /* a client can still get it, or has it */
    int64_t queued_at_us; /* when a node will queue it; CLOCK_NEVER: it is queued, or will not be */
};

/* A job whose acknowledgement has not reached all nodes may be in a queue again. A delayed job counts as
 * queued. */
static struct job_state_now find_state(const struct mockd *cluster, const struct tracked_job *tracked)
{
    struct job_state_now now = {.node = tracked->node, .queued_at_us = CLOCK_NEVER};
    bool is_held = false, is_queued = false, is_once = tracked->is_at_most_once;

    FOR_EACH_NODE_UP (node, cluster) {
        const struct job *job = node_find_job(node, &tracked->id);
        int index = node->self->address.bus_index;

        is_held |= job != NULL;
        if (job != NULL && job->state == JOB_ACTIVE && job_may_be_queued(job) &&
            node_clock_us(node, job->qtime_ms) < now.queued_at_us)
            now.queued_at_us = node_clock_us(node, job->qtime_ms);
        if (job == NULL || job->state != JOB_QUEUED || (is_queued && index != tracked->node))
            continue;
        is_queued = true;
        now.node = index;
    }
    if (is_queued)
        now.word = "queued";
    else if (tracked->is_expired && tracked->has_reply)
        now.word = "lost";
    else if (tracked->done)
        now.word = tracked->is_deleted ? "deleted" : "acknowledged";
    else if (tracked->deliveries > 0 && (is_held || is_once))
        now.word = "delivered";
    else if (is_held)
        now.word = "queued";
    else if (tracked->deliveries > 0 || tracked->has_reply)
        now.word = "lost";
    now.is_left = is_queued || (is_held && !tracked->done && !(is_once && tracked->deliveries > 0));
    if (is_queued)
        now.queued_at_us = CLOCK_NEVER;
    return now;
}

bool query_jobs(struct mockd *cluster, struct buffer *out, struct args *args)
{
    const struct delivery_check *check = cluster->delivery_check;
    size_t at = out->size, job_at;

    if (check == NULL)
        return args_fail(args, "jobs needs a cluster with check_delivery=yes");
    LIST_FOR_EACH (const struct tracked_job, job, &check->jobs, in_list) {
        struct job_state_now now = find_state(cluster, job);

        if (now.word == NULL)
            continue;
        job_at = out->size;
        reply_named_bytes(out, "id", job_id_bytes(&job->id));
        reply_named_bytes(out, "queue", buffer_bytes(&job->queue));
        reply_named_bytes(out, "body", buffer_bytes(&job->body));
        reply_named_text(out, "state", now.word);
        reply_named_text(out, "node", mockd_node_name(cluster, now.node));
        reply_named_integer(out, "deliveries", (int64_t)job->deliveries);
        reply_named_integer(out, "nacks", (int64_t)job->nacks);
        reply_array_since(out, job_at);
    }
    reply_array_since(out, at);
    return true;
}

struct drain_step {
    int count;
    const char *queues[]; /* none: all */
};

bool step_drain_parse(struct args *args, struct mockd_step *step)
{
    struct drain_step *data =
        step_data_new(step, sizeof(*data) + (size_t)args->argc * sizeof(data->queues[0]));

    while (args_peek(args) != NULL && !args_is_next(args, "within"))
        args_take_text(args, &data->queues[data->count++]);
    return true;
}

static bool names_queue_of(const struct drain_step *drain, const struct tracked_job *job)
{
    for (int i = 0; i < drain->count; i++)
        if (bytes_equal(buffer_bytes(&job->queue), bytes_of(drain->queues[i])))
            return true;
    return drain->count == 0;
}

/* Without a queue: in any. */
static bool had_job(const struct delivery_check *check, const char *queue)
{
    LIST_FOR_EACH (const struct tracked_job, job, &check->jobs, in_list)
        if (queue == NULL || bytes_equal(buffer_bytes(&job->queue), bytes_of(queue)))
            return true;
    return queue == NULL ? check->dropped_by_queue.count > 0
                         : map_get(&check->dropped_by_queue, bytes_of(queue)) != NULL;
}

/* True if jobs may be on their way between nodes, or in the append-only file of one that is down. */
static bool may_return(const struct mockd *cluster)
{
    for (int i = 0; i < mockd_node_count(cluster); i++)
        if (cluster->processes[i].node == NULL && disk_bytes(cluster->processes[i].disk, DISK_JOBS).size > 0)
            return true;
    LIST_FOR_EACH (const struct bus_message, message, &cluster->bus->messages, on_bus)
        if (message->kind == MSG_REPLJOB || message->kind == MSG_YOURJOBS)
            return true;
    return false;
}

/* Names the first jobs of these queues that are lost in outcome->got, or if there is none, that are left.
 * Returns how many. Sets step->needs_cluster_time if a background consumer can take one of them. */
static int find_left(struct mockd *cluster, struct mockd_step *step, bool *is_lost, struct job_id *first,
                     struct mockd_outcome *outcome)
{
    const struct drain_step *drain = step->data;
    size_t size = 0;
    int count = 0;

    cluster->drain_next_us = CLOCK_NEVER;
    cluster->drained_at_real_us = cluster->loop->real_us;
    LIST_FOR_EACH (const struct tracked_job, job, &cluster->delivery_check->jobs, in_list) {
        struct job_state_now now = {0};

        if (!names_queue_of(drain, job))
            continue;
        now = find_state(cluster, job);
        if (!now.is_left && (now.word == NULL || strcmp(now.word, "lost") != 0))
            continue;
        step->needs_cluster_time |= background_has_consumer(cluster, buffer_bytes(&job->queue));
        if (now.queued_at_us < cluster->drain_next_us)
            cluster->drain_next_us = now.queued_at_us;
        if (now.is_left && *is_lost)
            continue;
        if (!now.is_left && !*is_lost) {
            size = 0;
            count = 0;
        }
        *is_lost = !now.is_left;
        if (count == 0)
            *first = job->id;
        if (count++ < NAMED_MAX)
            size += (size_t)snprintf(outcome->got + size, sizeof(outcome->got) - size, "%s%.40s %s%s%s",
                                     count > 1 ? ", " : "", job->id.text, now.word, now.is_left ? " by " : "",
                                     now.is_left ? mockd_node_name(cluster, now.node) : "");
    }
    return count;
}

/* Adds to outcome->got why the first job in it is left. */
static void say_why(const struct mockd *cluster, const struct job_id *id, struct mockd_outcome *outcome)
{
    struct bytes line;
    size_t size = strlen(outcome->got);
    struct buffer why = {0};

    why_explain(&cluster->log, job_id_bytes(id), &why);
    line = buffer_bytes(&why);
    bytes_cut(&line, ':');
    line = bytes_cut(&line, '\n');
    if (line.size > 0)
        snprintf(outcome->got + size, sizeof(outcome->got) - size, "; the first:%.*s", BYTES_ARG(line));
    buffer_fini(&why);
}

int step_drain_run(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome)
{
    const struct drain_step *drain = step->data;
    const char *producer = background_find_producer(cluster, drain->queues, drain->count);
    struct job_id first = {0};
    bool is_lost = false;
    int rc;

    if (cluster->delivery_check == NULL)
        return step_fail(outcome, MOCKD_INVALID, "drain needs a cluster with check_delivery=yes");
    step->needs_cluster_time = producer != NULL;
    if (producer != NULL) {
        step_fail(outcome, 0, "the end of `%s`", producer);
        snprintf(outcome->got, sizeof(outcome->got), "it is still running");
        return step_wait(cluster, step, outcome);
    }
    snprintf(outcome->got, sizeof(outcome->got), "none");
    if (!had_job(cluster->delivery_check, NULL))
        return step_fail(outcome, MOCKD_FAILED, "an earlier ADDJOB");
    for (int i = 0; i < drain->count; i++)
        if (!had_job(cluster->delivery_check, drain->queues[i]))
            return step_fail(outcome, MOCKD_FAILED, "an earlier ADDJOB to queue %s", drain->queues[i]);
    if (find_left(cluster, step, &is_lost, &first, outcome) == 0)
        return 0;
    step_fail(outcome, 0, "all jobs to be done");
    rc = is_lost && !may_return(cluster) ? MOCKD_FAILED : step_wait(cluster, step, outcome);
    if (rc == MOCKD_FAILED)
        say_why(cluster, &first, outcome);
    return rc;
}
