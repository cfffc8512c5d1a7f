/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_CLUSTER_LOG_FACTS_H
#define MOCKD_CLUSTER_LOG_FACTS_H

/* Facts that an excerpt of the event log lacks. The HTML pages receive them as comment lines among the
 * events, so that they do not have to guess:
 *
 *     #job ID 7 5 "mail"                    the cluster's seventh job has RETRY 5 and is in queue "mail"
 *     #ongoing fault 1 begins hold A->B     the excerpt may lack the event that started this fault
 *     #ongoing B down                       B is down as the excerpt starts; see struct outages
 *
 * The cluster must have a ledger. */

#include "mockd/base/bytes.h"

struct job_index;
struct mockd;

enum { LOG_FACTS_QUEUE_SIZE_MAX = 64 }; /* a longer queue name is truncated, as in the event log */

/* Appends a #job line for each job ID in `text` that is in the index. */
void log_facts_print_jobs(const struct job_index *index, struct bytes text, struct buffer *out);

/* Appends the lines of log_print_with_header, and #ongoing lines for what the omitted events started: the
 * outages, the active faults, and the faults that end in the excerpt and whose start is still in the log. */
void log_facts_print_excerpt(const struct mockd *cluster, size_t count, struct buffer *out);

#endif
