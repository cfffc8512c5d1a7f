/* SPDX-License-Identifier: MIT */
/* The `settle` step, which ends all node and link faults and then waits until the cluster is quiescent. */
#include "mockd/base/duration.h"
#include "mockd/base/lang/words.h"
#include "mockd/base/time_units.h"
#include "mockd/base/utf8.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/cluster/node_action.h"
#include "mockd/harness/steps/background.h"
#include "mockd/harness/steps/checks/drain.h"
#include "mockd/harness/steps/faults/chaos.h"
#include "mockd/harness/steps/faults/timed_faults.h"
#include "mockd/harness/steps/step.h"
#include "mockd/model/node/message.h"
#include "mockd/model/node/node.h"
#include "mockd/model/node/wire.h"

#include <stdio.h>

/* ---- Quiescence checks ---- */

/* Describes an unmet condition in `outcome`, with the actual state in printf style. Returns false. */
[[gnu::format(printf, 3, 4)]]
static bool fail_check(struct step_outcome *outcome, const char *expected, const char *format, ...)
{
    va_list args;

    step_set_expected(outcome, "%s", expected);
    va_start(args, format);
    utf8_vformat(outcome->actual, sizeof(outcome->actual), format, args);
    va_end(args);
    return false;
}

/* Returns true if node `from` is waiting for a PONG that will never arrive because the PING or PONG was lost.
 * The node will eventually reconnect, and any messages that it sends until then are lost. */
static bool has_lost_ping(const struct mockd *cluster, const struct peer *peer, int from, int to)
{
    if (peer->ping_sent_at_ms == 0)
        return false;

    /* The PING was sent on an earlier connection. */
    if (peer->ping_sent_at_ms < peer->connected_at_ms)
        return true;

    LIST_FOR_EACH (const struct bus_message, message, &cluster->bus->messages, on_bus) {
        bool is_ping = message->kind == MSG_PING && message->from == from && message->to == to;
        bool is_pong = message->kind == MSG_PONG && message->from == to && message->to == from;

        if (is_ping || is_pong)
            return false;
    }
    return true;
}

/* Returns NULL if `node` has an up-to-date view of node `index`, or else a description of the mismatch. */
static const char *check_peer_view(const struct mockd *cluster, const struct node *node, int index)
{
    const struct node *other = cluster->processes[index].node;
    const struct peer *peer = peer_find(node, process_get_node_id(&cluster->processes[index])->text);
    int own_index = node->self->address.bus_index;
    bool is_believed_up = peer != NULL && !peer->is_suspected && !peer->is_failed;

    if (other == NULL)
        return is_believed_up ? "has not detected the failure of" : NULL;

    if (link_is_blocked(cluster->link_faults, own_index, index))
        return "is partitioned from";
    if (peer == NULL)
        return "does not know";
    if (peer->is_in_handshake)
        return "has not finished the handshake with";
    if (!is_believed_up)
        return "suspects a failure of";
    if (peer->has_no_address)
        return "does not know the address of";

    /* A channel can be open but dead if the peer has restarted. */
    if (!bus_is_open(&peer->channel) || bus_is_peer_down(&peer->channel))
        return "has no connection to";
    if (peer->is_leaving != other->self->is_leaving)
        return "has an outdated leaving flag for";
    if (has_lost_ping(cluster, peer, own_index, index))
        return "is waiting for a PONG from";
    return NULL;
}

/* Returns true if `node` has an up-to-date view of every other node. Otherwise, says why in `outcome`. */
static bool check_all_peers_known(const struct mockd *cluster, const struct node *node,
                                  struct step_outcome *outcome)
{
    static const char expected[] = "every node to know every other";

    for (int i = 0; i < mockd_node_count(cluster); i++) {
        const char *mismatch;

        if (cluster->processes[i].node == node)
            continue;
        mismatch = check_peer_view(cluster, node, i);
        if (mismatch != NULL)
            return fail_check(outcome, expected, "%s %s %s", node->name, mismatch,
                              mockd_node_name(cluster, i));
    }

    if (node->is_reachable_stale)
        return fail_check(outcome, expected, "%s has not yet updated its list of reachable nodes",
                          node->name);
    return true;
}

/* Returns false if an in-flight heartbeat has an outdated leaving flag, which would mislead its receiver. */
static bool check_no_stale_heartbeats(const struct mockd *cluster, struct step_outcome *outcome)
{
    LIST_FOR_EACH (const struct bus_message, in_flight, &cluster->bus->messages, on_bus) {
        const struct message *message = container_of(in_flight, struct message, base);
        bool is_heartbeat = in_flight->kind >= MSG_PING && in_flight->kind <= MSG_MEET;
        bool is_from_local_node = in_flight->from < mockd_node_count(cluster);
        const struct node *sender;

        if (!is_heartbeat || !is_from_local_node)
            continue;

        sender = cluster->processes[in_flight->from].node;
        if (sender != NULL && message->sender_is_leaving != sender->self->is_leaving) {
            return fail_check(outcome, "every node to know which others are leaving",
                              "an outdated heartbeat from %s is in flight", sender->name);
        }
    }
    return true;
}

/* Returns true if the running nodes agree on the cluster's membership. Otherwise, says why in `outcome`. */
static bool check_converged(const struct mockd *cluster, struct step_outcome *outcome)
{
    if (cluster_next_running_node(cluster, NULL) == NULL)
        return fail_check(outcome, "at least one running node", "none");

    FOR_EACH_NODE_UP (node, cluster) {
        if (node->group.paused > 0)
            return fail_check(outcome, "every node to be running", "%s is frozen or in DEBUG SLEEP",
                              node->name);
        if (aof_is_loading(&node->aof))
            return fail_check(outcome, "every node to be running", "%s is loading its append-only file",
                              node->name);
        if (!check_all_peers_known(cluster, node, outcome))
            return false;
    }
    return check_no_stale_heartbeats(cluster, outcome);
}

/* Returns an outstanding job of the step's queues that is in the append-only file of a node that is down, or
 * NULL if there is none. */
static const struct ledger_job *find_job_in_file(const struct mockd *cluster, const struct mockd_step *step)
{
    if (drain_count_jobs(cluster, step).outstanding == 0)
        return NULL; /* avoid scanning the ledger on every poll */

    LIST_FOR_EACH (const struct ledger_job, job, &cluster->ledger->jobs, in_list) {
        bool awaits_restart = job->state == LEDGER_OUTSTANDING && job->copies_in_files > 0;

        if (awaits_restart && step_selects_queue(step, buffer_bytes(&job->queue->name)))
            return job;
    }
    return NULL;
}

/* Returns true if no job in the step's queues awaits delivery. Otherwise, names one in `outcome`. */
static bool check_drained(const struct mockd *cluster, const struct mockd_step *step,
                          struct step_outcome *outcome)
{
    static const char expected[] = "no job left to be delivered";
    const struct job *job = drain_find_unsettled_replica(cluster, step);

    if (job != NULL) {
        struct bytes id = job_id_bytes(&job->id);
        const char *state = job_state_name((enum job_state)job->state);
        const char *node = job_node(job)->name;
        [[gnu::cleanup(buffer_fini)]] struct buffer name = {0};

        if (job->is_dummy) /* has no queue */
            return fail_check(outcome, expected, "%.*s is %s on %s", BYTES_ARG(id), state, node);

        word_print(job_queue_name(job), &name);
        fail_check(outcome, expected, "%.*s in queue %s is %s on %s", BYTES_ARG(id), name.data, state, node);
        return false;
    }

    /* A job that is moving between nodes may have no replica at all. */
    LIST_FOR_EACH (const struct bus_message, in_flight, &cluster->bus->messages, on_bus) {
        if (in_flight->kind != MSG_YOURJOBS && in_flight->kind != MSG_REPLJOB)
            continue;

        /* All jobs in a message belong to the same queue. */
        const struct message *message = container_of(in_flight, struct message, base);
        struct bytes queue = wire_peek_job_queue(buffer_bytes(&message->data));
        [[gnu::cleanup(buffer_fini)]] struct buffer name = {0};

        if (!step_selects_queue(step, queue))
            continue;

        word_print(queue, &name);
        fail_check(outcome, expected, "a job in queue %s is in flight between nodes", name.data);
        return false;
    }

    /* The step restarts nodes only when it begins, so one may have gone down since. */
    const struct ledger_job *saved = find_job_in_file(cluster, step);

    if (saved != NULL) {
        return fail_check(outcome, expected, "%.*s is in the append-only file of a node that is down",
                          BYTES_ARG(job_id_bytes(&saved->id)));
    }
    return true;
}

/* Returns false if a message from a partition that has ended may yet change something. TCP's backoff is no
 * fault of the program, so one that is due only after the step's limit does not count. */
static bool check_no_retransmissions(const struct mockd *cluster, const struct mockd_step *step,
                                     struct step_outcome *outcome)
{
    int64_t limit_us = progress_get_cluster_limit_us(step);

    LIST_FOR_EACH (const struct bus_message, message, &cluster->bus->messages, on_bus) {
        bool is_routine = message->kind <= MSG_MEET || message->kind == MSG_NEEDJOBS;

        if (!is_routine && bus_awaits_retransmission(message) && message->timer.at_us < limit_us)
            return fail_check(outcome, "every message from the partition to arrive",
                              "%s has yet to retransmit one", bus_node_name(cluster->bus, message->from));
    }
    return true;
}

/* ---- The `settle` step ---- */

struct settle_step {
    struct range expected_lost;
    bool has_healed_links;
    size_t heal_index; /* next pair of a node and a node action to examine */
    bool has_waited;   /* true once the step has waited for the cluster to become quiescent */
};

/* Runs a step that clears a fault. It is recorded on its own, so it is replayed even if `settle` fails.
 * Returns MOCKD_AGAIN, for a retry at the current time, or MOCKD_FAILED. */
static int run_undo_step(struct mockd *cluster, const char *line, struct step_outcome *outcome)
{
    if (step_run_line(cluster, line, UNLOGGED, outcome) != 0)
        return MOCKD_FAILED;
    outcome->again_at_us = mockd_now_us(cluster);
    return MOCKD_AGAIN;
}

/* Clears the link faults, or else the next node fault, and returns MOCKD_AGAIN so that the cluster can react,
 * as it does in a replay. Returns 0 if no fault is left, or MOCKD_FAILED if a node cannot start. */
static int heal_next_fault(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    struct settle_step *settle = step->data;
    size_t node_count = (size_t)mockd_node_count(cluster);

    if (!settle->has_healed_links) {
        settle->has_healed_links = true;
        if (!link_faults_are_inactive_since(cluster->link_faults, INT64_MAX))
            return run_undo_step(cluster, "heal", outcome);
    }

    /* Clear one kind of fault on all nodes before the next kind. Restarts come first in node_actions, so a
     * thawed node finds its peers up when it runs the requests that have been waiting for it. */
    while (settle->heal_index < node_count * node_action_count) {
        int node = (int)(settle->heal_index % node_count);
        const struct node_action *fault = &node_actions[settle->heal_index / node_count];
        const char *argument = fault->undo_argument != NULL ? fault->undo_argument : "";
        char line[64];

        settle->heal_index++;
        if (fault->is_in_effect != NULL && fault->is_in_effect(&cluster->processes[node])) {
            snprintf(line, sizeof(line), "%s %s %s", fault->undo, mockd_node_name(cluster, node), argument);
            return run_undo_step(cluster, line, outcome);
        }
    }
    return 0;
}

static bool has_skewed_node(const struct mockd *cluster)
{
    const struct node_action *skew = node_action_find("skew");

    for (int node = 0; node < mockd_node_count(cluster); node++) {
        if (skew->is_in_effect(&cluster->processes[node]))
            return true;
    }
    return false;
}

int step_run_check_converged(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    if (!check_converged(cluster, outcome))
        return step_wait(cluster, step, outcome);
    return 0;
}

static bool parse_settle_option(struct args *args, struct mockd_step *step)
{
    struct settle_step *settle = step->data;

    if (args_consume_key(args, "lost"))
        return args_parse_range(args, &settle->expected_lost);
    return true;
}

/* Parses `[QUEUE ...] [lost=N[..M]]`. */
bool step_parse_settle(struct args *args, struct mockd_step *step)
{
    step_alloc_data(step, sizeof(struct settle_step));
    return step_parse_queues(args, step, parse_settle_option);
}

/* Waits for a timed fault to end. Clearing it would spare the program the rest of the outage. */
static int wait_for_fault(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer remaining = {0};
    int rc = step_wait(cluster, step, outcome);

    if (rc == MOCKD_AGAIN && !progress_is_notice_due(step))
        return MOCKD_AGAIN;

    struct timed_fault fault = timed_faults_find_longest_in_cluster(cluster);

    duration_print((fault.ends_at_us - mockd_now_us(cluster) + SECOND_US - 1) / SECOND_US * SECOND_US,
                   &remaining);
    step_set_expected(outcome, "`%s` to end", fault.text);
    step_set_actual(outcome, "%s of it left", remaining.data);

    /* A connection fault such as `always : crash here for 1s` can start timed faults forever. */
    const char *ongoing = client_faults_find_ongoing(cluster->client_faults);

    if (ongoing != NULL) {
        step_append_actual(outcome, "; `%s` has not ended", ongoing);
        step_add_remedy(outcome, "Clear the faults before `settle`.");
    } else {
        step_add_remedy(outcome,
                        "Shorten the fault, clear it before `settle`, or allow more time with `within`.");
    }
    return rc;
}

/* Waits until the timed faults have ended, and then clears the others. Returns 0 once that is done. */
static int end_faults(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    if (timed_faults_exist_in_cluster(cluster))
        return wait_for_fault(cluster, step, outcome);

    int rc = heal_next_fault(cluster, step, outcome);

    /* Do not let the cluster react while a clock is still skewed. A node that has just resumed would use the
     * wrong time, and expire or postpone its jobs. */
    while (rc == MOCKD_AGAIN && has_skewed_node(cluster))
        rc = heal_next_fault(cluster, step, outcome);
    return rc;
}

/* Waits for something that only a live client can do. */
static int wait_for_program(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    step->needs_program = true;
    step->needs_cluster_time = false;
    return step_wait(cluster, step, outcome);
}

/* Succeeds if the expected number of jobs were lost. No job may be left to deliver. */
static int wait_for_losses(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    const struct settle_step *settle = step->data;
    uint64_t lost = drain_count_jobs(cluster, step).lost;

    if (range_contains(&settle->expected_lost, lost))
        return 0;

    /* A worker that received a job before it was lost can still complete it. */
    int rc = lost > settle->expected_lost.max ? wait_for_program(cluster, step, outcome) : MOCKD_FAILED;

    if (rc == MOCKD_FAILED || progress_is_notice_due(step))
        drain_fail_losses(cluster, step, &settle->expected_lost, outcome);
    return rc;
}

/* Returns true if the remaining jobs are waiting for live workers, rather than for the cluster's clock. */
static bool awaits_live_workers(const struct mockd *cluster, const struct mockd_step *step)
{
    if (!step_has_live_clients(step) || background_may_finish_job(cluster, step))
        return false;

    /* The nodes need the manual clock to advance, unless a worker has yet to fetch or finish a job. */
    if (step->time_mode == TIME_MANUAL)
        return step->needs_program || drain_has_fetched_job(cluster, step);
    return true;
}

/* Succeeds once no job of the step's queues is left to deliver. */
static int wait_for_jobs(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    /* check_drained has to scan the backlog of every other queue, so first wait for the ledger. */
    bool has_outstanding_jobs = step->queues.count > 0 && drain_count_jobs(cluster, step).outstanding > 0;
    bool has_time = step_wait(cluster, step, outcome) == MOCKD_AGAIN;
    bool must_wait = has_outstanding_jobs && has_time;

    if (!must_wait && check_drained(cluster, step, outcome))
        return 0;

    if (has_time) {
        step->flags |= IGNORES_TICKS;
        step->needs_cluster_time = !awaits_live_workers(cluster, step);
        if (progress_is_notice_due(step) && !check_drained(cluster, step, outcome))
            drain_explain_unsettled_jobs(cluster, step, outcome);
        return MOCKD_AGAIN;
    }
    drain_explain_unsettled_jobs(cluster, step, outcome);
    return MOCKD_FAILED;
}

/* Waits for background clients with a job limit to finish, for the jobs of the selected queues to be
 * processed and for the cluster to converge. Fails if jobs were lost. */
static int wait_until_quiescent(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    const struct settle_step *settle = step->data;
    const struct background_client *unfinished;
    const char *busy_consumer;

    if (drain_check_history(cluster, step, outcome) != 0)
        return MOCKD_FAILED;

    /* Otherwise, a `consume` that waits for a lost job would get the blame. */
    if (drain_count_jobs(cluster, step).lost_for_good > settle->expected_lost.max)
        return drain_fail_losses(cluster, step, &settle->expected_lost, outcome);

    /* Run the cheapest check first, because this step may be polled every millisecond. */
    unfinished = background_find_unfinished(cluster);
    if (unfinished != NULL) {
        step->flags |= IGNORES_TICKS;
        background_describe_wait(unfinished, outcome);
        return step_wait(cluster, step, outcome);
    }

    int jobs_rc = wait_for_jobs(cluster, step, outcome);

    if (jobs_rc != 0)
        return jobs_rc;
    if (!check_converged(cluster, outcome) || !check_no_retransmissions(cluster, step, outcome))
        return step_wait(cluster, step, outcome);

    /* A consumer may be working on a job that no node can deliver any more, such as one with RETRY 0. */
    busy_consumer = background_find_busy_consumer(cluster);
    if (busy_consumer != NULL) {
        step_set_expected(outcome, "`%s` to finish its job", busy_consumer);
        step_set_actual(outcome, "still working");
        return step_wait(cluster, step, outcome);
    }

    /* This comes last because the first ADDJOB may need a healthy cluster. A live program may yet send it,
     * and it may be on its way if the step has not waited yet. */
    if (step->queues.count > 0 && drain_check_jobs_were_added(cluster, step, outcome) != 0) {
        bool may_get_job = step_has_live_clients(step) || !settle->has_waited;

        return may_get_job ? wait_for_program(cluster, step, outcome) : MOCKD_FAILED;
    }
    return wait_for_losses(cluster, step, outcome);
}

/* Checks that the load of a quiescent cluster has tested something, and stops its background clients. */
static int finish_load(struct mockd *cluster, struct step_outcome *outcome)
{
    struct activity *chaos;

    /* `chaos` counts as unfinished until the cluster has settled. */
    chaos = activity_find(&cluster->activities, CHAOS_ENTRY);
    if (chaos != NULL)
        activity_finish(chaos);
    if (chaos_check_load(cluster, outcome) != 0)
        return MOCKD_FAILED;

    if (background_check_finished_producers(cluster, outcome) != 0)
        return MOCKD_FAILED;

    /* Stop the clients only on success. A recording omits a step that failed, so its replay would leave them
     * running and differ from this run. */
    background_stop_endless_clients(cluster);
    return 0;
}

int step_run_settle(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    struct settle_step *settle = step->data;

    drain_track_progress(cluster, step, 0 /* expected_added */);
    step->needs_program = drain_needs_worker(cluster, step);
    step->needs_cluster_time = true;         /* unless the wait turns out to be for live clients */
    step->flags &= ~(unsigned)IGNORES_TICKS; /* unless it is for jobs */

    int rc = end_faults(cluster, step, outcome);

    if (rc == 0) {
        rc = wait_until_quiescent(cluster, step, outcome);
        settle->has_waited = true;
    }
    if (rc == MOCKD_FAILED)
        progress_explain_limit(cluster, step, outcome);
    return rc != 0 ? rc : finish_load(cluster, outcome);
}
