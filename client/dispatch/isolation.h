/* SPDX-License-Identifier: MIT */
#ifndef DISQ_DISPATCH_ISOLATION_H
#define DISQ_DISPATCH_ISOLATION_H

/* Leaves a node that is cut off from the others. Such a node does not know that: it rates itself best,
 * refuses jobs with -NOREPL, and has no new jobs for GETJOB. So after -NOREPL, or when GETJOB has returned
 * nothing for a long time, the next request to that node waits until another node was asked by HELLO. If that
 * one calls the suspected node failed, disq_pool_update leaves it. A node is called failed only if most nodes
 * agree (§7.6), so the client never moves to the smaller side. */

#include "client/state/client.h"

/* Asks another node about the suspected one. Returns true while the reply is awaited, which takes at most
 * DISQ_GRACE_US. Then there is no suspicion any more. */
bool disq_isolation_probe(struct disq *client);

/* When to call disq_isolation_probe again although no connection is ready, or DISQ_NEVER. */
int64_t disq_isolation_deadline(const struct disq *client);

#endif
