/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SERVER_SOCKET_H
#define MOCKD_SERVER_SOCKET_H

/* A client session on a stream socket. Replies are written once per loop iteration. This module avoids
 * libevent's bufferevents because they would double the number of system calls. */

struct loop;
struct node;
struct session;

/* Starts a session on a connected socket. Takes ownership of `fd` and makes it non-blocking. `node` may be
 * NULL (see session_init). The loop owns the returned session. */
struct session *socket_start_session(struct loop *loop, struct node *node, int fd, const char *name);

#endif
