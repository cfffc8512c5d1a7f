/* SPDX-License-Identifier: MIT */
#include "mockd/harness/why/why.h"

#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/why/rules.h"
#include "mockd/harness/why/why_clients.h"

#include <assert.h>

void mockd_set_diagnosis_deadline(struct mockd *cluster, int64_t (*now_us)(void), int64_t deadline_us)
{
    cluster->diagnosis_clock_us = now_us;
    cluster->diagnosis_deadline_us = deadline_us;
}

static bool is_out_of_time(const struct mockd *cluster)
{
    if (cluster->diagnosis_clock_us == NULL)
        return false;
    return cluster->diagnosis_clock_us() >= cluster->diagnosis_deadline_us;
}

/* ---- Deciding which jobs need a diagnosis ---- */

/* Returns true if the job needs a diagnosis for `outcome`. A duplicate can also be lost or left over. */
static bool has_outcome(const struct job_events *events, const struct job_event_group *job,
                        enum diagnosis_kind outcome)
{
    if (outcome == DIAGNOSIS_DUPLICATE)
        return job->deliveries > 1;

    /* Diagnosing any other outcome requires the job's ledger record and complete history. */
    if (job->record == NULL || !job_events_has_start(events, job))
        return false;
    if (job->record->state == LEDGER_LOST)
        return outcome == DIAGNOSIS_LOST;

    /* A redelivered job already has a diagnosis, so it gets another only if its worker seems to be stuck. */
    if (job->record->state == LEDGER_OUTSTANDING) {
        bool is_past_retry = events->now_us - job->delivered_at_us > job->record->retry_s * SECOND_US;

        return outcome == DIAGNOSIS_LEFTOVER && (job->deliveries <= 1 || is_past_retry);
    }
    return outcome == DIAGNOSIS_REMOVED && job->deliveries == 0;
}

/* ---- Writing a job's diagnosis ---- */

enum {
    CAUSES_MAX = 3,

    /* Explaining a redelivery can take a scan of the job's history, so only some of a long series are
     * examined: this many at its start, at its end, and in between if their course is new. */
    EXAMINED_MAX = 50,
};

/* Hashes what happened in [begin, end), but not when or to which client. */
static uint64_t hash_course(const struct log_event *begin, const struct log_event *end)
{
    const uint64_t prime = UINT64_C(0x100000001b3); /* as in FNV-1a */
    uint64_t hash = 0;

    for (const struct log_event *event = begin; event < end; event++) {
        const char *cause = log_event_is_caused_by_fault(event) ? "fault" : event->by;
        const char *const strings[] = {event->node, event->word, cause};

        hash = (hash ^ event->kind) * prime;
        hash = (hash ^ event->result) * prime;
        hash = (hash ^ event->delivery) * prime;
        for (size_t i = 0; i < ARRAY_LEN(strings); i++) {
            for (const char *c = strings[i]; *c != '\0'; c++)
                hash = (hash ^ (unsigned char)*c) * prime;
        }
    }
    return hash;
}

/* Adds the course to the set. Returns false if it was already there, or the set is full. */
static bool add_course(struct table *courses, uint64_t hash)
{
    return courses->count < 2 * EXAMINED_MAX &&
           table_add_key(courses, (struct bytes){(const char *)&hash, sizeof(hash)});
}

/* Copies `text` to `key` without the first occurrence of `client`. Two causes that differ only in the name of
 * the worker therefore have the same key. */
static void strip_client_name(const char *text, const char *client, struct buffer *key)
{
    const char *name = strstr(text, client);

    key->size = 0;
    if (name == NULL)
        buffer_printf(key, "%s", text);
    else
        buffer_printf(key, "%.*s%s", (int)(name - text), text, name + strlen(client));
}

/* Explains each redelivery in order, skipping repeated causes and stopping after CAUSES_MAX causes. */
static void explain_redeliveries(const struct job_history *history)
{
    const struct log_event *prev = history_find(history, ANY_DELIVERY);
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer citations = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer key = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer printed_keys = {0};
    struct job_history draft = *history;
    [[gnu::cleanup(table_fini)]] struct table courses = {0};
    int causes = 0;

    /* Write each cause to scratch buffers first, because repeated causes are recognized by their text. */
    draft.out = &text;
    draft.citations = &citations;

    for (int number = 1; causes < CAUSES_MAX; number++) {
        const struct log_event *cur = log_find_first(prev + 1, history->end, ANY_DELIVERY);

        if (cur == NULL)
            break;

        bool is_new = add_course(&courses, hash_course(prev, cur));
        bool is_near_edge = number <= EXAMINED_MAX || history->deliveries - number <= EXAMINED_MAX;

        if (!is_new && !is_near_edge) {
            prev = cur;
            continue;
        }
        if (causes > 0 && is_out_of_time(history->log->cluster))
            break;

        text.size = 0;
        citations.size = 0;
        history_cite(&draft, prev);
        history_cite(&draft, cur);
        explain_duplicate(&draft, prev, cur);
        draft.advice = NULL; /* only the first cause selects the advice */

        /* If only a later redelivery is unexplained, keep the earlier causes instead of giving up. */
        if (*history->has_given_up) {
            *history->has_given_up = causes == 0;
            break;
        }

        strip_client_name(text.data, prev->from, &key);
        if (causes == 0 || strstr(printed_keys.data, key.data) == NULL) {
            history_printf(history, "%s%s", causes > 0 ? "; then " : "", text.data);
            buffer_add_bytes(history->citations, buffer_bytes(&citations));
            buffer_printf(&printed_keys, "%s\n", key.data);
            causes++;
        }
        prev = cur;
    }
}

static void explain_removal(const struct job_history *history)
{
    const struct log_event *removal = history_find(history, FILTER(EVENT_JOB, "acked gone", .by = ACKS));
    const char *verb;

    if (removal == NULL || removal->from[0] == '\0')
        return;

    verb = is_one_of(removal->by, "DELJOB") ? "deleted" : "acknowledged";
    history_report(history, removal, "%s %s the job with %s", removal->from, verb, removal->by);
}

/* Writes the diagnosis to history->out, or nothing if the job turns out not to need a diagnosis. See
 * explain_leftover_job for `include_unacked`. */
static void explain_outcome(const struct job_history *history, enum diagnosis_kind outcome,
                            bool include_unacked)
{
    switch (outcome) {
    case DIAGNOSIS_DUPLICATE:
        explain_redeliveries(history);
        if (history->deliveries > 2) {
            history_printf(history, "; the job was delivered %s%d times in total",
                           history->has_start ? "" : "at least ", history->deliveries);
        }
        break;
    case DIAGNOSIS_LOST:
        explain_lost_job(history);
        break;
    case DIAGNOSIS_LEFTOVER:
        if (history->deliveries > 1)
            explain_leftover_redelivery(history);
        else
            explain_leftover_job(history, include_unacked);
        break;
    case DIAGNOSIS_REMOVED:
        explain_removal(history);
        break;
    default:
        break;
    }
}

/* Returns the end of the range of events that could have led to `outcome`. */
static const struct log_event *find_end_of_evidence(const struct job_history *history,
                                                    enum diagnosis_kind outcome)
{
    /* Stop after the first redelivery, because later redeliveries usually have the same cause. */
    if (outcome == DIAGNOSIS_DUPLICATE) {
        const struct log_event *first = history_find(history, ANY_DELIVERY);
        const struct log_event *second = log_find_first(first + 1, history->end, ANY_DELIVERY);

        return second + 1;
    }
    return outcome == DIAGNOSIS_LOST ? history_find_event_after_loss(history) : history->end;
}

/* Replaces the diagnosis with plain facts if the rules gave up or cannot be trusted. */
static void apply_fallback(const struct job_history *history, enum diagnosis_kind outcome)
{
    /* The rules assume that no node's clock is skewed. */
    bool has_skew = history_find(history, FILTER(EVENT_NODE, "skew")) != NULL;
    bool needs_fallback = *history->has_given_up || (has_skew && history->out->size > 0);

    if (!needs_fallback)
        return;

    history_clear(history);
    if (outcome == DIAGNOSIS_LEFTOVER && history->deliveries > 1)
        explain_last_recipient(history);
    else
        explain_without_cause(history, outcome, find_end_of_evidence(history, outcome));
}

static struct bytes get_queue(const struct job_history *history)
{
    const struct log_event *creation = history_find_creation_event(history);

    if (history->record != NULL)
        return buffer_bytes(&history->record->queue->name);
    return creation != NULL ? creation->queue : (struct bytes){0};
}

/* Appends a line for each fault, outage and pause that the diagnosis cites. */
static void print_cited_faults(const struct job_history *history, struct buffer *out)
{
    for (const struct log_event *event = history->events; event < history->end; event++) {
        bool is_fault = event->kind == EVENT_FAULT || event->kind == EVENT_NODE || event->kind == EVENT_PAUSE;

        if (is_fault && history_is_cited(history, event))
            buffer_printf(out, "%s %s %s\n", event->node, event->word,
                          event->kind == EVENT_FAULT ? event->text : "");
    }
}

/* Appends the finished diagnosis, if any, to `out`. */
static void append_result(const struct job_history *history, enum diagnosis_kind outcome,
                          struct diagnosis_list *out)
{
    const char *advice = *history->advice;
    bool is_never_requested = advice != NULL && strcmp(advice, "never-requested") == 0;
    [[gnu::cleanup(buffer_fini)]] struct buffer faults = {0};

    print_cited_faults(history, &faults);

    const struct diagnosis diagnosis = {
        .kind = outcome,
        .subject = history->id,
        .queue = get_queue(history),
        .text = buffer_bytes(history->out),
        .citations = buffer_bytes(history->citations),
        .faults = buffer_bytes(&faults),
        .advice = advice,
        .is_never_requested = is_never_requested && outcome == DIAGNOSIS_LEFTOVER,
    };

    if (diagnosis.text.size > 0)
        diagnosis_list_add(out, &diagnosis);
}

/* Collects a job's history and appends the diagnosis for `outcome`, if any, to `out`. */
static void append_diagnosis(const struct job_events *events, const struct job_event_group *job,
                             enum diagnosis_kind outcome, bool include_unacked, struct diagnosis_list *out)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer collected = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer citations = {0};
    const char *advice = NULL;
    bool has_given_up = false;
    struct job_history history = {
        .id = job->key,
        .record = job->record,
        .log = events,
        .group = job,
        .has_start = job_events_has_start(events, job),
        .deliveries = job->deliveries,
        .out = &text,
        .citations = &citations,
        .advice = &advice,
        .has_given_up = &has_given_up,
    };

    history.events = job_events_collect(events, job, &collected, &history.end);
    explain_outcome(&history, outcome, include_unacked);
    apply_fallback(&history, outcome);
    append_result(&history, outcome, out);
}

/* ---- Entry points ---- */

static void explain_jobs_with_outcome(const struct job_events *events, enum diagnosis_kind outcome,
                                      struct diagnosis_list *out)
{
    LIST_FOR_EACH (const struct job_event_group, job, &events->jobs, in_list) {
        if (!has_outcome(events, job, outcome))
            continue;
        if (is_out_of_time(events->cluster))
            return;

        /* The log cannot tell a stuck worker from a busy one, but a stuck one soon has the oldest job. */
        bool include_unacked = job_events_is_oldest_unacked(events, job);

        append_diagnosis(events, job, outcome, include_unacked, out);
    }

    LIST_FOR_EACH (const struct ledger_job, record, &events->cluster->ledger->jobs, in_list)
        explain_evicted_job(events, record, outcome, out);
}

/* The worst outcomes come first, so that a report can omit the end of the list. Removing a job is deliberate,
 * so that outcome is not listed. */
void why_explain_jobs(const struct mockd *cluster, struct diagnosis_list *out)
{
    const struct job_events *events = job_events_get(cluster);

    explain_jobs_with_outcome(events, DIAGNOSIS_LOST, out);
    explain_jobs_with_outcome(events, DIAGNOSIS_DUPLICATE, out);
    explain_jobs_with_outcome(events, DIAGNOSIS_LEFTOVER, out);
    explain_pruned_jobs(cluster->ledger, out);
}

void why_explain_lost_and_duplicate_jobs(const struct mockd *cluster, struct diagnosis_list *out)
{
    const struct job_events *events = job_events_get(cluster);

    explain_jobs_with_outcome(events, DIAGNOSIS_LOST, out);
    explain_jobs_with_outcome(events, DIAGNOSIS_DUPLICATE, out);
    explain_pruned_jobs(cluster->ledger, out);
}

static const struct ledger_job *find_record(const struct ledger *ledger, struct bytes id)
{
    LIST_FOR_EACH (const struct ledger_job, record, &ledger->jobs, in_list) {
        if (bytes_equal(job_id_bytes(&record->id), id))
            return record;
    }
    return NULL;
}

bool why_explain_job(const struct mockd *cluster, struct bytes id, struct diagnosis_list *out)
{
    const struct job_event_group *job;
    const struct job_events *events = job_events_get_for_job(cluster, id, &job);
    const struct ledger_job *record = events->is_complete ? NULL : find_record(cluster->ledger, id);
    size_t count_before = out->count;
    struct job_id parsed;

    for (enum diagnosis_kind outcome = 0; outcome <= DIAGNOSIS_REMOVED; outcome++) {
        if (job != NULL && has_outcome(events, job, outcome))
            append_diagnosis(events, job, outcome, true /* include_unacked */, out);
        if (record != NULL)
            explain_evicted_job(events, record, outcome, out);
    }

    /* An empty diagnosis is conclusive only if all of the job's events are still in the log. */
    if (out->count > count_before || (job != NULL && job_events_has_start(events, job)))
        return true;

    /* A truncated log cannot prove that the job never existed or had no problem. */
    if (events->is_complete || !job_id_parse(id, &parsed))
        return false;
    diagnosis_list_add(out, &(struct diagnosis){.kind = DIAGNOSIS_UNKNOWN,
                                                .subject = id,
                                                .text = bytes_of("the job may predate the log")});
    return true;
}

void why_explain_run(const struct mockd *cluster, struct diagnosis_list *out)
{
    why_explain_client_problems(cluster, WHY_OMIT_IDLE_WORKERS, out);
    why_explain_jobs(cluster, out);
}

static void log_diagnoses(struct mockd *cluster)
{
    [[gnu::cleanup(diagnosis_list_fini)]] struct diagnosis_list diagnoses = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer lines = {0};

    /* Generate every diagnosis before logging any, because log_event invalidates pointers into the log. */
    why_explain_run(cluster, &diagnoses);
    diagnosis_list_print(&diagnoses, DIAGNOSIS_FORMAT_LOG, &lines);

    for (char *rest = lines.data; rest != NULL && *rest != '\0';) {
        const char *line = strsep(&rest, "\n");

        log_event(&cluster->log, EVENT_NOTE, .word = "why", .text = line);
    }
}

void mockd_end_log(struct mockd *cluster)
{
    struct log *log = &cluster->log;

    assert(!log->in_callback);

    /* Without on_event, only a report could show these events, and it has its own diagnoses. */
    if (log_is_enabled(log) && log->on_event != NULL)
        log_diagnoses(cluster);
    log->is_enabled = false;
}
