/* SPDX-License-Identifier: MIT */
#ifndef DISQ_DISPATCH_ROUTES_H
#define DISQ_DISPATCH_ROUTES_H

/* Which node a job ID goes to: the one that delivered the job, which certainly knows it. Acknowledgements go
 * to the node that created the job as well: if the job was delivered by another node, the creator may still
 * have it, and would deliver it again (S-05). */

#include "client/state/call.h"

/* Adds a job ID to the call's request for its node, and adds that request if it is missing. 0 or
 * DISQ_NO_MEMORY. */
int disq_routes_add(struct disq_call *call, const char *id);

/* Call this when the client knows the nodes. Adds a request for each node that the job IDs of `undecided` go
 * to, and ends `undecided`. If memory runs out, ends all of them, and the call fails. */
void disq_routes_decide(struct disq_request *undecided);

#endif
