/* SPDX-License-Identifier: MIT */
/* Lists the jobs whose first events are no longer in the log, with what the ledger knows about them. */
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/why/rules.h"
#include "mockd/model/node/job.h"
#include "mockd/model/node/node.h"

#include <inttypes.h>

static bool has_outcome(const struct ledger_job *job, const struct job_event_group *logged,
                        enum diagnosis_kind outcome)
{
    /* The rules report a duplicate as long as the log has two of its deliveries. */
    if (outcome == DIAGNOSIS_DUPLICATE)
        return job->deliveries > 1 && (logged == NULL || logged->deliveries <= 1);
    if (outcome == DIAGNOSIS_LOST)
        return job->state == LEDGER_LOST;
    return outcome == DIAGNOSIS_LEFTOVER && job->state == LEDGER_OUTSTANDING;
}

static void print_location(const struct mockd *cluster, const struct ledger_job *job, struct buffer *out)
{
    FOR_EACH_NODE_UP (node, cluster) {
        const struct job *replica = node_find_job(node, &job->id);

        if (replica != NULL && replica->state == JOB_QUEUED) {
            buffer_printf(out, "the job is queued on %s", node->name);
            return;
        }
    }

    if (job->copies_in_files == job->copies && job->copies > 0)
        buffer_add_text(out, "the job is in the append-only file of a node that is down");
    else
        buffer_add_text(out, "the job is not queued on any node");
}

static void print_receipts(const struct ledger_job *job, struct buffer *out)
{
    if (job->replies_sent == 0)
        buffer_add_text(out, ", and was never received");
    else if (job->replies_sent == 1)
        buffer_add_text(out, ", and was received once");
    else
        buffer_printf(out, ", and was received %" PRIu64 " times", job->replies_sent);
}

void explain_evicted_job(const struct job_events *events, const struct ledger_job *job,
                         enum diagnosis_kind outcome, struct diagnosis_list *out)
{
    const struct job_event_group *logged = map_get(&events->groups, job_id_bytes(&job->id));
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};

    if (events->is_complete || !has_outcome(job, logged, outcome))
        return;
    if (logged != NULL && job_events_has_start(events, logged))
        return;

    if (outcome == DIAGNOSIS_DUPLICATE) {
        buffer_printf(&text, "the job was delivered %" PRIu64 " times", job->deliveries);
    } else if (outcome == DIAGNOSIS_LOST) {
        buffer_printf(&text, "the job has no copy left (%s)", ledger_get_loss_reason(job));
        print_receipts(job, &text);
    } else {
        print_location(events->cluster, job, &text);
        print_receipts(job, &text);
    }
    buffer_add_text(&text, "; the cause may predate the log");

    diagnosis_list_add(out, &(struct diagnosis){.kind = outcome,
                                                .subject = job_id_bytes(&job->id),
                                                .queue = buffer_bytes(&job->queue->name),
                                                .text = buffer_bytes(&text)});
}

void explain_pruned_jobs(const struct ledger *ledger, struct diagnosis_list *out)
{
    uint64_t lost = ledger->totals.in_state[LEDGER_LOST];
    uint64_t duplicates = ledger->findings[FINDING_DUPLICATE];
    uint64_t recorded_lost = 0;
    uint64_t recorded_redeliveries = 0;
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};

    if (ledger_has_all_records(ledger))
        return;

    LIST_FOR_EACH (const struct ledger_job, job, &ledger->jobs, in_list) {
        if (job->state == LEDGER_LOST)
            recorded_lost++;
        if (job->deliveries > 1)
            recorded_redeliveries += job->deliveries - 1;
    }

    /* The rules need no record to report a duplicate whose deliveries are in the log. */
    bool may_omit_duplicates = recorded_redeliveries < duplicates && log_is_truncated(&ledger->cluster->log);

    if (recorded_lost == lost && !may_omit_duplicates)
        return;

    buffer_printf(&text,
                  "the oldest finished jobs may be missing from this list; the whole run has lost=%" PRIu64
                  " and duplicates=%" PRIu64,
                  lost, duplicates);
    diagnosis_list_add_note(out, "mockd", &text, NULL);
}
