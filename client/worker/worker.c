/* SPDX-License-Identifier: MIT */
/* A worker: fetches jobs, hands them to the user's function and acknowledges them. It works in steps that do
 * not block, so that it fits into any event loop. */
#include "client/commands/command.h"
#include "client/commands/queue_commands.h"
#include "client/dispatch/scheduler.h"
#include "client/state/invariants.h"
#include "client/worker/worker_calls.h"

#include <assert.h>
#include <stdlib.h>

/* ---- Creating and freeing ---- */

enum { IN_FLIGHT_MAX = 1 << 20 };

#define AT(field) #field, offsetof(struct disq_worker_options, field)

static const struct disq_number numbers[] = {
    {AT(batch), 0, IN_FLIGHT_MAX, 16},
    {AT(in_flight), 0, IN_FLIGHT_MAX, 0}, /* the default is `batch` */
    {AT(poll_ms), 0, DISQ_TIMEOUT_MAX_MS, 1000},
    {AT(deliveries_max), 0, INT64_MAX, 0},
};

/* Fills in the defaults. False if the options are invalid; `why` then says so. */
static bool complete_options(struct disq_worker_options *options, char *why)
{
    const struct disq_getjob_options getjob = {.queues = options->queues,
                                               .queue_count = options->queue_count};

    if (!DISQ_CHECK_RESERVED(why, options))
        return false;
    for (size_t i = 0; i < DISQ_ARRAY_LEN(numbers); i++)
        if (!disq_number_complete(&numbers[i], options, why))
            return false;
    if (options->in_flight == 0)
        options->in_flight = options->batch;
    if (options->handle == NULL || (options->deliveries_max > 0 && options->dead_queue == NULL))
        return disq_explain(why, DISQ_INVALID,
                            options->handle == NULL ? "a worker needs the function handle"
                                                    : "deliveries_max needs a dead_queue") == 0;
    return disq_getjob_is_valid(options->queue, &getjob, why) && disq_addjob_is_valid(&options->add, why);
}

/* Makes a list of the queues to read from, and dead_queue behind them, with copies of their names. False: out
 * of memory. */
static bool copy_names(struct disq_worker *worker)
{
    const struct disq_worker_options *options = &worker->options;
    struct disq_bytes *queues =
        disq_arena_take(&worker->memory, (options->queue_count + 2) * sizeof(*queues));

    if (queues == NULL)
        return false;
    worker->queues = queues;
    if (options->queue != NULL)
        queues[worker->queue_count++] = disq_queue_arg(options->queue, options->queue_size);
    for (size_t i = 0; i < options->queue_count; i++)
        queues[worker->queue_count++] = options->queues[i];
    worker->dead_queue = &queues[worker->queue_count];
    *worker->dead_queue = (struct disq_bytes){0};
    if (options->dead_queue != NULL)
        *worker->dead_queue = disq_queue_arg(options->dead_queue, options->dead_queue_size);
    for (struct disq_bytes *name = queues; name <= worker->dead_queue; name++) {
        char *copy = disq_arena_take(&worker->memory, name->size + 1);

        if (copy == NULL)
            return false;
        if (name->size > 0)
            memcpy(copy, name->data, name->size);
        copy[name->size] = '\0';
        name->data = copy;
    }
    return true;
}

/* Such a worker would move the same jobs for ever. */
static bool reads_dead_queue(const struct disq_worker *worker)
{
    const struct disq_bytes *dead = worker->dead_queue;

    for (const struct disq_bytes *queue = worker->queues; queue < dead; queue++)
        if (worker->options.dead_queue != NULL && queue->size == dead->size &&
            memcmp(queue->data, dead->data, dead->size) == 0)
            return disq_explain(worker->client->refusal, DISQ_INVALID,
                                "dead_queue must not be a queue that the worker reads, got \"%.60s\"",
                                (const char *)dead->data) != 0;
    return false;
}

struct disq_worker *disq_worker_new(struct disq *client, const struct disq_worker_options *options)
{
    struct disq_worker *worker = client != NULL ? calloc(1, sizeof(*worker)) : NULL;

    disq_explain(disq_refusal(client), DISQ_NO_MEMORY, "%s", disq_strerror(DISQ_NO_MEMORY));
    if (worker == NULL)
        return NULL;
    worker->client = client;
    if (options != NULL)
        worker->options = *options;
    if (client->is_invalid)
        disq_call_refuse(client);
    else if (complete_options(&worker->options, client->refusal)) {
        worker->held_size = 2 * (size_t)worker->options.in_flight;
        worker->held = calloc(worker->held_size, sizeof(*worker->held));
        worker->buckets = calloc(worker->held_size, sizeof(*worker->buckets));
        worker->ids = disq_arena_take(&worker->memory, worker->held_size * sizeof(*worker->ids));
        worker->finished = calloc(DISQ_FINISHED_IDS, sizeof(*worker->finished));
        if (worker->held != NULL && worker->buckets != NULL && worker->finished != NULL &&
            worker->ids != NULL && copy_names(worker) && !reads_dead_queue(worker)) {
            client->refusal[0] = '\0';
            client->settings.options.max_pending =
                INT64_MAX; /* a rejected WORKING would cause a redelivery */
            return worker;
        }
    }
    disq_worker_free(worker);
    return NULL;
}

void disq_worker_free(struct disq_worker *worker)
{
    if (worker == NULL)
        return;
    if (worker->call_count > 0)
        disq_cancel(worker->client);
    for (; worker->call_count > 0; worker->call_count--)
        disq_finish(worker->client);
    for (size_t i = 0; worker->held_count > 0; i++)
        if (worker->held[i].state != HELD_FREE)
            disq_held_free(worker, &worker->held[i]);
    free(worker->held);
    free(worker->buckets);
    free(worker->finished);
    disq_arena_fini(&worker->memory);
    free(worker);
}

/* ---- Handling jobs ---- */

static int set_outcome(struct disq_worker *worker, struct held *held, enum disq_outcome outcome)
{
    struct disq_worker_counts *counts = &worker->counts;

    if (held->state != HELD_PENDING || outcome < DISQ_JOB_DONE || outcome >= DISQ_JOB_PENDING)
        return DISQ_INVALID;
    if (outcome == DISQ_JOB_DONE) {
        counts->done++;
        disq_worker_finish_job(worker, held);
    } else if (outcome == DISQ_JOB_FAILED) {
        counts->failed++;
        disq_held_set_state(worker, held, HELD_TO_NACK);
    } else if (outcome == DISQ_JOB_DEAD && worker->options.dead_queue != NULL) {
        disq_held_set_state(worker, held, HELD_TO_ADD);
    } else {
        counts->unacked++;
        disq_held_free(worker, held);
    }
    return 0;
}

enum disq_outcome disq_worker_retry(struct disq_worker *worker, const struct disq_job *job, int64_t pause_s)
{
    struct held *held = worker != NULL ? *disq_held_find(worker, job) : NULL;

    if (held != NULL && held->state == HELD_PENDING) {
        disq_read_clock(worker->client);
        held->nack_at_us =
            worker->client->now_us + (pause_s > 0 ? disq_min(pause_s, UINT32_MAX) * 1000000 : 0);
        disq_held_set_state(worker, held, HELD_PENDING);
    }
    return DISQ_JOB_PENDING;
}

int disq_worker_done(struct disq_worker *worker, const struct disq_job *job, enum disq_outcome outcome)
{
    struct held *held;

    if (worker == NULL)
        return DISQ_INVALID;
    held = *disq_held_find(worker, job);
    if (held == NULL || set_outcome(worker, held, outcome) != 0)
        return disq_explain(worker->client->refusal, DISQ_INVALID,
                            "the job is not pending, or %d is not its outcome", (int)outcome);
    return 0;
}

static void handle_next(struct disq_worker *worker)
{
    const struct disq_worker_options *options = &worker->options;
    struct held *held = disq_worker_next(worker);

    if (held == NULL)
        return;
    if (disq_worker_is_finished(worker, held->job)) {
        disq_held_set_state(worker, held, HELD_TO_ACK);
        worker->acks_again = true;
        return;
    }
    if (disq_worker_is_dead(worker, held->job)) {
        disq_held_set_state(worker, held, HELD_TO_ADD);
        return;
    }
    assert(worker->fetch == 0); /* so no other job can take this slot */
    disq_held_set_state(worker, held, HELD_PENDING);
    /* This changes nothing if the job stays pending, or if the handler has called disq_worker_done itself. */
    set_outcome(worker, held, options->handle(options->ctx, worker, held->job));
}

/* ---- Running ---- */

/* True if the counters agree with the jobs. For assertions. */
static __attribute__((unused)) bool is_sound(const struct disq_worker *worker)
{
    size_t held = 0, sent = 0;

    for (size_t i = 0; i < worker->held_end; i++) {
        held += worker->held[i].state != HELD_FREE;
        sent += worker->held[i].call != 0;
    }
    return held == worker->held_count && sent == worker->sent_count &&
           worker->call_count <= disq_pending(worker->client);
}

/* When the worker is stopping, cancels a GETJOB that was not sent to any node yet. */
static void give_up_fetch(struct disq_worker *worker)
{
    const struct disq_call *call = worker->client->calls;

    if (worker->is_stopping && worker->fetch != 0 && worker->held_count == 0 && worker->call_count == 1 &&
        !call->is_done && call->requests->state == DISQ_REQUEST_WAITING)
        disq_cancel(worker->client);
}

int disq_worker_step(struct disq_worker *worker)
{
    if (worker == NULL)
        return DISQ_INVALID;
    disq_process(worker->client);
    give_up_fetch(worker);
    disq_worker_finish_calls(worker);
    if (worker->rc != 0)
        return worker->rc;
    handle_next(worker);
    disq_read_clock(worker->client); /* the handler may have taken long */
    disq_worker_start_calls(worker);
    disq_scheduler_step(worker->client);
    assert(worker->held_end > DISQ_CHECKED_MAX || is_sound(worker));
    return worker->is_stopping && worker->held_count == 0 && worker->call_count == 0 ? 0 : DISQ_AGAIN;
}

/* Not later than poll_ms from now, since disq_worker_stop does not wake a worker that is waiting. While a
 * GETJOB is under way, its timeout ensures that. */
int64_t disq_worker_next_deadline(struct disq_worker *worker)
{
    const struct disq *client = worker != NULL ? worker->client : NULL;
    int64_t deadline_us = disq_next_deadline(client);
    bool pauses, is_waiting;

    if (client == NULL)
        return deadline_us;
    is_waiting = client->discovery.is_on || worker->retrying != NULL;
    pauses = worker->pause_until_us > client->now_us;
    if ((worker->call_count > 0 && disq_is_done(client)) || (!pauses && disq_worker_can_fetch(worker)))
        return client->now_us;
    if (disq_worker_next(worker) != NULL || (!pauses && disq_worker_has_unsent(worker)))
        return client->now_us;
    if (worker->timers != NULL)
        deadline_us = disq_min(deadline_us, worker->timers->key);
    if (pauses)
        deadline_us = disq_min(deadline_us, worker->pause_until_us);
    if (worker->fetch == 0 && worker->fetch_at_us > client->now_us)
        deadline_us = disq_min(deadline_us, worker->fetch_at_us);
    if (pauses || is_waiting)
        deadline_us = disq_min(deadline_us, client->now_us + worker->options.poll_ms * 1000);
    return deadline_us;
}

int disq_worker_run(struct disq_worker *worker)
{
    int rc;

    while ((rc = disq_worker_step(worker)) == DISQ_AGAIN) {
        int64_t deadline_us = disq_worker_next_deadline(worker);

        if (deadline_us > worker->client->now_us)
            rc = disq_scheduler_poll(worker->client, deadline_us);
        if (rc < 0 && rc != DISQ_AGAIN)
            return rc;
    }
    return rc;
}

void disq_worker_stop(struct disq_worker *worker)
{
    if (worker != NULL)
        worker->is_stopping = true;
}

void disq_worker_heartbeat(struct disq_worker *worker)
{
    if (worker == NULL)
        return;
    disq_process(worker->client);
    disq_worker_finish_calls(worker);
    disq_read_clock(worker->client);
    disq_worker_start_heartbeats(worker);
    disq_scheduler_step(worker->client);
}

struct disq_worker_counts disq_worker_counts(const struct disq_worker *worker)
{
    struct disq_worker_counts counts = {0};

    if (worker != NULL) {
        counts = worker->counts;
        counts.held = (int64_t)worker->held_count;
    }
    return counts;
}
