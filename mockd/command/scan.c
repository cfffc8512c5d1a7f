/* SPDX-License-Identifier: MIT */
/* The QSCAN and JSCAN commands (§5.8). Disque iterates over hash buckets, whereas mockd iterates in creation
 * order and counts each entry as one bucket. The cursor is the sequence number of the next entry. */
#include "mockd/base/reply.h"
#include "mockd/command/handlers.h"
#include "mockd/node/queue.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>

enum { DEFAULT_COUNT = 100, BUCKETS_PER_COUNT = 10 };

struct scan {
    bool is_jscan;
    uint64_t cursor;
    bool has_cursor;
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
};

/* Parses a cursor as Disque does, accepting a sign and stopping at a NUL byte. Only ERANGE is checked because
 * C libraries differ on whether strtoull sets EINVAL for input without digits. */
static bool parse_cursor(struct bytes arg, uint64_t *cursor)
{
    struct buffer text = {0};
    bool is_number;
    char *end;

    buffer_printf(&text, "%.*s", BYTES_ARG(arg));
    errno = 0;
    *cursor = strtoull(text.data, &end, 10);
    is_number = errno != ERANGE && *end == '\0' && !isspace((unsigned char)text.data[0]);
    buffer_fini(&text);
    return is_number;
}

static bool parse_jscan_option(struct scan *scan, const struct bytes *args, const char **error)
{
    unsigned state = 0;

    if (bytes_equal_text_nocase(args[0], "queue")) {
        scan->queue = args[1];
        scan->has_queue = true;
    } else if (bytes_equal_text_nocase(args[0], "state")) {
        while (state < JOB_STATE_COUNT && !bytes_equal_text_nocase(args[1], job_state_name(state)))
            state++;
        if (state == JOB_STATE_COUNT)
            *error = "ERR Invalid job state name";
        scan->states |= 1u << state;
    } else if (bytes_equal_text_nocase(args[0], "reply")) {
        scan->reply_all = bytes_equal_text_nocase(args[1], "all");
        if (!scan->reply_all && !bytes_equal_text_nocase(args[1], "id"))
            *error = "ERR Invalid REPLY type, try ID or ALL";
    } else {
        return false;
    }
    return true;
}

/* Parses one option, or the cursor if no option matches. Returns the number of arguments consumed. */
static size_t parse_scan_option(struct scan *scan, const struct bytes *args, size_t count, const char **error)
{
    const struct {
        const char *name;
        int64_t *value;
        bool is_qscan_only;
    } numbers[] = {{"count", &scan->count, false},
                   {"minlen", &scan->minlen, true},
                   {"maxlen", &scan->maxlen, true},
                   {"importrate", &scan->importrate, true}};

    if (bytes_equal_text_nocase(args[0], "busyloop")) {
        scan->is_busyloop = true;
        return 1;
    }
    for (size_t i = 0; i < ARRAY_LEN(numbers) && count > 1; i++) {
        if (!bytes_equal_text_nocase(args[0], numbers[i].name) ||
            (numbers[i].is_qscan_only && scan->is_jscan))
            continue;
        if (!bytes_to_integer(args[1], numbers[i].value))
            *error = ERROR_NOT_AN_INTEGER;
        return 2;
    }
    if (count > 1 && scan->is_jscan && parse_jscan_option(scan, args, error))
        return 2;
    if (scan->has_cursor)
        *error = ERROR_SYNTAX;
    else if (!parse_cursor(args[0], &scan->cursor))
        *error = "ERR invalid cursor or option name";
    scan->has_cursor = true;
    return 1;
}

static bool append_queue_if_match(struct buffer *out, const struct scan *scan, const struct queue *queue)
{
    int64_t len = (int64_t)queue->jobs.count;

    if (len < scan->minlen || (scan->maxlen != -1 && len > scan->maxlen) ||
        federation_import_rate(queue) < scan->importrate)
        return false;
    reply_bulk(out, queue_name(queue));
    return true;
}

static bool append_job_if_match(struct buffer *out, const struct scan *scan, const struct job *job)
{
    if (job->is_dummy || (scan->states != 0 && (scan->states >> job->state & 1) == 0) ||
        (scan->has_queue && !bytes_equal(scan->queue, job_queue_name(job))))
        return false;
    if (scan->reply_all)
        reply_job_details(out, job);
    else
        reply_status_bytes(out, job_id_bytes(&job->id));
    return true;
}

/* Runs one scan step, which ends after COUNT matches or 10 * COUNT entries (no limit if COUNT < 0). */
static void run_scan_iteration(struct client *client, const struct scan *scan, struct age_list *list)
{
    struct age_node *entry = age_list_seek(list, scan->cursor);
    struct buffer found = {0};
    int64_t visited = 0, matches = 0;

    do {
        if (entry == NULL)
            break;
        matches += scan->is_jscan
                       ? append_job_if_match(&found, scan, container_of(entry, struct job, by_age))
                       : append_queue_if_match(&found, scan, container_of(entry, struct queue, by_age));
        visited++;
        entry = age_list_next(list, entry);
    } while (scan->is_busyloop || scan->count < 0 ||
             (matches < scan->count && visited / BUCKETS_PER_COUNT < scan->count));
    list->mark = entry;
    reply_array(&client->out, 2);
    reply_bulk_integer(&client->out, entry != NULL ? (int64_t)entry->number : 0);
    reply_array(&client->out, (size_t)matches);
    buffer_add_bytes(&client->out, buffer_bytes(&found));
    buffer_fini(&found);
}

void cmd_scan(struct client *client, const struct bytes *argv, size_t argc)
{
    bool is_jscan = strcmp(client->command->name, "jscan") == 0;
    struct scan scan = {
        .is_jscan = is_jscan, .count = DEFAULT_COUNT, .minlen = -1, .maxlen = -1, .importrate = -1};
    const char *error = NULL;

    for (size_t i = 1; i < argc && error == NULL;)
        i += parse_scan_option(&scan, argv + i, argc - i, &error);
    if (error != NULL)
        reply_error(&client->out, "%s", error);
    else
        run_scan_iteration(client, &scan,
                           is_jscan ? &client->node->jobs_by_age : &client->node->queues_by_age);
}
