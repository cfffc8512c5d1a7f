/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_CLUSTER_MISSING_REPLICAS_H
#define MOCKD_CLUSTER_MISSING_REPLICAS_H

#include "mockd/cluster/cluster.h"

struct job;

/* Why an ADDJOB gets fewer copies than it asks for by REPLICATE. Only the cluster knows: to the node that
 * asks, a node that is down, frozen or cut off looks the same. */

#define COPIES_FAILED "failed: " /* begins the event of missing_replicas_log */

/* Says which nodes keep no copy of a job in state JOB_WAIT_REPL, and why. Returns false if no other node is
 * the cause. */
bool missing_replicas_explain(const struct mockd *cluster, const struct job *job, struct buffer *out);

/* Logs that for each client that waits for the copies. Call it when the node gives up. */
void missing_replicas_log(struct mockd *cluster, const struct node *node, const struct job_id *id);

#endif
