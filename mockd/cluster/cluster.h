/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_CLUSTER_CLUSTER_H
#define MOCKD_CLUSTER_CLUSTER_H

#include "mockd/cluster/process.h"
#include "mockd/sim/activity.h"
#include "mockd/sim/log.h"

struct auto_clock;
struct bus;
struct bus_transport;
struct client_faults;
struct delivery_check;
struct link_faults;
struct loop;
struct node;
struct recording;

enum { CLUSTER_NODES_MAX = 1000 };

/* Called when a node begins (true) or ceases (false) to accept clients. */
typedef void cluster_accepting_fn(void *ctx, int node, bool is_accepting);

/* A cluster. Its fields are for the layers cluster, steps and server. */
struct mockd {
    struct mockd_options options; /* with defaults filled in; `config` is NULL once the nodes have it */
    const char *config_words;     /* lines that follow the nodes' configuration files; or NULL */
    int pid;                      /* shown by INFO; 0 is shown as 1 */
    uint64_t salt;                /* see struct node */
    char host[HOST_SIZE];         /* shown to clients and other nodes */
    struct clock *clock;
    struct bus *bus;
    struct log log;
    struct buffer event_lines; /* see mockd_events */
    uint64_t instants;         /* how many instants there were so far; only in debug builds */
    struct loop *loop;
    bool is_loop_borrowed;
    struct activity_list activities; /* faults and background clients */
    struct link_faults *link_faults;
    struct client_faults *client_faults;
    struct list_node background_clients; /* the clients of steps/background.c, the oldest first */
    int64_t drained_at_real_us;          /* when `drain` last looked at the jobs; 0: never */
    int64_t drain_next_us;         /* when the first job that `drain` waits for is queued; or CLOCK_NEVER */
    struct auto_clock *auto_clock; /* NULL unless it is served with MOCKD_AUTO */
    struct delivery_check *delivery_check; /* NULL unless options.check_delivery */
    struct recording *recording;           /* NULL unless options.record */
    struct mockd_outcome outcome;    /* the outcome of the last mockd_step, mockd_save or mockd_unfinished */
    struct list_node deferred_steps; /* the steps of `after` that have not run */
    cluster_accepting_fn *on_accepting; /* may be NULL */
    void *accepting_ctx;
    struct process *processes;
    int process_count;
    struct address *announced; /* of CLUSTER_NODES_MAX nodes, as the next cluster at this address may have
                                  more: where clients are told to reach it; port 0: where it listens */
};

/* What mockd_options lacks: a cluster on sockets, in wall time, with files. Zero is the default of each. */
struct cluster_options {
    struct mockd_options options;
    struct real_time time;                        /* all zero: time is virtual */
    const char *host;                             /* shown to clients and other nodes; NULL: 127.0.0.1 */
    bool (*is_here)(void *ctx, const char *host); /* true if `host` is another address of this cluster */
    void *here_ctx;
    const int *ports;         /* the port of each node; NULL: base_port + index */
    int pid;                  /* shown by INFO; 0 is shown as 1 */
    uint64_t salt;            /* see struct node */
    const char *config_words; /* lines that follow the nodes' configuration files; or NULL */
    struct disk *disks;       /* one for each node, borrowed; NULL: files are in memory */
    struct loop *loop;        /* the loop that serves the cluster, borrowed; NULL: mockd_run runs it */
    /* Carries messages to nodes of other processes, borrowed; NULL: there are none. */
    const struct bus_transport *transport;
};

/* Makes a cluster. mockd_options_check must have accepted the options. Free it with mockd_free. If a node
 * cannot start it is down, and process->problem says why. */
struct mockd *cluster_new(const struct cluster_options *options);

/* The end-of-run check behind scn, mockd_free and `check finished`. Returns the text of an unfinished step
 * and sets *reason, or returns NULL if the run may end. */
const char *cluster_unfinished(const struct mockd *cluster, const char **reason);

/* What mockd_free does once the event log has ended. */
void cluster_free(struct mockd *cluster);

/* Ends a cluster, which another one then replaces at the same address. What was announced stays. The event
 * log goes too: mockd_end_log ends it before. */
void cluster_end(struct mockd *cluster);
void cluster_begin(struct mockd *cluster, const struct cluster_options *options);

enum { CLUSTER_EVENTS_MAX = 10000 }; /* how many events the control port and the page show */

/* "worker" of "A.worker", else "". */
const char *cluster_conn_name(const char *name);

/* A step that runs later: what the cluster needs to forget it. */
struct deferred_step {
    struct list_node in_list;
    const char *text; /* the step, if it is one of `after`; or NULL */
    void (*free)(struct deferred_step *later);
};

static inline bool cluster_has_node(const struct mockd *cluster, int index)
{
    return index >= 0 && index < cluster->process_count;
}

/* The first node that is up, or the next one after `node`; NULL: there is none. */
struct node *cluster_next_up(const struct mockd *cluster, const struct node *node);

#define FOR_EACH_NODE_UP(item, cluster)                                                                      \
    for (struct node *item = cluster_next_up(cluster, NULL); item != NULL;                                   \
         item = cluster_next_up(cluster, item))

#endif
