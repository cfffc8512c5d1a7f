/* SPDX-License-Identifier: MIT */
#ifndef SCN_SWEEP_REPEATS_H
#define SCN_SWEEP_REPEATS_H

/* Tells a client's resends from the repeated requests that redeliveries cause. A stage of a pipeline that
 * receives its input again adds its output and acknowledges the input again, although it resends nothing. */

#include "scn/sweep/plan.h"

/* Returns true if the test resent the request that `step` hit, given the run's reply to `requests`. Only a
 * command that changes a job can count, because polls and heartbeats repeat anyway. A repeat does not count
 * if it follows a redelivery, or if the baseline has it too. */
bool repeats_has_resend(const struct plan *plan, const struct value *requests, const char *step);

/* An ADDJOB, with the number of redeliveries in the whole run that preceded it. */
struct added_job {
    size_t queue; /* any number that identifies the queue */
    uint64_t body_hash;
    uint64_t redeliveries_before;
    int64_t baseline_count; /* number of unexcused jobs with this queue and body in the baseline */
    bool is_excused;
};

/* Sets is_excused on the jobs that redeliveries explain, and reorders the array. Each redelivery excuses one
 * later repeat of every earlier job, because an input can have several outputs, and later stages repeat
 * theirs too. A repeat has the same queue and body, and needs no excuse if it is within baseline_count. */
void repeats_excuse_jobs(struct added_job *jobs, size_t count);

#endif
