/* SPDX-License-Identifier: MIT */
#include "mockd/harness/cluster/missing_replicas.h"

#include "mockd/model/command/client_timer.h"
#include "mockd/model/sim/link_fault.h"

/* Lower factors are never suggested, because a job without a second replica is lost when its node crashes. */
enum { SAFE_REPLICATE_MIN = 2 };

enum failure_reason {
    REASON_NONE,
    REASON_DOWN,
    REASON_FROZEN,
    REASON_UNREACHABLE,
    REASON_LEAVING,
    REASON_OUT_OF_MEMORY,
    REASON_PAUSED,
};

static const char *const reason_texts[][TENSE_COUNT] = {
    [REASON_DOWN] = {"is down", "was down"},
    [REASON_FROZEN] = {"is frozen", "was frozen"},
    [REASON_UNREACHABLE] = {"is unreachable", "was unreachable"},
    [REASON_LEAVING] = {"is leaving", "was leaving"},
    [REASON_OUT_OF_MEMORY] = {"is out of memory", "was out of memory"},
    [REASON_PAUSED] = {"has paused the queue", "had paused the queue"},
};

/* Returns the reason why `peer` cannot confirm a replica of the job to `origin`, if one can be found. */
static enum failure_reason find_failure_reason(const struct mockd *cluster, const struct job *job,
                                               const struct node *origin, const struct peer *peer)
{
    int from = origin->self->address.bus_index;
    int to = peer->address.bus_index;
    struct node *node;

    /* We cannot inspect a node in another process. */
    if (!cluster_has_node(cluster, to))
        return REASON_NONE;

    node = cluster->processes[to].node;
    if (node == NULL)
        return REASON_DOWN;
    if (node->is_frozen)
        return REASON_FROZEN;
    if (link_is_blocked(cluster->link_faults, from, to) || link_is_blocked(cluster->link_faults, to, from))
        return REASON_UNREACHABLE;
    if (!node_can_store_jobs(node))
        return node->self->is_leaving ? REASON_LEAVING : REASON_OUT_OF_MEMORY;
    if ((queue_get_pause_state(node, job_queue_name(job)) & PAUSED_IN) != 0)
        return REASON_PAUSED;
    return REASON_NONE;
}

/* Returns the number of nodes, including `origin` itself, that have confirmed a replica to `origin` or could
 * do so now. The result is at most the job's replication factor. */
static int count_available_replicas(const struct mockd *cluster, const struct job *job,
                                    const struct node *origin)
{
    int count = 0;

    for (size_t i = 0; i < origin->peer_count && count < job->repl; i++) {
        bool has_confirmed = origin == job_node(job) && node_set_has(&job->nodes_confirmed, i);

        if (has_confirmed || find_failure_reason(cluster, job, origin, origin->peers[i]) == REASON_NONE)
            count++;
    }
    return count;
}

bool has_enough_available_nodes(const struct mockd *cluster, const struct job *job)
{
    return count_available_replicas(cluster, job, job_node(job)) == job->repl;
}

/* Suggests the change that keeps the most replicas: another node, a lower REPLICATE, or both. */
static void suggest_fix(const struct mockd *cluster, const struct job *job, bool has_paused_peer,
                        struct buffer *out)
{
    const struct node *best = job_node(job);
    int best_count = count_available_replicas(cluster, job, best);

    /* The other nodes suffice, and Disque will turn to them when it next visits the client. */
    if (best_count == job->repl) {
        if (clients_take_turns(best))
            buffer_add_text(out, ": give ADDJOB a timeout of 2 s or more, because a node with over five "
                                 "connections can take a second to try another peer");
        return;
    }

    for (int i = 0; i < cluster->process_count; i++) {
        const struct node *node = cluster->processes[i].node;
        int count;

        if (node == NULL || node->is_refusing)
            continue;
        if (find_failure_reason(cluster, job, node, node->self) != REASON_NONE)
            continue;
        count = count_available_replicas(cluster, job, node);
        if (count > best_count) {
            best = node;
            best_count = count;
        }
    }

    if (best_count == job->repl) {
        buffer_printf(out, ": add the job on %s", best->name);
    } else if (best_count < SAFE_REPLICATE_MIN) {
        if (!has_paused_peer) /* such a peer is already up, so waiting for it would not help */
            buffer_add_text(out, ": retry when more nodes are available");
    } else if (best == job_node(job)) {
        buffer_printf(out, ": lower REPLICATE to %d", best_count);
    } else {
        buffer_printf(out, ": add the job on %s with REPLICATE %d", best->name, best_count);
    }
}

bool explain_missing_replicas(const struct mockd *cluster, const struct job *job, enum tense tense,
                              struct buffer *out)
{
    const struct node *node = job_node(job);
    const char *needs = tense == TENSE_PRESENT ? "needs" : "needed";
    bool has_enough_nodes = has_enough_available_nodes(cluster, job);
    bool has_reason = false;
    bool has_paused_peer = false;

    for (size_t i = 0; i < node->peer_count; i++) {
        const struct peer *peer = node->peers[i];
        enum failure_reason reason;

        if (node_set_has(&job->nodes_confirmed, i))
            continue;

        /* If the other nodes suffice, a peer can only have held up ADDJOB if the job was sent to it. */
        if (has_enough_nodes && !node_set_has(&job->holders, i))
            continue;

        reason = find_failure_reason(cluster, job, node, peer);
        if (reason == REASON_NONE)
            continue;

        if (has_reason)
            buffer_add_text(out, ", and ");
        else
            buffer_printf(out, "ADDJOB %s %d replicas, but ", needs, job->repl);
        buffer_printf(out, "%s %s", bus_node_name(cluster->bus, peer->address.bus_index),
                      reason_texts[reason][tense]);

        /* Clients may well reach the peer, and suggest_fix may even recommend it. */
        if (reason == REASON_UNREACHABLE)
            buffer_printf(out, " from %s", node->name);

        has_reason = true;
        if (reason == REASON_PAUSED)
            has_paused_peer = true;
    }

    if (has_reason)
        suggest_fix(cluster, job, has_paused_peer, out);
    return has_reason;
}

void log_missing_replicas(struct mockd *cluster, const struct node *node, const struct job_id *id)
{
    const struct job *job = node_find_job(node, id);
    [[gnu::cleanup(buffer_fini)]] struct buffer diagnosis = {0};

    if (!log_is_enabled(&cluster->log) || job == NULL)
        return;

    AGE_LIST_FOR_EACH (const struct client, client, &node->clients, by_age) {
        if (client->job != job)
            continue;
        if (explain_missing_replicas(cluster, job, TENSE_PAST, &diagnosis)) {
            log_event(&cluster->log, EVENT_CLIENT, .node = node->name, .from = client->label,
                      .word = REPLICATION_FAILED_WORD, .text = diagnosis.data);
        }
    }
}
