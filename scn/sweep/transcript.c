/* SPDX-License-Identifier: MIT */
#include "scn/sweep/transcript.h"

#include "mockd/base/duration.h"
#include "mockd/base/table.h"
#include "mockd/base/utf8.h"
#include "mockd/model/node/job_id.h"

#define SHORT_WAIT_US 500000
#define WAIT          "wait "
#define BARE_CONNECT  "\"\"" /* placeholder for a connection with no request, as in `A.1>> ""` */

enum {
    HEAD_STEPS = 2,        /* steps in the transcript header: cluster and fault */
    CONTEXT_REQUESTS = 2,  /* requests or steps shown before the fault */
    TRANSCRIPT_LINES = 12, /* lines shown from the fault onward */
    LINE_MAX_BYTES = 160,
    EXCERPT_BEFORE = 10,    /* requests shown before the fault in the HTML report */
    EXCERPT_LINE_MAX = 800, /* bytes shown per line in the HTML report */
};

/* Returns the index of the first fault marker in the transcript, falling back to the step's line or 0. */
static size_t find_fault(const struct value *lines, const char *step)
{
    for (size_t i = 0; i < lines->count; i++)
        if (bytes_has_prefix(lines->items[i].text, HIT_BY))
            return i;
    for (size_t i = 0; i < lines->count; i++)
        if (bytes_equal_text(lines->items[i].text, step))
            return i;
    return 0;
}

/* Returns the request in a transcript line, e.g. "PING" for "A.1> PING", or an empty string if none. */
static struct bytes extract_request(const struct value *line)
{
    const char *sign = memmem(line->text.data, line->text.size, "> ", 2);

    if (sign == NULL || is_space(line->text.data[0]) || line->text.data[0] == '#')
        return bytes_of("");
    return bytes_skip_prefix(line->text, (size_t)(sign + 2 - line->text.data));
}

/* Returns the request on the line after the fault marker at index `fault`, or an empty string if none. */
static struct bytes get_target_request(const struct value *transcript, size_t fault)
{
    if (fault + 1 >= transcript->count)
        return bytes_of("");
    return extract_request(&transcript->items[fault + 1]);
}

static bool is_reply(const struct value *line)
{
    return line->text.data[0] == ' ';
}

static bool is_bare_connect(const struct value *line)
{
    return bytes_equal_text(extract_request(line), BARE_CONNECT);
}

/* Returns true for a line such as "A.1 close". */
static bool is_close(const struct value *line)
{
    struct bytes rest = line->text;

    bytes_next_token(&rest, ' ');
    return bytes_equal_text(rest, "close");
}

/* Returns true if line `i` is not worth showing. `fault` is the index of the fault marker. */
static bool is_noise_line(const struct value *transcript, size_t i, size_t fault)
{
    struct bytes line = transcript->items[i].text;

    if (is_bare_connect(&transcript->items[i]))
        return true;

    /* Waits matter only after the fault, and a short one was probably caused by machine load. */
    if (bytes_has_prefix(line, WAIT)) {
        struct bytes duration = bytes_skip_prefix(line, strlen(WAIT));
        int64_t wait_us;

        if (i < fault)
            return true;
        return duration_parse(duration, &wait_us) && wait_us < SHORT_WAIT_US;
    }

    /* The fault marker is repeated for every request that the fault affects. */
    return i > fault && bytes_equal(line, transcript->items[fault].text);
}

/* Returns true if the client that sent the request before line `index` receives no further replies. */
static bool is_unanswered_request(const struct value *transcript, size_t index)
{
    struct bytes request = transcript->items[index - 1].text;
    struct bytes client = bytes_next_token(&request, '>');

    for (size_t i = index + 1; i < transcript->count; i++) {
        struct bytes line = transcript->items[i].text;

        if (bytes_equal(bytes_next_token(&line, '<'), client))
            return false;
    }
    return true;
}

/* Appends line `i`, truncated to `max` bytes. Scenario syntax that could mislead a reader is reworded. */
static void add_transcript_line(struct buffer *out, const struct value *transcript, size_t i, size_t max)
{
    struct bytes line = transcript->items[i].text;
    bool is_deferred = bytes_equal_text(line, "  later") || bytes_equal_text(line, "  pipelined");

    if (is_deferred && is_unanswered_request(transcript, i))
        line = bytes_of("  no reply");

    if (line.size > max) {
        buffer_add_bytes(out, utf8_head(line, max));
        buffer_add_text(out, "...\n");
        return;
    }

    buffer_add_bytes(out, line);
    if (bytes_has_prefix(line, WAIT))
        buffer_add_text(out, " of cluster time");
    buffer_add_char(out, '\n');
}

/* Returns the index of the first line at or after `from` that contains `request`, or the line count. */
static size_t find_request(const struct value *transcript, size_t from, struct bytes request)
{
    for (size_t i = from; i < transcript->count; i++)
        if (bytes_equal(extract_request(&transcript->items[i]), request))
            return i;
    return transcript->count;
}

/* Returns the index of the line where the target request is resent, or the line count if it never is. */
static size_t find_resent_request(const struct value *transcript, size_t fault)
{
    struct bytes target = get_target_request(transcript, fault);

    if (target.size == 0)
        return transcript->count;
    return find_request(transcript, fault + 2, target); /* start after the marker and the target */
}

static void add_omitted_count(struct buffer *out, size_t count)
{
    if (count > 0)
        buffer_printf(out, "... %zu more line%s\n", count, count == 1 ? "" : "s");
}

/* The header starts with a title and any number of notices, such as that real Disque ran. */
static size_t count_header_lines(const struct value *transcript)
{
    size_t comments = 0;

    while (comments < transcript->count && bytes_has_prefix(transcript->items[comments].text, "#"))
        comments++;
    return comments + HEAD_STEPS;
}

/* Returns the index of the line that is CONTEXT_REQUESTS requests or steps before the fault marker. The
 * search stops at the transcript's header. */
static size_t find_context_start(const struct value *transcript, size_t fault)
{
    size_t header_lines = count_header_lines(transcript);
    size_t start = fault;
    int found = 0;

    while (start > header_lines && found < CONTEXT_REQUESTS) {
        const struct value *line = &transcript->items[--start];

        if (is_bare_connect(line) || is_close(line))
            continue;
        if (!is_reply(line) && !bytes_has_prefix(line->text, WAIT))
            found++;
    }
    return start;
}

/* Appends the lines around the fault marker at index `fault`. The output is cut off at the first request
 * after TRANSCRIPT_LINES lines, but a resend of the target request is always shown. */
static void add_lines_around_fault(struct buffer *out, const struct value *transcript, size_t fault)
{
    size_t start = find_context_start(transcript, fault);
    size_t resend = find_resent_request(transcript, fault);
    size_t shown = 0; /* lines shown from the fault onward */
    size_t omitted = 0;
    bool is_showing = true;

    if (start > count_header_lines(transcript))
        buffer_add_text(out, "...\n");

    for (size_t i = start; i < transcript->count; i++) {
        /* A reply is shown or omitted together with its request. */
        if (!is_reply(&transcript->items[i]))
            is_showing = shown < TRANSCRIPT_LINES || i == resend;

        if (is_noise_line(transcript, i, fault))
            continue;
        if (!is_showing) {
            omitted++;
            continue;
        }

        add_omitted_count(out, omitted);
        omitted = 0;
        add_transcript_line(out, transcript, i, LINE_MAX_BYTES);
        if (i >= fault)
            shown++;
    }
    add_omitted_count(out, omitted);
}

void transcript_print(struct buffer *out, const struct value *transcript, const char *step)
{
    if (step != NULL) {
        add_lines_around_fault(out, transcript, find_fault(transcript, step));
        return;
    }
    for (size_t i = 0; i < transcript->count; i++)
        add_transcript_line(out, transcript, i, SIZE_MAX);
}

/* Returns the index of the line that is EXCERPT_BEFORE requests before the fault marker, or 0. */
static size_t find_excerpt_start(const struct value *transcript, size_t fault)
{
    size_t start = fault;
    int found = 0;

    while (start > 0 && found < EXCERPT_BEFORE) {
        start--;
        if (extract_request(&transcript->items[start]).size > 0)
            found++;
    }
    return start;
}

void transcript_print_excerpt(struct buffer *out, const struct value *transcript, const char *step,
                              size_t after)
{
    size_t fault = find_fault(transcript, step);
    size_t target_line = fault + 1;
    struct bytes target = get_target_request(transcript, fault);
    size_t request_count = 0; /* requests from the target onward */

    for (size_t i = find_excerpt_start(transcript, fault); i < transcript->count; i++) {
        struct bytes request = extract_request(&transcript->items[i]);
        bool is_request = request.size > 0;

        if (is_bare_connect(&transcript->items[i]))
            continue;

        /* Beyond the limit, requests are only counted. */
        if (is_request && i >= target_line)
            request_count++;
        if (request_count > after)
            continue;

        if (is_request && i > target_line && bytes_equal(request, target))
            buffer_add_text(out, RESEND_MARKER "\n");
        add_transcript_line(out, transcript, i, EXCERPT_LINE_MAX);
    }

    if (request_count > after)
        buffer_printf(out, "# %zu more\n", request_count - after);
}

void transcript_name_jobs(struct buffer *text, const struct value *job_ids)
{
    [[gnu::cleanup(table_fini)]] struct table numbers = {0};
    struct buffer named = {0};

    for (size_t i = 0; i < job_ids->count; i++) {
        size_t *number = table_find_or_add(&numbers, job_ids->items[i].text, sizeof(*number));

        *number = i + 1;
    }

    for (struct bytes rest = buffer_bytes(text); rest.size > 0;) {
        bool has_room = rest.size >= JOB_ID_SIZE;
        const size_t *number = has_room ? table_find(&numbers, (struct bytes){rest.data, JOB_ID_SIZE}) : NULL;

        if (number != NULL)
            buffer_printf(&named, "$job%zu", *number);
        else
            buffer_add_char(&named, rest.data[0]);
        rest = bytes_skip_prefix(rest, number != NULL ? JOB_ID_SIZE : 1);
    }

    buffer_fini(text);
    *text = named;
}
