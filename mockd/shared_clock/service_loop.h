/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SHARED_CLOCK_SERVICE_LOOP_H
#define MOCKD_SHARED_CLOCK_SERVICE_LOOP_H

/* Runs the event loop on the shared clock in place of the service's own event_base_dispatch.
 *
 * In production, no callback runs after event_base_loopbreak or event_base_loopexit, so from then on this
 * runs only the cluster. It resumes once the test has added a new event to the base, as it does when it
 * starts another service, or has run the loop itself. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct event;
struct event_base;
struct loop;
struct virtual_net;

/* The fields are private to service_loop.c. */
struct service_loop {
    struct loop *loop;
    struct virtual_net *net;

    uint64_t position;     /* host_get_loop_position when we last looked */
    bool is_stop_obsolete; /* libevent's flags were then about an earlier service, or the test's time limit */
    bool is_exit_obsolete; /* an event_base_loopexit that has yet to fire was for an earlier service */
    size_t known_events; /* number of pending events when the test last got control, or 0 if the loop has run
                            since */
    bool has_freed_events; /* the test has freed some of them while such an exit was pending */
    bool is_running;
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

/* Call this before returning to the test, so that the events that it adds from then on count as new. */
void service_loop_return_to_test(struct service_loop *service);

/* Keeps an event of mockd's own from counting as new. */
void service_loop_ignore_event(struct event *event);

/* Does the same for the pending events of `fd`, which libevent may have created for us. */
void service_loop_ignore_descriptor(struct event_base *base, int fd);

#endif
