/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_CLUSTER_LOG_FACTS_H
#define MOCKD_HARNESS_CLUSTER_LOG_FACTS_H

/* Facts that an excerpt of the event log lacks. The HTML pages receive them as comment lines among the
 * events, so that they do not have to guess:
 *
 *     #job ID 7 5 "mail"                    the cluster's seventh job has RETRY 5 and is in queue "mail"
 *     #ongoing fault 1 begins hold A->B     the excerpt may lack the event that started this fault
 *     #ongoing B down                       B is down as the excerpt starts; see struct outages
 *     #client A.2 alice 5 1700              A.2 is alice once 5 events have been logged, at 1700 us
 *     #client A.2 alice 5 1700 9 1900       the same name, which ended after 9 events, at 1900 us
 *     #handled ID A.2 6                     A.2 changed the job in the seventh event
 *     #idle 40 2                            40 events of idle polls are missing, and the next one's nth is 2
 *     #digest ID 9f2c...                    a hash of the job's whole queue name and body
 *
 * The cluster must have a ledger. */

#include "mockd/base/bytes.h"

struct job_index;
struct log;
struct mockd;

/* Appends a queue's name in quotes. A very long one is truncated, and a hash tells it from the others. */
void log_facts_print_queue(struct bytes name, struct buffer *out);

/* Appends a #client line for each name that has begun or ended since the last call. */
void log_facts_print_changed_clients(struct log *log, struct buffer *out);

/* Appends the #client lines for the labels in `text`, and the #handled lines for its jobs, which tell apart
 * the connections that have had the same label. `text` must be NUL-terminated. */
void log_facts_print_clients(const struct log *log, struct bytes text, struct buffer *out);

/* Appends a #job line for each job ID in `text` that is in the index. */
void log_facts_print_jobs(const struct job_index *index, struct bytes text, struct buffer *out);

/* Appends the log's header and last events, and #ongoing lines for what the omitted events started: the
 * outages, the active faults, and the faults that end in the excerpt and whose start is still in the log.
 * Also appends the #client lines for the excerpt. */
void log_facts_print_excerpt(const struct mockd *cluster, size_t count, struct buffer *out);

#endif
