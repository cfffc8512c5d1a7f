/* SPDX-License-Identifier: MIT */
#include "client/worker/checkpoint.h"
#include "client/worker/suspects.h"
#include "client/worker/worker_calls.h"

#define CHECKPOINT_INTERVAL_US INT64_C(100000)

/* A waiting job has all but this fraction of its retry time left when the next job starts. */
enum { REFRESHES_PER_RETRY = 20 };

/* Brings forward the heartbeats of the jobs that are waiting for their turn. The next job may block for
 * almost the whole retry time, so the usual interval of half that time would not protect them. */
static void refresh_waiting_jobs(struct disq_worker *worker)
{
    const struct disq *client = worker->client;

    /* Skipping most checkpoints of a suspect's batch keeps its cost linear. */
    if (disq_worker_next_job(worker) == NULL || client->now_us < worker->refresh_at_us)
        return;
    worker->refresh_at_us = client->now_us + CHECKPOINT_INTERVAL_US;

    /* The replies to the previous heartbeats may have arrived while the handler was running. */
    disq_process(worker->client);
    disq_worker_finish_calls(worker);

    for (struct held *held = disq_worker_next_job(worker); held != NULL; held = held->next) {
        bool was_postponed = held->retry_s > 0 && held->pause_count == 0;
        int64_t postponed_at_us = held->heartbeat_at_us - held->retry_s * INT64_C(1000000) / 2;
        int64_t max_age_us = held->retry_s * INT64_C(1000000) / REFRESHES_PER_RETRY;

        if (was_postponed && client->now_us - postponed_at_us >= max_age_us) {
            held->heartbeat_at_us = client->now_us;
            disq_worker_set_job_state(worker, held, HELD_FETCHED);
        }
    }
}

void disq_checkpoint_start_if_due(struct disq_worker *worker, struct held *held)
{
    int64_t now_us = worker->client->now_us;
    int64_t worked_us = now_us - worker->resumed_at_us;

    if (worked_us < CHECKPOINT_INTERVAL_US && !worker->has_suspect)
        return;

    /* A handler that blocks for this long would also delay the first heartbeats of the next batch. Its job
     * may still be pending, in which case record_job_duration has not seen it yet. */
    if (worked_us > DISQ_FIRST_HEARTBEAT_US)
        worker->must_expedite_batch = true;

    worker->is_at_checkpoint = true;
    if (worker->isolation_left_us > 0 && disq_suspects_must_isolate(worker, held)) {
        worker->isolated = held;
        worker->checkpoint_end_us = now_us + worker->isolation_left_us;
    } else {
        /* However slow the cluster is, waiting for replies adds at most a tenth to the time of a batch. */
        worker->checkpoint_end_us = now_us + worked_us / 10;
    }

    refresh_waiting_jobs(worker);
}

int64_t disq_checkpoint_deadline(const struct disq_worker *worker)
{
    if (worker->isolated != NULL && !disq_suspects_must_isolate(worker, worker->isolated))
        return worker->client->now_us;
    return worker->checkpoint_end_us;
}

void disq_checkpoint_end_if_done(struct disq_worker *worker)
{
    int64_t now_us = worker->client->now_us;
    bool awaits_replies = worker->call_count > 0 && disq_worker_next_job(worker) != NULL;
    bool is_waiting = awaits_replies || worker->isolated != NULL;

    if (is_waiting && now_us < disq_checkpoint_deadline(worker))
        return;

    if (worker->isolated != NULL)
        worker->isolation_left_us = worker->checkpoint_end_us - now_us;
    worker->isolated = NULL;
    worker->is_at_checkpoint = false;
    worker->resumed_at_us = now_us;
}
