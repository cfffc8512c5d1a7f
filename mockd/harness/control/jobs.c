/* SPDX-License-Identifier: MIT */
/* The queries that show the job ledger. */
#include "mockd/base/reply.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/control/queries.h"
#include "mockd/harness/steps/step.h"

#include <inttypes.h>
#include <stdio.h>

/* Omits the field if the ledger has dropped the body. */
static void reply_add_body_field(struct buffer *out, const struct ledger_job *job)
{
    if (job->body != NULL)
        reply_add_bytes_field(out, "body", ledger_job_body(job));
}

/* ---- The jobs query ---- */

static void reply_add_job(const struct mockd *cluster, const struct ledger_job *job, struct buffer *out)
{
    size_t start = out->size;

    reply_add_bytes_field(out, "id", job_id_bytes(&job->id));
    reply_add_bytes_field(out, "queue", buffer_bytes(&job->queue->name));
    reply_add_body_field(out, job);
    reply_add_text_field(out, "state", ledger_state_name(job->state));
    reply_add_text_field(out, "node", mockd_node_name(cluster, job->node));
    reply_add_integer_field(out, "deliveries", (int64_t)job->deliveries);
    reply_add_integer_field(out, "nacks", (int64_t)job->nacks);
    reply_wrap_in_array(out, start);
}

bool query_retained_jobs(struct mockd *cluster, struct buffer *out, struct args *args)
{
    size_t start = out->size;

    LIST_FOR_EACH (const struct ledger_job, job, &cluster->ledger->jobs, in_list)
        reply_add_job(cluster, job, out);
    reply_wrap_in_array(out, start);
    return true;
}

static uint64_t count_dropped_bodies(const struct ledger *ledger)
{
    uint64_t count = 0;

    LIST_FOR_EACH (const struct ledger_job, job, &ledger->jobs, in_list) {
        if (job->body == NULL)
            count++;
    }
    return count;
}

#define JOBS_REMEDY "; ask earlier, or use `totals`, `drain` or `check guarantees`, which cover every job"

/* Fails rather than omit anything, because an assertion about all jobs would pass without having seen them.
 */
bool query_jobs(struct mockd *cluster, struct buffer *out, struct args *args)
{
    const struct ledger *ledger = cluster->ledger;
    uint64_t dropped_bodies = count_dropped_bodies(ledger);

    if (!ledger_has_all_records(ledger))
        return args_fail(args,
                         "the ledger has discarded %" PRIu64 " of the finished jobs, because it keeps only "
                         "the last %zu" JOBS_REMEDY,
                         ledger->pruned_jobs, ledger->closed_jobs_max);
    if (dropped_bodies > 0)
        return args_fail(args,
                         "the ledger has discarded the bodies of %" PRIu64
                         " of the finished jobs, because it "
                         "keeps only the last %zu MB" JOBS_REMEDY,
                         dropped_bodies, ledger->finished_bodies_size_max >> 20);
    return query_retained_jobs(cluster, out, args);
}

/* ---- The totals query ---- */

static void reply_add_digest_field(struct buffer *out, const char *name, uint64_t digest)
{
    char text[17];

    snprintf(text, sizeof(text), "%016" PRIx64, digest);
    reply_add_text_field(out, name, text);
}

/* Appends an array that describes at most LEDGER_LOST_JOBS_KEPT of the queue's lost jobs. */
static void reply_add_first_lost_jobs(const struct ledger_queue *queue, struct buffer *out)
{
    size_t list_start = out->size;
    int count = 0;

    LIST_FOR_EACH (const struct ledger_job, job, &queue->lost_jobs, in_lost) {
        size_t start = out->size;

        if (count == LEDGER_LOST_JOBS_KEPT)
            break;
        count++;

        reply_add_bytes_field(out, "id", job_id_bytes(&job->id));
        reply_add_body_field(out, job);
        reply_add_text_field(out, "reason", ledger_get_loss_reason(job));
        reply_add_integer_field(out, "reached-client", job->has_reached_client ? 1 : 0);
        reply_wrap_in_array(out, start);
    }
    reply_wrap_in_array(out, list_start);
}

static void add_hash(struct buffer *hashes, uint64_t hash)
{
    buffer_printf(hashes, "%s%016" PRIx64, hashes->size > 0 ? " " : "", hash);
}

/* The lists of `totals hashes`. Each is one string, because an array of millions of elements would take the
 * reader several times the memory. */
struct hash_lists {
    struct buffer added;
    struct buffer redeliveries_before; /* one number for each hash in `added` */
    struct buffer reached;
};

static void list_added_job(struct hash_lists *lists, uint64_t hash, uint64_t redeliveries_before)
{
    buffer_printf(&lists->redeliveries_before, "%s%" PRIu64, lists->added.size > 0 ? " " : "",
                  redeliveries_before);
    add_hash(&lists->added, hash);
}

/* Appends the fields that list the terms of the queue's digests. */
static void reply_add_hash_fields(const struct ledger_queue *queue, struct buffer *out)
{
    struct hash_lists lists = {0};

    for (size_t i = 0; i < queue->remnant_count; i++) {
        const struct ledger_remnant *remnant = &queue->remnants[i];

        list_added_job(&lists, remnant->body_hash, remnant->redeliveries_before);
        if (remnant->has_reached_client)
            add_hash(&lists.reached, remnant->body_hash);
    }
    LIST_FOR_EACH (const struct ledger_job, job, &queue->jobs, in_queue) {
        if (job->state != LEDGER_NOT_ADDED)
            list_added_job(&lists, job->body_hash, job->redeliveries_before);
        if (job->has_reached_client)
            add_hash(&lists.reached, job->body_hash);
    }

    reply_add_bytes_field(out, "added-hashes", buffer_bytes(&lists.added));
    reply_add_bytes_field(out, "redeliveries-before", buffer_bytes(&lists.redeliveries_before));
    reply_add_bytes_field(out, "reached-hashes", buffer_bytes(&lists.reached));
    buffer_fini(&lists.added);
    buffer_fini(&lists.redeliveries_before);
    buffer_fini(&lists.reached);
}

/* Appends the field names and values of the ledger's totals for one queue. */
static void reply_add_queue_totals(const struct ledger_queue *queue, struct buffer *out)
{
    const struct ledger_totals *totals = &queue->totals;
    uint64_t lost_undelivered = totals->in_state[LEDGER_LOST] - totals->awaiting_late_ack;

    reply_add_bytes_field(out, "queue", buffer_bytes(&queue->name));
    reply_add_integer_field(out, "created", (int64_t)totals->created);
    reply_add_integer_field(out, "id-returned", (int64_t)totals->id_returned);
    reply_add_integer_field(out, "added", (int64_t)ledger_count_added(totals));
    reply_add_integer_field(out, "reached-client", (int64_t)totals->reached_client);
    for (enum ledger_state state = 0; state < LEDGER_STATE_COUNT; state++)
        reply_add_integer_field(out, ledger_state_name(state), (int64_t)totals->in_state[state]);
    reply_add_integer_field(out, "lost-undelivered", (int64_t)lost_undelivered);

    reply_add_digest_field(out, "added-digest", queue->added_digest);
    reply_add_digest_field(out, "reached-digest", queue->reached_digest);
    reply_text(out, "lost-jobs");
    reply_add_first_lost_jobs(queue, out);
}

bool query_totals(struct mockd *cluster, struct buffer *out, struct args *args)
{
    bool lists_hashes = args_consume_keyword(args, "hashes");
    size_t list_start = out->size;

    if (!args_expect_end(args))
        return false;
    if (cluster->ledger->discarded_queues > 0)
        return args_fail(args,
                         "the ledger has discarded %" PRIu64
                         " of the idle queues, because it keeps only the last %zu; "
                         "ask earlier, or use `drain` or `check guarantees`, which cover every job",
                         cluster->ledger->discarded_queues, cluster->ledger->idle_queues_max);
    if (lists_hashes && cluster->ledger->lacks_remnants)
        return args_fail(args, "the ledger has discarded the hashes of some finished jobs; send "
                               "`keep-requests` before adding jobs");

    LIST_FOR_EACH (const struct ledger_queue, queue, &cluster->ledger->queues, in_list) {
        size_t start = out->size;

        reply_add_queue_totals(queue, out);
        if (lists_hashes)
            reply_add_hash_fields(queue, out);
        reply_wrap_in_array(out, start);
    }
    reply_wrap_in_array(out, list_start);
    return true;
}

/* ---- The outstanding query ---- */

int64_t jobs_count_outstanding(const struct mockd *cluster, const char *queue_name, const char *body)
{
    const struct ledger_queue *queue = ledger_find_queue(cluster->ledger, bytes_of(queue_name));
    int64_t count = 0;

    if (queue == NULL || queue->totals.in_state[LEDGER_OUTSTANDING] == 0)
        return 0;
    if (body == NULL)
        return (int64_t)(queue->totals.in_state[LEDGER_OUTSTANDING] - queue->unconfirmed_jobs);

    LIST_FOR_EACH (const struct ledger_job, job, &cluster->ledger->jobs, in_list) {
        if (job->queue != queue || job->state != LEDGER_OUTSTANDING || job->is_unconfirmed)
            continue;
        if (bytes_equal_text(ledger_job_body(job), body))
            count++;
    }
    return count;
}

bool query_outstanding(struct mockd *cluster, struct buffer *out, struct args *args)
{
    if (args_peek(args) == NULL)
        return args_fail_expected(args, "a queue");

    const char *queue = args_next(args);
    const char *body = args_peek(args) != NULL ? args_next(args) : NULL;

    if (!args_expect_end(args))
        return false;
    reply_integer(out, jobs_count_outstanding(cluster, queue, body));
    return true;
}
