/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_CLUSTER_LEDGER_JOB_INDEX_H
#define MOCKD_HARNESS_CLUSTER_LEDGER_JOB_INDEX_H

/* What the HTML pages are told about each job, by ID. For the web UI, the ledger maintains an index,
 * because a page can name a job long after its record has been pruned.
 *
 * An entry lasts at least as long as the job is in the event log, in the ledger or on a node. Entries of
 * other jobs are eventually removed, so the index stays proportional to those three. */

#include "mockd/base/list.h"
#include "mockd/base/map.h"
#include "mockd/model/node/job_id.h"

struct ledger;
struct ledger_job;

struct indexed_job {
    struct job_id id;
    uint64_t number; /* 1-based position among all the jobs that the index has ever had */
    uint32_t retry_s;
    struct bytes queue; /* points to queue_name */

    uint64_t seen_at_event; /* the log's event count when the job was last known to be in use */
    struct map_link by_id;
    struct list_node in_list;
    char queue_name[];
};

/* Creates an index of the records that the ledger has now. `ledger` is borrowed. */
struct job_index *job_index_new(const struct ledger *ledger);

/* Frees the index. Does nothing if `index` is NULL. */
void job_index_free(struct job_index *index);

/* Adds a new record of the ledger. A job that has had a record before keeps its entry. */
void job_index_add(struct job_index *index, const struct ledger_job *record);

/* Keeps the jobs that the log's latest line names for as long as that line. Call this for every line. */
void job_index_record_line(struct job_index *index, struct bytes line);

/* Returns the job's entry, which is valid until the index changes, or NULL if it has none. */
const struct indexed_job *job_index_find(const struct job_index *index, const struct job_id *id);

#endif
