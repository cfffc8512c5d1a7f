/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_NET_HOST_H
#define MOCKD_HOST_NET_HOST_H

#include <event2/event.h>

struct loop;
struct recent_sockets;

/* Runs a cluster's loop on real sockets and in real time, using libevent. The loop owns its host. The host is
 * created on first use, so a cluster without sockets makes no system calls. */

/* Returns an error message if libev's compatibility functions override libevent's, and NULL otherwise. */
const char *host_check_libevent(void);

struct event_base *host_get_event_base(struct loop *loop);
struct recent_sockets *host_get_recent_sockets(struct loop *loop);

/* Borrows an event base that the program owns, or creates one if `base` is NULL. Call this before the cluster
 * opens a socket or starts its clock. */
void host_attach(struct loop *loop, struct event_base *base);

/* Serves the cluster in real time whenever the event base runs. */
void host_start(struct loop *loop);

/* Instead of host_start, leaves the cluster to `serve`. Returns its timer, which the host owns. The caller
 * must make that timer fire in every iteration of the event loop. */
struct event *host_delegate(struct loop *loop, event_callback_fn serve, void *ctx);

/* Calls host_start, and runs the event base until host_stop is called. SIGPIPE must be ignored or blocked. */
void host_run_loop(struct loop *loop);
void host_stop(struct loop *loop);

/* Advances the cluster's clock to the current time and schedules the cluster to be served after the other
 * pending callbacks. Call this at the start of every libevent callback. */
void host_begin_callback(struct loop *loop);

/* Like host_begin_callback, for a function that the owner of the event base calls. The cluster may be served
 * only in the next iteration, because activating an event would make event_base_priority_init fail. */
void host_begin_direct_call(struct loop *loop);

#endif
