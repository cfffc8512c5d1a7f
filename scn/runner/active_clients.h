/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_ACTIVE_CLIENTS_H
#define SCN_RUNNER_ACTIVE_CLIENTS_H

/* The set of clients that the event loop visits, which keeps idle and closed connections from slowing down
 * every step. Clients are identified by their index in the scenario. */

#include "scn/base/conn.h"
#include "scn/target/target.h"

struct active_clients {
    struct target *target;
    int *indexes; /* in ascending order, which is the order in which clients act at one instant */
    size_t count;
    struct client_watch *watches; /* one for each client */
    bool is_waiting;              /* true during active_clients_wait */
};

/* Initializes an empty set. It must stay at its address, and outlive the clients' connections. */
void active_clients_init(struct active_clients *active, struct target *target, size_t client_count);
void active_clients_fini(struct active_clients *active);

void active_clients_add(struct active_clients *active, int index);

/* Removes a client whose connection has nothing to send or receive. If it is open, the client is added again
 * when it becomes readable. A socket cannot report that without being polled, so its client stays. */
void active_clients_remove(struct active_clients *active, int index, const struct conn *conn);

/* Returns the lowest index in the set above `index`, or -1 if there is none. */
int active_clients_next(const struct active_clients *active, int index);

/* The set may change during the loop. */
#define FOR_EACH_ACTIVE_CLIENT(index, active)                                                                \
    for (int index = active_clients_next(active, -1); (index) >= 0;                                          \
         (index) = active_clients_next(active, index))

/* Like the target's env.wait, but a connection outside the set that becomes readable also counts as ready. */
int active_clients_wait(struct active_clients *active, struct disq_ready *ready, size_t count,
                        int64_t deadline_us);

#endif
