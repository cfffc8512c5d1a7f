/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SERVER_SERVICE_LOOP_H
#define MOCKD_SERVER_SERVICE_LOOP_H

/* Runs the event loop on the shared clock in place of the service's own event_base_dispatch.
 *
 * In production, no callback runs after event_base_loopbreak or event_base_loopexit, so from then on this
 * runs only the cluster. It resumes once the test has run the loop itself, or has replaced the service, which
 * means that it has closed all of the old connections to the nodes, or opened one if there were none. */

#include <stdbool.h>
#include <stdint.h>

struct loop;
struct virtual_net;

/* The fields are private to service_loop.c. */
struct service_loop {
    struct loop *loop;
    struct virtual_net *net;

    /* The state of the service when we last ran it, or would have. */
    uint64_t iterations; /* see host_count_iterations; UINT64_MAX if someone else has stopped the loop */
    uint64_t connects;   /* see virtual_net_count_connects */
    bool was_connected;
};

/* Borrows `loop` and `net`. */
void service_loop_init(struct service_loop *service, struct loop *loop, struct virtual_net *net);

/* Returns true if the service has left its event loop. */
bool service_loop_has_ended(const struct service_loop *service);

/* Runs one iteration, which does not skip past `limit_us` if it runs only the cluster. Returns false if the
 * event loop is already running. */
bool service_loop_run_once(struct service_loop *service, int64_t limit_us);

/* Calls run(ctx), which may run the event loop on behalf of the service. */
void service_loop_run_program(struct service_loop *service, void (*run)(void *ctx), void *ctx);

#endif
