/* SPDX-License-Identifier: MIT */
#ifndef DISQ_DISPATCH_DISCOVERY_H
#define DISQ_DISPATCH_DISCOVERY_H

/* Searches for a home node. Each round dials every node once, until one replies to HELLO: the lowest priority
 * in HELLO's list first, and in random order among equals. After a round comes a pause. The search has a
 * deadline. Each node gets an equal share of the time left, so that a silent one does not use it up. */

#include "client/state/client.h"

/* Starts or continues the search. 0: client->home is connected. DISQ_AGAIN: it goes on. Otherwise it failed:
 * DISQ_CANNOT_CONNECT, DISQ_NOAUTH or DISQ_NO_MEMORY. */
int disq_discovery_step(struct disq *client);

/* When to call disq_discovery_step again although no connection is ready, or DISQ_NEVER. */
int64_t disq_discovery_deadline(const struct disq *client);

#endif
