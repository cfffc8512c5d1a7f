/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_COMMAND_RECEIPTS_H
#define MOCKD_MODEL_COMMAND_RECEIPTS_H

/* Reports whether the replies that contain a job or its ID are actually sent to the client. Writing a reply
 * proves nothing, because a fault can still replace, truncate or delay it, and the connection can close
 * first.
 *
 * A command adds a receipt for each job in its reply. When the reply is complete and any fault has been
 * applied, the session either discards its receipts or seals them, which records where the reply ends in the
 * output. Each receipt then raises exactly one event: its own when the output has been sent up to that point,
 * or REPLY_DESTROYED. It records the same outcome in the reply's log event, so that `why` agrees with the
 * ledger. */

#include "mockd/model/node/node.h"

/* The receipts of one client. A zero-initialized struct is empty. */
struct receipts {
    struct buffer items; /* array of struct receipt, oldest first */
    size_t sent_count;   /* number of leading items that have raised their event */
    size_t sealed_count; /* number of leading items that belong to complete replies */
    uint64_t sent_bytes; /* position in the output stream */
};

/* Adds a receipt for the reply that is being written. Does nothing if the node does not report `sent_event`.
 */
void receipts_add(struct receipts *receipts, const struct job *job, enum node_event sent_event);

/* Marks the reply that is being written as complete. It ends after `unsent_bytes` more bytes of output, and
 * must be the latest event in the node's log. */
void receipts_seal(struct receipts *receipts, const struct node *node, size_t unsent_bytes);

/* Records that no client has the jobs in the reply that is being written, because a fault withholds it. */
void receipts_release_jobs(const struct receipts *receipts, const struct node *node);

/* Reports that the reply that is being written will never be sent in full. */
void receipts_discard_unsealed(struct receipts *receipts, const struct node *node);

/* Returns true if a complete reply with a receipt has yet to be sent. */
static inline bool receipts_are_pending(const struct receipts *receipts)
{
    return receipts->sent_count < receipts->sealed_count;
}

/* Returns the job ID that the latest complete reply has yet to return to a producer, or NULL. */
const struct job_id *receipts_find_unsent_id(const struct receipts *receipts);

/* Reports that `size` more bytes of output have been sent to `client`, which owns the receipts. */
void receipts_advance(struct receipts *receipts, const struct client *client, size_t size);

/* Reports all unsent replies as destroyed and frees the receipts. */
void receipts_fini(struct receipts *receipts, const struct node *node);

#endif
