/* SPDX-License-Identifier: MIT */
/* The `drain` step, which waits until the ledger has no outstanding jobs, and fails if any were lost.
 *
 * The step is retried after every event, so it decides from the ledger's totals. It looks at individual jobs
 * only to describe a failure. */
#include "mockd/harness/steps/checks/drain.h"

#include "mockd/base/lang/words.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/steps/background.h"
#include "mockd/harness/why/why.h"
#include "mockd/harness/why/why_clients.h"
#include "mockd/harness/why/why_failures.h"
#include "mockd/model/node/node.h"
#include "mockd/model/node/queue.h"

#include <inttypes.h>
#include <sys/param.h>

enum { LISTED_QUEUES_MAX = 4 }; /* maximum number of queues listed in an error message */

struct drain_step {
    struct range expected_added; /* 0..UINT64_MAX without `added=` */
    struct range expected_lost;
};

/* A RETRY 0 job that has left its queue is stored but never delivered again. */
static bool is_replica_unsettled(const struct job *replica)
{
    return replica->state != JOB_ACTIVE || job_can_be_queued(replica);
}

const struct job *drain_find_unsettled_replica(const struct mockd *cluster, const struct mockd_step *step)
{
    FOR_EACH_NODE_UP (node, cluster) {
        AGE_LIST_FOR_EACH (const struct job, replica, &node->jobs_by_age, by_age) {
            if (is_replica_unsettled(replica) && step_selects_queue(step, job_queue_name(replica)))
                return replica;
        }
    }
    return NULL;
}

bool drain_is_fetched(const struct job *replica)
{
    return replica->client != 0 && replica->state == JOB_ACTIVE;
}

bool drain_has_fetched_job(const struct mockd *cluster, const struct mockd_step *step)
{
    FOR_EACH_NODE_UP (node, cluster) {
        AGE_LIST_FOR_EACH (const struct job, replica, &node->jobs_by_age, by_age) {
            if (!drain_is_fetched(replica) || !step_selects_queue(step, job_queue_name(replica)))
                continue;

            const struct ledger_job *job = ledger_find_open_job(cluster->ledger, &replica->id);

            if (job != NULL && job->state == LEDGER_OUTSTANDING)
                return true;
        }
    }
    return false;
}

bool drain_is_blocked_by(const struct mockd *cluster, const struct mockd_step *step,
                         const struct ledger_job *job)
{
    if (!step_selects_queue(step, buffer_bytes(&job->queue->name)))
        return false;
    if (step->kind->run == step_run_drain || job->state == LEDGER_LOST)
        return true;
    if (job->copies_in_files > 0)
        return true;

    FOR_EACH_NODE_UP (node, cluster) {
        const struct job *replica = node_find_job(node, &job->id);

        if (replica != NULL && is_replica_unsettled(replica))
            return true;
    }
    return false;
}

static bool parse_expected_added(struct args *args, struct range *range)
{
    if (!args_parse_range(args, range))
        return false;
    if (range->min == 0)
        return args_fail_expected(args_unget(args), "added=1 or more, because drain requires a job");
    return true;
}

static bool parse_option(struct args *args, struct mockd_step *step)
{
    struct drain_step *drain = step->data;

    if (args_consume_key(args, "added"))
        return parse_expected_added(args, &drain->expected_added);
    if (args_consume_key(args, "lost"))
        return args_parse_range(args, &drain->expected_lost);
    return true;
}

/* Parses `[QUEUE ...] [added=N[..M]] [lost=N[..M]]`. */
bool step_parse_drain(struct args *args, struct mockd_step *step)
{
    struct drain_step *drain = step_alloc_data(step, sizeof(*drain));

    drain->expected_added.max = UINT64_MAX;
    return step_parse_queues(args, step, parse_option);
}

static bool has_added_job(const struct ledger *ledger, struct bytes name)
{
    const struct ledger_queue *queue = ledger_find_queue(ledger, name);

    if (queue != NULL && ledger_count_added(&queue->totals) > 0)
        return true;
    return ledger_get_tally(ledger, name).added > 0;
}

int drain_check_history(const struct mockd *cluster, const struct mockd_step *step,
                        struct step_outcome *outcome)
{
    for (size_t i = 0; i < step->queues.count; i++) {
        struct bytes queue = table_get_key(step->queues.values[i]);
        [[gnu::cleanup(buffer_fini)]] struct buffer name = {0};

        if (ledger_has_full_history(cluster->ledger, queue))
            continue;

        word_print(queue, &name);
        step_set_expected(outcome, "the totals of queue %s", name.data);
        step_set_actual(outcome,
                        "none that are certain, because the cluster has had more than %zu queues; "
                        "name no queue, or start over with `new`",
                        cluster->ledger->tallies_max);
        return MOCKD_FAILED;
    }
    return 0;
}

int drain_check_jobs_were_added(const struct mockd *cluster, const struct mockd_step *step,
                                struct step_outcome *outcome)
{
    for (size_t i = 0; i < step->queues.count; i++) {
        struct bytes queue = table_get_key(step->queues.values[i]);
        [[gnu::cleanup(buffer_fini)]] struct buffer name = {0};

        if (has_added_job(cluster->ledger, queue))
            continue;

        word_print(queue, &name);
        step_set_expected(outcome, "a successful ADDJOB to queue %s", name.data);
        step_set_actual(outcome, "none");
        step_add_remedy(outcome,
                        "If queue %s may stay empty, omit it, or give `drain` the count with `added=N`.",
                        name.data);
        return MOCKD_FAILED;
    }

    if (ledger_count_added(&cluster->ledger->totals) == 0) {
        step_set_actual(outcome, "none");
        return step_fail(outcome, MOCKD_FAILED, "a successful ADDJOB");
    }
    return 0;
}

static void add_totals(struct drain_counts *counts, const struct ledger_totals *totals)
{
    counts->added += ledger_count_added(totals) - totals->surplus;
    counts->outstanding += totals->in_state[LEDGER_OUTSTANDING];
    counts->lost += totals->in_state[LEDGER_LOST];
    counts->lost_for_good += totals->in_state[LEDGER_LOST] - totals->awaiting_late_ack;
    counts->handled += totals->in_state[LEDGER_COMPLETED] + totals->in_state[LEDGER_DELETED];
    counts->handled += totals->in_state[LEDGER_LOST] + totals->redeliveries;
}

static void add_tally(struct drain_counts *counts, struct ledger_tally tally)
{
    counts->added += tally.added;
    counts->lost += tally.lost;
    counts->lost_for_good += tally.lost;
    counts->handled += tally.added;
}

struct drain_counts drain_count_jobs(const struct mockd *cluster, const struct mockd_step *step)
{
    const struct ledger *ledger = cluster->ledger;
    struct drain_counts counts = {0};

    if (step->queues.count == 0)
        add_totals(&counts, &ledger->totals);
    for (size_t i = 0; i < step->queues.count; i++) {
        struct bytes name = table_get_key(step->queues.values[i]);
        const struct ledger_queue *queue = ledger_find_queue(ledger, name);

        if (queue != NULL)
            add_totals(&counts, &queue->totals);
        add_tally(&counts, ledger_get_tally(ledger, name));
    }

    if (counts.lost > 0)
        counts.lost_in_progress = background_count_lost_jobs_in_progress(cluster, step);
    return counts;
}

void drain_track_progress(const struct mockd *cluster, struct mockd_step *step, uint64_t expected_added)
{
    struct drain_counts counts = drain_count_jobs(cluster, step);
    uint64_t unfinished = counts.outstanding + counts.lost - counts.lost_for_good;
    uint64_t promised = background_count_promised_jobs(cluster, step);

    /* The jobs of `produce` count toward `added=` too. */
    if (expected_added > counts.added)
        promised = MAX(promised, expected_added - counts.added);

    progress_update(cluster, step,
                    (struct progress_counts){.left = unfinished + promised, .handled = counts.handled});
}

bool drain_has_waiting_worker(const struct mockd *cluster, struct bytes name)
{
    FOR_EACH_NODE_UP (node, cluster) {
        const struct queue *queue = queue_find(node, name);

        if (queue != NULL && queue->waiting_count > 0)
            return true;
    }
    return background_has_consumer(cluster, name);
}

bool drain_needs_worker(const struct mockd *cluster, const struct mockd_step *step)
{
    if (!step_steers_clock(step))
        return false;

    FOR_EACH_NODE_UP (node, cluster) {
        AGE_LIST_FOR_EACH (const struct queue, queue, &node->queues_by_age, by_age) {
            struct bytes name = queue_name(queue);

            if (queue->jobs.count == 0 || !step_selects_queue(step, name))
                continue;
            if (!drain_has_waiting_worker(cluster, name))
                return true;
        }
    }
    return false;
}

/* A connection may belong to a pool, so the sender does not reveal which job or queue the request was for. */
static void print_malformed_ack(const struct log *log, struct buffer *out)
{
    const struct log_event *ack = why_find_malformed_ack(log);

    if (ack == NULL)
        return;
    buffer_add_text(out, "; also, ");
    why_print_failed_request(log, ack, out);
}

void drain_print_job(const struct ledger_job *job, struct buffer *out)
{
    buffer_printf(out, "%.*s in queue ", BYTES_ARG(job_id_bytes(&job->id)));
    word_print(buffer_bytes(&job->queue->name), out);
}

/* Appends the job's diagnosis, if it has one. Returns true if that explains the job's current state. */
static bool print_diagnosis(const struct mockd *cluster, const struct job_id *id, struct buffer *out)
{
    [[gnu::cleanup(diagnosis_list_fini)]] struct diagnosis_list diagnoses = {0};

    why_explain_job(cluster, job_id_bytes(id), &diagnoses);
    if (diagnoses.count == 0)
        return false;

    /* The diagnosis of a duplicate is about the past, and must not read as the reason why the job remains. */
    const struct diagnosis *latest = &diagnoses.items[diagnoses.count - 1];
    bool is_about_past = latest->kind == DIAGNOSIS_DUPLICATE;

    if (is_about_past)
        buffer_add_text(out, "; earlier redelivery");
    buffer_printf(out, ": %s", latest->text.data);

    return !is_about_past;
}

/* Returns the oldest job in a state that keeps the step from succeeding, or NULL if there is none. */
static const struct ledger_job *find_first_job(const struct mockd *cluster, const struct mockd_step *step,
                                               enum ledger_state state)
{
    LIST_FOR_EACH (const struct ledger_job, job, &cluster->ledger->jobs, in_list) {
        if (job->state == state && drain_is_blocked_by(cluster, step, job))
            return job;
    }
    return NULL;
}

/* Appends, for example, "received 9 times, 8 NACKs, no ACKJOB executed". */
static void print_attempts(const struct ledger_job *job, struct buffer *out)
{
    buffer_printf(out, "received %" PRIu64 " times", job->replies_sent);
    if (job->nacks > 0)
        buffer_printf(out, ", %" PRIu64 " NACK%s", job->nacks, job->nacks == 1 ? "" : "s");

    /* The worker may still have sent one that a fault intercepted. */
    buffer_add_text(out, ", no ACKJOB executed");
}

/* Describes an outstanding job, as in "(received 2 times, no ACKJOB executed): DIAGNOSIS" or "(on A)". */
static void print_job_status(const struct mockd *cluster, const struct ledger_job *job, struct buffer *out)
{
    bool is_only_in_files = job->copies_in_files > 0 && job->copies_in_files == job->copies;
    [[gnu::cleanup(buffer_fini)]] struct buffer diagnosis = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer status = {0};
    bool is_explained = print_diagnosis(cluster, &job->id, &diagnosis);

    if (is_only_in_files && !is_explained) {
        buffer_add_text(&status, "in the append-only file of a node that is down");
    } else if (diagnosis.size == 0) {
        /* The ledger records only one of the job's nodes, which could seem to contradict a diagnosis. */
        buffer_printf(&status, "on %s", mockd_node_name(cluster, job->node));
    }

    /* Count only complete replies, because a worker cannot acknowledge a job that it never received. If a
     * client has acknowledged or deleted the job, only its diagnosis can say why it remains. */
    if (job->replies_sent > 1 && !job->was_withdrawn) {
        if (status.size > 0)
            buffer_add_text(&status, "; ");
        print_attempts(job, &status);
    }

    if (status.size > 0)
        buffer_printf(out, " (%s)", status.data);
    buffer_add_bytes(out, buffer_bytes(&diagnosis));
}

/* Describes the first job in a state, if any, as in "D-1 in queue mail (expired): DIAGNOSIS". */
static void print_first_job(const struct mockd *cluster, const struct mockd_step *step,
                            enum ledger_state state, struct buffer *out)
{
    const struct ledger_job *job = find_first_job(cluster, step, state);

    if (job == NULL)
        return;

    buffer_add_text(out, "; first job: ");
    drain_print_job(job, out);
    if (state == LEDGER_LOST) {
        buffer_printf(out, " (%s)", ledger_get_loss_reason(job));
        print_diagnosis(cluster, &job->id, out);
    } else {
        print_job_status(cluster, job, out);
    }
}

/* Counts the jobs in a state by queue, as in "(6 in queue mail, 2 in queue sms)", unless one has them all. */
static void print_queue_counts(const struct ledger *ledger, const struct mockd_step *step,
                               enum ledger_state state, struct buffer *out)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer counts = {0};
    int listed = 0;

    LIST_FOR_EACH (const struct ledger_queue, queue, &ledger->queues, in_list) {
        struct bytes name = buffer_bytes(&queue->name);
        uint64_t count = queue->totals.in_state[state];

        if (count == 0 || !step_selects_queue(step, name))
            continue;
        if (listed == LISTED_QUEUES_MAX) {
            buffer_add_text(&counts, ", ...");
            break;
        }

        buffer_printf(&counts, "%s%" PRIu64 " in queue ", listed == 0 ? "" : ", ", count);
        word_print(name, &counts);
        listed++;
    }

    if (listed > 1)
        buffer_printf(out, " (%s)", counts.data);
}

/* Sets the actual value to the number of jobs in a state, followed by the obstacle that keeps them there or,
 * failing that, by the number in each queue and the first job's diagnosis. */
static void report_jobs(const struct mockd *cluster, const struct mockd_step *step, enum ledger_state state,
                        uint64_t count, struct step_outcome *outcome)
{
    bool awaits_program = state == LEDGER_OUTSTANDING && step_has_live_clients(step);
    [[gnu::cleanup(buffer_fini)]] struct buffer obstacle = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer actual = {0};
    bool has_obstacle = false;

    if (awaits_program)
        has_obstacle = drain_explain_obstacle(cluster, step, &obstacle, outcome);

    buffer_printf(&actual, "%" PRIu64 " %s", count, ledger_state_name(state));
    if (has_obstacle)
        buffer_printf(&actual, ": %s", obstacle.data);
    else
        print_queue_counts(cluster->ledger, step, state, &actual);

    if (awaits_program)
        drain_explain_faults(cluster, &actual, outcome);
    if (!has_obstacle)
        print_first_job(cluster, step, state, &actual);
    if (awaits_program)
        print_malformed_ack(&cluster->log, &actual);

    step_set_actual(outcome, "%s", actual.data);
}

/* Sets the expected value to a number or a range, followed by `text`. */
static void expect_count(struct step_outcome *outcome, const struct range *range, const char *text)
{
    if (range->min == range->max)
        step_set_expected(outcome, "%" PRIu64 " %s", range->min, text);
    else
        step_set_expected(outcome, "%" PRIu64 "..%" PRIu64 " %s", range->min, range->max, text);
}

static void expect_losses(struct step_outcome *outcome, const struct range *expected_lost)
{
    if (expected_lost->max == 0)
        step_set_expected(outcome, "all jobs to be done");
    else
        expect_count(outcome, expected_lost, "lost and all other jobs to be done");
}

int drain_fail_losses(const struct mockd *cluster, const struct mockd_step *step,
                      const struct range *expected_lost, struct step_outcome *outcome)
{
    expect_losses(outcome, expected_lost);
    report_jobs(cluster, step, LEDGER_LOST, drain_count_jobs(cluster, step).lost, outcome);
    return MOCKD_FAILED;
}

/* Lists the named queues that never had a job, one of which may be misspelled. */
static void report_empty_queues(const struct mockd *cluster, const struct mockd_step *step,
                                struct step_outcome *outcome)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};

    for (size_t i = 0; i < step->queues.count; i++) {
        struct bytes queue = table_get_key(step->queues.values[i]);

        if (has_added_job(cluster->ledger, queue))
            continue;
        buffer_add_text(&text, text.size == 0 ? "; no successful ADDJOB to queue " : " or ");
        word_print(queue, &text);
    }

    step_append_actual(outcome, "%.*s", BYTES_ARG(buffer_bytes(&text)));
}

/* Describes why the queues are not drained. Excess lost jobs take precedence over a wrong number of added
 * jobs, which takes precedence over outstanding ones. */
static void report_failure(const struct mockd *cluster, const struct mockd_step *step,
                           const struct drain_counts *counts, struct step_outcome *outcome)
{
    const struct drain_step *drain = step->data;
    bool has_excess_losses = counts->lost > drain->expected_lost.max;

    if (!has_excess_losses && !range_contains(&drain->expected_added, counts->added)) {
        expect_count(outcome, &drain->expected_added, "added");
        step_set_actual(outcome, "%" PRIu64 " added, of which %" PRIu64 " outstanding", counts->added,
                        counts->outstanding);
        if (counts->added < drain->expected_added.min)
            report_empty_queues(cluster, step, outcome);
        return;
    }

    expect_losses(outcome, &drain->expected_lost);
    if (!has_excess_losses && counts->outstanding > 0)
        report_jobs(cluster, step, LEDGER_OUTSTANDING, counts->outstanding, outcome);
    else if (!has_excess_losses && counts->lost_in_progress > 0)
        step_set_actual(outcome, "%" PRIu64 " lost, of which `consume` is still processing %" PRIu64,
                        counts->lost, counts->lost_in_progress);
    else
        report_jobs(cluster, step, LEDGER_LOST, counts->lost, outcome);
}

/* Returns true if the step will fail, whatever happens to the outstanding jobs. */
static bool is_bound_to_fail(const struct drain_step *drain, const struct drain_counts *counts)
{
    if (counts->lost_for_good > drain->expected_lost.max)
        return true;

    /* The outstanding jobs include surplus ones, so there may be more of them than were added. */
    if (counts->added > counts->outstanding &&
        counts->added - counts->outstanding > drain->expected_added.max)
        return true;

    /* The jobs that are still to come could be lost too. */
    if (counts->added < drain->expected_added.min)
        return false;
    return counts->lost + counts->outstanding < drain->expected_lost.min;
}

static bool is_drained(const struct drain_step *drain, const struct drain_counts *counts)
{
    /* An acknowledgment completes a lost job, which could leave fewer losses than expected. */
    if (counts->lost < drain->expected_lost.min + counts->lost_in_progress)
        return false;

    return counts->outstanding == 0 && range_contains(&drain->expected_added, counts->added) &&
           range_contains(&drain->expected_lost, counts->lost);
}

/* Succeeds once no job is outstanding and the numbers of added and lost jobs are as expected. */
static int wait_for_jobs(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    const struct drain_step *drain = step->data;
    struct drain_counts counts = drain_count_jobs(cluster, step);

    if (is_drained(drain, &counts))
        return 0;

    if (is_bound_to_fail(drain, &counts) || step_wait(cluster, step, outcome) != MOCKD_AGAIN) {
        report_failure(cluster, step, &counts, outcome);
        return MOCKD_FAILED;
    }
    if (progress_is_notice_due(step))
        report_failure(cluster, step, &counts, outcome);

    step->needs_cluster_time = background_may_finish_job(cluster, step);
    if (counts.outstanding == 0 && !step->needs_cluster_time)
        step->needs_program = true; /* only another ADDJOB or a late ACKJOB can help */
    return MOCKD_AGAIN;
}

/* Waits for the producers of the selected queues to finish, and then for their jobs. */
static int wait_until_drained(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    const struct drain_step *drain = step->data;
    const struct background_client *producer;

    step->needs_program = drain_needs_worker(cluster, step);

    /* The queues are not drained while a `produce` step still has jobs to add. */
    producer = background_find_producer(cluster, step);
    step->needs_cluster_time = producer != NULL;
    if (producer != NULL) {
        background_describe_wait(producer, outcome);
        return step_wait(cluster, step, outcome);
    }

    if (background_check_finished_producers(cluster, outcome) != 0)
        return MOCKD_FAILED;

    /* A worker may add the first job of one queue when it processes the jobs of another. An unused queue is
     * therefore not to blame while a live worker still has jobs, or if too many were lost. */
    struct drain_counts counts = drain_count_jobs(cluster, step);
    bool awaits_live_worker = step_has_live_clients(step) && counts.outstanding > 0;

    if (awaits_live_worker || counts.lost > drain->expected_lost.max)
        return wait_for_jobs(cluster, step, outcome);

    /* An exact count shows that no stage has dropped its output, so a queue may stay empty. */
    if (drain->expected_added.min == drain->expected_added.max)
        return wait_for_jobs(cluster, step, outcome);

    if (drain_check_jobs_were_added(cluster, step, outcome) != 0) {
        step->needs_program = true; /* the program may still be starting */
        if (step_has_live_clients(step) || drain->expected_added.min > 0)
            return step_wait(cluster, step, outcome);
        return MOCKD_FAILED;
    }
    return wait_for_jobs(cluster, step, outcome);
}

/* The node has not executed a request that waits behind a GETJOB, so the rest of the message treats it as
 * never sent. The failure report may come too late to say so, because a test often closes its connections
 * first. */
static void report_requests_behind_getjob(const struct mockd *cluster, struct step_outcome *outcome)
{
    const char *client = why_find_requests_behind_getjob(cluster);

    if (client != NULL)
        step_append_actual(outcome, "; also, %s has sent requests that wait behind its blocked GETJOB",
                           client);
}

/* Says why a replica outlived its job's acknowledgment. Such a job has no diagnosis until it is requeued,
 * which may be long after `settle` has timed out. */
static void print_missed_ack(const struct mockd *cluster, const struct job *replica, struct buffer *out)
{
    const struct ledger_job *job = ledger_find_open_job(cluster->ledger, &replica->id);

    if (job == NULL || !job->is_acknowledged || replica->state != JOB_ACTIVE)
        return;

    buffer_add_text(out, ": a client acknowledged the job, but this replica remains and will be requeued");
    if (job->was_imported)
        buffer_add_text(out, "; Disque can lose the acknowledgment of a job that moved between nodes");
}

/* A job that is no longer outstanding still fails `settle` if, for example, a node missed its ACKJOB. */
static void diagnose_unsettled_replica(const struct mockd *cluster, const struct mockd_step *step,
                                       struct step_outcome *outcome)
{
    const struct job *replica = drain_find_unsettled_replica(cluster, step);
    [[gnu::cleanup(buffer_fini)]] struct buffer diagnosis = {0};

    if (replica == NULL)
        return;

    print_diagnosis(cluster, &replica->id, &diagnosis);
    if (diagnosis.size == 0)
        print_missed_ack(cluster, replica, &diagnosis);

    step_append_actual(outcome, "%.*s", BYTES_ARG(buffer_bytes(&diagnosis)));
}

void drain_explain_unsettled_jobs(const struct mockd *cluster, const struct mockd_step *step,
                                  struct step_outcome *outcome)
{
    if (find_first_job(cluster, step, LEDGER_OUTSTANDING) == NULL) {
        diagnose_unsettled_replica(cluster, step, outcome);
        return;
    }

    report_jobs(cluster, step, LEDGER_OUTSTANDING, drain_count_jobs(cluster, step).outstanding, outcome);
    report_requests_behind_getjob(cluster, outcome);
}

int step_run_drain(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    const struct drain_step *drain = step->data;
    int rc;

    if (drain_check_history(cluster, step, outcome) != 0)
        return MOCKD_FAILED;

    drain_track_progress(cluster, step, drain->expected_added.min);
    rc = wait_until_drained(cluster, step, outcome);
    if (rc == MOCKD_FAILED) {
        report_requests_behind_getjob(cluster, outcome);
        progress_explain_limit(cluster, step, outcome);
    }
    return rc;
}
