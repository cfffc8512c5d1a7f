/* SPDX-License-Identifier: MIT */
#include "mockd/model/node/ack.h"

#include "mockd/model/node/membership.h"
#include "mockd/model/node/node.h"
#include "mockd/model/node/replication.h"

#include <assert.h>

enum { GC_MIN_MS = 1000, GC_MAX_MS = 180000, GC_COUNT_MAX = 10 };

void ack_schedule_gc(struct job *job)
{
    int64_t period_ms = (int64_t)GC_MIN_MS << job->gc_count;

    assert(job->state == JOB_ACKED);
    if (period_ms > GC_MAX_MS)
        period_ms = GC_MAX_MS;
    job->gc_at_ms = node_now_ms(job_node(job)) + period_ms + job_jitter_ms(job);
}

static void mark_job_acked(struct job *job)
{
    if (job->state == JOB_ACKED)
        return;
    aof_log_job_deleted(job);
    job_dequeue(job);
    job_set_state(job, JOB_ACKED);
    job_emit_event(job, MARKED_ACKED);
    ack_schedule_gc(job);
}

/* Makes one garbage collection attempt (§6.4). Drops the job and returns false if all holders have confirmed
 * the ACK. Otherwise sends SETACK to those that have not, and returns true. */
static bool continue_job_gc(struct job *job)
{
    struct node *node = job_node(job);
    size_t holder_count = node_set_size(&job->holders);
    bool has_no_holders = holder_count == 0;
    bool is_finished;

    assert(job->state == JOB_ACKED);
    if (job->gc_count < GC_COUNT_MAX)
        job->gc_count++;
    node_set_add(&job->nodes_confirmed, node->self->index);

    /* Like Disque, compare only the set sizes, so a confirmation also counts if it comes from an importing
     * node that is missing from `holders` (S-05). */
    if (has_no_holders)
        is_finished = membership_size(node) == 1;
    else
        is_finished = node_set_size(&job->nodes_confirmed) == holder_count;
    if (is_finished) {
        node_drop_job(job, GONE_ACKED);
        return false;
    }

    /* A dummy ACK lists no holders, so any node may have the job. */
    for (size_t i = 0; i < node->peer_count; i++) {
        bool may_hold_job = has_no_holders || node_set_has(&job->holders, i);

        if (may_hold_job && !node_set_has(&job->nodes_confirmed, i))
            message_send_setack(job, node->peers[i]);
    }
    return true;
}

void ack_handle_gc_timer(struct job *job)
{
    if (!continue_job_gc(job))
        return;
    ack_schedule_gc(job);
    job_rearm_timer(job);
}

static void attempt_job_gc(struct job *job)
{
    if (continue_job_gc(job))
        job_rearm_timer(job);
}

/* Creates a dummy ACK for an unknown job, so that the acknowledgment still reaches the job's holders. */
static void create_dummy_ack(struct node *node, const struct job_id *id)
{
    struct bytes empty = {"", 0};
    struct job *job;

    if (membership_size(node) == 1 || node->self->is_leaving || !job_id_is_at_least_once(id))
        return;

    job = job_new(node, id, JOB_ACKED, empty, empty);
    job->is_dummy = true;
    job->etime_s = (uint32_t)(node_now_s(node) + (int64_t)job_id_ttl_minutes(id) * 60);
    ack_schedule_gc(job);

    node_add_job(job, ADDED_DUMMY_ACK);
    attempt_job_gc(job);
}

bool ack_job(struct node *node, const struct job_id *id)
{
    struct job *job = node_find_job(node, id);

    node_event(node, ACKED_BY_CLIENT, id);

    if (job == NULL) {
        create_dummy_ack(node, id);
        return false;
    }
    if (job->state == JOB_ACKED) {
        attempt_job_gc(job);
        return false;
    }

    /* Unlike SETACK, ACKJOB does not unblock the job's ADDJOB (S-30). */
    if (job->state == JOB_WAIT_REPL)
        job_strand_waiter(job);

    mark_job_acked(job);
    attempt_job_gc(job);
    return true;
}

bool ack_job_fast(struct node *node, const struct job_id *id)
{
    struct job *job = node_find_job(node, id);

    node_event(node, ACKED_BY_CLIENT, id);

    /* The holders of an unknown job are also unknown, so tell every node (§5.4). */
    if (job == NULL) {
        message_broadcast(node, message_new_for_job(node->bus, MSG_DELJOB, id, MSG_ANNOUNCEMENT, 0));
        return false;
    }

    /* If the job is still being replicated, node_drop_job sends the DELJOB. */
    if (job->state != JOB_WAIT_REPL)
        message_send_to_holders(job, MSG_DELJOB, MSG_ANNOUNCEMENT);
    node_drop_job(job, GONE_FASTACK);
    return true;
}

/* Sends GOTACK. As in Disque, the append-only file is flushed before the peer can receive the message (see
 * node_serve_and_flush), but a failed flush does not prevent the message from being sent. */
static void send_gotack(struct node *node, struct peer *to, const struct job_id *id, bool is_known)
{
    message_send(node, to, message_new_for_job(node->bus, MSG_GOTACK, id, 0, is_known));
}

/* Handles SETACK by marking the job as acknowledged. Of the two nodes, the one that knows of more holders is
 * responsible for garbage collection, and the sender wins a tie (§8.7). */
void ack_handle_setack(struct node *node, struct peer *sender, const struct message *message)
{
    struct job *job = node_find_job(node, &message->job_id);
    size_t sender_holders = message->number; /* number of holders known to the sender */

    if (job == NULL) {
        send_gotack(node, sender, &message->job_id, false);
        return;
    }

    /* The ACK completes a pending ADDJOB, which frees the job if this node is not a holder. */
    if (job->state == JOB_WAIT_REPL && !replication_complete(job))
        return;
    mark_job_acked(job);

    if (node_set_size(&job->holders) <= sender_holders) {
        job_rearm_timer(job);
        send_gotack(node, sender, &message->job_id, true);
        return;
    }

    /* This node knows of more holders than the sender does, so it takes over garbage collection. */
    if (sender_holders == 0) /* GOTACK makes the sender drop its dummy ACK */
        send_gotack(node, sender, &message->job_id, true);
    attempt_job_gc(job);
}

/* Returns true if this node has started garbage collection, whose first step is to confirm its own ACK. */
static bool has_job_gc_started(const struct job *job)
{
    return !node_set_is_empty(&job->nodes_confirmed);
}

/* Handles GOTACK by recording the sender's confirmation. Drops the job once garbage collection is complete
 * (§6.4). */
void ack_handle_gotack(struct node *node, struct peer *sender, const struct message *message)
{
    struct job *job = node_find_job(node, &message->job_id);
    bool sender_has_job = message->number != 0;

    if (job == NULL || job->state != JOB_ACKED)
        return;

    /* A dummy ACK is needed only until a holder takes over garbage collection, or every node has reported
     * that it does not have the job. */
    if (node_set_is_empty(&job->holders)) {
        if (sender_has_job) {
            node_drop_job(job, GONE_ACKED);
            return;
        }
        node_set_add(&job->nodes_confirmed, sender->index);
        if (node_set_size(&job->nodes_confirmed) >= node->known_count)
            node_drop_job(job, GONE_ACKED);
        return;
    }

    if (sender_has_job)
        node_set_add(&job->holders, sender->index);
    if (!has_job_gc_started(job))
        return;

    if (node_set_has(&job->holders, sender->index))
        node_set_add(&job->nodes_confirmed, sender->index);
    if (node_set_size(&job->nodes_confirmed) >= node_set_size(&job->holders)) {
        message_send_to_holders(job, MSG_DELJOB, 0);
        node_drop_job(job, GONE_ACKED);
    }
}

void ack_handle_deljob(struct node *node, struct peer *sender, const struct message *message)
{
    struct job *job = node_find_job(node, &message->job_id);

    if (job != NULL)
        node_drop_job(job, GONE_BY_PEER);
}
