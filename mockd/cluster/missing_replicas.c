/* SPDX-License-Identifier: MIT */
#include "mockd/cluster/missing_replicas.h"

#include "mockd/command/client.h"
#include "mockd/sim/link_fault.h"

#include <assert.h>

/* Returns the reason why `peer` cannot confirm a replica of the job, or NULL if no cause is found. */
static const char *find_failure_reason(const struct mockd *cluster, const struct job *job,
                                       const struct peer *peer)
{
    int from = job_node(job)->self->address.bus_index;
    int to = peer->address.bus_index;
    struct node *node;

    /* We cannot inspect a node in another process. */
    if (!cluster_has_node(cluster, to))
        return NULL;

    node = cluster->processes[to].node;
    if (node == NULL)
        return "is down";
    if (node->is_frozen)
        return "is frozen";
    if (link_is_blocked(cluster->link_faults, from, to) || link_is_blocked(cluster->link_faults, to, from))
        return "is unreachable";
    if (!node_can_store_jobs(node))
        return node->self->is_leaving ? "is leaving" : "is out of memory";
    if ((queue_get_pause_state(node, job_queue_name(job)) & PAUSED_IN) != 0)
        return "has paused the queue";
    return NULL;
}

bool explain_missing_replicas(const struct mockd *cluster, const struct job *job, struct buffer *out)
{
    const struct node *node = job_node(job);
    size_t confirmed = node_set_size(&job->nodes_confirmed);
    bool has_reason = false;

    assert(job->state == JOB_WAIT_REPL);

    for (size_t i = 0; i < node->peer_count; i++) {
        const struct peer *peer = node->peers[i];
        const char *reason;

        if (node_set_has(&job->nodes_confirmed, i))
            continue;
        reason = find_failure_reason(cluster, job, peer);
        if (reason == NULL)
            continue;

        if (has_reason)
            buffer_add_text(out, ", and ");
        else
            buffer_printf(out, "ADDJOB needs %d replicas, but ", job->repl);
        buffer_printf(out, "%s %s", bus_node_name(cluster->bus, peer->address.bus_index), reason);
        has_reason = true;
    }

    if (has_reason && confirmed > 0)
        buffer_printf(out, ": lower REPLICATE to %zu", confirmed);
    return has_reason;
}

void log_missing_replicas(struct mockd *cluster, const struct node *node, const struct job_id *id)
{
    const struct job *job = node_find_job(node, id);
    struct buffer diagnosis = {0};

    if (!log_is_enabled(&cluster->log) || job == NULL)
        return;

    buffer_add_text(&diagnosis, REPLICATION_FAILED_PREFIX);
    AGE_LIST_FOR_EACH (const struct client, client, &node->clients, by_age) {
        if (client->job != job)
            continue;
        if (explain_missing_replicas(cluster, job, &diagnosis)) {
            log_event(&cluster->log, EVENT_CLIENT, .node = node->name, .from = client->label,
                      .word = diagnosis.data);
        }
    }
    buffer_fini(&diagnosis);
}
