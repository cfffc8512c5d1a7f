/* SPDX-License-Identifier: MIT */
#ifndef SCN_TARGET_SPAWNED_CLUSTER_H
#define SCN_TARGET_SPAWNED_CLUSTER_H

/* A real cluster that is started for one scenario (--spawn), with one process for each node. The log of any
 * node that dies unexpectedly is printed to stderr. */

#include "mockd/harness.h"
#include "scn/base/text.h"

struct spawned_cluster;

/* Starts and stops one node. Sets `error` if `server` cannot start, runs Disque in another process, or is
 * mockd's own disque-server and `allows_mockd` is false. */
void spawned_cluster_check_server(const char *server, bool allows_mockd, struct buffer *error);

/* Starts a cluster of the executable `server`. Uses only the `nodes`, `config` and `no_join` options.
 * Termination signals such as SIGINT are deferred until the cluster is freed. Returns NULL and sets `error`
 * if the nodes do not form a cluster in time. */
struct spawned_cluster *spawned_cluster_new(const char *server, const struct mockd_options *options,
                                            struct buffer *error);

/* Kills the nodes and removes their files. */
void spawned_cluster_free(struct spawned_cluster *cluster);

/* Return a node's ID and its "host:port" address. The cluster owns both strings. */
const char *spawned_cluster_node_id(const struct spawned_cluster *cluster, int node);
const char *spawned_cluster_node_address(const struct spawned_cluster *cluster, int node);

/* See target_node_transitions. */
uint64_t spawned_cluster_node_transitions(const struct spawned_cluster *cluster, int node);

/* Returns true if a spawned cluster can run the mockd step with this name. */
bool spawned_cluster_supports_step(struct bytes name);

/* The following functions return NULL on success, or an error that the cluster owns. */

/* Runs a supported step, and waits until it has taken effect. */
const char *spawned_cluster_run_step(struct spawned_cluster *cluster, const struct mockd_node_step *step);

/* Fails if a termination signal is pending or a node has died. Also ends the node faults whose duration has
 * elapsed. Call it before each step and every few milliseconds. */
const char *spawned_cluster_poll(struct spawned_cluster *cluster);

/* Like spawned_cluster_poll, but first waits for any node that is still dying. Call it after the last step.
 */
const char *spawned_cluster_finish(struct spawned_cluster *cluster);

#endif
