/* SPDX-License-Identifier: MIT */
/* Job reply formatting and the commands that take job IDs: DELJOB (§5.4), ENQUEUE, NACK, DEQUEUE, WORKING
 * (§5.5, §5.6) and SHOW (§5.7). ACKJOB and FASTACK are implemented in node/ack.c. */
#include "mockd/base/reply.h"
#include "mockd/model/command/handlers.h"
#include "mockd/model/node/replication.h"

#include <stdlib.h>

void reply_job(struct buffer *out, const struct job *job, bool with_counters)
{
    reply_array(out, with_counters ? 7 : 3);
    reply_bulk(out, job_queue_name(job));
    reply_bulk(out, job_id_bytes(&job->id));
    reply_bulk(out, job_body(job));
    if (!with_counters)
        return;
    reply_add_integer_field(out, "nacks", job->nacks);
    reply_add_integer_field(out, "additional-deliveries", job->redeliveries);
}

void reply_add_nonnegative_field(struct buffer *out, const char *name, int64_t value)
{
    reply_add_integer_field(out, name, value > 0 ? value : 0);
}

static void reply_add_nullable_field(struct buffer *out, const char *name, bool has_value, struct bytes value)
{
    reply_text(out, name);
    if (has_value)
        reply_bulk(out, value);
    else
        reply_nil(out);
}

static int compare_peers(const void *a, const void *b)
{
    return strcmp((*(struct peer *const *)a)->id.text, (*(struct peer *const *)b)->id.text);
}

void reply_add_node_ids_field(struct buffer *out, const char *name, const struct node *node,
                              const struct node_set *set)
{
    size_t size = node_set_size(set);
    struct peer **peers = xmalloc(size * sizeof(*peers));
    size_t count = 0;

    NODE_SET_FOR_EACH (index, set)
        peers[count++] = node->peers[index];
    qsort(peers, count, sizeof(*peers), compare_peers);

    reply_text(out, name);
    reply_array(out, count);
    for (size_t i = 0; i < count; i++)
        reply_text(out, peers[i]->id.text);
    free(peers);
}

void reply_job_details(struct buffer *out, const struct job *job)
{
    const struct node *node = job_node(job);
    int64_t now_ms = node_now_ms(node);
    size_t start = out->size;

    reply_add_bytes_field(out, "id", job_id_bytes(&job->id));
    reply_add_nullable_field(out, "queue", !job->is_dummy, job_queue_name(job));
    reply_add_text_field(out, "state", job_state_name(job->state));
    reply_add_nonnegative_field(out, "repl", job->repl);
    reply_add_nonnegative_field(out, "ttl", job->etime_s - node_now_s(node));
    reply_add_nonnegative_field(out, "ctime", job->ctime_ns);
    reply_add_nonnegative_field(out, "delay", job->delay_s);
    reply_add_nonnegative_field(out, "retry", job->retry_s);
    reply_add_nonnegative_field(out, "nacks", job->nacks);
    reply_add_nonnegative_field(out, "additional-deliveries", job->redeliveries);

    reply_add_node_ids_field(out, "nodes-delivered", node, &job->holders);
    reply_add_node_ids_field(out, "nodes-confirmed", node, &job->nodes_confirmed);

    if (job_can_be_queued(job)) {
        reply_add_nonnegative_field(out, "next-requeue-within", job->qtime_ms - now_ms);
    } else {
        reply_text(out, "next-requeue-within");
        reply_nil(out);
    }
    reply_add_nonnegative_field(out, "next-awake-within", job_wakeup_ms(job) - now_ms);

    reply_add_nullable_field(out, "body", !job->is_dummy, job_body(job));
    reply_wrap_in_array(out, start);
}

/* ---- Commands ---- */

bool job_delete_by_id(struct node *node, const struct job_id *id)
{
    struct job *job = node_find_job(node, id);

    if (job != NULL)
        node_drop_job(job, GONE_DELJOB);
    return job != NULL;
}

bool job_enqueue_by_id(struct node *node, const struct job_id *id)
{
    return job_enqueue_if_active(node, id, QUEUED_BY_REQUEST);
}

bool job_nack_by_id(struct node *node, const struct job_id *id)
{
    return job_enqueue_if_active(node, id, QUEUED_BY_NACK);
}

bool job_dequeue_by_id(struct node *node, const struct job_id *id)
{
    struct job *job = node_find_job(node, id);

    return job != NULL && job_dequeue(job);
}

/* Applies the command to each job ID argument and replies with the number of jobs affected. If any ID is
 * malformed, replies with an error and modifies no jobs (§4). */
void cmd_for_each_job(struct client *client, const struct bytes *argv, size_t argc)
{
    struct job_id id;
    int64_t count = 0;

    for (size_t i = 1; i < argc; i++) {
        if (!job_id_parse(argv[i], &id)) {
            reply_error(&client->out, ERROR_BAD_ID);
            return;
        }
    }

    for (size_t i = 1; i < argc; i++) {
        job_id_parse(argv[i], &id); /* validated above */
        if (client->command->job_fn(client->node, &id))
            count++;
    }
    client_emit_worker_event(client, WORKER_FINISHED_JOB, NULL);
    reply_integer(&client->out, count);
}

static bool is_past_half_ttl(const struct job *job, int64_t now_ms)
{
    int64_t ctime_ms = job->ctime_ns / 1000000;
    int64_t ttl_ms = (int64_t)job->etime_s * 1000 - ctime_ms;

    return ttl_ms > 0 && now_ms - ctime_ms > ttl_ms / 2; /* a wrapped TTL can be negative (S-04) */
}

/* Implements WORKING, which postpones a job's next delivery and replies with its retry time (§5.6). */
void cmd_working(struct client *client, const struct bytes *argv, size_t argc)
{
    struct job_id id;
    struct job *job;

    if (!job_id_parse(argv[1], &id)) {
        reply_error(&client->out, ERROR_BAD_ID);
        return;
    }

    job = node_find_job(client->node, &id);
    if (job == NULL) {
        reply_error(&client->out, "NOJOB Job not known in the context of this node.");
        return;
    }
    if (is_past_half_ttl(job, node_now_ms(client->node))) {
        reply_error(&client->out,
                    "TOOLATE Half of job TTL already elapsed, you are no longer allowed to postpone "
                    "the next delivery.");
        return;
    }

    job_postpone_requeue(job);
    client_claim_job(client, job);
    client_emit_worker_event(client, WORKER_SENT_WORKING, &id);
    reply_integer(&client->out, job->retry_s);
}

/* Implements SHOW, which replies with this node's record of a job, or nil if it has none (§5.7). */
void cmd_show(struct client *client, const struct bytes *argv, size_t argc)
{
    struct job_id id;
    const struct job *job;

    if (!job_id_parse(argv[1], &id)) {
        reply_error(&client->out, ERROR_BAD_ID);
        return;
    }

    job = node_find_job(client->node, &id);
    if (job == NULL)
        reply_nil(&client->out);
    else
        reply_job_details(&client->out, job);
}
