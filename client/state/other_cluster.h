/* SPDX-License-Identifier: MIT */
#ifndef DISQ_STATE_OTHER_CLUSTER_H
#define DISQ_STATE_OTHER_CLUSTER_H

/* Keeps the client in its own cluster when a node of another one takes over an address. Jobs that were added
 * there would never reach their workers.
 *
 * A node belongs to another cluster if its HELLO reply shares no ID with the known one. The client closes its
 * connection and learns nothing from it. However, a cluster that restarts without nodes.conf looks like
 * another one too, and the first node that the client met may have been the wrong one. Only the configured
 * addresses say which cluster the user means, so the client accepts such a node at one of them if:
 *
 * - The client has never met a node with peers.
 * - The node lists the nodes that last answered at more than half of the configured addresses.
 * - A search is about to end, and no known node has answered it, even with an error. This is the last resort.
 *
 * The last resort may be wrong, and so may the first cluster, so the client is then "in doubt" while most of
 * the configured addresses are outside its cluster. It "surveys" those addresses with HELLO, which lets the
 * second rule take it to the cluster that holds them. Its first cluster causes one survey, for which requests
 * wait briefly. The last resort causes surveys at growing intervals, and only a new job makes them wait. */

#include "client/base/conn.h"
#include "client/state/client.h"

/* Returns true if the client knows a cluster, and `hello` shares no ID with it. */
bool disq_is_other_cluster(const struct disq *client, const struct disq_hello_result *hello);

/* Returns true if the node has a configured address that no listed node has, or has answered at. */
bool disq_is_outside_cluster(const struct disq *client, const struct disq_node *node);

/* Starts the wait for a survey, if the last resort requires one before a job is added. Jobs have their own
 * schedule, because another call may end before the replies to its survey have been read. */
void disq_other_cluster_before_new_job(struct disq *client);

/* Returns true if a survey is due, which the caller must then send. Schedules the next, or ends the doubt. */
bool disq_other_cluster_start_survey(struct disq *client);

/* Records which node answered on `conn`, and returns false if its cluster must be rejected. */
bool disq_other_cluster_admit(struct disq *client, const struct disq_conn *conn,
                              const struct disq_hello_result *hello);

#endif
