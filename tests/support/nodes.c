/* SPDX-License-Identifier: MIT */
#include "tests/support/nodes.h"

#include "mockd/model/command/model.h"
#include "mockd/model/node/membership.h"
#include "tests/support/durations.h"

#include <stdlib.h>

struct nodes *nodes_new(int count, uint64_t seed)
{
    struct nodes *nodes = xcalloc(1, sizeof(*nodes));

    nodes->clock = clock_new(1000 * SECONDS);
    nodes->bus = bus_new(nodes->clock, NODES_MAX, NODES_LINK_DELAY_MS * MILLISECONDS, NULL);
    nodes->log = (struct log){.clock = nodes->clock, .half_size_max = LOG_HALF_SIZE_MAX};
    for (int i = 0; i < NODES_MAX; i++) {
        nodes->bus->nodes[i].host = "127.0.0.1";
        nodes->bus->nodes[i].port = NODES_BASE_PORT + i;
    }

    for (int i = 0; i < count; i++) {
        struct node settings = {.engine = &model_engine,
                                .clock = nodes->clock,
                                .bus = nodes->bus,
                                .log = &nodes->log,
                                .disk = &nodes->disks[i]};

        nodes->at[i] = node_new(&settings, i, seed, 0);
    }
    return nodes;
}

void nodes_join(struct nodes *nodes)
{
    for (int i = 0; i < NODES_MAX; i++)
        for (int k = 0; k < NODES_MAX; k++)
            if (k != i && nodes->at[i] != NULL && nodes->at[k] != NULL)
                membership_join(nodes->at[i], nodes->at[k]);
}

void nodes_free(struct nodes *nodes)
{
    if (nodes == NULL)
        return;
    for (int i = 0; i < NODES_MAX; i++) {
        node_free(nodes->at[i]);
        disk_fini(&nodes->disks[i]);
    }
    bus_free(nodes->bus);
    clock_free(nodes->clock);
    free(nodes);
}

void nodes_advance(struct nodes *nodes, int64_t duration_ms)
{
    run_clock_for(nodes->clock, duration_ms * MILLISECONDS);
}

void run_clock_for(struct clock *clock, int64_t duration_us)
{
    int64_t until_us = clock_now_us(clock) + duration_us;

    while (clock_next_deadline_us(clock) <= until_us) {
        clock_jump_to(clock, clock_next_deadline_us(clock));
        clock_fire_due_timers(clock);
    }
    clock_jump_to(clock, until_us);
}

struct peer *nodes_find_peer(const struct nodes *nodes, int observer, int other)
{
    const struct node *node = nodes->at[observer];

    for (size_t i = 0; i < node->known_count; i++)
        if (node->known[i]->address.bus_index == other)
            return node->known[i];
    return NULL;
}
