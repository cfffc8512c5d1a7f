/* SPDX-License-Identifier: MIT */
#ifndef DISQ_WORKER_WARNINGS_H
#define DISQ_WORKER_WARNINGS_H

/* Reports on stderr what a worker would otherwise wait for or repeat forever, although no call is failing.
 * Each function writes at most one line per DISQ_REPORT_INTERVAL_US. */

#include "client/worker/held.h"

enum { DISQ_WARNING_DELIVERIES = 10 };

/* Reports a job that has had DISQ_WARNING_DELIVERIES or more, unless max_deliveries limits them. */
void disq_warn_of_redelivery(struct disq_worker *worker, const struct disq_job *job);

/* Reports a job, or a call without a timeout, that has been pending for a minute. Call this once
 * warn_of_stall_at_us has passed. */
void disq_warn_of_stall(struct disq_worker *worker);

/* Reports that a healthy node cannot be checked for jobs. */
void disq_warn_of_unreachable_node(struct disq_worker *worker, const struct disq_node *node);

#endif
