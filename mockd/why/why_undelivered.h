/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_WHY_UNDELIVERED_H
#define MOCKD_WHY_WHY_UNDELIVERED_H

#include "mockd/why/history.h"

/* Why no client got a job, or got it again: it is lost, or left over. */

/* Returns "lost" or "leftover", and says why; or NULL if a client got the job, or it was never added. With
 * `tells_held` also says so of a job that a client still has, and returns "leftover". */
const char *explain_undelivered(const struct job_history *history, bool tells_held);

#endif
