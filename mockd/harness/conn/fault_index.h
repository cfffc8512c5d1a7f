/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_CONN_FAULT_INDEX_H
#define MOCKD_HARNESS_CONN_FAULT_INDEX_H

/* Finds the client faults that may match a request, without visiting those for other queues or clients. */

#include "mockd/base/multimap.h"

/* The part of a fault that the index uses. Must be zero-initialized. */
struct fault_index_entry {
    uint64_t number; /* increases with each entry that is added */
    struct multimap *table;
    struct multimap_link link;
};

/* A zero-initialized index is empty, and an empty one owns no memory. */
struct fault_index {
    struct multimap by_queue;
    struct multimap by_client; /* faults without a queue; the key is "" if they match any client */
    uint64_t added_count;
};

/* The result of a search. The caller frees `entries`. */
struct fault_candidates {
    struct fault_index_entry **entries;
    size_t count;
};

/* Adds a fault. `queue` is NULL if it matches any queue, and `client` is "" if it matches any client. */
void fault_index_add(struct fault_index *index, struct fault_index_entry *entry, const char *queue,
                     const char *client);

/* Does nothing if the entry has already been removed. */
void fault_index_remove(struct fault_index_entry *entry);

static inline bool fault_index_is_empty(const struct fault_index *index)
{
    return multimap_is_empty(&index->by_queue) && multimap_is_empty(&index->by_client);
}

/* Returns the candidates, newest first, for a request that uses `queues` and whose client has
 * the given names. The caller must still match each candidate. */
struct fault_candidates fault_index_find(const struct fault_index *index, const struct bytes *queues,
                                         size_t queue_count, const struct bytes *names, size_t name_count);

#endif
