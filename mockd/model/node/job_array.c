/* SPDX-License-Identifier: MIT */
#include "mockd/model/node/job_array.h"

#include "mockd/base/bytes.h"
#include "mockd/model/node/job.h"

#include <assert.h>

static int compare_jobs_by_ctime(const struct job *a, const struct job *b)
{
    if (a->ctime_ns != b->ctime_ns)
        return a->ctime_ns < b->ctime_ns ? -1 : 1;
    return memcmp(a->id.text, b->id.text, JOB_ID_SIZE);
}

/* Returns the job's index in the array, or its insertion point if the job is not present. */
static size_t find_index(const struct job_array *jobs, const struct job *job)
{
    struct job *const *oldest;
    size_t low = 0;
    size_t high = jobs->count;

    if (jobs->count == 0)
        return 0;
    oldest = jobs->slots + jobs->start;

    /* Skip the search in the two common cases: removing the oldest job and adding the newest. */
    if (oldest[0] == job)
        return 0;
    if (compare_jobs_by_ctime(oldest[jobs->count - 1], job) < 0)
        return jobs->count;

    while (low < high) {
        size_t middle = (low + high) / 2;

        if (compare_jobs_by_ctime(oldest[middle], job) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Ensures that both ends of the array have a free slot. Recentering leaves room for at least count / 4
 * insertions at each end, so its amortized cost is constant. */
static void reserve_slots(struct job_array *jobs)
{
    enum { SPARE_SLOTS_MIN = 8 };
    size_t centered_start;

    if (jobs->start > 0 && jobs->start + jobs->count < jobs->capacity)
        return;

    if (jobs->capacity < jobs->count + jobs->count / 2 + SPARE_SLOTS_MIN) {
        jobs->capacity = jobs->count * 2 + SPARE_SLOTS_MIN;
        jobs->slots = xrealloc(jobs->slots, jobs->capacity * sizeof(*jobs->slots));
    }

    centered_start = (jobs->capacity - jobs->count) / 2;
    memmove(jobs->slots + centered_start, jobs->slots + jobs->start, jobs->count * sizeof(*jobs->slots));
    jobs->start = centered_start;
}

void job_array_add(struct job_array *jobs, struct job *job)
{
    size_t index = find_index(jobs, job);
    struct job **oldest;

    reserve_slots(jobs);
    oldest = jobs->slots + jobs->start;

    /* Open a gap by shifting whichever side has fewer jobs. */
    if (index < jobs->count / 2) {
        memmove(oldest - 1, oldest, index * sizeof(job));
        jobs->start--;
        oldest--;
    } else {
        memmove(oldest + index + 1, oldest + index, (jobs->count - index) * sizeof(job));
    }
    oldest[index] = job;
    jobs->count++;
}

void job_array_remove(struct job_array *jobs, const struct job *job)
{
    size_t index = find_index(jobs, job);
    struct job **oldest = jobs->slots + jobs->start;

    assert(index < jobs->count && oldest[index] == job);
    jobs->count--;

    /* Close the gap by shifting whichever side has fewer jobs. */
    if (index <= jobs->count / 2) {
        memmove(oldest + 1, oldest, index * sizeof(job));
        jobs->start++;
    } else {
        memmove(oldest + index, oldest + index + 1, (jobs->count - index) * sizeof(job));
    }
}
