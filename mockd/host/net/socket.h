/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_NET_SOCKET_H
#define MOCKD_HOST_NET_SOCKET_H

/* A client session on a stream socket. This module avoids libevent's bufferevents because they would double
 * the number of system calls.
 *
 * A session often hands over the replies to a pipeline one at a time. Over TCP, we collect them in a batch,
 * which acts as an extension of the kernel's send buffer: its replies count as sent, and no fault can take
 * them back. A batch opens only if the client is still there and the kernel has room, and is flushed:
 * - at the end of the loop's pass, so before a task runs or time passes;
 * - before any connection closes, or sends a reply outside a batch, so that neither overtakes it. */

struct loop;
struct node;
struct session;

/* Starts a session on a connected socket. Takes ownership of `fd` and makes it non-blocking. `node` may be
 * NULL (see session_init). The loop owns the returned session. */
struct session *socket_start_session(struct loop *loop, struct node *node, int fd, const char *name);

/* The callbacks of an owner that calls socket_poll. */
struct socket_hooks {
    /* Called when the session starts to wait for its socket to become writable. */
    void (*on_full)(void *ctx);

    /* Called instead of closing the descriptor when the session ends, and takes ownership of it. `is_reset`
     * is true if the client should see a reset instead of EOF. */
    void (*on_close)(void *ctx, bool is_reset);
};

/* Sets the hooks of a session from socket_start_session. Borrows `hooks`. */
void socket_set_hooks(struct session *session, const struct socket_hooks *hooks, void *ctx);

/* Does the work of the event base for a session from socket_start_session, by handling its socket once if it
 * is ready. Returns true if it was. Any requests are executed when the loop next runs. */
bool socket_poll(struct session *session);

#endif
