/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_WHY_RULES_H
#define MOCKD_HARNESS_WHY_RULES_H

#include "mockd/base/diagnosis.h"
#include "mockd/harness/why/history.h"

/* The rules that write a job's diagnosis, grouped by source file. */

/* ---- duplicate.c ---- */

/* Explains a redelivery. `prev` and `cur` are the EVENT_JOB events of two consecutive deliveries. */
void explain_duplicate(const struct job_history *history, const struct log_event *prev,
                       const struct log_event *cur);

/* ---- duplicate_ack.c ---- */

/* Explains why `replica`, a state change of the job, outlived the executed request `deljob`. */
void explain_partial_deletion(const struct job_history *history, const struct log_event *deljob,
                              const struct log_event *replica);

/* Returns the state change in which DELJOB removed the last acknowledgment before `end`, if no running node
 * had a replica to pass that acknowledgment on. Otherwise returns NULL. */
const struct log_event *find_deleted_ack(const struct job_history *history, const struct log_event *end);

/* Explains how the acknowledgment was lost. `deletion` is a result of find_deleted_ack. */
void explain_deleted_ack(const struct job_history *history, const struct log_event *deletion);

/* Explains why `delivery` happened even though a node had already executed `ack`. */
void explain_unpropagated_ack(const struct job_history *history, const struct log_event *ack,
                              const struct log_event *delivery);

/* Explains why a node queued the job at `requeue` even though another node had already executed `ack`. */
void explain_requeue_after_ack(const struct job_history *history, const struct log_event *ack,
                               const struct log_event *requeue);

/* ---- lost.c ---- */

/* Explains what happened to a job that the ledger counts as lost. */
void explain_lost_job(const struct job_history *history);

/* ---- leftover.c ---- */

/* Writes the opening clause about the outcome of the job's deliveries, or nothing if there were none. */
void explain_deliveries(const struct job_history *history);

/* Explains why no client has received the job. At least one replica must have survived. */
void explain_stored_job(const struct job_history *history);

/* Explains why an outstanding job is not complete. Writes nothing if ADDJOB is still blocked. Unless
 * `include_unacked` is set, also writes nothing if a worker may be processing the job. */
void explain_leftover_job(const struct job_history *history, bool include_unacked);

/* Like explain_leftover_job, for a job that was redelivered. Writes nothing unless a worker may still be
 * holding the last delivery, or a node has queued the job despite its acknowledgment. */
void explain_leftover_redelivery(const struct job_history *history);

/* ---- leftover_queued.c ---- */

/* Explains why no client has received a job that has been in a queue since `enqueue`. */
void explain_queued_job(const struct job_history *history, const struct log_event *enqueue);

/* ---- fallback.c ---- */

/* Writes the diagnosis of a job that no rule explains: whether its reply was lost or its worker failed to
 * acknowledge it, the faults that were active, and the job's timeline up to the event `end`. */
void explain_without_cause(const struct job_history *history, enum diagnosis_kind outcome,
                           const struct log_event *end);

/* Writes the diagnosis of a redelivered job that is left over, and that no rule explains. A timeline would
 * mostly repeat the diagnosis of the duplicate. */
void explain_last_recipient(const struct job_history *history);

/* ---- evicted.c ---- */

/* Appends what the ledger knows about a job that has reached `outcome`, but only if the rules cannot report
 * it because its events have been evicted from the log. */
void explain_evicted_job(const struct job_events *events, const struct ledger_job *job,
                         enum diagnosis_kind outcome, struct diagnosis_list *out);

/* Appends a note with the totals if the ledger has pruned jobs that would otherwise be listed. */
void explain_pruned_jobs(const struct ledger *ledger, struct diagnosis_list *out);

#endif
