/* SPDX-License-Identifier: MIT */
#ifndef DISQ_DISPATCH_ROUTES_H
#define DISQ_DISPATCH_ROUTES_H

/* Routing by job ID. A command is sent to the node that delivered the job, which is sure to have a record of
 * it. Acknowledgments are also sent to the node that created the job, because that node may still hold a
 * replica and would otherwise redeliver it (S-05). */

#include "client/state/call.h"

/* Appends a job ID to the request for the appropriate node, creating the request if necessary. Returns 0 or
 * DISQ_NO_MEMORY. */
int disq_routes_add(struct disq_call *call, const char *id);

/* Returns one of the job IDs in a request's completed command. It is not NUL-terminated. */
const char *disq_routes_get_id(const struct disq_request *request, size_t index);

/* Makes a call in progress also send the command `name` for one job to `node`, and to no other. That
 * request's failure does not fail the call, and it is left out if memory runs out. */
void disq_routes_add_cleanup(struct disq_call *call, struct disq_node *node, const char *name,
                             const char *id);

/* Sends a call to `node`, which may not have the jobs, instead of its usual route. If `node` is unreachable,
 * the call goes to the home or reading node. The call must have just been started, and must have one request.
 */
void disq_routes_speculate(struct disq_call *call, struct disq_node *node);

/* Splits the job IDs in `undecided` into one request per node, then completes `undecided`. Call this once the
 * node list is known. If memory runs out, the whole call fails. */
void disq_routes_resolve(struct disq_request *undecided);

#endif
