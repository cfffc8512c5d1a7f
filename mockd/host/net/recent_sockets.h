/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_NET_RECENT_SOCKETS_H
#define MOCKD_HOST_NET_RECENT_SOCKETS_H

/* Where the latest clients' sockets were found. The kernel hands out the lowest free descriptor, so the next
 * socket of a process is usually beside its last one, however many it has open. */

#include <stddef.h>
#include <sys/types.h>

enum { RECENT_SOCKETS_MAX = 16 };

struct socket_place {
    pid_t thread;
    int fd;
};

/* A zero-initialized struct is empty. */
struct recent_sockets {
    struct socket_place places[RECENT_SOCKETS_MAX]; /* one for each thread, newest first */
    size_t count;
};

/* Looks only near the recent places. Returns a thread that has the socket open, or 0 if it finds none. */
pid_t recent_sockets_find_holder(struct recent_sockets *recent, ino_t inode);

/* Looks at all of a thread's descriptors. Returns true, and remembers the place, if one is the socket. */
bool recent_sockets_search_thread(struct recent_sockets *recent, pid_t thread, ino_t inode);

#endif
