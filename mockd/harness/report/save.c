/* SPDX-License-Identifier: MIT */
/* Converts a recording into a scenario for mockd_save, mockd_transcript and the control port. save_filter.c
 * selects the events, and save_ids.c replaces IDs with variables. */
#include "mockd/harness/report/save.h"

#include "mockd/base/duration.h"
#include "mockd/base/lang/passwords.h"
#include "mockd/base/lang/value.h"
#include "mockd/base/printable.h"
#include "mockd/base/time_units.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/cluster/recording/recording.h"
#include "mockd/harness/conn/client_fault.h"
#include "mockd/harness/conn/redaction.h"
#include "mockd/harness/report/save_filter.h"
#include "mockd/harness/report/save_ids.h"
#include "mockd/harness/steps/args.h"
#include "mockd/model/node/config_file.h"

#include <inttypes.h>
#include <stdio.h>

#define TIMEOUT_US MINUTE_US /* scn's default reply timeout */

/* What the connections with the same label share. */
struct label {
    uint64_t ended_at;     /* of the latest such connection */
    bool has_unread_close; /* the node has closed one, and no step has noticed */
};

struct writer {
    struct mockd *cluster;
    const struct recording *recording;
    struct buffer out;
    struct buffer line; /* line under construction */

    struct save_ids ids;
    struct arena arena;    /* owns the words of steps */
    struct table labels;   /* struct label, by its text */
    struct vars passwords; /* passwords and the variable names that replace them */
    int64_t now_us;        /* time reached by the scenario written so far */
    int64_t longest_wait_us;
    size_t requests;
};

/* Appends the current line and a newline to the scenario, replacing known IDs with variables. */
static void flush_line(struct writer *writer)
{
    save_ids_print_line(&writer->ids, buffer_bytes(&writer->line), &writer->out);
    buffer_add_char(&writer->out, '\n');
    writer->line.size = 0;
}

static void add_line(struct writer *writer, const char *before, const char *text)
{
    buffer_printf(&writer->line, "%s%s", before, text);
    flush_line(writer);
}

/* ---- Requests and replies ---- */

/* Returns true if the reply depends on the time, the hash order or the machine. The scenario accepts any
 * non-error reply to such a request. */
static bool has_nondeterministic_reply(const struct recorded_event *request)
{
    static const struct {
        const char *name;
        const char *subcommand;
    } commands[] = {
        {"client", "list"}, {"cluster", "info"}, {"cluster", "nodes"}, {"command", NULL}, {"debug", NULL},
        {"hello", NULL},    {"info", NULL},      {"jscan", NULL},      {"qscan", NULL},   {"time", NULL},
    };

    for (size_t i = 0; i < ARRAY_LEN(commands); i++) {
        if (save_is_command(request, commands[i].name, commands[i].subcommand))
            return true;
    }
    return false;
}

/* Advances the scenario's clock to `at_us`. The longest such wait determines the reply_timeout option. */
static void wait_until(struct writer *writer, int64_t at_us)
{
    int64_t wait_us = at_us - writer->now_us;

    if (wait_us > writer->longest_wait_us)
        writer->longest_wait_us = wait_us;
    if (wait_us > 0)
        writer->now_us = at_us;
}

static void add_close_step(struct writer *writer, struct recorded_conn *conn)
{
    if (conn->is_open)
        add_line(writer, conn->label, " close");
    conn->is_open = false;
    conn->is_waiting = false;
}

static struct label *get_label(const struct writer *writer, const struct recorded_conn *conn)
{
    return table_find(&writer->labels, bytes_of(conn->label));
}

/* Frees the label for a new connection, because scn fails rather than reopen one that was closed unnoticed.
 */
static void close_previous_connection(struct writer *writer, const struct recorded_conn *conn)
{
    struct label *label = get_label(writer, conn);

    if (label->has_unread_close)
        add_line(writer, conn->label, " close");
    label->has_unread_close = false;
}

/* Returns the next request on the same connection, which must exist. */
static struct recorded_event *get_next_request(struct recorded_event *request)
{
    struct recorded_event *event = request;

    do {
        event = container_of(event->in_list.next, struct recorded_event, in_list);
    } while (event->conn != request->conn || event->kind != RECORDED_REQUEST);
    return event;
}

/* Moves conn->oldest to the connection's next request in the scenario, or to NULL if it was the latest. */
static void advance_oldest_request(struct recorded_conn *conn)
{
    struct recorded_event *event = conn->oldest;

    if (event == NULL || event == conn->request) {
        conn->oldest = NULL;
        return;
    }

    /* The search stops at conn->request at the latest. */
    do {
        event = get_next_request(event);
    } while (event->is_omitted);
    conn->oldest = event;
}

/* Writes the pattern that the replay expects for `reply`. See add_result for `follows_request`. */
static void add_reply(struct writer *writer, const struct recorded_event *reply, bool follows_request)
{
    /* Fields whose values are secret or vary between runs. */
    static const char *const volatile_fields[] = {
        "ctime", "age", "idle", "next-requeue-within", "next-awake-within", "port", "requirepass", NULL};
    const struct recorded_conn *conn = reply->conn;
    bool is_error = reply->data[0] == '-';
    bool may_vary = conn->oldest != NULL && has_nondeterministic_reply(conn->oldest);

    /* If requests are pipelined, the reply may be written below a later request than the one it answers. */
    if (follows_request && has_nondeterministic_reply(conn->request))
        may_vary = true;

    if (may_vary && !is_error) {
        /* A request without a pattern accepts any reply but an error. A `<` line needs the wildcard. */
        if (!follows_request)
            add_line(writer, REPLY_INDENT, "_");
        return;
    }

    struct bytes data = {reply->data, reply->size};

    if (is_error) /* it may quote the request */
        data = redact_reply(&writer->passwords, data, &writer->arena);

    buffer_add_text(&writer->line, REPLY_INDENT);
    reply_print(data, volatile_fields, &writer->line);
    flush_line(writer);
}

/* Writes a reply or a disconnect. `follows_request` is true if the previous line is the matching request. */
static void add_result(struct writer *writer, const struct recorded_event *result, bool follows_request)
{
    struct recorded_conn *conn = result->conn;

    if (result->kind == RECORDED_END) {
        if (conn->is_open && !conn->is_waiting)
            get_label(writer, conn)->has_unread_close = true;
        conn->is_open = false;

        /* Only a client that is waiting for a reply notices the disconnect. */
        if (!conn->is_waiting)
            return;
    }

    wait_until(writer, result->at_us);
    if (!follows_request)
        add_line(writer, conn->label, "<");

    if (result->kind == RECORDED_END)
        add_line(writer, REPLY_INDENT, result->data);
    else
        add_reply(writer, result, follows_request);

    advance_oldest_request(conn);
    conn->is_waiting = conn->is_open && conn->oldest != NULL;
}

/* Returns the request's reply or disconnect, or NULL if another client action or step occurred first. */
static struct recorded_event *find_result(const struct writer *writer, const struct recorded_event *request)
{
    const struct list_node *end = &writer->recording->events;

    for (const struct list_node *node = request->in_list.next; node != end; node = node->next) {
        struct recorded_event *event = container_of(node, struct recorded_event, in_list);

        if (event->is_omitted)
            continue;
        if (!save_is_result(event))
            return NULL;
        if (event->conn == request->conn)
            return event;
    }
    return NULL;
}

/* Writes a line such as "A.1> QLEN mail", with placeholders instead of passwords. A comment above it names
 * any fault that hit the request. */
static void add_request_line(struct writer *writer, const struct recorded_event *request)
{
    if (request->failure != NULL)
        add_line(writer, HIT_BY, request->failure);
    writer->requests++;

    const struct bytes *words =
        redact_request(&writer->passwords, request->words, request->word_count, &writer->arena);

    buffer_printf(&writer->line, "%s>", request->conn->label);
    for (size_t i = 0; i < request->word_count; i++) {
        buffer_add_char(&writer->line, ' ');
        word_print(words[i], &writer->line);
    }
    flush_line(writer);
}

/* Writes the requests that must be sent together with `request`, which has just been written. */
static void add_pipelined_requests(struct writer *writer, struct recorded_event *request)
{
    while (request->is_pipelined) {
        request = get_next_request(request);
        if (request->is_omitted)
            continue;

        add_line(writer, REPLY_INDENT, "pipelined");
        add_request_line(writer, request);
        request->is_written_early = true;
        request->conn->request = request;
    }
}

/* Writes a request, followed by its result, or by `later` if something else happened before the result. */
static void add_request(struct writer *writer, struct recorded_event *request)
{
    struct recorded_conn *conn = request->conn;
    struct recorded_event *result;

    add_request_line(writer, request);

    if (request->kind == RECORDED_REFUSED) {
        add_line(writer, REPLY_INDENT, "refused");
        return;
    }

    conn->is_open = true;
    conn->is_waiting = true;
    conn->request = request;
    if (conn->oldest == NULL)
        conn->oldest = request;

    add_pipelined_requests(writer, request);
    if (conn->request->is_sent_with_close) {
        add_line(writer, REPLY_INDENT, "pipelined");
        add_close_step(writer, conn);
        return;
    }

    /* The first result of a pipeline does not belong below its last request. */
    result = conn->request == request ? find_result(writer, request) : NULL;
    if (result == NULL) {
        add_line(writer, REPLY_INDENT, "later");
        return;
    }

    add_result(writer, result, true /* follows_request */);
    result->is_omitted = true; /* prevent add_events from writing the result again */
}

/* ---- Event sequence ---- */

/* Returns true for an `expect` step whose command may carry a password. Such steps are commented out. This
 * includes those without arguments, which would otherwise count requests that the others had consumed. */
static bool expects_password(const char *const *words, int count)
{
    /* The step has the form `expect NODE COMMAND ...`. */
    if (count < 3 || !bytes_equal_text_nocase(bytes_of(words[0]), "expect"))
        return false;
    return is_password_command(bytes_of(words[2]));
}

/* Returns true for an `expect` step that may have counted a request before it ran. A replay sends such a
 * request later, or not at all. */
static bool expects_waiting_request(const struct writer *writer, const struct recorded_event *step,
                                    const char *name)
{
    return step->sequence_number > writer->recording->first_waiting_at &&
           bytes_equal_text_nocase(bytes_of(name), "expect");
}

/* Writes a step. It becomes a comment if it failed, may reveal a password or cannot be replayed. */
static void add_step(struct writer *writer, const struct recorded_event *step)
{
    struct step_outcome outcome;
    struct args args = {.outcome = &outcome};

    args_split(&args, step->data, &writer->arena); /* leaves no arguments if it fails */

    const char *const *words = args.argv;
    int count = args.argc;

    /* A failure may quote several lines of a service's output. */
    if (step->failure != NULL) {
        buffer_add_text(&writer->line, SAVE_FAILED_STEP_COMMENT);
        text_add_printable_line(&writer->line, bytes_of(step->failure));
        flush_line(writer);
    }

    if (expects_password(words, count)) {
        const char *node = words[1];
        const char *command = words[2];

        buffer_printf(&writer->out, "# expect %s %s (arguments omitted: may contain passwords)\n", node,
                      command);
    } else if (step->failure != NULL || (count > 0 && expects_waiting_request(writer, step, words[0]))) {
        buffer_printf(&writer->out, "# %s\n", step->data);
    } else {
        buffer_printf(&writer->out, "%s\n", step->data);
    }
}

/* Returns true if the replay needs this event. A reply or close needs a connection that is open. */
static bool is_needed_for_replay(const struct recorded_event *event)
{
    if (event->kind == RECORDED_REPLY || event->kind == RECORDED_CLOSE)
        return event->conn->is_open;
    return true;
}

/* Writes a `wait` that lasts until `at_us`, unless the scenario has already reached that time. */
static void add_wait_step(struct writer *writer, int64_t at_us)
{
    if (at_us <= writer->now_us)
        return;

    buffer_add_text(&writer->line, "wait ");
    duration_print(at_us - writer->now_us, &writer->line);
    flush_line(writer);
    writer->now_us = at_us;
}

/* Writes a step or a client's action, preceded by a `wait` if time has passed since the previous line. */
static void add_action(struct writer *writer, struct recorded_event *event)
{
    add_wait_step(writer, event->at_us);
    if (event->conn != NULL && !event->conn->is_open)
        close_previous_connection(writer, event->conn);

    if (event->kind == RECORDED_STEP) {
        add_step(writer, event);
    } else if (event->kind == RECORDED_CLOSE) {
        add_close_step(writer, event->conn);
    } else if (event->kind == RECORDED_OPEN || event->kind == RECORDED_INPUT) {
        struct bytes input = redact_invalid_input((struct bytes){event->data, event->size}, &writer->arena);

        /* `>>` sends raw bytes. With an empty string, it only opens the connection. */
        event->conn->is_open = true;
        buffer_printf(&writer->line, "%s>> ", event->conn->label);
        string_print(input, &writer->line);
        flush_line(writer);
    } else if (event->kind == RECORDED_UNREAD) {
        add_request_line(writer, event);
        add_line(writer, REPLY_INDENT, "later");
        event->conn->is_open = true;
        event->conn->is_waiting = true;
    } else {
        add_request(writer, event);
    }
}

/* Writes the body of the scenario. Connections that await a reply stay open, because a diagnosis could
 * otherwise blame their close. */
static void add_events(struct writer *writer)
{
    LIST_FOR_EACH (struct recorded_event, event, &writer->recording->events, in_list) {
        if (event->is_omitted || !is_needed_for_replay(event))
            continue;

        if (save_is_result(event))
            add_result(writer, event, false /* follows_request */);
        else if (!event->is_written_early)
            add_action(writer, event);
    }

    /* A scheduled step, a fault or a background client may have finished after the last event. A replay that
     * ended earlier would fail, because it would find them unfinished. */
    add_wait_step(writer, writer->cluster->deferred_step_ran_at_us);
    add_wait_step(writer, writer->cluster->activities.finished_at_us);

    /* A TTL, DELAY or RETRY may have changed a job's state while no client was active. */
    add_wait_step(writer, writer->cluster->ledger->last_event_at_us);

    /* Keep the time that the test waited for, but not the rest of a daemon's idle time, which would make the
     * replay slow. The shared clock advances only while the test waits. */
    if (writer->cluster->clock->is_exact)
        add_wait_step(writer, mockd_now_us(writer->cluster));
    else
        add_wait_step(writer, writer->cluster->waited_until_us);

    LIST_FOR_EACH (struct recorded_conn, conn, &writer->recording->conns, in_list) {
        /* Reset the scratch fields, because the recording may be saved again. */
        conn->request = NULL;
        conn->oldest = NULL;
        conn->replies_to_omit = 0;
        conn->replies_to_keep = 0;
        conn->is_open = false;
        conn->is_waiting = false;
        conn->is_monitor = false;
    }
}

/* ---- Connection labels ---- */

/* Labels the connection NODE.NAME. Returns false if a concurrent connection already has that label. */
static bool assign_label(struct writer *writer, struct recorded_conn *conn, const char *name)
{
    snprintf(conn->label, sizeof(conn->label), "%s.%s", mockd_node_name(writer->cluster, conn->node), name);

    struct label *label = table_find_or_add(&writer->labels, bytes_of(conn->label), sizeof(*label));

    if (label->ended_at > conn->opened_at)
        return false;
    label->ended_at = conn->ended_at;
    return true;
}

/* Labels each connection with its client name if that is valid and available, or else with its number. A
 * replayed fault matches labels, so numbered connections keep their numbers if a fault depends on that. */
static void assign_connection_labels(struct writer *writer)
{
    bool keeps_numbers = writer->cluster->client_faults->depend_on_labels;

    LIST_FOR_EACH (struct recorded_conn, conn, &writer->recording->conns, in_list) {
        bool has_valid_name = conn->name != NULL && args_is_name(conn->name);
        char number[SESSION_NAME_SIZE];
        bool needs_number = keeps_numbers && conn->is_logged_by_number;

        if (has_valid_name && !needs_number && assign_label(writer, conn, conn->name))
            continue;

        /* A replay recognizes a service and the helper by their names. */
        if (conn->service != NULL)
            snprintf(number, sizeof(number), "%s.%" PRIu64, conn->service->name, conn->number);
        else
            snprintf(number, sizeof(number), "%s%" PRIu64, conn->is_helper ? SESSION_HELPER_NAME "-" : "",
                     conn->number);
        assign_label(writer, conn, number);
    }
}

/* ---- Scenario output ---- */

/* Appends the time from the start of the recording to `at_us`, rounded up to whole milliseconds. */
static void append_elapsed_time(const struct recording *recording, int64_t at_us, struct buffer *out)
{
    int64_t elapsed_ms = (at_us - recording->start_us + 999) / 1000;

    duration_print(elapsed_ms * 1000, out);
}

void save_print_duration_option(const char *name, int64_t duration_us, struct buffer *out)
{
    if (duration_us == 0)
        return;
    buffer_printf(out, " %s=", name);
    duration_print(duration_us > 0 ? duration_us : 0, out);
}

void save_print_cluster_options(const struct mockd_options *options, struct buffer *out)
{
    buffer_printf(out, "%d", options->nodes);
    if (options->seed != 0)
        buffer_printf(out, " seed=%" PRIu64, options->seed);
    if (options->job_id_seed != 0) /* a client may use an ID that no reply contains, which has no variable */
        buffer_printf(out, " job_id_seed=%" PRIu64, options->job_id_seed);
    if (options->no_jitter)
        buffer_add_text(out, " jitter=no");
    if (options->no_join)
        buffer_add_text(out, " joined=no");

    if (options->internal_latency_clock == MOCKD_CLOCK_WALL)
        buffer_add_text(out, " link_delay=wall");
    else if (options->internal_latency_clock == MOCKD_CLOCK_AUTO)
        buffer_add_text(out, " link_delay=auto");
    else
        save_print_duration_option("link_delay", options->link_delay_us, out);
}

/* Appends the step that creates the cluster, such as "cluster 3 seed=7 link_delay=5ms". */
static void add_cluster_step(struct writer *writer, struct buffer *out)
{
    struct mockd_options options = writer->recording->options;
    struct bytes config = bytes_of(options.config != NULL ? options.config : "");

    /* The defaults have been applied, so 0 is no delay, which the replay must ask for. */
    if (options.link_delay_us == 0)
        options.link_delay_us = -1;
    buffer_add_text(out, "cluster ");
    save_print_cluster_options(&options, out);

    while (config.size > 0) {
        [[gnu::cleanup(directive_fini)]] struct directive line;

        directive_parse(&line, bytes_next_token(&config, '\n'));
        if (line.name != NULL && config_find(bytes_of(line.name)) != CONFIG_REQUIREPASS) {
            buffer_printf(out, " config.%s=", line.name);
            word_print(line.joined, out);
        } else if (line.joined.size > 0) {
            buffer_printf(out, " config.requirepass=%s", password_add(&writer->passwords, line.joined));
        }
    }
}

/* Appends the title and the `cluster` step, to which it adds the options that the replay needs. */
static void add_header(const struct writer *writer, struct bytes cluster_step, struct buffer *out)
{
    const struct recording *recording = writer->recording;

    buffer_printf(out, SAVE_TITLE "%zu request%s in ", writer->requests, writer->requests == 1 ? "" : "s");
    append_elapsed_time(recording, writer->now_us, out);
    if (recording->has_test_failed)
        buffer_add_text(out, SAVE_FAILED_TEST);
    buffer_printf(out, SAVE_FORMAT_PREFIX "%d)\n", SAVE_FORMAT);
    if (cluster_is_real(writer->cluster))
        buffer_printf(out, SAVE_REAL_COMMENT "%s\n", mockd_real_version(writer->cluster));

    if (recording->dropped_requests > 0) {
        buffer_printf(out, "# Missing: the first %" PRIu64 " requests in ", recording->dropped_requests);
        append_elapsed_time(recording, recording->dropped_until_us, out);
        buffer_add_text(out, ". Replay fails if it depends on their jobs.\n");
    }
    if (recording->dropped_polls > 0)
        buffer_printf(out,
                      "# Missing: the first %" PRIu64 " idle polls. Replay fails if it depends on them.\n",
                      recording->dropped_polls);

    buffer_add_bytes(out, cluster_step);
    if (mockd_unfinished(writer->cluster, NULL) != NULL)
        buffer_add_text(out, " allow_unfinished=yes");
    if (writer->longest_wait_us > TIMEOUT_US) {
        buffer_add_text(out, " reply_timeout=");
        duration_print(writer->longest_wait_us, out);
    }
    buffer_add_char(out, '\n');
}

/* Marks the events that write_scenario is to write. */
static void select_events(struct mockd *cluster)
{
    recording_add_pending_input(cluster->recording);
    save_filter_events(cluster->recording, cluster->client_faults->count_connections);
}

/* Appends the events that select_events has marked, and to `job_ids`, unless that is NULL, the values of the
 * job variables. Returns the number of requests written. */
static size_t write_scenario(struct mockd *cluster, struct buffer *out, struct buffer *job_ids)
{
    struct recording *recording = cluster->recording;
    struct writer writer = {.cluster = cluster, .recording = recording, .now_us = recording->start_us};
    [[gnu::cleanup(buffer_fini)]] struct buffer cluster_step = {0};

    /* The node IDs are known from the start, as $A.id and so on. */
    for (int i = 0; i < mockd_node_count(cluster); i++)
        save_ids_add_node(&writer.ids, recording->node_ids[i].text, mockd_node_name(cluster, i));

    assign_connection_labels(&writer);

    /* The cluster step comes first, because passwords are named in order of appearance. */
    add_cluster_step(&writer, &cluster_step);
    add_events(&writer);

    /* The header summarizes the events, so it can be written only now. */
    add_header(&writer, buffer_bytes(&cluster_step), out);
    buffer_add(out, writer.out.data, writer.out.size);
    if (job_ids != NULL)
        buffer_add_bytes(job_ids, buffer_bytes(&writer.ids.job_ids));

    recording_drop_pending_input(recording);
    save_ids_fini(&writer.ids);
    arena_fini(&writer.arena);
    table_fini(&writer.labels);
    vars_fini(&writer.passwords);
    buffer_fini(&writer.line);
    buffer_fini(&writer.out);
    return writer.requests;
}

size_t recording_write_scenario(struct mockd *cluster, struct buffer *out)
{
    select_events(cluster);
    return write_scenario(cluster, out, NULL);
}

void recording_write_job_ids(struct mockd *cluster, struct buffer *out)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer scenario = {0};

    select_events(cluster);
    write_scenario(cluster, &scenario, out);
}

size_t recording_write_without_polls(struct mockd *cluster, struct buffer *out)
{
    size_t omitted;

    select_events(cluster);
    omitted = save_filter_repeated_polls(cluster->recording);
    write_scenario(cluster, out, NULL);
    return omitted;
}

void transcript_write_excerpt(struct bytes transcript, uint64_t count, struct buffer *out)
{
    size_t line_count = 0;

    for (struct bytes rest = transcript; rest.size > 0; line_count++)
        bytes_next_token(&rest, '\n');

    for (size_t i = 0; i < line_count; i++) {
        struct bytes line = bytes_next_token(&transcript, '\n');
        bool is_in_head = i < count;
        bool is_in_tail = line_count - i <= count;

        if (is_in_head || is_in_tail)
            buffer_printf(out, "%.*s\n", BYTES_ARG(line));
        else if (i == count) /* the first omitted line */
            buffer_add_text(out, "# ... lines omitted; use `save FILE` for the full transcript\n");
    }
}

char *mockd_transcript(struct mockd *cluster)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};

    recording_write_scenario(cluster, &text);

    /* The caller frees the result, so libc has to allocate it; see net/meter_heap.c. */
    return abort_if_null(strdup(text.data));
}
