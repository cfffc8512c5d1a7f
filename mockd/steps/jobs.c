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

enum { LISTED_JOBS_MAX = 3 }; /* maximum number of jobs listed in an error message */

/* The state of a job in the cluster as a whole, as opposed to the state of one replica. */
enum overall_state {
    STATE_NOT_ADDED, /* the job's ADDJOB failed */
    STATE_QUEUED,
    STATE_DELIVERED,
    STATE_ACKNOWLEDGED,
    STATE_DELETED,
    STATE_LOST,
};

static const char *const state_names[] = {
    [STATE_QUEUED] = "queued",   [STATE_DELIVERED] = "delivered", [STATE_ACKNOWLEDGED] = "acknowledged",
    [STATE_DELETED] = "deleted", [STATE_LOST] = "lost",
};

/* A summary of a job's replicas on the nodes that are up. */
struct replicas {
    bool exist;
    bool is_queued;        /* true if any node has the job in its queue */
    int queued_on;         /* one such node, preferably the one that last queued or delivered the job */
    int64_t next_queue_us; /* earliest time at which an active replica will be queued, or CLOCK_NEVER */
};

struct job_status {
    enum overall_state state;
    int node;             /* node that most recently queued or delivered the job */
    bool is_pending;      /* true if the job can still be delivered or is being processed */
    int64_t queued_at_us; /* time at which the job will next be queued, or CLOCK_NEVER */
};

static struct replicas survey_replicas(const struct mockd *cluster, const struct tracked_job *tracked)
{
    struct replicas replicas = {.next_queue_us = CLOCK_NEVER};

    FOR_EACH_NODE_UP (node, cluster) {
        const struct job *job = node_find_job(node, &tracked->id);
        int index = node->self->address.bus_index;

        if (job == NULL)
            continue;
        replicas.exist = true;

        if (job->state == JOB_QUEUED) {
            if (!replicas.is_queued || index == tracked->node)
                replicas.queued_on = index;
            replicas.is_queued = true;
        } else if (job->state == JOB_ACTIVE && job_can_be_queued(job)) {
            int64_t queue_us = node_clock_us(node, job->qtime_ms);

            if (queue_us < replicas.next_queue_us)
                replicas.next_queue_us = queue_us;
        }
    }
    return replicas;
}

/* Returns the state of a job that no node has in its queue. */
static enum overall_state get_unqueued_state(const struct tracked_job *job, bool has_replica)
{
    /* Expiry also marks a job as done, but the producer was told that this one would be delivered. */
    if (job->is_expired && job->has_reply)
        return STATE_LOST;
    if (job->done)
        return job->is_deleted ? STATE_DELETED : STATE_ACKNOWLEDGED;

    if (job->deliveries > 0) {
        /* An at-most-once job is never redelivered, so it no longer needs a replica. */
        if (has_replica || job->is_at_most_once)
            return STATE_DELIVERED;
        return STATE_LOST;
    }

    /* A delayed job counts as queued. */
    if (has_replica)
        return STATE_QUEUED;
    return job->has_reply ? STATE_LOST : STATE_NOT_ADDED;
}

static struct job_status get_job_status(const struct mockd *cluster, const struct tracked_job *job)
{
    struct replicas replicas = survey_replicas(cluster, job);
    bool had_only_delivery = job->is_at_most_once && job->deliveries > 0;

    /* Even an acknowledged job is queued if a node missed the acknowledgment and requeued it. */
    if (replicas.is_queued) {
        return (struct job_status){
            .state = STATE_QUEUED,
            .node = replicas.queued_on,
            .is_pending = true,
            .queued_at_us = CLOCK_NEVER,
        };
    }

    return (struct job_status){
        .state = get_unqueued_state(job, replicas.exist),
        .node = job->node,
        .is_pending = replicas.exist && !job->done && !had_only_delivery,
        .queued_at_us = replicas.next_queue_us,
    };
}

/* ---- The jobs query ---- */

static void reply_add_job(const struct mockd *cluster, const struct tracked_job *job,
                          const struct job_status *status, struct buffer *out)
{
    size_t start = out->size;

    reply_add_bytes_field(out, "id", job_id_bytes(&job->id));
    reply_add_bytes_field(out, "queue", buffer_bytes(&job->queue));
    reply_add_bytes_field(out, "body", buffer_bytes(&job->body));
    reply_add_text_field(out, "state", state_names[status->state]);
    reply_add_text_field(out, "node", mockd_node_name(cluster, status->node));
    reply_add_integer_field(out, "deliveries", (int64_t)job->deliveries);
    reply_add_integer_field(out, "nacks", (int64_t)job->nacks);
    reply_wrap_in_array(out, start);
}

bool query_jobs(struct mockd *cluster, struct buffer *out, struct args *args)
{
    const struct delivery_check *check = cluster->delivery_check;
    size_t start = out->size;

    if (check == NULL)
        return args_fail(args, "jobs requires a cluster with track_jobs=yes");

    LIST_FOR_EACH (const struct tracked_job, job, &check->jobs, in_list) {
        struct job_status status = get_job_status(cluster, job);

        if (status.state != STATE_NOT_ADDED)
            reply_add_job(cluster, job, &status, out);
    }
    reply_wrap_in_array(out, start);
    return true;
}

/* ---- The drain step ---- */

struct drain_step {
    int count;
    const char *queues[]; /* queues to drain; an empty list selects all queues */
};

/* The first few jobs of some kind, for an error message. */
struct job_sample {
    int count;
    const struct tracked_job *jobs[LISTED_JOBS_MAX];
};

/* The jobs that keep a `drain` from succeeding. */
struct unfinished_jobs {
    struct job_sample pending;
    struct job_sample lost;
    int64_t next_queue_us;        /* earliest time at which one of them will be queued, or CLOCK_NEVER */
    bool has_background_consumer; /* true if a `consume` step reads from one of their queues */
};

bool step_parse_drain(struct args *args, struct mockd_step *step)
{
    size_t queues_size = (size_t)args->argc * sizeof(const char *);
    struct drain_step *data = step_alloc_data(step, sizeof(*data) + queues_size);

    while (args_peek(args) != NULL && !args_next_equals(args, "within")) {
        args_parse_text(args, &data->queues[data->count]);
        data->count++;
    }
    return true;
}

static bool is_job_in_queue(const struct tracked_job *job, const char *queue)
{
    return bytes_equal(buffer_bytes(&job->queue), bytes_of(queue));
}

static bool drain_includes_job(const struct drain_step *drain, const struct tracked_job *job)
{
    if (drain->count == 0)
        return true;

    for (int i = 0; i < drain->count; i++) {
        if (is_job_in_queue(job, drain->queues[i]))
            return true;
    }
    return false;
}

static bool has_queue_been_used(const struct delivery_check *check, const char *queue)
{
    LIST_FOR_EACH (const struct tracked_job, job, &check->jobs, in_list) {
        if (is_job_in_queue(job, queue))
            return true;
    }

    /* The queue's jobs may all have been finished and pruned from the list. */
    return map_get(&check->dropped_by_queue, bytes_of(queue)) != NULL;
}

/* Fails if the step names a queue that never had a job. It would otherwise succeed without testing anything,
 * for example because of a misspelled name. Returns 0 or MOCKD_FAILED. */
static int check_jobs_were_added(const struct delivery_check *check, const struct drain_step *drain,
                                 struct step_outcome *outcome)
{
    step_set_actual(outcome, "none");

    if (list_is_empty(&check->jobs) && check->dropped_by_queue.count == 0)
        return step_fail(outcome, MOCKD_FAILED, "an earlier ADDJOB");

    for (int i = 0; i < drain->count; i++) {
        if (!has_queue_been_used(check, drain->queues[i]))
            return step_fail(outcome, MOCKD_FAILED, "an earlier ADDJOB to queue %s", drain->queues[i]);
    }
    return 0;
}

/* Returns true if a lost job could reappear from an in-flight message or the AOF of a node that is down. */
static bool has_recoverable_jobs(const struct mockd *cluster)
{
    for (int i = 0; i < mockd_node_count(cluster); i++) {
        const struct process *process = &cluster->processes[i];
        bool is_down = process->node == NULL;

        if (is_down && disk_get_contents(process->disk, DISK_JOBS).size > 0)
            return true;
    }

    LIST_FOR_EACH (const struct bus_message, message, &cluster->bus->messages, on_bus) {
        if (message->kind == MSG_REPLJOB || message->kind == MSG_YOURJOBS)
            return true;
    }
    return false;
}

static void add_to_sample(struct job_sample *sample, const struct tracked_job *job)
{
    if (sample->count < LISTED_JOBS_MAX)
        sample->jobs[sample->count++] = job;
}

static struct unfinished_jobs find_unfinished_jobs(struct mockd *cluster, const struct drain_step *drain)
{
    struct unfinished_jobs unfinished = {.next_queue_us = CLOCK_NEVER};

    LIST_FOR_EACH (const struct tracked_job, job, &cluster->delivery_check->jobs, in_list) {
        struct job_status status;

        if (!drain_includes_job(drain, job))
            continue;

        status = get_job_status(cluster, job);
        if (status.is_pending)
            add_to_sample(&unfinished.pending, job);
        else if (status.state == STATE_LOST)
            add_to_sample(&unfinished.lost, job);
        else
            continue;

        if (status.queued_at_us < unfinished.next_queue_us)
            unfinished.next_queue_us = status.queued_at_us;
        if (background_has_consumer(cluster, buffer_bytes(&job->queue)))
            unfinished.has_background_consumer = true;
    }
    return unfinished;
}

/* Appends a list such as "D-1 queued by A, D-2 delivered by B". */
static void print_jobs(const struct mockd *cluster, const struct job_sample *sample, struct buffer *out)
{
    for (int i = 0; i < sample->count; i++) {
        const struct tracked_job *job = sample->jobs[i];
        struct job_status status = get_job_status(cluster, job);

        if (i > 0)
            buffer_add_text(out, ", ");
        buffer_printf(out, "%.*s %s", BYTES_ARG(job_id_bytes(&job->id)), state_names[status.state]);
        if (status.is_pending)
            buffer_printf(out, " by %s", mockd_node_name(cluster, status.node));
    }
}

/* Appends the job's diagnosis, if it has one. */
static void print_diagnosis(const struct mockd *cluster, const struct tracked_job *job, struct buffer *out)
{
    struct buffer explanation = {0};
    struct bytes rest;
    struct bytes diagnosis;

    why_explain(&cluster->log, job_id_bytes(&job->id), &explanation);

    /* The explanation has the form "KIND ID: DIAGNOSIS\n". */
    rest = buffer_bytes(&explanation);
    bytes_next_token(&rest, ':');
    diagnosis = bytes_next_token(&rest, '\n');
    if (diagnosis.size > 0)
        buffer_printf(out, "; first job:%.*s", BYTES_ARG(diagnosis));

    buffer_fini(&explanation);
}

/* Lists the lost jobs as the step's actual value, or the pending jobs if none is lost. */
static void report_unfinished_jobs(const struct mockd *cluster, const struct unfinished_jobs *unfinished,
                                   bool with_diagnosis, struct step_outcome *outcome)
{
    const struct job_sample *sample = unfinished->lost.count > 0 ? &unfinished->lost : &unfinished->pending;
    struct buffer actual = {0};

    print_jobs(cluster, sample, &actual);
    if (with_diagnosis)
        print_diagnosis(cluster, sample->jobs[0], &actual);

    step_set_expected(outcome, "all jobs to be done");
    step_set_actual(outcome, "%s", actual.data);
    buffer_fini(&actual);
}

static int wait_for_jobs(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    struct unfinished_jobs unfinished = find_unfinished_jobs(cluster, step->data);
    int rc;

    /* Publish what the step is waiting for, because it determines when the virtual clock may advance. */
    step->needs_cluster_time = unfinished.has_background_consumer;
    cluster->drain_next_us = unfinished.next_queue_us;
    cluster->drained_at_real_us = cluster->loop->real_us;

    if (unfinished.pending.count == 0 && unfinished.lost.count == 0)
        return 0;

    /* There is no point in waiting for a job that is lost for good. */
    if (unfinished.lost.count > 0 && !has_recoverable_jobs(cluster))
        rc = MOCKD_FAILED;
    else
        rc = step_wait(cluster, step, outcome);

    /* A diagnosis indexes the whole event log, which is too slow to do on every poll. */
    report_unfinished_jobs(cluster, &unfinished, rc == MOCKD_FAILED, outcome);
    return rc;
}

int step_run_drain(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    const struct drain_step *drain = step->data;
    const char *producer;
    int rc;

    if (cluster->delivery_check == NULL)
        return step_fail(outcome, MOCKD_INVALID, "drain requires a cluster with track_jobs=yes");

    /* The queues are not drained while a `produce` step still has jobs to add. */
    producer = background_find_producer(cluster, drain->queues, drain->count);
    step->needs_cluster_time = producer != NULL;
    if (producer != NULL) {
        step_set_expected(outcome, "`%s` to finish", producer);
        step_set_actual(outcome, "still running");
        return step_wait(cluster, step, outcome);
    }

    rc = check_jobs_were_added(cluster->delivery_check, drain, outcome);
    if (rc != 0)
        return rc;

    return wait_for_jobs(cluster, step, outcome);
}
