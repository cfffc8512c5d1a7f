/* SPDX-License-Identifier: MIT */
#ifndef DISQ_DISPATCH_REQUEST_H
#define DISQ_DISPATCH_REQUEST_H

/* What becomes of a request that was sent. If the connection is lost or the node refuses it, it waits to be
 * sent again, unless the command may have been executed and must not be repeated. */

#include "client/state/call.h"

/* Sets the deadline of the reply: the node can begin with the request now. */
void disq_request_begin(struct disq_request *request);

/* A reply to the request came. 0, or why the connection must be closed. */
int disq_request_on_reply(struct disq_request *request, struct disq_conn *conn,
                          const struct disq_reply *reply);

/* The connection was lost. was_sent: at least one byte of the request had been sent. */
void disq_request_on_loss(struct disq_request *request, bool was_sent, int why);

/* The error to report if an unfinished request is given up because of `why`. */
int disq_request_failure(const struct disq_request *request, int why);

/* Completes the request, and its call if no other request is left. */
void disq_request_done(struct disq_request *request, int rc);

#endif
