/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_NODE_JOB_ARRAY_H
#define MOCKD_MODEL_NODE_JOB_ARRAY_H

#include <stddef.h>

struct job;

/* A queue's jobs, sorted by creation time and then by ID. A zero-initialized array is empty.
 *
 * Appending at the tail and removing from the head take amortized constant time. Other operations shift the
 * shorter side, which keeps requeueing cheap because requeued jobs usually belong near the head. */
struct job_array {
    struct job **slots;
    size_t start; /* index of the oldest job; earlier slots are unused */
    size_t count;
    size_t capacity; /* number of allocated slots */
};

void job_array_add(struct job_array *jobs, struct job *job);

/* Removes a job, which must be in the array. */
void job_array_remove(struct job_array *jobs, const struct job *job);

#endif
