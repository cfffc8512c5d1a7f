/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_REPORT_FAILURE_REPORT_H
#define MOCKD_HARNESS_REPORT_FAILURE_REPORT_H

#include "mockd/harness/cluster/cluster.h"

/* Appends the report for a failed test. See mockd_server_report. */
void failure_report_write(struct mockd *cluster, struct buffer *out);

/* Appends the summary's notes about failed requests and blocked ADDJOBs. */
void failure_notes_write(const struct mockd *cluster, struct buffer *out);

#endif
