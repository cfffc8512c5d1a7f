/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_STEPS_FAULTS_TIMED_FAULTS_H
#define MOCKD_HARNESS_STEPS_FAULTS_TIMED_FAULTS_H

/* Timed faults, which neither `settle` nor the automatic clock shortens. A fault is timed while it is in
 * effect and a step is scheduled to end it, by `for D` or by `after`. A running `chaos` step counts as one
 * too. */

#include <stdint.h>

struct mockd;

struct timed_fault {
    const char *text; /* the step that started it, valid until the cluster runs again */
    int64_t ends_at_us;
};

/* Returns the timed fault that ends last. If there is none, its text is NULL, and it ends now. */
struct timed_fault timed_faults_find_longest(const struct mockd *cluster);

/* Like timed_faults_find_longest, but for the faults that `settle` waits for, which are those of nodes and
 * links, except a sweep's refusal. */
struct timed_fault timed_faults_find_longest_in_cluster(const struct mockd *cluster);

/* Faster ways to tell whether those functions would find a fault, for use after every event. The first
 * ignores the faults that end after `latest_us`. */
bool timed_faults_exist(const struct mockd *cluster, int64_t latest_us);
bool timed_faults_exist_in_cluster(const struct mockd *cluster);

#endif
