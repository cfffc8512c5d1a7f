/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_CLUSTER_LEDGER_RESENDS_H
#define MOCKD_HARNESS_CLUSTER_LEDGER_RESENDS_H

/* The part of the ledger that detects resent ADDJOBs. A producer that gets no job ID usually sends its ADDJOB
 * again, and the work runs twice if the first one took effect too.
 *
 * Take the jobs of one queue and body that reached a worker, in the order in which their ADDJOBs arrived. If
 * the ID of one has not reached its producer, the next is its resend. Only the latest job of that sequence
 * can still lack a successor, so it is the only one that has to be remembered, and only while an earlier job
 * may yet join the sequence or its own ID is missing. None of this depends on the ledger's closed records. */

#include "mockd/base/list.h"
#include "mockd/base/map.h"
#include "mockd/model/node/job_id.h"

struct ledger_job;
struct mockd;

/* Orders ADDJOBs by when they arrived, which for a frozen node is earlier than when they ran. */
struct arrival {
    uint64_t input_number; /* see loop->request_input_number */
    uint64_t job_number;   /* number of jobs created up to and including this one */
};

/* Two jobs that did the same work. */
struct resend {
    struct job_id original; /* the job whose ID has not reached its producer */
    struct job_id duplicate;
    struct map_link by_original;
    struct list_node in_list;
};

struct resends {
    const struct mockd *cluster;
    struct list_node matches; /* list of struct resend, oldest first */
    struct map matches_by_original;

    /* The remaining fields are private to resends.c. */
    struct map sequences_by_key;
    struct list_node needed_sequences;
    struct list_node unneeded_sequences;
};

/* `cluster` is borrowed. */
void resends_init(struct resends *resends, const struct mockd *cluster);
void resends_fini(struct resends *resends);

/* The ledger calls these functions only for the jobs whose `arrival` is set, after it has updated the job. */

/* Records that an ADDJOB has created the job. */
void resends_record_addjob(struct resends *resends, const struct ledger_job *job);

/* Records that the job has reached a worker for the first time. */
void resends_record_delivery(struct resends *resends, const struct ledger_job *job);

/* Records that the job's ID has reached its producer, or that its record is closing and it never will. Must
 * be called exactly once for each job. An ID that arrives after a match withdraws it, unless
 * `is_id_too_late` is set. */
void resends_record_outcome(struct resends *resends, const struct ledger_job *job);

static inline uint64_t resends_count(const struct resends *resends)
{
    return resends->matches_by_original.count;
}

#endif
