/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_CLUSTER_DELIVERY_CHECK_H
#define MOCKD_CLUSTER_DELIVERY_CHECK_H

#include "mockd/base/list.h"
#include "mockd/base/map.h"
#include "mockd/node/event.h"
#include "mockd/node/job_id.h"

/* Implements the `check guarantees` step, which detects lost jobs and excess deliveries. Every node reports
 * its job events here, and each job is tracked for as long as a replica could still be delivered.
 *
 * Unlike history.h, this module does not use the event log. Logging may be disabled, and the log discards old
 * events that would be needed to detect the loss of an old job. */

/* The categories of findings, each with its keyword in `check guarantees` and the number of occurrences
 * allowed by default. The first four violate Disque's guarantees. Each delivery and each undelivered job is
 * counted in the first category that applies. */
/* clang-format off */
#define DELIVERY_FINDINGS(X) \
    X(LOST,              "lost",              0) \
    X(UNEXPECTED,        "unexpected",        0) \
    X(TWICE,             "at-most-once",      0) \
    X(RESURRECTED,       "resurrected",       0) \
    X(IMPORTED_ACK_LOST, "imported-ack-lost", UINT64_MAX) \
    X(DUPLICATE,         "duplicates",        UINT64_MAX)
/* clang-format on */

enum delivery_finding {
#define FINDING(finding, word, max) DELIVERY_##finding,
    DELIVERY_FINDINGS(FINDING)
#undef FINDING
        DELIVERY_FINDING_COUNT
};

/* DELIVERY_WORDS expands to a string of all finding keywords, each preceded by a space. */
#define DELIVERY_WORD(finding, word, max) " " word
#define DELIVERY_WORDS                    DELIVERY_FINDINGS(DELIVERY_WORD)

struct delivery_report {
    uint64_t added;       /* number of jobs whose ADDJOB returned an ID */
    uint64_t maybe_added; /* number of jobs whose ADDJOB returned no ID but may have created replicas */
    uint64_t delivered;   /* number of jobs delivered at least once */
    uint64_t found[DELIVERY_FINDING_COUNT];
    struct job_id first[DELIVERY_FINDING_COUNT]; /* first job with each finding; valid if found[i] > 0 */
};

/* Returns true if the cluster has been fault-free since `since_us`. */
typedef bool delivery_no_fault_fn(void *ctx, int64_t since_us);

/* Returns true if any node holds a replica of the job. */
typedef bool delivery_held_fn(void *ctx, const struct job_id *id);

struct tracked_job {
    struct job_id id;
    struct buffer queue; /* queue name; `queue` and `body` are empty unless a client added the job */
    struct buffer body;
    bool is_added; /* true if the job was added by ADDJOB or loaded from a file */
    bool has_reply;
    bool is_at_most_once;
    bool is_imported;
    bool done;          /* true if the job was acknowledged, deleted or expired */
    bool is_deleted;    /* true if DELJOB or expiry removed the job before it was acknowledged */
    bool is_expired;    /* true if the job expired before it was delivered */
    bool was_forgotten; /* true if any node lost its replica, even if a restart restored it */
    bool is_finished;   /* true if the last pruning pass found the job no longer deliverable */
    unsigned repl;      /* replication factor; the job may be lost if this many replicas are lost */
    unsigned forgotten; /* number of nodes that lost their replica */
    uint64_t deliveries;
    uint64_t nacks;
    int node;              /* index of the node that last queued or delivered the job */
    int64_t added_at_us;   /* time of the ADDJOB, or 0 if the job was not added in this run */
    int64_t acked_at_us;   /* time of the first ACKJOB, or 0 if there was none */
    int64_t expires_at_us; /* time when the job's TTL expires */
    struct map_link by_id;
    struct list_node in_list;
};

struct delivery_check {
    struct map by_id;
    struct list_node jobs; /* tracked jobs, oldest first */
    size_t count;
    struct map dropped_by_queue; /* one pruned job per queue, keyed by queue name */
    struct list_node dropped;    /* list of the jobs in dropped_by_queue */
    size_t prune_at;             /* value of `count` that triggers the next pruning pass */
    int64_t now_us;
    int64_t link_delay_us;
    delivery_no_fault_fn *had_no_fault;
    delivery_held_fn *is_held;
    void *ctx;
    struct delivery_report totals; /* running totals, excluding findings for undelivered jobs */
};

/* Creates a delivery checker. `link_delay_us` is the latency between nodes. For that long after an ACKJOB,
 * another node may still legitimately deliver the job. */
struct delivery_check *delivery_check_new(int64_t link_delay_us, delivery_no_fault_fn *had_no_fault,
                                          delivery_held_fn *is_held, void *ctx);

/* Frees the checker. Does nothing if `check` is NULL. */
void delivery_check_free(struct delivery_check *check);

void delivery_check_get_report(struct delivery_check *check, int64_t now_us, struct delivery_report *report);

/* Processes a node event (see node_event_fn). Events unrelated to delivery are ignored. */
void delivery_check_on_event(struct delivery_check *check, int64_t now_us, int node, enum node_event event,
                             const struct job_id *id);

#endif
