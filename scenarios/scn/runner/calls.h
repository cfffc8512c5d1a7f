/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_CALLS_H
#define SCN_RUNNER_CALLS_H

/* The calls of the C library, such as `getjob` in `w: getjob mail`. A call begins with its step, and goes on
 * while time passes, until its result is collected. */

#include "scenarios/scn/runner/run.h"

/* The call `work`: a worker of the library that handles one job. */
struct work {
    struct run *run;
    struct disq_worker *worker;
    struct arena arena;
    struct value result; /* what GETJOB would reply; nil until there is a job */
    const struct disq_job *job;
    int64_t takes_us;
    int64_t done_at_us; /* DISQ_NEVER: there is no job, or it is done */
    bool is_done;       /* the work on the job; perhaps it is not acknowledged yet */
    int rc;             /* DISQ_AGAIN: the call goes on */
};

/* Begins the step's call. Returns 0 or the error of the library. If the call is not valid, the run has
 * failed. */
int call_start(struct run *run, const struct step *step, struct run_client *client);

/* Sends and receives what is possible for the call in progress. */
void call_process(struct run_client *client);

/* The time at which call_process must be called at the latest. */
int64_t call_next_deadline(const struct run_client *client);

/* `work` may be NULL. */
void work_free(struct work *work);

/* Ends the client's call, and returns its result or its error, which is valid until the next step. */
struct value call_finish(struct run *run, struct run_client *client);

#endif
