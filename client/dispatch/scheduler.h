/* SPDX-License-Identifier: MIT */
#ifndef DISQ_DISPATCH_SCHEDULER_H
#define DISQ_DISPATCH_SCHEDULER_H

/* All calls of a client: sends their requests, receives the replies, and waits or cancels. The user drives
 * them with disq_process, or blocks in disq_wait.
 *
 * A step never visits all pending calls. Each unfinished request is in exactly one place:
 *
 * - client->runnable, if it is new or has to be resent. Every step empties this heap.
 * - The blocked heap of its destination (the home node, the reading node or a specific node), if that has no
 *   usable connection yet. These requests all wait for the same thing, so a step retries only the oldest one,
 *   and the next one whenever that succeeds or fails.
 * - The expected replies of a connection, of which only the first with a deadline can time out. */

#include "client/state/client.h"

/* Sends all requests that can be sent, oldest first. */
void disq_scheduler_step(struct disq *client);

/* Blocks until a connection is ready or the deadline is over. Call disq_process afterwards. 0 or more; or an
 * error of the environment itself. */
int disq_scheduler_poll(struct disq *client, int64_t deadline_us);

/* Blocks until this call is done. */
void disq_scheduler_wait(struct disq *client, const struct disq_call *call);

#endif
