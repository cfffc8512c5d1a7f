/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_WHY_UNDELIVERED_H
#define MOCKD_WHY_WHY_UNDELIVERED_H

#include "mockd/why/history.h"

/* Diagnoses jobs that were lost, or that are left over because no client received or acknowledged them. */

/* Writes the diagnosis and returns "lost" or "leftover". Returns NULL if the job was delivered or was never
 * added. If `include_held` is set, a job that a client is still processing also counts as "leftover". */
const char *explain_undelivered_job(const struct job_history *history, bool include_held);

#endif
