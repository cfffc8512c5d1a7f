/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_WHY_WHY_H
#define MOCKD_HARNESS_WHY_WHY_H

#include "mockd/base/diagnosis.h"

struct mockd;

/* Generates diagnoses: one-line explanations of why a job was redelivered, lost or left over. The ledger
 * determines the job's state, and the event log provides the evidence. A diagnosis is built in four steps:
 *
 * 1. job_events.c indexes the log by job, grouping state changes with the related requests and messages.
 * 2. why.c decides which jobs need a diagnosis, and merges each job's events with the node and fault events
 *    that can matter to it (shared_events.c) into a job_history.
 * 3. The rules (rules.h) in duplicate.c, lost.c and leftover.c explain each outcome. Typically, a diagnose
 *    function tries a series of rules and returns the first cause that applies, which is then put into words.
 * 4. The rules call history_*.c to find the fault that stopped a message or request. The events used as
 *    evidence are cited for the HTML report. If no rule applies, or multiple faults could be responsible,
 *    fallback.c states plain facts instead, usually the faults and the job's timeline. If the job's
 *    events have been evicted from the log, evicted.c states what the ledger knows.
 *
 * Separately, why_clients.c writes notes about frozen nodes and blocked GETJOBs, why_failures.c about errors
 * and blocked ADDJOBs, and why_addjob.c about jobs that were added twice or not at all. */

/* Appends a diagnosis for each job that needs one: the lost jobs, then the duplicates, and then the leftover
 * jobs. A duplicate that is also lost or left over gets two. If the ledger has pruned some of these jobs, a
 * final note gives the totals. */
void why_explain_jobs(const struct mockd *cluster, struct diagnosis_list *out);

/* Like why_explain_jobs, but omits the leftover jobs, which a running cluster may still deliver. */
void why_explain_lost_and_duplicate_jobs(const struct mockd *cluster, struct diagnosis_list *out);

/* Appends the diagnoses of one job, in chronological order. Their kinds include DIAGNOSIS_REMOVED and
 * DIAGNOSIS_UNKNOWN. Returns false if no job has the ID `id`. */
bool why_explain_job(const struct mockd *cluster, struct bytes id, struct diagnosis_list *out);

#endif
