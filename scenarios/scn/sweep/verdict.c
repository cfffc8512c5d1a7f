/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/sweep/verdict.h"

#include "mockd/base/duration.h"

#include <inttypes.h>

#define SHORT_WAIT_US 500000
#define WAIT          "wait "
#define CONNECTS      "\"\"" /* what a client sends that only connects: `A.1>> ""` */

enum {
    HEAD_LINES = 3,  /* how a transcript begins: the title, the cluster, and the step that begins the fault */
    TALK_BEFORE = 2, /* requests or steps before the fault */
    TALK_LINES = 12, /* how many lines are shown from the fault on */
    LINE_MAX_BYTES = 160,
    BODY_MAX = 40,          /* characters of a job's body */
    EXCERPT_BEFORE = 10,    /* requests */
    EXCERPT_LINE_MAX = 800, /* bytes */
};

/* ---- Jobs ---- */

/* `is_left`: only those that nobody took. */
static int64_t count_jobs(const struct value *jobs, struct bytes queue, bool is_left)
{
    int64_t count = 0;

    for (size_t i = 0; i < jobs->count; i++)
        count += bytes_equal(value_field(&jobs->items[i], "queue")->text, queue) &&
                 (!is_left || value_field(&jobs->items[i], "deliveries")->integer == 0);
    return count;
}

static enum trial_result judge_queue(const struct value *usual, const struct value *now, struct bytes queue,
                                     struct buffer *why)
{
    int64_t expected = count_jobs(usual, queue, false), added = count_jobs(now, queue, false);
    int64_t left = count_jobs(now, queue, true) - count_jobs(usual, queue, true);

    if (added != expected)
        buffer_printf(why, "%sjobs added to queue %.*s: %" PRId64 " instead of %" PRId64,
                      why->size > 0 ? "; " : "", BYTES_ARG(queue), added, expected);
    /* If a job was added twice, the test may end before it takes the second one. */
    left -= added > expected ? added - expected : 0;
    if (left > 0)
        buffer_printf(why, "%sjobs that nobody took from queue %.*s: %" PRId64, why->size > 0 ? "; " : "",
                      BYTES_ARG(queue), left);
    return added < expected || left > 0 ? TRIAL_LOST : added > expected ? TRIAL_ADDED_TWICE : TRIAL_PASSED;
}

enum trial_result verdict_of_jobs(const struct value *usual, const struct value *now, struct buffer *why)
{
    enum trial_result worst = TRIAL_PASSED;

    for (size_t i = 0; i < usual->count; i++) {
        struct bytes queue = value_field(&usual->items[i], "queue")->text;
        enum trial_result result = TRIAL_PASSED;
        size_t earlier = i;

        while (earlier > 0 && !bytes_equal(value_field(&usual->items[earlier - 1], "queue")->text, queue))
            earlier--;
        if (earlier == 0) /* the queue's first job */
            result = judge_queue(usual, now, queue, why);
        worst = result > worst ? result : worst;
    }
    return worst;
}

/* ---- Output ---- */

void verdict_add_pattern(struct buffer *patterns, struct bytes output)
{
    buffer_add_char(patterns, '\n');
    while (output.size > 0) {
        struct bytes line = bytes_cut(&output, '\n');

        while (line.size > 0) {
            struct bytes word = bytes_cut(&line, ' ');
            bool has_digit = false;

            for (size_t i = 0; i < word.size; i++)
                has_digit |= is_digit(word.data[i]);
            buffer_add_bytes(patterns, has_digit ? bytes_of("#") : word);
            buffer_add_char(patterns, ' ');
        }
        buffer_add_char(patterns, '\n');
    }
}

/* Lists have a newline before and after each line. */
static bool has_line(const struct buffer *list, struct bytes line)
{
    struct buffer wanted = {0};
    bool has;

    buffer_printf(&wanted, "\n%.*s\n", BYTES_ARG(line));
    has = strstr(buffer_bytes(list).data, wanted.data) != NULL;
    buffer_fini(&wanted);
    return has;
}

static bool has_pattern(const struct buffer *patterns, struct bytes line)
{
    struct buffer pattern = {0};
    bool has;

    verdict_add_pattern(&pattern, line);
    has = strstr(buffer_bytes(patterns).data, pattern.data) != NULL;
    buffer_fini(&pattern);
    return has;
}

void baseline_output_add(struct baseline_output *usual, struct bytes output)
{
    struct buffer constant = {0};
    bool is_first = usual->patterns.size == 0;

    verdict_add_pattern(&usual->patterns, output);
    buffer_add_char(&constant, '\n');
    while (output.size > 0) {
        struct bytes line = bytes_cut(&output, '\n');

        if (is_first || has_line(&usual->constant, line))
            buffer_printf(&constant, "%.*s\n", BYTES_ARG(line));
        else
            verdict_add_pattern(&usual->changing, line);
    }
    for (struct bytes rest = buffer_bytes(&usual->constant); rest.size > 0;) {
        struct bytes line = bytes_cut(&rest, '\n');

        if (!has_line(&constant, line))
            verdict_add_pattern(&usual->changing, line);
    }
    buffer_fini(&usual->constant);
    usual->constant = constant;
}

void baseline_output_fini(struct baseline_output *usual)
{
    buffer_fini(&usual->patterns);
    buffer_fini(&usual->constant);
    buffer_fini(&usual->changing);
}

bool verdict_is_new(struct bytes line, const struct baseline_output *usual)
{
    return !has_pattern(&usual->patterns, line);
}

bool verdict_is_in_baseline(struct bytes line, const struct baseline_output *usual)
{
    return has_line(&usual->constant, line) || has_pattern(&usual->changing, line);
}

/* Indented lines of a stack, of the code around an error, and of the objects that Node prints with one. */
#define TRACE                                                                                                \
    "^[ \t]+(at |File |from |\\.\\.\\.|\\^|[~^]+$|>? *[0-9]* "                                               \
    "*\\||duration_ms|location|failureType|([^-+ \t].*)?[,{[]$|"                                             \
    "[]})]+$|[0-9, ]+$)"

static bool is_trace(struct bytes line)
{
    char error[REGEX_ERROR_SIZE];

    return bytes_match(line, TRACE, error);
}

void verdict_add_new_lines(struct buffer *out, struct bytes output, const struct baseline_output *usual)
{
    while (output.size > 0) {
        struct bytes line = bytes_cut(&output, '\n');

        if (bytes_trim(line).size == 0 || is_trace(line) || verdict_is_in_baseline(line, usual))
            continue;
        text_add_printable(out, line);
        buffer_add_char(out, '\n');
    }
}

/* ---- What happened to jobs ---- */

/* A sentence of `why`: "left ID: A has queued it". If it is about a client, `id` is that client. */
struct reason {
    struct bytes kind, id, text;
};

static struct reason read_reason(const struct value *sentence)
{
    struct reason reason = {.text = sentence->text};

    reason.kind = bytes_cut(&reason.text, ' ');
    reason.id = bytes_cut(&reason.text, ':');
    return reason;
}

static bool are_alike(const struct value *a, const struct value *b)
{
    struct reason one = read_reason(a), two = read_reason(b);

    return bytes_equal(one.kind, two.kind) && bytes_equal(one.text, two.text);
}

/* Adds the body of the job, or its ID if the body is not known. */
static void add_job(struct buffer *out, const struct value *jobs, struct bytes id)
{
    struct bytes body = {0};

    for (size_t i = 0; i < jobs->count; i++)
        if (bytes_equal(value_field(&jobs->items[i], "id")->text, id))
            body = value_field(&jobs->items[i], "body")->text;
    if (body.size > 0)
        buffer_add_quoted(out, body, BODY_MAX);
    else
        buffer_add_bytes(out, id);
}

/* Adds the sentence at this index, with the other jobs of which `why` says the same. */
static void add_line_about_jobs(struct buffer *out, const struct value *why, size_t at,
                                const struct value *jobs)
{
    struct reason reason = read_reason(&why->items[at]);
    const char *before = ". The same for ";

    if (bytes_is(reason.kind, "note")) { /* about a client */
        buffer_printf(out, "%.*s:%.*s\n", BYTES_ARG(reason.id), BYTES_ARG(reason.text));
        return;
    }
    buffer_add_text(out, "a job ");
    add_job(out, jobs, reason.id);
    buffer_printf(out, " was %s:%.*s",
                  bytes_is(reason.kind, "duplicate")  ? "delivered again"
                  : bytes_is(reason.kind, "leftover") ? "left over"
                                                      : "lost",
                  BYTES_ARG(reason.text));
    for (size_t i = at + 1; i < why->count; i++) {
        if (!are_alike(&why->items[i], &why->items[at]))
            continue;
        buffer_add_text(out, before);
        add_job(out, jobs, read_reason(&why->items[i]).id);
        before = ", ";
    }
    buffer_add_char(out, '\n');
}

void verdict_add_reasons(struct buffer *out, const struct value *why, const struct value *jobs)
{
    for (size_t i = 0; i < why->count; i++) {
        size_t first = 0;

        while (!are_alike(&why->items[first], &why->items[i]))
            first++;
        if (first == i)
            add_line_about_jobs(out, why, i, jobs);
    }
}

/* ---- The conversation ---- */

/* Returns the index of the first request that a fault has hit, or of the step itself. */
static size_t find_fault(const struct value *lines, const char *step)
{
    for (size_t i = 0; i < lines->count; i++)
        if (bytes_has_prefix(lines->items[i].text, HIT_BY))
            return i;
    for (size_t i = 0; i < lines->count; i++)
        if (bytes_is(lines->items[i].text, step))
            return i;
    return 0;
}

/* Returns what a line of a transcript sends: of "A.1> PING" the "PING"; nothing if it is no request. */
static struct bytes request_in(const struct value *line)
{
    const char *sign = memmem(line->text.data, line->text.size, "> ", 2);

    if (sign == NULL || is_space(line->text.data[0]) || line->text.data[0] == '#')
        return bytes_of("");
    return bytes_after(line->text, (size_t)(sign + 2 - line->text.data));
}

/* True for time that passed before the fault, or while the machine was busy with something else; and for
 * later marks of a fault that lasts. */
static bool is_noise(const struct value *transcript, size_t i, size_t fault)
{
    struct bytes line = transcript->items[i].text;
    int64_t wait_us;

    if (bytes_is(request_in(&transcript->items[i]), CONNECTS))
        return true;
    if (!bytes_has_prefix(line, WAIT))
        return i > fault && bytes_equal(line, transcript->items[fault].text);
    bytes_cut(&line, ' ');
    return i < fault || (duration_parse(line, &wait_us) && wait_us < SHORT_WAIT_US);
}

/* True if the client whose request is before this line gets no reply later. */
static bool is_never_answered(const struct value *transcript, size_t i)
{
    struct bytes request = transcript->items[i - 1].text, client = bytes_cut(&request, '>');

    while (++i < transcript->count) {
        struct bytes line = transcript->items[i].text;

        if (bytes_equal(bytes_cut(&line, '<'), client))
            return false;
    }
    return true;
}

/* Adds a line, or its first `max` bytes. */
static void add_said(struct buffer *out, const struct value *transcript, size_t i, size_t max)
{
    struct bytes line = transcript->items[i].text;

    if (bytes_is(line, "  later") && is_never_answered(transcript, i))
        line = bytes_of("  no reply");
    buffer_add_bytes(out, (struct bytes){line.data, line.size < max ? line.size : max});
    buffer_add_text(out, line.size > max                ? "...\n"
                         : bytes_has_prefix(line, WAIT) ? " of cluster time\n"
                                                        : "\n");
}

/* Returns the index of this request, from `from` on; or the number of lines. */
static size_t find_request(const struct value *transcript, size_t from, struct bytes request)
{
    while (from < transcript->count &&
           (request.size == 0 || !bytes_equal(request_in(&transcript->items[from]), request)))
        from++;
    return from;
}

/* Returns the index at which the request that a fault has hit comes again; or the number of lines. */
static size_t find_repetition(const struct value *transcript, size_t fault)
{
    if (fault + 1 >= transcript->count)
        return transcript->count;
    return find_request(transcript, fault + 2, request_in(&transcript->items[fault + 1]));
}

bool verdict_was_resent(const struct value *transcript, const struct value *usual, const char *step)
{
    size_t again = find_repetition(transcript, find_fault(transcript, step));
    struct bytes request = again < transcript->count ? request_in(&transcript->items[again]) : bytes_of("");
    size_t first = find_request(usual, 0, request);

    return request.size > 0 &&
           (first == usual->count || find_request(usual, first + 1, request) == usual->count);
}

/* The client of a request, "A.1"; nothing for other lines. */
static struct bytes client_in(const struct value *line)
{
    struct bytes rest = line->text;

    return request_in(line).size > 0 ? bytes_cut(&rest, '>') : bytes_of("");
}

/* True for a request of a client that had sent something before the fault struck another one; and for the
 * comments before it. */
static bool is_of_another(const struct value *transcript, size_t i, size_t fault)
{
    struct bytes client;

    while (i + 1 < transcript->count && transcript->items[i].text.data[0] == '#')
        i++;
    client = client_in(&transcript->items[i]);
    if (fault + 1 >= transcript->count || bytes_equal(client, client_in(&transcript->items[fault + 1])))
        return false;
    for (size_t k = 0; k < fault; k++)
        if (client.size > 0 && bytes_equal(client, client_in(&transcript->items[k])))
            return true;
    return false;
}

static void add_left_out(struct buffer *out, size_t *count)
{
    if (*count > 0)
        buffer_printf(out, "... %zu more line%s\n", *count, *count == 1 ? "" : "s");
    *count = 0;
}

/* Of a long conversation only the begin is shown, and the request that was hit when it comes again. */
void verdict_add_transcript(struct buffer *out, const struct value *transcript, const char *step,
                            bool shows_others)
{
    size_t fault = step != NULL ? find_fault(transcript, step) : 0, from = fault, shown = 0, left_out = 0;
    size_t again = find_repetition(transcript, fault);
    bool is_other = false, is_shown = true;

    for (int before = 0; from > HEAD_LINES && before < TALK_BEFORE && shows_others;)
        before += transcript->items[--from].text.data[0] != ' ' &&
                  !bytes_has_prefix(transcript->items[from].text, WAIT) &&
                  !bytes_is(request_in(&transcript->items[from]), CONNECTS);
    if (from > HEAD_LINES)
        buffer_add_text(out, "...\n");
    for (size_t i = from; i < transcript->count; i++) {
        if (transcript->items[i].text.data[0] != ' ') { /* replies follow their request */
            is_other = !shows_others && is_of_another(transcript, i, fault);
            is_shown = step == NULL || shown < TALK_LINES || i == again;
        }
        if (step != NULL && (is_other || is_noise(transcript, i, fault)))
            continue;
        if (is_shown) {
            add_left_out(out, &left_out);
            add_said(out, transcript, i, step != NULL ? LINE_MAX_BYTES : SIZE_MAX);
            shown += i >= fault;
        } else {
            left_out++;
        }
    }
    add_left_out(out, &left_out);
}

void verdict_add_excerpt(struct buffer *out, const struct value *transcript, const char *step, size_t after)
{
    size_t fault = find_fault(transcript, step), from = fault, shown = 0;
    struct bytes hit =
        fault + 1 < transcript->count ? request_in(&transcript->items[fault + 1]) : bytes_of("");

    for (size_t before = 0; from > 0 && before < EXCERPT_BEFORE;)
        before += request_in(&transcript->items[--from]).size > 0;
    for (size_t i = from; i < transcript->count; i++) {
        struct bytes request = request_in(&transcript->items[i]);

        if (bytes_is(request, CONNECTS))
            continue;
        shown += i > fault && request.size > 0;
        if (shown > after)
            continue;
        if (i > fault + 1 && hit.size > 0 && bytes_equal(request, hit))
            buffer_add_text(out, SENT_AGAIN "\n");
        add_said(out, transcript, i, EXCERPT_LINE_MAX);
    }
    if (shown > after)
        buffer_printf(out, "# %zu more\n", shown - after);
}
