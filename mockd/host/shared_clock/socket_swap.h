/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_SHARED_CLOCK_SOCKET_SWAP_H
#define MOCKD_HOST_SHARED_CLOCK_SOCKET_SWAP_H

struct event_base;

/* Replaces the program's socket `fd` with one end of a new socket pair. The duplicates of `fd`, its flags and
 * its events in `base` carry over. Returns the other end, which is non-blocking, or -1 with errno set. */
int socket_swap_for_pair(struct event_base *base, int fd);

#endif
