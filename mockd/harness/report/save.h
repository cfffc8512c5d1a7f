/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_REPORT_SAVE_H
#define MOCKD_HARNESS_REPORT_SAVE_H

#include "mockd/base/bytes.h"

struct mockd;

/* Appends the cluster's recording to `out` as a scenario. Returns the number of requests written. */
size_t recording_write_scenario(struct mockd *cluster, struct buffer *out);

/* Appends the IDs that this scenario calls $job1, $job2 and so on, one per line. */
void recording_write_job_ids(struct mockd *cluster, struct buffer *out);

/* Like recording_write_scenario, but omits repeated polls and queries, so the result may not replay. Returns
 * the number of requests omitted. */
size_t recording_write_without_polls(struct mockd *cluster, struct buffer *out);

/* Appends the first and last `count` lines of `transcript`, with a comment in place of any others. */
void transcript_write_excerpt(struct bytes transcript, uint64_t count, struct buffer *out);

#endif
