/* SPDX-License-Identifier: MIT */
#include "mockd/harness/control/queries.h"

#include "mockd/base/reply.h"
#include "mockd/harness/cluster/outages.h"
#include "mockd/harness/cluster/recording/recording.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/report/failure_report.h"
#include "mockd/harness/report/save.h"
#include "mockd/harness/steps/step.h"
#include "mockd/harness/why/why.h"
#include "mockd/harness/why/why_clients.h"
#include "mockd/harness/why/why_failures.h"

#include <inttypes.h>
#include <stdio.h>

/* Appends an array of field names and values that describes node `index`, which may be down. */
static void reply_add_node(struct buffer *out, const struct mockd *cluster, int index)
{
    const struct node *node = cluster->processes[index].node;
    const struct address *announced = &cluster->announced[index];
    struct outages outages = outages_get(&cluster->processes[index]);
    size_t start = out->size;

    reply_add_text_field(out, "name", mockd_node_name(cluster, index));
    reply_add_text_field(out, "id", mockd_node_id(cluster, index));

    /* The port is 0 unless an `announce` step has overridden the node's address. */
    if (announced->port != 0) {
        reply_add_text_field(out, "host", announced->host);
        reply_add_integer_field(out, "port", announced->port);
    } else {
        reply_add_text_field(out, "host", mockd_node_host(cluster, index));
        reply_add_integer_field(out, "port", mockd_node_port(cluster, index));
    }

    reply_add_text_field(out, "state", outages.count > 0 ? outages.names[0] : "up");
    reply_add_integer_field(out, "clients", node != NULL ? (int64_t)node->connected_count : 0);
    reply_add_integer_field(out, "jobs", node != NULL ? (int64_t)node->jobs.count : 0);
    reply_add_integer_field(out, "queues", node != NULL ? (int64_t)node->queues.count : 0);
    reply_wrap_in_array(out, start);
}

bool query_nodes(struct mockd *cluster, struct buffer *out, struct args *args)
{
    reply_array(out, (size_t)mockd_node_count(cluster));
    for (int i = 0; i < mockd_node_count(cluster); i++)
        reply_add_node(out, cluster, i);
    return true;
}

/* Replies with the active faults in order of precedence, which is newest first. */
bool query_faults(struct mockd *cluster, struct buffer *out, struct args *args)
{
    size_t list_start = out->size;

    LIST_FOR_EACH (struct activity, entry, &cluster->activities.entries, in_list) {
        size_t start = out->size;

        if (entry->done)
            continue;
        reply_add_text_field(out, "name", entry->name != NULL ? entry->name : "");
        reply_add_text_field(out, "step", entry->text);
        reply_add_integer_field(out, "hits", (int64_t)entry->hits);
        reply_wrap_in_array(out, start);
    }

    reply_wrap_in_array(out, list_start);
    return true;
}

/* Parses the arguments of a query that takes at most one number. Leaves *number unchanged if it is absent. */
static bool parse_optional_number(struct args *args, uint64_t *number)
{
    if (args_peek(args) != NULL && !args_parse_number(args, number))
        return false;
    return args_expect_end(args);
}

/* Replies with the event log, or with its last COUNT lines. Fails if any of them has been discarded. */
bool query_log(struct mockd *cluster, struct buffer *out, struct args *args)
{
    uint64_t count = UINT64_MAX;
    [[gnu::cleanup(buffer_fini)]] struct buffer lines = {0};
    size_t retained = log_count_recent(&cluster->log);

    if (!parse_optional_number(args, &count))
        return false;

    if (count > retained && retained < cluster->log.count)
        return args_fail(args,
                         "the event log has discarded events before its last %zu; pass a COUNT up to that, "
                         "or use --log for the whole log",
                         retained);

    log_print(&cluster->log, count < retained ? (size_t)count : retained, '\n', &lines);
    reply_lines(out, buffer_bytes(&lines));
    return true;
}

/* Replies with the diagnoses for blocked clients and for duplicate, lost and leftover jobs, or for a single
 * job if an ID is given. `why all` does not merge jobs with the same cause, and neither does `why events`,
 * which gives the diagnoses in event log format. */
bool query_why(struct mockd *cluster, struct buffer *out, struct args *args)
{
    bool as_events = args_consume_keyword(args, "events");
    bool lists_all = !as_events && args_consume_keyword(args, "all");
    struct bytes id = bytes_of(""); /* an empty ID selects all jobs */
    [[gnu::cleanup(diagnosis_list_fini)]] struct diagnosis_list diagnoses = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer lines = {0};

    if (!as_events && !lists_all && args_peek(args) != NULL)
        id = bytes_of(args_next(args));
    if (!args_expect_end(args))
        return false;

    if (as_events) {
        why_explain_failures(cluster, &diagnoses);
        why_explain_jobs(cluster, &diagnoses);
    } else if (id.size == 0) {
        why_explain_client_problems(cluster, WHY_LIST_IDLE_WORKERS, &diagnoses);
        why_explain_jobs(cluster, &diagnoses);
        if (!lists_all)
            diagnosis_list_merge(&diagnoses);
    } else if (!why_explain_job(cluster, id, &diagnoses)) {
        return args_fail_expected(args_unget(args), "a job ID");
    }

    diagnosis_list_print(&diagnoses, as_events ? DIAGNOSIS_FORMAT_LOG : DIAGNOSIS_FORMAT_QUERY, &lines);
    reply_lines(out, buffer_bytes(&lines));
    return true;
}

/* Replies with the IDs that the transcript calls $job1, $job2 and so on. */
static bool reply_with_job_ids(struct mockd *cluster, struct buffer *out, struct args *args)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer ids = {0};

    if (!args_expect_end(args))
        return false;

    recording_write_job_ids(cluster, &ids);
    reply_lines(out, buffer_bytes(&ids));
    return true;
}

/* Replies with the transcript in scenario syntax, optionally limited to the first and last COUNT lines. */
bool query_transcript(struct mockd *cluster, struct buffer *out, struct args *args)
{
    uint64_t count = UINT64_MAX;
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer excerpt = {0};
    size_t request_count;

    if (args_consume_keyword(args, "jobs"))
        return reply_with_job_ids(cluster, out, args);
    if (!parse_optional_number(args, &count))
        return false;

    /* A transcript without any requests is reported as empty. */
    request_count = recording_write_scenario(cluster, &text);
    if (request_count == 0)
        text.size = 0;

    transcript_write_excerpt(buffer_bytes(&text), count, &excerpt);
    reply_lines(out, buffer_bytes(&excerpt));
    return true;
}

static void reply_add_request(struct buffer *out, const struct mockd *cluster,
                              const struct request_summary *request)
{
    enum { FIELD_COUNT = 11 };
    char digest[17] = "";

    if (request->changes_job)
        snprintf(digest, sizeof(digest), "%016" PRIx64, request->digest);

    reply_array(out, 2 * FIELD_COUNT);
    reply_add_integer_field(out, "conn", (int64_t)request->connection);
    reply_add_integer_field(out, "opened-after", (int64_t)request->opened_after);
    reply_add_text_field(out, "node", mockd_node_name(cluster, request->node));
    reply_add_text_field(out, "command", request->command);
    reply_add_text_field(out, "fault", request->fault);
    reply_add_integer_field(out, "found-job", request->has_found_job ? 1 : 0);
    reply_add_integer_field(out, "probed-after", request->probed_after);
    reply_add_bytes_field(out, "queue", request->queue);
    reply_add_text_field(out, "digest", digest);
    reply_add_integer_field(out, "follows-redelivery", request->follows_redelivery ? 1 : 0);
    reply_add_text_field(out, "service", request->service);
}

/* Replies with the program's requests that follow the first SKIP, or with nil if any has been forgotten. The
 * helper's requests are omitted; see cmd_attach. struct request_summary describes the fields. */
bool query_requests(struct mockd *cluster, struct buffer *out, struct args *args)
{
    struct recording *recording = cluster->recording;
    size_t start = out->size;
    uint64_t skip = 0;
    uint64_t position;

    if (!parse_optional_number(args, &skip))
        return false;
    if (recording->lacks_summaries) {
        reply_nil_array(out);
        return true;
    }

    /* The oldest requests may have been evicted, so they have summaries. */
    for (uint64_t i = skip; i < recording->summary_count; i++)
        reply_add_request(out, cluster, &recording->summaries[i]);

    position = recording->summary_count;
    LIST_FOR_EACH (struct recorded_event, event, &recording->events, in_list) {
        if (event->kind != RECORDED_REQUEST || event->conn->is_helper || event->has_summary)
            continue;
        if (position >= skip) {
            struct request_summary summary = recording_summarize_request(recording, event);

            reply_add_request(out, cluster, &summary);
        }
        position++;
    }

    reply_wrap_in_array(out, start);
    return true;
}

/* Replies with mockd_crash_error, or nil if there is none. */
bool query_crash_error(struct mockd *cluster, struct buffer *out, struct args *args)
{
    const char *error = mockd_crash_error(cluster);

    if (error != NULL)
        reply_text(out, error);
    else
        reply_nil_array(out);
    return true;
}

/* Replies with the number of requests that preceded the clock's first skip, or nil if it has not skipped. */
bool query_first_skip(struct mockd *cluster, struct buffer *out, struct args *args)
{
    if (cluster->loop->has_skipped_ahead)
        reply_integer(out, (int64_t)cluster->loop->requests_before_skip);
    else
        reply_nil_array(out);
    return true;
}

/* Implements `report [failed]`. `failed` also marks the recording as that of a failed test. */
bool query_report(struct mockd *cluster, struct buffer *out, struct args *args)
{
    bool has_test_failed = args_consume_keyword(args, "failed");
    [[gnu::cleanup(buffer_fini)]] struct buffer report = {0};

    if (!args_expect_end(args))
        return false;
    if (has_test_failed)
        cluster->recording->has_test_failed = true;

    failure_report_write(cluster, &report);
    reply_lines(out, buffer_bytes(&report));
    return true;
}

/* Replies with the number of services that are in their grace period. */
bool query_stopping_count(struct mockd *cluster, struct buffer *out, struct args *args)
{
    int count = 0;

    LIST_FOR_EACH (const struct supervised_service, service, &cluster->services.list, in_list) {
        if (service->is_stopping)
            count++;
    }
    reply_integer(out, count);
    return true;
}
