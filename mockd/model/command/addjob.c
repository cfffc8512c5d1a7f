/* SPDX-License-Identifier: MIT */
/* The ADDJOB command (§5.1). */
#include "mockd/base/reply.h"
#include "mockd/model/command/handlers.h"
#include "mockd/model/node/membership.h"
#include "mockd/model/node/message.h"
#include "mockd/model/node/replication.h"

#include <assert.h>

enum { DEFAULT_TTL_S = 86400, RETRY_MAX_S = 300, DEFAULT_REPLICAS = 3, REPL_RETRY_MS = 50 };

/* Positions of the arguments in "ADDJOB queue body timeout [options]". */
enum { ARG_QUEUE = 1, ARG_BODY, ARG_TIMEOUT, ARG_OPTIONS };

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

static const struct option *find_option(struct bytes name)
{
    for (size_t i = 0; i < ARRAY_LEN(options); i++) {
        if (bytes_equal_text_nocase(name, options[i].name))
            return &options[i];
    }
    return NULL;
}

/* Stores ADDJOB's options in `add`. Returns NULL on success, or the error reply for the first invalid one. */
static const char *parse_addjob_options(struct addjob *add, const struct bytes *argv, size_t argc)
{
    for (size_t i = ARG_OPTIONS; i < argc; i++) {
        const struct option *option = find_option(argv[i]);
        int64_t value;

        /* ASYNC is the only option without a value. */
        if (option == NULL && bytes_equal_text_nocase(argv[i], "async")) {
            add->is_async = true;
            continue;
        }
        if (option == NULL || i + 1 == argc)
            return ERROR_SYNTAX;

        i++;
        if (!bytes_to_integer(argv[i], &value) || value < option->min || value > option->max)
            return option->error;
        memcpy((char *)add + option->offset, &value, sizeof(value));
    }
    return NULL;
}

/* Parses an ADDJOB request into `add`, applying the defaults (§5.1). Returns NULL or an error reply. */
static const char *parse_addjob(const struct node *node, struct addjob *add, const struct bytes *argv,
                                size_t argc)
{
    size_t cluster_size = membership_size(node);
    const char *error;

    *add = (struct addjob){.repl = DEFAULT_REPLICAS, .ttl_s = DEFAULT_TTL_S, .retry_s = -1};
    if (cluster_size < DEFAULT_REPLICAS)
        add->repl = (int64_t)cluster_size;

    error = parse_addjob_options(add, argv, argc);
    if (error != NULL)
        return error;

    /* If RETRY was not specified, it defaults to a tenth of the TTL. */
    if (add->retry_s == -1) {
        add->retry_s = add->ttl_s / 10;
        if (add->retry_s < 1)
            add->retry_s = 1;
        if (add->retry_s > RETRY_MAX_S)
            add->retry_s = RETRY_MAX_S;
    }

    /* As in Disque, an invalid option is reported before an invalid timeout. */
    return command_parse_timeout(argv[ARG_TIMEOUT], &add->timeout_ms);
}

/* Returns the number of other nodes that must receive the job. */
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
    size_t needed = count_required_replicas(client, add);
    size_t reachable = client->node->reachable_count;

    if (add->repl > 1 && add->retry_s == 0)
        return "ERR With RETRY set to 0 please explicitly set  REPLICATE to 1 (at-most-once delivery)";
    if (add->delay_s >= add->ttl_s)
        return "ERR The specified DELAY is greater than TTL. Job refused since would never be delivered";

    /* If a local replica would have made up the shortfall, explain why there is none. */
    if (needed == reachable + 1 && !node_can_store_jobs(client->node)) {
        if (client->node->self->is_leaving)
            return NO_LOCAL_REPLICA "I'm leaving the cluster";
        return NO_LOCAL_REPLICA "I'm out of memory";
    }
    if (needed > reachable)
        return TOO_FEW_NODES;

    if (queue != NULL && add->maxlen > 0 && queue->jobs.count >= (uint64_t)add->maxlen)
        return "MAXLEN Queue is already longer than the specified MAXLEN count";
    if (queue != NULL && queue_is_paused(queue, PAUSED_IN))
        return "PAUSED Queue paused in input, try later";
    return NULL;
}

/* Unlike Disque's, our IDs are predictable, so a client may already have acknowledged the next one. */
static struct job_id generate_unused_id(struct node *node, int64_t ttl_s, bool is_at_most_once)
{
    struct job_id id;

    do {
        id = job_id_new(&node->job_id_rng, &node->self->id, ttl_s, is_at_most_once);
    } while (node_find_job(node, &id) != NULL);
    return id;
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
    struct job_id id = generate_unused_id(node, add->ttl_s, is_at_most_once);
    struct job *job = job_new(node, &id, is_blocking ? JOB_WAIT_REPL : JOB_ACTIVE, queue, body);

    assert(add->repl > 0 && add->ttl_s > add->delay_s && add->retry_s >= 0);
    job->repl = (uint16_t)add->repl;
    job->etime_s = (uint32_t)node_now_s(node) + (uint32_t)add->ttl_s;
    job->retry_s = retry_s;
    job->delay_s = (uint32_t)add->delay_s;

    /* Queues are sorted by creation time, so keep it strictly increasing within a millisecond. */
    job->ctime_ns = node_now_ms(node) * 1000000;
    if (job->ctime_ns <= node->last_ctime_ns)
        job->ctime_ns = node->last_ctime_ns + 1;
    node->last_ctime_ns = job->ctime_ns;

    /* Set the initial enqueue time. Without a DELAY, job_enqueue soon overwrites this value, but it must
     * still be positive because 0 means that the job is never queued. */
    job->qtime_ms = (int64_t)((uint64_t)node_cached_time_ms(node) + enqueue_after_s * 1000);
    if (job->qtime_ms <= 0)
        job->qtime_ms = node_now_ms(node);
    if (add->delay_s > 0 && node_cached_time_ms(node) < node_now_ms(node))
        log_warning(node->log, node->name, .word = "DELAY",
                    .text =
                        "a DELAY was set to end early, as it does on a node without jobs: allow for 100 ms");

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

/* Replies with the job's ID at once and sends it to `remote_count` other nodes without waiting for their
 * confirmations. Takes ownership of the job. */
static void add_job_nonblocking(struct client *client, struct job *job, size_t remote_count)
{
    /* A node that cannot keep a replica never registers the job, and asks one of the holders to queue it. */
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

static void forget_stranded_job(struct replication_waiter *waiter)
{
    container_of(waiter, struct client, replication_waiter)->job = NULL;
}

/* Ends a blocked ADDJOB that is canceled or times out. Deletes the job and its replicas, unless the job has
 * already been queued or acknowledged (S-30). */
static void cancel_replication(struct client *client)
{
    struct job *job = client->job;

    if (job == NULL)
        return;

    if (job->state == JOB_WAIT_REPL) {
        assert(job->replication_waiter == &client->replication_waiter);
        job->replication_waiter = NULL;
        node_drop_job(job, GONE_REPL_TIMEOUT);
    } else {
        job_emit_event(job, REPLICATION_ABORTED);
        job_release_stranded_waiter(&client->replication_waiter);
    }
    client->job = NULL; /* cleared last because the event log needs it to identify the client */
}

/* Resends the job of a blocked ADDJOB and adds one more holder, if REPL_RETRY_MS have passed since the last
 * one was added (§5.1). */
static void retry_replication(struct client *client)
{
    int64_t now_ms = node_now_ms(client->node);
    size_t added;

    /* Disque would also resend an acknowledged job, but its next SETACK cancels those replicas. */
    if (client->job == NULL || client->job->state == JOB_ACKED)
        return;
    if (now_ms - client->repl_sent_at_ms < REPL_RETRY_MS)
        return;

    added = replication_send(client->job, 1, 0);
    if (added > 0)
        client->repl_sent_at_ms = now_ms;
}

/* Sends the job to `remote_count` other nodes and blocks the client until they confirm it or the timeout
 * expires. Takes ownership of the job. */
static void add_job_blocking(struct client *client, struct job *job, size_t remote_count, int64_t timeout_ms)
{
    static const struct wait_kind replication_wait = {
        .timeout_reply = "-NOREPL Timeout reached before replicating to the requested number of nodes\r\n",
        .retry = retry_replication,
        .cancel = cancel_replication,
    };

    assert(remote_count > 0 && client->job == NULL);
    client->replication_waiter.on_replicated = reply_to_addjob;
    client->replication_waiter.on_stranded_job_gone = forget_stranded_job;
    client->job = job;
    job->replication_waiter = &client->replication_waiter;
    client->repl_sent_at_ms = node_now_ms(client->node);
    client_block(client, &replication_wait, command_deadline_ms(client, timeout_ms));

    node_add_job(job, ADDED_BY_CLIENT);
    replication_send(job, remote_count, 0);
}

/* Implements ADDJOB. The client blocks if other nodes must confirm the job, unless it specified ASYNC. */
void cmd_addjob(struct client *client, const struct bytes *argv, size_t argc)
{
    struct addjob add;
    const char *error = parse_addjob(client->node, &add, argv, argc);
    struct job *job;
    size_t remote_count;

    if (error == NULL)
        error = validate_addjob(client, &add, argv[ARG_QUEUE]);
    if (error != NULL) {
        reply_error(&client->out, "%s", error);
        return;
    }

    remote_count = count_required_replicas(client, &add);
    job = create_job(client, &add, argv[ARG_QUEUE], argv[ARG_BODY]);
    if (job->state == JOB_WAIT_REPL)
        add_job_blocking(client, job, remote_count, add.timeout_ms);
    else
        add_job_nonblocking(client, job, remote_count);
}
