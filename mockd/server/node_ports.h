/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SERVER_NODE_PORTS_H
#define MOCKD_SERVER_NODE_PORTS_H

#include "mockd/steps/control.h"

struct cluster_options;
struct loop;

/* Where to listen. The strings are borrowed. */
struct listening {
    const char *hosts;      /* IP addresses or names, see listener_at_port */
    const char *announced;  /* the host that clients and other nodes are told; NULL: the first of `hosts` */
    const char *unixsocket; /* the path of a Unix socket for clients of the first node; NULL: none */
    bool ends_loop;         /* end the loop when clients have shut down all nodes */
    bool has_bus;           /* nodes of other processes can connect to port + 10000 */
};

/* The TCP ports of a cluster's nodes. They can outlive a cluster: the next one then has the
 * same ports. */
struct listeners;

enum { LISTENERS_ERROR_SIZE = CONTROL_ERROR_SIZE };

/* Creates an empty set. Borrows everything. `options` are those of the first cluster: node
 * number i has the port base_port + i, or any free port if base_port is 0. */
struct listeners *listeners_new(const struct listening *where, const struct mockd_options *options,
                                struct loop *loop);

/* Closes all ports. The cluster must be gone. NULL is fine. */
void listeners_free(struct listeners *listeners);

/* Listens for that many nodes; must come before the cluster is created, as nodes need to know their ports.
 * Returns false and writes an error if a port cannot be used; then nothing has changed. */
bool listeners_reserve(struct listeners *listeners, int nodes, char error[LISTENERS_ERROR_SIZE]);

/* Tells a cluster where it is reached, how it reaches nodes of other processes, and which loop serves it. */
void listeners_describe(struct listeners *listeners, struct cluster_options *options);

/* Connects clients to the nodes of this cluster from now on. When it is gone, call this with another one, or
 * listeners_free. */
void listeners_open(struct listeners *listeners, struct mockd *cluster);

#endif
