/* SPDX-License-Identifier: MIT */
/* The QSCAN and JSCAN commands (§5.8), which iterate over the buckets of a hash table. */
#include "mockd/base/reply.h"
#include "mockd/model/command/handlers.h"
#include "mockd/model/node/queue.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>

enum { DEFAULT_COUNT = 100, BUCKETS_PER_COUNT = 10 };

struct scan {
    bool is_jscan;
    uint64_t cursor;
    int64_t count;
    bool is_busyloop; /* BUSYLOOP option: scan all entries, ignoring COUNT */
    /* QSCAN filters. A value of -1 disables the filter. */
    int64_t minlen;
    int64_t maxlen;
    int64_t importrate;
    /* JSCAN options. */
    struct bytes queue;
    bool has_queue;
    unsigned states; /* bitmask of enum job_state values, or 0 to match any state */
    bool reply_all;
    /* The entries that have matched so far. */
    struct buffer found;
    int64_t found_count;
};

/* Parses a cursor as Disque does, accepting a sign and stopping at a NUL byte. Only ERANGE is checked because
 * C libraries differ on whether strtoull sets EINVAL for input without digits. */
static bool parse_cursor(struct bytes arg, uint64_t *cursor)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};
    char *end;

    buffer_printf(&text, "%.*s", BYTES_ARG(arg));
    errno = 0;
    *cursor = strtoull(text.data, &end, 10);
    return errno != ERANGE && *end == '\0' && !isspace((unsigned char)text.data[0]);
}

/* Returns the field that stores the named integer option, or NULL if the command has no such option. */
static int64_t *find_integer_option(struct scan *scan, struct bytes name)
{
    if (bytes_equal_text_nocase(name, "count"))
        return &scan->count;
    if (scan->is_jscan)
        return NULL;

    if (bytes_equal_text_nocase(name, "minlen"))
        return &scan->minlen;
    if (bytes_equal_text_nocase(name, "maxlen"))
        return &scan->maxlen;
    if (bytes_equal_text_nocase(name, "importrate"))
        return &scan->importrate;
    return NULL;
}

/* Adds the named job state to the JSCAN filter. Returns false if there is no such state. */
static bool add_state_filter(struct scan *scan, struct bytes name)
{
    for (enum job_state state = 0; state < JOB_STATE_COUNT; state++) {
        if (bytes_equal_text_nocase(name, job_state_name(state))) {
            scan->states |= 1u << state;
            return true;
        }
    }
    return false;
}

/* Stores the options and cursor of a QSCAN or JSCAN in `scan`. Returns NULL on success, or an error reply. */
static const char *parse_scan_options(struct scan *scan, const struct bytes *argv, size_t argc)
{
    bool has_cursor = false;

    for (size_t i = 1; i < argc; i++) {
        struct bytes arg = argv[i];
        int64_t *integer = find_integer_option(scan, arg);
        bool has_value = i + 1 < argc;
        bool may_be_jscan_option = scan->is_jscan && has_value;

        if (bytes_equal_text_nocase(arg, "busyloop")) {
            scan->is_busyloop = true;
        } else if (integer != NULL && has_value) {
            if (!bytes_to_integer(argv[++i], integer))
                return ERROR_NOT_AN_INTEGER;
        } else if (may_be_jscan_option && bytes_equal_text_nocase(arg, "queue")) {
            scan->queue = argv[++i];
            scan->has_queue = true;
        } else if (may_be_jscan_option && bytes_equal_text_nocase(arg, "state")) {
            if (!add_state_filter(scan, argv[++i]))
                return "ERR Invalid job state name";
        } else if (may_be_jscan_option && bytes_equal_text_nocase(arg, "reply")) {
            struct bytes type = argv[++i];

            scan->reply_all = bytes_equal_text_nocase(type, "all");
            if (!scan->reply_all && !bytes_equal_text_nocase(type, "id"))
                return "ERR Invalid REPLY type, try ID or ALL";
        } else {
            /* Anything else is taken as the cursor, including an option that lacks its value (§5.8). */
            if (has_cursor)
                return ERROR_SYNTAX;
            if (!parse_cursor(arg, &scan->cursor))
                return "ERR invalid cursor or option name";
            has_cursor = true;
        }
    }
    return NULL;
}

/* Appends the queue's name and returns true if it passes the QSCAN filters. */
static bool append_queue_if_match(struct buffer *out, const struct scan *scan, const struct queue *queue)
{
    int64_t len = (int64_t)queue->jobs.count;

    if (len < scan->minlen)
        return false;
    if (scan->maxlen != -1 && len > scan->maxlen)
        return false;
    if (federation_import_rate(queue) < scan->importrate)
        return false;

    reply_bulk(out, queue_name(queue));
    return true;
}

/* Appends the job's ID or details and returns true if it passes the JSCAN filters. */
static bool append_job_if_match(struct buffer *out, const struct scan *scan, const struct job *job)
{
    /* Disque takes any job without holders for a dummy ACK (§5.8). */
    if (job->is_dummy || node_set_size(&job->holders) == 0)
        return false;
    if (scan->states != 0 && (scan->states & (1u << job->state)) == 0)
        return false;
    if (scan->has_queue && !bytes_equal(scan->queue, job_queue_name(job)))
        return false;

    if (scan->reply_all)
        reply_job_details(out, job);
    else
        reply_status_bytes(out, job_id_bytes(&job->id));
    return true;
}

static void visit_entry(void *ctx, void *entry)
{
    struct scan *scan = ctx;
    bool is_match;

    if (scan->is_jscan)
        is_match = append_job_if_match(&scan->found, scan, entry);
    else
        is_match = append_queue_if_match(&scan->found, scan, entry);
    if (is_match)
        scan->found_count++;
}

/* Runs one scan step and replies with the next cursor, which is 0 at the end, and the matching entries. */
static void run_scan_iteration(struct client *client, struct scan *scan)
{
    struct node *node = client->node;
    struct map *table = scan->is_jscan ? &node->jobs : &node->queues;
    bool has_limit = !scan->is_busyloop && scan->count >= 0;
    uint64_t cursor = scan->cursor;

    /* Disque shrinks a table on its next tick, but only a scan can tell. */
    bool has_shrunk = map_shrink_if_sparse(table);

    if (has_shrunk && cursor != 0 && table->count > 0)
        log_warning(node->log, node->name, .word = "SCAN",
                    .text = "a scan continued after many deletions, so it may have repeated entries: skip "
                            "duplicates, or use BUSYLOOP");

    /* The limits are checked last, so that even COUNT 0 visits one bucket (§5.8). */
    for (int64_t extra_buckets = 0;; extra_buckets++) {
        bool is_last_bucket = extra_buckets / BUCKETS_PER_COUNT >= scan->count;

        cursor = map_scan(table, cursor, visit_entry, scan);
        if (cursor == 0 || (has_limit && (is_last_bucket || scan->found_count >= scan->count)))
            break;
    }

    reply_array(&client->out, 2);
    reply_bulk_integer(&client->out, (int64_t)cursor);
    reply_array(&client->out, (size_t)scan->found_count);
    buffer_add_bytes(&client->out, buffer_bytes(&scan->found));
    buffer_fini(&scan->found);
}

/* Implements both QSCAN and JSCAN. */
void cmd_scan(struct client *client, const struct bytes *argv, size_t argc)
{
    struct scan scan = {
        .is_jscan = strcmp(client->command->name, "jscan") == 0,
        .count = DEFAULT_COUNT,
        .minlen = -1,
        .maxlen = -1,
        .importrate = -1,
    };
    const char *error = parse_scan_options(&scan, argv, argc);

    if (error != NULL)
        reply_error(&client->out, "%s", error);
    else
        run_scan_iteration(client, &scan);
}
