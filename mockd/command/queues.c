/* SPDX-License-Identifier: MIT */
/* The QLEN, QPEEK, QSTAT and PAUSE commands (§5.8, §5.9). */
#include "mockd/base/reply.h"
#include "mockd/command/handlers.h"
#include "mockd/node/message.h"
#include "mockd/node/queue.h"

void cmd_qlen(struct client *client, const struct bytes *argv, size_t argc)
{
    const struct queue *queue = queue_find(client->node, argv[1]);

    reply_integer(&client->out, queue != NULL ? (int64_t)queue->jobs.count : 0);
}

/* Implements QPEEK. A negative count returns jobs from newest to oldest. */
void cmd_qpeek(struct client *client, const struct bytes *argv, size_t argc)
{
    const struct queue *queue = queue_find(client->node, argv[1]);
    uint64_t queue_len = queue != NULL ? queue->jobs.count : 0, reply_count;
    int64_t count;

    if (!bytes_to_integer(argv[2], &count)) {
        reply_error(&client->out, ERROR_NOT_AN_INTEGER);
        return;
    }
    reply_count = count < 0 ? -(uint64_t)count : (uint64_t)count;
    reply_count = reply_count < queue_len ? reply_count : queue_len;
    reply_array(&client->out, reply_count);
    for (size_t i = 0; i < reply_count; i++)
        reply_job(&client->out, queue_get_job(queue, count < 0 ? queue_len - 1 - i : i), false);
}

void cmd_qstat(struct client *client, const struct bytes *argv, size_t argc)
{
    const struct queue *queue = queue_find(client->node, argv[1]);
    int64_t now_s = node_now_s(client->node);
    struct buffer *out = &client->out;
    size_t start = out->size;
    struct node_set sources = {0};

    if (queue == NULL) {
        reply_nil_array(out);
        return;
    }
    for (size_t i = 0; i < queue->imports.source_count; i++)
        node_set_add(&sources, queue->imports.sources[i].index);
    reply_add_bytes_field(out, "name", queue_name(queue));
    reply_add_integer_field(out, "len", (int64_t)queue->jobs.count);
    reply_add_integer_field(out, "age", now_s - queue->ctime_ms / 1000);
    reply_add_integer_field(out, "idle", now_s - queue->atime_ms / 1000);
    reply_add_integer_field(out, "blocked", (int64_t)queue->waiting_count);
    reply_add_node_ids_field(out, "import-from", queue->node, &sources);
    node_set_clear(&sources);
    reply_add_integer_field(out, "import-rate", federation_import_rate(queue));
    reply_add_integer_field(out, "jobs-in", (int64_t)queue->jobs_in);
    reply_add_integer_field(out, "jobs-out", (int64_t)queue->jobs_out);
    reply_add_text_field(out, "pause", queue_pause_state_name(queue->pause));
    reply_wrap_in_array(out, start);
}

/* Implements PAUSE. Options are cumulative: "in out" is equivalent to "all", and "none" resets them. */
void cmd_pause(struct client *client, const struct bytes *argv, size_t argc)
{
    bool has_state = false, is_bcast = false;
    unsigned state = 0;

    for (size_t i = 2; i < argc; i++) {
        unsigned flags = 0;

        is_bcast |= bytes_equal_text_nocase(argv[i], "bcast");
        if (bytes_equal_text_nocase(argv[i], "bcast") || bytes_equal_text_nocase(argv[i], "state"))
            continue;
        while (flags <= PAUSED_ALL && !bytes_equal_text_nocase(argv[i], queue_pause_state_name(flags)))
            flags++;
        if (flags > PAUSED_ALL) {
            reply_error(&client->out, ERROR_SYNTAX);
            return;
        }
        state = flags == 0 ? 0 : state | flags;
        has_state = true;
    }
    if (has_state)
        queue_pause(client->node, argv[1], state);
    state = queue_get_pause_state(client->node, argv[1]);
    if (is_bcast)
        message_broadcast(client->node, message_new_for_queue(MSG_PAUSE, argv[1], state));
    reply_status(&client->out, queue_pause_state_name(state));
}
