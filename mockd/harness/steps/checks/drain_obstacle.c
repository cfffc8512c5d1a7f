/* SPDX-License-Identifier: MIT */
/* Explains why `drain` or `settle` timed out on a live program. A diagnosis (why/why.h) describes what
 * happened to one job, whereas this file describes where the real time went, which depends on the automatic
 * clock. */
#include "mockd/base/lang/words.h"
#include "mockd/base/time_units.h"
#include "mockd/harness/cluster/auto_clock/auto_clock.h"
#include "mockd/harness/cluster/auto_clock/holds.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/cluster/node_action.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/conn/session.h"
#include "mockd/harness/steps/background.h"
#include "mockd/harness/steps/checks/drain.h"
#include "mockd/harness/steps/faults/timed_faults.h"
#include "mockd/harness/why/why_failures.h"
#include "mockd/model/node/node.h"

#include <inttypes.h>
#include <sys/param.h>

#define ALLOW_MORE_TIME "allow more time with `within`."

enum {
    OTHER_QUEUES_MAX = 3,       /* maximum number of queues listed after the obstacle */
    RECENT_US = 10 * SECOND_US, /* real time for which a delivery counts as recent */
    LONG_HOLD_US = SECOND_US,   /* a shorter hold does not explain a timeout if the job is being retried */
};

/* ---- Finding the job to blame ---- */

/* A selection of the step's outstanding jobs. A pointer is NULL if no job qualifies. */
struct suspects {
    const struct ledger_job *first;
    const struct ledger_job *unrequested; /* the first queued job for which no worker is waiting */
    const struct ledger_job *held;        /* the job that a client has held longest */
    const struct ledger_job *retried;     /* the job that was redelivered last, if that was recent */
    bool has_queued_job;
};

/* Returns the replica on the node that last queued or delivered the job, or NULL if it is gone. */
static const struct job *find_replica(const struct mockd *cluster, const struct ledger_job *job)
{
    struct node *node = cluster->processes[job->node].node;

    return node != NULL ? node_find_job(node, &job->id) : NULL;
}

static int64_t get_real_time_since_delivery_us(const struct mockd *cluster, const struct ledger_job *job)
{
    return cluster->loop->real_us - job->delivered_real_us;
}

/* A failed attempt lasts until the handler timeout, so a job that is still being retried was delivered within
 * twice that time. */
static int64_t get_recent_period_us(const struct mockd *cluster)
{
    return MAX(RECENT_US, 2 * cluster->options.handler_timeout_us);
}

/* Only the automatic clock keeps track of holds. On the others, a fetched replica stands in for one. */
static bool is_held(const struct mockd *cluster, const struct ledger_job *job, const struct job *replica)
{
    if (cluster->auto_clock != NULL)
        return job->hold != NULL;
    return replica != NULL && job->has_reached_client && drain_is_fetched(replica);
}

static void add_suspect(const struct mockd *cluster, const struct ledger_job *job, struct suspects *suspects)
{
    const struct job *replica = find_replica(cluster, job);
    bool is_queued = replica != NULL && replica->state == JOB_QUEUED;
    bool is_recent = get_real_time_since_delivery_us(cluster, job) < get_recent_period_us(cluster);
    bool is_retried = job->deliveries > 1 && is_recent;
    int64_t delivered_us = job->delivered_real_us;

    if (suspects->first == NULL)
        suspects->first = job;
    if (is_queued)
        suspects->has_queued_job = true;
    if (is_queued && suspects->unrequested == NULL &&
        !drain_has_waiting_worker(cluster, buffer_bytes(&job->queue->name)))
        suspects->unrequested = job;
    if (is_held(cluster, job, replica) &&
        (suspects->held == NULL || delivered_us < suspects->held->delivered_real_us))
        suspects->held = job;
    if (is_retried && (suspects->retried == NULL || delivered_us > suspects->retried->delivered_real_us))
        suspects->retried = job;
}

static struct suspects find_suspects(const struct mockd *cluster, const struct mockd_step *step)
{
    struct suspects suspects = {0};

    LIST_FOR_EACH (const struct ledger_job, job, &cluster->ledger->jobs, in_list) {
        if (job->state != LEDGER_OUTSTANDING || !drain_is_blocked_by(cluster, step, job))
            continue;

        /* If a client has acknowledged or deleted a job, only its diagnosis can say why it remains. */
        if (!job->was_withdrawn)
            add_suspect(cluster, job, &suspects);
    }
    return suspects;
}

/* Returns the real time before the step's timeout during which a completed job counts as progress. */
static int64_t get_progress_window_us(const struct mockd *cluster, const struct mockd_step *step)
{
    int64_t half_of_wait_us = (cluster->loop->real_us - step->started_real_us) / 2;

    return MIN(half_of_wait_us, get_recent_period_us(cluster));
}

/* Returns a queue in which a job was delivered and completed during the last `window_us`, or NULL. Prefers
 * the queue of the first outstanding job. */
static const struct ledger_queue *find_progressing_queue(const struct mockd *cluster,
                                                         const struct mockd_step *step,
                                                         const struct suspects *suspects, int64_t window_us)
{
    const struct ledger_job *held = suspects->held;
    bool has_started_new_job =
        held != NULL && held->deliveries == 1 && get_real_time_since_delivery_us(cluster, held) < window_us;
    const struct ledger_queue *found = NULL;

    LIST_FOR_EACH (const struct ledger_job, job, &cluster->ledger->jobs, in_list) {
        /* Without a backlog, completing newer jobs does not bring the outstanding ones any closer. */
        if (job == suspects->first && !suspects->has_queued_job)
            break;
        if (job->state != LEDGER_COMPLETED || !step_selects_queue(step, buffer_bytes(&job->queue->name)))
            continue;
        if (get_real_time_since_delivery_us(cluster, job) >= window_us)
            continue;

        /* A finished queue matters only if its worker may have moved on to another. */
        if (job->queue->totals.in_state[LEDGER_OUTSTANDING] == 0 && !has_started_new_job)
            continue;
        if (found == NULL || job->queue == suspects->first->queue)
            found = job->queue;
    }
    return found;
}

/* Returns a held job that keeps the step from succeeding, or NULL. Prefers one of the step's own. */
static const struct ledger_job *find_blocking_job(const struct mockd *cluster, const struct mockd_step *step,
                                                  const struct suspects *suspects)
{
    if (cluster->auto_clock == NULL)
        return suspects->held;

    const struct hold *hold = auto_clock_get_limit(cluster->auto_clock).hold;

    /* Past the handler timeout, a hold is no obstacle. */
    if (hold == NULL)
        return NULL;
    if (suspects->held != NULL)
        return suspects->held;

    /* A job in another queue matters only because it prevents a skip. */
    if (step->needs_program)
        return NULL;
    return ledger_find_open_job(cluster->ledger, &hold->id);
}

/* Returns a queued job whose TTL prevents a skip that the step needs, or NULL. */
static const struct ledger_job *find_expiring_job(const struct mockd *cluster, const struct mockd_step *step,
                                                  const struct suspects *suspects)
{
    if (cluster->auto_clock == NULL || step->needs_program)
        return NULL;

    const struct ledger_job *job = auto_clock_get_limit(cluster->auto_clock).expiring_job;

    /* If the first job is the one that is expiring, its diagnosis says why. */
    return job != suspects->first ? job : NULL;
}

static bool is_responsive(const struct process *process)
{
    return process->node != NULL && !process->node->is_frozen;
}

/* Returns true if some nodes are down or frozen, but not all of them. */
static bool has_partial_outage(const struct mockd *cluster)
{
    int responsive = 0;

    for (int node = 0; node < cluster->process_count; node++) {
        if (is_responsive(&cluster->processes[node]))
            responsive++;
    }
    return responsive > 0 && responsive < cluster->process_count;
}

/* Returns true if the node that delivered the job is down or frozen, and no worker is waiting elsewhere. */
static bool awaits_failover(const struct mockd *cluster, const struct ledger_job *job)
{
    if (is_responsive(&cluster->processes[job->node]) || !has_partial_outage(cluster))
        return false;
    return !drain_has_waiting_worker(cluster, buffer_bytes(&job->queue->name));
}

/* ---- Wording ---- */

/* Rounds up, so that a time that remains is never shown as 0. */
static int64_t to_seconds(int64_t duration_us)
{
    return (duration_us + SECOND_US - 1) / SECOND_US;
}

static void print_progress(const struct ledger_queue *queue, int64_t window_us, struct buffer *out)
{
    buffer_add_text(out, "queue ");
    word_print(buffer_bytes(&queue->name), out);
    buffer_printf(out, " has completed a job in the last %" PRId64 " s", to_seconds(window_us));
    buffer_printf(out, " (%" PRIu64 " of %" PRIu64 " jobs completed)",
                  queue->totals.in_state[LEDGER_COMPLETED], ledger_count_added(&queue->totals));
}

/* Names the oldest outstanding job of each queue other than `explained` and `also_explained`, which may be
 * NULL, so that one queue cannot hide another. Gives no cause, because such a job may be stuck, or merely
 * delayed or of low priority. */
static void print_other_queues(const struct mockd *cluster, const struct mockd_step *step,
                               const struct ledger_queue *explained,
                               const struct ledger_queue *also_explained, struct buffer *out)
{
    [[gnu::cleanup(table_fini)]] struct table listed = {0};

    LIST_FOR_EACH (const struct ledger_job, job, &cluster->ledger->jobs, in_list) {
        if (job->state != LEDGER_OUTSTANDING || !drain_is_blocked_by(cluster, step, job))
            continue;
        if (job->queue == explained || job->queue == also_explained)
            continue;
        if (!table_add_key(&listed, buffer_bytes(&job->queue->name)))
            continue;
        if (listed.count > OTHER_QUEUES_MAX) {
            buffer_add_text(out, ", ...");
            break;
        }

        buffer_add_text(out, listed.count == 1 ? "; also outstanding: " : ", ");
        drain_print_job(job, out);
    }
}

static const char *describe_holder(const struct mockd *cluster, const struct ledger_job *job)
{
    if (cluster->auto_clock != NULL)
        return job->hold->holder;

    const struct client *worker = client_find_worker(find_replica(cluster, job));

    if (worker == NULL || container_of(worker, const struct session, client)->is_built_in)
        return "a client";
    return worker->label != NULL ? worker->label : worker->address;
}

/* Returns the time until the first responsive node will queue the job again, or CLOCK_NEVER. */
static int64_t get_time_until_retry_us(const struct mockd *cluster, const struct ledger_job *job)
{
    int64_t shortest_us = CLOCK_NEVER;

    FOR_EACH_NODE_UP (node, cluster) {
        const struct job *replica = node_find_job(node, &job->id);

        if (replica == NULL || node->is_frozen || !job_can_be_queued(replica))
            continue;
        shortest_us = MIN(shortest_us, node_clock_us(node, replica->qtime_ms) - mockd_now_us(cluster));
    }
    return MAX(shortest_us, 0);
}

static void print_time_until_retry(const struct mockd *cluster, const struct ledger_job *job,
                                   struct buffer *out)
{
    int64_t remaining_us = get_time_until_retry_us(cluster, job);

    if (remaining_us != CLOCK_NEVER)
        buffer_printf(out, "; its RETRY elapses in %" PRId64 " s", to_seconds(remaining_us));
}

static void print_hold(const struct mockd *cluster, const struct ledger_job *job, struct buffer *out)
{
    buffer_printf(out, "%s has not acknowledged ", describe_holder(cluster, job));
    drain_print_job(job, out);
    print_time_until_retry(cluster, job, out);
}

static void add_hold_remedy(const struct mockd *cluster, const struct ledger_job *job,
                            struct step_outcome *outcome)
{
    /* Redelivering the job cannot help until a worker asks another node for it. */
    if (awaits_failover(cluster, job)) {
        step_add_remedy(outcome, "Check that the worker switches to another node.");
    } else if (cluster->auto_clock != NULL) {
        step_add_remedy(outcome, "If the job was abandoned, %s the cluster option handler_timeout.",
                        cluster->options.handler_timeout_us == 0 ? "set" : "lower");
    }

    if (cluster->auto_clock != NULL)
        step_add_remedy(outcome, "If its handler is slow, " ALLOW_MORE_TIME);
}

static void print_attempts(const struct ledger_job *job, struct buffer *out)
{
    drain_print_job(job, out);
    buffer_printf(out, " has had %" PRIu64 " attempts without being acknowledged", job->deliveries);
}

static void print_unrequested_job(const struct ledger_job *job, struct buffer *out)
{
    buffer_add_text(out, "no client is blocked in GETJOB for ");
    drain_print_job(job, out);
}

static void print_expiring_job(const struct ledger_job *job, struct buffer *out)
{
    buffer_add_text(out, "the clock cannot skip ahead, because ");
    drain_print_job(job, out);
    buffer_add_text(out, " expires within ten minutes");
}

static void print_fault(const char *step_text, const struct timed_fault *timed, struct buffer *out)
{
    bool is_already_named = timed->text != NULL && strcmp(step_text, timed->text) == 0;

    if (!is_already_named)
        buffer_printf(out, "; `%s` has not ended", step_text);
}

void drain_explain_faults(const struct mockd *cluster, struct buffer *out, struct step_outcome *outcome)
{
    const char *client_fault = client_faults_find_ongoing(cluster->client_faults);
    struct timed_fault timed = {0};
    const char *previous = "";

    if (cluster->auto_clock != NULL && cluster->options.idle_timeout_us == 0)
        timed = timed_faults_find_longest(cluster);
    if (timed.text != NULL) {
        buffer_printf(out, "; `%s` lasts another %" PRId64 " s, which the clock does not skip", timed.text,
                      to_seconds(timed.ends_at_us - mockd_now_us(cluster)));

        /* A connection fault may start it again, however short it is. */
        if (client_fault == NULL)
            step_add_remedy(outcome, "Shorten the timed fault, or `advance` past it.");
    }

    for (size_t action = 0; action < node_action_count; action++) {
        for (int node = 0; node < cluster->process_count; node++) {
            const char *step_text = node_action_get_step(&node_actions[action], &cluster->processes[node]);

            /* One step can affect several nodes. */
            if (step_text == NULL || strcmp(step_text, previous) == 0)
                continue;
            print_fault(step_text, &timed, out);
            previous = step_text;
        }
    }

    if (client_fault != NULL)
        print_fault(client_fault, &timed, out);
}

/* ---- Choosing the obstacle ----
 *
 * Each of these functions returns the queue that its explanation is about, or NULL if it has appended
 * nothing. */

/* Explains an ACKJOB or GETJOB that a job was waiting for and that failed. */
static const struct ledger_queue *explain_failed_request(const struct mockd *cluster,
                                                         const struct mockd_step *step,
                                                         const struct suspects *suspects, struct buffer *out,
                                                         struct step_outcome *outcome)
{
    const struct log *log = &cluster->log;
    const struct ledger_job *attempted = suspects->retried != NULL ? suspects->retried : suspects->held;
    const struct ledger_job *job = attempted != NULL ? attempted : suspects->first;
    const struct log_event *request = why_find_failed_ack(log, job);

    /* Repeated attempts show that GETJOB works, at least for some workers. */
    if (request == NULL && suspects->retried == NULL) {
        job = suspects->first;
        request = why_find_rejected_getjob(log, job);
    }
    if (request == NULL)
        return NULL;

    drain_print_job(job, out);
    buffer_add_text(out, ": ");
    why_print_failed_request(log, request, out);

    /* A worker may rightly leave such a job to RETRY. */
    if (cluster->auto_clock != NULL && find_blocking_job(cluster, step, suspects) == job) {
        print_time_until_retry(cluster, job, out);
        add_hold_remedy(cluster, job, outcome);
    }
    return job->queue;
}

/* Explains an obstacle that only a virtual clock has. Sets *also_explained if it names a second queue. */
static const struct ledger_queue *explain_clock(const struct mockd *cluster, const struct mockd_step *step,
                                                const struct suspects *suspects,
                                                const struct ledger_queue **also_explained,
                                                struct buffer *out, struct step_outcome *outcome)
{
    const struct ledger_job *held = find_blocking_job(cluster, step, suspects);
    const struct ledger_job *expiring = find_expiring_job(cluster, step, suspects);
    const struct ledger_job *unrequested = step->needs_program ? suspects->unrequested : NULL;

    if (suspects->retried != NULL) {
        bool is_held_for_long =
            held != NULL && get_real_time_since_delivery_us(cluster, held) >= LONG_HOLD_US;

        print_attempts(suspects->retried, out);
        step_add_remedy(outcome, "Check that the handler succeeds and acknowledges the right ID.");
        if (expiring == NULL && !is_held_for_long) {
            step_add_remedy(outcome, "If it only needs more attempts, %s",
                            step->has_ended_holds ? "set the cluster option handler_timeout."
                                                  : ALLOW_MORE_TIME);
            return suspects->retried->queue;
        }
        buffer_add_text(out, "; ");
        *also_explained = suspects->retried->queue;
    }

    if (expiring != NULL) {
        print_expiring_job(expiring, out);
        step_add_remedy(outcome, "Give the expiring job a longer TTL.");
        return expiring->queue;
    }

    /* The held job comes first, because its client may also be the missing worker of another queue. */
    if (held != NULL) {
        print_hold(cluster, held, out);
        add_hold_remedy(cluster, held, outcome);
        if (unrequested == NULL || unrequested->queue == held->queue)
            return held->queue;
        buffer_add_text(out, "; also, ");
        *also_explained = held->queue;
    } else if (unrequested == NULL || unrequested == suspects->first) {
        return NULL; /* the first job's diagnosis also lists the queues that have a worker */
    }

    print_unrequested_job(unrequested, out);
    step_add_remedy(outcome, "Check that every queue's worker %s, or %s only the other queues.",
                    has_partial_outage(cluster) ? "switches to another node" : "is running",
                    step->kind->name);
    return unrequested->queue;
}

bool drain_explain_obstacle(const struct mockd *cluster, const struct mockd_step *step, struct buffer *out,
                            struct step_outcome *outcome)
{
    const struct suspects suspects = find_suspects(cluster, step);
    int64_t window_us = get_progress_window_us(cluster, step);

    /* The jobs of a `consume` step do not depend on real time. */
    if (suspects.first == NULL || background_may_finish_job(cluster, step))
        return false;

    const struct ledger_queue *explained = find_progressing_queue(cluster, step, &suspects, window_us);
    const struct ledger_queue *also_explained = NULL;

    if (explained != NULL) {
        print_progress(explained, window_us, out);
        step_add_remedy(outcome, "Check that no handler keeps adding jobs, or " ALLOW_MORE_TIME);
    } else {
        explained = explain_failed_request(cluster, step, &suspects, out, outcome);
    }
    if (explained == NULL && step_steers_clock(step))
        explained = explain_clock(cluster, step, &suspects, &also_explained, out, outcome);
    if (explained == NULL)
        return false;

    print_other_queues(cluster, step, explained, also_explained, out);
    return true;
}
