/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SIMULATION_NETWORK_H
#define TESTS_SIMULATION_NETWORK_H

/* The environment of the client under test. It adds to the lab's environment what a real system does: time
 * passes between clock readings and in every wait, connecting can take time, and reads and writes can be
 * partial or fail with DISQ_AGAIN. It also parses the client's requests, and checks two properties of every
 * workload:
 * - The client sends HELLO only as often as disq.h explains.
 * - The run ends, so no call or worker waits forever. */

#include "tests/simulation/simulation.h"

/* The address of each proxy, by index. A proxy forwards each connection to a random node that is up. */
#define PROXY_ADDRESS_FORMAT "proxy%d"

typedef void request_observer_fn(void *ctx, const struct bytes *argv, size_t argc);

struct network *network_new(struct simulation *sim);

/* Frees the network, and fails the run if the client has left a connection open. */
void network_free(struct network *network);

const struct disq_env *network_get_env(const struct network *network);

/* Delays the reply to each request that is written to an idle connection. */
void network_set_latency(struct network *network, int64_t latency_us);

/* Limits the rate at which each connection receives data. */
void network_set_bandwidth(struct network *network, int64_t bytes_per_s);

/* Limits the rate at which each connection sends data. */
void network_set_upload_rate(struct network *network, int64_t bytes_per_s);

/* Makes the client resolve every address, and each lookup block for `lookup_us`. Call this before disq_new.
 */
void network_set_lookup_time(struct network *network, int64_t lookup_us);

/* Makes new connections to any address of the node `from` reach the node `to`. */
void network_reroute(struct network *network, int from, int to);

/* Returns true if the client has a connection that it opened to an address of `node`. */
bool network_is_connected(const struct network *network, int node);

/* Makes every read and write transfer all that it can. */
void network_disable_partial_io(struct network *network);

/* Changes the state of a proxy. The connections that a failure breaks stay broken when the proxy recovers. */
void network_set_proxy_state(struct network *network, int proxy, enum host_state state);

/* Calls `observer` for each request that the client has written completely. */
void network_observe_requests(struct network *network, request_observer_fn *observer, void *ctx);

/* Waits as an event loop would, until one of the client's handles is ready or the client's clock reaches
 * `deadline_us`. Returns true if a handle is ready. */
bool network_poll(struct network *network, const struct disq *client, int64_t deadline_us);

#endif
