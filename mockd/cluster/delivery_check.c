/* SPDX-License-Identifier: MIT */
#include "mockd/cluster/delivery_check.h"

#include "mockd/node/node.h"

#include <stdlib.h>

enum { PRUNE_INTERVAL_MIN = 4096 }; /* minimum number of new jobs between pruning passes */

static struct bytes job_id_key(const void *entry)
{
    return job_id_bytes(&((const struct tracked_job *)entry)->id);
}

static struct bytes queue_name_key(const void *entry)
{
    return buffer_bytes(&((const struct tracked_job *)entry)->queue);
}

struct delivery_check *delivery_check_new(int64_t link_delay_us, delivery_no_fault_fn *had_no_fault,
                                          delivery_held_fn *is_held, void *ctx)
{
    struct delivery_check *check = xcalloc(1, sizeof(*check));

    *check = (struct delivery_check){
        .link_delay_us = link_delay_us, .had_no_fault = had_no_fault, .is_held = is_held, .ctx = ctx};
    map_init(&check->by_id, job_id_key, offsetof(struct tracked_job, by_id));
    list_init(&check->jobs);
    map_init(&check->dropped_by_queue, queue_name_key, offsetof(struct tracked_job, by_id));
    list_init(&check->dropped);
    check->prune_at = PRUNE_INTERVAL_MIN;
    return check;
}

static void free_tracked_job(struct tracked_job *tracked)
{
    buffer_fini(&tracked->queue);
    buffer_fini(&tracked->body);
    free(tracked);
}

void delivery_check_free(struct delivery_check *check)
{
    if (check == NULL)
        return;
    map_fini(&check->by_id);
    map_fini(&check->dropped_by_queue);
    LIST_FOR_EACH_SAFE (struct tracked_job, tracked, &check->jobs, in_list)
        free_tracked_job(tracked);
    LIST_FOR_EACH_SAFE (struct tracked_job, tracked, &check->dropped, in_list)
        free_tracked_job(tracked);
    free(check);
}

static struct tracked_job *track_job(struct delivery_check *check, const struct job_id *id)
{
    struct tracked_job *tracked = map_get(&check->by_id, job_id_bytes(id));

    if (tracked != NULL)
        return tracked;
    tracked = xcalloc(1, sizeof(*tracked));
    tracked->id = *id;
    map_add(&check->by_id, tracked);
    list_append(&check->jobs, &tracked->in_list);
    check->count++;
    return tracked;
}

/* Returns true if the job can no longer be delivered. After a fault, a replica may survive in a file or an
 * in-flight message, so the job is not considered finished until it expires. */
static bool is_job_finished(const struct delivery_check *check, const struct tracked_job *tracked)
{
    bool is_done = tracked->done && check->had_no_fault(check->ctx, tracked->added_at_us);

    return (is_done || tracked->expires_at_us <= check->now_us) && !check->is_held(check->ctx, &tracked->id);
}

/* Stops tracking jobs that were found finished in two consecutive passes; the wait lets in-flight messages
 * arrive. One job per queue is retained, because the `drain` step rejects queues that never had a job. */
static void prune_finished_jobs(struct delivery_check *check)
{
    size_t alive = 0;

    LIST_FOR_EACH_SAFE (struct tracked_job, tracked, &check->jobs, in_list) {
        bool was_finished = tracked->is_finished;

        tracked->is_finished = is_job_finished(check, tracked);
        alive += !tracked->is_finished;
        if (!was_finished || !tracked->is_finished)
            continue;
        map_remove(&check->by_id, tracked);
        list_remove(&tracked->in_list);
        check->count--;
        if (map_get(&check->dropped_by_queue, queue_name_key(tracked)) != NULL) {
            free_tracked_job(tracked);
            continue;
        }
        map_add(&check->dropped_by_queue, tracked);
        list_append(&check->dropped, &tracked->in_list);
    }
    check->prune_at = check->count + (alive > PRUNE_INTERVAL_MIN ? alive : PRUNE_INTERVAL_MIN);
}

static void classify_job(const struct delivery_check *check, const struct tracked_job *tracked,
                         struct delivery_report *report)
{
    bool is_redelivery = tracked->deliveries > 1;
    /* Detect a redelivery in a fault-free cluster after the ACKJOB should have reached every node. */
    bool is_after_ack = is_redelivery && tracked->acked_at_us != 0 &&
                        check->now_us - tracked->acked_at_us > check->link_delay_us &&
                        !tracked->was_forgotten && check->had_no_fault(check->ctx, tracked->added_at_us);
    const bool findings[] = {
        /* A job is not lost while any node holds it, even if that node never delivers it. Nor is it a
         * violation if all of its replicas were evicted or discarded. */
        [DELIVERY_LOST] = tracked->deliveries == 0 && tracked->has_reply && !tracked->is_at_most_once &&
                          !tracked->done && tracked->expires_at_us > check->now_us &&
                          tracked->forgotten < tracked->repl && !check->is_held(check->ctx, &tracked->id),
        [DELIVERY_UNEXPECTED] = tracked->deliveries == 1 && !tracked->is_added,
        [DELIVERY_TWICE] = is_redelivery && tracked->is_at_most_once,
        /* Imported jobs are exempt, because Disque itself can redeliver them after an ACK (S-05, S-31). */
        [DELIVERY_RESURRECTED] = is_after_ack && !tracked->is_imported,
        [DELIVERY_IMPORTED_ACK_LOST] = is_after_ack,
        [DELIVERY_DUPLICATE] = is_redelivery,
    };
    int i = 0;

    while (i < DELIVERY_FINDING_COUNT && !findings[i])
        i++;
    if (i < DELIVERY_FINDING_COUNT && report->found[i]++ == 0)
        report->first[i] = tracked->id;
}

/* ---- Events ---- */

static void on_job_added(struct delivery_check *check, const struct job *job)
{
    struct tracked_job *tracked;

    if (check->count >= check->prune_at)
        prune_finished_jobs(check);
    tracked = track_job(check, &job->id);
    tracked->is_added = true;
    tracked->queue.size = tracked->body.size = 0;
    buffer_add_bytes(&tracked->queue, job_queue_name(job));
    buffer_add_bytes(&tracked->body, job_body(job));
    tracked->is_at_most_once = job->retry_s == 0;
    tracked->repl = job->repl;
    tracked->added_at_us = check->now_us;
    tracked->expires_at_us = node_clock_us(job_node(job), (int64_t)job->etime_s * 1000);
    check->totals.maybe_added++;
}

/* Records that a job was acknowledged, deleted, evicted or lost on a node. `tracked` may be NULL, because
 * clients can acknowledge unknown job IDs. */
static void on_job_removed(struct delivery_check *check, struct tracked_job *tracked, enum node_event event)
{
    if (tracked == NULL)
        return;
    if (event == GONE_EVICTED || event == GONE_DISCARDED) {
        tracked->was_forgotten = true;
        tracked->forgotten++;
        return;
    }
    tracked->is_deleted |= !tracked->done && (event == GONE_DELJOB || event == GONE_TTL);
    tracked->is_expired |= !tracked->done && event == GONE_TTL && tracked->deliveries == 0;
    tracked->done = true;
    if (event == ACKED_BY_CLIENT && tracked->acked_at_us == 0)
        tracked->acked_at_us = check->now_us;
}

void delivery_check_on_event(struct delivery_check *check, int64_t now_us, int node, enum node_event event,
                             const struct job_id *id)
{
    struct tracked_job *tracked;

    check->now_us = now_us;
    switch (event) {
    case ADDED_BY_CLIENT:
        on_job_added(check, container_of(id, const struct job, id));
        track_job(check, id)->node = node;
        break;
    case QUEUED_BY_DELAY:
    case QUEUED_BY_RETRY:
    case QUEUED_BY_NACK:
    case QUEUED_BY_REQUEST:
        tracked = track_job(check, id);
        tracked->nacks += event == QUEUED_BY_NACK;
        tracked->node = node;
        break;
    case ADDJOB_REPLIED:
        track_job(check, id)->has_reply = true;
        check->totals.added++;
        check->totals.maybe_added--;
        break;
    case DELIVERED_TO_CLIENT:
        tracked = track_job(check, id);
        tracked->node = node;
        check->totals.delivered += tracked->deliveries++ == 0;
        classify_job(check, tracked, &check->totals);
        break;
    case ADDED_FROM_FILE:
        tracked = track_job(check, id);
        tracked->is_added = true; /* the job may have been added in an earlier run */
        tracked->forgotten -= tracked->forgotten > 0;
        break;
    case ADDED_IMPORT:
        track_job(check, id)->is_imported = true;
        break;
    case ACKED_BY_CLIENT:
    case GONE_FASTACK:
    case GONE_DELJOB:
    case GONE_TTL:
    case GONE_EVICTED:
    case GONE_DISCARDED:
        on_job_removed(check, map_get(&check->by_id, job_id_bytes(id)), event);
        break;
    default:
        break;
    }
}

void delivery_check_get_report(struct delivery_check *check, int64_t now_us, struct delivery_report *report)
{
    check->now_us = now_us;
    *report = check->totals;
    LIST_FOR_EACH (struct tracked_job, tracked, &check->jobs, in_list)
        if (tracked->deliveries == 0)
            classify_job(check, tracked, report);
}
