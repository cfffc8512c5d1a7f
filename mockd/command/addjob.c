/* SPDX-License-Identifier: MIT */
/* The ADDJOB command (§5.1). */
#include "mockd/base/reply.h"
#include "mockd/command/handlers.h"
#include "mockd/node/membership.h"
#include "mockd/node/message.h"
#include "mockd/node/replication.h"

#include <assert.h>

enum { DEFAULT_TTL_S = 86400, RETRY_MAX_S = 300, DEFAULT_REPLICAS = 3, REPL_RETRY_MS = 50 };

struct addjob {
    int64_t repl;
    int64_t ttl_s;
    int64_t retry_s; /* -1 if RETRY was not specified */
    int64_t delay_s;
    int64_t maxlen; /* queue length limit, or 0 for no limit */
    bool is_async;
    int64_t timeout_ms;
};

static const struct option {
    const char *name;
    size_t offset; /* offset of the option's int64_t field in struct addjob */
    int64_t min;
    int64_t max;
    const char *error;
} options[] = {
    {"replicate", offsetof(struct addjob, repl), 1, 65535, "ERR REPLICATE must be between 1 and 65535"},
    {"ttl", offsetof(struct addjob, ttl_s), 1, INT64_MAX, "ERR TTL must be a number > 0"},
    {"retry", offsetof(struct addjob, retry_s), 0, INT64_MAX, "ERR RETRY time must be a non negative number"},
    {"delay", offsetof(struct addjob, delay_s), 0, INT64_MAX, "ERR DELAY time must be a non negative number"},
    {"maxlen", offsetof(struct addjob, maxlen), 1, INT64_MAX, "ERR MAXLEN must be a positive number"},
};

static const char *parse_addjob_options(struct addjob *add, const struct bytes *argv, size_t argc)
{
    for (size_t i = 4; i < argc; i++) {
        const struct option *option = options, *end = options + ARRAY_LEN(options);
        int64_t value;

        while (option < end && !bytes_equal_text_nocase(argv[i], option->name))
            option++;
        if (option < end && i + 1 < argc) {
            if (!bytes_to_integer(argv[++i], &value) || value < option->min || value > option->max)
                return option->error;
            *(int64_t *)(void *)((char *)add + option->offset) = value;
        } else if (bytes_equal_text_nocase(argv[i], "async")) {
            add->is_async = true;
        } else {
            return ERROR_SYNTAX;
        }
    }
    return NULL;
}

static size_t count_required_replicas(const struct client *client, const struct addjob *add)
{
    return (size_t)add->repl - (node_can_store_jobs(client->node) ? 1 : 0);
}

#define TOO_FEW_NODES "NOREPL Not enough reachable nodes for the requested replication level"
#define NO_LOCAL_REPLICA                                                                                     \
    TOO_FEW_NODES ", since I'm unable to hold a copy of the message for the following reason: "

/* Returns the error reply if the job must be rejected, or NULL if it can be added. */
static const char *validate_addjob(const struct client *client, const struct addjob *add, struct bytes name)
{
    const struct queue *queue = queue_find(client->node, name);
    size_t needed = count_required_replicas(client, add), reachable = client->node->reachable_count;

    if (add->repl > 1 && add->retry_s == 0)
        return "ERR With RETRY set to 0 please explicitly set  REPLICATE to 1 (at-most-once delivery)";
    if (add->delay_s >= add->ttl_s)
        return "ERR The specified DELAY is greater than TTL. Job refused since would never be delivered";
    if (needed == reachable + 1 && !node_can_store_jobs(client->node))
        return client->node->self->is_leaving ? NO_LOCAL_REPLICA "I'm leaving the cluster"
                                              : NO_LOCAL_REPLICA "I'm out of memory";
    if (needed > reachable)
        return TOO_FEW_NODES;
    if (queue != NULL && add->maxlen > 0 && queue->jobs.count >= (uint64_t)add->maxlen)
        return "MAXLEN Queue is already longer than the specified MAXLEN count";
    if (queue != NULL && queue_is_paused(queue, PAUSED_IN))
        return "PAUSED Queue paused in input, try later";
    return NULL;
}

/* Creates a job from the ADDJOB arguments. As in Disque, times are truncated to 32 bits (S-04). */
static struct job *create_job(struct client *client, const struct addjob *add, struct bytes queue,
                              struct bytes body)
{
    struct node *node = client->node;
    bool is_blocking = count_required_replicas(client, add) > 0 && !add->is_async;
    uint32_t retry_s = (uint32_t)add->retry_s;
    uint64_t enqueue_after_s = (uint64_t)(add->delay_s > 0 ? add->delay_s : add->retry_s);
    /* Disque treats RETRY as signed here, so 2^31 seconds or more produces an at-most-once job ID. */
    bool is_at_most_once = (int32_t)retry_s <= 0;
    struct job_id id = job_id_new(&node->job_id_rng, &node->self->id, add->ttl_s, is_at_most_once);
    struct job *job = job_new(node, &id, is_blocking ? JOB_WAIT_REPL : JOB_ACTIVE, queue, body);

    assert(add->repl > 0 && add->ttl_s > add->delay_s && add->retry_s >= 0);
    job->repl = (uint16_t)add->repl;
    job->etime_s = (uint32_t)node_now_s(node) + (uint32_t)add->ttl_s;
    job->retry_s = retry_s;
    job->delay_s = (uint32_t)add->delay_s;
    job->ctime_ns = node_now_ms(node) * 1000000;
    if (job->ctime_ns <= node->last_ctime_ns)
        job->ctime_ns = node->last_ctime_ns + 1; /* keep creation times strictly increasing */
    node->last_ctime_ns = job->ctime_ns;
    /* Set the initial enqueue time. Without a DELAY, job_enqueue soon overwrites this value, but it must
     * still be positive because 0 means that the job is never queued. */
    job->qtime_ms = (int64_t)((uint64_t)node_now_ms(node) + enqueue_after_s * 1000);
    if (job->qtime_ms <= 0)
        job->qtime_ms = node_now_ms(node);
    if (node_can_store_jobs(node)) {
        node_set_add(&job->holders, node->self->index);
        if (is_blocking)
            node_set_add(&job->nodes_confirmed, node->self->index);
    }
    return job;
}

static void reply_with_job_id(struct client *client, struct job *job)
{
    job_emit_event(job, ADDJOB_REPLIED);
    receipts_add(&client->receipts, job, ADDJOB_REPLY_SENT);
    reply_status_bytes(&client->out, job_id_bytes(&job->id));
}

static void add_job_nonblocking(struct client *client, struct job *job, size_t remote_count)
{
    if (!node_can_store_jobs(client->node)) {
        job_emit_event(job, ADDED_BY_CLIENT);
        reply_with_job_id(client, job);
        replication_send(job, remote_count, MSG_NOREPLY);
        replication_hand_off(job, &job->holders);
        job_emit_event(job, GONE_HANDED_OFF);
        job_free(job);
        return;
    }
    node_add_job(job, ADDED_BY_CLIENT);
    reply_with_job_id(client, job);
    job_enqueue_or_delay(job);
    if (remote_count > 0)
        replication_send(job, remote_count, MSG_NOREPLY);
}

/* Replies to a blocked ADDJOB when replication completes. `job` is NULL if the job was deleted first. */
static void reply_to_addjob(struct replication_waiter *waiter, struct job *job)
{
    struct client *client = container_of(waiter, struct client, replication_waiter);

    if (job != NULL)
        reply_with_job_id(client, job);
    else
        reply_error(&client->out,
                    "NOREPL job removed (expired?) before the requested replication level was achieved");
    client->job = NULL;
    client_unblock(client);
}

/* Deletes the job and its replicas when a blocked ADDJOB is canceled or times out. */
static void cancel_replication(struct client *client)
{
    assert(client->job->replication_waiter == &client->replication_waiter);
    client->job->replication_waiter = NULL;
    node_drop_job(client->job, GONE_REPL_TIMEOUT);
    client->job = NULL; /* cleared last because the event log needs it to identify the client */
}

static void retry_replication(struct client *client)
{
    int64_t now_ms = node_now_ms(client->node);

    assert(client->job->state == JOB_WAIT_REPL);
    if (now_ms - client->repl_sent_at_ms >= REPL_RETRY_MS && replication_send(client->job, 1, 0) > 0)
        client->repl_sent_at_ms = now_ms;
}

static void add_job_blocking(struct client *client, struct job *job, size_t remote_count, int64_t timeout_ms)
{
    static const struct wait_kind replication_wait = {
        "-NOREPL Timeout reached before replicating to the requested number of nodes\r\n", retry_replication,
        cancel_replication};

    assert(remote_count > 0 && client->job == NULL);
    client->replication_waiter.on_replicated = reply_to_addjob;
    client->job = job;
    job->replication_waiter = &client->replication_waiter;
    client->repl_sent_at_ms = node_now_ms(client->node);
    client_block(client, &replication_wait, command_deadline_ms(client, timeout_ms));
    node_add_job(job, ADDED_BY_CLIENT);
    replication_send(job, remote_count, 0);
}

void cmd_addjob(struct client *client, const struct bytes *argv, size_t argc)
{
    size_t size = membership_size(client->node);
    struct addjob add = {.repl = size < DEFAULT_REPLICAS ? (int64_t)size : DEFAULT_REPLICAS,
                         .ttl_s = DEFAULT_TTL_S,
                         .retry_s = -1};
    const char *error = parse_addjob_options(&add, argv, argc);
    struct job *job;
    size_t remote_count;

    if (error == NULL)
        error = command_parse_timeout(argv[3], &add.timeout_ms);
    if (add.retry_s == -1)
        add.retry_s = add.ttl_s < 20 ? 1 : add.ttl_s < 10 * RETRY_MAX_S ? add.ttl_s / 10 : RETRY_MAX_S;
    if (error != NULL || (error = validate_addjob(client, &add, argv[1])) != NULL) {
        reply_error(&client->out, "%s", error);
        return;
    }
    remote_count = count_required_replicas(client, &add);
    job = create_job(client, &add, argv[1], argv[2]);
    if (job->state == JOB_WAIT_REPL)
        add_job_blocking(client, job, remote_count, add.timeout_ms);
    else
        add_job_nonblocking(client, job, remote_count);
}
