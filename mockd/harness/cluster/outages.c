/* SPDX-License-Identifier: MIT */
#include "mockd/harness/cluster/outages.h"

#include "mockd/harness/cluster/cluster.h"
#include "mockd/model/node/node.h"

#include <stdlib.h>

struct past_outages {
    struct outages outages;
    uint64_t event_count; /* number of events that had been logged when the outages changed */
    struct list_node in_history;
};

struct outages outages_get(const struct process *process)
{
    const struct node *node = process->node;
    struct outages outages = {0};

    if (node == NULL)
        return (struct outages){.names = {"down"}, .count = 1};

    if (node->is_frozen)
        outages.names[outages.count++] = "frozen";
    if (node->is_refusing)
        outages.names[outages.count++] = node->is_ignoring ? "ignoring" : "refusing";
    return outages;
}

/* Frees the entries for which fewer than `event_count` events had been logged. */
static void forget_before(struct process *process, uint64_t event_count)
{
    LIST_FOR_EACH_SAFE (struct past_outages, past, &process->outage_history, in_history) {
        if (past->event_count >= event_count)
            break;
        list_remove(&past->in_history);
        free(past);
    }
}

void outages_save(struct process *process)
{
    const struct log *log = &process->cluster->log;

    if (!log_is_enabled(log))
        return;
    forget_before(process, log_count_discarded(log));

    struct past_outages *past = xmalloc(sizeof(*past));

    *past = (struct past_outages){.outages = outages_get(process), .event_count = log->count};
    list_append(&process->outage_history, &past->in_history);
}

struct outages outages_get_after(const struct process *process, uint64_t event_count)
{
    LIST_FOR_EACH (const struct past_outages, past, &process->outage_history, in_history) {
        if (past->event_count >= event_count)
            return past->outages;
    }
    return outages_get(process);
}

void outages_free_history(struct process *process)
{
    forget_before(process, UINT64_MAX);
}
