/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_NODE_FEDERATION_H
#define MOCKD_MODEL_NODE_FEDERATION_H

#include "mockd/model/node/message.h"

struct queue;

/* Federation moves jobs to the nodes where consumers are waiting (§10).
 *
 * When clients read from an empty queue, the node broadcasts NEEDJOBS. Peers that have jobs reply with
 * YOURJOBS and become the queue's sources, which the node then polls directly. */

/* Per-queue state for importing jobs from other nodes. */
struct imports {
    struct source {
        size_t index; /* index into node->peers */
        int64_t last_at_s;
    } *sources;
    size_t source_count;
    int64_t broadcast_at_ms; /* time of the last NEEDJOBS broadcast */
    int64_t request_at_ms;   /* time of the last NEEDJOBS sent to known sources */
    unsigned broadcasts;     /* broadcasts sent since a new source was last found */
    unsigned requests;       /* requests sent to known sources since the last import */
    int64_t current_start_at_ms;
    int64_t previous_start_at_ms;
    uint32_t current; /* jobs imported since current_start_at_ms */
    uint32_t previous;
};

enum federation_reason {
    NEED_WAITING,      /* a client found the queue empty */
    NEED_REACHED_ZERO, /* a client fetched the last job in the queue */
};

/* Requests jobs from other nodes by sending NEEDJOBS, subject to exponential backoff (§10.1). */
void federation_request_jobs(struct queue *queue, enum federation_reason reason);

/* Returns the node time up to which federation_request_jobs does nothing, unless the queue imports a job. */
int64_t federation_get_quiet_until_ms(const struct queue *queue);

/* Returns the queue's recent import rate in jobs per second (§10.3). */
uint32_t federation_import_rate(const struct queue *queue);

message_fn federation_handle_needjobs, federation_handle_yourjobs;

#endif
