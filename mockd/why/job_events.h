/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_JOB_EVENTS_H
#define MOCKD_WHY_JOB_EVENTS_H

#include "mockd/base/list.h"
#include "mockd/base/map.h"
#include "mockd/sim/log.h"

/* The events of the log, sorted by job; and how to find one. */

/* Events that belong together: a job's turns, and the requests and messages that were about it; or a request
 * or a message, and what came of it. */
struct event_group {
    struct bytes key; /* the ID, the client, or the number as it is in memory */
    const struct event **events;
    size_t event_count;
    struct event_group **parts;
    size_t part_count;
    struct map_link by_key;
    struct list_node in_jobs;
};

struct job_events {
    const struct event *first; /* the events of the log, in their order; borrowed */
    size_t count;
    bool is_whole; /* the log has dropped none */
    int64_t now_us;
    struct arena arena;
    struct map groups;        /* of jobs, requests and messages */
    struct map queues;        /* groups, too */
    struct list_node jobs;    /* the groups of jobs, in the order of their first events */
    struct event_group nodes; /* what may concern all jobs: troubles, faults and the last request for jobs */
    const struct event *last_getjob;
};

/* Sorts the events that the log still has. It must not change until job_events_fini. */
void job_events_sort(struct job_events *events, const struct log *log);
void job_events_fini(struct job_events *events);

/* The first event from this time on; after the last one, if there is none. */
const struct event *job_events_at(const struct job_events *events, int64_t at_us);

/* Appends all events of a job, those of nodes, and the last GETJOB from its queue, in the order of the log.
 */
void job_events_add(const struct job_events *events, const struct event_group *job, struct buffer *to);

/* True if the word is in a list with blanks between the words, in upper or lower case. */
bool is_one_of(const char *word, const char *words);

/* True if a request has this option, in upper or lower case. */
bool has_option(const struct event *request, const char *option);

/* What to look for: NULL means any. `words` and `by` are lists with blanks between them. */
struct event_filter {
    enum event_kind kind;
    const char *words;
    const char *by;
    const char *node;
    const char *from;
    uint64_t message;
};

/* FILTER(KIND, "WORDS", .node = NAME) */
#define FILTER(...) ((struct event_filter){.kind = __VA_ARGS__})

/* The first or last event from `begin` to before `end` that is like this, or NULL. */
const struct event *event_first(const struct event *begin, const struct event *end,
                                struct event_filter filter);
const struct event *event_last(const struct event *begin, const struct event *end,
                               struct event_filter filter);

#endif
