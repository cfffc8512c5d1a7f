/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_CLUSTER_LEDGER_LEDGER_H
#define MOCKD_HARNESS_CLUSTER_LEDGER_LEDGER_H

/* The job ledger, which is the cluster's only record of what happened to each job. Nodes report events, the
 * ledger turns them into facts, and checks such as `drain` are rules over those facts. The ledger does not
 * use the event log, which may be disabled or truncated.
 *
 * The central fact is the number of copies from which a job can still be delivered. A copy is one of:
 *
 * - a replica on a running node, unless it is acknowledged or is a RETRY 0 replica that will never be queued;
 * - a replica in the append-only file of a node that is down;
 * - a REPLJOB or YOURJOBS message that has been neither handled nor dropped.
 *
 * A job's record is closed once no event can change it: no copy is left, no reply about the job is waiting to
 * be sent, no worker can still complete it with a late ACKJOB, and no restart can reload it from an outdated
 * append-only file. Only closed records are pruned, and the totals are updated whenever a fact changes, so
 * pruning cannot affect a verdict.
 *
 * The bodies of finished jobs, which are those that are not outstanding, have a separate limit in bytes. It
 * applies to open records too, and cannot affect a verdict either, because a record keeps its body's hash.
 *
 * A queue is idle while it has no open record. A program may use a new queue for every job, so a daemon that
 * may run forever discards the queues that have been idle the longest, with their remaining records. Of each,
 * it keeps a tally, which is all that a verdict needs. The number of tallies is limited too, so a check of a
 * particular queue must call ledger_has_full_history. ledger->totals stays complete.
 *
 * Nodes in other processes report nothing. A job that moves to one is therefore lost as far as the ledger can
 * tell, unless its acknowledgment reaches a local replica. */

#include "mockd/base/arena.h"
#include "mockd/base/list.h"
#include "mockd/base/map.h"
#include "mockd/harness/cluster/ledger/resends.h"
#include "mockd/model/node/event.h"
#include "mockd/model/node/job_id.h"

#include <assert.h>

struct hold;
struct job;
struct mockd;
struct node;

enum {
    LEDGER_CLOSED_JOBS_MAX = 4096,  /* default for ledger->closed_jobs_max */
    LEDGER_LOST_JOBS_KEPT = 5,      /* number of closed records of lost jobs that each queue never prunes */
    LEDGER_IDLE_QUEUES_MAX = 10000, /* ledger->idle_queues_max of a daemon that may run forever */
    LEDGER_TALLIES_MAX = 1000000,   /* default for ledger->tallies_max */

    LEDGER_FINISHED_BODIES_SIZE_MAX = 1 << 24, /* default for ledger->finished_bodies_size_max */
};

/* The state of a job in the cluster as a whole, as opposed to the state of one replica. */
enum ledger_state {
    LEDGER_OUTSTANDING, /* not completed, and can still be delivered */
    LEDGER_COMPLETED,   /* processed by a client, or removed by an acknowledgment */
    LEDGER_DELETED,     /* DELJOB removed the last copy */
    LEDGER_NOT_ADDED,   /* disappeared before any client was sent its ID */
    LEDGER_LOST,        /* can no longer be delivered for any other reason */
    LEDGER_STATE_COUNT,
};

/* Where a job first appeared. */
enum ledger_origin {
    ORIGIN_ADDJOB,
    ORIGIN_FILE, /* an append-only file, such as one left by an earlier run */
    ORIGIN_PEER, /* a node in another process */
};

/* Why a node stopped holding a copy. */
enum ledger_removal {
    REMOVAL_HANDED_OFF, /* sent to another node; if that was the last copy, it was lost in transit */
    REMOVAL_ACKNOWLEDGED,
    REMOVAL_DELETED,
    REMOVAL_ABORTED, /* ADDJOB failed during replication */
    REMOVAL_EXPIRED,
    REMOVAL_EVICTED,
    REMOVAL_DISCARDED, /* the node went down or was flushed */
    REMOVAL_FETCHED,   /* GETJOB took a job with RETRY 0 */
};

/* What `check guarantees` counts. The first four violate Disque's guarantees. Each delivery and each lost job
 * is counted in the first category that applies, if any. */
enum ledger_finding {
    FINDING_VANISHED,     /* lost undelivered, although not all promised replicas were destroyed */
    FINDING_UNEXPECTED,   /* delivered, but never added */
    FINDING_AT_MOST_ONCE, /* redelivered despite RETRY 0 */
    FINDING_RESURRECTED,  /* redelivered after ACKJOB in a fault-free cluster */
    FINDING_DUPLICATE,    /* any other redelivery */
    FINDING_COUNT,
};

/* Totals for the whole run, for one queue or for all of them. */
struct ledger_totals {
    uint64_t created;                      /* jobs that an ADDJOB created */
    uint64_t id_returned;                  /* jobs whose ADDJOB reply was sent in full */
    uint64_t reached_client;               /* jobs for which a GETJOB reply was sent in full */
    uint64_t redeliveries;                 /* times that GETJOB fetched a job again */
    uint64_t in_state[LEDGER_STATE_COUNT]; /* includes jobs that did not originate in an ADDJOB */
    uint64_t awaiting_late_ack; /* lost jobs that a worker has received and may still acknowledge */
    uint64_t surplus;           /* added jobs whose ID has not reached a `produce` that resends */
};

/* What remains of an added job once its record has been pruned. */
struct ledger_remnant {
    uint64_t body_hash;
    uint64_t redeliveries_before;
    bool has_reached_client;
};

/* What remains of the discarded queues with one name. */
struct ledger_tally {
    uint64_t name_hash;
    uint64_t added; /* excludes surplus jobs */
    uint64_t lost;
    struct map_link by_hash; /* entry in ledger->tallies */
};

struct ledger_queue {
    struct buffer name;
    uint64_t name_hash;
    bool has_full_history; /* false if an earlier queue with this name may have left no tally */
    struct ledger_totals totals;

    uint64_t unconfirmed_jobs; /* number of jobs with is_unconfirmed set */

    /* A digest is the sum of a hash of each job's body, so it does not depend on the order of the jobs. */
    uint64_t added_digest;   /* digest of the jobs in any state but LEDGER_NOT_ADDED */
    uint64_t reached_digest; /* digest of the jobs that reached a client */

    struct list_node jobs; /* unpruned records, oldest first */
    size_t open_job_count;
    struct ledger_remnant *remnants;
    size_t remnant_count;

    struct list_node lost_jobs; /* unpruned records of lost jobs, in the order in which they were lost */
    unsigned lost_jobs_kept;    /* number of those that are closed but exempt from pruning */

    struct map_link by_name;  /* entry in ledger->queues_by_name */
    struct list_node in_list; /* entry in ledger->queues */
    struct list_node in_idle; /* entry in ledger->idle_queues */
};

struct ledger_job {
    struct job_id id;
    struct map_link by_id; /* entry in ledger->open_jobs until closed; a lookup reads it along with the ID */
    struct ledger_queue *queue;
    enum ledger_state state; /* derived from the facts below */

    enum ledger_origin origin;
    enum ledger_removal removal; /* why a node last stopped holding a copy */
    unsigned copies;
    unsigned copies_in_files;     /* those copies that are in the append-only files of nodes that are down */
    unsigned postponed_deletions; /* removals that a crash would keep out of an append-only file */
    unsigned unsent_replies;      /* ADDJOB and GETJOB replies that have been neither sent nor destroyed */
    unsigned promised_replicas;   /* replicas that ADDJOB's reply vouches for */
    unsigned destroyed_replicas;  /* replicas that were evicted or discarded */
    uint32_t retry_s;             /* RETRY; 0 for at-most-once delivery */
    bool has_addjob_succeeded;    /* true even if the reply was then destroyed */
    bool is_unconfirmed;          /* outstanding and never queued, and its ADDJOB is pending or was aborted */
    bool was_id_returned;
    bool does_producer_resend; /* true if it came from a `produce` step without attempts= */
    bool is_surplus;           /* counted in totals.surplus */
    bool is_id_too_late; /* true if the same ADDJOB ran again while a fault was holding this one's reply */
    bool has_reached_client;
    bool is_acknowledged; /* true if the job was acknowledged and has not been queued or fetched since */
    bool was_ever_acknowledged;
    bool was_replica_acknowledged; /* true if an acknowledgment removed any copy */
    bool was_imported;
    bool is_in_stale_file;      /* true if an append-only file missed the removal of a replica */
    bool was_withdrawn;         /* true if any replica was acknowledged, deleted or expired */
    bool was_deleted_by_client; /* true if FASTACK or DELJOB removed any replica */
    int node;                   /* index of the node that last queued or delivered the job */
    uint64_t deliveries;   /* number of times GETJOB fetched the job, even if a fault destroyed the reply */
    uint64_t replies_sent; /* number of those deliveries whose reply was sent in full */
    uint64_t nacks;
    uint64_t redeliveries_before; /* value of ledger->redeliveries when the job was added */
    struct arrival arrival; /* zero unless the job came from the ADDJOB of a client other than `produce` */
    int64_t added_at_us;
    int64_t delivered_real_us; /* real time of the last delivery, if the cluster is served */
    int64_t changed_at_us;     /* time when `state` last changed, or 0 */
    int64_t acked_at_us;       /* time when a node first accepted an ACKJOB, or 0 */
    int64_t ack_sent_at_us;    /* time of the first ACKJOB or FASTACK; valid if was_ever_acknowledged */
    struct hold *hold;         /* set and cleared by auto_clock/holds.c, which owns it; may be NULL */

    struct list_node in_list;   /* entry in ledger->jobs */
    struct list_node in_queue;  /* entry in queue->jobs */
    struct list_node in_lost;   /* entry in queue->lost_jobs */
    struct list_node in_closed; /* entry in a struct closed_records */
    struct list_node in_bodies; /* entry in ledger->finished_bodies */
    uint64_t body_hash;
    size_t body_size;
    char *body; /* NULL if it was dropped, which is never the case for an outstanding job */
};

/* Records that may be pruned, in the order in which they were closed. */
struct closed_records {
    struct list_node jobs;
    size_t count;
};

/* Other modules may read every field, but may change only the limits, job_index and keeps_remnants. */
struct ledger {
    const struct mockd *cluster;
    struct ledger_totals totals; /* all queues combined */
    uint64_t findings[FINDING_COUNT];
    struct job_id first_finding[FINDING_COUNT]; /* valid if findings[i] > 0 */
    struct resends resends;                     /* duplicates that are not redeliveries */

    uint64_t redeliveries;    /* number of times that a job has reached a client again */
    int64_t last_event_at_us; /* time of the latest event of any job, or 0 */

    struct list_node queues; /* the queues that have had a job and are not discarded, oldest first */
    struct map queues_by_name;
    struct list_node idle_queues; /* in the order in which they became idle */
    size_t idle_queue_count;
    size_t idle_queues_max; /* SIZE_MAX, the default, disables discarding */
    uint64_t discarded_queues;

    struct map tallies;
    struct arena tally_arena;
    size_t tallies_max;
    bool lacks_tallies; /* true if a queue was discarded without one */

    struct list_node jobs; /* all records that have not been pruned, oldest first */
    struct map open_jobs;
    struct ledger_job *latest_job; /* the open record that had the latest event, or NULL */
    struct job_index *job_index;   /* owned by the ledger; NULL unless the cluster has a web UI */

    /* Lost jobs are pruned separately, so that `why` can report them after many others have completed. */
    struct closed_records closed_lost;
    struct closed_records closed_others;
    uint64_t pruned_jobs;   /* number of records that have been pruned */
    size_t closed_jobs_max; /* number of records to keep in each of the two; SIZE_MAX disables pruning */

    /* Remnants let `scn sweep` compare every job of a long test. They are off by default, because their
     * memory is unbounded. */
    bool keeps_remnants;
    bool lacks_remnants; /* true if a record was pruned while keeps_remnants was false */
    struct arena remnant_arena;

    /* Finished jobs that still have their bodies, in the order in which they finished. The oldest bodies are
     * dropped while the total size in bytes exceeds the limit. */
    struct list_node finished_bodies;
    size_t finished_bodies_size;
    size_t finished_bodies_size_max;
};

/* Creates an empty ledger. `cluster` is borrowed. */
struct ledger *ledger_new(const struct mockd *cluster);

/* Frees the ledger. Does nothing if `ledger` is NULL. */
void ledger_free(struct ledger *ledger);

/* Records an event of the node with the given index. See node_event_fn for `id` and `replica`. Returns the
 * `hold` of the job's record, which the event may have closed, or NULL. */
struct hold *ledger_record(struct ledger *ledger, int node, enum node_event event, const struct job_id *id,
                           struct job *replica);

/* Records that `node` is going down and cannot abort the ADDJOBs that it is replicating. Any other replicas
 * of those jobs will be queued after RETRY. */
void ledger_record_orphans(struct ledger *ledger, struct node *node);

/* Returns the job's record, or NULL if it is closed or never existed. An outstanding job's record is open. */
struct ledger_job *ledger_find_open_job(const struct ledger *ledger, const struct job_id *id);

/* Returns the queue, or NULL if it never had a job or was discarded. The pointer is valid until the next
 * event. */
struct ledger_queue *ledger_find_queue(const struct ledger *ledger, struct bytes name);

/* Returns the counts of the queue's jobs that ledger_find_queue omits, which are usually zero. */
struct ledger_tally ledger_get_tally(const struct ledger *ledger, struct bytes queue_name);

/* Returns true if those two functions are certain to account for every job that the queue has ever had. */
bool ledger_has_full_history(const struct ledger *ledger, struct bytes queue_name);

/* Returns the queue of the job, or NULL if `id` is not the ID of a job whose record is open. */
struct ledger_queue *ledger_find_queue_of_job(const struct ledger *ledger, struct bytes id);

/* Returns the hash by which the ledger identifies a body. */
uint64_t ledger_hash(struct bytes bytes);

/* Returns true if ledger->jobs has a record of every job, because none has been pruned. */
bool ledger_has_all_records(const struct ledger *ledger);

/* Returns the number of jobs in any state but LEDGER_NOT_ADDED. */
uint64_t ledger_count_added(const struct ledger_totals *totals);

/* Returns the name that the `jobs` query uses for a state, such as "not-added". */
const char *ledger_state_name(enum ledger_state state);

/* Returns one word for the reason why a lost job's last copy disappeared, such as "expired". */
const char *ledger_get_loss_reason(const struct ledger_job *job);

/* The job's body must not have been dropped. */
static inline struct bytes ledger_job_body(const struct ledger_job *job)
{
    assert(job->body != NULL);
    return (struct bytes){job->body, job->body_size};
}

#endif
