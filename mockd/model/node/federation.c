/* SPDX-License-Identifier: MIT */
#include "mockd/model/node/federation.h"

#include "mockd/model/node/node.h"
#include "mockd/model/node/queue.h"
#include "mockd/model/node/replication.h"
#include "mockd/model/node/wire.h"

#include <assert.h>

enum {
    BROADCAST_MIN_MS = 2000,
    BROADCAST_MAX_MS = 30000,
    REQUEST_MIN_MS = 25,
    REQUEST_MAX_MS = 2000,
    SOURCE_TTL_S = 5, /* how long a peer remains a source after it last supplied a job */
    RATE_WINDOW_MS = 5000,
    RATE_PERIOD_MS = 1000,
    RATE_MIN_MS = 50,
    REQUEST_JOBS_MIN = 5,
    REQUEST_JOBS_MAX = 100, /* larger requests can crash a real Disque server (B-01) */
    MAX_DOUBLINGS = 8,      /* enough doublings for both backoff intervals to reach their maximum */
};

uint32_t federation_import_rate(const struct queue *queue)
{
    const struct imports *imports = &queue->imports;
    int64_t now_ms = node_now_ms(queue->node);
    int64_t elapsed_ms = now_ms - imports->previous_start_at_ms;
    int64_t imported = (int64_t)imports->previous + imports->current;

    if (now_ms - imports->current_start_at_ms > RATE_WINDOW_MS)
        return 0;
    if (elapsed_ms < RATE_MIN_MS)
        elapsed_ms = RATE_MIN_MS;

    /* Round up, so that any recent import gives a nonzero rate. */
    return (uint32_t)((imported * 1000 + elapsed_ms - 1) / elapsed_ms);
}

static void record_job_import(struct queue *queue)
{
    struct imports *imports = &queue->imports;
    int64_t now_ms = node_now_ms(queue->node);

    if (now_ms - imports->current_start_at_ms > RATE_PERIOD_MS) {
        imports->previous = imports->current;
        imports->previous_start_at_ms = imports->current_start_at_ms;
        imports->current = 0;
        imports->current_start_at_ms = now_ms;
    }
    imports->current++;
}

/* Records that a peer supplied a job. Resets the request backoff and, for a new source, the broadcast
 * backoff. */
static void record_import_source(struct queue *queue, size_t peer_index)
{
    struct imports *imports = &queue->imports;
    size_t slot = 0;

    while (slot < imports->source_count && imports->sources[slot].index != peer_index)
        slot++;
    if (slot == imports->source_count) {
        imports->sources = array_grow(imports->sources, imports->source_count, sizeof(*imports->sources));
        imports->source_count++;
        imports->broadcasts = 0;
    }

    imports->sources[slot] = (struct source){.index = peer_index, .last_at_s = node_now_s(queue->node)};
    imports->requests = 0;
    queue->node->clients_quiet_until_ms = 0;
}

static void forget_expired_sources(struct queue *queue)
{
    struct imports *imports = &queue->imports;
    size_t kept = 0;

    for (size_t i = 0; i < imports->source_count; i++) {
        if (node_now_s(queue->node) - imports->sources[i].last_at_s <= SOURCE_TTL_S)
            imports->sources[kept++] = imports->sources[i];
    }
    imports->source_count = kept;
}

/* Returns the time to wait before the next NEEDJOBS, which doubles with each attempt. */
static int64_t backoff_ms(unsigned attempts, int64_t min_ms, int64_t max_ms)
{
    unsigned doublings = attempts < MAX_DOUBLINGS ? attempts : MAX_DOUBLINGS;
    int64_t interval_ms = min_ms << doublings;

    return interval_ms < max_ms ? interval_ms : max_ms;
}

/* Sends NEEDJOBS to each of the queue's sources, asking for an equal share of the import rate (§10.1). */
static void request_jobs_from_sources(struct queue *queue, int64_t now_ms, uint32_t rate)
{
    struct imports *imports = &queue->imports;
    struct node *node = queue->node;
    uint32_t count;

    assert(imports->source_count > 0);
    count = rate / (uint32_t)imports->source_count;
    if (count < REQUEST_JOBS_MIN)
        count = REQUEST_JOBS_MIN;
    if (count > REQUEST_JOBS_MAX)
        count = REQUEST_JOBS_MAX;

    for (size_t i = 0; i < imports->source_count; i++) {
        struct peer *source = node->peers[imports->sources[i].index];

        message_send(node, source, message_new_for_queue(MSG_NEEDJOBS, queue_name(queue), count));
    }
    imports->request_at_ms = now_ms;
    imports->requests++;
}

void federation_request_jobs(struct queue *queue, enum federation_reason reason)
{
    struct imports *imports = &queue->imports;
    int64_t now_ms = node_now_ms(queue->node);
    uint32_t rate = federation_import_rate(queue);
    int64_t broadcast_backoff_ms;
    int64_t request_backoff_ms;

    if (queue->node->self->is_leaving)
        return;
    /* A queue that has just been drained is refilled only if it has been importing jobs. */
    if (reason == NEED_REACHED_ZERO && rate == 0)
        return;
    forget_expired_sources(queue);

    /* Discover new sources by asking every node for a single job. */
    broadcast_backoff_ms = backoff_ms(imports->broadcasts, BROADCAST_MIN_MS, BROADCAST_MAX_MS);
    if (now_ms - imports->broadcast_at_ms > broadcast_backoff_ms) {
        message_broadcast(queue->node, message_new_for_queue(MSG_NEEDJOBS, queue_name(queue), 1));
        imports->broadcast_at_ms = now_ms;
        imports->broadcasts++;
    }

    if (imports->source_count == 0)
        return;
    request_backoff_ms = backoff_ms(imports->requests, REQUEST_MIN_MS, REQUEST_MAX_MS);
    if (reason == NEED_REACHED_ZERO || now_ms - imports->request_at_ms > request_backoff_ms)
        request_jobs_from_sources(queue, now_ms, rate);
}

int64_t federation_get_quiet_until_ms(const struct queue *queue)
{
    const struct imports *imports = &queue->imports;

    if (imports->source_count > 0)
        return 0;
    return imports->broadcast_at_ms + backoff_ms(imports->broadcasts, BROADCAST_MIN_MS, BROADCAST_MAX_MS);
}

/* Handles NEEDJOBS by exporting the requested number of jobs, capped at half the queue (minimum one). */
void federation_handle_needjobs(struct node *node, struct peer *sender, const struct message *message)
{
    struct queue *queue = queue_find(node, buffer_bytes(&message->data));
    size_t count = message->number;
    struct message *reply;

    if (queue == NULL || queue->jobs.count == 0 || queue_is_paused(queue, PAUSED_OUT))
        return;
    /* A queue that is importing jobs does not export them (§10.2). */
    if (federation_import_rate(queue) > 0)
        return;

    if (count > queue->jobs.count / 2)
        count = queue->jobs.count / 2;
    if (count == 0)
        count = 1;

    reply = message_new(MSG_YOURJOBS);
    for (size_t i = 0; i < count; i++) {
        struct job *job = queue_fetch(queue);

        if (job == NULL)
            break;
        message_add_job(reply, job);
        /* An at-most-once job is never requeued, so there is no reason to keep a replica. */
        if (job->retry_s == 0)
            node_drop_job(job, GONE_HANDED_OFF);
    }
    message_send(node, sender, reply);
}

/* Imports a job and takes ownership of `replica`. As in Disque, the job is queued even if this node has
 * already marked it as acknowledged (S-31). Returns false if the import crashes Disque. */
static bool import_job(struct node *node, struct peer *sender, struct job *replica)
{
    struct job *job = node_find_job(node, &replica->id);

    if (job == NULL) {
        job = replica;
        job_add_replica(job, ADDED_IMPORT);
    } else {
        /* Keep this node's own record. */
        job_free(replica);

        /* A dummy ACK has no queue, so Disque crashes if its uninitialized fields let it be queued (S-40). */
        if (job->is_dummy)
            return false;

        /* A replica was queued and exported while the job's ADDJOB was still blocked here (S-30). */
        if (job->state == JOB_WAIT_REPL)
            job_strand_waiter(job);
        job_emit_event(job, ADDED_IMPORT);
    }

    if (!job_enqueue_imported(job))
        return true;
    assert(job->state == JOB_QUEUED);
    record_import_source(job->in_queue, sender->index);
    record_job_import(job->in_queue);
    return true;
}

void federation_handle_yourjobs(struct node *node, struct peer *sender, const struct message *message)
{
    struct bytes jobs = buffer_bytes(&message->data);

    while (jobs.size > 0) {
        struct job *replica = wire_read_job(node, &jobs, node_now_s(node));

        if (replica == NULL)
            break;
        if (!import_job(node, sender, replica)) {
            node_segfault(node);
            break;
        }
    }
}
