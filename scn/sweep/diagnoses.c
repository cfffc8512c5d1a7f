/* SPDX-License-Identifier: MIT */
#include "scn/sweep/diagnoses.h"

enum { BODY_MAX = 40 }; /* maximum number of characters of a job body to show */

/* A parsed `why` diagnosis of the form `KIND ID [in queue "NAME"]: TEXT`. The ID identifies a job or a
 * client. */
struct diagnosis {
    struct bytes kind;
    struct bytes id;
    struct bytes queue; /* the words after the ID, if any */
    struct bytes text;
};

static struct diagnosis parse_diagnosis(const struct value *line)
{
    struct bytes rest = line->text;
    struct bytes kind = bytes_next_token(&rest, ' ');
    struct bytes subject = bytes_next_unquoted_token(&rest, ':');
    struct bytes id = bytes_next_token(&subject, ' ');

    return (struct diagnosis){.kind = kind, .id = id, .queue = subject, .text = rest};
}

/* Returns true if two diagnoses differ at most in their IDs. */
static bool is_same_diagnosis(const struct value *a, const struct value *b)
{
    struct diagnosis one = parse_diagnosis(a);
    struct diagnosis two = parse_diagnosis(b);

    return bytes_equal(one.kind, two.kind) && bytes_equal(one.queue, two.queue) &&
           bytes_equal(one.text, two.text);
}

/* Appends a job's quoted body, or its ID if the body is empty or unknown. */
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

static const char *describe_job_fate(struct bytes kind)
{
    if (bytes_equal_text(kind, "duplicate"))
        return "redelivered";
    if (bytes_equal_text(kind, "leftover"))
        return "left over";
    return "lost";
}

/* Appends the diagnosis at `index`, followed by the other jobs that have the same diagnosis. */
static void add_diagnosis(struct buffer *out, const struct value *why, size_t index, const struct value *jobs)
{
    struct diagnosis diagnosis = parse_diagnosis(&why->items[index]);
    const char *separator = ". Also affected: ";

    /* A note describes a client, not a job. */
    if (bytes_equal_text(diagnosis.kind, "note")) {
        buffer_printf(out, "%.*s:%.*s\n", BYTES_ARG(diagnosis.id), BYTES_ARG(diagnosis.text));
        return;
    }

    buffer_add_text(out, "job ");
    add_job(out, jobs, diagnosis.id);
    if (diagnosis.queue.size > 0)
        buffer_printf(out, " %.*s", BYTES_ARG(diagnosis.queue));
    buffer_printf(out, " was %s:%.*s", describe_job_fate(diagnosis.kind), BYTES_ARG(diagnosis.text));

    for (size_t i = index + 1; i < why->count; i++) {
        if (!is_same_diagnosis(&why->items[i], &why->items[index]))
            continue;
        buffer_add_text(out, separator);
        add_job(out, jobs, parse_diagnosis(&why->items[i]).id);
        separator = ", ";
    }
    buffer_add_char(out, '\n');
}

void diagnoses_print(struct buffer *out, const struct value *why, const struct value *jobs)
{
    for (size_t i = 0; i < why->count; i++) {
        size_t first = 0;

        while (!is_same_diagnosis(&why->items[first], &why->items[i]))
            first++;
        if (first == i)
            add_diagnosis(out, why, i, jobs);
    }
}
