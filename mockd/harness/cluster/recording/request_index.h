/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_CLUSTER_RECORDING_REQUEST_INDEX_H
#define MOCKD_HARNESS_CLUSTER_RECORDING_REQUEST_INDEX_H

/* Finds the recorded requests that may match an `expect` step, so that a step need not scan the recording.
 * Each request is listed under every one of its words, and a search reads the list of its rarest word. */

#include "mockd/base/multimap.h"

struct command;
struct recorded_event;

/* A zero-initialized index is empty, and an empty one owns no memory. */
struct request_index {
    struct multimap by_event;
    struct multimap by_word;
};

struct request_query {
    int node;
    const struct command *command;
    const struct bytes *words; /* words that a request must contain, in any order or case */
    size_t word_count;
    bool includes_consumed;  /* see request_index_mark_consumed */
    uint64_t first_sequence; /* 0, or an earlier event count of the recording, to find only what followed */
};

/* Adds a request, whose words must have been parsed. Ignores an unknown command. */
void request_index_add(struct request_index *index, struct recorded_event *request);

/* Does nothing if the event is not in the index. */
void request_index_remove(struct request_index *index, const struct recorded_event *event);

/* Omits the request from later searches, except those with includes_consumed. `event_count` is the
 * recording's current one. */
void request_index_mark_consumed(struct request_index *index, struct recorded_event *request,
                                 uint64_t event_count);

/* Appends a pointer to each request that satisfies the query, and possibly to others with its node and
 * command, in no particular order. */
void request_index_find(const struct request_index *index, const struct request_query *query,
                        struct buffer *events);

#endif
