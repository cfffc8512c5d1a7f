/* SPDX-License-Identifier: MIT */
#ifndef DISQ_STATE_ORIGINS_H
#define DISQ_STATE_ORIGINS_H

/* Which nodes created our jobs, and which delivered them. The node that creates most of them becomes the
 * reading node, to which GETJOB goes. A job is acknowledged to the node that delivered it. */

#include "client/state/client.h"

/* Remembers that `by` delivered these jobs, and counts the nodes that created them. */
void disq_origins_received(struct disq *client, struct disq_node *by, const struct disq_job *jobs);

/* Before a GETJOB, if the client counts: decides whether the reading node should change. */
void disq_origins_choose(struct disq *client);

/* The node that the next GETJOB goes to. NULL: there is none yet. */
struct disq_node *disq_origins_reading_node(const struct disq *client);

/* The target is connected: makes it the reading node. */
void disq_origins_move(struct disq *client);

/* The node that delivered the job with this ID, or NULL if that is not remembered. */
struct disq_node *disq_origins_deliverer(const struct disq *client, const char *id);

#endif
