/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_NET_REMOTE_LINKS_H
#define MOCKD_HOST_NET_REMOTE_LINKS_H

#include "mockd/model/sim/bus.h"

struct listener;
struct loop;

/* TCP cluster bus connections to remote nodes, which run in other mockd processes or are real Disque servers.
 * Each node listens on its client port + BUS_PORT_OFFSET (docs/internals/bus-protocol.md, §1). */
struct remote_links {
    struct loop *loop;
    struct bus_transport transport; /* bus transport, reusable when the cluster is replaced */

    /* Borrowed listener whose first address is the source address of outbound connections. Remote nodes use
     * the source address to identify the sender. */
    const struct listener *source;

    /* The remaining fields are private to remote_links.c. */
    struct list_node links;
};

enum { BUS_PORT_OFFSET = 10000 };

/* Creates an empty set of links, borrowing `loop`. Release it with free() after the bus has been freed. */
struct remote_links *remote_links_new(struct loop *loop);

/* Accepts a connection from a remote node. This is a listener_fn whose context is the local struct node. */
void remote_links_accept(struct loop *loop, void *node, int fd);

/* Closes a node's inbound connections that have not received a message yet. Call this when the node goes
 * down, because the bus closes only the connections that it already tracks. */
void remote_links_close_unidentified(struct remote_links *links, int node);

#endif
