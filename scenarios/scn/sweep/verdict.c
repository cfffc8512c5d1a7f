/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/sweep/verdict.h"

#include "mockd/base/duration.h"

#define SHORT_WAIT_US 500000
#define WAIT          "wait "
#define BARE_CONNECT  "\"\"" /* placeholder for a connection with no request, as in `A.1>> ""` */

enum {
    HEAD_LINES = 3,        /* length of the transcript header: title, cluster and fault step */
    CONTEXT_REQUESTS = 2,  /* requests or steps shown before the fault */
    TRANSCRIPT_LINES = 12, /* lines shown from the fault onward */
    LINE_MAX_BYTES = 160,
    BODY_MAX = 40,          /* maximum number of characters of a job body to show */
    EXCERPT_BEFORE = 10,    /* requests shown before the fault in the HTML report */
    EXCERPT_LINE_MAX = 800, /* bytes shown per line in the HTML report */
};

/* ---- Output ---- */

void verdict_add_pattern(struct buffer *patterns, struct bytes output)
{
    buffer_add_char(patterns, '\n');
    while (output.size > 0) {
        struct bytes line = bytes_next_token(&output, '\n');

        while (line.size > 0) {
            struct bytes word = bytes_next_token(&line, ' ');
            bool has_digit = false;

            for (size_t i = 0; i < word.size; i++)
                has_digit |= is_digit(word.data[i]);
            buffer_add_bytes(patterns, has_digit ? bytes_of("#") : word);
            buffer_add_char(patterns, ' ');
        }
        buffer_add_char(patterns, '\n');
    }
}

/* Returns true if `list` contains `line`. Every line in the list must be surrounded by newlines. */
static bool has_line(const struct buffer *list, struct bytes line)
{
    struct buffer wanted = {0};
    bool found;

    buffer_printf(&wanted, "\n%.*s\n", BYTES_ARG(line));
    found = strstr(buffer_bytes(list).data, wanted.data) != NULL;
    buffer_fini(&wanted);
    return found;
}

static bool has_pattern(const struct buffer *patterns, struct bytes line)
{
    struct buffer pattern = {0};
    bool found;

    verdict_add_pattern(&pattern, line);
    found = strstr(buffer_bytes(patterns).data, pattern.data) != NULL;
    buffer_fini(&pattern);
    return found;
}

void baseline_output_add(struct baseline_output *baseline, struct bytes output)
{
    struct buffer constant = {0};
    bool is_first = baseline->patterns.size == 0;

    verdict_add_pattern(&baseline->patterns, output);
    buffer_add_char(&constant, '\n');
    while (output.size > 0) {
        struct bytes line = bytes_next_token(&output, '\n');

        if (is_first || has_line(&baseline->constant, line))
            buffer_printf(&constant, "%.*s\n", BYTES_ARG(line));
        else
            verdict_add_pattern(&baseline->changing, line);
    }
    for (struct bytes rest = buffer_bytes(&baseline->constant); rest.size > 0;) {
        struct bytes line = bytes_next_token(&rest, '\n');

        if (!has_line(&constant, line))
            verdict_add_pattern(&baseline->changing, line);
    }
    buffer_fini(&baseline->constant);
    baseline->constant = constant;
}

void baseline_output_fini(struct baseline_output *baseline)
{
    buffer_fini(&baseline->patterns);
    buffer_fini(&baseline->constant);
    buffer_fini(&baseline->changing);
}

bool verdict_is_unseen_line(struct bytes line, const struct baseline_output *baseline)
{
    return !has_pattern(&baseline->patterns, line);
}

bool baseline_output_contains(struct bytes line, const struct baseline_output *baseline)
{
    return has_line(&baseline->constant, line) || has_pattern(&baseline->changing, line);
}

/* Matches indented lines from stack traces, source excerpts and the error objects that Node prints. */
#define TRACE                                                                                                \
    "^[ \t]+(at |File |from |\\.\\.\\.|\\^|[~^]+$|>? *[0-9]* "                                               \
    "*\\||duration_ms|location|failureType|([^-+ \t].*)?[,{[]$|"                                             \
    "[]})]+$|[0-9, ]+$)"

static bool is_stack_trace_line(struct bytes line)
{
    char error[REGEX_ERROR_SIZE];

    return bytes_match(line, TRACE, error);
}

void verdict_add_output_diff(struct buffer *out, struct bytes output, const struct baseline_output *baseline)
{
    while (output.size > 0) {
        struct bytes line = bytes_next_token(&output, '\n');

        if (bytes_trim(line).size == 0 || is_stack_trace_line(line) ||
            baseline_output_contains(line, baseline))
            continue;
        text_add_printable(out, line);
        buffer_add_char(out, '\n');
    }
}

/* ---- Job diagnoses ---- */

/* A parsed `why` diagnosis of the form "KIND ID: TEXT". The ID identifies a job or a client. */
struct diagnosis {
    struct bytes kind, id, text;
};

static struct diagnosis parse_diagnosis(const struct value *line)
{
    struct diagnosis diagnosis = {.text = line->text};

    diagnosis.kind = bytes_next_token(&diagnosis.text, ' ');
    diagnosis.id = bytes_next_token(&diagnosis.text, ':');
    return diagnosis;
}

static bool is_same_diagnosis(const struct value *a, const struct value *b)
{
    struct diagnosis one = parse_diagnosis(a), two = parse_diagnosis(b);

    return bytes_equal(one.kind, two.kind) && bytes_equal(one.text, two.text);
}

static void add_job(struct buffer *out, const struct value *jobs, struct bytes id)
{
    struct bytes body = {0};

    for (size_t i = 0; i < jobs->count; i++)
        if (bytes_equal(value_get_field(&jobs->items[i], "id")->text, id))
            body = value_get_field(&jobs->items[i], "body")->text;
    if (body.size > 0)
        buffer_add_quoted(out, body, BODY_MAX);
    else
        buffer_add_bytes(out, id);
}

/* Appends the diagnosis at index `at`, followed by the other jobs that have the same diagnosis. */
static void add_diagnosis(struct buffer *out, const struct value *why, size_t at, const struct value *jobs)
{
    struct diagnosis diagnosis = parse_diagnosis(&why->items[at]);
    const char *separator = ". Also affected: ";

    if (bytes_equal_text(diagnosis.kind, "note")) { /* notes describe a client, not a job */
        buffer_printf(out, "%.*s:%.*s\n", BYTES_ARG(diagnosis.id), BYTES_ARG(diagnosis.text));
        return;
    }
    buffer_add_text(out, "job ");
    add_job(out, jobs, diagnosis.id);
    buffer_printf(out, " was %s:%.*s",
                  bytes_equal_text(diagnosis.kind, "duplicate")  ? "redelivered"
                  : bytes_equal_text(diagnosis.kind, "leftover") ? "left over"
                                                                 : "lost",
                  BYTES_ARG(diagnosis.text));
    for (size_t i = at + 1; i < why->count; i++) {
        if (!is_same_diagnosis(&why->items[i], &why->items[at]))
            continue;
        buffer_add_text(out, separator);
        add_job(out, jobs, parse_diagnosis(&why->items[i]).id);
        separator = ", ";
    }
    buffer_add_char(out, '\n');
}

void verdict_add_diagnoses(struct buffer *out, const struct value *why, const struct value *jobs)
{
    for (size_t i = 0; i < why->count; i++) {
        size_t first = 0;

        while (!is_same_diagnosis(&why->items[first], &why->items[i]))
            first++;
        if (first == i)
            add_diagnosis(out, why, i, jobs);
    }
}

/* ---- Transcript ---- */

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

/* Returns true if line `i` is not worth showing: a connection with no request, a repeated fault marker, a
 * wait before the fault, or a short wait that was probably caused by machine load. */
static bool is_noise_line(const struct value *transcript, size_t i, size_t fault)
{
    struct bytes line = transcript->items[i].text;
    int64_t wait_us;

    if (bytes_equal_text(extract_request(&transcript->items[i]), BARE_CONNECT))
        return true;
    if (!bytes_has_prefix(line, WAIT))
        return i > fault && bytes_equal(line, transcript->items[fault].text);
    bytes_next_token(&line, ' ');
    return i < fault || (duration_parse(line, &wait_us) && wait_us < SHORT_WAIT_US);
}

/* Returns true if the client that sent the request before line `i` receives no further replies. */
static bool is_unanswered_request(const struct value *transcript, size_t i)
{
    struct bytes request = transcript->items[i - 1].text, client = bytes_next_token(&request, '>');

    while (++i < transcript->count) {
        struct bytes line = transcript->items[i].text;

        if (bytes_equal(bytes_next_token(&line, '<'), client))
            return false;
    }
    return true;
}

static void add_transcript_line(struct buffer *out, const struct value *transcript, size_t i, size_t max)
{
    struct bytes line = transcript->items[i].text;

    if (bytes_equal_text(line, "  later") && is_unanswered_request(transcript, i))
        line = bytes_of("  no reply");
    buffer_add_bytes(out, (struct bytes){line.data, line.size < max ? line.size : max});
    buffer_add_text(out, line.size > max                ? "...\n"
                         : bytes_has_prefix(line, WAIT) ? " of cluster time\n"
                                                        : "\n");
}

/* Returns the index of the first line at or after `from` that contains `request`, or the line count. */
static size_t find_request(const struct value *transcript, size_t from, struct bytes request)
{
    while (from < transcript->count &&
           (request.size == 0 || !bytes_equal(extract_request(&transcript->items[from]), request)))
        from++;
    return from;
}

/* Returns the index of the line where the target request is resent, or the line count if it never is. */
static size_t find_resent_request(const struct value *transcript, size_t fault)
{
    if (fault + 1 >= transcript->count)
        return transcript->count;
    return find_request(transcript, fault + 2, extract_request(&transcript->items[fault + 1]));
}

bool verdict_has_resent_request(const struct value *transcript, const struct value *baseline,
                                const char *step)
{
    size_t resend = find_resent_request(transcript, find_fault(transcript, step));
    struct bytes request =
        resend < transcript->count ? extract_request(&transcript->items[resend]) : bytes_of("");
    size_t first = find_request(baseline, 0, request);

    return request.size > 0 &&
           (first == baseline->count || find_request(baseline, first + 1, request) == baseline->count);
}

static void add_omitted_count(struct buffer *out, size_t *count)
{
    if (*count > 0)
        buffer_printf(out, "... %zu more line%s\n", *count, *count == 1 ? "" : "s");
    *count = 0;
}

/* A long transcript is truncated after TRANSCRIPT_LINES lines, but a resent request is always shown. */
void verdict_add_transcript(struct buffer *out, const struct value *transcript, const char *step)
{
    size_t fault = step != NULL ? find_fault(transcript, step) : 0, from = fault, shown = 0, omitted = 0;
    size_t resend = find_resent_request(transcript, fault);
    bool is_shown = true;

    for (int before = 0; from > HEAD_LINES && before < CONTEXT_REQUESTS;)
        before += transcript->items[--from].text.data[0] != ' ' &&
                  !bytes_has_prefix(transcript->items[from].text, WAIT) &&
                  !bytes_equal_text(extract_request(&transcript->items[from]), BARE_CONNECT);
    if (from > HEAD_LINES)
        buffer_add_text(out, "...\n");
    for (size_t i = from; i < transcript->count; i++) {
        if (transcript->items[i].text.data[0] != ' ') /* replies follow their request */
            is_shown = step == NULL || shown < TRANSCRIPT_LINES || i == resend;
        if (step != NULL && is_noise_line(transcript, i, fault))
            continue;
        if (is_shown) {
            add_omitted_count(out, &omitted);
            add_transcript_line(out, transcript, i, step != NULL ? LINE_MAX_BYTES : SIZE_MAX);
            shown += i >= fault;
        } else {
            omitted++;
        }
    }
    add_omitted_count(out, &omitted);
}

void verdict_add_excerpt(struct buffer *out, const struct value *transcript, const char *step, size_t after)
{
    size_t fault = find_fault(transcript, step), from = fault, shown = 0;
    struct bytes hit =
        fault + 1 < transcript->count ? extract_request(&transcript->items[fault + 1]) : bytes_of("");

    for (size_t before = 0; from > 0 && before < EXCERPT_BEFORE;)
        before += extract_request(&transcript->items[--from]).size > 0;
    for (size_t i = from; i < transcript->count; i++) {
        struct bytes request = extract_request(&transcript->items[i]);

        if (bytes_equal_text(request, BARE_CONNECT))
            continue;
        shown += i > fault && request.size > 0;
        if (shown > after)
            continue;
        if (i > fault + 1 && hit.size > 0 && bytes_equal(request, hit))
            buffer_add_text(out, RESEND_MARKER "\n");
        add_transcript_line(out, transcript, i, EXCERPT_LINE_MAX);
    }
    if (shown > after)
        buffer_printf(out, "# %zu more\n", shown - after);
}
