/* SPDX-License-Identifier: MIT */
#ifndef SCN_BENCH_OWN_CLUSTER_H
#define SCN_BENCH_OWN_CLUSTER_H

/* Checks the report of a command that serves its own cluster; see mockd/base/meter_report.h. */

#include "mockd/base/bytes.h"

/* Returns false if the command's libmockd cannot hide its work, and then describes that in `error`. */
bool own_cluster_check_supported(struct bytes report, struct buffer *error);

/* Returns true if the ledger agrees that the command handled `jobs` jobs. Otherwise, sets `error`. */
bool own_cluster_check_jobs(struct bytes report, int64_t jobs, struct buffer *error);

#endif
