/* SPDX-License-Identifier: MIT */
/* QSCAN and JSCAN (§5.8). Disque scans hash buckets. Here entries are in the order of their creation, the
 * cursor is the number of the next one, and each entry counts as a bucket. */
#include "mockd/base/reply.h"
#include "mockd/command/handlers.h"
#include "mockd/node/queue.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>

enum { DEFAULT_COUNT = 100, BUCKETS_A_COUNT = 10 };

struct scan {
    bool is_of_jobs;
    uint64_t cursor;
    bool has_cursor;
    int64_t count;
    bool is_whole; /* BUSYLOOP: everything, whatever the count is */
    /* QSCAN; -1: any */
    int64_t minlen;
    int64_t maxlen;
    int64_t importrate;
    /* JSCAN */
    struct bytes queue;
    bool has_queue;
    unsigned states; /* bits by enum job_state; 0: any */
    bool wants_all;
};

/* Like Disque's strtoul: allows a sign, and ends at a NUL. Some C libraries set errno to EINVAL if there is
 * no digit. */
static bool parse_cursor(struct bytes word, uint64_t *cursor)
{
    struct buffer text = {0};
    bool is_number;
    char *end;

    buffer_printf(&text, "%.*s", BYTES_ARG(word));
    errno = 0;
    *cursor = strtoull(text.data, &end, 10);
    is_number = errno != ERANGE && *end == '\0' && !isspace((unsigned char)text.data[0]);
    buffer_fini(&text);
    return is_number;
}

/* Reads an option that only JSCAN has. Returns false if it is none. */
static bool read_job_option(struct scan *scan, const struct bytes *words, const char **error)
{
    unsigned state = 0;

    if (bytes_is_word(words[0], "queue")) {
        scan->queue = words[1];
        scan->has_queue = true;
    } else if (bytes_is_word(words[0], "state")) {
        while (state < JOB_STATE_COUNT && !bytes_is_word(words[1], job_state_name(state)))
            state++;
        if (state == JOB_STATE_COUNT)
            *error = "ERR Invalid job state name";
        scan->states |= 1u << state;
    } else if (bytes_is_word(words[0], "reply")) {
        scan->wants_all = bytes_is_word(words[1], "all");
        if (!scan->wants_all && !bytes_is_word(words[1], "id"))
            *error = "ERR Invalid REPLY type, try ID or ALL";
    } else {
        return false;
    }
    return true;
}

/* Reads an option, or the cursor: the first word that is no option. Returns how many words that takes. */
static size_t read_scan_option(struct scan *scan, const struct bytes *words, size_t count, const char **error)
{
    const struct {
        const char *word;
        int64_t *value;
        bool is_of_queues;
    } numbers[] = {{"count", &scan->count, false},
                   {"minlen", &scan->minlen, true},
                   {"maxlen", &scan->maxlen, true},
                   {"importrate", &scan->importrate, true}};

    if (bytes_is_word(words[0], "busyloop")) {
        scan->is_whole = true;
        return 1;
    }
    for (size_t i = 0; i < ARRAY_LEN(numbers) && count > 1; i++) {
        if (!bytes_is_word(words[0], numbers[i].word) || (numbers[i].is_of_queues && scan->is_of_jobs))
            continue;
        if (!bytes_to_integer(words[1], numbers[i].value))
            *error = ERROR_NOT_AN_INTEGER;
        return 2;
    }
    if (count > 1 && scan->is_of_jobs && read_job_option(scan, words, error))
        return 2;
    if (scan->has_cursor)
        *error = ERROR_SYNTAX;
    else if (!parse_cursor(words[0], &scan->cursor))
        *error = "ERR invalid cursor or option name";
    scan->has_cursor = true;
    return 1;
}

/* Appends the queue if it is wanted. Returns whether it is. */
static bool add_queue(struct buffer *out, const struct scan *scan, const struct queue *queue)
{
    int64_t len = (int64_t)queue->jobs.count;

    if (len < scan->minlen || (scan->maxlen != -1 && len > scan->maxlen) ||
        federation_import_rate(queue) < scan->importrate)
        return false;
    reply_bulk(out, queue_name(queue));
    return true;
}

static bool add_job(struct buffer *out, const struct scan *scan, const struct job *job)
{
    if (job->is_dummy || (scan->states != 0 && (scan->states >> job->state & 1) == 0) ||
        (scan->has_queue && !bytes_equal(scan->queue, job_queue_name(job))))
        return false;
    if (scan->wants_all)
        job_reply_show(out, job);
    else
        reply_status_bytes(out, job_id_bytes(&job->id));
    return true;
}

/* Stops after `count` matches, or after ten times as many entries. A negative count means no limit. */
static void walk(struct client *client, const struct scan *scan, struct age_list *list)
{
    struct age_node *entry = age_list_from(list, scan->cursor);
    struct buffer found = {0};
    int64_t visited = 0, matches = 0;

    do {
        if (entry == NULL)
            break;
        matches += scan->is_of_jobs ? add_job(&found, scan, container_of(entry, struct job, by_age))
                                    : add_queue(&found, scan, container_of(entry, struct queue, by_age));
        visited++;
        entry = age_list_next(list, entry);
    } while (scan->is_whole || scan->count < 0 ||
             (matches < scan->count && visited / BUCKETS_A_COUNT < scan->count));
    list->mark = entry;
    reply_array(&client->out, 2);
    reply_number_text(&client->out, entry != NULL ? (int64_t)entry->number : 0);
    reply_array(&client->out, (size_t)matches);
    buffer_add_bytes(&client->out, buffer_bytes(&found));
    buffer_fini(&found);
}

void cmd_scan(struct client *client, const struct bytes *argv, size_t argc)
{
    bool is_of_jobs = strcmp(client->command->name, "jscan") == 0;
    struct scan scan = {
        .is_of_jobs = is_of_jobs, .count = DEFAULT_COUNT, .minlen = -1, .maxlen = -1, .importrate = -1};
    const char *error = NULL;

    for (size_t i = 1; i < argc && error == NULL;)
        i += read_scan_option(&scan, argv + i, argc - i, &error);
    if (error != NULL)
        reply_error(&client->out, "%s", error);
    else
        walk(client, &scan, is_of_jobs ? &client->node->jobs_by_age : &client->node->queues_by_age);
}
