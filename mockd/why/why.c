/* SPDX-License-Identifier: MIT */
#include "mockd/why/why.h"

#include "mockd/cluster/cluster.h"
#include "mockd/why/why_clients.h"
#include "mockd/why/why_duplicate.h"
#include "mockd/why/why_undelivered.h"

#include <assert.h>
#include <stdio.h>

static bool has_addjob_request(const struct event_group *job)
{
    for (size_t i = 0; i < job->part_count; i++) {
        const struct event_group *part = job->parts[i];

        if (part->event_count > 0 && part->events[0]->kind == EVENT_REQUEST &&
            is_one_of(part->events[0]->word, "ADDJOB"))
            return true;
    }
    return false;
}

enum { CAUSES_MAX = 3 };

/* Copies `text` to `key` without the first mention of `client`, so that causes match across workers. */
static void strip_client_name(const char *text, const char *client, struct buffer *key)
{
    const char *name = strstr(text, client);

    key->size = 0;
    if (name != NULL)
        buffer_add(key, text, (size_t)(name - text));
    buffer_printf(key, "%s", name != NULL ? name + strlen(client) : text);
}

/* Explains each redelivery in order, skipping repeated causes and stopping after CAUSES_MAX causes. */
static void explain_redeliveries(const struct job_history *history)
{
    const struct event_filter delivery = FILTER(EVENT_JOB, "active", .by = "GETJOB");
    const struct event *prev = event_find_first(history->events, history->end, delivery), *cur;
    struct buffer text = {0}, citations = {0}, key = {0}, keys = {0};
    struct job_history next = *history;
    int causes = 0;

    next.out = &text;
    next.citations = &citations;
    for (; causes < CAUSES_MAX && (cur = event_find_first(prev + 1, history->end, delivery)) != NULL;
         prev = cur) {
        text.size = citations.size = 0;
        history_cite(&next, prev);
        history_cite(&next, cur);
        explain_duplicate(&next, prev, cur);
        next.advice = NULL; /* only the first cause selects the advice */
        strip_client_name(text.data, prev->from, &key);
        if (causes > 0 && strstr(keys.data, key.data) != NULL)
            continue;
        buffer_printf(&keys, "%s\n", key.data);
        history_printf(history, "%s%s", causes++ > 0 ? "; then " : "", text.data);
        buffer_add_bytes(history->citations, buffer_bytes(&citations));
    }
    buffer_fini(&text);
    buffer_fini(&citations);
    buffer_fini(&key);
    buffer_fini(&keys);
}

/* Names the client that acknowledged or deleted a job that was never delivered. */
static void explain_removal(const struct job_history *history)
{
    const struct event *end =
        event_find_first(history->events, history->end, FILTER(EVENT_JOB, "acked gone", .by = ACKS));

    if (end != NULL && end->from[0] != '\0')
        history_report(history, end, "%s %s the job with %s", end->from,
                       is_one_of(end->by, "DELJOB") ? "deleted" : "acknowledged", end->by);
}

/* Appends a job's diagnosis, if it needs one. If the user asked about this job (`is_requested`), also names
 * the client that holds it or removed it before delivery. Returns false if too few events remain. */
static bool explain_job(const struct job_events *events, const struct event_group *job, bool is_requested,
                        bool cite_events, struct buffer *out)
{
    bool has_start = events->is_complete || has_addjob_request(job), has_ended = false;
    bool has_queue = job->event_count > 0 && job->events[0]->queue.data != NULL;
    struct buffer all = {0}, text = {0}, citations = {0};
    const char *kind = "duplicate", *advice = NULL;
    struct job_history history = {.id = job->key,
                                  .log = events,
                                  .has_start = has_start,
                                  .out = &text,
                                  .citations = &citations,
                                  .advice = &advice};
    const struct event now = {
        .at_us = events->now_us, .node = "", .from = "", .word = "", .by = "", .text = ""};
    bool report_removal;
    int deliveries = 0;

    for (size_t i = 0; i < job->event_count; i++) {
        const char *state = job->events[i]->word, *by = job->events[i]->by;

        deliveries += strcmp(state, "active") == 0 && is_one_of(by, "GETJOB");
        /* Deleting a replica for one of these reasons does not mean that the job was completed. */
        has_ended |= strcmp(state, "acked") == 0 ||
                     (strcmp(state, "gone") == 0 && !is_one_of(by, "TTL maxmemory NEEDJOBS ADDJOB GOTJOB"));
    }
    report_removal = is_requested && has_ended && deliveries == 0;
    if (deliveries < 2 && !report_removal && (has_ended || !has_queue || !has_start))
        return has_start;
    job_events_collect(events, job, &all);
    buffer_add(&all, &now, sizeof(now));
    history.events = (const struct event *)(void *)all.data;
    history.end = history.events + all.size / sizeof(now) - 1;
    if (deliveries < 2)
        kind = "lost";
    if (deliveries > 1)
        explain_redeliveries(&history);
    else if (report_removal)
        explain_removal(&history);
    else
        kind = explain_undelivered_job(&history, is_requested);
    if (deliveries > 2)
        history_printf(&history, "; the job was delivered %s%d times in total", has_start ? "" : "at least ",
                       deliveries);
    if (kind != NULL && text.size > 0)
        buffer_printf(out, "%s %s: %s\n", kind, job->key.data, text.data);
    if (advice != NULL)
        buffer_printf(&citations, " advice=%s", advice);
    if (kind != NULL && citations.size > 0 && cite_events)
        buffer_printf(out, "events%s\n", citations.data);
    buffer_fini(&citations);
    buffer_fini(&text);
    buffer_fini(&all);
    return true;
}

static bool explain_jobs(const struct log *log, struct bytes id, bool cite_events, struct buffer *out)
{
    bool is_found = id.size == 0, is_explained = false;
    struct job_events events;
    struct job_id job_id;

    job_events_init(&events, log);
    LIST_FOR_EACH (const struct event_group, job, &events.jobs, in_jobs) {
        if (id.size > 0 && !bytes_equal(job->key, id))
            continue;
        is_explained = explain_job(&events, job, id.size > 0, cite_events, out);
        is_found = true;
    }
    job_events_fini(&events);
    if (id.size == 0 || is_explained || events.is_complete || !job_id_parse(id, &job_id))
        return is_found;
    buffer_printf(out, "unknown %.*s: the job may predate the log\n", BYTES_ARG(id));
    return true;
}

bool why_explain(const struct log *log, struct bytes id, struct buffer *out)
{
    return explain_jobs(log, id, false, out);
}

void why_explain_failures_and_jobs(const struct log *log, struct buffer *out)
{
    why_explain_failures(log, true, out);
    explain_jobs(log, bytes_of(""), true, out);
}

void mockd_end_log(struct mockd *cluster)
{
    struct buffer lines = {0};

    assert(!cluster->log.in_callback);
    if (!log_is_enabled(&cluster->log))
        return;
    why_explain_failures_and_jobs(&cluster->log, &lines);
    for (struct bytes rest = buffer_bytes(&lines); rest.size > 0;) {
        struct bytes text = bytes_next_token(&rest, '\n');

        lines.data[text.data + text.size - lines.data] = '\0';
        log_event(&cluster->log, EVENT_NOTE, .word = "why", .text = text.data);
    }
    buffer_fini(&lines);
    cluster->log.on_event = NULL;
}

int mockd_free(struct mockd *cluster)
{
    const char *step, *reason;
    int rc = 0;

    if (cluster == NULL)
        return 0;
    step = mockd_unfinished(cluster, &reason);
    if (step != NULL && !cluster->options.allow_unfinished) {
        fprintf(stderr, "mockd: unfinished step: %s: %s\n", step, reason);
        rc = MOCKD_FAILED;
    }
    mockd_end_log(cluster);
    cluster_free(cluster);
    return rc;
}
