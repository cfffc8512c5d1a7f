/* SPDX-License-Identifier: MIT */
#include "tests/cli/programs/overhead/job.h"

bool is_feature_on;
atomic_int jobs_done;

void job_run(void)
{
    if (is_feature_on)
        __asm__ volatile(".rept 1000\n nop\n .endr");
    jobs_done++;
}

void job_on_timer(int fd, short what, void *ctx)
{
    job_run();
}
