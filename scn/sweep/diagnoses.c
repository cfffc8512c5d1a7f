/* SPDX-License-Identifier: MIT */
#include "scn/sweep/diagnoses.h"

#include "mockd/base/diagnosis.h"

#include <stdlib.h>

enum {
    BODY_MAX = 40,  /* maximum number of bytes of a job body to show */
    OTHERS_MAX = 5, /* maximum number of further jobs to name for one diagnosis */
};

struct job_body {
    struct bytes id; /* must be first, because compare_texts receives the struct */
    struct bytes body;
};

struct bodies {
    struct job_body *items; /* sorted by ID */
    size_t count;
};

/* The diagnoses that differ only in their subjects, in their original order. */
struct group {
    const struct diagnosis **members;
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

static int compare_without_subjects(const struct diagnosis *a, const struct diagnosis *b)
{
    if (a->kind != b->kind)
        return a->kind < b->kind ? -1 : 1;

    int order = compare_texts(&a->queue, &b->queue);

    return order != 0 ? order : compare_texts(&a->text, &b->text);
}

/* Compares two pointers into one list. Their positions break a tie. */
static int compare_members(const void *a, const void *b)
{
    const struct diagnosis *one = *(const struct diagnosis *const *)a;
    const struct diagnosis *two = *(const struct diagnosis *const *)b;
    int order = compare_without_subjects(one, two);

    if (order != 0 || one == two)
        return order;
    return one < two ? -1 : 1;
}

/* Returns an array like the list's, with each group in the place of its first member. The rest are empty. */
static struct group *find_groups(struct diagnosis_list *list)
{
    const struct diagnosis **sorted = arena_new(&list->arena, list->count, sizeof(*sorted));
    struct group *groups = arena_new(&list->arena, list->count, sizeof(*groups));
    struct group *group = NULL;

    for (size_t i = 0; i < list->count; i++)
        sorted[i] = &list->items[i];
    qsort(sorted, list->count, sizeof(*sorted), compare_members);

    for (size_t i = 0; i < list->count; i++) {
        if (group == NULL || compare_without_subjects(group->members[0], sorted[i]) != 0) {
            group = &groups[sorted[i] - list->items];
            group->members = &sorted[i];
        }
        group->count++;
    }
    return groups;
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

/* Appends the group's first diagnosis, followed by the other jobs that it applies to. */
static void add_group(struct buffer *out, const struct group *group, const struct bodies *bodies)
{
    struct diagnosis shown = *group->members[0];
    struct buffer subject = {0};
    size_t other_count = group->count - 1;

    if (shown.kind == DIAGNOSIS_NOTE) {
        diagnosis_print(&shown, DIAGNOSIS_FORMAT_PAST_SENTENCE, out);
        return;
    }

    buffer_add_text(&subject, "job ");
    add_job(&subject, bodies, shown.subject);
    shown.subject = buffer_bytes(&subject);
    diagnosis_print(&shown, DIAGNOSIS_FORMAT_PAST_SENTENCE, out);
    buffer_fini(&subject);

    for (size_t i = 1; i <= other_count && i <= OTHERS_MAX; i++) {
        buffer_add_text(out, i == 1 ? ". Also affected: " : ", ");
        add_job(out, bodies, group->members[i]->subject);
    }
    if (other_count > OTHERS_MAX)
        buffer_printf(out, " and %zu more", other_count - OTHERS_MAX);
}

void diagnoses_print(struct buffer *out, const struct value *why, const struct value *jobs)
{
    struct diagnosis_list list = {0};

    for (size_t i = 0; i < why->count; i++)
        diagnosis_list_add_parsed(&list, why->items[i].text);

    const struct group *groups = find_groups(&list);
    struct bodies bodies = index_bodies(jobs, &list.arena);

    for (size_t i = 0; i < list.count; i++) {
        if (groups[i].count > 0) {
            add_group(out, &groups[i], &bodies);
            buffer_add_char(out, '\n');
        }
    }
    diagnosis_list_fini(&list);
}
