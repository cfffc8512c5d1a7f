/* SPDX-License-Identifier: MIT */
#include "mockd/sim/log.h"

#include "mockd/base/node_name.h"
#include "mockd/sim/clock.h"

#include <assert.h>
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    LINE_MAX_SIZE = 1023, /* maximum line length, excluding the timestamp */
    REQUEST_SIZE_MAX = 512,
    QUOTED_SIZE_MAX = 64, /* limit for a quoted queue name or request argument */
};

void log_fini(struct log *log)
{
    free(log->first);
    buffer_fini(&log->events);
    arena_fini(&log->strings[0]);
    arena_fini(&log->strings[1]);
    buffer_fini(&log->line);
}

/* ---- Event formatting ---- */

static void print_prefixed_if_nonempty(struct buffer *out, const char *prefix, const char *text)
{
    if (text[0] == '\0')
        return;
    buffer_add_text(out, prefix);
    buffer_add_text(out, text);
}

static void print_event_text(const struct event *event, struct buffer *out)
{
    switch (event->kind) {
    case EVENT_NOTE:
        buffer_printf(out, "%s %s", event->word, event->text);
        break;
    case EVENT_FAULT:
    case EVENT_NODE:
    case EVENT_CLIENT:
    case EVENT_CONTINUED:
        buffer_printf(out, "%s %s", event->kind == EVENT_NODE ? event->node : event->from, event->word);
        print_prefixed_if_nonempty(out, " ", event->text);
        break;
    case EVENT_PEER:
    case EVENT_LINK:
        buffer_printf(out, "%s %s %s %s", event->node, event->kind == EVENT_PEER ? "node" : "link",
                      event->from, event->word);
        break;
    case EVENT_QUEUE:
        buffer_printf(out, "%s queue %s %s", event->node, event->text, event->word);
        break;
    case EVENT_JOB:
        buffer_printf(out, "%s job %.*s %s", event->node, EVENT_JOB_SIZE, event->job, event->word);
        print_prefixed_if_nonempty(out, " in ", event->text);
        print_prefixed_if_nonempty(out, " by ", event->from);
        print_prefixed_if_nonempty(out, event->from[0] != '\0' ? " " : " by ", event->by);
        break;
    case EVENT_UNREAD:
        buffer_printf(out, "%s %s with %s", event->from, event->is_refused ? "refused" : "waits",
                      event->text);
        break;
    case EVENT_REQUEST:
    case EVENT_REPLY:
        buffer_printf(out, "%s %c %s", event->from, event->kind == EVENT_REQUEST ? '>' : '<', event->text);
        break;
    case EVENT_HIT:
        buffer_printf(out, "%s fault %s by %s", event->from, event->word, event->by);
        break;
    default:
        buffer_printf(out, "%s%s%s %s", event->from, event->kind == EVENT_ARRIVED ? "=>" : "->", event->node,
                      event->word);
        print_prefixed_if_nonempty(out, " ", event->text);
        if (event->job[0] != '\0')
            buffer_printf(out, " %.*s", EVENT_JOB_SIZE, event->job);
    }
    if (event->message != 0)
        buffer_printf(out, " #%" PRIu64, event->message);
    if (event->kind >= EVENT_LOST)
        print_prefixed_if_nonempty(out, " by ", event->by);
}

/* Formats an event as a single line, truncating long text and replacing control characters with spaces. */
static void print_event(const struct event *event, struct buffer *out)
{
    size_t start;

    buffer_printf(out, "%" PRId64 ".%06" PRId64 " ", event->at_us / 1000000, event->at_us % 1000000);
    start = out->size;
    print_event_text(event, out);
    if (out->size > start + LINE_MAX_SIZE)
        out->size = start + LINE_MAX_SIZE;
    for (size_t i = start; i < out->size; i++)
        if ((unsigned char)out->data[i] < ' ')
            out->data[i] = ' ';
}

void log_print(const struct log *log, size_t count, char end, struct buffer *out)
{
    size_t all;
    const struct event *events = log_events(log, &all);

    for (size_t i = count < all ? all - count : 0; i < all; i++) {
        print_event(&events[i], out);
        buffer_add_char(out, end);
    }
}

void log_print_with_header(const struct log *log, size_t count, char end, struct buffer *out)
{
    size_t known = log->events.size / sizeof(struct event);
    uint64_t older = log->count - (count < known ? count : known);

    if (older > 0)
        buffer_printf(out, "%s%c", log->first, end);
    if (older > 1)
        buffer_printf(out, "# %" PRIu64 " events are missing here%c", older - 1, end);
    log_print(log, count, end, out);
}

/* ---- Event storage ---- */

const struct event *log_events(const struct log *log, size_t *count)
{
    *count = log->events.size / sizeof(struct event);
    return (const struct event *)(const void *)log->events.data;
}

/* Copies the event's strings into `arena`. Returns the size of the copied request arguments in bytes. */
static size_t copy_strings(struct event *event, struct arena *arena)
{
    struct bytes *argv = arena_new(arena, event->argc, sizeof(*argv));
    size_t request_size = 0;
    const char **strings[] = {&event->node, &event->from, &event->word,
                              &event->by,   &event->job,  &event->text};

    for (size_t i = 0; i < ARRAY_LEN(strings); i++) {
        size_t size_max = strings[i] == &event->job ? EVENT_JOB_SIZE : SIZE_MAX / 2;
        struct bytes text = {*strings[i], *strings[i] != NULL ? strnlen(*strings[i], size_max) : 0};

        *strings[i] = text.size > 0 ? arena_copy(arena, text).data : "";
    }
    if (event->queue.data != NULL)
        event->queue = arena_copy(arena, event->queue);
    for (size_t i = 0; i < event->argc; i++) {
        struct bytes word = event->argv[i];

        word.size = word.size < EVENT_WORD_SIZE ? word.size : EVENT_WORD_SIZE;
        argv[i] = arena_copy(arena, word);
        request_size += word.size;
    }
    event->argv = argv;
    if (event->argc > 0)
        event->word = argv[0].data;
    return request_size;
}

/* Appends the request's quoted arguments. After REQUEST_SIZE_MAX bytes, only job IDs are appended. */
static void add_request(const struct event *event, struct buffer *out)
{
    for (size_t i = 0; i < event->argc && out->size < LINE_MAX_SIZE; i++) {
        if (out->size >= REQUEST_SIZE_MAX &&
            (event->argv[i].size != EVENT_JOB_SIZE || !bytes_has_prefix(event->argv[i], "D-")))
            continue;
        buffer_add_text(out, i > 0 ? " " : "");
        buffer_add_quoted(out, event->argv[i], QUOTED_SIZE_MAX);
    }
}

/* Appends `text`, replacing each node's port number with a placeholder such as $A.port. */
static void substitute_port_names(const struct log *log, const char *text, struct buffer *out)
{
    char name[NODE_NAME_SIZE];

    while (*text != '\0') {
        size_t size = 0;
        int node = 0;

        while (isalnum((unsigned char)text[size]))
            size++;
        while (node < log->port_count && (size == 0 || strtol(text, NULL, 10) != log->ports[node]))
            node++;
        if (node < log->port_count && strspn(text, "0123456789") == size) {
            node_name_format(node, name);
            buffer_printf(out, "$%s.port", name);
        } else {
            buffer_add(out, text, size);
        }
        if (text[size] != '\0')
            buffer_add_char(out, text[size++]);
        text += size;
    }
}

void log_add(struct log *log, const struct event *event)
{
    struct event copy = *event;
    size_t count;
    const struct event *events = log_events(log, &count);
    struct buffer text = {0}, named = {0};

    assert(log_is_enabled(log) && !log->in_callback);
    copy.at_us = clock_now_us(log->clock);
    if (copy.kind == EVENT_JOB && log->cause_count > 0) {
        const struct event_cause *cause = &log->causes[log->cause_count - 1];

        copy.from = cause->from;
        copy.by = cause->by;
        copy.message = cause->message;
    }
    if (event->queue.data != NULL)
        buffer_add_quoted(&text, event->queue, QUOTED_SIZE_MAX);
    add_request(event, &text);
    if (text.size > 0)
        copy.text = text.data;
    if (log->ports != NULL && copy.text != NULL && copy.text[0] != '\0') {
        substitute_port_names(log, copy.text, &named);
        copy.text = named.data;
    }
    log->newer_size += copy_strings(&copy, &log->strings[1]);
    buffer_fini(&text);
    buffer_fini(&named);
    copy.nth = count > 0 && events[count - 1].at_us == copy.at_us ? events[count - 1].nth + 1 : 0;
    buffer_add(&log->events, &copy, sizeof(copy));
    log->line.size = 0;
    print_event(&copy, &log->line);
    buffer_add(&log->line, "", 1);
    log->newer_size += log->line.size;
    /* A cluster can run for days, so bound memory use by discarding the older half of the log. */
    if (log->newer_size > log->half_size_max) {
        buffer_consume(&log->events, log->newer_at);
        arena_fini(&log->strings[0]);
        log->strings[0] = log->strings[1];
        log->strings[1] = (struct arena){0};
        log->newer_at = log->events.size;
        log->newer_size = 0;
    }
    if (log->count++ == 0)
        log->first = xmemdup(log->line.data, log->line.size);
    log->in_callback = true;
    log->on_event(log->ctx, log->line.data);
    log->in_callback = false;
}

/* ---- Event causes ---- */

void log_push_cause(struct log *log, const char *from, struct bytes by, uint64_t message)
{
    struct event_cause *cause = &log->causes[log->cause_count++];

    assert(cause < log->causes + LOG_CAUSES_MAX);
    cause->from = from;
    snprintf(cause->by, sizeof(cause->by), "%.*s", BYTES_ARG(by));
    cause->message = message;
}

void log_pop_cause(struct log *log)
{
    assert(log->cause_count > 0);
    log->cause_count--;
}
