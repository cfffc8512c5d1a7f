/* SPDX-License-Identifier: MIT */
#ifndef DISQ_STATE_CLIENT_H
#define DISQ_STATE_CLIENT_H

/* The client handle, struct disq. The library's files are listed below from the lowest layer to the highest.
 * Each file calls only the files listed before it, which tests/system/test_layers.c enforces.
 *
 * base/      Building blocks that do not depend on the handle.
 *     heap.c                                  a priority queue
 *     error.c, reply.c, fields.c, writer.c    errors; RESP decoding and encoding
 *     env.c, options.c                        sockets and clock (the only system calls); client options
 *     conn.c, counter.c                       a single connection; the origin counter
 * state/     Data that the handle owns.
 *     job.c, call.c, pool.c, origins.c        jobs, calls, known nodes and job origins
 *     invariants.c                            consistency checks
 * dispatch/  Sending requests and processing replies.
 *     request.c, routes.c                     request completion and retry; routing by job ID
 *     conn_manager.c, discovery.c             connection management; home node discovery
 *     isolation.c, send.c                     detection of a partitioned node; sending a request
 *     scheduler.c                             disq_process, disq_wait and disq_cancel
 * commands/  The Disque commands.
 *     command.c, job_commands.c, queue_commands.c, node_commands.c
 *     results.c, scan.c                       blocking wrappers and scan iterators
 * worker/    The job-processing loop.
 *     worker_calls.c, worker.c
 * Finally, disq.c creates and frees the handle. */

#include "client/base/error.h"
#include "client/base/heap.h"
#include "client/base/options.h"
#include "client/base/reply.h"
#include "client/base/writer.h"

/* How much longer than the server's own timeout we wait for a reply. Also the limit for dialling a particular
 * node when another node would do. */
#define DISQ_GRACE_US INT64_C(1500000)

/* The search for a home node. All zeros if there was none yet. */
struct disq_discovery {
    bool is_on;
    int64_t deadline_us;
    int64_t pause_until_us; /* 0: no pause */
    uint64_t round;         /* counts the rounds of all searches; in each, every node is tried once */
    unsigned rounds;        /* how many rounds this search had */
    uint64_t choice;        /* a random number for each round */
    unsigned tried;         /* how many nodes were tried in this round */
    struct disq_node *node; /* the node that is being dialled, or NULL */

    int failure;        /* the error if no node is found */
    uint64_t failed_in; /* serial number of the newest call when a search last failed */

    const struct disq_node *from; /* the previous home node, or NULL */
    int reason;                   /* why it was left: an error */
};

/* The node that may be cut off from the others: see isolation.h. */
struct disq_suspicion {
    struct disq_node *node; /* NULL: none */
    int64_t until_us;       /* when to stop asking other nodes about it. 0: none was asked yet */
    int64_t job_at_us;      /* when GETJOB last returned a job, or a node was last suspected. 0: never */
};

/* Which nodes created our jobs, and which delivered them. The node that creates most of them becomes the
 * reading node. A job is acknowledged to the node that delivered it. */
enum { DISQ_DELIVERIES = 1024 };

struct disq_delivery {
    uint64_t key; /* a hash of the job's ID */
    struct disq_node *by;
};

struct disq_origins {
    struct disq_counter *counter; /* NULL: the client does not count */
    int64_t may_move_at_us;       /* before that, the last move is too recent */
    struct disq_node *target;     /* the next reading node, once it is connected. NULL: no change */

    /* Which node delivered which job, by a hash of the job's ID. A new job replaces an old one with the same
     * hash. A job that is missing here is acknowledged to the reading node, which delivered most of them. */
    struct disq_delivery deliveries[DISQ_DELIVERIES];
};

struct disq {
    bool is_invalid; /* its options are, so all calls fail: connect_error says why */
    struct disq_settings settings;
    struct disq_writer auth;    /* the AUTH command; empty without a password */
    struct disq_writer setname; /* the CLIENT SETNAME command; empty without a name */
    int64_t now_us;             /* read when the user calls the library, and not again until the next time */

    struct disq_node *nodes; /* oldest first */
    bool knows_nodes;        /* a reply to HELLO has come */
    struct disq_conn *conns; /* newest first */
    size_t conn_count;
    struct disq_ready *ready; /* room for all connections */
    size_t ready_size;        /* how many bytes `ready` has */

    struct disq_node *home;         /* NULL: none yet, or it was lost */
    struct disq_node *reading_node; /* NULL: the home node */
    struct disq_discovery discovery;
    struct disq_suspicion suspicion;
    struct disq_origins origins;
    struct disq_job *spare_jobs; /* jobs that were freed, to be used again */

    struct disq_call *calls; /* the calls that are under way, oldest first */
    struct disq_call *calls_last;
    struct disq_call *oldest_active; /* the first of `calls` that is not done, or NULL */
    size_t call_count;               /* length of `calls` */
    struct disq_call *finished;      /* the call that finished last, with its results. Or NULL */
    struct disq_call *spare_calls;
    struct disq_request *spare_requests;
    uint64_t call_serial; /* the serial number of the newest call */
    bool is_closing;      /* in disq_free: no calls can be started */
    bool is_in_loop;      /* of the program: names are resolved on threads */
    bool *is_freed;       /* set by disq_free for disq_dispatch, which is running. Or NULL */

    /* Unsent requests, in the order of their calls: see scheduler.h. */
    struct disq_heap *runnable;
    struct disq_heap *blocked_on_home;
    struct disq_heap *blocked_on_reading_node;
    bool has_blocked; /* one of these two heaps, or that of a node, may be nonempty */

    char connect_error[DISQ_ERROR_TEXT_SIZE]; /* the last error while connecting */
    char refusal[DISQ_ERROR_TEXT_SIZE];       /* why the last call could not be started; "" if it could */
};

/* For disq_explain: why a call cannot be started. `client` may be NULL. */
static inline char *disq_refusal(struct disq *client)
{
    return client != NULL ? client->refusal : NULL;
}

static inline const struct disq_env *disq_env_of(const struct disq *client)
{
    return &client->settings.env;
}

static inline bool disq_has_password(const struct disq *client)
{
    return client->auth.end > 0;
}

/* Sets client->now_us. */
static inline void disq_read_clock(struct disq *client)
{
    client->now_us = client->settings.env.now_us(client->settings.env.ctx);
}

/* The time `ms` from now; DISQ_NEVER if that is negative. */
static inline int64_t disq_after_ms(const struct disq *client, int64_t ms)
{
    return ms >= 0 ? client->now_us + ms * 1000 : DISQ_NEVER;
}

/* Calls options.on_event for all kinds but DISQ_EVENT_DONE. `from` and `to` are NULL if the kind has none. */
static inline void disq_emit_event(const struct disq *client, enum disq_event_kind kind, const char *from,
                                   const char *to, int error)
{
    const struct disq_options *options = &client->settings.options;
    const struct disq_event event = {
        .kind = kind, .from = from, .to = to, .error = error, .now_us = client->now_us};

    if (options->on_event != NULL)
        options->on_event(options->event_ctx, &event);
}

#endif
