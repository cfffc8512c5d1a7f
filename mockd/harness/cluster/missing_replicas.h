/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_CLUSTER_MISSING_REPLICAS_H
#define MOCKD_HARNESS_CLUSTER_MISSING_REPLICAS_H

#include "mockd/harness/cluster/cluster.h"

struct job;

/* Explains why an ADDJOB cannot reach its replication factor. This requires a cluster-wide view, because a
 * node cannot tell whether a peer is down, frozen or partitioned. */

#define REPLICATION_FAILED_WORD "failed:" /* word of the events logged by log_missing_replicas */

/* An ADDJOB that is blocked is described in the present tense, and one that has failed in the past. */
enum tense { TENSE_PRESENT, TENSE_PAST, TENSE_COUNT };

/* Returns true if enough nodes have confirmed a replica of a blocked ADDJOB's job, or could do so now. */
bool has_enough_available_nodes(const struct mockd *cluster, const struct job *job);

/* Appends a diagnosis that lists the nodes unable to replicate a blocked ADDJOB's job, with the reason for
 * each, and may suggest a fix. Omits nodes that ADDJOB neither tried nor needs. Returns false if it lists
 * none. */
bool explain_missing_replicas(const struct mockd *cluster, const struct job *job, enum tense tense,
                              struct buffer *out);

/* Logs the diagnosis for each client blocked on the job. Call this when the node abandons replication. */
void log_missing_replicas(struct mockd *cluster, const struct node *node, const struct job_id *id);

#endif
