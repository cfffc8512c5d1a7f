/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_CONTROL_QUERIES_H
#define MOCKD_HARNESS_CONTROL_QUERIES_H

/* The control port's queries, which report the cluster's state without waiting. */

#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/steps/args.h"

/* Appends the reply to a query to `out`. Returns false on invalid arguments (see args.h). */
typedef bool query_fn(struct mockd *cluster, struct buffer *out, struct args *args);

/* The queries in queries.c. Those of the first line take no arguments. */
query_fn query_crash_error, query_nodes, query_faults, query_first_skip, query_stopping_count;
query_fn query_requests, query_log, query_why, query_transcript, query_report;

/* The queries that show the job ledger (jobs.c). */
query_fn query_jobs, query_retained_jobs, query_totals, query_outstanding;

/* See mockd_server_count_outstanding. */
int64_t jobs_count_outstanding(const struct mockd *cluster, const char *queue_name, const char *body);

#endif
