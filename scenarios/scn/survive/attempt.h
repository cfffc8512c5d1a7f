/* SPDX-License-Identifier: MIT */
#ifndef SCN_SURVIVE_ATTEMPT_H
#define SCN_SURVIVE_ATTEMPT_H

/* Runs a scenario while faults strike it, and tells what became of its jobs.
 *
 * A reply need not be the expected one. A variable gets what stands in its place; if there is nothing, steps
 * that need it are not sent: a worker acknowledges only jobs that it was given. After the last step a worker
 * on each node takes out what is still delivered, then once more after all faults were repaired. */

#include "scenarios/scn/survive/test_scenario.h"

/* What became of a job; the worst of all jobs is that of a run. */
enum job_outcome {
    JOB_OUTCOME_NOT_ADDED, /* no ADDJOB has replied with an ID */
    JOB_OUTCOME_ONCE,
    JOB_OUTCOME_DUPLICATE, /* it was delivered more than once */
    JOB_OUTCOME_AFTER_ACK, /* it was delivered after its ACKJOB had replied */
    JOB_OUTCOME_LOST,      /* ADDJOB had replied, but it was never delivered, or never done */
    JOB_OUTCOME_COUNT,
};

/* Runs the scenario with these faults. `moments` gets what happens. *script, which was NULL or is freed,
 * becomes the same as a scenario that passes: see mockd_transcript. The caller frees it. Both may be NULL.
 * Without faults, subject->learned gets what the others need. */
enum job_outcome attempt(const struct test_scenario *subject, const struct injection *injections,
                         size_t count, struct injection_points *points, char **script);

/* True if the step sends this command, or makes the library send it. */
bool is_command(const struct step *step, const char *name);

#endif
