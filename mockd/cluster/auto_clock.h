/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_CLUSTER_AUTO_CLOCK_H
#define MOCKD_CLUSTER_AUTO_CLOCK_H

/* Lets virtual time pass by itself while clients wait (`mockd --clock auto`).
 *
 * Time stands still unless a client waits for a reply that time can bring: a timeout, a delayed reply, or a
 * job that will be queued again. Then the clock first runs like a wall clock. Once no client has sent or
 * received anything for 50 ms of real time, the clock jumps from timer to timer until a client gets a reply.
 *
 * Clients measure some times themselves. While a fault that ends by itself is on, such as `crash A for 1s`,
 * time passes at least as fast as real time: a client that tries to connect again waits for no reply. While a
 * fault delays a reply, time does not jump: a client with a shorter timeout gives up.
 *
 * A client that has got a job may be at work on it. As long as it is connected, the clock stops before that
 * job is queued again: until all clients have been silent for a longer time (mockd_options.idle_timeout_us),
 * or until a real cluster would have queued it again.
 */

struct mockd;

/* Starts the clock of `mockd --clock auto` for a cluster whose loop runs host_serve. */
struct auto_clock *auto_clock_new(struct mockd *cluster);

/* Call it before the loop and the cluster are freed. NULL is fine. */
void auto_clock_free(struct auto_clock *auto_clock);

#endif
