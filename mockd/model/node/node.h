/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_NODE_NODE_H
#define MOCKD_MODEL_NODE_NODE_H

#include "mockd/base/multimap.h"
#include "mockd/model/node/aof.h"
#include "mockd/model/node/config.h"
#include "mockd/model/node/disk.h"
#include "mockd/model/node/engine.h"
#include "mockd/model/node/job.h"
#include "mockd/model/node/memory.h"
#include "mockd/model/node/peer.h"
#include "mockd/model/sim/log.h"

/* The state of a Disque node. References such as §6.3 and S-31 point to docs/internals/disque.md. */

enum { SENDER_CACHE_SIZE = 8 };

/* Statistics that are cleared by CONFIG RESETSTAT. */
struct node_stats {
    uint64_t connections;
    uint64_t rejected;
    uint64_t commands;
    uint64_t input_bytes;
    uint64_t output_bytes;
};

/* Called when the node exits. `error` is a static string, or NULL after SHUTDOWN. The callback must defer
 * freeing the node, because the current command is still using it. */
typedef void node_exit_fn(void *ctx, const char *error);

/* Called when `job` is about to be freed although its ADDJOB is still blocked, which crashes Disque on the
 * next tick of its client timer (S-30). The callback is responsible for stopping the node then. */
typedef void node_crash_fn(void *ctx, const struct job *job);

/* Called when the process of a real node has died. `report` says how, and is valid during the call. The
 * callback is responsible for stopping the node, as that of node_exit_fn is. */
typedef void node_death_fn(void *ctx, const char *report);

/* Called when the message that is being handled crashes Disque (S-40). The node has been suspended, and the
 * callback must defer freeing it. */
typedef void node_segfault_fn(void *ctx);

/* A single Disque node. It has no sockets: client commands arrive through conn/, and messages from other
 * nodes arrive through the bus. */
struct node {
    /* The caller of node_new sets the following fields. All pointers are borrowed. */
    const struct engine *engine;
    const void *engine_settings; /* what the engine requires, if anything */
    int process_id;              /* PID reported by INFO; 0 is reported as 1 */
    struct clock *clock;
    struct bus *bus;
    struct log *log;
    struct disk *disk;
    const struct config *config_overrides; /* applied after the configuration file, or NULL */
    node_exit_fn *on_exit;                 /* may be NULL */
    node_crash_fn *on_crash;               /* may be NULL */
    node_death_fn *on_death;               /* required by the real engine */
    node_segfault_fn *on_segfault;         /* may be NULL */
    node_event_fn *on_event;
    node_worker_fn *on_worker;       /* may be NULL */
    enum node_event events_end;      /* exclusive upper bound of the events passed to on_event */
    void *ctx;                       /* user data passed to the callbacks */
    uint64_t *command_counts;        /* one counter per command_table entry, or NULL */
    const struct address *announced; /* advertised address of each local node; port is 0 if unset */
    int64_t skew_us;                 /* offset of the node's wall clock from the cluster clock */
    bool no_jitter;
    /* Keeps node IDs distinct across processes. It is 0 if no remote node can join, and also if the user
     * chose a seed, because the same seed must produce the same IDs. */
    uint64_t salt;
    uint64_t job_id_seed; /* see struct mockd_options */

    void *engine_state;       /* owned by the engine */
    const char *name;         /* display name, such as "A" or "B" */
    struct log_word log_name; /* the same */
    uint64_t run;             /* number of times this node was started before */
    struct aof aof;
    int64_t start_at_us;    /* start time, from which ticks are counted */
    struct rng node_id_rng; /* generator for node IDs */
    struct node_id run_id;  /* run ID reported by INFO; changes on every restart */
    struct rng job_id_rng;  /* generator for job IDs */
    struct rng jitter_rng;
    struct rng peer_rng;      /* generator for random peer selection */
    uint64_t gossip_number;   /* number of heartbeats sent with gossip */
    struct rng gossip_rng;    /* generator for PING targets and gossip entries */
    struct rng handshake_rng; /* generator for temporary handshake IDs */
    struct rng hash_rng;      /* generator for the order of scans and of lists of nodes */

    struct peer *self;   /* this node's own entry, always peers[0] */
    struct peer **peers; /* all current and forgotten peers, indexed by peer->index */
    size_t peer_count;
    struct peer **known; /* current peers, sorted by ID */
    size_t known_count;
    struct peer *senders[SENDER_CACHE_SIZE]; /* see peer_find_sender; cleared when `known` changes */
    struct peer **reachable;                 /* peers that are eligible to hold replicas (§7.4) */
    size_t reachable_count;
    bool is_reachable_stale;          /* true if `reachable` needs to be rebuilt */
    int64_t membership_changed_at_us; /* last time a peer joined or was forgotten; 0 if never */
    struct tick heartbeat;
    uint64_t messages_sent;
    uint64_t messages_received;

    struct config config;
    enum memory_level memory_level;
    int64_t memory_bytes; /* simulated memory usage; see memory_adjust_usage */
    int64_t memory_peak_bytes;
    struct rng eviction_rng;

    struct map jobs;
    struct age_list jobs_by_age;
    int64_t last_ctime_ns;
    int64_t time_cached_at_us;         /* node_cached_time_us when the node last deleted a job */
    int64_t time_stale_until_us;       /* see node_cached_time_us */
    struct list_node stranded_waiters; /* list of struct replication_waiter */

    struct map queues;
    struct age_list queues_by_age;
    struct list_node signalled; /* queues that have both new jobs and blocked clients */
    struct timer serve_timer;   /* see node_finish_message */
    /* No queued job expires before this time. Only the automatic clock reads or raises it. */
    uint32_t min_queued_etime_s;

    struct tick client_tick;          /* fires `hz` times per second (§9.1); see command/client_timer.h */
    struct list_node client_rotation; /* list of struct client; the last one is the next to be visited */
    size_t rotation_size;             /* number of clients in that list */
    int64_t rotated_at_us;            /* the rotation includes the ticks up to this time */
    size_t client_visits;             /* number of visits since clients_quiet_until_ms was recomputed */
    int64_t clients_quiet_until_ms;   /* up to this node time, no client needs a visit */
    size_t connected_count;           /* number of connected clients */
    struct age_list clients;          /* list of struct client; see command/client.h */
    struct multimap client_labels;    /* the sessions that have a label; see conn/session.c */
    uint64_t client_count;            /* total number of client connections since startup */
    bool is_refusing;                 /* true if the node refuses new connections */
    bool is_ignoring;                 /* true if refused connections time out instead of failing */
    size_t monitor_count;             /* number of clients in MONITOR mode */
    struct timer_group group;         /* all of the node's timers; paused while the node is suspended */
    struct inbox inbox;               /* input that arrived while the node was suspended */
    struct timer inbox_timer;         /* drains the inbox after the node resumes */
    int64_t stopped_at_s;             /* wall-clock time at which the node was last suspended */
    bool is_frozen;                   /* true if suspended by SIGSTOP rather than by DEBUG SLEEP */
    struct timer sleep_timer;         /* fires when DEBUG SLEEP ends */
    int64_t wake_at_us;               /* end of the current or last DEBUG SLEEP; 0 if the node never slept */
    struct node_stats stats;
};

/* Creates a node with no peers from a copy of `settings`. `bus_index` determines the node's address on the
 * bus. `run` is the number of previous starts, which gives each run different random numbers. */
struct node *node_new(const struct node *settings, int bus_index, uint64_t seed, uint64_t run);

/* Returns the ID that node_new gives a node in its first run. */
struct node_id node_get_first_id(uint64_t seed, int bus_index, uint64_t salt);

/* Loads the configuration, nodes.conf and jobs, and starts the node. Returns an error message or NULL. */
const char *node_load(struct node *node);

/* Suspends the node, simulating SIGSTOP. */
void node_stop(struct node *node);

/* Resumes a node that was suspended by node_stop. Like Disque's event loop, the node runs its overdue timers
 * before it reads pending input (§9.1). */
void node_resume(struct node *node);

/* Returns the wall-clock time that the node compares with a job's etime. Just after a thaw, it is still the
 * time of the freeze (§6.5). */
int64_t node_expiry_time_s(const struct node *node);

/* Makes the node exit after the current command or message. See node_exit_fn. */
void node_exit(struct node *node, const char *error);

/* Makes the node crash after the current message. See node_segfault_fn. */
void node_segfault(struct node *node);

/* Returns the cluster time from which the node counts DELAY and RETRY. Disque refreshes this time every
 * millisecond, but only every 100 ms while it has no jobs, and notices the first one at that tick (§9.1). */
int64_t node_cached_time_us(const struct node *node);

/* Returns the same instant on the node's wall clock. */
static inline int64_t node_cached_time_ms(const struct node *node)
{
    return (node_cached_time_us(node) + node->skew_us) / 1000;
}

/* Frees the node, its jobs and its queues. Close all clients first. Does nothing if `node` is NULL. */
void node_free(struct node *node);

/* Returns the node's wall-clock time, including any clock skew injected by a test. */
static inline int64_t node_now_us(const struct node *node)
{
    return clock_now_us(node->clock) + node->skew_us;
}

static inline int64_t node_now_ms(const struct node *node)
{
    return node_now_us(node) / 1000;
}

static inline int64_t node_now_s(const struct node *node)
{
    return node_now_ms(node) / 1000;
}

/* Converts a node's wall-clock time to cluster time. Returns CLOCK_NEVER if the result could overflow. */
static inline int64_t node_clock_us(const struct node *node, int64_t at_ms)
{
    return at_ms < CLOCK_NEVER / 2000 ? at_ms * 1000 - node->skew_us : CLOCK_NEVER;
}

/* Sets the offset of the node's wall clock from the cluster clock and reschedules the node's timers. */
void node_skew_clock(struct node *node, int64_t skew_us);

static inline int64_t node_timeout_ms(const struct node *node)
{
    return config_get_number(&node->config, CONFIG_CLUSTER_NODE_TIMEOUT);
}

static inline int64_t node_cron_period_us(const struct node *node)
{
    return 1000 / config_get_number(&node->config, CONFIG_HZ) * 1000;
}

/* Returns the time of the first future tick at or after `at_us`, given the tick interval (§9.1). */
static inline int64_t node_next_tick_time_us(const struct node *node, int64_t period_us, int64_t at_us)
{
    int64_t earliest_us = clock_now_us(node->clock) + 1;
    int64_t since_us = (at_us > earliest_us ? at_us : earliest_us) - node->start_at_us;

    return node->start_at_us + (since_us + period_us - 1) / period_us * period_us;
}

/* Delivers newly queued jobs to blocked clients and flushes the append-only file. Must be called after every
 * job timer and client timer. During a thaw it only flushes, because Disque delivers the jobs after
 * all overdue timers, after a command or after a whole pass over its connections (§9.1). */
void node_serve_and_flush(struct node *node);

/* Returns false if node_serve_and_flush would do nothing. */
bool node_has_postponed_work(const struct node *node);

/* Like node_serve_and_flush, after a message. Disque reads all that have arrived on a link before it serves
 * a client, so a job is not delivered if its acknowledgment arrives together with it (§9.1). */
void node_finish_message(struct node *node, const struct bus_message *message);

/* Returns the node that owns the job. Using the timer group avoids storing a node pointer in every job. */
static inline struct node *job_node(const struct job *job)
{
    return container_of(job->timer.group, struct node, group);
}

static inline bool node_reports_event(const struct node *node, enum node_event event)
{
    return event < node->events_end;
}

/* These functions pass an event to the node's on_event callback, unless that event type is disabled. */
static inline void node_event(const struct node *node, enum node_event event, const struct job_id *id)
{
    if (node_reports_event(node, event))
        node->on_event(node->ctx, event, id, NULL);
}

static inline void job_emit_event(struct job *job, enum node_event event)
{
    const struct node *node = job_node(job);

    if (node_reports_event(node, event))
        node->on_event(node->ctx, event, &job->id, job);
}

/* Implements DEBUG FLUSHALL: deletes all jobs and queues, and replies to blocked clients (§2.4). */
void node_flush(struct node *node);

#endif
