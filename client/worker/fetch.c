/* SPDX-License-Identifier: MIT */
#include "client/worker/fetch.h"
#include "client/dispatch/routes.h"
#include "client/state/job.h"
#include "client/state/pool.h"
#include "client/worker/backoff.h"
#include "client/worker/suspects.h"
#include "client/worker/warnings.h"

/* To avoid busy polling, GETJOB calls are this far apart once EARLY_REPLIES_MAX in a row have returned no
 * jobs sooner than that. Short series of them are normal while a test's clock skips. */
#define MIN_FETCH_INTERVAL_US INT64_C(100000)
enum { EARLY_REPLIES_MAX = 10 };

#define SLOW_BATCH_US INT64_C(250000)

/* ---- Starting ---- */

/* Returns the number of jobs that count toward max_in_flight: those whose outcome is neither sent nor
 * waiting for a retry. */
static int64_t count_in_flight(const struct disq_worker *worker)
{
    return (int64_t)(worker->held_count - worker->sent_count - disq_worker_count_waiting(worker));
}

/* Returns the number of jobs that the worker can take now, whichever node delivers them. */
static int64_t get_room(const struct disq_worker *worker)
{
    int64_t free_slots = (int64_t)(worker->held_size - worker->held_count);
    int64_t allowed = worker->options.max_in_flight - count_in_flight(worker);
    int64_t limit = disq_min(worker->options.max_batch, worker->speed_limit);

    return disq_min(limit, disq_min(allowed, free_slots));
}

bool disq_fetch_can_start(const struct disq_worker *worker)
{
    if (worker->fetch != NULL || worker->is_stopping || worker->client->now_us < worker->fetch_at_us)
        return false;

    if (worker->in_state[HELD_FETCHED].first != NULL || worker->isolated != NULL)
        return false;

    /* Calls finish in order, so a batch would sit without heartbeats until the dead letters are added. */
    if (worker->adding_count > 0)
        return false;
    return get_room(worker) > 0;
}

/* Returns true if a job that is waiting for its retry has a pending WORKING. */
static bool has_delayed_job_awaiting_reply(const struct disq_worker *worker)
{
    if (worker->delayed == NULL)
        return false;

    for (const struct disq_call *call = worker->client->calls; call != NULL; call = call->next) {
        const struct held *held = call->done_ctx; /* NULL unless the call is a WORKING */

        if (held != NULL && held->heartbeat == call && disq_held_is_delayed(held))
            return true;
    }
    return false;
}

/* Returns the GETJOB timeout. A blocked GETJOB delays any ACKJOB or WORKING on the same connection, so it
 * must return by the next heartbeat. Outcomes reported in the meantime then arrive before a redelivery. */
static int64_t get_getjob_timeout_ms(const struct disq_worker *worker)
{
    int64_t timeout_us = worker->options.poll_ms * 1000;

    if (worker->timers != NULL)
        timeout_us = disq_min(timeout_us, worker->timers->key - worker->client->now_us);

    /* An untimed job has no known deadline, so assume the shortest retry time. The same applies to a
     * delayed job with a pending WORKING: its timer is set for the NACK, but the reply may schedule a
     * heartbeat before that. */
    if (worker->untimed != NULL || has_delayed_job_awaiting_reply(worker))
        timeout_us = disq_min(timeout_us, DISQ_FIRST_HEARTBEAT_US);

    /* Starting a call rereads the clock, so a timer may have become due since the timers were processed. The
     * timeout must still be positive, because 0 would block forever. */
    if (timeout_us <= 0)
        return 1;
    return (timeout_us + 999) / 1000;
}

/* Starts the GETJOB. Returns false if that fails. */
static bool start_getjob(struct disq_worker *worker, const struct disq_getjob_options *getjob)
{
    struct disq *client = worker->client;
    int rc = disq_getjob_start(client, NULL, getjob);

    if (rc != 0) {
        disq_worker_back_off(worker, rc);
        return false;
    }
    disq_worker_count_started_call(worker);

    worker->fetch = client->calls_last;
    worker->fetch->allows_slow_reply = true;
    if (getjob->nohang) /* a node that hangs is left as soon as with a blocking GETJOB */
        worker->fetch->timeout_ms = worker->options.poll_ms + DISQ_GRACE_US / 1000;
    worker->fetch_count = (size_t)getjob->count;
    worker->fetch_timeout_us = getjob->timeout_ms * 1000;
    return true;
}

static void start_visit(struct disq_worker *worker, const struct visit_lead *lead)
{
    /* A GETJOB that finds a queue empty makes its node import jobs, so ask only for those that it has. */
    const struct disq_getjob_options getjob = {
        .queues = &worker->queues[lead->queue],
        .queue_count = 1,
        .count = disq_min(get_room(worker), disq_min(lead->length, lead->limit.count)),
        .nohang = true,
    };

    if (!start_getjob(worker, &getjob))
        return;
    disq_routes_speculate(worker->fetch, disq_pool_find_serial(worker->client, lead->node_serial));
    disq_visits_begin(&worker->visits, lead);
}

void disq_fetch_start(struct disq_worker *worker)
{
    const struct visit_lead *lead = NULL;

    if (worker->visits.lead_count > 0) {
        disq_visits_remove_unusable_leads(&worker->visits, worker->client);
        lead = disq_visits_find_lead(&worker->visits, worker->client);
    }
    if (lead != NULL && disq_visits_is_turn(&worker->visits, lead)) {
        start_visit(worker, lead);
        return;
    }

    struct disq_getjob_options getjob = {
        .queues = &worker->queues[worker->first_queue],
        .queue_count = worker->queue_count,
        .count = disq_min(get_room(worker), worker->batch_limit.count),
    };

    if (lead == NULL) {
        getjob.timeout_ms = get_getjob_timeout_ms(worker);
    } else {
        getjob.nohang = true;
        if (worker->visits.is_strict_priority) /* later queues wait for the lead's */
            getjob.queue_count = lead->queue + 1;
    }
    start_getjob(worker, &getjob);
}

/* ---- Finishing ---- */

/* Makes a new batch send its first heartbeats before any of its jobs starts. Fetching a job does not
 * restart its retry timer, so a job from a backlog may have little of its retry time left. */
static void expedite_first_heartbeats(struct disq_worker *worker)
{
    int64_t now_us = worker->client->now_us;

    for (struct held *held = disq_worker_next_job(worker); held != NULL; held = held->next) {
        held->heartbeat_at_us = now_us;
        disq_worker_set_job_state(worker, held, HELD_FETCHED);
    }

    worker->must_expedite_batch = false;

    /* This checkpoint holds the handler back until the heartbeats are sent, but does not wait for replies. */
    worker->is_at_checkpoint = true;
    worker->checkpoint_end_us = now_us;
}

/* Returns the index of the queue that the next GETJOB should start with, given the jobs from the last one.
 * Disque takes one job from each queue in turn, starting over with every GETJOB (§5.2). In a fixed order,
 * requests for fewer jobs than there are queues would therefore starve the last queues. */
static size_t choose_first_queue(const struct disq_worker *worker, const struct disq_job *jobs)
{
    bool covered_every_queue = worker->fetch_count >= worker->queue_count;
    const struct disq_job *last = jobs;

    if (covered_every_queue || worker->visits.is_strict_priority)
        return 0;

    /* Find the job that filled the batch. If there is none, Disque tried every queue and ran out of jobs. */
    for (size_t i = 1; i < worker->fetch_count && last != NULL; i++)
        last = last->next;
    if (last == NULL)
        return 0;

    /* Search in the order of the request, because a queue may be listed more than once. */
    for (size_t i = worker->first_queue; i < worker->first_queue + worker->queue_count; i++) {
        if (strcmp(worker->queues[i], last->queue) == 0)
            return (i + 1) % worker->queue_count;
    }
    return 0; /* the server named a queue that was not requested */
}

/* Continues the hold on a job that has been delivered again, and frees that second delivery. */
static void renew_job(struct disq_worker *worker, struct held *held, struct disq_job *redelivery)
{
    held->heartbeat = NULL; /* its reply would undo the renewal */

    /* The heartbeats have not been reaching this node, whose retry timer started when it queued the job. */
    disq_job_get_delivery(held->job)->receipt = disq_job_get_delivery(redelivery)->receipt;
    held->search = SEARCH_NOT_STARTED;
    held->asked_serial = 0;
    if (held->heartbeat_at_us != DISQ_NEVER)
        held->heartbeat_at_us = worker->client->now_us;

    disq_worker_set_job_state(worker, held, held->state);
    disq_job_free(worker->client, redelivery);
}

/* Takes ownership of a new batch. */
static void hold_batch(struct disq_worker *worker, struct disq_job *jobs)
{
    int64_t redeliveries = 0;

    while (jobs != NULL) {
        struct disq_job *job = jobs;
        struct held *earlier = disq_worker_find_duplicate(worker, job);

        jobs = job->next;
        job->next = NULL;

        if (earlier != NULL) {
            /* Once the job has forgotten a pending WORKING, a NACK can no longer prevent its resend. */
            if (earlier->heartbeat != NULL)
                earlier->heartbeat->is_superseded = true;
            if (!disq_held_is_delayed(earlier)) {
                renew_job(worker, earlier, job);
                continue;
            }

            /* Every delivery counts toward max_deliveries, so it ends a retry delay. */
            worker->counts.failed++;
            disq_worker_release_job(worker, earlier);
        }

        if (job->additional_deliveries > redeliveries)
            redeliveries = job->additional_deliveries;
        if (disq_job_count_deliveries(job) >= DISQ_WARNING_DELIVERIES)
            disq_warn_of_redelivery(worker, job);

        if (worker->held_count < worker->held_size)
            disq_worker_hold_job(worker, job);
        else /* the server sent more jobs than requested */
            disq_job_free(worker->client, job);
    }

    worker->has_suspect = redeliveries >= DISQ_SUSPECT_REDELIVERIES;
    if (worker->has_suspect)
        disq_suspects_reorder_batch(worker, redeliveries);
}

static int64_t count_jobs(const struct disq_job *jobs)
{
    int64_t count = 0;

    for (; jobs != NULL; jobs = jobs->next)
        count++;
    return count;
}

/* Delays the next GETJOB if the reading node keeps returning no jobs without blocking. */
static void limit_polling(struct disq_worker *worker, const struct disq_call *call)
{
    int64_t earliest_us = call->started_at_us + disq_min(worker->fetch_timeout_us, MIN_FETCH_INTERVAL_US);

    if (worker->client->now_us >= earliest_us) {
        worker->early_replies = 0;
        return;
    }

    worker->early_replies++;
    if (worker->early_replies >= EARLY_REPLIES_MAX)
        worker->fetch_at_us = earliest_us;
}

/* Handles the result of a GETJOB on the reading node. */
static void on_read_result(struct disq_worker *worker, const struct disq_call *call, int64_t received)
{
    disq_worker_update_backoff(worker, call->rc);
    disq_failure_log_record(&worker->fetch_log, call);
    disq_visits_on_read_result(&worker->visits, call);

    if (call->rc != 0) {
        disq_batch_limit_on_failure(&worker->batch_limit, call, (int64_t)worker->fetch_count);
        return;
    }

    worker->first_queue = choose_first_queue(worker, call->jobs);
    if (received == 0) {
        limit_polling(worker, call);
        return;
    }
    disq_batch_limit_on_reply(&worker->batch_limit, call, received);

    /* Only its progress kept the batch from timing out, and another node may be faster. */
    if (call->timeout_ms != DISQ_NO_TIMEOUT && disq_call_get_download_us(call) > call->timeout_ms * 1000)
        disq_pool_avoid_node(worker->client, disq_job_get_delivery(call->jobs)->receipt.node, DISQ_TIMEOUT);
}

void disq_fetch_finish(struct disq_worker *worker)
{
    struct disq_call *call = worker->fetch;
    int64_t received = disq_call_finish(call) == 0 ? count_jobs(call->jobs) : 0;

    worker->fetch = NULL;
    if (worker->visits.is_visiting) {
        /* The reading node may be fine, so a failed visit neither pauses nor stops the worker. */
        disq_failure_log_record(&worker->visit_log, call);
        disq_visits_end(&worker->visits, call, (int64_t)worker->fetch_count, received);
    } else {
        on_read_result(worker, call, received);
    }
    if (received == 0)
        return;

    worker->early_replies = 0;
    worker->has_requeued = false;
    worker->resumed_at_us = worker->client->now_us;
    worker->batch_at_us = worker->client->now_us;
    worker->batch_size = received;
    hold_batch(worker, call->jobs);
    call->jobs = NULL;

    bool expects_slow_jobs = worker->must_expedite_batch || worker->was_last_job_slow;

    if (expects_slow_jobs && !worker->options.no_heartbeat && disq_worker_next_job(worker) != NULL)
        expedite_first_heartbeats(worker);
}

void disq_fetch_end_batch(struct disq_worker *worker)
{
    int64_t took_us = worker->client->now_us - worker->batch_at_us;
    bool is_slow = took_us > worker->batch_size * 1000000 / worker->options.max_batch;

    if (is_slow || worker->speed_limit < worker->options.max_batch)
        worker->speed_limit = disq_batch_limit_for_speed(worker->speed_limit, worker->batch_size, took_us);

    /* A batch that the limit keeps short may end before its first heartbeats are due. Its jobs would then
     * have none, although those of an old backlog can be requeued at any moment. */
    if (is_slow && took_us > SLOW_BATCH_US)
        worker->must_expedite_batch = true;
}
