/* SPDX-License-Identifier: MIT */
#include "mockd/real/engine/replies.h"

#include "mockd/base/reply.h"
#include "mockd/real/engine/mirror.h"
#include "mockd/real/engine/peers.h"

/* A reply, with the request if it was answered at once. */
struct answer {
    struct real_node *real;
    struct client *client;
    const struct bytes *argv;
    size_t argc; /* 0 if the client was blocked */
    struct bytes reply;
    bool is_error;
};

static bool has_subcommand(const struct answer *answer, const char *name)
{
    return answer->argc > 1 && bytes_equal_text_nocase(answer->argv[1], name);
}

/* ---- Jobs ---- */

/* Disque has replied with the ID of a job that it neither kept nor could send to any node. */
static struct job *add_vanished_job(const struct answer *answer, const struct job_id *id)
{
    enum { ARG_QUEUE = 1, ARG_BODY };
    struct job *job =
        job_new(answer->real->node, id, JOB_ACTIVE, answer->argv[ARG_QUEUE], answer->argv[ARG_BODY]);

    job->retry_s = job_id_is_at_least_once(id) ? 1 : 0; /* only the difference matters to the ledger */
    mirror_add_handed_off_job(answer->real, job);
    return job;
}

static void note_failed_addjob(const struct answer *answer)
{
    struct client *client = answer->client;
    bool has_timed_out = bytes_has_prefix(answer->reply, "-NOREPL Timeout");

    /* After any other error, there is no job, or it is removed for a reason of its own. */
    if (client->job == NULL || (!has_timed_out && !bytes_has_prefix(answer->reply, "-LEAVING")))
        return;

    log_begin_cause(client->node->log, client->label, has_timed_out ? "timeout" : "leaving", 0);
    mirror_drop_job(client->job, GONE_REPL_TIMEOUT);
    log_end_cause(client->node->log);
}

static void note_addjob(const struct answer *answer)
{
    struct client *client = answer->client;
    struct bytes text = answer->reply;
    struct job_id id;

    if (answer->is_error) {
        note_failed_addjob(answer);
        return;
    }
    if (!job_id_find_next(&text, &id))
        return;

    struct job *job = mirror_find_job(answer->real, &id);

    if (job == NULL)
        job = add_vanished_job(answer, &id);
    job_emit_event(job, ADDJOB_REPLIED);
    receipts_add(&client->receipts, job, ADDJOB_REPLY_SENT);

    /* Disque 1.0-rc1 can reply without ever finishing the replication. */
    if (job->state == JOB_WAIT_REPL) {
        job->replication_waiter = NULL;
        client->job = NULL;
    }
}

static void deliver_job(struct client *client, struct bytes id)
{
    struct job *job = map_get(&client->node->jobs, id);

    log_begin_cause(client->node->log, client->label, "GETJOB", 0);
    mirror_fetch_job(job);
    log_end_cause(client->node->log);

    job_emit_event(job, DELIVERED_TO_CLIENT);
    receipts_add(&client->receipts, job, GETJOB_REPLY_SENT);
    client_claim_job(client, job);
}

static void note_getjob(const struct answer *answer)
{
    enum { ID_FIELD = 1 };
    struct bytes rest = answer->reply;
    struct token jobs = {0};

    token_parse(&rest, &jobs);

    bool has_found_nothing = answer->is_error ? bytes_has_prefix(answer->reply, "-LEAVING") : jobs.number < 0;

    if (has_found_nothing && !client_is_blocked(answer->client))
        client_emit_worker_event(answer->client, WORKER_FOUND_NO_JOB, NULL);

    for (int64_t i = 0; !answer->is_error && i < jobs.number; i++) {
        struct token fields = {0};

        token_parse(&rest, &fields);
        for (int64_t field = 0; field < fields.number; field++) {
            struct token value = {0};

            token_parse(&rest, &value);
            if (field == ID_FIELD)
                deliver_job(answer->client, value.text);
        }
    }
}

static void note_working(const struct answer *answer)
{
    struct job *job = answer->is_error ? NULL : map_get(&answer->client->node->jobs, answer->argv[1]);

    if (job == NULL)
        return;
    client_claim_job(answer->client, job);
    client_emit_worker_event(answer->client, WORKER_SENT_WORKING, &job->id);
}

/* ---- Settings ---- */

static void note_auth(const struct answer *answer)
{
    if (!answer->is_error || bytes_has_prefix(answer->reply, "-ERR invalid password"))
        answer->client->is_authenticated = !answer->is_error;
}

static void note_client(const struct answer *answer)
{
    enum { ARG_NAME = 2 };

    if (answer->is_error || !has_subcommand(answer, "setname"))
        return;
    answer->client->name.size = 0;
    buffer_add_bytes(&answer->client->name, answer->argv[ARG_NAME]);
    log_names_set(answer->client->node->log, &answer->client->naming, answer->client->label,
                  answer->argv[ARG_NAME]);
}

static void note_monitor(const struct answer *answer)
{
    if (answer->is_error)
        return;
    answer->client->is_monitor = true;
    answer->client->node->monitor_count++;
}

static void note_config(const struct answer *answer)
{
    enum { ARG_NAME = 2, ARG_VALUE };
    struct node *node = answer->client->node;

    if (answer->is_error)
        return;
    if (has_subcommand(answer, "set"))
        config_set(&node->config, answer->argv[ARG_NAME], answer->argv[ARG_VALUE]);
    else if (has_subcommand(answer, "rewrite"))
        config_merge(&node->disk->settings, &node->config);
}

static void note_bgrewriteaof(const struct answer *answer)
{
    if (!answer->is_error && answer->client->node->aof.state == AOF_OFF)
        mirror_note_jobs_in_file(answer->client->node);
}

/* ---- Dispatch ---- */

static const struct {
    const char *command;
    void (*note)(const struct answer *answer);
} handlers[] = {
    {"addjob", note_addjob},   {"getjob", note_getjob},
    {"working", note_working}, {"auth", note_auth},
    {"monitor", note_monitor}, {"config", note_config},
    {"client", note_client},   {"bgrewriteaof", note_bgrewriteaof},
};

void replies_forward(struct real_node *real, struct client *client, struct bytes reply)
{
    const char *name = client->command != NULL ? client->command->name : "";
    struct answer answer = {.real = real, .client = client, .reply = reply, .is_error = reply.data[0] == '-'};

    if (client == real->cause.client) {
        answer.argv = real->cause.argv;
        answer.argc = real->cause.argc;
    }

    for (size_t i = 0; i < ARRAY_LEN(handlers); i++) {
        if (strcmp(name, handlers[i].command) == 0)
            handlers[i].note(&answer);
    }
    if (client->command != NULL && client->command->job_fn != NULL && !answer.is_error)
        client_emit_worker_event(client, WORKER_FINISHED_JOB, NULL);

    if (!answer.is_error && strcmp(name, "hello") == 0)
        peers_translate_hello(real->node, reply, &client->out);
    else if (!answer.is_error && strcmp(name, "cluster") == 0 && has_subcommand(&answer, "nodes"))
        peers_translate_cluster_nodes(real->node, reply, &client->out);
    else
        buffer_add_bytes(&client->out, reply);
}
