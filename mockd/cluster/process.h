/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_CLUSTER_PROCESS_H
#define MOCKD_CLUSTER_PROCESS_H

/* Starts, ends and restarts a node. A struct process remains when its node crashes or stops, and keeps what a
 * restart needs: the disk, and how far its clock is off. */

#include "mockd/mockd.h"
#include "mockd/node/disk.h"
#include "mockd/node/peer.h"

struct process {
    struct mockd *cluster;
    int index;
    struct node *node; /* NULL while the node is down */
    const char *error; /* why the node could not start or go on, else NULL */
    struct disk *disk; /* own_disk, or one that the creator of the cluster owns */
    struct disk own_disk;
    struct node_id id;        /* the ID of the node; see process_id */
    int64_t skew_us;          /* how far the node's clock is ahead; kept while the node is down */
    uint64_t runs;            /* how often the node was started */
    uint64_t *received;       /* how often each command was received, for the step `expect` */
    int64_t last_fault_at_us; /* when the node was last down, frozen or skewed; 0: never */
    bool has_ended;           /* the node has ended by SHUTDOWN or the like, and will not be restarted */
    struct timer ends;        /* ends the node after a command such as SHUTDOWN */
};

/* Creates the process and starts its node. The disk is borrowed; NULL: files are in memory. */
void process_init(struct process *process, struct mockd *cluster, int index, struct disk *disk);

/* Frees the node and the files in memory. The node's clients must be gone. */
void process_fini(struct process *process);

/* Starts the node, which must be down, with what its disk holds. Returns NULL, or why the node cannot start:
 * then it stays down. */
const char *process_start(struct process *process);

/* Ends the node, which must be up: by a crash, or by an orderly shutdown. Loses the jobs that are not in its
 * append-only file. */
void process_end(struct process *process, bool is_crash);

/* Freezes the node, which must be up, as SIGSTOP does; or lets it continue. */
void process_set_frozen(struct process *process, bool is_frozen);

/* Makes the node, which must be up, refuse new connections; or accept them again. */
void process_set_refusing(struct process *process, bool is_refusing);

/* Sets the wall clock of the node, which must be up, ahead of the cluster's. */
void process_skew(struct process *process, int64_t skew_us);

/* Connects a client in memory. NULL if the node is down or refuses. */
struct mockd_conn *process_connect(struct process *process, const char *name);

/* The ID of the node, up or down. The pointer is valid as long as the process. */
const struct node_id *process_id(struct process *process);

#endif
