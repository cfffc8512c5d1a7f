/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_CLUSTER_PROCESS_H
#define MOCKD_HARNESS_CLUSTER_PROCESS_H

/* Starts, stops and restarts a node. A struct process outlives its node and keeps the state that is needed
 * for a restart: the disk and the clock skew. */

#include "mockd/harness.h"
#include "mockd/model/node/disk.h"
#include "mockd/model/node/peer.h"

struct process {
    struct mockd *cluster;
    int index;
    struct node *node; /* NULL while the node is down */
    const char *error; /* reason the node failed to start or exited, or NULL */
    char *post_mortem; /* how the process of a real node has died, with the end of its log; or NULL */
    struct disk *disk; /* points to own_disk or to a disk owned by the cluster's creator */
    struct disk own_disk;
    struct buffer saved_jobs; /* while the node is down, the jobs reported as LEFT_IN_FILE */
    struct node_id id;        /* cached node ID; use process_get_node_id to read it */
    int64_t skew_us;          /* the node's clock skew, preserved across restarts */
    uint64_t runs;            /* number of times the node has been started */
    uint64_t transitions;     /* number of times that a step or S-40 has taken the node down or up */
    uint64_t *command_counts; /* per-command request counts, used by the `expect` step */
    int64_t last_fault_at_us; /* last time the node was down, frozen or skewed; 0 if never */
    bool has_exited;          /* true if the node exited (as on SHUTDOWN) and will not be restarted */
    bool exempts_helper;      /* true if the last `refuse` or `ignore` does not apply to the helper */
    bool is_halted_by_chaos;  /* true if `chaos` ran the last `crash`, `stop` or `freeze` */
    struct timer exit_timer;  /* stops the node after a command such as SHUTDOWN returns */
    struct timer crash_timer; /* stops the node when Disque would crash; see node_crash_fn */
    char **fault_steps;       /* per node action, the step that last injected it or NULL; see node_action.h */

    bool had_postponed_writes; /* true if the node lost confirmed changes when it last went down */

    bool has_segfaulted;
    struct timer segfault_timer; /* stops the node after a message that crashes it; see node_segfault_fn */
    struct timer restart_timer;  /* then restarts it, as a supervisor would */

    struct list_node outage_history; /* oldest first; see outages.h */

    /* The `refuse` step that the control port's `pin-refusal` has named, or NULL. When it starts, the host
     * keeps the node's port closed for the step's duration in real time, even if the refusal ends earlier in
     * the cluster. Only an explicit `accept` reopens the port sooner. */
    char *pinned_refusal;
    int64_t pinned_until_real_us; /* 0 until that step starts */
};

/* Initializes the process and starts its node. `disk` is borrowed; pass NULL to keep files in memory. */
void process_init(struct process *process, struct mockd *cluster, int index, struct disk *disk);

/* Frees the node and its in-memory files. All of the node's clients must already be closed. */
void process_fini(struct process *process);

/* Starts a stopped node from the state on its disk. On failure, sets process->error and leaves it down. */
void process_start(struct process *process);

/* Makes a node that a timer has just restarted reply -LOADING for a while, if it has a file to load. */
void process_begin_loading(struct process *process);

/* Returns true if the append-only file lacks changes that the node has confirmed. */
bool process_has_unwritten_changes(const struct process *process);

/* Restarts the node now if it is waiting for its supervisor. Otherwise, does nothing. */
void process_hasten_restart(struct process *process);

/* Stops a running node, simulating either a crash or a clean shutdown. Jobs that are not in the append-only
 * file are lost. */
void process_stop(struct process *process, bool is_crash);

/* Freezes or thaws a running node, simulating SIGSTOP or SIGCONT. */
void process_set_frozen(struct process *process, bool is_frozen);

/* Makes a running node refuse new connections, or leave them unanswered if `should_ignore` is set. */
void process_stop_accepting(struct process *process, bool should_ignore);
void process_resume_accepting(struct process *process);

/* Lets the helper connect despite the node's current `refuse` or `ignore`, if there is one. */
void process_exempt_helper(struct process *process);

/* Returns true if the node is up and accepts a new connection from the helper or from another client. */
bool process_accepts_client(const struct process *process, bool is_helper);

/* Returns true if the node leaves a new connection unanswered instead of accepting or refusing it. */
bool process_ignores_client(const struct process *process, bool is_helper);

/* Sets the offset of a running node's wall clock from the cluster clock. */
void process_set_clock_skew(struct process *process, int64_t skew_us);

/* Opens an in-memory client connection. Returns NULL if the node is down or is refusing connections. */
struct mockd_conn *process_open_connection(struct process *process, const char *name);

/* Returns the node's ID, even if the node is down. The pointer is valid for the lifetime of the process. */
const struct node_id *process_get_node_id(struct process *process);

#endif
