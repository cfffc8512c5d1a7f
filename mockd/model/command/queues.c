/* SPDX-License-Identifier: MIT */
/* The QLEN, QPEEK, QSTAT and PAUSE commands (§5.8, §5.9). */
#include "mockd/base/reply.h"
#include "mockd/model/command/handlers.h"
#include "mockd/model/node/message.h"
#include "mockd/model/node/queue.h"

void cmd_qlen(struct client *client, const struct bytes *argv, size_t argc)
{
    const struct queue *queue = queue_find(client->node, argv[1]);

    reply_integer(&client->out, queue != NULL ? (int64_t)queue->jobs.count : 0);
}

/* Implements QPEEK. A negative count returns jobs from newest to oldest. */
void cmd_qpeek(struct client *client, const struct bytes *argv, size_t argc)
{
    const struct queue *queue = queue_find(client->node, argv[1]);
    uint64_t queue_len = queue != NULL ? queue->jobs.count : 0;
    uint64_t reply_count;
    int64_t count;

    if (!bytes_to_integer(argv[2], &count)) {
        reply_error(&client->out, ERROR_NOT_AN_INTEGER);
        return;
    }

    /* Negate after the cast, because INT64_MIN has no positive counterpart. */
    reply_count = count < 0 ? -(uint64_t)count : (uint64_t)count;
    if (reply_count > queue_len)
        reply_count = queue_len;

    reply_array(&client->out, reply_count);
    for (size_t i = 0; i < reply_count; i++) {
        size_t index = count < 0 ? queue_len - 1 - i : i;

        reply_job(&client->out, queue_get_job(queue, index), false);
    }
}

/* Implements QSTAT, which replies with the queue's statistics as name/value pairs, or nil if it does not
 * exist (§5.8). */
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
    reply_add_nonnegative_field(out, "age", now_s - queue->ctime_ms / 1000);
    reply_add_nonnegative_field(out, "idle", now_s - queue->atime_ms / 1000);
    reply_add_integer_field(out, "blocked", (int64_t)queue->waiting_count);
    reply_add_node_ids_field(out, "import-from", queue->node, &sources);
    reply_add_integer_field(out, "import-rate", federation_import_rate(queue));
    reply_add_integer_field(out, "jobs-in", (int64_t)queue->jobs_in);
    reply_add_integer_field(out, "jobs-out", (int64_t)queue->jobs_out);
    reply_add_text_field(out, "pause", queue_pause_state_name(queue->pause));
    reply_wrap_in_array(out, start);

    node_set_clear(&sources);
}

/* Parses "none", "in", "out" or "all" into a bitmask of enum queue_pause. Returns false for any other
 * word. */
static bool parse_pause_state(struct bytes word, unsigned *state)
{
    for (unsigned candidate = 0; candidate <= PAUSED_ALL; candidate++) {
        if (bytes_equal_text_nocase(word, queue_pause_state_name(candidate))) {
            *state = candidate;
            return true;
        }
    }
    return false;
}

/* Implements PAUSE and replies with the resulting state (§5.9). Options are cumulative: "in out" is
 * equivalent to "all", and "none" resets them. */
void cmd_pause(struct client *client, const struct bytes *argv, size_t argc)
{
    struct bytes name = argv[1];
    bool has_new_state = false;
    bool is_bcast = false;
    unsigned new_state = 0;
    unsigned state;

    for (size_t i = 2; i < argc; i++) {
        unsigned directions;

        if (bytes_equal_text_nocase(argv[i], "bcast")) {
            is_bcast = true;
        } else if (parse_pause_state(argv[i], &directions)) {
            new_state = directions == 0 ? 0 : new_state | directions;
            has_new_state = true;
        } else if (!bytes_equal_text_nocase(argv[i], "state")) { /* STATE only queries the queue */
            reply_error(&client->out, ERROR_SYNTAX);
            return;
        }
    }

    if (has_new_state)
        queue_pause(client->node, name, new_state, client->label);

    state = queue_get_pause_state(client->node, name);
    if (is_bcast)
        message_broadcast(client->node, message_new_for_queue(MSG_PAUSE, name, state));
    reply_status(&client->out, queue_pause_state_name(state));
}
