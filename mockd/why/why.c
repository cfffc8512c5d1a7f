/* SPDX-License-Identifier: MIT */
#include "mockd/why/why.h"

#include "mockd/cluster/cluster.h"
#include "mockd/why/why_clients.h"
#include "mockd/why/why_duplicate.h"
#include "mockd/why/why_undelivered.h"

#include <assert.h>
#include <stdio.h>

static bool was_added(const struct event_group *job)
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

/* Writes `sentence` to `key` without the first mention of `client`, so that workers' diagnoses compare equal.
 */
static void strip_client(const char *sentence, const char *client, struct buffer *key)
{
    const char *name = strstr(sentence, client);

    key->size = 0;
    if (name != NULL)
        buffer_add(key, sentence, (size_t)(name - sentence));
    buffer_printf(key, "%s", name != NULL ? name + strlen(client) : sentence);
}

/* Says why each delivery came after the one before. Leaves out a cause like one that was said. */
static void explain_all(const struct job_history *history)
{
    const struct event_filter delivery = FILTER(EVENT_JOB, "active", .by = "GETJOB");
    const struct event *one = event_first(history->events, history->end, delivery), *two;
    struct buffer sentence = {0}, shown = {0}, key = {0}, keys = {0};
    struct job_history next = *history;
    int causes = 0;

    next.out = &sentence;
    next.shown = &shown;
    for (; causes < CAUSES_MAX && (two = event_first(one + 1, history->end, delivery)) != NULL; one = two) {
        sentence.size = shown.size = 0;
        history_cite(&next, one);
        history_cite(&next, two);
        explain_duplicate(&next, one, two);
        next.advice = NULL; /* the advice is for the first cause */
        strip_client(sentence.data, one->from, &key);
        if (causes > 0 && strstr(keys.data, key.data) != NULL)
            continue;
        buffer_printf(&keys, "%s\n", key.data);
        history_printf(history, "%s%s", causes++ > 0 ? "; then " : "", sentence.data);
        buffer_add_bytes(history->shown, buffer_bytes(&shown));
    }
    buffer_fini(&sentence);
    buffer_fini(&shown);
    buffer_fini(&key);
    buffer_fini(&keys);
}

/* Clients have ended a job that none of them had got. */
static void explain_end(const struct job_history *history)
{
    const struct event *end =
        event_first(history->events, history->end, FILTER(EVENT_JOB, "acked gone", .by = ACKS));

    if (end != NULL && end->from[0] != '\0')
        history_print_about(history, end, "%s %s it by %s", end->from,
                            is_one_of(end->by, "DELJOB") ? "deleted" : "acknowledged", end->by);
}

/* If somebody asks about this job, says also which client has it or has ended it. Returns false if the log
 * has too little of the job to say anything. */
static bool tell(const struct job_events *events, const struct event_group *job, bool is_asked,
                 bool tells_events, struct buffer *out)
{
    bool has_beginning = events->is_whole || was_added(job), has_ended = false;
    bool has_queue = job->event_count > 0 && job->events[0]->queue.data != NULL;
    struct buffer all = {0}, sentence = {0}, shown = {0};
    const char *kind = "duplicate", *advice = NULL;
    struct job_history history = {.id = job->key,
                                  .log = events,
                                  .has_beginning = has_beginning,
                                  .out = &sentence,
                                  .shown = &shown,
                                  .advice = &advice};
    const struct event now = {
        .at_us = events->now_us, .node = "", .from = "", .word = "", .by = "", .text = ""};
    bool tells_end;
    int deliveries = 0;

    for (size_t i = 0; i < job->event_count; i++) {
        const char *state = job->events[i]->word, *by = job->events[i]->by;

        deliveries += strcmp(state, "active") == 0 && is_one_of(by, "GETJOB");
        /* A node that forgets the job for one of these causes does not end it. */
        has_ended |= strcmp(state, "acked") == 0 ||
                     (strcmp(state, "gone") == 0 && !is_one_of(by, "TTL maxmemory NEEDJOBS ADDJOB GOTJOB"));
    }
    tells_end = is_asked && has_ended && deliveries == 0;
    if (deliveries < 2 && !tells_end && (has_ended || !has_queue || !has_beginning))
        return has_beginning;
    job_events_add(events, job, &all);
    buffer_add(&all, &now, sizeof(now));
    history.events = (const struct event *)(void *)all.data;
    history.end = history.events + all.size / sizeof(now) - 1;
    if (deliveries < 2)
        kind = "lost";
    if (deliveries > 1)
        explain_all(&history);
    else if (tells_end)
        explain_end(&history);
    else
        kind = explain_undelivered(&history, is_asked);
    if (deliveries > 2)
        history_printf(&history, "; it was delivered %s%d times in all", has_beginning ? "" : "at least ",
                       deliveries);
    if (kind != NULL && sentence.size > 0)
        buffer_printf(out, "%s %s: %s\n", kind, job->key.data, sentence.data);
    if (advice != NULL)
        buffer_printf(&shown, " advice=%s", advice);
    if (kind != NULL && shown.size > 0 && tells_events)
        buffer_printf(out, "events%s\n", shown.data);
    buffer_fini(&shown);
    buffer_fini(&sentence);
    buffer_fini(&all);
    return true;
}

static bool tell_jobs(const struct log *log, struct bytes id, bool tells_events, struct buffer *out)
{
    bool is_found = id.size == 0, is_told = false;
    struct job_events events;
    struct job_id job_id;

    job_events_sort(&events, log);
    LIST_FOR_EACH (const struct event_group, job, &events.jobs, in_jobs) {
        if (id.size > 0 && !bytes_equal(job->key, id))
            continue;
        is_told = tell(&events, job, id.size > 0, tells_events, out);
        is_found = true;
    }
    job_events_fini(&events);
    if (id.size == 0 || is_told || events.is_whole || !job_id_parse(id, &job_id))
        return is_found;
    buffer_printf(out, "unknown %.*s: it may be older than the log\n", BYTES_ARG(id));
    return true;
}

bool why_explain(const struct log *log, struct bytes id, struct buffer *out)
{
    return tell_jobs(log, id, false, out);
}

void why_explain_all(const struct log *log, struct buffer *out)
{
    why_explain_failures(log, true, out);
    tell_jobs(log, bytes_of(""), true, out);
}

void mockd_end_log(struct mockd *cluster)
{
    struct buffer why = {0};

    assert(!cluster->log.is_telling);
    if (!log_is_on(&cluster->log))
        return;
    why_explain_all(&cluster->log, &why);
    for (struct bytes rest = buffer_bytes(&why); rest.size > 0;) {
        struct bytes sentence = bytes_cut(&rest, '\n');

        why.data[sentence.data + sentence.size - why.data] = '\0';
        log_event(&cluster->log, EVENT_NOTE, .word = "why", .text = sentence.data);
    }
    buffer_fini(&why);
    cluster->log.on_event = NULL;
}

int mockd_free(struct mockd *cluster)
{
    const char *step, *reason;
    int rc = 0;

    if (cluster == NULL)
        return 0;
    step = cluster_unfinished(cluster, &reason);
    if (step != NULL && !cluster->options.allow_unfinished) {
        fprintf(stderr, "mockd: unfinished step: %s: %s\n", step, reason);
        rc = MOCKD_FAILED;
    }
    mockd_end_log(cluster);
    cluster_free(cluster);
    return rc;
}
