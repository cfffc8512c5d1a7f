/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_CLUSTER_AUTO_CLOCK_H
#define MOCKD_CLUSTER_AUTO_CLOCK_H

/* Advances virtual time automatically while clients are blocked (`mockd --clock auto`).
 *
 * The clock is paused unless a client is waiting for a timeout, a delayed reply or a requeued job. In that
 * case, the clock first runs at real-time speed. After 50 ms of real time without client traffic, it jumps
 * from timer to timer until a client receives a reply.
 *
 * Clients also have their own timers. During a timed fault such as `crash A for 1s`, the clock runs at least
 * at real-time speed, because a reconnecting client is not waiting for a reply. While a fault delays a reply,
 * the clock does not jump, so that a client with a shorter timeout can time out.
 *
 * A connected client that fetched a job may still be processing it, so the clock pauses just before the job
 * would be requeued. The clock resumes when all clients have been idle for mockd_options.idle_timeout_us, or
 * when a real cluster would have requeued the job. */

struct mockd;

/* Starts the automatic clock for a cluster whose loop is run by a host. */
struct auto_clock *auto_clock_new(struct mockd *cluster);

/* Frees the clock. Must be called before the loop and cluster are freed. Does nothing if passed NULL. */
void auto_clock_free(struct auto_clock *auto_clock);

#endif
