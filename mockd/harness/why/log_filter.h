/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_WHY_LOG_FILTER_H
#define MOCKD_HARNESS_WHY_LOG_FILTER_H

#include "mockd/model/sim/log.h"

#include <string.h>

/* Predicates on log events, and searches over ranges of events. Events are stored in log order, so of two
 * pointers into the same array, the lower one refers to the earlier event. */

/* Pointers to events, in log order. A zero-initialized list is empty. */
struct event_list {
    const struct log_event **items;
    size_t count;
};

void event_list_add(struct event_list *list, const struct log_event *event, struct arena *arena);

#define DISCONNECTS "closed reset" /* the words of an EVENT_CLIENT that ends a connection */

/* Returns true if `word` appears in the space-separated list `words`, ignoring case. */
bool is_one_of(const char *word, const char *words);

/* Returns true if the GETJOB request is valid and has the option NOHANG. */
bool has_nohang(const struct log_event *getjob);

static inline bool is_same_node(const struct log_event *a, const struct log_event *b)
{
    return strcmp(a->node, b->node) == 0;
}

static inline bool is_same_client(const struct log_event *a, const struct log_event *b)
{
    return strcmp(a->from, b->from) == 0;
}

/* Unlike a comparison of pointers, this also works for events from different arrays. */
static inline bool is_logged_after(const struct log_event *event, const struct log_event *other)
{
    if (event->at_us != other->at_us)
        return event->at_us > other->at_us;
    return event->nth > other->nth;
}

/* Returns true if a request triggered `kill` or `execute-then kill`. */
static inline bool log_event_is_kill(const struct log_event *event)
{
    return event->kind == EVENT_HIT && is_one_of("kill", event->word);
}

/* Returns true if the request was executed, rather than left unread, intercepted by a fault or rejected. */
static inline bool request_was_executed(const struct log_event *request)
{
    return request->kind == EVENT_REQUEST && request->result == REQUEST_EXECUTED;
}

bool log_event_is_caused_by_fault(const struct log_event *event);

/* Returns true if the "begins" event `fault` starts a connection fault. */
bool log_event_is_connection_fault(const struct log_event *fault);

/* Returns true if the event starts a connection or link fault, as opposed to a step such as `produce`. */
bool log_event_starts_fault(const struct log_event *event);

bool log_event_starts_link_fault(const struct log_event *event);

/* Returns true if a node changed state, or a request or message was disrupted. */
bool log_event_is_disturbance(const struct log_event *event);

/* Search criteria for events. `kind` is required, and any other field matches anything if it is NULL or 0.
 * `words` and `by` are space-separated lists of alternatives. */
struct log_filter {
    enum log_event_kind kind;
    const char *words;
    const char *by;
    const char *node;
    const char *from;
    uint64_t message;
};

/* Builds a log_filter, for example FILTER(EVENT_NODE, "down frozen", .node = name). */
#define FILTER(...) ((struct log_filter){.kind = __VA_ARGS__})

/* Filters for the state change with which GETJOB delivers a job. */
#define ANY_DELIVERY        DELIVERY_TO(NULL)
#define DELIVERY_TO(client) FILTER(EVENT_JOB, "active", .by = "GETJOB", .from = (client))

bool log_event_matches(const struct log_event *event, const struct log_filter *filter);

/* These functions return the first and last matching event in [begin, end), or NULL if none matches. */
const struct log_event *log_find_first(const struct log_event *begin, const struct log_event *end,
                                       struct log_filter filter);
const struct log_event *log_find_last(const struct log_event *begin, const struct log_event *end,
                                      struct log_filter filter);

#endif
