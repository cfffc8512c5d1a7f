/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SIMULATION_SIMULATION_H
#define TESTS_SIMULATION_SIMULATION_H

/* Simulation testing of the client library. The seed determines everything about a run:
 *
 * 1. A cluster is created in a lab, and its faults are scheduled (faults.h).
 * 2. The client under test gets random options and an environment in which time passes between any two clock
 *    readings, and reads and writes can be partial (network.h).
 * 3. A workload uses the client through its public API and checks the promises of disq.h (workloads.h).
 * 4. The jobs that remain in the cluster are compared with what the application was told (tracker.h).
 *
 * In liveness mode, faults overlap and need not end, so jobs can be lost. A separate workload injects those
 * faults and checks only that the client recovers.
 *
 * The first broken promise ends the process with a message that names the seed. */

#include "mockd/base/bytes.h"
#include "mockd/lab.h"
#include "mockd/model/sim/rng.h"
#include "tests/support/durations.h"

#include <inttypes.h>
#include <sys/param.h>

/* The 1.5 s that disq.h allows an unresponsive node in several places. */
#define GRACE_US (1500 * MILLISECONDS)

/* Disque checks for expired GETJOB timeouts only this often. */
#define SERVER_TICK_US (100 * MILLISECONDS)

/* Situations in which a check has something to verify. A range of seeds must reach all those of its mode. */
enum coverage {
    COVERED_CALL,
    COVERED_TIMEOUT,
    COVERED_CANCELLATION,
    COVERED_RESEND,
    COVERED_MEMORY,
    COVERED_PARTIAL_IO,
    COVERED_SLOW_CONNECT,
    COVERED_STORED_JOB,
    COVERED_DEAD_LETTER,
    COVERED_RETURNED_JOB,
    COVERED_LONG_HOLD,
    COVERED_THOUSAND_HELD,
    COVERED_RENEWAL,
    COVERED_IDLE_WORKER,
    COVERED_STOP_DURING_FAULT,
    COVERED_TIMED_RETRY,
    COVERED_MAX_DELAYED,
    COVERED_HEARTBEAT_BETWEEN_JOBS,
    COVERED_REQUEUE_ON_STOP,
    COVERED_SLOW_DOWNLOAD,
    COVERED_HANDLER_CRASH,
    COVERED_PENDING_CRASH,
    COVERED_RENEWED_DOWNLOAD,
    COVERED_PARKED_JOB,
    COVERED_LONG_JOBS,
    COVERED_FREED_BODY,
    COVERED_DELAYED_JOB,
    COVERED_REUSED_ADDRESS,
    COVERED_START_IN_OTHER_CLUSTER,
    COVERED_REMOVED_NODE,
    COVERED_FULL_MEMORY,
    COVERED_FULL_DISK,
    COVERED_NEW_PASSWORD,
    COVERED_PARTITIONED_CONSUMER,
    COVERED_MISSING_REPLICA,
    COVERED_SLOW_UPLOAD,
    COVERED_SLOW_LOOKUP,
    COVERED_BUSY_QUEUE,

    FIRST_LIVENESS_COVERAGE,
    COVERED_DIRECT_RECOVERY = FIRST_LIVENESS_COVERAGE,
    COVERED_PROXY_RECOVERY,
    COVERED_SWITCH_TO_ORIGIN,
    COVERED_NEW_NODE_ID,
    COVERED_BUSY_QUEUE_AFTER_FAILURE,
    COVERAGE_COUNT,
};

enum { SIM_NODES_MAX = 4, PROXIES_MAX = 2 };

/* How a node or a proxy appears to the client. */
enum host_state {
    HOST_UP,
    HOST_DOWN,   /* refuses new connections and resets existing ones */
    HOST_SILENT, /* never replies */
};

enum fault_mode {
    FAULTS_NONE,
    FAULTS_ONE_NODE, /* one node crashes or freezes, and the others stay healthy */
    FAULTS_ANY,
};

struct simulation {
    uint64_t seed;
    uint64_t *coverage; /* counters indexed by enum coverage, shared by all processes */
    struct rng rng;
    struct mockd_lab *lab;
    int node_count;

    enum fault_mode fault_mode;
    int64_t faults_end_at_us; /* in liveness mode, the time of the latest change */

    /* Only liveness mode changes these. */
    enum host_state node_states[SIM_NODES_MAX];
    enum host_state proxy_states[PROXIES_MAX];
    int proxy_count;
    enum host_state direct_route; /* how a firewall makes the nodes' own addresses appear */

    struct network *network;
    struct tracker *tracker;
    struct disq_options options; /* options of the client under test */
    int64_t stalled_us;          /* total time for which the client's process was kept from running */
};

/* Returns the virtual time since the start of the run. Unlike the client's clock, this never advances it. */
int64_t sim_now_us(const struct simulation *sim);

/* Returns sim_now_us minus the time for which the process was stalled, which no deadline can account for. */
int64_t sim_running_us(const struct simulation *sim);

/* Lets the cluster run while the client's process does not. */
void sim_stall(struct simulation *sim, int64_t duration_us);

/* Random choices. Make at most one per statement, because C does not define the order of evaluation. */
int64_t sim_between(struct simulation *sim, int64_t min, int64_t max);
bool sim_chance(struct simulation *sim, int percent);
int sim_pick_node(struct simulation *sim);
#define SIM_PICK(sim, array) ((array)[sim_between(sim, 0, (int64_t)ARRAY_LEN(array) - 1)])

void sim_cover(struct simulation *sim, enum coverage situation);

/* Prints the seed, the time and the message, and exits with status 1. */
[[noreturn, gnu::format(printf, 2, 3)]]
void sim_fail(const struct simulation *sim, const char *format, ...);

#endif
