/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_STEPS_TIMED_FAULTS_H
#define MOCKD_STEPS_TIMED_FAULTS_H

/* Timed faults, which the automatic clock does not shorten. A fault is timed while it is in effect and a step
 * is scheduled to end it, by `for D` or by `after`. A running `chaos` step counts as one too. */

#include <stdint.h>

struct mockd;

struct timed_fault {
    const char *text; /* the step that started it, valid until the cluster runs again */
    int64_t ends_at_us;
};

/* Returns the timed fault that ends last. Its text is NULL if none is running. */
struct timed_fault timed_faults_find_longest(const struct mockd *cluster);

#endif
