/* SPDX-License-Identifier: MIT */
#ifndef SCN_SURVIVE_ATTEMPT_H
#define SCN_SURVIVE_ATTEMPT_H

/* Runs a scenario once with injected faults and classifies the outcome of its jobs.
 *
 * Unexpected replies do not fail the run. Variables are bound to the actual reply, and steps that use an
 * unset variable are skipped, so a worker acknowledges only the jobs that it received. The remaining jobs are
 * drained after the last step, and again after all faults are cleared.
 *
 * The cluster's ledger supplies the list of jobs, however they were added. What happened to each job is
 * judged from the clients' point of view, so a job is lost if its worker acknowledges it and then dies. */

#include "scenarios/scn/survive/test_scenario.h"

/* Job outcomes, in increasing order of severity. The outcome of a run is that of its worst job. */
enum job_outcome {
    JOB_OUTCOME_NOT_ADDED, /* ADDJOB did not return a job ID */
    JOB_OUTCOME_ONCE,
    JOB_OUTCOME_DUPLICATE, /* the job was delivered more than once, or was added twice by a resend */
    JOB_OUTCOME_AFTER_ACK, /* the job was delivered after ACKJOB returned */
    JOB_OUTCOME_LOST,      /* the job was added but never delivered, or never processed */
    JOB_OUTCOME_COUNT,
};

/* Runs the scenario with `count` faults and returns the worst job outcome. Appends the run's injection points
 * to `points`. Frees *script and replaces it with a transcript that the caller must free (see
 * mockd_transcript). `points` and `script` may be NULL. The first run without faults also fills in
 * subject->baseline, which later runs only read. */
enum job_outcome attempt_run(const struct test_scenario *subject, const struct injection *injections,
                             size_t count, struct injection_points *points, char **script);

#endif
