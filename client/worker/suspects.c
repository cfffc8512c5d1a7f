/* SPDX-License-Identifier: MIT */
#include "client/worker/suspects.h"
#include "client/state/job.h"

/* Returns a sort key for the job. Deliveries come in pairs, of which the second reverses the order of the
 * first, so any job precedes a single culprit in one of them, whatever else the batches contain. Each pair
 * has another pseudorandom order, which frees the jobs between two culprits. */
static int64_t get_order(const struct disq_job *job, int64_t redeliveries)
{
    uint64_t mixed = disq_job_id_hash(job->id) + (uint64_t)(redeliveries / 2) * UINT64_C(0x9e3779b97f4a7c15);
    int64_t order;

    mixed = (mixed ^ (mixed >> 32)) * UINT64_C(0xbf58476d1ce4e5b9);
    order = (int64_t)(mixed >> 1);
    return redeliveries % 2 == 0 ? order : -order;
}

void disq_suspects_reorder_batch(struct disq_worker *worker, int64_t redeliveries)
{
    struct disq_heap *sorted = NULL;

    /* A job that has not started is not delayed, so its by_delay node is free for sorting. */
    for (struct held *held = disq_worker_next_job(worker); held != NULL; held = held->next) {
        /* A first delivery has never crashed a worker, so it keeps its order, ahead of the others. */
        if (disq_job_count_deliveries(held->job) > 1)
            disq_heap_insert(&sorted, &held->by_delay, get_order(held->job, redeliveries));
    }

    while (sorted != NULL) {
        struct held *held = DISQ_HEAP_ENTRY(sorted, struct held, by_delay);

        disq_heap_remove(&held->by_delay);
        disq_worker_move_job_to_back(held);
    }
}

bool disq_suspects_must_isolate(const struct disq_worker *worker, const struct held *held)
{
    int64_t redeliveries;

    if (held->state != HELD_PENDING || disq_held_is_delayed(held))
        return false;

    /* Without heartbeats, the wait itself would use up deliveries of the jobs that are waiting. */
    if (worker->options.no_heartbeat || worker->is_stopping)
        return false;

    /* Isolation delays correct programs too, so it starts only halfway to dead_queue. */
    redeliveries = held->job->additional_deliveries;
    return redeliveries >= DISQ_SUSPECT_REDELIVERIES &&
           redeliveries >= disq_worker_get_deliveries_left(worker, held->job);
}
