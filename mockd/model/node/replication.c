/* SPDX-License-Identifier: MIT */
#include "mockd/model/node/replication.h"

#include "mockd/model/node/ack.h"
#include "mockd/model/node/membership.h"
#include "mockd/model/node/node.h"
#include "mockd/model/node/queue.h"
#include "mockd/model/node/wire.h"

#include <assert.h>
#include <stdlib.h>

static bool is_input_paused(const struct job *job)
{
    return (queue_get_pause_state(job_node(job), job_queue_name(job)) & PAUSED_IN) != 0;
}

/* ---- Initial replication ---- */

/* Adds at most `max_new` random, connected peers to the job's holders. Returns the number added. */
static size_t add_random_holders(struct job *job, size_t max_new)
{
    size_t peer_count;
    struct peer **peers = membership_get_shuffled_peers(job_node(job), &peer_count);
    size_t added = 0;

    for (size_t i = 0; i < peer_count && added < max_new; i++) {
        if (!bus_is_open(&peers[i]->channel) || node_set_has(&job->holders, peers[i]->index))
            continue;
        node_set_add(&job->holders, peers[i]->index);
        added++;
    }

    free(peers);
    return added;
}

/* Returns true if another copy of a job would only pile up behind those that the peer has not read. */
static bool is_peer_backlogged(const struct peer *peer)
{
    if (bus_has_backlog(&peer->channel))
        return true;

    /* A frozen node keeps every copy until it thaws, so a long freeze would exhaust our memory. Waiting until
     * it is failing preserves Disque's behavior in a short freeze. A failing peer that is still running may
     * have lost the earlier copies, so it needs the retry. */
    return peer_is_failing(peer) && bus_is_node_frozen(peer->node->bus, peer->address.bus_index);
}

/* Adds new holders and sends REPLJOB to every holder that needs it (§8.2). Returns the number added. */
size_t replication_send(struct job *job, size_t max_new, unsigned flags)
{
    struct node *node = job_node(job);
    size_t added = add_random_holders(job, max_new);

    NODE_SET_FOR_EACH (index, &job->holders) {
        struct peer *holder = node->peers[index];
        bool has_confirmed = node_set_has(&job->nodes_confirmed, index);
        struct message *message;

        if (holder == node->self)
            continue;
        /* If holders were added, every holder receives the job so that it learns the updated list. Otherwise
         * this is a retry, which goes only to unconfirmed holders that are not backlogged. */
        if (added == 0 && (has_confirmed || is_peer_backlogged(holder)))
            continue;

        message = message_new(MSG_REPLJOB);
        message->flags = has_confirmed ? MSG_NOREPLY : flags;
        message_add_job(message, job);
        message_send(node, holder, message);
    }
    return added;
}

/* Handles REPLJOB by storing a replica, or by merging the lists of holders if this node already has the job
 * (§8.2). */
void replication_handle_repljob(struct node *node, struct peer *sender, const struct message *message)
{
    struct bytes bytes = buffer_bytes(&message->data);
    struct job *replica = wire_read_job(node, &bytes, node_now_s(node));
    struct job *job = node_find_job(node, &message->job_id);

    /* There is no negative reply: a blocked ADDJOB tries another node if no GOTJOB arrives. */
    if (!node_can_store_jobs(node) || is_input_paused(replica)) {
        job_free(replica);
        return;
    }

    if (job != NULL) {
        NODE_SET_FOR_EACH (index, &replica->holders)
            node_set_add(&job->holders, index);
        job_free(replica);
    } else {
        replica->flags |= JOB_WAS_QUEUED; /* the sender performs the initial enqueue */
        job_add_replica(replica, ADDED_REPLICA);
        aof_log_job_added(replica);
    }

    if ((message->flags & MSG_NOREPLY) == 0)
        message_send(node, sender, message_new_for_job(node->bus, MSG_GOTJOB, &message->job_id, 0, 0));
}

void replication_handle_gotjob(struct node *node, struct peer *sender, const struct message *message)
{
    struct job *job = node_find_job(node, &message->job_id);

    if (job == NULL || job->state != JOB_WAIT_REPL)
        return;

    /* Real replication takes long enough for Disque to notice that a producer closed its connection right
     * after sending ADDJOB. Ours can finish before the socket is read again. */
    bool is_last = node_set_size(&job->nodes_confirmed) + 1 == job->repl;

    if (is_last && job->replication_waiter->poll_disconnect(job->replication_waiter))
        return;

    node_set_add(&job->nodes_confirmed, sender->index);
    if (node_set_size(&job->nodes_confirmed) == job->repl)
        replication_complete(job);
}

bool replication_complete(struct job *job)
{
    struct node_set confirmed = job->nodes_confirmed;
    bool is_holder = node_set_has(&job->holders, job_node(job)->self->index);

    assert(job->state == JOB_WAIT_REPL);

    /* Take ownership of the set, because only the handoff still needs it. */
    job->nodes_confirmed = (struct node_set){0};
    job_notify_waiter(job, true);
    job_set_state(job, JOB_ACTIVE);

    if (is_holder) {
        job_enqueue_or_delay(job);
    } else {
        replication_hand_off(job, &confirmed);
        node_drop_job(job, GONE_HANDED_OFF);
    }

    node_set_clear(&confirmed);
    return is_holder;
}

void replication_hand_off(struct job *job, const struct node_set *candidates)
{
    struct node *node = job_node(job);
    size_t count = node_set_size(candidates);
    uint64_t choice;
    size_t index;

    assert(!node_set_has(&job->holders, node->self->index));
    if (count == 0)
        return;

    choice = rng_next_below(&node->peer_rng, count);
    index = node_set_next(candidates, 0);
    for (uint64_t i = 0; i < choice; i++)
        index = node_set_next(candidates, index + 1);

    message_send(node, node->peers[index],
                 message_new_for_job(node->bus, MSG_ENQUEUE, &job->id, 0, job->delay_s));
}

/* Handles ENQUEUE by queueing the job, either immediately or after the delay in the message (§8.4). */
void replication_handle_enqueue(struct node *node, struct peer *sender, const struct message *message)
{
    struct job *job = node_find_job(node, &message->job_id);
    uint32_t delay_s = message->number;

    if (job == NULL || job->state != JOB_ACTIVE || is_input_paused(job))
        return;

    job->flags &= (uint8_t)~JOB_WAS_QUEUED; /* the sender delegated the initial enqueue to this node */
    if (delay_s == 0) {
        job_enqueue(job, QUEUED_BY_REQUEST);
    } else if (job_can_be_queued(job)) { /* false for a replica with RETRY 0 (S-08) */
        job->qtime_ms = node_now_ms(node) + job_seconds_to_ms(delay_s);
        job_rearm_timer(job);
    }
}

/* ---- Queueing ---- */

static int64_t next_requeue_time_ms(const struct job *job)
{
    return node_cached_time_ms(job_node(job)) + job_seconds_to_ms(job->retry_s) + job_jitter_ms(job);
}

static void reset_retry_timer(struct job *job)
{
    job->flags |= JOB_BCAST_WILLQUEUE;
    job->qtime_ms = next_requeue_time_ms(job);
}

bool job_enqueue(struct job *job, enum node_event reason)
{
    assert(job->state != JOB_WAIT_REPL);
    if (job->state == JOB_QUEUED || !job_can_be_queued(job))
        return false;

    if (job->retry_s > 0)
        reset_retry_timer(job);
    else
        job->qtime_ms = 0; /* an at-most-once job is never queued again */
    job_emit_event(job, reason);

    /* NACKs and redeliveries are counted and announced, but the initial enqueue is not (§6.3). */
    if (reason == QUEUED_BY_NACK) {
        job->nacks++;
        message_send_to_holders(job, MSG_QUEUED, MSG_INCR_NACKS);
    } else if ((job->flags & JOB_WAS_QUEUED) != 0) {
        job->redeliveries++;
        message_send_to_holders(job, MSG_QUEUED, MSG_INCR_DELIV);
    } else {
        job->flags |= JOB_WAS_QUEUED;
    }

    queue_push(queue_find_or_create(job_node(job), job_queue_name(job)), job);
    job_rearm_timer(job);
    return true;
}

void job_enqueue_or_delay(struct job *job)
{
    if (job->delay_s > 0 || !job_enqueue(job, QUEUED_BY_REQUEST))
        job_rearm_timer(job);
    aof_log_job_added(job);
}

bool job_enqueue_imported(struct job *job)
{
    job->flags &= (uint8_t)~JOB_WAS_QUEUED;

    /* An at-most-once job arrives with no enqueue time, but the importer must queue it once (§10.2). */
    if (job->retry_s == 0 && job->state != JOB_QUEUED && (job->flags & JOB_DELIVERED) == 0)
        job->qtime_ms = node_now_ms(job_node(job));
    return job_enqueue(job, QUEUED_BY_REQUEST);
}

bool job_enqueue_if_active(struct node *node, const struct job_id *id, enum node_event reason)
{
    struct job *job = node_find_job(node, id);

    return job != NULL && job->state == JOB_ACTIVE && job_enqueue(job, reason);
}

bool job_dequeue(struct job *job)
{
    if (job->state != JOB_QUEUED)
        return false;
    queue_remove(job);
    return true;
}

void job_schedule_replica(struct job *job)
{
    if (job->retry_s == 0)
        return;
    reset_retry_timer(job);
    job->qtime_ms += job_seconds_to_ms(job->delay_s);
}

void job_add_replica(struct job *job, enum node_event reason)
{
    job->state = JOB_ACTIVE;
    job->gc_count = 0;
    job_schedule_replica(job);
    node_add_job(job, reason);
}

/* ---- Requeueing ---- */

void replication_handle_timer(struct job *job)
{
    int64_t now_ms = node_now_ms(job_node(job));

    assert(job->state == JOB_ACTIVE || job->state == JOB_QUEUED);

    /* Warn the other holders shortly before requeueing, so that one that has the job queued can object. */
    if ((job->flags & JOB_BCAST_WILLQUEUE) != 0 && job->qtime_ms - JOB_WILLQUEUE_LEAD_MS <= now_ms) {
        job->flags &= (uint8_t)~JOB_BCAST_WILLQUEUE;
        if (job->state != JOB_QUEUED)
            message_send_to_holders(job, MSG_WILLQUEUE, 0);
    }

    if (job_can_be_queued(job) && job->qtime_ms <= now_ms) {
        if (job->state == JOB_QUEUED) {
            reset_retry_timer(job);
        } else if (job->retry_s > 0 && is_input_paused(job)) {
            /* An input pause postpones the job, unless it has RETRY 0 (S-34). */
            job->qtime_ms = next_requeue_time_ms(job);
        } else {
            job_enqueue(job, (job->flags & JOB_WAS_QUEUED) != 0 ? QUEUED_BY_RETRY : QUEUED_BY_DELAY);
        }
    }

    job_rearm_timer(job);
}

/* Returns the job that a message refers to, or NULL. For an acked job, replies SETACK and returns NULL. */
static struct job *find_unacked_job(struct node *node, struct peer *sender, const struct message *message)
{
    struct job *job = node_find_job(node, &message->job_id);

    if (job == NULL || job->state != JOB_ACKED)
        return job;
    message_send_setack(job, sender);
    return NULL;
}

void replication_handle_willqueue(struct node *node, struct peer *sender, const struct message *message)
{
    struct job *job = find_unacked_job(node, sender, message);

    if (job == NULL || job->state == JOB_WAIT_REPL)
        return;
    node_set_add(&job->holders, sender->index);
    if (job->state == JOB_QUEUED)
        message_send_to_holders(job, MSG_QUEUED, 0);
}

/* When two nodes queue the same job, the node with the higher ID keeps it. Both IDs are first XORed with the
 * random part of the job ID, so that the winner varies between jobs (§8.6). */
static bool sender_wins_tiebreak(const struct job *job, const struct node_id *sender)
{
    const char *random_part = job->id.text + JOB_ID_RANDOM_OFFSET;

    for (int i = 0; i < NODE_ID_SIZE; i++) {
        unsigned char mask = (unsigned char)random_part[i % JOB_ID_RANDOM_SIZE];
        unsigned char theirs = (unsigned char)(sender->text[i] ^ mask);
        unsigned char ours = (unsigned char)(job_node(job)->self->id.text[i] ^ mask);

        if (theirs != ours)
            return theirs > ours;
    }
    return false;
}

/* Handles QUEUED and WORKING by postponing this node's own requeue of the job (§8.6). */
void replication_handle_queued_or_working(struct node *node, struct peer *sender,
                                          const struct message *message)
{
    struct job *job = find_unacked_job(node, sender, message);

    if (job == NULL)
        return;

    /* WORKING always dequeues the job. QUEUED needs a tiebreak, or two nodes that queued the job at the same
     * time would both dequeue it. */
    if (message->type == MSG_WORKING || sender_wins_tiebreak(job, &sender->id))
        job_dequeue(job);

    if (job->retry_s > 0 && job_can_be_queued(job))
        reset_retry_timer(job);
    job_rearm_timer(job);

    if (message->type == MSG_QUEUED) {
        uint16_t copies = (uint16_t)(1 + message->base.merged_count);

        if ((message->flags & MSG_INCR_NACKS) != 0)
            job->nacks += copies;
        if ((message->flags & MSG_INCR_DELIV) != 0)
            job->redeliveries += copies;
    }
}

void job_postpone_requeue(struct job *job)
{
    job_dequeue(job);
    if (job->retry_s > 0) {
        reset_retry_timer(job);

        /* Disque has one timer per job, so WORKING also postpones garbage collection (S-11). */
        if (job->state == JOB_ACKED)
            ack_schedule_gc(job);

        job_rearm_timer(job);
        message_send_to_holders(job, MSG_WORKING, 0);
    }
}
