/* SPDX-License-Identifier: MIT */
#include "mockd/model/node/node_invariants.h"

#include "mockd/model/node/membership.h"
#include "mockd/model/node/node.h"
#include "mockd/model/node/queue.h"

#include <assert.h>

#ifndef NDEBUG

static bool has_valid_peer_indexes(const struct node *node, const struct node_set *set)
{
    NODE_SET_FOR_EACH (index, set) {
        if (index >= node->peer_count)
            return false;
    }
    return true;
}

/* Asserts that a job is indexed, has its timer armed, and has the fields that its state requires. */
static void check_job(const struct node *node, const struct job *job)
{
    int64_t wakeup_us = node_clock_us(node, job_wakeup_ms(job));

    assert(job_node(job) == node);
    assert(node_find_job(node, &job->id) == job); /* job IDs must be unique */
    assert(timer_is_armed(&job->timer));
    assert(job->timer.at_us == wakeup_us || node->group.paused > 0); /* detects a missed job_rearm_timer */
    assert(has_valid_peer_indexes(node, &job->holders));
    assert(has_valid_peer_indexes(node, &job->nodes_confirmed));
    assert(!job->is_dummy || (job->state == JOB_ACKED && job->queue_size == 0 && job->body_size == 0));

    switch ((enum job_state)job->state) {
    case JOB_WAIT_REPL: /* the ADDJOB client must still be blocked */
        assert(job->replication_waiter != NULL && node_set_size(&job->nodes_confirmed) < job->repl);
        break;
    case JOB_QUEUED:
        assert(job->in_queue->node == node);
        assert(bytes_equal(queue_name(job->in_queue), job_queue_name(job)));
        assert(job->retry_s == 0 || job_can_be_queued(job));
        break;
    case JOB_ACTIVE:
        break;
    case JOB_ACKED:
        assert(job->gc_at_ms != 0);
        break;
    default:
        assert(false); /* unhandled job state */
    }
}

/* Asserts that a queue is indexed, holds its jobs in creation order, and agrees with its blocked clients. */
static void check_queue(struct node *node, const struct queue *queue)
{
    const struct job *previous = NULL;
    size_t waiting = 0;

    assert(queue->node == node && queue_find(node, queue_name(queue)) == queue);

    for (size_t i = 0; i < queue->jobs.count; i++) {
        const struct job *job = queue_get_job(queue, i);

        assert(job->state == JOB_QUEUED && job->in_queue == queue);
        assert(previous == NULL || previous->ctime_ns <= job->ctime_ns);
        previous = job;
    }

    LIST_FOR_EACH (struct queue_wait, wait, &queue->waits, in_list) {
        assert(wait->queue == queue && wait->waiter->wait_count > 0);
        waiting++;
    }
    assert(queue->waiting_count == waiting);

    /* An unpaused queue never has both jobs and blocked clients once waiters_serve has run. */
    if (list_is_empty(&queue->signal))
        assert(queue->jobs.count == 0 || waiting == 0 || queue_is_paused(queue, PAUSED_OUT));

    /* An unused queue must eventually be dropped. */
    if (queue->jobs.count == 0 && waiting == 0 && queue->pause == 0)
        assert(timer_is_armed(&queue->idle));
}

/* Asserts that the peer arrays are correctly indexed and sorted, and that each peer's flags are
 * consistent. */
static void check_peers(const struct node *node)
{
    size_t reachable = 0;

    assert(node->peers[0] == node->self && !bus_is_open(&node->self->channel));
    for (size_t i = 0; i < node->peer_count; i++)
        assert(node->peers[i]->index == i && !node->peers[i]->is_in_handshake);

    for (size_t i = 0; i < node->known_count; i++) {
        const struct peer *peer = node->known[i];

        assert(peer->node == node);
        assert(peer->is_in_handshake == (peer->index == PEER_NO_INDEX));
        assert(i == 0 || memcmp(node->known[i - 1]->id.text, peer->id.text, NODE_ID_SIZE) <= 0);
        assert(!peer->is_suspected || !peer->is_failed);
        assert(!peer->has_no_address || !bus_is_open(&peer->channel));
        if (membership_is_reachable(peer))
            reachable++;
    }
    assert(node->is_reachable_stale || node->reachable_count == reachable);
}

void node_check_invariants(const struct node *node)
{
    int64_t bytes = MEMORY_NODE_BYTES;
    size_t jobs = 0;
    size_t queues = 0;

    AGE_LIST_FOR_EACH (const struct job, job, &node->jobs_by_age, by_age) {
        check_job(node, job);
        bytes += MEMORY_JOB_BYTES + (int64_t)job->queue_size + job->body_size;
        jobs++;
    }
    AGE_LIST_FOR_EACH (const struct queue, queue, &node->queues_by_age, by_age) {
        check_queue(queue->node, queue);
        bytes += MEMORY_QUEUE_BYTES + (int64_t)queue->name_size;
        queues++;
    }

    assert(node->jobs.count == jobs);
    assert(node->queues.count == queues);
    assert(node->memory_bytes == bytes);
    check_peers(node);

    /* Deliveries are postponed only by a thaw or a run of messages, and only until a timer fires. */
    assert(list_is_empty(&node->signalled) || timer_is_armed(&node->inbox_timer) ||
           timer_is_armed(&node->serve_timer));
}

#endif
