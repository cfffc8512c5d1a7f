/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_CLUSTER_QUEUE_LOADS_H
#define MOCKD_CLUSTER_QUEUE_LOADS_H

/* Records whether the faults of the latest `chaos` step met the load of each queue. The `settle` that follows
 * may name any queues, and a dead letter in another one is no load. */

#include "mockd/base/arena.h"
#include "mockd/base/list.h"
#include "mockd/base/map.h"

struct queue_load {
    struct bytes name;
    uint64_t jobs;   /* number of jobs that had been created when the step last ran */
    bool is_running; /* a job was outstanding or a `produce` was running at that time */
    bool has_fault_followed_job;
    bool has_met_fault;

    struct map_link by_name;
    struct list_node in_list;
};

struct queue_loads {
    struct list_node list;
    struct map by_name;
    struct arena arena; /* owns the entries */
};

void queue_loads_init(struct queue_loads *loads);

/* Also accepts a zero-initialized struct. */
void queue_loads_fini(struct queue_loads *loads);

/* Returns the queue's entry, which it creates if necessary. */
struct queue_load *queue_loads_get(struct queue_loads *loads, struct bytes name);

#endif
