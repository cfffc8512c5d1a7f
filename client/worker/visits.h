/* SPDX-License-Identifier: MIT */
#ifndef DISQ_WORKER_VISITS_H
#define DISQ_WORKER_VISITS_H

/* Decides when a worker fetches from a node other than its reading node. Disque moves jobs only to a node
 * whose queue is empty, and in a quiet queue it looks for them only every 30 s (§10). Jobs on other nodes
 * would therefore starve behind a busy queue, and wait in a quiet one. This module performs no I/O.
 *
 * - Check. Once a second, two other nodes are asked for the state of up to DISQ_CHECKS_MAX queues, both in
 *   rotation. A queue with jobs becomes a "lead". queue_checks.h sends the requests. No visit is possible
 *   until the pending GETJOB ends, so a long one has checks only in its first and last seconds.
 * - Skip. A queue that is paused for output or importing is no lead, and neither is any queue on a node that
 *   was recently unhealthy.
 * - Visit. While there are leads, every other GETJOB goes to one of them, in turn.
 * - Rest. After a failed or slow visit, its node gets no visits for several times as long.
 * - Follow. If a visit returns jobs that its node has created, and the reading node has long delivered none
 *   of its own, the visited node becomes the reading node. Otherwise, the reading node would keep importing
 *   jobs, whose acknowledgments Disque can lose (S-05). A slow download takes the worker back home. */

#include "client/worker/batch_limit.h"

enum { DISQ_NODES_PER_CHECK = 2, DISQ_LEADS_MAX = 64, DISQ_CHECK_INTERVAL_US = 1000000 };

/* A queue that had jobs on another node. */
struct visit_lead {
    uint64_t node_serial;
    size_t queue;             /* index in visits.queues */
    int64_t length;           /* length at the last check, minus the jobs that were fetched since */
    struct batch_limit limit; /* the link to this node may be slower than that to the reading node */
};

struct visits {
    const char *const *queues; /* the worker's input queues (not owned) */
    size_t queue_count;
    bool is_strict_priority; /* true if no job may overtake one from an earlier queue */

    int64_t check_at_us;     /* earliest time for the next check */
    uint64_t checked_serial; /* serial number of the node that was checked last */

    bool is_visiting;        /* true while the pending GETJOB is a visit */
    uint64_t visited_serial; /* the node and queue of the latest visit */
    size_t visited_queue;
    bool has_read;          /* true if the reading node has been asked since that visit */
    size_t read_queue;      /* with strict priority, the queue of its last reply, or queue_count if empty */
    int64_t own_job_at_us;  /* time at which it last delivered a job that it had created */
    int64_t follow_from_us; /* earliest time to follow a node */

    size_t lead_count;
    struct visit_lead leads[DISQ_LEADS_MAX]; /* in the order of their turns */
};

/* Prepares a zero-initialized struct. `queues` must outlive it. */
void disq_visits_init(struct visits *visits, const char *const *queues, size_t queue_count,
                      bool is_strict_priority, int64_t now_us);

/* Returns the time of the next check during a GETJOB with the given start and timeout. */
int64_t disq_visits_get_check_time(const struct visits *visits, int64_t started_at_us, int64_t timeout_us);

/* Starts or extends the time for which each unhealthy node is skipped. */
void disq_visits_note_health(struct disq *client);

/* Stores the next nodes to check in `nodes`, and returns their number. */
size_t disq_visits_choose_nodes(struct visits *visits, const struct disq *client,
                                struct disq_node *nodes[DISQ_NODES_PER_CHECK]);

/* Records the state of a queue on `node`. */
void disq_visits_on_check_result(struct visits *visits, const struct disq_node *node, size_t queue,
                                 const struct disq_qstat_result *qstat);

/* Removes the leads on nodes that are disconnected or skipped. This must precede disq_visits_find_lead. */
void disq_visits_remove_unusable_leads(struct visits *visits, const struct disq *client);

/* Returns the lead to visit next, or NULL if there is none. It is valid until `visits` changes. */
const struct visit_lead *disq_visits_find_lead(const struct visits *visits, const struct disq *client);

/* Returns true if the next GETJOB should go to `lead` instead of the reading node. */
bool disq_visits_is_turn(const struct visits *visits, const struct visit_lead *lead);

/* Record the start of a visit, and its result once the call has been finished. */
void disq_visits_begin(struct visits *visits, const struct visit_lead *lead);
void disq_visits_end(struct visits *visits, const struct disq_call *getjob, int64_t requested,
                     int64_t received);

/* Records the result of a finished GETJOB that was not a visit. */
void disq_visits_on_read_result(struct visits *visits, const struct disq_call *getjob);

#endif
