/* SPDX-License-Identifier: MIT */
#include "mockd/harness/cluster/log_facts.h"

#include "mockd/base/table.h"
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/cluster/ledger/job_index.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/cluster/outages.h"

#include <inttypes.h>
#include <stdio.h>

enum { QUEUE_SIZE_MAX = 256 };

/* ---- Jobs ---- */

void log_facts_print_queue(struct bytes name, struct buffer *out)
{
    buffer_add_quoted(out, name, QUEUE_SIZE_MAX);
    if (name.size > QUEUE_SIZE_MAX)
        buffer_printf(out, " (hash %016" PRIx64 ")", ledger_hash(name));
}

void log_facts_print_jobs(const struct job_index *index, struct bytes text, struct buffer *out)
{
    struct job_id id;

    while (job_id_find_next(&text, &id)) {
        const struct indexed_job *job = job_index_find(index, &id);

        if (job == NULL)
            continue;

        buffer_printf(out, "#job %.*s %" PRIu64 " %" PRIu32 " ", JOB_ID_SIZE, id.text, job->number,
                      job->retry_s);
        log_facts_print_queue(job->queue, out);
        buffer_add_char(out, '\n');
    }
}

static void print_digests(const struct ledger *ledger, struct buffer *out)
{
    LIST_FOR_EACH (const struct ledger_job, job, &ledger->jobs, in_list)
        buffer_printf(out, "#digest %.*s %016" PRIx64 "%016" PRIx64 "\n", JOB_ID_SIZE, job->id.text,
                      ledger_hash(buffer_bytes(&job->queue->name)), job->body_hash);
}

/* ---- Clients ---- */

static void print_client(const struct log_name *entry, struct buffer *out)
{
    buffer_printf(out, "#client %s %s %" PRIu64 " %" PRId64, entry->label, entry->name, entry->begin.count,
                  entry->begin.at_us);
    if (entry->has_ended)
        buffer_printf(out, " %" PRIu64 " %" PRId64, entry->end.count, entry->end.at_us);
    buffer_add_char(out, '\n');
}

void log_facts_print_changed_clients(struct log *log, struct buffer *out)
{
    LIST_FOR_EACH_REVERSE (struct log_name, entry, log_names_get_list(log), in_list) {
        if (entry->is_published)
            break;
        entry->is_published = true;
        print_client(entry, out);
    }
}

static void print_handlers(const struct log *log, const struct table *jobs, struct buffer *out)
{
    size_t count;
    const struct log_event *events = log_events(log, &count);

    for (size_t i = 0; i < count; i++) {
        const struct log_event *event = &events[i];

        if (event->kind != EVENT_JOB || event->from[0] == '\0')
            continue;
        if (table_find(jobs, (struct bytes){event->job, EVENT_JOB_SIZE}) != NULL)
            buffer_printf(out, "#handled %.*s %s %" PRIu64 "\n", EVENT_JOB_SIZE, event->job, event->from,
                          event->number - 1);
    }
}

void log_facts_print_clients(const struct log *log, struct bytes text, struct buffer *out)
{
    [[gnu::cleanup(table_fini)]] struct table words = {0};
    size_t start = out->size;

    while (text.size > 0) {
        struct bytes word = bytes_next_token(&text, ' ');

        /* A label may be followed by punctuation or by "'s". */
        word.size = strcspn(word.data, " ,;:')\n");
        table_add_key(&words, bytes_has_prefix(word, "(") ? bytes_skip_prefix(word, 1) : word);
    }

    LIST_FOR_EACH (const struct log_name, entry, log_names_get_list(log), in_list) {
        if (table_find(&words, bytes_of(entry->label)) != NULL)
            print_client(entry, out);
    }
    if (out->size > start)
        print_handlers(log, &words, out);
}

static void print_clients_after(const struct log *log, uint64_t omitted_count, struct buffer *out)
{
    LIST_FOR_EACH (const struct log_name, entry, log_names_get_list(log), in_list) {
        if (!entry->has_ended || entry->end.count > omitted_count)
            print_client(entry, out);
    }
}

/* ---- Outages and faults ---- */

static void print_outages(const struct mockd *cluster, uint64_t omitted_count, struct buffer *out)
{
    for (int node = 0; node < mockd_node_count(cluster); node++) {
        struct outages outages = outages_get_after(&cluster->processes[node], omitted_count);

        for (int i = 0; i < outages.count; i++)
            buffer_printf(out, "#ongoing %s %s\n", mockd_node_name(cluster, node), outages.names[i]);
    }
}

/* A step that was sent as separate words can contain a line break, which must not end the line. */
static void print_fault(const char *fault, const char *step, struct buffer *out)
{
    buffer_printf(out, "#ongoing %s begins %.*s\n", fault, (int)strcspn(step, "\r\n"), step);
}

/* Returns the event that began the fault which `end` ended, or NULL if the log has discarded it. */
static const struct log_event *find_fault_start(const struct log_event *events, const struct log_event *end)
{
    for (const struct log_event *event = end; event > events;) {
        event--;
        if (event->kind == EVENT_FAULT && strcmp(event->from, end->from) == 0)
            return event;
    }
    return NULL;
}

/* Prints the faults that end within the last `excerpt_count` events, but began before them. */
static void print_ended_faults(const struct log *log, size_t excerpt_count, struct buffer *out)
{
    size_t count;
    const struct log_event *events = log_events(log, &count);

    if (count <= excerpt_count)
        return;

    const struct log_event *excerpt = events + count - excerpt_count;

    for (const struct log_event *event = excerpt; event < events + count; event++) {
        if (event->kind != EVENT_FAULT || strcmp(event->word, "ends") != 0)
            continue;

        const struct log_event *start = find_fault_start(events, event);

        if (start != NULL && start < excerpt)
            print_fault(start->from, start->text, out);
    }
}

static void print_active_faults(const struct mockd *cluster, struct buffer *out)
{
    LIST_FOR_EACH_REVERSE (const struct activity, entry, &cluster->activities.entries, in_list) {
        char fault[32];

        if (entry->done)
            continue;
        snprintf(fault, sizeof(fault), "fault %" PRIu64, entry->number);
        print_fault(fault, entry->text, out);
    }
}

/* ---- Excerpts ---- */

void log_facts_print_excerpt(const struct mockd *cluster, size_t count, struct buffer *out)
{
    uint64_t omitted_count = log_print_header(&cluster->log, count, '\n', out);

    /* The outages come first, so that the events can end them. */
    print_outages(cluster, omitted_count, out);
    log_print(&cluster->log, count, '\n', out);
    print_clients_after(&cluster->log, omitted_count, out);

    if (omitted_count == 0)
        return;
    print_ended_faults(&cluster->log, count, out);
    print_active_faults(cluster, out);
}

struct mockd_bytes mockd_events_for_page(struct mockd *cluster)
{
    struct buffer *lines = &cluster->event_lines;
    struct job_index *index = job_index_new(cluster->ledger);
    size_t count;
    const struct log_event *events = log_events(&cluster->log, &count);

    lines->size = 0;
    log_facts_print_excerpt(cluster, count, lines);

    /* A report numbers the jobs itself. It needs a job's RETRY only where that has elapsed, and its queue
     * only if the log has truncated the name. */
    for (size_t i = 0; i < count; i++) {
        const struct log_event *event = &events[i];

        if (event->kind != EVENT_JOB)
            continue;
        if (strcmp(event->by, "RETRY") == 0 || event->queue.size > LOG_QUOTED_SIZE_MAX)
            log_facts_print_jobs(index, (struct bytes){event->job, EVENT_JOB_SIZE}, lines);
    }
    print_digests(cluster->ledger, lines);

    job_index_free(index);
    return (struct mockd_bytes){buffer_bytes(lines).data, lines->size};
}

uint64_t mockd_event_count(const struct mockd *cluster)
{
    return cluster->log.count;
}
