/* SPDX-License-Identifier: MIT */
#include "scn/sweep/output.h"

#include "mockd/model/node/job_id.h"
#include "scn/base/text.h"

static bool has_digit(struct bytes word)
{
    for (size_t i = 0; i < word.size; i++)
        if (is_digit(word.data[i]))
            return true;
    return false;
}

void output_add_pattern(struct buffer *patterns, struct bytes output)
{
    /* Surround every line with newlines, so that a substring search matches only whole lines. */
    buffer_add_char(patterns, '\n');
    while (output.size > 0) {
        struct bytes line = bytes_next_token(&output, '\n');

        while (line.size > 0) {
            struct bytes word = bytes_next_token(&line, ' ');

            buffer_add_bytes(patterns, has_digit(word) ? bytes_of("#") : word);
            buffer_add_char(patterns, ' ');
        }
        buffer_add_char(patterns, '\n');
    }
}

void output_add_with_masked_ids(struct buffer *out, struct bytes text)
{
    size_t start = out->size;
    struct job_id id;

    buffer_add_bytes(out, text);
    for (size_t i = 0; i + JOB_ID_SIZE <= text.size; i++) {
        if (job_id_parse((struct bytes){text.data + i, JOB_ID_SIZE}, &id))
            memset(out->data + start + i + JOB_ID_RANDOM_OFFSET, '0', JOB_ID_RANDOM_SIZE);
    }
}

/* Returns true if `list` contains `line`. Every line in the list must have masked job IDs, and be
 * surrounded by newlines. */
static bool has_line(const struct buffer *list, struct bytes line)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer wanted = {0};

    buffer_add_char(&wanted, '\n');
    output_add_with_masked_ids(&wanted, line);
    buffer_add_char(&wanted, '\n');
    return memmem(buffer_bytes(list).data, list->size, wanted.data, wanted.size) != NULL;
}

static bool has_pattern(const struct buffer *patterns, struct bytes line)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer pattern = {0};

    output_add_pattern(&pattern, line);
    return strstr(buffer_bytes(patterns).data, pattern.data) != NULL;
}

/* Adds the output of a baseline run. A line remains constant only while every run has printed it. */
void baseline_output_add(struct baseline_output *baseline, struct bytes output)
{
    bool is_first_run = baseline->patterns.size == 0;
    struct bytes previously_constant = buffer_bytes(&baseline->constant);
    struct buffer constant = {0};

    output_add_pattern(&baseline->patterns, output);

    /* Classify the lines of this run. */
    buffer_add_char(&constant, '\n');
    while (output.size > 0) {
        struct bytes line = bytes_next_token(&output, '\n');

        if (is_first_run || has_line(&baseline->constant, line)) {
            output_add_with_masked_ids(&constant, line);
            buffer_add_char(&constant, '\n');
        } else {
            output_add_pattern(&baseline->changing, line);
        }
    }

    /* Lines that only earlier runs printed have also turned out to vary. */
    while (previously_constant.size > 0) {
        struct bytes line = bytes_next_token(&previously_constant, '\n');

        if (!has_line(&constant, line))
            output_add_pattern(&baseline->changing, line);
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

bool output_is_unseen_line(struct bytes line, const struct baseline_output *baseline)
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

void output_add_diff(struct buffer *out, struct bytes output, const struct baseline_output *baseline)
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
