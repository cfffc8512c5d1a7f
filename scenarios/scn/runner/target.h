/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_TARGET_H
#define SCN_RUNNER_TARGET_H

/* The cluster that a scenario runs on: simulated in this process, or real and reached over TCP. */

#include "client/disq.h"
#include "mockd/mockd.h"
#include "scenarios/scn/runner/text.h"

#include <signal.h>

struct target_node {
    char id[41];
    char address[DISQ_ADDRESS_SIZE]; /* "host:port", for env.connect */
};

struct target {
    struct disq_env env; /* connects to the nodes, and has the cluster's clock */
    struct target_node *nodes;
    int node_count;
    int64_t probe_us;         /* after this time without a byte, a command counts as blocked */
    int64_t reply_timeout_us; /* the longest wait for a reply */
    bool confuses_resets;     /* CONN_RESET and CONN_CLOSED cannot be told apart */
    struct mockd *mock;       /* the simulated cluster, or NULL */
    /* True if a signal has come that ends scn once the target is freed; NULL: signals end it at once. */
    bool (*is_interrupted)(const struct target *target);
    void *impl; /* the lab of `mock`, or the real cluster */
    void (*free)(struct target *target);
};

/* Creates a simulated cluster. Its connections are in memory, or pairs of sockets. Returns NULL and an error
 * if the options are invalid. */
struct target *target_mock_new(const struct mockd_options *options, bool is_on_sockets, struct buffer *error);

/* Finds out whether scenarios can run on the real cluster at "host:port,host:port…": these must be all of its
 * nodes, and it must not hold jobs or paused queues. With deletes_jobs, deletes the jobs. Returns how many
 * jobs that were, or -1 and an error. */
int64_t target_real_prepare(const char *addresses, bool deletes_jobs, struct buffer *error);

/* Connects to this cluster. What is done through the target is undone when it is freed, also if a signal such
 * as that of Ctrl-C ends scn: jobs are deleted, and queues are not paused any more. Returns NULL and an error
 * if a node does not reply. */
struct target *target_real_new(const char *addresses, struct buffer *error);

/* Starts a real cluster by a shell command, in which {n} is the number of nodes and {port} the port of the
 * first; the others follow. The command is ended with the target. Returns NULL and an error if the nodes do
 * not form a cluster in time. */
struct target *target_spawn_new(const char *command, int nodes, struct buffer *error);

/* Holds back the signals that would end this process, such as that of Ctrl-C, until sigprocmask unblocks
 * them. Those that are ignored stay so, as SIGHUP with nohup. */
void signals_hold(sigset_t *held);

/* True if one of them has come. */
bool signals_have_come(const sigset_t *held);

/* The number of addresses in "host:port,host:port…"; 0 if the text is anything else. */
int target_count_addresses(const char *addresses);

/* The environment for the client with this name. */
const struct disq_env *target_env_of(struct target *target, const char *client);

/* `target` may be NULL. */
void target_free(struct target *target);

#endif
