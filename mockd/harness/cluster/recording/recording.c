/* SPDX-License-Identifier: MIT */
#include "mockd/harness/cluster/recording/recording.h"

#include "mockd/base/reply.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/model/command/command.h"
#include "mockd/model/node/config_file.h"
#include "mockd/model/node/node.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

enum { RECORDING_SIZE_MAX = 1 << 24 };
static_assert(sizeof(struct recorded_event) <= 88, "the requests and replies of 20,000 small jobs must fit");

enum { SUMMARIES_MAX = 2000000 }; /* bounds the memory that a client in an endless loop can use up */

/* ---- Events ---- */

void recording_free_conn_if_unused(struct recorded_conn *conn)
{
    bool is_open = conn->ended_at == UINT64_MAX;

    if (is_open || conn->event_count > 0)
        return;
    list_remove(&conn->in_list);
    free(conn->name);
    free(conn);
}

/* Removes an event that is being dropped from its connection, which may be freed as a result. */
static void detach_from_conn(struct recorded_conn *conn, const struct recorded_event *event)
{
    if (conn->opening == event)
        conn->opening = NULL;
    if (conn->last_kept == event)
        conn->last_kept = NULL;
    if (conn->last_request == event)
        conn->last_request = NULL;

    conn->event_count--;
    recording_free_conn_if_unused(conn);
}

void recording_drop_event(struct recording *recording, struct recorded_event *event)
{
    if (recording->indexes_requests)
        request_index_remove(&recording->request_index, event);
    if (event->conn != NULL)
        detach_from_conn(event->conn, event);

    recording->size -= sizeof(*event) + event->size;
    if (event->is_idle_poll)
        recording->polls_size -= sizeof(*event) + event->size;
    list_remove(&event->in_list);

    /* Most events are never read, and own nothing. */
    if (event->failure != NULL || event->words != NULL) {
        free(event->failure);
        free(event->words);
        free(event->outline);
    }
    pool_free(event);
}

void recording_mark_idle_poll(struct recording *recording, struct recorded_event *event)
{
    event->is_idle_poll = true;
    recording->polls_size += sizeof(*event) + event->size;
}

struct expect_state *recording_get_expect_state(const struct recording *recording, int node,
                                                const struct command *command)
{
    size_t command_index = (size_t)(command - command_table);

    return &recording->expect_states[(size_t)node * command_count + command_index];
}

bool recording_is_consumed(const struct recording *recording, const struct recorded_event *request,
                           const struct command *command)
{
    const struct expect_state *state = recording_get_expect_state(recording, request->conn->node, command);

    return request->is_expected || request->sequence_number < state->consumed_before;
}

struct bytes recording_get_command_name(const struct recorded_event *request)
{
    struct bytes rest = {request->data, request->size};
    struct token token;

    token_parse(&rest, &token); /* the array header */
    token_parse(&rest, &token);
    return token.text;
}

static void count_dropped_request(struct recording *recording, const struct recorded_event *request)
{
    const struct command *command = command_find(recording_get_command_name(request));

    if (command == NULL)
        return;

    struct expect_state *state = recording_get_expect_state(recording, request->conn->node, command);

    state->dropped++;
    if (!recording_is_consumed(recording, request, command))
        state->dropped_unconsumed++;
}

static void parse_request(struct recorded_event *request)
{
    struct bytes rest = {request->data, request->size};
    struct token token;

    token_parse(&rest, &token); /* the array header */
    request->word_count = (uint32_t)token.number;
    request->words = xcalloc(request->word_count, sizeof(*request->words));
    for (size_t i = 0; i < request->word_count; i++) {
        token_parse(&rest, &token);
        request->words[i] = token.text;
    }
}

static struct bytes get_request_queue(const struct recording *recording, const struct recorded_event *request)
{
    if (request->job_queue != 0)
        return table_get_key(recording->job_queues.values[request->job_queue - 1]);

    size_t count;
    const struct bytes *names = command_get_queue_names(request->words, request->word_count, &count);

    return count > 0 ? names[0] : bytes_of("");
}

struct request_summary recording_summarize_request(const struct recording *recording,
                                                   struct recorded_event *request)
{
    struct request_summary summary = {.connection = request->conn->connection,
                                      .opened_after = request->conn->opened_after,
                                      .probed_after = request->conn->probed_after,
                                      .node = request->conn->node,
                                      .fault = request->failure != NULL ? request->failure : "",
                                      .has_found_job = request->has_found_job,
                                      .follows_redelivery = request->follows_redelivery};

    assert(request->kind == RECORDED_REQUEST);
    summary.service = request->conn->service != NULL ? request->conn->service->name : "";
    if (request->words == NULL)
        parse_request(request);

    const struct command *command = command_find(request->words[0]);

    if (command == NULL)
        return summary;

    snprintf(summary.command, sizeof(summary.command), "%.*s", BYTES_ARG(request->words[0]));
    summary.queue = get_request_queue(recording, request);
    summary.changes_job = command->job_fn != NULL || strcmp(command->name, "addjob") == 0;
    if (summary.changes_job)
        summary.digest = ledger_hash((struct bytes){request->data, request->size});
    return summary;
}

/* Keeps the summary of the oldest request that has none, if summaries are enabled and there is room. */
static void keep_summary(struct recording *recording, struct recorded_event *request)
{
    struct arena *arena = &recording->summary_arena;
    struct request_summary summary;

    if (request->conn->is_helper || request->has_summary)
        return;
    if (!recording->keeps_summaries || recording->summary_count == SUMMARIES_MAX) {
        recording->lacks_summaries = true;
        return;
    }

    summary = recording_summarize_request(recording, request);
    summary.queue = arena_copy(arena, summary.queue);
    if (request->failure != NULL)
        summary.fault = arena_copy(arena, bytes_of(request->failure)).data;
    recording->summaries = arena_grow(arena, recording->summaries, recording->summary_count, sizeof(summary));
    recording->summaries[recording->summary_count++] = summary;
    request->has_summary = true;
}

static void evict_request_if_idle(struct recording *recording, struct recorded_event *request)
{
    struct recorded_conn *conn = request->conn;

    /* The summaries are in order, so a request that stays must get its own before later ones. */
    keep_summary(recording, request);
    if (!request->is_idle_poll) {
        conn->last_kept = request;
        return;
    }

    /* The previous request would otherwise be sent together with a much later one. */
    if (conn->last_kept != NULL && !request->is_pipelined)
        conn->last_kept->is_pipelined = false;

    conn->evicted_unanswered_polls++;
    recording->dropped_polls++;
    count_dropped_request(recording, request);
    recording_drop_event(recording, request);
}

/* Evicts the oldest idle polls, each with its reply, until the others take at most `size_max` bytes. */
static void evict_idle_polls(struct recording *recording, size_t size_max)
{
    LIST_FOR_EACH_SAFE (struct recorded_event, event, &recording->events, in_list) {
        bool needs_room = recording->polls_size > size_max;
        bool is_idle_reply = event->kind == RECORDED_REPLY && event->is_idle_poll;

        if (event->kind == RECORDED_REQUEST && needs_room) {
            evict_request_if_idle(recording, event);
        } else if (is_idle_reply && event->conn->evicted_unanswered_polls > 0) {
            event->conn->evicted_unanswered_polls--;
            recording_drop_event(recording, event);
        } else if (is_idle_reply && needs_room) {
            recording_drop_event(recording, event);
        }
    }
}

/* Evicts the opening and closing of each connection whose requests have all been evicted. */
static void evict_emptied_conns(struct recording *recording)
{
    LIST_FOR_EACH_SAFE (struct recorded_event, event, &recording->events, in_list) {
        const struct recorded_conn *conn = event->conn;

        if (event->kind != RECORDED_CLOSE || conn->opening == NULL)
            continue;
        if (conn->has_requests && conn->event_count == 2) {
            recording_drop_event(recording, conn->opening);
            recording_drop_event(recording, event);
        }
    }
}

/* Evicts the oldest events to enforce the size limit, except running steps and placeholders still in use. */
static void evict_oldest_events(struct recording *recording)
{
    LIST_FOR_EACH_SAFE (struct recorded_event, event, &recording->events, in_list) {
        if (recording->size - recording->polls_size <= recording->size_max)
            return;
        if (event->is_running)
            continue;
        if (event->kind == RECORDED_REQUEST) {
            keep_summary(recording, event);
            recording->dropped_requests++;
        }
        if (event->kind == RECORDED_REQUEST || event->kind == RECORDED_WAITING)
            count_dropped_request(recording, event);
        recording->dropped_until_us = event->at_us;
        recording_drop_event(recording, event);
    }
}

static void make_room(struct recording *recording)
{
    /* Evicting polls visits every event. Halving their size each time keeps the cost per poll constant. */
    if (recording->polls_size > recording->size_max / 2) {
        evict_idle_polls(recording, recording->size_max / 4);
        evict_emptied_conns(recording);
    }
    evict_oldest_events(recording);
}

void recording_parse_requests(struct recording *recording)
{
    LIST_FOR_EACH (struct recorded_event, event, &recording->events, in_list) {
        bool has_words = event->kind == RECORDED_REQUEST || event->kind == RECORDED_WAITING ||
                         event->kind == RECORDED_UNREAD || event->kind == RECORDED_REFUSED;

        if (has_words && event->words == NULL)
            parse_request(event);
    }
}

static void index_event(struct recording *recording, struct recorded_event *event)
{
    if (event->kind != RECORDED_REQUEST && event->kind != RECORDED_WAITING)
        return;
    if (event->words == NULL)
        parse_request(event);
    request_index_add(&recording->request_index, event);
}

void recording_index_requests(struct recording *recording)
{
    if (recording->indexes_requests)
        return;

    recording->indexes_requests = true;
    LIST_FOR_EACH (struct recorded_event, event, &recording->events, in_list)
        index_event(recording, event);
}

struct recorded_event *recording_add_event(struct recording *recording, struct recorded_conn *conn,
                                           enum recorded_kind kind, struct bytes data)
{
    /* Other events are often dropped early or kept late, which would leave unused memory in the pool. So
     * would traffic that outlives the polls around it. */
    bool is_traffic = kind == RECORDED_REQUEST || kind == RECORDED_REPLY;
    bool uses_pool = is_traffic && recording->dropped_polls == 0;
    struct recorded_event *event =
        pool_alloc(uses_pool ? &recording->pool : NULL, sizeof(*event) + data.size + 1);

    if (recording->size > recording->size_max)
        make_room(recording);

    *event = (struct recorded_event){
        .kind = kind,
        .at_us = clock_now_us(recording->clock),
        .sequence_number = recording->count,
        .conn = conn,
        .size = data.size,
    };
    if (data.size > 0)
        memcpy(event->data, data.data, data.size);
    event->data[data.size] = '\0';

    list_append(&recording->events, &event->in_list);
    recording->size += sizeof(*event) + event->size;
    recording->count++;
    if (conn != NULL)
        conn->event_count++;
    if (recording->indexes_requests)
        index_event(recording, event);
    return event;
}

struct recorded_event *recording_add_step(struct recording *recording, const char *text)
{
    struct recorded_event *step = recording_add_event(recording, NULL, RECORDED_STEP, bytes_of(text));

    step->is_running = true;
    return step;
}

/* ---- Lifecycle ---- */

/* Appends a line for each parameter that differs from its default and that CONFIG SET accepts. */
static void append_non_default_config(const struct config *config, struct buffer *lines)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer value = {0};

    for (enum config_name name = 0; name < CONFIG_FIRST_FIXED; name++) {
        if (config_is_default(config, name))
            continue;
        value.size = 0;
        config_format(config, name, &value);
        config_add_line(lines, bytes_of(config_parameter_name(name)), buffer_bytes(&value));
    }
}

struct recording *recording_new(struct mockd *cluster, const char *config)
{
    struct recording *recording = xcalloc(1, sizeof(*recording));
    size_t count = (size_t)cluster->process_count;

    recording->observer = recording_make_observer(recording);
    recording->clock = cluster->clock;
    recording->ledger = cluster->ledger;
    recording->start_us = clock_now_us(cluster->clock);
    recording->size_max = RECORDING_SIZE_MAX;
    recording->first_waiting_at = UINT64_MAX;
    recording->probed_after = -1;
    recording->expect_states = xcalloc(count * command_count, sizeof(*recording->expect_states));
    list_init(&recording->events);
    list_init(&recording->conns);

    /* The configuration may instead come from files or disque-server's arguments, so fall back on node 0. */
    if (config != NULL && config_lines_are_valid(bytes_of(config)))
        buffer_add_text(&recording->config, config);
    else if (cluster->processes[0].node != NULL)
        append_non_default_config(&cluster->processes[0].node->config, &recording->config);
    recording->options = cluster->options;
    recording->options.config = recording->config.data;

    recording->node_ids = xcalloc(count, sizeof(*recording->node_ids));
    for (size_t i = 0; i < count; i++)
        recording->node_ids[i] = *process_get_node_id(&cluster->processes[i]);
    return recording;
}

void recording_free(struct recording *recording)
{
    if (recording == NULL)
        return;
    LIST_FOR_EACH_SAFE (struct recorded_event, event, &recording->events, in_list)
        recording_drop_event(recording, event);
    assert(recording->size == 0);
    pool_fini(&recording->pool);
    buffer_fini(&recording->config);
    arena_fini(&recording->summary_arena);
    table_fini(&recording->job_queues);
    table_fini(&recording->checked_counts);
    free(recording->node_ids);
    free(recording->expect_states);
    free(recording);
}
