/* SPDX-License-Identifier: MIT */
#ifndef DISQ_DISPATCH_REQUEST_H
#define DISQ_DISPATCH_REQUEST_H

/* Request completion and retry. If the connection is lost, or the node is leaving or asks for the password,
 * the request is resent, unless the command is not idempotent and may already have been executed. */

#include "client/state/call.h"

/* Starts the reply timeout. Call this when the node is able to start processing the request. */
void disq_request_set_deadline(struct disq_request *request);

/* Sets the next deadline of a request whose call allows a slow upload. `delivered` is the number of bytes
 * that have reached the node, which may include those of later requests. */
void disq_request_check_upload(struct disq_request *request, uint64_t delivered);

/* Handles the reply to a request. Returns 0, or an error if the connection must be closed. */
int disq_request_on_reply(struct disq_request *request, struct disq_conn *conn,
                          const struct disq_reply *reply);

/* Resends or fails a request whose connection was lost. `was_sent` is true if any of its bytes were sent. */
void disq_request_on_disconnect(struct disq_request *request, bool was_sent, int reason);

/* Counts a dead connection against an unsent request, and fails the request once it has found too many. */
void disq_request_on_dead_conn(struct disq_request *request);

/* Returns the error code to report when an unfinished request is abandoned because of `reason`. */
int disq_request_get_abort_error(const struct disq_request *request, int reason);

/* Completes the request. Also completes its call if no other requests are outstanding. */
void disq_request_complete(struct disq_request *request, int rc);

/* Notes that `reader` holds part of the reply. If the call allows a slow reply, its timeout starts over, and
 * is at least call_timeout_ms. That happens again after every DISQ_PROGRESS_BYTES while a larger string is
 * arriving, or throughout the reply if the call renews on progress. */
void disq_request_on_partial_reply(struct disq_request *request, const struct disq_reader *reader);

#endif
