/* SPDX-License-Identifier: MIT */
#ifndef TESTS_CLI_PROGRAMS_OVERHEAD_JOB_H
#define TESTS_CLI_PROGRAMS_OVERHEAD_JOB_H

/* The job of service.c. It has a source file of its own so that tests can build it as a shared library. */

#include <stdatomic.h>
#include <stdbool.h>

extern bool is_feature_on;
extern atomic_int jobs_done;

/* Runs one job, which costs 1,000 more instructions if the feature is on. */
void job_run(void);

/* A libevent callback that runs one job. */
void job_on_timer(int fd, short what, void *ctx);

#endif
