/* SPDX-License-Identifier: MIT */
#ifndef DISQ_WORKER_HARNESS_H
#define DISQ_WORKER_HARNESS_H

/* Support for scn, the benchmarks and the tests. This header is not installed. */

#include "disq/disq.h"

/* Makes a new worker behave as if it had already handled a fast batch, so that its first batch gets no early
 * heartbeats. Does nothing if `worker` is NULL. */
void disq_worker_expect_fast_jobs(struct disq_worker *worker);

#endif
