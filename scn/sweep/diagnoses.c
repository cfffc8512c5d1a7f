/* SPDX-License-Identifier: MIT */
#include "scn/sweep/diagnoses.h"

#include "mockd/base/diagnosis.h"

#include <stdlib.h>

enum { BODY_MAX = 40 }; /* maximum number of bytes of a job body to show */

struct job_body {
    struct bytes id; /* must be first, because compare_texts receives the struct */
    struct bytes body;
};

struct bodies {
    struct job_body *items; /* sorted by ID */
    size_t count;
};

/* Compares two struct bytes. */
static int compare_texts(const void *a, const void *b)
{
    const struct bytes *one = a;
    const struct bytes *two = b;

    if (one->size != two->size)
        return one->size < two->size ? -1 : 1;
    return one->size > 0 ? memcmp(one->data, two->data, one->size) : 0;
}

static struct bodies index_bodies(const struct value *jobs, struct arena *arena)
{
    struct job_body *items = arena_new(arena, jobs->count, sizeof(*items));

    for (size_t i = 0; i < jobs->count; i++) {
        items[i].id = value_get_field(&jobs->items[i], "id")->text;
        items[i].body = value_get_field(&jobs->items[i], "body")->text;
    }
    qsort(items, jobs->count, sizeof(*items), compare_texts);
    return (struct bodies){items, jobs->count};
}

/* Appends a job's quoted body, or its ID if the body is empty or unknown. */
static void add_job(struct buffer *out, const struct bodies *bodies, struct bytes id)
{
    const struct job_body *job = bsearch(&id, bodies->items, bodies->count, sizeof(*job), compare_texts);

    if (job != NULL && job->body.size > 0)
        buffer_add_quoted(out, job->body, BODY_MAX);
    else
        buffer_add_bytes(out, id);
}

void diagnoses_print(struct buffer *out, const struct value *why, const struct value *jobs)
{
    [[gnu::cleanup(diagnosis_list_fini)]] struct diagnosis_list list = {0};
    struct bodies bodies = index_bodies(jobs, &list.arena);

    for (size_t i = 0; i < why->count; i++) {
        diagnosis_list_add_parsed(&list, why->items[i].text);

        struct diagnosis *diagnosis = &list.items[i];
        struct buffer subject = {0};

        if (diagnosis->kind == DIAGNOSIS_NOTE)
            continue;
        buffer_add_text(&subject, "job ");
        add_job(&subject, &bodies, diagnosis->subject);
        diagnosis->subject = arena_move_buffer(&list.arena, &subject);
    }

    diagnosis_list_print(&list, DIAGNOSIS_FORMAT_PAST_SENTENCE, out);
}
