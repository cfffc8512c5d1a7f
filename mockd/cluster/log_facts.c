/* SPDX-License-Identifier: MIT */
#include "mockd/cluster/log_facts.h"

#include "mockd/cluster/cluster.h"
#include "mockd/cluster/job_index.h"
#include "mockd/cluster/outages.h"

#include <inttypes.h>
#include <stdio.h>

void log_facts_print_jobs(const struct job_index *index, struct bytes text, struct buffer *out)
{
    struct job_id id;

    while (job_id_find_next(&text, &id)) {
        const struct indexed_job *job = job_index_find(index, &id);

        if (job == NULL)
            continue;

        buffer_printf(out, "#job %.*s %" PRIu64 " %" PRIu32 " ", JOB_ID_SIZE, id.text, job->number,
                      job->retry_s);
        buffer_add_quoted(out, job->queue, LOG_FACTS_QUEUE_SIZE_MAX);
        buffer_add_char(out, '\n');
    }
}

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
    const struct list_node *entries = &cluster->activities.entries;

    for (const struct list_node *link = entries->prev; link != entries; link = link->prev) {
        const struct activity *entry = container_of(link, struct activity, in_list);
        char fault[32];

        if (entry->done)
            continue;
        snprintf(fault, sizeof(fault), "fault %" PRIu64, entry->number);
        print_fault(fault, entry->text, out);
    }
}

void log_facts_print_excerpt(const struct mockd *cluster, size_t count, struct buffer *out)
{
    uint64_t omitted_count = log_print_header(&cluster->log, count, '\n', out);

    /* The outages come first, so that the events can end them. */
    print_outages(cluster, omitted_count, out);
    log_print(&cluster->log, count, '\n', out);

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

    /* A report numbers the jobs itself, and shows a job's RETRY only where it has elapsed. */
    for (size_t i = 0; i < count; i++) {
        if (events[i].kind == EVENT_JOB && strcmp(events[i].by, "RETRY") == 0)
            log_facts_print_jobs(index, (struct bytes){events[i].job, EVENT_JOB_SIZE}, lines);
    }

    job_index_free(index);
    return (struct mockd_bytes){buffer_bytes(lines).data, lines->size};
}
