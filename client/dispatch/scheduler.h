/* SPDX-License-Identifier: MIT */
#ifndef DISQ_DISPATCH_SCHEDULER_H
#define DISQ_DISPATCH_SCHEDULER_H

/* The scheduler sends requests, receives replies, and waits for or cancels calls. The user drives it with
 * disq_process or blocks in disq_wait.
 *
 * To avoid scanning all pending calls on each step, it keeps every unfinished request in exactly one place:
 *
 * - client->runnable holds requests that are new or must be resent. Every step drains this heap.
 * - Each destination (the home node, the reading node or a specific node) has a heap of requests that are
 *   blocked on its connection. A step retries only the oldest, and continues with the next one only if the
 *   oldest is sent or fails.
 * - Each connection has a list of requests awaiting replies. Only the first with a deadline can time out. */

#include "client/state/client.h"

/* Sends all requests that can be sent, oldest first. */
void disq_scheduler_step(struct disq *client);

/* Like disq_cancel, but leaves the event loop alone, because the caller may be a forked child. */
void disq_scheduler_cancel_all(struct disq *client);

/* Fails a request that is waiting for a connection with DISQ_CANCELLED. Other requests are not affected. */
void disq_scheduler_cancel_unsent(struct disq_request *request);

/* Blocks until a connection is ready or the deadline expires. Call disq_process afterward. Returns a
 * non-negative value on success, or the error from the environment's wait callback. */
int disq_scheduler_poll(struct disq *client, int64_t deadline_us);

/* Blocks until `call` completes. */
void disq_scheduler_wait(struct disq *client, const struct disq_call *call);

#endif
