/* SPDX-License-Identifier: MIT */
#include "client/worker/dead_letters.h"
#include "client/dispatch/conn_manager.h"
#include "client/state/pool.h"

#define FIRST_BACKOFF_US INT64_C(1000000)
#define MAX_BACKOFF_US   INT64_C(60000000)

enum {
    PARKED_BYTES_MAX = 16 << 20, /* unlike a delayed job, a parked one needs its body */
    UNPARKED_JOBS_MAX = 256,     /* jobs added at a time, so that fetches and heartbeats get their turn */
};

/* Fails the ADDJOBs that are still in flight, by closing their connections. */
static void cancel_remaining(struct disq *client)
{
    for (struct disq_node *node = client->nodes; node != NULL; node = node->next) {
        if (node->side_conn != NULL && node->side_conn->expected != NULL)
            disq_conns_drop(client, node->side_conn, DISQ_CANCELLED);
    }
}

void disq_dead_letters_record_result(struct disq_worker *worker, const struct disq_call *addjob)
{
    struct dead_letter_backoff *backoff = &worker->dead_letters;
    struct disq *client = worker->client;
    int64_t first_us;

    if (addjob->rc == 0) {
        backoff->failures = 0;
        backoff->retry_at_us = 0;
        return;
    }

    /* A node replicates a connection's jobs one by one, so each of the others would wait just as long. Any
     * other error reply is immediate. */
    if (addjob->rc == DISQ_NOREPL)
        cancel_remaining(client);

    if (client->now_us < backoff->retry_at_us) /* the job was sent along with one that has already failed */
        return;

    /* Other jobs should get at least as much time as a failure takes from them, even after jitter. */
    first_us = FIRST_BACKOFF_US + 2 * (client->now_us - addjob->started_at_us);
    backoff->failures++;
    backoff->retry_at_us =
        client->now_us + disq_backoff_us(disq_get_env(client), first_us, MAX_BACKOFF_US, backoff->failures);
}

static void unpark_job(struct disq_worker *worker, struct held *held)
{
    worker->dead_letters.parked_count--;
    worker->dead_letters.parked_bytes -= held->job->body_size;
    disq_worker_set_job_state(worker, held, HELD_TO_ADD);
}

static bool has_room(const struct disq_worker *worker)
{
    return (int64_t)disq_worker_count_waiting(worker) < worker->options.max_delayed &&
           worker->dead_letters.parked_bytes < PARKED_BYTES_MAX;
}

void disq_dead_letters_park(struct disq_worker *worker, struct held *held)
{
    if (worker->is_stopping || !has_room(worker)) {
        disq_worker_abandon_job(worker, held);
        return;
    }

    worker->dead_letters.parked_count++;
    worker->dead_letters.parked_bytes += held->job->body_size;
    disq_worker_set_job_state(worker, held, HELD_PARKED);
}

bool disq_dead_letters_must_wait(const struct disq_worker *worker)
{
    return worker->client->now_us < worker->dead_letters.retry_at_us && !worker->is_stopping;
}

int64_t disq_dead_letters_deadline(const struct disq_worker *worker)
{
    if (worker->dead_letters.parked_count == 0 || worker->adding_count > 0)
        return DISQ_NEVER;
    return disq_dead_letters_must_wait(worker) ? worker->dead_letters.retry_at_us : worker->client->now_us;
}

void disq_dead_letters_unpark(struct disq_worker *worker)
{
    const struct held_list *parked = &worker->in_state[HELD_PARKED];
    size_t count = worker->dead_letters.failures > 0 ? 1 : UNPARKED_JOBS_MAX;

    if (worker->is_stopping)
        count = worker->dead_letters.parked_count;

    for (size_t i = 0; i < count && parked->first != NULL; i++)
        unpark_job(worker, parked->first);
}
