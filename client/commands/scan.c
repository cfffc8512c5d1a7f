/* SPDX-License-Identifier: MIT */
/* QSCAN and JSCAN. Cursors are specific to a node, so a scan fails if the home node changes. */
#include "client/commands/command.h"
#include "client/commands/results.h"
#include "client/state/pool.h"

#include <assert.h>
#include <stdlib.h>

static bool is_cursor(const char *cursor)
{
    return cursor != NULL && cursor[0] != '\0' && cursor[strspn(cursor, "0123456789")] == '\0';
}

static bool check_cursor(const char *cursor, char *error)
{
    return is_cursor(cursor) ||
           disq_format_error(error, DISQ_INVALID, "cursor must be \"0\" or a value from a previous reply") ==
               0;
}

/* Returns true if the reply has the form [cursor, [item, ...]]. */
static bool is_scan_reply(const struct disq_reply *reply)
{
    const struct disq_reply *cursor = reply->first;

    return reply->type == DISQ_REPLY_ARRAY && reply->count == 2 && cursor->type == DISQ_REPLY_STRING &&
           cursor->size < DISQ_NUMBER_SIZE && is_cursor(cursor->text) &&
           cursor->next->type == DISQ_REPLY_ARRAY;
}

static int on_scan_reply(struct disq_request *request, struct disq_conn *conn, const struct disq_reply *reply)
{
    if (!is_scan_reply(reply))
        return DISQ_PROTOCOL;
    strcpy(request->call->id, conn->node->id);
    return disq_on_raw_reply(request, conn, reply);
}

static const struct disq_command qscan = {"QSCAN", DISQ_IDEMPOTENT, DISQ_RESULT_REPLY, on_scan_reply};
static const struct disq_command jscan = {"JSCAN", DISQ_IDEMPOTENT, DISQ_RESULT_REPLY, on_scan_reply};

int disq_qscan_start(struct disq *client, const char *cursor, const struct disq_qscan_options *options)
{
    char *error = disq_get_error_buffer(client);
    struct disq_writer *writer;
    struct disq_call *call;
    int rc;

    options = options != NULL ? options : &(struct disq_qscan_options){0};
    if (!check_cursor(cursor, error) || !disq_check_number(error, "count", options->count, 0, INT64_MAX) ||
        !disq_check_number(error, "min_length", options->min_length, 0, INT64_MAX) ||
        !disq_check_number(error, "max_length", options->max_length, 0, INT64_MAX) ||
        !disq_check_number(error, "import_rate", options->import_rate, 0, INT64_MAX))
        return DISQ_INVALID;
    if ((rc = disq_call_create_with_request(client, &qscan, &call, &writer)) != 0)
        return rc;
    disq_writer_add_word(writer, cursor);
    disq_writer_add_option(writer, "COUNT", options->count);
    disq_writer_add_option(writer, "MINLEN", options->min_length);
    disq_writer_add_option(writer, "MAXLEN", options->max_length);
    disq_writer_add_option(writer, "IMPORTRATE", options->import_rate);
    disq_writer_add_flag(writer, "BUSYLOOP", options->busyloop);
    return disq_call_submit(call, 0);
}

static void add_state_filters(struct disq_writer *writer, unsigned states)
{
    static const char *const names[] = {"wait-repl", "active", "queued",
                                        "acked"}; /* indexed by bit position */

    for (size_t i = 0; i < DISQ_ARRAY_LEN(names); i++) {
        if (states & 1U << i) {
            disq_writer_add_word(writer, "STATE");
            disq_writer_add_word(writer, names[i]);
        }
    }
}

int disq_jscan_start(struct disq *client, const char *cursor, const struct disq_jscan_options *options)
{
    char *error = disq_get_error_buffer(client);
    struct disq_writer *writer;
    struct disq_call *call;
    int rc;

    options = options != NULL ? options : &(struct disq_jscan_options){0};
    if (!check_cursor(cursor, error) || !disq_check_number(error, "count", options->count, 0, INT64_MAX) ||
        !disq_check_number(error, "states", options->states, 0, DISQ_STATE_ALL))
        return DISQ_INVALID;
    if ((rc = disq_call_create_with_request(client, &jscan, &call, &writer)) != 0)
        return rc;
    disq_writer_add_word(writer, cursor);
    disq_writer_add_option(writer, "COUNT", options->count);
    if (options->queue != NULL) {
        disq_writer_add_word(writer, "QUEUE");
        disq_writer_add_queue(writer, options->queue, options->queue_size);
    }
    add_state_filters(writer, options->states);
    if (options->full_jobs) {
        disq_writer_add_word(writer, "REPLY");
        disq_writer_add_word(writer, "all");
    }
    disq_writer_add_flag(writer, "BUSYLOOP", options->busyloop);
    return disq_call_submit(call, 0);
}

/* ---- Iterators ---- */

struct disq_scan {
    struct disq *client;
    bool is_jscan;
    struct disq_qscan_options queues;
    struct disq_jscan_options jobs;
    char cursor[DISQ_NUMBER_SIZE];
    char node[DISQ_ID_LEN + 1]; /* ID of the node that returned the cursor, or "" initially */
    struct disq_arena page;
    const struct disq_reply *next; /* next item in the current page, or NULL */
    char queue[];                  /* storage for the queue name in jobs.queue */
};

static struct disq_scan *scan_new(struct disq *client, size_t queue_size)
{
    struct disq_scan *scan = client != NULL ? calloc(1, sizeof(*scan) + queue_size + 1) : NULL;

    if (scan != NULL)
        *scan = (struct disq_scan){.client = client, .cursor = "0"};
    return scan;
}

struct disq_scan *disq_qscan(struct disq *client, const struct disq_qscan_options *options)
{
    struct disq_scan *scan = scan_new(client, 0);

    if (scan != NULL && options != NULL)
        scan->queues = *options;
    return scan;
}

struct disq_scan *disq_jscan(struct disq *client, const struct disq_jscan_options *options)
{
    struct disq_jscan_options jobs = options != NULL ? *options : (struct disq_jscan_options){0};
    struct disq_bytes queue = disq_queue_name_to_bytes(jobs.queue != NULL ? jobs.queue : "", jobs.queue_size);
    struct disq_scan *scan = scan_new(client, queue.size);

    if (scan == NULL)
        return NULL;
    if (jobs.queue != NULL)
        jobs.queue = memcpy(scan->queue, queue.data, queue.size);
    scan->is_jscan = true;
    scan->jobs = jobs;
    return scan;
}

/* Fetches the next page. The scan takes over the reply's arena, so that the page remains valid if the user
 * makes other calls during the scan. */
static int fetch_page(struct disq_scan *scan)
{
    struct disq *client = scan->client;
    const struct disq_reply *reply = NULL;
    struct disq_arena spare = scan->page;
    int rc = scan->is_jscan ? disq_jscan_start(client, scan->cursor, &scan->jobs)
                            : disq_qscan_start(client, scan->cursor, &scan->queues);

    rc = disq_call_wait(client, rc, DISQ_RESULT_REPLY, &reply);
    if (rc != 0)
        return rc;
    if (scan->node[0] != '\0' && strcmp(scan->node, client->finished->id) != 0)
        return disq_set_last_error(client, DISQ_CLOSED);
    strcpy(scan->node, client->finished->id);
    assert(is_scan_reply(reply));
    scan->page = client->finished->arena;
    client->finished->arena = spare;
    strcpy(scan->cursor, reply->first->text);
    scan->next = reply->first->next->first;
    return 0;
}

int disq_scan_next(struct disq_scan *scan, const struct disq_reply **item)
{
    int rc;

    if (item != NULL)
        *item = NULL;
    if (scan == NULL || item == NULL)
        return DISQ_INVALID;
    while (scan->next == NULL && (scan->node[0] == '\0' || strcmp(scan->cursor, "0") != 0))
        if ((rc = fetch_page(scan)) != 0)
            return rc;
    *item = scan->next;
    if (scan->next != NULL)
        scan->next = scan->next->next;
    return 0;
}

void disq_scan_free(struct disq_scan *scan)
{
    if (scan == NULL)
        return;
    disq_arena_fini(&scan->page);
    free(scan);
}
