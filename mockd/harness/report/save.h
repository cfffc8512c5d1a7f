/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_REPORT_SAVE_H
#define MOCKD_HARNESS_REPORT_SAVE_H

#include "mockd/base/bytes.h"

struct mockd;
struct mockd_options;

/* Appends " NAME=DURATION". As in struct mockd_options, 0 means unset, and a negative duration means none. */
void save_print_duration_option(const char *name, int64_t duration_us, struct buffer *out);

/* Appends the number of nodes, and those of the seeds, jitter, joined and link_delay that are set. */
void save_print_cluster_options(const struct mockd_options *options, struct buffer *out);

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
