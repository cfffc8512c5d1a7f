/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_CLUSTER_LOG_FACTS_H
#define MOCKD_CLUSTER_LOG_FACTS_H

/* Facts that an excerpt of the event log lacks. The HTML pages receive them as comment lines among the
 * events, so that they do not have to guess:
 *
 *     #job ID 7 5 "mail"                    the cluster's seventh job has RETRY 5 and is in queue "mail"
 *     #ongoing fault 1 begins hold A->B     the excerpt may lack the event that started this fault
 *     #ongoing B down                       also `frozen`, `refusing` and `ignoring`
 *
 * The cluster must have a ledger. */

#include "mockd/base/bytes.h"

struct mockd;

enum { LOG_FACTS_QUEUE_SIZE_MAX = 64 }; /* a longer queue name is truncated, as in the event log */

/* Appends a #job line for each job ID in `text` of which the ledger has a record. */
void log_facts_print_jobs(const struct mockd *cluster, struct bytes text, struct buffer *out);

/* Appends an #ongoing line for each active fault and each current outage of a node, and for each fault that
 * ends within the last `excerpt_count` events and whose earlier start is still in the log. */
void log_facts_print_ongoing(const struct mockd *cluster, size_t excerpt_count, struct buffer *out);

enum { LOG_FACTS_OUTAGES_MAX = 2 };

/* Stores the names of the current outages of node `index`, such as "frozen", and returns their number. */
int log_facts_get_outages(const struct mockd *cluster, int index, const char *names[LOG_FACTS_OUTAGES_MAX]);

#endif
