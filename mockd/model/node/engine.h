/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_NODE_ENGINE_H
#define MOCKD_MODEL_NODE_ENGINE_H

/* An engine is the behavior of a node, whereas struct node is its state: the jobs, queues, peers and clients
 * that checks and diagnoses read. Code above the engines changes a node only through this interface.
 *
 * There are two engines: the model (command/model.h) and real Disque (real/engine/engine.h).
 *
 * Freezing needs no operation, because it pauses the node's timer group and holds back its input. */

#include "mockd/base/bytes.h"
#include "mockd/model/sim/bus.h"

struct client;
struct node;

enum stop_reason {
    STOP_BY_CRASH,
    STOP_BY_SHUTDOWN,
    STOP_WITH_CLUSTER, /* a clean shutdown, after which the cluster is freed */
};

struct engine {
    /* Loads the files of a node from node_new, and starts it. Returns a static error message or NULL. */
    const char *(*start)(struct node *node);

    /* Brings node->disk up to date, and sets JOB_IN_FILE on the jobs that the append-only file contains. The
     * caller then disconnects the clients and frees the node. */
    void (*stop)(struct node *node, enum stop_reason reason);

    /* Releases what the engine has added to the node, even if `start` failed. Called by node_free. */
    void (*free)(struct node *node);

    /* Called when a client has been added to its node, and just before it is removed. */
    void (*connect)(struct client *client);
    void (*disconnect)(struct client *client);

    /* Executes one request; see command_run. */
    void (*run_command)(struct client *client, const struct bytes *argv, size_t argc);

    /* Handles a message from another node. The receiver is the node. */
    bus_deliver_fn *deliver;

    /* Has the effect of CLUSTER LEAVING yes. */
    void (*leave)(struct node *node);

    /* Sets the offset of the node's wall clock from the cluster clock. */
    void (*skew)(struct node *node, int64_t skew_us);

    /* Asserts that the node's state is consistent. Called only in debug builds. */
    void (*check_invariants)(const struct node *node);
};

#endif
