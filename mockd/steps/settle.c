/* SPDX-License-Identifier: MIT */
/* The step `settle`: ends all faults of links and nodes, then waits until the cluster is at rest. */
#include "mockd/node/message.h"
#include "mockd/node/node.h"
#include "mockd/steps/background.h"
#include "mockd/steps/step.h"

#include <assert.h>
#include <stdio.h>

/* ---- Is the cluster at rest? ---- */

static __attribute__((format(printf, 3, 4))) bool fail(struct mockd_outcome *outcome, const char *what,
                                                       const char *format, ...)
{
    va_list args;

    snprintf(outcome->text, sizeof(outcome->text), "%s", what);
    va_start(args, format);
    vsnprintf(outcome->got, sizeof(outcome->got), format, args);
    va_end(args);
    return false;
}

/* True if the node waits for a PONG that will not come, because it or its PING was lost. The node will close
 * the connection and open a new one. Messages that it sends in between are lost. */
static bool has_lost_ping(const struct mockd *cluster, const struct peer *peer, int from, int to)
{
    if (peer->ping_sent_at_ms == 0 || peer->ping_sent_at_ms < peer->connected_at_ms)
        return peer->ping_sent_at_ms != 0;
    LIST_FOR_EACH (const struct bus_message, next, &cluster->bus->messages, on_bus)
        if ((next->kind == MSG_PING && next->from == from && next->to == to) ||
            (next->kind == MSG_PONG && next->from == to && next->to == from))
            return false;
    return true;
}

/* Returns what is wrong between a node and another one, or NULL. The message is "A does not know B". */
static const char *find_problem(const struct mockd *cluster, const struct node *node, int index)
{
    const struct node *other = cluster->processes[index].node;
    const struct peer *peer = peer_find(node, process_id(&cluster->processes[index])->text);
    bool is_marked = peer != NULL && (peer->is_suspected || peer->is_failed);

    if (other == NULL)
        return peer == NULL || is_marked ? NULL : "has not marked as failing";
    if (link_is_cut(cluster->link_faults, node->self->address.bus_index, index))
        return "is partitioned from";
    if (peer == NULL)
        return "does not know";
    if (peer->is_in_handshake)
        return "has not finished the handshake with";
    if (is_marked)
        return "has marked as failing";
    if (peer->has_no_address)
        return "does not know the address of";
    if (!bus_is_open(&peer->channel) || bus_is_dead(&peer->channel)) /* the other node was restarted */
        return "has no connection to";
    if (peer->is_leaving != other->self->is_leaving)
        return "does not know whether to avoid";
    return has_lost_ping(cluster, peer, node->self->address.bus_index, index) ? "waits for a PONG from"
                                                                              : NULL;
}

static bool knows_all(const struct mockd *cluster, const struct node *node, struct mockd_outcome *outcome)
{
    static const char expected[] = "every node to know every other";

    for (int i = 0; i < mockd_node_count(cluster); i++) {
        const char *wrong = cluster->processes[i].node != node ? find_problem(cluster, node, i) : NULL;

        if (wrong != NULL)
            return fail(outcome, expected, "%s %s %s", node->name, wrong, mockd_node_name(cluster, i));
    }
    return !node->is_reachable_stale ||
           fail(outcome, expected, "%s has not yet updated its list of reachable nodes", node->name);
}

static bool has_none(const struct node *node, bool (*is_such)(const struct job *job), const char *what,
                     struct mockd_outcome *outcome)
{
    AGE_LIST_FOR_EACH (const struct job, job, &node->jobs_by_age, by_age)
        if (is_such(job))
            return fail(outcome, what, "%.40s is %s on %s", job->id.text,
                        job_state_name((enum job_state)job->state), node->name);
    return true;
}

static bool is_transient(const struct job *job)
{
    return job->state == JOB_WAIT_REPL || job->state == JOB_ACKED;
}

/* A job with RETRY 0 that was delivered stays until it expires, but is not delivered again. */
static bool is_to_be_delivered(const struct job *job)
{
    return is_transient(job) || job->state == JOB_QUEUED || job_may_be_queued(job);
}

/* A heartbeat that was sent before CLUSTER LEAVING makes its receiver believe the opposite for a while. */
static bool has_no_outdated_heartbeat(const struct mockd *cluster, struct mockd_outcome *outcome)
{
    LIST_FOR_EACH (const struct bus_message, next, &cluster->bus->messages, on_bus) {
        const struct message *message = container_of(next, struct message, base);
        const struct node *sender =
            next->from < mockd_node_count(cluster) ? cluster->processes[next->from].node : NULL;

        if (next->kind >= MSG_PING && next->kind <= MSG_MEET && sender != NULL &&
            message->sender_is_leaving != sender->self->is_leaving)
            return fail(outcome, "every node to know which others are leaving",
                        "an old heartbeat of %s is on its way", sender->name);
    }
    return true;
}

static bool is_converged(const struct mockd *cluster, struct mockd_outcome *outcome)
{
    FOR_EACH_NODE_UP (node, cluster) {
        if (node->group.paused > 0)
            return fail(outcome, "every node to run", "%s is frozen or in DEBUG SLEEP", node->name);
        if (!knows_all(cluster, node, outcome) ||
            !has_none(node, is_transient, "no job in a transient state", outcome))
            return false;
    }
    return has_no_outdated_heartbeat(cluster, outcome);
}

/* True if no job will be delivered, or delivered again. */
static bool is_drained(const struct mockd *cluster, struct mockd_outcome *outcome)
{
    FOR_EACH_NODE_UP (node, cluster)
        if (!has_none(node, is_to_be_delivered, "no job left to be delivered", outcome))
            return false;
    return true;
}

/* ---- Running the step ---- */

/* Runs a step that ends a fault. It is recorded on its own: a replay leaves out `settle` itself if that has
 * failed. */
static __attribute__((format(printf, 3, 4))) bool
run_line(struct mockd *cluster, struct mockd_outcome *outcome, const char *format, ...)
{
    char line[64];
    va_list args;
    struct mockd_step *step;
    int rc;

    va_start(args, format);
    vsnprintf(line, sizeof(line), format, args);
    va_end(args);
    step = mockd_step_parse(cluster, line, outcome);
    assert(step != NULL);
    step->is_unlogged = true;
    rc = mockd_step_run(cluster, step, outcome);
    mockd_step_free(step);
    return rc == 0;
}

static bool heal_all(struct mockd *cluster, struct mockd_outcome *outcome)
{
    if (!link_faults_had_none(cluster->link_faults, INT64_MAX))
        run_line(cluster, outcome, "heal");
    for (int i = 0; i < mockd_node_count(cluster); i++) {
        const struct process *process = &cluster->processes[i];
        const char *name = mockd_node_name(cluster, i);

        if (process->node == NULL && !run_line(cluster, outcome, "restart %s", name))
            return false;
        if (process->node->is_frozen)
            run_line(cluster, outcome, "thaw %s", name);
        if (process->node->is_refusing)
            run_line(cluster, outcome, "accept %s", name);
        if (process->node->skew_us != 0)
            run_line(cluster, outcome, "skew %s +0s", name);
    }
    return true;
}

int step_converged_run(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome)
{
    return is_converged(cluster, outcome) ? 0 : step_wait(cluster, step, outcome);
}

int step_settle_run(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome)
{
    struct activity *chaos = activity_find(&cluster->activities, CHAOS_ENTRY);
    const char *running;

    if (step->deadline_us == 0 && !heal_all(cluster, outcome))
        return MOCKD_FAILED;
    running = background_running(cluster);
    if (running != NULL) {
        step_fail(outcome, 0, "the end of `%s`", running);
        snprintf(outcome->got, sizeof(outcome->got), "it is still running");
    }
    /* The cheapest check first, as this may run each millisecond. */
    if (running != NULL || !is_drained(cluster, outcome) || !is_converged(cluster, outcome))
        return step_wait(cluster, step, outcome);
    background_end_endless(cluster);
    if (chaos != NULL)
        chaos->unfinished = NULL;
    return 0;
}

/* ---- wait: time passes, and nothing else is done ---- */

bool step_wait_parse(struct args *args, struct mockd_step *step)
{
    return args_take_duration(args, &step->within_us);
}

int step_wait_run(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome)
{
    return step_wait(cluster, step, outcome) == MOCKD_AGAIN ? MOCKD_AGAIN : 0;
}
