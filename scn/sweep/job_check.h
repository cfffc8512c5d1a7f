/* SPDX-License-Identifier: MIT */
#ifndef SCN_SWEEP_JOB_CHECK_H
#define SCN_SWEEP_JOB_CHECK_H

/* Detects lost and duplicate jobs by comparing a run with the baseline. The evidence is the control port's
 * reply to `totals hashes`, which covers the whole run however many jobs it had.
 *
 * Jobs are compared in groups. A queue is a group of its own if it had the same name and job counts in both
 * baseline runs. All other queues, such as those with random names, together form one more group. A group has
 * lost a job if any of these is true:
 *
 * - Fewer jobs were added than in the baseline.
 * - Fewer jobs reached a client than in the baseline. Acknowledgments do not matter.
 * - More jobs than in either baseline run had their ID returned and were lost before they reached a client.
 *   This is the only sign of a loss if the test does not fetch its jobs.
 * - A body was added less often than in the baseline, or reached a client less often although the baseline
 *   delivered all the group's jobs. This finds a loss that duplicates hide from the counts, but applies only
 *   if both baseline runs added the same bodies.
 *
 * Otherwise, a group with more jobs than in the baseline has had a job added twice, unless redeliveries
 * explain them all (repeats.h). A job that only moved to a queue that the baseline did not use is not
 * lost. */

#include "mockd/base/lang/value.h"
#include "scn/sweep/plan.h"

/* A multiset of jobs, which are identified by their bodies. */
struct job_set {
    int64_t count;
    uint64_t *hashes; /* hash of each job's body */
};

struct job_totals {
    struct job_set added;
    struct job_set received; /* jobs that reached a client */
    struct job_set excused;  /* jobs that were added again because of a redelivery */
    int64_t destroyed;       /* number of jobs that were added, but lost before they reached a client */
};

struct job_group {
    struct bytes queue;       /* name of the queue; unused for job_baseline.others */
    struct job_totals totals; /* totals of the second baseline run, but the higher `destroyed` of the two */
    bool compares_bodies;
};

struct job_baseline {
    struct job_group *queues; /* sorted by name */
    size_t queue_count;
    struct job_group others; /* all remaining queues */
};

/* Builds a baseline from the totals of two fault-free runs. It is allocated in `arena` and borrows from
 * `second`. Returns false and appends the difference to `message` if the runs cannot be compared. */
bool job_baseline_init(struct job_baseline *baseline, const struct value *first, const struct value *second,
                       struct arena *arena, struct buffer *message);

/* Makes job_check_run compare only the number of jobs. */
void job_baseline_ignore_bodies(struct job_baseline *baseline);

/* Returns true if job_check_run compares the bodies of all jobs. */
bool job_baseline_compares_bodies(const struct job_baseline *baseline);

/* Returns TRIAL_PASSED, TRIAL_ADDED_TWICE or TRIAL_LOST for a run with the given totals, and appends any
 * differences to `message`. */
enum trial_result job_check_run(const struct job_baseline *baseline, const struct value *totals,
                                struct buffer *message);

#endif
