/* SPDX-License-Identifier: MIT */
#include "mockd/harness/cluster/ledger/ledger.h"

#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/cluster/ledger/job_index.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/model/node/membership.h"
#include "mockd/model/node/node.h"

#include <assert.h>
#include <limits.h>
#include <stdlib.h>

/* ---- Rules ---- */

/* Returns the state that the facts about the job imply. The first rule that applies decides. */
static enum ledger_state derive_state(const struct ledger_job *job)
{
    bool is_known_to_client = job->was_id_returned || job->has_reached_client;

    if (job->has_reached_client && (job->is_acknowledged || job->retry_s == 0))
        return LEDGER_COMPLETED;

    if (job->copies > 0 || job->unsent_replies > 0)
        return LEDGER_OUTSTANDING;

    /* The job was processed, so it does not matter what became of a stale replica that was requeued. */
    if (job->has_reached_client && job->was_ever_acknowledged)
        return LEDGER_COMPLETED;

    /* A client canceled the job by acknowledging it, or another process delivered it. */
    if (job->was_replica_acknowledged)
        return LEDGER_COMPLETED;
    if (job->removal == REMOVAL_DELETED)
        return LEDGER_DELETED;
    if (job->origin == ORIGIN_ADDJOB && !is_known_to_client)
        return LEDGER_NOT_ADDED;
    return LEDGER_LOST;
}

/* A worker cannot tell that the job it is processing has lost its last copy, and acknowledges it as usual. */
static bool is_awaiting_late_ack(const struct ledger_job *job)
{
    return job->state == LEDGER_LOST && job->has_reached_client;
}

/* Returns true if no event can change the job's state any more. */
static bool is_final(const struct ledger_job *job)
{
    if (job->copies > 0 || job->unsent_replies > 0 || job->postponed_deletions > 0)
        return false;
    return !is_awaiting_late_ack(job) && !job->is_in_stale_file;
}

/* Disque promises to deliver a job whose ID it returned, unless the job has RETRY 0, is withdrawn or loses
 * all the replicas that it was promised. */
static bool is_loss_a_violation(const struct ledger_job *job)
{
    if (!job->was_id_returned || job->deliveries > 0)
        return false;
    if (job->retry_s == 0 || job->was_withdrawn)
        return false;
    return job->destroyed_replicas < job->promised_replicas;
}

/* Returns true if every node has known all the others since `since_us`. */
static bool is_fully_joined_since(const struct mockd *cluster, int64_t since_us)
{
    FOR_EACH_NODE_UP (node, cluster) {
        if (node->membership_changed_at_us >= since_us ||
            membership_size(node) < (size_t)cluster->process_count)
            return false;
    }
    return true;
}

/* Returns true if every node should know about the job's ACKJOB by now. */
static bool should_ack_have_spread(const struct ledger *ledger, const struct ledger_job *job)
{
    const struct mockd *cluster = ledger->cluster;

    if (job->acked_at_us == 0 || job->destroyed_replicas > 0)
        return false;
    if (job->was_deleted_by_client) /* FASTACK and DELJOB also delete an acknowledgment that is spreading */
        return false;
    if (mockd_now_us(cluster) - job->acked_at_us <= cluster->bus->delay_us)
        return false;

    /* A node neither tells nor listens to a node that it does not know, as after CLUSTER FORGET (§7.7). */
    if (!is_fully_joined_since(cluster, job->added_at_us))
        return false;
    return cluster_is_fault_free_since(cluster, job->added_at_us);
}

static enum ledger_finding classify_redelivery(const struct ledger *ledger, const struct ledger_job *job)
{
    if (job->retry_s == 0)
        return FINDING_AT_MOST_ONCE;

    /* Disque itself can lose the acknowledgment of an imported job (S-05, S-31). */
    if (job->was_imported || !should_ack_have_spread(ledger, job))
        return FINDING_DUPLICATE;
    return FINDING_RESURRECTED;
}

/* The resends of a `produce` step are no fault of the program under test. */
static bool may_involve_resend(const struct ledger_job *job)
{
    return job->arrival.input_number != 0;
}

/* ---- Totals ---- */

/* FNV-1a, followed by the finalizer of SplitMix64. Without it, the hashes of similar bodies differ by similar
 * amounts, so that different sets of bodies would often have the same sum. */
uint64_t ledger_hash(struct bytes bytes)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325);

#pragma GCC unroll 8
    for (size_t i = 0; i < bytes.size; i++)
        hash = (hash ^ (unsigned char)bytes.data[i]) * UINT64_C(0x100000001b3);

    hash = (hash ^ (hash >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    hash = (hash ^ (hash >> 27)) * UINT64_C(0x94d049bb133111eb);
    return hash ^ (hash >> 31);
}

/* Adds the job's current state to its queue's totals. */
static void enter_state(struct ledger *ledger, struct ledger_job *job)
{
    struct ledger_queue *queue = job->queue;

    queue->totals.in_state[job->state]++;
    ledger->totals.in_state[job->state]++;
    if (job->state != LEDGER_NOT_ADDED)
        queue->added_digest += job->body_hash;
    if (job->state == LEDGER_LOST)
        list_append(&queue->lost_jobs, &job->in_lost);
    if (is_awaiting_late_ack(job)) {
        queue->totals.awaiting_late_ack++;
        ledger->totals.awaiting_late_ack++;
    }
}

static void set_unconfirmed(struct ledger_job *job, bool is_unconfirmed)
{
    if (job->is_unconfirmed)
        job->queue->unconfirmed_jobs--;
    job->is_unconfirmed = is_unconfirmed;
    if (job->is_unconfirmed)
        job->queue->unconfirmed_jobs++;
}

/* A job that `produce` never got an ID for is replaced by its resend, even if a copy survives. */
static void update_surplus(struct ledger *ledger, struct ledger_job *job)
{
    bool is_surplus = !job->was_id_returned && job->state != LEDGER_NOT_ADDED;

    if (is_surplus == job->is_surplus)
        return;

    job->is_surplus = is_surplus;
    if (is_surplus) {
        job->queue->totals.surplus++;
        ledger->totals.surplus++;
    } else {
        job->queue->totals.surplus--;
        ledger->totals.surplus--;
    }
}

/* Undoes enter_state. */
static void leave_state(struct ledger *ledger, struct ledger_job *job)
{
    struct ledger_queue *queue = job->queue;

    set_unconfirmed(job, false);
    queue->totals.in_state[job->state]--;
    ledger->totals.in_state[job->state]--;
    if (job->state != LEDGER_NOT_ADDED)
        queue->added_digest -= job->body_hash;
    if (job->state == LEDGER_LOST)
        list_remove(&job->in_lost);
    if (is_awaiting_late_ack(job)) {
        queue->totals.awaiting_late_ack--;
        ledger->totals.awaiting_late_ack--;
    }
}

static void count_finding(struct ledger *ledger, enum ledger_finding finding, const struct ledger_job *job)
{
    if (ledger->findings[finding] == 0)
        ledger->first_finding[finding] = job->id;
    ledger->findings[finding]++;
}

/* ---- Bodies ---- */

static void copy_body(struct ledger_job *job, const struct job *replica)
{
    struct bytes body = job_body(replica);

    job->body = xmemdup(body.data, body.size);
    job->body_size = body.size;
}

/* Makes the body of a job that has just finished count toward the limit. */
static void add_finished_body(struct ledger *ledger, struct ledger_job *job)
{
    list_append(&ledger->finished_bodies, &job->in_bodies);
    ledger->finished_bodies_size += job->body_size;
}

/* Undoes add_finished_body. */
static void remove_finished_body(struct ledger *ledger, struct ledger_job *job)
{
    list_remove(&job->in_bodies);
    ledger->finished_bodies_size -= job->body_size;
}

/* Frees the body of a finished job, if it still has one. */
static void drop_body(struct ledger *ledger, struct ledger_job *job)
{
    if (job->body == NULL)
        return;
    remove_finished_body(ledger, job);
    free(job->body);
    job->body = NULL;
}

static void drop_oldest_bodies(struct ledger *ledger)
{
    LIST_FOR_EACH_SAFE (struct ledger_job, job, &ledger->finished_bodies, in_bodies) {
        if (ledger->finished_bodies_size <= ledger->finished_bodies_size_max)
            break;
        drop_body(ledger, job);
    }
}

/* Ensures that a finished job that is becoming outstanding again has its body, and keeps it. Only an event
 * about a replica can make a job outstanding, so a dropped body can be copied from `replica`. */
static void restore_body(struct ledger *ledger, struct ledger_job *job, const struct job *replica)
{
    assert(replica != NULL);
    if (job->body == NULL)
        copy_body(job, replica);
    else
        remove_finished_body(ledger, job);
}

/* ---- Queues ---- */

static struct ledger_queue *create_queue(struct ledger *ledger, struct bytes name)
{
    struct ledger_queue *queue = xcalloc(1, sizeof(*queue));

    buffer_add_bytes(&queue->name, name);
    queue->name_hash = ledger_hash(name);
    queue->has_full_history = !ledger->lacks_tallies;
    list_init(&queue->jobs);
    list_init(&queue->lost_jobs);
    list_init(&queue->in_idle);

    map_add(&ledger->queues_by_name, queue);
    list_append(&ledger->queues, &queue->in_list);
    return queue;
}

static void free_queue(struct ledger_queue *queue)
{
    buffer_fini(&queue->name);
    free(queue);
}

static struct ledger_tally *find_tally(const struct ledger *ledger, uint64_t name_hash)
{
    return map_get(&ledger->tallies, (struct bytes){(const char *)&name_hash, sizeof(name_hash)});
}

static void add_to_tally(struct ledger *ledger, const struct ledger_queue *queue)
{
    if (ledger->tallies.count == ledger->tallies_max) {
        ledger->lacks_tallies = true;
        return;
    }

    struct ledger_tally *tally = find_tally(ledger, queue->name_hash);

    if (tally == NULL) {
        tally = arena_new(&ledger->tally_arena, 1, sizeof(*tally));
        *tally = (struct ledger_tally){.name_hash = queue->name_hash};
        map_add(&ledger->tallies, tally);
    }
    tally->added += ledger_count_added(&queue->totals) - queue->totals.surplus;
    tally->lost += queue->totals.in_state[LEDGER_LOST];
}

static void prune_record(struct ledger *ledger, struct ledger_job *job);

static void discard_longest_idle_queue(struct ledger *ledger)
{
    struct ledger_queue *queue = container_of(ledger->idle_queues.next, struct ledger_queue, in_idle);

    ledger->discarded_queues++;
    add_to_tally(ledger, queue);

    LIST_FOR_EACH_SAFE (struct ledger_job, job, &queue->jobs, in_queue)
        prune_record(ledger, job);

    map_remove(&ledger->queues_by_name, queue);
    list_remove(&queue->in_list);
    list_remove(&queue->in_idle);
    ledger->idle_queue_count--;
    free_queue(queue);
}

/* Returns the queue for a new open record. The caller must pass it to release_queue when that closes. */
static struct ledger_queue *acquire_queue(struct ledger *ledger, struct bytes name)
{
    struct ledger_queue *queue = ledger_find_queue(ledger, name);

    if (queue == NULL) {
        queue = create_queue(ledger, name);
    } else if (queue->open_job_count == 0) {
        list_remove(&queue->in_idle);
        ledger->idle_queue_count--;
    }
    queue->open_job_count++;
    return queue;
}

static void release_queue(struct ledger *ledger, struct ledger_queue *queue)
{
    queue->open_job_count--;
    if (queue->open_job_count > 0)
        return;

    list_append(&ledger->idle_queues, &queue->in_idle);
    ledger->idle_queue_count++;
    if (ledger->idle_queue_count > ledger->idle_queues_max)
        discard_longest_idle_queue(ledger);
}

/* ---- Records ---- */

/* Creates the record of an outstanding job. Its origin is ORIGIN_PEER until record_fact learns otherwise. */
static struct ledger_job *open_record(struct ledger *ledger, int node, const struct job *replica)
{
    struct ledger_job *job = xmalloc(sizeof(*job));

    *job = (struct ledger_job){
        .id = replica->id,
        .queue = acquire_queue(ledger, job_queue_name(replica)),
        .state = LEDGER_OUTSTANDING,
        .origin = ORIGIN_PEER,
        .retry_s = replica->retry_s,
        .node = node,
        .redeliveries_before = ledger->redeliveries,
        .added_at_us = mockd_now_us(ledger->cluster),
        .body_hash = ledger_hash(job_body(replica)),
    };
    copy_body(job, replica);
    list_init(&job->in_lost);
    list_init(&job->in_closed);

    map_add(&ledger->open_jobs, job);
    list_append(&ledger->jobs, &job->in_list);
    list_append(&job->queue->jobs, &job->in_queue);
    enter_state(ledger, job);
    if (ledger->job_index != NULL)
        job_index_add(ledger->job_index, job);
    return job;
}

static void add_remnant(struct ledger *ledger, const struct ledger_job *job)
{
    struct ledger_queue *queue = job->queue;

    queue->remnants =
        arena_grow(&ledger->remnant_arena, queue->remnants, queue->remnant_count, sizeof(*queue->remnants));
    queue->remnants[queue->remnant_count++] =
        (struct ledger_remnant){.body_hash = job->body_hash,
                                .redeliveries_before = job->redeliveries_before,
                                .has_reached_client = job->has_reached_client};
}

static struct closed_records *get_closed_records(struct ledger *ledger, const struct ledger_job *job)
{
    return job->state == LEDGER_LOST ? &ledger->closed_lost : &ledger->closed_others;
}

/* Frees a closed record. */
static void prune_record(struct ledger *ledger, struct ledger_job *job)
{
    if (!ledger->keeps_remnants)
        ledger->lacks_remnants = true;
    else if (job->state != LEDGER_NOT_ADDED)
        add_remnant(ledger, job);

    /* The first lost jobs of a queue are in no such list. */
    if (!list_is_empty(&job->in_closed))
        get_closed_records(ledger, job)->count--;

    list_remove(&job->in_closed);
    list_remove(&job->in_queue);
    list_remove(&job->in_lost);
    list_remove(&job->in_list);
    ledger->pruned_jobs++;
    drop_body(ledger, job);
    free(job);
}

/* Makes a closed record count toward the limit. May free it. */
static void add_closed_record(struct ledger *ledger, struct ledger_job *job)
{
    struct closed_records *closed = get_closed_records(ledger, job);

    list_append(&closed->jobs, &job->in_closed);
    closed->count++;
    while (closed->count > ledger->closed_jobs_max)
        prune_record(ledger, container_of(closed->jobs.next, struct ledger_job, in_closed));
}

/* Closes a record whose state is final. May free it. */
static void close_record(struct ledger *ledger, struct ledger_job *job)
{
    struct ledger_queue *queue = job->queue;

    map_remove(&ledger->open_jobs, job);
    ledger->latest_job = NULL;
    if (may_involve_resend(job) && !job->was_id_returned)
        resends_record_outcome(&ledger->resends, job);
    if (job->state == LEDGER_LOST && is_loss_a_violation(job))
        count_finding(ledger, FINDING_VANISHED, job);

    if (job->state == LEDGER_LOST && queue->lost_jobs_kept < LEDGER_LOST_JOBS_KEPT)
        queue->lost_jobs_kept++;
    else
        add_closed_record(ledger, job);
    release_queue(ledger, queue);
}

/* Brings the job's state and the totals up to date with the facts. `replica` is that of the latest event, or
 * NULL. May free the record. */
static void update_record(struct ledger *ledger, struct ledger_job *job, const struct job *replica)
{
    enum ledger_state state = derive_state(job);

    /* An event that was raised without its counterpart would make one of the counts wrap around. */
    assert(job->copies < INT_MAX && job->unsent_replies < INT_MAX);

    if (state != job->state) {
        if (state == LEDGER_OUTSTANDING)
            restore_body(ledger, job, replica);
        else if (job->state == LEDGER_OUTSTANDING)
            add_finished_body(ledger, job);

        leave_state(ledger, job);
        job->state = state;
        job->changed_at_us = mockd_now_us(ledger->cluster);
        enter_state(ledger, job);
    }

    if (job->does_producer_resend)
        update_surplus(ledger, job);
    if (is_final(job))
        close_record(ledger, job);
}

/* ---- Facts ---- */

/* Returns true if the node may yet deliver a replica that it has just added or imported. */
static bool is_deliverable(const struct job *replica)
{
    return replica->state != JOB_ACKED && job_can_be_queued(replica);
}

/* Returns the number of replicas that will exist when ADDJOB replies. With ASYNC, it does not wait for any,
 * so only the node's own counts, if it keeps one. */
static unsigned count_promised_replicas(const struct job *added)
{
    if (added->state == JOB_WAIT_REPL)
        return added->repl;
    return node_set_has(&added->holders, job_node(added)->self->index) ? 1 : 0;
}

/* Records that a node is spreading an ACKJOB. Not every ACKJOB gets that far: a node that is leaving the
 * cluster ignores one for a job that it does not hold. */
static void record_ack_accepted(const struct ledger *ledger, struct ledger_job *job)
{
    if (job->acked_at_us == 0)
        job->acked_at_us = mockd_now_us(ledger->cluster);
}

static void count_replica(struct ledger_job *job, struct job *replica)
{
    if ((replica->flags & JOB_COUNTED) != 0)
        return;
    replica->flags |= JOB_COUNTED;
    job->copies++;
}

/* Returns true if the replica is in an append-only file that will not record its removal. */
static bool stays_in_file(const struct job *replica)
{
    enum aof_state state = job_node(replica)->aof.state;

    if (state == AOF_OFF)
        return (replica->flags & (JOB_IN_FILE | JOB_IN_REWRITE)) != 0;
    return state == AOF_WAIT_REWRITE && (replica->flags & JOB_IN_FILE) != 0;
}

static void remove_replica(struct ledger_job *job, struct job *replica, enum ledger_removal removal)
{
    if (removal == REMOVAL_EVICTED || removal == REMOVAL_DISCARDED)
        job->destroyed_replicas++;
    if (removal == REMOVAL_DELETED || removal == REMOVAL_EXPIRED)
        job->was_withdrawn = true;
    if (stays_in_file(replica))
        job->is_in_stale_file = true;

    /* A replica that could no longer be delivered has no bearing on the job's state. */
    if ((replica->flags & JOB_COUNTED) == 0)
        return;
    replica->flags &= (uint8_t)~JOB_COUNTED;
    job->copies--;
    job->removal = removal;
    if (removal == REMOVAL_ACKNOWLEDGED)
        job->was_replica_acknowledged = true;
}

/* A peer sends DELJOB after an acknowledgment, or when ADDJOB fails, in which case it returns no ID. */
static enum ledger_removal classify_peer_deletion(const struct ledger_job *job)
{
    if (job->origin != ORIGIN_ADDJOB || job->has_addjob_succeeded || job->was_ever_acknowledged)
        return REMOVAL_ACKNOWLEDGED;
    return REMOVAL_ABORTED;
}

static void record_delivery(struct ledger *ledger, struct ledger_job *job, struct job *replica)
{
    /* The record of a job with RETRY 0 is closed after one delivery, so only the replica remembers it. */
    if (job->deliveries > 0 || (replica->flags & JOB_FETCHED) != 0)
        count_finding(ledger, classify_redelivery(ledger, job), job);
    else if (job->origin == ORIGIN_PEER)
        count_finding(ledger, FINDING_UNEXPECTED, job);

    if (job->deliveries > 0) {
        job->queue->totals.redeliveries++;
        ledger->totals.redeliveries++;
    }

    replica->flags |= JOB_FETCHED;
    job->deliveries++;
    job->delivered_real_us = ledger->cluster->loop->real_us;
    job->unsent_replies++;
    job->is_acknowledged = false;
    if (job->retry_s == 0)
        remove_replica(job, replica, REMOVAL_FETCHED);
}

static void record_reached_client(struct ledger *ledger, struct ledger_job *job)
{
    if (job->has_reached_client) {
        ledger->redeliveries++;
        return;
    }

    job->has_reached_client = true;
    job->queue->reached_digest += job->body_hash;
    job->queue->totals.reached_client++;
    ledger->totals.reached_client++;
    if (may_involve_resend(job))
        resends_record_delivery(&ledger->resends, job);
}

static void record_arrival(struct ledger *ledger, struct ledger_job *job)
{
    uint64_t input_number = ledger->cluster->loop->request_input_number;

    if (input_number == 0)
        return;
    job->arrival = (struct arrival){.input_number = input_number, .job_number = ledger->totals.created};
    resends_record_addjob(&ledger->resends, job);
}

/* Updates the facts about a job for an event of the given node. update_record then derives the state. */
static void record_fact(struct ledger *ledger, struct ledger_job *job, int node, enum node_event event,
                        struct job *replica)
{
    switch (event) {
    case ADDED_BY_CLIENT:
        job->origin = ORIGIN_ADDJOB;
        job->promised_replicas = count_promised_replicas(replica);
        job->queue->totals.created++;
        ledger->totals.created++;
        job->does_producer_resend = ledger->cluster->loop->does_client_resend;
        record_arrival(ledger, job);
        set_unconfirmed(job, true);
        count_replica(job, replica);
        break;
    case ADDED_FROM_FILE:
        if (job->origin == ORIGIN_PEER)
            job->origin = ORIGIN_FILE;
        if (job->destroyed_replicas > 0)
            job->destroyed_replicas--;
        if (is_deliverable(replica))
            count_replica(job, replica);
        break;
    case ADDED_IMPORT:
    case ADDED_REPLICA:
        if (event == ADDED_IMPORT)
            job->was_imported = true;
        if (is_deliverable(replica))
            count_replica(job, replica);
        break;

    case QUEUED_BY_DELAY:
    case QUEUED_BY_RETRY:
    case QUEUED_BY_NACK:
    case QUEUED_BY_REQUEST:
        if (event == QUEUED_BY_NACK)
            job->nacks++;
        job->node = node;
        job->is_acknowledged = false;
        set_unconfirmed(job, false);
        count_replica(job, replica);
        break;
    case DELIVERED_TO_CLIENT:
        job->node = node;
        record_delivery(ledger, job, replica);
        break;
    case ACKED_BY_CLIENT:
        if (!job->was_ever_acknowledged)
            job->ack_sent_at_us = mockd_now_us(ledger->cluster);
        job->is_acknowledged = true;
        job->was_ever_acknowledged = true;
        job->was_withdrawn = true;
        break;

    case ADDJOB_REPLIED:
        job->has_addjob_succeeded = true;
        set_unconfirmed(job, false);
        job->unsent_replies++;
        break;
    case ADDJOB_REPLY_SENT:
        job->unsent_replies--;
        job->was_id_returned = true;
        job->queue->totals.id_returned++;
        ledger->totals.id_returned++;
        if (may_involve_resend(job))
            resends_record_outcome(&ledger->resends, job);
        break;
    case GETJOB_REPLY_SENT:
        job->unsent_replies--;
        job->replies_sent++;
        record_reached_client(ledger, job);
        break;
    case REPLY_DESTROYED:
        job->unsent_replies--;
        break;

    case ADDED_TO_MESSAGE:
        job->copies++;
        break;
    case LEFT_IN_FILE:
        job->copies++;
        job->copies_in_files++;
        break;
    case GONE_FROM_MESSAGE:
        /* Messages are often redundant, so what happened to the last replica remains the reason. */
        job->copies--;
        break;
    case GONE_FROM_FILE:
        job->copies--;
        job->copies_in_files--;
        job->removal = REMOVAL_DISCARDED;
        break;
    case GONE_FROM_FILE_TTL:
        job->copies--;
        job->copies_in_files--;
        job->removal = REMOVAL_EXPIRED;
        job->was_withdrawn = true;
        break;

    case DELETION_POSTPONED:
        job->postponed_deletions++;
        break;
    case DELETION_WRITTEN:
    case DELETION_DISCARDED:
        if (job->postponed_deletions > 0) /* the record may be newer than the deletion */
            job->postponed_deletions--;
        if (event == DELETION_DISCARDED)
            job->is_in_stale_file = true;
        break;

    case ADDED_DUMMY_ACK:
        record_ack_accepted(ledger, job);
        break;
    case MARKED_ACKED:
        record_ack_accepted(ledger, job);
        remove_replica(job, replica, REMOVAL_ACKNOWLEDGED);
        break;
    case GONE_ACKED:
        remove_replica(job, replica, REMOVAL_ACKNOWLEDGED);
        break;
    case GONE_FASTACK:
        job->was_deleted_by_client = true;
        remove_replica(job, replica, REMOVAL_ACKNOWLEDGED);
        break;
    case GONE_BY_PEER:
        remove_replica(job, replica, classify_peer_deletion(job));
        break;
    case GONE_DELJOB:
        job->was_deleted_by_client = true;
        remove_replica(job, replica, REMOVAL_DELETED);
        break;
    case GONE_HANDED_OFF:
        remove_replica(job, replica, REMOVAL_HANDED_OFF);
        break;
    case GONE_REPL_TIMEOUT:
        remove_replica(job, replica, REMOVAL_ABORTED);
        break;
    case GONE_TTL:
        remove_replica(job, replica, REMOVAL_EXPIRED);
        break;
    case GONE_EVICTED:
        remove_replica(job, replica, REMOVAL_EVICTED);
        break;
    case GONE_DISCARDED:
        remove_replica(job, replica, REMOVAL_DISCARDED);
        break;

    case REPLICATION_ABORTED:
    case EVENT_COUNT:
        break;
    }
}

/* Returns true if the event shows that the job is deliverable. Only such an event opens a record. */
static bool needs_record(enum node_event event, const struct job *replica)
{
    switch (event) {
    case ADDED_REPLICA:
    case ADDED_FROM_FILE:
    case ADDED_IMPORT:
        return is_deliverable(replica);
    case ADDED_BY_CLIENT:
    case QUEUED_BY_DELAY:
    case QUEUED_BY_RETRY:
    case QUEUED_BY_NACK:
    case QUEUED_BY_REQUEST:
    case DELIVERED_TO_CLIENT:
    case ADDED_TO_MESSAGE:
        return true;
    default:
        return false;
    }
}

struct hold *ledger_record(struct ledger *ledger, int node, enum node_event event, const struct job_id *id,
                           struct job *replica)
{
    struct ledger_job *job = ledger_find_open_job(ledger, id);

    if (job == NULL && needs_record(event, replica))
        job = open_record(ledger, node, replica);
    if (job == NULL)
        return NULL;

    struct hold *hold = job->hold;

    ledger->latest_job = job;
    ledger->last_event_at_us = mockd_now_us(ledger->cluster);
    record_fact(ledger, job, node, event, replica);
    update_record(ledger, job, replica);
    if (ledger->finished_bodies_size > ledger->finished_bodies_size_max)
        drop_oldest_bodies(ledger);
    return hold;
}

void ledger_record_orphans(struct ledger *ledger, struct node *node)
{
    AGE_LIST_FOR_EACH (struct job, replica, &node->jobs_by_age, by_age) {
        if (replica->state != JOB_WAIT_REPL)
            continue;

        struct ledger_job *job = ledger_find_open_job(ledger, &replica->id);

        if (job != NULL)
            set_unconfirmed(job, false);
    }
}

/* ---- Lifecycle and queries ---- */

static struct bytes job_key(const void *entry)
{
    return job_id_bytes(&((const struct ledger_job *)entry)->id);
}

static struct bytes queue_key(const void *entry)
{
    return buffer_bytes(&((const struct ledger_queue *)entry)->name);
}

static struct bytes tally_key(const void *entry)
{
    const struct ledger_tally *tally = entry;

    return (struct bytes){(const char *)&tally->name_hash, sizeof(tally->name_hash)};
}

struct ledger *ledger_new(const struct mockd *cluster)
{
    struct ledger *ledger = xcalloc(1, sizeof(*ledger));

    ledger->cluster = cluster;
    ledger->closed_jobs_max = LEDGER_CLOSED_JOBS_MAX;
    ledger->finished_bodies_size_max = LEDGER_FINISHED_BODIES_SIZE_MAX;
    ledger->idle_queues_max = SIZE_MAX;
    ledger->tallies_max = LEDGER_TALLIES_MAX;
    list_init(&ledger->queues);
    map_init(&ledger->queues_by_name, queue_key, offsetof(struct ledger_queue, by_name));
    list_init(&ledger->idle_queues);
    map_init(&ledger->tallies, tally_key, offsetof(struct ledger_tally, by_hash));
    list_init(&ledger->jobs);
    map_init(&ledger->open_jobs, job_key, offsetof(struct ledger_job, by_id));
    list_init(&ledger->closed_lost.jobs);
    list_init(&ledger->closed_others.jobs);
    list_init(&ledger->finished_bodies);
    resends_init(&ledger->resends, cluster);
    return ledger;
}

void ledger_free(struct ledger *ledger)
{
    if (ledger == NULL)
        return;

    job_index_free(ledger->job_index);
    resends_fini(&ledger->resends);
    map_fini(&ledger->open_jobs);
    LIST_FOR_EACH_SAFE (struct ledger_job, job, &ledger->jobs, in_list) {
        free(job->body);
        free(job);
    }

    map_fini(&ledger->queues_by_name);
    LIST_FOR_EACH_SAFE (struct ledger_queue, queue, &ledger->queues, in_list)
        free_queue(queue);
    map_fini(&ledger->tallies);
    arena_fini(&ledger->tally_arena);
    arena_fini(&ledger->remnant_arena);
    free(ledger);
}

struct ledger_job *ledger_find_open_job(const struct ledger *ledger, const struct job_id *id)
{
    struct ledger_job *latest = ledger->latest_job;

    /* Most events are about the same job as the previous one. */
    if (latest != NULL && memcmp(latest->id.text, id->text, JOB_ID_SIZE) == 0)
        return latest;
    return map_get(&ledger->open_jobs, job_id_bytes(id));
}

struct ledger_queue *ledger_find_queue_of_job(const struct ledger *ledger, struct bytes id)
{
    struct job_id parsed;

    if (!job_id_parse(id, &parsed))
        return NULL;

    const struct ledger_job *job = ledger_find_open_job(ledger, &parsed);

    return job != NULL ? job->queue : NULL;
}

struct ledger_queue *ledger_find_queue(const struct ledger *ledger, struct bytes name)
{
    return map_get(&ledger->queues_by_name, name);
}

struct ledger_tally ledger_get_tally(const struct ledger *ledger, struct bytes queue_name)
{
    const struct ledger_tally *tally = find_tally(ledger, ledger_hash(queue_name));

    return tally != NULL ? *tally : (struct ledger_tally){0};
}

bool ledger_has_full_history(const struct ledger *ledger, struct bytes queue_name)
{
    const struct ledger_queue *queue = ledger_find_queue(ledger, queue_name);

    return queue != NULL ? queue->has_full_history : !ledger->lacks_tallies;
}

bool ledger_has_all_records(const struct ledger *ledger)
{
    return ledger->pruned_jobs == 0;
}

uint64_t ledger_count_added(const struct ledger_totals *totals)
{
    uint64_t count = 0;

    for (int state = 0; state < LEDGER_STATE_COUNT; state++) {
        if (state != LEDGER_NOT_ADDED)
            count += totals->in_state[state];
    }
    return count;
}

const char *ledger_state_name(enum ledger_state state)
{
    static const char *const names[] = {
        [LEDGER_OUTSTANDING] = "outstanding", [LEDGER_COMPLETED] = "completed", [LEDGER_DELETED] = "deleted",
        [LEDGER_NOT_ADDED] = "not-added",     [LEDGER_LOST] = "lost",
    };

    assert(state < LEDGER_STATE_COUNT);
    return names[state];
}

const char *ledger_get_loss_reason(const struct ledger_job *job)
{
    static const char *const reasons[] = {
        [REMOVAL_HANDED_OFF] = "in-transit", [REMOVAL_ABORTED] = "aborted",
        [REMOVAL_EXPIRED] = "expired",       [REMOVAL_EVICTED] = "evicted",
        [REMOVAL_DISCARDED] = "discarded",   [REMOVAL_FETCHED] = "reply-destroyed",
    };

    assert(job->state == LEDGER_LOST && reasons[job->removal] != NULL);
    return reasons[job->removal];
}
