/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_FALLBACK_H
#define MOCKD_WHY_FALLBACK_H

#include "mockd/why/history.h"

/* Describes a job for which no rule names a cause: the faults that were active, and the job's timeline. */
void explain_without_cause(const struct job_history *history);

#endif
