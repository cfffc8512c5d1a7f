/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_NET_NODE_PORTS_H
#define MOCKD_HOST_NET_NODE_PORTS_H

#include "mockd/harness/control/control.h"

struct cluster_options;
struct loop;

/* Listening options for a cluster's nodes. The strings are borrowed. */
struct listen_options {
    const char *hosts;        /* IP addresses or host names to bind; see listener_bind */
    const char *announced;    /* host advertised to clients and peers; NULL for the first of `hosts` */
    const char *unixsocket;   /* Unix socket path for clients of the first node, or NULL */
    unsigned unixsocket_mode; /* its permissions, or 0 to follow the umask */
    bool is_unix_only;        /* serve a single node, whose client port is 0, only on the Unix socket */
    bool stop_on_shutdown;    /* stop the loop once clients have shut down all nodes */
    bool has_real_nodes;      /* choose only ports that real Disque accepts */
    bool has_bus;             /* accept connections from remote nodes on the client port + 10000 */
};

/* The TCP ports of a cluster's nodes. The ports can outlive the cluster so that a replacement can reuse
 * them. */
struct node_ports;

enum { NODE_PORTS_ERROR_SIZE = CONTROL_ERROR_SIZE };

/* Creates an empty set of ports, borrowing all arguments. `options` describes the first cluster. Node i
 * listens on base_port + i, or on any free port if base_port is 0. */
struct node_ports *node_ports_new(const struct listen_options *config, const struct mockd_options *options,
                                  struct loop *loop);

/* Makes the set take free ports in rotation, so that one is reused only after all others. `*last_port` is the
 * latest port taken, or 0 at first. It is borrowed, and can be shared with the set that replaces this one. */
void node_ports_rotate(struct node_ports *ports, int *last_port);

/* Closes and frees all ports. The cluster must be freed first. Does nothing if `ports` is NULL. */
void node_ports_free(struct node_ports *ports);

/* Binds ports for `nodes` nodes. Call this before creating the cluster, because nodes need their port
 * numbers. On failure, writes a message to `error`, leaves the set unchanged and returns false. */
bool node_ports_reserve(struct node_ports *ports, int nodes, char error[NODE_PORTS_ERROR_SIZE]);

/* Adds the Unix socket, if one is configured, to the first node's reserved port. Free any previous ports
 * first, because that deletes the socket file. On failure, writes a message to `error` and returns false. */
bool node_ports_add_unix_socket(struct node_ports *ports, char error[NODE_PORTS_ERROR_SIZE]);

/* Returns a second port of the node, whose clients are named SESSION_HELPER_NAME. It is bound on the first
 * call and lasts until the cluster is replaced. On failure, writes a message to `error` and returns -1. */
int node_ports_open_helper(struct node_ports *ports, int node, char error[NODE_PORTS_ERROR_SIZE]);

/* Returns the listener for the client port `port`, or NULL. */
struct listener *node_ports_find(const struct node_ports *ports, int port);

/* Calls listener_accept_queued for the client port of each node. */
void node_ports_accept_queued(struct node_ports *ports);

/* Likewise, calls listener_visit_sockets. */
void node_ports_visit_sockets(const struct node_ports *ports, void (*visit)(void *ctx, int fd), void *ctx);

/* Fills in the host, ports, bus transport and loop in the options for a new cluster. */
void node_ports_configure_cluster(struct node_ports *ports, struct cluster_options *options);

/* Starts routing incoming connections to the nodes of `cluster`. After freeing the cluster, either call this
 * function with a new cluster or call node_ports_free. */
void node_ports_open(struct node_ports *ports, struct mockd *cluster);

#endif
