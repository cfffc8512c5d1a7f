/* SPDX-License-Identifier: MIT */
/* Converts a recording into a scenario for mockd_save, mockd_transcript and the control port. The entry point
 * is recording_write_scenario. Requests and replies go through flush_line, which replaces IDs with variables.
 */
#include "mockd/steps/save.h"

#include "mockd/base/duration.h"
#include "mockd/base/passwords.h"
#include "mockd/base/value.h"
#include "mockd/cluster/recording.h"
#include "mockd/steps/args.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#define TIMEOUT_US 60000000 /* scn's default reply timeout */

/* ---- IDs ---- */

enum { ID_SIZE = JOB_ID_SIZE };

static_assert(JOB_ID_SIZE == NODE_ID_SIZE, "struct known_id must hold both job and node IDs");

struct known_id {
    char text[ID_SIZE];
    char name[24]; /* variable name, such as "job1" or "A.id" */
    struct map_link by_text;
};

static struct bytes get_known_id_key(const void *entry)
{
    return (struct bytes){((const struct known_id *)entry)->text, ID_SIZE};
}

struct writer {
    struct mockd *cluster;
    const struct recording *recording;
    struct buffer out;
    struct buffer line; /* line under construction */

    /* Known job and node IDs. They differ between runs, so the scenario uses variables such as $job1. */
    struct map ids;
    struct arena arena; /* owns the entries of `ids` */
    size_t job_ids;     /* number of job variables assigned so far */

    struct map labels;     /* connections, indexed by label */
    struct vars passwords; /* passwords and the variable names that replace them */
    int64_t now_us;        /* time reached by the scenario written so far */
    int64_t longest_wait_us;
    size_t requests;
};

/* Returns true if a job or node ID starts at offset `at` (at least 1). `line` must be NUL-terminated. */
static bool id_starts_at_offset(struct bytes line, size_t at)
{
    static const char digits[] = "0123456789abcdef";
    struct job_id id;

    if (line.size - at >= ID_SIZE && job_id_parse((struct bytes){line.data + at, ID_SIZE}, &id))
        return true;
    return strchr(digits, line.data[at - 1]) == NULL && strspn(line.data + at, digits) >= ID_SIZE;
}

/* Registers the ID at the start of `text` and returns the new entry. The caller must set its name. */
static struct known_id *add_id(struct writer *writer, const char *text)
{
    struct known_id *id = arena_new(&writer->arena, 1, sizeof(*id));

    memcpy(id->text, text, sizeof(id->text));
    map_add(&writer->ids, id);
    return id;
}

/* Returns true if the ID at offset `at` forms an entire argument, string or status reply. */
static bool is_standalone_id(struct bytes line, size_t at)
{
    char before = line.data[at - 1], after = at + ID_SIZE < line.size ? line.data[at + ID_SIZE] : ' ';

    if (before == '"')
        return after == '"' && line.data[at - 2] != '\\';
    return (before == ' ' || before == '+') && strchr(" ,]", after) != NULL;
}

/* Appends the variable for the ID at offset `at`. Returns the number of bytes replaced, or 0 if the ID has no
 * variable. A job ID is assigned a variable when it first appears as an entire value in a reply. */
static size_t add_variable(struct writer *writer, struct bytes line, size_t at)
{
    bool is_standalone = is_standalone_id(line, at), is_quoted = is_standalone && line.data[at - 1] == '"';
    struct known_id *id = map_get(&writer->ids, (struct bytes){line.data + at, ID_SIZE});

    if (id == NULL && is_standalone && line.data[0] == ' ' && line.data[at] == 'D') {
        id = add_id(writer, line.data + at);
        snprintf(id->name, sizeof(id->name), "job%zu", ++writer->job_ids);
    }
    if (id == NULL)
        return 0;
    writer->out.size -= is_standalone && line.data[at - 1] != ' '; /* remove the opening quote or plus sign */
    buffer_printf(&writer->out, is_standalone ? "$%s" : "${%s}", id->name);
    return is_quoted ? ID_SIZE + 1 : ID_SIZE;
}

/* Appends the current line and a newline to the scenario, replacing known IDs with variables. */
static void flush_line(struct writer *writer)
{
    struct bytes line = buffer_bytes(&writer->line);
    bool is_reply = line.data[0] == ' ';

    /* Error patterns cannot contain variables, so keep only the error code if the message has an ID. */
    for (size_t at = 2; is_reply && line.data[2] == '-' && at < line.size; at++)
        if (id_starts_at_offset(line, at)) {
            struct bytes code = {line.data + 2, line.size - 2};

            line.size = 2 + bytes_next_token(&code, ' ').size;
        }
    for (size_t at = 0, size; at < line.size; at += size) {
        size = at > 1 && id_starts_at_offset(line, at) ? add_variable(writer, line, at) : 0;
        if (size == 0) {
            size = 1;
            buffer_add_char(&writer->out, line.data[at]);
        }
    }
    buffer_add_text(&writer->out, "\n");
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
    static const char *const commands[][2] = {
        {"client", "list"}, {"cluster", "info"}, {"cluster", "nodes"}, {"command", NULL}, {"debug", NULL},
        {"hello", NULL},    {"info", NULL},      {"jscan", NULL},      {"qscan", NULL},   {"time", NULL},
    };

    for (size_t i = 0; i < ARRAY_LEN(commands); i++)
        if (bytes_equal_text_nocase(request->words[0], commands[i][0]) &&
            (commands[i][1] == NULL ||
             (request->word_count > 1 && bytes_equal_text_nocase(request->words[1], commands[i][1]))))
            return true;
    return false;
}

/* Advances the scenario's clock to `at_us`. The longest such wait determines the reply_timeout option. */
static void wait_until(struct writer *writer, int64_t at_us)
{
    if (at_us - writer->now_us > writer->longest_wait_us)
        writer->longest_wait_us = at_us - writer->now_us;
    if (at_us > writer->now_us)
        writer->now_us = at_us;
}

static void add_close_step(struct writer *writer, struct recorded_conn *conn)
{
    if (conn->is_open)
        add_line(writer, conn->label, " close");
    conn->is_open = conn->is_waiting = false;
}

static void advance_oldest_request(struct recorded_conn *conn)
{
    struct recorded_event *next = conn->oldest;

    if (next == conn->request)
        next = NULL;
    while (next != NULL) {
        next = container_of(next->in_list.next, struct recorded_event, in_list);
        if (next->conn == conn && next->words != NULL && !next->is_omitted)
            break;
    }
    conn->oldest = next;
}

/* Writes a reply or a disconnect. `follows_request` is true if the previous line is the matching request. */
static void add_result(struct writer *writer, const struct recorded_event *result, bool follows_request)
{
    /* Fields whose values are secret or vary between runs. */
    static const char *const volatile_fields[] = {
        "ctime", "age", "idle", "next-requeue-within", "next-awake-within", "port", "requirepass", NULL};
    struct recorded_conn *conn = result->conn;
    bool is_any =
        result->data[0] != '-' && ((conn->oldest != NULL && has_nondeterministic_reply(conn->oldest)) ||
                                   (follows_request && has_nondeterministic_reply(conn->request)));

    if (result->kind == RECORDED_END && !conn->is_waiting) {
        conn->is_open = false;
        return;
    }
    wait_until(writer, result->at_us);
    if (!follows_request)
        add_line(writer, conn->label, "<");
    if (result->kind == RECORDED_END) {
        conn->is_open = false;
        add_line(writer, "  ", result->data);
    } else if (is_any) {
        if (!follows_request)
            add_line(writer, "  ", "_");
    } else {
        buffer_add_text(&writer->line, "  ");
        reply_print((struct bytes){result->data, result->size}, volatile_fields, &writer->line);
        flush_line(writer);
    }
    advance_oldest_request(conn);
    conn->is_waiting = false;
}

/* Returns the request's reply or disconnect, or NULL if another client action or step occurred first. */
static struct recorded_event *find_result(const struct writer *writer, const struct recorded_event *request)
{
    const struct list_node *end = &writer->recording->events;

    for (const struct list_node *node = request->in_list.next; node != end; node = node->next) {
        struct recorded_event *event = container_of(node, struct recorded_event, in_list);

        if (event->is_omitted)
            continue;
        if (event->kind < RECORDED_REPLY)
            return NULL;
        if (event->conn == request->conn)
            return event;
    }
    return NULL;
}

static void add_request(struct writer *writer, struct recorded_event *request)
{
    struct recorded_event *result;

    if (request->failure != NULL)
        add_line(writer, HIT_BY, request->failure);
    buffer_printf(&writer->line, "%s>", request->conn->label);
    for (size_t i = 0; i < request->word_count; i++) {
        struct bytes word = request->words[i];

        buffer_add_text(&writer->line, " ");
        if (word.size > 0 && is_password(request->words, i))
            password_print_placeholder(&writer->passwords, word, &writer->line);
        else
            word_print(word, &writer->line);
    }
    flush_line(writer);
    writer->requests++;
    if (request->kind == RECORDED_REFUSED) {
        add_line(writer, "  ", "refused");
        return;
    }
    request->conn->is_open = request->conn->is_waiting = true;
    request->conn->request = request;
    if (request->conn->oldest == NULL)
        request->conn->oldest = request;
    result = find_result(writer, request);
    if (result == NULL) {
        add_line(writer, "  ", "later");
        return;
    }
    add_result(writer, result, true);
    result->is_omitted = true; /* prevent add_events from writing the result again */
}

/* ---- Event sequence ---- */

/* Returns true for an `expect` step whose command may carry a password. Such steps are commented out. This
 * includes those without arguments, which would otherwise count requests that the others had consumed. */
static bool expects_password(const char *const *words, int count)
{
    return count > 2 && strcasecmp(words[0], "expect") == 0 &&
           (strcasecmp(words[2], "auth") == 0 || strcasecmp(words[2], "config") == 0 ||
            strcasecmp(words[2], "hello") == 0);
}

static void add_step(struct writer *writer, const struct recorded_event *step)
{
    struct step_outcome outcome;
    const char *const *words;
    int count = args_split(step->data, &writer->arena, &words, &outcome);

    if (step->failure != NULL)
        add_line(writer, "# This step failed: ", step->failure);
    if (expects_password(words, count))
        buffer_printf(&writer->out, "# expect %s %s (arguments omitted: may contain passwords)\n", words[1],
                      words[2]);
    else
        buffer_printf(&writer->out, "%s%s\n", step->failure != NULL ? "# " : "", step->data);
}

/* Returns true if the replay needs this event. A reply is needed only if its request is in the scenario. A
 * close is needed only if the client is waiting for a reply or a later connection may reuse its name. */
static bool is_needed_for_replay(const struct recorded_event *event)
{
    const struct recorded_conn *conn = event->conn;

    if (event->kind == RECORDED_REPLY)
        return conn->is_open;
    if (event->kind != RECORDED_CLOSE)
        return true;
    return conn->is_open && (conn->is_waiting || conn->name != NULL);
}

static void add_events(struct writer *writer)
{
    LIST_FOR_EACH (struct recorded_event, event, &writer->recording->events, in_list) {
        if (event->is_omitted || !is_needed_for_replay(event))
            continue;
        if (event->kind >= RECORDED_REPLY) {
            add_result(writer, event, false);
            continue;
        }
        if (event->at_us > writer->now_us) {
            buffer_add_text(&writer->line, "wait ");
            duration_print(event->at_us - writer->now_us, &writer->line);
            flush_line(writer);
            writer->now_us = event->at_us;
        }
        if (event->kind == RECORDED_STEP) {
            add_step(writer, event);
        } else if (event->kind == RECORDED_CLOSE) {
            add_close_step(writer, event->conn);
        } else if (event->kind == RECORDED_OPEN || event->kind == RECORDED_INPUT) {
            event->conn->is_open = true;
            buffer_printf(&writer->line, "%s>> ", event->conn->label);
            string_print((struct bytes){event->data, event->size}, &writer->line);
            flush_line(writer);
        } else {
            add_request(writer, event);
        }
    }
    /* Close the connections that are still waiting for a reply, and reset the per-connection state. */
    LIST_FOR_EACH (struct recorded_conn, conn, &writer->recording->conns, in_list) {
        if (conn->is_waiting)
            add_close_step(writer, conn);
        conn->request = conn->oldest = NULL;
        conn->replies_to_omit = 0;
        conn->is_open = conn->is_monitor = false;
    }
}

/* ---- Event filtering ---- */

/* Returns true for setup commands that client libraries send automatically and whose errors they ignore. */
static bool is_library_setup_command(const struct recorded_event *request)
{
    const struct bytes *words = request->words;

    return request->word_count > 1 && bytes_equal_text_nocase(words[0], "client") &&
           (bytes_equal_text_nocase(words[1], "setinfo") ||
            bytes_equal_text_nocase(words[1], "maint_notifications"));
}

static void filter_events(const struct recording *recording)
{
    LIST_FOR_EACH (struct recorded_event, event, &recording->events, in_list) {
        event->is_omitted =
            event->is_running || (event->kind == RECORDED_OPEN && !event->conn->needs_explicit_open);
        if (event->conn != NULL) {
            event->conn->is_monitor |=
                event->kind == RECORDED_REQUEST && bytes_equal_text_nocase(event->words[0], "monitor");
            event->is_omitted |= event->conn->is_monitor;
        }
        if (event->kind == RECORDED_REQUEST && is_library_setup_command(event)) {
            event->is_omitted = true;
            event->conn->replies_to_omit++;
        } else if (event->kind == RECORDED_REPLY && event->conn->replies_to_omit > 0) {
            event->is_omitted = true;
            event->conn->replies_to_omit--;
        }
    }
}

/* ---- Connection labels ---- */

static struct bytes get_conn_label_key(const void *entry)
{
    return bytes_of(((const struct recorded_conn *)entry)->label);
}

/* Labels the connection NODE.NAME. Returns false if a concurrent connection already has that label. */
static bool assign_label(struct writer *writer, struct recorded_conn *conn, const char *name)
{
    struct recorded_conn *other;

    snprintf(conn->label, sizeof(conn->label), "%s.%s", mockd_node_name(writer->cluster, conn->node), name);
    other = map_get(&writer->labels, bytes_of(conn->label));
    if (other != NULL && other->ended_at > conn->opened_at)
        return false;
    if (other != NULL)
        map_remove(&writer->labels, other);
    map_add(&writer->labels, conn);
    return true;
}

static void assign_connection_labels(struct writer *writer)
{
    char number[24];

    LIST_FOR_EACH (struct recorded_conn, conn, &writer->recording->conns, in_list) {
        snprintf(number, sizeof(number), "%" PRIu64, conn->number);
        if (conn->name == NULL || !args_is_name(conn->name) || !assign_label(writer, conn, conn->name))
            assign_label(writer, conn, number);
    }
}

/* ---- Scenario output ---- */

static void append_elapsed_time(const struct recording *recording, int64_t at_us, struct buffer *out)
{
    duration_print((at_us - recording->start_us + 999) / 1000 * 1000, out);
}

/* Appends the step that creates the cluster, such as "cluster 3 seed=7 link_delay=5ms". */
static void add_cluster_step(struct writer *writer, struct buffer *out)
{
    const struct mockd_options *options = &writer->recording->options;
    struct bytes lines = bytes_of(options->config != NULL ? options->config : "");

    buffer_printf(out, "cluster %d seed=%" PRIu64 "%s%s link_delay=", options->nodes, options->seed,
                  options->no_jitter ? " jitter=no" : "", options->no_join ? " joined=no" : "");
    duration_print(options->link_delay_us, out);
    while (lines.size > 0) {
        struct bytes value = bytes_next_token(&lines, '\n');
        struct bytes name = bytes_next_token(&value, ' ');

        buffer_printf(out, " config.%.*s=", BYTES_ARG(name));
        if (bytes_equal_text_nocase(name, "requirepass") && value.size > 0)
            password_print_placeholder(&writer->passwords, value, out);
        else if (value.size > 0)
            word_print(value, out);
    }
}

static void add_header(const struct writer *writer, struct bytes cluster, struct buffer *out)
{
    const struct recording *recording = writer->recording;

    buffer_printf(out, SAVE_TITLE "%zu request%s in ", writer->requests, writer->requests == 1 ? "" : "s");
    append_elapsed_time(recording, writer->now_us, out);
    buffer_add_text(out, "\n");
    if (recording->dropped_requests > 0) {
        buffer_printf(out, "# Missing: the first %" PRIu64 " requests in ", recording->dropped_requests);
        append_elapsed_time(recording, recording->dropped_until_us, out);
        buffer_add_text(out, ". Replay fails if it depends on their jobs.\n");
    }
    buffer_add_bytes(out, cluster);
    if (mockd_unfinished(writer->cluster, NULL) != NULL)
        buffer_add_text(out, " allow_unfinished=yes");
    if (writer->longest_wait_us > TIMEOUT_US) {
        buffer_add_text(out, " reply_timeout=");
        duration_print(writer->longest_wait_us, out);
    }
    buffer_add_text(out, "\n");
}

size_t recording_write_scenario(struct mockd *cluster, struct buffer *out)
{
    struct writer writer = {
        .cluster = cluster, .recording = cluster->recording, .now_us = cluster->recording->start_us};
    struct buffer cluster_step = {0};

    map_init(&writer.ids, get_known_id_key, offsetof(struct known_id, by_text));
    map_init(&writer.labels, get_conn_label_key, offsetof(struct recorded_conn, by_label));
    for (int i = 0; i < mockd_node_count(cluster); i++) {
        struct known_id *id = add_id(&writer, cluster->recording->node_ids[i].text);

        snprintf(id->name, sizeof(id->name), "%s.id", mockd_node_name(cluster, i));
    }
    recording_parse_requests(cluster->recording);
    assign_connection_labels(&writer);
    filter_events(writer.recording);
    add_cluster_step(&writer, &cluster_step);
    add_events(&writer);
    add_header(&writer, buffer_bytes(&cluster_step), out);
    buffer_add(out, writer.out.data, writer.out.size);
    map_fini(&writer.ids);
    arena_fini(&writer.arena);
    map_fini(&writer.labels);
    vars_fini(&writer.passwords);
    buffer_fini(&cluster_step);
    buffer_fini(&writer.line);
    buffer_fini(&writer.out);
    return writer.requests;
}

char *mockd_transcript(struct mockd *cluster)
{
    struct buffer text = {0};

    if (cluster->recording == NULL)
        return NULL;
    recording_write_scenario(cluster, &text);
    return text.data;
}
