/* SPDX-License-Identifier: MIT */
#include "client/worker/worker_calls.h"
#include "client/commands/job_commands.h"
#include "client/commands/queue_commands.h"
#include "client/dispatch/scheduler.h"
#include "client/state/call.h"
#include "client/state/job.h"
#include "client/state/pool.h"

#include <assert.h>
#include <string.h>

/* Minimum interval between GETJOB calls that return no jobs, to avoid busy polling. */
#define MIN_FETCH_INTERVAL_US INT64_C(100000)

/* Delay before a job's first heartbeat. It is half the minimum retry time, because the worker does not know
 * how long ago the job was queued. Later heartbeats use the retry time from the WORKING reply. */
#define FIRST_HEARTBEAT_US INT64_C(500000)

/* Returns the slot at the top of a `by_state` heap, or NULL if the heap is empty. */
static struct held *peek_held_job(struct disq_heap *heap)
{
    return heap != NULL ? DISQ_HEAP_ENTRY(heap, struct held, by_state) : NULL;
}

void disq_worker_set_job_state(struct disq_worker *worker, struct held *held, enum held_state state)
{
    int64_t due_us = held->heartbeat == NULL ? held->heartbeat_at_us : DISQ_NEVER;

    held->state = state;
    if (held->call != 0) {
        disq_heap_move(&worker->sent, &held->by_state, (int64_t)held->call);
    } else if (state == HELD_PENDING && held->nack_at_us > 0) {
        disq_heap_move(&worker->retrying, &held->by_state, held->has_retry ? -held->nack_at_us : 0);
        due_us = disq_min(due_us, held->nack_at_us);
    } else {
        disq_heap_move(&worker->in_state[state], &held->by_state, 0);
    }
    /* A job needs heartbeats until its outcome is sent, which may be long after it was handled. */
    if (state == HELD_FREE || held->call != 0)
        disq_heap_remove(&held->by_time);
    else if (held->by_time.link == NULL || held->by_time.key != due_us)
        disq_heap_move(due_us != DISQ_NEVER ? &worker->timers : &worker->untimed, &held->by_time, due_us);
}

struct held **disq_worker_find_job(struct disq_worker *worker, const struct disq_job *job)
{
    uint64_t hash = (uintptr_t)job * UINT64_C(0x9e3779b97f4a7c15) >> 32;
    struct held **link = &worker->buckets[hash % worker->held_size];

    while (*link != NULL && (*link)->job != job)
        link = &(*link)->next_in_bucket;
    return link;
}

bool disq_worker_should_dead_letter(const struct disq_worker *worker, const struct disq_job *job)
{
    return worker->options.deliveries_max > 0 &&
           1 + job->nacks + job->additional_deliveries > worker->options.deliveries_max;
}

static char *get_finished_job_slot(const struct disq_worker *worker, const char *id)
{
    return worker->finished[(disq_job_id_hash(id) >> 32) % DISQ_FINISHED_IDS];
}

void disq_worker_finish_job(struct disq_worker *worker, struct held *held)
{
    memcpy(get_finished_job_slot(worker, held->job->id), held->job->id, DISQ_ID_SIZE);
    disq_worker_set_job_state(worker, held, HELD_TO_ACK);
}

bool disq_worker_has_finished_job(const struct disq_worker *worker, const struct disq_job *job)
{
    return memcmp(get_finished_job_slot(worker, job->id), job->id, DISQ_ID_SIZE) == 0;
}

/* ---- Finishing calls ---- */

void disq_worker_release_job(struct disq_worker *worker, struct held *held)
{
    assert(held->state != HELD_FREE && worker->held_count > 0);
    *disq_worker_find_job(worker, held->job) = held->next_in_bucket;
    disq_job_free(worker->client, held->job);
    held->call = 0;
    held->heartbeat = NULL;
    disq_worker_set_job_state(worker, held, HELD_FREE);
    worker->held_count--;
}

/* Updates the backoff state after a call. A failure pauses new calls, and a success ends the pause. */
static void update_backoff(struct disq_worker *worker, int rc)
{
    if (rc == 0) {
        worker->failures = 0;
        worker->pause_until_us = 0;
        return;
    }
    if (rc == DISQ_NOAUTH || rc == DISQ_INVALID || rc == DISQ_ERR || rc == DISQ_BADID)
        worker->rc = rc; /* permanent error, so stop the worker */
    worker->failures++;
    worker->pause_until_us =
        worker->client->now_us + disq_settings_backoff_us(&worker->client->settings, worker->failures);
}

static void hold_job(struct disq_worker *worker, struct disq_job *job)
{
    const struct disq_worker_options *options = &worker->options;
    struct held *held = peek_held_job(worker->in_state[HELD_FREE]);

    assert(worker->held_count < worker->held_size);
    if (held == NULL)
        held = &worker->held[worker->held_end++];
    disq_heap_remove(&held->by_state);
    *held = (struct held){
        .job = job,
        .heartbeat_at_us = options->no_heartbeat ? DISQ_NEVER : worker->client->now_us + FIRST_HEARTBEAT_US,
    };
    worker->held_count++;
    *disq_worker_find_job(worker, job) = held;
    disq_worker_set_job_state(worker, held, HELD_FETCHED);
}

static void finish_fetch(struct disq_worker *worker)
{
    struct disq_job *jobs = NULL;
    int rc = disq_finish_jobs(worker->client, &jobs);

    worker->fetch = 0;
    update_backoff(worker, rc);
    if (rc != 0 || jobs != NULL)
        worker->fetch_at_us = 0;
    while (jobs != NULL) {
        struct disq_job *job = jobs;

        jobs = job->next;
        job->next = NULL;
        if (worker->held_count < worker->held_size)
            hold_job(worker, job);
        else /* the server sent more jobs than requested */
            disq_job_free(worker->client, job);
    }
}

/* Returns true if a stopping worker should abandon its unsent outcomes, because no node is reachable or too
 * many calls have failed. Disque redelivers those jobs after their retry time. */
static bool should_drop_unsent_results(const struct disq_worker *worker, int rc)
{
    enum { MAX_SHUTDOWN_FAILURES = 3 };

    return worker->is_stopping && (rc == DISQ_CANNOT_CONNECT || worker->failures > MAX_SHUTDOWN_FAILURES);
}

/* Handles the result of a job's ADDJOB, ACKJOB or NACK. Only acknowledgments are retried. After any other
 * failure, the worker drops the job and lets Disque redeliver it. */
static void on_job_result_reply(struct disq_worker *worker, struct held *held, int rc)
{
    assert(held->state >= HELD_TO_ADD && worker->sent_count > 0);
    held->call = 0;
    worker->sent_count--;
    if (held->state == HELD_TO_ACK && rc != 0 && !should_drop_unsent_results(worker, rc)) {
        disq_worker_set_job_state(worker, held, HELD_TO_ACK);
        return;
    }
    /* Acknowledge the original job only after it was definitely added to dead_queue. The job may be handled
     * twice, but it is never lost. */
    if (held->state == HELD_TO_ADD && rc == 0) {
        worker->counts.dead++;
        disq_worker_finish_job(worker, held);
        return;
    }
    worker->counts.unacked += rc != 0 && held->state != HELD_TO_ACK;
    disq_worker_release_job(worker, held);
}

/* Schedules the next heartbeat using the retry time in the WORKING reply. Heartbeats stop after a reply of 0,
 * -TOOLATE or -NOJOB, because there is no redelivery that can be postponed. */
static void finish_heartbeat(struct disq_worker *worker, struct held *held, int rc, int64_t retry_s)
{
    assert(held->state != HELD_FREE);
    held->heartbeat = NULL;
    if (rc == 0 && retry_s > 0 && retry_s <= INT32_MAX) {
        held->has_retry = true;
        held->heartbeat_at_us = worker->client->now_us + retry_s * 1000000 / 2;
    } else if (rc == DISQ_TIMEOUT || rc == DISQ_CLOSED || rc == DISQ_CANNOT_CONNECT || rc == DISQ_NO_MEMORY)
        held->heartbeat_at_us =
            worker->client->now_us + disq_settings_backoff_us(&worker->client->settings, 1);
    else
        held->heartbeat_at_us = DISQ_NEVER;
    disq_worker_set_job_state(worker, held, held->state);
}

void disq_worker_finish_calls(struct disq_worker *worker)
{
    struct disq *client = worker->client;

    for (; worker->call_count > 0 && disq_is_done(client); worker->call_count--) {
        const struct disq_call *call = client->calls; /* valid until the next call is finished */
        struct held *held = call->done_ctx;           /* WORKING only; the slot may have been reused */
        int rc;

        client->worker_call_count--;
        if (call->serial == worker->fetch) {
            finish_fetch(worker);
            continue;
        }
        rc = disq_finish(client);
        if (call->command->flags & DISQ_ACKS)
            update_backoff(worker, rc);
        if (held != NULL && held->heartbeat == call)
            finish_heartbeat(worker, held, rc, call->number);
        while ((held = peek_held_job(worker->sent)) != NULL && held->call == call->serial)
            on_job_result_reply(worker, held, rc);
    }
}

/* ---- Starting calls ---- */

struct held *disq_worker_next_job(struct disq_worker *worker)
{
    return peek_held_job(worker->in_state[HELD_FETCHED]);
}

bool disq_worker_has_unsent_results(const struct disq_worker *worker)
{
    return worker->in_state[HELD_TO_ADD] != NULL || worker->in_state[HELD_TO_ACK] != NULL ||
           worker->in_state[HELD_TO_NACK] != NULL;
}

/* Records the result of starting a call, and returns true on success. A call that failed to start is retried
 * later, because a job with RETRY 0 would otherwise be lost. */
static bool record_call_start(struct disq_worker *worker, int rc)
{
    worker->call_count += rc == 0;
    worker->client->worker_call_count += rc == 0;
    if (rc != 0)
        update_backoff(worker, rc);
    return rc == 0;
}

static void end_retry_delay(struct disq_worker *worker, struct held *held)
{
    worker->counts.failed++;
    disq_worker_set_job_state(worker, held, HELD_TO_NACK);
}

void disq_worker_start_heartbeats(struct disq_worker *worker)
{
    struct disq *client = worker->client;

    while (worker->retrying != NULL && worker->is_stopping)
        end_retry_delay(worker, peek_held_job(worker->retrying));
    while (worker->timers != NULL && worker->timers->key <= client->now_us) {
        struct held *held = DISQ_HEAP_ENTRY(worker->timers, struct held, by_time);
        int rc;

        if (held->state == HELD_PENDING && held->nack_at_us > 0 && held->nack_at_us <= client->now_us) {
            end_retry_delay(worker, held);
            continue;
        }
        if ((rc = disq_working_start(client, held->job->id)) != 0) {
            finish_heartbeat(worker, held, rc, 0);
            continue;
        }
        held->heartbeat = client->calls_last;
        held->heartbeat->done_ctx = held;
        disq_worker_set_job_state(worker, held, held->state);
        record_call_start(worker, 0);
        worker->counts.heartbeats++;
    }
}

typedef int start_ids_fn(struct disq *client, const char *const *ids, size_t count);

/* Starts a single call for all jobs in the given state. */
static void start_batch(struct disq_worker *worker, enum held_state state, start_ids_fn *start)
{
    struct disq_heap *batch = NULL;
    struct held *held;
    size_t count = 0;
    bool started;

    while ((held = peek_held_job(worker->in_state[state])) != NULL) {
        worker->ids[count++] = held->job->id;
        disq_heap_move(&batch, &held->by_state, 0);
    }
    started = count > 0 && record_call_start(worker, start(worker->client, worker->ids, count));
    while ((held = peek_held_job(batch)) != NULL) {
        held->call = started ? worker->client->call_serial : 0;
        worker->sent_count += started;
        if (started && state == HELD_TO_NACK && held->heartbeat != NULL)
            held->heartbeat->is_superseded = true; /* a resent WORKING would dequeue the job again */
        disq_worker_set_job_state(worker, held, state);
    }
}

/* Adds dead jobs to dead_queue. Requests at most two replicas by default, because Disque's default of three
 * makes ADDJOB fail in a three-node cluster while any node is down. */
static void send_dead_letters(struct disq_worker *worker)
{
    struct disq_addjob_options options = worker->options.add;
    int64_t nodes = 0;

    for (const struct disq_node *node = worker->client->nodes; node != NULL; node = node->next)
        nodes += node->is_listed;
    if (options.replicate == 0)
        options.replicate = options.at_most_once ? 1 : disq_min(nodes, 2);
    options.queue_size = worker->dead_queue->size;
    options.delay_s = 0;
    for (struct held *held; (held = peek_held_job(worker->in_state[HELD_TO_ADD])) != NULL;) {
        if (!record_call_start(worker, disq_addjob_start(worker->client, worker->dead_queue->data,
                                                         held->job->body, held->job->body_size, &options)))
            return;
        held->call = worker->client->call_serial;
        worker->sent_count++;
        disq_worker_set_job_state(worker, held, HELD_TO_ADD);
    }
}

/* Returns the number of jobs that count toward in_flight. A job stops counting once its outcome is sent. */
static int64_t count_in_flight(const struct disq_worker *worker)
{
    return (int64_t)(worker->held_count - worker->sent_count);
}

/* Returns the number of jobs to request in the next GETJOB. */
static int64_t get_getjob_batch_size(const struct disq_worker *worker)
{
    int64_t free_slots = (int64_t)(worker->held_size - worker->held_count);

    return disq_min(worker->options.batch,
                    disq_min(worker->options.in_flight - count_in_flight(worker), free_slots));
}

bool disq_worker_can_fetch(const struct disq_worker *worker)
{
    return worker->fetch == 0 && !worker->is_stopping && worker->fetch_at_us <= worker->client->now_us &&
           get_getjob_batch_size(worker) > 0;
}

/* Returns the GETJOB timeout. A blocked GETJOB delays any ACKJOB or WORKING on the same connection, so it
 * must return by the next heartbeat. Outcomes reported in the meantime then arrive before a redelivery. */
static int64_t get_getjob_timeout_ms(const struct disq_worker *worker)
{
    int64_t now_us = worker->client->now_us, until_us = now_us + worker->options.poll_ms * 1000;

    if (worker->timers != NULL)
        until_us = disq_min(until_us, worker->timers->key);
    if (worker->untimed != NULL)
        until_us = disq_min(until_us, now_us + FIRST_HEARTBEAT_US);
    return (until_us - now_us + 999) / 1000;
}

/* If delayed retries fill every slot, releases the one with the longest remaining delay. Otherwise, they
 * would starve newer jobs, because Disque delivers the oldest job first. */
static void evict_delayed_job(struct disq_worker *worker)
{
    struct held *last = peek_held_job(worker->retrying);

    if (worker->is_stopping || count_in_flight(worker) < worker->options.in_flight ||
        worker->in_state[HELD_PENDING] != NULL || disq_worker_has_unsent_results(worker))
        return;
    if (last != NULL && last->has_retry) {
        worker->counts.unacked++;
        disq_worker_release_job(worker, last);
    }
}

static void start_fetch(struct disq_worker *worker)
{
    const struct disq_worker_options *options = &worker->options;
    struct disq_getjob_options getjob = {
        .queues = worker->queues,
        .queue_count = worker->queue_count,
        .count = get_getjob_batch_size(worker),
        .timeout_ms = get_getjob_timeout_ms(worker),
        .withcounters = options->deliveries_max > 0,
    };

    if (!disq_worker_can_fetch(worker) ||
        !record_call_start(worker, disq_getjob_start(worker->client, NULL, &getjob)))
        return;
    worker->fetch = worker->client->call_serial;
    worker->fetch_at_us = worker->client->now_us + disq_min(1000 * getjob.timeout_ms, MIN_FETCH_INTERVAL_US);
}

/* While fetched jobs remain to be handled, only heartbeats are sent, so that outcomes can be batched. */
void disq_worker_start_calls(struct disq_worker *worker)
{
    start_ids_fn *ack = worker->needs_reack        ? disq_ackjob_again_start
                        : worker->options.fast_ack ? disq_fastack_start
                                                   : disq_ackjob_start;

    if (disq_worker_next_job(worker) != NULL || worker->pause_until_us > worker->client->now_us) {
        disq_worker_start_heartbeats(worker);
        return;
    }
    start_batch(worker, HELD_TO_ACK, ack);
    worker->needs_reack = false;
    start_batch(worker, HELD_TO_NACK, disq_nack_start);
    send_dead_letters(worker);
    disq_worker_start_heartbeats(worker);       /* after the outcomes, whose jobs no longer need heartbeats */
    if (worker->in_state[HELD_TO_NACK] != NULL) /* a retry delay has just expired */
        start_batch(worker, HELD_TO_NACK, disq_nack_start);
    for (int state = HELD_TO_ADD; state <= HELD_TO_NACK && should_drop_unsent_results(worker, 0); state++) {
        while (worker->in_state[state] != NULL) { /* abandon jobs whose call failed to start */
            worker->counts.unacked += state != HELD_TO_ACK;
            disq_worker_release_job(worker, peek_held_job(worker->in_state[state]));
        }
    }
    evict_delayed_job(worker);
    start_fetch(worker);
}
