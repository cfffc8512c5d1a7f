/* SPDX-License-Identifier: MIT */
#include "mockd/model/sim/log_format.h"

#include "mockd/base/node_name.h"
#include "mockd/base/time_units.h"
#include "mockd/base/utf8.h"
#include "mockd/model/sim/log.h"

#include <assert.h>
#include <sys/param.h>

enum {
    LINE_MAX_SIZE = 1023, /* maximum line length, excluding the timestamp */
    REPLY_SIZE_MAX = 512,
    LONG_ARGUMENTS_END = 720, /* more than REPLY_SIZE_MAX, because a request escapes the quotes in JSON */
    REQUEST_SIZE_MAX = 880,   /* leaves room for the options that follow a long body */
    CRLF_SIZE = 2,
};

/* ---- Generating an event's text ---- */

/* Appends the request's quoted arguments. After REQUEST_SIZE_MAX bytes, only job IDs are appended. */
static void add_request(const struct log_event *event, struct buffer *out)
{
    for (size_t i = 0; i < event->argc && out->size < LINE_MAX_SIZE; i++) {
        struct bytes arg = event->argv[i];
        bool is_job_id = arg.size == EVENT_JOB_SIZE && bytes_has_prefix(arg, "D-");

        if (out->size >= REQUEST_SIZE_MAX && !is_job_id)
            continue;
        if (i > 0)
            buffer_add_char(out, ' ');

        size_t room = MAX(LONG_ARGUMENTS_END, out->size + LOG_QUOTED_SIZE_MAX) - out->size;

        buffer_add_quoted(out, arg, bytes_fit_escaped(arg, room));
    }
}

/* Returns the size of the start of `line` that needs no escapes. Only its last character can pass `limit`. */
static size_t measure_plain_text(struct bytes line, size_t limit)
{
    size_t size = 0;

    while (size < line.size && size < limit && line.data[size] != '\\') {
        size_t char_size = utf8_visible_size(bytes_skip_prefix(line, size));

        if (char_size == 0)
            break;
        size += char_size;
    }
    return size;
}

/* Appends `line` until `out` has REPLY_SIZE_MAX bytes. Returns false if some of it is left out. */
static bool add_reply_line(struct bytes line, struct buffer *out)
{
    while (line.size > 0 && out->size < REPLY_SIZE_MAX) {
        size_t size = measure_plain_text(line, REPLY_SIZE_MAX - out->size);

        if (size > 0) {
            buffer_add(out, line.data, size);
            line = bytes_skip_prefix(line, size);
        } else {
            buffer_printf(out, "\\x%02x", (unsigned char)line.data[0]);
            line = bytes_skip_prefix(line, 1);
        }
    }
    return line.size == 0;
}

/* Returns the start of `reply`, up to the first CRLF at or after offset `size_min`. */
static struct bytes get_reply_line(struct bytes reply, size_t size_min)
{
    for (size_t i = size_min; i + 1 < reply.size; i++) {
        if (reply.data[i] == '\r' && reply.data[i + 1] == '\n')
            return (struct bytes){reply.data, i};
    }
    return reply;
}

/* Returns N for a line "$N", which precedes a string of that size, and 0 for any other line. */
static size_t parse_string_size(struct bytes line)
{
    int64_t size;

    if (!bytes_has_prefix(line, "$") || !bytes_to_integer(bytes_skip_prefix(line, 1), &size))
        return 0;
    return size > 0 && size <= INT32_MAX ? (size_t)size : 0;
}

/* Appends the start of the reply, with its lines joined by spaces. A line break inside a string is escaped
 * instead, so that a reader can still find the end of the string from its size. */
static void add_reply(struct bytes reply, struct buffer *out)
{
    size_t string_size = 0; /* as announced by the previous line */

    if (reply.size >= CRLF_SIZE && memcmp(reply.data + reply.size - CRLF_SIZE, "\r\n", CRLF_SIZE) == 0)
        reply.size -= CRLF_SIZE;

    while (reply.size > 0) {
        struct bytes line = get_reply_line(reply, string_size);
        bool is_whole = add_reply_line(line, out);

        if (is_whole && line.size == reply.size)
            return;
        if (out->size >= REPLY_SIZE_MAX) {
            buffer_add_text(out, "...");
            return;
        }

        buffer_add_char(out, ' ');
        reply = bytes_skip_prefix(reply, line.size + CRLF_SIZE);
        string_size = string_size > 0 ? 0 : parse_string_size(line);
    }
}

struct bytes log_shorten_reply(struct bytes reply)
{
    /* add_reply must find another byte after the last character that it shows, even if it removes a final
     * CRLF. */
    size_t size = REPLY_SIZE_MAX + UTF8_VISIBLE_SIZE_MAX + CRLF_SIZE;
    const char *next = reply.data;

    /* Each line break takes one byte less in the text than in the reply. */
    for (; size < reply.size; size++) {
        const char *newline = memchr(next, '\n', (size_t)(reply.data + size - next));

        if (newline == NULL)
            return (struct bytes){reply.data, size};
        next = newline + 1;
    }
    return reply;
}

/* Returns the index of the node whose port number is `word`, or -1 if there is none. */
static int find_node_by_port(const struct log *log, struct bytes word)
{
    int64_t port;

    if (word.size == 0 || !bytes_to_integer(word, &port))
        return -1;
    for (int node = 0; node < log->port_count; node++)
        if (log->ports[node] == port)
            return node;
    return -1;
}

/* Appends `text`, replacing each node's port number with a placeholder such as $A.port. */
static void substitute_port_names(const struct log *log, const char *text, struct buffer *out)
{
    while (*text != '\0') {
        struct bytes word = {text, 0};
        int node;

        /* Take a whole alphanumeric word, so that digits inside an ID are not mistaken for a port. */
        while (is_letter(text[word.size]) || is_digit(text[word.size]))
            word.size++;
        text += word.size;

        node = find_node_by_port(log, word);
        if (node >= 0) {
            char name[NODE_NAME_SIZE];

            node_name_format(node, name);
            buffer_printf(out, "$%s.port", name);
        } else {
            buffer_add_bytes(out, word);
        }

        if (*text != '\0')
            buffer_add_char(out, *text++);
    }
}

void log_generate_text(const struct log *log, const struct log_event *event, struct buffer *text)
{
    struct buffer substituted = {0};

    text->size = 0;
    buffer_add_text(text, event->text);
    if (event->queue.data != NULL)
        buffer_add_quoted(text, event->queue, LOG_QUOTED_SIZE_MAX);
    add_request(event, text);
    add_reply(event->reply, text);
    if (log->ports == NULL || text->size == 0)
        return;

    buffer_reserve(&substituted, text->size);
    substitute_port_names(log, text->data, &substituted);
    buffer_fini(text);
    *text = substituted;
}

/* ---- Printing an event's line ---- */

/* Appends each of the strings, none of which may be NULL. This macro and the print functions that follow
 * replace printf for the most common events, where it would take half of the server's instructions. */
#define print_strings(out, ...) print_string_array(out, (const char *const[]){__VA_ARGS__, NULL})

static void print_string_array(struct buffer *out, const char *const *strings)
{
    for (; *strings != NULL; strings++)
        buffer_add_text(out, *strings);
}

/* Appends `value` in decimal, padded with zeros to at least `width` digits. */
static void print_number(struct buffer *out, uint64_t value, size_t width)
{
    char digits[20]; /* enough for UINT64_MAX */
    size_t count = 0;

    /* The last digit is computed first, so the array is filled from its end. */
    assert(width <= sizeof(digits));
    do {
        count++;
        digits[sizeof(digits) - count] = (char)('0' + value % 10);
        value /= 10;
    } while (value > 0 || count < width);
    buffer_add(out, digits + sizeof(digits) - count, count);
}

static void print_job_id(struct buffer *out, const char *id)
{
    buffer_add(out, id, strnlen(id, EVENT_JOB_SIZE));
}

static void print_prefixed_if_nonempty(struct buffer *out, const char *prefix, const char *text)
{
    if (text[0] == '\0')
        return;
    buffer_add_text(out, prefix);
    buffer_add_text(out, text);
}

/* Appends the text of a job event, such as: A job D-... queued in "mail" by c1 ADDJOB. */
static void print_job_event(const struct log_event *event, struct buffer *out)
{
    bool has_client = event->from[0] != '\0';

    print_strings(out, event->node, " job ");
    print_job_id(out, event->job);
    print_strings(out, " ", event->word);
    print_prefixed_if_nonempty(out, " in ", event->text);
    print_prefixed_if_nonempty(out, " by ", event->from);
    print_prefixed_if_nonempty(out, has_client ? " " : " by ", event->by);
}

/* Appends the text of an event that concerns a bus message, such as: A->B REPLJOB D-... */
static void print_message_event(const struct log_event *event, struct buffer *out)
{
    const char *arrow = event->kind == EVENT_ARRIVED ? "=>" : "->";

    print_strings(out, event->from, arrow, event->node, " ", event->word);
    print_prefixed_if_nonempty(out, " ", event->text);
    if (event->job[0] != '\0') {
        buffer_add_char(out, ' ');
        print_job_id(out, event->job);
    }
}

/* Appends the part of an event's line that follows the timestamp. See docs/reference/reports.md. */
static void print_event_text(const struct log_event *event, struct buffer *out)
{
    switch (event->kind) {
    case EVENT_NOTE:
        buffer_printf(out, "%s %s", event->word, event->text);
        break;
    case EVENT_NODE:
        buffer_printf(out, "%s %s", event->node, event->word);
        print_prefixed_if_nonempty(out, " ", event->text);
        break;
    case EVENT_FAULT:
    case EVENT_CLIENT:
    case EVENT_CONTINUED:
        buffer_printf(out, "%s %s", event->from, event->word);
        print_prefixed_if_nonempty(out, " ", event->text);
        break;
    case EVENT_PEER:
        buffer_printf(out, "%s node %s %s", event->node, event->from, event->word);
        break;
    case EVENT_LINK:
        buffer_printf(out, "%s link %s %s", event->node, event->from, event->word);
        break;
    case EVENT_QUEUE:
        buffer_printf(out, "%s queue %s %s", event->node, event->text, event->word);
        break;
    case EVENT_PAUSE:
        buffer_printf(out, "%s pause %s %s", event->node, event->text, event->word);
        print_prefixed_if_nonempty(out, " by ", event->by);
        break;
    case EVENT_JOB:
        print_job_event(event, out);
        break;
    case EVENT_UNREAD:
        buffer_printf(out, "%s %s with %s", event->from, event->is_refused ? "refused" : "waits",
                      event->text);
        break;
    case EVENT_REQUEST:
        print_strings(out, event->from, " > ", event->text);
        break;
    case EVENT_REPLY:
        print_strings(out, event->from, " < ", event->text);
        break;
    case EVENT_HIT:
        buffer_printf(out, "%s fault %s by %s", event->from, event->word, event->by);
        break;
    case EVENT_ABANDONED:
        buffer_printf(out, "time stops waiting for %.*s", EVENT_JOB_SIZE, event->job);
        break;
    case EVENT_WARNING:
        buffer_printf(out, "%s warning: %s", event->node, event->text);
        if (event->job[0] != '\0')
            buffer_printf(out, " (job %.*s)", EVENT_JOB_SIZE, event->job);
        break;
    default:
        print_message_event(event, out);
    }

    if (event->message != 0) {
        buffer_add_text(out, " #");
        print_number(out, event->message, 1);
    }

    /* A message that was lost, held or released names the cause after its number. */
    if (event->kind >= EVENT_LOST)
        print_prefixed_if_nonempty(out, " by ", event->by);
}

void log_print_event(const struct log_event *event, struct buffer *out)
{
    size_t start;
    const char *end;

    assert(event->at_us >= 0);
    print_number(out, (uint64_t)event->at_us / SECOND_US, 1);
    buffer_add_char(out, '.');
    print_number(out, (uint64_t)event->at_us % SECOND_US, 6);
    buffer_add_char(out, ' ');
    start = out->size;
    print_event_text(event, out);

    if (out->size > start + LINE_MAX_SIZE)
        out->size = start + utf8_head(bytes_skip_prefix(buffer_bytes(out), start), LINE_MAX_SIZE).size;

    end = out->data + out->size;
    for (char *c = out->data + start; c < end; c++)
        if ((unsigned char)*c < ' ')
            *c = ' ';
}
