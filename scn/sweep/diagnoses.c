/* SPDX-License-Identifier: MIT */
#include "scn/sweep/diagnoses.h"

#include "mockd/base/diagnosis.h"

enum { BODY_MAX = 40 }; /* maximum number of bytes of a job body to show */

/* Returns true if two diagnoses differ at most in their subjects. */
static bool is_same_diagnosis(const struct diagnosis *a, const struct diagnosis *b)
{
    return a->kind == b->kind && bytes_equal(a->queue, b->queue) && bytes_equal(a->text, b->text);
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

/* Appends the diagnosis at `index`, followed by the other jobs that have the same diagnosis. */
static void add_diagnosis(struct buffer *out, const struct diagnosis_list *list, size_t index,
                          const struct value *jobs)
{
    struct diagnosis shown = list->items[index];
    struct buffer subject = {0};
    const char *separator = ". Also affected: ";

    if (shown.kind == DIAGNOSIS_NOTE) {
        diagnosis_print(&shown, DIAGNOSIS_FORMAT_PAST_SENTENCE, out);
        return;
    }

    buffer_add_text(&subject, "job ");
    add_job(&subject, jobs, shown.subject);
    shown.subject = buffer_bytes(&subject);
    diagnosis_print(&shown, DIAGNOSIS_FORMAT_PAST_SENTENCE, out);
    buffer_fini(&subject);

    for (size_t i = index + 1; i < list->count; i++) {
        if (!is_same_diagnosis(&list->items[i], &shown))
            continue;
        buffer_add_text(out, separator);
        add_job(out, jobs, list->items[i].subject);
        separator = ", ";
    }
}

void diagnoses_print(struct buffer *out, const struct value *why, const struct value *jobs)
{
    struct diagnosis_list list = {0};

    for (size_t i = 0; i < why->count; i++)
        diagnosis_list_add_parsed(&list, why->items[i].text);

    for (size_t i = 0; i < list.count; i++) {
        size_t first = 0;

        while (!is_same_diagnosis(&list.items[first], &list.items[i]))
            first++;
        if (first == i) {
            add_diagnosis(out, &list, i, jobs);
            buffer_add_char(out, '\n');
        }
    }
    diagnosis_list_fini(&list);
}
