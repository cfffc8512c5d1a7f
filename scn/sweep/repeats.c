/* SPDX-License-Identifier: MIT */
#include "scn/sweep/repeats.h"

#include <stdlib.h>
#include <sys/param.h>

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

static int compare_numbers(uint64_t one, uint64_t two)
{
    if (one == two)
        return 0;
    return one < two ? -1 : 1;
}

/* Orders jobs by queue and body, and then by time. */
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

/* Returns the number of leading jobs that have the queue and body of the first. */
static size_t count_equal_jobs(const struct added_job *jobs, size_t count)
{
    size_t equal = 1;

    while (equal < count && jobs[equal].queue == jobs->queue && jobs[equal].body_hash == jobs->body_hash)
        equal++;
    return equal;
}

/* Excuses one repeat of the first job for each redelivery between the two. */
static void excuse_repeats(struct added_job *jobs, size_t count)
{
    /* The first job is never surplus, although its body may differ from those of the baseline. */
    size_t expected = (size_t)MAX(jobs[0].baseline_count, 1);
    size_t excused = 0;

    for (size_t i = 1; i < count && expected + excused < count; i++) {
        uint64_t redeliveries = jobs[i].redeliveries_before - jobs[0].redeliveries_before;

        if (redeliveries > excused) {
            jobs[i].is_excused = true;
            excused++;
        }
    }
}

void repeats_excuse_jobs(struct added_job *jobs, size_t count)
{
    if (count > 0)
        qsort(jobs, count, sizeof(*jobs), compare_jobs);

    for (size_t first = 0; first < count;) {
        size_t equal = count_equal_jobs(&jobs[first], count - first);

        excuse_repeats(&jobs[first], equal);
        first += equal;
    }
}
