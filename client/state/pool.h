/* SPDX-License-Identifier: MIT */
#ifndef DISQ_STATE_POOL_H
#define DISQ_STATE_POOL_H

/* The nodes that a client knows: those in its options, whose IDs are unknown until they reply to HELLO, and
 * those that HELLO lists. Pointers to a node are valid until disq_pool_update forgets it. */

#include "client/base/env.h"
#include "client/state/client.h"

/* Priorities in HELLO's reply. */
enum {
    DISQ_PRIORITY_UNHEALTHY = 10, /* and above */
    DISQ_PRIORITY_LEAVING = 100,
};

struct disq_node {
    struct disq_node *next;
    char id[DISQ_ID_SIZE + 1];              /* "" until the node has replied to HELLO */
    char listed_address[DISQ_ADDRESS_SIZE]; /* its address in the reply to HELLO, or "" */
    char given_address[DISQ_ADDRESS_SIZE];  /* from the options: the node is never forgotten. Or "" */
    bool prefers_given;                     /* the last connection was to its given address */
    bool is_listed;                         /* the last reply to HELLO had it */
    int priority;

    struct disq_conn *conn; /* the connection to it; or NULL */
    bool tries_other;       /* the preferred address failed, now the other one is tried */
    char hosts[DISQ_HOSTS_MAX][DISQ_ADDRESS_SIZE]; /* what the name in the address resolved to */
    int host_count;                                /* 0: not resolved yet */
    int lookup;                                    /* for disq_env_resolve_later */
    int hosts_tried;
    int64_t dial_until_us; /* the deadline for all its addresses together */
    unsigned failures;     /* how many attempts to connect have failed since the last success */
    int64_t retry_at_us;   /* do not dial it before, except to search for a home node */
    uint64_t tried_round;  /* the last round of a search that tried this node */
    /* The serial number of the last call that the node refused because it is leaving. */
    uint64_t leaving_since;

    uint64_t last_call;        /* serial number of the newest call that was routed to this node */
    struct disq_heap *blocked; /* requests waiting for `conn` to become ready: see scheduler.h */
};

/* Parses a reply to HELLO, and takes memory for its nodes from the arena. If the node that replied does not
 * know its own address, uses `dialled`. Other addresses are translated by options->map_address. 0,
 * DISQ_PROTOCOL or DISQ_NO_MEMORY. */
int disq_hello_parse(const struct disq_reply *reply, const char *dialled, const struct disq_options *options,
                     struct disq_arena *arena, struct disq_hello *hello);

/* Adds a node from the options. 0 or DISQ_NO_MEMORY. */
int disq_pool_add(struct disq *client, const char *address);

/* Finds a node by the first `size` characters of its ID. NULL: not found. */
struct disq_node *disq_pool_find(const struct disq *client, const char *id, size_t size);

/* We dialled `node` at `address`, and a node with this ID replied. Returns the pool's node with that ID,
 * which may be another one than `node`, and gives it the address. NULL: out of memory. */
struct disq_node *disq_pool_identify(struct disq *client, struct disq_node *node, const char *id,
                                     const char *address);

/* Updates the pool from a reply to HELLO, and forgets nodes that are neither in the options nor listed nor
 * used. If the reply says that the suspected node has failed, leaves that node. 0; or DISQ_NO_MEMORY, and
 * some new nodes are missing. */
int disq_pool_update(struct disq *client, const struct disq_hello *hello);

/* The node may be cut off from the others. Only they know that, so the next request to it waits until one of
 * them was asked: see isolation.h. */
void disq_pool_suspect(struct disq *client, struct disq_node *node);

/* Stops using a node as home node and reading node. Its connection stays open. */
void disq_pool_leave(struct disq *client, const struct disq_node *node, int why);

/* The address to dial first: the one of the last connection, else the listed one, else the given one. Or the
 * other one of the two. NULL: there is none. */
const char *disq_node_address(const struct disq_node *node, bool is_other);

#endif
