/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_REAL_ENGINE_ENGINE_H
#define MOCKD_REAL_ENGINE_ENGINE_H

/* The engine that runs each node as an unmodified disque-server process, in lockstep with the cluster.
 *
 * The sessions still parse the requests, and the bus carries Disque's own messages, so every fault applies.
 * Each request, message and timer gives the process one turn (protocol.h). The engine then updates the node's
 * jobs, queues and peers to mirror the process, and raises the same events as the model would. */

#include "mockd/model/node/engine.h"
#include "mockd/real/engine/host.h"

/* Every pair of nodes has two connections, on which they exchange heartbeats before the test starts. */
enum { REAL_NODES_MAX = 100 };

/* What node->engine_settings must point to. */
struct real_settings {
    const struct real_host *host;
    uint64_t seed;  /* the cluster's */
    bool is_joined; /* true if every node knows the others from the start */
};

extern const struct engine real_engine;

/* Takes a real node down if its process has died between two turns. */
void real_notice_death(struct node *node);

#endif
