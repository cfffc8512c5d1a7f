/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SERVER_REMOTE_LINKS_H
#define MOCKD_SERVER_REMOTE_LINKS_H

#include "mockd/sim/bus.h"

struct listener;
struct loop;

/* The TCP connections of nodes to foreign nodes, which are those of other processes: other mockd's or real
 * Disque servers. Each node listens at its port + BUS_PORT_OFFSET (docs/bus.md, §1). */
struct remote_links {
    struct loop *loop;
    struct bus_transport transport; /* can serve one bus after another */

    /* Connections to foreign nodes come from the first address of this listener, as the others take it for
     * the node's own. Borrowed. */
    const struct listener *source;

    /* The rest is used by remote_links.c only. */
    struct list_node links;
};

enum { BUS_PORT_OFFSET = 10000 };

/* Borrows the loop. Free the result with free, when the bus that uses the carrier is gone. */
struct remote_links *remote_links_new(struct loop *loop);

/* A foreign node has connected: a listener_fn, whose ctx is the struct node. */
void remote_links_accept(struct loop *loop, void *node, int fd);

/* Call it when the node goes down: ends the connections to it on which nothing has arrived. The bus knows the
 * others, and ends them. */
void remote_links_end_silent(struct remote_links *links, int node);

#endif
