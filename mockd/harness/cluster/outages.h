/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_CLUSTER_OUTAGES_H
#define MOCKD_HARNESS_CLUSTER_OUTAGES_H

/* The outages of a node, now and at any event that is still in the log. An excerpt of the log cannot tell
 * which outages it starts with: "B down", for example, does not say whether B was frozen. */

#include <stdint.h>

struct process;

struct outages {
    const char *names[2]; /* "down", or any of "frozen" and either "refusing" or "ignoring" */
    int count;
};

/* Returns the node's current outages. */
struct outages outages_get(const struct process *process);

/* Adds the current outages to the node's history. Call this before changing them and logging the change. */
void outages_save(struct process *process);

/* Returns the node's outages after the log's first `event_count` events. All later events must still be in
 * the log. */
struct outages outages_get_after(const struct process *process, uint64_t event_count);

void outages_free_history(struct process *process);

#endif
