/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_SHARED_CLOCK_READY_SET_H
#define MOCKD_HOST_SHARED_CLOCK_READY_SET_H

/* A set of sockets, of which one system call finds those that are ready, however many are idle. They are
 * reported in the order in which they were added, so that a run does not depend on the kernel's order. */

#include <stddef.h>
#include <stdint.h>

/* The fields are private to ready_set.c. */
struct ready_set {
    int epoll_fd;
    uint64_t added; /* total number of members ever added */
    size_t count;
    size_t capacity;
    struct epoll_event *events;
};

/* Embed this in the socket's owner. Its fields are private too. */
struct ready_member {
    int fd;
    uint64_t number;
    bool awaits_room;
};

/* Returns false with errno set on failure. */
bool ready_set_init(struct ready_set *set);

/* The set must be empty. */
void ready_set_fini(struct ready_set *set);

/* Adds a socket, which counts as ready while it has input or has been closed by its peer. Borrows `member`
 * and `fd` until ready_set_remove. */
void ready_set_add(struct ready_set *set, struct ready_member *member, int fd);
void ready_set_remove(struct ready_set *set, struct ready_member *member);

/* Makes the socket also count as ready when it is writable, until ready_set_visit has reported that. */
void ready_set_await_room(struct ready_set *set, struct ready_member *member);

/* Handles a ready socket, and returns true if there was any I/O. May remove that member, but no other. */
typedef bool ready_fn(struct ready_member *member);

/* Calls `visit` for each ready socket, without waiting. Returns true if any of those calls did. */
bool ready_set_visit(struct ready_set *set, ready_fn *visit);

/* Like ready_set_visit, but only for the sockets whose peer has closed or shut down both directions. */
bool ready_set_visit_closed(struct ready_set *set, ready_fn *visit);

#endif
