/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_CLUSTER_AUTO_CLOCK_AUTO_CLOCK_H
#define MOCKD_HARNESS_CLUSTER_AUTO_CLOCK_AUTO_CLOCK_H

/* The automatic clock (`mockd --clock auto`), which runs in real time, and skips ahead during `advance`,
 * `drain` and `settle` (see steps/live_clients.c).
 *
 * To a live program, a skip is the same as being suspended for that long. `drain` and `settle` therefore skip
 * only time that the program cannot need; see auto_clock_get_limit. The clients of `produce` and `consume`
 * steps run on cluster time, so they neither cause nor prevent a skip.
 *
 * With mockd_options.idle_timeout_us, which sweeps set, the clock also guesses from silence:
 *
 * - It skips for a blocked client once all clients have been silent for the idle timeout.
 * - It gives up on the held jobs once no job has been touched for the idle timeout (the quiet period), if
 *   some client is asking for a job and no connection that sent WORKING for one of them is open.
 * - It keeps only the first idle timeout of an outage in real time. */

#include "mockd/model/node/event.h"

#include <stdint.h>

struct hold;
struct ledger_job;
struct mockd;
struct supervised_service;

/* How far the clock may skip. The pointers are valid until the cluster runs again. */
struct skip_limit {
    int64_t at_us;                         /* time up to which the clock may skip, or 0 if it may not */
    const struct hold *hold;               /* a hold that prevents a skip, or NULL */
    const struct ledger_job *expiring_job; /* a queued job that prevents a skip, or NULL */
};

/* Starts the automatic clock for a cluster that has a ledger and whose loop is run by a host. */
struct auto_clock *auto_clock_new(struct mockd *cluster);

/* Frees the clock. Must be called before the loop and cluster are freed. Does nothing if passed NULL. */
void auto_clock_free(struct auto_clock *auto_clock);

/* Records what a client has done, which may start a hold; see node_worker_fn. */
void auto_clock_record_worker_event(struct auto_clock *auto_clock, enum worker_event event,
                                    const struct client *client, const struct job_id *id);

/* Records an event that may end a hold. The ledger must record it first. */
void auto_clock_record_job_event(struct auto_clock *auto_clock, enum node_event event, struct hold *hold);

/* Ends the holds of a service whose processes have all ended. */
void auto_clock_record_service_end(struct auto_clock *auto_clock, const struct supervised_service *service);

/* Records that a fault which clients can notice has begun, and will last for `duration_us`. This matters only
 * with an idle timeout. */
void auto_clock_add_outage(struct auto_clock *auto_clock, int64_t duration_us);

/* Returns how far the clock may skip. The result is valid only until the next timer fires. The caller checks
 * for timed faults, which this layer cannot see. The clock may not skip at all while:
 *
 * - a client holds a job (see holds.h), unless the handler timeout has passed;
 * - a fault delays a reply, because the client's own timeout may expire first;
 * - a reply with a job or its ID is partly sent;
 * - a service that a fault is ending could still take a job;
 * - a queued job expires within ten minutes. This applies even to a queue that no client seems to read,
 *   because its worker may be busy with another queue, reconnecting or between polls. */
struct skip_limit auto_clock_get_limit(struct auto_clock *auto_clock);

/* Returns the real time since delivery of the job whose hold was renewed longest ago, or 0 without holds. */
int64_t auto_clock_get_oldest_hold_us(const struct auto_clock *auto_clock);

/* Ends all holds for a step that would otherwise fail, and returns true, provided that:
 *
 * - there is no handler timeout, and only the holds prevent a skip;
 * - each hold has lasted for `held_us` of real time;
 * - no holder is silent (see holds.h), as a stuck thread with its own connection would be. */
bool auto_clock_give_up_on_holds(struct auto_clock *auto_clock, int64_t held_us);

/* Like auto_clock_get_limit, for a caller that will skip if it may. In that case, logs the jobs that are
 * still held as abandoned, and ends their holds. */
struct skip_limit auto_clock_request_skip(struct auto_clock *auto_clock);

#endif
