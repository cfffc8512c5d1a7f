/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_NODES_H
#define TESTS_SUPPORT_NODES_H

#include "mockd/model/node/node.h"

enum { NODES_MAX = 5, NODES_BASE_PORT = 7711, NODES_LINK_DELAY_MS = 1, NODES_TICK_MS = 100 };

/* A set of in-memory nodes for unit tests. Their virtual clock starts at 1000 s. */
struct nodes {
    struct clock *clock;
    struct bus *bus;
    struct log log;
    struct node *at[NODES_MAX];
    struct disk disks[NODES_MAX];
};

/* Creates `count` unjoined nodes at 127.0.0.1, on consecutive ports from NODES_BASE_PORT. */
struct nodes *nodes_new(int count, uint64_t seed);

/* Makes every node a peer of every other, without handshakes. */
void nodes_join(struct nodes *nodes);

/* Frees the nodes. Does nothing if `nodes` is NULL. */
void nodes_free(struct nodes *nodes);

/* Advances the clock by `duration_ms`, firing timers as they become due. */
void nodes_advance(struct nodes *nodes, int64_t duration_ms);

/* Does the same for any clock, in microseconds. */
void run_clock_for(struct clock *clock, int64_t duration_us);

/* Returns node `observer`'s peer entry for the current address of node `other`, or NULL if there is none. */
struct peer *nodes_find_peer(const struct nodes *nodes, int observer, int other);

#endif
