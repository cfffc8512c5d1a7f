/* SPDX-License-Identifier: MIT */
#include "scn/sweep/repeats.h"

#include <stdlib.h>

/* ---- Resends ---- */

static struct bytes get_text(const struct value *request, const char *field)
{
    return value_get_field(request, field)->text;
}

/* Returns the index of the first request that one of the lines of `step` hit, or the number of requests. */
static size_t find_target(const struct value *requests, const char *step)
{
    for (size_t i = 0; i < requests->count; i++) {
        struct bytes fault = get_text(&requests->items[i], "fault");

        if (fault.size > 0 && bytes_list_contains(bytes_of(step), '\n', fault.data))
            return i;
    }
    return requests->count;
}

/* Returns true if the request at `target` is sent again before any job is redelivered. */
static bool is_repeated_before_redelivery(const struct value *requests, size_t target)
{
    struct bytes digest = get_text(&requests->items[target], "digest");

    if (digest.size == 0)
        return false;

    for (size_t i = target + 1; i < requests->count; i++) {
        if (value_get_field(&requests->items[i], "follows-redelivery")->integer != 0)
            return false;
        if (bytes_equal(get_text(&requests->items[i], "digest"), digest))
            return true;
    }
    return false;
}

/* Returns the baseline's counterpart of the request at `target`, or NULL. It is found by its position among
 * the requests with the same command, because job IDs and some bodies differ between runs. */
static const struct request *find_in_baseline(const struct plan *plan, const struct value *requests,
                                              size_t target)
{
    struct bytes command = get_text(&requests->items[target], "command");
    uint64_t earlier = 0;

    for (size_t i = 0; i < target; i++) {
        if (bytes_equal_nocase(get_text(&requests->items[i], "command"), command))
            earlier++;
    }

    for (size_t i = 0; i < plan->request_count; i++) {
        const struct request *request = &plan->requests[i];

        if (request->earlier == earlier && bytes_equal_nocase(request->command, command))
            return request;
    }
    return NULL;
}

static bool is_repeated_in_baseline(const struct plan *plan, const struct request *request)
{
    for (size_t i = 0; i < plan->request_count; i++) {
        if (&plan->requests[i] != request && bytes_equal(plan->requests[i].digest, request->digest))
            return true;
    }
    return false;
}

bool repeats_has_resend(const struct plan *plan, const struct value *requests, const char *step)
{
    size_t target = find_target(requests, step);

    if (target == requests->count || !is_repeated_before_redelivery(requests, target))
        return false;

    const struct request *counterpart = find_in_baseline(plan, requests, target);

    return counterpart == NULL || !is_repeated_in_baseline(plan, counterpart);
}

/* ---- Jobs that were added again ---- */

/* The jobs that have one queue and body. */
struct series {
    uint64_t first_redelivery; /* 0-based index of the first one that follows the first job */
    int64_t surplus;           /* number of jobs beyond the baseline's that have yet to be excused */
};

/* A job other than the first of its series. */
struct repeat {
    struct added_job *job;
    struct series *series;
};

static int compare_numbers(uint64_t one, uint64_t two)
{
    if (one == two)
        return 0;
    return one < two ? -1 : 1;
}

/* Orders jobs by series, and then by time. */
static int compare_jobs(const void *a, const void *b)
{
    const struct added_job *one = a;
    const struct added_job *two = b;

    if (one->queue != two->queue)
        return compare_numbers(one->queue, two->queue);
    if (one->body_hash != two->body_hash)
        return compare_numbers(one->body_hash, two->body_hash);
    return compare_numbers(one->redeliveries_before, two->redeliveries_before);
}

/* Orders repeats by time, and breaks ties so that the result does not depend on qsort. */
static int compare_repeats(const void *a, const void *b)
{
    const struct added_job *one = ((const struct repeat *)a)->job;
    const struct added_job *two = ((const struct repeat *)b)->job;

    if (one->redeliveries_before != two->redeliveries_before)
        return compare_numbers(one->redeliveries_before, two->redeliveries_before);
    return compare_jobs(one, two);
}

/* Lists the repeats among `jobs`, which must be ordered by compare_jobs, and stores their number. */
static struct repeat *list_repeats(struct added_job *jobs, size_t count, struct arena *arena,
                                   size_t *repeat_count)
{
    struct repeat *repeats = NULL;
    struct series *series = NULL;

    *repeat_count = 0;
    for (size_t i = 1; i < count; i++) {
        const struct added_job *previous = &jobs[i - 1];

        if (jobs[i].queue != previous->queue || jobs[i].body_hash != previous->body_hash) {
            series = NULL;
            continue;
        }

        if (series == NULL) {
            /* The first job is never surplus, although its body may differ from those of the baseline. */
            int64_t expected_repeats = previous->baseline_count > 0 ? previous->baseline_count - 1 : 0;

            series = arena_new(arena, 1, sizeof(*series));
            series->first_redelivery = previous->redeliveries_before;
            series->surplus = -expected_repeats;
        }
        series->surplus++;

        repeats = arena_grow(arena, repeats, *repeat_count, sizeof(*repeats));
        repeats[(*repeat_count)++] = (struct repeat){.job = &jobs[i], .series = series};
    }
    return repeats;
}

/* Returns the first unused redelivery at or after `index`. skips[i] is 0 if redelivery i is unused, and
 * otherwise a number of used ones that start there. Each search lengthens the skips for the next. */
static uint64_t find_unused_redelivery(uint64_t *skips, uint64_t index)
{
    while (skips[index] > 0) {
        skips[index] += skips[index + skips[index]];
        index += skips[index];
    }
    return index;
}

/* Gives each repeat, in order of time, the earliest unused redelivery that follows the first job of its
 * series. That leaves the later ones, which more series can use, for the remaining repeats. */
static void assign_redeliveries(struct repeat *repeats, size_t count, struct arena *arena)
{
    qsort(repeats, count, sizeof(*repeats), compare_repeats);

    uint64_t *skips = arena_new(arena, repeats[count - 1].job->redeliveries_before + 1, sizeof(*skips));

    for (size_t i = 0; i < count; i++) {
        struct added_job *job = repeats[i].job;
        struct series *series = repeats[i].series;
        uint64_t redelivery = find_unused_redelivery(skips, series->first_redelivery);

        if (series->surplus <= 0 || redelivery >= job->redeliveries_before)
            continue;

        skips[redelivery] = 1;
        series->surplus--;
        job->is_excused = true;
    }
}

void repeats_excuse_jobs(struct added_job *jobs, size_t count)
{
    if (count == 0)
        return;

    struct arena arena = {0};
    size_t repeat_count;

    qsort(jobs, count, sizeof(*jobs), compare_jobs);

    struct repeat *repeats = list_repeats(jobs, count, &arena, &repeat_count);

    if (repeat_count > 0)
        assign_redeliveries(repeats, repeat_count, &arena);
    arena_fini(&arena);
}
