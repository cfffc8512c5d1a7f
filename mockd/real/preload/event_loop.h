/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_REAL_PRELOAD_EVENT_LOOP_H
#define MOCKD_REAL_PRELOAD_EVENT_LOOP_H

/* Drives Disque's event loop from within epoll_wait. A turn has three stages:
 *
 * 1. One pass without events, in which Disque runs the timers that are due, as it does after SIGCONT.
 * 2. As many passes as it takes to read the input and write the output.
 * 3. When no event is left, epoll_wait yields until the next turn.
 *
 * Disque checks its jobs every millisecond. Most of those passes only update a cached time, so they are left
 * out, except for the one in stage 1. */

#include <stdint.h>

/* Wraps Disque's timers and starts to observe it. Called when it listens on the cluster bus port, at which
 * point it has loaded nodes.conf but not its jobs. `client_listener` is the descriptor of its client port. */
void event_loop_attach(int client_listener);

/* Returns the time that Disque sees. */
int64_t event_loop_now_us(void);

/* Lets Disque install the file of a rewrite that enables the append-only file, if there is one. */
void event_loop_finish_rewrite(void);

#endif
