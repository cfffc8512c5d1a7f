/* SPDX-License-Identifier: MIT */
/* The GETJOB command (§5.2). */
#include "mockd/model/command/getjob.h"

#include "mockd/base/reply.h"
#include "mockd/model/command/handlers.h"
#include "mockd/model/node/queue.h"

#include <assert.h>

enum { FETCH_INTERCEPTED = -1 };

const char *getjob_parse(struct getjob *get, const struct bytes *argv, size_t argc)
{
    *get = (struct getjob){.count = 1};

    /* The last argument must be a queue name, so it is never parsed as an option. */
    for (size_t i = 1; i + 1 < argc; i++) {
        struct bytes option = argv[i];

        if (bytes_equal_text_nocase(option, "from")) {
            get->queues = argv + i + 1;
            get->queue_count = argc - i - 1;
            return NULL;
        }

        if (bytes_equal_text_nocase(option, "nohang")) {
            get->is_nohang = true;
        } else if (bytes_equal_text_nocase(option, "withcounters")) {
            get->with_counters = true;
        } else if (bytes_equal_text_nocase(option, "timeout")) {
            const char *error = command_parse_timeout(argv[++i], &get->timeout_ms);

            if (error != NULL)
                return error;
        } else if (bytes_equal_text_nocase(option, "count")) {
            struct bytes value = argv[++i];

            if (!bytes_to_integer(value, &get->count) || get->count <= 0)
                return "ERR COUNT must be a number greater than zero";
        } else {
            return ERROR_SYNTAX;
        }
    }
    return ERROR_SYNTAX; /* FROM or the queue name is missing */
}

static void deliver_job(struct client *client, struct job *job, bool with_counters)
{
    assert((job->flags & JOB_DELIVERED) != 0 && job->state == JOB_ACTIVE);
    job_emit_event(job, DELIVERED_TO_CLIENT);
    receipts_add(&client->receipts, job, GETJOB_REPLY_SENT);
    client_claim_job(client, job);
    reply_job(&client->out, job, with_counters);
}

/* Fetches jobs from the queues in round-robin order until COUNT is reached or all queues are empty (S-14).
 * Returns the number of jobs appended to the reply, or FETCH_INTERCEPTED if a fault ended the request. */
static int64_t fetch_jobs(struct client *client, const struct getjob *get)
{
    int64_t fetched = 0;

    while (fetched < get->count) {
        int64_t fetched_before_pass = fetched;

        for (size_t i = 0; i < get->queue_count && fetched < get->count; i++) {
            struct queue *queue = queue_find_or_create(client->node, get->queues[i]);
            struct job *job;

            if (!queue_can_fetch(queue)) {
                federation_request_jobs(queue, NEED_WAITING);
                continue;
            }
            if (fetched == 0 && !client->on_job_found(client, get->queues[i]))
                return FETCH_INTERCEPTED;

            job = queue_fetch(queue);
            if (queue->jobs.count == 0)
                federation_request_jobs(queue, NEED_REACHED_ZERO);
            deliver_job(client, job, get->with_counters);
            fetched++;
        }

        if (fetched == fetched_before_pass)
            break;
    }
    return fetched;
}

static void on_queue_ready(struct waiter *waiter, const struct queue *queue)
{
    struct client *client = container_of(waiter, struct client, job_waiter);

    if (!client->on_job_found(client, queue_name(queue)))
        client_cancel_wait(client);
}

/* Completes a blocked GETJOB by delivering `job`. Replies nil if `job` is NULL (see queues_drop_all). */
static void reply_with_job(struct waiter *waiter, struct job *job)
{
    struct client *client = container_of(waiter, struct client, job_waiter);

    if (job != NULL) {
        reply_array(&client->out, 1);
        deliver_job(client, job, client->with_counters);
    } else {
        reply_nil_array(&client->out);
    }
    client_unblock(client);
}

static void cancel_getjob(struct client *client)
{
    waiter_unblock(&client->job_waiter);
}

static void retry_getjob(struct client *client)
{
    for (size_t i = 0; i < client->job_waiter.wait_count; i++)
        federation_request_jobs(client->job_waiter.waits[i].queue, NEED_WAITING);
}

static int64_t get_quiet_until_ms(const struct client *client)
{
    int64_t until_ms = INT64_MAX;

    for (size_t i = 0; i < client->job_waiter.wait_count; i++) {
        int64_t queue_ms = federation_get_quiet_until_ms(client->job_waiter.waits[i].queue);

        if (queue_ms < until_ms)
            until_ms = queue_ms;
    }
    return until_ms;
}

/* Implements GETJOB. If no job is available, the client blocks unless it specified NOHANG or the node is
 * leaving. */
void cmd_getjob(struct client *client, const struct bytes *argv, size_t argc)
{
    static const struct wait_kind getjob_wait = {
        .timeout_reply = "*-1\r\n", /* nil array */
        .retry = retry_getjob,
        .get_quiet_until_ms = get_quiet_until_ms,
        .cancel = cancel_getjob,
    };
    struct getjob get;
    const char *error = getjob_parse(&get, argv, argc);
    size_t start = client->out.size;
    int64_t fetched;

    if (error != NULL) {
        reply_error(&client->out, "%s", error);
        return;
    }

    fetched = fetch_jobs(client, &get);
    if (fetched == FETCH_INTERCEPTED)
        return;
    if (fetched > 0) {
        /* The jobs are already in the output, because their number was not known in advance. */
        reply_insert_array_header(&client->out, start, (size_t)fetched);
        return;
    }

    client_emit_worker_event(client, WORKER_FOUND_NO_JOB, NULL);
    if (get.is_nohang) {
        reply_nil_array(&client->out);
    } else if (client->node->self->is_leaving) {
        reply_error(&client->out, ERROR_LEAVING);
    } else {
        client->with_counters = get.with_counters;
        client->job_waiter.label = client->label;
        client->job_waiter.on_ready = on_queue_ready;
        client->job_waiter.on_job = reply_with_job;
        waiter_block(&client->job_waiter, client->node, get.queues, get.queue_count);
        client_block(client, &getjob_wait, command_deadline_ms(client, get.timeout_ms));
    }
}
