/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SERVER_NODE_PORTS_H
#define MOCKD_SERVER_NODE_PORTS_H

#include "mockd/steps/control.h"

struct cluster_options;
struct loop;

/* Where to listen. The strings are borrowed. */
struct listen_options {
    const char *hosts;      /* IP addresses or names, see listener_at_port */
    const char *announced;  /* the host that clients and other nodes are told; NULL: the first of `hosts` */
    const char *unixsocket; /* the path of a Unix socket for clients of the first node; NULL: none */
    bool ends_loop;         /* end the loop when clients have shut down all nodes */
    bool has_bus;           /* nodes of other processes can connect to port + 10000 */
};

/* The TCP ports of a cluster's nodes. They can outlive a cluster: the next one then has the
 * same ports. */
struct node_ports;

enum { NODE_PORTS_ERROR_SIZE = CONTROL_ERROR_SIZE };

/* Creates an empty set. Borrows everything. `options` are those of the first cluster: node
 * number i has the port base_port + i, or any free port if base_port is 0. */
struct node_ports *node_ports_new(const struct listen_options *where, const struct mockd_options *options,
                                  struct loop *loop);

/* Closes all ports. The cluster must be gone. NULL is fine. */
void node_ports_free(struct node_ports *listeners);

/* Listens for that many nodes; must come before the cluster is created, as nodes need to know their ports.
 * Returns false and writes an error if a port cannot be used; then nothing has changed. */
bool node_ports_reserve(struct node_ports *listeners, int nodes, char error[NODE_PORTS_ERROR_SIZE]);

/* Tells a cluster where it is reached, how it reaches nodes of other processes, and which loop serves it. */
void node_ports_describe(struct node_ports *listeners, struct cluster_options *options);

/* Connects clients to the nodes of this cluster from now on. When it is gone, call this with another one, or
 * node_ports_free. */
void node_ports_open(struct node_ports *listeners, struct mockd *cluster);

#endif
