/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_WHY_UNDELIVERED_H
#define MOCKD_WHY_WHY_UNDELIVERED_H

#include "mockd/why/history.h"

/* Explains what happened to a job that the ledger counts as lost. */
void explain_lost_job(const struct job_history *history);

/* Explains why an outstanding job is not complete. Writes nothing if ADDJOB is still blocked. Unless
 * `include_held` is set, also writes nothing if a worker may be processing the job. */
void explain_leftover_job(const struct job_history *history, bool include_held);

/* Like explain_leftover_job, for a job that was redelivered. Writes nothing unless a worker may still be
 * holding the job, which means that it received the last delivery, and has neither acknowledged nor NACKed
 * it. */
void explain_held_redelivery(const struct job_history *history);

#endif
