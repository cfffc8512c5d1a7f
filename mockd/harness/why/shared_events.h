/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_WHY_SHARED_EVENTS_H
#define MOCKD_HARNESS_WHY_SHARED_EVENTS_H

#include "mockd/base/list.h"
#include "mockd/base/table.h"
#include "mockd/harness/why/log_filter.h"

/* An index of the faults and node changes, which can matter to any job. Copying all of them to each job's
 * history would take quadratic time, so a history gets only those that a rule or a timeline can reach:
 *
 * - the faults that caused one of its events;
 * - the first few link faults that were active at any time since the job was first queued;
 * - between any two of its events, the first and last few changes of each kind on each node. */
struct shared_events {
    struct arena arena;

    struct table faults;                 /* struct logged_fault, by a name such as "fault 1" */
    struct list_node active_link_faults; /* oldest first */
    struct event_list link_fault_starts;
    struct event_list link_fault_changes; /* each start or end of a link fault */
    struct active_faults *active_after;   /* one for each of those changes */

    struct event_list node_changes;
    struct table series; /* the same events, as a struct event_list for each kind, such as "A down" */
};

/* The events that decide which shared events belong in a job's history. */
struct job_span {
    struct event_list own;           /* the history's other events */
    const struct log_event *enqueue; /* the job's first enqueue, or else the end of the log */
    const struct log_event *loss;    /* the log's first event after the job was lost, or NULL */
};

void shared_events_init(struct shared_events *shared);
void shared_events_fini(struct shared_events *shared);

/* Indexes an EVENT_FAULT or EVENT_NODE, which is borrowed. Events must be added in log order. */
void shared_events_add(struct shared_events *shared, const struct log_event *event);

/* Appends a pointer to each event that the job's history needs, in any order and possibly more than once. */
void shared_events_select(const struct shared_events *shared, const struct job_span *job, struct buffer *out);

#endif
