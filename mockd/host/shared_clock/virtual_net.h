/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_SHARED_CLOCK_VIRTUAL_NET_H
#define MOCKD_HOST_SHARED_CLOCK_VIRTUAL_NET_H

/* Connections from a program to a cluster that shares its virtual clock.
 *
 * TCP cannot be deterministic in virtual time, because retransmissions, delayed ACKs and window updates
 * follow the kernel's real timers, and the virtual clock may jump while they are pending. A Unix socket pair
 * has no timers and delivers data inside send(2), so nothing is ever in flight when the event loop is idle.
 *
 * libmockd-clock therefore intercepts connect(2) and calls mockd_internal_connect, which replaces the
 * program's TCP socket with one end of a socket pair and starts a session on the other end. This module makes
 * the node's end close like a TCP socket, and mockd/host/shared_clock/libc/sockets.c makes the program's end
 * look like one.
 *
 * The event base does not run while the program is in a blocking call, so libmockd-clock then calls
 * mockd_internal_block, which serves the nodes' ends by itself. */

#include <stdint.h>

struct node_ports;
struct virtual_net;
struct watchdog;

/* Starts handling the calling thread's connections to `ports`, and its blocking calls. Borrows both
 * arguments. A thread can have only one virtual network at a time. Returns NULL with errno set if no
 * descriptor is available. */
struct virtual_net *virtual_net_new(const struct node_ports *ports, struct watchdog *watchdog);

/* Closes the sockets that have outlived their sessions and frees `net`, which may be NULL. Call this on the
 * thread that created `net`, after all sessions have been closed. */
void virtual_net_free(struct virtual_net *net);

/* Reads once from each connection that the program has closed, so that the loop's next pass serves it first.
 * Call this before the program's next request or step, whose job would otherwise go to an abandoned GETJOB.
 * Returns true if there was any I/O. A node reads a client's last requests before it sees the close, so that
 * can take more than one call. */
bool virtual_net_notice_closes(struct virtual_net *net);

/* Runs the cluster once without the event base, like an iteration of a blocking call that ends at `limit_us`.
 * The watchdog does not count this. Returns true if there was any I/O. */
bool virtual_net_run_once(struct virtual_net *net, int64_t limit_us);

/* Gives the program's children and packets in transit the chance to wake the event loop before the clock
 * skips. Returns false if there can be neither, so that only the cluster and the loop's timers can wake it.
 */
bool virtual_net_prepare_to_skip(struct virtual_net *net);

enum virtual_net_answer {
    VIRTUAL_NET_ACCEPTED,
    VIRTUAL_NET_REFUSED,      /* the node is down or refuses connections */
    VIRTUAL_NET_IGNORED,      /* the node drops connection attempts */
    VIRTUAL_NET_UNKNOWN_PORT, /* no node of this thread's cluster has the port */
};

/* Returns how the cluster would answer a connection to `port` of the loopback address of `family`.
 *
 * This function is exported only so that libmockd-clock can call it, and is not part of the API. */
[[gnu::visibility("default")]] enum virtual_net_answer mockd_internal_get_connect_answer(int family,
                                                                                         int port);

/* Connects `fd` to a node whose answer is VIRTUAL_NET_ACCEPTED. `fd` then refers to a Unix socket with the
 * same file flags. Returns the port that CLIENT LIST shows for the connection, or -1 with errno set if the
 * socket pair could not be created. Exported only for libmockd-clock. */
[[gnu::visibility("default")]] int mockd_internal_connect(int fd, int family, int port);

/* Returns false unless a node of this thread's cluster has closed a connection whose socket pair still
 * accepts a write, as TCP would. Exported only for libmockd-clock. */
[[gnu::visibility("default")]] bool mockd_internal_has_half_closed_pair(void);

/* What could end a blocking call, apart from the cluster and the call's timeout; see real_waits.h. */
enum blocking_awaits {
    AWAITS_NODE,   /* nothing else */
    AWAITS_CHILD,  /* a child process, or the program may check on one afterward */
    AWAITS_OUTPUT, /* a child process or another thread, in a timed poll of what may be its output */
    AWAITS_THREAD, /* another thread or a child process */
};

struct blocking_call {
    enum blocking_awaits awaits;
    bool (*is_over)(void *ctx); /* NULL for a sleep; with AWAITS_THREAD, nothing runs after it returns true */
    bool (*has_hung_up)(void *ctx); /* for AWAITS_OUTPUT: true if a descriptor's other end is closed */
    bool includes_node;             /* for AWAITS_OUTPUT: true if one of the descriptors leads to a node */
    void *ctx;
    int64_t timeout_us; /* negative if there is none */
};

/* Waits in virtual time until the call is over or its timeout has passed. Meanwhile the cluster runs, but the
 * program's events do not, just as its thread would be blocked in production. Returns false without waiting
 * if the cluster cannot run, because the caller is its on_event callback or a forked child. Does not return
 * if the watchdog gives up.
 *
 * Like mockd_internal_connect, this function is exported only for libmockd-clock. */
[[gnu::visibility("default")]] bool mockd_internal_block(const struct blocking_call *call);

#endif
