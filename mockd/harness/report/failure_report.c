/* SPDX-License-Identifier: MIT */
/* The report of a failed test. It has four sections: diagnoses, the transcript, incidental notes and the
 * latest events. Each is limited in length, however long the test was. The fixtures print an even shorter
 * summary, and save the report. */
#include "mockd/harness/report/failure_report.h"

#include "mockd/base/lang/passwords.h"
#include "mockd/base/utf8.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/cluster/recording/recording.h"
#include "mockd/harness/report/save.h"
#include "mockd/harness/steps/step.h"
#include "mockd/harness/why/history_requests.h"
#include "mockd/harness/why/log_filter.h"
#include "mockd/harness/why/why.h"
#include "mockd/harness/why/why_clients.h"
#include "mockd/harness/why/why_failures.h"

#include <assert.h>
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    DIAGNOSES_MAX = 4,      /* of each kind */
    QUEUES_MAX = 4,         /* further diagnoses of each kind, each for a queue that has none yet */
    TRANSCRIPT_LINES = 200, /* at each end of a long transcript */
    EVENTS_MAX = 20,

    /* A long line is shortened in the middle, because ADDJOB's options follow the body. */
    LINE_SIZE_MAX = 300,
    LINE_HEAD_SIZE = 120,
    LINE_TAIL_SIZE = 80,

    /* Limits for the summary. */
    SUMMARY_QUEUES_MAX = 8,
    SUMMARY_HITS_MAX = 4,
    SUMMARY_JOBS_MAX = 2, /* replaces DIAGNOSES_MAX, except for notes */
};

/* ---- Diagnoses ---- */

enum unrequested_jobs {
    LIST_UNREQUESTED_JOBS,
    OMIT_UNREQUESTED_JOBS, /* omit the diagnoses that have is_never_requested set */
};

/* Appends the first `count` diagnoses of the given kind, and then the first of each further queue, which a
 * backlog would otherwise hide. Returns the number of diagnoses omitted for lack of room. */
static uint64_t append_first_diagnoses(const struct diagnosis_list *diagnoses, enum diagnosis_kind kind,
                                       size_t count, enum unrequested_jobs unrequested_jobs,
                                       struct buffer *out)
{
    [[gnu::cleanup(table_fini)]] struct table shown_queues = {0};
    size_t shown = 0;
    uint64_t omitted = 0;

    for (size_t i = 0; i < diagnoses->count; i++) {
        const struct diagnosis *diagnosis = &diagnoses->items[i];
        bool has_room = shown < count + QUEUES_MAX;

        if (diagnosis->kind != kind)
            continue;
        if (diagnosis->is_never_requested && unrequested_jobs == OMIT_UNREQUESTED_JOBS)
            continue;

        bool adds_queue = has_room && table_add_key(&shown_queues, diagnosis->queue);

        if (shown < count || adds_queue) {
            diagnosis_print(diagnosis, DIAGNOSIS_FORMAT_QUERY, out);
            buffer_add_char(out, '\n');
            shown++;
        } else {
            omitted += 1 + diagnosis->merged_count;
        }
    }
    return omitted;
}

static void append_omitted(uint64_t count, const char *noun, struct buffer *out)
{
    if (count > 0)
        buffer_printf(out, "... %" PRIu64 " more %s%s omitted\n", count, noun, count == 1 ? "" : "s");
}

static void collect_diagnoses(const struct mockd *cluster, enum why_idle_workers idle_workers,
                              struct diagnosis_list *diagnoses)
{
    why_explain_client_problems(cluster, idle_workers, diagnoses);
    why_explain_jobs(cluster, diagnoses);
    diagnosis_list_merge(diagnoses);
}

/* `jobs_max` limits each kind of job diagnosis; see append_first_diagnoses. */
static void append_diagnoses(const struct diagnosis_list *diagnoses, size_t jobs_max,
                             enum unrequested_jobs unrequested_jobs, struct buffer *out)
{
    const struct {
        enum diagnosis_kind kind;
        const char *noun;
        size_t count;
    } groups[] = {
        {DIAGNOSIS_LOST, "lost job", jobs_max},
        {DIAGNOSIS_DUPLICATE, "duplicate", jobs_max},
        {DIAGNOSIS_LEFTOVER, "leftover job", jobs_max},
        {DIAGNOSIS_NOTE, "note", DIAGNOSES_MAX},
    };

    for (size_t i = 0; i < ARRAY_LEN(groups); i++) {
        uint64_t omitted =
            append_first_diagnoses(diagnoses, groups[i].kind, groups[i].count, unrequested_jobs, out);

        append_omitted(omitted, groups[i].noun, out);
    }
}

/* ---- Client names ---- */

static bool contains_word(const char *text, const char *word)
{
    for (const char *at = strstr(text, word); at != NULL; at = strstr(at + 1, word)) {
        bool starts_word = at == text || !isalnum((unsigned char)at[-1]);
        bool ends_word = !isalnum((unsigned char)at[strlen(word)]);

        if (starts_word && ends_word)
            return true;
    }
    return false;
}

/* Returns true if the name of `conn` should be reported for its number. Numbers start over when a node
 * restarts, so all connections with that number must have the same name, and only the first is reported. */
static bool should_report_name(const struct mockd *cluster, const struct recorded_conn *conn)
{
    bool has_restarted = cluster->processes[conn->node].runs > 1;

    /* The recording forgets a closed connection once its events have been evicted. */
    if (has_restarted && cluster->recording->dropped_requests + cluster->recording->dropped_polls > 0)
        return false;

    LIST_FOR_EACH (const struct recorded_conn, other, &cluster->recording->conns, in_list) {
        if (!other->is_logged_by_number || other->node != conn->node || other->number != conn->number)
            continue;

        if (other->opened_at < conn->opened_at)
            return false;
        if (other->name == NULL || strcmp(other->name, conn->name) != 0)
            return false;
    }
    return true;
}

/* Appends the name of each client that `diagnoses` mention by number. */
static void append_client_names(const struct mockd *cluster, const char *diagnoses, struct buffer *out)
{
    LIST_FOR_EACH (const struct recorded_conn, conn, &cluster->recording->conns, in_list) {
        char label[32];

        if (conn->name == NULL || !conn->is_logged_by_number)
            continue;

        snprintf(label, sizeof(label), "%s.%" PRIu64, mockd_node_name(cluster, conn->node), conn->number);
        if (contains_word(diagnoses, label) && should_report_name(cluster, conn))
            buffer_printf(out, "client %s is named %s\n", label, conn->name);
    }
}

/* ---- Transcript ---- */

static void shorten_long_lines(struct bytes lines, struct buffer *out)
{
    while (lines.size > 0) {
        struct bytes line = bytes_next_token(&lines, '\n');

        /* A comment may explain why a step failed, and replays the same whatever its length. */
        if (line.size <= LINE_SIZE_MAX || bytes_has_prefix(line, "#")) {
            buffer_printf(out, "%.*s\n", BYTES_ARG(line));
            continue;
        }

        struct bytes head = utf8_head(line, LINE_HEAD_SIZE);
        struct bytes tail = utf8_tail(line, LINE_TAIL_SIZE);

        buffer_printf(out, "%.*s[... %zu bytes ...]%.*s\n", BYTES_ARG(head),
                      line.size - head.size - tail.size, BYTES_ARG(tail));
    }
}

static void append_transcript(struct mockd *cluster, struct buffer *out)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer full = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer excerpt = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer shown = {0};
    size_t omitted_polls = recording_write_without_polls(cluster, &full);

    transcript_write_excerpt(buffer_bytes(&full), TRANSCRIPT_LINES, &excerpt);
    shorten_long_lines(buffer_bytes(&excerpt), &shown);

    if (omitted_polls > 0 || !bytes_equal(buffer_bytes(&shown), buffer_bytes(&full)))
        buffer_add_text(out, "# This scenario is abridged, and may not replay.\n"
                             "# For an exact copy, run the step `save failed.scn` (in C, mockd_save).\n");
    if (omitted_polls > 0)
        buffer_printf(out, "# Repeated polls omitted: %zu\n", omitted_polls);
    buffer_add_bytes(out, buffer_bytes(&shown));
}

/* ---- Events ---- */

/* Selects the events to leave out. `next` is NULL for the last event. */
typedef bool event_filter_fn(const struct log_event *event, const struct log_event *next);

/* Returns true for client traffic, which the transcript shows, and for the NEEDJOBS messages that repeat
 * while a client polls. */
static bool is_routine_beside_transcript(const struct log_event *event, const struct log_event *next)
{
    if (event->kind == EVENT_REQUEST || event->kind == EVENT_REPLY)
        return true;
    return is_one_of(event->word, "connected closed NEEDJOBS");
}

static bool is_fault_on_same_link(const struct log_event *event, const struct log_event *sent)
{
    return event->kind >= EVENT_LOST && is_same_client(event, sent) && is_same_node(event, sent);
}

static bool is_routine_in_scenario(const struct log_event *event, const struct log_event *next)
{
    /* A node repeats NEEDJOBS while a client is blocked, so one is worth showing only if a fault hit it. */
    if (log_event_matches(event, &FILTER(EVENT_SENT, "NEEDJOBS")))
        return next == NULL || !is_fault_on_same_link(next, event);
    if (event->kind == EVENT_SENT || event->kind == EVENT_ARRIVED)
        return is_one_of(event->word, "PING PONG MEET FAIL NEEDJOBS");

    /* A `heal` releases every held message, and the report shows the diagnoses separately. */
    return event->kind == EVENT_RELEASED || log_event_matches(event, &FILTER(EVENT_NOTE, "why"));
}

/* Appends the last `limit` events that are not routine, each followed by `line_end`. */
static void append_latest_events(const struct log *log, size_t limit, event_filter_fn *is_routine,
                                 char line_end, struct buffer *out)
{
    size_t count;
    const struct log_event *events = log_events(log, &count);
    const struct log_event **selected = xcalloc(limit, sizeof(const struct log_event *));
    size_t first = limit;

    for (size_t i = count; i > 0 && first > 0; i--) {
        if (!is_routine(&events[i - 1], i < count ? &events[i] : NULL))
            selected[--first] = &events[i - 1];
    }

    for (size_t i = first; i < limit; i++) {
        log_print_event(selected[i], out);
        buffer_add_char(out, line_end);
    }
    free(selected);
}

void failure_events_write(const struct mockd *cluster, size_t count, struct buffer *out)
{
    append_latest_events(&cluster->log, count, is_routine_in_scenario, '\0', out);
}

/* ---- The report ---- */

/* Appends the lines of some diagnoses, the names of their clients and a blank line, unless there are none. */
static void append_section(const struct mockd *cluster, const struct buffer *diagnoses, struct buffer *out)
{
    if (diagnoses->size == 0)
        return;

    buffer_add_text(out, diagnoses->data);
    append_client_names(cluster, diagnoses->data, out);
    buffer_add_char(out, '\n');
}

void failure_report_write(struct mockd *cluster, struct buffer *out)
{
    [[gnu::cleanup(diagnosis_list_fini)]] struct diagnosis_list list = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer diagnoses = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer notes = {0};

    collect_diagnoses(cluster, WHY_LIST_IDLE_WORKERS, &list);

    const struct diagnosis_list relevant = {.items = list.items,
                                            .count = diagnosis_list_count_relevant(&list)};
    const struct diagnosis_list incidental = {.items = list.items + relevant.count,
                                              .count = list.count - relevant.count};

    append_diagnoses(&relevant, DIAGNOSES_MAX, LIST_UNREQUESTED_JOBS, &diagnoses);
    append_diagnoses(&incidental, DIAGNOSES_MAX, LIST_UNREQUESTED_JOBS, &notes);

    /* Unlike the diagnoses, the ledger covers the whole test. */
    if (log_is_truncated(&cluster->log))
        buffer_printf(&diagnoses,
                      "Some jobs are too old to diagnose. Jobs lost in the whole test: %" PRIu64 "\n",
                      cluster->ledger->totals.in_state[LEDGER_LOST]);

    append_section(cluster, &diagnoses, out);
    append_transcript(cluster, out);
    buffer_add_char(out, '\n');
    append_section(cluster, &notes, out);
    append_latest_events(&cluster->log, EVENTS_MAX, is_routine_beside_transcript, '\n', out);
}

/* ---- The summary ---- */

static void append_queue_totals(const struct job_events *events, const struct ledger_queue *queue,
                                struct buffer *out)
{
    static const enum ledger_state states[] = {LEDGER_COMPLETED, LEDGER_OUTSTANDING, LEDGER_LOST,
                                               LEDGER_DELETED};

    buffer_add_text(out, "queue ");
    buffer_add_quoted(out, buffer_bytes(&queue->name), LINE_HEAD_SIZE);
    buffer_printf(out, ": %" PRIu64 " added", ledger_count_added(&queue->totals));
    for (size_t i = 0; i < ARRAY_LEN(states); i++) {
        uint64_t count = queue->totals.in_state[states[i]];

        if (count > 0)
            buffer_printf(out, ", %" PRIu64 " %s", count, ledger_state_name(states[i]));
    }

    bool has_jobs_left = queue->totals.in_state[LEDGER_OUTSTANDING] > 0;

    if (has_jobs_left && job_events_is_never_requested(events, buffer_bytes(&queue->name))) {
        buffer_add_text(out, "; no GETJOB for this queue");
        job_events_print_requested_queues(events, ", only for ", out);
    }
    buffer_add_char(out, '\n');
}

static void append_totals(const struct mockd *cluster, struct buffer *out)
{
    const struct ledger *ledger = cluster->ledger;
    const struct job_events *events;
    uint64_t count = 0;

    if (ledger_count_added(&ledger->totals) == 0) {
        buffer_add_text(out, "no job was added\n");
        return;
    }

    events = job_events_get(cluster);
    LIST_FOR_EACH (const struct ledger_queue, queue, &ledger->queues, in_list) {
        count++;
        if (count <= SUMMARY_QUEUES_MAX)
            append_queue_totals(events, queue, out);
    }

    if (count > SUMMARY_QUEUES_MAX)
        append_omitted(count - SUMMARY_QUEUES_MAX, "queue", out);
    if (ledger->discarded_queues > 0)
        buffer_add_text(out, "the oldest idle queues were discarded, so these totals may be incomplete\n");
}

/* Appends a line such as "`fault A on QLEN : close` hit A.1: QLEN mail". */
static void append_hit(const struct job_history *history, const struct log_event *hit, struct buffer *out)
{
    const struct log_event *fault = history_find_fault_start(history, hit);
    const struct log_event *request = history_find_request(history, hit, NULL);

    if (fault != NULL)
        buffer_printf(out, "`%s` hit %s:", fault->text, hit->from);
    else
        buffer_printf(out, "a fault that predates the log hit %s:", hit->from);

    if (request != NULL)
        request_print_redacted(request->argv, request->argc, out);
    else
        buffer_add_text(out, " a request that predates the log");
    buffer_add_char(out, '\n');
}

static void append_first_hits(const struct log *log, struct buffer *out)
{
    const struct job_history history = history_of_log(log, NULL, NULL);
    uint64_t count = 0;

    for (const struct log_event *event = history.events; event < history.end; event++) {
        if (event->kind != EVENT_HIT)
            continue;

        count++;
        if (count <= SUMMARY_HITS_MAX)
            append_hit(&history, event, out);
    }
    if (count > SUMMARY_HITS_MAX)
        append_omitted(count - SUMMARY_HITS_MAX, "hit", out);
}

/* Cuts the end of each long line rather than its middle, because a diagnosis starts with its first cause. */
static void truncate_long_lines(struct bytes lines, struct buffer *out)
{
    while (lines.size > 0) {
        struct bytes line = bytes_next_token(&lines, '\n');
        struct bytes head = utf8_head_escaped(line, LINE_SIZE_MAX - strlen("..."));

        if (line.size <= LINE_SIZE_MAX)
            buffer_printf(out, "%.*s\n", BYTES_ARG(line));
        else
            buffer_printf(out, "%.*s...\n", BYTES_ARG(head));
    }
}

void failure_summary_write(const struct mockd *cluster, struct buffer *out)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer lines = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer names = {0};
    [[gnu::cleanup(diagnosis_list_fini)]] struct diagnosis_list diagnoses = {0};

    assert(log_is_enabled(&cluster->log));

    /* The totals say which queues no GETJOB has named, unless there are too many queues to show. */
    bool has_all_totals = cluster->ledger->queues_by_name.count <= SUMMARY_QUEUES_MAX;
    enum unrequested_jobs unrequested_jobs = has_all_totals ? OMIT_UNREQUESTED_JOBS : LIST_UNREQUESTED_JOBS;

    if (cluster_is_real(cluster))
        buffer_printf(&lines, REAL_NOTICE "%s\n", mockd_real_version(cluster));
    if (mockd_crash_error(cluster) != NULL)
        buffer_printf(&lines, "%s\n", mockd_crash_error(cluster));
    append_totals(cluster, &lines);
    if (log_is_truncated(&cluster->log))
        buffer_add_text(
            &lines,
            "the start of the test is too old to be in the log, so its hits and diagnoses are missing\n");
    if (cluster->recording->dropped_requests > 0)
        buffer_add_text(&lines,
                        "the first requests are too old to be in the scenario, so it may not replay\n");
    else if (cluster->recording->dropped_polls > 0)
        buffer_add_text(&lines, "the oldest idle polls are not in the scenario, so it may not replay\n");
    append_first_hits(&cluster->log, &lines);

    /* Waiting for a job is normal, unless nothing else explains the failure: the test may be what waits. */
    collect_diagnoses(cluster, WHY_OMIT_IDLE_WORKERS, &diagnoses);
    if (diagnosis_list_count_relevant(&diagnoses) == 0) {
        diagnosis_list_fini(&diagnoses);
        collect_diagnoses(cluster, WHY_LIST_IDLE_WORKERS, &diagnoses);
    }
    append_diagnoses(&diagnoses, SUMMARY_JOBS_MAX, unrequested_jobs, &lines);
    truncate_long_lines(buffer_bytes(&lines), out);

    append_client_names(cluster, out->data, &names);
    truncate_long_lines(buffer_bytes(&names), out);
}

void failure_notes_write(const struct mockd *cluster, struct buffer *out)
{
    [[gnu::cleanup(diagnosis_list_fini)]] struct diagnosis_list notes = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer shown = {0};
    uint64_t omitted;

    why_explain_failures(cluster, &notes);
    omitted = append_first_diagnoses(&notes, DIAGNOSIS_NOTE, DIAGNOSES_MAX, LIST_UNREQUESTED_JOBS, &shown);
    append_omitted(omitted, "note", &shown);
    truncate_long_lines(buffer_bytes(&shown), out);
}
