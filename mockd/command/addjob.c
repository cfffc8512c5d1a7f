/* SPDX-License-Identifier: MIT */
/* ADDJOB (§5.1). */
#include "mockd/base/reply.h"
#include "mockd/command/handlers.h"
#include "mockd/node/membership.h"
#include "mockd/node/message.h"
#include "mockd/node/replication.h"

#include <assert.h>

enum { DEFAULT_TTL_S = 86400, RETRY_MAX_S = 300, DEFAULT_COPIES = 3, ASK_GAP_MS = 50 };

struct addjob {
    int64_t repl;
    int64_t ttl_s;
    int64_t retry_s; /* -1: not given */
    int64_t delay_s;
    int64_t maxlen; /* 0: none */
    bool is_async;
    int64_t timeout_ms;
};

static const struct option {
    const char *word;
    size_t offset; /* the offset of an int64_t, which is set to the number that follows */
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

const char *addjob_option_name(size_t index)
{
    return index < ARRAY_LEN(options) ? options[index].word : NULL;
}

/* Returns the error of the first invalid option, or NULL. */
static const char *read_addjob_options(struct addjob *add, const struct bytes *argv, size_t argc)
{
    for (size_t i = 4; i < argc; i++) {
        const struct option *option = options, *end = options + ARRAY_LEN(options);
        int64_t value;

        while (option < end && !bytes_is_word(argv[i], option->word))
            option++;
        if (option < end && i + 1 < argc) {
            if (!bytes_to_integer(argv[++i], &value) || value < option->min || value > option->max)
                return option->error;
            *(int64_t *)(void *)((char *)add + option->offset) = value;
        } else if (bytes_is_word(argv[i], "async")) {
            add->is_async = true;
        } else {
            return ERROR_SYNTAX;
        }
    }
    return NULL;
}

static size_t others_needed(const struct client *client, const struct addjob *add)
{
    return (size_t)add->repl - (node_keeps_new_jobs(client->node) ? 1 : 0);
}

#define TOO_FEW_NODES "NOREPL Not enough reachable nodes for the requested replication level"
#define NO_COPY_HERE                                                                                         \
    TOO_FEW_NODES ", since I'm unable to hold a copy of the message for the following reason: "

/* Returns why the job is refused, or NULL. */
static const char *why_refused(const struct client *client, const struct addjob *add, struct bytes name)
{
    const struct queue *queue = queue_find(client->node, name);
    size_t needed = others_needed(client, add), reachable = client->node->reachable_count;

    if (add->repl > 1 && add->retry_s == 0)
        return "ERR With RETRY set to 0 please explicitly set  REPLICATE to 1 (at-most-once delivery)";
    if (add->delay_s >= add->ttl_s)
        return "ERR The specified DELAY is greater than TTL. Job refused since would never be delivered";
    if (needed == reachable + 1 && !node_keeps_new_jobs(client->node))
        return client->node->self->is_leaving ? NO_COPY_HERE "I'm leaving the cluster"
                                              : NO_COPY_HERE "I'm out of memory";
    if (needed > reachable)
        return TOO_FEW_NODES;
    if (queue != NULL && add->maxlen > 0 && queue->jobs.count >= (uint64_t)add->maxlen)
        return "MAXLEN Queue is already longer than the specified MAXLEN count";
    if (queue != NULL && queue_is_paused(queue, PAUSED_IN))
        return "PAUSED Queue paused in input, try later";
    return NULL;
}

/* Values above 32 bits wrap around (S-04). */
static struct job *make_job(struct client *client, const struct addjob *add, struct bytes queue,
                            struct bytes body)
{
    struct node *node = client->node;
    bool waits = others_needed(client, add) > 0 && !add->is_async;
    uint32_t retry_s = (uint32_t)add->retry_s;
    uint64_t span_s = (uint64_t)(add->delay_s > 0 ? add->delay_s : add->retry_s);
    /* Disque makes the ID from a signed retry time: 2^31 s or more count as 0. */
    bool id_says_once = (int32_t)retry_s <= 0;
    struct job_id id = job_id_new(&node->ids, &node->self->id, add->ttl_s, id_says_once);
    struct job *job = job_new(node, &id, waits ? JOB_WAIT_REPL : JOB_ACTIVE, queue, body);

    assert(add->repl > 0 && add->ttl_s > add->delay_s && add->retry_s >= 0);
    job->repl = (uint16_t)add->repl;
    job->etime_s = (uint32_t)node_now_s(node) + (uint32_t)add->ttl_s;
    job->retry_s = retry_s;
    job->delay_s = (uint32_t)add->delay_s;
    job->ctime_ns = node_now_ms(node) * 1000000;
    if (job->ctime_ns <= node->last_ctime_ns)
        job->ctime_ns = node->last_ctime_ns + 1; /* it sorts after the previous job */
    node->last_ctime_ns = job->ctime_ns;
    /* When it is queued, if it has a DELAY. Else job_enqueue soon replaces this time; but 0 would mean that
     * it is never queued. */
    job->qtime_ms = (int64_t)((uint64_t)node_now_ms(node) + span_s * 1000);
    if (job->qtime_ms <= 0)
        job->qtime_ms = node_now_ms(node);
    if (node_keeps_new_jobs(node)) {
        node_set_add(&job->holders, node->self->index);
        if (waits)
            node_set_add(&job->nodes_confirmed, node->self->index);
    }
    return job;
}

static void reply_id(struct client *client, const struct job *job)
{
    job_event(job, ADDJOB_REPLIED);
    reply_status_bytes(&client->out, job_id_bytes(&job->id));
}

static void add_at_once(struct client *client, struct job *job, size_t others)
{
    if (!node_keeps_new_jobs(client->node)) {
        job_event(job, ADDED_BY_CLIENT);
        reply_id(client, job);
        replication_send(job, others, MSG_NOREPLY);
        replication_hand_off(job, &job->holders);
        job_free(job);
        return;
    }
    node_add_job(job, ADDED_BY_CLIENT);
    reply_id(client, job);
    job_start(job);
    if (others > 0)
        replication_send(job, others, MSG_NOREPLY);
}

/* Called by replication_complete: enough nodes have a copy. Or by node_drop_job, without a job: it is gone.
 */
static void reply_to_addjob(struct replication_waiter *waiter, struct job *job)
{
    struct client *client = container_of(waiter, struct client, replication_waiter);

    if (job != NULL)
        reply_id(client, job);
    else
        reply_error(&client->out,
                    "NOREPL job removed (expired?) before the requested replication level was achieved");
    client->job = NULL;
    client_unblock(client);
}

/* The client has gone or timed out: deletes the job and its copies. */
static void stop_waiting_for_copies(struct client *client)
{
    assert(client->job->replication_waiter == &client->replication_waiter);
    client->job->replication_waiter = NULL;
    node_drop_job(client->job, GONE_UNCOPIED);
    client->job = NULL; /* not before: the event log names the client that waited for this job */
}

static void ask_again_for_copies(struct client *client)
{
    int64_t now_ms = node_now_ms(client->node);

    assert(client->job->state == JOB_WAIT_REPL);
    if (now_ms - client->asked_at_ms >= ASK_GAP_MS && replication_send(client->job, 1, 0) > 0) {
        client->asked_at_ms = now_ms;
    }
}

static void add_and_wait(struct client *client, struct job *job, size_t others, int64_t timeout_ms)
{
    static const struct wait_kind waits_for_copies = {
        "-NOREPL Timeout reached before replicating to the requested number of nodes\r\n",
        ask_again_for_copies, stop_waiting_for_copies};

    assert(others > 0 && client->job == NULL);
    client->replication_waiter.on_replicated = reply_to_addjob;
    client->job = job;
    job->replication_waiter = &client->replication_waiter;
    client->asked_at_ms = node_now_ms(client->node);
    client_block(client, &waits_for_copies, command_deadline_ms(client, timeout_ms));
    node_add_job(job, ADDED_BY_CLIENT);
    replication_send(job, others, 0);
}

void cmd_addjob(struct client *client, const struct bytes *argv, size_t argc)
{
    size_t size = membership_size(client->node);
    struct addjob add = {.repl = size < DEFAULT_COPIES ? (int64_t)size : DEFAULT_COPIES,
                         .ttl_s = DEFAULT_TTL_S,
                         .retry_s = -1};
    const char *error = read_addjob_options(&add, argv, argc);
    struct job *job;
    size_t others;

    if (error == NULL)
        error = command_read_timeout(argv[3], &add.timeout_ms);
    if (add.retry_s == -1)
        add.retry_s = add.ttl_s < 20 ? 1 : add.ttl_s < 10 * RETRY_MAX_S ? add.ttl_s / 10 : RETRY_MAX_S;
    if (error != NULL || (error = why_refused(client, &add, argv[1])) != NULL) {
        reply_error(&client->out, "%s", error);
        return;
    }
    others = others_needed(client, &add);
    job = make_job(client, &add, argv[1], argv[2]);
    if (job->state == JOB_WAIT_REPL)
        add_and_wait(client, job, others, add.timeout_ms);
    else
        add_at_once(client, job, others);
}
