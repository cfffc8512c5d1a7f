/* SPDX-License-Identifier: MIT */
#include "mockd/harness/report/save_filter.h"

#include "mockd/base/reply.h"
#include "mockd/model/command/command.h"

#include <stdlib.h>

bool save_is_command(const struct recorded_event *request, const char *name, const char *subcommand)
{
    if (!bytes_equal_text_nocase(request->words[0], name))
        return false;
    if (subcommand == NULL)
        return true;
    return request->word_count > 1 && bytes_equal_text_nocase(request->words[1], subcommand);
}

bool save_is_result(const struct recorded_event *event)
{
    return event->kind == RECORDED_REPLY || event->kind == RECORDED_END;
}

/* ---- Events that a replay does not need ---- */

/* Returns true for setup commands that client libraries send automatically and whose errors they ignore. */
static bool is_library_setup_command(const struct recorded_event *request)
{
    return save_is_command(request, "client", "setinfo") ||
           save_is_command(request, "client", "maint_notifications");
}

/* Omits the event if it is a setup command or its reply. A command that follows an unanswered request is
 * kept, because the next reply is not its own. So is one that a fault matched, because the replayed fault
 * would otherwise count or hit another request in its place. */
static void omit_setup_command(struct recorded_event *event)
{
    struct recorded_conn *conn = event->conn;

    if (event->kind == RECORDED_REQUEST) {
        if (is_library_setup_command(event) && !event->is_matched && conn->replies_to_keep == 0) {
            event->is_omitted = true;
            conn->replies_to_omit++;
        } else {
            conn->replies_to_keep++;
        }
    } else if (event->kind == RECORDED_REPLY) {
        if (conn->replies_to_omit > 0) {
            event->is_omitted = true;
            conn->replies_to_omit--;
        } else if (conn->replies_to_keep > 0) {
            conn->replies_to_keep--;
        }
    }
}

/* Restores the RECORDED_OPEN of each connection that a replay would otherwise open after a newer one to the
 * same node. The order matters because a node checks its blocked clients from newest to oldest. */
static void keep_connection_order(struct recording *recording)
{
    /* The scan runs backward, so the last event has position -1, and 0 means never. For each node, this is
     * the earliest position at which the replay opens a connection that is newer than the current one. */
    int64_t *newer_opens_at = xcalloc((size_t)recording->options.nodes, sizeof(*newer_opens_at));
    int64_t position = 0;

    LIST_FOR_EACH (struct recorded_conn, conn, &recording->conns, in_list)
        conn->first_request_at = 0;

    LIST_FOR_EACH_REVERSE (struct recorded_event, event, &recording->events, in_list) {
        struct recorded_conn *conn = event->conn;

        position--;
        if (event->kind == RECORDED_REQUEST && !event->is_omitted)
            conn->first_request_at = position;
        if (event->kind != RECORDED_OPEN || conn->first_request_at == 0)
            continue;

        /* If the event is omitted, the replay connects only when it sends the first request. */
        if (conn->first_request_at > newer_opens_at[conn->node])
            event->is_omitted = false;
        newer_opens_at[conn->node] = event->is_omitted ? conn->first_request_at : position;
    }
    free(newer_opens_at);
}

/* Omits each RECORDED_OPEN that the connection's first input follows at once, which opens it just as well. */
static void omit_implied_opens(struct recording *recording)
{
    struct recorded_event *open = NULL;

    LIST_FOR_EACH (struct recorded_event, event, &recording->events, in_list) {
        if (event->is_omitted)
            continue;

        bool is_input = event->kind == RECORDED_REQUEST || event->kind == RECORDED_UNREAD ||
                        event->kind == RECORDED_INPUT;

        if (open != NULL && is_input)
            open->is_omitted = event->conn == open->conn && event->at_us == open->at_us;
        open = event->kind == RECORDED_OPEN ? event : NULL;
    }
}

void save_filter_events(struct recording *recording, bool keeps_opens)
{
    recording_parse_requests(recording);

    LIST_FOR_EACH (struct recorded_event, event, &recording->events, in_list) {
        struct recorded_conn *conn = event->conn;

        event->is_omitted = event->is_running || event->kind == RECORDED_WAITING;
        event->is_written_early = false;
        if (conn == NULL)
            continue;

        /* A replay normally connects when it sends the first request, if there is one. */
        if (event->kind == RECORDED_OPEN && !keeps_opens && !recording->has_crowded_node)
            event->is_omitted = conn->has_requests && !conn->needs_explicit_open;

        /* Omit MONITOR and everything that follows it on the same connection. */
        if (event->kind == RECORDED_REQUEST && save_is_command(event, "monitor", NULL))
            conn->is_monitor = true;
        if (conn->is_monitor)
            event->is_omitted = true;

        omit_setup_command(event);
    }
    keep_connection_order(recording);
    omit_implied_opens(recording);
}

/* ---- Repeated polls ---- */

/* Returns true for a GETJOB that returned no job, and for the queries that programs send in a loop. */
static bool is_poll(const struct recorded_event *request, const struct recorded_event *reply)
{
    static const char *const queries[] = {"hello", "info", "ping", "qlen", "qpeek", "qstat", "show"};

    if (request->failure != NULL || reply->kind != RECORDED_REPLY)
        return false; /* hit by a fault, or disconnected */

    for (size_t i = 0; i < ARRAY_LEN(queries); i++) {
        if (save_is_command(request, queries[i], NULL))
            return true;
    }
    return save_is_command(request, "getjob", NULL) && strcmp(reply->data, "*-1\r\n") == 0;
}

/* Adds a poll, with its node and reply, to the set. Returns false if an equivalent one was already there. */
static bool add_poll(struct table *polls, const struct recorded_event *request,
                     const struct recorded_event *reply)
{
    const struct bytes *args = request->words;
    size_t arg_count = request->word_count;
    [[gnu::cleanup(buffer_fini)]] struct buffer key = {0};

    /* Only the queues of a GETJOB count, because a worker may compute a new TIMEOUT for each poll. */
    if (save_is_command(request, "getjob", NULL))
        args = command_get_queue_names(request->words, request->word_count, &arg_count);

    reply_integer(&key, request->conn->node);
    reply_bulk_array(&key, args, arg_count);
    buffer_add(&key, reply->data, reply->size);

    return table_add_key(polls, buffer_bytes(&key));
}

size_t save_filter_repeated_polls(const struct recording *recording)
{
    struct table polls = {0};
    size_t count = 0;

    LIST_FOR_EACH (struct recorded_event, event, &recording->events, in_list) {
        if (event->is_omitted)
            continue;

        if (event->kind == RECORDED_REQUEST) {
            event->conn->request = event;
        } else if (event->kind == RECORDED_STEP) {
            table_fini(&polls);
        } else if (save_is_result(event)) {
            struct recorded_event *request = event->conn->request;

            event->conn->request = NULL;
            if (request == NULL || !is_poll(request, event)) {
                table_fini(&polls);
            } else if (!add_poll(&polls, request, event)) {
                request->is_omitted = true;
                event->is_omitted = true;
                count++;
            }
        }
    }

    LIST_FOR_EACH (struct recorded_conn, conn, &recording->conns, in_list)
        conn->request = NULL;
    table_fini(&polls);
    return count;
}
