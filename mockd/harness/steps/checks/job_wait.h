/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_STEPS_CHECKS_JOB_WAIT_H
#define MOCKD_HARNESS_STEPS_CHECKS_JOB_WAIT_H

#include <stdint.h>

struct ledger_job;
struct mockd;
struct mockd_step;

/* A time in which every job that a `drain` or `settle` is waiting for only awaits its DELAY or RETRY. */
struct job_wait {
    const struct ledger_job *job; /* the one whose timer is next, valid until the cluster runs again */
    int64_t ends_at_us;
};

/* Returns the current wait. If there is none, its job is NULL, and it ends now. Visits every job. */
struct job_wait job_wait_find(const struct mockd *cluster, const struct mockd_step *step);

#endif
