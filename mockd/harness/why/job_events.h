/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_WHY_JOB_EVENTS_H
#define MOCKD_HARNESS_WHY_JOB_EVENTS_H

#include "mockd/base/list.h"
#include "mockd/base/map.h"
#include "mockd/base/table.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/why/shared_events.h"

/* An index of the event log by job. The log keeps it between diagnoses, so that only new events are added. */

/* A set of related events. A job's group holds the job's state changes, and has a subgroup in `parts` for
 * each related request or message. Each subgroup holds one request or message and its outcome. */
struct job_event_group {
    struct bytes key; /* job ID, client name, or raw bytes of the message number */
    const struct log_event **events;
    size_t event_count;
    struct job_event_group **parts;
    size_t part_count;
    const struct ledger_job *record; /* NULL if pruned from the ledger, or if this is not a job's group */
    int deliveries;                  /* number of the job's deliveries that are in the log */
    int64_t delivered_at_us;         /* time of the last one */

    /* For a job, its last delivery, or NULL if the job has been queued or deleted since. The next two fields
     * describe that delivery. */
    const struct log_event *delivery;
    const struct job_event_group *delivery_request;
    const struct job_event_group *delivery_connection; /* NULL if the connection predates the log */

    /* For a queue, its oldest unacked job, or NULL, and the number of its others on the same connection. An
     * outstanding job is unacked if the log shows that its last delivery reached a worker. */
    const struct job_event_group *oldest_unacked;
    size_t other_unacked_count;

    /* For a queue, a group for each node that has executed a GETJOB for it. Its key is the node's name, and
     * its events are those requests. */
    struct job_event_group **getjobs_by_node;
    size_t getjob_node_count;

    /* For a job that is lost or outstanding, the previous such job of the same queue, or NULL. */
    const struct job_event_group *previous_unfinished;

    struct map_link by_key;
    struct list_node in_list; /* entry in `jobs` */
};

enum { LISTED_QUEUES_MAX = 5 };

struct job_events {
    const struct log_event *first; /* all events in log order; borrowed from the log */
    size_t count;
    bool is_complete; /* true if no events were dropped from the log */
    int64_t now_us;
    const struct log_event *last_getjob; /* the last GETJOB for any queue, or NULL */
    bool has_failed_getjob;              /* true if any GETJOB was intercepted or rejected */
    const struct mockd *cluster;
    struct arena arena;
    struct map groups;      /* job, request and message groups, by key */
    struct map connections; /* an empty group for the latest connection with each client name */
    struct list_node jobs;  /* job groups, in order of first appearance */
    struct table queues;    /* queue groups, in the order in which a GETJOB first named them */
    struct table pauses;    /* by queue name, a group of the EVENT_PAUSE events */
    struct table services;  /* by service name, an event_list of its kills, exits and ends */
    struct table backlogs;  /* by queue name, a group whose `previous_unfinished` is the last such job */

    /* The names of some of the queues, and one more if there are too many to list. */
    struct bytes listed_queues[LISTED_QUEUES_MAX + 1];
    size_t listed_queue_count;

    struct shared_events shared;

    /* The EVENT_PEER events that change which peers a node knows. */
    struct job_event_group membership_changes;
};

/* Returns an index of the events that remain in the cluster's log, which is valid until the cluster runs. */
const struct job_events *job_events_get(const struct mockd *cluster);

/* Like job_events_get, but the index is valid only for diagnosing the job `id`. This usually saves
 * visiting every other job. Sets *job to NULL if the job is not in the log. */
const struct job_events *job_events_get_for_job(const struct mockd *cluster, struct bytes id,
                                                const struct job_event_group **job);

/* Returns false if the job's first events may have been dropped from the log. */
bool job_events_has_start(const struct job_events *events, const struct job_event_group *job);

/* Returns true if the job is unacked, and was received before any other such job of the same queue. */
bool job_events_is_oldest_unacked(const struct job_events *events, const struct job_event_group *job);

/* Returns the number of other unacked jobs of the same queue on the connection that received `job`, or 0
 * if the log cannot tell. job_events_is_oldest_unacked must be true. */
size_t job_events_count_other_unacked(const struct job_events *events, const struct job_event_group *job);

/* Returns the name of the service to which the client of `event` belongs, or "" if there is none. */
struct bytes job_events_find_service(const struct job_events *events, const struct log_event *event);

/* Returns true if the log proves that no client has ever sent GETJOB for the queue. */
bool job_events_is_never_requested(const struct job_events *events, struct bytes queue);

/* Returns true if `node` executed a GETJOB for the queue after the event `after` and before the event
 * `before`. Both may come from job_events_collect. */
bool job_events_has_executed_getjob(const struct job_events *events, struct bytes queue, const char *node,
                                    const struct log_event *after, const struct log_event *before);

/* Returns true if the jobs that were ahead of `job` on `node` would have filled the COUNT of `getjob`, which
 * must have been intercepted or rejected. */
bool job_events_is_beyond_count(const struct job_events *events, const struct job_event_group *job,
                                const char *node, const struct log_event *getjob);

/* Appends `prefix` and the first queues that a GETJOB has named, or nothing if there are none. */
void job_events_print_requested_queues(const struct job_events *events, const char *prefix,
                                       struct buffer *out);

/* Returns true if `node` did not know `peer` at the event `at`, which may be a copy or the sentinel from
 * job_events_collect. Returns false if it did, or if that cannot be determined because it is down. */
bool job_events_was_peer_unknown(const struct job_events *events, const char *node, const char *peer,
                                 const struct log_event *at);

/* Returns the first event at or after `at_us`, or a pointer past the last event if there is none. */
const struct log_event *job_events_lower_bound(const struct job_events *events, int64_t at_us);

/* Copies the job's events, its shared events and the queue's pauses and last GETJOB into the empty buffer
 * `to`, in log order. Returns the first event, and sets *end to a trailing sentinel with the current time.
 * A pause that is still in effect is included even if it predates the log, and then has the time 0. */
const struct log_event *job_events_collect(const struct job_events *events, const struct job_event_group *job,
                                           struct buffer *to, const struct log_event **end);

#endif
