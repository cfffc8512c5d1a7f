/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_CLUSTER_DELIVERY_CHECK_H
#define MOCKD_CLUSTER_DELIVERY_CHECK_H

#include "mockd/base/list.h"
#include "mockd/base/map.h"
#include "mockd/node/event.h"
#include "mockd/node/job_id.h"

/* The step `check delivery`: finds jobs that were lost, and jobs that were delivered too often. All nodes of
 * the cluster report what happens to each job. A job is tracked as long as a copy of it could be delivered.
 *
 * This is not read from the event log, as history.h is: a cluster without a log is checked too, and the log
 * drops its oldest events, while a job can be lost that was added long ago. */

/* What it can find: the word of the step, and how often it is accepted by default. The first four break a
 * promise of Disque. Each delivery, and each job that is not delivered, is counted for the first finding that
 * is true of it. */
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

/* All words, with a space before each. */
#define DELIVERY_WORD(finding, word, max) " " word
#define DELIVERY_WORDS                    DELIVERY_FINDINGS(DELIVERY_WORD)

struct delivery_report {
    uint64_t added; /* how many jobs had an ADDJOB that replied with an ID */
    uint64_t maybe; /* how many jobs had an ADDJOB that did not reply with an ID, although copies may exist */
    uint64_t delivered; /* how many jobs were delivered at least once */
    uint64_t found[DELIVERY_FINDING_COUNT];
    struct job_id first[DELIVERY_FINDING_COUNT]; /* valid if found[…] is not 0 */
};

/* Returns true if the cluster has had no fault since this time. */
typedef bool delivery_no_fault_fn(void *ctx, int64_t since_us);

/* Returns true if any node has this job. */
typedef bool delivery_held_fn(void *ctx, const struct job_id *id);

/* What has happened to one job. */
struct tracked_job {
    struct job_id id;
    struct buffer queue; /* its name, and the body of the job, if a client has added it */
    struct buffer body;
    bool is_added; /* an ADDJOB has added it, or it was loaded from a file */
    bool has_reply;
    bool is_at_most_once;
    bool is_imported;
    bool done;          /* acknowledged, deleted or expired */
    bool is_deleted;    /* it was over by a DELJOB, not by an acknowledgement */
    bool is_expired;    /* its time to live was over before a client had got it */
    bool was_forgotten; /* a node has forgotten it; a restart does not undo that */
    bool is_finished;   /* no copy could be delivered any more at the last review */
    unsigned repl;      /* if this many nodes have forgotten the job, its loss is no defect */
    unsigned forgotten; /* how many nodes have forgotten the job */
    uint64_t deliveries;
    uint64_t nacks;
    int node;            /* the node that queued or delivered the job last */
    int64_t added_at_us; /* 0: not added in this run */
    int64_t acked_at_us; /* when the first ACKJOB came; 0: there was none */
    int64_t ends_at_us;  /* when its time to live is over */
    struct map_link by_id;
    struct list_node in_list;
};

struct delivery_check {
    struct map by_id;
    struct list_node jobs; /* oldest first */
    size_t count;
    struct map dropped_by_queue; /* for each queue, one finished job that was dropped */
    struct list_node dropped;    /* the same jobs */
    size_t review_at;            /* the next review is due when `count` reaches this */
    int64_t now_us;
    int64_t link_delay_us;
    delivery_no_fault_fn *had_no_fault;
    delivery_held_fn *is_held;
    void *ctx;
    struct delivery_report so_far; /* what was found so far, but for jobs that no client has got yet */
};

/* link_delay_us is how long a message takes from node to node: another node can still deliver a job for so
 * long after its ACKJOB. */
struct delivery_check *delivery_check_new(int64_t link_delay_us, delivery_no_fault_fn *had_no_fault,
                                          delivery_held_fn *is_held, void *ctx);

/* Accepts NULL. */
void delivery_check_free(struct delivery_check *check);

/* The findings so far. */
void delivery_check_report(struct delivery_check *check, int64_t now_us, struct delivery_report *report);

/* Takes an event of a node; see node_event_fn. The check ignores those that it does not need. */
void delivery_check_take(struct delivery_check *check, int64_t now_us, int node, enum node_event event,
                         const struct job_id *id);

#endif
