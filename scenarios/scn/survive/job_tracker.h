/* SPDX-License-Identifier: MIT */
#ifndef SCN_SURVIVE_JOB_TRACKER_H
#define SCN_SURVIVE_JOB_TRACKER_H

/* Records what the clients do with each job during one run, and classifies the outcome.
 *
 * The cluster's ledger supplies the list of jobs, however they were added. What happened to each job is
 * judged from the clients' point of view, so a job is lost if its worker acknowledges it and then dies. The
 * ledger cannot know this.
 *
 * Clients are given as bit masks. A client that has no bit (see INJECTION_CLIENTS_MAX) is given as 0. */

#include "mockd/cluster/ledger.h"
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

struct job_tracker {
    const struct test_scenario *subject;
    const struct ledger *ledger;
    uint32_t dead;         /* bit mask of the killed clients, which the caller keeps up to date */
    uint64_t deliveries;   /* total number of job deliveries */
    struct seen_job *jobs; /* jobs in the order in which clients first saw them */
    size_t job_count;
};

/* Starts tracking a run of `subject`, and stops the ledger from forgetting jobs. Both are borrowed. */
void job_tracker_init(struct job_tracker *tracker, const struct test_scenario *subject,
                      struct ledger *ledger);
void job_tracker_fini(struct job_tracker *tracker);

/* Records that a client received the job. */
void job_tracker_record_delivery(struct job_tracker *tracker, struct bytes id, uint32_t recipient);

/* Records that a client received the reply to an ACKJOB or FASTACK for the job. */
void job_tracker_record_ack(struct job_tracker *tracker, struct bytes id);

/* Records that a client finished processing the job. */
void job_tracker_record_done(struct job_tracker *tracker, struct bytes id);

/* Returns the bit mask of the clients that have received the job. */
uint32_t job_tracker_get_recipients(const struct job_tracker *tracker, struct bytes id);

/* Returns true if at least one client that received the job is still alive. */
bool job_tracker_is_held(const struct job_tracker *tracker, struct bytes id);

/* Returns the first job that is lost if the run ends now, or NULL if there is none. */
const struct ledger_job *job_tracker_find_lost(const struct job_tracker *tracker);

/* Returns the worst outcome of any job if the run ends now. */
enum job_outcome job_tracker_worst_outcome(const struct job_tracker *tracker);

/* Stores the jobs of a fault-free run, and their longest RETRY, in `baseline`. */
void job_tracker_save_baseline(const struct job_tracker *tracker, struct baseline *baseline);

#endif
