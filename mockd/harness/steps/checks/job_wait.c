/* SPDX-License-Identifier: MIT */
#include "mockd/harness/steps/checks/job_wait.h"

#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/steps/step.h"
#include "mockd/model/node/node.h"
#include "mockd/model/node/queue.h"

#include <sys/param.h>

static bool has_blocked_worker(struct node *node, const struct job *replica)
{
    const struct queue *queue = queue_find(node, job_queue_name(replica));

    return queue != NULL && queue->waiting_count > 0;
}

/* Returns when the job's DELAY or RETRY elapses, or CLOCK_NEVER if the job needs something other than time.
 */
static int64_t get_due_us(const struct mockd *cluster, const struct ledger_job *job)
{
    int64_t due_us = CLOCK_NEVER;
    int64_t due_beside_worker_us = CLOCK_NEVER;
    bool is_queued = false;

    if (job->hold != NULL)
        return CLOCK_NEVER;

    FOR_EACH_NODE_UP (node, cluster) {
        const struct job *replica = node_find_job(node, &job->id);

        if (replica == NULL || node->is_frozen)
            continue;
        if (replica->state == JOB_QUEUED)
            is_queued = true;
        if (replica->state != JOB_ACTIVE || !job_can_be_queued(replica))
            continue;

        int64_t at_us = node_clock_us(node, replica->qtime_ms);

        due_us = MIN(due_us, at_us);
        if (has_blocked_worker(node, replica))
            due_beside_worker_us = MIN(due_beside_worker_us, at_us);
    }

    /* A job that is queued beyond a partition reaches a worker once the replica on that side is queued too.
     */
    return is_queued ? due_beside_worker_us : due_us;
}

static bool is_awaited(const struct mockd_step *step, const struct ledger_job *job)
{
    if (job->copies == 0 || !step_selects_queue(step, buffer_bytes(&job->queue->name)))
        return false;

    /* `settle` also waits for a replica that has missed the acknowledgment. */
    return job->state == LEDGER_OUTSTANDING || step->kind->run == step_run_settle;
}

struct job_wait job_wait_find(const struct mockd *cluster, const struct mockd_step *step)
{
    const struct job_wait none = {.ends_at_us = mockd_now_us(cluster)};
    struct job_wait wait = none;

    LIST_FOR_EACH (const struct ledger_job, job, &cluster->ledger->jobs, in_list) {
        if (!is_awaited(step, job))
            continue;

        int64_t due_us = get_due_us(cluster, job);

        if (due_us == CLOCK_NEVER || due_us <= none.ends_at_us)
            return none;
        if (wait.job == NULL || due_us < wait.ends_at_us)
            wait = (struct job_wait){job, due_us};
    }
    return wait;
}
