/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SERVER_VIRTUAL_NET_H
#define MOCKD_SERVER_VIRTUAL_NET_H

/* Connections from the program to a cluster that shares its virtual clock. TCP uses timers that run in real
 * time, so libmockd-clock passes the thread's connect(2) calls to mockd_clock_connect, which replaces the TCP
 * socket with one end of a Unix socket pair. A socket pair has no timers and delivers data inside send(2), so
 * nothing is ever in flight. Only attempts that the node refuses or ignores still use TCP. */

#include <stdbool.h>

struct node_ports;

/* Starts handling the calling thread's connections to `ports`. */
void virtual_net_start(struct node_ports *ports);

/* Undoes virtual_net_start. Does nothing if it was not called for `ports`. */
void virtual_net_stop(const struct node_ports *ports);

/* Returns true if `fd` is a node's end of a socket pair, and then closes it the way TCP would. */
bool virtual_net_close(int fd, bool is_reset);

#endif
