/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_CLUSTER_CLUSTER_H
#define MOCKD_HARNESS_CLUSTER_CLUSTER_H

#include "mockd/harness/cluster/process.h"
#include "mockd/harness/conn/services.h"
#include "mockd/model/sim/activity.h"
#include "mockd/model/sim/log.h"
#include "mockd/real/engine/engine.h"

struct auto_clock;
struct bus;
struct bus_transport;
struct client_faults;
struct ledger;
struct link_faults;
struct loop;
struct node;
struct recording;

enum { CLUSTER_NODES_MAX = 1000, CLUSTER_DEFAULT_SEED = 1 };

/* Called when a node starts or stops accepting client connections. */
typedef void cluster_accepting_fn(void *ctx, int node, bool is_accepting);

/* A simulated cluster. Its fields are internal and not part of the public API. */
struct mockd {
    struct mockd_options options;          /* options with defaults applied; `config` is NULL after startup */
    const struct config *config_overrides; /* applied after each node's configuration file, or NULL */
    int pid;                               /* PID reported by INFO; 0 is reported as 1 */
    uint64_t salt;                         /* node ID salt; see struct node */
    char host[HOST_SIZE];                  /* host advertised to clients and other nodes */
    struct real_settings real;             /* its host is NULL unless the nodes run real Disque */
    struct clock *clock;
    struct bus *bus;
    struct log log;
    struct buffer event_lines; /* storage for the text returned by mockd_events_for_page */
    uint64_t instants;         /* number of time steps simulated so far (debug builds only) */
    struct loop *loop;
    bool is_loop_borrowed;
    struct activity_list activities; /* faults and background clients */
    struct link_faults *link_faults;
    struct client_faults *client_faults;
    struct services services;
    struct list_node background_clients;    /* clients started by steps/background.c, oldest first */
    struct list_node producers;             /* those of them that add jobs */
    struct list_node counted_consumers;     /* those of them that fetch a limited number of jobs */
    struct list_node unconfirmed_producers; /* oldest first */
    struct auto_clock *auto_clock;          /* NULL unless the cluster is served with MOCKD_CLOCK_AUTO */
    struct ledger *ledger;                  /* NULL in a plain server, unless `why` or auto_clock needs it */
    struct recording *recording;            /* NULL in a plain server */
    struct list_node deferred_steps;        /* pending steps scheduled with `after` */
    struct multimap undo_steps;             /* those of them that undo a fault, by node or fault name */
    struct multimap deferred_steps_by_kind; /* all of them, by the name of their kind */
    int64_t deferred_step_ran_at_us;        /* when such a step last ran, or 0 */
    struct buffer failed_step;              /* text of the first deferred step that failed, or empty */
    struct buffer failed_step_reason;
    uint64_t failed_after_number; /* its after_number and fault_number; see struct deferred_step */
    uint64_t failed_fault_number;
    uint64_t after_count;       /* number of `after` steps that have run */
    int socket_pair_error;      /* see mockd_socket_pair_error */
    struct buffer crash_error;  /* see mockd_crash_error; empty if there is none */
    int64_t waited_until_us;    /* latest time that a `wait` step has reached, or 0 */
    uint64_t chaos_count;       /* number of `chaos` steps that have started */
    int64_t chaos_ends_at_us;   /* latest time at which one of them ends, or 0 */
    bool has_chaos_lacked_jobs; /* true until `settle` if the latest one ended before the first job */
    bool has_worker_found_no_job;
    bool has_chaos_met_idle_worker; /* true if a `chaos` step ended with no job, but a worker had asked */
    int64_t (*diagnosis_clock_us)(void); /* see mockd_set_diagnosis_deadline; NULL if there is no deadline */
    int64_t diagnosis_deadline_us;
    cluster_accepting_fn *on_accepting; /* may be NULL */
    void *accepting_ctx;
    struct process *processes;
    int process_count;
    /* Advertised addresses (port 0 if unset). They survive resets, so there is one for each node of the
     * largest cluster so far. */
    struct address *announced;
    size_t announced_count;

    bool replays_recording; /* true while scn replays a recording */
};

/* Extends mockd_options with settings for sockets, real time and files. Zero selects each field's default. */
struct cluster_options {
    struct mockd_options options;
    struct real_time time;                              /* zero-initialized for virtual time */
    const char *host;                                   /* advertised host, or NULL for 127.0.0.1 */
    bool (*is_local_host)(void *ctx, const char *host); /* returns true if `host` refers to this cluster */
    void *local_host_ctx;
    const int *ports;                      /* port of each node, or NULL for base_port + index */
    int pid;                               /* PID reported by INFO; 0 is reported as 1 */
    uint64_t salt;                         /* node ID salt; see struct node */
    const struct config *config_overrides; /* applied after each node's configuration file, or NULL */
    struct disk *disks;                    /* one borrowed disk per node, or NULL to keep files in memory */
    struct loop *loop; /* borrowed loop that serves the cluster, or NULL to use mockd_run_until */
    /* Borrowed transport for messages to nodes in other processes, or NULL if all nodes are local. */
    const struct bus_transport *transport;
    /* True if no step or query can reach the cluster, which then omits the bookkeeping that they need. */
    bool is_plain_server;
    const struct real_host *real_host; /* makes the nodes run real Disque; see real/host/selection.h */
    bool has_web_ui; /* makes the ledger keep a job index; requires that is_plain_server is false */
};

/* Creates a cluster from options that passed mockd_options_check. A node that fails to start remains down,
 * with the reason in process->error. Free the cluster with mockd_free. */
struct mockd *cluster_new(const struct cluster_options *options);

/* Returns true if no link fault, and no node fault that excuses a redelivery, has been in effect at or after
 * `since_us`. */
bool cluster_is_fault_free_since(const struct mockd *cluster, int64_t since_us);

/* Frees the cluster. Called by mockd_free after the event log has been finalized. */
void cluster_free(struct mockd *cluster);

/* Tears down a cluster so that cluster_init can reuse the struct. Announced addresses are preserved. The
 * event log is discarded, so call mockd_end_log first. */
void cluster_fini(struct mockd *cluster);
void cluster_init(struct mockd *cluster, const struct cluster_options *options);

enum { CLUSTER_EVENTS_MAX = 10000 }; /* maximum number of events shown by the web UI */

/* Returns the connection part of a name ("worker" for "A.worker"), or "" if there is none. */
const char *cluster_conn_name(const char *name);

/* A `produce` step that ended with fewer job IDs than it sent ADDJOBs, or with none at all. */
struct unconfirmed_producer {
    uint64_t activity;  /* number of the step's activity */
    uint64_t attempts;  /* ADDJOBs sent */
    uint64_t confirmed; /* job IDs received */
    struct buffer text; /* the step */
    struct buffer queue;
    struct buffer last_error; /* see struct activity */
    struct list_node in_list;
};

/* A step scheduled to run later; see steps/deferred_steps.h. */
struct deferred_step {
    struct mockd *cluster;
    struct mockd_step *step;
    struct timer timer;
    const char *text; /* step text if `check finished` requires the step to run, otherwise NULL */
    bool must_succeed;
    uint64_t after_number;           /* number of the `after` step that scheduled it, or 0 */
    uint64_t fault_number;           /* activity number of the fault that scheduled the step, or 0 */
    struct multimap_link by_subject; /* for an undo step, the entry in the cluster's undo_steps */
    struct multimap_link by_kind;
    struct list_node in_list;
    void (*free)(struct deferred_step *step);
};

static inline bool cluster_is_real(const struct mockd *cluster)
{
    return cluster->real.host != NULL;
}

static inline bool cluster_has_node(const struct mockd *cluster, int index)
{
    return index >= 0 && index < cluster->process_count;
}

/* Returns the next running node after `node` (the first if `node` is NULL), or NULL if there is none. */
struct node *cluster_next_running_node(const struct mockd *cluster, const struct node *node);

#define FOR_EACH_NODE_UP(item, cluster)                                                                      \
    for (struct node *item = cluster_next_running_node(cluster, NULL); item != NULL;                         \
         item = cluster_next_running_node(cluster, item))

#endif
