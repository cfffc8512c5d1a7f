/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_WHY_UNDELIVERED_H
#define MOCKD_WHY_WHY_UNDELIVERED_H

#include "mockd/why/history.h"

/* Explains what happened to a job that the ledger counts as lost. */
void explain_lost_job(const struct job_history *history);

/* Explains why an outstanding job that was delivered at most once has not been completed. Writes nothing for
 * a job that is still being added or, unless `include_held` is set, that a worker may still be processing. */
void explain_leftover_job(const struct job_history *history, bool include_held);

#endif
