/* SPDX-License-Identifier: MIT */
#ifndef DISQ_WORKER_WORKER_CALLS_H
#define DISQ_WORKER_WORKER_CALLS_H

/* What a worker holds, and the calls that it makes for that: GETJOB fetches jobs, WORKING postpones their
 * delivery to others, and ACKJOB, NACK or ADDJOB ends them. Calls that start in the same step share one
 * write: the acknowledgements of one batch and the request for the next. */

#include "client/state/client.h"

#include <stdatomic.h>

enum { DISQ_FINISHED_IDS = 8192 };

enum held_state {
    HELD_FREE,    /* this slot holds no job */
    HELD_FETCHED, /* not handled yet */
    HELD_PENDING, /* DISQ_JOB_PENDING: the user will call disq_worker_done */
    HELD_TO_ADD,  /* to be added to dead_queue, and then acknowledged */
    HELD_TO_ACK,
    HELD_TO_NACK,
    HELD_STATE_COUNT,
};

/* A job that the worker holds. Calls are known by their serial numbers; 0: none is under way. */
struct held {
    enum held_state state;
    struct disq_job *job;
    uint64_t call;           /* adds, acknowledges or puts back the job, as its state says */
    uint64_t beat;           /* the serial number of its WORKING that is under way, or 0 */
    int64_t heartbeat_at_us; /* when to send WORKING. DISQ_NEVER: not any more */
    int64_t nack_at_us;      /* when to put back a pending job, set by disq_worker_retry. 0: never */
    bool has_retry;          /* it has a retry time: if it is left, it comes again */

    struct disq_heap by_state; /* in worker->in_state, ->sent or ->retrying */
    struct disq_heap by_time;  /* in worker->timers or ->untimed while HELD_FETCHED or HELD_PENDING */
    struct held *next_in_bucket;
};

struct disq_worker {
    struct disq *client;
    struct disq_worker_options options;
    struct disq_arena memory; /* has the names of queues, and the arrays `queues` and `ids` */
    struct disq_bytes *queues;
    size_t queue_count;
    struct disq_bytes *dead_queue;

    struct held *held;
    size_t held_size;  /* slots: twice options.in_flight, since new jobs are fetched while old ones are
                          acknowledged */
    size_t held_count; /* slots that are not free */
    size_t held_end;   /* slots from here on have never been used */

    /* Indexes of `held`, so that no step scans it. disq_held_set_state maintains the heaps, in which equal
     * keys are in slot order. */
    struct disq_heap *in_state[HELD_STATE_COUNT]; /* slots that are in neither of the next two heaps */
    struct disq_heap *sent;                       /* jobs with a `call`, oldest call first */
    struct disq_heap *retrying; /* pending jobs with a nack_at_us: those with has_retry first, latest first */
    struct disq_heap *timers;   /* by the time of the next WORKING or NACK */
    struct disq_heap *untimed;  /* jobs with neither scheduled */
    struct held **buckets;      /* hash table by job pointer, with held_size buckets */

    /* IDs of the last jobs that were done or moved to dead_queue. Each has one place, by a hash. */
    char (*finished)[DISQ_ID_SIZE];
    bool acks_again; /* one of them came again, and is to be acknowledged */

    size_t sent_count; /* held jobs with a call under way, other than WORKING */
    const char **ids;  /* room for the arguments of one call */

    size_t call_count;      /* how many calls are under way */
    uint64_t fetch;         /* serial number of the GETJOB under way, or 0 */
    int64_t fetch_at_us;    /* the earliest time for the next GETJOB */
    unsigned failures;      /* how many calls have failed in a row */
    int64_t pause_until_us; /* no new calls before, because of failures */
    int rc;                 /* why the worker ended, or 0 */
    atomic_bool is_stopping;
    struct disq_worker_counts counts;
};

/* Fetches the results of the calls that are done. */
void disq_worker_finish_calls(struct disq_worker *worker);

/* Starts all calls that are due, or only WORKING. Jobs whose pause is over are then to be put back. */
void disq_worker_start_calls(struct disq_worker *worker);
void disq_worker_start_heartbeats(struct disq_worker *worker);

/* The next job to handle, or NULL. */
struct held *disq_worker_next(struct disq_worker *worker);

/* The job is done: remembers its ID, and acknowledges the job. If it comes again, disq_worker_is_finished is
 * true. */
void disq_worker_finish_job(struct disq_worker *worker, struct held *held);
bool disq_worker_is_finished(const struct disq_worker *worker, const struct disq_job *job);

/* True if the job is not to be handled but moved to dead_queue. */
bool disq_worker_is_dead(const struct disq_worker *worker, const struct disq_job *job);

/* Sets the state and updates the worker's heaps. Also call it after changing another field of `held`. */
void disq_held_set_state(struct disq_worker *worker, struct held *held, enum held_state state);

/* Returns the hash table's pointer to the slot of this job. That pointer is NULL if the job is not held. */
struct held **disq_held_find(struct disq_worker *worker, const struct disq_job *job);

void disq_held_free(struct disq_worker *worker, struct held *held);

/* True if the call for some job's outcome has not been started. */
bool disq_worker_has_unsent(const struct disq_worker *worker);

/* True if the worker has room for a job, and asks for none yet. */
bool disq_worker_can_fetch(const struct disq_worker *worker);

#endif
