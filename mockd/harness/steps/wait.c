/* SPDX-License-Identifier: MIT */
#include "mockd/harness/steps/step.h"

bool step_parse_wait(struct args *args, struct mockd_step *step)
{
    return args_parse_duration(args, &step->within_us);
}

int step_run_wait(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    cluster->waited_until_us = mockd_now_us(cluster);

    /* This step has no condition, so it succeeds where others would time out. */
    return step_wait(cluster, step, outcome) == MOCKD_AGAIN ? MOCKD_AGAIN : 0;
}
